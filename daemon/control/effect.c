/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/control/effect.h"

#include <stdio.h>
#include <stdlib.h>

#include "daemon/control/departure.h"
#include "proto/base/mem.h"
#include "proto/p2pos/draft.h"

static int by_id(const void *a, const void *b)
{
	return peer_id_cmp(a, b);
}

static bool is_listed(const struct peer_id *sorted, size_t count, const struct peer_id *peer)
{
	return count > 0 && bsearch(peer, sorted, count, sizeof(*sorted), by_id) != NULL;
}

static bool has_knocked(const struct control_node *n, const struct peer_id *peer)
{
	int64_t now = loop_wall(n->loop).sec;
	struct core_knock k;

	for (size_t i = 0; core_pending_at(n->core, i, &k); i++)
		if (peer_id_eq(&k.peer, peer))
			return !k.left && now - k.last_seen.sec <= EFFECT_KNOCK_SEC;
	return false;
}

static bool is_present(const struct control_node *n, const struct peer_id *peer)
{
	struct core_member m;

	if (core_member_get(n->core, peer, loop_wall(n->loop), loop_now(n->loop), &m))
		return m.self || m.online;
	return (n->swarm && swarm_find(n->swarm, peer)) || has_knocked(n, peer);
}

/* Who holds no list may be a stranger to a cluster that has one. A list of its own would stand beside
 * that one, or, being newer, in its place. */
static void judge_first_list(
	const struct control_node *n, const struct peer_id *sorted, size_t peer_count, struct effect *e)
{
	struct peer_id known[EFFECT_NODES_MAX];
	struct control_seed *seed = xcalloc(1, sizeof(*seed));
	size_t count = core_nodes_known(n->core, known, EFFECT_NODES_MAX);

	for (size_t i = 0; i < count; i++)
		if (!is_listed(sorted, peer_count, &known[i]) && !e->left_out++)
			e->stranger = known[i];
	e->is_alone = e->state == CORE_HEALTHY && count == 0 && n->seed_at && n->seed_at(n->arg, 0, seed);
	free(seed);
}

static void find_lease_risks(const struct control_node *n, const struct snapshot *held, const struct peer_id *sorted,
	size_t peer_count, struct effect *e)
{
	const struct member_list after = {.count = peer_count, .peers = (struct peer_id *)sorted};
	struct lease_change change = {.before = held, .after = &after};
	struct leases_status status;
	struct core_member m;

	if (!n->leases)
		return;
	lease_drive_status(n->leases, &status);
	change.voters = status.voters;
	for (size_t i = 0; i < status.voters->count; i++)
		change.voters_online += is_present(n, &status.voters->ids[i]);
	for (size_t i = 0; core_member_at(n->core, i, loop_wall(n->loop), loop_now(n->loop), &m); i++)
		change.members_up_to_date += m.self || (m.online && !m.has_other);
	e->lease_risks = lease_change_risks(&change);
	e->members_up_to_date = change.members_up_to_date;
	e->uses_leases = lease_drive_is_used(n->leases);
}

static struct effect judged(const struct control_node *n, const struct peer_id *sorted,
	size_t peer_count, size_t text_count)
{
	const struct snapshot *held = core_snapshot(n->core);
	struct effect e = {.members = text_count, .quorum = members_quorum(text_count)};
	struct core_view view;
	struct peer_id self;
	bool has_self, has_quorum;

	core_view(n->core, loop_wall(n->loop), loop_now(n->loop), &view);
	if (view.has_skew && (view.skew_ms > EFFECT_SKEW_MS || view.skew_ms < -EFFECT_SKEW_MS))
		e.skew_ms = view.skew_ms;
	key_pair_peer_id(n->identity, &self);
	has_self = is_listed(sorted, peer_count, &self);
	for (size_t i = 0; i < peer_count; i++)
		e.online += peer_id_eq(&sorted[i], &self) || is_present(n, &sorted[i]);
	e.cut_off = departure_cut_off_by_change(n, sorted, peer_count);
	e.online -= e.cut_off;
	has_quorum = 2 * e.online > e.members;
	e.state = !has_self ? CORE_UNCONFIGURED : has_quorum ? CORE_HEALTHY : CORE_DEGRADED;
	e.no_spare = has_self && has_quorum && 2 * (e.online - 1) <= e.members;
	if (held) {
		e.locks_out_self = !has_self && snapshot_has_member(held, &self);
		e.locks_out_issuer = snapshot_has_member(held, &held->issuer) &&
				     !is_listed(sorted, peer_count, &held->issuer);
		e.locks_out_quorum = !has_quorum;
		find_lease_risks(n, held, sorted, peer_count, &e);
	} else {
		judge_first_list(n, sorted, peer_count, &e);
	}
	return e;
}

struct effect effect_of(const struct control_node *n, const struct peer_id *peers,
	size_t peer_count, size_t text_count)
{
	struct peer_id *sorted = xcalloc(peer_count + 1, sizeof(*sorted));
	struct effect e;

	for (size_t i = 0; i < peer_count; i++)
		sorted[i] = peers[i];
	qsort(sorted, peer_count, sizeof(*sorted), by_id);
	e = judged(n, sorted, peer_count, text_count);
	free(sorted);
	return e;
}

const char *effect_lock_out(const struct effect *e)
{
	if (e->locks_out_self)
		return "self";
	if (e->locks_out_issuer)
		return "issuer";
	if (e->locks_out_quorum)
		return "quorum";
	return e->left_out || e->is_alone ? "others" : NULL;
}

const char *effect_on_leases(const struct effect *e)
{
	if (!e->uses_leases)
		return NULL;
	return e->lease_risks.is_spreading ? "spreading" : e->lease_risks.splits_majority ? "majorities" : NULL;
}

static void warn(json_t *list, const char *type, const char *text)
{
	json_array_append_new(list, json_pack("{s:s, s:s}", "type", type, "text", text));
}

void effect_warn_of_reset(const struct effect *e, json_t *list)
{
	if (e->lease_risks.needs_reset && e->uses_leases)
		warn(list, "leases_reset",
			"no quorum of the lease voters is online: --force resets them, and two nodes could hold one lease "
			"if the offline members are still running");
}

json_t *effect_warnings(const struct effect *e)
{
	json_t *list = json_array();
	char text[256], id[PEER_ID_TEXT_SIZE];

	if (e->left_out) {
		(void)snprintf(text, sizeof(text),
			"this node has no snapshot, and the change omits %zu known node%s (%s): it would replace any "
			"membership that they have",
			e->left_out, e->left_out == 1 ? "" : "s", peer_id_text(&e->stranger, id));
		warn(list, "would_lock_out_others", text);
	}
	if (e->is_alone)
		warn(list, "would_lock_out_others",
			"this node has no snapshot and has not contacted any other node yet: the change would "
			"replace any membership that other nodes have");
	if (e->locks_out_self)
		warn(list, "would_lock_out_self", "this node would no longer be a member");
	if (e->locks_out_issuer)
		warn(list, "would_lock_out_issuer",
			"the issuer of the current snapshot would no longer be a member");
	if (e->locks_out_quorum) {
		(void)snprintf(text, sizeof(text),
			"only %zu of %zu members would be online, and %zu are needed", e->online,
			e->members, e->quorum);
		warn(list, "would_lock_out_quorum", text);
	}
	if (e->cut_off) {
		(void)snprintf(text, sizeof(text), "the change removes the only relay: %zu member%s would be cut off",
			e->cut_off, e->cut_off == 1 ? "" : "s");
		warn(list, "removes_only_relay", text);
	}
	if (e->skew_ms) {
		(void)snprintf(text, sizeof(text), "this node's clock is %.1f s %s the other members",
			(double)(e->skew_ms < 0 ? -e->skew_ms : e->skew_ms) / 1000.0,
			e->skew_ms < 0 ? "behind" : "ahead of");
		warn(list, "clock_skew", text);
	}
	if (e->lease_risks.is_spreading)
		warn(list, "leases_spreading",
			"the previous change has not reached a majority yet: until then, two nodes could hold one lease");
	if (e->lease_risks.splits_majority)
		warn(list, "leases_majorities",
			"too many members change at once: until all have the snapshot, two nodes could hold one lease");
	effect_warn_of_reset(e, list);
	if (e->no_spare)
		warn(list, "no_spare",
			"the cluster would tolerate no failure: losing one more member would lose quorum");
	return list;
}
