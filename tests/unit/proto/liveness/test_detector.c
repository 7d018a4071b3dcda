/* SPDX-License-Identifier: Apache-2.0 */
/* The states of a member in a full mesh. With the settings of the rig, the probe timeout is 300 ms, and the suspicion
 * timeout is between 1100 ms and 4000 ms. */
#include "tests/lib/detector_rig.h"

static void a_member_is_dead_until_its_first_proof(void **state)
{
	struct drig r;

	(void)state;
	drig_begin(&r, 3);
	assert_true(r.m[0].state == MEMBER_DEAD && r.m[0].evidence == ALIVE_NEVER && r.m[0].loss == LOSS_UNREACHABLE);
	assert_true(mono_is_never(detector_deadline(&r.d)));
	drig_input(&r, detector_note_connect, 0, true);
	assert_int_equal(r.m[0].state, MEMBER_DEAD);
	drig_run(&r, 50);
	drig_input(&r, detector_note_proof, 0, ALIVE_HANDSHAKE, drig_at(0));
	drig_expect(&r, 0, "0 recovered; 50 online");
	assert_true(r.m[0].state == MEMBER_ALIVE && r.m[0].evidence == ALIVE_HANDSHAKE);
	assert_true(drig_ms(r.m[0].seen_at) == 50 && drig_ms(r.m[0].heard_at) == 50);
	drig_end(&r);
}

static void a_member_that_was_not_added_is_ignored(void **state)
{
	struct drig r;

	(void)state;
	drig_begin(&r, 3);
	drig_probe(&r, 2);
	drig_meet(&r, 2);
	drig_input(&r, detector_note_proof, 2, ALIVE_HANDSHAKE, r.now);
	drig_input(&r, detector_note_data, 2, ALIVE_BYTES, true, r.now);
	drig_input(&r, detector_note_heartbeat, 2, ALIVE_HEARTBEAT, r.now);
	drig_input(&r, detector_note_report, 2, 1);
	drig_input(&r, detector_note_flood, 2, true);
	drig_input(&r, detector_set_excluded, 2, true);
	drig_input(&r, detector_note_disconnect, 2, LOSS_REMOTE, MONO_ZERO);
	detector_remove(&r.d, &r.m[3]);
	assert_true(r.m[2].state == MEMBER_DEAD && r.m[2].evidence == ALIVE_NEVER && !r.m[2].is_excluded);
	assert_true(mono_is_never(detector_deadline(&r.d)));
	drig_end(&r);
}

static void removing_a_member_drops_its_events(void **state)
{
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 3);
	detector_request_probe(&r.d, &r.m[0], r.now, r.now);
	detector_remove(&r.d, &r.m[0]);
	drig_settle(&r);
	drig_expect(&r, 0, "");
	assert_true(r.m[0].state == MEMBER_DEAD && r.m[0].path == PATH_NONE && r.m[0].evidence == ALIVE_NEVER);
	drig_end(&r);
}

static void a_silent_member_is_suspected_announced_once_and_declared_dead(void **state)
{
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 5);
	drig_silence(&r, 0);
	drig_expect_change(&r, 300, r.m[0].state, MEMBER_SUSPECT);
	drig_expect(&r, 0, "0 ping; 300 backup ping indirect announce");
	drig_expect_change(&r, 4000, r.m[0].state, MEMBER_DEAD);
	drig_expect(&r, 0,
		"1300 backup ping indirect; 2300 backup ping indirect; 3300 backup ping indirect; 4000 offline close indirect");
	assert_int_equal(r.m[0].loss, LOSS_SILENCE);
	drig_end(&r);
}

static void a_dead_member_is_probed_with_backoff_until_a_request_resets_it(void **state)
{
	struct drig r;

	(void)state;
	drig_begin(&r, 3);
	drig_probe(&r, 0);
	drig_run(&r, 24000);
	drig_expect(&r, 0, "0 indirect; 1000 indirect; 3000 indirect; 7000 indirect; 15000 indirect; 23000 indirect");
	drig_probe(&r, 0);
	drig_run(&r, 27000);
	drig_expect(&r, 0, "24000 indirect; 25000 indirect; 27000 indirect");
	drig_end(&r);
}

static void the_earliest_requested_probe_is_sent_but_pings_are_300_ms_apart(void **state)
{
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 3);
	drig_input(&r, detector_request_probe, 0, drig_at(100));
	drig_input(&r, detector_request_probe, 0, drig_at(200));
	drig_run(&r, 100);
	drig_probe(&r, 0);
	drig_run(&r, 10000);
	drig_expect(&r, 0, "100 ping; 400 ping");
	drig_end(&r);
}

static void requests_and_reports_add_no_ping_while_one_is_unanswered(void **state)
{
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 5);
	drig_silence(&r, 0);
	drig_run(&r, 700);
	drig_clear_log(&r, 0);
	drig_probe(&r, 0);
	drig_input(&r, detector_note_report, 0, 1);
	drig_run(&r, 1300);
	drig_expect(&r, 0, "1300 backup ping indirect");
	assert_int_equal(drig_ms(r.m[0].pinged_since), 0);
	drig_end(&r);
}

static void reports_from_different_members_shorten_the_suspicion(void **state)
{
	static const struct {
		unsigned members, reporters;
		int64_t dead_ms;
	} rows[] = {{9, 1, 3034}, {9, 2, 2067}, {9, 3, 1100}, {9, 5, 1100}, {5, 2, 2067}, {4, 1, 2550}, {4, 2, 1100},
		{4, 3, 1100}, {3, 1, 1100}, {2, 0, 4000}, {2, 1, 1100}};
	struct drig r;

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		drig_begin_connected(&r, rows[i].members);
		drig_silence(&r, 0);
		for (unsigned k = 0; k < 2 * rows[i].reporters; k++)
			drig_input(&r, detector_note_report, 0, k / 2);
		assert_int_equal(r.m[0].confirmations, rows[i].reporters < 3 ? rows[i].reporters : 3);
		drig_expect_change(&r, rows[i].dead_ms, r.m[0].state, MEMBER_DEAD);
		drig_end(&r);
	}
}

static void a_report_triggers_a_probe_and_is_confirmed_once_without_an_announcement(void **state)
{
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 5);
	r.peer[0].is_silent = true;
	drig_input(&r, detector_note_report, 0, 1);
	drig_run(&r, 1300);
	drig_expect(&r, 0, "0 ping; 300 backup ping indirect report; 1300 backup ping indirect");
	drig_end(&r);
}

static void a_response_discards_the_reports(void **state)
{
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 5);
	drig_silence(&r, 0);
	for (unsigned k = 0; k < 3; k++)
		drig_input(&r, detector_note_report, 0, k);
	drig_run(&r, 1099);
	drig_input(&r, detector_note_pong, 0, drig_at(300), 1, RTT_ON_TIME);
	assert_true(r.m[0].state == MEMBER_ALIVE && r.m[0].confirmations == 0);
	drig_clear_log(&r, 0);
	drig_probe(&r, 0);
	drig_run(&r, 1399);
	drig_expect(&r, 0, "1099 ping; 1399 backup ping indirect announce");
	drig_expect_change(&r, 5099, r.m[0].state, MEMBER_DEAD);
	drig_end(&r);
}

static void reports_about_a_dead_member_are_ignored(void **state)
{
	struct drig r;

	(void)state;
	drig_begin(&r, 5);
	drig_input(&r, detector_note_report, 0, 1);
	assert_int_equal(r.m[0].confirmations, 0);
	drig_expect(&r, 0, "");
	drig_end(&r);
}

static void data_restarts_the_suspicion_timeout_only_until_the_path_is_broken(void **state)
{
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 5);
	drig_silence(&r, 0);
	drig_run(&r, 2000);
	drig_input(&r, detector_note_data, 0, ALIVE_BYTES, false, r.now);
	assert_true(r.m[0].state == MEMBER_ALIVE && r.m[0].path == PATH_LATE && r.m[0].evidence == ALIVE_BYTES);
	drig_expect_change(&r, 2300, r.m[0].state, MEMBER_SUSPECT);
	drig_expect_change(&r, 4000, r.m[0].path, PATH_BROKEN);
	drig_input(&r, detector_note_data, 0, ALIVE_BYTES, false, r.now);
	drig_expect_change(&r, 6000, r.m[0].state, MEMBER_DEAD);
	assert_int_equal(drig_ms(r.m[0].heard_at), 2000);
	drig_end(&r);
}

static void data_revives_a_dead_member_unless_a_ping_is_unanswered(void **state)
{
	struct drig r;

	(void)state;
	drig_begin(&r, 3);
	drig_input(&r, detector_note_connect, 0, true);
	drig_input(&r, detector_note_connect, 1, true);
	drig_silence(&r, 1);
	drig_input(&r, detector_note_data, 0, ALIVE_BYTES, false, r.now);
	drig_input(&r, detector_note_data, 1, ALIVE_BYTES, false, r.now);
	drig_expect(&r, 0, "0 recovered online");
	drig_expect(&r, 1, "0 recovered ping");
	drig_end(&r);
}

static void an_idle_member_expires_if_this_node_sends_no_probes(void **state)
{
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 3);
	r.config.is_active = false;
	drig_configure(&r);
	drig_run(&r, 100);
	drig_input(&r, detector_note_data, 0, ALIVE_BYTES, false, r.now);
	drig_expect_change(&r, 100 + DRIG_IDLE_MS, r.m[0].state, MEMBER_DEAD);
	drig_expect(&r, 0, "60100 offline");
	assert_int_equal(r.m[0].loss, LOSS_EXPIRED);
	drig_end(&r);
}

static void a_proof_counts_only_within_4400_ms_of_its_request(void **state)
{
	struct drig r;

	(void)state;
	drig_begin(&r, 3);
	drig_input(&r, detector_note_proof, 0, ALIVE_INDIRECT, drig_at(-4400));
	assert_true(r.m[0].state == MEMBER_DEAD && r.m[0].evidence == ALIVE_NEVER);
	drig_input(&r, detector_note_proof, 0, ALIVE_INDIRECT, drig_at(-4399));
	assert_true(r.m[0].state == MEMBER_ALIVE && r.m[0].evidence == ALIVE_INDIRECT);
	assert_int_equal(drig_ms(r.m[0].seen_at), -4399);
	assert_int_equal(r.m[0].heard_at.ns, MONO_ZERO.ns);
	drig_end(&r);
}

static void a_signature_revives_a_silent_member_only_if_it_is_newer_than_the_first_unanswered_probe(void **state)
{
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 5);
	drig_silence(&r, 0);
	drig_run(&r, 4000);
	drig_input(&r, detector_note_proof, 0, ALIVE_INDIRECT, drig_at(0));
	assert_int_equal(r.m[0].state, MEMBER_DEAD);
	drig_input(&r, detector_note_proof, 0, ALIVE_INDIRECT, drig_at(1));
	assert_int_equal(r.m[0].state, MEMBER_ALIVE);
	drig_end(&r);
}

static void a_member_without_a_connection_is_probed_indirectly_every_second(void **state)
{
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 5);
	r.peer[0].answers_indirectly = true;
	assert_false(detector_is_indirect(&r.m[0]));
	drig_input(&r, detector_note_disconnect, 0, LOSS_NONE, MONO_ZERO);
	assert_true(detector_is_indirect(&r.m[0]));
	drig_run(&r, 2000);
	drig_expect(&r, 0, "0 indirect; 1000 indirect; 2000 indirect");
	r.peer[0].answers_indirectly = false;
	drig_expect_change(&r, 4000, r.m[0].state, MEMBER_SUSPECT); /* the round trip is unknown, so it may take 1 s */
	drig_expect(&r, 0, "3000 indirect; 4000 indirect announce");
	drig_expect_change(&r, 7000, r.m[0].state, MEMBER_DEAD);
	assert_int_equal(r.m[0].loss, LOSS_UNREACHABLE);
	assert_false(detector_is_indirect(&r.m[0]));
	drig_end(&r);
}

static void an_excluded_member_is_dead_whatever_it_sends(void **state)
{
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 3);
	drig_input(&r, detector_set_excluded, 0, true);
	drig_run(&r, 500);
	drig_input(&r, detector_set_excluded, 0, true);
	drig_input(&r, detector_note_proof, 0, ALIVE_HANDSHAKE, r.now);
	drig_input(&r, detector_note_data, 0, ALIVE_BYTES, true, r.now);
	drig_expect(&r, 0, "0 offline ping");
	assert_true(r.m[0].is_excluded && r.m[0].loss == LOSS_OUTSIDE);
	drig_input(&r, detector_set_excluded, 0, false);
	assert_int_equal(r.m[0].state, MEMBER_DEAD);
	drig_probe(&r, 0);
	drig_expect(&r, 0, "500 ping online");
	drig_end(&r);
}

static void a_node_that_is_no_member_sends_no_probes_and_suspects_no_member(void **state)
{
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 3);
	r.config.is_active = false;
	drig_configure(&r);
	drig_silence(&r, 0);
	drig_input(&r, detector_note_report, 0, 1);
	drig_input(&r, detector_note_flood, 0, true);
	drig_input(&r, detector_note_pong, 1, drig_at(-2000), 1, RTT_ON_TIME);
	drig_run(&r, 10000);
	drig_expect(&r, 0, "");
	drig_expect(&r, 1, "");
	assert_true(r.m[0].state == MEMBER_ALIVE && r.m[1].path == PATH_OK);
	drig_end(&r);
}

static void in_a_full_mesh_a_heartbeat_only_updates_the_time_of_the_last_evidence(void **state)
{
	struct drig r;

	(void)state;
	drig_begin(&r, 3);
	drig_input(&r, detector_note_heartbeat, 0, ALIVE_RELAYED, (mono_t){-NS_PER_SEC}); /* before this host booted */
	assert_int_equal(r.m[0].seen_at.ns, -NS_PER_SEC);
	drig_input(&r, detector_note_heartbeat, 0, ALIVE_HEARTBEAT, r.now);
	drig_input(&r, detector_note_heartbeat, 0, ALIVE_RELAYED, drig_at(-1));
	assert_true(r.m[0].state == MEMBER_DEAD && r.m[0].evidence == ALIVE_HEARTBEAT && drig_ms(r.m[0].seen_at) == 0);
	drig_end(&r);
}

static void an_idle_member_is_probed_before_its_evidence_expires(void **state)
{
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 3);
	drig_run(&r, 100000);
	drig_expect(&r, 0, "45000 ping; 90000 ping");
	drig_end(&r);
}

static void a_reported_member_dies_when_it_does_on_the_reporter(void **state)
{
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 5);
	drig_run(&r, 1000);
	r.peer[0].is_silent = true;
	for (uint64_t reporter = 1; reporter <= 3; reporter++)
		drig_input(&r, detector_note_report, 0, reporter);
	drig_expect_change(&r, 1000 - 300 + 1100, r.m[0].state, MEMBER_DEAD);
	drig_end(&r);
}

static void old_data_does_not_shorten_a_suspicion(void **state)
{
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 5);
	drig_run(&r, 10000);
	drig_silence(&r, 0);
	drig_input(&r, detector_note_data, 0, ALIVE_BYTES, false, drig_at(5000));
	drig_expect_change(&r, 10000 + DRIG_DEAD_MS, r.m[0].state, MEMBER_DEAD);
	drig_end(&r);
}

static void a_stall_does_not_void_a_response_on_another_route(void **state)
{
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 5);
	r.peer[0].answers_indirectly = true;
	drig_silence(&r, 0);
	drig_run(&r, 1500);
	r.peer[0].answers_indirectly = false;
	drig_stall(&r, 2000);
	drig_input(&r, detector_note_disconnect, 0, LOSS_ERROR, MONO_ZERO);
	assert_true(detector_is_online(&r.m[0]));
	drig_end(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_member_is_dead_until_its_first_proof),
		cmocka_unit_test(a_member_that_was_not_added_is_ignored),
		cmocka_unit_test(removing_a_member_drops_its_events),
		cmocka_unit_test(a_silent_member_is_suspected_announced_once_and_declared_dead),
		cmocka_unit_test(a_dead_member_is_probed_with_backoff_until_a_request_resets_it),
		cmocka_unit_test(the_earliest_requested_probe_is_sent_but_pings_are_300_ms_apart),
		cmocka_unit_test(requests_and_reports_add_no_ping_while_one_is_unanswered),
		cmocka_unit_test(reports_from_different_members_shorten_the_suspicion),
		cmocka_unit_test(a_report_triggers_a_probe_and_is_confirmed_once_without_an_announcement),
		cmocka_unit_test(a_response_discards_the_reports),
		cmocka_unit_test(reports_about_a_dead_member_are_ignored),
		cmocka_unit_test(data_restarts_the_suspicion_timeout_only_until_the_path_is_broken),
		cmocka_unit_test(data_revives_a_dead_member_unless_a_ping_is_unanswered),
		cmocka_unit_test(an_idle_member_expires_if_this_node_sends_no_probes),
		cmocka_unit_test(a_proof_counts_only_within_4400_ms_of_its_request),
		cmocka_unit_test(a_signature_revives_a_silent_member_only_if_it_is_newer_than_the_first_unanswered_probe),
		cmocka_unit_test(a_member_without_a_connection_is_probed_indirectly_every_second),
		cmocka_unit_test(an_excluded_member_is_dead_whatever_it_sends),
		cmocka_unit_test(a_node_that_is_no_member_sends_no_probes_and_suspects_no_member),
		cmocka_unit_test(in_a_full_mesh_a_heartbeat_only_updates_the_time_of_the_last_evidence),
		cmocka_unit_test(an_idle_member_is_probed_before_its_evidence_expires),
		cmocka_unit_test(a_reported_member_dies_when_it_does_on_the_reporter),
		cmocka_unit_test(old_data_does_not_shorten_a_suspicion),
		cmocka_unit_test(a_stall_does_not_void_a_response_on_another_route),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
