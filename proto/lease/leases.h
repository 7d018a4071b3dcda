/* SPDX-License-Identifier: Apache-2.0 */
/* leases.h: a name that at most one member holds at any instant.
 *
 * Every member is a voter: for each name it has promised its vote to at most one member, until a
 * moment on its own clock. Who has the promises of more than half of the members of the list holds
 * the name, for a little less than the shortest of them lasts, counted from before it asked. No
 * node decides for others, and no clock is compared with another; they must only run at the same
 * speed within a percent.
 *
 * What keeps two from holding one name:
 *   - a voter that forgot its promises (it was started, or its machine went back to an earlier
 *     state) promises nothing to a new holder until all that it may have promised is over;
 *   - so does one whose list of members changed, and votes pass only between nodes with the same
 *     list: a majority of an older list is over before one of the next counts;
 *   - a term above LEASE_TERM_MS counts only once every member knows of it, so that no restored
 *     disk can make a voter wait too shortly;
 *   - a holder whose wall clock leapt ahead holds nothing any more: its machine may have gone back to
 *     a state of before it gave the name away.
 * What guards a resource against a holder that was frozen at the worst moment is the token: each
 * new holder has a larger one.
 *
 * The face is that of core.h: facts go in with the time at which they were seen, decisions are
 * pulled with leases_next() until it says false, one timer is armed at leases_deadline(). `now`
 * goes on while the machine sleeps. */
#ifndef P2POS_CLUSTER_LEASES_H
#define P2POS_CLUSTER_LEASES_H

#include "proto/lease/wire.h"

#define LEASES_NAMES_MAX   256 /* that a voter keeps; one more is refused */
#define LEASES_WANTS_MAX   64  /* that one node holds or waits for; one more is refused */
#define LEASES_WAITERS_MAX 16  /* of one name in order; further ones come after them */
#define LEASES_LATER_MAX   256 /* answers that wait for the disk; the next asker is told to repeat */
#define LEASES_MEMBERS_MAX 512 /* who wants a name is connected to all members for it; of more, to its neighbours alone */
#define LEASES_REFUSED_MS  10000 /* a name that is not to be had is told of so often */
#define LEASES_CONFLICTS_MAX 16 /* members with a twin; the oldest is forgotten */

struct leases;

/* What a node has to remember of one name that it promised. */
struct leases_kept {
	char name[LEASE_NAME_SIZE];
	uint64_t token;  /* the largest; 0 = forget the name */
	int64_t term_ms; /* the longest term above LEASE_TERM_MS that may still run; 0 = none */
};

struct leases_opts {
	const struct key_pair *identity; /* borrowed for the call */
	struct rng *rng;                 /* borrowed, outlives it */
	const struct leases_kept *kept;  /* borrowed for the call; further ones than LEASES_NAMES_MAX
					  * are not read */
	size_t kept_count;
};

/* Never NULL. Without a list nobody votes. */
struct leases *leases_new(const struct leases_opts *o, wall_t wall, mono_t now);
void leases_free(struct leases *l);

/* ---- facts -------------------------------------------------------------------------------- */

/* The list in force; NULL when there is none. */
void leases_list(struct leases *l, const struct snapshot *held, wall_t wall, mono_t now);

/* Reports that two machines run with this member's key, or that this has ended. Meanwhile the member's vote
 * does not count and it gets no lease. */
void leases_set_duplicate(struct leases *l, const struct peer_id *member, bool is_duplicate, wall_t wall, mono_t now);

/* A connection to this member came up. It may have restarted, and is shown its promises at once: they are lost when this
 * node restarts next. */
void leases_met(struct leases *l, const struct peer_id *member, wall_t wall, mono_t now);

/* A member asked. Exactly one LEASES_ANSWER with `ref` (not 0) follows, perhaps after the disk. */
void leases_asked(struct leases *l, uint64_t ref, const struct peer_id *from,
	const struct lease_ask *a, wall_t wall, mono_t now);

/* The outcome of a LEASES_ASK: an answer with err 0, or an error and no answer. Every question
 * has one, within a few seconds. */
void leases_answered(struct leases *l, uint64_t id, int err, const struct lease_answer *a,
	wall_t wall, mono_t now);

/* The outcome of the LEASES_STORE `id`: it is on the disk, or failed. */
void leases_stored(struct leases *l, uint64_t id, bool ok, wall_t wall, mono_t now);

void leases_tick(struct leases *l, wall_t wall, mono_t now);
mono_t leases_deadline(const struct leases *l);

/* ---- this node's wishes ------------------------------------------------------------------- */

struct leases_want {
	int64_t term_ms;   /* LEASE_TERM_MS_MIN to LEASE_TERM_MS_MAX */
	int64_t margin_ms; /* that whatever runs under it needs to end; at most half of the term */
	bool prefer;       /* this node comes first, and is given the name by one that does not */
	uint64_t token;    /* it was held under this one by an earlier run of this node; 0 = no */
	struct lease_promise own; /* …and this node's promise to itself of then */
};

/* Waits for the name until leases_leave(). 0, P2P_ERR_INVALID (name or numbers), P2P_ERR_EXISTS
 * (wanted already), P2P_ERR_FULL. */
int leases_take(struct leases *l, const char *name, const struct leases_want *w, wall_t wall,
	mono_t now);

/* Gives it back, or waits no longer; nothing that needs it runs any more. `next` is to have it
 * first (NULL: who waited longest). 0 or P2P_ERR_NOT_FOUND. */
int leases_leave(struct leases *l, const char *name, const struct peer_id *next, wall_t wall,
	mono_t now);

/* Whoever ran under it is gone without a word: it is not renewed, and may be wanted here again when
 * nothing of it can run any more. */
void leases_abandon(struct leases *l, const char *name, wall_t wall, mono_t now);

/* An operator wants this node to give it to `next` (none: to who waits): LEASES_WANTED follows.
 * P2P_ERR_NOT_FOUND when it is not held here. */
int leases_move(struct leases *l, const char *name, const struct peer_id *next);

/* While it is drained a node gives away what it holds, and takes nothing: LEASES_WANTED follows for each
 * name that is held here, and who waits here goes on waiting. LEASE_RESTART aside, under which a node is
 * taken down. */
void leases_drain(struct leases *l, bool on, wall_t wall, mono_t now);
/* How many names are held here, or end, that a drained node gives away. */
size_t leases_held(const struct leases *l);

/* ---- decisions ---------------------------------------------------------------------------- */

/* Why a node that wants a name does not have it. */
#define LEASES_WHYS(X)                                                                             \
	X(NONE, "none", "it has only just been asked for")                                         \
	X(HELD, "held", "another node has it")                                                     \
	X(MAJORITY, "majority", "no majority of the members answers")                              \
	X(FRESH, "fresh",                                                                          \
		"after a start and a change of members nobody new gets a lease for one term")      \
	X(LIST, "list", "the members have another list than this node")                            \
	X(NO_VOTE, "no_vote", "this node is no member, or another machine has its key")            \
	X(FULL, "full", "there are as many leases as fit")                                         \
	X(BUSY, "busy", "others want it at the same moment, or disks are slow")                    \
	X(DRAINED, "drained", "this node is drained")                                              \
	X(LARGE, "large", "of more than 512 members a node is connected to too few for a majority")
enum leases_why {
#define X(id, name, text) LEASES_WHY_##id,
	LEASES_WHYS(X)
#undef X
};
const char *leases_why_name(enum leases_why why);
const char *leases_why_text(enum leases_why why); /* for people */

enum leases_decision_kind {
	LEASES_ASK,    /* send `ask` to `peer`; leases_answered() with `id` */
	LEASES_ANSWER, /* answer the question `id` with `answer` */
	LEASES_STORE,  /* keep `kept` for good; leases_stored() with `id` */
	LEASES_SYNC,   /* `peer` has another list of members than this node */
	LEASES_TAKEN,  /* this node holds `name` under `token` */
	LEASES_LOST,   /* what runs under `name` must end now; at the latest when the margin ends */
	LEASES_REFUSED, /* this node wants `name` and does not get it, because of `why`; `peer` has it, or
			 * nobody. Told when that changes, and once in LEASES_REFUSED_MS */
	LEASES_GIVEN,  /* this node had `name`, and gave it back; `peer` is to have it, or nobody waits */
	LEASES_WANTED, /* `peer` is to have `name`, which is held here: end what runs, and leave it to
			* `peer` (none: to who waits) */
};

struct leases_decision {
	enum leases_decision_kind kind;
	uint64_t id;
	struct peer_id peer;
	char name[LEASE_NAME_SIZE];
	uint64_t token;
	enum leases_why why;
	struct leases_kept kept;
	struct lease_ask ask;
	struct lease_answer answer;
};

/* The next decision; false when there is none for now. */
bool leases_next(struct leases *l, struct leases_decision *ret);

/* ---- questions ---------------------------------------------------------------------------- */

enum leases_state {
	LEASES_NOT_WANTED,
	LEASES_WAITING,
	LEASES_HELD,
	LEASES_ENDING, /* lost; within the margin */
};

struct leases_view {
	char name[LEASE_NAME_SIZE];
	enum leases_state state;  /* of this node */
	enum leases_why why;      /* it waits; NONE: it has only begun to */
	uint64_t token;           /* of its holder, as far as this node knows */
	struct peer_id holder;    /* none: nobody that this voter knows of */
	int64_t left_ms;          /* this node: until it has to end; else until the promise is over */
	int64_t hard_ms;          /* this node: until somebody else may hold it */
	int64_t fresh_ms;         /* this voter votes for no new holder for so long */
	size_t waiting;           /* nodes that this voter knows to wait */
	/* Of a name that this node wants: voters that promised it or answered at all, … */
	size_t yes, answers;
	size_t members, needed; /* … of all, and how many must */
	struct lease_promise own; /* for leases_want.own */
};

/* Does this node hold it at this moment? */
bool leases_holds(const struct leases *l, const char *name, wall_t wall, mono_t now);
/* What this node knows of one name; false when nobody that it knows of holds it or waits for it:
 * `ret` is written all the same. */
bool leases_get(const struct leases *l, const char *name, mono_t now, struct leases_view *ret);
/* Who waits for it, as far as this voter knows, i from 0; false beyond. */
bool leases_waiter_at(
	const struct leases *l, const char *name, size_t i, mono_t now, struct peer_id *ret);
/* The next such name after `name` in byte order ("" for the first); false when there is none. */
bool leases_after(const struct leases *l, const char *name, mono_t now, struct leases_view *ret);

/* Does this cluster use leases, as far as this voter can tell? Also true while it has forgotten who has what. */
bool leases_are_used(const struct leases *l, mono_t now);

#endif
