/* SPDX-License-Identifier: Apache-2.0 */
/* skew.h: clock skew between members, estimated from the timestamps of their heartbeats (features.md N-15; FM-11,
 * FM-12).
 *
 * An *offset* is a wall clock minus this node's monotonic clock, in nanoseconds. A step of this node's wall clock
 * therefore does not change the offsets of other members. */
#ifndef P2POS_LIVENESS_SKEW_H
#define P2POS_LIVENESS_SKEW_H

#include "proto/base/clock.h"

#include <stddef.h>

#define SKEW_PEERS_MAX 256 /* offsets in the median; those of further members are ignored */

/* The clock of one other member. Zero is unknown. Other modules may read the fields. */
struct peer_clock {
	int64_t offset_ns;
	bool is_known;
	bool saw_step;   /* the last heartbeat was very slow, or the clock was set back */
	bool is_alerted; /* its skew was reported, and has not recovered since */
};

/* This node's clock, compared with the cluster's. Zero is unknown. Other modules may read the fields. */
struct skew {
	int64_t median_ns; /* the median offset */
	int64_t own_ms;    /* positive: this node's clock is ahead of the median */
	bool is_known;
	bool is_alerted;
};

/* The offsets of the online members, collected for one median. Set `members` and `count` to 0 to begin. */
struct skew_poll {
	size_t members, count;
	int64_t offsets_ns[SKEW_PEERS_MAX + 1];
};

/* Updates the offset from a heartbeat with timestamp `ts` that came directly from the member. The fastest heartbeat
 * gives the best estimate. Slow drift is followed, and a step backwards is accepted when it is seen twice in a row. */
void peer_clock_update(struct peer_clock *p, wall_t ts, mono_t now);
/* Discards the offset, for a member whose heartbeats no longer come directly. */
void peer_clock_forget(struct peer_clock *p);
/* Converts a timestamp of the member to this node's monotonic clock. The result is never later than `now`. */
mono_t peer_clock_to_mono(const struct peer_clock *p, wall_t ts, wall_t wall, mono_t now);
/* How far the member's clock is ahead of this node's. The offset must be known. */
int64_t peer_clock_ahead_ms(const struct peer_clock *p, wall_t wall, mono_t now);

/* Adds an online member. Returns false when the poll is full. */
bool skew_poll_add(struct skew_poll *poll, const struct peer_clock *p);
/* Computes the median. Returns the number of members that it is based on, or 0 if at most half of the members have a
 * known offset; this node's own clock then counts as correct. Reorders the poll. */
size_t skew_update(struct skew *s, struct skew_poll *poll, wall_t wall, mono_t now);

/* These two return true once when a clock is more than 2 s off the median, and again only after it has been within
 * 1 s. `*ret_ms` is always written, and positive if the member's clock is ahead. */
bool skew_take_own_alert(struct skew *s);
bool skew_take_peer_alert(const struct skew *s, struct peer_clock *p, wall_t wall, mono_t now, int64_t *ret_ms);

/* Whether `ts` is more than 10 s ahead of both this node's clock and the median. The age of a signature with such a
 * timestamp is unknown. */
bool skew_is_in_future(const struct skew *s, wall_t ts, wall_t wall, mono_t now);

/* Returns the timestamp for this node's next heartbeat. `*last` is the newest one that others may have accepted, and is
 * updated. */
wall_t skew_next_timestamp(const struct skew *s, wall_t *last, wall_t wall, mono_t now);

#endif
