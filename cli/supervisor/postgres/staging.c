/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/staging.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "cli/supervisor/postgres/monitor.h"
#include "cli/supervisor/postgres/own_files.h"
#include "cli/supervisor/postgres/rebuild.h"
#include "cli/supervisor/postgres/tree.h"
#include "cli/ui/progress.h"

#define STAGING   "staging"
#define WAL_BYTES (UINT64_C(64) << 20) /* with a tenth of the data, the room for the WAL of the backup */

static struct pg_path add_suffix(const char *path, const char *suffix)
{
	struct pg_path longer;

	(void)snprintf(longer.text, sizeof(longer.text), "%.4000s.%.64s", path, suffix);
	return longer;
}

uint64_t staging_measure(const struct staging *st)
{
	FTS *tree = pg_open_tree(pg_path_in(st->data.text, "base").text);
	uint64_t bytes = 0;

	for (FTSENT *e; tree && (e = fts_read(tree));)
		if (e->fts_info == FTS_F)
			bytes += (uint64_t)e->fts_statp->st_size;
	if (tree)
		(void)fts_close(tree);
	return bytes;
}

/* Returns an empty path unless pg_wal is a symbolic link. */
static struct pg_path find_linked_wal(const char *datadir)
{
	struct pg_path link = pg_path_in(datadir, "pg_wal"), target;
	struct stat st;

	if (lstat(link.text, &st) || !S_ISLNK(st.st_mode) || !realpath(link.text, target.text))
		return (struct pg_path){0};
	return target;
}

static bool check_place(struct pg_server *s, const char *dir, uint64_t bytes)
{
	struct pg_path parent = pg_path_in(dir, "..");
	char needed[32], available[32];
	struct stat inner, outer;
	struct statvfs fs;

	if (stat(dir, &inner) || stat(parent.text, &outer) || statvfs(dir, &fs))
		return pg_fail(s, "%s: %s", dir, strerror(errno));
	if (inner.st_dev != outer.st_dev)
		return pg_fail(
			s, "%s is a mount point, so it cannot be replaced; move its files into a subdirectory", dir);
	if (faccessat(AT_FDCWD, parent.text, W_OK, AT_EACCESS))
		return pg_fail(
			s, "%s cannot be replaced, because %s may not write to its parent directory", dir, s->user);
	if ((uint64_t)fs.f_bavail * fs.f_frsize < bytes)
		return pg_fail(s, "not enough disk space beside %s: the new copy needs %s, and %s are free", dir,
			progress_format_bytes(bytes, needed),
			progress_format_bytes((uint64_t)fs.f_bavail * fs.f_frsize, available));
	return true;
}

bool staging_init(struct staging *st, struct pg_server *s, uint64_t bytes)
{
	*st = (struct staging){s, pg_path_in(s->statedir, STAGING), .old_wal = find_linked_wal(s->datadir)};
	if (st->old_wal.text[0])
		st->wal = add_suffix(st->old_wal.text, "p2pos-" STAGING);
	return pg_remove_tree(s, st->data.text) && pg_remove_tree(s, st->wal.text) &&
	       check_place(s, s->datadir, bytes + bytes / 10 + WAL_BYTES) &&
	       (!pg_has_file(s->datadir, "pg_wal") || check_place(s, pg_path_in(s->datadir, "pg_wal").text, WAL_BYTES));
}

void staging_discard(const struct staging *st)
{
	(void)pg_remove_tree(st->server, st->data.text);
	(void)pg_remove_tree(st->server, st->wal.text);
}

bool staging_configure(const struct staging *st, bool keeps_auto_conf)
{
	struct pg_server *s = st->server;

	return pg_copy_own_files(s, s->datadir, st->data.text, keeps_auto_conf ? NULL : "postgresql.auto.conf") &&
	       pg_write_file(s, st->data.text, "standby.signal", bytes_str(""));
}

/* Empty if there is no such file. */
static const char *print_inode(const char *path, char to[24])
{
	struct stat st;

	to[0] = '\0';
	if (stat(path, &st) == 0)
		(void)snprintf(to, 24, "%" PRIu64, (uint64_t)st.st_ino);
	return to;
}

/* If the file exists already, the present copy is that of an unfinished rebuild, and a rollback must not admit it. */
bool staging_exchange(const struct staging *st)
{
	struct pg_server *s = st->server;
	char inode[24], text[40];

	(void)snprintf(text, sizeof(text), "%s%s", print_inode(s->datadir, inode),
		pg_has_file(s->statedir, PG_REBUILDING_FILE) ? " unfinished" : "");
	return pg_write_file(s, s->statedir, PG_REBUILDING_FILE, bytes_str(text)) && pg_stop(s) &&
	       pg_move_path(s, st->data.text, s->datadir, RENAME_EXCHANGE);
}

bool staging_roll_back(struct pg_server *s)
{
	struct pg_path other = pg_path_in(s->statedir, STAGING);
	char inode[24], text[40];

	if (!pg_has_file(s->statedir, PG_REBUILDING_FILE))
		return true;
	if (!pg_read_file(s, s->statedir, PG_REBUILDING_FILE, &s->output))
		return false;
	(void)snprintf(text, sizeof(text), "%.39s", buf_cstr(&s->output));
	if (bytes_eq(bytes_of(text, strcspn(text, " ")), bytes_str(print_inode(other.text, inode)))) {
		if (!pg_has_file(s->datadir, "standby.signal"))
			return pg_fail(s, "the new copy was promoted during a rebuild; to keep it, delete %s/%s",
				s->statedir, PG_REBUILDING_FILE);
		if (!pg_stop(s) || !pg_move_path(s, other.text, s->datadir, RENAME_EXCHANGE))
			return false;
	}
	if (strcmp(text, print_inode(s->datadir, inode)) == 0)
		pg_remove_file(s->statedir, PG_REBUILDING_FILE);
	return true;
}

/* Gives the new WAL directory the name of the old one. The server runs, so pg_wal must lead to it at every moment: it
 * is exchanged with a link to its new name. */
static bool rename_wal(const struct staging *st, const char *suffix)
{
	const char *name = st->old_wal.text;
	struct pg_path replaced = add_suffix(name, suffix);
	struct pg_server *s = st->server;

	return pg_move_path(s, name, replaced.text, RENAME_NOREPLACE) &&
	       pg_set_link(s, pg_path_in(st->replaced.text, "pg_wal").text, replaced.text) &&
	       pg_set_link(s, name, name) && pg_move_path(s, st->wal.text, name, RENAME_EXCHANGE) &&
	       pg_set_link(s, pg_path_in(s->datadir, "pg_wal").text, name) && pg_remove_tree(s, st->wal.text);
}

bool staging_commit(struct staging *st)
{
	static const char *const outdated[] = {
		"rewinding", "rewound", "rewind-failed", "force", PG_WAL_MISSING_FILE, PG_REBUILDING_FILE};
	struct pg_server *s = st->server;
	char name[40];

	(void)snprintf(name, sizeof(name), "replaced-%" PRIu64, wall_to_unsigned_ms(cli_now()));
	st->replaced = pg_path_in(s->statedir, name);
	if (!pg_move_path(s, st->data.text, st->replaced.text, RENAME_NOREPLACE))
		return false;
	for (size_t i = 0; i < sizeof(outdated) / sizeof(outdated[0]); i++)
		pg_remove_file(s->statedir, outdated[i]);
	return !st->wal.text[0] || rename_wal(st, name);
}

bool staging_delete_replaced(const struct staging *st)
{
	return pg_remove_tree(st->server, find_linked_wal(st->replaced.text).text) &&
	       pg_remove_tree(st->server, st->replaced.text);
}
