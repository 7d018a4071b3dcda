/* SPDX-License-Identifier: Apache-2.0 */
/* plan.h: turns the command line or a service file into resources, checks and the options of the policy.
 * Building a plan validates all of them and changes nothing on the system. */
#ifndef P2POS_SUPERVISOR_PLAN_H
#define P2POS_SUPERVISOR_PLAN_H

#include "cli/supervisor/resource/address/segment.h"
#include "cli/supervisor/check/check.h"
#include "cli/supervisor/plan_source.h"
#include "proto/service/policy/policy.h"
#include "proto/view/service.h"

struct candidate_action;

/* It points into itself, so it must not be copied. */
struct plan {
	const char *name;
	char *path; /* of the service file */
	struct definition definition;
	char hash[DEFINITION_HASH_SIZE], summary[DEFINITION_SUMMARY_SIZE];
	char reload_key[DEFINITION_KEY_SIZE]; /* empty unless the definition comes from the service file */
	bool is_imported;                     /* it comes from @FILE or standard input */
	bool has_pending_timings;             /* after a reload: `context` and the resources keep the former ones */
	struct resource_context context;
	bool has_adaptive_term;

	struct policy_opts policy; /* has the counts of the next two */
	struct resource *resources[POLICY_RESOURCES_MAX];
	struct check *checks[POLICY_CHECKS_MAX];
	struct resource *command;           /* one of the resources; may be NULL */
	const struct cgroup *cgroup;        /* of the command; may be NULL */
	struct resource *ranker;            /* the resource that has `rank`; may be NULL */
	struct segment *segment;            /* NULL without --tiebreaker */
	struct resource_error error;        /* of the resource or check that was refused, if any */

	/* Private. */
	char *check_labels[POLICY_CHECKS_MAX];
	char **argv;
	json_t *first_json; /* after a reload: the resources still point into it */
};

/* Returns 0, or the exit code of an error that has been printed. Call plan_deinit() in either case. */
int plan_init(struct plan *p, struct cli *c, enum plan_source source);
void plan_deinit(struct plan *p);

/* What it takes to bring the plan to a supervisor that reports this `reload_key`. */
enum settings_effect plan_find_effect(const struct plan *p, const char *reload_key);
/* Reads the service file again, and cancels all runs of checks. `ret_origins` is for policy_reconfigure(). After a
 * failure the plan is unchanged. */
bool plan_reload(struct plan *p, size_t ret_origins[POLICY_CHECKS_MAX], struct resource_error *ret_error);

/* The worst result of a validation. Every member can read `text`; `detail` may be empty, and is only for the log. */
struct plan_finding {
	enum resource_validity validity;
	char text[RESOURCE_TEXT_SIZE], detail[RESOURCE_TEXT_SIZE];
};

/* Validates the resources, the programs of checks, the service file and the supervisor's unit again. It blocks and
 * leaves the plan unusable, so it is for a child process. */
struct plan_finding plan_validate(
	const struct plan *p, const struct cli *c, const struct view_service *view, bool is_running);

/* Tells the resources which other node holds the service. `other` is its candidate in the daemon's view, or NULL. */
void plan_set_holder(struct plan *p, const struct view_candidate *other);

/* The first notice of a resource, or that of pending timings; NULL if there is none. */
const char *plan_find_notice(const struct plan *p);
/* The first resource that has a `risk`; NULL if there is none. */
const struct resource *plan_find_risk(const struct plan *p);
bool plan_is_interrupted(const struct plan *p);
/* Has the stop of a resource failed? */
bool plan_is_stuck(const struct plan *p);
/* Have all resources passed their last deadlines on to whatever enforces them? */
bool plan_enforces_deadlines(const struct plan *p);

/* The virtual IP of the service to which the check connects, if any. */
const struct resource *plan_find_target(const struct plan *p, const struct check *check);
/* Those of --probe, or else the ports of the checks that connect to this server. */
struct probe_targets plan_list_probe_ports(const struct plan *p);
/* Is a --check, --ready, --require or --rank a shell command? */
bool plan_has_shell_checks(const struct plan *p);

/* Call it before each action. The policy asserts the same rules for its facts, and this checks the resources. */
void plan_assert_safety(const struct plan *p, const struct candidate_action *a, bool has_lease);

/* Returns whether the daemon gave a valid answer. `ret` always needs view_service_deinit(), and is zero if the daemon
 * did not, or does not know the service. */
bool plan_fetch_view(struct cli *c, const char *service, struct view_service *ret);

/* Prints a resource's error, and returns its exit code. */
int plan_fail(struct cli *c, const struct resource_error *e);

#endif
