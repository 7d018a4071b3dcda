/* SPDX-License-Identifier: Apache-2.0 */
/* plan.h: turns the command line or a service file into resources, checks and the options of the policy.
 * Building a plan validates all of them and changes nothing on the system. */
#ifndef P2POS_SERVICE_PLAN_H
#define P2POS_SERVICE_PLAN_H

#include "cli/service/check.h"
#include "cli/service/postgres.h"
#include "proto/service/definition.h"
#include "proto/service/policy.h"

#define PLAN_DIR "/etc/p2pos/services"

/* It points into itself, so it must not be copied. */
struct plan {
	const char *name;
	char *path; /* of the service file */
	struct definition definition;
	char hash[DEFINITION_HASH_SIZE], summary[DEFINITION_SUMMARY_SIZE];
	struct resource_context context;

	struct policy_opts policy; /* has the counts of the next two */
	struct resource *resources[POLICY_RESOURCES_MAX];
	struct check *checks[POLICY_CHECKS_MAX];
	const struct cgroup *cgroup;        /* of the command; may be NULL */
	struct postgres_commands *postgres; /* may be NULL */
	struct resource_error error;        /* of the resource or check that was refused, if any */

	/* Private. */
	char *check_labels[POLICY_CHECKS_MAX];
	char **argv;
};

/* The service file of the command's first argument. Returns 0 with a path that the caller frees, or the exit code of
 * an error that has been printed. */
int plan_find_file(struct cli *c, char **ret_path);

/* With `may_read_file`, a command line that defines nothing stands for the service file. Returns 0, or the exit code of
 * an error that has been printed. Call plan_deinit() in either case. */
int plan_init(struct plan *p, struct cli *c, bool may_read_file);
void plan_deinit(struct plan *p);

/* A daemon of an earlier release may still run after an upgrade. Returns 0, also if no daemon answers, or the exit
 * code of an error that has been printed. */
int plan_check_daemon(struct cli *c);

/* For an error in a definition. */
extern const char plan_hint[];

/* Prints a resource's error, and returns its exit code. */
int plan_fail(struct cli *c, const struct resource_error *e);

#endif
