/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/server/in_place.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/supervisor/postgres/server/tree.h"

#define LEAVING IN_PLACE_DIR "/leaving"
#define OLD     IN_PLACE_DIR "/old"
#define TOP     "."

static bool is_separate_wal(const char *datadir)
{
	struct pg_path wal = pg_path_in(datadir, "pg_wal");

	return pg_is_link(wal.text) || pg_is_mount_point(wal.text);
}

static bool must_stay(const char *dir, const char *name)
{
	static const char *const names[] = {".", "..", PG_LOST_FOUND, IN_PLACE_TOP};

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		if (strcmp(name, names[i]) == 0)
			return true;
	return strcmp(name, "pg_wal") == 0 && is_separate_wal(dir);
}

static bool move_entry(struct pg_server *s, const char *from, const char *to, const char *name)
{
	return pg_move_path(s, pg_path_in(from, name).text, pg_path_in(to, name).text, RENAME_NOREPLACE);
}

static bool move_global(struct pg_server *s, const char *from, const char *to)
{
	return !pg_has_file(from, "global") || move_entry(s, from, to, "global");
}

/* `from` and `to` are relative to `dir`, and one of them is TOP. */
static bool move_entries(struct pg_server *s, const char *dir, const char *from, const char *to)
{
	struct pg_path source = pg_path_in(dir, from), target = pg_path_in(dir, to);
	struct dirent **entries;
	bool ok = true;
	int count;

	if (strcmp(from, TOP) == 0 && !move_global(s, source.text, target.text))
		return false;
	count = scandir(source.text, &entries, NULL, NULL);
	if (count < 0)
		return pg_fail(s, "cannot list %s: %s", source.text, strerror(errno));
	for (int i = 0; i < count; i++) {
		const char *name = entries[i]->d_name;

		if (ok && strcmp(name, "global") != 0 && !must_stay(source.text, name))
			ok = move_entry(s, source.text, target.text, name);
		free(entries[i]);
	}
	free(entries);
	return ok && move_global(s, source.text, target.text);
}

static bool rename_in(struct pg_server *s, const char *dir, const char *from, const char *to)
{
	return pg_move_path(s, pg_path_in(dir, from).text, pg_path_in(dir, to).text, RENAME_NOREPLACE);
}

static bool move_old_out(struct pg_server *s, const char *dir)
{
	return pg_create_directory(s, pg_path_in(dir, LEAVING).text) && move_entries(s, dir, TOP, LEAVING) &&
	       rename_in(s, dir, LEAVING, OLD);
}

static bool move_new_out(struct pg_server *s, const char *dir)
{
	return !pg_has_file(dir, OLD) || move_entries(s, dir, TOP, IN_PLACE_STAGING);
}

static bool move_old_in(struct pg_server *s, const char *dir)
{
	if (pg_has_file(dir, OLD) && !rename_in(s, dir, OLD, LEAVING))
		return false;
	if (!pg_has_file(dir, LEAVING))
		return true;
	return move_entries(s, dir, LEAVING, TOP) && pg_remove_tree(s, pg_path_in(dir, LEAVING).text);
}

/* The WAL changes only while the data directory has OLD, so one rename commits both. */
bool in_place_exchange(struct pg_server *s)
{
	struct pg_path wal = pg_path_in(s->datadir, "pg_wal");

	if (!move_old_out(s, s->datadir))
		return false;
	if (is_separate_wal(s->datadir)) {
		if (!move_old_out(s, wal.text))
			return false;
		if (!move_entries(s, wal.text, IN_PLACE_STAGING, TOP))
			return false;
	}
	return move_entries(s, s->datadir, IN_PLACE_STAGING, TOP);
}

bool in_place_is_exchanged(const struct pg_server *s)
{
	return pg_has_file(s->datadir, OLD) && pg_has_file(s->datadir, "global");
}

bool in_place_roll_back(struct pg_server *s)
{
	struct pg_path wal = pg_path_in(s->datadir, "pg_wal");

	if (!pg_has_file(s->datadir, OLD))
		return move_old_in(s, s->datadir);
	if (!is_separate_wal(pg_path_in(s->datadir, IN_PLACE_STAGING).text))
		return move_new_out(s, s->datadir) && move_old_in(s, s->datadir);
	/* The old data must not come back without its WAL. */
	if (!pg_has_file(wal.text, IN_PLACE_STAGING))
		return pg_fail(s, "%s lacks the files of the interrupted rebuild; is its disk mounted?", wal.text);
	return move_new_out(s, s->datadir) && move_new_out(s, wal.text) && move_old_in(s, wal.text) &&
	       move_old_in(s, s->datadir);
}

bool in_place_commit(struct pg_server *s, const char *name)
{
	struct pg_path wal = pg_path_in(s->datadir, "pg_wal"), replaced = pg_path_in(IN_PLACE_DIR, name);
	struct pg_path data = pg_path_in(s->datadir, replaced.text);

	if (pg_has_file(s->datadir, OLD) && !rename_in(s, s->datadir, OLD, replaced.text))
		return false;
	if (!pg_has_file(wal.text, OLD))
		return true;
	if (!rename_in(s, wal.text, OLD, replaced.text))
		return false;
	return !pg_has_file(data.text, ".") ||
	       pg_set_link(s, pg_path_in(data.text, "pg_wal").text, pg_path_in(wal.text, replaced.text).text);
}

void in_place_clean_up(const struct pg_server *s)
{
	static const char *const dirs[] = {
		IN_PLACE_DIR, IN_PLACE_TOP, ("pg_wal/" IN_PLACE_DIR), ("pg_wal/" IN_PLACE_TOP)};

	for (size_t i = 0; i < sizeof(dirs) / sizeof(dirs[0]); i++)
		(void)rmdir(pg_path_in(s->datadir, dirs[i]).text);
}

bool in_place_has_replaced(const struct pg_server *s)
{
	DIR *list = opendir(pg_path_in(s->datadir, IN_PLACE_DIR).text);
	bool is_found = false;

	for (struct dirent *e; list && !is_found && (e = readdir(list));)
		is_found = strncmp(e->d_name, "replaced-", strlen("replaced-")) == 0;
	if (list)
		closedir(list);
	return is_found;
}
