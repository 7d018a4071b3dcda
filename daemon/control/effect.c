/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/control/effect.h"

#include <stdlib.h>

#include "daemon/control/facts.h"
#include "daemon/lease/feature.h"
#include "proto/base/mem.h"
#include "proto/cluster/view.h"
#include "proto/p2pos/draft.h"

bool effect_is_present(const struct control_node *n, const struct peer_id *peer)
{
	struct change_node node = {0};
	struct core_member m;
	struct join_request k;

	if (core_member_get(n->core, peer, loop_wall(n->loop), loop_now(n->loop), &m))
		return change_is_present(&(struct change_node){.is_member = true, .is_online = m.self || m.online});
	node.is_connected = n->swarm && swarm_find(n->swarm, peer);
	for (size_t i = 0; core_pending_at(n->core, i, &k); i++)
		if (peer_id_eq(&k.peer, peer)) {
			node.has_join_request = !k.left;
			node.is_connected_elsewhere = k.is_reported && k.is_connected;
			node.join_request_age_sec = loop_wall(n->loop).sec - k.last_seen.sec;
			break;
		}
	return change_is_present(&node);
}

static bool is_new_member_present(const void *arg, const struct peer_id *peer)
{
	const struct control_node *n = arg;
	struct peer_id self;

	key_pair_peer_id(n->identity, &self);
	return peer_id_eq(peer, &self) || effect_is_present(n, peer);
}

static bool has_seeds(const struct control_node *n)
{
	struct control_seed *seed = xcalloc(1, sizeof(*seed));
	bool found = n->seeds && n->seeds->at(n, 0, seed);

	free(seed);
	return found;
}

static void find_lease_risks(const struct control_node *n, const struct snapshot *held, const struct member_list *after,
	struct effect *e)
{
	struct lease_change change = {.before = held, .after = after};
	struct leases_status status;
	struct core_member m;

	if (!leases_of(n))
		return;
	lease_drive_status(leases_of(n), &status);
	change.voters = status.voters;
	for (size_t i = 0; i < status.voters->count; i++)
		change.voters_online += effect_is_present(n, &status.voters->ids[i]);
	for (size_t i = 0; core_next_member(n->core, &i, CORE_PICK_VOTERS, loop_wall(n->loop), loop_now(n->loop), &m);)
		if (!m.is_non_voting)
			change.members_up_to_date += m.self || (m.online && !m.has_other);
	e->change.lease_risks = lease_change_risks(&change);
	e->members_up_to_date = change.members_up_to_date;
	e->change.uses_leases = lease_drive_is_used(leases_of(n));
}

static size_t count_revoked_invitations(const struct control_node *n, const struct member_list *after)
{
	const struct invite *invite;
	size_t count = 0;

	if (!n->invites)
		return 0;
	for (size_t i = 0; (invite = invites_at(invite_drive_table(n->invites), i)); i++)
		if (invites_state(invite, loop_wall(n->loop)) == INVITES_OPEN)
			count += !member_list_has(after, &invite->by);
	return count;
}

struct effect effect_of(const struct control_node *n, const struct member_list *after, size_t odd_count)
{
	static const enum core_state states[] = {[CHANGE_NOT_MEMBER] = CORE_UNCONFIGURED,
		[CHANGE_NO_QUORUM] = CORE_DEGRADED,
		[CHANGE_QUORUM] = CORE_HEALTHY};
	const struct snapshot *held = core_snapshot(n->core);
	struct change_facts facts = {.current = held,
		.peers = after->peers,
		.peer_count = after->count,
		.entry_count = after->count + odd_count};
	struct peer_id known[EFFECT_NODES_MAX];
	struct effect e = {.change.members = {*after, odd_count, is_new_member_present, n}};
	struct node_facts present = facts_collect_all_members(n);
	const struct core_view view = node_read_view(n);

	facts.skew_ms = view.has_skew ? view.skew_ms : 0;
	key_pair_peer_id(n->identity, &facts.self);
	facts.quorum = consequences_predict_quorum(&e.change.members, &present);
	node_facts_deinit(&present);
	if (held) {
		find_lease_risks(n, held, after, &e);
		e.change.revoked_invitations = count_revoked_invitations(n, after);
	} else {
		facts.known = known;
		facts.known_count = core_nodes_known(n->core, known, EFFECT_NODES_MAX);
		facts.has_seeds = has_seeds(n);
		facts.is_guest = core_is_guest_of_cluster(n->core);
	}
	e.change.effect = change_predict_effect(&facts);
	e.state = states[e.change.effect.outcome];
	return e;
}

struct consequences effect_predict(const struct control_node *n, const struct effect *e)
{
	return facts_predict(n, &(struct operation){.kind = OPERATION_PUBLISH, .change = e->change});
}
