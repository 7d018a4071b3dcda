/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/unit_state.h"

#include "tests/lib/p2ptest.h"

#define COUNT(a) (sizeof(a) / sizeof((a)[0]))

static void each_situation_has_its_condition(void **state)
{
	static const struct {
		const char *active, *sub, *result, *job;
		enum unit_condition main, part;
	} rows[] = {
		{"active", "running", "success", "", UNIT_FINE, UNIT_FINE},
		{"active", "exited", "success", "", UNIT_FINE, UNIT_FINE},
		{"active", "active", "", "", UNIT_FINE, UNIT_FINE},
		{"reloading", "reload", "success", "reload", UNIT_FINE, UNIT_FINE},
		{"refreshing", "mounting", "success", "", UNIT_FINE, UNIT_FINE},
		{"activating", "start", "success", "start", UNIT_INTERRUPTED, UNIT_INTERRUPTED},
		{"activating", "auto-restart", "signal", "", UNIT_RECOVERING, UNIT_RECOVERING},
		{"activating", "auto-restart-queued", "success", "start", UNIT_RECOVERING, UNIT_RECOVERING},
		{"failed", "failed-before-auto-restart", "signal", "", UNIT_RECOVERING, UNIT_RECOVERING},
		{"deactivating", "stop-sigterm", "signal", "", UNIT_FAILED, UNIT_FAILED},
		{"deactivating", "stop-watchdog", "watchdog", "", UNIT_FAILED, UNIT_FAILED},
		{"deactivating", "stop-sigterm", "exit-code", "start", UNIT_FAILED, UNIT_FAILED},
		{"deactivating", "stop-sigterm", "success", "", UNIT_STOPPED, UNIT_FINE},
		{"deactivating", "stop", "success", "stop", UNIT_STOPPED, UNIT_FINE},
		{"deactivating", "stop", "success", "start", UNIT_INTERRUPTED, UNIT_INTERRUPTED},
		{"deactivating", "stop-sigkill", "timeout", "restart", UNIT_INTERRUPTED, UNIT_INTERRUPTED},
		{"inactive", "dead", "success", "", UNIT_STOPPED, UNIT_FINE},
		{"inactive", "dead", "success", "start", UNIT_INTERRUPTED, UNIT_INTERRUPTED},
		{"failed", "failed", "exit-code", "", UNIT_FAILED, UNIT_FAILED},
		{"failed", "failed", "timeout", "start", UNIT_INTERRUPTED, UNIT_INTERRUPTED},
		{"maintenance", "cleaning", "success", "", UNIT_INTERRUPTED, UNIT_INTERRUPTED},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(rows); i++) {
		struct unit_state s = {rows[i].active, rows[i].sub, rows[i].result, "running", rows[i].job, true};

		assert_int_equal(unit_state_assess(&s), rows[i].main);
		s.is_main = false;
		assert_int_equal(unit_state_assess(&s), rows[i].part);
	}
}

static void the_main_unit_is_fine_only_while_it_can_serve(void **state)
{
	static const char *const states[] = {"active", "reloading", "refreshing", "activating", "deactivating",
		"inactive", "failed", "maintenance", "of a later release"};
	static const char *const jobs[] = {"", "start", "stop", "restart", "reload", "verify-active"};
	static const char *const freezers[] = {"", "running", "freezing", "frozen", "frozen-by-parent", "thawing"};

	(void)state;
	for (size_t a = 0; a < COUNT(states); a++)
		for (size_t j = 0; j < COUNT(jobs); j++)
			for (size_t f = 0; f < COUNT(freezers); f++) {
				const struct unit_state s = {states[a], "", "success", freezers[f], jobs[j], true};

				assert_int_equal(unit_state_assess(&s) == UNIT_FINE, a < 3 && f < 2);
			}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_situation_has_its_condition),
		cmocka_unit_test(the_main_unit_is_fine_only_while_it_can_serve),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
