/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/targets.h"

#include <assert.h>

/* Replaces the state of `t`, and keeps the counts in step. */
static void update(struct targets *ts, struct target_state *t, bool is_wanted, bool is_on_demand, bool is_connected)
{
	assert(is_wanted || !is_on_demand);
	assert(ts->count >= t->is_wanted && ts->on_demand_count >= t->is_on_demand);
	ts->count -= t->is_wanted;
	ts->on_demand_count -= t->is_on_demand;
	ts->connected_count -= t->is_wanted && t->is_connected;
	t->is_wanted = is_wanted;
	t->is_on_demand = is_on_demand;
	t->is_connected = is_connected;
	ts->count += is_wanted;
	ts->on_demand_count += is_on_demand;
	ts->connected_count += is_wanted && is_connected;
	assert(ts->connected_count <= ts->count && ts->on_demand_count <= ts->count);
}

void targets_set_role(struct targets *ts, struct target_state *t, enum target_role role)
{
	bool is_on_demand = t->is_on_demand && role == ROLE_DISTANT;

	update(ts, t, is_on_demand || role == ROLE_NEIGHBOUR, is_on_demand, t->is_connected);
}

void targets_set_connected(struct targets *ts, struct target_state *t, bool is_connected)
{
	update(ts, t, t->is_wanted, t->is_on_demand, is_connected);
}

bool targets_request(struct targets *ts, struct target_state *t, unsigned connections_max, mono_t now)
{
	t->requested_at = now;
	if (t->is_wanted || ts->on_demand_count >= connections_max / 4 * 3)
		return false;
	update(ts, t, true, true, t->is_connected);
	return true;
}

bool target_is_requested(const struct target_state *t, mono_t now)
{
	return t->requested_at.ns != MONO_ZERO.ns && mono_since_ms(now, t->requested_at) < CORE_IDLE_MS;
}

bool targets_release_idle(struct targets *ts, struct target_state *t, mono_t up, mono_t now)
{
	assert(t->is_connected);
	if (mono_since_ms(now, mono_max(up, t->requested_at)) < CORE_IDLE_MS)
		return false;
	if (t->is_on_demand)
		update(ts, t, false, false, true);
	/* While more than a quarter of the targets are unreachable, the other connections hold the cluster together. */
	return !t->is_wanted && targets_are_mostly_connected(ts);
}

bool targets_are_mostly_connected(const struct targets *ts)
{
	return 4 * ts->connected_count >= 3 * ts->count;
}

bool targets_are_all_connected(const struct targets *ts)
{
	return ts->connected_count == ts->count;
}

void targets_check(const struct targets *ts, size_t count, size_t connected_count)
{
	assert(ts->count == count && ts->connected_count == connected_count);
}
