/* SPDX-License-Identifier: Apache-2.0 */
/* file send, file list. The daemon gives us an open file of its own: what we may read it may not, and it has to be there
 * when we are long gone. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/cmd.h"
#include "cli/msg.h"
#include "cli/out.h"
#include "cli/progress.h"
#include "cli/rpc.h"
#include "cli/shown.h"
#include "proto/base/mem.h"
#include "proto/messages/file.h"
#include "proto/messages/message.h"

#define KEEP_MS  (10 * 60000) /* the daemon waits for its disk */
#define STILL_MS 60000        /* nothing moves: the rest is left to the daemon */

struct sending {
	struct cli *c;
	const char *name;
	uint64_t size;
	char root[FILE_HASH_TEXT_SIZE];
	json_t *result;  /* of file.send; each message gets a `state`, a `reason`, `bytes` */
	size_t open;     /* of whom more is to be heard */
	struct progress shown;
};

/* ---- into the daemon's hands ---- */

static int write_all(int fd, struct bytes what)
{
	while (what.len) {
		ssize_t n = write(fd, what.at, what.len);

		if (n < 0 && errno != EINTR)
			return errno;
		what = bytes_from(what, n > 0 ? (size_t)n : 0);
	}
	return 0;
}

/* All of one piece, unless the file ends. */
static ssize_t read_piece(int fd, uint8_t *to)
{
	size_t len = 0;

	while (len < FILE_PIECE_BYTES) {
		ssize_t n = read(fd, to + len, FILE_PIECE_BYTES - len);

		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0)
			return -1;
		if (n == 0)
			break;
		len += (size_t)n;
	}
	return (ssize_t)len;
}

/* The bytes, then the list of their hashes. 0, or an errno; EAGAIN when it changed meanwhile. */
static int copy(struct sending *s, int from, int to)
{
	uint32_t count = file_pieces(s->size);
	struct file_hash *list = xcalloc(count + 1, sizeof(*list)), root;
	uint8_t *piece = xmalloc(FILE_PIECE_BYTES);
	uint64_t done = 0;
	int e = 0;

	for (uint32_t i = 0; i < count && !e; i++) {
		ssize_t n = read_piece(from, piece);

		e = n < 0 ? errno : (size_t)n != file_piece_len(s->size, i) ? EAGAIN : write_all(to, bytes_of(piece, (size_t)n));
		if (e)
			break;
		file_hash_piece(bytes_of(piece, (size_t)n), &list[i]);
		done += (uint64_t)n;
		if (progress_is_due(&s->shown)) {
			progress_row(&s->shown, "reading", done, s->size);
			progress_draw(&s->shown);
		}
	}
	if (!e)
		e = write_all(to, bytes_of(list->at, count * sizeof(*list)));
	file_hash_list(s->size, list, count, &root);
	(void)file_hash_text(&root, s->root);
	free(piece);
	free(list);
	progress_clear(&s->shown);
	return e;
}

static int hand_over(struct sending *s, int from, json_t **ret_upload)
{
	int to, e, code = rpc_call(s->c, "file.new", json_pack("{s:I}", "size", (json_int_t)s->size), 0, ret_upload);

	if (code)
		return code;
	to = rpc_take_file(s->c);
	e = to < 0 ? EPROTO : copy(s, from, to);
	if (to >= 0)
		close(to);
	if (e == EAGAIN)
		return out_fail(s->c, CLI_TEMPFAIL, NULL, "%s changed while it was being read", s->c->argv[0]);
	return e ? out_fail(s->c, CLI_IOERR, NULL, "cannot copy %s: %s", s->c->argv[0], strerror(e)) : 0;
}

/* ---- how it arrives ---- */

static void tell(struct sending *s, json_t *m, const char *state, const char *reason)
{
	char who[OUT_WHO_SIZE];
	struct buf why = BUF_INIT;

	s->open--;
	json_object_set_new(m, "state", json_string(state));
	json_object_set_new(m, "reason", reason ? json_string(reason) : json_null());
	if (s->c->json || s->c->quiet || s->c->field)
		return;
	progress_clear(&s->shown);
	if (reason)
		shown(&why, bytes_str(reason), false);
	printf("%s: %s\n", out_who(s->c, m, "peer_id", who),
		strcmp(state, "read") == 0	? "received"
		: strcmp(state, "pending") == 0 ? "offline; it will receive the file when it returns"
						: buf_cstr(&why));
	(void)fflush(stdout);
	buf_deinit(&why);
}

static bool is_open(const json_t *m)
{
	return !json_object_get(m, "state");
}

static json_t *find(const struct sending *s, const char *key, const char *value)
{
	json_t *m;
	size_t i;

	json_array_foreach(json_object_get(s->result, "messages"), i, m)
		if (strcmp(out_text(m, key), value) == 0)
			return is_open(m) ? m : NULL;
	return NULL;
}

static void take_refusal(struct sending *s, json_t *m, const char *id)
{
	struct buf body = BUF_INIT;
	char reason[32];
	json_t *r;

	if (rpc_try(s->c, "msg.get", json_pack("{s:s}", "id", id), 0, &r, reason))
		return;
	if (msg_body(json_object_get(r, "message"), &body) == 0)
		tell(s, m, "refused", buf_cstr(&body));
	buf_deinit(&body);
	json_decref(r);
}

static void take_event(struct sending *s, const json_t *e)
{
	const char *type = out_text(e, "type");
	bool is_answer = strcmp(type, "msg.received") == 0, is_far = strcmp(type, "file.progress") == 0;
	json_t *m = is_far ? find(s, "peer_id", out_text(e, "peer_id")) : find(s, "id", out_text(e, is_answer ? "in_reply_to" : "id"));

	if (!m)
		return;
	if (is_answer)
		take_refusal(s, m, out_text(e, "id"));
	else if (is_far && strcmp(out_text(e, "root"), s->root) == 0)
		json_object_set(m, "bytes", json_object_get(e, "there"));
	else if (strcmp(type, "msg.read") == 0)
		tell(s, m, "read", NULL);
	else if (strcmp(type, "msg.dead") == 0)
		tell(s, m, "dead", out_text(e, "reason"));
}

/* Those that are not connected are told at once, and not waited for. */
static void part_with_absent(struct sending *s)
{
	json_t *r, *p, *m;
	char reason[32];
	size_t i;

	if (rpc_try(s->c, "msg.queue", NULL, 0, &r, reason))
		return;
	json_array_foreach(json_object_get(r, "peers"), i, p) {
		m = json_is_false(json_object_get(p, "reached")) ? find(s, "peer_id", out_text(p, "peer_id")) : NULL;
		if (m)
			tell(s, m, "pending", NULL);
	}
	json_decref(r);
}

static void draw(struct sending *s)
{
	const json_t *m;
	char who[OUT_WHO_SIZE];
	size_t i;

	if (s->open == 0 || !progress_is_due(&s->shown))
		return;
	json_array_foreach(json_object_get(s->result, "messages"), i, m)
		if (is_open(m))
			progress_row(&s->shown, out_first(s->c, m, "peer_id", who), (uint64_t)out_number(m, "bytes"), s->size);
	progress_draw(&s->shown);
}

static int await(struct sending *s)
{
	int64_t patience = s->c->timeout_ms ? s->c->timeout_ms : STILL_MS, until = cli_clock_ms() + patience;
	json_t *e, *m;
	int code = 0;
	bool good = json_array_size(json_object_get(s->result, "failed")) == 0;
	size_t i;

	progress_begin(&s->shown, s->c);
	s->open = json_array_size(json_object_get(s->result, "messages"));
	part_with_absent(s);
	while (s->open > 0 && cli_clock_ms() < until) {
		code = rpc_next_event(s->c, until - cli_clock_ms(), &e);
		if (code)
			break;
		if (!s->c->timeout_ms)
			until = cli_clock_ms() + patience;
		take_event(s, e);
		json_decref(e);
		draw(s);
	}
	progress_clear(&s->shown);
	if (code && code != CLI_TEMPFAIL)
		return code;
	json_array_foreach(json_object_get(s->result, "messages"), i, m) {
		if (is_open(m))
			tell(s, m, "delivered", "transfer incomplete; it continues in the background");
		good &= strcmp(out_text(m, "state"), "read") == 0 || strcmp(out_text(m, "state"), "pending") == 0;
	}
	return good ? CLI_OK : CLI_FAILED;
}

/* ---- the commands ---- */

static void print_failed(struct cli *c, json_t *r)
{
	const json_t *m;
	char who[OUT_WHO_SIZE];
	size_t i;

	if (cli_given(c, "no-wait"))
		json_array_foreach(json_object_get(r, "messages"), i, m)
			printf("offered to %s\n", out_who(c, m, "peer_id", who));
	json_array_foreach(json_object_get(r, "failed"), i, m)
		printf("%s: NOT offered: %s\n", out_who(c, m, "peer_id", who), out_text(m, "reason"));
}

static int open_source(struct sending *s, int *ret)
{
	struct cli *c = s->c;
	const char *path = c->argv[0], *slash = strrchr(path, '/');
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	struct stat st;

	s->name = cli_value(c, "name") ? cli_value(c, "name") : slash ? slash + 1 : path;
	if (fd < 0 || fstat(fd, &st) != 0) {
		int e = errno;

		if (fd >= 0)
			close(fd);
		return out_fail(c, CLI_NOINPUT, NULL, "cannot read %s: %s", path, strerror(e));
	}
	*ret = fd;
	s->size = (uint64_t)st.st_size;
	if (!S_ISREG(st.st_mode))
		return out_fail(c, CLI_NOINPUT, "to send several files, archive them first: tar -czf FILE DIRECTORY",
			"%s is not a regular file", path);
	if (s->size > FILE_BYTES_MAX)
		return out_fail(c, CLI_DATAERR, "split it into parts: split -b 8G FILE",
			"%s is too large: the limit is %llu bytes", path,
			(unsigned long long)FILE_BYTES_MAX);
	if (!file_name_is_safe(bytes_str(s->name)))
		return out_fail(c, CLI_USAGE, "send it under another name: --name NAME",
			"invalid file name: it must be at most %d bytes long and must not start with '.'",
			FILE_NAME_MAX);
	return 0;
}

static int subscribe(struct cli *c)
{
	json_t *r;
	int code = rpc_call(c, "events.subscribe",
		json_pack("{s:[s,s,s,s]}", "types", "msg.received", "msg.read", "msg.dead", "file.progress"), 0, &r);

	if (!code)
		json_decref(r);
	return code;
}

static json_t *receivers(const struct cli *c)
{
	json_t *to = json_array();

	for (int i = 1; i < c->argc; i++)
		json_array_append_new(to, json_string(c->argv[i]));
	return to;
}

/* Does anybody bear these names? To be asked before gigabytes are read. */
static int check_receivers(struct cli *c)
{
	json_t *r;
	int code = rpc_call(c, "msg.receivers", json_pack("{s:o}", "to", receivers(c)), 0, &r);

	if (!code)
		json_decref(r);
	return code;
}

static int offer(struct sending *s, const json_t *upload, int64_t life_ms)
{
	json_t *params = json_pack("{s:s, s:s, s:o, s:I}", "upload", out_text(upload, "upload"), "name", s->name, "to",
		receivers(s->c), "life_s", (json_int_t)(life_ms / 1000));

	return rpc_call(s->c, "file.send", params, KEEP_MS, &s->result);
}

static void print_code(struct cli *c, json_t *r)
{
	char time[32];

	printf("%s\n", out_text(r, "code"));
	out_note(c, "any member can download the file with 'file get' and this code until %s",
		out_time(c, out_text(r, "expires_at"), time));
}

/* For whoever is told. */
static int make_code(struct sending *s, const json_t *upload, int64_t life_ms)
{
	json_t *r, *params = json_pack("{s:s, s:s}", "upload", out_text(upload, "upload"), "name", s->name);
	int code;

	if (life_ms)
		json_object_set_new(params, "life_s", json_integer((json_int_t)(life_ms / 1000)));
	code = rpc_call(s->c, "file.code", params, KEEP_MS, &r);
	return code ? code : out_result(s->c, r, CLI_OK, print_code);
}

static int send_to(struct sending *s, const json_t *upload, int64_t life_ms)
{
	struct cli *c = s->c;
	int code = cli_given(c, "no-wait") ? 0 : subscribe(c);

	if (!code)
		code = offer(s, upload, life_ms ? life_ms : MESSAGE_LIFE_MS_DEFAULT);
	if (code)
		return code;
	if (!cli_given(c, "no-wait"))
		code = await(s);
	else if (json_array_size(json_object_get(s->result, "failed")))
		code = CLI_FAILED;
	return out_result(c, s->result, code, print_failed);
}

int cmd_file_send(struct cli *c)
{
	struct sending s = {.c = c};
	const char *life = cli_value(c, "expires");
	const bool by_code = cli_given(c, "code");
	int64_t life_ms = 0;
	json_t *upload = NULL;
	int fd = -1, code;

	progress_begin(&s.shown, c);
	if (by_code == (c->argc > 1))
		return out_fail(c, CLI_USAGE, "name a receiver: p2posctl file send PATH ID; or create a download code: "
			"p2posctl file send PATH --code",
			by_code ? "--code cannot be combined with receivers"
			: "no receiver was given");
	if (life && (cli_duration_ms(life, &life_ms) || life_ms < MESSAGE_LIFE_MS_MIN || life_ms > MESSAGE_LIFE_MS_MAX))
		return out_fail(c, CLI_USAGE, "use a duration from 1m to 30d", "--expires: '%s' is out of range", life);
	code = open_source(&s, &fd);
	if (!code && !by_code)
		code = check_receivers(c);
	if (!code)
		code = hand_over(&s, fd, &upload);
	if (fd >= 0)
		close(fd);
	if (!code)
		code = by_code ? make_code(&s, upload, life_ms) : send_to(&s, upload, life_ms);
	json_decref(upload);
	return code;
}

/* What people call its state. */
static const char *state_of(const json_t *m, const json_t *file, struct buf *to)
{
	const char *state = out_text(file, "state");
	const bool is_out = strcmp(out_text(m, "direction"), "out") == 0;

	buf_reset(to);
	if (strcmp(state, "ended") == 0)
		shown(to, bytes_str(out_text(file, "reason")), false);
	else if (strcmp(state, "moves") == 0)
		(void)buf_printf(to, "%d %%", (int)(out_number(file, "there") * 100 / (out_number(file, "size") + 1)));
	else
		(void)buf_printf(to, "%s", strcmp(state, "there") == 0 ? "there"
			: strcmp(state, "offered") == 0 ? (is_out ? "offered" : "not accepted yet")
							: (is_out ? "waiting for receiver" : "queued"));
	return buf_cstr(to);
}

static void print_list(struct cli *c, json_t *r)
{
	static const char *const headings[] = {"NO", "?AGE", "|DIR", "^NODE", "STATE", "SIZE", "NAME|FILE", NULL};
	const json_t *list = json_object_get(r, "messages"), *m;
	struct buf name = BUF_INIT, state = BUF_INIT;
	struct out_table *t;
	size_t i;

	if (!json_array_size(list)) {
		printf("no files\n");
		return;
	}
	t = out_table_new(c, headings);
	json_array_foreach(list, i, m) {
		const json_t *file = json_object_get(m, "file");
		char no[24], age[32], who[OUT_WHO_SIZE], size[32];

		buf_reset(&name);
		shown(&name, bytes_str(out_text(file, "name")), false);
		(void)snprintf(no, sizeof(no), "%lld", out_number(m, "number"));
		out_table_row(t, (const char *const[]){no, out_age(out_text(m, "created_at"), age),
					 strcmp(out_text(m, "direction"), "out") == 0 ? "to" : "from", out_first(c, m, "peer_id", who),
					 state_of(m, file, &state), progress_amount((uint64_t)out_number(file, "size"), size), buf_cstr(&name)});
	}
	out_table_print(t);
	buf_deinit(&name);
	buf_deinit(&state);
}

int cmd_file_list(struct cli *c)
{
	json_t *r;
	int code = rpc_call(c, "file.list", json_pack("{s:s*}", "peer", cli_value(c, "with")), 0, &r);

	return code ? code : out_result(c, r, CLI_OK, print_list);
}
