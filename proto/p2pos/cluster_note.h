/* SPDX-License-Identifier: Apache-2.0 */
/* cluster_note.h: the cluster announcement that a node sends on its local network, for hosts that look for a cluster to
 * join. The text is "CLUSTER_ID|SYSTEM_PUBKEY". It is not authenticated, so anyone can announce any cluster. */
#ifndef P2POS_P2POS_CLUSTER_NOTE_H
#define P2POS_P2POS_CLUSTER_NOTE_H

#include "proto/keys/key.h"
#include "proto/p2pos/cluster_id.h"

#define CLUSTER_NOTE_SIZE (CLUSTER_ID_SIZE + 1 + KEY_TEXT_SIZE)

struct cluster_note {
	char cluster_id[CLUSTER_ID_SIZE];
	struct key_public system;
};

/* `to` has CLUSTER_NOTE_SIZE bytes. Returns `to`. */
char *cluster_note_text(const struct cluster_note *n, char *to);

/* Returns 0 or P2P_ERR_INVALID. */
int cluster_note_parse(struct bytes text, struct cluster_note *ret);

#endif
