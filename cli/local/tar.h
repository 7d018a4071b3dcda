/* SPDX-License-Identifier: Apache-2.0 */
/* tar.h: tar archives (ustar) and their gzip form. They are read as a stream, and written as one or in memory. */
#ifndef P2POS_CLI_LOCAL_TAR_H
#define P2POS_CLI_LOCAL_TAR_H

#include "proto/base/buf.h"

#define TAR_NAME_MAX 100 /* bytes of a member's name; more is P2P_ERR_TOO_LARGE */
#define TAR_BLOCK    512 /* a header is one block, and content is padded to whole blocks */

/* Appends one plain file of mode 0600. `mtime` in seconds since 1970. P2P_ERR_TOO_LARGE for the name or
 * when `out` is full. */
int tar_put(struct buf *out, const char *name, struct bytes content, int64_t mtime);

/* Appends the two empty blocks that end an archive. */
int tar_end(struct buf *out);

/* Appends `in`, compressed as a gzip file (RFC 1952). P2P_ERR_TOO_LARGE when `out` is full. */
int tar_gzip(struct bytes in, struct buf *out);

/* Appends the archive in `in`, which is plain or compressed with gzip. P2P_ERR_INVALID when the compressed data is
 * damaged or truncated; P2P_ERR_TOO_LARGE when `out` is full, so give it a maximum. */
int tar_unzip(struct bytes in, struct buf *out);

/* Writes a gzip file to a duplicate of `fd`, even without `compress`. Each function fails with errno set. After the
 * header of a file, whose name must fit, tar_write() takes its `size` bytes. tar_finish() also frees `out`. */
struct gzFile_s *tar_create(int fd, bool compress);
bool tar_write_header(struct gzFile_s *out, const char *name, size_t size, int64_t mtime);
bool tar_write(void *out, struct bytes content);
bool tar_finish(struct gzFile_s *out);

/* Reads an archive that is plain or compressed with gzip. An error sticks, and looks like the end of the archive. */
struct tar_reader {
	struct gzFile_s *file;
	size_t max, at, end; /* the limit, the position and the end of the current file, in decompressed bytes */
	int err; /* P2P_ERR_INVALID for damaged compressed data, P2P_ERR_TOO_LARGE beyond `max`, P2P_ERR_IO */
};
void tar_open(struct tar_reader *r, int take_fd, size_t max);
bool tar_is_compressed(struct tar_reader *r);
/* Moves to the next plain file. Returns false at the end, and if this is no archive. `name` has TAR_NAME_MAX + 1 bytes.
 */
bool tar_next(struct tar_reader *r, char *name, size_t *ret_size);
/* Appends up to `size` bytes of the current file, which `out` must have room for. Returns false if there are none.
 * Before the first tar_next(), the whole stream counts as the current file. */
bool tar_read(struct tar_reader *r, size_t size, struct buf *out);
/* Returns `err`. With `must_verify`, it first reads the rest, because the checksum of gzip is at the end. */
int tar_close(struct tar_reader *r, bool must_verify);

/* The version that zlib reports at run time. */
const char *tar_library_version(void);

#endif
