/* SPDX-License-Identifier: Apache-2.0 */
/* chain.h: the signed ancestry of a snapshot (docs/internals/p2pos.md section 3.5, features.md N-02).
 *
 * Snapshots are ordered only by their issue time. If two are derived from the same snapshot, the later one silently
 * reverts the other's change. The chain makes this detectable. It is the snapshot's JSON member "chain":
 *
 *   {"prev","before","sig"}
 *
 * `prev` is the hex hash of the parent snapshot, or "" in a cluster's first snapshot. `before` has the first 16 hex
 * digits of the hashes of earlier ancestors, newest first. With it, a node that missed some snapshots can still
 * distinguish a descendant from a fork.
 *
 * `sig` is the issuer's signature of p2pos/chain|cluster_id|hash of this snapshot|prev|before. The prefix contains a
 * character that is invalid in a cluster_id, so the text cannot be confused with another signed text.
 *
 * The chain is not part of the snapshot's own signed text. Implementations that do not know it drop it, and the
 * snapshot is the same with or without it. */
#ifndef P2POS_P2POS_CHAIN_H
#define P2POS_P2POS_CHAIN_H

#include "proto/p2pos/signature.h"

#define CHAIN_HASH_BYTES   32 /* size of a snapshot hash */
#define CHAIN_BEFORE_MAX   15 /* ancestors before `prev`; older ones are omitted */
#define CHAIN_BEFORE_BYTES 8  /* hash prefix of each of these ancestors */

struct json_t;

/* Owns no memory. A zeroed struct means that the snapshot has no chain. */
struct chain {
	bool is_given;
	bool is_first;                  /* the snapshot has no parent, and `prev` is zero */
	uint8_t prev[CHAIN_HASH_BYTES];
	size_t before_count;
	uint8_t before[CHAIN_BEFORE_MAX][CHAIN_BEFORE_BYTES];
	struct signature sig;
};

/* Returns the unsigned chain for a child of the snapshot with the hash `prev` and the chain `of_prev`, which may be
 * zeroed. `prev` is NULL for a cluster's first snapshot. */
struct chain chain_after(const uint8_t prev[CHAIN_HASH_BYTES], const struct chain *of_prev);

/* Appends the text to sign. `hash` is that of the snapshot that contains the chain. */
void chain_signed_text(
	struct buf *out, const struct chain *ch, const char *cluster_id, const uint8_t hash[CHAIN_HASH_BYTES]);

/* Parses an object whose limits jsonscan.h has checked. Returns 0 or P2P_ERR_INVALID. */
int chain_from_json(const struct json_t *o, struct chain *ret);
/* Appends the JSON object. On P2P_ERR_TOO_LARGE, a part of it may have been appended. */
int chain_print(struct buf *out, const struct chain *ch);

/* Returns whether the chain lists the snapshot with this hash as an ancestor. */
bool chain_has_ancestor(const struct chain *ch, const uint8_t hash[CHAIN_HASH_BYTES]);

/* Returns whether the two chains list a common ancestor. */
bool chain_shares_ancestor(const struct chain *a, const struct chain *b);

#endif
