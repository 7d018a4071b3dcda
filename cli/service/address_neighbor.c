/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/address_neighbor.h"

#include <errno.h>
#include <linux/filter.h>
#include <netinet/icmp6.h>
#include <netinet/if_ether.h>
#include <netinet/ip6.h>
#include <netpacket/packet.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define CLAIMS_MAX 256 /* read per call */

/* A solicitation has the same layout as an advertisement, and is sent without the option. */
struct discovery_packet {
	struct ip6_hdr ip;
	struct nd_neighbor_advert message;
	struct nd_opt_hdr option;
	uint8_t mac[ETH_ALEN];
};

int neighbor_open(void)
{
	return socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
}

struct filter {
	struct sock_filter code[19]; /* six comparisons and the verdict */
	unsigned short count;
};

static void require_value(struct filter *f, uint16_t width, size_t offset, uint32_t value)
{
	f->code[f->count++] = (struct sock_filter)BPF_STMT(BPF_LD | width | BPF_ABS, (uint32_t)offset);
	f->code[f->count++] = (struct sock_filter)BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, value, 1, 0);
	f->code[f->count++] = (struct sock_filter)BPF_STMT(BPF_RET | BPF_K, 0);
}

/* The kernel selects the packets, and only their sender is used, so nothing from the network is parsed here. */
int neighbor_open_listener(const struct vip *ip, unsigned index)
{
	const struct sockaddr_ll at = {.sll_family = AF_PACKET, .sll_ifindex = (int)index,
		.sll_protocol = htons(ip->family == AF_INET ? ETH_P_ARP : ETH_P_IPV6)};
	size_t offset = offsetof(struct ether_arp, arp_spa);
	struct filter f = {0};
	struct sock_fprog program = {.filter = f.code};
	int fd = neighbor_open(), error;

	if (fd < 0)
		return -1;
	if (ip->family == AF_INET6) {
		require_value(&f, BPF_B, offsetof(struct ip6_hdr, ip6_nxt), IPPROTO_ICMPV6);
		require_value(&f, BPF_B, offsetof(struct discovery_packet, message), ND_NEIGHBOR_ADVERT);
		offset = offsetof(struct discovery_packet, message.nd_na_target);
	}
	for (unsigned i = 0; i < ip->size; i += 4) {
		uint32_t word;

		memcpy(&word, ip->bytes + i, sizeof(word));
		require_value(&f, BPF_W, offset + i, ntohl(word));
	}
	f.code[f.count++] = (struct sock_filter)BPF_STMT(BPF_RET | BPF_K, 1);
	program.len = f.count;
	if (setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof(program)) == 0 &&
		bind(fd, (const struct sockaddr *)&at, sizeof(at)) == 0)
		return fd;
	error = errno;
	close(fd);
	errno = error;
	return -1;
}

bool neighbor_read_claim(int fd, uint8_t ret_mac[ETH_ALEN])
{
	bool found = false;

	for (int i = 0; i < CLAIMS_MAX; i++) {
		struct sockaddr_ll from = {0};
		socklen_t size = sizeof(from);
		char byte;

		if (recvfrom(fd, &byte, 1, 0, (struct sockaddr *)&from, &size) < 0)
			break;
		/* Frames of a VLAN that is not configured here arrive as if they were for another host. */
		if (from.sll_pkttype == PACKET_OTHERHOST)
			continue;
		memcpy(ret_mac, from.sll_addr, ETH_ALEN);
		found = true;
	}
	return found;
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
