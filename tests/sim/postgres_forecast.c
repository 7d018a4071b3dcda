/* SPDX-License-Identifier: Apache-2.0 */
/* postgres_forecast.c: compares the forecast for a PostgreSQL service with what happens when a server goes.
 *
 * A seed is a cluster, and a case is the crash or the drain of one of its servers. Which standby has the most WAL is a
 * matter of chance, so a warning counts as needless only if clients commit in every one of several runs. */
#include "proto/diagnose/forecast.h"
#include "tests/lib/pg_sim.h"
#include "tests/lib/seeds.h"

#define SEEDS         40
#define RATE_CASES    10000 /* fewer say too little about a rate of 1 % */
#define FAILOVER_RUNS 4

static unsigned refused_promotions; /* that were predicted, in all seeds */
#define WARNING_RUNS  12
#define WITNESSES     6 /* as in the model, the quorum does not depend on the copies */
#define FOREVER_MS    (INT64_MAX / 2)
#define SETTLE_MS     20000
#define OUTAGE_MS     (PGS_TERM_MS + PGS_START_MS)
#define MAX_LAG       (UINT64_C(20) * PGS_RECORD_BYTES)

struct counts {
	unsigned cases, warnings, needless;
};

/* ---- the client ---- */

/* This looks only at the servers. */
static bool is_acknowledged(struct pgs_node *n, const struct pgs_wal *commit)
{
	uint32_t count = 0;

	PGS_EACH (other, n->cluster)
		if (other->server.source == n && other->server.received >= commit->end)
			count += pg_set_has(&n->server.settings.standbys, other->name.text);
	return count >= n->server.settings.quorum;
}

static bool commits_within(struct pgs_cluster *s, int64_t ms)
{
	const struct pgs_wal *commits[PGS_NODES_MAX] = {0};

	for (int64_t until = s->now_ms + ms; s->now_ms < until; pgs_tick(s))
		PGS_EACH (n, s) {
			const struct pgs_wal **commit = &commits[n - s->nodes];

			if (n->server.runs != PG_RUNS_PRIMARY || n->resource != RESOURCE_RUNNING)
				*commit = NULL;
			else if (!*commit)
				*commit = n->dir.wal = pgs_append(s, n->dir.wal, n->dir.wal->timeline);
			else if (is_acknowledged(n, *commit))
				return true;
		}
	return false;
}

/* ---- the clusters ---- */

static void cut_replication(struct pgs_node *a, struct pgs_node *b)
{
	if (a == b)
		return;
	pgs_log(a, "no replication with %s", b->name.text);
	a->cuts |= 1U << (b - b->cluster->nodes);
	b->cuts |= 1U << (a - a->cluster->nodes);
}

static void impair_standby(struct pgs_node *n)
{
	enum { DRAINED, OFF, BROKEN, HUNG, NO_QUORUM, ONE_CUT, ALL_CUT, KINDS };
	struct pgs_cluster *s = n->cluster;
	unsigned kind = pgs_below(s, KINDS);

	pgs_log(n, "fault %u", kind);
	switch (kind) {
	case DRAINED: pgs_drain(n); break;
	case OFF: pgs_cut_power(n, FOREVER_MS); break;
	case BROKEN:
		n->cannot_start = true;
		pgs_kill_server(n);
		break;
	case HUNG: n->faults[PGS_HUNG] = FOREVER_MS; break;
	case NO_QUORUM: n->faults[PGS_NO_QUORUM] = FOREVER_MS; break;
	case ONE_CUT: cut_replication(n, &s->nodes[pgs_below(s, s->count)]); break;
	default: PGS_EACH (other, s) cut_replication(n, other);
	}
}

/* The same seed gives the same cluster. */
static struct pgs_cluster *make_cluster(uint64_t seed)
{
	static struct pgs_coverage coverage;
	struct pg_options o = {0, MAX_LAG, PGS_CHECK_MS, PGS_START_MS, .async_fallback = false};
	struct rng_seeded random;
	struct pgs_cluster *s;
	size_t count;

	rng_seed(&random, ~seed);
	count = 2 + rng_below(&random.rng, PGS_NODES_MAX - 1);
	o.quorum = (uint32_t)rng_below(&random.rng, count);
	o.async_fallback = o.quorum == 1 && rng_below(&random.rng, 2);
	s = pgs_new(seed, count, &o, &coverage);
	for (struct pgs_node *n = s->nodes + 1; n < s->nodes + count; n++) {
		n->options.no_promote = pgs_one_in(s, 6);
		n->options.no_sync = pgs_one_in(s, 10);
		pgs_log(n, "W=%u fallback=%d no_promote=%d no_sync=%d", o.quorum, o.async_fallback,
			n->options.no_promote, n->options.no_sync);
	}
	pgs_run_for(s, SETTLE_MS / 2);
	PGS_EACH (n, s)
		if (n != s->holder && pgs_one_in(s, 3))
			impair_standby(n);
	pgs_run_for(s, SETTLE_MS);
	return s;
}

static bool commits_without(uint64_t seed, size_t server, enum presence how, unsigned run)
{
	struct pgs_cluster *s = make_cluster(seed);
	struct pgs_node *n = &s->nodes[server];
	bool commits;

	rng_seed(&s->random, seed + run);
	/* The standbys get different parts of a last burst of writes, and the archive may get all of it. */
	for (int i = 0; i < 8; i++)
		s->holder->dir.wal = pgs_append(s, s->holder->dir.wal, s->holder->dir.wal->timeline);
	pgs_tick(s);
	if (s->has_archive && run % 2)
		s->archive[s->holder->dir.wal->timeline] = s->holder->dir.wal;
	if (how == PRESENCE_STOPS) {
		pgs_drain(n);
		for (int64_t until = s->now_ms + OUTAGE_MS; s->holder == n; pgs_tick(s))
			pgs_require(s, s->now_ms < until, "a drained node keeps the lease");
	}
	pgs_cut_power(n, FOREVER_MS);
	commits = commits_within(s, OUTAGE_MS);
	pgs_free(s);
	return commits;
}

/* ---- the forecast ---- */

/* The copies in the bit set `unread` report no mode, as before they have read the record. */
static enum forecast_answer predict(struct pgs_cluster *s, size_t server, enum presence how, unsigned unread)
{
	enum presence presence[PGS_NODES_MAX + WITNESSES] = {0};
	struct node_facts f = {0};
	struct service_facts *service = node_facts_add_service(&f, "db");
	enum forecast_answer answer;
	struct forecast forecast;

	for (size_t i = 0; i < s->count + WITNESSES; i++)
		(void)node_facts_add_server(
			&f, &(struct server_facts){.is_online = i >= s->count || pgs_is_online(&s->nodes[i]),
				    .is_drained = i < s->count && s->nodes[i].is_drained,
				    .votes = {true},
				    .has_known_paths = true});
	PGS_EACH (n, s) {
		struct candidate_facts c = {.server = (size_t)(n - s->nodes), .is_holder = n == s->holder};
		struct pg_status status = n->driver.status;
		char line[PG_STATUS_SIZE];

		status.mode.is_known &= !(unread >> c.server & 1);
		pg_status_encode(&status, line);
		pgs_log(n, "%s: %s", report_state_name(n->status->state), line);
		c.state = c.reported = pgs_read_state(n);
		c.has_copy = pgs_is_online(n) && pg_status_decode(line, &c.copy);
		node_facts_add_candidate(&f, service, &c);
	}
	for (size_t i = 0; i < s->count; i++)
		memcpy(service->candidates[i].peer_id, s->nodes[i].peer_id, PEER_ID_TEXT_SIZE);
	presence[server] = how;
	forecast = forecast_run(&f, presence);
	answer = forecast.services[0].answer;
	refused_promotions += forecast.services[0].reason == FORECAST_REASON_NO_PROMOTION;
	forecast_deinit(&forecast);
	node_facts_deinit(&f);
	return answer;
}

static void check_case(struct pgs_cluster *s, size_t server, enum presence how, struct counts *counts)
{
	enum forecast_answer answer = predict(s, server, how, 0);
	enum forecast_answer mixed = predict(s, server, how, pgs_below(s, 1U << s->count));
	unsigned runs = &s->nodes[server] == s->holder ? FAILOVER_RUNS : 1;
	bool commits = true;

	for (unsigned run = 0; commits && run < (answer == FORECAST_YES ? runs : WARNING_RUNS); run++)
		commits = commits_without(s->seed, server, how, run);
	pgs_log(&s->nodes[server], "presence %d: forecast %d, commits %d", how, answer, commits);
	pgs_require(s, answer != FORECAST_UNKNOWN, "the forecast is unknown");
	pgs_require(s, commits || answer != FORECAST_YES, "no client commits, against the forecast");
	pgs_require(s, commits || mixed != FORECAST_YES, "no client commits, against the forecast without some modes");
	counts->cases++;
	counts->warnings += answer == FORECAST_NO;
	counts->needless += answer == FORECAST_NO && commits;
}

static void the_forecast_says_whether_clients_commit_without_a_server(void **state)
{
	struct counts counts = {0};

	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(SEEDS); seed++) {
		struct pgs_cluster *s = make_cluster(seed);

		for (size_t i = 0; i < s->count; i++) {
			if (!pgs_is_online(&s->nodes[i]))
				continue;
			check_case(s, i, PRESENCE_FAILS, &counts);
			check_case(s, i, PRESENCE_STOPS, &counts);
		}
		pgs_free(s);
	}
	printf("%u cases: %u times \"commits\", all right; %u warnings, %u needless\n", counts.cases,
		counts.cases - counts.warnings, counts.warnings, counts.needless);
	assert_true(refused_promotions > 0 || counts.cases < RATE_CASES);
	if (counts.cases >= RATE_CASES)
		assert_true(100 * counts.needless < counts.cases);
	else if (!getenv("SEED"))
		assert_true(10 * counts.needless < counts.cases);
}

/* That copy has read the archive, and the winner needs WAL from another one that cannot take over either. */
static void an_unreachable_copy_with_the_most_wal_does_not_prevent_a_failover(void **state)
{
	(void)state;
	for (unsigned run = 0; run < WARNING_RUNS; run++)
		assert_true(commits_without(6402, 0, PRESENCE_FAILS, run));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_forecast_says_whether_clients_commit_without_a_server),
		cmocka_unit_test(an_unreachable_copy_with_the_most_wal_does_not_prevent_a_failover),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
