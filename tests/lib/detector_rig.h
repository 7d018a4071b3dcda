/* SPDX-License-Identifier: Apache-2.0 */
/* detector_rig.h: drives one failure detector on a simulated clock, and checks its invariants after every step.
 *
 * Times are milliseconds since the start of the test. The events of each member are recorded as text, for example
 * "0 ping; 300 backup ping indirect announce". DETECTOR_CHANGED appears as "online" or "offline". Like the core,
 * the rig answers DETECTOR_CLOSE with a disconnect. */
#ifndef P2POS_TESTS_LIB_DETECTOR_RIG_H
#define P2POS_TESTS_LIB_DETECTOR_RIG_H

#include "proto/liveness/detector.h"
#include "tests/lib/p2ptest.h"

#define DRIG_MEMBERS_MAX    40
#define DRIG_DEAD_MS        4000
#define DRIG_IDLE_MS        60000
#define DRIG_BACKOFF_MS_MAX 8000
#define DRIG_HEARTBEAT_MS   20000

struct drig_peer {
	bool is_silent;          /* otherwise it answers each ping at once */
	bool answers_indirectly; /* it answers each indirect probe at once */
	int64_t logged_ms;       /* the time of the last event in `log` */
	char log[512];           /* events that do not fit are dropped */
};

struct drig {
	struct detector d;
	struct detector_config config; /* call drig_configure() after a change */
	mono_t now;
	unsigned count; /* of the other members */
	struct detector_member m[DRIG_MEMBERS_MAX];
	struct drig_peer peer[DRIG_MEMBERS_MAX];
};

mono_t drig_at(int64_t ms);
int64_t drig_ms(mono_t t);

/* A full mesh of `members`, including this node. The others are dead and have no connection. */
void drig_begin(struct drig *r, unsigned members);
/* The same after drig_meet() with every member. */
void drig_begin_connected(struct drig *r, unsigned members);
void drig_end(struct drig *r);
void drig_configure(struct drig *r);

/* Connects the member on a fast path, with a proof, and clears its log. */
void drig_meet(struct drig *r, unsigned i);
/* Requests a probe now. */
void drig_probe(struct drig *r, unsigned i);
/* The member stops answering pings, and is probed now. */
void drig_silence(struct drig *r, unsigned i);
/* Reports `count` short stalls. From a score of zero, 1, 2, 3 and 5 of them give a score of 1, 3, 5 and 8. */
void drig_starve(struct drig *r, unsigned count);
/* Lets `ms` pass without a tick, and reports the stall. */
void drig_stall(struct drig *r, int64_t ms);

/* Handles all events and checks the invariants. Call it after each input. */
void drig_settle(struct drig *r);
/* Ticks at each deadline until `ms`, inclusive. */
void drig_run(struct drig *r, int64_t ms);
unsigned drig_count_online(const struct drig *r);

/* Calls an input of the form function(detector, member, ..., now). */
#define drig_input(r, function, i, ...) (function(&(r)->d, &(r)->m[i], __VA_ARGS__, (r)->now), drig_settle(r))

/* Asserts the member's events since the last call. */
#define drig_expect(r, i, events) (drig_compare_log((r), (i), (events), __FILE__, __LINE__))
void drig_compare_log(struct drig *r, unsigned i, const char *events, const char *file, int line);
void drig_clear_log(struct drig *r, unsigned i);

/* Runs until `ms`, and asserts that `field` takes `value` exactly then. */
#define drig_expect_change(r, ms, field, value)                                                                        \
	do {                                                                                                               \
		drig_run((r), (ms) - 1);                                                                                       \
		assert_int_not_equal((field), (value));                                                                        \
		drig_run((r), (ms));                                                                                           \
		assert_int_equal((field), (value));                                                                            \
	} while (0)

#endif
