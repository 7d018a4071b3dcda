/* SPDX-License-Identifier: Apache-2.0 */
/* Tests resets and revocations, on their own and attached to snapshots. */
#include "proto/p2pos/reset.h"

#include "proto/base/text.h"
#include "tests/lib/golden.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

#include <jansson.h>

static void hash_of(unsigned n, uint8_t to[32])
{
	memset(to, 0, 32);
	to[0] = (uint8_t)n;
	to[7] = 1;
	to[8] = 0xee; /* beyond the prefix that a reset stores */
}

static struct reset make_reset(unsigned voided)
{
	struct reset r = {.number = 3, .from = at("2026-06-01T12:00:00Z"), .until = at("2026-06-01T13:00:00.5Z")};
	struct key_pair system = person(GOLDEN_SYSTEM_SEED);
	uint8_t hash[32];

	for (unsigned i = 0; i < voided; i++) {
		hash_of(i, hash);
		assert_true(reset_void(&r, hash));
	}
	reset_sign(&r, "prod", &system);
	return r;
}

static json_t *printed(const struct reset *r)
{
	struct buf text = BUF_INIT;
	json_t *o;

	assert_ok(reset_print(&text, r));
	o = json_loadb((const char *)text.data, text.len, 0, NULL);
	assert_non_null(o);
	buf_deinit(&text);
	return o;
}

static void a_reset_round_trips_and_verifies(void **state)
{
	struct key_public system = person_public(GOLDEN_SYSTEM_SEED), other = person_public(0x60);

	(void)state;
	for (unsigned n = 0; n <= RESET_VOID_MAX; n += 15) {
		struct reset r = make_reset(n), back;
		json_t *o = printed(&r);

		assert_ok(reset_from_json(o, &back));
		assert_int_equal(json_array_size(json_object_get(o, "void")), n / 15);
		json_decref(o);
		assert_int_equal(back.number, 3);
		assert_int_equal(back.void_count, n);
		assert_ok(reset_verify(&back, "prod", &system));
		assert_err(reset_verify(&back, "prod", &other), P2P_ERR_SIGNATURE);
		assert_err(reset_verify(&back, "test", &system), P2P_ERR_SIGNATURE);
		back.number++;
		assert_err(reset_verify(&back, "prod", &system), P2P_ERR_SIGNATURE);
	}
}

static void every_field_is_covered_by_the_signature(void **state)
{
	struct key_public system = person_public(GOLDEN_SYSTEM_SEED);
	struct reset r;

	(void)state;
	r = make_reset(2);
	r.from = wall_add_sec(r.from, -1);
	assert_err(reset_verify(&r, "prod", &system), P2P_ERR_SIGNATURE);
	r = make_reset(2);
	r.until = wall_add_sec(r.until, 1);
	assert_err(reset_verify(&r, "prod", &system), P2P_ERR_SIGNATURE);
	r = make_reset(2);
	r.void_count--;
	assert_err(reset_verify(&r, "prod", &system), P2P_ERR_SIGNATURE);
}

static void voided_snapshots_are_unique_and_limited(void **state)
{
	struct reset r = make_reset(RESET_VOID_MAX);
	uint8_t hash[32];

	(void)state;
	hash_of(RESET_VOID_MAX, hash);
	assert_false(reset_is_void(&r, hash));
	assert_false(reset_void(&r, hash));
	hash_of(0, hash);
	assert_true(reset_void(&r, hash));
	assert_int_equal(r.void_count, RESET_VOID_MAX);
}

static void malformed_resets_are_refused(void **state)
{
	static const char *const texts[] = {
		"7", "{}",
		"{\"number\":0,\"from\":\"2026-06-01T12:00:00Z\",\"until\":\"2026-06-01T12:00:00Z\",\"void\":[]}",
		"{\"number\":9007199254740993,\"from\":\"2026-06-01T12:00:00Z\",\"until\":\"2026-06-01T12:00:00Z\",\"void\":[]}",
		"{\"number\":\"1\",\"from\":\"2026-06-01T12:00:00Z\",\"until\":\"2026-06-01T12:00:00Z\",\"void\":[]}",
		"{\"number\":1,\"until\":\"2026-06-01T12:00:00Z\",\"void\":[]}",
		"{\"number\":1,\"from\":\"2026-06-01T12:00:01Z\",\"until\":\"2026-06-01T12:00:00Z\",\"void\":[]}",
		"{\"number\":1,\"from\":\"2026-06-01T12:00:00Z\",\"until\":\"2026-06-01T12:00:00Z\"}",
		"{\"number\":1,\"from\":\"2026-06-01T12:00:00Z\",\"until\":\"2026-06-01T12:00:00Z\",\"void\":[\"00\"]}",
		"{\"number\":1,\"from\":\"2026-06-01T12:00:00Z\",\"until\":\"2026-06-01T12:00:00Z\",\"void\":[\"000000000000000x\"]}",
		"{\"number\":1,\"from\":\"2026-06-01T12:00:00Z\",\"until\":\"2026-06-01T12:00:00Z\",\"void\":[7]}",
	};

	(void)state;
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		json_t *o = json_loads(texts[i], JSON_DECODE_ANY, NULL);
		struct reset r;

		assert_non_null(o);
		assert_err(reset_from_json(o, &r), P2P_ERR_INVALID);
		json_decref(o);
	}
}

static enum snapshot_reason check_snapshot(const struct snapshot *s, bool has_system)
{
	struct key_public system = person_public(GOLDEN_SYSTEM_SEED);
	struct snapshot_rules rules = {.cluster_id = "prod", .system = has_system ? &system : NULL,
		.insecure_accept_any_issuer = !has_system, .source = SNAPSHOT_PULLED, .now = at("2026-06-01T13:00:00Z")};
	enum snapshot_reason reason;

	(void)snapshot_check(s, &rules, &reason);
	return reason;
}

static void a_reset_does_not_apply_to_voided_or_earlier_snapshots(void **state)
{
	struct key_pair system = person(GOLDEN_SYSTEM_SEED), other_key = person(0x60);
	struct snapshot ahead = snapshot_of("2026-06-01T13:00:00Z", 3), before = snapshot_of("2026-06-01T11:00:00Z", 3),
			after = snapshot_of("2026-06-01T12:30:00Z", 3), back;
	struct reset r = make_reset(0);

	(void)state;
	assert_true(reset_void(&r, ahead.hash));
	reset_sign(&r, "prod", &system);
	assert_ok(snapshot_put_reset(&after, &r));
	assert_int_equal(check_snapshot(&after, true), SNAPSHOT_OK);
	assert_true(snapshot_cmp(&after, &ahead) > 0); /* although it is dated earlier */
	assert_ok(snapshot_parse(buf_bytes(&after.raw), &back, NULL));
	assert_int_equal(snapshot_cmp(&after, &back), 0);
	snapshot_deinit(&back);
	assert_ok(snapshot_put_reset(&ahead, &r));
	assert_int_equal(check_snapshot(&ahead, true), SNAPSHOT_RESET);
	assert_ok(snapshot_put_reset(&before, &r));
	assert_int_equal(check_snapshot(&before, true), SNAPSHOT_RESET);
	reset_sign(&r, "prod", &other_key);
	assert_ok(snapshot_put_reset(&after, &r));
	assert_int_equal(check_snapshot(&after, true), SNAPSHOT_RESET);
	assert_int_equal(check_snapshot(&after, false), SNAPSHOT_OK); /* without a system key, resets are not verified */
	snapshot_deinit(&ahead);
	snapshot_deinit(&before);
	snapshot_deinit(&after);
}

/* The encoding must not change, because other versions read it. */
static void revocations_are_encoded_so_that_older_versions_keep_them(void **state)
{
	struct peer_id thief = person_id(0x21), other = person_id(0x22), found;
	struct snapshot good = snapshot_of("2026-06-01T12:00:00Z", 3);
	const struct reset none = {0};
	struct reset r = reset_after(&none, good.issued_at, good.hash), back;
	struct buf want = BUF_INIT;
	struct bytes key;
	uint8_t hash[32];
	json_t *o;

	(void)state;
	hash_of(7, hash);
	assert_true(reset_revoke(&r, &thief));
	assert_true(reset_revoke(&r, &thief)); /* repeating it has no effect */
	assert_true(reset_void(&r, hash));
	assert_int_equal(r.void_count, 3 + 5 + 1);
	assert_ok(buf_put_str(&want, "7374616e64696e67"));
	assert_ok(text_hex(&want, bytes_of(good.hash + 16, 16)));
	assert_ok(buf_put_str(&want, "7265766f6b656421"));
	assert_ok(peer_id_ed25519(&thief, &key));
	assert_ok(text_hex(&want, key));
	assert_ok(text_hex(&want, bytes_of(hash, 8)));
	o = printed(&r);
	assert_string_equal(json_string_value(json_array_get(json_object_get(o, "void"), 0)), buf_cstr(&want));
	assert_ok(reset_from_json(o, &back));
	json_decref(o);
	for (size_t i = 0; i < back.void_count; i++) /* as older versions read it */
		assert_memory_not_equal(back.voided[i], good.hash, RESET_VOID_BYTES);
	assert_true(reset_is_revoked(&back, &thief) && !reset_is_revoked(&back, &other));
	assert_true(reset_revoked_at(&back, 0, &found) && peer_id_eq(&found, &thief));
	assert_false(reset_revoked_at(&back, 1, &found));
	assert_true(reset_is_void(&back, hash) && !reset_is_void(&back, key.at) && !reset_is_void(&back, good.hash));
	assert_true(reset_refuses(&back, &thief, hash) && !reset_refuses(&back, &thief, good.hash));
	assert_false(reset_refuses(&back, &other, hash));
	buf_deinit(&want);
	snapshot_deinit(&good);
}

static void revocations_carry_over_and_are_limited(void **state)
{
	struct reset r = {.number = 4, .from = at("2026-06-01T12:00:00Z"), .until = at("2026-06-01T13:00:00Z")}, next;
	struct peer_id found, last = person_id(0x21 + RESET_REVOKED_MAX);
	uint8_t hash[32], stands[32];

	(void)state;
	for (uint8_t i = 0; i < RESET_REVOKED_MAX; i++) {
		struct peer_id id = person_id(0x21 + i);

		assert_true(reset_revoke(&r, &id));
	}
	assert_false(reset_revoke(&r, &last));
	for (unsigned i = 0; i < 20; i++) {
		hash_of(i, hash);
		assert_true(reset_void(&r, hash));
	}
	assert_int_equal(r.void_count, RESET_VOID_MAX);
	hash_of(99, stands);
	next = reset_after(&r, at("2026-06-01T12:30:00Z"), stands);
	assert_int_equal(next.number, 5);
	assert_true(reset_revoked_at(&next, RESET_REVOKED_MAX - 1, &found));
	assert_true(reset_is_exempt(&next, stands));
	/* Future-dated snapshots stay voided, as far as there is space. */
	reset_inherit_voided(&next, &r);
	assert_int_equal(wall_cmp(next.until, r.until), 0);
	hash_of(0, hash);
	assert_true(reset_is_void(&next, hash));
	hash_of(19, hash);
	assert_false(reset_is_void(&next, hash));
	/* They are dropped once their dates have passed. */
	next = reset_after(&r, r.until, NULL);
	reset_inherit_voided(&next, &r);
	assert_int_equal(next.void_count, 5 * RESET_REVOKED_MAX);
}

/* The remaining pieces are read as hashes of nonexistent snapshots. */
static void a_truncated_marker_is_read_as_a_hash(void **state)
{
	struct peer_id thief = person_id(0x21), found;
	struct reset r = {.number = 1};

	(void)state;
	assert_true(reset_revoke(&r, &thief));
	while (r.void_count > 0) {
		r.void_count--;
		assert_false(reset_revoked_at(&r, 0, &found) || reset_is_revoked(&r, &thief));
		assert_int_equal(reset_is_void(&r, (const uint8_t *)"revoked!........................"), r.void_count > 0);
	}
}

static void only_the_exempt_snapshot_survives_revocation_and_needs_no_proof(void **state)
{
	struct key_pair system = person(GOLDEN_SYSTEM_SEED);
	struct key_public system_public = person_public(GOLDEN_SYSTEM_SEED);
	struct snapshot good = snapshot_of("2026-06-01T12:00:00Z", 3), evil = snapshot_of("2026-06-01T12:30:00Z", 4);
	struct snapshot_rules late = {.cluster_id = "prod", .system = &system_public, .source = SNAPSHOT_PUSHED,
		.now = at("2028-06-01T13:00:00Z")};
	const struct reset none = {0};
	struct reset r = reset_after(&none, good.issued_at, good.hash);
	enum snapshot_reason reason;

	(void)state;
	assert_true(reset_revoke(&r, &good.issuer));
	reset_sign(&r, "prod", &system);
	assert_err(snapshot_check(&good, &late, &reason), P2P_ERR_REFUSED);
	assert_int_equal(reason, SNAPSHOT_PROOF_EXPIRED);
	assert_ok(snapshot_put_reset(&good, &r));
	assert_ok(snapshot_put_reset(&evil, &r));
	assert_int_equal(check_snapshot(&good, true), SNAPSHOT_OK);
	assert_int_equal(check_snapshot(&evil, true), SNAPSHOT_ISSUER_REVOKED);
	assert_ok(snapshot_check(&good, &late, &reason));
	/* An exemption is valid only with the system key's signature. */
	r.sig.at[3] ^= 1;
	assert_ok(snapshot_put_reset(&good, &r));
	assert_err(snapshot_check(&good, &late, &reason), P2P_ERR_REFUSED);
	assert_int_equal(reason, SNAPSHOT_RESET);
	snapshot_deinit(&good);
	snapshot_deinit(&evil);
}

/* Accepting it would restore the voided snapshot's changes. */
static void a_child_of_a_voided_snapshot_is_out_of_date(void **state)
{
	struct key_pair admin = person(GOLDEN_ADMIN_SEED);
	struct snapshot good = snapshot_of("2026-06-01T12:00:00Z", 3), evil = snapshot_of("2026-06-01T12:30:00Z", 4),
			next = snapshot_of("2026-06-01T12:40:00Z", 5);

	(void)state;
	snapshot_link(&good, chain_after(NULL, NULL), &admin);
	snapshot_link(&evil, chain_after(good.hash, &good.chain), &admin);
	snapshot_link(&next, chain_after(evil.hash, &evil.chain), &admin);
	assert_false(snapshot_is_unaware(&next, &good));
	good.reset = reset_after(&good.reset, good.issued_at, good.hash);
	assert_true(reset_void(&good.reset, evil.hash));
	assert_true(snapshot_is_unaware(&next, &good));
	assert_false(snapshot_is_unaware(&evil, &good)); /* this one is refused because it is voided */
	snapshot_deinit(&good);
	snapshot_deinit(&evil);
	snapshot_deinit(&next);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_reset_round_trips_and_verifies),
		cmocka_unit_test(every_field_is_covered_by_the_signature),
		cmocka_unit_test(voided_snapshots_are_unique_and_limited),
		cmocka_unit_test(malformed_resets_are_refused),
		cmocka_unit_test(a_reset_does_not_apply_to_voided_or_earlier_snapshots),
		cmocka_unit_test(revocations_are_encoded_so_that_older_versions_keep_them),
		cmocka_unit_test(revocations_carry_over_and_are_limited),
		cmocka_unit_test(a_truncated_marker_is_read_as_a_hash),
		cmocka_unit_test(a_child_of_a_voided_snapshot_is_out_of_date),
		cmocka_unit_test(only_the_exempt_snapshot_survives_revocation_and_needs_no_proof),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
