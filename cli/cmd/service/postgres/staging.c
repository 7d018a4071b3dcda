/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cmd/service/postgres/staging.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "cli/supervisor/postgres/server/in_place.h"
#include "cli/supervisor/postgres/replication/kept_wal.h"
#include "cli/supervisor/postgres/server/obstacles.h"
#include "cli/supervisor/postgres/server/own_files.h"
#include "cli/supervisor/postgres/replication/rebuild.h"
#include "cli/supervisor/postgres/server/tree.h"
#include "cli/ui/progress.h"
#include "proto/base/text.h"

#define STAGING   "staging"
#define WAL_BYTES (UINT64_C(64) << 20) /* with a tenth of the data, the room for the WAL of the backup */
#define TEXT_SIZE 40

#define IN_PLACE_MARK "global:" /* begins PG_REBUILDING_FILE; earlier versions leave such a file alone */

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

/* Returns an empty path unless pg_wal is a symbolic link or a mount point. */
static struct pg_path find_separate_wal(const char *datadir)
{
	struct pg_path wal = pg_path_in(datadir, "pg_wal"), target;

	if (!pg_is_link(wal.text) && !pg_is_mount_point(wal.text))
		return (struct pg_path){0};
	return realpath(wal.text, target.text) ? target : (struct pg_path){0};
}

static bool can_rename(const char *dir)
{
	return !pg_is_mount_point(dir) && pg_may_access(pg_path_in(dir, "..").text, W_OK);
}

static bool check_space(struct pg_server *s, const char *dir, uint64_t bytes)
{
	char needed[32], available[32];
	struct statvfs fs;

	if (statvfs(dir, &fs))
		return pg_fail(s, "%s: %s", dir, strerror(errno));
	if ((uint64_t)fs.f_bavail * fs.f_frsize < bytes)
		return pg_fail(s, "not enough disk space for %s: the new copy needs %s, and %s are free", dir,
			progress_format_bytes(bytes, needed),
			progress_format_bytes((uint64_t)fs.f_bavail * fs.f_frsize, available));
	return true;
}

static const char *name_replaced(char to[TEXT_SIZE])
{
	(void)snprintf(to, TEXT_SIZE, "replaced-%" PRIu64, wall_to_unsigned_ms(cli_now()));
	return to;
}

static bool check_disks(struct pg_server *s, const char *wal, uint64_t bytes)
{
	return check_space(s, s->datadir, bytes + bytes / 10 + WAL_BYTES) &&
	       (!wal[0] || check_space(s, wal, WAL_BYTES));
}

bool staging_predict_space(struct pg_server *s, uint64_t bytes)
{
	return pg_has_file(s->statedir, STAGING) || pg_has_file(s->datadir, IN_PLACE_STAGING) ||
	       check_disks(s, find_separate_wal(s->datadir).text, bytes);
}

bool staging_init(struct staging *st, struct pg_server *s, uint64_t bytes)
{
	const char *wal = st->old_wal.text;
	char name[TEXT_SIZE];

	*st = (struct staging){s, .old_wal = find_separate_wal(s->datadir)};
	st->is_in_place = !can_rename(s->datadir) || (wal[0] && !can_rename(wal));
	st->data = st->is_in_place ? pg_path_in(s->datadir, IN_PLACE_STAGING) : pg_path_in(s->statedir, STAGING);
	if (wal[0])
		st->wal = st->is_in_place ? pg_path_in(wal, IN_PLACE_STAGING) : add_suffix(wal, "p2pos-" STAGING);
	/* An exchange that was not rolled back is final, and this run must not mistake it for its own. */
	if (!in_place_commit(s, name_replaced(name)))
		return false;
	pg_discard_kept_wal(s);
	return pg_remove_tree(s, st->data.text) && pg_remove_tree(s, st->wal.text) &&
	       check_disks(s, wal, bytes);
}

void staging_discard(const struct staging *st)
{
	(void)pg_remove_tree(st->server, st->data.text);
	(void)pg_remove_tree(st->server, st->wal.text);
	in_place_clean_up(st->server);
}

bool staging_configure(const struct staging *st, bool keeps_auto_conf)
{
	struct pg_server *s = st->server;

	return pg_copy_own_files(s, s->datadir, st->data.text, keeps_auto_conf ? NULL : "postgresql.auto.conf") &&
	       pg_write_file(s, st->data.text, "standby.signal", bytes_str(""));
}

bool staging_merge_settings(const struct staging *st)
{
	static const char name[] = "postgresql.auto.conf";
	struct pg_server *s = st->server;
	struct buf text = BUF_SECRET(0);
	bool ok;

	if (!pg_has_file(s->datadir, name))
		return true;
	ok = (!pg_has_file(st->data.text, name) || pg_read_file(s, st->data.text, name, &text)) &&
	     pg_read_file(s, s->datadir, name, &s->output);
	(void)buf_printf(&text, "\n%s", buf_cstr(&s->output));
	ok = ok && pg_write_file(s, st->data.text, name, buf_bytes(&text));
	buf_deinit(&text);
	return ok;
}

/* Identifies the copy in `dir` by the inode of a directory that moves with it. */
static const char *identify_copy(const char *dir, bool is_in_place, char to[TEXT_SIZE])
{
	struct stat st;

	if (stat(pg_path_in(dir, is_in_place ? "global" : ".").text, &st))
		st.st_ino = 0;
	(void)snprintf(to, TEXT_SIZE, "%s%" PRIu64, is_in_place ? IN_PLACE_MARK : "", (uint64_t)st.st_ino);
	return to;
}

/* PostgreSQL refuses the mode of a new file system. */
static bool copy_mode(struct pg_server *s, const char *from, const char *to)
{
	struct stat st;

	return (stat(from, &st) == 0 && chmod(to, st.st_mode & ACCESSPERMS) == 0) ||
	       pg_fail(s, "cannot set the mode of %s: %s", to, strerror(errno));
}

/* If the file exists already, the present copy is that of an unfinished rebuild, and a rollback must not admit it. */
bool staging_exchange(const struct staging *st)
{
	struct pg_server *s = st->server;
	char id[TEXT_SIZE], text[2 * TEXT_SIZE];

	(void)snprintf(text, sizeof(text), "%s%s", identify_copy(s->datadir, st->is_in_place, id),
		pg_has_file(s->statedir, PG_REBUILDING_FILE) ? " unfinished" : "");
	if (!pg_write_file(s, s->statedir, PG_REBUILDING_FILE, bytes_str(text)) || !pg_stop(s))
		return false;
	pg_remove_lost_found(s);
	if (st->is_in_place)
		return copy_mode(s, st->data.text, s->datadir) && in_place_exchange(s);
	return pg_move_path(s, st->data.text, s->datadir, RENAME_EXCHANGE);
}

static bool stop_new_copy(struct pg_server *s)
{
	if (!pg_has_file(s->datadir, "standby.signal"))
		return pg_fail(s, "the new copy was promoted during a rebuild; to keep it, delete %s/%s", s->statedir,
			PG_REBUILDING_FILE);
	return pg_stop(s);
}

bool staging_roll_back(struct pg_server *s)
{
	struct pg_path other = pg_path_in(s->statedir, STAGING);
	char id[TEXT_SIZE], text[2 * TEXT_SIZE];
	bool is_in_place;

	if (!pg_has_file(s->statedir, PG_REBUILDING_FILE))
		return true;
	if (!pg_read_file(s, s->statedir, PG_REBUILDING_FILE, &s->output))
		return false;
	(void)text_copy(text, sizeof(text), buf_bytes(&s->output));
	is_in_place = strncmp(text, IN_PLACE_MARK, strlen(IN_PLACE_MARK)) == 0;
	if (is_in_place) {
		if (in_place_is_exchanged(s) && !stop_new_copy(s))
			return false;
		if (!in_place_roll_back(s))
			return false;
	} else if (bytes_eq(bytes_of(text, strcspn(text, " ")), bytes_str(identify_copy(other.text, false, id)))) {
		if (!stop_new_copy(s) || !pg_move_path(s, other.text, s->datadir, RENAME_EXCHANGE))
			return false;
	}
	if (strcmp(text, identify_copy(s->datadir, is_in_place, id)) == 0)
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
		"rewinding", "rewound", "rewind-failed", "force", "wal-missing", PG_REBUILDING_FILE};
	struct pg_server *s = st->server;
	char name[TEXT_SIZE];

	(void)name_replaced(name);
	if (st->is_in_place) {
		st->replaced = pg_path_in(pg_path_in(s->datadir, IN_PLACE_DIR).text, name);
		if (!in_place_commit(s, name))
			return false;
		staging_discard(st);
	} else {
		st->replaced = pg_path_in(s->statedir, name);
		if (!pg_move_path(s, st->data.text, st->replaced.text, RENAME_NOREPLACE))
			return false;
	}
	for (size_t i = 0; i < sizeof(outdated) / sizeof(outdated[0]); i++)
		pg_remove_file(s->statedir, outdated[i]);
	return st->is_in_place || !st->wal.text[0] || rename_wal(st, name);
}

bool staging_delete_replaced(const struct staging *st)
{
	bool ok = pg_remove_tree(st->server, find_separate_wal(st->replaced.text).text) &&
		  pg_remove_tree(st->server, st->replaced.text);

	in_place_clean_up(st->server);
	return ok;
}

static int copy_and_sync(const char *const *argv)
{
	execl("/bin/sh", "sh", "-c", "cp -aLT \"$0\" \"$1\" && sync -f \"$1\"", argv[1], argv[2], NULL);
	return 127;
}

void staging_move_replaced_out(struct staging *st)
{
	struct pg_path target = pg_path_in(st->server->statedir, basename(st->replaced.text));
	const char *argv[] = {"cp", st->replaced.text, target.text, NULL};

	if (!pg_run(st->server, &(struct pg_program){argv, .function = copy_and_sync}))
		return;
	(void)staging_delete_replaced(st);
	st->replaced = target;
}
