/* SPDX-License-Identifier: Apache-2.0 */
/* One node of a cluster without a full mesh: its neighbours, connections on demand, and isolation. */
#include "proto/cluster/core_parts.h"
#include "tests/lib/core_rig.h"

#define MEMBERS    16
#define DEGREE     4
#define FORMING_MS 30000
#define REMOTE     "/ip4/192.0.2.7/tcp/4100" /* of the open connections */
#define ADDRESS    "/ip4/10.0.0.9/tcp/4100"  /* for new dials */
#define SPEAKS     (CORE_SPEAKS_PULL | CORE_SPEAKS_PEERS | CORE_SPEAKS_BEAT_SYNC)

/* A member's connection has the member's number. */
static uint8_t neighbours[MEMBERS], distant[MEMBERS];
static size_t neighbour_count, distant_count;
static struct rig r;

static int tear_down(void **state)
{
	(void)state;
	rig_end(&r);
	return 0;
}

static void set_full_limit(unsigned members)
{
	struct core_opts o = rig_opts(&r);

	o.mesh_full_limit = members;
	o.mesh_degree = DEGREE;
	core_configure(r.c, &o, r.wall, r.now);
}

static bool is_target(uint8_t who)
{
	struct peer_id id = person_id(who);

	return peer_find(r.c, &id)->target.is_wanted;
}

static int set_up(void **state)
{
	(void)state;
	rig_begin(&r, MEMBERS);
	set_full_limit(MEMBERS - 1);
	neighbour_count = distant_count = 0;
	for (uint8_t who = FRIEND; who < SELF + MEMBERS; who++)
		if (is_target(who))
			neighbours[neighbour_count++] = who;
		else
			distant[distant_count++] = who;
	return 0;
}

/* Advances the time while all connections answer pings. */
static void pass_time(int64_t ms)
{
	rig_pass_responding(&r, ms, SELF + MEMBERS);
}

static void connect_member(uint8_t who, enum conn_side side, unsigned speaks)
{
	struct buf beat = BUF_INIT;

	assert_int_equal(
		side == CONN_DIALER ? rig_up_dialled(&r, who, who, REMOTE) : rig_up(&r, who, who), CORE_MEMBER);
	core_protocols(r.c, who, speaks, r.wall, r.now);
	assert_int_equal(core_heartbeat_in(r.c, who, rig_beat(&beat, who, r.wall), r.wall, r.now), HEARTBEAT_OK);
	buf_deinit(&beat);
}

static void connect_neighbours(void)
{
	for (size_t i = 0; i < neighbour_count; i++)
		connect_member(neighbours[i], CONN_DIALER, SPEAKS);
}

/* Afterwards, only its heartbeat shows that the member is online. */
static void visit(uint8_t who)
{
	connect_member(who, CONN_LISTENER, SPEAKS);
	core_conn_down(r.c, who, CORE_DOWN_REMOTE, "remote_idle", r.wall, r.now);
}

static void request_conn(uint8_t who)
{
	struct peer_id id = person_id(who);

	core_request_conn(r.c, &id, r.now);
}

static bool is_dialable(uint8_t who)
{
	struct peer_id id = person_id(who);

	return core_is_dialable(r.c, &id);
}

/* Returns the number of the dial that the core starts within a second, or 0. */
static uint64_t await_dial(void)
{
	struct core_decision d;
	uint64_t dial = 0;

	pass_time(1000);
	while (core_next(r.c, &d))
		if (d.kind == CORE_DIAL)
			dial = d.u.dial->id;
	return dial;
}

/* ---- selection ---- */

static void a_full_mesh_ignores_the_degree(void **state)
{
	(void)state;
	assert_int_equal(neighbour_count, DEGREE);
	set_full_limit(MEMBERS);
	for (uint8_t who = FRIEND; who < SELF + MEMBERS; who++)
		assert_true(is_target(who));
}

static void non_members_do_not_displace_neighbours(void **state)
{
	(void)state;
	for (uint8_t who = NON_MEMBER; who < NON_MEMBER + 100; who++)
		rig_add_address(&r, who, ADDRESS, CORE_ADDR_CONFIG);
	set_full_limit(MEMBERS - 2);
	for (size_t i = 0; i < neighbour_count; i++)
		assert_true(is_target(neighbours[i]));
}

static void the_cluster_is_forming_until_seven_of_eight_members_are_online(void **state)
{
	(void)state;
	for (unsigned online = 1; online < MEMBERS / 8 * 7; online++) {
		assert_true(core_is_forming(r.c, r.now));
		connect_member((uint8_t)(SELF + online), CONN_LISTENER, SPEAKS);
	}
	assert_false(core_is_forming(r.c, r.now));
}

static void missing_members_are_expected_for_half_a_minute(void **state)
{
	(void)state;
	assert_true(core_is_forming(r.c, mono_add_ms(r.now, FORMING_MS - 1)));
	assert_false(core_is_forming(r.c, mono_add_ms(r.now, FORMING_MS)));
	set_full_limit(MEMBERS);
	assert_false(core_is_forming(r.c, r.now));
}

static void missing_peer_records_are_requested_with_the_regular_pull(void **state)
{
	(void)state;
	connect_neighbours();
	pass_time(FORMING_MS);
	visit(distant[0]);
	rig_look(&r);
	core_sync_now(r.c, r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.said[CORE_ASK_PEERS], 1);
}

static void the_exclusion_of_a_neighbour_outlasts_its_connection(void **state)
{
	uint8_t who = neighbours[0];

	(void)state;
	connect_member(who, CONN_LISTENER, SPEAKS);
	core_sync_now(r.c, r.wall, r.now);
	rig_look(&r);
	core_pull_done(r.c, who, BYTES_NONE, P2P_ERR_UNSUPPORTED, r.wall, r.now);
	pass_time(2000);
	assert_false(rig_member(&r, who).online);
	core_conn_down(r.c, who, CORE_DOWN_REMOTE, "remote_close", r.wall, r.now);
	assert_int_equal(rig_up(&r, 1, who), CORE_MEMBER);
	assert_false(rig_member(&r, who).online);
}

/* ---- connections on demand ---- */

static void a_distant_member_is_dialled_only_on_request(void **state)
{
	(void)state;
	connect_neighbours();
	rig_add_address(&r, distant[0], ADDRESS, CORE_ADDR_CONFIG);
	assert_int_equal(await_dial(), 0);
	request_conn(distant[0]);
	assert_int_not_equal(await_dial(), 0);
}

static void a_request_for_a_non_member_or_for_this_node_is_ignored(void **state)
{
	(void)state;
	request_conn(NON_MEMBER);
	rig_add_address(&r, NON_MEMBER, ADDRESS, CORE_ADDR_CONFIG);
	request_conn(NON_MEMBER);
	request_conn(SELF);
	assert_false(is_target(NON_MEMBER));
	assert_false(is_target(SELF));
}

static void a_request_for_an_unreachable_neighbour_starts_a_lookup(void **state)
{
	(void)state;
	for (size_t i = 1; i < neighbour_count; i++)
		connect_member(neighbours[i], CONN_DIALER, SPEAKS);
	rig_look(&r);
	pass_time(20000);
	rig_look(&r);
	assert_int_equal(r.said[CORE_ASK_PEERS], 0); /* the other neighbours suffice */
	request_conn(neighbours[0]);
	pass_time(1300);
	rig_look(&r);
	assert_int_equal(r.said[CORE_ASK_PEERS], 2);
}

static void an_online_member_is_dialable_until_it_is_connected_and_identified(void **state)
{
	uint8_t who = distant[0];

	(void)state;
	assert_false(is_dialable(NON_MEMBER));
	assert_false(is_dialable(who));
	visit(who);
	assert_true(is_dialable(who));
	assert_int_equal(rig_up_dialled(&r, 1, who, REMOTE), CORE_MEMBER);
	assert_true(is_dialable(who));
	core_protocols(r.c, 1, SPEAKS, r.wall, r.now);
	assert_false(is_dialable(who));
}

static void a_member_is_not_dialable_after_a_failed_dial(void **state)
{
	uint8_t who = distant[0];
	struct maddr address = rig_maddr(ADDRESS);
	uint64_t dial;

	(void)state;
	rig_add_address(&r, who, ADDRESS, CORE_ADDR_CONFIG);
	connect_neighbours();
	visit(who);
	request_conn(who);
	dial = await_dial();
	core_dial_failed(r.c, dial, &address, P2P_ERR_TIMEOUT, CORE_AT_CONNECT, r.wall, r.now);
	assert_true(is_dialable(who)); /* the dial may have other addresses */
	core_dial_done(r.c, dial, r.wall, r.now);
	assert_false(is_dialable(who));
}

static void only_the_dialling_end_closes_an_idle_connection_to_a_distant_member(void **state)
{
	const uint8_t idle = distant[0], kept[] = {distant[1], distant[2], neighbours[0]};

	(void)state;
	connect_neighbours();
	connect_member(idle, CONN_DIALER, SPEAKS);
	connect_member(kept[0], CONN_LISTENER, SPEAKS);
	connect_member(kept[1], CONN_DIALER, SPEAKS & ~CORE_SPEAKS_BEAT_SYNC); /* an older release */
	pass_time(CORE_IDLE_MS - 1);
	core_conn_idle(r.c, idle, r.wall, r.now);
	assert_int_equal(core_conn_class(r.c, idle), CORE_MEMBER);
	pass_time(1);
	for (uint64_t conn = 1; conn < SELF + MEMBERS; conn++)
		core_conn_idle(r.c, conn, r.wall, r.now);
	assert_int_equal(core_conn_class(r.c, idle), CORE_REFUSED);
	assert_true(rig_member(&r, idle).online);
	for (size_t i = 0; i < sizeof(kept); i++)
		assert_int_equal(core_conn_class(r.c, kept[i]), CORE_MEMBER);
}

static void a_close_of_an_idle_connection_is_no_suspicion(void **state)
{
	(void)state;
	connect_neighbours();
	pass_time(1000);
	rig_look(&r);
	visit(distant[0]);
	pass_time(10000);
	assert_true(rig_member(&r, distant[0]).online);
}

/* ---- isolation ---- */

static void lose_neighbour(size_t i)
{
	core_conn_down(r.c, neighbours[i], CORE_DOWN_ERROR, "transport_failed", r.wall, r.now);
	pass_time(100);
}

static void a_node_that_loses_three_of_four_neighbours_stops_counting_distant_members(void **state)
{
	(void)state;
	connect_neighbours();
	visit(distant[0]);
	lose_neighbour(0);
	lose_neighbour(1);
	assert_true(rig_member(&r, distant[0]).online);
	lose_neighbour(2);
	assert_false(rig_member(&r, distant[0]).online);
}

static void isolation_ends_with_three_connections_for_each_lost_one(void **state)
{
	(void)state;
	connect_member(neighbours[0], CONN_DIALER, SPEAKS);
	visit(distant[0]);
	lose_neighbour(0);
	for (size_t i = 1; i <= 3; i++) {
		assert_false(rig_member(&r, distant[0]).online);
		connect_member(neighbours[i], CONN_DIALER, SPEAKS);
		pass_time(300);
	}
	assert_true(rig_member(&r, distant[0]).online);
}

int main(void)
{
#define CASE(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		CASE(a_full_mesh_ignores_the_degree),
		CASE(non_members_do_not_displace_neighbours),
		CASE(the_cluster_is_forming_until_seven_of_eight_members_are_online),
		CASE(missing_members_are_expected_for_half_a_minute),
		CASE(missing_peer_records_are_requested_with_the_regular_pull),
		CASE(the_exclusion_of_a_neighbour_outlasts_its_connection),
		CASE(a_distant_member_is_dialled_only_on_request),
		CASE(a_request_for_a_non_member_or_for_this_node_is_ignored),
		CASE(a_request_for_an_unreachable_neighbour_starts_a_lookup),
		CASE(an_online_member_is_dialable_until_it_is_connected_and_identified),
		CASE(a_member_is_not_dialable_after_a_failed_dial),
		CASE(only_the_dialling_end_closes_an_idle_connection_to_a_distant_member),
		CASE(a_close_of_an_idle_connection_is_no_suspicion),
		CASE(a_node_that_loses_three_of_four_neighbours_stops_counting_distant_members),
		CASE(isolation_ends_with_three_connections_for_each_lost_one),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
