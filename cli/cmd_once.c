/* SPDX-License-Identifier: Apache-2.0 */
/* once: runs a job on one node, however many nodes invoke it.
 *
 * Each invocation waits for the job's lease, and then finds the run in the stored value: finished, abandoned, or not
 * started yet. proto/service/job.h has the decisions, and cmd_once_list.c the listing. */
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "cli/cmd.h"
#include "cli/lease_run.h"
#include "cli/out.h"
#include "cli/rpc.h"
#include "proto/service/job.h"

#define OPTIONS_HINT  "see the options: p2posctl once --help"
#define LIST_HINT     "list the jobs: p2posctl once --list"
#define WITHIN_MS_MAX (INT64_C(3650) * 24 * 3600 * 1000)

struct once {
	struct cli *c;
	struct cli store; /* a second connection, for the stored value */
	const char *name;
	char lease[LEASE_NAME_SIZE];
	struct job_invocation invocation;
	struct peer_id self;

	uint64_t token;
	struct job_runs runs;
	struct job_run *run; /* in `runs`: the one that this process attempts */
	int64_t began_ms;    /* that attempt, on the monotonic clock */
	bool must_retry;
};

static int64_t wall_ms(void)
{
	wall_t now = cli_now();

	return now.sec * 1000 + now.nsec / 1000000;
}

/* ---- the stored value ---- */

static int read_runs(struct once *o)
{
	json_t *r;
	int code = rpc_call(&o->store, "lease.value", json_pack("{s:s}", "lease", o->lease), 0, &r);
	const char *text;

	if (code)
		return code;
	text = json_string_value(json_object_get(r, "value"));
	if (!job_runs_parse(bytes_str(text ? text : ""), &o->runs))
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
	code = rpc_call(&o->store, "lease.store",
		json_pack("{s:s, s:s*, s:I}", "lease", o->lease, "value", o->runs.count ? buf_cstr(&text) : NULL, "token",
			(json_int_t)o->token),
		0, &r);
	json_decref(r);
	buf_deinit(&text);
	return code;
}

/* ---- the lease ---- */

/* Success prints nothing, so that cron sends no mail. */
static int report_outcome(struct once *o, enum job_verdict verdict, const struct job_run *run)
{
	char node[OUT_WHO_SIZE];

	(void)once_describe_node(&o->store, &run->node, node);
	if (verdict == JOB_OUTCOME_UNKNOWN)
		return out_fail(o->c, CLI_FAILED, LIST_HINT,
			"job '%s': outcome unknown; it started on %s, which recorded no result", o->name, node);
	if (verdict == JOB_FAILED)
		return out_fail(o->c, run->exit_code, LIST_HINT, "job '%s' failed on %s with exit code %d", o->name, node,
			run->exit_code);
	if (o->c->tty)
		out_note(o->c, "job '%s' has already run on %s", o->name, node);
	return CLI_OK;
}

static int on_granted(void *arg, uint64_t token)
{
	struct once *o = arg;
	enum job_verdict verdict;
	int code;

	o->token = token;
	rpc_close(&o->store); /* the daemon may have restarted during the wait */
	if (cli_given(o->c, "forget"))
		return store_runs(o);
	code = read_runs(o);
	if (code)
		return code;
	o->run = job_find_run(&o->runs, &o->invocation, wall_ms());
	verdict = job_judge(o->run, &o->invocation);
	if (verdict == JOB_OUTCOME_UNKNOWN && o->run->state == JOB_STARTED) {
		o->run->state = JOB_UNKNOWN;
		(void)store_runs(o); /* for monitoring; the next invocation comes to the same verdict without it */
	}
	if (verdict != JOB_RUN)
		return report_outcome(o, verdict, o->run);
	o->run = job_start(&o->runs, o->run, &o->invocation, &o->self, wall_ms());
	code = store_runs(o);
	o->began_ms = cli_clock_ms();
	return code ? code : LEASE_RUN_GO_ON;
}

static int on_ended(void *arg, int code, bool was_interrupted)
{
	struct once *o = arg;

	/* Nothing is recorded, so another invocation takes over. A command may exit with 0 on SIGTERM. */
	if (was_interrupted)
		return code ? code : CLI_TEMPFAIL;
	job_end(o->run, code, cli_clock_ms() - o->began_ms);
	rpc_close(&o->store);
	if (store_runs(o) != 0)
		out_note(o->c, "warning: the result of job '%s' was not recorded, so it may run again", o->name);
	else
		o->must_retry = job_judge(o->run, &o->invocation) == JOB_RUN;
	return code;
}

/* The lease is given back between two attempts, so that a retry can go to another node. */
static int run_attempts(struct once *o, const struct lease_run_opts *opts)
{
	int64_t timeout_ms = o->c->timeout_ms;
	sigset_t mask;
	int code;

	(void)sigprocmask(SIG_BLOCK, NULL, &mask);
	for (;;) {
		o->must_retry = false;
		code = lease_run(o->c, opts);
		if (!o->must_retry)
			return code;
		(void)sigprocmask(SIG_SETMASK, &mask, NULL);
		rpc_close(o->c);
		o->c->timeout_ms = timeout_ms;
	}
}

/* ---- options ---- */

static int parse_retries(struct cli *c, int *ret)
{
	const char *text = cli_value(c, "retries");
	size_t digits = text ? strspn(text, "0123456789") : 0;

	for (size_t i = 0; i < digits && *ret <= JOB_RETRIES_MAX; i++)
		*ret = *ret * 10 + (text[i] - '0');
	if (text && (digits == 0 || text[digits] || *ret > JOB_RETRIES_MAX))
		return out_fail(c, CLI_USAGE, OPTIONS_HINT, "--retries must be a number from 0 to %d", JOB_RETRIES_MAX);
	return 0;
}

static int parse_invocation(struct cli *c, struct job_invocation *ret)
{
	const char *within = cli_value(c, "within"), *key = cli_value(c, "key");

	*ret = (struct job_invocation){.invoked_ms = wall_ms(), .is_at_most_once = cli_given(c, "at-most-once")};
	job_make_key(key, ret->key);
	if (cli_given(c, "forget"))
		return c->argc == 1 ? 0 : out_fail(c, CLI_USAGE, OPTIONS_HINT, "--forget takes no command");
	if (c->argc < 2)
		return out_fail(c, CLI_USAGE, OPTIONS_HINT, "the command is missing; put it after --");
	if (!within == !key)
		return out_fail(c, CLI_USAGE, OPTIONS_HINT, "give either --within or --key, to say what counts as one run");
	if (key && !*key)
		return out_fail(c, CLI_USAGE, OPTIONS_HINT, "--key is empty, so the job would never run again");
	if (within && (cli_duration_ms(within, &ret->within_ms) || ret->within_ms < 1000 || ret->within_ms > WITHIN_MS_MAX))
		return out_fail(c, CLI_USAGE, OPTIONS_HINT, "--within must be a duration from 1s to 3650d, such as 1h");
	return parse_retries(c, &ret->retries);
}

static int read_own_id(struct once *o)
{
	json_t *r;
	int code = rpc_call(&o->store, "node.id", NULL, 0, &r);

	if (code)
		return code;
	if (peer_id_parse(bytes_str(out_text(r, "peer_id")), &o->self) != 0)
		code = out_fail(o->c, CLI_PROTOCOL, NULL, "p2posd did not report its peer id");
	json_decref(r);
	return code;
}

int cmd_once(struct cli *c)
{
	struct once o = {.c = c, .store = *c};
	struct lease_run_opts opts = {.lease = o.lease, .first_argument = 1, .arg = &o, .on_granted = on_granted,
		.on_ended = on_ended};
	int code;

	if (cli_given(c, "list"))
		return c->argc == 0 ? once_list(c) : out_fail(c, CLI_USAGE, OPTIONS_HINT, "--list takes no name");
	o.name = c->argc > 0 ? c->argv[0] : "";
	if (!lease_name_is_valid(bytes_str(o.name)) ||
		snprintf(o.lease, sizeof(o.lease), JOB_LEASE_PREFIX "%s", o.name) >= (int)sizeof(o.lease))
		return out_fail(c, CLI_USAGE, OPTIONS_HINT, "a job name must be 1 to 60 characters from A-Z a-z 0-9 . _ -");
	o.store.timeout_ms = 0; /* --timeout limits the wait for the lease */
	code = parse_invocation(c, &o.invocation);
	if (!code)
		code = lease_run_parse_options(c, &opts);
	if (!code)
		code = read_own_id(&o);
	if (!code)
		code = run_attempts(&o, &opts);
	rpc_close(&o.store);
	return code;
}
