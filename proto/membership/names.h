/* SPDX-License-Identifier: Apache-2.0 */
/* names.h: the ownership of node names (docs/internals/p2pos.md 3.9).
 *
 * A node can claim any name. A name therefore belongs to the first peer that used it, and stays reserved for 30 days
 * after that peer stops using it. Names are case-insensitive, like host names.
 *
 * This table does not know the membership. metadata_gossip.h overrides an owner that is no longer a member. */
#ifndef P2POS_MEMBERSHIP_NAMES_H
#define P2POS_MEMBERSHIP_NAMES_H

#include "proto/base/clock.h"
#include "proto/p2pos/metadata.h"

#define NAMES_KEPT_SEC (30 * INT64_C(86400))
#define NAMES_PAST_MAX 8 /* former names of one peer; beyond it, the one released first is forgotten */

struct name_row;

/* Zero is empty. */
struct names {
	struct name_row *rows;
};

/* The owner of a name, as it is stored. */
struct name_owner {
	char name[NODE_NAME_SIZE]; /* in lower case */
	struct peer_id peer;       /* none: the name has no owner any more */
	wall_t left;               /* when the peer stopped using it; WALL_ZERO = it still does */
};

void names_deinit(struct names *n);

/* Restores a stored entry. Returns false if it has expired and can be deleted. */
bool names_load(struct names *n, const struct name_owner *o, wall_t wall);

/* Returns false if the name has no owner. */
bool names_owner(const struct names *n, struct bytes name, wall_t wall, struct name_owner *ret);

/* Records that `peer` uses the name. Returns false if another peer owns it. Otherwise `ret_changed` is the entry to
 * store, or is empty if nothing has changed. */
bool names_claim(struct names *n, struct bytes name, const struct peer_id *peer, wall_t wall,
	struct name_owner *ret_changed);

/* Records that `peer` no longer uses the name. Returns true if there is something to store: the entry in `ret_changed`,
 * and in `ret_forgotten` an evicted one, which may be empty. */
bool names_release(struct names *n, struct bytes name, const struct peer_id *peer, wall_t wall,
	struct name_owner *ret_changed, struct name_owner *ret_forgotten);

/* Returns the entries of the released names, the latest release first. The caller frees the array. */
struct name_owner *names_list_released(const struct names *n, size_t *ret_count);

/* Deletes an entry, which must exist. */
void names_forget(struct names *n, const struct name_owner *o);

/* Assigns the name to `peer`, replacing any previous owner. */
void names_accept(struct names *n, struct bytes name, const struct peer_id *peer,
	struct name_owner *ret_changed);

#endif
