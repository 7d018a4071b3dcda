/* SPDX-License-Identifier: Apache-2.0 */
/* relay_book.h: whom a relay serves and how much: places, circuits, bytes (nat.md 3.3, 3.4; features.md P-035).
 *
 * Who may ask at all is judged before: members alone. So there is no bound for each address that they come from; an
 * office with twenty servers behind one router is what this is for.
 *
 * Two members that are nodes of p2pos keep their circuit for as long as they like, or a node that no hole can be
 * punched to would lose its connections every two minutes. What bounds such a circuit is its pace. Any other one is
 * for a moment, as everybody has it: it ends at `circuit`, and both ends are told so beforehand. */
#ifndef P2POS_LIBP2P_RELAY_BOOK_H
#define P2POS_LIBP2P_RELAY_BOOK_H

#include "proto/base/clock.h"
#include "proto/libp2p/relay.h"

#define RELAY_PLACE_SEC    3600 /* a place that is not asked for again ends; with its connection it ends at once */
#define RELAY_BURST_MS     1000 /* a lasting circuit may use the pace of so long at once */
#define RELAY_STALL_MS     10000 /* a circuit whose end takes nothing for so long is reset */

struct relay_terms {
	unsigned places;           /* in all; the next is RELAY_RESERVATION_REFUSED */
	unsigned circuits;         /* of one peer; the next is RELAY_RESOURCE_LIMIT_EXCEEDED */
	struct relay_limit circuit; /* of one that does not last */
	uint64_t bytes_a_sec;      /* of one that does, in each direction */
};

/* The two peers of a relayed connection. */
struct relay_circuit {
	struct peer_id ends[2];
};

struct relay_book;

struct relay_book *relay_book_new(const struct relay_terms *terms);
void relay_book_free(struct relay_book *b); /* NULL is fine */
/* Counts for what is asked from now on. */
void relay_book_set(struct relay_book *b, const struct relay_terms *terms);

/* A place for `peer`, whose connection is `conn`; one that it has is prolonged. RELAY_OK or why not. */
enum relay_status relay_book_reserve(struct relay_book *b, const struct peer_id *peer, uint64_t conn, mono_t now);
/* The connection by which `peer` can be reached; 0: it has no place (any more). */
uint64_t relay_book_find(struct relay_book *b, const struct peer_id *peer, mono_t now);
/* That connection is gone, and the place with it. */
void relay_book_gone(struct relay_book *b, uint64_t conn);
size_t relay_book_places(const struct relay_book *b);

/* A circuit between the two. RELAY_OK, and relay_book_end() is owed; or why not. */
enum relay_status relay_book_begin(struct relay_book *b, const struct peer_id *from, const struct peer_id *to);
void relay_book_end(struct relay_book *b, const struct peer_id *from, const struct peer_id *to);
size_t relay_book_circuits(const struct relay_book *b);

/* One direction of a circuit. */
struct relay_pace {
	uint64_t bytes_a_sec; /* 0: it is `left` that counts */
	uint64_t left;        /* may pass now */
	bool is_endless;      /* neither counts */
	mono_t at;            /* when `left` was that */
};

void relay_pace_init(struct relay_pace *p, const struct relay_terms *terms, bool lasts, mono_t now);
/* How many of `len` bytes may pass now. */
size_t relay_pace_room(struct relay_pace *p, size_t len, mono_t now);
void relay_pace_passed(struct relay_pace *p, size_t len);
/* When more may pass; MONO_NEVER: its bytes are used up, the circuit is over. */
mono_t relay_pace_next(const struct relay_pace *p);

#endif
