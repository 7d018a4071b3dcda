/* SPDX-License-Identifier: Apache-2.0 */
/* scripts.h: the scripts on this server that rely on a drain, a pause or a stop.
 *
 * Two scripts of one user make the same request (proto/p2pos/author_list.h), so each may end only its own part. That
 * also holds if the other has exited, as after `ssh HOST p2posctl node drain`. A caller that has not made the request
 * is not held back, because it is meant to end that of an earlier one. */
#ifndef P2POS_CONTROL_SCRIPTS_H
#define P2POS_CONTROL_SCRIPTS_H

#include "daemon/control/call.h"

/* Such as "drained" and "this node", or "paused" and a service. */
struct script_state {
	const char *name, *subject;
};

/* The state begins anew, so earlier scripts no longer rely on it. */
void scripts_forget(const struct call *c, struct script_state state);
/* Records the script of the caller. Returns its process ID if it did not rely on the state before, or else 0. */
pid_t scripts_join(const struct call *c, struct script_state state);
/* Its request has failed. */
void scripts_withdraw(struct control_node *n, pid_t script, struct script_state state);
/* Ends the part of the caller's script. Returns the error if another one relies on the same request. */
struct answer *scripts_leave(struct call *c, struct script_state state);

#define SCRIPT_DRAIN ((struct script_state){"drained", "this node"})

#endif
