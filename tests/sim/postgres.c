/* SPDX-License-Identifier: Apache-2.0 */
/* postgres.c: the invariants of proto/service/postgres/machine.h, for 2 to 5 copies. tests/lib/pg_sim.h checks the
 * first two at every tick, and the others in pgs_settle(). This file has the faults and the operator. */
#include "tests/lib/p2ptest.h"
#include "tests/lib/pg_sim.h"
#include "tests/lib/seeds.h"

#define SEEDS        400
#define ROUNDS       4
#define FAULT_MS_MAX 30000
#define FOREVER_MS   (INT64_MAX / 2)
#define MAX_LAG      (UINT64_C(40) * PGS_RECORD_BYTES)
#define FAILOVER_MS  (PGS_TERM_MS + 15000) /* from the loss of a primary to the next commit, after a single fault */

static struct pgs_coverage coverage;

static struct pgs_node *pick_standby(struct pgs_cluster *s)
{
	return &s->nodes[((size_t)(s->recorded - s->nodes) + 1 + pgs_below(s, s->count - 1)) % s->count];
}

/* ---- the operator ---- */

static void move_service(struct pgs_cluster *s, struct pgs_node *to)
{
	if (!pgs_has_primary(s) || to->status->state != REPORT_STANDBY)
		return;
	pgs_log(to, "operator: move here");
	s->move_to = to;
	candidate_handle_lease(s->holder->candidate,
		&(struct candidate_lease_event){.kind = CANDIDATE_LEASE_WANTED, .successor = "named"},
		mono_add_ms(MONO_ZERO, s->now_ms));
}

static const struct pgs_wal *pick_backup(struct pgs_node *n)
{
	uint64_t age = (uint64_t)pgs_below(n->cluster, pgs_one_in(n->cluster, 2) ? 10 : 150) * PGS_RECORD_BYTES;

	return pgs_truncate(n->dir.wal, age < n->dir.wal->end ? n->dir.wal->end - age : 0);
}

/* A backup is restored and promoted on a spare machine, which still writes to the archive. */
static void run_drill(struct pgs_node *n)
{
	struct pgs_cluster *s = n->cluster;
	const struct pgs_wal *wal = pick_backup(n);
	uint32_t timeline = pgs_next_timeline(s, wal->timeline);

	PGS_EACH (other, s)
		if (other->server.settings.uses_archive &&
			!other->server.pinned) /* the service has not configured it yet */
			return;
	pgs_log(n, "operator: drill");
	if (s->has_archive && timeline > s->record.timeline)
		s->archive[timeline] = pgs_append(s, wal, timeline);
}

/* A file copy has the service's marks, and a base backup has not. A restore tool may leave its recovery target. */
static void restore_standby(struct pgs_node *n)
{
	struct pgs_cluster *s = n->cluster;
	const struct pgs_wal *wal = pick_backup(n);
	bool is_backup = pgs_one_in(s, 2);

	pgs_kill_server(n);
	n->dir = (struct pgs_directory){.wal = wal,
		.checkpoint = wal->end,
		.has_signal = true,
		.has_target = pgs_one_in(s, 2),
		.is_backup = is_backup,
		.marks = n->dir.marks};
	if (is_backup)
		n->dir.marks = (struct pg_copy){0};
	n->dir.marks.is_replaced = true;
	n->dir.marks.catch_up = (struct pg_point){0};
	n->was_restored = true;
	pgs_log(n, "operator: restore");
}

static void start_by_hand(struct pgs_node *n)
{
	n->dir.has_signal = false;
	n->dir.marks.was_opened = true;
	pgs_start_server(n);
	n->server.is_manual = true;
	pgs_log(n, "operator: start as a primary");
}

/* Without a quorum, an operator opens a copy, on its timeline or a new one, and may turn it into a standby again. */
static void open_in_outage(struct pgs_cluster *s)
{
	struct pgs_node *n = pgs_one_in(s, 3) ? pick_standby(s) : s->recorded;

	PGS_EACH (other, s)
		other->faults[pgs_one_in(s, 2) ? PGS_NO_QUORUM : PGS_NO_NETWORK] =
			s->now_ms + 3 * (int64_t)PGS_TERM_MS + (pgs_one_in(s, 2) ? pgs_below(s, FAULT_MS_MAX) : 0);
	pgs_run_for(s, 2 * (int64_t)PGS_TERM_MS);
	pgs_kill_supervisor(n);
	pgs_stop_server(n);
	if (pgs_one_in(s, 2))
		s->by_hand = n->dir.wal = pgs_append(s, n->dir.wal, pgs_next_timeline(s, n->dir.wal->timeline));
	n->dir.outside = n->dir.wal;
	n->was_restored = n != s->recorded;
	start_by_hand(n);
	pgs_run_for(s, PGS_TERM_MS - PG_TICK_MS);
	if (pgs_one_in(s, 3)) {
		pgs_stop_server(n);
		n->dir.has_signal = true;
	}
	pgs_run_for(s, pgs_below(s, FAULT_MS_MAX));
}

/* A point-in-time recovery begins a timeline. A backup that is simply started continues its own. */
static void restore_writable(struct pgs_node *n)
{
	struct pgs_cluster *s = n->cluster;

	restore_standby(n);
	if (pgs_one_in(s, 2))
		n->dir.wal = pgs_append(s, n->dir.wal, pgs_next_timeline(s, n->dir.wal->timeline));
	start_by_hand(n);
}

/* The snapshot of a machine has a valid identity, so only the recorded position shows what the copy lacks. */
static void roll_back(struct pgs_node *n)
{
	struct pgs_cluster *s = n->cluster;
	uint64_t age = (1 + (uint64_t)pgs_below(s, 2 * MAX_LAG / PGS_RECORD_BYTES)) * PGS_RECORD_BYTES;

	pgs_cut_power(n, pgs_below(s, PGS_TERM_MS));
	while (age > 0 && n->dir.wal->previous != n->dir.wal->fork) {
		n->dir.wal = n->dir.wal->previous;
		age -= PGS_RECORD_BYTES;
	}
	n->dir.checkpoint = n->dir.wal->end;
	n->dir.oldest = 0;
	n->was_restored = true;
	pgs_log(n, "operator: roll back to a snapshot");
}

/* The clients pause first, because the record cannot vouch for the commits of its last second. */
static void roll_back_in_outage(struct pgs_cluster *s)
{
	s->is_quiet = true;
	pgs_run_for(s, 3 * (int64_t)PG_TICK_MS);
	pgs_cut_power(s->recorded, 2 * (int64_t)FAILOVER_MS);
	PGS_EACH (n, s)
		if (n != s->recorded && !pgs_one_in(s, 4))
			roll_back(n);
	s->is_quiet = false;
	pgs_run_for(s, FAILOVER_MS);
}

static void add_service_again(struct pgs_cluster *s)
{
	struct pgs_node *n = s->recorded;
	int64_t away_ms = PGS_TERM_MS + pgs_below(s, 5000);

	pgs_log(n, "operator: remove the service, delete the record, add the service");
	pgs_stop_server(n);
	PGS_EACH (other, s) {
		pgs_kill_supervisor(other);
		other->faults[PGS_OFF] = s->now_ms + away_ms; /* its server keeps running */
	}
	s->recorded = NULL;
	s->record = (struct pg_record){0};
	pgs_run_for(s, PGS_TERM_MS);
	if (pgs_one_in(s, 4))
		start_by_hand(n);
	else
		restore_writable(pgs_one_in(s, 2) ? n : pgs_pick_node(s));
	pgs_run_for(s, away_ms - PGS_TERM_MS);
}

/* The operator sees an outage from a server that is cut off, while the primary goes on. The next outage is real. */
static void leave_force_unused(struct pgs_cluster *s)
{
	struct pgs_node *n = pick_standby(s);

	n->faults[PGS_NO_NETWORK] = s->now_ms + PGS_TERM_MS + pgs_below(s, FAULT_MS_MAX);
	pgs_give_force(n);
	pgs_run_for(s, 2 * (int64_t)PGS_TERM_MS);
	pgs_cut_power(s->recorded, pgs_below(s, FAULT_MS_MAX));
}

/* The standbys fall behind, so an operator lets the commits go on. The primary fails once it could have noticed. */
static void weaken_commits(struct pgs_cluster *s)
{
	struct pgs_node *n = s->recorded;

	if (pgs_one_in(s, 3)) {
		pgs_log(n, "operator: lower synchronous_commit");
		n->commits_locally = true;
		pgs_run_for(s, 3 * (int64_t)PG_TICK_MS);
	}
	for (unsigned times = 1 + pgs_below(s, 3); times > 0; times--) {
		PGS_EACH (other, s)
			other->faults[PGS_SLOW] = s->now_ms + pgs_below(s, FAULT_MS_MAX);
		/* The driver would overwrite a change between its observation and its action, and never see it. */
		while (n->driver.step.action != PG_WAIT)
			pgs_tick(s);
		if (!n->commits_locally) {
			pgs_log(n, "operator: clear synchronous_standby_names");
			n->dir.settings.quorum = 0;
			n->dir.settings.standbys.count = 0;
			n->server.settings = n->dir.settings;
		}
		pgs_run_for(s, 2 * PG_TICK_MS + pgs_below(s, PGS_TERM_MS));
	}
	pgs_cut_power(n, 2 * (int64_t)FAILOVER_MS);
	n->commits_locally = false;
	pgs_run_for(s, FAILOVER_MS);
}

/* Without `adopt`, the resume must neither use the restored copy nor lose a commit. */
static void restore_in_pause(struct pgs_cluster *s, unsigned trouble)
{
	struct pgs_node *n = pgs_one_in(s, 2) ? s->recorded : pgs_pick_node(s);

	s->is_paused = true;
	pgs_run_for(s, 3000);
	pgs_stop_server(n);
	pgs_run_for(s, 3000);
	restore_writable(n);
	pgs_run_for(s, 2000 + pgs_below(s, 10000));
	s->trouble = trouble;
	if (!pgs_one_in(s, 3))
		pgs_require(s, pgs_adopt_copy(n) || trouble, "adopt has failed without a fault");
	s->is_paused = false;
}

/* ---- faults ---- */

enum event {
	KILL_SUPERVISOR = PGS_FAULTS,
	KILL_SERVER,
	STOP_SERVER,
	PAUSE_REPLAY,
	BLOCK_REPLAY,
	REMOVE_WAL,
	TOGGLE_ARCHIVE,
	TOGGLE_PAUSE,
	TOGGLE_WRITES,
	RESTART,
	MOVE,
	RUN_DRILL,
	RESTORE,
	BLACKOUT,
	REMOVE_SIGNAL,
	DELAY_REPLAY,
	MISS_ADDRESS,
	UPGRADE,
	EVENTS,
};

static void upgrade_packages(struct pgs_cluster *s)
{
	PGS_EACH (n, s)
		if (n->server.runs != PG_RUNS_NOTHING && !pgs_one_in(s, 3))
			n->server.upgraded_ms = s->now_ms + 1 + pgs_below(s, 3000);
}

static void inject_fault(struct pgs_cluster *s)
{
	struct pgs_node *n = s->holder && pgs_one_in(s, 3) ? s->holder : pgs_pick_node(s);
	int64_t ms = pgs_below(s, FAULT_MS_MAX);
	unsigned kind = pgs_below(s, EVENTS);

	pgs_log(n, "fault %u, for %d ms", kind, (int)ms);
	switch (kind) {
	case PGS_OFF: pgs_cut_power(n, ms); break;
	case KILL_SUPERVISOR: pgs_kill_supervisor(n); break;
	case KILL_SERVER: pgs_kill_server(n); break;
	case STOP_SERVER: pgs_stop_server(n); break;
	case PAUSE_REPLAY: n->server.is_paused = true; break;
	case DELAY_REPLAY: n->has_delay = true; break;
	case MISS_ADDRESS: n->misses_address = true; break;
	case BLOCK_REPLAY: n->server.is_blocked = true; break;
	case REMOVE_WAL: n->dir.oldest = pgs_find_segment(n->dir.checkpoint); break;
	case TOGGLE_ARCHIVE: s->is_archive_down = !s->is_archive_down; break;
	case TOGGLE_PAUSE: s->is_paused = !s->is_paused; break;
	case TOGGLE_WRITES: s->is_quiet = !s->is_quiet; break;
	case RESTART: s->order = (struct policy_order){s->order.number + 1, s->token, false}; break;
	case MOVE: move_service(s, pgs_pick_node(s)); break;
	case RUN_DRILL: run_drill(n); break;
	case RESTORE:
		pgs_kill_supervisor(n);
		if (n->dir.outside) /* the backups are of the service's database */
			break;
		if (s->recorded && pgs_contains(s->recorded_wal, pgs_truncate(n->dir.wal, s->recorded_wal->end)))
			restore_standby(n);
		break;
	case BLACKOUT:
		PGS_EACH (other, s)
			pgs_cut_power(other, pgs_below(s, FAULT_MS_MAX));
		break;
	case REMOVE_SIGNAL:
		if (pgs_has_primary(s)) {
			s->holder->dir.has_signal = false;
			s->holder->dir.marks.was_opened = true;
		}
		break;
	case UPGRADE: upgrade_packages(s); break;
	default: n->faults[kind] = s->now_ms + ms;
	}
}

/* ---- tests ---- */

static struct pgs_cluster *make_cluster(uint64_t seed, size_t count, uint32_t quorum, bool async_fallback)
{
	const struct pg_options o = {quorum, MAX_LAG, PGS_CHECK_MS, PGS_START_MS, .async_fallback = async_fallback};

	return pgs_new(seed, count, &o, &coverage);
}

/* A primary writes a segment in about 2 s. */
static void limit_wal(struct pgs_cluster *s)
{
	s->keep_bytes = (5 + pgs_below(s, 10)) * PGS_SEGMENT_BYTES;
	PGS_EACH (n, s)
		n->has_wal_disk = pgs_one_in(s, 2);
}

static void run_round(struct pgs_cluster *s)
{
	unsigned trouble = pgs_one_in(s, 3) ? 0 : 8 + pgs_below(s, 50);

	if (s->recorded && pgs_one_in(s, 5))
		add_service_again(s);
	else if (s->recorded && pgs_one_in(s, 4))
		restore_in_pause(s, trouble);
	else if (s->recorded && pgs_one_in(s, 6))
		roll_back_in_outage(s);
	else if (s->recorded && pgs_one_in(s, 6))
		leave_force_unused(s);
	else if (s->recorded && pgs_one_in(s, 3))
		open_in_outage(s);
	else if (s->recorded && pgs_one_in(s, 3))
		weaken_commits(s);
	s->trouble = trouble;
	for (unsigned faults = pgs_below(s, 16); faults > 0; faults--) {
		pgs_run_for(s, pgs_below(s, pgs_one_in(s, 2) ? 1000 : 10000));
		inject_fault(s);
	}
	pgs_end_faults(s);
	if (pgs_one_in(s, 2)) {
		pgs_cut_power(s->recorded && pgs_one_in(s, 2) ? s->recorded : pgs_pick_node(s), FOREVER_MS);
		(void)pgs_await_primary(s);
	}
	pgs_settle(s);
}

static void run_faults_and_restores(uint64_t seed)
{
	size_t count = 2 + seed % 4;
	uint32_t quorum = seed % 5 == 0 ? 0 : 1 + (seed % 5 == 1 && count > 2);
	struct pgs_cluster *s = make_cluster(seed, count, quorum, seed % 5 >= 2 && seed % 5 < 4);

	s->nodes[count - 1].options.no_promote = pgs_one_in(s, 4);
	if (pgs_one_in(s, 2))
		limit_wal(s);
	for (int round = 0; round < ROUNDS; round++)
		run_round(s);
	pgs_free(s);
}

static void the_invariants_hold_under_faults_and_restores(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(SEEDS); seed++)
		run_faults_and_restores(seed);
	if (seeds_end(SEEDS) - seeds_first() < SEEDS / 4)
		return;
	run_faults_and_restores(94380629); /* `adopt` times out while the record cannot be stored */
	for (int i = 0; i < PG_STATES; i++)
		assert_that(coverage.states[i] > 0, pg_state_name((enum pg_state)i));
	for (int i = 0; i <= PG_RELEASE; i++)
		if (coverage.actions[i] == 0)
			fail_msg("action %d has never occurred", i);
}

static void an_outage_of_the_archive_needs_no_rebuild(void **state)
{
	(void)state;
	run_faults_and_restores(109231650); /* the primary restarts while a standby waits for the archive */
	run_faults_and_restores(109241645); /* a rewind leaves a gap, and the next primary has that WAL */
}

/* The standby `late` is down for the whole restore, and the restored primary continues from its position. */
static void restore_while_down(struct pgs_node *late)
{
	struct pgs_cluster *s = late->cluster;
	struct pgs_node *primary = s->recorded;

	pgs_cut_power(late, FOREVER_MS);
	s->is_paused = true;
	pgs_run_for(s, PGS_TERM_MS);
	pgs_stop_server(primary);
	pgs_run_for(s, 3000);
	primary->dir.wal = late->dir.wal;
	primary->dir.checkpoint = late->dir.checkpoint;
	primary->dir.marks.is_replaced = primary->was_restored = true;
	start_by_hand(primary);
}

/* The other supervisors are down when the pause ends, so the restored primary keeps running. */
static void return_after_pause(uint64_t seed)
{
	struct pgs_cluster *s = make_cluster(seed, 3, 1, false);
	struct pgs_node *late;

	pgs_settle(s);
	late = pick_standby(s);
	restore_while_down(late);
	PGS_EACH (n, s) {
		pgs_kill_supervisor(n);
		n->faults[PGS_OFF] = n == late ? 0 : FOREVER_MS;
	}
	late->faults[PGS_NO_QUORUM] = seed % 2 ? FOREVER_MS : 0;
	s->is_paused = false;
	pgs_run_for(s, FAILOVER_MS);
	pgs_require(s, late->server.runs == PG_RUNS_STANDBY, "the standby was not started");
	pgs_require(s, pgs_contains(s->recorded_wal, late->dir.wal), "the standby has followed the restored primary");
	pgs_end_faults(s);
	pgs_settle(s);
	pgs_free(s);
}

static void a_standby_that_was_down_in_a_pause_does_not_follow_a_restored_primary(void **state)
{
	(void)state;
	for (uint64_t seed = 1; seed <= 20; seed++)
		return_after_pause(seed);
}

/* The standby runs without its supervisor, which may return only after a further switchover. */
static void follow_restored_primary(uint64_t seed)
{
	struct pgs_cluster *s = make_cluster(seed, 4, 1, false);
	struct pgs_node *late;

	pgs_settle(s);
	late = pick_standby(s);
	restore_while_down(late);
	pgs_start_server(late);
	late->was_restored = true; /* so it may ask for a rebuild */
	pgs_run_for(s, 6 * (int64_t)PGS_TERM_MS);
	pgs_require(s, late->dir.wal->end > s->recorded_wal->end, "the standby has not followed the restored primary");
	s->is_paused = false;
	pgs_require(s, pgs_await_primary(s), "no other standby has taken over");
	for (int i = 0; i < 8 && seed % 2; i++) {
		move_service(s, pick_standby(s));
		pgs_run_for(s, FAILOVER_MS);
	}
	pgs_end_faults(s);
	pgs_run_for(s, 8 * (int64_t)FAILOVER_MS);
	pgs_require(s, pgs_asks_for_rebuild(late), "the standby does not ask for a rebuild");
	pgs_settle(s);
	pgs_free(s);
}

static void a_standby_that_has_followed_a_restored_primary_is_not_rewound(void **state)
{
	(void)state;
	for (uint64_t seed = 1; seed <= 20; seed++)
		follow_restored_primary(seed);
}

static void await_failover(struct pgs_cluster *s, int64_t until_ms)
{
	for (; !pgs_has_primary(s) || (s->record.quorum && s->acknowledged->timeline != s->record.timeline);
		pgs_tick(s))
		pgs_require(s, s->now_ms < until_ms, "the failover takes too long");
}

static void fail_promotion(struct pgs_cluster *s)
{
	const struct pgs_node *old = s->recorded;

	for (int64_t until = s->now_ms + FAILOVER_MS; s->recorded == old; pgs_tick(s))
		pgs_require(s, s->now_ms < until, "no copy has won");
	s->recorded->faults[PGS_DISK_FULL] = FOREVER_MS;
}

static void one_more_fault_does_not_delay_a_failover(void **state)
{
	enum { ARCHIVE, DRILL, PAUSED, BLOCKED, DELAYED, UNFIT, FULL, PROMOTION, KINDS };

	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(SEEDS); seed++) {
		unsigned kind = seed % KINDS;
		struct pgs_cluster *s = make_cluster(seed, kind >= FULL ? 4 : 3, seed % 5 != 0, false);
		struct pgs_node *n;
		int64_t until;

		pgs_settle(s);
		n = pick_standby(s);
		s->is_archive_down = kind == ARCHIVE;
		n->server.is_paused = kind == PAUSED;
		n->has_delay = kind == DELAYED;
		n->misses_address = kind == UNFIT;
		n->faults[PGS_DISK_FULL] = kind == FULL ? FOREVER_MS : 0;
		PGS_EACH (other, s)
			other->server.is_blocked = kind == BLOCKED;
		if (kind == DRILL)
			run_drill(n);
		pgs_run_for(s, pgs_below(s, 5000));
		pgs_cut_power(s->holder, FOREVER_MS);
		until = s->now_ms + FAILOVER_MS;
		if (kind == PROMOTION)
			fail_promotion(s);
		await_failover(s, until);
		if (s->archive[s->record.timeline])
			pgs_require(s, pgs_contains(s->holder->dir.wal, s->archive[s->record.timeline]),
				"the primary has the timeline of a drill");
		pgs_free(s);
	}
}

static void commits_on_a_restored_database_survive_a_failover(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(SEEDS / 10); seed++) {
		struct pgs_cluster *s = make_cluster(seed, 2 + seed % 2, 1, false);

		pgs_settle(s);
		add_service_again(s);
		assert_true(pgs_await_primary(s));
		pgs_run_for(s, PGS_TERM_MS);
		pgs_cut_power(s->holder, FOREVER_MS);
		pgs_run_for(s, FAILOVER_MS);
		pgs_free(s);
	}
}

static void commits_are_synchronous_as_soon_as_the_record_says_so(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(SEEDS / 10); seed++) {
		struct pgs_cluster *s = make_cluster(seed, 2, 1, true);

		pgs_settle(s);
		pgs_cut_power(pick_standby(s), PGS_TERM_MS);
		pgs_run_for(s, PGS_TERM_MS);
		assert_true(pg_is_alone(&s->record));
		for (int64_t until = s->now_ms + PGS_SETTLE_MS; pg_is_alone(&s->record); pgs_tick(s))
			pgs_require(s, s->now_ms < until, "the primary stays alone");
		s->holder->faults[PGS_NO_NETWORK] = FOREVER_MS;
		pgs_run_for(s, FAILOVER_MS);
		assert_true(pgs_has_primary(s));
		pgs_free(s);
	}
}

/* The lease survives the fault, and the primary dies at any time after it. */
static void a_short_fault_of_the_primarys_link_does_not_cost_it_its_standby(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(SEEDS / 4); seed++) {
		struct pgs_cluster *s = make_cluster(seed, 2, 1, true);
		int64_t fault_ms = 3000 + pgs_below(s, 3000), until_ms;

		pgs_settle(s);
		while (pg_is_alone(&s->record) || s->record.standbys.count == 0)
			pgs_tick(s);
		s->holder->faults[PGS_NO_NETWORK] = s->now_ms + fault_ms;
		for (until_ms = s->now_ms + fault_ms + pgs_below(s, PGS_TERM_MS); s->now_ms < until_ms; pgs_tick(s))
			pgs_require(s, !pg_is_alone(&s->record), "the primary has given up a working standby");
		pgs_cut_power(s->holder, FOREVER_MS);
		pgs_run_for(s, FAILOVER_MS);
		pgs_require(s, pgs_has_primary(s), "the standby has not taken over");
		pgs_free(s);
	}
}

static void an_upgraded_standby_fetches_the_commits_that_it_lacks(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(SEEDS / 10); seed++) {
		struct pgs_cluster *s = make_cluster(seed, 3, 1, false);

		s->has_archive = false;
		s->nodes[2].options.no_promote = true;
		pgs_settle(s);
		s->nodes[1].faults[PGS_SLOW] = s->now_ms + 2000;
		pgs_run_for(s, 2000);
		pgs_cut_power(s->holder, FOREVER_MS);
		s->nodes[1].server.upgraded_ms = s->now_ms + 2000;
		await_failover(s, s->now_ms + FAILOVER_MS);
		pgs_free(s);
	}
}

static void a_primary_that_stops_before_any_standby_follows_is_replaced_unless_it_has_a_commit(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(SEEDS / 10); seed++) {
		struct pgs_cluster *s = make_cluster(seed, 3, seed % 3, false);
		bool has_commit = seed % 2;
		struct pgs_node *n;

		s->has_archive = false;
		pgs_settle(s);
		s->is_quiet = true;
		move_service(s, pick_standby(s));
		for (int64_t until = s->now_ms + FAILOVER_MS; s->record_token == 1; pgs_tick(s))
			pgs_require(s, s->now_ms < until, "the move takes too long");
		n = s->recorded;
		PGS_EACH (other, s)
			other->cuts = 1U << (n - s->nodes);
		assert_true(pgs_await_primary(s));
		if (has_commit)
			n->dir.wal = pgs_append(s, n->dir.wal, n->dir.wal->timeline);
		pgs_drain(n);
		pgs_run_for(s, FAILOVER_MS);
		pgs_require(s, !has_commit || !pgs_has_primary(s), "a clean shutdown has lost a commit");
		pgs_require(s, has_commit || pgs_has_primary(s), "an empty timeline prevents a failover");
		pgs_free(s);
	}
}

static void an_unreachable_standby_wins_only_with_more_wal(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(SEEDS / 10); seed++) {
		struct pgs_cluster *s = make_cluster(seed, 3, seed % 3 != 0, false);
		bool has_more = seed % 2;
		struct pgs_node *n;

		pgs_settle(s);
		n = pick_standby(s);
		PGS_EACH (other, s)
			other->cuts = 1U << (n - s->nodes);
		s->is_quiet = true;
		pgs_run_for(s, PGS_TERM_MS);
		pgs_cut_power(s->holder, FOREVER_MS);
		PGS_EACH (other, s)
			other->server.received = other->dir.wal->end; /* without an incomplete record */
		if (has_more)
			n->dir.wal = pgs_append(s, n->dir.wal, n->dir.wal->timeline);
		pgs_run_for(s, FAILOVER_MS);
		pgs_require(s, pgs_has_primary(s) && (s->holder == n) == has_more, "the wrong standby has won");
		pgs_free(s);
	}
}

static void a_copy_that_returns_late_streams_or_asks_for_a_rebuild(void **state)
{
	(void)state;
	coverage = (struct pgs_coverage){0};
	for (uint64_t seed = seeds_first(); seed < seeds_end(SEEDS / 2); seed++) {
		struct pgs_cluster *s = make_cluster(seed, 3, seed % 2, false);
		int64_t away_ms = PGS_TERM_MS + pgs_below(s, PGS_START_MS);
		struct pgs_node *n;

		limit_wal(s);
		pgs_settle(s);
		pgs_run_for(s, FAULT_MS_MAX);
		n = pgs_one_in(s, 4) ? pick_standby(s) : s->holder;
		n->faults[PGS_NO_NETWORK] = s->now_ms + away_ms;
		for (unsigned burst = n == s->holder ? pgs_below(s, 40) : 0; burst > 0; burst--)
			n->dir.wal = pgs_append(s, n->dir.wal, n->dir.wal->timeline);
		pgs_run_for(s, away_ms);
		for (int64_t until = s->now_ms + FAULT_MS_MAX; s->now_ms < until && !n->server.pinned;)
			pgs_tick(s);
		if (pgs_one_in(s, 3)) /* while it reads the archive */
			pgs_kill_server(n);
		pgs_settle(s);
		pgs_free(s);
	}
	if (seeds_end(SEEDS / 2) - seeds_first() < SEEDS / 2)
		return;
	assert_true(coverage.failed_rewinds > 0 && coverage.archive_rewinds > 0);
	assert_true(coverage.filled_gaps > 0 && coverage.rebuilt_gaps > 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(one_more_fault_does_not_delay_a_failover),
		cmocka_unit_test(commits_on_a_restored_database_survive_a_failover),
		cmocka_unit_test(commits_are_synchronous_as_soon_as_the_record_says_so),
		cmocka_unit_test(a_short_fault_of_the_primarys_link_does_not_cost_it_its_standby),
		cmocka_unit_test(a_primary_that_stops_before_any_standby_follows_is_replaced_unless_it_has_a_commit),
		cmocka_unit_test(an_unreachable_standby_wins_only_with_more_wal),
		cmocka_unit_test(a_copy_that_returns_late_streams_or_asks_for_a_rebuild),
		cmocka_unit_test(the_invariants_hold_under_faults_and_restores),
		cmocka_unit_test(an_outage_of_the_archive_needs_no_rebuild),
		cmocka_unit_test(a_standby_that_was_down_in_a_pause_does_not_follow_a_restored_primary),
		cmocka_unit_test(a_standby_that_has_followed_a_restored_primary_is_not_rewound),
		cmocka_unit_test(an_upgraded_standby_fetches_the_commits_that_it_lacks),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
