/* SPDX-License-Identifier: Apache-2.0 */
/* msg watch: messages as they come, for eyes or for a command. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/cmd.h"
#include "cli/handler.h"
#include "cli/msg.h"
#include "cli/out.h"
#include "cli/rpc.h"
#include "proto/messages/message.h"

#define WAIT_MS  45000 /* one question of many */
#define ALIVE_MS 60000 /* the daemon closes a connection that is silent for longer than some minutes */
#define AGAIN_MS 5000  /* after a command that failed */

/* Says that we are still there, while a command runs. */
static void stay(void *arg)
{
	struct cli *c = arg;
	char reason[32];
	json_t *r;

	if (rpc_try(c, "rpc.hello", NULL, 0, &r, reason) == 0)
		json_decref(r);
}

static void tell_command(const json_t *m)
{
	static const char *const names[][2] = {{"P2POS_MSG_ID", "id"}, {"P2POS_MSG_FROM", "peer_id"}, {"P2POS_MSG_FROM_NAME", "name"},
		{"P2POS_MSG_TOPIC", "topic"}, {"P2POS_MSG_TYPE", "type"}, {"P2POS_MSG_CREATED_AT", "created_at"},
		{"P2POS_MSG_IN_REPLY_TO", "in_reply_to"}, {"P2POS_MSG_SIGNED_BY", "signed_by"}};

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		const json_t *v = json_object_get(m, names[i][1]);

		(void)setenv(names[i][0], json_is_string(v) ? json_string_value(v) : "", 1);
	}
}

/* What it printed goes back to the sender. */
static int answer(struct cli *c, const json_t *m, struct bytes text)
{
	json_t *r, *params;
	int code;

	if (text.len == 0)
		return 0;
	params = json_pack("{s:[s], s:s}", "to", out_text(m, "peer_id"), "in_reply_to", out_text(m, "id"));
	code = msg_put_body(c, params, text);
	if (code) {
		json_decref(params);
		return code;
	}
	code = rpc_call(c, "msg.send", params, 0, &r);
	if (!code)
		json_decref(r);
	return code;
}

enum outcome {
	DONE,
	AGAIN, /* it was not dealt with, and comes again */
	OVER,  /* we end, with an exit code */
};

static enum outcome run_command(struct cli *c, const char *command, const json_t *m, int *ret_code)
{
	struct buf body = BUF_INIT, out = BUF_WITH_MAX(MESSAGE_BODY_MAX);
	struct handler_opts o = {.command = command, .every_ms = ALIVE_MS, .on_quiet = stay, .arg = c};
	bool is_cut;
	int status;

	if (msg_body(m, &body))
		buf_reset(&body); /* the daemon made it: it is base64 */
	o.input = buf_bytes(&body);
	tell_command(m);
	status = handler_run(&o, &out, &is_cut);
	if (is_cut)
		out_note(c, "the command's output exceeds the message size limit; the reply was truncated");
	if (status > 0)
		out_note(c, "the command exited with status %d; message %s will be retried", status, out_text(m, "id"));
	*ret_code = status < 0	 ? out_fail(c, CLI_SOFTWARE, "raise the limit on open files: ulimit -n 1024",
		"cannot start the command")
		    : status == 0 ? answer(c, m, buf_bytes(&out))
				  : CLI_FAILED;
	buf_deinit(&body);
	buf_deinit(&out);
	return status > 0 ? AGAIN : *ret_code ? OVER : DONE;
}

static void print_message(struct cli *c, json_t *m)
{
	msg_print(c, m);
	putchar('\n');
}

static enum outcome deal_with(struct cli *c, json_t *m, int *ret_code)
{
	const char *command = cli_value(c, "exec");

	*ret_code = CLI_OK;
	if (command)
		return run_command(c, command, m, ret_code);
	return out_line(c, m, print_message) ? DONE : OVER; /* nobody reads any more */
}

/* The oldest one, if any came. 0 or the exit code. */
static int take(struct cli *c, json_t **ret)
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

static int confirm(struct cli *c, const json_t *m)
{
	json_t *r;
	int code = rpc_call(c, "msg.read", json_pack("{s:[s]}", "ids", out_text(m, "id")), 0, &r);

	if (!code)
		json_decref(r);
	return code;
}

int cmd_msg_watch(struct cli *c)
{
	bool once = cli_given(c, "once");

	for (;;) {
		enum outcome outcome;
		json_t *m = NULL;
		int code = take(c, &m);

		if (code)
			return code;
		if (!m)
			continue;
		outcome = deal_with(c, m, &code);
		if (outcome == DONE)
			code = confirm(c, m);
		json_decref(m);
		if (outcome == OVER || once || (outcome == DONE && code))
			return code;
		if (outcome == AGAIN) {
			rpc_close(c); /* lets go of it */
			cli_pause_ms(AGAIN_MS);
		}
	}
}
