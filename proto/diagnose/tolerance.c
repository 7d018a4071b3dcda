/* SPDX-License-Identifier: Apache-2.0 */
/* The quorum and each service are separate questions. For one question, most servers are irrelevant or interchangeable.
 * The search therefore groups them, and varies only how many of each group fail. */
#include "proto/diagnose/tolerance.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"

/* All that the forecast reads of a server. Servers with equal traits are interchangeable, unless they are unique. */
enum trait {
	TRAIT_VOTES = 1,
	TRAIT_GRANTS_LEASES = 2,
	TRAIT_KNOWN_PATHS = 4,
	TRAIT_STANDBY = 8,
	TRAIT_TIEBREAKER = 16,
	TRAIT_LACKS_RESOURCES = 32,
	TRAIT_UNIQUE = 64,
};

struct group {
	size_t first, size;
};

struct question {
	const struct service_facts *service; /* NULL: the quorum */
	struct group *groups;
	size_t group_count, server_count;
	size_t *next; /* for each server, the next one in its group */
};

struct search {
	const struct node_facts *facts;
	enum presence *presence;
	size_t steps, steps_max;
	bool is_cut_short;
	bool is_full_mesh; /* so a service needs no particular voter, but only the quorum */
};

static bool is_pair(const struct node_facts *f)
{
	return f->voter_count[ELECTORATE_MEMBERS] == 2;
}

static struct search begin_search(const struct node_facts *f)
{
	struct search s = {.facts = f, .presence = forecast_new_presence(f), .is_full_mesh = true};

	for (size_t i = 0; i < f->server_count; i++) {
		const struct server_facts *server = &f->servers[i];

		if (server->is_online && (server->gap_count > 0 || !server->has_known_paths))
			s.is_full_mesh = false;
	}
	if (f->voter_count[ELECTORATE_LEASES] > 0)
		s.is_full_mesh = false; /* the paths to former voters are not reported */
	if (is_pair(f))
		s.is_full_mesh = false; /* its services are examined although the quorum survives no failure */
	return s;
}

/* ---- groups ---- */

/* Returns 0 if the service does not depend on the candidate. */
static unsigned find_candidate_traits(const struct candidate_facts *c)
{
	if (c->is_holder || c->has_copy)
		return TRAIT_UNIQUE;
	if (!candidate_facts_is_standby(c))
		return 0;
	if (c->is_last_choice)
		return TRAIT_UNIQUE;
	return TRAIT_STANDBY | (c->has_tiebreaker ? TRAIT_TIEBREAKER : 0u) | (c->loss[0] ? TRAIT_LACKS_RESOURCES : 0u);
}

static unsigned find_network_traits(const struct server_facts *server)
{
	if (server->gap_count > 0 || server->is_relay)
		return TRAIT_UNIQUE;
	return (server->votes[ELECTORATE_MEMBERS] ? TRAIT_VOTES : 0u) |
	       (server->votes[ELECTORATE_LEASES] ? TRAIT_GRANTS_LEASES : 0u) |
	       (server->has_known_paths ? TRAIT_KNOWN_PATHS : 0u);
}

static bool carries_quorum(const struct server_facts *server)
{
	return server->votes[ELECTORATE_MEMBERS] || server->votes[ELECTORATE_LEASES] || server->is_relay;
}

static struct question pose_question(const struct search *s, const struct service_facts *service)
{
	const struct node_facts *f = s->facts;
	const bool needs_voters = !service || !s->is_full_mesh;
	unsigned *traits = xcalloc(f->server_count + 1, sizeof(*traits));
	struct group *by_traits[TRAIT_UNIQUE] = {NULL};
	struct question q = {.service = service};

	q.groups = xcalloc(f->server_count + 1, sizeof(*q.groups));
	q.next = xcalloc(f->server_count + 1, sizeof(*q.next));
	for (size_t i = 0; service && i < service->candidate_count; i++)
		traits[service->candidates[i].server] = find_candidate_traits(&service->candidates[i]);
	for (size_t i = 0; i < f->server_count; i++) {
		struct group *g;

		if (!f->servers[i].is_online)
			continue;
		if (!traits[i] && !(needs_voters && carries_quorum(&f->servers[i])))
			continue;
		traits[i] |= find_network_traits(&f->servers[i]);
		g = traits[i] < TRAIT_UNIQUE ? by_traits[traits[i]] : NULL;
		if (!g)
			g = &q.groups[q.group_count++];
		if (traits[i] < TRAIT_UNIQUE)
			by_traits[traits[i]] = g;
		q.next[i] = g->size > 0 ? g->first : NO_SERVER;
		g->first = i;
		g->size++;
		q.server_count++;
	}
	free(traits);
	return q;
}

static void question_deinit(struct question *q)
{
	free(q->groups);
	free(q->next);
}

/* ---- one failure ---- */

struct outcome {
	enum forecast_answer answer;
	enum forecast_reason reason; /* FORECAST_REASON_NONE with FORECAST_YES */
	const struct service_facts *service;
	const char *uncertainty; /* replaces the text of the reason; may be NULL */
};

static struct outcome run_forecast(const struct search *s, const struct service_facts *service)
{
	struct service_forecast served;
	struct quorum_forecast quorum;

	if (!service) {
		quorum = forecast_quorum(s->facts, s->presence);
		return (struct outcome){quorum.answer, quorum.reason, NULL, NULL};
	}
	served = forecast_service(s->facts, s->presence, service);
	return (struct outcome){served.answer, served.reason, service, NULL};
}

static void note_uncertainty(const struct search *s, struct outcome *o)
{
	o->uncertainty = forecast_find_uncertainty(s->facts, s->presence, o->service);
	if (!o->uncertainty)
		return;
	o->answer = FORECAST_UNKNOWN;
	o->reason = FORECAST_REASON_UNKNOWN_PATH;
}

/* Keeps the worst outcome of each server in `worst`, which may be NULL. Returns whether any one server may fail. */
static bool try_each_server(struct search *s, const struct question *q, struct outcome *worst)
{
	bool survives = true;

	for (const struct group *g = q->groups; g < q->groups + q->group_count; g++) {
		struct outcome outcome;

		s->presence[g->first] = PRESENCE_FAILS;
		outcome = run_forecast(s, q->service);
		if (worst && outcome.answer == FORECAST_NO)
			note_uncertainty(s, &outcome);
		s->presence[g->first] = PRESENCE_STAYS;
		if (outcome.answer == FORECAST_YES)
			continue;
		survives = false;
		for (size_t i = g->first; worst && i != NO_SERVER; i = q->next[i])
			if (worst[i].reason == FORECAST_REASON_NONE || outcome.answer < worst[i].answer)
				worst[i] = outcome;
	}
	return survives && q->group_count > 0;
}

bool tolerance_has_spare_voter(const struct node_facts *f)
{
	struct search s = begin_search(f);
	struct question q = pose_question(&s, NULL);
	const bool survives = try_each_server(&s, &q, NULL);

	question_deinit(&q);
	free(s.presence);
	return survives;
}

static struct relay_dependency describe_dependency(const struct node_facts *f, size_t self, size_t relay)
{
	struct relay_dependency d = {.relay = f->servers[relay].peer};

	for (size_t i = 0; i < f->servers[self].gap_count; i++) {
		const struct gap_facts *gap = &f->servers[self].gaps[i];

		if (gap->relay_count != 1 || gap->relays[0] != relay)
			continue;
		if (!f->servers[gap->other].votes[ELECTORATE_MEMBERS])
			continue;
		d.voter = f->servers[gap->other].peer;
		d.voter_count++;
	}
	return d;
}

static bool is_cut_off_without(const struct node_facts *f, size_t self, size_t relay)
{
	enum presence *presence = forecast_new_presence(f);
	bool is_cut_off;

	presence[relay] = PRESENCE_FAILS;
	is_cut_off = forecast_access(f, presence, self) != FORECAST_YES &&
		     forecast_quorum(f, presence).reason != FORECAST_REASON_LOSES_QUORUM;
	free(presence);
	return is_cut_off;
}

bool tolerance_find_relay_dependency(const struct node_facts *f, struct relay_dependency *ret)
{
	const size_t self = node_facts_find_self(f);

	for (size_t i = 0; self != NO_SERVER && i < f->server_count; i++) {
		if (!f->servers[i].is_relay)
			continue;
		*ret = describe_dependency(f, self, i);
		if (ret->voter_count > 0 && is_cut_off_without(f, self, i))
			return true;
	}
	return false;
}

/* ---- several failures ---- */

/* Puts `count` failures into the first groups that have room for them. */
static void fill_groups(const struct question *q, size_t end, size_t count, size_t *failed)
{
	for (size_t g = 0; g < end; g++) {
		failed[g] = count < q->groups[g].size ? count : q->groups[g].size;
		count -= failed[g];
	}
}

/* Advances to the next distribution of the same number of failures, like an odometer. Returns false after the last. */
static bool advance_distribution(const struct question *q, size_t *failed)
{
	size_t before = 0;

	for (size_t g = 0; g < q->group_count; before += failed[g++]) {
		if (before == 0 || failed[g] == q->groups[g].size)
			continue;
		failed[g]++;
		fill_groups(q, g, before - 1, failed);
		return true;
	}
	return false;
}

static void set_presence(struct search *s, const struct question *q, const size_t *failed, enum presence presence)
{
	for (size_t g = 0; g < q->group_count; g++)
		for (size_t n = 0, i = q->groups[g].first; n < failed[g]; n++, i = q->next[i])
			s->presence[i] = presence;
}

static bool survives_any(struct search *s, const struct question *q, size_t failures)
{
	size_t *failed = xcalloc(q->group_count + 1, sizeof(*failed));
	bool survives;

	fill_groups(q, q->group_count, failures, failed);
	do {
		s->steps += s->facts->server_count;
		set_presence(s, q, failed, PRESENCE_FAILS);
		s->is_cut_short |= s->steps > s->steps_max;
		survives = s->steps <= s->steps_max && run_forecast(s, q->service).answer == FORECAST_YES;
		set_presence(s, q, failed, PRESENCE_STAYS);
	} while (survives && advance_distribution(q, failed));
	free(failed);
	return survives;
}

/* For questions that survive any one failure. They advance together, so that none uses up the steps of the others. */
static size_t count_tolerated(struct search *s, const struct question *questions, size_t count, size_t most)
{
	s->steps = 0;
	for (size_t failures = 2; failures <= most; failures++)
		for (size_t i = 0; i < count; i++)
			if (!survives_any(s, &questions[i], failures))
				return failures - 1;
	return most;
}

/* ---- the result ---- */

struct tolerance {
	bool serves;
	size_t of_quorum, of_all;
	struct outcome *worst; /* for each server */
};

static void assess_quorum(struct search *s, struct tolerance *t)
{
	const enum forecast_answer now = run_forecast(s, NULL).answer;
	struct question q = pose_question(s, NULL);

	t->serves = now == FORECAST_YES;
	if (now != FORECAST_NO && try_each_server(s, &q, t->worst))
		t->of_quorum = count_tolerated(s, &q, 1, q.server_count);
	question_deinit(&q);
}

static enum forecast_answer assess_present(const struct search *s, const struct service_facts *service)
{
	if (service->state == REGISTRY_STATE_NO_HOLDER && service_facts_find_running(service))
		return FORECAST_UNKNOWN; /* this node cannot confirm the lease */
	if (service->state != REGISTRY_STATE_RUNNING)
		return FORECAST_NO;
	return run_forecast(s, service).answer;
}

static void assess_services(struct search *s, struct tolerance *t)
{
	const struct node_facts *f = s->facts;
	struct question *questions = xcalloc(f->service_count + 1, sizeof(*questions));
	bool survives_one = true;
	size_t count = 0;

	for (size_t i = 0; i < f->service_count; i++) {
		const struct service_facts *service = &f->services[i];
		enum forecast_answer now;

		if (service->is_stopped)
			continue;
		now = assess_present(s, service);
		if (now != FORECAST_YES || service->is_down)
			t->serves = false;
		if (now == FORECAST_NO)
			continue;
		questions[count] = pose_question(s, service);
		if (!try_each_server(s, &questions[count++], t->worst))
			survives_one = false;
	}
	if (t->serves && survives_one && t->of_quorum > 0) {
		t->of_all = count_tolerated(s, questions, count, t->of_quorum);
	} else if (t->serves && survives_one && is_pair(f) && count > 0) {
		t->of_all = 1; /* every service has a tiebreaker, and does not need the quorum */
		memset(t->worst, 0, f->server_count * sizeof(*t->worst));
	}
	while (count > 0)
		question_deinit(&questions[--count]);
	free(questions);
}

static void add_risk(struct view_forecast *f, const struct server_facts *server, const struct outcome *o)
{
	const char *text = o->uncertainty ? o->uncertainty : forecast_reason_text(o->reason);
	struct view_risk risk = {.peer_id = "", .reason = forecast_reason_name(o->reason)};
	char id[PEER_ID_TEXT_SIZE];

	if (!peer_id_is_none(&server->peer))
		risk.peer_id = view_keep(f->texts, json_string(peer_id_text(&server->peer, id)));
	risk.name = view_keep(f->texts, json_string(server->name));
	risk.service = o->service ? view_keep(f->texts, json_string(o->service->name)) : NULL;
	risk.text = view_keep(f->texts, o->service ? json_sprintf("service %s %s", o->service->name, text)
			   : json_sprintf("the cluster %s", text));
	view_add_risk(f, &risk);
}

struct view_forecast tolerance_search(const struct node_facts *f, size_t steps_max, bool *ret_is_cut_short)
{
	struct tolerance t = {.worst = xcalloc(f->server_count + 1, sizeof(*t.worst))};
	struct view_forecast result = {.texts = json_array()};
	struct search s = begin_search(f);

	s.steps_max = steps_max;
	assess_quorum(&s, &t);
	assess_services(&s, &t);
	*ret_is_cut_short = s.is_cut_short;
	result.serves = t.serves;
	result.tolerates = (int64_t)t.of_all;
	result.quorum_tolerates = (int64_t)t.of_quorum;
	for (size_t i = 0; i < f->server_count; i++)
		if (t.worst[i].reason != FORECAST_REASON_NONE)
			add_risk(&result, &f->servers[i], &t.worst[i]);
	free(t.worst);
	free(s.presence);
	return result;
}

struct view_forecast tolerance_assess(const struct node_facts *f)
{
	bool is_cut_short;

	return tolerance_search(f, TOLERANCE_STEPS_MAX, &is_cut_short);
}
