/* SPDX-License-Identifier: Apache-2.0 */
/* probe_schedule.c: who is asked for a sign of life next, and when (what follows from it is in probe.c). */
#include "proto/cluster/core_parts.h"

#include <assert.h>

#define PROBE_MS         1000 /* give or take a tenth, so that nodes do not march in step */
#define PROBE_FEW_MS     500  /* the same over QUIC with three others, who would leave each other alone for too long … */
#define PROBE_FEWEST_MS  400  /* … and with one or two */
#define POKES            3    /* in each of these turns */
#define FEW_LINKS        3

/* Where all are asked within seconds it is the one that was not heard of for longest. Of many it is any
 * that was not heard of in this turn: a heartbeat comes to all at once, and all would come to its sender
 * last. Answers how many there are to choose from, and number `skip` of them. */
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

/* Are there enough that once a second will do, if all keep to an order? */
static bool uses_rotation(const struct core *c)
{
	return c->configured && (c->class_count[CORE_MEMBER] > CORE_FEW_MEMBERS || c->quic_count > FEW_LINKS);
}

/* The next but so many in the list, and that grows by one with each second of a clock that all have. Where a clock is
 * wrong, two may come to the same one. */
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

/* Of few each has its share of the second. Of many those who come to one member stand evenly apart in the list, and any
 * moment is as good: the end of an ID is as if drawn. */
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

	if (uses_rotation(c)) /* once in each second, at a moment of our own */
		core_arm(c, TIMER_PROBE, mono_add_ns(now, NS_PER_SEC + phase_ns(c) - wall.nsec));
	else
		core_arm(c, TIMER_PROBE, mono_add_ms(now, rng_jitter(c->rng, turn_ms, 10)));
	probe_one(c, wall, now);
	poke_some(c, POKES, wall);
}
