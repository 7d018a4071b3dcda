/* SPDX-License-Identifier: Apache-2.0 */
/* conns.c: connections come and go; of two to one peer, second_conn.c keeps one. */
#include "proto/base/mem.h"
#include "proto/cluster/core_parts.h"

#include <assert.h>

#include "proto/base/text.h"

#define SLOW_MS           1000 /* a handshake that took so long may have been answered long ago, or only by now */
#define COME_BACK_MS      1000 /* for a member that closed its conn, and lives, to be connected again */

void conn_note_join_request(struct core *c, const struct link *l, wall_t wall)
{
	join_requests_add(&c->joins, &(struct join_request){.peer = l->peer->id, .from = place_get(l->remote),
					     .first_seen = wall, .last_seen = wall, .tries = 1, .is_connected = true});
	gate_mark_if_former(c, &l->peer->id);
}

void core_join_request_set_name(struct core *c, uint64_t conn, struct bytes name, wall_t wall)
{
	const struct link *l = link_find(c, conn);

	if (!l || !l->peer || !metadata_name_is_valid(name))
		return;
	/* The name can arrive before identify has finished. The request is counted as a try only then. */
	if (!l->identified && l->admission.klass == CORE_GUEST && !join_requests_find(&c->joins, &l->peer->id))
		join_requests_add(&c->joins, &(struct join_request){.peer = l->peer->id, .from = place_get(l->remote),
						     .first_seen = wall, .last_seen = wall});
	join_requests_set_name(&c->joins, &l->peer->id, name, wall);
	gate_mark_if_former(c, &l->peer->id);
}

void core_join_requests_mark_sent(struct core *c)
{
	join_requests_mark_sent(&c->joins);
}

bool core_is_rejected(const struct core *c, const struct peer_id *peer)
{
	return join_requests_is_rejected(&c->joins, peer);
}

bool core_join_request_reject(struct core *c, const struct peer_id *peer)
{
	return join_requests_reject(&c->joins, peer);
}

/* From now on this conn stands for its peer. */
static void promote(struct core *c, struct link *l, mono_t now)
{
	struct peer *p = l->peer;

	assert(!p->link);
	p->link = l;
	addrs_clear_recent_failures(&p->book.addrs);
	if (p->rival == l)
		p->rival = NULL;
	targets_set_connected(&c->targets, &p->target, true);
	gate_arm(c, l);
	detector_note_connect(&c->detector, &p->liveness, !l->is_unproven, now);
	gaps_note_change(c, p, now);
}

static bool is_upgrade(const struct link *old, const struct link *fresh)
{
	struct maddr was = place_get(old->remote), is = place_get(fresh->remote);

	return choice_is_upgrade(&was, &is);
}

/* Without a goodbye the end of a relayed conn tells of its way, not of its peer: the relay went down, or lost the
 * other half. So the peer counts for as long as if it had fallen silent; meanwhile another way is sought, and it is
 * asked through others (indirect.c). */
static bool is_path_failure(const struct link *l, enum alive_loss loss, enum close_reason reason)
{
	return loss != LOSS_OURS && l->is_relayed && (reason == CLOSE_REMOTE_EOF || reason == CLOSE_TRANSPORT_FAILED);
}

/* How long the peer stays online after its last connection has ended. */
static mono_t grace_until(const struct core *c, const struct link *l, enum alive_loss loss, mono_t now)
{
	if (is_path_failure(l, loss, l->peer->down_reason))
		return mono_add_ms(l->heard, c->dead_ms);
	/* A running process closed it, perhaps because it missed this node on a bad path. One side will redial. */
	if (loss == LOSS_REMOTE && l->peer->down_reason == CLOSE_REMOTE_CLOSE)
		return mono_add_ms(now, COME_BACK_MS);
	return MONO_ZERO;
}

/* In a large cluster: is a close by the member only a suspicion, which it can refute with a heartbeat? */
static bool can_refute_close(const struct core *c, const struct peer *p)
{
	enum close_reason reason = p->down_reason;

	if (reason == CLOSE_REMOTE_EOF || reason == CLOSE_REMOTE_SHUTDOWN || reason == CLOSE_REMOTE_UNREACHABLE)
		return false; /* its process has ended */
	if (core_is_spoke(c) && !p->beat) /* it is known from a roster, and the voters report its failure */
		return true;
	/* It may have preferred another connection, and a TCP reset can follow a close whose packets were lost. If it
	 * refuses all connections, the handshakes must not keep it online. */
	return reason == CLOSE_REMOTE_CLOSE || (p->beat && !p->beat_suspected);
}

/* Tells the failure detector that the peer's last connection has ended, and tells other members if they cannot know. */
static void note_last_close(struct core *c, struct peer *p, enum alive_loss loss, mono_t grace, bool was_quic,
	wall_t wall, mono_t now)
{
	bool is_first_to_know = p->liveness.confirmations == 0;

	if (!peer_is_meshed(c, p) && (loss != LOSS_REMOTE || can_refute_close(c, p))) {
		detector_note_disconnect(&c->detector, &p->liveness, LOSS_NONE, MONO_ZERO, now);
		flood_suspect(c, p, now);
		return;
	}
	detector_note_disconnect(&c->detector, &p->liveness, loss, grace, now);
	/* A kernel closes all TCP connections of a killed process, but over QUIC only the node that sent something learns
	 * of it. */
	if (p->is_member && (loss == LOSS_REMOTE || loss == LOSS_ERROR) && !detector_is_online(&p->liveness))
		suspicion_report(c, p, was_quic && is_first_to_know && p->down_reason != CLOSE_REMOTE_SHUTDOWN,
			wall, now);
	if (p->is_member && !p->is_non_voting && core_is_spoke(c)) /* it sends no port probes, which would find others */
		probe_voters(c, now);
}

/* What follows from the end of a conn, whoever ended it. It is detached then, not freed. */
static void part(struct core *c, struct link *l, enum alive_loss loss, wall_t wall, mono_t now)
{
	struct peer *p = l->peer;
	bool stood = p->link == l;
	mono_t grace = grace_until(c, l, loss, now);

	if (stood && loss != LOSS_NONE && !(p->rival && is_upgrade(l, p->rival)))
		peer_note_close(c, p, l, loss, now);
	if (stood)
		snapshots_note_close(c, l, now);
	link_detach(c, l);
	if (stood && p->rival) {
		promote(c, p->rival, now);
		detector_request_probe(&c->detector, &p->liveness, now, now); /* it has not been probed so far */
	}
	if (p->link && p->link->is_relayed)
		mesh_plan(c, p, now); /* a direct connection */
	if (p->link)
		return;
	if (!core_is_mesh(c) && !p->target.is_wanted) /* it is not dialled again, so it could never show that it has caught up */
		detector_set_excluded(&c->detector, &p->liveness, false, now);
	if (loss == LOSS_NONE) {
		detector_note_disconnect(&c->detector, &p->liveness, LOSS_NONE, MONO_ZERO, now);
		mesh_plan(c, p, now);
		return;
	}
	/* Whom we send away comes again soon; who goes by itself may be gone for good. */
	join_requests_note_close(&c->joins, &p->id, loss != LOSS_OURS, wall);
	note_last_close(c, p, loss, grace, l->is_quic, wall, now);
	neighbours_note_loss(c, p, now);
	mesh_lost(c, p, now);
	if (loss == LOSS_REMOTE)
		identity_note_close(c, p, now);
}

void conn_give_up(struct core *c, struct link *l, enum close_reason why, enum alive_loss loss, wall_t wall,
	mono_t now)
{
	struct peer *p = l->peer;

	assert(why != CLOSE_NONE);
	news_link(c, CORE_CLOSE, l, close_reason_name(why))->d.u.close = why;
	p->down_reason = why;
	(void)text_copy(p->down_detail, sizeof(p->down_detail), bytes_str(close_reason_name(why)));
	part(c, l, loss, wall, now);
	peer_let_go(c, p);
}

/* CLOSE_NONE, or why it is not taken. */
static enum close_reason refusal(const struct core *c, const struct peer *p, enum core_class wish,
	enum conn_side side)
{
	if (second_conn_is_refused(c, p, side))
		return CLOSE_DUPLICATE;
	/* The transport has a few connections beyond the limit, which must stay free for the voters. */
	if (p->is_non_voting && HASH_COUNT(c->links) >= c->admission.connections_max)
		return CLOSE_CONNECTIONS_FULL;
	return admission_screen(&c->admission, wish, side, HASH_COUNT(c->links));
}

static void came_up(
	struct core *c, struct link *l, const struct maddr *remote, mono_t since, wall_t wall, mono_t now)
{
	struct peer *p = l->peer;

	address_book_note_seen(&p->book, remote);
	mtu_fallback_note_connect(&p->mtu, maddr_kind(remote));
	if (p->is_member) {
		sources_note(&c->sources, remote, false, wall);
		if (!p->is_non_voting && p->liveness.evidence == ALIVE_NEVER)
			c->neighbours.met_at = now;
		l->is_unproven = mono_since_ms(now, since) >= SLOW_MS;
		if (l->is_unproven) {
			link_want(c, l, WANT_PING);
			/* Another one would hardly be faster. */
			scheduler_set_earliest(&p->dialing, mono_add_ms(now, c->dead_ms));
		}
	}
	if (!p->link)
		promote(c, l, now);
	if (!l->is_unproven)
		detector_note_proof(&c->detector, &p->liveness, ALIVE_HANDSHAKE, mono_min(since, now), now);
	if (p->link != l)
		second_conn_begin(c, l, wall, now);
	else if (l->is_relayed)
		mesh_plan(c, p, now); /* a direct connection */
}

enum core_class core_conn_up(struct core *c, uint64_t conn, const struct peer_id *peer,
	enum conn_side side, const struct maddr *remote, uint64_t dial, mono_t since, const char **ret_why,
	wall_t wall, mono_t now)
{
	enum close_reason why;
	enum core_class klass;
	struct peer *p;
	struct link *l;
	bool is_asked;

	*ret_why = close_reason_name(CLOSE_SELF);
	if (peer_id_eq(peer, &c->self)) {
		scheduler_note_self(&c->scheduler, dial, wall, now);
		return CORE_REFUSED;
	}
	*ret_why = close_reason_name(CLOSE_CONNECTIONS_FULL);
	p = peer_get(c, peer);
	if (!p)
		return CORE_REFUSED;
	klass = gate_class(c, p);
	/* Guests that fill the table must not keep this node from asking a non-member. */
	is_asked = klass == CORE_GUEST && dial && (c->restore.state != RESTORE_NONE || mesh_needs_removed_voter(c, p));
	why = refusal(c, p, is_asked ? CORE_OPEN : klass, side);
	if (why == CLOSE_NONE && !is_asked)
		klass = gate_room(c, klass, side, &why, wall, now);
	*ret_why = close_reason_name(why);
	/* Making room may have closed the last conn of this very peer, and forgotten it. */
	p = peer_get(c, peer);
	if (why != CLOSE_NONE || !p) {
		admission_note_refusal(&c->admission, why, wall);
		if (p)
			peer_let_go(c, p);
		core_settle(c, wall, now);
		return CORE_REFUSED;
	}
	assert(conn && !link_find(c, conn)); /* numbers are never used twice */
	l = link_new(c, conn, p, side, now);
	l->is_quic = maddr_kind(remote) == MADDR_QUIC;
	l->is_relayed = maddr_kind(remote) == MADDR_CIRCUIT;
	place_set(&l->remote, remote);
	l->up_wall = wall;
	link_set_class(c, l, klass);
	p->was_member |= mesh_needs_removed_voter(c, p); /* so that it is shown the snapshot, even after a restart */
	p->is_bootstrap |= is_asked && addrs_find(&c->scheduler.seeds, remote);
	if (side == CONN_DIALER)
		l->choice.is_backup = scheduler_note_success(&c->scheduler, dial, &p->dialing, remote, wall, now);
	came_up(c, l, remote, since, wall, now);
	core_settle(c, wall, now);
	/* A simultaneous dial may have been decided against it already. */
	l = link_find(c, conn);
	return l ? l->admission.klass : klass;
}

void core_conn_down(struct core *c, uint64_t conn, enum core_down why, const char *detail,
	wall_t wall, mono_t now)
{
	enum alive_loss loss = why == CORE_DOWN_REMOTE ? LOSS_REMOTE
			       : why == CORE_DOWN_OURS ? LOSS_OURS
						       : LOSS_ERROR;
	enum close_reason reason = close_reason_parse(detail);
	struct link *l = NULL;
	struct peer *p;

	HASH_FIND(hh, c->links, &conn, sizeof(conn), l);
	if (!l)
		return;
	p = l->peer;
	if (!l->closing) {
		if (!core_is_mesh(c) && link_is_member(l) && !p->rival && reason == CLOSE_REMOTE_IDLE)
			loss = LOSS_NONE; /* it has other neighbours */
		else if (is_path_failure(l, loss, reason))
			loss = LOSS_ERROR;
		p->down_reason = reason;
		(void)text_copy(
			p->down_detail, sizeof(p->down_detail), bytes_str(detail ? detail : ""));
		part(c, l, loss, wall, now);
	}
	link_free(c, l);
	if (p)
		peer_let_go(c, p);
	core_settle(c, wall, now);
}

enum core_class core_conn_class(const struct core *c, uint64_t conn)
{
	const struct link *l = link_find(c, conn);

	return l ? l->admission.klass : CORE_REFUSED;
}

bool core_conn_is_proven(const struct core *c, uint64_t conn, wall_t wall)
{
	const struct link *l = link_find(c, conn);

	if (revocations_are_partial(c))
		return false;
	return l && !members_is_revoked(&c->members, &l->peer->id) && !wall_is_zero(l->admission.proven_until) &&
	       wall_cmp(wall, wall_add_sec(l->admission.proven_until, ADMIN_PROOF_SLACK_SEC)) <= 0;
}
