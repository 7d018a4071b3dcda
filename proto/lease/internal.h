/* SPDX-License-Identifier: Apache-2.0 */
/* lease_parts.h: what the voter (lease_vote.c) and the one who asks (lease_hold.c) share. Nobody
 * outside proto/cluster includes it. */
#ifndef P2POS_CLUSTER_LEASE_PARTS_H
#define P2POS_CLUSTER_LEASE_PARTS_H

#include "proto/base/err.h"
#include "proto/base/list.h"
#include "proto/base/mem.h"
#include "proto/lease/leases.h"
#include "proto/p2pos/member_list.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define LEASE_NEXT_MS 1000 /* a name is kept for the one that its holder named next */
#define CLOCK_STEP_NS NS_PER_SEC /* clocks that part by more at once were set, or went back */

struct waiter {
	struct peer_id peer;
	mono_t since, until; /* it waits; it has to say so again before */
	bool prefer;
};

/* What this voter knows of one name. */
struct lease_name {
	char name[LEASE_NAME_SIZE];
	struct peer_id holder; /* of the last promise; none = not since this voter started */
	uint64_t token;        /* the largest promised */
	uint64_t given;        /* the largest that was given back */
	mono_t end;            /* the promise is over */
	int64_t term_ms;       /* the longest above LEASE_TERM_MS that somebody uses; 0 = none … */
	mono_t term_until;     /* … until then */
	struct peer_id next;   /* is to have it first … */
	mono_t next_until;     /* … until then */
	uint64_t kept_token;   /* on the disk */
	int64_t kept_term_ms;
	uint64_t storing; /* the last LEASES_STORE under way; 0 = none */
	uint64_t storing_token;
	int64_t storing_term_ms;
	size_t waiter_count;
	struct waiter waiters[LEASES_WAITERS_MAX];
};

/* One voter as seen by who asks. */
struct lease_voter {
	struct peer_id peer;
	uint64_t id;    /* the question under way; 0 = none */
	enum lease_do what;
	int64_t longest_ms; /* …that was said in it */
	mono_t asked;   /* it was sent */
	mono_t until;   /* its promise counts for so long, on our clock */
	mono_t next;    /* it is not asked again before */
	bool answered;  /* in this round, with `last` */
	struct lease_answer last;
	mono_t last_at;
	int64_t knows_ms; /* the longest term that it has on its disk */
	struct lease_promise promise;
};

enum want_state {
	WANT_LOOKING, /* asks who has it */
	WANT_READY,   /* a majority would give it; lets those who came first go first */
	WANT_TAKING,
	WANT_HELD,
	WANT_LOST, /* what runs under it ends */
};

struct want {
	struct list node;
	char name[LEASE_NAME_SIZE];
	struct leases_want how;
	enum want_state state;
	uint64_t token;
	uint64_t seen;      /* the largest token that a voter told of */
	mono_t since;       /* it waits */
	mono_t round;       /* this round began */
	mono_t at;          /* what is next to do, or the end of this round */
	mono_t insist;      /* who refuses is asked again until then */
	mono_t until;       /* a majority's promises count for so long */
	struct peer_id holder; /* as the voters say … */
	enum leases_why why;   /* … and why it is not ours */
	struct peer_id told_holder; /* in the last LEASES_REFUSED … */
	enum leases_why told_why;
	mono_t told_at; /* … at that time */
	bool told_wanted;
	bool is_abandoned; /* it ends by itself, and is forgotten then */
	bool spoiled; /* this round's promises do not count */
	size_t voter_count;
	struct lease_voter *voters; /* owned; in the order of leases.ids */
};

/* A yes that is said once the disk has it. */
struct lease_later {
	uint64_t ref, store;
	struct lease_answer answer;
};

/* Decisions that wait to be pulled, oldest first. */
struct told {
	struct leases_decision *at; /* owned */
	size_t first, end, size;
};

struct leases {
	struct peer_id self;
	uint8_t secret[32]; /* of promises */
	struct rng *rng;

	bool votes; /* this node is a member */
	struct snapshot_stamp list;
	size_t member_count; /* as the quorum rule counts */
	size_t id_count;
	struct peer_id *ids; /* owned; members with a peer ID, each once, in byte order */
	size_t twin_count;
	struct peer_id twins[LEASES_CONFLICTS_MAX];

	int64_t offset_ns; /* wall clock minus monotonic one, when they were last seen */

	/* the voter */
	mono_t fresh_from, fresh_until; /* no new holder is voted for */
	uint64_t stores;                /* LEASES_STORE told so far */
	size_t later_count;
	struct lease_later later[LEASES_LATER_MAX];
	size_t name_count;
	struct lease_name *names[LEASES_NAMES_MAX]; /* owned, in order */

	/* the wishes */
	bool is_drained;
	struct list wants;
	size_t want_count;
	uint64_t asks; /* LEASES_ASK told so far */
	uint64_t used; /* the largest token that promises were asked for with */

	struct told out;     /* to the owner */
	struct told to_self; /* questions to and answers of our own voter */
};

/* Appends a decision; the caller fills in the rest at once. */
struct leases_decision *lease_tell(struct told *to, enum leases_decision_kind kind);

static inline size_t lease_quorum(const struct leases *l)
{
	return members_quorum(l->member_count);
}

bool lease_is_member(const struct leases *l, const struct peer_id *id);
bool lease_is_twin(const struct leases *l, const struct peer_id *id);

/* ---- lease_vote.c ---- */

/* References of questions that our own half asked; the owner's are smaller. */
#define LEASE_OWN_REF (UINT64_C(1) << 63)

/* For so long nobody new is promised anything: after a start or a turn back of this machine
 * (`forgets`), and after a change of members. */
void vote_refresh(struct leases *l, bool forgets, mono_t now);
void vote_load(struct leases *l, const struct leases_kept *k);
void vote_tick(struct leases *l, mono_t now);
mono_t vote_deadline(const struct leases *l);
struct lease_name *vote_find(const struct leases *l, const char *name);
bool vote_is_promised(const struct lease_name *n, mono_t now);
/* The longest term that may run: as told by askers lately; and as kept on the disk. */
int64_t vote_longest_ms(const struct leases *l);
int64_t vote_kept_ms(const struct leases *l);
void vote_asked(struct leases *l, uint64_t ref, const struct peer_id *from,
	const struct lease_ask *a, mono_t now);
/* Who waits for it and comes first, `but` aside (may be NULL); NULL when nobody does. */
const struct waiter *vote_first(const struct lease_name *n, const struct peer_id *but, mono_t now);
void vote_free(struct leases *l);

/* ---- lease_hold.c ---- */

struct want *want_find(const struct leases *l, const char *name);
void want_free(struct leases *l, struct want *w);
void want_voters(struct leases *l, struct want *w, mono_t now); /* the list changed */
void want_tick(struct leases *l, struct want *w, wall_t wall, mono_t now);
mono_t want_deadline(const struct want *w);
void want_answered(struct leases *l, uint64_t id, int err, const struct lease_answer *a, wall_t wall,
	mono_t now);
/* It was held before this node started, under how.token: goes on, or is lost. */
void want_resume(struct leases *l, struct want *w, mono_t now);
/* Gives back what it has, and frees it. */
void want_leave(struct leases *l, struct want *w, const struct peer_id *next, mono_t now);
/* Is it to be given away, and not taken, because this node is drained? */
bool want_is_drained(const struct leases *l, const struct want *w);
/* Does not wait any more, and has the voters know it: nobody is to keep the name for this node. */
void want_withdraw(struct leases *l, struct want *w, mono_t now);
/* What runs under it has to end. */
void want_lose(struct leases *l, struct want *w);
/* Its holder gave it back and named us. */
void want_offered(struct leases *l, const char *name, wall_t wall, mono_t now);
/* Time passed that our clock did not count: whatever was promised may have been given back since. */
void want_void(struct leases *l);
size_t want_yes(const struct leases *l, const struct want *w, mono_t now);

#endif
