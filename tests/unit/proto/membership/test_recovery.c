/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/membership/recovery.h"

#include <string.h>

#include "tests/lib/golden.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

#define NOW   "2026-03-01T12:00:00Z"
#define AHEAD "2026-03-01T14:00:00Z"

static struct snapshot_stamp make_stamp(const char *issued_at, uint8_t id)
{
	struct snapshot_stamp s = {.issued_at = at(issued_at)};

	memset(s.hash, id, sizeof(s.hash));
	return s;
}

static enum snapshot_reason sign(const struct recovery *r, struct snapshot *ret)
{
	struct key_pair system = person(GOLDEN_SYSTEM_SEED), admin = person(GOLDEN_ADMIN_SEED);
	enum snapshot_reason why = recovery_prepare(r, &system, &r->current->proof, &r->current->issuer, ret);
	struct buf text = BUF_INIT;
	struct signature sig;

	if (why != SNAPSHOT_OK)
		return why;
	assert_ok(snapshot_signed_text(&text, ret));
	signature_make(&admin, buf_bytes(&text), &sig);
	buf_deinit(&text);
	assert_ok(snapshot_seal(ret, sig.at));
	return why;
}

static void only_a_snapshot_from_the_future_needs_a_recovery(void **state)
{
	const struct snapshot current = {.issued_at = at(NOW)};

	(void)state;
	assert_true(recovery_is_needed(&(struct recovery){.current = &current, .now = at("2026-03-01T11:59:59Z")}));
	assert_false(recovery_is_needed(&(struct recovery){.current = &current, .now = at(NOW)}));
}

static void a_node_that_most_members_disagree_with_may_not_recover(void **state)
{
	(void)state;
	assert_true(recovery_may_start_here(&(struct recovery_poll){0}));
	assert_true(recovery_may_start_here(&(struct recovery_poll){.same = 2, .different = 2}));
	assert_false(recovery_may_start_here(&(struct recovery_poll){.same = 1, .different = 2}));
}

static void the_new_snapshot_has_the_same_members_and_supersedes_the_current_one(void **state)
{
	struct snapshot current = snapshot_of(AHEAD, 3), fresh = {0};
	const struct key_public system = person_public(GOLDEN_SYSTEM_SEED);
	const struct recovery r = {.current = &current, .now = at(NOW)};
	const struct snapshot_rules rules = {.cluster_id = "prod", .system = &system, .source = SNAPSHOT_PUSHED,
		.now = r.now};
	struct snapshot_stamp before = snapshot_stamp(&current), after;

	(void)state;
	assert_int_equal(sign(&r, &fresh), SNAPSHOT_OK);
	assert_ok(snapshot_check(&fresh, &rules, NULL));
	after = snapshot_stamp(&fresh);
	assert_true(snapshot_stamp_cmp(&after, &before) > 0);
	assert_int_equal(wall_cmp(fresh.issued_at, r.now), 0);
	assert_int_equal(fresh.member_count, 3);
	for (size_t i = 0; i < 3; i++)
		assert_true(peer_id_eq(&fresh.members[i].peer, &current.members[i].peer));
	snapshot_deinit(&fresh);
	snapshot_deinit(&current);
}

static void a_recovery_outranks_an_unfinished_reset_but_no_rekey(void **state)
{
	struct snapshot current = snapshot_of(NOW, 3), fresh = {0};
	struct recovery r = {.current = &current, .now = at(AHEAD), .reserved = {.reset = 1, .issued_at = at(NOW)}};

	(void)state;
	assert_true(recovery_is_needed(&r));
	assert_int_equal(sign(&r, &fresh), SNAPSHOT_OK);
	assert_int_equal(fresh.reset.number, 2);
	r.reserved.reset = RESET_GENERATION_SIZE;
	assert_false(recovery_is_needed(&r));
	snapshot_deinit(&fresh);
	snapshot_deinit(&current);
}

static void every_future_snapshot_is_voided_until_the_latest_date(void **state)
{
	const struct snapshot_stamp history[] = {make_stamp("2026-03-01T13:00:00Z", 1), make_stamp(AHEAD, 2),
		make_stamp("2026-03-01T12:00:01Z", 3), make_stamp(NOW, 4)};
	struct snapshot current = snapshot_of(AHEAD, 3), fresh = {0};
	const struct recovery r = {.current = &current, .now = at(NOW), .history = history, .history_count = 4};

	(void)state;
	assert_int_equal(sign(&r, &fresh), SNAPSHOT_OK);
	for (size_t i = 0; i < 4; i++)
		assert_int_equal(reset_is_void(&fresh.reset, history[i].hash), i < 3);
	assert_int_equal(wall_cmp(fresh.reset.until, at(AHEAD)), 0);
	snapshot_deinit(&fresh);
	snapshot_deinit(&current);
}

static void earlier_revocations_and_voided_snapshots_carry_over(void **state)
{
	const struct snapshot_stamp voided = make_stamp(AHEAD, 1);
	const struct peer_id revoked = person_id('A');
	struct snapshot current = snapshot_of(AHEAD, 3), fresh = {0};
	const struct recovery r = {.current = &current, .now = at(NOW)};

	(void)state;
	current.reset = (struct reset){.number = 4, .until = voided.issued_at};
	assert_true(reset_void(&current.reset, voided.hash));
	assert_true(reset_revoke(&current.reset, &revoked));
	assert_int_equal(sign(&r, &fresh), SNAPSHOT_OK);
	assert_int_equal(fresh.reset.number, 5);
	assert_true(reset_is_void(&fresh.reset, voided.hash));
	assert_true(reset_is_revoked(&fresh.reset, &revoked));
	snapshot_deinit(&fresh);
	snapshot_deinit(&current);
}

static void a_proof_that_is_not_valid_now_cannot_sign(void **state)
{
	struct snapshot current = snapshot_of(AHEAD, 3), fresh = {0};
	const struct recovery r = {.current = &current, .now = at("2025-06-01T00:00:00Z")};

	(void)state;
	assert_int_not_equal(sign(&r, &fresh), SNAPSHOT_OK);
	assert_int_equal(fresh.member_count, 0);
	snapshot_deinit(&current);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_a_snapshot_from_the_future_needs_a_recovery),
		cmocka_unit_test(a_node_that_most_members_disagree_with_may_not_recover),
		cmocka_unit_test(the_new_snapshot_has_the_same_members_and_supersedes_the_current_one),
		cmocka_unit_test(a_recovery_outranks_an_unfinished_reset_but_no_rekey),
		cmocka_unit_test(every_future_snapshot_is_voided_until_the_latest_date),
		cmocka_unit_test(earlier_revocations_and_voided_snapshots_carry_over),
		cmocka_unit_test(a_proof_that_is_not_valid_now_cannot_sign),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
