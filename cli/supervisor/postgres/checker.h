/* SPDX-License-Identifier: Apache-2.0 */
/* checker.h: checks the prerequisites of a copy for as long as its driver runs. Nothing here blocks.
 *
 * The driver's own session would outlive a change of the login, so child processes open new ones. None is started
 * while the service has no primary. A check that cannot run leaves the last result. */
#ifndef P2POS_SUPERVISOR_POSTGRES_CHECKER_H
#define P2POS_SUPERVISOR_POSTGRES_CHECKER_H

#include "cli/supervisor/postgres/replication/access.h"
#include "cli/supervisor/postgres/checks/inspect.h"
#include "proto/service/definition/definition.h"

struct pg_checker {
	/* The caller keeps these current. */
	uint32_t slots;    /* as in struct pg_checks */
	uint64_t reloaded; /* changes when the server reloads its configuration */

	/* Private. */
	const struct definition *definition;
	struct child server_child, files_child, scan_child;
	int64_t server_due_ms, files_due_ms, scan_due_ms, held_ms;
	uint64_t checked_reload, logged;
	uint32_t checked_profile; /* the primary's, when the last scan became due */
	struct pg_checks found;
	struct pg_inspection inspection;
	uint64_t regressions; /* that the operator is not known to intend */
	struct pg_inventory inventory;
	unsigned failed_scans; /* in a row */
	uint64_t reported;     /* the unmet prerequisites that the reports of other copies show */
	unsigned pending;      /* pg_find_pending_changes() */
	uint64_t stamp;        /* of the files at the last check */
	bool has_obstacle, is_outdated;
	struct pg_status primary; /* as last reported by another node */
};

/* It needs no cleanup: the children end by themselves, and with the caller. */
void pg_checker_init(struct pg_checker *c, const struct definition *d);
/* Starts the checks that are due. */
void pg_checker_step(struct pg_checker *c, struct pg_node *n, const struct pg_machine *m, const struct pg_facts *f);
/* After an observation: collects the results, and adds `unfit` and `has_fit_rival` to the facts. It also holds back
 * the restart for a new program while a file has an error. */
void pg_checker_observe(struct pg_checker *c, const struct pg_node *n, struct pg_facts *f);
/* Writes the result to `status`, and logs each new problem on standard error. */
void pg_checker_publish(
	struct pg_checker *c, const struct pg_access *access, const struct pg_facts *f, struct pg_status *status);

#endif
