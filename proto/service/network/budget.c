/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/network/budget.h"

#include <assert.h>

#include "proto/service/network/announcer.h"
#include "proto/service/network/conflict.h"

bool budget_take(struct budget *b, enum budget_kind kind, mono_t now)
{
	const int64_t number = now.ns / (BUDGET_TICK_MS * NS_PER_MS);
	const size_t further = b->addresses - 1, own = BUDGET_PACKETS - b->reserved;
	const size_t probes_max = (own > 2 ? own - 2 : 1) + further * CONFLICT_PROBES;
	const size_t total_max = own + further * (CONFLICT_PROBES + ANNOUNCER_BURST);
	const size_t at = (size_t)(number % BUDGET_TICKS);
	size_t probes = 0, total = 0;

	assert(b->addresses >= 1 && b->reserved <= BUDGET_PACKETS - 2 && now.ns >= 0);
	for (size_t i = 0; i < BUDGET_TICKS; i++) {
		unsigned *spent = b->ticks[i].spent;

		if (number - b->ticks[i].number >= BUDGET_TICKS)
			spent[BUDGET_PROBE] = spent[BUDGET_ANNOUNCEMENT] = 0;
		probes += spent[BUDGET_PROBE];
		total += spent[BUDGET_PROBE] + spent[BUDGET_ANNOUNCEMENT];
	}
	if (total >= total_max)
		return false;
	if (kind == BUDGET_PROBE && probes >= probes_max)
		return false;
	b->ticks[at].number = number;
	b->ticks[at].spent[kind]++;
	return true;
}
