/* SPDX-License-Identifier: Apache-2.0 */
/* access.h: could the other copies replicate from a standby if it became the primary?
 *
 * Nothing connects to a standby in normal operation. A wrong listen_addresses, pg_hba.conf or firewall there would show
 * only after its promotion, when commits block. So the copies try replication connections to each standby, and publish
 * the failures in their status (proto/service/postgres/status.h). A standby that has not been tried counts as
 * reachable. */
#ifndef P2POS_SUPERVISOR_POSTGRES_ACCESS_H
#define P2POS_SUPERVISOR_POSTGRES_ACCESS_H

#include "cli/supervisor/postgres/node.h"
#include "cli/supervisor/process/child.h"
#include "proto/service/postgres/status.h"

#define PG_ACCESS_PROBES_MAX 16 /* further standbys are not tried */

/* Private. Each standby has its own child, so that one which drops packets delays no other. */
struct pg_access_probe {
	struct pg_name name; /* empty: the entry is free */
	struct child child;
	int64_t due_ms;
	unsigned failures; /* in a row */
	bool is_wanted;
};

/* It needs no cleanup: the children end by themselves, and with the caller. */
struct pg_access {
	struct pg_access_probe probes[PG_ACCESS_PROBES_MAX];
};

void pg_access_init(struct pg_access *a);
/* Replaces the unreachable standbys in `status`, and logs a new one on standard error. Call it about once a second
 * while this copy is the primary or streams. It needs the view, and never blocks. */
void pg_access_step(struct pg_access *a, struct pg_node *n, struct pg_status *status);
/* Does an online candidate report that it cannot replicate from this copy? The reason has at most 140 characters. */
bool pg_access_find_failure(const struct pg_node *n, struct pg_reason *ret);

#endif
