/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/io/multicast.h"

#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <unistd.h>

#include "daemon/io/interfaces.h"
#include "daemon/io/loop_private.h"
#include "proto/base/mem.h"
#include "proto/multi/netif.h"

#define HOPS 255

struct multicast_socket {
	struct multicast_link link;
	struct sockaddr_storage group;
	socklen_t group_len;
	struct loop *loop;
	struct fd_watch *watch;
	int fd;
	multicast_fn *on_packet;
	void *arg;
	bool is_reading, is_closed; /* a socket that its callback closed is freed after the read loop */
};

static struct multicast_link *find_or_add_link(
	struct multicast_link *all, size_t *count, unsigned index, uint8_t family)
{
	for (size_t i = 0; i < *count; i++)
		if (all[i].index == index && all[i].family == family)
			return &all[i];
	if (!index || *count == MULTICAST_LINKS_MAX)
		return NULL;
	all[*count] = (struct multicast_link){.index = index, .family = family};
	return &all[(*count)++];
}

size_t multicast_list_links(struct multicast_link ret[MULTICAST_LINKS_MAX])
{
	struct ifaddrs *all = interface_read_lasting();
	size_t count = 0;

	if (!all)
		return 0;
	for (struct ifaddrs *i = all; i; i = i->ifa_next) {
		const unsigned wanted = IFF_UP | IFF_MULTICAST;
		struct multicast_link *link;
		struct maddr_ip ip;

		if (!i->ifa_addr || (i->ifa_flags & (wanted | IFF_LOOPBACK)) != wanted ||
			netif_is_host_local(i->ifa_name) || !ip_from_sockaddr(i->ifa_addr, &ip))
			continue;
		link = find_or_add_link(ret, &count, if_nametoindex(i->ifa_name), ip.family);
		if (!link || link->ip_count == MULTICAST_IPS_MAX)
			continue;
		ip.port = 0;
		link->ips[link->ip_count] = ip;
		link->bits[link->ip_count++] = ip_prefix_length(i->ifa_netmask);
	}
	freeifaddrs(all);
	return count;
}

static bool is_in_network(const struct maddr_ip *ip, const struct maddr_ip *net, unsigned bits)
{
	unsigned whole = bits / 8, rest = bits % 8;

	return memcmp(ip->ip, net->ip, whole) == 0 && (!rest || (ip->ip[whole] ^ net->ip[whole]) >> (8 - rest) == 0);
}

static bool is_on_link(const struct multicast_link *link, const struct maddr_ip *from)
{
	if (from->family != link->family)
		return false;
	for (size_t i = 0; i < link->ip_count; i++)
		if (is_in_network(from, &link->ips[i], link->bits[i]))
			return true;
	return maddr_ip_reach(from) == MADDR_REACH_LINK;
}

static bool set_option(int fd, int level, int option, const void *value, socklen_t len)
{
	return setsockopt(fd, level, option, value, len) == 0;
}

static bool set_int_option(int fd, int level, int option, int value)
{
	return set_option(fd, level, option, &value, sizeof(value));
}

static bool join_4(int fd, const struct multicast_link *link, const struct sockaddr_in *group)
{
	struct ip_mreqn m = {.imr_multiaddr = group->sin_addr, .imr_ifindex = (int)link->index};

	return set_int_option(fd, IPPROTO_IP, IP_MULTICAST_ALL, 0) &&
	       set_option(fd, IPPROTO_IP, IP_MULTICAST_IF, &m, sizeof(m)) &&
	       set_int_option(fd, IPPROTO_IP, IP_MULTICAST_TTL, HOPS) &&
	       set_option(fd, IPPROTO_IP, IP_ADD_MEMBERSHIP, &m, sizeof(m));
}

static bool join_6(int fd, const struct multicast_link *link, const struct sockaddr_in6 *group)
{
	struct ipv6_mreq m = {.ipv6mr_multiaddr = group->sin6_addr, .ipv6mr_interface = link->index};

	return set_int_option(fd, IPPROTO_IPV6, IPV6_V6ONLY, 1) &&
	       set_int_option(fd, IPPROTO_IPV6, IPV6_MULTICAST_IF, (int)link->index) &&
	       set_int_option(fd, IPPROTO_IPV6, IPV6_MULTICAST_HOPS, HOPS) &&
	       set_option(fd, IPPROTO_IPV6, IPV6_JOIN_GROUP, &m, sizeof(m));
}

/* Binds to the group address, so that unicast packets go to the other programs that share the port. */
static bool open_socket(struct multicast_socket *s)
{
	struct sockaddr *group = (struct sockaddr *)&s->group;

	return set_int_option(s->fd, SOL_SOCKET, SO_REUSEADDR, 1) &&
	       set_int_option(s->fd, SOL_SOCKET, SO_REUSEPORT, 1) &&
	       (s->link.family == 4 ? join_4(s->fd, &s->link, (struct sockaddr_in *)group)
				    : join_6(s->fd, &s->link, (struct sockaddr_in6 *)group)) &&
	       bind(s->fd, group, s->group_len) == 0;
}

static void on_readable(void *arg)
{
	struct multicast_socket *s = arg;
	uint8_t *buffer = loop_read_buffer(s->loop);

	s->is_reading = true;
	for (unsigned i = 0; i < MULTICAST_PER_TURN && !s->is_closed; i++) {
		struct sockaddr_storage sa;
		socklen_t len = sizeof(sa);
		struct maddr_ip from;
		ssize_t n = recvfrom(s->fd, buffer, LOOP_READ_BYTES, 0, (struct sockaddr *)&sa, &len);

		if (n < 0)
			break;
		if (ip_from_sockaddr((struct sockaddr *)&sa, &from) && is_on_link(&s->link, &from))
			s->on_packet(s->arg, bytes_of(buffer, (size_t)n));
	}
	s->is_reading = false;
	if (s->is_closed)
		free(s);
}

int multicast_open(struct loop *l, const struct multicast_link *link, const struct maddr_ip *group,
	multicast_fn *on_packet, void *arg, struct multicast_socket **ret)
{
	struct multicast_socket *s = xcalloc(1, sizeof(*s));
	int err = 0;

	*s = (struct multicast_socket){.link = *link, .loop = l, .on_packet = on_packet, .arg = arg};
	s->group_len = ip_to_sockaddr(group, &s->group);
	if (link->family == 6)
		((struct sockaddr_in6 *)&s->group)->sin6_scope_id = link->index;
	s->fd = socket(link->family == 4 ? AF_INET : AF_INET6, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (s->fd < 0 || !open_socket(s))
		err = io_error(-errno);
	if (!err)
		err = fd_watch_open(l, s->fd, on_readable, s, &s->watch);
	if (err) {
		if (s->fd >= 0)
			close(s->fd);
		free(s);
		return err;
	}
	*ret = s;
	return 0;
}

void multicast_send(struct multicast_socket *s, struct bytes packet)
{
	(void)sendto(s->fd, packet.at, packet.len, MSG_NOSIGNAL, (struct sockaddr *)&s->group, s->group_len);
}

void multicast_close(struct multicast_socket *s)
{
	if (!s)
		return;
	fd_watch_close(s->watch);
	close(s->fd);
	s->is_closed = true;
	if (!s->is_reading)
		free(s);
}
