/* SPDX-License-Identifier: Apache-2.0 */
/* change.h: whether a membership change can give one lease two holders, or leave it without voters.
 *
 * With an agreed voter set, only a forced reset gives it two. Without one, the operator must change the membership in
 * small steps (L-04). */
#ifndef P2POS_LEASE_CHANGE_H
#define P2POS_LEASE_CHANGE_H

#include "proto/lease/leases.h"
#include "proto/p2pos/member_list.h"

struct lease_change {
	const struct snapshot *before;
	const struct member_list *after;
	const struct voter_set *voters; /* the agreed set; may be empty */
	size_t voters_online;
	size_t members_up_to_date; /* voting members that are online and hold `before` */
};

struct lease_risks {
	bool is_spreading;    /* no majority has received the previous change yet */
	bool splits_majority; /* a majority before and a majority after need not share a member */
	bool needs_reset;     /* no quorum of the agreed voters is online */
	bool lacks_handover;  /* the new voters need removed ones, to which none of them is connected */
};

struct lease_risks lease_change_risks(const struct lease_change *c);

enum lease_refusal { LEASE_REFUSAL_NONE, LEASE_REFUSAL_SPREADING, LEASE_REFUSAL_MAJORITIES };

/* Returns the reason to refuse the change unless the operator forces it. A cluster that uses no leases has none. */
enum lease_refusal lease_change_find_refusal(const struct lease_risks *risks, bool uses_leases);

/* Returns how many online members one change can remove so that the others are still a quorum of the old voters. The
 * voter set then changes without the removed ones, which are being disconnected. Half of the spare voters stay, so that
 * renewals do not wait for the slowest one. It is at least 1. */
size_t lease_change_count_removable(size_t members, size_t online);

/* Every voter makes a handshake with each new member, while it has to answer renewals. */
#define LEASE_CHANGE_JOINERS_MAX 4

/* Returns how many members one change can add so that the online ones are a quorum of the new voters. No lease then
 * depends on servers that are still connecting. It is from 1 to LEASE_CHANGE_JOINERS_MAX. */
size_t lease_change_count_addable(size_t members, size_t online);

#endif
