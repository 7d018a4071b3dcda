/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/postgres/slots.h"
#include "tests/lib/p2ptest.h"

static const struct pg_slot_limits limits = {.position = 5000, .keep_bytes = 1000, .free_count = PG_SLOTS_SPARE + 1};

#define DECIDE(...) pg_slot_decide(&(struct pg_slot){.exists = true, __VA_ARGS__}, &limits)

static void a_slot_follows_its_standby_and_never_goes_back(void **state)
{
	(void)state;
	assert_int_equal(DECIDE(.is_wanted = true, .restart = 100, .flushed = 5001), PG_SLOT_ADVANCE);
	assert_int_equal(DECIDE(.is_wanted = true, .restart = 4500, .flushed = 4400), PG_SLOT_KEEP);
}

static void a_slot_keeps_wal_up_to_the_limit(void **state)
{
	(void)state;
	assert_int_equal(DECIDE(.is_wanted = true, .restart = 4000), PG_SLOT_KEEP);
	assert_int_equal(DECIDE(.is_wanted = true, .restart = 3999), PG_SLOT_DROP);
}

static void a_useless_slot_is_dropped_unless_it_is_busy(void **state)
{
	(void)state;
	assert_int_equal(DECIDE(.restart = 5000), PG_SLOT_DROP);
	assert_int_equal(DECIDE(.is_wanted = true, .flushed = 5000), PG_SLOT_DROP);
	assert_int_equal(DECIDE(.is_wanted = true, .is_permanent = true, .restart = 5000), PG_SLOT_DROP);
	assert_int_equal(DECIDE(.is_busy = true, .restart = 1), PG_SLOT_KEEP);
}

static void only_permanent_slots_take_the_spare_ones(void **state)
{
	const struct pg_slot missing = {.is_wanted = true};
	struct pg_slot_limits few = {.free_count = PG_SLOTS_SPARE};

	(void)state;
	assert_int_equal(pg_slot_decide(&missing, &limits), PG_SLOT_CREATE);
	assert_int_equal(pg_slot_decide(&missing, &few), PG_SLOT_KEEP);
	few.are_permanent = true;
	assert_int_equal(pg_slot_decide(&missing, &few), PG_SLOT_CREATE);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_slot_follows_its_standby_and_never_goes_back),
		cmocka_unit_test(a_slot_keeps_wal_up_to_the_limit),
		cmocka_unit_test(a_useless_slot_is_dropped_unless_it_is_busy),
		cmocka_unit_test(only_permanent_slots_take_the_spare_ones),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
