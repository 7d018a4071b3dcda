/* SPDX-License-Identifier: Apache-2.0 */
/* tar.h: a tar archive (ustar) made in memory, and its gzip form. */
#ifndef P2POS_CLI_LOCAL_TAR_H
#define P2POS_CLI_LOCAL_TAR_H

#include "proto/base/buf.h"

#define TAR_NAME_MAX 100 /* bytes of a member's name; more is P2P_ERR_TOO_LARGE */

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

/* The next plain file of an archive; false at its end, and where it is none. `name` has TAR_NAME_MAX + 1
 * bytes, `content` is borrowed. */
bool tar_next(struct bytes *archive, char *name, struct bytes *ret_content);

/* The version that zlib reports at run time. */
const char *tar_library_version(void);

#endif
