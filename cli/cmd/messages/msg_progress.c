/* SPDX-License-Identifier: Apache-2.0 */
/* msg_progress.c: asks the daemon what has become of sent messages, where no event says so. */
#include <stdio.h>
#include <string.h>

#include "cli/cmd/messages/msg.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "proto/messages/summary.h"

#define VERDICT_MS      1000 /* a handler that is busy for longer can reject a command after `--wait delivered` */
#define VERDICT_POLL_MS 50

#define RECONNECT_MS 200
#define MISSED_MAX   100 /* of the newest messages from a recipient; an older reply is found only by `msg list` */

const char *msg_explain_wait(const json_t *queue)
{
	if (json_is_true(json_object_get(queue, "receiver_full")))
		return "the recipient's queue or disk is full";
	if (json_is_true(json_object_get(queue, "messaging_off")))
		return "online, but it accepts no messages (msg.mode is off, or its version has none)";
	return json_is_false(json_object_get(queue, "online")) ? "offline" : "not delivered yet";
}

static const json_t *find_queue(const json_t *queues, const char *peer)
{
	const json_t *queue;
	size_t i;

	json_array_foreach (json_object_get(queues, "peers"), i, queue)
		if (strcmp(out_text(queue, "peer_id"), peer) == 0)
			return queue;
	return NULL;
}

const char *msg_explain_delay(const json_t *queues, const char *peer)
{
	return msg_explain_wait(find_queue(queues, peer));
}

bool msg_update_state(struct cli *c, json_t *m, const json_t *queues)
{
	struct view_message stored;
	json_t *r = msg_fetch(c, out_text(m, "id"), &stored);
	bool is_held, is_queued;
	char time[32];

	if (!r)
		return false;
	is_held = view_is_same(stored.state, "held");
	is_queued = is_held || view_is_same(stored.state, "pending");
	json_object_set_new(m, "state", json_string(stored.state));
	if (json_object_get(stored.json, "command"))
		json_object_set(m, "command", json_object_get(stored.json, "command"));
	if (is_queued) {
		json_object_set(m, "expires_at", json_object_get(stored.json, "expires_at"));
		json_object_set_new(m, "reason",
			json_sprintf("%s; the message is still queued%s until %s",
				msg_explain_wait(find_queue(queues, out_text(m, "peer_id"))),
				is_held ? ", also on another member," : "",
				out_time(c, out_text(stored.json, "expires_at"), time)));
	}
	json_decref(r);
	return is_queued;
}

void msg_note_unhandled(struct cli *c, const json_t *m, const char *topic)
{
	char who[OUT_WHO_SIZE];

	out_note(c, "%s has no handler running for topic '%s'; the command waits until one starts",
		out_who(c, m, "peer_id", who), topic);
}

static void mark_unhandled(const json_t *messages, const json_t *ids)
{
	json_t *m, *id;
	size_t i, k;

	json_array_foreach (ids, i, id)
		json_array_foreach (messages, k, m)
			if (json_equal(id, json_object_get(m, "id")))
				json_object_set_new(m, "unhandled", json_true());
}

bool msg_refresh_commands(struct cli *c, const json_t *messages, bool warns)
{
	json_t *ids = json_array(), *r = NULL;
	char reason[32], who[OUT_WHO_SIZE];
	const json_t *m;
	bool has_asked;
	size_t i;

	json_array_foreach (messages, i, m)
		if (view_is_open_command(m) && json_array_size(ids) < SUMMARY_IDS_MAX)
			json_array_append(ids, json_object_get(m, "id"));
	has_asked = json_array_size(ids) && !rpc_try(c, "msg.refresh", json_pack("{s:O}", "ids", ids), 0, &r, reason);
	json_array_foreach (json_object_get(r, "unconfirmed"), i, m)
		if (warns)
			out_note(c, "%s did not report the state of its commands: it is unreachable",
				out_who(c, m, "peer_id", who));
	mark_unhandled(messages, json_object_get(r, "unhandled"));
	json_decref(ids);
	json_decref(r);
	return has_asked;
}

/* Returns true while a handler is about to check the command, or the cause of its rejection is on its way. */
static bool awaits_verdict(struct cli *c, const json_t *m)
{
	const char *id = view_read_sent_id(m);
	struct view_message stored = {0};
	json_t *r = msg_fetch(c, id, &stored), *open = json_pack("[O*]", view_unwrap_message(r));
	bool awaits = stored.command == COMMAND_REJECTED && !stored.has_result;
	const bool has_asked = msg_refresh_commands(c, open, false);

	if (has_asked && view_read_message(stored.json).is_unhandled) {
		msg_note_unhandled(c, m, stored.topic);
	} else if (has_asked) {
		json_decref(r);
		r = msg_fetch(c, id, &stored);
		awaits = r && (stored.command == COMMAND_WAITING || stored.command == COMMAND_REJECTED);
	}
	json_decref(open);
	json_decref(r);
	return awaits;
}

void msg_report_rejections(struct cli *c, const json_t *messages)
{
	const int64_t until = cli_clock_ms() + VERDICT_MS, wait_ms = c->wait_ms;
	json_t *m;
	size_t i;

	c->wait_ms = 0; /* the command may have stopped the daemon */
	json_array_foreach (messages, i, m) {
		struct view_message stored = {0};
		json_t *r;

		while (cli_clock_ms() < until && awaits_verdict(c, m))
			cli_pause_ms(VERDICT_POLL_MS);
		r = msg_fetch(c, view_read_sent_id(m), &stored);
		if (r && stored.command == COMMAND_REJECTED) {
			json_object_update_new(m, json_pack("{s:s, s:i}", "outcome", "failed", "attempts", 0));
			json_object_update_new(m, msg_fetch_result(c, stored.json));
			if (!c->json && !c->quiet && !c->field)
				msg_print_answer(c, m);
		}
		json_decref(r);
	}
	c->wait_ms = wait_ms;
}

const char *msg_describe_command(const json_t *m, char to[MSG_COMMAND_TEXT_SIZE])
{
	const json_t *command = json_object_get(m, "command");
	const enum command_state state = view_read_command_state(m);
	const long long attempts = out_number(command, "attempts");

	if (state == COMMAND_UNKNOWN)
		return NULL;
	if (state == COMMAND_DONE && attempts == 0)
		return NULL; /* it was only read */
	if (attempts == 0)
		return command_state_name(state);
	(void)snprintf(to, MSG_COMMAND_TEXT_SIZE, "%s (%lld attempt%s)", command_state_name(state), attempts,
		attempts == 1 ? "" : "s");
	return to;
}

/* A daemon that stops also fails the requests that are waiting for its database. */
static bool is_daemon_away(int code, const char *reason)
{
	return code == CLI_UNAVAILABLE || code == CLI_TEMPFAIL || strcmp(reason, "storage") == 0;
}

int msg_call_across_restart(
	struct cli *c, const char *method, json_t *take_params, int64_t until, json_t **ret, char *ret_reason)
{
	int code;

	while ((code = rpc_try(c, method, json_incref(take_params), 0, ret, ret_reason)) != 0 &&
		is_daemon_away(code, ret_reason) && cli_clock_ms() < until)
		cli_pause_ms(RECONNECT_MS);
	json_decref(take_params);
	return code;
}

static void add_event(json_t *events, const json_t *message, const char *what)
{
	json_t *event = json_deep_copy(message);

	json_object_set_new(event, "type", json_sprintf("msg.%s", what));
	json_array_append_new(events, event);
}

json_t *msg_list_missed_events(struct cli *c, const json_t *m)
{
	struct view_message sent;
	json_t *events = json_array(), *got = msg_fetch(c, view_read_sent_id(m), &sent), *listed;
	const json_t *history;

	if (!got)
		return events;
	add_event(events, sent.json, sent.state);
	listed = reply_try(c, "msg.list", json_pack("{s:s, s:i}", "peer", sent.peer_id, "limit", MISSED_MAX));
	history = view_read_page(listed).messages;
	for (size_t i = json_array_size(history); i > 0; i--) {
		const struct view_message one = view_read_message(json_array_get(history, i - 1));

		if (one.is_received && one.number > sent.number)
			add_event(events, one.json, "received");
	}
	json_decref(got);
	json_decref(listed);
	return events;
}
