/* SPDX-License-Identifier: Apache-2.0 */
/* neighbours.c: chooses the members to which this node keeps a connection (p2pos.md section 5).
 *
 * Up to mesh.full_limit members, it connects to all. Beyond that, it chooses mesh.degree members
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

/* ---- selection ---- */

void neighbours_choose(struct core *c)
{
	bool full = !c->members.has_held || core_is_mesh(c);
	struct rendezvous choice;

	rendezvous_init(&choice, &c->self, c->degree);
	for (const struct peer *p = full ? NULL : c->peers; p; p = p->hh.next)
		if (p->is_member && !p->is_self)
			rendezvous_add(&choice, &p->id);
	for (struct peer *p = c->peers; p; p = p->hh.next) {
		bool is_other = c->configured && p->is_member && !p->is_self;
		bool is_chosen = is_other && (full || rendezvous_is_chosen(&choice, &p->id));

		targets_set_role(&c->targets, &p->target,
			is_chosen ? ROLE_NEIGHBOUR : is_other ? ROLE_DISTANT : ROLE_NONE);
	}
	rendezvous_deinit(&choice);
}

bool core_is_forming(const struct core *c, mono_t now)
{
	return !core_is_mesh(c) && (detector_is_overloaded(&c->detector, now) || (8 * c->online < 7 * c->members.held.member_count &&
		mono_since_ms(now, mono_max(c->born, c->grown)) < FORMING_MS));
}

void core_request_conn(struct core *c, const struct peer_id *member, mono_t now)
{
	struct peer *p = core_is_mesh(c) || !c->configured ? NULL : peer_find(c, member);
	bool was_requested = p && target_is_requested(&p->target, now);

	if (!p || !p->is_member || p->is_self)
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

	return p && p->online && (!p->link || !p->link->identified) &&
	       (p->dialing.dial_count || !addrs_last_failure(&p->book.addrs));
}

void core_conn_idle(struct core *c, uint64_t conn, wall_t wall, mono_t now)
{
	struct link *l = link_find(c, conn);
	struct peer *p = link_is_member(l) ? l->peer : NULL;

	if (!p || core_is_mesh(c) || p->rival || !targets_release_idle(&c->targets, &p->target, l->up, now))
		return;
	/* Older releases take the close for a failure. */
	if (l->side != CONN_DIALER || !(l->speaks & CORE_SPEAKS_BEAT_SYNC))
		return;
	conn_give_up(c, l, CLOSE_IDLE, LOSS_NONE, wall, now);
	core_settle(c, wall, now);
}

/* ---- isolation ---- */

void neighbours_note_loss(struct core *c, struct peer *p, mono_t now)
{
	if (core_is_mesh(c) || !p->is_member)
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

	for (const struct peer *p = core_is_mesh(c) ? NULL : c->peers; p; p = p->hh.next) {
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
