/* SPDX-License-Identifier: Apache-2.0 */
/* mesh.c: connects the dial scheduler (proto/mesh/scheduler.h) to the peers, the timers and the decision queue. */
#include "proto/cluster/core_parts.h"

#include "proto/p2pos/quorum.h"

static struct peer *peer_of_dial(struct core *c, uint64_t dial)
{
	struct scheduler_peer *p = scheduler_find_peer(&c->scheduler, dial);

	return p ? (struct peer *)((char *)p - offsetof(struct peer, dialing)) : NULL;
}

/* An overloaded node postpones its handshakes. Those with a few voters add no load, and leases depend on them. */
static bool must_slow_down(const struct core *c, const struct peer *p, mono_t now)
{
	if (p->is_member && !p->is_non_voting && snapshot_voter_count(&c->members.held) <= DETECTOR_SAMPLE)
		return false;
	return detector_is_overloaded(&c->detector, now);
}

bool mesh_needs_removed_voter(const struct core *c, const struct peer *p)
{
	if (!c->needs_removed_voters || p->is_member)
		return false;
	return former_members_get_role(&c->former, &p->id) == FORMER_VOTING;
}

/* A restored node also dials non-members (restore.h). So does one whose removal of voters is unfinished: if they have
 * replaced that change with one that removes this node, they do not dial. */
static bool is_searched(const struct core *c, const struct peer *p)
{
	if (mesh_needs_removed_voter(c, p))
		return true;
	if (!c->restore.is_searching || p->is_member)
		return false;
	return p->is_announced || p->is_bootstrap || p->book.reached_at;
}

static struct scheduler_facts collect_facts(const struct core *c, const struct peer *p, mono_t now)
{
	const struct link *l = p->link;
	const size_t voters = snapshot_voter_count(&c->members.held);
	const struct quorum quorum = quorum_of(c->voters_online, voters);

	return (struct scheduler_facts){.is_member = c->configured,
		.is_standalone = gate_is_standalone(c),
		.is_self_non_voting = c->me->is_non_voting,
		.is_overloaded = must_slow_down(c, p, now),
		.is_forming = !peer_is_meshed(c, p) && core_is_forming(c, now),
		.awaits_many_voters = voters > c->voters_online + DETECTOR_SAMPLE && core_is_meeting_voters(c, now),
		.voters_needed = quorum.is_reached ? 0 : quorum.needed - quorum.votes,
		.member_conns = c->admission.count[CORE_MEMBER],
		.open_conns = c->admission.count[CORE_OPEN],
		.is_self = p->is_self,
		.is_contact = p->is_contact,
		.is_non_voting = p->is_non_voting,
		.is_target = p->target.is_wanted || is_searched(c, p),
		.is_requested = target_is_requested(&p->target, now),
		.remote = l ? l->remote : NULL,
		.up = l ? l->up : MONO_ZERO,
		.is_member_conn = link_is_member(l),
		.is_broken = l && link_is_broken(l),
		.has_second = p->rival != NULL};
}

static void announce_dial(struct core *c, struct core_dial *take_dial)
{
	struct news *n = news_add(c, CORE_DIAL);

	n->d.peer = take_dial->peer;
	n->dial = take_dial;
	n->d.u.dial = take_dial;
}

/* ---- peers ---- */

bool mesh_needs(const struct core *c)
{
	if (!c->configured || c->restore.is_searching || !targets_are_all_connected(&c->targets))
		return true;
	if (c->needs_removed_voters) /* after a restart, only the bootstrap entries lead to them */
		return true;
	/* A silent conn stays until there is a better one. */
	list_each (node, &c->member_links) {
		const struct link *l = list_entry(node, struct link, order);

		if (link_is_broken(l) && l->peer->target.is_wanted)
			return true;
	}
	return false;
}

static bool awaits_relay(const struct core *c)
{
	for (const struct peer *p = c->peers; p; p = p->hh.next)
		if (p->target.is_wanted && relays_is_awaited(c, p))
			return true;
	return false;
}

/* Whether the node needs members, and has none that could tell it their addresses. A relay with a new address cannot
 * dial any member behind NAT. */
static bool is_isolated(const struct core *c)
{
	if (gate_is_standalone(c))
		return false;
	list_each (node, &c->member_links)
		if (!link_is_broken(list_entry(node, struct link, order)))
			return awaits_relay(c);
	return mesh_needs(c);
}

static void plan_isolated(struct core *c, mono_t now)
{
	if (!timer_is_armed(&c->global[TIMER_ISOLATED]))
		core_arm(c, TIMER_ISOLATED, scheduler_plan_isolated(&c->scheduler, is_isolated(c), now));
}

void mesh_retry_isolated(struct core *c, mono_t now)
{
	if (is_isolated(c))
		(void)news_add(c, CORE_RESOLVE); /* has no details */
	plan_isolated(c, now);
}

void mesh_plan(struct core *c, struct peer *p, mono_t now)
{
	const struct scheduler_facts facts = collect_facts(c, p, now);

	timer_arm(&c->timers, &p->dial_timer, scheduler_plan(&c->scheduler, &p->dialing, &facts, now));
}

void mesh_plan_all(struct core *c, mono_t now)
{
	for (struct peer *p = c->peers; p; p = p->hh.next)
		mesh_plan(c, p, now);
	plan_isolated(c, now);
	mesh_seeds(c, now);
}

void mesh_request_backup(struct core *c, struct peer *p, mono_t now)
{
	if (scheduler_request_backup(&c->scheduler, &p->dialing, now))
		mesh_plan(c, p, now);
}

void mesh_lost(struct core *c, struct peer *p, mono_t now)
{
	scheduler_note_loss(&c->scheduler, &p->dialing, must_slow_down(c, p, now), now);
	mesh_plan(c, p, now);
	lookup_schedule(c, now);
	plan_isolated(c, now);
	if (mesh_needs(c))
		core_arm_by(c, TIMER_RESOLVE, mono_add_ms(now, SCHEDULER_SEARCH_MS));
}

void mesh_dial_timer(struct core *c, struct peer *p, mono_t now)
{
	const struct scheduler_facts facts = collect_facts(c, p, now);
	mono_t retry_at;
	struct core_dial *dial;

	scheduler_note_timer(&c->scheduler, p->dial_timer.at, now);
	dial = scheduler_take_dial(&c->scheduler, &p->dialing, &facts, now, &retry_at);
	timer_arm(&c->timers, &p->dial_timer, retry_at);
	if (dial)
		announce_dial(c, dial);
}

/* ---- bootstrap addresses without ID ---- */

void mesh_seeds(struct core *c, mono_t now)
{
	struct core_dial *dial;

	if (c->scheduler.seeds.count == 0 || !mesh_needs(c)) {
		core_arm(c, TIMER_SEEDS, MONO_NEVER);
		return;
	}
	for (const struct link *l = c->links; l; l = l->hh.next) {
		struct maddr remote = place_get(l->remote);

		if (!l->closing && l->side == CONN_DIALER)
			scheduler_postpone_seed(&c->scheduler, &remote, now);
	}
	while ((dial = scheduler_take_seed(&c->scheduler, detector_is_overloaded(&c->detector, now), now)))
		announce_dial(c, dial);
	core_arm(c, TIMER_SEEDS, scheduler_plan_seeds(&c->scheduler, now));
}

void mesh_resolve(struct core *c, mono_t now)
{
	mono_t next_at;

	if (scheduler_take_resolve(&c->scheduler, mesh_needs(c), now, &next_at))
		(void)news_add(c, CORE_RESOLVE); /* has no details */
	core_arm(c, TIMER_RESOLVE, next_at);
	plan_isolated(c, now);
	mesh_seeds(c, now);
}

/* ---- what became of a dial ---- */

void core_dial_failed(struct core *c, uint64_t dial, const struct maddr *addr, int err,
	enum core_stage stage, wall_t wall, mono_t now)
{
	const struct peer *p = peer_of_dial(c, dial);
	const struct scheduler_failure failure = {.addr = addr,
		.err = err,
		.stage = stage,
		.is_awaited_relay = p && relays_is_awaited(c, p),
		.is_connected = p && p->link && !link_is_late(p->link)};

	scheduler_note_failure(&c->scheduler, dial, &failure, wall, now);
}

void core_dial_done(struct core *c, uint64_t dial, wall_t wall, mono_t now)
{
	struct peer *p = peer_of_dial(c, dial);
	enum scheduler_result result = scheduler_end_dial(&c->scheduler, dial, now);

	if (result == SCHEDULER_UNKNOWN_DIAL)
		return;
	if (p) {
		if (result == SCHEDULER_FAILED && !p->link) /* otherwise it only looked for a better path */
			peer_note_failed_dial(p, now);
		mesh_plan(c, p, now);
		peer_let_go(c, p);
	} else {
		mesh_seeds(c, now);
	}
	core_settle(c, wall, now);
}
