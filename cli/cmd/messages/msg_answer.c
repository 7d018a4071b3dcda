/* SPDX-License-Identifier: Apache-2.0 */
/* msg_answer.c: collects and prints one recipient's answer to `msg send --wait`. */
#include <stdio.h>
#include <string.h>

#include "cli/cmd/messages/msg.h"
#include "cli/ui/escape.h"
#include "cli/ui/out.h"
#include "proto/base/text.h"
#include "proto/messages/outcome.h"

bool msg_has_outcome(const json_t *m, const char *outcome)
{
	return strcmp(out_text(m, "outcome"), outcome) == 0;
}

static void put_escaped(struct buf *out, const json_t *text)
{
	escape_text(out, bytes_of(json_string_value(text), json_string_length(text)), true);
}

static void trim_newlines(struct buf *out)
{
	while (out->len && out->data[out->len - 1] == '\n')
		buf_truncate(out, out->len - 1);
}

static void describe_result(const json_t *m, struct buf *out)
{
	const json_t *answer = json_object_get(m, "answer");
	const long long attempts = out_number(m, "attempts");
	const bool is_ok = msg_has_outcome(m, "ok");
	const char *separator = "";

	if (msg_has_outcome(m, "failed") && attempts == 0)
		(void)buf_put_str(out, "FAILED: not run");
	else if (msg_has_outcome(m, "failed") || msg_has_outcome(m, "retrying"))
		(void)buf_printf(out, "FAILED: exit code %lld after %lld attempt%s%s", out_number(m, "exit_code"),
			attempts, attempts == 1 ? "" : "s",
			msg_has_outcome(m, "retrying") ? ", and it will be retried" : "");
	else if (!answer && view_read_command_state(m) == COMMAND_WITHDRAWN)
		(void)buf_put_str(out, "FAILED: not run");
	else if (!answer)
		(void)buf_put_str(out, out_text(m, "state"));
	else if (is_ok && attempts > 1)
		(void)buf_printf(out, "ok after %lld attempts", attempts);
	else if (is_ok && json_string_length(answer) == 0)
		(void)buf_printf(out, "ok (exit code 0%s)", json_object_get(m, "stderr") ? "" : ", no output");
	if (out->len)
		separator = ": ";
	if (json_string_length(answer))
		(void)buf_put_str(out, separator);
	if (!is_ok && json_object_get(m, "stdout")) { /* `answer` has only the end */
		put_escaped(out, json_object_get(m, "stdout"));
		put_escaped(out, json_object_get(m, "stderr"));
	} else {
		put_escaped(out, answer);
	}
	trim_newlines(out);
	if (json_is_string(json_object_get(m, "reason")))
		(void)buf_printf(out, ": %s", out_text(m, "reason"));
}

/* Output may be binary, or cut within a character. It is then escaped. */
json_t *msg_output_to_json(struct bytes output)
{
	struct buf text = BUF_INIT;
	json_t *value;

	if (text_is_utf8(output))
		(void)buf_put(&text, output);
	else
		escape_text(&text, output, true);
	value = json_stringn(buf_cstr(&text), text.len);
	buf_deinit(&text);
	return value ? value : json_string("(no text)");
}

void msg_copy_outputs(json_t *m, const json_t *result)
{
	static const char *const keys[][2] = {{"stdout_base64", "stdout"}, {"stderr_base64", "stderr"}};
	struct buf data = BUF_INIT;

	for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
		buf_reset(&data);
		if (msg_decode(result, keys[i][0], &data))
			json_object_set_new(m, keys[i][1], msg_output_to_json(buf_bytes(&data)));
	}
	buf_deinit(&data);
	if (json_object_get(m, "stderr") && !json_object_get(m, "stdout") && msg_has_outcome(m, "failed"))
		json_object_set_new(m, "stdout", json_string(""));
}

json_t *msg_fetch_result(struct cli *c, const json_t *command)
{
	const char *id = json_string_value(json_object_get(command, "result_id"));
	struct view_message message;
	json_t *r = id ? msg_fetch(c, id, &message) : NULL, *result = NULL;
	struct buf body = BUF_INIT;
	struct outcome o;

	if (!r)
		return NULL;
	(void)msg_body(message.json, &body); /* the daemon sends valid base64 */
	o = (struct outcome){.state = OUTCOME_OK, .output = buf_bytes(&body)};
	if (message.in_reply_to || outcome_parse(buf_bytes(&body), &o) == 0) {
		result = json_pack("{s:s, s:I, s:o}", "outcome", outcome_state_name(o.state), "exit_code",
			(json_int_t)o.exit_code, "answer", msg_output_to_json(o.output));
		msg_copy_outputs(result, message.json);
	}
	buf_deinit(&body);
	json_decref(r);
	return result;
}

/* The daemon has stored the state of the command before its result. */
void msg_copy_command(struct cli *c, json_t *m)
{
	struct view_message stored = {0};
	json_t *r = msg_fetch(c, out_text(m, "id"), &stored), *command = json_object_get(stored.json, "command");

	if (command)
		json_object_set(m, "command", command);
	if (command && msg_has_outcome(m, "ok"))
		json_object_set(m, "attempts", json_object_get(command, "attempts"));
	json_decref(r);
}

void msg_print_answer(struct cli *c, const json_t *m)
{
	struct buf text = BUF_INIT;
	struct view_message stored;
	json_t *reply = json_object_get(m, "reason") ? msg_fetch(c, out_text(m, "id"), &stored) : NULL;
	char who[OUT_WHO_SIZE];

	describe_result(m, &text);
	if (reply && json_object_get(stored.json, "clocks_differ"))
		(void)buf_put_str(&text, MSG_CLOCKS_DIFFER);
	json_decref(reply);
	printf("%s: %s\n", out_who(c, m, "peer_id", who), buf_cstr(&text));
	(void)fflush(stdout);
	if (msg_has_outcome(m, "ok") && json_object_get(m, "stderr")) {
		buf_reset(&text);
		put_escaped(&text, json_object_get(m, "stderr"));
		trim_newlines(&text);
		(void)fprintf(stderr, "%s: %s\n", out_who(c, m, "peer_id", who), buf_cstr(&text));
	}
	buf_deinit(&text);
}
