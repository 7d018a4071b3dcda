/* SPDX-License-Identifier: Apache-2.0 */
/* file_split.c: turns a received pack into its files in the inbox.
 *
 * The files are written to PART.dir, and then linked into the inbox. The symbolic link PART.name says that all of them
 * are on disk. After an interruption, a file with a second link has already been published. */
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

static int create_file(int dir, const struct file_offer *file, struct bytes content)
{
	int fd, err;

	if (!file_pack_matches(file, content))
		return P2P_ERR_MISMATCH;
	fd = openat(dir, file->name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, FILE_DISK_MODE);
	if (fd < 0)
		return errno == EEXIST ? P2P_ERR_MISMATCH : file_disk_error();
	err = file_disk_write_at(fd, content, 0);
	if (!err)
		err = file_disk_limit_attributes(fd, file->attributes);
	return close(fd) != 0 && !err ? file_disk_error() : err;
}

static int fill_staging(int pack, const char *staging, const struct file_list *files, uint64_t reserve_max)
{
	uint8_t *content = xmalloc(FILE_PACK_BYTES_MAX);
	uint64_t at = 0;
	int dir, err;

	file_remove_tree(staging);
	dir = mkdir(staging, 0700) != 0 ? -1 : open(staging, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	err = dir < 0 ? file_disk_error() : 0;
	for (const struct file_offer *f = files->at; f < files->at + files->count && !err; at += f++->size) {
		err = file_disk_check_room(dir, f->size, reserve_max);
		if (!err)
			err = file_disk_read_at(pack, content, f->size, at);
		if (!err)
			err = create_file(dir, f, bytes_of(content, f->size));
	}
	if (!err && tree_sync(dir) != 0)
		err = P2P_ERR_IO;
	if (dir >= 0)
		close(dir);
	if (err)
		file_remove_tree(staging);
	free(content);
	return err;
}

int file_disk_split(int fd, const char *path, uint64_t reserve_max, struct received_pack *pack)
{
	char staging[FILES_PATH_MAX + 8], other[FILES_PATH_MAX + FILE_NAME_MAX + 16];
	struct stat st;
	int inbox, err = 0;

	(void)snprintf(staging, sizeof(staging), "%s.dir", path);
	(void)snprintf(other, sizeof(other), "%.*s/", (int)(strrchr(path, '/') - path), path);
	inbox = open(other, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (inbox < 0)
		return file_disk_error();
	(void)snprintf(other, sizeof(other), "%s.name", path);
	if (lstat(other, &st) != 0 || lstat(staging, &st) != 0) {
		(void)unlink(other);
		err = fill_staging(fd, staging, &pack->files, reserve_max);
		if (!err && (symlink("complete", other) != 0 || fsync(inbox) != 0))
			err = file_disk_error();
	}
	for (size_t i = 0; i < pack->files.count && !err; i++) {
		(void)snprintf(other, sizeof(other), "%s/%s", staging, pack->files.at[i].name);
		err = file_disk_link(inbox, other, pack->files.at[i].name, pack->stored_as[i]);
	}
	if (!err && fsync(inbox) != 0)
		err = P2P_ERR_IO;
	close(inbox);
	return err;
}
