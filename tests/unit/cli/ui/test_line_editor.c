/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ui/line_editor.h"

#include "tests/lib/p2ptest.h"

static struct typed line;
static struct buf out;

static int set_up(void **state)
{
	(void)state;
	line = (struct typed){.text = BUF_WITH_MAX(TYPED_MAX)};
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	buf_deinit(&line.text);
	buf_deinit(&out);
	return 0;
}

static enum typed_event press(const char *keys)
{
	struct bytes in = bytes_str(keys);

	return typed_take(&line, &in);
}

static void holds(const char *text)
{
	assert_string_equal(buf_cstr(&line.text), text);
}

static void it_is_edited_at_its_end(void **state)
{
	(void)state;
	assert_int_equal(press("f\xc3\xbcr\x7f\x7f"), TYPED_MORE);
	holds("f");
	press("\x15one two  \x17");
	holds("one ");
	press("\x17\x17\x7f");
	holds("");
	assert_int_equal(press("a\r"), TYPED_LINE);
	holds("a");
}

static void keys_without_a_character_leave_nothing(void **state)
{
	(void)state;
	press("a\033[A\033OB\033[1;5Cb\033[3~c\x01\x04");
	holds("abc");
}

static void an_end_is_one_only_on_an_empty_line(void **state)
{
	(void)state;
	assert_int_equal(press("a\x04"), TYPED_MORE);
	assert_int_equal(press("\x7f\x04"), TYPED_END);
}

static void what_is_pasted_comes_line_by_line(void **state)
{
	struct bytes in = bytes_str("one\ntwo\n");

	(void)state;
	assert_int_equal(typed_take(&line, &in), TYPED_LINE);
	holds("one");
	buf_reset(&line.text);
	assert_int_equal(typed_take(&line, &in), TYPED_LINE);
	holds("two");
	assert_int_equal(in.len, 0);
}

static void the_end_of_a_long_line_is_seen(void **state)
{
	(void)state;
	press("0123456789\xe4\xbd\xa0\xe5\xa5\xbd"); /* two wide ones */
	typed_draw(&line, "> ", 10, &out);
	assert_string_equal(buf_cstr(&out), "> 789\xe4\xbd\xa0\xe5\xa5\xbd");
	assert_int_equal(typed_columns(buf_bytes(&out)), 9);
}

static void wrapped(const char *text, const char *expected)
{
	buf_reset(&out);
	typed_wrap(bytes_str(text), 2, 8, &out);
	assert_string_equal(buf_cstr(&out), expected);
}

static void text_is_wrapped_between_words(void **state)
{
	(void)state;
	wrapped("one two three", "one\n  two\n  three");
	wrapped("a b c d e", "a b c\n  d e");
	wrapped("0123456789", "012345\n  6789");
	wrapped("a\nb", "a\n  b");
	wrapped("\xe4\xbd\xa0\xe5\xa5\xbd\xe4\xbd\xa0\xe5\xa5\xbd", "\xe4\xbd\xa0\xe5\xa5\xbd\xe4\xbd\xa0\n  \xe5\xa5\xbd");
	wrapped("  a\n         12:00", "  a\n  12:00");
	wrapped("", "");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(it_is_edited_at_its_end, set_up, tear_down),
		cmocka_unit_test_setup_teardown(keys_without_a_character_leave_nothing, set_up, tear_down),
		cmocka_unit_test_setup_teardown(an_end_is_one_only_on_an_empty_line, set_up, tear_down),
		cmocka_unit_test_setup_teardown(what_is_pasted_comes_line_by_line, set_up, tear_down),
		cmocka_unit_test_setup_teardown(the_end_of_a_long_line_is_seen, set_up, tear_down),
		cmocka_unit_test_setup_teardown(text_is_wrapped_between_words, set_up, tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
