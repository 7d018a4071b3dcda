/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/liveness/reporters.h"

#include <assert.h>

static bool is_fresh(const struct reporter_entry *r, mono_t now)
{
	return mono_since_ms(now, r->at) <= REPORTERS_FRESH_MS;
}

static size_t find_oldest(const struct reporters *r)
{
	size_t oldest = 0;

	for (size_t i = 1; i < r->count; i++)
		if (mono_before(r->list[i].at, r->list[oldest].at))
			oldest = i;
	return oldest;
}

bool reporters_add(struct reporters *r, uint64_t serial, uint64_t conn, int64_t repeat_ms, mono_t now)
{
	bool is_new = true;
	mono_t since = now;
	size_t i = 0;

	assert(r->count <= REPORTERS_MAX);
	while (i < r->count && r->list[i].serial != serial)
		i++;
	if (i < r->count) {
		is_new = mono_since_ms(now, r->list[i].at) >= repeat_ms;
		if (mono_since_ms(now, r->list[i].at) < REPORTERS_FRESH_MS)
			since = r->list[i].since;
	} else if (r->count < REPORTERS_MAX) {
		r->count++;
	} else {
		i = find_oldest(r);
	}
	r->list[i] = (struct reporter_entry){.serial = serial, .conn = conn, .at = now, .since = since};
	return is_new;
}

size_t reporters_count_fresh(const struct reporters *r, mono_t now)
{
	size_t count = 0;

	for (size_t i = 0; i < r->count; i++)
		count += is_fresh(&r->list[i], now);
	return count;
}

mono_t reporters_fresh_since(const struct reporters *r, mono_t now)
{
	mono_t since = MONO_NEVER;

	for (size_t i = 0; i < r->count; i++)
		if (is_fresh(&r->list[i], now))
			since = mono_min(since, r->list[i].since);
	return since;
}
