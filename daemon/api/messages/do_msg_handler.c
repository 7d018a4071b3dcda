/* SPDX-License-Identifier: Apache-2.0 */
/* msg.start and msg.finish: count the attempts of a handler, report its result, and keep its dead letters. */
#include <stdlib.h>

#include "daemon/api/dispatch.h"
#include "daemon/api/messages/message_clients.h"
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
	struct message_clients *box;
	struct messenger *messenger;
	int64_t number;
	struct outcome outcome;
	struct peer_id from;
	struct buf output;
	struct command_file file;
	unsigned pages;
};

static void handling_free(struct handling *h)
{
	buf_deinit(&h->output);
	free(h);
}

/* Ends the call if `err` is set or its client is gone. */
static bool end_on_error(struct handling *h, int err)
{
	if (!err && ticket_is_wanted(h->ticket))
		return false;
	if (err == P2P_ERR_NOT_FOUND)
		ticket_fail(h->ticket, RPC_ERR_NOT_FOUND, "this node has no unread message with that number");
	else
		ticket_fail(h->ticket, RPC_ERR_STORAGE, NULL);
	handling_free(h);
	return true;
}

static struct answer *load_command(struct call *c, struct handling *take_h, msgdb_fn *fn)
{
	struct msgdb_query q = {.what = MSGDB_FIND_ONE, .limit = 1};
	struct answer *answer = call_require_messaging(c);
	uint64_t number;

	if (!answer)
		answer = call_uint(c, "number", 1, INT64_MAX, 0, &number);
	if (answer) {
		handling_free(take_h);
		return answer;
	}
	q.before = take_h->number = (int64_t)number;
	take_h->messenger = call_node(c)->messenger;
	take_h->box = call_client(c)->control->message_clients;
	answer = call_later(c, &take_h->ticket);
	msgdb_find(messenger_db(take_h->messenger), &q, fn, take_h);
	return answer;
}

static int read_command(struct handling *h, const struct msgdb_result *a, struct message *ret)
{
	if (a->err)
		return a->err;
	if (a->rows[0].is_out || a->rows[0].state != MSGDB_DELIVERED || message_parse(a->rows[0].raw, ret))
		return P2P_ERR_NOT_FOUND;
	h->outcome.id = ret->id;
	h->outcome.attempt = a->rows[0].tries;
	h->from = ret->from;
	return 0;
}

static void mark_command(struct handling *h, enum msgdb_state state, msgdb_fn *fn)
{
	const struct msgdb_mark mark = {.id = h->outcome.id, .only_from = MSGDB_DELIVERED, .state = state,
		.tries = h->outcome.attempt, .why = state == MSGDB_DEAD ? MESSAGE_HANDLER_FAILED : MESSAGE_NONE,
		.now_ms = messenger_unix_ms(h->messenger)};

	msgdb_mark(messenger_db(h->messenger), &mark, fn, h);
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
		"inbox", files_inbox(ticket_node(h->ticket)->files));
}

static void answer_start(struct handling *h, unsigned attempt)
{
	ticket_ok(h->ticket, json_pack("{s:I, s:o}", "attempt", (json_int_t)attempt, "file", serialize_file(h)));
	handling_free(h);
}

static void on_attempt_counted(void *arg, const struct msgdb_result *a)
{
	struct handling *h = arg;

	if (!end_on_error(h, a->err))
		answer_start(h, h->outcome.attempt);
}

/* The count is stored before the handler runs, so it also limits a handler that crashes or reboots the machine. */
static void count_attempt(struct handling *h)
{
	h->outcome.attempt++;
	mark_command(h, MSGDB_DELIVERED, on_attempt_counted);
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
	if (command_file_result(&h->file) == COMMAND_FILE_PENDING)
		answer_start(h, 0);
	else
		count_attempt(h);
}

static void search_offers(struct handling *h, int64_t before)
{
	const struct msgdb_query q = {.what = MSGDB_FIND_HISTORY, .topic = FILE_TOPIC, .before = before,
		.limit = MSGDB_ROWS_MAX};

	msgdb_find(messenger_db(h->messenger), &q, on_offers, h);
}

static void on_command_to_start(void *arg, const struct msgdb_result *a)
{
	struct handling *h = arg;
	struct message m = {0};

	if (end_on_error(h, read_command(h, a, &m)))
		return;
	if (command_file_init(&h->file, &m))
		search_offers(h, 0);
	else
		count_attempt(h);
}

struct answer *do_MSG_START(struct call *c)
{
	return load_command(c, xcalloc(1, sizeof(struct handling)), on_command_to_start);
}

/* ---- msg.finish ---- */

static void on_finished(void *arg, const struct msgdb_result *a)
{
	struct handling *h = arg;
	char id[MESSAGE_ID_TEXT_SIZE];

	if (!a->err && h->outcome.state == OUTCOME_FAILED)
		log_info("MESSAGE", "message_dead", kv_text("id", message_id_text(&h->outcome.id, id)),
			kv_peer("peer_id", &h->from), kv_text("reason", message_refusal_name(MESSAGE_HANDLER_FAILED)));
	if (end_on_error(h, a->err))
		return;
	if (h->outcome.state != OUTCOME_RETRYING)
		message_clients_release(h->box, &h->outcome.id);
	ticket_ok(h->ticket, json_pack("{s:b}", "changed", a->is_new));
	handling_free(h);
}

/* The report is stored first. A crash in between repeats the attempt, but never hides its result. If the queue to
 * the sender is full, the report is dropped: otherwise the handler would run again and again. */
static void on_report_queued(void *arg, int err, const struct message_id *id)
{
	struct handling *h = arg;

	(void)id;
	if (end_on_error(h, err == P2P_ERR_FULL ? 0 : err))
		return;
	switch (h->outcome.state) {
	case OUTCOME_OK: messenger_mark_read(h->messenger, &h->outcome.id, on_finished, h); break;
	case OUTCOME_FAILED: mark_command(h, MSGDB_DEAD, on_finished); break;
	case OUTCOME_RETRYING: on_finished(h, &(struct msgdb_result){0}); break;
	}
}

static void on_command_to_finish(void *arg, const struct msgdb_result *a)
{
	struct handling *h = arg;
	struct message m = {0}, report;
	struct buf body = BUF_INIT;
	bool is_due;
	int err = 0;

	if (end_on_error(h, read_command(h, a, &m)))
		return;
	h->outcome.output = buf_bytes(&h->output);
	if (h->outcome.attempt == 0)
		h->outcome.attempt = 1; /* the client did not call msg.start */
	is_due = outcome_make_message(&m, &h->outcome, &body, &report);
	if (is_due)
		err = messenger_send(h->messenger, &report, MESSAGE_LIFE_MS_DEFAULT, false, on_report_queued, h);
	if (!is_due || err)
		on_report_queued(h, err, NULL);
	buf_deinit(&body);
}

struct answer *do_MSG_FINISH(struct call *c)
{
	const char *coded = call_text(c, "output_base64");
	struct buf output = BUF_WITH_MAX(MESSAGE_BODY_MAX + 3); /* base64 is decoded in groups of three bytes */
	uint64_t code;
	struct answer *answer = call_uint(c, "exit_code", 0, 255, 0, &code);
	struct handling *h;

	if (!answer && coded && (text_unbase64(&output, bytes_str(coded)) || output.len > MESSAGE_BODY_MAX))
		answer = call_refuse_param(c, "output_base64", "must be at most %d bytes in base64", MESSAGE_BODY_MAX);
	if (answer) {
		buf_deinit(&output);
		return answer;
	}
	h = xcalloc(1, sizeof(*h));
	h->output = output;
	h->outcome.exit_code = (unsigned)code;
	h->outcome.state = code == 0 ? OUTCOME_OK : call_flag(c, "retry") ? OUTCOME_RETRYING : OUTCOME_FAILED;
	return load_command(c, h, on_command_to_finish);
}

/* ---- rejected commands ---- */

static void ignore_result(void *arg, int err, const struct message_id *id)
{
	(void)arg;
	(void)err;
	(void)id;
}

void report_rejected_command(const struct control_node *n, const struct message *command, const char *why)
{
	const struct outcome o = {.id = command->id, .state = OUTCOME_FAILED, .exit_code = OUTCOME_NOT_RUN,
		.output = bytes_str(why)};
	struct buf body = BUF_INIT;
	struct message report;

	if (core_is_member(n->core, &command->from) && outcome_make_message(command, &o, &body, &report))
		(void)messenger_send(n->messenger, &report, MESSAGE_LIFE_MS_DEFAULT, true, ignore_result, NULL);
	buf_deinit(&body);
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
