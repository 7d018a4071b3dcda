/* SPDX-License-Identifier: Apache-2.0 */
/* probe_schedule.c: chooses which member to probe next, and when. probe.c handles the outcome. */
#include "proto/cluster/core_parts.h"

#include <assert.h>

#define PROBE_MS        1000 /* with 10 % jitter, so that nodes do not synchronize */
#define PROBE_FEW_MS    500  /* with three QUIC connections, where a member would be probed too rarely */
#define PROBE_FEWEST_MS 400  /* with one or two QUIC connections */
#define POKES           3    /* port probes per interval */
#define FEW_LINKS       3

/* Returns the number of candidates for a probe, and the one at index `skip`. In a small cluster, the only candidate is
 * the member that has been quiet for the longest time. In a large one, every member that was quiet during this interval
 * is a candidate. Otherwise all nodes would choose in the same order, because a heartbeat reaches all of them at
 * once. */
static size_t pick_quiet(const struct core *c, mono_t now, size_t skip, struct link **ret)
{
	bool any = c->class_count[CORE_MEMBER] > CORE_FEW_MEMBERS;
	size_t n = 0;

	list_each (node, &c->by_heard) {
		struct link *l = list_entry(node, struct link, order);

		if (!probe_may_ask(c, l))
			continue;
		if (n > 0 && (!any || mono_since_ms(now, l->heard) < PROBE_MS))
			break;
		if (n++ <= skip)
			*ret = l;
	}
	return n;
}

/* Whether there are enough members for one probe per second to suffice, provided that all nodes follow one rotation. */
static bool uses_rotation(const struct core *c)
{
	return c->configured && (c->class_count[CORE_MEMBER] > CORE_FEW_MEMBERS || c->quic_count > FEW_LINKS);
}

/* The target is a number of positions after this node in the snapshot. That number grows by one with each second of the
 * wall clock, which all nodes share. If a clock is wrong, two nodes may probe the same member. */
struct link *probe_in_turn(const struct core *c, size_t nth, size_t of, wall_t wall)
{
	const struct snapshot *s = &c->members.held;
	const struct peer *p;
	size_t others, step;

	if (!uses_rotation(c))
		return NULL;
	others = s->member_count - 1;
	step = 1 + ((size_t)(wall.sec % (int64_t)others) + nth * others / of) % others;
	p = peer_find(c, &s->members[(c->me->listed_at + step) % s->member_count].peer);
	return p && link_is_member(p->link) ? p->link : NULL;
}

static void probe_one(struct core *c, wall_t wall, mono_t now)
{
	struct link *l = probe_in_turn(c, 0, 1, wall);
	size_t n;

	if (l && probe_may_ask(c, l)) {
		probe_ask(c, l, now);
		return;
	}
	n = pick_quiet(c, now, 0, &l);
	if (n > 1)
		(void)pick_quiet(c, now, rng_below(c->rng, n), &l);
	if (n > 0)
		probe_ask(c, l, now);
}

/* The offset of this node's probe within the second. In a small cluster, the members divide the second evenly. In a
 * large one, the nodes that probe one member are evenly spaced in the snapshot and any offset will do, so the end of
 * the peer id serves as a random number. */
static int64_t phase_ns(const struct core *c)
{
	uint32_t end;

	if (c->class_count[CORE_MEMBER] <= CORE_FEW_MEMBERS)
		return (int64_t)c->me->listed_at * NS_PER_SEC / (int64_t)c->members.held.member_count;
	assert(c->self.len >= sizeof(end));
	memcpy(&end, c->self.at + c->self.len - sizeof(end), sizeof(end));
	return end % NS_PER_SEC;
}

void probe_next(struct core *c, wall_t wall, mono_t now)
{
	int64_t turn_ms = c->quic_count == 0 ? PROBE_MS : c->quic_count == FEW_LINKS ? PROBE_FEW_MS : PROBE_FEWEST_MS;

	if (uses_rotation(c)) /* once per second, at this node's own offset */
		core_arm(c, TIMER_PROBE, mono_add_ns(now, NS_PER_SEC + phase_ns(c) - wall.nsec));
	else
		core_arm(c, TIMER_PROBE, mono_add_ms(now, rng_jitter(c->rng, turn_ms, 10)));
	probe_one(c, wall, now);
	poke_some(c, POKES, wall);
}
