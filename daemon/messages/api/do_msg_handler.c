/* SPDX-License-Identifier: Apache-2.0 */
/* msg.start and msg.finish: store the start and the result of a handler, and keep its dead letters. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/api/dispatch.h"
#include "daemon/messages/api/message_clients.h"
#include "daemon/control/client.h"
#include "daemon/control/server.h"
#include "daemon/control/shape.h"
#include "daemon/sys/log.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/messages/outcome.h"

#define OFFER_PAGES_MAX 20 /* of MSGDB_ROWS_MAX file messages each; an older offer is not found */

/* One call of either method. */
struct handling {
	struct ticket *ticket;
	struct control *control;
	struct messenger *messenger;
	int64_t number;
	struct peer_id from;
	struct command_file file;
	unsigned pages;
	struct command_facts facts; /* for command_gate_check() */
};

/* Ends the call if `err` is set or its client is gone. */
static bool end_on_error(struct handling *h, int err)
{
	if (!err && ticket_is_wanted(h->ticket))
		return false;
	if (err == P2P_ERR_NOT_FOUND)
		ticket_fail(h->ticket, RPC_ERR_NOT_FOUND, "this node has no unread message with that number");
	else
		ticket_fail(h->ticket, RPC_ERR_STORAGE, NULL);
	free(h);
	return true;
}

static struct answer *read_number(struct call *c, int64_t *ret)
{
	struct answer *answer = call_require_messaging(c);
	uint64_t number = 0;

	if (!answer)
		answer = call_uint(c, "number", 1, INT64_MAX, 0, &number);
	*ret = (int64_t)number;
	return answer;
}

static struct handling *handling_new(struct call *c, int64_t number)
{
	struct handling *h = xcalloc(1, sizeof(*h));

	h->number = number;
	h->messenger = messages_of(call_node(c))->messenger;
	h->control = call_client(c)->control;
	return h;
}

static int read_command(const struct msgdb_result *a, struct message *ret)
{
	if (a->err)
		return a->err;
	if (a->rows[0].is_out || a->rows[0].state != MSGDB_DELIVERED || message_parse(a->rows[0].raw, ret))
		return P2P_ERR_NOT_FOUND;
	return 0;
}

/* For the result of an event. A command that refuses it is finished or withdrawn. */
static int read_changed_command(const struct msgdb_result *a, struct message *ret)
{
	if (a->err)
		return a->err;
	return !a->is_new || message_parse(a->rows[0].raw, ret) ? P2P_ERR_NOT_FOUND : 0;
}

/* ---- msg.start ---- */

static json_t *serialize_file(const struct handling *h)
{
	const struct command_file *f = &h->file;
	char name[FILE_NAME_MAX + 1], root[FILE_HASH_TEXT_SIZE];
	const char *state = command_file_state(f);

	if (!f->is_found && !f->by_hash)
		return json_null();
	return json_pack("{s:s, s:s, s:s, s:I, s:s, s:s?}", "state", state,
		"name", file_offer_inbox_name(&f->offer, name), "root", file_hash_text(&f->offer.root, root),
		"size", (json_int_t)f->offer.size, "kind", file_kind_name(f->offer.attributes.kind),
		"inbox", files_inbox(messages_of(ticket_node(h->ticket))->files));
}

static void answer_start(struct handling *h, unsigned attempt, const char *waits_for)
{
	ticket_ok(h->ticket,
		json_pack("{s:I, s:o, s:s*, s:o*}", "attempt", (json_int_t)attempt, "file", serialize_file(h),
			"waits_for", waits_for, "late", h->facts.is_late ? json_true() : NULL));
	free(h);
}

/* The client still holds a command that was withdrawn after it took it, and will not mention it again. */
static bool end_if_refused(struct handling *h, const struct msgdb_result *a, int err)
{
	struct message m;

	if (err == P2P_ERR_NOT_FOUND && a->count && ticket_is_wanted(h->ticket) && !message_parse(a->rows[0].raw, &m))
		message_clients_release(messages_of(h->control->node)->clients, &m.id);
	return end_on_error(h, err);
}

static void on_attempt_counted(void *arg, const struct msgdb_result *a)
{
	struct handling *h = arg;
	struct message m = {0};

	if (end_if_refused(h, a, read_changed_command(a, &m)))
		return;
	message_clients_set_started(messages_of(h->control->node)->clients, &m.id, true);
	answer_start(h, a->rows[0].command.attempts, NULL);
}

/* The count is stored before the handler runs, so it also limits a handler that crashes or reboots the machine. */
static void count_attempt(struct handling *h)
{
	messenger_apply_event(h->messenger, (struct msgdb_event){.number = h->number, .event = COMMAND_ON_START},
		on_attempt_counted, h);
}

static void load_command(struct handling *h, msgdb_fn *fn)
{
	const struct msgdb_query q = {
		.what = MSGDB_FIND_COMMAND, .before = h->number, .limit = 1, .cluster_ms = messenger_cluster_ms(h->messenger)};

	msgdb_find(messenger_db(h->messenger), &q, fn, h);
}

static void on_command_to_check(void *arg, const struct msgdb_result *a);

static void fail_stopping(struct handling *h)
{
	ticket_fail(h->ticket, RPC_ERR_SHUTTING_DOWN, NULL);
	free(h);
}

static void on_caught_up(void *arg, enum command_round round)
{
	struct handling *h = arg;

	h->facts.round = round;
	if (round != COMMAND_ROUND_NONE)
		load_command(h, on_command_to_check);
	else
		fail_stopping(h);
}

static void on_command_to_check(void *arg, const struct msgdb_result *a)
{
	struct handling *h = arg;
	enum command_verdict verdict = COMMAND_MAY_START;
	struct message m = {0};

	if (end_if_refused(h, a, read_command(a, &m)))
		return;
	h->facts.is_late =
		h->facts.late_policy == COMMAND_LATE_BY_NAME ? a->rows[0].is_late_by_name : a->rows[0].is_late;
	if (command_is_topic(m.topic))
		verdict = command_gate_check(h->control->node, &a->rows[0], &m,
			message_clients_get_needs(messages_of(h->control->node)->clients, &m), h->facts);
	else if (command_file_result(&h->file) == COMMAND_FILE_PENDING)
		verdict = COMMAND_AWAITS_FILE;
	switch (verdict) {
	case COMMAND_MAY_START: count_attempt(h); break;
	case COMMAND_MUST_CATCH_UP: command_gate_catch_up(h->control, on_caught_up, h); break;
	case COMMAND_AWAITS_CLOCK: answer_start(h, 0, "clock"); break;
	case COMMAND_AWAITS_QUORUM: answer_start(h, 0, "quorum"); break;
	case COMMAND_AWAITS_FILE: answer_start(h, 0, "file"); break;
	case COMMAND_AWAITS_SENDER: answer_start(h, 0, "sender"); break;
	case COMMAND_NODE_STOPPING: fail_stopping(h); break;
	case COMMAND_FINISHED:
	case COMMAND_EXPIRED:
	case COMMAND_SUPERSEDED:
	case COMMAND_FILE_LOST:
	case COMMAND_NO_ADMIN:
	case COMMAND_WRONG_SENDER:
		command_gate_reject(h->control->node, &a->rows[0], &m, verdict);
		(void)end_if_refused(h, a, P2P_ERR_NOT_FOUND);
		break;
	}
}

static enum command_transfer classify_transfer(const struct handling *h)
{
	if (command_file_result(&h->file) != COMMAND_FILE_PENDING)
		return h->file.by_hash || h->file.is_found ? COMMAND_TRANSFER_ENDED : COMMAND_TRANSFER_NONE;
	if (messenger_can_reach_soon(h->messenger, &h->from))
		return COMMAND_TRANSFER_ACTIVE;
	if (groups_can_reach(messages_of(h->control->node)->groups, &h->from))
		return COMMAND_TRANSFER_SENDER_OFFLINE;
	return COMMAND_TRANSFER_SENDER_REMOVED;
}

static void search_offers(struct handling *h, int64_t before);

static void on_offers(void *arg, const struct msgdb_result *a)
{
	struct handling *h = arg;
	bool is_settled = false;
	struct message m;

	if (end_on_error(h, a->err))
		return;
	for (size_t i = 0; i < a->count && !is_settled; i++) {
		const struct msgdb_row *row = &a->rows[i];
		const int64_t age_ms = messenger_unix_ms(h->messenger) - row->changed_ms;

		/* Files stay in the history for good, but an old one must not make a name ambiguous. */
		if (row->state >= MSGDB_READ && age_ms > MSGDB_HISTORY_MS) {
			is_settled = age_ms > MSGDB_HISTORY_MS + MESSAGE_LIFE_MS_MAX; /* all earlier ones are old too */
			continue;
		}
		if (row->is_out || message_parse(row->raw, &m) ||
			(!peer_id_eq(&m.from, &h->from) && !core_is_member(ticket_node(h->ticket)->core, &m.from)))
			continue;
		is_settled = command_file_consider(&h->file, &m, row->number < h->number,
			row->state == MSGDB_DELIVERED && m.expires_ms > messenger_unix_ms(h->messenger));
	}
	if (!is_settled && a->more && ++h->pages < OFFER_PAGES_MAX) {
		search_offers(h, a->last);
		return;
	}
	if (!is_settled && a->more)
		command_file_give_up(&h->file);
	h->facts.transfer = classify_transfer(h);
	load_command(h, on_command_to_check);
}

static void search_offers(struct handling *h, int64_t before)
{
	const struct msgdb_query q = {.what = MSGDB_FIND_HISTORY, .topic = FILE_TOPIC, .before = before,
		.limit = MSGDB_ROWS_MAX};

	msgdb_find(messenger_db(h->messenger), &q, on_offers, h);
}

static void on_name_searched(void *arg, const struct msgdb_result *a)
{
	if (a->count > 0 || a->more)
		search_offers(arg, 0);
	else
		on_offers(arg, a);
}

/* Almost any short body could be a file name. The database rules that out faster than on_offers() does. */
static void search_name(struct handling *h)
{
	char name[FILE_NAME_MAX + 1], text[FILE_NAME_MAX + 2];
	const struct msgdb_query q = {.what = MSGDB_FIND_HISTORY, .topic = FILE_TOPIC, .text = text, .limit = 1};

	(void)snprintf(text, sizeof(text), " %s", file_offer_inbox_name(&h->file.offer, name));
	msgdb_find(messenger_db(h->messenger), &q, on_name_searched, h);
}

static void on_command_to_start(void *arg, const struct msgdb_result *a)
{
	struct handling *h = arg;
	struct message m = {0};

	if (end_if_refused(h, a, read_command(a, &m)))
		return;
	h->from = m.from;
	if (command_file_init(&h->file, &m))
		search_name(h);
	else
		on_command_to_check(h, a);
}

struct answer *do_MSG_START(struct call *c)
{
	int64_t number;
	struct answer *answer = read_number(c, &number);
	const char *late = call_text(c, "late");
	enum command_late_policy policy = COMMAND_LATE_REJECT;
	struct handling *h;

	if (!answer && late && !command_parse_late_policy(late, &policy))
		answer = call_refuse_param(c, "late", "must be run, reject or by-name");
	if (answer)
		return answer;
	h = handling_new(c, number);
	h->facts.late_policy = policy;
	h->facts.may_lack_quorum = call_flag(c, "without_quorum");
	answer = call_later(c, &h->ticket);
	load_command(h, on_command_to_start);
	return answer;
}

/* ---- msg.finish ---- */

static void on_finished(void *arg, const struct msgdb_result *a)
{
	struct handling *h = arg;
	char id[MESSAGE_ID_TEXT_SIZE];
	struct message m = {0};
	const int err = read_changed_command(a, &m);
	const enum command_state state = err ? COMMAND_UNKNOWN : a->rows[0].command.state;

	if (state == COMMAND_FAILED)
		log_info("MESSAGE", "message_dead", kv_text("id", message_id_text(&m.id, id)),
			kv_peer("peer_id", &m.from), kv_text("reason", message_refusal_name(MESSAGE_HANDLER_FAILED)));
	if (end_on_error(h, err))
		return;
	message_clients_set_started(messages_of(h->control->node)->clients, &m.id, false);
	if (command_is_final(state))
		message_clients_release(messages_of(h->control->node)->clients, &m.id);
	ticket_ok(h->ticket, json_pack("{s:b}", "changed", command_is_final(state)));
	free(h);
}

static struct answer *read_output(struct call *c, const char *param, size_t max, struct buf *ret)
{
	const char *coded = call_text(c, param);

	if (coded && (text_unbase64(ret, bytes_str(coded)) || ret->len > max))
		return call_refuse_param(c, param, "must be at most %zu bytes in base64", max);
	return NULL;
}

/* The result goes to the database at once and in one request, so it is stored even if the client is gone by then. */
static struct answer *store_result(struct call *c, int64_t number, struct outcome *o)
{
	struct handling *h = handling_new(c, number);
	struct answer *answer = call_later(c, &h->ticket);
	enum command_event event = COMMAND_ON_SUCCESS;

	if (o->exit_code) {
		o->state = call_flag(c, "retry") ? OUTCOME_RETRYING : OUTCOME_FAILED;
		event = call_flag(c, "retry") ? COMMAND_ON_FAILURE : COMMAND_ON_LAST_FAILURE;
	}
	messenger_apply_event(
		h->messenger, (struct msgdb_event){.number = number, .event = event, .outcome = o}, on_finished, h);
	return answer;
}

struct answer *do_MSG_FINISH(struct call *c)
{
	struct buf output = BUF_INIT, errors = BUF_INIT; /* bounded by the size of a request */
	uint64_t code = 0;
	int64_t number = 0;
	struct answer *answer = call_uint(c, "exit_code", 0, 255, 0, &code);

	if (!answer)
		answer = read_output(c, "output_base64", (size_t)MESSAGE_BODY_MAX, &output);
	if (!answer)
		answer = read_output(c, "stderr_base64", OUTCOME_ERRORS_MAX, &errors);
	if (!answer)
		answer = read_number(c, &number);
	if (!answer)
		answer = store_result(c, number,
			&(struct outcome){.exit_code = (unsigned)code,
				.output = buf_bytes(&output),
				.errors = buf_bytes(&errors)});
	buf_deinit(&output);
	buf_deinit(&errors);
	return answer;
}

/* ---- dead letters ---- */

struct revival {
	struct messenger *messenger;
	struct message_id id;
	message_action_fn *if_outgoing;
	msgdb_fn *fn;
	void *arg;
};

static void on_revived(void *arg, const struct msgdb_result *a)
{
	struct revival *r = arg;

	if (a->is_new)
		r->fn(r->arg, a);
	else
		r->if_outgoing(r->messenger, &r->id, r->fn, r->arg);
	free(r);
}

void revive_dead_letter(struct messenger *m, const struct message_id *id, enum msgdb_state state,
	message_action_fn *if_outgoing, msgdb_fn *fn, void *arg)
{
	const struct msgdb_mark mark = {.id = *id, .only_from = MSGDB_DEAD, .state = state,
		.now_ms = messenger_unix_ms(m)};
	struct revival *r = xcalloc(1, sizeof(*r));

	*r = (struct revival){m, *id, if_outgoing, fn, arg};
	msgdb_mark(messenger_db(m), &mark, on_revived, r);
}
