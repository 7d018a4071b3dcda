/* SPDX-License-Identifier: Apache-2.0 */
/* do_cluster_status.c: status.nodes, which collects each member's own status and history. */
#include <stdlib.h>
#include <string.h>

#include "daemon/api/cluster/history_filter.h"
#include "daemon/api/dispatch.h"
#include "daemon/control/known.h"
#include "daemon/control/peer_names.h"
#include "daemon/control/shape.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/p2pos/protocols.h"

#define HEARTBEAT_PRECISION_NS NS_PER_SEC /* error of a clock offset that is estimated from heartbeats */

struct request {
	struct ticket *t;
	bool with_events, with_links;
};

/* Truncates to microseconds, which is the precision of the measurement. */
static json_t *shape_offset_ms(int64_t ns)
{
	const int64_t us = ns / 1000;

	return json_real((double)us / 1000.0);
}

static json_t *shape_snapshot(const struct history_self *s)
{
	return s->hash[0] ? json_pack("{s:o, s:s}", "issued_at", shape_stamp(s->issued_at), "hash", s->hash)
			  : json_null();
}

/* Converts the time to this node's clock, like all times in the result. */
static json_t *shape_since(const struct history_report *x)
{
	return x->err || wall_is_zero(x->self.since) ? json_null()
						     : shape_time(wall_add_ns(x->self.since, -x->ahead_ns));
}

static json_t *shape_version(uint64_t version)
{
	return version ? json_integer((json_int_t)version) : json_null();
}

/* Combines the member's own report with what this node knows about it. */
static json_t *shape_node(const struct control_node *n, const struct history_report *x, const struct request *a)
{
	struct core_member m = {.since = WALL_ZERO, .last_seen = WALL_ZERO};
	bool is_self = peer_id_eq(&x->peer, swarm_self(n->swarm)), told = x->err == 0;
	struct metadata meta = {0};
	json_t *o;

	(void)core_metadata(n->core, &x->peer, &meta); /* the last known metadata, for an offline member */
	(void)core_member_get(n->core, &x->peer, loop_wall(n->loop), loop_now(n->loop), &m);
	o = json_pack("{s:o, s:o, s:s, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "peer_id",
		shape_peer(&x->peer), "name", is_self ? shape_text(n->name) : json_null(), "seen",
		is_self            ? "self"
			: m.online ? "online"
				   : "offline",
		"last_seen_at", shape_time(is_self ? loop_wall(n->loop) : m.last_seen), "error",
		told ? json_null() : json_string(x->err == P2P_ERR_CLOSED ? "not_connected" : err_name(x->err)),
		"state", shape_text(x->self.state), "state_since", shape_since(x), "state_reason",
		shape_text(x->self.reason), "version",
		x->self.version[0] ? shape_text(x->self.version) : shape_bytes(meta.version), "uptime_s",
		told ? json_integer((json_int_t)x->self.uptime_s) : json_null(), "snapshot",
		told ? shape_snapshot(&x->self) : json_null(), "clock_ahead_ms",
		told                 ? shape_offset_ms(x->ahead_ns)
			: m.has_skew ? shape_offset_ms(m.skew_ms * NS_PER_MS)
				     : json_null(),
		"clock_within_ms",
		told                 ? shape_offset_ms(x->within_ns)
			: m.has_skew ? shape_offset_ms(HEARTBEAT_PRECISION_NS)
				     : json_null());
	json_object_set_new(o, "protocol", shape_version(x->self.protocol));
	json_object_set_new(o, "data_format", shape_version(x->self.data_format));
	if (x->problems)
		json_object_set(o, "problems", x->problems);
	if (a->with_links)
		json_object_set_new(o, "links", x->links ? json_incref(x->links) : json_null());
	if (a->with_events) {
		peer_names_describe(n, &x->peer, x->events);
		json_object_set_new(o, "events", x->events ? json_incref(x->events) : json_array());
		json_object_set_new(o, "complete", json_boolean(told && x->complete));
	}
	return o;
}

struct node_item {
	struct peer_id peer;
	struct request request;
	json_t *reported; /* NULL: the member is not connected */
};

static json_t *serialize_node(const struct control_node *n, const void *item)
{
	const struct node_item *x = item;

	if (x->reported)
		return json_incref(x->reported);
	return shape_node(n, &(struct history_report){.peer = x->peer, .err = P2P_ERR_CLOSED}, &x->request);
}

static void release_node(void *item)
{
	json_decref(((struct node_item *)item)->reported);
}

/* This node comes first. The other reports are in the order of the snapshot, and leave out unconnected members. */
static void answer_reports(const struct request *a, const struct history_report *told, size_t count)
{
	const struct control_node *n = ticket_node(a->t);
	const struct snapshot *held = core_snapshot(n->core);
	const size_t members = held ? held->member_count : 0;
	struct node_item *items = xcalloc(members + 1, sizeof(*items));
	struct long_list list = {"nodes", 0, sizeof(*items), items, serialize_node, release_node};
	const struct history_report *next = told;
	bool complete = true;

	for (size_t i = 0; i <= members; i++) {
		const struct peer_id *peer = i == 0 ? &told->peer : &held->members[i - 1].peer;
		bool has_reported;

		if (i > 0 && (peer_id_is_none(peer) || peer_id_eq(peer, &told->peer)))
			continue;
		while (i > 0 && next < told + count && !core_is_member(n->core, &next->peer))
			next++; /* it has been removed meanwhile */
		has_reported = next < told + count && peer_id_eq(&next->peer, peer);
		complete = complete && has_reported && !next->err && (next->complete || !a->with_events);
		items[list.count++] = (struct node_item){*peer, *a, has_reported ? shape_node(n, next++, a) : NULL};
	}
	ticket_ok_list(a->t,
		json_pack("{s:o, s:b}", "generated_at", shape_time(loop_wall(n->loop)), "complete", complete), &list);
}

static void on_reports(void *arg, int err, const struct history_report *told, size_t count)
{
	struct request *a = arg;

	if (err || !ticket_is_wanted(a->t))
		ticket_fail(a->t, RPC_ERR_BUSY, NULL);
	else
		answer_reports(a, told, count);
	free(a);
}

struct answer *call_history_filter(struct call *c, struct history_filter *filter)
{
	const char *service = call_text(c, "service");
	struct peer_id id = PEER_ID_NONE;
	struct answer *refused = call_param(c, "peer") ? call_peer(c, "peer", &id) : NULL;

	if (refused)
		return refused;
	if (service && !lease_name_is_valid(bytes_str(service)))
		return call_refuse_param(c, "service", "must be the name of a service, lease or job");
	if (service)
		(void)text_copy(filter->service, sizeof(filter->service), bytes_str(service)); /* a valid name fits */
	if (!peer_id_is_none(&id))
		(void)peer_id_text(&id, filter->peer);
	return NULL;
}

struct answer *do_STATUS_NODES(struct call *c)
{
	const struct control_node *n = call_node(c);
	struct history_request q = {.since = WALL_ZERO, .until = WALL_ZERO};
	struct request *a;
	uint64_t limit;
	struct answer *answer = call_time(c, "since", &q.since);

	if (!answer)
		answer = call_time(c, "until", &q.until);
	if (!answer)
		answer = call_uint(c, "limit", 0, STORE_QUERY_ROWS_MAX, 0, &limit);
	if (!answer)
		answer = call_uint(c, "max_routine", 0, STORE_QUERY_ROWS_MAX, 0, &q.max_routine);
	if (!answer)
		answer = call_history_filter(c, &q.filter);
	if (answer)
		return answer;
	q.limits_routine = json_is_integer(call_param(c, "max_routine"));
	q.limit = (size_t)limit;
	q.links = call_flag(c, "links");
	q.problems = !q.limit && !q.links; /* the callers of those poll, and do not show problems */
	a = xcalloc(1, sizeof(*a));
	a->with_events = limit > 0;
	a->with_links = q.links;
	answer = call_later(c, &a->t);
	n->history(n->arg, &q, on_reports, a);
	return answer;
}
