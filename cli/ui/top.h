/* SPDX-License-Identifier: Apache-2.0 */
/* top.h: what the live view knows and how it looks. Answers of the daemon, keys and the time go in, a canvas comes
 * out; the terminal and the socket are cmd_top.c's. */
#ifndef P2POS_CLI_UI_TOP_H
#define P2POS_CLI_UI_TOP_H

#include <jansson.h>

#include "cli/ui/canvas.h"
#include "proto/base/clock.h"
#include "proto/base/recent.h"

#define TOP_EVENTS_MAX 200 /* older ones go */
#define TOP_ID_SIZE    64
#define TOP_EVENT_TIME_SIZE 16

enum top_page { TOP_CLUSTER, TOP_MEMBER, TOP_HELP };
enum top_sort { TOP_BY_PROBLEMS, TOP_BY_NAME, TOP_BY_RTT, TOP_BY_SEEN };

/* What a key asks of whoever runs the view. */
enum top_action {
	TOP_NOTHING,
	TOP_QUIT,
	TOP_REFRESH, /* ask the daemon now */
	TOP_REPAINT, /* the terminal shows something else: draw all of it */
};

/* Stands among the round trips of a member, in microseconds, for a time when it was offline. */
#define TOP_RTT_OFFLINE UINT32_MAX

struct top {
	/* The last answers, owned; NULL before the first. */
	json_t *status;  /* node.status */
	json_t *explain; /* node.explain */
	json_t *leases;  /* lease.list */
	json_t *services; /* service.list; stays NULL with a daemon that lacks it */
	json_t *member;  /* node.explain of the selected one; of another one for a moment after a change */
	json_t *events;  /* of timeline.get and events.subscribe, oldest first */
	json_t *deferred;   /* events that came during a pause */

	struct recent *plots; /* owned; of status.members, in their order */
	size_t *order;          /* owned; the members as they are shown */
	size_t members;
	int64_t slot; /* of the last answer, as recent.h counts them */

	wall_t now;
	char daemon_error[512]; /* why the daemon does not answer; empty: it does */

	enum top_page page;
	enum top_sort sort;
	bool paused;
	char selected[TOP_ID_SIZE]; /* empty: none */
	size_t first;               /* of the members shown */
	size_t rows;                /* how many the last picture had room for */
};

void top_init(struct top *t);
void top_deinit(struct top *t);

/* Each takes over what the daemon said. `now_ms` is of a clock that does not jump. */
void top_take_status(struct top *t, json_t *take_answer, int64_t now_ms);
void top_replace(json_t **field, json_t *take_answer);
/* The round trips that the daemon remembers (peer.list), for the time before the view began. */
void top_take_peers(struct top *t, json_t *take_answer);
/* All events so far are replaced by those of an answer to timeline.get. */
void top_take_timeline(struct top *t, json_t *take_answer);
void top_take_event(struct top *t, json_t *take_event);

enum top_action top_handle_key(struct top *t, int key);

/* Draws all of it on an empty canvas. */
void top_draw(struct top *t, struct canvas *c);

/* --- within top_*.c --- */

/* A member as a word: its name, else its id as tables show it. `to` has TOP_ID_SIZE bytes. */
const char *top_name(const json_t *member, char *to);
/* Appends a sentence of the daemon with the ids of members replaced by such words. */
void top_put_sentence(const struct top *t, const char *text, struct buf *out);
/* The same of a reason, which is words_like_this. */
void top_put_reason(const struct top *t, const char *reason, struct buf *out);
/* One event as a sentence; false for one that is not shown. It was recorded by `event.node`, or else by this node. */
bool top_put_event(const struct top *t, const json_t *event, struct buf *out);
/* How long ago, in two words at most: "4 s", "3 d"; "-" for no time. `to` has 32 bytes. */
const char *top_age(const struct top *t, const char *time, char *to);
/* The time of day of an event, or the date of an older one: "12:30:11", "Nov 19". */
const char *top_format_event_time(const struct top *t, const json_t *event, char to[TOP_EVENT_TIME_SIZE]);

#endif
