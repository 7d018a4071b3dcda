/* SPDX-License-Identifier: Apache-2.0 */
/* stop_check.h: decides whether the cluster keeps quorum if this node stops, for a restart, an upgrade or a drain.
 *
 * proto/diagnose/node_facts.h counts the members that stay, and departure.h finds those among them that would lose
 * their relay. Both use stop_classify_member(), so that the second number is a part of the first. */
#ifndef P2POS_MEMBERSHIP_STOP_CHECK_H
#define P2POS_MEMBERSHIP_STOP_CHECK_H

#include <stdbool.h>
#include <stddef.h>

struct stop_member {
	bool is_self;
	bool is_online;
	bool is_restarting; /* it is down, and counts as online only during the grace period that it announced */
	bool is_drained;
};

enum stop_availability {
	STOP_MEMBER_STAYS,
	STOP_MEMBER_DRAINED, /* it is online, but may stop at any time without a further check */
	STOP_MEMBER_DOWN,    /* it is down already, or it is this node */
};

enum stop_availability stop_classify_member(const struct stop_member *member);

struct stop_facts {
	size_t quorum;  /* 0 if this node has no membership */
	size_t staying; /* voters that are STOP_MEMBER_STAYS */
	size_t cut_off; /* staying voters that would have no relay left */
};

enum stop_verdict { STOP_KEEPS_QUORUM, STOP_LOSES_QUORUM, STOP_NO_CLUSTER };

enum stop_verdict stop_check_quorum(const struct stop_facts *facts);

#endif
