/* SPDX-License-Identifier: Apache-2.0 */
/* The replication of records, and the views and events that follow from them. */
#include "proto/service/registry/registry.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/err.h"
#include "proto/service/registry/order.h"
#include "tests/unit/proto/service/registry/registry_fixture.h"

static void there_is_no_traffic_without_a_change(void **state)
{
	(void)state;
	link_all();
	run_for(100000);
	assert_int_equal(messages, 0);
	start_service();
	messages = 0;
	REPORT(1, .state = REPORT_STANDBY);
	run_for(100000);
	assert_int_equal(messages, 0);
	assert_true(mono_is_never(registry_deadline(nodes[1].r)));
	assert_int_equal(candidate_at(4, 1).ready_ms, 102000);
}

static void reports_cross_a_chain_of_lossy_links(void **state)
{
	(void)state;
	for (size_t i = 1; i < NODES; i++)
		link_nodes(i - 1, i);
	loss_percent = 40;
	for (uint64_t round = 1; round <= 200; round++) {
		size_t author = pick(NODES), other = pick(NODES);

		nodes[author].skew_ms = (int64_t)pick(3) * YEAR_MS - YEAR_MS;
		if (pick(2))
			restart(author, pick(2));
		REPORT(author, .state = REPORT_STANDBY, .priority = round);
		run_for(pick(300));
		if (other != author)
			restart(other, pick(2));
		run_for(1000000);
		for (size_t i = 0; i < NODES; i++)
			assert_int_equal(candidate_at(i, author).report->priority, round);
	}
}

static void a_restarted_node_waits_for_its_supervisor(void **state)
{
	(void)state;
	start_service();
	restart(1, true);
	run_for(REGISTRY_RESUME_MS - 1);
	assert_int_equal(candidate_at(2, 1).state, REPORT_STANDBY);
	assert_int_equal(candidate_at(1, 1).state, REPORT_NOT_READY);
	run_for(1);
	assert_int_equal(candidate_at(2, 1).state, REPORT_STOPPED);
	restart(0, false);
	run_for(1000);
	assert_int_equal(candidate_at(2, 0).state, REPORT_STOPPED);
}

static void only_the_lease_makes_a_report_running(void **state)
{
	(void)state;
	start_service();
	nodes[0].is_online = false;
	announce_members();
	assert_int_equal(view_at(2).state, REGISTRY_STATE_FAILING);
	nodes[0].is_online = true;
	announce_members();
	set_lease(0, 11, 0);
	assert_int_equal(view_at(2).state, REGISTRY_STATE_FAILING);
	set_lease(NODES, 11, 0);
	assert_int_equal(view_at(2).state, REGISTRY_STATE_NO_HOLDER);
	assert_int_equal(candidate_at(2, 0).state, REPORT_NOT_READY);
	run_for(REGISTRY_VACANCY_MS - 1);
	assert_int_equal(nodes[2].events[REGISTRY_NO_HOLDER], 0);
	run_for(100000);
	assert_int_equal(nodes[2].events[REGISTRY_NO_HOLDER], 1);
}

/* The daemon reads the lease from the precise clock, and describes the service at the start of its loop turn. */
static void only_a_node_that_has_just_started_is_unsure_of_a_vacancy(void **state)
{
	mono_t later;

	(void)state;
	start_service();
	later = mono_add_ms(now, 1);
	registry_set_lease(nodes[2].r, "web", &(struct registry_lease){.token = 10, .unsure_ms = 1000}, later);
	assert_int_equal(view_at(2).level, REGISTRY_LEVEL_WARNING);
	registry_set_lease(nodes[2].r, "web", &(struct registry_lease){.token = 10}, later);
	assert_int_equal(view_at(2).level, REGISTRY_LEVEL_CRITICAL);
}

static void a_holder_behind_a_third_member_raises_no_alarm_until_it_dies(void **state)
{
	(void)state;
	start_service();
	conns[0][4] = conns[4][0] = 0;
	announce_members();
	registry_set_lease(nodes[4].r, "web", &(struct registry_lease){.token = 10}, now);
	run_for(100000);
	assert_int_equal(view_at(4).state, REGISTRY_STATE_NO_HOLDER);
	assert_int_equal(view_at(4).level, REGISTRY_LEVEL_WARNING);
	assert_int_equal(nodes[4].events[REGISTRY_NO_HOLDER], 0);
	nodes[0].is_online = false;
	announce_members();
	run_for(REGISTRY_VACANCY_MS);
	assert_int_equal(view_at(4).level, REGISTRY_LEVEL_CRITICAL);
	assert_int_equal(nodes[4].events[REGISTRY_NO_HOLDER], 1);
}

/* The holder stops renewing a 1 s lease, and its daemon is last heard `heard_ms` after its last renewal. */
static struct failover expire_lease(int64_t heard_ms)
{
	start_service();
	set_lease(0, 10, 1000);
	run_for(300);
	set_lease(0, 10, 1000);
	nodes[0].heard_at = mono_add_ms(now, heard_ms);
	run_for(1000);
	set_lease(1, 20, 0);
	run_for(50);
	announce_members();
	REPORT(1, .state = REPORT_RUNNING, .token = 20);
	run_for(2000);
	for (size_t i = 0; i < NODES; i++)
		assert_int_equal(nodes[i].events[REGISTRY_MOVED], 1);
	return view_at(4).failovers[0];
}

static void a_silent_holder_counts_as_offline_before_it_is_declared_dead(void **state)
{
	struct failover f = expire_lease(200);

	(void)state;
	assert_int_equal(f.cause, REPORT_CAUSE_OFFLINE);
	assert_int_equal(f.gap_ms, 850);
}

static void a_holder_whose_daemon_answers_has_lost_the_lease(void **state)
{
	(void)state;
	assert_int_equal(expire_lease(900).cause, REPORT_CAUSE_LEASE_LOST);
}

static void a_cause_that_arrives_after_the_lease_is_used(void **state)
{
	(void)state;
	start_service();
	nodes[0].heard_at = now;
	announce_members();
	set_lease(1, 20, 0);
	REPORT(1, .state = REPORT_RUNNING, .token = 20);
	run_for(100);
	REPORT(0, .state = REPORT_STANDBY, .cause = REPORT_CAUSE_DRAINED, .cause_token = 10);
	run_for(200);
	assert_int_equal(view_at(4).failovers[0].cause, REPORT_CAUSE_DRAINED);
}

static void a_node_that_was_down_learns_each_failover_once(void **state)
{
	(void)state;
	start_service();
	for (size_t k = 0; k < NODES; k++)
		conns[4][k] = conns[k][4] = 0;
	announce_members();
	for (uint64_t token = 11; token <= 22; token++) {
		REPORT((token - 1) % 2, .state = REPORT_STANDBY, .cause = REPORT_CAUSE_MOVED, .cause_token = token - 1);
		run_for(7);
		set_lease(token % 2, token, 0);
		REPORT(token % 2, .state = REPORT_RUNNING, .token = token);
		run_for(1000);
	}
	link_all();
	run_for(1000);
	restart(4, true);
	run_for(1000);
	assert_int_equal(nodes[4].events[REGISTRY_MOVED], RECORD_FAILOVERS_MAX);
	assert_int_equal(view_at(4).failovers[0].token, 22);
	assert_int_equal(view_at(4).failovers[0].gap_ms, 7);
	assert_int_equal(view_at(4).failovers[0].cause, REPORT_CAUSE_MOVED);
}

static void a_report_that_overtakes_the_membership_is_asked_for_again(void **state)
{
	struct registry_view v;

	(void)state;
	nodes[2].lacks[0] = true;
	link_nodes(0, 1);
	link_nodes(1, 2);
	REPORT(0, .state = REPORT_STANDBY);
	run_for(1000);
	assert_false(registry_get(nodes[2].r, "web", now, &v));
	nodes[2].lacks[0] = false;
	announce_members();
	run_for(1000);
	assert_int_equal(candidate_at(2, 0).state, REPORT_STANDBY);
}

static void a_stop_needs_every_running_candidate_and_survives_a_restart(void **state)
{
	struct registry_view v;
	struct order o;

	(void)state;
	start_service();
	v = view_at(3);
	o = order_begin(&v, ORDER_STOP);
	assert_ok(registry_order(nodes[3].r, "web", true, 0, NULL, wall_of(3), now));
	o.number = view_at(3).order;
	REPORT(0, .state = REPORT_NOT_READY, .has_order = true, .order = o.number);
	REPORT(1, .state = REPORT_NOT_READY, .has_order = true);
	set_lease(NODES, 10, 0);
	run_for(10000);
	assert_true(order_check(&o, nodes[3].r, true, now).is_pending);
	nodes[1].is_online = false;
	announce_members();
	assert_false(order_check(&o, nodes[3].r, true, now).is_pending);
	assert_null(order_check(&o, nodes[3].r, true, now).problem);
	assert_non_null(strstr(order_check(&o, nodes[3].r, false, now).problem, "no quorum"));
	assert_int_equal(nodes[2].events[REGISTRY_STOPPED], 1);
	assert_int_equal(nodes[2].events[REGISTRY_NO_HOLDER], 0);
	assert_false(registry_is_catching_up(nodes[2].r));
	restart(2, true);
	assert_int_equal(view_at(2).state, REGISTRY_STATE_STOPPED);
	assert_int_equal(view_at(2).level, REGISTRY_LEVEL_WARNING);
	assert_true(registry_is_catching_up(nodes[2].r));
	run_for(1000);
	assert_false(registry_is_catching_up(nodes[2].r));
}

static void a_stop_beside_an_absent_candidate_waits_for_a_quorum_of_the_voters(void **state)
{
	struct order o = {.kind = ORDER_STOP, .name = "web"};
	unsigned events;

	(void)state;
	link_nodes(0, 1);
	REPORT(0, .state = REPORT_STOPPED);
	set_lease(NODES, 10, 0);
	assert_ok(registry_order(nodes[0].r, "web", true, 0, NULL, wall_of(0), now));
	o.number = view_at(0).order;
	run_for(10000);
	assert_true(order_check(&o, nodes[0].r, true, now).is_pending);
	assert_int_equal(order_describe(nodes[1].r, "web").stop, o.number);
	events = nodes[0].events[REGISTRY_CHANGED];
	link_nodes(0, 2);
	run_for(1000);
	assert_false(order_check(&o, nodes[0].r, true, now).is_pending);
	assert_true(nodes[0].events[REGISTRY_CHANGED] > events); /* the daemon checks again only then */
	/* A plain client may take the lease, but no supervisor that has yet to see the order. */
	assert_int_equal(order_describe(nodes[2].r, "web").seen, o.number);
	REPORT(2, .state = REPORT_STANDBY, .has_order = true);
	assert_int_equal(order_describe(nodes[2].r, "web").seen, 0);
}

static void a_start_fails_at_once_while_a_pause_keeps_a_failing_holder(void **state)
{
	struct registry_view v;
	struct order o;

	(void)state;
	start_service();
	REPORT(0, .state = REPORT_FAILING, .token = 10);
	run_for(1000);
	v = view_at(3);
	o = order_begin(&v, ORDER_START);
	assert_true(order_check(&o, nodes[3].r, true, now).is_pending); /* a standby will take over */
	assert_ok(registry_pause(nodes[3].r, "web", true, NULL, wall_of(3), now));
	assert_false(order_check(&o, nodes[3].r, true, now).is_pending);
	assert_non_null(strstr(order_check(&o, nodes[3].r, true, now).problem, "service resume"));
	o.holder = PEER_ID_NONE;
	assert_true(order_check(&o, nodes[3].r, true, now).is_pending);
}

static void only_voters_confirm_an_announcement_and_end_a_catch_up(void **state)
{
	struct registry_decision d;

	(void)state;
	nodes[0].is_non_voting = nodes[1].is_non_voting = nodes[2].is_non_voting = true;
	nodes[4].is_online = false;
	REPORT(0, .state = REPORT_STANDBY, .exclusion.announcement = 7);
	run_for(100);
	restart(0, true);
	for (size_t i = 1; i < NODES; i++) {
		assert_int_equal(registry_find_announced(nodes[0].r, "web", now), 0);
		assert_true(registry_is_catching_up(nodes[0].r));
		link_nodes(0, i);
		while (registry_next(nodes[0].r, now, &d))
			if (d.kind == REGISTRY_SEND)
				registry_read_answer(nodes[0].r, d.conn, BYTES_LIT("{}"));
		assert_ok(registry_receive(nodes[0].r, &nodes[i].id, conns[0][i], BYTES_LIT("{}"), wall_of(0), now));
	}
	assert_int_equal(registry_find_announced(nodes[0].r, "web", now), 7);
	assert_false(registry_is_catching_up(nodes[0].r));
}

static void a_start_elsewhere_after_a_stop_is_no_failover(void **state)
{
	(void)state;
	start_service();
	assert_ok(registry_order(nodes[3].r, "web", true, 0, NULL, wall_of(3), now));
	REPORT(0, .state = REPORT_NOT_READY);
	set_lease(NODES, 10, 0);
	run_for(100000);
	assert_ok(registry_order(nodes[3].r, "web", false, 0, NULL, wall_of(3), now));
	run_for(1000);
	set_lease(1, 11, 0);
	REPORT(1, .state = REPORT_RUNNING, .token = 11);
	run_for(10000);
	assert_int_equal(nodes[4].events[REGISTRY_STARTED], 2);
	assert_int_equal(nodes[4].events[REGISTRY_MOVED], 0);

	set_lease(0, 12, 0);
	REPORT(0, .state = REPORT_RUNNING, .token = 12);
	run_for(10000);
	assert_int_equal(nodes[4].events[REGISTRY_MOVED], 1);
}

static void a_service_ends_with_its_last_candidate(void **state)
{
	(void)state;
	start_service();
	assert_ok(registry_pause(nodes[3].r, "web", true, NULL, wall_of(3), now));
	assert_err(registry_forget(nodes[3].r, "web", &nodes[1].id, wall_of(3), now), P2P_ERR_BUSY);
	nodes[0].is_member = false;
	announce_members();
	registry_detach(nodes[1].r, "web", now);
	run_for(1000);
	assert_int_equal(view_at(2).candidate_count, 1);
	assert_true(view_at(2).is_paused);
	assert_ok(registry_forget(nodes[3].r, "web", &nodes[1].id, wall_of(3), now));
	run_for(1000);
	restart(2, true);
	assert_null(registry_after(nodes[2].r, ""));
	nodes[4].skew_ms = YEAR_MS;
	restart(4, true);
	run_for(1000);
	assert_true(registry_is_empty(nodes[4].r));
	REPORT(1, .state = REPORT_STANDBY);
	run_for(1000);
	assert_false(view_at(2).is_paused);
	assert_int_equal(view_at(2).since_ms, 0);
}

static void the_limit_of_services_is_enforced_and_all_of_them_spread(void **state)
{
	struct report report = {.state = REPORT_STANDBY};
	char name[16];
	size_t count = 0;

	(void)state;
	memset(report.reason, '"', sizeof(report.reason) - 1);
	memset(report.summary, '"', sizeof(report.summary) - 1);
	for (unsigned i = 0; i <= REGISTRY_SERVICES_MAX; i++) {
		(void)snprintf(name, sizeof(name), "s%u", i);
		assert_int_equal(registry_report(nodes[0].r, name, &report, wall_of(0), now),
			i < REGISTRY_SERVICES_MAX ? 0 : P2P_ERR_FULL);
	}
	link_nodes(0, 1);
	run_for(1000);
	for (const char *at = ""; (at = registry_after(nodes[1].r, at)) != NULL;)
		count++;
	assert_int_equal(count, REGISTRY_SERVICES_MAX);
	assert_int_equal(messages, 3);
}

static void the_limit_of_candidates_is_enforced(void **state)
{
	struct registry_member members[REGISTRY_CANDIDATES_MAX];
	char text[256], id[PEER_ID_TEXT_SIZE];

	(void)state;
	for (unsigned i = 0; i < REGISTRY_CANDIDATES_MAX; i++)
		members[i] = (struct registry_member){.peer = make_id(i + 1)};
	registry_set_members(nodes[0].r, members, REGISTRY_CANDIDATES_MAX, now);
	for (size_t i = 0; i < REGISTRY_CANDIDATES_MAX; i++) {
		(void)snprintf(text, sizeof(text),
			"{\"records\":[{\"kind\":\"later\"},{\"kind\":\"candidate\",\"service\":\"web\",\"peer\":\"%s\",\"seq\":1,"
			"\"state\":\"later\"}]}", peer_id_text(&members[i].peer, id));
		assert_ok(registry_receive(nodes[0].r, &members[i].peer, 1, bytes_str(text), wall_of(0), now));
	}
	assert_err(registry_report(nodes[0].r, "web", &(struct report){0}, wall_of(0), now), P2P_ERR_REFUSED);
}

static void an_invalid_report_names_its_field(void **state)
{
	static const char *const cases[][2] = {{"{}", "state"}, {"{\"state\":\"up\"}", "state"},
		{"{\"state\":\"standby\",\"cause\":\"rain\"}", "cause"},
			{"{\"state\":\"standby\",\"priority\":1001}", "priority"},
		{"{\"state\":\"standby\",\"rank\":1.5}", "rank"}, {"{\"state\":\"standby\",\"token\":-1}", "token"},
		{"{\"state\":\"standby\",\"details\":{\"port\":1}}", "details"},
			{"{\"state\":\"standby\",\"reason\":1}", "reason"}};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		json_t *object = json_loads(cases[i][0], 0, NULL);
		struct report_error error;
		struct report report;

		assert_err(report_parse(object, false, &report, &error), P2P_ERR_INVALID);
		assert_string_equal(error.field, cases[i][1]);
		json_decref(object);
	}
}

static void a_move_ends_when_the_target_runs_or_another_node_does(void **state)
{
	struct registry_view v;
	struct move to_standby, to_any;

	(void)state;
	start_service();
	v = view_at(4);
	to_standby = move_begin(&v, &nodes[1].id);
	to_any = move_begin(&v, &PEER_ID_NONE);
	set_lease(2, 11, 0);
	REPORT(2, .state = REPORT_STARTING, .token = 11);
	run_for(1000);
	assert_true(move_check(&to_any, nodes[4].r, now).is_pending);
	REPORT(2, .state = REPORT_RUNNING, .token = 11);
	run_for(1000);
	assert_false(move_check(&to_any, nodes[4].r, now).is_pending);
	assert_null(move_check(&to_any, nodes[4].r, now).problem);
	assert_string_equal(move_check(&to_standby, nodes[4].r, now).problem, "has taken it instead");
}

static void a_copy_that_falls_behind_during_a_move_has_not_failed(void **state)
{
	json_t *joining = json_pack("{s:s}", PG_STATUS_KEY, "standby t=2 sync=0 p=0 join=1"),
	       *broken = json_pack("{s:s}", PG_STATUS_KEY, "standby t=2 sync=0 p=0");
	struct registry_view v;
	struct move m;

	(void)state;
	start_service();
	v = view_at(4);
	m = move_begin(&v, &nodes[1].id);
	REPORT(1, .state = REPORT_NOT_READY, .details = joining);
	run_for(1000);
	assert_true(move_check(&m, nodes[4].r, now).is_early);
	REPORT(0, .state = REPORT_STOPPING, .token = 10);
	run_for(1000);
	assert_true(move_check(&m, nodes[4].r, now).is_pending);
	REPORT(1, .state = REPORT_NOT_READY, .details = broken);
	run_for(1000);
	assert_string_equal(move_check(&m, nodes[4].r, now).problem, "could not start it");
	assert_false(move_check(&m, nodes[4].r, now).is_early);
	json_decref(joining);
	json_decref(broken);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

static struct failover take_over(void)
{
	run_for(0); /* delivers the reports */
	set_lease(1, 20, 0);
	REPORT(1, .state = REPORT_RUNNING, .token = 20);
	run_for(2000);
	assert_int_equal(view_at(4).failover_count, 1);
	return view_at(4).failovers[0];
}

/* The first `count` nodes are off for a minute. */
static void cut_power(size_t count)
{
	wall_t alive_at = wall_of(0);

	now = mono_add_ms(now, 60000);
	for (size_t i = 0; i < count; i++) {
		restart(i, true);
		registry_note_crash(nodes[i].r, alive_at);
	}
}

static void the_downtime_includes_the_detection(void **state)
{
	json_t *o = json_object();

	(void)state;
	start_service();
	report_add_detection(o, 1500);
	REPORT(0, .state = REPORT_BACKOFF, .cause = REPORT_CAUSE_CHECK_FAILED, .cause_token = 10,
		.details = json_object_get(o, "details"));
	json_decref(o);
	run_for(12);
	assert_int_equal(take_over().gap_ms, 1512);
}

static void a_stall_stays_the_cause_when_the_supervisor_continues_or_restarts(void **state)
{
	(void)state;
	start_service();
	registry_note_stall(nodes[0].r, "web", now);
	run_for(5000);
	REPORT(0, .state = REPORT_STANDBY, .cause = REPORT_CAUSE_LEASE_LOST, .cause_token = 10);
	registry_detach(nodes[0].r, "web", now);
	REPORT(0, .state = REPORT_STANDBY);
	assert_int_equal(take_over().cause, REPORT_CAUSE_STALLED);
	assert_int_equal(view_at(4).failovers[0].gap_ms, 5000);
}

static void a_total_power_cut_is_an_outage_with_its_length(void **state)
{
	(void)state;
	start_service();
	cut_power(NODES);
	REPORT(0, .state = REPORT_STANDBY);
	assert_int_equal(take_over().cause, REPORT_CAUSE_OUTAGE);
	assert_int_equal(view_at(4).failovers[0].gap_ms, 60000);
}

static void a_power_cut_of_the_holder_alone_is_a_crash(void **state)
{
	(void)state;
	start_service();
	cut_power(1);
	run_for(REGISTRY_RESUME_MS);
	assert_int_equal(take_over().cause, REPORT_CAUSE_CRASHED);
}

static void a_supervisor_that_reconnects_with_its_lease_has_not_stopped(void **state)
{
	(void)state;
	start_service();
	registry_detach(nodes[0].r, "web", now);
	REPORT(0, .state = REPORT_RUNNING, .token = 10);
	cut_power(1);
	run_for(REGISTRY_RESUME_MS);
	assert_int_equal(take_over().cause, REPORT_CAUSE_CRASHED);
}

static void a_crash_that_the_supervisor_survives_is_no_cause(void **state)
{
	(void)state;
	start_service();
	cut_power(1);
	REPORT(0, .state = REPORT_RUNNING, .token = 10);
	registry_detach(nodes[0].r, "web", now);
	assert_int_equal(take_over().cause, REPORT_CAUSE_STOPPED);
}

static void two_nodes_that_report_running_are_an_alarm(void **state)
{
	json_t *details = json_pack("{s:s}", REPORT_TIEBREAKER_KEY, "192.0.2.1");

	(void)state;
	link_all();
	REPORT(0, .state = REPORT_STANDBY, .details = details);
	run_for(500);
	set_lease(0, 7, 100000);
	REPORT(0, .state = REPORT_RUNNING, .token = 7, .details = details);
	REPORT(1, .state = REPORT_RUNNING, .token = 6, .details = details); /* of a lease that has expired */
	REPORT(2, .state = REPORT_STANDBY, .details = details);
	run_for(500);
	assert_int_equal(view_at(3).level, REGISTRY_LEVEL_OK);
	REPORT(1, .state = REPORT_RUNNING, .details = details);
	run_for(500);
	for (size_t i = 0; i < NODES; i++) {
		assert_int_equal(view_at(i).state, REGISTRY_STATE_FAILING);
		assert_int_equal(view_at(i).level, REGISTRY_LEVEL_CRITICAL);
		assert_string_equal(view_at(i).problem, "more than one server reports that it runs the service");
	}
	set_lease(NODES, 7, 0);
	REPORT(0, .state = REPORT_FAILING, .details = details);
	run_for(500);
	assert_string_equal(view_at(1).problem, "more than one server reports that it runs the service");
	REPORT(0, .state = REPORT_STANDBY, .details = details);
	run_for(500);
	assert_int_equal(view_at(3).state, REGISTRY_STATE_RUNNING);
	assert_int_equal(view_at(3).level, REGISTRY_LEVEL_WARNING);
	json_decref(details);
}

static void a_tiebreaker_that_does_not_answer_is_a_warning(void **state)
{
	json_t *answers = json_pack("{s:s}", REPORT_TIEBREAKER_KEY, "192.0.2.1");
	json_t *silent =
		json_pack("{s:s, s:s}", REPORT_TIEBREAKER_KEY, "192.0.2.1", REPORT_TIEBREAKER_SILENT_KEY, "true");

	(void)state;
	link_all();
	REPORT(1, .state = REPORT_STANDBY, .details = answers);
	run_for(500);
	set_lease(0, 7, 100000);
	REPORT(0, .state = REPORT_RUNNING, .token = 7, .details = silent);
	run_for(500);
	assert_int_equal(view_at(3).level, REGISTRY_LEVEL_WARNING);
	assert_string_equal(view_at(3).problem, "cannot reach the tiebreaker");
	assert_memory_equal(view_at(3).copy.at, view_at(3).holder.at, view_at(3).holder.len);

	REPORT(1, .state = REPORT_NOT_READY, .details = silent);
	run_for(500);
	assert_int_equal(view_at(3).level, REGISTRY_LEVEL_WARNING);
	assert_string_equal(view_at(3).problem, "the tiebreaker does not answer");
	assert_string_equal(view_at(3).detail, "192.0.2.1");

	REPORT(0, .state = REPORT_RUNNING, .token = 7, .details = answers);
	REPORT(1, .state = REPORT_STOPPED, .details = silent);
	REPORT(2, .state = REPORT_STANDBY, .details = answers);
	run_for(500);
	assert_int_equal(view_at(3).level, REGISTRY_LEVEL_OK);
	json_decref(answers);
	json_decref(silent);
}

/* Node 1 has taken over from node 0, which cannot stop the service. */
static void leave_stuck(json_t *details)
{
	start_service();
	REPORT(0, .state = REPORT_STUCK, .token = 10, .details = details);
	set_lease(1, 11, 0);
	REPORT(1, .state = REPORT_RUNNING, .token = 11);
	REPORT(2, .state = REPORT_STANDBY);
}

static void expect_level(enum registry_level level)
{
	run_for(REGISTRY_RESUME_MS + 1000);
	for (size_t i = 0; i < NODES; i++)
		assert_int_equal(view_at(i).level, level);
}

static void an_unconfirmed_stop_stays_until_the_next_supervisor_reports(void **state)
{
	json_t *full = json_object();

	(void)state;
	for (char key[] = "a"; json_object_size(full) < REPORT_DETAILS_MAX; key[0]++)
		json_object_set_new(full, key, json_string("x"));
	leave_stuck(full);
	registry_detach(nodes[0].r, "web", now);
	expect_level(REGISTRY_LEVEL_CRITICAL);
	assert_int_equal(candidate_at(3, 0).state, REPORT_STOPPED);
	assert_string_equal(view_at(3).detail, "its supervisor is not running");

	for (int keeps_disk = 0; keeps_disk < 2; keeps_disk++) {
		REPORT(0, .state = REPORT_STUCK, .token = 10);
		run_for(1000);
		restart(0, keeps_disk);
		run_for(1000);
		set_lease(1, 11, 0);
		expect_level(REGISTRY_LEVEL_CRITICAL);
		assert_int_equal(candidate_at(3, 0).state, REPORT_STOPPED);
	}
	REPORT(0, .state = REPORT_STANDBY);
	registry_detach(nodes[0].r, "web", now);
	expect_level(REGISTRY_LEVEL_OK);
	json_decref(full);
}

static void an_unconfirmed_stop_of_an_offline_node_fails_a_stop_until_it_is_forgotten(void **state)
{
	struct order o = {.kind = ORDER_STOP, .name = "web"};

	(void)state;
	leave_stuck(NULL);
	run_for(1000);
	nodes[0].is_online = false;
	for (size_t i = 1; i < NODES; i++)
		conns[0][i] = conns[i][0] = 0;
	announce_members();
	expect_level(REGISTRY_LEVEL_CRITICAL);
	assert_ok(registry_order(nodes[3].r, "web", true, 0, NULL, wall_of(3), now));
	assert_string_equal(order_check(&o, nodes[3].r, true, now).problem, "cannot stop it");
	assert_ok(registry_order(nodes[3].r, "web", false, 0, NULL, wall_of(3), now));
	assert_ok(registry_forget(nodes[3].r, "web", &nodes[0].id, wall_of(3), now));
	run_for(1000);
	assert_int_equal(view_at(4).level, REGISTRY_LEVEL_OK);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_tiebreaker_that_does_not_answer_is_a_warning),
		TEST(an_unconfirmed_stop_stays_until_the_next_supervisor_reports),
		TEST(an_unconfirmed_stop_of_an_offline_node_fails_a_stop_until_it_is_forgotten),
		TEST(the_downtime_includes_the_detection),
		TEST(a_stall_stays_the_cause_when_the_supervisor_continues_or_restarts),
		TEST(a_total_power_cut_is_an_outage_with_its_length),
		TEST(a_power_cut_of_the_holder_alone_is_a_crash),
		TEST(a_supervisor_that_reconnects_with_its_lease_has_not_stopped),
		TEST(a_crash_that_the_supervisor_survives_is_no_cause),
		TEST(there_is_no_traffic_without_a_change),
		TEST(reports_cross_a_chain_of_lossy_links),
		TEST(a_restarted_node_waits_for_its_supervisor),
		TEST(only_the_lease_makes_a_report_running),
		TEST(two_nodes_that_report_running_are_an_alarm),
		TEST(only_a_node_that_has_just_started_is_unsure_of_a_vacancy),
		TEST(a_holder_behind_a_third_member_raises_no_alarm_until_it_dies),
		TEST(a_silent_holder_counts_as_offline_before_it_is_declared_dead),
		TEST(a_holder_whose_daemon_answers_has_lost_the_lease),
		TEST(a_cause_that_arrives_after_the_lease_is_used),
		TEST(a_node_that_was_down_learns_each_failover_once),
		TEST(a_report_that_overtakes_the_membership_is_asked_for_again),
		TEST(a_stop_needs_every_running_candidate_and_survives_a_restart),
		TEST(a_stop_beside_an_absent_candidate_waits_for_a_quorum_of_the_voters),
		TEST(a_start_fails_at_once_while_a_pause_keeps_a_failing_holder),
		TEST(only_voters_confirm_an_announcement_and_end_a_catch_up),
		TEST(a_start_elsewhere_after_a_stop_is_no_failover),
		TEST(a_service_ends_with_its_last_candidate),
		TEST(the_limit_of_services_is_enforced_and_all_of_them_spread),
		TEST(the_limit_of_candidates_is_enforced),
		TEST(an_invalid_report_names_its_field),
		TEST(a_move_ends_when_the_target_runs_or_another_node_does),
		TEST(a_copy_that_falls_behind_during_a_move_has_not_failed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
