/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/paths.h"

#include <assert.h>

#define NO_PATH      PATHS_MAX
#define FIRST_ROUNDS 5      /* run at PATHS_INTERVAL_MS in any case, because the first ones may precede our offer */
#define STABLE_MS    300000 /* a path that fails this long after traffic has returned to it is not flapping */

const char *path_state_name(enum path_state state)
{
	static const char *const names[] = {[PATH_UNVERIFIED] = "unverified", [PATH_UP] = "up", [PATH_DOWN] = "down"};

	return names[state];
}

/* ---- the list ---- */

void paths_init(struct paths *ps, mono_t now)
{
	*ps = (struct paths){.active = NO_PATH, .born = now, .decide_at = MONO_NEVER};
}

static size_t find_path(const struct paths *ps, const struct datagram_path *ends)
{
	for (size_t i = 0; i < ps->count; i++) {
		const struct datagram_path *own = &ps->at[i].plan.ends;

		if (subnet_is_same_ip(&own->local, &ends->local) && subnet_is_same_ip(&own->remote, &ends->remote))
			return i;
	}
	return NO_PATH;
}

static size_t find_working_path(const struct paths *ps)
{
	for (size_t i = 0; i < ps->count; i++)
		if (ps->at[i].state == PATH_UP && ps->at[i].misses == 0)
			return i;
	return NO_PATH;
}

void paths_set(
	struct paths *ps, const struct path_plan *plans, size_t count, const struct datagram_path *in_use, mono_t now)
{
	const struct paths old = *ps;

	assert(count <= PATHS_MAX);
	ps->count = count;
	for (size_t i = 0; i < count; i++) {
		size_t known = find_path(&old, &plans[i].ends);

		if (known == NO_PATH) {
			ps->at[i] = (struct path){.since = now, .hold_ms = PATHS_HOLD_MS};
			ps->rounds = 0;
		} else {
			ps->at[i] = old.at[known];
		}
		ps->at[i].plan = plans[i];
	}
	ps->active = find_path(ps, in_use);
	if (ps->active != NO_PATH)
		return;
	ps->active = find_working_path(ps);
	ps->decide_at = MONO_NEVER;
}

const struct path *paths_get_active(const struct paths *ps)
{
	return ps->active == NO_PATH ? NULL : &ps->at[ps->active];
}

mono_t paths_answered_at(const struct paths *ps, const struct path *p)
{
	return mono_add_ns(ps->born, (int64_t)p->answered - 1);
}

size_t paths_count(const struct paths *ps, enum path_state state)
{
	size_t count = 0;

	for (size_t i = 0; i < ps->count; i++)
		count += ps->at[i].state == state;
	return count;
}

bool paths_have_spare(const struct paths *ps)
{
	return ps->count - paths_count(ps, PATH_UNVERIFIED) >= 2;
}

/* ---- the state of a path ---- */

static void set_state(struct path *p, enum path_state state, mono_t now)
{
	if (p->state != state)
		p->since = now;
	p->state = state;
}

static void count_miss(struct path *p, mono_t now)
{
	p->hits = 0;
	p->misses += p->misses < PATHS_STREAK;
	if (p->state == PATH_UNVERIFIED && !p->plan.is_expected)
		return;
	if (p->misses == PATHS_STREAK)
		set_state(p, PATH_DOWN, now);
}

static void count_hit(struct path *p, mono_t now)
{
	if (p->misses > 0 && p->state != PATH_UNVERIFIED)
		p->usable_at = mono_add_ms(now, p->hold_ms);
	p->misses = 0;
	p->hits += p->hits < PATHS_STREAK;
	if (p->state == PATH_UNVERIFIED || p->hits == PATHS_STREAK)
		set_state(p, PATH_UP, now);
}

static bool has_answered(const struct paths *ps, size_t i)
{
	return ps->stamp != 0 && ps->at[i].answered == ps->stamp;
}

static bool has_any_answer(const struct paths *ps)
{
	for (size_t i = 0; i < ps->count; i++)
		if (has_answered(ps, i))
			return true;
	return false;
}

/* ---- the active path ---- */

static bool may_return_to(const struct path *p, mono_t now)
{
	return p->plan.is_preferred && p->state == PATH_UP && mono_reached(p->usable_at, now);
}

static void activate(struct paths *ps, size_t i)
{
	ps->active = i;
	ps->decide_at = MONO_NEVER;
}

static void lengthen_hold(struct path *p, mono_t now)
{
	bool is_flapping = p->returned_at.ns != MONO_ZERO.ns && mono_since_ms(now, p->returned_at) < STABLE_MS;

	p->hold_ms = is_flapping ? 2 * p->hold_ms : PATHS_HOLD_MS;
	if (p->hold_ms > PATHS_HOLD_MS_MAX)
		p->hold_ms = PATHS_HOLD_MS_MAX;
	p->usable_at = mono_add_ms(now, p->hold_ms);
}

/* The active path has not answered in time, and another one has. */
static void leave_active(struct paths *ps, mono_t now)
{
	size_t best = NO_PATH;

	assert(ps->active != NO_PATH);
	ps->decide_at = MONO_NEVER;
	if (!ps->is_round_urgent) { /* one lost probe moves nothing */
		ps->urgency = PATHS_LATE;
		return;
	}
	for (size_t i = 0; i < ps->count; i++)
		if (has_answered(ps, i) && (best == NO_PATH || may_return_to(&ps->at[i], now)))
			best = i;
	if (best == NO_PATH) /* paths_set() has removed it */
		return;
	lengthen_hold(&ps->at[ps->active], now);
	activate(ps, best);
}

/* Path `i` has answered the current round. */
static void compare_with_active(struct paths *ps, size_t i, mono_t now)
{
	const struct path *active = paths_get_active(ps);

	if (!active || i == ps->active) {
		activate(ps, i);
	} else if (!active->plan.is_preferred && may_return_to(&ps->at[i], now)) {
		if (ps->at[i].usable_at.ns != MONO_ZERO.ns) /* otherwise it has never failed */
			ps->at[i].returned_at = now;
		activate(ps, i);
	} else if (!has_answered(ps, ps->active)) {
		mono_t due = mono_max(now, mono_add_ns(ps->round_at, 2 * active->rtt_ns));

		ps->decide_at = mono_min(ps->decide_at, mono_add_ms(due, PATHS_GRACE_MS));
	}
}

void paths_note_lateness(struct paths *ps, enum paths_urgency urgency)
{
	if (urgency > ps->urgency)
		ps->urgency = urgency;
}

bool paths_note_answer(struct paths *ps, const struct maddr_ip *from, uint64_t stamp, mono_t now)
{
	size_t i = 0;
	struct path *p;

	while (i < ps->count && !subnet_is_same_ip(&ps->at[i].plan.ends.remote, from))
		i++;
	if (i == ps->count || stamp > ps->stamp || stamp <= ps->at[i].answered)
		return false;
	p = &ps->at[i];
	p->answered = stamp;
	p->rtt_ns = mono_since_ns(now, paths_answered_at(ps, p));
	count_hit(p, now);
	if (stamp != ps->stamp)
		return false;
	compare_with_active(ps, i, now);
	return ps->is_round_urgent;
}

/* ---- rounds ---- */

int64_t paths_interval_ms(size_t peers)
{
	return peers <= PATHS_ROUNDS_PER_S ? PATHS_INTERVAL_MS : (int64_t)peers * 1000 / PATHS_ROUNDS_PER_S;
}

/* Could the next round change a state? It then runs soon, however long the interval is. */
static bool is_changing(const struct paths *ps)
{
	for (size_t i = 0; i < ps->count; i++) {
		const struct path *p = &ps->at[i];

		if (p->state == PATH_UP && !has_answered(ps, i) && has_any_answer(ps))
			return true;
		if (p->state == PATH_DOWN && has_answered(ps, i))
			return true;
	}
	return false;
}

static mono_t plan_round(const struct paths *ps, int64_t interval_ms)
{
	bool is_deciding = !mono_is_never(ps->decide_at);

	if (ps->count < 2 || (is_deciding && ps->is_round_urgent))
		return MONO_NEVER;
	if (ps->urgency != PATHS_CALM)
		return ps->urgent_at;
	if (is_deciding)
		return MONO_NEVER;
	if (ps->rounds == 0)
		return MONO_ZERO;
	if (ps->rounds < FIRST_ROUNDS || is_changing(ps))
		return mono_add_ms(ps->round_at, PATHS_INTERVAL_MS);
	if (!paths_have_spare(ps) && interval_ms < PATHS_SEARCH_MS)
		return mono_add_ms(ps->round_at, PATHS_SEARCH_MS);
	/* All rounds of a node fall on the same instants, so that they share a wakeup. */
	return mono_next_period(mono_add_ms(ps->round_at, interval_ms / 2), interval_ms);
}

static void begin_round(struct paths *ps, mono_t now, struct path_probe *ret)
{
	uint64_t stamp = (uint64_t)mono_since_ns(now, ps->born) + 1;

	/* A new path has had no probe in the last round. */
	if (ps->rounds > 0 && has_any_answer(ps))
		for (size_t i = 0; i < ps->count; i++)
			if (!has_answered(ps, i))
				count_miss(&ps->at[i], now);
	ps->stamp = stamp > ps->stamp ? stamp : ps->stamp + 1;
	ps->round_at = now;
	ps->rounds += ps->rounds < FIRST_ROUNDS;
	ps->decide_at = MONO_NEVER;
	ps->is_round_urgent = ps->urgency != PATHS_CALM;
	if (ps->is_round_urgent)
		ps->urgent_at = mono_add_ms(now, PATHS_URGENT_GAP_MS);
	*ret = (struct path_probe){
		.kind = ps->urgency == PATHS_LATE ? PATH_PROBE_URGENT : PATH_PROBE_REQUEST, .stamp = ps->stamp};
	ps->urgency = PATHS_CALM;
}

bool paths_tick(struct paths *ps, int64_t interval_ms, mono_t now, struct path_probe *ret)
{
	if (mono_reached(ps->decide_at, now))
		leave_active(ps, now);
	if (!mono_reached(plan_round(ps, interval_ms), now))
		return false;
	begin_round(ps, now, ret);
	return true;
}

mono_t paths_deadline(const struct paths *ps, int64_t interval_ms)
{
	return mono_min(ps->decide_at, plan_round(ps, interval_ms));
}
