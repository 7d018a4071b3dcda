/* SPDX-License-Identifier: Apache-2.0 */
/* plain_drain.h: node.drain without the parameter `safe`, and node.undrain.
 *
 * Two servers that are drained at the same moment would each count on the other. So a server on which others depend
 * holds the restart lease from its check until the members know of the drain. The holder of a service then goes on in
 * drain_run.h. */
#ifndef P2POS_API_PLAIN_DRAIN_H
#define P2POS_API_PLAIN_DRAIN_H

#include "daemon/control/call.h"

#define PLAIN_DRAIN_TURN_MS 5000 /* the longest wait for the restart lease */

/* For both kinds of drain. Returns NULL unless it would cause an outage. */
struct answer *plain_drain_refuse_outage(struct call *c, bool waits);

struct answer *plain_drain_set(struct call *c, bool is_drained);
void plain_drain_close(struct control *c);

#endif
