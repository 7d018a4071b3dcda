/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/rendezvous.h"

#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

#define MEMBERS 24
#define DEGREE  4

static struct peer_id ids[MEMBERS];

static int make_ids(void **state)
{
	(void)state;
	for (uint8_t i = 0; i < MEMBERS; i++)
		ids[i] = person_id(i + 1);
	return 0;
}

/* The set of neighbours of `self` among the first `members`, one bit each. */
static unsigned choose(unsigned self, unsigned members, bool reversed)
{
	struct rendezvous r;
	unsigned chosen = 0;

	rendezvous_init(&r, &ids[self], DEGREE);
	for (unsigned i = 0; i < members; i++) {
		unsigned other = reversed ? members - 1 - i : i;

		if (other != self)
			rendezvous_add(&r, &ids[other]);
	}
	for (unsigned i = 0; i < members; i++)
		if (i != self && rendezvous_is_chosen(&r, &ids[i]))
			chosen |= 1u << i;
	rendezvous_deinit(&r);
	return chosen;
}

static void a_new_member_replaces_at_most_one_neighbour(void **state)
{
	(void)state;
	for (unsigned members = 2; members <= MEMBERS; members++) {
		unsigned chosen = choose(0, members, false), added = chosen & ~choose(0, members - 1, false);

		assert_int_equal(__builtin_popcount(chosen), members - 1 < DEGREE ? members - 1 : DEGREE);
		assert_true(added == 0 || added == 1u << (members - 1));
		assert_int_equal(choose(0, members, true), chosen);
	}
}

static void most_choices_are_mutual(void **state)
{
	unsigned chosen[MEMBERS], mutual = 0;

	(void)state;
	for (unsigned i = 0; i < MEMBERS; i++)
		chosen[i] = choose(i, MEMBERS, false);
	for (unsigned i = 0; i < MEMBERS; i++)
		for (unsigned k = 0; k < MEMBERS; k++)
			mutual += (chosen[i] >> k & 1) && (chosen[k] >> i & 1);
	assert_in_range(mutual, MEMBERS * DEGREE * 2 / 3, MEMBERS * DEGREE);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_new_member_replaces_at_most_one_neighbour),
		cmocka_unit_test(most_choices_are_mutual),
	};

	return cmocka_run_group_tests(tests, make_ids, NULL);
}
