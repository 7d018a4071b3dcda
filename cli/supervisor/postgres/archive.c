/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/archive.h"

#include <dirent.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "proto/service/postgres/machine.h"

#define GAP_MAX    16 /* more timelines are not looked up, because that delays the promotion */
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

/* ---- timelines ---- */

static void expand_command(struct buf *out, const char *command, uint32_t timeline)
{
	for (const char *p = command; *p; p++) {
		if (p[0] != '%' || !p[1] || !strchr("fpr%", p[1]))
			(void)buf_put_u8(out, (uint8_t)*p);
		else if (*++p == 'f')
			(void)buf_printf(out, "%08" PRIX32 ".history", timeline);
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

bool pg_archive_find_timeline(struct pg_server *s, const char *restore_command, uint32_t timeline, bool *ret_exists)
{
	struct buf command = BUF_SECRET(0);
	bool ok;

	expand_command(&command, restore_command, timeline);
	pg_remove_file(s->datadir, PROBE_FILE);
	ok = pg_run_job(s, &(struct pg_job){"restore_command", restore_file, buf_cstr(&command), PG_ARCHIVE_MS, false});
	*ret_exists = ok && pg_has_file(s->datadir, PROBE_FILE);
	pg_remove_file(s->datadir, PROBE_FILE);
	buf_deinit(&command);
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
