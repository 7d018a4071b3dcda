/* SPDX-License-Identifier: Apache-2.0 */
/* resource.h: one part of a service, such as a virtual IP or a systemd unit.
 *
 *   STOPPED -> STARTING -> RUNNING
 *      ^          |           |
 *      |          +-> FAILED <+       any state but STOPPED may be stopped
 *      |                |
 *      +---------- STOPPING <-> STUCK
 *
 * A resource that has FAILED because it hung may be RUNNING again before it is stopped.
 *
 * Only a constructor and `free` may block. A constructor validates its argument and changes nothing, so `service add`
 * can use it too. The owner polls `fd`, calls `step` when that is readable or `wakeup` is due, and reads `state` after
 * every call. Times are on the clock of process_now(). */
#ifndef P2POS_SUPERVISOR_RESOURCE_H
#define P2POS_SUPERVISOR_RESOURCE_H

#include <jansson.h>

#include "cli/cli.h"
#include "cli/process/process.h"
#include "proto/service/resource_state.h"
#include "proto/view/resources.h"

#define RESOURCE_TEXT_SIZE 256

struct address_group;
struct definition;
struct pg_status;
struct view_candidate;
struct view_service;

/* What all resources of a service share. It outlives them. */
struct resource_context {
	const char *service;
	const struct definition *definition; /* a reload changes it */
	int64_t term_ms, margin_ms;
	int64_t check_interval_ms, check_timeout_ms, start_timeout_ms;
	bool runs_elsewhere; /* another node holds the service now; the owner keeps this current */
	bool is_ending;      /* the supervisor was asked to exit; likewise */
	bool has_failed;     /* during stop(): the service has failed, so clients wait for the stop */
	const char *successor; /* during stop(): the peer id of the next holder; empty or NULL if it is not known */
	bool is_installed;   /* it comes from a service file, so its units stay bound to it while no supervisor runs */
	bool is_from_file;   /* an earlier release may have accepted it, so a newer requirement is only a warning */
	bool has_fencing;    /* --watchdog is given, or --no-fencing waives it */
	bool holder_differs; /* with `runs_elsewhere`: the holder's definition is not ours */
	struct view_resources holder_resources; /* empty unless `holder_differs` */
	struct address_group *addresses;
	/* Arrays of names that the constructor of a unit fills, if the command can disable units; otherwise NULL. A
	 * unit in `enabled_units` is not refused for being enabled. */
	json_t *enabled_units, *active_units;
};

/* Why a constructor refused. */
struct resource_error {
	enum cli_exit code;
	char message[RESOURCE_TEXT_SIZE];
	char hint[RESOURCE_TEXT_SIZE]; /* may be empty */
};

/* What is known about the other candidates. It is borrowed for one call. */
struct resource_view {
	const struct view_service *service;  /* from the daemon */
	const struct view_candidate *holder; /* its entry for another node that holds the service; may be NULL */
	uint64_t token;                      /* this node's fencing token, or 0 */
};

/* From the best to the worst. */
enum resource_validity {
	RESOURCE_VALID,
	RESOURCE_HARMLESS,       /* a precondition is violated, but everything works */
	RESOURCE_CANNOT_RESTART, /* the next supervisor would not run the service */
	RESOURCE_CANNOT_START,   /* nor could this one start it */
	RESOURCE_REFUSED,        /* likewise, and a new supervisor exits at once */
};

struct resource;

struct resource_ops {
	/* Called once before the first start. Takes what the resource needs from the system, and begins to stop
	 * whatever an earlier supervisor left running. A resource that must stop in its turn becomes FAILED instead,
	 * and the owner stops it. Returns false if the resource cannot be used. May be NULL. */
	bool (*claim)(struct resource *r, struct resource_error *ret);
	/* The lease is held under `token`. The resource must have ended by `d.kill_at`, unless that is extended. */
	void (*start)(struct resource *r, uint64_t token, struct process_deadlines d);
	/* The deadlines have moved, in either direction. Called in every state but STOPPED. */
	void (*set_deadlines)(struct resource *r, struct process_deadlines d);
	void (*stop)(struct resource *r);
	void (*step)(struct resource *r);
	void (*free)(struct resource *r);

	/* Repeats the validation of the constructor in a child process, so it may block. With `follows_work`, an
	 * earlier resource may supply what it needs. NULL for a resource that keeps `is_ready` current by itself. */
	enum resource_validity (*validate)(struct resource *r, bool follows_work, struct resource_error *ret);

	/* These may be NULL. They are for a resource that has work to do on a standby, such as a database. */
	/* The context, the definition or the daemon's view of the service has changed. It changes only `wakeup`. */
	void (*note_change)(struct resource *r);
	/* Takes the place of --rank in the election of `token`. A later step sets `rank`, within the check timeout. */
	void (*rank)(struct resource *r, uint64_t token);
	/* Comes with `rank`. A later step sets `passed_test` to `test` once that standby has acknowledged new data. An
	 * empty `peer_id` ends the test, and a repeated call has no effect. It changes only `wakeup`. */
	void (*test_replication)(struct resource *r, uint64_t test, const char *peer_id);
	/* The view or this node's state has changed. It changes only `wakeup`. */
	void (*set_view)(struct resource *r, const struct resource_view *view);
	/* Clients may have learned of another holder. It changes only `wakeup`. */
	void (*announce)(struct resource *r);
};

struct resource_rank {
	bool is_new; /* the owner clears this */
	bool is_valid;
	bool is_top; /* no candidate can have more data */
	int64_t value;
	char error[RESOURCE_TEXT_SIZE];
};

struct resource {
	const struct resource_ops *ops;
	char label[RESOURCE_TEXT_SIZE]; /* for messages: "address 192.0.2.10/24" */
	enum resource_state state;
	bool is_ready;                   /* it could start here; an address needs carrier, for example */
	bool is_probing;                 /* it is not ready only because a test has no result yet */
	char reason[RESOURCE_TEXT_SIZE]; /* why it has FAILED, is STUCK or is not ready */
	char notice[RESOURCE_TEXT_SIZE]; /* what delays its start, or a problem that is no reason to move */
	char risk[RESOURCE_TEXT_SIZE];   /* why work could outlast the lease, and the remedy; usually empty */
	char alarm[RESOURCE_TEXT_SIZE];  /* it runs, but reports that it needs an operator; usually empty */
	bool is_interrupted;             /* with a notice: it does not serve meanwhile */
	bool was_restored;               /* after another program had removed it; the owner clears this */
	bool was_killed;                 /* its stop has ended with SIGKILL; the owner logs and clears this */
	int64_t restarted_at;            /* when a restart began that was no failure; the owner clears this */
	bool lags_deadlines;             /* it could not pass its last deadlines on yet */
	int fd;                          /* poll it for POLLIN; may be -1, and may change with any call */
	int64_t wakeup;                  /* INT64_MAX: none */
	bool is_confirmed;               /* the state was observed after the last note_change() */
	uint64_t passed_test;            /* see test_replication() */
	bool must_finish;                /* the supervisor's exit waits for this, unless a second signal arrives */
	struct resource_rank rank;
	const struct pg_status *copy; /* for the node's report; may be NULL */
	json_t *details;              /* likewise; at most one resource of a service has them */
	bool has_new_details;         /* the owner clears this */

	/* Set by the constructor. The owner logs the warning, and raises a default term before it calls `claim`. */
	int64_t min_term_ms; /* 0: any term is safe */
	char warning[RESOURCE_TEXT_SIZE];
};

/* The next two cut their text to RESOURCE_TEXT_SIZE. */

/* Sets the code, the message and a general hint. */
void resource_refuse(struct resource_error *ret, enum cli_exit code, const char *format, ...)
	__attribute__((format(printf, 3, 4)));

void resource_format(char ret[RESOURCE_TEXT_SIZE], const char *format, ...) __attribute__((format(printf, 2, 3)));

/* A short hash (FNV-1a) that turns an argument into a part of a file name. It must not change between versions. */
uint32_t resource_hash(const char *text);

#endif
