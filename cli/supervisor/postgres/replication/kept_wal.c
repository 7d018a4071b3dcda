/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/replication/kept_wal.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/supervisor/postgres/replication/archive.h"
#include "cli/supervisor/postgres/server/tree.h"

#define PAGE_ADDRESS_OFFSET 8 /* of xlp_pageaddr in the header of a WAL page */

static struct pg_path find_directory(const struct pg_server *s)
{
	struct pg_path wal = pg_path_in(s->datadir, "pg_wal"), real, beside;

	if (!pg_is_link(wal.text) || !realpath(wal.text, real.text))
		return pg_path_in(s->statedir, "kept-wal");
	(void)snprintf(beside.text, sizeof(beside.text), "%.4000s.p2pos-kept", real.text);
	return beside;
}

/* The position of the WAL in a file. It differs from the name if PostgreSQL has recycled the file. 0: not known. */
static uint64_t read_address(DIR *dir, const char *name)
{
	int fd = openat(dirfd(dir), name, O_RDONLY | O_CLOEXEC);
	uint64_t address;

	if (fd < 0)
		return 0;
	if (pread(fd, &address, sizeof(address), PAGE_ADDRESS_OFFSET) != sizeof(address))
		address = 0;
	close(fd);
	return address;
}

static nlink_t count_links(DIR *dir, const char *name)
{
	struct stat st;

	return fstatat(dirfd(dir), name, &st, 0) == 0 ? st.st_nlink : 0;
}

void pg_keep_wal(struct pg_server *s)
{
	struct pg_path kept = find_directory(s);
	DIR *wal = opendir(pg_path_in(s->datadir, "pg_wal").text);

	if (!wal)
		return;
	(void)mkdir(kept.text, 0700);
	for (const struct dirent *e; (e = readdir(wal));)
		if (pg_locate_segment(e->d_name, 0).timeline && count_links(wal, e->d_name) == 1)
			(void)!linkat(dirfd(wal), e->d_name, AT_FDCWD, pg_path_in(kept.text, e->d_name).text, 0);
	(void)closedir(wal);
}

/* Removes the future names under which kept files wait to be overwritten. */
static void undo_recycling(DIR *wal, uint64_t segment_bytes)
{
	for (const struct dirent *e; (e = readdir(wal));) {
		uint64_t address = count_links(wal, e->d_name) > 1 ? read_address(wal, e->d_name) : 0;

		if (address != 0 && address < pg_locate_segment(e->d_name, segment_bytes).position)
			(void)unlinkat(dirfd(wal), e->d_name, 0);
	}
}

static void restore_segments(struct pg_server *s, DIR *kept, DIR *wal, uint64_t end)
{
	uint64_t segment_bytes = pg_measure_segment(s);

	undo_recycling(wal, segment_bytes);
	for (const struct dirent *e; (e = readdir(kept));) {
		uint64_t position = pg_locate_segment(e->d_name, segment_bytes).position;

		if (position == 0 || position + segment_bytes > end)
			continue;
		/* A file with two names in pg_wal would be recycled twice, and hold two segments at once. */
		if (count_links(kept, e->d_name) != 1)
			continue;
		if (read_address(kept, e->d_name) != position)
			continue;
		if (linkat(dirfd(kept), e->d_name, dirfd(wal), e->d_name, 0) == 0)
			pg_archive_mark_done(s, e->d_name);
	}
	(void)fsync(dirfd(wal));
}

void pg_restore_kept_wal(struct pg_server *s, uint64_t end)
{
	DIR *kept = opendir(find_directory(s).text), *wal = opendir(pg_path_in(s->datadir, "pg_wal").text);

	if (kept && wal)
		restore_segments(s, kept, wal, end);
	if (kept)
		(void)closedir(kept);
	if (wal)
		(void)closedir(wal);
}

void pg_discard_kept_wal(struct pg_server *s)
{
	struct pg_path kept = find_directory(s);

	if (pg_has_file(kept.text, "."))
		(void)pg_remove_tree(s, kept.text);
}
