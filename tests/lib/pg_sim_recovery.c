/* SPDX-License-Identifier: Apache-2.0 */
/* pg_sim_recovery.c: ends the faults, follows the service's advice, and checks the third and fourth invariant. */
#include <string.h>

#include "tests/lib/pg_sim.h"

#define SILENCE_MS 120000 /* for a copy to stream or to ask for a rebuild */
#define REBUILT_MS 20000  /* for it to stream after that */

struct pgs_node *pgs_pick_node(struct pgs_cluster *s)
{
	return &s->nodes[pgs_below(s, s->count)];
}

bool pgs_has_primary(const struct pgs_cluster *s)
{
	const struct pgs_node *n = s->holder;

	return n && n->server.runs == PG_RUNS_PRIMARY && n->status->state == REPORT_RUNNING;
}

void pgs_run_for(struct pgs_cluster *s, int64_t ms)
{
	for (int64_t until = s->now_ms + ms; s->now_ms < until;)
		pgs_tick(s);
}

static void order_stop(struct pgs_cluster *s, bool is_stopped)
{
	s->order = (struct policy_order){.number = s->order.number + 1, .is_stopped = is_stopped};
}

void pgs_give_force(struct pgs_node *n)
{
	pgs_log(n, "operator: force");
	n->is_forced = n->may_lose_commits = true;
	n->forced_record =
		pg_digest_record(n->cluster->recorded ? &n->cluster->record : NULL, n->cluster->record_token);
}

bool pgs_adopt_copy(struct pgs_node *n)
{
	struct pgs_cluster *s = n->cluster;
	int64_t until = s->now_ms + PGS_START_MS;

	pgs_log(n, "operator: adopt");
	n->is_forced = n->is_chosen = true;
	order_stop(s, true);
	do
		pgs_run_for(s, PG_TICK_MS);
	while (s->now_ms < until && (s->holder || !n->driver.readiness.is_ready));
	s->is_paused = false;
	order_stop(s, false);
	while (s->now_ms < until && !pgs_has_primary(s))
		pgs_tick(s);
	n->is_forced = n->is_chosen = false;
	return pgs_has_primary(s) && s->holder == n;
}

void pgs_end_faults(struct pgs_cluster *s)
{
	pgs_log(s->nodes, "the faults end");
	s->trouble = 0;
	s->is_paused = s->is_quiet = false;
	PGS_EACH (n, s) {
		memset(n->faults, 0, sizeof(n->faults));
		n->driver.due_ms = 0;
	}
}

/* ---- the third invariant ---- */

bool pgs_await_primary(struct pgs_cluster *s)
{
	mono_t from = mono_add_ms(MONO_ZERO, s->now_ms);
	int64_t takeovers = 1;

	if (!pgs_has_primary(s))
		pgs_run_for(s, PG_TICK_MS); /* the supervisor may not have seen the last failure yet */
	PGS_EACH (n, s)
		from = mono_max(from, n->status->backoff_until);
	for (; !pgs_has_primary(s) && pgs_can_have_primary(s); pgs_tick(s)) {
		const struct pgs_node *donor = s->holder ? s->holder->dir.settings.upstream : NULL;

		if (donor && !pgs_can_fetch(s->holder, donor))
			takeovers = (int64_t)s->count;
		pgs_require(s, s->now_ms < from.ns / NS_PER_MS + PGS_TERM_MS + takeovers * PGS_START_MS,
			"there is no primary, although a copy is known to have all commits");
	}
	return pgs_has_primary(s);
}

/* ---- recovery ---- */

static void force_copy(struct pgs_cluster *s)
{
	struct pgs_node *n = pgs_pick_node(s);

	while (n->dir.is_rewinding || n->dir.consistent)
		n = pgs_pick_node(s);
	if (pgs_one_in(s, 2)) {
		pgs_require(s, pgs_adopt_copy(n), "adopt has failed without a fault");
		return;
	}
	pgs_give_force(n);
	(void)pgs_await_primary(s);
}

static void rebuild_on_advice(struct pgs_node *n)
{
	struct pgs_cluster *s = n->cluster;
	bool is_rebuilt;

	if (!pgs_asks_for_rebuild(n))
		return;
	pgs_log(n, "operator: rebuild, because %s", n->driver.readiness.reason.text);
	pgs_require(s, pgs_may_need_rebuild(n), "a copy asks for a rebuild that it does not need");
	n->dir.is_rebuilding = true;
	pgs_run_for(s, 2000);
	is_rebuilt = pgs_rebuild(n);
	n->dir.is_rebuilding = false;
	if (!is_rebuilt || s->is_archive_down)
		return;
	for (int64_t until = s->now_ms + REBUILT_MS; !pgs_is_streaming(n); pgs_tick(s))
		pgs_require(s, s->now_ms < until, "a copy does not stream after its rebuild");
}

/* The fourth invariant. */
static void count_silence(struct pgs_node *n, int64_t ms)
{
	struct pgs_cluster *s = n->cluster;

	n->silent_ms += ms;
	if (!pgs_has_primary(s) || n == s->holder || pgs_is_streaming(n) || pgs_asks_for_rebuild(n))
		n->silent_ms = 0;
	pgs_require(s, n->silent_ms < SILENCE_MS, "a copy neither streams nor asks for a rebuild");
}

static bool is_settled(struct pgs_cluster *s, const struct pgs_wal *commit)
{
	PGS_EACH (n, s) {
		if (n == s->holder)
			continue;
		if (n->driver.machine.state != PG_FOLLOWING || n->server.pinned || !pgs_contains(n->dir.wal, commit))
			return false;
		if (!n->options.no_promote && n->status->state != REPORT_STANDBY)
			return false;
	}
	if (s->record.quorum == 0)
		return true;
	return s->record.standbys.count == s->count - 1 && !pg_is_alone(&s->record) &&
	       pgs_contains(s->acknowledged, commit);
}

void pgs_settle(struct pgs_cluster *s)
{
	pgs_end_faults(s);
	for (int64_t waited_ms = 0;;) {
		const struct pgs_wal *commit;

		if (!pgs_await_primary(s)) {
			for (int64_t until = s->now_ms + PGS_START_MS; s->now_ms < until && !pgs_has_primary(s);)
				pgs_tick(s);
			if (!pgs_await_primary(s))
				force_copy(s);
		}
		s->is_archive_down &= waited_ms < PGS_SETTLE_MS / 2;
		commit = s->holder->dir.wal;
		pgs_run_for(s, 3000);
		waited_ms += 3000;
		if (pgs_has_primary(s) && is_settled(s, commit))
			break;
		pgs_require(s, waited_ms < PGS_SETTLE_MS, "the copies do not settle");
		PGS_EACH (n, s) {
			count_silence(n, 3000);
			n->server.is_paused = n->server.is_blocked = false;
			n->has_delay = n->misses_address = false;
			if (pgs_has_primary(s) && waited_ms % 45000 == 0) /* the copy has had time to repair itself */
				rebuild_on_advice(n);
		}
	}
	PGS_EACH (n, s) {
		n->was_restored = false;
		n->silent_ms = 0;
	}
}
