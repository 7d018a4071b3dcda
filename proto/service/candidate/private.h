/* SPDX-License-Identifier: Apache-2.0 */
/* private.h: the state of a candidate. candidate.c records the facts, and turn.c decides. */
#ifndef P2POS_SERVICE_CANDIDATE_PRIVATE_H
#define P2POS_SERVICE_CANDIDATE_PRIVATE_H

#include "proto/base/sm.h"
#include "proto/service/candidate/candidate.h"

#define CANDIDATE_QUEUE_MAX 4 /* the most actions that follow from one lease event or one step of a turn */

/* A planned move that waits. It is valid while `status.request` is set. */
struct handover {
	uint64_t token, attempts; /* under that token */
	mono_t until;
	enum report_cause cause;
	bool is_forced;                 /* it goes ahead without a confirmation */
	bool is_awaited;                /* nothing but a stall would keep the successor from confirming */
	char successor[POLICY_ID_SIZE]; /* empty: any */
	char confirmed[POLICY_ID_SIZE]; /* the successor that has confirmed; may be empty */
	uint64_t passed_test;           /* the last `status.replication_test` that has succeeded */
};

struct candidate {
	struct policy *policy;
	struct tiebreaker *tiebreaker; /* may be NULL */
	struct exclusion *exclusion;
	struct hook hook;
	char *hook_command; /* may be NULL */
	struct candidate_status status;

	/* From the last view. */
	struct hook_node self, holder;
	struct policy_order order;
	bool is_paused, is_drained, is_holder_working, is_holder_running, has_standby, has_other_last_holder;
	bool is_holder_sound, has_failing_standby, can_ask_standby;
	uint64_t asked_token; /* the request of a holder that is leaving; 0: none is */

	struct handover handover;
	bool is_stop_requested;
	bool has_live_resource, awaits_resource; /* the latter: for the request in `asked_token` */

	bool has_data;
	bool has_served_without_lease; /* since it last saw a holder; no record shows that */
	mono_t data_expires_at;        /* MONO_NEVER while the hook succeeds and the node has a quorum */
	bool has_restarted_in_run; /* the application, during the present run of the hook */

	/* The status of the policy, as the hook has last seen it. */
	enum report_state last_state;
	mono_t last_state_since;
	uint64_t last_start;

	struct policy_grant deadlines; /* of the last CANDIDATE_SET_DEADLINES */
	struct {
		enum policy_check_kind kind;
		bool began_on_standby;
	} checks[POLICY_CHECKS_MAX];

	struct sm stage;
	bool has_policy_news; /* another module has changed a fact of the policy since that last ran */
	struct tiebreaker_decision round;
	struct candidate_action queue[CANDIDATE_QUEUE_MAX];
	size_t queued, taken;
};

/* A hook that is worth repeating keeps an application in its role. One that only notifies is not repeated. */
static inline bool candidate_sets_role(const struct candidate *c)
{
	return c->hook.is_defined && c->hook.repeat_ms;
}

static inline enum report_cause candidate_find_cause(const struct candidate_lease_event *e)
{
	return e->is_drained ? REPORT_CAUSE_DRAINED : REPORT_CAUSE_MOVED;
}

/* ---- candidate.c ---- */

void candidate_pass_lease_event(struct candidate *c, const struct candidate_lease_event *e, mono_t now);

/* ---- handover.c ---- */

/* Returns true if it keeps the event, which candidate_step_handover() passes on when its time has come. */
bool candidate_delay_handover(struct candidate *c, const struct candidate_lease_event *e, mono_t now);
mono_t candidate_find_handover_time(const struct candidate *c);
void candidate_request_failback(struct candidate *c, mono_t now);
void candidate_step_handover(struct candidate *c, mono_t now);
void candidate_observe_handover(struct candidate *c, const struct candidate_view *v, mono_t now);

/* ---- turn.c ---- */

void candidate_init_stage(struct candidate *c);
/* Returns the new action, in which only the kind is set. */
struct candidate_action *candidate_queue(struct candidate *c, enum candidate_action_kind kind);
void candidate_queue_deadlines(struct candidate *c, const struct policy_grant *g);

/* ---- data.c ---- */

/* Before hook_finish(). */
void candidate_judge_run(struct candidate *c, bool has_succeeded);
void candidate_observe_hooks(struct candidate *c, const struct policy_view *v);
bool candidate_is_sound(const struct candidate *c);
void candidate_update_data(struct candidate *c, mono_t now);
mono_t candidate_find_data_expiry(const struct candidate *c);

/* ---- role.c ---- */

void candidate_update_environment(struct candidate *c);
/* Returns whether it has changed a fact of the policy. */
bool candidate_update_hook(struct candidate *c, mono_t now);

#endif
