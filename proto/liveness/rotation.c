/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/liveness/rotation.h"

#include <assert.h>

static int64_t turn_ns(const struct rotation *r)
{
	assert(r->turns_per_second > 0 && r->self < r->members);
	return NS_PER_SEC / r->turns_per_second;
}

size_t rotation_target(const struct rotation *r, size_t nth, size_t count, wall_t wall)
{
	uint64_t turn = (uint64_t)wall.sec * r->turns_per_second + (uint64_t)(wall.nsec / turn_ns(r));
	size_t others = r->members - 1;

	assert(others > 0 && nth < count);
	return (r->self + 1 + (turn % others + nth * others / count) % others) % r->members;
}

/* In each turn, a member is probed by the node one position before the previous one. Lower positions act later in the
 * turn, so its probes are evenly spaced. In the opposite order, there would be a gap of two turns in every cycle. */
int64_t rotation_delay_ns(const struct rotation *r, wall_t wall)
{
	int64_t turn = turn_ns(r), slot = turn / (int64_t)r->members;

	/* The middle of the slot, so that a timer that is slightly early or late stays within the turn. */
	return turn - wall.nsec % turn + (int64_t)(r->members - r->self) * slot - slot / 2;
}
