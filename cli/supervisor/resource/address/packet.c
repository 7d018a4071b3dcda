/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/address/packet.h"

#include <linux/filter.h>
#include <netinet/icmp6.h>
#include <netinet/if_ether.h>
#include <netinet/ip6.h>
#include <netpacket/packet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "config/file.h"
#include "proto/base/mem.h"

#define BUFFER_SIZE    (1 << 19) /* for a packet per address at once; the kernel may grant less */
#define ND_OPT_NOTE    253       /* reserved for experiments by RFC 4727 */
#define ND_OPTION_UNIT 8
#define ND_HOP_LIMIT   255 /* no router has forwarded the packet */

struct arp_packet {
	struct ether_arp arp;
	uint8_t note[PACKET_NOTE_SIZE];
};

/* An advertisement has the layout of a solicitation. A packet may end before either option. */
struct nd_packet {
	struct ip6_hdr ip;
	struct nd_neighbor_advert message;
	struct nd_opt_hdr mac_option;
	uint8_t mac[ETH_ALEN];
	struct nd_opt_hdr note_option;
	uint8_t note[PACKET_NOTE_SIZE];
};

static struct sockaddr_ll describe_link(int family, unsigned index)
{
	return (struct sockaddr_ll){.sll_family = AF_PACKET,
		.sll_protocol = htons(family == AF_INET ? ETH_P_ARP : ETH_P_IPV6),
		.sll_ifindex = (int)index,
		.sll_halen = ETH_ALEN,
		.sll_addr = {0xff, 0xff, 0xff, 0xff, 0xff, 0xff}};
}

int packet_open(void)
{
	int fd = socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	if (fd >= 0) {
		(void)setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &(int){BUFFER_SIZE}, sizeof(int));
		(void)setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &(int){BUFFER_SIZE}, sizeof(int));
	}
	return fd;
}

/* ---- the filter ---- */

static void add_code(struct sock_fprog *p, uint16_t code, size_t value, uint8_t skip_if_true, uint8_t skip_if_false)
{
	p->filter[p->len++] = (struct sock_filter){code, skip_if_true, skip_if_false, (uint32_t)value};
}

static void require_byte(struct sock_fprog *p, size_t offset, uint8_t one, uint8_t other)
{
	add_code(p, BPF_LD | BPF_B | BPF_ABS, offset, 0, 0);
	add_code(p, BPF_JMP | BPF_JEQ | BPF_K, one, 2, 0);
	add_code(p, BPF_JMP | BPF_JEQ | BPF_K, other, 1, 0);
	add_code(p, BPF_RET | BPF_K, 0, 0, 0);
}

/* Compares the loaded word with the last four bytes of an address. */
static void accept_address(struct sock_fprog *p, const uint8_t *bytes, size_t size)
{
	uint32_t word;

	memcpy(&word, bytes + size - sizeof(word), sizeof(word));
	add_code(p, BPF_JMP | BPF_JEQ | BPF_K, ntohl(word), 0, 1);
	add_code(p, BPF_RET | BPF_K, sizeof(struct nd_packet), 0, 0);
}

static void compile_filter(struct sock_fprog *p, const struct packet_filter *f)
{
	const size_t type = offsetof(struct nd_packet, message), target = offsetof(struct nd_packet, mac_option) - 4;
	const bool is_arp = f->family == AF_INET;

	if (!is_arp) {
		require_byte(p, offsetof(struct ip6_hdr, ip6_nxt), IPPROTO_ICMPV6, IPPROTO_ICMPV6);
		require_byte(p, type, ND_NEIGHBOR_SOLICIT, ND_NEIGHBOR_ADVERT);
	}
	if (f->requested && f->requested->family == f->family) {
		add_code(p, BPF_LD | BPF_W | BPF_ABS, is_arp ? offsetof(struct ether_arp, arp_tpa) : target, 0, 0);
		accept_address(p, f->requested->bytes, f->requested->size);
	}
	if (!is_arp)
		require_byte(p, type, ND_NEIGHBOR_ADVERT, ND_NEIGHBOR_ADVERT);
	add_code(p, BPF_LD | BPF_W | BPF_ABS, is_arp ? offsetof(struct ether_arp, arp_spa) : target, 0, 0);
	for (size_t i = 0; i < f->count; i++)
		if (f->claimed[i]->family == f->family)
			accept_address(p, f->claimed[i]->bytes, f->claimed[i]->size);
	if (is_arp)
		require_byte(p, offsetof(struct arphdr, ar_op) + 1, ARPOP_REPLY, ARPOP_REPLY);
	add_code(p, BPF_LD | BPF_W | BPF_ABS, (uint32_t)(SKF_LL_OFF + 2 * ETH_ALEN - 4), 0, 0);
	for (size_t i = 0; i < f->senders.count; i++)
		accept_address(p, f->senders.at[i], ETH_ALEN);
	add_code(p, BPF_RET | BPF_K, 0, 0, 0);
}

bool packet_listen(int fd, unsigned index, const struct packet_filter *filter)
{
	const struct sockaddr_ll at = describe_link(filter->family, index);
	const size_t fixed_code = 20;
	struct sock_fprog p = {.filter = xcalloc(2 * (filter->count + MAC_SET_MAX) + fixed_code, sizeof(*p.filter))};
	bool is_attached;

	compile_filter(&p, filter);
	is_attached = setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &p, sizeof(p)) == 0;
	free(p.filter);
	return is_attached && bind(fd, (const struct sockaddr *)&at, sizeof(at)) == 0;
}

/* ---- sending ---- */

static bool send_arp(
	int fd, const struct link_state *link, const struct vip *source, const struct vip *target, const uint8_t *note)
{
	const struct sockaddr_ll to = describe_link(AF_INET, link->index);
	struct arp_packet p = {.arp.ea_hdr = {htons(ARPHRD_ETHER), htons(ETH_P_IP), ETH_ALEN, 4, htons(ARPOP_REQUEST)}};

	memcpy(p.arp.arp_sha, link->mac, ETH_ALEN);
	memcpy(p.arp.arp_tpa, target->bytes, 4);
	if (source)
		memcpy(p.arp.arp_spa, source->bytes, 4);
	if (note)
		memcpy(p.note, note, sizeof(p.note));
	return sendto(fd, &p, sizeof(p), 0, (const struct sockaddr *)&to, sizeof(to)) > 0;
}

/* To all nodes. */
static struct nd_packet begin_discovery(uint8_t type, const struct link_state *link, const struct vip *target)
{
	struct nd_packet p = {.ip.ip6_dst.s6_addr = {0xff, 0x02, [15] = 0x01},
		.message.nd_na_type = type,
		.mac_option = {type == ND_NEIGHBOR_SOLICIT ? ND_OPT_SOURCE_LINKADDR : ND_OPT_TARGET_LINKADDR, 1},
		.note_option = {ND_OPT_NOTE, (sizeof(p.note_option) + sizeof(p.note)) / ND_OPTION_UNIT}};

	memcpy(&p.message.nd_na_target, target->bytes, 16);
	memcpy(p.mac, link->mac, ETH_ALEN);
	return p;
}

/* Completes the IPv6 header and the checksum (RFC 8200, 8.1), and sends the first `size` bytes. */
static bool send_discovery(int fd, const struct link_state *link, struct nd_packet *p, size_t size)
{
	struct sockaddr_ll to = describe_link(AF_INET6, link->index);
	const uint8_t *bytes = (const uint8_t *)p;
	uint32_t sum = (uint32_t)(size - sizeof(p->ip)) + IPPROTO_ICMPV6;

	p->ip.ip6_flow = htonl(6U << 28);
	p->ip.ip6_plen = htons((uint16_t)(size - sizeof(p->ip)));
	p->ip.ip6_nxt = IPPROTO_ICMPV6;
	p->ip.ip6_hlim = ND_HOP_LIMIT;
	for (size_t i = offsetof(struct ip6_hdr, ip6_src); i < size; i += 2)
		sum += (uint32_t)(bytes[i] << 8 | bytes[i + 1]);
	while (sum >> 16)
		sum = (sum & 0xffff) + (sum >> 16);
	p->message.nd_na_cksum = htons((uint16_t)~sum);
	to.sll_addr[0] = to.sll_addr[1] = 0x33;
	memcpy(to.sll_addr + 2, p->ip.ip6_dst.s6_addr + 12, 4);
	return sendto(fd, p, size, 0, (const struct sockaddr *)&to, sizeof(to)) > 0;
}

bool packet_ask(
	int fd, const struct link_state *link, const struct vip *source, const struct vip *target, const uint8_t *note)
{
	struct nd_packet p = begin_discovery(ND_NEIGHBOR_SOLICIT, link, target);

	if (target->family == AF_INET)
		return send_arp(fd, link, source, target, note);
	if (source)
		memcpy(&p.ip.ip6_src, source->bytes, 16);
	if (source && note) {
		memcpy(p.note, note, sizeof(p.note));
		return send_discovery(fd, link, &p, sizeof(p));
	}
	memcpy(p.ip.ip6_dst.s6_addr + 11, (const uint8_t[]){0x01, 0xff}, 2); /* the solicited-node group */
	memcpy(p.ip.ip6_dst.s6_addr + 13, target->bytes + 13, 3);
	return send_discovery(
		fd, link, &p, source ? offsetof(struct nd_packet, note_option) : offsetof(struct nd_packet, mac_option));
}

static bool is_ipv6_router(const char *interface)
{
	char path[64 + IF_NAMESIZE], value[8];

	(void)snprintf(path, sizeof(path), "/proc/sys/net/ipv6/conf/%s/forwarding", interface);
	return file_read_start(path, value, sizeof(value))[0] > '0';
}

void packet_announce(int fd, const struct link_state *link, const char *interface, const struct vip *ip)
{
	struct nd_packet p = begin_discovery(ND_NEIGHBOR_ADVERT, link, ip);

	if (ip->family == AF_INET) {
		(void)send_arp(fd, link, ip, ip, NULL);
		return;
	}
	/* Without the router flag, hosts would drop a default route through this address. */
	p.message.nd_na_flags_reserved = ND_NA_FLAG_OVERRIDE | (is_ipv6_router(interface) ? ND_NA_FLAG_ROUTER : 0);
	memcpy(&p.ip.ip6_src, ip->bytes, 16);
	(void)send_discovery(fd, link, &p, offsetof(struct nd_packet, note_option));
}

/* ---- receiving ---- */

static enum packet_kind parse_arp(const struct arp_packet *p, struct packet *ret)
{
	bool is_request = p->arp.arp_op == htons(ARPOP_REQUEST);

	if (p->arp.arp_pro != htons(ETH_P_IP) || p->arp.arp_hln != ETH_ALEN)
		return PACKET_IGNORED;
	if (memcmp(p->arp.arp_spa, (const uint8_t[4]){0}, 4) != 0) {
		memcpy(ret->ip.bytes, p->arp.arp_spa, 4);
		return is_request ? PACKET_ANNOUNCEMENT : PACKET_REPLY;
	}
	memcpy(ret->ip.bytes, p->arp.arp_tpa, 4);
	memcpy(ret->note, p->note, sizeof(ret->note));
	return is_request ? PACKET_REQUEST : PACKET_IGNORED;
}

static enum packet_kind parse_discovery(const struct nd_packet *p, struct packet *ret)
{
	if (p->ip.ip6_hlim != ND_HOP_LIMIT || p->message.nd_na_code != 0)
		return PACKET_IGNORED;
	memcpy(ret->ip.bytes, &p->message.nd_na_target, 16);
	if (p->message.nd_na_type == ND_NEIGHBOR_ADVERT)
		return (p->message.nd_na_flags_reserved & ND_NA_FLAG_SOLICITED) ? PACKET_REPLY : PACKET_ANNOUNCEMENT;
	if (p->note_option.nd_opt_type == ND_OPT_NOTE)
		memcpy(ret->note, p->note, sizeof(ret->note));
	return PACKET_REQUEST;
}

bool packet_read(int fd, int family, struct packet *ret)
{
	/* What a short packet lacks stays zero. */
	union {
		struct nd_packet nd;
		struct arp_packet arp;
	} p = {0};
	struct sockaddr_ll from = {0};
	socklen_t size = sizeof(from);

	if (recvfrom(fd, &p, sizeof(p), 0, (struct sockaddr *)&from, &size) < 0)
		return false;
	*ret = (struct packet){.ip = {.family = family, .size = family == AF_INET ? 4 : 16}};
	memcpy(ret->sender, from.sll_addr, ETH_ALEN);
	ret->kind = family == AF_INET ? parse_arp(&p.arp, ret) : parse_discovery(&p.nd, ret);
	/* Frames of a VLAN that is not configured here arrive as if they were for another host. */
	if (from.sll_pkttype == PACKET_OTHERHOST)
		ret->kind = PACKET_IGNORED;
	if (ret->kind == PACKET_REPLY && from.sll_pkttype != PACKET_HOST)
		ret->kind = PACKET_ANNOUNCEMENT;
	return true;
}
