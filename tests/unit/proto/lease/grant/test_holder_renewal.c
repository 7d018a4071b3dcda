/* SPDX-License-Identifier: Apache-2.0 */
/* A node that holds a lease: renewal, expiry, release and drain. */
#include "tests/unit/proto/lease/grant/holder_fixture.h"

/* Returns the time until the next renewal, which goes to all voters at once. */
static int64_t await_renewal(void)
{
	int64_t from = ms;

	while (!id[1])
		pass(1);
	assert_true(id[2]);
	return ms - from;
}

static void a_lease_ends_before_its_promises_expire(void **state)
{
	(void)state;
	held();
	pass(USABLE_MS - MARGIN - await_renewal() - 1);
	assert_int_equal(last_event.kind, LEASES_TAKEN);
	assert_int_equal(view().state, LEASES_HELD);
	pass(1);
	assert_int_equal(last_event.kind, LEASES_LOST);
	assert_int_equal(view().state, LEASES_ENDING);
	assert_true(holds()); /* within the margin */
	pass(MARGIN - 1);
	assert_true(holds());
	pass(1);
	assert_false(holds());
}

static void after_a_clock_step_it_asks_whether_it_is_superseded(void **state)
{
	(void)state;
	held();
	leases_tick(node, wall_add_ns(wall(), 10000 * NS_PER_MS), now());
	drain_output();
	assert_true(holds());
	assert_true(id[1] && id[2] && ask[1].what == LEASE_TAKE && ask[1].holding);
	SAY(1, .vote = LEASE_TOKEN, .granted = view().token + 1);
	assert_int_equal(last_event.kind, LEASES_LOST);
	assert_int_equal(view().hard_ms, 0);
}

static void a_renewal_extends_the_lease(void **state)
{
	(void)state;
	held();
	assert_in_range(await_renewal(), 1, TERM / 3);
	for (unsigned i = 0; i < 10; i++) {
		if (i > 0)
			assert_int_equal(await_renewal(), TERM / 3);
		SAY(1, .vote = LEASE_YES);
		SAY(2, .vote = LEASE_YES);
		assert_int_equal(view().hard_ms, USABLE_MS);
	}
	assert_int_equal(last_event.kind, LEASES_TAKEN);
}

static void promises_survive_a_membership_change(void **state)
{
	struct leases_view v;

	(void)state;
	held();
	SAY(3, .vote = LEASE_YES);
	leases_list(node, &longer, wall(), now());
	v = view();
	assert_true(peer_id_eq(&v.holder, &ids[0])); /* its own */
	drain_output();
	assert_int_equal(view().yes, 4); /* of six */
	assert_true(holds());
	assert_int_equal(ask[VOTERS].what, LEASE_TAKE); /* the new member is asked too */
	assert_int_equal(ask[VOTERS].token, ask[1].token);
}

static void a_refusing_voter_is_asked_again_when_its_promise_expires(void **state)
{
	(void)state;
	held();
	SAY(3, .vote = LEASE_HELD, .left_ms = 3000);
	SAY(3, .vote = LEASE_HELD, .left_ms = 3000); /* although it now knows the winner */
	pass(2999);
	assert_int_equal(id[3], 0);
	pass(1);
	assert_true(id[3]);
}

static void a_release_returns_the_promises(void **state)
{
	uint64_t token;

	(void)state;
	held();
	token = last_event.token;
	assert_ok(leases_leave(node, "db", &ids[2], wall(), now()));
	drain_output();
	assert_true(last_event.kind == LEASES_GIVEN && last_event.token == token &&
		    peer_id_eq(&last_event.peer, &ids[2]));
	assert_true(ask[1].what == LEASE_GIVE && ask[1].token == token && peer_id_eq(&ask[1].next, &ids[2]));

	(void)tear_down(state);
	(void)set_up(state);
	held();
	token = last_event.token;
	pass(TERM); /* lost and expired */
	assert_int_equal(last_event.kind, LEASES_LOST);
	assert_int_equal(
		leases_take(node, "db", &(struct leases_want){.term_ms = TERM}, wall(), now()), P2P_ERR_EXISTS);
	assert_ok(leases_leave(node, "db", NULL, wall(), now()));
	drain_output();
	assert_int_equal(last_event.kind, LEASES_GIVEN);
	assert_true(ask[1].what == LEASE_GIVE && ask[1].token == token);

	(void)tear_down(state);
	(void)set_up(state);
	want(TERM, false);
	assert_ok(leases_leave(node, "db", NULL, wall(), now()));
	drain_output();
	assert_int_not_equal(last_event.kind, LEASES_GIVEN); /* it held no lease */
	assert_true(ask[1].what == LEASE_GIVE && ask[1].token == 1);
}

/* No renewal is answered. A client stops its work a little before the daemon would tell it to. */
static void a_release_just_before_the_margin_is_also_a_loss(void **state)
{
	static const struct {
		int64_t early_ms;
		unsigned losses;
	} rows[] = {{1000, 0}, {50, 1}, {-50, 1}};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		held();
		losses = 0;
		pass(USABLE_MS - MARGIN - rows[i].early_ms);
		assert_ok(leases_leave(node, "db", NULL, wall(), now()));
		drain_output();
		assert_int_equal(losses, rows[i].losses);
		assert_int_equal(last_event.kind, LEASES_GIVEN);
		(void)tear_down(state);
		(void)set_up(state);
	}
}

static void a_released_lease_goes_to_a_remaining_waiter(void **state)
{
	static const struct {
		int64_t pass_ms;
		bool withdraws, gets_it;
	} rows[] = {{4999, false, true}, {5000, false, false}, {0, true, false}};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct lease_ask a = {.what = LEASE_LOOK, .name = "db", .term_ms = 5000, .list = lease_list_of(&list)};

		held();
		leases_asked(node, 1, &ids[3], &a, wall(), now());
		a.what = LEASE_GIVE;
		a.token = 1;
		if (rows[i].withdraws)
			leases_asked(node, 2, &ids[3], &a, wall(), now());
		pass(rows[i].pass_ms);
		assert_ok(leases_leave(node, "db", NULL, wall(), now()));
		drain_output();
		assert_int_equal(last_event.kind, LEASES_GIVEN);
		assert_int_equal(peer_id_eq(&last_event.peer, &ids[3]), rows[i].gets_it);
		(void)tear_down(state);
		(void)set_up(state);
	}
}

static void a_drained_node_takes_nothing_and_ends_what_it_holds(void **state)
{
	uint64_t token;

	(void)state;
	want(TERM, false);
	SAY(1, .vote = LEASE_YES);
	SAY(2, .vote = LEASE_YES);
	token = ask[1].token;
	leases_drain(node, true, wall(), now());
	drain_output();
	assert_true(ask[1].what == LEASE_GIVE && ask[1].token == token);

	(void)tear_down(state);
	(void)set_up(state);
	held();
	pass(USABLE_MS - MARGIN);
	assert_int_equal(view().state, LEASES_ENDING);
	leases_drain(node, true, wall(), now());
	drain_output();
	assert_int_equal(view().state, LEASES_ENDING); /* until the client releases it */
	assert_int_equal(ask[1].what, LEASE_TAKE);

	(void)tear_down(state);
	(void)set_up(state);
	assert_ok(leases_take(node, "db", &(struct leases_want){.term_ms = TERM, .token = token}, wall(), now()));
	leases_drain(node, true, wall(), now());
	drain_output();
	assert_true(ask[1].what == LEASE_TAKE && ask[1].token == token); /* an earlier run held it */
}

static void a_voter_that_connects_again_is_asked_at_once(void **state)
{
	(void)state;
	held();
	leases_met(node, &ids[2], wall(), now());
	drain_output();
	assert_true(id[2] && ask[2].what == LEASE_TAKE);
	assert_false(id[1]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_lease_ends_before_its_promises_expire),
		TEST(after_a_clock_step_it_asks_whether_it_is_superseded),
		TEST(a_renewal_extends_the_lease),
		TEST(promises_survive_a_membership_change),
		TEST(a_refusing_voter_is_asked_again_when_its_promise_expires),
		TEST(a_release_returns_the_promises),
		TEST(a_release_just_before_the_margin_is_also_a_loss),
		TEST(a_released_lease_goes_to_a_remaining_waiter),
		TEST(a_drained_node_takes_nothing_and_ends_what_it_holds),
		TEST(a_voter_that_connects_again_is_asked_at_once),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
