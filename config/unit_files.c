/* SPDX-License-Identifier: Apache-2.0 */
#include "config/unit_files.h"

#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config/file.h"

#define FILE_BYTES_MAX 65536 /* of a unit with its drop-ins; further files are left out */
#define DEPTH_MAX      3    /* units from an enabled one to the one in question; a longer chain counts as not enabled */
#define READS_MAX      1024 /* units in one search; beyond, it counts as enabled */
#define BLANKS         " \t\r"

/* In the order of their precedence. */
static const char *const unit_dirs[] = {"/etc/systemd/system", "/run/systemd/system", "/usr/local/lib/systemd/system",
	"/usr/lib/systemd/system", "/lib/systemd/system"};
#define UNIT_DIR_COUNT (sizeof(unit_dirs) / sizeof(unit_dirs[0]))

/* ---- unit files ---- */

static bool find_unit(const char *root, const char *name, char ret_path[PATH_MAX])
{
	const char *at = strchr(name, '@'), *type = strrchr(name, '.');
	char template[NAME_MAX + 1];
	struct stat st;

	for (size_t i = 0; i < UNIT_DIR_COUNT; i++) {
		(void)snprintf(ret_path, PATH_MAX, "%s%s/%s", root, unit_dirs[i], name);
		if (lstat(ret_path, &st) == 0)
			return true;
	}
	if (!at || !type || type <= at + 1)
		return false;
	(void)snprintf(template, sizeof(template), "%.*s%s", (int)(at + 1 - name), name, type);
	return find_unit(root, template, ret_path);
}

/* Appends the unit file and then its drop-ins, those of the administrator last. */
static void read_unit(const char *root, const char *name, struct buf *out)
{
	char path[PATH_MAX];
	glob_t found;

	if (find_unit(root, name, path))
		(void)file_read(path, out, NULL);
	for (size_t i = UNIT_DIR_COUNT; i-- > 0;) {
		(void)snprintf(path, sizeof(path), "%s%s/%s.d/*.conf", root, unit_dirs[i], name);
		if (glob(path, GLOB_NOESCAPE, NULL, &found) != 0)
			continue;
		for (size_t k = 0; k < found.gl_pathc; k++)
			if (buf_put_u8(out, '\n') == 0)
				(void)file_read(found.gl_pathv[k], out, NULL);
		globfree(&found);
	}
	for (size_t i = 0; i + 1 < out->len; i++)
		if (out->data[i] == '\\' && out->data[i + 1] == '\n')
			out->data[i] = out->data[i + 1] = ' ';
}

/* Returns NULL if the line sets another key. */
static char *find_value(char *line, const char *key)
{
	line += strspn(line, BLANKS);
	if (strncmp(line, key, strlen(key)) != 0)
		return NULL;
	line += strlen(key);
	line += strspn(line, BLANKS);
	return *line == '=' ? line + 1 : NULL;
}

/* ---- the program ---- */

static bool is_executable(const char *path)
{
	struct stat st;

	/* access(X_OK) would fail for a program outside of ExecPaths=. */
	if (stat(path, &st) != 0 || !S_ISREG(st.st_mode) || st.st_size == 0)
		return false;
	return (st.st_mode & S_IXOTH) || ((st.st_mode & (S_IXUSR | S_IXGRP)) && access(path, R_OK) == 0);
}

/* The unit names it. The running program may be another one, as after an update. */
bool unit_files_check_program(const char *root, const char *unit, char ret_missing[UNIT_FILES_PROGRAM_SIZE])
{
	struct buf text = BUF_WITH_MAX(FILE_BYTES_MAX);
	char *program = NULL, *rest, *value;
	bool is_sound;

	read_unit(root, unit, &text);
	rest = (char *)buf_cstr(&text);
	for (char *line; text.len > 0 && (line = strsep(&rest, "\n"));)
		if ((value = find_value(line, "ExecStart")))
			program = value + strspn(value, BLANKS "@-:+!");
	if (program)
		program[strcspn(program, BLANKS)] = '\0';
	/* Only systemd can resolve a bare name, quotes and specifiers. */
	is_sound = !program || program[0] != '/' || strpbrk(program, "%\\") || is_executable(program);
	if (!is_sound)
		(void)snprintf(ret_missing, UNIT_FILES_PROGRAM_SIZE, "%s", program);
	buf_deinit(&text);
	return is_sound;
}

/* ---- the boot ---- */

struct search {
	const char *root, *unit;
	unsigned reads;
};

static bool pulls_in_unit(struct search *s, const char *name, unsigned depth)
{
	static const char *const keys[] = {"Wants", "Requires", "BindsTo", "Upholds"};
	struct buf text = BUF_WITH_MAX(FILE_BYTES_MAX);
	bool is_found = false;
	char *rest;

	if (strcmp(name, s->unit) == 0)
		return true;
	if (depth == DEPTH_MAX || !name[0])
		return false;
	if (++s->reads > READS_MAX)
		return true;
	read_unit(s->root, name, &text);
	rest = (char *)buf_cstr(&text);
	for (char *line; !is_found && text.len > 0 && (line = strsep(&rest, "\n"));)
		for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++)
			for (char *names = find_value(line, keys[i]); !is_found && names;)
				is_found = pulls_in_unit(s, strsep(&names, BLANKS), depth + 1);
	buf_deinit(&text);
	return is_found;
}

/* `names` is a pattern for the links that `systemctl enable` makes. */
static bool search_links(struct search *s, const char *dir, const char *names)
{
	char pattern[PATH_MAX];
	bool is_found = false;
	glob_t found;

	(void)snprintf(pattern, sizeof(pattern), "%s%s/*.{wants,requires,upholds}/%s", s->root, dir, names);
	if (glob(pattern, GLOB_BRACE | GLOB_NOSORT, NULL, &found) != 0)
		return false;
	for (size_t i = 0; i < found.gl_pathc && !is_found; i++)
		is_found = pulls_in_unit(s, strrchr(found.gl_pathv[i], '/') + 1, 0);
	globfree(&found);
	return is_found;
}

/* Links in /run/systemd/system do not outlast a reboot, but generators make theirs again. */
static bool starts_at_boot(const char *root, const char *unit)
{
	struct search s = {.root = root, .unit = unit};
	char path[PATH_MAX];
	struct stat st;

	(void)snprintf(path, sizeof(path), "%s%s/multi-user.target.wants/%s", root, unit_dirs[0], unit);
	if (lstat(path, &st) == 0)
		return true;
	if (search_links(
		    &s, "{/etc/systemd/system,{/usr/local,/usr,}/lib/systemd/system,/run/systemd/generator*}", unit))
		return true;
	return pulls_in_unit(&s, "multi-user.target", 0) || search_links(&s, unit_dirs[0], "*");
}

enum unit_file_state unit_files_read_state(const char *root, const char *unit)
{
	char path[PATH_MAX];
	struct stat st;

	if (!find_unit(root, unit, path))
		return UNIT_FILE_MISSING;
	if (stat(path, &st) == 0 && st.st_size == 0) /* a link to /dev/null, or an empty file */
		return strstr(path, unit_dirs[1]) ? UNIT_FILE_MASKED_RUNTIME : UNIT_FILE_MASKED;
	return starts_at_boot(root, unit) ? UNIT_FILE_ENABLED : UNIT_FILE_DISABLED;
}
