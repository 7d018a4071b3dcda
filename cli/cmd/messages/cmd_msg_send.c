/* SPDX-License-Identifier: Apache-2.0 */
/* msg send: sends a message to one or more recipients, and optionally waits for delivery or replies. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "cli/admin/signer.h"
#include "cli/cmd.h"
#include "cli/cmd/messages/msg.h"
#include "cli/messages/file_upload.h"
#include "cli/query.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/escape.h"
#include "cli/ui/out.h"
#include "proto/base/mem.h"
#include "proto/messages/outcome.h"
#include "proto/view/file.h"
#include "proto/view/peer.h"

#define WAIT_MS_DEFAULT 60000
#define CHECK_MS_FIRST  2000 /* until the recipients of a command are first asked for its state */
#define CHECK_MS        10000

enum goal { GOAL_QUEUED, GOAL_DELIVERED, GOAL_READ, GOAL_REPLY };

struct delivery {
	struct cli *c;
	enum goal goal;
	json_t *result; /* of msg.send; each message gets a `state`, a `reason` and perhaps an `answer`, an `outcome`,
			 * an `exit_code`, a count of `attempts`, a `command`, `stdout` and `stderr` */
	struct view_sent sent; /* borrows from `result` */
	size_t outstanding; /* messages that are still waited for */
	struct file_upload *file; /* NULL without --file */
};

static int read_options(struct cli *c, json_t *params, enum goal *ret_goal)
{
	static const char *const goals[] = {
		[GOAL_DELIVERED] = "delivered", [GOAL_READ] = "read", [GOAL_REPLY] = "reply"};
	const char *life = cli_value(c, "ttl"), *wait = cli_value(c, "wait");
	int64_t ms = 0;

	*ret_goal = GOAL_QUEUED;
	for (enum goal a = GOAL_DELIVERED; wait && a <= GOAL_REPLY; a++)
		if (strcmp(wait, goals[a]) == 0)
			*ret_goal = a;
	if (wait && *ret_goal == GOAL_QUEUED)
		return out_fail(c, CLI_USAGE, "use delivered, read or reply", "--wait: invalid value '%s'", wait);
	if (cli_given(c, "batch") && wait && *ret_goal != GOAL_REPLY)
		return out_fail(c, CLI_USAGE, NULL, "--batch waits for replies and cannot be combined with --wait %s",
			wait);
	if (cli_given(c, "batch"))
		*ret_goal = GOAL_REPLY;
	if (cli_given(c, "file") && (cli_given(c, "type") || !cli_given(c, "topic")))
		return out_fail(c, CLI_USAGE, NULL, "--file requires --topic and cannot be combined with --type");
	if (cli_given(c, "file") && !message_topic_is_valid(bytes_str(cli_value(c, "topic"))))
		return out_fail(c, CLI_USAGE, NULL, "--topic must be 1 to 64 characters from a-z 0-9 . _ -");
	if (cli_given(c, "name") && !cli_given(c, "file"))
		return out_fail(c, CLI_USAGE, NULL, "--name requires --file");
	if (life && (cli_duration_ms(life, &ms) || ms < MESSAGE_LIFE_MS_MIN || ms > MESSAGE_LIFE_MS_MAX))
		return out_fail(c, CLI_USAGE, "use a duration from 1m to 30d", "--ttl: '%s' is out of range", life);
	if (life)
		json_object_set_new(params, "life_s", json_integer(ms / 1000));
	if (cli_given(c, "topic"))
		json_object_set_new(params, "topic", json_string(cli_value(c, "topic")));
	if (cli_given(c, "type"))
		json_object_set_new(params, "type", json_string(cli_value(c, "type")));
	if (cli_given(c, "reply"))
		json_object_set_new(params, "in_reply_to", json_string(cli_value(c, "reply")));
	/* A receipt also asks a handler to report a success without output, and each failed attempt. */
	if (*ret_goal >= GOAL_READ || cli_given(c, "receipt"))
		json_object_set_new(params, "receipt", json_true());
	if (cli_given(c, "lazy"))
		json_object_set_new(params, "lazy", json_true());
	return 0;
}

/* ---- waiting for the result ---- */

static json_t *find_message(struct delivery *s, const char *id)
{
	json_t *m;
	size_t i;

	json_array_foreach (s->sent.messages, i, m)
		if (view_is_same(out_text(m, "id"), id))
			return m;
	return NULL;
}

static bool is_delivered(const json_t *m)
{
	return strcmp(out_text(m, "state"), "delivered") == 0 || strcmp(out_text(m, "state"), "read") == 0;
}

static bool has_failed(const json_t *m)
{
	return strcmp(out_text(m, "state"), "dead") == 0 || msg_has_outcome(m, "failed") ||
	       json_object_get(m, "removed");
}

static bool is_finished(const struct delivery *s, const json_t *m)
{
	const char *state = out_text(m, "state");

	if (has_failed(m))
		return true;
	/* Any other reply may be a progress report from a handler that fails later. */
	if (cli_given(s->c, "batch"))
		return msg_has_outcome(m, "ok");
	return s->goal == GOAL_REPLY  ? json_object_get(m, "answer") && !msg_has_outcome(m, "retrying")
	       : s->goal == GOAL_READ ? strcmp(state, "read") == 0
				      : is_delivered(m);
}

/* Prints one recipient's result at once, while others may still be outstanding. */
static void finish_recipient(struct delivery *s, json_t *m)
{
	s->outstanding--;
	if (is_finished(s, m) && view_read_command_state(m) != COMMAND_WITHDRAWN)
		(void)json_object_del(m, "unhandled");
	if (s->c->json || s->c->quiet || s->c->field)
		return;
	msg_print_answer(s->c, m);
}

static void forget_failed_attempt(json_t *m)
{
	static const char *const keys[] = {"outcome", "exit_code", "attempts", "answer", "stdout", "stderr"};

	for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++)
		(void)json_object_del(m, keys[i]);
}

static void handle_reply(struct delivery *s, json_t *m, const char *id)
{
	struct buf body = BUF_INIT;
	struct view_message reply;
	json_t *r = msg_fetch(s->c, id, &reply);

	if (!r)
		return;
	forget_failed_attempt(m);
	if (view_is_same(reply.type, OUTCOME_REPLY_TYPE))
		json_object_update_new(m, json_pack("{s:s, s:i}", "outcome", "ok", "exit_code", 0));
	if (msg_body(reply.json, &body) == 0)
		json_object_set_new(m, "answer", msg_output_to_json(buf_bytes(&body)));
	else
		json_object_set_new(m, "answer", json_string("(no text)"));
	msg_copy_outputs(m, reply.json);
	if (msg_has_outcome(m, "ok"))
		msg_copy_command(s->c, m);
	json_object_set_new(m, "answer_id", json_string(id));
	/* The reply is part of this command's result, so it counts as read. */
	json_decref(reply_try(s->c, "msg.read", json_pack("{s:[s]}", "ids", id)));
	json_decref(r);
	buf_deinit(&body);
}

static void note_obstacle(struct cli *c, const json_t *report, struct bytes why)
{
	struct buf text = BUF_INIT;
	char who[OUT_WHO_SIZE];

	escape_text(&text, why, false);
	out_note(c, "warning: %s cannot receive a file for now: %s", out_who(c, report, "peer_id", who),
		buf_cstr(&text));
	buf_deinit(&text);
}

static void handle_report(struct delivery *s, const char *report_id)
{
	char id[MESSAGE_ID_TEXT_SIZE];
	struct buf body = BUF_INIT;
	struct outcome o = {0};
	struct view_message reply;
	json_t *m = NULL, *r = msg_fetch(s->c, report_id, &reply);

	if (!r)
		return;
	if (msg_body(reply.json, &body) == 0 && outcome_parse(buf_bytes(&body), &o) == 0)
		m = find_message(s, message_id_text(&o.id, id));
	if (!m && o.state == OUTCOME_RETRYING && o.exit_code == OUTCOME_NOT_RUN && cli_given(s->c, "file"))
		note_obstacle(s->c, reply.json, o.output);
	if (m && !is_finished(s, m) && strcmp(out_text(m, "peer_id"), reply.peer_id) == 0 &&
		(s->goal == GOAL_REPLY || o.state == OUTCOME_FAILED)) {
		json_object_update_new(m, json_pack("{s:s, s:I, s:I, s:o}", "outcome", outcome_state_name(o.state),
			"exit_code", (json_int_t)o.exit_code, "attempts", (json_int_t)o.attempt,
			"answer", msg_output_to_json(o.output)));
		msg_copy_outputs(m, reply.json);
		if (is_finished(s, m)) {
			msg_copy_command(s->c, m);
			finish_recipient(s, m);
		}
	}
	json_decref(r);
	buf_deinit(&body);
}

/* A removed member can still reply if it is also a contact. */
static bool can_reply(struct cli *c, const char *peer)
{
	char reason[32];
	json_t *r;

	if (rpc_try(c, "msg.receivers", json_pack("{s:[s]}", "to", peer), 0, &r, reason))
		return strcmp(reason, "not_found") != 0;
	json_decref(r);
	return true;
}

/* An undelivered message needs nothing here, because it becomes a dead letter. */
static void handle_removal(struct delivery *s, const char *peer)
{
	json_t *m;
	size_t i;

	json_array_foreach (s->sent.messages, i, m) {
		if (strcmp(out_text(m, "peer_id"), peer) != 0 || is_finished(s, m))
			continue;
		if (!is_delivered(m) || can_reply(s->c, peer))
			continue;
		json_object_set_new(m, "removed", json_true());
		json_object_set_new(m, "reason", json_string("the recipient was removed from the cluster"));
		finish_recipient(s, m);
	}
}

static void handle_event(struct delivery *s, const json_t *event)
{
	struct view_delivery_event e;
	struct view_error error;
	bool is_reply;
	json_t *m;

	if (view_decode_delivery_event(event, &e, &error))
		return;
	is_reply = view_is_same(e.type, "msg.received");
	m = find_message(s, is_reply ? e.in_reply_to : e.id);
	for (size_t i = 0; i < json_array_size(e.removed); i++)
		handle_removal(s, json_string_value(json_array_get(e.removed, i)));
	if (is_reply && s->goal >= GOAL_READ && view_is_same(e.topic, OUTCOME_TOPIC))
		handle_report(s, e.id);
	if (!m || is_finished(s, m) || !view_is_same(out_text(m, "peer_id"), e.peer_id))
		return;
	if (is_reply && s->goal == GOAL_REPLY)
		handle_reply(s, m, e.id);
	else if (!is_reply)
		json_object_set_new(m, "state", json_string(strrchr(e.type, '.') + 1));
	if (e.reason)
		json_object_set_new(m, "reason", json_string(e.reason));
	if (is_finished(s, m))
		finish_recipient(s, m);
}

static void refresh_remaining(struct delivery *s)
{
	json_t *open = json_array(), *m;
	size_t i;

	json_array_foreach (s->sent.messages, i, m)
		if (!is_finished(s, m))
			json_array_append_new(open,
				json_pack("{s:s, s:s, s:s, s:s*}", "id", out_text(m, "id"), "direction", "out",
					"state", "delivered", "topic", cli_value(s->c, "topic")));
	(void)msg_refresh_commands(s->c, open, false);
	json_array_foreach (open, i, m) {
		json_t *sent = find_message(s, out_text(m, "id"));

		if (!json_object_get(m, "unhandled")) {
			(void)json_object_del(sent, "unhandled");
		} else if (!json_object_get(sent, "unhandled")) {
			json_object_set_new(sent, "unhandled", json_true());
			msg_note_unhandled(s->c, sent, cli_value(s->c, "topic"));
		}
	}
	json_decref(open);
}

/* No event reports a missing handler, or a command that was stopped between two attempts. */
static void check_remaining(struct delivery *s)
{
	const int64_t wait_ms = s->c->wait_ms;
	json_t *m;
	size_t i;

	s->c->wait_ms = 0; /* only resume_waiting() may reconnect, because it subscribes again */
	refresh_remaining(s);
	json_array_foreach (s->sent.messages, i, m) {
		if (rpc_fd(s->c) < 0 || is_finished(s, m) || !msg_has_outcome(m, "retrying"))
			continue;
		msg_copy_command(s->c, m);
		if (view_read_command_state(m) != COMMAND_STOPPED)
			continue;
		json_object_update_new(m, json_pack("{s:s, s:s}", "outcome", "failed", "reason", "cancelled"));
		finish_recipient(s, m);
	}
	s->c->wait_ms = wait_ms;
}

static json_t *explain_timeout(const struct delivery *s, const json_t *m)
{
	char text[MSG_COMMAND_TEXT_SIZE];
	const char *command = msg_describe_command(m, text);
	const char *missing = s->goal == GOAL_REPLY ? "no reply yet" : "not read yet";

	if (json_object_get(m, "answer"))
		missing = "no result yet";
	return command ? json_sprintf("%s; the command's state is %s", missing, command) : json_string(missing);
}

/* The user takes the failure for final, so a command must not start later. Returns the recipients of msg.withdraw. */
static json_t *withdraw_remaining(struct delivery *s)
{
	json_t *r = NULL;
	char reason[32];

	if (s->outstanding == 0 || s->goal != GOAL_REPLY || !cli_given(s->c, "topic"))
		return NULL;
	if (!command_is_topic(bytes_str(cli_value(s->c, "topic"))))
		return NULL;
	s->c->timeout_ms = 0; /* --timeout has passed and must not cut this short; no further batch follows */
	if (rpc_try(s->c, "msg.withdraw",
		    json_pack("{s:s, s:b}", "id", view_read_sent_id(json_array_get(s->sent.messages, 0)), "all", 1),
		    MSG_CANCEL_MS, &r, reason))
		out_note(s->c, "warning: the command could not be withdrawn (%s), so it may still run", reason);
	return r;
}

/* After the timeout, reports the current state of each message that is still outstanding. */
static void finish_remaining(struct delivery *s)
{
	json_t *m, *queues = NULL, *withdrawal;
	size_t i;

	if (s->outstanding > 0)
		queues = reply_try(s->c, "msg.queue", NULL); /* it only improves the explanations */
	refresh_remaining(s);
	withdrawal = withdraw_remaining(s);
	json_array_foreach (s->sent.messages, i, m) {
		const char *cause =
			is_delivered(m) ? "no result in time" : msg_explain_delay(queues, view_read_peer(m).id);
		const char *effect = view_find_withdrawal_text(withdrawal, view_read_sent_id(m));
		bool is_queued;

		if (is_finished(s, m))
			continue;
		is_queued = msg_update_state(s->c, m, queues);
		if (!is_queued && !is_finished(s, m) && !msg_has_outcome(m, "retrying"))
			json_object_set_new(m, "reason", explain_timeout(s, m));
		if (has_failed(m) && effect)
			json_object_set_new(m, "reason", json_sprintf("%s; %s", cause, effect));
		finish_recipient(s, m);
		if (is_queued || strcmp(out_text(json_object_get(m, "command"), "state"), "waiting") == 0)
			out_note(s->c, "to withdraw it: p2posctl msg cancel %s", out_text(m, "id"));
		else if (view_read_command_state(m) == COMMAND_RUNNING)
			out_note(s->c,
				"later commands with this topic wait for it; to stop it: p2posctl msg cancel %s --stop",
				out_text(m, "id"));
	}
	json_decref(withdrawal);
	json_decref(queues);
}

static int subscribe(struct cli *c)
{
	return reply_require(c, "events.subscribe",
		json_pack("{s:[s,s,s,s,s,s*]}", "types", "msg.received", "msg.delivered", "msg.read", "msg.dead",
			"membership", cli_given(c, "file") ? "file.progress" : NULL));
}

/* A command to all nodes can restart the sender's own daemon. */
static int resume_waiting(struct delivery *s, int64_t until)
{
	json_t *queues = NULL, *m, *e;
	char reason[32];
	size_t i, k;
	int code;

	rpc_close(s->c);
	(void)msg_call_across_restart(s->c, "msg.queue", NULL, until, &queues, reason);
	json_decref(queues);
	code = subscribe(s->c); /* this reports a daemon that has not returned */
	json_array_foreach (s->sent.messages, i, m) {
		json_t *missed = code || is_finished(s, m) ? NULL : msg_list_missed_events(s->c, m);

		json_array_foreach (missed, k, e)
			handle_event(s, e);
		json_decref(missed);
	}
	return code;
}

/* Returns true if an outstanding recipient has more of --file than ever before. A download that fails again and again
 * also causes events, and must not prolong the wait. `most` has the highest byte count of each recipient. */
static bool record_progress(const struct delivery *s, const json_t *event, uint64_t *most)
{
	const struct view_progress p = view_read_progress(event);
	char root[FILE_HASH_TEXT_SIZE];
	json_t *m;
	size_t i;

	if (!s->file || strcmp(p.root, file_hash_text(&s->file->offer.root, root)) != 0)
		return false;
	json_array_foreach (s->sent.messages, i, m)
		if (view_is_same(view_read_peer(m).id, p.peer_id) && !is_finished(s, m) && p.stored > most[i]) {
			most[i] = p.stored;
			return true;
		}
	return false;
}

static volatile sig_atomic_t caught_signal, waiting_fd = -1;

/* Ends the wait like a timeout. Only a second Ctrl-C ends the process: timeout(1) and a hangup can signal twice. */
static void on_interrupt(int signum)
{
	caught_signal = signum;
	if (signum == SIGINT)
		(void)signal(signum, SIG_DFL);
	(void)shutdown(waiting_fd, SHUT_RDWR);
}

static void catch_signals(void)
{
	static const int signals[] = {SIGINT, SIGTERM, SIGHUP};
	struct sigaction old;

	for (size_t i = 0; i < sizeof(signals) / sizeof(signals[0]); i++)
		if (sigaction(signals[i], NULL, &old) == 0 && old.sa_handler != SIG_IGN)
			(void)signal(signals[i], on_interrupt);
}

static int wait_for_recipients(struct delivery *s)
{
	int64_t until = rpc_get_deadline_ms(s->c, WAIT_MS_DEFAULT);
	int64_t check_at = s->goal >= GOAL_READ ? cli_clock_ms() + CHECK_MS_FIRST : INT64_MAX;
	size_t i, succeeded = 0;
	uint64_t *progress = xcalloc(json_array_size(s->sent.messages) + 1, sizeof(*progress));
	json_t *e, *m;
	int code = 0;

	s->outstanding = json_array_size(s->sent.messages);
	while (!code && s->outstanding > 0 && cli_clock_ms() < until && !caught_signal) {
		const int64_t wait_ms = (check_at < until ? check_at : until) - cli_clock_ms();

		waiting_fd = rpc_fd(s->c);
		code = waiting_fd < 0 ? CLI_UNAVAILABLE : rpc_poll_event(s->c, wait_ms > 0 ? wait_ms : 1, &e);
		waiting_fd = -1;
		if (caught_signal && code) {
			code = 0;
		} else if (code == CLI_TEMPFAIL && check_at < until) {
			check_remaining(s);
			check_at = cli_clock_ms() + CHECK_MS;
			code = 0;
		} else if (code == CLI_UNAVAILABLE) {
			code = resume_waiting(s, until);
		} else if (!code) {
			if (!s->c->has_timeout && record_progress(s, e, progress))
				until = cli_clock_ms() + WAIT_MS_DEFAULT;
			handle_event(s, e);
			json_decref(e);
		}
	}
	free(progress);
	if (caught_signal)
		rpc_close(s->c);
	if (code && code != CLI_TEMPFAIL)
		return code;
	finish_remaining(s);
	if (s->goal == GOAL_DELIVERED && cli_given(s->c, "topic"))
		msg_report_rejections(s->c, s->sent.messages);
	json_array_foreach (s->sent.messages, i, m)
		succeeded += is_finished(s, m) && !has_failed(m);
	return succeeded == i && json_array_size(s->sent.failed) == 0 ? CLI_OK : CLI_FAILED;
}

/* ---- the command ---- */

static void print_queued(struct cli *c, json_t *r)
{
	const json_t *list = json_object_get(r, "messages"), *failed = json_object_get(r, "failed"), *m;
	char who[OUT_WHO_SIZE];
	size_t i;

	if (!cli_given(c, "wait") && !cli_given(c, "batch"))
		json_array_foreach(list, i, m)
			printf("queued for %s: %s\n", out_who(c, m, "peer_id", who), out_text(m, "id"));
	json_array_foreach(failed, i, m)
		printf("NOT queued for %s: %s\n", out_who(c, m, "peer_id", who), out_text(m, "reason"));
	json_array_foreach(json_object_get(r, "skipped"), i, m)
		printf("%s: skipped: an earlier batch did not succeed\n", out_who(c, m, "peer_id", who));
}

/* Sends the message to the recipients in `params`, and waits as --wait says. `admin` may be NULL. */
static int send_and_wait(struct delivery *s, json_t *params, const struct admin *admin)
{
	int code = admin ? msg_send_signed(s->c, params, admin, &s->result)
			 : rpc_call(s->c, "msg.send", json_incref(params), 0, &s->result);
	struct view_error error;

	if (code)
		return code;
	if (view_decode_sent(s->result, &s->sent, &error)) {
		json_decref(s->result);
		s->result = NULL;
		return reply_fail(s->c, admin ? "msg.submit" : "msg.send", &error);
	}
	if (s->goal == GOAL_REPLY && cli_given(s->c, "topic"))
		catch_signals();
	if (s->goal != GOAL_QUEUED)
		return wait_for_recipients(s);
	return json_array_size(s->sent.failed) ? CLI_FAILED : CLI_OK;
}

/* Offers --file to the recipients in `params`, and makes the offer the body of the command. An admin's signature then
 * covers the file's hash. */
static int attach_file(struct delivery *s, json_t *params)
{
	json_t *to = json_object_get(params, "to"), *life = json_object_get(params, "life_s");
	struct buf body = BUF_INIT;
	int code = msg_offer_file(s->c, s->file, to, life, &caught_signal);

	if (code)
		return code;
	(void)file_offer_print(&body, &s->file->offer);
	json_object_set_new(params, "type", json_string(OUTCOME_FILE_TYPE));
	code = msg_put_body(s->c, params, buf_bytes(&body));
	buf_deinit(&body);
	return code;
}

/* A batch starts when all nodes of the previous one have succeeded. Only then are its nodes offered the file. */
static int send_in_batches(struct delivery *s, json_t *params, const struct admin *admin, size_t size)
{
	json_t *who, *peers, *peer, *failed;
	struct view_receivers all;
	size_t next;
	int code = query_receivers(s->c, json_pack("{s:O}", "to", json_object_get(params, "to")), &who, &all);

	if (code)
		return code;
	peers = json_array();
	s->result = json_pack("{s:[], s:[], s:[]}", "messages", "failed", "skipped");
	failed = json_object_get(s->result, "failed");
	json_array_extend(failed, all.left_out);
	/* A batch names no group, so participants would deny it. As in msg.send, a group leaves out the sender. */
	json_array_foreach (all.peers, next, peer)
		if (view_read_recipient(peer).is_participant)
			json_array_append_new(
				failed, json_pack("{s:s, s:s*, s:s}", "peer_id", view_read_peer(peer).id, "name",
						view_read_peer(peer).name, "reason", "not_a_contact"));
		else if (admin || !all.group || strcmp(view_read_peer(peer).id, all.self_id) != 0)
			json_array_append(peers, peer);
	json_decref(who);
	for (next = 0; next < json_array_size(peers) && !code && !caught_signal;) {
		struct delivery batch = {.c = s->c, .goal = s->goal, .file = s->file};
		json_t *to = json_array();

		while (json_array_size(to) < size && next < json_array_size(peers))
			json_array_append_new(to, json_string(view_read_peer(json_array_get(peers, next++)).id));
		json_object_set_new(params, "to", to);
		code = s->file ? attach_file(s, params) : 0;
		if (!code && caught_signal) { /* during the upload, so this batch must not start */
			next -= json_array_size(to);
			break;
		}
		if (!code)
			code = send_and_wait(&batch, params, admin);
		if (!batch.result) { /* the error was printed, and is the only document of --json */
			json_decref(s->result);
			s->result = NULL;
			break;
		}
		json_array_extend(json_object_get(s->result, "messages"), batch.sent.messages);
		json_array_extend(json_object_get(s->result, "failed"), batch.sent.failed);
		json_decref(batch.result);
	}
	while (s->result && next < json_array_size(peers))
		json_array_append(json_object_get(s->result, "skipped"), json_array_get(peers, next++));
	json_decref(peers);
	return !code && json_array_size(failed) ? CLI_FAILED : code;
}

static int build_params(struct delivery *s, json_t *params)
{
	struct cli *c = s->c;
	struct buf body = BUF_WITH_MAX(MESSAGE_BODY_MAX);
	json_t *to = json_array();
	int receivers = c->argc, code = cli_given(c, "file") ? 0 : msg_read_body(c, &body, &receivers);

	for (int i = 0; i < receivers; i++)
		json_array_append_new(to, json_string(c->argv[i]));
	json_object_set_new(params, "to", to);
	if (!code && !s->file)
		code = msg_put_body(c, params, buf_bytes(&body));
	else if (!code && !cli_given(c, "batch"))
		code = attach_file(s, params);
	buf_deinit(&body);
	return code;
}

int cmd_msg_send(struct cli *c)
{
	json_t *params = json_object();
	struct file_upload file = {.fd = -1};
	struct delivery s = {.c = c, .file = cli_given(c, "file") ? &file : NULL};
	struct admin key, *admin = NULL;
	uint64_t batch = 0;
	int code = read_options(c, params, &s.goal);

	if (!code)
		code = msg_read_count(c, "batch", CLI_ARGS_MAX, &batch);
	if (!code && cli_given(c, "admin-key")) {
		code = admin_read(c, NULL, &key);
		admin = code ? NULL : &key;
	}
	if (!code && admin && !cli_given(c, "topic"))
		out_note(c, "warning: without --topic, no handler unit runs this message");
	if (!code && !admin && view_is_same(cli_value(c, "topic"), "shell"))
		out_note(c, "warning: p2pos-shell rejects a command without --admin-key");
	if (!code && s.goal != GOAL_QUEUED && s.file) /* the offer can cause events at once */
		code = subscribe(c);
	if (!code)
		code = build_params(&s, params);
	if (!code && s.goal != GOAL_QUEUED && !s.file) /* while a body is typed, events would pile up */
		code = subscribe(c);
	if (!code)
		code = batch ? send_in_batches(&s, params, admin, (size_t)batch) : send_and_wait(&s, params, admin);
	if (admin)
		admin_deinit(admin);
	file_upload_deinit(&file);
	json_decref(params);
	if (s.result)
		code = out_result(c, s.result, code, print_queued);
	if (caught_signal && fflush(stdout) == 0 && signal(caught_signal, SIG_DFL) != SIG_ERR)
		(void)raise(caught_signal); /* so that a calling script ends too */
	return caught_signal ? CLI_FAILED : code;
}
