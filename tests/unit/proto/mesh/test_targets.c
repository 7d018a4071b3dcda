/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/targets.h"

#include "tests/lib/p2ptest.h"

static mono_t at_ms(int64_t ms)
{
	return mono_add_ms(t0, ms);
}

static void neighbours_are_targets_whether_connected_or_not(void **state)
{
	struct targets ts = {0};
	struct target_state a = {0}, b = {0};

	(void)state;
	targets_set_connected(&ts, &b, true);
	targets_set_role(&ts, &a, ROLE_NEIGHBOUR);
	targets_set_role(&ts, &b, ROLE_DISTANT);
	assert_true(a.is_wanted && !b.is_wanted);
	assert_false(targets_are_all_connected(&ts));
	targets_set_connected(&ts, &a, true);
	assert_true(targets_are_all_connected(&ts));
	targets_set_role(&ts, &b, ROLE_NEIGHBOUR);
	targets_check(&ts, 2, 2);
	targets_set_role(&ts, &a, ROLE_NONE);
	targets_set_connected(&ts, &b, false);
	targets_check(&ts, 1, 0);
}

static void requests_may_use_three_quarters_of_the_connections(void **state)
{
	struct targets ts = {0};
	struct target_state t[4] = {0};

	(void)state;
	assert_false(target_is_requested(&t[0], t0));
	assert_true(targets_request(&ts, &t[0], 4, t0));
	assert_false(targets_request(&ts, &t[0], 4, t0));
	assert_true(targets_request(&ts, &t[1], 4, t0) && targets_request(&ts, &t[2], 4, t0));
	assert_false(targets_request(&ts, &t[3], 4, t0));
	assert_true(target_is_requested(&t[0], at_ms(CORE_IDLE_MS - 1)));
	assert_false(target_is_requested(&t[0], at_ms(CORE_IDLE_MS)));

	targets_set_role(&ts, &t[0], ROLE_DISTANT);
	assert_true(t[0].is_wanted);
	targets_set_role(&ts, &t[1], ROLE_NEIGHBOUR); /* it no longer counts as a request */
	assert_true(targets_request(&ts, &t[3], 4, t0));
	targets_set_role(&ts, &t[2], ROLE_NONE);
	targets_check(&ts, 3, 0);
}

static void an_idle_connection_is_kept_while_many_neighbours_are_missing(void **state)
{
	struct targets ts = {0};
	struct target_state neighbours[4] = {0}, t = {0};
	const mono_t idle = at_ms(1000 + CORE_IDLE_MS);

	(void)state;
	for (size_t i = 0; i < 4; i++) {
		targets_set_role(&ts, &neighbours[i], ROLE_NEIGHBOUR);
		targets_set_connected(&ts, &neighbours[i], i < 2);
	}
	assert_true(targets_request(&ts, &t, 4, at_ms(1000)));
	targets_set_connected(&ts, &t, true);
	assert_false(targets_release_idle(&ts, &t, t0, mono_add_ms(idle, -1)));
	assert_true(t.is_wanted);
	assert_false(targets_release_idle(&ts, &t, t0, idle));
	assert_false(t.is_wanted);
	targets_set_connected(&ts, &neighbours[2], true);
	assert_true(targets_release_idle(&ts, &t, t0, idle));
	assert_false(targets_release_idle(&ts, &t, at_ms(1001), idle));
	assert_false(targets_release_idle(&ts, &neighbours[0], t0, idle));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(neighbours_are_targets_whether_connected_or_not),
		cmocka_unit_test(requests_may_use_three_quarters_of_the_connections),
		cmocka_unit_test(an_idle_connection_is_kept_while_many_neighbours_are_missing),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
