/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/diagnose/drill.h"

#include "proto/base/evidence.h"
#include "proto/service/policy/policy.h"
#include "tests/lib/p2ptest.h"

#define LIMIT_MS 60000

enum { A, B, C, COUNT };

static struct view_candidate nodes[COUNT];
static struct view_service service;
static struct view_failovers history;
static struct drill drill;
static mono_t now;

/* The history keeps only the last failover. */
static void run_on(int holder, enum report_cause cause)
{
	for (int i = 0; i < COUNT; i++) {
		if (nodes[i].is_holder)
			nodes[i].state = REPORT_STANDBY;
		nodes[i].is_holder = i == holder;
	}
	nodes[holder].state = REPORT_RUNNING;
	service.state = REGISTRY_STATE_RUNNING;
	service.holder = &nodes[holder];
	service.holder_id = nodes[holder].peer_id;
	history = (struct view_failovers){true, 1, {{++service.token, cause, 100 + holder}}};
}

static int set_up(void **state)
{
	static const char *const ids[] = {"a", "b", "c"};

	(void)state;
	for (int i = 0; i < COUNT; i++)
		nodes[i] = (struct view_candidate){.peer_id = ids[i], .is_online = true, .state = REPORT_STANDBY};
	service = (struct view_service){.candidates = nodes, .candidate_count = 2, .probe = REGISTRY_REACH_REACHED};
	run_on(A, REPORT_CAUSE_NONE);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	drill_deinit(&drill);
	drill = (struct drill){0};
	return 0;
}

/* Returns the server to which the drill requests a move within this time, or NULL. */
static const char *advance(int64_t ms)
{
	for (; ms >= 0 && drill.phase != DRILL_ENDED; ms -= 100, now = mono_add_ms(now, 100))
		if (drill_next(&drill, &service, &history, now))
			return drill.step->peer_id;
	return NULL;
}

static void expect_move(int to)
{
	const char *target = advance(WORKING_WAIT_MS + 500);

	assert_non_null(target);
	assert_string_equal(target, nodes[to].peer_id);
}

static void follow_move(int to)
{
	expect_move(to);
	run_on(to, REPORT_CAUSE_MOVED);
}

static void begin(void)
{
	assert_null(drill_find_obstacle(&service));
	drill_init(&drill, &service, LIMIT_MS);
}

static void expect_end(enum drill_result standby, enum drill_result home)
{
	assert_null(advance(2 * LIMIT_MS));
	assert_int_equal(drill.phase, DRILL_ENDED);
	assert_int_equal(drill.steps[0].result, standby);
	assert_int_equal(drill.home->result, home);
}

static void a_server_passes_only_after_the_stable_time_and_the_probe(void **state)
{
	(void)state;
	service.candidate_count = COUNT;
	service.probe = REGISTRY_REACH_PENDING;
	begin();
	assert_null(advance(LIMIT_MS / 2));
	service.probe = REGISTRY_REACH_REACHED;
	follow_move(B);
	assert_null(advance(POLICY_STABLE_MS - 100));
	follow_move(C);
	service.probe = REGISTRY_REACH_PENDING;
	assert_null(advance(LIMIT_MS));
	service.probe = REGISTRY_REACH_UNANSWERED;
	follow_move(A);
	expect_end(DRILL_PASSED, DRILL_PASSED);
	assert_true(drill_has_passed(&drill));
	assert_true(drill.steps[0].was_reached);
	assert_false(drill.steps[1].was_reached);
	assert_int_equal(drill.steps[1].downtime_ms, 100 + C);
}

static void an_unreachable_server_fails_and_all_its_time_is_downtime(void **state)
{
	(void)state;
	begin();
	follow_move(B);
	service.probe = REGISTRY_REACH_UNREACHABLE;
	follow_move(A);
	service.probe = REGISTRY_REACH_REACHED;
	expect_end(DRILL_FAILED, DRILL_PASSED);
	assert_false(drill_has_passed(&drill));
	assert_true(drill.steps[0].downtime_ms >= POLICY_STABLE_MS);
}

static void a_probe_that_never_ends_fails(void **state)
{
	(void)state;
	begin();
	follow_move(B);
	service.probe = REGISTRY_REACH_PENDING;
	assert_null(advance(LIMIT_MS));
	follow_move(A);
	expect_end(DRILL_FAILED, DRILL_FAILED);
}

static void only_a_copy_without_promotion_may_be_left_out(void **state)
{
	(void)state;
	service.candidate_count = COUNT;
	nodes[C].state = REPORT_NOT_READY;
	for (int is_never_promoted = 0; is_never_promoted <= 1; is_never_promoted++) {
		drill_deinit(&drill);
		nodes[C].is_never_promoted = is_never_promoted;
		begin();
		follow_move(B);
		follow_move(A);
		expect_end(DRILL_PASSED, DRILL_PASSED);
		assert_int_equal(drill_has_passed(&drill), is_never_promoted);
	}
}

static void the_return_waits_until_the_old_holder_is_ready(void **state)
{
	(void)state;
	begin();
	follow_move(B);
	nodes[A].state = REPORT_NOT_READY;
	assert_null(advance(LIMIT_MS));
	expect_end(DRILL_PASSED, DRILL_FAILED);
	assert_false(drill_has_passed(&drill));
}

static void a_failed_return_is_repeated_once_and_stays_failed(void **state)
{
	(void)state;
	begin();
	follow_move(B);
	for (int i = 0; i < 2; i++) {
		expect_move(A);
		run_on(B, REPORT_CAUSE_RESOURCE_FAILED);
	}
	expect_end(DRILL_PASSED, DRILL_FAILED);
}

static void a_server_that_is_not_ready_after_its_turn_fails(void **state)
{
	(void)state;
	begin();
	follow_move(B);
	follow_move(A);
	nodes[B].state = REPORT_NOT_READY;
	expect_end(DRILL_FAILED, DRILL_PASSED);
}

static void a_program_may_take_its_start_timeout_to_listen(void **state)
{
	json_t *details = json_pack("{s:s}", REPORT_LISTEN_KEY, "90000");

	(void)state;
	nodes[B].details = details;
	for (int listens = 0; listens <= 1; listens++) {
		drill_deinit(&drill);
		begin();
		follow_move(B);
		service.probe = REGISTRY_REACH_UNREACHABLE;
		assert_null(advance(89000));
		if (listens)
			service.probe = REGISTRY_REACH_REACHED;
		else
			assert_null(advance(EVIDENCE_PROBE_INTERVAL_MS));
		follow_move(A);
		service.probe = REGISTRY_REACH_REACHED;
		expect_end(listens ? DRILL_PASSED : DRILL_FAILED, DRILL_PASSED);
	}
	json_decref(details);
}

static void a_first_holder_that_does_not_work_leaves_the_service_to_a_standby_that_has_passed(void **state)
{
	(void)state;
	begin();
	follow_move(B);
	follow_move(A);
	service.probe = REGISTRY_REACH_UNREACHABLE;
	follow_move(B);
	service.probe = REGISTRY_REACH_REACHED;
	expect_end(DRILL_PASSED, DRILL_FAILED);
}

static void the_service_leaves_a_failed_standby_although_the_first_holder_is_not_ready(void **state)
{
	(void)state;
	service.candidate_count = COUNT;
	for (int broken = B; broken <= C; broken++) {
		drill_deinit(&drill);
		run_on(A, REPORT_CAUSE_NONE);
		begin();
		for (int i = B; i <= broken; i++)
			follow_move(i);
		nodes[A].state = REPORT_NOT_READY;
		service.probe = REGISTRY_REACH_UNREACHABLE;
		follow_move(B + C - broken);
		service.probe = REGISTRY_REACH_REACHED;
		expect_end(broken == B ? DRILL_FAILED : DRILL_PASSED, DRILL_FAILED);
	}
}

static void a_drill_ends_if_the_service_works_nowhere(void **state)
{
	(void)state;
	begin();
	follow_move(B);
	follow_move(A);
	service.probe = REGISTRY_REACH_UNREACHABLE;
	follow_move(B);
	expect_end(DRILL_FAILED, DRILL_FAILED);
}

static void a_hook_without_a_role_does_not_keep_the_service_on_a_failed_standby(void **state)
{
	json_t *details = json_pack("{s:s}", REPORT_HOOK_KEY, "failed");

	(void)state;
	begin();
	follow_move(B);
	nodes[A].details = nodes[B].details = details;
	follow_move(A);
	nodes[A].details = NULL;
	expect_end(DRILL_FAILED, DRILL_PASSED);
	json_decref(details);
}

static void a_holder_that_could_not_start_again_is_not_left(void **state)
{
	(void)state;
	nodes[A].restart_error = "the program is missing";
	assert_non_null(drill_find_obstacle(&service));
}

static void only_a_new_failed_start_explains_a_failure(void **state)
{
	(void)state;
	for (int is_new = 0; is_new <= 1; is_new++) {
		drill_deinit(&drill);
		nodes[B].failed_start_at = "earlier";
		nodes[B].failed_start_reason = "no disk";
		begin();
		expect_move(B);
		drill_fail_move(&drill, "refused", now);
		nodes[B].failed_start_at = is_new ? "now" : "earlier";
		expect_end(DRILL_FAILED, DRILL_PASSED);
		assert_string_equal(drill.steps[0].reason, is_new ? "the start failed: no disk" : "refused");
	}
}

static void a_plan_that_is_outdated_moves_nothing(void **state)
{
	(void)state;
	begin();
	run_on(B, REPORT_CAUSE_OFFLINE);
	expect_end(DRILL_UNTESTED, DRILL_UNTESTED);
}

static void a_pause_ends_the_drill_where_it_is(void **state)
{
	(void)state;
	begin();
	follow_move(B);
	service.is_paused = true;
	expect_end(DRILL_UNTESTED, DRILL_UNTESTED);
	assert_non_null(drill_find_obstacle(&service));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_server_passes_only_after_the_stable_time_and_the_probe),
		TEST(an_unreachable_server_fails_and_all_its_time_is_downtime),
		TEST(a_probe_that_never_ends_fails),
		TEST(only_a_copy_without_promotion_may_be_left_out),
		TEST(the_return_waits_until_the_old_holder_is_ready),
		TEST(a_failed_return_is_repeated_once_and_stays_failed),
		TEST(a_server_that_is_not_ready_after_its_turn_fails),
		TEST(a_program_may_take_its_start_timeout_to_listen),
		TEST(a_first_holder_that_does_not_work_leaves_the_service_to_a_standby_that_has_passed),
		TEST(the_service_leaves_a_failed_standby_although_the_first_holder_is_not_ready),
		TEST(a_drill_ends_if_the_service_works_nowhere),
		TEST(a_hook_without_a_role_does_not_keep_the_service_on_a_failed_standby),
		TEST(a_holder_that_could_not_start_again_is_not_left),
		TEST(only_a_new_failed_start_explains_a_failure),
		TEST(a_plan_that_is_outdated_moves_nothing),
		TEST(a_pause_ends_the_drill_where_it_is),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
