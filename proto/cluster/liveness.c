/* SPDX-License-Identifier: Apache-2.0 */
/* liveness.c: connects the failure detector (proto/liveness/detector.h) to the peers and connections. It passes inputs
 * to the detector, carries out its events, and counts the online members. */
#include "proto/cluster/core_parts.h"

#define TURN_MS  1000 /* of the regular probes */
#define SLACK_MS 500

/* ---- inputs ---- */

/* In a star, a non-voting member probes one voter in each turn. The voters notice when these probes stop, which costs no
 * traffic, and the first of them usually does so within a turn. */
static int64_t choose_quiet_ms(const struct core *c)
{
	return core_is_star(c) ? (int64_t)snapshot_voter_count(&c->members.held) * TURN_MS + SLACK_MS : 0;
}

void liveness_configure(struct core *c, mono_t now)
{
	const struct detector_config config = {.is_active = c->configured,
		.members = c->members.held.member_count,
		.non_voting = c->members.held.non_voting_count,
		.is_non_voting = c->me->is_non_voting,
		.are_voters_meshed = core_are_voters_meshed(c),
		.quiet_ms = choose_quiet_ms(c),
		.dead_ms = c->dead_ms,
		.idle_ms = c->timeout_ms,
		.backoff_ms_max = c->beat_ms,
		.heartbeat_ms = core_is_mesh(c) ? 0 : 2 * c->beat_ms}; /* so that one heartbeat may be late */

	for (struct peer *p = c->peers; p; p = p->hh.next)
		detector_set_non_voting(&c->detector, &p->liveness, p->is_non_voting);
	detector_configure(&c->detector, &config, now);
}

/* A relay acknowledges data itself, but stops reading when the other half of the circuit does. */
void liveness_note_data(struct core *c, const struct link *l, enum alive_kind kind, mono_t now)
{
	if (l->peer->link == l)
		detector_note_data(&c->detector, &l->peer->liveness, kind, !l->is_quic, now, now);
}

void liveness_adopt_link(struct core *c, struct link *l, mono_t now)
{
	struct detector_member *m = &l->peer->liveness;

	detector_note_connect(&c->detector, m, !l->is_unproven, now);
	detector_note_data(&c->detector, m, ALIVE_BYTES, false, l->heard, now);
	detector_request_probe(&c->detector, m, now, now);
}

void liveness_note_pong(struct core *c, struct link *l, int64_t rtt_ns, wall_t wall, mono_t now)
{
	struct detector_member *m = &l->peer->liveness;
	enum rtt_response response = RTT_ON_TIME;
	mono_t sent_at;

	if (rtt_ns < 0)
		rtt_ns = 0;
	sent_at = mono_add_ns(now, -rtt_ns);
	l->pong_at = wall;
	l->is_unproven = false;
	rtt_add_sample(&l->rtt, rtt_ns);
	if (l->peer->link != l) {
		detector_note_proof(&c->detector, m, ALIVE_PONG, sent_at, now);
		return;
	}
	if (m->pinged_since.ns != MONO_ZERO.ns) /* otherwise the ping compared two connections */
		response = rtt_add_response(
			&l->rtt, mono_since_ns(now, mono_min(m->pinged_since, sent_at)), rtt_ns, l->is_quic);
	detector_note_pong(&c->detector, m, sent_at, rtt_timeout_ms(&l->rtt), response, now);
}

/* ---- events ---- */

static bool has_evidence_against(const struct core *c, const struct peer *p)
{
	/* No roster has listed it. A suspicion would keep the next one from bringing it back. */
	if (core_is_spoke(c) && p->is_non_voting && p->liveness.loss == LOSS_UNREACHABLE)
		return false;
	return !c->neighbours.is_isolated || p->target.is_wanted;
}

void liveness_count(struct core *c, struct peer *p, wall_t wall, mono_t now)
{
	bool is_online = p->is_member && (p->is_self || detector_is_online(&p->liveness));

	if (is_online == p->online)
		return;
	assert(is_online || c->online > 0);
	p->online = is_online;
	c->online = is_online ? c->online + 1 : c->online - 1;
	if (!p->is_non_voting)
		c->voters_online = is_online ? c->voters_online + 1 : c->voters_online - 1;
	p->changed_at = wall;
	p->unchanged_since = now;
	state_invalidate(c);
	if (p->is_self)
		return;
	if (!list_is_linked(&p->dirty))
		list_append(&c->news.dirty_peers, &p->dirty);
	if (!is_online && p->is_member) {
		state_note_loss(c, p);
		if (has_evidence_against(c, p))
			flood_suspect(c, p, now);
	} else if (is_online) {
		gaps_note_change(c, p, now);
		/* It is back, so its addresses are worth trying at once. */
		scheduler_wake(&p->dialing, now);
		mesh_plan(c, p, now);
		if (!peer_is_meshed(c, p) && p->target.is_wanted && !p->link)
			lookup_schedule(c, now);
	}
}

static void carry_out(struct core *c, enum detector_event_kind kind, struct peer *p, wall_t wall, mono_t now)
{
	switch (kind) {
	case DETECTOR_CHANGED: liveness_count(c, p, wall, now); break;
	case DETECTOR_CLOSE: conn_give_up(c, p->link, CLOSE_SILENCE, LOSS_SILENCE, wall, now); break;
	case DETECTOR_PATH_BROKEN:
		neighbours_note_loss(c, p, now);
		mesh_lost(c, p, now);
		break;
	case DETECTOR_PATH_RECOVERED:
		scheduler_cancel_backup(&p->dialing);
		indirect_forget(p);
		if (core_is_spoke(c) && !p->is_non_voting) /* this node may have missed a suspicion */
			anti_entropy_schedule(c, now);
		gaps_note_change(c, p, now);
		break;
	case DETECTOR_TRY_BACKUP: mesh_request_backup(c, p, now); break;
	case DETECTOR_PING: link_want(c, p->link, WANT_PING); break;
	case DETECTOR_PROBE_INDIRECTLY: indirect_probe_member(c, p, now); break;
	case DETECTOR_ANNOUNCE:
		flood_suspect(c, p, now);
		suspicion_report(c, p, true, wall, now);
		break;
	case DETECTOR_REPORT: suspicion_report(c, p, false, wall, now); break;
	}
}

void liveness_run(struct core *c, wall_t wall, mono_t now)
{
	struct detector_event e;

	while (detector_next(&c->detector, &e))
		carry_out(c, e.kind, peer_of_member(e.member), wall, now);
}
