/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/policy/backoff.h"

#include "proto/service/policy/peers.h"

int64_t backoff_double_ms(int64_t ms)
{
	if (!ms)
		return POLICY_BACKOFF_MS;
	return 2 * ms < POLICY_BACKOFF_MS_MAX ? 2 * ms : POLICY_BACKOFF_MS_MAX;
}

void backoff_count_failure(struct backoff *b, mono_t now)
{
	if (mono_since_ms(now, b->failed_at) > b->length_ms + POLICY_BACKOFF_MS_MAX)
		b->length_ms = 0;
	b->length_ms = backoff_double_ms(b->length_ms);
	b->failed_at = now;
	backoff_begin(b, now);
}

void backoff_begin(struct backoff *b, mono_t now)
{
	b->is_active = b->has_had_turn = true;
	b->until = mono_add_ms(now, b->length_ms);
}

static bool is_service_down(const struct policy_view *v)
{
	return !peers_find_by_state(v, REPORT_ELECTING) && !peers_find_by_state(v, REPORT_STARTING) &&
	       !peers_find_by_state(v, REPORT_RUNNING);
}

/* A standby that has got the lease has not had its turn until it has won the election. */
static bool has_other_turn(const struct policy_view *v)
{
	return peers_find_best_standby(v) || peers_find_by_state(v, REPORT_ELECTING);
}

mono_t backoff_find_end(const struct backoff *b, const struct policy_view *v, bool is_repaired, mono_t standbys_until)
{
	mono_t turn_at = has_other_turn(v) ? standbys_until : MONO_ZERO;
	mono_t end = b->has_had_turn ? mono_max(b->until, turn_at) : b->until;

	if (is_service_down(v) && (!b->has_had_turn || is_repaired))
		return mono_min(end, mono_max(turn_at, mono_add_ms(b->until, BACKOFF_MIN_MS - b->length_ms)));
	return end;
}
