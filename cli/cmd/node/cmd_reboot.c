/* SPDX-License-Identifier: Apache-2.0 */
/* node reboot: checks all servers, and then asks one at a time to reboot. The servers decide when that is safe
 * (reboot_handler.h). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/admin/signer.h"
#include "cli/cmd.h"
#include "cli/cmd/node/reboot_handler.h"
#include "cli/cmd/messages/msg.h"
#include "cli/query.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/escape.h"
#include "cli/ui/out.h"
#include "proto/base/jsontext.h"
#include "proto/base/mem.h"
#include "proto/diagnose/reboot.h"
#include "proto/messages/command.h"

#define TIMEOUT_MS_DEFAULT 900000 /* for each server */
#define CHECK_MS           30000  /* for the replies to the check */
#define REPLY_MS           5000   /* after the timeout, for the reply that explains it */
#define CHECK_LIFE_S       600
#define REBOOT_LIFE_S      (7 * 24 * 3600) /* a server that returns later stays drained */
#define POLL_MS_MIN        20              /* it doubles */
#define POLL_MS_MAX        500
#define RECONNECT_MS       6000 /* with --host; `ufw limit` blocks a client at six connections in 30 s */

struct server {
	const struct view_member *member;
	json_t *sent;  /* the last request, as an entry in the result of msg.submit */
	json_t *check; /* its reply to the check */
	json_t *row;   /* its entry in our result */

	struct reboot_reply state; /* borrows from `check` */
};

struct rollout {
	struct cli *c;
	struct admin admin;
	int64_t timeout_ms;
	struct view_members members;
	struct server *servers;
	size_t count;
	bool has_failed; /* the row of a server says why */
};

static const char *name_server(const struct server *s)
{
	return s->member->name ? s->member->name : s->member->peer_id;
}

static void set_outcome(struct server *s, const char *outcome)
{
	json_object_set_new(s->row, "outcome", json_string(outcome));
}

static void fail_server(struct rollout *r, struct server *s, const char *reason)
{
	r->has_failed = true;
	set_outcome(s, "failed");
	json_object_set_new(s->row, "reason", json_string(reason));
}

/* ---- requests and replies ---- */

/* Returns 0 or the exit code. If the message was not queued, the server has failed, and `sent` is NULL. */
static int send_request(struct rollout *r, struct server *s, json_t *take_request, int life_s)
{
	struct buf body = BUF_INIT;
	json_t *params, *result = NULL;
	struct view_sent sent = {0};
	struct view_error error;
	int code;

	(void)jsontext_put(&body, take_request); /* the buffer is unlimited */
	params = json_pack("{s:[s], s:s, s:s, s:i, s:b}", "to", s->member->peer_id, "topic", REBOOT_TOPIC, "body",
		buf_cstr(&body), "life_s", life_s, "receipt", 1);
	code = msg_send_signed(r->c, params, &r->admin, &result);
	if (!code && view_decode_sent(result, &sent, &error))
		code = reply_fail(r->c, "msg.submit", &error);
	json_decref(s->sent);
	s->sent = json_incref(json_array_get(sent.messages, 0));
	if (!code && !s->sent)
		fail_server(r, s, out_text(json_array_get(sent.failed, 0), "reason"));
	json_decref(result);
	json_decref(params);
	json_decref(take_request);
	buf_deinit(&body);
	return code;
}

/* Otherwise it would stay in the recipient's queue. */
static void withdraw_request(struct cli *c, const struct server *s)
{
	json_decref(reply_try(c, "msg.cancel", json_pack("{s:s}", "id", out_text(s->sent, "id"))));
}

static json_t *fetch_reply(struct cli *c, const char *id)
{
	json_t *reply = NULL;
	struct buf body = BUF_INIT;

	if (msg_fetch_body(c, id, &body))
		reply = json_loads(buf_cstr(&body), 0, NULL);
	if (reply)
		json_decref(reply_try(c, "msg.read", json_pack("{s:[s]}", "ids", id)));
	buf_deinit(&body);
	return reply;
}

/* Returns a reply in place of the handler's if that will never come, and otherwise NULL. */
static json_t *describe_lost_request(const struct view_message *message)
{
	const char *state = command_state_name(message->command);

	if (view_is_same(message->state, "dead"))
		state = message->reason ? message->reason : message->state;
	else if (message->command == COMMAND_DONE || !command_is_final(message->command))
		return NULL;
	return json_pack("{s:o}", "reason", json_sprintf("message %s has ended as %s", message->id, state));
}

/* The report of a failed request contains the handler's reply. It can arrive after the state. */
static json_t *fetch_failure(struct cli *c, const struct view_message *message)
{
	json_t *result = msg_fetch_result(c, message->json), *reply = NULL;

	if (msg_has_outcome(result, "failed")) {
		reply = json_loads(out_text(result, json_object_get(result, "stdout") ? "stdout" : "answer"), 0, NULL);
		if (!reply)
			reply = describe_lost_request(message);
	}
	json_decref(result);
	return reply;
}

/* It reads the history instead of events, because this node may be the one that reboots. */
static json_t *find_reply(struct cli *c, const struct server *s)
{
	json_t *events = msg_list_missed_events(c, s->sent), *reply = NULL;
	struct view_message request, later;
	struct view_error error;
	const bool is_known = view_decode_message(json_array_get(events, 0), &request, &error) == 0;

	for (size_t i = 1; is_known && !reply && i < json_array_size(events); i++)
		if (view_decode_message(json_array_get(events, i), &later, &error) == 0 &&
			view_is_same(later.in_reply_to, request.id))
			reply = fetch_reply(c, later.id);
	if (is_known && !reply)
		reply = request.command == COMMAND_FAILED ? fetch_failure(c, &request)
							  : describe_lost_request(&request);
	json_decref(events);
	return reply;
}

/* Returns NULL at `until`. */
static json_t *wait_for_reply(struct cli *c, const struct server *s, int64_t until)
{
	for (int ms = POLL_MS_MIN;; ms = ms * 2 < POLL_MS_MAX ? ms * 2 : POLL_MS_MAX) {
		json_t *reply = find_reply(c, s);

		if (reply || cli_clock_ms() >= until)
			return reply;
		cli_pause_ms(c->host && rpc_fd(c) < 0 ? RECONNECT_MS : ms);
	}
}

/* ---- the plan ---- */

static int select_servers(struct rollout *r)
{
	json_t *to = json_array(), *selected, *peers, *peer;
	struct view_receivers receivers;
	char who[OUT_WHO_SIZE];
	size_t i;
	int code;

	for (int k = 0; k < r->c->argc; k++)
		json_array_append_new(to, json_string(r->c->argv[k]));
	code = query_receivers(r->c, json_pack("{s:o}", "to", to), &selected, &receivers);
	if (code)
		return code;
	peers = receivers.peers;
	json_array_extend(peers, receivers.left_out);
	r->servers = xcalloc(json_array_size(peers) + 1, sizeof(*r->servers));
	json_array_foreach (peers, i, peer) {
		const struct view_member *m = view_find_member(&r->members, view_read_recipient(peer).id);

		if (!m) {
			code = out_fail(r->c, CLI_FAILED, NULL, "%s is not a member", out_who(r->c, peer, "peer_id", who));
			break;
		}
		r->servers[r->count++] = (struct server){.member = m,
			.row = json_pack("{s:s, s:s?, s:s, s:n, s:[]}", "peer_id", m->peer_id, "name", m->name,
				"outcome", "skipped", "reason", "warnings")};
	}
	json_decref(selected);
	return code;
}

static void collect_check(struct rollout *r, struct server *s, int64_t until)
{
	json_t *warnings = json_object_get(s->row, "warnings"), *text;
	size_t i;

	s->check = wait_for_reply(r->c, s, until);
	if (!s->check) {
		withdraw_request(r->c, s);
		fail_server(r, s, "no reply: p2pos-reboot.service is not running there, or is busy with another run");
		return;
	}
	s->state = reboot_decode_reply(s->check, true);
	if (s->state.failure)
		fail_server(r, s, s->state.failure);
	json_array_foreach (json_object_get(s->check, "warnings"), i, text)
		if (json_is_string(text))
			json_array_append(warnings, text);
	if (s->state.is_drained)
		json_array_append_new(warnings, json_string("it is drained, and stays drained"));
	if (s->member->is_self && !r->c->host)
		json_array_append_new(warnings, json_string("its reboot ends this command, so it goes last"));
}

static int check_servers(struct rollout *r)
{
	int64_t until;
	int code = 0;

	for (size_t i = 0; i < r->count; i++)
		if (!r->servers[i].member->is_online)
			fail_server(r, &r->servers[i], "it is offline");
	for (size_t i = 0; i < r->count && !code && !r->has_failed; i++)
		code = send_request(r, &r->servers[i],
			json_pack("{s:s, s:o*}", "action", "check", "force", drain_encode_force(r->c)), CHECK_LIFE_S);
	until = cli_clock_ms() + (r->timeout_ms < CHECK_MS ? r->timeout_ms : CHECK_MS);
	for (size_t i = 0; i < r->count && !code; i++)
		if (r->servers[i].sent)
			collect_check(r, &r->servers[i], until);
	return code;
}

/* Standbys go before holders, so that a service moves to a server that has already rebooted. */
static int compare_servers(const void *left, const void *right)
{
	const struct server *a = left, *b = right;

	if (a->member->is_self != b->member->is_self)
		return a->member->is_self ? 1 : -1;
	if (a->state.is_holder != b->state.is_holder)
		return a->state.is_holder ? 1 : -1;
	return strcmp(name_server(a), name_server(b));
}

static void show_plan(struct rollout *r)
{
	qsort(r->servers, r->count, sizeof(*r->servers), compare_servers);
	for (size_t i = 0; i < r->count; i++) {
		const json_t *text;
		size_t k;

		out_note(r->c, "%zu. %s", i + 1, name_server(&r->servers[i]));
		json_array_foreach (json_object_get(r->servers[i].row, "warnings"), k, text)
			out_note(r->c, "   warning: %s", json_string_value(text));
		if (cli_given(r->c, "dry-run"))
			set_outcome(&r->servers[i], "planned");
	}
}

/* ---- the reboots ---- */

static int reboot_server(struct rollout *r, struct server *s)
{
	const int64_t began = cli_clock_ms();
	struct reboot_request request = {
		.boot_id = s->state.boot_id, .was_drained = s->state.is_drained, .is_forced = s->state.is_forced};
	const char *failure;
	char span[32];
	json_t *reply;
	int code;

	reboot_set_deadlines(&request, wall_to_ms(cli_now()), r->timeout_ms);
	code = send_request(r, s, reboot_encode_request(&request), REBOOT_LIFE_S);
	if (!s->sent)
		return code;
	out_note(r->c, "%s: draining and rebooting", name_server(s));
	reply = wait_for_reply(r->c, s, began + r->timeout_ms + REPLY_MS);
	failure = reboot_decode_reply(reply, false).failure;
	if (!reply) {
		fail_server(r, s, "timed out: the server or its p2pos-reboot.service has not come back");
	} else if (failure) {
		fail_server(r, s, failure);
	} else {
		set_outcome(s, "rebooted");
		out_note(r->c, "%s: ready after %s", name_server(s), out_span((cli_clock_ms() - began) / 1000, span));
	}
	json_decref(reply);
	return 0;
}

/* Returns 0, also if a server has failed, or the exit code of an error that has been printed. */
static int run_rollout(struct rollout *r)
{
	int code = select_servers(r);

	for (size_t i = 0; i < r->count && !code; i++)
		if (r->servers[i].member->is_self)
			code = drain_refuse_own_lease(r->c);
	if (!code)
		code = check_servers(r);
	if (code || r->has_failed)
		return code;
	show_plan(r);
	if (cli_given(r->c, "dry-run"))
		return 0;
	if (!r->c->yes)
		code = out_require_consent(r->c, "Reboot these servers, one at a time?");
	for (size_t i = 0; i < r->count && !code && !r->has_failed; i++)
		code = reboot_server(r, &r->servers[i]);
	return code;
}

static void print_outcomes(struct cli *c, json_t *result)
{
	struct buf reason = BUF_INIT;
	char who[OUT_WHO_SIZE];
	const json_t *row;
	size_t i;

	json_array_foreach (json_object_get(result, "servers"), i, row) {
		if (strcmp(out_text(row, "outcome"), "failed") != 0) {
			printf("%s: %s\n", out_who(c, row, "peer_id", who), out_text(row, "outcome"));
			continue;
		}
		buf_reset(&reason);
		escape_text(&reason, bytes_str(out_text(row, "reason")), false);
		printf("%s: FAILED: %s\n", out_who(c, row, "peer_id", who), buf_cstr(&reason));
	}
	buf_deinit(&reason);
}

int cmd_node_reboot(struct cli *c)
{
	struct rollout r = {.c = c, .timeout_ms = c->timeout_ms ? c->timeout_ms : TIMEOUT_MS_DEFAULT};
	json_t *rows;
	int code;

	if ((cli_given(c, "handler") || cli_given(c, "resume")) && (c->argc > 0 || cli_given(c, "dry-run")))
		return out_fail(
			c, CLI_USAGE, NULL, "--handler and --resume cannot be combined with servers or --dry-run");
	if (cli_given(c, "resume"))
		return reboot_local_resume(c);
	if (cli_given(c, "handler"))
		return reboot_handler_run(c, cli_value(c, "handler"));
	/* An empty list of servers in a script must not reboot the admin's own server. */
	if (c->argc == 0 && (cli_given(c, "admin-key") || cli_given(c, "admin-proof")))
		return out_fail(c, CLI_USAGE, NULL, "name the servers to reboot, such as web2, role=web or @all");
	if (r.timeout_ms > REBOOT_TIMEOUT_MS_MAX)
		return out_fail(c, CLI_USAGE, NULL, "--timeout must be at most 24h");
	c->timeout_ms = 0; /* it limits each server, not each request */
	if (c->argc == 0)
		return reboot_local_run(c, r.timeout_ms);
	code = admin_read(c, NULL, &r.admin);
	if (code)
		return code;
	code = reply_fetch_members(c, &r.members);
	if (!code)
		code = run_rollout(&r);
	rows = json_array();
	for (size_t i = 0; i < r.count; i++) {
		json_array_append_new(rows, r.servers[i].row);
		json_decref(r.servers[i].sent);
		json_decref(r.servers[i].check);
	}
	if (!code)
		code = out_result(
			c, json_pack("{s:O}", "servers", rows), r.has_failed ? CLI_FAILED : CLI_OK, print_outcomes);
	json_decref(rows);
	free(r.servers);
	view_members_deinit(&r.members);
	admin_deinit(&r.admin);
	return code;
}
