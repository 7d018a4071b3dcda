/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/messages/file_disk.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"

#define WRITEBACK_PIECES 16

int file_disk_error(void)
{
	return errno == ENOENT ? P2P_ERR_NOT_FOUND : errno == ENOSPC || errno == EDQUOT ? P2P_ERR_FULL : P2P_ERR_IO;
}

int file_disk_read_at(int fd, uint8_t *to, size_t len, uint64_t from)
{
	while (len) {
		ssize_t n = pread(fd, to, len, (off_t)from);

		if (n < 0 && errno == EINTR)
			continue;
		if (n <= 0)
			return P2P_ERR_IO;
		to += n;
		from += (uint64_t)n;
		len -= (size_t)n;
	}
	return 0;
}

int file_disk_write_at(int fd, struct bytes what, uint64_t at)
{
	while (what.len) {
		ssize_t n = pwrite(fd, what.at, what.len, (off_t)at);

		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0)
			return file_disk_error();
		what = bytes_from(what, (size_t)n);
		at += (uint64_t)n;
	}
	return 0;
}

int file_disk_check_room(int fd, uint64_t size, uint64_t reserve_max)
{
	struct statvfs v;

	if (fstatvfs(fd, &v) != 0)
		return P2P_ERR_IO;
	if (!file_fits_disk(size, (uint64_t)v.f_bavail * v.f_frsize, (uint64_t)v.f_blocks * v.f_frsize, reserve_max))
		return P2P_ERR_FULL;
	return 0;
}

/* ---- spooled files ---- */

int file_disk_new(char *path, uint64_t size, uint64_t reserve_max, int *ret_fd)
{
	int fd = mkostemp(path, O_CLOEXEC);
	int err = fd < 0 ? file_disk_error() : file_disk_check_room(fd, size, reserve_max);

	if (err && fd >= 0) {
		(void)unlink(path);
		close(fd);
	}
	*ret_fd = err ? -1 : fd;
	return err;
}

int file_disk_open_spooled(const char *path, int *ret_fd, uint64_t *ret_size)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW), err;
	struct stat st;

	if (fd < 0)
		return file_disk_error();
	err = fstat(fd, &st) != 0 ? P2P_ERR_IO : file_size_from_spooled((uint64_t)st.st_size, ret_size);
	if (err)
		close(fd);
	else
		*ret_fd = fd;
	return err;
}

int file_disk_finish_spooled(const char *path, struct file_offer *ret)
{
	struct file_hash *list;
	uint64_t size;
	size_t count;
	int fd, err = file_disk_open_spooled(path, &fd, &size);

	if (err)
		return err;
	count = file_pieces(size);
	list = xcalloc(count + 1, sizeof(*list));
	err = file_disk_read_at(fd, list->at, count * sizeof(*list), size);
	if (!err && fsync(fd) != 0) /* it must be durable before it is offered */
		err = P2P_ERR_IO;
	ret->size = size;
	file_hash_list(size, list, count, &ret->root);
	free(list);
	close(fd);
	return err;
}

size_t file_disk_len(uint64_t size, uint32_t number)
{
	return number == FILE_LIST ? file_pieces(size) * sizeof(struct file_hash) : file_piece_len(size, number - 1);
}

int file_disk_read(int fd, uint64_t size, uint32_t number, bool is_nonblocking, uint8_t *to)
{
	uint64_t from = number == FILE_LIST ? size : (uint64_t)(number - 1) * FILE_PIECE_BYTES;
	struct stat st;
	struct iovec at;

	if (number > file_pieces(size) || fstat(fd, &st) != 0 || st.st_nlink == 0)
		return P2P_ERR_NOT_FOUND;
	at = (struct iovec){to, file_disk_len(size, number)};
	if (!is_nonblocking)
		return file_disk_read_at(fd, to, at.iov_len, from);
	/* Some file systems do not support RWF_NOWAIT, so every failure means "try the blocking read". */
	return preadv2(fd, &at, 1, (off_t)from, RWF_NOWAIT) == (ssize_t)at.iov_len ? 0 : P2P_ERR_AGAIN;
}

/* ---- incoming files ---- */

int file_disk_open(const char *path, uint64_t size, uint64_t reserve_max, int *ret_fd, enum file_progress *ret)
{
	int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, FILE_DISK_MODE),
	    err = fd < 0 ? file_disk_error() : 0;
	struct stat st = {0};

	if (!err && fstat(fd, &st) != 0)
		err = P2P_ERR_IO;
	*ret = st.st_nlink > 1 ? FILE_PUBLISHED : (uint64_t)st.st_size == size ? FILE_PARTIAL : FILE_NOT_STARTED;
	if (!err && *ret == FILE_NOT_STARTED) {
		err = file_disk_check_room(fd, size, reserve_max);
		if (!err && size && posix_fallocate(fd, 0, (off_t)size) != 0)
			err = P2P_ERR_FULL;
		if (!err && ftruncate(fd, (off_t)size) != 0)
			err = P2P_ERR_IO;
		if (err)
			(void)unlink(path);
	}
	if (err && fd >= 0)
		close(fd);
	*ret_fd = err ? -1 : fd;
	return err;
}

int file_disk_check(int fd, uint64_t size, const struct file_hash *list, bool *ret_stored)
{
	uint8_t *piece = xmalloc(FILE_PIECE_BYTES);
	uint32_t count = file_pieces(size);
	int err = 0;

	for (uint32_t i = 0; i < count && !err; i++) {
		size_t len = file_piece_len(size, i);
		struct file_hash hash;

		err = file_disk_read_at(fd, piece, len, (uint64_t)i * FILE_PIECE_BYTES);
		file_hash_piece(bytes_of(piece, len), &hash);
		ret_stored[i] = !err && file_hash_eq(&hash, &list[i]);
	}
	free(piece);
	return err;
}

int file_disk_read_part(const char *path, uint64_t size, uint32_t number, const struct file_hash *hash, struct buf *out)
{
	size_t len = file_piece_len(size, number - 1), had = out->len;
	/* The path may have been replaced, for example by a FIFO or a symbolic link. */
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK), err = fd < 0 ? file_disk_error() : 0;
	struct file_hash got;

	if (!err)
		err = file_disk_read_at(
			fd, buf_grow(out, len), len, (uint64_t)(number - 1) * FILE_PIECE_BYTES); /* no maximum */
	if (!err) {
		file_hash_piece(bytes_from(buf_bytes(out), had), &got);
		err = file_hash_eq(&got, hash) ? 0 : P2P_ERR_MISMATCH;
	}
	if (err)
		buf_truncate(out, had);
	if (fd >= 0)
		close(fd);
	return err;
}

int file_disk_put(int fd, uint32_t piece, struct bytes data, const struct file_hash *hash)
{
	struct file_hash got;

	file_hash_piece(data, &got);
	if (!file_hash_eq(&got, hash))
		return P2P_ERR_MISMATCH;
	/* The disk works during the transfer, so that little is left for fsync(), which also reports any error. */
	if (piece % WRITEBACK_PIECES == WRITEBACK_PIECES - 1)
		(void)sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WRITE);
	return file_disk_write_at(fd, data, (uint64_t)piece * FILE_PIECE_BYTES);
}

int file_disk_copy(const char *kept, int fd, uint64_t size)
{
	uint8_t *piece = xmalloc(FILE_PIECE_BYTES);
	uint64_t found = 0;
	int from, err = file_disk_open_spooled(kept, &from, &found);

	if (err)
		from = -1;
	else if (found != size)
		err = P2P_ERR_MISMATCH;
	for (uint64_t at = 0; at < size && !err; at += FILE_PIECE_BYTES) {
		size_t len = size - at < FILE_PIECE_BYTES ? (size_t)(size - at) : FILE_PIECE_BYTES;

		err = file_disk_read_at(from, piece, len, at);
		if (!err)
			err = file_disk_write_at(fd, bytes_of(piece, len), at);
	}
	if (from >= 0)
		close(from);
	free(piece);
	return err;
}

int file_disk_set_attributes(int fd, const struct file_attributes *a)
{
	const struct timespec times[2] = {{.tv_nsec = UTIME_OMIT},
		{.tv_sec = (time_t)(a->mtime_ns / 1000000000), .tv_nsec = (long)(a->mtime_ns % 1000000000)}};

	if (a->mode && fchmod(fd, a->mode) != 0)
		return file_disk_error();
	return a->has_mtime && futimens(fd, times) != 0 ? file_disk_error() : 0;
}

int file_disk_limit_attributes(int fd, struct file_attributes a)
{
	struct stat st;
	unsigned most;

	if (fstat(fd, &st) != 0)
		return P2P_ERR_IO;
	most = (st.st_mode & 0666) | (st.st_mode & 0444) >> 2;
	a.mode = most & (a.mode ? a.mode : file_limit_mode(a.kind, 0777));
	return file_disk_set_attributes(fd, &a);
}

/* Finds the name that the file got before a restart. It may have been moved away since. */
static void find_link(int dir, const struct stat *file, const char *name, char ret_name[FILE_STORED_MAX + 1])
{
	struct stat st;

	for (unsigned i = 1; i <= FILE_CANDIDATES_MAX; i++)
		if (fstatat(dir, file_candidate_name(name, i, ret_name), &st, AT_SYMLINK_NOFOLLOW) == 0 &&
			st.st_ino == file->st_ino)
			return;
	(void)file_copy_name(name, 1, ret_name);
}

int file_disk_link(int dir, const char *path, const char *name, char ret_name[FILE_STORED_MAX + 1])
{
	struct stat st;

	if (lstat(path, &st) != 0)
		return file_disk_error();
	if (st.st_nlink > 1) {
		find_link(dir, &st, name, ret_name);
		return 0;
	}
	for (unsigned i = 1; i <= FILE_COPIES_MAX; i++) {
		if (linkat(AT_FDCWD, path, dir, file_copy_name(name, i, ret_name), 0) == 0)
			return 0;
		if (errno != EEXIST)
			return file_disk_error();
	}
	return P2P_ERR_EXISTS;
}

int file_disk_publish(int fd, const char *path, const struct file_offer *offer, char *ret_path, size_t room)
{
	const int dir_len = (int)(strrchr(path, '/') - path);
	char name[FILE_STORED_MAX + 1] = "";
	struct stat st;
	int dir, err = 0;

	(void)snprintf(ret_path, room, "%.*s/", dir_len, path);
	dir = open(ret_path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (dir < 0)
		return file_disk_error();
	if (fstat(fd, &st) != 0) {
		err = P2P_ERR_IO;
	} else if (st.st_nlink <= 1) {
		err = file_disk_limit_attributes(fd, offer->attributes);
		if (!err && fsync(fd) != 0)
			err = P2P_ERR_IO;
	}
	if (!err)
		err = file_disk_link(dir, path, offer->name, name);
	if (!err && fsync(dir) != 0)
		err = P2P_ERR_IO;
	close(dir);
	(void)snprintf(ret_path, room, "%.*s/%s", dir_len, path, name);
	return err;
}
