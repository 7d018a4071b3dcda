/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cmd/service/postgres/new_disk.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/supervisor/postgres/server/in_place.h"
#include "cli/supervisor/postgres/server/own_files.h"
#include "cli/supervisor/postgres/replication/rebuild.h"
#include "cli/supervisor/postgres/server/tree.h"
#include "proto/base/number.h"

#define FIRST_USER_OID     16384
#define LARGE_OBJECTS_FILE "2613" /* pg_largeobject */

static bool is_expected(const char *name)
{
	static const char *const names[] = {".", "..", "conf.d", "pg_wal", PG_LOST_FOUND, IN_PLACE_TOP};

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		if (strcmp(name, names[i]) == 0)
			return true;
	return pg_is_own_file(name);
}

bool new_disk_is_empty(const char *datadir)
{
	DIR *list = opendir(datadir);
	bool is_empty = true;

	if (!list)
		return false;
	for (struct dirent *e; is_empty && (e = readdir(list));)
		is_empty = is_expected(e->d_name);
	closedir(list);
	return is_empty;
}

bool new_disk_check_files(struct pg_server *s)
{
	if (pg_has_file(s->datadir, "PG_VERSION"))
		return true;
	if (pg_has_file(s->statedir, PG_REBUILDING_FILE))
		return true;
	return new_disk_is_empty(s->datadir) ||
	       pg_fail(s, "%s is not a PostgreSQL data directory, and is not empty", s->datadir);
}

/* What cannot be read may be data. */
static bool may_be_user_data(const FTSENT *e)
{
	const char *name = e->fts_name;

	if (e->fts_info != FTS_F && e->fts_info != FTS_D && e->fts_info != FTS_DP)
		return true;
	if (strcmp(name, LARGE_OBJECTS_FILE) == 0)
		return e->fts_statp->st_size > 0;
	return number_first(name) >= FIRST_USER_OID;
}

/* The files of a table, a database and a tablespace are named after an OID. Unlike a query, this covers every database
 * and a stopped server. The OID counter would not do, because autovacuum advances it. */
static bool may_have_user_data(const char *datadir, const char *name)
{
	FTS *tree = pg_open_tree(pg_path_in(datadir, name).text);
	bool is_found = false;

	if (!tree)
		return true;
	for (FTSENT *e; !is_found && (e = fts_read(tree));)
		is_found = may_be_user_data(e);
	(void)fts_close(tree);
	return is_found;
}

bool new_disk_is_unused(struct pg_server *s)
{
	if (pg_has_file(s->datadir, "standby.signal"))
		return false;
	if (may_have_user_data(s->datadir, "base") || may_have_user_data(s->datadir, "pg_tblspc"))
		return false;
	if (pg_find_postmaster(s).accepts_connections)
		return true;
	/* After a crash, a table may exist only in the WAL. */
	return pg_read_control(s, "Database cluster state") && strcmp(buf_cstr(&s->output), "shut down") == 0;
}

static bool advise_directory(struct pg_server *s, const char *path, const char *user)
{
	return pg_fail(s,
		"%s is missing or has the wrong owner; once its disk is mounted, run: install -d -m 700 -o %s %s", path,
		user, pg_quote_path(path).text);
}

/* Another user may change the path at any time, so every check uses the descriptor. A user who can create
 * DATADIR.p2pos can also replace DATADIR, unless the parent is sticky. */
static bool change_owner(int fd)
{
	char handle[32], path[PATH_MAX], statedir[NAME_MAX + 16];
	struct stat parent, state;

	(void)snprintf(handle, sizeof(handle), "/proc/self/fd/%d", fd);
	if (!realpath(handle, path))
		return false;
	(void)snprintf(statedir, sizeof(statedir), "../%.255s.p2pos", basename(path));
	if (fstatat(fd, "..", &parent, 0) || fstatat(fd, statedir, &state, AT_SYMLINK_NOFOLLOW))
		return false;
	if (parent.st_mode & S_ISVTX)
		return false;
	if (!S_ISDIR(state.st_mode))
		return false;
	if (!new_disk_is_empty(handle))
		return false;
	return fchown(fd, state.st_uid, state.st_gid) == 0 && fchmod(fd, 0700) == 0;
}

bool new_disk_enter(struct pg_server *s, const char *datadir)
{
	int fd = open(datadir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	bool lacks_owner = fd < 0 && errno == ENOENT;
	struct stat st;

	if (fd >= 0) {
		if (fstat(fd, &st) == 0 && st.st_uid == 0 && new_disk_is_empty(datadir))
			lacks_owner = !change_owner(fd);
		close(fd);
	}
	if (pg_server_enter(s, datadir))
		return true;
	return lacks_owner && advise_directory(s, datadir, "postgres");
}

/* The owner chooses the target of the link, so root does not act on it. */
bool new_disk_prepare_wal(struct pg_server *s)
{
	struct pg_path wal = pg_path_in(s->datadir, "pg_wal"), target = {0};

	if (readlink(wal.text, target.text, sizeof(target.text) - 1) > 0) {
		wal = target.text[0] == '/' ? target : pg_path_in(s->datadir, target.text);
		(void)pg_create_directory(s, wal.text);
	} else if (!pg_has_file(s->datadir, "pg_wal")) {
		return true;
	}
	return pg_may_access(wal.text, R_OK | W_OK | X_OK) || advise_directory(s, wal.text, s->user);
}
