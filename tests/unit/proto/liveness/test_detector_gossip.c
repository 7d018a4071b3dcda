/* SPDX-License-Identifier: Apache-2.0 */
/* Clusters without a full mesh, where heartbeats and flooded suspicions take the place of indirect probes. */
#include "tests/lib/detector_rig.h"

static void beat(struct drig *r, unsigned i, int64_t signed_ms)
{
	drig_input(r, detector_note_heartbeat, i, ALIVE_RELAYED, drig_at(signed_ms));
}

static void set_isolated(struct drig *r, bool is_isolated)
{
	detector_set_isolated(&r->d, is_isolated, r->now);
	drig_settle(r);
}

/* Members 0 to 3 are neighbours. Members 4 to 14 have sent a heartbeat at time 0. Member 15 is dead. */
static void begin(struct drig *r)
{
	drig_begin(r, 17);
	r->config.heartbeat_ms = DRIG_HEARTBEAT_MS;
	drig_configure(r);
	for (unsigned i = 0; i < 15; i++) {
		if (i < 4)
			drig_meet(r, i);
		else
			beat(r, i, 0);
		drig_clear_log(r, i);
	}
}

static void a_heartbeat_counts_from_when_it_was_signed(void **state)
{
	struct drig r;

	(void)state;
	begin(&r);
	beat(&r, 15, -DRIG_HEARTBEAT_MS);
	drig_expect(&r, 15, "");
	beat(&r, 15, 1 - DRIG_HEARTBEAT_MS);
	assert_true(detector_is_indirect(&r.m[15]));
	drig_run(&r, 5000);
	drig_expect(&r, 15, "0 online; 1 offline");
	assert_int_equal(r.m[15].loss, LOSS_UNREACHABLE);
	beat(&r, 4, 3000);
	drig_run(&r, 30000);
	drig_expect(&r, 4, "23000 offline");
	drig_expect(&r, 0, "");
	drig_end(&r);
}

static void a_heartbeat_does_not_revive_an_excluded_member_or_one_that_was_lost_since(void **state)
{
	struct drig r;

	(void)state;
	begin(&r);
	drig_run(&r, 500);
	drig_input(&r, detector_set_excluded, 4, true);
	drig_input(&r, detector_note_disconnect, 0, LOSS_REMOTE, MONO_ZERO);
	drig_run(&r, 600);
	beat(&r, 4, 600);
	beat(&r, 0, 500);
	drig_expect(&r, 4, "500 offline");
	drig_expect(&r, 0, "500 offline");
	beat(&r, 0, 501);
	drig_expect(&r, 0, "600 online");
	drig_end(&r);
}

static void a_silent_neighbour_is_announced_without_indirect_probes(void **state)
{
	struct drig r;

	(void)state;
	begin(&r);
	drig_silence(&r, 0);
	drig_run(&r, 10000);
	drig_expect(&r, 0,
		"0 ping; 300 backup ping announce; 1300 backup ping; 2300 backup ping; 3300 backup ping; 4000 offline close");
	drig_end(&r);
}

static void only_a_heartbeat_from_after_the_first_ping_refutes_the_suspicion_of_a_neighbour(void **state)
{
	struct drig r;

	(void)state;
	begin(&r);
	drig_run(&r, 100);
	drig_silence(&r, 0);
	drig_run(&r, 500);
	beat(&r, 0, 100);
	assert_int_equal(r.m[0].state, MEMBER_SUSPECT);
	beat(&r, 0, 101);
	assert_int_equal(r.m[0].state, MEMBER_ALIVE);
	drig_expect_change(&r, 1200, r.m[0].path, PATH_BROKEN);
	drig_expect_change(&r, 101 + DRIG_HEARTBEAT_MS, r.m[0].state, MEMBER_DEAD);
	drig_end(&r);
}

static void a_reliable_flood_gives_the_shortest_timeout_and_is_not_announced_again(void **state)
{
	struct drig r;

	(void)state;
	begin(&r);
	drig_input(&r, detector_note_flood, 4, true);
	drig_input(&r, detector_note_flood, 5, false);
	drig_input(&r, detector_note_flood, 15, true);
	assert_int_equal(r.m[4].state, MEMBER_SUSPECT);
	drig_run(&r, 5000);
	drig_expect(&r, 4, "0 report; 1100 offline");
	drig_expect(&r, 5, "0 report; 4000 offline");
	drig_expect(&r, 15, "");
	drig_end(&r);
}

static void a_flood_restarts_the_timeout_of_a_suspected_neighbour(void **state)
{
	struct drig r;

	(void)state;
	begin(&r);
	drig_silence(&r, 0);
	drig_run(&r, 2000);
	drig_input(&r, detector_note_flood, 0, true);
	drig_expect_change(&r, 3100, r.m[0].state, MEMBER_DEAD);
	drig_end(&r);
}

static void any_newer_heartbeat_refutes_a_flood_even_after_the_timeout(void **state)
{
	struct drig r;

	(void)state;
	begin(&r);
	drig_run(&r, 500);
	drig_input(&r, detector_note_flood, 4, true);
	drig_input(&r, detector_note_flood, 5, true);
	beat(&r, 4, 1);
	drig_run(&r, 2000);
	beat(&r, 5, 1);
	drig_expect(&r, 4, "500 report");
	drig_expect(&r, 5, "500 report; 1600 offline; 2000 online");
	drig_end(&r);
}

static void refuted_floods_raise_the_local_health_score(void **state)
{
	struct drig r;

	(void)state;
	begin(&r);
	for (int64_t ms = 1000; ms <= 2000; ms += 1000) {
		drig_run(&r, ms);
		drig_input(&r, detector_note_flood, 4, true);
		beat(&r, 4, ms);
	}
	drig_input(&r, detector_note_flood, 4, true);
	drig_expect_change(&r, 2000 + 1100 + 1000, r.m[4].state, MEMBER_DEAD);
	drig_end(&r);
}

static void overdue_neighbours_are_dead_at_once_if_they_are_half_of_all_neighbours(void **state)
{
	struct drig r;

	(void)state;
	for (unsigned silent = 1; silent <= 2; silent++) {
		begin(&r);
		drig_run(&r, 10000);
		for (unsigned i = 0; i < silent; i++)
			drig_silence(&r, i);
		drig_expect_change(&r, silent == 2 ? 11333 : 14000, drig_count_online(&r), 15 - silent);
		drig_end(&r);
	}
}

static void while_this_node_is_isolated_only_newer_heartbeats_count(void **state)
{
	struct drig r;

	(void)state;
	begin(&r);
	drig_run(&r, 500);
	set_isolated(&r, true);
	assert_int_equal(drig_count_online(&r), 4);
	assert_int_equal(r.m[4].loss, LOSS_UNREACHABLE);
	beat(&r, 4, 499);
	beat(&r, 5, 500);
	drig_expect(&r, 4, "500 offline");
	drig_expect(&r, 5, "500 offline online");
	drig_end(&r);
}

static void the_end_of_isolation_restores_members_whose_heartbeat_is_valid_and_unsuspected(void **state)
{
	struct drig r;

	(void)state;
	begin(&r);
	drig_run(&r, 500);
	set_isolated(&r, true);
	beat(&r, 15, 1000 - DRIG_HEARTBEAT_MS + 1);
	drig_input(&r, detector_note_flood, 5, true);
	drig_run(&r, 600);
	set_isolated(&r, true);
	drig_run(&r, 1000);
	set_isolated(&r, false);
	drig_run(&r, 2000);
	drig_expect(&r, 4, "500 offline; 1000 online");
	drig_expect(&r, 5, "500 offline");
	drig_expect(&r, 15, "1000 online; 1001 offline");
	set_isolated(&r, true);
	drig_run(&r, DRIG_HEARTBEAT_MS);
	set_isolated(&r, false);
	assert_int_equal(drig_count_online(&r), 4);
	drig_end(&r);
}

static void isolation_leaves_a_running_suspicion_to_its_timeout(void **state)
{
	struct drig r;

	(void)state;
	begin(&r);
	drig_input(&r, detector_note_flood, 4, true);
	set_isolated(&r, true);
	set_isolated(&r, false);
	drig_expect_change(&r, 1100, r.m[4].state, MEMBER_DEAD);
	drig_end(&r);
}

static void after_a_change_to_a_full_mesh_a_member_with_only_a_heartbeat_is_dead(void **state)
{
	struct drig r;

	(void)state;
	begin(&r);
	drig_input(&r, detector_note_proof, 5, ALIVE_INDIRECT, r.now);
	drig_run(&r, 1);
	drig_input(&r, detector_note_proof, 6, ALIVE_INDIRECT, r.now);
	r.config.heartbeat_ms = 0;
	drig_configure(&r);
	drig_expect(&r, 4, "1 offline indirect");
	drig_expect(&r, 5, "1 offline indirect");
	drig_expect(&r, 6, "1 indirect");
	drig_end(&r);
}

static void a_heartbeat_from_before_the_ping_does_not_end_the_probing(void **state)
{
	struct drig r;

	(void)state;
	begin(&r);
	drig_run(&r, 1000);
	drig_silence(&r, 0);
	drig_run(&r, 1400);
	drig_input(&r, detector_note_flood, 0, true);
	beat(&r, 0, 900);
	assert_int_equal(r.m[0].state, MEMBER_ALIVE);
	drig_run(&r, 8000);
	assert_int_equal(r.m[0].state, MEMBER_DEAD);
	drig_end(&r);
}

/* A late path makes the heartbeat the deciding evidence, which can have expired long before. */
static void a_member_with_data_but_without_responses_dies_when_its_data_stops(void **state)
{
	struct drig r;

	(void)state;
	begin(&r);
	drig_silence(&r, 0);
	drig_run(&r, 100);
	beat(&r, 0, 100);
	for (int64_t ms = 200; ms <= 2 * DRIG_HEARTBEAT_MS; ms += 200) {
		drig_run(&r, ms);
		drig_input(&r, detector_note_data, 0, ALIVE_BYTES, true, r.now);
		for (unsigned i = 4; i < 15; i++)
			beat(&r, i, ms);
	}
	drig_expect_change(&r, 2 * DRIG_HEARTBEAT_MS + 300, r.m[0].state, MEMBER_DEAD);
	drig_end(&r);
}

static void two_retransmitted_responses_shrink_the_sample(void **state)
{
	(void)state;
	for (unsigned late = 1; late <= 2; late++) {
		unsigned pinged = 0;
		struct drig r;

		drig_begin_connected(&r, 12);
		r.config.heartbeat_ms = DRIG_HEARTBEAT_MS;
		drig_configure(&r);
		for (unsigned i = 0; i < late; i++)
			drig_input(&r, detector_note_pong, 1, r.now, 1, RTT_LATE);
		drig_run(&r, 1000);
		drig_silence(&r, 0);
		drig_run(&r, 1700);
		for (unsigned i = 1; i < r.count; i++)
			pinged += strstr(r.peer[i].log, "ping") != NULL;
		assert_int_equal(pinged, late == 1 ? 10 : 3);
		drig_end(&r);
	}
}

static void a_flood_shrinks_the_sample(void **state)
{
	unsigned pinged = 0;
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 12);
	r.config.heartbeat_ms = DRIG_HEARTBEAT_MS;
	drig_configure(&r);
	drig_run(&r, 1000);
	drig_silence(&r, 0);
	drig_input(&r, detector_note_flood, 0, true);
	drig_run(&r, 1700);
	for (unsigned i = 1; i < r.count; i++)
		pinged += strstr(r.peer[i].log, "ping") != NULL;
	assert_int_equal(pinged, 3);
	drig_end(&r);
}

static void a_turn_has_a_second_probe_only_without_a_full_mesh_and_in_good_health(void **state)
{
	struct drig r;

	(void)state;
	drig_begin_connected(&r, 12);
	assert_false(detector_needs_second_probe(&r.d, r.now));
	r.config.heartbeat_ms = DRIG_HEARTBEAT_MS;
	drig_configure(&r);
	assert_true(detector_needs_second_probe(&r.d, r.now));
	drig_starve(&r, 1);
	assert_false(detector_needs_second_probe(&r.d, r.now));
	drig_end(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_heartbeat_counts_from_when_it_was_signed),
		cmocka_unit_test(a_heartbeat_does_not_revive_an_excluded_member_or_one_that_was_lost_since),
		cmocka_unit_test(a_silent_neighbour_is_announced_without_indirect_probes),
		cmocka_unit_test(only_a_heartbeat_from_after_the_first_ping_refutes_the_suspicion_of_a_neighbour),
		cmocka_unit_test(a_reliable_flood_gives_the_shortest_timeout_and_is_not_announced_again),
		cmocka_unit_test(a_flood_restarts_the_timeout_of_a_suspected_neighbour),
		cmocka_unit_test(any_newer_heartbeat_refutes_a_flood_even_after_the_timeout),
		cmocka_unit_test(refuted_floods_raise_the_local_health_score),
		cmocka_unit_test(overdue_neighbours_are_dead_at_once_if_they_are_half_of_all_neighbours),
		cmocka_unit_test(while_this_node_is_isolated_only_newer_heartbeats_count),
		cmocka_unit_test(the_end_of_isolation_restores_members_whose_heartbeat_is_valid_and_unsuspected),
		cmocka_unit_test(isolation_leaves_a_running_suspicion_to_its_timeout),
		cmocka_unit_test(after_a_change_to_a_full_mesh_a_member_with_only_a_heartbeat_is_dead),
		cmocka_unit_test(a_heartbeat_from_before_the_ping_does_not_end_the_probing),
		cmocka_unit_test(a_member_with_data_but_without_responses_dies_when_its_data_stops),
		cmocka_unit_test(two_retransmitted_responses_shrink_the_sample),
		cmocka_unit_test(a_flood_shrinks_the_sample),
		cmocka_unit_test(a_turn_has_a_second_probe_only_without_a_full_mesh_and_in_good_health),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
