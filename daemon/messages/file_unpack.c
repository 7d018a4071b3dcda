/* SPDX-License-Identifier: Apache-2.0 */
/* file_unpack.c: turns a received archive into a directory in the inbox.
 *
 * The archive PART is unpacked into PART.dir, which is then renamed. Before the rename, the symbolic link PART.name
 * records the new name. If the link exists and PART.dir does not, an earlier run has finished. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config/file.h"
#include "config/tree_sync.h"
#include "daemon/messages/file_disk.h"
#include "daemon/messages/files_private.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/messages/archive.h"

#define COPY_BYTES 65536

struct unpacking {
	int archive;
	uint64_t size, reserve_max;
	int inbox, root;
	char staging[FILES_PATH_MAX + 8], marker[FILES_PATH_MAX + 8];
	char name[FILE_STORED_MAX + 1];
	uint8_t chunk[COPY_BYTES];
};

static struct unpacking *unpacking_new(const char *path)
{
	struct unpacking *u = xcalloc(1, sizeof(*u));

	(void)snprintf(u->staging, sizeof(u->staging), "%s.dir", path);
	(void)snprintf(u->marker, sizeof(u->marker), "%s.name", path);
	return u;
}

/* The marker goes first: without the staging directory, it would claim success. */
static void remove_leftovers(const struct unpacking *u)
{
	(void)unlink(u->marker);
	file_remove_tree(u->staging);
}

/* A duplicate entry, or one without its parent directory, is the archive's fault. */
static int translate_create_error(void)
{
	return errno == EEXIST || errno == ENOENT || errno == ENOTDIR ? P2P_ERR_INVALID : file_disk_error();
}

typedef int visit_fn(struct unpacking *u, const struct archive_entry *e, uint64_t content_at);

static int create_entry(struct unpacking *u, const struct archive_entry *e, uint64_t content_at)
{
	const struct file_attributes a = {.has_mtime = true,
		.mtime_ns = (uint64_t)e->mtime * 1000000000,
		.mode = file_limit_mode(e->kind, ~e->denied)};
	int fd, err = file_disk_check_room(u->root, e->size, u->reserve_max);

	if (err || e->target[0])
		return err;
	if (e->kind == FILE_DIRECTORY && mkdirat(u->root, e->path, 0700) != 0)
		return translate_create_error();
	if (e->kind == FILE_DIRECTORY)
		return fchmodat(u->root, e->path, a.mode, 0) == 0 ? 0 : file_disk_error();
	fd = openat(u->root, e->path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (fd < 0)
		return translate_create_error();
	for (uint64_t done = 0; done < e->size && !err; done += COPY_BYTES) {
		size_t len = e->size - done < COPY_BYTES ? (size_t)(e->size - done) : COPY_BYTES;

		err = file_disk_read_at(u->archive, u->chunk, len, content_at + done);
		if (!err)
			err = file_disk_write_at(fd, bytes_of(u->chunk, len), done);
	}
	if (!err)
		err = file_disk_set_attributes(fd, &a);
	return close(fd) != 0 && !err ? file_disk_error() : err;
}

static bool is_below_directories(const struct unpacking *u, const char *path)
{
	char parent[ARCHIVE_PATH_MAX + 1];
	struct stat st;

	for (const char *slash = strchr(path, '/'); slash; slash = strchr(slash + 1, '/')) {
		(void)snprintf(parent, sizeof(parent), "%.*s", (int)(slash - path), path);
		if (fstatat(u->root, parent, &st, AT_SYMLINK_NOFOLLOW) != 0 || !S_ISDIR(st.st_mode))
			return false;
	}
	return true;
}

/* Links are created last, so that no file is written through one. A link below another link would be at a different
 * depth than its path says, and could then point outside. */
static int create_link(struct unpacking *u, const struct archive_entry *e, uint64_t content_at)
{
	(void)content_at;
	if (!e->target[0])
		return 0;
	if (!is_below_directories(u, e->path))
		return P2P_ERR_INVALID;
	return symlinkat(e->target, u->root, e->path) == 0 ? 0 : translate_create_error();
}

/* Sets the time of a directory or link. This needs its own pass, because creating an entry changes the time of its
 * directory. */
static int set_time(struct unpacking *u, const struct archive_entry *e, uint64_t content_at)
{
	const struct timespec times[2] = {{.tv_nsec = UTIME_OMIT}, {.tv_sec = (time_t)e->mtime}};

	(void)content_at;
	if (e->kind != FILE_DIRECTORY && !e->target[0])
		return 0;
	return utimensat(u->root, e->path, times, AT_SYMLINK_NOFOLLOW) == 0 ? 0 : file_disk_error();
}

/* Without `visit`, it only validates the archive. */
static int visit_entries(struct unpacking *u, visit_fn *visit)
{
	uint64_t at = 0;

	for (size_t count = 0; at < u->size; count++) {
		size_t len = u->size - at < ARCHIVE_HEADER_MAX ? (size_t)(u->size - at) : ARCHIVE_HEADER_MAX;
		struct archive_entry e;
		int err = file_disk_read_at(u->archive, u->chunk, len, at);

		if (!err)
			err = archive_parse_header(bytes_of(u->chunk, len), &e, &len);
		if (err)
			return err == P2P_ERR_NOT_FOUND ? 0 : err;
		if (count == ARCHIVE_ENTRIES_MAX)
			break;
		err = visit ? visit(u, &e, at + len) : 0;
		if (err)
			return err;
		at += len + e.size + archive_padding(e.size);
	}
	return P2P_ERR_INVALID;
}

static int fill_staging(struct unpacking *u, const struct file_attributes *a)
{
	int err = visit_entries(u, NULL);

	if (err)
		return err;
	if (mkdir(u->staging, 0700) != 0)
		return file_disk_error();
	u->root = open(u->staging, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	if (u->root < 0)
		return file_disk_error();
	err = visit_entries(u, create_entry);
	if (!err)
		err = visit_entries(u, create_link);
	if (!err)
		err = visit_entries(u, set_time);
	if (!err)
		err = file_disk_set_attributes(u->root, a);
	if (!err && tree_sync(u->root) != 0)
		err = P2P_ERR_IO;
	close(u->root);
	return err;
}

static int rename_staging(struct unpacking *u, const char *name)
{
	for (unsigned i = 1; i <= FILE_COPIES_MAX; i++) {
		struct stat st;

		if (fstatat(u->inbox, file_number_name(name, i, u->name), &st, AT_SYMLINK_NOFOLLOW) == 0)
			continue;
		(void)unlink(u->marker);
		if (symlink(u->name, u->marker) != 0 || fsync(u->inbox) != 0)
			return file_disk_error();
		/* If the name was taken meanwhile, this can replace at most an empty directory. */
		if (renameat(AT_FDCWD, u->staging, u->inbox, u->name) == 0)
			return 0;
		if (errno != EEXIST && errno != ENOTEMPTY && errno != ENOTDIR)
			return file_disk_error();
	}
	return P2P_ERR_EXISTS;
}

static int unpack_once(struct unpacking *u, const struct file_offer *offer)
{
	char name[FILE_NAME_MAX + 1];
	int err;

	if (access(u->staging, F_OK) != 0 && readlink(u->marker, u->name, sizeof(u->name) - 1) > 0)
		return 0;
	remove_leftovers(u);
	err = fill_staging(u, &offer->attributes);
	if (!err)
		err = rename_staging(u, file_offer_inbox_name(offer, name));
	if (err)
		remove_leftovers(u);
	return err;
}

int file_disk_unpack(
	int fd, const char *path, const struct file_offer *offer, uint64_t reserve_max, char *ret_path, size_t room)
{
	const int dir_len = (int)(strrchr(path, '/') - path);
	struct unpacking *u = unpacking_new(path);
	int err;

	u->archive = fd;
	u->size = offer->size;
	u->reserve_max = reserve_max;
	(void)snprintf(ret_path, room, "%.*s/", dir_len, path);
	u->inbox = open(ret_path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	err = u->inbox < 0 ? file_disk_error() : unpack_once(u, offer);
	if (!err && fsync(u->inbox) != 0)
		err = P2P_ERR_IO;
	(void)snprintf(ret_path, room, "%.*s/%s", dir_len, path, u->name);
	if (u->inbox >= 0)
		close(u->inbox);
	free(u);
	return err;
}

void file_disk_remove_part(const char *path)
{
	struct unpacking *u = unpacking_new(path);

	(void)unlink(path);
	remove_leftovers(u);
	free(u);
}
