/* SPDX-License-Identifier: Apache-2.0 */
/* lookup.c: asks other members for the addresses of a member that cannot be reached, until it is found or removed
 * (docs/internals/p2pos.md; ).
 *
 * A known address may no longer work. A member therefore counts as lost when each of its addresses has failed or is
 * being dialled without a response. Each round then queries the two members that were queried least recently, at the
 * times that proto/mesh/lookup_backoff.h chooses. They return signed peer records, and their status shows where they
 * last saw the member. The Go implementation provides only the status.
 *
 * A large cluster needs fewer lookups, and cannot afford many: a response holds the records of hundreds of members, and
 * all neighbours of a failed member would ask for one at once. See can_do_without(). */
#include "proto/cluster/core_parts.h"

#define FANOUT 2

/* In a large cluster, one missing neighbour matters little. It is looked up later, and only while it is online: a member
 * that had reached any other one from a new address would have its heartbeats forwarded. */
static bool can_do_without(const struct core *c, const struct peer *p, mono_t now)
{
	if (peer_is_meshed(c, p) || target_is_requested(&p->target, now))
		return false;
	return core_is_star(c) || targets_are_mostly_connected(&c->targets);
}

static bool is_missing(const struct core *c, const struct peer *p, mono_t now)
{
	return p->target.is_wanted && (!p->link || link_is_broken(p->link)) && (p->online || !can_do_without(c, p, now));
}

static bool is_urgent(const struct core *c, const struct peer *p, mono_t now)
{
	return is_missing(c, p, now) && !can_do_without(c, p, now);
}

static bool is_lost(const struct core *c, const struct peer *p, mono_t now)
{
	return is_missing(c, p, now) && !addrs_has_hope(&p->book.addrs);
}

static bool any_peer(const struct core *c, bool (*what)(const struct core *, const struct peer *, mono_t), mono_t now)
{
	for (const struct peer *p = c->configured ? c->peers : NULL; p; p = p->hh.next)
		if (what(c, p, now))
			return true;
	return false;
}

void lookup_schedule(struct core *c, mono_t now)
{
	const struct timer *t = &c->global[TIMER_PEERS];
	mono_t scheduled_at = timer_is_armed(t) ? t->at : MONO_NEVER;
	bool is_soon = core_is_mesh(c) || any_peer(c, is_urgent, now);

	core_arm_by(c, TIMER_PEERS, lookup_backoff_note_loss(&c->lookup, is_soon, scheduled_at, c->rng, now));
}

/* A large cluster waits longer before it escalates: one missing neighbour matters little, and all records are late when
 * all nodes start at once. */
static bool should_escalate(const struct core *c, mono_t now)
{
	bool is_busy = detector_is_overloaded(&c->detector, now) || core_is_meeting_voters(c, now);
	bool can_wait = (!core_is_mesh(c) || is_busy) && c->admission.count[CORE_MEMBER] > 0;

	return lookup_backoff_should_escalate(&c->lookup, can_wait);
}

static void query_member(struct core *c, struct link *l, mono_t now)
{
	l->lookup_at = now;
	if (l->speaks & CORE_SPEAKS_PEERS)
		link_want(c, l, WANT_PEERS);
	/* A signed record is more reliable than a status entry, and smaller. */
	if ((l->speaks & CORE_SPEAKS_STATUS) &&
		(!(l->speaks & CORE_SPEAKS_PEERS) || should_escalate(c, now)))
		link_want(c, l, WANT_STATUS);
}

/* While the voters connect, a known address usually fails because its member has not started yet. */
static bool needs_address(const struct core *c, const struct peer *p, mono_t now)
{
	return is_lost(c, p, now) && (p->book.addrs.count == 0 || !core_is_meeting_voters(c, now));
}

void lookup_note_conn(struct core *c, struct link *l, mono_t now)
{
	if (!any_peer(c, is_urgent, now))
		return;
	if (any_peer(c, needs_address, now) && lookup_backoff_take_extra(&c->lookup, now))
		query_member(c, l, now);
	lookup_schedule(c, now);
}

void lookup_prefetch(struct core *c, struct link *l, mono_t now)
{
	size_t lacked = 0;

	if (core_is_mesh(c) || core_is_forming(c, now) || !(l->speaks & CORE_SPEAKS_PEERS))
		return;
	for (const struct peer *p = c->peers; p; p = p->hh.next)
		lacked += p->online && !p->is_self && p->record.len == 0;
	if (lookup_backoff_take_prefetch(&c->lookup, lacked, c->rng))
		link_want(c, l, WANT_PEERS);
}

static struct link *pick_member(const struct core *c, mono_t now)
{
	struct link *best = NULL;

	list_each (node, &c->member_links) {
		struct link *l = list_entry(node, struct link, order);

		if (!(l->speaks & (CORE_SPEAKS_PEERS | CORE_SPEAKS_STATUS)) || l->peer->link != l)
			continue;
		if (!best || mono_before(l->lookup_at, best->lookup_at))
			best = l;
	}
	return best && mono_before(best->lookup_at, now) ? best : NULL;
}

/* Requests DHT lookups for up to FANOUT lost members, from a random position. */
static void request_dht_lookups(struct core *c, mono_t now)
{
	size_t lost = 0, told = 0, skip;

	for (const struct peer *p = c->peers; p; p = p->hh.next)
		lost += is_lost(c, p, now);
	skip = lost > FANOUT ? rng_below(c->rng, lost - FANOUT + 1) : 0;
	for (const struct peer *p = c->peers; p && told < FANOUT; p = p->hh.next) {
		if (!is_lost(c, p, now) || skip-- > 0)
			continue;
		skip = 0;
		news_add(c, CORE_FIND)->d.peer = p->id;
		told++;
	}
}

/* With no member left to ask, all servers may have changed their port together, and then usually to the same one. */
static void guess_own_port(struct core *c, mono_t now)
{
	if (c->listen_port == 0 || c->admission.count[CORE_MEMBER] > 0)
		return;
	for (struct peer *p = c->peers; p; p = p->hh.next)
		if (p->is_member && is_lost(c, p, now) && address_book_guess_new_port(&p->book, c->listen_port, now))
			mesh_plan(c, p, now);
}

void lookup_timer(struct core *c, mono_t now)
{
	struct link *l;

	if (!any_peer(c, is_missing, now)) {
		lookup_backoff_stop(&c->lookup);
		return;
	}
	for (unsigned i = 0; i < FANOUT && any_peer(c, is_lost, now); i++)
		if ((l = pick_member(c, now)))
			query_member(c, l, now);
	guess_own_port(c, now);
	if (should_escalate(c, now))
		request_dht_lookups(c, now);
	core_arm(c, TIMER_PEERS, lookup_backoff_end_round(&c->lookup, c->rng, now));
}

/* ---- hints ---- */

/* The ports on which the member has listened. If none is known, the default port and those of the other members. */
static struct hint_ports collect_ports(const struct core *c, const struct peer *p)
{
	struct hint_ports ports = {0};

	hint_ports_add_known(&ports, &p->book);
	if (ports.count > 0)
		return ports;
	hint_ports_add_default(&ports);
	for (const struct peer *o = c->peers; o && ports.count < HINT_PORTS_MAX; o = o->hh.next)
		if (o->is_member)
			hint_ports_add_known(&ports, &o->book);
	return ports;
}

void core_hint(struct core *c, uint64_t conn, const struct peer_id *peer, const struct maddr *addr,
	wall_t wall, mono_t now)
{
	struct link *l = link_find(c, conn);
	struct peer *p = peer_find(c, peer);
	struct hint_ports ports;
	struct maddr remote;

	if (!link_is_member(l) || !p || !is_lost(c, p, now))
		return;
	remote = place_get(l->remote);
	if (!address_book_learn_hint(&p->book, &p->id, addr, maddr_reach(&remote), now))
		return;
	ports = collect_ports(c, p);
	address_book_guess_ports(&p->book, &p->id, addr, &ports, maddr_reach(&remote), now);
	mesh_plan(c, p, now);
	core_settle(c, wall, now);
}
