/* SPDX-License-Identifier: Apache-2.0 */
/* key_change.h: signs the membership and the revocations with a new system key.
 *
 * The result is a snapshot whose reset starts the next generation, and further resets for the revoked keys that do not
 * fit into that one. The old private key is not needed. */
#ifndef P2POS_TRUST_KEY_CHANGE_H
#define P2POS_TRUST_KEY_CHANGE_H

#include "proto/p2pos/snapshot.h"
#include "proto/trust/revoked_keys.h"

#define KEY_CHANGE_RESETS_MAX (REVOKED_KEYS_CAPACITY / RESET_REVOKED_MAX)

struct key_change {
	const struct snapshot *current;
	struct key_public current_key;
	const struct peer_id *revoked; /* as from revoked_keys_list() */
	size_t revoked_count;          /* at most REVOKED_KEYS_CAPACITY */
	const struct key_pair *system; /* may be the current key, to sign revocations that an earlier change missed */
};

/* Attaches the reset to `next`, a successor of the current snapshot with a proof from the new key. Returns 0,
 * P2P_ERR_FULL if no reset number is left, or P2P_ERR_TOO_LARGE. */
int key_change_sign_snapshot(const struct key_change *k, struct snapshot *next);
/* Then signs further reset number `i`, counted from 0. Returns false if there are fewer. */
bool key_change_sign_revocations(const struct key_change *k, const struct snapshot *next, size_t i, struct reset *ret);

#endif
