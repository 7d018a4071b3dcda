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
	relay_state_set_reservations(&c->relays, count, wanted);
	for (size_t i = 0; i < count; i++)
		mark_relay(c, &relays[i]);
}

void relays_note_address(struct core *c, const struct maddr *addr)
{
	struct peer_id relay;

	if (maddr_split_circuit(addr, NULL, &relay))
		mark_relay(c, &relay);
}

bool relays_is_awaited(const struct core *c, const struct peer *p)
{
	return p->is_relay && !is_usable(p) && relay_state_wants_more(&c->relays);
}

/* ---- outages ---- */

static bool is_usable_id(const void *core, const struct peer_id *relay)
{
	return is_usable(peer_find(core, relay));
}

bool core_find_relay_outage(const struct core *c, const struct peer_id *peer, struct relay_outage *ret)
{
	const struct peer *p = peer_find(c, peer);

	return p && relay_state_find_outage(&c->relays, &p->book, is_usable_id, c, ret);
}

bool core_find_own_relay_outage(const struct core *c, struct relay_outage *ret)
{
	struct relay_outage o = {.relay = PEER_ID_NONE};

	if (!relay_state_is_unreachable(&c->relays))
		return false;
	for (const struct peer *p = c->peers; p; p = p->hh.next) {
		if (!p->is_relay || !p->is_member || p->is_self)
			continue;
		if (is_usable(p))
			return false;
		relay_outage_add(&o, &p->id);
	}
	if (peer_id_is_none(&o.relay))
		return false;
	*ret = o;
	return true;
}
