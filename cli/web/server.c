/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/web/server.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/messages/file_source.h"
#include "cli/rpc.h"
#include "cli/process/descriptors.h"
#include "cli/web/download.h"
#include "cli/web/upload.h"
#include "config/file.h"
#include "proto/base/err.h"
#include "proto/base/number.h"
#include "proto/base/text.h"
#include "proto/http/response.h"
#include "proto/rpc/jsonrpc.h"
#include "proto/rpc/methods.h"
#include "proto/view/file.h"

#define CLIENTS_MAX          16           /* each sends one request; further connections wait in the backlog */
#define IO_TIMEOUT_MS        10000        /* for a request to arrive, and for each write of a response */
#define RPC_TIMEOUT_MS       65000        /* a little longer than the daemon's own timeout */
#define LONG_POLL_MS         25000        /* then a poll gets an empty list of events */
#define EVENTS_MAX           256          /* older events are dropped */
#define UPLOAD_IDLE_MS       60000        /* an upload is abandoned after this long without a piece */
#define DISK_TIMEOUT_MS      (10 * 60000) /* the daemon syncs a whole file, or deletes a long conversation */
#define DOWNLOADS_MAX        8            /* child processes; a further request is refused */
#define DOWNLOAD_IDLE_S      300          /* a download fails if the browser reads nothing for this long */
#define LINK_MS              60000        /* a download must start this soon after its link was made */

struct client {
	int fd; /* -1 if the slot is free */
	struct buf in, out;
	size_t sent;      /* bytes of `out` */
	long long rpc_id; /* of its outstanding call to the daemon; 0 if none */
	bool is_polling;  /* waits for events after number `last_seen` */
	long long last_seen;
	int64_t until; /* monotonic deadline in ms */
};

/* The daemon's events. The page has no persistent connection, so it fetches them by long polling. */
struct event_log {
	json_t *recent;   /* the last EVENTS_MAX events */
	long long count;  /* total, which is also the number of the last event */
	long long rpc_id; /* of the outstanding events.subscribe; 0 if none */
	bool is_subscribed;
};

struct web {
	struct cli *c;
	struct bytes page;
	struct ui_access *ui;
	struct event_log events;
	struct upload upload; /* the page uploads one file at a time */
	int64_t upload_until;
	long long upload_rpc_id; /* of the outstanding file.new; 0 if none */
	uint64_t upload_size;
	unsigned downloads; /* child processes that have not been reaped */
	struct client clients[CLIENTS_MAX];
};

static void close_client(struct client *v)
{
	close(v->fd);
	buf_deinit(&v->in);
	buf_deinit(&v->out);
	*v = (struct client){.fd = -1, .in = BUF_WITH_MAX(UI_REQUEST_BYTES_MAX)};
}

/* ---- responses ---- */

/* The page has its own content security policy, but frame-ancestors works only in a header. When served from here, the
 * page may connect to no other origin. Server-Timing tells it that it runs in this mode. */
static void respond_with_mode(struct client *v, unsigned status, const char *type, const char *mode, struct bytes body)
{
	char content_type[64], fields[512];

	(void)snprintf(content_type, sizeof(content_type), "%s; charset=utf-8", type);
	(void)snprintf(fields, sizeof(fields),
		"Cache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\nReferrer-Policy: no-referrer\r\n"
		"Cross-Origin-Resource-Policy: same-origin\r\nCross-Origin-Opener-Policy: same-origin\r\n"
		"Content-Security-Policy: frame-ancestors 'none'; connect-src 'self'\r\nServer-Timing: %s\r\n",
		mode);
	response_put_head(&v->out, status, status == 200 ? "OK" : "Refused", content_type, body.len, fields);
	(void)buf_put(&v->out, body); /* the buffer is unlimited, so this cannot fail */
	v->rpc_id = 0;
	v->is_polling = false;
	v->until = cli_clock_ms() + IO_TIMEOUT_MS;
}

static void respond(struct client *v, unsigned status, const char *type, struct bytes body)
{
	respond_with_mode(v, status, type, "p2posctl", body);
}

static void respond_json(struct client *v, json_t *take_doc)
{
	struct buf text = BUF_INIT;

	(void)rpc_put(&text, take_doc); /* the buffer is unlimited, so this cannot fail */
	respond(v, 200, "application/json", buf_bytes(&text));
	buf_deinit(&text);
	json_decref(take_doc);
}

static void respond_error(struct client *v, int code, const char *message)
{
	respond_json(v, rpc_answer_error(NULL, code, message, NULL, NULL));
}

/* ---- events ---- */

static void add_event(struct event_log *n, json_t *event)
{
	if (json_array_size(n->recent) >= EVENTS_MAX)
		json_array_remove(n->recent, 0);
	json_array_append(n->recent, event);
	n->count++;
}

static void respond_events(struct web *w, struct client *v)
{
	json_t *events = json_array();
	size_t recent = json_array_size(w->events.recent);
	long long behind = w->events.count - v->last_seen;

	for (size_t i = behind < (long long)recent ? recent - (size_t)behind : 0; i < recent; i++)
		json_array_append(events, json_array_get(w->events.recent, i));
	respond_json(v, rpc_answer_result(
				NULL, json_pack("{s:I, s:o}", "last", (json_int_t)w->events.count, "events", events)));
}

/* Responds to every long poll for which there are new events. */
static void notify_pollers(struct web *w)
{
	for (size_t i = 0; i < CLIENTS_MAX; i++)
		if (w->clients[i].is_polling && w->clients[i].last_seen < w->events.count)
			respond_events(w, &w->clients[i]);
}

/* The "subscribed" event tells the page that it may have missed earlier events. */
static void on_subscribed(struct web *w, const struct rpc_reply *r)
{
	json_t *e = json_pack("{s:s}", "type", "subscribed");

	w->events.rpc_id = 0;
	w->events.is_subscribed = r->kind == RPC_REPLY_RESULT;
	if (w->events.is_subscribed)
		add_event(&w->events, e);
	json_decref(e);
	for (size_t i = 0; i < CLIENTS_MAX && !w->events.is_subscribed; i++)
		if (w->clients[i].is_polling)
			respond_error(&w->clients[i], (int)r->code, r->message);
}

static void poll_events(struct web *w, struct client *v, struct bytes last_seen)
{
	struct event_log *n = &w->events;
	char text[24] = "";

	if (last_seen.len && last_seen.len < sizeof(text))
		memcpy(text, last_seen.at, last_seen.len);
	v->last_seen = text[0] ? number_first(text) : n->count;
	if (v->last_seen < 0 || v->last_seen > n->count)
		v->last_seen = 0; /* the number comes from an earlier run of p2posctl */
	if (!n->is_subscribed && !n->rpc_id &&
		rpc_ask(w->c, "events.subscribe",
			json_pack("{s:[s,s,s,s,s,s]}", "types", "msg.received", "msg.delivered", "msg.read", "msg.dead", "file.progress",
				"file.done"),
			&n->rpc_id)) {
		respond_error(v, RPC_ERR_SHUTTING_DOWN, "p2posd is not responding");
		return;
	}
	v->is_polling = true;
	v->until = cli_clock_ms() + LONG_POLL_MS;
	if (v->last_seen < n->count || (n->is_subscribed && !text[0]))
		respond_events(w, v);
}

/* ---- uploads ---- */

static void handle_piece(struct web *w, struct client *v, const struct ui_request *q)
{
	int err = upload_put(&w->upload, q->which, q->body);

	w->upload_until = cli_clock_ms() + UPLOAD_IDLE_MS;
	if (!err)
		respond_json(v, rpc_answer_result(NULL, json_object()));
	else if (err == P2P_ERR_NOT_FOUND)
		respond_error(v, RPC_ERR_NOT_FOUND,
			"the upload was cancelled: another upload started, or no data arrived for a minute");
	else if (err == P2P_ERR_INVALID)
		respond_error(v, RPC_ERR_PARAMS, "invalid chunk for this upload");
	else
		respond_error(v, RPC_ERR_STORAGE, NULL);
}

/* Watches the forwarded calls for uploads. The reply to file.new carries the descriptor, and file.send ends the
 * upload. */
static void track_upload_request(struct web *w, const struct rpc_method *m, const json_t *params, long long rpc_id)
{
	if (m->id == METHOD_FILE_NEW) {
		w->upload_rpc_id = rpc_id;
		w->upload_size = (uint64_t)json_integer_value(json_object_get(params, "size"));
	} else if (m->id == METHOD_FILE_SEND) {
		upload_end(&w->upload);
	}
}

static void begin_upload(struct web *w, const struct rpc_reply *r)
{
	int fd = rpc_take_file(w->c);

	w->upload_rpc_id = 0;
	if (fd < 0)
		return; /* the daemon refused */
	upload_begin(&w->upload, fd, view_read_upload(r->result).id, w->upload_size);
	w->upload_until = cli_clock_ms() + UPLOAD_IDLE_MS;
}

/* ---- downloads ---- */

static void refuse_download(struct client *v, const struct ui_request *q, int err)
{
	const char *text = "p2posd is not responding, or is older than p2posctl";
	int code = RPC_ERR_SHUTTING_DOWN;

	if (err == ENOENT) {
		code = RPC_ERR_NOT_FOUND;
		text = "the file is no longer in the inbox, or was changed there";
	} else if (err == EACCES) {
		code = RPC_ERR_PERMISSION_DENIED;
		text = "the user who started the web UI cannot read the inbox";
	} else if (err == EBUSY) {
		code = RPC_ERR_BUSY;
		text = "too many downloads are running";
	}
	if (q->kind == UI_REQUEST_LINK)
		respond_error(v, code, text);
	else
		respond(v, err == ENOENT ? 404 : 503, "text/plain", bytes_str(text));
}

static int respond_link(struct web *w, struct client *v, struct bytes number)
{
	char text[24], path[UI_LINK_SIZE];
	struct ui_link link = {0};
	bool is_image = false;
	int err;

	(void)text_copy(text, sizeof(text), number); /* a longer number is not found */
	link.number = number_first(text);
	err = download_find(w->c, &link, &is_image);
	if (err)
		return err;
	link.expires_ms = cli_clock_ms() + LINK_MS;
	(void)ui_access_sign_link(w->ui, &link, path);
	respond_json(v, rpc_answer_result(NULL, json_pack("{s:s, s:b}", "path", path, "image", is_image)));
	return 0;
}

/* The child keeps only its own connection. Others would stay open after the parent has closed them. */
static _Noreturn void run_download(struct web *w, struct client *v, const struct ui_request *q, pid_t parent)
{
	const struct timeval idle = {.tv_sec = DOWNLOAD_IDLE_S};
	const int to = STDERR_FILENO + 1;
	int err;

	(void)prctl(PR_SET_PDEATHSIG, SIGKILL);
	rpc_close(w->c);
	if (getppid() != parent || dup2(v->fd, to) < 0)
		_exit(1);
	descriptors_close_from(to + 1);
	(void)setsockopt(to, SOL_SOCKET, SO_SNDTIMEO, &idle, sizeof(idle));
	err = q->kind == UI_REQUEST_LINK ? respond_link(w, v, q->body) : download_send(w->c, &q->link, to);
	if (err)
		refuse_download(v, q, err);
	_exit(file_write_all(to, buf_bytes(&v->out)) != 0);
}

static void reap_downloads(struct web *w)
{
	while (w->downloads > 0 && waitpid(-1, NULL, WNOHANG) != 0)
		w->downloads--;
}

/* Reading gigabytes takes long, so a child process takes over the connection. */
static void start_download(struct web *w, struct client *v, const struct ui_request *q)
{
	const pid_t parent = getpid();
	pid_t child;

	if (q->kind == UI_REQUEST_FILE && cli_clock_ms() > q->link.expires_ms) {
		respond(v, 403, "text/plain", BYTES_LIT("This link has expired."));
		return;
	}
	child = w->downloads < DOWNLOADS_MAX ? fork() : -1;
	if (child < 0) {
		refuse_download(v, q, EBUSY);
		return;
	}
	if (child == 0)
		run_download(w, v, q, parent);
	w->downloads++;
	close_client(v);
}

/* ---- forwarding to the daemon ---- */

static bool is_allowed(const struct web *w, const struct rpc_method *m)
{
	return rpc_method_is_for_pages(m) ||
	       (!w->ui->is_read_only && (rpc_method_is_for_operators(m) || rpc_method_is_for_local_page(m)));
}

static void forward_call(struct web *w, struct client *v, const struct rpc_request *q)
{
	const struct rpc_method *m = q->method ? rpc_method_find(q->method) : NULL;

	if (q->error)
		respond_error(v, q->error, q->message);
	else if (!m)
		respond_error(v, RPC_ERR_METHOD, NULL);
	else if (!is_allowed(w, m))
		respond_error(v, RPC_ERR_PERMISSION_DENIED, "the web UI is not allowed to call this method");
	else if (m->id == METHOD_FILE_NEW && w->upload_rpc_id)
		respond_error(v, RPC_ERR_BUSY, NULL);
	else if (rpc_ask(w->c, m->name, json_incref((json_t *)q->params), &v->rpc_id))
		respond_error(v, RPC_ERR_SHUTTING_DOWN, "p2posd is not responding");
	else {
		v->until = cli_clock_ms() +
			   (m->id == METHOD_FILE_SEND || m->id == METHOD_MSG_DELETE ? DISK_TIMEOUT_MS : RPC_TIMEOUT_MS);
		track_upload_request(w, m, q->params, v->rpc_id);
	}
}

static void handle_call(struct web *w, struct client *v, struct bytes body)
{
	struct rpc_requests r;

	if (rpc_requests_parse(body, &r)) {
		respond_error(v, RPC_ERR_PARSE, NULL);
		return;
	}
	if (r.count == 1)
		forward_call(w, v, &r.at[0]);
	else
		respond_error(v, RPC_ERR_REQUEST, "send one valid request at a time");
	rpc_requests_deinit(&r);
}

static void handle_reply(struct web *w, struct rpc_reply *r)
{
	if (r->kind == RPC_REPLY_NOTIFICATION && strcmp(r->method, "event") == 0)
		add_event(&w->events, r->params);
	else if (r->kind != RPC_REPLY_NOTIFICATION && w->events.rpc_id && r->id == w->events.rpc_id)
		on_subscribed(w, r);
	else if (r->kind != RPC_REPLY_NOTIFICATION && w->upload_rpc_id && r->id == w->upload_rpc_id)
		begin_upload(w, r);
	for (size_t i = 0; i < CLIENTS_MAX; i++) {
		struct client *v = &w->clients[i];

		if (r->kind == RPC_REPLY_NOTIFICATION || !v->rpc_id || v->rpc_id != r->id)
			continue;
		if (r->kind == RPC_REPLY_RESULT)
			respond_json(v, rpc_answer_result(NULL, json_incref(r->result)));
		else
			respond_json(
				v, rpc_answer_error(NULL, (int)r->code, r->message, r->hint, json_incref(r->data)));
	}
	rpc_reply_deinit(r);
}

static void on_daemon(struct web *w)
{
	struct rpc_reply r;
	int code;

	while ((code = rpc_next_reply(w->c, &r)) == 0)
		handle_reply(w, &r);
	notify_pollers(w);
	if (code == CLI_TEMPFAIL)
		return;
	rpc_close(w->c);
	w->events.is_subscribed = false;
	w->events.rpc_id = 0;
	w->upload_rpc_id = 0;
	for (size_t i = 0; i < CLIENTS_MAX; i++)
		if (w->clients[i].rpc_id || w->clients[i].is_polling)
			respond_error(&w->clients[i], RPC_ERR_SHUTTING_DOWN, "p2posd closed the connection");
}

/* ---- HTTP connections ---- */

static void handle_request(struct web *w, struct client *v)
{
	struct ui_request q;

	if (!ui_access_read_request(w->ui, buf_bytes(&v->in), &q))
		return;
	switch (q.kind) {
	case UI_REQUEST_PAGE:
		respond_with_mode(v, 200, "text/html", w->ui->is_read_only ? "read-only" : "p2posctl", w->page);
		return;
	case UI_REQUEST_OPEN: respond(v, 200, "text/plain", bytes_str(w->ui->key)); return;
	case UI_REQUEST_CALL: handle_call(w, v, q.body); return;
	case UI_REQUEST_EVENTS: poll_events(w, v, q.body); return;
	case UI_REQUEST_PIECE: handle_piece(w, v, &q); return;
	case UI_REQUEST_LINK:
	case UI_REQUEST_FILE: start_download(w, v, &q); return;
	case UI_REQUEST_REFUSED: respond(v, q.status, "text/plain", bytes_str(q.text)); return;
	}
}

static void read_request(struct web *w, struct client *v)
{
	uint8_t chunk[65536];
	ssize_t n = recv(v->fd, chunk, sizeof(chunk), MSG_DONTWAIT);

	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (n <= 0 || buf_put(&v->in, bytes_of(chunk, (size_t)n)))
		close_client(v);
	else
		handle_request(w, v);
}

static void write_response(struct client *v)
{
	struct bytes rest = bytes_from(buf_bytes(&v->out), v->sent);
	ssize_t n = send(v->fd, rest.at, rest.len, MSG_DONTWAIT | MSG_NOSIGNAL);

	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	v->sent += n > 0 ? (size_t)n : 0;
	v->until = cli_clock_ms() + IO_TIMEOUT_MS;
	if (n <= 0 || v->sent == v->out.len)
		close_client(v);
}

static void serve_client(struct web *w, struct client *v, int events)
{
	if (v->out.len)
		write_response(v);
	else if (v->rpc_id || v->is_polling)
		close_client(v); /* the request is complete, so this event is a hangup */
	else if (events)
		read_request(w, v);
}

static void accept_client(struct web *w, int listener)
{
	int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);

	for (size_t i = 0; i < CLIENTS_MAX && fd >= 0; i++) {
		struct client *v = &w->clients[i];

		if (v->fd >= 0)
			continue;
		v->fd = fd;
		v->until = cli_clock_ms() + IO_TIMEOUT_MS;
		return;
	}
	if (fd >= 0)
		close(fd);
}

/* ---- main loop ---- */

/* Returns false when standard output, on which the URL was printed, has been closed. */
static bool poll_once(struct web *w, int listener)
{
	enum { LISTENER = CLIENTS_MAX, DAEMON, OUTPUT, ALL };
	struct pollfd p[ALL];
	bool has_room = false;

	for (size_t i = 0; i < CLIENTS_MAX; i++) {
		const struct client *v = &w->clients[i];

		p[i] = (struct pollfd){.fd = v->fd,
			.events = v->out.len                   ? POLLOUT
				  : v->rpc_id || v->is_polling ? POLLRDHUP
							       : POLLIN};
		has_room = has_room || v->fd < 0;
	}
	p[LISTENER] = (struct pollfd){.fd = has_room ? listener : -1, .events = POLLIN};
	p[DAEMON] = (struct pollfd){.fd = rpc_fd(w->c), .events = POLLIN};
	p[OUTPUT] = (struct pollfd){.fd = w->ui->is_read_only ? -1 : STDOUT_FILENO};
	(void)poll(p, ALL, 1000);
	reap_downloads(w);
	if (p[DAEMON].revents)
		on_daemon(w);
	for (size_t i = 0; i < CLIENTS_MAX; i++) {
		struct client *v = &w->clients[i];

		if (v->fd >= 0 && p[i].revents)
			serve_client(w, v, p[i].revents);
		else if (v->is_polling && cli_clock_ms() > v->until)
			respond_events(w, v);
		else if (v->fd >= 0 && cli_clock_ms() > v->until)
			close_client(v);
	}
	if (w->upload.fd >= 0 && cli_clock_ms() > w->upload_until)
		upload_give_up(&w->upload);
	if (p[LISTENER].revents)
		accept_client(w, listener);
	return p[OUTPUT].revents == 0;
}

int web_serve(struct cli *c, int listener, struct bytes page, struct ui_access *ui)
{
	struct web w = {.c = c, .page = page, .ui = ui, .events = {.recent = json_array()}, .upload = UPLOAD_NONE};

	for (size_t i = 0; i < CLIENTS_MAX; i++)
		w.clients[i] = (struct client){.fd = -1, .in = BUF_WITH_MAX(UI_REQUEST_BYTES_MAX)};
	while (poll_once(&w, listener))
		;
	for (size_t i = 0; i < CLIENTS_MAX; i++)
		if (w.clients[i].fd >= 0)
			close_client(&w.clients[i]);
	upload_give_up(&w.upload);
	json_decref(w.events.recent);
	return CLI_OK;
}
