/* SPDX-License-Identifier: Apache-2.0 */
/* probe.c: the regular probes. In each turn of the rotation (proto/liveness/rotation.h), one member gets a ping and up
 * to three others get a port probe. Without a full mesh, one of those gets a ping instead.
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

/* Members without a working connection are left out. Otherwise nobody would probe their targets in their turns. */
struct peer **probe_list_ring(const struct core *c, mono_t now, struct rotation *ret)
{
	struct peer **ring = xcalloc(c->admission.count[CORE_MEMBER] + 1, sizeof(struct peer *));
	/* Few QUIC peers cannot send each other enough port probes in one turn per second. */
	bool is_fast = (c->quic_count > 0 && c->quic_count <= PORT_PROBES) || detector_needs_fresh_proofs(&c->detector, now);

	*ret = (struct rotation){.members = 1, .turns_per_second = is_fast ? 2 : 1};
	ring[0] = c->me;
	list_each (node, &c->member_links) {
		const struct link *l = list_entry(node, struct link, order);

		if (l->peer->link == l && !link_is_broken(l)) {
			ring[ret->members++] = l->peer;
			ret->self += l->peer->listed_at < c->me->listed_at;
		}
	}
	qsort((void *)ring, ret->members, sizeof(struct peer *), compare_positions);
	return ring;
}

static void probe_turn(struct core *c, struct peer **ring, const struct rotation *r, wall_t wall, mono_t now)
{
	struct peer *first = ring[rotation_target(r, 0, 2, wall)];
	struct peer *second = detector_needs_second_probe(&c->detector, now) ? ring[rotation_target(r, 1, 2, wall)] : first;

	for (size_t i = 1; i <= PORT_PROBES; i++) {
		struct peer *p = ring[rotation_target(r, i, PORT_PROBES + 1, wall)];

		if (p != first && p != second && p->link->is_quic) /* a ping is rejected in the same way */
			link_want(c, p->link, WANT_POKE);
	}
	detector_request_probe(&c->detector, &first->liveness, now, now);
	if (second != first)
		detector_request_probe(&c->detector, &second->liveness, now, now);
	detector_protect_quorum(&c->detector, now);
}

void probe_next(struct core *c, wall_t wall, mono_t now)
{
	struct rotation r;
	struct peer **ring = probe_list_ring(c, now, &r);

	core_arm(c, TIMER_PROBE, mono_add_ns(now, rotation_delay_ns(&r, wall)));
	if (r.members > 1)
		probe_turn(c, ring, &r, wall, now);
	free((void *)ring);
}
