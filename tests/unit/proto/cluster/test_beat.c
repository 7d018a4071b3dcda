/* SPDX-License-Identifier: Apache-2.0 */
/* When this node signs a new heartbeat, and when it reuses the last one. */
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

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_new_connection_gets_a_heartbeat_from_the_last_second),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
