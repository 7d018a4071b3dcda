/* SPDX-License-Identifier: Apache-2.0 */
/* Two and three connections to one member, as the core carries out the choice of proto/mesh/conn_choice.h. */
#include "tests/lib/core_rig.h"

#define MEMBERS 10
#define OLD     1
#define SECOND  2
#define LAST    3
#define ADDRESS "/ip4/192.0.2.7/tcp/4100"

static struct rig r;

static int tear_down(void **state)
{
	(void)state;
	rig_end(&r);
	return 0;
}

static int set_up(void **state)
{
	(void)state;
	rig_begin(&r, MEMBERS);
	return 0;
}

/* Returns a member whose ID is larger, or smaller, than this node's. */
static uint8_t find_member(bool is_larger)
{
	struct peer_id self = person_id(SELF);

	for (uint8_t who = FRIEND; who < SELF + MEMBERS; who++) {
		struct peer_id id = person_id(who);

		if ((peer_id_cmp(&id, &self) > 0) == is_larger)
			return who;
	}
	fail();
	return 0;
}

static bool is_open(uint64_t conn)
{
	return core_conn_class(r.c, conn) == CORE_MEMBER;
}

/* The member dials twice, and this node waits for the first connection to answer a ping. */
static void accept_two(uint8_t who)
{
	assert_int_equal(rig_up(&r, OLD, who), CORE_MEMBER);
	core_protocols(r.c, OLD, CORE_SPEAKS_SUSPECT, r.wall, r.now);
	assert_int_equal(rig_up(&r, SECOND, who), CORE_MEMBER);
	rig_look(&r);
	assert_int_equal(r.said[CORE_PING], 1);
}

static void a_second_connection_causes_no_complaint(void **state)
{
	(void)state;
	accept_two(FRIEND);
	assert_int_equal(r.said[CORE_SEND_SUSPECT], 0);
}

static void the_second_is_closed_at_once_if_no_heartbeat_has_named_the_first_process(void **state)
{
	(void)state;
	accept_two(FRIEND);
	rig_pass(&r, 10);
	core_pong(r.c, OLD, NS_PER_MS, r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.closed, SECOND);
	assert_string_equal(r.why, "supplanted");
}

static void a_third_connection_from_the_same_side_is_refused(void **state)
{
	(void)state;
	accept_two(FRIEND);
	assert_int_equal(rig_up(&r, LAST, FRIEND), CORE_REFUSED);
	assert_string_equal(r.why, "duplicate");
	assert_true(is_open(OLD) && is_open(SECOND));
}

static void a_third_connection_replaces_the_second_if_the_smaller_id_dialled_it(void **state)
{
	uint8_t who = find_member(true);

	(void)state;
	accept_two(who);
	assert_int_equal(rig_up_dialled(&r, LAST, who, ADDRESS), CORE_MEMBER);
	assert_true(is_open(LAST) && !is_open(SECOND));
}

static void a_third_connection_is_closed_if_the_larger_id_dialled_it(void **state)
{
	uint8_t who = find_member(false);

	(void)state;
	accept_two(who);
	(void)rig_up_dialled(&r, LAST, who, ADDRESS);
	assert_true(is_open(SECOND) && !is_open(LAST));
}

static void the_loser_stays_open_until_data_arrives_on_the_dialled_winner(void **state)
{
	uint8_t who = find_member(true);

	(void)state;
	assert_int_equal(rig_up(&r, OLD, who), CORE_MEMBER);
	assert_int_equal(rig_up_dialled(&r, SECOND, who, ADDRESS), CORE_MEMBER);
	core_heard(r.c, OLD, r.wall, r.now);
	assert_true(is_open(OLD) && is_open(SECOND));
	core_heard(r.c, SECOND, r.wall, r.now);
	assert_true(is_open(SECOND) && !is_open(OLD));
	assert_true(rig_member(&r, who).online);
}

int main(void)
{
#define CASE(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		CASE(a_second_connection_causes_no_complaint),
		CASE(the_second_is_closed_at_once_if_no_heartbeat_has_named_the_first_process),
		CASE(a_third_connection_from_the_same_side_is_refused),
		CASE(a_third_connection_replaces_the_second_if_the_smaller_id_dialled_it),
		CASE(a_third_connection_is_closed_if_the_larger_id_dialled_it),
		CASE(the_loser_stays_open_until_data_arrives_on_the_dialled_winner),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
