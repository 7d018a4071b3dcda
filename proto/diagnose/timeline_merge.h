/* SPDX-License-Identifier: Apache-2.0 */
/* timeline_merge.h: the histories of several nodes as one, in the order in which things happened (N-12).
 *
 * Each node dates its events by its own clock. Where that was compared with the reader's, its times are
 * corrected by the difference; clocks that were set in between (`clock_jump`) are taken into account.
 * What is left is settled by what must have come first: a list is put in force where it is published before
 * another member has it, a node stops before others lose it, a lease ends before another node takes it.
 *
 * No order is made up: where two events of different nodes lie closer together than their clocks are known,
 * and neither led to the other, the later one is marked. */
#ifndef P2POS_DIAGNOSE_TIMELINE_MERGE_H
#define P2POS_DIAGNOSE_TIMELINE_MERGE_H

#include "proto/p2pos/history.h"

#define TIMELINE_ASSUMED_ERROR_US 1000000 /* how well a clock is taken to go that nobody compared */

struct timeline_node {
	struct peer_id id;
	bool is_compared;   /* else its clock counts as right until something contradicts */
	int64_t ahead_us;   /* its clock against the reader's */
	int64_t within_us;  /* …give or take */
};

struct timeline_event {
	size_t node;            /* who wrote it down: a place in the nodes */
	struct history_event e; /* borrowed texts */
	const void *item;       /* the caller's */
	/* Written by timeline_merge(): */
	wall_t at;              /* by the reader's clock */
	int64_t within_us;
	bool is_unsure;         /* it may have come before the one above it */
	/* Written by timeline_find_repeats(): */
	size_t first;           /* the place of the first record of the same event, which may be its own */
};

/* Puts the events in order. Those of one node must come in the order in which it wrote them. */
void timeline_merge(const struct timeline_node *nodes, size_t node_count, struct timeline_event *events, size_t count);

/* Several nodes record the same event, such as the loss of a member. This finds the records that repeat an earlier one
 * of another node. `events` are in the order of timeline_merge(). */
void timeline_find_repeats(struct timeline_event *events, size_t count);

/* How a clock was set, for the reason of a `clock_jump`: "+90.000 s". `to` has 32 bytes. */
const char *timeline_format_jump(int64_t us, char *to);

#endif
