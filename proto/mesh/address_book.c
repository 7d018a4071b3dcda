/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/address_book.h"

#include <assert.h>
#include <stdlib.h>

#include "proto/base/mem.h"
#include "proto/multi/subnet.h"

#define PORT_DEFAULT   4100
#define PORT_EPHEMERAL 32768 /* the start of the range from which Linux takes the ports of outgoing connections */

void address_book_deinit(struct address_book *b)
{
	addrs_deinit(&b->addrs);
	free(b->seen_at);
	free(b->reached_at);
	free(b->seen_ips);
	*b = (struct address_book){0};
}

static bool is_plausible(const struct address_book *b, const struct maddr *a, enum maddr_reach reporter)
{
	enum maddr_reach reach = maddr_reach(a);
	struct maddr seen;

	if (reach == MADDR_REACH_PRIVATE || reach == MADDR_REACH_PUBLIC)
		return true;
	seen = place_get(b->seen_at);
	return reach != MADDR_REACH_NONE && (reach == reporter || maddr_reach(&seen) == reach);
}

void address_book_learn(struct address_book *b, const struct peer_id *peer, const struct maddr *addr,
	enum core_addr_from from, enum maddr_reach reporter, mono_t now)
{
	bool is_trusted = from == CORE_ADDR_CONFIG || from == CORE_ADDR_DNS || from == CORE_ADDR_SEEN;
	struct maddr a = *addr;
	struct peer_id named;

	if (maddr_split_peer(&a, &named) && !peer_id_eq(&named, peer))
		return;
	if (is_trusted || is_plausible(b, &a, reporter))
		(void)addrs_add(&b->addrs, &a, from, now); /* it may be known already */
}

static void remember_ip(struct address_book *b, const struct maddr *remote)
{
	struct maddr_ip ip;

	if (maddr_to_ip(remote, &ip))
		return;
	for (size_t i = 0; i < b->seen_ip_count; i++)
		if (subnet_is_same_ip(&b->seen_ips[i], &ip))
			return;
	if (b->seen_ip_count == SEEN_IPS_MAX)
		memmove(b->seen_ips, b->seen_ips + 1, (SEEN_IPS_MAX - 1) * sizeof(ip));
	else
		b->seen_ips = xrealloc(b->seen_ips, ++b->seen_ip_count * sizeof(ip));
	b->seen_ips[b->seen_ip_count - 1] = ip;
}

void address_book_note_seen(struct address_book *b, const struct maddr *remote)
{
	place_set(&b->seen_at, remote);
	remember_ip(b, remote);
}

void address_book_note_reached(struct address_book *b, const struct maddr *remote, wall_t wall, mono_t now)
{
	struct addr *a;

	(void)addrs_add(&b->addrs, remote, CORE_ADDR_SEEN, now); /* a known address gets this better source */
	a = addrs_find(&b->addrs, remote);
	if (a)
		addr_good(a, wall);
	place_set(&b->reached_at, remote);
}

void address_book_restore(struct address_book *b, const struct maddr *reached, wall_t last_seen, mono_t now)
{
	place_set(&b->reached_at, reached);
	remember_ip(b, reached);
	if (addrs_add(&b->addrs, reached, CORE_ADDR_SEEN, now) && !wall_is_zero(last_seen))
		addrs_find(&b->addrs, reached)->worked = last_seen.sec;
}

bool address_book_is_configured(const struct address_book *b)
{
	for (size_t i = 0; i < b->addrs.count; i++)
		if (b->addrs.list[i]->from == CORE_ADDR_CONFIG || b->addrs.list[i]->from == CORE_ADDR_DNS)
			return true;
	return false;
}

bool address_book_has_independent_source(const struct address_book *b)
{
	for (size_t i = 0; i < b->addrs.count; i++) {
		enum core_addr_from from = b->addrs.list[i]->from;

		if (from != CORE_ADDR_RECORD && from != CORE_ADDR_IDENTIFY && from != CORE_ADDR_MDNS)
			return true;
	}
	return false;
}

enum dial_failure address_book_classify_dials(
	const struct address_book *b, enum dial_scope scope, const struct addr **ret_example)
{
	const struct maddr seen[] = {place_get(b->seen_at), place_get(b->reached_at)};

	return failures_classify_dials(&b->addrs, scope, seen, sizeof(seen) / sizeof(seen[0]), ret_example);
}

/* ---- hints ---- */

static void add_port(struct hint_ports *ports, uint16_t port)
{
	for (size_t i = 0; i < ports->count; i++)
		if (ports->at[i] == port)
			return;
	if (ports->count < HINT_PORTS_MAX)
		ports->at[ports->count++] = port;
}

void hint_ports_add_known(struct hint_ports *ports, const struct address_book *b)
{
	for (size_t i = 0; i < b->addrs.count; i++) {
		struct maddr_ip ip;
		struct maddr a;

		addr_copy(b->addrs.list[i], &a);
		if (b->addrs.list[i]->from != CORE_ADDR_HINT && !maddr_to_ip(&a, &ip))
			add_port(ports, ip.port);
	}
}

void hint_ports_add_default(struct hint_ports *ports)
{
	add_port(ports, PORT_DEFAULT);
}

bool address_book_learn_hint(struct address_book *b, const struct peer_id *peer, const struct maddr *hint,
	enum maddr_reach reporter, mono_t now)
{
	struct maddr_ip ip;

	if (maddr_to_ip(hint, &ip))
		return false;
	/* QUIC dials from the port on which it listens. */
	if (maddr_kind(hint) == MADDR_QUIC || ip.port < PORT_EPHEMERAL)
		address_book_learn(b, peer, hint, CORE_ADDR_HINT, reporter, now);
	return true;
}

void address_book_guess_ports(struct address_book *b, const struct peer_id *peer, const struct maddr *hint,
	const struct hint_ports *ports, enum maddr_reach reporter, mono_t now)
{
	struct maddr_ip ip;
	struct maddr a;
	int err = maddr_to_ip(hint, &ip);

	assert(!err && ports->count <= HINT_PORTS_MAX);
	for (size_t i = 0; i < ports->count; i++) {
		ip.port = ports->at[i];
		maddr_from_ip_quic(&ip, &a);
		address_book_learn(b, peer, &a, CORE_ADDR_HINT, reporter, now);
		maddr_from_ip_tcp(&ip, &a);
		address_book_learn(b, peer, &a, CORE_ADDR_HINT, reporter, now);
	}
}

bool address_book_guess_new_port(struct address_book *b, uint16_t port, mono_t now)
{
	const size_t known = b->addrs.count;
	struct maddr_ip hosts[CORE_PEER_ADDRS_MAX];
	size_t count = 0;
	struct maddr a;

	for (size_t i = 0; i < known; i++) {
		addr_copy(addrs_best(&b->addrs, i), &a);
		if (maddr_kind(&a) == MADDR_CIRCUIT || maddr_to_ip(&a, &hosts[count]))
			continue;
		if (hosts[count].port == port)
			return false;
		count += maddr_reach(&a) != MADDR_REACH_LOOPBACK;
	}
	for (size_t i = 0; i < count && b->addrs.count + 2 <= CORE_PEER_ADDRS_MAX; i++) {
		hosts[i].port = port;
		maddr_from_ip_quic(&hosts[i], &a);
		(void)addrs_add(&b->addrs, &a, CORE_ADDR_HINT, now); /* a host is usually listed twice */
		maddr_from_ip_tcp(&hosts[i], &a);
		(void)addrs_add(&b->addrs, &a, CORE_ADDR_HINT, now);
	}
	return b->addrs.count > known;
}
