/* SPDX-License-Identifier: Apache-2.0 */
/* poke.c: noticing at once that a process was killed, where no kernel says so (performance.md D10).
 *
 * A kernel closes the TCP connections of a killed process. Over QUIC it only tells who sends something
 * that nobody is there; so something is sent: a datagram without meaning, which costs a living peer one
 * look at it and no answer. The report alone is no verdict, since anybody can forge it: it makes the
 * owner ask the peer on the spot (swarm.h: SWARM_UNREACHABLE_MS), and conn_down comes of silence only.
 *
 * Whatever the number of members, each is poked by all others together some three to six times a
 * second, and asked as well (probe.c), which is as good as a poke: the first of them learns of its end within
 * a quarter of a second in the mean, and tells others, who ask it themselves. Each does all its pokes of a
 * turn in one go, because it is waking up that costs.
 * Nodes that started together would all come to a member at the same moment: hence the draw, and where there are
 * many an order that leaves nobody out (probe_in_turn()). */
#include "proto/cluster/core_parts.h"

#include <assert.h>

#define DRAW_MAX 16 /* of those not poked for longest, among whom the next is drawn */

static struct link *draw(const struct core *c, size_t among)
{
	struct list *node = list_first(&c->quic_links);

	assert(among > 0 && among <= c->quic_count);
	for (size_t skip = rng_below(c->rng, among); skip > 0; skip--)
		node = node->next;
	return list_entry(node, struct link, quic_links);
}

void poke_some(struct core *c, size_t pokes, wall_t wall)
{
	size_t among;

	if (!c->configured || c->quic_count == 0)
		return;
	if (pokes > c->quic_count)
		pokes = c->quic_count;
	among = c->quic_count - pokes + 1; /* nobody twice in a turn */
	if (among > DRAW_MAX)
		among = DRAW_MAX;
	for (size_t i = 0; i < pokes; i++) {
		struct link *l = probe_in_turn(c, i + 1, pokes + 1, wall);

		if (!l || !l->is_quic)
			l = draw(c, among);
		list_remove(&l->quic_links);
		list_append(&c->quic_links, &l->quic_links);
		if (!(l->wants & WANT_PING)) /* which does as well */
			link_want(c, l, WANT_POKE);
	}
}
