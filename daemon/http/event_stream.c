/* SPDX-License-Identifier: Apache-2.0 */
/* event_stream.c: /events, in each of the modes of proto/http/mode.h (H-01 to H-07).
 *
 * Unread events stay in the feed that all readers share. A reader gets more only after the kernel has accepted the
 * previous batch. A stalled reader therefore holds at most BATCH_BYTES plus one event, and SEND_BUFFER_BYTES in the
 * kernel. */
#include <stdio.h>
#include <stdlib.h>

#include "daemon/http/http_private.h"
#include "daemon/io/budget.h"
#include "daemon/sys/metrics.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/number.h"
#include "proto/base/text.h"
#include "proto/ws/session.h"
#include "proto/ws/upgrade.h"

#define BATCH_BYTES       8192
#define SEND_BUFFER_BYTES 32768
#define POLL_MS           25000 /* a long poll waits this long for an event */
#define POLL_EVENTS_MAX   256   /* per response; the next poll returns the rest */
#define POLL_BYTES_MAX    (1024 * 1024)
#define KEEP_MS           120000 /* high-volume events are recorded this long for a reader that reconnects */

struct reader {
	struct list node; /* in http.readers */
	struct http *http;
	struct http_conn *conn;
	struct principal principal;
	enum http_mode mode;
	struct feed_reader feed;
	struct budget_task task; /* sends its events */
	struct timer timer;
	mono_t written_at;    /* time of the last write */
	uint64_t sent;        /* bytes sent at the last check */
	mono_t progress_at;   /* when `sent` last grew, or nothing was queued */
	struct ws_session ws; /* only in WebSocket mode */
	bool is_closing;      /* the close frame was sent; closing at once could replace it with a TCP reset */
	struct buf fields;    /* header fields for the response to a long poll */
};

static void reader_free(struct reader *r)
{
	loop_timer_stop(r->http->o.loop, &r->timer);
	list_remove(&r->task.node);
	list_remove(&r->node);
	r->http->reader_count--;
	metric_set(M_HTTP_READERS, r->http->reader_count);
	feed_reader_deinit(&r->feed);
	ws_session_deinit(&r->ws);
	buf_deinit(&r->fields);
	free(r);
}

static void close_reader(struct reader *r, int64_t linger_ms)
{
	http_conn_close(r->conn, linger_ms);
	reader_free(r);
}

/* ---- writing ---- */

static void put_frame(struct buf *out, struct bytes json)
{
	(void)buf_put_u32be(out, (uint32_t)json.len);
	(void)buf_put(out, json);
}

/* Encodes an event or a gap in the format of the reader's mode. */
static void put_item(const struct reader *r, struct buf *out, enum feed_result got, const struct feed_item *i)
{
	char gap[96];
	struct bytes json = i->text;

	if (got == FEED_GAP) {
		(void)snprintf(gap, sizeof(gap), "{\"type\":\"gap\",\"since\":%llu,\"seq\":%llu}",
			(unsigned long long)i->first, (unsigned long long)i->number);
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
		(void)buf_put(out, json); /* compact JSON has no line break */
		(void)buf_put_str(out, "\n\n");
		break;
	case HTTP_WEBSOCKET: ws_session_put_frame(out, WS_FINAL_TEXT, json); break;
	case HTTP_LONG_POLL: (void)buf_put(out, json); break;
	}
}

/* Sends the event ID from which a browser resumes, even if it has received no event yet or none recently. */
static void put_last_event_id(const struct reader *r, struct buf *out, const char *comment)
{
	(void)buf_printf(out, ":%s\nid: %llu\n\n", comment, (unsigned long long)r->feed.next - 1);
}

/* Encodes a keep-alive, because proxies close idle connections. */
static void put_ping(struct reader *r, struct buf *out)
{
	if (r->mode == HTTP_SSE)
		put_last_event_id(r, out, "ping");
	else if (r->mode == HTTP_LINES)
		(void)buf_put_u8(out, '\n');
	else if (r->mode == HTTP_BINARY)
		put_frame(out, BYTES_NONE);
}

static void write_buffer(struct reader *r, struct buf *out)
{
	if (out->len) {
		r->written_at = loop_now(r->http->o.loop);
		http_conn_write(r->conn, buf_bytes(out));
	}
	buf_reset(out);
}

/* Sends events until none is left or the kernel accepts no more. */
static void stream_events(struct reader *r)
{
	struct buf out = BUF_INIT;
	enum feed_result got = FEED_EVENT;
	struct feed_item item;

	while (got && !http_conn_queued(r->conn)) {
		while (out.len < BATCH_BYTES && (got = feed_next(&r->http->feed, &r->feed, &item)))
			put_item(r, &out, got, &item);
		write_buffer(r, &out);
	}
	if (got)
		feed_count_unread(&r->http->feed, &r->feed);
	buf_deinit(&out);
}

/* ---- long polling ---- */

static void send_poll_response(struct reader *r, struct buf *events)
{
	struct buf body = BUF_INIT;

	(void)buf_printf(&body, "{\"after\":%llu,\"events\":[", (unsigned long long)r->feed.next - 1);
	(void)buf_put(&body, buf_bytes(events));
	(void)buf_put_str(&body, "]}\n");
	reply_send(r->conn, &(struct reply){.status = 200, .fields = buf_bytes(&r->fields)}, buf_bytes(&body));
	buf_deinit(&body);
	reader_free(r);
}

static void send_poll_gap(struct reader *r, const struct feed_item *gap)
{
	char body[256];
	int len = snprintf(body, sizeof(body),
		"{\"error\":{\"reason\":\"gap\",\"message\":\"Events after %llu are no longer "
		"stored.\"},\"after\":%llu}\n",
		(unsigned long long)gap->first - 1, (unsigned long long)gap->number);

	reply_send(
		r->conn, &(struct reply){.status = 409, .fields = buf_bytes(&r->fields)}, bytes_of(body, (size_t)len));
	reader_free(r);
}

/* Responds and frees the reader if an event or a gap is available. */
static void poll_events(struct reader *r)
{
	struct buf events = BUF_INIT;
	struct feed_item item;
	enum feed_result got = FEED_NOTHING;
	unsigned count = 0;

	while (count < POLL_EVENTS_MAX && events.len < POLL_BYTES_MAX &&
		(got = feed_next(&r->http->feed, &r->feed, &item)) == FEED_EVENT) {
		if (count++)
			(void)buf_put_u8(&events, ',');
		put_item(r, &events, got, &item);
	}
	if (count)
		send_poll_response(r, &events);
	else if (got == FEED_GAP)
		send_poll_gap(r, &item);
	buf_deinit(&events);
}

/* ---- all readers ---- */

static bool send_events(void *arg)
{
	struct reader *r = arg;

	if (r->mode == HTTP_LONG_POLL)
		poll_events(r);
	else if (!r->is_closing)
		stream_events(r);
	return false;
}

void readers_send_events(void *http)
{
	struct http *h = http;

	list_each (node, &h->readers)
		(void)budget_run(h->o.loop, &list_entry(node, struct reader, node)->task);
}

void readers_drop_revoked(struct http *h)
{
	list_each (node, &h->readers) {
		struct reader *r = list_entry(node, struct reader, node);

		if (!principal_has_scope(h, &r->principal, TOKEN_SCOPE_EVENTS))
			close_reader(r, HTTP_LINGER_MS);
	}
}

void readers_close(struct http *h)
{
	list_each (node, &h->readers)
		close_reader(list_entry(node, struct reader, node), HTTP_LINGER_MS);
}

/* ---- timers ---- */

/* Keeps the high-volume event types of this reader recorded for another KEEP_MS. */
static void retain_wanted_types(struct reader *r)
{
	if ((r->feed.filter.types & EVENT_BIT(EVENT_LOG)) && !http_wants_event(r->http, EVENT_LOG))
		r->http->o.want_log(r->http->o.arg);
	for (unsigned i = 0; i < EVENT_TYPE_COUNT; i++)
		if (r->feed.filter.types & EVENT_BIT(i))
			r->http->wanted_until[i] = mono_add_ms(loop_now(r->http->o.loop), KEEP_MS);
}

static bool is_stalled(struct reader *r, mono_t now)
{
	uint64_t sent = http_conn_bytes_sent(r->conn);

	if (sent != r->sent || !http_conn_queued(r->conn)) {
		r->sent = sent;
		r->progress_at = now;
	}
	return mono_reached(mono_add_ms(r->progress_at, HTTP_STALLED_MS), now);
}

static void set_timer(struct reader *r, mono_t now)
{
	mono_t when = mono_add_ms(r->written_at, r->http->o.config->http.ping_ms);

	if (r->mode == HTTP_LONG_POLL)
		when = mono_add_ms(r->written_at, POLL_MS);
	else if (r->mode == HTTP_WEBSOCKET)
		when = ws_session_deadline(&r->ws);
	/* The keep-alive is overdue because the client accepts no data. Check again later. */
	if (!mono_before(now, when))
		when = mono_add_ms(now, r->http->o.config->http.ping_ms);
	loop_timer_set(r->http->o.loop, &r->timer, when);
}

static void close_after_linger(struct reader *r)
{
	r->is_closing = true;
	loop_timer_in_ms(r->http->o.loop, &r->timer, HTTP_LINGER_MS);
}

static void on_timer(void *arg, mono_t now)
{
	struct reader *r = arg;
	struct buf out = BUF_INIT;
	int err = 0;

	if (r->is_closing || !principal_has_scope(r->http, &r->principal, TOKEN_SCOPE_EVENTS)) {
		close_reader(r, 0);
		return;
	}
	retain_wanted_types(r);
	if (r->mode == HTTP_LONG_POLL) {
		send_poll_response(r, &out);
		return;
	}
	if (r->mode == HTTP_WEBSOCKET) {
		err = ws_session_tick(&r->ws, now);
		if (err || !http_conn_queued(r->conn))
			ws_session_send(&r->ws, &out);
	} else if (!http_conn_queued(r->conn) &&
		   mono_reached(mono_add_ms(r->written_at, r->http->o.config->http.ping_ms), now)) {
		put_ping(r, &out);
	}
	write_buffer(r, &out);
	buf_deinit(&out);
	if (err)
		close_after_linger(r);
	else if (is_stalled(r, now))
		close_reader(r, 0);
	else
		set_timer(r, now);
}

/* ---- connection callbacks ---- */

/* Only a WebSocket client sends data, and only its control frames matter. */
static void on_data(void *arg, struct bytes in)
{
	struct reader *r = arg;
	struct buf out = BUF_INIT;
	struct ws_session_frame unread;
	mono_t now = loop_now(r->http->o.loop);
	int got = 1;

	if (r->mode != HTTP_WEBSOCKET || r->is_closing)
		return;
	while (got == 1)
		got = ws_session_recv(&r->ws, &in, now, &unread);
	if (got < 0 || !http_conn_queued(r->conn))
		ws_session_send(&r->ws, &out);
	write_buffer(r, &out);
	buf_deinit(&out);
	if (got < 0)
		close_after_linger(r);
	else
		set_timer(r, now);
}

static void on_room(void *arg)
{
	struct reader *r = arg;

	if (r->mode != HTTP_LONG_POLL)
		(void)budget_run(r->http->o.loop, &r->task);
}

static void on_end(void *arg)
{
	close_reader(arg, 0);
}

/* ---- starting a reader ---- */

static bool is_reserved_param(struct bytes name)
{
	static const char *const reserved[] = {"mode", "transport", "token", "after"};

	for (size_t i = 0; i < sizeof(reserved) / sizeof(reserved[0]); i++)
		if (bytes_eq(name, bytes_str(reserved[i])))
			return true;
	return false;
}

/* Each query parameter that is not reserved filters on the event field of that name. */
static int read_filter(const struct request *q, struct event_filter *ret)
{
	struct buf name = BUF_WITH_MAX(HTTP1_HEAD_BYTES_MAX), value = BUF_WITH_MAX(HTTP1_HEAD_BYTES_MAX);
	struct bytes rest = q->query;
	int err = 0, bad = 0;

	*ret = EVENT_FILTER_INIT;
	while (!bad && request_next(&rest, &name, &value, &err))
		if (!is_reserved_param(buf_bytes(&name)))
			bad = event_filter_add(ret, buf_bytes(&name), buf_bytes(&value));
	buf_deinit(&name);
	buf_deinit(&value);
	if (err || bad)
		event_filter_deinit(ret);
	return err ? err : bad;
}

/* Reads the number of the last event that the client has seen. 0 means that it wants only new events. */
static int read_after(const struct request *q, uint64_t *ret)
{
	struct bytes id = request_field(q, "last-event-id");
	char text[24] = "";
	int err = request_value(q, "after", text, sizeof(text));

	if (id.len && !text_copy(text, sizeof(text), id))
		return P2P_ERR_INVALID;
	if (err && err != P2P_ERR_NOT_FOUND && !id.len)
		return err;
	*ret = 0;
	return !text[0] || number_parse(text_trim(bytes_str(text)), INT64_MAX - 1, ret) ? 0 : P2P_ERR_INVALID;
}

static void put_mode(const struct reader *r, struct buf *fields)
{
	(void)buf_printf(fields, "X-Accel-Buffering: no\r\nX-P2pos-Connect-Mode: %s\r\n", http_mode_name(r->mode));
}

static const char *get_content_type(enum http_mode mode)
{
	return mode == HTTP_SSE      ? "text/event-stream"
	       : mode == HTTP_LINES  ? "application/x-ndjson"
	       : mode == HTTP_BINARY ? "application/octet-stream"
				     : NULL;
}

/* Returns false if the handshake is invalid. `out` then contains the error response. */
static bool upgrade_to_websocket(struct reader *r, const struct api_call *call, struct buf *out)
{
	size_t len;
	int err = ws_handle_request(call->raw, out, &len);

	if (!err) {
		buf_truncate(out, out->len - 2); /* removes the empty line, to add header fields */
		(void)buf_put(out, buf_bytes(&r->fields));
		(void)buf_put_str(out, "Cache-Control: no-store\r\n\r\n");
		ws_session_init(&r->ws, loop_now(r->http->o.loop));
	}
	return !err;
}

static void start_reader(struct reader *r, const struct api_call *call)
{
	static const struct http_conn_handler handler = {.on_data = on_data, .on_room = on_room, .on_end = on_end};
	const struct reply head = {
		.status = 200, .type = get_content_type(r->mode), .fields = buf_bytes(&r->fields), .is_stream = true};
	struct buf out = BUF_INIT;
	bool is_accepted = true;

	if (r->mode == HTTP_WEBSOCKET)
		is_accepted = upgrade_to_websocket(r, call, &out);
	else if (r->mode != HTTP_LONG_POLL)
		reply_put_head(&out, &head, 0);
	if (r->mode == HTTP_SSE)
		put_last_event_id(r, &out, "ready");
	write_buffer(r, &out);
	buf_deinit(&out);
	if (!is_accepted) {
		close_reader(r, HTTP_LINGER_MS);
		return;
	}
	if (r->mode != HTTP_LONG_POLL)
		http_conn_limit_unread(r->conn, SEND_BUFFER_BYTES);
	metric_inc(M_HTTP_REQUESTS, "ok");
	retain_wanted_types(r);
	r->written_at = loop_now(r->http->o.loop);
	set_timer(r, r->written_at);
	http_conn_start(r->conn, &handler, r);
	(void)send_events(r);
}

void reader_handle_request(const struct api_call *call, struct http_conn *take_conn)
{
	struct http *h = call->http;
	struct event_filter filter;
	enum http_mode mode;
	uint64_t after;
	struct reader *r;

	if (http_mode_of(call->request, &mode) == 0 && mode == HTTP_WEBSOCKET &&
		!request_lists(call->request, "upgrade", "websocket")) {
		reply_send_error(take_conn, 400, call->fields, "upgrade",
			"WebSocket mode requires the header Upgrade: websocket.",
			"check whether a proxy removes the Upgrade header");
		return;
	}
	if (http_mode_of(call->request, &mode)) {
		reply_send_error(take_conn, 400, call->fields, "mode", HTTP_MODES_SENTENCE, NULL);
		return;
	}
	if (read_after(call->request, &after)) {
		reply_send_error(take_conn, 400, call->fields, "after", "The event number is invalid.", NULL);
		return;
	}
	if (h->reader_count == HTTP_READERS_MAX) {
		reply_send_error(take_conn, 503, call->fields, "busy", "Too many clients are reading events.", NULL);
		return;
	}
	if (read_filter(call->request, &filter)) {
		reply_send_error(take_conn, 400, call->fields, "filter",
			"The filter is invalid: it has an unknown event type or is too long.",
			"the event types are listed in docs/reference/rpc-methods.md");
		return;
	}
	r = xcalloc(1, sizeof(*r));
	*r = (struct reader){.http = h,
		.conn = take_conn,
		.principal = call->principal,
		.mode = mode,
		.task = {.queue = BUDGET_NETWORK, .step = send_events, .arg = r},
		.timer = TIMER(on_timer, r),
		.progress_at = loop_now(h->o.loop)};
	feed_reader_init(&r->feed, &h->feed, filter, after ? after + 1 : 0);
	(void)buf_put(&r->fields, call->fields);
	put_mode(r, &r->fields);
	list_append(&h->readers, &r->node);
	metric_set(M_HTTP_READERS, ++h->reader_count);
	start_reader(r, call);
}
