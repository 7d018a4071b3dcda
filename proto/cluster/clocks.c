/* SPDX-License-Identifier: Apache-2.0 */
/* clocks.c: whose clock is wrong, as far as heartbeats tell, and what our own say when ours is
 * (features.md N-15; FM-11, FM-12). */
#include "proto/cluster/core_parts.h"

#define OWN_AHEAD_SEC  (HEARTBEAT_WINDOW_SEC - 1)
#define SKEW_MS        2000 /* a clock further off is told about (N-15) */
#define SKEW_CALM_MS   1000 /* …until it is nearer again */
#define AHEAD_MS       10000 /* clocks should be so near; a heartbeat that others pass on may be dated so far ahead */
#define SKEW_PEERS_MAX 256  /* clocks looked at for the median */
#define OFFSET_STEP_NS (2 * NS_PER_SEC) /* slower than that is doubted; twice is believed */

/* Nanoseconds since 1970, as far as they go. */
static int64_t wall_ns(wall_t t)
{
	const int64_t most = INT64_MAX / NS_PER_SEC - 1;

	return (t.sec > most ? most : t.sec < -most ? -most : t.sec) * NS_PER_SEC + t.nsec;
}

static int64_t own_offset(wall_t wall, mono_t now)
{
	return wall_ns(wall) - now.ns;
}

static int by_value(const void *a, const void *b)
{
	int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

	return (x > y) - (x < y);
}

/* The middle one of the members' clocks minus our monotonic one, which no jump of ours changes.
 * Ours has a vote where the others are an even number: else one wrong clock of three would make
 * the two right ones doubt themselves. Returns how many others that is of; 0: too few are known. */
static size_t median_offset(const struct core *c, int64_t own, int64_t *ret_ns)
{
	int64_t ns[SKEW_PEERS_MAX + 1];
	size_t n = 0, there = 0, votes;

	for (const struct peer *p = c->peers; p && n < SKEW_PEERS_MAX; p = p->hh.next) {
		if (!p->is_member || p->is_self || !p->online || (!p->link && !core_is_mesh(c)))
			continue;
		there++;
		if (p->has_offset)
			ns[n++] = p->offset_ns;
	}
	/* Until more than half of them were heard, the first could be the one that is wrong. */
	if (2 * n <= there)
		return 0;
	votes = n;
	if (votes % 2 == 0)
		ns[votes++] = own;
	assert(votes % 2 == 1);
	qsort(ns, votes, sizeof(ns[0]), by_value);
	*ret_ns = ns[votes / 2];
	return n;
}

/* Our ts never goes back behind one that others may have taken, whatever our clock does. They take nothing that is
 * further ahead of them than their window, so what we signed while our clock had run that far, as theirs show, is
 * forgotten, not waited for (FM-12). */
wall_t clocks_next_ts(struct core *c, wall_t wall, mono_t now)
{
	int64_t own = own_offset(wall, now), median = own;
	wall_t last = c->me->beat_ts, most, beyond, ts;

	(void)median_offset(c, own, &median); /* with no others, our own */
	most = wall_add_sec(wall_add_ns(wall, median - own), OWN_AHEAD_SEC);
	beyond = wall_add_ns(most, AHEAD_MS * NS_PER_MS); /* their clocks differ, too */
	if (wall_cmp(last, beyond) > 0)
		last = WALL_ZERO;
	else if (wall_cmp(last, most) > 0)
		last = most;
	ts = wall_cmp(last, wall) >= 0 ? wall_add_ns(last, 1) : wall;
	c->me->beat_ts = wall_cmp(ts, beyond) > 0 ? last : ts;
	return ts;
}

/* Learns how far its clock is from ours. The quickest heartbeat tells best; slow drift is
 * followed, a step back is believed when it is seen twice. */
void clocks_learn(struct peer *p, wall_t ts, mono_t now)
{
	int64_t offset = wall_ns(ts) - now.ns;
	bool is_step = p->has_offset && offset < p->offset_ns - OFFSET_STEP_NS;

	if (is_step && !p->offset_doubted) {
		p->offset_doubted = true;
		return;
	}
	p->offset_doubted = false;
	if (!p->has_offset || is_step || offset >= p->offset_ns)
		p->offset_ns = offset;
	else
		p->offset_ns -= (p->offset_ns - offset) / 16;
	p->has_offset = true;
}

/* When it signed that, on our clock; never later than now. */
mono_t clocks_instant(const struct peer *p, wall_t ts, wall_t wall, mono_t now)
{
	int64_t offset = p->has_offset ? p->offset_ns : own_offset(wall, now);
	int64_t at;

	if (__builtin_sub_overflow(wall_ns(ts), offset, &at))
		return now;
	return mono_min((mono_t){at}, now);
}

bool clocks_is_ahead(const struct core *c, wall_t ts, wall_t wall, mono_t now)
{
	int64_t ms = wall_diff_ms(ts, wall);

	return ms > AHEAD_MS && (!c->has_skew || ms - (c->others_offset_ns - own_offset(wall, now)) / NS_PER_MS > AHEAD_MS);
}

/* True when it is time to tell; `*told` remembers until the clock is near again. */
static bool tells_skew(bool *told, int64_t ms)
{
	int64_t size = ms < 0 ? -ms : ms;
	bool tell = size > SKEW_MS && !*told;

	if (size > SKEW_MS)
		*told = true;
	else if (size < SKEW_CALM_MS)
		*told = false;
	return tell;
}

void clocks_review(struct core *c, wall_t wall, mono_t now)
{
	int64_t own = own_offset(wall, now), median = own;
	size_t n = median_offset(c, own, &median);

	c->has_skew = n > 0;
	c->others_offset_ns = median;
	median = (median - own) / NS_PER_MS;
	c->skew_ms = -median;
	/* Of two, nobody knows whose clock is wrong: both are told of. */
	if (c->has_skew && tells_skew(&c->skew_alerted, c->skew_ms))
		news_alert(c, "clock_skew", &c->self,
			"this node's clock is %.1f s %s the median of %zu other%s",
			(double)(c->skew_ms < 0 ? -c->skew_ms : c->skew_ms) / 1000.0,
			c->skew_ms < 0 ? "behind" : "ahead of", n, n == 1 ? "" : "s");
	c->clocks_off = c->has_skew && c->skew_alerted;
	if (n < 2)
		return;
	for (struct peer *p = c->peers; p; p = p->hh.next) {
		int64_t off;

		if (!p->is_member || !p->online || !p->has_offset)
			continue;
		off = (p->offset_ns - own) / NS_PER_MS - median;
		if (tells_skew(&p->skew_alerted, off))
			news_alert(c, "clock_skew", &p->id, "the peer's clock is %.1f s %s the other members",
				(double)(off < 0 ? -off : off) / 1000.0,
				off < 0 ? "behind" : "ahead of");
		c->clocks_off |= p->skew_alerted;
	}
}
