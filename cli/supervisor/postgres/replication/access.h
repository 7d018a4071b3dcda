/* SPDX-License-Identifier: Apache-2.0 */
/* access.h: could the copies open new connections to each other, for replication and for pg_rewind?
 *
 * Nothing connects to a standby in normal operation, and the connections to the primary stay open. A wrong
 * listen_addresses, pg_hba.conf, password or firewall would show only after a promotion or a restart, when commits
 * block. So the copies try each other, and publish the failures in their status (proto/service/postgres/status.h). A
 * copy that has not been tried counts as reachable. */
#ifndef P2POS_SUPERVISOR_POSTGRES_ACCESS_H
#define P2POS_SUPERVISOR_POSTGRES_ACCESS_H

#include "cli/supervisor/postgres/replication/node.h"
#include "cli/process/child.h"
#include "proto/service/postgres/status.h"

#define PG_ACCESS_PROBES_MAX 16 /* further copies are not tried */

/* Private. Each copy has its own child, so that one which drops packets delays no other. */
struct pg_access_probe {
	struct pg_name name; /* empty: the entry is free */
	struct child child;
	enum pg_status_role role;
	int64_t due_ms, rewind_due_ms;
	int outcome;       /* of the last attempt */
	unsigned failures; /* in a row */
	bool is_wanted, tries_rewind;
};

/* It needs no cleanup: the children end by themselves, and with the caller. */
struct pg_access {
	uint64_t unmet; /* the prerequisites of pg_rewind, as of the last step */
	struct pg_access_probe probes[PG_ACCESS_PROBES_MAX];
};

void pg_access_init(struct pg_access *a);
/* Replaces the unreachable copies in `status`, and logs a new one on standard error. Call it about once a second
 * while this copy is the primary or streams. It needs the view, and never blocks. */
void pg_access_step(struct pg_access *a, struct pg_node *n, struct pg_status *status);
/* If an online candidate reports that it cannot replicate from this copy, returns PG_BIT() of the prerequisite, and
 * otherwise 0. The reason has at most 140 characters. */
uint64_t pg_access_find_failure(const struct pg_node *n, struct pg_reason *ret);
/* Returns false for this node, and if the status is missing or out of date. */
bool pg_read_other_status(const struct view_candidate *candidate, struct pg_status *ret);

#endif
