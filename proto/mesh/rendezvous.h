/* SPDX-License-Identifier: Apache-2.0 */
/* rendezvous.h: chooses a node's neighbours in a large cluster by rendezvous hashing (p2pos.md section 5).
 *
 * Each pair of members has a score, which is a hash of both peer ids. A node chooses the `degree` members with the
 * highest scores. Both ends compute the same score, so their choices mostly agree, and adding or removing one member
 * replaces at most one neighbour. Add all other members first, in any order, and then query. */
#ifndef P2POS_MESH_RENDEZVOUS_H
#define P2POS_MESH_RENDEZVOUS_H

#include "proto/multi/peer_id.h"

/* The fields are private. */
struct rendezvous {
	struct peer_id self;
	uint64_t *best; /* owned; the `count` highest scores, in descending order */
	size_t count, degree;
};

/* `degree` is at least 1. */
void rendezvous_init(struct rendezvous *r, const struct peer_id *self, size_t degree);
void rendezvous_deinit(struct rendezvous *r);

void rendezvous_add(struct rendezvous *r, const struct peer_id *member);
/* With fewer than `degree` members added, every member is chosen. */
bool rendezvous_is_chosen(const struct rendezvous *r, const struct peer_id *member);

#endif
