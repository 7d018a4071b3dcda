/* SPDX-License-Identifier: Apache-2.0 */
/* change_check.h: decides whether a membership change would lock out any node.
 *
 * The daemon runs the check before an admin signs (member.plan) and again before it accepts the snapshot
 * (member.publish). The risks to leases are checked by proto/lease/change.h. */
#ifndef P2POS_MEMBERSHIP_CHANGE_CHECK_H
#define P2POS_MEMBERSHIP_CHANGE_CHECK_H

#include "proto/p2pos/snapshot.h"

/* A node that requests to join is disconnected after a minute and reconnects at once. It counts as present for this
 * long after it was last seen, which covers the gap. */
#define CHANGE_JOIN_GAP_SEC 10
/* Another member's report of such a connection is valid for this long, because that member may have failed since. */
#define CHANGE_JOIN_REPORT_SEC (60 + CHANGE_JOIN_GAP_SEC)

/* A snapshot that is signed with a larger clock skew may be ordered wrongly against those of other admins (N-15). */
#define CHANGE_SKEW_MAX_MS 5000

/* What this node knows about another node. */
struct change_node {
	bool is_member; /* of the current membership */
	bool is_online; /* according to the failure detector; only for a member */
	bool is_connected;
	bool is_connected_elsewhere; /* according to the last report of its join request */
	bool has_join_request; /* one that the node did not end itself */
	int64_t join_request_age_sec;
};

/* Returns whether the node would count towards quorum right after the change. */
bool change_is_present(const struct change_node *node);

/* The forecast for the next membership (proto/diagnose/consequences.h). */
struct change_quorum {
	size_t voters, needed;
	size_t online;  /* voters that are present and connected */
	size_t cut_off; /* present, but not connected to those */
	bool is_kept;
	bool has_spare; /* it survives any one further failure */
};

struct change_facts {
	struct peer_id self;
	const struct snapshot *current; /* NULL if this node has none */
	const struct peer_id *peers;    /* the next membership, in the order of peer_id_cmp() */
	size_t peer_count;
	size_t entry_count; /* it also counts entries that are not peer IDs */
	struct change_quorum quorum;
	int64_t skew_ms;    /* of this clock against the median of the members; positive if ahead, 0 if unknown */

	/* These are used only without a current snapshot. */
	const struct peer_id *known; /* the other nodes that this node has seen or is looking for */
	size_t known_count;
	bool has_seeds; /* it is configured to look for other nodes */
	bool is_guest;  /* of a node that is in a cluster */
};

/* The state of this node before or after a change. */
enum change_outcome { CHANGE_NOT_MEMBER, CHANGE_NO_QUORUM, CHANGE_QUORUM };

struct change_effect {
	enum change_outcome outcome;    /* after the change */
	size_t members;                 /* after the change */
	struct change_quorum quorum;    /* likewise */
	bool tolerates_no_failure;      /* the outcome is quorum, but one more failure would lose it */
	int64_t skew_ms;                /* 0 unless it exceeds CHANGE_SKEW_MAX_MS */

	/* With a current snapshot: */
	bool removes_self;
	bool removes_issuer; /* of the current snapshot */
	bool loses_quorum;

	/* Without one, the other nodes may already form a cluster, and a newer snapshot would replace theirs. */
	size_t omitted_count; /* known nodes that the snapshot omits */
	struct peer_id first_omitted;
	bool is_isolated; /* the snapshot would give this node quorum before it has found any node through its seeds */
	bool replaces_cluster; /* they are known to form one */
};

struct change_effect change_predict_effect(const struct change_facts *facts);

enum change_lockout {
	CHANGE_LOCKOUT_NONE,
	CHANGE_LOCKOUT_SELF,
	CHANGE_LOCKOUT_ISSUER,
	CHANGE_LOCKOUT_QUORUM,
	CHANGE_LOCKOUT_OTHERS,
};

/* Returns the first reason, in the order of the enum, to refuse the change unless the operator forces it. */
enum change_lockout change_find_lockout(const struct change_effect *effect);

#endif
