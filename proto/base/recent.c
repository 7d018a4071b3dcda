/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/recent.h"

void recent_put(struct recent *r, int64_t slot, uint32_t value)
{
	uint32_t *at = &r->high[slot % RECENT_SLOTS];

	if (slot < r->newest)
		return;
	/* Clear the slots that have passed since the last call. They still hold values from the previous cycle. */
	for (int64_t s = slot - r->newest >= RECENT_SLOTS ? slot - RECENT_SLOTS + 1 : r->newest + 1; s <= slot; s++)
		r->high[s % RECENT_SLOTS] = 0;
	r->newest = slot;
	if (value > *at)
		*at = value;
}

uint32_t recent_at(const struct recent *r, int64_t slot)
{
	return slot > r->newest || slot <= r->newest - RECENT_SLOTS || slot < 0 ? 0 : r->high[slot % RECENT_SLOTS];
}
