/* SPDX-License-Identifier: Apache-2.0 */
/* msg list, show, read, delete, cancel, queue and dead: manage received, sent and queued messages. */
#include <stdio.h>
#include <string.h>

#include "cli/cmd.h"
#include "cli/cmd/messages/msg.h"
#include "cli/messages/verifier.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/document.h"
#include "cli/ui/escape.h"
#include "cli/ui/out.h"
#include "proto/base/jsontext.h"
#include "proto/base/rfc3339.h"
#include "proto/base/text.h"
#include "proto/base/unicode.h"
#include "proto/view/file.h"

#define DELETE_MS      600000
#define DEAD_ROWS      100 /* per request */
#define LINE_BYTES_MAX 60  /* of a message in a table; `msg show` prints all of it */

int msg_body(const json_t *m, struct buf *out)
{
	const json_t *body = json_object_get(m, "body"), *encoded = json_object_get(m, "body_base64");

	if (encoded)
		return text_unbase64(out, bytes_str(json_string_value(encoded)));
	return buf_put(out, bytes_of(json_string_value(body), json_string_length(body)));
}

bool msg_decode(const json_t *m, const char *key, struct buf *out)
{
	const json_t *encoded = json_object_get(m, key);

	return json_string_length(encoded) && text_unbase64(out, bytes_str(json_string_value(encoded))) == 0;
}

json_t *msg_fetch(struct cli *c, const char *id, struct view_message *ret)
{
	json_t *reply = reply_try(c, "msg.get", json_pack("{s:s*}", "id", id));
	struct view_error error;

	if (view_decode_message(json_object_get(reply, "message"), ret, &error) == 0)
		return reply;
	json_decref(reply);
	return NULL;
}

bool msg_fetch_body(struct cli *c, const char *id, struct buf *out)
{
	struct view_message message;
	json_t *reply = msg_fetch(c, id, &message);
	const bool has_body = reply && msg_body(message.json, out) == 0;

	json_decref(reply);
	return has_body;
}

/* Returns the first line of a message, escaped and truncated for a table. */
static const char *first_line(const json_t *m, struct buf *to)
{
	const json_t *text = json_object_get(m, "preview");
	const struct view_file file = view_read_file(m);
	const char *file_name = file.json ? file.name : view_read_message(m).file_name;
	struct bytes all = bytes_of(json_string_value(text), json_string_length(text));
	const uint8_t *end = all.len ? memchr(all.at, '\n', all.len) : NULL;
	struct bytes line = end ? bytes_head(all, (size_t)(end - all.at)) : all;
	char size[32];

	buf_reset(to);
	if (file_name) {
		escape_text(to, bytes_str(file_name), false);
		return buf_cstr(to);
	}
	if (!json_is_string(text)) {
		(void)snprintf(size, sizeof(size), "(%lld bytes)", out_number(m, "size"));
		(void)buf_put_str(to, size);
		return buf_cstr(to);
	}
	line = unicode_head(line, LINE_BYTES_MAX);
	escape_text(to, line, false);
	if ((long long)line.len < out_number(m, "size") && !(end && line.len + 1 == (size_t)out_number(m, "size")))
		(void)buf_put_str(to, "...");
	return buf_cstr(to);
}

static const char *describe_state(const json_t *m, char to[MSG_COMMAND_TEXT_SIZE], struct buf *file_state)
{
	const json_t *file = json_object_get(m, "file");
	const char *command = msg_describe_command(m, to);

	if (json_object_get(m, "delayed"))
		return out_text(m, "delayed");
	if (json_is_string(json_object_get(m, "reason")))
		return json_object_get(m, "clocks_differ") ? "expired (clocks differ)" : out_text(m, "reason");
	if (file)
		return msg_describe_file_state(m, file, file_state);
	return command ? command : out_text(m, "state");
}

/* Calls msg.list or msg.get, and calls it again if the recipients of commands have reported newer states. */
static int fetch_with_states(struct cli *c, const char *method, json_t *take_params, json_t **ret)
{
	int code = rpc_call(c, method, json_incref(take_params), 0, ret);
	json_t *messages = NULL;

	if (!code && json_object_get(*ret, "message"))
		messages = json_pack("[O]", json_object_get(*ret, "message"));
	else if (!code)
		messages = json_incref(json_object_get(*ret, "messages"));
	if (msg_refresh_commands(c, messages, true)) {
		const json_t *shown = json_object_get(*ret, "message");

		if (json_object_get(shown, "unhandled"))
			msg_note_unhandled(c, shown, out_text(shown, "topic"));
		json_decref(*ret);
		code = rpc_call(c, method, json_incref(take_params), 0, ret);
	}
	json_decref(messages);
	json_decref(take_params);
	return code;
}

static void print_list(struct cli *c, json_t *r)
{
	/* A terminal shows the name first and keeps its width for the text. */
	const char *const headings[] = {"NO", "?AGE", "|DIR", "^NODE", "STATE", "?TOPIC", "TEXT",
		c->tty ? NULL : OUT_LAST, NULL};
	const json_t *list = json_object_get(r, "messages"), *m;
	struct buf text = BUF_INIT, file_state = BUF_INIT;
	struct out_table *t;
	size_t i;

	if (!json_array_size(list)) {
		printf("no messages\n");
		return;
	}
	t = out_table_new(c, headings);
	json_array_foreach(list, i, m) {
		char no[24], age[32], who[OUT_WHO_SIZE], last[OUT_WHO_SIZE];
		char state[MSG_COMMAND_TEXT_SIZE];

		(void)snprintf(no, sizeof(no), "%lld", out_number(m, "number"));
		out_table_row(t, (const char *const[]){no, out_age(out_text(m, "created_at"), age),
					 strcmp(out_text(m, "direction"), "out") == 0 ? "to" : "from", out_first(c, m, "peer_id", who),
					 describe_state(m, state, &file_state), out_text(m, "topic"),
					 first_line(m, &text), out_last(c, m, "peer_id", last)});
	}
	out_table_print(t);
	buf_deinit(&text);
	buf_deinit(&file_state);
	if (!json_is_null(json_object_get(r, "next")))
		out_note(c, "to see older messages: --before %lld", out_number(r, "next"));
}

int cmd_msg_list(struct cli *c)
{
	const char *before = cli_value(c, "before"), *limit = cli_value(c, "limit");
	json_t *r, *params = json_pack("{s:s*, s:s*, s:s*, s:s*}", "peer", cli_value(c, "with"), "group", cli_value(c, "group"), "topic", cli_value(c, "topic"), "text",
			   cli_value(c, "text"));
	wall_t since = WALL_ZERO;
	char text[RFC3339_SIZE];
	int code = cli_time(c, "since", &since);

	if (code) {
		json_decref(params);
		return code;
	}
	if (!wall_is_zero(since)) {
		json_object_set_new(params, "since", json_string(rfc3339_text(since, text)));
	}
	if (before)
		json_object_set_new(params, "before", jsontext_from_word(before));
	if (limit)
		json_object_set_new(params, "limit", jsontext_from_word(limit));
	code = fetch_with_states(c, "msg.list", params, &r);
	return code ? code : out_result(c, r, CLI_OK, print_list);
}

static void print_section(const char *heading, struct bytes content)
{
	struct buf text = BUF_INIT;

	escape_text(&text, content, true);
	printf("\n%s%s%s", heading, buf_cstr(&text), text.len && text.data[text.len - 1] == '\n' ? "" : "\n");
	buf_deinit(&text);
}

void msg_print(struct cli *c, const json_t *m)
{
	struct buf body = BUF_INIT;
	char who[OUT_WHO_SIZE], time[32], state[MSG_COMMAND_TEXT_SIZE];
	const char *command = msg_describe_command(m, state);

	printf("%-9s %s\n", strcmp(out_text(m, "direction"), "out") == 0 ? "To" : "From", out_who(c, m, "peer_id", who));
	printf("Created   %s\n", out_time(c, out_text(m, "created_at"), time));
	printf("State     %s", out_text(m, "state"));
	if (!json_is_null(json_object_get(m, "reason")))
		printf(": %s%s", out_text(m, "reason"), json_object_get(m, "clocks_differ") ? MSG_CLOCKS_DIFFER : "");
	if (json_object_get(m, "delayed"))
		printf(": the recipient's queue or disk is full");
	putchar('\n');
	if (command)
		printf("Command   %s\n", command);
	if (json_is_string(json_object_get(m, "delivered_at")))
		printf("Delivered %s\n", out_time(c, out_text(m, "delivered_at"), time));
	if (json_is_string(json_object_get(m, "read_at")))
		printf("Read      %s\n", out_time(c, out_text(m, "read_at"), time));
	if (json_is_string(json_object_get(m, "topic")))
		printf("Topic     %s\n", out_text(m, "topic"));
	if (json_is_string(json_object_get(m, "signed_by")))
		printf("Signed by %s (admin)\n", out_who(c, m, "signed_by", who));
	printf("ID        %s\n", out_text(m, "id"));
	if (json_is_string(json_object_get(m, "in_reply_to")))
		printf("Reply to  %s\n", out_text(m, "in_reply_to"));
	if (msg_body(m, &body))
		buf_reset(&body); /* not expected: the daemon sends valid base64 */
	print_section("", buf_bytes(&body));
	buf_reset(&body);
	/* The body of a failure report already ends with it. */
	if (json_is_string(json_object_get(m, "in_reply_to")) && msg_decode(m, "stderr_base64", &body))
		print_section("Standard error:\n", buf_bytes(&body));
	buf_deinit(&body);
}

static void print_output(const char *heading, const json_t *text)
{
	if (json_string_length(text))
		print_section(heading, bytes_of(json_string_value(text), json_string_length(text)));
}

static void print_message(struct cli *c, json_t *r)
{
	const json_t *result = json_object_get(r, "result");

	msg_print(c, json_object_get(r, "message"));
	if (!result)
		return;
	printf("\nExit code %lld\n", out_number(result, "exit_code"));
	print_output("Output:\n", json_object_get(result, json_object_get(result, "stdout") ? "stdout" : "answer"));
	print_output("Standard error:\n", json_object_get(result, "stderr"));
}

/* A success without output is not always reported, so the last report can be that of an earlier attempt. */
static void add_result(struct cli *c, json_t *r)
{
	const json_t *m = json_object_get(r, "message");
	json_t *result = msg_fetch_result(c, m);

	if (result && (msg_has_outcome(result, "ok") || view_read_command_state(m) != COMMAND_DONE))
		json_object_set(r, "result", result);
	json_decref(result);
}

int cmd_msg_show(struct cli *c)
{
	json_t *r;
	int code = fetch_with_states(c, "msg.get", json_pack("{s:s}", "id", c->argv[0]), &r);

	if (code)
		return code;
	add_result(c, r);
	return out_result(c, r, CLI_OK, print_message);
}

static json_t *list_arguments(const struct cli *c, int from)
{
	json_t *list = json_array();

	for (int i = from; i < c->argc; i++)
		json_array_append_new(list, json_string(c->argv[i]));
	return list;
}

static void print_changed(struct cli *c, json_t *r)
{
	(void)c;
	puts(json_is_true(json_object_get(r, "changed")) ? "done" : "nothing to change");
}

static void print_dead_changed(struct cli *c, json_t *r)
{
	if (!json_is_true(json_object_get(r, "changed")))
		puts("nothing to change: the message is not a dead letter");
	else if (strcmp(c->argv[0], "retry") == 0)
		puts("queued again; it can still fail or be rejected as late, which 'msg show' reports");
	else
		puts("done");
}

static int change_messages(struct cli *c, const char *method, int from, void (*print)(struct cli *c, json_t *r))
{
	return reply_print(c, method, json_pack("{s:o}", "ids", list_arguments(c, from)), print);
}

int cmd_msg_read(struct cli *c)
{
	return change_messages(c, "msg.read", 0, print_changed);
}

static void print_deleted(struct cli *c, json_t *r)
{
	const long long deleted = out_number(r, "deleted"), kept = out_number(r, "kept");

	printf("deleted %lld message%s\n", deleted, deleted == 1 ? "" : "s");
	if (kept)
		printf("kept %lld: %sundelivered, or needed by a file transfer or a command\n", kept,
			cli_given(c, "unread") ? "" : "unread (see --unread), ");
}

int cmd_msg_delete(struct cli *c)
{
	wall_t until = WALL_ZERO;
	char text[RFC3339_SIZE];
	json_t *r, *params;
	int code = cli_time(c, "until", &until);

	if (!code && !c->yes)
		code = out_require_consent(c, "Permanently delete these messages from this node?");
	if (code)
		return code;
	params = json_pack("{s:s, s:s*}", c->argv[0][0] == '%' ? "group" : "peer", c->argv[0], "until",
		cli_given(c, "until") ? rfc3339_text(until, text) : NULL);
	if (cli_given(c, "unread"))
		json_object_set_new(params, "unread", json_true());
	code = rpc_call(c, "msg.delete", params, DELETE_MS, &r);
	return code ? code : out_result(c, r, view_is_deleted(r) ? CLI_OK : CLI_FAILED, print_deleted);
}

static void print_mailboxes(struct cli *c, const json_t *r)
{
	const json_t *mailbox;
	char who[OUT_WHO_SIZE];
	size_t i;

	json_array_foreach(json_object_get(r, "unconfirmed"), i, mailbox)
		printf("%s may still deliver a copy: it is unreachable\n", out_who(c, mailbox, "peer_id", who));
}

static void print_cancelled(struct cli *c, json_t *r)
{
	char who[OUT_WHO_SIZE];

	if (strcmp(out_text(json_object_get(r, "command"), "state"), "withdrawn") == 0) {
		printf("%s: withdrawn; the command has not run and will not run\n", out_who(c, r, "peer_id", who));
		return;
	}
	printf("%s: removed from the queue%s\n", out_who(c, r, "peer_id", who),
		json_is_true(json_object_get(r, "may_have_arrived")) ? ", but it may still arrive or have arrived"
								     : "");
	print_mailboxes(c, r);
}

static void print_recipients(struct cli *c, json_t *r)
{
	char who[OUT_WHO_SIZE];
	const json_t *m;
	size_t i;

	json_array_foreach (json_object_get(r, "recipients"), i, m) {
		printf("%s: %s\n", out_who(c, m, "peer_id", who), out_text(m, "text"));
		print_mailboxes(c, m);
	}
}

static int withdraw_from_recipients(struct cli *c)
{
	json_t *r, *params = json_pack("{s:s, s:b, s:b}", "id", c->argv[0], "all", cli_given(c, "all"), "stop",
		cli_given(c, "stop"));
	int code = rpc_call(c, "msg.withdraw", params, MSG_CANCEL_MS, &r);

	return code ? code : out_result(c, r, view_is_withdrawn(r) ? CLI_OK : CLI_FAILED, print_recipients);
}

int cmd_msg_cancel(struct cli *c)
{
	json_t *r;
	int code;

	if (cli_given(c, "stop") || cli_given(c, "all"))
		return withdraw_from_recipients(c);
	code = rpc_call(c, "msg.cancel", json_pack("{s:s}", "id", c->argv[0]), MSG_CANCEL_MS, &r);
	return code ? code : out_result(c, r, view_is_cancelled(r) ? CLI_OK : CLI_FAILED, print_cancelled);
}

static int list_dead(struct cli *c, int64_t before, json_t **ret)
{
	return rpc_call(c, "msg.list",
		json_pack("{s:b, s:I, s:i}", "dead", 1, "before", (json_int_t)before, "limit", DEAD_ROWS), 0, ret);
}

/* Prints every dead letter in full, as one JSON document per line. */
static int export_dead(struct cli *c)
{
	json_t *r, *one, *m;
	struct view_page page = {0};
	size_t i;
	int code = 0;

	do {
		code = list_dead(c, page.next, &r);
		if (code)
			break;
		page = view_read_page(r);
		json_array_foreach (page.messages, i, m) {
			code = rpc_call(c, "msg.get", json_pack("{s:s}", "id", view_read_message(m).id), 0, &one);
			if (code)
				break;
			if (!document_print(view_unwrap_message(one), JSON_COMPACT))
				code = out_fail(c, CLI_IOERR, NULL, "cannot write to standard output");
			json_decref(one);
		}
		json_decref(r);
	} while (!code && page.next);
	return code;
}

static int drop_page(struct cli *c, const json_t *messages)
{
	json_t *ids = json_array(), *m;
	size_t i;

	json_array_foreach (messages, i, m)
		json_array_append_new(ids, json_string(view_read_message(m).id));
	return reply_require(c, "msg.drop", json_pack("{s:o}", "ids", ids));
}

static void print_dropped(struct cli *c, json_t *r)
{
	const long long count = out_number(r, "dropped");

	(void)c;
	printf("dropped %lld dead letter%s\n", count, count == 1 ? "" : "s");
}

static int drop_all_dead(struct cli *c)
{
	struct view_page page = {0};
	size_t count = 0;
	json_t *r;
	int code = c->yes ? 0 : out_require_consent(c, "Drop all dead letters, so that none can be retried?");

	if (code)
		return code;
	do {
		code = list_dead(c, page.next, &r);
		if (code)
			return code;
		page = view_read_page(r);
		code = drop_page(c, page.messages);
		count += json_array_size(page.messages);
		json_decref(r);
	} while (!code && page.next);
	if (code)
		return code;
	r = json_pack("{s:b, s:I}", "changed", count > 0, "dropped", (json_int_t)count);
	return out_result(c, r, CLI_OK, print_dropped);
}

/* A handler that verifies commands accepts a retry only from its own user, because p2posd could invent one. */
static void allow_retries(struct cli *c)
{
	for (int i = 1; i < c->argc && !c->host; i++) {
		struct view_message m;
		json_t *reply = msg_fetch(c, c->argv[i], &m);
		const bool is_id = strlen(c->argv[i]) == MESSAGE_ID_TEXT_SIZE - 1;

		if (reply)
			verifier_allow_retry(m.topic, is_id ? c->argv[i] : m.id);
		json_decref(reply);
	}
}

int cmd_msg_dead(struct cli *c)
{
	const char *verb = c->argc ? c->argv[0] : "list";
	json_t *r;
	int code;

	if (cli_given(c, "all") && (strcmp(verb, "drop") != 0 || c->argc > 1))
		return out_fail(c, CLI_USAGE, NULL, "--all requires 'drop' without numbers");
	if (cli_given(c, "all"))
		return drop_all_dead(c);
	if (strcmp(verb, "list") == 0) {
		code = rpc_call(c, "msg.list", json_pack("{s:b}", "dead", 1), 0, &r);
		return code ? code : out_result(c, r, CLI_OK, print_list);
	}
	if (strcmp(verb, "export") == 0)
		return export_dead(c);
	if (c->argc < 2 || (strcmp(verb, "retry") != 0 && strcmp(verb, "drop") != 0))
		return out_fail(c, CLI_USAGE,
			"list the undeliverable messages: p2posctl msg dead; show the usage: p2posctl msg dead --help",
			strcmp(verb, "retry") == 0 || strcmp(verb, "drop") == 0
				? "'%s' needs the number of a dead letter"
				: "unknown action '%s'",
			verb);
	if (strcmp(verb, "retry") == 0)
		allow_retries(c);
	return change_messages(c, strcmp(verb, "retry") == 0 ? "msg.retry" : "msg.drop", 1, print_dead_changed);
}

static void print_queue(struct cli *c, json_t *r)
{
	static const char *const headings[] = {"NODE", "REACHED", "WAIT TO GO|OUTBOX", "?BYTES",
		"TO BE READ|UNREAD", "?BYTES", OUT_LAST, NULL};
	const json_t *list = json_object_get(r, "peers"), *p;
	struct out_table *t;
	size_t i;

	if (!json_array_size(list)) {
		printf("no queued messages\n");
		return;
	}
	t = out_table_new(c, headings);
	json_array_foreach(list, i, p) {
		static const char *const keys[] = {"waiting", "waiting_bytes", "unread", "unread_bytes"};
		char n[4][24], who[OUT_WHO_SIZE], last[OUT_WHO_SIZE];

		for (size_t k = 0; k < 4; k++)
			(void)snprintf(n[k], sizeof(n[k]), "%lld", out_number(p, keys[k]));
		out_table_row(t, (const char *const[]){out_first(c, p, "peer_id", who),
					 json_is_true(json_object_get(p, "reached")) ? "yes" : "no", n[0], n[1], n[2], n[3],
					 out_last(c, p, "peer_id", last)});
	}
	out_table_print(t);
	json_array_foreach(list, i, p) {
		char who[OUT_WHO_SIZE];

		if (json_is_true(json_object_get(p, "receiver_full")))
			printf("The queue of %s is full. Delivery resumes when it reads its messages or has room.\n",
				out_who(c, p, "peer_id", who));
		else if (json_is_true(json_object_get(p, "messaging_off")) && out_number(p, "waiting") > 0)
			printf("%s is %s.\n", out_who(c, p, "peer_id", who), msg_explain_wait(p));
	}
}

int cmd_msg_queue(struct cli *c)
{
	return reply_print(c, "msg.queue", NULL, print_queue);
}
