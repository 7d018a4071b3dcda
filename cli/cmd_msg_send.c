/* SPDX-License-Identifier: Apache-2.0 */
/* msg send: a message to one or many, and what becomes of it. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/cmd.h"
#include "cli/msg.h"
#include "cli/out.h"
#include "cli/shown.h"
#include "cli/rpc.h"
#include "cli/secret.h"
#include "proto/base/err.h"
#include "proto/base/text.h"
#include "proto/messages/message.h"

#define WAIT_MS_DEFAULT 60000
#define PLAIN_MAX	(200 * 1024) /* a longer text goes in base64: escaped, it could be too long for a line of the socket */

enum aim { AIM_KEPT, AIM_DELIVERED, AIM_READ, AIM_REPLY };

struct sent {
	struct cli *c;
	enum aim aim;
	json_t *result; /* of msg.send; each message gets a `state`, a `reason` and perhaps an `answer` */
	size_t open;    /* of whose the aim is not reached */
};

int msg_put_body(struct cli *c, json_t *params, struct bytes body)
{
	struct buf coded = BUF_INIT;

	if (body.len > MESSAGE_BODY_MAX)
		return out_fail(c, CLI_DATAERR, NULL, "the message is too large: %zu bytes, and the limit is %d",
			body.len, MESSAGE_BODY_MAX);
	if (body.len <= PLAIN_MAX && text_is_utf8(body) && !(body.len && memchr(body.at, '\0', body.len))) {
		json_object_set_new(params, "body", json_stringn((const char *)body.at, body.len));
		return 0;
	}
	(void)text_base64(&coded, body); /* no maximum, cannot fail */
	json_object_set_new(params, "body_base64", json_stringn((const char *)coded.data, coded.len));
	buf_deinit(&coded);
	return 0;
}

/* The text is the last word; "-" or nothing is standard input, "@FILE" a file. */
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

static int read_options(struct cli *c, json_t *params, enum aim *ret_aim)
{
	static const char *const aims[] = {[AIM_DELIVERED] = "delivered", [AIM_READ] = "read", [AIM_REPLY] = "reply"};
	const char *life = cli_value(c, "expires"), *wait = cli_value(c, "wait");
	int64_t ms = 0;

	*ret_aim = AIM_KEPT;
	for (enum aim a = AIM_DELIVERED; wait && a <= AIM_REPLY; a++)
		if (strcmp(wait, aims[a]) == 0)
			*ret_aim = a;
	if (wait && *ret_aim == AIM_KEPT)
		return out_fail(c, CLI_USAGE, "use delivered, read or reply", "--wait: invalid value '%s'", wait);
	if (life && (cli_duration_ms(life, &ms) || ms < MESSAGE_LIFE_MS_MIN || ms > MESSAGE_LIFE_MS_MAX))
		return out_fail(c, CLI_USAGE, "use a duration from 1m to 30d", "--expires: '%s' is out of range", life);
	if (life)
		json_object_set_new(params, "life_s", json_integer(ms / 1000));
	if (cli_given(c, "topic"))
		json_object_set_new(params, "topic", json_string(cli_value(c, "topic")));
	if (cli_given(c, "type"))
		json_object_set_new(params, "type", json_string(cli_value(c, "type")));
	if (cli_given(c, "reply"))
		json_object_set_new(params, "in_reply_to", json_string(cli_value(c, "reply")));
	if (*ret_aim == AIM_READ || cli_given(c, "receipt"))
		json_object_set_new(params, "receipt", json_true());
	if (cli_given(c, "lazy"))
		json_object_set_new(params, "lazy", json_true());
	return 0;
}

/* ---- signed by an admin, here: the key never reaches the daemon ---- */

/* As options and body became the parameters of msg.send. */
static struct message as_message(const json_t *params, struct buf *body)
{
	const json_t *text = json_object_get(params, "body"), *coded = json_object_get(params, "body_base64"),
		     *life = json_object_get(params, "life_s"), *reply = json_object_get(params, "in_reply_to");
	wall_t now = cli_now();
	struct message m = {.created_ms = now.sec * 1000 + now.nsec / 1000000,
		.wants_receipt = json_is_true(json_object_get(params, "receipt"))};

	if (coded)
		(void)text_unbase64(body, bytes_str(json_string_value(coded))); /* we made it */
	m.body = coded ? buf_bytes(body) : bytes_of(json_string_value(text), json_string_length(text));
	if (json_object_get(params, "topic"))
		m.topic = bytes_str(json_string_value(json_object_get(params, "topic")));
	if (json_object_get(params, "type"))
		m.type = bytes_str(json_string_value(json_object_get(params, "type")));
	m.is_reply = reply && message_id_parse(bytes_str(json_string_value(reply)), &m.in_reply_to) == 0;
	m.expires_ms = m.created_ms + (life ? json_integer_value(life) * 1000 : MESSAGE_LIFE_MS_DEFAULT);
	return m;
}

/* One to each of `peers`, signed, in base64. */
static int sign_all(struct cli *c, const json_t *who, struct message *m, const struct admin *a, json_t *list)
{
	const json_t *peer;
	struct buf raw = BUF_INIT, text = BUF_INIT;
	size_t i;
	int err = peer_id_parse(bytes_str(out_text(who, "from")), &m->from);

	m->has_group = message_id_parse(bytes_str(out_text(who, "group")), &m->group) == 0;
	json_array_foreach(json_object_get(who, "peers"), i, peer) {
		buf_reset(&raw);
		buf_reset(&text);
		message_id_make(&m->id, m->created_ms, c->rng);
		if (!err)
			err = peer_id_parse(bytes_str(out_text(peer, "peer_id")), &m->to);
		if (!err)
			err = message_print(&raw, m);
		if (!err)
			err = message_sign(&raw, &a->key, &a->proof);
		if (err)
			break;
		(void)text_base64(&text, buf_bytes(&raw)); /* no maximum, cannot fail */
		json_array_append_new(list, json_string(buf_cstr(&text)));
	}
	buf_deinit(&raw);
	buf_deinit(&text);
	return err ? out_fail(c, CLI_USAGE,
		"a topic has 1 to 64 characters from a-z 0-9 . _ -; a media type looks like text/plain",
			     "cannot create the message: %s", err_text(err))
		   : 0;
}

static int send_signed(struct cli *c, const json_t *params, json_t **ret)
{
	json_t *who, *list = json_array();
	struct buf body = BUF_INIT;
	struct message m = as_message(params, &body);
	struct admin a;
	int code = admin_read(c, NULL, &a);

	if (!code) {
		code = rpc_call(c, "msg.receivers", json_pack("{s:O}", "to", json_object_get(params, "to")), 0, &who);
		if (!code) {
			code = sign_all(c, who, &m, &a, list);
			json_decref(who);
		}
		admin_deinit(&a);
	}
	buf_deinit(&body);
	if (!code)
		return rpc_call(c, "msg.submit", json_pack("{s:o}", "messages", list), 0, ret);
	json_decref(list);
	return code;
}

/* ---- what becomes of it ---- */

static json_t *message_of(struct sent *s, const char *id)
{
	json_t *m;
	size_t i;

	json_array_foreach(json_object_get(s->result, "messages"), i, m)
		if (strcmp(out_text(m, "id"), id) == 0)
			return m;
	return NULL;
}

/* A line as each comes, while others are still waited for. */
static void tell(struct sent *s, json_t *m)
{
	struct buf text = BUF_INIT;
	char who[OUT_WHO_SIZE];
	const json_t *answer = json_object_get(m, "answer");

	s->open--;
	if (s->c->json || s->c->quiet || s->c->field)
		return;
	if (answer)
		shown(&text, bytes_of(json_string_value(answer), json_string_length(answer)), true);
	while (text.len && text.data[text.len - 1] == '\n')
		buf_truncate(&text, text.len - 1);
	printf("%s: %s%s%s\n", out_who(s->c, m, "peer_id", who), answer ? buf_cstr(&text) : out_text(m, "state"),
		json_is_string(json_object_get(m, "reason")) ? ": " : "",
		json_is_string(json_object_get(m, "reason")) ? out_text(m, "reason") : "");
	(void)fflush(stdout);
	buf_deinit(&text);
}

static bool is_reached(const struct sent *s, const json_t *m)
{
	const char *state = out_text(m, "state");

	if (strcmp(state, "dead") == 0)
		return true;
	return s->aim == AIM_REPLY	 ? json_object_get(m, "answer") != NULL
	       : s->aim == AIM_READ ? strcmp(state, "read") == 0
				    : strcmp(state, "delivered") == 0 || strcmp(state, "read") == 0;
}

static void take_answer(struct sent *s, json_t *m, const char *id)
{
	struct buf body = BUF_INIT;
	char reason[32];
	json_t *r = NULL, *read = NULL;

	if (rpc_try(s->c, "msg.get", json_pack("{s:s}", "id", id), 0, &r, reason))
		return;
	if (msg_body(json_object_get(r, "message"), &body) == 0 && text_is_utf8(buf_bytes(&body)))
		json_object_set_new(m, "answer", json_stringn((const char *)body.data, body.len));
	else
		json_object_set_new(m, "answer", json_string("(no text)"));
	json_object_set_new(m, "answer_id", json_string(id));
	/* It has its reader. */
	if (rpc_try(s->c, "msg.read", json_pack("{s:[s]}", "ids", id), 0, &read, reason) == 0)
		json_decref(read);
	json_decref(r);
	buf_deinit(&body);
}

static void take_event(struct sent *s, const json_t *e)
{
	const char *type = out_text(e, "type");
	bool is_answer = strcmp(type, "msg.received") == 0;
	json_t *m = message_of(s, out_text(e, is_answer ? "in_reply_to" : "id"));

	if (!m || is_reached(s, m))
		return;
	if (is_answer && s->aim == AIM_REPLY)
		take_answer(s, m, out_text(e, "id"));
	else if (!is_answer)
		json_object_set_new(m, "state", json_string(strrchr(type, '.') + 1));
	if (json_is_string(json_object_get(e, "reason")))
		json_object_set(m, "reason", json_object_get(e, "reason"));
	if (is_reached(s, m))
		tell(s, m);
}

/* Those of whom nothing was heard: as the node knows them now. */
static void tell_rest(struct sent *s)
{
	json_t *m, *r;
	char reason[32];
	size_t i;

	json_array_foreach(json_object_get(s->result, "messages"), i, m) {
		if (is_reached(s, m))
			continue;
		if (rpc_try(s->c, "msg.get", json_pack("{s:s}", "id", out_text(m, "id")), 0, &r, reason) == 0) {
			json_object_set(m, "state", json_object_get(json_object_get(r, "message"), "state"));
			json_decref(r);
		}
		if (!is_reached(s, m))
			json_object_set_new(m, "reason", json_string(strcmp(out_text(m, "state"), "pending") == 0
					? "not delivered yet; delivery will be retried"
					: strcmp(out_text(m, "state"), "held") == 0
					? "offline; another member stores the message until it returns"
					: s->aim == AIM_REPLY ? "no reply yet" : "not read yet"));
		tell(s, m);
	}
}

static int await(struct sent *s)
{
	int64_t until = cli_clock_ms() + (s->c->timeout_ms ? s->c->timeout_ms : WAIT_MS_DEFAULT);
	size_t i, good = 0;
	json_t *e, *m;
	int code = 0;

	s->open = json_array_size(json_object_get(s->result, "messages"));
	while (!code && s->open > 0 && cli_clock_ms() < until) {
		code = rpc_next_event(s->c, until - cli_clock_ms(), &e);
		if (code)
			break;
		take_event(s, e);
		json_decref(e);
	}
	if (code && code != CLI_TEMPFAIL)
		return code;
	tell_rest(s);
	json_array_foreach(json_object_get(s->result, "messages"), i, m)
		good += is_reached(s, m) && strcmp(out_text(m, "state"), "dead") != 0;
	return good == i && json_array_size(json_object_get(s->result, "failed")) == 0 ? CLI_OK : CLI_FAILED;
}

/* ---- the command ---- */

static void print_kept(struct cli *c, json_t *r)
{
	const json_t *list = json_object_get(r, "messages"), *failed = json_object_get(r, "failed"), *m;
	char who[OUT_WHO_SIZE];
	size_t i;

	if (!cli_given(c, "wait"))
		json_array_foreach(list, i, m)
			printf("queued for %s: %s\n", out_who(c, m, "peer_id", who), out_text(m, "id"));
	json_array_foreach(failed, i, m)
		printf("NOT queued for %s: %s\n", out_who(c, m, "peer_id", who), out_text(m, "reason"));
}

static int subscribe(struct cli *c)
{
	json_t *r;
	int code = rpc_call(c, "events.subscribe",
		json_pack("{s:[s,s,s,s]}", "types", "msg.received", "msg.delivered", "msg.read", "msg.dead"), 0, &r);

	if (!code)
		json_decref(r);
	return code;
}

int cmd_msg_send(struct cli *c)
{
	struct buf body = BUF_WITH_MAX(MESSAGE_BODY_MAX + 1);
	json_t *params = json_object(), *to = json_array();
	struct sent s = {.c = c};
	int receivers = 0, code = read_options(c, params, &s.aim);

	if (!code)
		code = read_body(c, &body, &receivers);
	if (!code)
		code = msg_put_body(c, params, buf_bytes(&body));
	buf_deinit(&body);
	for (int i = 0; i < receivers; i++)
		json_array_append_new(to, json_string(c->argv[i]));
	json_object_set_new(params, "to", to);
	if (!code && s.aim != AIM_KEPT)
		code = subscribe(c);
	if (code) {
		json_decref(params);
		return code;
	}
	if (cli_given(c, "admin-key")) {
		code = send_signed(c, params, &s.result);
		json_decref(params);
	} else {
		code = rpc_call(c, "msg.send", params, 0, &s.result);
	}
	if (!code && s.aim != AIM_KEPT)
		code = await(&s);
	else if (!code)
		code = json_array_size(json_object_get(s.result, "failed")) ? CLI_FAILED : CLI_OK;
	return s.result ? out_result(c, s.result, code, print_kept) : code;
}
