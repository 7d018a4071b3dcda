/* SPDX-License-Identifier: Apache-2.0 */
/* Validation of snapshots that come from several sources, late, concurrently or too fast (reliability.md, R-11,
 * Each test has one core, whose clock shows 13:00. */
#include "proto/membership/members.h"
#include "proto/p2pos/exchange.h"
#include "tests/lib/core_rig.h"

#include <stdio.h>

#define MEMBER(n) ((uint8_t)(SELF + (n))) /* of the list, from 0; 1 is FRIEND */

static struct snapshot issued_by(uint8_t who, const char *proof_until, const char *issued_at, unsigned count)
{
	struct key_pair admin = person(who);
	struct admin_proof proof = proof_for("prod", who, GOLDEN_SYSTEM_SEED, "2026-01-01T00:00:00Z", proof_until);
	struct member_list members = {0};
	struct snapshot s;

	for (unsigned i = 0; i < count; i++) {
		struct peer_id id = person_id(MEMBER(i));

		assert_ok(member_list_add(&members, &id));
	}
	assert_ok(snapshot_build(&s, "prod", at(issued_at), &members, &proof, &admin, NULL));
	member_list_deinit(&members);
	return s;
}

/* Signed under a proof that ended at 12:45. */
static struct snapshot expired_of(const char *issued_at, unsigned count)
{
	return issued_by(GOLDEN_ADMIN_SEED, "2026-06-01T12:45:00Z", issued_at, count);
}

/* Conns 1 … count, of members 1 … count, each asked for its list. */
static void ask(struct rig *r, unsigned count)
{
	for (unsigned i = 1; i <= count; i++) {
		(void)rig_up(r, i, MEMBER(i));
		core_protocols(r->c, i, CORE_SPEAKS_PULL, r->wall, r->now);
	}
	core_sync_now(r->c, r->wall, r->now);
	rig_look(r);
}

/* One answers; NULL: it has none. */
static void give(struct rig *r, uint64_t conn, const struct snapshot *s)
{
	struct buf json = BUF_INIT;

	assert_ok(pull_answer_print(&json, s, s ? NULL : PULL_ERR_NOT_INITIALIZED));
	core_pull_done(r->c, conn, buf_bytes(&json), 0, r->wall, r->now);
	buf_deinit(&json);
	rig_look(r);
}

static void push(struct rig *r, uint64_t token, const struct snapshot *s)
{
	core_snapshot_in(r->c, token, SNAPSHOT_LOCAL, 0, buf_bytes(&s->raw), r->wall, r->now);
	rig_look(r);
}

static void push_from(struct rig *r, uint64_t conn, const struct snapshot *s)
{
	core_snapshot_in(r->c, 5, SNAPSHOT_PUSHED, conn, buf_bytes(&s->raw), r->wall, r->now);
	rig_look(r);
}

static void stored(struct rig *r)
{
	core_stored(r->c, r->store_token, true, r->wall, r->now);
	rig_look(r);
}

/* How many members the list has that is being stored now; it is stored then. 0: none is. */
static size_t taken(struct rig *r)
{
	if (!r->said[CORE_STORE_SNAPSHOT])
		return 0;
	stored(r);
	return core_snapshot(r->c)->member_count;
}

static bool single_source(const struct rig *r)
{
	struct core_view v;

	core_view(r->c, r->wall, r->now, &v);
	return v.single_source;
}

/* ---- without a list ---- */

static void the_newest_snapshot_is_applied_once_all_sources_have_answered(void **state)
{
	struct snapshot old = snapshot_of("2026-06-01T12:00:00Z", 4), new = snapshot_of("2026-06-01T12:30:00Z", 5);
	struct rig r;

	(void)state;
	rig_begin(&r, 0);
	ask(&r, 3);
	assert_int_equal(r.said[CORE_PULL], 3);
	give(&r, 1, &new);
	assert_int_equal(taken(&r), 0);
	give(&r, 2, &old);
	assert_int_equal(taken(&r), 0);
	give(&r, 3, NULL);
	assert_int_equal(taken(&r), 5);
	assert_true(single_source(&r)); /* the other one says something else */
	rig_end(&r);

	/* In whatever order they come. */
	rig_begin(&r, 0);
	ask(&r, 2);
	give(&r, 1, &old);
	give(&r, 2, &new);
	assert_int_equal(taken(&r), 5);
	snapshot_deinit(&old);
	snapshot_deinit(&new);
	rig_end(&r);
}

static void two_agreeing_sources_are_not_a_single_source(void **state)
{
	struct snapshot s = snapshot_of("2026-06-01T12:00:00Z", 5);
	struct rig r;

	(void)state;
	rig_begin(&r, 0);
	ask(&r, 3);
	give(&r, 1, &s);
	give(&r, 2, &s);
	give(&r, 3, NULL);
	assert_int_equal(taken(&r), 5);
	assert_false(single_source(&r));
	snapshot_deinit(&s);
	rig_end(&r);
}

static void a_local_snapshot_is_applied_without_waiting(void **state)
{
	struct snapshot s = snapshot_of("2026-06-01T12:00:00Z", 5);
	struct rig r;

	(void)state;
	rig_begin(&r, 0);
	ask(&r, 3);
	give(&r, 1, &s);
	assert_int_equal(taken(&r), 0);
	push(&r, 7, &s); /* the very same */
	assert_int_equal(taken(&r), 5);
	assert_true(r.verdict.applied);
	assert_false(single_source(&r));
	snapshot_deinit(&s);
	rig_end(&r);
}

static void three_snapshots_end_the_wait(void **state)
{
	struct snapshot s = snapshot_of("2026-06-01T12:00:00Z", 5);
	struct rig r;

	(void)state;
	rig_begin(&r, 0);
	ask(&r, 4);
	give(&r, 1, &s);
	give(&r, 2, &s);
	assert_int_equal(taken(&r), 0);
	give(&r, 3, &s);
	assert_int_equal(taken(&r), 5);
	assert_false(single_source(&r));
	snapshot_deinit(&s);
	rig_end(&r);
}

static void responses_without_a_snapshot_do_not_count(void **state)
{
	struct snapshot s = snapshot_of("2026-06-01T12:00:00Z", 5);
	struct rig r;

	(void)state;
	rig_begin(&r, 0);
	ask(&r, 4);
	give(&r, 1, &s);
	give(&r, 2, NULL);
	give(&r, 3, NULL);
	assert_int_equal(taken(&r), 0);
	give(&r, 4, NULL);
	assert_int_equal(taken(&r), 5);
	snapshot_deinit(&s);
	rig_end(&r);
}

static void a_silent_source_is_awaited_for_ten_seconds(void **state)
{
	struct snapshot s = snapshot_of("2026-06-01T12:00:00Z", 5);
	struct rig r;

	(void)state;
	rig_begin(&r, 0);
	ask(&r, 2);
	give(&r, 1, &s);
	rig_pass(&r, 9999);
	rig_look(&r);
	assert_int_equal(taken(&r), 0);
	rig_pass(&r, 1);
	rig_look(&r);
	assert_int_equal(taken(&r), 5);
	assert_true(single_source(&r));
	/* The second one agrees after all. */
	give(&r, 2, &s);
	assert_false(single_source(&r));
	snapshot_deinit(&s);
	rig_end(&r);
}

static void a_new_connection_may_have_a_newer_snapshot(void **state)
{
	struct snapshot s = snapshot_of("2026-06-01T12:00:00Z", 5);
	struct rig r;

	(void)state;
	rig_begin(&r, 0);
	ask(&r, 1);
	(void)rig_up(&r, 2, MEMBER(2)); /* it has not said what it speaks */
	give(&r, 1, &s);
	assert_int_equal(taken(&r), 0);
	core_protocols(r.c, 2, 0, r.wall, r.now);
	rig_look(&r);
	assert_int_equal(taken(&r), 5);
	rig_end(&r);

	/* Who has not said it for ten seconds is not waited for. */
	for (unsigned ms = 9999; ms <= 10000; ms++) {
		rig_begin(&r, 0);
		(void)rig_up(&r, 2, MEMBER(2));
		rig_pass(&r, ms - 100);
		rig_look(&r);
		(void)rig_up(&r, 1, MEMBER(1));
		core_protocols(r.c, 1, CORE_SPEAKS_PULL, r.wall, r.now);
		rig_pass(&r, 100);
		rig_look(&r);
		give(&r, 1, &s);
		assert_int_equal(taken(&r), ms < 10000 ? 0 : 5);
		rig_end(&r);
	}
	snapshot_deinit(&s);
}

/* What several sources say of a list whose proof has ended, and whether it is taken after 10 s. */
static size_t joined_late(unsigned asked, const struct snapshot *one, const struct snapshot *other)
{
	size_t count;
	struct rig r;

	rig_begin(&r, 0);
	ask(&r, asked);
	give(&r, 1, one);
	assert_int_equal(taken(&r), 0);
	if (asked > 1 && other)
		give(&r, 2, other);
	if (asked > 1 && other != one && taken(&r)) { /* a list that needs nobody's word */
		count = core_snapshot(r.c)->member_count;
		rig_end(&r);
		return count;
	}
	rig_pass(&r, 9999);
	rig_look(&r);
	assert_int_equal(taken(&r), 0);
	rig_pass(&r, 1);
	rig_look(&r);
	count = taken(&r);
	rig_end(&r);
	return count;
}

static void an_expired_proof_needs_all_sources_to_agree(void **state)
{
	struct snapshot late = expired_of("2026-06-01T12:30:00Z", 4), other = expired_of("2026-06-01T12:20:00Z", 5),
			live = snapshot_of("2026-06-01T12:10:00Z", 6);

	(void)state;
	assert_int_equal(joined_late(1, &late, NULL), 4); /* nobody else is known */
	assert_int_equal(joined_late(2, &late, &late), 4);
	assert_int_equal(joined_late(2, &late, NULL), 0);
	assert_int_equal(joined_late(2, &late, &other), 0);
	assert_int_equal(joined_late(2, &late, &live), 6);
	snapshot_deinit(&late);
	snapshot_deinit(&other);
	snapshot_deinit(&live);
}

/* ---- with a list ---- */

/* How many of so many connected members must give a late one before it is taken. */
static unsigned confirmations(unsigned members, unsigned connected)
{
	struct snapshot late = expired_of("2026-06-01T12:30:00Z", members + 1);
	unsigned n = 0;
	bool is_taken = false;
	struct rig r;

	rig_begin(&r, members);
	ask(&r, connected);
	while (!is_taken && n < connected) {
		if (n)
			core_sync_now(r.c, r.wall, r.now);
		give(&r, ++n, &late);
		is_taken = taken(&r) == members + 1;
	}
	snapshot_deinit(&late);
	rig_end(&r);
	return is_taken ? n : 0;
}

static void a_majority_of_connected_members_confirms_a_late_snapshot(void **state)
{
	(void)state;
	assert_int_equal(confirmations(2, 1), 1);
	assert_int_equal(confirmations(3, 1), 0); /* one alone convinces nobody of three */
	assert_int_equal(confirmations(3, 2), 2);
	assert_int_equal(confirmations(5, 2), 2);
	assert_int_equal(confirmations(5, 3), 2);
	assert_int_equal(confirmations(5, 4), 3);
}

static void a_newer_late_snapshot_replaces_an_older_one(void **state)
{
	struct snapshot old = expired_of("2026-06-01T12:20:00Z", 4), new = expired_of("2026-06-01T12:30:00Z", 6);
	struct rig r;

	(void)state;
	rig_begin(&r, 5);
	ask(&r, 3);
	give(&r, 1, &old);
	give(&r, 2, &new);
	give(&r, 3, &new);
	assert_int_equal(taken(&r), 6);
	rig_end(&r);

	/* An older one changes nothing, and is no reason to ask around. */
	rig_begin(&r, 5);
	ask(&r, 3);
	give(&r, 1, &new);
	rig_pass(&r, 0);
	rig_look(&r);
	assert_true(r.said[CORE_PULL] > 0); /* who else has it? */
	give(&r, 2, &old);
	rig_pass(&r, 0);
	rig_look(&r);
	assert_int_equal(r.said[CORE_PULL], 0);
	give(&r, 3, &new);
	assert_int_equal(taken(&r), 6);
	snapshot_deinit(&old);
	snapshot_deinit(&new);
	rig_end(&r);
}

static void a_local_snapshot_with_an_expired_proof_is_rejected(void **state)
{
	struct snapshot late = expired_of("2026-06-01T12:30:00Z", 4);
	struct rig r;

	(void)state;
	rig_begin(&r, 5);
	ask(&r, 3);
	give(&r, 1, &late);
	push(&r, 7, &late);
	assert_int_equal(r.verdict.token, 7);
	assert_int_equal(r.verdict.reason, SNAPSHOT_PROOF_EXPIRED);
	snapshot_deinit(&late);
	rig_end(&r);
}

/* ---- who sent it ---- */

static void only_forgeries_count_against_the_sender(void **state)
{
	struct snapshot early = snapshot_of("2026-06-01T14:00:00Z", 4), forged = snapshot_of("2026-06-01T12:30:00Z", 4);
	struct buf json = BUF_INIT;
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	(void)rig_up(&r, 1, FRIEND);
	push_from(&r, 1, &early);
	assert_int_equal(r.verdict.reason, SNAPSHOT_FUTURE);
	assert_string_equal(r.alerts, "snapshot_from_future ");
	assert_int_equal(r.said[CORE_PULL_REFUSED], 0); /* it was not asked */
	forged.proof.sig.at[0] ^= 1;
	assert_ok(snapshot_print(&json, &forged));
	core_snapshot_in(r.c, 6, SNAPSHOT_PUSHED, 1, buf_bytes(&json), r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.verdict.reason, SNAPSHOT_PROOF_SIGNATURE);
	assert_string_equal(r.alerts, "bad_signature ");
	/* Its conn is gone: it is judged all the same, and nobody is blamed. */
	core_snapshot_in(r.c, 7, SNAPSHOT_PUSHED, 99, buf_bytes(&json), r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.verdict.reason, SNAPSHOT_PROOF_SIGNATURE);
	assert_string_equal(r.alerts, "");
	buf_deinit(&json);
	snapshot_deinit(&early);
	snapshot_deinit(&forged);
	rig_end(&r);
}

static void snapshots_from_a_guest_are_rate_limited(void **state)
{
	struct buf large = BUF_INIT; /* no list, which is seen at its end alone */
	struct rig r;

	(void)state;
	while (large.len < SNAPSHOT_BYTES_MAX - 1)
		assert_ok(buf_put_u8(&large, ' '));
	rig_begin(&r, 3);
	assert_int_equal(rig_up(&r, 1, STRANGER), CORE_GUEST);
	assert_int_equal(rig_up(&r, 2, FRIEND), CORE_MEMBER);
	for (int i = 0; i < 3; i++) {
		core_snapshot_in(r.c, 6, SNAPSHOT_PUSHED, 1, buf_bytes(&large), r.wall, r.now);
		rig_look(&r);
		assert_int_equal(r.verdict.reason, i == 0 ? SNAPSHOT_MALFORMED : SNAPSHOT_RATE_LIMITED);
		core_snapshot_in(r.c, 6, SNAPSHOT_PUSHED, 2, buf_bytes(&large), r.wall, r.now);
		rig_look(&r);
		assert_int_equal(r.verdict.reason, SNAPSHOT_MALFORMED);
	}
	/* It was told when to come again. */
	rig_pass(&r, 50000);
	core_snapshot_in(r.c, 6, SNAPSHOT_PUSHED, 1, buf_bytes(&large), r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.verdict.reason, SNAPSHOT_MALFORMED);
	buf_deinit(&large);
	rig_end(&r);
}

static void pulled_snapshots_do_not_count_against_the_sender(void **state)
{
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	ask(&r, 2);
	for (unsigned i = 0; i < 25; i++) { /* more than one source may push at once */
		char when[40];
		struct snapshot s;

		(void)snprintf(when, sizeof(when), "2026-06-01T12:30:%02uZ", i);
		s = snapshot_of(when, 4);
		core_sync_now(r.c, r.wall, r.now);
		give(&r, 1, &s);
		assert_int_equal(taken(&r), 4);
		snapshot_deinit(&s);
		rig_pass(&r, 1000); /* the issuer's own rate */
		core_pong(r.c, 1, 1000000, r.wall, r.now);
		rig_look(&r);
	}
	assert_int_equal(core_snapshot(r.c)->issued_at.sec, at("2026-06-01T12:30:24Z").sec);
	rig_end(&r);
}

static void the_issuer_of_a_pushed_snapshot_is_an_admin(void **state)
{
	struct snapshot s = issued_by(STRANGER, "2027-01-01T00:00:00Z", "2026-06-01T12:30:00Z", 4);
	struct rig r;

	(void)state;
	for (uint64_t conn = 1; conn <= 2; conn++) {
		rig_begin(&r, 3);
		assert_int_equal(rig_up(&r, 1, STRANGER), CORE_GUEST);
		assert_int_equal(rig_up(&r, 2, STRANGER + 1), CORE_GUEST);
		push_from(&r, conn, &s);
		assert_int_equal(core_conn_class(r.c, conn), conn == 1 ? CORE_ADMIN : CORE_GUEST);
		rig_end(&r);
	}
	snapshot_deinit(&s);
}

/* ---- on the way to the disk ---- */

static void only_the_newest_snapshot_waits_during_a_write(void **state)
{
	struct snapshot s[3];
	struct rig r;

	(void)state;
	for (unsigned i = 0; i < 3; i++) {
		char when[40];

		(void)snprintf(when, sizeof(when), "2026-06-01T12:30:%02uZ", i);
		s[i] = snapshot_of(when, 4 + i);
	}
	rig_begin(&r, 3);
	push(&r, 10, &s[0]);
	assert_int_equal(r.said[CORE_STORE_SNAPSHOT], 1);
	push(&r, 11, &s[1]);
	assert_int_equal(r.said[CORE_STORE_SNAPSHOT] + r.said[CORE_VERDICT], 0);
	push(&r, 12, &s[1]); /* the same, by somebody else */
	assert_int_equal(r.said[CORE_VERDICT], 0);
	push(&r, 13, &s[2]);
	assert_int_equal(r.said[CORE_VERDICT], 2); /* 11 and 12 */
	assert_int_equal(r.verdict.reason, SNAPSHOT_STALE);
	assert_int_equal(r.verdict.token, 12);
	assert_false(r.verdict.applied || r.verdict.unchanged);
	core_stored(r.c, r.store_token + 1, true, r.wall, r.now); /* of no store that is under way */
	rig_look(&r);
	assert_int_equal(r.said[CORE_VERDICT], 0);
	assert_int_equal(core_snapshot(r.c)->member_count, 3);
	stored(&r);
	assert_int_equal(r.verdict.token, 10);
	assert_true(r.verdict.applied && !r.verdict.unchanged);
	assert_int_equal(core_snapshot(r.c)->member_count, 4);
	assert_int_equal(taken(&r), 6); /* the next one at once */
	assert_int_equal(r.verdict.token, 13);
	for (unsigned i = 0; i < 3; i++)
		snapshot_deinit(&s[i]);
	rig_end(&r);
}

static void a_pending_snapshot_is_recognized_in_any_encoding(void **state)
{
	struct snapshot s = snapshot_of("2026-06-01T12:30:00Z", 4);
	struct buf spaced = BUF_INIT;
	struct rig r;

	(void)state;
	assert_ok(buf_put_str(&spaced, "{ "));
	assert_ok(buf_put(&spaced, bytes_of(s.raw.data + 1, s.raw.len - 1)));
	rig_begin(&r, 3);
	push(&r, 7, &s);
	core_snapshot_in(r.c, 8, SNAPSHOT_LOCAL, 0, buf_bytes(&spaced), r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.said[CORE_VERDICT], 0); /* not before it is stored */
	stored(&r);
	assert_int_equal(r.said[CORE_VERDICT], 2);
	assert_true(r.verdict.token == 8 && r.verdict.unchanged);
	buf_deinit(&spaced);
	snapshot_deinit(&s);
	rig_end(&r);
}

static void an_issuer_is_limited_to_one_change_per_second(void **state)
{
	struct rig r;
	size_t now_held = 0;

	(void)state;
	rig_begin(&r, 3);
	for (unsigned i = 0; i < 7; i++) {
		char when[40];
		struct snapshot s;

		(void)snprintf(when, sizeof(when), "2026-06-01T12:30:%02uZ", i);
		s = snapshot_of(when, 4 + i);
		push(&r, 10 + i, &s);
		now_held = taken(&r) ? core_snapshot(r.c)->member_count : now_held;
		snapshot_deinit(&s);
	}
	assert_int_equal(now_held, 8); /* five at once */
	rig_pass(&r, 999);
	rig_look(&r);
	assert_int_equal(taken(&r), 0);
	rig_pass(&r, 1);
	rig_look(&r);
	assert_int_equal(taken(&r), 10); /* the newest; the sixth never was in force */
	rig_end(&r);
}

static void a_superseded_snapshot_is_dropped(void **state)
{
	struct snapshot late = expired_of("2026-06-01T12:30:00Z", 4), live = snapshot_of("2026-06-01T12:40:00Z", 5);
	struct rig r;

	(void)state;
	rig_begin(&r, 5);
	ask(&r, 4);
	give(&r, 1, &late);
	push(&r, 7, &live);
	assert_int_equal(taken(&r), 5);
	for (uint64_t conn = 2; conn <= 4; conn++) {
		give(&r, conn, &late);
		assert_int_equal(taken(&r), 0);
	}
	rig_end(&r);

	/* Not even while the newer one is on its way to the disk. */
	rig_begin(&r, 5);
	ask(&r, 4);
	give(&r, 1, &late);
	give(&r, 2, &late);
	push(&r, 7, &live);
	give(&r, 3, &late);
	assert_int_equal(r.said[CORE_STORE_SNAPSHOT], 0);
	stored(&r);
	assert_int_equal(r.said[CORE_STORE_SNAPSHOT], 0);
	assert_int_equal(core_snapshot(r.c)->member_count, 5);
	rig_end(&r);

	/* One that is newer still waits for the others' word. */
	snapshot_deinit(&live);
	live = snapshot_of("2026-06-01T12:20:00Z", 5);
	rig_begin(&r, 5);
	ask(&r, 4);
	give(&r, 1, &late);
	give(&r, 2, &late);
	push(&r, 7, &live);
	assert_int_equal(taken(&r), 5);
	core_conn_down(r.c, 4, CORE_DOWN_REMOTE, "bye", r.wall, r.now);
	give(&r, 3, NULL); /* two of the three that are left are enough */
	assert_int_equal(taken(&r), 4);
	snapshot_deinit(&late);
	snapshot_deinit(&live);
	rig_end(&r);
}

static void equivocation_is_detected_in_either_order(void **state)
{
	struct snapshot a = snapshot_of("2026-06-01T12:30:00Z", 4), b = snapshot_of("2026-06-01T12:30:00Z", 5);
	size_t winner = snapshot_cmp(&a, &b) > 0 ? 4 : 5;

	(void)state;
	for (unsigned first = 0; first < 2; first++) {
		struct rig r;

		rig_begin(&r, 3);
		push(&r, 7, first ? &b : &a);
		stored(&r);
		push(&r, 8, first ? &a : &b);
		assert_int_equal(r.said[CORE_EQUIVOCATION], 1);
		assert_string_equal(r.alerts, "equivocation ");
		if ((first ? &a : &b)->member_count == winner)
			assert_int_equal(taken(&r), winner);
		else
			assert_int_equal(r.verdict.reason, SNAPSHOT_STALE);
		assert_int_equal(core_snapshot(r.c)->member_count, winner);
		push(&r, 9, &a); /* told once */
		push(&r, 9, &b);
		assert_int_equal(r.said[CORE_EQUIVOCATION], 0);
		rig_end(&r);
	}
	snapshot_deinit(&a);
	snapshot_deinit(&b);
}

static void senders_beyond_the_limit_can_retry(void **state)
{
	struct snapshot s = snapshot_of("2026-06-01T12:30:00Z", 4);
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	for (uint64_t i = 1; i <= MEMBERS_TOKENS_MAX + 1; i++)
		push(&r, i, &s);
	assert_int_equal(r.said[CORE_VERDICT], 1);
	assert_int_equal(r.verdict.reason, SNAPSHOT_RATE_LIMITED);
	stored(&r);
	assert_int_equal(r.said[CORE_VERDICT], MEMBERS_TOKENS_MAX);
	snapshot_deinit(&s);
	rig_end(&r);
}

static void a_snapshot_from_the_future_is_reported(void **state)
{
	struct snapshot s = snapshot_of("2026-06-01T13:05:01Z", 4), near = snapshot_of("2026-06-01T13:05:00Z", 4);
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	push(&r, 7, &s);
	assert_int_equal(r.verdict.reason, SNAPSHOT_FUTURE);
	assert_string_equal(r.alerts, "snapshot_from_future ");
	push(&r, 8, &near);
	assert_int_equal(taken(&r), 4);
	snapshot_deinit(&s);
	snapshot_deinit(&near);
	rig_end(&r);
}

/* Our clock is an hour slow: the list that leaves us out cannot come into force, but who holds it is none
 * of ours. */
static void a_member_whose_snapshot_excludes_us_is_not_online(void **state)
{
	struct key_pair admin = person(GOLDEN_ADMIN_SEED);
	struct admin_proof proof = proof_for("prod", GOLDEN_ADMIN_SEED, GOLDEN_SYSTEM_SEED,
		"2026-01-01T00:00:00Z", "2027-01-01T00:00:00Z");
	struct peer_id friend = person_id(FRIEND), third = person_id(THIRD);
	struct member_list members = {0};
	struct snapshot with_us = snapshot_of("2026-06-01T14:00:00Z", 3), without;
	struct rig r;

	(void)state;
	assert_ok(member_list_add(&members, &friend));
	assert_ok(member_list_add(&members, &third));
	assert_ok(snapshot_build(&without, "prod", at("2026-06-01T14:00:00Z"), &members, &proof, &admin, NULL));
	member_list_deinit(&members);
	rig_begin(&r, 3);
	(void)rig_up(&r, 1, FRIEND);
	rig_look(&r);
	assert_int_equal(r.state, CORE_HEALTHY);
	core_snapshot_in(r.c, 7, SNAPSHOT_PUSHED, 1, buf_bytes(&with_us.raw), r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.verdict.reason, SNAPSHOT_FUTURE);
	assert_int_equal(r.state, CORE_HEALTHY);
	core_snapshot_in(r.c, 8, SNAPSHOT_PUSHED, 1, buf_bytes(&without.raw), r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.verdict.reason, SNAPSHOT_FUTURE);
	assert_int_equal(r.state, CORE_DEGRADED);
	core_heard(r.c, 1, r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.state, CORE_DEGRADED);
	snapshot_deinit(&with_us);
	snapshot_deinit(&without);
	rig_end(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_newest_snapshot_is_applied_once_all_sources_have_answered),
		cmocka_unit_test(two_agreeing_sources_are_not_a_single_source),
		cmocka_unit_test(a_local_snapshot_is_applied_without_waiting),
		cmocka_unit_test(three_snapshots_end_the_wait),
		cmocka_unit_test(responses_without_a_snapshot_do_not_count),
		cmocka_unit_test(a_silent_source_is_awaited_for_ten_seconds),
		cmocka_unit_test(a_new_connection_may_have_a_newer_snapshot),
		cmocka_unit_test(an_expired_proof_needs_all_sources_to_agree),
		cmocka_unit_test(a_majority_of_connected_members_confirms_a_late_snapshot),
		cmocka_unit_test(a_newer_late_snapshot_replaces_an_older_one),
		cmocka_unit_test(a_local_snapshot_with_an_expired_proof_is_rejected),
		cmocka_unit_test(only_forgeries_count_against_the_sender),
		cmocka_unit_test(snapshots_from_a_guest_are_rate_limited),
		cmocka_unit_test(pulled_snapshots_do_not_count_against_the_sender),
		cmocka_unit_test(the_issuer_of_a_pushed_snapshot_is_an_admin),
		cmocka_unit_test(only_the_newest_snapshot_waits_during_a_write),
		cmocka_unit_test(a_pending_snapshot_is_recognized_in_any_encoding),
		cmocka_unit_test(an_issuer_is_limited_to_one_change_per_second),
		cmocka_unit_test(a_superseded_snapshot_is_dropped),
		cmocka_unit_test(equivocation_is_detected_in_either_order),
		cmocka_unit_test(senders_beyond_the_limit_can_retry),
		cmocka_unit_test(a_snapshot_from_the_future_is_reported),
		cmocka_unit_test(a_member_whose_snapshot_excludes_us_is_not_online),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
