/* SPDX-License-Identifier: Apache-2.0 */
/* Relayed connections count as evidence like direct ones, and are replaced by direct ones. */
#include "proto/diagnose/tolerance.h"
#include "proto/keys/peer_record.h"
#include "tests/lib/core_rig.h"

#include <stdio.h>

#include "proto/cluster/relays.h"
#include "tests/lib/seeds.h"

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

/* Lets a second pass, and fails every dial. Returns one bit for each host 9.9.9.N that was dialled. */
static uint32_t fail_dials(struct rig *r)
{
	struct core_decision d;
	uint32_t hosts = 0;

	r->now = mono_add_ms(r->now, 1000);
	r->wall = wall_add_sec(r->wall, 1);
	core_pong(r->c, 1, NS_PER_MS, r->wall, r->now);
	core_tick(r->c, r->wall, r->now);
	while (core_next(r->c, &d)) {
		struct maddr_ip ip;

		if (d.kind != CORE_DIAL)
			continue;
		for (size_t i = 0; i < d.u.dial->count; i++) {
			assert_int_not_equal(maddr_kind(&d.u.dial->addrs[i]), MADDR_CIRCUIT);
			assert_ok(maddr_to_ip(&d.u.dial->addrs[i], &ip));
			hosts |= 1U << ip.ip[3];
		}
		core_dial_done(r->c, d.u.dial->id, r->wall, r->now);
	}
	core_pong(r->c, 1, NS_PER_MS, r->wall, r->now);
	return hosts;
}

static void both_ends_keep_trying_every_direct_address_of_a_relayed_member(void **state)
{
	(void)state;
	for (int is_dialer = 0; is_dialer < 2; is_dialer++) {
		uint32_t known = 0, tried = 0;
		unsigned dials = 0;
		struct rig r;

		rig_begin(&r, 2);
		rig_add_address(&r, FRIEND, RELAYED, CORE_ADDR_RECORD);
		for (unsigned i = 1; i < CORE_PEER_ADDRS_MAX; i++) {
			char address[64];

			(void)snprintf(address, sizeof(address), "/ip4/9.9.9.%u/tcp/443", i);
			rig_add_address(&r, FRIEND, address, CORE_ADDR_RECORD);
			known |= 1U << i;
		}
		assert_int_equal((is_dialer ? rig_up_dialled : rig_up_from)(&r, 1, FRIEND, RELAYED), CORE_MEMBER);
		for (int s = 0; s < 30; s++)
			tried |= fail_dials(&r);
		assert_int_equal(tried, known);
		for (int s = 0; s < 3600; s++)
			dials += fail_dials(&r) != 0;
		assert_in_range(dials, 30, 36);
		rig_end(&r);
	}
}

static const char *name_circuit(unsigned relay, char to[160])
{
	const struct peer_id id = person_id((uint8_t)(SELF + relay));
	char text[PEER_ID_TEXT_SIZE];

	(void)snprintf(to, 160, "/ip4/8.8.8.8/tcp/4100/p2p/%s/p2p-circuit", peer_id_text(&id, text));
	return to;
}

static void announce_address(struct rig *r, uint8_t who, const char *address)
{
	struct peer_record record = {.peer = person_id(who), .seq = 1, .addr_count = 1};
	const struct key_pair key = person(who);
	struct buf sealed = BUF_INIT;

	assert_ok(maddr_parse(bytes_str(address), &record.addrs[0]));
	assert_ok(peer_record_seal(&sealed, &key, &record));
	assert_ok(core_record(r->c, buf_bytes(&sealed), r->wall, r->now));
	buf_deinit(&sealed);
}

/* No member reports its paths here, so none counts as a forwarder. */
static bool depends_on_relay(const struct rig *r)
{
	struct node_facts facts =
		node_facts_collect(&(struct node_sources){.core = r->c, .wall = r->wall, .now = r->now});
	struct relay_dependency found;
	bool is_found = tolerance_find_relay_dependency(&facts, &found);

	node_facts_deinit(&facts);
	return is_found;
}

static void a_relay_outside_the_cluster_is_a_dependency_too(void **state)
{
	char text[160];
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	(void)rig_up_from(&r, 1, FRIEND, name_circuit(7, text));
	(void)rig_up_from(&r, 2, THIRD, name_circuit(7, text));
	assert_true(depends_on_relay(&r));
	rig_end(&r);
}

/* Members 1 and 2 are relays. Each of the others is offline, direct, behind one of them, or behind both. */
static void a_relay_is_reported_exactly_if_quorum_needs_its_circuits(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(200); seed++) {
		unsigned count = 4 + (unsigned)(seed % 5), quorum = count / 2 + 1, online = 3, behind[3] = {0};
		bool is_needed = false;
		struct rng_seeded random;
		char text[160];
		struct rig r;

		rng_seed(&random, seed);
		rig_begin(&r, count);
		(void)rig_up(&r, 1, FRIEND);
		(void)rig_up(&r, 2, THIRD);
		for (unsigned i = 3; i < count; i++) {
			unsigned relay = (unsigned)rng_below(&random.rng, 4);
			uint8_t who = (uint8_t)(SELF + i);

			if (relay == 3)
				continue;
			online++;
			(void)rig_up_from(&r, i, who, relay ? name_circuit(relay, text) : DIRECT);
			rig_add_address(&r, who, name_circuit(0, text), CORE_ADDR_RECORD); /* this node is of no use */
			if (relay && rng_below(&random.rng, 3) == 0)
				announce_address(&r, who, name_circuit(3 - relay, text));
			else
				behind[relay]++;
		}
		for (unsigned relay = 1; relay <= 2; relay++)
			is_needed |= online - 1 >= quorum && online - 1 - behind[relay] < quorum;
		if (depends_on_relay(&r) != is_needed)
			fail_msg("a dependency is %s; " SEEDS_AGAIN, is_needed ? "missed" : "invented", SEEDS_AGAIN_OF(seed));
		rig_end(&r);
	}
}

static void a_relayed_member_that_does_not_vote_is_no_dependency(void **state)
{
	const struct key_pair admin = person(GOLDEN_ADMIN_SEED);
	const struct admin_proof proof =
		proof_for("prod", GOLDEN_ADMIN_SEED, GOLDEN_SYSTEM_SEED, "2026-01-01T00:00:00Z", "2027-01-01T00:00:00Z");

	(void)state;
	for (unsigned relayed = 2; relayed <= 3; relayed++) {
		struct member_list members = {0};
		struct snapshot s;
		char text[160];
		struct rig r;

		rig_begin(&r, 0);
		for (unsigned i = 0; i < 4; i++) {
			const struct peer_id id = person_id((uint8_t)(SELF + i));

			assert_ok(member_list_add(&members, &id));
			(void)member_list_set_voting(&members, &id, i < 3);
		}
		assert_ok(snapshot_build(&s, "prod", r.wall, &members, &proof, &admin, NULL));
		(void)rig_up(&r, 1, FRIEND);
		assert_int_equal(rig_push(&r, 1, &s), SNAPSHOT_OK);
		core_pong(r.c, 1, NS_PER_MS, r.wall, r.now);
		for (unsigned i = 2; i < 4; i++)
			(void)rig_up_from(&r, i, (uint8_t)(SELF + i), i == relayed ? name_circuit(1, text) : DIRECT);
		assert_int_equal(depends_on_relay(&r), relayed == 2);
		snapshot_deinit(&s);
		member_list_deinit(&members);
		rig_end(&r);
	}
}

/* Counts the DNS lookups in the 30 s after the loss of a relay, while another member stays connected. */
static unsigned count_lookups(size_t wanted_reservations)
{
	const struct peer_id relay = person_id(FRIEND);
	unsigned count = 0;
	struct rig r;

	rig_begin(&r, 3);
	(void)rig_up(&r, 1, THIRD);
	(void)rig_up(&r, 2, FRIEND);
	core_set_reservations(r.c, &relay, 1, wanted_reservations);
	rig_pass_responding(&r, 10000, 2);
	core_conn_down(r.c, 2, CORE_DOWN_REMOTE, "remote_eof", r.wall, r.now);
	for (int i = 0; i < 300; i++) {
		rig_look(&r);
		rig_pass(&r, 100);
		count += r.said[CORE_RESOLVE];
		core_pong(r.c, 1, NS_PER_MS, r.wall, r.now);
	}
	rig_end(&r);
	return count;
}

static void a_missing_relay_is_looked_up_often(void **state)
{
	(void)state;
	assert_in_range(count_lookups(2), 5, 8);
	assert_true(count_lookups(0) <= 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_direct_connection_replaces_a_relayed_one),
		cmocka_unit_test(a_relayed_connection_does_not_replace_a_working_direct_one),
		cmocka_unit_test(a_relay_failure_is_not_a_member_failure),
		cmocka_unit_test(both_ends_keep_trying_every_direct_address_of_a_relayed_member),
		cmocka_unit_test(a_relay_outside_the_cluster_is_a_dependency_too),
		cmocka_unit_test(a_relay_is_reported_exactly_if_quorum_needs_its_circuits),
		cmocka_unit_test(a_relayed_member_that_does_not_vote_is_no_dependency),
		cmocka_unit_test(a_missing_relay_is_looked_up_often),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
