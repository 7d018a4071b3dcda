/* SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "proto/p2pos/short_id.h"
#include "tests/lib/p2ptest.h"

static const char *const ids[] = {
	"12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN",
	"12D3KooWLrdeAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA6q4UDfF",
	"12D3KooWLrdeBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBB6q4UDfG",
	"QmYyQSo1c1Ym7orWxLYvCrM2EmxFTANf8wXmmE7DWjhx5N",
};
#define COUNT (sizeof(ids) / sizeof(ids[0]))

/* Returns the number of matching ids, and the last one in `ret`. */
static size_t count_matches(const char *typed, const char **ret)
{
	struct short_id s;
	size_t n = 0;

	if (short_id_parse(bytes_str(typed), &s))
		return 0;
	for (size_t i = short_id_first(&s, ids, COUNT, sizeof(*ids));
		i < COUNT && bytes_starts(bytes_str(ids[i]), s.head); i++)
		if (short_id_fits(&s, ids[i])) {
			*ret = ids[i];
			n++;
		}
	return n;
}

static void an_abbreviation_resolves_to_its_id(void **state)
{
	char text[SHORT_ID_SIZE];
	const char *found = NULL;

	(void)state;
	for (size_t i = 0; i < COUNT; i++) {
		assert_non_null(short_id_text(ids[i], text));
		assert_int_equal(count_matches(text, &found), 1);
		assert_string_equal(found, ids[i]);
	}
	assert_string_equal(short_id_text(ids[0], text), "12D3KooWDpJ7..kx6nXTN");
	assert_null(short_id_text("12D3KooWDpJ7", text));
}

static void a_prefix_may_match_several_ids(void **state)
{
	const char *found = NULL;

	(void)state;
	assert_int_equal(count_matches("12D3KooWLrde", &found), 2);
	assert_int_equal(count_matches("12D3KooWLrde..UDfF", &found), 1);
	assert_string_equal(found, ids[1]);
	assert_int_equal(count_matches(" 12D3KooWLrde\xe2\x80\xa6UDfG\n", &found), 1);
	assert_string_equal(found, ids[2]);
	assert_int_equal(count_matches("12D3KooWX", &found), 0);
	assert_int_equal(count_matches("12D3KooWDpJ7..nope", &found), 0);
	assert_int_equal(count_matches("", &found), 0);
}

static void only_a_long_abbreviation_identifies_a_peer(void **state)
{
	char text[SHORT_ID_SIZE];

	(void)state;
	for (size_t len = 0; len <= strlen(ids[0]); len++)
		assert_int_equal(short_id_identifies(bytes_of(ids[0], len), ids[0]), len >= 19);
	assert_true(short_id_identifies(bytes_str(short_id_text(ids[0], text)), ids[0]));
	assert_false(short_id_identifies(bytes_str(text), ids[1]));
	assert_false(short_id_identifies(BYTES_LIT("12D3KooWDpJ7..x6nXTN"), ids[0]));
}

static void up_to_four_wrong_characters_are_a_typo(void **state)
{
	char typed[64];

	(void)state;
	(void)snprintf(typed, sizeof(typed), "%s", ids[0]);
	for (size_t wrong = 0; wrong <= 5; wrong++) {
		assert_int_equal(short_id_is_mistyped(bytes_str(typed), ids[0]), wrong >= 1 && wrong <= 4);
		typed[8 + 3 * wrong] = '0';
	}
	assert_false(short_id_is_mistyped(bytes_of(ids[0], strlen(ids[0]) - 1), ids[0]));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_abbreviation_resolves_to_its_id),
		cmocka_unit_test(up_to_four_wrong_characters_are_a_typo),
		cmocka_unit_test(a_prefix_may_match_several_ids),
		cmocka_unit_test(only_a_long_abbreviation_identifies_a_peer),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
