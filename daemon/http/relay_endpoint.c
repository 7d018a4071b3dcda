/* SPDX-License-Identifier: Apache-2.0 */
/* relay_endpoint.c: /p2p/session and /p2p, which forward WebSocket frames between two clients without inspecting
 * them (H-20 to H-22).
 *
 *   HELLO --session token--> WAITING --partner joins--> RELAYING
 *
 * Every phase can change to CLOSING. */
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/http/http_private.h"
#include "daemon/sys/metrics.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/ws/session.h"
#include "proto/ws/upgrade.h"

#define HELLO_MS           10000         /* for the first frame, which carries the session token */
#define IDLE_MS            60000         /* a client that sends nothing for this long, not even a pong, is closed */
#define FRAMES_MAX         100           /* queued for a client; then its partner is no longer read */
#define QUEUE_BYTES_MAX    (1024 * 1024) /* the same limit in bytes */
#define QUEUE_BYTES_MIN    (32 * 1024)   /* the byte limit shrinks to this as the number of clients grows */
#define QUEUES_BYTES       (64 * 1024 * 1024) /* approximate total of all queues */
#define FAILED_JOINS_BURST 20                 /* invalid session tokens, of all clients together */
#define FAILED_JOIN_MS     3000               /* refill interval; while none is left, every token is refused */
#define DAY_MS             86400000

enum phase { PHASE_HELLO, PHASE_WAITING, PHASE_RELAYING, PHASE_CLOSING };

struct relay_peer {
	struct list node; /* in http.relay_peers */
	struct http *http;
	struct http_conn *conn;
	struct ws_session ws;
	struct timer timer;
	enum phase phase;
	mono_t connected_at;
	struct principal principal;
	struct relay_session *session; /* set from joining until CLOSING */
	unsigned side;
	unsigned frames; /* queued since the queue was last empty */
	bool is_paused;  /* not read, because the partner's queue is full */
};

/* ---- closing ---- */

static void relay_peer_free(struct relay_peer *p)
{
	loop_timer_stop(p->http->o.loop, &p->timer);
	list_remove(&p->node);
	p->http->relay_peer_count--;
	ws_session_deinit(&p->ws);
	free(p);
}

static void flush_control_frames(struct relay_peer *p)
{
	struct buf out = BUF_INIT;

	ws_session_send(&p->ws, &out);
	if (out.len)
		http_conn_write(p->conn, buf_bytes(&out));
	buf_deinit(&out);
}

/* Sends a close frame and waits for the client to disconnect. Closing at once could replace the frame with a TCP
 * reset. */
static void close_peer(struct relay_peer *p, uint16_t code, const char *why)
{
	if (p->phase == PHASE_CLOSING)
		return;
	p->phase = PHASE_CLOSING;
	p->session = NULL;
	ws_session_close(&p->ws, code, why);
	flush_control_frames(p);
	http_conn_resume(p->conn);
	loop_timer_in_ms(p->http->o.loop, &p->timer, HTTP_LINGER_MS);
}

static void arm_session_timer(struct http *h)
{
	loop_timer_set(h->o.loop, &h->session_timer, relay_sessions_deadline(&h->sessions));
	metric_set(M_HTTP_SESSIONS, h->sessions.count);
}

/* Ends a session and closes both of its clients. */
static void end_session(struct http *h, struct relay_session *m, uint16_t code, const char *why)
{
	struct relay_peer *both[] = {m->sides[0].client, m->sides[1].client};

	relay_sessions_remove(&h->sessions, m);
	for (int i = 0; i < 2; i++)
		if (both[i])
			close_peer(both[i], code, why);
	arm_session_timer(h);
}

static void close_with_partner(struct relay_peer *p, uint16_t code, const char *why)
{
	if (p->session)
		end_session(p->http, p->session, code, why);
	else
		close_peer(p, code, why);
}

void relay_expire_sessions(void *http, mono_t now)
{
	struct http *h = http;
	struct relay_session *m;

	while ((m = relay_sessions_find_expired(&h->sessions, now)))
		end_session(h, m, 1001, "nobody_came");
	arm_session_timer(h);
}

static void set_timer(struct relay_peer *p)
{
	mono_t when = ws_session_deadline(&p->ws);

	if (p->phase == PHASE_HELLO)
		when = mono_min(when, mono_add_ms(p->connected_at, HELLO_MS));
	loop_timer_set(p->http->o.loop, &p->timer, mono_min(when, mono_add_ms(p->ws.heard, IDLE_MS)));
}

static void on_timer(void *arg, mono_t now)
{
	struct relay_peer *p = arg;

	if (p->phase == PHASE_CLOSING) {
		http_conn_close(p->conn, 0);
		relay_peer_free(p);
	} else if (p->phase == PHASE_HELLO && mono_reached(mono_add_ms(p->connected_at, HELLO_MS), now)) {
		close_with_partner(p, 1008, "no_word");
	} else if (!principal_has_scope(p->http, &p->principal, TOKEN_SCOPE_RELAY)) {
		close_with_partner(p, 1008, "revoked");
	} else if (mono_reached(mono_add_ms(p->ws.heard, IDLE_MS), now) || ws_session_tick(&p->ws, now)) {
		close_with_partner(p, 1001, "idle");
	} else {
		flush_control_frames(p);
		set_timer(p);
	}
}

/* ---- forwarding ---- */

static struct relay_peer *get_partner(const struct relay_peer *p)
{
	return p->session->sides[1 - p->side].client;
}

/* Returns one client's share of QUEUES_BYTES. */
static size_t get_queue_limit(const struct http *h)
{
	size_t share = QUEUES_BYTES / (h->relay_peer_count + 1);

	return share > QUEUE_BYTES_MAX ? QUEUE_BYTES_MAX : share < QUEUE_BYTES_MIN ? QUEUE_BYTES_MIN : share;
}

/* Adds `bytes` to the daily quota. Returns false if the quota is exceeded. */
static bool charge_quota(struct http *h, size_t bytes)
{
	mono_t now = loop_now(h->o.loop);

	if (mono_since_ms(now, h->quota_start) >= DAY_MS) {
		h->quota_start = now;
		h->quota_bytes = 0;
	}
	h->quota_bytes += bytes;
	return h->quota_bytes <= (uint64_t)h->o.config->http.relay_mib << 20;
}

/* Returns false if the session has ended. */
static bool forward_frame(struct relay_peer *p, const struct ws_session_frame *f)
{
	struct relay_peer *to = get_partner(p);
	struct buf out = BUF_INIT;

	if (!charge_quota(p->http, f->content.len)) {
		close_with_partner(p, 1013, "limit");
		return false;
	}
	metric_add(M_HTTP_RELAYED, (double)f->content.len);
	ws_session_put_frame(&out, f->first, f->content);
	http_conn_write(to->conn, buf_bytes(&out));
	buf_deinit(&out);
	to->frames = http_conn_queued(to->conn) ? to->frames + 1 : 0;
	if (to->frames >= FRAMES_MAX || http_conn_queued(to->conn) >= get_queue_limit(p->http)) {
		p->is_paused = true;
		http_conn_pause(p->conn);
	}
	return true;
}

static void on_room(void *arg)
{
	struct relay_peer *p = arg, *from = p->phase == PHASE_RELAYING ? get_partner(p) : NULL;

	p->frames = 0;
	if (from && from->is_paused) {
		from->is_paused = false;
		/* The time during which it was paused does not count as idle. */
		from->ws.heard = loop_now(p->http->o.loop);
		http_conn_resume(from->conn);
	}
}

/* ---- joining a session ---- */

static void start_relaying(struct relay_peer *p)
{
	struct buf out = BUF_INIT;

	p->phase = PHASE_RELAYING;
	ws_session_put_frame(&out, WS_FINAL_TEXT, BYTES_LIT("OK"));
	http_conn_write(p->conn, buf_bytes(&out));
	buf_deinit(&out);
	set_timer(p);
}

static bool join_session(struct relay_peer *p, struct bytes token)
{
	struct http *h = p->http;
	mono_t now = loop_now(h->o.loop);
	int err = mono_before(now, bucket_ready(&h->failed_joins, FAILED_JOINS_BURST, FAILED_JOIN_MS))
			  ? P2P_ERR_BUSY
			  : relay_sessions_join(&h->sessions, token, p->principal.name, p, now, &p->session, &p->side);

	if (err) {
		p->session = NULL;
		if (err != P2P_ERR_BUSY)
			(void)bucket_take(&h->failed_joins, FAILED_JOINS_BURST, FAILED_JOIN_MS, now);
		close_with_partner(p, 1008, err == P2P_ERR_BUSY ? "busy" : "no_such_word");
		return false;
	}
	p->phase = PHASE_WAITING;
	arm_session_timer(h);
	if (get_partner(p)) {
		start_relaying(get_partner(p));
		start_relaying(p);
	}
	return true;
}

static void on_data(void *arg, struct bytes in)
{
	struct relay_peer *p = arg;
	struct ws_session_frame f;
	int got = 0;

	while (p->phase != PHASE_CLOSING && (got = ws_session_recv(&p->ws, &in, loop_now(p->http->o.loop), &f)) == 1) {
		if (p->phase == PHASE_WAITING) {
			close_with_partner(p, 1008, "too_early"); /* the partner has not joined yet */
			return;
		}
		if (p->phase == PHASE_HELLO ? !join_session(p, f.content) : !forward_frame(p, &f))
			return;
	}
	if (p->phase == PHASE_CLOSING)
		return;
	if (got < 0) {
		close_with_partner(p, 1000, "other_left");
		return;
	}
	flush_control_frames(p);
	set_timer(p);
}

static void on_end(void *arg)
{
	struct relay_peer *p = arg;

	if (p->session) {
		p->session->sides[p->side].client = NULL; /* it must not be sent a close frame */
		end_session(p->http, p->session, 1000, "other_left");
	}
	http_conn_close(p->conn, 0);
	relay_peer_free(p);
}

/* ---- endpoints ---- */

void relay_handle_connect(const struct api_call *call, struct http_conn *take_conn)
{
	static const struct http_conn_handler handler = {.on_data = on_data, .on_room = on_room, .on_end = on_end};
	struct http *h = call->http;
	struct buf out = BUF_INIT;
	struct relay_peer *p;
	size_t len;

	if (!request_lists(call->request, "upgrade", "websocket")) {
		reply_send_error(take_conn, 400, call->fields, "upgrade", "This endpoint requires a WebSocket.", NULL);
		return;
	}
	if (h->relay_peer_count == HTTP_RELAY_PEERS_MAX) {
		reply_send_error(take_conn, 503, call->fields, "busy", "Too many relay clients are connected.", NULL);
		return;
	}
	if (ws_handle_request(call->raw, &out, &len)) {
		http_conn_write(take_conn, buf_bytes(&out));
		buf_deinit(&out);
		http_conn_close(take_conn, HTTP_LINGER_MS);
		return;
	}
	buf_truncate(&out, out.len - 2); /* removes the empty line, to add header fields */
	(void)buf_put(&out, call->fields);
	(void)buf_put_str(&out, "Cache-Control: no-store\r\n\r\n");
	http_conn_write(take_conn, buf_bytes(&out));
	buf_deinit(&out);
	p = xcalloc(1, sizeof(*p));
	*p = (struct relay_peer){.http = h,
		.conn = take_conn,
		.timer = TIMER(on_timer, p),
		.connected_at = loop_now(h->o.loop),
		.principal = call->principal};
	ws_session_init(&p->ws, p->connected_at);
	list_append(&h->relay_peers, &p->node);
	h->relay_peer_count++;
	http_conn_start(take_conn, &handler, p);
	set_timer(p);
}

/* Converts a peer ID to its canonical form, so that all its encodings name the same client. */
static bool read_name(const json_t *v, char to[RELAY_SESSION_NAME_SIZE])
{
	struct bytes text = json_is_string(v) ? bytes_of(json_string_value(v), json_string_length(v)) : BYTES_NONE;
	struct peer_id peer;

	if (peer_id_parse(text, &peer) == 0) {
		(void)peer_id_text(&peer, to);
		return true;
	}
	return text.len > 0 && text_copy(to, RELAY_SESSION_NAME_SIZE, text);
}

static void send_session_tokens(const struct api_call *call, const struct relay_session *m, struct http_conn *take_conn)
{
	json_t *doc = json_pack("{s:{s:s, s:s}, s:i}", "tokens", m->sides[0].name, m->sides[0].token, m->sides[1].name,
		m->sides[1].token, "valid_s", RELAY_SESSION_TOKEN_MS / 1000);
	char *text = json_dumps(doc, JSON_COMPACT);

	reply_send(take_conn, &(struct reply){.status = 201, .fields = call->fields}, bytes_str(text ? text : "{}"));
	free(text);
	json_decref(doc);
}

void relay_handle_create(const struct api_call *call, struct http_conn *take_conn)
{
	struct http *h = call->http;
	json_t *doc = request_parse_json(call->request), *peers = json_object_get(doc, "peers");
	char names[2][RELAY_SESSION_NAME_SIZE];
	const struct relay_session *session;
	bool is_valid = json_array_size(peers) == 2 && read_name(json_array_get(peers, 0), names[0]) &&
			read_name(json_array_get(peers, 1), names[1]);
	int own = !is_valid                                     ? -1
		  : strcmp(names[0], call->principal.name) == 0 ? 0
		  : strcmp(names[1], call->principal.name) == 0 ? 1
								: -1;
	int err = own < 0 ? P2P_ERR_DENIED
			  : relay_sessions_create(
				    &h->sessions, h->o.rng, names[own], names[1 - own], loop_now(h->o.loop), &session);

	json_decref(doc);
	if (!is_valid || err == P2P_ERR_INVALID)
		reply_send_error(take_conn, 400, call->fields, "invalid",
			"The request must name two clients: {\"peers\":[\"A\",\"B\"]}.", NULL);
	else if (err == P2P_ERR_DENIED)
		reply_send_error(take_conn, 403, call->fields, "not_one_of_them",
			"Only one of the two clients can request this session.", NULL);
	else if (err)
		reply_send_error(take_conn, 503, call->fields, "busy", "Too many relay sessions are open.", NULL);
	else
		send_session_tokens(call, session, take_conn);
	arm_session_timer(h);
}

void relay_peers_drop_revoked(struct http *h)
{
	list_each (node, &h->relay_peers) {
		struct relay_peer *p = list_entry(node, struct relay_peer, node);

		if (!principal_has_scope(h, &p->principal, TOKEN_SCOPE_RELAY))
			close_with_partner(p, 1008, "revoked");
	}
}

void relay_peers_close(struct http *h)
{
	relay_sessions_deinit(&h->sessions);
	loop_timer_stop(h->o.loop, &h->session_timer);
	list_each (node, &h->relay_peers) {
		struct relay_peer *p = list_entry(node, struct relay_peer, node);

		http_conn_close(p->conn, 0);
		relay_peer_free(p);
	}
}
