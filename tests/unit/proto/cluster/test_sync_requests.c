/* SPDX-License-Identifier: Apache-2.0 */
/* The anti-entropy requests that a node sends in a cluster without a full mesh: when, to whom, and with what content.
 * test_anti_entropy.c covers the messages that it receives. */
#include "proto/p2pos/heartbeat_sync.h"
#include "tests/lib/core_rig.h"

#define MEMBERS  130
#define FAR      0x50 /* a member without a connection */
#define STEP_MS  10
#define LIMIT_MS 10000

static struct rig r;
static struct heartbeat_sync request; /* the last one that was sent */
static uint64_t request_conn;         /* its recipient */
static uint64_t silent_conn;          /* answers no ping */

static int tear_down(void **state)
{
	(void)state;
	heartbeat_sync_deinit(&request);
	request_conn = silent_conn = 0;
	rig_end(&r);
	return 0;
}

static void connect_neighbour(uint64_t conn)
{
	assert_int_equal(rig_up(&r, conn, (uint8_t)(SELF + conn)), CORE_MEMBER);
	core_protocols(r.c, conn, CORE_SPEAKS_BEAT_SYNC, r.wall, r.now);
}

static void begin(unsigned members, unsigned neighbours)
{
	rig_begin(&r, members);
	for (uint64_t conn = 1; conn <= neighbours; conn++)
		connect_neighbour(conn);
}

/* Returns the time until the next request, or LIMIT_MS if there is none. */
static int64_t await_request(void)
{
	struct core_decision d;
	int64_t ms = 0;

	for (request_conn = 0; !request_conn && ms < LIMIT_MS; ms += STEP_MS) {
		rig_pass(&r, STEP_MS);
		while (core_next(r.c, &d)) {
			if (d.kind == CORE_PING && d.conn != silent_conn)
				core_pong(r.c, d.conn, NS_PER_MS, r.wall, r.now);
			if (d.kind != CORE_SYNC_BEATS)
				continue;
			heartbeat_sync_deinit(&request);
			assert_ok(heartbeat_sync_parse(d.json, &request));
			request_conn = d.conn;
		}
	}
	return ms;
}

static size_t index_of(uint8_t who)
{
	struct peer_id id = person_id(who);
	size_t i = 0;

	while (!peer_id_eq(&core_snapshot(r.c)->members[i].peer, &id))
		i++;
	return i;
}

/* Responds with `copies` of the heartbeat that FAR signed at `ts`. */
static void respond(size_t copies, wall_t ts)
{
	struct heartbeat_sync response = {0};
	struct key_pair key = person(FAR);
	struct buf json = BUF_INIT;
	struct heartbeat h;

	heartbeat_sign(&h, "prod", ts, &key);
	memcpy(response.list, request.list, sizeof(response.list));
	for (size_t i = 0, index = index_of(FAR); i < copies; i++)
		heartbeat_sync_add(&response, index, &h);
	assert_ok(heartbeat_sync_encode(&json, &response));
	assert_ok(core_beat_sync_response(r.c, request_conn, buf_bytes(&json), r.wall, r.now));
	heartbeat_sync_deinit(&response);
	buf_deinit(&json);
}

static void requests_go_to_the_neighbours_in_turn_every_two_seconds(void **state)
{
	uint32_t asked = 0;

	(void)state;
	begin(MEMBERS, 8);
	assert_int_equal(await_request(), 100);
	for (unsigned i = 0; i < 8; i++) {
		asked |= 1u << request_conn;
		assert_in_range(await_request(), 1800, 2210);
	}
	assert_int_equal(asked, 0x1fe);
}

static void a_node_with_few_neighbours_asks_twice_as_often(void **state)
{
	(void)state;
	begin(MEMBERS, 7);
	(void)await_request();
	assert_in_range(await_request(), 900, 1110);
}

static void a_neighbour_whose_ping_is_late_is_skipped(void **state)
{
	(void)state;
	begin(MEMBERS, 3);
	silent_conn = 2;
	for (unsigned i = 0; i < 3 && request_conn != silent_conn; i++)
		(void)await_request();
	assert_int_equal(request_conn, silent_conn);
	for (unsigned i = 0; i < 3; i++) {
		assert_true(await_request() < LIMIT_MS);
		assert_int_not_equal(request_conn, silent_conn);
	}
}

static void requests_end_when_the_cluster_becomes_a_full_mesh(void **state)
{
	struct snapshot small = snapshot_of("2026-06-01T12:30:00Z", 3);

	(void)state;
	begin(MEMBERS, 2);
	assert_int_equal(rig_push(&r, 0, &small), SNAPSHOT_OK);
	assert_int_equal(await_request(), LIMIT_MS);
	snapshot_deinit(&small);
}

static void a_new_neighbour_hastens_the_next_request_only_without_recent_responses(void **state)
{
	(void)state;
	begin(MEMBERS, 8);
	(void)await_request();
	connect_neighbour(9);
	assert_int_equal(await_request(), 100);
	respond(0, r.wall);
	connect_neighbour(10);
	assert_true(await_request() >= 1800);
	for (unsigned i = 0; i < 5; i++)
		(void)await_request();
	connect_neighbour(11);
	assert_int_equal(await_request(), 100);
}

static void an_overloaded_node_sends_no_extra_request(void **state)
{
	(void)state;
	begin(MEMBERS, 8);
	(void)await_request();
	for (unsigned i = 0; i < 4; i++)
		core_stalled(r.c, 500, r.wall, r.now);
	connect_neighbour(9);
	assert_true(await_request() >= 1800);
}

static void a_full_response_is_followed_up_if_it_brought_a_member_online(void **state)
{
	(void)state;
	begin(MEMBERS, 8);
	(void)await_request();
	respond(HEARTBEAT_SYNC_ENTRIES_MAX, r.wall);
	assert_int_equal(await_request(), 100);
	respond(HEARTBEAT_SYNC_ENTRIES_MAX, r.wall);
	assert_true(await_request() >= 1800);
}

static void a_request_states_the_heartbeats_that_this_node_has(void **state)
{
	wall_t ts;

	(void)state;
	begin(MEMBERS, 8);
	(void)await_request();
	assert_int_equal(request.step_ms, 3750);
	assert_int_equal(request.bytes.len, MEMBERS);
	assert_int_equal(request.bytes.data[index_of(FAR)], HEARTBEAT_SYNC_NONE);
	ts = r.wall;
	respond(1, ts);
	assert_true(await_request() >= 1800);
	assert_int_equal(request.bytes.data[index_of(FAR)], heartbeat_sync_stamp(ts, request.step_ms));
}

/* Its successor could have almost the same timestamp, and would not be recognized as newer. */
static void an_old_heartbeat_with_a_recent_timestamp_is_requested_again(void **state)
{
	(void)state;
	begin(MEMBERS, 8);
	(void)await_request();
	respond(1, wall_add_sec(r.wall, 10));
	for (int64_t ms = await_request(); ms <= 30000; ms += await_request())
		assert_int_not_equal(request.bytes.data[index_of(FAR)], HEARTBEAT_SYNC_NONE);
	assert_int_equal(request.bytes.data[index_of(FAR)], HEARTBEAT_SYNC_NONE);
}

#define TEST(f) cmocka_unit_test_teardown(f, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(requests_go_to_the_neighbours_in_turn_every_two_seconds),
		TEST(a_node_with_few_neighbours_asks_twice_as_often),
		TEST(a_neighbour_whose_ping_is_late_is_skipped),
		TEST(requests_end_when_the_cluster_becomes_a_full_mesh),
		TEST(a_new_neighbour_hastens_the_next_request_only_without_recent_responses),
		TEST(an_overloaded_node_sends_no_extra_request),
		TEST(a_full_response_is_followed_up_if_it_brought_a_member_online),
		TEST(a_request_states_the_heartbeats_that_this_node_has),
		TEST(an_old_heartbeat_with_a_recent_timestamp_is_requested_again),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
