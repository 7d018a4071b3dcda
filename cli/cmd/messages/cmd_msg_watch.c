/* SPDX-License-Identifier: Apache-2.0 */
/* msg watch: prints messages as they arrive, or runs a command for each. */
#include <poll.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/cmd.h"
#include "cli/cmd/messages/msg.h"
#include "cli/cmd/messages/msg_input.h"
#include "cli/diag/open_handler.h"
#include "cli/messages/handler.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "proto/base/number.h"
#include "proto/base/unicode.h"
#include "proto/diagnose/reboot.h"
#include "proto/messages/outcome.h"
#include "proto/rpc/jsonrpc.h"
#include "proto/view/operation.h"

#define WAIT_MS          45000 /* duration of one long poll */
#define QUORUM_WAIT_MS   3000  /* the same, if only its result can report a wait for quorum */
#define TAKE_MS          (WAIT_MS + RPC_TIMEOUT_MS_DEFAULT)
#define STATE_POLL_MS    500   /* at least, between requests for the state of the current command */
#define STATE_REPLY_MS   20    /* a later reply is read at the next poll */
#define FILE_POLL_MS_MIN 50    /* between checks for a file that is still arriving; it doubles */
#define FILE_POLL_MS_MAX 2000
#define RESTART_MS       3600000 /* a result waits this long for the daemon; then the attempt counts as interrupted */
#define STOP_GRACE_MS    10000   /* after SIGTERM, a running handler has this long to exit by itself */
#define TIMEOUT_MS_MAX   MESSAGE_LIFE_MS_MAX
#define STOPPED_TEXT     "the sender has stopped the command\n"
#define CUT_SHORT_TEXT   "the handler's unit or watcher was stopped while the command ran, so it is not repeated\n"

/* One message and its handler. */
struct job {
	struct cli *c;
	struct view_message message;
	int64_t polled_at;
	long long poll_id; /* of the unanswered request of poll_state(), or 0; any other call discards its reply */
	bool is_cancelled; /* by its sender */
	bool must_stop;    /* it is cancelled, or the grace period has ended */
	int64_t stop_at; /* the end of the grace period; 0: there was no SIGTERM */
	int64_t timeout_ms; /* of one attempt; 0: no limit */
	unsigned attempt; /* the last one that was started, by any process */
	json_t *start_reply; /* to msg.start, for the current attempt */
	struct view_start start;
	struct verifier *verifier; /* NULL: p2posd runs as this user, or the command needs no signature */
	bool is_refused;           /* by the verifier */
};

/* A handler that reboots its machine makes systemd stop this process at once. So SIGTERM is blocked from the start of
 * an attempt until its result is stored. Unblocking a pending SIGTERM ends the process. */
static void mask_sigterm(int how)
{
	sigset_t set;

	(void)sigemptyset(&set);
	(void)sigaddset(&set, SIGTERM);
	(void)sigprocmask(how, &set, NULL);
}

static bool is_stopping(void)
{
	sigset_t pending;

	return sigpending(&pending) == 0 && sigismember(&pending, SIGTERM) == 1;
}

static void read_state(struct job *j, const struct rpc_reply *reply)
{
	const json_t *first = json_array_get(json_object_get(reply->result, "messages"), 0);
	struct view_error error;
	struct view_message m;

	j->poll_id = 0;
	if (view_decode_message(first, &m, &error) == 0 && view_is_same(m.id, j->message.id))
		j->is_cancelled |= m.command == COMMAND_STOPPING || m.command == COMMAND_STOPPED;
	j->must_stop |= j->is_cancelled;
}

/* Asks whether the sender has stopped the command, which also keeps the connection open. It does not wait for a daemon
 * that stalls or that the command has stopped, because the command's output must still be read. */
static void poll_state(struct job *j)
{
	struct rpc_reply reply;
	int code = 0;

	if (cli_clock_ms() < j->polled_at + STATE_POLL_MS)
		return;
	j->polled_at = cli_clock_ms();
	if (!j->poll_id) /* unlike msg.get, this leaves out the body */
		code = rpc_ask(j->c, "msg.list",
			json_pack("{s:I, s:i}", "before", (json_int_t)j->message.number + 1, "limit", 1),
			&j->poll_id);
	if (!code)
		(void)poll(&(struct pollfd){.fd = rpc_fd(j->c), .events = POLLIN}, 1, STATE_REPLY_MS);
	while (!code && j->poll_id && (code = rpc_next_reply(j->c, &reply)) == 0) {
		if (reply.id == j->poll_id)
			read_state(j, &reply);
		rpc_reply_deinit(&reply);
	}
	if (code && code != CLI_TEMPFAIL) {
		rpc_close(j->c);
		j->poll_id = 0;
	}
}

static void on_tick(void *arg)
{
	struct job *j = arg;

	if (!is_stopping()) {
		poll_state(j);
	} else if (!j->stop_at) {
		j->stop_at = cli_clock_ms() + STOP_GRACE_MS;
		out_note(j->c, "stopping; the handler has %d s to finish", STOP_GRACE_MS / 1000);
	} else if (cli_clock_ms() >= j->stop_at) {
		j->must_stop = true;
	}
}

/* systemd does not set these variables for a unit without User=. */
static void export_user_env(void)
{
	const struct passwd *user = getpwuid(geteuid());

	if (!user)
		return;
	(void)setenv("HOME", user->pw_dir, 0);
	(void)setenv("USER", user->pw_name, 0);
	(void)setenv("LOGNAME", user->pw_name, 0);
	(void)setenv("SHELL", user->pw_shell, 0);
}

static void keepalive_while_reading(void *arg, uint64_t bytes)
{
	struct job *j = arg;

	(void)bytes;
	on_tick(j);
	if (j->must_stop && !j->is_cancelled)
		mask_sigterm(SIG_UNBLOCK); /* the handler has not started, so the next watcher may make an attempt */
}

/* ---- attempts ---- */

static int fail_call(struct job *j, int code, const char *method, const char *reason)
{
	return out_fail(j->c, code, NULL, "%s failed for message %s: %s", method, j->message.id,
		reason[0] ? reason : "p2posd does not respond");
}

/* Waits until the command may start. Returns 0 or the exit code. `start_reply` stays NULL if the command was
 * withdrawn, rejected or marked as read meanwhile. It does not wait for an offline sender. */
static int start_attempt(struct job *j)
{
	bool has_warned = false;

	for (int ms = FILE_POLL_MS_MIN;; ms = ms * 2 < FILE_POLL_MS_MAX ? ms * 2 : FILE_POLL_MS_MAX) {
		json_t *params = json_pack("{s:I, s:s*}", "number", (json_int_t)j->message.number, "late",
			cli_value(j->c, "late"));
		struct view_error error;
		char reason[32];
		int code;

		if (cli_given(j->c, "without-quorum"))
			json_object_set_new(params, "without_quorum", json_true());
		while (handler_is_machine_stopping())
			cli_pause_ms(FILE_POLL_MS_MAX);
		json_decref(j->start_reply);
		j->start_reply = NULL;
		j->start = (struct view_start){0};
		j->poll_id = 0;
		code = rpc_try(j->c, "msg.start", params, 0, &j->start_reply, reason);
		if (code)
			return strcmp(reason, "not_found") == 0 ? 0 : fail_call(j, code, "msg.start", reason);
		if (view_decode_start(j->start_reply, &j->start, &error))
			return reply_fail(j->c, "msg.start", &error);
		j->attempt = (unsigned)j->start.attempt;
		if (j->attempt > 0 || view_is_same(j->start.waits_for, "sender"))
			return 0;
		if (!has_warned && view_is_same(j->start.waits_for, "quorum")) {
			has_warned = true;
			out_note(
				j->c, "message %s waits for quorum (see --without-quorum)", j->message.id);
		}
		if (!has_warned && view_is_same(j->start.waits_for, "clock")) {
			has_warned = true;
			out_note(j->c, "message %s may have expired, and waits because this node's clock may be wrong",
				j->message.id);
		}
		cli_pause_ms(ms);
	}
}

/* Shortens standard output to `max` bytes. The notice is part of the text, so senders of every release show it. */
static void truncate_output(struct buf *out, size_t max)
{
	static const char notice[] = "\n[output truncated: the limit is 1 MiB]\n";

	_Static_assert(MESSAGE_BODY_MAX == 1048576, "the notice names the limit");
	buf_truncate(out, unicode_head(buf_bytes(out), max - strlen(notice)).len);
	(void)buf_put_str(out, notice);
}

/* Shortens standard error to its last `max` bytes or fewer, which start with a notice. */
static void truncate_errors(struct buf *errors, size_t max)
{
	static const char notice[] = "[standard error truncated: this is its end]\n";
	const size_t room = max - strlen(notice);
	struct bytes end = buf_bytes(errors);
	struct buf shorter = BUF_INIT;

	for (size_t len; end.len > room; end = bytes_from(end, len))
		(void)unicode_decode(end, &len);
	(void)buf_put_str(&shorter, notice);
	(void)buf_put(&shorter, end);
	buf_deinit(errors);
	*errors = shorter;
}

/* Makes both outputs fit into one message. After a success, only an admin gets standard error. */
static void limit_output(const struct job *j, int status, struct handler_output *output)
{
	const size_t max = status ? OUTCOME_FAILURE_OUTPUT_MAX : MESSAGE_BODY_MAX;
	size_t room;

	output->is_cut |= output->out.len > max;
	if (output->is_cut)
		truncate_output(&output->out, max);
	room = outcome_errors_room(output->out.len);
	if (!status && !j->message.signed_by)
		buf_reset(&output->errors);
	else if (output->has_dropped_errors || output->errors.len > room)
		truncate_errors(&output->errors, room);
}

static void end_line(struct buf *text)
{
	if (text->len && text->data[text->len - 1] != '\n')
		(void)buf_put_str(text, "\n");
}

/* Returns the handler's exit status, or -1 if it could not be started. */
static int run_command(struct job *j, struct msg_input *input, bool may_retry, struct handler_output *output)
{
	struct handler_opts o = {.command = cli_value(j->c, "exec"), .umask = j->c->caller_umask, .on_tick = on_tick,
		.arg = j, .timeout_ms = j->timeout_ms, .must_stop = &j->must_stop, .cleans_up_failure = may_retry};
	const char *problem = msg_input_prepare(input, &j->message, &j->start.file, j->attempt);
	int status;

	if (j->is_cancelled) {
		(void)buf_put_str(&output->errors, STOPPED_TEXT);
		return HANDLER_STOPPED;
	}
	if (problem) {
		(void)buf_put_str(&output->errors, problem);
		return OUTCOME_NOT_RUN;
	}
	o.input = buf_bytes(&input->body);
	if (j->start.is_late)
		out_note(j->c, "warning: message %s runs after a newer one (see --late)",
			j->message.id);
	status = handler_run(&o, output);
	if (output->has_timed_out) {
		end_line(&output->errors);
		(void)buf_printf(&output->errors, "the handler timed out after %s (--exec-timeout)\n",
			cli_value(j->c, "exec-timeout"));
	}
	/* The signal that stops the watcher may have reached the handler too. */
	if (output->was_stopped || (status == HANDLER_STOPPED && is_stopping())) {
		j->must_stop = true;
		end_line(&output->errors);
		(void)buf_put_str(&output->errors, j->is_cancelled ? STOPPED_TEXT : CUT_SHORT_TEXT);
	}
	return status;
}

/* Returns as run_command() does. A command that has succeeded before is a success, whose result p2posd has lost. */
static int run_attempt(struct job *j, unsigned attempts_max, struct handler_output *output)
{
	struct verifier *v = j->verifier;
	struct msg_input input = {.verifier = v, .copy = {.on_progress = keepalive_while_reading, .arg = j}};
	const char *refusal = v ? verifier_begin(v, j->c, j->message.signed_base64, j->attempt, attempts_max) : NULL;
	int status;

	j->is_refused = refusal != NULL;
	if (refusal) {
		out_note(j->c, "message %s was not run: %s", j->message.id, refusal);
		(void)buf_printf(&output->errors, "not run: %s\n", refusal);
		return v->has_succeeded ? 0 : OUTCOME_NOT_RUN;
	}
	status = run_command(j, &input, j->attempt < attempts_max, output);
	msg_input_deinit(&input);
	return status;
}

static void record_end(const struct job *j, int status)
{
	const char *problem = verifier_finish(j->verifier, status == 0);

	if (problem)
		out_note(j->c, "warning: message %s: %s", j->message.id, problem);
}

static int store_result(struct job *j, const struct outcome *o)
{
	json_t *result = msg_make_result(j->message.json, j->attempt, o);
	const int64_t wait_ms = j->c->wait_ms;
	char reason[32];
	int code;

	msg_save_result(j->c, result);
	j->c->wait_ms = 0; /* a daemon that is down must not delay SIGTERM */
	code = msg_send_result(j->c, result, 0, reason);
	j->c->wait_ms = wait_ms;
	mask_sigterm(SIG_UNBLOCK);
	if (code)
		code = msg_send_result(j->c, result, RESTART_MS, reason);
	json_decref(result);
	return code ? fail_call(j, code, "msg.finish", reason) : 0;
}

static int finish_attempt(struct job *j, int status, bool will_retry, struct handler_output *output)
{
	struct outcome o = {.exit_code = (unsigned)status};

	limit_output(j, status, output);
	o.output = buf_bytes(&output->out);
	o.errors = buf_bytes(&output->errors);
	if (status) {
		o.state = will_retry ? OUTCOME_RETRYING : OUTCOME_FAILED;
		out_note(j->c, "the command %s with status %d; message %s %s",
			output->has_timed_out ? "timed out" : "exited", status, j->message.id,
			j->is_cancelled ? "was stopped by its sender"
			: will_retry    ? "will be retried"
					: "is now a dead letter");
	} else if (output->is_cut) {
		out_note(j->c, "the command's output exceeds the message size limit; the reply was truncated");
	}
	return store_result(j, &o);
}

static void wait_for_backoff(struct job *j)
{
	const int64_t until = cli_clock_ms() + outcome_backoff_ms(j->attempt);

	j->poll_id = 0;
	while (!j->is_cancelled && cli_clock_ms() < until) {
		cli_pause_ms(STATE_POLL_MS);
		poll_state(j);
	}
}

static bool is_reboot(const struct job *j)
{
	return view_is_same(j->message.topic, REBOOT_TOPIC);
}

/* The handler of `node reboot` exits with 0 after a failure, so that no watcher of any release repeats it. */
static bool is_failed_reboot(const struct job *j, struct buf *output)
{
	json_t *reply = is_reboot(j) ? json_loads(buf_cstr(output), 0, NULL) : NULL;
	const bool has_failed = view_read_outcome(reply) == VIEW_FAILED;

	json_decref(reply);
	return has_failed;
}

/* Makes one attempt, and waits for the backoff if another one follows. Returns 0 or our own exit code. */
static int attempt_message(struct job *j, unsigned attempts_max, int *ret_status, bool *ret_will_retry)
{
	struct handler_output output = {.out = BUF_WITH_MAX(MESSAGE_BODY_MAX)};
	bool has_attempt = j->attempt < attempts_max;
	int code = 0, status = OUTCOME_NOT_RUN;

	*ret_will_retry = false;
	if (has_attempt) {
		code = start_attempt(j);
		if (code || !j->start_reply || view_is_same(j->start.waits_for, "sender"))
			return code;
		has_attempt = j->attempt <= attempts_max; /* another watcher may have made one meanwhile */
	}
	if (!has_attempt) {
		(void)buf_put_str(&output.errors, "no attempt is left; the last one was interrupted");
	} else {
		mask_sigterm(SIG_BLOCK);
		status = run_attempt(j, attempts_max, &output);
	}
	if (j->must_stop && !j->is_cancelled && is_reboot(j))
		mask_sigterm(SIG_UNBLOCK); /* that handler's next attempt returns the server to service */
	*ret_will_retry = status > 0 && j->attempt < attempts_max && !j->must_stop && !j->is_refused;
	if (status == 0 && is_failed_reboot(j, &output.out))
		status = CLI_FAILED;
	*ret_status = status;
	if (j->verifier && has_attempt && !j->is_refused && status >= 0 && !*ret_will_retry)
		record_end(j, status);
	code = status < 0 ? out_fail(j->c, CLI_SOFTWARE, "raise the limit on open files: ulimit -n 1024",
		"cannot start the command") : finish_attempt(j, status, *ret_will_retry, &output);
	buf_deinit(&output.out);
	buf_deinit(&output.errors);
	if (!code && *ret_will_retry && !cli_given(j->c, "once"))
		wait_for_backoff(j);
	return code;
}

static bool accepts_only_admins(const struct cli *c)
{
	const char *who;

	for (int n = 0; (who = cli_value_at(c, "from", n)); n++)
		if (strcmp(who, "admins") != 0)
			return false;
	return cli_given(c, "from");
}

/* With --once, a failed attempt is our exit code, and the next run makes the next attempt. If the command waits for
 * its sender, that is added to `postponed`. */
static int run_handler(struct cli *c, const json_t *m, unsigned attempts_max, int64_t timeout_ms, json_t *postponed)
{
	struct job j = {.c = c, .polled_at = cli_clock_ms(), .timeout_ms = timeout_ms};
	const bool once = cli_given(c, "once");
	struct view_error error;
	struct verifier verifier;
	bool will_retry = false;
	int code, status = 0;

	if (view_decode_message(m, &j.message, &error))
		return reply_fail(c, "msg.take", &error);
	if (verifier_init(&verifier, c, cli_value(c, "topic")) && (j.message.signed_by || accepts_only_admins(c)))
		j.verifier = &verifier;
	if (j.verifier && j.message.signed_by && !j.message.signed_base64)
		return out_fail(c, CLI_TEMPFAIL, NULL, "p2posd is too old to pass on a signature; restart it");
	j.attempt = (unsigned)j.message.tries;
	do
		code = attempt_message(&j, attempts_max, &status, &will_retry);
	while (!code && will_retry && !once);
	if (view_is_same(j.start.waits_for, "sender"))
		json_array_append_new(postponed, json_string(j.message.peer_id));
	json_decref(j.start_reply);
	verifier_deinit(&verifier);
	return !code && once && status ? CLI_FAILED : code;
}

static void print_message(struct cli *c, json_t *m)
{
	msg_print(c, m);
	putchar('\n');
}

/* Waits up to WAIT_MS for the oldest unread message. `ret` is NULL if none arrived. Returns 0 or the exit code. */
static int take_message(struct cli *c, json_t *postponed, bool *has_warned, json_t **ret)
{
	json_t *r, *params = json_pack("{s:s*, s:i, s:b}", "topic", cli_value(c, "topic"), "wait_ms", WAIT_MS, "hold", 1),
		   *from = json_array();
	const char *who;
	int code;

	for (int n = 0; (who = cli_value_at(c, "from", n)); n++) {
		json_array_append_new(from, json_string(who));
		if (strcmp(who, "admins") == 0 && !cli_given(c, "exec"))
			json_object_set_new(params, "wait_ms", json_integer(QUORUM_WAIT_MS));
	}
	if (cli_given(c, "without-quorum"))
		json_object_set_new(params, "without_quorum", json_true());
	if (json_array_size(from))
		json_object_set(params, "from", from);
	json_decref(from);
	if (json_array_size(postponed))
		json_object_update_new(
			params, json_pack("{s:O, s:i}", "postpone", postponed, "wait_ms", FILE_POLL_MS_MAX));
	if (cli_given(c, "exec")) /* the command can then be withdrawn until msg.start */
		json_object_set_new(params, "defer_start", json_true());
	code = rpc_call(c, "msg.take", params, TAKE_MS, &r);
	if (code)
		return code;
	if (json_object_get(r, "waits_for") && !*has_warned)
		out_note(c, "a signed command waits for quorum (see --without-quorum)");
	*has_warned = json_object_get(r, "waits_for") != NULL;
	*ret = json_incref(json_array_get(json_object_get(r, "messages"), 0));
	json_decref(r);
	return 0;
}

/* p2posd ignores such a sender while another one is left, because it may have been removed. It may also be a typo. */
static void warn_of_unknown_senders(struct cli *c)
{
	const char *who;

	for (int n = 0; cli_value_at(c, "from", 1) && (who = cli_value_at(c, "from", n)); n++) {
		json_t *r = NULL;
		char reason[32] = "";

		if (strcmp(who, "admins") != 0)
			(void)rpc_try(c, "msg.receivers", json_pack("{s:[s]}", "to", who), 0, &r, reason);
		if (strcmp(reason, "not_found") == 0)
			out_note(c, "warning: --from %s matches no member or contact", who);
		json_decref(r);
	}
}

int msg_read_count(struct cli *c, const char *option, uint64_t max, uint64_t *ret)
{
	const char *value = cli_value(c, option);
	struct bytes text = value ? bytes_str(value) : BYTES_NONE;

	if (value && (!number_parse(text, max, ret) || *ret == 0))
		return out_fail(
			c, CLI_USAGE, NULL, "--%s must be a number from 1 to %llu", option, (unsigned long long)max);
	return 0;
}

static int mark_read(struct cli *c, const json_t *m)
{
	return reply_require(c, "msg.read", json_pack("{s:[s]}", "ids", out_text(m, "id")));
}

static int prepare_verifier(struct cli *c)
{
	const int code = rpc_connect(c);
	struct verifier v;

	if (!code && verifier_init(&v, c, cli_value(c, "topic"))) {
		verifier_record_trust(&v, c);
		private_copy_remove(&(struct private_copy){.state_dir = v.dir});
	}
	return code;
}

int cmd_msg_watch(struct cli *c)
{
	static const char *const exec_options[] = {"result-file", "attempts", "exec-timeout", "late"};
	const bool once = cli_given(c, "once"), executes = cli_given(c, "exec");
	uint64_t attempts = OUTCOME_ATTEMPTS_DEFAULT;
	int code = msg_read_count(c, "attempts", OUTCOME_ATTEMPTS_MAX, &attempts);
	const char *timeout = cli_value(c, "exec-timeout"), *late = cli_value(c, "late");
	int64_t timeout_ms = 0;
	bool is_over = false, has_warned = false;
	json_t *postponed;

	for (size_t i = 0; i < sizeof(exec_options) / sizeof(exec_options[0]); i++)
		if (!code && !executes && cli_given(c, exec_options[i]))
			return out_fail(c, CLI_USAGE, NULL, "--%s requires --exec", exec_options[i]);
	if (!code && timeout && (cli_duration_ms(timeout, &timeout_ms) || timeout_ms < 1 || timeout_ms > TIMEOUT_MS_MAX))
		return out_fail(c, CLI_USAGE, NULL, "--exec-timeout must be between 1ms and 30d, not '%s'", timeout);
	if (!code && late && !command_parse_late_policy(late, &(enum command_late_policy){0}))
		return out_fail(c, CLI_USAGE, NULL, "--late must be run, reject or by-name, not '%s'", late);
	if (!code && executes) {
		open_handler_warn(c);
		export_user_env();
		code = msg_recover_result(c);
	}
	if (!code && executes && accepts_only_admins(c))
		code = prepare_verifier(c);
	if (!code)
		warn_of_unknown_senders(c);
	postponed = json_array();
	while (!code && !is_over) {
		const size_t postponed_count = json_array_size(postponed);
		json_t *m = NULL;

		code = take_message(c, postponed, &has_warned, &m);
		if (m && executes)
			code = run_handler(c, m, (unsigned)attempts, timeout_ms, postponed);
		else if (m && out_line(c, m, print_message))
			code = mark_read(c, m);
		else if (m)
			is_over = true; /* the output has been closed */
		if (json_array_size(postponed) == postponed_count) {
			json_array_clear(postponed); /* those senders may have returned */
			is_over |= once && m;
		}
		json_decref(m);
	}
	json_decref(postponed);
	return code;
}
