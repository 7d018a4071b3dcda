/* SPDX-License-Identifier: Apache-2.0 */
/* A member whose snapshot does not list this node still responds to pings, but must not count towards quorum. Each test
 * is one order of events in a cluster of three, in which FRIEND is the only member that this node reaches. */
#include "proto/p2pos/exchange.h"
#include "tests/lib/core_rig.h"

#define CONN       1
#define SPEAKS_ALL 0x1ff
#define LIMIT_MS   4500 /* the documented limit on a wrong `healthy` */
#define STEP_MS    100
#define OLDER      "2026-06-01T11:00:00Z"
#define NEWER      "2026-06-01T12:30:00Z"
#define REFUSAL    BYTES_LIT("{\"applied\":false,\"error\":\"not stored: the database failed\"}")

static struct rig r;
static struct snapshot theirs; /* FRIEND's snapshot; if it is empty, FRIEND refuses pulls */
static unsigned pulls;

static int tear_down(void **state)
{
	(void)state;
	snapshot_deinit(&theirs);
	theirs = (struct snapshot){0};
	pulls = 0;
	rig_end(&r);
	return 0;
}

/* A snapshot that lists THIRD and one other node. */
static struct snapshot snapshot_with(uint8_t other, const char *issued_at)
{
	struct key_pair admin = person(GOLDEN_ADMIN_SEED);
	struct peer_id ids[] = {person_id(other), person_id(THIRD)};
	struct snapshot model = snapshot_of(issued_at, 1), s;
	struct member_list members = {0};

	for (size_t i = 0; i < 2; i++)
		assert_ok(member_list_add(&members, &ids[i]));
	assert_ok(snapshot_build(&s, "prod", model.issued_at, &members, &model.proof, &admin, NULL));
	member_list_deinit(&members);
	snapshot_deinit(&model);
	return s;
}

static void connect_friend(unsigned speaks)
{
	rig_begin(&r, 3);
	core_sync_now(r.c, r.wall, r.now); /* so that the next regular pull is 30 s away */
	/* THIRD makes this node healthy and leaves, so FRIEND counts before it has shown a snapshot. */
	assert_int_equal(rig_up(&r, CONN + 100, THIRD), CORE_MEMBER);
	rig_show_snapshot(&r, CONN + 100);
	assert_int_equal(rig_up(&r, CONN, FRIEND), CORE_MEMBER);
	core_conn_down(r.c, CONN + 100, CORE_DOWN_REMOTE, "remote_eof", r.wall, r.now);
	core_protocols(r.c, CONN, speaks, r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.state, CORE_HEALTHY);
}

static void receive_heartbeat_on(uint64_t conn)
{
	struct buf beat = BUF_INIT;

	assert_int_equal(core_heartbeat_in(r.c, conn, rig_beat(&beat, FRIEND, r.wall), r.wall, r.now), HEARTBEAT_OK);
	rig_look(&r);
	buf_deinit(&beat);
}

static void receive_heartbeat(void)
{
	receive_heartbeat_on(CONN);
}

static void answer_pull(void)
{
	struct buf answer = BUF_INIT;

	pulls++;
	if (theirs.member_count)
		assert_ok(pull_answer_print(&answer, &theirs, NULL));
	core_pull_done(r.c, CONN, buf_bytes(&answer), theirs.member_count ? 0 : P2P_ERR_UNSUPPORTED, r.wall, r.now);
	rig_look(&r);
	buf_deinit(&answer);
}

/* FRIEND responds to every ping and pull. This node's disk fails, and its pushes get no response. */
static void run_for(int64_t ms)
{
	for (; ms > 0; ms -= STEP_MS) {
		rig_pass(&r, STEP_MS);
		core_pong(r.c, CONN, 1000, r.wall, r.now);
		rig_look(&r);
		if (r.said[CORE_PULL])
			answer_pull();
		if (r.said[CORE_STORE_SNAPSHOT])
			core_stored(r.c, r.store_token, false, r.wall, r.now);
	}
}

static void assert_excluded_in_time(void)
{
	struct peer_id friend = person_id(FRIEND);
	struct core_member m;

	run_for(LIMIT_MS);
	assert_int_equal(r.state, CORE_DEGRADED);
	assert_true(core_member_get(r.c, &friend, r.wall, r.now, &m));
	assert_string_equal(m.why, "no_member_there");
}

static void assert_stays_healthy(void)
{
	for (int64_t ms = 0; ms < LIMIT_MS; ms += STEP_MS) {
		run_for(STEP_MS);
		assert_int_equal(r.state, CORE_HEALTHY);
	}
}

/* ---- members that must stop counting ---- */

/* Only the dialer pulls at once. A node that is not in its own snapshot dials any address that it knows. */
static void a_member_that_dials_and_sends_no_heartbeat_is_asked_for_its_snapshot(void **state)
{
	(void)state;
	theirs = snapshot_with(STRANGER, NEWER);
	connect_friend(SPEAKS_ALL);
	assert_excluded_in_time();
	assert_int_equal(pulls, 1);
}

static void a_member_that_treats_this_node_as_a_contact_stops_counting(void **state)
{
	(void)state;
	connect_friend(0);
	assert_excluded_in_time();
}

static void a_copy_of_the_current_snapshot_does_not_undo_an_exclusion(void **state)
{
	(void)state;
	connect_friend(SPEAKS_ALL);
	assert_excluded_in_time();
	assert_int_equal(rig_push(&r, CONN, core_snapshot(r.c)), SNAPSHOT_OK);
	assert_excluded_in_time();
}

static void a_member_stops_counting_if_its_snapshot_cannot_be_stored(void **state)
{
	(void)state;
	theirs = snapshot_with(STRANGER, NEWER);
	connect_friend(SPEAKS_ALL);
	receive_heartbeat();
	core_snapshot_in(r.c, 1, SNAPSHOT_PUSHED, CONN, buf_bytes(&theirs.raw), r.wall, r.now);
	rig_look(&r);
	core_stored(r.c, r.store_token, false, r.wall, r.now);
	assert_excluded_in_time();
	receive_heartbeat(); /* it has added this node again */
	assert_true(rig_member(&r, FRIEND).online);
	run_for(1000); /* the end of the wait for a snapshot that this node can store */
	assert_stays_healthy();
}

static void a_new_connection_does_not_extend_the_wait(void **state)
{
	(void)state;
	theirs = snapshot_with(STRANGER, NEWER);
	connect_friend(SPEAKS_ALL);
	core_snapshot_in(r.c, 1, SNAPSHOT_PUSHED, CONN, buf_bytes(&theirs.raw), r.wall, r.now);
	rig_look(&r);
	core_stored(r.c, r.store_token, false, r.wall, r.now);
	run_for(500);
	core_conn_down(r.c, CONN, CORE_DOWN_REMOTE, "remote_close", r.wall, r.now);
	assert_int_equal(rig_up(&r, CONN + 1, FRIEND), CORE_MEMBER);
	rig_look(&r);
	assert_false(rig_member(&r, FRIEND).online);
	receive_heartbeat_on(CONN + 1); /* it has added this node again */
	assert_true(rig_member(&r, FRIEND).online);
}

static void repeating_the_snapshot_does_not_extend_the_wait(void **state)
{
	(void)state;
	theirs = snapshot_with(STRANGER, OLDER);
	connect_friend(SPEAKS_ALL);
	for (int64_t ms = 0; ms < LIMIT_MS; ms += 500) {
		core_snapshot_in(r.c, 1, SNAPSHOT_PUSHED, CONN, buf_bytes(&theirs.raw), r.wall, r.now);
		run_for(500);
	}
	assert_int_equal(r.state, CORE_DEGRADED);
}

static void a_member_stops_counting_while_its_snapshot_waits_for_confirmation(void **state)
{
	(void)state;
	theirs = snapshot_with(STRANGER, NEWER);
	connect_friend(SPEAKS_ALL);
	r.wall = at("2027-06-01T00:00:00Z"); /* the admin proof has expired */
	receive_heartbeat();
	core_sync_now(r.c, r.wall, r.now);
	rig_look(&r);
	answer_pull();
	assert_int_equal(r.said[CORE_STORE_SNAPSHOT], 0);
	assert_excluded_in_time();
}

static void a_member_that_keeps_an_older_snapshot_without_this_node_stops_counting(void **state)
{
	(void)state;
	theirs = snapshot_with(STRANGER, OLDER);
	connect_friend(SPEAKS_ALL);
	receive_heartbeat();
	core_sync_now(r.c, r.wall, r.now);
	rig_look(&r);
	answer_pull();
	assert_int_equal(r.said[CORE_PUSH], 1);
	core_push_done(r.c, CONN, REFUSAL, 0, r.wall, r.now);
	assert_excluded_in_time();
}

static void a_member_that_refuses_a_pull_and_ignores_the_push_stops_counting(void **state)
{
	(void)state;
	connect_friend(SPEAKS_ALL);
	receive_heartbeat();
	core_sync_now(r.c, r.wall, r.now);
	rig_look(&r);
	core_pull_done(r.c, CONN, BYTES_NONE, P2P_ERR_UNSUPPORTED, r.wall, r.now);
	assert_excluded_in_time();
}

static void a_member_that_refused_a_pull_before_this_node_joined_is_asked_again(void **state)
{
	struct snapshot first = snapshot_of(NEWER, 3);

	(void)state;
	rig_begin(&r, 0);
	assert_int_equal(rig_up(&r, CONN, FRIEND), CORE_OPEN);
	core_protocols(r.c, CONN, SPEAKS_ALL, r.wall, r.now);
	rig_look(&r);
	core_pull_done(r.c, CONN, BYTES_NONE, P2P_ERR_UNSUPPORTED, r.wall, r.now);
	assert_int_equal(rig_push(&r, 0, &first), SNAPSHOT_OK);
	core_push_done(r.c, CONN, REFUSAL, 0, r.wall, r.now);
	assert_excluded_in_time();
	snapshot_deinit(&first);
}

/* The other side of the same problem. If the push is lost, only the closed connection tells the removed member. */
static void a_node_that_is_removed_too_disconnects_a_removed_member(void **state)
{
	struct snapshot neither = snapshot_with(STRANGER, NEWER);

	(void)state;
	connect_friend(SPEAKS_ALL);
	assert_int_equal(rig_up(&r, 2, THIRD), CORE_MEMBER);
	assert_int_equal(rig_push(&r, 0, &neither), SNAPSHOT_OK);
	assert_int_equal(r.said[CORE_PUSH], 1);
	rig_pass(&r, 1000);
	assert_int_equal(core_conn_class(r.c, CONN), CORE_REFUSED);
	assert_int_equal(core_conn_class(r.c, 2), CORE_OPEN);
	snapshot_deinit(&neither);
}

static void remove_needed_voter(void)
{
	struct snapshot next = snapshot_with(SELF, NEWER);

	connect_friend(SPEAKS_ALL);
	rig_pass(&r, 500); /* the limit counts from the removal */
	assert_int_equal(rig_push(&r, 0, &next), SNAPSHOT_OK);
	snapshot_deinit(&next);
	core_keep_removed_voters(r.c, true);
}

static void a_removed_voter_stays_connected_as_a_guest_while_it_is_needed(void **state)
{
	(void)state;
	remove_needed_voter();
	rig_pass(&r, 3000);
	assert_int_equal(core_conn_class(r.c, CONN), CORE_GUEST);
	core_keep_removed_voters(r.c, false);
	rig_pass(&r, 100);
	assert_int_equal(core_conn_class(r.c, CONN), CORE_REFUSED);
}

static void a_removed_voter_cannot_stay_by_blocking_the_change(void **state)
{
	(void)state;
	remove_needed_voter();
	rig_pass(&r, CORE_REMOVED_VOTER_MS - 1);
	assert_int_equal(core_conn_class(r.c, CONN), CORE_GUEST);
	rig_pass(&r, 100);
	assert_int_equal(core_conn_class(r.c, CONN), CORE_REFUSED);
}

static void a_removed_voter_is_dialled_only_while_it_is_needed(void **state)
{
	(void)state;
	remove_needed_voter();
	core_keep_removed_voters(r.c, false);
	rig_add_address(&r, FRIEND, "/ip4/10.0.0.2/tcp/4100", CORE_ADDR_CONFIG);
	core_conn_down(r.c, CONN, CORE_DOWN_REMOTE, "remote_eof", r.wall, r.now);
	for (unsigned is_needed = 0; is_needed <= 1; is_needed++) {
		core_keep_removed_voters(r.c, is_needed);
		rig_pass(&r, 40000);
		rig_look(&r);
		assert_int_equal(r.said[CORE_DIAL], is_needed);
	}
}

static void a_member_that_refused_its_own_dial_counts_again_after_a_heartbeat(void **state)
{
	(void)state;
	connect_friend(SPEAKS_ALL);
	core_conn_down(r.c, CONN, CORE_DOWN_REMOTE, "remote_gated", r.wall, r.now);
	assert_int_equal(rig_up(&r, 2, FRIEND), CORE_MEMBER);
	rig_look(&r);
	assert_false(rig_member(&r, FRIEND).online);
	receive_heartbeat_on(2);
	assert_true(rig_member(&r, FRIEND).online);
}

/* ---- members that must keep counting ---- */

static void a_member_that_refuses_each_connection_counts_only_until_the_refusal(void **state)
{
	(void)state;
	rig_begin(&r, 3);
	for (uint64_t conn = 1; conn <= 5; conn++) {
		assert_int_equal(rig_up_dialled(&r, conn, FRIEND, "/ip4/192.0.2.2/tcp/4100"), CORE_MEMBER);
		assert_true(rig_member(&r, FRIEND).online);
		core_conn_down(r.c, conn, CORE_DOWN_REMOTE, "remote_gated", r.wall, r.now);
		rig_look(&r);
		assert_false(rig_member(&r, FRIEND).online);
		assert_int_equal(r.state, CORE_DEGRADED);
		rig_pass(&r, 900);
	}
}

static void a_heartbeat_makes_the_pull_unnecessary(void **state)
{
	(void)state;
	connect_friend(SPEAKS_ALL);
	receive_heartbeat();
	assert_stays_healthy();
	assert_int_equal(pulls, 0);
}

static void the_member_that_sent_the_first_snapshot_counts(void **state)
{
	struct snapshot first = snapshot_of(NEWER, 3);

	(void)state;
	rig_begin(&r, 0);
	core_sync_now(r.c, r.wall, r.now);
	assert_int_equal(rig_up(&r, CONN, FRIEND), CORE_OPEN);
	core_protocols(r.c, CONN, SPEAKS_ALL, r.wall, r.now);
	answer_pull();
	assert_int_equal(rig_push(&r, CONN, &first), SNAPSHOT_OK);
	assert_stays_healthy();
	assert_int_equal(pulls, 1);
	snapshot_deinit(&first);
}

static void a_queued_push_is_not_replaced_by_a_pull(void **state)
{
	struct snapshot first = snapshot_of(NEWER, 20);

	(void)state;
	rig_begin(&r, 0);
	for (uint8_t i = 1; i < 20; i++) {
		(void)rig_up(&r, i, SELF + i);
		core_protocols(r.c, i, CORE_SPEAKS_PUSH, r.wall, r.now);
	}
	assert_int_equal(rig_push(&r, 0, &first), SNAPSHOT_OK);
	assert_int_equal(r.said[CORE_PUSH], 16);
	rig_pass(&r, 1500);
	for (uint8_t i = 1; i < 20; i++)
		core_push_done(r.c, i, BYTES_LIT("{\"applied\":true}"), 0, r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.said[CORE_PUSH], 3);
	snapshot_deinit(&first);
}

static void a_member_without_heartbeats_counts_if_its_snapshot_lists_this_node(void **state)
{
	(void)state;
	theirs = snapshot_of(OLDER, 3);
	connect_friend(SPEAKS_ALL);
	assert_stays_healthy();
	assert_int_equal(pulls, 1);
}

/* It was approved after its own pull had been refused, and before its protocols were known. */
static void a_member_without_a_snapshot_is_sent_the_current_one(void **state)
{
	struct buf answer = BUF_INIT;

	(void)state;
	connect_friend(SPEAKS_ALL);
	rig_pass(&r, 2000);
	rig_look(&r);
	assert_int_equal(r.said[CORE_PULL], 1);
	assert_ok(pull_answer_print(&answer, NULL, PULL_ERR_NOT_INITIALIZED));
	core_pull_done(r.c, CONN, buf_bytes(&answer), 0, r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.said[CORE_PUSH], 1);
	buf_deinit(&answer);
}

static void a_member_that_is_only_a_moment_behind_counts(void **state)
{
	(void)state;
	theirs = snapshot_with(FRIEND, OLDER);
	connect_friend(SPEAKS_ALL);
	core_sync_now(r.c, r.wall, r.now);
	rig_look(&r);
	answer_pull();
	run_for(1000);
	assert_int_equal(r.state, CORE_HEALTHY);
	core_push_done(r.c, CONN, BYTES_LIT("{\"applied\":true}"), 0, r.wall, r.now);
	assert_stays_healthy();
}

static void a_heartbeat_that_is_reused_for_a_new_connection_ends_the_wait(void **state)
{
	struct buf beat = BUF_INIT;

	(void)state;
	connect_friend(SPEAKS_ALL);
	receive_heartbeat();
	core_conn_down(r.c, CONN, CORE_DOWN_REMOTE, "remote_close", r.wall, r.now);
	assert_int_equal(rig_up(&r, CONN + 1, FRIEND), CORE_MEMBER);
	core_protocols(r.c, CONN + 1, SPEAKS_ALL, r.wall, r.now);
	core_sync_now(r.c, r.wall, r.now);
	rig_look(&r);
	core_pull_done(r.c, CONN + 1, BYTES_NONE, P2P_ERR_UNSUPPORTED, r.wall, r.now);
	assert_int_equal(core_heartbeat_in(r.c, CONN + 1, rig_beat(&beat, FRIEND, r.wall), r.wall, r.now), HEARTBEAT_REPLAY);
	rig_pass(&r, 2000);
	rig_look(&r);
	assert_int_equal(r.state, CORE_HEALTHY);
	buf_deinit(&beat);
}

/* That is how members report a lost change. */
static void a_member_with_the_current_snapshot_may_forward_one_without_this_node(void **state)
{
	struct snapshot lost = snapshot_with(FRIEND, OLDER);

	(void)state;
	connect_friend(SPEAKS_ALL);
	assert_int_equal(rig_push(&r, CONN, core_snapshot(r.c)), SNAPSHOT_OK);
	assert_int_equal(rig_push(&r, CONN, &lost), SNAPSHOT_STALE);
	assert_stays_healthy();
	snapshot_deinit(&lost);
}

static void an_ordinary_removal_does_not_pass_through_degraded(void **state)
{
	(void)state;
	theirs = snapshot_with(FRIEND, NEWER);
	connect_friend(SPEAKS_ALL);
	core_snapshot_in(r.c, 1, SNAPSHOT_PUSHED, CONN, buf_bytes(&theirs.raw), r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.state, CORE_HEALTHY);
	core_stored(r.c, r.store_token, true, r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.state, CORE_UNCONFIGURED);
}

static void an_old_or_foreign_heartbeat_does_not_end_an_exclusion(void **state)
{
	struct buf beat = BUF_INIT;
	wall_t before;

	(void)state;
	connect_friend(SPEAKS_ALL);
	before = wall_add_sec(r.wall, -1);
	receive_heartbeat();
	theirs = snapshot_with(FRIEND, OLDER);
	core_sync_now(r.c, r.wall, r.now);
	rig_look(&r);
	answer_pull();
	rig_pass(&r, 2000);
	core_pong(r.c, CONN, NS_PER_MS, r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.state, CORE_DEGRADED);
	assert_int_equal(core_heartbeat_in(r.c, CONN, rig_beat(&beat, FRIEND, before), r.wall, r.now), HEARTBEAT_REPLAY);
	assert_int_equal(
		core_heartbeat_in(r.c, CONN, rig_beat(&beat, THIRD, r.wall), r.wall, r.now), HEARTBEAT_SENDER_MISMATCH);
	core_pong(r.c, CONN, NS_PER_MS, r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.state, CORE_DEGRADED);
	buf_deinit(&beat);
}

int main(void)
{
#define CASE(f) cmocka_unit_test_teardown(f, tear_down)
	const struct CMUnitTest tests[] = {
		CASE(a_member_that_dials_and_sends_no_heartbeat_is_asked_for_its_snapshot),
		CASE(a_member_that_treats_this_node_as_a_contact_stops_counting),
		CASE(a_copy_of_the_current_snapshot_does_not_undo_an_exclusion),
		CASE(a_member_stops_counting_if_its_snapshot_cannot_be_stored),
		CASE(a_new_connection_does_not_extend_the_wait),
		CASE(repeating_the_snapshot_does_not_extend_the_wait),
		CASE(a_member_stops_counting_while_its_snapshot_waits_for_confirmation),
		CASE(a_member_that_keeps_an_older_snapshot_without_this_node_stops_counting),
		CASE(a_member_that_refuses_a_pull_and_ignores_the_push_stops_counting),
		CASE(a_member_that_refused_a_pull_before_this_node_joined_is_asked_again),
		CASE(a_node_that_is_removed_too_disconnects_a_removed_member),
		CASE(a_removed_voter_stays_connected_as_a_guest_while_it_is_needed),
		CASE(a_removed_voter_cannot_stay_by_blocking_the_change),
		CASE(a_removed_voter_is_dialled_only_while_it_is_needed),
		CASE(a_member_that_refused_its_own_dial_counts_again_after_a_heartbeat),
		CASE(a_member_that_refuses_each_connection_counts_only_until_the_refusal),
		CASE(a_heartbeat_makes_the_pull_unnecessary),
		CASE(the_member_that_sent_the_first_snapshot_counts),
		CASE(a_queued_push_is_not_replaced_by_a_pull),
		CASE(a_member_without_heartbeats_counts_if_its_snapshot_lists_this_node),
		CASE(a_member_without_a_snapshot_is_sent_the_current_one),
		CASE(a_member_that_is_only_a_moment_behind_counts),
		CASE(a_heartbeat_that_is_reused_for_a_new_connection_ends_the_wait),
		CASE(a_member_with_the_current_snapshot_may_forward_one_without_this_node),
		CASE(an_ordinary_removal_does_not_pass_through_degraded),
		cmocka_unit_test_teardown(an_old_or_foreign_heartbeat_does_not_end_an_exclusion, tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
