/* SPDX-License-Identifier: Apache-2.0 */
/* policy_private.h: the state of the policy, shared by its files. Each file calls only those above it:
 *
 *   policy_timers.c   every time at which something is due, and the deadline
 *   policy_status.c   whether the node is ready, and what it reports
 *   policy_phases.c   the table of transitions, and the conditions for each
 *   policy.c          facts in, decisions out, and the assertions of the safety rules
 *
 * A function that answers a question takes a const policy. */
#ifndef P2POS_SERVICE_POLICY_PRIVATE_H
#define P2POS_SERVICE_POLICY_PRIVATE_H

#include "proto/base/sm.h"
#include "proto/base/text.h"
#include "proto/service/policy/backoff.h"
#include "proto/service/policy/failback.h"
#include "proto/service/policy/group.h"
#include "proto/service/policy/ranking.h"
#include "proto/service/policy/succession.h"

#define POLICY_REASON_LOST "the lease was lost"
#define POLICY_REASON_FAILBACK "a candidate with a higher priority is ready"
#define POLICY_REASON_SHUTDOWN "the supervisor was asked to stop"
#define POLICY_RETRY_MS        1000 /* for which a failed service must stay up before it reports that it runs again */

enum policy_phase {
	PHASE_WAITING,    /* the only phase without the lease */
	PHASE_ELECTING,   /* the ranks are being collected; nothing runs yet */
	PHASE_STARTING,   /* the only phase in which resources are started */
	PHASE_RUNNING,    /* all resources run and all checks pass */
	PHASE_FAILING,    /* a fault waits for a standby, a restart or its repair */
	PHASE_RESTARTING, /* an operator's restart stops the resources, and keeps the lease */
	PHASE_STOPPING,   /* the resources stop; the lease, which may have been lost, is then given back */
};

/* The phases in which the node has the lease and means to keep it. */
#define POLICY_WORK_PHASES                                                                                             \
	(SM_TO(PHASE_ELECTING) | SM_TO(PHASE_STARTING) | SM_TO(PHASE_RUNNING) | SM_TO(PHASE_FAILING) |                 \
		SM_TO(PHASE_RESTARTING))

struct policy {
	struct policy_opts o;
	struct policy_status status;
	mono_t now, deadline;

	struct group group;
	struct policy_view view;
	bool has_view, is_shutting_down;
	bool is_view_current;   /* it arrived after the grant */
	uint64_t running_token; /* under which another candidate runs the service; 0: none does */
	mono_t running_since;
	mono_t order_until; /* the others may not know of a stop or start until then */
	char obstacle[POLICY_TEXT_SIZE], notice[POLICY_TEXT_SIZE];
	const char *last_resort_reason; /* may be NULL */
	char conflict[POLICY_TEXT_SIZE];
	uint64_t start_count, first_held_start;
	uint64_t suspect_start; /* the one that fails if its resource does so within POLICY_EARLY_MS */
	int64_t crash_after_ms; /* of a repeated crash, until a run has outlasted that */
	bool is_hook_behind;
	enum policy_data data;
	char data_reason[POLICY_TEXT_SIZE];
	bool is_failback_due; /* to `failback.target` */
	bool has_passed_on; /* the vacant lease, to a standby with a lesser shortcoming */

	struct sm phase;
	mono_t phase_since;
	struct policy_grant grant;
	bool has_alerted;
	bool is_established; /* a pause keeps the service here even if it fails */
	char successor[POLICY_ID_SIZE];
	char stop_reason[POLICY_TEXT_SIZE];
	unsigned lost_elections;
	uint64_t top_rank_token; /* of an election that need not wait for slow standbys */
	bool has_predecessor;    /* another node has run the service since an operator last stopped it */

	struct fault fault; /* the last one */
	bool failed_in_pause;
	bool is_retrying;   /* an operator has started the service while it was down, and this node has not tried yet */
	mono_t retry_until; /* MONO_NEVER until the resources of that attempt are up */

	struct backoff backoff;
	struct failback failback;
	struct ranking ranking;
	struct succession succession;
};

static inline enum policy_phase policy_get_phase(const struct policy *p)
{
	return (enum policy_phase)p->phase.state;
}

static inline bool policy_has_work(const struct policy *p)
{
	return (SM_TO(p->phase.state) & POLICY_WORK_PHASES) != 0;
}

/* A pause is for maintenance on the holder. It does not apply to a standby, or to a holder that is taking over. */
static inline bool policy_is_in_maintenance(const struct policy *p)
{
	return p->view.is_paused && p->is_established;
}

/* For PHASE_RUNNING. */
static inline struct failback_holder policy_describe_holder(const struct policy *p)
{
	return (struct failback_holder){&p->o, &p->view, p->grant.token, p->grant.is_pinned, p->phase_since};
}

/* For a comparison with the other standbys. */
static inline struct policy_peer policy_describe_self(const struct policy *p)
{
	return (struct policy_peer){.rank = p->status.rank,
		.priority = p->o.priority,
		.lacks_resources = p->view.lacks_resources,
		.is_last_choice = p->view.is_last_choice,
		.is_hook_behind = p->is_hook_behind};
}

static inline void policy_set_text(char to[POLICY_TEXT_SIZE], const char *text)
{
	(void)text_copy(to, POLICY_TEXT_SIZE, bytes_str(text ? text : ""));
}

/* ---- policy_timers.c ---- */

enum policy_timer {
	TIMER_LEASE,         /* the stop must begin, because the lease was not renewed */
	TIMER_URGENT_STOP,   /* the order of the stops no longer matters as much as stopping in time */
	TIMER_EXPIRY,        /* a shutdown no longer waits for a stuck resource */
	TIMER_ELECTION,      /* the election ends without the missing ranks */
	TIMER_CATCH_UP,      /* the start no longer waits for orders that the daemon may have missed */
	TIMER_START,         /* the start has failed */
	TIMER_RETRY,         /* an operator's retry has succeeded */
	TIMER_PROOF,         /* a program without a check, or one that has kept crashing, has shown that it stays up */
	TIMER_ESTABLISHED,   /* a service that has started during a pause is past its start */
	TIMER_RESTART,       /* a failing holder restarts the service in place */
	TIMER_IGNORING,      /* standbys that did not take over count again */
	TIMER_BACKOFF,       /* a node without the lease ends its backoff */
	TIMER_TAKEOVER,      /* the standbys should have taken the lease */
	TIMER_ORDER,         /* the others should know of the last stop or start */
	TIMER_RANK,          /* the rank command starts */
	TIMER_RANK_EXCLUDED, /* a failure of the rank command no longer excludes the node */
	TIMER_STABLE,        /* another candidate has run the service for long enough to end an outage */
	TIMER_COUNT,
};

/* The policy compares with the clock only here, so the deadline cannot miss a time that matters. */
bool policy_is_due(const struct policy *p, enum policy_timer timer);
/* The next time at which a timer, a check or a failback becomes due. It is always in the future. */
mono_t policy_find_deadline(const struct policy *p);

/* ---- policy_status.c ---- */

/* May this node run the service at all? Otherwise `ret_reason` says why not. */
bool policy_is_eligible(const struct policy *p, char ret_reason[POLICY_TEXT_SIZE]);
/* The state of an eligible node without the lease. */
enum report_state policy_assess_standby(const struct policy *p, char ret_reason[POLICY_TEXT_SIZE]);
/* Should a standby take over because its shortcoming (peers.h) is less than that of this node? */
bool policy_is_last_choice(const struct policy *p);
void policy_update_status(struct policy *p);

/* ---- policy_phases.c ---- */

void policy_init_phase(struct policy *p);
/* Does it count as running only because its program could be executed? */
bool policy_runs_unchecked_work(const struct policy *p);
/* Moves the phase as far as the facts allow. */
void policy_advance(struct policy *p);
/* For PHASE_WAITING, once `grant` is set. */
void policy_accept_grant(struct policy *p);
/* These two do nothing in a phase in which they do not apply. `to` may be NULL. */
void policy_begin_restart(struct policy *p);
void policy_stop_work(struct policy *p, enum report_cause cause, const struct policy_peer *to, const char *reason);
/* Ends the backoff of a service that is down, and makes a failing holder try again. */
void policy_begin_retry(struct policy *p);
/* For PHASE_STOPPING, once every resource has stopped. */
void policy_begin_waiting(struct policy *p);

#endif
