/* SPDX-License-Identifier: Apache-2.0 */
/* archive.h: the format in which a directory is transferred.
 *
 * It is a subset of GNU tar, so that a node of an earlier release stores a usable NAME.tar: regular files, directories
 * and symbolic links, with their modification time and file_limit_mode(). Neither a path nor a link can leave the
 * directory into which it is unpacked, provided that no entry is created below a link.
 *
 * An archive is a sequence of entries, followed by ARCHIVE_END_BYTES zero bytes. Each entry is a header and the
 * content, padded with zeros to a multiple of ARCHIVE_BLOCK. A directory comes before its content. */
#ifndef P2POS_MESSAGES_ARCHIVE_H
#define P2POS_MESSAGES_ARCHIVE_H

#include "proto/messages/file.h"

#define ARCHIVE_BLOCK      512
#define ARCHIVE_END_BYTES  1024
#define ARCHIVE_HEADER_MAX 3584                  /* with a long path and a long link target */
#define ARCHIVE_MTIME_MAX  INT64_C(077777777777) /* in the year 2242 */
/* A directory beyond one of these limits is refused by the sender and by the recipient. */
#define ARCHIVE_PATH_MAX    1023
#define ARCHIVE_DEPTH_MAX   32
#define ARCHIVE_ENTRIES_MAX 100000

struct archive_entry {
	char path[ARCHIVE_PATH_MAX + 1];
	char target[ARCHIVE_PATH_MAX + 1]; /* not empty for a symbolic link, whose kind is FILE_REGULAR */
	enum file_kind kind;
	unsigned denied; /* the permissions that it lacks, of 0644 or 0755; 0 for a link */
	uint64_t size; /* less than FILE_BYTES_MAX; 0 for a directory or a link */
	int64_t mtime; /* seconds since 1970, 0 to ARCHIVE_MTIME_MAX */
};

/* True for a relative path within the limits, without control characters or empty, "." and ".." components. */
bool archive_path_is_safe(struct bytes path);
/* True if a link at the safe path `path` stays inside the archive. Its target must be relative, and may have ".." only
 * at its start: after a name, which can be another link, the meaning of ".." is not known. */
bool archive_link_is_safe(struct bytes path, struct bytes target);

/* The number of zero bytes that follow `size` bytes of content. */
size_t archive_padding(uint64_t size);

/* Writes the header of `e` and returns its length. */
size_t archive_print_header(const struct archive_entry *e, uint8_t to[ARCHIVE_HEADER_MAX]);

/* Reads the header at the front of `in`, which holds ARCHIVE_HEADER_MAX bytes or the rest of the archive. It accepts
 * only what archive_print_header() writes. Returns 0, P2P_ERR_NOT_FOUND if `in` is the end, or P2P_ERR_INVALID. */
int archive_parse_header(struct bytes in, struct archive_entry *ret, size_t *ret_len);

#endif
