/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/relay_state.h"

void relay_state_set_reservations(struct relay_state *r, size_t held, size_t wanted)
{
	*r = (struct relay_state){.held = held, .wanted = wanted};
}

bool relay_state_wants_more(const struct relay_state *r)
{
	return r->held < r->wanted;
}

bool relay_state_is_unreachable(const struct relay_state *r)
{
	return r->held == 0 && r->wanted > 0;
}

void relay_outage_add(struct relay_outage *o, const struct peer_id *relay)
{
	if (peer_id_is_none(&o->relay))
		o->relay = *relay;
	else if (!peer_id_eq(&o->relay, relay))
		o->is_one_of_several = true;
}

bool relay_state_find_outage(const struct relay_state *r, const struct address_book *book,
	relay_is_usable_fn *is_usable, const void *ctx, struct relay_outage *ret)
{
	struct relay_outage o = {.relay = PEER_ID_NONE};
	struct maddr addr = place_get(book->seen_at);
	struct peer_id relay;
	bool needs_relay = maddr_split_circuit(&addr, NULL, &relay);

	if (needs_relay && is_usable(ctx, &relay))
		return false;
	if (needs_relay)
		relay_outage_add(&o, &relay);
	for (size_t i = 0; i < book->addrs.count; i++) {
		addr_copy(book->addrs.list[i], &addr);
		if (!maddr_split_circuit(&addr, NULL, &relay))
			continue;
		if (is_usable(ctx, &relay))
			return false;
		relay_outage_add(&o, &relay);
		/* An address that only worked once may date from before the member became public. If this node is
		 * public, the member can dial it without a relay. */
		needs_relay |= book->addrs.list[i]->from != CORE_ADDR_SEEN && r->wanted > 0;
	}
	if (needs_relay)
		*ret = o;
	return needs_relay;
}
