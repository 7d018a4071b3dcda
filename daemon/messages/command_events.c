/* SPDX-License-Identifier: Apache-2.0 */
/* command_events.c: changes the state of a received command, and sends the report and the receipt that follow. */
#include <stdlib.h>

#include "daemon/messages/messenger_private.h"
#include "proto/cluster/clocks.h"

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
	if (a->is_new && a->rows[0].command.state == COMMAND_REJECTED)
		messenger_recount_expired(c->m);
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
