/* SPDX-License-Identifier: Apache-2.0 */
/* registry_view.c: combines the reports with the lease and with the liveness of the members.
 *
 * A report may be arbitrarily old: its node may have died right after sending it. So a service counts as running only
 * while the lease names an online holder whose report says `running` under the same fencing token.
 * The exception is a service with a tiebreaker, which may run without any lease. */
#include <string.h>

#include "proto/service/registry/registry_private.h"

#define RENEWAL_MS 5 /* a lease whose end moves by less has not been renewed: times are rounded */

const char *registry_state_name(enum registry_state state)
{
	static const char *const names[] = {[REGISTRY_STATE_NO_HOLDER] = "no_holder",
		[REGISTRY_STATE_STARTING] = "starting",
		[REGISTRY_STATE_RUNNING] = "running",
		[REGISTRY_STATE_FAILING] = "failing",
		[REGISTRY_STATE_STOPPED] = "stopped"};

	return names[state];
}

const char *registry_level_name(enum registry_level level)
{
	static const char *const names[] = {
		[REGISTRY_LEVEL_OK] = "ok", [REGISTRY_LEVEL_WARNING] = "warning",
			[REGISTRY_LEVEL_CRITICAL] = "critical"};

	return names[level];
}

/* ---- candidates ---- */

bool registry_is_online(const struct registry *r, const struct peer_id *peer)
{
	const struct registry_link *link = registry_find_link(r, peer);

	return peer_id_eq(peer, &r->self) || (link && link->member.is_online);
}

static bool claims_lease(enum report_state state)
{
	return state == REPORT_ELECTING || state == REPORT_STARTING || state == REPORT_RUNNING ||
		state == REPORT_FAILING;
}

static void correct_state(struct registry_candidate *c, enum report_state state, const char *reason)
{
	c->state = state;
	c->reason = reason;
}

static struct registry_candidate describe_candidate(const struct registry *r, const struct registry_entry *e,
	mono_t now)
{
	const struct registry_link *link = registry_find_link(r, &e->record.peer);
	const struct registry_lease *lease = &e->service->lease;
	const struct report *report = &e->record.report;
	struct registry_candidate c = {.peer = e->record.peer, .is_self = peer_id_eq(&e->record.peer, &r->self),
		.is_online = registry_is_online(r, &e->record.peer), .state = report->state,
		.reason = report->reason, .ready_ms = mono_since_ms(now, e->ready_since), .report = report,
		.reported_ms = e->record.seq,
		.is_drained = link && link->member.is_drained};
	bool holds = report_is_without_quorum(report) ||
		     (peer_id_eq(&lease->holder, &c.peer) && lease->token == report->token);

	if (!c.is_online)
		correct_state(&c, REPORT_STOPPED, "the node is offline");
	else if (!holds && registry_is_barred(r, e->record.name, &c.peer))
		correct_state(&c, REPORT_NOT_READY, "it does not vote, and no admin grants it the service");
	else if (c.is_self && !e->is_attached && c.state != REPORT_STOPPED)
		correct_state(&c, REPORT_NOT_READY, "its supervisor has not reconnected yet");
	else if (c.state == REPORT_STANDBY && c.is_drained)
		correct_state(&c, REPORT_NOT_READY, "the node is drained");
	else if (claims_lease(c.state) && !holds && report->token <= lease->token)
		correct_state(&c, REPORT_NOT_READY, "this node knows of no valid lease for it");
	else if (c.state == REPORT_RUNNING && !holds) /* the report has overtaken the news of the lease */
		correct_state(&c, REPORT_STARTING, "");
	registry_weigh_evidence(e->service, &c);
	return c;
}

bool registry_candidate_at(const struct registry *r, const char *name, size_t i, mono_t now,
	struct registry_candidate *ret)
{
	const struct registry_service *s = registry_find_service(r, name);

	for (size_t k = 0; s && k < s->entry_count; k++)
		if (registry_is_candidate(s->entries[k]) && i-- == 0) {
			*ret = describe_candidate(r, s->entries[k], now);
			return true;
		}
	return false;
}

bool registry_find_candidate(
	const struct registry *r, const char *name, const struct peer_id *peer, mono_t now,
	struct registry_candidate *ret)
{
	const struct registry_entry *e = registry_find_entry(registry_find_service(r, name), RECORD_CANDIDATE, peer);

	if (!e || !registry_is_candidate(e))
		return false;
	*ret = describe_candidate(r, e, now);
	return true;
}

bool registry_read_copy(const struct registry_view *v, const struct registry_candidate *c, struct pg_status *ret)
{
	if (c->state == REPORT_STOPPED ||
		!pg_status_decode(json_string_value(json_object_get(c->report->details, PG_STATUS_KEY)), ret))
		return false;
	pg_status_compare(ret, &v->primary);
	return true;
}

/* ---- services ---- */

/* A stopped candidate may have an outdated definition, which does no harm until it runs. */
static void sum_up_candidates(const struct registry *r, const struct registry_service *s, mono_t now,
	struct registry_view *v)
{
	const char *definition = NULL;

	for (size_t i = 0; i < s->entry_count; i++) {
		struct registry_candidate c;

		if (!registry_is_candidate(s->entries[i]))
			continue;
		c = describe_candidate(r, s->entries[i], now);
		v->candidate_count++;
		v->hooks_behind += report_read_hook(c.report->details, c.state) != REPORT_HOOK_CURRENT;
		v->standby_count += c.state == REPORT_STANDBY && !c.is_last_choice && !peer_id_eq(&c.peer, &v->holder);
		if (!v->summary || peer_id_eq(&c.peer, &v->holder))
			v->summary = c.report->summary;
		if (c.state == REPORT_STOPPED)
			continue;
		v->definitions_differ |= definition && strcmp(definition, c.report->definition) != 0;
		definition = c.report->definition;
	}
}

static void set_state(struct registry_view *v, enum registry_state state, const char *problem, const char *detail)
{
	v->state = state;
	v->level = state == REGISTRY_STATE_STARTING ? REGISTRY_LEVEL_WARNING : REGISTRY_LEVEL_CRITICAL;
	v->names_holder = state != REGISTRY_STATE_NO_HOLDER;
	v->copy = PEER_ID_NONE;
	v->problem = problem;
	v->detail = detail && detail[0] ? detail : NULL;
}

static void describe_running(struct registry_view *v)
{
	v->state = REGISTRY_STATE_RUNNING;
	if (v->is_paused)
		v->problem = "paused: checks and voluntary moves are suspended";
	else if (v->standby_count == 0)
		v->problem = registry_no_standby;
	else if (v->definitions_differ)
		v->problem = "the definition differs between the nodes";
	v->level = v->problem ? REGISTRY_LEVEL_WARNING : REGISTRY_LEVEL_OK;
}

static void describe_holder(const struct registry *r, const struct registry_service *s, mono_t now,
	struct registry_view *v)
{
	struct registry_candidate c = {.state = REPORT_STOPPED};

	if (!registry_is_online(r, &v->holder)) {
		set_state(v, REGISTRY_STATE_FAILING, "is offline, and its lease has not expired yet", NULL);
		return;
	}
	(void)registry_find_candidate(r, s->name, &v->holder, now, &c); /* a plain lease client counts as stopped */
	switch (c.state) {
	case REPORT_RUNNING:
		describe_running(v);
		v->is_unproven = report_is_unproven(c.report);
		if (!json_object_get(c.report->details, REPORT_INTERRUPTED_KEY))
			break;
		set_state(v, REGISTRY_STATE_RUNNING, "holds the service, but it is interrupted", c.reason);
		v->level = REGISTRY_LEVEL_WARNING;
		break;
	case REPORT_STANDBY: /* its next report is on the way */
	case REPORT_STARTING: set_state(v, REGISTRY_STATE_STARTING, "is starting the service", c.reason); break;
	case REPORT_ELECTING: set_state(v, REGISTRY_STATE_STARTING, "is comparing the ranks of the candidates", NULL);
		break;
	case REPORT_STOPPING: set_state(v, REGISTRY_STATE_STARTING, "is stopping the service", c.reason); break;
	case REPORT_FAILING: set_state(v, REGISTRY_STATE_FAILING, "holds the service, but it is failing", c.reason);
		break;
	case REPORT_STUCK: set_state(v, REGISTRY_STATE_FAILING, "cannot stop the service", c.reason); break;
	case REPORT_NOT_READY:
	case REPORT_BACKOFF:
	case REPORT_STOPPED:
		set_state(v, REGISTRY_STATE_FAILING, "holds the lease, but does not report the service as running",
			c.reason);
		break;
	}
}

/* A node that has just started hears of the holder with the next renewal. */
static bool awaits_renewal(const struct registry_service *s, mono_t now)
{
	for (size_t i = 0; mono_before(now, s->unsure_until) && i < s->entry_count; i++) {
		const struct report *report = &s->entries[i]->record.report;

		if (registry_is_candidate(s->entries[i]) && claims_lease(report->state) &&
			!registry_is_superseded(s->entries[i]))
			return true;
	}
	return false;
}

/* A holder that has a quorum sends no renewals to a voter that it reaches only through a third member. Nor
 * does one that has missed the membership change which added this node. */
static bool has_distant_holder(const struct registry *r, const struct registry_service *s)
{
	for (size_t i = 0; i < s->entry_count; i++) {
		const struct record *record = &s->entries[i]->record;
		const struct registry_link *link = registry_find_link(r, &record->peer);

		if (!registry_is_candidate(s->entries[i]) || !claims_lease(record->report.state))
			continue;
		if (registry_is_superseded(s->entries[i]))
			continue;
		if (!link || peer_id_eq(&record->peer, &r->self))
			continue;
		if (link->member.is_online ? link->member.conn == 0 : link->probe.is_confirmed)
			return true;
	}
	return false;
}

/* The reason of one candidate stands for all, because a service that runs nowhere usually has one cause. */
static const char *find_unready_reason(const struct registry *r, const struct registry_service *s, mono_t now)
{
	for (size_t i = 0; i < s->entry_count; i++) {
		struct registry_candidate c;

		if (!registry_is_candidate(s->entries[i]))
			continue;
		c = describe_candidate(r, s->entries[i], now);
		if (c.state == REPORT_NOT_READY && c.report->state == REPORT_NOT_READY && c.reason[0])
			return c.reason;
	}
	return NULL;
}

static void describe_vacancy(const struct registry *r, const struct registry_service *s, mono_t now,
	struct registry_view *v)
{
	if (v->candidate_count == 0) {
		set_state(v, REGISTRY_STATE_NO_HOLDER,
			"all its candidates were removed from the cluster, or have lost their grant", NULL);
	} else if (has_distant_holder(r, s)) {
		set_state(v, REGISTRY_STATE_NO_HOLDER,
			"a candidate reports that it has the lease, but this node has no connection to it and cannot confirm that", NULL);
		v->level = REGISTRY_LEVEL_WARNING;
	} else if (awaits_renewal(s, now)) {
		set_state(v, REGISTRY_STATE_NO_HOLDER, "this node has just started and has not heard from a holder yet",
			NULL);
		v->level = REGISTRY_LEVEL_WARNING;
	} else if (s->lease.why) {
		set_state(v, REGISTRY_STATE_NO_HOLDER, "the lease cannot be granted", s->lease.why);
	} else if (v->standby_count == 0) {
		set_state(v, REGISTRY_STATE_NO_HOLDER, "no candidate is ready", find_unready_reason(r, s, now));
	} else {
		set_state(v, REGISTRY_STATE_NO_HOLDER, "no standby has taken over yet", NULL);
	}
}

/* A report about this node itself counts most, and one about a third node least. */
static void describe_tiebreak(
	const struct registry *r, const struct registry_service *s, mono_t now, struct registry_view *v)
{
	for (size_t i = 0; i < s->entry_count; i++) {
		struct registry_candidate c;
		const char *mac;

		if (!registry_is_candidate(s->entries[i]))
			continue;
		c = describe_candidate(r, s->entries[i], now);
		mac = json_string_value(json_object_get(c.report->details, REPORT_SERVED_BY_KEY));
		if (c.state != c.report->state)
			continue;
		if (report_is_without_quorum(c.report) && (c.is_self || !v->is_without_quorum || !v->names_holder)) {
			if (c.state == REPORT_FAILING)
				set_state(v, REGISTRY_STATE_FAILING, "is running without quorum, but it is failing",
					c.reason);
			else
				set_state(v, REGISTRY_STATE_RUNNING, "is running without quorum", c.reason);
			v->holder = c.peer;
		} else if (mac && v->state == REGISTRY_STATE_NO_HOLDER) {
			set_state(v, REGISTRY_STATE_RUNNING,
				"running without quorum on the server with this MAC address", mac);
			v->names_holder = false;
		} else {
			continue;
		}
		v->is_without_quorum = true;
		v->token = 0;
		if (v->state == REGISTRY_STATE_RUNNING)
			v->level = REGISTRY_LEVEL_WARNING;
	}
}

/* The lease and the report agree, and a probe (registry_probe.c) stands in for this node's failure detector. The
 * candidate itself stays offline, because the supervisors must not rely on a node that they cannot reach. */
static void describe_unreachable_holder(
	const struct registry *r, const struct registry_service *s, struct registry_view *v)
{
	const struct registry_entry *holder = registry_find_entry(s, RECORD_CANDIDATE, &v->holder);

	if (!holder || registry_is_online(r, &v->holder))
		return;
	if (!registry_is_online_anywhere(r, &v->holder))
		return;
	if (holder->record.report.token != v->token)
		return;
	if (!registry_reports_serving(holder))
		return;
	set_state(v, REGISTRY_STATE_RUNNING, "runs the service, but only other members see it online", NULL);
	v->level = REGISTRY_LEVEL_WARNING;
}

/* describe_candidate() has corrected the reports of older leases. */
static bool has_service(const struct registry_candidate *c, uint64_t lease_token)
{
	if (c->state == REPORT_FAILING)
		return c->report->token <= lease_token; /* otherwise the news of its lease is still on the way */
	return c->state == REPORT_RUNNING;
}

/* The lease admits one node, so the other one runs by its tiebreaker, or its supervisor has stalled while it did. */
static void describe_two_owners(
	const struct registry *r, const struct registry_service *s, mono_t now, struct registry_view *v)
{
	size_t owners = 0;

	for (size_t i = 0; i < s->entry_count; i++) {
		struct registry_candidate c;

		if (!registry_is_candidate(s->entries[i]))
			continue;
		c = describe_candidate(r, s->entries[i], now);
		owners += has_service(&c, s->lease.token);
	}
	if (owners < 2)
		return;
	set_state(v, REGISTRY_STATE_FAILING, "more than one server reports that it runs the service", NULL);
	v->names_holder = false;
}

/* The lease does not need the tiebreaker, so nothing else would show that the next failure ends the service. */
static void describe_silent_tiebreaker(
	const struct registry *r, const struct registry_service *s, mono_t now, struct registry_view *v)
{
	struct registry_candidate c, silent = {0};
	size_t live_count = 0, silent_count = 0;

	for (size_t i = 0; registry_candidate_at(r, s->name, i, now, &c); i++) {
		if (c.state == REPORT_STOPPED)
			continue;
		live_count++;
		if (!json_object_get(c.report->details, REPORT_TIEBREAKER_SILENT_KEY))
			continue;
		silent_count++;
		silent = c;
	}
	if (silent_count == 0)
		return;
	v->level = REGISTRY_LEVEL_WARNING;
	if (silent_count < live_count) {
		v->copy = silent.peer;
		v->problem = "cannot reach the tiebreaker";
	} else {
		v->problem = "the tiebreaker does not answer";
		v->detail = json_string_value(json_object_get(silent.report->details, REPORT_TIEBREAKER_KEY));
	}
}

/* Only an operator can resolve it, so it comes before the other warnings, which it often causes. */
static void describe_conflict(
	const struct registry *r, const struct registry_service *s, mono_t now, struct registry_view *v)
{
	for (size_t i = 0; i < s->entry_count; i++) {
		struct registry_candidate c;

		if (!s->entries[i]->record.report.exclusion.has_conflict)
			continue;
		c = describe_candidate(r, s->entries[i], now);
		if (c.state != REPORT_NOT_READY)
			continue;
		v->level = REGISTRY_LEVEL_WARNING;
		v->copy = c.peer;
		v->problem = "cannot take over";
		v->detail = c.report->reason;
		return;
	}
}

static void describe_order(const struct record *order, struct registry_view *v)
{
	if (!order)
		return;
	v->order = order->seq;
	v->restart_token = order->token;
	v->is_stopped = order->is_stopped;
	if (!v->is_stopped)
		return;
	v->stop = order;
	if (v->state == REGISTRY_STATE_NO_HOLDER)
		set_state(v, REGISTRY_STATE_STOPPED, "stopped by an operator", NULL);
	else if (v->state == REGISTRY_STATE_RUNNING)
		set_state(v, REGISTRY_STATE_RUNNING, "still running, although an operator stopped it", NULL);
	else
		return;
	v->names_holder = false;
	v->level = REGISTRY_LEVEL_WARNING;
}

/* A primary that blocks commits, or that its clients cannot reach, is an outage. Any other problem of a copy is the
 * reason only if the service has no other. */
static void describe_copies(
	const struct registry *r, const struct registry_service *s, mono_t now, struct registry_view *v)
{
	enum pg_problem worst = PG_PROBLEM_COUNT;
	struct registry_candidate c;
	struct pg_status copy;

	if (!registry_find_candidate(r, s->name, &v->holder, now, &c) || !registry_read_copy(v, &c, &copy))
		return;
	v->primary = copy;
	if (copy.has_problem[PG_PROBLEM_COMMITS_BLOCKED]) {
		v->level = REGISTRY_LEVEL_CRITICAL;
		v->copy = v->holder;
		v->problem = pg_problem_text(PG_PROBLEM_COMMITS_BLOCKED);
		v->detail = NULL;
	}
	if (copy.misses_virtual_ip) {
		v->level = REGISTRY_LEVEL_CRITICAL;
		v->copy = v->holder;
		v->problem = pg_problem_text(PG_PROBLEM_PREREQUISITE);
		v->detail = pg_prerequisite(PG_NEED_VIRTUAL_IP)->problem;
	}
	if (v->problem)
		return;
	for (size_t i = 0; registry_candidate_at(r, s->name, i, now, &c); i++) {
		if (!registry_read_copy(v, &c, &copy))
			continue;
		for (enum pg_problem p = 0; p < worst; p++)
			if (copy.has_problem[p]) {
				worst = p;
				v->level = REGISTRY_LEVEL_WARNING;
				v->copy = c.peer;
				v->problem = pg_problem_text(p);
				v->detail = p == PG_PROBLEM_PREREQUISITE ? pg_describe_unmet(copy.checks.unmet) : NULL;
			}
	}
}

/* The holder may be well while another candidate still runs the service, even one that is offline or has no supervisor.
 * Only its next report or registry_forget() ends that. */
static void describe_fencing(
	const struct registry *r, const struct registry_service *s, mono_t now, struct registry_view *v)
{
	struct registry_candidate c;

	for (size_t i = 0; registry_candidate_at(r, s->name, i, now, &c); i++) {
		if (report_is_stuck(c.report)) {
			v->level = REGISTRY_LEVEL_CRITICAL;
			v->copy = c.peer;
			v->problem = "may still run the service, because its stop is not confirmed";
			v->detail = c.state == REPORT_STOPPED && c.reason[0] ? c.reason : NULL;
			return;
		}
		if (c.state == REPORT_STOPPED)
			continue;
		if (!v->problem && json_object_get(c.report->details, REPORT_UNFENCED_KEY)) {
			v->level = REGISTRY_LEVEL_WARNING;
			v->copy = c.peer;
			v->problem = "could keep running the service after a failover";
		}
	}
}

/* The clients may be unserved if the hook has failed on the holder, so only that replaces another warning. */
static void describe_hooks(
	const struct registry *r, const struct registry_service *s, mono_t now, struct registry_view *v)
{
	enum report_hook worst = v->problem ? REPORT_HOOK_FAILED : REPORT_HOOK_CURRENT;
	struct registry_candidate c;

	if (v->hooks_behind == 0 || v->level == REGISTRY_LEVEL_CRITICAL || v->names_holder)
		return;
	for (size_t i = 0; registry_candidate_at(r, s->name, i, now, &c); i++) {
		enum report_hook hook = report_read_hook(c.report->details, c.state);
		bool is_failed_holder = hook == REPORT_HOOK_FAILED && peer_id_eq(&c.peer, &v->holder);

		if (hook <= worst && !is_failed_holder)
			continue;
		worst = hook;
		v->level = REGISTRY_LEVEL_WARNING;
		v->copy = c.peer;
		v->problem = hook == REPORT_HOOK_FAILED ? "has a failing --on-change command"
							: "has not finished its --on-change command";
		v->detail = NULL;
	}
}

static void describe_service(const struct registry *r, const struct registry_service *s, mono_t now,
	struct registry_view *v)
{
	const struct record *pause = registry_find_record(s, RECORD_PAUSE, NULL);
	const struct record *start = registry_find_record(s, RECORD_START, NULL);

	*v = (struct registry_view){.holder = s->lease.holder,
		.last_holder = start ? start->peer : PEER_ID_NONE,
		.is_paused = pause && pause->is_paused,
		.pause = pause && pause->is_paused ? pause : NULL,
		.failovers_seen = s->failovers_seen,
		.outages_seen = s->outages_seen};
	memcpy(v->name, s->name, sizeof(v->name));
	sum_up_candidates(r, s, now, v);
	if (peer_id_is_none(&v->holder)) {
		describe_vacancy(r, s, now, v);
	} else {
		v->token = s->lease.token;
		describe_holder(r, s, now, v);
	}
	if (v->state != REGISTRY_STATE_RUNNING) {
		describe_tiebreak(r, s, now, v);
		describe_unreachable_holder(r, s, v);
	} else if (!v->is_paused) {
		describe_silent_tiebreaker(r, s, now, v);
		describe_conflict(r, s, now, v);
	}
	describe_two_owners(r, s, now, v);
	describe_order(registry_find_record(s, RECORD_ORDER, NULL), v);
	if (v->state == REGISTRY_STATE_RUNNING)
		describe_copies(r, s, now, v);
	if (v->state == REGISTRY_STATE_RUNNING || v->state == REGISTRY_STATE_STOPPED)
		describe_fencing(r, s, now, v);
	if (v->state == REGISTRY_STATE_RUNNING)
		describe_hooks(r, s, now, v);
	if (v->state == REGISTRY_STATE_RUNNING)
		registry_describe_evidence(r, s, now, v);
	if (!start)
		return;
	v->since_ms = start->token == v->token ? start->time_ms : 0;
	v->failovers = start->failovers;
	v->failover_count = start->failover_count;
}

bool registry_get(const struct registry *r, const char *name, mono_t now, struct registry_view *ret)
{
	const struct registry_service *s = registry_find_service(r, name);

	if (!registry_is_listed(s))
		return false;
	describe_service(r, s, now, ret);
	registry_describe_outage(r, s, now, ret);
	return true;
}

const char *registry_after(const struct registry *r, const char *name)
{
	for (size_t i = registry_index_after(r, name); i < r->service_count; i++)
		if (registry_is_listed(r->services[i]))
			return r->services[i]->name;
	return NULL;
}

/* ---- changes over time ---- */

static void track_readiness(const struct registry *r, struct registry_service *s, mono_t now)
{
	for (size_t i = 0; i < s->entry_count; i++) {
		struct registry_entry *e = s->entries[i];
		struct registry_candidate c = {.state = REPORT_STOPPED};
		bool is_hook_behind;

		if (registry_is_candidate(e))
			c = describe_candidate(r, e, now);
		/* The delay of a failback is the time that a replica gets to catch up, so it begins after the hook. */
		is_hook_behind = c.report && report_read_hook(c.report->details, c.state) != REPORT_HOOK_CURRENT;
		if (e->was_hook_behind && !is_hook_behind)
			e->ready_since = now;
		e->was_hook_behind = is_hook_behind;
		e->ready_since = c.state == REPORT_STANDBY ? mono_min(e->ready_since, now) : MONO_NEVER;
		registry_track_availability(e, &c, now);
	}
}

static void track_vacancy(struct registry *r, struct registry_service *s, const struct registry_view *v, mono_t now)
{
	const struct record *start = registry_find_record(s, RECORD_START, NULL);
	struct registry_decision *d;

	if (!registry_is_listed(s) || v->state != REGISTRY_STATE_NO_HOLDER || has_distant_holder(r, s)) {
		s->is_vacant = false;
		s->vacant_at = MONO_NEVER;
	} else if (!s->is_vacant) {
		s->is_vacant = true;
		s->vacant_at = mono_add_ms(now, REGISTRY_VACANCY_MS);
	} else if (mono_reached(s->vacant_at, now) && awaits_renewal(s, now)) {
		s->vacant_at = s->unsure_until;
	} else if (mono_reached(s->vacant_at, now)) {
		s->vacant_at = MONO_NEVER;
		s->has_changed = true;
		d = registry_queue(r, REGISTRY_NO_HOLDER, s->name);
		d->failover = (struct failover){.token = start ? start->token : 0, .gap_ms = -1};
		d->failover.from = start ? start->peer : PEER_ID_NONE;
	}
}

/* A stalled supervisor cannot report that its resources stop, and the voters keep its lease for the rest of the term.
 */
static bool is_serving(const struct registry_service *s, const struct registry_view *v)
{
	const struct record *holder = registry_find_record(s, RECORD_CANDIDATE, &v->holder);

	return v->state == REGISTRY_STATE_RUNNING &&
	       !(holder && holder->report.cause == REPORT_CAUSE_STALLED && holder->report.cause_token == v->token);
}

void registry_track(struct registry *r, struct registry_service *s, mono_t now)
{
	const struct record *start = registry_find_record(s, RECORD_START, NULL);
	struct registry_view v;

	track_readiness(r, s, now);
	describe_service(r, s, now, &v);
	if (start && v.state == REGISTRY_STATE_STOPPED)
		s->ordered_token = start->token;
	if (v.state == REGISTRY_STATE_RUNNING && v.token != s->running_token) {
		s->running_token = v.token;
		s->renewed_at = now;
	}
	if (s->is_running && !is_serving(s, &v))
		s->stopped_at = now;
	s->is_running = is_serving(s, &v);
	if (!registry_is_listed(s))
		s->lease_until = MONO_NEVER; /* its lease is no longer reported */
	track_vacancy(r, s, &v, now);
	registry_track_outage(r, s, &v, now);
}

void registry_set_lease(struct registry *r, const char *name, const struct registry_lease *lease, mono_t now)
{
	struct registry_service *s = registry_find_service(r, name);
	bool has_holder = !peer_id_is_none(&lease->holder), has_changed;
	mono_t until = has_holder && lease->left_ms > 0 ? mono_add_ms(now, lease->left_ms + 1) : MONO_NEVER;

	if (!s)
		return;
	has_changed = !peer_id_eq(&lease->holder, &s->lease.holder) ||
		      (has_holder ? lease->token != s->lease.token : lease->why != s->lease.why);
	if (lease->token == s->running_token && !mono_is_never(until) &&
		mono_since_ms(until, s->lease_until) >= RENEWAL_MS)
		s->renewed_at = now;
	if (s->lease.lag_ms > 0 && s->lease.token == s->running_token)
		s->renewed_at = mono_max(s->renewed_at, mono_add_ms(now, -s->lease.lag_ms));
	s->lease = *lease;
	s->lease_until = until;
	/* Not `now` for a node that is sure, because a reader's clock value may be slightly older. */
	s->unsure_until = lease->unsure_ms > 0 ? mono_add_ms(now, lease->unsure_ms) : MONO_ZERO;
	s->has_changed |= has_changed;
	if (has_changed)
		registry_track(r, s, now);
}
