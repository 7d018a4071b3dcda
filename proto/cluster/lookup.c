/* SPDX-License-Identifier: Apache-2.0 */
/* lookup.c: asks other members for the addresses of a member that cannot be reached, until it is found or removed
 * (docs/p2pos.md; ).
 *
 * A known address may no longer work. A member therefore counts as lost when each of its addresses has failed or is
 * being dialled without a response. Each round then queries the two members that were queried least recently, with a
 * backoff from 1 s to ten minutes. They return signed peer records, and their status shows where they last saw the
 * member. The Go implementation provides only the status. */
#include "proto/cluster/core_parts.h"

#define WAIT_MS       1000
#define WAIT_MS_LARGE 30000
#define WAIT_MS_MAX   600000
#define RETRY_ONE_IN  10
#define FANOUT        2
#define BURST         8      /* rate limit for resetting the backoff, because a member may flap forever */
#define EACH_MS       10000
#define PORTS_MAX     4      /* ports that are tried at the IP address of a hint */
#define PORT_DEFAULT  4100
#define PORT_OUTGOING 32768  /* the start of the ephemeral port range */

static bool is_missing(const struct peer *p)
{
	return p->target && (!p->link || link_is_broken(p->link));
}

static bool is_lost(const struct peer *p)
{
	return is_missing(p) && !addrs_has_hope(&p->addrs);
}

static bool any_peer(const struct core *c, bool (*what)(const struct peer *p))
{
	for (const struct peer *p = c->configured ? c->peers : NULL; p; p = p->hh.next)
		if (what(p))
			return true;
	return false;
}

void lookup_schedule(struct core *c, mono_t now)
{
	const struct timer *t = &c->global[TIMER_PEERS];
	int64_t wait;

	if (timer_is_armed(t) && mono_before(t->at, mono_add_ms(now, WAIT_MS)))
		return; /* already scheduled */
	wait = bucket_take(&c->peers_rate, BURST, EACH_MS, now) ? WAIT_MS : EACH_MS;
	if (c->peers_wait_ms == 0 || c->peers_wait_ms > wait)
		c->peers_wait_ms = wait;
	core_arm_by(c, TIMER_PEERS, mono_add_ms(now, rng_jitter(c->rng, wait, 25)));
}

/* Whether peer records have failed for long enough to justify more expensive lookups. A large cluster waits longer: one
 * missing neighbour matters little, and all records are late when all nodes start at once. */
static bool should_escalate(const struct core *c, mono_t now)
{
	bool can_wait = (!core_is_mesh(c) || detector_is_overloaded(&c->detector, now)) && c->class_count[CORE_MEMBER] > 0;

	return c->peers_wait_ms > (can_wait ? WAIT_MS_LARGE : WAIT_MS);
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

void lookup_note_conn(struct core *c, struct link *l, mono_t now)
{
	if (!any_peer(c, is_missing))
		return;
	if (any_peer(c, is_lost) && bucket_take(&c->peers_rate, BURST, EACH_MS, now))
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
	/* Some members may have no record, so a request that did not help is repeated less often. */
	if (lacked > 0 && (lacked != c->records_lacked || rng_below(c->rng, RETRY_ONE_IN) == 0))
		link_want(c, l, WANT_PEERS);
	c->records_lacked = lacked;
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
static void request_dht_lookups(struct core *c)
{
	size_t lost = 0, told = 0, skip;

	for (const struct peer *p = c->peers; p; p = p->hh.next)
		lost += is_lost(p);
	skip = lost > FANOUT ? rng_below(c->rng, lost - FANOUT + 1) : 0;
	for (const struct peer *p = c->peers; p && told < FANOUT; p = p->hh.next) {
		if (!is_lost(p) || skip-- > 0)
			continue;
		skip = 0;
		news_add(c, CORE_FIND)->d.peer = p->id;
		told++;
	}
}

void lookup_timer(struct core *c, mono_t now)
{
	struct link *l;

	if (!any_peer(c, is_missing)) {
		c->peers_wait_ms = 0;
		return;
	}
	for (unsigned i = 0; i < FANOUT && any_peer(c, is_lost); i++)
		if ((l = pick_member(c, now)))
			query_member(c, l, now);
	if (should_escalate(c, now))
		request_dht_lookups(c);
	c->peers_wait_ms = c->peers_wait_ms * 2 < WAIT_MS_MAX ? c->peers_wait_ms * 2 : WAIT_MS_MAX;
	core_arm(c, TIMER_PEERS, mono_add_ms(now, rng_jitter(c->rng, c->peers_wait_ms, 25)));
}

/* ---- hints ---- */

struct ports {
	uint16_t at[PORTS_MAX];
	size_t count;
};

static void note_port(struct ports *ports, uint16_t port)
{
	for (size_t i = 0; i < ports->count; i++)
		if (ports->at[i] == port)
			return;
	if (ports->count < PORTS_MAX)
		ports->at[ports->count++] = port;
}

static void note_ports(struct ports *ports, const struct peer *p)
{
	for (size_t i = 0; i < p->addrs.count; i++) {
		struct maddr_ip ip;
		struct maddr a;

		addr_copy(p->addrs.list[i], &a);
		if (p->addrs.list[i]->from != CORE_ADDR_HINT && !maddr_to_ip(&a, &ip))
			note_port(ports, ip.port);
	}
}

/* The ports on which the member has listened. If none is known, the default port and those of the other members. */
static void ports_of(const struct core *c, const struct peer *p, struct ports *ret)
{
	*ret = (struct ports){0};
	note_ports(ret, p);
	if (ret->count)
		return;
	note_port(ret, PORT_DEFAULT);
	for (const struct peer *o = c->peers; o && ret->count < PORTS_MAX; o = o->hh.next)
		if (o->is_member)
			note_ports(ret, o);
}

void core_hint(struct core *c, uint64_t conn, const struct peer_id *peer, const struct maddr *addr,
	wall_t wall, mono_t now)
{
	struct link *l = link_find(c, conn);
	struct peer *p = peer_find(c, peer);
	struct maddr remote, a = *addr;
	struct maddr_ip ip;
	struct ports ports;

	if (!link_is_member(l) || !p || !is_lost(p) || maddr_to_ip(addr, &ip))
		return;
	remote = place_get(l->remote);
	if (maddr_kind(&a) == MADDR_QUIC || ip.port < PORT_OUTGOING)
		address_learn(p, &a, CORE_ADDR_HINT, maddr_reach(&remote), now);
	ports_of(c, p, &ports);
	for (size_t i = 0; i < ports.count; i++) {
		ip.port = ports.at[i];
		maddr_from_ip_quic(&ip, &a);
		address_learn(p, &a, CORE_ADDR_HINT, maddr_reach(&remote), now);
		maddr_from_ip_tcp(&ip, &a);
		address_learn(p, &a, CORE_ADDR_HINT, maddr_reach(&remote), now);
	}
	mesh_plan(c, p, now);
	core_settle(c, wall, now);
}
