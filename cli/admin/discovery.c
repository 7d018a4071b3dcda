/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/admin/discovery.h"

#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "proto/base/mem.h"
#include "proto/libp2p/mdns.h"
#include "proto/multi/netif.h"

#define SOCKETS_MAX       32   /* one per interface and address family; the rest are skipped */
#define QUERY_INTERVAL_MS 1000 /* packets can be lost, and a node responds only once a second */

struct mdns_socket {
	int fd;
	unsigned interface;
	union {
		struct sockaddr sa;
		struct sockaddr_in in;
		struct sockaddr_in6 in6;
	} group;
	socklen_t len;
};

static bool set_option(int fd, int level, int option, const void *value, socklen_t len)
{
	return setsockopt(fd, level, option, value, len) == 0;
}

static const uint8_t *ip_bytes(const struct sockaddr *sa, size_t *ret_len)
{
	bool is_6 = sa->sa_family == AF_INET6;

	*ret_len = is_6 ? 16 : 4;
	return is_6 ? ((const struct sockaddr_in6 *)sa)->sin6_addr.s6_addr
		    : (const uint8_t *)&((const struct sockaddr_in *)sa)->sin_addr;
}

/* Returns true if the sender uses the mDNS port and is in one of this machine's subnets. Other packets are ignored even
 * if they arrived on the same link. */
static bool is_on_link(const struct ifaddrs *all, const struct sockaddr *from)
{
	size_t len;
	const uint8_t *ip = ip_bytes(from, &len);

	if (((const struct sockaddr_in *)from)->sin_port != htons(MDNS_PORT)) /* same offset in IPv4 and IPv6 */
		return false;
	for (const struct ifaddrs *i = all; i; i = i->ifa_next) {
		const uint8_t *own, *mask;
		size_t same = 0;

		if (!i->ifa_addr || !i->ifa_netmask || i->ifa_addr->sa_family != from->sa_family)
			continue;
		own = ip_bytes(i->ifa_addr, &len);
		mask = ip_bytes(i->ifa_netmask, &len);
		while (same < len && ((own[same] ^ ip[same]) & mask[same]) == 0)
			same++;
		if (same == len)
			return true;
	}
	return false;
}

/* The socket is bound to the multicast group, which routers do not forward, so it receives only from this segment. */
static bool open_socket(struct mdns_socket *d, int family)
{
	struct ip_mreqn m4 = {.imr_ifindex = (int)d->interface};
	struct ipv6_mreq m6 = {.ipv6mr_interface = d->interface};
	int on = 1, off = 0, hops = MDNS_HOPS, index = (int)d->interface;
	bool ok;

	d->fd = socket(family, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (d->fd < 0)
		return false;
	ok = set_option(d->fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) &&
	     set_option(d->fd, SOL_SOCKET, SO_REUSEPORT, &on, sizeof(on));
	if (family == AF_INET) {
		d->group.in = (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(MDNS_PORT)};
		(void)inet_pton(AF_INET, MDNS_GROUP_4, &d->group.in.sin_addr); /* a valid constant */
		d->len = sizeof(d->group.in);
		m4.imr_multiaddr = d->group.in.sin_addr;
		ok = ok && set_option(d->fd, IPPROTO_IP, IP_MULTICAST_ALL, &off, sizeof(off)) &&
		     set_option(d->fd, IPPROTO_IP, IP_MULTICAST_IF, &m4, sizeof(m4)) &&
		     set_option(d->fd, IPPROTO_IP, IP_MULTICAST_TTL, &hops, sizeof(hops)) &&
		     set_option(d->fd, IPPROTO_IP, IP_ADD_MEMBERSHIP, &m4, sizeof(m4));
	} else {
		d->group.in6 = (struct sockaddr_in6){.sin6_family = AF_INET6, .sin6_port = htons(MDNS_PORT), .sin6_scope_id = d->interface};
		(void)inet_pton(AF_INET6, MDNS_GROUP_6, &d->group.in6.sin6_addr);
		d->len = sizeof(d->group.in6);
		m6.ipv6mr_multiaddr = d->group.in6.sin6_addr;
		ok = ok && set_option(d->fd, IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof(on)) &&
		     set_option(d->fd, IPPROTO_IPV6, IPV6_MULTICAST_IF, &index, sizeof(index)) &&
		     set_option(d->fd, IPPROTO_IPV6, IPV6_MULTICAST_HOPS, &hops, sizeof(hops)) &&
		     set_option(d->fd, IPPROTO_IPV6, IPV6_JOIN_GROUP, &m6, sizeof(m6));
	}
	if (ok && bind(d->fd, &d->group.sa, d->len) == 0)
		return true;
	close(d->fd);
	return false;
}

static size_t open_sockets(const struct ifaddrs *all, struct mdns_socket sockets[SOCKETS_MAX])
{
	const unsigned wanted = IFF_UP | IFF_MULTICAST;
	size_t count = 0;

	for (const struct ifaddrs *i = all; i && count < SOCKETS_MAX; i = i->ifa_next) {
		int family = i->ifa_addr ? i->ifa_addr->sa_family : AF_UNSPEC;
		unsigned interface = if_nametoindex(i->ifa_name);
		size_t k = 0;

		if ((family != AF_INET && family != AF_INET6) || (i->ifa_flags & (wanted | IFF_LOOPBACK)) != wanted ||
			netif_is_host_local(i->ifa_name) || !interface)
			continue;
		while (k < count && (sockets[k].interface != interface || sockets[k].group.sa.sa_family != family))
			k++;
		sockets[count].interface = interface;
		if (k == count && open_socket(&sockets[count], family))
			count++;
	}
	return count;
}

static struct discovered_cluster *find_or_add_cluster(struct discovered_clusters *all, const struct cluster_note *note)
{
	for (size_t i = 0; i < all->count; i++)
		if (strcmp(all->at[i].note.cluster_id, note->cluster_id) == 0 &&
			memcmp(&all->at[i].note.system, &note->system, sizeof(note->system)) == 0)
			return &all->at[i];
	if (all->count == DISCOVERY_CLUSTERS_MAX) {
		all->is_truncated = true;
		return NULL;
	}
	all->at[all->count] = (struct discovered_cluster){.note = *note};
	return &all->at[all->count++];
}

static void add_address(struct discovered_cluster *c, const struct mdns_found *f)
{
	struct maddr full = f->addr;
	size_t of_node = 0;

	if (f->is_gone || maddr_append_peer(&full, &f->peer))
		return;
	for (size_t i = 0; i < c->count; i++) {
		struct maddr bare = c->at[i];
		struct peer_id peer;

		if (maddr_eq(&c->at[i], &full))
			return;
		of_node += maddr_split_peer(&bare, &peer) && peer_id_eq(&peer, &f->peer);
	}
	if (of_node < DISCOVERY_PER_NODE_MAX && c->count < DISCOVERY_ADDRESSES_MAX)
		c->at[c->count++] = full;
}

static void receive_response(
	const struct mdns_socket *d, const struct ifaddrs *own, struct discovered_clusters *all, struct mdns_packet *p)
{
	uint8_t datagram[MDNS_PACKET_MAX + 1];
	struct sockaddr_in6 from = {0}; /* large enough for both families */
	socklen_t len = sizeof(from);
	ssize_t n = recvfrom(d->fd, datagram, sizeof(datagram), 0, (struct sockaddr *)&from, &len);
	struct discovered_cluster *c;
	struct cluster_note note;

	if (n <= 0 || !is_on_link(own, (const struct sockaddr *)&from) ||
		mdns_parse(bytes_of(datagram, (size_t)n), NULL, p) || !p->found_count ||
		cluster_note_parse(p->note, &note))
		return;
	c = find_or_add_cluster(all, &note);
	for (size_t i = 0; c && i < p->found_count; i++)
		add_address(c, &p->found[i]);
}

static void send_queries(const struct mdns_socket *sockets, size_t count)
{
	struct buf packet = BUF_INIT;

	(void)mdns_encode_query(&packet);  /* the buffer is unlimited */
	for (size_t i = 0; i < count; i++) /* the next round repeats a lost query */
		(void)sendto(
			sockets[i].fd, packet.data, packet.len, MSG_NOSIGNAL, &sockets[i].group.sa, sockets[i].len);
	buf_deinit(&packet);
}

int discovery_query(struct discovered_clusters *ret)
{
	struct mdns_packet *p = xcalloc(1, sizeof(*p));
	struct pollfd polls[SOCKETS_MAX];
	struct mdns_socket sockets[SOCKETS_MAX];
	struct ifaddrs *own = NULL;
	int64_t now = cli_clock_ms(), end = now + DISCOVERY_WAIT_MS, query_at = now;
	size_t count;
	int err;

	errno = 0;
	count = getifaddrs(&own) == 0 ? open_sockets(own, sockets) : 0;
	err = count ? 0 : errno ? errno : ENETDOWN;
	*ret = (struct discovered_clusters){0};
	for (size_t i = 0; i < count; i++)
		polls[i] = (struct pollfd){.fd = sockets[i].fd, .events = POLLIN};
	for (; count && now < end; now = cli_clock_ms()) {
		if (now >= query_at) {
			send_queries(sockets, count);
			query_at = now + QUERY_INTERVAL_MS;
		}
		if (poll(polls, count, (int)((query_at < end ? query_at : end) - now)) <= 0)
			continue;
		for (size_t i = 0; i < count; i++)
			if (polls[i].revents)
				receive_response(&sockets[i], own, ret, p);
	}
	for (size_t i = 0; i < count; i++)
		close(sockets[i].fd);
	freeifaddrs(own);
	free(p);
	return err;
}
