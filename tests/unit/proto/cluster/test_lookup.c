/* SPDX-License-Identifier: Apache-2.0 */
/* The search for members that cannot be reached: requests to other members, the DHT, and bootstrap addresses. */
#include "tests/lib/core_rig.h"

#define ROUND_MS 1300 /* the first round of lookups is over by then */
#define SEED     "/ip4/10.0.0.1/tcp/4100"

static struct rig r;

static int tear_down(void **state)
{
	(void)state;
	rig_end(&r);
	return 0;
}

static void connect_member(uint64_t conn, uint8_t who, unsigned speaks)
{
	assert_int_equal(rig_up_from(&r, conn, who, "/ip4/10.0.0.7/tcp/4200"), CORE_MEMBER);
	core_protocols(r.c, conn, speaks, r.wall, r.now);
}

/* Advances the time while all connections answer pings, and then collects the decisions. */
static void pass_time(int64_t ms)
{
	rig_pass_responding(&r, ms, 3);
	rig_look(&r);
}

static void receive_hint(uint64_t conn, uint8_t about, const char *address)
{
	struct peer_id id = person_id(about);
	struct maddr a = rig_maddr(address);

	core_hint(r.c, conn, &id, &a, r.wall, r.now);
}

static void add_seed(void)
{
	struct maddr a = rig_maddr(SEED);

	core_addrs(r.c, NULL, &a, 1, CORE_ADDR_CONFIG, r.wall, r.now);
}

static bool is_searching(void)
{
	struct core_view v;

	core_view(r.c, r.wall, r.now, &v);
	return v.need_open;
}

/* ---- other members ---- */

static void a_new_connection_is_asked_at_once_for_a_lost_member(void **state)
{
	static const struct {
		unsigned speaks, records, status;
	} rows[] = {
		{CORE_SPEAKS_PEERS | CORE_SPEAKS_STATUS, 1, 0},
		{CORE_SPEAKS_PEERS, 1, 0},
		{CORE_SPEAKS_STATUS, 0, 1}, /* the Go implementation */
		{0, 0, 0},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		if (i > 0)
			rig_end(&r);
		rig_begin(&r, 3);
		connect_member(1, FRIEND, rows[i].speaks);
		rig_look(&r);
		assert_int_equal(r.said[CORE_ASK_PEERS], rows[i].records);
		assert_int_equal(r.said[CORE_ASK_STATUS], rows[i].status);
	}
}

static void a_member_with_an_untried_address_is_not_looked_up(void **state)
{
	(void)state;
	rig_begin(&r, 3);
	rig_add_address(&r, THIRD, SEED, CORE_ADDR_CONFIG);
	connect_member(1, FRIEND, CORE_SPEAKS_PEERS);
	rig_look(&r);
	assert_int_equal(r.said[CORE_ASK_PEERS], 0);
}

static void the_second_round_adds_the_status_and_the_dht(void **state)
{
	(void)state;
	rig_begin(&r, 8);
	connect_member(1, FRIEND, CORE_SPEAKS_PEERS | CORE_SPEAKS_STATUS);
	connect_member(2, THIRD, 0);
	connect_member(3, THIRD + 1, CORE_SPEAKS_PEERS);
	rig_look(&r);
	pass_time(ROUND_MS);
	assert_int_equal(r.said[CORE_ASK_PEERS], 2);
	assert_int_equal(r.said[CORE_ASK_STATUS] + r.said[CORE_FIND], 0);
	pass_time(2 * ROUND_MS);
	assert_int_equal(r.said[CORE_ASK_PEERS], 2);
	assert_int_equal(r.said[CORE_ASK_STATUS], 1);
	assert_int_equal(r.said[CORE_FIND], 2); /* of four lost members */
}

static void each_round_searches_the_dht_for_two_lost_members(void **state)
{
	struct core_decision d;
	struct core_member m;
	unsigned searches = 0;

	(void)state;
	rig_begin(&r, 5);
	connect_member(1, FRIEND, 0);
	for (unsigned s = 0; s < 3600; s++) {
		unsigned before = searches;

		rig_pass(&r, 1000);
		core_pong(r.c, 1, NS_PER_MS, r.wall, r.now);
		while (core_next(r.c, &d))
			if (d.kind == CORE_FIND) {
				assert_true(core_member_get(r.c, &d.peer, r.wall, r.now, &m) && !m.online);
				searches++;
			}
		assert_true(searches == before || searches == before + 2);
	}
	assert_in_range(searches, 20, 40); /* the backoff grows to ten minutes */
}

static void a_large_cluster_waits_longer_before_it_searches_the_dht(void **state)
{
	(void)state;
	rig_begin(&r, 130);
	connect_member(1, FRIEND, CORE_SPEAKS_PEERS);
	pass_time(20000);
	assert_int_equal(r.said[CORE_FIND], 0);
	pass_time(60000);
	assert_int_not_equal(r.said[CORE_FIND], 0);
}

/* ---- hints ---- */

static void a_hint_is_tried_with_the_ports_of_the_other_members(void **state)
{
	(void)state;
	rig_begin(&r, 3);
	connect_member(1, FRIEND, 0);
	rig_add_address(&r, FRIEND, "/ip4/10.0.0.7/tcp/4200", CORE_ADDR_IDENTIFY);
	receive_hint(1, THIRD, "/ip4/10.0.0.9/tcp/50000");
	assert_true(rig_has_address(&r, THIRD, "/ip4/10.0.0.9/tcp/4100"));
	assert_true(rig_has_address(&r, THIRD, "/ip4/10.0.0.9/tcp/4200"));
	assert_false(rig_has_address(&r, THIRD, "/ip4/10.0.0.9/tcp/50000"));
}

static void a_hint_counts_only_from_a_member_and_for_a_lost_member(void **state)
{
	(void)state;
	rig_begin(&r, 3);
	connect_member(1, FRIEND, 0);
	assert_int_equal(rig_up(&r, 2, NON_MEMBER), CORE_GUEST);
	receive_hint(2, THIRD, SEED);
	receive_hint(1, FRIEND, SEED);
	receive_hint(1, NON_MEMBER + 1, SEED);
	assert_false(rig_has_address(&r, THIRD, SEED));
	assert_false(rig_has_address(&r, FRIEND, SEED));
	assert_false(rig_has_address(&r, NON_MEMBER + 1, SEED));
}

/* ---- bootstrap addresses ---- */

static void a_node_searches_until_each_neighbour_has_a_working_connection(void **state)
{
	(void)state;
	rig_begin(&r, 0);
	assert_true(is_searching());
	rig_end(&r);
	rig_begin(&r, 3);
	connect_member(1, FRIEND, 0);
	assert_true(is_searching());
	rig_up_unproven(&r, 2, THIRD);
	assert_true(is_searching());
	core_pong(r.c, 2, NS_PER_MS, r.wall, r.now);
	assert_false(is_searching());
}

static void an_address_without_an_id_is_dialled_only_during_a_search(void **state)
{
	(void)state;
	rig_begin(&r, 2);
	connect_member(1, FRIEND, 0);
	add_seed();
	pass_time(1000);
	assert_int_equal(r.said[CORE_DIAL], 0);
	rig_end(&r);
	rig_begin(&r, 3);
	assert_int_equal(rig_up_from(&r, 1, FRIEND, SEED), CORE_MEMBER); /* accepted, so the port proves nothing */
	add_seed();
	rig_look(&r);
	assert_int_equal(r.said[CORE_DIAL], 1);
}

static void an_address_without_an_id_is_not_dialled_while_its_connection_is_open(void **state)
{
	(void)state;
	rig_begin(&r, 3);
	assert_int_equal(rig_up_dialled(&r, 1, FRIEND, SEED), CORE_MEMBER);
	add_seed();
	rig_look(&r);
	assert_int_equal(r.said[CORE_DIAL], 0);
}

static unsigned count_resolutions(int seconds)
{
	unsigned count = 0;

	for (int i = 0; i < seconds; i++) {
		pass_time(1000);
		count += r.said[CORE_RESOLVE];
	}
	return count;
}

static void names_are_retried_within_seconds_until_a_member_is_connected(void **state)
{
	(void)state;
	rig_begin(&r, 3);
	pass_time(100);
	assert_int_equal(count_resolutions(7), 3);
	assert_int_equal(count_resolutions(20), 4);
	connect_member(1, FRIEND, 0);
	assert_int_equal(count_resolutions(10), 0);
	core_conn_down(r.c, 1, CORE_DOWN_REMOTE, "remote_eof", r.wall, r.now);
	assert_int_equal(count_resolutions(7), 3);
}

int main(void)
{
#define CASE(f) cmocka_unit_test_teardown(f, tear_down)
	const struct CMUnitTest tests[] = {
		CASE(a_new_connection_is_asked_at_once_for_a_lost_member),
		CASE(a_member_with_an_untried_address_is_not_looked_up),
		CASE(the_second_round_adds_the_status_and_the_dht),
		CASE(each_round_searches_the_dht_for_two_lost_members),
		CASE(a_large_cluster_waits_longer_before_it_searches_the_dht),
		CASE(a_hint_is_tried_with_the_ports_of_the_other_members),
		CASE(a_hint_counts_only_from_a_member_and_for_a_lost_member),
		CASE(a_node_searches_until_each_neighbour_has_a_working_connection),
		CASE(names_are_retried_within_seconds_until_a_member_is_connected),
		CASE(an_address_without_an_id_is_dialled_only_during_a_search),
		CASE(an_address_without_an_id_is_not_dialled_while_its_connection_is_open),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
