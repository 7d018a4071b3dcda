/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/liveness/clock_trust.h"

#include <stdlib.h>

static int64_t offset_of(wall_t wall, mono_t now)
{
	return wall.sec - now.ns / NS_PER_SEC;
}

static bool agree(int64_t a_sec, int64_t b_sec)
{
	return llabs(a_sec - b_sec) <= CLOCK_TOLERANCE_SEC;
}

static bool is_contradicted(const struct clock_witnesses *w, int64_t own_sec)
{
	return w->count > 0 && !agree(own_sec, w->median_sec);
}

static bool has_waited(const struct clock_trust *t, int64_t own_sec, mono_t now)
{
	const int64_t wait_sec = t->is_disputed ? CLOCK_DISPUTE_SEC : CLOCK_WAIT_SEC;

	return agree(own_sec, t->candidate_sec) && mono_since_ms(now, t->waits_since) >= wait_sec * 1000;
}

static enum clock_trust_state find_state(
	const struct clock_trust *t, const struct clock_witnesses *w, int64_t own_sec, mono_t now)
{
	/* A single member cannot outvote this node, because either clock may be the wrong one. */
	if (w->has_quorum && w->count >= 2 && is_contradicted(w, own_sec))
		return CLOCK_OUTVOTED;
	if (agree(own_sec, t->reference_sec))
		return CLOCK_TRUSTED;
	if (has_waited(t, own_sec, now))
		return CLOCK_TRUSTED;
	/* Members cannot confirm this: after a power failure, all of them may have started in 1970. */
	if (own_sec < t->reference_sec)
		return CLOCK_BEHIND;
	if (w->has_quorum && w->count > 0 && !is_contradicted(w, own_sec))
		return CLOCK_TRUSTED;
	return CLOCK_AHEAD;
}

static void widen_range(struct clock_range *r, wall_t t)
{
	if (wall_cmp(t, r->earliest) < 0)
		r->earliest = t;
	if (wall_cmp(t, r->latest) > 0)
		r->latest = t;
}

void clock_trust_load(struct clock_trust *t, wall_t stored, mono_t now)
{
	const int64_t offset_sec = offset_of(stored, now);

	*t = (struct clock_trust){.reference_sec = offset_sec, .candidate_sec = offset_sec, .waits_since = now};
}

struct clock_range clock_trust_assess(
	const struct clock_trust *t, const struct clock_witnesses *w, wall_t wall, mono_t now)
{
	const int64_t own_sec = offset_of(wall, now);
	struct clock_range r = {.state = find_state(t, w, own_sec, now), .earliest = wall, .latest = wall};

	if (r.state != CLOCK_TRUSTED)
		widen_range(&r, clock_trust_get_reference(t, wall, now));
	if (r.state == CLOCK_OUTVOTED)
		widen_range(&r, wall_add_sec(wall, w->median_sec - own_sec));
	return r;
}

void clock_trust_update(struct clock_trust *t, const struct clock_witnesses *w, wall_t wall, mono_t now)
{
	const int64_t own_sec = offset_of(wall, now);
	const enum clock_trust_state state = find_state(t, w, own_sec, now);

	if (state == CLOCK_TRUSTED) {
		clock_trust_load(t, wall, now);
		return;
	}
	if (!agree(own_sec, t->candidate_sec)) {
		t->candidate_sec = own_sec;
		t->waits_since = now;
		t->is_disputed = false;
	}
	t->is_disputed |= is_contradicted(w, own_sec);
	if (state != CLOCK_OUTVOTED)
		return;
	t->waits_since = now;
	/* The reference came from this clock. It must not vouch for the clock when the members go offline. */
	if (agree(own_sec, t->reference_sec) && w->median_sec < t->reference_sec)
		t->reference_sec = w->median_sec;
}

wall_t clock_trust_get_reference(const struct clock_trust *t, wall_t wall, mono_t now)
{
	return wall_add_sec(wall, t->reference_sec - offset_of(wall, now));
}
