/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/policy/ranking.h"

#include "proto/base/text.h"
#include "proto/service/policy/failback.h"
#include "proto/service/policy/peers.h"

struct ranking_need ranking_make_need(enum ranking_purpose purpose, uint64_t token)
{
	return (struct ranking_need){token ? purpose : RANKING_NOT_NEEDED, token};
}

struct ranking_need ranking_find_need(const struct policy_opts *o, const struct policy_view *v, enum report_state state)
{
	uint64_t election = o->rank_timeout_ms ? peers_find_election(v, o->needs_all_ranks) : 0;

	if (state == REPORT_STANDBY) {
		if (election)
			return ranking_make_need(RANKING_FOR_ELECTION, election);
		return ranking_make_need(RANKING_FOR_PREVIEW, failback_find_preview_token(o, v));
	}
	if (!o->needs_all_ranks)
		return ranking_make_need(RANKING_NOT_NEEDED, 0);
	if (state == REPORT_BACKOFF)
		return ranking_make_need(RANKING_FOR_ELECTION, election);
	if (state == REPORT_NOT_READY)
		return ranking_make_need(RANKING_FOR_COUNT, election);
	return ranking_make_need(RANKING_NOT_NEEDED, 0);
}

static mono_t find_next_preview(const struct ranking *r)
{
	switch (r->state) {
	case RANKING_IDLE: return MONO_ZERO;
	case RANKING_RUNNING: break;
	case RANKING_ENDED: return mono_add_ms(r->ended_at, POLICY_PREVIEW_MS);
	}
	return MONO_NEVER;
}

mono_t ranking_find_start(const struct ranking *r)
{
	bool has_started = r->need.token == r->last_run.token;

	switch (r->need.purpose) {
	case RANKING_NOT_NEEDED: break;
	case RANKING_FOR_ELECTION: return has_started ? MONO_NEVER : MONO_ZERO;
	case RANKING_FOR_COUNT: return has_started ? MONO_NEVER : r->retry_at;
	case RANKING_FOR_PREVIEW: return find_next_preview(r);
	}
	return MONO_NEVER;
}

void ranking_begin(struct ranking *r)
{
	r->state = RANKING_RUNNING;
	r->last_run = r->need;
}

void ranking_end(struct ranking *r, mono_t now)
{
	r->state = RANKING_ENDED;
	r->ended_at = now;
}

void ranking_note_failure(struct ranking *r, const char *error, mono_t now)
{
	(void)text_copy(r->error, sizeof(r->error), bytes_str(error));
	r->last_run.token = 0;
	r->retry_at = mono_add_ms(now, POLICY_ANSWER_MS);
	/* On a node that is not ready a failure is expected, and must not delay the node's return. */
	if (r->last_run.purpose != RANKING_FOR_COUNT)
		r->excluded_until = mono_add_ms(now, POLICY_BACKOFF_MS);
}

void ranking_reset_previews(struct ranking *r)
{
	r->state = RANKING_IDLE;
}
