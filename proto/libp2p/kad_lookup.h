/* SPDX-License-Identifier: Apache-2.0 */
/* kad_lookup.h: the state of one DHT lookup for a peer.
 *
 *   kad_lookup_add() for each initial peer
 *   until kad_lookup_is_over():
 *           kad_lookup_next()    returns a peer to query; report its response or failure
 *           kad_lookup_found()   returns reported addresses of the target; try to dial them
 *
 * Any peer may lie, by returning an endless series of nonexistent peers or wrong addresses. Each candidate is therefore
 * attributed to its referrer. After KAD_BAD_REFERRALS_MAX of a referrer's candidates have failed, its other candidates
 * are skipped. A peer can report at most KAD_ADDRS_MAX addresses for the target, and they are unverified until a
 * handshake succeeds. */
#ifndef P2POS_LIBP2P_KAD_LOOKUP_H
#define P2POS_LIBP2P_KAD_LOOKUP_H

#include "proto/base/clock.h"
#include "proto/libp2p/kad.h"

#define KAD_CANDIDATES_MAX    160   /* when full, the most distant candidate is evicted */
#define KAD_ASKED_MAX         64    /* the lookup ends after this many requests */
#define KAD_AT_ONCE           10    /* concurrent requests, not counting slow ones */
#define KAD_SLOW_MS           1000  /* a request is slow after this time */
#define KAD_OPEN_MAX          20
#define KAD_ANSWER_MS         5000  /* the caller reports a failure after this time */
#define KAD_LOOKUP_MS         30000 /* the lookup ends after this time */
#define KAD_BAD_REFERRALS_MAX 3
#define KAD_FOUND_MAX         16    /* reports of the target's addresses; further ones are ignored */

struct kad_candidate {
	struct kad_peer peer;
	struct kad_id at;
	uint8_t state;    /* enum in kad_lookup.c */
	uint8_t bad_referrals;    /* how many of its referrals failed */
	struct peer_id referrer; /* the peer that referred us to it; none for an initial peer */
	struct peer_id second_referrer;  /* a second referrer, used if the first is distrusted; may be none */
	mono_t asked;
};

struct kad_lookup {
	struct peer_id target;
	struct kad_id at;
	mono_t ends;
	size_t count;
	struct kad_candidate *list; /* owned; closest first */
	size_t asked, open;
	size_t found_count, found_returned;
	struct kad_peer *found; /* owned; one entry per report */
	struct kad_peer *parsed; /* owned; scratch space for one response */
};

void kad_lookup_init(struct kad_lookup *l, const struct peer_id *target, mono_t now);
void kad_lookup_deinit(struct kad_lookup *l);

/* Adds an initial candidate. */
void kad_lookup_add(struct kad_lookup *l, const struct kad_peer *p);

/* Returns the next peer to query, or NULL if none can be queried now. The result is valid until the next call. */
const struct kad_peer *kad_lookup_next(struct kad_lookup *l, mono_t now);

/* Report the outcome of a request. An unparsable response counts as a failure. Unless `may_ask` is NULL, it selects
 * which of the returned peers become candidates. */
void kad_lookup_answer(struct kad_lookup *l, const struct peer_id *from, struct bytes message,
	bool (*may_ask)(void *arg, const struct peer_id *peer), void *arg);
void kad_lookup_failed(struct kad_lookup *l, const struct peer_id *from);

/* Returns the next report of the target's addresses, or NULL if there is no new one. The result is borrowed. */
const struct kad_peer *kad_lookup_found(struct kad_lookup *l);

/* Returns true if the time is up, or if no request is pending and no further peer can be queried. */
bool kad_lookup_is_over(const struct kad_lookup *l, mono_t now);
/* Returns when to call kad_lookup_next() again if no response arrives. */
mono_t kad_lookup_deadline(const struct kad_lookup *l, mono_t now);

#endif
