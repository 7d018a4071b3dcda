/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/membership/departure.h"

#include <stdlib.h>

#include "proto/base/mem.h"

/* The pairs of members that cannot reach each other without a relay. */
struct gaps {
	struct relay_circuit *circuits; /* sorted, the smaller peer id first */
	size_t count;
	/* Another relay leaves too, and its circuits are unknown here. Any two users of relays may depend on it. */
	bool has_unknown;
};

static int compare_members(const void *a, const void *b)
{
	return peer_id_cmp(&((const struct departure_member *)a)->peer, &((const struct departure_member *)b)->peer);
}

static int compare_circuits(const void *a, const void *b)
{
	const struct relay_circuit *x = a, *y = b;
	int first = peer_id_cmp(&x->ends[0], &y->ends[0]);

	return first ? first : peer_id_cmp(&x->ends[1], &y->ends[1]);
}

static struct relay_circuit order_ends(const struct peer_id *a, const struct peer_id *b)
{
	return peer_id_cmp(a, b) < 0 ? (struct relay_circuit){{*a, *b}} : (struct relay_circuit){{*b, *a}};
}

static bool has_gap(const struct gaps *g, const struct departure_member *a, const struct departure_member *b)
{
	struct relay_circuit pair = order_ends(&a->peer, &b->peer);

	return (g->has_unknown && a->has_reservation && b->has_reservation) ||
	       bsearch(&pair, g->circuits, g->count, sizeof(pair), compare_circuits) != NULL;
}

/* Breadth-first search over `order`, which holds indices into `members`. Entries before `reached` have been visited.
 * Each comparison either visits a member or finds a gap, so the cost is linear in members plus gaps. */
static size_t count_largest_group(const struct gaps *g, const struct departure_member *members, size_t *order,
	size_t count)
{
	size_t largest = 0, start = 0, reached = 0;

	for (size_t at = 0; at < count; at++) {
		if (at == reached) /* the previous group is complete */
			start = reached++;
		for (size_t i = reached; i < count; i++) {
			size_t other = order[i];

			if (has_gap(g, &members[order[at]], &members[other]))
				continue;
			order[i] = order[reached];
			order[reached++] = other;
		}
		if (reached - start > largest)
			largest = reached - start;
	}
	return largest;
}

static bool loses_its_relay(const struct departure_member *m, const struct departure_member *sorted, size_t count)
{
	const struct departure_member key = {.peer = m->via}, *relay;

	if (peer_id_is_none(&m->via))
		return false;
	relay = bsearch(&key, sorted, count, sizeof(key), compare_members);
	return relay && !relay->stays;
}

size_t departure_count_cut_off(struct departure_member *members, size_t member_count,
	const struct relay_circuit *circuits, size_t circuit_count)
{
	struct gaps g = {0};
	size_t staying = 0, reachable = 0, largest, *order;
	bool self_stays = false;

	for (size_t i = 0; i < member_count; i++) {
		if (members[i].stays && members[i].is_relay)
			return 0;
		staying += members[i].stays && !members[i].is_non_voting;
		self_stays = self_stays || (members[i].is_self && members[i].stays);
		g.has_unknown = g.has_unknown || (members[i].is_relay && !members[i].is_self);
	}
	if (staying == 0)
		return 0;
	qsort(members, member_count, sizeof(*members), compare_members);
	g.circuits = xcalloc(circuit_count + 1, sizeof(*g.circuits));
	for (; !self_stays && g.count < circuit_count; g.count++)
		g.circuits[g.count] = order_ends(&circuits[g.count].ends[0], &circuits[g.count].ends[1]);
	qsort(g.circuits, g.count, sizeof(*g.circuits), compare_circuits);
	order = xcalloc(staying, sizeof(*order));
	for (size_t i = 0; i < member_count; i++)
		if (members[i].stays && !members[i].is_non_voting && !loses_its_relay(&members[i], members, member_count))
			order[reachable++] = i;
	largest = count_largest_group(&g, members, order, reachable);
	free(order);
	free(g.circuits);
	return staying - largest;
}
