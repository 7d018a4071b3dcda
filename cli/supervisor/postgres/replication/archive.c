/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/replication/archive.h"

#include <dirent.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/supervisor/postgres/server/tree.h"
#include "proto/service/postgres/machine.h"

#define GAP_MAX    16 /* more timelines are not looked up, because that delays the promotion */
#define SEGMENT_MS 60000 /* a segment that takes longer to restore counts as missing */
#define PROBE_FILE "pg_wal/pgsql_tmp.p2pos-history"
#define STATUS_DIR "pg_wal/archive_status"
#define OFFER_FILE "unarchived"
#define DIGITS     (PG_SEGMENT_SIZE - 1)

static bool is_status(const char *name, const char *suffix)
{
	return strspn(name, "0123456789ABCDEF") == DIGITS && strcmp(name + DIGITS, suffix) == 0;
}

void pg_archive_find_backlog(struct pg_server *s, char ret[PG_SEGMENT_SIZE])
{
	DIR *dir = opendir(pg_path_in(s->datadir, STATUS_DIR).text);

	memset(ret, 0, PG_SEGMENT_SIZE);
	if (!dir)
		return;
	for (const struct dirent *e; (e = readdir(dir));)
		if (is_status(e->d_name, ".ready") && (!ret[0] || strncmp(e->d_name, ret, DIGITS) < 0))
			memcpy(ret, e->d_name, DIGITS);
	(void)closedir(dir);
	/* With "always", this copy goes on archiving as a standby. */
	if (ret[0] && pg_read_setting(s, "archive_mode") && strcmp(buf_cstr(&s->output), "on") != 0)
		ret[0] = '\0';
}

static void rename_statuses(const struct pg_server *s, const char *first, const char *from, const char *to)
{
	DIR *dir = opendir(pg_path_in(s->datadir, STATUS_DIR).text);
	char name[PG_SEGMENT_SIZE + 8];

	if (!dir)
		return;
	for (const struct dirent *e; (e = readdir(dir));) {
		if (!is_status(e->d_name, from) || strncmp(e->d_name, first, DIGITS) < 0)
			continue;
		(void)snprintf(name, sizeof(name), "%.*s%s", DIGITS, e->d_name, to);
		(void)renameat(dirfd(dir), e->d_name, dirfd(dir), name);
	}
	(void)fsync(dirfd(dir));
	(void)closedir(dir);
}

void pg_archive_offer_backlog(struct pg_server *s, const char *first)
{
	(void)pg_write_file(s, s->statedir, OFFER_FILE, bytes_str(first));
}

void pg_archive_drop_backlog(struct pg_server *s)
{
	if (pg_has_file(s->statedir, OFFER_FILE) && pg_read_file(s, s->statedir, OFFER_FILE, &s->output))
		rename_statuses(s, buf_cstr(&s->output), ".ready", ".done");
	pg_remove_file(s->statedir, OFFER_FILE);
}

bool pg_archive_take_backlog(const struct pg_server *s, const char *first)
{
	pg_remove_file(s->statedir, OFFER_FILE);
	rename_statuses(s, first, ".done", ".ready");
	return pg_has_file(pg_path_in(s->datadir, "pg_wal").text, first);
}

void pg_archive_mark_done(const struct pg_server *s, const char *segment)
{
	char name[sizeof(STATUS_DIR) + PG_SEGMENT_SIZE + 8];

	(void)snprintf(name, sizeof(name), STATUS_DIR "/%.*s.done", DIGITS, segment);
	(void)mknod(pg_path_in(s->datadir, name).text, S_IFREG | 0600, 0);
}

/* ---- reading the archive ---- */

static void expand_command(struct buf *out, const char *command, const char *file)
{
	for (const char *p = command; *p; p++) {
		if (p[0] != '%' || !p[1] || !strchr("fpr%", p[1]))
			(void)buf_put_u8(out, (uint8_t)*p);
		else if (*++p == 'f')
			(void)buf_put_str(out, file);
		else if (*p == 'p')
			(void)buf_put_str(out, PROBE_FILE);
		else if (*p == 'r') /* the oldest segment to keep, so this keeps all */
			(void)buf_printf(out, "%0*d", DIGITS, 0);
		else
			(void)buf_put_u8(out, '%');
	}
}

static int exec_in_datadir(const char *const *argv)
{
	if (chdir(argv[1]) == 0)
		execl("/bin/sh", "sh", "-c", argv[2], (char *)NULL);
	return 127;
}

/* As in PostgreSQL, a failure means that the archive lacks the file. */
static bool restore_file(struct pg_server *s, const void *command)
{
	const char *argv[] = {"restore_command", s->datadir, command, NULL};

	if (!pg_run(s, &(struct pg_program){argv, .variables = pg_read_environment(s), .function = exec_in_datadir}))
		pg_remove_file(s->datadir, PROBE_FILE);
	return true;
}

static bool run_restore(struct pg_server *s, const char *restore_command, const char *file, int64_t timeout_ms)
{
	struct buf command = BUF_SECRET(0);
	bool ok;

	expand_command(&command, restore_command, file);
	pg_remove_file(s->datadir, PROBE_FILE);
	ok = pg_run_job(s, &(struct pg_job){"restore_command", restore_file, buf_cstr(&command), timeout_ms, false});
	buf_deinit(&command);
	return ok;
}

bool pg_archive_fetch_segment(struct pg_server *s, const char *restore_command, const char *segment)
{
	struct pg_path fetched = pg_path_in(s->datadir, PROBE_FILE), wal = pg_path_in(s->datadir, "pg_wal");
	struct stat st;
	bool ok = run_restore(s, restore_command, segment, SEGMENT_MS) && stat(fetched.text, &st) == 0 &&
		  (uint64_t)st.st_size == pg_measure_segment(s) &&
		  pg_move_path(s, fetched.text, pg_path_in(wal.text, segment).text, RENAME_NOREPLACE);

	if (ok)
		pg_archive_mark_done(s, segment);
	pg_remove_file(s->datadir, PROBE_FILE);
	return ok;
}

bool pg_archive_find_timeline(struct pg_server *s, const char *restore_command, uint32_t timeline, bool *ret_exists)
{
	char file[32];
	bool ok;

	(void)snprintf(file, sizeof(file), "%08" PRIX32 ".history", timeline);
	ok = run_restore(s, restore_command, file, PG_ARCHIVE_MS);
	*ret_exists = ok && pg_has_file(s->datadir, PROBE_FILE);
	pg_remove_file(s->datadir, PROBE_FILE);
	return ok;
}

/* Other contents under an existing name would stop the archiver. The parent's file shows that the archive answers. */
bool pg_archive_fill_gap(struct pg_server *s, const char *restore_command, const struct pg_record *r)
{
	bool exists;

	if (r->timeline == r->parent + 1)
		return true;
	if (pg_read_reloadable(s, "archive_mode") && strcmp(buf_cstr(&s->output), "off") == 0)
		return true;
	if (!restore_command[0] || r->timeline - r->parent - 1 > GAP_MAX)
		return false;
	for (uint32_t timeline = r->parent + 1; timeline < r->timeline; timeline++) {
		char name[32];

		if (!pg_archive_find_timeline(s, restore_command, timeline, &exists))
			return false;
		if (exists)
			continue;
		if (!pg_archive_find_timeline(s, restore_command, r->parent, &exists) || !exists)
			return false;
		(void)snprintf(name, sizeof(name), "%08" PRIX32 ".history.ready", timeline);
		if (!pg_write_file(s, pg_path_in(s->datadir, STATUS_DIR).text, name, bytes_str("")))
			return false;
	}
	return true;
}
