/* SPDX-License-Identifier: Apache-2.0 */
/* internal.h: what the roles of a node share: the membership and the queues of decisions. Private to proto/lease.
 *
 * The state of each role is opaque to the others, which use its header:
 *   grant/voter.h    makes promises to candidates
 *   grant/acquisition.h     collects and renews promises for local clients
 *   grant/watch.h    mirrors a voter's table on a non-voting member
 *   voters/voters.h  agrees with the other nodes on the voter set
 *   value/values.h   stores a value with each lease */
#ifndef P2POS_LEASE_INTERNAL_H
#define P2POS_LEASE_INTERNAL_H

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/lease/grant/voter.h"
#include "proto/lease/grant/acquisition.h"
#include "proto/lease/grant/watch.h"
#include "proto/lease/value/values.h"
#include "proto/lease/voters/voters.h"
#include "proto/p2pos/member_list.h"
#include "proto/p2pos/quorum.h"

#define CLOCK_STEP_NS NS_PER_SEC /* a larger jump between the wall and the monotonic clock is a clock step */

/* Marks the reference of a request that this node sent to itself. */
#define LEASE_OWN_REF (UINT64_C(1) << 63)

/* Decisions that have not been pulled yet, oldest first. Each owns its `text`. */
struct decision_queue {
	struct leases_decision *at;
	size_t first, end, size;
};

/* A request that this node forwards for another. */
struct forward {
	uint64_t id, ref;
};

struct leases {
	struct peer_id self;
	uint8_t secret[32]; /* authenticates receipts */
	struct rng *rng;
	int64_t offset_ns; /* wall clock minus monotonic clock, when last read */

	/* The membership. */
	struct snapshot_stamp stamp;
	struct lease_list list;
	bool is_first_list, is_later_list; /* as its chain says; a snapshot without a chain is neither */
	uint64_t basis_ms;                 /* when a full admin last signed it */
	bool is_limited;                   /* it is signed under a limited proof */
	/* Its voting members. */
	size_t listed_count; /* including entries that are not peer ids */
	size_t member_count;
	struct peer_id *members; /* in byte order, each once */
	mono_t members_since;
	/* Its other members. */
	size_t non_voting_count;
	struct peer_id *non_voting; /* in byte order */
	bool is_non_voting;         /* this node is one of them */

	size_t duplicate_count;
	struct peer_id duplicates[LEASES_CONFLICTS_MAX];

	size_t order_count;
	struct {
		char name[LEASE_NAME_SIZE];
		struct leases_order order;
	} orders[LEASES_NAMES_MAX];

	size_t service_count;
	struct lease_service *services; /* owned */

	/* Owned. All exist before any of them is loaded, because they call each other. */
	struct voter *voter;
	struct wants *wants;
	struct voters *voters;
	struct values *values;
	struct watchers *watchers;
	struct mirror *mirror;

	size_t forward_count;
	struct forward forwards[LEASES_FORWARDS_MAX];

	uint64_t last_id;              /* of a request or a write */
	struct decision_queue out;     /* for the owner */
	struct decision_queue to_self; /* requests and answers within this node */
	uint8_t *pulled_text;          /* of the decision that was pulled last */
};

/* Each appends a decision, which the caller fills in before it appends another. */
struct leases_decision *queue_event(struct leases *l, enum leases_decision_kind kind);
struct leases_decision *queue_request(struct leases *l, enum leases_decision_kind kind, const struct peer_id *to);
struct leases_decision *queue_answer(struct leases *l, enum leases_decision_kind kind, uint64_t ref);
/* Gives the decision a copy of `text`. */
void decision_set_text(struct leases_decision *d, struct bytes text);
void decision_set_value_message(struct leases_decision *d, const struct value_message *m);

/* ---- grant/orders.c ---- */

struct leases_order lease_find_order(const struct leases *l, const char *name);

/* ---- grant/rights.c ---- */

/* L-31: is the peer a non-voting member, and no candidate of the service with this name? */
bool lease_is_barred(const struct leases *l, const char *name, const struct peer_id *peer);
bool lease_runs_service(const struct leases *l);
void lease_free_services(struct leases *l);

/* ---- roles.c ---- */

/* `held` may be NULL. Returns whether the voting members have changed. */
bool lease_read_snapshot(struct leases *l, const struct snapshot *held);
/* By the snapshot, which the voter set may not have followed yet. */
bool lease_is_voting(const struct leases *l, const struct peer_id *id);
bool lease_is_non_voting(const struct leases *l, const struct peer_id *id);
bool lease_is_member(const struct leases *l, const struct peer_id *id);
bool lease_is_duplicate(const struct leases *l, const struct peer_id *id);

/* The nodes whose votes count: the agreed voters, or the voting members if there are none. */
struct electorate {
	const struct peer_id *ids;
	size_t count;
	size_t size; /* also counts snapshot entries that are not peer ids */
};
struct electorate lease_electorate(const struct leases *l);
bool lease_is_quorum(const struct leases *l, size_t votes);

static inline int64_t max_ms(int64_t a, int64_t b)
{
	return a > b ? a : b;
}

static inline int64_t min_ms(int64_t a, int64_t b)
{
	return a < b ? a : b;
}

static inline uint64_t max_u64(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

#endif
