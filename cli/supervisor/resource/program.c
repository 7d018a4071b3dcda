/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/program.h"

#include <dirent.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "config/file.h"

#define DEPTH_MAX 6 /* of interpreters and wrappers; deeper ones count as present */

/* Below a mount point that is not mounted, the directory is missing or empty. */
static bool has_neighbors(const char *path)
{
	char parent[PATH_MAX];
	size_t entries = 0;
	DIR *dir;

	(void)snprintf(parent, sizeof(parent), "%.*s/", (int)(strrchr(path, '/') - path), path);
	dir = opendir(parent);
	while (dir && entries < 3 && readdir(dir))
		entries++;
	if (dir)
		(void)closedir(dir);
	return entries > 2;
}

/* `ret` is not absolute if the working directory is unknown. */
static const char *make_absolute(const char *name, const struct program_scope *s, char ret[PATH_MAX])
{
	const bool is_joined = name[0] != '/' && s->dir;

	(void)snprintf(ret, PATH_MAX, "%s%s%s", is_joined ? s->dir : "", is_joined ? "/" : "", name);
	return ret;
}

bool program_lacks_file(const char *name, int mode, const struct program_scope *s)
{
	char path[PATH_MAX];

	if (make_absolute(name, s, path)[0] != '/' || access(path, mode) == 0)
		return false;
	if (strncmp(path, "/run/", 5) == 0 || strncmp(path, "/var/run/", 9) == 0)
		return false;
	return !s->may_be_supplied || has_neighbors(path);
}

/* A version may follow the name, as in python3.11. */
static bool is_named(const char *program, const char *name)
{
	const char *base = strrchr(program, '/') ? strrchr(program, '/') + 1 : program;
	const size_t len = strlen(name);

	return strncmp(base, name, len) == 0 && !base[len + strspn(base + len, "0123456789.")];
}

/* Any other option may take an argument, or replace the script. Node.js adds a missing extension. */
static const char *find_script(const char *const *argv)
{
	static const char *const names[] = {"sh", "bash", "dash", "ksh", "zsh", "python", "perl", "ruby", "php", "lua"};
	const char *word = argv[1];
	bool is_known = word && is_named(argv[0], "node") && strstr(word, ".js");

	if (word && is_named(argv[0], "java"))
		return strcmp(word, "-jar") == 0 ? argv[2] : NULL;
	for (size_t i = 0; word && i < sizeof(names) / sizeof(names[0]); i++)
		is_known |= is_named(argv[0], names[i]);
	if (is_known && strcmp(word, "-u") == 0)
		word = argv[2];
	return is_known && word && !strchr("-+", word[0]) ? word : NULL;
}

/* The command line that env(1) runs; NULL if an option or a new PATH may change its meaning. */
static const char *const *skip_env(const char *const *argv)
{
	for (argv++; *argv && (strcmp(*argv, "-S") == 0 || strchr(*argv, '=')); argv++)
		if (strncmp(*argv, "PATH=", 5) == 0 || (**argv == '-' && strchr(*argv, '=')) || strpbrk(*argv, " \"'"))
			return NULL;
	return *argv && **argv != '-' && !strpbrk(*argv, " \"'") ? argv : NULL;
}

/* A carriage return is a part of the last word, as it is for the kernel. */
static bool read_first_line(const char *path, char line[RESOURCE_TEXT_SIZE], const char *ret[PROGRAM_WORDS_MAX + 1])
{
	char *rest = NULL;

	if (strncmp(file_read_start(path, line, RESOURCE_TEXT_SIZE), "#!", 2) != 0)
		return false;
	line[strcspn(line, "\n")] = '\0';
	for (size_t i = 0; i < PROGRAM_WORDS_MAX; i++)
		ret[i] = strtok_r(i == 0 ? line + 2 : NULL, " \t", &rest);
	return ret[0] && ret[0][0] == '/';
}

static bool name_missing(const char *name, char ret[RESOURCE_TEXT_SIZE])
{
	resource_format(ret, "%s", name);
	return true;
}

/* NOLINTNEXTLINE(misc-no-recursion): it ends at DEPTH_MAX */
static bool find_missing(
	const char *const *argv, const struct program_scope *s, int depth, char ret[RESOURCE_TEXT_SIZE])
{
	const char *first_line[PROGRAM_WORDS_MAX + 1] = {NULL}, *script;
	char path[PATH_MAX] = "", line[RESOURCE_TEXT_SIZE];

	if (!argv || depth == DEPTH_MAX || strchr(argv[0], '$')) /* systemd and `env -S` expand variables */
		return false;
	if (strchr(argv[0], '/') && program_lacks_file(make_absolute(argv[0], s, path), X_OK, s))
		return name_missing(argv[0], ret);
	if (!strchr(argv[0], '/') && s->path && !process_search_path(argv[0], s->path, path))
		return name_missing(argv[0], ret);
	if (path[0] == '/' && read_first_line(path, line, first_line) && find_missing(first_line, s, depth + 1, ret))
		return true;
	if (is_named(argv[0], "env"))
		return find_missing(skip_env(argv), s, depth + 1, ret);
	script = find_script(argv);
	if (!script || strchr(script, '$') || !program_lacks_file(script, F_OK, s))
		return false;
	return name_missing(script, ret);
}

bool program_find_missing(const char *const *argv, const struct program_scope *s, char ret[RESOURCE_TEXT_SIZE])
{
	return find_missing(argv, s, 0, ret);
}
