/* SPDX-License-Identifier: Apache-2.0 */
/* voters_wire.h: the messages by which nodes agree on the voter set, and the record that each keeps on disk.
 *
 * Requests, replies and the record are one JSON format, because a reply is the node's record plus a few fields.
 * lease-protocol.md describes every field. */
#ifndef P2POS_LEASE_VOTERS_WIRE_H
#define P2POS_LEASE_VOTERS_WIRE_H

#include "proto/lease/value_wire.h"

#define LEASES_VOTERS_MAX 128 /* with more voting members there is no agreed voter set */
#define LEASES_NAMES_MAX  256 /* that a voter keeps; one more is refused */
#define VOTERS_WAITERS_MAX 4096 /* a full queue for each name */
#define VOTERS_WAITED_MS_MAX (INT64_C(1) << 40) /* a longer time in a queue is shown as this */

/* Room for four full voter sets and a full table of promises. A reply may also have all stored values and
 * all queues. */
#define VOTERS_REQUEST_LIMITS ((struct json_limits){131072, 4096, 256})
#define VOTERS_REPLY_LIMITS \
	((struct json_limits){131072 + LEASES_COPIES_MAX * 1664 + VOTERS_WAITERS_MAX * 176, \
		4096 + LEASES_COPIES_MAX * 16 + VOTERS_WAITERS_MAX * 8, LEASE_VALUE_TEXT_MAX})

struct voter_set {
	size_t count;
	struct peer_id ids[LEASES_VOTERS_MAX]; /* in byte order, each once */
};

/* One link of the chain of voter sets. */
struct voter_config {
	uint64_t epoch;            /* 0: the cluster has never had an agreed set */
	struct voter_set voters;   /* empty: the members of the snapshot vote (L-04) */
	struct voter_set previous; /* the voters that decided it; empty after a forced reset */
	uint64_t previous_epoch;   /* 0 if those were the members */
};

/* What a node knows about its own past as a voter. */
enum voter_standing {
	VOTER_KNOWN, /* its state is complete */
	VOTER_NEW,   /* it has never voted, and does not know yet whether the cluster has an agreed set */
	VOTER_LOST,  /* it may have voted, and has lost its state */
};

enum voters_kind {
	VOTERS_STATE,   /* a reply, or the record on disk */
	VOTERS_POLL,    /* asks for the receiver's state */
	VOTERS_PREPARE, /* Paxos phase 1 */
	VOTERS_ACCEPT,  /* Paxos phase 2 */
	VOTERS_FETCH,   /* announces `config` and asks for the receiver's promises and values */
	VOTERS_WATCH,   /* these two are not rounds; see watch.h */
	VOTERS_CHANGED,
};

/* What one voter knows about one name. */
struct lease_export {
	char name[LEASE_NAME_SIZE];
	uint64_t token, granted, released;
	/* The promise, if `left_ms` is not 0. */
	struct peer_id holder;
	uint64_t client, promised_token;
	int64_t left_ms, term_ms;
};

struct waiter_export {
	uint64_t lease; /* an index into the exports */
	struct peer_id peer;
	int64_t waited_ms, priority;
	bool prefer;
	enum leases_why why;
};

struct voters_message {
	enum voters_kind kind;
	uint64_t epoch;              /* the sender's */
	struct voter_config config;  /* the sender's; left out (epoch 0) if the receiver does not need it */
	struct snapshot_stamp stamp; /* of the sender's membership */
	uint64_t basis_ms;           /* the date of that snapshot's basis; 0 if it has none */
	uint64_t ballot;             /* of a request: the proposal's; otherwise the highest promised */
	uint64_t accepted_ballot;    /* under which `value` was accepted; 0 = none was */
	struct voter_config value;   /* of an accept: the proposal; otherwise the accepted one */
	uint64_t highest_token;      /* the largest that the sender has seen or used; in the record, its token floor */
	int64_t longest_ms;          /* the longest time for which a lease may still run */

	/* Of VOTERS_STATE only. */
	enum voter_standing standing;
	uint64_t imported; /* the last epoch for which the node finished importing */
	bool is_forced;    /* record: an operator forced the pending membership change */
	bool is_founder;   /* record: it may found the first voter set, also under a later membership (L-22) */
	bool is_ok;        /* reply: the request was carried out, and is on disk */
	bool is_ready;     /* reply: the node can take part in a change now */
	bool is_recovered; /* reply: the node is LOST, and only has its waiting period left */
	bool is_stored;    /* reply: the node is LOST, and its epoch is on disk */
	bool is_settled;   /* reply: its voters are the voting members, and it has accepted no successor */
	size_t export_count;
	struct lease_export *exports; /* owned */

	uint64_t values_epoch; /* the last epoch for which the node has a complete copy of the stored values */
	bool has_amnesia;      /* it may have accepted values that it no longer has */
	bool is_copy_blocked;  /* reply: too few voters answer for it to complete the copy */
	size_t value_count;
	struct value_record *values; /* owned */

	/* Of VOTERS_WATCH and its reply. */
	uint64_t run, cursor; /* a request that repeats them gets only the values that have changed since */
	bool is_candidate;    /* request: the sender holds or waits for a lease */
	size_t waiter_count;
	struct waiter_export *waiters; /* owned */
};

bool voter_set_has(const struct voter_set *set, const struct peer_id *id);

/* A message is too large for the stack. */
struct voters_message *voters_message_new(enum voters_kind kind);
void voters_message_free(struct voters_message *m); /* NULL is fine */

/* Appends the message. P2P_ERR_TOO_LARGE. */
int voters_message_print(struct buf *out, const struct voters_message *m);
/* The caller frees the result. P2P_ERR_JSON, P2P_ERR_TRUNCATED, P2P_ERR_TOO_LARGE, P2P_ERR_INVALID. */
int voters_message_parse(struct bytes json, struct voters_message **ret);

#endif
