/* SPDX-License-Identifier: Apache-2.0 */
/* postgres_adding.c: an operator adds a synchronous service to a running database, in any order and with any pauses.
 *
 * 1. Without a fault, commits wait only for the restart of the primary.
 * 2. A commit that is acknowledged while the primary does not report `alone` is on W standbys. With `alone`, the
 *    primary is not listed as synchronous.
 * 3. Once W standbys have followed, no commit is acknowledged without them.
 *
 * tests/lib/pg_sim.h also checks that no later primary lacks an acknowledged commit. */
#include "tests/lib/p2ptest.h"
#include "tests/lib/pg_sim.h"
#include "tests/lib/seeds.h"

#define SEEDS        300
#define MAX_LAG      (UINT64_C(40) * PGS_RECORD_BYTES)
#define PAUSE_MS_MAX 120000
#define RESTART_MS   (PG_ALONE_MS + 5000) /* for the restart, and for the standbys that have the service to follow */

struct site {
	struct pgs_cluster *s;
	uint32_t quorum;
	bool has_faults, was_synchronous;
	int64_t waited_ms; /* since a commit was last acknowledged, or none was pending */
	unsigned alone_count;
};

static struct pgs_coverage coverage;

static uint32_t count_standbys_with(struct pgs_cluster *s, const struct pgs_wal *commit)
{
	uint32_t count = 0;

	PGS_EACH (n, s)
		count += n != s->holder && pgs_contains(n->dir.wal, commit);
	return count;
}

static bool commits_without_waiting(const struct pgs_node *n)
{
	return n->server.runs == PG_RUNS_PRIMARY && n->server.is_manual;
}

static void check_commit(struct site *site, const struct pg_status *status)
{
	struct pgs_cluster *s = site->s;

	if (status->has_problem[PG_PROBLEM_ALONE]) {
		pgs_require(s, !status->is_synchronous, "a primary that commits alone is listed as synchronous");
		pgs_require(s, !site->was_synchronous, "a service that was synchronous commits alone");
		site->alone_count++;
		return;
	}
	pgs_require(
		s, count_standbys_with(s, s->acknowledged) >= site->quorum, "a commit is less safe than the status");
	site->was_synchronous = true;
}

static void run_for(struct site *site, int64_t ms)
{
	struct pgs_cluster *s = site->s;

	for (int64_t until = s->now_ms + ms; s->now_ms < until;) {
		const struct pgs_wal *before = s->acknowledged;
		const struct pg_status status = s->holder ? s->holder->driver.status : (struct pg_status){0};

		pgs_tick(s);
		if (s->acknowledged != before)
			check_commit(site, &status);
		site->waited_ms += PGS_TICK_MS;
		if (s->acknowledged != before || s->acknowledged == s->nodes->dir.wal)
			site->waited_ms = 0;
		if (commits_without_waiting(s->nodes))
			site->waited_ms = 0;
		pgs_require(s, site->has_faults || site->waited_ms < RESTART_MS, "commits wait for the operator");
	}
}

static void inject_fault(struct pgs_cluster *s)
{
	struct pgs_node *n = pgs_pick_node(s);
	int64_t ms = pgs_below(s, 2 * PGS_TERM_MS);

	if (n->lacks_service) /* nothing would start its server again */
		return;
	switch (pgs_below(s, 4)) {
	case 0: pgs_cut_power(n, ms); break;
	case 1: pgs_kill_supervisor(n); break;
	case 2: n->faults[PGS_NO_NETWORK] = s->now_ms + ms; break;
	default: n->faults[PGS_SLOW] = s->now_ms + ms;
	}
}

static void pause_operator(struct site *site)
{
	struct pgs_cluster *s = site->s;

	for (unsigned parts = pgs_below(s, 4); parts > 0; parts--) {
		run_for(site, pgs_below(s, pgs_one_in(s, 2) ? 3000 : PAUSE_MS_MAX / 3));
		if (site->has_faults)
			inject_fault(s);
	}
}

/* Returns the number of commits that were acknowledged without a standby. */
static unsigned add_everywhere(uint64_t seed, bool has_faults)
{
	size_t count = 2 + seed % 4;
	const struct pg_options o = {
		1 + (seed % 3 == 0 && count > 2), MAX_LAG, PGS_CHECK_MS, .start_timeout_ms = PGS_START_MS};
	struct pgs_cluster *s = pgs_new(seed, count, &o, &coverage);
	struct site site = {s, o.quorum, .has_faults = has_faults};

	s->nodes[count - 1].options.no_sync = count > o.quorum + 1 && pgs_one_in(s, 3);
	PGS_EACH (n, s)
		n->lacks_service = true;
	for (size_t added = 0; added < count; added++) {
		struct pgs_node *n = pgs_pick_node(s);

		while (!n->lacks_service)
			n = pgs_pick_node(s);
		pgs_log(n, "operator: add the service");
		n->lacks_service = false;
		pause_operator(&site);
	}
	run_for(&site, PGS_START_MS);
	if (!has_faults) {
		for (int64_t until = s->now_ms + PGS_SETTLE_MS; !site.was_synchronous; run_for(&site, PG_TICK_MS))
			pgs_require(s, s->now_ms < until, "commits do not become synchronous");
		site.has_faults = true;
		PGS_EACH (n, s)
			if (n != s->holder)
				pgs_cut_power(n, 2 * (int64_t)PGS_TERM_MS);
		pgs_kill_supervisor(s->holder);
		run_for(&site, PGS_START_MS);
	}
	pgs_free(s);
	return site.alone_count;
}

static void commits_wait_only_for_the_restart(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(SEEDS); seed++)
		(void)add_everywhere(seed, false);
}

static void no_commit_is_less_safe_than_the_status_says(void **state)
{
	unsigned alone_count = 0;

	(void)state;
	(void)add_everywhere(567, true); /* the primary loses its lease, and commits until it has stopped */
	for (uint64_t seed = seeds_first(); seed < seeds_end(SEEDS); seed++)
		alone_count += add_everywhere(seed, true);
	assert_true(alone_count > 0 || seeds_end(SEEDS) - seeds_first() < SEEDS / 10);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(commits_wait_only_for_the_restart),
		cmocka_unit_test(no_commit_is_less_safe_than_the_status_says),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
