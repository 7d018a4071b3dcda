/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/publish_sim.h"

#include "proto/cluster/trust.h"
#include "proto/diagnose/consequences.h"
#include "proto/lease/problems.h"
#include "proto/membership/publish_check.h"
#include "tests/lib/town_parts.h"

struct daemon {
	struct lease_sim *sim;
	const struct sim_node *node;
	unsigned index;
	const struct core *core;
	const struct snapshot *held;
	struct leases_status leases;
	wall_t wall;
	mono_t now; /* of the core */
};

struct outlook {
	const char *blocker; /* NULL if there is none */
	bool expects_quorum;
};

static struct daemon find_daemon(struct lease_sim *s, unsigned node)
{
	struct daemon d = {.sim = s, .node = &s->nodes[node], .index = node, .core = town_core(s->town, node)};

	d.held = core_snapshot(d.core);
	d.wall = town_wall(s->town, node);
	d.now = town_now(s->town);
	leases_status(d.node->leases, &d.leases);
	return d;
}

/* ---- the facts of daemon/control/effect.c ---- */

static bool is_present(const void *arg, const struct peer_id *peer)
{
	const struct daemon *d = arg;
	struct change_node node = {0};
	struct core_member m;
	struct join_request k;

	if (core_member_get(d->core, peer, d->wall, d->now, &m))
		return change_is_present(&(struct change_node){.is_member = true, .is_online = m.self || m.online});
	node.is_connected = town_find_conn(d->sim->town, d->index, (unsigned)town_index_of(d->sim->town, peer)) != 0;
	for (size_t i = 0; core_pending_at(d->core, i, &k); i++) {
		if (!peer_id_eq(&k.peer, peer))
			continue;
		node.has_join_request = !k.left;
		node.is_connected_elsewhere = k.is_reported && k.is_connected;
		node.join_request_age_sec = d->wall.sec - k.last_seen.sec;
	}
	return change_is_present(&node);
}

static bool is_new_member_present(const void *arg, const struct peer_id *peer)
{
	const struct daemon *d = arg;

	return peer_id_eq(peer, &d->node->id) || is_present(d, peer);
}

static struct lease_risks find_lease_risks(const struct daemon *d, const struct member_list *after)
{
	struct lease_change change = {.before = d->held, .after = after, .voters = d->leases.voters};
	struct core_member m;

	for (size_t i = 0; i < change.voters->count; i++)
		change.voters_online += is_present(d, &change.voters->ids[i]);
	for (size_t i = 0; core_member_at(d->core, i, d->wall, d->now, &m); i++)
		if (!m.is_non_voting)
			change.members_up_to_date += m.self || (m.online && !m.has_other);
	return lease_change_risks(&change);
}

static struct outlook predict_outlook(const struct daemon *d, const struct snapshot *next)
{
	static const char *const names[] = {
#define X(id, name) name,
		CONSEQUENCE_TYPES(X)
#undef X
	};
	const struct leases_status *leases = leases_were_used(d->node->leases) ? &d->leases : NULL;
	struct node_facts cluster = node_facts_collect(
		&(struct node_sources){.core = d->core, .leases = leases, .wall = d->wall, .now = d->now});
	struct operation op = {
		.kind = OPERATION_PUBLISH, .change.members = {.is_present = is_new_member_present, .arg = d}};
	struct change_facts facts = {.self = d->node->id, .current = d->held};
	struct member_list *after = &op.change.members.list;
	const struct consequence *blocker;
	struct consequences list;
	struct outlook o;

	member_list_from_snapshot(after, next, NULL);
	facts.peers = after->peers;
	facts.peer_count = facts.entry_count = after->count;
	facts.quorum = consequences_predict_quorum(&op.change.members, &cluster);
	op.change.lease_risks = find_lease_risks(d, after);
	op.change.uses_leases = leases_are_used(d->node->leases, sim_mono(d->sim, d->node));
	op.change.effect = change_predict_effect(&facts);
	list = consequences_predict(&op, &cluster);
	blocker = consequences_find_blocker(&list);
	o.blocker = blocker ? names[blocker->type] : NULL;
	o.expects_quorum = op.change.effect.outcome == CHANGE_QUORUM && !op.change.lease_risks.needs_reset;
	consequences_deinit(&list);
	member_list_deinit(after);
	node_facts_deinit(&cluster);
	return o;
}

/* ---- the methods of daemon/api/cluster/do_publish.c ---- */

static enum snapshot_reason validate_snapshot(const struct daemon *d, const struct snapshot *s)
{
	const struct snapshot_rules rules = {.cluster_id = "town",
		.source = SNAPSHOT_LOCAL,
		.system = core_select_system_key(d->core, s),
		.now = d->wall};
	enum snapshot_reason reason;

	if (snapshot_check(s, &rules, &reason))
		return reason;
	if (revoked_keys_refuses(core_revoked_keys(d->core), &s->issuer, s->hash, &s->reset))
		return SNAPSHOT_ISSUER_REVOKED;
	if (!reset_is_exempt(&s->reset, s->hash) && core_refuses_basis(d->core, s))
		return SNAPSHOT_BASIS;
	return SNAPSHOT_OK;
}

static void start_sequencer(
	const struct daemon *d, struct sim_publisher *p, const struct snapshot *next, bool expects_quorum)
{
	const struct sequencer_facts f = {
		.core = d->core, .leases = d->leases, .wall = d->wall, .now = sim_mono(d->sim, d->node)};
	struct sequencer_change change = sequencer_describe_change(next, d->held, OVERRIDE_NOTHING, f.now);

	if (next == d->held)
		change.mode = SEQUENCER_CURRENT;
	change.expects_quorum = expects_quorum;
	sequencer_start(&p->sequencer, &change, &f);
}

const char *sim_call_publish(struct lease_sim *s, unsigned node, struct sim_publisher *p, const struct snapshot *next)
{
	static const enum change_outcome states[] = {[CORE_UNCONFIGURED] = CHANGE_NOT_MEMBER,
		[CORE_DEGRADED] = CHANGE_NO_QUORUM,
		[CORE_HEALTHY] = CHANGE_QUORUM};
	const struct daemon d = find_daemon(s, node);
	const struct publish_facts facts = {
		.self = d.node->id, .next = next, .current = d.held, .state = states[town_state(s->town, node)]};
	const enum snapshot_reason reason = validate_snapshot(&d, next);
	const enum publish_verdict verdict = publish_check(&facts);
	const struct outlook outlook = predict_outlook(&d, next);

	if (reason != SNAPSHOT_OK)
		return snapshot_reason_name(reason);
	if (verdict != PUBLISH_ALLOWED && verdict != PUBLISH_CHECK_EFFECT)
		return "publish_check";
	if (verdict == PUBLISH_CHECK_EFFECT && outlook.blocker)
		return outlook.blocker;
	p->snapshot = next;
	start_sequencer(&d, p, next, outlook.expects_quorum);
	return NULL;
}

void sim_call_confirm(struct lease_sim *s, unsigned node, struct sim_publisher *p)
{
	const struct daemon d = find_daemon(s, node);

	start_sequencer(&d, p, d.held, predict_outlook(&d, d.held).expects_quorum);
}
