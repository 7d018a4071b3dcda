/* SPDX-License-Identifier: Apache-2.0 */
/* top.h: the model and the rendering of the live view. The inputs are the daemon's responses, keys and the time; the
 * output is a canvas. cmd_top.c handles the terminal and the socket. */
#ifndef P2POS_CLI_UI_TOP_H
#define P2POS_CLI_UI_TOP_H

#include <jansson.h>

#include "cli/ui/canvas.h"
#include "proto/base/clock.h"
#include "proto/base/recent.h"

#define TOP_EVENTS_MAX      200 /* older events are dropped, routine ones first */
#define TOP_ROUTINE_MAX     50  /* the parameter max_routine of timeline.get */
#define TOP_STALE_MS        20000 /* the same limit as in the web UI and p2pos-state.service */
#define TOP_ID_SIZE    64
#define TOP_EVENT_TIME_SIZE 16

enum top_page { TOP_CLUSTER, TOP_MEMBER, TOP_HELP };
enum top_sort { TOP_BY_PROBLEMS, TOP_BY_NAME, TOP_BY_RTT, TOP_BY_SEEN };

/* What the caller must do after a key. */
enum top_action {
	TOP_NOTHING,
	TOP_QUIT,
	TOP_REFRESH, /* query the daemon now */
	TOP_REPAINT, /* redraw the whole screen */
};

/* Replaces a round-trip time (in microseconds) in a plot while the member was offline. */
#define TOP_RTT_OFFLINE UINT32_MAX

struct top {
	/* The latest responses. They are owned, and NULL until the first one arrives. */
	json_t *status;  /* node.status */
	json_t *explain; /* node.explain */
	json_t *leases;  /* lease.list */
	json_t *services; /* service.list; stays NULL with a daemon that lacks it */
	json_t *member;   /* node.explain for the selected member; briefly stale after the selection changes */
	json_t *events;   /* from timeline.get and events.subscribe, oldest first */
	json_t *deferred; /* events received during a pause */

	struct recent *plots; /* owned; in the order of status.members */
	size_t *order;        /* owned; member indexes in display order */
	size_t members;
	int64_t slot; /* time slot of the latest response (recent.h) */

	wall_t now;
	char daemon_error[512]; /* why the daemon does not respond; empty if it does */
	int64_t age_ms;         /* of `status` */
	bool is_stale;          /* `status` is older than TOP_STALE_MS, or its connection was lost */

	enum top_page page;
	enum top_sort sort;
	bool paused;
	char selected[TOP_ID_SIZE]; /* peer id; empty if no member is selected */
	size_t first;               /* the first visible member */
	size_t rows;                /* member rows in the last frame */
};

void top_init(struct top *t);
void top_deinit(struct top *t);

/* These take ownership of a response of the daemon. `now_ms` is monotonic. */
void top_take_status(struct top *t, json_t *take_answer, int64_t now_ms);
void top_replace(json_t **field, json_t *take_answer);
/* Fills the plots with the round-trip times from before the view started (peer.list). */
void top_take_peers(struct top *t, json_t *take_answer);
/* Replaces all events with those in a response to timeline.get. */
void top_take_timeline(struct top *t, json_t *take_answer);
void top_take_event(struct top *t, json_t *take_event);
/* Returns a new array, newest first, with the events for `rows` rows. Routine events (history_is_routine()) get the
 * rows that the others leave free, but at least a quarter. An event that is wider than `width` takes two rows. If
 * `peer` is not NULL, only the events about that peer are selected. */
json_t *top_select_events(const struct top *t, const char *peer, size_t rows, size_t width);

enum top_action top_handle_key(struct top *t, int key);

/* Draws the view on an empty canvas. */
void top_draw(struct top *t, struct canvas *c);

/* ---- descriptions (top_event.c) ---- */

/* Returns the member's name, or its abbreviated id. `to` has TOP_ID_SIZE bytes. */
const char *top_name(const json_t *member, char *to);
/* Appends a sentence from the daemon, with peer ids replaced as by top_name(). */
void top_put_sentence(const struct top *t, const char *text, struct buf *out);
/* Like top_put_sentence(), for a reason code. Underscores become spaces. */
void top_put_reason(const struct top *t, const char *reason, struct buf *out);
/* Appends the sentence of an event, or returns false if events of its kind have none. The event was recorded by
 * `event.node`, or by this node if that field is missing. */
bool top_put_event(const struct top *t, const json_t *event, struct buf *out);
/* Returns the age of `time` in its largest unit ("4 s", "3 d"), or "-" for no time. `to` has 32 bytes. */
const char *top_age(const struct top *t, const char *time, char *to);
/* Returns the time of day of an event ("12:30:11"), or its date if it is older than a day ("Nov 19"). */
const char *top_format_event_time(const struct top *t, const json_t *event, char to[TOP_EVENT_TIME_SIZE]);

#endif
