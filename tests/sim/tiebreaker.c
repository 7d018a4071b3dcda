/* SPDX-License-Identifier: Apache-2.0 */
/* tiebreaker.c: random faults and scenarios for --tiebreaker. tests/lib/site_sim.h has the model and the invariants.
 * The scenarios add limits for gaps. */
#include <stdio.h>

#include "tests/lib/p2ptest.h"
#include "tests/lib/seeds.h"
#include "tests/lib/site_sim.h"

#define SEEDS  12
#define FAULTS 30 /* at each site */

#define FOR_SEEDS(n) for (uint64_t seed = seeds_first(); seed < seeds_end(n); seed++)

/* ---- random faults ---- */

static void inject_fault(bool spares_segment)
{
	int owner = site_find_owner();
	unsigned i =
		owner >= 0 && sim_random(site->s, 2) ? (unsigned)owner : (unsigned)sim_random(site->s, site->count);
	uint64_t kind = sim_random(site->s, spares_segment ? 11 : 17);

	switch (kind) {
	case 0: site_power_off(i); break;
	case 1: sim_stop(site->s, i); break;
	case 2: site->s->nodes[i].is_frozen = site->s->nodes[i].leases != NULL; break;
	case 3: site_partition(NODE(i)); break;
	case 4: site_cut_cluster(); break;
	case 5: site->machines[i].fails_check = true; break;
	case 6: site->sides_with_tiebreaker = 0; break;
	case 7: site_power_on(i); break;
	case 8: site_heal(); break;
	case 11:
	case 12: site->machines[i].ports[PORT_ADDRESS].side = 1; break;
	case 13: site->sides_with_tiebreaker = NODE(0) | NODE(1); break;
	case 14: site->loss_percent = 20; break;
	case 15:
	case 16: site->machines[i].ports[PORT_ADDRESS].is_dead = true; break;
	default: site_repair(); break;
	}
}

static void two_owners_need_lost_frames_and_a_lease_returns_after_the_faults(void **state)
{
	(void)state;
	FOR_SEEDS(SEEDS)
	{
		bool spares_segment = seed % 2;

		(void)site_start(seed, 2 + seed / 2 % 2, (int)(seed / 4 % 2));
		for (int k = 0; k < FAULTS; k++) {
			inject_fault(spares_segment);
			site_run((int64_t)sim_random(site->s, sim_random(site->s, 2) ? 3000 : 300));
		}
		if (spares_segment && site->overlap_ms)
			sim_fail(site->s, "two owners for %lld ms", (long long)site->overlap_ms);
		site_repair();
		site_run(15000);
		site_expect_leased_owner();
	}
}

static void a_pair_has_no_gap_whatever_happens_to_the_standby_and_the_cluster(void **state)
{
	(void)state;
	FOR_SEEDS(SEEDS / 2)
	{
		unsigned owner = site_start(seed, 2, 1), standby = 1 - owner;

		for (int k = 0; k < FAULTS; k++) {
			uint64_t kind = sim_random(site->s, 8);

			switch (kind) {
			case 0: site_power_off(standby); break;
			case 1: sim_stop(site->s, (unsigned)sim_random(site->s, 2)); break;
			case 2: site_cut_cluster(); break;
			case 3: site->s->nodes[standby].is_frozen = site->s->nodes[standby].leases != NULL; break;
			case 4: site->machines[standby].fails_check = true; break;
			default: site_repair(); break;
			}
			site_run((int64_t)sim_random(site->s, 3000));
		}
		site_repair();
		site_run(8000);
		site_expect_leased_owner();
		if (site_find_owner() != (int)owner || site->gap_ms || site->overlap_ms || site->starts)
			sim_fail(site->s, "a gap of %lld ms", (long long)site->gap_ms);
	}
}

/* The segment stays broken for most of the time, so that the cluster's network has to keep the machines apart. */
static void machines_that_talk_only_in_the_cluster_have_one_owner(void **state)
{
	(void)state;
	FOR_SEEDS(SEEDS)
	{
		(void)site_start(seed, 2 + seed % 2, (int)(seed / 2 % 2));
		site->sides_with_tiebreaker = NODE(0) | NODE(1);
		for (int k = 0; k < FAULTS; k++) {
			unsigned i = (unsigned)sim_random(site->s, site->count);
			uint64_t kind = sim_random(site->s, 12);

			switch (kind) {
			case 0: site_power_off(i); break;
			case 1: sim_stop(site->s, i); break;
			case 2: site->s->nodes[i].is_frozen = site->s->nodes[i].leases != NULL; break;
			case 3: site_partition(NODE(i)); break;
			case 4: site->machines[i].ports[PORT_ADDRESS].is_dead = true; break;
			case 5:
			case 6: site->machines[i].ports[PORT_ADDRESS].side = i % 2; break;
			case 7: site->s->loss_percent = 100; break; /* of the leases' messages alone */
			default: site_repair_cluster(); break;
			}
			site_run((int64_t)sim_random(site->s, sim_random(site->s, 2) ? 4000 : 400));
		}
		site_repair();
		site_run(15000);
		site_expect_leased_owner();
	}
}

static void inject_port_fault(void)
{
	unsigned i = (unsigned)sim_random(site->s, site->count);
	uint64_t index = sim_random(site->s, PORTS), kind = sim_random(site->s, 16);
	struct port *port = &site->machines[i].ports[index];

	switch (kind) {
	case 0:
	case 1:
	case 2: port->is_dead = true; break;
	case 3:
	case 4: port->side = 1; break;
	case 5:
	case 6: *port = (struct port){0}; break;
	case 7: site->sides_with_tiebreaker = (unsigned)sim_random(site->s, 4); break;
	case 8: site_power_off(i); break;
	case 9: sim_stop(site->s, i); break;
	case 10: site->machines[i].fails_check = true; break;
	case 11: site->loss_percent = 10; break;
	case 12:
	case 13: site_repair_cluster(); break;
	default: site_repair(); break;
	}
}

/* The model checks the two invariants of the name after every step. */
static void servers_that_can_talk_never_both_serve_and_keep_to_the_budget_whatever_their_wiring(void **state)
{
	(void)state;
	FOR_SEEDS(SEEDS)
	{
		(void)site_start(seed, seed % 4 ? 2 : 3, (int)(seed % 2));
		site->cluster_segments = 1 + seed % 3; /* either segment, or both */
		site->has_failback = sim_random(site->s, 2);
		for (unsigned i = 0; i < site->count; i++)
			site->machines[i].has_second_port = sim_random(site->s, 2);
		for (int k = 0; k < FAULTS; k++) {
			inject_port_fault();
			site_run((int64_t)sim_random(site->s, sim_random(site->s, 2) ? 3000 : 300));
		}
		site_repair();
		site_run(15000);
		site_expect_leased_owner();
	}
}

/* ---- scenarios ---- */

static void the_second_port_of_a_frozen_rival_does_not_evict_the_winner(void **state)
{
	(void)state;
	(void)site_start(seeds_first(), 2, 1);
	site->machines[0].has_second_port = true;
	site_cut_cluster();
	site->machines[1].ports[PORT_ADDRESS].side = 1;
	site->sides_with_tiebreaker = NODE(0) | NODE(1);
	site_run(3000);
	assert_true(site_answers(0) && site_answers(1));
	site->machines[1].ports[PORT_ADDRESS].side = 0;
	site->machines[1].is_stalled = true; /* until it has a note of the other one to read */
	site_run(TERM_MS / 4 + STEP_MS);
	site->machines[1].is_stalled = false;
	site->machines[0].is_stalled = true;
	site_run(3000);
	assert_int_equal(site_find_owner(), 1);
	assert_int_equal(site->gap_ms, 0);
}

static void neither_a_failback_nor_a_failed_check_moves_the_address_to_a_dead_port(void **state)
{
	(void)state;
	FOR_SEEDS(SEEDS / 4)
	{
		(void)site_start(seed, 2, 1);
		site->has_failback = true;
		site_power_off(0);
		site_power_off(1);
		site->machines[1].ports[PORT_ADDRESS].is_dead = true;
		site_repair_cluster();
		site_run(5000);
		assert_int_equal(site_find_owner(), 0);
		site_reset_counts();
		site_run(2 * FAILBACK_MS);
		site->machines[0].fails_check = true;
		site_run(3000);
		site->machines[0].fails_check = false;
		site_run(1000);
		site_expect_undisturbed_service();
		site_repair();
		site_run(2 * FAILBACK_MS);
		assert_int_equal(site_find_owner(), 1);
	}
}

static void a_failed_check_moves_the_address_if_the_tiebreaker_is_dead_for_both(void **state)
{
	(void)state;
	FOR_SEEDS(SEEDS / 4)
	{
		unsigned owner = site_start(seed, 2, 0);

		site->sides_with_tiebreaker = 0;
		site_run(3000);
		assert_int_equal(site->machines[1 - owner].status->state, REPORT_NOT_READY);
		site->machines[owner].fails_check = true;
		site_run(3000);
		assert_int_equal(site_find_owner(), 1 - owner);
		assert_int_equal(site->starts, 1);
	}
}

static void a_pair_keeps_its_lease_while_either_segment_carries_the_cluster(void **state)
{
	unsigned owner = site_start(seeds_first(), 2, 0);

	(void)state;
	site->cluster_segments = 1u << SEGMENT_CLIENTS | 1u << SEGMENT_BACKEND;
	site->machines[owner].ports[PORT_BACKEND].is_dead = true;
	site_run(3000);
	site_expect_leased_owner();
	site->machines[1 - owner].ports[PORT_ADDRESS].is_dead = true;
	site_run(3000);
	assert_int_equal(site->machines[owner].status->token, 0);
	site_expect_undisturbed_service();
}

static void the_survivor_keeps_serving_when_its_peer_returns_with_a_dead_port(void **state)
{
	(void)state;
	FOR_SEEDS(SEEDS)
	{
		unsigned first = site_start(seed, 2, 1), survivor = 1 - first;

		site->machines[first].ports[PORT_ADDRESS].is_dead = true;
		if (seed % 2)
			site_power_off(first);
		else
			site_cut_cluster();
		site_run(1500 + (int64_t)sim_random(site->s, 2000));
		assert_int_equal(site_find_owner(), survivor);
		site_reset_counts();
		for (int k = 0; k < 4; k++) { /* more often than a node gives the lease back in a row */
			site_repair_cluster();
			site_run(2500);
			site_expect_leased_owner();
			site_cut_cluster();
			site_run(1200);
		}
		assert_int_equal(site_find_owner(), survivor);
		site_expect_undisturbed_service();
	}
}

static void a_survivor_that_sends_no_claims_gets_the_lease_too(void **state)
{
	unsigned first = site_start(seeds_first(), 2, 1), survivor = 1 - first;

	(void)state;
	site->machines[survivor].omits_claims = true;
	site->machines[first].ports[PORT_ADDRESS].is_dead = true;
	site_power_off(first);
	site_run(3000);
	site_reset_counts();
	sim_leave(site->s, survivor, 0);
	site->machines[survivor].asks_from_ms = site->now_ms + 2000;
	site_repair_cluster();
	site_run(8000);
	site_expect_leased_owner();
	site_expect_undisturbed_service();
}

static void a_lease_evicts_through_the_cluster_a_node_that_never_gets_it(void **state)
{
	(void)state;
	FOR_SEEDS(SEEDS / 2)
	{
		unsigned first = site_start(seed, 2, (int)(seed % 2)), survivor = 1 - first;

		site->sides_with_tiebreaker = NODE(0) | NODE(1);
		site->machines[first].ports[PORT_ADDRESS].side = 1;
		site_power_off(first);
		site_run(3000);
		site_reset_counts();
		sim_leave(site->s, survivor, 0);
		site->machines[survivor].asks_from_ms = INT64_MAX;
		site_repair_cluster();
		site_run(12000);
		site_expect_leased_owner();
		assert_int_equal(site_find_owner(), first);
		assert_int_equal(site->overlap_ms, 0);
		assert_true(site->gap_ms <= 3 * STEP_MS);
	}
}

static void a_split_segment_has_one_owner_while_reports_pass_and_leases_do_not(void **state)
{
	(void)state;
	FOR_SEEDS(SEEDS / 2)
	{
		unsigned owner = site_start(seed, 3, (int)(seed % 2));

		site->sides_with_tiebreaker = NODE(0) | NODE(1);
		site->machines[(owner + 1) % 3].ports[PORT_ADDRESS].side = 1;
		site->s->loss_percent = 100;
		site_run(4000);
		site_expect_undisturbed_service();
		site_power_off(owner);
		site_run(TERM_MS * 3 / 2);
		assert_true(site_find_owner() >= 0);
		assert_int_equal(site->starts, 1);
	}
}

/* The daemon keeps the last report of a stalled supervisor, and repeats it over each new connection. */
static void the_report_of_a_stalled_supervisor_neither_blocks_nor_evicts(void **state)
{
	(void)state;
	FOR_SEEDS(SEEDS / 2)
	{
		unsigned owner = site_start(seed, 2, (int)(seed % 2));

		site->s->loss_percent = 100;
		site_run(3000);
		site->machines[owner].is_stalled = true;
		site_run(TERM_MS * 9 / 4);
		assert_int_equal(site_find_owner(), 1 - owner);
		site_reset_counts();
		site_cut_cluster();
		site_run(2 * OFFLINE_MS);
		site_heal();
		site->s->loss_percent = 100;
		site_run(3000);
		site_expect_undisturbed_service();
	}
}

static void a_machine_that_wakes_does_not_disturb_its_successor(void **state)
{
	(void)state;
	(void)site_start(seeds_first(), 2, 0);
	site_cut_cluster();
	for (int k = 0; k < 2; k++) { /* one of the two outranks its successor */
		int owner = site_find_owner();

		assert_true(owner >= 0);
		site->s->nodes[owner].is_frozen = true;
		site_run(4000);
		site_reset_counts();
		site->s->nodes[owner].is_frozen = false;
		site_run(3000);
		assert_int_equal(site_find_owner(), 1 - owner);
		site_expect_undisturbed_service();
	}
}

static void the_standby_of_a_pair_takes_over_after_one_term(void **state)
{
	(void)state;
	FOR_SEEDS(SEEDS / 2)
	{
		unsigned owner = site_start(seed, 2, 0);

		if (seed % 2) {
			site_power_off(owner);
		} else { /* it runs on, but its cable leads nowhere */
			site_cut_cluster();
			site->machines[owner].ports[PORT_ADDRESS].side = 1;
		}
		site_run(TERM_MS - 2 * STEP_MS);
		assert_false(site_answers(1 - owner));
		site_run(TERM_MS / 4 + 6 * STEP_MS);
		assert_int_equal(site_find_owner(), 1 - owner);
		assert_int_equal(site->machines[1 - owner].status->token, 0);
		assert_int_equal(site->overlap_ms, 0);
	}
}

static void nothing_runs_without_quorum_and_without_the_tiebreaker(void **state)
{
	unsigned owner = site_start(seeds_first(), 2, 0);

	(void)state;
	site->sides_with_tiebreaker = 0;
	site_run(3000);
	assert_int_equal(site->gap_ms, 0); /* the lease does not need it */
	assert_true(tiebreaker_status(site->machines[owner].tiebreaker)->is_unreachable);
	site_cut_cluster();
	site_run(TERM_MS);
	site_reset_counts();
	site_run(5000);
	assert_int_equal(site->gap_ms, 5000);
}

static void priority_and_then_the_mac_address_order_the_standbys(void **state)
{
	(void)state;
	for (int step = 0; step < 2; step++) {
		unsigned owner = site_start(seeds_first(), 3, step);

		site_cut_cluster();
		site_power_off(owner);
		site_run(3000);
		assert_int_equal(site_find_owner(), step ? (owner == 2 ? 1 : 2) : (owner == 0 ? 1 : 0));
		assert_int_equal(site->starts, 1);
	}
}

static void a_split_segment_has_two_owners_until_it_heals(void **state)
{
	(void)state;
	for (int step = 0; step < 2; step++) {
		(void)site_start(seeds_first(), 2, step);
		site_cut_cluster();
		site->machines[1].ports[PORT_ADDRESS].side = 1;
		site->sides_with_tiebreaker = NODE(0) | NODE(1);
		site_run(3000);
		assert_true(site_answers(0) && site_answers(1));
		site->machines[1].ports[PORT_ADDRESS].side = 0;
		site_run(TERM_MS / 4 + 3 * STEP_MS);
		assert_int_equal(site_find_owner(), step);
		site_run(3000);
		assert_int_equal(site_find_owner(), step);
		assert_int_equal(site->gap_ms, 0);
	}
}

/* The holder's idle rounds may carry no note. It then hears the rival within one round, and answers within the next.
 * Each round ends up to a step late, and each frame takes a step. */
static void expect_lease_to_win(uint64_t seed)
{
	unsigned owner = site_start(seed, 3, 1), cut_off = owner == 2 ? 1 : 2;

	site_partition(NODE(cut_off));
	site->machines[cut_off].ports[PORT_ADDRESS].side = 1;
	site->sides_with_tiebreaker = NODE(0) | NODE(1);
	site_run(3000);
	assert_true(site_answers(owner) && site_answers(cut_off));
	site->machines[cut_off].ports[PORT_ADDRESS].side = 0;
	site_run(site->shares_idle_rounds ? TERM_MS / 2 + 4 * STEP_MS : TERM_MS / 4 + 3 * STEP_MS);
	assert_int_equal(site_find_owner(), owner);
}

static void a_lease_wins_against_a_higher_priority(void **state)
{
	(void)state;
	expect_lease_to_win(seeds_first());
	expect_lease_to_win(134632841); /* an idle round without a note falls between the repair and the rival's note */
}

static void a_lease_wins_through_the_cluster_even_if_its_holder_sends_no_claims(void **state)
{
	unsigned owner = site_start(seeds_first(), 3, 1), cut_off = owner == 2 ? 1 : 2;

	(void)state;
	site->machines[owner].omits_claims = true;
	site_partition(NODE(cut_off));
	site->machines[cut_off].ports[PORT_ADDRESS].side = 1;
	site->sides_with_tiebreaker = NODE(0) | NODE(1);
	site_run(3000);
	assert_true(site_answers(owner) && site_answers(cut_off));
	site_repair_cluster();
	site_run(TERM_MS);
	assert_int_equal(site_find_owner(), owner);
	site_run(3000);
	assert_int_equal(site->starts, 1);
}

static void the_majority_takes_over_from_a_holder_that_stays_cut_off(void **state)
{
	unsigned owner = site_start(seeds_first(), 3, 0);

	(void)state;
	site_partition(NODE(owner));
	site_run(9000);
	site_expect_leased_owner();
	assert_int_not_equal(site_find_owner(), owner);
	assert_int_equal(site->overlap_ms, 0);
	assert_true(site->gap_ms <= 3 * STEP_MS);
}

static void a_standby_that_hears_renewals_does_not_take_a_silent_address(void **state)
{
	unsigned owner = site_start(seeds_first(), 2, 0);

	(void)state;
	site->machines[owner].ports[PORT_ADDRESS].side = 1;
	site_run(5000);
	assert_int_equal(site->starts, 0);
}

static void a_failed_check_moves_the_address_only_to_a_healthy_standby(void **state)
{
	unsigned owner = site_start(seeds_first(), 2, 0);

	(void)state;
	site_cut_cluster();
	site->machines[1 - owner].fails_check = true;
	site_run(2000);
	site->machines[owner].fails_check = true;
	site_run(3000);
	assert_int_equal(site->gap_ms, 0);
	site->machines[1 - owner].fails_check = false;
	site_run(2000);
	assert_int_equal(site_find_owner(), 1 - owner);
	site_power_off(1 - owner);
	site_run(1500);
	assert_int_equal(site_find_owner(), owner); /* as a last resort */
	assert_int_equal(site->overlap_ms, 0);
}

static void a_standby_that_missed_a_stop_hears_of_it_on_the_segment(void **state)
{
	unsigned owner = site_start(seeds_first(), 2, 0);

	(void)state;
	site_cut_cluster();
	site_run(2000);
	site->machines[owner].order = (struct policy_order){.number = 1, .is_stopped = true};
	site_run(10000);
	assert_true(site_find_owner() < 0);
	assert_int_equal(site->starts, 0);
	site->machines[1 - owner].order = (struct policy_order){.number = 2}; /* a start that the other one misses */
	site_run(3000);
	assert_int_equal(site_find_owner(), 1 - owner);
}

static void a_drained_standby_does_not_take_over(void **state)
{
	unsigned owner = site_start(seeds_first(), 2, 0);

	(void)state;
	sim_drain(site->s, 1 - owner, true);
	site_run(2000);
	site_power_off(owner);
	site_run(4000);
	assert_int_equal(site->starts, 0);
}

static void candidates_whose_notes_are_stripped_settle_on_one_owner(void **state)
{
	(void)state;
	FOR_SEEDS(SEEDS / 2)
	{
		(void)site_start(seed, 2, 0);
		site->strips_notes = true;
		site_cut_cluster();
		site->machines[1].ports[PORT_ADDRESS].side = 1;
		site->sides_with_tiebreaker = NODE(0) | NODE(1);
		site_run(3000);
		site->machines[1].ports[PORT_ADDRESS].side = 0;
		site_reset_counts();
		site_run(8000);
		assert_true(site_find_owner() >= 0);
		assert_true(site->overlap_ms < TERM_MS);
	}
}

static void every_round_is_idle_while_the_lease_decides_alone(void **state)
{
	(void)state;
	FOR_SEEDS(SEEDS / 2)
	{
		(void)site_start(seed, 2 + seed % 2, 1);
		site_run(2000);
		site_reset_counts();
		site_run(5000);
		assert_int_equal(site->busy_rounds, 0);
		site->sides_with_tiebreaker = 0;
		site_run(2 * TERM_MS);
		assert_true(site->busy_rounds <= 4 * site->count); /* the standbys say that they are unfit */
		site_reset_counts();
		site_run(5000);
		assert_int_equal(site->busy_rounds, 0);
	}
}

static void a_survivor_outlasts_two_lost_requests_in_a_row(void **state)
{
	(void)state;
	FOR_SEEDS(SEEDS / 4)
	{
		site_power_off(1 - site_start(seed, 2, 0));
		for (int k = 0; k < 5; k++) {
			site_run(2000 + (int64_t)sim_random(site->s, 500));
			site->lost_requests = 2;
		}
		site_run(2000);
		site_expect_undisturbed_service();
	}
}

static void a_note_has_a_fixed_encoding(void **state)
{
	uint8_t bytes[TIEBREAKER_NOTE_SIZE];
	struct tiebreaker_note note;

	(void)state;
	tiebreaker_encode_note(&(struct tiebreaker_note){TIEBREAKER_SERVING, true, 1000, 0x010203040506, true}, bytes);
	assert_memory_equal(bytes, "p2TB\x04\x03\x03\xe8\1\2\3\4\5\6", sizeof(bytes));
	assert_true(tiebreaker_decode_note(bytes, &note) && note.is_failing && note.priority == 1000);
	assert_int_equal(note.stop, 0x010203040506);
	assert_true(note.misses_tiebreaker);
	assert_false(tiebreaker_decode_note((const uint8_t *)"p2TB\x06\x00\x00\x00\0\0\0\0\0", &note));
	assert_false(tiebreaker_decode_note((const uint8_t *)"p2TB\x04\x00\x03\xe9\0\0\0\0\0", &note));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(two_owners_need_lost_frames_and_a_lease_returns_after_the_faults),
		cmocka_unit_test(a_pair_has_no_gap_whatever_happens_to_the_standby_and_the_cluster),
		cmocka_unit_test(machines_that_talk_only_in_the_cluster_have_one_owner),
		cmocka_unit_test(servers_that_can_talk_never_both_serve_and_keep_to_the_budget_whatever_their_wiring),
		cmocka_unit_test(the_second_port_of_a_frozen_rival_does_not_evict_the_winner),
		cmocka_unit_test(neither_a_failback_nor_a_failed_check_moves_the_address_to_a_dead_port),
		cmocka_unit_test(a_failed_check_moves_the_address_if_the_tiebreaker_is_dead_for_both),
		cmocka_unit_test(a_pair_keeps_its_lease_while_either_segment_carries_the_cluster),
		cmocka_unit_test(the_survivor_keeps_serving_when_its_peer_returns_with_a_dead_port),
		cmocka_unit_test(a_survivor_that_sends_no_claims_gets_the_lease_too),
		cmocka_unit_test(a_lease_evicts_through_the_cluster_a_node_that_never_gets_it),
		cmocka_unit_test(a_split_segment_has_one_owner_while_reports_pass_and_leases_do_not),
		cmocka_unit_test(the_report_of_a_stalled_supervisor_neither_blocks_nor_evicts),
		cmocka_unit_test(a_machine_that_wakes_does_not_disturb_its_successor),
		cmocka_unit_test(the_standby_of_a_pair_takes_over_after_one_term),
		cmocka_unit_test(nothing_runs_without_quorum_and_without_the_tiebreaker),
		cmocka_unit_test(priority_and_then_the_mac_address_order_the_standbys),
		cmocka_unit_test(a_split_segment_has_two_owners_until_it_heals),
		cmocka_unit_test(a_lease_wins_against_a_higher_priority),
		cmocka_unit_test(a_lease_wins_through_the_cluster_even_if_its_holder_sends_no_claims),
		cmocka_unit_test(the_majority_takes_over_from_a_holder_that_stays_cut_off),
		cmocka_unit_test(a_standby_that_hears_renewals_does_not_take_a_silent_address),
		cmocka_unit_test(a_failed_check_moves_the_address_only_to_a_healthy_standby),
		cmocka_unit_test(a_standby_that_missed_a_stop_hears_of_it_on_the_segment),
		cmocka_unit_test(a_drained_standby_does_not_take_over),
		cmocka_unit_test(candidates_whose_notes_are_stripped_settle_on_one_owner),
		cmocka_unit_test(every_round_is_idle_while_the_lease_decides_alone),
		cmocka_unit_test(a_survivor_outlasts_two_lost_requests_in_a_row),
		cmocka_unit_test(a_note_has_a_fixed_encoding),
	};

	return sim_run_tests(tests, site_end);
}
