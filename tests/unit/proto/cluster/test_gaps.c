/* SPDX-License-Identifier: Apache-2.0 */
/* Relays, stored reports, limits and earlier releases; tests/sim/gaps.c covers cuts. Connection N leads to member N. */
#include "proto/cluster/gaps.h"

#include <stdio.h>

#include "proto/keys/peer_record.h"
#include "proto/p2pos/gap_report.h"
#include "proto/p2pos/indirect_probe.h"
#include "proto/p2pos/peers.h"
#include "tests/lib/core_rig.h"

#define DIRECT "/ip4/9.9.9.9/tcp/4100"

static struct rig r;
static struct {
	unsigned members, probes, records, gap_count;
	const char *remote_path; /* between any two other members; NULL if they are not connected */
	bool is_forged;
	struct buf own_record;
	struct core_gap gap;
} net;

static struct peer_id id_of(unsigned member)
{
	return person_id((uint8_t)(SELF + member));
}

static const char *name_circuit(unsigned relay)
{
	static char address[160];
	const struct peer_id id = id_of(relay);
	char text[PEER_ID_TEXT_SIZE];

	(void)snprintf(address, sizeof(address), "/ip4/8.8.8.8/tcp/4100/p2p/%s/p2p-circuit", peer_id_text(&id, text));
	return address;
}

static void connect_member(unsigned member, const char *address)
{
	assert_int_equal(rig_up_from(&r, member, (uint8_t)(SELF + member), address), CORE_MEMBER);
	core_protocols(r.c, member, CORE_SPEAKS_INDIRECT | CORE_SPEAKS_STATUS, r.wall, r.now);
}

/* Connects the first `direct` of the other members. */
static void begin(unsigned members, unsigned direct)
{
	memset(&net, 0, sizeof(net));
	net.members = members;
	rig_begin(&r, members);
	core_set_metadata(r.c, &(struct metadata){0}, r.wall, r.now);
	for (unsigned i = 1; i <= direct; i++)
		connect_member(i, DIRECT);
}

static int end(void **state)
{
	(void)state;
	buf_deinit(&net.own_record);
	rig_end(&r);
	return 0;
}

static void answer_probe(uint64_t conn, struct bytes json)
{
	struct indirect_probe probe;
	struct buf response = BUF_INIT;

	net.probes++;
	assert_ok(indirect_probe_parse(json, &probe));
	for (unsigned i = 1; net.remote_path && i < net.members; i++) {
		const struct key_pair key = person((uint8_t)(SELF + i));
		const struct peer_id id = id_of(i);

		if (!peer_id_eq(&id, &probe.peer))
			continue;
		indirect_probe_sign(&probe, net.is_forged ? "other" : "prod", &key);
		assert_ok(indirect_probe_encode(&response, &probe));
		(void)core_indirect_in(r.c, conn, buf_bytes(&response), r.wall, r.now);
	}
	buf_deinit(&response);
}

static void answer_status(uint64_t conn)
{
	const struct maddr last = rig_maddr(net.remote_path ? net.remote_path : DIRECT);

	for (unsigned i = 1; i < net.members; i++) {
		const struct peer_id id = id_of(i);

		core_note_remote_path(r.c, conn, &id, &last);
	}
}

static void run(int64_t ms)
{
	const struct peer_id self = id_of(0);
	struct core_decision d;

	for (; ms > 0; ms -= 10) {
		rig_pass(&r, 10);
		while (core_next(r.c, &d)) {
			if (d.kind == CORE_PING) {
				core_pong(r.c, d.conn, 0, r.wall, r.now);
			} else if (d.kind == CORE_SEND_INDIRECT) {
				answer_probe(d.conn, d.json);
			} else if (d.kind == CORE_ASK_STATUS) {
				answer_status(d.conn);
			} else if (d.kind == CORE_STORE_NOTE && peer_id_eq(&d.peer, &self)) {
				net.records++;
				buf_reset(&net.own_record);
				assert_ok(buf_put(&net.own_record, d.json));
			}
		}
	}
}

static void seal_metadata(struct buf *out, unsigned member, bool has_report)
{
	const struct key_pair key = person((uint8_t)(SELF + member));
	const struct metadata record = {.peer = id_of(member), .seq = has_report ? 2 : 1};

	assert_ok(metadata_seal_with_gaps(out, &key, &record, has_report ? BYTES_LIT("\x0a\x00") : BYTES_NONE));
}

static void receive_metadata(unsigned member, bool has_report)
{
	struct buf sealed = BUF_INIT, json = BUF_INIT;

	seal_metadata(&sealed, member, has_report);
	assert_ok(peers_begin_metadata(&json));
	assert_ok(peers_add(&json, buf_bytes(&sealed)));
	assert_ok(peers_end_metadata(&json, 0));
	assert_ok(core_peers_in(r.c, member, buf_bytes(&json), r.wall, r.now));
	buf_deinit(&sealed);
	buf_deinit(&json);
}

static void receive_reservation(unsigned member, unsigned relay)
{
	static uint64_t seq;
	const struct key_pair key = person((uint8_t)(SELF + member));
	const struct peer_record record = {id_of(member), ++seq, 1, {rig_maddr(name_circuit(relay))}};
	struct buf sealed = BUF_INIT;

	assert_ok(peer_record_seal(&sealed, &key, &record));
	assert_ok(core_record(r.c, buf_bytes(&sealed), r.wall, r.now));
	buf_deinit(&sealed);
}

static void note_gap(void *arg, const struct core_gap *gap)
{
	(void)arg;
	net.gap = *gap;
	net.gap_count++;
}

static unsigned count_gaps(void)
{
	net.gap_count = 0;
	core_visit_gaps(r.c, r.now, note_gap, NULL);
	return net.gap_count;
}

static bool knows_paths(unsigned member)
{
	const struct peer_id id = id_of(member);

	return core_knows_paths(r.c, &id, r.now);
}

static void assert_relays(size_t count, unsigned last)
{
	const struct peer_id id = id_of(last);

	assert_int_equal(net.gap.relay_count, count);
	assert_true(peer_id_eq(&net.gap.relays[count - 1], &id));
}

static struct bytes get_own_report(void)
{
	return metadata_read_gaps(buf_bytes(&net.own_record));
}

static bool is_reported(unsigned member)
{
	const struct peer_id id = id_of(member);
	struct gap_report report;

	assert_ok(gap_report_decode(get_own_report(), &report));
	return gap_report_find(&report, &id, net.gap.relays, &net.gap.relay_count);
}

static void a_second_relay_counts_only_while_both_ends_can_use_it(void **state)
{
	(void)state;
	begin(5, 2);
	connect_member(3, name_circuit(1));
	run(10);
	assert_true(is_reported(3));
	assert_relays(1, 1);
	receive_reservation(3, 2);
	run(200);
	assert_true(is_reported(3));
	assert_relays(2, 2);
	assert_false(is_reported(4)); /* it is merely offline */
	receive_reservation(3, 4);
	assert_int_equal(count_gaps(), 1);
	assert_relays(1, 1);
}

static void a_circuit_shows_a_gap_without_any_report(void **state)
{
	const struct peer_id ends[] = {id_of(1), id_of(2)};

	(void)state;
	begin(4, 3);
	receive_reservation(2, 3);
	core_visit_circuit(r.c, ends, note_gap, NULL);
	assert_relays(1, 0);
	receive_reservation(1, 3);
	core_visit_circuit(r.c, ends, note_gap, NULL);
	assert_relays(2, 3);
}

static void restart_with(struct bytes stored)
{
	const struct core_opts opts = rig_opts(&r);
	const struct core_note note = {"card:any", stored};
	struct snapshot s = snapshot_of("2026-06-01T12:00:00Z", net.members);
	const struct core_memory memory = {.snapshot = buf_bytes(&s.raw), .notes = &note, .note_count = 1};

	core_free(r.c);
	r.c = core_new(&opts, r.wall, r.now);
	core_load(r.c, &memory, r.wall, r.now);
	core_set_metadata(r.c, &(struct metadata){0}, r.wall, r.now);
	snapshot_deinit(&s);
}

static void a_gap_outlasts_a_restart_until_there_is_a_direct_connection(void **state)
{
	(void)state;
	begin(3, 1);
	connect_member(2, name_circuit(1));
	run(10);
	restart_with(buf_bytes(&net.own_record));
	run(5000);
	assert_true(is_reported(2));
	assert_int_equal(net.gap.relay_count, 0);
	connect_member(2, DIRECT);
	run(10);
	assert_false(is_reported(2));
}

static void a_stored_report_counts_only_after_it_was_confirmed(void **state)
{
	struct buf stored = BUF_INIT;

	(void)state;
	begin(3, 0);
	seal_metadata(&stored, 1, true);
	restart_with(buf_bytes(&stored));
	connect_member(1, DIRECT);
	connect_member(2, DIRECT);
	assert_false(knows_paths(1));
	receive_metadata(1, true);
	assert_true(knows_paths(1));
	buf_deinit(&stored);
}

static void a_report_with_too_many_relays_is_omitted(void **state)
{
	(void)state;
	begin(GAP_REPORT_RELAYS_MAX + 2, 0);
	for (unsigned i = 1; i < net.members; i++) {
		connect_member(i, name_circuit(50 + i));
		run(200);
		assert_int_equal(get_own_report().len > 0, i <= GAP_REPORT_RELAYS_MAX);
	}
}

static void a_report_that_does_not_fit_leaves_the_other_metadata_intact(void **state)
{
	static const char keys[] = "abcd";
	struct metadata record = {.drained_sec = 7};
	char value[METADATA_VALUE_MAX];

	(void)state;
	begin(110, 0);
	for (unsigned i = 1; i < net.members; i++)
		(void)rig_up_from(&r, i, (uint8_t)(SELF + i), name_circuit(120));
	run(10);
	assert_true(is_reported(109));
	memset(value, 'x', sizeof(value));
	for (size_t i = 0; i < 4; i++)
		record.tags[record.tag_count++] =
			(struct metadata_tag){bytes_of(keys + i, 1), bytes_of(value, sizeof(value))};
	core_set_metadata(r.c, &record, r.wall, r.now);
	run(10);
	assert_int_equal(get_own_report().len, 0);
	assert_ok(metadata_open(buf_bytes(&net.own_record), &record));
	assert_int_equal(record.drained_sec, 7);
}

static void a_flapping_report_is_withdrawn_until_it_is_stable(void **state)
{
	(void)state;
	begin(4, 2);
	connect_member(3, name_circuit(1));
	for (unsigned i = 0; i < 100; i++) {
		receive_reservation(3, 1 + i % 2);
		run(250);
	}
	assert_int_equal(get_own_report().len, 0);
	assert_in_range(net.records, 24, 30);
	run(15000);
	assert_true(is_reported(3));
}

static void the_path_between_older_voters_is_tested_until_one_is_upgraded(void **state)
{
	(void)state;
	begin(3, 2);
	receive_metadata(1, false);
	receive_metadata(2, false);
	assert_false(knows_paths(1));
	net.remote_path = DIRECT;
	run(30);
	assert_true(knows_paths(1) && knows_paths(2));
	assert_int_equal(count_gaps(), 0);

	net.remote_path = NULL;
	run(5100);
	assert_int_equal(count_gaps(), 1);
	assert_int_equal(net.gap.relay_count, 0);

	net.remote_path = name_circuit(0);
	net.is_forged = true;
	run(2100);
	assert_int_equal(count_gaps(), 1);
	assert_int_equal(net.gap.relay_count, 0);
	net.is_forged = false;
	run(2100);
	assert_int_equal(count_gaps(), 1);
	assert_relays(1, 0);

	receive_metadata(1, true);
	net.probes = 0;
	run(10000);
	assert_true(knows_paths(1) && knows_paths(2));
	assert_int_equal(count_gaps() + net.probes, 0);
}

static void many_older_voters_are_tested_at_a_limited_rate(void **state)
{
	(void)state;
	begin(40, 39);
	for (unsigned i = 1; i < net.members; i++)
		receive_metadata(i, false);
	run(10000);
	assert_in_range(net.probes, 250, 350);
	assert_false(knows_paths(39));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(a_second_relay_counts_only_while_both_ends_can_use_it, end),
		cmocka_unit_test_teardown(a_circuit_shows_a_gap_without_any_report, end),
		cmocka_unit_test_teardown(a_gap_outlasts_a_restart_until_there_is_a_direct_connection, end),
		cmocka_unit_test_teardown(a_stored_report_counts_only_after_it_was_confirmed, end),
		cmocka_unit_test_teardown(a_report_with_too_many_relays_is_omitted, end),
		cmocka_unit_test_teardown(a_report_that_does_not_fit_leaves_the_other_metadata_intact, end),
		cmocka_unit_test_teardown(a_flapping_report_is_withdrawn_until_it_is_stable, end),
		cmocka_unit_test_teardown(the_path_between_older_voters_is_tested_until_one_is_upgraded, end),
		cmocka_unit_test_teardown(many_older_voters_are_tested_at_a_limited_rate, end),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
