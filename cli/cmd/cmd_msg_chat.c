/* SPDX-License-Identifier: Apache-2.0 */
/* msg chat: an interactive chat with one node or a group. It displays the messages that the daemon has stored. */
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "cli/cmd.h"
#include "cli/cmd/msg.h"
#include "cli/rpc.h"
#include "cli/ui/escape.h"
#include "cli/ui/line_editor.h"
#include "cli/ui/out.h"
#include "cli/ui/screen.h"
#include "proto/base/rfc3339.h"

#define HISTORY_SHOWN    20    /* earlier messages shown at the start */
#define NEW_MESSAGES_MAX 500   /* per refresh; `msg list` shows the rest */
#define LATE_MS          1000  /* the prompt reports a message that is undelivered for this long */
#define KEEPALIVE_MS     60000 /* the daemon closes a connection that is idle for some minutes */
#define NAME_MAX_SHOWN 16

struct chat {
	struct cli *c;
	char target[72]; /* a peer id, or %ID of a group */
	bool is_group;
	int name_width;
	char copy[48]; /* id prefix of the last sent group message, shared by its copies */
	struct line_editor line;
	long long last;    /* number of the newest message shown */
	long long waiting; /* sent messages that are not delivered yet */
	int64_t sent_at;
	int day; /* day of the year of the previous message */
	bool is_daemon_down;
	struct buf out; /* pending terminal output */
};

/* ---- display ---- */

static void draw_prompt(struct chat *h)
{
	char label[64] = "> ";
	int width, height;

	screen_size(&width, &height);
	if (h->is_daemon_down)
		(void)snprintf(label, sizeof(label), "(p2posd is not responding) > ");
	else if (h->waiting && cli_clock_ms() - h->sent_at >= LATE_MS)
		(void)snprintf(label, sizeof(label), "(%lld not delivered yet) > ", h->waiting);
	(void)buf_put_str(&h->out, "\r\033[K"); /* the buffer is unlimited, so this cannot fail */
	line_editor_draw(&h->line, label, width, &h->out);
	(void)screen_write(buf_bytes(&h->out)); /* a hangup is detected when reading keys */
	buf_reset(&h->out);
}

static void put_note(struct chat *h, const char *what, const char *reason)
{
	(void)buf_printf(&h->out, "\r\033[K(%s: %s)\n", what, reason);
}

/* Appends a line such as "09:12 web2  is it done?". The date precedes it if it differs from the previous message's. */
static void put_message(struct chat *h, const json_t *m)
{
	struct buf body = BUF_INIT, text = BUF_INIT;
	bool is_ours = strcmp(out_text(m, "direction"), "out") == 0, bold = out_has_color(h->c);
	const char *name = is_ours ? "you" : out_name(m, "peer_id") ? out_name(m, "peer_id") : "they";
	int width, height;
	wall_t at = WALL_ZERO;
	struct tm when = {0};
	time_t seconds;

	screen_size(&width, &height);
	(void)rfc3339_parse(bytes_str(out_text(m, "created_at")), &at); /* the daemon sends valid times */
	seconds = (time_t)at.sec;
	(void)localtime_r(&seconds, &when);
	(void)buf_put_str(&h->out, "\r\033[K");
	if (when.tm_yday != h->day)
		(void)buf_printf(&h->out, "%04d-%02d-%02d\n", when.tm_year + 1900, when.tm_mon + 1, when.tm_mday);
	h->day = when.tm_yday;
	(void)buf_printf(&h->out, "%02d:%02d %s%-*.*s%s  ", when.tm_hour, when.tm_min, bold ? "\033[1m" : "", h->name_width,
		h->name_width, name, bold ? "\033[0m" : "");
	if (msg_body(m, &body))
		buf_reset(&body); /* not expected: the daemon sends valid base64 */
	while (body.len && body.data[body.len - 1] == '\n')
		buf_truncate(&body, body.len - 1);
	escape_text(&text, buf_bytes(&body), true);
	line_editor_wrap(buf_bytes(&text), h->name_width + 8, width, &h->out);
	(void)buf_put_str(&h->out, "\n");
	buf_deinit(&text);
	buf_deinit(&body);
}

/* ---- the daemon ---- */

/* Connects and subscribes if necessary. Returns false if the daemon is unreachable. */
static bool ensure_connected(struct chat *h)
{
	json_t *r;
	char reason[32];

	if (rpc_fd(h->c) >= 0)
		return true;
	h->is_daemon_down = rpc_try(h->c, "events.subscribe",
			     json_pack("{s:[s,s,s]}", "types", "msg.received", "msg.delivered", "msg.dead"), 0, &r, reason) != 0;
	if (!h->is_daemon_down)
		json_decref(r);
	return !h->is_daemon_down;
}

/* A group message is stored once per recipient. Returns true if another copy of it was already shown. */
static bool is_duplicate(struct chat *h, const json_t *m)
{
	char copy[sizeof(h->copy)];

	if (!h->is_group || strcmp(out_text(m, "direction"), "out") != 0)
		return false;
	(void)snprintf(copy, sizeof(copy), "%.34s", out_text(m, "id"));
	if (strcmp(copy, h->copy) == 0)
		return true;
	memcpy(h->copy, copy, sizeof(copy));
	return false;
}

/* Shows the new messages of this chat and marks them as read. After an error, the next refresh tries again. */
static void show_new_messages(struct chat *h, int limit)
{
	json_t *r, *one, *read = json_array();
	const json_t *list;
	char reason[32];

	if (!ensure_connected(h) ||
		rpc_try(h->c, "msg.list",
			json_pack("{s:s, s:i}", h->is_group ? "group" : "peer", h->target, "limit", limit), 0, &r,
			reason)) {
		json_decref(read);
		return;
	}
	list = json_object_get(r, "messages");
	h->waiting = 0;
	for (size_t i = json_array_size(list); i-- > 0;) {
		const json_t *m = json_array_get(list, i);
		long long number = out_number(m, "number");

		if (json_is_string(json_object_get(m, "topic")) || json_is_string(json_object_get(m, "group")) != h->is_group)
			continue; /* meant for a program, or part of another chat */
		h->waiting += strcmp(out_text(m, "state"), "pending") == 0;
		if (number <= h->last || is_duplicate(h, m) ||
			rpc_try(h->c, "msg.get", json_pack("{s:s}", "id", out_text(m, "id")), 0, &one, reason))
			continue;
		put_message(h, json_object_get(one, "message"));
		if (strcmp(out_text(m, "direction"), "in") == 0 && strcmp(out_text(m, "state"), "delivered") == 0)
			json_array_append(read, json_object_get(m, "id"));
		h->last = number;
		json_decref(one);
	}
	json_decref(r);
	if (json_array_size(read) && rpc_try(h->c, "msg.read", json_pack("{s:O}", "ids", read), 0, &r, reason) == 0)
		json_decref(r);
	json_decref(read);
}

static void send_line(struct chat *h)
{
	json_t *r, *params = json_pack("{s:[s]}", "to", h->target);
	const json_t *failed;
	char reason[32];

	if (msg_put_body(h->c, params, buf_bytes(&h->line.text))) {
		json_decref(params); /* not expected: a line is below the size limit */
		return;
	}
	/* The text stays in the input line until the daemon has stored it. */
	if (!ensure_connected(h)) {
		json_decref(params);
		return;
	}
	if (rpc_try(h->c, "msg.send", params, 0, &r, reason)) {
		put_note(h, "not sent", reason[0] ? reason : "no response");
		return;
	}
	failed = json_array_get(json_object_get(r, "failed"), 0);
	if (failed)
		put_note(h, "not sent", out_text(failed, "reason"));
	else
		buf_reset(&h->line.text);
	h->sent_at = cli_clock_ms();
	json_decref(r);
	show_new_messages(h, NEW_MESSAGES_MAX);
}

static void handle_events(struct chat *h)
{
	bool is_new = false;
	json_t *e;
	int code;

	while ((code = rpc_poll_event(h->c, 1 /* 0 would not read the socket */, &e)) == 0) {
		bool is_relevant = h->is_group || strcmp(out_text(e, "peer_id"), h->target) == 0;

		if (is_relevant && strcmp(out_text(e, "type"), "msg.dead") == 0)
			put_note(h, "a message could not be delivered", out_text(e, "reason"));
		is_new |= is_relevant;
		json_decref(e);
	}
	if (code != CLI_TEMPFAIL)
		rpc_close(h->c);
	if (is_new || code != CLI_TEMPFAIL)
		show_new_messages(h, NEW_MESSAGES_MAX);
}

/* ---- main loop ---- */

/* Returns false at the end of input. */
static bool on_keys(struct chat *h)
{
	uint8_t keys[4096];
	ssize_t n = read(STDIN_FILENO, keys, sizeof(keys));
	struct bytes in = bytes_of(keys, n > 0 ? (size_t)n : 0);

	while (in.len) {
		switch (line_editor_feed(&h->line, &in)) {
		case LINE_EDITOR_MORE: break;
		case LINE_EDITOR_EOF: return false;
		case LINE_EDITOR_LINE:
			if (h->line.text.len)
				send_line(h);
		}
	}
	return n > 0;
}

static void run_chat(struct chat *h)
{
	for (;;) {
		struct pollfd p[2] = {{.fd = STDIN_FILENO, .events = POLLIN}, {.fd = rpc_fd(h->c), .events = POLLIN}};

		draw_prompt(h);
		if (!rpc_has_more(h->c) && poll(p, 2, h->waiting || h->is_daemon_down ? LATE_MS : KEEPALIVE_MS) == 0)
			show_new_messages(h, NEW_MESSAGES_MAX);
		if (p[0].revents && !on_keys(h))
			return;
		/* Events may also have been buffered during a call. */
		if (rpc_fd(h->c) >= 0)
			handle_events(h);
	}
}

/* Resolves the argument to one node or a group. */
static int resolve_target(struct chat *h)
{
	json_t *r, *peer;
	const json_t *list;
	char who[OUT_WHO_SIZE];
	size_t i;
	int code = rpc_call(h->c, "msg.receivers", json_pack("{s:[s]}", "to", h->c->argv[0]), 0, &r);

	if (code)
		return code;
	list = json_object_get(r, "peers");
	h->is_group = json_is_string(json_object_get(r, "group"));
	h->name_width = 4;
	json_array_foreach(list, i, peer) {
		int len = out_name(peer, "peer_id") ? (int)strlen(out_name(peer, "peer_id")) : 0;

		h->name_width = len > NAME_MAX_SHOWN ? NAME_MAX_SHOWN : len > h->name_width ? len : h->name_width;
	}
	peer = json_array_get(list, 0);
	if (!h->is_group && json_array_size(list) != 1) {
		code = out_fail(h->c, CLI_USAGE, NULL,
			"msg chat needs one node or a group, but '%s' matches %zu nodes",
			h->c->argv[0], json_array_size(list));
	} else {
		(void)snprintf(h->target, sizeof(h->target), "%s%s", h->is_group ? "%" : "",
			h->is_group ? out_text(r, "group") : out_text(peer, "peer_id"));
		printf("Chatting with %s. Press Ctrl-D to exit.\n",
			h->is_group ? h->c->argv[0] : out_who(h->c, peer, "peer_id", who));
		(void)fflush(stdout);
	}
	json_decref(r);
	return code;
}

int cmd_msg_chat(struct cli *c)
{
	struct chat h = {.c = c, .line.text = BUF_WITH_MAX(LINE_EDITOR_MAX), .out = BUF_INIT};
	time_t now = (time_t)cli_now().sec;
	struct tm today = {0};
	int code;

	if (c->json || c->field || !screen_is_usable())
		return out_fail(c, CLI_NOINPUT, "in scripts, send single messages instead: p2posctl msg send --help",
			"msg chat requires an interactive terminal");
	h.day = localtime_r(&now, &today) ? today.tm_yday : 0;
	code = resolve_target(&h);
	if (code)
		return code;
	rpc_close(c); /* ensure_connected() reconnects with a subscription */
	if (screen_open_line())
		return out_fail(c, CLI_IOERR, NULL, "cannot set up the terminal");
	show_new_messages(&h, HISTORY_SHOWN);
	run_chat(&h);
	screen_close();
	putchar('\n');
	buf_deinit(&h.line.text);
	buf_deinit(&h.out);
	return CLI_OK;
}
