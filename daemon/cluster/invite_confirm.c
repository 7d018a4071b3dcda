/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/cluster/invite_confirm.h"

#include <stdlib.h>

#include "daemon/net/ask.h"
#include "proto/base/mem.h"
#include "proto/p2pos/exchange.h"
#include "proto/p2pos/protocols.h"

#define ANSWER_MS 5000

/* The last answer frees it. */
struct confirmation {
	size_t open_count, missing_count;
	void (*on_done)(void *arg, bool is_confirmed); /* NULL once it has run */
	void *arg;
};

struct request {
	struct list node;
	struct ask *ask;
	struct confirmation *confirmation;
};

static void count_answer(struct confirmation *c, bool is_acknowledged)
{
	c->open_count--;
	if (is_acknowledged && c->missing_count > 0)
		c->missing_count--;
	if (c->on_done && (c->missing_count == 0 || c->open_count == 0)) {
		c->on_done(c->arg, c->missing_count == 0);
		c->on_done = NULL;
	}
	if (c->open_count == 0)
		free(c);
}

static void end_request(struct request *r, bool is_acknowledged)
{
	list_remove(&r->node);
	count_answer(r->confirmation, is_acknowledged);
	free(r);
}

static void on_answer(void *arg, int err, struct bytes json)
{
	struct admin_answer answer;

	end_request(arg, !err && admin_answer_parse(json, &answer) == 0 && answer.ok);
}

static void send_request(
	const struct invite_opts *o, struct list *requests, uint64_t conn, struct bytes text, struct confirmation *c)
{
	static const struct json_limits limits = {1024, 8, 1024};
	struct request *r = xcalloc(1, sizeof(*r));
	const struct ask_opts opts = {.conn = conn,
		.protocol = PROTOCOL_INVITE,
		.question = text,
		.answer_limits = &limits,
		.timeout_ms = ANSWER_MS,
		.on_done = on_answer,
		.arg = r};

	if (ask_send(o->streams, &opts, &r->ask)) {
		free(r);
		return;
	}
	r->confirmation = c;
	c->open_count++;
	list_append(requests, &r->node);
}

static bool is_voter(const struct invite_opts *o, const struct peer_id *peer)
{
	struct core_member m;

	return core_member_get(o->core, peer, loop_wall(o->loop), loop_now(o->loop), &m) && !m.is_non_voting;
}

void invite_confirm_send(const struct invite_opts *o, struct list *requests, const struct invite *i,
	void (*on_done)(void *arg, bool is_confirmed), void *arg)
{
	struct confirmation *confirmation = xmalloc(sizeof(*confirmation));
	struct invite bare = *i;
	const struct invite *list = &bare;
	struct buf text = BUF_INIT;
	struct core_view view;
	struct swarm_conn c;

	core_view(o->core, loop_wall(o->loop), loop_now(o->loop), &view);
	*confirmation = (struct confirmation){1, view.needed, on_done, arg}; /* this node answers last */
	bare.requests = NULL;
	bare.request_count = 0;
	(void)invite_list_print(&text, &list, 1); /* no limit of its own */
	/* A voter with a backup connection must count once. */
	for (uint64_t id = 0; (id = swarm_next(o->swarm, id)) && swarm_get(o->swarm, id, &c);)
		if (c.is_up && swarm_find(o->swarm, &c.peer) == id && is_voter(o, &c.peer))
			send_request(o, requests, id, buf_bytes(&text), confirmation);
	buf_deinit(&text);
	count_answer(confirmation, is_voter(o, swarm_self(o->swarm)));
}

void invite_confirm_cancel(struct list *requests)
{
	list_each (node, requests) {
		struct request *r = list_entry(node, struct request, node);

		ask_cancel(r->ask);
		end_request(r, false);
	}
}
