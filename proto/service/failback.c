/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/failback.h"

#include <string.h>

#include "proto/service/peers.h"

const struct policy_peer *failback_find_target(struct failback *f, const struct policy_opts *o,
	const struct policy_view *v, uint64_t token, mono_t since, mono_t now)
{
	const struct policy_peer *best = NULL;

	f->needs_rank = false;
	f->deadline = MONO_NEVER;
	for (const struct policy_peer *c = v->peers; c < v->peers + v->count; c++) {
		mono_t at = mono_max(mono_add_ms(mono_max(c->ready_since, since), o->failback_ms), f->retry_at);

		if (!o->failback_ms || v->is_paused || c->state != REPORT_STANDBY || c->priority <= o->priority ||
			(o->can_preview_rank && c->rank_token != token))
			continue;
		if (!mono_reached(at, now))
			f->deadline = mono_min(f->deadline, at);
		else if (o->can_preview_rank && (!f->has_rank || c->rank < f->rank))
			f->needs_rank = true;
		else if (peers_is_before(c, best))
			best = c;
	}
	f->has_rank = false;
	return best;
}

void failback_count_attempt(struct failback *f, const struct policy_peer *target, mono_t now)
{
	memcpy(f->target, target->id, sizeof(f->target));
	f->retry_ms = f->retry_ms ? 2 * f->retry_ms : FAILBACK_RETRY_MS;
	if (f->retry_ms > FAILBACK_RETRY_MS_MAX)
		f->retry_ms = FAILBACK_RETRY_MS_MAX;
	f->retry_at = mono_add_ms(now, f->retry_ms);
}

void failback_observe(struct failback *f, const struct policy_view *v, const struct policy_peer *stable)
{
	const struct policy_peer *target = peers_find_by_id(v, f->target);

	if (target && target != stable && target->state != REPORT_STOPPED)
		return;
	f->target[0] = '\0';
	f->retry_ms = 0;
	f->retry_at = MONO_ZERO;
}

uint64_t failback_find_preview_token(const struct policy_opts *o, const struct policy_view *v)
{
	const struct policy_peer *holder = peers_find_by_state(v, REPORT_RUNNING);

	if (!o->failback_ms || !o->can_preview_rank || v->is_paused || !holder || holder->priority >= o->priority)
		return 0;
	return holder->token;
}
