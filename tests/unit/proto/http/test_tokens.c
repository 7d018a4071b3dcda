/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/http/tokens.h"

#include <stdio.h>

#include "tests/lib/p2ptest.h"

static const wall_t now = {1800000000, 0};

static struct token named(const char *name)
{
	struct token t = {.scopes = 1u << TOKEN_SCOPE_EVENTS, .made_at = now, .until = wall_add_sec(now, 60), .used_at = WALL_ZERO};

	(void)snprintf(t.name, sizeof(t.name), "%s", name);
	return t;
}

static void a_token_is_valid_until_it_expires(void **state)
{
	struct rng_seeded rng;
	struct tokens all = {0};
	struct token t = named("one");
	char secret[TOKEN_SECRET_SIZE], other[TOKEN_SECRET_SIZE];

	(void)state;
	rng_seed(&rng, 1);
	assert_ok(tokens_create(&all, &rng.rng, &t, secret));
	assert_int_equal(strlen(secret), 32);
	assert_non_null(tokens_authenticate(&all, bytes_str(secret), now));
	assert_int_equal(all.at[0].used_at.sec, now.sec);
	assert_null(memmem(all.at, sizeof(*all.at), secret, 16)); /* the secret is not stored */
	memcpy(other, secret, sizeof(other));
	other[31] ^= 1;
	assert_null(tokens_authenticate(&all, bytes_str(other), now));
	assert_null(tokens_authenticate(&all, BYTES_NONE, now));
	assert_null(tokens_find_expired(&all, wall_add_sec(now, 59)));
	assert_null(tokens_authenticate(&all, bytes_str(secret), wall_add_sec(now, 60)));
	assert_string_equal(tokens_find_expired(&all, wall_add_sec(now, 60)), "one");
	assert_true(tokens_remove(&all, "one"));
	assert_false(tokens_remove(&all, "one"));
	assert_null(tokens_authenticate(&all, bytes_str(secret), now));
	tokens_deinit(&all);
}

static void names_are_validated_and_shorter_than_peer_ids(void **state)
{
	static const char *const bad[] = {"", "a b", "a/b", "caf\xc3\xa9"};
	struct rng_seeded rng;
	struct tokens all = {0};
	char secret[TOKEN_SECRET_SIZE];

	(void)state;
	rng_seed(&rng, 1);
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		struct token t = named(bad[i]);

		assert_err(tokens_create(&all, &rng.rng, &t, secret), P2P_ERR_INVALID);
	}
	assert_true(TOKEN_NAME_SIZE - 1 < strlen("QmYyQSo1c1Ym7orWxLYvCrM2EmxFTANf8wXmmE7DWjhx5N"));
}

static void duplicate_and_excess_tokens_are_refused(void **state)
{
	struct rng_seeded rng;
	struct tokens all = {0};
	char secret[TOKEN_SECRET_SIZE], name[16];
	struct token t;

	(void)state;
	rng_seed(&rng, 1);
	for (int i = 0; i < TOKENS_MAX; i++) {
		(void)snprintf(name, sizeof(name), "t%d", i);
		t = named(name);
		assert_ok(tokens_create(&all, &rng.rng, &t, secret));
	}
	t = named("t7");
	assert_err(tokens_create(&all, &rng.rng, &t, secret), P2P_ERR_EXISTS);
	t = named("more");
	assert_err(tokens_create(&all, &rng.rng, &t, secret), P2P_ERR_FULL);
	tokens_deinit(&all);
}

static void assert_same_time(wall_t a, wall_t b)
{
	assert_int_equal(a.sec, b.sec);
	assert_int_equal(a.nsec, b.nsec);
}

static void a_stored_token_loads_unchanged(void **state)
{
	struct rng_seeded rng;
	struct tokens all = {0}, again = {0};
	struct token t = named("one");
	char secret[TOKEN_SECRET_SIZE];
	uint8_t stored[TOKEN_BYTES];

	(void)state;
	rng_seed(&rng, 1);
	t.scopes = 1u << TOKEN_SCOPE_RELAY;
	assert_ok(tokens_create(&all, &rng.rng, &t, secret));
	token_store(&all.at[0], stored);
	assert_err(tokens_load(&again, "one", bytes_of(stored, sizeof(stored) - 1)), P2P_ERR_INVALID);
	assert_ok(tokens_load(&again, "one", bytes_of(stored, sizeof(stored))));
	assert_string_equal(again.at[0].name, all.at[0].name);
	assert_memory_equal(again.at[0].hash, all.at[0].hash, TOKEN_HASH_BYTES);
	assert_same_time(again.at[0].made_at, all.at[0].made_at);
	assert_same_time(again.at[0].until, all.at[0].until);
	assert_same_time(again.at[0].used_at, all.at[0].used_at);
	assert_int_equal(tokens_authenticate(&again, bytes_str(secret), now)->scopes, 1u << TOKEN_SCOPE_RELAY);
	tokens_deinit(&all);
	tokens_deinit(&again);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_token_is_valid_until_it_expires),
		cmocka_unit_test(names_are_validated_and_shorter_than_peer_ids),
		cmocka_unit_test(duplicate_and_excess_tokens_are_refused),
		cmocka_unit_test(a_stored_token_loads_unchanged),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
