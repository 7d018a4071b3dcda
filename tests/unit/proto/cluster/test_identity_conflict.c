/* SPDX-License-Identifier: Apache-2.0 */
/* Duplicate identities: what proves one, what does not, who is told, and when the mark is cleared. */
#include "proto/mesh/duplicates.h"
#include <stdio.h>

#include "proto/p2pos/suspect.h"

#include "tests/lib/core_rig.h"

#define HERE  "/ip4/10.0.0.3/udp/4100/quic-v1"
#define THERE "/ip4/10.0.0.4/udp/4100/quic-v1"

#define ORIGINAL 0xaaaa0001 /* instance ids */
#define CLONE    0xbbbb0002
#define RESTORED 0xcccc0003 /* its heartbeats say so */
#define LEGACY   0 /* a release that has none */

#define FIRST_CONN 1
#define THIRD_CONN 99

/* What the core decided about duplicates since the last collect(). */
struct outcome {
	unsigned begun, ended, alerts, reports, proven_reports;
	struct peer_id peer;
	uint64_t closed;
	const char *why;
	char text[512];
};

static struct outcome collect(struct rig *r)
{
	struct outcome o = {.why = ""};
	struct core_decision d;

	while (core_next(r->c, &d)) {
		struct peer_id id;
		struct maddr duplicate;
		bool is_proven;

		if (d.kind == CORE_DUPLICATE) {
			o.begun += d.u.is_duplicate;
			o.ended += !d.u.is_duplicate;
			o.peer = d.peer;
		} else if (d.kind == CORE_ALERT && strcmp(d.why, "identity_conflict") == 0) {
			o.alerts++;
			(void)snprintf(o.text, sizeof(o.text), "%s", d.text);
		} else if (d.kind == CORE_CLOSE) {
			o.closed = d.conn;
			o.why = d.why;
		} else if (d.kind == CORE_SEND_SUSPECT && !suspect_parse(d.json, &id, &duplicate, &is_proven) &&
			   duplicate.len) {
			o.reports++;
			o.proven_reports += is_proven;
		}
	}
	return o;
}

static size_t count_duplicates(const struct rig *r)
{
	struct core_view v;

	core_view(r->c, r->wall, r->now, &v);
	return v.duplicates;
}

static void send_heartbeat(struct rig *r, uint64_t conn, uint32_t instance)
{
	struct key_pair key = person(FRIEND);
	struct buf json = BUF_INIT;
	struct heartbeat h;

	heartbeat_sign(&h, "prod", r->wall, &key);
	h.instance = instance;
	h.is_restored = instance == RESTORED;
	assert_ok(heartbeat_print(&json, &h));
	(void)core_heartbeat_in(r->c, conn, buf_bytes(&json), r->wall, r->now); /* a repeated time is refused */
	buf_deinit(&json);
}

static void answer_ping(struct rig *r, uint64_t conn)
{
	r->now = mono_add_ms(r->now, 10);
	core_pong(r->c, conn, NS_PER_MS, r->wall, r->now);
}

/* FRIEND, with this instance id, and THIRD are connected. */
static void begin(struct rig *r, uint32_t instance)
{
	rig_begin(r, 3);
	assert_int_equal(rig_up_from(r, FIRST_CONN, FRIEND, HERE), CORE_MEMBER);
	assert_int_equal(rig_up(r, THIRD_CONN, THIRD), CORE_MEMBER);
	core_protocols(r->c, FIRST_CONN, CORE_SPEAKS_SUSPECT, r->wall, r->now);
	core_protocols(r->c, THIRD_CONN, CORE_SPEAKS_SUSPECT, r->wall, r->now);
	send_heartbeat(r, FIRST_CONN, instance);
	rig_pass(r, 1);
	rig_look(r);
}

/* Time passes while both peers keep answering. */
static void pass_time(struct rig *r, int64_t ms)
{
	for (; ms > 0; ms -= 100) {
		r->now = mono_add_ms(r->now, 100);
		core_pong(r->c, FIRST_CONN, NS_PER_MS, r->wall, r->now);
		core_pong(r->c, THIRD_CONN, NS_PER_MS, r->wall, r->now);
		core_tick(r->c, r->wall, r->now);
	}
}

/* A second conn with FRIEND's key comes up, and both conns answer. The second one must be closed. */
static struct outcome visit(struct rig *r, uint64_t conn, const char *from, uint32_t instance)
{
	struct outcome o;

	assert_int_equal(rig_up_from(r, conn, FRIEND, from), CORE_MEMBER);
	answer_ping(r, FIRST_CONN);
	answer_ping(r, conn);
	send_heartbeat(r, conn, instance);
	pass_time(r, CHOICE_WAIT_MS);
	o = collect(r);
	assert_int_equal(o.closed, conn);
	core_conn_down(r->c, conn, CORE_DOWN_OURS, o.why, r->wall, r->now);
	core_check(r->c);
	return o;
}

static void a_restored_second_process_does_not_bar_the_original(void **state)
{
	struct outcome o;
	struct rig r;

	(void)state;
	begin(&r, ORIGINAL);
	o = visit(&r, 2, THERE, RESTORED);
	assert_int_equal(o.begun, 0);
	assert_int_equal(o.alerts, 1);
	assert_int_equal(o.proven_reports, 1); /* to that process alone */
	assert_int_equal(count_duplicates(&r), 1);
	assert_int_equal(visit(&r, 3, THERE, CLONE).begun, 1);
	rig_end(&r);
	begin(&r, RESTORED); /* the first process may have been confirmed by now */
	assert_int_equal(visit(&r, 2, THERE, ORIGINAL).begun, 1);
	rig_end(&r);
}

static void two_live_instances_are_proof_at_the_first_visit(void **state)
{
	struct peer_id friend = person_id(FRIEND);
	char id[PEER_ID_TEXT_SIZE];
	struct outcome o;
	struct rig r;

	(void)state;
	begin(&r, ORIGINAL);
	o = visit(&r, 2, THERE, CLONE);
	assert_true(o.begun == 1 && peer_id_eq(&o.peer, &friend));
	assert_int_equal(o.alerts, 1);
	assert_true(strstr(o.text, peer_id_text(&friend, id)) && strstr(o.text, HERE) && strstr(o.text, THERE));
	assert_int_equal(o.proven_reports, 3); /* both processes and the third member */
	assert_string_equal(o.why, "supplanted");
	o = visit(&r, 3, THERE, CLONE);
	assert_true(o.begun == 0 && o.alerts == 0);
	assert_int_equal(o.proven_reports, 1); /* the rejected process alone, so soon */
	rig_end(&r);
}

static void a_member_without_the_protocol_gets_no_report(void **state)
{
	struct rig r;

	(void)state;
	begin(&r, ORIGINAL);
	core_unsupported(r.c, THIRD_CONN, CORE_SPEAKS_SUSPECT);
	assert_int_equal(visit(&r, 2, THERE, CLONE).proven_reports, 2);
	rig_end(&r);
}

static void a_clone_on_the_same_host_or_of_another_release_is_found(void **state)
{
	struct rig r;

	(void)state;
	begin(&r, LEGACY);
	assert_int_equal(visit(&r, 2, HERE, CLONE).begun, 1);
	rig_end(&r);
}

static void second_connections_of_one_process_prove_nothing(void **state)
{
	struct rig r;

	(void)state;
	begin(&r, ORIGINAL);
	for (uint64_t conn = 2; conn < 12; conn++) {
		struct outcome o = visit(&r, conn, conn % 2 ? HERE : THERE, ORIGINAL);

		assert_true(o.begun == 0 && o.alerts == 0 && o.reports == 0);
		assert_string_equal(o.why, conn % 2 ? "duplicate" : "supplanted");
	}
	rig_end(&r);
}

static void a_late_answer_of_a_restarted_process_proves_nothing(void **state)
{
	struct outcome o;
	struct rig r;

	(void)state;
	begin(&r, ORIGINAL);
	assert_int_equal(rig_up_from(&r, 2, FRIEND, HERE), CORE_MEMBER);
	answer_ping(&r, 2);
	send_heartbeat(&r, 2, CLONE);
	core_pong(r.c, FIRST_CONN, 500 * NS_PER_MS, r.wall, r.now); /* asked before the second conn came up */
	r.now = mono_add_ms(r.now, CHOICE_WAIT_MS);
	core_tick(r.c, r.wall, r.now);
	o = collect(&r);
	assert_int_equal(o.begun, 0);
	assert_int_equal(o.closed, FIRST_CONN);
	rig_end(&r);
}

static void a_late_handshake_of_an_ended_process_proves_nothing(void **state)
{
	struct outcome o;
	struct rig r;

	(void)state;
	begin(&r, ORIGINAL);
	assert_int_equal(rig_up_from(&r, 2, FRIEND, HERE), CORE_MEMBER);
	send_heartbeat(&r, 2, CLONE);
	pass_time(&r, 2 * (int64_t)CHOICE_WAIT_MS); /* only the first conn answers */
	o = collect(&r);
	assert_int_equal(o.begun, 0);
	assert_int_equal(o.closed, 2);
	rig_end(&r);
}

static void the_mark_lasts_while_the_clone_returns_and_is_cleared_afterwards(void **state)
{
	struct rig r;

	(void)state;
	begin(&r, ORIGINAL);
	assert_int_equal(visit(&r, 2, THERE, CLONE).begun, 1);
	pass_time(&r, DUPLICATE_MS * 3 / 4);
	assert_int_equal(visit(&r, 3, THERE, CLONE).ended, 0);
	pass_time(&r, DUPLICATE_MS * 3 / 4);
	assert_int_equal(collect(&r).ended, 0);
	assert_int_equal(count_duplicates(&r), 1);
	pass_time(&r, DUPLICATE_MS / 4);
	assert_int_equal(collect(&r).ended, 1);
	assert_int_equal(count_duplicates(&r), 0);
	assert_int_equal(visit(&r, 4, THERE, CLONE).alerts, 1);
	rig_end(&r);
}

static void a_release_without_instance_ids_is_marked_only_for_visits_from_another_host(void **state)
{
	uint64_t conn = 2;
	struct outcome o;
	struct rig r;

	(void)state;
	begin(&r, LEGACY);
	while (conn < 8)
		assert_int_equal(visit(&r, conn++, HERE, LEGACY).begun, 0);
	assert_int_equal(visit(&r, conn++, THERE, LEGACY).begun, 0);
	assert_int_equal(visit(&r, conn++, THERE, LEGACY).begun, 0);
	o = visit(&r, conn, THERE, LEGACY);
	assert_true(o.begun == 1 && o.reports > 0 && o.proven_reports == 0);
	rig_end(&r);
}

static struct outcome receive_report(struct rig *r, uint8_t about, bool is_proven)
{
	struct peer_id id = person_id(about);
	struct buf json = BUF_INIT;
	struct maddr duplicate;

	assert_ok(maddr_parse(BYTES_LIT(THERE), &duplicate));
	assert_ok(suspect_print_duplicate(&json, &id, &duplicate, is_proven));
	assert_ok(core_suspect_in(r->c, FIRST_CONN, buf_bytes(&json), r->wall, r->now));
	buf_deinit(&json);
	return collect(r);
}

static void a_report_counts_only_with_proof(void **state)
{
	static const uint8_t subjects[] = {SELF, THIRD};
	struct rig r;

	(void)state;
	begin(&r, ORIGINAL);
	for (size_t i = 0; i < sizeof(subjects); i++) {
		struct peer_id id = person_id(subjects[i]);
		struct outcome o = receive_report(&r, subjects[i], false);
		char text[PEER_ID_TEXT_SIZE];

		assert_true(o.begun == 0 && o.alerts == 0);
		o = receive_report(&r, subjects[i], true);
		assert_true(o.begun == 1 && o.alerts == 1 && peer_id_eq(&o.peer, &id));
		assert_true(strstr(o.text, peer_id_text(&id, text)) && strstr(o.text, THERE));
		o = receive_report(&r, subjects[i], true);
		assert_true(o.begun == 0 && o.alerts == 0);
	}
	assert_int_equal(receive_report(&r, STRANGER, true).begun, 0);
	pass_time(&r, DUPLICATE_MS);
	assert_int_equal(collect(&r).ended, 2);
	rig_end(&r);
}

static void a_full_table_clears_the_oldest_mark(void **state)
{
	struct rig r;

	(void)state;
	rig_begin(&r, DUPLICATES_MAX + 3);
	assert_int_equal(rig_up(&r, FIRST_CONN, FRIEND), CORE_MEMBER);
	for (unsigned i = 0; i <= DUPLICATES_MAX; i++) {
		r.now = mono_add_ms(r.now, 1);
		assert_int_equal(receive_report(&r, (uint8_t)(THIRD + i), true).ended, i == DUPLICATES_MAX);
	}
	assert_int_equal(count_duplicates(&r), DUPLICATES_MAX);
	assert_int_equal(receive_report(&r, THIRD + 1, true).begun, 0);
	assert_int_equal(receive_report(&r, THIRD, true).begun, 1);
	rig_end(&r);
}

static void a_rejected_node_backs_off_but_does_not_accuse_itself(void **state)
{
	struct peer_id id = person_id(FRIEND);
	int64_t backoff_ms = 0;
	struct maddr at;
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	assert_ok(maddr_parse(BYTES_LIT(HERE), &at));
	core_addrs(r.c, &id, &at, 1, CORE_ADDR_CONFIG, r.wall, r.now);
	for (uint64_t conn = 1; conn <= 6; conn++) {
		struct core_member m;

		assert_int_equal(rig_up(&r, conn, FRIEND), CORE_MEMBER);
		core_conn_down(r.c, conn, CORE_DOWN_REMOTE, "remote_supplanted", r.wall, r.now);
		rig_look(&r);
		assert_int_equal(r.said[CORE_ALERT] + r.said[CORE_DUPLICATE], 0);
		assert_true(core_member_get(r.c, &id, r.wall, r.now, &m));
		assert_true(m.dial_in_ms > backoff_ms);
		backoff_ms = m.dial_in_ms;
	}
	rig_end(&r);
}

static void the_instance_id_in_another_members_heartbeat_is_ignored(void **state)
{
	struct rig r;

	(void)state;
	begin(&r, ORIGINAL);
	assert_int_equal(rig_up_from(&r, 2, THIRD, THERE), CORE_MEMBER);
	send_heartbeat(&r, THIRD_CONN, ORIGINAL); /* FRIEND signs these */
	send_heartbeat(&r, 2, CLONE);
	answer_ping(&r, THIRD_CONN);
	answer_ping(&r, 2);
	pass_time(&r, CHOICE_WAIT_MS);
	assert_int_equal(collect(&r).proven_reports, 0);
	rig_end(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_restored_second_process_does_not_bar_the_original),
		cmocka_unit_test(two_live_instances_are_proof_at_the_first_visit),
		cmocka_unit_test(a_member_without_the_protocol_gets_no_report),
		cmocka_unit_test(a_clone_on_the_same_host_or_of_another_release_is_found),
		cmocka_unit_test(second_connections_of_one_process_prove_nothing),
		cmocka_unit_test(a_late_answer_of_a_restarted_process_proves_nothing),
		cmocka_unit_test(a_late_handshake_of_an_ended_process_proves_nothing),
		cmocka_unit_test(the_mark_lasts_while_the_clone_returns_and_is_cleared_afterwards),
		cmocka_unit_test(a_release_without_instance_ids_is_marked_only_for_visits_from_another_host),
		cmocka_unit_test(a_report_counts_only_with_proof),
		cmocka_unit_test(a_full_table_clears_the_oldest_mark),
		cmocka_unit_test(a_rejected_node_backs_off_but_does_not_accuse_itself),
		cmocka_unit_test(the_instance_id_in_another_members_heartbeat_is_ignored),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
