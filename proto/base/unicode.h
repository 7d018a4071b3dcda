/* SPDX-License-Identifier: Apache-2.0 */
/* unicode.h: UTF-8 characters, their widths, and comparison without regard to case, in every script. */
#ifndef P2POS_BASE_UNICODE_H
#define P2POS_BASE_UNICODE_H

#include "proto/base/buf.h"

/* Returns the first character of `in`, which must not be empty, and its length in bytes. For invalid UTF-8 it returns
 * the first byte. */
uint32_t unicode_decode(struct bytes in, size_t *ret_len);
/* Appends a valid character. Returns 0 or P2P_ERR_TOO_LARGE. */
int unicode_put(struct buf *out, uint32_t c);
/* The columns that a character takes on a UTF-8 terminal: 0, 1 or 2. */
int unicode_width(uint32_t c);
/* The number of characters. An invalid sequence counts as one. */
size_t unicode_count(struct bytes text);
/* The first `max` bytes, or up to three fewer so that no character is split. */
struct bytes unicode_head(struct bytes text, size_t max);

/* Replaces the content of `to` with the case-folded text in Normalization Form C, and returns it. Two texts that differ
 * only in case, or in how their accents are encoded, give the same bytes. Text that is not UTF-8 is copied. */
struct bytes unicode_fold(struct buf *to, struct bytes text);

/* Returns true if `a` and `b` have the same folded form. */
bool unicode_equals(struct bytes a, struct bytes b);

/* The version that libunistring reports at run time, with one byte for each of its three numbers. */
int unicode_library_version(void);

#endif
