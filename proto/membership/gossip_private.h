/* SPDX-License-Identifier: Apache-2.0 */
/* gossip_private.h: what metadata_gossip.c and gossip_names.c share. */
#ifndef P2POS_MEMBERSHIP_GOSSIP_PRIVATE_H
#define P2POS_MEMBERSHIP_GOSSIP_PRIVATE_H

#include "proto/base/mem.h"
#include "proto/membership/metadata_gossip.h"

#define uthash_malloc(size) xmalloc(size)
#include <uthash.h>

struct gossip_peer {
	struct peer_id id; /* the key; padded with zeros, so it is hashed whole */
	bool is_member;
	bool is_confirmed;              /* its record has arrived during this run */
	struct held_metadata *metadata; /* owned; may be NULL */
	struct bucket change_rate;
	UT_hash_handle hh;
};

struct gossip_peer *gossip_find_peer(const struct gossip *g, const struct peer_id *id);
struct membership_event *gossip_store_note(struct gossip *g, const char *kind, const char *of, struct bytes value);

/* The name from the description, or else the claimed one. */
struct bytes gossip_choose_name(const struct gossip *g, const struct metadata *claims);
void gossip_claim_name(struct gossip *g, struct gossip_peer *p, struct bytes name, bool is_new, wall_t wall);
void gossip_release_name(struct gossip *g, const struct gossip_peer *p, wall_t wall);

#endif
