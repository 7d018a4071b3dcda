/* SPDX-License-Identifier: Apache-2.0 */
/* Addresses and signed peer records: which ones the core keeps, stores and passes on. */
#include "proto/p2pos/peers.h"
#include "tests/lib/core_rig.h"

#define FIRST  "/ip4/10.0.0.1/tcp/4100"
#define SECOND "/ip4/10.0.0.2/tcp/4100"

static struct rig r;
static struct buf sealed;

static int set_up(void **state)
{
	(void)state;
	rig_begin(&r, 3);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	buf_deinit(&sealed);
	rig_end(&r);
	return 0;
}

static void withdraw_address(uint8_t who, const char *text)
{
	struct peer_id id = person_id(who);
	struct maddr a = rig_maddr(text);

	core_withdraw_addr(r.c, &id, &a);
}

static struct bytes seal_record(uint8_t who, uint64_t seq, const char *address)
{
	struct peer_record record = {.peer = person_id(who), .seq = seq, .addr_count = 1, .addrs = {rig_maddr(address)}};
	struct key_pair key = person(who);

	buf_reset(&sealed);
	assert_ok(peer_record_seal(&sealed, &key, &record));
	return buf_bytes(&sealed);
}

/* As identify delivers it. */
static int receive_record(uint8_t who, uint64_t seq, const char *address)
{
	int err = core_record(r.c, seal_record(who, seq, address), r.wall, r.now);

	rig_look(&r);
	return err;
}

static int forward_record(uint64_t conn, struct bytes record)
{
	struct buf json = BUF_INIT;
	int err;

	assert_ok(peers_begin(&json));
	assert_ok(peers_add(&json, record));
	assert_ok(peers_end(&json));
	err = core_peers_in(r.c, conn, buf_bytes(&json), r.wall, r.now);
	buf_deinit(&json);
	rig_look(&r);
	return err;
}

static bool is_known_source(const char *text)
{
	struct maddr a = rig_maddr(text);
	struct maddr_ip ip;

	assert_ok(maddr_to_ip(&a, &ip));
	return core_is_known_source(r.c, &ip, r.wall);
}

/* ---- addresses ---- */

static void an_mdns_address_is_kept_only_for_members_and_configured_peers(void **state)
{
	static const struct {
		uint8_t who;
		bool is_kept;
	} rows[] = {{FRIEND, true}, {NON_MEMBER, true}, {NON_MEMBER + 1, false}, {NON_MEMBER + 2, false}};

	(void)state;
	rig_add_address(&r, NON_MEMBER, FIRST, CORE_ADDR_CONFIG);
	rig_add_address(&r, NON_MEMBER + 1, FIRST, CORE_ADDR_IDENTIFY);
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		rig_add_address(&r, rows[i].who, SECOND, CORE_ADDR_MDNS);
		assert_int_equal(rig_has_address(&r, rows[i].who, SECOND), rows[i].is_kept);
	}
}

static void only_a_configured_address_may_use_the_reserved_slots_before_it_has_worked(void **state)
{
	(void)state;
	rig_add_address(&r, FRIEND, FIRST, CORE_ADDR_CONFIG);
	rig_add_address(&r, FRIEND, SECOND, CORE_ADDR_IDENTIFY);
	assert_true(is_known_source(FIRST));
	assert_false(is_known_source(SECOND));
}

static void a_withdrawn_address_is_forgotten(void **state)
{
	(void)state;
	rig_add_address(&r, FRIEND, FIRST, CORE_ADDR_CONFIG);
	withdraw_address(NON_MEMBER, FIRST);
	assert_true(rig_has_address(&r, FRIEND, FIRST));
	withdraw_address(FRIEND, FIRST);
	assert_false(rig_has_address(&r, FRIEND, FIRST));
}

/* ---- records ---- */

static void a_newer_record_replaces_the_addresses_of_an_older_one(void **state)
{
	(void)state;
	assert_ok(receive_record(FRIEND, 0, FIRST));
	assert_int_equal(r.said[CORE_STORE_RECORD], 1);
	assert_true(rig_has_address(&r, FRIEND, FIRST));
	assert_ok(receive_record(FRIEND, 1, SECOND));
	assert_true(rig_has_address(&r, FRIEND, SECOND));
	assert_false(rig_has_address(&r, FRIEND, FIRST));
}

static void a_record_that_is_not_newer_is_stale(void **state)
{
	(void)state;
	assert_ok(receive_record(FRIEND, 5, FIRST));
	assert_err(receive_record(FRIEND, 5, FIRST), P2P_ERR_STALE);
	assert_err(receive_record(FRIEND, 5, SECOND), P2P_ERR_STALE);
	assert_err(receive_record(FRIEND, 4, SECOND), P2P_ERR_STALE);
	assert_int_equal(r.said[CORE_STORE_RECORD], 0);
	assert_false(rig_has_address(&r, FRIEND, SECOND));
}

static void only_the_records_of_other_members_are_kept(void **state)
{
	(void)state;
	assert_err(receive_record(SELF, 1, FIRST), P2P_ERR_STALE);
	assert_err(receive_record(NON_MEMBER, 1, FIRST), P2P_ERR_REFUSED);
	assert_int_equal(rig_up(&r, 1, NON_MEMBER), CORE_GUEST);
	assert_err(receive_record(NON_MEMBER, 1, FIRST), P2P_ERR_REFUSED);
	assert_err(core_record(r.c, BYTES_LIT("no record"), r.wall, r.now), P2P_ERR_INVALID);
}

static void a_forwarded_record_needs_a_member_and_a_valid_signature(void **state)
{
	(void)state;
	assert_int_equal(rig_up(&r, 1, FRIEND), CORE_MEMBER);
	assert_int_equal(rig_up(&r, 2, NON_MEMBER), CORE_GUEST);
	assert_err(forward_record(2, seal_record(THIRD, 1, FIRST)), P2P_ERR_DENIED);
	sealed.data[sealed.len - 1] ^= 1;
	assert_ok(forward_record(1, buf_bytes(&sealed)));
	assert_false(rig_has_address(&r, THIRD, FIRST));
	assert_ok(forward_record(1, seal_record(THIRD, 1, FIRST)));
	assert_true(rig_has_address(&r, THIRD, FIRST));
	assert_int_equal(r.said[CORE_STORE_RECORD], 1);
}

static void the_response_has_our_record_and_those_of_the_members(void **state)
{
	struct buf json = BUF_WITH_MAX(PEERS_BYTES_MAX);
	struct peers records = {0};

	(void)state;
	assert_ok(receive_record(THIRD, 1, FIRST));
	assert_ok(core_peers_print(r.c, seal_record(SELF, 1, SECOND), &json));
	assert_ok(peers_parse(buf_bytes(&json), &records));
	assert_int_equal(records.count, 2);
	assert_true(bytes_eq(peers_at(&records, 0), buf_bytes(&sealed)));
	assert_true(bytes_eq(peers_at(&records, 1), seal_record(THIRD, 1, FIRST)));
	peers_deinit(&records);
	buf_deinit(&json);
}

static void the_response_leaves_out_a_record_that_does_not_fit(void **state)
{
	struct buf json = BUF_WITH_MAX(PEERS_BYTES_MAX), small;
	struct peers records = {0};

	(void)state;
	assert_ok(receive_record(FRIEND, 1, FIRST));
	assert_ok(receive_record(THIRD, 1, SECOND));
	assert_ok(core_peers_print(r.c, BYTES_NONE, &json));
	small = (struct buf)BUF_WITH_MAX(json.len * 3 / 4);
	assert_ok(core_peers_print(r.c, BYTES_NONE, &small));
	assert_ok(peers_parse(buf_bytes(&small), &records));
	assert_int_equal(records.count, 1);
	peers_deinit(&records);
	buf_deinit(&json);
	buf_deinit(&small);
}

/* Verifying all records would delay the start of a large cluster. */
static void a_forming_cluster_verifies_only_the_records_of_neighbours(void **state)
{
	const unsigned members = 16, degree = 4;
	unsigned stored[2] = {0};
	struct core_opts o;

	(void)state;
	rig_end(&r);
	rig_begin(&r, members);
	o = rig_opts(&r);
	o.mesh_full_limit = members - 1;
	o.mesh_degree = degree;
	core_configure(r.c, &o, r.wall, r.now);
	for (unsigned round = 0; round < 2; round++) {
		assert_int_equal(rig_up(&r, 1 + round, FRIEND), CORE_MEMBER);
		for (uint8_t who = THIRD; who < SELF + members; who++) {
			assert_ok(forward_record(1 + round, seal_record(who, 1, FIRST)));
			stored[round] += r.said[CORE_STORE_RECORD];
		}
		core_conn_down(r.c, 1 + round, CORE_DOWN_REMOTE, "remote_eof", r.wall, r.now);
		rig_pass(&r, 30000);
	}
	assert_in_range(stored[0], degree - 1, degree); /* FRIEND may be a neighbour */
	assert_int_equal(stored[0] + stored[1], members - 2);
}

static void a_large_cluster_requests_no_records_if_it_has_those_of_all_online_members(void **state)
{
	(void)state;
	rig_end(&r);
	rig_begin(&r, 130);
	rig_pass(&r, 30000); /* it is no longer forming */
	assert_int_equal(rig_up(&r, 1, FRIEND), CORE_MEMBER);
	core_protocols(r.c, 1, CORE_SPEAKS_PULL | CORE_SPEAKS_PEERS, r.wall, r.now);
	assert_ok(receive_record(FRIEND, 1, FIRST));
	core_sync_now(r.c, r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.said[CORE_ASK_PEERS], 0);
}

int main(void)
{
#define CASE(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		CASE(an_mdns_address_is_kept_only_for_members_and_configured_peers),
		CASE(only_a_configured_address_may_use_the_reserved_slots_before_it_has_worked),
		CASE(a_withdrawn_address_is_forgotten),
		CASE(a_newer_record_replaces_the_addresses_of_an_older_one),
		CASE(a_record_that_is_not_newer_is_stale),
		CASE(only_the_records_of_other_members_are_kept),
		CASE(a_forwarded_record_needs_a_member_and_a_valid_signature),
		CASE(the_response_has_our_record_and_those_of_the_members),
		CASE(the_response_leaves_out_a_record_that_does_not_fit),
		CASE(a_forming_cluster_verifies_only_the_records_of_neighbours),
		CASE(a_large_cluster_requests_no_records_if_it_has_those_of_all_online_members),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
