/* SPDX-License-Identifier: Apache-2.0 */
/* leases.h: a name that at most one member holds at any instant.
 *
 * The protocol is a variant of PaxosLease. For each name, a voter promises its vote to at most one client, until a time
 * on its own clock. A client that has promises from a majority of the voters holds the lease, for slightly less than
 * the term, counted from before it asked. There is no leader. Clocks are never compared; their rates must agree within
 * 1 %. Each new holder gets a larger fencing token.
 *
 * The voters follow the membership by agreement: each voter set is decided by a quorum of the previous one, and its
 * voters import the previous voters' promises before they vote. The holder keeps its lease meanwhile.
 * lease-protocol.md has the rules, and tests/model checks them.
 *
 * The module is pure. The owner reports facts with the time at which it saw them, pulls decisions with leases_next()
 * until that returns false, and arms one timer at leases_deadline(). `now` must advance while the machine is suspended.
 */
#ifndef P2POS_LEASE_LEASES_H
#define P2POS_LEASE_LEASES_H

#include "proto/lease/voters_wire.h"

#define LEASES_WANTS_MAX     64    /* that one node holds or waits for; one more is refused */
#define LEASES_WAITERS_MAX   16    /* queued in order for one name; further candidates come after them */
#define LEASES_LATER_MAX     256   /* answers that wait for the disk; the next sender is told to try again */
#define LEASES_FORWARDS_MAX  256   /* requests being forwarded for others; the next is answered as unreachable */
#define LEASES_MEMBERS_MAX   512   /* a candidate connects to so many voters; beyond, only to its neighbours */
#define LEASES_MIRRORS_MAX   1024  /* non-voting members; beyond, only those that use leases connect to a voter */
#define LEASES_REFUSED_MS    10000 /* the shortest interval between two LEASES_REFUSED for one name */
#define LEASES_VALUE_OPS_MAX 64    /* reads and writes of stored values that are under way; one more is refused */
#define LEASES_VALUE_MS      5000  /* each of them ends after so long */
#define LEASES_CONFLICTS_MAX 16    /* duplicate identities; the oldest is forgotten */

struct leases;

/* What a voter stores about one name. */
struct leases_kept {
	char name[LEASE_NAME_SIZE];
	uint64_t token;  /* the largest promised; 0 = delete the record */
	int64_t term_ms; /* the longest term above LEASE_TERM_MS that is in use; 0 = none */

	bool is_detailed; /* false in a record of wire version 1, which lacks the fields below */
	uint64_t granted;
	struct peer_id holder; /* of the promise; none if it is unknown */
	uint64_t promised_token;
	int64_t promised_ms; /* the term of the promise; 0 = it has ended */
};

/* Where the node's stored state comes from. */
enum leases_origin {
	LEASES_ORIGIN_STORED,  /* an intact database; without `record`, one that wire version 1 wrote */
	LEASES_ORIGIN_NEW_KEY, /* the key has provably never been used */
	LEASES_ORIGIN_LOST,    /* the database is missing, damaged, or a restored backup */
};

struct leases_opts {
	const struct key_pair *identity; /* borrowed for the call */
	struct rng *rng;                 /* borrowed; outlives the module */
	const struct leases_kept *kept;  /* borrowed for the call; at most LEASES_NAMES_MAX are read */
	size_t kept_count;
	struct bytes record; /* the text of the last LEASES_STORE_VOTERS; may be empty */
	struct bytes values; /* for each name, the text of its last LEASES_STORE_VALUE */
	enum leases_origin origin;
};

/* Never returns NULL. */
struct leases *leases_new(const struct leases_opts *o, wall_t wall, mono_t now);
void leases_free(struct leases *l);

/* ---- facts ---- */

/* Reports the current membership; NULL if there is none. */
void leases_list(struct leases *l, const struct snapshot *held, wall_t wall, mono_t now);
/* The same for a snapshot that an operator has published on this node (L-22). */
void leases_list_locally(struct leases *l, const struct snapshot *held, wall_t wall, mono_t now);

/* Reports that an operator forced the current membership. If a quorum of the present voters then does not answer, the
 * voter set is reset without it. */
void leases_force(struct leases *l, wall_t wall, mono_t now);

/* Reports that two machines run with this member's key, or that this has ended. Meanwhile the member's vote
 * does not count and it gets no lease. */
void leases_set_duplicate(struct leases *l, const struct peer_id *member, bool is_duplicate, wall_t wall, mono_t now);

/* The numbers of an operator's orders for a service (proto/service/registry/order.h); 0 means none. */
struct leases_order {
	uint64_t stop; /* the last order, if it is a stop; this voter then refuses a candidate that has not seen it */
	uint64_t seen; /* the last order that this node's client knows of */
};
/* Replaces what was reported for the name. Beyond LEASES_NAMES_MAX names with an order, the report is ignored. */
void leases_set_order(struct leases *l, const char *name, struct leases_order order);

/* Reports that the name is that of a service. Of the non-voting members, only these may then take or move its lease,
 * or change its value (L-31). NULL ends that. Beyond LEASES_NAMES_MAX services, the report is ignored. */
void leases_set_candidates(struct leases *l, const char *name, const struct peer_id *peers, size_t count);

/* Reports a new connection. The peer may have restarted, so it is asked again at once. */
void leases_met(struct leases *l, const struct peer_id *peer, wall_t wall, mono_t now);
/* Reports that a peer has gone offline, or that a connection to it has ended. */
void leases_note_loss(struct leases *l, const struct peer_id *peer, mono_t now);

/* Reports a request. Exactly one LEASES_ANSWER with `ref` (not 0, below 2^63) follows. */
void leases_asked(
	struct leases *l, uint64_t ref, const struct peer_id *from, const struct lease_ask *a, wall_t wall, mono_t now);

/* Reports the outcome of a LEASES_ASK: an answer, or an error and NULL. Every request must have an outcome within a few
 * seconds. P2P_ERR_UNSUPPORTED means that the peer does not speak the protocol. */
void leases_answered(struct leases *l, uint64_t id, int err, const struct lease_answer *a, wall_t wall, mono_t now);

/* The same two for the voter set protocol. Exactly one LEASES_VOTERS_ANSWER follows a request. */
void leases_voters_asked(
	struct leases *l, uint64_t ref, const struct peer_id *from, struct bytes text, wall_t wall, mono_t now);
void leases_voters_answered(struct leases *l, uint64_t id, int err, struct bytes text, wall_t wall, mono_t now);

/* The same two for stored values. Exactly one LEASES_VALUE_ANSWER follows a request. */
void leases_value_asked(
	struct leases *l, uint64_t ref, const struct peer_id *from, struct bytes text, wall_t wall, mono_t now);
void leases_value_answered(struct leases *l, uint64_t id, int err, struct bytes text, wall_t wall, mono_t now);

/* Reports the outcome of a LEASES_STORE, _STORE_VOTERS or _STORE_VALUE. Writes must reach the disk in the order given. */
void leases_stored(struct leases *l, uint64_t id, bool ok, wall_t wall, mono_t now);

void leases_tick(struct leases *l, wall_t wall, mono_t now);
mono_t leases_deadline(const struct leases *l);

/* ---- requests of local clients ---- */

struct leases_want {
	int64_t term_ms;          /* LEASE_TERM_MS_MIN to LEASE_TERM_MS_MAX */
	int64_t margin_ms;        /* the time that the work needs to stop; at most half of the term */
	bool is_adaptive;         /* a shorter term becomes LEASE_SLOW_TERM_MS while the network is slow */
	bool prefer;              /* this node comes first, and a holder without `prefer` hands over to it */
	unsigned priority;        /* up to LEASE_PRIORITY_MAX; orders the queue, and evicts no holder */
	uint64_t token;           /* under which the client held the lease before this daemon started; 0 = it did not */
	struct lease_promise own; /* the local voter's receipt from that time */
};

/* Competes for the lease until leases_leave(). Returns 0, P2P_ERR_INVALID (name or numbers), P2P_ERR_EXISTS (already
 * wanted on this node) or P2P_ERR_FULL. */
int leases_take(struct leases *l, const char *name, const struct leases_want *w, wall_t wall, mono_t now);

/* Gives the lease back, or stops waiting. The work must have stopped. `next` is the successor; NULL chooses the first
 * in the queue. Returns 0 or P2P_ERR_NOT_FOUND. */
int leases_leave(struct leases *l, const char *name, const struct peer_id *next, wall_t wall, mono_t now);

/* The client has disappeared, and its work may still run. The lease is neither renewed nor given back. It can be wanted
 * here again after it has expired. */
void leases_abandon(struct leases *l, const char *name, wall_t wall, mono_t now);

/* An operator asks this node to hand the lease to `next` (none: to the first in the queue). LEASES_WANTED follows.
 * Returns P2P_ERR_NOT_FOUND if it is not held here. */
int leases_move(struct leases *l, const char *name, const struct peer_id *next);

/* A drained node hands over what it holds (LEASES_WANTED follows for each) and takes nothing except LEASE_RESTART.
 * The holder of that lease takes no lease of a job either.
 * A job keeps its lease until it ends. */
void leases_drain(struct leases *l, bool on, wall_t wall, mono_t now);
/* The number of leases that this node would still have to hand over to be drained. */
size_t leases_held(const struct leases *l);

/* The daemon is about to restart. From now on, each lease that this node holds is extended until LEASE_EXTENSION_MS
 * after this call; see leases_view.is_extended. A drain leaves an extended lease alone. */
void leases_extend(struct leases *l, wall_t wall, mono_t now);
/* The client of a resumed lease has replaced its deadlines with ones from this daemon, and relies on no earlier
 * extension. The voters then drop that, so that a failover takes one term again. */
void leases_confirm(struct leases *l, const char *name, wall_t wall, mono_t now);

struct leases_value_op {
	uint64_t id; /* the owner's, for LEASES_VALUE_DONE */
	enum { LEASES_VALUE_READ, LEASES_VALUE_WRITE, LEASES_VALUE_DELETE, LEASES_VALUE_SWAP } what;
	const char *name;
	struct bytes text; /* to write; at most LEASE_VALUE_BYTES_MAX */
	uint64_t token;    /* not 0: change the value only if the lease is held under this token */
	struct bytes expected; /* for a swap; at most LEASE_VALUE_BYTES_MAX */
};

/* Reads or changes the stored value. Any member may read; only the holder may change it. Returns 0, and exactly one
 * LEASES_VALUE_DONE follows; or P2P_ERR_INVALID, P2P_ERR_REFUSED (not the holder) or P2P_ERR_FULL.
 *
 * A swap is for a value without a lease. It writes `text` if the value is `expected`, and returns the value afterwards
 * in either case. It may be repeated internally, so the value must never return to an earlier text. */
int leases_use_value(struct leases *l, const struct leases_value_op *op, wall_t wall, mono_t now);

enum leases_value_outcome {
	LEASES_VALUE_OK,
	LEASES_VALUE_UNKNOWN, /* the change was not confirmed, and may still take effect */
	/* With these, nothing was changed. */
	LEASES_VALUE_NOT_HOLDER,
	LEASES_VALUE_NO_QUORUM,
	LEASES_VALUE_UNAGREED, /* there is no agreed voter set */
	LEASES_VALUE_FULL,   /* LEASES_VALUES_MAX */
};

/* ---- decisions ---- */

enum leases_decision_kind {
	/* For the owner to carry out. */
	LEASES_ASK,           /* send `ask` to `peer`; report with leases_answered() and `id` */
	LEASES_ANSWER,        /* answer the request `id` with `answer` */
	LEASES_STORE,         /* write `kept`; report with leases_stored() and `id` */
	LEASES_SYNC,          /* `peer` has a different membership than this node */
	LEASES_VOTERS_ASK,    /* send `text` to `peer`; report with leases_voters_answered() and `id` */
	LEASES_VOTERS_ANSWER, /* answer the request `id` with `text`; refuse it if that is empty */
	LEASES_STORE_VOTERS,  /* write `text`; report with leases_stored() and `id` */
	LEASES_VALUE_ASK,     /* send `text` to `peer`; report with leases_value_answered() and `id` */
	LEASES_VALUE_ANSWER,  /* answer the request `id` with `text`; refuse it if that is empty */
	LEASES_STORE_VALUE,   /* write `text` for `name`; report with leases_stored() and `id` */
	LEASES_VALUE_DONE,    /* the operation `id` has `outcome`; a value has `text`, and its writer's `token` */
	/* Events. */
	LEASES_TAKEN,   /* this node holds `name` under `token` */
	LEASES_LOST,    /* the work must stop, within leases_view.hard_ms; repeated if that drops to 0 */
	LEASES_REFUSED, /* this node does not get `name`, because of `why`; `peer` holds it, if anyone does */
	LEASES_GIVEN,   /* this node gave `name` back; `peer` is the successor, if there is one */
	LEASES_WANTED,  /* stop the work and call leases_leave() with `peer` */
};

struct leases_decision {
	enum leases_decision_kind kind;
	uint64_t id;
	struct peer_id peer;
	char name[LEASE_NAME_SIZE];
	uint64_t token;
	enum leases_why why;
	enum leases_value_outcome outcome;
	struct leases_kept kept;
	struct lease_ask ask;
	struct lease_answer answer;
	const char *refusal; /* why a voter's `answer` is not yes, for traces; static; may be NULL */
	struct bytes text; /* valid until the next call of leases_next() */
};

/* Pulls the next decision; returns false if there is none. */
bool leases_next(struct leases *l, struct leases_decision *ret);

/* ---- views ---- */

enum leases_state {
	LEASES_NOT_WANTED,
	LEASES_WAITING,
	LEASES_HELD,
	LEASES_ENDING, /* lost; the work is being stopped */
};

struct leases_view {
	char name[LEASE_NAME_SIZE];
	enum leases_state state; /* of this node */
	enum leases_why why;     /* why this node waits; without a holder, why the first candidate does */
	uint64_t token;          /* of the holder, or of the last one, as far as this node knows */
	struct peer_id holder;   /* none if this node knows of no holder */
	int64_t left_ms;     /* on the holder: until the work must begin to stop; elsewhere: until the promise ends */
	int64_t lag_ms;      /* instead, on a non-voting member: the holder has renewed it within so long */
	int64_t hard_ms;     /* on the holder: until another node may hold it */
	mono_t until;        /* the same as a time, without rounding */
	int64_t term_ms;     /* on the holder: the term that it asks for at the moment */
	int64_t fresh_ms;    /* this voter admits no new holder for so long */
	size_t waiting;      /* candidates that this voter knows of */
	size_t yes, answers; /* if it is wanted here: voters that have promised it, and that have answered */
	size_t members, needed;   /* the number of voters, and their quorum */
	bool is_pinned;           /* on the holder: an operator moved the lease here */
	bool is_extended;         /* see leases_extend() */
	bool is_resuming;         /* it is WAITING, and its work runs under the previous daemon's deadlines */
	bool needs_confirmation;  /* see leases_confirm() */
	struct lease_promise own; /* for leases_want.own */
};

/* Does this node hold the lease at this moment? */
bool leases_holds(const struct leases *l, const char *name, mono_t now);
/* Fills `ret` in any case. Returns false if this node knows of no holder and no candidate. */
bool leases_get(const struct leases *l, const char *name, mono_t now, struct leases_view *ret);
/* The candidate number `i`, from 0, that this voter knows of. Returns false beyond the last. */
bool leases_waiter_at(const struct leases *l, const char *name, size_t i, mono_t now, struct peer_id *ret);
/* The next lease after `name` in byte order ("" for the first) that has a holder or a candidate. */
bool leases_after(const struct leases *l, const char *name, mono_t now, struct leases_view *ret);

/* The local voter's copy of the stored value number `i`, from 0, which may be outdated. NULL beyond the last. */
const struct value_record *leases_value_at(const struct leases *l, size_t i);
/* False until this node has copied the values that were stored before it joined, or before it lost its data. */
bool leases_has_values(const struct leases *l);

/* Does the cluster use leases? Also true while a restarted voter cannot tell. */
bool leases_are_used(const struct leases *l, mono_t now);
/* Is a LEASES_VOTERS_ASK to this peer worth a connection beyond the mesh? */
bool leases_need_conn(const struct leases *l, const struct peer_id *peer, mono_t now);

/* The state of the voter set, as this node sees it. */
#define LEASES_PHASES(X)                                                                                               \
	X(AGREED, "agreed", "the voters are the members")                                                              \
	X(CHANGING, "changing", "the voters are following a membership change")                                        \
	X(UNAGREED, "legacy", "the members vote by the rules of the previous release")                                 \
	X(RECOVERING, "recovering", "this node has no voter state and has not reached enough other voters yet")        \
	X(BLOCKED, "blocked",                                                                                          \
		"a quorum of the previous voters does not answer, so the membership change cannot take effect")
enum leases_phase {
#define X(id, name, text) LEASES_PHASE_##id,
	LEASES_PHASES(X)
#undef X
};
const char *leases_phase_name(enum leases_phase phase);
const char *leases_phase_text(enum leases_phase phase); /* for people */

struct leases_status {
	enum leases_phase phase;
	uint64_t epoch;
	const struct voter_set *voters; /* borrowed until the next call; empty without an agreed set */
	bool disk_failed;               /* this voter's last write failed */
};
void leases_status(const struct leases *l, struct leases_status *ret);
/* Only the field `voters` of the status, which costs less. */
const struct voter_set *leases_get_voters(const struct leases *l);

/* Sets how many voting members of the snapshot run a release before OLDEST_MEMBER_VERSION. */
void leases_set_too_old(struct leases *l, size_t count);

/* Is this peer a present or previous voter? It must be able to reach this node even if it is no longer a member. */
bool leases_is_voter(const struct leases *l, const struct peer_id *peer);
/* May this node still need removed members, to decide the next voter set or to copy their promises and values? */
bool leases_need_removed_voters(const struct leases *l);

/* Whether the members still need the votes of this node after its removal. */
enum leases_handover {
	LEASES_HANDOVER_DONE,
	LEASES_HANDOVER_OPTIONAL, /* the voters that remain members are a quorum, even without the offline ones */
	LEASES_HANDOVER_REQUIRED,
};
/* Reports how many voters are offline as this node asks to leave. It cannot tell that after its removal. */
void leases_note_leaving(struct leases *l, size_t offline);
/* Until the result is LEASES_HANDOVER_DONE, each call also polls the voters. */
enum leases_handover leases_check_handover(struct leases *l, mono_t now);

#endif
