/* SPDX-License-Identifier: Apache-2.0 */
/* When this node signs a new heartbeat, and what it concludes from the heartbeats of others. */
#include "proto/p2pos/digest.h"
#include "tests/lib/core_rig.h"

/* Connects a member, and returns the timestamp of the heartbeat that it is sent. */
static wall_t greets(struct rig *r, uint64_t conn, uint8_t who)
{
	struct core_decision d;
	struct heartbeat h = {0};

	assert_int_equal(rig_up(r, conn, who), CORE_MEMBER);
	core_protocols(r->c, conn, CORE_SPEAKS_HEARTBEAT, r->wall, r->now);
	while (core_next(r->c, &d))
		if (d.kind == CORE_SEND_HEARTBEAT && d.conn == conn)
			assert_ok(heartbeat_parse(d.json, &h, NULL));
	return h.ts;
}

static void a_new_connection_gets_a_heartbeat_from_the_last_second(void **state)
{
	wall_t first, second, third;
	struct rig r;

	(void)state;
	rig_begin(&r, 4);
	first = greets(&r, 1, FRIEND);
	assert_int_equal(wall_cmp(first, r.wall), 0);
	rig_pass(&r, 1000);
	second = greets(&r, 2, THIRD);
	assert_int_equal(wall_cmp(second, first), 0); /* which costs no signature */
	rig_pass(&r, 1);
	third = greets(&r, 3, THIRD + 1);
	assert_int_equal(wall_cmp(third, r.wall), 0);
	rig_end(&r);
}

static enum heartbeat_reason receive(struct rig *r, uint64_t conn, uint8_t who, wall_t ts)
{
	struct buf json = BUF_INIT;
	enum heartbeat_reason reason = core_heartbeat_in(r->c, conn, rig_beat(&json, who, ts), r->wall, r->now);

	buf_deinit(&json);
	return reason;
}

static int receive_forwarded(struct rig *r, uint64_t conn, uint8_t who, wall_t ts)
{
	struct key_pair key = person(who);
	struct buf json = BUF_INIT;
	struct heartbeat h;
	int err;

	heartbeat_sign(&h, "prod", ts, &key);
	assert_ok(digest_begin(&json));
	assert_ok(digest_add(&json, &h, 3));
	assert_ok(digest_end(&json));
	err = core_digest_in(r->c, conn, buf_bytes(&json), r->wall, r->now);
	buf_deinit(&json);
	return err;
}

static struct core_member get_member(const struct rig *r, uint8_t who)
{
	struct peer_id id = person_id(who);
	struct core_member m;

	assert_true(core_member_get(r->c, &id, r->wall, r->now, &m));
	return m;
}

static void a_timestamp_is_stored_once_a_minute(void **state)
{
	static const struct {
		int64_t after_ms;
		unsigned stored;
	} steps[] = {{0, 1}, {59999, 0}, {1, 1}};
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	for (size_t i = 0; i < 3; i++) {
		rig_pass(&r, steps[i].after_ms);
		(void)rig_up(&r, i + 1, FRIEND);
		rig_look(&r);
		assert_int_equal(receive(&r, i + 1, FRIEND, r.wall), HEARTBEAT_OK);
		core_conn_down(r.c, i + 1, CORE_DOWN_REMOTE, "remote_eof", r.wall, r.now);
		rig_look(&r);
		assert_int_equal(r.said[CORE_STORE_MARK], steps[i].stored);
	}
	rig_end(&r);
}

static void a_node_without_connections_signs_nothing(void **state)
{
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	rig_pass(&r, 100000);
	rig_look(&r);
	assert_int_equal(r.said[CORE_STORE_MARK], 0); /* its own timestamp would be stored */
	rig_end(&r);
}

static void only_members_forward_heartbeats_and_only_those_of_members_count(void **state)
{
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	(void)rig_up(&r, 1, FRIEND);
	(void)rig_up(&r, 2, STRANGER);
	assert_err(receive_forwarded(&r, 2, THIRD, r.wall), P2P_ERR_DENIED);
	assert_ok(receive_forwarded(&r, 1, STRANGER, r.wall));
	assert_ok(receive_forwarded(&r, 1, STRANGER + 1, r.wall));
	rig_look(&r);
	assert_int_equal(r.said[CORE_STORE_MARK], 0);
	rig_end(&r);
}

static void a_heartbeat_is_the_newest_evidence_on_a_working_connection(void **state)
{
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	(void)rig_up(&r, 1, FRIEND);
	rig_pass(&r, 10);
	assert_int_equal(receive(&r, 1, FRIEND, r.wall), HEARTBEAT_OK);
	assert_string_equal(get_member(&r, FRIEND).why, "heartbeat");
	rig_end(&r);
}

/* The stored timestamp only guards against replays by the member itself. */
static void after_a_restart_a_known_heartbeat_counts_again_if_it_is_forwarded(void **state)
{
	struct snapshot s = snapshot_of("2026-06-01T12:00:00Z", 130);
	struct core_stored_mark mark = {.peer = person_id(THIRD)};
	struct core_opts o;
	struct rig r;

	(void)state;
	rig_begin(&r, 0);
	core_free(r.c);
	o = rig_opts(&r);
	mark.heartbeat_ts = r.wall;
	r.c = core_new(&o, r.wall, r.now);
	core_load(r.c, &(struct core_memory){.snapshot = buf_bytes(&s.raw), .marks = &mark, .mark_count = 1}, r.wall, r.now);
	(void)rig_up(&r, 1, FRIEND);
	assert_ok(receive_forwarded(&r, 1, THIRD, r.wall));
	assert_true(get_member(&r, THIRD).online);
	snapshot_deinit(&s);
	rig_end(&r);
}

static void the_clock_offset_of_a_member_is_forgotten_when_it_stops_being_a_neighbour(void **state)
{
	(void)state;
	for (int is_mesh = 0; is_mesh <= 1; is_mesh++) {
		struct rig r;

		rig_begin(&r, is_mesh ? 3 : 130);
		(void)rig_up(&r, 1, FRIEND);
		(void)rig_up(&r, 2, THIRD);
		assert_int_equal(receive(&r, 2, THIRD, r.wall), HEARTBEAT_OK);
		core_conn_down(r.c, 2, CORE_DOWN_REMOTE, "remote_idle", r.wall, r.now);
		rig_pass(&r, 10);
		assert_ok(receive_forwarded(&r, 1, THIRD, r.wall));
		assert_int_equal(get_member(&r, THIRD).has_skew, is_mesh);
		rig_end(&r);
	}
}

static void a_heartbeat_that_may_have_waited_during_a_stall_shows_no_clock_offset(void **state)
{
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	(void)rig_up(&r, 1, FRIEND);
	core_stalled(r.c, 2000, r.wall, r.now);
	rig_pass(&r, 1000);
	assert_int_equal(receive(&r, 1, FRIEND, r.wall), HEARTBEAT_OK);
	assert_false(get_member(&r, FRIEND).has_skew);
	rig_pass(&r, 1);
	assert_int_equal(receive(&r, 1, FRIEND, r.wall), HEARTBEAT_OK);
	assert_true(get_member(&r, FRIEND).has_skew);
	rig_end(&r);
}

/* A reused heartbeat is younger than two intervals. */
static void a_first_heartbeat_that_is_too_old_for_reuse_shows_a_slow_clock(void **state)
{
	struct rig r;

	(void)state;
	rig_begin(&r, 130);
	(void)rig_up(&r, 1, FRIEND);
	assert_int_equal(receive(&r, 1, FRIEND, wall_add_sec(r.wall, -60)), HEARTBEAT_OK);
	assert_true(get_member(&r, FRIEND).has_skew);
	rig_end(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_new_connection_gets_a_heartbeat_from_the_last_second),
		cmocka_unit_test(a_timestamp_is_stored_once_a_minute),
		cmocka_unit_test(a_node_without_connections_signs_nothing),
		cmocka_unit_test(only_members_forward_heartbeats_and_only_those_of_members_count),
		cmocka_unit_test(a_heartbeat_is_the_newest_evidence_on_a_working_connection),
		cmocka_unit_test(after_a_restart_a_known_heartbeat_counts_again_if_it_is_forwarded),
		cmocka_unit_test(the_clock_offset_of_a_member_is_forgotten_when_it_stops_being_a_neighbour),
		cmocka_unit_test(a_heartbeat_that_may_have_waited_during_a_stall_shows_no_clock_offset),
		cmocka_unit_test(a_first_heartbeat_that_is_too_old_for_reuse_shows_a_slow_clock),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
