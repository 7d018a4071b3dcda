/* SPDX-License-Identifier: Apache-2.0 */
/* candidate.h: all decisions of one supervisor.
 *
 *   lease, view --> [tiebreaker] --> policy --> resources, checks
 *                                     ^  |
 *                           exclusion-+  +----> hook
 *
 * With a tiebreaker, the policy gets its grants and views only through that. The owner does not see the difference.
 *
 * turn.c asserts these rules, in addition to those of policy.h:
 *
 * 1. A resource starts only before the deadlines that the owner was last given.
 * 2. Those deadlines belong to the fencing token under which it starts.
 * 3. Commands no longer see the role `holder` when the policy gives the lease back.
 * 4. A run of the hook begins as the holder only before those deadlines.
 *
 * The module is pure. The owner begins a turn after any facts, and at candidate_deadline(). It then calls
 * candidate_next() until that returns false, and performs each action before the next call. A lease event causes
 * actions even outside a turn, and the owner performs them before it passes the next one. */
#ifndef P2POS_SERVICE_CANDIDATE_CANDIDATE_H
#define P2POS_SERVICE_CANDIDATE_CANDIDATE_H

#include "proto/lease/leases.h"
#include "proto/service/candidate/hook.h"
#include "proto/service/network/exclusion.h"
#include "proto/service/network/tiebreaker.h"

#define CANDIDATE_VERIFY_MS 10000 /* the longest wait for the successor, in one attempt of a planned move */
#define CANDIDATE_HURRY_MS  500   /* the same while the daemon stops, which waits only briefly for the lease */

struct candidate_opts {
	const struct policy_opts *policy; /* borrowed for the call */
	const char *service;              /* outlives the candidate */
	const char *hook;                 /* its command, borrowed for the call; may be NULL */
	int64_t repeat_hook_ms;           /* 0: never */
	bool has_tiebreaker;
	bool has_live_resource; /* one runs on the standbys too; see candidate_confirm_resource() */
};

struct candidate;

struct candidate *candidate_new(const struct candidate_opts *o, mono_t now);
/* Accepts NULL. */
void candidate_free(struct candidate *c);
/* As policy_reconfigure(). The service and its tiebreaker cannot change. */
void candidate_reconfigure(struct candidate *c, const struct candidate_opts *o, const size_t *origins, mono_t now);

/* ---- facts from the daemon ---- */

enum candidate_lease_kind {
	CANDIDATE_LEASE_WAITING,      /* because of `why` and `reason` */
	CANDIDATE_LEASE_REFUSED,      /* the daemon rejects the request, because of `reason` */
	CANDIDATE_LEASE_UNREADABLE,   /* its replies are invalid; the last deadlines stand */
	CANDIDATE_LEASE_DISCONNECTED, /* it is gone; the last deadlines stand */
	CANDIDATE_LEASE_HELD,         /* granted or renewed as `grant` */
	CANDIDATE_LEASE_LOST,         /* the work must end by the deadlines of `grant` */
	CANDIDATE_LEASE_WANTED,       /* by an operator or a drain */
};

struct candidate_lease_event {
	enum candidate_lease_kind kind;
	const char *reason;
	struct policy_grant grant;

	/* Of CANDIDATE_LEASE_WAITING. */
	enum leases_why why;
	int64_t left_ms; /* of the local voter's promise to another node */
	bool is_unconfigured;
	bool is_daemon_stopping; /* also of CANDIDATE_LEASE_HELD */

	/* Of CANDIDATE_LEASE_WANTED. */
	bool is_drained;
	const char *successor; /* NULL: any */
};

void candidate_handle_lease(struct candidate *c, const struct candidate_lease_event *e, mono_t now);

struct candidate_view {
	struct policy_view policy;
	const char *claims[POLICY_PEERS_MAX]; /* as for tiebreaker_set_view() */
	struct exclusion_view exclusion;      /* its peers are borrowed until the next view */
	struct hook_node self;
	struct hook_node holder; /* another node that has the lease and is past its election; it may be offline */
	uint64_t holder_request; /* `request` in its status */
	bool is_drained;         /* this node */
	bool has_other_last_holder; /* another candidate was the last to run the service */
};

void candidate_set_view(struct candidate *c, const struct candidate_view *v, mono_t now);

/* ---- facts from this node; policy.h describes those that it has too ---- */

void candidate_set_resource(
	struct candidate *c, size_t index, enum resource_state state, bool is_ready, const char *reason);
void candidate_set_probing(struct candidate *c, size_t index, bool is_probing);
/* Resources are back after another program had removed them. Call it at most once in a turn. */
void candidate_note_restoration(struct candidate *c, mono_t now);
/* The state of that live resource was observed after the last view. A planned move to this node waits for that. */
void candidate_confirm_resource(struct candidate *c);
/* The successor has acknowledged data that the live resource wrote after `replication_test` became `test`. A planned
 * move from this node waits for that. */
void candidate_confirm_replication(struct candidate *c, uint64_t test);
/* The application has restarted, too quickly for a failure. It went down at `at`. */
void candidate_note_restart(struct candidate *c, mono_t at, mono_t now);
/* The socket that the check `index` has found on its loopback port is closed, or has been replaced. */
void candidate_note_closed_listener(struct candidate *c, size_t index);
/* `error` is NULL after a success, in the next three. With `tests_address`, the check connects to a virtual IP. */
void candidate_finish_check(struct candidate *c, size_t index, bool tests_address, const char *error);
void candidate_finish_rank(struct candidate *c, int64_t rank, const char *error, mono_t now);
void candidate_finish_hook(struct candidate *c, const char *error, mono_t now);
void candidate_set_notice(struct candidate *c, const char *notice);
/* If the hook sets a role, a holder first waits for its successor. A second call ends that wait. */
void candidate_shut_down(struct candidate *c);

/* ---- facts from the clients' network ---- */

/* For the facts of that name in tiebreaker.h. NULL if the service has no tiebreaker. */
struct tiebreaker *candidate_get_tiebreaker(struct candidate *c);
/* For adding the addresses, and for its report and deadline. */
struct exclusion *candidate_get_exclusion(struct candidate *c);
void candidate_step_exclusion(struct candidate *c, mono_t now, exclusion_probe_fn *probe, void *arg);

/* ---- actions ---- */

enum candidate_action_kind {
	CANDIDATE_READ_PARTS,    /* report what the resources, the checks, the rank command and the hook have done */
	CANDIDATE_READ_OVERLAPS, /* read the answers to probes, and call candidate_step_exclusion() */
	CANDIDATE_APPLY_STATUS,  /* to the log, the environment and the queue of the lease */
	CANDIDATE_REPORT,        /* the status to the daemon, if it has changed */
	CANDIDATE_WARN,          /* log `text` */

	/* Report the state of the resources after these three. */
	CANDIDATE_START,         /* the resource `index`, under `grant` */
	CANDIDATE_STOP,          /* the resource `index`, after `disconnect` as in policy.h */
	CANDIDATE_SET_DEADLINES, /* of all resources, to those of `grant` */
	CANDIDATE_ANNOUNCE,      /* the addresses again */

	CANDIDATE_RUN_CHECK,    /* the check `index` */
	CANDIDATE_CANCEL_CHECK, /* the check `index`; report nothing */
	CANDIDATE_RUN_RANK,     /* for the election of `grant.token`, in place of a run in progress */
	CANDIDATE_RUN_HOOK,     /* with `hook` */
	CANDIDATE_CANCEL_HOOK,  /* report the end of the run, once its processes are gone */

	CANDIDATE_CONFIRM_DEADLINES, /* to the daemon, if all resources have passed them on to their fences */
	CANDIDATE_READ_LEASE,        /* report CANDIDATE_LEASE_WAITING anew, if the daemon answers */
	CANDIDATE_ALERT,             /* a resource does not stop; keep renewing the lease */
	CANDIDATE_RELEASE,           /* the lease, to the peer `text`; NULL: the lease chooses */

	CANDIDATE_SEND_ROUND,   /* the packets of `round` */
	CANDIDATE_REPORT_CLAIM, /* `text`, at once */
};

/* Its pointers are valid until the next call of candidate_next(). */
struct candidate_action {
	enum candidate_action_kind kind;
	size_t index;
	struct policy_range disconnect;
	struct policy_grant grant;
	const char *text;
	const struct tiebreaker_decision *round;
	const struct hook_run *hook;
};

struct candidate_status {
	const struct policy_status *policy;
	struct tiebreaker_status tiebreaker; /* zero without a tiebreaker */
	struct hook_values environment;
	enum report_hook hook;
	const char *hook_error; /* of REPORT_HOOK_FAILED */
	bool competes;       /* for the lease */
	bool lacks_quorum;   /* and waits for the lease for that reason */
	bool runs_elsewhere; /* with or without a lease */
	bool is_sound;       /* the holder's hook has succeeded since that of a standby failed (data.c) */
	bool lacks_data;     /* the hook has not shown yet that the application has it (data.c) */
	/* For a planned move (handover.c). */
	uint64_t request;        /* identifies the attempt in which the holder waits for its successor; 0: none */
	uint64_t verified_token; /* the request that a standby has confirmed; 0: none */
	uint64_t replication_test; /* changes when the live resource must test candidate_find_successor() again */
};

void candidate_begin_turn(struct candidate *c);
bool candidate_next(struct candidate *c, mono_t now, struct candidate_action *ret);
/* Both are as of the last call of candidate_next(). The pointer is valid for the life of the candidate. */
const struct candidate_status *candidate_status(const struct candidate *c);
mono_t candidate_deadline(const struct candidate *c);
/* After candidate_finish_rank(); see policy_note_top_rank(). */
void candidate_note_top_rank(struct candidate *c);
/* The standby that has confirmed a planned move under the current lease; empty if none has. */
const char *candidate_find_successor(const struct candidate *c);

#endif
