/* SPDX-License-Identifier: Apache-2.0 */
/* safe_drain.h: takes one node at a time out of service, for `node drain --wait` and `member leave --wait`.
 *
 * The lease LEASE_RESTART serializes the nodes. Its holder checks that the drain is safe (consequences.h), announces
 * that it is drained, waits until its jobs have ended and its leases and services have successors, and only then lets
 * the next node go ahead. A drain without `--wait` has made its own check, and waits here only for its services
 * and the commands of `lease run`.
 *
 * The module is pure and level-triggered. The owner repeats these steps until the drain is done or has failed:
 *   1. It calls safe_drain_advance() with fresh facts.
 *   2. It requests or releases the restart lease, as `wants_restart_lease` says.
 *   3. At SAFE_DRAIN_ANNOUNCE, it drains the node, and calls safe_drain_note_announced() once the members know.
 *   4. At SAFE_DRAIN_LEASES, it passes the timelines of the other members to safe_drain_note_timeline(). */
#ifndef P2POS_DIAGNOSE_SAFE_DRAIN_H
#define P2POS_DIAGNOSE_SAFE_DRAIN_H

#include "proto/diagnose/consequences.h"
#include "proto/lease/drain.h"

#define SAFE_DRAIN_POLL_MS      100
#define SAFE_DRAIN_TIMELINES_MS 250 /* the members are asked for their timelines at most this often */
#define SAFE_DRAIN_EVENTS_MAX   256 /* per member; an older takeover is recognized by the age of its promise */
/* A standby may be unready for a moment when the holder stops. A service has no successor if that lasts so long. */
#define SAFE_DRAIN_FAILURE_MS   2000
/* The successor of `lease run` must keep the lease for so long. A command that fails at its start gives it back. */
#define SAFE_DRAIN_PROOF_MS     2000
#define SAFE_DRAIN_REASON_SIZE  320
/* The timeout of a drain that no caller ends by disconnecting, unless one is requested. */
#define SAFE_DRAIN_BACKGROUND_MS 300000
/* The longest timeout that can be requested. */
#define SAFE_DRAIN_TIMEOUT_MS_MAX (INT64_C(365) * 24 * 3600 * 1000)

/* What the drain waits for. It returns to an earlier step if the facts change, but announces only once. */
enum safe_drain_step {
	SAFE_DRAIN_CHECK,
	SAFE_DRAIN_RESTART_LEASE,
	SAFE_DRAIN_ANNOUNCE,
	SAFE_DRAIN_LEASES,
	SAFE_DRAIN_SERVICES,
	SAFE_DRAIN_DONE,   /* final: the node is safe to stop */
	SAFE_DRAIN_FAILED, /* final: a service or a command has no successor that works, or the node was undrained */
};

const char *safe_drain_step_name(enum safe_drain_step step);

/* A service that must run on another node before the drain is done. */
struct safe_drain_service {
	char name[LEASE_NAME_SIZE];
	bool is_stranded; /* it does not run, and no candidate is ready or starting */
	int64_t stranded_since_ms;
	struct working working;
	enum working_answer answer; /* WORKING_YES unless it runs on another node */
};

/* A lease of `lease run`, whose command must run on another node before the drain is done. */
struct safe_drain_command {
	char lease[LEASE_NAME_SIZE];
	bool is_finished; /* a successor has run it to a successful end */
	bool is_vacant;   /* no node holds the lease or waits for it */
	uint64_t token;   /* of another node that holds it, or 0 */
	int64_t since_ms; /* since when both have been unchanged */
};

/* The owner may read the fields, and set `is_forced` and `is_immediate`. */
struct safe_drain {
	enum operation_kind kind; /* OPERATION_DRAIN, or OPERATION_LEAVE, which needs no quorum and no restart lease */
	bool is_forced;           /* as in struct operation */
	bool is_immediate;        /* it announces at once, and is done when its work runs on other nodes */
	enum safe_drain_step step;
	char reason[SAFE_DRAIN_REASON_SIZE]; /* what it waits for, why it has failed, or why the node is safe to stop */
	bool wants_restart_lease;
	bool is_announced;
	bool has_begun;
	int64_t begun_ms;             /* when its check first passed */
	struct consequences accepted; /* those of the last check before the announcement */
	struct drain_handovers handovers;
	struct safe_drain_service *services;
	size_t service_count;
	struct safe_drain_command *commands;
	size_t command_count;
};

void safe_drain_init(struct safe_drain *d, enum operation_kind kind);
void safe_drain_deinit(struct safe_drain *d);

/* Returns whether a drain would hand this lease to a command on another node. */
bool safe_drain_moves_command(const struct node_facts *f, const struct lease_facts *l);

/* Must not be called after a final step, or while the announcement is in progress. */
void safe_drain_advance(struct safe_drain *d, const struct node_facts *facts, int64_t now_ms);
void safe_drain_note_announced(struct safe_drain *d);
void safe_drain_note_timeline(struct safe_drain *d, const struct drain_timeline *t);

#endif
