/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/diagnose/safe_drain.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"
#include "proto/service/job/job.h"

const char *safe_drain_step_name(enum safe_drain_step step)
{
	static const char *const names[] = {[SAFE_DRAIN_CHECK] = "check",
		[SAFE_DRAIN_RESTART_LEASE] = "restart_lease",
		[SAFE_DRAIN_ANNOUNCE] = "announce",
		[SAFE_DRAIN_LEASES] = "leases",
		[SAFE_DRAIN_SERVICES] = "services",
		[SAFE_DRAIN_DONE] = "done",
		[SAFE_DRAIN_FAILED] = "failed"};

	return names[step];
}

__attribute__((format(printf, 3, 4))) static void enter_step(struct safe_drain *d, enum safe_drain_step step,
	const char *fmt, ...)
{
	va_list ap;

	assert(d->is_announced || step <= SAFE_DRAIN_ANNOUNCE);
	assert(!d->is_announced || step != SAFE_DRAIN_ANNOUNCE);
	d->step = step;
	va_start(ap, fmt);
	(void)vsnprintf(d->reason, sizeof(d->reason), fmt, ap);
	va_end(ap);
}

void safe_drain_init(struct safe_drain *d, enum operation_kind kind)
{
	assert(kind == OPERATION_DRAIN || kind == OPERATION_LEAVE);
	*d = (struct safe_drain){.kind = kind};
	enter_step(d, SAFE_DRAIN_CHECK, "checking the other members");
}

void safe_drain_deinit(struct safe_drain *d)
{
	consequences_deinit(&d->accepted);
	drain_handovers_deinit(&d->handovers);
	free(d->services);
	d->services = NULL;
	d->service_count = 0;
	free(d->commands);
	d->commands = NULL;
	d->command_count = 0;
}

void safe_drain_note_announced(struct safe_drain *d)
{
	assert(d->step == SAFE_DRAIN_ANNOUNCE);
	d->is_announced = true;
}

void safe_drain_note_timeline(struct safe_drain *d, const struct drain_timeline *t)
{
	drain_note_takeovers(&d->handovers, t);
	for (size_t i = 0; i < d->command_count; i++)
		d->commands[i].is_finished |= drain_has_event(t, "lease_finished", d->commands[i].lease);
}

/* Each of the functions pass_*() returns true, or enters the step at which the drain has to wait. */

static bool pass_check(struct safe_drain *d, const struct consequences *list)
{
	const struct consequence *blocker = consequences_find_blocker(list);

	if (blocker)
		enter_step(d, SAFE_DRAIN_CHECK, "%s", blocker->text);
	return !blocker;
}

static const struct pg_status *find_primary(const struct service_facts *s)
{
	for (size_t i = 0; i < s->candidate_count; i++)
		if (s->candidates[i].is_holder && s->candidates[i].has_copy)
			return &s->candidates[i].copy;
	return NULL;
}

/* The reports of a database lag behind a new failover slot, and behind an error in the primary's configuration. */
static bool pass_database_reports(struct safe_drain *d, const struct node_facts *f, int64_t now_ms)
{
	if (!d->has_begun)
		d->begun_ms = now_ms;
	d->has_begun = true;
	for (size_t i = 0; i < f->service_count; i++) {
		const struct service_facts *s = &f->services[i];
		const struct pg_status *primary = find_primary(s);
		const int64_t age_ms = now_ms - d->begun_ms;

		if (!primary)
			continue;
		if (s->is_holder && primary->syncs_slots && age_ms < PG_STATUS_SLOTS_MS) {
			enter_step(d, SAFE_DRAIN_CHECK, "checking the failover slots of service '%s'", s->name);
			return false;
		}
		if (s->is_standby && s->standby_count == 1 && primary->mode.async_fallback &&
			age_ms < PG_STATUS_FALLBACK_MS) {
			enter_step(d, SAFE_DRAIN_CHECK, "checking that service '%s' can commit without a standby",
				s->name);
			return false;
		}
	}
	return true;
}

/* A member can leave without quorum, so it takes no turn. But the server that has one may count on it. */
static bool pass_foreign_turn(struct safe_drain *d, const struct node_facts *f)
{
	const size_t turn = node_facts_find_turn(f);

	if (turn == NO_SERVER || f->servers[turn].is_self || !consequences_depend_on_other_drains(f))
		return true;
	enter_step(d, SAFE_DRAIN_RESTART_LEASE, "%s holds the restart lease",
		node_facts_find_lease(f, LEASE_RESTART)->holder_name);
	return false;
}

static bool pass_restart_lease(struct safe_drain *d, const struct node_facts *f)
{
	const struct lease_facts *l = node_facts_find_lease(f, LEASE_RESTART);

	if (d->kind == OPERATION_LEAVE)
		return pass_foreign_turn(d, f);
	d->wants_restart_lease = true;
	if (l && l->here == LEASES_HELD)
		return true;
	if (l && l->holder_token)
		enter_step(d, SAFE_DRAIN_RESTART_LEASE, "%s holds the restart lease", l->holder_name);
	else if (l && l->obstacle)
		enter_step(d, SAFE_DRAIN_RESTART_LEASE, "requesting the restart lease: %s", l->obstacle);
	else
		enter_step(d, SAFE_DRAIN_RESTART_LEASE, "requesting the restart lease");
	return false;
}

/* ---- leases ---- */

static void observe_leases(struct safe_drain *d, const struct node_facts *f, int64_t now_ms)
{
	struct drain_lease *observed;

	for (size_t i = 0; i < f->lease_count; i++)
		drain_track_lease(&d->handovers, f->leases[i].name);
	observed = xcalloc(d->handovers.count + 1, sizeof(*observed));
	for (size_t i = 0; i < d->handovers.count; i++) {
		const struct lease_facts *l = node_facts_find_lease(f, d->handovers.entries[i].lease);

		observed[i].is_taken = d->handovers.entries[i].is_taken;
		if (!l)
			continue;
		observed[i].is_held_here = lease_facts_is_held_here(l);
		observed[i].is_wanted = l->waiter_count > 0;
		observed[i].other_token = l->holder_token;
	}
	drain_observe_leases(&d->handovers, observed, now_ms);
	free(observed);
}

static bool pass_leases(struct safe_drain *d)
{
	if (d->handovers.count == 0)
		return true;
	enter_step(d, SAFE_DRAIN_LEASES, "no other node has taken over lease '%s' yet", d->handovers.entries[0].lease);
	return false;
}

/* A job keeps its lease until it has recorded its result. */
static bool pass_jobs(struct safe_drain *d, const struct node_facts *f)
{
	for (size_t i = 0; i < f->lease_count; i++) {
		const char *job = job_name_of(f->leases[i].name);

		if (!job || !lease_facts_is_held_here(&f->leases[i]))
			continue;
		enter_step(d, SAFE_DRAIN_LEASES, "job '%s' is still running on this node", job);
		return false;
	}
	return true;
}

/* A removed holder cannot hand its leases over, so they would have to expire. */
static bool pass_release(struct safe_drain *d, const struct node_facts *f)
{
	for (size_t i = 0; i < f->lease_count; i++) {
		if (!lease_facts_is_held_here(&f->leases[i]))
			continue;
		enter_step(d, SAFE_DRAIN_LEASES, "this node has not released lease '%s' yet", f->leases[i].name);
		return false;
	}
	return true;
}

/* ---- the commands of `lease run` ---- */

bool safe_drain_moves_command(const struct node_facts *f, const struct lease_facts *l)
{
	if (!consequences_is_plain_lease(f, l) || job_name_of(l->name))
		return false;
	return lease_facts_is_held_here(l) && l->waiter_count > 0;
}

static void watch_commands(struct safe_drain *d, const struct node_facts *f)
{
	free(d->commands);
	d->commands = xcalloc(f->lease_count + 1, sizeof(*d->commands));
	d->command_count = 0;
	for (size_t i = 0; i < f->lease_count; i++)
		if (safe_drain_moves_command(f, &f->leases[i]))
			memcpy(d->commands[d->command_count++].lease, f->leases[i].name, LEASE_NAME_SIZE);
}

static void observe_commands(struct safe_drain *d, const struct node_facts *f, int64_t now_ms)
{
	for (struct safe_drain_command *c = d->commands; c < d->commands + d->command_count; c++) {
		const struct lease_facts *l = node_facts_find_lease(f, c->lease);
		const bool is_here = l && lease_facts_is_held_here(l);
		const uint64_t token = l && !is_here ? l->holder_token : 0;
		const bool is_vacant = !is_here && !token && (!l || l->waiter_count == 0);

		if (token != c->token || is_vacant != c->is_vacant)
			c->since_ms = now_ms;
		c->token = token;
		c->is_vacant = is_vacant;
	}
}

static bool pass_commands(struct safe_drain *d, int64_t now_ms)
{
	for (size_t i = 0; i < d->command_count && !d->is_forced; i++) {
		const struct safe_drain_command *c = &d->commands[i];

		if (c->is_finished)
			continue;
		if (c->is_vacant && now_ms - c->since_ms >= SAFE_DRAIN_FAILURE_MS)
			enter_step(d, SAFE_DRAIN_FAILED,
				"the command under lease '%s' was stopped here, and no other node keeps it running",
				c->lease);
		else if (!c->token || now_ms - c->since_ms < SAFE_DRAIN_PROOF_MS)
			enter_step(d, SAFE_DRAIN_LEASES,
				"checking that the command under lease '%s' runs on another node", c->lease);
		else
			continue;
		return false;
	}
	return true;
}

/* ---- services ---- */

/* If an earlier command has drained the node, the facts no longer show which services ran here. */
static bool must_watch(const struct service_facts *s, const struct node_facts *f)
{
	return f->is_drained ? s->is_candidate : s->is_holder;
}

static void watch_services(struct safe_drain *d, const struct node_facts *f)
{
	free(d->services);
	d->services = xcalloc(f->service_count + 1, sizeof(*d->services));
	d->service_count = 0;
	for (size_t i = 0; i < f->service_count; i++)
		if (must_watch(&f->services[i], f))
			memcpy(d->services[d->service_count++].name, f->services[i].name, LEASE_NAME_SIZE);
}

enum succession { SUCCESSION_OPEN, SUCCESSION_COMPLETE, SUCCESSION_STRANDED };

static enum succession assess_succession(const struct service_facts *s)
{
	if (!s) /* it has been removed */
		return SUCCESSION_COMPLETE;
	if (s->is_holder) /* it keeps the service until a successor answers */
		return s->has_silent_supervisor && s->standby_count == 0 ? SUCCESSION_STRANDED : SUCCESSION_OPEN;
	if (s->is_candidate && s->candidate_count == 1) /* it ends with its only server */
		return SUCCESSION_COMPLETE;
	switch (s->state) {
	case REGISTRY_STATE_RUNNING:
	case REGISTRY_STATE_STOPPED: return SUCCESSION_COMPLETE;
	case REGISTRY_STATE_STARTING: return SUCCESSION_OPEN;
	case REGISTRY_STATE_NO_HOLDER:
	case REGISTRY_STATE_FAILING: break;
	}
	return s->standby_count + s->starting_count > 0 ? SUCCESSION_OPEN : SUCCESSION_STRANDED;
}

static bool pass_stranded(struct safe_drain *d, const struct node_facts *f, int64_t now_ms)
{
	for (size_t i = 0; i < d->service_count; i++) {
		struct safe_drain_service *s = &d->services[i];

		if (!s->is_stranded)
			s->stranded_since_ms = now_ms;
		s->is_stranded = assess_succession(node_facts_find_service(f, s->name)) == SUCCESSION_STRANDED;
		if (s->is_stranded && now_ms - s->stranded_since_ms >= SAFE_DRAIN_FAILURE_MS) {
			enter_step(d, SAFE_DRAIN_FAILED, "no other node could start service '%s'", s->name);
			return false;
		}
	}
	return true;
}

static void observe_proofs(struct safe_drain *d, const struct node_facts *f, int64_t now_ms)
{
	for (size_t i = 0; i < d->service_count; i++) {
		const struct service_facts *s = node_facts_find_service(f, d->services[i].name);

		d->services[i].answer = WORKING_YES;
		if (!s || s->is_holder || s->state != REGISTRY_STATE_RUNNING)
			continue;
		d->services[i].answer = working_judge(&d->services[i].working, &s->working, now_ms);
	}
}

static bool pass_services(struct safe_drain *d, const struct node_facts *f)
{
	for (size_t i = 0; i < d->service_count; i++) {
		const char *name = d->services[i].name;

		if (assess_succession(node_facts_find_service(f, name)) != SUCCESSION_COMPLETE)
			enter_step(d, SAFE_DRAIN_SERVICES, "service '%s' is not running on another node yet", name);
		else if (d->services[i].answer == WORKING_NO && !d->is_forced)
			enter_step(d, SAFE_DRAIN_FAILED, "service '%s' does not work: its new holder %s", name,
				d->services[i].working.problem);
		else if (d->services[i].answer == WORKING_NOT_YET && !d->is_forced)
			enter_step(d, SAFE_DRAIN_SERVICES, "checking that service '%s' works: its new holder %s", name,
				d->services[i].working.problem);
		else
			continue;
		return false;
	}
	return true;
}

/* ---- the two phases ---- */

static void prepare(struct safe_drain *d, const struct node_facts *f, int64_t now_ms)
{
	consequences_deinit(&d->accepted);
	d->accepted = consequences_predict(&(struct operation){.kind = d->kind, .is_forced = d->is_forced}, f);
	for (size_t i = 0; i < d->accepted.count; i++)
		if (d->accepted.all[i].type == CONSEQUENCE_JOB_RUNNING) /* it will have ended */
			d->accepted.all[i].severity = SEVERITY_INFO;
	/* A node that cannot drain must not keep the others from it. */
	d->wants_restart_lease = false;
	if (!pass_check(d, &d->accepted))
		return;
	if (!pass_database_reports(d, f, now_ms))
		return;
	/* The same facts show the lease as held and the check as passed, so no other drain can lie between the two. */
	if (!pass_restart_lease(d, f))
		return;
	/* A fast handover leaves no sign of what ran here. */
	watch_services(d, f);
	if (d->kind == OPERATION_DRAIN) {
		watch_commands(d, f);
		observe_leases(d, f, now_ms);
	}
	enter_step(d, SAFE_DRAIN_ANNOUNCE, "announcing the drain to the members");
}

/* A member may have failed since the announcement. */
static void finish(struct safe_drain *d, const struct node_facts *f)
{
	const struct operation op = {.kind = d->kind, .is_forced = d->is_forced};
	struct consequences list = consequences_predict(&op, f);
	const struct consequence *tiebreak = consequences_find(&list, CONSEQUENCE_TIEBREAKER_DECIDES);
	char quorum[CONSEQUENCES_QUORUM_SIZE];

	if (pass_check(d, &list) && pass_restart_lease(d, f)) {
		if (d->kind == OPERATION_LEAVE)
			enter_step(d, SAFE_DRAIN_DONE, "no service or lease is held on this node");
		else if (tiebreak)
			enter_step(d, SAFE_DRAIN_DONE, "the other server stays online, and has a tiebreaker");
		else
			enter_step(d, SAFE_DRAIN_DONE, "%s", consequences_describe_quorum(f, quorum));
	}
	consequences_deinit(&list);
}

static void hand_over(struct safe_drain *d, const struct node_facts *f, int64_t now_ms)
{
	if (d->kind == OPERATION_DRAIN)
		observe_leases(d, f, now_ms);
	observe_commands(d, f, now_ms);
	observe_proofs(d, f, now_ms);
	if (!pass_stranded(d, f, now_ms))
		return;
	if (!pass_jobs(d, f))
		return;
	if (d->kind == OPERATION_LEAVE && !pass_release(d, f))
		return;
	if (!pass_leases(d))
		return;
	if (!pass_services(d, f))
		return;
	if (!pass_commands(d, now_ms))
		return;
	finish(d, f);
}

/* ---- an immediate drain ---- */

static void prepare_immediate(struct safe_drain *d, const struct node_facts *f)
{
	consequences_deinit(&d->accepted);
	d->accepted = consequences_predict(&(struct operation){.kind = d->kind}, f);
	d->wants_restart_lease = true;
	watch_services(d, f);
	watch_commands(d, f);
	enter_step(d, SAFE_DRAIN_ANNOUNCE, "announcing the drain to the members");
}

static void follow_services(struct safe_drain *d, const struct node_facts *f, int64_t now_ms)
{
	observe_commands(d, f, now_ms);
	observe_proofs(d, f, now_ms);
	if (pass_stranded(d, f, now_ms) && pass_services(d, f) && pass_commands(d, now_ms))
		enter_step(d, SAFE_DRAIN_DONE, "its services run on other nodes");
}

void safe_drain_advance(struct safe_drain *d, const struct node_facts *f, int64_t now_ms)
{
	assert(d->step != SAFE_DRAIN_DONE && d->step != SAFE_DRAIN_FAILED);
	if (!d->is_announced && d->is_immediate)
		prepare_immediate(d, f);
	else if (!d->is_announced)
		prepare(d, f, now_ms);
	else if (f->is_drained && d->is_immediate)
		follow_services(d, f, now_ms);
	else if (f->is_drained)
		hand_over(d, f, now_ms);
	else if (d->kind == OPERATION_LEAVE && node_facts_find_self(f) == NO_SERVER)
		hand_over(d, f, now_ms); /* the removal has ended the drain */
	else
		enter_step(d, SAFE_DRAIN_FAILED, "another client has undrained this node");
}
