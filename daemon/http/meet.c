/* SPDX-License-Identifier: Apache-2.0 */
/* meet.c: two clients meet at this node, and frames go from one to the other unread (http.md H-20 to H-22).
 *
 *   hello ──► waits ──► talks ──► over        a client says its word, waits for the other one, and then whatever it likes */
#include <jansson.h>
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

#define HELLO_MS        10000       /* for the first frame */
#define IDLE_MS         60000       /* without a byte of a client, an answer to a ping included */
#define FRAMES_MAX      100         /* that a client has not taken; then the other one is not read … */
#define QUEUE_BYTES_MAX (1024 * 1024) /* … and with so many bytes … */
#define QUEUE_BYTES_MIN (32 * 1024)   /* … or fewer, when many talk: all queues together have … */
#define QUEUES_BYTES    (64 * 1024 * 1024) /* … about so much */
#define GUESSES_BURST   20          /* wrong words of all clients at once, then … */
#define GUESSES_MS      3000        /* … one each; beyond: no word is looked at */
#define DAY_MS          86400000

enum phase { PHASE_HELLO, PHASE_WAITS, PHASE_TALKS, PHASE_OVER };

struct guest {
	struct list node; /* in http.guests */
	struct http *http;
	struct wire *wire;
	struct ws_session talk;
	struct timer timer;
	enum phase phase;
	mono_t since;            /* it came */
	struct who who;
	struct relay_session *meeting; /* from its word on, until it is over */
	unsigned side;
	unsigned frames;         /* kept for it since it had taken all */
	bool is_paused;          /* the other one takes too little */
};

/* ---- the end ---- */

static void guest_free(struct guest *g)
{
	loop_timer_stop(g->http->o.loop, &g->timer);
	list_remove(&g->node);
	g->http->guest_count--;
	ws_session_deinit(&g->talk);
	free(g);
}

static void flush(struct guest *g)
{
	struct buf out = BUF_INIT;

	ws_session_send(&g->talk, &out);
	if (out.len)
		wire_write(g->wire, buf_bytes(&out));
	buf_deinit(&out);
}

/* Says so, and waits a moment for the client to hang up: closed at once, it might get a reset instead. */
static void dismiss(struct guest *g, uint16_t code, const char *why)
{
	if (g->phase == PHASE_OVER)
		return;
	g->phase = PHASE_OVER;
	g->meeting = NULL;
	ws_session_close(&g->talk, code, why);
	flush(g);
	wire_resume(g->wire);
	loop_timer_in_ms(g->http->o.loop, &g->timer, HTTP_LINGER_MS);
}

static void set_sweep(struct http *h)
{
	loop_timer_set(h->o.loop, &h->sweep, relay_sessions_deadline(&h->meetings));
	metric_set(M_HTTP_SESSIONS, h->meetings.count);
}

/* When one side ends, both do. */
static void end_meeting(struct http *h, struct relay_session *m, uint16_t code, const char *why)
{
	struct guest *both[] = {m->sides[0].client, m->sides[1].client};

	relay_sessions_remove(&h->meetings, m);
	for (int i = 0; i < 2; i++)
		if (both[i])
			dismiss(both[i], code, why);
	set_sweep(h);
}

static void leave(struct guest *g, uint16_t code, const char *why)
{
	if (g->meeting)
		end_meeting(g->http, g->meeting, code, why);
	else
		dismiss(g, code, why);
}

void meet_sweep(void *http, mono_t now)
{
	struct http *h = http;
	struct relay_session *m;

	while ((m = relay_sessions_find_expired(&h->meetings, now)))
		end_meeting(h, m, 1001, "nobody_came");
	set_sweep(h);
}

static void set_timer(struct guest *g)
{
	mono_t when = ws_session_deadline(&g->talk);

	if (g->phase == PHASE_HELLO)
		when = mono_min(when, mono_add_ms(g->since, HELLO_MS));
	loop_timer_set(g->http->o.loop, &g->timer, mono_min(when, mono_add_ms(g->talk.heard, IDLE_MS)));
}

static void on_time(void *arg, mono_t now)
{
	struct guest *g = arg;

	if (g->phase == PHASE_OVER) {
		wire_close(g->wire, 0);
		guest_free(g);
	} else if (g->phase == PHASE_HELLO && mono_reached(mono_add_ms(g->since, HELLO_MS), now)) {
		leave(g, 1008, "no_word");
	} else if (!who_may(g->http, &g->who, TOKEN_SCOPE_RELAY)) {
		leave(g, 1008, "revoked");
	} else if (mono_reached(mono_add_ms(g->talk.heard, IDLE_MS), now) || ws_session_tick(&g->talk, now)) {
		leave(g, 1001, "idle");
	} else {
		flush(g);
		set_timer(g);
	}
}

/* ---- from one to the other ---- */

static struct guest *other(const struct guest *g)
{
	return g->meeting->sides[1 - g->side].client;
}

/* Its share of the memory for all of them. */
static size_t queue_max(const struct http *h)
{
	size_t share = QUEUES_BYTES / (h->guest_count + 1);

	return share > QUEUE_BYTES_MAX ? QUEUE_BYTES_MAX : share < QUEUE_BYTES_MIN ? QUEUE_BYTES_MIN : share;
}

/* Counts it in; false when that is more than a day's. */
static bool is_within_day(struct http *h, size_t bytes)
{
	mono_t now = loop_now(h->o.loop);

	if (mono_since_ms(now, h->day) >= DAY_MS) {
		h->day = now;
		h->day_bytes = 0;
	}
	h->day_bytes += bytes;
	return h->day_bytes <= (uint64_t)h->o.config->http.relay_mib << 20;
}

/* False when it is over with them. */
static bool pass_on(struct guest *g, const struct ws_session_frame *f)
{
	struct guest *to = other(g);
	struct buf out = BUF_INIT;

	if (!is_within_day(g->http, f->content.len)) {
		leave(g, 1013, "limit");
		return false;
	}
	metric_add(M_HTTP_RELAYED, (double)f->content.len);
	ws_session_put_frame(&out, f->first, f->content);
	wire_write(to->wire, buf_bytes(&out));
	buf_deinit(&out);
	to->frames = wire_queued(to->wire) ? to->frames + 1 : 0;
	if (to->frames >= FRAMES_MAX || wire_queued(to->wire) >= queue_max(g->http)) {
		g->is_paused = true;
		wire_pause(g->wire);
	}
	return true;
}

static void on_room(void *arg)
{
	struct guest *g = arg, *from = g->phase == PHASE_TALKS ? other(g) : NULL;

	g->frames = 0;
	if (from && from->is_paused) {
		from->is_paused = false;
		from->talk.heard = loop_now(g->http->o.loop); /* it could not be heard */
		wire_resume(from->wire);
	}
}

/* ---- the first frame ---- */

static void greet(struct guest *g)
{
	struct buf out = BUF_INIT;

	g->phase = PHASE_TALKS;
	ws_session_put_frame(&out, WS_FINAL_TEXT, BYTES_LIT("OK"));
	wire_write(g->wire, buf_bytes(&out));
	buf_deinit(&out);
	set_timer(g);
}

static bool take_word(struct guest *g, struct bytes word)
{
	struct http *h = g->http;
	mono_t now = loop_now(h->o.loop);
	int err = mono_before(now, bucket_ready(&h->guesses, GUESSES_BURST, GUESSES_MS))
			  ? P2P_ERR_BUSY
			  : relay_sessions_join(&h->meetings, word, g->who.name, g, now, &g->meeting, &g->side);

	if (err) {
		g->meeting = NULL;
		if (err != P2P_ERR_BUSY)
			(void)bucket_take(&h->guesses, GUESSES_BURST, GUESSES_MS, now);
		leave(g, 1008, err == P2P_ERR_BUSY ? "busy" : "no_such_word");
		return false;
	}
	g->phase = PHASE_WAITS;
	set_sweep(h);
	if (other(g)) {
		greet(other(g));
		greet(g);
	}
	return true;
}

static void on_data(void *arg, struct bytes in)
{
	struct guest *g = arg;
	struct ws_session_frame f;
	int got = 0;

	while (g->phase != PHASE_OVER && (got = ws_session_recv(&g->talk, &in, loop_now(g->http->o.loop), &f)) == 1) {
		if (g->phase == PHASE_WAITS) {
			leave(g, 1008, "too_early"); /* there is nobody yet who could read it */
			return;
		}
		if (g->phase == PHASE_HELLO ? !take_word(g, f.content) : !pass_on(g, &f))
			return;
	}
	if (g->phase == PHASE_OVER)
		return;
	if (got < 0) {
		leave(g, 1000, "other_left");
		return;
	}
	flush(g);
	set_timer(g);
}

static void on_end(void *arg)
{
	struct guest *g = arg;

	if (g->meeting) {
		g->meeting->sides[g->side].client = NULL; /* it hears nothing any more */
		end_meeting(g->http, g->meeting, 1000, "other_left");
	}
	wire_close(g->wire, 0);
	guest_free(g);
}

/* ---- the pages ---- */

void meet_open(const struct asked *a, struct wire *take_wire)
{
	static const struct wire_handler handler = {.on_data = on_data, .on_room = on_room, .on_end = on_end};
	struct http *h = a->http;
	struct buf out = BUF_INIT;
	struct guest *g;
	size_t len;

	if (!request_lists(a->request, "upgrade", "websocket")) {
		reply_refuse(take_wire, 400, a->fields, "upgrade", "This endpoint requires a WebSocket.", NULL);
		return;
	}
	if (h->guest_count == HTTP_GUESTS_MAX) {
		reply_refuse(take_wire, 503, a->fields, "busy", "Too many relay clients are connected.", NULL);
		return;
	}
	if (ws_handle_request(a->raw, &out, &len)) {
		wire_write(take_wire, buf_bytes(&out));
		buf_deinit(&out);
		wire_close(take_wire, HTTP_LINGER_MS);
		return;
	}
	buf_truncate(&out, out.len - 2); /* the empty line */
	(void)buf_put(&out, a->fields);
	(void)buf_put_str(&out, "Cache-Control: no-store\r\n\r\n");
	wire_write(take_wire, buf_bytes(&out));
	buf_deinit(&out);
	g = xcalloc(1, sizeof(*g));
	*g = (struct guest){.http = h, .wire = take_wire, .timer = TIMER(on_time, g), .since = loop_now(h->o.loop),
		.who = a->who};
	ws_session_init(&g->talk, g->since);
	list_append(&h->guests, &g->node);
	h->guest_count++;
	wire_start(take_wire, &handler, g);
	set_timer(g);
}

/* A peer id in any spelling is one name. */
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

static void answer_made(const struct asked *a, const struct relay_session *m, struct wire *take_wire)
{
	json_t *doc = json_pack("{s:{s:s, s:s}, s:i}", "tokens", m->sides[0].name, m->sides[0].word, m->sides[1].name, m->sides[1].word,
		"valid_s", RELAY_SESSION_TOKEN_MS / 1000);
	char *text = json_dumps(doc, JSON_COMPACT);

	reply_send(take_wire, &(struct reply){.status = 201, .fields = a->fields}, bytes_str(text ? text : "{}"));
	free(text);
	json_decref(doc);
}

void meet_make(const struct asked *a, struct wire *take_wire)
{
	struct http *h = a->http;
	json_t *doc = request_object(a->request), *peers = json_object_get(doc, "peers");
	char names[2][RELAY_SESSION_NAME_SIZE];
	const struct relay_session *made;
	bool is_read = json_array_size(peers) == 2 && read_name(json_array_get(peers, 0), names[0]) &&
		       read_name(json_array_get(peers, 1), names[1]);
	int own = !is_read ? -1 : strcmp(names[0], a->who.name) == 0 ? 0 : strcmp(names[1], a->who.name) == 0 ? 1 : -1;
	int err = own < 0 ? P2P_ERR_DENIED
			  : relay_sessions_create(&h->meetings, h->o.rng, names[own], names[1 - own], loop_now(h->o.loop), &made);

	json_decref(doc);
	if (!is_read || err == P2P_ERR_INVALID)
		reply_refuse(take_wire, 400, a->fields, "invalid",
			"The request must name two clients: {\"peers\":[\"A\",\"B\"]}.", NULL);
	else if (err == P2P_ERR_DENIED)
		reply_refuse(take_wire, 403, a->fields, "not_one_of_them",
			"Only one of the two clients can request this session.", NULL);
	else if (err)
		reply_refuse(take_wire, 503, a->fields, "busy", "Too many relay sessions are open.", NULL);
	else
		answer_made(a, made, take_wire);
	set_sweep(h);
}

void meet_review(struct http *h)
{
	list_each (node, &h->guests) {
		struct guest *g = list_entry(node, struct guest, node);

		if (!who_may(h, &g->who, TOKEN_SCOPE_RELAY))
			leave(g, 1008, "revoked");
	}
}

void meet_close(struct http *h)
{
	relay_sessions_deinit(&h->meetings);
	loop_timer_stop(h->o.loop, &h->sweep);
	list_each (node, &h->guests) {
		struct guest *g = list_entry(node, struct guest, node);

		wire_close(g->wire, 0);
		guest_free(g);
	}
}
