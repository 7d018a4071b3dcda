/* SPDX-License-Identifier: Apache-2.0 */
/* check.c: asserts the invariants that hold between any two events. The tests and the simulator call it constantly; the
 * daemon does not. */
#include "proto/cluster/core_parts.h"
#include "proto/cluster/state.h"

static void check_peers(const struct core *c)
{
	size_t members = 0, online = 0, voters_online = 0, strangers = 0, targets = 0, linked = 0;

	for (const struct peer *p = c->peers; p; p = p->hh.next) {
		members += p->is_member;
		strangers += !p->is_member;
		online += p->online;
		voters_online += p->online && !p->is_non_voting;
		targets += p->target.is_wanted;
		linked += p->target.is_wanted && p->link;
		assert(!p->online || p->is_member);
		assert(p->is_self == (p == c->me));
		assert(p->is_member || p->record.len == 0);
		assert(!p->link || p->link->peer == p);
		assert(!p->rival || (p->link && p->rival != p->link && p->rival->peer == p));
		assert(wall_cmp(p->direct_ts, p->beat_ts) <= 0);
		assert(p->is_self || p->online == detector_is_online(&p->liveness));
		assert((p->liveness.path != PATH_NONE) == (p->is_member && p->link));
	}
	assert(members == c->member_peers);
	assert(online == c->online);
	assert(voters_online == c->voters_online);
	assert(strangers == c->stranger_count);
	targets_check(&c->targets, targets, linked);
	assert(c->configured == c->me->is_member);
	assert(c->member_peers <= c->members.held.member_count);
}

static void check_link(const struct link *l)
{
	struct spread_status transfers = spread_status(&l->spread);

	assert(l->closing == !l->peer);
	assert(l->closing == (l->admission.klass == CORE_REFUSED));
	assert(list_is_linked(&l->order) == link_is_member(l));
	assert(list_is_linked(&l->admission.in_order) == (!l->closing && !link_is_member(l)));
	assert(!l->closing || (!transfers.is_pulling && !transfers.is_pushing && !l->wants));
	assert(l->admission.klass != CORE_MEMBER || l->peer->is_member);
	assert(l->wants == 0 || list_is_linked(&l->dirty));
	assert(l->rtt.late <= l->rtt.responses && l->rtt.responses <= RTT_WINDOW);
}

static void check_links(const struct core *c)
{
	size_t classes[CORE_MEMBER + 1] = {0}, pulls = 0, pushes = 0;

	for (const struct link *l = c->links; l; l = l->hh.next) {
		check_link(l);
		classes[l->admission.klass]++;
		pulls += spread_status(&l->spread).is_pulling;
		pushes += spread_status(&l->spread).is_pushing;
	}
	for (unsigned k = CORE_GUEST; k <= CORE_MEMBER; k++)
		assert(classes[k] == c->admission.count[k]);
	spread_check(&c->spread, pulls, pushes);
}

void core_check(const struct core *c)
{
	struct state_facts f = {.has_list = c->members.has_held,
		.is_member = c->configured,
		.members = snapshot_voter_count(&c->members.held),
		.online = core_is_unconfirmed(c) ? 0 : c->voters_online - c->status.ahead};

	accept_check(&c->accept);
	detector_check(&c->detector);
	gossip_check(&c->gossip);
	assert(membership_events_is_empty(&c->events));
	check_peers(c);
	check_links(c);
	assert(c->scheduler.dial_count <= CORE_DIALS_MAX && c->joins.count <= JOIN_REQUESTS_MAX + JOIN_INVITED_MAX);
	assert(c->status.is_dirty || !c->status.has_started || c->status.state == state_of(&f));
}
