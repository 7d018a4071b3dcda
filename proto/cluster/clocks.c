/* SPDX-License-Identifier: Apache-2.0 */
/* clocks.c: collects the clock offsets of the online members for proto/liveness/skew.h and clock_trust.h, and raises
 * the alerts about skew. */
#include "proto/cluster/clocks.h"

#include "proto/cluster/core_parts.h"

/* Returns the number of members that the result is based on. */
static size_t measure_skew(const struct core *c, struct skew *skew, wall_t wall, mono_t now)
{
	struct skew_poll poll;

	poll.members = poll.count = 0;
	for (const struct peer *p = c->peers; p; p = p->hh.next) {
		if (!p->is_member || p->is_self || !p->online || (!p->link && !peer_is_meshed(c, p)))
			continue;
		if (peer_is_peripheral(c, p)) /* their number must not decide whose clock is right */
			continue;
		if (!skew_poll_add(&poll, &p->clock))
			break;
	}
	return skew_update(skew, &poll, wall, now);
}

wall_t clocks_next_ts(struct core *c, wall_t wall, mono_t now)
{
	struct skew current = {0}; /* c->clocks.skew is only as recent as the last review */

	(void)measure_skew(c, &current, wall, now);
	return skew_next_timestamp(&current, &c->me->beat_ts, wall, now);
}

static struct clock_witnesses describe_witnesses(const struct core *c, const struct skew *skew, size_t count)
{
	return (struct clock_witnesses){.count = count,
		.median_sec = skew->median_ns / NS_PER_SEC,
		.has_quorum = c->status.state == CORE_HEALTHY};
}

struct clock_range core_assess_clock(const struct core *c, wall_t wall, mono_t now)
{
	const struct clock_range range = clock_trust_assess(&c->clocks.trust, &c->clocks.witnesses, wall, now);
	struct clock_witnesses witnesses;
	struct skew skew = {0};
	size_t count;

	if (range.state == CLOCK_TRUSTED)
		return range;
	/* A heartbeat since the last review may have confirmed the clock. */
	count = measure_skew(c, &skew, wall, now);
	witnesses = describe_witnesses(c, &skew, count);
	return clock_trust_assess(&c->clocks.trust, &witnesses, wall, now);
}

wall_t core_get_clock_reference(const struct core *c, wall_t wall, mono_t now)
{
	if (core_assess_clock(c, wall, now).state == CLOCK_TRUSTED)
		return wall;
	return clock_trust_get_reference(&c->clocks.trust, wall, now);
}

void core_load_clock(struct core *c, wall_t stored, mono_t now)
{
	clock_trust_load(&c->clocks.trust, stored, now);
}

int64_t core_get_cluster_ms(const struct core *c, wall_t wall, mono_t now)
{
	const int64_t own_ms = wall_to_ms(core_assess_clock(c, wall, now).latest);
	struct skew skew = {0};
	struct skew_poll poll;
	bool is_alone = true;

	/* One known clock is enough here, because a wrong one can only make the result later. */
	poll.members = poll.count = 0;
	for (const struct peer *p = c->peers; p && poll.count < SKEW_PEERS_MAX; p = p->hh.next) {
		is_alone &= !p->is_member || p->is_self;
		if (p->is_member && !p->is_self && p->online && p->clock.is_known && !peer_is_peripheral(c, p))
			(void)skew_poll_add(&poll, &p->clock);
	}
	if (skew_update(&skew, &poll, wall, now) == 0 && !is_alone)
		return 0;
	return wall_to_ms(wall) - skew.own_ms > own_ms ? wall_to_ms(wall) - skew.own_ms : own_ms;
}

static double abs_seconds(int64_t ms)
{
	return (double)(ms < 0 ? -ms : ms) / 1000.0;
}

void clocks_review(struct core *c, wall_t wall, mono_t now)
{
	size_t n = measure_skew(c, &c->clocks.skew, wall, now);

	c->clocks.witnesses = describe_witnesses(c, &c->clocks.skew, n);
	clock_trust_update(&c->clocks.trust, &c->clocks.witnesses, wall, now);
	if (skew_take_own_alert(&c->clocks.skew))
		news_alert(c, "clock_skew", &c->self, "this node's clock is %.1f s %s the median of %zu other%s",
			abs_seconds(c->clocks.skew.own_ms), c->clocks.skew.own_ms < 0 ? "behind" : "ahead of", n,
			n == 1 ? "" : "s");
	c->clocks.are_off = c->clocks.skew.is_known && c->clocks.skew.is_alerted;
	/* With two nodes it is unknown whose clock is wrong, so each node reports only its own. */
	if (n < 2)
		return;
	for (struct peer *p = c->peers; p; p = p->hh.next) {
		int64_t ms;

		if (!p->is_member || !p->online || !p->clock.is_known)
			continue;
		if (skew_take_peer_alert(&c->clocks.skew, &p->clock, wall, now, &ms))
			news_alert(c, "clock_skew", &p->id, "the peer's clock is %.1f s %s the other members",
				abs_seconds(ms), ms < 0 ? "behind" : "ahead of");
		c->clocks.are_off |= p->clock.is_alerted;
	}
}
