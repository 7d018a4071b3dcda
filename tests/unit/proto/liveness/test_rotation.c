/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/liveness/rotation.h"

#include "tests/lib/p2ptest.h"

static wall_t at(int64_t ms)
{
	return wall_add_ns((wall_t){1700000000, 0}, ms * NS_PER_MS);
}

static void the_target_moves_on_by_one_position_per_turn_and_skips_this_node(void **state)
{
	static const size_t targets[] = {3, 4, 0, 1, 3, 4};
	struct rotation r = {.self = 2, .members = 5, .turns_per_second = 2};

	(void)state;
	for (int64_t turn = 0; turn < 6; turn++) {
		assert_int_equal(rotation_target(&r, 0, 1, at(500 * turn)), targets[turn]);
		assert_int_equal(rotation_target(&r, 0, 1, at(500 * turn + 499)), targets[turn]);
	}
}

static void each_member_is_probed_by_exactly_one_other_in_every_turn(void **state)
{
	(void)state;
	for (size_t members = 2; members <= 12; members++) {
		for (int64_t turn = 0; turn < 24; turn++) {
			unsigned probed = 0;

			for (size_t self = 0; self < members; self++) {
				size_t target = rotation_target(&(struct rotation){self, members, 4}, 0, 1, at(250 * turn));

				assert_int_not_equal(target, self);
				probed |= 1u << target;
			}
			assert_int_equal(probed, (1u << members) - 1);
		}
	}
}

static void several_targets_are_spread_evenly_over_the_other_members(void **state)
{
	static const size_t targets[] = {2, 4, 6, 8};
	struct rotation r = {.self = 0, .members = 9, .turns_per_second = 1};

	(void)state;
	for (size_t nth = 0; nth < 4; nth++) {
		assert_int_equal(rotation_target(&r, nth, 4, at(1000)), targets[nth]);
		assert_int_equal(rotation_target(&(struct rotation){0, 2, 1}, nth, 4, at(1000)), 1);
	}
}

static void each_node_acts_in_the_middle_of_its_slot_in_the_next_turn(void **state)
{
	static const int64_t acts_ms[] = {950, 850, 750, 650, 550};

	(void)state;
	for (size_t self = 0; self < 5; self++) {
		struct rotation r = {.self = self, .members = 5, .turns_per_second = 2};

		assert_int_equal(rotation_delay_ns(&r, at(0)), acts_ms[self] * NS_PER_MS);
		assert_int_equal(rotation_delay_ns(&r, at(499)), (acts_ms[self] - 499) * NS_PER_MS);
		assert_int_equal(rotation_delay_ns(&r, at(600)), (acts_ms[self] - 100) * NS_PER_MS);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_target_moves_on_by_one_position_per_turn_and_skips_this_node),
		cmocka_unit_test(each_member_is_probed_by_exactly_one_other_in_every_turn),
		cmocka_unit_test(several_targets_are_spread_evenly_over_the_other_members),
		cmocka_unit_test(each_node_acts_in_the_middle_of_its_slot_in_the_next_turn),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
