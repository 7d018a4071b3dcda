/* SPDX-License-Identifier: Apache-2.0 */
/* paths.h: checks the paths of one QUIC connection, and chooses the one on which this node sends.
 *
 * As with the links of Corosync's knet, the connection itself is unaware of the paths. A *round* sends one probe on
 * every path. Paths are only compared with each other: a round without any answer says nothing about a network, and is
 * left to the failure detector.
 *
 * - A regular round runs once per interval.
 * - An urgent round runs as soon as an acknowledgement is late, here or at the peer, and when a regular round has found
 *   the active path silent. If another path answers it and the active one does not, traffic moves.
 * - Traffic returns to a preferred path after it has answered every probe for PATHS_HOLD_MS. That time doubles, up to
 *   PATHS_HOLD_MS_MAX, each time the path fails again soon after a return.
 *
 * After each call the owner calls paths_tick(), sends the round that is due, and arms a timer. */
#ifndef P2POS_MESH_PATHS_H
#define P2POS_MESH_PATHS_H

#include "proto/base/clock.h"
#include "proto/mesh/networks.h"

#define PATHS_INTERVAL_MS   1000
#define PATHS_ROUNDS_PER_S  16    /* regular rounds of a node; with more peers, the interval grows */
#define PATHS_SEARCH_MS     30000 /* the interval while no spare path has ever worked */
#define PATHS_URGENT_GAP_MS 50    /* the least time between two urgent rounds */
#define PATHS_GRACE_MS      10    /* plus two round trips: how much later than a spare the active path may answer */
#define PATHS_STREAK        3     /* so many misses or answers in a row change the state of a path */
#define PATHS_HOLD_MS       10000
#define PATHS_HOLD_MS_MAX   160000

enum path_state {
	PATH_UNVERIFIED, /* it has not answered yet */
	PATH_UP,
	PATH_DOWN, /* it is silent, although it has worked before */
};
const char *path_state_name(enum path_state state);

/* The owner may read the first four fields. */
struct path {
	struct path_plan plan;
	enum path_state state;
	mono_t since;   /* of the state */
	int64_t rtt_ns; /* of the last answer; 0: none */

	uint64_t answered; /* the stamp of the newest round that it has answered */
	uint8_t misses, hits;
	int64_t hold_ms;
	mono_t usable_at;   /* traffic does not return to it earlier */
	mono_t returned_at; /* MONO_ZERO: never */
};

enum paths_urgency {
	PATHS_CALM,
	PATHS_ASKED, /* the peer is missing acknowledgements */
	PATHS_LATE,  /* this node is */
};

/* The owner may read the first two fields. */
struct paths {
	size_t count;
	struct path at[PATHS_MAX];

	size_t active;               /* PATHS_MAX: none */
	enum paths_urgency urgency;  /* of the next round */
	bool is_round_urgent;
	unsigned rounds;             /* since the last new path; saturates */
	uint64_t stamp;              /* of the last round: nanoseconds since `born`, plus 1 */
	mono_t born, round_at;
	mono_t urgent_at;            /* the earliest time of the next urgent round */
	mono_t decide_at;            /* traffic moves unless the active path answers by then; or MONO_NEVER */
};

void paths_init(struct paths *ps, mono_t now);
/* Replaces the paths. Those with unchanged ends keep their state. `in_use` is where the connection sends at present. */
void paths_set(
	struct paths *ps, const struct path_plan *plans, size_t count, const struct datagram_path *in_use, mono_t now);

/* The path on which to send. NULL: the connection stays on a path that is not listed. */
const struct path *paths_get_active(const struct paths *ps);
/* When the last answered probe was sent. `p` must have answered. */
mono_t paths_answered_at(const struct paths *ps, const struct path *p);
size_t paths_count(const struct paths *ps, enum path_state state);
/* Are there two paths that work or have worked? Otherwise lateness need not be reported. */
bool paths_have_spare(const struct paths *ps);

void paths_note_lateness(struct paths *ps, enum paths_urgency urgency);
/* An authentic answer has arrived. Returns whether it belongs to an urgent round that is in progress. */
bool paths_note_answer(struct paths *ps, const struct maddr_ip *from, uint64_t stamp, mono_t now);

/* The interval of regular rounds for a node that checks paths to so many peers. */
int64_t paths_interval_ms(size_t peers);
/* Returns true if a round begins now. `ret` is then its probe, without the session. */
bool paths_tick(struct paths *ps, int64_t interval_ms, mono_t now, struct path_probe *ret);
mono_t paths_deadline(const struct paths *ps, int64_t interval_ms);

#endif
