/* SPDX-License-Identifier: Apache-2.0 */
/* drain_scripts.h: the running scripts that rely on the drain of this node.
 *
 * Two scripts of one user make the same request (proto/p2pos/author_list.h), and look like one that is repeated. They
 * differ in that both still run. So the undrain of one does not end the drain while the other lives. A caller that has
 * not drained is not held back, because it may end what an idle shell has begun. */
#ifndef P2POS_API_CLUSTER_DRAIN_SCRIPTS_H
#define P2POS_API_CLUSTER_DRAIN_SCRIPTS_H

#include "daemon/control/call.h"

/* Records the script of the caller. Returns its process ID if it did not rely on the drain before, or else 0. */
pid_t drain_scripts_join(const struct call *c);
/* Its drain has failed. */
void drain_scripts_withdraw(struct control_node *n, pid_t script);
/* Ends the part of the caller's script. Returns another one that has made the same request and still runs, or 0. */
pid_t drain_scripts_leave(const struct call *c);

#endif
