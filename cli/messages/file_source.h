/* SPDX-License-Identifier: Apache-2.0 */
/* file_source.h: reads a file, a directory or standard input as the bytes that are transferred.
 *
 * A directory becomes an archive (proto/messages/archive.h). Its entries are sorted, so the same content always has
 * the same hash. Functions return 0 or an errno; these have a special meaning:
 *
 *     EAGAIN   the source changed while it was read
 *     ENOTSUP  an entry is not a regular file, a directory or a symbolic link
 *     EXDEV    a symbolic link may point outside the directory
 *     EILSEQ   the path of an entry is not allowed
 *     EFBIG    the source exceeds FILE_BYTES_MAX
 *     E2BIG    the directory exceeds ARCHIVE_ENTRIES_MAX */
#ifndef P2POS_CLI_MESSAGES_FILE_SOURCE_H
#define P2POS_CLI_MESSAGES_FILE_SOURCE_H

#include <sys/stat.h>

#include "proto/messages/archive.h"

/* One entry of a directory tree. */
struct tree_entry {
	const char *path; /* relative to the root */
	int parent;       /* the directory that contains `name` */
	const char *name;
	int fd;                            /* open for reading; -1 for a symbolic link */
	char target[ARCHIVE_PATH_MAX + 2]; /* of a symbolic link; otherwise empty */
	struct stat st;
};

struct tree_walk {
	int (*enter)(void *arg, const struct tree_entry *e); /* before the content of a directory; may be NULL */
	int (*leave)(void *arg, const struct tree_entry *e); /* after it; may be NULL */
	void *arg;
	char path[ARCHIVE_PATH_MAX + 258]; /* after an error, the entry that caused it */
	size_t count;
};

/* Calls both functions for everything below `dir`, and stops at the first error. It follows no symbolic link. */
int tree_walk(struct tree_walk *w, int dir);

struct file_source {
	int fd;
	bool is_stream;          /* it can be read only once, and its size is unknown until then */
	struct file_offer offer; /* the name is left to the caller; the root is known after reading */
	struct tree_walk walk;
	uint64_t reserve_max;                           /* for file_fits_disk(), while a stream is copied */
	void (*on_progress)(void *arg, uint64_t bytes); /* may be NULL */
	int (*on_piece)(void *arg, struct bytes piece); /* may be NULL; an error ends the hashing */
	void *arg;
};

/* Determines the size and the attributes of `fd`, which stays the caller's. It checks all entries of a directory. */
int file_source_init(struct file_source *s, int fd, bool is_stream);
/* Computes the root. */
int file_source_hash(struct file_source *s);
/* Writes the content and its hash list to the empty file `to`, and computes the root. ENOSPC if a stream would use
 * the reserve of the disk. */
int file_source_copy(struct file_source *s, int to);

#endif
