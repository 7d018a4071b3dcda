/* SPDX-License-Identifier: Apache-2.0 */
/* targets.h: the members to which this node wants a connection (p2pos.md section 5).
 *
 * A *target* is either a neighbour (in a full mesh, every other member; beyond it, see rendezvous.h) or a member that
 * was requested on demand, because this node has a message for it. An on-demand target is released when its connection
 * has been idle for CORE_IDLE_MS. */
#ifndef P2POS_MESH_TARGETS_H
#define P2POS_MESH_TARGETS_H

#include "proto/base/clock.h"
#include "proto/mesh/dial.h"

enum target_role {
	ROLE_NONE,      /* it is this node, or one of the two is not a member */
	ROLE_DISTANT,   /* a member that may be requested on demand */
	ROLE_NEIGHBOUR, /* a member that is always a target */
};

/* The state of one peer; zero is the initial state. Only a peer with ROLE_NONE may be freed. */
struct target_state {
	bool is_wanted; /* it is a target; other modules may read this */

	/* Private. */
	bool is_on_demand, is_connected;
	mono_t requested_at; /* MONO_ZERO = never */
};

/* Zero is empty. The fields are private. */
struct targets {
	size_t count, connected_count, on_demand_count;
};

/* Call it for every peer when the membership or the configuration has changed. */
void targets_set_role(struct targets *ts, struct target_state *t, enum target_role role);
void targets_set_connected(struct targets *ts, struct target_state *t, bool is_connected);

/* Records a request for a member, and returns whether that made it a new target. On-demand targets may use three
 * quarters of `connections_max`; a further request has no effect, and has to be repeated. */
bool targets_request(struct targets *ts, struct target_state *t, unsigned connections_max, mono_t now);
/* Whether it was requested within the last CORE_IDLE_MS. */
bool target_is_requested(const struct target_state *t, mono_t now);
/* The member's connection, which came up at `up`, is not in use. Releases an on-demand target if it is time, and
 * returns whether the mesh can do without the connection. */
bool targets_release_idle(struct targets *ts, struct target_state *t, mono_t up, mono_t now);

bool targets_are_mostly_connected(const struct targets *ts); /* three quarters or more */
bool targets_are_all_connected(const struct targets *ts);
/* Asserts that the counts match those that the caller has found in its table of peers. */
void targets_check(const struct targets *ts, size_t count, size_t connected_count);

#endif
