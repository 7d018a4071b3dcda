/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/policy/succession.h"

#include "proto/service/policy/backoff.h"
#include "proto/service/policy/peers.h"

void succession_init(struct succession *s)
{
	*s = (struct succession){.state = SUCCESSION_NORMAL, .vacant_since = MONO_NEVER, .failing_since = MONO_NEVER};
}

static bool has_other_taken_over(const struct policy_view *v)
{
	return peers_find_by_state(v, REPORT_STARTING) || peers_find_by_state(v, REPORT_RUNNING) ||
	       peers_find_by_state(v, REPORT_FAILING);
}

void succession_observe(struct succession *s, const struct policy_view *v, mono_t now)
{
	if (s->state == SUCCESSION_LEAVING && has_other_taken_over(v))
		s->state = SUCCESSION_NORMAL;

	if (peers_find_by_state(v, REPORT_FAILING))
		s->failing_since = mono_min(s->failing_since, now);
	else
		s->failing_since = MONO_NEVER;

	if (peers_have_holder(v)) {
		s->vacant_since = MONO_NEVER;
		s->ignored_ms = 0;
	} else {
		s->vacant_since = mono_min(s->vacant_since, now);
	}
}

mono_t succession_find_turn_end(const struct succession *s, int64_t term_ms)
{
	return mono_min(mono_add_ms(s->vacant_since, term_ms), mono_add_ms(s->failing_since, POLICY_OVERDUE_MS));
}

mono_t succession_find_overdue_time(const struct succession *s, int64_t term_ms)
{
	/* This node has released the lease, so the standbys need not wait for it to expire. */
	if (s->state == SUCCESSION_LEAVING)
		return mono_add_ms(s->vacant_since, POLICY_OVERDUE_MS);
	return mono_add_ms(s->vacant_since, term_ms + POLICY_OVERDUE_MS);
}

void succession_ignore_standbys(struct succession *s, bool was_handover, mono_t now)
{
	/* Only a handover that was not taken lengthens the time. The standbys may merely have lacked a quorum. */
	if (!was_handover)
		s->ignored_ms = 0;
	s->state = SUCCESSION_IGNORING;
	s->ignored_ms = backoff_double_ms(s->ignored_ms);
	s->ignored_until = mono_add_ms(now, s->ignored_ms);
	s->offered_at = mono_add_ms(now, -POLICY_OVERDUE_MS);
}

mono_t succession_find_ignoring_end(const struct succession *s)
{
	return s->state == SUCCESSION_IGNORING ? s->ignored_until : MONO_NEVER;
}

const struct policy_peer *succession_find_standby(const struct succession *s, const struct policy_view *v)
{
	if (s->state == SUCCESSION_IGNORING)
		return peers_find_new_standby(v, s->offered_at);
	return peers_find_best_standby(v);
}
