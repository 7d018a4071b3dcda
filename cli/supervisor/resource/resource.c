/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/resource.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "config/file.h"

void resource_refuse(struct resource_error *ret, enum cli_exit code, const char *format, ...)
{
	static const char hint[] = "the requirements are in docs/guides/service-resources.md";
	va_list args;

	*ret = (struct resource_error){.code = code};
	va_start(args, format);
	(void)vsnprintf(ret->message, sizeof(ret->message), format, args);
	va_end(args);
	/* The default hints of these codes are about the node and its configuration. */
	if (code == CLI_NOINPUT || code == CLI_CONFIG || code == CLI_UNAVAILABLE)
		(void)snprintf(ret->hint, sizeof(ret->hint), "%s", hint);
}

void resource_format(char ret[RESOURCE_TEXT_SIZE], const char *format, ...)
{
	va_list args;

	va_start(args, format);
	(void)vsnprintf(ret, RESOURCE_TEXT_SIZE, format, args);
	va_end(args);
}

bool resource_lacks_file(const char *path, int mode)
{
	char parent[PATH_MAX];
	size_t entries = 0;
	DIR *dir;

	if (path[0] != '/' || access(path, mode) == 0)
		return false;
	if (strncmp(path, "/run/", 5) == 0 || strncmp(path, "/var/run/", 9) == 0)
		return false;
	/* Below a mount point that is not mounted, the directory is missing or empty. */
	(void)snprintf(parent, sizeof(parent), "%.*s/", (int)(strrchr(path, '/') - path), path);
	dir = opendir(parent);
	while (dir && entries < 3 && readdir(dir))
		entries++;
	if (dir)
		(void)closedir(dir);
	return entries > 2;
}

bool resource_lacks_interpreter(const char *path)
{
	char line[RESOURCE_TEXT_SIZE], *name;

	if (strncmp(file_read_start(path, line, sizeof(line)), "#!", 2) != 0 || !line[2])
		return false;
	name = line + 2 + strspn(line + 2, " \t");
	name[strcspn(name, " \t\n")] = '\0';
	return resource_lacks_file(name, X_OK);
}

uint32_t resource_hash(const char *text)
{
	uint32_t hash = 2166136261u;

	for (; *text; text++)
		hash = (hash ^ (unsigned char)*text) * 16777619u;
	return hash;
}
