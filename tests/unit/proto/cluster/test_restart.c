/* SPDX-License-Identifier: Apache-2.0 */
/* The grace period of a member that announces a restart (docs/internals/features.md, N-11). */
#include "proto/base/err.h"
#include "proto/p2pos/restart.h"
#include "tests/lib/core_rig.h"

static int tell(struct rig *r, uint64_t conn, uint8_t who)
{
	struct key_pair k = person(who);
	struct restart_notice n;
	struct buf json = BUF_INIT;
	int err;

	restart_sign(&n, "prod", r->wall, 8000, &k);
	assert_ok(restart_print(&json, &n));
	err = core_restart_in(r->c, conn, buf_bytes(&json), r->wall, r->now);
	buf_deinit(&json);
	return err;
}

static size_t online(const struct rig *r)
{
	struct core_view v;

	core_view(r->c, r->wall, r->now, &v);
	return v.online;
}

static void an_announced_restart_has_a_grace_period(void **state)
{
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	(void)rig_up(&r, 1, FRIEND);
	assert_ok(tell(&r, 1, FRIEND));
	core_conn_down(r.c, 1, CORE_DOWN_REMOTE, "bye", r.wall, r.now);
	rig_pass(&r, 3999); /* net.dead_after limits the announced time */
	assert_int_equal(online(&r), 2);
	rig_pass(&r, 1);
	assert_int_equal(online(&r), 1);
	rig_look(&r);
	rig_end(&r);
}

static void one_restart_notice_per_minute_is_accepted(void **state)
{
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	(void)rig_up(&r, 1, FRIEND);
	assert_ok(tell(&r, 1, FRIEND));
	for (unsigned s = 0; s < 59; s++) {
		rig_pass(&r, 1000);
		core_heard(r.c, 1, r.wall, r.now);
	}
	rig_pass(&r, 999);
	assert_err(tell(&r, 1, FRIEND), P2P_ERR_FULL);
	rig_pass(&r, 1);
	assert_ok(tell(&r, 1, FRIEND));
	rig_look(&r);
	rig_end(&r);
}

static void restart_notices_pass_only_between_members(void **state)
{
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	(void)rig_up(&r, 1, STRANGER);
	(void)rig_up(&r, 2, FRIEND);
	assert_err(tell(&r, 1, STRANGER), P2P_ERR_DENIED);
	assert_err(tell(&r, 3, FRIEND), P2P_ERR_DENIED); /* no such conn */
	assert_err(tell(&r, 2, THIRD), P2P_ERR_MISMATCH);
	assert_ok(tell(&r, 2, FRIEND)); /* the refused notices did not count */
	rig_look(&r);
	rig_end(&r);
	rig_begin(&r, 0);
	(void)rig_up(&r, 1, FRIEND);
	assert_err(tell(&r, 1, FRIEND), P2P_ERR_DENIED);
	assert_int_equal(core_restarting(r.c, r.wall, r.now), 0);
	rig_look(&r);
	rig_end(&r);
}

static void a_restart_is_announced_to_members_that_support_it(void **state)
{
	struct rig r;

	(void)state;
	rig_begin(&r, 4);
	for (uint64_t conn = 1; conn <= 4; conn++)
		(void)rig_up(&r, conn, conn < 4 ? (uint8_t)(SELF + conn) : STRANGER);
	core_protocols(r.c, 1, CORE_SPEAKS_RESTART, r.wall, r.now);
	core_protocols(r.c, 2, CORE_SPEAKS_HEARTBEAT, r.wall, r.now);
	core_protocols(r.c, 3, CORE_SPEAKS_RESTART | CORE_SPEAKS_HEARTBEAT, r.wall, r.now);
	core_protocols(r.c, 4, CORE_SPEAKS_RESTART, r.wall, r.now);
	rig_look(&r);
	assert_int_equal(core_restarting(r.c, r.wall, r.now), 2);
	rig_look(&r);
	assert_int_equal(r.said[CORE_SEND_RESTART], 2);
	rig_end(&r);
}

/* Evidence from before the node's own restart does not count afterwards. */
static void a_restarted_node_counts_only_itself(void **state)
{
	struct snapshot s = snapshot_of("2026-06-01T12:00:00Z", 3);
	struct core_stored_mark marks[] = {{.peer = person_id(FRIEND), .heartbeat_ts = WALL_ZERO},
		{.peer = person_id(SELF), .heartbeat_ts = WALL_ZERO}};
	struct core_memory m = {.snapshot = buf_bytes(&s.raw), .marks = marks, .mark_count = 2};
	struct rig r;

	(void)state;
	rig_begin(&r, 0);
	marks[0].last_seen = marks[1].last_seen = r.wall;
	core_load(r.c, &m, r.wall, r.now);
	rig_look(&r);
	assert_int_equal(online(&r), 1);
	rig_end(&r);
	snapshot_deinit(&s);
}

static void a_refusal_by_the_stopping_process_keeps_the_grace_period(void **state)
{
	static const char *const reasons[] = {"remote_gated", "remote_shutdown"};
	struct rig r;

	(void)state;
	for (size_t i = 0; i < 2; i++) {
		rig_begin(&r, 3);
		(void)rig_up(&r, 1, FRIEND);
		assert_ok(tell(&r, 1, FRIEND));
		core_conn_down(r.c, 1, CORE_DOWN_REMOTE, "remote_shutdown", r.wall, r.now);
		rig_pass(&r, 100);
		(void)rig_up(&r, 2, FRIEND);
		core_conn_down(r.c, 2, CORE_DOWN_REMOTE, reasons[i], r.wall, r.now);
		rig_pass(&r, 3899);
		assert_int_equal(online(&r), 2);
		rig_pass(&r, 1);
		assert_int_equal(online(&r), 1);
		(void)rig_up(&r, 3, FRIEND); /* an excluded member would also need a heartbeat */
		assert_int_equal(online(&r), 2);
		rig_end(&r);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_announced_restart_has_a_grace_period),
		cmocka_unit_test(a_refusal_by_the_stopping_process_keeps_the_grace_period),
		cmocka_unit_test(one_restart_notice_per_minute_is_accepted),
		cmocka_unit_test(restart_notices_pass_only_between_members),
		cmocka_unit_test(a_restart_is_announced_to_members_that_support_it),
		cmocka_unit_test(a_restarted_node_counts_only_itself),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
