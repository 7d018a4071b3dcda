/* SPDX-License-Identifier: Apache-2.0 */
/* msg_result.c: passes a handler's result to the daemon, and keeps it in --result-file until then. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "cli/cmd/messages/msg.h"
#include "cli/local/json_input.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "config/file.h"
#include "proto/base/err.h"
#include "proto/base/jsontext.h"
#include "proto/base/text.h"
#include "proto/messages/outcome.h"

static json_t *encode_base64(struct bytes data)
{
	struct buf text = BUF_INIT;
	json_t *value;

	(void)text_base64(&text, data); /* the buffer has no maximum */
	value = json_string(buf_cstr(&text));
	buf_deinit(&text);
	return value;
}

json_t *msg_make_result(const json_t *message, long long attempt, const struct outcome *o)
{
	return json_pack("{s:s, s:I, s:{s:O, s:I, s:b, s:o, s:o*}}", "id", out_text(message, "id"), "attempt",
		(json_int_t)attempt, "params", "number", json_object_get(message, "number"), "exit_code",
		(json_int_t)o->exit_code, "retry", o->state == OUTCOME_RETRYING, "output_base64",
		encode_base64(o->output), "stderr_base64", o->errors.len ? encode_base64(o->errors) : NULL);
}

void msg_save_result(struct cli *c, const json_t *result)
{
	const char *path = cli_value(c, "result-file");
	struct buf text = BUF_INIT;
	int err;

	if (!path)
		return;
	err = jsontext_put(&text, result);
	if (!err)
		err = file_replace(path, buf_bytes(&text), 0600);
	if (err)
		out_note(c, "cannot write --result-file %s: %s", path, err_text(err));
	buf_deinit(&text);
}

int msg_send_result(struct cli *c, json_t *result, int64_t wait_ms, char ret_reason[32])
{
	json_t *params = json_object_get(result, "params"), *r = NULL;
	const int64_t until = cli_clock_ms() + wait_ms;
	int code = msg_call_across_restart(c, "msg.finish", json_incref(params), until, &r, ret_reason);

	json_decref(r);
	/* not_found: it was stored before, or an operator has marked the message as read. */
	if (code && strcmp(ret_reason, "not_found") != 0)
		return code;
	if (cli_given(c, "result-file"))
		(void)unlink(cli_value(c, "result-file"));
	return 0;
}

static bool is_awaiting(const json_t *reply, const char *id, int64_t attempt)
{
	const struct view_message m = view_read_message(view_unwrap_message(reply));

	if (strcmp(m.id, id) != 0)
		return false; /* the database was replaced, and the number was used again */
	if (m.command == COMMAND_STOPPING)
		return m.attempts == attempt;
	if (strcmp(m.state, "delivered") != 0)
		return false;
	if (m.command == COMMAND_RETRYING)
		return false;
	return m.tries == attempt;
}

/* Returns 0 or the exit code. `ret` stays NULL if the daemon does not have the message. */
static int fetch_message(struct cli *c, const json_t *result, json_t **ret)
{
	json_t *id = json_sprintf("%lld", out_number(json_object_get(result, "params"), "number"));
	char reason[32];
	int code = rpc_try(c, "msg.get", json_pack("{s:o}", "id", id), 0, ret, reason);

	return strcmp(reason, "not_found") == 0 ? 0 : code;
}

int msg_recover_result(struct cli *c)
{
	const char *path = cli_value(c, "result-file");
	json_t *result, *got = NULL;
	char reason[32];
	int code;

	if (!path || (access(path, F_OK) != 0 && errno == ENOENT))
		return 0;
	result = json_input_load(path, 0);
	if (!json_is_object(json_object_get(result, "params"))) {
		json_decref(result);
		return out_fail(c, CLI_DATAERR, NULL, "--result-file %s is unreadable or has no result", path);
	}
	code = fetch_message(c, result, &got);
	if (!code && is_awaiting(got, out_text(result, "id"), out_number(result, "attempt")))
		code = msg_send_result(c, result, 0, reason);
	else if (!code)
		(void)unlink(path);
	json_decref(got);
	json_decref(result);
	return code ? out_fail(c, code, NULL, "cannot pass the result in %s to p2posd", path) : 0;
}
