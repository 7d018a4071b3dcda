/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/p2ptest.h"

#include "proto/libp2p/dialable.h"

#define MINUTE_MS 60000

static struct peer_id nth(unsigned i)
{
	struct peer_id id = {.len = 34, .at = {0x12, 0x20, (uint8_t)(i + 1)}};

	return id;
}

static struct maddr addr_of(unsigned i)
{
	struct maddr_ip ip = {.family = 4, .ip = {8, 8, 8, 8}, .port = (uint16_t)(4100 + i)};
	struct maddr a;

	maddr_from_ip_tcp(&ip, &a);
	return a;
}

/* A node with its addresses, the members that it can ask, and their results. */
struct world {
	struct dialable d;
	struct maddr addrs[8];
	struct peer_id peers[4];
	size_t addr_count, peer_count;
	bool is_open[8]; /* indexed by address */
	bool is_mute;    /* all results are inconclusive */
	mono_t now;
	unsigned asked, asked_of[4];
	int64_t closest_ms; /* shortest interval between requests to one member */
	mono_t last[4];
};

static void world_init(struct world *w, size_t addrs, size_t peers)
{
	*w = (struct world){.addr_count = addrs, .peer_count = peers, .now = t0, .closest_ms = INT64_MAX};
	for (unsigned i = 0; i < addrs; i++)
		w->addrs[i] = addr_of(i);
	for (unsigned i = 0; i < peers; i++)
		w->peers[i] = nth(i);
	dialable_set(&w->d, w->addrs, addrs, t0);
}

/* Advances the time by `ms` and performs every request that becomes due. */
static void run(struct world *w, int64_t ms)
{
	mono_t end = mono_add_ms(w->now, ms);

	for (;;) {
		mono_t next = dialable_deadline(&w->d, w->peers, w->peer_count, w->now);
		size_t a, p;

		if (!mono_reached(next, end))
			break;
		w->now = next;
		assert_true(dialable_next(&w->d, w->peers, w->peer_count, w->now, &a, &p));
		if (w->asked_of[p] && mono_since_ms(w->now, w->last[p]) < w->closest_ms)
			w->closest_ms = mono_since_ms(w->now, w->last[p]);
		w->last[p] = w->now;
		dialable_mark_pending(&w->d, a, &w->peers[p], w->now);
		w->asked++;
		w->asked_of[p]++;
		assert_true(dialable_record_result(&w->d, &w->addrs[a], &w->peers[p],
			w->is_mute ? AUTONAT_INCONCLUSIVE : w->is_open[a] ? AUTONAT_REACHED : AUTONAT_NOT_REACHED, WALL_ZERO, w->now));
	}
	w->now = end;
}

static void a_reached_address_is_public_and_rechecked_hourly(void **state)
{
	static struct world w;

	(void)state;
	world_init(&w, 2, 3);
	w.is_open[0] = w.is_open[1] = true;
	assert_int_equal(dialable_get_state(&w.d), REACH_UNKNOWN);
	run(&w, 30000);
	assert_int_equal(dialable_get_state(&w.d), REACH_PUBLIC);
	assert_int_equal(w.asked, 2);
	run(&w, 24 * 60 * MINUTE_MS);
	assert_in_range(w.asked, 2 * 24, 2 * 25); /* one per address and hour */
}

static void three_failures_from_different_members_make_it_private(void **state)
{
	static struct world w;

	(void)state;
	world_init(&w, 1, 3);
	run(&w, DIALABLE_FIRST_MS + DIALABLE_RETRY_MS);
	assert_int_equal(w.asked, 2);
	assert_int_equal(dialable_get_state(&w.d), REACH_UNKNOWN);
	run(&w, DIALABLE_RETRY_MS);
	assert_int_equal(dialable_get_state(&w.d), REACH_PRIVATE);
	assert_true(w.asked_of[0] == 1 && w.asked_of[1] == 1 && w.asked_of[2] == 1);
}

static void a_single_member_is_asked_three_times(void **state)
{
	static struct world w;

	(void)state;
	world_init(&w, 4, 1);
	run(&w, 2 * MINUTE_MS);
	assert_int_equal(dialable_get_state(&w.d), REACH_PRIVATE);
	assert_int_equal(w.asked, 12);
	assert_true(w.closest_ms >= DIALABLE_PEER_GAP_MS);
}

static void one_public_address_makes_the_node_public(void **state)
{
	static struct world w;

	(void)state;
	world_init(&w, 3, 3);
	w.is_open[1] = true;
	run(&w, 2 * MINUTE_MS);
	assert_int_equal(w.d.at[0].state, REACH_PRIVATE);
	assert_int_equal(w.d.at[1].state, REACH_PUBLIC);
	assert_int_equal(dialable_get_state(&w.d), REACH_PUBLIC);
}

static void a_change_is_detected_but_one_failure_is_tolerated(void **state)
{
	static struct world w;
	struct peer_id one = nth(0);

	(void)state;
	world_init(&w, 1, 3);
	w.is_open[0] = true;
	run(&w, MINUTE_MS);
	assert_true(dialable_record_result(&w.d, &w.addrs[0], &one, AUTONAT_NOT_REACHED, WALL_ZERO, w.now));
	assert_int_equal(dialable_get_state(&w.d), REACH_PUBLIC);
	run(&w, MINUTE_MS); /* other members are asked promptly */
	assert_int_equal(dialable_get_state(&w.d), REACH_PUBLIC);
	w.is_open[0] = false;
	run(&w, 61 * MINUTE_MS);
	assert_int_equal(dialable_get_state(&w.d), REACH_PRIVATE);
	w.is_open[0] = true;
	run(&w, 16 * MINUTE_MS);
	assert_int_equal(dialable_get_state(&w.d), REACH_PUBLIC);
}

static void an_inbound_connection_proves_reachability_without_a_request(void **state)
{
	static struct world w;
	struct peer_id prober = nth(77);
	struct maddr other = addr_of(70);

	(void)state;
	world_init(&w, 1, 3);
	assert_true(dialable_record_result(&w.d, &w.addrs[0], &prober, AUTONAT_REACHED, WALL_ZERO, w.now));
	assert_false(dialable_record_result(&w.d, &other, &prober, AUTONAT_REACHED, WALL_ZERO, w.now));
	assert_int_equal(dialable_get_state(&w.d), REACH_PUBLIC);
	assert_true(peer_id_eq(&dialable_newest(&w.d.at[0])->by, &prober));
	run(&w, 59 * MINUTE_MS);
	assert_int_equal(w.asked, 0);
}

static void inconclusive_results_change_nothing_and_back_off(void **state)
{
	static struct world w;

	(void)state;
	world_init(&w, 1, 3);
	w.is_mute = true;
	run(&w, 60 * MINUTE_MS);
	assert_int_equal(dialable_get_state(&w.d), REACH_UNKNOWN);
	assert_null(dialable_newest(&w.d.at[0]));
	assert_in_range(w.asked, DIALABLE_REFUSALS, DIALABLE_REFUSALS + 6); /* one every ten minutes */
}

static void remaining_addresses_keep_their_state(void **state)
{
	static struct world w;

	(void)state;
	world_init(&w, 2, 3);
	w.is_open[0] = true;
	run(&w, MINUTE_MS);
	dialable_set(&w.d, &w.addrs[0], 1, w.now);
	assert_int_equal(dialable_get_state(&w.d), REACH_PUBLIC);
	dialable_set(&w.d, &w.addrs[1], 1, w.now);
	assert_int_equal(dialable_get_state(&w.d), REACH_UNKNOWN);
	dialable_set(&w.d, NULL, 0, w.now);
	assert_int_equal(dialable_get_state(&w.d), REACH_UNKNOWN);
	assert_true(mono_is_never(dialable_deadline(&w.d, w.peers, 3, w.now)));
}

static void concurrent_requests_cover_different_addresses(void **state)
{
	static struct world w;
	size_t a, p, count = 0;
	bool was_asked[8] = {false};

	(void)state;
	world_init(&w, 8, 4);
	w.now = mono_add_ms(t0, DIALABLE_FIRST_MS);
	while (dialable_next(&w.d, w.peers, 4, w.now, &a, &p)) {
		assert_false(was_asked[a]);
		was_asked[a] = true;
		dialable_mark_pending(&w.d, a, &w.peers[p], w.now);
		assert_true(++count <= DIALABLE_AT_ONCE);
	}
	assert_int_equal(count, DIALABLE_AT_ONCE);
	assert_true(mono_is_never(dialable_deadline(&w.d, w.peers, 4, w.now)));
}

static void no_request_is_made_without_peers(void **state)
{
	static struct world w;

	(void)state;
	world_init(&w, 2, 0);
	run(&w, 600 * MINUTE_MS);
	assert_int_equal(w.asked, 0);
	assert_true(mono_is_never(dialable_deadline(&w.d, w.peers, 0, w.now)));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_reached_address_is_public_and_rechecked_hourly),
		cmocka_unit_test(three_failures_from_different_members_make_it_private),
		cmocka_unit_test(a_single_member_is_asked_three_times),
		cmocka_unit_test(one_public_address_makes_the_node_public),
		cmocka_unit_test(a_change_is_detected_but_one_failure_is_tolerated),
		cmocka_unit_test(an_inbound_connection_proves_reachability_without_a_request),
		cmocka_unit_test(inconclusive_results_change_nothing_and_back_off),
		cmocka_unit_test(remaining_addresses_keep_their_state),
		cmocka_unit_test(concurrent_requests_cover_different_addresses),
		cmocka_unit_test(no_request_is_made_without_peers),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
