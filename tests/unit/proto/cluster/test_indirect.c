/* SPDX-License-Identifier: Apache-2.0 */
/* When a member without a connection is probed indirectly, and through which forwarders. THIRD is that member. */
#include "proto/p2pos/indirect_probe.h"
#include "tests/lib/core_rig.h"

#define STEP_MS 10

static struct rig r;

static int tear_down(void **state)
{
	(void)state;
	rig_end(&r);
	return 0;
}

/* Connection 1 is FRIEND's, and the further ones belong to the members after THIRD. */
static void connect_forwarder(uint64_t conn)
{
	assert_int_equal(rig_up(&r, conn, (uint8_t)(conn == 1 ? FRIEND : THIRD + conn - 1)), CORE_MEMBER);
	core_protocols(r.c, conn, CORE_SPEAKS_INDIRECT, r.wall, r.now);
}

struct sent_probe {
	struct indirect_probe message;
	uint64_t conns[2];
	size_t count;
	int64_t after_ms;
};

/* Answers pings until THIRD is probed, for at most ten seconds. */
static struct sent_probe await_probe(void)
{
	const struct peer_id third = person_id(THIRD);
	struct sent_probe sent = {0};
	struct indirect_probe message;
	struct core_decision d;

	while (sent.count == 0 && sent.after_ms < 10000) {
		rig_pass(&r, STEP_MS);
		sent.after_ms += STEP_MS;
		while (core_next(r.c, &d)) {
			if (d.kind == CORE_PING)
				core_pong(r.c, d.conn, NS_PER_MS, r.wall, r.now);
			if (d.kind != CORE_SEND_INDIRECT)
				continue;
			assert_ok(indirect_probe_parse(d.json, &message));
			if (!peer_id_eq(&message.peer, &third))
				continue;
			assert_true(sent.count < 2);
			sent.message = message;
			sent.conns[sent.count++] = d.conn;
		}
	}
	return sent;
}

static void respond(uint64_t conn, struct indirect_probe probe)
{
	struct key_pair key = person(THIRD);
	struct buf json = BUF_INIT;

	indirect_probe_sign(&probe, "prod", &key);
	assert_ok(indirect_probe_encode(&json, &probe));
	assert_ok(core_indirect_in(r.c, conn, buf_bytes(&json), r.wall, r.now));
	buf_deinit(&json);
}

static void apply(const char *issued_at, unsigned members)
{
	struct snapshot s = snapshot_of(issued_at, members);

	assert_int_equal(rig_push(&r, 0, &s), SNAPSHOT_OK);
	snapshot_deinit(&s);
}

static void the_forwarder_of_the_last_response_is_one_of_the_next_two(void **state)
{
	struct sent_probe sent;
	uint64_t working;

	(void)state;
	rig_begin(&r, 8);
	for (uint64_t conn = 1; conn <= 6; conn++)
		connect_forwarder(conn);
	sent = await_probe();
	working = sent.conns[0];
	for (unsigned round = 0; round < 40; round++) {
		assert_int_equal(sent.count, 2);
		assert_int_not_equal(sent.conns[0], sent.conns[1]);
		assert_true(sent.conns[0] == working || sent.conns[1] == working);
		respond(working, sent.message);
		sent = await_probe();
	}
}

static void a_new_member_has_five_seconds_to_connect_by_itself(void **state)
{
	(void)state;
	rig_begin(&r, 2);
	connect_forwarder(1);
	apply("2026-06-01T12:30:00Z", 3);
	assert_int_equal(await_probe().after_ms, 5000);
}

static void a_member_that_was_online_before_is_probed_soon_after_another_is_added(void **state)
{
	(void)state;
	rig_begin(&r, 3);
	(void)rig_up(&r, 9, THIRD);
	core_conn_down(r.c, 9, CORE_DOWN_REMOTE, "remote_eof", r.wall, r.now);
	rig_pass(&r, 40000); /* its probes are now far apart */
	apply("2026-06-01T12:30:00Z", 4);
	connect_forwarder(1);
	assert_int_equal(await_probe().after_ms, 400);
}

static void a_new_forwarder_causes_no_ping_to_connected_members(void **state)
{
	(void)state;
	rig_begin(&r, 40);
	for (uint64_t conn = 1; conn <= 10; conn++)
		connect_forwarder(conn);
	rig_pass(&r, 400);
	rig_look(&r);
	assert_in_range(r.said[CORE_PING], 0, 1); /* the regular probe */
}

#define TEST(f) cmocka_unit_test_teardown(f, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(the_forwarder_of_the_last_response_is_one_of_the_next_two),
		TEST(a_new_member_has_five_seconds_to_connect_by_itself),
		TEST(a_member_that_was_online_before_is_probed_soon_after_another_is_added),
		TEST(a_new_forwarder_causes_no_ping_to_connected_members),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
