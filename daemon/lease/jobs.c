/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/lease/jobs.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"

#define POLL_MS   2500
#define READS_MAX 8 /* at a time, to leave room for clients; the other jobs wait for a later poll */

struct tracked_job {
	struct job_drive *d;
	char lease[LEASE_NAME_SIZE];
	struct job_tracker tracker;
	bool is_reading;
};

struct job_drive {
	struct job_opts o;
	struct timer timer;
	struct tracked_job **jobs;
	size_t count, reads;
};

static void schedule_poll(struct tracked_job *j)
{
	if (job_tracker_is_unsettled(&j->tracker) && !timer_is_armed(&j->d->timer))
		loop_timer_in_ms(j->d->o.loop, &j->d->timer, POLL_MS);
}

static bool has_holder(const struct tracked_job *j)
{
	struct leases_view v;

	(void)lease_drive_get(j->d->o.leases, j->lease, &v);
	return !peer_id_is_none(&v.holder);
}

static struct job_runs read_runs(const struct value_record *r)
{
	struct job_runs runs;

	return job_runs_parse(bytes_of(r->value.text, r->value.len), &runs) ? runs : (struct job_runs){0};
}

static struct tracked_job *get_job(struct job_drive *d, const struct value_record *r, const struct job_runs *if_new)
{
	struct tracked_job *j;

	for (size_t i = 0; i < d->count; i++)
		if (strcmp(d->jobs[i]->lease, r->name) == 0)
			return d->jobs[i];
	j = xcalloc(1, sizeof(*j));
	j->d = d;
	memcpy(j->lease, r->name, sizeof(j->lease));
	job_tracker_init(&j->tracker, if_new, &d->o.self, loop_now(d->o.loop));
	d->jobs = (struct tracked_job **)xrealloc((void *)d->jobs, (d->count + 1) * sizeof(void *));
	d->jobs[d->count++] = j;
	return j;
}

static void update_job(struct job_drive *d, const struct value_record *record)
{
	struct tracked_job *j = get_job(d, record, &(struct job_runs){0});
	const struct job_run previous = j->tracker.runs.at[0];
	struct job_runs runs = read_runs(record), results;
	wall_t wall = loop_wall(d->o.loop);

	job_tracker_update(&j->tracker, &runs, loop_now(d->o.loop), &results);
	(void)job_tracker_poll(&j->tracker, has_holder(j), loop_now(d->o.loop)); /* the timer starts the reads */
	for (const struct job_run *r = results.at; r < results.at + results.count; r++) {
		/* The stored times date a run that this node has missed. They do not include earlier attempts. */
		wall_t end = wall_from_ms((uint64_t)(r->started_ms + r->duration_ms));
		bool is_live =
			has_holder(j) && r->started_ms == previous.started_ms && r->started_ms == runs.at[0].started_ms;

		d->o.on_result(d->o.arg, job_name_of(j->lease), r, is_live || wall_cmp(end, wall) > 0 ? wall : end);
	}
	schedule_poll(j);
}

void job_drive_note_value(struct job_drive *d, const char *lease)
{
	const struct value_record *r;

	for (size_t i = 0; job_name_of(lease) && (r = lease_drive_value_at(d->o.leases, i)); i++)
		if (strcmp(r->name, lease) == 0)
			update_job(d, r);
}

/* A read also brings this node's copy up to date. */
static void on_read(void *arg, const struct leases_decision *done)
{
	struct tracked_job *j = arg;
	struct job_drive *d = j->d;

	j->is_reading = false;
	d->reads--;
	if (!done)
		return;
	job_drive_note_value(d, j->lease);
	if (done->outcome != LEASES_VALUE_OK)
		job_tracker_distrust(&j->tracker, &d->o.self, loop_now(d->o.loop));
	else if (job_tracker_confirm(&j->tracker, loop_wall(d->o.loop), loop_now(d->o.loop)))
		d->o.on_result(d->o.arg, job_name_of(j->lease), &j->tracker.runs.at[0], loop_wall(d->o.loop));
	schedule_poll(j);
}

static void poll_jobs(void *arg, mono_t now)
{
	struct job_drive *d = arg;

	for (size_t i = 0; i < d->count; i++) {
		struct tracked_job *j = d->jobs[i];

		if (job_tracker_poll(&j->tracker, has_holder(j), now) && !j->is_reading && d->reads < READS_MAX &&
			lease_drive_use_value(d->o.leases, &(struct leases_value_op){.name = j->lease}, on_read, j) ==
				0) {
			j->is_reading = true;
			d->reads++;
		}
		schedule_poll(j);
	}
}

void job_drive_catch_up(struct job_drive *d)
{
	for (size_t i = 0; i < d->count; i++) {
		job_tracker_distrust(&d->jobs[i]->tracker, &d->o.self, loop_now(d->o.loop));
		schedule_poll(d->jobs[i]);
	}
}

const char *job_drive_at(const struct job_drive *d, size_t i, const struct job_run **ret_failure)
{
	if (i >= d->count)
		return NULL;
	*ret_failure = job_tracker_find_failure(&d->jobs[i]->tracker);
	return job_name_of(d->jobs[i]->lease);
}

const struct job_run *job_drive_check_overdue(struct job_drive *d, size_t i, bool has_queue, bool *ret_is_running)
{
	struct tracked_job *j = d->jobs[i];
	const struct job_run *newest = &j->tracker.runs.at[0];
	const bool is_running = newest->state == JOB_STARTED && has_holder(j);
	const bool is_overdue = job_tracker_check_overdue(&j->tracker, has_queue && is_running, loop_wall(d->o.loop));

	schedule_poll(j);
	*ret_is_running = is_running;
	return is_overdue ? newest : NULL;
}

struct job_drive *job_drive_new(const struct job_opts *o)
{
	struct job_drive *d = xcalloc(1, sizeof(*d));
	const struct value_record *r;

	d->o = *o;
	d->timer = TIMER(poll_jobs, d);
	for (size_t i = 0; (r = lease_drive_value_at(o->leases, i)); i++)
		if (job_name_of(r->name)) {
			struct job_runs stored = read_runs(r);

			schedule_poll(get_job(d, r, &stored));
		}
	return d;
}

void job_drive_free(struct job_drive *d)
{
	if (!d)
		return;
	loop_timer_stop(d->o.loop, &d->timer);
	for (size_t i = 0; i < d->count; i++)
		free(d->jobs[i]);
	free((void *)d->jobs);
	free(d);
}
