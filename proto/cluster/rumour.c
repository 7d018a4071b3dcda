/* SPDX-License-Identifier: Apache-2.0 */
/* rumour.c: carries the failure detector's suspicions in a full mesh, on /p2pos/suspect/1.0.0. Larger clusters flood
 * them instead (flood.c).
 *
 * A report is never taken as a verdict: the receiver probes the member itself. The suspected member gets the report too.
 * If the connection works in only one direction, that is how it finds out. */
#include "proto/cluster/core_parts.h"

#include "proto/p2pos/suspect.h"

#define ANNOUNCE_BURST   4   /* rate limit for reports to all members; beyond it, only a few get the report */
#define ANNOUNCE_EACH_MS 1000
#define SUSPECT_BURST    64  /* rate limit for reports from one member; further ones are refused */
#define SUSPECT_EACH_MS  100

void suspicion_send(struct core *c, const struct link *to, const struct peer *about)
{
	struct news *n = news_link(c, CORE_SEND_SUSPECT, to, NULL);

	n->d.peer = about->id;
	(void)suspect_print(&n->bytes, &about->id); /* no maximum, cannot fail */
}

static bool takes_reports(const struct peer *p)
{
	return p && link_is_member(p->link) && (p->link->speaks & CORE_SPEAKS_SUSPECT);
}

static bool can_confirm(const struct peer *p, const struct peer *about)
{
	return takes_reports(p) && p != about && !link_is_late(p->link);
}

/* All nodes choose by the rotation, so each receives as many confirmations as it sends. Random choices would leave some
 * nodes with too few, and the slowest node determines when the cluster agrees. */
static void report_to_few(struct core *c, const struct peer *about, wall_t wall, mono_t now)
{
	struct rotation r;
	struct peer **ring = probe_list_ring(c, now, &r);
	size_t others = r.members - 1, told = 0;

	/* One more than needed, because the suspected member is in the ring too, and sends none. */
	for (size_t i = 0; i < others && told <= DETECTOR_CONFIRMATIONS; i++) {
		const struct peer *p = ring[rotation_target(&r, i, others, wall)];

		if (can_confirm(p, about)) {
			suspicion_send(c, p->link, about);
			told++;
		}
	}
	free((void *)ring);
}

void suspicion_report(struct core *c, struct peer *about, bool to_all, wall_t wall, mono_t now)
{
	if (!c->configured || !peer_is_meshed(c, about))
		return;
	if (about->link && core_is_meeting_voters(c, now))
		return;
	if (takes_reports(about))
		link_want(c, about->link, WANT_URGE);
	if (!to_all || !bucket_take(&c->announce_rate, ANNOUNCE_BURST, ANNOUNCE_EACH_MS, now)) {
		report_to_few(c, about, wall, now);
		return;
	}
	for (const struct peer *p = c->peers; p; p = p->hh.next)
		if (can_confirm(p, about))
			suspicion_send(c, p->link, about);
}

static void handle_own_suspicion(struct core *c, struct link *from, wall_t wall, mono_t now)
{
	second_conn_note_complaint(c, from, wall, now);
	beat_to(c, from, wall, now);
	detector_request_probe(&c->detector, &from->peer->liveness, now, now);
}

static void handle_report(struct core *c, struct peer *about, struct link *from, mono_t now)
{
	if (from->peer->is_non_voting) { /* it has no say in how soon a voter is declared dead */
		if (about->online)
			detector_request_probe(&c->detector, &about->liveness, now, now);
		return;
	}
	detector_note_report(&c->detector, &about->liveness, from->peer->serial, now);
	/* A node of build 2af065a has no indirect probes, and counts forwarded heartbeats instead. */
	if (!(from->speaks & CORE_SPEAKS_INDIRECT)) {
		from->wants_beats_until = mono_add_ms(now, c->timeout_ms);
		heartbeat_push_enqueue(c, about, now);
	}
}

int core_suspect_in(struct core *c, uint64_t conn, struct bytes json, wall_t wall, mono_t now)
{
	struct link *l = link_find(c, conn);
	struct peer_id id;
	struct peer *about;
	struct maddr duplicate;
	bool is_proven;
	int err;

	if (!link_is_member(l) || !c->configured)
		return P2P_ERR_DENIED;
	if (!bucket_take(&l->suspect_rate, SUSPECT_BURST, SUSPECT_EACH_MS, now))
		return P2P_ERR_FULL;
	err = suspect_parse(json, &id, &duplicate, &is_proven);
	if (err)
		return err;
	about = peer_find(c, &id);
	if (duplicate.len) {
		if (is_proven && about && (about->is_self || about->is_member))
			identity_note_report(c, about, l->peer, &duplicate, now);
	} else if (about && about->is_self) {
		handle_own_suspicion(c, l, wall, now);
	} else if (about && about->is_member && about != l->peer) {
		handle_report(c, about, l, now);
	}
	core_settle(c, wall, now);
	return 0;
}
