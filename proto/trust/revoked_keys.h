/* SPDX-License-Identifier: Apache-2.0 */
/* revoked_keys.h: the admin keys that the system key has revoked.
 *
 * The set only grows. For each key it keeps the newest reset that names it (proto/p2pos/reset.h). That reset proves the
 * revocation to other nodes, and says which snapshot of that admin stays valid. Resets are ordered by number and then
 * by a hash of their content, so nodes that have seen the same resets in any order have the same set. */
#ifndef P2POS_TRUST_REVOKED_KEYS_H
#define P2POS_TRUST_REVOKED_KEYS_H

#include "proto/p2pos/reset.h"

#define REVOKED_KEYS_MAX 1024 /* `admin revoke` refuses a further key */
/* Leaves room for revocations that were signed concurrently. A further key is rejected only while the reset of the
 * current snapshot names it. */
#define REVOKED_KEYS_CAPACITY 2048

struct revoked_digest {
	uint8_t at[16]; /* zero for the empty set */
};

/* What a reset is verified against. Both are borrowed. */
struct trust_anchor {
	const char *cluster_id;
	const struct key_public *system; /* NULL: no reset is accepted */
};

/* Zero is the empty set. The first three fields may be read. */
struct revoked_keys {
	size_t count, reset_count;
	struct revoked_digest digest;
	struct revoked_key *keys;     /* sorted by peer ID */
	struct revoking_reset *resets; /* newest first; each is the newest for at least one key */
};

void revoked_keys_deinit(struct revoked_keys *set);
bool revoked_digest_eq(const struct revoked_digest *a, const struct revoked_digest *b);

/* Returns whether the reset would change the set if it were valid. This costs no signature check. */
bool revoked_keys_lacks(const struct revoked_keys *set, const struct reset *r);
/* Verifies and adds a reset that the set lacks, and ignores any other. Returns 0 or P2P_ERR_SIGNATURE. */
int revoked_keys_merge(struct revoked_keys *set, const struct reset *r, const struct trust_anchor *anchor);
/* Gets a key that has been added and that this function has not returned yet. Returns false if there is none. */
bool revoked_keys_take_new(struct revoked_keys *set, struct peer_id *ret);

bool revoked_keys_has(const struct revoked_keys *set, const struct peer_id *admin);
/* Returns whether a snapshot is invalid because its issuer is revoked. `attached` is its verified reset, or NULL.
 * Only a reset that names the issuer can exempt it: the signer of another may not have known of the revocation. */
bool revoked_keys_refuses(const struct revoked_keys *set, const struct peer_id *issuer, const uint8_t hash[32],
	const struct reset *attached);
/* Returns all `count` keys, ending with the most recently revoked. The caller frees the array. */
struct peer_id *revoked_keys_list(const struct revoked_keys *set);
/* `i` is below `reset_count`; 0 is the newest. The result is borrowed until the set changes. */
const struct reset *revoked_keys_get_reset(const struct revoked_keys *set, size_t i);

/* Appends the stored form, one reset per line, to a buffer without a size limit. */
void revoked_keys_encode(const struct revoked_keys *set, struct buf *out);
/* Adds the stored resets, and skips damaged lines. They are not verified again, so that a revocation outlives the
 * system key that signed it. */
void revoked_keys_load(struct revoked_keys *set, struct bytes stored);

#endif
