/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/libp2p/relay_table.h"

#include <assert.h>
#include <stdlib.h>
#include <uthash.h>

#include "proto/base/mem.h"

#define REFILL_MS 20 /* refill interval of a rate-limited circuit */

/* A peer that has a reservation, circuits, or both. */
struct entry {
	struct peer_id peer;
	uint64_t conn; /* 0 means no reservation */
	mono_t until;
	unsigned circuits;
	UT_hash_handle hh;
};

struct relay_table {
	struct relay_terms terms;
	struct entry *table;
	size_t reservations, circuits;
};

struct relay_table *relay_table_new(const struct relay_terms *terms)
{
	struct relay_table *b = xcalloc(1, sizeof(*b));

	b->terms = *terms;
	return b;
}

void relay_table_free(struct relay_table *b)
{
	struct entry *e, *next;

	if (!b)
		return;
	e = b->table;
	HASH_CLEAR(hh, b->table);
	for (; e; e = next) {
		next = e->hh.next;
		free(e);
	}
	free(b);
}

void relay_table_set_limits(struct relay_table *b, const struct relay_terms *terms)
{
	b->terms = *terms;
}

static struct entry *find(const struct relay_table *b, const struct peer_id *peer)
{
	struct entry *e;

	HASH_FIND(hh, b->table, peer, sizeof(*peer), e);
	return e;
}

static struct entry *find_or_add(struct relay_table *b, const struct peer_id *peer)
{
	struct entry *e = find(b, peer);

	if (e)
		return e;
	e = xcalloc(1, sizeof(*e));
	e->peer = *peer;
	HASH_ADD(hh, b->table, peer, sizeof(e->peer), e);
	return e;
}

static void free_if_unused(struct relay_table *b, struct entry *e)
{
	if (e->conn || e->circuits)
		return;
	HASH_DEL(b->table, e);
	free(e);
}

static void end_reservation(struct relay_table *b, struct entry *e)
{
	assert(e->conn && b->reservations > 0);
	e->conn = 0;
	b->reservations--;
	free_if_unused(b, e);
}

/* Removes expired reservations. This is done only when the table is full. */
static void remove_expired(struct relay_table *b, mono_t now)
{
	struct entry *next;

	for (struct entry *e = b->table; e; e = next) {
		next = e->hh.next;
		if (e->conn && mono_reached(e->until, now))
			end_reservation(b, e);
	}
}

enum relay_status relay_table_reserve(struct relay_table *b, const struct peer_id *peer, uint64_t conn, mono_t now)
{
	struct entry *e = find(b, peer);

	assert(conn);
	if (!e || !e->conn) {
		if (b->reservations >= b->terms.reservations)
			remove_expired(b, now);
		if (b->reservations >= b->terms.reservations)
			return RELAY_RESERVATION_REFUSED;
		e = find_or_add(b, peer);
		b->reservations++;
	}
	e->conn = conn;
	e->until = mono_add_ms(now, RELAY_RESERVATION_SEC * INT64_C(1000));
	return RELAY_OK;
}

uint64_t relay_table_find(struct relay_table *b, const struct peer_id *peer, mono_t now)
{
	struct entry *e = find(b, peer);

	if (!e || !e->conn)
		return 0;
	if (!mono_reached(e->until, now))
		return e->conn;
	end_reservation(b, e);
	return 0;
}

void relay_table_remove_conn(struct relay_table *b, uint64_t conn)
{
	for (struct entry *e = b->table; e; e = e->hh.next)
		if (e->conn == conn) {
			end_reservation(b, e);
			return; /* a connection belongs to one peer */
		}
}

size_t relay_table_count_reservations(const struct relay_table *b)
{
	return b->reservations;
}

static bool is_full(const struct relay_table *b, const struct peer_id *peer)
{
	const struct entry *e = find(b, peer);

	return (e ? e->circuits : 0) >= b->terms.circuits;
}

enum relay_status relay_table_open_circuit(struct relay_table *b, const struct peer_id *from, const struct peer_id *to)
{
	if (is_full(b, from) || is_full(b, to))
		return RELAY_RESOURCE_LIMIT_EXCEEDED;
	find_or_add(b, from)->circuits++;
	find_or_add(b, to)->circuits++;
	b->circuits++;
	return RELAY_OK;
}

static void end_circuit(struct relay_table *b, const struct peer_id *peer)
{
	struct entry *e = find(b, peer);

	assert(e && e->circuits > 0);
	e->circuits--;
	free_if_unused(b, e);
}

void relay_table_close_circuit(struct relay_table *b, const struct peer_id *from, const struct peer_id *to)
{
	assert(b->circuits > 0);
	end_circuit(b, from);
	end_circuit(b, to);
	b->circuits--;
}

size_t relay_table_count_circuits(const struct relay_table *b)
{
	return b->circuits;
}

/* ---- bandwidth limit ---- */

static uint64_t get_burst(const struct relay_bucket *p)
{
	return p->bytes_per_sec * RELAY_BURST_MS / 1000;
}

void relay_bucket_init(struct relay_bucket *p, const struct relay_terms *terms, bool is_long_lived, mono_t now)
{
	*p = (struct relay_bucket){.at = now};
	if (is_long_lived) {
		p->bytes_per_sec = terms->bytes_per_sec;
		p->left = get_burst(p);
	} else {
		p->left = terms->circuit.bytes;
	}
	p->is_endless = !p->left;
}

size_t relay_bucket_available(struct relay_bucket *p, size_t len, mono_t now)
{
	int64_t ms = mono_since_ms(now, p->at);

	if (p->is_endless)
		return len;
	if (p->bytes_per_sec && ms > 0) {
		/* Refill for whole milliseconds. The remainder counts towards the next call. */
		uint64_t more = ms < RELAY_BURST_MS ? p->bytes_per_sec * (uint64_t)ms / 1000 : get_burst(p);

		p->left = p->left + more < get_burst(p) ? p->left + more : get_burst(p);
		p->at = mono_add_ms(p->at, ms);
	}
	return len < p->left ? len : (size_t)p->left;
}

void relay_bucket_consume(struct relay_bucket *p, size_t len)
{
	if (p->is_endless)
		return;
	assert(len <= p->left);
	p->left -= len;
}

mono_t relay_bucket_next_refill(const struct relay_bucket *p)
{
	return p->bytes_per_sec || p->is_endless ? mono_add_ms(p->at, REFILL_MS) : MONO_NEVER;
}
