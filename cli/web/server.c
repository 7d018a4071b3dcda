/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/web/server.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "cli/web/upload.h"
#include "proto/base/err.h"
#include "proto/http/response.h"
#include "proto/rpc/jsonrpc.h"
#include "proto/rpc/methods.h"

#define VISITORS_MAX 16    /* connections at once, each with one question; the next one waits */
#define TALK_MS	     10000 /* for a request to arrive, and for each part of an answer to leave; then it is closed */
#define ANSWER_MS    65000 /* for the daemon, which gives up a little earlier; then it is closed */
#define NEWS_MS	     25000 /* without news, a page is told that there are none */
#define NEWS_MAX     256   /* are kept for a page; older ones go */
#define FILE_MS	     60000 /* without another piece, a file is given up */
#define KEEP_MS	     (10 * 60000) /* the daemon puts a whole file onto its disk */

struct visitor {
	int fd;          /* -1: nobody */
	struct buf in, out;
	size_t sent;     /* of `out` */
	long long asked; /* number of its question at the daemon; 0: none */
	bool waits;      /* for news behind the number `heard` */
	long long heard;
	int64_t until;   /* ms */
};

/* What the daemon tells by itself. A page has no connection on which to be told: it comes for it. */
struct news {
	json_t *held;     /* the newest */
	long long count;  /* of all; the number of the last one */
	long long asked;  /* the question that subscribes; 0: none */
	bool is_told;     /* subscribed */
};

struct web {
	struct cli *c;
	struct bytes page;
	struct ui_access *door;
	struct news news;
	struct upload upload; /* the page sends one file after the other */
	int64_t upload_until;
	long long upload_asked; /* the question for the next one */
	uint64_t upload_size;
	struct visitor visitors[VISITORS_MAX];
};

static void hang_up(struct visitor *v)
{
	close(v->fd);
	buf_deinit(&v->in);
	buf_deinit(&v->out);
	*v = (struct visitor){.fd = -1, .in = BUF_WITH_MAX(UI_REQUEST_BYTES_MAX)};
}

/* ---- answering ---- */

/* The page itself says what it may load; that it may stand in no other page, only a header can say. Served here it asks
 * nobody else, and knows by Server-Timing that it is. */
static void answer_with_mode(struct visitor *v, unsigned status, const char *type, const char *mode, struct bytes body)
{
	char content_type[64], fields[512];

	(void)snprintf(content_type, sizeof(content_type), "%s; charset=utf-8", type);
	(void)snprintf(fields, sizeof(fields),
		"Cache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\nReferrer-Policy: no-referrer\r\n"
		"Cross-Origin-Resource-Policy: same-origin\r\nCross-Origin-Opener-Policy: same-origin\r\n"
		"Content-Security-Policy: frame-ancestors 'none'; connect-src 'self'\r\nServer-Timing: %s\r\n",
		mode);
	response_put_head(&v->out, status, status == 200 ? "OK" : "Refused", content_type, body.len, fields);
	(void)buf_put(&v->out, body); /* no maximum, cannot fail */
	v->asked = 0;
	v->waits = false;
	v->until = cli_clock_ms() + TALK_MS;
}

static void answer(struct visitor *v, unsigned status, const char *type, struct bytes body)
{
	answer_with_mode(v, status, type, "p2posctl", body);
}

static void answer_json(struct visitor *v, json_t *take_doc)
{
	struct buf text = BUF_INIT;

	(void)rpc_put(&text, take_doc); /* no maximum, cannot fail */
	answer(v, 200, "application/json", buf_bytes(&text));
	buf_deinit(&text);
	json_decref(take_doc);
}

static void answer_error(struct visitor *v, int code, const char *message)
{
	answer_json(v, rpc_answer_error(NULL, code, message, NULL, NULL));
}

/* ---- news ---- */

static void tell(struct news *n, json_t *event)
{
	if (json_array_size(n->held) >= NEWS_MAX)
		json_array_remove(n->held, 0);
	json_array_append(n->held, event);
	n->count++;
}

static void answer_news(struct web *w, struct visitor *v)
{
	json_t *events = json_array();
	size_t held = json_array_size(w->news.held);
	long long behind = w->news.count - v->heard;

	for (size_t i = behind < (long long)held ? held - (size_t)behind : 0; i < held; i++)
		json_array_append(events, json_array_get(w->news.held, i));
	answer_json(v, rpc_answer_result(NULL, json_pack("{s:I, s:o}", "last", (json_int_t)w->news.count, "events", events)));
}

/* Those whose number is behind. */
static void spread(struct web *w)
{
	for (size_t i = 0; i < VISITORS_MAX; i++)
		if (w->visitors[i].waits && w->visitors[i].heard < w->news.count)
			answer_news(w, &w->visitors[i]);
}

/* A page that hears of this may have missed something before. */
static void on_subscribed(struct web *w, const struct rpc_reply *r)
{
	json_t *e = json_pack("{s:s}", "type", "subscribed");

	w->news.asked = 0;
	w->news.is_told = r->kind == RPC_REPLY_RESULT;
	if (w->news.is_told)
		tell(&w->news, e);
	json_decref(e);
	for (size_t i = 0; i < VISITORS_MAX && !w->news.is_told; i++)
		if (w->visitors[i].waits)
			answer_error(&w->visitors[i], (int)r->code, r->message);
}

static void wait_for_news(struct web *w, struct visitor *v, struct bytes heard)
{
	struct news *n = &w->news;
	char text[24] = "";

	if (heard.len && heard.len < sizeof(text))
		memcpy(text, heard.at, heard.len);
	v->heard = text[0] ? strtoll(text, NULL, 10) : n->count;
	if (v->heard < 0 || v->heard > n->count)
		v->heard = 0; /* of an earlier p2posctl */
	if (!n->is_told && !n->asked &&
		rpc_ask(w->c, "events.subscribe",
			json_pack("{s:[s,s,s,s,s,s]}", "types", "msg.received", "msg.delivered", "msg.read", "msg.dead", "file.progress",
				"file.done"),
			&n->asked)) {
		answer_error(v, RPC_ERR_SHUTTING_DOWN, "p2posd is not responding");
		return;
	}
	v->waits = true;
	v->until = cli_clock_ms() + NEWS_MS;
	if (v->heard < n->count || (n->is_told && !text[0]))
		answer_news(w, v);
}

/* ---- a file ---- */

static void take_piece(struct web *w, struct visitor *v, const struct ui_request *q)
{
	int err = upload_put(&w->upload, q->which, q->body);

	w->upload_until = cli_clock_ms() + FILE_MS;
	if (!err)
		answer_json(v, rpc_answer_result(NULL, json_object()));
	else if (err == P2P_ERR_NOT_FOUND)
		answer_error(v, RPC_ERR_NOT_FOUND,
			"the upload was cancelled: another upload started, or no data arrived for a minute");
	else if (err == P2P_ERR_INVALID)
		answer_error(v, RPC_ERR_PARAMS, "invalid chunk for this upload");
	else
		answer_error(v, RPC_ERR_STORAGE, NULL);
}

/* What goes by here of files: the open one that comes with an answer, and the word that it is complete. */
static void mind_question(struct web *w, const struct rpc_method *m, const json_t *params, long long asked)
{
	if (m->id == METHOD_FILE_NEW) {
		w->upload_asked = asked;
		w->upload_size = (uint64_t)json_integer_value(json_object_get(params, "size"));
	} else if (m->id == METHOD_FILE_SEND) {
		upload_end(&w->upload);
	}
}

static void mind_answer(struct web *w, const struct rpc_reply *r)
{
	int fd = rpc_take_file(w->c);

	w->upload_asked = 0;
	if (fd < 0)
		return; /* it was refused */
	upload_begin(&w->upload, fd, out_text(r->result, "upload"), w->upload_size);
	w->upload_until = cli_clock_ms() + FILE_MS;
}

/* ---- the way to the daemon ---- */

static bool is_allowed(const struct web *w, const struct rpc_method *m)
{
	return rpc_method_is_for_pages(m) ||
	       (!w->door->is_read_only && (rpc_method_is_for_operators(m) || rpc_method_is_for_talk(m)));
}

static void pass_on(struct web *w, struct visitor *v, const struct rpc_request *q)
{
	const struct rpc_method *m = q->method ? rpc_method_find(q->method) : NULL;

	if (!m)
		answer_error(v, RPC_ERR_METHOD, NULL);
	else if (!is_allowed(w, m))
		answer_error(v, RPC_ERR_PERMISSION_DENIED, "the web UI is not allowed to call this method");
	else if (m->id == METHOD_FILE_NEW && w->upload_asked)
		answer_error(v, RPC_ERR_BUSY, NULL);
	else if (rpc_ask(w->c, m->name, json_incref((json_t *)q->params), &v->asked))
		answer_error(v, RPC_ERR_SHUTTING_DOWN, "p2posd is not responding");
	else {
		v->until = cli_clock_ms() + (m->id == METHOD_FILE_SEND ? KEEP_MS : ANSWER_MS);
		mind_question(w, m, q->params, v->asked);
	}
}

static void take_question(struct web *w, struct visitor *v, struct bytes body)
{
	struct rpc_requests r;
	int code;

	if (rpc_requests_parse(body, &r, &code)) {
		answer_error(v, code, NULL);
		return;
	}
	if (r.count == 1)
		pass_on(w, v, &r.at[0]);
	else
		answer_error(v, RPC_ERR_REQUEST, "send one valid request at a time");
	rpc_requests_deinit(&r);
}

static void take_reply(struct web *w, struct rpc_reply *r)
{
	if (r->kind == RPC_REPLY_NOTIFICATION && strcmp(r->method, "event") == 0)
		tell(&w->news, r->params);
	else if (r->kind != RPC_REPLY_NOTIFICATION && w->news.asked && r->id == w->news.asked)
		on_subscribed(w, r);
	else if (r->kind != RPC_REPLY_NOTIFICATION && w->upload_asked && r->id == w->upload_asked)
		mind_answer(w, r);
	for (size_t i = 0; i < VISITORS_MAX; i++) {
		struct visitor *v = &w->visitors[i];

		if (r->kind == RPC_REPLY_NOTIFICATION || !v->asked || v->asked != r->id)
			continue;
		if (r->kind == RPC_REPLY_RESULT)
			answer_json(v, rpc_answer_result(NULL, json_incref(r->result)));
		else
			answer_json(v, rpc_answer_error(NULL, (int)r->code, r->message, r->hint, json_incref(r->data)));
	}
	rpc_reply_deinit(r);
}

static void on_daemon(struct web *w)
{
	struct rpc_reply r;
	int code;

	while ((code = rpc_next_reply(w->c, &r)) == 0)
		take_reply(w, &r);
	spread(w);
	if (code == CLI_TEMPFAIL)
		return;
	rpc_close(w->c);
	w->news.is_told = false;
	w->news.asked = 0;
	w->upload_asked = 0;
	for (size_t i = 0; i < VISITORS_MAX; i++)
		if (w->visitors[i].asked || w->visitors[i].waits)
			answer_error(&w->visitors[i], RPC_ERR_SHUTTING_DOWN, "p2posd closed the connection");
}

/* ---- the browser ---- */

static void take_request(struct web *w, struct visitor *v)
{
	struct ui_request q;

	if (!ui_access_read_request(w->door, buf_bytes(&v->in), &q))
		return;
	switch (q.kind) {
	case UI_REQUEST_PAGE:
		answer_with_mode(v, 200, "text/html", w->door->is_read_only ? "read-only" : "p2posctl", w->page);
		return;
	case UI_REQUEST_OPEN: answer(v, 200, "text/plain", bytes_str(w->door->key)); return;
	case UI_REQUEST_CALL: take_question(w, v, q.body); return;
	case UI_REQUEST_EVENTS: wait_for_news(w, v, q.body); return;
	case UI_REQUEST_PIECE: take_piece(w, v, &q); return;
	case UI_REQUEST_REFUSED: answer(v, q.status, "text/plain", bytes_str(q.text)); return;
	}
}

static void hear(struct web *w, struct visitor *v)
{
	uint8_t chunk[65536];
	ssize_t n = recv(v->fd, chunk, sizeof(chunk), MSG_DONTWAIT);

	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (n <= 0 || buf_put(&v->in, bytes_of(chunk, (size_t)n)))
		hang_up(v);
	else
		take_request(w, v);
}

static void say(struct visitor *v)
{
	struct bytes rest = bytes_from(buf_bytes(&v->out), v->sent);
	ssize_t n = send(v->fd, rest.at, rest.len, MSG_DONTWAIT | MSG_NOSIGNAL);

	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	v->sent += n > 0 ? (size_t)n : 0;
	v->until = cli_clock_ms() + TALK_MS;
	if (n <= 0 || v->sent == v->out.len)
		hang_up(v);
}

static void serve(struct web *w, struct visitor *v, int events)
{
	if (v->out.len)
		say(v);
	else if (v->asked || v->waits)
		hang_up(v); /* it said all that it had to say, so this is its end */
	else if (events)
		hear(w, v);
}

static void let_in(struct web *w, int listener)
{
	int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);

	for (size_t i = 0; i < VISITORS_MAX && fd >= 0; i++) {
		struct visitor *v = &w->visitors[i];

		if (v->fd >= 0)
			continue;
		v->fd = fd;
		v->until = cli_clock_ms() + TALK_MS;
		return;
	}
	if (fd >= 0)
		close(fd);
}

/* ---- all of it ---- */

/* False when nobody is there any more to whom it was printed where the page is. */
static bool turn(struct web *w, int listener)
{
	enum { LISTENER = VISITORS_MAX, DAEMON, OUTPUT, ALL };
	struct pollfd p[ALL];
	bool has_room = false;

	for (size_t i = 0; i < VISITORS_MAX; i++) {
		const struct visitor *v = &w->visitors[i];

		p[i] = (struct pollfd){.fd = v->fd, .events = v->out.len ? POLLOUT : v->asked || v->waits ? POLLRDHUP : POLLIN};
		has_room = has_room || v->fd < 0;
	}
	p[LISTENER] = (struct pollfd){.fd = has_room ? listener : -1, .events = POLLIN};
	p[DAEMON] = (struct pollfd){.fd = rpc_fd(w->c), .events = POLLIN};
	p[OUTPUT] = (struct pollfd){.fd = w->door->is_read_only ? -1 : STDOUT_FILENO};
	(void)poll(p, ALL, 1000);
	if (p[DAEMON].revents)
		on_daemon(w);
	for (size_t i = 0; i < VISITORS_MAX; i++) {
		struct visitor *v = &w->visitors[i];

		if (v->fd >= 0 && p[i].revents)
			serve(w, v, p[i].revents);
		else if (v->waits && cli_clock_ms() > v->until)
			answer_news(w, v);
		else if (v->fd >= 0 && cli_clock_ms() > v->until)
			hang_up(v);
	}
	if (w->upload.fd >= 0 && cli_clock_ms() > w->upload_until)
		upload_give_up(&w->upload);
	if (p[LISTENER].revents)
		let_in(w, listener);
	return p[OUTPUT].revents == 0;
}

int web_serve(struct cli *c, int listener, struct bytes page, struct ui_access *door)
{
	struct web w = {.c = c, .page = page, .door = door, .news = {.held = json_array()}, .upload = UPLOAD_NONE};

	for (size_t i = 0; i < VISITORS_MAX; i++)
		w.visitors[i] = (struct visitor){.fd = -1, .in = BUF_WITH_MAX(UI_REQUEST_BYTES_MAX)};
	while (turn(&w, listener))
		;
	for (size_t i = 0; i < VISITORS_MAX; i++)
		if (w.visitors[i].fd >= 0)
			hang_up(&w.visitors[i]);
	upload_give_up(&w.upload);
	json_decref(w.news.held);
	return CLI_OK;
}
