/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/address/neighbor.h"

#include <errno.h>
#include <linux/filter.h>
#include <netinet/icmp6.h>
#include <netinet/if_ether.h>
#include <netinet/ip6.h>
#include <netpacket/packet.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "proto/base/mem.h"

#define BUFFER_SIZE (1 << 19) /* for a packet per address at once; the kernel may grant less */

/* A solicitation has the same layout as an advertisement, and is sent without the option. */
struct discovery_packet {
	struct ip6_hdr ip;
	struct nd_neighbor_advert message;
	struct nd_opt_hdr option;
	uint8_t mac[ETH_ALEN];
};

int neighbor_open(void)
{
	int fd = socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	if (fd >= 0) {
		(void)setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &(int){BUFFER_SIZE}, sizeof(int));
		(void)setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &(int){BUFFER_SIZE}, sizeof(int));
	}
	return fd;
}

static size_t find_claim_offset(int family)
{
	return family == AF_INET ? offsetof(struct ether_arp, arp_spa)
				 : offsetof(struct discovery_packet, message.nd_na_target);
}

static void add_code(struct sock_fprog *p, uint16_t code, size_t value, uint8_t skip_if_true, uint8_t skip_if_false)
{
	p->filter[p->len++] = (struct sock_filter){code, skip_if_true, skip_if_false, (uint32_t)value};
}

static void require_byte(struct sock_fprog *p, size_t offset, uint8_t value)
{
	add_code(p, BPF_LD | BPF_B | BPF_ABS, offset, 0, 0);
	add_code(p, BPF_JMP | BPF_JEQ | BPF_K, value, 1, 0);
	add_code(p, BPF_RET | BPF_K, 0, 0, 0);
}

/* The filter compares the last four bytes of the address, so a packet that passes contains all of it. */
int neighbor_open_listener(int family, const struct vip *ips, size_t count)
{
	const struct sockaddr_ll at = {
		.sll_family = AF_PACKET, .sll_protocol = htons(family == AF_INET ? ETH_P_ARP : ETH_P_IPV6)};
	const size_t last_word = family == AF_INET ? 0 : 12;
	struct sock_fprog program = {.filter = xcalloc(2 * count + 8, sizeof(struct sock_filter))};
	int fd, error;

	if (family == AF_INET6) {
		require_byte(&program, offsetof(struct ip6_hdr, ip6_nxt), IPPROTO_ICMPV6);
		require_byte(&program, offsetof(struct discovery_packet, message), ND_NEIGHBOR_ADVERT);
	}
	add_code(&program, BPF_LD | BPF_W | BPF_ABS, find_claim_offset(family) + last_word, 0, 0);
	for (const struct vip *ip = ips; ip < ips + count; ip++) {
		uint32_t word;

		if (ip->family != family)
			continue;
		memcpy(&word, ip->bytes + last_word, sizeof(word));
		add_code(&program, BPF_JMP | BPF_JEQ | BPF_K, ntohl(word), 0, 1);
		add_code(&program, BPF_RET | BPF_K, sizeof(struct discovery_packet), 0, 0);
	}
	add_code(&program, BPF_RET | BPF_K, 0, 0, 0);
	fd = neighbor_open();
	if (fd >= 0 && (setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof(program)) != 0 ||
			       bind(fd, (const struct sockaddr *)&at, sizeof(at)) != 0)) {
		error = errno;
		close(fd);
		errno = error;
		fd = -1;
	}
	free(program.filter);
	return fd;
}

bool neighbor_read_claim(int fd, int family, struct neighbor_claim *ret)
{
	uint8_t packet[sizeof(struct discovery_packet)] = {0};
	struct sockaddr_ll from = {0};
	socklen_t size = sizeof(from);

	if (recvfrom(fd, packet, sizeof(packet), 0, (struct sockaddr *)&from, &size) < 0)
		return false;
	*ret = (struct neighbor_claim){.ip = {.family = family, .size = family == AF_INET ? 4 : 16}};
	memcpy(ret->ip.bytes, packet + find_claim_offset(family), ret->ip.size);
	memcpy(ret->mac, from.sll_addr, ETH_ALEN);
	/* Frames of a VLAN that is not configured here arrive as if they were for another host. */
	if (from.sll_pkttype != PACKET_OTHERHOST)
		ret->index = (unsigned)from.sll_ifindex;
	return true;
}

static bool send_arp_request(int fd, const struct vip *ip, const struct link_state *link, bool claims)
{
	struct sockaddr_ll to = {.sll_family = AF_PACKET, .sll_protocol = htons(ETH_P_ARP),
		.sll_ifindex = (int)link->index, .sll_halen = ETH_ALEN};
	struct ether_arp p = {.ea_hdr = {.ar_hrd = htons(ARPHRD_ETHER), .ar_pro = htons(ETH_P_IP), .ar_hln = ETH_ALEN,
				      .ar_pln = 4, .ar_op = htons(ARPOP_REQUEST)}};

	memset(to.sll_addr, 0xff, ETH_ALEN);
	memcpy(p.arp_sha, link->mac, ETH_ALEN);
	memcpy(p.arp_tpa, ip->bytes, 4);
	if (claims)
		memcpy(p.arp_spa, ip->bytes, 4);
	return sendto(fd, &p, sizeof(p), 0, (const struct sockaddr *)&to, sizeof(to)) > 0;
}

/* Completes the IPv6 header and the checksum (RFC 8200, 8.1), and sends the first `size` bytes to a multicast group. */
static bool send_discovery(int fd, const struct link_state *link, struct discovery_packet *p, size_t size)
{
	struct sockaddr_ll to = {.sll_family = AF_PACKET, .sll_protocol = htons(ETH_P_IPV6),
		.sll_ifindex = (int)link->index, .sll_halen = ETH_ALEN, .sll_addr = {0x33, 0x33}};
	const uint8_t *bytes = (const uint8_t *)p;
	uint16_t payload_size = (uint16_t)(size - sizeof(p->ip));
	uint32_t sum = payload_size + IPPROTO_ICMPV6;

	p->ip.ip6_flow = htonl(6U << 28);
	p->ip.ip6_plen = htons(payload_size);
	p->ip.ip6_nxt = IPPROTO_ICMPV6;
	p->ip.ip6_hlim = 255;
	for (size_t i = offsetof(struct ip6_hdr, ip6_src); i < size; i += 2)
		sum += (uint32_t)(bytes[i] << 8 | bytes[i + 1]);
	while (sum >> 16)
		sum = (sum & 0xffff) + (sum >> 16);
	p->message.nd_na_cksum = htons((uint16_t)~sum);
	memcpy(to.sll_addr + 2, p->ip.ip6_dst.s6_addr + 12, 4);
	return sendto(fd, p, size, 0, (const struct sockaddr *)&to, sizeof(to)) > 0;
}

bool neighbor_probe(int fd, const struct vip *ip, const struct link_state *link)
{
	struct discovery_packet p = {.ip.ip6_dst.s6_addr = {0xff, 0x02, [11] = 0x01, 0xff}, /* solicited-node group */
		.message.nd_na_type = ND_NEIGHBOR_SOLICIT};

	if (ip->family == AF_INET)
		return send_arp_request(fd, ip, link, false);
	memcpy(p.ip.ip6_dst.s6_addr + 13, ip->bytes + 13, 3);
	memcpy(&p.message.nd_na_target, ip->bytes, 16);
	return send_discovery(fd, link, &p, offsetof(struct discovery_packet, option));
}

static bool is_ipv6_router(const char *interface)
{
	char path[64 + IF_NAMESIZE];
	FILE *file;
	bool forwards;

	snprintf(path, sizeof(path), "/proc/sys/net/ipv6/conf/%s/forwarding", interface);
	file = fopen(path, "re");
	if (!file)
		return false;
	forwards = fgetc(file) > '0';
	fclose(file);
	return forwards;
}

void neighbor_announce(int fd, const struct vip *ip, const struct link_state *link, const char *interface)
{
	struct discovery_packet p = {.ip.ip6_dst.s6_addr = {0xff, 0x02, [15] = 0x01}, /* all nodes */
		.message.nd_na_type = ND_NEIGHBOR_ADVERT,
		.option = {.nd_opt_type = ND_OPT_TARGET_LINKADDR, .nd_opt_len = 1}};

	if (ip->family == AF_INET) {
		(void)send_arp_request(fd, ip, link, true);
		return;
	}
	/* Without the router flag, hosts would drop a default route through this address. */
	p.message.nd_na_flags_reserved = ND_NA_FLAG_OVERRIDE | (is_ipv6_router(interface) ? ND_NA_FLAG_ROUTER : 0);
	memcpy(&p.ip.ip6_src, ip->bytes, 16);
	memcpy(&p.message.nd_na_target, ip->bytes, 16);
	memcpy(p.mac, link->mac, ETH_ALEN);
	(void)send_discovery(fd, link, &p, sizeof(p));
}
