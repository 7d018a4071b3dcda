/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/membership/snapshot_log.h"

#include <stdio.h>
#include <string.h>

#include "tests/lib/golden.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

#define SNAPSHOTS_MAX 8

/* `links` has a character for each snapshot, newest first: the index of its parent, 'F' for the cluster's first
 * snapshot, 'M' for a parent that is not in the log, or '-' for no link. */
static struct snapshot_log *make_log(const char *links)
{
	static const uint8_t missing[CHAIN_HASH_BYTES] = {1};
	struct key_pair admin = person(GOLDEN_ADMIN_SEED);
	struct snapshot_log *log = snapshot_log_new();
	struct snapshot s[SNAPSHOTS_MAX];
	size_t count = strlen(links);

	for (size_t i = 0; i < count; i++) {
		char time[32];

		(void)snprintf(time, sizeof(time), "2026-03-%02dT00:00:00Z", 20 - (int)(i % SNAPSHOTS_MAX));
		s[i] = snapshot_of(time, 1);
	}
	for (size_t i = count; i-- > 0;) {
		if (links[i] == 'F')
			snapshot_link(&s[i], chain_after(NULL, NULL), &admin);
		else if (links[i] == 'M')
			snapshot_link(&s[i], chain_after(missing, &(struct chain){0}), &admin);
		else if (links[i] != '-')
			snapshot_link(&s[i], chain_after(s[links[i] - '0'].hash, &s[links[i] - '0'].chain), &admin);
	}
	for (size_t i = 0; i < count; i++)
		assert_ok(snapshot_log_add(log, &s[i]));
	return log;
}

static struct snapshot_log_proof verify(struct snapshot_log *log)
{
	struct key_public system = person_public(GOLDEN_SYSTEM_SEED);

	return snapshot_log_verify(log, &system);
}

/* An unsigned snapshot that owns no memory. */
static int add_stub(struct snapshot_log *log, int64_t sec, bool has_link)
{
	struct snapshot s = {.issued_at = {sec, 0}, .chain = {.is_given = has_link}};

	return snapshot_log_add(log, &s);
}

static void the_log_holds_each_snapshot_once_and_the_newest_first(void **state)
{
	static const int64_t times[] = {2, 4, 1, 3, 4, 1, 2};
	struct snapshot_log *log = snapshot_log_new();

	(void)state;
	for (size_t i = 0; i < sizeof(times) / sizeof(times[0]); i++)
		assert_ok(add_stub(log, times[i], false));
	assert_int_equal(log->count, 4);
	for (size_t i = 0; i < log->count; i++)
		assert_int_equal(log->entries[i].snapshot.issued_at.sec, 4 - i);
	snapshot_log_free(log);
}

static void the_copy_that_names_its_parent_is_kept(void **state)
{
	struct snapshot_log *log = snapshot_log_new();

	(void)state;
	assert_ok(add_stub(log, 1, false));
	assert_ok(add_stub(log, 1, true));
	assert_ok(add_stub(log, 1, false));
	assert_true(log->entries[0].snapshot.chain.is_given);
	snapshot_log_free(log);
}

static void a_full_log_accepts_only_copies(void **state)
{
	struct snapshot_log *log = snapshot_log_new();

	(void)state;
	for (int64_t sec = SNAPSHOT_LOG_MAX; sec > 0; sec--)
		assert_ok(add_stub(log, sec, false));
	assert_ok(add_stub(log, 1, false));
	assert_err(add_stub(log, SNAPSHOT_LOG_MAX + 1, false), P2P_ERR_FULL);
	assert_int_equal(snapshot_log_verify(log, NULL).legacy_count, SNAPSHOT_LOG_MAX - 1);
	assert_null(snapshot_log_find_base(log, SNAPSHOT_LOG_MAX - 1));
	snapshot_log_free(log);
}

static void the_walk_ends_at_the_first_snapshot_without_an_older_parent(void **state)
{
	static const struct {
		const char *name, *links;
		enum snapshot_log_end end;
		size_t last, verified_count, legacy_count;
		const char *lost; /* 'x' for each lost snapshot */
	} cases[] = {
		{"only the first snapshot", "F", SNAPSHOT_LOG_COMPLETE, 0, 1, 0, "."},
		{"a whole chain", "12F", SNAPSHOT_LOG_COMPLETE, 2, 3, 0, "..."},
		{"a conflict", "22F", SNAPSHOT_LOG_COMPLETE, 2, 2, 0, ".x."},
		{"older snapshots were pruned", "1M", SNAPSHOT_LOG_TRUNCATED, 1, 2, 0, ".."},
		{"only a lost snapshot is older", "MM", SNAPSHOT_LOG_TRUNCATED, 0, 1, 0, ".x"},
		{"the oldest has no link", "1-", SNAPSHOT_LOG_TRUNCATED, 1, 2, 0, ".."},
		{"from before links existed", "1---", SNAPSHOT_LOG_LEGACY, 1, 2, 2, "...."},
		{"a link was stripped", "1-F-", SNAPSHOT_LOG_UNLINKED, 1, 2, 0, "...."},
		{"a second first snapshot", "1F-", SNAPSHOT_LOG_FALSE_FIRST, 1, 2, 0, "..."},
		{"a gap", "1MF", SNAPSHOT_LOG_MISSING_PARENT, 1, 2, 0, "..."},
		{"a snapshot is its own parent", "0F", SNAPSHOT_LOG_MISSING_PARENT, 0, 1, 0, ".."},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct snapshot_log *log = make_log(cases[i].links);
		struct snapshot_log_proof proof = verify(log);

		assert_that(proof.end == cases[i].end && proof.last == cases[i].last, cases[i].name);
		assert_that(proof.verified_count == cases[i].verified_count, cases[i].name);
		assert_that(proof.legacy_count == cases[i].legacy_count, cases[i].name);
		for (size_t k = 0; k < log->count; k++)
			assert_that(log->entries[k].is_lost == (cases[i].lost[k] == 'x'), cases[i].name);
		snapshot_log_free(log);
	}
}

static void a_cycle_of_links_ends_the_walk(void **state)
{
	struct snapshot_log *log = make_log("10");
	struct snapshot_log_proof proof = verify(log);

	(void)state;
	assert_int_equal(proof.end, SNAPSHOT_LOG_TRUNCATED);
	assert_int_equal(proof.verified_count, 2);
	snapshot_log_free(log);
}

static void a_snapshot_that_a_reset_voided_is_lost_and_is_no_base(void **state)
{
	struct snapshot_log *log = make_log("---");

	(void)state;
	assert_true(reset_void(&log->entries[0].snapshot.reset, log->entries[1].snapshot.hash));
	assert_int_equal(snapshot_log_verify(log, NULL).legacy_count, 1);
	assert_true(log->entries[1].is_lost);
	assert_ptr_equal(snapshot_log_find_base(log, 0), &log->entries[2].snapshot);
	snapshot_log_free(log);
}

static void a_bad_signature_breaks_the_chain_only_if_the_system_key_is_given(void **state)
{
	struct snapshot_log *log = make_log("12F");
	struct snapshot_log_proof proof;

	(void)state;
	log->entries[2].snapshot.sig = log->entries[0].snapshot.sig;
	proof = verify(log);
	assert_int_equal(proof.end, SNAPSHOT_LOG_INVALID);
	assert_int_equal(proof.reason, SNAPSHOT_SIGNATURE);
	assert_int_equal(proof.last, 2);
	assert_int_equal(proof.verified_count, 2);
	log->entries[1].snapshot.chain.sig = log->entries[0].snapshot.chain.sig;
	assert_int_equal(snapshot_log_verify(log, NULL).end, SNAPSHOT_LOG_COMPLETE);
	proof = verify(log);
	assert_int_equal(proof.end, SNAPSHOT_LOG_FORGED_LINK);
	assert_int_equal(proof.last, 1);
	assert_int_equal(proof.verified_count, 1);
	snapshot_log_free(log);
}

static void changes_are_shown_against_the_parent_or_else_the_next_older_snapshot(void **state)
{
	static const struct {
		const char *links;
		const char *bases; /* the index of each snapshot's base, or '-' */
	} cases[] = {{"22F", "22-"}, {"2--", "22-"}, {"M-F", "12-"}, {"F-", "--"}, {"MM", "--"}};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct snapshot_log *log = make_log(cases[i].links);

		(void)snapshot_log_verify(log, NULL);
		for (size_t k = 0; k < log->count; k++) {
			char base = cases[i].bases[k];

			assert_that(snapshot_log_find_base(log, k) ==
					    (base == '-' ? NULL : &log->entries[base - '0'].snapshot),
				cases[i].links);
		}
		snapshot_log_free(log);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_log_holds_each_snapshot_once_and_the_newest_first),
		cmocka_unit_test(the_copy_that_names_its_parent_is_kept),
		cmocka_unit_test(a_full_log_accepts_only_copies),
		cmocka_unit_test(the_walk_ends_at_the_first_snapshot_without_an_older_parent),
		cmocka_unit_test(a_cycle_of_links_ends_the_walk),
		cmocka_unit_test(a_snapshot_that_a_reset_voided_is_lost_and_is_no_base),
		cmocka_unit_test(a_bad_signature_breaks_the_chain_only_if_the_system_key_is_given),
		cmocka_unit_test(changes_are_shown_against_the_parent_or_else_the_next_older_snapshot),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
