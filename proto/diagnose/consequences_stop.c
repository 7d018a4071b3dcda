/* SPDX-License-Identifier: Apache-2.0 */
/* consequences_stop.c: the consequences of a drain, stop, upgrade or removal of this node.
 *
 * An unknown outcome is a warning. Evidence is missing while members run an earlier release, so a refusal would prevent
 * the upgrade that supplies it. */
#include <stdio.h>
#include <stdlib.h>

#include "proto/diagnose/consequences.h"
#include "proto/service/job/job.h"

enum absent {
	ABSENT_NONE = 0,
	ABSENT_SELF = 1,
	ABSENT_OTHERS = 2, /* those that are not dependable */
	ABSENT_BOTH = ABSENT_SELF | ABSENT_OTHERS,
	ABSENT_COUNT
};

static enum presence *new_presence(const struct node_facts *f, enum absent absent)
{
	enum presence *presence = forecast_new_presence(f);

	for (size_t i = 0; i < f->server_count; i++) {
		if (f->servers[i].is_self)
			presence[i] = absent & ABSENT_SELF ? PRESENCE_STOPS : PRESENCE_STAYS;
		else if (!server_facts_is_dependable(&f->servers[i]))
			presence[i] = absent & ABSENT_OTHERS ? PRESENCE_STOPS : PRESENCE_STAYS;
	}
	return presence;
}

/* ---- the quorum ---- */

static struct quorum_forecast forecast_quorum_without(const struct node_facts *f, enum absent absent)
{
	enum presence *presence = new_presence(f, absent);
	const struct quorum_forecast q = forecast_quorum(f, presence);

	free(presence);
	return q;
}

struct quorum_forecast consequences_forecast_stop(const struct node_facts *f)
{
	return forecast_quorum_without(f, ABSENT_BOTH);
}

static bool has_other_drained_voter(const struct node_facts *f, enum electorate e)
{
	for (size_t i = 0; i < f->server_count; i++) {
		const struct server_facts *server = &f->servers[i];

		if (server->is_self || !server->is_online || server->is_restarting)
			continue;
		if (server->votes[e] && server->is_drained)
			return true;
	}
	return false;
}

static bool loses_relay(const struct node_facts *f)
{
	for (size_t i = 0; i < f->server_count; i++)
		if (f->servers[i].is_relay && (f->servers[i].is_self || !server_facts_is_dependable(&f->servers[i])))
			return true;
	return false;
}

const char *consequences_describe_quorum(const struct node_facts *f, char to[CONSEQUENCES_QUORUM_SIZE])
{
	const struct quorum_forecast q = consequences_forecast_stop(f);
	const size_t voters = f->voter_count[q.electorate], quorum = node_facts_quorum(f, q.electorate);
	const char *noun = f->has_roles ? "voters" : "members";

	if (q.electorate == ELECTORATE_LEASES)
		noun = "lease voters";
	if (q.connected < q.online)
		(void)snprintf(to, CONSEQUENCES_QUORUM_SIZE,
			"%s, so only %zu of %zu %s would stay connected; quorum is %zu",
			loses_relay(f) ? "no relay would remain" : "some of the others cannot reach each other",
			q.connected, voters, noun, quorum);
	else
		(void)snprintf(to, CONSEQUENCES_QUORUM_SIZE, "%zu of %zu %s would stay %s%s; quorum is %zu",
			q.online, voters, noun, q.electorate == ELECTORATE_LEASES ? "able to vote" : "online",
			has_other_drained_voter(f, q.electorate) ? " and not drained" : "",
			quorum);
	return to;
}

static bool has_tiebreaker(const struct service_facts *s)
{
	return s->live_count > 0 && s->tiebreaker_count == s->live_count;
}

static bool is_only_candidate(const struct service_facts *s)
{
	return s->is_candidate && s->candidate_count == 1;
}

/* A pair that relies on a tiebreaker has accepted that either server's absence ends the quorum. */
static bool is_pair_with_tiebreaker(const struct node_facts *f, const struct quorum_forecast *q)
{
	if (f->voter_count[q->electorate] != 2)
		return false;
	if (q->online != 1)
		return false;
	for (size_t i = 0; i < f->service_count; i++)
		if (has_tiebreaker(&f->services[i]))
			return true;
	return false;
}

static bool service_needs_quorum(const struct service_facts *s)
{
	if (s->is_stopped)
		return false;
	if (!has_tiebreaker(s))
		return true;
	if (is_only_candidate(s)) /* it ends with this node, with or without quorum */
		return false;
	return s->state != REGISTRY_STATE_RUNNING; /* only a running service is known to continue */
}

static bool is_in_use(const struct lease_facts *l)
{
	return l->holder_token != 0 || l->waiter_count > 0 || l->here != LEASES_NOT_WANTED;
}

static void predict_pair(struct consequences *list, const struct node_facts *f, const char *quorum)
{
	for (size_t i = 0; i < f->service_count; i++) {
		const struct service_facts *s = &f->services[i];

		if (!service_needs_quorum(s))
			continue;
		consequences_add(list, CONSEQUENCE_LOSES_QUORUM, SEVERITY_BLOCKING, s->name,
			"stopping this node loses quorum, and service '%s' %s: %s", s->name,
			has_tiebreaker(s) ? "is not running" : "has no working tiebreaker", quorum);
		return;
	}
	for (size_t i = 0; i < f->lease_count; i++) {
		const struct lease_facts *l = &f->leases[i];

		if (!consequences_is_plain_lease(f, l) || !is_in_use(l))
			continue;
		consequences_add(list, CONSEQUENCE_LOSES_QUORUM, SEVERITY_BLOCKING, l->name,
			"stopping this node loses quorum, which lease '%s' needs: %s", l->name, quorum);
		return;
	}
	consequences_add(list, CONSEQUENCE_TIEBREAKER_DECIDES, SEVERITY_WARNING, NULL,
		"while this node is down, the pair has no quorum, and its services depend on their tiebreaker");
}

static bool weakens_quorum(const struct node_facts *f, enum absent from, enum absent to)
{
	const struct quorum_forecast before = forecast_quorum_without(f, from), after = forecast_quorum_without(f, to);

	return after.answer < before.answer || after.connected < before.connected;
}

/* A non-voting member may stop even without a quorum, unless it connects voters or still grants leases. */
static bool affects_quorum(const struct node_facts *f)
{
	if (!f->is_non_voting)
		return true;
	return weakens_quorum(f, ABSENT_NONE, ABSENT_SELF) || weakens_quorum(f, ABSENT_OTHERS, ABSENT_BOTH);
}

static void predict_quorum(struct consequences *list, const struct node_facts *f)
{
	const struct quorum_forecast q = consequences_forecast_stop(f);
	char quorum[CONSEQUENCES_QUORUM_SIZE];

	if (f->server_count == 0) {
		consequences_add(list, CONSEQUENCE_NOT_MEMBER, SEVERITY_BLOCKING, NULL,
			"this node is not a member of a cluster yet");
		return;
	}
	if (q.answer == FORECAST_YES)
		return;
	if (!affects_quorum(f))
		return;
	(void)consequences_describe_quorum(f, quorum);
	if (q.answer == FORECAST_UNKNOWN)
		consequences_add(list, CONSEQUENCE_OUTCOME_UNKNOWN, SEVERITY_WARNING, NULL, "the quorum %s",
			forecast_reason_text(q.reason));
	else if (is_pair_with_tiebreaker(f, &q))
		predict_pair(list, f, quorum);
	else
		consequences_add(list, CONSEQUENCE_LOSES_QUORUM, SEVERITY_BLOCKING, NULL,
			"stopping this node loses quorum: %s", quorum);
}

/* ---- services ---- */

/* Does the list already name the quorum as the cause, for all services at once? */
static bool is_explained(const struct consequences *list, const struct service_forecast *outcome)
{
	const struct consequence *unknown = consequences_find(list, CONSEQUENCE_OUTCOME_UNKNOWN);

	if (outcome->reason == FORECAST_REASON_CUT_OFF)
		return consequences_find(list, CONSEQUENCE_LOSES_QUORUM) != NULL;
	if (outcome->reason == FORECAST_REASON_UNKNOWN_PATH)
		return unknown && !unknown->subject[0];
	return false;
}

static void add_outage(struct consequences *list, const struct service_facts *s, const struct service_forecast *outcome)
{
	if (outcome->answer != FORECAST_YES && !is_explained(list, outcome))
		consequences_add_outage(list, SEVERITY_BLOCKING, s, outcome);
}

/* By consequences_predict_loss(), which also says what is lost. */
static bool has_named_loss(const struct service_facts *s, const struct service_forecast *outcome)
{
	if (outcome->reason != FORECAST_REASON_LOSES_RESOURCES)
		return false;
	return s->lacking_count == s->standby_count || s->has_ranks;
}

static void predict_held_service(struct consequences *list, const struct operation *op, const struct service_facts *s,
	const struct service_forecast *outcome)
{
	if (is_only_candidate(s)) {
		const bool is_accepted = op->is_forced || s->is_stopped;

		consequences_add(list, CONSEQUENCE_SERVICE_STOPS, is_accepted ? SEVERITY_WARNING : SEVERITY_BLOCKING,
			s->name, "service '%s' runs on this node and has no other candidate, so it goes down", s->name);
		return;
	}
	if (outcome->reason == FORECAST_REASON_NO_STANDBY && s->last_choice_count > 0) {
		consequences_add(list, CONSEQUENCE_NO_STANDBY, SEVERITY_BLOCKING, s->name,
			"service '%s' runs on this node and could move to %s, which may be unable to serve clients",
			s->name, s->last_choice_name);
		return;
	}
	if (outcome->reason == FORECAST_REASON_NO_STANDBY) {
		consequences_add(list, CONSEQUENCE_NO_STANDBY, SEVERITY_BLOCKING, s->name,
			"service '%s' runs on this node and has no ready standby, so it goes down", s->name);
		return;
	}
	consequences_predict_loss(list, SEVERITY_BLOCKING, s);
	consequences_predict_emptied_tables(list, s);
	if (!has_named_loss(s, outcome))
		add_outage(list, s, outcome);
	if (outcome->reason == FORECAST_REASON_NO_PROMOTION)
		return;
	if (s->is_paused && !op->is_forced) {
		consequences_add(list, CONSEQUENCE_PAUSED, SEVERITY_BLOCKING, s->name,
			"service '%s' runs on this node and is paused, so it must not move until it is resumed",
			s->name);
		return;
	}
	if (s->is_paused) {
		consequences_add(list, CONSEQUENCE_PAUSED, SEVERITY_WARNING, s->name,
			"service '%s' is paused, but it moves to a standby all the same", s->name);
		return;
	}
	consequences_add(
		list, CONSEQUENCE_SERVICE_MOVES, SEVERITY_INFO, s->name, "service '%s' moves to a standby", s->name);
}

static bool is_worse(const struct service_forecast *after, const struct service_forecast *before)
{
	if (after->answer != before->answer)
		return after->answer < before->answer;
	return after->answer == FORECAST_YES && after->is_holder_cut_off && !before->is_holder_cut_off;
}

/* Replication goes on while this node is cut off from the cluster, and takes the primary as offline. */
static bool streams_from_offline_primary(const struct node_facts *f, const struct service_facts *s)
{
	bool streams = false, is_primary_offline = false;

	if (service_facts_find_running(s))
		return false;
	for (size_t i = 0; i < s->candidate_count; i++) {
		const struct candidate_facts *c = &s->candidates[i];

		if (f->servers[c->server].is_self)
			streams =
				c->has_copy && c->copy.is_synchronous && !c->copy.has_problem[PG_PROBLEM_NOT_STREAMING];
		else if (!f->servers[c->server].is_online && c->reported == REPORT_RUNNING)
			is_primary_offline = true;
	}
	return streams && is_primary_offline;
}

/* The holder has the lease, so it reaches voters that this node does not see, perhaps through this node's relay. */
static bool may_relay_for_holder(
	const struct node_facts *f, const struct service_facts *s, const struct service_forecast *present)
{
	const size_t self = node_facts_find_self(f);

	if (self == NO_SERVER || !f->servers[self].is_relay)
		return false;
	return service_facts_find_running(s) && present->is_holder_cut_off;
}

/* Returns the outcome that this node's absence causes, whether or not the drained servers stop too; NULL if none. */
static const struct service_forecast *find_harm(const struct service_facts *s, const struct service_forecast *outcomes)
{
	if (is_worse(&outcomes[ABSENT_BOTH], &outcomes[ABSENT_OTHERS]))
		return &outcomes[ABSENT_BOTH];
	if (is_worse(&outcomes[ABSENT_SELF], &outcomes[ABSENT_NONE]))
		return &outcomes[ABSENT_SELF];
	/* Commits that are blocked already may be waiting for this copy to catch up. */
	if (s->is_candidate && outcomes[ABSENT_BOTH].reason == FORECAST_REASON_COMMITS_BLOCKED)
		return &outcomes[ABSENT_BOTH];
	/* A promotion that is under way may need this copy's answer, and then its acknowledgements. */
	if (s->is_candidate && s->has_copies && s->starting_count > 0 && outcomes[ABSENT_BOTH].answer == FORECAST_NO)
		return &outcomes[ABSENT_BOTH];
	return NULL;
}

static void add_harm(struct consequences *list, const struct service_facts *s, const struct service_forecast *harm)
{
	if (harm->answer == FORECAST_YES)
		consequences_add(list, CONSEQUENCE_SERVICE_MOVES, SEVERITY_WARNING, s->name,
			"service '%s' fails over, because its holder needs this node to reach a quorum", s->name);
	else
		add_outage(list, s, harm);
}

static void predict_other_service(
	struct consequences *list, const struct service_facts *s, const struct service_forecast *harm)
{
	const bool is_last_standby = s->is_standby && s->standby_count == 1;

	if (s->is_stopped)
		return;
	if (is_last_standby && s->state != REGISTRY_STATE_RUNNING) { /* it may be on its way to this node */
		consequences_add(list, CONSEQUENCE_NO_STANDBY, SEVERITY_BLOCKING, s->name,
			"service '%s' is not running, and this node is its only ready standby", s->name);
		return;
	}
	if (is_last_standby && s->working.reach == REGISTRY_REACH_UNREACHABLE) {
		consequences_add(list, CONSEQUENCE_NO_STANDBY, SEVERITY_BLOCKING, s->name,
			"service '%s' is unreachable on its holder, and this node is its only ready standby", s->name);
		return;
	}
	if (harm)
		add_harm(list, s, harm);
	if (is_last_standby)
		consequences_add(list, CONSEQUENCE_LAST_STANDBY, SEVERITY_WARNING, s->name,
			"service '%s' loses its last ready standby", s->name);
}

static void predict_service(struct consequences *list, const struct operation *op, const struct service_facts *s,
	const struct service_forecast *outcomes)
{
	const struct service_forecast *harm = find_harm(s, outcomes);

	if (op->kind == OPERATION_UPGRADE) { /* this node's services and copies keep running, but it forwards nothing */
		if (harm && harm->is_holder_cut_off)
			add_harm(list, s, harm);
	} else if (s->is_holder) {
		predict_held_service(list, op, s, &outcomes[ABSENT_BOTH]);
	} else {
		predict_other_service(list, s, harm);
	}
}

/* `after` differs from `f` if this node is also removed. */
static void predict_services(struct consequences *list, const struct operation *op, const struct node_facts *f,
	const struct node_facts *after)
{
	struct service_forecast outcomes[ABSENT_COUNT];
	struct forecast forecasts[ABSENT_COUNT];

	for (enum absent absent = 0; absent < ABSENT_COUNT; absent++) {
		enum presence *presence = new_presence(f, absent);

		forecasts[absent] = forecast_run(absent & ABSENT_SELF ? after : f, presence);
		free(presence);
	}
	for (size_t i = 0; i < f->service_count; i++) {
		for (enum absent absent = 0; absent < ABSENT_COUNT; absent++)
			outcomes[absent] = forecasts[absent].services[i];
		if (may_relay_for_holder(f, &f->services[i], &outcomes[ABSENT_NONE]))
			outcomes[ABSENT_NONE] = (struct service_forecast){.answer = FORECAST_YES};
		if (streams_from_offline_primary(f, &f->services[i]))
			outcomes[ABSENT_BOTH] = (struct service_forecast){
				.answer = FORECAST_NO, .reason = FORECAST_REASON_COMMITS_BLOCKED};
		predict_service(list, op, &f->services[i], outcomes);
	}
	for (enum absent absent = 0; absent < ABSENT_COUNT; absent++)
		forecast_deinit(&forecasts[absent]);
}

/* The node keeps voting until its removal, which has its own check and may remove others too. So this only warns. */
static void predict_leave(struct consequences *list, const struct operation *op, const struct node_facts *f)
{
	struct node_facts after = node_facts_begin_change(f);
	const size_t self = node_facts_find_self(f);
	char quorum[CONSEQUENCES_QUORUM_SIZE];

	if (self != NO_SERVER && !f->is_non_voting) {
		after.servers[self].votes[ELECTORATE_MEMBERS] = false;
		after.voter_count[ELECTORATE_MEMBERS]--;
	}
	if (self != NO_SERVER && consequences_forecast_stop(&after).answer == FORECAST_NO)
		consequences_add(list, CONSEQUENCE_LOSES_QUORUM, SEVERITY_WARNING, NULL,
			"removing only this node would leave no quorum: %s",
			consequences_describe_quorum(&after, quorum));
	predict_services(list, op, f, &after);
	free(after.servers);
}

/* A drain does not wait for a job before its announcement, which keeps further jobs from starting. */
static void predict_held_lease(struct consequences *list, const struct operation *op, const struct lease_facts *l)
{
	const char *job = job_name_of(l->name);

	if (job)
		consequences_add(list, CONSEQUENCE_JOB_RUNNING,
			op->kind == OPERATION_STOP ? SEVERITY_BLOCKING : SEVERITY_WARNING, l->name,
			"job '%s' is still running on this node, which must not stop before it has ended", job);
	else
		consequences_predict_plain_lease(list, l, op->is_forced);
}

void consequences_predict_stop(struct consequences *list, const struct operation *op, const struct node_facts *f)
{
	if (op->kind == OPERATION_LEAVE) {
		predict_leave(list, op, f);
	} else {
		predict_quorum(list, f);
		predict_services(list, op, f, f);
		consequences_predict_restart(list, op->kind, f);
	}
	if (op->kind == OPERATION_UPGRADE)
		return;
	for (size_t i = 0; i < f->lease_count; i++)
		if (consequences_is_plain_lease(f, &f->leases[i]) && lease_facts_is_held_here(&f->leases[i]))
			predict_held_lease(list, op, &f->leases[i]);
}

/* A drained node still votes, relays and replicates, so the drain alone harms only work that must run here. */
static bool follows_from_drain(const struct consequence *c, const struct node_facts *f)
{
	const struct service_facts *s = node_facts_find_service(f, c->subject);

	if (!s)
		return c->type == CONSEQUENCE_LEASE_VACANT;
	if (c->type == CONSEQUENCE_LOSES_QUORUM)
		return false;
	return s->is_holder || c->type == CONSEQUENCE_NO_STANDBY;
}

/* One or two voters can never spare one, so a refusal helps them only if they run services. */
static bool is_quorum_worth_keeping(const struct node_facts *f)
{
	return f->voter_count[ELECTORATE_MEMBERS] > 2 || f->service_count > 0;
}

bool consequences_depend_on_other_drains(const struct node_facts *f)
{
	if (f->is_drained)
		return false;
	for (size_t i = 0; i < f->service_count; i++)
		if (f->services[i].is_candidate)
			return true;
	for (size_t i = 0; i < f->lease_count; i++)
		if (f->leases[i].here != LEASES_NOT_WANTED)
			return true;
	return !f->is_non_voting && is_quorum_worth_keeping(f);
}

const struct consequence *consequences_find_drain_refusal(
	const struct consequences *list, const struct operation *op, const struct node_facts *f, bool waits)
{
	assert(op->kind == OPERATION_DRAIN || op->kind == OPERATION_LEAVE);
	if (op->is_forced)
		return NULL;
	for (size_t i = 0; i < list->count; i++) {
		const struct consequence *c = &list->all[i];

		if (!waits && c->type == CONSEQUENCE_JOB_RUNNING) /* the caller may stop the server next */
			return c;
		if (c->severity != SEVERITY_BLOCKING)
			continue;
		if (!waits && c->type == CONSEQUENCE_LOSES_QUORUM && is_quorum_worth_keeping(f)) /* likewise */
			return c;
		if (f->is_drained) /* the other consequences have been accepted */
			continue;
		if (c->type == CONSEQUENCE_SERVICE_STOPS)
			return c;
		if (!waits && c->type == CONSEQUENCE_PAUSED)
			return c;
		if (!waits && follows_from_drain(c, f))
			return c;
	}
	return NULL;
}
