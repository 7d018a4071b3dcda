/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/liveness/local_health.h"

#include <assert.h>

#define RECOVERY_MS      30000
#define SLOW_BURST       3
#define SLOW_EACH_MS     5000
#define SLOW_TOGETHER_MS 900 /* slow responses within this time have one cause, and count once */
#define OVERLOAD_STALLS  3
#define OVERLOAD_MS      10000
#define REFUTED_BURST    3
#define REFUTED_EACH_MS  5000

void local_health_note_response(struct local_health *h, enum rtt_response response, mono_t now)
{
	if (response == RTT_LATE)
		h->late_at = now;
	if (response == RTT_ON_TIME || mono_since_ms(now, h->slow_at) < SLOW_TOGETHER_MS)
		return;
	h->slow_at = now;
	if (!bucket_take(&h->slow_rate, SLOW_BURST, SLOW_EACH_MS, now))
		h->congested_until = mono_max(h->congested_until, mono_add_ms(now, RECOVERY_MS));
}

void local_health_note_stall(struct local_health *h, mono_t now)
{
	h->stalls = h->stalls > 0 && mono_since_ms(now, h->stalled_at) < OVERLOAD_MS ? h->stalls + 1 : 1;
	h->stalled_at = now;
}

void local_health_note_backlog(struct local_health *h, mono_t now)
{
	assert(local_health_is_overloaded(h, now));
	h->congested_until = mono_add_ms(now, 2 * RECOVERY_MS);
}

void local_health_note_refutation(struct local_health *h, mono_t now)
{
	if (!bucket_take(&h->refuted_rate, REFUTED_BURST, REFUTED_EACH_MS, now))
		h->mistaken_until = mono_add_ms(now, RECOVERY_MS);
}

/* A late response can also mean that processes wait for a CPU. That can begin for all of them at once, so one late
 * response affects every connection. */
bool local_health_sees_loss(const struct local_health *h, mono_t now)
{
	return h->late_at.ns != MONO_ZERO.ns && mono_since_ms(now, h->late_at) < RECOVERY_MS;
}

bool local_health_is_congested(const struct local_health *h, mono_t now)
{
	return mono_before(now, h->congested_until);
}

bool local_health_is_overloaded(const struct local_health *h, mono_t now)
{
	return h->stalls >= OVERLOAD_STALLS && mono_since_ms(now, h->stalled_at) < OVERLOAD_MS;
}

bool local_health_is_mistaken(const struct local_health *h, mono_t now)
{
	return mono_before(now, h->mistaken_until);
}
