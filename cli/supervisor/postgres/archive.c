/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/archive.h"

#include <dirent.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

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
