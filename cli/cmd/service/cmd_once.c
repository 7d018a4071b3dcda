/* SPDX-License-Identifier: Apache-2.0 */
/* once: runs a job on one node, however many nodes invoke it.
 *
 * Each invocation follows the stored value while it waits for the job's lease, and ends when its run has a result. If
 * it gets the lease first, it starts the run, or finds it abandoned.
 * proto/service/job/job.h has the decisions, and cmd_once_list.c the listing. */
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "cli/cmd.h"
#include "cli/cmd/service/job_output.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/supervisor/lease/lease_run.h"
#include "cli/process/process.h"
#include "cli/supervisor/resource/program.h"
#include "cli/ui/out.h"
#include "proto/base/number.h"
#include "proto/service/job/job.h"
#include "proto/view/lease.h"
#include "proto/view/peer.h"

#define OPTIONS_HINT  "see the options: p2posctl once --help"
#define LIST_HINT     "list the jobs: p2posctl once --list"
#define FAULTS_MAX    10    /* failed calls before the command starts; the next one ends the invocation */
#define PAUSE_MS      200   /* after each of them */
#define YIELD_MS      10000 /* a server that lacks the program lets the others go first */
#define SKEW_MS       1000  /* between the clocks of two servers */
#define RESTART_MS    60000 /* the daemon gets this long to come back between two attempts */
#define REFUSAL_MS    60000 /* to record a refusal; a drained server would wait for ever */
#define WITHIN_MS_MAX (INT64_C(3650) * 24 * 3600 * 1000)

#define EXIT_NOT_EXECUTABLE 126
#define EXIT_NOT_FOUND      127

struct once {
	struct cli *c;
	struct cli store; /* a second connection; open only while in use, because it counts as a control client */
	const char *name;
	char lease[LEASE_NAME_SIZE];
	struct job_invocation invocation;
	enum job_output output;
	bool lacks_program;
	int refusal; /* the exit code of a refusal that is being recorded, or 0 */

	uint64_t token;
	struct job_runs runs;
	struct job_watch watch;
	struct job_run *run; /* in `runs`: the one that this process attempts */
	int64_t began_ms;    /* that attempt, on the monotonic clock */
	int faults_left;
	bool must_retry, has_noted_run;
};

static int64_t wall_ms(void)
{
	return wall_to_ms(cli_now());
}

/* ---- the stored value ---- */

/* A lost quorum or a restart of the daemon must not drop the job, so the invocation waits for the lease again. */
static int call_store(struct once *o, const char *method, json_t *take_params, json_t **ret)
{
	char reason[32];
	int code;

	if (o->faults_left == 0)
		return rpc_call(&o->store, method, take_params, 0, ret);
	code = rpc_try(&o->store, method, take_params, 0, ret, reason);
	o->must_retry = code != 0;
	o->faults_left -= o->must_retry;
	return code;
}

/* Sets `ret_ms` to 0 unless all voters were once restored from backups. */
static int read_restore_time(struct once *o, int64_t *ret_ms)
{
	json_t *r = NULL;
	int code = call_store(o, "lease.value", json_pack("{s:s}", "lease", LEASE_VALUE_RESTORED), &r);
	struct view_lease_value stored = {0};
	struct view_error error;

	if (!code && view_decode_lease_value(r, &stored, &error))
		code = reply_fail(o->c, "lease.value", &error);
	*ret_ms = (int64_t)stored.token;
	json_decref(r);
	return code;
}

static int read_runs(struct once *o)
{
	json_t *r;
	int code = call_store(o, "lease.value", json_pack("{s:s}", "lease", o->lease), &r);
	struct view_lease_value stored;
	struct view_error error;

	if (code)
		return code;
	if (view_decode_lease_value(r, &stored, &error)) /* it must not read as "never run" */
		code = reply_fail(o->c, "lease.value", &error);
	else if (!job_runs_parse(bytes_str(stored.value ? stored.value : ""), &o->runs))
		code = out_fail(o->c, CLI_DATAERR, OPTIONS_HINT,
			"the value of lease '%s' is not a list of runs; use another name, or --forget", o->lease);
	json_decref(r);
	return code;
}

static int store_runs(struct once *o)
{
	struct buf text = BUF_INIT;
	json_t *r = NULL;
	int code;

	job_runs_print(&text, &o->runs);
	code = call_store(o, "lease.store",
		json_pack("{s:s, s:s, s:I}", "lease", o->lease, "value", buf_cstr(&text), "token",
			(json_int_t)o->token),
		&r);
	json_decref(r);
	buf_deinit(&text);
	rpc_close(&o->store);
	return code;
}

/* ---- the lease ---- */

/* Under cron, the message is easily lost, and a pipe hides the exit code. So the verdict must show the refusal. */
static void on_refused(void *arg, int code)
{
	struct once *o = arg;

	o->must_retry = !o->refusal && !isatty(STDERR_FILENO);
	o->refusal = code;
}

static void on_barred(void *arg)
{
	struct once *o = arg;

	o->invocation.barred_ms = wall_ms();
}

/* Every server refuses it. If one ran the job, the empty output of the others could replace its result. */
static int refuse_output(const struct once *o)
{
	return out_fail(o->c, CLI_CANTCREAT, "put the pipe or the redirection inside the job: sh -c 'COMMAND > FILE'",
		"job '%s' was not run here, because its output would be empty on the servers that skip it; "
		"a log needs '2>&1' or '>>'",
		o->name);
}

/* Success prints nothing, so that cron sends no mail. */
static int report_outcome(struct once *o, enum job_verdict verdict, const struct job_run *run)
{
	char node[OUT_WHO_SIZE], hint[200];

	if (o->refusal)
		return o->refusal;
	(void)once_describe_node(&o->store, &run->node, node);
	(void)snprintf(hint, sizeof(hint), "to run it again: --rerun; to accept the outcome: p2posctl once %s --dismiss",
		o->name);
	if (verdict == JOB_OUTCOME_UNKNOWN && run->is_assumed)
		return out_fail(o->c, CLI_FAILED, run->is_dismissed ? "to run the command anyway: --rerun" : hint,
			"job '%s': outcome unknown; the voters were restored, and it may have run after their backups",
			o->name);
	if (verdict == JOB_OUTCOME_UNKNOWN)
		return out_fail(o->c, CLI_FAILED, run->is_dismissed ? "to run the command anyway: --rerun" : hint,
			"job '%s': outcome unknown; it started on %s, which recorded no result", o->name, node);
	if (verdict == JOB_FAILED)
		return out_fail(o->c, run->exit_code, "to run it again: --rerun", "job '%s' failed on %s with exit code %d", o->name, node,
			run->exit_code);
	if (job_has_other_command(&o->runs, run, &o->invocation))
		return out_fail(o->c, CLI_FAILED, "give a job the same command line on all servers, and its own name",
			"the command was not run: job '%s' has already run on %s with another command line", o->name,
			node);
	if (job_is_superseded(&o->runs, run, &o->invocation))
		return out_fail(o->c, CLI_FAILED, "to run it again: --rerun",
			"job '%s' was skipped, because key '%s' has run on %s before the last key", o->name,
			cli_value(o->c, "key"), node);
	if (job_is_at_window_end(run, &o->invocation) && !job_is_in_other_zone(run, &o->invocation))
		return out_fail(o->c, CLI_FAILED, OPTIONS_HINT,
			"job '%s' was skipped, because it started on %s just under %s earlier; "
			"set --within to half of the job's interval",
			o->name, node, cli_value(o->c, "within"));
	if (job_is_in_other_zone(run, &o->invocation))
		out_note(o->c,
			"warning: job '%s' was skipped, because it started on %s at the same local time; "
			"give all servers the same time zone",
			o->name, node);
	else if (job_is_repeated_by_runner(run, &o->invocation))
		out_note(o->c,
			"warning: job '%s' was skipped, because this server has run it less than %s ago; "
			"set --within to at most half of the job's interval",
			o->name, cli_value(o->c, "within"));
	else if (o->c->tty || o->output == JOB_OUTPUT_LOG)
		out_note(o->c, "job '%s' has already run on %s", o->name, node);
	return CLI_OK;
}

/* Sets o->run from o->runs. Returns 0, or the exit code of an error that has been printed. */
static int find_run(struct once *o)
{
	const bool may_be_deleted = job_may_be_deleted(&o->watch, &o->runs, &o->invocation, wall_ms());

	o->run = job_find_run(&o->runs, &o->invocation, wall_ms());
	job_join_rerun(&o->watch, o->run, &o->invocation);
	if (!o->run && may_be_deleted)
		return out_fail(o->c, CLI_FAILED, "to run the command anyway: --rerun",
			"job '%s': outcome unknown; the command was not run, because the job was forgotten while this "
			"invocation waited",
			o->name);
	if (!o->run && job_has_other_window(&o->runs, &o->invocation))
		return out_fail(o->c, CLI_FAILED, "to run the command anyway: --rerun",
			"job '%s' was skipped, because it has just run with %s; give all servers the same options",
			o->name, o->runs.schedule.within_ms ? "another --within" : "--key");
	if (!o->run && job_is_overtaken(&o->runs, &o->invocation))
		return out_fail(o->c, CLI_FAILED, "to run the command anyway: --rerun",
			"job '%s' was skipped, because a later key than '%s' has started while this server could not "
			"run it",
			o->name, cli_value(o->c, "key"));
	if (!job_may_be_evicted(&o->watch, &o->runs, &o->invocation))
		return 0;
	return out_fail(o->c, CLI_FAILED, "to run the command anyway: --rerun",
		"job '%s': outcome unknown; the command was not run, because key '%s' has probably run before. "
		"Only a key that sorts after all earlier ones is certain to be new",
		o->name, cli_value(o->c, "key"));
}

static bool only_edits_runs(const struct cli *c)
{
	return cli_given(c, "forget") || cli_given(c, "dismiss");
}

/* Only the holder of the lease can change the runs. */
static void note_open_run(struct once *o)
{
	char node[OUT_WHO_SIZE];

	if (o->has_noted_run || o->runs.count == 0 || o->runs.at[0].state != JOB_STARTED)
		return;
	o->has_noted_run = true;
	out_note(o->c, "job '%s' has started on %s; waiting until it no longer runs", o->name,
		once_describe_node(&o->store, &o->runs.at[0].node, node));
}

static int on_value(void *arg, const char *value)
{
	struct once *o = arg;
	enum job_verdict verdict;
	int code;

	if (!job_runs_parse(bytes_str(value), &o->runs))
		return LEASE_RUN_GO_ON;
	if (only_edits_runs(o->c)) {
		note_open_run(o);
		return LEASE_RUN_GO_ON;
	}
	code = find_run(o);
	if (code)
		return code;
	verdict = job_decide(o->run, &o->invocation);
	if (verdict == JOB_RUN || o->run->state == JOB_STARTED)
		return LEASE_RUN_GO_ON;
	return report_outcome(o, verdict, o->run);
}

/* A later date is a wrong clock. */
static bool has_ended_meanwhile(const struct once *o, const struct job_run *run)
{
	const int64_t ended_ms = run->started_ms + run->duration_ms;

	return ended_ms > o->invocation.invoked_ms && ended_ms <= wall_ms() + SKEW_MS;
}

/* Other servers may still wait for the result of such a run. */
static bool has_run_meanwhile(const struct once *o, const struct job_runs *runs)
{
	for (size_t i = 0; i < runs->count; i++)
		if (has_ended_meanwhile(o, &runs->at[i]))
			return true;
	return false;
}

/* It also replaces a value that is not a list of runs. A script may repeat it. */
static int forget_runs(struct once *o)
{
	json_t *r = reply_try(&o->store, "lease.value", json_pack("{s:s}", "lease", o->lease));
	struct view_lease_value stored;
	struct view_error error;
	struct job_runs runs;
	const bool is_known = r && view_decode_lease_value(r, &stored, &error) == 0 &&
			      job_runs_parse(bytes_str(stored.value ? stored.value : ""), &runs);

	json_decref(r);
	if (is_known && runs.count == 0) {
		out_note(o->c, "warning: job '%s' has no recorded runs", o->name);
		return CLI_OK;
	}
	if (is_known && has_run_meanwhile(o, &runs))
		return out_fail(o->c, CLI_TEMPFAIL, NULL,
			"job '%s' was running, and is not forgotten; try again when no server invokes it", o->name);
	o->runs = (struct job_runs){.forgotten_ms = wall_ms(), .forgotten_by = o->invocation.node};
	return store_runs(o);
}

static int dismiss_runs(struct once *o)
{
	if (o->runs.count == 0)
		return out_fail(o->c, CLI_FAILED, LIST_HINT, "job '%s' has no recorded runs", o->name);
	for (const struct job_run *r = o->runs.at; r < o->runs.at + o->runs.count; r++)
		if (r->state == JOB_ENDED && r->exit_code != 0 && has_ended_meanwhile(o, r))
			return out_fail(o->c, CLI_TEMPFAIL, LIST_HINT,
				"nothing was dismissed, because job '%s' has failed while this command waited",
				o->name);
	job_dismiss(&o->runs, wall_ms());
	return store_runs(o);
}

static int on_granted(void *arg, uint64_t token)
{
	struct once *o = arg;
	enum job_verdict verdict;
	int64_t restored_ms;
	int code;

	o->token = token;
	if (cli_given(o->c, "forget"))
		return forget_runs(o);
	code = read_runs(o);
	if (!code && cli_given(o->c, "dismiss"))
		return dismiss_runs(o);
	if (!code)
		code = find_run(o);
	if (code)
		return code;
	verdict = job_decide(o->run, &o->invocation);
	if (verdict == JOB_OUTCOME_UNKNOWN && o->run->state == JOB_STARTED) {
		job_abandon(&o->runs);
		(void)store_runs(o); /* for monitoring; the next invocation comes to the same verdict without it */
		o->must_retry = false;
	}
	if (verdict != JOB_RUN)
		return report_outcome(o, verdict, o->run);
	if (o->refusal) {
		job_refuse(&o->runs, o->run, &o->invocation, o->refusal, wall_ms());
		(void)store_runs(o); /* it prints its error, or asks for another try */
		return o->refusal;
	}
	code = read_restore_time(o, &restored_ms);
	if (code)
		return code;
	if (job_may_be_forgotten(&o->runs, &o->invocation, restored_ms)) {
		o->run = job_assume_run(&o->runs, o->run, &o->invocation, wall_ms());
		code = store_runs(o);
		return code ? code : report_outcome(o, JOB_OUTCOME_UNKNOWN, o->run);
	}
	o->run = job_start(&o->runs, o->run, &o->invocation, wall_ms());
	o->invocation.unused_start = *o->run;
	o->began_ms = cli_clock_ms(); /* before the write, so that the start and the duration add up to the end */
	code = store_runs(o);
	return code ? code : LEASE_RUN_GO_ON;
}

/* A result that is not stored makes the outcome unknown, so the write is repeated while p2posd restarts. */
static int on_ended(void *arg, int code, bool was_interrupted, bool is_last_call)
{
	struct once *o = arg;
	const bool has_not_started =
		o->lacks_program && (code == EXIT_NOT_EXECUTABLE || code == EXIT_NOT_FOUND);

	o->invocation.unused_start = (struct job_run){0};
	o->invocation.is_rerun = false;
	if (was_interrupted) /* a command may exit with 0 on SIGTERM */
		return out_fail(o->c, code ? code : CLI_TEMPFAIL, LIST_HINT, "job '%s' was interrupted", o->name);
	if (o->run->state == JOB_STARTED && has_not_started)
		job_end_unstarted(o->run, code);
	else if (o->run->state == JOB_STARTED)
		job_end(o->run, code, cli_clock_ms() - o->began_ms);
	o->run->will_retry = !has_not_started && job_decide(o->run, &o->invocation) == JOB_RUN;
	o->faults_left += o->faults_left == 0; /* a failure is not printed, and ends nothing */
	if (store_runs(o) == 0) {
		o->must_retry = o->run->will_retry;
		return code;
	}
	o->must_retry = false;
	if (!is_last_call)
		return LEASE_RUN_GO_ON;
	out_note(o->c, "warning: the result of job '%s' was not recorded, so its outcome counts as unknown", o->name);
	return code;
}

/* The lease is given back between two attempts, so that a retry can go to another node. */
static int run_attempts(struct once *o, struct lease_run_opts *opts)
{
	int64_t timeout_ms = o->c->timeout_ms;
	sigset_t mask;
	int code;

	(void)sigprocmask(SIG_BLOCK, NULL, &mask);
	for (;;) {
		o->must_retry = false;
		if (o->refusal) /* only the lease is needed */
			opts->first_argument = o->c->argc;
		if (o->refusal && !o->c->has_timeout)
			o->c->timeout_ms = REFUSAL_MS;
		code = lease_run(o->c, opts);
		if (!o->must_retry)
			return o->refusal ? o->refusal : code;
		(void)sigprocmask(SIG_SETMASK, &mask, NULL);
		rpc_close(o->c);
		rpc_close(&o->store);
		cli_pause_ms(PAUSE_MS);
		o->c->timeout_ms = timeout_ms;
		o->c->wait_ms = RESTART_MS;
	}
}

/* ---- options ---- */

static int parse_retries(struct cli *c, int *ret)
{
	const char *text = cli_value(c, "retries");
	uint64_t n = 0;

	if (text && !number_parse(bytes_str(text), JOB_RETRIES_MAX, &n))
		return out_fail(c, CLI_USAGE, OPTIONS_HINT, "--retries must be a number from 0 to %d", JOB_RETRIES_MAX);
	*ret = (int)n;
	return 0;
}

static int parse_invocation(struct cli *c, struct job_invocation *ret)
{
	const char *within = cli_value(c, "within"), *key = cli_value(c, "key");
	const time_t now = (time_t)cli_now().sec;
	struct tm local = {0};

	(void)localtime_r(&now, &local);
	*ret = (struct job_invocation){.invoked_ms = wall_ms(),
		.zone_min = (int)(local.tm_gmtoff / 60),
		.is_at_least_once = cli_given(c, "at-least-once"),
		.is_rerun = cli_given(c, "rerun")};
	job_set_key(ret, key);
	if (only_edits_runs(c) && (c->argc > 1 || key || within || cli_given(c, "forget") == cli_given(c, "dismiss")))
		return out_fail(c, CLI_USAGE, OPTIONS_HINT, "--forget and --dismiss take only the name of the job");
	if (only_edits_runs(c))
		return 0;
	if (ret->is_at_least_once && cli_given(c, "at-most-once"))
		return out_fail(c, CLI_USAGE, OPTIONS_HINT, "give either --at-least-once or --at-most-once");
	if (c->argc < 2)
		return out_fail(c, CLI_USAGE, OPTIONS_HINT, "the command is missing; put it after --");
	job_set_command(ret, c->argv + 1, (size_t)c->argc - 1);
	if (!within == !key)
		return out_fail(c, CLI_USAGE, OPTIONS_HINT, "give either --within or --key, to say what counts as one run");
	if (key && !*key)
		return out_fail(c, CLI_USAGE, OPTIONS_HINT, "--key is empty, so the job would never run again");
	if (within &&
		within[strspn(within, "0123456789.")] == '\0') /* seconds, where hours were meant, repeat the job */
		return out_fail(c, CLI_USAGE, OPTIONS_HINT, "--within must be a duration with a unit, such as 1h");
	if (within && (cli_duration_ms(within, &ret->within_ms) || ret->within_ms < 1000 || ret->within_ms > WITHIN_MS_MAX))
		return out_fail(c, CLI_USAGE, OPTIONS_HINT, "--within must be a duration from 1s to 3650d, such as 1h");
	return parse_retries(c, &ret->retries);
}

/* The other servers go first. If none of them runs the job, it fails here, and is reported like any other failure.
 * A rerun ends at once, because its failure would replace the outcome of a run that has happened. */
static int yield_without_program(struct once *o, const char *program)
{
	const struct program_scope here = {.path = process_get_path(), .dir = "/proc/self/cwd"};
	char missing[RESOURCE_TEXT_SIZE];

	o->lacks_program = !process_finds_program(program) ||
			   program_find_missing((const char *[]){program, NULL}, &here, missing);
	if (!o->lacks_program)
		return 0;
	if (o->invocation.is_rerun)
		return out_fail(o->c, EXIT_NOT_FOUND, NULL, "%s cannot be started here, so job '%s' was not run again",
			program, o->name);
	out_note(o->c, "warning: %s cannot be started here; leaving job '%s' to the other servers for %d s", program,
		o->name, YIELD_MS / 1000);
	cli_pause_ms(YIELD_MS);
	return 0;
}

static int read_own_id(struct once *o)
{
	const char *id;
	json_t *r;
	int code = rpc_call_when_accepted(&o->store, "node.id", NULL, rpc_get_deadline_ms(o->c, -1), &r);

	if (code)
		return code;
	id = view_read_identity(r).peer_id;
	if (!id || peer_id_parse(bytes_str(id), &o->invocation.node) != 0)
		code = out_fail(o->c, CLI_PROTOCOL, NULL, "p2posd did not report its peer id");
	json_decref(r);
	rpc_close(&o->store);
	return code;
}

int cmd_once(struct cli *c)
{
	struct once o = {.c = c, .store = *c, .faults_left = c->has_timeout ? 0 : FAULTS_MAX};
	struct lease_run_opts opts = {.lease = o.lease,
		.first_argument = 1,
		.arg = &o,
		.on_value = on_value,
		.on_barred = on_barred,
		.on_refused = on_refused,
		.on_granted = on_granted,
		.on_ended = on_ended};
	int code;

	if (cli_given(c, "list"))
		return c->argc <= 1 ? once_list(c) : out_fail(c, CLI_USAGE, OPTIONS_HINT, "--list takes no command");
	o.name = c->argc > 0 ? c->argv[0] : "";
	if (!lease_name_is_valid(bytes_str(o.name)) ||
		snprintf(o.lease, sizeof(o.lease), LEASE_JOB_PREFIX "%s", o.name) >= (int)sizeof(o.lease))
		return out_fail(c, CLI_USAGE, OPTIONS_HINT, "a job name must be 1 to 60 characters from A-Z a-z 0-9 . _ -");
	o.store.timeout_ms = 0; /* --timeout limits the wait for the lease */
	code = parse_invocation(c, &o.invocation);
	if (!code)
		code = lease_run_parse_options(c, &opts);
	/* The lease is not renewed for long while this process waits for the stored value. */
	if (!code && lease_term_is_short(opts.term_ms))
		code = out_fail(c, CLI_USAGE, OPTIONS_HINT, "--term must be at least 5s for a job");
	o.output = only_edits_runs(c) ? JOB_OUTPUT_OTHER : job_output_classify(o.invocation.invoked_ms);
	if (!code && o.output == JOB_OUTPUT_PRODUCT)
		on_refused(&o, refuse_output(&o));
	if (o.refusal && !o.must_retry)
		return o.refusal;
	if (!code && !only_edits_runs(c))
		code = yield_without_program(&o, c->argv[1]);
	if (!code)
		code = read_own_id(&o);
	o.store.wait_ms = 0; /* from here on, the link to the lease waits for the daemon */
	if (!code)
		code = run_attempts(&o, &opts);
	rpc_close(&o.store);
	return code;
}
