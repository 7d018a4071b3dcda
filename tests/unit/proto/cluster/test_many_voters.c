/* SPDX-License-Identifier: Apache-2.0 */
/* A node that has just started postpones work while its many voters connect. */
#include "proto/p2pos/peers.h"
#include "tests/lib/core_rig.h"

#include <stdio.h>

#define MANY 40
#define FEW  18 /* with one connected, 16 are missing */

static struct rig r;

static int tear_down(void **state)
{
	(void)state;
	rig_end(&r);
	return 0;
}

/* Connection 1 is FRIEND's, and so on. */
static void connect_voter(uint8_t conn)
{
	assert_int_equal(rig_up(&r, conn, FRIEND + conn - 1), CORE_MEMBER);
	core_protocols(r.c, conn, CORE_SPEAKS_PEERS | CORE_SPEAKS_STATUS, r.wall, r.now);
}

/* Every voter but FRIEND gets an address. */
static void begin(unsigned voters)
{
	char address[64];

	rig_begin(&r, voters);
	for (unsigned who = THIRD; who < SELF + voters; who++) {
		(void)snprintf(address, sizeof(address), "/ip4/10.0.0.%u/tcp/4100", who);
		rig_add_address(&r, (uint8_t)who, address, CORE_ADDR_CONFIG);
	}
}

/* Fires the timers of all first dials late, as on a host without free CPU time. */
static unsigned count_late_dials(void)
{
	r.now = mono_add_ms(r.now, 500);
	core_tick(r.c, r.wall, r.now);
	rig_look(&r);
	return r.said[CORE_DIAL];
}

static void with_cpu_time_all_are_dialled_at_once(void **state)
{
	(void)state;
	begin(MANY);
	connect_voter(1);
	rig_pass_responding(&r, 500, 1);
	rig_look(&r);
	assert_int_equal(r.said[CORE_DIAL], MANY - 2);
}

static void without_it_two_are_dialled_until_no_more_voters_connect(void **state)
{
	(void)state;
	begin(MANY);
	connect_voter(1);
	assert_int_equal(count_late_dials(), 2);
	for (int i = 0; i < 2; i++)
		assert_int_equal(count_late_dials(), 0);
	assert_int_equal(count_late_dials(), MANY - 4);
}

static void without_it_no_more_are_dialled_than_the_quorum_needs(void **state)
{
	(void)state;
	begin(MANY);
	for (uint8_t conn = 1; conn < MANY / 2; conn++)
		connect_voter(conn);
	assert_int_equal(count_late_dials(), 1);
}

static void few_missing_voters_are_always_dialled_at_once(void **state)
{
	(void)state;
	begin(FEW);
	connect_voter(1);
	assert_int_equal(count_late_dials(), FEW - 2);
}

static void a_new_connection_is_asked_only_for_unknown_addresses(void **state)
{
	(void)state;
	begin(MANY);
	rig_pass(&r, 500); /* all addresses are being dialled, without a response */
	connect_voter(2);
	rig_look(&r);
	assert_int_equal(r.said[CORE_ASK_PEERS], 1); /* for FRIEND */
	connect_voter(1);
	rig_look(&r);
	assert_int_equal(r.said[CORE_ASK_PEERS], 0);
}

static void the_dht_is_not_searched(void **state)
{
	(void)state;
	rig_begin(&r, MANY);
	for (uint8_t conn = 1; conn <= 5; conn++) {
		connect_voter(conn);
		rig_pass_responding(&r, 1000, conn);
	}
	rig_look(&r);
	assert_int_equal(r.said[CORE_FIND] + r.said[CORE_ASK_STATUS], 0);
}

static void the_metadata_of_others_is_forwarded_later(void **state)
{
	const struct key_pair author = person(FRIEND);
	const struct metadata what = {.peer = person_id(FRIEND), .seq = 1, .name = BYTES_LIT("friend")};
	struct buf sealed = BUF_INIT, json = BUF_INIT;

	(void)state;
	rig_begin(&r, MANY);
	connect_voter(1);
	connect_voter(2);
	assert_ok(metadata_seal(&sealed, &author, &what));
	assert_ok(peers_begin_metadata(&json));
	assert_ok(peers_add(&json, buf_bytes(&sealed)));
	assert_ok(peers_end_metadata(&json, 0));
	assert_ok(core_peers_in(r.c, 1, buf_bytes(&json), r.wall, r.now));
	rig_pass_responding(&r, 1000, 2);
	rig_look(&r);
	assert_int_equal(r.said[CORE_SEND_METADATA], 0);
	rig_pass_responding(&r, 15000, 2);
	rig_look(&r);
	assert_int_equal(r.said[CORE_SEND_METADATA], 2);
	buf_deinit(&sealed);
	buf_deinit(&json);
}

#define CASE(name) cmocka_unit_test_teardown(name, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(with_cpu_time_all_are_dialled_at_once),
		CASE(without_it_two_are_dialled_until_no_more_voters_connect),
		CASE(without_it_no_more_are_dialled_than_the_quorum_needs),
		CASE(few_missing_voters_are_always_dialled_at_once),
		CASE(a_new_connection_is_asked_only_for_unknown_addresses),
		CASE(the_dht_is_not_searched),
		CASE(the_metadata_of_others_is_forwarded_later),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
