/* SPDX-License-Identifier: Apache-2.0 */
/* machine.h: the state machine of one copy of a PostgreSQL database.
 *
 * Without the lease, the state follows from the facts, so any of these can lead to any other:
 *
 *   UNMANAGED    STARTING -> DETACHED <-> JOINING -> FOLLOWING        BROKEN
 *
 * With the lease, the order is fixed. Each state can also lead to STOPPING, and that to UNMANAGED:
 *
 *   PREPARING -> REPLAYING <-> ELECTING -> RECORDING -> PROMOTING -> PRIMARY
 *       |            ^            |                                     ^
 *       |            +- FETCHING <+                                     |
 *       +-> RESUMING ---------------------------------------------------+      a restart under the same lease
 *
 * The invariants:
 *
 * 1. At most one copy accepts writes. A server is made writable only in custody, which kills it when the lease ends. A
 *    standby starts only without a recovery target, at which it could promote itself.
 * 2. Unless --synchronous is 0, an acknowledged commit is on every later primary, unless an operator has forced a copy
 *    (rules.h). A copy's WAL is discarded only while it follows a primary that has won an election, and never if
 *    the copy was opened by hand.
 * 3. If a quorum is online, and a copy that can be promoted is known to have all those commits, there is a primary
 *    within --term plus --start-timeout. That time counts from the last fault, or from the end of the backoff that
 *    follows a failed takeover (../backoff.h). If a copy cannot fetch the WAL that it lacks, each copy may use up
 *    --start-timeout once.
 * 4. While a primary runs, a running standby streams or reports why it cannot. After PG_STALLED_MS without progress,
 *    it is rewound, or restarted with or without the archive. If it can connect to the primary and still makes no
 *    progress after PG_SEARCHES_MAX such periods, it asks for a rebuild. progress.h covers a server that does not run.
 *
 * machine.c asserts the part of each that one copy can know. tests/sim/postgres.c checks them for the cluster.
 *
 * The driver observes, calls pg_machine_step(), carries out the action, calls pg_machine_finish() and observes again.
 * Any action may fail, hang or be interrupted. The machine keeps nothing that a new one would need for safety. */
#ifndef P2POS_SERVICE_POSTGRES_MACHINE_H
#define P2POS_SERVICE_POSTGRES_MACHINE_H

#include "proto/service/postgres/holder.h"
#include "proto/service/postgres/rules.h"

#define PG_TICK_MS       1000  /* between two observations, and before an action that has failed is repeated */
#define PG_POLL_MS       20    /* instead, while a failover waits for a change, */
#define PG_URGENT_MS     10000 /* for at most this long */
#define PG_STALLED_MS    7000  /* a standby tries to connect every 5 s */
#define PG_SEARCHES_MAX  9     /* a standby that has been stalled for so many of these needs a rebuild */
#define PG_ANSWERS_MS    30000 /* an election waits this long for synchronous standbys */
#define PG_ARCHIVE_MS    3000  /* a takeover waits this long for the WAL archive, and then goes on without it */
#define PG_RIVAL_MS      3000  /* an unfit copy leaves a vacant lease to a fit one for this long */
#define PG_BACKLOG_BYTES (UINT64_C(256) << 20) /* a standby with more WAL to replay is no target for a move */

enum pg_state {
	PG_UNMANAGED, /* the service leaves the copy alone for now */
	PG_STARTING,
	PG_DETACHED, /* a standby without a primary */
	PG_JOINING,  /* it does not stream on the recorded timeline yet */
	PG_FOLLOWING,
	PG_BROKEN, /* only a rebuild lets it follow */
	PG_PREPARING,
	PG_REPLAYING,
	PG_ELECTING,
	PG_FETCHING,
	PG_RECORDING,
	PG_PROMOTING,
	PG_RESUMING,
	PG_PRIMARY,
	PG_STOPPING,
	PG_STATES,
};

struct pg_options {
	uint32_t quorum;
	uint64_t max_lag;
	int64_t check_timeout_ms, start_timeout_ms;
	bool async_fallback, no_promote, no_sync;
};

/* ---- facts ---- */

struct pg_cluster_facts {
	bool has_view;          /* p2posd has answered; otherwise the last answer applies */
	bool is_record_current; /* it was read after `token` and `election` arrived; not needed after PREPARING */
	const struct pg_record *record; /* NULL: none is stored */
	uint64_t record_token, lease_token;
	bool is_paused;
	bool holds_lease;                /* this node does */
	bool is_holder_running;          /* another node does, is online and reports no failure */
	bool reaches_primary;            /* the recorded primary is another node, and online */
	bool is_primary_opened;          /* it also reports PG_PROBLEM_OPENED */
	uint32_t other_count;            /* of the other candidates that are online and run the service */
	uint32_t used_timeline;          /* the highest that another copy reports */
	const char *access_error;        /* another copy cannot replicate from this one; or NULL */
	const struct pg_answer *answers; /* to `token` */
	size_t answer_count;
	uint64_t unfit;     /* the prerequisites that make this copy no target for a move (prerequisites.h) */
	bool has_fit_rival; /* another copy meets them, and is about to take over */
};

enum pg_directory {
	PG_DIRECTORY_UNUSABLE, /* it cannot be read, or is being restored or rebuilt */
	PG_DIRECTORY_REWOUND,  /* pg_rewind has begun, and its result has not been checked */
	PG_DIRECTORY_USABLE,
};

struct pg_disk_facts {
	enum pg_directory directory;
	bool is_managed;   /* the copy at this path has followed a primary or answered an election */
	uint64_t answered; /* the token of the last election for which it detached */
	bool is_backup;    /* it is not consistent yet, and may need WAL from the archive */
	bool is_full;      /* there is too little space for a promotion */
	bool needs_attach; /* PG_ATTACH has work to do, after ALTER SYSTEM for example */
	bool is_marked;    /* PG_MARK_OPENED has taken effect */
	bool has_left;     /* since it was added or removed, it has neither been the primary nor followed one */
	uint64_t forced_record; /* with `copy.is_forced`: pg_digest_record() at the time of the command */
	/* These two only with the lease, and while no server runs in custody. */
	bool has_shut_down; /* cleanly, as a primary */
	uint64_t checkpoint;
};

enum pg_run_state {
	PG_RUNS_NOTHING,
	PG_RUNS_STARTUP, /* also for a server in custody that has no pid file */
	PG_RUNS_SHUTDOWN,
	PG_RUNS_SILENT, /* it is open, but it or its disk does not answer */
	PG_RUNS_FULL,   /* it refuses connections, because all are in use; or a primary refuses our login */
	PG_RUNS_STANDBY,
	PG_RUNS_PRIMARY,
};

/* What the loaded primary_conninfo names. */
enum pg_link { PG_LINK_ELSEWHERE, PG_LINK_NOWHERE, PG_LINK_PRIMARY };

/* What a running standby says about its recovery. */
struct pg_recovery {
	enum pg_link link;
	bool is_idle; /* it waits for WAL */
	bool has_receiver, is_streaming;
	bool is_paused;    /* by an operator, or because a setting is lower than on the primary */
	bool is_delayed;   /* or by recovery_min_apply_delay; `is_paused` is then set too */
	bool is_blocked;   /* by a query */
	bool has_target;   /* it was started with a recovery target */
	uint32_t pinned;   /* it was started for this timeline, and follows no newer one; 0: it follows the latest */
	bool has_archive;  /* the operator has set restore_command */
	bool uses_archive; /* and the service does not override it */
	bool follows_outsider;    /* it streams from a primary, although the recorded one has stopped */
	const char *reload_error; /* why it would ignore a reload; or NULL */
	uint64_t received;        /* 0 until it has first run out of local WAL */
	uint64_t replayed;
};

/* What the processes of a standby show before it accepts connections. It may need WAL from the primary to get there. */
struct pg_startup {
	uint64_t position; /* the start of the segment that it replays or waits for; 0: not known */
	bool is_idle, is_streaming;
};

/* A server loads libraries at any time, such as that of the WAL receiver. Those of a newer package may not fit it. */
enum pg_program_state {
	PG_PROGRAM_CURRENT,
	PG_PROGRAM_REPLACED,  /* on disk, but the installation is still changing, or a new server would not start */
	PG_PROGRAM_RENEWABLE, /* a restart would run the new one */
};

struct pg_server_facts {
	enum pg_run_state runs;
	enum pg_program_state program;
	bool is_in_custody;
	uint32_t port;
	struct pg_recovery recovery; /* with PG_RUNS_STANDBY */
	struct pg_startup startup;   /* with PG_RUNS_STARTUP, and without the lease */
	bool has_slots;              /* PG_MARK_PRIMARY has created permanent slots */
	/* These two in the state PRIMARY, with PG_RUNS_PRIMARY. */
	bool has_standbys; /* it has loaded the setting of the last PG_SET_STANDBYS */
	struct pg_observation senders;
	bool is_uncovered; /* likewise: pg_sync_is_covered() is false for the loaded setting */
	bool ignores_reloads; /* likewise: its configuration has an error */
};

/* Pointers are borrowed for the call. The cluster is observed first, then the disk, then the server. */
struct pg_facts {
	int64_t now_ms;    /* above 0 */
	uint32_t random;   /* not 0 */
	uint64_t token;    /* the copy is to be the primary under this lease; 0: it is not, or no longer */
	uint64_t election; /* the holder of this token needs the copy's rank; 0: none does */
	bool is_ending;    /* the supervisor is about to exit */
	struct pg_cluster_facts cluster;
	struct pg_disk_facts disk;
	struct pg_copy copy; /* with PG_DIRECTORY_USABLE; its position with PG_RUNS_STANDBY */
	struct pg_server_facts server;
	struct pg_reason error; /* why the last thing that is not known could not be observed */
};

/* ---- steps ---- */

enum pg_action {
	PG_WAIT,    /* for `wait_ms`, or until a fact changes */
	PG_ANSWER,  /* the election, with `rank` */
	PG_ABSTAIN, /* from the election */

	PG_END_FORCE,   /* clear `copy.is_forced`, unless the copy is chosen */
	PG_MARK_OPENED, /* keep `copy.was_opened` set, whatever happens to standby.signal */

	PG_DEMOTE,        /* stop the server, and create standby.signal; with a record, `copy.was_opened` stays */
	PG_QUARANTINE,    /* the same, but first set `copy.has_own_writes` and detach the copy */
	PG_CLEAR_TARGETS, /* remove the recovery_target settings from the configuration */
	PG_START_STANDBY, /* with a `timeline`, it reads the archive if there is one, and is then pinned to that */
	PG_STOP_STANDBY,  /* and erase the WAL segment from `torn` on, unless that is zero */
	PG_ATTACH, /* admit the copy to the recorded origin, and point it at the primary; no archive unless pinned */
	PG_DETACH, /* note `token` as answered unless it is 0, point the copy nowhere, and turn the archive off */
	PG_STOP_RECEIVER,
	PG_RESUME_REPLAY,
	PG_CANCEL_QUERIES,
	PG_WAKE,          /* end a sleep for wal_retrieve_retry_interval */
	PG_FIND_WAL,      /* has the primary the WAL that the copy waits for? It fails if replication would. */
	PG_REWIND,        /* PG_NO: it has not diverged. PG_LATER: the primary is not ready. It may stop the server. */
	PG_FINISH_REWIND, /* fails unless the directory is whole */
	PG_REBUILD,

	PG_MARK_ADOPTING,      /* set `copy.is_adopting` */
	PG_FETCH,              /* point the copy at `donor` */
	PG_BLOCK_COMMITS,      /* write the settings of a primary without standbys; a running standby has loaded them */
	PG_TAKE_CUSTODY,       /* of the running standby; PG_NO: it could not be killed */
	PG_RESTART_IN_CUSTODY, /* as a standby that is pinned to its timeline, without waiting for it to open */
	PG_FIND_TIMELINE,      /* does the archive have `timeline`? It fails after PG_ARCHIVE_MS. */
	PG_MARK_PRIMARY,       /* set `copy.was_primary`, and give the copy an identity with the origin of `record` */
	PG_STORE,              /* `record`, under `token`; after a failure it may have been stored */
	PG_PROMOTE_SERVER,     /* to the timeline of `record`, without waiting */
	PG_FINISH_PROMOTION,   /* put standby.signal back, and clear `is_forced`, `is_adopting` and `was_opened` */
	PG_START_PRIMARY,      /* stop whatever runs, and start a primary in custody, on the timeline of `record` */
	PG_SET_STANDBYS,       /* synchronous_standby_names, from `sync` */
	PG_SEAL,               /* put standby.signal back, and clear `copy.was_opened` */
	PG_BEGIN_CHECKPOINT,   /* request one without waiting, and forget an earlier request */
	PG_POLL_CHECKPOINT,    /* has it completed? A request that has failed is repeated. */
	PG_STOP_PRIMARY,       /* the server in custody */
	PG_FIND_COMMIT,        /* has a transaction ended between the fork and the final position of `record`? */
	PG_KEEP_STANDBY,       /* create standby.signal */
	PG_RELEASE,            /* the custody; the fact `token` becomes 0 */
};

enum pg_outcome {
	PG_DONE, /* or "yes" */
	PG_NO,
	PG_LATER,
	PG_ERROR,
};

struct pg_step {
	enum pg_action action;
	struct pg_reason reason; /* for the log; empty for routine work */
	int64_t wait_ms, rank;
	uint64_t token;
	uint32_t timeline;
	struct pg_name donor;
	struct pg_point torn;
};

/* Why a standby cannot get beyond its position. */
enum pg_defect { PG_DEFECT_NONE, PG_DEFECT_WAL_MISSING, PG_DEFECT_HISTORY };

/* Private: what a copy remembers about the primary that it follows. */
struct pg_follower {
	uint32_t timeline;
	int64_t attached_ms;            /* 0: it must be attached */
	int64_t find_wal_ms, repair_ms; /* PG_FIND_WAL, and a rewind or a rebuild, are due then */
	unsigned searches;              /* that have found the WAL, in a row and without progress */
	unsigned archive_crashes;       /* of the server while it read the archive */
	unsigned starts;                /* since the server last followed, or was stopped by the service */
	int64_t first_start_ms;
	bool has_search_failed;
	bool is_prefix, has_restarted, needs_archive, has_tried_archive;
	enum pg_defect defect;
	struct pg_point defect_at;
	struct pg_reason defect_text;
};

/* After synchronous_standby_names was empty, commits wait again only once the checkpointer has reloaded it. A
 * checkpoint that is requested after the reload proves that. */
enum pg_enforcement { PG_ENFORCED, PG_UNENFORCED, PG_AWAITS_CHECKPOINTER };

enum pg_checkpoint { PG_CHECKPOINT_NONE, PG_CHECKPOINT_DUE, PG_CHECKPOINT_RUNNING };

/* Private: what it remembers from PREPARING to STOPPING. */
struct pg_tenure {
	int64_t began_ms, sync_ms;
	size_t sender_count; /* at the last pg_sync_step() */
	int64_t store_ms;    /* since when the primary has tried to store `record`; 0: it does not */
	bool has_previous;
	struct pg_record previous;
	uint64_t done;            /* a bit for each action that has succeeded */
	struct pg_point received; /* the end of the WAL, including an incomplete record that a restart drops */
	struct pg_answer donor;
	int64_t best_donor_rank;
	struct pg_set donors; /* that were tried; once it is full, only a better one is */
	uint32_t used_timeline;
	unsigned timeline_probes;
	bool must_restart, has_timeline, has_won, may_be_writable, has_served, must_set_standbys;
	bool must_renew;    /* a fetch has failed under a program that an upgrade has replaced */
	bool is_stored;     /* `record` is */
	int64_t restart_ms; /* the primary is to be started then; 0: it is not */
	enum pg_enforcement enforcement;
	enum pg_checkpoint checkpoint;
	int64_t checkpoint_ms; /* PG_POLL_CHECKPOINT is due then */
	int64_t seal_ms;       /* PG_SEAL may be repeated then */
	bool has_waiver;    /* the service itself has cleared the loaded synchronous_standby_names */
	int64_t block_ms;   /* if an operator has, commits are not blocked again before then */
};

/* Begin with `options`, which may change at any time, and zero the rest. */
struct pg_machine {
	struct pg_options options;

	/* Read only. All but the first are for the states with the lease. */
	enum pg_state state;
	uint64_t token;
	struct pg_record record;
	struct pg_sync sync;
	struct pg_holder holder;
	struct pg_reason failure; /* why it has entered STOPPING; empty if it was asked to */

	/* Private. */
	enum pg_action action; /* the last one other than PG_WAIT */
	int64_t now_ms, entered_ms, acted_ms, retry_ms, record_ms;
	uint64_t lease_token, detached_token;
	int64_t lease_ms; /* when that token was first seen */
	int64_t streamed_ms; /* when it was last seen streaming from a running holder; 0 if never */
	bool has_no_targets;
	bool starts_detached; /* PG_DETACH has prepared the next start */
	bool is_unreachable; /* `access_error` was set when it last streamed; without a primary, no copy reports that */
	struct pg_point end; /* of the WAL, at the last step */
	uint64_t replayed, startup_position;
	int64_t progress_ms;    /* when any of these changed */
	struct pg_reason error; /* of the last action of a standby that has failed */
	struct pg_follower follower;
	struct pg_tenure tenure;
};

struct pg_step pg_machine_step(struct pg_machine *m, const struct pg_facts *f);
/* Reports how the last action has ended, unless it was PG_WAIT. `error` is for PG_ERROR and PG_LATER. */
void pg_machine_finish(struct pg_machine *m, enum pg_outcome outcome, const char *error, int64_t now_ms);

const char *pg_state_name(enum pg_state state);
bool pg_machine_has_lease(const struct pg_machine *m);
/* Is there a recorded primary that the copy should follow now? */
bool pg_has_upstream(const struct pg_facts *f);
/* Could this copy, as the primary, stop waiting for its last standby? */
bool pg_can_fall_back(const struct pg_machine *m, const struct pg_facts *f);
/* Has the standby kept exiting for --start-timeout? Each attempt replays WAL, which looks like progress. */
bool pg_is_crash_looping(const struct pg_machine *m);

/* ---- readiness.c: as of the last step, without the lease ---- */

struct pg_readiness {
	bool is_ready;         /* the copy can take over */
	bool is_joining;       /* it cannot yet, but only starts or catches up */
	bool is_stalled;       /* it receives nothing from its primary */
	bool is_opened;        /* by hand, and it is not quarantined */
	enum pg_defect defect; /* a rebuild would repair it */
	struct pg_reason reason;
};

struct pg_readiness pg_machine_assess(const struct pg_machine *m, const struct pg_facts *f);
/* Does the fact `has_left` end? */
bool pg_has_rejoined(const struct pg_machine *m, const struct pg_facts *f);

#endif
