/* SPDX-License-Identifier: Apache-2.0 */
/* Relayed connections count as evidence like direct ones, and are replaced by direct ones. */
#include "tests/lib/core_rig.h"

#define RELAYED "/ip4/8.8.8.8/udp/4100/quic-v1/p2p/12D3KooWRCHuBDEvm3RrgrPbnFitkuLGkTZtbWjbgaUoLnM35Bvg/p2p-circuit"
#define DIRECT  "/ip4/9.9.9.9/tcp/50000"

static struct core_member member(struct rig *r, uint8_t who)
{
	struct peer_id id = person_id(who);
	struct core_member m;

	assert_true(core_member_get(r->c, &id, r->wall, r->now, &m));
	return m;
}

static void a_direct_connection_replaces_a_relayed_one(void **state)
{
	static const int64_t ages_ms[] = {10, 60000};

	(void)state;
	for (size_t i = 0; i < 2; i++) {
		struct rig r;

		rig_begin(&r, 3);
		assert_int_equal(rig_up_from(&r, 1, FRIEND, RELAYED), CORE_MEMBER);
		for (int64_t ms = 0; ms < ages_ms[i]; ms += 1000) {
			rig_pass(&r, 1000);
			core_heard(r.c, 1, r.wall, r.now);
		}
		assert_int_equal(rig_up_from(&r, 2, FRIEND, DIRECT), CORE_MEMBER);
		rig_look(&r);
		assert_int_equal(r.closed, 1);
		assert_int_equal(member(&r, FRIEND).conn, 2);
		assert_true(member(&r, FRIEND).online);
		core_conn_down(r.c, 1, CORE_DOWN_OURS, r.why, r.wall, r.now);
		rig_end(&r);
	}
}

static void a_relayed_connection_does_not_replace_a_working_direct_one(void **state)
{
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	assert_int_equal(rig_up_from(&r, 1, FRIEND, DIRECT), CORE_MEMBER);
	rig_pass(&r, 10);
	(void)rig_up_from(&r, 2, FRIEND, RELAYED);
	rig_look(&r);
	assert_int_equal(r.closed, 2);
	assert_int_equal(member(&r, FRIEND).conn, 1);
	rig_end(&r);
}

/* A member is not declared dead because its relay failed. The usual timeout applies, from when it was last heard. */
static void a_relay_failure_is_not_a_member_failure(void **state)
{
	static const struct {
		const char *from, *detail;
		bool stays;
	} rows[] = {
		{RELAYED, "remote_eof", true},
		{RELAYED, "transport_failed", true},
		{RELAYED, "remote_shutdown", false}, /* the member itself closed gracefully */
		{DIRECT, "remote_eof", false},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct rig r;

		rig_begin(&r, 3);
		assert_int_equal(rig_up_from(&r, 1, FRIEND, rows[i].from), CORE_MEMBER);
		rig_pass(&r, 1000);
		core_pong(r.c, 1, NS_PER_MS, r.wall, r.now);
		rig_pass(&r, 1000);
		core_conn_down(r.c, 1, CORE_DOWN_REMOTE, rows[i].detail, r.wall, r.now);
		assert_that(member(&r, FRIEND).online == rows[i].stays, rows[i].detail);
		if (rows[i].stays) {
			assert_string_not_equal(member(&r, FRIEND).why, "restarting");
			rig_pass(&r, 2900);
			assert_true(member(&r, FRIEND).online);
			rig_pass(&r, 200);
			assert_false(member(&r, FRIEND).online);
		}
		rig_end(&r);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_direct_connection_replaces_a_relayed_one),
		cmocka_unit_test(a_relayed_connection_does_not_replace_a_working_direct_one),
		cmocka_unit_test(a_relay_failure_is_not_a_member_failure),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
