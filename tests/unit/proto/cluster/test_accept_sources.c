/* SPDX-License-Identifier: Apache-2.0 */
/* Snapshots that need several sources: the first one, and those whose admin proof has expired (reliability.md, R-13,
 * */
#include "tests/unit/proto/cluster/accept_fixture.h"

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
	assert_true(single_source(&r)); /* the other source has a different snapshot */
	rig_end(&r);

	/* The order of the responses does not matter. */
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
	/* The second source then agrees. */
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
	(void)rig_up(&r, 2, MEMBER(2)); /* its protocols are not known yet */
	give(&r, 1, &s);
	assert_int_equal(taken(&r), 0);
	core_protocols(r.c, 2, 0, r.wall, r.now);
	rig_look(&r);
	assert_int_equal(taken(&r), 5);
	rig_end(&r);

	/* A peer whose protocols are still unknown after ten seconds is not awaited. */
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

/* Several sources answer with snapshots whose proof has expired. Returns the size of the one applied after 10 s, or
 * 0. */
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
	if (asked > 1 && other != one && taken(&r)) { /* this snapshot needs no confirmation */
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
	assert_int_equal(joined_late(1, &late, NULL), 4); /* no other node is known */
	assert_int_equal(joined_late(2, &late, &late), 4);
	assert_int_equal(joined_late(2, &late, NULL), 0);
	assert_int_equal(joined_late(2, &late, &other), 0);
	assert_int_equal(joined_late(2, &late, &live), 6);
	snapshot_deinit(&late);
	snapshot_deinit(&other);
	snapshot_deinit(&live);
}

/* Returns how many of the connected members must confirm a snapshot with an expired proof before it is applied. */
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
	assert_int_equal(confirmations(3, 1), 0); /* one source is not enough in a cluster of three */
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

	/* An older snapshot changes nothing, and triggers no pulls. */
	rig_begin(&r, 5);
	ask(&r, 3);
	give(&r, 1, &new);
	rig_pass(&r, 0);
	rig_look(&r);
	assert_true(r.said[CORE_PULL] > 0); /* it looks for further sources */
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

static void a_push_can_be_the_second_source_of_an_expired_snapshot(void **state)
{
	struct snapshot s = expired_of("2026-06-01T12:30:00Z", 4);
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	ask(&r, 2);
	give(&r, 1, &s);
	assert_int_equal(taken(&r), 0);
	push_from(&r, 2, &s);
	assert_int_equal(taken(&r), 4);
	snapshot_deinit(&s);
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
		cmocka_unit_test(a_push_can_be_the_second_source_of_an_expired_snapshot),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
