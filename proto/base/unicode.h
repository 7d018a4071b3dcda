/* SPDX-License-Identifier: Apache-2.0 */
/* unicode.h: compares text without regard to case, in every script. It is the only user of libunistring. */
#ifndef P2POS_BASE_UNICODE_H
#define P2POS_BASE_UNICODE_H

#include "proto/base/buf.h"

/* Replaces the content of `to` with the case-folded text in Normalization Form C, and returns it. Two texts that differ
 * only in case, or in how their accents are encoded, give the same bytes. Text that is not UTF-8 is copied. */
struct bytes unicode_fold(struct buf *to, struct bytes text);

/* Returns true if `a` and `b` have the same folded form. */
bool unicode_equals(struct bytes a, struct bytes b);

/* The version that libunistring reports at run time, with one byte for each of its three numbers. */
int unicode_library_version(void);

#endif
