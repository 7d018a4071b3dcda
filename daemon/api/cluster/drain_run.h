/* SPDX-License-Identifier: Apache-2.0 */
/* drain_run.h: runs the safe drain of proto/diagnose/safe_drain.h for the callers of node.drain.
 *
 * A node runs one at a time, and further callers join it. It lasts while a caller waits, or until the deadline of a
 * call in the background, and is then undone. The restart lease belongs to the daemon, so it does not depend on any
 * connection. */
#ifndef P2POS_API_DRAIN_RUN_H
#define P2POS_API_DRAIN_RUN_H

#include "daemon/control/call.h"

#define DRAIN_CALLERS_MAX 16    /* the next is answered `busy` */
#define DRAIN_PAGE_MS     25000 /* a request over libp2p must be answered within ASK_ANSWER_MS */

/* Handles node.drain with the parameter `safe`, and without it while an immediate drain runs. */
struct answer *drain_run_join(struct call *c, bool is_new_user, pid_t new_script);

/* Continues a node.drain without `safe` that has passed its check, until the services work elsewhere. It goes on if the
 * caller disconnects, whose session may have used a virtual IP. Returns false, and takes neither the ticket nor the
 * restart lease, if a drain is running. */
bool drain_run_start_immediate(struct control *c, struct ticket *ticket, bool is_page, bool owns_restart_lease);
bool drain_run_is_immediate(const struct control *c);
bool drain_run_is_running(const struct control *c);

/* A plain node.drain or node.undrain has set the flag. A drain is then never undone, and an undrain cancels the run. */
void drain_run_note_operator(struct control *c, bool is_drained);

/* The field `drain` of node.check. */
json_t *drain_run_describe(const struct control *c);

void drain_run_close(struct control *c);

#endif
