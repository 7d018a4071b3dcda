/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/diagnose/remedy.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"

static bool is_command(const char *text)
{
	static const char *const programs[] = {"p2posctl", "systemctl", "journalctl", "timedatectl", "chronyc",
		"sysctl", "chmod", "chown", "usermod", "ip", "sudo"};
	size_t len = strcspn(text, " ");

	for (size_t i = 0; i < sizeof(programs) / sizeof(programs[0]); i++)
		if (strlen(programs[i]) == len && strncmp(text, programs[i], len) == 0)
			return true;
	return false;
}

char *remedy_find_command(char *text)
{
	char *at = strstr(text, ": ");

	while (at && !is_command(at + 2))
		at = strstr(at + 2, ": ");
	return at;
}

void remedy_add_steps(json_t *steps, const char *remedy)
{
	char *copy = remedy ? xstrdup(remedy) : NULL;

	for (char *part = copy, *next; part; part = next) {
		char *end = strstr(part, "; "), *colon;

		next = end ? end + 2 : NULL;
		if (end)
			*end = '\0';
		colon = remedy_find_command(part);
		if (colon)
			*colon = '\0';
		json_array_append_new(
			steps, json_pack("{s:s, s:s?}", "text", part, "command", colon ? colon + 2 : NULL));
	}
	free(copy);
}
