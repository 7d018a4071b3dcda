/* SPDX-License-Identifier: Apache-2.0 */
/* names.h: whose a name is (docs/p2pos.md, cards).
 *
 * Anybody can call himself anything, so a name belongs to the first who bore it, and stays his for
 * 30 days after he stopped: a machine that comes up as "db1" where another one was "db1" last week
 * is not obeyed in its place until somebody says so. Upper and lower case are one, as in host names. */
#ifndef P2POS_MEMBERSHIP_NAMES_H
#define P2POS_MEMBERSHIP_NAMES_H

#include "proto/base/clock.h"
#include "proto/p2pos/metadata.h"

#define NAMES_KEPT_SEC (30 * INT64_C(86400))
#define NAMES_PAST_MAX 8 /* names that a peer bears no more; the one left first is forgotten */

struct name_row;

/* All zero: none. */
struct names {
	struct name_row *rows;
};

/* Whose a name is, as it is stored. */
struct name_owner {
	char name[NODE_NAME_SIZE]; /* in lower case */
	struct peer_id peer;       /* none: it is nobody's any more */
	wall_t left;               /* when he stopped bearing it; WALL_ZERO = he does */
};

void names_deinit(struct names *n);

/* Puts back what was stored; false: that is over, and may be forgotten. */
bool names_load(struct names *n, const struct name_owner *o, wall_t wall);

/* False: it is nobody's. */
bool names_owner(const struct names *n, struct bytes name, wall_t wall, struct name_owner *ret);

/* `peer` bears it from now on. False when it is another's. True: it is his, and `ret_changed` (may be
 * none) says what has to be stored. */
bool names_claim(struct names *n, struct bytes name, const struct peer_id *peer, wall_t wall,
	struct name_owner *ret_changed);

/* He does so no more. True with what has to be stored: the name, and in `ret_forgotten` one that made
 * room (or none). */
bool names_release(struct names *n, struct bytes name, const struct peer_id *peer, wall_t wall,
	struct name_owner *ret_changed, struct name_owner *ret_forgotten);

/* It is his, whoever's it was. */
void names_accept(struct names *n, struct bytes name, const struct peer_id *peer,
	struct name_owner *ret_changed);

#endif
