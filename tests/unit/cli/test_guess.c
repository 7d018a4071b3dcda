/* SPDX-License-Identifier: Apache-2.0 */
/* A guess names a command only for a synonym or an evident typo. */
#include <stdio.h>
#include <string.h>

#include "cli/commands.h"
#include "cli/guess.h"
#include "tests/lib/p2ptest.h"

#define COUNT(a) (sizeof(a) / sizeof((a)[0]))

/* Returns "" if there is no guess, or if the command exists. */
static const char *guess(const char *line)
{
	static char meant[GUESS_SIZE];
	char first[GUESS_SIZE] = "", second[GUESS_SIZE] = "";
	const bool has_noun = sscanf(line, "%63s %63s", first, second) == 2 && cli_is_noun(first);
	const struct cli_command *known = cli_command_find(first, second);

	if (known && strcmp(known->words, line) == 0)
		return "";
	return guess_command(has_noun ? first : NULL, has_noun ? second : first, meant) ? meant : "";
}

static void synonyms_and_typos_are_named_and_other_words_are_not(void **state)
{
	static const char *const cases[][2] = {{"member promote", "member role voting"},
		{"member demote", "member role non-voting"}, {"service status", "service show"},
		{"service get", "service show"}, {"service stat", "service show"}, {"drain", "node drain"},
		{"invite ls", "invite list"}, {"invites", "invite list"}, {"member rm", "member remove"},
		{"service delete", "service remove"}, {"switchover", "service move"}, {"failover", "service move"},
		{"member remvoe", "member remove"}, {"node dran", "node drain"}, {"memeber", "member"},
		{"invite rm", ""}, {"rm", ""}, {"node ndrain", ""}};

	(void)state;
	for (size_t i = 0; i < COUNT(cases); i++)
		assert_that(strcmp(guess(cases[i][0]), cases[i][1]) == 0, cases[i][0]);
}

static const char *last_word(const char *line)
{
	const char *blank = strrchr(line, ' ');

	return blank ? blank + 1 : line;
}

static void assert_harmless_in_every_group(const char *word)
{
	static const char queries[] = " list show status tail ";
	static const char same_meaning[] =
		" create=add new=add delete=remove accept=approve migrate=move move=transfer "
		"remove=disable delete=disable unlock=unblock ";
	const struct cli_command *cmd;
	char line[GUESS_SIZE], query[2 * GUESS_SIZE], pair[2 * GUESS_SIZE];

	for (unsigned i = 0; (cmd = cli_command_at(i)); i++) {
		const char *verb;

		(void)snprintf(
			line, sizeof(line), "%.*s%s", (int)(last_word(cmd->words) - cmd->words), cmd->words, word);
		verb = last_word(guess(line));
		if (!*verb || strcmp(verb, word) == 0)
			continue;
		(void)snprintf(query, sizeof(query), " %s ", verb);
		(void)snprintf(pair, sizeof(pair), " %s=%s ", word, verb);
		assert_that(strstr(queries, query) || strstr(same_meaning, pair), line);
	}
}

static void a_real_word_never_leads_to_a_different_change(void **state)
{
	static const char *const foreign[] = {"reset", "see", "stats", "stat", "state", "lock", "unlock", "end", "edit",
		"enable", "kill", "ban", "sync", "save", "load", "remote", "repair", "review", "report", "up", "down",
		"undo", "all", "last", "leader", "ps", "print", "view", "inspect", "wait", "setup", "step-down",
		"cordon"};
	const struct cli_command *cmd;

	(void)state;
	for (size_t i = 0; i < COUNT(foreign); i++)
		assert_harmless_in_every_group(foreign[i]);
	for (unsigned i = 0; (cmd = cli_command_at(i)); i++)
		assert_harmless_in_every_group(last_word(cmd->words));
}

static void one_extra_letter_is_a_typo_but_two_are_not(void **state)
{
	const struct cli_command *cmd;
	char line[GUESS_SIZE];

	(void)state;
	for (unsigned i = 0; (cmd = cli_command_at(i)); i++) {
		for (const char *at = last_word(cmd->words) + 1; *at; at++) {
			(void)snprintf(line, sizeof(line), "%.*sz%s", (int)(at - cmd->words), cmd->words, at);
			assert_string_equal(guess(line), cmd->words);
			(void)snprintf(line, sizeof(line), "%.*szz%s", (int)(at - cmd->words), cmd->words, at);
			assert_string_equal(guess(line), "");
		}
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(synonyms_and_typos_are_named_and_other_words_are_not),
		cmocka_unit_test(a_real_word_never_leads_to_a_different_change),
		cmocka_unit_test(one_extra_letter_is_a_typo_but_two_are_not),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
