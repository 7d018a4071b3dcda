/* SPDX-License-Identifier: Apache-2.0 */
/* relay_selector.h: selects the relays at which an unreachable node keeps reservations (nat-protocol.md 3.1, 3.5;
 * features.md P-034).
 *
 * The node keeps RELAY_SLOTS reservations, so that one relay may fail. The caller offers connected peers that advertise
 * the relay service. Relays are selected at random, which spreads the load. */
#ifndef P2POS_LIBP2P_RELAY_SELECTOR_H
#define P2POS_LIBP2P_RELAY_SELECTOR_H

#include "proto/base/clock.h"
#include "proto/base/rng.h"
#include "proto/multi/peer_id.h"

#define RELAY_SLOTS          2
#define RELAY_REFUSED_MAX    16     /* relays in backoff; when full, the backoff that ends first is evicted */
#define RELAY_BACKOFF_MS     15000  /* after the first refusal; doubles with each further one */
#define RELAY_BACKOFF_MS_MAX 600000 /* upper limit of the backoff */

struct relay_offer {
	struct peer_id peer;
	uint64_t conn;
};

struct relay_slot {
	struct relay_offer at; /* the slot is free if at.conn is 0 */
	bool is_asked;         /* a request is pending */
	bool is_held;
	mono_t renew_at;       /* valid while is_held */
};

struct relay_selector {
	struct relay_slot slots[RELAY_SLOTS];
	struct {
		struct peer_id peer;
		uint64_t conn; /* the backoff ends with this connection, because the relay may have restarted */
		mono_t until;
		unsigned times;
	} refused[RELAY_REFUSED_MAX];
};

/* A zeroed struct relay_selector is ready for use. */

/* Returns the connection on which to request or renew a reservation now, or 0. The caller must report the outcome. */
uint64_t relay_selector_next(struct relay_selector *k, const struct relay_offer *offers, size_t count, struct rng *rng,
	mono_t now);

/* Records a reservation that was granted for `ms`. Returns false if none was requested on this connection. */
bool relay_selector_on_granted(struct relay_selector *k, uint64_t conn, int64_t ms, mono_t now);
/* Records a failed request, whatever the cause, and starts the backoff for that relay. */
void relay_selector_on_refused(struct relay_selector *k, uint64_t conn, mono_t now);
/* Frees the slot of a closed connection. Returns true if it held a reservation. */
bool relay_selector_on_closed(struct relay_selector *k, uint64_t conn);

/* Returns when relay_selector_next() may next have work, assuming that no offer is added. */
mono_t relay_selector_deadline(const struct relay_selector *k);

#endif
