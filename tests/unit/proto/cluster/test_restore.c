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

static char note[96], backup_note[96];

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
			else if (d.kind == CORE_STORE_NOTE && strcmp(d.text, RESTORE_BACKUP_NOTE) == 0)
				assert_true(text_copy(backup_note, sizeof(backup_note), d.json));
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
		.notes = (struct core_note[]){{RESTORE_NOTE, bytes_str(note)},
			{RESTORE_BACKUP_NOTE, bytes_str(backup_note)}},
		.note_count = backup_note[0] ? 2 : 1};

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
	assert_int_equal(core_confirm_sole_voter(r->c, r->now), members == 1); /* as with --sole-voter */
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
		assert_true(core_confirm_sole_voter(r.c, r.now));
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

/* ---- a sole voter with non-voting members ---- */

/* The first `voters` of `count` members vote. */
static struct snapshot sign_roles(wall_t issued_at, unsigned count, unsigned voters)
{
	const struct key_pair admin = person(GOLDEN_ADMIN_SEED);
	struct snapshot all = snapshot_of(LATER, count), s;
	struct member_list members;

	member_list_from_snapshot(&members, &all, NULL);
	for (unsigned i = voters; i < count; i++) {
		const struct peer_id id = person_id(MEMBER(i));

		assert_ok(member_list_set_voting(&members, &id, false));
	}
	assert_ok(snapshot_build(&s, "prod", issued_at, &members, &all.proof, &admin, NULL));
	member_list_deinit(&members);
	snapshot_deinit(&all);
	return s;
}

static void publish_roles(struct rig *r, wall_t issued_at, unsigned count, unsigned voters)
{
	struct snapshot s = sign_roles(issued_at, count, voters);

	push(r, 7, &s);
	assert_true(r->said[CORE_STORE_SNAPSHOT]);
	core_stored(r->c, r->store_token, true, r->wall, r->now);
	(void)pass(r, 250);
	snapshot_deinit(&s);
}

/* Unlike show(), this leaves the notes for pass(). */
static void answer_pull(struct rig *r, uint8_t who, const struct snapshot *s)
{
	struct buf json = BUF_INIT;

	meet(r, who);
	core_sync_now(r->c, r->wall, r->now);
	assert_ok(pull_answer_print(&json, s, NULL));
	core_pull_done(r->c, who, buf_bytes(&json), 0, r->wall, r->now);
	buf_deinit(&json);
}

static void restore_sole_voter(struct rig *r)
{
	rig_begin(r, 0);
	publish_roles(r, at("2026-06-01T12:00:00Z"), 3, 1);
	restart(r, true, NULL);
}

static void a_claim_of_a_non_voting_member_lasts_while_it_is_repeated_and_one_hour_more(void **state)
{
	struct snapshot claim = sign_with_unknown_key(RESET_GENERATION_SIZE);
	struct rig r;

	(void)state;
	restore_sole_voter(&r);
	(void)pass(&r, WAIT_MS);
	for (int i = 0; i < 2; i++) {
		answer_pull(&r, FRIEND, &claim);
		(void)pass(&r, 250);
		core_conn_down(r.c, FRIEND, CORE_DOWN_OURS, NULL, r.wall, r.now);
		(void)pass(&r, RESTORE_CLAIM_MS - 60000);
		assert_reason(&r, "membership_outdated");
	}
	restart(&r, false, NULL);
	(void)pass(&r, RESTORE_CLAIM_MS - 1000);
	assert_reason(&r, "membership_outdated");
	(void)pass(&r, 1000 + WAIT_MS);
	assert_reason(&r, "restored");
	assert_true(core_is_restored_alone(r.c));
	snapshot_deinit(&claim);
	rig_end(&r);
}

static void the_notes_of_earlier_releases_are_read(void **state)
{
	struct rig r;

	(void)state;
	rig_begin(&r, 1);
	(void)snprintf(note, sizeof(note), "2 0 0 0");
	restart(&r, false, NULL);
	assert_reason(&r, "quorum");
	assert_false(core_is_restored_alone(r.c));
	(void)snprintf(note, sizeof(note), "2 0 0 0 1 0"); /* it voted without a witness */
	restart(&r, false, NULL);
	assert_reason(&r, "restored");
	assert_true(core_is_restored_alone(r.c));
	rig_end(&r);
}

/* What has happened since the last restore. */
struct evidence {
	bool has_member, has_operator, has_claim, has_newer;
};

static void take_random_step(struct rig *r, struct rng *rng, struct evidence *e)
{
	const unsigned step = (unsigned)rng_below(rng, 12);
	struct snapshot s = {0};

	restart(r, step == 0, NULL); /* this also closes the connections */
	if (step == 0) {
		*e = (struct evidence){0};
	} else if (step <= 2) {
		answer_pull(r, FRIEND, core_snapshot(r->c));
		e->has_member = true;
	} else if (step == 3) { /* only a member counts */
		answer_pull(r, STRANGER, core_snapshot(r->c));
	} else if (step <= 5) {
		assert_int_equal(core_confirm_sole_voter(r->c, r->now), !e->has_newer);
		e->has_operator |= !e->has_newer;
		e->has_claim &= e->has_newer;
	} else if (step <= 7) {
		s = sign_with_unknown_key(RESET_GENERATION_SIZE);
		answer_pull(r, THIRD, &s);
		e->has_claim = !e->has_operator;
	} else if (step == 8) {
		s = expired_of(LATER, 5);
		answer_pull(r, STRANGER, &s);
		e->has_newer = true;
	} else if (step == 9 && e->has_claim) {
		(void)pass(r, RESTORE_CLAIM_MS);
		e->has_claim = e->has_member = false;
	}
	(void)pass(r, RESTORE_WAIT_MS);
	snapshot_deinit(&s);
}

/* A restored sole voter votes exactly if a member or the operator has confirmed its membership, and it has no evidence
 * of a newer one. */
static void a_restored_sole_voter_never_votes_without_a_witness(void **state)
{
	unsigned alone = 0, confirmed = 0;

	(void)state;
	for (uint64_t seed = 1; seed <= 40; seed++) {
		struct rng_seeded rng;
		struct evidence e = {0};
		struct rig r;

		rng_seed(&rng, seed);
		restore_sole_voter(&r);
		(void)pass(&r, 250);
		for (int i = 0; i < 15; i++) {
			bool is_current, has_witness;

			take_random_step(&r, &rng.rng, &e);
			is_current = !e.has_claim && !e.has_newer;
			has_witness = e.has_member || e.has_operator;
			assert_reason(&r, !is_current ? "membership_outdated" : has_witness ? "quorum" : "restored");
			assert_int_equal(core_is_restored_alone(r.c), !has_witness);
			alone += is_current && !has_witness;
			confirmed += is_current && has_witness;
		}
		rig_end(&r);
	}
	assert_true(alone > 50 && confirmed > 50);
}

/* The voters can change between the copy and its saving, and a restart can lose the notes since the last pass(). */
static void the_last_backup_is_reported_exactly_if_it_has_other_voters(void **state)
{
	unsigned reported = 0;

	(void)state;
	for (uint64_t seed = 1; seed <= 20; seed++) {
		unsigned voters = 1, copied = 0, saved = 0;
		struct rng_seeded rng;
		struct rig r;

		rng_seed(&rng, seed);
		note[0] = backup_note[0] = '\0';
		rig_begin(&r, 1);
		for (int i = 0; i < 30; i++) {
			const unsigned step = (unsigned)rng_below(&rng.rng, 14);

			if (step < 6) {
				voters = 1 + (unsigned)rng_below(&rng.rng, 2);
				publish_roles(&r, wall_add_sec(at(LATER), i), voters + (unsigned)rng_below(&rng.rng, 3),
					voters);
			} else if (step < 8) {
				core_note_backup(r.c, RESTORE_BACKUP_BEGUN);
				copied = voters;
				saved = saved ? saved : copied;
			} else if (step < 10) {
				core_note_backup(r.c, RESTORE_BACKUP_SAVED);
				saved = copied ? copied : saved;
			}
			if (step == 0 || step >= 10) {
				restart(&r, step == 10, NULL);
				saved = step == 10 ? voters : saved;
				copied = 0;
			}
			(void)pass(&r, 1000);
			assert_int_equal(core_is_backup_outdated(r.c), saved && saved != voters);
			reported += saved && saved != voters;
		}
		rig_end(&r);
	}
	assert_true(reported > 50);
}

static void the_backup_note_of_an_earlier_release_keeps_its_meaning(void **state)
{
	(void)state;
	for (int is_outdated = 0; is_outdated < 2; is_outdated++) {
		struct rig r;

		note[0] = '\0';
		rig_begin(&r, 1);
		assert_true(
			text_copy(backup_note, sizeof(backup_note), bytes_str(is_outdated ? "outdated" : "current")));
		restart(&r, false, NULL);
		assert_int_equal(core_is_backup_outdated(r.c), is_outdated);
		publish_roles(&r, at(LATER), 2, 2);
		assert_true(core_is_backup_outdated(r.c));
		rig_end(&r);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_stranger_cannot_stop_it_with_a_revoked_key),
		cmocka_unit_test(a_claim_of_a_non_voting_member_lasts_while_it_is_repeated_and_one_hour_more),
		cmocka_unit_test(the_notes_of_earlier_releases_are_read),
		cmocka_unit_test(a_restored_sole_voter_never_votes_without_a_witness),
		cmocka_unit_test(the_last_backup_is_reported_exactly_if_it_has_other_voters),
		cmocka_unit_test(the_backup_note_of_an_earlier_release_keeps_its_meaning),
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
