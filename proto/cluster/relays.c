/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/cluster/relays.h"

#include "proto/cluster/core_parts.h"

static bool is_usable(const struct peer *relay)
{
	return relay && (relay->is_self || (relay->link && !link_is_broken(relay->link)));
}

static void mark_relay(struct core *c, const struct peer_id *id)
{
	struct peer *relay = peer_find(c, id);

	if (relay)
		relay->is_relay = true;
}

void core_set_reservations(struct core *c, const struct peer_id *relays, size_t count, size_t wanted)
{
	c->reservations = count;
	c->reservations_wanted = wanted;
	for (size_t i = 0; i < count; i++)
		mark_relay(c, &relays[i]);
}

void relays_note_address(struct core *c, const struct maddr *addr)
{
	struct peer_id relay;

	if (maddr_split_circuit(addr, NULL, &relay))
		mark_relay(c, &relay);
}

void relays_limit_backoff(struct core *c, const struct peer *p, struct addr *a, mono_t now)
{
	if (p->is_relay && !is_usable(p) && c->reservations < c->reservations_wanted &&
		mono_before(mono_add_ms(now, RELAYS_BACKOFF_MS_MAX), a->free_at))
		a->free_at = mono_add_ms(now, rng_jitter(c->rng, RELAYS_BACKOFF_MS_MAX, 25));
}

/* ---- outages ---- */

static void add_lost(struct relay_outage *o, const struct peer_id *relay)
{
	if (peer_id_is_none(&o->relay))
		o->relay = *relay;
	else if (!peer_id_eq(&o->relay, relay))
		o->is_one_of_several = true;
}

static bool find_outage(const struct core *c, const struct peer *p, struct relay_outage *ret)
{
	struct relay_outage o = {.relay = PEER_ID_NONE};
	struct maddr addr = place_get(p->seen_at);
	struct peer_id relay;
	bool needs_relay = maddr_split_circuit(&addr, NULL, &relay);

	if (needs_relay && is_usable(peer_find(c, &relay)))
		return false;
	if (needs_relay)
		add_lost(&o, &relay);
	for (size_t i = 0; i < p->addrs.count; i++) {
		addr_copy(p->addrs.list[i], &addr);
		if (!maddr_split_circuit(&addr, NULL, &relay))
			continue;
		if (is_usable(peer_find(c, &relay)))
			return false;
		add_lost(&o, &relay);
		/* An address that only worked once may date from before the member became public. If this node is
		 * public, the member can dial it without a relay. */
		needs_relay |= p->addrs.list[i]->from != CORE_ADDR_SEEN && c->reservations_wanted > 0;
	}
	if (needs_relay)
		*ret = o;
	return needs_relay;
}

bool core_find_relay_outage(const struct core *c, const struct peer_id *peer, struct relay_outage *ret)
{
	const struct peer *p = peer_find(c, peer);

	return p && find_outage(c, p, ret);
}

bool core_find_own_relay_outage(const struct core *c, struct relay_outage *ret)
{
	struct relay_outage o = {.relay = PEER_ID_NONE};

	if (c->reservations > 0 || c->reservations_wanted == 0)
		return false;
	for (const struct peer *p = c->peers; p; p = p->hh.next) {
		if (!p->is_relay || !p->is_member || p->is_self)
			continue;
		if (is_usable(p))
			return false;
		add_lost(&o, &p->id);
	}
	if (peer_id_is_none(&o.relay))
		return false;
	*ret = o;
	return true;
}
