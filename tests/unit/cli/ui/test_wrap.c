/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ui/wrap.h"

#include <stdlib.h>

#include "tests/lib/p2ptest.h"

static void check(void (*put)(struct buf *, const char *, const char *, int), const char *text, int width,
	const char *wanted)
{
	struct buf out = BUF_INIT;

	put(&out, "- ", text, width);
	assert_string_equal(buf_cstr(&out), wanted);
	buf_deinit(&out);
}

static void lines_end_between_words_and_long_words_stay_whole(void **state)
{
	(void)state;
	check(wrap_put, "one two three four five six seven", 25, "- one two three four five\n  six seven\n");
	check(wrap_put, "at 012345678901234567890123456789 now", 22, "- at\n  012345678901234567890123456789\n  now\n");
	check(wrap_put, "", 22, "- \n");
}

static void text_is_measured_in_columns(void **state)
{
	(void)state;
	assert_int_equal(setenv("LC_ALL", "ru_RU.UTF-8", 1), 0);
	check(wrap_put, "один два три четыре пять", 22, "- один два три четыре\n  пять\n");
	check(wrap_put, "一二三四五六七八九十一二", 23, "- 一二三四五六七八九十\n  一二\n");
}

static void controls_are_escaped_in_every_locale(void **state)
{
	char override[] = {(char)0xe2, (char)0x80, (char)0xae, '\0'};

	(void)state;
	assert_int_equal(setenv("LC_ALL", "C.UTF-8", 1), 0);
	check(wrap_put, "я\033[2J\n\xc2\x9b\xff", 80, "- я<1B>[2J<0A><9B><FF>\n");
	check(wrap_put, override, 80, "- <202E>\n");
	assert_int_equal(setenv("LC_ALL", "C", 1), 0);
	check(wrap_put, "я\033", 80, "- \\xd1\\x8f<1B>\n");
}

static void commands_can_be_copied(void **state)
{
	(void)state;
	check(wrap_put_advice, "on web2, start it: systemctl start p2posd; note: it helps; then: p2posctl a b c d e f g h i j k",
		30,
		"- on web2, start it:\n    systemctl start p2posd\n  note: it helps; then:\n"
		"    p2posctl a b c d e f g h \\\n    i j k\n");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(lines_end_between_words_and_long_words_stay_whole),
		cmocka_unit_test(text_is_measured_in_columns),
		cmocka_unit_test(controls_are_escaped_in_every_locale),
		cmocka_unit_test(commands_can_be_copied),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
