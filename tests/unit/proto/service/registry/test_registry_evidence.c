/* SPDX-License-Identifier: Apache-2.0 */
/* What the registry keeps, expires and concludes about the evidence of candidates. */
#include "proto/base/err.h"
#include "proto/base/evidence.h"
#include "tests/unit/proto/service/registry/registry_fixture.h"

static void send_evidence(size_t i, struct report_evidence e)
{
	assert_int_not_equal(registry_set_evidence(nodes[i].r, "web", &e, wall_of(i), now), P2P_ERR_NOT_FOUND);
	run_for(200);
}

static uint64_t find_last_run(size_t of)
{
	const struct registry_candidate c = candidate_at(4, of);

	return registry_find_last_run(nodes[4].r, &c, wall_of(4), now);
}

static void a_silent_supervisor_is_not_ready_until_it_responds(void **state)
{
	(void)state;
	start_service();
	send_evidence(1, (struct report_evidence){0});
	messages = 0;
	send_evidence(1, (struct report_evidence){0});
	run_for(EVIDENCE_SUPERVISOR_AGE_MS - 201);
	assert_int_equal(messages, 0);
	registry_note_own_stall(nodes[1].r, 1000, now);
	run_for(1000);
	assert_int_equal(view_at(4).level, REGISTRY_LEVEL_OK);
	run_for(1);
	assert_string_equal(candidate_at(4, 1).reason, "its supervisor does not respond");
	assert_int_equal(view_at(4).standby_count, 0);
	send_evidence(1, (struct report_evidence){0});
	assert_int_equal(view_at(4).level, REGISTRY_LEVEL_OK);
}

static void a_failed_validation_lasts_until_one_passes(void **state)
{
	(void)state;
	start_service();
	send_evidence(1, (struct report_evidence){.cannot_start = true, .restart_error = "it is missing"});
	registry_detach(nodes[1].r, "web", now);
	REPORT(1, .state = REPORT_STANDBY);
	send_evidence(1, (struct report_evidence){.is_unvalidated = true});
	assert_true(candidate_at(4, 1).is_last_choice);
	assert_string_equal(candidate_at(4, 1).report->evidence.restart_error, "it is missing");
	send_evidence(1, (struct report_evidence){0});
	assert_int_equal(view_at(4).level, REGISTRY_LEVEL_OK);
}

/* Whatever restarts, only a successful start or an operator ends the memory of a failed one. */
static void a_failed_start_outlasts_any_sequence(void **state)
{
	struct report_evidence sent = {0};
	bool has_failed = false;

	(void)state;
	start_service();
	for (uint64_t round = 1; round <= 2000; round++) {
		switch (pick(6)) {
		case 0:
			sent = (struct report_evidence){.failed_ms = round, .failure = "it exited"};
			has_failed = true;
			break;
		case 1:
			assert_int_equal(
				registry_clear_failure(nodes[1].r, "web", now), has_failed ? 0 : P2P_ERR_EXISTS);
			has_failed = false;
			break;
		case 2:
			REPORT(1, .state = REPORT_RUNNING, .token = 5);
			sent.failure[0] = '\0';
			has_failed = false;
			break;
		case 3:
			registry_detach(nodes[1].r, "web", now);
			sent = (struct report_evidence){0};
			break;
		default: restart(pick(2), true); break;
		}
		run_for(pick(2) * (int64_t)pick(30000));
		set_lease(0, 10, 0);
		REPORT(0, .state = REPORT_RUNNING, .token = 10);
		REPORT(1, .state = REPORT_STANDBY);
		send_evidence(1, sent);
		assert_int_equal(candidate_at(4, 1).is_last_choice, has_failed);
		assert_int_equal(view_at(4).standby_count, !has_failed);
		assert_int_equal(view_at(4).level, has_failed ? REGISTRY_LEVEL_WARNING : REGISTRY_LEVEL_OK);
	}
}

static void the_last_run_belongs_to_one_definition(void **state)
{
	uint64_t ended_ms;

	(void)state;
	start_service();
	assert_int_equal(find_last_run(0), wall_to_unsigned_ms(wall_of(4)));
	REPORT(1, .state = REPORT_RUNNING, .token = 5);
	send_evidence(1, (struct report_evidence){.failed_ms = 1, .failure = "it exited at once"});
	REPORT(1, .state = REPORT_STANDBY);
	run_for(1000);
	assert_int_equal(find_last_run(1), 0);
	ended_ms = wall_to_unsigned_ms(wall_of(0));
	REPORT(0, .state = REPORT_STOPPING, .token = 10);
	run_for(1000);
	restart(0, true);
	run_for(5000);
	assert_int_equal(find_last_run(0), ended_ms);
	REPORT(0, .state = REPORT_STANDBY, .definition = "other");
	run_for(1000);
	assert_int_equal(find_last_run(0), 0);
}

static void a_failed_hook_of_a_holder_outlasts_its_run(void **state)
{
	json_t *failed = json_pack("{s:s}", REPORT_HOOK_KEY, "failed");
	json_t *pending = json_pack("{s:s}", REPORT_HOOK_KEY, "pending");

	(void)state;
	start_service();
	REPORT(1, .state = REPORT_RUNNING, .token = 5, .details = failed);
	REPORT(1, .state = REPORT_STANDBY);
	REPORT(1, .state = REPORT_RUNNING, .token = 6, .details = pending);
	REPORT(1, .state = REPORT_STANDBY);
	run_for(200);
	assert_true(candidate_at(4, 1).is_last_choice);
	REPORT(1, .state = REPORT_RUNNING, .token = 7);
	REPORT(1, .state = REPORT_STANDBY);
	run_for(200);
	assert_false(candidate_at(4, 1).is_last_choice);
	json_decref(failed);
	json_decref(pending);
}

static void a_long_start_that_is_moved_away_has_failed(void **state)
{
	(void)state;
	start_service();
	for (uint64_t token = 5, is_long = 0; is_long < 2; token++, is_long++) {
		REPORT(1, .state = REPORT_STARTING, .token = token);
		run_for(is_long ? 10000 : 9000);
		REPORT(1, .state = REPORT_STANDBY, .cause = REPORT_CAUSE_MOVED, .cause_token = token);
		run_for(200);
		assert_int_equal(candidate_at(4, 1).is_last_choice, is_long);
	}
}

static void a_missing_route_stays_reported_on_the_holder(void **state)
{
	(void)state;
	start_service();
	send_evidence(0, (struct report_evidence){.knows_routes = true}); /* it has got one after its start */
	send_evidence(1, (struct report_evidence){.knows_routes = true, .routes = 1});
	assert_false(candidate_at(4, 0).lacks_route);
	send_evidence(0, (struct report_evidence){.knows_routes = true, .lost_routes = 1});
	assert_true(candidate_at(4, 0).lacks_route);
	assert_false(candidate_at(4, 1).lacks_route);
	assert_int_equal(view_at(4).level, REGISTRY_LEVEL_WARNING);
}

static void evidence_never_makes_a_report_too_large(void **state)
{
	static char resources[RESOURCE_LIST_TEXT_MAX + 1];
	struct report_evidence e = {.failed_ms = 1, .cannot_start = true};
	struct report full = {.state = REPORT_STANDBY, .resources = resources};

	(void)state;
	memset(resources, 'A', sizeof(resources) - 1);
	memset(full.reason, '"', sizeof(full.reason) - 1);
	memset(full.summary, 'x', sizeof(full.summary) - 1);
	memset(e.failure, '"', sizeof(e.failure) - 1);
	memset(e.restart_error, '"', sizeof(e.restart_error) - 1);
	start_service();
	send_evidence(1, e);
	assert_ok(registry_report(nodes[1].r, "web", &full, wall_of(1), now));
	run_for(1000);
	assert_non_null(candidate_at(4, 1).report->resources);
	assert_true(candidate_at(4, 1).is_last_choice);
	assert_in_range(strlen(candidate_at(4, 1).report->evidence.failure), 1, 100);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_silent_supervisor_is_not_ready_until_it_responds),
		TEST(a_failed_validation_lasts_until_one_passes),
		TEST(a_failed_start_outlasts_any_sequence),
		TEST(the_last_run_belongs_to_one_definition),
		TEST(a_failed_hook_of_a_holder_outlasts_its_run),
		TEST(a_long_start_that_is_moved_away_has_failed),
		TEST(a_missing_route_stays_reported_on_the_holder),
		TEST(evidence_never_makes_a_report_too_large),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
