/* SPDX-License-Identifier: Apache-2.0 */
#include <string.h>

#include "cli/cli.h"
#include "cli/commands.h"
#include "cli/ui/progress.h"
#include "proto/base/rng.h"
#include "tests/lib/p2ptest.h"

#define WORDS_MAX 12

/* Parses a command line given as words; messages go to stderr, which nobody reads here. */
static int parse(struct cli *c, const char *const *words, char **room)
{
	int n = 0;

	memset(c, 0, sizeof(*c));
	for (; words[n]; n++)
		room[n] = (char *)(uintptr_t)words[n];
	room[n] = NULL;
	return cli_parse(c, n, room);
}

#define PARSE(c, ...) parse(c, (const char *const[]){"p2posctl", __VA_ARGS__, NULL}, room)

static void printed_sizes_are_read_back(void **state)
{
	struct rng_seeded r;
	char text[32];

	(void)state;
	rng_seed(&r, 1);
	for (int i = 0; i < 20000; i++) {
		int64_t n = (int64_t)rng_below(&r.rng, UINT64_C(2) << i % 50), bytes;

		assert_ok(cli_bytes(progress_format_bytes((uint64_t)n, text), &bytes));
		assert_that(bytes >= n - n / 20 && bytes <= n + n / 20, text); /* at least two digits are printed */
	}
}

static void global_options_stand_anywhere(void **state)
{
	char *room[WORDS_MAX];
	struct cli c;

	(void)state;
	assert_int_equal(PARSE(&c, "--json", "member", "--socket", "/x", "show", "ID", "--timeout=2s"), 0);
	assert_string_equal(c.command->words, "member show");
	assert_true(c.json && c.no_input);
	assert_string_equal(c.socket, "/x");
	assert_int_equal(c.timeout_ms, 2000);
	assert_int_equal(c.argc, 1);
	assert_string_equal(c.argv[0], "ID");
}

static void options_without_a_command_show_the_help(void **state)
{
	char *room[WORDS_MAX];
	struct cli c;

	(void)state;
	assert_int_equal(PARSE(&c, "--socket", "/x"), -1);
	assert_null(c.command);
}

static void an_optional_value_needs_its_equals_sign(void **state)
{
	char *room[WORDS_MAX];
	struct cli c;

	(void)state;
	assert_int_equal(PARSE(&c, "--wait-daemon", "status"), 0);
	assert_int_equal(c.wait_ms, 60000);
	assert_string_equal(c.command->words, "status");
	assert_int_equal(PARSE(&c, "status", "--wait-daemon=3s"), 0);
	assert_int_equal(c.wait_ms, 3000);
}

static void an_option_of_the_command_goes_before_a_global_one(void **state)
{
	char *room[WORDS_MAX];
	struct cli c;

	(void)state;
	assert_int_equal(PARSE(&c, "join", "STRING", "--wait"), 0);
	assert_true(cli_given(&c, "wait"));
	assert_int_equal(c.wait_ms, 0);
}

static void waiting_for_the_daemon_is_apart_from_waiting_for_the_outcome(void **state)
{
	char *room[WORDS_MAX];
	struct cli c;

	(void)state;
	assert_int_equal(PARSE(&c, "--wait-daemon=10s", "node", "drain"), 0);
	assert_true(c.wait_ms == 10000 && !cli_given(&c, "wait"));
	assert_int_equal(PARSE(&c, "msg", "send", "web2", "--wait-daemon", "--wait", "reply"), 0);
	assert_int_equal(c.wait_ms, 60000);
	assert_int_equal(PARSE(&c, "join", "--wait", "STRING"), 0);
	assert_true(c.argc == 1 && c.wait_ms == 0 && cli_given(&c, "wait"));
	assert_int_equal(PARSE(&c, "node", "drain", "--wait=10s"), CLI_USAGE);
}

static void only_the_former_spelling_that_the_previous_release_sends_works(void **state)
{
	char *room[WORDS_MAX];
	struct cli c;

	(void)state;
	assert_int_equal(PARSE(&c, "--wait", "service", "run", "web"), 0);
	assert_int_equal(c.wait_ms, 60000);
	assert_int_equal(PARSE(&c, "--timeout", "5000ms", "--wait=20ms", "status"), 0);
	assert_int_equal(c.wait_ms, 20);
	assert_int_equal(PARSE(&c, "member", "leave", "--wait=2s"), CLI_USAGE);
	assert_int_equal(PARSE(&c, "admin", "new", "--valid", "4d"), CLI_USAGE);
}

static void an_option_of_the_command_may_have_a_letter(void **state)
{
	char *room[WORDS_MAX];
	struct cli c;

	(void)state;
	assert_int_equal(PARSE(&c, "peer", "ping", "ID", "-c", "3"), 0);
	assert_string_equal(cli_value(&c, "count"), "3");
	assert_int_equal(PARSE(&c, "log", "tail", "-f", "-q"), 0);
	assert_true(cli_given(&c, "follow") && c.quiet);
	assert_int_equal(PARSE(&c, "peer", "list", "-c", "3"), CLI_USAGE);
}

static void options_may_repeat_only_where_they_say_so(void **state)
{
	char *room[WORDS_MAX];
	struct cli c;

	(void)state;
	assert_int_equal(PARSE(&c, "member", "plan", "--add", "A", "--add", "B"), 0);
	assert_string_equal(cli_value_at(&c, "add", 1), "B");
	assert_null(cli_value_at(&c, "add", 2));
	assert_int_equal(PARSE(&c, "init", "--cluster", "a", "--cluster", "b"), CLI_USAGE);
}

static void what_is_wrong_is_a_usage_error(void **state)
{
	char *room[WORDS_MAX];
	struct cli c;

	(void)state;
	assert_int_equal(PARSE(&c, "memeber", "list"), CLI_USAGE);
	assert_int_equal(PARSE(&c, "member", "lst"), CLI_USAGE);
	assert_int_equal(PARSE(&c, "status", "--nonsense"), CLI_USAGE);
	assert_int_equal(PARSE(&c, "status", "word"), CLI_USAGE);
	assert_int_equal(PARSE(&c, "member", "show"), CLI_USAGE);
	assert_int_equal(PARSE(&c, "status", "--socket"), CLI_USAGE);
	assert_int_equal(PARSE(&c, "status", "--json=1"), CLI_USAGE);
	assert_int_equal(PARSE(&c, "status", "--color", "purple"), CLI_USAGE);
}

static void behind_two_dashes_everything_is_a_word(void **state)
{
	char *room[WORDS_MAX];
	struct cli c;

	(void)state;
	assert_int_equal(PARSE(&c, "member", "show", "--", "--json"), 0);
	assert_false(c.json);
	assert_string_equal(c.argv[0], "--json");
}

static void a_word_that_is_no_text_is_refused(void **state)
{
	struct cli c;
	char *room[WORDS_MAX];

	(void)state;
	assert_int_equal(PARSE(&c, "member", "remove", "12D3KooWabc\xa0"), CLI_USAGE);
	assert_int_equal(PARSE(&c, "member", "plan", "--add", "Z\xfcrich"), CLI_USAGE);
	assert_int_equal(PARSE(&c, "member", "remove", "Z\xc3\xbcrich"), 0);
}

static void blanks_that_came_along_with_a_pasted_word_go(void **state)
{
	char id[] = " 12D3KooWabc\xc2\xa0\r", add[] = "--add=12D3KooWabc\r", file[] = "@my list ";
	struct cli c;
	char *room[WORDS_MAX];

	(void)state;
	assert_int_equal(PARSE(&c, "member", "remove", id), 0);
	assert_string_equal(c.argv[0], "12D3KooWabc");
	assert_int_equal(PARSE(&c, "member", "plan", add), 0);
	assert_string_equal(cli_value(&c, "add"), "12D3KooWabc");
	assert_int_equal(PARSE(&c, "member", "set", file), 0); /* a file is named to the letter */
	assert_string_equal(c.argv[0], "@my list ");
}

static void the_version_is_asked_for_as_everywhere(void **state)
{
	struct cli c;
	char *room[WORDS_MAX];

	(void)state;
	assert_int_equal(PARSE(&c, "--version"), 0);
	assert_string_equal(c.command->words, "version");
	assert_int_equal(PARSE(&c, "--json", "-V"), 0);
	assert_string_equal(c.command->words, "version");
	assert_int_equal(PARSE(&c, "help", "member"), 0);
	assert_string_equal(c.argv[0], "member");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_word_that_is_no_text_is_refused),
		cmocka_unit_test(blanks_that_came_along_with_a_pasted_word_go),
		cmocka_unit_test(the_version_is_asked_for_as_everywhere),
		cmocka_unit_test(printed_sizes_are_read_back),
		cmocka_unit_test(global_options_stand_anywhere),
		cmocka_unit_test(options_without_a_command_show_the_help),
		cmocka_unit_test(an_optional_value_needs_its_equals_sign),
		cmocka_unit_test(an_option_of_the_command_goes_before_a_global_one),
		cmocka_unit_test(waiting_for_the_daemon_is_apart_from_waiting_for_the_outcome),
		cmocka_unit_test(only_the_former_spelling_that_the_previous_release_sends_works),
		cmocka_unit_test(an_option_of_the_command_may_have_a_letter),
		cmocka_unit_test(options_may_repeat_only_where_they_say_so),
		cmocka_unit_test(what_is_wrong_is_a_usage_error),
		cmocka_unit_test(behind_two_dashes_everything_is_a_word),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
