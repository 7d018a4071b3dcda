/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/postgres/machine.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>

#include "proto/service/postgres/steps.h"

#define BIT(n)        (UINT64_C(1) << (n))
#define WITHOUT_LEASE (BIT(PG_PREPARING) - 1)
#define FROM_STANDBY  (WITHOUT_LEASE | BIT(PG_PREPARING))
#define OR_STOP(next) ((next) | BIT(PG_STOPPING))

/* clang-format off */
static const struct {
	const char *name;
	struct pg_step (*step)(struct pg_machine *m, const struct pg_facts *f);
	void (*finish)(struct pg_machine *m, enum pg_outcome outcome, const char *error);
	uint64_t next;
} states[PG_STATES] = {
	[PG_UNMANAGED] = {"unmanaged", pg_step_standby,   pg_finish_standby,  FROM_STANDBY},
	[PG_STARTING]  = {"starting",  pg_step_standby,   pg_finish_standby,  FROM_STANDBY},
	[PG_DETACHED]  = {"detached",  pg_step_standby,   pg_finish_standby,  FROM_STANDBY},
	[PG_JOINING]   = {"joining",   pg_step_standby,   pg_finish_standby,  FROM_STANDBY},
	[PG_FOLLOWING] = {"following", pg_step_standby,   pg_finish_standby,  FROM_STANDBY},
	[PG_BROKEN]    = {"broken",    pg_step_standby,   pg_finish_standby,  FROM_STANDBY},
	[PG_PREPARING] = {"preparing", pg_step_preparing, pg_finish_takeover,
		OR_STOP(BIT(PG_REPLAYING) | BIT(PG_RESUMING))},
	[PG_REPLAYING] = {"replaying", pg_step_replaying, pg_finish_takeover, OR_STOP(BIT(PG_ELECTING))},
	[PG_ELECTING]  = {"electing",  pg_step_electing,  pg_finish_takeover,
		OR_STOP(BIT(PG_FETCHING) | BIT(PG_REPLAYING) | BIT(PG_RECORDING))},
	[PG_FETCHING]  = {"fetching",  pg_step_fetching,  pg_finish_takeover, OR_STOP(BIT(PG_REPLAYING))},
	[PG_RECORDING] = {"recording", pg_step_recording, pg_finish_takeover, OR_STOP(BIT(PG_PROMOTING))},
	[PG_PROMOTING] = {"promoting", pg_step_promoting, pg_finish_takeover, OR_STOP(BIT(PG_PRIMARY))},
	[PG_RESUMING]  = {"resuming",  pg_step_resuming,  pg_finish_takeover, OR_STOP(BIT(PG_PRIMARY))},
	[PG_PRIMARY]   = {"primary",   pg_step_primary,   pg_finish_primary,  BIT(PG_STOPPING)},
	[PG_STOPPING]  = {"stopping",  pg_step_stopping,  pg_finish_stopping, BIT(PG_UNMANAGED)},
};
/* clang-format on */

const char *pg_state_name(enum pg_state state)
{
	return states[state].name;
}

bool pg_machine_has_lease(const struct pg_machine *m)
{
	return m->state >= PG_PREPARING;
}

static bool is_taking_over(const struct pg_machine *m)
{
	return m->state >= PG_PREPARING && m->state < PG_PRIMARY;
}

void pg_enter(struct pg_machine *m, enum pg_state state)
{
	if (state == m->state)
		return;
	assert(states[m->state].next & BIT(state));
	m->state = state;
	m->entered_ms = m->now_ms;
	m->error.text[0] = '\0';
}

bool pg_has_done(const struct pg_machine *m, enum pg_action action)
{
	return m->tenure.done & BIT(action);
}

/* ---- steps ---- */

struct pg_step pg_act_silently(enum pg_action action)
{
	return (struct pg_step){.action = action};
}

struct pg_step pg_act(enum pg_action action, const char *reason, ...)
{
	struct pg_step step = {.action = action};
	va_list args;

	va_start(args, reason);
	(void)vsnprintf(step.reason.text, sizeof(step.reason.text), reason, args);
	va_end(args);
	return step;
}

struct pg_step pg_wait(int64_t ms, const char *reason)
{
	struct pg_step step = pg_act(PG_WAIT, "%s", reason);

	step.wait_ms = ms;
	return step;
}

struct pg_step pg_repeat(const struct pg_machine *m, enum pg_action action, const char *reason)
{
	/* No failover waits for a repeated PG_DETACH, and an error in the configuration keeps it from working. */
	if (m->action == action && m->now_ms - m->acted_ms < PG_REPEAT_MS)
		return pg_wait(action == PG_DETACH ? PG_TICK_MS : PG_POLL_MS, reason);
	return pg_act(action, "%s", reason);
}

struct pg_step pg_give_up(struct pg_machine *m, const char *reason, ...)
{
	va_list args;

	va_start(args, reason);
	(void)vsnprintf(m->failure.text, sizeof(m->failure.text), reason, args);
	va_end(args);
	pg_enter(m, PG_STOPPING);
	return pg_wait(0, m->failure.text);
}

/* ---- invariants ---- */

static void assert_one_writer(const struct pg_machine *m, const struct pg_facts *f, enum pg_action action)
{
	if (action == PG_PROMOTE_SERVER)
		assert(f->server.is_in_custody);
	if (action == PG_PROMOTE_SERVER || action == PG_START_PRIMARY) {
		assert(f->token != 0 && f->token == m->token);
		assert(pg_has_done(m, PG_STORE));
		assert(pg_name_eq(&m->record.primary, &f->copy.name));
	}
	if (action == PG_START_STANDBY || action == PG_RESTART_IN_CUSTODY) {
		assert(!f->copy.is_writable);
		assert(m->has_no_targets);
	}
}

static void assert_no_lost_commit(const struct pg_machine *m, const struct pg_facts *f, enum pg_action action)
{
	if (action == PG_PROMOTE_SERVER) {
		assert(m->tenure.has_won);
		assert(m->tenure.is_stored);
		assert(m->record.timeline > m->record.parent);
	}
	if (action == PG_PROMOTE_SERVER || action == PG_START_PRIMARY)
		assert(pg_has_done(m, PG_BLOCK_COMMITS));
	if (action == PG_SET_STANDBYS) {
		assert(m->tenure.is_stored);
		assert(!m->sync.is_waived || pg_is_alone(&m->record));
		for (size_t i = 0; i < m->sync.active.count; i++)
			assert(pg_set_has(&m->record.standbys, m->sync.active.at[i].text));
	}
	if (action == PG_ATTACH || action == PG_REWIND || action == PG_REBUILD) {
		assert(!pg_machine_has_lease(m));
		assert(pg_has_upstream(f));
		assert(!f->copy.has_own_writes);
		assert(!f->copy.was_opened);
	}
	if (action == PG_ATTACH || action == PG_REWIND)
		assert(!pg_is_foreign(f->cluster.record, &f->copy));
}

static void assert_progress(const struct pg_machine *m, const struct pg_step *step)
{
	assert(step->wait_ms >= 0 && step->wait_ms <= PG_TICK_MS);
	if (is_taking_over(m))
		assert(m->now_ms - m->tenure.began_ms <= m->options.start_timeout_ms);
}

/* ---- the machine ---- */

/* Each attempt to read a record that spans two segments goes back to the first, so only a higher position counts. */
static void track_startup(struct pg_machine *m, const struct pg_facts *f)
{
	if (f->server.startup.position <= m->startup_position)
		return;
	m->startup_position = f->server.startup.position;
	m->end = (struct pg_point){f->copy.timeline, m->startup_position};
	m->progress_ms = f->now_ms;
}

static void track_facts(struct pg_machine *m, const struct pg_facts *f)
{
	m->now_ms = f->now_ms;
	if (f->cluster.is_record_current)
		m->record_ms = f->now_ms;
	if (f->cluster.lease_token != m->lease_token)
		m->lease_ms = f->now_ms;
	m->lease_token = f->cluster.lease_token;
	if (f->server.startup.position) {
		track_startup(m, f);
		return;
	}
	m->startup_position = 0;
	if (f->server.runs != PG_RUNS_STANDBY) {
		m->progress_ms = f->now_ms;
		return;
	}
	if (f->cluster.is_holder_running && f->server.recovery.is_streaming) {
		m->is_unreachable = f->cluster.access_error != NULL;
		m->streamed_ms = f->now_ms;
	}
	if (f->copy.position != m->end.position || f->server.recovery.replayed != m->replayed)
		m->progress_ms = f->now_ms;
	m->end = (struct pg_point){f->copy.timeline, f->copy.position};
	m->replayed = f->server.recovery.replayed;
}

static struct pg_step begin_tenure(struct pg_machine *m, const struct pg_facts *f)
{
	pg_enter(m, PG_PREPARING);
	m->token = f->token;
	m->sync = (struct pg_sync){0};
	m->holder = (struct pg_holder){.phase = PG_RECOVERING};
	m->failure.text[0] = '\0';
	m->follower = (struct pg_follower){0};
	m->tenure = (struct pg_tenure){.began_ms = f->now_ms, .has_previous = f->cluster.record != NULL};
	m->retry_ms = 0;
	if (!f->cluster.is_record_current)
		return pg_give_up(m, "%s", f->error.text);
	if (f->cluster.record)
		m->tenure.previous = *f->cluster.record;
	return pg_step_preparing(m, f);
}

static struct pg_step step_without_lease(struct pg_machine *m, const struct pg_facts *f)
{
	struct pg_step step;

	if (pg_must_change_marks(m, f, &step))
		return step;
	return f->token ? begin_tenure(m, f) : states[m->state].step(m, f);
}

static struct pg_step choose_step(struct pg_machine *m, const struct pg_facts *f)
{
	if (!pg_machine_has_lease(m))
		return step_without_lease(m, f);
	if (f->token != m->token)
		pg_enter(m, PG_STOPPING);
	if (is_taking_over(m) && f->now_ms - m->tenure.began_ms > m->options.start_timeout_ms)
		return pg_give_up(m, "the takeover was still %s after --start-timeout", pg_state_name(m->state));
	return states[m->state].step(m, f);
}

struct pg_step pg_machine_step(struct pg_machine *m, const struct pg_facts *f)
{
	struct pg_step step;

	track_facts(m, f);
	step = choose_step(m, f);
	assert_one_writer(m, f, step.action);
	assert_no_lost_commit(m, f, step.action);
	assert(step.torn.timeline == 0 || pg_has_upstream(f));
	assert_progress(m, &step);
	m->has_no_targets = false; /* an operator can set one at any time */
	if (step.action != PG_WAIT)
		m->action = step.action;
	return step;
}

void pg_machine_finish(struct pg_machine *m, enum pg_outcome outcome, const char *error, int64_t now_ms)
{
	m->now_ms = m->acted_ms = now_ms;
	if (m->action == PG_CLEAR_TARGETS)
		m->has_no_targets = outcome == PG_DONE;
	if (m->action == PG_STORE)
		m->tenure.is_stored = outcome == PG_DONE;
	/* A stop tries each action once. */
	if (outcome == PG_DONE || m->state == PG_STOPPING)
		m->tenure.done |= BIT(m->action);
	states[m->state].finish(m, outcome, error);
}
