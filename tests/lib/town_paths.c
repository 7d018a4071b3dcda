/* SPDX-License-Identifier: Apache-2.0 */
/* town_paths.c: the path that a connection takes, which is direct or through a circuit relay (nat-protocol.md 3).
 *
 * A relay client keeps reservations at directly connected relays, and names them in its peer record. A circuit is a
 * pipe whose packets pass the relay. There is no hole punching. */
#include "tests/lib/town_parts.h"

#include "daemon/net/dialer.h"
#include "proto/cluster/relays.h"
#include "tests/lib/p2ptest.h"

void town_set_relay_role(struct town *t, unsigned node, enum town_relay_role role)
{
	t->nodes[node].relay_role = role;
	t->has_relays = true;
}

struct maddr town_circuit_addr(const struct town *t, unsigned relay)
{
	const struct maddr at = town_addr(t, relay, 4100, t->o.quic);
	struct maddr circuit;

	assert_ok(maddr_to_circuit(&at, &t->nodes[relay].id, &circuit));
	return circuit;
}

static bool is_connected_directly(const struct node *n, unsigned other)
{
	for (const struct wire *w = n->wires; w; w = w->next)
		if (w->up && w->other == other && net_find_relay(w->pipe) == NET_NOWHERE)
			return true;
	return false;
}

static bool has_reservation(const struct node *n, unsigned relay)
{
	for (size_t i = 0; i < n->reservation_count; i++)
		if (n->reservations[i] == relay)
			return true;
	return false;
}

static struct net_pipe *dial_circuit(struct town *t, const struct node *n, const struct plan *p)
{
	int target = town_index_of(t, &p->peer);
	struct peer_id id;
	unsigned relay;

	assert_true(maddr_split_circuit(&p->addrs[p->at], NULL, &id));
	relay = (unsigned)town_index_of(t, &id);
	if (relay == n->index)
		return NULL;
	if (!is_connected_directly(n, relay))
		return net_connect(t->net, n->index, NET_NOWHERE, p->id);
	if (target < 0 || !has_reservation(&t->nodes[target], relay))
		return NULL;
	return net_connect_through(t->net, n->index, relay, (unsigned)target, p->id);
}

static struct net_pipe *dial_directly(struct town *t, const struct node *n, const struct plan *p)
{
	bool is_there, quic = maddr_kind(&p->addrs[p->at]) == MADDR_QUIC;
	struct maddr_ip ip;
	unsigned host;

	if (maddr_to_ip(&p->addrs[p->at], &ip) != 0 || (!t->o.both && quic != t->o.quic))
		return NULL;
	host = (unsigned)ip.ip[2] << 8 | ip.ip[3];
	if (host >= t->o.nodes || ip.port != 4100)
		return NULL;
	is_there = ip.ip[1] == t->nodes[host].street || ip.ip[1] == TOWN_SPARE_STREET;
	return net_connect(t->net, n->index, is_there ? host : NET_NOWHERE, p->id);
}

bool town_start_attempt(struct town *t, const struct node *n, const struct plan *p)
{
	bool is_circuit = maddr_kind(&p->addrs[p->at]) == MADDR_CIRCUIT;
	struct net_pipe *attempt = is_circuit ? dial_circuit(t, n, p) : dial_directly(t, n, p);

	if (attempt && !is_circuit && town_is_spare(&p->addrs[p->at]))
		net_use_spare(attempt);
	/* The daemon overlaps its attempts. Here they follow each other, so an unanswered one must end early. */
	if (attempt && t->has_relays)
		net_limit_connect(attempt, p->at + 1 < p->count ? DIAL_LANE_MS : DIAL_CONNECT_MS);
	return attempt != NULL;
}

static struct wire *find_broken_circuit(const struct node *n)
{
	for (struct wire *w = n->wires; w; w = w->next)
		if (w->up && net_find_relay(w->pipe) != NET_NOWHERE &&
			!is_connected_directly(n, net_find_relay(w->pipe)))
			return w;
	return NULL;
}

/* Returns whether the reservations have changed. */
static bool choose_relays(const struct town *t, struct node *n)
{
	bool has_changed = false;

	for (size_t i = n->reservation_count; i-- > 0;)
		if (!is_connected_directly(n, n->reservations[i])) {
			n->reservations[i] = n->reservations[--n->reservation_count];
			has_changed = true;
		}
	for (const struct wire *w = n->wires; w && n->reservation_count < TOWN_RESERVATIONS; w = w->next)
		if (t->nodes[w->other].relay_role == TOWN_RELAY_SERVER && !has_reservation(n, w->other) &&
			is_connected_directly(n, w->other)) {
			n->reservations[n->reservation_count++] = w->other;
			has_changed = true;
		}
	return has_changed;
}

static void announce_reservations(struct town *t, struct node *n)
{
	struct peer_id relays[TOWN_RESERVATIONS];

	for (size_t i = 0; i < n->reservation_count; i++)
		relays[i] = t->nodes[n->reservations[i]].id;
	core_set_reservations(n->core, relays, n->reservation_count, TOWN_RESERVATIONS);
	town_seal_record(t, n);
	for (struct wire *w = n->wires; w; w = w->next)
		if (w->up)
			town_say(w, IDENTIFY, buf_bytes(&n->own_record));
}

void town_update_relays(struct town *t, struct node *n)
{
	struct wire *w;

	if (!t->has_relays)
		return;
	while ((w = find_broken_circuit(n)) != NULL) {
		uint64_t id = w->id;

		town_drop_wire(t, n, w);
		core_conn_down(n->core, id, CORE_DOWN_ERROR, "transport_failed", NOW(t, n));
	}
	if (n->relay_role == TOWN_RELAY_CLIENT && choose_relays(t, n))
		announce_reservations(t, n);
}
