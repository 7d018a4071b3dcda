/* SPDX-License-Identifier: Apache-2.0 */
/* policy.h: decides when one node competes for a service, starts it, stops it and hands it over.
 *
 *   WAITING -> ELECTING -> STARTING -> RUNNING
 *      ^          |          ^   |      ^   |
 *      |          |          |   v      |   |        ELECTING only with a rank
 *      |          |          FAILING <--+---+
 *      |          v
 *      +------ STOPPING  <- any phase with the lease
 *
 * An operator's restart leads from STARTING, RUNNING or FAILING through RESTARTING to STARTING, and keeps the lease.
 * policy_phases.c has the table of all transitions.
 *
 * Safety needs only two rules: a resource starts only under a valid lease, and the lease is given back only after every
 * resource is confirmed stopped. policy_next() asserts both. Everything else is about availability, and tolerates a
 * stale view of the other nodes.
 *
 * A node that fails a --ready check never takes the service, and one that fails a --require check never has it. A node
 * that only fails --check, or is in backoff, takes it as a last resort, so that a failing check does not take a service
 * down everywhere. backoff.h describes how the candidates take turns during an outage, succession.h what happens if
 * no standby takes over, ranking.h when the rank command runs, and failback.h when a working holder hands over.
 *
 * The module is pure. The owner reports facts, calls policy_next() until it returns false, and arms one timer at
 * policy_deadline(). After a decision about a resource, it reports that resource's state before the next call. */
#ifndef P2POS_SERVICE_POLICY_H
#define P2POS_SERVICE_POLICY_H

#include <stddef.h>

#include "proto/service/policy/health.h"
#include "proto/service/report.h"
#include "proto/service/resource_state.h"

#define POLICY_RESOURCES_MAX 273 /* those of a definition, and a watchdog */
#define POLICY_CHECKS_MAX    24 /* those of a definition */
#define POLICY_PEERS_MAX     64 /* other candidates; further ones are not chosen as successors */
#define POLICY_ID_SIZE       64
#define POLICY_TEXT_SIZE     256

#define POLICY_BACKOFF_MS     5000
#define POLICY_BACKOFF_MS_MAX 300000 /* after this long without a failure, the backoff starts from the beginning */
#define POLICY_ELECTION_MS    1000   /* added to the rank's timeout, for the reports to arrive */
#define POLICY_ELECTIONS_MAX  3      /* lost in a row without any node starting; this node then wins the next one */
#define POLICY_OVERDUE_MS     2000   /* added to the term; a standby that has not taken over by then is ignored */
#define POLICY_EARLY_MS       30000  /* if two runs in a row end so soon with a failed resource, the start has failed */
#define POLICY_STABLE_MS      5000   /* a service that has run for so long has ended its outage */
#define POLICY_ORDER_MS       2000   /* the longest wait for a start to reach the others, or a missed stop this node */
#define POLICY_STOP_ORDER_MS  10000  /* the longest wait for a stop to reach the others, which costs no availability */
#define POLICY_ANSWER_MS      1000   /* between two attempts to rank a node that is not ready */
#define POLICY_PREVIEW_MS     3000   /* between two runs of the rank command for a failback */

/* Other programs recognize this text, also those of other releases. Do not reword it. */
#define POLICY_REASON_STOPPED "an operator stopped the service"

enum policy_resource_kind {
	POLICY_WORK,    /* restarted when a check fails */
	POLICY_ADDRESS, /* a restart would not help a failing check */
	POLICY_ROUTE,   /* likewise */
	POLICY_FENCE,   /* the first resource; it stops only after all others, even when time runs out */
};

enum policy_check_kind {
	POLICY_READY,      /* on every candidate that runs nothing */
	POLICY_REQUIRED,   /* on every candidate, always; a holder that fails it stops */
	POLICY_EVERYWHERE, /* --check of a service that has only addresses */
	POLICY_SERVICE,    /* on the holder, once all resources run */
};

/* The labels are borrowed for the life of the policy. */
struct policy_opts {
	struct {
		enum policy_resource_kind kind;
		const char *label;
		bool runs_on_standby; /* so it can refuse a start that another node may make, which is no fault */
	} resources[POLICY_RESOURCES_MAX];
	struct {
		enum policy_check_kind kind;
		const char *label;
	} checks[POLICY_CHECKS_MAX];
	size_t resource_count, check_count;
	struct health_opts health;
	int64_t term_ms, start_timeout_ms;
	int64_t rank_timeout_ms; /* 0: the service has no rank */
	bool needs_all_ranks;    /* the work counts the ranks, so candidates also answer late, and if they cannot win */
	bool can_preview_rank;   /* the rank command may run while the service runs */
	int64_t failback_ms;     /* 0: never */
	int priority;
	bool confirms_failback;     /* the owner carries it out; see policy_take_failback() */
	bool shuts_down_after_move; /* once another candidate has run the service for POLICY_STABLE_MS */
};

/* Another candidate that is online. */
struct policy_peer {
	char id[POLICY_ID_SIZE];
	enum report_state state;
	int priority;
	mono_t ready_since;
	bool is_holder; /* according to the lease; a report keeps its token after that has expired */
	bool lacks_order; /* it has not seen the last order yet */
	bool lacks_resources; /* of the node that runs the service, or ran it last */
	bool is_hook_behind;  /* its --on-change command has not succeeded for its present state */
	bool has_failed_hook; /* the last run of that command has failed */
	bool is_sound;        /* the holder's answer to that (candidate.h) */
	bool is_last_choice;  /* it may be unable to serve clients (registry.h) */
	bool can_confirm;     /* it is a supervisor, so it answers before a planned move (candidate/handover.c) */
	bool has_other_definition; /* than this node, which runs the service; false on any other node */
	uint64_t token, rank_token, verified_token;
	int64_t rank;
};

/* The last stop, start or restart by an operator (order.h). */
struct policy_order {
	uint64_t number, restart_token; /* 0: none */
	bool is_stopped;
};

struct policy_view {
	bool is_paused;
	bool is_catching_up; /* the daemon may have missed an order */
	bool lacks_resources, is_last_choice; /* as for a peer */
	struct policy_order order;
	struct policy_peer peers[POLICY_PEERS_MAX];
	size_t count;
};

/* What its own checks and resources say about a node without the lease. A drain or a backoff does not count. */
enum policy_condition {
	POLICY_CONDITION_UNKNOWN,
	POLICY_CONDITION_GOOD,
	POLICY_CONDITION_FAULTY,
	POLICY_CONDITION_STOPPED, /* by an operator, or because the supervisor exits */
};

/* The data of an application that runs on every candidate, and that a standby copies from the holder. */
enum policy_data {
	POLICY_DATA_CURRENT, /* or there is no such application */
	POLICY_DATA_UNKNOWN, /* the node has the service only while there is no standby, also during a pause */
	POLICY_DATA_BEHIND,  /* another node has served since then, so this one does not take the service */
};

/* What the node tells the others. */
struct policy_status {
	enum report_state state;
	enum policy_condition condition;
	char reason[POLICY_TEXT_SIZE]; /* may be empty */
	bool competes;                 /* it wants the lease */
	bool abandons_stop;            /* it is `stuck` and should exit; see policy_shut_down() */
	bool is_last_resort;           /* because of policy_set_last_resort() */
	bool is_unproven;              /* it is running, but its program may still exit at once */
	int64_t listen_ms;             /* see REPORT_LISTEN_KEY; 0: none */
	bool has_failed;               /* since it last entered `running`; a stop then must not wait long */
	uint64_t token;                /* 0 without the lease */
	uint64_t start;                /* the number of the present or last start, from 1 */
	uint64_t order;                /* the number of the last order that it has seen */
	int64_t rank;
	uint64_t rank_token; /* 0: no rank */
	enum report_cause cause;
	uint64_t cause_token; /* 0: no cause */
	int64_t detection_ms; /* how long a check had been failing when the state last left `running` */
	uint64_t failed_start; /* the number of the last start, if that has failed for a reason that a standby cannot
				  see */
	char start_failure[POLICY_TEXT_SIZE];
	mono_t backoff_until; /* when the backoff is due to end; MONO_ZERO if the node does not wait for that */
};

enum policy_decision_kind {
	POLICY_START,        /* the resource `index` */
	POLICY_STOP,         /* the resource `index` */
	POLICY_RUN_CHECK,    /* the check `index`; report with policy_finish_check() */
	POLICY_CANCEL_CHECK, /* the check `index`; report nothing */
	POLICY_RUN_RANK,     /* in place of a run in progress; report with policy_finish_rank() */
	POLICY_ALERT,        /* a resource does not stop; keep renewing the lease */
	POLICY_RELEASE,      /* nothing runs; apply `competes` of the status, then give the lease to `successor` */
};

/* The resources from `first` up to, but not including, `end`. */
struct policy_range {
	size_t first, end;
};

struct policy_decision {
	enum policy_decision_kind kind;
	size_t index;
	/* Before a stop, the owner ends the connections of the addresses among these, until `stop_at` at most. */
	struct policy_range disconnect;
	uint64_t token;        /* of the election that the rank is for */
	const char *successor; /* NULL: the lease chooses; valid until the next call */
};

struct policy;

struct policy *policy_new(const struct policy_opts *o);
void policy_free(struct policy *p);
/* Changes the options, except for the resources. The owner has cancelled all runs of checks. `origins` has the former
 * index of each check, or POLICY_NEW_CHECK. */
#define POLICY_NEW_CHECK SIZE_MAX
void policy_reconfigure(struct policy *p, const struct policy_opts *o, const size_t *origins);

/* ---- facts ---- */

void policy_set_resource(struct policy *p, size_t index, enum resource_state state, bool is_ready, const char *reason);
/* The resource is not ready only because a test has no result yet. */
void policy_set_probing(struct policy *p, size_t index, bool is_probing);
void policy_finish_check(struct policy *p, size_t index, bool passed, const char *reason);
/* `error` is NULL if `rank` is valid. */
void policy_finish_rank(struct policy *p, int64_t rank, const char *error, mono_t now);
/* After that, if no candidate can have more data. The election then waits only POLICY_ELECTION_MS for the other ranks,
 * unless it follows an operator's stop and start of the service. */
void policy_note_top_rank(struct policy *p);
/* The node does not compete before the first view. */
void policy_set_view(struct policy *p, const struct policy_view *v, mono_t now);
/* Why the lease cannot be granted to this node, which is drained, for example; NULL if it can. */
void policy_set_obstacle(struct policy *p, const char *reason);
/* Why this node is no standby, although it can run the service. It is then no target of a move, and takes the service
 * only if no standby does. A holder is not affected. `reason` is static; NULL: none. */
void policy_set_last_resort(struct policy *p, const char *reason);
/* The starts from number `first_held` on wait before their first resource; 0: none does. Unless `conflict` is empty,
 * the node neither takes nor keeps the service (network/exclusion.h). */
void policy_set_exclusion(struct policy *p, uint64_t first_held, const char *conflict);
/* As for a peer. Such a standby comes after the others (peers.h). */
void policy_set_hook_behind(struct policy *p, bool is_behind);
/* `reason` counts unless the data is current. */
void policy_set_data(struct policy *p, enum policy_data data, const char *reason);
/* Reported as the reason while the service is running, and changes no decision. NULL: none. */
void policy_set_notice(struct policy *p, const char *notice);

struct policy_grant {
	uint64_t token;
	bool is_pinned;          /* an operator moved the lease here */
	mono_t stop_at, kill_at; /* the stop must begin, and be complete */
	bool is_seamless;        /* it continues the last grant even if the token differs or is 0 (tiebreaker.h) */
};
/* The lease was granted or renewed. POLICY_RELEASE follows sooner or later. */
void policy_hold_lease(struct policy *p, const struct policy_grant *g, mono_t now);
void policy_lose_lease(struct policy *p, mono_t kill_at, mono_t now);
/* An operator or a drain asks for the lease. Without `has_successor`, the best standby gets it. */
void policy_yield_lease(struct policy *p, enum report_cause cause, bool has_successor);
/* Returns true once for each failback that is due, with `confirms_failback`. */
bool policy_take_failback(struct policy *p, char ret_target[POLICY_ID_SIZE]);
/* Stops the service for a failback or a shutdown, and gives the lease to the peer `successor`, which may be empty. */
void policy_hand_over(struct policy *p, enum report_cause cause, const char *successor, mono_t now);
/* Stops the service and hands it over. The state then becomes `stopped`. If a resource is stuck, the node waits
 * only until the lease has expired, because it then keeps no other node from starting. */
void policy_shut_down(struct policy *p);

/* ---- decisions ---- */

bool policy_next(struct policy *p, mono_t now, struct policy_decision *ret);
/* Both are as of the last call of policy_next(). */
const struct policy_status *policy_status(const struct policy *p);
mono_t policy_deadline(const struct policy *p);

#endif
