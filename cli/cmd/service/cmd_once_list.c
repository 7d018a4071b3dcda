/* SPDX-License-Identifier: Apache-2.0 */
/* once --list: the last run of each job, or the recent runs of one. */
#include <stdio.h>
#include <string.h>

#include "cli/cmd.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "proto/base/rfc3339.h"
#include "proto/service/job/job_schedule.h"
#include "proto/view/lease.h"

#define COPY_WAIT_MS 15000
#define POLL_MS      100

/* Returns an object with `node` and, if this node knows it, `node_name`. */
static json_t *identify_node(struct cli *c, const struct peer_id *node)
{
	char id[PEER_ID_TEXT_SIZE], reason[32];
	json_t *o = json_pack("{s:s}", "node", peer_id_text(node, id)), *r = NULL;

	(void)rpc_try(c, "member.get", json_pack("{s:s}", "peer", id), 0, &r, reason); /* it may have been removed */
	json_object_set(o, "node_name", json_object_get(json_object_get(r, "member"), "name"));
	json_decref(r);
	return o;
}

const char *once_describe_node(struct cli *c, const struct peer_id *node, char *to)
{
	json_t *o = identify_node(c, node);
	char who[OUT_WHO_SIZE];

	(void)snprintf(to, OUT_WHO_SIZE, "%s", out_who(c, o, "node", who));
	json_decref(o);
	return to;
}

static const char *find_outcome(struct cli *c, const char *lease, const struct job_run *run, bool is_newest)
{
	char id[PEER_ID_TEXT_SIZE], reason[32];
	struct view_lease view = {0};
	struct view_error error;
	json_t *l = NULL;
	bool is_running;

	if (run->state != JOB_STARTED)
		return run->state == JOB_UNKNOWN ? "unknown" : run->exit_code ? "failed" : "succeeded";
	(void)rpc_try(c, "lease.get", json_pack("{s:s}", "lease", lease), 0, &l, reason);
	(void)view_decode_lease(l, &view, &error); /* after any error, the outcome is unknown */
	is_running = is_newest && view_is_same(view.holder_id, peer_id_text(&run->node, id));
	json_decref(l);
	return is_running ? "running" : "unknown";
}

static json_t *describe_run(struct cli *c, const char *lease, const struct job_run *run, bool is_newest)
{
	wall_t started = wall_from_ms((uint64_t)run->started_ms);
	json_t *job = identify_node(c, &run->node);
	bool has_ended = run->state == JOB_ENDED;
	char time[RFC3339_SIZE];

	json_object_update_new(job,
		json_pack("{s:s, s:s, s:s, s:o, s:o}", "job", lease + strlen(LEASE_JOB_PREFIX), "outcome",
			find_outcome(c, lease, run, is_newest), "started", rfc3339_text(started, time), "duration_ms",
			has_ended ? json_integer(run->duration_ms) : json_null(), "exit_code",
			has_ended ? json_integer(run->exit_code) : json_null()));
	return job;
}

static void warn_of_unknown_outcome(json_t *warnings, const json_t *job)
{
	json_array_append_new(warnings,
		json_pack("{s:s, s:o}", "type", "outcome_unknown", "text",
			json_sprintf("job '%s': the run of %s has an unknown outcome. To run it again, add --rerun to its "
				     "command line; to accept the outcome: p2posctl once %s --dismiss",
				out_text(job, "job"), out_text(job, "started"), out_text(job, "job"))));
}

/* This node's own copy may be outdated, so the value is read again from a quorum. */
static int add_job(struct cli *c, const char *lease, json_t *jobs, json_t *warnings)
{
	struct job_runs runs;
	json_t *r;
	int code = rpc_call(c, "lease.value", json_pack("{s:s}", "lease", lease), 0, &r);

	if (code)
		return code;
	if (!job_runs_parse(bytes_str(out_text(r, "value")), &runs))
		runs.count = 0;
	for (size_t i = 0; i < runs.count; i++) {
		const bool is_shown = i == 0 || c->argc > 0;
		const bool is_open = i == 0 ? !runs.at[i].is_dismissed : job_is_unresolved(&runs.at[i]);
		json_t *job = is_shown || is_open ? describe_run(c, lease, &runs.at[i], i == 0) : NULL;

		if (is_open && strcmp(out_text(job, "outcome"), "unknown") == 0)
			warn_of_unknown_outcome(warnings, job);
		if (is_shown)
			json_array_append(jobs, job);
		json_decref(job);
	}
	if (job_schedule_find_deadline_ms(&runs, false) <= wall_to_ms(cli_now()))
		json_array_append_new(warnings,
			json_pack("{s:s, s:o}", "type", "job_overdue", "text",
				json_sprintf("job '%s' is overdue: its next run has not started", job_name_of(lease))));
	json_decref(r);
	return 0;
}

static void print_jobs(struct cli *c, json_t *r)
{
	static const char *const headings[] = {"JOB", "NODE", "STARTED", "DURATION", "EXIT", "OUTCOME", NULL};
	const json_t *jobs = json_object_get(r, "jobs"), *job;
	struct out_table *t;
	size_t i;

	if (json_array_size(jobs) == 0) {
		out_note(c, "no job has run yet");
		return;
	}
	t = out_table_new(c, headings);
	json_array_foreach(jobs, i, job) {
		bool has_ended = json_is_integer(json_object_get(job, "exit_code"));
		char node[OUT_WHO_SIZE], started[32], duration[32], exit_code[24];
		const char *cells[] = {out_text(job, "job"), out_first(c, job, "node", node),
			out_time(c, out_text(job, "started"), started),
			has_ended ? out_span((out_number(job, "duration_ms") + 500) / 1000, duration) : NULL,
			has_ended ? exit_code : NULL, out_text(job, "outcome")};

		(void)snprintf(exit_code, sizeof(exit_code), "%lld", out_number(job, "exit_code"));
		out_table_row(t, cells);
	}
	out_table_print(t);
	out_warnings(c, r);
}

/* Only this node's copies show which jobs exist. */
static int list_copies(struct cli *c, json_t **ret)
{
	const int64_t until = cli_clock_ms() + (c->timeout_ms ? c->timeout_ms : COPY_WAIT_MS);
	int code;

	while ((code = rpc_call(c, "lease.values", NULL, 0, ret)) == 0 &&
		json_is_false(json_object_get(*ret, "copied"))) {
		json_decref(*ret);
		*ret = NULL;
		if (cli_clock_ms() >= until)
			return out_fail(c, CLI_TEMPFAIL, "find out why: p2posctl explain",
				"this node has not copied the records of the jobs from the voters yet");
		cli_pause_ms(POLL_MS);
	}
	return code;
}

static bool is_selected(const struct cli *c, const char *job)
{
	return job && (c->argc == 0 || strcmp(job, c->argv[0]) == 0);
}

int once_list(struct cli *c)
{
	json_t *copies = NULL, *jobs = json_array(), *warnings = json_array(), *copy;
	int code = list_copies(c, &copies);
	size_t i;

	json_array_foreach(json_object_get(copies, "values"), i, copy)
		if (!code && is_selected(c, job_name_of(out_text(copy, "lease"))))
			code = add_job(c, out_text(copy, "lease"), jobs, warnings);
	json_decref(copies);
	if (!code && c->argc > 0 && json_array_size(jobs) == 0)
		code = out_fail(c, CLI_FAILED, "list the jobs: p2posctl once --list", "job '%s' has no recorded runs",
			c->argv[0]);
	if (code) {
		json_decref(jobs);
		json_decref(warnings);
		return code;
	}
	return out_result(c, json_pack("{s:o, s:o}", "jobs", jobs, "warnings", warnings), CLI_OK, print_jobs);
}
