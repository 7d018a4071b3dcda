/* SPDX-License-Identifier: Apache-2.0 */
/* file_disk.h: files that come and go, on the disk. All of it may take its time: for another thread (daemon/io/thread_pool.h). */
#ifndef P2POS_MESSAGES_FILE_DISK_H
#define P2POS_MESSAGES_FILE_DISK_H

#include "proto/messages/file.h"

/* ---- one that is kept for others, its list behind it ---- */

/* Makes an empty one for `size` bytes: its descriptor, and its path in `path`, which ends with XXXXXX. */
int file_disk_new(char *path, uint64_t size, int *ret_fd);
/* Its size and root, when its list is right. P2P_ERR_INVALID, P2P_ERR_NOT_FOUND, P2P_ERR_IO. */
int file_disk_finish_spooled(const char *path, struct file_offer *ret);
/* Opens one. P2P_ERR_NOT_FOUND, P2P_ERR_INVALID. */
int file_disk_open_spooled(const char *path, int *ret_fd, uint64_t *ret_size);
/* How long the piece is, or FILE_LIST. */
size_t file_disk_len(uint64_t size, uint32_t number);
/* Writes it to `to`. P2P_ERR_NOT_FOUND when there is none, or the file is deleted. With `is_nonblocking` it reads from memory alone, for
 * the loop's thread: P2P_ERR_AGAIN when the disk has to be asked. */
int file_disk_read(int fd, uint64_t size, uint32_t number, bool is_nonblocking, uint8_t *to);

/* ---- one that arrives ---- */

enum file_progress {
	FILE_NOT_STARTED,
	FILE_PARTIAL,  /* some of its pieces may be there */
	FILE_PUBLISHED, /* it was complete, and has its name already */
};
/* Opens what is there of it, or makes room. P2P_ERR_FULL: less than a tenth of the disk would stay free. */
int file_disk_open(const char *path, uint64_t size, int *ret_fd, enum file_progress *ret);
/* Which pieces are there. */
int file_disk_check(int fd, uint64_t size, const struct file_hash *list, bool *ret_stored);
/* Appends a piece, counted from 1, of one that is there in part, or that has landed. P2P_ERR_MISMATCH: somebody changed it. */
int file_disk_read_part(const char *path, uint64_t size, uint32_t number, const struct file_hash *hash, struct buf *out);
/* P2P_ERR_MISMATCH: it is another one. */
int file_disk_put(int fd, uint32_t piece, struct bytes data, const struct file_hash *hash);
/* All of it, from one that is kept for others. */
int file_disk_copy(const char *kept, int fd, uint64_t size);
/* Gives the complete file at `path` its attributes and its name in the same directory, or "NAME.2" if that is taken.
 * It keeps its old name too, so that a call after a restart finds the name instead of storing a second copy.
 * `ret_path` has `room` bytes. P2P_ERR_EXISTS if FILE_COPIES_MAX names are taken. */
int file_disk_publish(int fd, const char *path, const struct file_offer *offer, char *ret_path, size_t room);

/* ---- directories (file_unpack.c) ---- */

/* Like file_disk_publish(), for an archive: the directory appears complete or not at all. P2P_ERR_INVALID if the archive
 * is malformed or has an entry that is not allowed. */
int file_disk_unpack(int fd, const char *path, const struct file_offer *offer, char *ret_path, size_t room);
/* Removes what file_disk_unpack() keeps beside `path` for a restart. */
void file_disk_unpack_clean(const char *path);

/* For file_unpack.c. */
int file_disk_error(void); /* translates errno */
int file_disk_read_at(int fd, uint8_t *to, size_t len, uint64_t from);
int file_disk_write_at(int fd, struct bytes what, uint64_t at);
/* P2P_ERR_FULL if `size` more bytes would leave less than a tenth of the disk free. */
int file_disk_check_room(int fd, uint64_t size);
/* Sets the modification time and the executable bit. */
int file_disk_set_attributes(int fd, const struct file_attributes *a);

#endif
