/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/liveness/skew.h"

#include <assert.h>
#include <stdlib.h>

#include "proto/p2pos/heartbeat.h"

#define ALERT_MS       2000 /* N-15 */
#define RECOVERED_MS   1000
#define TOLERANCE_MS   10000 /* how far the clocks of members may differ */
#define OFFSET_STEP_NS (2 * NS_PER_SEC)
#define OWN_AHEAD_SEC  (HEARTBEAT_WINDOW_SEC - 1)

/* Nanoseconds since 1970, saturated. */
static int64_t wall_ns(wall_t t)
{
	const int64_t most = INT64_MAX / NS_PER_SEC - 1;

	return (t.sec > most ? most : t.sec < -most ? -most : t.sec) * NS_PER_SEC + t.nsec;
}

static int64_t offset_of(wall_t wall, mono_t now)
{
	return wall_ns(wall) - now.ns;
}

/* ---- one member ---- */

void peer_clock_update(struct peer_clock *p, wall_t ts, mono_t now)
{
	int64_t offset = offset_of(ts, now);
	bool is_step = p->is_known && offset < p->offset_ns - OFFSET_STEP_NS;

	if (is_step && !p->saw_step) {
		p->saw_step = true;
		return;
	}
	p->saw_step = false;
	if (!p->is_known || is_step || offset >= p->offset_ns)
		p->offset_ns = offset;
	else
		p->offset_ns -= (p->offset_ns - offset) / 16;
	p->is_known = true;
}

void peer_clock_forget(struct peer_clock *p)
{
	p->is_known = false;
}

mono_t peer_clock_to_mono(const struct peer_clock *p, wall_t ts, wall_t wall, mono_t now)
{
	int64_t offset = p->is_known ? p->offset_ns : offset_of(wall, now);
	int64_t at;

	if (__builtin_sub_overflow(wall_ns(ts), offset, &at))
		return now;
	return mono_min((mono_t){at}, now);
}

int64_t peer_clock_ahead_ms(const struct peer_clock *p, wall_t wall, mono_t now)
{
	assert(p->is_known);
	return (p->offset_ns - offset_of(wall, now)) / NS_PER_MS;
}

/* ---- the cluster ---- */

bool skew_poll_add(struct skew_poll *poll, const struct peer_clock *p)
{
	assert(poll->count < SKEW_PEERS_MAX);
	poll->members++;
	if (p->is_known)
		poll->offsets_ns[poll->count++] = p->offset_ns;
	return poll->count < SKEW_PEERS_MAX;
}

static int compare_offsets(const void *a, const void *b)
{
	int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

	return (x > y) - (x < y);
}

size_t skew_update(struct skew *s, struct skew_poll *poll, wall_t wall, mono_t now)
{
	int64_t own = offset_of(wall, now);
	size_t votes = poll->count;

	assert(poll->count <= poll->members && poll->count <= SKEW_PEERS_MAX);
	/* With fewer offsets, the first one that is known could be the wrong one. */
	s->is_known = 2 * poll->count > poll->members;
	s->median_ns = own;
	if (s->is_known) {
		/* This node breaks a tie. Otherwise one wrong clock of three would make the two correct ones alert. */
		if (votes % 2 == 0)
			poll->offsets_ns[votes++] = own;
		qsort(poll->offsets_ns, votes, sizeof(poll->offsets_ns[0]), compare_offsets);
		s->median_ns = poll->offsets_ns[votes / 2];
	}
	s->own_ms = -((s->median_ns - own) / NS_PER_MS);
	return s->is_known ? poll->count : 0;
}

static bool take_alert(bool *is_alerted, int64_t ms)
{
	int64_t size = ms < 0 ? -ms : ms;
	bool is_new = size > ALERT_MS && !*is_alerted;

	if (size > ALERT_MS)
		*is_alerted = true;
	else if (size < RECOVERED_MS)
		*is_alerted = false;
	return is_new;
}

bool skew_take_own_alert(struct skew *s)
{
	return s->is_known && take_alert(&s->is_alerted, s->own_ms);
}

bool skew_take_peer_alert(const struct skew *s, struct peer_clock *p, wall_t wall, mono_t now, int64_t *ret_ms)
{
	assert(s->is_known);
	*ret_ms = peer_clock_ahead_ms(p, wall, now) + s->own_ms;
	return take_alert(&p->is_alerted, *ret_ms);
}

bool skew_is_in_future(const struct skew *s, wall_t ts, wall_t wall, mono_t now)
{
	int64_t ms = wall_diff_ms(ts, wall);

	return ms > TOLERANCE_MS &&
	       (!s->is_known || ms - (s->median_ns - offset_of(wall, now)) / NS_PER_MS > TOLERANCE_MS);
}

/* The timestamp never falls behind one that others may have accepted, whatever this node's clock does. Others reject
 * timestamps beyond their acceptance window. A timestamp that was signed while the clock was that far ahead of the
 * median is therefore forgotten, instead of being waited for (FM-12). */
wall_t skew_next_timestamp(const struct skew *s, wall_t *last, wall_t wall, mono_t now)
{
	wall_t accepted = wall_add_sec(wall_add_ns(wall, s->median_ns - offset_of(wall, now)), OWN_AHEAD_SEC);
	wall_t rejected = wall_add_ns(accepted, TOLERANCE_MS * NS_PER_MS);
	wall_t ts;

	if (wall_cmp(*last, rejected) > 0)
		*last = WALL_ZERO;
	else if (wall_cmp(*last, accepted) > 0)
		*last = accepted;
	ts = wall_cmp(*last, wall) >= 0 ? wall_add_ns(*last, 1) : wall;
	if (wall_cmp(ts, rejected) <= 0)
		*last = ts;
	return ts;
}
