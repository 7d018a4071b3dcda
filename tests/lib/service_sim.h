/* SPDX-License-Identifier: Apache-2.0 */
/* service_sim.h: supervisors on a simulated cluster with cores (lease_sim.h).
 *
 * Each supervisor runs proto/service/candidate against the leases and the registry of its node. It has one check, and
 * one address that comes and goes at once. The test fails if a service starts while it runs elsewhere.
 *
 * All machines share one segment with the tiebreaker, which loses no frame. site_sim.h has the faults of a segment. */
#ifndef P2POS_TESTS_LIB_SERVICE_SIM_H
#define P2POS_TESTS_LIB_SERVICE_SIM_H

#include "proto/service/candidate/candidate.h"
#include "tests/lib/lease_sim.h"

#define SERVICE_SIM_STEP_MS 50

struct sim_supervisor_opts {
	int64_t term_ms;
	int priority;
	enum policy_check_kind check;
	bool has_tiebreaker;
	const char *summary; /* of its resources; static; may be NULL */
};

struct sim_supervisor {
	struct candidate *candidate; /* NULL while it does not run */
	struct sim_supervisor_opts opts;
	bool fails_check;       /* fault */
	bool misses_tiebreaker; /* fault */

	/* Private. */
	bool has_lease, has_address, has_reported, is_exiting;
	mono_t lease_end;
	mono_t kill_at; /* the fence removes the address then */
	char claim[REPORT_TEXT_SIZE];
	char copy[PG_STATUS_SIZE];
	bool is_copy_behind;
	struct policy_status reported;
	struct tiebreaker_status reported_tiebreaker;
};

/* Set the first three fields, and zero the rest. */
struct service_sim {
	struct lease_sim *s; /* borrowed */
	unsigned count;      /* the services are the first of sim_names */
	/* The registries are brought up to date in every step, and the supervisors compete whatever the daemon says
	 * against it. That is slower, and does not suit drains or tiebreakers. */
	bool polls;
	unsigned starts;
	struct sim_supervisor supervisors[SIM_NODES][SIM_NAMES_MAX];
};

void service_sim_deinit(struct service_sim *c);
/* Runs the cluster for SERVICE_SIM_STEP_MS, and then gives each supervisor a turn. */
void service_sim_step(struct service_sim *c);

/* Both do nothing if it runs already. */
void service_sim_start_daemon(struct service_sim *c, unsigned node);
void service_sim_start_supervisor(
	struct service_sim *c, unsigned node, unsigned name, const struct sim_supervisor_opts *o);
/* As SIGTERM: the supervisor hands over, and then exits. */
void service_sim_stop_supervisor(struct service_sim *c, unsigned node, unsigned name);
void service_sim_power_off(struct service_sim *c, unsigned node);
/* The supervisor reports this database copy. One that is behind fails its check. */
void service_sim_set_copy(struct sim_supervisor *v, const struct pg_status *status, bool is_behind);

/* The machine that answers for the address; -1 if there is none. */
int service_sim_find_holder(const struct service_sim *c, unsigned name);

#endif
