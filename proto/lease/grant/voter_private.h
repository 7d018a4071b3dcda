/* SPDX-License-Identifier: Apache-2.0 */
/* voter_private.h: the state behind voter.h. */
#ifndef P2POS_LEASE_VOTER_PRIVATE_H
#define P2POS_LEASE_VOTER_PRIVATE_H

#include "proto/lease/internal.h"

/* A yes that is sent when its promise is on disk. */
struct deferred_answer {
	uint64_t ref, store_id;
	int64_t term_ms; /* of the request */
	struct lease_answer answer;
};

struct voter {
	/* The voter may not know some live promises at all, and admits no new holder for the longest term. */
	mono_t wait_from, wait_until;
	/* The last start or clock step. The disk or the machine may have been rolled back unnoticed, so each name waits
	 * one term unless its holder speaks. */
	mono_t hold_off_from;
	bool has_hold_off;
	bool disk_failed;
	uint64_t token_floor; /* changed only by voter_raise_floor() */

	size_t deferred_count;
	struct deferred_answer deferred[LEASES_LATER_MAX];
	size_t name_count;
	struct lease_name *names[LEASES_NAMES_MAX]; /* in byte order */
};

/* ---- receipt.c ---- */

struct lease_promise receipt_issue(const struct leases *l, const struct lease_name *n);
/* Did this voter issue the request's receipt, to this sender and for this name and token? */
bool receipt_is_valid(const struct leases *l, const struct peer_id *from, const struct lease_ask *a);
bool receipt_names_end(const struct lease_promise *receipt, mono_t end);
/* MONO_ZERO after a reboot or a clock step, when the end on a receipt means nothing. */
mono_t receipt_find_end(const struct leases *l, const struct lease_promise *receipt);

/* ---- waiters.c ---- */

#define ANY_CLIENT 0

/* Returns the number of candidates that come first. */
unsigned waiters_add(struct lease_name *n, const struct peer_id *peer, const struct lease_ask *a, mono_t now);
void waiters_drop(struct lease_name *n, const struct peer_id *peer, uint64_t client);

/* ---- table.c ---- */

struct lease_name *table_find_mutable(const struct leases *l, const char *name);
/* Finds or adds the name. Returns NULL if the table is full of names that are in use. */
struct lease_name *table_get(struct leases *l, const char *name, mono_t now);
void table_drop_stale_waiters(struct lease_name *n, mono_t now);

/* Writes the name if it has changed. Returns the write that a yes must wait for; 0 if the promise is on disk. */
uint64_t table_store(struct leases *l, struct lease_name *n);
void table_handle_stored(struct leases *l, uint64_t id, bool ok);
bool table_is_on_disk(const struct lease_name *n);
/* Would a restart keep the promise for this term, although the promise may be longer and writes are under way? */
bool table_covers_term(const struct lease_name *n, int64_t term_ms);

#endif
