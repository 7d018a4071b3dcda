/* SPDX-License-Identifier: Apache-2.0 */
/* msg watch: prints messages as they arrive, or runs a command for each. */
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/cmd.h"
#include "cli/cmd/messages/msg.h"
#include "cli/messages/file_source.h"
#include "cli/messages/handler.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "proto/base/text.h"
#include "proto/messages/outcome.h"

#define WAIT_MS          45000 /* duration of one long poll */
#define KEEPALIVE_MS     60000 /* the daemon closes a connection that is idle for some minutes */
#define FILE_POLL_MS_MIN 50    /* between checks for a file that is still arriving; it doubles */
#define FILE_POLL_MS_MAX 2000
#define RESTART_MS       3600000 /* a result waits this long for the daemon; then the attempt counts as interrupted */
#define TIMEOUT_MS_MAX   MESSAGE_LIFE_MS_MAX

/* One message and its handler. */
struct job {
	struct cli *c;
	const json_t *message;
	int64_t alive_at;
	int64_t timeout_ms; /* of one attempt; 0: no limit */
	json_t *start; /* the result of msg.start for the current attempt */
	char file_path[PATH_MAX + FILE_STORED_MAX + 2]; /* empty if it has no verified file */
};

/* Keeps the connection to the daemon open while a command runs. */
static void send_keepalive(void *arg)
{
	struct job *j = arg;
	const int64_t wait_ms = j->c->wait_ms;
	char reason[32];
	json_t *r;

	if (cli_clock_ms() < j->alive_at + KEEPALIVE_MS)
		return;
	j->alive_at = cli_clock_ms();
	j->c->wait_ms = 0; /* the command may have stopped the daemon, and its output must still be read */
	if (rpc_try(j->c, "rpc.hello", NULL, 0, &r, reason) == 0)
		json_decref(r);
	j->c->wait_ms = wait_ms;
}

static void export_message_env(const json_t *m)
{
	static const char *const names[][2] = {{"P2POS_MSG_ID", "id"}, {"P2POS_MSG_FROM", "peer_id"}, {"P2POS_MSG_FROM_NAME", "name"},
		{"P2POS_MSG_TOPIC", "topic"}, {"P2POS_MSG_TYPE", "type"}, {"P2POS_MSG_CREATED_AT", "created_at"},
		{"P2POS_MSG_IN_REPLY_TO", "in_reply_to"}, {"P2POS_MSG_SIGNED_BY", "signed_by"},
		{"P2POS_MSG_EXPIRES_AT", "expires_at"}};

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		const json_t *v = json_object_get(m, names[i][1]);

		(void)setenv(names[i][0], json_is_string(v) ? json_string_value(v) : "", 1);
	}
}

/* ---- the file that a command refers to ---- */

static void keepalive_while_hashing(void *arg, uint64_t bytes)
{
	(void)bytes;
	send_keepalive(arg);
}

static bool has_content(struct job *j, const json_t *file, bool needs_same_kind)
{
	int fd = open(j->file_path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	char root[FILE_HASH_TEXT_SIZE];
	struct file_source s;
	bool is_same;

	if (fd < 0)
		return false;
	is_same = file_source_init(&s, fd, false) == 0 && s.offer.size == (uint64_t)out_number(file, "size") &&
		  needs_same_kind == (strcmp(file_kind_name(s.offer.attributes.kind), out_text(file, "kind")) == 0);
	s.on_progress = keepalive_while_hashing;
	s.arg = j;
	is_same = is_same && file_source_hash(&s) == 0 &&
		  strcmp(file_hash_text(&s.offer.root, root), out_text(file, "root")) == 0;
	close(fd);
	return is_same;
}

/* Finds the file by its content, because names in the inbox are reused and files can be edited. Returns NULL and
 * sets `file_path`, or returns the reason why not. */
static const char *find_file(struct job *j, const json_t *file)
{
	const bool is_directory = strcmp(out_text(file, "kind"), file_kind_name(FILE_DIRECTORY)) == 0;
	char name[FILE_STORED_MAX + 1];

	if (strcmp(out_text(file, "state"), "unknown") == 0)
		return "the file that the command means was not offered to this node";
	if (strcmp(out_text(file, "state"), "ambiguous") == 0)
		return "several nodes have sent a file with this name, or the history is too long to rule that out";
	/* The second round accepts another executable bit: an earlier release may have stored the file. */
	for (int round = 0; round < (is_directory ? 1 : 2); round++)
		for (unsigned i = FILE_COPIES_MAX; i > 0; i--) {
			(void)snprintf(j->file_path, sizeof(j->file_path), "%s/%s", out_text(file, "inbox"),
				file_copy_name(out_text(file, "name"), i, name));
			if (has_content(j, file, round == 0))
				return NULL;
		}
	j->file_path[0] = '\0';
	return "the file is not in the inbox: its transfer failed, or it was removed or changed";
}

/* ---- attempts ---- */

/* Like rpc_call(), but `ret` stays NULL if an operator has marked the message as read meanwhile. It waits up to
 * `wait_ms` for a daemon that is restarting. */
static int call_for_message(struct job *j, const char *method, json_t *take_params, int64_t wait_ms, json_t **ret)
{
	char reason[32] = "";
	int code;

	json_object_set(take_params, "number", json_object_get(j->message, "number"));
	code = msg_call_across_restart(j->c, method, take_params, cli_clock_ms() + wait_ms, ret, reason);
	if (!code || strcmp(reason, "not_found") == 0)
		return 0;
	return out_fail(j->c, code, NULL, "%s failed for message %s: %s", method, out_text(j->message, "id"),
		reason[0] ? reason : "p2posd does not respond");
}

/* Waits while the command's file is still arriving. Returns 0 or the exit code. */
static int start_attempt(struct job *j)
{
	for (int ms = FILE_POLL_MS_MIN;; ms = ms * 2 < FILE_POLL_MS_MAX ? ms * 2 : FILE_POLL_MS_MAX) {
		int code;

		json_decref(j->start);
		j->start = NULL;
		code = call_for_message(j, "msg.start", json_object(), 0, &j->start);
		if (code || !j->start || out_number(j->start, "attempt") > 0)
			return code;
		cli_pause_ms(ms);
	}
}

/* Replaces the end of a full buffer with a notice. It is part of the text, so senders of every release show it. */
static void mark_truncated(struct buf *out)
{
	static const char notice[] = "\n[output truncated: the limit is 1 MiB]\n";
	size_t len = out->len - strlen(notice);

	_Static_assert(MESSAGE_BODY_MAX == 1048576, "the notice names the limit");
	for (int i = 0; i < 3 && (out->data[len] & 0xc0) == 0x80; i++)
		len--; /* do not split a UTF-8 character */
	buf_truncate(out, len);
	(void)buf_put_str(out, notice);
}

/* Returns the handler's exit status, or -1 if it could not be started. */
static int run_attempt(struct job *j, struct handler_output *output)
{
	const json_t *file = json_object_get(j->start, "file");
	const bool needs_file = strcmp(out_text(j->message, "type"), OUTCOME_FILE_TYPE) == 0;
	struct handler_opts o = {.command = cli_value(j->c, "exec"), .umask = j->c->caller_umask, .on_tick = send_keepalive,
		.arg = j, .timeout_ms = j->timeout_ms};
	const char *problem = needs_file ? "the command does not name a valid file" : NULL;
	struct buf body = BUF_INIT;
	char attempt[24];
	int status;

	j->file_path[0] = '\0';
	if (json_is_object(file))
		problem = find_file(j, file);
	if (needs_file && problem) {
		(void)buf_put_str(&output->errors, problem);
		return OUTCOME_NOT_RUN;
	}
	if (needs_file)
		(void)buf_put_str(&body, strrchr(j->file_path, '/') + 1);
	else if (msg_body(j->message, &body))
		buf_reset(&body); /* not expected: the daemon sends valid base64 */
	o.input = buf_bytes(&body);
	export_message_env(j->message);
	(void)snprintf(attempt, sizeof(attempt), "%lld", out_number(j->start, "attempt"));
	(void)setenv("P2POS_MSG_ATTEMPT", attempt, 1);
	(void)setenv("P2POS_MSG_FILE", j->file_path, 1);
	(void)setenv("P2POS_MSG_FILE_NAME", json_is_object(file) ? out_text(file, "name") : "", 1);
	(void)setenv("P2POS_MSG_FILE_ERROR", problem ? problem : "", 1);
	status = handler_run(&o, output);
	if (output->is_cut)
		mark_truncated(&output->out);
	if (output->has_timed_out) {
		const bool ends_line = !output->errors.len || output->errors.data[output->errors.len - 1] == '\n';

		(void)buf_printf(&output->errors, "%sthe handler timed out after %s (--exec-timeout)\n",
			ends_line ? "" : "\n", cli_value(j->c, "exec-timeout"));
	}
	buf_deinit(&body);
	return status;
}

/* The reply to a success is the standard output. A failure is reported with the end of both outputs. */
static int finish_attempt(struct job *j, int status, bool will_retry, struct handler_output *output)
{
	struct buf failure = BUF_INIT, encoded = BUF_INIT;
	struct bytes text = buf_bytes(&output->out);
	json_t *r = NULL;
	int code;

	if (status) {
		if (text.len > OUTCOME_OUTPUT_MAX)
			text = bytes_from(text, text.len - OUTCOME_OUTPUT_MAX);
		(void)buf_put(&failure, text);
		(void)buf_put(&failure, buf_bytes(&output->errors));
		text = buf_bytes(&failure);
		out_note(j->c, "the command %s with status %d; message %s %s",
			output->has_timed_out ? "timed out" : "exited", status, out_text(j->message, "id"),
			will_retry ? "will be retried" : "is now a dead letter");
	} else if (output->is_cut) {
		out_note(j->c, "the command's output exceeds the message size limit; the reply was truncated");
	}
	(void)text_base64(&encoded, text);
	code = call_for_message(j, "msg.finish",
		json_pack("{s:i, s:s, s:b}", "exit_code", status, "output_base64", buf_cstr(&encoded),
			"retry", will_retry), RESTART_MS, &r);
	json_decref(r);
	buf_deinit(&failure);
	buf_deinit(&encoded);
	return code;
}

/* Makes one attempt, and waits for the backoff if another one follows. Returns 0 or our own exit code. */
static int attempt_message(struct job *j, unsigned attempts_max, int *ret_status, bool *ret_will_retry)
{
	struct handler_output output = {.out = BUF_WITH_MAX(MESSAGE_BODY_MAX)};
	int code = start_attempt(j), status = OUTCOME_NOT_RUN;
	unsigned attempt;

	*ret_will_retry = false;
	if (code || !j->start)
		return code;
	attempt = (unsigned)out_number(j->start, "attempt");
	if (attempt > attempts_max)
		(void)buf_put_str(&output.errors, "no attempt is left; the last one was interrupted");
	else
		status = run_attempt(j, &output);
	*ret_status = status;
	*ret_will_retry = status > 0 && attempt < attempts_max;
	code = status < 0 ? out_fail(j->c, CLI_SOFTWARE, "raise the limit on open files: ulimit -n 1024",
		"cannot start the command") : finish_attempt(j, status, *ret_will_retry, &output);
	buf_deinit(&output.out);
	buf_deinit(&output.errors);
	if (!code && *ret_will_retry && !cli_given(j->c, "once"))
		cli_pause_ms((int)outcome_backoff_ms(attempt));
	return code;
}

/* With --once, a failed attempt is our exit code, and the next run makes the next attempt. */
static int run_handler(struct cli *c, const json_t *m, unsigned attempts_max, int64_t timeout_ms)
{
	struct job j = {.c = c, .message = m, .alive_at = cli_clock_ms(), .timeout_ms = timeout_ms};
	const bool once = cli_given(c, "once");
	bool will_retry = false;
	int code, status = 0;

	do
		code = attempt_message(&j, attempts_max, &status, &will_retry);
	while (!code && will_retry && !once);
	json_decref(j.start);
	return !code && once && status ? CLI_FAILED : code;
}

static void print_message(struct cli *c, json_t *m)
{
	msg_print(c, m);
	putchar('\n');
}

/* Waits up to WAIT_MS for the oldest unread message. `ret` is NULL if none arrived. Returns 0 or the exit code. */
static int take_message(struct cli *c, json_t **ret)
{
	json_t *r, *params = json_pack("{s:s*, s:i, s:b}", "topic", cli_value(c, "topic"), "wait_ms", WAIT_MS, "hold", 1),
		   *from = json_array();
	const char *who;
	int code;

	for (int n = 0; (who = cli_value_at(c, "from", n)); n++)
		json_array_append_new(from, json_string(who));
	if (json_array_size(from))
		json_object_set(params, "from", from);
	json_decref(from);
	code = rpc_call(c, "msg.take", params, WAIT_MS + RPC_TIMEOUT_MS_DEFAULT, &r);
	if (code)
		return code;
	*ret = json_incref(json_array_get(json_object_get(r, "messages"), 0));
	json_decref(r);
	return 0;
}

static int mark_read(struct cli *c, const json_t *m)
{
	json_t *r;
	int code = rpc_call(c, "msg.read", json_pack("{s:[s]}", "ids", out_text(m, "id")), 0, &r);

	if (!code)
		json_decref(r);
	return code;
}

int cmd_msg_watch(struct cli *c)
{
	const bool once = cli_given(c, "once"), executes = cli_given(c, "exec");
	uint64_t attempts = OUTCOME_ATTEMPTS_DEFAULT;
	int code = msg_read_count(c, "attempts", OUTCOME_ATTEMPTS_MAX, &attempts);
	const char *timeout = cli_value(c, "exec-timeout");
	int64_t timeout_ms = 0;
	bool is_over = false;

	if (!code && cli_given(c, "attempts") && !executes)
		return out_fail(c, CLI_USAGE, NULL, "--attempts requires --exec");
	if (!code && timeout && !executes)
		return out_fail(c, CLI_USAGE, NULL, "--exec-timeout requires --exec");
	if (!code && timeout && (cli_duration_ms(timeout, &timeout_ms) || timeout_ms < 1 || timeout_ms > TIMEOUT_MS_MAX))
		return out_fail(c, CLI_USAGE, NULL, "--exec-timeout must be between 1ms and 30d, not '%s'", timeout);
	while (!code && !is_over) {
		json_t *m = NULL;

		code = take_message(c, &m);
		if (!m)
			continue;
		is_over = once;
		if (executes)
			code = run_handler(c, m, (unsigned)attempts, timeout_ms);
		else if (out_line(c, m, print_message))
			code = mark_read(c, m);
		else
			is_over = true; /* the output has been closed */
		json_decref(m);
	}
	return code;
}
