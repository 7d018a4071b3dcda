/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/cluster/invite_sync.h"

#include <stdlib.h>

#include "daemon/net/ask.h"
#include "proto/base/mem.h"
#include "proto/p2pos/protocols.h"

struct invite_sync {
	struct invite_sync_opts o;
	struct list comparisons; /* struct comparison */
	struct timer timeout;    /* armed while the table is syncing */
	mono_t syncing_since;
	bool has_response; /* to a comparison that started at or after `syncing_since` */
};

/* A request that waits for its response. */
struct comparison {
	struct list node;
	struct invite_sync *s;
	struct ask *ask;
	uint64_t conn;
	mono_t sent_at;
};

static void end_syncing(void *arg, mono_t now)
{
	struct invite_sync *s = arg;

	(void)now;
	loop_timer_stop(s->o.loop, &s->timeout);
	invites_set_syncing(s->o.table, false);
	s->o.on_change(s->o.arg);
}

void invite_sync_catch_up(struct invite_sync *s)
{
	invites_set_syncing(s->o.table, true);
	s->syncing_since = loop_now(s->o.loop);
	s->has_response = false;
	loop_timer_in_ms(s->o.loop, &s->timeout, INVITE_SYNC_MS);
}

static void review_syncing(struct invite_sync *s)
{
	if (!invites_is_syncing(s->o.table))
		return;
	if (s->has_response && list_is_empty(&s->comparisons))
		end_syncing(s, loop_now(s->o.loop));
}

/* Returns false if the response is a refusal: the peer does not know yet that this node is a member. */
static bool handle_response(struct invite_sync *s, uint64_t conn, struct bytes json)
{
	struct invite_list l;

	if (core_conn_class(s->o.core, conn) != CORE_MEMBER || invite_list_parse(json, &l))
		return false;
	for (size_t i = 0; i < l.count && i < INVITES_STORED_MAX; i++)
		invites_merge(s->o.table, &l.at[i], core_snapshot(s->o.core), loop_wall(s->o.loop));
	if (l.count > 0)
		s->o.on_change(s->o.arg);
	invite_list_deinit(&l);
	return true;
}

static void on_response(void *arg, int err, struct bytes json)
{
	struct comparison *c = arg;
	struct invite_sync *s = c->s;
	bool has_succeeded = !err && handle_response(s, c->conn, json);

	if (has_succeeded && !mono_before(c->sent_at, s->syncing_since))
		s->has_response = true;
	list_remove(&c->node);
	free(c);
	review_syncing(s);
}

/* One snapshot can give several reasons to compare, in the same turn of the loop. */
static bool was_just_sent(const struct invite_sync *s, uint64_t conn)
{
	list_each (node, &s->comparisons) {
		const struct comparison *c = list_entry(node, struct comparison, node);

		if (c->conn == conn && !mono_before(c->sent_at, loop_now(s->o.loop)))
			return true;
	}
	return false;
}

static void send_comparison(struct invite_sync *s, uint64_t conn, bool is_final)
{
	const struct invite_comparison request = {.digest = invites_digest(s->o.table), .is_final = is_final};
	struct comparison *c = xmalloc(sizeof(*c));
	struct ask_opts o = {.conn = conn, .protocol = PROTOCOL_INVITE, .answer_limits = &INVITE_TABLE_LIMITS,
		.timeout_ms = INVITE_SYNC_MS, .on_done = on_response, .arg = c};
	struct buf text = BUF_INIT;

	*c = (struct comparison){.s = s, .conn = conn, .sent_at = loop_now(s->o.loop)};
	(void)invite_comparison_print(&text, &request); /* the buffer has no limit */
	o.question = buf_bytes(&text);
	if (ask_send(s->o.streams, &o, &c->ask))
		free(c);
	else
		list_append(&s->comparisons, &c->node);
	buf_deinit(&text);
}

void invite_sync_compare(struct invite_sync *s, uint64_t conn)
{
	if (!was_just_sent(s, conn))
		send_comparison(s, conn, false);
}

void invite_sync_respond(struct invite_sync *s, uint64_t conn, const struct invite_comparison *c, struct buf *out)
{
	const struct invite *all[INVITES_STORED_MAX];
	bool differs = c->digest != invites_digest(s->o.table);
	bool needs_response = invites_is_syncing(s->o.table) && list_is_empty(&s->comparisons);
	size_t count = 0;

	while (differs && count < INVITES_STORED_MAX && (all[count] = invites_at(s->o.table, count)))
		count++;
	(void)invite_list_print(out, all, count); /* a full table is within INVITE_TABLE_LIMITS */
	if (!c->is_final && (differs || needs_response))
		send_comparison(s, conn, true);
}

struct invite_sync *invite_sync_new(const struct invite_sync_opts *o)
{
	struct invite_sync *s = xcalloc(1, sizeof(*s));

	s->o = *o;
	s->timeout = TIMER(end_syncing, s);
	list_init(&s->comparisons);
	return s;
}

void invite_sync_free(struct invite_sync *s)
{
	loop_timer_stop(s->o.loop, &s->timeout);
	list_each (node, &s->comparisons) {
		struct comparison *c = list_entry(node, struct comparison, node);

		list_remove(node);
		ask_cancel(c->ask);
		free(c);
	}
	free(s);
}
