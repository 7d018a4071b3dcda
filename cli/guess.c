/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/guess.h"

#include <stdio.h>
#include <string.h>

#include "cli/commands.h"

#define SYNONYMS_MAX 6

struct synonyms {
	const char *meant, *typed[SYNONYMS_MAX];
};

static const struct synonyms phrases[] = {
	{"status", {"info", "state", "node status", "node show", "node info", "cluster"}},
	{"member list", {"ls", "list", "members", "nodes", "node list", "node ls"}},
	{"member role voting", {"member promote"}},
	{"member role non-voting", {"member demote"}},
	{"member approve", {"approve", "member accept"}},
	{"member remove", {"node remove", "node rm", "node delete"}},
	{"invite list", {"invites"}},
	{"node drain", {"drain", "member drain", "node standby"}},
	{"node undrain", {"undrain", "member undrain", "node unstandby", "uncordon", "node uncordon"}},
	{"service test", {"drill", "service drill"}},
	{"service move", {"switchover", "failover", "service switchover", "service failover", "service migrate"}},
	{"lease transfer", {"lease move"}},
	{"bootstrap disable", {"bootstrap remove", "bootstrap rm", "bootstrap delete"}},
	{"log tail", {"logs"}},
	{0},
};

/* For every group that has the verb which is meant. */
static const struct synonyms verbs[] = {
	{"list", {"ls"}},
	{"show", {"status", "stat", "state", "get", "info", "describe"}},
	{"add", {"create", "new"}},
	{"remove", {"rm", "del", "delete"}},
	{"resume", {"unpause"}},
	{0},
};

static const char *find_synonym(const struct synonyms *table, const char *typed)
{
	for (; table->meant; table++)
		for (size_t i = 0; i < SYNONYMS_MAX && table->typed[i]; i++)
			if (strcmp(table->typed[i], typed) == 0)
				return table->meant;
	return NULL;
}

/* Two neighbouring letters are swapped, or one is missing or extra. A wrong letter too often makes another word,
 * as in "remote" and "remove". */
static bool is_typo(const char *typed, const char *word)
{
	const char *t = typed, *w = word;

	for (; *t && *t == *w; t++)
		w++;
	if (*t && *w && t[0] == w[1] && t[1] == w[0] && strcmp(t + 2, w + 2) == 0)
		return true;
	if (t == typed) /* "top" is no typo of "stop" */
		return false;
	if (*w && strcmp(t, w + 1) == 0)
		return true;
	return *t && strcmp(t + 1, w) == 0;
}

/* Compares `word` with the word that follows `prefix` in each command. */
static bool correct_typo(const char *prefix, const char *word, char ret_guess[GUESS_SIZE])
{
	const size_t skip = strlen(prefix);
	const struct cli_command *cmd;
	char each[GUESS_SIZE];

	ret_guess[0] = '\0';
	for (unsigned i = 0; (cmd = cli_command_at(i)); i++) {
		if (strncmp(cmd->words, prefix, skip) != 0)
			continue;
		(void)snprintf(each, sizeof(each), "%.*s", (int)(skip + strcspn(cmd->words + skip, " ")), cmd->words);
		if (!is_typo(word, each + skip))
			continue;
		if (ret_guess[0] && strcmp(ret_guess, each) != 0)
			return false;
		(void)snprintf(ret_guess, GUESS_SIZE, "%s", each);
	}
	return ret_guess[0] != '\0';
}

bool guess_command(const char *noun, const char *word, char ret_guess[GUESS_SIZE])
{
	const char *verb = find_synonym(verbs, word), *meant;
	const struct cli_command *cmd = noun && verb ? cli_command_find(noun, verb) : NULL;
	char prefix[GUESS_SIZE] = "", typed[2 * GUESS_SIZE];

	if (noun)
		(void)snprintf(prefix, sizeof(prefix), "%s ", noun);
	(void)snprintf(typed, sizeof(typed), "%s%.*s", prefix, GUESS_SIZE, word);
	meant = find_synonym(phrases, typed);
	if (!meant && cmd && strchr(cmd->words, ' '))
		meant = cmd->words;
	if (!meant)
		return correct_typo(prefix, word, ret_guess);
	(void)snprintf(ret_guess, GUESS_SIZE, "%s", meant);
	return true;
}
