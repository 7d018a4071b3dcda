/* SPDX-License-Identifier: Apache-2.0 */
/* relay_table.h: a relay's reservation table and its limits on circuits and bandwidth (nat-protocol.md 3.3, 3.4;
 * features.md P-035).
 *
 * The caller authorizes peers before it uses the table. There is therefore no limit per IP address, which would get in
 * the way of the intended use: an office with twenty servers behind one router.
 *
 * A circuit between two p2pos members is long-lived and limited only in rate. Otherwise a node for which hole punching
 * fails would lose its connections every two minutes. Any other circuit has the usual libp2p limits: it ends at
 * `circuit`, and both ends are told the limits in advance. */
#ifndef P2POS_LIBP2P_RELAY_TABLE_H
#define P2POS_LIBP2P_RELAY_TABLE_H

#include "proto/base/clock.h"
#include "proto/libp2p/relay.h"

#define RELAY_RESERVATION_SEC 3600  /* expires unless renewed; also ends with its connection */
#define RELAY_BURST_MS        1000  /* a long-lived circuit may send this much of its rate in one burst */
#define RELAY_STALL_MS        10000 /* a circuit is reset if its receiver accepts nothing for this long */

struct relay_terms {
	unsigned reservations;           /* total; further ones get RELAY_RESERVATION_REFUSED */
	unsigned circuits;         /* per peer; further ones get RELAY_RESOURCE_LIMIT_EXCEEDED */
	struct relay_limit circuit; /* limits of a short-lived circuit */
	uint64_t bytes_per_sec;      /* rate of a long-lived circuit, in each direction */
};

/* The two peers of a relayed connection. */
struct relay_circuit {
	struct peer_id ends[2];
};

struct relay_table;

struct relay_table *relay_table_new(const struct relay_terms *terms);
void relay_table_free(struct relay_table *b); /* accepts NULL */
/* The new limits apply to future requests only. */
void relay_table_set_limits(struct relay_table *b, const struct relay_terms *terms);

/* Creates or renews the reservation of `peer` on the connection `conn`. Returns RELAY_OK or the reason for refusal. */
enum relay_status relay_table_reserve(struct relay_table *b, const struct peer_id *peer, uint64_t conn, mono_t now);
/* Returns the connection that leads to `peer`, or 0 if it has no valid reservation. */
uint64_t relay_table_find(struct relay_table *b, const struct peer_id *peer, mono_t now);
/* Removes the reservation of a closed connection. */
void relay_table_remove_conn(struct relay_table *b, uint64_t conn);
size_t relay_table_count_reservations(const struct relay_table *b);

/* Counts a circuit between two peers. Returns the reason for refusal, or RELAY_OK; the caller must then call
 * relay_table_close_circuit() when the circuit ends. */
enum relay_status relay_table_open_circuit(struct relay_table *b, const struct peer_id *from, const struct peer_id *to);
void relay_table_close_circuit(struct relay_table *b, const struct peer_id *from, const struct peer_id *to);
size_t relay_table_count_circuits(const struct relay_table *b);

/* The token bucket for one direction of a circuit. */
struct relay_bucket {
	uint64_t bytes_per_sec; /* 0 means that `left` is a fixed quota */
	uint64_t left;        /* bytes that may be forwarded now */
	bool is_endless;      /* neither a rate nor a quota applies */
	mono_t at;            /* time of the last refill */
};

void relay_bucket_init(struct relay_bucket *p, const struct relay_terms *terms, bool is_long_lived, mono_t now);
/* Returns how many of `len` bytes may be forwarded now. */
size_t relay_bucket_available(struct relay_bucket *p, size_t len, mono_t now);
void relay_bucket_consume(struct relay_bucket *p, size_t len);
/* Returns when more bytes may be forwarded, or MONO_NEVER for a fixed quota, whose exhaustion ends the circuit. */
mono_t relay_bucket_next_refill(const struct relay_bucket *p);

#endif
