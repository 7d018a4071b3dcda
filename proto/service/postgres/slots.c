/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/postgres/slots.h"

enum pg_slot_action pg_slot_decide(const struct pg_slot *slot, const struct pg_slot_limits *limits)
{
	uint64_t spare = limits->are_permanent ? 0 : PG_SLOTS_SPARE;
	uint64_t needed = slot->flushed > slot->restart ? slot->flushed : slot->restart;

	if (!slot->exists)
		return slot->is_wanted && limits->free_count > spare ? PG_SLOT_CREATE : PG_SLOT_KEEP;
	if (slot->is_busy)
		return PG_SLOT_KEEP;
	if (!slot->is_wanted || slot->restart == 0 || slot->is_permanent != limits->are_permanent ||
		(limits->position > needed && limits->position - needed > limits->keep_bytes))
		return PG_SLOT_DROP;
	return needed > slot->restart ? PG_SLOT_ADVANCE : PG_SLOT_KEEP;
}
