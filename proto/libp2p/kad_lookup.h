/* SPDX-License-Identifier: Apache-2.0 */
/* kad_lookup.h: one search for a peer in a DHT: whom to ask next, and what came of it.
 *
 *	kad_lookup_add() for each peer to begin with;
 *	until kad_lookup_is_over():
 *		kad_lookup_next()   whom to ask; its answer or its failure is told back
 *		kad_lookup_found()  where the peer may be, as somebody said: try it
 *
 * Anybody may lie: name peers that are nowhere, without end, or wrong addresses. So who told of a peer answers for
 * it: after KAD_BAD_REFERRALS_MAX that did not answer, the others that he named are left out; and what he says of the peer
 * itself is KAD_ADDRS_MAX addresses at most, which prove nothing before the handshake does. */
#ifndef P2POS_LIBP2P_KAD_LOOKUP_H
#define P2POS_LIBP2P_KAD_LOOKUP_H

#include "proto/base/clock.h"
#include "proto/libp2p/kad.h"

#define KAD_CANDIDATES_MAX 160   /* the one farthest off makes room */
#define KAD_ASKED_MAX      64    /* then it is over */
#define KAD_AT_ONCE        10    /* questions under way, without those that wait for … */
#define KAD_SLOW_MS        1000  /* … longer than this; with them … */
#define KAD_OPEN_MAX       20
#define KAD_ANSWER_MS      5000  /* to be counted as a failure by the owner */
#define KAD_LOOKUP_MS      30000 /* then it is over */
#define KAD_BAD_REFERRALS_MAX      3
#define KAD_FOUND_MAX      16    /* tellers of addresses; further ones are not heard */

struct kad_candidate {
	struct kad_peer peer;
	struct kad_id at;
	uint8_t state;    /* enum in kad_lookup.c */
	uint8_t wrong;    /* of those that it named, so many did not answer */
	struct peer_id teller; /* answers for it; none: we knew it */
	struct peer_id other;  /* named it, too, and takes over when the first has lied; none: nobody */
	mono_t asked;
};

struct kad_lookup {
	struct peer_id target;
	struct kad_id at;
	mono_t ends;
	size_t count;
	struct kad_candidate *list; /* owned, nearest first */
	size_t asked, open;
	size_t found_count, found_told;
	struct kad_peer *found; /* owned: one entry a teller */
	struct kad_peer *heard; /* owned: room for one answer */
};

void kad_lookup_init(struct kad_lookup *l, const struct peer_id *target, mono_t now);
void kad_lookup_deinit(struct kad_lookup *l);

/* One that is known beforehand. */
void kad_lookup_add(struct kad_lookup *l, const struct kad_peer *p);

/* Whom to ask where the target is; borrowed until the next call. NULL: nobody now. */
const struct kad_peer *kad_lookup_next(struct kad_lookup *l, mono_t now);

/* What came of it. An answer that cannot be read is a failure. `knows`: NULL, or who may be asked at all. */
void kad_lookup_answer(struct kad_lookup *l, const struct peer_id *from, struct bytes message,
	bool (*may_ask)(void *arg, const struct peer_id *peer), void *arg);
void kad_lookup_failed(struct kad_lookup *l, const struct peer_id *from);

/* Addresses of the target, as one peer said; borrowed likewise. NULL: nothing new. */
const struct kad_peer *kad_lookup_found(struct kad_lookup *l);

/* Nobody is asked any more, and nobody is left to ask. */
bool kad_lookup_is_over(const struct kad_lookup *l, mono_t now);
/* When to look again without news. */
mono_t kad_lookup_deadline(const struct kad_lookup *l, mono_t now);

#endif
