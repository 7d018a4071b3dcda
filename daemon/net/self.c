/* SPDX-License-Identifier: Apache-2.0 */
/* self.c: our address list, and the record that vouches for it. */
#include "daemon/net/self.h"

#include <stdio.h>
#include <stdlib.h>

#include "daemon/io/interfaces.h"
#include "proto/autotls/names.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/libp2p/identify.h"
#include "proto/multi/ip.h"
#include "proto/tls/web_cert.h"

#define SEQ_VARIANTS  8  /* records under one list: two for each reach of the reader */
#define READERS       (2 * (2 + MADDR_REACH_PUBLIC)) /* nobody in particular, and one of each reach; over WebSocket */

struct self {
	struct self_opts opts;
	struct peer_id peer;
	struct listen_door listening[LISTEN_DOORS_MAX];
	size_t listen_count;
	struct maddr *announce; /* owned */
	size_t announce_count;
	struct maddr addrs[SELF_ADDRS_MAX];
	size_t addr_count;
	struct web_cert *cert; /* held; NULL: none */
	char zone[WEB_NAME_SIZE]; /* of its names; "": whole ones are in it */
	struct maddr_ip reached;  /* family 0: none */
	struct maddr_ip main_ip;  /* likewise */
	struct maddr found[SELF_FOUND_MAX];
	size_t found_count;
	struct maddr relayed[SELF_RELAYED_MAX];
	size_t relayed_count;
	struct subnet subnets[INTERFACE_IPS_MAX]; /* of the interfaces */
	size_t subnet_count;
	uint64_t seq;
	struct buf records[READERS]; /* sealed under this list; empty: nobody has asked yet */
};

struct self *self_new(const struct self_opts *opts)
{
	struct self *s = xcalloc(1, sizeof(*s));

	s->opts = *opts;
	key_pair_peer_id(opts->identity, &s->peer);
	return s;
}

static void forget_records(struct self *s)
{
	for (size_t i = 0; i < READERS; i++)
		buf_deinit(&s->records[i]);
}

void self_free(struct self *s)
{
	if (!s)
		return;
	forget_records(s);
	web_cert_release(s->cert);
	free(s->announce);
	free(s);
}

const char *self_agent(const struct self *s)
{
	return s->opts.agent;
}

const struct key_pair *self_identity(const struct self *s)
{
	return s->opts.identity;
}

const struct peer_id *self_peer(const struct self *s)
{
	return &s->peer;
}

struct addr_list {
	struct maddr at[SELF_ADDRS_MAX];
	size_t count;
};

static void add(struct addr_list *to, const struct maddr *addr)
{
	for (size_t i = 0; i < to->count; i++)
		if (maddr_eq(&to->at[i], addr))
			return;
	if (to->count < SELF_ADDRS_MAX)
		to->at[to->count++] = *addr;
}

void self_set_names(struct self *s, struct web_cert *cert, const char *zone)
{
	(void)snprintf(s->zone, sizeof(s->zone), "%s", zone);
	if (cert)
		(void)web_cert_hold(cert);
	web_cert_release(s->cert);
	s->cert = cert;
}

void self_set_reached(struct self *s, const struct maddr_ip *ip)
{
	s->reached = *ip;
}

void self_set_found(struct self *s, const struct maddr *addrs, size_t count)
{
	s->found_count = count < SELF_FOUND_MAX ? count : SELF_FOUND_MAX;
	for (size_t i = 0; i < s->found_count; i++)
		s->found[i] = addrs[i];
}

void self_set_relayed(struct self *s, const struct maddr *addrs, size_t count)
{
	s->relayed_count = count < SELF_RELAYED_MAX ? count : SELF_RELAYED_MAX;
	for (size_t i = 0; i < s->relayed_count; i++)
		s->relayed[i] = addrs[i];
}

/* By name alone: no browser takes a certificate for an IP address that does not name it. */
static void add_names(struct addr_list *to, const struct listen_door *door, const struct web_cert *cert)
{
	char text[WEB_NAME_SIZE + 32];
	struct maddr addr;

	for (unsigned i = 0; cert && i < cert->name_count; i++) {
		(void)snprintf(text, sizeof(text), "/dns%u/%s/tcp/%u/tls/ws", door->ip.family, cert->names[i],
			door->ip.port);
		if (maddr_parse(bytes_str(text), &addr) == 0) /* what a certificate calls a name may be none */
			add(to, &addr);
	}
}

/* The form that others take who get their certificates in this way. */
static void add_label(struct addr_list *to, const struct maddr_ip *ip, const char *zone)
{
	char name[WEB_NAME_SIZE + AUTOTLS_LABEL_SIZE], label[AUTOTLS_LABEL_SIZE];
	struct maddr addr;

	(void)snprintf(name, sizeof(name), "%s.%s", autotls_label(ip, label), zone);
	if (*label && maddr_from_ip_wss(ip, bytes_str(name), &addr) == 0)
		add(to, &addr);
}

/* QUIC first, as it is dialled first. */
static void add_ip(struct addr_list *to, const struct listen_door *door, const struct maddr_ip *ip)
{
	enum maddr_reach reach = maddr_ip_reach(ip);
	struct maddr addr;

	/* A link-local address means nothing without the name of the interface, R-36. */
	if (reach == MADDR_REACH_NONE || reach == MADDR_REACH_LINK)
		return;
	if (door->has_quic) {
		maddr_from_ip_quic(ip, &addr);
		add(to, &addr);
	}
	if (door->has_tcp) {
		maddr_from_ip_tcp(ip, &addr);
		add(to, &addr);
	}
}

/* Returns how many there are. */
static size_t add_labels(const struct self *s, struct addr_list *to, const struct listen_door *door,
	const struct maddr_ip *interfaces, size_t interface_count, enum maddr_reach at_least)
{
	size_t before = to->count;

	for (size_t i = 0; i <= interface_count; i++) {
		struct maddr_ip ip = i < interface_count ? interfaces[i] : s->reached;

		ip.port = door->ip.port;
		if (ip.family == door->ip.family &&
			(i == interface_count || ip_is_any(&door->ip) || memcmp(ip.ip, door->ip.ip, 16) == 0) &&
			maddr_ip_reach(&ip) >= at_least && maddr_ip_reach(&ip) != MADDR_REACH_LINK)
			add_label(to, &ip, s->zone);
	}
	return to->count - before;
}

/* The same of what the operator announces, unless he says himself where browsers find us. */
static void add_announced_labels(const struct self *s, struct addr_list *to)
{
	struct maddr_ip ip;

	for (size_t i = 0; i < s->announce_count; i++)
		if (maddr_kind(&s->announce[i]) == MADDR_WSS)
			return;
	for (size_t i = 0; i < s->announce_count; i++)
		for (size_t k = 0; k < s->listen_count; k++)
			if (s->listening[k].has_wss && maddr_to_ip(&s->announce[i], &ip) == 0 &&
				ip.family == s->listening[k].ip.family) {
				ip.port = s->listening[k].ip.port;
				add_label(to, &ip, s->zone);
			}
}

static void expand(struct addr_list *to, const struct listen_door *door,
	const struct maddr_ip *interfaces, size_t interface_count)
{
	if (!ip_is_any(&door->ip)) {
		add_ip(to, door, &door->ip);
		return;
	}
	for (size_t i = 0; i < interface_count; i++) {
		struct maddr_ip ip = interfaces[i];

		if (ip.family != door->ip.family)
			continue;
		ip.port = door->ip.port;
		add_ip(to, door, &ip);
	}
}

/* Grows with every list, also over a restart and when the wall clock was set back meanwhile (as far
 * as this process remembers). */
static void next_seq(struct self *s)
{
	wall_t wall = loop_wall(s->opts.loop);
	uint64_t ns = (uint64_t)wall.sec * (uint64_t)NS_PER_SEC + (uint64_t)wall.nsec;

	s->seq = ns > s->seq + SEQ_VARIANTS ? ns : s->seq + SEQ_VARIANTS;
}

static void move_to_front(struct addr_list *list, const struct maddr_ip *ip)
{
	struct addr_list sorted = {.count = 0};
	struct maddr_ip at;

	for (size_t i = 0; i < list->count; i++)
		if (maddr_to_ip(&list->at[i], &at) == 0 && subnet_is_same_ip(&at, ip))
			add(&sorted, &list->at[i]);
	for (size_t i = 0; i < list->count; i++)
		add(&sorted, &list->at[i]);
	*list = sorted;
}

bool self_set_main_ip(struct self *s, const struct maddr_ip *ip)
{
	if (subnet_is_same_ip(&s->main_ip, ip))
		return false;
	s->main_ip = *ip;
	return self_refresh(s);
}

bool self_refresh(struct self *s)
{
	struct addr_list fresh = {.count = 0};
	struct maddr_ip interfaces[INTERFACE_IPS_MAX];
	uint8_t bits[INTERFACE_IPS_MAX];
	size_t interface_count = interface_networks(interfaces, bits, INTERFACE_IPS_MAX);
	bool same;

	for (size_t i = 0; i < interface_count; i++)
		s->subnets[i] = (struct subnet){interfaces[i], bits[i]};
	s->subnet_count = interface_count;
	for (size_t i = 0; i < s->announce_count; i++)
		add(&fresh, &s->announce[i]);
	if (*s->zone)
		add_announced_labels(s, &fresh);
	for (size_t i = 0; i < s->listen_count && !s->announce_count; i++) {
		if (s->listening[i].has_wss && *s->zone)
			(void)(add_labels(s, &fresh, &s->listening[i], interfaces, interface_count, MADDR_REACH_PUBLIC) ||
				add_labels(s, &fresh, &s->listening[i], interfaces, interface_count, MADDR_REACH_LOOPBACK));
		else if (s->listening[i].has_wss)
			add_names(&fresh, &s->listening[i], s->cert);
		else
			expand(&fresh, &s->listening[i], interfaces, interface_count);
	}
	for (size_t i = 0; i < s->found_count && !s->announce_count; i++)
		add(&fresh, &s->found[i]);
	for (size_t i = 0; i < s->relayed_count; i++)
		add(&fresh, &s->relayed[i]);
	if (!s->announce_count)
		move_to_front(&fresh, &s->main_ip);
	same = fresh.count == s->addr_count;
	for (size_t i = 0; same && i < fresh.count; i++)
		same = maddr_eq(&fresh.at[i], &s->addrs[i]);
	if (same)
		return false;
	memcpy(s->addrs, fresh.at, sizeof(s->addrs));
	s->addr_count = fresh.count;
	forget_records(s);
	next_seq(s);
	return true;
}

bool self_set_addrs(struct self *s, const struct listen_door *listening, size_t listen_count,
	const struct maddr *announce, size_t announce_count)
{
	s->listen_count = listen_count < LISTEN_DOORS_MAX ? listen_count : LISTEN_DOORS_MAX;
	for (size_t i = 0; i < s->listen_count; i++)
		s->listening[i] = listening[i];
	free(s->announce);
	s->announce = NULL;
	s->announce_count = announce_count < SELF_ADDRS_MAX ? announce_count : SELF_ADDRS_MAX;
	if (s->announce_count) {
		s->announce = xcalloc(s->announce_count, sizeof(*announce));
		memcpy(s->announce, announce, s->announce_count * sizeof(*announce));
	}
	for (size_t i = 0; i < s->announce_count; i++)
		(void)maddr_split_peer(&s->announce[i], NULL); /* ours; said apart */
	return self_refresh(s);
}

static bool has_beyond_loopback(const struct self *s)
{
	for (size_t i = 0; i < s->addr_count; i++)
		if (maddr_reach(&s->addrs[i]) > MADDR_REACH_LOOPBACK)
			return true;
	return false;
}

static bool may_tell(const struct self *s, const struct maddr *addr, const struct maddr *remote)
{
	enum maddr_reach reach = maddr_reach(addr);

	if (remote)
		return identify_may_tell(reach, maddr_reach(remote));
	return reach != MADDR_REACH_LINK && maddr_kind(addr) != MADDR_CIRCUIT &&
		(reach != MADDR_REACH_LOOPBACK || !has_beyond_loopback(s));
}

static bool is_over_ws(const struct self *s, const struct maddr *remote)
{
	enum maddr_kind kind = remote ? maddr_kind(remote) : MADDR_OTHER;

	return s->opts.takes_ws && (kind == MADDR_WS || kind == MADDR_WSS);
}

size_t self_addrs(const struct self *s, const struct maddr *remote, struct maddr *ret, size_t max)
{
	static const struct maddr ws = {.len = 2, .at = {0xdd, 0x03}};
	size_t count = 0;

	for (size_t i = 0; is_over_ws(s, remote) && i < s->addr_count && count < max; i++)
		if (may_tell(s, &s->addrs[i], remote) && maddr_kind(&s->addrs[i]) == MADDR_TCP) {
			ret[count] = s->addrs[i];
			if (maddr_append(&ret[count], &ws) == 0)
				count++;
		}
	for (size_t i = 0; i < s->addr_count && count < max; i++)
		if (may_tell(s, &s->addrs[i], remote))
			ret[count++] = s->addrs[i];
	return count;
}

static unsigned variant(const struct maddr *remote)
{
	if (!remote)
		return 1;
	switch (maddr_reach(remote)) {
	case MADDR_REACH_LOOPBACK:
		return 3;
	case MADDR_REACH_LINK:
	case MADDR_REACH_PRIVATE:
		return 2;
	case MADDR_REACH_PUBLIC:
	case MADDR_REACH_NONE:
		break;
	}
	return 0;
}

static int seal_record(const struct self *s, const struct maddr *remote, struct buf *out)
{
	struct peer_record rec = {.peer = s->peer};

	rec.addr_count = (uint8_t)self_addrs(s, remote, rec.addrs, PEER_RECORD_ADDRS_MAX);
	if (!rec.addr_count)
		return P2P_ERR_NOT_FOUND;
	rec.seq = s->seq + 2 * variant(remote) + is_over_ws(s, remote);
	return peer_record_seal(out, s->opts.identity, &rec);
}

/* Each connection is told, and a signature costs as much as everything else that it is told. */
int self_record(struct self *s, const struct maddr *remote, struct buf *out)
{
	struct buf *sealed = &s->records[2 * (remote ? 1 + maddr_reach(remote) : 0) + is_over_ws(s, remote)];
	int err = sealed->len ? 0 : seal_record(s, remote, sealed);

	return err ? err : buf_put(out, buf_bytes(sealed));
}

static bool is_public_ipv6_neighbour(const struct self *s, const struct maddr *remote)
{
	struct maddr_ip ip;

	if (maddr_to_ip(remote, &ip) || ip.family != 6 || maddr_ip_reach(&ip) != MADDR_REACH_PUBLIC)
		return false;
	for (size_t i = 0; i < s->subnet_count; i++)
		if (subnet_contains(&s->subnets[i], &ip))
			return true;
	return false;
}

int self_member_record(struct self *s, const struct maddr *remote, struct buf *out)
{
	static const struct maddr_ip any_private = {.family = 6, .ip = {0xfd}, .port = 1};
	struct maddr reader = *remote;

	if (!is_over_ws(s, remote) && is_public_ipv6_neighbour(s, remote))
		maddr_from_ip_tcp(&any_private, &reader);
	return self_record(s, &reader, out);
}
