/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/p2pos/quorum.h"

#include "tests/lib/p2ptest.h"

#define VOTERS_MAX 6

static struct peer_id voters[VOTERS_MAX];

static bool is_in_mask(const void *mask, const struct peer_id *voter)
{
	return (*(const unsigned *)mask >> (voter - voters)) & 1;
}

static struct quorum count(unsigned mask, size_t voter_count)
{
	return quorum_count(voters, voter_count, is_in_mask, &mask);
}

static void a_quorum_is_more_than_half_of_the_voters(void **state)
{
	(void)state;
	assert_true(count(0x1, 1).is_reached);
	assert_true(count(0x5, 3).is_reached);
	assert_false(count(0x5, 4).is_reached);
	assert_int_equal(count(0x39, 3).votes, 1);
	assert_false(count(0x1, 0).is_reached);
	assert_false(count(0x1, 0).overlaps_all);
}

static void votes_overlap_all_quorums_exactly_if_the_other_voters_are_none(void **state)
{
	(void)state;
	for (size_t n = 1; n <= VOTERS_MAX; n++)
		for (unsigned mask = 0; mask < 1u << n; mask++)
			assert_int_equal(count(mask, n).overlaps_all, !count(~mask, n).is_reached);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_quorum_is_more_than_half_of_the_voters),
		cmocka_unit_test(votes_overlap_all_quorums_exactly_if_the_other_voters_are_none),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
