/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the ancestry of snapshots: a chain does not change its snapshot, and two chains reveal a fork. */
#include "proto/p2pos/draft.h"

#include "tests/lib/golden.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

#include <stdio.h>

/* Returns the golden snapshot with the given text as its "chain" member. */
static struct snapshot parse_with_chain(const char *chain)
{
	struct buf text = BUF_INIT;
	struct snapshot s;

	assert_ok(buf_put(&text, bytes_of(GOLDEN_SNAPSHOT, sizeof(GOLDEN_SNAPSHOT) - 2)));
	assert_ok(buf_put_str(&text, ",\"chain\":"));
	assert_ok(buf_put_str(&text, chain));
	assert_ok(buf_put_u8(&text, '}'));
	assert_ok(snapshot_parse(buf_bytes(&text), &s, NULL));
	buf_deinit(&text);
	return s;
}

static struct snapshot parse_without_chain(void)
{
	struct snapshot s;

	assert_ok(snapshot_parse(bytes_str(GOLDEN_SNAPSHOT), &s, NULL));
	return s;
}

static void known_chains_verify_and_round_trip(void **state)
{
	static const char *const chains[] = {GOLDEN_CHAIN, GOLDEN_CHAIN_FIRST};

	(void)state;
	for (size_t i = 0; i < 2; i++) {
		struct snapshot s = parse_with_chain(chains[i]);
		struct buf text = BUF_INIT;

		assert_true(s.chain.is_given);
		assert_int_equal(s.chain.is_first, i == 1);
		assert_int_equal(s.chain.before_count, i ? 0 : 2);
		assert_true(snapshot_check_chain(&s));
		assert_ok(chain_print(&text, &s.chain));
		assert_string_equal(buf_cstr(&text), chains[i]);
		buf_reset(&text);
		assert_ok(snapshot_print(&text, &s));
		assert_bytes(buf_bytes(&text), buf_bytes(&s.raw));
		buf_deinit(&text);
		snapshot_deinit(&s);
	}
}

static void the_snapshot_is_the_same_with_and_without_a_chain(void **state)
{
	struct snapshot rich = parse_with_chain(GOLDEN_CHAIN), poor = parse_without_chain();

	(void)state;
	assert_int_equal(snapshot_cmp(&rich, &poor), 0);
	assert_false(snapshot_is_conflict(&rich, &poor));
	assert_ok(snapshot_put_chain(&poor, &rich.chain));
	assert_bytes(buf_bytes(&poor.raw), buf_bytes(&rich.raw));
	snapshot_deinit(&rich);
	snapshot_deinit(&poor);
}

static void a_chain_with_an_invalid_signature_is_removed(void **state)
{
	struct snapshot s = parse_with_chain(GOLDEN_CHAIN), poor = parse_without_chain(), later = snapshot_of("2026-03-01T00:00:00Z", 3);

	(void)state;
	s.chain.before[1][7] ^= 1;
	assert_false(snapshot_check_chain(&s));
	assert_false(s.chain.is_given);
	assert_bytes(buf_bytes(&s.raw), buf_bytes(&poor.raw));
	assert_true(snapshot_check_chain(&s)); /* a missing chain is valid */
	snapshot_deinit(&s);
	s = parse_with_chain(GOLDEN_CHAIN);
	assert_ok(snapshot_put_chain(&later, &s.chain)); /* valid, but for another snapshot */
	assert_false(snapshot_check_chain(&later));
	snapshot_deinit(&s);
	snapshot_deinit(&poor);
	snapshot_deinit(&later);
}

static void a_malformed_chain_is_ignored(void **state)
{
	static const char *const odd[] = {"null", "7", "\"\"", "[]", "{\"prev\":7}", "{\"prev\":\"a1\"}", "{\"prev\":\"xy\"}",
		"{\"prev\":\"\",\"before\":\"b0b1b2b3b4b5b6b7\"}",
		"{\"prev\":\"00000000000000000000000000000000000000000000000000000000000000a1\",\"before\":\"b0\"}",
		"{\"prev\":\"\",\"sig\":7}"};

	(void)state;
	for (size_t i = 0; i < sizeof(odd) / sizeof(odd[0]); i++) {
		struct snapshot s = parse_with_chain(odd[i]);

		assert_false(s.chain.is_given);
		assert_int_equal(s.member_count, 3);
		snapshot_deinit(&s);
	}
}

/* ---- series of snapshots ---- */

/* Returns a snapshot with `count` members that is derived from `base`. `base` is NULL for the first one. */
static struct snapshot after(const struct snapshot *base, const char *issued_at, unsigned count)
{
	struct key_pair admin = person(GOLDEN_ADMIN_SEED);
	struct snapshot s = snapshot_of(issued_at, count);

	snapshot_link(&s, chain_after(base ? base->hash : NULL, base ? &base->chain : NULL), &admin);
	assert_true(snapshot_check_chain(&s) && s.chain.is_given);
	return s;
}

static void a_chain_lists_its_recent_ancestors(void **state)
{
	struct snapshot s[CHAIN_BEFORE_MAX + 4];
	size_t count = sizeof(s) / sizeof(s[0]);
	char when[32];

	(void)state;
	for (size_t i = 0; i < count; i++) {
		(void)snprintf(when, sizeof(when), "2026-03-01T00:00:%02zuZ", i);
		s[i] = after(i ? &s[i - 1] : NULL, when, 3);
	}
	for (size_t i = 0; i < count; i++)
		for (size_t k = 0; k < count; k++) {
			assert_int_equal(chain_has_ancestor(&s[i].chain, s[k].hash), k < i && i - k <= CHAIN_BEFORE_MAX + 1);
			assert_false(snapshot_left_out(&s[i], &s[k]) && k < i);
		}
	for (size_t i = 0; i < count; i++)
		snapshot_deinit(&s[i]);
}

static void a_fork_reveals_the_reverted_change(void **state)
{
	struct snapshot first = after(NULL, "2026-03-01T00:00:00Z", 1), base = after(&first, "2026-03-01T00:00:01Z", 3);
	struct snapshot ann = after(&base, "2026-03-01T00:00:02Z", 4), bob = after(&base, "2026-03-01T00:00:03Z", 2);
	struct snapshot more = after(&bob, "2026-03-01T00:00:04Z", 5), old = snapshot_of("2026-03-01T00:00:05Z", 2);
	struct snapshot unrelated = after(NULL, "2026-03-01T00:00:06Z", 2);
	struct member_diff d;

	(void)state;
	assert_true(snapshot_left_out(&bob, &ann));
	assert_true(snapshot_left_out(&more, &ann)); /* also through a descendant */
	assert_false(snapshot_left_out(&bob, &base));
	assert_false(snapshot_left_out(&more, &bob));
	assert_false(snapshot_left_out(&old, &ann)); /* it has no chain */
	assert_false(snapshot_left_out(&bob, &old));
	assert_false(snapshot_left_out(&unrelated, &ann)); /* no common ancestor */
	/* Ann added a member, and Bob removed one. */
	member_diff_missing(&base, &ann, &bob, &d);
	assert_int_equal(d.added.count, 1);
	assert_int_equal(d.removed.count, 0);
	assert_int_equal(d.after, 3);
	member_diff_deinit(&d);
	member_diff_missing(&base, &bob, &ann, &d);
	assert_int_equal(d.added.count, 0);
	assert_int_equal(d.removed.count, 1);
	member_diff_deinit(&d);
	member_diff_missing(&base, &ann, &more, &d); /* a later snapshot added the member anyway */
	assert_int_equal(d.added.count + d.removed.count, 0);
	member_diff_deinit(&d);
	snapshot_deinit(&first);
	snapshot_deinit(&base);
	snapshot_deinit(&ann);
	snapshot_deinit(&bob);
	snapshot_deinit(&more);
	snapshot_deinit(&old);
	snapshot_deinit(&unrelated);
}

/* Older versions can still parse the largest snapshot, even with a full chain and a full reset. */
static void the_largest_snapshot_has_room_for_a_chain(void **state)
{
	struct key_pair admin = person(GOLDEN_ADMIN_SEED), system = person(GOLDEN_SYSTEM_SEED), key;
	struct admin_proof proof =
		proof_for("prod", GOLDEN_ADMIN_SEED, GOLDEN_SYSTEM_SEED, "2026-01-01T00:00:00Z", "2027-01-01T00:00:00Z");
	struct chain ch = {.is_given = true, .before_count = CHAIN_BEFORE_MAX};
	struct reset reset = {.number = 3, .from = at("2026-06-01T12:00:00Z"), .until = at("2026-06-01T13:00:00.5Z")};
	struct member_list members = {0};
	uint8_t seed[32] = {0};
	struct snapshot s, back;

	(void)state;
	for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
		struct peer_id id;

		memcpy(seed, &i, sizeof(i));
		key_from_seed(seed, &key);
		key_pair_peer_id(&key, &id);
		assert_ok(member_list_add(&members, &id));
	}
	for (unsigned i = 0; i < RESET_VOID_MAX; i++) {
		seed[0] = (uint8_t)i;
		(void)reset_void(&reset, seed);
	}
	reset_sign(&reset, "prod", &system);
	assert_ok(snapshot_build(&s, "prod", at("2026-06-01T12:30:00Z"), &members, &proof, &admin, NULL));
	assert_ok(snapshot_put_reset(&s, &reset));
	snapshot_link(&s, ch, &admin);
	assert_true(s.chain.is_given);
	assert_ok(snapshot_parse(buf_bytes(&s.raw), &back, NULL));
	assert_true(back.chain.is_given && back.reset.number == 3 && snapshot_check_chain(&back));
	assert_int_equal(back.member_count, MEMBERS_MAX);
	member_list_deinit(&members);
	snapshot_deinit(&s);
	snapshot_deinit(&back);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(known_chains_verify_and_round_trip),
		cmocka_unit_test(the_snapshot_is_the_same_with_and_without_a_chain),
		cmocka_unit_test(a_chain_with_an_invalid_signature_is_removed),
		cmocka_unit_test(a_malformed_chain_is_ignored),
		cmocka_unit_test(a_chain_lists_its_recent_ancestors),
		cmocka_unit_test(the_largest_snapshot_has_room_for_a_chain),
		cmocka_unit_test(a_fork_reveals_the_reverted_change),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
