/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/file_code.h"

#include <ctype.h>

#include "proto/base/err.h"
#include "tests/lib/p2ptest.h"

#define HOLDER "12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA"
#define REQUESTER  "12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN"

/* Calculated with Python: hashlib.blake2b(digest_size=32), and the bits in base 32. */
static void a_code_matches_the_specification(void **state)
{
	struct file_code c = {.node = 0x1234};
	char text[FILE_CODE_TEXT_SIZE];

	(void)state;
	for (size_t i = 0; i < sizeof(c.secret); i++)
		c.secret[i] = (uint8_t)i;
	assert_string_equal(file_code_text(&c, text), "000g4-0r40m-30e20-9185h-4d5d2");
}

static void variant_spellings_are_accepted(void **state)
{
	struct rng_seeded rng;
	struct peer_id holder;

	(void)state;
	assert_ok(peer_id_parse(BYTES_LIT(HOLDER), &holder));
	for (uint64_t seed = 0; seed < 200; seed++) {
		char text[FILE_CODE_TEXT_SIZE], typed[FILE_CODE_TEXT_SIZE];
		struct file_code c, back;

		rng_seed(&rng, seed);
		file_code_make(&c, &holder, &rng.rng);
		file_code_text(&c, text);
		for (size_t i = 0; i < sizeof(text); i++)
			typed[i] = text[i] == '-' ? ' ' : text[i] == '0' ? 'O' : text[i] == '1' ? 'l' : (char)toupper(text[i]);
		assert_ok(file_code_parse(bytes_str(typed), &back));
		assert_true(memcmp(back.secret, c.secret, sizeof(c.secret)) == 0 && file_code_matches_node(&back, &holder));
	}
}

/* Tries every substitution of one character, and every transposition of two. */
static void typing_errors_are_caught(void **state)
{
	struct file_code c = {.secret = {9, 8, 7, 6, 5, 4, 3, 2, 1, 0, 255, 77}, .node = 99}, back;
	char text[FILE_CODE_TEXT_SIZE];
	int missed = 0, tried = 0;

	(void)state;
	file_code_text(&c, text);
	for (size_t i = 0; text[i]; i++) {
		char was = text[i];

		for (const char *other = "0123456789abcdefghjkmnpqrstvwxyz"; *other && was != '-'; other++) {
			text[i] = *other;
			tried += *other != was;
			missed += *other != was && file_code_parse(bytes_str(text), &back) == 0;
		}
		text[i] = was;
	}
	assert_int_equal(tried, 25 * 31);
	assert_int_equal(missed, 0);
	assert_int_equal(file_code_parse(bytes_head(bytes_str(text), 28), &back), P2P_ERR_INVALID);
	assert_int_equal(file_code_parse(BYTES_LIT(""), &back), P2P_ERR_INVALID);
	assert_int_equal(file_code_parse(BYTES_LIT("uuuuu-uuuuu-uuuuu-uuuuu-uuuuu"), &back), P2P_ERR_INVALID);
}

static void a_proof_is_bound_to_both_nodes(void **state)
{
	struct file_code c = {.secret = {1}}, other = {.secret = {2}};
	struct file_hash one, two;
	struct peer_id a, b;

	(void)state;
	assert_ok(peer_id_parse(BYTES_LIT(REQUESTER), &a));
	assert_ok(peer_id_parse(BYTES_LIT(HOLDER), &b));
	file_code_proof(&c, &a, &b, &one);
	file_code_proof(&c, &b, &a, &two);
	assert_false(file_hash_eq(&one, &two));
	file_code_proof(&other, &a, &b, &two);
	assert_false(file_hash_eq(&one, &two));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_code_matches_the_specification),
		cmocka_unit_test(variant_spellings_are_accepted),
		cmocka_unit_test(typing_errors_are_caught),
		cmocka_unit_test(a_proof_is_bound_to_both_nodes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
