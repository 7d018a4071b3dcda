/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/lease/drain.h"

#include "tests/lib/p2ptest.h"

static const struct drain_lease held = {.is_held_here = true}, wanted = {.is_wanted = true}, unused = {0},
				promised = {.is_wanted = true, .other_token = 7}, promised_again = {.other_token = 8},
				taken = {.is_wanted = true, .is_taken = true};

static void a_handover_ends_when_the_lease_has_a_successor_or_is_not_wanted(void **state)
{
	/* In each case, only the last observation ends the handover. */
	static const struct {
		const char *name;
		struct {
			const struct drain_lease *lease;
			int64_t now_ms;
		} observations[7];
	} cases[] = {
		{"another node held it all along", {{&promised, 0}}},
		{"it was never in use", {{&unused, 0}}},
		{"the successor reports it", {{&held, 0}, {&taken, 0}}},
		{"it was wanted and had no holder",
			{{&wanted, 0}, {&wanted, DRAIN_PROMISE_MS}, {&taken, DRAIN_PROMISE_MS}}},
		{"a promise lasts", {{&held, 0}, {&promised, 5}, {&promised, 4 + DRAIN_PROMISE_MS},
					    {&promised, 5 + DRAIN_PROMISE_MS}}},
		{"a new promise restarts the wait",
			{{&held, 0}, {&promised, 0}, {&promised_again, DRAIN_PROMISE_MS},
				{&promised_again, 2 * DRAIN_PROMISE_MS - 1}, {&promised_again, 2 * DRAIN_PROMISE_MS}}},
		{"a candidate between two attempts still wants it",
			{{&held, 0}, {&unused, 0}, {&wanted, DRAIN_QUIET_MS}, {&unused, 2 * DRAIN_QUIET_MS},
				{&unused, 3 * DRAIN_QUIET_MS - 1}, {&unused, 3 * DRAIN_QUIET_MS}}},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct drain_handovers h = {0};

		for (size_t k = 0; cases[i].observations[k].lease; k++) {
			drain_track_lease(&h, "db");
			drain_observe_leases(&h, cases[i].observations[k].lease, cases[i].observations[k].now_ms);
			assert_that(h.count == (cases[i].observations[k + 1].lease ? 1 : 0), cases[i].name);
		}
		drain_handovers_deinit(&h);
	}
}

static void each_lease_except_the_restart_lease_is_tracked_once(void **state)
{
	static const char *const names[] = {"db", LEASE_RESTART, "web", "db", "vip"};
	const struct drain_lease observed[] = {held, unused, wanted};
	struct drain_handovers h = {0};

	(void)state;
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		drain_track_lease(&h, names[i]);
	assert_int_equal(h.count, 3);
	drain_observe_leases(&h, observed, 0);
	assert_int_equal(h.count, 2);
	assert_string_equal(h.entries[0].lease, "db");
	assert_string_equal(h.entries[1].lease, "vip");
	drain_handovers_deinit(&h);
}

static void the_time_of_an_event_is_corrected_for_the_clock_of_its_member(void **state)
{
	static const struct {
		const char *name;
		struct drain_clock clock;
		int64_t earliest_ms; /* relative to the start of the drain */
	} cases[] = {
		{"the same clock", {0, 0}, -1},
		{"ahead", {500, 20}, 479},
		{"behind", {-500, 20}, -521},
	};
	const wall_t began = {1000, 0};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		wall_t earliest = wall_add_ns(began, cases[i].earliest_ms * NS_PER_MS);

		assert_that(drain_is_recent_event(earliest, &cases[i].clock, began), cases[i].name);
		assert_that(!drain_is_recent_event(wall_add_ns(earliest, -1), &cases[i].clock, began), cases[i].name);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_handover_ends_when_the_lease_has_a_successor_or_is_not_wanted),
		cmocka_unit_test(each_lease_except_the_restart_lease_is_tracked_once),
		cmocka_unit_test(the_time_of_an_event_is_corrected_for_the_clock_of_its_member),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
