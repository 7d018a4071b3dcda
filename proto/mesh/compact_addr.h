/* SPDX-License-Identifier: Apache-2.0 */
/* compact_addr.h: a multiaddr on the heap, without the unused bytes of struct maddr. Several are stored for every member. */
#ifndef P2POS_MESH_COMPACT_ADDR_H
#define P2POS_MESH_COMPACT_ADDR_H

#include "proto/multi/maddr.h"

/* Release it with free(). */
struct place {
	uint16_t len;
	uint8_t at[];
};

/* Replaces `*at` with a copy of `a`, and frees the old value. */
void place_set(struct place **at, const struct maddr *a);
/* MADDR_NONE for NULL. */
struct maddr place_get(const struct place *p);

#endif
