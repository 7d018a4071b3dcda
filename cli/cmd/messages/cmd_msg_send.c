/* SPDX-License-Identifier: Apache-2.0 */
/* msg send: sends a message to one or more recipients, and optionally waits for delivery or replies. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/admin/signer.h"
#include "cli/cmd.h"
#include "cli/cmd/messages/msg.h"
#include "cli/local/secret.h"
#include "cli/messages/file_upload.h"
#include "cli/query.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "proto/base/err.h"
#include "proto/base/text.h"
#include "proto/messages/outcome.h"
#include "proto/view/file.h"
#include "proto/view/peer.h"

#define WAIT_MS_DEFAULT 60000
#define CHECK_MS_FIRST  2000 /* until the recipients of a command are first asked for its state */
#define CHECK_MS        10000
/* a longer text is sent in base64, because JSON escapes could exceed the line limit of the socket */
#define PLAIN_MAX (200 * 1024)

enum goal { GOAL_QUEUED, GOAL_DELIVERED, GOAL_READ, GOAL_REPLY };

struct delivery {
	struct cli *c;
	enum goal goal;
	json_t *result; /* of msg.send; each message gets a `state`, a `reason` and perhaps an `answer`, an `outcome`,
			 * an `exit_code`, a count of `attempts`, a `command`, `stdout` and `stderr` */
	struct view_sent sent; /* borrows from `result` */
	size_t outstanding; /* messages that are still waited for */
};

int msg_put_body(struct cli *c, json_t *params, struct bytes body)
{
	struct buf encoded = BUF_INIT;

	if (body.len > MESSAGE_BODY_MAX)
		return out_fail(c, CLI_DATAERR, NULL, "the message is too large: %zu bytes, and the limit is %d",
			body.len, MESSAGE_BODY_MAX);
	if (body.len <= PLAIN_MAX && text_is_utf8(body) && !(body.len && memchr(body.at, '\0', body.len))) {
		json_object_set_new(params, "body", json_stringn((const char *)body.at, body.len));
		return 0;
	}
	(void)text_base64(&encoded, body); /* the buffer is unlimited, so this cannot fail */
	json_object_set_new(params, "body_base64", json_stringn((const char *)encoded.data, encoded.len));
	buf_deinit(&encoded);
	return 0;
}

/* The text is the last argument. "-" or no text means standard input, and "@FILE" means a file. */
static int read_body(struct cli *c, struct buf *out, int *ret_receivers)
{
	const char *last = c->argv[c->argc - 1];

	*ret_receivers = c->argc > 1 ? c->argc - 1 : 1;
	if (c->argc == 1 && isatty(STDIN_FILENO))
		return out_fail(c, CLI_USAGE, "p2posctl msg send ID \"the disk is full\"", "no message text was given");
	if (c->argc == 1 || strcmp(last, "-") == 0)
		return secret_read_bytes(c, "the message", "-", SECRET_MARKED, out);
	if (last[0] == '@')
		return secret_read_bytes(c, "the message", last, SECRET_MARKED, out);
	return buf_put_str(out, last) ? out_fail(c, CLI_DATAERR, NULL, "the message is too long") : 0;
}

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

/* ---- admin signatures, made here so that the key never reaches the daemon ---- */

/* Builds the message that the parameters of msg.send describe. */
static struct message build_message(const json_t *params, struct buf *body)
{
	const json_t *text = json_object_get(params, "body"), *encoded = json_object_get(params, "body_base64"),
		     *life = json_object_get(params, "life_s"), *reply = json_object_get(params, "in_reply_to");
	struct message m = {.created_ms = wall_to_ms(cli_now()),
		.wants_receipt = json_is_true(json_object_get(params, "receipt"))};

	if (encoded)
		/* encoded by msg_put_body(), so it is valid */
		(void)text_unbase64(body, bytes_str(json_string_value(encoded)));
	m.body = encoded ? buf_bytes(body) : bytes_of(json_string_value(text), json_string_length(text));
	if (json_object_get(params, "topic"))
		m.topic = bytes_str(json_string_value(json_object_get(params, "topic")));
	if (json_object_get(params, "type"))
		m.type = bytes_str(json_string_value(json_object_get(params, "type")));
	m.is_reply = reply && message_id_parse(bytes_str(json_string_value(reply)), &m.in_reply_to) == 0;
	m.expires_ms = m.created_ms + (life ? json_integer_value(life) * 1000 : MESSAGE_LIFE_MS_DEFAULT);
	return m;
}

/* Returns the recent file transfers if the message may be the name of a file, and otherwise NULL. */
static json_t *list_files_for(struct cli *c, const struct message *m)
{
	if (!m->topic.len || m->type.len || !file_name_is_safe(text_trim(m->body)))
		return NULL;
	return reply_try(c, "file.list", NULL);
}

/* If the message names a file that was sent to `peer`, its type gets the hash of the last such file. The recipient
 * then cannot mistake an older file for it, even if the last offer never arrives. */
static struct bytes pin_file(const json_t *files, const char *peer, struct bytes body, char to[MESSAGE_TYPE_MAX + 1])
{
	const json_t *offers = view_read_page(files).messages;

	for (size_t i = 0; i < json_array_size(offers); i++) {
		const struct view_message m = view_read_message(json_array_get(offers, i));
		const struct view_file file = view_read_file(m.json);
		char name[FILE_NAME_MAX + 1];
		struct file_offer offer = {0};

		(void)text_copy(offer.name, sizeof(offer.name), bytes_str(file.name));
		(void)file_kind_parse(bytes_str(file.kind), &offer.attributes.kind);
		if (!m.is_sent || strcmp(m.peer_id, peer) != 0 ||
			!file_name_fits_kind(offer.name, offer.attributes.kind) ||
			!bytes_eq(bytes_str(file_offer_inbox_name(&offer, name)), text_trim(body)))
			continue;
		(void)snprintf(to, MESSAGE_TYPE_MAX + 1, OUTCOME_PIN_TYPE "%.64s", m.preview ? m.preview : "-");
		return bytes_str(to);
	}
	return BYTES_NONE;
}

/* Appends one signed message per recipient to `list`, in base64. */
static int sign_all(
	struct cli *c, const struct view_receivers *who, struct message *m, const struct admin *a, json_t *list)
{
	json_t *files = list_files_for(c, m);
	char type[MESSAGE_TYPE_MAX + 1];
	const json_t *peer;
	struct buf raw = BUF_INIT, text = BUF_INIT;
	struct signature sig;
	size_t i;
	int code = 0, err = peer_id_parse(bytes_str(who->self_id), &m->from);

	m->has_group = who->group && message_id_parse(bytes_str(who->group), &m->group) == 0;
	json_array_foreach (who->peers, i, peer) {
		buf_reset(&raw);
		buf_reset(&text);
		message_id_make(&m->id, m->created_ms, c->rng);
		if (files)
			m->type = pin_file(files, view_read_peer(peer).id, m->body, type);
		if (!err)
			err = peer_id_parse(bytes_str(view_read_peer(peer).id), &m->to);
		if (!err)
			err = message_encode(&raw, m);
		if (err)
			break;
		message_signed_text(&text, buf_bytes(&raw));
		code = signer_sign(c, a, buf_bytes(&text), &sig);
		if (!code)
			err = message_attach_signature(&raw, &sig, &a->proof);
		if (code || err)
			break;
		buf_reset(&text);
		(void)text_base64(&text, buf_bytes(&raw)); /* the buffer is unlimited, so this cannot fail */
		json_array_append_new(list, json_string(buf_cstr(&text)));
	}
	if (files)
		m->type = BYTES_NONE; /* it pointed into `type` */
	json_decref(files);
	buf_deinit(&raw);
	buf_deinit(&text);
	return err ? out_fail(c, CLI_USAGE,
		"a topic has 1 to 64 characters from a-z 0-9 . _ -; a media type looks like text/plain",
			     "cannot create the message: %s", err_text(err))
		   : code;
}

int msg_send_signed(struct cli *c, const json_t *params, const struct admin *a, json_t **ret)
{
	json_t *who = NULL, *list = json_array();
	struct buf body = BUF_INIT;
	struct message m = build_message(params, &body);
	struct view_receivers all;
	int code = query_receivers(c, json_pack("{s:O}", "to", json_object_get(params, "to")), &who, &all);

	if (!code)
		code = sign_all(c, &all, &m, a, list);
	if (!code)
		code = rpc_call(c, "msg.submit", json_pack("{s:O}", "messages", list), 0, ret);
	if (!code)
		json_array_extend(json_object_get(*ret, "failed"), all.left_out);
	buf_deinit(&body);
	json_decref(who);
	json_decref(list);
	return code;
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
	if (is_finished(s, m))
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

/* After the timeout, reports the current state of each message that is still outstanding. */
static void finish_remaining(struct delivery *s)
{
	json_t *m, *queues = NULL;
	size_t i;

	if (s->outstanding > 0)
		queues = reply_try(s->c, "msg.queue", NULL); /* it only improves the explanations */
	refresh_remaining(s);
	json_array_foreach (s->sent.messages, i, m) {
		bool is_queued;

		if (is_finished(s, m))
			continue;
		is_queued = msg_update_state(s->c, m, queues);
		if (!is_queued && !is_finished(s, m) && !msg_has_outcome(m, "retrying"))
			json_object_set_new(m, "reason", explain_timeout(s, m));
		finish_recipient(s, m);
		if (is_queued || strcmp(out_text(json_object_get(m, "command"), "state"), "waiting") == 0)
			out_note(s->c, "to withdraw it: p2posctl msg cancel %s", out_text(m, "id"));
	}
	json_decref(queues);
}

static int subscribe(struct cli *c)
{
	return reply_require(c, "events.subscribe",
		json_pack("{s:[s,s,s,s,s]}", "types", "msg.received", "msg.delivered", "msg.read", "msg.dead",
			"membership"));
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

static int wait_for_recipients(struct delivery *s)
{
	int64_t until = rpc_get_deadline_ms(s->c, WAIT_MS_DEFAULT);
	int64_t check_at = s->goal >= GOAL_READ ? cli_clock_ms() + CHECK_MS_FIRST : until;
	size_t i, succeeded = 0;
	json_t *e, *m;
	int code = 0;

	s->outstanding = json_array_size(s->sent.messages);
	while (!code && s->outstanding > 0 && cli_clock_ms() < until) {
		const int64_t wait_ms = (check_at < until ? check_at : until) - cli_clock_ms();

		code = rpc_fd(s->c) < 0 ? CLI_UNAVAILABLE : rpc_poll_event(s->c, wait_ms > 0 ? wait_ms : 1, &e);
		if (code == CLI_TEMPFAIL && check_at < until) {
			check_remaining(s);
			check_at = cli_clock_ms() + CHECK_MS;
			code = 0;
		} else if (code == CLI_UNAVAILABLE) {
			code = resume_waiting(s, until);
		} else if (!code) {
			handle_event(s, e);
			json_decref(e);
		}
	}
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
	if (s->goal != GOAL_QUEUED)
		return wait_for_recipients(s);
	return json_array_size(s->sent.failed) ? CLI_FAILED : CLI_OK;
}

/* A batch starts when all nodes of the previous one have succeeded. */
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
	for (next = 0; next < json_array_size(peers) && !code;) {
		struct delivery batch = {.c = s->c, .goal = s->goal};
		json_t *to = json_array();

		while (json_array_size(to) < size && next < json_array_size(peers))
			json_array_append_new(to, json_string(view_read_peer(json_array_get(peers, next++)).id));
		json_object_set_new(params, "to", to);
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

/* Offers --file to all recipients, and makes the offer the body of the command. An admin's signature then covers
 * the file's hash. */
static int attach_file(struct cli *c, json_t *params, struct buf *body)
{
	json_t *to = json_object_get(params, "to"), *life = json_object_get(params, "life_s"), *offering, *r;
	struct file_offer offer;
	int code;

	if (!message_topic_is_valid(bytes_str(cli_value(c, "topic"))))
		return out_fail(c, CLI_USAGE, NULL, "--topic must be 1 to 64 characters from a-z 0-9 . _ -");
	code = reply_require(c, "msg.receivers", json_pack("{s:O}", "to", to));
	if (code)
		return code;
	code = file_upload(c, cli_value(c, "file"), cli_value(c, "name"), &offer, &offering);
	if (code)
		return code;
	json_object_update_new(offering, json_pack("{s:O, s:O*}", "to", to, "life_s", life));
	code = rpc_call(c, "file.send", offering, FILE_UPLOAD_KEEP_MS, &r);
	if (code)
		return code;
	json_decref(r); /* a recipient that did not get the offer reports that as the command's failure */
	(void)file_offer_print(body, &offer);
	json_object_set_new(params, "type", json_string(OUTCOME_FILE_TYPE));
	return 0;
}

static int build_params(struct delivery *s, json_t *params)
{
	struct cli *c = s->c;
	struct buf body = BUF_WITH_MAX(MESSAGE_BODY_MAX + 1);
	json_t *to = json_array();
	int receivers = c->argc, code = cli_given(c, "file") ? 0 : read_body(c, &body, &receivers);

	for (int i = 0; i < receivers; i++)
		json_array_append_new(to, json_string(c->argv[i]));
	json_object_set_new(params, "to", to);
	if (!code && cli_given(c, "file"))
		code = attach_file(c, params, &body);
	if (!code)
		code = msg_put_body(c, params, buf_bytes(&body));
	buf_deinit(&body);
	return code;
}

int cmd_msg_send(struct cli *c)
{
	json_t *params = json_object();
	struct delivery s = {.c = c};
	struct admin key, *admin = NULL;
	uint64_t batch = 0;
	int code = read_options(c, params, &s.goal);

	if (!code)
		code = msg_read_count(c, "batch", CLI_ARGS_MAX, &batch);
	if (!code && cli_given(c, "admin-key")) {
		code = admin_read(c, NULL, &key);
		admin = code ? NULL : &key;
	}
	if (!code)
		code = build_params(&s, params);
	if (!code && s.goal != GOAL_QUEUED)
		code = subscribe(c);
	if (!code)
		code = batch ? send_in_batches(&s, params, admin, (size_t)batch) : send_and_wait(&s, params, admin);
	if (admin)
		admin_deinit(admin);
	json_decref(params);
	return s.result ? out_result(c, s.result, code, print_queued) : code;
}
