/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/policy/failback.h"

#include <string.h>

#include "proto/service/policy/peers.h"

/* From when the holder may hand over to this peer, if the ranks allow it; MONO_NEVER if it is no target. */
static mono_t find_due_time(const struct failback *f, const struct failback_holder *h, const struct policy_peer *c)
{
	if (!h->o->failback_ms)
		return MONO_NEVER;
	if (h->is_pinned)
		return MONO_NEVER;
	if (h->view->is_paused)
		return MONO_NEVER;
	if (c->state != REPORT_STANDBY)
		return MONO_NEVER;
	if (peers_find_shortcoming(c) != PEERS_COMPLETE)
		return MONO_NEVER;
	if (c->priority <= h->o->priority)
		return MONO_NEVER;
	if (h->o->can_preview_rank && c->rank_token != h->token) /* its preview is missing */
		return MONO_NEVER;
	return mono_max(mono_add_ms(mono_max(c->ready_since, h->since), h->o->failback_ms), f->retry_at);
}

static bool would_win_election(const struct failback *f, const struct failback_holder *h, const struct policy_peer *c)
{
	if (!h->o->can_preview_rank)
		return true;
	if (!f->has_rank)
		return false;
	return c->rank >= f->rank;
}

const struct policy_peer *failback_find_target(const struct failback *f, const struct failback_holder *h, mono_t now)
{
	const struct policy_peer *best = NULL;

	for (const struct policy_peer *c = h->view->peers; c < h->view->peers + h->view->count; c++) {
		if (!mono_reached(find_due_time(f, h, c), now))
			continue;
		if (!would_win_election(f, h, c))
			continue;
		if (peers_is_before(c, best))
			best = c;
	}
	return best;
}

bool failback_needs_rank(const struct failback *f, const struct failback_holder *h, mono_t now)
{
	if (!h->o->can_preview_rank)
		return false;
	for (const struct policy_peer *c = h->view->peers; c < h->view->peers + h->view->count; c++)
		if (mono_reached(find_due_time(f, h, c), now))
			return true;
	return false;
}

mono_t failback_find_deadline(const struct failback *f, const struct failback_holder *h, mono_t now)
{
	mono_t deadline = MONO_NEVER;

	for (const struct policy_peer *c = h->view->peers; c < h->view->peers + h->view->count; c++) {
		mono_t at = find_due_time(f, h, c);

		if (mono_before(now, at))
			deadline = mono_min(deadline, at);
	}
	return deadline;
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
