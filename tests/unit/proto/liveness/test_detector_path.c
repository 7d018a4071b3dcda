/* SPDX-License-Identifier: Apache-2.0 */
/* The states of a member's connection, and what its end means for the member. */
#include "tests/lib/detector_rig.h"

/* Member 0 answers only indirect probes. Its first ping is lost at time 0. */
static void begin_bypassed(struct drig *r)
{
	drig_begin_connected(r, 5);
	r->peer[0].answers_indirectly = true;
	drig_silence(r, 0);
}

static void the_probe_timeout_is_that_of_the_path_and_unknown_for_a_new_connection(void **state)
{
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 5);
	drig_input(&r, detector_note_pong, 0, r.now, 700, RTT_ON_TIME);
	drig_silence(&r, 0);
	drig_input(&r, detector_note_connect, 1, true);
	drig_silence(&r, 1);
	drig_expect_change(&r, 700, r.m[0].path, PATH_LATE);
	drig_expect_change(&r, 1000, r.m[1].path, PATH_LATE);
	drig_end(&r);
}

static void a_live_member_keeps_a_broken_path_for_30_seconds_and_survives_its_close(void **state)
{
	struct drig r;

	(void)state;
	begin_bypassed(&r);
	drig_expect_change(&r, 300, r.m[0].path, PATH_LATE);
	assert_false(detector_is_indirect(&r.m[0]));
	drig_clear_log(&r, 0);
	drig_expect_change(&r, 1100, r.m[0].path, PATH_BROKEN); /* the signature confirms that the path is at fault */
	assert_true(detector_is_indirect(&r.m[0]));
	drig_run(&r, 2300);
	drig_expect(&r, 0, "1100 broken; 1300 ping indirect; 2300 ping indirect");
	drig_run(&r, 33999);
	drig_clear_log(&r, 0);
	drig_run(&r, 34000);
	drig_expect(&r, 0, "34000 close indirect");
	assert_true(r.m[0].state == MEMBER_ALIVE && r.m[0].path == PATH_NONE);
	drig_end(&r);
}

static void a_response_restores_a_late_or_broken_path(void **state)
{
	struct drig r;

	(void)state;
	for (int64_t ms = 500; ms <= 1500; ms += 1000) {
		begin_bypassed(&r);
		drig_run(&r, ms);
		drig_clear_log(&r, 0);
		drig_input(&r, detector_note_pong, 0, drig_at(ms - 200), 1, RTT_ON_TIME);
		drig_run(&r, 10000);
		drig_expect(&r, 0, ms == 500 ? "500 recovered" : "1500 recovered");
		assert_true(r.m[0].path == PATH_OK && r.m[0].pinged_since.ns == MONO_ZERO.ns);
		drig_end(&r);
	}
}

static void a_member_behind_a_broken_path_is_unreachable_when_the_signatures_stop(void **state)
{
	struct drig r;

	(void)state;
	begin_bypassed(&r);
	drig_run(&r, 2300);
	r.peer[0].answers_indirectly = false;
	drig_expect_change(&r, 7300, r.m[0].state, MEMBER_DEAD);
	assert_true(r.m[0].loss == LOSS_UNREACHABLE && r.m[0].path == PATH_NONE);
	drig_end(&r);
}

static void a_response_that_took_a_second_is_followed_by_another_ping(void **state)
{
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 5);
	drig_run(&r, 2000);
	drig_input(&r, detector_note_pong, 0, drig_at(1001), 1, RTT_ON_TIME);
	drig_input(&r, detector_note_pong, 1, drig_at(1000), 1, RTT_ON_TIME);
	drig_run(&r, 10000);
	drig_expect(&r, 0, "");
	drig_expect(&r, 1, "2000 ping");
	drig_end(&r);
}

static void stream_data_restores_a_late_path_and_restarts_its_timeout(void **state)
{
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 5);
	drig_silence(&r, 0);
	drig_run(&r, 200);
	drig_input(&r, detector_note_data, 0, ALIVE_BYTES, true, r.now);
	drig_expect_change(&r, 500, r.m[0].path, PATH_LATE);
	drig_run(&r, 600);
	drig_clear_log(&r, 0);
	drig_input(&r, detector_note_data, 0, ALIVE_BYTES, true, r.now);
	drig_expect(&r, 0, "600 recovered");
	drig_expect_change(&r, 900, r.m[0].path, PATH_LATE);
	drig_end(&r);
}

static void a_restored_path_is_late_again_after_one_probe_timeout_even_if_its_member_is_alive(void **state)
{
	struct drig r;

	(void)state;
	begin_bypassed(&r);
	drig_run(&r, 500);
	drig_input(&r, detector_note_data, 0, ALIVE_BYTES, true, r.now);
	drig_expect_change(&r, 800, r.m[0].path, PATH_LATE);
	drig_end(&r);
}

static void an_untrusted_connection_is_broken_until_it_answers_a_ping(void **state)
{
	struct drig r;

	(void)state;
	drig_begin(&r, 3);
	r.peer[0].is_silent = true;
	drig_input(&r, detector_note_connect, 0, false);
	drig_input(&r, detector_note_data, 0, ALIVE_BYTES, true, r.now);
	drig_expect(&r, 0, "0 ping indirect");
	assert_true(r.m[0].state == MEMBER_DEAD && r.m[0].path == PATH_BROKEN);
	drig_input(&r, detector_note_pong, 0, r.now, 1, RTT_ON_TIME);
	drig_expect(&r, 0, "0 online recovered");
	drig_end(&r);
}

static void the_silent_path_of_a_dead_member_is_closed_after_the_suspicion_timeout(void **state)
{
	struct drig r;

	(void)state;
	drig_begin(&r, 3);
	drig_input(&r, detector_note_connect, 0, true);
	drig_silence(&r, 0);
	drig_expect_change(&r, 4000, r.m[0].path, PATH_NONE);
	drig_end(&r);
}

static void a_new_connection_to_a_suspected_member_is_pinged_at_once_and_does_not_extend_its_timeout(void **state)
{
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 5);
	drig_silence(&r, 0);
	drig_run(&r, 400);
	drig_clear_log(&r, 0);
	drig_input(&r, detector_note_connect, 0, true);
	drig_expect(&r, 0, "400 recovered ping");
	drig_expect_change(&r, 4000, r.m[0].state, MEMBER_DEAD);
	drig_end(&r);
}

static void a_disconnect_drops_the_pending_events_of_the_path(void **state)
{
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 3);
	detector_request_probe(&r.d, &r.m[0], r.now, r.now);
	drig_input(&r, detector_note_disconnect, 0, LOSS_REMOTE, MONO_ZERO);
	drig_input(&r, detector_note_pong, 0, r.now, 1, RTT_ON_TIME);
	drig_input(&r, detector_note_data, 0, ALIVE_BYTES, true, r.now);
	drig_expect(&r, 0, "0 offline");
	drig_end(&r);
}

static void a_closed_connection_makes_its_member_dead_until_a_later_signature(void **state)
{
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 3);
	drig_run(&r, 500);
	drig_input(&r, detector_note_disconnect, 0, LOSS_ERROR, r.now);
	drig_expect(&r, 0, "500 offline indirect");
	assert_int_equal(r.m[0].loss, LOSS_ERROR);
	drig_run(&r, 600);
	drig_input(&r, detector_note_proof, 0, ALIVE_INDIRECT, drig_at(500));
	drig_expect(&r, 0, "");
	drig_input(&r, detector_note_proof, 0, ALIVE_INDIRECT, drig_at(501));
	drig_expect(&r, 0, "600 online");
	drig_end(&r);
}

static void a_handshake_revives_a_member_even_if_it_began_before_the_disconnect(void **state)
{
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 3);
	drig_run(&r, 500);
	drig_input(&r, detector_note_disconnect, 0, LOSS_ERROR, MONO_ZERO);
	drig_input(&r, detector_note_proof, 0, ALIVE_HANDSHAKE, drig_at(400));
	assert_int_equal(r.m[0].state, MEMBER_ALIVE);
	drig_end(&r);
}

static void a_signature_from_after_the_path_fell_silent_outlasts_the_disconnect(void **state)
{
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 3);
	drig_silence(&r, 0);
	drig_run(&r, 500);
	drig_input(&r, detector_note_disconnect, 0, LOSS_ERROR, MONO_ZERO);
	assert_int_equal(r.m[0].state, MEMBER_DEAD);
	drig_input(&r, detector_note_proof, 0, ALIVE_INDIRECT, drig_at(300));
	assert_int_equal(r.m[0].state, MEMBER_ALIVE);
	drig_end(&r);
}

static void a_grace_period_keeps_the_member_suspected_without_telling_others(void **state)
{
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 5);
	drig_input(&r, detector_note_disconnect, 0, LOSS_OURS, drig_at(2500));
	assert_true(r.m[0].state == MEMBER_SUSPECT && !detector_is_restarting(&r.m[0]) && !detector_is_indirect(&r.m[0]));
	for (unsigned k = 0; k < 3; k++)
		drig_input(&r, detector_note_report, 0, k);
	drig_run(&r, 2500);
	drig_expect(&r, 0, "0 indirect; 1000 indirect; 2000 indirect; 2500 offline indirect");
	assert_int_equal(r.m[0].loss, LOSS_OURS);
	drig_end(&r);
}

static void an_announced_restart_is_a_grace_period_unless_this_node_closes_the_connection(void **state)
{
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 9);
	for (unsigned i = 0; i < 3; i++)
		detector_note_restart(&r.m[i], drig_at(3000));
	assert_false(detector_is_restarting(&r.m[0]) || detector_is_restarting(&r.m[3]));
	drig_input(&r, detector_note_disconnect, 0, LOSS_REMOTE, MONO_ZERO);
	drig_input(&r, detector_note_disconnect, 1, LOSS_ERROR, MONO_ZERO);
	drig_input(&r, detector_note_disconnect, 2, LOSS_OURS, MONO_ZERO);
	assert_true(detector_is_restarting(&r.m[0]) && detector_is_restarting(&r.m[1]));
	assert_int_equal(r.m[2].state, MEMBER_DEAD);
	drig_expect_change(&r, 3000, r.m[0].state, MEMBER_DEAD);
	assert_false(detector_is_restarting(&r.m[0]));
	drig_end(&r);
}

static void a_member_that_has_restarted_gets_no_second_grace_period(void **state)
{
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 3);
	detector_note_restart(&r.m[0], drig_at(3000));
	drig_input(&r, detector_note_disconnect, 0, LOSS_REMOTE, MONO_ZERO);
	drig_run(&r, 500);
	drig_meet(&r, 0);
	assert_true(r.m[0].state == MEMBER_ALIVE && !detector_is_restarting(&r.m[0]));
	drig_input(&r, detector_note_disconnect, 0, LOSS_REMOTE, MONO_ZERO);
	assert_int_equal(r.m[0].state, MEMBER_DEAD);
	drig_end(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_probe_timeout_is_that_of_the_path_and_unknown_for_a_new_connection),
		cmocka_unit_test(a_live_member_keeps_a_broken_path_for_30_seconds_and_survives_its_close),
		cmocka_unit_test(a_response_restores_a_late_or_broken_path),
		cmocka_unit_test(a_member_behind_a_broken_path_is_unreachable_when_the_signatures_stop),
		cmocka_unit_test(a_response_that_took_a_second_is_followed_by_another_ping),
		cmocka_unit_test(stream_data_restores_a_late_path_and_restarts_its_timeout),
		cmocka_unit_test(a_restored_path_is_late_again_after_one_probe_timeout_even_if_its_member_is_alive),
		cmocka_unit_test(an_untrusted_connection_is_broken_until_it_answers_a_ping),
		cmocka_unit_test(the_silent_path_of_a_dead_member_is_closed_after_the_suspicion_timeout),
		cmocka_unit_test(a_new_connection_to_a_suspected_member_is_pinged_at_once_and_does_not_extend_its_timeout),
		cmocka_unit_test(a_disconnect_drops_the_pending_events_of_the_path),
		cmocka_unit_test(a_closed_connection_makes_its_member_dead_until_a_later_signature),
		cmocka_unit_test(a_handshake_revives_a_member_even_if_it_began_before_the_disconnect),
		cmocka_unit_test(a_signature_from_after_the_path_fell_silent_outlasts_the_disconnect),
		cmocka_unit_test(a_grace_period_keeps_the_member_suspected_without_telling_others),
		cmocka_unit_test(an_announced_restart_is_a_grace_period_unless_this_node_closes_the_connection),
		cmocka_unit_test(a_member_that_has_restarted_gets_no_second_grace_period),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
