/* SPDX-License-Identifier: Apache-2.0 */
/* wal.c: the timelines and the free space in pg_wal. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "cli/supervisor/postgres/server/server.h"
#include "proto/base/mem.h"
#include "proto/base/number.h"
#include "proto/base/text.h"
#include "proto/service/postgres/progress.h"

#define SEGMENT_DIGITS  24
#define TIMELINE_DIGITS 8
#define SEGMENTS_MAX    (1 << 20) /* a longer range counts as incomplete */
#define SPARE_BYTES     (1 << 20) /* for the settings, the history file and the first checkpoint */

struct history_file {
	char name[32];
};

static struct history_file name_history(uint32_t timeline)
{
	struct history_file file;

	(void)snprintf(file.name, sizeof(file.name), "%08" PRIX32 ".history", timeline);
	return file;
}

static bool read_history(struct pg_server *s, uint32_t timeline)
{
	struct pg_path wal = pg_path_in(s->datadir, "pg_wal");

	buf_reset(&s->output);
	return !pg_has_file(wal.text, name_history(timeline).name) ||
	       pg_read_file(s, wal.text, name_history(timeline).name, &s->output);
}

static bool write_history(struct pg_server *s, uint32_t timeline, struct bytes text)
{
	return pg_write_file(s, pg_path_in(s->datadir, "pg_wal").text, name_history(timeline).name, text);
}

/* The timeline in the name of a WAL file that has `digits` digits and then `suffix`; 0 for any other file. */
static uint32_t parse_wal_name(const char *name, size_t digits, const char *suffix)
{
	char timeline[TIMELINE_DIGITS + 1];

	if (strspn(name, "0123456789ABCDEF") != digits || strcmp(name + digits, suffix) != 0)
		return 0;
	(void)text_copy(timeline, sizeof(timeline), bytes_str(name));
	return (uint32_t)number_first_unsigned(timeline, 16);
}

uint32_t pg_read_timeline(const struct pg_server *s)
{
	struct pg_path wal = pg_path_in(s->datadir, "pg_wal");
	DIR *dir = opendir(wal.text);
	uint32_t newest = 0;

	for (struct dirent *e; dir && (e = readdir(dir));) {
		uint32_t timeline = parse_wal_name(e->d_name, SEGMENT_DIGITS, "");

		if (timeline > newest && (timeline == 1 || pg_has_file(wal.text, name_history(timeline).name)))
			newest = timeline;
	}
	if (dir)
		closedir(dir);
	return newest;
}

/* A standby that has diverged still fetches the primary's history files. With them it would refuse to start, and
 * pg_rewind needs a clean shutdown. A standby that can follow fetches them again. */
void pg_forget_unused_timelines(const struct pg_server *s)
{
	uint32_t newest = pg_has_file(s->datadir, "backup_label") ? 0 : pg_read_timeline(s);
	DIR *dir = newest ? opendir(pg_path_in(s->datadir, "pg_wal").text) : NULL;

	for (struct dirent *e; dir && (e = readdir(dir));)
		if (parse_wal_name(e->d_name, TIMELINE_DIGITS, ".history") > newest)
			(void)unlinkat(dirfd(dir), e->d_name, 0);
	if (dir)
		closedir(dir);
}

struct pg_point pg_read_fork(struct pg_server *s, uint32_t timeline)
{
	struct pg_point fork = {0};
	char text[PG_LSN_SIZE], *rest, *line;

	if (!read_history(s, timeline) || s->output.len == 0)
		return fork;
	for (rest = (char *)buf_cstr(&s->output); (line = strsep(&rest, "\n"));)
		if (sscanf(line, "%*[0-9] %17s", text) == 1 && pg_lsn_parse(text, &fork.position))
			fork.timeline = (uint32_t)number_first(line);
	return fork;
}

/* PostgreSQL chooses the first timeline that has no history file, so each one to be skipped gets an empty file. */
bool pg_skip_timelines(struct pg_server *s, const struct pg_record *r)
{
	for (uint32_t timeline = r->parent + 1; timeline < r->timeline; timeline++)
		if (!write_history(s, timeline, bytes_str("# skipped by p2pos\n")))
			return false;
	return true;
}

/* A copy that accepted writes outside the service is on a timeline whose number the service uses too, or will. The
 * mark is a comment in the history file, so it disappears when the copy is replaced. */
#define MARK_FORMAT "# p2pos: timeline %" PRIu32 " is not the service's\n"

bool pg_has_own_writes(struct pg_server *s)
{
	uint32_t timeline = pg_read_timeline(s);
	char mark[64];

	(void)snprintf(mark, sizeof(mark), MARK_FORMAT, timeline);
	return read_history(s, timeline) && strstr(buf_cstr(&s->output), mark);
}

bool pg_mark_own_writes(struct pg_server *s)
{
	uint32_t timeline = pg_read_timeline(s);

	if (!read_history(s, timeline))
		return false;
	(void)buf_printf(&s->output, MARK_FORMAT, timeline);
	return write_history(s, timeline, buf_bytes(&s->output));
}

void pg_unmark_own_writes(struct pg_server *s, uint32_t timeline)
{
	char mark[64];
	const char *found;

	(void)snprintf(mark, sizeof(mark), MARK_FORMAT, timeline);
	found = read_history(s, timeline) ? strstr(buf_cstr(&s->output), mark) : NULL;
	if (found)
		(void)write_history(s, timeline, bytes_of(s->output.data, (size_t)(found - buf_cstr(&s->output))));
}

uint64_t pg_measure_segment(const struct pg_server *s)
{
	DIR *dir = opendir(pg_path_in(s->datadir, "pg_wal").text);
	struct stat st = {0};

	for (struct dirent *e; dir && st.st_size == 0 && (e = readdir(dir));)
		if (parse_wal_name(e->d_name, SEGMENT_DIGITS, ""))
			(void)fstatat(dirfd(dir), e->d_name, &st, 0);
	if (dir)
		closedir(dir);
	return (uint64_t)st.st_size;
}

struct pg_point pg_locate_segment(const char *name, uint64_t segment_bytes)
{
	uint32_t timeline = parse_wal_name(name, SEGMENT_DIGITS, "");
	uint64_t halves = timeline ? number_first_unsigned(name + TIMELINE_DIGITS, 16) : 0;

	return (struct pg_point){timeline, ((halves >> 32) << 32) + (uint32_t)halves * segment_bytes};
}

/* Is a segment missing between `start` and the last one, on whichever timeline? */
static bool has_gap(const char *wal, uint64_t start, uint64_t segment_bytes)
{
	uint64_t first = start / segment_bytes, span = 0;
	bool *exists = xcalloc(SEGMENTS_MAX, sizeof(*exists)), is_missing;
	DIR *dir = opendir(wal);

	for (struct dirent *e; dir && (e = readdir(dir));) {
		uint64_t number = pg_locate_segment(e->d_name, segment_bytes).position / segment_bytes;

		if (number < first)
			continue;
		if (number - first < SEGMENTS_MAX)
			exists[number - first] = true;
		if (number - first >= span)
			span = number - first + 1;
	}
	if (dir)
		closedir(dir);
	is_missing = span == 0 || span > SEGMENTS_MAX || memchr(exists, false, span);
	free(exists);
	return is_missing;
}

/* PostgreSQL renames backup_label when the recovery begins, and clears this location when the copy is consistent. */
static bool was_interrupted(struct pg_server *s)
{
	uint64_t start;

	if (!pg_has_file(s->datadir, "backup_label.old") || !pg_read_control(s, "Backup start location"))
		return false;
	return pg_lsn_parse(buf_cstr(&s->output), &start) && start != 0;
}

/* pg_rewind copies all the WAL that the primary has. Of other backups, the end is not known. */
bool pg_is_incomplete_backup(struct pg_server *s)
{
	struct pg_path wal = pg_path_in(s->datadir, "pg_wal");
	uint64_t start, segment_bytes;
	char text[PG_LSN_SIZE];

	if (!pg_has_file(s->datadir, "backup_label"))
		return !pg_find_postmaster(s).accepts_connections && was_interrupted(s);
	if (!pg_read_file(s, s->datadir, "backup_label", &s->output) || !strstr(buf_cstr(&s->output), "pg_rewind"))
		return true;
	if (sscanf(buf_cstr(&s->output), "START WAL LOCATION: %17s", text) != 1 || !pg_lsn_parse(text, &start))
		return true;
	segment_bytes = pg_measure_segment(s);
	return segment_bytes == 0 || has_gap(wal.text, start, segment_bytes);
}

/* A file system without a size, such as ramfs, reports no blocks at all. */
static bool lacks_space(const char *dir, uint64_t bytes)
{
	struct statvfs fs;

	return statvfs(dir, &fs) == 0 && fs.f_blocks > 0 && (uint64_t)fs.f_bavail * fs.f_frsize < bytes;
}

/* A promotion copies the last segment. */
bool pg_is_disk_full(const struct pg_server *s)
{
	struct pg_path wal = pg_path_in(s->datadir, "pg_wal");

	return lacks_space(wal.text, pg_measure_segment(s) + SPARE_BYTES) || lacks_space(s->datadir, SPARE_BYTES);
}

static bool has_little_space(const char *dir, bool was_low)
{
	struct statvfs fs;

	if (statvfs(dir, &fs))
		return false;
	return pg_is_space_low((uint64_t)fs.f_bavail * fs.f_frsize, (uint64_t)fs.f_blocks * fs.f_frsize, was_low);
}

bool pg_is_disk_low(const struct pg_server *s, bool was_low)
{
	return has_little_space(pg_path_in(s->datadir, "pg_wal").text, was_low) ||
	       has_little_space(s->datadir, was_low);
}

void pg_name_segment(struct pg_point at, uint64_t segment_bytes, char ret[PG_SEGMENT_SIZE])
{
	(void)snprintf(ret, PG_SEGMENT_SIZE, "%08" PRIX32 "%08" PRIX32 "%08" PRIX32, at.timeline,
		(uint32_t)(at.position >> 32), (uint32_t)((uint32_t)at.position / segment_bytes));
}

bool pg_erase_wal(struct pg_server *s, struct pg_point from)
{
	static const char zeros[8192];
	struct pg_path wal = pg_path_in(s->datadir, "pg_wal");
	uint64_t segment_bytes = pg_measure_segment(s);
	char name[PG_SEGMENT_SIZE];
	bool ok = true;
	int fd;

	if (segment_bytes == 0)
		return true;
	pg_name_segment(from, segment_bytes, name);
	fd = open(pg_path_in(wal.text, name).text, O_WRONLY | O_CLOEXEC);
	if (fd < 0)
		return errno == ENOENT || pg_fail(s, "cannot open %s/%s: %s", wal.text, name, strerror(errno));
	for (uint64_t at = from.position % segment_bytes; ok && at < segment_bytes; at += sizeof(zeros)) {
		size_t len = segment_bytes - at < sizeof(zeros) ? segment_bytes - at : sizeof(zeros);

		ok = pwrite(fd, zeros, len, (off_t)at) == (ssize_t)len;
	}
	ok = (ok && fsync(fd) == 0) || pg_fail(s, "cannot write %s/%s: %s", wal.text, name, strerror(errno));
	close(fd);
	return ok;
}

/* The new timeline's first segment begins with the same WAL, and PostgreSQL and pg_rewind read that one. A primary with
 * an archive renames the old segment for the same reason. */
void pg_remove_forked_segment(const struct pg_server *s, struct pg_point fork)
{
	struct pg_path wal = pg_path_in(s->datadir, "pg_wal");
	uint64_t segment_bytes = pg_measure_segment(s);
	char name[PG_SEGMENT_SIZE], status[PG_SEGMENT_SIZE + 32];

	if (segment_bytes == 0)
		return;
	pg_name_segment(fork, segment_bytes, name);
	(void)snprintf(status, sizeof(status), "archive_status/%s.ready", name);
	if (!pg_has_file(wal.text, status))
		pg_remove_file(wal.text, name);
}
