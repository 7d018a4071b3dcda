/* SPDX-License-Identifier: Apache-2.0 */
/* The hard limit on `healthy`, and the signs of a local fault: stalls, overload and mass failure. */
#include "tests/lib/detector_rig.h"

static void silence_first(struct drig *r, unsigned count)
{
	for (unsigned i = 0; i < count; i++)
		drig_silence(r, i);
}

/* Counts the members that have had an event, which is a ping for those that answer. */
static unsigned count_probed(const struct drig *r)
{
	unsigned probed = 0;

	for (unsigned i = 0; i < r->count; i++)
		probed += r->peer[i].log[0] != '\0';
	return probed;
}

static void overdue_members_are_dead_at_once_only_if_quorum_depends_on_them(void **state)
{
	static const struct {
		unsigned members, silent;
		int64_t dead_ms;
	} rows[] = {{2, 1, 4400}, {3, 1, 8000}, {3, 2, 4400}, {4, 2, 4400}, {5, 2, 8000}, {5, 3, 4400}};
	struct drig r;

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		drig_begin_connected(&r, rows[i].members);
		drig_starve(&r, 5); /* doubles the suspicion timeout */
		silence_first(&r, rows[i].silent);
		drig_expect_change(&r, rows[i].dead_ms, drig_count_online(&r), r.count - rows[i].silent);
		assert_int_equal(r.m[0].loss, LOSS_SILENCE);
		drig_end(&r);
	}
}

static void a_member_with_an_old_proof_is_overdue_1333_ms_after_a_probe_and_keeps_its_path(void **state)
{
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 2);
	drig_run(&r, 10000);
	drig_silence(&r, 0);
	drig_run(&r, 11332);
	drig_clear_log(&r, 0);
	drig_run(&r, 11333);
	drig_expect(&r, 0, "11333 offline broken");
	drig_expect_change(&r, 14000, r.m[0].path, PATH_NONE);
	drig_end(&r);
}

static void data_does_not_extend_the_hard_limit(void **state)
{
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 2);
	drig_silence(&r, 0);
	for (int64_t ms = 200; ms < 4400; ms += 200) {
		drig_run(&r, ms);
		drig_input(&r, detector_note_data, 0, ALIVE_BYTES, true, r.now);
	}
	drig_expect_change(&r, 4400, r.m[0].state, MEMBER_DEAD);
	drig_input(&r, detector_note_data, 0, ALIVE_BYTES, true, r.now);
	assert_int_equal(r.m[0].state, MEMBER_DEAD);
	drig_end(&r);
}

static void a_stale_proof_supports_quorum_from_when_it_was_requested(void **state)
{
	struct drig r;

	(void)state;
	drig_begin(&r, 2);
	drig_input(&r, detector_note_proof, 0, ALIVE_INDIRECT, drig_at(-4000));
	drig_expect_change(&r, 400, r.m[0].state, MEMBER_DEAD);
	drig_end(&r);
}

static void an_overdue_member_dies_as_soon_as_quorum_begins_to_depend_on_it(void **state)
{
	struct drig r;

	(void)state;
	for (unsigned grows = 0; grows < 2; grows++) {
		drig_begin_connected(&r, 3);
		drig_run(&r, 10000);
		drig_silence(&r, 0);
		drig_run(&r, 12000);
		assert_int_equal(r.m[0].state, MEMBER_SUSPECT);
		if (grows) {
			r.config.members++;
			drig_configure(&r);
		} else {
			drig_input(&r, detector_note_disconnect, 1, LOSS_REMOTE, MONO_ZERO);
		}
		assert_int_equal(r.m[0].state, MEMBER_DEAD);
		drig_end(&r);
	}
}

static void an_announced_restart_extends_the_hard_limit_but_another_grace_period_does_not(void **state)
{
	struct drig r;

	(void)state;
	for (unsigned is_announced = 0; is_announced < 2; is_announced++) {
		drig_begin_connected(&r, 2);
		drig_run(&r, 10000);
		if (is_announced)
			detector_note_restart(&r.m[0], drig_at(13000));
		drig_input(&r, detector_note_disconnect, 0, LOSS_REMOTE, drig_at(13000));
		drig_expect_change(&r, is_announced ? 13000 : 11333, r.m[0].state, MEMBER_DEAD);
		assert_int_equal(r.m[0].loss, LOSS_REMOTE);
		drig_end(&r);
	}
}

static void a_silent_path_triggers_probes_of_a_sample_that_is_smaller_under_overload(void **state)
{
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 30);
	drig_silence(&r, 0);
	drig_run(&r, 299);
	assert_int_equal(count_probed(&r), 1);
	drig_run(&r, 3000);
	assert_int_equal(count_probed(&r), 1 + DETECTOR_SAMPLE);
	drig_end(&r);

	drig_begin_connected(&r, 30);
	drig_starve(&r, 5);
	drig_silence(&r, 0);
	drig_run(&r, 3000);
	assert_int_equal(count_probed(&r), 1 + DETECTOR_CONFIRMATIONS);
	drig_end(&r);
}

static void the_sample_skips_members_that_are_being_pinged_or_have_just_answered(void **state)
{
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 5);
	drig_silence(&r, 0);
	drig_run(&r, 100);
	drig_probe(&r, 1);
	drig_input(&r, detector_note_pong, 2, drig_at(0), 900, RTT_ON_TIME);
	drig_silence(&r, 2);
	drig_run(&r, 999);
	drig_expect(&r, 1, "100 ping");
	drig_expect(&r, 2, "100 ping");
	drig_expect(&r, 3, "300 ping");
	drig_end(&r);
}

static void one_probe_is_enough_to_discover_a_partition_of_a_large_cluster(void **state)
{
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 40);
	drig_run(&r, 10000);
	for (unsigned i = 0; i < r.count; i++)
		r.peer[i].is_silent = true;
	drig_probe(&r, 0);
	drig_expect_change(&r, 10000 + 2 * 300 + 1333, drig_count_online(&r), 0); /* after two rounds of samples */
	drig_end(&r);
}

static void reports_do_not_count_while_half_of_the_paths_are_silent(void **state)
{
	static const struct {
		unsigned members, silent;
		bool is_mass_failure;
	} rows[] = {{3, 1, false}, {5, 2, true}, {6, 2, false}};
	struct drig r;

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		drig_begin_connected(&r, rows[i].members);
		silence_first(&r, rows[i].silent);
		for (unsigned k = 0; k < 3; k++)
			drig_input(&r, detector_note_report, 0, k);
		drig_run(&r, 300);
		assert_int_equal(detector_sees_mass_failure(&r.d), rows[i].is_mass_failure);
		drig_expect_change(&r, rows[i].is_mass_failure ? 4000 : 1100, r.m[0].state, MEMBER_DEAD);
		drig_end(&r);
	}
}

static void poor_local_health_delays_the_suspicion_the_announcement_and_the_backup(void **state)
{
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 5);
	drig_starve(&r, 1);
	drig_silence(&r, 0);
	drig_run(&r, 1600);
	drig_expect(&r, 0, "0 ping; 600 ping indirect report; 1600 backup ping indirect announce");
	drig_end(&r);
}

static void only_a_large_cluster_counts_as_overloaded_and_waits_longer_than_twice_dead_after(void **state)
{
	struct drig r;

	(void)state;
	for (unsigned is_large = 0; is_large < 2; is_large++) {
		drig_begin_connected(&r, DETECTOR_SAMPLE + is_large);
		assert_false(detector_is_overloaded(&r.d, r.now) || detector_needs_fresh_proofs(&r.d, r.now));
		drig_starve(&r, 5);
		assert_int_equal(detector_needs_fresh_proofs(&r.d, r.now), !is_large);
		assert_int_equal(detector_is_overloaded(&r.d, drig_at(19999)), is_large);
		assert_false(detector_is_overloaded(&r.d, drig_at(20000)));
		drig_silence(&r, 0);
		drig_expect_change(&r, is_large ? 10000 : 8000, r.m[0].state, MEMBER_DEAD); /* the score is 6 at 10 s */
		drig_end(&r);
	}
}

static void repeated_late_responses_raise_the_local_health_score(void **state)
{
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 3);
	drig_input(&r, detector_note_pong, 0, r.now, 1, RTT_SLOW);
	drig_run(&r, 1000);
	drig_input(&r, detector_note_pong, 0, r.now, 1, RTT_ON_TIME);
	assert_false(detector_needs_fresh_proofs(&r.d, r.now));
	drig_input(&r, detector_note_pong, 0, r.now, 1, RTT_SLOW);
	assert_true(detector_needs_fresh_proofs(&r.d, r.now));
	drig_end(&r);
}

static void only_a_stall_of_a_second_postpones_the_hard_limit(void **state)
{
	struct drig r;

	(void)state;
	for (int64_t ms = 999; ms <= 1000; ms++) {
		drig_begin_connected(&r, 2);
		drig_silence(&r, 0);
		drig_run(&r, 300);
		drig_stall(&r, ms);
		assert_int_equal(detector_resumed_at(&r.d).ns, ms == 999 ? MONO_ZERO.ns : r.now.ns);
		drig_expect_change(&r, ms == 999 ? 4400 : 5400, r.m[0].state, MEMBER_DEAD);
		drig_end(&r);
	}
}

static void a_long_stall_counts_against_no_member_and_all_connections_are_pinged_after_it(void **state)
{
	struct drig r;

	(void)state;
	drig_begin(&r, 5);
	for (unsigned i = 0; i < 3; i++)
		drig_meet(&r, i);
	drig_silence(&r, 0);
	drig_stall(&r, 10000);
	assert_true(r.m[0].state == MEMBER_ALIVE && r.m[0].path == PATH_OK);
	drig_expect(&r, 0, "0 ping; 10000 ping");
	drig_expect(&r, 1, "10000 ping");
	drig_expect(&r, 3, "");
	drig_expect_change(&r, 10600, r.m[0].state, MEMBER_SUSPECT);
	drig_end(&r);
}

static void reports_do_not_count_for_dead_after_following_a_stall(void **state)
{
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 5);
	assert_false(detector_has_just_resumed(&r.d, r.now));
	r.peer[0].is_silent = true;
	drig_stall(&r, 2000);
	for (unsigned k = 0; k < 3; k++)
		drig_input(&r, detector_note_report, 0, k);
	assert_true(detector_has_just_resumed(&r.d, drig_at(5999)));
	assert_false(detector_has_just_resumed(&r.d, drig_at(6000)));
	drig_run(&r, 5999);
	assert_int_equal(r.m[0].state, MEMBER_SUSPECT);
	drig_run(&r, 6600); /* the next repeated probe picks up the change at the latest */
	assert_int_equal(r.m[0].state, MEMBER_DEAD);
	drig_end(&r);
}

static void a_node_has_recovered_from_a_stall_once_it_has_heard_from_all_its_connections(void **state)
{
	struct drig r;

	(void)state;
	drig_begin(&r, 3);
	drig_stall(&r, 2000);
	assert_true(detector_has_just_resumed(&r.d, r.now));
	drig_meet(&r, 0);
	assert_false(detector_has_just_resumed(&r.d, r.now));
	drig_end(&r);
}

static void a_thin_margin_makes_every_member_overdue_when_its_proof_ends(void **state)
{
	static const struct {
		unsigned members, connected, silent;
		bool is_thin;
	} rows[] = {{5, 4, 0, false}, {5, 3, 0, true}, {5, 4, 1, true}, {6, 5, 0, false}, {6, 4, 0, true}, {4, 3, 0, true}};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct drig r;

		drig_begin(&r, rows[i].members);
		for (unsigned k = 0; k < rows[i].connected; k++)
			drig_meet(&r, k);
		if (rows[i].silent)
			drig_silence(&r, 1);
		drig_run(&r, 1000);
		drig_meet(&r, 0);
		detector_protect_quorum(&r.d, r.now);
		drig_run(&r, 4500);
		drig_expect(&r, 0, rows[i].is_thin ? "4067 ping" : "");
		drig_end(&r);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_thin_margin_makes_every_member_overdue_when_its_proof_ends),
		cmocka_unit_test(overdue_members_are_dead_at_once_only_if_quorum_depends_on_them),
		cmocka_unit_test(a_member_with_an_old_proof_is_overdue_1333_ms_after_a_probe_and_keeps_its_path),
		cmocka_unit_test(data_does_not_extend_the_hard_limit),
		cmocka_unit_test(a_stale_proof_supports_quorum_from_when_it_was_requested),
		cmocka_unit_test(an_overdue_member_dies_as_soon_as_quorum_begins_to_depend_on_it),
		cmocka_unit_test(an_announced_restart_extends_the_hard_limit_but_another_grace_period_does_not),
		cmocka_unit_test(a_silent_path_triggers_probes_of_a_sample_that_is_smaller_under_overload),
		cmocka_unit_test(the_sample_skips_members_that_are_being_pinged_or_have_just_answered),
		cmocka_unit_test(one_probe_is_enough_to_discover_a_partition_of_a_large_cluster),
		cmocka_unit_test(reports_do_not_count_while_half_of_the_paths_are_silent),
		cmocka_unit_test(poor_local_health_delays_the_suspicion_the_announcement_and_the_backup),
		cmocka_unit_test(only_a_large_cluster_counts_as_overloaded_and_waits_longer_than_twice_dead_after),
		cmocka_unit_test(repeated_late_responses_raise_the_local_health_score),
		cmocka_unit_test(only_a_stall_of_a_second_postpones_the_hard_limit),
		cmocka_unit_test(a_long_stall_counts_against_no_member_and_all_connections_are_pinged_after_it),
		cmocka_unit_test(reports_do_not_count_for_dead_after_following_a_stall),
		cmocka_unit_test(a_node_has_recovered_from_a_stall_once_it_has_heard_from_all_its_connections),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
