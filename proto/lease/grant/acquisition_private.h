/* SPDX-License-Identifier: Apache-2.0 */
/* acquisition_private.h: the state behind want.h.
 *
 * want.c lists the permitted transitions of a want. requests.c and answers.c talk to the voters. candidate.c
 * decides in the states before the grant, and holder.c in those after it. */
#ifndef P2POS_LEASE_ACQUISITION_PRIVATE_H
#define P2POS_LEASE_ACQUISITION_PRIVATE_H

#include "proto/base/list.h"
#include "proto/lease/internal.h"

/* More than a holder sends to a silent voter while the first of them is valid. Beyond that, the oldest is forgotten. */
#define WANT_REQUESTS_MAX 20

/* A look or a take that has no outcome yet. */
struct want_request {
	uint64_t id;
	mono_t asked_at;
	int32_t term_ms, longest_ms;
	enum lease_do what;
	enum {
		REQUEST_ORDINARY,
		REQUEST_EXTENSION,
		REQUEST_COPY, /* of a forwarded renewal, on the direct path */
	} purpose;
	bool was_holding, was_forwarded;
};

/* One voter, as a want sees it. */
struct want_voter {
	struct peer_id peer;

	/* Oldest first. A request may be repeated many times within one round trip, and each answer counts. */
	size_t request_count;
	struct want_request requests[WANT_REQUESTS_MAX];
	mono_t extension_asked_at;

	/* These concern only the ordinary requests. */
	uint64_t id;          /* the last request; 0 once it has an outcome */
	uint64_t answered_id; /* the newest request that it has answered */
	mono_t asked_at;
	mono_t silent_since;   /* the time of the first request after that one; MONO_NEVER if there is none */
	int64_t round_trip_ms; /* of the last answer that needed no write */

	mono_t next;       /* it is not asked again before */
	mono_t until;      /* its promise counts until then, on our clock */
	bool has_answered; /* in this round, with `answer` */
	struct lease_answer answer;
	mono_t answered_at;
	int64_t stored_term_ms; /* the longest term that it has on disk */
	struct lease_promise receipt;
	bool has_receipt;    /* it has said yes since this daemon started */
	bool has_slow_term;  /* it has LEASE_SLOW_TERM_MS on disk, so a renewal with that term needs no write */
	bool is_unreachable; /* the last direct request got no answer */
	bool is_successor;   /* the lease is being given to it */
	unsigned forwards;   /* requests sent through other voters; chooses the next of them */
};

enum want_state {
	WANT_READY,    /* waits for its next look */
	WANT_LOOKING,  /* asks the voters whether the lease is free */
	WANT_YIELDING, /* the lease is free, and the candidates that come first have a head start */
	WANT_TAKING,   /* collects promises; a resumed lease begins with this */
	WANT_HELD,     /* renews them */
	WANT_LOST,     /* the work is being stopped */
};

/* What becomes of an extension that the previous daemon may have obtained (L-15). */
enum want_shortening {
	SHORTENING_NONE,        /* there is none, or it runs out by itself */
	SHORTENING_UNCONFIRMED, /* the client may still rely on it */
	SHORTENING_ACTIVE,      /* it no longer does, so the renewals ask the voters to drop it */
};

struct want {
	struct list node;
	char name[LEASE_NAME_SIZE];
	struct leases_want how;
	uint64_t client;
	enum want_state state; /* changed only by want_enter() */
	uint64_t token;
	uint64_t seen_token; /* the largest that a voter reported */
	mono_t since;        /* it began to wait */
	mono_t at;           /* the next step, or the end of this round */
	mono_t looked_at;    /* the start of the last look */
	mono_t takes_after;  /* failing disks are not tried again before */
	mono_t taking_since;
	mono_t insists_until; /* TAKING: refusals do not end the round until then */
	bool is_spoiled;      /* TAKING: this round's promises do not count */
	bool has_quorum;      /* a quorum answered the last look */

	mono_t held_since;
	mono_t until; /* a quorum of promises counts until then */
	bool was_granted;
	bool is_abandoned; /* it is freed when it has expired */
	bool is_pinned;    /* an operator moved it here, so it does not yield to a preferred node */
	bool was_resumed;
	enum want_shortening shortening;
	mono_t shortens_until; /* no request to shorten is sent after this time, by this daemon or an earlier one */
	bool was_contended;    /* another node held it while this one waited */
	bool was_asked_to_go;  /* LEASES_WANTED has been reported */
	struct peer_id transfer_to;

	int64_t granted_term_ms; /* of the promise that last moved `until` */
	bool has_lapsed;         /* it was lost because no quorum renewed it */
	uint64_t lapsed_token;   /* this node's last lease lapsed, and it comes first until a larger token is granted */
	bool lacks_quorum;       /* a candidate has not heard from a quorum since that last failed to answer in time */
	mono_t defers_until;     /* a former holder gets until then to ask again */

	bool is_slow;      /* it asks for LEASE_SLOW_TERM_MS */
	mono_t slow_until; /* it does so at least until then */

	bool measures_lapse; /* it follows a lapse, and no quorum has answered yet */
	/* The last round trip that was near the limit of the term, and the first and last time of an unbroken series.
	 */
	int64_t long_trip_ms;
	mono_t long_trips_since, long_trip_at;

	/* Why it is not held here, and what the last LEASES_REFUSED said. */
	struct peer_id holder, reported_holder;
	uint64_t holder_token;
	bool is_reserved; /* the last holder gave it back, and `holder` is only its successor */
	enum leases_why why, reported_why;
	mono_t reported_at;

	size_t voter_count;
	struct want_voter *voters; /* owned; in the order of the electorate */
};

/* A name for which this node's work failed soon after it had evicted another holder. */
struct prefer_backoff {
	char name[LEASE_NAME_SIZE];
	int64_t pause_ms;
	mono_t until;
};

enum loss_cause { LOSS_NO_ANSWER, LOSS_DELAY, LOSS_REFUSAL, LOSS_STALL };

/* A series of lapses of one lease. */
struct lease_losses {
	unsigned count;
	mono_t since;
	enum loss_cause cause; /* of the last one */
	mono_t unrenewed_from; /* the time of the last successful renewal before it */
	int64_t longest_ms;    /* from such a time until a quorum answered again, as far as that is known */
};

/* The last time that this node lost a lease because no quorum renewed it. */
struct lapse {
	char name[LEASE_NAME_SIZE];
	mono_t at;
	uint64_t token; /* 0 once a client has asked again */
	struct leases_want how;
	bool was_pinned;
	struct lease_losses losses;
};

struct wants {
	struct list all;
	size_t count;
	struct want *by_name[LEASES_WANTS_MAX]; /* the same, in byte order */
	int64_t shortest_term_ms;               /* of all */
	bool is_drained;
	bool is_extending;
	mono_t extending_since;
	uint64_t last_token;                              /* the largest that this node has asked for */
	struct prefer_backoff backoffs[LEASES_WANTS_MAX]; /* a new name replaces the one whose pause ends first */
	struct lapse *lapses; /* owned; LEASES_WANTS_MAX of them, or NULL; a new name replaces the oldest */
};

/* ---- want.c ---- */

/* The first want whose name sorts after `name`; NULL if there is none. */
struct want *want_find_after(const struct leases *l, const char *name);
void want_free(struct leases *l, struct want *w);
bool want_is_drained(const struct leases *l, const struct want *w);
/* Asserts that the transition is permitted, and that the other fields already fit the new state. */
void want_enter(struct want *w, enum want_state state);
bool want_is_held(const struct want *w);    /* HELD or LOST */
bool want_is_waiting(const struct want *w); /* READY, LOOKING or YIELDING */
/* The client's work runs under the deadlines of the previous daemon, and the voters have not confirmed that. */
bool want_is_resuming(const struct want *w);

/* The term that a promise counts for. */
int64_t want_term_ms(const struct want *w);
/* The pauses until a voter is asked again: one that did not answer, and one that is about to agree. */
int64_t want_retry_ms(const struct want *w);
int64_t want_soon_ms(const struct want *w);
size_t want_count_promises(const struct leases *l, const struct want *w, mono_t now);
struct leases_decision *want_report(struct leases *l, const struct want *w, enum leases_decision_kind kind);

/* The latest time that a quorum reaches, given one per voter; MONO_ZERO if they are too few. Reorders them. */
mono_t find_quorum_time(const struct leases *l, mono_t *times, size_t count);

/* ---- requests.c ---- */

void want_ask(struct leases *l, struct want *w, struct want_voter *v, enum lease_do what, mono_t now);
void want_ask_to_extend(struct leases *l, struct want *w, struct want_voter *v, int64_t term_ms, mono_t now);
void want_ask_all(struct leases *l, struct want *w, enum lease_do what, mono_t now);
/* `next` may be NULL. */
void want_give_back(struct leases *l, struct want *w, const struct peer_id *next, mono_t now);
void want_forget_request(struct want_voter *v, size_t i);
/* The voter has not answered, so the next request may take another path. */
void want_note_failure(struct want_voter *v);

/* ---- candidate.c ---- */

void candidate_tick(struct leases *l, struct want *w, wall_t wall, mono_t now);
/* A voter is still writing its promise. */
void candidate_wait_for_disk(struct want *w, struct want_voter *v, mono_t now);
/* Continues a lease that the client held before this daemon started. */
void candidate_resume(struct leases *l, struct want *w, mono_t now);
/* Leaves the voters' queues. */
void candidate_withdraw(struct leases *l, struct want *w, mono_t now);

/* ---- extension.c ---- */

/* The time at which this voter is to be asked for the extension; MONO_NEVER if it is not. */
mono_t extension_due_at(const struct leases *l, const struct want *w, const struct want_voter *v);
bool extension_is_granted(const struct leases *l, const struct want *w);
void extension_ask(struct leases *l, struct want *w, struct want_voter *v, mono_t now);
void extension_resume(struct want *w, mono_t now);
/* Does a renewal ask the voter to shorten its promise? */
bool extension_shortens(const struct leases *l, const struct want *w, mono_t now);

/* ---- adaptive_term.c ---- */

/* The term that the want asks for at the moment, and the longest that it ever asks for. */
int64_t pace_term_ms(const struct want *w);
int64_t pace_longest_term_ms(const struct want *w);
/* Chooses the term. Call it before a candidate takes the lease, and before each renewal. */
void pace_choose_term(const struct leases *l, struct want *w, mono_t now);
/* An answer has moved the end of the lease. */
void pace_note_renewal(const struct leases *l, struct want *w, const struct want_request *r, mono_t now);
/* Keeps the longer term for a while. */
void pace_expect_delays(struct want *w, mono_t now);
/* The time in which the fastest quorum has answered; -1 if no quorum answers in its usual time. */
int64_t pace_find_round_trip_ms(const struct leases *l, const struct want *w, mono_t now);
/* Have so many voters missed their usual time that the others are no quorum? */
bool pace_lacks_quorum(const struct leases *l, const struct want *w, mono_t now);

/* ---- lapse.c ---- */

/* No quorum has renewed the lease in time. */
void lapse_note(struct leases *l, struct want *w, mono_t now);
/* Puts a new want first if it follows a lapse. */
void lapse_claim(struct leases *l, struct want *w, mono_t now);
/* Fills in the place in the voters' queues that a former holder asks for. */
void lapse_put_claim(const struct want *w, struct lease_ask *look);
/* Call it before a candidate's answer is recorded. */
void lapse_handle_answer(const struct leases *l, struct want *w, const struct lease_answer *a, mono_t now);
/* A quorum has answered a look. */
void lapse_handle_quorum(struct leases *l, struct want *w, mono_t now);

/* ---- warnings.c ---- */

/* Call it while `x` still describes the previous lapse. */
void warnings_count_loss(const struct leases *l, const struct want *w, struct lapse *x, mono_t now);
void warnings_extend_loss(struct lease_losses *losses, mono_t now);
void warnings_note_round_trip(const struct leases *l, struct want *w, const struct want_voter *v, mono_t now);

/* ---- holder.c ---- */

void holder_start(struct leases *l, struct want *w, mono_t now);
void holder_tick(struct leases *l, struct want *w, mono_t now);
void holder_lose(struct leases *l, struct want *w);
void holder_ask_to_go(struct leases *l, struct want *w, const struct peer_id *next);
/* Gives the lease back. `next` may be NULL. */
void holder_leave(struct leases *l, struct want *w, const struct peer_id *next, mono_t now);
/* Does this want claim its preference at the moment? */
bool holder_may_evict(const struct leases *l, const struct want *w, mono_t now);

#endif
