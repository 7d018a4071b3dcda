/* SPDX-License-Identifier: Apache-2.0 */
/* do_status.c: node.status, which serializes the status of this node. */
#include "daemon/api/cluster/node_status.h"
#include "daemon/api/dispatch.h"
#include "daemon/control/shape.h"
#include "proto/diagnose/verdict.h"

#define DAY_SEC 86400

static json_t *node_part(const struct control_node *n, const struct core_view *view)
{
	return json_pack("{s:o, s:o, s:o, s:s, s:o, s:o, s:s, s:I, s:s, s:o}", "peer_id", shape_peer(&view->self),
		"name", shape_text(n->name), "drained_at",
		n->drained_at ? shape_time(n->drained_at(n->arg)) : json_null(), "state", core_state_name(view->state),
		"state_since", shape_time(view->state_since), "state_reason", shape_text(view->reason), "version",
		n->version, "uptime_s", (json_int_t)(mono_since_ms(loop_now(n->loop), n->started) / 1000),
		"network_mode", network_mode_name(n->network_mode), "listen", shape_announced(n));
}

static json_t *proof_part(const struct control_node *n, const struct core_view *view)
{
	const struct admin_proof *p = view->snapshot ? &view->snapshot->proof : NULL;
	int64_t left_sec, days;
	bool is_revoked;

	if (!p || admin_proof_is_empty(p))
		return json_null();
	is_revoked = revoked_keys_has(core_revoked_keys(n->core), &p->peer);
	left_sec = p->valid_to.sec - loop_wall(n->loop).sec;
	days = left_sec / DAY_SEC;
	if (days >= 0 && (is_revoked || left_sec < 0)) /* clients call any other number valid */
		days = -1;
	return json_pack("{s:o, s:o, s:I, s:b}", "peer_id", shape_peer(&p->peer), "valid_to", shape_stamp(p->valid_to),
		"days_left", (json_int_t)days, "revoked", is_revoked);
}

static json_t *cluster_part(const struct control_node *n, const struct core_view *view)
{
	return json_pack("{s:s, s:I, s:I, s:I, s:I, s:I, s:o, s:o}", "id", n->config->cluster_id, "members",
		(json_int_t)view->members, "online", (json_int_t)view->online, "relayed", (json_int_t)view->relayed,
		"relayed_age_ms", (json_int_t)view->relayed_age_ms, "quorum", (json_int_t)view->needed, "snapshot",
		shape_snapinfo_now(view), "admin_proof", proof_part(n, view));
}

static json_t *serialize_proxy(const struct control_node *n)
{
	const struct proxy_settings *s = &n->config->proxy.settings;
	char url[PROXY_URL_SIZE];
	int proxied = 0, direct = 0;
	struct swarm_conn c;

	if (s->kind == PROXY_NONE)
		return json_null();
	for (uint64_t id = 0; (id = swarm_next(n->swarm, id)) != 0;) {
		if (!swarm_get(n->swarm, id, &c) || !c.is_up)
			continue;
		if (c.is_proxied)
			proxied++;
		else if (maddr_kind(&c.remote) != MADDR_CIRCUIT)
			direct++;
	}
	return json_pack("{s:s, s:b, s:i, s:i}", "url", proxy_format_url(s, url), "hides_addresses", s->hides_addresses,
		"proxied", proxied, "direct", direct);
}

static json_t *serialize_alerts(const struct view_alerts *alerts)
{
	json_t *list = json_array();

	for (size_t i = 0; i < alerts->count; i++) {
		const struct view_alert *a = &alerts->at[i];

		json_array_append_new(list,
			json_pack("{s:s, s:O, s:o, s:s*, s:o*}", "type", a->type, "text", a->text, "since",
				shape_time(a->since), "subject", a->subject, "informational",
				a->is_informational || a->states_need ? json_boolean(a->is_informational) : NULL));
	}
	return list;
}

struct answer *do_NODE_STATUS(struct call *c)
{
	const struct control_node *n = call_node(c);
	/* The fields of a feature keep these values on a node that lacks it. */
	json_t *reply = json_pack("{s:o, s:b, s:n, s:n, s:n, s:n, s:n, s:n, s:n, s:n, s:n, s:n, s:n, s:o, s:[]}",
		"generated_at", shape_time(loop_wall(n->loop)), "complete", 1, "node", "cluster", "wss", "autotls",
		"relay", "reachability", "update", "members", "pending", "alerts", "lease_status", "proxy",
		serialize_proxy(n), "failed_jobs");
	struct long_list members;
	struct node_status s;

	node_status_collect(n->control, reply, &s);
	json_object_update_new(reply,
		json_pack("{s:o, s:o, s:I, s:o, s:o, s:o, s:o}", "node", node_part(n, &s.core), "cluster",
			shape_with_voters(&s.core, cluster_part(n, &s.core)), "pending", (json_int_t)s.core.pending,
			"alerts", serialize_alerts(&s.view.alerts), "forecast", view_encode_forecast(&s.view.forecast),
			"problems", verdict_describe_problems(&s.problems), "verdict", verdict_describe(&s.problems)));
	members = shape_members(&s.core);
	node_status_deinit(&s);
	return call_ok_list(c, reply, &members);
}
