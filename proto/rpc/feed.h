/* SPDX-License-Identifier: Apache-2.0 */
/* feed.h: a buffer of recent events that all HTTP subscribers share (http.md H-04 to H-06).
 *
 * Events have consecutive sequence numbers. The first number is derived from the time, so numbers also increase across
 * restarts. A reader is only a position and a filter, so a slow reader uses no extra memory. If a reader falls behind
 * by more than FEED_UNREAD_MAX events, or its next event has been evicted, it is told about the gap and continues after
 * it. */
#ifndef P2POS_RPC_FEED_H
#define P2POS_RPC_FEED_H

#include "proto/base/clock.h"
#include "proto/rpc/events.h"

#define FEED_EVENTS_MAX       4096 /* beyond this, the oldest event is evicted */
#define FEED_BYTES_MAX        (4u * 1024 * 1024) /* the same limit for the total size */
#define FEED_TREES            256  /* this many recent events also keep their parsed JSON, for filters */
#define FEED_UNREAD_MAX       256  /* a blocked reader with more unread events gets a gap */
#define FEED_UNREAD_BYTES_MAX (1024u * 1024) /* the same limit for their total size */

struct feed_event {
	uint64_t number;
	enum event_type type;
	struct buf text; /* the event as compact JSON, with its number as "seq" */
	json_t *tree;    /* owned; NULL except for the newest FEED_TREES events */
};

struct feed {
	struct feed_event *at;   /* owned ring of FEED_EVENTS_MAX */
	uint64_t oldest, next;   /* sequence numbers; equal if the feed is empty */
	size_t bytes;
};

/* The position and filter of one subscriber. */
struct feed_reader {
	struct event_filter filter; /* owned */
	uint64_t next;    /* the next event to examine */
	uint64_t from, counted; /* `unread` counts the matching events in this range */
	unsigned unread;
	size_t unread_bytes;
	uint64_t lost_to; /* the end of a pending gap; 0 if there is none */
};

void feed_init(struct feed *f, wall_t now);
/* Accepts a zeroed struct. */
void feed_deinit(struct feed *f);

/* Adds an event. `take_event` is a JSON object, to which the sequence number is added. */
void feed_put(struct feed *f, enum event_type type, json_t *take_event);

/* Starts reading at event number `from`, or at the next new event if it is 0. The reader owns `take_filter`. */
void feed_reader_init(struct feed_reader *r, const struct feed *f, struct event_filter take_filter, uint64_t from);
void feed_reader_deinit(struct feed_reader *r);

enum feed_result {
	FEED_NOTHING, /* the reader is up to date */
	FEED_EVENT,
	FEED_GAP,     /* the reader has missed events */
};

struct feed_item {
	uint64_t number;   /* the event's number, or the last number of a gap */
	uint64_t first;    /* the first number of a gap */
	enum event_type type;
	struct bytes text; /* borrowed until the next feed_put() */
};

/* Returns the reader's next event or gap. */
enum feed_result feed_next(struct feed *f, struct feed_reader *r, struct feed_item *ret);

/* Counts the unread events of a reader that cannot accept output now. Call it after adding events. */
void feed_count_unread(struct feed *f, struct feed_reader *r);

#endif
