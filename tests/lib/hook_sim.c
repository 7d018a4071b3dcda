/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/hook_sim.h"

#include "tests/lib/p2ptest.h"

static void begin_run(struct hook_sim *h, struct lease_sim *s, unsigned i, const struct hook_run *run)
{
	int64_t ms = (int64_t)sim_random(s, sim_random(s, 4) ? 100 : HOOK_SIM_RUN_MS);

	if (h->is_running)
		sim_fail(s, "two runs of the hook overlap on n%u", i);
	if (!run->is_new_state && !run->is_repetition && h->applied.state != run->values.state)
		sim_fail(s, "n%u tells its hook that only the holder has changed", i);
	if (run->values.state == HOOK_MASTER && sim_view(s, i, 0).state != LEASES_HELD)
		sim_fail(s, "n%u runs its hook as the holder without the lease", i);
	sim_note(i, "runs the hook as %s", hook_state_name(run->values.state));
	h->standby_runs += run->values.state != HOOK_MASTER;
	h->handover_runs += run->is_handover;
	h->is_running = true;
	h->will_fail = sim_random(s, 100) < h->failure_percent;
	h->is_promotion = run->values.state == HOOK_MASTER;
	h->run = *run;
	h->restarts_seen = h->restarts;
	h->ends_at = mono_add_ms(sim_mono(s, &s->nodes[i]), ms);
	if (!run->is_repetition)
		h->applied = (struct hook_values){.state = HOOK_INIT};
}

void hook_sim_perform(
	struct hook_sim *h, struct lease_sim *s, unsigned i, struct candidate *c, const struct candidate_action *a)
{
	const mono_t now = sim_mono(s, &s->nodes[i]);

	if (a->kind == CANDIDATE_RUN_HOOK) {
		begin_run(h, s, i, a->hook);
	} else if (a->kind == CANDIDATE_CANCEL_HOOK) {
		h->will_fail = true;
		h->ends_at = now;
	} else if (a->kind == CANDIDATE_START && a->index == 0) { /* the application starts in its default role */
		h->applied.state = h->run.values.state = HOOK_INIT;
	} else if (a->kind == CANDIDATE_READ_PARTS && h->is_running && mono_reached(h->ends_at, now)) {
		sim_note(i, "the hook %s", h->will_fail ? "fails" : "succeeds");
		h->is_running = false;
		h->applied = h->will_fail ? (struct hook_values){.state = HOOK_INIT} : h->run.values;
		if (!h->will_fail)
			h->restarts_healed = h->restarts_seen;
		h->may_fall_behind |= h->will_fail;
		if (!h->will_fail && h->run.values.holder.id[0] && h->run.values.state == HOOK_BACKUP) {
			h->has_data = true;
			h->may_fall_behind = false;
		}
		if (!h->will_fail && h->is_promotion && report_state_has_service(candidate_status(c)->policy->state))
			h->has_data |= candidate_status(c)->policy->state != REPORT_STOPPING;
		candidate_finish_hook(c, h->will_fail ? "fault" : NULL, now);
	}
}

bool hook_sim_matches_status(const struct hook_sim *h, const struct candidate_status *status)
{
	if (status->hook != REPORT_HOOK_CURRENT)
		return true;
	switch (status->policy->state) {
	case REPORT_STARTING:
	case REPORT_RUNNING:
	case REPORT_FAILING: return h->applied.state == HOOK_MASTER && h->applied.holder.token == status->policy->token;
	case REPORT_STANDBY:
	case REPORT_BACKOFF:
	case REPORT_ELECTING: return h->applied.state == HOOK_BACKUP;
	case REPORT_NOT_READY: return h->applied.state == HOOK_BACKUP || h->applied.state == HOOK_FAULT;
	case REPORT_STOPPED: return h->applied.state == HOOK_STOP;
	case REPORT_STOPPING:
	case REPORT_STUCK: break;
	}
	return true;
}
