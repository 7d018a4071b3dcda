/* SPDX-License-Identifier: Apache-2.0 */
/* short_id.h: abbreviated peer ids, either as tables show them ("12D3KooWDpJ7..kx6nXTN") or as a prefix. This module
 * formats and matches them as text, and does not decode ids. */
#ifndef P2POS_P2POS_SHORT_ID_H
#define P2POS_P2POS_SHORT_ID_H

#include "proto/base/bytes.h"

#define SHORT_ID_SIZE     32 /* the short form and its NUL */
#define SHORT_ID_HEAD_MIN 10 /* longer than "12D3KooW", which almost all ids share */

/* Abbreviates a base58 peer id. `to` has SHORT_ID_SIZE bytes. Returns NULL if the text is too short or too long to be
 * an id. */
char *short_id_text(const char *peer_id, char *to);

/* An abbreviation that a user entered. It borrows the text. */
struct short_id {
	struct bytes head, tail; /* prefix and suffix of the id; the suffix is usually empty */
};

/* Ignores surrounding white space. ".." or "…" marks the omitted part. Returns 0 or P2P_ERR_INVALID. */
int short_id_parse(struct bytes typed, struct short_id *ret);

bool short_id_fits(const struct short_id *s, const char *peer_id);

/* Returns whether `typed` fits the id, and has at least as many of its characters as tables show. Those hold more than
 * 60 bits, so another peer cannot generate a key that fits too. */
bool short_id_identifies(struct bytes typed, const char *peer_id);

/* Returns whether `typed` is the full id with a few wrong characters. An id has no checksum, so that is usually a valid
 * id too, but never that of a real key. */
bool short_id_is_mistyped(struct bytes typed, const char *peer_id);

/* Searches `count` sorted strings and returns the index of the first that could start with the prefix. All matches are
 * consecutive from there. The strings are `const char *` pointers that are `stride` bytes apart. */
size_t short_id_first(const struct short_id *s, const void *texts, size_t count, size_t stride);

#endif
