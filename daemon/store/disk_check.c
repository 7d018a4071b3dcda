/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/store/disk_check.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "daemon/store/parts.h"

#define SECTOR_BYTES 4096
#define ZFS_MAGIC    0x2fc12fc1

static const char *const names[DISK_CHECK_FILES] = {STORE_DB_NAME, STORE_DB_NAME "-wal"};

static const char *format_path(const char *dir, size_t file, char to[PATH_MAX])
{
	(void)snprintf(to, PATH_MAX, "%s/%s", dir, names[file]);
	return to;
}

void disk_check_read_inodes(const char *dir, uint64_t ret[DISK_CHECK_FILES])
{
	char path[PATH_MAX];
	struct stat st;

	for (size_t i = 0; i < DISK_CHECK_FILES; i++)
		ret[i] = stat(format_path(dir, i, path), &st) == 0 ? st.st_ino : 0;
}

/* It opens none of them, because closing a descriptor would release SQLite's locks. */
static void check_files(struct disk_check *c)
{
	char path[PATH_MAX];
	struct stat st;

	for (size_t i = 0; i < DISK_CHECK_FILES; i++) {
		if (c->inodes[i] == 0)
			continue;
		if (stat(format_path(c->dir, i, path), &st) != 0 && errno == ENOENT)
			c->is_replaced = true;
		else if (access(path, R_OK | W_OK) != 0)
			c->error = errno;
		else if (st.st_ino != c->inodes[i])
			c->is_replaced = true;
		else if (i == 0 && st.st_size < DB_BYTES_MIN)
			c->is_replaced = true;
	}
}

/* An empty write waits while the file system is frozen. The flush and the uncached read wait for the device: a disk
 * without a write cache is sent no flush. Returns an errno. */
static int reach_device(int fd)
{
	_Alignas(SECTOR_BYTES) uint8_t sector[SECTOR_BYTES] = {0};

	(void)fcntl(fd, F_SETFL, O_DIRECT); /* not every file system has it */
	if (pwrite(fd, sector, 0, 0) < 0 && errno != EINVAL)
		return errno;
	if (fdatasync(fd) != 0 && errno != EINVAL)
		return errno;
	if (pread(fd, sector, sizeof(sector), 0) < 0 && errno != EINVAL)
		return errno;
	return 0;
}

/* Btrfs and ZFS serve a small file from memory, and skip the flush of a clean one. */
static bool needs_write(int fd)
{
	struct statfs fs;

	return fstatfs(fd, &fs) == 0 && ((uint32_t)fs.f_type == BTRFS_SUPER_MAGIC || fs.f_type == ZFS_MAGIC);
}

/* Returns an errno. */
static int rewrite_first_byte(int fd)
{
	char byte = '\n';

	if (pread(fd, &byte, 1, 0) < 0 || pwrite(fd, &byte, 1, 0) < 0 || fdatasync(fd) != 0)
		return errno;
	return 0;
}

void disk_check_run(struct disk_check *c)
{
	const int error = needs_write(c->fd) ? rewrite_first_byte(c->fd) : reach_device(c->fd);
	struct statvfs fs;

	c->is_full = error == ENOSPC || error == EDQUOT;
	c->error = c->is_full ? 0 : error;
	c->is_replaced = false;
	if (statvfs(c->dir, &fs) == 0 && (uint64_t)fs.f_bavail * fs.f_frsize < STORE_FREE_MIN)
		c->is_full = true;
	check_files(c);
	if (!c->is_replaced && access(c->dir, W_OK) != 0)
		c->error = errno;
}
