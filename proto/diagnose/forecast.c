/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/diagnose/forecast.h"

#include <assert.h>
#include <stdlib.h>

#include "proto/base/enum.h"
#include "proto/base/mem.h"
#include "proto/p2pos/quorum.h"
#include "proto/service/postgres/forecast.h"

static const struct enum_label reasons[] = {FORECAST_REASONS(ENUM_LABEL)};

const char *forecast_reason_name(enum forecast_reason reason)
{
	return ENUM_GET(reasons, reason).name;
}

const char *forecast_reason_text(enum forecast_reason reason)
{
	return ENUM_GET(reasons, reason).text;
}

enum presence *forecast_new_presence(const struct node_facts *f)
{
	return xcalloc(f->server_count + 1, sizeof(enum presence));
}

/* Each question is asked with the evidence alone. If that fails, it is asked again as if unknown paths worked. */
enum unknown_paths { UNKNOWN_PATHS_FAIL, UNKNOWN_PATHS_WORK };

struct scenario {
	const struct node_facts *facts;
	const enum presence *presence;
	enum unknown_paths unknown_paths;
};

/* ---- paths ---- */

static bool is_up(const struct scenario *x, size_t server)
{
	assert(server < x->facts->server_count);
	return x->facts->servers[server].is_online && x->presence[server] == PRESENCE_STAYS;
}

static bool can_vote(const struct scenario *x, enum electorate e, size_t server)
{
	return x->facts->servers[server].votes[e] && is_up(x, server);
}

/* A reservation at a relay outlasts the connection to it. */
static bool can_relay(const struct scenario *x, size_t relay, size_t a, size_t b)
{
	const struct server_facts *server = &x->facts->servers[relay];

	for (size_t i = 0; i < server->gap_count; i++)
		if (server->gaps[i].other == a || server->gaps[i].other == b)
			return false;
	return is_up(x, relay);
}

static bool has_relay(const struct scenario *x, size_t from, const struct gap_facts *gap)
{
	for (size_t i = 0; i < gap->relay_count; i++)
		if (can_relay(x, gap->relays[i], from, gap->other))
			return true;
	return false;
}

static bool reports_path(const struct server_facts *from, const struct server_facts *to)
{
	return from->has_known_paths && to->votes[ELECTORATE_MEMBERS];
}

/* For two servers without a gap. */
static bool counts_path(const struct scenario *x, size_t a, size_t b)
{
	const struct server_facts *servers = x->facts->servers;

	if (a == b)
		return true;
	if (x->unknown_paths == UNKNOWN_PATHS_WORK)
		return true;
	if (!reports_path(&servers[a], &servers[b]) && !reports_path(&servers[b], &servers[a]))
		return false;
	/* A report omits the voters that its author takes as offline, and a non-voting member may see those online. */
	if (x->facts->is_non_voting && !servers[a].is_self && !servers[b].is_self)
		return servers[a].has_known_paths && servers[b].has_known_paths;
	return true;
}

enum route { ROUTE_NONE, ROUTE_BLOCKED, ROUTE_DIRECT, ROUTE_FORWARDED };

/* Gives `route` to the voters that `from` is connected to and that have none yet. Returns their number. */
static size_t add_routes(const struct scenario *x, enum electorate e, size_t from, enum route route, enum route *routes)
{
	const struct server_facts *server = &x->facts->servers[from];
	size_t added = 0;

	for (size_t i = 0; i < server->gap_count; i++)
		if (routes[server->gaps[i].other] == ROUTE_NONE && !has_relay(x, from, &server->gaps[i]))
			routes[server->gaps[i].other] = ROUTE_BLOCKED;
	for (size_t i = 0; i < x->facts->server_count; i++) {
		if (routes[i] == ROUTE_BLOCKED) {
			routes[i] = ROUTE_NONE; /* another voter may still forward to it */
			continue;
		}
		if (routes[i] != ROUTE_NONE)
			continue;
		if (!can_vote(x, e, i))
			continue;
		if (!counts_path(x, from, i))
			continue;
		routes[i] = route;
		added++;
	}
	return added;
}

/* A request goes to a voter directly, or through one other voter (L-12). The search ends once it has `enough`. */
static size_t count_reached(const struct scenario *x, enum electorate e, size_t from, size_t enough)
{
	enum route *routes = xcalloc(x->facts->server_count, sizeof(*routes));
	size_t reached = add_routes(x, e, from, ROUTE_DIRECT, routes);

	for (size_t i = 0; i < x->facts->server_count && reached < enough; i++)
		if (routes[i] == ROUTE_DIRECT)
			reached += add_routes(x, e, i, ROUTE_FORWARDED, routes);
	free(routes);
	return reached;
}

/* ---- the quorum ---- */

static size_t count_online(const struct scenario *x, enum electorate e)
{
	size_t online = 0;

	for (size_t i = 0; i < x->facts->server_count; i++)
		online += can_vote(x, e, i);
	return online;
}

static bool is_quorum(const struct node_facts *f, enum electorate e, size_t votes)
{
	return quorum_of(votes, f->voter_count[e]).is_reached;
}

static bool reaches_electorate(const struct scenario *x, enum electorate e, size_t server)
{
	if (!is_quorum(x->facts, e, count_online(x, e)))
		return false;
	return is_quorum(x->facts, e, count_reached(x, e, server, node_facts_quorum(x->facts, e)));
}

static bool reaches_quorum(const struct scenario *x, size_t server)
{
	if (!is_up(x, server))
		return false;
	if (!reaches_electorate(x, ELECTORATE_MEMBERS, server))
		return false;
	if (x->facts->voter_count[ELECTORATE_LEASES] == 0)
		return true;
	return reaches_electorate(x, ELECTORATE_LEASES, server);
}

enum forecast_answer forecast_access(const struct node_facts *f, const enum presence *presence, size_t server)
{
	if (reaches_quorum(&(struct scenario){f, presence, UNKNOWN_PATHS_FAIL}, server))
		return FORECAST_YES;
	if (reaches_quorum(&(struct scenario){f, presence, UNKNOWN_PATHS_WORK}, server))
		return FORECAST_UNKNOWN;
	return FORECAST_NO;
}

/* Returns the most voters that one voter reaches. The voter with the fewest gaps usually reaches all, so it is first.
 */
static size_t count_connected(const struct scenario *x, enum electorate e, size_t enough)
{
	const struct server_facts *servers = x->facts->servers;
	size_t first = NO_SERVER, most = 0, tried = 0;

	for (size_t i = 0; i < x->facts->server_count; i++) {
		if (!can_vote(x, e, i) || !servers[i].has_known_paths)
			continue;
		if (first == NO_SERVER || servers[i].gap_count < servers[first].gap_count)
			first = i;
	}
	if (first != NO_SERVER)
		most = count_reached(x, e, first, enough);
	for (size_t i = 0; i < x->facts->server_count && most < enough && tried < FORECAST_VOTERS_TRIED; i++) {
		size_t reached;

		if (!can_vote(x, e, i))
			continue;
		tried++;
		reached = count_reached(x, e, i, enough);
		if (reached > most)
			most = reached;
	}
	return most;
}

static struct quorum_forecast predict_electorate(
	const struct node_facts *f, const enum presence *presence, enum electorate e)
{
	const struct scenario proven = {f, presence, UNKNOWN_PATHS_FAIL}, possible = {f, presence, UNKNOWN_PATHS_WORK};
	struct quorum_forecast q = {.answer = FORECAST_NO, .electorate = e, .online = count_online(&proven, e)};

	q.connected = count_connected(&possible, e, q.online);
	assert(q.connected <= q.online);
	if (!is_quorum(f, e, q.online)) {
		q.reason = FORECAST_REASON_LOSES_QUORUM;
	} else if (!is_quorum(f, e, q.connected)) {
		q.reason = FORECAST_REASON_SPLITS_QUORUM;
	} else if (!is_quorum(f, e, count_connected(&proven, e, node_facts_quorum(f, e)))) {
		q.answer = FORECAST_UNKNOWN;
		q.reason = FORECAST_REASON_UNKNOWN_PATH;
	} else {
		q.answer = FORECAST_YES;
	}
	return q;
}

struct quorum_forecast forecast_quorum(const struct node_facts *f, const enum presence *presence)
{
	struct quorum_forecast members = predict_electorate(f, presence, ELECTORATE_MEMBERS), leases;

	if (f->voter_count[ELECTORATE_LEASES] == 0)
		return members;
	leases = predict_electorate(f, presence, ELECTORATE_LEASES);
	return leases.answer < members.answer ? leases : members;
}

/* ---- services ---- */

static struct service_forecast conclude(enum forecast_answer answer, enum forecast_reason reason)
{
	assert((answer == FORECAST_YES) == (reason == FORECAST_REASON_NONE));
	return (struct service_forecast){.answer = answer, .reason = reason};
}

static enum pg_presence find_copy_presence(const struct scenario *x, size_t server)
{
	if (!x->facts->servers[server].is_online)
		return PG_COPY_FAILS;
	switch (x->presence[server]) {
	case PRESENCE_STOPS: return PG_COPY_STOPS;
	case PRESENCE_FAILS: return PG_COPY_FAILS;
	case PRESENCE_STAYS: break;
	}
	return reaches_quorum(x, server) ? PG_COPY_STAYS : PG_COPY_CUT_OFF;
}

static bool loses_voter_or_relay(const struct scenario *x)
{
	for (size_t i = 0; i < x->facts->server_count; i++) {
		const struct server_facts *server = &x->facts->servers[i];

		if (server->is_online && !is_up(x, i) && (server->votes[ELECTORATE_MEMBERS] || server->is_relay))
			return true;
	}
	return false;
}

static bool keeps_connection(const struct scenario *x, const struct gap_facts *gap)
{
	for (size_t i = 0; i < gap->relay_count; i++)
		if (!is_up(x, gap->relays[i]))
			return false;
	return gap->relay_count > 0;
}

/* The search for a forwarder or another relay can take longer than the term. */
static bool may_lose_lease(const struct scenario *x, const struct candidate_facts *holder)
{
	const struct server_facts *server = &x->facts->servers[holder->server];
	size_t kept;

	if (server->gap_count == 0 || holder->has_tiebreaker)
		return false;
	kept = count_online(x, ELECTORATE_MEMBERS);
	for (size_t i = 0; i < server->gap_count; i++)
		kept -= can_vote(x, ELECTORATE_MEMBERS, server->gaps[i].other) &&
			!keeps_connection(x, &server->gaps[i]);
	return !is_quorum(x->facts, ELECTORATE_MEMBERS, kept) && loses_voter_or_relay(x);
}

/* For the node that runs the service: may its successor have to do without a clean handover? */
static bool may_skip_handover(const struct scenario *x, const struct service_facts *s, size_t server)
{
	if (x->presence[server] != PRESENCE_STOPS) /* it has failed, or has lost the lease */
		return true;
	/* A drain may choose a standby that loses the lease once the server is off. */
	for (size_t i = 0; i < s->candidate_count; i++) {
		const struct candidate_facts *c = &s->candidates[i];

		if (candidate_facts_is_standby(c) && is_up(x, c->server) && may_lose_lease(x, c))
			return true;
	}
	return false;
}

/* Would the resources have what they need from other servers, if candidate number `holder` ran the service? */
static struct service_forecast predict_resources(const struct scenario *x, const struct service_facts *s, size_t holder)
{
	struct pg_outlook_copy *copies;
	enum pg_outlook outlook;

	if (!s->has_copies)
		return conclude(FORECAST_YES, FORECAST_REASON_NONE);
	copies = xcalloc(s->candidate_count, sizeof(*copies));
	for (size_t i = 0; i < s->candidate_count; i++) {
		const struct candidate_facts *c = &s->candidates[i];

		copies[i] = (struct pg_outlook_copy){.peer_id = c->peer_id,
			.status = c->has_copy ? &c->copy : NULL,
			.is_holder = c->is_holder,
			.is_ready = candidate_facts_is_standby(c),
			.is_drained = x->facts->servers[c->server].is_drained,
			.presence = find_copy_presence(x, c->server)};
		if (i != holder && c->is_holder && c->state == REPORT_RUNNING && may_skip_handover(x, s, c->server))
			copies[i].presence = PG_COPY_FAILS;
	}
	outlook = pg_predict(copies, s->candidate_count, holder);
	free(copies);
	switch (outlook) {
	case PG_OUTLOOK_COMMITS: return conclude(FORECAST_YES, FORECAST_REASON_NONE);
	case PG_OUTLOOK_UNKNOWN: return conclude(FORECAST_UNKNOWN, FORECAST_REASON_UNKNOWN_COPIES);
	case PG_OUTLOOK_BLOCKS: return conclude(FORECAST_NO, FORECAST_REASON_COMMITS_BLOCKED);
	case PG_OUTLOOK_NO_PROMOTION: break;
	}
	return conclude(FORECAST_NO, FORECAST_REASON_NO_PROMOTION);
}

static bool may_hold(const struct scenario *x, const struct candidate_facts *c)
{
	assert(is_up(x, c->server));
	return c->has_tiebreaker || reaches_quorum(x, c->server);
}

/* Non-voting members hear of each other through the voters. Without any, the last news is no evidence. */
static bool is_outdated(const struct node_facts *f, const struct server_facts *server)
{
	if (!f->is_non_voting || server->is_self)
		return false;
	for (size_t i = 0; i < f->server_count; i++)
		if (f->servers[i].is_online && f->servers[i].votes[ELECTORATE_MEMBERS])
			return false;
	return true;
}

/* Returns why the candidate would not take over, or FORECAST_REASON_NONE. A standby is a candidate whose own policy
 * has reported that it would take the service now. */
static enum forecast_reason find_obstacle(const struct scenario *x, const struct candidate_facts *c)
{
	if (!candidate_facts_is_standby(c))
		return FORECAST_REASON_NO_STANDBY;
	if (!is_up(x, c->server))
		return FORECAST_REASON_NO_STANDBY;
	if (!may_hold(x, c))
		return FORECAST_REASON_CUT_OFF;
	if (is_outdated(x->facts, &x->facts->servers[c->server]))
		return FORECAST_REASON_NO_STANDBY;
	if (c->loss[0])
		return FORECAST_REASON_LOSES_RESOURCES;
	return FORECAST_REASON_NONE;
}

/* Any standby without an obstacle may win, so the worst of them counts. */
static struct service_forecast predict_failover(const struct scenario *x, const struct service_facts *s)
{
	struct service_forecast worst = conclude(FORECAST_YES, FORECAST_REASON_NONE);
	enum forecast_reason failure = FORECAST_REASON_NO_STANDBY;
	bool has_successor = false;

	for (size_t i = 0; i < s->candidate_count; i++) {
		const enum forecast_reason obstacle = find_obstacle(x, &s->candidates[i]);
		struct service_forecast takeover;

		if (obstacle == FORECAST_REASON_NO_STANDBY)
			continue;
		if (obstacle == FORECAST_REASON_LOSES_RESOURCES && s->has_ranks) /* its rank may beat the others */
			return conclude(FORECAST_NO, obstacle);
		if (s->candidates[i].is_last_choice && s->has_ranks) /* likewise */
			return conclude(FORECAST_NO, FORECAST_REASON_NO_STANDBY);
		if (s->candidates[i].is_last_choice)
			continue;
		if (obstacle != FORECAST_REASON_NONE) {
			failure = obstacle;
			continue;
		}
		has_successor = true;
		takeover = predict_resources(x, s, i);
		if (takeover.answer < worst.answer)
			worst = takeover;
		if (!s->has_copies && s->lacking_count == 0) /* all have the same outcome */
			break;
	}
	return has_successor ? worst : conclude(FORECAST_NO, failure);
}

static struct service_forecast predict_holder(
	const struct scenario *x, const struct service_facts *s, const struct candidate_facts *holder)
{
	const struct service_forecast kept = predict_resources(x, s, (size_t)(holder - s->candidates));

	/* A holder does not hand over for lack of copies. */
	if (kept.answer != FORECAST_YES)
		return kept;
	/* It does not run --ready, so there is no evidence that it could start the service again. */
	if (may_lose_lease(x, holder) && predict_failover(x, s).answer != FORECAST_YES)
		return conclude(FORECAST_UNKNOWN, FORECAST_REASON_UNKNOWN_PATH);
	return kept;
}

/* Without a quorum, a standby may have missed a stop, and may not know which resources the service has. */
static struct service_forecast predict_vacancy(const struct scenario *x, const struct service_facts *s)
{
	const struct service_forecast failover = predict_failover(x, s);

	if (failover.answer != FORECAST_YES)
		return failover;
	if (!is_quorum(x->facts, ELECTORATE_MEMBERS, count_online(x, ELECTORATE_MEMBERS)))
		return conclude(FORECAST_UNKNOWN, FORECAST_REASON_UNKNOWN_PATH);
	return failover;
}

static struct service_forecast predict_service(const struct scenario *x, const struct service_facts *s)
{
	const struct candidate_facts *holder = service_facts_find_running(s);
	struct service_forecast failover;

	if (!holder)
		return predict_vacancy(x, s);
	if (!is_up(x, holder->server))
		return predict_failover(x, s);
	if (may_hold(x, holder))
		return predict_holder(x, s, holder);
	failover = predict_failover(x, s);
	failover.is_holder_cut_off = true;
	if (failover.reason == FORECAST_REASON_NO_STANDBY)
		failover.reason = FORECAST_REASON_CUT_OFF;
	return failover;
}

struct service_forecast forecast_service(
	const struct node_facts *f, const enum presence *presence, const struct service_facts *s)
{
	struct service_forecast proven = predict_service(&(struct scenario){f, presence, UNKNOWN_PATHS_FAIL}, s);
	struct service_forecast possible;

	if (proven.answer == FORECAST_YES && !proven.is_holder_cut_off)
		return proven;
	possible = predict_service(&(struct scenario){f, presence, UNKNOWN_PATHS_WORK}, s);
	if (possible.answer == proven.answer)
		return possible;
	return conclude(FORECAST_UNKNOWN, FORECAST_REASON_UNKNOWN_PATH);
}

struct forecast forecast_run(const struct node_facts *f, const enum presence *presence)
{
	struct forecast forecast = {.quorum = forecast_quorum(f, presence).answer};

	forecast.services = xcalloc(f->service_count + 1, sizeof(*forecast.services));
	for (size_t i = 0; i < f->service_count; i++)
		forecast.services[i] = forecast_service(f, presence, &f->services[i]);
	return forecast;
}

void forecast_deinit(struct forecast *forecast)
{
	free(forecast->services);
	*forecast = (struct forecast){0};
}
