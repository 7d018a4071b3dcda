/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the command of a p2posctl command line in the table, or shows help. */
#include <stdio.h>
#include <string.h>

#include "cli/commands.h"
#include "cli/help.h"
#include "cli/remote.h"
#include "cli/ssh.h"
#include "cli/ui/hint.h"
#include "cli/ui/out.h"

static bool wants(int argc, char **argv, const char *name, const char *letter)
{
	for (int i = 1; i < argc && strcmp(argv[i], "--") != 0; i++)
		if (strcmp(argv[i], name) == 0 || strcmp(argv[i], letter) == 0)
			return true;
	return false;
}

/* A suggested command that needs a daemon gets --host even if it refuses it. Otherwise it would act on a node of this
 * machine. */
static bool needs_host(const char *arguments)
{
	char first[32], second[32] = "";
	const struct cli_command *command;

	while (strncmp(arguments, " --", 3) == 0)
		arguments += 1 + strcspn(arguments + 1, " ");
	if (sscanf(arguments, " %31[a-z-] %31[a-z-]", first, second) < 1)
		return false;
	command = cli_command_find(first, second);
	if (!command)
		return false;
	return command->method || remote_accepts(command);
}

static void keep_host_in_hints(const struct cli *c)
{
	struct buf options = BUF_INIT;

	ssh_put_option(&options, "--host", c->host);
	if (ssh_uses_sudo)
		ssh_put_word(&options, "--sudo");
	ssh_put_option(&options, "--socket", c->socket);
	hint_set_options(buf_cstr(&options), needs_host);
	buf_deinit(&options);
}

/* In `invite ls`, the second word is meant as a subcommand, although `invite` is a command too. After an option, it may
 * be that option's value. */
static bool has_unknown_verb(const struct cli_command *command, char **argv, const char *words[2])
{
	if (!command || !words[1] || !cli_is_noun(command->words))
		return false;
	while (*argv != words[0])
		argv++;
	return argv[1] == words[1];
}

/* In `once job df -h`, the help and exit code 0 would stand for a command that has not run. */
static bool has_help_after_text(const struct cli_command *command, int argc, char **argv, const char *words[2])
{
	const char *last_word;

	if (!command || !(strstr(command->args, "CMD...") || strstr(command->args, "[TEXT")))
		return false;
	last_word = words[strchr(command->words, ' ') != NULL];
	for (int i = 1, given = -1; i < argc && strcmp(argv[i], "--") != 0; i++) {
		if (strcmp(argv[i], "-h") == 0)
			return given > 1;
		if (argv[i] == last_word || (given >= 0 && argv[i][0] != '-'))
			given++;
	}
	return false;
}

int cli_parse(struct cli *c, int argc, char **argv)
{
	const char *words[2] = {NULL, NULL};
	int err;

	cli_find_words(argc, argv, words);
	if (words[0])
		c->command = cli_command_find(words[0], words[1]);
	if (has_unknown_verb(c->command, argv, words))
		c->command = NULL;
	if (has_help_after_text(c->command, argc, argv, words))
		return out_fail(c, CLI_USAGE, NULL, "%s: -h may belong to your command, which needs %s; for the help, use --help",
			c->command->words, strstr(c->command->args, "CMD") ? "-- before it" : "quotes");
	if (wants(argc, argv, "--help", "-h")) {
		if (words[0] && !c->command && (words[1] || !cli_is_noun(words[0])))
			return help_unknown(c, words[0], words[1]);
		help_show(c->command, words[0]);
		return -1;
	}
	if (!words[0] && wants(argc, argv, "--version", "-V"))
		c->command = cli_command_find("version", NULL);
	else if (!words[0] && c->tty)
		c->command = cli_command_find("status", NULL);
	/* Before the options are read, because an error in them must not look like another state. */
	c->is_plugin =
		c->command && strcmp(c->command->words, "status") == 0 && wants(argc, argv, "--check", "--check");
	err = cli_read_arguments(c, argc, argv, words[0] != NULL);
	if (!err && c->host)
		keep_host_in_hints(c);
	if (err || c->command)
		return err;
	if (words[0])
		return help_unknown(c, words[0], words[1]);
	help_show(NULL, NULL); /* options alone, or nothing */
	return -1;
}
