/* SPDX-License-Identifier: Apache-2.0 */
/* premature.h: the snapshots that this node has rejected because they were dated in the future.
 *
 * When its date arrives, such a snapshot looks newer than the changes that were made after it. Only a node that has
 * seen it early knows better, so that knowledge is stored. */
#ifndef P2POS_MEMBERSHIP_PREMATURE_H
#define P2POS_MEMBERSHIP_PREMATURE_H

#include "proto/membership/events.h"
#include "proto/p2pos/snapshot.h"

#define PREMATURE_NOTE "premature"
#define PREMATURE_MAX  8 /* a further snapshot replaces the one that was seen first */

/* Owns no memory. Zero is empty. */
struct premature {
	uint8_t hashes[PREMATURE_MAX][SNAPSHOT_HASH_BYTES]; /* the latest first; unused entries are zero */
};

/* Is `s` one of these snapshots, or derived from one, that `current` does not include? */
bool premature_covers(const struct premature *p, const struct snapshot *s, const struct snapshot *current);
bool premature_contains(const struct premature *p, const uint8_t hash[SNAPSHOT_HASH_BYTES]);
/* Adds a snapshot whose signatures and chain have been verified, and asks the owner to store the set. */
void premature_add(struct premature *p, const struct snapshot *s, const struct snapshot *current,
	struct membership_events *events);
/* Ignores other notes, and a damaged value. */
void premature_load(struct premature *p, const char *key, struct bytes value);

#endif
