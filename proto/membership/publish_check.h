/* SPDX-License-Identifier: Apache-2.0 */
/* publish_check.h: decides whether an admin may sign a membership change, and whether this node publishes it.
 *
 * p2posctl applies the rules for signing, because it holds the key. The daemon applies the rules for publishing to a
 * snapshot that is valid. The effect of the change on the cluster is predicted by change_check.h. */
#ifndef P2POS_MEMBERSHIP_PUBLISH_CHECK_H
#define P2POS_MEMBERSHIP_PUBLISH_CHECK_H

#include "proto/membership/change_check.h"

/* What the daemon's plan warns of, and what the operator has specified. */
struct signing_facts {
	bool has_clock_skew; /* more than CHANGE_SKEW_MAX_MS */
	bool locks_out;      /* see change_find_lockout() */
	bool is_forced;      /* --force */
	bool is_confirmed;   /* --yes */
};

/* The snapshot with the latest timestamp wins. One that is signed with a skewed clock could therefore override a later
 * change of another admin, or lose against an earlier one (N-15). */
bool signing_allows_clock(const struct signing_facts *facts);

enum signing_prompt {
	SIGNING_PROMPT_NONE,
	SIGNING_PROMPT_YES_NO,
	SIGNING_PROMPT_CLUSTER_NAME, /* for a lockout */
	SIGNING_PROMPT_REFUSE,       /* --yes does not confirm a lockout, and rules out a question */
};

/* Returns how the operator must confirm the change. */
enum signing_prompt signing_choose_prompt(const struct signing_facts *facts);

struct publish_facts {
	struct peer_id self;
	const struct snapshot *next;    /* snapshot_check_chain() has been called on it */
	const struct snapshot *current; /* NULL if this node has none */
	enum change_outcome state;      /* of this node, before the change */
	bool is_forced;
};

enum publish_verdict {
	PUBLISH_ALLOWED,      /* it is forced, or it is the current snapshot */
	PUBLISH_CHECK_EFFECT, /* allowed unless it would lock out a node or put leases at risk */

	/* Refusals, in the order in which they are checked. Only the first also applies to a forced change. */
	PUBLISH_STALE,        /* the current snapshot is newer */
	PUBLISH_BASE_CHANGED, /* it is not based on the current snapshot, whose change would be lost */
	PUBLISH_UNCONFIGURED, /* this node is not a member, and would not become one */
	PUBLISH_NO_QUORUM,    /* the other side of a partition could make a conflicting change */
};

enum publish_verdict publish_check(const struct publish_facts *facts);

/* Would the other members reject the snapshot for its date? `skew_ms` is positive if this node's clock is ahead. */
bool publish_is_dated_ahead(const struct snapshot *next, wall_t wall, int64_t skew_ms);

#endif
