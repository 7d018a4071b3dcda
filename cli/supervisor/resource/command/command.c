/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/command/command.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

#include "cli/supervisor/resource/command/launch.h"
#include "cli/process/child.h"
#include "proto/base/mem.h"

struct command {
	struct resource base;
	struct process supervisor;
};

static struct process *supervisor_of(struct resource *r)
{
	return &((struct command *)r)->supervisor;
}

static void update_wakeup(struct resource *r)
{
	if (r->state == RESOURCE_STOPPED)
		assert(!supervisor_of(r)->is_running);
	r->fd = supervisor_of(r)->fd;
	r->wakeup = process_wakeup(supervisor_of(r));
}

static bool claim_command(struct resource *r, struct resource_error *ret)
{
	struct process *s = supervisor_of(r);
	struct process_opts o = s->opts;
	const char *obstacle;

	process_init(s, &o);
	obstacle = process_kill_obstacle(s);
	if (!obstacle)
		return true;
	*ret = (struct resource_error){.code = CLI_NOPERM};
	(void)snprintf(ret->message, sizeof(ret->message),
		"refusing to run %.100s, because it could not be killed when the lease is lost: %s", o.argv[0],
		obstacle);
	return false;
}

static void start_command(struct resource *r, uint64_t token, struct process_deadlines d)
{
	int err;

	(void)token; /* it is in the environment */
	assert(!supervisor_of(r)->is_running); /* the deadlines would no longer reach the previous run */
	err = process_start(supervisor_of(r), d);
	r->state = err ? RESOURCE_FAILED : RESOURCE_RUNNING;
	(void)snprintf(r->reason, sizeof(r->reason), "%s", err ? strerror(err) : "");
	update_wakeup(r);
}

static void set_command_deadlines(struct resource *r, struct process_deadlines d)
{
	if (supervisor_of(r)->is_running)
		process_set_deadlines(supervisor_of(r), d);
	update_wakeup(r);
}

static void stop_command(struct resource *r)
{
	struct process *s = supervisor_of(r);

	r->state = s->is_running ? RESOURCE_STOPPING : RESOURCE_STOPPED;
	if (s->is_running)
		process_stop(s);
	update_wakeup(r);
}

static void finish_command(struct resource *r)
{
	const struct process_result *result = &supervisor_of(r)->result;

	r->was_killed =
		r->state != RESOURCE_RUNNING && WIFSIGNALED(result->status) && WTERMSIG(result->status) == SIGKILL;
	if (r->state == RESOURCE_STOPPING || r->state == RESOURCE_STUCK)
		r->state = RESOURCE_STOPPED;
	if (r->state != RESOURCE_RUNNING)
		return;
	r->state = RESOURCE_FAILED;
	if (result->helper_died)
		(void)snprintf(r->reason, sizeof(r->reason), "its helper process died, so it was killed");
	else if (WIFEXITED(result->status))
		(void)snprintf(r->reason, sizeof(r->reason), "it exited with code %d", WEXITSTATUS(result->status));
	else
		(void)snprintf(r->reason, sizeof(r->reason), "it was ended by signal %d", WTERMSIG(result->status));
}

static void step_command(struct resource *r)
{
	enum process_event e;

	while ((e = process_next(supervisor_of(r))) != PROCESS_NOTHING) {
		if (e == PROCESS_DONE) {
			finish_command(r);
		} else if (e == PROCESS_STUCK) {
			r->state = RESOURCE_STUCK;
			(void)snprintf(r->reason, sizeof(r->reason), "its processes survive SIGKILL");
		} else if (r->state == RESOURCE_RUNNING) {
			r->state = RESOURCE_FAILED;
			(void)snprintf(r->reason, sizeof(r->reason),
				"it exited and left processes running; a command must stay in the foreground");
		}
	}
	update_wakeup(r);
}

static void free_command(struct resource *r)
{
	process_deinit(supervisor_of(r));
	free(r);
}

static enum resource_validity assess_program(
	const struct process_opts *o, bool follows_work, struct resource_error *ret)
{
	*ret = (struct resource_error){.code = CLI_NOINPUT};
	return o->function ? RESOURCE_VALID : launch_validate(o->arg, o->argv, follows_work, ret);
}

static enum resource_validity validate_command(struct resource *r, bool follows_work, struct resource_error *ret)
{
	const enum resource_validity validity = assess_program(&supervisor_of(r)->opts, follows_work, ret);

	return validity == RESOURCE_REFUSED && follows_work ? RESOURCE_CANNOT_RESTART : validity;
}

struct resource *command_new(const struct process_opts *o, bool follows_work, struct resource_error *ret)
{
	static const struct resource_ops ops = {.claim = claim_command,
		.start = start_command,
		.set_deadlines = set_command_deadlines,
		.stop = stop_command,
		.step = step_command,
		.free = free_command,
		.validate = validate_command};
	struct resource_error error;
	const enum resource_validity validity = assess_program(o, follows_work, &error);
	struct command *c;

	if (validity == RESOURCE_REFUSED) {
		*ret = error;
		return NULL;
	}
	c = xcalloc(1, sizeof(*c));
	c->base = (struct resource){.ops = &ops, .is_ready = true, .fd = -1, .wakeup = INT64_MAX};
	c->supervisor = (struct process){.opts = *o, .cgroup = CGROUP_NONE, .fd = -1};
	c->supervisor.opts.is_foreign_child = child_is_helper;
	(void)snprintf(c->base.label, sizeof(c->base.label), "command %s", o->argv[0]);
	resource_format(c->base.warning, "%s", error.message);
	return &c->base;
}

void command_limit_stop(struct resource *r, int64_t ns)
{
	if (supervisor_of(r)->is_running)
		process_limit_stop(supervisor_of(r), ns);
}

const struct cgroup *command_cgroup(const struct resource *r)
{
	return &((const struct command *)r)->supervisor.cgroup;
}
