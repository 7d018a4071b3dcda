/* SPDX-License-Identifier: Apache-2.0 */
/* file_disk.h: disk I/O for file transfers. These functions can block, so they run on the thread pool
 * (daemon/io/thread_pool.h) unless stated otherwise. */
#ifndef P2POS_MESSAGES_FILE_DISK_H
#define P2POS_MESSAGES_FILE_DISK_H

#include "proto/messages/file_pack.h"

#define FILE_DISK_MODE 0640 /* with which a received file is created */

/* ---- spooled files: the content, followed by the hash list ---- */

/* Creates an empty file after checking that `size` bytes fit. `path` is a template that ends in XXXXXX. */
int file_disk_new(char *path, uint64_t size, uint64_t reserve_max, int *ret_fd);
/* Syncs a spooled file, and computes its size and root hash from its hash list. Returns 0, P2P_ERR_INVALID,
 * P2P_ERR_NOT_FOUND or P2P_ERR_IO. */
int file_disk_finish_spooled(const char *path, struct file_offer *ret);
/* Opens a spooled file and gets the size of its content. Can return P2P_ERR_NOT_FOUND or P2P_ERR_INVALID. */
int file_disk_open_spooled(const char *path, int *ret_fd, uint64_t *ret_size);
/* Returns the length of piece `number`, or of the hash list for FILE_LIST. */
size_t file_disk_len(uint64_t size, uint32_t number);
/* Reads a piece or the hash list into `to`. Returns P2P_ERR_NOT_FOUND if there is no such piece or the file is
 * deleted. With `is_nonblocking`, which is safe on the event loop, it returns P2P_ERR_AGAIN unless the data is
 * cached. */
int file_disk_read(int fd, uint64_t size, uint32_t number, bool is_nonblocking, uint8_t *to);

/* ---- incoming files ---- */

enum file_progress {
	FILE_NOT_STARTED,
	FILE_PARTIAL,   /* some pieces may be stored */
	FILE_PUBLISHED, /* it is complete and already has its final name */
};
/* Opens or creates the part file. Returns P2P_ERR_FULL as file_disk_check_room() does. */
int file_disk_open(const char *path, uint64_t size, uint64_t reserve_max, int *ret_fd, enum file_progress *ret);
/* Hashes every piece, to find those that are already stored. */
int file_disk_check(int fd, uint64_t size, const struct file_hash *list, bool *ret_stored);
/* Appends piece `number`, from 1, of a partial or published file. Returns P2P_ERR_MISMATCH if it has been modified. */
int file_disk_read_part(
	const char *path, uint64_t size, uint32_t number, const struct file_hash *hash, struct buf *out);
/* Verifies and writes a piece. Returns P2P_ERR_MISMATCH if it does not match `hash`. */
int file_disk_put(int fd, uint32_t piece, struct bytes data, const struct file_hash *hash);
/* Copies the whole content of the spooled file `kept` to `fd`. */
int file_disk_copy(const char *kept, int fd, uint64_t size);
/* Gives the complete file at `path` its attributes and its name in the same directory, or a copy's name if taken.
 * It keeps its old name too, so that a call after a restart finds the name instead of storing a second copy.
 * `ret_path` has `room` bytes. P2P_ERR_EXISTS if FILE_COPIES_MAX names are taken. */
int file_disk_publish(int fd, const char *path, const struct file_offer *offer, char *ret_path, size_t room);

/* ---- directories (file_unpack.c) ---- */

/* Like file_disk_publish(), for an archive: the directory appears complete or not at all. P2P_ERR_INVALID if the
 * archive is malformed or has an entry that is not allowed. */
int file_disk_unpack(
	int fd, const char *path, const struct file_offer *offer, uint64_t reserve_max, char *ret_path, size_t room);
/* Removes the part file `path`, and what file_disk_unpack() or file_disk_split() has left beside it. */
void file_disk_remove_part(const char *path);

/* ---- packs (file_split.c) ---- */

struct received_pack {
	struct file_list files;
	char stored_as[FILE_PACK_FILES_MAX][FILE_STORED_MAX + 1];
};

/* Like file_disk_publish() for each file, and sets `stored_as`. P2P_ERR_MISMATCH if the list does not describe them. */
int file_disk_split(int fd, const char *path, uint64_t reserve_max, struct received_pack *pack);

/* For file_unpack.c, file_split.c and spool.c. */
int file_disk_error(void); /* translates errno */
int file_disk_read_at(int fd, uint8_t *to, size_t len, uint64_t from);
int file_disk_write_at(int fd, struct bytes what, uint64_t at);
/* P2P_ERR_FULL if `size` more bytes would not leave the reserve of file_fits_disk() free. */
int file_disk_check_room(int fd, uint64_t size, uint64_t reserve_max);
/* Sets the modification time and the mode, where they are known. */
int file_disk_set_attributes(int fd, const struct file_attributes *a);
/* The same, but a file gets no more than it was created with. Only those who may read it may execute it. */
int file_disk_limit_attributes(int fd, struct file_attributes a);
/* Links `path` into `dir` as a free copy of `name`. If it has a second link already, this only finds that name. */
int file_disk_link(int dir, const char *path, const char *name, char ret_name[FILE_STORED_MAX + 1]);

#endif
