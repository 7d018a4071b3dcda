/* SPDX-License-Identifier: Apache-2.0 */
/* neighbours.c: chooses the members to which this node keeps a connection (p2pos.md section 5).
 *
 * proto/mesh/topology.h says which those are. A large cluster gives each node mesh.degree neighbours
 * (proto/mesh/rendezvous.h). It also connects to members for which it has a request. Other connections, such as the one
 * through which it joined or those from a smaller cluster, are closed by the side that dialled them. Neither end counts
 * that as a loss.
 *
 * The neighbours are effectively a random sample. A node that loses nearly all of them at once is cut off from nearly
 * all members, and no flooded suspicion (flood.c) can reach it. It then stops counting the heartbeats that were
 * forwarded to it before. */
#include "proto/cluster/core_parts.h"

#include "proto/mesh/rendezvous.h"

#define CUT_OFF_LOST 3     /* recently lost neighbours for each remaining one */
#define REVIEW_MS    250   /* while it is isolated, a node checks so often whether that has ended */
#define FORMING_MS   30000 /* after a start or an addition, missing members are expected for this long */
#define FALLBACK     6     /* members that a stranded node dials */
#define FALLBACK_SIZE    32    /* in a larger star, the first of these dials waits longer, by ... */
#define FALLBACK_EACH_MS 150   /* ... this much per further member, with jitter */
#define ENOUGH_CONNS 4     /* with so many, a node is almost certainly connected to the rest of a large cluster */

/* ---- selection ---- */

bool core_are_voters_meshed(const struct core *c)
{
	switch (core_topology(c)) {
	case TOPOLOGY_FULL:
	case TOPOLOGY_STAR: return true;
	case TOPOLOGY_BACKBONE: return !c->me->is_non_voting;
	case TOPOLOGY_SPARSE: break;
	}
	return false;
}

bool peer_is_meshed(const struct core *c, const struct peer *p)
{
	return !p->is_non_voting && core_are_voters_meshed(c);
}

bool peer_is_peripheral(const struct core *c, const struct peer *p)
{
	return p->is_non_voting && core_are_voters_meshed(c);
}

static bool has_neighbours(const struct core *c)
{
	return !core_is_mesh(c) && !core_is_star(c);
}

static enum target_role choose_role(const struct core *c, const struct peer *p, const struct rendezvous *choice)
{
	if (!c->configured || !p->is_member || p->is_self)
		return ROLE_NONE;
	if (peer_is_meshed(c, p) || core_is_hub(c))
		return ROLE_NEIGHBOUR;
	if (has_neighbours(c) && rendezvous_is_chosen(choice, &p->id))
		return ROLE_NEIGHBOUR;
	return ROLE_DISTANT;
}

void neighbours_choose(struct core *c)
{
	struct rendezvous choice;

	rendezvous_init(&choice, &c->self, c->degree);
	for (const struct peer *p = has_neighbours(c) ? c->peers : NULL; p; p = p->hh.next)
		if (p->is_member && !p->is_self)
			rendezvous_add(&choice, &p->id);
	for (struct peer *p = c->peers; p; p = p->hh.next) {
		if (p->online && !p->link && !p->target.is_wanted) /* if it becomes a target, one side must dial first */
			scheduler_set_earliest(&p->dialing, MONO_ZERO);
		targets_set_role(&c->targets, &p->target, choose_role(c, p, &choice));
	}
	rendezvous_deinit(&choice);
}

bool core_is_forming(const struct core *c, mono_t now)
{
	return has_neighbours(c) && (detector_is_overloaded(&c->detector, now) || (8 * c->online < 7 * c->members.held.member_count &&
		mono_since_ms(now, mono_max(c->born, c->grown)) < FORMING_MS));
}

bool core_is_meeting_voters(const struct core *c, mono_t now)
{
	if (snapshot_voter_count(&c->members.held) <= DETECTOR_SAMPLE)
		return false;
	if (mono_since_ms(now, c->born) >= FORMING_MS)
		return false;
	return c->neighbours.met_at.ns != MONO_ZERO.ns && mono_since_ms(now, c->neighbours.met_at) < c->dead_ms / 2;
}

void core_request_conn(struct core *c, const struct peer_id *member, mono_t now)
{
	struct peer *p = core_is_mesh(c) || !c->configured ? NULL : peer_find(c, member);
	bool was_requested = p && target_is_requested(&p->target, now);

	if (!p || !p->is_member || p->is_self || peer_is_meshed(c, p))
		return;
	if (targets_request(&c->targets, &p->target, c->admission.connections_max, now)) {
		scheduler_set_earliest(&p->dialing, now);
		mesh_plan(c, p, now);
		lookup_schedule(c, now);
	} else if (p->target.is_wanted && !p->link) {
		mesh_plan(c, p, now); /* its dial may have been postponed */
		if (!was_requested)
			lookup_schedule(c, now);
	}
}

bool core_is_dialable(const struct core *c, const struct peer_id *member)
{
	const struct peer *p = core_is_mesh(c) ? NULL : peer_find(c, member);

	return p && p->online && !peer_is_meshed(c, p) && (!p->link || !p->link->identified) &&
	       (p->dialing.dial_count || !addrs_last_failure(&p->book.addrs));
}

void core_conn_idle(struct core *c, uint64_t conn, wall_t wall, mono_t now)
{
	struct link *l = link_find(c, conn);
	struct peer *p = link_is_member(l) ? l->peer : NULL;

	if (!p || core_is_mesh(c) || p->rival || !targets_release_idle(&c->targets, &p->target, l->up, now))
		return;
	/* Go members take the close for a failure. */
	if (l->side != CONN_DIALER || !(l->speaks & CORE_SPEAKS_BEAT_SYNC))
		return;
	conn_give_up(c, l, CLOSE_IDLE, LOSS_NONE, wall, now);
	core_settle(c, wall, now);
}

/* ---- the fallback of a non-voting member ---- */

static bool is_stranded(const struct core *c)
{
	size_t working = 0;

	if (!c->me->is_non_voting)
		return false;
	if (c->members.late && !core_is_star(c)) /* only voters can confirm that snapshot */
		return true;
	if (c->status.state == CORE_HEALTHY)
		return false;
	if (core_is_star(c))
		return c->voters_online == 0;
	list_each (node, &c->member_links)
		working += !link_is_broken(list_entry(node, struct link, order));
	return working < ENOUGH_CONNS;
}

static bool is_fallback(const struct core *c, const struct peer *p)
{
	if (!p->is_member || p->is_self)
		return false;
	return core_is_star(c) ? p->is_non_voting : !p->is_non_voting;
}

/* All members lose the voters at once, often only because those are overloaded. Their dials would then add to the load.
 */
static int64_t choose_fallback_delay_ms(struct core *c)
{
	const size_t members = c->members.held.member_count;

	if (!core_is_star(c) || members <= FALLBACK_SIZE)
		return 0;
	return rng_jitter(c->rng, (int64_t)(members - FALLBACK_SIZE) * FALLBACK_EACH_MS, 50);
}

/* In a star without voters, the other members connect to each other, so that heartbeats and a repaired membership still
 * spread. In a large cluster, all neighbours of a node can be switched off while the voters run, so it dials those.
 * An overloaded node in a star waits, because the voters are probably only late. */
void neighbours_request_fallback(struct core *c, mono_t now)
{
	struct rendezvous choice;

	if (!is_stranded(c) || (core_is_star(c) && detector_is_overloaded(&c->detector, now))) {
		c->neighbours.stranded_since = MONO_ZERO;
		return;
	}
	if (c->neighbours.stranded_since.ns == MONO_ZERO.ns)
		c->neighbours.stranded_since = mono_add_ms(now, choose_fallback_delay_ms(c));
	if (!mono_reached(mono_add_ms(c->neighbours.stranded_since, c->dead_ms), now))
		return;
	c->neighbours.stranded_since = now;
	rendezvous_init(&choice, &c->self, FALLBACK);
	for (const struct peer *p = c->peers; p; p = p->hh.next)
		if (is_fallback(c, p))
			rendezvous_add(&choice, &p->id);
	for (const struct peer *p = c->peers; p; p = p->hh.next)
		if (is_fallback(c, p) && rendezvous_is_chosen(&choice, &p->id))
			core_request_conn(c, &p->id, now);
	rendezvous_deinit(&choice);
}

/* ---- isolation ---- */

void neighbours_note_loss(struct core *c, struct peer *p, mono_t now)
{
	if (!has_neighbours(c) || !p->is_member)
		return;
	p->path_lost_at = c->neighbours.lost_at = now;
	core_arm_by(c, TIMER_CUT_OFF, now);
}

/* Has its connection failed within the lifetime of a heartbeat, without a heartbeat since? */
static bool is_lost(const struct core *c, const struct peer *p, mono_t now)
{
	return p->is_member && p->path_lost_at.ns != MONO_ZERO.ns && !mono_before(p->path_lost_at, p->beat_signed_at) &&
	       mono_since_ms(now, p->path_lost_at) <= 2 * c->beat_ms;
}

void neighbours_review(struct core *c, mono_t now)
{
	size_t left = 0, lost = 0;
	bool is_isolated;

	for (const struct peer *p = has_neighbours(c) ? c->peers : NULL; p; p = p->hh.next) {
		if (link_is_member(p->link) && !link_is_broken(p->link))
			left++;
		else
			lost += is_lost(c, p, now);
	}
	/* New connections to other isolated nodes do not end the isolation. */
	is_isolated = lost > 0 &&
		      (c->neighbours.is_isolated ? CUT_OFF_LOST * lost > left : lost >= CUT_OFF_LOST * left);
	if (is_isolated)
		core_arm(c, TIMER_CUT_OFF, mono_add_ms(now, REVIEW_MS));
	if (is_isolated == c->neighbours.is_isolated)
		return;
	c->neighbours.is_isolated = is_isolated;
	detector_set_isolated(&c->detector, is_isolated, now);
}
