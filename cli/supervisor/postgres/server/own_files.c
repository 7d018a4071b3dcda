/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/server/own_files.h"

#include <dirent.h>
#include <errno.h>
#include <fts.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/supervisor/postgres/server/in_place.h"
#include "cli/supervisor/postgres/server/obstacles.h"
#include "cli/supervisor/postgres/server/tree.h"

#define SAVED_DIR "own-files"

bool pg_is_own_file(const char *name)
{
	const char *dot = strrchr(name, '.');

	return dot && (strcmp(dot, ".conf") == 0 || strcmp(dot, ".crt") == 0 || strcmp(dot, ".key") == 0);
}

/* pg_wal is one, and so is PG_15_202209061 in a tablespace. pg_hba.d is not. */
static bool is_data(const char *dir)
{
	return strcmp(dir, "base") == 0 || strcmp(dir, "global") == 0 || strcmp(dir, IN_PLACE_TOP) == 0 ||
	       (strncasecmp(dir, "pg_", strlen("pg_")) == 0 && !strchr(dir, '.'));
}

/* Removes the configuration files of `dir`, except for those that `kept` has too, unless that is NULL. */
static void remove_files(const char *dir, const char *kept)
{
	DIR *list = opendir(dir);
	struct stat st;

	for (struct dirent *e; list && (e = readdir(list));)
		if (pg_is_own_file(e->d_name) && (!kept || lstat(pg_path_in(kept, e->d_name).text, &st)))
			pg_remove_file(dir, e->d_name);
	if (list)
		closedir(list);
}

static bool copy_file(struct pg_server *s, const char *from, const char *to, const char *name)
{
	struct pg_path source = pg_path_in(from, name), target = {0};
	struct stat st;

	if (readlink(source.text, target.text, sizeof(target.text) - 1) > 0)
		return pg_set_link(s, pg_path_in(to, name).text, target.text);
	if (!pg_read_file(s, from, name, &s->output) || !pg_write_file(s, to, name, buf_bytes(&s->output)))
		return false;
	/* PostgreSQL accepts a key that the group may read only if it belongs to root. */
	if (stat(source.text, &st) || st.st_uid != s->uid)
		return true;
	if (st.st_gid != s->gid) /* the copy has another group */
		st.st_mode &= ~(mode_t)S_IRWXG;
	return chmod(pg_path_in(to, name).text, st.st_mode & ACCESSPERMS) == 0 ||
	       pg_fail(s, "cannot set the mode of %s/%s: %s", to, name, strerror(errno));
}

static bool copy_files(struct pg_server *s, const char *from, const char *to, const char *skipped)
{
	DIR *list = opendir(from);
	bool ok = list || pg_fail(s, "cannot list %s", from);

	for (struct dirent *e; list && ok && (e = readdir(list));)
		if (pg_is_own_file(e->d_name) && e->d_type != DT_DIR && (!skipped || strcmp(e->d_name, skipped) != 0))
			ok = copy_file(s, from, to, e->d_name);
	if (list)
		closedir(list);
	return ok;
}

bool pg_copy_own_files(struct pg_server *s, const char *from, const char *to, const char *skipped)
{
	FTS *tree = pg_open_tree(from);
	bool ok = copy_files(s, from, to, skipped);

	for (FTSENT *e; tree && ok && (e = fts_read(tree));) {
		struct pg_path dir;

		if (e->fts_info != FTS_D || e->fts_level == FTS_ROOTLEVEL)
			continue;
		/* lost+found belongs to root. */
		if (is_data(e->fts_name) || eaccess(e->fts_path, R_OK | X_OK)) {
			(void)fts_set(tree, e, FTS_SKIP);
			continue;
		}
		dir = pg_path_in(to, e->fts_path + strlen(from) + 1);
		ok = pg_create_directory(s, dir.text) && copy_files(s, e->fts_path, dir.text, NULL);
		remove_files(dir.text, e->fts_path);
	}
	if (tree)
		(void)fts_close(tree);
	return ok;
}

bool pg_save_own_files(struct pg_server *s)
{
	struct pg_path saved = pg_path_in(s->statedir, SAVED_DIR);

	return pg_discard_own_files(s) && pg_create_directory(s, saved.text) &&
	       pg_copy_own_files(s, s->datadir, saved.text, NULL) && pg_clear_obstacles(s);
}

/* An earlier version may have begun the rewind. It saved the files at the top of DATADIR.p2pos. */
bool pg_restore_own_files(struct pg_server *s)
{
	if (!pg_has_file(s->statedir, SAVED_DIR))
		return copy_files(s, s->statedir, s->datadir, NULL);
	return pg_copy_own_files(s, pg_path_in(s->statedir, SAVED_DIR).text, s->datadir, NULL);
}

bool pg_discard_own_files(struct pg_server *s)
{
	remove_files(s->statedir, NULL);
	return pg_remove_tree(s, pg_path_in(s->statedir, SAVED_DIR).text);
}
