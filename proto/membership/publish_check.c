/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/membership/publish_check.h"

#include <string.h>

#include "proto/trust/key_policy.h"

bool signing_allows_clock(const struct signing_facts *f)
{
	return f->is_forced || !f->has_clock_skew;
}

enum signing_prompt signing_choose_prompt(const struct signing_facts *f)
{
	if (f->locks_out && !f->is_forced)
		return f->is_confirmed ? SIGNING_PROMPT_REFUSE : SIGNING_PROMPT_CLUSTER_NAME;
	return f->is_confirmed ? SIGNING_PROMPT_NONE : SIGNING_PROMPT_YES_NO;
}

/* A different snapshot with the same timestamp is not stale, although it may lose: it is evidence of equivocation
 * (p2pos.md 3.5). */
static bool is_stale(const struct snapshot *next, const struct snapshot *current)
{
	return next->reset.number <= current->reset.number && wall_cmp(next->issued_at, current->issued_at) < 0;
}

/* Only a revocation can make an earlier snapshot current again. */
static bool is_rollback(const struct snapshot *next, const struct snapshot *current)
{
	return key_policy_is_standing(next) && wall_cmp(next->issued_at, current->issued_at) < 0;
}

enum publish_verdict publish_check(const struct publish_facts *f)
{
	if (f->current && is_stale(f->next, f->current))
		return PUBLISH_STALE;
	if (f->is_forced || (f->current && memcmp(f->next->hash, f->current->hash, sizeof(f->next->hash)) == 0))
		return PUBLISH_ALLOWED;
	if (f->current && snapshot_is_unaware(f->next, f->current))
		return PUBLISH_BASE_CHANGED;
	if (f->current && is_rollback(f->next, f->current))
		return PUBLISH_BASE_CHANGED;
	if (f->state == CHANGE_NOT_MEMBER && !snapshot_has_member(f->next, &f->self))
		return PUBLISH_UNCONFIGURED;
	return f->state == CHANGE_NO_QUORUM ? PUBLISH_NO_QUORUM : PUBLISH_CHECK_EFFECT;
}

bool publish_is_dated_ahead(const struct snapshot *next, wall_t wall, int64_t skew_ms)
{
	if (key_policy_is_standing(next)) /* a revocation signs no date */
		return false;
	return wall_diff_ms(next->issued_at, wall) + skew_ms > SNAPSHOT_FUTURE_SEC * INT64_C(1000);
}
