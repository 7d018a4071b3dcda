/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/p2ptest.h"

#include "cli/ui/escape.h"

static void assert_escaped(struct bytes text, bool lines, const char *wanted)
{
	struct buf out = BUF_INIT;

	escape_text(&out, text, lines);
	assert_string_equal(buf_cstr(&out), wanted);
	buf_deinit(&out);
}

static void letters_of_all_scripts_are_kept(void **state)
{
	(void)state;
	assert_escaped(BYTES_LIT("a ü я 你 \U0001F600"), false, "a ü я 你 \U0001F600");
}

static void control_characters_are_escaped(void **state)
{
	(void)state;
	assert_escaped(BYTES_LIT("\033[2J\0\x7f\xc2\x9b"), false, "<1B>[2J<00><7F><9B>");
	assert_escaped(BYTES_LIT("\n\t\r"), false, "<0A><09><0D>");
	assert_escaped(BYTES_LIT("\n\t\r"), true, "\n\t<0D>");
}

static void changes_of_direction_are_escaped(void **state)
{
	static const uint8_t text[] = {0xe2, 0x80, 0xae, 0xe2, 0x81, 0xa6, 0xe2, 0x80, 0x8f, 0xd8, 0x9c};

	(void)state;
	assert_escaped(bytes_of(text, sizeof(text)), true, "<202E><2066><200F><61C>");
}

static void invalid_utf8_is_escaped_byte_by_byte(void **state)
{
	(void)state;
	assert_escaped(BYTES_LIT("\xff \xc0\xaf \xe2\x82"), false, "<FF> <C0><AF> <E2><82>");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(letters_of_all_scripts_are_kept),
		cmocka_unit_test(control_characters_are_escaped),
		cmocka_unit_test(changes_of_direction_are_escaped),
		cmocka_unit_test(invalid_utf8_is_escaped_byte_by_byte),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
