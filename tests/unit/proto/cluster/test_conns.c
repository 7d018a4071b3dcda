/* SPDX-License-Identifier: Apache-2.0 */
/* The end of a member's last connection in a full mesh: when it stops counting, and which members get a report. */
#include "proto/liveness/detector.h"
#include "proto/p2pos/suspect.h"
#include "tests/lib/core_rig.h"

#define MEMBERS 10
#define ALL     (MEMBERS - 2) /* without this node and FRIEND */
#define FEW     (DETECTOR_CONFIRMATIONS + 1)
#define TCP     "/ip4/192.0.2.7/tcp/4100"
#define QUIC    "/ip4/192.0.2.7/udp/4100/quic-v1"

static struct rig r;

static int tear_down(void **state)
{
	(void)state;
	rig_end(&r);
	return 0;
}

/* FRIEND has connection 1. */
static void connect_members(const char *address)
{
	rig_begin(&r, MEMBERS);
	for (uint8_t i = 1; i < MEMBERS; i++) {
		assert_int_equal(rig_up_from(&r, i, SELF + i, address), CORE_MEMBER);
		core_protocols(r.c, i, CORE_SPEAKS_SUSPECT, r.wall, r.now);
	}
	rig_look(&r);
}

static void a_loss_is_reported_to_all_only_if_they_cannot_see_it_themselves(void **state)
{
	static const struct {
		const char *address, *detail;
		enum core_down why;
		unsigned reports;
	} rows[] = {
		{QUIC, "remote_unreachable", CORE_DOWN_REMOTE, ALL},
		{QUIC, "transport_failed", CORE_DOWN_ERROR, ALL},
		{QUIC, "remote_shutdown", CORE_DOWN_REMOTE, FEW},
		{TCP, "remote_eof", CORE_DOWN_REMOTE, FEW},
		{TCP, "remote_idle", CORE_DOWN_REMOTE, FEW}, /* a full mesh has no idle connections */
		{QUIC, "shutdown", CORE_DOWN_OURS, 0},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		if (i > 0)
			rig_end(&r);
		connect_members(rows[i].address);
		core_conn_down(r.c, 1, rows[i].why, rows[i].detail, r.wall, r.now);
		rig_look(&r);
		assert_false(rig_member(&r, FRIEND).online);
		assert_int_equal(r.said[CORE_SEND_SUSPECT], rows[i].reports);
	}
}

static void a_loss_that_another_member_has_announced_is_not_announced_again(void **state)
{
	struct peer_id friend = person_id(FRIEND);
	struct buf json = BUF_INIT;

	(void)state;
	connect_members(QUIC);
	assert_ok(suspect_print(&json, &friend));
	assert_ok(core_suspect_in(r.c, 2, buf_bytes(&json), r.wall, r.now));
	rig_look(&r);
	core_conn_down(r.c, 1, CORE_DOWN_REMOTE, "remote_unreachable", r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.said[CORE_SEND_SUSPECT], FEW);
	buf_deinit(&json);
}

static void a_running_member_that_closes_has_a_second_to_reconnect(void **state)
{
	(void)state;
	connect_members(TCP);
	core_conn_down(r.c, 1, CORE_DOWN_REMOTE, "remote_close", r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.said[CORE_SEND_SUSPECT], 0);
	rig_pass(&r, 999);
	assert_true(rig_member(&r, FRIEND).online);
	rig_pass(&r, 1);
	assert_false(rig_member(&r, FRIEND).online);
}

static void a_member_is_dialled_again_before_its_silent_connection_is_closed(void **state)
{
	const unsigned silent_from = 200; /* a new connection gets no backup */
	unsigned dials = 0;

	(void)state;
	connect_members(TCP);
	rig_add_address(&r, FRIEND, "/ip4/10.0.0.2/tcp/4100", CORE_ADDR_CONFIG);
	for (unsigned step = 0; step < 600 && r.closed != 1; step++) {
		dials += r.said[CORE_DIAL];
		rig_pass(&r, 100);
		for (uint64_t conn = step < silent_from ? 1 : 2; conn < MEMBERS; conn++)
			core_pong(r.c, conn, NS_PER_MS, r.wall, r.now);
		rig_look(&r);
	}
	assert_int_equal(r.closed, 1);
	assert_int_not_equal(dials, 0);
}

int main(void)
{
#define CASE(f) cmocka_unit_test_teardown(f, tear_down)
	const struct CMUnitTest tests[] = {
		CASE(a_loss_is_reported_to_all_only_if_they_cannot_see_it_themselves),
		CASE(a_loss_that_another_member_has_announced_is_not_announced_again),
		CASE(a_running_member_that_closes_has_a_second_to_reconnect),
		CASE(a_member_is_dialled_again_before_its_silent_connection_is_closed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
