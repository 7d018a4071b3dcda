/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/lookup_backoff.h"

#define WAIT_MS         1000
#define WAIT_MS_MAX     600000
#define ESCALATE_MS_MAX 30000
#define BURST           8 /* resets of the backoff and extra requests, together */
#define EACH_MS         10000
#define RETRY_ONE_IN    10

mono_t lookup_backoff_note_loss(
	struct lookup_backoff *b, bool is_urgent, mono_t scheduled_at, struct rng *rng, mono_t now)
{
	int64_t wait_ms;

	if (mono_before(scheduled_at, mono_add_ms(now, WAIT_MS)))
		return scheduled_at;
	wait_ms = is_urgent && bucket_take(&b->rate, BURST, EACH_MS, now) ? WAIT_MS : EACH_MS;
	if (b->wait_ms == 0 || b->wait_ms > wait_ms)
		b->wait_ms = wait_ms;
	return mono_min(scheduled_at, mono_add_ms(now, rng_jitter(rng, wait_ms, 25)));
}

mono_t lookup_backoff_end_round(struct lookup_backoff *b, struct rng *rng, mono_t now)
{
	assert(b->wait_ms >= WAIT_MS); /* only a loss starts the rounds */
	b->wait_ms = b->wait_ms * 2 < WAIT_MS_MAX ? b->wait_ms * 2 : WAIT_MS_MAX;
	return mono_add_ms(now, rng_jitter(rng, b->wait_ms, 25));
}

void lookup_backoff_stop(struct lookup_backoff *b)
{
	b->wait_ms = 0;
}

bool lookup_backoff_take_extra(struct lookup_backoff *b, mono_t now)
{
	return bucket_take(&b->rate, BURST, EACH_MS, now);
}

bool lookup_backoff_should_escalate(const struct lookup_backoff *b, bool can_wait)
{
	return b->wait_ms > (can_wait ? ESCALATE_MS_MAX : WAIT_MS);
}

bool lookup_backoff_take_prefetch(struct lookup_backoff *b, size_t missing_records, struct rng *rng)
{
	bool has_changed = missing_records != b->missing_records;

	b->missing_records = missing_records;
	/* Some members may have no record, so a request that did not help is repeated less often. */
	return missing_records > 0 && (has_changed || rng_below(rng, RETRY_ONE_IN) == 0);
}
