/* SPDX-License-Identifier: Apache-2.0 */
/* monitor.h: the routine work of the driver, between two steps: the status of the copy, and its replication slots. */
#ifndef P2POS_SUPERVISOR_POSTGRES_MONITOR_H
#define P2POS_SUPERVISOR_POSTGRES_MONITOR_H

#include "cli/supervisor/postgres/checker.h"
#include "cli/supervisor/postgres/postmaster.h"
#include "proto/service/postgres/progress.h"

#define PG_BLOCKED_TICKS 3 /* every failover blocks commits for a moment */

struct pg_monitor {
	struct pg_status status;
	struct pg_checker checker;

	/* Private. */
	struct pg_access access;
	int64_t due_ms, quiet_until_ms, provoke_until_ms;
	uint64_t waiters[PG_BLOCKED_TICKS]; /* a ring: a commit that waited at each of the last ticks, or 0 */
	unsigned waiter_count, blocked_ticks;
	bool has_slot_error, is_disk_low;
	struct pg_progress archive;
	int64_t archive_due_ms;
};

void pg_monitor_init(struct pg_monitor *m, const struct definition *d);
/* After each step of the machine. Updates the status from the facts, and does not block. */
void pg_monitor_note_step(
	struct pg_monitor *m, const struct pg_machine *machine, const struct pg_facts *f, const struct pg_step *step);
/* While the machine waits. Needs the lock. */
void pg_monitor_tick(struct pg_monitor *m, struct pg_node *n, struct postmaster *p, const struct pg_machine *machine,
	const struct pg_facts *f);

#endif
