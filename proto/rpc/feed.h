/* SPDX-License-Identifier: Apache-2.0 */
/* feed.h: the newest events, kept once for all who read them over HTTP (http.md H-04 to H-06).
 *
 * Each event has a number, which grows by one, also over restarts of the node (it begins with the time). A reader is a
 * number and a filter: however slow it is, it takes no more memory. Who does not take what is there and falls behind by
 * FEED_UNREAD_MAX events, or whose next event is not kept any more, is told of the gap, and goes on behind it. */
#ifndef P2POS_RPC_FEED_H
#define P2POS_RPC_FEED_H

#include "proto/base/clock.h"
#include "proto/rpc/events.h"

#define FEED_EVENTS_MAX       4096 /* kept; the oldest makes room … */
#define FEED_BYTES_MAX        (4u * 1024 * 1024) /* … also for the text of all of them */
#define FEED_TREES            256  /* of the newest their JSON is kept, too, so that filters need not parse */
#define FEED_UNREAD_MAX       256  /* events that a reader may leave unread while it takes nothing … */
#define FEED_UNREAD_BYTES_MAX (1024u * 1024) /* … and their bytes; beyond: a gap */

struct feed_event {
	uint64_t number;
	enum event_type type;
	struct buf text; /* the event as compact JSON, with its number as "seq" */
	json_t *tree;    /* owned; NULL when it is older than FEED_TREES */
};

struct feed {
	struct feed_event *at;   /* owned ring of FEED_EVENTS_MAX */
	uint64_t oldest, next;   /* numbers; equal while it is empty */
	size_t bytes;
};

/* One who reads. */
struct feed_reader {
	struct event_filter filter; /* owned */
	uint64_t next;    /* the event to look at next */
	uint64_t from, counted; /* those between are counted in `unread` if they pass */
	unsigned unread;
	size_t unread_bytes;
	uint64_t lost_to; /* it fell behind: nothing before this number is for it any more; 0: it did not */
};

void feed_init(struct feed *f, wall_t now);
/* Safe on a zeroed one. */
void feed_deinit(struct feed *f);

/* Adds an event; `take_event` is an object, which gets its number. */
void feed_put(struct feed *f, enum event_type type, json_t *take_event);

/* Reads on from event `from`; 0: from now on. `take_filter` is the reader's. */
void feed_reader_init(struct feed_reader *r, const struct feed *f, struct event_filter take_filter, uint64_t from);
void feed_reader_deinit(struct feed_reader *r);

enum feed_result {
	FEED_NOTHING, /* all is read */
	FEED_EVENT,
	FEED_GAP,     /* events are lost to it */
};

struct feed_item {
	uint64_t number;   /* of the event, or of the last one that is lost */
	uint64_t first;    /* of a gap: the first one */
	enum event_type type;
	struct bytes text; /* borrowed until the next feed_put() */
};

/* What the reader is to be told next. */
enum feed_result feed_next(struct feed *f, struct feed_reader *r, struct feed_item *ret);

/* To be called after new events for a reader that takes nothing at present: counts what it leaves unread. */
void feed_count_unread(struct feed *f, struct feed_reader *r);

#endif
