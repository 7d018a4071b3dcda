/* SPDX-License-Identifier: Apache-2.0 */
/* relay_selector.h: where a node that nobody can reach has a place (nat.md 3.1, 3.5; features.md P-034).
 *
 * It wants RELAY_SLOTS of them, so that one relay may go down. Which relays, does not matter: whoever the owner offers
 * is a connected member that says that it relays. They are taken by chance, so that they share the work. */
#ifndef P2POS_LIBP2P_RELAY_SELECTOR_H
#define P2POS_LIBP2P_RELAY_SELECTOR_H

#include "proto/base/clock.h"
#include "proto/base/rng.h"
#include "proto/multi/peer_id.h"

#define RELAY_SLOTS       2
#define RELAY_REFUSED_MAX 16     /* relays that are left alone for a while; the one that waited longest makes room */
#define RELAY_BACKOFF_MS     15000  /* after a first refusal; each further one doubles it … */
#define RELAY_BACKOFF_MS_MAX 600000 /* … up to this */

struct relay_offer {
	struct peer_id peer;
	uint64_t conn;
};

struct relay_slot {
	struct relay_offer at; /* conn 0: free */
	bool is_asked;         /* an answer is due */
	bool is_held;
	mono_t renew_at;       /* while it is held */
};

struct relay_selector {
	struct relay_slot seats[RELAY_SLOTS];
	struct {
		struct peer_id peer;
		uint64_t conn; /* the backoff ends with this connection, because the relay may have restarted */
		mono_t until;
		unsigned times;
	} refused[RELAY_REFUSED_MAX];
};

/* Zeroed it is ready. */

/* The connection on which to ask for a place now, one that is there or a new one; 0: none. Its answer is owed. */
uint64_t relay_selector_next(struct relay_selector *k, const struct relay_offer *offers, size_t count, struct rng *rng,
	mono_t now);

/* It is given for `ms`. False when nobody asked for it. */
bool relay_selector_on_granted(struct relay_selector *k, uint64_t conn, int64_t ms, mono_t now);
/* It is not, for whatever reason: that relay rests. */
void relay_selector_on_refused(struct relay_selector *k, uint64_t conn, mono_t now);
/* That connection is gone, and the place with it. True when there was one. */
bool relay_selector_on_closed(struct relay_selector *k, uint64_t conn);

/* When relay_selector_next() may have something new to say, if no offer is added. */
mono_t relay_selector_deadline(const struct relay_selector *k);

#endif
