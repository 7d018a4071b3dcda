/* SPDX-License-Identifier: Apache-2.0 */
/* pg_sim.c: the clock, the lease and the supervisors. Witnesses provide the quorum for every node that is online. */
#include "tests/lib/pg_sim.h"

#include <inttypes.h>

#include "proto/base/mem.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/seeds.h"

#define STOP_MARGIN_MS  2000 /* before the lease expires */
#define STOP_TIMEOUT_MS 10000
#define HANDOVER_MS     1000 /* the lease is reserved for a successor */

unsigned pgs_below(struct pgs_cluster *s, size_t bound)
{
	return (unsigned)rng_below(&s->random.rng, bound);
}

bool pgs_one_in(struct pgs_cluster *s, unsigned count)
{
	return count > 0 && pgs_below(s, count) == 0;
}

bool pgs_has(const struct pgs_node *n, enum pgs_fault fault)
{
	return n->cluster->now_ms < n->faults[fault];
}

bool pgs_is_online(const struct pgs_node *n)
{
	if (n->lacks_service)
		return false;
	return !pgs_has(n, PGS_OFF) && !pgs_has(n, PGS_NO_QUORUM) && !pgs_has(n, PGS_NO_NETWORK);
}

void pgs_log(const struct pgs_node *n, const char *format, ...)
{
	va_list args;

	if (!n->cluster->is_watched)
		return;
	printf("%7" PRId64 " %s %" PRIu32 ":%" PRIX64 " %-9s ", n->cluster->now_ms, n->name.text, n->dir.wal->timeline,
		n->dir.wal->end, pg_state_name(n->driver.machine.state));
	va_start(args, format);
	vprintf(format, args);
	va_end(args);
	puts("");
	(void)fflush(stdout);
}

void pgs_require(const struct pgs_cluster *s, bool holds, const char *failure)
{
	if (holds)
		return;
	for (const struct pgs_node *n = s->nodes; n < s->nodes + s->count; n++)
		pgs_log(n, "%s: %s", pgs_is_online(n) ? report_state_name(n->status->state) : "offline",
			n->driver.readiness.reason.text);
	fail_msg("%s\nrepeat with: WATCH=1 " SEEDS_AGAIN, failure, SEEDS_AGAIN_OF(s->seed));
}

static mono_t to_mono(int64_t ms)
{
	return mono_add_ms(MONO_ZERO, ms);
}

/* ---- processes ---- */

/* The driver goes on with its action. */
static void kill_custodian(struct pgs_node *n)
{
	if (n->server.is_in_custody)
		pgs_kill_server(n);
	n->driver.token = n->driver.next_token = 0;
	if (n->resource == RESOURCE_STOPPING)
		n->resource = RESOURCE_STOPPED;
}

void pgs_kill_driver(struct pgs_node *n)
{
	pgs_log(n, "the driver is killed");
	kill_custodian(n);
	n->driver = (struct pgs_driver){0};
}

void pgs_kill_supervisor(struct pgs_node *n)
{
	static struct policy_opts o = {.resources = {{POLICY_WORK, "postgres"}},
		.resource_count = 1,
		.term_ms = PGS_TERM_MS,
		.start_timeout_ms = PGS_START_MS,
		.rank_timeout_ms = PGS_CHECK_MS};

	o.needs_all_ranks = n->options.quorum > 0;
	pgs_kill_driver(n);
	candidate_free(n->candidate);
	n->candidate = candidate_new(&(struct candidate_opts){.policy = &o}, to_mono(n->cluster->now_ms));
	n->status = candidate_status(n->candidate)->policy;
	n->resource = RESOURCE_STOPPED;
	n->rank_ms = 0;
}

void pgs_cut_power(struct pgs_node *n, int64_t for_ms)
{
	pgs_log(n, "power cut");
	n->faults[PGS_OFF] = n->cluster->now_ms + for_ms;
	pgs_kill_supervisor(n);
	pgs_kill_server(n);
}

/* ---- the lease ---- */

static void renew_lease(struct pgs_node *n, bool is_pinned)
{
	struct pgs_cluster *s = n->cluster;

	s->expires_ms = s->now_ms + PGS_TERM_MS;
	candidate_handle_lease(n->candidate,
		&(struct candidate_lease_event){.kind = CANDIDATE_LEASE_HELD,
			.grant = {.token = s->token,
				.is_pinned = is_pinned,
				.stop_at = to_mono(s->expires_ms - STOP_MARGIN_MS),
				.kill_at = to_mono(s->expires_ms)}},
		to_mono(s->now_ms));
}

static void release_lease(struct pgs_node *n, const char *successor)
{
	struct pgs_cluster *s = n->cluster;

	if (s->holder != n || !pgs_is_online(n))
		return;
	s->holder = NULL;
	s->successor = successor ? &s->nodes[successor[0] - 'a'] : s->move_to;
	s->expires_ms = s->now_ms + (s->successor ? HANDOVER_MS : 0);
}

void pgs_drain(struct pgs_node *n)
{
	struct candidate_lease_event e = {
		CANDIDATE_LEASE_WANTED, "drained", .why = LEASES_WHY_DRAINED, .is_drained = true};

	pgs_log(n, "drained");
	n->is_drained = true;
	if (n == n->cluster->holder)
		candidate_handle_lease(n->candidate, &e, to_mono(n->cluster->now_ms));
	e.kind = CANDIDATE_LEASE_WAITING;
	candidate_handle_lease(n->candidate, &e, to_mono(n->cluster->now_ms));
}

static void tick_lease(struct pgs_cluster *s)
{
	struct pgs_node *n = s->holder;

	if (n && s->now_ms < s->expires_ms) {
		if (pgs_is_online(n) && n->status->token == s->token)
			renew_lease(n, false);
		return;
	}
	if (n)
		kill_custodian(n);
	s->holder = NULL;
	n = s->now_ms < s->expires_ms ? s->successor : &s->nodes[pgs_below(s, s->count)];
	if (!pgs_is_online(n) || n->is_drained || !n->status->competes || n->status->token)
		return;
	s->holder = n;
	s->token++;
	pgs_log(n, "has the lease, with token %" PRIu64, s->token);
	renew_lease(n, n == s->move_to);
	s->move_to = NULL;
}

/* ---- a supervisor ---- */

enum report_state pgs_read_state(const struct pgs_node *n)
{
	if (!pgs_is_online(n))
		return REPORT_STOPPED;
	return n->is_drained && n->status->state == REPORT_STANDBY ? REPORT_NOT_READY : n->status->state;
}

static void update_view(struct pgs_node *n)
{
	struct pgs_cluster *s = n->cluster;
	struct pgs_view *v = &n->view;

	v->candidate.policy.count = 0;
	PGS_EACH (other, s) {
		const struct policy_status *status = other->status;
		struct pgs_report *report = &v->reports[other - s->nodes];
		struct policy_peer *peer = &v->candidate.policy.peers[v->candidate.policy.count];

		report->is_online = false;
		report->state = REPORT_STOPPED;
		if (other == n || !pgs_is_online(n) || !pgs_is_online(other))
			continue;
		*peer = (struct policy_peer){.id = {other->name.text[0]},
			.state = pgs_read_state(other),
			.ready_since = to_mono(other->unready_ms),
			.is_holder = other == s->holder,
			.lacks_order = status->order != s->order.number,
			.token = status->token,
			.rank_token = status->rank_token,
			.rank = status->rank};
		*report = (struct pgs_report){true, other->driver.readiness.is_opened, peer->state,
			pgs_find_newest(&other->dir)->timeline, status->rank_token, status->rank,
			other->driver.status.role == PG_STATUS_UNAVAILABLE, other->driver.status.has_lag};
		v->candidate.policy.count++;
	}
	if (pgs_is_online(n)) {
		v->token = s->token;
		v->holder = s->holder;
		v->candidate.policy.is_paused = s->is_paused;
		v->candidate.policy.order = s->order;
	}
	candidate_set_view(n->candidate, &v->candidate, to_mono(s->now_ms));
}

static void report_resource(struct pgs_node *n)
{
	const struct pg_machine *m = &n->driver.machine;
	bool is_healthy = n->driver.token && m->state == PG_PRIMARY && n->cluster->now_ms < m->holder.healthy_until_ms;

	if (n->resource == RESOURCE_STARTING && is_healthy)
		n->resource = RESOURCE_RUNNING;
	if (n->resource == RESOURCE_STARTING && !n->driver.token && !n->driver.next_token)
		n->resource = RESOURCE_FAILED;
	if (n->resource == RESOURCE_RUNNING && !is_healthy)
		n->resource = RESOURCE_FAILED;
	if (n->resource == RESOURCE_STOPPING && n->cluster->now_ms >= n->kill_ms)
		kill_custodian(n);
	if (n->resource == RESOURCE_STOPPING && !pg_machine_has_lease(m))
		n->resource = RESOURCE_STOPPED;
	candidate_set_resource(
		n->candidate, 0, n->resource, n->resource != RESOURCE_STOPPED || n->driver.readiness.is_ready, "");
}

static void perform_action(struct pgs_node *n, const struct candidate_action *a)
{
	if (a->kind == CANDIDATE_START) {
		n->resource = RESOURCE_STARTING;
		n->driver.next_token = a->grant.token;
	} else if (a->kind == CANDIDATE_STOP) {
		n->resource = RESOURCE_STOPPING;
		n->driver.token = n->driver.next_token = 0;
		n->kill_ms = n->cluster->now_ms + STOP_TIMEOUT_MS;
	} else if (a->kind == CANDIDATE_RUN_RANK) {
		n->driver.election = a->grant.token;
		n->rank_ms = n->cluster->now_ms + PGS_CHECK_MS;
	} else if (a->kind == CANDIDATE_RELEASE) {
		release_lease(n, a->text);
	} else {
		return;
	}
	if (n->driver.step.action == PG_WAIT)
		n->driver.due_ms = 0;
	report_resource(n);
}

static void tick_supervisor(struct pgs_node *n)
{
	struct pgs_cluster *s = n->cluster;
	struct candidate_action a;

	if (!pgs_has(n, PGS_STALE_VIEW) && pgs_one_in(s, 2))
		update_view(n);
	if (n->rank_ms && s->now_ms >= n->rank_ms) {
		n->rank_ms = 0;
		n->driver.election = 0;
		candidate_finish_rank(n->candidate, 0, "timed out", to_mono(s->now_ms));
	}
	report_resource(n);
	candidate_begin_turn(n->candidate);
	while (candidate_next(n->candidate, to_mono(s->now_ms), &a))
		perform_action(n, &a);
	if (n->status->state != REPORT_STANDBY)
		n->unready_ms = s->now_ms;
}

/* ---- the cluster ---- */

void pgs_tick(struct pgs_cluster *s)
{
	unsigned writers = 0;

	s->now_ms += PGS_TICK_MS;
	tick_lease(s);
	PGS_EACH (n, s) {
		pgs_tick_server(n);
		writers += n->server.runs == PG_RUNS_PRIMARY && !n->server.is_manual;
	}
	pgs_require(s, writers <= 1, "two copies accept writes");
	PGS_EACH (n, s) {
		if (pgs_has(n, PGS_OFF) || n->lacks_service)
			continue;
		tick_supervisor(n);
		pgs_tick_driver(n);
	}
}

struct pgs_cluster *pgs_new(uint64_t seed, size_t count, const struct pg_options *o, struct pgs_coverage *coverage)
{
	struct pgs_cluster *s = xcalloc(1, sizeof(*s));

	rng_seed(&s->random, seed);
	s->seed = seed;
	s->count = count;
	s->coverage = coverage;
	s->has_archive = !pgs_one_in(s, 3);
	s->records[s->record_count++] =
		(struct pgs_wal){.timeline = 1, .end = PGS_SEGMENT_BYTES, .redo = PGS_SEGMENT_BYTES};
	s->acknowledged = s->records;
	PGS_EACH (n, s) {
		n->cluster = s;
		n->name.text[0] = (char)('a' + (n - s->nodes));
		memset(n->peer_id, n->name.text[0], PG_STATUS_TAG_LEN);
		n->options = *o;
		n->dir = (struct pgs_directory){.wal = s->records,
			.checkpoint = s->records->end,
			.settings = {.upstream = s->nodes, .uses_archive = s->has_archive},
			.has_signal = n != s->nodes,
			.marks.is_replaced = true};
		pgs_kill_supervisor(n);
		pgs_start_server(n);
	}
	s->nodes->server.is_manual = true;
	s->is_watched = getenv("WATCH") != NULL;
	return s;
}

void pgs_free(struct pgs_cluster *s)
{
	PGS_EACH (n, s)
		candidate_free(n->candidate);
	free(s);
}
