/* SPDX-License-Identifier: Apache-2.0 */
/* Leases in a cluster with non-voting members: one scenario each, in the simulator. */
#include "proto/lease/grant/watch_private.h"
#include "proto/lease/voters/voters_private.h"
#include "tests/lib/lease_sim_private.h"
#include "tests/lib/p2ptest.h"

#define DB             0
#define MOMENT         500
#define NODE(i)        (1u << (i))
#define ALL            (NODE(SIM_NODES) - 1)
#define VOTING(voters) (ALL | SIM_NON_VOTING(ALL & ~(voters)))

static const struct leases_want brief = {.term_ms = 1000, .margin_ms = 100};
static const struct leases_want plain = {.term_ms = LEASE_TERM_MS, .margin_ms = 3000};
static struct lease_sim *s;

/* Nodes 0 to 2 vote. */
static int set_up(void **state)
{
	(void)state;
	s = sim_new(1, VOTING(7u));
	sim_run(s, 2000);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	assert_string_equal(s->violation, "");
	sim_free(s);
	return 0;
}

static uint64_t epoch_of(unsigned node)
{
	return s->nodes[node].leases->voters->config.epoch;
}

static void hold(unsigned node, struct leases_want want, int64_t within_ms)
{
	sim_take(s, node, DB, want, true);
	assert_true(sim_await_holder(s, DB, within_ms) >= 0);
	sim_run(s, MOMENT);
	assert_int_equal(sim_holder(s, DB), node);
}

static void assert_shows(unsigned node, unsigned holder)
{
	struct leases_view v = sim_view(s, node, DB);

	assert_true(peer_id_eq(&v.holder, &s->nodes[holder].id));
}

static void wipe(unsigned node)
{
	sim_power_off(s, node);
	sim_wipe(s, node);
}

/* The simulator fails on any message to one of the absent members. */
static void a_short_term_and_its_value_work_among_the_most_members(void **state)
{
	uint64_t epoch = epoch_of(0);

	(void)state;
	s->absent_members = MEMBERS_MAX - SIM_NODES;
	sim_publish(s, 0, VOTING(7u), 0, false);
	sim_run(s, 1000);
	hold(3, brief, MOMENT);
	assert_ok(sim_use_value(s, 3, DB, true));
	sim_take(s, 4, DB, brief, true);
	sim_run(s, 1000);
	assert_int_equal(s->histories[DB].writes, 1);
	assert_non_null(leases_value_at(s->nodes[6].leases, 0));
	sim_power_off(s, 3);
	sim_run(s, 1200);
	assert_int_equal(sim_holder(s, DB), 4);
	assert_int_equal(epoch_of(0), epoch);
	assert_true(leases_need_conn(s->nodes[4].leases, &s->nodes[0].id, MONO_ZERO));
	assert_false(leases_need_conn(s->nodes[6].leases, &s->nodes[0].id, MONO_ZERO));
}

static void renewals_cause_no_traffic_to_non_voting_members(void **state)
{
	(void)state;
	hold(3, brief, MOMENT);
	sim_take(s, 4, DB, brief, true);
	sim_run(s, 3000);
	s->voters_messages = 0;
	sim_run(s, 2 * (int64_t)WATCH_REFRESH_MS);
	assert_int_equal(s->voters_messages, 2 * 4 * 2); /* two requests of each of four members, and the replies */
	assert_shows(6, 3);
	assert_int_equal(sim_view(s, 6, DB).waiting, 1);
	sim_leave(s, 4, DB);
	sim_power_off(s, 3);
	sim_run(s, 1500);
	assert_false(leases_are_used(s->nodes[6].leases, sim_mono(s, &s->nodes[6])));
}

static void the_view_outlasts_its_source_but_not_a_partition(void **state)
{
	struct sim_node *n = &s->nodes[6];
	struct peer_id source = n->leases->mirror->source;

	(void)state;
	hold(3, brief, MOMENT);
	sim_power_off(s, sim_find_node(s, &source));
	leases_note_loss(n->leases, &source, sim_mono(s, n));
	sim_pump(s, 6);
	sim_run(s, 2000);
	assert_shows(6, 3);
	sim_partition(s, NODE(6));
	sim_run(s, WATCH_REFRESH_MS + VOTERS_ROUND_MS);
	assert_false(leases_are_used(n->leases, sim_mono(s, n)));
}

static void a_preference_and_a_move_work_between_non_voting_members(void **state)
{
	struct leases_want preferred = plain;

	(void)state;
	preferred.prefer = true;
	s->cut[3][4] = s->cut[4][3] = true;
	hold(3, plain, MOMENT);
	sim_take(s, 4, DB, preferred, true);
	sim_run(s, LEASE_TERM_MS);
	assert_int_equal(sim_holder(s, DB), 4);
	sim_transfer(s, 4, DB, 3);
	sim_run(s, 3 * (int64_t)LEASE_TERM_MS);
	assert_int_equal(sim_holder(s, DB), 3);
	assert_true(sim_view(s, 3, DB).is_pinned);
}

static void no_change_of_roles_interrupts_the_holder(void **state)
{
	(void)state;
	hold(3, brief, MOMENT);
	for (unsigned i = 0; i < 60; i++) {
		unsigned voters = 1 + (unsigned)sim_random(s, ALL);

		sim_publish(s, i % SIM_NODES, VOTING(voters), 0, false);
		sim_run(s, 2000);
		for (unsigned node = 0; node < SIM_NODES; node++) {
			assert_int_equal(sim_phase(s, node), LEASES_PHASE_AGREED);
			assert_shows(node, 3);
		}
		assert_int_equal(sim_view(s, 3, DB).members, __builtin_popcount(voters));
	}
	assert_int_equal(s->nodes[3].clients[DB].starts, 1);
}

static void the_first_voter_set_and_a_recovery_need_only_the_voters(void **state)
{
	(void)state;
	for (unsigned node = 0; node < SIM_NODES; node++) /* as in a generated cluster */
		wipe(node);
	for (unsigned node = 0; node < 3; node++) {
		s->nodes[node].list = 0;
		sim_start(s, node);
	}
	hold(0, brief, LEASE_TERM_MS + 2000);
	wipe(1);
	sim_start(s, 1);
	sim_run(s, LEASE_TERM_MS + 2000);
	sim_power_off(s, 2);
	sim_run(s, 3000);
	assert_int_equal(s->nodes[0].clients[DB].losses, 0);
}

static void promote_isolated_member(void)
{
	sim_free(s);
	s = sim_new(1, VOTING(7u));
	sim_partition(s, NODE(6));
	sim_run(s, 2000);
	hold(0, plain, MOMENT);
	sim_publish(s, 6, VOTING(NODE(6)), 0, false);
}

static void assert_founds_no_voter_set(void)
{
	sim_take(s, 6, DB, plain, true);
	sim_run(s, 30000);
	assert_int_equal(s->nodes[6].clients[DB].starts, 0);
	sim_heal(s);
	sim_run(s, 30000);
	assert_int_equal(sim_view(s, 0, DB).members, 1);
	assert_int_equal(s->nodes[0].clients[DB].losses, 0);
}

static void a_promoted_member_that_knows_no_voter_set_does_not_found_one(void **state)
{
	(void)state;
	promote_isolated_member();
	assert_founds_no_voter_set();
}

static void a_limited_key_cannot_pass_its_snapshot_off_as_the_first(void **state)
{
	static const struct chain chains[] = {{.is_given = true, .is_first = true}, {.is_given = false}};

	(void)state;
	for (size_t i = 0; i < sizeof(chains) / sizeof(chains[0]); i++) {
		struct snapshot limited; /* borrows its members and its basis */
		struct sim_node *n;

		promote_isolated_member();
		n = &s->nodes[6];
		limited = s->lists[n->list];
		limited.basis = &s->lists[n->list];
		limited.chain = chains[i];
		leases_list(n->leases, &limited, sim_wall(s, n), sim_mono(s, n));
		assert_founds_no_voter_set();
	}
}

static void send_message(unsigned from, unsigned to, struct voters_message *take_m)
{
	struct buf text = BUF_INIT;

	assert_ok(voters_message_print(&text, take_m));
	sim_send(s, from, to, true, buf_bytes(&text));
	sim_run(s, MOMENT);
	buf_deinit(&text);
	voters_message_free(take_m);
}

static uint64_t prepare(unsigned from, uint64_t basis_ms)
{
	struct voters_message *m = voters_message_new(VOTERS_PREPARE);

	m->epoch = epoch_of(0);
	m->stamp = s->nodes[0].leases->stamp;
	m->basis_ms = basis_ms;
	m->ballot = 5;
	send_message(from, 0, m);
	return s->nodes[0].leases->voters->promised_ballot;
}

static void neither_a_non_voting_member_nor_an_old_basis_changes_the_voters(void **state)
{
	struct voters_message *m = voters_message_new(VOTERS_FETCH);
	uint64_t epoch = epoch_of(0), basis_ms = s->nodes[0].leases->basis_ms;

	(void)state;
	m->epoch = m->config.epoch = epoch + 1;
	m->config.voters = (struct voter_set){1, {s->nodes[6].id}};
	send_message(6, 0, m);
	assert_int_equal(epoch_of(0), epoch);
	assert_int_equal(prepare(6, 0), 0);
	assert_int_equal(prepare(1, basis_ms - 1), 0);
	assert_int_equal(prepare(1, basis_ms), 5);
}

static void a_change_can_be_forced_on_a_non_voting_member(void **state)
{
	(void)state;
	sim_power_off(s, 0);
	sim_power_off(s, 1);
	sim_publish(s, 6, VOTING(NODE(2) | NODE(3)), 0, true);
	hold(5, brief, 30000);
}

static void a_reset_ends_when_a_later_snapshot_takes_the_vote_away(void **state)
{
	uint64_t epoch = epoch_of(0);

	(void)state;
	sim_partition(s, NODE(5) | NODE(6));
	sim_publish(s, 6, VOTING(NODE(6)), 0, true);
	sim_run(s, 30000);
	assert_true(epoch_of(5) > epoch);
	sim_publish(s, 0, VOTING(7u), 0, false);
	sim_heal(s);
	sim_run(s, 10000);
	for (unsigned node = 1; node < SIM_NODES; node++)
		assert_int_equal(epoch_of(node), epoch_of(0));
	hold(6, brief, MOMENT);
}

static bool watch(const struct peer_id *from)
{
	struct voters_message *request = voters_message_new(VOTERS_WATCH), *reply = voters_message_new(VOTERS_STATE);
	bool is_served = watchers_add(s->nodes[0].leases, from, request, reply, sim_mono(s, &s->nodes[0]));

	voters_message_free(request);
	voters_message_free(reply);
	return is_served;
}

static void a_voter_serves_4096_mirrors_and_a_further_member_asks_the_next_voter(void **state)
{
	struct leases *voter = s->nodes[0].leases, *member = s->nodes[6].leases;
	struct peer_id last = PEER_ID_NONE;
	size_t served = 0;

	(void)state;
	s->absent_members = 4100;
	sim_publish(s, 0, VOTING(7u), 0, false);
	sim_run(s, 1000);
	voter->watchers->count = 0;
	for (size_t i = 0; i < voter->non_voting_count; i++) {
		if (peer_id_eq(&voter->non_voting[i], &member->self))
			continue;
		if (!watch(&voter->non_voting[i]))
			continue;
		last = voter->non_voting[i];
		served++;
	}
	assert_int_equal(served, 4096);
	assert_true(watch(&last)); /* a repetition needs no further place */

	member->mirror->source = voter->self;
	mirror_refresh(member, sim_mono(s, &s->nodes[6]));
	sim_pump(s, 6);
	sim_run(s, 1000);
	assert_in_range(sim_find_node(s, &member->mirror->source), 1, 2);
	assert_int_equal(member->mirror->failures, 0);

	sim_run(s, 2 * (int64_t)WATCH_REFRESH_MS);
	assert_true(watch(&member->self));
}

/* Node 4 is not told of the service, and so asks as a changed daemon would. */
static void only_a_candidate_uses_the_lease_of_a_service(void **state)
{
	(void)state;
	hold(4, brief, MOMENT);
	for (unsigned node = 0; node < 4; node++)
		leases_set_candidates(s->nodes[node].leases, sim_names[DB], &s->nodes[3].id, 1);
	assert_ok(sim_use_value(s, 4, DB, true));
	sim_run(s, 10000);
	assert_int_equal(s->histories[DB].writes, 0);
	assert_int_equal(sim_holder(s, DB), -1);
	hold(3, brief, 2000);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_short_term_and_its_value_work_among_the_most_members),
		TEST(renewals_cause_no_traffic_to_non_voting_members),
		TEST(the_view_outlasts_its_source_but_not_a_partition),
		TEST(a_preference_and_a_move_work_between_non_voting_members),
		TEST(only_a_candidate_uses_the_lease_of_a_service),
		TEST(no_change_of_roles_interrupts_the_holder),
		TEST(the_first_voter_set_and_a_recovery_need_only_the_voters),
		TEST(a_promoted_member_that_knows_no_voter_set_does_not_found_one),
		TEST(a_limited_key_cannot_pass_its_snapshot_off_as_the_first),
		TEST(neither_a_non_voting_member_nor_an_old_basis_changes_the_voters),
		TEST(a_change_can_be_forced_on_a_non_voting_member),
		TEST(a_reset_ends_when_a_later_snapshot_takes_the_vote_away),
		TEST(a_voter_serves_4096_mirrors_and_a_further_member_asks_the_next_voter),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
