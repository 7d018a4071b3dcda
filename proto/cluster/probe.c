/* SPDX-License-Identifier: Apache-2.0 */
/* probe.c: the regular probes. In each turn of the rotation (proto/liveness/rotation.h), one member gets a ping and up
 * to three others get a port probe. Without a full mesh, one of those gets a ping instead.
 *
 * Peripheral members (detector.h) have a ring of their own, so that their number does not delay the probes of a voter.
 * A non-voting member of a star only pings the voters, which send each other enough port probes.
 *
 * A kernel closes the TCP connections of a killed process, but not its QUIC connections. A port probe is a meaningless
 * datagram, which a live peer ignores and the kernel of a dead one rejects. Anyone can forge that rejection, so the
 * transport closes the connection only if a ping then goes unanswered (SWARM_UNREACHABLE_MS). */
#include "proto/cluster/core_parts.h"

/* With the ping, each member gets a datagram every 250 ms. They are sent together, because the wakeup is what costs. */
#define PORT_PROBES 3

static int compare_positions(const void *a, const void *b)
{
	size_t x = (*(struct peer *const *)a)->listed_at, y = (*(struct peer *const *)b)->listed_at;

	return (x > y) - (x < y);
}

static bool needs_fast_turns(const struct core *c, mono_t now)
{
	size_t quic_count = 0;

	if (detector_needs_fresh_proofs(&c->detector, now))
		return true;
	if (core_is_spoke(c))
		return false;
	list_each (node, &c->member_links) {
		const struct link *l = list_entry(node, struct link, order);

		quic_count += l->is_quic && !peer_is_peripheral(c, l->peer);
	}
	/* Few QUIC peers cannot send each other enough port probes in one turn per second. */
	return quic_count > 0 && quic_count <= PORT_PROBES;
}

/* Members without a working connection are left out. Otherwise nobody would probe their targets in their turns. */
static struct peer **list_ring(const struct core *c, bool is_peripheral, mono_t now, struct rotation *ret)
{
	struct peer **ring = xcalloc(c->admission.count[CORE_MEMBER] + 1, sizeof(struct peer *));

	*ret = (struct rotation){.members = 1, .turns_per_second = needs_fast_turns(c, now) ? 2 : 1};
	ring[0] = c->me;
	list_each (node, &c->member_links) {
		const struct link *l = list_entry(node, struct link, order);

		if (l->peer->link == l && !link_is_broken(l) && peer_is_peripheral(c, l->peer) == is_peripheral) {
			ring[ret->members++] = l->peer;
			ret->self += l->peer->listed_at < c->me->listed_at;
		}
	}
	qsort((void *)ring, ret->members, sizeof(struct peer *), compare_positions);
	return ring;
}

struct peer **probe_list_ring(const struct core *c, mono_t now, struct rotation *ret)
{
	return list_ring(c, false, now, ret);
}

static void probe_turn(struct core *c, struct peer **ring, const struct rotation *r, wall_t wall, mono_t now)
{
	struct peer *first = ring[rotation_target(r, 0, 2, wall)];
	struct peer *second = detector_needs_second_probe(&c->detector, now) ? ring[rotation_target(r, 1, 2, wall)] : first;

	for (size_t i = 1; i <= PORT_PROBES && !core_is_spoke(c); i++) {
		struct peer *p = ring[rotation_target(r, i, PORT_PROBES + 1, wall)];

		if (p != first && p != second && p->link->is_quic) /* a ping is rejected in the same way */
			link_want(c, p->link, WANT_POKE);
	}
	detector_request_probe(&c->detector, &first->liveness, now, now);
	if (second != first)
		detector_request_probe(&c->detector, &second->liveness, now, now);
}

static void probe_periphery(struct core *c, wall_t wall, mono_t now)
{
	struct rotation r;
	struct peer **ring = list_ring(c, true, now, &r);
	bool is_extra_turn = wall.nsec >= NS_PER_SEC / r.turns_per_second;

	r.turns_per_second = 1;
	if (r.members > 1 && !is_extra_turn)
		probe_turn(c, ring, &r, wall, now);
	free((void *)ring);
}

/* The non-voting members of a star have nearly the same ring, but must not all act at the same instant. */
static int64_t choose_delay_ns(const struct core *c, struct rotation r, wall_t wall)
{
	if (core_is_spoke(c)) {
		r.self = c->me->listed_at;
		r.members = c->members.held.member_count;
	}
	return rotation_delay_ns(&r, wall);
}

void probe_voters(struct core *c, mono_t now)
{
	list_each (node, &c->member_links) {
		struct peer *p = list_entry(node, struct link, order)->peer;

		if (!p->is_non_voting)
			detector_request_probe(&c->detector, &p->liveness, now, now);
	}
}

void probe_next(struct core *c, wall_t wall, mono_t now)
{
	struct rotation r;
	struct peer **ring = probe_list_ring(c, now, &r);

	core_arm(c, TIMER_PROBE, mono_add_ns(now, choose_delay_ns(c, r, wall)));
	if (r.members > 1) {
		probe_turn(c, ring, &r, wall, now);
		detector_protect_quorum(&c->detector, now);
	}
	free((void *)ring);
	if (c->members.held.non_voting_count > 0 && !c->me->is_non_voting)
		probe_periphery(c, wall, now);
}
