/* SPDX-License-Identifier: Apache-2.0 */
/* One node of 130, with two neighbours whose anti-entropy messages and suspicions are written by hand. */
#include "proto/base/err.h"
#include "proto/p2pos/digest.h"
#include "proto/p2pos/heartbeat_sync.h"
#include "tests/lib/core_rig.h"

#define MEMBERS 130
#define FAR     0x20 /* a member without a connection */
#define STEP_MS 1000
#define NEIGHBOURS_MAX 10

static struct rig r;
static struct buf text;

static int set_up(void **state)
{
	(void)state;
	rig_begin(&r, MEMBERS);
	rig_pass(&r, 100000);
	(void)rig_up(&r, 1, FRIEND);
	(void)rig_up(&r, 2, THIRD);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	rig_look(&r);
	rig_end(&r);
	buf_deinit(&text);
	return 0;
}

/* Advances the time while the neighbours answer pings. */
static void pass(int64_t ms)
{
	rig_pass_responding(&r, ms, NEIGHBOURS_MAX);
}

static size_t place_of(uint8_t who)
{
	struct peer_id id = person_id(who);
	size_t i = 0;

	while (!peer_id_eq(&core_snapshot(r.c)->members[i].peer, &id))
		i++;
	return i;
}

static bool counts(uint8_t who)
{
	struct core_member m;

	return core_member_at(r.c, place_of(who), r.wall, r.now, &m) && m.online;
}

static struct heartbeat beat_of(uint8_t who, wall_t ts)
{
	struct key_pair k = person(who);
	struct heartbeat h;

	heartbeat_sign(&h, "prod", ts, &k);
	return h;
}

static struct bytes printed(struct heartbeat_sync *take, bool of_our_list)
{
	if (of_our_list)
		memcpy(take->list, core_snapshot(r.c)->hash, sizeof(take->list));
	buf_reset(&text);
	assert_ok(heartbeat_sync_encode(&text, take));
	heartbeat_sync_deinit(take);
	return buf_bytes(&text);
}

static int tell(size_t place, struct heartbeat h, bool of_our_list)
{
	struct heartbeat_sync answer = {0};

	heartbeat_sync_add(&answer, place, &h);
	return core_beat_sync_response(r.c, 1, printed(&answer, of_our_list), r.wall, r.now);
}

/* Sends a sync request that states this age for `members` members. Returns the number of heartbeats in the response, or
 * the error. */
static int ask(uint8_t age, size_t members, bool of_our_list)
{
	struct heartbeat_sync sync_request = {.step_ms = STEP_MS};
	struct buf answer = BUF_INIT;
	int got;

	memset(buf_grow(&sync_request.bytes, members), age, members);
	got = core_beat_sync_request(r.c, 2, printed(&sync_request, of_our_list), &answer, r.now);
	if (got == 0) {
		assert_ok(heartbeat_sync_parse(buf_bytes(&answer), &sync_request));
		got = (int)heartbeat_sync_count(&sync_request);
		heartbeat_sync_deinit(&sync_request);
	}
	buf_deinit(&answer);
	return got;
}

static void send_digest(struct heartbeat h, int (*end)(struct buf *json))
{
	buf_reset(&text);
	assert_ok(digest_begin(&text));
	assert_ok(digest_add(&text, &h, MEMBERS));
	assert_ok(end(&text));
	assert_ok(core_digest_in(r.c, 1, buf_bytes(&text), r.wall, r.now));
}

static void send_suspicion(struct heartbeat h)
{
	send_digest(h, digest_end_suspected);
}

static void a_heartbeat_counts_for_a_minute_from_its_own_time_however_often_it_comes(void **state)
{
	struct heartbeat h = beat_of(FAR, wall_add_sec(r.wall, -50));
	struct core_view v;

	(void)state;
	assert_ok(tell(place_of(FAR), h, true));
	pass(9999);
	assert_ok(tell(place_of(FAR), h, true));
	core_view(r.c, r.wall, r.now, &v);
	assert_true(v.relayed == 1 && v.relayed_age_ms == 59999);
	pass(1);
	assert_false(counts(FAR));
}

static void a_foreign_signature_or_snapshot_is_no_evidence(void **state)
{
	(void)state;
	assert_err(tell(place_of(FAR), beat_of(FRIEND, r.wall), true), P2P_ERR_SIGNATURE);
	assert_err(tell(MEMBERS, beat_of(FAR, r.wall), true), P2P_ERR_INVALID);
	assert_ok(tell(place_of(FAR), beat_of(FAR, r.wall), false));
	assert_ok(tell(place_of(FAR), beat_of(FAR, wall_add_sec(r.wall, 301)), true));
	assert_false(counts(FAR));
}

static void a_future_heartbeat_counts_only_if_our_clock_is_behind(void **state)
{
	(void)state;
	assert_ok(tell(place_of(FAR), beat_of(FAR, wall_add_sec(r.wall, 11)), true));
	assert_false(counts(FAR));
	assert_ok(tell(place_of(FAR), beat_of(FAR, wall_add_sec(r.wall, 10)), true));
	assert_true(counts(FAR));

	for (uint64_t conn = 1; conn <= 2; conn++) {
		struct heartbeat h = beat_of(conn == 1 ? FRIEND : THIRD, r.wall);

		buf_reset(&text);
		assert_ok(heartbeat_print(&text, &h));
		assert_int_equal(core_heartbeat_in(r.c, conn, buf_bytes(&text), r.wall, r.now), HEARTBEAT_OK);
	}
	pass(15000);
	r.wall = wall_add_sec(r.wall, -100);
	assert_ok(tell(place_of(FAR + 1), beat_of(FAR + 1, wall_add_sec(r.wall, 111)), true));
	assert_false(counts(FAR + 1));
	assert_ok(tell(place_of(FAR + 1), beat_of(FAR + 1, wall_add_sec(r.wall, 110)), true));
	assert_true(counts(FAR + 1));
}

static void the_response_has_newer_heartbeats_that_are_not_suspected(void **state)
{
	(void)state;
	assert_ok(tell(place_of(FAR), beat_of(FAR, r.wall), true));
	assert_int_equal(ask(HEARTBEAT_SYNC_NONE, MEMBERS, true), 1);
	assert_int_equal(ask(heartbeat_sync_stamp(wall_add_sec(r.wall, -1), STEP_MS), MEMBERS, true), 1);
	assert_int_equal(ask(heartbeat_sync_stamp(r.wall, STEP_MS), MEMBERS, true), 0);
	assert_int_equal(ask(HEARTBEAT_SYNC_NONE, 3, false), 0);
	assert_err(ask(HEARTBEAT_SYNC_NONE, MEMBERS - 1, true), P2P_ERR_INVALID);
	send_suspicion(beat_of(FAR, r.wall));
	for (unsigned i = 0; i < 3; i++)
		assert_int_equal(ask(HEARTBEAT_SYNC_NONE, MEMBERS, true), 0);
	assert_err(ask(HEARTBEAT_SYNC_NONE, MEMBERS, true), P2P_ERR_FULL);
}

static void an_old_suspicion_is_refuted_only_for_an_online_member(void **state)
{
	struct heartbeat old = beat_of(FAR, wall_add_sec(r.wall, -1)), last = beat_of(FAR, r.wall);

	(void)state;
	core_protocols(r.c, 1, CORE_SPEAKS_DIGEST, r.wall, r.now);
	assert_ok(tell(place_of(FAR), last, true));
	rig_look(&r);
	send_suspicion(old);
	rig_look(&r);
	assert_int_equal(r.said[CORE_SEND_DIGEST], 1);
	send_suspicion(last);
	pass(1100);
	assert_false(counts(FAR));
	rig_look(&r);
	send_suspicion(old);
	rig_look(&r);
	assert_int_equal(r.said[CORE_SEND_DIGEST], 0);
}

static void a_failed_connection_is_a_suspicion_and_a_killed_process_is_dead(void **state)
{
	(void)state;
	(void)rig_up(&r, 3, FAR);
	(void)rig_up(&r, 4, FAR + 1);
	for (uint8_t i = 0; i < 2; i++)
		(void)core_heartbeat_in(r.c, 3 + i, rig_beat(&text, FAR + i, r.wall), r.wall, r.now);
	pass(10);
	core_conn_down(r.c, 3, CORE_DOWN_ERROR, "quic_protocol", r.wall, r.now);
	core_conn_down(r.c, 4, CORE_DOWN_REMOTE, "remote_unreachable", r.wall, r.now);
	assert_false(counts(FAR + 1));
	pass(1099);
	assert_true(counts(FAR));
	pass(1);
	assert_false(counts(FAR));
}

static void a_close_by_a_running_process_is_only_a_suspicion(void **state)
{
	static const struct {
		const char *reason;
		bool is_alive;
	} rows[] = {{"remote_close", true}, {"remote_gated", true}, {"remote_supplanted", true}, {"remote_eof", false},
		{"remote_shutdown", false}, {"transport_failed", true}};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		uint8_t who = (uint8_t)(FAR + i);

		(void)rig_up(&r, 3 + i, who);
		(void)core_heartbeat_in(r.c, 3 + i, rig_beat(&text, who, r.wall), r.wall, r.now);
		pass(10);
		core_conn_down(r.c, 3 + i, CORE_DOWN_REMOTE, rows[i].reason, r.wall, r.now);
		assert_int_equal(counts(who), rows[i].is_alive);
		pass(1100);
		assert_false(counts(who));
	}
}

static void a_member_that_refuses_a_second_connection_is_dead(void **state)
{
	(void)state;
	assert_ok(tell(place_of(FAR), beat_of(FAR, r.wall), true));
	for (uint64_t conn = 3; conn <= 5; conn++) {
		pass(200);
		(void)rig_up(&r, conn, FAR);
		core_conn_down(r.c, conn, CORE_DOWN_REMOTE, "remote_gated", r.wall, r.now);
		assert_int_equal(counts(FAR), conn == 3);
	}
}

static void the_exclusion_of_a_member_that_is_no_neighbour_ends_with_its_connection(void **state)
{
	(void)state;
	(void)rig_up(&r, 3, FAR);
	core_protocols(r.c, 3, CORE_SPEAKS_PULL, r.wall, r.now);
	pass(2000); /* without a heartbeat, it is asked for its snapshot */
	rig_look(&r);
	core_pull_done(r.c, 3, BYTES_NONE, P2P_ERR_UNSUPPORTED, r.wall, r.now);
	pass(2000);
	assert_ok(tell(place_of(FAR), beat_of(FAR, r.wall), true));
	assert_false(counts(FAR));
	core_conn_down(r.c, 3, CORE_DOWN_REMOTE, "remote_close", r.wall, r.now);
	assert_false(counts(FAR));
	pass(1000);
	assert_ok(tell(place_of(FAR), beat_of(FAR, r.wall), true));
	assert_true(counts(FAR));
}

static void a_suspicion_and_its_refutation_go_to_all_neighbours(void **state)
{
	(void)state;
	for (uint8_t conn = 3; conn <= NEIGHBOURS_MAX; conn++)
		(void)rig_up(&r, conn, THIRD + conn);
	for (uint64_t conn = 1; conn <= NEIGHBOURS_MAX; conn++)
		core_protocols(r.c, conn, CORE_SPEAKS_DIGEST | CORE_SPEAKS_BEAT_SYNC, r.wall, r.now);
	rig_look(&r);
	send_suspicion(beat_of(FAR, r.wall));
	pass(100);
	rig_look(&r);
	assert_int_equal(r.said[CORE_SEND_DIGEST], NEIGHBOURS_MAX - 1); /* not back to the sender */
	assert_ok(tell(place_of(FAR), beat_of(FAR, r.wall), true));
	pass(100);
	rig_look(&r);
	assert_int_equal(r.said[CORE_SEND_DIGEST], NEIGHBOURS_MAX);
	pass(5000);
	assert_true(counts(FAR));
}

/* Returns how many neighbours were sent a heartbeat, and the heartbeat in `ret`. */
static unsigned take_own_heartbeats(struct heartbeat *ret)
{
	struct core_decision d;
	unsigned count = 0;

	while (core_next(r.c, &d))
		if (d.kind == CORE_SEND_HEARTBEAT) {
			assert_ok(heartbeat_parse(d.json, ret, NULL));
			count++;
		}
	return count;
}

/* Returns the next regular heartbeat, which both neighbours receive. */
static struct heartbeat await_regular_heartbeat(void)
{
	struct heartbeat h;

	core_protocols(r.c, 1, CORE_SPEAKS_HEARTBEAT, r.wall, r.now);
	core_protocols(r.c, 2, CORE_SPEAKS_HEARTBEAT, r.wall, r.now);
	rig_look(&r);
	for (int64_t ms = 0; take_own_heartbeats(&h) == 0; ms += 100) {
		assert_true(ms < 40000);
		pass(100);
	}
	return h;
}

/* Returns the heartbeat that is signed for the new connection alone. */
static struct heartbeat reconnect_third_neighbour(void)
{
	struct heartbeat h;

	pass(2000);
	(void)rig_up(&r, 3, FAR);
	core_conn_down(r.c, 3, CORE_DOWN_ERROR, "quic_protocol", r.wall, r.now);
	(void)rig_up(&r, 4, FAR);
	core_protocols(r.c, 4, CORE_SPEAKS_HEARTBEAT, r.wall, r.now);
	assert_int_equal(take_own_heartbeats(&h), 1);
	return h;
}

static void a_suspicion_of_this_node_is_refuted_once(void **state)
{
	struct heartbeat suspected = await_regular_heartbeat(), refutation;

	(void)state;
	pass(1000);
	send_suspicion(suspected);
	assert_int_equal(take_own_heartbeats(&refutation), 2);
	assert_true(wall_cmp(refutation.ts, suspected.ts) > 0);
	pass(1000);
	send_suspicion(suspected);
	assert_int_equal(take_own_heartbeats(&refutation), 0);
}

static void a_heartbeat_for_one_new_connection_is_no_refutation(void **state)
{
	struct heartbeat suspected = await_regular_heartbeat(), newer;

	(void)state;
	newer = reconnect_third_neighbour();
	assert_true(wall_cmp(newer.ts, suspected.ts) > 0);
	pass(100);
	send_suspicion(suspected);
	assert_int_equal(take_own_heartbeats(&newer), 3);
}

/* It may have been signed long before the connection was opened. */
static void the_first_heartbeat_on_a_connection_shows_no_slow_clock(void **state)
{
	(void)state;
	for (unsigned nth = 0; nth < 2; nth++) {
		(void)core_heartbeat_in(r.c, 1, rig_beat(&text, FRIEND, wall_add_sec(r.wall, -20)), r.wall, r.now);
		(void)core_heartbeat_in(r.c, 2, rig_beat(&text, THIRD, r.wall), r.wall, r.now);
		pass(15000);
		rig_look(&r);
		assert_string_equal(r.alerts, nth ? "clock_skew " : "");
	}
}

static void a_refutation_on_a_broken_connection_counts(void **state)
{
	const uint64_t conn = NEIGHBOURS_MAX + 1; /* it answers no ping */

	(void)state;
	rig_up_unproven(&r, conn, FAR);
	send_suspicion(beat_of(FAR, r.wall));
	pass(100);
	assert_int_equal(core_heartbeat_in(r.c, conn, rig_beat(&text, FAR, r.wall), r.wall, r.now), HEARTBEAT_OK);
	pass(3000);
	assert_true(counts(FAR));
}

static void non_members_are_refused(void **state)
{
	const uint64_t conn = NEIGHBOURS_MAX + 1;
	struct buf response = BUF_INIT;

	(void)state;
	assert_int_equal(rig_up(&r, conn, 0xf0), CORE_GUEST);
	assert_err(core_beat_sync_request(r.c, conn, BYTES_LIT("{}"), &response, r.now), P2P_ERR_DENIED);
	assert_err(core_beat_sync_response(r.c, conn, BYTES_LIT("{}"), r.wall, r.now), P2P_ERR_DENIED);
	assert_err(core_suspect_in(r.c, conn, BYTES_LIT("{}"), r.wall, r.now), P2P_ERR_DENIED);
}

static void a_forwarded_heartbeat_is_no_suspicion_and_its_repetition_no_refutation(void **state)
{
	struct heartbeat h = beat_of(FAR, r.wall);

	(void)state;
	send_digest(h, digest_end);
	pass(5000);
	assert_true(counts(FAR));
	core_protocols(r.c, 2, CORE_SPEAKS_DIGEST | CORE_SPEAKS_BEAT_SYNC, r.wall, r.now);
	send_suspicion(h);
	pass(100);
	rig_look(&r);
	send_digest(h, digest_end);
	pass(1000);
	rig_look(&r);
	assert_int_equal(r.said[CORE_SEND_DIGEST], 0);
	assert_false(counts(FAR));
}

static void an_expired_heartbeat_is_flooded_as_suspected(void **state)
{
	(void)state;
	core_protocols(r.c, 2, CORE_SPEAKS_DIGEST | CORE_SPEAKS_BEAT_SYNC, r.wall, r.now);
	for (uint8_t who = FAR; who < FAR + 10; who++) { /* most of them are not neighbours */
		assert_ok(tell(place_of(who), beat_of(who, wall_add_sec(r.wall, -59)), true));
		rig_look(&r);
		pass(1100);
		rig_look(&r);
		assert_int_equal(r.said[CORE_SEND_DIGEST], 1);
	}
}

static void simultaneous_suspicions_of_all_distant_members_are_all_flooded(void **state)
{
	struct core_decision d;
	size_t flooded = 0;

	(void)state;
	core_protocols(r.c, 2, CORE_SPEAKS_DIGEST | CORE_SPEAKS_BEAT_SYNC, r.wall, r.now);
	rig_look(&r);
	for (unsigned i = 3; i < MEMBERS; i++)
		send_suspicion(beat_of((uint8_t)(SELF + i), r.wall));
	pass(500);
	while (core_next(r.c, &d)) {
		struct digest digest = {0};

		if (d.kind != CORE_SEND_DIGEST)
			continue;
		assert_ok(digest_parse(d.json, MEMBERS, &digest));
		flooded += digest.count;
		digest_deinit(&digest);
	}
	assert_int_equal(flooded, MEMBERS - 3);
}

static void a_suspicion_is_not_reported_outside_a_full_mesh(void **state)
{
	const uint64_t conn = NEIGHBOURS_MAX + 1; /* it answers no ping */

	(void)state;
	core_protocols(r.c, 1, CORE_SPEAKS_SUSPECT, r.wall, r.now);
	(void)rig_up(&r, conn, FAR);
	pass(10000);
	rig_look(&r);
	assert_false(counts(FAR));
	assert_int_equal(r.said[CORE_SEND_SUSPECT], 0);
}

static void a_neighbour_that_returns_without_a_connection_is_looked_up_soon(void **state)
{
	(void)state;
	core_protocols(r.c, 1, CORE_SPEAKS_PEERS, r.wall, r.now);
	pass(200000);
	rig_look(&r);
	for (r.said[CORE_ASK_PEERS] = 0; r.said[CORE_ASK_PEERS] == 0; rig_look(&r)) { /* the next round is then minutes away */
		assert_true(mono_since_ms(r.now, t0) < 1000000);
		pass(100);
	}
	pass(2000);
	rig_look(&r);
	assert_int_equal(r.said[CORE_ASK_PEERS], 0);
	for (uint8_t who = FAR; who < FAR + 40; who++) /* some of them are neighbours */
		assert_ok(tell(place_of(who), beat_of(who, r.wall), true));
	pass(2000);
	rig_look(&r);
	assert_int_equal(r.said[CORE_ASK_PEERS], 1);
}

static void a_heartbeat_from_after_a_clock_correction_is_refuted(void **state)
{
	struct heartbeat ahead, corrected;

	(void)state;
	r.wall = wall_add_sec(r.wall, 3600);
	ahead = await_regular_heartbeat();
	r.wall = wall_add_sec(r.wall, -3600);
	corrected = reconnect_third_neighbour();
	assert_true(wall_cmp(corrected.ts, ahead.ts) < 0);
	send_suspicion(corrected);
	assert_int_equal(take_own_heartbeats(&corrected), 3);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_heartbeat_counts_for_a_minute_from_its_own_time_however_often_it_comes),
		TEST(a_foreign_signature_or_snapshot_is_no_evidence),
		TEST(a_future_heartbeat_counts_only_if_our_clock_is_behind),
		TEST(the_response_has_newer_heartbeats_that_are_not_suspected),
		TEST(an_old_suspicion_is_refuted_only_for_an_online_member),
		TEST(a_failed_connection_is_a_suspicion_and_a_killed_process_is_dead),
		TEST(a_close_by_a_running_process_is_only_a_suspicion),
		TEST(a_member_that_refuses_a_second_connection_is_dead),
		TEST(the_exclusion_of_a_member_that_is_no_neighbour_ends_with_its_connection),
		TEST(a_suspicion_and_its_refutation_go_to_all_neighbours),
		TEST(a_suspicion_of_this_node_is_refuted_once),
		TEST(a_heartbeat_for_one_new_connection_is_no_refutation),
		TEST(a_refutation_on_a_broken_connection_counts),
		TEST(the_first_heartbeat_on_a_connection_shows_no_slow_clock),
		TEST(non_members_are_refused),
		TEST(a_forwarded_heartbeat_is_no_suspicion_and_its_repetition_no_refutation),
		TEST(an_expired_heartbeat_is_flooded_as_suspected),
		TEST(simultaneous_suspicions_of_all_distant_members_are_all_flooded),
		TEST(a_suspicion_is_not_reported_outside_a_full_mesh),
		TEST(a_neighbour_that_returns_without_a_connection_is_looked_up_soon),
		TEST(a_heartbeat_from_after_a_clock_correction_is_refuted),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
