/* SPDX-License-Identifier: Apache-2.0 */
/* Snapshots that are forged, concurrent, too frequent or from the future (reliability.md, R-11, R-14). */
#include <jansson.h>
#include <stdlib.h>

#include "tests/unit/proto/cluster/accept_fixture.h"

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
	assert_int_equal(r.said[CORE_PULL_REFUSED], 0); /* there was no pull */
	forged.proof.sig.at[0] ^= 1;
	assert_ok(snapshot_print(&json, &forged));
	core_snapshot_in(r.c, 6, SNAPSHOT_PUSHED, 1, buf_bytes(&json), r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.verdict.reason, SNAPSHOT_PROOF_SIGNATURE);
	assert_string_equal(r.alerts, "bad_signature ");
	/* The sender's connection has closed. The snapshot is still validated, and no peer is penalized. */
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
	struct buf large = BUF_INIT; /* invalid, which only its end reveals */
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
	/* The response said when to retry. */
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
		rig_pass(&r, 1000); /* the issuer's rate limit */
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
	push(&r, 12, &s[1]); /* the same snapshot from another client */
	assert_int_equal(r.said[CORE_VERDICT], 0);
	push(&r, 13, &s[2]);
	assert_int_equal(r.said[CORE_VERDICT], 2); /* 11 and 12 */
	assert_int_equal(r.verdict.reason, SNAPSHOT_STALE);
	assert_int_equal(r.verdict.token, 12);
	assert_false(r.verdict.applied || r.verdict.unchanged);
	core_stored(r.c, r.store_token + 1, true, r.wall, r.now); /* no write has this token */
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
	for (unsigned i = 0; i < 34; i++) {
		char when[40];
		struct snapshot s;

		(void)snprintf(when, sizeof(when), "2026-06-01T12:30:%02uZ", i);
		s = snapshot_of(when, 4 + i);
		push(&r, 10 + i, &s);
		now_held = taken(&r) ? core_snapshot(r.c)->member_count : now_held;
		snapshot_deinit(&s);
	}
	assert_int_equal(now_held, 35); /* 32 at once */
	rig_pass(&r, 999);
	rig_look(&r);
	assert_int_equal(taken(&r), 0);
	rig_pass(&r, 1);
	rig_look(&r);
	assert_int_equal(taken(&r), 37); /* the newest; the 33rd was never applied */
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

	/* The same holds while the newer snapshot is being written. */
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

	/* A newer snapshot still waits for confirmations. */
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

/* This node's clock is an hour slow, so it cannot apply the snapshot that excludes it. A member that holds that
 * snapshot must still not count as online. */
static void a_member_whose_snapshot_excludes_us_is_not_online(void **state)
{
	struct key_pair admin = person(GOLDEN_ADMIN_SEED);
	struct admin_proof proof = proof_for("prod", GOLDEN_ADMIN_SEED, GOLDEN_SYSTEM_SEED,
		"2026-01-01T00:00:00Z", "2027-01-01T00:00:00Z");
	struct peer_id friend = person_id(FRIEND), third = person_id(THIRD);
	struct member_list members = {0};
	struct snapshot with_us = snapshot_of("2026-06-01T14:00:00Z", 3), without;
	struct core_view view;
	struct rig r;

	(void)state;
	assert_ok(member_list_add(&members, &friend));
	assert_ok(member_list_add(&members, &third));
	assert_ok(snapshot_build(&without, "prod", at("2026-06-01T14:00:00Z"), &members, &proof, &admin, NULL));
	member_list_deinit(&members);
	rig_begin(&r, 3);
	(void)rig_up(&r, 1, FRIEND);
	rig_show_snapshot(&r, 1);
	rig_look(&r);
	assert_int_equal(r.state, CORE_HEALTHY);
	core_snapshot_in(r.c, 7, SNAPSHOT_PUSHED, 1, buf_bytes(&with_us.raw), r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.verdict.reason, SNAPSHOT_FUTURE);
	core_view(r.c, r.wall, r.now, &view);
	assert_int_equal(view.online, 2);
	assert_int_equal(view.outdated, CORE_OUTDATED_DATE); /* without the friend, there is no quorum */
	core_snapshot_in(r.c, 8, SNAPSHOT_PUSHED, 1, buf_bytes(&without.raw), r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.verdict.reason, SNAPSHOT_FUTURE);
	assert_int_equal(r.state, CORE_DEGRADED);
	core_heard(r.c, 1, r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.state, CORE_DEGRADED);
	core_view(r.c, r.wall, r.now, &view);
	assert_int_equal(view.online, 1);
	snapshot_deinit(&with_us);
	snapshot_deinit(&without);
	rig_end(&r);
}

static void a_pull_is_answered_with_the_current_snapshot(void **state)
{
	(void)state;
	for (unsigned members = 0; members <= 3; members += 3) {
		struct pull_answer answer = {0};
		enum snapshot_reason reason;
		struct buf json = BUF_INIT;
		struct rig r;

		rig_begin(&r, members);
		assert_ok(core_pull_print(r.c, &json));
		assert_ok(pull_answer_parse(buf_bytes(&json), &answer, &reason));
		assert_int_equal(answer.has_snapshot, members > 0);
		assert_int_equal(answer.snapshot.member_count, members);
		pull_answer_deinit(&answer);
		buf_deinit(&json);
		rig_end(&r);
	}
}

static void a_snapshot_without_a_time_is_not_called_stale(void **state)
{
	struct snapshot s = snapshot_of("2026-06-01T12:30:00Z", 4);
	json_t *document = json_loadb((const char *)s.raw.data, s.raw.len, 0, NULL);
	struct rig r;
	char *text;

	(void)state;
	assert_ok(json_object_del(document, "issued_at"));
	text = json_dumps(document, JSON_COMPACT);
	rig_begin(&r, 3);
	(void)rig_up(&r, 1, FRIEND);
	core_snapshot_in(r.c, 6, SNAPSHOT_PUSHED, 1, bytes_str(text), r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.verdict.reason, SNAPSHOT_ISSUED_AT_MISSING);
	rig_end(&r);
	free(text);
	json_decref(document);
	snapshot_deinit(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_forgeries_count_against_the_sender),
		cmocka_unit_test(a_snapshot_without_a_time_is_not_called_stale),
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
		cmocka_unit_test(a_pull_is_answered_with_the_current_snapshot),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
