/* SPDX-License-Identifier: Apache-2.0 */
/* pg_sim_oracle.c: what a test may expect of the service, judged by the contents of the WAL. */
#include "tests/lib/pg_sim.h"

/* Is it on a timeline that was begun by hand, and that the service has not continued? */
static bool has_followed_outsider(const struct pgs_node *n)
{
	const struct pgs_cluster *s = n->cluster;

	return s->by_hand && pgs_contains(n->dir.wal, s->by_hand) && !pgs_contains(s->recorded->dir.wal, s->by_hand);
}

static bool is_available(const struct pgs_node *n)
{
	if (has_followed_outsider(n))
		return false;
	if (n->dir.marks.was_opened && n != n->cluster->recorded)
		return false;
	return pgs_is_online(n) && !n->was_restored && !n->dir.is_torn && !n->dir.consistent;
}

bool pgs_can_fetch(const struct pgs_node *n, const struct pgs_node *donor)
{
	return donor->dir.oldest <= n->dir.wal->end;
}

/* A copy with --no-promote may have further commits, which the winner must fetch. */
static bool can_be_promoted(const struct pgs_node *n)
{
	PGS_EACH (other, n->cluster)
		if (other->options.no_promote && (other == n || !pgs_can_fetch(n, other)))
			return false;
	return true;
}

/* Does the record show that an available copy has every commit? This compares the contents of the WAL, and uses none of
 * the rules under test. */
bool pgs_can_have_primary(struct pgs_cluster *s)
{
	const struct pg_record *r = &s->record;
	size_t answers = 0, candidates = 0;

	PGS_EACH (n, s)
		if (pgs_is_online(n) &&
			(n->is_forced || (!s->recorded && (n->dir.marks.is_adopting || !n->dir.has_signal))))
			return true;
	if (!s->recorded)
		return false;
	if (is_available(s->recorded))
		return true;
	PGS_EACH (n, s) {
		bool may_be_on_parent = r->is_stopped ? r->is_empty : r->base == r->fork && r->standbys.count == 0;
		bool skips_empty = r->is_empty && n->dir.wal->timeline == r->parent;
		const struct pgs_wal *needed = skips_empty ? s->recorded_wal->fork : s->recorded_wal;

		if (!is_available(n) || n->dir.marks.origin != r->origin)
			continue;
		if (n->dir.wal->timeline != r->timeline && !(may_be_on_parent && n->dir.wal->timeline == r->parent))
			continue;
		answers += pg_set_has(&r->standbys, n->name.text);
		candidates += can_be_promoted(n) && pgs_contains(n->dir.wal, needed);
	}
	if (candidates == 0)
		return false;
	if (r->is_stopped || r->quorum == 0)
		return true;
	return !pg_is_alone(r) && answers + r->quorum > r->standbys.count;
}

bool pgs_is_streaming(const struct pgs_node *n)
{
	const struct pgs_node *primary = n->cluster->holder;

	if (!primary || n->server.runs != PG_RUNS_STANDBY || n->server.source != primary)
		return false;
	return pgs_contains(primary->dir.wal, n->dir.wal);
}

bool pgs_asks_for_rebuild(const struct pgs_node *n)
{
	const bool *has_problem = n->driver.status.has_problem;

	return has_problem[PG_PROBLEM_NEEDS_REBUILD] || has_problem[PG_PROBLEM_WAL_MISSING];
}

static bool lacks_removed_wal(const struct pgs_node *n)
{
	const struct pgs_cluster *s = n->cluster;
	const struct pgs_directory *primary = &s->recorded->dir;
	const struct pgs_wal *archived = s->archive[primary->wal->timeline];

	if (n->dir.wal->end >= primary->oldest)
		return false;
	return s->is_archive_down || !archived || archived->end < primary->oldest ||
	       !pgs_contains(primary->wal, archived);
}

static bool lacks_wal_for_rewind(const struct pgs_node *n)
{
	const struct pgs_directory *own = &n->dir;
	uint64_t divergence = pgs_find_divergence(own->wal, n->cluster->recorded->dir.wal);

	if (pgs_truncate(own->wal, divergence)->redo >= own->oldest)
		return false;
	return !pgs_is_archived(n->cluster, pgs_truncate(own->wal, own->oldest));
}

bool pgs_may_need_rebuild(const struct pgs_node *n)
{
	const struct pgs_cluster *s = n->cluster;
	const struct pgs_directory *own = &n->dir, *primary = &s->recorded->dir;

	if (own->is_torn || lacks_removed_wal(n))
		return true;
	/* It was rewound to WAL that a later failover has given up. */
	if (own->consistent && !pgs_contains(primary->wal, own->consistent))
		return true;
	if (own->marks.has_origin && own->marks.origin != s->record.origin)
		return true;
	if (own->marks.was_opened || own->is_marked)
		return true;
	if (n->was_restored && own->marked_timeline)
		return true;
	/* It heads for an abandoned timeline, and the service does not restart a copy whose history it has not seen. */
	if (own->wal->timeline < s->record.adopted && n->server.heading > own->wal->timeline)
		return true;
	if (pgs_contains(primary->wal, own->wal))
		return false;
	if (has_followed_outsider(n) && own->wal->timeline >= s->record.parent)
		return true;
	/* It needed the archive, where a drill has taken the number of the recorded timeline or its parent. */
	if (own->wal == s->archive[s->record.timeline])
		return true;
	if (own->wal == s->archive[s->record.parent] && own->wal->fork != primary->wal->fork->fork)
		return true;
	if (n->was_restored || own->wal->timeline < s->record.adopted)
		return true;
	return lacks_wal_for_rewind(n);
}
