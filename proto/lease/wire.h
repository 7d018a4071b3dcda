/* SPDX-License-Identifier: Apache-2.0 */
/* wire.h: the requests that a candidate or holder sends to a voter, and the voter's answers.
 *
 * Each is one JSON object and a newline. Fields with a zero value are left out, and unknown fields are ignored.
 * lease-protocol.md describes every field. */
#ifndef P2POS_LEASE_WIRE_H
#define P2POS_LEASE_WIRE_H

#include "proto/base/jsonscan.h"
#include "proto/p2pos/snapshot.h"

#define LEASE_LIMITS        ((struct json_limits){1024, 24, 256})
#define LEASE_NAME_SIZE     65 /* 1 to 64 of A-Za-z0-9._- and a NUL */
#define LEASE_TERM_MS_MIN   300
#define LEASE_TERM_MS_SHORT 5000 /* a term below this needs an agreed voter set */
#define LEASE_TERM_MS_MAX   300000
#define LEASE_TERM_MS       10000 /* the default */
#define LEASE_EXTENSION_MS  LEASE_TERM_MS /* for a restart; a voter that loses its disk waits so long anyway */
#define LEASE_SLOW_TERM_MS  3000  /* of an adaptive lease while the network is slow */
#define LEASE_MARGIN_MS     3000  /* the default, if the term is long enough */
#define LEASE_PRIORITY_MAX  1000
#define LEASE_PROMISE_BYTES 36
#define LEASE_NUMBER_MAX    (INT64_C(1) << 53) /* the largest integer that every JSON reader keeps exactly */
#define LEASE_RESTART       "restart"          /* held by a node that goes down, so that only one does at a time */
#define LEASE_RESTART_HOLD_MS_MAX 300000             /* the longest turn that a caller can ask for */
#define LEASE_JOB_PREFIX    "job."             /* of the leases of `p2posctl once` */

/* The name of the job that has this lease; NULL for any other lease. */
const char *job_name_of(const char *lease);

static inline bool lease_term_is_short(int64_t term_ms)
{
	return term_ms < LEASE_TERM_MS_SHORT;
}

/* The margin is the time that the work has to stop before its lease expires. */
static inline int64_t lease_longest_margin_ms(int64_t term_ms)
{
	return (term_ms < LEASE_TERM_MS ? term_ms : LEASE_TERM_MS) / 2;
}

static inline int64_t lease_default_margin_ms(int64_t term_ms)
{
	if (lease_term_is_short(term_ms))
		return term_ms * 3 / 10;
	return term_ms / 2 < LEASE_MARGIN_MS ? term_ms / 2 : LEASE_MARGIN_MS;
}

/* A receipt for a promise. Only the voter that issued it can verify it. All zero means none. */
struct lease_promise {
	uint8_t at[LEASE_PROMISE_BYTES];
};

enum lease_do {
	LEASE_LOOK, /* asks whether the lease is free, and joins the queue for it */
	LEASE_TAKE, /* asks for a promise; the same token again renews it */
	LEASE_GIVE, /* gives the promise back and leaves the queue */
	LEASE_MOVE, /* asks the holder to stop its work and hand over to `next` */
};

/* Why a candidate does not hold the lease. */
#define LEASES_WHYS(X)                                                                                                 \
	X(NONE, "none", "it has only just been requested")                                                             \
	X(HELD, "held", "another node holds it")                                                                       \
	X(MAJORITY, "majority", "no quorum: a majority of the voters does not answer")                                 \
	X(FRESH, "fresh", "the voters wait one term after a restart, a clock step or a forced change")                 \
	X(LIST, "list", "the voters have a different membership than this node")                                       \
	X(NO_VOTE, "no_vote", "this node is not a member, or another machine uses its key")                            \
	X(FULL, "full", "the cluster already has its maximum of 256 leases")                                           \
	X(BUSY, "busy", "the voters are busy with competing requests, a membership change or a slow disk")             \
	X(DRAINED, "drained", "this node is drained")                                                                  \
	X(LARGE, "large", "leases are not available in a cluster of more than 512 members")                            \
	X(DISK, "disk", "too many voters cannot write to their disks")                                                 \
	X(RECOVERING, "recovering", "voters that lost their database have not reached enough other voters yet")        \
	X(UNAGREED, "old_node", "a term below 5 s needs an agreed voter set, which not every member has joined yet")
enum leases_why {
#define X(id, name, text) LEASES_WHY_##id,
	LEASES_WHYS(X)
#undef X
};
const char *leases_why_name(enum leases_why why);
const char *leases_why_text(enum leases_why why); /* for people */

/* Identifies a membership. This is not a snapshot_stamp, because the reset number is not sent. */
struct lease_list {
	wall_t issued_at;
	uint8_t hash[SNAPSHOT_HASH_BYTES];
};
struct lease_list lease_list_of(const struct snapshot *s);
bool lease_list_eq(const struct lease_list *a, const struct lease_list *b);

struct lease_ask {
	enum lease_do what;
	char name[LEASE_NAME_SIZE];
	uint64_t token;
	int64_t term_ms;
	int64_t longest_ms; /* the longest term that the sender knows of */
	int64_t waited_ms;
	bool prefer;
	struct lease_list list;       /* the sender's membership */
	struct peer_id next;          /* of a give or move: the successor; may be none */
	struct lease_promise promise; /* the receiver's last receipt to the sender */

	uint64_t epoch;        /* of the sender's voter set; 0 if there is no agreed one */
	uint64_t client;       /* random; distinguishes two clients on one node */
	bool holding;          /* the sender has been granted the lease under this token */
	bool resumed;          /* it was granted before the sender restarted, and its work still runs */
	bool shorten;          /* of a renewal: the sender no longer relies on more than `term_ms` */
	bool adaptive;         /* of a candidate: a holder of this lease may use LEASE_SLOW_TERM_MS */
	unsigned priority;     /* of a look: the highest comes first in the queue */
	uint64_t order;        /* of a candidate: leases_order.seen */
	bool pinned;           /* of a give: an operator chose `next` */
	enum leases_why why;   /* of a look: why the sender is still waiting */
	struct peer_id to;     /* the receiver is to forward the request to this voter */
	struct peer_id origin; /* the sender forwards the request for this node */
};

#define LEASE_VOTES(X)                                                                                                 \
	X(YES, "yes")         /* it is free, promised, or given back */                                                \
	X(HELD, "held")       /* promised to `holder` for `left_ms` more */                                            \
	X(FRESH, "fresh")     /* this voter admits no new holder for `left_ms` more */                                 \
	X(TOKEN, "token")     /* the voter has seen a larger token */                                                  \
	X(LIST, "list")       /* the voter has a different membership */                                               \
	X(NO_VOTE, "no_vote") /* the receiver is not a voter, or the sender is not a member */                         \
	X(FULL, "full")       /* too many names */                                                                     \
	X(BUSY, "busy")       /* try again: the disk is slow or failed, or the voter is importing */                   \
	X(EPOCH, "epoch")             /* the voter has a different voter set */                                        \
	X(RECOVERING, "recovering")   /* the voter lost its state */                                                   \
	X(UNREACHABLE, "unreachable") /* a forwarded request got no answer */

enum lease_vote {
#define X(id, name) LEASE_##id,
	LEASE_VOTES(X)
#undef X
		LEASE_VOTE_COUNT
};
const char *lease_vote_name(enum lease_vote v);

struct lease_answer {
	enum lease_vote vote;
	uint64_t token;        /* the largest that the voter has promised for this name */
	struct peer_id holder; /* of a HELD */
	int64_t left_ms;
	unsigned ahead; /* of a look: how many other candidates come first */
	int64_t longest_ms;
	struct lease_list list;
	struct lease_promise promise; /* of a YES to a take */

	uint64_t granted;  /* the largest token known to have been granted */
	uint64_t released; /* the largest token that its holder gave back */
	bool disk_failed;  /* the voter's last write failed */
	bool is_writing;   /* of a BUSY: the promise is being written, and the sender's next request gets the answer */
};

bool lease_name_is_valid(struct bytes name);

/* Each appends the message. P2P_ERR_TOO_LARGE. */
int lease_ask_print(struct buf *out, const struct lease_ask *a);
int lease_answer_print(struct buf *out, const struct lease_answer *a);

/* Each checks grammar, ranges and the wire version. P2P_ERR_JSON, P2P_ERR_TRUNCATED, P2P_ERR_TOO_LARGE, P2P_ERR_INVALID. */
int lease_ask_parse(struct bytes json, struct lease_ask *ret);
int lease_answer_parse(struct bytes json, struct lease_answer *ret);

#endif
