/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/membership/recovery.h"

static bool has_unfinished_reset(const struct recovery *r)
{
	const int64_t current = r->current->reset.number;

	return r->reserved.reset > current && reset_generation(r->reserved.reset) == reset_generation(current);
}

bool recovery_is_needed(const struct recovery *r)
{
	if (has_unfinished_reset(r))
		return true;
	return wall_cmp(r->current->issued_at, r->now) > 0 || wall_cmp(r->reserved.issued_at, r->now) > 0;
}

bool recovery_may_start_here(const struct recovery_poll *poll)
{
	return poll->different <= poll->same;
}

/* Older snapshots need no entry, because they do not belong to the new epoch. */
static void void_if_ahead(struct reset *reset, const struct snapshot_stamp *s)
{
	if (wall_cmp(s->issued_at, reset->from) <= 0 || !reset_void(reset, s->hash))
		return;
	if (wall_cmp(s->issued_at, reset->until) > 0)
		reset->until = s->issued_at;
}

static struct reset build_reset(const struct recovery *r)
{
	struct reset reset = reset_after(&r->current->reset, r->now, NULL);

	if (has_unfinished_reset(r)) /* some node may have applied it */
		reset.number = r->reserved.reset + 1;
	void_if_ahead(&reset, &r->reserved);
	for (size_t i = 0; i < r->history_count; i++)
		void_if_ahead(&reset, &r->history[i]);
	reset_inherit_voided(&reset, &r->current->reset);
	return reset;
}

enum snapshot_reason recovery_prepare(const struct recovery *r, const struct key_pair *system,
	const struct admin_proof *proof, const struct peer_id *admin, struct snapshot *ret)
{
	const struct snapshot *current = r->current;
	struct reset reset = build_reset(r);
	struct member_list members;
	enum snapshot_reason why;
	int err;

	reset_sign(&reset, current->cluster_id, system);
	member_list_from_snapshot(&members, current, NULL);
	err = snapshot_prepare(ret, current->cluster_id, r->now, &members, proof, admin, &why);
	member_list_deinit(&members);
	if (err)
		return why;
	ret->reset = reset;
	snapshot_put_description(ret, current->granted);
	return SNAPSHOT_OK;
}
