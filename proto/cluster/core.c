/* SPDX-License-Identifier: Apache-2.0 */
/* core.c: creates and configures the core, loads its stored state, and runs its timers. */
#include "proto/cluster/clocks.h"
#include "proto/cluster/core_parts.h"

#include <assert.h>
#include <stdio.h>

#define REVIEW_MS     15000 /* clocks and periods of validity are looked at */
#define UNCLEAN_SEC   60    /* marks may be that old after an unclean end */
#define FIRST_SYNC_MS 2000

/* ---- life ---- */

static void take_opts(struct core *c, const struct core_opts *o)
{
	const struct admission_config admission = {.guests_max = o->guests_max,
		.connections_max = o->connections_max,
		.admins = o->admin_peers,
		.admin_count = o->admin_peer_count};

	c->beat_ms = o->heartbeat_interval_ms;
	c->timeout_ms = o->heartbeat_timeout_ms;
	c->dead_ms = o->dead_after_ms < 1000 ? 1000 : o->dead_after_ms;
	c->full_limit = o->mesh_full_limit;
	c->listen_port = o->listen_port;
	c->degree = o->mesh_degree ? o->mesh_degree : 1;
	assert(c->beat_ms > 0 && c->timeout_ms > 0);
	c->insecure = o->insecure_accept_any_issuer;
	accept_allow_any_issuer(&c->accept, c->insecure);
	admission_configure(&c->admission, &admission);
}

static void init_membership(struct core *c)
{
	const struct accept_opts accept = {.cluster_id = c->cluster_id,
		.members = &c->members,
		.spread = &c->spread,
		.lost = &c->lost,
		.verify = &c->verify,
		.events = &c->events};

	c->members.applied_at = WALL_ZERO;
	membership_events_init(&c->events);
	gossip_init(&c->gossip, c->identity, c->rng, &c->events);
	spread_init(&c->spread, &c->members, &c->self, c->rng, &c->events);
	lost_change_init(&c->lost, &c->members, &c->gossip, &c->events);
	accept_init(&c->accept, &accept);
}

struct core *core_new(const struct core_opts *opts, wall_t wall, mono_t now)
{
	struct core *c = xcalloc(1, sizeof(*c));

	c->identity = opts->identity;
	c->rng = opts->rng;
	c->instance = opts->instance;
	key_pair_peer_id(opts->identity, &c->self);
	(void)snprintf(c->cluster_id, sizeof(c->cluster_id), "%s", opts->cluster_id);
	init_membership(c);
	accept_set_system_keys(&c->accept, &opts->system);
	admission_init(&c->admission);
	take_opts(c, opts);
	scheduler_init(&c->scheduler, &c->self, c->rng);
	detector_init(&c->detector);
	list_init(&c->member_links);
	list_init(&c->news.dirty_links);
	list_init(&c->news.dirty_peers);
	list_init(&c->fresh_beats);
	list_init(&c->flood.queue);
	list_init(&c->news.items);
	for (unsigned i = 0; i < TIMER_GLOBAL_COUNT; i++)
		c->global[i] = (struct timer){.kind = i};
	c->me = peer_get(c, &c->self);
	c->me->is_self = true;
	liveness_configure(c, now);
	c->born = now;
	state_init(c, wall);
	core_arm(c, TIMER_PROBE, mono_add_ms(now, (int64_t)rng_below(c->rng, 1000)));
	core_arm(c, TIMER_BEAT, mono_add_ms(now, rng_jitter(c->rng, c->beat_ms, 10)));
	core_arm(c, TIMER_SYNC, mono_add_ms(now, rng_jitter(c->rng, FIRST_SYNC_MS, 50)));
	core_arm(c, TIMER_RESOLVE, now);
	core_load_clock(c, wall, now);
	core_arm(c, TIMER_REVIEW, mono_add_ms(now, REVIEW_MS));
	return c;
}

void core_free(struct core *c)
{
	if (!c)
		return;
	while (c->links)
		link_free(c, c->links);
	while (c->peers)
		peer_free(c, c->peers);
	free((void *)c->listed);
	news_free_all(c);
	survey_drop_unneeded(c);
	timers_deinit(&c->timers);
	detector_deinit(&c->detector);
	members_deinit(&c->members);
	lost_change_deinit(&c->lost);
	verify_limits_deinit(&c->verify);
	sources_deinit(&c->sources);
	gossip_deinit(&c->gossip);
	membership_events_deinit(&c->events);
	scheduler_deinit(&c->scheduler);
	duplicates_deinit(&c->duplicates);
	join_requests_deinit(&c->joins);
	former_members_deinit(&c->former);
	buf_deinit(&c->beat.json);
	buf_deinit(&c->news.scratch);
	free(c);
}

void core_configure(struct core *c, const struct core_opts *opts, wall_t wall, mono_t now)
{
	take_opts(c, opts);
	trust_configure(c, &opts->system, now);
	/* Entries of the configuration come anew; those that are gone are not dialled any more. */
	scheduler_drop_configured_seeds(&c->scheduler);
	for (struct peer *p = c->peers; p; p = p->hh.next)
		addrs_drop_from(&p->book.addrs, CORE_ADDR_CONFIG);
	neighbours_choose(c);
	gate_review(c, wall, now);
	mesh_plan_all(c, now);
	anti_entropy_schedule(c, now);
	core_arm(c, TIMER_BEAT, mono_add_ms(now, rng_jitter(c->rng, c->beat_ms, 10)));
	core_arm(c, TIMER_RESOLVE, now);
	liveness_configure(c, now);
	indirect_probe_missing(c, now);
	restore_start_round(c, now);
	core_settle(c, wall, now);
}

/* ---- what is remembered ---- */

static void load_mark(
	struct core *c, const struct core_stored_mark *k, const struct core_memory *m, mono_t now)
{
	struct peer *p = peer_find(c, &k->peer);

	if (!p && k->addr.len > 0 && c->restore.state != RESTORE_NONE) { /* a former member may have joined again */
		p = peer_get(c, &k->peer);
		if (p)
			address_book_restore(&p->book, &k->addr, k->last_seen, now);
	}
	if (!p || !p->is_member) {
		if (!p || !p->is_self)
			return;
	}
	p->beat_ts = k->heartbeat_ts;
	p->seen_before = k->last_seen;
	if (m->unclean && !p->is_self && !wall_is_zero(p->beat_ts))
		p->beat_ts = wall_add_sec(p->beat_ts, UNCLEAN_SEC);
	if (p->is_self)
		return;
	p->direct_ts = p->beat_ts;
	if (k->addr.len == 0)
		return;
	address_book_restore(&p->book, &k->addr, k->last_seen, now);
	sources_note(&c->sources, &k->addr, false, k->last_seen);
}

void core_load(struct core *c, const struct core_memory *m, wall_t wall, mono_t now)
{
	struct snapshot none = {0};

	accept_load(&c->accept, &m->floor, m->snapshot, wall);
	news_from_membership(c);
	revocations_load(c, m->notes, m->note_count);
	revocations_review_issuer(c);
	for (size_t i = 0; i < m->note_count; i++)
		restore_load(c, &m->notes[i], now);
	for (size_t i = 0; i < m->note_count; i++)
		premature_load(&c->members.premature, m->notes[i].key, m->notes[i].value);
	if (c->members.has_held)
		apply_held(c, &none, wall, now);
	for (size_t i = 0; i < m->mark_count; i++)
		load_mark(c, &m->marks[i], m, now);
	for (size_t i = 0; i < m->record_count; i++)
		/* What was good enough to be stored is good enough now; those of former members go.
		 */
		(void)record_learn(c, m->records[i], false, MADDR_REACH_LOOPBACK, now);
	for (size_t i = 0; i < m->note_count; i++)
		former_members_load(&c->former, m->notes[i].key, m->notes[i].value);
	metadata_load(c, m->notes, m->note_count, core_assess_clock(c, wall, now).earliest, now);
	gaps_load(c);
	mesh_plan_all(c, now);
	core_settle(c, wall, now);
}

/* ---- connections ---- */

static void heard(struct core *c, struct link *l, wall_t wall, mono_t now)
{
	l->heard = now;
	admission_note_data(&c->admission, &l->admission, now);
	second_conn_note_data(c, l, wall, now);
}

void core_heard(struct core *c, uint64_t conn, wall_t wall, mono_t now)
{
	struct link *l = link_find(c, conn);

	if (!l)
		return;
	heard(c, l, wall, now);
	liveness_note_data(c, l, ALIVE_BYTES, now);
	core_settle(c, wall, now);
}

void core_pong(struct core *c, uint64_t conn, int64_t rtt_ns, wall_t wall, mono_t now)
{
	struct link *l = link_find(c, conn);

	if (!l)
		return;
	liveness_note_pong(c, l, rtt_ns, wall, now);
	heard(c, l, wall, now);
	if (l->peer)
		second_conn_note_pong(c, l, mono_add_ns(now, rtt_ns > 0 ? -rtt_ns : 0), wall, now);
	core_settle(c, wall, now);
}

void core_protocols(struct core *c, uint64_t conn, unsigned speaks, wall_t wall, mono_t now)
{
	struct link *l = link_find(c, conn);
	bool first, met;

	if (!l)
		return;
	first = !l->identified;
	met = speaks & ~l->speaks & CORE_SPEAKS_PEERS;
	l->identified = true;
	l->speaks = speaks & ~l->lacks;
	/* A contact may ask to join, too; one that takes us for a contact speaks less. */
	if (first && speaks & CORE_SPEAKS_NODE &&
		(l->admission.klass == CORE_GUEST ||
			(l->admission.klass == CORE_CONTACT && l->side == CONN_LISTENER)))
		conn_note_join_request(c, l, wall);
	if (first || !(speaks & CORE_SPEAKS_PULL))
		snapshots_note_conn(c, l, now);
	if (first && link_is_member(l)) {
		beat_to(c, l, wall, now);
		anti_entropy_schedule(c, now);
		if (l->speaks & CORE_SPEAKS_INDIRECT)
			indirect_probe_missing(c, now);
		lookup_note_conn(c, l, now);
		records_note_conn(c, l, now);
		survey_note_member(c, l->peer, now);
	}
	if (met && l->side == CONN_DIALER)
		metadata_compare(c, l);
	catch_up_advance(c, l, now);
	revocation_sync_retry(&l->revocations);
	revocations_sync_with(c, l);
	snapshots_review(c, false, now);
	core_settle(c, wall, now);
}

void core_unsupported(struct core *c, uint64_t conn, unsigned speaks)
{
	struct link *l = link_find(c, conn);

	if (!l)
		return;
	l->lacks |= speaks;
	l->speaks &= ~speaks;
}

void core_stalled(struct core *c, int64_t ms, wall_t wall, mono_t now)
{
	detector_note_stall(&c->detector, ms, now);
	core_settle(c, wall, now);
}

void core_settle(struct core *c, wall_t wall, mono_t now)
{
	revocations_apply(c, wall, now);
	liveness_run(c, wall, now);
	state_update(c, wall, now);
}

/* ---- time ---- */

static void review(struct core *c, wall_t wall, mono_t now)
{
	core_arm(c, TIMER_REVIEW, mono_add_ms(now, REVIEW_MS));
	clocks_review(c, wall, now);
	gossip_review_names(&c->gossip, core_assess_clock(c, wall, now).earliest);
	news_from_membership(c);
	state_review_proof(c, wall);
	revocations_review(c, wall, now);
}

static void ring_link(struct core *c, struct link *l, wall_t wall, mono_t now)
{
	if (l->peer->rival == l)
		second_conn_timer(c, l->peer, wall, now);
	else
		gate_timer(c, l, wall, now);
}

static void ring(struct core *c, struct timer *t, wall_t wall, mono_t now)
{
	switch ((enum core_timer)t->kind) {
	case TIMER_PROBE:
		probe_next(c, wall, now);
		neighbours_request_fallback(c, now);
		gaps_review(c, wall, now);
		break;
	case TIMER_GAPS: gaps_review(c, wall, now); break;
	case TIMER_BEAT: beat_timer(c, wall, now); break;
	case TIMER_REFUTE: beat_to_all(c, wall, now); break;
	case TIMER_SYNC: snapshots_sync(c, false, now); break;
	case TIMER_PULLS: snapshots_start_pulls(c, now); break;
	case TIMER_RESOLVE: mesh_resolve(c, now); break;
	case TIMER_ISOLATED: mesh_retry_isolated(c, now); break;
	case TIMER_PEERS: lookup_timer(c, now); break;
	case TIMER_SEEDS: mesh_seeds(c, now); break;
	case TIMER_JOIN: snapshots_review(c, true, now); break;
	case TIMER_APPLY: snapshots_store_next(c, now); break;
	case TIMER_ANTI_ENTROPY: anti_entropy_timer(c, wall, now); break;
	case TIMER_PUSH_BEATS: heartbeat_push_timer(c, now); break;
	case TIMER_FLOOD: flood_timer(c, now); break;
	case TIMER_CUT_OFF: neighbours_review(c, now); break;
	case TIMER_METADATA: metadata_flush(c, now); break;
	case TIMER_RECORDS: records_timer(c, now); break;
	case TIMER_SPREAD: snapshots_offer_to_members(c); break;
	case TIMER_REVIEW: review(c, wall, now); break;
	case TIMER_DUPLICATES: identity_expire_marks(c, now); break;
	case TIMER_RESTORE: restore_review(c, now); break;
	case TIMER_LINK: ring_link(c, t->of, wall, now); break;
	case TIMER_EXCLUSION: snapshots_exclusion_timer(c, t->of, now); break;
	case TIMER_DIAL: mesh_dial_timer(c, t->of, now); break;
	case TIMER_GLOBAL_COUNT: assert(false);
	}
}

void core_tick(struct core *c, wall_t wall, mono_t now)
{
	struct timer *t;

	/* Each side can set a deadline of the other to `now`. */
	while (mono_reached(core_deadline(c), now)) {
		detector_tick(&c->detector, now);
		liveness_run(c, wall, now);
		if ((t = timers_due(&c->timers, now)))
			ring(c, t, wall, now);
	}
	core_settle(c, wall, now);
}

mono_t core_deadline(const struct core *c)
{
	return mono_min(timers_next(&c->timers), detector_deadline(&c->detector));
}

void core_bootstrap_now(struct core *c, wall_t wall, mono_t now)
{
	restore_start_round(c, now);
	scheduler_force_resolve(&c->scheduler);
	mesh_resolve(c, now);
	core_settle(c, wall, now);
}
