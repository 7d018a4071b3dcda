/* SPDX-License-Identifier: Apache-2.0 */
/* private.h: the state of a candidate. candidate.c records the facts, and turn.c decides. */
#ifndef P2POS_SERVICE_CANDIDATE_PRIVATE_H
#define P2POS_SERVICE_CANDIDATE_PRIVATE_H

#include "proto/base/sm.h"
#include "proto/service/candidate/candidate.h"

#define CANDIDATE_QUEUE_MAX 4 /* the most actions that follow from one lease event or one step of a turn */

/* A request for the lease that waits. It is valid while `status.is_leaving`. */
struct handover {
	uint64_t token;
	mono_t until;
	bool is_drained;
	char successor[POLICY_ID_SIZE]; /* empty: any */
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
	bool is_paused, is_holder_working;
	uint64_t asked_token; /* of a holder that is leaving; 0: none is */

	struct handover handover;

	/* The status of the policy, as the hook has last seen it. */
	enum report_state last_state;
	mono_t last_state_since;
	uint64_t last_start;

	struct policy_grant deadlines; /* of the last CANDIDATE_SET_DEADLINES */
	struct {
		bool runs_everywhere, began_on_standby;
	} checks[POLICY_CHECKS_MAX];

	struct sm stage;
	bool has_policy_news; /* another module has changed a fact of the policy since that last ran */
	struct tiebreaker_decision round;
	struct candidate_action queue[CANDIDATE_QUEUE_MAX];
	size_t queued, taken;
};

/* ---- candidate.c ---- */

void candidate_pass_lease_event(struct candidate *c, const struct candidate_lease_event *e, mono_t now);

/* ---- handover.c ---- */

/* Returns true if it keeps the event, which candidate_step_handover() passes on when its time has come. */
bool candidate_delay_handover(struct candidate *c, const struct candidate_lease_event *e, mono_t now);
mono_t candidate_find_handover_time(const struct candidate *c);
void candidate_step_handover(struct candidate *c, mono_t now);
void candidate_observe_handover(struct candidate *c, const struct candidate_view *v, mono_t now);

/* ---- turn.c ---- */

void candidate_init_stage(struct candidate *c);
/* Returns the new action, in which only the kind is set. */
struct candidate_action *candidate_queue(struct candidate *c, enum candidate_action_kind kind);
void candidate_queue_deadlines(struct candidate *c, const struct policy_grant *g);

/* ---- role.c ---- */

void candidate_update_environment(struct candidate *c);
/* Returns whether it has changed a fact of the policy. */
bool candidate_update_hook(struct candidate *c, mono_t now);

#endif
