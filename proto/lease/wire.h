/* SPDX-License-Identifier: Apache-2.0 */
/* lease.h: what members say to each other about leases, on /p2pos/lease/1.0.0.
 *
 * One question, one answer, each a JSON object and a newline:
 *   {"do":"look"|"take"|"give"|"move","name","token","term_ms","longest_ms","waited_ms","prefer",
 *    "list":{"issued_at","hash"},"next","promise"}
 *   {"vote":WORD,"token","holder","left_ms","ahead","longest_ms","list":{…},"promise"}
 * Fields that say nothing are left out. What they mean to a voter and to who asks is in
 * proto/lease/leases.h.
 *
 * A promise is a voter's note to itself: only the voter that made it can read it, so that it needs
 * no memory of its own to know it again after a restart. */
#ifndef P2POS_P2POS_LEASE_H
#define P2POS_P2POS_LEASE_H

#include "proto/base/jsonscan.h"
#include "proto/p2pos/snapshot.h"

#define LEASE_LIMITS        ((struct json_limits){1024, 24, 256})
#define LEASE_NAME_SIZE     65 /* 1 to 64 of A-Za-z0-9._- and a NUL */
#define LEASE_TERM_MS_MIN   5000
#define LEASE_TERM_MS_MAX   300000
#define LEASE_TERM_MS       10000 /* when nothing else is asked for */
#define LEASE_PROMISE_BYTES 36
#define LEASE_RESTART       "restart" /* whoever takes its node down holds it: one goes at a time */

/* All zero: none. */
struct lease_promise {
	uint8_t at[LEASE_PROMISE_BYTES];
};

enum lease_do {
	LEASE_LOOK, /* is it free? I wait for it */
	LEASE_TAKE, /* promise it to me; the same token again renews */
	LEASE_GIVE, /* I have it no more, and do not wait for it */
	LEASE_MOVE, /* you have it: end what runs under it, and give it to `next` */
};

struct lease_ask {
	enum lease_do what;
	char name[LEASE_NAME_SIZE];
	uint64_t token;
	int64_t term_ms;
	int64_t longest_ms; /* the longest term that the sender knows of */
	int64_t waited_ms;
	bool prefer;
	struct snapshot_stamp list; /* in force at the sender */
	struct peer_id next;        /* of a give or move: who is to have it first; may be none */
	struct lease_promise promise; /* the receiver's own last one to the sender */
};

#define LEASE_VOTES(X)                                                                             \
	X(YES, "yes")         /* it is free, promised, or given back */                            \
	X(HELD, "held")       /* promised to `holder` for `left_ms` more */                        \
	X(FRESH, "fresh")     /* this voter votes for no new holder for `left_ms` more */          \
	X(TOKEN, "token")     /* a larger one was seen */                                          \
	X(LIST, "list")       /* another list is in force here */                                  \
	X(NO_VOTE, "no_vote") /* it is no voter, or the sender none that may ask */                \
	X(FULL, "full")       /* too many names */                                                 \
	X(BUSY, "busy")       /* ask again at once: its disk is slow, or failed */

enum lease_vote {
#define X(id, name) LEASE_##id,
	LEASE_VOTES(X)
#undef X
	LEASE_VOTE_COUNT
};
const char *lease_vote_name(enum lease_vote v);

struct lease_answer {
	enum lease_vote vote;
	uint64_t token;        /* the largest that the voter knows of for this name */
	struct peer_id holder; /* of a HELD */
	int64_t left_ms;
	unsigned ahead;        /* of a look: how many others wait that come first */
	int64_t longest_ms;
	struct snapshot_stamp list;
	struct lease_promise promise; /* of a YES to a take */
};

bool lease_name_is_valid(struct bytes name);

/* Each appends the message. P2P_ERR_TOO_LARGE. */
int lease_ask_print(struct buf *out, const struct lease_ask *a);
int lease_answer_print(struct buf *out, const struct lease_answer *a);

/* Grammar and ranges. P2P_ERR_JSON, P2P_ERR_TRUNCATED, P2P_ERR_TOO_LARGE, P2P_ERR_INVALID. */
int lease_ask_parse(struct bytes json, struct lease_ask *ret);
int lease_answer_parse(struct bytes json, struct lease_answer *ret);

#endif
