/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ui/line_editor.h"

#include "tests/lib/p2ptest.h"

static struct line_editor line;
static struct buf out;

static int set_up(void **state)
{
	(void)state;
	line = (struct line_editor){.text = BUF_WITH_MAX(LINE_EDITOR_MAX)};
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	buf_deinit(&line.text);
	buf_deinit(&out);
	return 0;
}

static enum line_editor_event press(const char *keys)
{
	struct bytes in = bytes_str(keys);

	return line_editor_feed(&line, &in);
}

static void assert_line(const char *text)
{
	assert_string_equal(buf_cstr(&line.text), text);
}

static void the_line_is_edited_at_its_end(void **state)
{
	(void)state;
	assert_int_equal(press("f\xc3\xbcr\x7f\x7f"), LINE_EDITOR_MORE);
	assert_line("f");
	press("\x15one two  \x17");
	assert_line("one ");
	press("\x17\x17\x7f");
	assert_line("");
	assert_int_equal(press("a\r"), LINE_EDITOR_LINE);
	assert_line("a");
}

static void escape_sequences_are_ignored(void **state)
{
	(void)state;
	press("a\033[A\033OB\033[1;5Cb\033[3~c\x01\x04");
	assert_line("abc");
}

static void ctrl_d_ends_input_only_on_an_empty_line(void **state)
{
	(void)state;
	assert_int_equal(press("a\x04"), LINE_EDITOR_MORE);
	assert_int_equal(press("\x7f\x04"), LINE_EDITOR_EOF);
}

static void pasted_text_is_returned_line_by_line(void **state)
{
	struct bytes in = bytes_str("one\ntwo\n");

	(void)state;
	assert_int_equal(line_editor_feed(&line, &in), LINE_EDITOR_LINE);
	assert_line("one");
	buf_reset(&line.text);
	assert_int_equal(line_editor_feed(&line, &in), LINE_EDITOR_LINE);
	assert_line("two");
	assert_int_equal(in.len, 0);
}

static void the_end_of_a_long_line_is_visible(void **state)
{
	(void)state;
	press("0123456789\xe4\xbd\xa0\xe5\xa5\xbd"); /* ends with two wide characters */
	line_editor_draw(&line, "> ", 10, &out);
	assert_string_equal(buf_cstr(&out), "> 789\xe4\xbd\xa0\xe5\xa5\xbd");
	assert_int_equal(line_editor_measure(buf_bytes(&out)), 9);
}

static void assert_wrapped(const char *text, const char *expected)
{
	buf_reset(&out);
	line_editor_wrap(bytes_str(text), 2, 8, &out);
	assert_string_equal(buf_cstr(&out), expected);
}

static void text_is_wrapped_between_words(void **state)
{
	(void)state;
	assert_wrapped("one two three", "one\n  two\n  three");
	assert_wrapped("a b c d e", "a b c\n  d e");
	assert_wrapped("0123456789", "012345\n  6789");
	assert_wrapped("a\nb", "a\n  b");
	assert_wrapped("\xe4\xbd\xa0\xe5\xa5\xbd\xe4\xbd\xa0\xe5\xa5\xbd",
		"\xe4\xbd\xa0\xe5\xa5\xbd\xe4\xbd\xa0\n  \xe5\xa5\xbd");
	assert_wrapped("a 你好你好", "a 你好\n  你好");
	assert_wrapped("你好你，好", "你好\n  你，好");
	assert_wrapped("  a\n         12:00", "  a\n  12:00");
	assert_wrapped("", "");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(the_line_is_edited_at_its_end, set_up, tear_down),
		cmocka_unit_test_setup_teardown(escape_sequences_are_ignored, set_up, tear_down),
		cmocka_unit_test_setup_teardown(ctrl_d_ends_input_only_on_an_empty_line, set_up, tear_down),
		cmocka_unit_test_setup_teardown(pasted_text_is_returned_line_by_line, set_up, tear_down),
		cmocka_unit_test_setup_teardown(the_end_of_a_long_line_is_visible, set_up, tear_down),
		cmocka_unit_test_setup_teardown(text_is_wrapped_between_words, set_up, tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
