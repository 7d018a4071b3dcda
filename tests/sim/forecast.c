/* SPDX-License-Identifier: Apache-2.0 */
/* forecast.c: asks every node of a random cluster which servers may go, removes those servers, and compares.
 *
 * A case is one cluster and one removal. An answer that the quorum or a service survives must always be right. An
 * answer that it does not may be wrong in under 1 %. A node without quorum cannot see the cluster, so its pessimistic
 * answers are only counted, as are those that are unknown. */
#include "proto/diagnose/consequences.h"
#include "proto/diagnose/tolerance.h"
#include "tests/lib/forecast_json.h"
#include "tests/lib/random_cluster.h"
#include "tests/lib/seeds.h"
#include "tests/lib/town_parts.h"

#define SEEDS        20
#define MANY_CASES   2000 /* fewer give no reliable rate, and may lack the rare kinds */
#define CIRCUITS_MAX 64
#define QUORUM       (1u << RANDOM_SERVICES_MAX) /* in a set of services */
#define NODE(i)      (1u << (i))

enum question { ASK_FORECAST, ASK_MUST_NOT_FAIL, ASK_TOLERATES, ASK_CAN_STOP, QUESTION_COUNT };
static const char *const questions[] = {"forecast", "must_not_fail", "tolerates", "can stop"};

#define X(id, text) text,
static const char *const traits[] = {CLUSTER_TRAITS(X)};
#undef X
#define X(id, name, text) name,
static const char *const reasons[] = {FORECAST_REASONS(X)};
#undef X
#define REASON_COUNT (sizeof(reasons) / sizeof(reasons[0]))

struct score {
	unsigned yes, wrong_yes, no, wrong_no, unknown, without_quorum;
};

static struct {
	unsigned clusters, cases, traits[TRAIT_COUNT], reasons[REASON_COUNT];
	struct score scores[QUESTION_COUNT];
} totals;

/* What a running node knows and says. */
struct respondent {
	unsigned node;
	struct node_facts facts;
	json_t *tolerance;
	bool has_quorum;
};

/* A removal and its outcome. */
struct removed {
	unsigned servers;
	unsigned working; /* services and QUORUM */
};

static struct random_cluster *c;
static struct respondent respondents[SIM_NODES];
static size_t respondent_count;
static unsigned working_before;

/* ---- the nodes ---- */

static size_t list_circuits(unsigned relay, struct relay_circuit ret[CIRCUITS_MAX])
{
	const struct town *t = c->s->town;
	size_t count = 0;

	for (unsigned i = 0; i < c->size; i++)
		for (const struct wire *w = t->nodes[i].wires; w && count < CIRCUITS_MAX; w = w->next)
			if (w->up && w->dial && net_find_relay(w->pipe) == relay)
				ret[count++] = (struct relay_circuit){.ends = {town_id(t, i), town_id(t, w->other)}};
	return count;
}

static struct respondent ask_node(unsigned i)
{
	struct respondent w = {.node = i, .has_quorum = town_state(c->s->town, i) == CORE_HEALTHY};
	struct relay_circuit circuits[CIRCUITS_MAX];
	struct leases_status leases;
	const struct node_sources sources = {.core = town_core(c->s->town, i),
		.registry = sim_read_registry(c->s, i),
		.leases = leases_are_used(c->s->nodes[i].leases, town_now(c->s->town)) ? &leases : NULL,
		.circuits = circuits,
		.circuit_count = list_circuits(i, circuits),
		.wall = town_wall(c->s->town, i),
		.now = town_now(c->s->town)};

	leases_status(c->s->nodes[i].leases, &leases);
	w.facts = node_facts_collect(&sources);
	w.tolerance = forecast_json(&w.facts);
	return w;
}

/* NULL is the quorum. */
static unsigned find_subject(const char *service)
{
	for (unsigned name = 0; service && name < c->services.count; name++)
		if (strcmp(service, sim_names[name]) == 0)
			return 1u << name;
	assert_null(service);
	return QUORUM;
}

/* A service that runs nowhere, and whose candidates have never reached this node, is beyond any promise. */
static unsigned list_expected(const struct respondent *w)
{
	unsigned services = working_before;

	for (size_t i = 0; i < w->facts.service_count; i++)
		services |= find_subject(w->facts.services[i].name);
	return QUORUM | (services & ~c->stopped);
}

/* ---- the comparison ---- */

static struct removed remove_servers(unsigned servers, enum removal how)
{
	const struct outcome o = random_cluster_observe(c, servers, how);

	totals.cases += servers != 0;
	return (struct removed){servers, o.served | (o.has_quorum ? QUORUM : 0)};
}

static void print_mistake(enum question q, const struct respondent *w, const struct removed *r, unsigned subjects)
{
	const unsigned lost = subjects & ~r->working, subject = lost ? lost : subjects;

	printf("%s: %s of n%u is too %s about %s without [%s]: " SEEDS_AGAIN "\n", lost ? "ERROR" : "note",
		questions[q], w->node, lost ? "optimistic" : "pessimistic",
		subject & QUORUM ? "the quorum" : sim_names[__builtin_ctz(subject)], sim_name_nodes(r->servers),
		SEEDS_AGAIN_OF(c->seed));
}

/* The answer is about whether all `subjects` work after the removal. */
static void score_answer(enum question q, const struct respondent *w, const struct removed *r, unsigned subjects,
	enum forecast_answer answer)
{
	const bool works = (subjects & ~r->working) == 0;
	struct score *s = &totals.scores[q];

	if (answer != FORECAST_YES && !w->has_quorum) {
		s->without_quorum++;
		return;
	}
	switch (answer) {
	case FORECAST_UNKNOWN: s->unknown++; return;
	case FORECAST_YES:
		s->yes++;
		s->wrong_yes += !works;
		break;
	case FORECAST_NO:
		s->no++;
		s->wrong_no += works;
		break;
	}
	if (works != (answer == FORECAST_YES))
		print_mistake(q, w, r, subjects);
}

/* As the node presents it. `s` is NULL for the quorum. */
static enum forecast_answer qualify_answer(const struct respondent *w, const enum presence *presence,
	const struct service_facts *s, enum forecast_answer answer)
{
	return answer == FORECAST_NO && forecast_find_uncertainty(&w->facts, presence, s) ? FORECAST_UNKNOWN : answer;
}

static void check_forecast(const struct respondent *w, const struct removed *r)
{
	enum presence *presence = forecast_new_presence(&w->facts);
	struct forecast forecast;

	for (size_t i = 0; i < w->facts.server_count; i++)
		if (r->servers & NODE(town_index_of(c->s->town, &w->facts.servers[i].peer)))
			presence[i] = PRESENCE_FAILS;
	forecast = forecast_run(&w->facts, presence);
	score_answer(ASK_FORECAST, w, r, QUORUM, qualify_answer(w, presence, NULL, forecast.quorum));
	for (size_t i = 0; i < w->facts.service_count; i++)
		if (!w->facts.services[i].is_stopped)
			score_answer(ASK_FORECAST, w, r, find_subject(w->facts.services[i].name),
				qualify_answer(w, presence, &w->facts.services[i], forecast.services[i].answer));
	forecast_deinit(&forecast);
	free(presence);
}

static const char *read_text(const json_t *object, const char *key)
{
	return json_string_value(json_object_get(object, key));
}

/* What works, and the node says so. It reports the rest as a problem already, and promises nothing about it. */
static unsigned list_promised(const struct respondent *w)
{
	enum presence *presence = forecast_new_presence(&w->facts);
	struct forecast now = forecast_run(&w->facts, presence);
	unsigned subjects = now.quorum == FORECAST_NO ? 0 : QUORUM;

	for (size_t i = 0; i < w->facts.service_count; i++)
		if (w->facts.services[i].state == REGISTRY_STATE_RUNNING && now.services[i].answer == FORECAST_YES)
			subjects |= find_subject(w->facts.services[i].name);
	forecast_deinit(&now);
	free(presence);
	return json_is_true(json_object_get(w->tolerance, "serves")) ? list_expected(w) : subjects & working_before;
}

static unsigned read_count(const struct respondent *w, const char *key)
{
	return (unsigned)json_integer_value(json_object_get(w->tolerance, key));
}

/* A pair whose services all have a tiebreaker promises only those. */
static unsigned list_waived(const struct respondent *w)
{
	return read_count(w, "tolerates") > read_count(w, "quorum_tolerates") ? QUORUM : 0;
}

static void check_must_not_fail(const struct respondent *w, const struct removed *r, unsigned server)
{
	char id[PEER_ID_TEXT_SIZE];
	json_t *entry;
	size_t i;

	(void)peer_id_text(&c->s->nodes[server].id, id);
	json_array_foreach (json_object_get(w->tolerance, "must_not_fail"), i, entry) {
		const char *reason = read_text(entry, "reason");

		if (strcmp(read_text(entry, "peer_id"), id) != 0)
			continue;
		for (size_t k = 0; k < REASON_COUNT; k++)
			totals.reasons[k] += strcmp(reason, reasons[k]) == 0;
		score_answer(ASK_MUST_NOT_FAIL, w, r, find_subject(read_text(entry, "service")),
			strstr(reason, "unknown") ? FORECAST_UNKNOWN : FORECAST_NO);
		return;
	}
	if (list_promised(w))
		score_answer(ASK_MUST_NOT_FAIL, w, r, list_promised(w) & ~list_waived(w), FORECAST_YES);
}

static void check_tolerance(const struct respondent *w, const struct removed *r)
{
	const unsigned failures = (unsigned)__builtin_popcount(r->servers);

	if (read_count(w, "tolerates") >= failures)
		score_answer(ASK_TOLERATES, w, r, list_expected(w) & ~list_waived(w), FORECAST_YES);
	else if (read_count(w, "quorum_tolerates") >= failures)
		score_answer(ASK_TOLERATES, w, r, QUORUM, FORECAST_YES);
}

static void try_failure(unsigned servers)
{
	const struct removed r = remove_servers(servers, REMOVAL_POWER_OFF);

	for (const struct respondent *w = respondents; w < respondents + respondent_count; w++) {
		check_forecast(w, &r);
		check_tolerance(w, &r);
		if (__builtin_popcount(servers) == 1)
			check_must_not_fail(w, &r, (unsigned)__builtin_ctz(servers));
	}
}

/* As many servers fail as the most optimistic node tolerates. */
static void try_several_failures(void)
{
	unsigned most = 0, most_of_quorum = 0;

	for (const struct respondent *w = respondents; w < respondents + respondent_count; w++) {
		if (read_count(w, "tolerates") > most)
			most = read_count(w, "tolerates");
		if (read_count(w, "quorum_tolerates") > most_of_quorum)
			most_of_quorum = read_count(w, "quorum_tolerates");
	}
	if (most > 1)
		try_failure(random_cluster_choose(c, c->running, most));
	if (most_of_quorum > 1 && most_of_quorum > most)
		try_failure(random_cluster_choose(c, c->running, most_of_quorum));
}

/* A refusal predicts no outage: it also protects the last standby, and does not rely on drained voters. */
static void try_stop(const struct respondent *w)
{
	const struct operation op = {.kind = OPERATION_STOP, .is_forced = true}; /* to test the warned outages too */
	struct consequences list = consequences_predict(&op, &w->facts);
	const unsigned waived = consequences_find(&list, CONSEQUENCE_TIEBREAKER_DECIDES) ? QUORUM : 0;
	const bool is_refused = consequences_find_blocker(&list) != NULL;
	const bool is_unknown = consequences_find(&list, CONSEQUENCE_OUTCOME_UNKNOWN) != NULL;
	unsigned announced = 0;
	struct removed r;

	for (size_t i = 0; i < list.count && getenv("SEED"); i++)
		printf("stopping n%u: %s\n", w->node, list.all[i].text);
	for (size_t i = 0; i < list.count; i++)
		if (list.all[i].type == CONSEQUENCE_SERVICE_STOPS)
			announced |= find_subject(list.all[i].subject);
	consequences_deinit(&list);
	if (is_refused)
		return;
	r = remove_servers(NODE(w->node), REMOVAL_DRAIN_AND_STOP);
	if (announced)
		score_answer(ASK_CAN_STOP, w, &r, announced, FORECAST_NO);
	score_answer(ASK_CAN_STOP, w, &r, working_before & ~waived & ~announced,
		is_unknown ? FORECAST_UNKNOWN : FORECAST_YES);
}

/* ---- the clusters ---- */

static int find_node(const struct node_facts *f, size_t server)
{
	return town_index_of(c->s->town, &f->servers[server].peer);
}

static void print_facts(const struct node_facts *f)
{
	for (size_t i = 0; i < f->server_count; i++) {
		const struct server_facts *server = &f->servers[i];

		if (!server->has_known_paths)
			printf("; n%d %s", find_node(f, i), server->is_online ? "has unknown paths" : "is offline");
		for (size_t k = 0; k < server->gap_count; k++)
			if (server->gaps[k].other > i)
				printf("; n%d-n%d %s", find_node(f, i), find_node(f, server->gaps[k].other),
					server->gaps[k].relay_count ? "relayed" : "cut");
	}
	for (size_t i = 0; i < f->service_count; i++)
		printf("; %s %s%s", f->services[i].name, registry_state_name(f->services[i].state),
			f->services[i].is_down ? " and down" : "");
	printf("\n");
}

static void print_cluster(void)
{
	random_cluster_print(c);
	for (const struct respondent *w = respondents; w < respondents + respondent_count; w++) {
		json_t *entry;
		size_t i;

		printf("n%u tolerates %u", w->node, read_count(w, "tolerates"));
		json_array_foreach (json_object_get(w->tolerance, "must_not_fail"), i, entry)
			printf("; %s: %s", read_text(entry, "name") ? read_text(entry, "name") : "?",
				read_text(entry, "reason"));
		print_facts(&w->facts);
	}
}

static void try_cluster(uint64_t seed)
{
	unsigned stopping;

	c = random_cluster_new(seed);
	totals.clusters++;
	for (unsigned trait = 0; trait < TRAIT_COUNT; trait++)
		totals.traits[trait] += c->has_trait[trait];
	for (unsigned i = 0; i < c->size; i++)
		if (c->running & NODE(i))
			respondents[respondent_count++] = ask_node(i);
	if (getenv("SEED"))
		print_cluster();
	working_before = remove_servers(0, REMOVAL_POWER_OFF).working;
	stopping = random_cluster_choose(c, c->running, 2);
	for (const struct respondent *w = respondents; w < respondents + respondent_count; w++) {
		try_failure(NODE(w->node));
		if (stopping & NODE(w->node))
			try_stop(w);
	}
	try_several_failures();
}

static int end_cluster(void **state)
{
	(void)state;
	while (respondent_count > 0) {
		node_facts_deinit(&respondents[--respondent_count].facts);
		json_decref(respondents[respondent_count].tolerance);
	}
	random_cluster_free(c);
	c = NULL;
	return 0;
}

static void print_totals(void)
{
	printf("%u cases in %u clusters\n%-14s %8s %6s %8s %6s %8s %15s\n", totals.cases, totals.clusters, "",
		"survives", "wrong", "does not", "wrong", "unknown", "without quorum");
	for (const struct score *s = totals.scores; s < totals.scores + QUESTION_COUNT; s++)
		printf("%-14s %8u %6u %8u %6u %8u %15u\n", questions[s - totals.scores], s->yes, s->wrong_yes, s->no,
			s->wrong_no, s->unknown, s->without_quorum);
	for (unsigned trait = 0; trait < TRAIT_COUNT; trait++)
		printf("%6u clusters with %s\n", totals.traits[trait], traits[trait]);
	for (size_t reason = FORECAST_REASON_NONE + 1; reason < REASON_COUNT; reason++)
		printf("%6u answers with the reason %s\n", totals.reasons[reason], reasons[reason]);
}

static void check_totals(void)
{
	for (const struct score *s = totals.scores; s < totals.scores + QUESTION_COUNT; s++)
		assert_int_equal(s->wrong_yes, 0);
	if (totals.clusters >= SEEDS) { /* a forecast that always fears the worst must not pass a sample */
		const struct score *s = &totals.scores[ASK_FORECAST];

		assert_true(2 * (s->wrong_no + s->unknown) < s->yes);
	}
	if (totals.cases < MANY_CASES)
		return;
	for (const struct score *s = totals.scores; s < totals.scores + QUESTION_COUNT; s++) {
		assert_true(s->wrong_no == 0 || 100 * s->wrong_no < s->no);
		assert_true(10 * s->unknown < s->yes);
	}
	for (unsigned trait = 0; trait < TRAIT_COUNT; trait++)
		assert_true(totals.traits[trait] > 0);
	/* The databases of these clusters hold no elections. postgres_forecast.c requires that reason. */
	for (size_t reason = FORECAST_REASON_NONE + 1; reason < REASON_COUNT; reason++)
		assert_true(totals.reasons[reason] > 0 || reason == FORECAST_REASON_NO_PROMOTION);
}

static void what_the_nodes_predict_is_what_happens(void **state)
{
	const unsigned long cases = getenv("CASES") ? strtoul(getenv("CASES"), NULL, 10) : 0;

	for (uint64_t seed = seeds_first(); seed < seeds_end(SEEDS) || totals.cases < cases; seed++) {
		try_cluster(seed);
		(void)end_cluster(state);
	}
	print_totals();
	check_totals();
}

static void rare_clusters_are_predicted_without_a_mistake(void **state)
{
	static const uint64_t seeds[] = {
		21,   /* a voter hears no renewals */
		384,  /* the only standby does not reach the tiebreaker */
		205,  /* a standby with a tiebreaker has never heard of the holder */
		245,  /* one has missed a stop */
		537,  /* a synchronous standby has no quorum */
		583,  /* running voters seem offline */
		740,  /* the holder loses its lease while it looks for a forwarder */
		795,  /* a primary does */
		2077, /* only a non-voting member reaches a voter that reports no paths */
		5141, /* likewise, and another non-voting member is a standby */
		5233, /* the only candidate has never had a connection */
		5907, /* a relay without quorum carries the renewals of a holder */
		8729, /* a non-voting relay connects a drained voter */
		9457, /* an order to stop is lost with its node */
	};

	if (getenv("SEED"))
		skip();
	memset(&totals, 0, sizeof(totals));
	for (size_t i = 0; i < sample_count(sizeof(seeds) / sizeof(seeds[0])); i++) {
		try_cluster(seeds[i]);
		(void)end_cluster(state);
	}
	for (const struct score *s = totals.scores; s < totals.scores + QUESTION_COUNT; s++)
		assert_int_equal(s->wrong_yes + s->wrong_no, 0);
}

/* The voter cannot know that the isolated holder serves by its tiebreaker, so it is too pessimistic here. */
static void an_isolated_member_relies_on_no_outdated_standby(void **state)
{
	(void)state;
	if (getenv("SEED"))
		skip();
	memset(&totals, 0, sizeof(totals));
	try_cluster(1435);
	check_totals();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(what_the_nodes_predict_is_what_happens, end_cluster),
		cmocka_unit_test_teardown(rare_clusters_are_predicted_without_a_mistake, end_cluster),
		cmocka_unit_test_teardown(an_isolated_member_relies_on_no_outdated_standby, end_cluster),
	};

	return sim_run_tests(tests, NULL);
}
