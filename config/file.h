/* SPDX-License-Identifier: Apache-2.0 */
/* file.h: read a small file whole; replace or create one so that a crash leaves the old one or
 * the new one, never a torn one. */
#ifndef P2POS_CONFIG_FILE_H
#define P2POS_CONFIG_FILE_H

#include "proto/base/buf.h"

#include <sys/types.h>

/* Who may read a file, as far as a secret in it cares. */
struct file_info {
	mode_t mode; /* permission bits */
	uid_t owner;
};

/* Appends the whole of a regular file to `out`, whose max bounds it. P2P_ERR_NOT_FOUND,
 * P2P_ERR_DENIED, P2P_ERR_TOO_LARGE, P2P_ERR_IO (also: not a regular file). `ret_info` may be
 * NULL. Symbolic links are followed. */
int file_read(const char *path, struct buf *out, struct file_info *ret_info);

/* The same for a secret: refuses a symbolic link as the last part of the path (P2P_ERR_MISMATCH). */
int file_read_nofollow(const char *path, struct buf *out, struct file_info *ret_info);

/* Reads the start of a file, such as one in /proc, into `to` and adds a NUL. Returns `to`, which is empty if the file
 * cannot be read. */
char *file_read_start(const char *path, char *to, size_t size);

/* Replaces `path` (or creates it): written beside it, synced, renamed, directory synced. An
 * existing file keeps its mode and, where we may, its owner and group; a new one gets `mode`.
 * A symbolic link is replaced at its target. P2P_ERR_DENIED, P2P_ERR_IO. */
int file_replace(const char *path, struct bytes text, mode_t mode);

/* As file_replace(), but P2P_ERR_EXISTS when `path` is there, also when somebody else creates it
 * meanwhile. */
int file_create(const char *path, struct bytes text, mode_t mode);
/* The same for content that `fill` writes to `fd`. It returns false with errno set. */
typedef bool file_fill_fn(void *arg, int fd);
int file_create_with(const char *path, file_fill_fn *fill, void *arg, mode_t mode);

/* Excludes other editors of an existing file or directory, from before it is read until the change has taken effect.
 * The lock is a flock(2) on the file itself: it leaves nothing behind, and only a user who can read the file can hold
 * it. Returns P2P_ERR_BUSY after `wait_ms`. If the file cannot be opened, `*ret_lock` is -1 and errno says why. */
int file_lock(const char *path, int64_t wait_ms, int *ret_lock);
/* As file_replace(), and moves `*lock` to the new file before anyone can open it. */
int file_replace_locked(const char *path, struct bytes text, mode_t mode, int *lock);
/* Does nothing if `lock` is -1. */
void file_unlock(int lock);

/* Write all of `data`, or the rest of `from`, to a descriptor that blocks. Both return 0 or an errno value. */
int file_write_all(int fd, struct bytes data);
int file_copy_all(int from, int to);

/* What tells a file from any other on this machine, whatever it is called where: "device:inode". */
#define CONFIG_FILE_ID_SIZE 48
struct stat;
const char *config_file_id(const struct stat *st, char to[CONFIG_FILE_ID_SIZE]);

/* Syncs a directory, so that a rename or a new file in it survives a power cut. */
int file_sync_dir(const char *dir);

/* Removes a file or a directory with its content, as far as it can. It follows no symbolic link. */
void file_remove_tree(const char *path);

#endif
