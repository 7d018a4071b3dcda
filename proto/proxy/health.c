/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/proxy/health.h"

#include <assert.h>

static bool is_current(const struct proxy_failure *f, mono_t now)
{
	return f->result.outcome != PROXY_PENDING && mono_since_ms(now, f->at) < PROXY_FAILURE_MS;
}

const struct proxy_failure *proxy_health_find(
	const struct proxy_health *h, const struct proxy_target *target, mono_t now)
{
	char text[PROXY_TARGET_SIZE];

	(void)proxy_format_target(target, text);
	for (size_t i = 0; i < PROXY_FAILURES_MAX; i++)
		if (is_current(&h->failures[i], now) && strcmp(h->failures[i].target, text) == 0)
			return &h->failures[i];
	return NULL;
}

static struct proxy_failure *choose_entry(struct proxy_health *h, mono_t now)
{
	struct proxy_failure *oldest = &h->failures[0];

	for (size_t i = 0; i < PROXY_FAILURES_MAX; i++) {
		if (!is_current(&h->failures[i], now))
			return &h->failures[i];
		if (mono_before(h->failures[i].at, oldest->at))
			oldest = &h->failures[i];
	}
	return oldest;
}

bool proxy_health_note(
	struct proxy_health *h, const struct proxy_target *target, const struct proxy_result *result, mono_t now)
{
	const struct proxy_failure *known = proxy_health_find(h, target, now);
	struct proxy_failure *entry;
	bool is_new;

	assert(result->outcome != PROXY_PENDING);
	if (proxy_outcome_is_general(result->outcome)) {
		is_new = h->general.outcome != result->outcome;
		h->general = *result;
		return is_new;
	}
	h->general = (struct proxy_result){0};
	if (result->outcome == PROXY_OPEN)
		return false;
	is_new = !known || known->result.outcome != result->outcome;
	entry = known ? &h->failures[known - h->failures] : choose_entry(h, now);
	*entry = (struct proxy_failure){.result = *result, .at = now};
	(void)proxy_format_target(target, entry->target);
	return is_new;
}

void proxy_health_forget(struct proxy_health *h, const struct proxy_target *target, mono_t now)
{
	const struct proxy_failure *known = proxy_health_find(h, target, now);

	if (known)
		h->failures[known - h->failures] = (struct proxy_failure){0};
}

void proxy_health_note_data(struct proxy_health *h, const struct proxy_target *target, mono_t now)
{
	proxy_health_forget(h, target, now);
	h->has_worked = true;
	h->worked_at = now;
}

const struct proxy_failure *proxy_health_find_blocking(const struct proxy_health *h, mono_t now)
{
	const struct proxy_failure *best = NULL;

	for (size_t i = 0; i < PROXY_FAILURES_MAX; i++) {
		const struct proxy_failure *f = &h->failures[i];

		if (!is_current(f, now))
			continue;
		if (h->has_worked && mono_before(f->at, mono_add_ms(h->worked_at, PROXY_SAME_DIAL_MS)))
			continue;
		if (!best || f->result.outcome < best->result.outcome)
			best = f;
	}
	return best;
}
