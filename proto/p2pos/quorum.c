/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/p2pos/quorum.h"

#include "proto/p2pos/member_list.h"

struct quorum quorum_of(size_t votes, size_t voter_count)
{
	size_t needed = members_quorum(voter_count);

	if (voter_count == 0)
		return (struct quorum){.needed = needed};
	return (struct quorum){.votes = votes,
		.needed = needed,
		.is_reached = votes >= needed,
		.overlaps_all = votes > voter_count - needed};
}

struct quorum quorum_count(const struct peer_id *voters, size_t voter_count, quorum_test *test, const void *arg)
{
	size_t votes = 0;

	for (size_t i = 0; i < voter_count; i++)
		votes += test(arg, &voters[i]);
	return quorum_of(votes, voter_count);
}
