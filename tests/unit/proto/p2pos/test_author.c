/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/p2pos/author.h"
#include "tests/lib/p2ptest.h"

static void a_name_cannot_pass_for_a_reason(void **state)
{
	char text[AUTHOR_TEXT_SIZE];
	struct author a = author_parse(bytes_str(author_format("a: b\n", "disk: \xe7\xa3\x81", text)));

	(void)state;
	assert_true(bytes_eq(a.name, BYTES_LIT("a? b?")));
	assert_true(bytes_eq(a.reason, BYTES_LIT("disk: \xe7\xa3\x81")));
	assert_string_equal(author_format("alice", "", text), "by alice");
}

static void the_longest_name_and_reason_fit(void **state)
{
	char text[AUTHOR_TEXT_SIZE], longest[AUTHOR_REASON_MAX + 2] = "";
	struct author a;

	(void)state;
	memset(longest, 'x', AUTHOR_REASON_MAX);
	a = author_parse(bytes_str(author_format(longest, longest, text)));
	assert_int_equal(a.name.len, AUTHOR_NAME_MAX);
	assert_int_equal(a.reason.len, AUTHOR_REASON_MAX);
	longest[AUTHOR_REASON_MAX] = 'x';
	assert_false(author_reason_is_valid(bytes_str(longest)));
}

static void unprintable_text_from_another_node_is_dropped(void **state)
{
	static const char *const texts[] = {
		"by a: \033[2J", "by a: x\ny", "by a: \xc2\x9b", "by a: \xe2\x80\xa8", "by a: \xe2\x80", "by a: \x7f"};

	(void)state;
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		assert_int_equal(author_parse(bytes_str(texts[i])).name.len, 1);
		assert_int_equal(author_parse(bytes_str(texts[i])).reason.len, 0);
	}
	assert_int_equal(author_parse(BYTES_LIT("by a\033")).name.len, 0);
	assert_int_equal(author_parse(BYTES_LIT("/ip4/192.0.2.1")).name.len, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_name_cannot_pass_for_a_reason),
		cmocka_unit_test(the_longest_name_and_reason_fit),
		cmocka_unit_test(unprintable_text_from_another_node_is_dropped),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
