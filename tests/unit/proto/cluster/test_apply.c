/* SPDX-License-Identifier: Apache-2.0 */
/* What a new snapshot does to the connections that are already open. */
#include "proto/p2pos/member_list.h"
#include "tests/lib/core_rig.h"

#define QUIET_MS 2000 /* half of dead_after */
#define SPEAKS   (CORE_SPEAKS_HEARTBEAT | CORE_SPEAKS_PEERS)

static struct rig r;

static int tear_down(void **state)
{
	(void)state;
	rig_end(&r);
	return 0;
}

static void apply_snapshot(unsigned members)
{
	struct snapshot s = snapshot_of("2026-06-01T12:30:00Z", members);

	assert_int_equal(rig_push(&r, 0, &s), SNAPSHOT_OK);
	snapshot_deinit(&s);
}

static void connect_peer(uint64_t conn, uint8_t who)
{
	(void)rig_up(&r, conn, who);
	core_protocols(r.c, conn, SPEAKS, r.wall, r.now);
}

static void set_name(void)
{
	core_set_metadata(r.c, &(struct metadata){.name = BYTES_LIT("web1")}, r.wall, r.now);
	rig_pass(&r, 1000);
}

static void a_joining_node_counts_a_quiet_connection_only_after_a_pong(void **state)
{
	(void)state;
	rig_begin(&r, 0);
	connect_peer(1, FRIEND);
	rig_pass(&r, 1);
	connect_peer(2, THIRD);
	rig_pass(&r, QUIET_MS - 1);
	apply_snapshot(3);
	assert_false(rig_member(&r, FRIEND).online);
	assert_true(rig_member(&r, THIRD).online);
	rig_pass(&r, 10);
	core_pong(r.c, 1, NS_PER_MS, r.wall, r.now);
	assert_true(rig_member(&r, FRIEND).online);
}

static void a_member_counts_an_added_guest_from_its_last_data(void **state)
{
	(void)state;
	rig_begin(&r, 2);
	connect_peer(1, THIRD);
	rig_pass(&r, QUIET_MS);
	apply_snapshot(3);
	assert_true(rig_member(&r, THIRD).online);
}

static void a_joining_node_sends_its_metadata_once_to_each_connected_member(void **state)
{
	(void)state;
	rig_begin(&r, 0);
	set_name();
	connect_peer(1, FRIEND);
	rig_look(&r);
	apply_snapshot(3);
	assert_int_equal(r.said[CORE_SEND_HEARTBEAT], 1);
	assert_int_equal(r.said[CORE_SEND_METADATA], 1);
}

static void a_member_sends_its_metadata_only_to_the_added_member(void **state)
{
	(void)state;
	rig_begin(&r, 2);
	set_name();
	connect_peer(1, FRIEND);
	connect_peer(2, THIRD);
	rig_look(&r);
	apply_snapshot(3);
	assert_int_equal(r.said[CORE_SEND_METADATA], 1);
}

static void a_non_voting_node_repeats_no_metadata_that_a_voter_has_acknowledged(void **state)
{
	const struct bytes response = BYTES_LIT("{\"records\":[],\"cards\":[],\"held\":\"0\"}");
	struct snapshot all = snapshot_of("2026-06-01T12:00:00Z", 3), s;
	const struct key_pair admin = person(GOLDEN_ADMIN_SEED);
	struct member_list l = {0};

	(void)state;
	for (uint8_t who = SELF; who <= THIRD; who++) {
		const struct peer_id id = person_id(who);

		assert_ok(member_list_add(&l, &id));
		(void)member_list_set_voting(&l, &id, who != SELF);
	}
	assert_ok(snapshot_build(&s, "prod", at("2026-06-01T12:30:00Z"), &l, &all.proof, &admin, NULL));
	rig_begin(&r, 0);
	core_set_metadata(r.c, &(struct metadata){.name = BYTES_LIT("web0")}, r.wall, r.now);
	connect_peer(1, FRIEND);
	connect_peer(2, THIRD);
	assert_int_equal(rig_push(&r, 0, &s), SNAPSHOT_OK);
	assert_int_equal(r.said[CORE_SEND_METADATA], 2);
	core_metadata_response(r.c, 1, response, r.wall, r.now);
	rig_pass(&r, 300);
	rig_look(&r);
	assert_int_equal(r.said[CORE_SEND_METADATA], 1);
	set_name();
	rig_look(&r);
	assert_int_equal(r.said[CORE_SEND_METADATA], 2);
	member_list_deinit(&l);
	snapshot_deinit(&all);
	snapshot_deinit(&s);
}

static void a_member_gets_further_pushes_unless_it_refuses_the_protocol(void **state)
{
	(void)state;
	rig_begin(&r, 3);
	for (uint8_t i = 1; i <= 2; i++) {
		(void)rig_up(&r, i, SELF + i);
		core_protocols(r.c, i, CORE_SPEAKS_PUSH, r.wall, r.now);
	}
	apply_snapshot(4);
	assert_int_equal(r.said[CORE_PUSH], 2);
	core_push_done(r.c, 1, BYTES_NONE, P2P_ERR_TIMEOUT, r.wall, r.now);
	core_push_done(r.c, 2, BYTES_NONE, P2P_ERR_UNSUPPORTED, r.wall, r.now);
	assert_int_equal(rig_member(&r, FRIEND).speaks, CORE_SPEAKS_PUSH);
	assert_int_equal(rig_member(&r, THIRD).speaks, 0);
}

int main(void)
{
#define CASE(f) cmocka_unit_test_teardown(f, tear_down)
	const struct CMUnitTest tests[] = {
		CASE(a_joining_node_counts_a_quiet_connection_only_after_a_pong),
		CASE(a_member_counts_an_added_guest_from_its_last_data),
		CASE(a_joining_node_sends_its_metadata_once_to_each_connected_member),
		CASE(a_member_sends_its_metadata_only_to_the_added_member),
		CASE(a_non_voting_node_repeats_no_metadata_that_a_voter_has_acknowledged),
		CASE(a_member_gets_further_pushes_unless_it_refuses_the_protocol),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
