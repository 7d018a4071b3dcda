/* SPDX-License-Identifier: Apache-2.0 */
/* job.h: decides whether an invocation of `p2posctl once` runs its command.
 *
 * The last runs of the job NAME are the stored value of the lease job.NAME, one line each, newest first:
 *
 *   KEY STARTED_MS STATE DURATION_MS EXIT_CODE FAILURES NODE [r] [d] [b] [zMINUTES] [lMS] [cHASH] [hTEXT] [fBASE64]
 *       [sMS] [gMS] [pMS] [wMS] [o] [xMS]
 *
 * Each optional field begins with a letter: `will_retry`, `is_dismissed`, `is_assumed`, `zone_min`, `late_ms`, and on
 * the first line `command`, the two parts of the history, the members of `schedule` and `forgotten_ms`. Earlier
 * releases know only some of them, and drop the others when they write. A forgotten job without a later run has one
 * line with the key "forgotten", which they take for a successful run.
 *
 * The history remembers every key in constant space. A key that is not listed has certainly not run if it is higher
 * than every key so far, or is missing from a Bloom filter of the evicted keys. Any other key is refused. So keys that
 * ascend have no limit. Of other new keys, about 1 in 100 is refused after 100 keys, and 1 in 8 after 200. */
#ifndef P2POS_SERVICE_JOB_H
#define P2POS_SERVICE_JOB_H

#include "proto/lease/value_wire.h"

#define JOB_RUNS_MAX     8 /* fewer if their lines are unusually long */
#define JOB_RETRIES_MAX  100
#define JOB_KEY_SIZE     17 /* a hash of --key in hex, or "-" for --within */
#define JOB_RANK_SIZE    33 /* the start of --key, by which keys are ordered: first by length, then by bytes */
#define JOB_COMMAND_SIZE 9  /* a hash of the command line, in hex */
#define JOB_FILTER_BYTES 120
/* So long after a restore, a job without recorded runs counts as new. A monthly job has been invoked by then. */
#define JOB_UNSEEN_MS (INT64_C(35) * 24 * 3600 * 1000)

enum job_state {
	JOB_STARTED, /* if the lease is free, its runner has died */
	JOB_ENDED,
	JOB_UNKNOWN, /* its runner died, and it is repeated only on request */
};

struct job_run {
	char key[JOB_KEY_SIZE];
	int64_t started_ms; /* of its first attempt, on the wall clock */
	int64_t late_ms;    /* by so much, that start followed the invocation from which its window counts; often 0 */
	enum job_state state;
	int64_t duration_ms; /* of its last attempt */
	int exit_code, failures;
	struct peer_id node;
	bool will_retry;
	bool is_dismissed; /* an operator has accepted its failure */
	bool is_assumed;   /* see job_assume_run() */
	bool has_zone;
	int zone_min; /* how far the local time of its first attempt was ahead of UTC */
};

/* See job_schedule.h. All zeros if the newest run has a key. */
struct job_schedule {
	int64_t started_ms;      /* of the newest run without --rerun */
	int64_t gap_ms;          /* the longest gap between two such starts that ended in the week of `started_ms` */
	int64_t previous_gap_ms; /* the same for the last earlier week that had a run */
	int64_t within_ms;       /* of the newest run */
	bool is_dismissed;       /* an operator has accepted that the next run is overdue */
};

struct job_runs {
	size_t count;
	struct job_run at[JOB_RUNS_MAX];
	char command[JOB_COMMAND_SIZE]; /* of the newest run; empty if it is unknown */
	char highest[JOB_RANK_SIZE];    /* empty if there is no history */
	uint8_t filter[JOB_FILTER_BYTES];
	struct job_schedule schedule;
	int64_t forgotten_ms;        /* when --forget last deleted the runs; 0: never */
	struct peer_id forgotten_by; /* known only while there is no later run */
};

struct job_invocation {
	char key[JOB_KEY_SIZE], rank[JOB_RANK_SIZE], command[JOB_COMMAND_SIZE];
	struct peer_id node;
	int64_t invoked_ms, within_ms;
	int64_t barred_ms; /* when it last saw that its server could not compete for the lease; 0: never */
	int zone_min;
	int retries;
	bool is_at_least_once;
	bool is_rerun; /* it replaces its run, whatever the outcome */
	/* An attempt that this invocation may have recorded, but whose command it has not started; otherwise zeros. */
	struct job_run unused_start;
};

/* What a waiting invocation remembers of its last read of the runs. It begins as all zeros. */
struct job_watch {
	bool was_new; /* its key had certainly not run */
	bool has_read;
	int64_t forgotten_ms;  /* as of the first read */
	struct job_run first;  /* its run at the first read; zeros if there was none */
	struct job_run anchor; /* the newest successful run; its key is empty if there was none */
};

enum job_verdict {
	JOB_RUN,
	JOB_SUCCEEDED,
	JOB_FAILED,
	JOB_OUTCOME_UNKNOWN,
};

/* Sets `key` and `rank`. NULL gives the key of --within. */
void job_set_key(struct job_invocation *i, const char *text);

void job_set_command(struct job_invocation *i, char *const *argv, size_t count);

/* Empty text has no runs. Returns false if the text is something else. */
bool job_runs_parse(struct bytes text, struct job_runs *ret);
/* The text always fits into a stored value. */
void job_runs_print(struct buf *out, const struct job_runs *runs);

/* The run that the invocation belongs to; NULL if it needs a new one. */
struct job_run *job_find_run(struct job_runs *runs, const struct job_invocation *i, int64_t now_ms);
/* Whether the invocation belongs to its run only because both came at the same local time, in different time zones. */
bool job_is_in_other_zone(const struct job_run *run, const struct job_invocation *i);
/* Whether the invocation came just before the window of its run closed. It is then probably the next scheduled one,
 * because those of the other servers come at the start of the window. */
bool job_is_at_window_end(const struct job_run *run, const struct job_invocation *i);
/* Whether the server that ran `run` invokes the job again. Its schedule may be shorter than the window. */
bool job_is_repeated_by_runner(const struct job_run *run, const struct job_invocation *i);
/* Call it after every read of the runs. Returns true if a run of the invocation's key may have been evicted. The
 * invocation must then end without running the command. */
bool job_may_be_evicted(struct job_watch *w, const struct job_runs *runs, const struct job_invocation *i);
/* Call it after every read, before job_join_rerun(). Returns true if --forget may have deleted the invocation's run
 * while it waited. It must then end likewise. */
bool job_may_be_deleted(
	struct job_watch *w, const struct job_runs *runs, const struct job_invocation *i, int64_t now_ms);
/* Call it after every read too. An invocation with `is_rerun` loses that flag when another one has run the job since
 * its first read, so that several servers can be asked at once. `run` may be NULL. */
void job_join_rerun(struct job_watch *w, const struct job_run *run, struct job_invocation *i);
/* Whether another key had started after `run` when the invocation came. Going back to an old release looks like that.
 */
bool job_is_superseded(const struct job_runs *runs, const struct job_run *run, const struct job_invocation *i);
/* For an invocation without a run: whether a later key has started while its server could not compete. */
bool job_is_overtaken(const struct job_runs *runs, const struct job_invocation *i);
/* For an invocation without a run: whether it and the newest run would be one run if both had the other's --within.
 * Servers with different options for one job would otherwise both run it. */
bool job_has_other_window(const struct job_runs *runs, const struct job_invocation *i);
/* Whether `run` is known to have had another command line. Two jobs may then have the same name. */
bool job_has_other_command(const struct job_runs *runs, const struct job_run *run, const struct job_invocation *i);
/* Whether the invocation's run may be one that the voters forgot when they were restored at `restored_ms` (0: never).
 * That ends when a run since then has a result or has been dismissed, and with --within after one window. */
bool job_may_be_forgotten(const struct job_runs *runs, const struct job_invocation *i, int64_t restored_ms);
/* `run` may be NULL. Only the holder of the lease can tell that a started run has died. */
enum job_verdict job_decide(const struct job_run *run, const struct job_invocation *i);
/* The functions that change the runs are for the holder of the lease.
 *
 * Records an attempt of `run`, or of a new run if that is NULL. Returns the run, which may have moved. */
struct job_run *job_start(struct job_runs *runs, struct job_run *run, const struct job_invocation *i, int64_t now_ms);
/* Like job_start(), for a run that may be forgotten. Its outcome is unknown. */
struct job_run *job_assume_run(
	struct job_runs *runs, struct job_run *run, const struct job_invocation *i, int64_t now_ms);
void job_end(struct job_run *run, int exit_code, int64_t duration_ms);
/* For an attempt whose program could not start. That is a failure for monitoring, but a corrected invocation still
 * runs. */
void job_end_unstarted(struct job_run *run, int exit_code);
/* Records such an attempt for an invocation that was refused, unless `run` has had a real one. */
void job_refuse(
	struct job_runs *runs, struct job_run *run, const struct job_invocation *i, int exit_code, int64_t now_ms);
/* Marks every started run as JOB_UNKNOWN. */
void job_abandon(struct job_runs *runs);
/* Accepts every failure and unknown outcome, and a run that is overdue by now. The runs stay recorded. */
void job_dismiss(struct job_runs *runs, int64_t now_ms);

bool job_is_same_attempt(const struct job_run *a, const struct job_run *b);
/* A later run does not make up for a key whose outcome is unknown. Such a run stays a problem, and is evicted last. */
bool job_is_unresolved(const struct job_run *run);
/* Nor does it for a key that has failed, which is a problem for as long as it is among the runs. */
bool job_is_open_key(const struct job_run *run);

/* For monitoring. A time is 0 if there is no such run. */
struct job_summary {
	int64_t succeeded_ms; /* the end of the last successful run; too early if that run was retried */
	/* The start of the last failed run, so that an outdated copy never dates its failure after its success.
	 * While a run is unresolved, it is later than `succeeded_ms`. */
	int64_t failed_ms;
	int64_t longest_gap_ms; /* between two starts; 0 with fewer than three runs, or with keys */
};
/* A started run counts as failed unless its node is `holder`, the holder of the job's lease (PEER_ID_NONE: it is free).
 * If the caller cannot know the holder, it passes NULL, and started runs do not count. */
struct job_summary job_summarize(const struct job_runs *runs, const struct peer_id *holder);

#endif
