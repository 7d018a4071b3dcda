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

/* ---- a quorum that depends on one relay ---- */

static bool is_online_voter(const struct peer *p)
{
	return p && p->is_member && !p->is_non_voting && p->online;
}

static bool find_relay_in_use(const struct peer *p, struct peer_id *ret)
{
	const struct maddr remote = p->link ? place_get(p->link->remote) : MADDR_NONE;

	return maddr_split_circuit(&remote, NULL, ret);
}

/* A second relay counts only if this node is connected to it directly. */
static bool has_other_relay(const struct core *c, const struct peer *p, const struct peer_id *in_use)
{
	for (size_t i = 0; i < p->book.addrs.count; i++) {
		const struct peer *relay;
		struct peer_id id;
		struct maddr addr;

		addr_copy(p->book.addrs.list[i], &addr);
		if (!maddr_split_circuit(&addr, NULL, &id) || peer_id_eq(&id, in_use))
			continue;
		relay = peer_find(c, &id);
		if (is_usable(relay) && !relay->is_self && !find_relay_in_use(relay, &id))
			return true;
	}
	return false;
}

static bool find_only_relay(const struct core *c, const struct peer *p, struct peer_id *ret)
{
	return is_online_voter(p) && find_relay_in_use(p, ret) && !has_other_relay(c, p, ret);
}

bool core_find_relay_dependency(const struct core *c, struct relay_dependency *ret)
{
	size_t quorum = snapshot_quorum(&c->members.held);

	for (const struct peer *p = c->peers; p; p = p->hh.next) {
		struct relay_dependency d = {.voter = p->id};
		struct peer_id relay;
		size_t left;

		if (!find_only_relay(c, p, &d.relay))
			continue;
		for (const struct peer *other = p; other; other = other->hh.next)
			d.voter_count += find_only_relay(c, other, &relay) && peer_id_eq(&relay, &d.relay);
		left = c->voters_online - is_online_voter(peer_find(c, &d.relay));
		if (left >= quorum && left < quorum + d.voter_count) {
			*ret = d;
			return true;
		}
	}
	return false;
}
