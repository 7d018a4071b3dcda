/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/postgres/holder.h"

#include "tests/lib/p2ptest.h"

static struct pg_holder start_serving(void)
{
	struct pg_holder h = {2000, 60000, .phase = PG_RECOVERING};

	assert_false(pg_holder_step(&h, PG_SEES_SILENCE, 0));
	assert_int_equal(h.healthy_until_ms, 0);
	assert_false(pg_holder_step(&h, PG_SEES_PRIMARY, 0));
	return h;
}

static void a_hang_lets_the_health_expire(void **state)
{
	struct pg_holder h = start_serving();

	(void)state;
	assert_false(pg_holder_step(&h, PG_SEES_SILENCE, 7000));
	assert_int_equal(h.healthy_until_ms, 8000);
	h.check_timeout_ms = 10000;
	assert_false(pg_holder_step(&h, PG_SEES_PRIMARY, 7000));
	assert_int_equal(h.healthy_until_ms, 47000);
}

static void all_restarts_of_one_outage_share_the_start_timeout(void **state)
{
	struct pg_holder h = start_serving();

	(void)state;
	for (int i = 0; i < PG_RESTARTS_MAX; i++) {
		assert_true(pg_holder_step(&h, PG_SEES_CRASHED, 1000 + i));
		assert_int_equal(h.healthy_until_ms, 61000);
	}
	assert_false(pg_holder_step(&h, PG_SEES_CRASHED, 2000));
	assert_int_equal(h.phase, PG_FAILED);
}

static void rare_crashes_never_cause_a_failover(void **state)
{
	struct pg_holder h = start_serving();

	(void)state;
	for (int64_t i = 1; i < 10; i++) {
		assert_true(pg_holder_step(&h, PG_SEES_CRASHED, i * PG_RESTARTS_MS));
		assert_false(pg_holder_step(&h, PG_SEES_PRIMARY, i * PG_RESTARTS_MS));
	}
}

static void a_restart_by_hand_may_finish_and_is_not_counted(void **state)
{
	struct pg_holder h = start_serving();

	(void)state;
	for (int i = 0; i < 10; i++) {
		assert_false(pg_holder_step(&h, PG_SEES_SHUTDOWN, 0));
		assert_false(pg_holder_step(&h, PG_SEES_STOPPED, 0));
		assert_false(pg_holder_step(&h, PG_SEES_STARTUP, 0));
		assert_true(pg_holder_step(&h, PG_SEES_STANDBY, 0));
		assert_false(pg_holder_step(&h, PG_SEES_PRIMARY, 0));
	}
	assert_false(pg_holder_step(&h, PG_SEES_STOPPED, 0));
	assert_false(pg_holder_step(&h, PG_SEES_STOPPED, PG_VACANT_MS - 1));
	assert_true(pg_holder_step(&h, PG_SEES_STOPPED, PG_VACANT_MS));
}

static void an_upgrade_has_the_start_timeout_and_is_not_counted(void **state)
{
	struct pg_holder h = start_serving();

	(void)state;
	for (int i = 0; i <= PG_RESTARTS_MAX; i++) {
		assert_false(pg_holder_step(&h, PG_SEES_OUTDATED, 0));
		assert_int_equal(h.healthy_until_ms, h.start_timeout_ms);
		assert_true(pg_holder_step(&h, PG_SEES_STOPPED, 0));
		assert_false(pg_holder_step(&h, PG_SEES_PRIMARY, 0));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_hang_lets_the_health_expire),
		cmocka_unit_test(all_restarts_of_one_outage_share_the_start_timeout),
		cmocka_unit_test(rare_crashes_never_cause_a_failover),
		cmocka_unit_test(a_restart_by_hand_may_finish_and_is_not_counted),
		cmocka_unit_test(an_upgrade_has_the_start_timeout_and_is_not_counted),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
