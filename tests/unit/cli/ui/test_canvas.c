/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ui/canvas.h"

#include "tests/lib/p2ptest.h"

static const struct canvas_caps full = {true, true}, basic = {false, false};

static struct canvas c;
static struct buf out;

static int set_up(void **state)
{
	(void)state;
	canvas_init(&c, 10, 3);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	canvas_deinit(&c);
	buf_deinit(&out);
	return 0;
}

static void assert_text(const char *text, struct canvas_caps caps)
{
	buf_reset(&out);
	canvas_text(&c, caps, &out);
	assert_string_equal(buf_cstr(&out), text);
}

static void text_is_cut_at_the_edges(void **state)
{
	(void)state;
	assert_int_equal(canvas_put(&c, 0, 0, 8, CANVAS_PLAIN, "0123456789"), 8);
	assert_int_equal(canvas_put(&c, 1, 7, 99, CANVAS_PLAIN, "abcde"), 10);
	assert_int_equal(canvas_put(&c, 2, 1, 4, CANVAS_PLAIN, "abc"), 4);
	canvas_put(&c, 3, 0, 10, CANVAS_PLAIN, "below");
	canvas_put(&c, -1, 0, 10, CANVAS_PLAIN, "above");
	canvas_put(&c, 0, 10, 10, CANVAS_PLAIN, "beside");
	assert_text("012345..\n       abc\n abc\n", full);
}

static void control_characters_never_reach_a_terminal(void **state)
{
	(void)state;
	canvas_put(&c, 0, 0, 10, CANVAS_PLAIN, "a\033[31m\r\n\x07" "b");
	canvas_put(&c, 1, 0, 10, CANVAS_PLAIN, "\xc3\xbc \xe2\x82\xac \x9b[2J");
	canvas_put(&c, 2, 0, 10, CANVAS_PLAIN, "cut \xe2\x82");
	assert_text("a?[31m???b\nü € ?[2J\ncut ??\n", full);
	assert_text("a?[31m???b\n? ? ?[2J\ncut ??\n", basic);
}

static void wide_characters_take_two_cells(void **state)
{
	(void)state;
	assert_int_equal(canvas_put(&c, 0, 0, 10, CANVAS_PLAIN, "你好я"), 5);
	assert_int_equal(canvas_put(&c, 1, 0, 7, CANVAS_PLAIN, "一二三四五"), 7);
	canvas_put(&c, 2, 0, 10, CANVAS_PLAIN, "一二三");
	canvas_put(&c, 2, 1, 10, CANVAS_PLAIN, "ab");
	assert_text("你好я\n一二...\n ab 三\n", full);
}

static void long_text_breaks_between_words(void **state)
{
	(void)state;
	assert_int_equal(canvas_put_wrapped(&c, 0, 0, 3, CANVAS_PLAIN, "one two three four five six"), 3);
	assert_text("one two\nthree four\nfive six\n", full);
	canvas_deinit(&c);
	canvas_init(&c, 10, 3);
	assert_int_equal(canvas_put_wrapped(&c, 0, 0, 2, CANVAS_PLAIN, "0123456789abcdefghijklm"), 2);
	assert_int_equal(canvas_put_wrapped(&c, 2, 2, 1, CANVAS_PLAIN, "short"), 1);
	assert_text("0123456789\nabcdefgh..\n  short\n", full);
}

static void bars_are_blocks_or_ascii(void **state)
{
	(void)state;
	for (int i = 0; i < CANVAS_BARS; i++)
		canvas_put_bar(&c, 0, i, CANVAS_PLAIN, i);
	assert_text("▁▂▃▄▅▆▇█\n\n\n", full);
	assert_text("_.:-=+*#\n\n\n", basic);
}

static void assert_paints(const struct canvas *before, struct canvas_caps caps, const char *wanted)
{
	buf_reset(&out);
	canvas_paint(&c, before, caps, &out);
	assert_string_equal(buf_cstr(&out), wanted);
}

static void only_rows_that_changed_are_painted(void **state)
{
	struct canvas before;

	(void)state;
	canvas_init(&before, 10, 3);
	assert_paints(&before, full, "");
	canvas_put(&c, 1, 0, 10, CANVAS_RED | CANVAS_BOLD, "ab");
	canvas_put(&c, 1, 3, 10, CANVAS_PLAIN, "c");
	assert_paints(&before, full, "\033[2;1H\033[0;1;31mab\033[0m c\033[K");
	assert_paints(&before, basic, "\033[2;1H\033[0;1mab\033[0m c\033[K");
	assert_paints(&c, full, "");
	canvas_deinit(&before);
	/* A different size causes a full redraw. */
	canvas_init(&before, 9, 3);
	assert_paints(
		&before, full, "\033[0m\033[2J\033[1;1H\033[K\033[2;1H\033[0;1;31mab\033[0m c\033[K\033[3;1H\033[K");
	canvas_deinit(&before);
}

/* The cursor stays on the last cell of a full row, so erasing to the end of the line would erase that cell. */
static void a_full_row_gets_no_erase_sequence(void **state)
{
	struct canvas before;

	(void)state;
	canvas_init(&before, 10, 3);
	canvas_put(&c, 0, 0, 10, CANVAS_PLAIN, "0123456789");
	canvas_mark_row(&c, 2, CANVAS_REVERSE);
	assert_paints(&before, full, "\033[1;1H0123456789\033[3;1H\033[0;7m          \033[0m");
	canvas_deinit(&before);
}

static void sizes_are_bounded(void **state)
{
	struct canvas odd;

	(void)state;
	canvas_init(&odd, 0, -5);
	assert_true(odd.width == 1 && odd.height == 1);
	canvas_deinit(&odd);
	canvas_init(&odd, 65535, 65535);
	assert_true(odd.width == CANVAS_WIDTH_MAX && odd.height == CANVAS_HEIGHT_MAX);
	canvas_deinit(&odd);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(text_is_cut_at_the_edges, set_up, tear_down),
		cmocka_unit_test_setup_teardown(control_characters_never_reach_a_terminal, set_up, tear_down),
		cmocka_unit_test_setup_teardown(wide_characters_take_two_cells, set_up, tear_down),
		cmocka_unit_test_setup_teardown(long_text_breaks_between_words, set_up, tear_down),
		cmocka_unit_test_setup_teardown(bars_are_blocks_or_ascii, set_up, tear_down),
		cmocka_unit_test_setup_teardown(only_rows_that_changed_are_painted, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_full_row_gets_no_erase_sequence, set_up, tear_down),
		cmocka_unit_test_setup_teardown(sizes_are_bounded, set_up, tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
