/* SPDX-License-Identifier: Apache-2.0 */
/* pg_sim_server.c: the model of PostgreSQL. Like the real one, it compares timelines and positions, never contents. */
#include "tests/lib/pg_sim.h"

#define RECONNECT_MS 5000 /* wal_retrieve_retry_interval */
#define BATCH_MAX    8    /* records that are sent or replayed in one tick */

/* ---- WAL ---- */

const struct pgs_wal *pgs_append(struct pgs_cluster *s, const struct pgs_wal *wal, uint32_t timeline)
{
	pgs_require(s, s->record_count < PGS_RECORDS_MAX && timeline + 1 < PGS_TIMELINES_MAX, "the model is too small");
	s->records[s->record_count] = (struct pgs_wal){
		wal, timeline == wal->timeline ? wal->fork : wal, timeline, wal->end + PGS_RECORD_BYTES, wal->redo};
	return &s->records[s->record_count++];
}

const struct pgs_wal *pgs_truncate(const struct pgs_wal *wal, uint64_t end)
{
	while (wal->end > end && wal->previous)
		wal = wal->previous;
	return wal;
}

bool pgs_contains(const struct pgs_wal *wal, const struct pgs_wal *prefix)
{
	return pgs_truncate(wal, prefix->end) == prefix;
}

/* Returns the last record on `timeline`, or NULL if that is not in the history. */
static const struct pgs_wal *find_timeline(const struct pgs_wal *wal, uint32_t timeline)
{
	while (wal && wal->timeline != timeline)
		wal = wal->fork;
	return wal;
}

static bool has_same_history(const struct pgs_wal *a, const struct pgs_wal *b)
{
	for (; a->fork && b->fork; a = a->fork, b = b->fork)
		if (a->fork->timeline != b->fork->timeline || a->fork->end != b->fork->end)
			return false;
	return a->fork == b->fork;
}

uint64_t pgs_find_divergence(const struct pgs_wal *a, const struct pgs_wal *b)
{
	if (a->timeline == b->timeline)
		return UINT64_MAX;
	for (; a; a = a->fork) {
		const struct pgs_wal *other = find_timeline(b, a->timeline);

		if (other && has_same_history(a, other))
			return a->end < other->end ? a->end : other->end;
	}
	return 0;
}

uint32_t pgs_next_timeline(const struct pgs_cluster *s, uint32_t timeline)
{
	while (s->archive[timeline + 1])
		timeline++;
	return timeline + 1;
}

static uint64_t choose_batch_end(struct pgs_node *n, uint64_t from)
{
	if (pgs_has(n, PGS_SLOW) && !pgs_one_in(n->cluster, 30))
		return from;
	return from + (uint64_t)pgs_below(n->cluster, BATCH_MAX) * PGS_RECORD_BYTES;
}

/* ---- the removal of WAL ---- */

uint64_t pgs_find_segment(uint64_t position)
{
	return position - position % PGS_SEGMENT_BYTES;
}

const struct pgs_wal *pgs_find_newest(const struct pgs_directory *dir)
{
	return dir->consistent ? dir->consistent : dir->wal;
}

bool pgs_is_archived(const struct pgs_cluster *s, const struct pgs_wal *wal)
{
	const struct pgs_wal *archived = s->archive[wal->timeline];

	return s->has_archive && !s->is_archive_down && archived && pgs_contains(archived, wal);
}

static uint64_t lower(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

/* A primary also keeps what its archiver and its slots need. */
static void recycle_wal(struct pgs_node *n)
{
	struct pgs_cluster *s = n->cluster;
	const struct pgs_wal *archived = s->archive[n->dir.wal->timeline];
	uint64_t needed = lower(n->dir.checkpoint, n->dir.wal->end - lower(s->keep_bytes, n->dir.wal->end));

	if (s->keep_bytes == 0)
		return;
	if (n->server.runs == PG_RUNS_PRIMARY) {
		if (s->has_archive)
			needed = lower(needed, archived ? archived->end : 0);
		PGS_EACH (other, s)
			if (other->server.source == n)
				needed = lower(needed, other->dir.wal->end);
	}
	if (pgs_find_segment(needed) > n->dir.oldest)
		n->dir.oldest = pgs_find_segment(needed);
}

/* The last record of the primary becomes a checkpoint. */
static void write_checkpoint(struct pgs_node *n)
{
	struct pgs_cluster *s = n->cluster;

	n->dir.checkpoint = n->dir.wal->end - PGS_RECORD_BYTES;
	s->records[n->dir.wal - s->records].redo = n->dir.checkpoint;
	recycle_wal(n);
}

/* ---- streaming ---- */

bool pgs_can_connect(const struct pgs_node *from, const struct pgs_node *to)
{
	if (!to || to == from || to->server.runs < PG_RUNS_STANDBY)
		return false;
	if (from->cuts >> (to - to->cluster->nodes) & 1)
		return false;
	return !pgs_has(from, PGS_NO_NETWORK) && !pgs_has(to, PGS_NO_NETWORK) && !pgs_has(to, PGS_HUNG);
}

/* Returns the WAL that `from` would send, or NULL if streaming fails. */
static const struct pgs_wal *find_stream(const struct pgs_node *n, const struct pgs_node *from)
{
	const struct pgs_wal *own = n->dir.wal, *wal;

	if (!pgs_can_connect(n, from) || own->end < from->dir.oldest || pgs_has(n, PGS_DISK_FULL))
		return NULL;
	wal = n->server.pinned ? find_timeline(from->dir.wal, n->server.pinned) : from->dir.wal;
	if (!wal || !find_timeline(wal, n->server.heading))
		return NULL;
	if (n->dir.consistent && !pgs_contains(wal, n->dir.consistent))
		return NULL;
	if (own->timeline == from->dir.wal->timeline)
		return wal;
	return wal != own && pgs_contains(wal, own) ? wal : NULL;
}

/* A standby with other WAL on the same timeline cannot replay what it gets, but still reports it as flushed. */
static void receive_wal(struct pgs_node *n, uint64_t end)
{
	struct pgs_server *v = &n->server;
	const struct pgs_wal *wal = find_stream(n, v->source);

	if (!wal) {
		v->source = NULL;
		return;
	}
	v->heading = wal->timeline;
	wal = pgs_truncate(wal, end);
	if (pgs_contains(wal, n->dir.wal))
		n->dir.wal = wal;
	v->sent = wal->end;
	if (wal == v->source->dir.wal && v->source->server.received > wal->end)
		v->sent = v->source->server.received;
	if (v->sent > v->received)
		v->received = v->sent;
}

/* ---- starts and stops ---- */

void pgs_start_server(struct pgs_node *n)
{
	pgs_require(n->cluster, !n->dir.is_torn, "a server was started after half a rewind");
	if (n->cannot_start)
		return;
	n->server = (struct pgs_server){.runs = PG_RUNS_STARTUP,
		.settings = n->dir.settings,
		.starts_writable = !n->dir.has_signal,
		.has_target = n->dir.has_target,
		.heading = pgs_find_newest(&n->dir)->timeline,
		.replayed = n->dir.checkpoint};
	n->dir.has_shut_down = false;
}

void pgs_kill_server(struct pgs_node *n)
{
	bool was_writing = n->server.runs == PG_RUNS_PRIMARY && !n->dir.has_shut_down;

	n->server = (struct pgs_server){0};
	PGS_EACH (other, n->cluster) {
		if (other->server.source != n)
			continue;
		other->server.source = NULL;
		if (was_writing && other->server.received == other->dir.wal->end && pgs_one_in(n->cluster, 4))
			other->server.received += PGS_RECORD_BYTES / 2; /* an incomplete record */
	}
}

void pgs_stop_server(struct pgs_node *n)
{
	if (n->server.runs == PG_RUNS_PRIMARY && !pgs_has(n, PGS_HUNG)) {
		n->dir.wal = pgs_append(n->cluster, n->dir.wal, n->dir.wal->timeline);
		write_checkpoint(n);
		n->dir.has_shut_down = true;
		PGS_EACH (other, n->cluster)
			if (other->server.source == n && !pgs_has(other, PGS_HUNG))
				receive_wal(other, UINT64_MAX);
	}
	pgs_kill_server(n);
}

void pgs_promote(struct pgs_node *n, uint32_t timeline)
{
	if (pgs_has(n, PGS_DISK_FULL)) {
		pgs_kill_server(n);
		return;
	}
	n->dir.wal = pgs_append(n->cluster, pgs_truncate(n->dir.wal, n->server.replayed), timeline);
	/* Nothing tells two timelines apart that have the same number and the same fork, so the model has none. */
	if (n->cluster->archive[timeline] && n->cluster->archive[timeline]->fork == n->dir.wal->fork)
		n->cluster->archive[timeline] = n->dir.wal;
	n->dir.has_signal = false;
	n->server.runs = PG_RUNS_PRIMARY;
	n->server.source = NULL;
	pgs_log(n, "the server is promoted");
}

/* ---- a standby ---- */

/* Returns false if the archive has answered that it has nothing. */
static bool restore_wal(struct pgs_node *n)
{
	const struct pgs_cluster *s = n->cluster;
	struct pgs_server *v = &n->server;
	const struct pgs_wal *wal = s->archive[v->pinned ? v->pinned : pgs_next_timeline(s, v->heading) - 1];

	v->awaits_archive = s->is_archive_down;
	if (v->awaits_archive)
		return true;
	if (!v->settings.uses_archive || !wal || wal == n->dir.wal || !pgs_contains(wal, n->dir.wal))
		return false;
	if (n->dir.consistent && !pgs_contains(wal, n->dir.consistent) && !pgs_contains(n->dir.consistent, wal))
		return false;
	v->heading = wal->timeline;
	n->dir.wal = pgs_truncate(wal, choose_batch_end(n, n->dir.wal->end));
	return true;
}

/* PostgreSQL changes its source of WAL only at the end of the replay. */
static void request_wal(struct pgs_node *n)
{
	struct pgs_server *v = &n->server;

	if (v->source != v->settings.upstream)
		v->source = NULL;
	if (!v->source && (v->settings.uses_archive || v->awaits_archive) && restore_wal(n))
		return;
	v->is_idle = true;
	if (v->received < v->replayed)
		v->received = v->replayed;
	if (v->promote_to) {
		pgs_promote(n, v->promote_to);
	} else if (!v->source && !v->upgraded_ms && n->cluster->now_ms >= v->connect_ms) {
		v->connect_ms = n->cluster->now_ms + RECONNECT_MS;
		v->source = v->settings.upstream;
		receive_wal(n, v->replayed);
	}
}

static void tick_standby(struct pgs_node *n)
{
	struct pgs_server *v = &n->server;

	if (v->source)
		receive_wal(n, choose_batch_end(n, v->received));
	v->is_idle = false;
	if (v->is_blocked || (v->is_paused && !v->promote_to))
		return;
	if (n->has_delay && v->replayed < n->dir.wal->end && !v->promote_to)
		return;
	v->replayed = pgs_truncate(n->dir.wal, choose_batch_end(n, v->replayed))->end;
	if (pgs_one_in(n->cluster, 50)) {
		n->dir.checkpoint = pgs_truncate(n->dir.wal, v->replayed - 1)->end;
		recycle_wal(n);
	}
	if (v->has_target && !n->dir.consistent)
		pgs_promote(n, pgs_next_timeline(n->cluster, n->dir.wal->timeline));
	else if (v->replayed == n->dir.wal->end)
		request_wal(n);
}

/* The replay and the WAL receiver run before the server accepts connections. */
static void tick_closed_standby(struct pgs_node *n)
{
	struct pgs_directory *dir = &n->dir;

	n->server.is_paused = n->server.is_blocked = false; /* both need a session */
	tick_standby(n);
	if (dir->consistent && dir->wal->end < dir->gap_end)
		return;
	if (dir->consistent && dir->wal->end < dir->consistent->end)
		dir->wal = dir->consistent;
	n->cluster->coverage->filled_gaps += dir->consistent != NULL;
	dir->consistent = NULL;
	dir->is_backup = false;
}

/* ---- a primary ---- */

static void acknowledge_commits(struct pgs_node *n)
{
	struct pgs_cluster *s = n->cluster;
	/* A commit that does not wait may be lost, but only after a warning. */
	bool is_unwarned = n->commits_locally && !pg_select_unmet(n->driver.checks.unmet, PG_EFFECT_WARNING);

	/* The first record of a timeline is not a commit. */
	for (const struct pgs_wal *w = n->dir.wal; w->end > s->acknowledged->end && w->previous != w->fork;
		w = w->previous) {
		uint32_t count = 0;

		PGS_EACH (other, s)
			if (other->server.source == n && other->server.received >= w->end)
				count += pg_set_has(&n->server.settings.standbys, other->name.text);
		if (count >= n->server.settings.quorum || n->server.skips_waiting || is_unwarned)
			s->acknowledged = w;
	}
}

/* A checkpointer that is busy with the disk reloads its settings seconds after the other processes. */
static void tick_checkpointer(struct pgs_node *n)
{
	struct pgs_server *v = &n->server;

	v->skips_waiting |= v->settings.quorum == 0;
	if (!pgs_one_in(n->cluster, v->skips_waiting ? 80 : 5))
		return;
	v->skips_waiting = v->settings.quorum == 0;
	v->wants_checkpoint = false;
}

static void tick_primary(struct pgs_node *n)
{
	struct pgs_cluster *s = n->cluster;
	const struct pgs_wal **archived = &s->archive[n->dir.wal->timeline];

	tick_checkpointer(n);
	if (n->server.is_in_custody && n->options.quorum > 0) {
		pgs_require(s, pgs_contains(n->dir.wal, s->acknowledged), "the primary lacks an acknowledged commit");
		acknowledge_commits(n);
	}
	if (!s->is_quiet && pgs_one_in(s, 4))
		n->dir.wal = pgs_append(s, n->dir.wal, n->dir.wal->timeline);
	if (n->server.is_manual && n->dir.outside)
		n->dir.outside = n->dir.wal;
	if (!pgs_one_in(s, 20))
		return;
	write_checkpoint(n);
	/* A restored server could archive other WAL under the service's timeline, which the service cannot detect. */
	if (n->server.is_manual)
		return;
	if (s->has_archive && !s->is_archive_down && (!*archived || pgs_contains(n->dir.wal, *archived)))
		*archived = n->dir.wal;
}

void pgs_tick_server(struct pgs_node *n)
{
	struct pgs_server *v = &n->server;

	if (v->runs == PG_RUNS_NOTHING || pgs_has(n, PGS_HUNG))
		return;
	if (pgs_one_in(n->cluster, 2)) { /* a reload takes a moment */
		if (v->settings.upstream != n->dir.settings.upstream)
			v->connect_ms = 0;
		v->settings = n->dir.settings;
	}
	if (v->runs == PG_RUNS_STARTUP && !v->starts_writable && (n->dir.consistent || pgs_has(n, PGS_SAVEPOINTS))) {
		tick_closed_standby(n);
	} else if (v->runs == PG_RUNS_STARTUP && pgs_one_in(n->cluster, 3)) {
		v->runs = v->starts_writable ? PG_RUNS_PRIMARY : PG_RUNS_STANDBY;
		n->dir.is_backup = false;
		if (v->starts_writable) /* this replaces an incomplete record */
			n->dir.wal = pgs_append(n->cluster, n->dir.wal, n->dir.wal->timeline);
	}
	if (v->runs == PG_RUNS_STANDBY)
		tick_standby(n);
	if (v->runs == PG_RUNS_PRIMARY)
		tick_primary(n);
}
