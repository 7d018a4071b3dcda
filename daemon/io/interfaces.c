/* SPDX-License-Identifier: Apache-2.0 */
/* interfaces.c: getifaddrs(), which asks the kernel and waits for nobody. */
#include "daemon/io/interfaces.h"

#include <errno.h>
#include <ifaddrs.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <unistd.h>

#include "daemon/io/loop_private.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/multi/netif.h"

/* It grows with the kernel's list, because an address that is left out would be advertised. */
struct expiring_ips {
	struct maddr_ip *at;
	size_t count, capacity;
};

static void append_ip(struct expiring_ips *list, const struct maddr_ip *ip)
{
	if (list->count == list->capacity) {
		list->capacity = 2 * list->capacity + INTERFACE_IPS_MAX;
		list->at = xrealloc(list->at, list->capacity * sizeof(*ip));
	}
	list->at[list->count++] = *ip;
}

static int compare_ips(const void *left, const void *right)
{
	const struct maddr_ip *a = left, *b = right;

	return a->family != b->family ? a->family - b->family : memcmp(a->ip, b->ip, sizeof(a->ip));
}

uint8_t ip_prefix_length(const struct sockaddr *mask)
{
	struct maddr_ip ip;
	uint8_t bits = 0;

	if (!mask || !ip_from_sockaddr(mask, &ip))
		return 128; /* nobody but itself */
	for (size_t i = 0; i < sizeof(ip.ip); i++)
		bits += (uint8_t)__builtin_popcount(ip.ip[i]);
	return bits;
}

/* Whether an entry of the kernel's address list is deprecated and has a limited lifetime; `ret` is its address. */
static bool parse_expiring(const struct nlmsghdr *h, struct maddr_ip *ret)
{
	const struct ifaddrmsg *a = NLMSG_DATA(h);
	size_t size = a->ifa_family == AF_INET ? 4 : 16;
	int left = (int)IFA_PAYLOAD(h);
	bool found = false;

	if (!(a->ifa_flags & IFA_F_DEPRECATED) || (a->ifa_flags & IFA_F_PERMANENT))
		return false;
	*ret = (struct maddr_ip){.family = a->ifa_family == AF_INET ? 4 : 6};
	/* On a point-to-point link IFA_ADDRESS is the other end, and IFA_LOCAL is ours. */
	for (const struct rtattr *t = IFA_RTA(a); RTA_OK(t, left); t = RTA_NEXT(t, left))
		if ((t->rta_type == IFA_LOCAL || (t->rta_type == IFA_ADDRESS && !found)) && RTA_PAYLOAD(t) == size) {
			memcpy(ret->ip, RTA_DATA(t), size);
			found = true;
		}
	return found;
}

/* Appends the addresses that are about to leave this machine: virtual IPs, and IPv6 addresses of an old prefix.
 * getifaddrs() does not report these flags. The kernel produces each part of the reply within recv(). */
static void list_expiring(struct expiring_ips *list)
{
	const struct {
		struct nlmsghdr header;
		struct ifaddrmsg body;
	} request = {.header = {.nlmsg_len = sizeof(request), .nlmsg_type = RTM_GETADDR,
			     .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP}};
	int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_ROUTE);
	struct nlmsghdr reply[8192 / sizeof(struct nlmsghdr)];
	struct maddr_ip ip;
	ssize_t left;

	if (fd < 0)
		return;
	(void)send(fd, &request, sizeof(request), 0); /* if it fails, there is nothing to receive */
	while ((left = recv(fd, reply, sizeof(reply), 0)) > 0)
		for (const struct nlmsghdr *h = reply; NLMSG_OK(h, left); h = NLMSG_NEXT(h, left))
			if (h->nlmsg_type == RTM_NEWADDR && parse_expiring(h, &ip))
				append_ip(list, &ip);
	close(fd);
}

/* The flags are read before and after the list, because a failover may add or remove an address in between. */
struct ifaddrs *interface_read_lasting(void)
{
	struct expiring_ips expiring = {0};
	struct ifaddrs *all;

	list_expiring(&expiring);
	if (getifaddrs(&all) != 0)
		all = NULL;
	list_expiring(&expiring);
	if (!expiring.at)
		return all;
	qsort(expiring.at, expiring.count, sizeof(*expiring.at), compare_ips);
	for (struct ifaddrs *i = all; i; i = i->ifa_next) {
		struct maddr_ip ip;

		if (!i->ifa_addr || !ip_from_sockaddr(i->ifa_addr, &ip))
			continue;
		if (bsearch(&ip, expiring.at, expiring.count, sizeof(ip), compare_ips))
			i->ifa_addr = NULL;
	}
	free(expiring.at);
	return all;
}

static bool is_listed(const struct interface_address *list, size_t count, const struct maddr_ip *ip)
{
	for (size_t i = 0; i < count; i++)
		if (subnet_is_same_ip(&list[i].address.ip, ip))
			return true;
	return false;
}

size_t interface_list_addresses(struct interface_address *ret, size_t max)
{
	struct ifaddrs *all = interface_read_lasting();
	size_t count = 0;

	if (!all)
		return 0;
	for (int inner = 0; inner < 2; inner++)
		for (struct ifaddrs *i = all; i && count < max; i = i->ifa_next) {
			struct maddr_ip ip;

			if (!i->ifa_addr || !(i->ifa_flags & IFF_UP) || netif_is_host_local(i->ifa_name) != inner ||
				!ip_from_sockaddr(i->ifa_addr, &ip))
				continue;
			ip.port = 0;
			if (is_listed(ret, count, &ip))
				continue;
			(void)text_copy(ret[count].name, sizeof(ret[count].name),
				bytes_of(i->ifa_name, strcspn(i->ifa_name, ":")));
			ret[count++].address = (struct subnet){ip, ip_prefix_length(i->ifa_netmask)};
		}
	freeifaddrs(all);
	return count;
}

size_t interface_networks(struct maddr_ip *ret, uint8_t *ret_bits, size_t max)
{
	struct interface_address all[INTERFACE_IPS_MAX];
	size_t count = interface_list_addresses(all, max < INTERFACE_IPS_MAX ? max : INTERFACE_IPS_MAX);

	for (size_t i = 0; i < count; i++) {
		ret[i] = all[i].address.ip;
		ret_bits[i] = all[i].address.bits;
	}
	return count;
}

size_t interface_ips(struct maddr_ip *ret, size_t max)
{
	uint8_t bits[INTERFACE_IPS_MAX];

	return interface_networks(ret, bits, max < INTERFACE_IPS_MAX ? max : INTERFACE_IPS_MAX);
}

/* The kernel is asked: it also takes addresses that no interface lists, as 127.0.0.2. */
bool interface_has(const struct maddr_ip *ip)
{
	struct maddr_ip at = *ip;
	struct sockaddr_storage sa;
	socklen_t len;
	int fd = socket(ip->family == 4 ? AF_INET : AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	bool is_here;

	at.port = 0;
	len = ip_to_sockaddr(&at, &sa);
	is_here = fd < 0 || bind(fd, (struct sockaddr *)&sa, len) == 0 || errno != EADDRNOTAVAIL;
	if (fd >= 0)
		close(fd);
	return is_here;
}
