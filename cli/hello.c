/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/hello.h"

#include <stdlib.h>
#include <unistd.h>

#include "cli/commands.h"
#include "cli/process/caller.h"

/* Returns the last word of a command that begins or ends maintenance, or NULL. */
static const char *find_word(const struct cli *c)
{
	static const char *const commands[] = {"can", "node drain", "node undrain", "service pause", "service resume",
		"service stop", "service start", "service restart"};

	for (size_t i = 0; c->command && i < sizeof(commands) / sizeof(commands[0]); i++)
		if (strcmp(c->command->words, commands[i]) == 0)
			return strchr(commands[i], ' ') ? strchr(commands[i], ' ') + 1 : commands[i];
	return NULL;
}

json_t *hello_describe_caller(const struct cli *c)
{
	const char *user = geteuid() == 0 ? getenv("SUDO_USER") : NULL, *word = find_word(c);
	json_t *params = user && *user ? json_pack("{s:s}", "user", user) : NULL;
	const struct caller caller = word ? caller_find(word) : (struct caller){0};

	if (caller.pid <= 1) /* init starts every unit, and never ends */
		return params;
	params = params ? params : json_object();
	json_object_update_new(
		params, json_pack("{s:I, s:I}", "script", (json_int_t)caller.pid, "process", (json_int_t)caller.child));
	return params;
}
