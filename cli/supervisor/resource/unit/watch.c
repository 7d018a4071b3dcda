/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/unit/watch.h"

#include <string.h>
#include <time.h>

#include "proto/base/clock.h"
#include "proto/service/unit_state.h"

static void watch_interruption(struct unit_member *m, const struct resource_context *context, struct resource *r,
	char ret_failure[RESOURCE_TEXT_SIZE])
{
	r->is_interrupted = true;
	/* A freeze, as for a snapshot, has no time limit, because systemd may refuse to stop a frozen unit. */
	if (strcmp(m->state, "active") == 0) {
		resource_format(r->notice, "%s is %s", m->name, m->freezer);
		return;
	}
	if (!m->interrupted_at)
		m->interrupted_at = process_now();
	resource_format(r->notice, "%s is being restarted", m->name);
	if (process_now() - m->interrupted_at >= context->start_timeout_ms * NS_PER_MS)
		resource_format(ret_failure, "%s is still %s after the start timeout", m->name, m->state);
}

/* To the clock of process_now(). Unlike systemd's, that one includes the time for which the machine was suspended. */
static int64_t convert_time(uint64_t monotonic_us)
{
	struct timespec t;

	(void)clock_gettime(CLOCK_MONOTONIC, &t);
	return process_now() - (t.tv_sec * NS_PER_SEC + t.tv_nsec) + (int64_t)monotonic_us * 1000;
}

bool unit_watch_part(struct unit_member *m, const struct resource_context *context, struct resource *r,
	char ret_failure[RESOURCE_TEXT_SIZE])
{
	const bool is_main = m == m->group->members, is_running = r->state == RESOURCE_RUNNING;
	const enum unit_condition condition =
		unit_state_assess(&(struct unit_state){m->state, m->sub_state, m->result, m->freezer, m->job, is_main});

	ret_failure[0] = '\0';
	if (is_main)
		resource_format(r->alarm, "%s", m->alarm);
	if (condition == UNIT_RECOVERING)
		resource_format(ret_failure, "%s ended, and systemd restarts it (result: %s)", m->name, m->result);
	else if (condition == UNIT_FAILED)
		resource_format(ret_failure, "%s failed (result: %s)", m->name, m->result);
	else if (condition == UNIT_STOPPED)
		resource_format(ret_failure, "%s %s", m->name,
			is_running
				? "has stopped"
				: "is not active after its start: it has exited, or a dependency or condition failed");
	else if (is_running && m->restarts > m->restarts_before)
		resource_format(ret_failure, "%s ended, and systemd restarted it", m->name);
	else if (is_running && is_main && condition == UNIT_INTERRUPTED) /* a part may be a long one-time job */
		watch_interruption(m, context, r, ret_failure);
	if (!is_running || condition != UNIT_INTERRUPTED)
		m->interrupted_at = 0;
	if (is_running && is_main && condition == UNIT_FINE && m->proof.active_us != m->active_before_us)
		r->restarted_at = convert_time(m->proof.active_exit_us);
	if (condition == UNIT_FINE)
		m->active_before_us = m->proof.active_us;
	m->restarts_before = m->restarts;
	return !ret_failure[0];
}
