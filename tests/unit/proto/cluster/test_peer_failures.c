/* SPDX-License-Identifier: Apache-2.0 */
/* Which closed connections count as a lost snapshot, the symptom of a path that drops large packets. */
#include "proto/cluster/inspect.h"
#include "tests/lib/core_rig.h"

#define LARGE_CLUSTER 30  /* its snapshot needs several packets */
#define STUCK_MS      300 /* a ping is stuck after this time without a response */

enum ending { CLOSED_BY_PEER, REPLACED };

struct scenario {
	unsigned members;
	bool is_pulling; /* the peer never answers the request for its snapshot */
	bool answers_ping;
	int64_t wait_ms; /* from the ping to the end of the connection */
};

static struct core_peer inspect_friend(const struct rig *r)
{
	struct peer_id id = person_id(FRIEND);
	struct core_peer peer;

	assert_true(core_peer_get(r->c, &id, r->now, &peer));
	return peer;
}

/* Runs until the core pings its only connection. */
static void await_ping(struct rig *r)
{
	for (unsigned ms = 0; ms < 2000 && !r->said[CORE_PING]; ms++) {
		rig_pass(r, 1);
		rig_look(r);
	}
	assert_int_equal(r->said[CORE_PING], 1);
}

static void end_connection(struct rig *r, enum ending ending)
{
	if (ending == CLOSED_BY_PEER) {
		core_conn_down(r->c, 1, CORE_DOWN_REMOTE, "remote_close", r->wall, r->now);
		return;
	}
	assert_int_equal(rig_up(r, 2, FRIEND), CORE_MEMBER);
	core_conn_down(r->c, 1, CORE_DOWN_OURS, "replaced", r->wall, r->now);
}

/* Returns the peer's count of lost snapshots. The connection ends long before it would time out. */
static unsigned count_lost_snapshots(struct scenario s, enum ending ending)
{
	struct rig r;
	unsigned lost;

	rig_begin(&r, s.members);
	assert_int_equal(rig_up(&r, 1, FRIEND), CORE_MEMBER);
	core_protocols(r.c, 1, s.is_pulling ? CORE_SPEAKS_PULL : 0, r.wall, r.now);
	if (s.is_pulling)
		core_sync_now(r.c, r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.said[CORE_PULL], s.is_pulling);
	await_ping(&r);
	if (s.answers_ping)
		core_pong(r.c, 1, 0, r.wall, r.now);
	rig_pass(&r, s.wait_ms);
	rig_look(&r);
	assert_int_equal(r.said[CORE_CLOSE], 0);
	end_connection(&r, ending);
	rig_look(&r);
	lost = inspect_friend(&r).failures->lost_snapshots;
	rig_end(&r);
	return lost;
}

static void assert_lost_snapshots(struct scenario s, unsigned expected)
{
	assert_int_equal(count_lost_snapshots(s, CLOSED_BY_PEER), expected);
	assert_int_equal(count_lost_snapshots(s, REPLACED), expected);
}

static void a_transfer_that_ends_with_a_stuck_ping_is_a_lost_snapshot(void **state)
{
	(void)state;
	assert_lost_snapshots((struct scenario){.members = LARGE_CLUSTER, .is_pulling = true, .wait_ms = STUCK_MS}, 1);
}

static void a_ping_that_was_just_sent_is_not_stuck(void **state)
{
	(void)state;
	assert_lost_snapshots(
		(struct scenario){.members = LARGE_CLUSTER, .is_pulling = true, .wait_ms = STUCK_MS - 1}, 0);
}

static void an_answered_ping_is_not_stuck(void **state)
{
	const struct scenario s = {
		.members = LARGE_CLUSTER, .is_pulling = true, .answers_ping = true, .wait_ms = STUCK_MS};

	(void)state;
	assert_lost_snapshots(s, 0);
}

static void a_stuck_ping_without_a_large_transfer_is_no_lost_snapshot(void **state)
{
	(void)state;
	assert_lost_snapshots((struct scenario){.members = LARGE_CLUSTER, .wait_ms = STUCK_MS}, 0);
	assert_lost_snapshots((struct scenario){.members = 2, .is_pulling = true, .wait_ms = STUCK_MS}, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_transfer_that_ends_with_a_stuck_ping_is_a_lost_snapshot),
		cmocka_unit_test(a_ping_that_was_just_sent_is_not_stuck),
		cmocka_unit_test(an_answered_ping_is_not_stuck),
		cmocka_unit_test(a_stuck_ping_without_a_large_transfer_is_no_lost_snapshot),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
