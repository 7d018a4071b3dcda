/* SPDX-License-Identifier: Apache-2.0 */
/* driver.h: the process that manages one copy, for as long as its supervisor runs.
 *
 * It observes the copy, and carries out the steps of proto/service/postgres/machine.h. It is a process of its own
 * because it blocks, on a hung disk for ever. No safety depends on its progress (lease_guard.h). It is forked and not
 * executed, so a package upgrade does not change it under a running supervisor.
 *
 * Each order and each report has the whole state, so only the last one matters. Any other message from the driver is a
 * line for the log, which is how its standard error reaches the supervisor. Times are those of cli_clock_ms(). */
#ifndef P2POS_SUPERVISOR_POSTGRES_DRIVER_H
#define P2POS_SUPERVISOR_POSTGRES_DRIVER_H

#include "cli/cli.h"
#include "cli/supervisor/postgres/replication/successor.h"
#include "proto/service/definition/definition.h"
#include "proto/service/postgres/progress.h"

/* It also wakes the driver. The first order of a run carries the socket of the custodian. */
struct driver_order {
	uint64_t number;
	struct pg_options options;
	uint64_t run, token;        /* `run` counts the starts of the resource; `token` is 0 after a stop */
	uint64_t ranking, election; /* `ranking` counts the requests for a rank; `election` is 0 after a timeout */
	bool is_ending;
	struct pg_name successor; /* of the last stop; empty: unknown */
	struct pg_successor_test test;
};

struct driver_report {
	uint64_t zero;   /* unlike the beginning of a line */
	uint64_t number; /* of the last order */
	struct pg_status status;
	enum pg_task task; /* the supervisor times it, because the driver may block */
	uint64_t replayed;

	int64_t valid_until_ms; /* the driver hangs if it has not reported again by then */
	bool is_ready, must_finish;
	struct pg_reason reason;

	uint64_t run;
	int64_t healthy_until_ms; /* 0 until the copy is the primary */
	struct pg_reason failure; /* applies after that time, or once the custodian has exited */
	struct pg_reason delay;   /* what its election waits for; usually empty */
	uint64_t passed_test;     /* the number of the last `test` that has succeeded */
	bool is_disk_full;
	bool has_failed_promotion; /* the failure came after the election, and before the copy has served */

	uint64_t ranking; /* the last one that has a result */
	bool has_rank, is_top_rank;
	int64_t rank;
	struct pg_reason rank_error;
};

struct driver_opts {
	const struct cli *c;
	const char *service, *datadir;
	const struct definition *definition;
};

/* For child_start_worker(), with a struct driver_opts. Returns when the socket is closed. */
void driver_run(void *opts, int fd);

#endif
