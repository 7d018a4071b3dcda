/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/scheduler.h"

#include "proto/mesh/relay_state.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

#include <stdio.h>
#include <stdlib.h>

#define PEERS (CORE_DIALS_MAX + 1)
#define TCP   "/ip4/10.0.0.1/tcp/4100"
#define QUIC  "/ip4/10.0.0.1/udp/4100/quic-v1"

/* Peer 0 has a smaller ID than this node, and all others a larger one. */
static struct {
	struct peer_id id;
	struct address_book book;
	struct scheduler_peer state;
} peers[PEERS];
static struct scheduler s;
static struct scheduler_facts facts;
static struct place *remote;
static struct rng_seeded seeded;
static struct core_dial last; /* the last dial that was begun */
static mono_t retry_at;
static const wall_t wall = {1000, 0};

static struct maddr parse(const char *text)
{
	struct maddr a;

	assert_ok(maddr_parse(bytes_str(text), &a));
	return a;
}

static mono_t at_ms(int64_t ms)
{
	return mono_add_ms(t0, ms);
}

static struct maddr host(unsigned n)
{
	char text[64];

	(void)snprintf(text, sizeof(text), "/ip4/10.0.1.%u/tcp/4100", n + 1);
	return parse(text);
}

static struct addr *add_address(size_t peer, struct maddr a, enum core_addr_from from)
{
	(void)addrs_add(&peers[peer].book.addrs, &a, from, t0);
	return addrs_find(&peers[peer].book.addrs, &a);
}

/* This node is a member, and every peer is an unconnected target with the address TCP. */
static int set_up(void **state)
{
	struct peer_id self = person_id(1);
	uint8_t *key = &self.at[self.len - 1];

	(void)state;
	rng_seed(&seeded, 1);
	for (uint8_t i = 0; i < PEERS; i++) {
		*key = 2 * i;
		peers[i].id = self;
		scheduler_peer_init(&peers[i].state, &peers[i].id, &peers[i].book);
		(void)add_address(i, parse(TCP), CORE_ADDR_RECORD);
	}
	*key = 1;
	scheduler_init(&s, &self, &seeded.rng);
	facts = (struct scheduler_facts){.is_member = true, .is_target = true};
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	for (size_t i = 0; i < PEERS; i++)
		address_book_deinit(&peers[i].book);
	scheduler_deinit(&s);
	free(remote);
	remote = NULL;
	return 0;
}

/* From now on, every peer has been connected over TCP since t0, and has a QUIC address too. */
static void connect_all(void)
{
	const struct maddr tcp = parse(TCP);

	place_set(&remote, &tcp);
	facts.remote = remote;
	facts.up = t0;
	facts.is_member_conn = true;
	for (size_t i = 0; i < PEERS; i++)
		(void)add_address(i, parse(QUIC), CORE_ADDR_RECORD);
}

/* In milliseconds after t0; -1 for never. */
static int64_t ms_of(mono_t at)
{
	return mono_is_never(at) ? -1 : mono_since_ms(at, t0);
}

static int64_t plan(size_t peer)
{
	return ms_of(scheduler_plan(&s, &peers[peer].state, &facts, t0));
}

static bool keep(struct core_dial *take_dial)
{
	if (!take_dial)
		return false;
	last = *take_dial;
	free(take_dial);
	return true;
}

static bool dial(size_t peer, int64_t ms)
{
	return keep(scheduler_take_dial(&s, &peers[peer].state, &facts, at_ms(ms), &retry_at));
}

static void fail_address(struct scheduler_failure f, int64_t ms)
{
	f.addr = &last.addrs[0];
	scheduler_note_failure(&s, last.id, &f, wall, at_ms(ms));
}

static void the_smaller_id_dials_first(void **state)
{
	int64_t first = plan(1);

	(void)state;
	assert_in_range(first, 0, 49);
	assert_in_range(plan(0), 225, 375);
	assert_int_equal(plan(1), first);
	scheduler_note_loss(&s, &peers[0].state, false, t0);
	scheduler_note_loss(&s, &peers[1].state, false, t0);
	scheduler_note_loss(&s, &peers[2].state, true, t0);
	assert_in_range(plan(0), 350, 450);
	assert_in_range(plan(1), 50, 150);
	assert_in_range(plan(2), 5000, 15000);
	scheduler_wake(&peers[2].state, t0);
	assert_int_equal(plan(2), 0);
	scheduler_set_earliest(&peers[2].state, at_ms(7));
	assert_int_equal(plan(2), 7);
}

static void a_member_dials_targets_without_a_working_connection(void **state)
{
	(void)state;
	facts.is_target = false;
	assert_int_equal(plan(1), -1);
	assert_false(dial(1, 0));
	assert_int_equal(ms_of(retry_at), -1);
	facts.is_target = facts.is_self = true;
	assert_int_equal(plan(1), -1);
	facts.is_self = false;
	connect_all();
	facts.is_broken = true;
	assert_in_range(plan(1), 0, 49);
	facts.has_second = true;
	assert_int_equal(plan(1), -1);
}

static void a_non_member_dials_any_peer_until_it_has_sixteen_connections(void **state)
{
	(void)state;
	facts = (struct scheduler_facts){.open_conns = 15};
	assert_in_range(plan(0), 0, 49);
	facts.is_standalone = true;
	assert_int_equal(plan(0), -1);
	(void)add_address(0, parse(TCP), CORE_ADDR_CONFIG);
	assert_in_range(plan(0), 0, 49);
	facts.is_contact = true;
	assert_int_equal(plan(0), -1);
	facts = (struct scheduler_facts){.open_conns = 16};
	assert_int_equal(plan(0), -1);
}

static void at_most_eight_addresses_of_a_peer_are_dialled_at_once(void **state)
{
	(void)state;
	assert_true(dial(1, 0));
	assert_true(last.count == 1 && peer_id_eq(&last.peer, &peers[1].id));
	for (unsigned i = 0; i < CORE_DIAL_ADDRS_MAX; i++)
		(void)add_address(1, host(i), CORE_ADDR_RECORD);
	assert_true(dial(1, 0));
	assert_int_equal(last.count, CORE_DIAL_ADDRS_MAX - 1);
	assert_int_equal(plan(1), -1);
	assert_ptr_equal(scheduler_find_peer(&s, last.id), &peers[1].state);
	assert_int_equal(scheduler_end_dial(&s, last.id, t0), SCHEDULER_FAILED);
	assert_true(addrs_busy(&peers[1].book.addrs) == 1 && peers[1].state.dial_count == 1);
	assert_int_equal(plan(1), 1000); /* no address was tried */
	assert_int_equal(scheduler_end_dial(&s, last.id, t0), SCHEDULER_UNKNOWN_DIAL);
	assert_int_equal(scheduler_end_dial(&s, 0, t0), SCHEDULER_UNKNOWN_DIAL);
}

static void a_dial_that_connected_is_not_followed_by_a_pause(void **state)
{
	(void)state;
	scheduler_set_earliest(&peers[1].state, t0);
	assert_true(dial(1, 0));
	assert_false(scheduler_note_success(&s, last.id, &peers[1].state, &last.addrs[0], wall, t0));
	assert_int_equal(scheduler_end_dial(&s, last.id, t0), SCHEDULER_CONNECTED);
	assert_int_equal(plan(1), 0);
}

static void the_number_of_dials_is_limited(void **state)
{
	(void)state;
	for (size_t i = 0; i < CORE_DIALS_MAX; i++) {
		facts.is_overloaded = true;
		assert_int_equal(dial(i, 0), i < 4);
		facts.is_overloaded = false;
		assert_int_equal(dial(i, 0), i >= 4);
	}
	assert_false(dial(CORE_DIALS_MAX, 0));
	assert_in_range(ms_of(retry_at), 50, 150);
	assert_null(scheduler_find_peer(&s, last.id + 1));
}

static void while_a_cluster_forms_four_connections_suffice(void **state)
{
	(void)state;
	facts.is_forming = true;
	facts.member_conns = 3;
	assert_true(dial(0, 0));
	assert_false(dial(1, 0));
	assert_in_range(ms_of(retry_at), 0, 20000);
	facts.is_requested = true;
	assert_true(dial(1, 0));
	facts.is_requested = false;
	facts.member_conns = 0;
	assert_true(dial(2, 0) && dial(3, 0) && dial(4, 0));
}

static void an_upgrade_waits_for_a_settled_connection_and_an_idle_host(void **state)
{
	const struct maddr quic = parse(QUIC);

	(void)state;
	connect_all();
	assert_int_equal(plan(0), 12000);
	assert_int_equal(plan(1), 6000);
	assert_false(dial(1, 5999));
	facts.is_overloaded = true;
	assert_false(dial(1, 6000));
	assert_in_range(ms_of(retry_at), 6000, 26000);
	facts.is_overloaded = false;
	assert_true(dial(1, 6000));
	assert_true(last.count == 1 && maddr_eq(&last.addrs[0], &quic));
	assert_int_equal(plan(1), -1);
	assert_false(scheduler_note_success(&s, last.id, &peers[1].state, &quic, wall, at_ms(6000)));
	assert_int_equal(scheduler_end_dial(&s, last.id, at_ms(6000)), SCHEDULER_CONNECTED);
	assert_int_equal(plan(1), 12000); /* the success has reset the backoff */
	facts.has_second = true;
	assert_int_equal(plan(1), -1);
}

static void backups_are_dialled_on_request_at_a_limited_rate(void **state)
{
	(void)state;
	connect_all();
	assert_true(scheduler_request_backup(&s, &peers[0].state, at_ms(7000)));
	assert_false(scheduler_request_backup(&s, &peers[0].state, at_ms(8000)));
	assert_int_equal(plan(0), 7400);
	scheduler_cancel_backup(&peers[0].state);
	assert_int_equal(plan(0), 12000);
	for (size_t i = 1; i <= 17; i++) {
		assert_true(scheduler_request_backup(&s, &peers[i].state, at_ms(7000)));
		assert_int_equal(dial(i, 7000), i <= 16);
	}
	assert_int_equal(ms_of(retry_at), 7050);
	assert_true(scheduler_note_success(&s, last.id, &peers[16].state, &last.addrs[0], wall, at_ms(7000)));
	assert_false(scheduler_note_success(&s, 0, &peers[16].state, &last.addrs[0], wall, at_ms(7000)));
}

/* Dials peer 1 at `ms`, lets that fail, and returns the backoff. */
static int64_t fail_dial(struct scheduler_failure f, int64_t ms)
{
	assert_true(dial(1, ms));
	fail_address(f, ms);
	assert_int_equal(scheduler_end_dial(&s, last.id, at_ms(ms)), SCHEDULER_FAILED);
	assert_false(dial(1, ms));
	return ms_of(retry_at) - ms;
}

static void an_awaited_relay_has_a_short_backoff(void **state)
{
	struct scheduler_failure f = {.err = P2P_ERR_REFUSED, .is_awaited_relay = true};
	const struct addr *a = peers[1].book.addrs.list[0];

	(void)state;
	assert_in_range(fail_dial(f, 0), 1000, 1250);
	assert_in_range(fail_dial(f, 800000), RELAYS_BACKOFF_MS_MAX * 3 / 4, RELAYS_BACKOFF_MS_MAX * 5 / 4);
	assert_int_equal(a->recent_failures, 2);
	f = (struct scheduler_failure){.err = P2P_ERR_REFUSED, .is_connected = true};
	assert_in_range(fail_dial(f, 1600000), 150000, 250000);
	assert_int_equal(a->recent_failures, 0);
}

static void an_address_at_which_another_peer_answers_is_dropped(void **state)
{
	(void)state;
	assert_true(dial(1, 0));
	fail_address((struct scheduler_failure){.err = P2P_ERR_MISMATCH}, 0);
	fail_address((struct scheduler_failure){.err = P2P_ERR_TIMEOUT}, 0); /* it is unknown now */
	assert_int_equal(peers[1].book.addrs.count, 0);
	assert_true(s.mismatch.addr && peer_id_eq(&s.mismatch.expected, &peers[1].id));
	assert_int_equal(plan(1), -1);
}

static void only_new_unauthenticated_addresses_use_up_the_rate(void **state)
{
	const struct maddr known = parse(TCP), fresh = parse(QUIC);

	(void)state;
	assert_false(scheduler_allow_unauthenticated(&s, &peers[0].state, &known, t0));
	for (size_t i = 0; i <= CORE_LOOSE_BURST; i++)
		assert_int_equal(
			scheduler_allow_unauthenticated(&s, &peers[i].state, &fresh, t0), i < CORE_LOOSE_BURST);
}

static void only_configured_addresses_are_withdrawn(void **state)
{
	const struct maddr a = parse(TCP);

	(void)state;
	assert_false(scheduler_withdraw_address(&s, NULL, &a));
	assert_false(scheduler_withdraw_address(&s, &peers[1].state, &a));
	scheduler_add_seed(&s, &a, CORE_ADDR_DNS, t0);
	scheduler_drop_configured_seeds(&s);
	assert_true(scheduler_withdraw_address(&s, NULL, &a));
	assert_int_equal(s.seeds.count, 0);
	(void)add_address(1, a, CORE_ADDR_CONFIG);
	assert_true(scheduler_withdraw_address(&s, &peers[1].state, &a));
}

static bool dial_seed(int64_t ms)
{
	return keep(scheduler_take_seed(&s, false, at_ms(ms)));
}

static void withdraw_during_last_dial(struct scheduler_peer *p, const struct maddr *a)
{
	const struct scheduler_failure failure = {.addr = a, .err = P2P_ERR_TIMEOUT};

	assert_true(scheduler_withdraw_address(&s, p, a));
	scheduler_note_failure(&s, last.id, &failure, WALL_ZERO, t0);
	assert_int_equal(scheduler_end_dial(&s, last.id, t0), SCHEDULER_FAILED);
	assert_int_equal(s.dial_count, 0);
}

static void an_address_is_withdrawn_while_it_is_dialled(void **state)
{
	const struct maddr a = parse(TCP);

	(void)state;
	(void)add_address(1, a, CORE_ADDR_CONFIG);
	assert_true(dial(1, 0));
	withdraw_during_last_dial(&peers[1].state, &a);
	assert_null(addrs_find(&peers[1].state.book->addrs, &a));

	scheduler_add_seed(&s, &a, CORE_ADDR_DNS, t0);
	assert_true(dial_seed(0));
	withdraw_during_last_dial(NULL, &a);
	assert_false(dial_seed(ADDR_REST_MS_MAX));
}

static void eight_seeds_are_dialled_at_once(void **state)
{
	(void)state;
	for (unsigned i = 0; i < 9; i++) {
		const struct maddr a = host(i);

		scheduler_add_seed(&s, &a, CORE_ADDR_CONFIG, t0);
		assert_int_equal(dial_seed(0), i < 8);
	}
	assert_true(last.count == 1 && peer_id_is_none(&last.peer) && !scheduler_find_peer(&s, last.id));
	assert_int_equal(ms_of(scheduler_plan_seeds(&s, t0)), 100);
}

static void a_seed_pauses_after_every_result_but_a_connection(void **state)
{
	const struct maddr a = parse(TCP);

	(void)state;
	scheduler_add_seed(&s, &a, CORE_ADDR_CONFIG, t0);
	assert_true(dial_seed(0));
	(void)scheduler_end_dial(&s, last.id, t0);
	assert_int_equal(ms_of(scheduler_plan_seeds(&s, t0)), 1000);
	assert_true(dial_seed(1000));
	scheduler_note_self(&s, last.id, wall, at_ms(1000));
	(void)scheduler_end_dial(&s, last.id, at_ms(1000));
	assert_true(dial_seed(3000));
	fail_address((struct scheduler_failure){.err = P2P_ERR_MISMATCH}, 3000);
	(void)scheduler_end_dial(&s, last.id, at_ms(3000));
	assert_int_equal(addrs_find(&s.seeds, &a)->failures, 2);
	assert_true(dial_seed(5000));
	(void)scheduler_note_success(&s, last.id, &peers[1].state, &a, wall, at_ms(5000));
	assert_int_equal(scheduler_end_dial(&s, last.id, at_ms(5000)), SCHEDULER_CONNECTED);
	assert_int_equal(addrs_find(&s.seeds, &a)->failures, 0);
	assert_int_equal(ms_of(scheduler_plan_seeds(&s, at_ms(5000))), 5100);
	scheduler_postpone_seed(&s, &a, at_ms(5000));
	assert_int_equal(ms_of(scheduler_plan_seeds(&s, at_ms(5000))), 5000 + SCHEDULER_SEARCH_MS);
}

static void names_are_resolved_once_and_then_only_while_searching(void **state)
{
	(void)state;
	assert_true(scheduler_take_resolve(&s, false, t0, &retry_at));
	assert_in_range(ms_of(retry_at), 540000, 660000);
	assert_false(scheduler_take_resolve(&s, false, t0, &retry_at));
	assert_true(scheduler_take_resolve(&s, true, t0, &retry_at));
	assert_in_range(ms_of(retry_at), 54000, 66000);
	scheduler_force_resolve(&s);
	assert_true(scheduler_take_resolve(&s, false, t0, &retry_at));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

static void a_failure_before_the_last_connection_does_not_lengthen_the_backoff(void **state)
{
	const struct scheduler_failure f = {.err = P2P_ERR_REFUSED};

	(void)state;
	(void)fail_dial(f, 0);
	addrs_clear_recent_failures(&peers[1].book.addrs);
	assert_in_range(fail_dial(f, 86400000), 1000, 1250);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(the_smaller_id_dials_first),
		TEST(a_member_dials_targets_without_a_working_connection),
		TEST(a_non_member_dials_any_peer_until_it_has_sixteen_connections),
		TEST(at_most_eight_addresses_of_a_peer_are_dialled_at_once),
		TEST(a_dial_that_connected_is_not_followed_by_a_pause),
		TEST(the_number_of_dials_is_limited),
		TEST(while_a_cluster_forms_four_connections_suffice),
		TEST(an_upgrade_waits_for_a_settled_connection_and_an_idle_host),
		TEST(backups_are_dialled_on_request_at_a_limited_rate),
		TEST(an_awaited_relay_has_a_short_backoff),
		TEST(an_address_at_which_another_peer_answers_is_dropped),
		TEST(only_new_unauthenticated_addresses_use_up_the_rate),
		TEST(only_configured_addresses_are_withdrawn),
		TEST(an_address_is_withdrawn_while_it_is_dialled),
		TEST(eight_seeds_are_dialled_at_once),
		TEST(a_seed_pauses_after_every_result_but_a_connection),
		TEST(names_are_resolved_once_and_then_only_while_searching),
		TEST(a_failure_before_the_last_connection_does_not_lengthen_the_backoff),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
