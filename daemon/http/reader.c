/* SPDX-License-Identifier: Apache-2.0 */
/* reader.c: who reads events, in one of four forms (http.md H-01 to H-07).
 *
 * What a reader has not read stays in the feed that all share. It is given more when the kernel has taken what it was
 * given before, so one that stops keeps PIECE_BYTES and an event at most, and the kernel KERNEL_BYTES. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/http/inside.h"
#include "daemon/sys/metrics.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/ws/session.h"
#include "proto/ws/upgrade.h"

#define PIECE_BYTES      8192
#define KERNEL_BYTES     32768
#define POLL_MS          25000 /* for a long poll to find an event */
#define POLL_EVENTS_MAX  256   /* of one answer; the next one goes on */
#define POLL_BYTES_MAX   (1024 * 1024)
#define KEEP_MS          120000 /* what comes in numbers is kept so long for a reader that comes back */

struct reader {
	struct list node; /* in http.readers */
	struct http *http;
	struct wire *wire;
	struct who who;
	enum http_mode mode;
	struct feed_reader feed;
	struct timer timer;
	mono_t said;       /* something was written last */
	uint64_t taken;    /* by the client, when we looked last … */
	mono_t taken_at;   /* … and when that had grown */
	struct ws_session talk;  /* of a WebSocket */
	bool is_over;      /* its last word is said; closed at once, the client might get a reset in place of it */
	struct buf fields; /* for the answer of a long poll */
};

static void reader_free(struct reader *r)
{
	loop_timer_stop(r->http->o.loop, &r->timer);
	list_remove(&r->node);
	r->http->reader_count--;
	metric_set(M_HTTP_READERS, r->http->reader_count);
	feed_reader_deinit(&r->feed);
	ws_session_deinit(&r->talk);
	buf_deinit(&r->fields);
	free(r);
}

static void hang_up(struct reader *r, int64_t linger_ms)
{
	wire_close(r->wire, linger_ms);
	reader_free(r);
}

/* ---- writing ---- */

static void put_frame(struct buf *out, struct bytes json)
{
	(void)buf_put_u32be(out, (uint32_t)json.len);
	(void)buf_put(out, json);
}

/* One event, or that some are lost, as the mode has it. */
static void put_item(const struct reader *r, struct buf *out, enum feed_result got, const struct feed_item *i)
{
	char gap[96];
	struct bytes json = i->text;

	if (got == FEED_GAP) {
		(void)snprintf(gap, sizeof(gap), "{\"type\":\"gap\",\"since\":%llu,\"seq\":%llu}", (unsigned long long)i->first,
			(unsigned long long)i->number);
		json = bytes_str(gap);
	}
	switch (r->mode) {
	case HTTP_BINARY: put_frame(out, json); break;
	case HTTP_LINES:
		(void)buf_put(out, json);
		(void)buf_put_u8(out, '\n');
		break;
	case HTTP_SSE:
		(void)buf_printf(out, "event: %s\nid: %llu\ndata: ", got == FEED_GAP ? "gap" : event_type_name(i->type),
			(unsigned long long)i->number);
		(void)buf_put(out, json); /* in one line, as it is compact */
		(void)buf_put_str(out, "\n\n");
		break;
	case HTTP_WEBSOCKET: ws_session_put_frame(out, WS_FINAL_TEXT, json); break;
	case HTTP_LONG_POLL: (void)buf_put(out, json); break;
	}
}

/* Where a browser goes on that has seen no event yet, or none for long. */
static void put_place(const struct reader *r, struct buf *out, const char *comment)
{
	(void)buf_printf(out, ":%s\nid: %llu\n\n", comment, (unsigned long long)r->feed.next - 1);
}

/* That we are still there; what is in front of us ends connections that are silent. */
static void put_ping(struct reader *r, struct buf *out)
{
	if (r->mode == HTTP_SSE)
		put_place(r, out, "ping");
	else if (r->mode == HTTP_LINES)
		(void)buf_put_u8(out, '\n');
	else if (r->mode == HTTP_BINARY)
		put_frame(out, BYTES_NONE);
}

static void write_out(struct reader *r, struct buf *out)
{
	if (out->len) {
		r->said = loop_now(r->http->o.loop);
		wire_write(r->wire, buf_bytes(out));
	}
	buf_reset(out);
}

/* As much as is taken at once. */
static void stream(struct reader *r)
{
	struct buf out = BUF_INIT;
	enum feed_result got = FEED_EVENT;
	struct feed_item item;

	while (got && !wire_queued(r->wire)) {
		while (out.len < PIECE_BYTES && (got = feed_next(&r->http->feed, &r->feed, &item)))
			put_item(r, &out, got, &item);
		write_out(r, &out);
	}
	if (got)
		feed_count_unread(&r->http->feed, &r->feed);
	buf_deinit(&out);
}

/* ---- long poll: one answer ---- */

static void answer_poll(struct reader *r, struct buf *events)
{
	struct buf body = BUF_INIT;

	(void)buf_printf(&body, "{\"after\":%llu,\"events\":[", (unsigned long long)r->feed.next - 1);
	(void)buf_put(&body, buf_bytes(events));
	(void)buf_put_str(&body, "]}\n");
	reply_send(r->wire, &(struct reply){.status = 200, .fields = buf_bytes(&r->fields)}, buf_bytes(&body));
	buf_deinit(&body);
	reader_free(r);
}

static void refuse_poll(struct reader *r, const struct feed_item *gap)
{
	char body[256];
	int len = snprintf(body, sizeof(body),
		"{\"error\":{\"reason\":\"gap\",\"message\":\"Events after %llu are no longer "
		"stored.\"},\"after\":%llu}\n",
		(unsigned long long)gap->first - 1, (unsigned long long)gap->number);

	reply_send(r->wire, &(struct reply){.status = 409, .fields = buf_bytes(&r->fields)}, bytes_of(body, (size_t)len));
	reader_free(r);
}

/* Answers when there is something to tell. */
static void poll(struct reader *r)
{
	struct buf events = BUF_INIT;
	struct feed_item item;
	enum feed_result got = FEED_NOTHING;
	unsigned count = 0;

	while (count < POLL_EVENTS_MAX && events.len < POLL_BYTES_MAX && (got = feed_next(&r->http->feed, &r->feed, &item)) == FEED_EVENT) {
		if (count++)
			(void)buf_put_u8(&events, ',');
		put_item(r, &events, got, &item);
	}
	if (count)
		answer_poll(r, &events);
	else if (got == FEED_GAP)
		refuse_poll(r, &item);
	buf_deinit(&events);
}

/* ---- all of them ---- */

static void pump(struct reader *r)
{
	if (r->is_over)
		return;
	if (r->mode == HTTP_LONG_POLL)
		poll(r);
	else
		stream(r);
}

void readers_pump(void *http)
{
	struct http *h = http;

	list_each (node, &h->readers)
		pump(list_entry(node, struct reader, node));
}

void readers_review(struct http *h)
{
	list_each (node, &h->readers) {
		struct reader *r = list_entry(node, struct reader, node);

		if (!who_may(h, &r->who, TOKEN_SCOPE_EVENTS))
			hang_up(r, HTTP_LINGER_MS);
	}
}

void readers_close(struct http *h)
{
	list_each (node, &h->readers)
		hang_up(list_entry(node, struct reader, node), HTTP_LINGER_MS);
}

/* ---- time ---- */

/* What comes in numbers is kept for those who read it, and for a while after. */
static void want(struct reader *r)
{
	if ((r->feed.filter.types & EVENT_BIT(EVENT_LOG)) && !http_wants(r->http, EVENT_LOG))
		r->http->o.want_log(r->http->o.arg);
	for (unsigned i = 0; i < EVENT_TYPE_COUNT; i++)
		if (r->feed.filter.types & EVENT_BIT(i))
			r->http->wanted_until[i] = mono_add_ms(loop_now(r->http->o.loop), KEEP_MS);
}

static bool is_stuck(struct reader *r, mono_t now)
{
	uint64_t taken = wire_taken(r->wire);

	if (taken != r->taken || !wire_queued(r->wire)) {
		r->taken = taken;
		r->taken_at = now;
	}
	return mono_reached(mono_add_ms(r->taken_at, HTTP_STUCK_MS), now);
}

static void set_timer(struct reader *r, mono_t now)
{
	mono_t when = mono_add_ms(r->said, r->http->o.config->http.ping_ms);

	if (r->mode == HTTP_LONG_POLL)
		when = mono_add_ms(r->said, POLL_MS);
	else if (r->mode == HTTP_WEBSOCKET)
		when = ws_session_deadline(&r->talk);
	/* Nothing can be said to it at present. */
	if (!mono_before(now, when))
		when = mono_add_ms(now, r->http->o.config->http.ping_ms);
	loop_timer_set(r->http->o.loop, &r->timer, when);
}

static void end_talk(struct reader *r)
{
	r->is_over = true;
	loop_timer_in_ms(r->http->o.loop, &r->timer, HTTP_LINGER_MS);
}

static void on_time(void *arg, mono_t now)
{
	struct reader *r = arg;
	struct buf out = BUF_INIT;
	int err = 0;

	if (r->is_over || !who_may(r->http, &r->who, TOKEN_SCOPE_EVENTS)) {
		hang_up(r, 0);
		return;
	}
	want(r);
	if (r->mode == HTTP_LONG_POLL) {
		answer_poll(r, &out);
		return;
	}
	if (r->mode == HTTP_WEBSOCKET) {
		err = ws_session_tick(&r->talk, now);
		if (err || !wire_queued(r->wire))
			ws_session_send(&r->talk, &out);
	} else if (!wire_queued(r->wire) && mono_reached(mono_add_ms(r->said, r->http->o.config->http.ping_ms), now)) {
		put_ping(r, &out);
	}
	write_out(r, &out);
	buf_deinit(&out);
	if (err)
		end_talk(r);
	else if (is_stuck(r, now))
		hang_up(r, 0);
	else
		set_timer(r, now);
}

/* ---- the client's side ---- */

/* Only a WebSocket has something to say, and of that only whether it is there. */
static void on_data(void *arg, struct bytes in)
{
	struct reader *r = arg;
	struct buf out = BUF_INIT;
	struct ws_session_frame unread;
	mono_t now = loop_now(r->http->o.loop);
	int got = 1;

	if (r->mode != HTTP_WEBSOCKET || r->is_over)
		return;
	while (got == 1)
		got = ws_session_recv(&r->talk, &in, now, &unread);
	if (got < 0 || !wire_queued(r->wire))
		ws_session_send(&r->talk, &out);
	write_out(r, &out);
	buf_deinit(&out);
	if (got < 0)
		end_talk(r);
	else
		set_timer(r, now);
}

static void on_room(void *arg)
{
	struct reader *r = arg;

	if (r->mode != HTTP_LONG_POLL)
		pump(r);
}

static void on_end(void *arg)
{
	hang_up(arg, 0);
}

/* ---- the beginning ---- */

static bool is_ours(struct bytes name)
{
	static const char *const ours[] = {"mode", "transport", "token", "after"};

	for (size_t i = 0; i < sizeof(ours) / sizeof(ours[0]); i++)
		if (bytes_eq(name, bytes_str(ours[i])))
			return true;
	return false;
}

/* Every other name in the query is that of a field of events. */
static int read_filter(const struct request *q, struct event_filter *ret)
{
	struct buf name = BUF_WITH_MAX(HTTP1_HEAD_BYTES_MAX), value = BUF_WITH_MAX(HTTP1_HEAD_BYTES_MAX);
	struct bytes rest = q->query;
	int err = 0, bad = 0;

	*ret = EVENT_FILTER_INIT;
	while (!bad && request_next(&rest, &name, &value, &err))
		if (!is_ours(buf_bytes(&name)))
			bad = event_filter_add(ret, buf_bytes(&name), buf_bytes(&value));
	buf_deinit(&name);
	buf_deinit(&value);
	if (err || bad)
		event_filter_deinit(ret);
	return err ? err : bad;
}

/* The event that it has seen last; 0: it wants those that come from now on. */
static int read_after(const struct request *q, uint64_t *ret)
{
	struct bytes id = request_field(q, "last-event-id");
	char text[24] = "", *end;
	int err = request_value(q, "after", text, sizeof(text));

	if (id.len && !text_copy(text, sizeof(text), id))
		return P2P_ERR_INVALID;
	if (err && err != P2P_ERR_NOT_FOUND && !id.len)
		return err;
	*ret = strtoull(text, &end, 10);
	return *end || text[0] == '-' || *ret >= INT64_MAX ? P2P_ERR_INVALID : 0;
}

static void put_mode(const struct reader *r, struct buf *fields)
{
	(void)buf_printf(fields, "X-Accel-Buffering: no\r\nX-P2pos-Connect-Mode: %s\r\n", http_mode_name(r->mode));
}

static const char *type_of(enum http_mode mode)
{
	return mode == HTTP_SSE	     ? "text/event-stream"
	       : mode == HTTP_LINES  ? "application/x-ndjson"
	       : mode == HTTP_BINARY ? "application/octet-stream"
				     : NULL;
}

/* False when it is no upgrade, and has been told so. */
static bool upgrade(struct reader *r, const struct asked *a, struct buf *out)
{
	size_t len;
	int err = ws_handle_request(a->raw, out, &len);

	if (!err) {
		buf_truncate(out, out->len - 2); /* the empty line */
		(void)buf_put(out, buf_bytes(&r->fields));
		(void)buf_put_str(out, "Cache-Control: no-store\r\n\r\n");
		ws_session_init(&r->talk, loop_now(r->http->o.loop));
	}
	return !err;
}

static void begin(struct reader *r, const struct asked *a)
{
	static const struct wire_handler handler = {.on_data = on_data, .on_room = on_room, .on_end = on_end};
	const struct reply head = {.status = 200, .type = type_of(r->mode), .fields = buf_bytes(&r->fields), .is_endless = true};
	struct buf out = BUF_INIT;
	bool is_good = true;

	if (r->mode == HTTP_WEBSOCKET)
		is_good = upgrade(r, a, &out);
	else if (r->mode != HTTP_LONG_POLL)
		reply_put_head(&out, &head, 0);
	if (r->mode == HTTP_SSE)
		put_place(r, &out, "ready");
	write_out(r, &out);
	buf_deinit(&out);
	if (!is_good) {
		hang_up(r, HTTP_LINGER_MS);
		return;
	}
	if (r->mode != HTTP_LONG_POLL)
		wire_limit_unread(r->wire, KERNEL_BYTES);
	metric_inc(M_HTTP_REQUESTS, "ok");
	want(r);
	r->said = loop_now(r->http->o.loop);
	set_timer(r, r->said);
	wire_start(r->wire, &handler, r);
	pump(r);
}

void reader_open(const struct asked *a, struct wire *take_wire)
{
	struct http *h = a->http;
	struct event_filter filter;
	enum http_mode mode;
	uint64_t after;
	struct reader *r;

	if (http_mode_of(a->request, &mode) == 0 && mode == HTTP_WEBSOCKET && !request_lists(a->request, "upgrade", "websocket")) {
		reply_refuse(take_wire, 400, a->fields, "upgrade",
			"WebSocket mode requires the header Upgrade: websocket.",
			"check whether a proxy removes the Upgrade header");
		return;
	}
	if (http_mode_of(a->request, &mode)) {
		reply_refuse(take_wire, 400, a->fields, "mode", HTTP_MODES_SENTENCE, NULL);
		return;
	}
	if (read_after(a->request, &after)) {
		reply_refuse(take_wire, 400, a->fields, "after", "The event number is invalid.", NULL);
		return;
	}
	if (h->reader_count == HTTP_READERS_MAX) {
		reply_refuse(take_wire, 503, a->fields, "busy", "Too many clients are reading events.", NULL);
		return;
	}
	if (read_filter(a->request, &filter)) {
		reply_refuse(take_wire, 400, a->fields, "filter",
			"The filter is invalid: it has an unknown event type or is too long.",
			"the event types are listed in proto/rpc/README.md");
		return;
	}
	r = xcalloc(1, sizeof(*r));
	*r = (struct reader){.http = h, .wire = take_wire, .who = a->who, .mode = mode, .timer = TIMER(on_time, r),
		.taken_at = loop_now(h->o.loop)};
	feed_reader_init(&r->feed, &h->feed, filter, after ? after + 1 : 0);
	(void)buf_put(&r->fields, a->fields);
	put_mode(r, &r->fields);
	list_append(&h->readers, &r->node);
	metric_set(M_HTTP_READERS, ++h->reader_count);
	begin(r, a);
}
