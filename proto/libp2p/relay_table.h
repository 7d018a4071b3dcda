/* SPDX-License-Identifier: Apache-2.0 */
/* relay_table.h: whom a relay serves and how much: places, circuits, bytes (nat.md 3.3, 3.4; features.md P-035).
 *
 * Who may ask at all is judged before: members alone. So there is no bound for each address that they come from; an
 * office with twenty servers behind one router is what this is for.
 *
 * Two members that are nodes of p2pos keep their circuit for as long as they like, or a node that no hole can be
 * punched to would lose its connections every two minutes. What bounds such a circuit is its pace. Any other one is
 * for a moment, as everybody has it: it ends at `circuit`, and both ends are told so beforehand. */
#ifndef P2POS_LIBP2P_RELAY_TABLE_H
#define P2POS_LIBP2P_RELAY_TABLE_H

#include "proto/base/clock.h"
#include "proto/libp2p/relay.h"

#define RELAY_RESERVATION_SEC    3600 /* a place that is not asked for again ends; with its connection it ends at once */
#define RELAY_BURST_MS     1000 /* a lasting circuit may use the pace of so long at once */
#define RELAY_STALL_MS     10000 /* a circuit whose end takes nothing for so long is reset */

struct relay_terms {
	unsigned places;           /* in all; the next is RELAY_RESERVATION_REFUSED */
	unsigned circuits;         /* of one peer; the next is RELAY_RESOURCE_LIMIT_EXCEEDED */
	struct relay_limit circuit; /* of one that does not last */
	uint64_t bytes_per_sec;      /* of one that does, in each direction */
};

/* The two peers of a relayed connection. */
struct relay_circuit {
	struct peer_id ends[2];
};

struct relay_table;

struct relay_table *relay_table_new(const struct relay_terms *terms);
void relay_table_free(struct relay_table *b); /* NULL is fine */
/* Counts for what is asked from now on. */
void relay_table_set_limits(struct relay_table *b, const struct relay_terms *terms);

/* A place for `peer`, whose connection is `conn`; one that it has is prolonged. RELAY_OK or why not. */
enum relay_status relay_table_reserve(struct relay_table *b, const struct peer_id *peer, uint64_t conn, mono_t now);
/* The connection by which `peer` can be reached; 0: it has no place (any more). */
uint64_t relay_table_find(struct relay_table *b, const struct peer_id *peer, mono_t now);
/* That connection is gone, and the place with it. */
void relay_table_remove_conn(struct relay_table *b, uint64_t conn);
size_t relay_table_count_reservations(const struct relay_table *b);

/* A circuit between the two. RELAY_OK, and relay_table_close_circuit() is owed; or why not. */
enum relay_status relay_table_open_circuit(struct relay_table *b, const struct peer_id *from, const struct peer_id *to);
void relay_table_close_circuit(struct relay_table *b, const struct peer_id *from, const struct peer_id *to);
size_t relay_table_count_circuits(const struct relay_table *b);

/* One direction of a circuit. */
struct relay_bucket {
	uint64_t bytes_per_sec; /* 0: it is `left` that counts */
	uint64_t left;        /* may pass now */
	bool is_endless;      /* neither counts */
	mono_t at;            /* when `left` was that */
};

void relay_bucket_init(struct relay_bucket *p, const struct relay_terms *terms, bool lasts, mono_t now);
/* How many of `len` bytes may pass now. */
size_t relay_bucket_available(struct relay_bucket *p, size_t len, mono_t now);
void relay_bucket_consume(struct relay_bucket *p, size_t len);
/* When more may pass; MONO_NEVER: its bytes are used up, the circuit is over. */
mono_t relay_bucket_next_refill(const struct relay_bucket *p);

#endif
