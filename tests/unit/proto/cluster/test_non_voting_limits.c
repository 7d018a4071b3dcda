/* SPDX-License-Identifier: Apache-2.0 */
/* However many non-voting members there are, they leave a voter what it needs for the other voters. SELF, FRIEND and
 * THIRD vote, and each connection has the number of its member. */
#include "proto/mesh/topology.h"
#include "proto/p2pos/indirect_probe.h"
#include "proto/p2pos/member_list.h"
#include "proto/p2pos/suspect.h"
#include "tests/lib/core_rig.h"

#define MEMBERS 70
#define WORKER  (THIRD + 1) /* the first non-voting member */

static struct rig r;

static int set_up(void **state)
{
	struct snapshot all = snapshot_of("2026-06-01T12:00:00Z", MEMBERS), s;
	const struct key_pair admin = person(GOLDEN_ADMIN_SEED);
	struct member_list l = {0};

	(void)state;
	for (uint8_t who = SELF; who < SELF + MEMBERS; who++) {
		const struct peer_id id = person_id(who);

		assert_ok(member_list_add(&l, &id));
		(void)member_list_set_voting(&l, &id, who < WORKER);
	}
	assert_ok(snapshot_build(&s, "prod", at("2026-06-01T12:30:00Z"), &l, &all.proof, &admin, NULL));
	rig_begin(&r, MEMBERS);
	assert_int_equal(rig_push(&r, 0, &s), SNAPSHOT_OK);
	member_list_deinit(&l);
	snapshot_deinit(&all);
	snapshot_deinit(&s);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	rig_end(&r);
	return 0;
}

static void connect_members(unsigned first, unsigned count)
{
	for (unsigned who = first; who < first + count; who++)
		assert_int_equal(rig_up(&r, who, (uint8_t)who), CORE_MEMBER);
}

static void the_topology_changes_exactly_at_its_limits(void **state)
{
	(void)state;
	assert_int_equal(topology_choose(128, 0, 128), TOPOLOGY_FULL);
	assert_int_equal(topology_choose(129, 0, 128), TOPOLOGY_SPARSE);
	assert_int_equal(topology_choose(2, 1, 128), TOPOLOGY_STAR);
	assert_int_equal(topology_choose(512, 384, 128), TOPOLOGY_STAR);
	assert_int_equal(topology_choose(513, 385, 128), TOPOLOGY_BACKBONE);
	assert_int_equal(topology_choose(512, 383, 128), TOPOLOGY_SPARSE);
}

static void only_voters_connect_beyond_the_limit(void **state)
{
	const unsigned limit = rig_opts(&r).connections_max;

	(void)state;
	connect_members(WORKER, limit);
	assert_int_equal(rig_up(&r, 1, (uint8_t)(WORKER + limit)), CORE_REFUSED);
	assert_string_equal(r.why, "connections_full");
	connect_members(FRIEND, 2);
}

static void dials_that_hang_leave_room_for_one_to_a_voter(void **state)
{
	(void)state;
	for (uint8_t who = WORKER; who < SELF + MEMBERS; who++)
		rig_add_address(&r, who, "/ip4/10.0.0.1/tcp/4100", CORE_ADDR_RECORD);
	rig_pass(&r, 5000);
	for (unsigned i = 0; i < 5; i++) /* the node is overloaded too */
		core_stalled(r.c, 600, r.wall, r.now);
	rig_add_address(&r, FRIEND, "/ip4/10.0.0.2/tcp/4100", CORE_ADDR_RECORD);
	rig_pass(&r, 400);
	assert_true(rig_member(&r, FRIEND).dialling);
}

static int receive_probe(uint8_t from, uint8_t asker)
{
	const struct indirect_probe probe = {.asker = person_id(asker), .peer = person_id(SELF)};
	struct buf json = BUF_INIT;
	int err;

	assert_ok(indirect_probe_encode(&json, &probe));
	err = core_indirect_in(r.c, from, buf_bytes(&json), r.wall, r.now);
	buf_deinit(&json);
	return err;
}

static void their_indirect_probes_have_a_separate_rate_limit(void **state)
{
	(void)state;
	connect_members(FRIEND, 1);
	for (unsigned i = 0; i < 512; i++)
		assert_ok(receive_probe(FRIEND, WORKER));
	assert_int_equal(receive_probe(FRIEND, WORKER), P2P_ERR_FULL);
	assert_ok(receive_probe(FRIEND, THIRD));
}

static void their_reports_confirm_no_suspicion_of_a_voter(void **state)
{
	const struct peer_id third = person_id(THIRD);
	struct buf json = BUF_INIT;

	(void)state;
	connect_members(FRIEND, 3);
	assert_ok(suspect_print(&json, &third));
	assert_ok(core_suspect_in(r.c, WORKER, buf_bytes(&json), r.wall, r.now));
	rig_pass_responding(&r, 1100, FRIEND);
	assert_true(rig_member(&r, THIRD).suspected);
	assert_int_equal(rig_member(&r, THIRD).witnesses, 0);
	assert_ok(core_suspect_in(r.c, FRIEND, buf_bytes(&json), r.wall, r.now));
	assert_int_equal(rig_member(&r, THIRD).witnesses, 1);
	buf_deinit(&json);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_topology_changes_exactly_at_its_limits),
		TEST(only_voters_connect_beyond_the_limit),
		TEST(dials_that_hang_leave_room_for_one_to_a_voter),
		TEST(their_indirect_probes_have_a_separate_rate_limit),
		TEST(their_reports_confirm_no_suspicion_of_a_voter),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
