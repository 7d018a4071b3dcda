/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/cluster/inspect.h"

#include "proto/cluster/core_parts.h"

void core_inspect(const struct core *c, mono_t now, struct core_details *ret)
{
	*ret = (struct core_details){
		.cluster_id = c->cluster_id,
		.has_system_key = core_system_key(c) != NULL,
		.accepts_any_issuer = c->insecure,
		.has_unconfirmed_snapshot = c->members.late != NULL,
		.uptime_ms = mono_since_ms(now, c->born),
		.seeds = &c->scheduler.seeds,
		.rejection = accept_last_rejection(&c->accept),
		.guests_max = c->admission.guests_max,
		.guests_full_at = c->admission.guests_full_at,
		.mismatch = {.addr = place_get(c->scheduler.mismatch.addr),
			.expected = c->scheduler.mismatch.expected,
			.at = c->scheduler.mismatch.at},
	};
}

/* ---- peers ---- */

static bool view_peer(const struct core *c, const struct peer *p, mono_t now, struct core_peer *ret)
{
	const struct link *l;
	bool is_late;

	if (!p)
		return false;
	*ret = (struct core_peer){
		.id = &p->id,
		.is_self = p->is_self,
		.is_member = p->is_member,
		.is_non_voting = p->is_non_voting,
		.is_online = p->online,
		.is_drained = !wall_is_zero(peer_drained_at(p)),
		.is_restarting = detector_is_restarting(&p->liveness),
		.was_unresponsive = p->liveness.loss == LOSS_SILENCE,
		.heard_at = p->liveness.heard_at,
		.close_detail = p->down_detail,
		.addrs = &p->book.addrs,
		.failures = &p->failures,
		.conn.klass = CORE_REFUSED,
		.next = p->hh.next,
	};
	l = p->link;
	if (!l)
		return true;
	assert(l->admission.klass != CORE_REFUSED);
	ret->conn.klass = l->admission.klass;
	/* A peer that has just opened a second connection is not silent. That one will soon replace the first. */
	is_late = link_is_late(l) && !(p->rival && p->online);
	ret->conn.is_silent = is_late && link_is_broken(l);
	ret->conn.has_snapshot = spread_has_current(&c->spread, &l->spread);
	ret->conn.age_ms = mono_since_ms(now, l->up);
	ret->conn.unanswered_ms = is_late ? mono_since_ms(now, p->liveness.pinged_since) : 0;
	return true;
}

static const struct peer *skip_unknown(const struct peer *p)
{
	while (p && p->is_non_voting && !p->online && !p->link && p->book.addrs.count == 0)
		p = p->hh.next;
	return p;
}

bool core_peer_first(const struct core *c, mono_t now, struct core_peer *ret)
{
	return view_peer(c, skip_unknown(c->peers), now, ret);
}

bool core_peer_next(const struct core *c, mono_t now, struct core_peer *peer)
{
	return view_peer(c, skip_unknown(peer->next), now, peer);
}

bool core_peer_get(const struct core *c, const struct peer_id *id, mono_t now, struct core_peer *ret)
{
	return view_peer(c, peer_find(c, id), now, ret);
}

enum dial_failure core_peer_dial_failure(const struct core *c, const struct peer_id *id,
	const struct addr **ret_example)
{
	const struct peer *p = peer_find(c, id);

	assert(p);
	return address_book_classify_dials(&p->book, DIALS_RECENT, ret_example);
}

/* ---- connections ---- */

static bool view_conn(const struct core *c, const struct list *node, struct core_conn *ret)
{
	const struct link *l;
	struct maddr remote;

	if (node == &c->member_links)
		return false;
	l = list_entry(node, struct link, order);
	remote = place_get(l->remote);
	*ret = (struct core_conn){
		.peer = &l->peer->id,
		.peer_addrs = &l->peer->book.addrs,
		.transport = maddr_kind(&remote),
		.up_since = l->up_wall,
		.rtt = &l->rtt,
		.is_path_narrow = mtu_fallback_is_active(&l->peer->mtu),
		.next = node->next,
	};
	return true;
}

bool core_member_conn_first(const struct core *c, struct core_conn *ret)
{
	return view_conn(c, c->member_links.next, ret);
}

bool core_member_conn_next(const struct core *c, struct core_conn *conn)
{
	return view_conn(c, conn->next, conn);
}
