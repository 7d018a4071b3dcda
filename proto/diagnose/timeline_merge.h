/* SPDX-License-Identifier: Apache-2.0 */
/* timeline_merge.h: merges the histories of several nodes into one timeline (N-12).
 *
 * Each node dates its events by its own clock. If that clock was compared with the reader's, its times are corrected by
 * the difference, including steps of the clock in between (`clock_jump`). Causality resolves the rest: a snapshot is
 * applied on the publishing node before any other, a node stops before others lose it, and a lease ends before another
 * node acquires it.
 *
 * The merge does not invent an order. If two unrelated events of different nodes are closer together than the
 * uncertainty of their clocks, the later one is marked. */
#ifndef P2POS_DIAGNOSE_TIMELINE_MERGE_H
#define P2POS_DIAGNOSE_TIMELINE_MERGE_H

#include "proto/p2pos/history.h"

#define TIMELINE_ASSUMED_ERROR_US 1000000 /* the uncertainty of a clock that was not compared */

struct timeline_node {
	struct peer_id id;
	bool is_compared;  /* otherwise its clock counts as correct unless causality contradicts it */
	int64_t ahead_us;  /* how far its clock is ahead of the reader's */
	int64_t within_us; /* the uncertainty of that */
};

struct timeline_event {
	size_t node;            /* the index of the node that recorded it */
	struct history_event e; /* borrowed texts */
	const void *item;       /* for the caller's use */
	/* Written by timeline_merge(): */
	wall_t at; /* by the reader's clock */
	int64_t within_us;
	bool is_unsure; /* it may have happened before the preceding event */
	/* Written by timeline_find_repeats(): */
	size_t first; /* the index of the first record of the same event, which may be its own */
	/* Written by timeline_find_outages(), for the start that ends an outage; otherwise 0: */
	size_t outage_nodes;
	int64_t outage_ms; /* an upper bound, because a crash is dated at the last stored sign of life */
};

/* Sorts the events. Those of one node must be passed in the order in which it recorded them. */
void timeline_merge(const struct timeline_node *nodes, size_t node_count, struct timeline_event *events, size_t count);

/* Several nodes record the same event, such as the loss of a member. This finds the records that repeat an earlier one
 * of another node. `events` are in the order of timeline_merge(). */
void timeline_find_repeats(struct timeline_event *events, size_t count);

/* Finds total outages: all `reporting` nodes, which are a majority of `node_count`, were down after a crash at the
 * same time, as after a power cut. `events` are in the order of timeline_merge(). */
void timeline_find_outages(struct timeline_event *events, size_t count, size_t node_count, size_t reporting);
/* Returns a new object for the field `outage` of such a start. */
json_t *timeline_encode_outage(const struct timeline_event *e);

/* Formats the size of a clock step for the reason of a `clock_jump`, such as "+90.000 s". `to` has 32 bytes. */
const char *timeline_format_jump(int64_t us, char *to);

#endif
