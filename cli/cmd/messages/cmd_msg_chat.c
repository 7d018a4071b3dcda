/* SPDX-License-Identifier: Apache-2.0 */
/* msg chat: an interactive chat with one node or a group. It displays the messages and files that the daemon has
 * stored. A printed line is never changed, so the prompt shows what changes often: presence and read marks. */
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "cli/cmd.h"
#include "cli/cmd/messages/msg.h"
#include "cli/query.h"
#include "cli/rpc.h"
#include "cli/ui/escape.h"
#include "cli/ui/line_editor.h"
#include "cli/ui/out.h"
#include "cli/ui/progress.h"
#include "cli/ui/screen.h"
#include "cli/ui/wrap.h"
#include "proto/base/rfc3339.h"
#include "proto/base/unicode.h"
#include "proto/messages/file.h"
#include "proto/view/file.h"
#include "proto/view/peer.h"

#define HISTORY_SHOWN    20    /* earlier messages shown at the start */
#define NEW_MESSAGES_MAX 500   /* per refresh; `msg list` shows the rest */
#define LATE_MS          1000  /* the prompt reports a message that is undelivered for this long */
#define PRESENCE_MS      1000  /* presence is polled, because no single event reports it */
#define REFRESH_MS       60000 /* shows changes that cause no event, such as the expiry of an offer */
#define NAME_MAX_SHOWN   16
#define INPUT_WIDTH_MIN  10 /* the prompt omits the status if it would leave fewer columns for typing */
#define COPY_PREFIX_LEN  34 /* the IDs of the copies of a group message differ only after this many characters */

/* The other side, without this node. `total` is 0 if the daemon no longer knows it. */
struct presence {
	int total, online;
	bool has_messaging_off;
};

/* The state of the sent messages, without files. */
struct marks {
	int waiting;         /* messages that are not delivered yet */
	int delivered, read; /* recipients of the newest message; `delivered` includes `read` */
};

struct chat {
	struct cli *c;
	char target[72]; /* a peer id, or %ID of a group */
	bool is_group;
	int name_width;
	char copy[COPY_PREFIX_LEN + 1]; /* id prefix of the last sent group message, shared by its copies */
	struct line_editor line;
	long long last; /* number of the newest message shown */
	json_t *open;   /* the set of IDs that were shown and have no outcome yet; at most NEW_MESSAGES_MAX */
	struct presence presence;
	struct marks marks;
	int64_t sent_at, polled_at, refreshed_at;
	int day; /* day of the year of the previous message */
	bool is_daemon_down;
	bool is_stale;     /* events may have been missed, or the last refresh failed */
	struct buf prompt; /* as last drawn */
	struct buf out;    /* pending terminal output */
};

/* ---- display; all buffers are unlimited, so writing to them cannot fail ---- */

/* Appends a status such as "online, read" or "2 of 3 online, delivered to 2, read by 1". */
static void describe_status(const struct chat *h, struct buf *out)
{
	const struct presence *p = &h->presence;
	const struct marks *m = &h->marks;

	if (h->is_daemon_down) {
		(void)buf_put_str(out, "p2posd is not responding");
	} else if (p->total == 0) {
		(void)buf_put_str(out, "no recipient");
	} else if (h->is_group) {
		(void)buf_printf(out, "%d of %d online", p->online, p->total);
		if (m->delivered > m->read)
			(void)buf_printf(out, ", delivered to %d", m->delivered);
		if (m->read)
			(void)buf_printf(out, ", read by %d", m->read);
		if (m->waiting && !m->delivered && cli_clock_ms() - h->sent_at >= LATE_MS)
			(void)buf_put_str(out, ", not delivered yet");
	} else {
		(void)buf_put_str(out, p->has_messaging_off ? "accepts no messages" : p->online ? "online" : "offline");
		if (m->waiting && cli_clock_ms() - h->sent_at >= LATE_MS)
			(void)buf_printf(out, ", %d not delivered yet", m->waiting);
		else if (m->delivered)
			(void)buf_put_str(out, m->read ? ", read" : ", delivered");
	}
}

/* Writes the pending output and the prompt. An idle chat writes nothing, so that it does not disturb scrolling. */
static void draw_prompt(struct chat *h)
{
	struct buf label = BUF_INIT, prompt = BUF_INIT;
	int width, height;

	screen_size(&width, &height);
	(void)buf_put_str(&label, "(");
	describe_status(h, &label);
	(void)buf_put_str(&label, ") > ");
	(void)buf_put_str(&prompt, "\r\033[K");
	line_editor_draw(&h->line, (int)label.len + INPUT_WIDTH_MIN > width ? "> " : buf_cstr(&label), width, &prompt);
	if (h->out.len || !bytes_eq(buf_bytes(&prompt), buf_bytes(&h->prompt))) {
		(void)buf_put(&h->out, buf_bytes(&prompt));
		(void)screen_write(buf_bytes(&h->out)); /* a hangup is detected when reading keys */
		buf_reset(&h->out);
	}
	buf_deinit(&label);
	buf_deinit(&h->prompt);
	h->prompt = prompt;
}

/* Appends a line that is not a message. It may quote a peer's text, which is escaped and never starts a line. */
__attribute__((format(printf, 2, 3))) static void put_note(struct chat *h, const char *format, ...)
{
	struct buf text = BUF_INIT;
	char note[1024]; /* only a peer's reason for a refusal can be longer, and is cut */
	int width, height;
	va_list args;

	va_start(args, format);
	(void)vsnprintf(note, sizeof(note), format, args);
	va_end(args);
	screen_size(&width, &height);
	escape_text(&text, bytes_str(note), false);
	(void)buf_put_str(&h->out, "\r\033[K-- ");
	line_editor_wrap(buf_bytes(&text), 3, width, &h->out);
	(void)buf_put_str(&h->out, "\n");
	buf_deinit(&text);
}

/* The name of the other side of `m`, or else the end of its peer ID, which distinguishes it in a group. */
static const char *get_peer_name(const json_t *m)
{
	const char *name = view_read_peer(m).name, *id = view_read_peer(m).id;

	return name ? name : id + (strlen(id) > 7 ? strlen(id) - 7 : 0);
}

static struct tm get_local_time(const json_t *m)
{
	wall_t at = WALL_ZERO;
	struct tm when = {0};
	time_t seconds;

	(void)rfc3339_parse(bytes_str(out_text(m, "created_at")), &at); /* the daemon sends valid times */
	seconds = (time_t)at.sec;
	(void)localtime_r(&seconds, &when);
	return when;
}

/* The name of a file, or of a directory without the suffix of its archive. Returns `to`. */
static const char *get_file_name(const struct view_file *file, char to[FILE_NAME_MAX + 1])
{
	const size_t suffix = view_is_same(file->kind, "directory") ? strlen(FILE_ARCHIVE_SUFFIX) : 0;

	(void)snprintf(to, FILE_NAME_MAX + 1, "%s", file->name);
	if (strlen(to) > suffix)
		to[strlen(to) - suffix] = '\0';
	return to;
}

/* Appends exactly `name_width` columns. A longer name is cut between characters. */
static void put_name(struct chat *h, const char *name)
{
	int room = h->name_width;
	size_t len;

	for (struct bytes rest = bytes_str(name); rest.len; rest = bytes_from(rest, len)) {
		const int columns = unicode_width(unicode_decode(rest, &len));

		if (columns > room)
			break;
		(void)buf_put(&h->out, bytes_head(rest, len));
		room -= columns;
	}
	(void)buf_printf(&h->out, "%*s", room, "");
}

/* Appends a line such as "09:12 web2  is it done?". The date precedes it if it differs from the previous message's. */
static void put_message(struct chat *h, const struct view_message *m, struct bytes body)
{
	const struct tm when = get_local_time(m->json);
	const bool bold = out_has_color(h->c);
	struct buf text = BUF_INIT;
	int width, height;

	screen_size(&width, &height);
	(void)buf_put_str(&h->out, "\r\033[K");
	if (when.tm_yday != h->day)
		(void)buf_printf(&h->out, "%04d-%02d-%02d\n", when.tm_year + 1900, when.tm_mon + 1, when.tm_mday);
	h->day = when.tm_yday;
	(void)buf_printf(&h->out, "%02d:%02d %s", when.tm_hour, when.tm_min, bold ? "\033[1m" : "");
	put_name(h, m->is_sent ? "you" : get_peer_name(m->json));
	(void)buf_printf(&h->out, "%s  ", bold ? "\033[0m" : "");
	while (body.len && body.at[body.len - 1] == '\n')
		body.len--;
	escape_text(&text, body, true);
	line_editor_wrap(buf_bytes(&text), h->name_width + 8, width, &h->out);
	(void)buf_put_str(&h->out, "\n");
	buf_deinit(&text);
}

/* Reports the end of a transfer, or how to accept a new offer. Returns true if the transfer has ended. */
static bool report_file(struct chat *h, const struct view_message *m, const struct view_file *file, bool is_new)
{
	const char *stored = file->stored_as;
	const bool is_ours = m->is_sent;
	char name[FILE_NAME_MAX + 1];

	(void)get_file_name(file, name);
	if (view_is_same(file->state, "ended")) {
		put_note(h, "%s %s not transferred %s %s: %s", name, file->is_pack ? "were" : "was", is_ours ? "to" : "from", get_peer_name(m->json),
			file->reason);
		return true;
	}
	if (!view_is_same(file->state, "there")) {
		if (is_new && !is_ours && view_is_same(file->state, "offered"))
			put_note(h, "to accept it, run: p2posctl file accept %lld", (long long)m->number);
		return false;
	}
	if (is_ours)
		put_note(h, "%s has received %s", get_peer_name(m->json), name);
	else if (stored && strcmp(stored, name) != 0)
		put_note(h, "%s is in the inbox as %s", name, stored);
	else
		put_note(h, "%s %s in the inbox", name, file->is_pack ? "are" : "is");
	return true;
}

/* Explains the reason code of a message that was not sent or not delivered. Other codes are shown as they are. */
static const char *explain_reason(const char *reason)
{
	static const char *const texts[][2] = {
		{"", "p2posd is not responding"},
		{"not_found", "the recipient is blocked or no longer known"},
		{"not_a_contact", "it is not a contact"},
		{"queue_full", "too many messages are queued"},
		{"history_full", "the message history is full"},
		{"storage", "the message could not be stored"},
		{"no_answer", "no acknowledgement"},
	};

	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		if (strcmp(reason, texts[i][0]) == 0)
			return texts[i][1];
	return reason;
}

static bool is_queued(const struct view_message *m)
{
	return view_is_same(m->state, "pending") || view_is_same(m->state, "held");
}

/* Reports a sent message that has failed. Returns true if the message is no longer queued. */
static bool report_delivery(struct chat *h, const struct view_message *m)
{
	if (m->is_sent && view_is_same(m->state, "dead")) {
		const struct tm when = get_local_time(m->json);

		put_note(h, "your message of %02d:%02d was not delivered to %s: %s", when.tm_hour, when.tm_min,
			get_peer_name(m->json), explain_reason(m->reason ? m->reason : "-"));
	}
	return !is_queued(m);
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
				    json_pack("{s:[s,s,s,s,s]}", "types", "msg.received", "msg.delivered", "msg.read",
					    "msg.dead", "file.done"),
				    0, &r, reason) != 0;
	if (h->is_daemon_down)
		rpc_close(h->c);
	else
		json_decref(r);
	h->is_stale = true;
	return !h->is_daemon_down;
}

/* Returns the result of a call, or NULL if it failed. */
static json_t *query_daemon(struct chat *h, const char *method, json_t *take_params)
{
	json_t *r;
	char reason[32];

	if (!ensure_connected(h)) {
		json_decref(take_params);
		return NULL;
	}
	if (rpc_try(h->c, method, take_params, 0, &r, reason) == 0)
		return r;
	if (!reason[0])
		rpc_close(h->c); /* there was no response, so the daemon counts as down */
	return NULL;
}

static void poll_presence(struct chat *h)
{
	json_t *r = query_daemon(h, "msg.receivers", json_pack("{s:[s]}", "to", h->target));
	struct view_receivers receivers = {0};

	h->polled_at = cli_clock_ms();
	h->is_daemon_down = rpc_fd(h->c) < 0;
	h->presence = (struct presence){0};
	(void)view_decode_receivers(r, &receivers, &(struct view_error){0}); /* otherwise there are none */
	for (size_t i = 0; i < json_array_size(receivers.peers); i++) {
		const struct view_recipient peer = view_read_recipient(json_array_get(receivers.peers, i));
		const bool is_self = view_is_same(peer.id, receivers.self_id);

		if (is_self && h->is_group)
			continue;
		h->presence.total++;
		h->presence.online += is_self || peer.has_messaging_off || peer.is_online;
		h->presence.has_messaging_off |= peer.has_messaging_off;
	}
	json_decref(r);
}

/* A conversation contains only text, which has no topic, file offers, and the replies that end an offer. */
static bool is_about_file(const struct view_message *m)
{
	return view_is_same(m->topic, FILE_TOPIC);
}

static struct marks count_marks(const struct chat *h, const json_t *list)
{
	struct marks marks = {0};
	const char *newest = NULL;

	for (size_t i = 0; i < json_array_size(list); i++) {
		const struct view_message m = view_read_message(json_array_get(list, i));

		if (!m.is_sent || is_about_file(&m))
			continue;
		marks.waiting += is_queued(&m);
		if (!newest)
			newest = m.id;
		if (h->is_group ? strncmp(m.id, newest, COPY_PREFIX_LEN) != 0 : !view_is_same(m.id, newest))
			continue;
		marks.read += view_is_same(m.state, "read");
		marks.delivered += view_is_same(m.state, "read") || view_is_same(m.state, "delivered");
	}
	return marks;
}

/* Returns true if `m` is new, or was shown without its outcome. */
static bool is_unsettled(const struct chat *h, const struct view_message *m)
{
	return m->number > h->last || json_object_get(h->open, m->id);
}

/* Adds the `file` of file.list to the unsettled offers in `list`. A pack stays one entry. Returns false if the
 * daemon did not respond. */
static bool add_files(struct chat *h, const json_t *list)
{
	json_t *r = NULL, *offer;
	size_t k;

	for (size_t i = 0; i < json_array_size(list); i++) {
		const struct view_message m = view_read_message(json_array_get(list, i));

		if (!is_about_file(&m) || !is_unsettled(h, &m) || view_read_file(m.json).is_pack)
			continue;
		if (!r)
			r = query_daemon(h, "file.list", json_pack("{s:s*}", "peer", h->is_group ? NULL : h->target));
		if (!r)
			return false;
		json_array_foreach (view_read_page(r).messages, k, offer)
			if (view_read_message(offer).number == m.number)
				json_object_set(json_array_get(list, i), "file", (json_t *)view_read_file(offer).json);
	}
	json_decref(r);
	return true;
}

/* Shows a new message or offer. Returns false if its text could not be fetched. */
static bool show_message(struct chat *h, const struct view_message *m)
{
	const bool has_copies = h->is_group && m->is_sent;
	const struct view_file file = view_read_file(m->json);
	char name[FILE_NAME_MAX + 1], size[32];
	struct buf body = BUF_INIT;
	bool is_fetched = true;

	/* A group message is stored once per recipient. */
	if (has_copies && strncmp(m->id, h->copy, COPY_PREFIX_LEN) == 0)
		return true;
	if (file.json)
		(void)buf_printf(&body, "[%s] %s (%s)", view_is_same(file.kind, "directory") ? "directory" : "file",
			get_file_name(&file, name), progress_format_bytes(file.size, size));
	else
		is_fetched = msg_fetch_body(h->c, m->id, &body);
	if (is_fetched)
		put_message(h, m, buf_bytes(&body));
	if (is_fetched && has_copies)
		(void)snprintf(h->copy, sizeof(h->copy), "%.*s", COPY_PREFIX_LEN, m->id);
	buf_deinit(&body);
	return is_fetched;
}

/* Shows what is new in `list`, oldest first, and marks the received text as read. An offer is never marked: to its
 * sender, that would mean that the file has arrived. */
static void show_changes(struct chat *h, const json_t *list)
{
	json_t *read = json_array(), *open = json_object();

	for (size_t i = json_array_size(list); i-- > 0;) {
		const struct view_message m = view_read_message(json_array_get(list, i));
		const struct view_file file = view_read_file(m.json);
		const bool is_new = m.number > h->last, is_shown = file.json || !is_about_file(&m);

		if (!is_unsettled(h, &m))
			continue;
		if (is_new && is_shown && !show_message(h, &m))
			break;
		if (is_new)
			h->last = m.number;
		if (is_shown && !(file.json ? report_file(h, &m, &file, is_new) : report_delivery(h, &m)))
			json_object_set_new(open, m.id, json_true());
		if (!is_about_file(&m) && m.is_received && view_is_same(m.state, "delivered"))
			json_array_append_new(read, json_string(m.id));
	}
	if (json_array_size(read))
		json_decref(query_daemon(h, "msg.read", json_pack("{s:O}", "ids", read)));
	json_decref(read);
	json_decref(h->open);
	h->open = open;
}

/* Updates the chat from the daemon's history. After an error, the next refresh tries again. */
static void refresh(struct chat *h)
{
	const int copies = h->presence.total > 1 ? h->presence.total : 1;
	const int limit = copies > NEW_MESSAGES_MAX / HISTORY_SHOWN ? NEW_MESSAGES_MAX : HISTORY_SHOWN * copies;
	json_t *r = query_daemon(h, "msg.list",
		json_pack("{s:s, s:b, s:i}", h->is_group ? "group" : "peer", h->target, "talk", 1, "limit",
			h->refreshed_at ? NEW_MESSAGES_MAX : limit));
	const json_t *list = view_read_page(r).messages;

	h->is_stale = !r || !add_files(h, list);
	if (!h->is_stale) {
		h->marks = count_marks(h, list);
		show_changes(h, list);
		h->refreshed_at = cli_clock_ms();
	}
	json_decref(r);
}

static void send_line(struct chat *h)
{
	json_t *r, *params = json_pack("{s:[s], s:b}", "to", h->target, "receipt", 1);
	const json_t *failed;
	char reason[32];
	size_t i;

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
		put_note(h, "not sent: %s", explain_reason(reason));
		return;
	}
	json_array_foreach(json_object_get(r, "failed"), i, failed)
		put_note(h, "not sent to %s: %s", get_peer_name(failed), explain_reason(out_text(failed, "reason")));
	buf_reset(&h->line.text);
	h->sent_at = cli_clock_ms();
	json_decref(r);
	refresh(h);
}

static void handle_events(struct chat *h)
{
	bool is_new = false;
	json_t *e;
	int code;

	while ((code = rpc_poll_event(h->c, 1 /* 0 would not read the socket */, &e)) == 0) {
		is_new |= h->is_group || view_is_same(view_read_peer(e).id, h->target);
		json_decref(e);
	}
	if (code != CLI_TEMPFAIL)
		rpc_close(h->c);
	if (is_new || code != CLI_TEMPFAIL)
		refresh(h);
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
		if (!rpc_has_more(h->c))
			(void)poll(p, 2, PRESENCE_MS); /* after an error, no descriptor is marked as ready */
		if (p[0].revents && !on_keys(h))
			return;
		if (cli_clock_ms() - h->polled_at >= PRESENCE_MS) {
			poll_presence(h);
			if (h->is_stale || cli_clock_ms() - h->refreshed_at >= REFRESH_MS)
				refresh(h);
		}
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
	struct view_receivers receivers;
	char who[OUT_WHO_SIZE];
	size_t i;
	int code = query_receivers(h->c, json_pack("{s:[s]}", "to", h->c->argv[0]), &r, &receivers);

	if (code)
		return code;
	list = receivers.peers;
	h->is_group = receivers.group != NULL;
	h->name_width = 4;
	json_array_foreach(list, i, peer) {
		int len = view_is_same(view_read_peer(peer).id, receivers.self_id) ? 0
										   : wrap_measure(get_peer_name(peer));

		h->name_width = len > NAME_MAX_SHOWN ? NAME_MAX_SHOWN : len > h->name_width ? len : h->name_width;
	}
	peer = json_array_get(list, 0);
	if (!h->is_group && json_array_size(list) != 1) {
		code = out_fail(h->c, CLI_USAGE, NULL,
			"msg chat needs one node or a group, but '%s' matches %zu nodes",
			h->c->argv[0], json_array_size(list));
	} else {
		(void)snprintf(h->target, sizeof(h->target), "%s%s", h->is_group ? "%" : "",
			h->is_group ? receivers.group : view_read_peer(peer).id);
		put_note(h, "Chatting with %s. Press Ctrl-D to exit.",
			h->is_group ? h->c->argv[0] : out_who(h->c, peer, "peer_id", who));
	}
	json_decref(r);
	return code;
}

int cmd_msg_chat(struct cli *c)
{
	struct chat h = {.c = c, .line.text = BUF_WITH_MAX(LINE_EDITOR_MAX), .prompt = BUF_INIT, .out = BUF_INIT};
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
	if (screen_open_line()) {
		buf_deinit(&h.out);
		return out_fail(c, CLI_IOERR, NULL, "cannot set up the terminal");
	}
	poll_presence(&h);
	refresh(&h);
	run_chat(&h);
	screen_close();
	putchar('\n');
	json_decref(h.open);
	buf_deinit(&h.line.text);
	buf_deinit(&h.prompt);
	buf_deinit(&h.out);
	return CLI_OK;
}
