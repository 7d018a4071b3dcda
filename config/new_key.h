/* SPDX-License-Identifier: Apache-2.0 */
/* new_key.h: proof that a node key has never been used.
 *
 * A voter with an empty database may have forgotten promises, so it has to wait before it votes. `p2posctl init` and
 * `join` leave a marker beside a key that they generate, and the daemon removes it at its first start. The marker names
 * its own inode and creation time, so a copy of it in a backup or a container image proves nothing. */
#ifndef P2POS_CONFIG_NEW_KEY_H
#define P2POS_CONFIG_NEW_KEY_H

#include "proto/multi/peer_id.h"

#define NEW_KEY_MARKER "node.key.new"

/* Writes the marker into `dir`. A failure only costs the node one waiting period, so it is not reported. */
void new_key_mark(const char *dir, const struct peer_id *id);

/* Removes the marker durably. Returns whether it proved that this key is new. */
bool new_key_consume(const char *dir, const struct peer_id *id);

#endif
