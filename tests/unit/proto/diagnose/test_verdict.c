/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/diagnose/verdict.h"

#include <stdio.h>

#include "proto/diagnose/tolerance.h"
#include "tests/lib/forecast_json.h"
#include "tests/lib/made_facts.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/replies.h"
#include "tests/lib/verdict_json.h"

#define SERVICE(name, state, standbys, more) "{'service':'" name "','state':'" state "','standbys':" #standbys more "}"
#define WEB(standbys)                        SERVICE("web", "running", standbys, "")

/* JSON with single quotes. */
static json_t *parse(const char *text)
{
	char json[1024];
	json_t *v;

	(void)snprintf(json, sizeof(json), "%s", text);
	for (char *c = json; *c; c++)
		if (*c == '\'')
			*c = '"';
	v = json_loads(json, JSON_DECODE_ANY, NULL);
	assert_non_null(v);
	return v;
}

/* Adds the forecast for fully connected members, of which the first holds the services. Returns `status`. */
static json_t *add_forecast(json_t *status, int online, int members, const json_t *services)
{
	struct view_services list = {0};
	struct view_error error;
	struct node_facts f;
	char letters[8] = "";

	for (int i = 1; i < members; i++)
		letters[i - 1] = i < online ? 'o' : 'x';
	f = made_cluster(letters);
	(void)view_decode_services(services, &list, &error); /* some tests have none */
	for (size_t i = 0; i < list.count; i++) {
		struct service_facts *s;

		(void)snprintf(letters, sizeof(letters), "H%.*s", (int)list.at[i].standby_count, "ssssss");
		s = made_add_service(&f, list.at[i].name, letters, false);
		s->state = list.at[i].state;
		s->is_stopped = list.at[i].is_stopped;
	}
	json_object_set_new(status, "forecast", forecast_json(&f));
	view_services_deinit(&list);
	node_facts_deinit(&f);
	return status;
}

static json_t *make_verdict(const json_t *status, const json_t *services)
{
	json_t *fields = verdict_json(status, services), *verdict = json_incref(json_object_get(fields, "verdict"));

	json_decref(fields);
	return verdict;
}

/* Returns "LEVEL CODE TOLERATES: TEXT; TOLERANCE". */
static const char *decide(const char *state, int online, int members, const char *leases, const char *services)
{
	static char line[512];
	json_t *list = replies_complete_services(parse(services));
	json_t *status = json_pack("{s:{s:s}, s:{s:i, s:i, s:i}, s:o}", "node", "state", state, "cluster", "online", online,
		"members", members, "quorum", members / 2 + 1, "lease_status", parse(leases));
	json_t *v = make_verdict(
		replies_complete_status(add_forecast(status, online, members, list)), json_is_null(list) ? NULL : list);
	const char *tolerance = json_string_value(json_object_get(v, "tolerance_text"));

	(void)snprintf(line, sizeof(line), "%s %s %d: %s; %s", json_string_value(json_object_get(v, "level")),
		json_string_value(json_object_get(v, "code")), (int)json_integer_value(json_object_get(v, "tolerates")),
		json_string_value(json_object_get(v, "text")), tolerance ? tolerance : "-");
	json_decref(v);
	json_decref(status);
	json_decref(list);
	return line;
}

static void without_services_the_quorum_decides(void **state)
{
	(void)state;
	assert_string_equal(decide("healthy", 4, 5, "null", "null"),
		"ok ok 1: the cluster has quorum; tolerates 1 more failure");
	assert_string_equal(decide("healthy", 2, 3, "null", "null"),
		"warning no_tolerance 0: the cluster has quorum, but no server may fail; tolerates no more failures");
	assert_string_equal(decide("degraded", 1, 5, "null", "null"),
		"critical no_quorum 0: this server has no quorum; 2 more servers must come online");
	assert_string_equal(decide("unconfigured", 0, 0, "null", "null"),
		"warning unconfigured 0: this server is not a member of a cluster; -");
}

static void a_failed_network_is_a_warning(void **state)
{
	json_t *status = replies_complete_status(parse("{'node':{'state':'healthy'},"
						       "'cluster':{'online':3,'members':3,'quorum':2}}"));
	const char *member = "{'peer_id':'a','name':null,'version':null,'state':'online','drained_at':null,"
			     "'restarting':false,'voting':true,"
			     "'paths':[{'network':'10.0.0.0/24','state':'unverified'},"
			     "{'network':'10.1.0.0/24','state':'down'}]}";
	json_t *v;

	(void)state;
	json_object_set_new(status, "members", json_pack("[o, o]", parse(member), parse(member)));
	v = make_verdict(status, NULL);
	assert_string_equal(json_string_value(json_object_get(v, "level")), "warning");
	assert_string_equal(
		json_string_value(json_object_get(v, "text")), "network 10.1.0.0/24 does not reach every server");
	json_decref(v);
	json_decref(status);
}

static void an_alert_for_a_short_term_is_a_warning(void **state)
{
	static const struct {
		const char *type, *level, *text;
	} cases[] = {
		{"lease_lost_repeatedly", "warning", "lease db was lost repeatedly on this server"},
		{"lease_network_slow", "warning", "lease db has a term that is too short for the network"},
		{"of_a_later_release", "warning", "p2posd has raised an alert of another release"},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		json_t *status = replies_complete_status(
			parse("{'node':{'state':'healthy'},'cluster':{'online':3,'members':3,'quorum':2}}"));
		json_t *v;

		json_object_set_new(
			status, "alerts", json_pack("[{s:s, s:s}]", "type", cases[i].type, "subject", "db"));
		v = make_verdict(status, NULL);
		assert_string_equal(json_string_value(json_object_get(v, "level")), cases[i].level);
		assert_string_equal(json_string_value(json_object_get(v, "text")), cases[i].text);
		json_decref(v);
		json_decref(status);
	}
}

static void standbys_limit_the_tolerance(void **state)
{
	(void)state;
	assert_string_equal(decide("healthy", 7, 7, "null", "[" WEB(5) "]"),
		"ok ok 3: service web is running; tolerates 3 more failures");
	assert_string_equal(decide("healthy", 7, 7, "null", "[" WEB(5) "," SERVICE("db", "running", 1, "") "]"),
		"ok ok 1: the 2 services are running; tolerates 1 more failure");
	assert_string_equal(decide("healthy", 3, 3, "null", "[" WEB(0) "]"),
		"warning no_standby 0: service web has no ready standby; "
		"quorum tolerates 1 more failure, service web none");
}

static void a_silent_tiebreaker_is_a_warning_although_a_standby_is_ready(void **state)
{
#define SILENT(state)                                                                                                  \
	"[" SERVICE("web", "running", 1,                                                                               \
		",'candidates':[{'state':'" state "','details':{'tiebreaker_silent':'true'}}]") "]"
	(void)state;
	assert_string_equal(decide("healthy", 3, 3, "null", SILENT("running")),
		"warning tiebreaker_silent 1: service web has a tiebreaker that does not answer every server; "
		"tolerates 1 more failure");
	assert_string_equal(decide("healthy", 3, 3, "null", SILENT("stopped")),
		"warning candidate_broken 1: service web has a server that cannot take over; tolerates 1 more failure");
}

static void an_outage_is_critical_also_during_the_next_attempt(void **state)
{
#define DOWN(name, state, ms) SERVICE(name, state, 1, ",'level':'critical','outage':{'down_ms':" #ms "}")
	(void)state;
	assert_string_equal(decide("healthy", 3, 3, "null", "[" DOWN("web", "starting", 365000) "]"),
		"critical service_down 0: service web has been down for 6 min; quorum tolerates 1 more failure");
	assert_string_equal(decide("healthy", 3, 3, "null", "[" DOWN("web", "no_holder", 12000) "]"),
		"critical no_holder 0: service web has no holder and has been down for 12 s; "
		"quorum tolerates 1 more failure");
	assert_string_equal(
		decide("healthy", 3, 3, "null", "[" DOWN("db", "starting", 12000) "," DOWN("web", "starting", 30000) "]"),
		"critical service_down 0: service web and 1 more are down; web has been down for 30 s; "
		"quorum tolerates 1 more failure");
}

static void a_service_that_runs_without_quorum_is_named(void **state)
{
	static const char services[] = "[" SERVICE("web", "running", 0, ",'without_quorum':true") "]";

	(void)state;
	assert_string_equal(decide("degraded", 1, 2, "null", services),
		"critical no_quorum 0: this server has no quorum; service web is running without quorum; "
		"1 more server must come online");
	assert_string_equal(decide("healthy", 2, 2, "null", services),
		"warning without_quorum 0: service web is running without quorum; tolerates no more failures");
}

static void the_most_serious_problem_is_the_verdict(void **state)
{
	static const char services[] = "[" SERVICE("a", "starting", 1, "") "," SERVICE("b", "no_holder", 1, "") ","
		SERVICE("c", "failing", 1, "") "," SERVICE("d", "no_holder", 1, "") "]";

	(void)state;
	assert_string_equal(decide("healthy", 3, 3, "null", services),
		"critical no_holder 0: service b and 1 more have no holder; quorum tolerates 1 more failure");
	assert_string_equal(decide("degraded", 1, 3, "null", services),
		"critical no_quorum 0: this server has no quorum and can run no service; 1 more server must come online");
	assert_string_equal(decide("degraded", 3, 3, "null", "[" WEB(1) "]"),
		"critical no_quorum 0: this server does not vote; it was restored, and is searching for a newer "
		"membership");
	assert_string_equal(decide("healthy", 3, 3, "null", "[" SERVICE("web", "running", 2, ",'paused':true") "]"),
		"warning service_paused 1: service web is paused; tolerates 1 more failure");
	assert_string_equal(decide("healthy", 3, 3, "null", "[" SERVICE("web", "no_holder", 2, ",'level':'warning'") "]"),
		"warning holder_unknown 0: service web has no known holder yet; quorum tolerates 1 more failure");
}

static void lease_problems_are_critical_on_a_healthy_node(void **state)
{
	(void)state;
	assert_string_equal(decide("healthy", 3, 3, "{'used':true,'problem':{'reason':'disks fail'}}", "[]"),
		"critical leases_unavailable 0: leases are unavailable, because disks fail; tolerates no more failures");
	assert_string_equal(decide("healthy", 2, 3, "{'used':true,'without_holder':[{'lease':'web'},{'lease':'ip'}]}",
				    "[" WEB(1) "]"),
		"critical lease_vacant 0: lease ip has no holder; tolerates no more failures");
}

static bool needs_witness(int members, int voters)
{
	return verdict_needs_witness(&(struct view_status){.voter_count = members, .leases.voter_count = voters});
}

static void exactly_two_voters_need_a_witness(void **state)
{
	(void)state;
	assert_true(needs_witness(2, 0));
	assert_true(needs_witness(3, 2));
	assert_false(needs_witness(3, 3));
	assert_false(needs_witness(1, 0));
}

static const char *find_witness_problem(const char *summary, const char *second_details)
{
	json_t *services = json_pack("[{s:s, s:[o, {s:o}]}]", "summary", summary, "candidates",
		parse("{'details':{'tiebreaker':'192.0.2.1'}}"), "details", parse(second_details));
	struct view_services list;
	struct view_error error;
	const char *problem;

	assert_ok(view_decode_services(replies_complete_services(services), &list, &error));
	problem = verdict_find_witness_problem(&(struct view_status){.voter_count = 2}, &list);
	view_services_deinit(&list);
	json_decref(services);
	return problem;
}

static void a_tiebreaker_on_every_candidate_replaces_the_witness(void **state)
{
	(void)state;
	assert_null(find_witness_problem("address 192.0.2.10/24", "{'tiebreaker':'192.0.2.1'}"));
	assert_string_equal(
		find_witness_problem("address 192.0.2.10, route default", "{}"), VERDICT_TIEBREAKER_PROBLEM);
	assert_string_equal(find_witness_problem("address 192.0.2.10, unit a", "{}"), VERDICT_WITNESS_PROBLEM);
	assert_string_equal(find_witness_problem("address 192.0.2.10, address 1...", "{}"), VERDICT_WITNESS_PROBLEM);
	assert_string_equal(find_witness_problem("", "{}"), VERDICT_WITNESS_PROBLEM);
}

static void the_advice_names_the_units_and_nothing_that_a_shell_would_run(void **state)
{
	static const char *const cases[][3] = {
		{"unit a.target failed: b@1.service failed", "unit a.target", "@web -u a.target -u b@1.service -n 30"},
		{"unit a.service failed: a.service has stopped", "unit a, unit b", "@web -u a.service -n 30"},
		{"check failed", "address 192.0.2.1, unit a, unit b.timer, unit c...", "@web -u a -u b.timer -n 30"},
		{"unit $(id).service failed: a;b.service", NULL, "@web -n 30"},
		{NULL, "unit a;id, unit a b, unit , unit", "@web -n 30"},
		{NULL, NULL, "@web -n 30"},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct view_candidate c = {.name = "web1", .is_online = true, .state = REPORT_FAILING,
			.reason = cases[i][0], .resources = view_decode_resources(cases[i][1], NULL)};
		struct view_service service = {
			.name = "web", .state = REGISTRY_STATE_FAILING, .candidates = &c, .candidate_count = 1};
		json_t *advice = json_array();

		verdict_advise(&service, advice);
		assert_string_equal(strchr(json_string_value(json_array_get(advice, 0)), '@'), cases[i][2]);
		view_resources_deinit(&c.resources);
		json_decref(advice);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_advice_names_the_units_and_nothing_that_a_shell_would_run),
		cmocka_unit_test(without_services_the_quorum_decides),
		cmocka_unit_test(a_failed_network_is_a_warning),
		cmocka_unit_test(an_alert_for_a_short_term_is_a_warning),
		cmocka_unit_test(standbys_limit_the_tolerance),
		cmocka_unit_test(a_silent_tiebreaker_is_a_warning_although_a_standby_is_ready),
		cmocka_unit_test(an_outage_is_critical_also_during_the_next_attempt),
		cmocka_unit_test(a_service_that_runs_without_quorum_is_named),
		cmocka_unit_test(the_most_serious_problem_is_the_verdict),
		cmocka_unit_test(lease_problems_are_critical_on_a_healthy_node),
		cmocka_unit_test(exactly_two_voters_need_a_witness),
		cmocka_unit_test(a_tiebreaker_on_every_candidate_replaces_the_witness),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
