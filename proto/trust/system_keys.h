/* SPDX-License-Identifier: Apache-2.0 */
/* system_keys.h: the public system keys that a node's configuration lists.
 *
 * There is more than one only while the key is being replaced. Even then a single key is current: the one that signed
 * the proof of the current snapshot. A later key of the list becomes current with a snapshot of a later generation
 * (proto/p2pos/reset.h). An earlier one never does again, so the holder of the old key cannot undo a replacement. */
#ifndef P2POS_TRUST_SYSTEM_KEYS_H
#define P2POS_TRUST_SYSTEM_KEYS_H

#include "proto/p2pos/admin_proof.h"

#define SYSTEM_KEYS_MAX       4 /* a further key is refused */
#define SYSTEM_KEYS_TEXT_SIZE (SYSTEM_KEYS_MAX * KEY_TEXT_SIZE)

/* Owns no memory. Zero is the empty list. */
struct system_keys {
	size_t count;
	struct key_public at[SYSTEM_KEYS_MAX]; /* oldest first, each once */
};

static inline struct system_keys system_keys_of(const struct key_public *key)
{
	return (struct system_keys){.count = 1, .at = {*key}};
}

/* Returns the index of the key, or `count` if it is not listed. */
size_t system_keys_find(const struct system_keys *keys, const struct key_public *key);
bool system_keys_has(const struct system_keys *keys, const struct key_public *key);
/* Appends the key unless it is listed. Returns 0 or P2P_ERR_FULL. */
int system_keys_add(struct system_keys *keys, const struct key_public *key);
void system_keys_remove(struct system_keys *keys, const struct key_public *key);

/* Returns the key, from index `first` on, against which to verify the proof; NULL if the list is empty. The last key is
 * returned without a check, so the usual list of one costs nothing here. */
const struct key_public *system_keys_select(const struct system_keys *keys, size_t first, const struct admin_proof *p);
/* Returns whether a node with this list would go from the key `current` to the key `next`. */
bool system_keys_allows_change(
	const struct system_keys *keys, const struct key_public *current, const struct key_public *next);

/* The text has base64 keys with commas between them, and may be empty. Returns 0, P2P_ERR_INVALID or P2P_ERR_FULL. */
int system_keys_parse(struct bytes text, struct system_keys *ret);
const char *system_keys_text(const struct system_keys *keys, char to[SYSTEM_KEYS_TEXT_SIZE]);

/* The raw keys, for the node metadata. A malformed value is decoded as the empty list. */
struct bytes system_keys_encode(const struct system_keys *keys);
struct system_keys system_keys_decode(struct bytes raw);

#endif
