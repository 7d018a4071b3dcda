/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/trust/revocation.h"

#include <stdlib.h>
#include <string.h>

#include "tests/lib/golden.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

static struct peer_id admin_id(char admin)
{
	return person_id((uint8_t)admin);
}

static wall_t time_of(char digit)
{
	return (wall_t){at("2026-03-01T00:00:00Z").sec + (digit - '0'), 0};
}

/* A history is written as "A3 B2": the issuer and the time of each snapshot, starting with the current one. Admin 'A'
 * is the one to revoke. The caller frees `history`. */
static struct revocation make_revocation(const char *history, char since, struct snapshot *current)
{
	struct revocation r = {.current = current, .admin = admin_id('A'), .since = time_of(since),
		.history_count = (strlen(history) + 1) / 3};

	r.history = calloc(r.history_count, sizeof(*r.history));
	for (size_t i = 0; i < r.history_count; i++) {
		r.history[i].issuer = admin_id(history[3 * i]);
		r.history[i].issued_at = time_of(history[3 * i + 1]);
		memset(r.history[i].hash, (int)i + 1, SNAPSHOT_HASH_BYTES);
	}
	*current = (struct snapshot){.cluster_id = "prod"};
	memcpy(current->hash, r.history[0].hash, SNAPSHOT_HASH_BYTES);
	return r;
}

/* `expected` has a letter for each snapshot: 'S' stands, 'v' is voided, and '.' is neither. */
static void check_plan(const struct revocation *r, const char *expected, const char *name)
{
	assert_that(expected[r->standing] == 'S', name);
	for (size_t i = 0; i < r->history_count; i++)
		assert_that(r->history[i].is_voided == (expected[i] == 'v'), name);
}

static void the_newest_snapshot_that_is_not_undone_stands(void **state)
{
	static const struct {
		const char *name, *history;
		char since;
		const char *expected;
		bool may_keep_changes;
	} cases[] = {
		{"nothing is undone", "A3 B2 A1", '4', "S..", false},
		{"the start time is inclusive", "A3 A2 A1", '2', "vvS", false},
		{"another admin's snapshot returns", "A3 B2 A1", '2', "vS.", false},
		{"another admin has built on an undone snapshot", "B3 A2 A1", '2', "S..", true},
		{"undone snapshots on both sides", "A4 B3 A2", '0', "vS.", true},
		{"an undone snapshot of the same instant", "B2 A2", '0', "Sv", false},
		{"a tie goes to the one that is listed first", "A3 B2 C2", '0', "vS.", false},
		{"the time counts, not the order in the list", "B1 C2", '0', ".S", false},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct snapshot current;
		struct revocation r = make_revocation(cases[i].history, cases[i].since, &current);

		assert_that(revocation_plan(&r) == REVOCATION_NEEDED, cases[i].name);
		check_plan(&r, cases[i].expected, cases[i].name);
		assert_that(r.may_keep_changes == cases[i].may_keep_changes, cases[i].name);
		free(r.history);
	}
}

static void a_revocation_that_would_void_every_snapshot_is_refused(void **state)
{
	struct snapshot current;
	struct revocation r = make_revocation("A2 A1", '1', &current);

	(void)state;
	assert_int_equal(revocation_plan(&r), REVOCATION_LEAVES_NO_SNAPSHOT);
	free(r.history);
}

static void a_snapshot_that_was_invalidated_earlier_neither_stands_nor_is_voided_again(void **state)
{
	struct snapshot current;
	struct revocation r = make_revocation("A5 A4 B3 C2 B1", '0', &current);
	struct peer_id revoked = admin_id('C');

	(void)state;
	assert_true(reset_void(&current.reset, r.history[1].hash));
	assert_true(reset_void(&current.reset, r.history[2].hash));
	assert_true(reset_revoke(&current.reset, &revoked));
	assert_int_equal(revocation_plan(&r), REVOCATION_NEEDED);
	check_plan(&r, "v...S", "earlier reset");
	free(r.history);
}

static void a_second_revocation_is_needed_only_if_it_undoes_the_current_snapshot(void **state)
{
	struct snapshot current;
	struct revocation r = make_revocation("A2 B1", '3', &current);

	(void)state;
	current.reset = reset_after(&current.reset, r.history[0].issued_at, current.hash);
	assert_true(reset_revoke(&current.reset, &r.admin));
	assert_int_equal(revocation_plan(&r), REVOCATION_ALREADY_DONE);
	r.since = time_of('2');
	assert_int_equal(revocation_plan(&r), REVOCATION_NEEDED);
	check_plan(&r, "vS", "earlier start time");
	free(r.history);
}

static void the_signed_reset_names_the_admin_and_the_voided_snapshots(void **state)
{
	const uint8_t ahead[SNAPSHOT_HASH_BYTES] = {0xff};
	struct snapshot current, standing = snapshot_of("2026-03-01T00:00:02Z", 1);
	struct revocation r = make_revocation("A3 B2 A1", '0', &current);
	struct key_public system_public = person_public(GOLDEN_SYSTEM_SEED);
	struct key_pair system = person(GOLDEN_SYSTEM_SEED);

	(void)state;
	current.reset = (struct reset){.number = 4, .from = time_of('0'), .until = time_of('9')};
	assert_true(reset_void(&current.reset, ahead));
	assert_int_equal(revocation_plan(&r), REVOCATION_NEEDED);
	assert_int_equal(revocation_sign(&r, &system, &standing), REVOCATION_SIGNED);
	assert_ok(reset_verify(&standing.reset, "prod", &system_public));
	assert_int_equal(standing.reset.number, 5);
	assert_true(reset_is_revoked(&standing.reset, &r.admin));
	assert_true(reset_is_exempt(&standing.reset, standing.hash));
	assert_true(reset_is_void(&standing.reset, r.history[0].hash));
	assert_true(reset_is_void(&standing.reset, ahead));
	assert_false(reset_is_void(&standing.reset, r.history[1].hash));
	assert_false(reset_is_void(&standing.reset, r.history[2].hash));
	snapshot_deinit(&standing);
	free(r.history);
}

static void the_number_of_revoked_admins_is_limited(void **state)
{
	struct snapshot current, standing = snapshot_of("2026-03-01T00:00:02Z", 1);
	struct revocation r = make_revocation("B2", '0', &current);
	struct key_pair system = person(GOLDEN_SYSTEM_SEED);

	(void)state;
	for (int i = 0; i < RESET_REVOKED_MAX; i++) {
		struct peer_id other = admin_id((char)('C' + i));

		assert_true(reset_revoke(&current.reset, &other));
	}
	assert_int_equal(revocation_plan(&r), REVOCATION_NEEDED);
	assert_int_equal(revocation_sign(&r, &system, &standing), REVOCATION_TOO_MANY_ADMINS);
	assert_int_equal(standing.reset.number, 0);
	snapshot_deinit(&standing);
	free(r.history);
}

static void a_reset_repeats_the_most_recent_keys_of_the_set(void **state)
{
	static struct peer_id revoked[REVOKED_KEYS_MAX];
	struct snapshot current, standing = snapshot_of("2026-03-01T00:00:02Z", 1);
	struct revocation r = make_revocation("A4 C3 B2", '0', &current);
	struct key_pair system = person(GOLDEN_SYSTEM_SEED);

	(void)state;
	for (size_t i = 0; i < REVOKED_KEYS_MAX; i++)
		key_peer_id(&(struct key_public){{(uint8_t)i, (uint8_t)(i >> 8)}}, &revoked[i]);
	r.history[1].is_revoked = true;
	r.revoked = revoked;
	r.revoked_count = REVOKED_KEYS_MAX;
	assert_int_equal(revocation_plan(&r), REVOCATION_NEEDED);
	check_plan(&r, "v.S", "an issuer that only the set knows as revoked");
	assert_int_equal(revocation_sign(&r, &system, &standing), REVOCATION_TOO_MANY_ADMINS);
	r.revoked_count--;
	assert_int_equal(revocation_sign(&r, &system, &standing), REVOCATION_SIGNED);
	assert_true(reset_is_revoked(&standing.reset, &r.admin));
	for (size_t i = 0; i < r.revoked_count; i++)
		assert_int_equal(reset_is_revoked(&standing.reset, &revoked[i]),
			i + RESET_REVOKED_MAX > r.revoked_count);
	snapshot_deinit(&standing);
	free(r.history);
}

static void without_a_time_the_current_snapshot_stands_whoever_signed_it(void **state)
{
	struct snapshot current, standing = snapshot_of("2026-03-01T00:00:03Z", 1);
	struct revocation r = make_revocation("C3 A4 B2", '0', &current);
	struct key_pair system = person(GOLDEN_SYSTEM_SEED);
	struct peer_id revoked[RESET_REVOKED_MAX + 1];

	(void)state;
	for (size_t i = 0; i <= RESET_REVOKED_MAX; i++)
		revoked[i] = admin_id((char)('C' + i));
	r.revoked = revoked;
	r.revoked_count = RESET_REVOKED_MAX + 1;
	r.history[0].is_revoked = true;
	r.keeps_current = true;
	assert_int_equal(revocation_plan(&r), REVOCATION_NEEDED);
	check_plan(&r, "S..", "nothing is undone");
	assert_int_equal(revocation_sign(&r, &system, &standing), REVOCATION_SIGNED);
	assert_true(reset_is_revoked(&standing.reset, &revoked[0]));
	snapshot_deinit(&standing);
	free(r.history);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(without_a_time_the_current_snapshot_stands_whoever_signed_it),
		cmocka_unit_test(the_newest_snapshot_that_is_not_undone_stands),
		cmocka_unit_test(a_revocation_that_would_void_every_snapshot_is_refused),
		cmocka_unit_test(a_snapshot_that_was_invalidated_earlier_neither_stands_nor_is_voided_again),
		cmocka_unit_test(a_second_revocation_is_needed_only_if_it_undoes_the_current_snapshot),
		cmocka_unit_test(the_signed_reset_names_the_admin_and_the_voided_snapshots),
		cmocka_unit_test(the_number_of_revoked_admins_is_limited),
		cmocka_unit_test(a_reset_repeats_the_most_recent_keys_of_the_set),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
