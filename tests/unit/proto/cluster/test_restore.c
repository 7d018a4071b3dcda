/* SPDX-License-Identifier: Apache-2.0 */
/* One core starts from a backup, or with less knowledge than the members. */
#include "proto/cluster/restore.h"

#include "proto/base/text.h"
#include "proto/cluster/trust.h"
#include "proto/trust/revocation.h"
#include "tests/unit/proto/cluster/accept_fixture.h"

#define NODE    (CORE_SPEAKS_PULL | CORE_SPEAKS_PUSH | CORE_SPEAKS_HEARTBEAT)
#define ADDRESS "/ip4/10.0.0.7/tcp/4100"
#define LATER   "2026-06-01T12:30:00Z"
#define WAIT_MS (RESTORE_ROUND_MS + 500)

static char note[64];

/* Returns the number of dials, which all fail. Keeps the note. */
static unsigned pass(struct rig *r, int64_t ms)
{
	unsigned dials = 0;
	struct core_decision d;

	for (; ms > 0; ms -= 250) {
		r->now = mono_add_ms(r->now, 250);
		core_tick(r->c, r->wall, r->now);
		while (core_next(r->c, &d)) {
			dials += d.kind == CORE_DIAL;
			if (d.kind == CORE_DIAL)
				core_dial_done(r->c, d.u.dial->id, r->wall, r->now);
			else if (d.kind == CORE_PING)
				core_pong(r->c, d.conn, 1000, r->wall, r->now);
			else if (d.kind == CORE_STORE_NOTE && strcmp(d.text, RESTORE_NOTE) == 0)
				assert_true(text_copy(note, sizeof(note), d.json));
		}
	}
	core_check(r->c);
	return dials;
}

static void restart(struct rig *r, bool is_backup, const struct core_stored_mark *mark)
{
	const struct core_opts o = rig_opts(r);
	struct core *old = r->c;
	const struct core_memory m = {.snapshot = buf_bytes(&core_snapshot(old)->raw),
		.marks = mark,
		.mark_count = mark != NULL,
		.notes = &(struct core_note){RESTORE_NOTE, bytes_str(note)},
		.note_count = 1};

	r->c = core_new(&o, r->wall, r->now);
	if (is_backup)
		(void)core_begin_restore(r->c, RESTORE_UNCONFIRMED, r->now);
	core_load(r->c, &m, r->wall, r->now);
	core_free(old);
}

static void restore(struct rig *r, unsigned members)
{
	rig_begin(r, members);
	restart(r, true, NULL);
}

static void assert_reason(const struct rig *r, const char *reason)
{
	struct core_view v;

	core_view(r->c, r->wall, r->now, &v);
	assert_string_equal(v.reason, reason);
	assert_int_equal(core_is_unconfirmed(r->c), strcmp(reason, "quorum") != 0);
	assert_int_equal(v.state, core_is_unconfirmed(r->c) ? CORE_DEGRADED : CORE_HEALTHY);
}

/* The number of the connection is that of the peer. */
static void meet(struct rig *r, uint8_t who)
{
	(void)rig_up(r, who, who);
	core_protocols(r->c, who, NODE, r->wall, r->now);
}

static void show(struct rig *r, uint8_t who, struct snapshot take)
{
	meet(r, who);
	give(r, who, &take);
	(void)taken(r);
	snapshot_deinit(&take);
	(void)pass(r, 250);
}

static struct snapshot sign_with_unknown_key(int64_t reset_number)
{
	const struct key_pair key = person(0x71);
	struct snapshot s = snapshot_of(LATER, 3);
	struct reset reset = {.number = reset_number, .from = s.issued_at, .until = s.issued_at};

	assert_ok(admin_proof_sign(&s.proof, &key));
	assert_ok(snapshot_put_chain(&s, &(struct chain){0})); /* prints it again */
	reset_sign(&reset, "prod", &key);
	assert_ok(snapshot_put_reset(&s, &reset));
	return s;
}

static void a_cluster_of_one_waits_for_one_whole_round_and_only_once(void **state)
{
	struct rig r;

	(void)state;
	restore(&r, 1);
	for (int i = 0; i < 2; i++) {
		(void)pass(&r, RESTORE_ROUND_MS - 500);
		assert_reason(&r, "restored");
		restart(&r, false, NULL);
	}
	(void)pass(&r, WAIT_MS);
	assert_reason(&r, "quorum");
	restart(&r, false, NULL);
	assert_reason(&r, "quorum");
	rig_end(&r);
}

static void every_source_of_addresses_is_dialled_now_and_at_a_low_rate_later(void **state)
{
	const struct core_stored_mark mark = {.peer = person_id(STRANGER), .addr = rig_maddr(ADDRESS)};
	enum { CONFIG, DNS, SEED, MDNS, STORED, COUNT };

	(void)state;
	for (int source = 0; source < COUNT; source++) {
		struct rig r;

		rig_begin(&r, 1);
		restart(&r, true, source == STORED ? &mark : NULL);
		if (source == MDNS)
			core_note_announcement(r.c, &mark.peer, r.now);
		if (source != STORED)
			core_addrs(r.c, source == SEED ? NULL : &mark.peer, &mark.addr, 1,
				source == MDNS  ? CORE_ADDR_MDNS
				: source == DNS ? CORE_ADDR_DNS
						: CORE_ADDR_CONFIG,
				r.wall, r.now);
		assert_true(pass(&r, WAIT_MS) > 0);
		assert_int_equal(pass(&r, 580000), 0);
		assert_true(pass(&r, 30000) > 0);
		core_bootstrap_now(r.c, r.wall, r.now);
		assert_true(pass(&r, WAIT_MS) > 0);
		assert_reason(&r, "quorum");
		rig_end(&r);
	}
}

static void silent_guests_delay_it_only_up_to_the_limit(void **state)
{
	struct rig r;

	(void)state;
	restore(&r, 1);
	for (uint8_t i = 0; i < RESTORE_WAIT_MS / 5000; i++) {
		assert_reason(&r, "restored");
		meet(&r, STRANGER + i);
		(void)pass(&r, 5000);
	}
	assert_reason(&r, "quorum");
	rig_end(&r);
}

static void a_snapshot_with_an_expired_proof_stops_it_until_a_change_is_forced(void **state)
{
	struct rig r;

	(void)state;
	restore(&r, 1);
	(void)pass(&r, WAIT_MS);
	show(&r, FRIEND, expired_of(LATER, 3));
	assert_reason(&r, "membership_outdated");
	restart(&r, false, NULL);
	(void)pass(&r, RESTORE_WAIT_MS + WAIT_MS);
	assert_reason(&r, "membership_outdated");
	core_end_restore(r.c, r.wall, r.now);
	(void)pass(&r, 250);
	restart(&r, false, NULL);
	assert_reason(&r, "quorum");
	rig_end(&r);
}

static void only_a_known_peer_can_claim_another_system_key(void **state)
{
	struct rig r;

	(void)state;
	restore(&r, 1);
	rig_add_address(&r, FRIEND, ADDRESS, CORE_ADDR_CONFIG);
	rig_add_address(&r, THIRD, ADDRESS, CORE_ADDR_CONFIG);
	show(&r, STRANGER, sign_with_unknown_key(RESET_GENERATION_SIZE));
	show(&r, THIRD, sign_with_unknown_key(1));
	(void)pass(&r, WAIT_MS);
	assert_reason(&r, "quorum");
	show(&r, FRIEND, sign_with_unknown_key(RESET_GENERATION_SIZE));
	assert_reason(&r, "membership_outdated");
	rig_end(&r);
}

static void it_is_not_healthy_before_a_member_has_shown_its_snapshot(void **state)
{
	struct rig r;

	(void)state;
	restore(&r, 3);
	(void)pass(&r, RESTORE_WAIT_MS);
	meet(&r, FRIEND);
	(void)pass(&r, WAIT_MS);
	assert_reason(&r, "restored");
	give(&r, FRIEND, core_snapshot(r.c));
	(void)pass(&r, 250);
	assert_reason(&r, "quorum");
	(void)pass(&r, 3600000 + 600000);
	assert_string_equal(note, "");
	rig_end(&r);
}

static void voters_that_were_restored_together_do_not_outvote_a_newer_snapshot(void **state)
{
	struct rig r;

	(void)state;
	restore(&r, 2);
	meet(&r, FRIEND);
	give(&r, FRIEND, core_snapshot(r.c));
	show(&r, THIRD, expired_of(LATER, 3));
	(void)pass(&r, WAIT_MS);
	assert_reason(&r, "membership_outdated");
	show(&r, MEMBER(3), snapshot_of("2026-06-01T12:59:00Z", 4));
	assert_reason(&r, "quorum");
	rig_end(&r);
}

static void a_missed_change_of_the_voters_needs_their_quorum(void **state)
{
	struct rig r;

	(void)state;
	restore(&r, 1);
	(void)pass(&r, WAIT_MS);
	show(&r, FRIEND, snapshot_of(LATER, 5));
	assert_reason(&r, "restored");
	show(&r, THIRD, snapshot_of(LATER, 5));
	assert_reason(&r, "quorum");
	rig_end(&r);
}

static void an_admin_can_push_a_change_only_after_the_round_which_ends_the_watch(void **state)
{
	struct snapshot s = snapshot_of("2026-06-01T13:00:00Z", 1);
	struct rig r;

	(void)state;
	restore(&r, 1);
	(void)rig_up(&r, 1, GOLDEN_ADMIN_SEED);
	assert_int_equal(rig_push(&r, 1, &s), SNAPSHOT_RATE_LIMITED);
	(void)pass(&r, WAIT_MS);
	assert_int_equal(rig_push(&r, 1, &s), SNAPSHOT_OK);
	rig_add_address(&r, STRANGER, ADDRESS, CORE_ADDR_CONFIG);
	assert_int_equal(pass(&r, 700000), 0);
	snapshot_deinit(&s);
	rig_end(&r);
}

static void a_non_voting_member_of_a_large_cluster_dials_voters_to_confirm_a_snapshot(void **state)
{
	const struct key_pair admin = person(GOLDEN_ADMIN_SEED);
	struct snapshot all = snapshot_of(LATER, 40), s;
	struct member_list members;
	struct core_opts o;
	struct rig r;

	(void)state;
	member_list_from_snapshot(&members, &all, NULL);
	for (unsigned i = 0; i < 39; i++) {
		const struct peer_id id = person_id(MEMBER(i));

		assert_ok(member_list_set_voting(&members, &id, false));
	}
	assert_ok(snapshot_build(&s, "prod", at(LATER), &members, &all.proof, &admin, NULL));
	rig_begin(&r, 0);
	o = rig_opts(&r);
	o.mesh_full_limit = o.mesh_degree = 1;
	core_configure(r.c, &o, r.wall, r.now);
	assert_int_equal(rig_push(&r, 0, &s), SNAPSHOT_OK);
	ask(&r, 5);
	rig_add_address(&r, MEMBER(39), ADDRESS, CORE_ADDR_CONFIG);
	assert_int_equal(pass(&r, WAIT_MS), 0);
	snapshot_deinit(&s);
	s = expired_of("2026-06-01T12:40:00Z", 3);
	for (uint64_t conn = 1; conn <= 5; conn++)
		give(&r, conn, &s);
	assert_true(pass(&r, WAIT_MS) > 0);
	member_list_deinit(&members);
	snapshot_deinit(&all);
	snapshot_deinit(&s);
	rig_end(&r);
}

static void a_stranger_cannot_stop_it_with_a_revoked_key(void **state)
{
	const struct key_pair system = person(GOLDEN_SYSTEM_SEED);
	struct snapshot stolen = snapshot_of(LATER, 3);
	struct reset reset;
	struct rig r;

	(void)state;
	restore(&r, 1);
	(void)pass(&r, WAIT_MS);
	reset = revocation_sign_key(
		&(struct revocation){.current = core_snapshot(r.c), .admin = stolen.issuer}, &system);
	assert_ok(core_add_revocations(r.c, &reset, 1, r.wall, r.now));
	show(&r, STRANGER, stolen);
	assert_reason(&r, "quorum");
	rig_end(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_stranger_cannot_stop_it_with_a_revoked_key),
		cmocka_unit_test(a_cluster_of_one_waits_for_one_whole_round_and_only_once),
		cmocka_unit_test(every_source_of_addresses_is_dialled_now_and_at_a_low_rate_later),
		cmocka_unit_test(silent_guests_delay_it_only_up_to_the_limit),
		cmocka_unit_test(a_snapshot_with_an_expired_proof_stops_it_until_a_change_is_forced),
		cmocka_unit_test(only_a_known_peer_can_claim_another_system_key),
		cmocka_unit_test(it_is_not_healthy_before_a_member_has_shown_its_snapshot),
		cmocka_unit_test(voters_that_were_restored_together_do_not_outvote_a_newer_snapshot),
		cmocka_unit_test(a_missed_change_of_the_voters_needs_their_quorum),
		cmocka_unit_test(an_admin_can_push_a_change_only_after_the_round_which_ends_the_watch),
		cmocka_unit_test(a_non_voting_member_of_a_large_cluster_dials_voters_to_confirm_a_snapshot),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
