/* SPDX-License-Identifier: Apache-2.0 */
/* succession.h: how long a candidate relies on the standbys to take over. Used by the policy.
 *
 * A node that is unfit, or from which an operator moves the service, leaves the lease to a standby. But a standby can
 * look ready and still fail to get the lease: it may be frozen, or reach too few voters. Once the takeover is overdue,
 * the node takes the lease itself. It then ignores those standbys for a time, because each further handover to them
 * would stop the service for nothing. */
#ifndef P2POS_SERVICE_SUCCESSION_H
#define P2POS_SERVICE_SUCCESSION_H

#include "proto/service/policy/policy.h"

enum succession_state {
	SUCCESSION_NORMAL,   /* every standby counts */
	SUCCESSION_LEAVING,  /* this node stays out of the election that follows a move without a target */
	SUCCESSION_IGNORING, /* the standbys did not take over; only those that became ready since then count */
};

struct succession {
	/* Set by the owner, except for SUCCESSION_IGNORING. */
	enum succession_state state;
	mono_t vacant_since; /* no candidate has had the lease since then; MONO_NEVER: one has it */

	/* Private. */
	mono_t failing_since; /* another candidate has been failing since then; MONO_NEVER: none is */
	mono_t offered_at;    /* the standbys that were ready then are ignored */
	mono_t ignored_until;
	int64_t ignored_ms; /* 0 once another candidate has had the lease */
};

void succession_init(struct succession *s);
void succession_observe(struct succession *s, const struct policy_view *v, mono_t now);

/* Until when the standbys have their turn (backoff.h). A holder that keeps failing may not see them. */
mono_t succession_find_turn_end(const struct succession *s, int64_t term_ms);
/* When the takeover of the vacant lease is overdue. */
mono_t succession_find_overdue_time(const struct succession *s, int64_t term_ms);

/* This node takes the lease because the takeover is overdue. `was_handover`: it had named a successor. */
void succession_ignore_standbys(struct succession *s, bool was_handover, mono_t now);
/* When SUCCESSION_IGNORING is to end; MONO_NEVER in the other states. */
mono_t succession_find_ignoring_end(const struct succession *s);
/* The standby to which a failing holder hands over; NULL if there is none. */
const struct policy_peer *succession_find_standby(const struct succession *s, const struct policy_view *v);

#endif
