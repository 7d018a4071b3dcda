/* SPDX-License-Identifier: Apache-2.0 */
/* restart_turn.h: node.reserve_restart, which holds the restart lease between a yes of `can` and the stop.
 *
 * A client cannot hold it, because a shutdown ends the client long before the daemon. The daemon does not release it
 * when it stops either: it expires after the members have seen the stop. After an announced restart, such as a package
 * upgrade before the reboot, the next daemon continues the turn. */
#ifndef P2POS_LEASE_API_RESTART_TURN_H
#define P2POS_LEASE_API_RESTART_TURN_H

#include "daemon/control/call.h"
#include "daemon/store/store.h"
#include "proto/lease/leases.h"

/* Releases the lease, if this node has reserved it. */
void restart_turn_end(struct control *c);
/* The same, unless another user than the caller relies on the turn. */
void restart_turn_leave(const struct call *c);
/* The same for a drain and its end, which leave the turn of another script that still runs. */
void restart_turn_pass(const struct call *c);
/* Ends the turn if an operator releases its lease. */
void restart_turn_notify(struct control *c, const struct leases_decision *d);
/* Whether this server is about to shut down, which would cut off work that starts now. */
bool restart_turn_bars_work(const struct control *c);
/* p2posd is about to restart. */
void restart_turn_save(struct control *c);
void restart_turn_resume(struct control *c, const struct store_start *start);
void restart_turn_close(struct control *c);

#endif
