/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/lease/change.h"

#include "proto/p2pos/draft.h"
#include "proto/p2pos/quorum.h"

static bool stays_member(const void *after, const struct peer_id *voter)
{
	return member_list_has(after, voter);
}

/* A new member does not know the removed nodes, and a removed node learns no address of a new member. */
static bool lacks_handover(const struct lease_change *c)
{
	if (c->voters->count == 0)
		return false;
	if (quorum_count(c->voters->ids, c->voters->count, stays_member, c->after).is_reached)
		return false;
	for (size_t i = 0; i < c->before->member_count; i++)
		if (member_list_is_voter(c->after, &c->before->members[i].peer))
			return false;
	return true;
}

struct lease_risks lease_change_risks(const struct lease_change *c)
{
	struct lease_risks risks = {
		.needs_reset = c->voters->count > 0 && !quorum_of(c->voters_online, c->voters->count).is_reached,
		.lacks_handover = lacks_handover(c)};
	struct member_diff diff;

	if (c->voters->count > 0 && member_list_voter_count(c->after) <= LEASES_VOTERS_MAX)
		return risks;
	member_diff_make(c->before, c->after, &diff);
	risks.splits_majority = member_diff_may_split(&diff);
	member_diff_deinit(&diff);
	risks.is_spreading = !quorum_of(c->members_up_to_date, snapshot_voter_count(c->before)).is_reached;
	return risks;
}

size_t lease_change_count_removable(size_t members, size_t online)
{
	const struct quorum quorum = quorum_of(online, members);
	const size_t spare = quorum.is_reached ? online - quorum.needed : 0;

	return spare > 0 ? (spare + 1) / 2 : 1;
}

size_t lease_change_count_addable(size_t members, size_t online)
{
	size_t count = LEASE_CHANGE_JOINERS_MAX;

	while (count > 1 && !quorum_of(online, members + count).is_reached)
		count--;
	return count;
}

enum lease_refusal lease_change_find_refusal(const struct lease_risks *risks, bool uses_leases)
{
	if (!uses_leases)
		return LEASE_REFUSAL_NONE;
	if (risks->is_spreading)
		return LEASE_REFUSAL_SPREADING;
	return risks->splits_majority ? LEASE_REFUSAL_MAJORITIES : LEASE_REFUSAL_NONE;
}
