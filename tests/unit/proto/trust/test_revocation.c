/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/trust/revocation.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/rng.h"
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

#define CHANGES 8

/* The voters confirm change number i at time i. The node applies those that it sees, and after an absence only the
 * latest. While it is cut off, the thief may give it a fork instead, which ends the story. */
struct story {
	struct revocation_entry history[CHANGES];
	struct revocation_evidence evidence[CHANGES]; /* with the same indices */
	size_t count;
	int last_confirmed;
};

static void apply_change(struct story *s, int number, char admin, struct revocation_evidence evidence)
{
	memmove(s->history + 1, s->history, s->count * sizeof(*s->history));
	memmove(s->evidence + 1, s->evidence, s->count++ * sizeof(*s->evidence));
	s->history[0] =
		(struct revocation_entry){.issuer = admin_id(admin), .issued_at = time_of((char)('0' + number))};
	s->history[0].hash[0] = (uint8_t)number;
	s->evidence[0] = evidence;
}

static struct story draw_story(struct rng *rng)
{
	struct story s = {0};
	bool was_online = true;

	apply_change(&s, 0, 'A', (struct revocation_evidence){0});
	for (int i = 1; i < CHANGES; i++) {
		const bool is_online = rng_below(rng, 3) > 0, is_fork = !is_online && !was_online && rng_below(rng, 2);
		struct revocation_evidence e = {.was_healthy = was_online && is_online};

		e.chain.is_given = rng_below(rng, 4) > 0;
		e.chain.prev[0] = is_fork ? s.history[0].hash[0] : (uint8_t)(i - 1);
		e.was_published_here = is_fork;
		if (is_fork) {
			apply_change(&s, i, 'A', e);
			return s;
		}
		s.last_confirmed = i;
		if (is_online)
			apply_change(&s, i, rng_below(rng, 4) ? 'A' : 'B', e);
		was_online = is_online;
	}
	for (size_t i = 0; i < s.count; i++)
		s.evidence[i].reaches_voters = was_online;
	return s;
}

static void no_plan_without_force_undoes_a_change_from_before_its_time(void **state)
{
	unsigned allowed = 0, refused = 0;

	(void)state;
	for (uint64_t seed = 1; seed <= 2000; seed++) {
		struct snapshot current = {0};
		struct rng_seeded seeded;
		struct revocation r = {.current = &current, .admin = admin_id('A')};
		const struct revocation_evidence *e;
		struct story s;
		int since, must_stay;

		rng_seed(&seeded, seed);
		s = draw_story(&seeded.rng);
		since = 1 + (int)rng_below(&seeded.rng, CHANGES);
		must_stay = since - 1 < s.last_confirmed ? since - 1 : s.last_confirmed;
		r.since = time_of((char)('0' + since));
		r.history = s.history;
		r.history_count = s.count;
		current.hash[0] = s.history[0].hash[0];
		assert_int_equal(revocation_plan(&r), REVOCATION_NEEDED);
		if (revocation_keeps_snapshot(&r)) /* the voters order it */
			continue;
		e = &s.evidence[revocation_find_first_undone(&r)];
		if (!revocation_has_evidence(&r, e)) {
			assert_false(e->was_healthy);
			refused++;
			continue;
		}
		assert_true(s.history[r.standing].hash[0] >= must_stay);
		allowed++;
	}
	assert_true(allowed > 100 && refused > 100);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(no_plan_without_force_undoes_a_change_from_before_its_time),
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
