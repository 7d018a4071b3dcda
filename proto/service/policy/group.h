/* SPDX-License-Identifier: Apache-2.0 */
/* group.h: the resources and checks of one candidate, like a resource group in Pacemaker. Used by policy.c.
 *
 * The first `target` resources are to run, and no others. The group starts them in order, stops them in reverse, runs
 * the checks that apply, and says what is wrong. It knows nothing of the lease or of other nodes. */
#ifndef P2POS_SERVICE_GROUP_H
#define P2POS_SERVICE_GROUP_H

#include "proto/service/policy/policy.h"

#define GROUP_NO_RESTART SIZE_MAX

struct fault {
	enum report_cause cause;
	size_t restart_from; /* the first resource that a restart must include; GROUP_NO_RESTART if none would help */
	bool must_stop;      /* from there on, without waiting for the restart */
	char text[POLICY_TEXT_SIZE];
};

struct group_resource {
	enum resource_state state;
	bool is_ready, is_probing;
	enum { GROUP_ORDER_NONE, GROUP_ORDER_START, GROUP_ORDER_STOP } order; /* the last one, until it has stopped */
	char reason[POLICY_TEXT_SIZE];
};

struct group_check {
	struct health health;
	char reason[POLICY_TEXT_SIZE]; /* of the last failed run */
};

struct group {
	/* Set by the owner. Raise `target` only while the resources from the old target on are stopped. */
	size_t target;
	bool needs_ready_checks;

	mono_t next_check_at; /* once group_step_checks() has returned false */

	/* Private. */
	const struct policy_opts *o;
	size_t connected; /* from this resource on, no address has connections that must still be ended */
	struct group_resource resources[POLICY_RESOURCES_MAX];
	struct group_check checks[POLICY_CHECKS_MAX];
};

/* `o` outlives the group. */
void group_init(struct group *g, const struct policy_opts *o);
/* The checks in the options have changed, as for policy_reconfigure(). With `is_running`, a new check counts as
 * passing, so that it takes `fall` failures to end the service. */
void group_replace_checks(struct group *g, const size_t *origins, bool is_running);
void group_set_resource(struct group *g, size_t index, enum resource_state state, bool is_ready, const char *reason);
void group_set_probing(struct group *g, size_t index, bool is_probing);
void group_finish_check(struct group *g, size_t index, bool passed, const char *reason);

/* Does a --require check fail? `ret_reason` then says which. */
bool group_fails_requirement(const struct group *g, char ret_reason[POLICY_TEXT_SIZE]);
/* Every resource is stopped and usable, and no --ready or --require check fails. Otherwise `ret_reason` says why. */
bool group_can_start(const struct group *g, char ret_reason[POLICY_TEXT_SIZE]);
/* Every check that applies has a verdict. */
bool group_has_verdicts(const struct group *g);
/* For a node without the lease. */
enum policy_condition group_assess_condition(const struct group *g);
/* Every resource runs. */
bool group_has_started(const struct group *g);
/* Every resource runs and every --check has a verdict, which may be a failure. */
bool group_is_up(const struct group *g);
bool group_is_stopped_from(const struct group *g, size_t first);
/* `ret_reason` has POLICY_TEXT_SIZE bytes, and may be NULL. */
bool group_is_stuck(const struct group *g, char *ret_reason);
/* Is a resource stuck, and has every other one stopped? */
bool group_has_only_stuck(const struct group *g);
/* A failed resource comes before an unusable one, and that before a failing --check. */
bool group_find_fault(const struct group *g, struct fault *ret);
/* The earliest `failed_at` of the checks; MONO_NEVER if the last run of each has passed. */
mono_t group_find_first_failure(const struct group *g);
/* What a start that is not up yet waits for. */
struct fault group_describe_timeout(const struct group *g);

/* Lowers the target, and never raises it. */
void group_stop_from(struct group *g, size_t first);
/* Discards the verdict of each failing --check, so that its next run is due at once and decides alone. */
void group_repeat_failed_checks(struct group *g);
/* Lets the stopped resources beyond the target be started again. */
void group_forget_stopped(struct group *g);

/* Each returns false if there is nothing to do at present. With `is_urgent`, only a fence waits for its turn. */
bool group_start_next(struct group *g, struct policy_decision *ret);
bool group_stop_next(struct group *g, bool is_urgent, struct policy_decision *ret);
/* A pause suspends each --check that has a verdict. With `is_ending`, no check runs. */
bool group_step_checks(struct group *g, bool is_paused, bool is_ending, mono_t now, struct policy_decision *ret);

#endif
