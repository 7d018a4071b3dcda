/* SPDX-License-Identifier: Apache-2.0 */
/* key_history.h: verifies past snapshots across replacements of the system key.
 *
 * The resets of each system key name the key before it. An audit that follows the snapshots back therefore needs
 * only the current key. A former key verifies only snapshots that a later one names as its ancestors. */
#ifndef P2POS_TRUST_KEY_HISTORY_H
#define P2POS_TRUST_KEY_HISTORY_H

#include "proto/p2pos/snapshot.h"

/* Owns no memory. Set `key` to the current system key, and the rest to zero. */
struct key_history {
	struct key_public key, former;
	bool has_former;
};

/* Verifies the newest snapshot at the first call, and then the parent of the last valid one. A failure changes
 * nothing. */
enum snapshot_reason key_history_verify(struct key_history *h, const char *cluster_id, const struct snapshot *s);
/* Has the reset undone this past snapshot? */
bool key_history_is_voided(const struct reset *reset, const struct snapshot *s);

#endif
