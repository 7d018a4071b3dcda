/* SPDX-License-Identifier: Apache-2.0 */
/* command_events.c: changes the state of a command, and sends the report and the receipt that follow. */
#include <stdlib.h>

#include "daemon/messages/messenger_private.h"
#include "daemon/sys/log.h"
#include "proto/base/text.h"
#include "proto/cluster/clocks.h"

#define DELAY_SEC_MIN 2 /* a smaller difference between clocks raises no alert `clock_skew` either */

struct change {
	struct messenger *m;
	struct outcome outcome;
	struct buf text; /* the bytes to which `outcome` points */
	msgdb_fn *fn;
	void *arg;
};

static void on_changed(void *arg, const struct msgdb_result *a)
{
	struct change *c = arg;
	struct message command;

	if (a->has_report && message_parse(a->rows[0].raw, &command) == 0)
		messenger_resume_sending(c->m, &command.from);
	if (a->is_new && a->rows[0].command.state == COMMAND_DONE)
		messenger_send_receipt(c->m, a);
	if (a->is_new && command_is_failure(a->rows[0].command.state))
		messenger_recount_failures(c->m);
	if (c->fn)
		c->fn(c->arg, a);
	buf_deinit(&c->text);
	free(c);
}

int64_t messenger_cluster_ms(const struct messenger *m)
{
	return core_get_cluster_ms(m->o.core, loop_wall(m->o.loop), loop_now(m->o.loop));
}

void messenger_apply_event(struct messenger *m, struct msgdb_event e, msgdb_fn *fn, void *arg)
{
	const struct outcome *outcome = e.outcome;
	struct change *c = xcalloc(1, sizeof(*c));

	e.now_ms = messenger_unix_ms(m);
	e.cluster_ms = messenger_cluster_ms(m);
	*c = (struct change){.m = m, .text = BUF_INIT, .fn = fn, .arg = arg};
	if (outcome) {
		(void)buf_put(&c->text, outcome->output); /* the buffer has no maximum */
		(void)buf_put(&c->text, outcome->errors);
		c->outcome = *outcome;
		c->outcome.output = bytes_head(buf_bytes(&c->text), outcome->output.len);
		c->outcome.errors = bytes_from(buf_bytes(&c->text), outcome->output.len);
		e.outcome = &c->outcome;
		messenger_new_id(m, &e.report_id);
	}
	msgdb_apply_event(m->msgdb, &e, on_changed, c);
}

void messenger_reject(
	struct messenger *messenger, const struct msgdb_row *row, const struct message *m, enum message_refusal why)
{
	const int64_t delay_s = (row->delivered_ms - m->created_ms) / 1000;
	struct outcome outcome = {.state = OUTCOME_FAILED, .exit_code = OUTCOME_NOT_RUN};
	struct msgdb_event event = {.number = row->number, .event = COMMAND_ON_REJECT};
	char topic[MESSAGE_TOPIC_MAX + 1];
	struct buf text = BUF_INIT; /* unbounded */

	(void)buf_put_str(&text, why == MESSAGE_EXPIRED ? "the command has expired" : message_refusal_text(why));
	if (why == MESSAGE_SUPERSEDED)
		(void)buf_put_str(&text, ", going by the senders' clocks (see msg watch --late)");
	if (delay_s >= DELAY_SEC_MIN && (why == MESSAGE_SUPERSEDED || why == MESSAGE_EXPIRED))
		(void)buf_printf(&text, "; it was delayed by %lld s, or its sender's clock is that far behind",
			(long long)delay_s);
	outcome.output = buf_bytes(&text);
	if (command_is_topic(m->topic))
		event.why = why;
	if (m->topic.len > 0 && core_is_member(messenger->o.core, &m->from))
		event.outcome = &outcome;
	(void)text_copy(topic, sizeof(topic), m->topic);
	log_warn("MESSAGE", "message_refused", kv_peer("peer_id", &m->from), kv_text("topic", topic),
		kv_text("reason", message_refusal_name(why)));
	messenger_apply_event(messenger, event, NULL, NULL);
	buf_deinit(&text);
}

static void reject_expired(void *arg, const struct msgdb_result *a)
{
	struct message command;

	for (size_t i = 0; i < a->count; i++)
		if (message_parse(a->rows[i].raw, &command) == 0)
			messenger_reject(arg, &a->rows[i], &command, MESSAGE_EXPIRED);
}

void messenger_expire_commands(struct messenger *m)
{
	const struct msgdb_query q = {
		.what = MSGDB_FIND_EXPIRED, .now_ms = messenger_unix_ms(m), .limit = MSGDB_ROWS_MAX};

	msgdb_find(m->msgdb, &q, reject_expired, m);
}

static void fail_unfinished(void *arg, const struct msgdb_result *a)
{
	struct messenger *m = arg;
	struct msgdb_mark mark = {.is_out = true,
		.only_from = MSGDB_DELIVERED,
		.state = MSGDB_DEAD,
		.why = MESSAGE_NO_RESULT,
		.now_ms = messenger_unix_ms(m)};
	struct message command;

	for (size_t i = 0; i < a->count; i++) {
		if (message_parse(a->rows[i].raw, &command))
			continue;
		mark.id = command.id;
		msgdb_mark(m->msgdb, &mark, NULL, NULL);
	}
	if (a->count > 0)
		messenger_recount_failures(m);
}

/* One page is enough to raise the problem. */
void messenger_fail_commands(struct messenger *m, const struct peer_id *removed)
{
	const struct msgdb_query q = {.what = MSGDB_FIND_UNFINISHED, .peer = *removed, .limit = MSGDB_ROWS_MAX};

	if (msgdb_exists(m->msgdb))
		msgdb_find(m->msgdb, &q, fail_unfinished, m);
}
