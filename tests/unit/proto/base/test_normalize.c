/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/normalize.h"
#include "tests/lib/p2ptest.h"

static void surrounding_whitespace_and_the_bom_are_stripped(void **state)
{
	static const struct {
		struct bytes in;
		const char *text;
	} cases[] = {
		{BYTES_LIT("{}"), "{}"},
		{BYTES_LIT("\xef\xbb\xbf{}\r\n"), "{}"},
		{BYTES_LIT("  \t{ }\r\n\r\n"), "{ }"},
		{BYTES_LIT("\xc2\xa0" "abc\xc2\xa0"), "abc"},            /* no-break spaces */
		{BYTES_LIT("\xe2\x80\x8b" "abc\xe2\x80\x8b\n"), "abc"},  /* zero-width spaces */
		{BYTES_LIT("\n\n{"), "\n\n{"},                           /* keeps line numbers correct */
		{BYTES_LIT("Z\xc3\xbcrich"), "Z\xc3\xbcrich"},
	};
	struct plain_error flaw;
	struct bytes got;

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		assert_ok(plain_text(cases[i].in, &got, &flaw));
		assert_true(bytes_eq(got, bytes_str(cases[i].text)));
	}
}

static void invalid_text_is_reported_with_its_line(void **state)
{
	static const struct {
		struct bytes in;
		const char *what;
		size_t line;
	} cases[] = {
		{BYTES_LIT(""), "is empty", 0},
		{BYTES_LIT("\xef\xbb\xbf \r\n"), "is empty", 0},
		{BYTES_LIT("\xff\xfe{\0}\0"), "UTF-16", 1},
		{BYTES_LIT("\xfe\xff\0{\0}"), "UTF-16", 1},
		{BYTES_LIT("{\0}\0"), "UTF-16", 1}, /* without a byte order mark */
		{BYTES_LIT("\0{\0}"), "UTF-16", 1},
		{BYTES_LIT("one\ntwo\r\nZ\xfcrich\n"), "is not UTF-8", 3},
		{BYTES_LIT("one\nt\0wo"), "NUL byte", 2},
	};
	struct plain_error flaw;
	struct bytes got;

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		assert_err(plain_text(cases[i].in, &got, &flaw), P2P_ERR_INVALID);
		assert_that(strstr(flaw.what, cases[i].what) != NULL, flaw.what);
		assert_int_equal(flaw.line, cases[i].line);
		assert_int_equal(flaw.is_empty, strcmp(cases[i].what, "is empty") == 0);
	}
}

static void a_single_value_loses_surrounding_line_breaks(void **state)
{
	struct bytes got;

	(void)state;
	assert_ok(plain_word(BYTES_LIT("\r\n abc\r\n"), &got));
	assert_true(bytes_eq(got, BYTES_LIT("abc")));
	assert_err(plain_word(BYTES_LIT("abc\xa0"), &got), P2P_ERR_INVALID);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(surrounding_whitespace_and_the_bom_are_stripped),
		cmocka_unit_test(invalid_text_is_reported_with_its_line),
		cmocka_unit_test(a_single_value_loses_surrounding_line_breaks),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
