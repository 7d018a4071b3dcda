/* SPDX-License-Identifier: Apache-2.0 */
/* job.h: decides whether an invocation of `p2posctl once` runs its command.
 *
 * The last runs of the job NAME are the stored value of the lease job.NAME, one line each, newest first:
 *
 *   KEY STARTED_MS STATE DURATION_MS EXIT_CODE FAILURES NODE [r]
 *
 * The "r" marks a failure that will be retried. Earlier releases ignore it. */
#ifndef P2POS_SERVICE_JOB_H
#define P2POS_SERVICE_JOB_H

#include "proto/lease/value_wire.h"

#define JOB_RUNS_MAX     8
#define JOB_RETRIES_MAX  100
#define JOB_KEY_SIZE     17 /* a hash of --key in hex, or "-" for --within */
#define JOB_PROMPT_MS    5000 /* a first read within this time shows the runs as they were at the invocation */

enum job_state {
	JOB_STARTED, /* if the lease is free, its runner has died */
	JOB_ENDED,
	JOB_UNKNOWN, /* its runner died, and it is not repeated */
};

struct job_run {
	char key[JOB_KEY_SIZE];
	int64_t started_ms; /* of its first attempt, on the wall clock */
	enum job_state state;
	int64_t duration_ms; /* of its last attempt */
	int exit_code, failures;
	struct peer_id node;
	bool will_retry;
};

struct job_runs {
	size_t count;
	struct job_run at[JOB_RUNS_MAX];
};

struct job_invocation {
	char key[JOB_KEY_SIZE];
	int64_t invoked_ms, within_ms;
	int retries;
	bool is_at_most_once;
};

/* What a waiting invocation remembers of its last read of the runs. It begins as all zeros. */
struct job_watch {
	bool has_read, has_seen_key;
	struct job_run newest; /* its key is empty if there were no runs */
};

enum job_verdict {
	JOB_RUN,
	JOB_SUCCEEDED,
	JOB_FAILED,
	JOB_OUTCOME_UNKNOWN,
};

/* The name of the job that has this lease; NULL for any other lease. */
const char *job_name_of(const char *lease);

/* NULL gives the key of --within. */
void job_make_key(const char *text, char ret[JOB_KEY_SIZE]);

/* Empty text has no runs. Returns false if the text is something else. */
bool job_runs_parse(struct bytes text, struct job_runs *ret);
/* The text always fits into a stored value. */
void job_runs_print(struct buf *out, const struct job_runs *runs);

/* The run that the invocation belongs to; NULL if it needs a new one. */
struct job_run *job_find_run(struct job_runs *runs, const struct job_invocation *i, int64_t now_ms);
/* Whether the invocation came just before the window of its run closed. It is then probably the next scheduled one,
 * because those of the other servers come at the start of the window. */
bool job_is_at_window_end(const struct job_run *run, const struct job_invocation *i);
/* Call it after every read of the runs. Returns true if a run of the invocation's key may have been evicted since the
 * invocation was made. The invocation must then end without running the command. */
bool job_may_have_missed_run(
	struct job_watch *w, const struct job_runs *runs, const struct job_invocation *i, int64_t now_ms);
/* `run` may be NULL. Only the holder of the lease can tell that a started run has died. */
enum job_verdict job_decide(const struct job_run *run, const struct job_invocation *i);
/* Records an attempt in `run`, or in a new run if that is NULL. Returns the run. */
struct job_run *job_start(struct job_runs *runs, struct job_run *run, const struct job_invocation *i,
	const struct peer_id *node, int64_t now_ms);
void job_end(struct job_run *run, int exit_code, int64_t duration_ms);

/* For monitoring. A time is 0 if there is no such run. */
struct job_summary {
	int64_t succeeded_ms; /* the end of the last successful run; too early if that run was retried */
	/* The start of the last failed run, so that an outdated copy never dates its failure after its success. */
	int64_t failed_ms;
	int64_t longest_gap_ms; /* between two starts; 0 with fewer than three runs, or with keys */
};
/* A started run counts as failed unless its node is `holder`, the holder of the job's lease (PEER_ID_NONE: it is free).
 * If the caller cannot know the holder, it passes NULL, and started runs do not count. */
struct job_summary job_summarize(const struct job_runs *runs, const struct peer_id *holder);

#endif
