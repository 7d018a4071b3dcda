/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/copies_sim.h"

#define DETECTION_MS 5000 /* until the state of each node shows whether it still has quorum */
#define NODE(i)      (1u << (i))
#define COUNT(set)   ((unsigned)__builtin_popcount(set))

static unsigned find_running(const struct service_sim *c, unsigned name)
{
	unsigned running = 0;

	for (unsigned i = 0; i < SIM_NODES; i++)
		if (c->supervisors[i][name].candidate && !c->supervisors[i][name].fails_check)
			running |= NODE(i);
	return running;
}

static unsigned keep_with_quorum(const struct service_sim *c, unsigned name, unsigned set)
{
	for (unsigned i = 0; i < SIM_NODES; i++)
		if (set & NODE(i) && (town_state(c->s->town, i) != CORE_HEALTHY ||
					     candidate_status(c->supervisors[i][name].candidate)->lacks_quorum))
			set &= ~NODE(i);
	return set;
}

static bool may_promote(const struct copies_sim *d, unsigned answering)
{
	if (d->timeline == 0 || d->quorum == 0 || d->has_handed_over)
		return true;
	if (d->closed_ms < DETECTION_MS)
		return false;
	return !d->is_alone && COUNT(answering & d->recorded) + d->quorum > COUNT(d->recorded);
}

static void run_primary(struct copies_sim *d, const struct service_sim *c, unsigned name, unsigned running)
{
	d->streaming &= running;
	d->streaming |= keep_with_quorum(c, name, running & ~d->streaming & ~NODE(d->primary));
	d->is_alone = d->has_async_fallback && !d->streaming;
	d->commits = d->is_alone || COUNT(d->streaming) >= d->quorum;
	d->recorded = d->commits ? d->streaming : d->recorded | d->streaming;
}

static void report_copy(const struct copies_sim *d, struct sim_supervisor *v, unsigned i, bool is_holder)
{
	struct pg_status s = {.role = PG_STATUS_STANDBY, .timeline = d->timeline, .settings = {100}};

	if (v->fails_check) {
		s.role = PG_STATUS_STOPPED;
	} else if (is_holder) {
		s.role = PG_STATUS_PRIMARY;
		s.is_synchronous = d->quorum > 0 && !d->is_alone;
		s.has_problem[PG_PROBLEM_ALONE] = d->is_alone;
		s.has_problem[PG_PROBLEM_COMMITS_BLOCKED] = !d->commits;
	} else {
		s.is_synchronous = d->quorum > 0 && d->streaming & NODE(i);
		s.has_problem[PG_PROBLEM_NOT_STREAMING] = !(d->streaming & NODE(i));
	}
	if (!d->is_old)
		s.mode = (struct pg_mode){.is_known = true,
			.quorum = d->quorum,
			.async_fallback = d->has_async_fallback,
			.recorded_quorum = d->quorum,
			.recorded_count = d->quorum > 0 ? COUNT(d->recorded) : 0,
			.can_answer = d->quorum > 0 && d->recorded & NODE(i) && !v->fails_check};
	service_sim_set_copy(v, &s, d->timeline > 0 && i != d->primary && !(d->recorded & NODE(i)));
}

void copies_sim_step(struct copies_sim *d, struct service_sim *c, unsigned name)
{
	const int holder = service_sim_find_holder(c, name);
	const unsigned running = find_running(c, name);
	const bool can_open = holder >= 0 && running & NODE(holder);

	if (d->is_open && (!can_open || (unsigned)holder != d->primary)) {
		d->has_handed_over = running & NODE(d->primary) && c->s->nodes[d->primary].is_drained;
		d->is_open = d->commits = false;
		d->streaming = 0;
	}
	if (!d->is_open && can_open &&
		((unsigned)holder == d->primary || may_promote(d, keep_with_quorum(c, name, running)))) {
		d->is_open = true;
		d->primary = (unsigned)holder;
		d->recorded &= ~NODE(holder);
		d->timeline++;
	}
	d->closed_ms = d->is_open ? 0 : d->closed_ms + SERVICE_SIM_STEP_MS;
	if (d->is_open)
		run_primary(d, c, name, running);
	for (unsigned i = 0; i < SIM_NODES; i++)
		if (c->supervisors[i][name].candidate)
			report_copy(d, &c->supervisors[i][name], i, (int)i == holder);
}
