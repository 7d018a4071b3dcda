/* SPDX-License-Identifier: Apache-2.0 */
/* drain.h: decides when a lease of a drained node has a successor, for proto/diagnose/safe_drain.h. */
#ifndef P2POS_LEASE_DRAIN_H
#define P2POS_LEASE_DRAIN_H

#include <jansson.h>

#include "proto/base/clock.h"
#include "proto/lease/wire.h"

/* A candidate that fails to win a quorum returns its promises within this time, so an older promise is a holder's. */
#define DRAIN_PROMISE_MS INT64_C(10000)
/* A candidate whose attempt failed asks again within a second. Until then, no voter lists it as waiting. */
#define DRAIN_QUIET_MS INT64_C(1500)

/* What the draining node knows about a lease at one instant. */
struct drain_lease {
	bool is_held_here;    /* its work may still run here */
	bool is_wanted;       /* another node waits for it */
	bool is_taken;        /* another node reports that it has acquired the lease since the drain began */
	uint64_t other_token; /* this voter promised it to another node under this fencing token; 0 if not */
};

/* The progress of the handover of one lease. */
struct drain_handover {
	char lease[LEASE_NAME_SIZE];
	bool is_open;     /* the lease was held here, or was wanted and had no holder */
	bool is_taken;    /* set by drain_note_takeovers() */
	bool is_watching; /* `token` and `since_ms` are valid */
	uint64_t token;
	int64_t since_ms; /* since when `token` has been unchanged */
};

/* The leases that delay the drain, at most one entry for each lease that the daemon lists. Starts zeroed. Callers may
 * read the fields. */
struct drain_handovers {
	struct drain_handover *entries;
	size_t count;
};

void drain_handovers_deinit(struct drain_handovers *h);

/* Adds an entry for the lease unless it has one. LEASE_RESTART and the leases of jobs need no successor. */
void drain_track_lease(struct drain_handovers *h, const char *name);

/* Records one observation for each entry, in the order of the entries. Removes the entries whose lease has a successor
 * or is wanted by no other node. One voter's promise is no proof of a successor: the other voters may have refused the
 * candidate. */
void drain_observe_leases(struct drain_handovers *h, const struct drain_lease *observed, int64_t now_ms);

/* A member's clock relative to this node's. */
struct drain_clock {
	double ahead_ms;
	double error_ms;
};

/* Returns whether a member's event, stamped `at` by that member's clock, may have happened after the drain began. */
bool drain_is_recent_event(wall_t at, const struct drain_clock *clock, wall_t began);

/* The recent events of another member. */
struct drain_timeline {
	const json_t *events; /* may be NULL */
	struct drain_clock clock;
	wall_t began; /* the drain */
};

/* Has that member recorded such an event of the lease since the drain began? */
bool drain_has_event(const struct drain_timeline *t, const char *what, const char *lease);

/* Marks the entries whose lease that member has acquired since the drain began. */
void drain_note_takeovers(struct drain_handovers *h, const struct drain_timeline *t);

#endif
