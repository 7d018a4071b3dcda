/* SPDX-License-Identifier: Apache-2.0 */
/* peers.c: the tables of peers and conns, and the lists that conns stand in. */
#include "proto/cluster/core_parts.h"

#include <assert.h>

#include "proto/p2pos/protocols.h"

/* ---- peers ---- */

struct peer *peer_find(const struct core *c, const struct peer_id *id)
{
	struct peer *p = NULL;

	HASH_FIND(hh, c->peers, id, sizeof(*id), p);
	return p;
}

/* Of the strangers who are not here the first one that was met, unless the configuration speaks of it. */
static bool forget_one(struct core *c)
{
	for (struct peer *p = c->peers; p; p = p->hh.next) {
		if (p->is_member || p->is_self || p->link || p->rival || p->dialing.dial_count ||
			list_is_linked(&p->dirty) || address_book_is_configured(&p->book))
			continue;
		peer_free(c, p);
		return true;
	}
	return false;
}

struct peer *peer_get(struct core *c, const struct peer_id *id)
{
	struct peer *p = peer_find(c, id);

	if (p)
		return p;
	if (c->stranger_count >= CORE_STRANGERS_MAX && !forget_one(c))
		return NULL;
	p = xcalloc(1, sizeof(*p));
	p->id = *id;
	p->serial = ++c->serials;
	p->seen_before = WALL_ZERO;
	p->changed_at = WALL_ZERO;
	p->beat_ts = WALL_ZERO;
	p->direct_ts = WALL_ZERO;
	p->dial_timer = (struct timer){.kind = TIMER_DIAL, .of = p};
	scheduler_peer_init(&p->dialing, &p->id, &p->book);
	HASH_ADD(hh, c->peers, id, sizeof(p->id), p);
	p->metadata = gossip_add_peer(&c->gossip, id);
	c->stranger_count++;
	return p;
}

const struct peer *peer_any(const struct core *c)
{
	const struct peer *p = c->peers;

	for (size_t skip = rng_below(c->rng, HASH_COUNT(c->peers)); skip > 0; skip--)
		p = p->hh.next;
	return p;
}

const struct peer *peer_after(const struct core *c, const struct peer *p, const struct peer *first)
{
	p = p->hh.next ? p->hh.next : c->peers;
	return p == first ? NULL : p;
}

void peer_free(struct core *c, struct peer *p)
{
	assert(!p->link && !p->rival);
	timer_stop(&c->timers, &p->dial_timer);
	detector_remove(&c->detector, &p->liveness);
	list_remove(&p->dirty);
	list_remove(&p->fresh);
	if (!p->is_member)
		c->stranger_count--;
	HASH_DEL(c->peers, p);
	address_book_deinit(&p->book);
	buf_deinit(&p->record);
	gossip_remove_peer(&c->gossip, &p->id);
	free(p->beat);
	indirect_forget(p);
	free(p);
}

void peer_let_go(struct core *c, struct peer *p)
{
	/* A stranger with addresses may be a bootstrap node, or a member to be: bounded by
	 * CORE_STRANGERS_MAX, and worth keeping. One that still has a member_down to tell stays
	 * until it is told. */
	if (p->is_member || p->is_self || p->link || p->rival || p->dialing.dial_count || p->book.addrs.count ||
		list_is_linked(&p->dirty))
		return;
	peer_free(c, p);
}

/* ---- links ---- */

struct link *link_find(const struct core *c, uint64_t conn)
{
	struct link *l = NULL;

	HASH_FIND(hh, c->links, &conn, sizeof(conn), l);
	return l && !l->closing ? l : NULL;
}

struct link *link_new(struct core *c, uint64_t conn, struct peer *p, enum conn_side side, mono_t now)
{
	struct link *l = xcalloc(1, sizeof(*l));

	l->conn = conn;
	l->peer = p;
	l->side = side;
	l->up = l->heard = now;
	admission_conn_init(&l->admission, side, now);
	l->pong_at = WALL_ZERO;
	l->timer = (struct timer){.kind = TIMER_LINK, .of = l};
	l->exclusion_timer = (struct timer){.kind = TIMER_EXCLUSION, .of = l};
	HASH_ADD(hh, c->links, conn, sizeof(l->conn), l);
	return l;
}

void link_set_class(struct core *c, struct link *l, enum core_class klass)
{
	if (l->admission.klass == klass)
		return;
	list_remove(&l->order);
	admission_set_class(&c->admission, &l->admission, klass);
	if (klass != CORE_MEMBER)
		return;
	list_append(&c->member_links, &l->order);
}

void link_detach(struct core *c, struct link *l)
{
	struct peer *p = l->peer;

	spread_forget(&c->spread, &l->spread);
	news_from_membership(c);
	link_set_class(c, l, CORE_REFUSED);
	timer_stop(&c->timers, &l->timer);
	timer_stop(&c->timers, &l->exclusion_timer);
	list_remove(&l->dirty);
	l->wants = 0;
	l->closing = true;
	l->peer = NULL;
	if (!p)
		return;
	if (p->link == l) {
		targets_set_connected(&c->targets, &p->target, false);
		scheduler_cancel_backup(&p->dialing);
		p->link = NULL;
	}
	if (p->rival == l)
		p->rival = NULL;
}

void link_free(struct core *c, struct link *l)
{
	link_detach(c, l);
	HASH_DEL(c->links, l);
	free(l->remote);
	free(l);
}

void link_want(struct core *c, struct link *l, enum link_want what)
{
	assert(!l->closing);
	l->wants |= (uint8_t)what;
	if (!list_is_linked(&l->dirty))
		list_append(&c->news.dirty_links, &l->dirty);
}

static size_t pick_links(
	struct core *c, struct link **ret, size_t max, unsigned speaks, const struct peer *but, bool only_voters)
{
	size_t seen = 0;

	/* One pass with a reservoir: everyone has the same chance, nothing is allocated. */
	list_each (node, &c->member_links) {
		struct link *l = list_entry(node, struct link, order);
		size_t at;

		if ((l->speaks & speaks) != speaks || l->peer == but || l->peer->link != l || link_is_late(l))
			continue;
		if (only_voters && l->peer->is_non_voting)
			continue;
		at = seen < max ? seen : rng_below(c->rng, seen + 1);
		if (at < max)
			ret[at] = l;
		seen++;
	}
	return seen < max ? seen : max;
}

size_t links_pick(struct core *c, struct link **ret, size_t max, unsigned speaks, const struct peer *but)
{
	return pick_links(c, ret, max, speaks, but, false);
}

size_t links_pick_voters(struct core *c, struct link **ret, size_t max, unsigned speaks, const struct peer *but)
{
	return pick_links(c, ret, max, speaks, but, true);
}

unsigned core_speaks_of(struct bytes protocol)
{
	static const struct {
		const char *name;
		unsigned bit;
	} known[] = {
		{PROTOCOL_MEMBERSHIP, CORE_SPEAKS_PULL},
		{PROTOCOL_MEMBERSHIP_PUSH, CORE_SPEAKS_PUSH},
		{PROTOCOL_HEARTBEAT, CORE_SPEAKS_HEARTBEAT},
		{PROTOCOL_STATUS, CORE_SPEAKS_STATUS},
		{PROTOCOL_PEERS, CORE_SPEAKS_PEERS},
		{PROTOCOL_ADMIN, CORE_SPEAKS_ADMIN},
		{PROTOCOL_SUSPECT, CORE_SPEAKS_SUSPECT},
		{PROTOCOL_HEARTBEAT_DIGEST, CORE_SPEAKS_DIGEST},
		{PROTOCOL_HEARTBEAT_SYNC, CORE_SPEAKS_BEAT_SYNC},
		{PROTOCOL_RESTART, CORE_SPEAKS_RESTART},
		{PROTOCOL_INDIRECT_PROBE, CORE_SPEAKS_INDIRECT},
		{PROTOCOL_REVOCATIONS, CORE_SPEAKS_REVOCATIONS},
	};

	for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++)
		if (bytes_eq(protocol, bytes_str(known[i].name)))
			return known[i].bit;
	return 0;
}
