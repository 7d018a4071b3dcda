/* SPDX-License-Identifier: Apache-2.0 */
/* voter.h: this node as a voter. Private to proto/lease.
 *
 * voter.c decides each vote, table.c keeps the table of names and its copy on disk, and import.c moves the table to
 * the next voter set. */
#ifndef P2POS_LEASE_VOTER_H
#define P2POS_LEASE_VOTER_H

#include "proto/lease/leases.h"

#define LEASE_NEXT_MS 1000 /* a lease that was given back is reserved for the named successor for at most so long */

static inline int64_t lease_reservation_ms(int64_t term_ms)
{
	return term_ms > 0 && term_ms / 2 < LEASE_NEXT_MS ? term_ms / 2 : LEASE_NEXT_MS;
}

struct waiter {
	struct peer_id peer;
	uint64_t client;
	mono_t since;
	mono_t until; /* it is dropped from the queue unless it asks again before */
	bool prefer;
	unsigned priority;
	enum leases_why why;
};

/* The voter's last promise for a name. It is live until `end`. */
struct promise {
	struct peer_id holder; /* none: the holder is unknown, so the promise only blocks others */
	uint64_t client, token;
	mono_t end;
	int64_t term_ms;  /* 0 once its end has been noticed */
	bool is_assumed;  /* read from disk; it may have ended before the restart */
	bool is_imported; /* it may be a losing candidate's, which must not collect a quorum from copies (L-09) */
};

struct lease_name {
	char name[LEASE_NAME_SIZE];
	struct promise promise;
	uint64_t token;     /* the largest promised */
	uint64_t granted;   /* the largest that a holder has used */
	uint64_t released;  /* the largest that a holder gave back */
	uint64_t withdrawn; /* the largest that a candidate gave back */
	bool is_confirmed;  /* a holder has spoken since the last start or clock step */

	int64_t long_term_ms; /* the longest term above LEASE_TERM_MS in use; 0 = none */
	mono_t long_term_until;
	struct peer_id next; /* the successor that the last holder named */
	mono_t next_until;

	struct leases_kept kept;    /* on disk */
	struct leases_kept storing; /* in the last write, if `store_id` is not 0 */
	uint64_t store_id;
	bool writes_overlap; /* an earlier write was under way when the last one began */
	int64_t durable_ms;  /* the disk has the promise in `storing` with this term, whichever writes complete */

	size_t waiter_count;
	struct waiter waiters[LEASES_WAITERS_MAX];
};

static inline bool promise_is_live(const struct promise *p, mono_t now)
{
	return mono_before(now, p->end);
}

/* A promise shows a holder only when that holder has confirmed it; until then it may be a losing candidate's. A promise
 * that was read from disk has no client, and its confirmation may be lost. */
static inline bool name_shows_holder(const struct lease_name *n, mono_t now)
{
	const struct promise *p = &n->promise;

	if (!promise_is_live(p, now))
		return false;
	if (p->is_assumed)
		return false;
	if (peer_id_is_none(&p->holder))
		return false;
	return p->token == n->granted || p->client == 0;
}

/* ---- voter.c ---- */

struct voter *voter_new(void);
void voter_free(struct leases *l);
bool voter_has_failed_disk(const struct leases *l);

/* Queues the answer. Returns whether the sender was entitled to make the request. */
bool voter_handle_request(
	struct leases *l, uint64_t ref, const struct peer_id *from, const struct lease_ask *a, mono_t now);
void voter_handle_stored(struct leases *l, uint64_t id, bool ok);

/* A new holder of any name needs a larger token than the floor, which never falls (L-05). Returns whether it has risen.
 * It reaches the disk with the next change of the voter set's record. */
bool voter_raise_floor(struct leases *l, uint64_t token);
uint64_t voter_get_floor(const struct leases *l);

/* Admits no new holder for the longest known term, counted from `from`. */
void voter_start_wait(struct leases *l, mono_t from);
/* Another node reports a longer term than this voter knew of when its wait began. */
void voter_extend_wait(struct leases *l, int64_t longest_ms);
mono_t voter_waits_until(const struct leases *l);
void voter_start_hold_off(struct leases *l, mono_t now);
/* The time until which a new holder with this term is refused. `n` may be NULL. */
mono_t voter_admits_at(const struct leases *l, const struct lease_name *n, int64_t term_ms);

/* ---- waiters.c ---- */

/* The first candidate in the queue other than `except`; NULL if there is none. `n` may be NULL. */
const struct waiter *voter_first_waiter(const struct lease_name *n, const struct peer_id *except, mono_t now);

/* ---- table.c ---- */

size_t table_count(const struct leases *l);
/* `i` is below table_count(). The entries are in byte order. */
const struct lease_name *table_at(const struct leases *l, size_t i);
const struct lease_name *table_find(const struct leases *l, const char *name);
/* The first entry whose name sorts after `name`; NULL if there is none. */
const struct lease_name *table_find_after(const struct leases *l, const char *name);
/* The longest term in use, at least LEASE_TERM_MS: as known, and as stored on disk. */
int64_t table_longest_ms(const struct leases *l);
int64_t table_longest_stored_ms(const struct leases *l);

void table_load(struct leases *l, const struct leases_kept *k, mono_t now);
void table_tick(struct leases *l, mono_t now);
mono_t table_deadline(const struct leases *l);

/* ---- import.c ---- */

void import_export(const struct leases *l, struct voters_message *m, mono_t now);
/* The largest token that this node has promised, learned, or used as a candidate. */
uint64_t import_highest_token(const struct leases *l);
/* Takes over the tokens and long terms of one reply to a fetch. Its promises wait for import_merge(). */
void import_note_reply(struct leases *l, const struct voters_message *m, mono_t now);
/* Do the replies of the running round include every promise on which a holder may rely? */
bool import_has_all_promises(const struct leases *l);
/* Could further replies show that a promise which would block the holder is a losing candidate's (L-21)? */
bool import_is_contested(const struct leases *l, mono_t now);
/* How long the import may wait for those replies. */
int64_t import_contest_ms(const struct leases *l);
/* Merges the promises of the running round into the table. */
void import_merge(struct leases *l, mono_t now);
/* Writes every name that has changed. */
void import_store(struct leases *l);
/* Are all live promises on disk? */
bool import_is_stored(const struct leases *l, mono_t now);

#endif
