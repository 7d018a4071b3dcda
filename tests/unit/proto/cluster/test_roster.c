/* SPDX-License-Identifier: Apache-2.0 */
/* A non-voting member of a star receives rosters. The three members from FRIEND on are the voters. Each connection has
 * the number of its member. tests/sim/topology.c covers the exchange between real nodes. */
#include "proto/p2pos/digest.h"
#include "proto/p2pos/heartbeat_sync.h"
#include "proto/p2pos/member_list.h"
#include "tests/lib/core_rig.h"

#define MEMBERS 10
#define WORKER  (THIRD + 2)
#define FAR     (THIRD + 3) /* a non-voting member without a connection */

static struct rig r;
static mono_t born;

/* Three members from `first_voter` on vote. */
static void set_roles(const char *time, uint8_t first_voter)
{
	struct snapshot all = snapshot_of("2026-06-01T12:00:00Z", MEMBERS), s;
	const struct key_pair admin = person(GOLDEN_ADMIN_SEED);
	struct member_list l = {0};

	for (uint8_t who = SELF; who < SELF + MEMBERS; who++) {
		const struct peer_id id = person_id(who);

		assert_ok(member_list_add(&l, &id));
		(void)member_list_set_voting(&l, &id, who >= first_voter && who < first_voter + 3);
	}
	assert_ok(snapshot_build(&s, "prod", at(time), &l, &all.proof, &admin, NULL));
	assert_int_equal(rig_push(&r, 0, &s), SNAPSHOT_OK);
	member_list_deinit(&l);
	snapshot_deinit(&all);
	snapshot_deinit(&s);
}

static int set_up(void **state)
{
	(void)state;
	rig_begin(&r, MEMBERS);
	born = r.now;
	set_roles("2026-06-01T12:30:00Z", FRIEND);
	rig_pass(&r, 100000);
	assert_int_equal(rig_up(&r, FRIEND, FRIEND), CORE_MEMBER);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	rig_end(&r);
	return 0;
}

static void pass(int64_t ms)
{
	rig_pass_responding(&r, ms, WORKER);
}

static enum core_state get_state(void)
{
	struct core_view v;

	core_view(r.c, r.wall, r.now, &v);
	return v.state;
}

/* `absent` may be 0. */
static int receive_roster(uint8_t from, int64_t age_ms, uint8_t absent)
{
	struct heartbeat_sync roster = {.has_roster = true, .roster_ms = mono_since_ms(r.now, born) - age_ms};
	const struct peer_id id = person_id(absent);
	struct buf json = BUF_INIT;
	int err;

	memcpy(roster.list, core_snapshot(r.c)->hash, sizeof(roster.list));
	for (size_t i = 0; i < MEMBERS; i++)
		if (peer_id_eq(&core_snapshot(r.c)->members[i].peer, &id))
			heartbeat_sync_add_exception(&roster, i);
	assert_ok(heartbeat_sync_encode(&json, &roster));
	err = core_beat_sync_response(r.c, from, buf_bytes(&json), r.wall, r.now);
	heartbeat_sync_deinit(&roster);
	buf_deinit(&json);
	return err;
}

static void receive_digest(uint8_t from, wall_t ts, int (*end)(struct buf *json))
{
	const struct key_pair key = person(FAR);
	struct buf json = BUF_INIT;
	struct heartbeat h;

	heartbeat_sign(&h, "prod", ts, &key);
	assert_ok(digest_begin(&json));
	assert_ok(digest_add(&json, &h, MEMBERS));
	assert_ok(end(&json));
	assert_ok(core_digest_in(r.c, from, buf_bytes(&json), r.wall, r.now));
	buf_deinit(&json);
}

static void a_roster_counts_for_a_minute_from_its_own_time(void **state)
{
	(void)state;
	assert_ok(receive_roster(FRIEND, 50000, WORKER));
	assert_false(rig_member(&r, WORKER).online);
	assert_true(rig_member(&r, FAR).relayed);
	assert_int_equal(wall_diff_ms(r.wall, rig_member(&r, FAR).last_seen), 50000);
	pass(9999);
	assert_ok(receive_roster(FRIEND, 0, FAR));
	assert_true(rig_member(&r, FAR).online);
	pass(1);
	assert_false(rig_member(&r, FAR).online);
}

static void a_roster_from_the_future_or_from_a_non_voting_member_is_no_evidence(void **state)
{
	(void)state;
	assert_err(receive_roster(FRIEND, -1, 0), P2P_ERR_INVALID);
	(void)rig_up(&r, WORKER, WORKER);
	assert_ok(receive_roster(WORKER, 0, 0));
	assert_false(rig_member(&r, FAR).online);
}

static void a_roster_makes_no_node_healthy_even_if_its_members_are_promoted(void **state)
{
	(void)state;
	assert_ok(receive_roster(FRIEND, 0, 0));
	assert_true(wall_is_zero(rig_member(&r, THIRD).last_seen));
	assert_int_equal(get_state(), CORE_DEGRADED);
	set_roles("2026-06-01T12:40:00Z", WORKER);
	assert_int_equal(get_state(), CORE_DEGRADED);
}

static void promoted_members_must_respond_for_a_node_to_stay_healthy(void **state)
{
	(void)state;
	(void)rig_up(&r, THIRD, THIRD);
	assert_ok(receive_roster(FRIEND, 0, 0));
	set_roles("2026-06-01T12:40:00Z", WORKER);
	assert_int_equal(get_state(), CORE_HEALTHY);
	pass(4500);
	assert_int_equal(get_state(), CORE_DEGRADED);
}

static void only_a_signature_refutes_a_suspicion(void **state)
{
	(void)state;
	assert_ok(receive_roster(FRIEND, 0, 0));
	receive_digest(FRIEND, wall_add_sec(r.wall, -20), digest_end_suspected);
	pass(1000);
	assert_ok(receive_roster(FRIEND, 0, 0));
	pass(100);
	assert_ok(receive_roster(FRIEND, 0, 0));
	assert_false(rig_member(&r, FAR).online);
	receive_digest(FRIEND, r.wall, digest_end);
	assert_true(rig_member(&r, FAR).online);
}

static void a_roster_brings_back_a_member_that_has_only_expired(void **state)
{
	(void)state;
	receive_digest(FRIEND, r.wall, digest_end);
	pass(60001);
	assert_false(rig_member(&r, FAR).online);
	assert_ok(receive_roster(FRIEND, 0, 0));
	assert_true(rig_member(&r, FAR).online);
}

static void only_a_voter_can_report_a_member_without_a_valid_heartbeat(void **state)
{
	(void)state;
	(void)rig_up(&r, WORKER, WORKER);
	assert_ok(receive_roster(FRIEND, 0, 0));
	receive_digest(WORKER, wall_add_sec(r.wall, -3600), digest_end_suspected);
	pass(5000);
	assert_true(rig_member(&r, FAR).online);
	receive_digest(FRIEND, wall_add_sec(r.wall, -3600), digest_end_suspected);
	pass(1100);
	assert_false(rig_member(&r, FAR).online);
}

static void a_listed_member_that_refuses_a_connection_stays_online(void **state)
{
	(void)state;
	assert_ok(receive_roster(FRIEND, 0, 0));
	(void)rig_up(&r, FAR, FAR);
	core_conn_down(r.c, FAR, CORE_DOWN_REMOTE, "remote_gated", r.wall, r.now);
	pass(5000);
	assert_true(rig_member(&r, FAR).online);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_roster_counts_for_a_minute_from_its_own_time),
		TEST(a_roster_from_the_future_or_from_a_non_voting_member_is_no_evidence),
		TEST(a_roster_makes_no_node_healthy_even_if_its_members_are_promoted),
		TEST(promoted_members_must_respond_for_a_node_to_stay_healthy),
		TEST(only_a_signature_refutes_a_suspicion),
		TEST(a_roster_brings_back_a_member_that_has_only_expired),
		TEST(only_a_voter_can_report_a_member_without_a_valid_heartbeat),
		TEST(a_listed_member_that_refuses_a_connection_stays_online),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
