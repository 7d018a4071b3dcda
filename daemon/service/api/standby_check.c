/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/service/api/standby_check.h"

#include <stdlib.h>
#include <string.h>

#include "daemon/control/server.h"
#include "daemon/net/ask.h"
#include "daemon/service/api/service_clients.h"
#include "proto/base/mem.h"
#include "proto/p2pos/protocols.h"

#define ANSWER_MS (SERVICE_VALIDATION_MS + 500)

static const struct json_limits answer_limits = REGISTRY_LIMITS;

/* ---- answering ---- */

struct asked {
	struct service_feature *feature;
	struct ask_call *call;
};

/* The exchange of records may be busy or slower, so the answer has the result itself. */
static void answer_member(void *arg)
{
	struct asked *a = arg;
	struct buf text = BUF_INIT;

	registry_write_own_reports(service_drive_read(a->feature->drive), &text);
	ask_answer(a->call, buf_bytes(&text));
	buf_deinit(&text);
	free(a);
}

static void on_question(void *arg, struct ask_call *call, int err, struct bytes text)
{
	struct service_feature *f = arg;
	struct asked *a;

	(void)err;
	(void)text;
	if (!f->drive || !f->node->control || f->node->is_stopping) {
		ask_refuse(call);
		return;
	}
	a = xcalloc(1, sizeof(*a));
	*a = (struct asked){f, call};
	if (!service_clients_validate(f->node->control, answer_member, a))
		answer_member(a);
}

void standby_check_serve(struct service_feature *f)
{
	list_init(&f->questions);
	(void)ask_serve(f->node->streams,
		&(struct ask_service){
			.protocol = PROTOCOL_VALIDATE, .is_budgeted = true, .on_question = on_question, .arg = f});
}

/* ---- asking ---- */

struct check {
	struct service_feature *feature;
	size_t open_count; /* the questions, and the validation on this node */
	void (*on_done)(void *arg);
	void *arg;
};

struct question {
	struct list node; /* in service_feature.questions */
	struct check *check;
	struct ask *ask;
	struct peer_id peer;
	uint64_t conn;
};

static void end_part(void *arg)
{
	struct check *check = arg;

	if (--check->open_count > 0)
		return;
	check->feature->check_count--;
	check->on_done(check->arg);
	free(check);
}

static void end_question(struct question *q)
{
	list_remove(&q->node);
	end_part(q->check);
	free(q);
}

static void on_answer(void *arg, int err, struct bytes text)
{
	struct question *q = arg;

	if (!err) /* otherwise the last result counts, as for an older release */
		(void)service_drive_receive(q->check->feature->drive, &q->peer, q->conn, text);
	end_question(q);
}

static bool has_asked(const struct check *check, const struct peer_id *peer)
{
	list_each (node, &check->feature->questions) {
		const struct question *q = list_entry(node, struct question, node);

		if (q->check == check && peer_id_eq(&q->peer, peer))
			return true;
	}
	return false;
}

static void ask_candidate(struct check *check, const struct peer_id *peer)
{
	struct service_feature *f = check->feature;
	struct ask_opts o = {.conn = service_drive_find_connection(f->drive, peer, PROTOCOL_VALIDATE),
		.protocol = PROTOCOL_VALIDATE,
		.answer_limits = &answer_limits,
		.timeout_ms = ANSWER_MS,
		.on_done = on_answer};
	struct question *q;

	if (!o.conn || has_asked(check, peer))
		return;
	o.arg = q = xcalloc(1, sizeof(*q));
	*q = (struct question){.check = check, .peer = *peer, .conn = o.conn};
	if (ask_send(f->node->streams, &o, &q->ask)) {
		free(q);
		return;
	}
	list_append(&f->questions, &q->node);
	check->open_count++;
}

/* Returns whether this node is one of them. */
static bool ask_candidates(struct check *check, const struct validation_scope *scope)
{
	const struct control_node *n = check->feature->node;
	const struct registry *r = service_drive_read(check->feature->drive);
	const mono_t now = loop_now(n->loop);
	struct registry_candidate c;
	struct registry_view v;
	bool includes_self = false;

	for (const char *name = ""; (name = registry_after(r, name)) != NULL;) {
		const bool is_held = registry_get(r, name, now, &v) && peer_id_eq(&v.holder, swarm_self(n->swarm));

		if (!(scope->held_services && is_held) && !(scope->service && strcmp(name, scope->service) == 0))
			continue;
		for (size_t i = 0; registry_candidate_at(r, name, i, now, &c); i++) {
			if (c.state != (scope->holder ? REPORT_RUNNING : REPORT_STANDBY))
				continue;
			if (c.is_self)
				includes_self = true;
			else
				ask_candidate(check, &c.peer);
		}
	}
	return includes_self;
}

bool standby_check_start(struct control *c, const struct validation_scope *scope, void (*on_done)(void *arg), void *arg)
{
	struct service_feature *f = services_of(c->node);
	struct check *check;

	if (f->check_count == STANDBY_CHECKS_MAX)
		return false;
	check = xcalloc(1, sizeof(*check));
	*check = (struct check){.feature = f, .on_done = on_done, .arg = arg};
	if (ask_candidates(check, scope) || scope->this_node)
		check->open_count += service_clients_validate(c, end_part, check);
	if (check->open_count == 0) {
		free(check);
		return false;
	}
	f->check_count++;
	return true;
}

void standby_check_close(struct service_feature *f)
{
	list_each (node, &f->questions) {
		struct question *q = list_entry(node, struct question, node);

		ask_cancel(q->ask);
		end_question(q);
	}
}
