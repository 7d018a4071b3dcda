/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/server/obstacles.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/supervisor/postgres/server/in_place.h"
#include "cli/supervisor/postgres/server/tree.h"

static bool is_followed(const FTSENT *link)
{
	if (link->fts_level == 1)
		return strcmp(link->fts_name, "pg_wal") == 0;
	return link->fts_level == 2 && strcmp(link->fts_parent->fts_name, "pg_tblspc") == 0;
}

/* A running server deletes files at any time. */
static bool is_denied(const FTSENT *e, int mode)
{
	return !pg_may_access(e->fts_path, e->fts_info == FTS_D ? mode | X_OK : mode) && errno != ENOENT;
}

bool pg_find_obstacles(
	struct pg_server *s, bool (*visit)(void *arg, const FTSENT *e, enum pg_obstacle kind), void *arg)
{
	FTS *tree = fts_open((char *[]){s->datadir, NULL}, FTS_PHYSICAL | FTS_NOCHDIR, NULL);
	bool ok = true;

	for (FTSENT *e; tree && ok && (e = fts_read(tree));) {
		if (e->fts_info == FTS_SL && is_followed(e))
			(void)fts_set(tree, e, FTS_FOLLOW);
		else if (e->fts_info == FTS_SL)
			ok = visit(arg, e, PG_OBSTACLE_LINK);
		else if (e->fts_info != FTS_F && e->fts_info != FTS_D)
			continue;
		else if (strcmp(e->fts_name, IN_PLACE_TOP) == 0)
			(void)fts_set(tree, e, FTS_SKIP);
		else if (is_denied(e, R_OK | W_OK))
			ok = visit(arg, e, is_denied(e, R_OK) ? PG_OBSTACLE_UNREADABLE : PG_OBSTACLE_READ_ONLY);
		if (e->fts_info == FTS_D && is_denied(e, R_OK | W_OK))
			(void)fts_set(tree, e, FTS_SKIP);
	}
	if (tree)
		(void)fts_close(tree);
	return ok;
}

static bool clear_obstacle(void *arg, const FTSENT *e, enum pg_obstacle kind)
{
	mode_t needed = e->fts_info == FTS_D ? S_IRWXU : S_IRUSR | S_IWUSR;
	struct pg_server *s = arg;
	struct pg_path dir;

	if (kind == PG_OBSTACLE_LINK) /* the dry run fails if it matters */
		return true;
	if (chmod(e->fts_path, (e->fts_statp->st_mode & ALLPERMS) | needed) == 0)
		return true;
	if (e->fts_info == FTS_D)
		return rmdir(e->fts_path) == 0 || pg_fail(s, "pg_rewind may not write to %s", e->fts_path);
	/* A file of another user is replaced by a copy. If that fails, pg_rewind can still delete it. */
	(void)snprintf(dir.text, sizeof(dir.text), "%.*s", (int)(e->fts_pathlen - e->fts_namelen), e->fts_path);
	if (pg_read_file(s, dir.text, e->fts_name, &s->output))
		return pg_write_file(s, dir.text, e->fts_name, buf_bytes(&s->output));
	return true;
}

static bool is_rebuild_running(const struct pg_server *s)
{
	int fd = open(pg_path_in(s->statedir, "rebuild").text, O_RDONLY | O_CLOEXEC);
	bool is_locked = fd >= 0 && flock(fd, LOCK_SH | LOCK_NB) != 0;

	if (fd >= 0)
		close(fd);
	return is_locked;
}

bool pg_clear_obstacles(struct pg_server *s)
{
	/* pg_rewind would delete files of a backup in IN_PLACE_DIR, and pg_basebackup would not notice. A rebuild that
	 * starts later waits for the lock. */
	if (is_rebuild_running(s))
		return pg_fail(s, "this copy is being rebuilt");
	if (in_place_has_replaced(s))
		return pg_fail(s, "pg_rewind would delete the old data in %s/" IN_PLACE_TOP, s->datadir);
	return pg_find_obstacles(s, clear_obstacle, s);
}

void pg_remove_lost_found(const struct pg_server *s)
{
	(void)rmdir(pg_path_in(s->datadir, PG_LOST_FOUND).text);
	(void)rmdir(pg_path_in(s->datadir, "pg_wal/" PG_LOST_FOUND).text);
}
