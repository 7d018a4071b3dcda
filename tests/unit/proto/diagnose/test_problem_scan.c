/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/diagnose/problem_scan.h"

#include <stdio.h>
#include <string.h>

#include "proto/diagnose/findings.h"
#include "proto/diagnose/verdict.h"
#include "tests/lib/p2ptest.h"

/* A cluster without problems, which each test then damages. */
static struct view_member self;
static struct view_status status;
static struct view_candidate candidate;
static struct view_service service;
static struct verdict_tolerance tolerance;
static struct findings findings;
static char actionable[256]; /* after a scan: these codes, each followed by a space */

static int set_up(void **state)
{
	(void)state;
	self = (struct view_member){.peer_id = "a", .is_online = true};
	status = (struct view_status){.peer_id = "a", .state = VIEW_NODE_HEALTHY, .members = {.at = &self, .count = 1}};
	candidate = (struct view_candidate){.name = "web2", .is_online = true, .state = REPORT_STANDBY};
	service = (struct view_service){.name = "web",
		.state = REGISTRY_STATE_RUNNING,
		.standby_count = 1,
		.candidates = &candidate,
		.candidate_count = 1};
	tolerance = (struct verdict_tolerance){.count = 1, .serves = true, .has_quorum_to_spare = true};
	findings.count = 0;
	return 0;
}

/* Returns "LEVEL CODE;" for each problem, with "!" in place of ";" if it notifies. */
static const char *scan_with(const struct view_alert *take_alert)
{
	static char line[256];
	const struct view_services services = {&service, 1};
	struct problem_scan scan = {
		.status = &status, .services = &services, .tolerance = &tolerance, .findings = &findings};
	json_t *list, *p;
	size_t i;

	status.alerts = (struct view_alerts){(struct view_alert *)take_alert, take_alert != NULL};
	problem_scan_run(&scan);
	list = problem_scan_describe(&scan);
	line[0] = actionable[0] = '\0';
	for (size_t k = 0; k < scan.count; k++)
		if (scan.at[k].is_actionable)
			(void)snprintf(actionable + strlen(actionable), sizeof(actionable) - strlen(actionable), "%s ",
				problem_get(scan.at[k].id)->code);
	json_array_foreach (list, i, p)
		(void)snprintf(line + strlen(line), sizeof(line) - strlen(line), "%s %s%c",
			json_string_value(json_object_get(p, "level")), json_string_value(json_object_get(p, "code")),
			json_is_true(json_object_get(p, "notifies")) ? '!' : ';');
	json_decref(list);
	problem_scan_deinit(&scan);
	view_forecast_deinit(&status.forecast);
	if (take_alert)
		json_decref(take_alert->text);
	return line;
}

static const struct view_alert *alert(char *type, bool is_informational)
{
	static struct view_alert a;

	a = (struct view_alert){.type = type, .text = json_string("details"), .is_informational = is_informational};
	return &a;
}

static void the_table_keeps_the_released_order_and_is_sorted_by_level(void **state)
{
	static const char released[] =
		"unconfigured no_quorum leases_unavailable no_holder service_failing commits_blocked service_down "
		"service_stuck lease_vacant holder_unknown holder_unreachable without_quorum service_starting "
		"tiebreaker_silent service_unfenced no_standby service_stopped service_paused definitions_differ "
		"copy_problem hook_failed job_failed network_down lease_lost_repeatedly lease_network_slow "
		"no_tolerance "
		"hook_pending ";
	const char *next = released;

	(void)state;
	for (enum problem_id id = 0; id < PROBLEM_COUNT; id++) {
		const struct problem *p = problem_get(id);

		if (strncmp(next, p->code, strlen(p->code)) == 0)
			next += strlen(p->code) + 1;
		else
			assert_that(p->level == PROBLEM_LEVEL_CRITICAL || !*next, p->code);
		assert_that(id <= PROBLEM_NO_QUORUM || problem_get(id - 1)->level <= p->level, p->code);
		assert_that(p->summary || (p->one && p->many), p->code);
	}
	assert_string_equal(next, "");
	for (enum cause_id id = 0; id < CAUSE_COUNT; id++)
		assert_that(problem_parse(cause_get(id)->word) != PROBLEM_UNKNOWN_ALERT, cause_get(id)->word);
}

static void no_problem_needs_evidence(void **state)
{
	(void)state;
	assert_string_equal(scan_with(NULL), "");
	service.level = REGISTRY_LEVEL_WARNING;
	assert_string_equal(scan_with(NULL), "warning service_degraded!");
	service.level = REGISTRY_LEVEL_OK;
	tolerance.serves = false;
	assert_string_equal(scan_with(NULL), "warning service_unconfirmed!");
	tolerance = (struct verdict_tolerance){.serves = true, .has_quorum_to_spare = true, .is_unknown = true};
	assert_string_equal(scan_with(NULL), "warning tolerance_unknown!");
	tolerance.is_unknown = false;
	assert_string_equal(scan_with(NULL), "warning no_tolerance!");
}

static void an_alert_has_the_level_of_its_row(void **state)
{
	(void)state;
	assert_string_equal(scan_with(alert("message_queue_full", false)), "warning message_queue_full!");
	assert_string_equal(scan_with(alert("self_doubt", false)), "note self_doubt;");
	assert_string_equal(scan_with(alert("of_a_later_release", false)), "warning unknown_alert!");
	assert_string_equal(scan_with(alert("lease_vacant", false)), "note lease_vacant;");
	findings = (struct findings){.count = 1, .list = {{.cause = "equivocation"}}};
	assert_string_equal(scan_with(alert("equivocation", false)), "warning equivocation!");
	assert_string_equal(scan_with(alert("equivocation", true)), "note equivocation;");
	assert_string_equal(scan_with(alert("certificate", false)), "warning certificate!note equivocation;");
}

static void a_problem_says_where_else_it_is_stated_and_lists_its_commands(void **state)
{
	const struct view_services services = {&service, 1};
	struct problem_scan scan = {
		.status = &status, .services = &services, .tolerance = &tolerance, .findings = &findings};
	json_t *list, *steps = json_pack("[{s:s, s:n}, {s:s, s:s}]", "text", "wait: it may return", "command", "text",
		"on b: start it", "command", "systemctl start p2posd");
	char flags[64] = "";

	(void)state;
	service.state = REGISTRY_STATE_FAILING;
	service.reason = "why";
	service.outage.is_down = true;
	service.standby_count = 0;
	findings = (struct findings){.count = 2,
		.list = {{.cause = "peer_down", .text = "p2posd does not run on b", .remedy = "wait: it may return; on b: start it: systemctl start p2posd"},
			{.cause = "frozen", .text = "c is frozen"}}};
	problem_scan_run(&scan);
	list = verdict_describe_problems(&scan);
	for (size_t i = 0; i < json_array_size(list); i++) {
		const json_t *p = json_array_get(list, i);

		(void)snprintf(flags + strlen(flags), sizeof(flags) - strlen(flags), "%d%d%d%d%d ",
			json_is_true(json_object_get(p, "in_verdict")), json_is_true(json_object_get(p, "in_service")),
			json_is_true(json_object_get(p, "is_cause")), json_is_true(json_object_get(p, "in_remedies")),
			json_is_true(json_object_get(p, "repeats_remedy")));
	}
	/* service_failing, service_down, no_standby, peer_down, frozen */
	assert_string_equal(flags, "11000 11001 01001 00110 00000 ");
	assert_true(json_equal(json_object_get(json_array_get(list, 3), "steps"), steps));
	json_decref(steps);
	json_decref(list);
	problem_scan_deinit(&scan);
}

static void the_reason_of_a_service_does_not_hide_an_unrelated_problem(void **state)
{
	struct view_services services = {&service, 1};
	struct problem_scan scan = {.status = &status, .services = &services, .tolerance = &tolerance};
	json_t *list, *lines, *advice = json_array();

	(void)state;
	service.reason = "no standby is ready";
	service.standby_count = 0;
	service.definitions_differ = true;
	candidate.state = REPORT_STOPPED;
	problem_scan_run(&scan);
	list = problem_scan_describe(&scan);
	assert_int_equal(json_array_size(list), 3); /* no_standby, definitions_differ, candidate_broken */
	for (size_t i = 0; i < json_array_size(list); i++)
		assert_int_equal(json_is_true(json_object_get(json_array_get(list, i), "in_service")), i == 0);
	lines = verdict_explain_services(&scan, advice);
	assert_int_equal(json_array_size(lines), 1);
	assert_non_null(strstr(json_string_value(json_array_get(advice, 0)), "start the supervisor"));
	json_decref(advice);
	json_decref(lines);
	json_decref(list);
	problem_scan_deinit(&scan);
}

static void a_broken_candidate_is_a_warning_unless_that_is_intended(void **state)
{
	(void)state;
	candidate.state = REPORT_STOPPED;
	assert_string_equal(scan_with(NULL), "warning candidate_broken!");
	candidate.is_online = false;
	assert_string_equal(scan_with(NULL), "");
	candidate = (struct view_candidate){
		.name = "web2", .is_online = true, .state = REPORT_NOT_READY, .is_drained = true};
	assert_string_equal(scan_with(NULL), "");
	candidate.is_drained = false;
	candidate.is_never_promoted = true;
	assert_string_equal(scan_with(NULL), "");
	candidate.is_never_promoted = false;
	service.standby_count = tolerance.count = 0;
	assert_string_equal(scan_with(NULL), "warning no_standby;warning no_tolerance;warning candidate_broken;");
}

static void maintenance_and_small_clusters_do_not_notify(void **state)
{
	(void)state;
	self.is_non_voting = true;
	assert_string_equal(scan_with(alert("admin_proof_ends", false)), "warning admin_proof_ends;");
	assert_string_equal(scan_with(alert("disk_full", false)), "warning disk_full!");
	self.is_non_voting = false;
	tolerance = (struct verdict_tolerance){.serves = true};
	assert_string_equal(scan_with(NULL), "warning no_tolerance;");
	tolerance.has_quorum_to_spare = candidate.is_drained = true;
	view_add_risk(&status.forecast, &(struct view_risk){.service = "web"});
	assert_string_equal(scan_with(NULL), "warning no_tolerance;");
	service.is_paused = true;
	view_add_risk(&status.forecast, &(struct view_risk){0});
	assert_string_equal(scan_with(NULL), "warning service_paused;warning no_tolerance!");
	service.is_paused = false;
	status.state = VIEW_NODE_DEGRADED;
	assert_string_equal(scan_with(alert("change_lost", false)), "critical no_quorum;warning change_lost;");
}

static void assert_actionable(const char *codes)
{
	(void)scan_with(NULL);
	assert_string_equal(actionable, codes);
}

static void only_the_cause_needs_an_operator_and_a_drain_needs_none(void **state)
{
	struct view_member members[] = {self, {.peer_id = "b", .name = "web2", .is_offline = true}};

	(void)state;
	service.standby_count = tolerance.count = 0;
	assert_actionable("no_standby ");
	status.members = (struct view_members){.at = members, .count = 2};
	assert_actionable("member_offline ");
	members[1].is_drained = candidate.is_drained = true;
	assert_actionable("");

	status.state = VIEW_NODE_DEGRADED;
	status.voter_count = 2;
	status.online_voter_count = 1;
	assert_actionable("no_quorum ");
	service.is_without_quorum = true;
	assert_actionable("");
	members[1].is_drained = false;
	assert_actionable("no_quorum ");
}

/* Otherwise two problems could hide each other. */
static void no_problem_causes_one_of_its_causes(void **state)
{
	(void)state;
	for (enum problem_id a = 0; a < PROBLEM_COUNT; a++)
		for (enum problem_id b = 0; b < PROBLEM_COUNT; b++)
			assert_that(!problem_causes(a, b) || !problem_causes(b, a), problem_get(a)->code);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_table_keeps_the_released_order_and_is_sorted_by_level),
		cmocka_unit_test_setup(no_problem_needs_evidence, set_up),
		cmocka_unit_test_setup(a_problem_says_where_else_it_is_stated_and_lists_its_commands, set_up),
		cmocka_unit_test_setup(the_reason_of_a_service_does_not_hide_an_unrelated_problem, set_up),
		cmocka_unit_test_setup(an_alert_has_the_level_of_its_row, set_up),
		cmocka_unit_test_setup(a_broken_candidate_is_a_warning_unless_that_is_intended, set_up),
		cmocka_unit_test_setup(maintenance_and_small_clusters_do_not_notify, set_up),
		cmocka_unit_test_setup(only_the_cause_needs_an_operator_and_a_drain_needs_none, set_up),
		cmocka_unit_test(no_problem_causes_one_of_its_causes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
