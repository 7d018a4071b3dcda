/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/liveness/local_health.h"

#define POINT_MS      5000 /* with one probe per second, the score rises if more than one response in five is late */
#define SAME_CAUSE_MS 1000 /* a short pause delays all outstanding responses at once, and must count only once */

static void add_points(struct local_health *h, int64_t points, int64_t max, mono_t now)
{
	mono_t raised = mono_add_ms(mono_max(h->recovers_at, now), points * POINT_MS);

	h->recovers_at = mono_max(h->recovers_at, mono_min(raised, mono_add_ms(now, (max + 1) * POINT_MS)));
}

void local_health_note_loss(struct local_health *h, mono_t now)
{
	add_points(h, 1, LOCAL_HEALTH_DELAY_MAX, now);
}

void local_health_note_delay(struct local_health *h, mono_t now)
{
	if (mono_before(now, h->next_delay_at))
		return;
	h->next_delay_at = mono_add_ms(now, SAME_CAUSE_MS);
	local_health_note_loss(h, now);
}

void local_health_note_stall(struct local_health *h, mono_t now)
{
	add_points(h, 2, LOCAL_HEALTH_MAX, now);
}

unsigned local_health_score(const struct local_health *h, mono_t now)
{
	if (mono_reached(h->recovers_at, now))
		return 0;
	return (unsigned)((mono_since_ns(h->recovers_at, now) - 1) / (POINT_MS * NS_PER_MS));
}
