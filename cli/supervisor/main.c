/* SPDX-License-Identifier: Apache-2.0 */
/* p2pos-supervisor: runs one service, or installs it. p2posctl executes it, after it has checked the command line. */
#include <string.h>

#include "cli/commands.h"
#include "cli/commands_service.h"
#include "cli/supervisor/commands.h"
#include "cli/cmd/service/postgres/command.h"
#include "cli/ui/out.h"
#include "config/protection.h"

#define NOUN "service"
#define COMMAND(verb, min, max, function, ...)                                                                         \
	{.words = NOUN " " verb, .args = "NAME", .args_min = (min), .args_max = (max), .options = {__VA_ARGS__},       \
		.run = (function)}

static const struct cli_command commands[] = {
	COMMAND("run", 1, CLI_ARGS_MAX, cmd_service_run, OPTS_SERVICE),
	COMMAND("add", 1, CLI_ARGS_MAX, cmd_service_add, OPTS_SERVICE_ADD),
	COMMAND("set", 1, CLI_ARGS_MAX, cmd_service_set, OPTS_SERVICE_SET),
	COMMAND("reload", 1, 1, cmd_service_reload, OPT_SERVICE_DIR),
	COMMAND("export", 1, 1, cmd_service_export, OPT_SERVICE_DIR),
	COMMAND("remove", 1, 1, cmd_service_remove, OPTS_SERVICE_REMOVE),
	COMMAND("sandbox", 1, 1, cmd_service_sandbox, {0}),
	COMMAND("cleanup", 1, 1, cmd_service_cleanup, {0}),
	COMMAND("postgres", 2, 2, cmd_service_postgres, OPTS_SERVICE_POSTGRES),
};

static int parse_command_line(struct cli *c, int argc, char **argv)
{
	const char *words[2] = {NULL, NULL};
	int code;

	cli_find_words(argc, argv, words);
	for (size_t i = 0; words[1] && i < sizeof(commands) / sizeof(commands[0]); i++)
		if (strcmp(words[0], NOUN) == 0 && strcmp(words[1], commands[i].words + sizeof(NOUN)) == 0)
			c->command = &commands[i];
	if (!c->command)
		return out_fail(c, CLI_USAGE, NULL, "p2pos-supervisor is not meant to be started directly");
	code = cli_read_arguments(c, argc, argv, true);
	if (!code && c->host)
		return out_fail(c, CLI_USAGE, NULL, "p2pos-supervisor does not accept --host");
	return code;
}

int main(int argc, char **argv)
{
	protection_init();
	return cli_main(argc, argv, parse_command_line);
}
