/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/address/probe.h"

#include <assert.h>
#include <errno.h>
#include <linux/filter.h>
#include <netinet/icmp6.h>
#include <netinet/if_ether.h>
#include <netinet/ip6.h>
#include <netpacket/packet.h>
#include <string.h>
#include <unistd.h>

#define SKIPS_MAX       64  /* packets about other addresses in one call; the socket then stays readable */
#define ND_OPT_NOTE     253 /* reserved for experiments by RFC 4727 */
#define ND_OPTION_UNIT  8
#define ND_HOP_LIMIT    255 /* no router has forwarded the packet */
#define DISCARD_PORT    9
#define FILTER_CODE_MAX (4 * PROBE_TARGETS_MAX + 8)

struct arp_packet {
	struct ether_arp arp;
	uint8_t note[PROBE_NOTE_SIZE];
};

/* An advertisement begins like a solicitation. */
struct nd_packet {
	struct ip6_hdr ip;
	struct nd_neighbor_solicit message;
	struct nd_opt_hdr mac_option;
	uint8_t mac[ETH_ALEN];
	struct nd_opt_hdr note_option;
	uint8_t note[PROBE_NOTE_SIZE];
};

/* ---- the socket ---- */

struct filter {
	struct sock_filter code[FILTER_CODE_MAX];
	unsigned short count;
};

static void add_code(struct filter *f, uint16_t code, size_t value, uint8_t skip_if_true, uint8_t skip_if_false)
{
	f->code[f->count++] = (struct sock_filter){code, skip_if_true, skip_if_false, (uint32_t)value};
}

/* Compares only the last four bytes. probe_read() compares the rest. */
static void accept_targets(struct filter *f, size_t offset, const struct vip *targets, size_t count)
{
	add_code(f, BPF_LD | BPF_W | BPF_ABS, offset + targets->size - 4, 0, 0);
	for (const struct vip *ip = targets; ip < targets + count; ip++) {
		uint32_t word;

		memcpy(&word, ip->bytes + ip->size - 4, sizeof(word));
		add_code(f, BPF_JMP | BPF_JEQ | BPF_K, ntohl(word), 0, 1);
		add_code(f, BPF_RET | BPF_K, sizeof(struct nd_packet), 0, 0);
	}
}

bool probe_set_targets(int fd, const struct vip *targets, size_t count, unsigned index)
{
	const struct sockaddr_ll at = {.sll_family = AF_PACKET,
		.sll_ifindex = (int)index,
		.sll_protocol = htons(targets->family == AF_INET ? ETH_P_ARP : ETH_P_IPV6)};
	struct filter f = {0};
	struct sock_fprog program = {.filter = f.code};

	assert(count >= 1 && count <= PROBE_TARGETS_MAX);
	if (targets->family == AF_INET) {
		accept_targets(&f, offsetof(struct ether_arp, arp_spa), targets, count);
		accept_targets(&f, offsetof(struct ether_arp, arp_tpa), targets, count);
	} else {
		add_code(&f, BPF_LD | BPF_B | BPF_ABS, offsetof(struct ip6_hdr, ip6_nxt), 0, 0);
		add_code(&f, BPF_JMP | BPF_JEQ | BPF_K, IPPROTO_ICMPV6, 1, 0);
		add_code(&f, BPF_RET | BPF_K, 0, 0, 0);
		accept_targets(&f, offsetof(struct nd_packet, message.nd_ns_target), targets, count);
	}
	add_code(&f, BPF_RET | BPF_K, 0, 0, 0);
	program.len = f.count;
	return setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof(program)) == 0 &&
	       bind(fd, (const struct sockaddr *)&at, sizeof(at)) == 0;
}

int probe_open(const struct vip *targets, size_t count, unsigned index)
{
	int fd = socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), error;

	if (fd < 0 || probe_set_targets(fd, targets, count, index))
		return fd;
	error = errno;
	close(fd);
	errno = error;
	return -1;
}

/* ---- sending ---- */

/* Connecting a UDP socket sends nothing, and makes the kernel choose the source address. */
struct vip probe_find_source(struct mnl_socket *requests, const struct vip *target, unsigned index)
{
	union {
		struct sockaddr any;
		struct sockaddr_in v4;
		struct sockaddr_in6 v6;
	} at = {.v6 = {.sin6_family = (sa_family_t)target->family, .sin6_port = htons(DISCARD_PORT)}};
	void *bytes = target->family == AF_INET ? (void *)&at.v4.sin_addr : (void *)&at.v6.sin6_addr;
	struct vip source = {.family = target->family, .size = target->size, .prefix = 8 * target->size};
	struct address_survey survey = {0};
	socklen_t size = sizeof(at);
	int fd = socket(target->family, SOCK_DGRAM | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return (struct vip){0};
	memcpy(bytes, target->bytes, target->size);
	if (setsockopt(fd, SOL_SOCKET, SO_BINDTOIFINDEX, &index, sizeof(index)) == 0 &&
		connect(fd, &at.any, size) == 0 && getsockname(fd, &at.any, &size) == 0) {
		memcpy(source.bytes, bytes, source.size);
		(void)link_survey_addresses(requests, &source, index, &survey);
	}
	close(fd);
	return survey.own_index == index ? source : (struct vip){0};
}

static bool send_arp(
	int fd, const struct link_state *link, const struct vip *source, const struct vip *target, const uint8_t *note)
{
	struct sockaddr_ll to = {.sll_family = AF_PACKET,
		.sll_protocol = htons(ETH_P_ARP),
		.sll_ifindex = (int)link->index,
		.sll_halen = ETH_ALEN};
	struct arp_packet p = {.arp.ea_hdr = {htons(ARPHRD_ETHER), htons(ETH_P_IP), ETH_ALEN, 4, htons(ARPOP_REQUEST)}};

	memset(to.sll_addr, 0xff, ETH_ALEN);
	memcpy(p.arp.arp_sha, link->mac, ETH_ALEN);
	memcpy(p.arp.arp_tpa, target->bytes, 4);
	if (source)
		memcpy(p.arp.arp_spa, source->bytes, 4);
	if (note)
		memcpy(p.note, note, sizeof(p.note));
	return sendto(fd, &p, sizeof(p), 0, (const struct sockaddr *)&to, sizeof(to)) > 0;
}

/* RFC 8200, 8.1 */
static uint16_t compute_checksum(const struct nd_packet *p, size_t size)
{
	const uint8_t *bytes = (const uint8_t *)p;
	uint32_t sum = (uint32_t)(size - sizeof(p->ip)) + IPPROTO_ICMPV6;

	for (size_t i = offsetof(struct ip6_hdr, ip6_src); i < size; i += 2)
		sum += (uint32_t)(bytes[i] << 8 | bytes[i + 1]);
	while (sum >> 16)
		sum = (sum & 0xffff) + (sum >> 16);
	return htons((uint16_t)~sum);
}

static bool send_solicitation(
	int fd, const struct link_state *link, const struct vip *source, const struct vip *target, const uint8_t *note)
{
	const uint8_t *m = link->mac;
	struct sockaddr_ll to = {.sll_family = AF_PACKET,
		.sll_protocol = htons(ETH_P_IPV6),
		.sll_ifindex = (int)link->index,
		.sll_halen = ETH_ALEN,
		.sll_addr = {0x33, 0x33}};
	/* From the unspecified address this would be duplicate address detection, which can disable the target. So the
	 * default source is the link-local address that RFC 4291 derives from the MAC address. */
	struct nd_packet p = {
		.ip.ip6_src.s6_addr = {0xfe, 0x80, [8] = (uint8_t)(m[0] ^ 2), m[1], m[2], 0xff, 0xfe, m[3], m[4], m[5]},
		.ip.ip6_dst.s6_addr = {0xff, 0x02, [15] = 0x01}, /* all nodes */
		.message.nd_ns_type = ND_NEIGHBOR_SOLICIT,
		.mac_option = {ND_OPT_SOURCE_LINKADDR, 1},
		.note_option = {ND_OPT_NOTE, (sizeof(p.note_option) + sizeof(p.note)) / ND_OPTION_UNIT}};
	size_t size = note ? sizeof(p) : offsetof(struct nd_packet, note_option);

	if (source)
		memcpy(&p.ip.ip6_src, source->bytes, 16);
	if (note) {
		memcpy(p.note, note, sizeof(p.note));
	} else { /* the solicited-node group */
		memcpy(p.ip.ip6_dst.s6_addr + 11, (const uint8_t[]){0x01, 0xff}, 2);
		memcpy(p.ip.ip6_dst.s6_addr + 13, target->bytes + 13, 3);
	}
	memcpy(to.sll_addr + 2, p.ip.ip6_dst.s6_addr + 12, 4);
	memcpy(&p.message.nd_ns_target, target->bytes, 16);
	memcpy(p.mac, m, ETH_ALEN);
	p.ip.ip6_flow = htonl(6U << 28);
	p.ip.ip6_plen = htons((uint16_t)(size - sizeof(p.ip)));
	p.ip.ip6_nxt = IPPROTO_ICMPV6;
	p.ip.ip6_hlim = ND_HOP_LIMIT;
	p.message.nd_ns_cksum = compute_checksum(&p, size);
	return sendto(fd, &p, size, 0, (const struct sockaddr *)&to, sizeof(to)) > 0;
}

bool probe_send(
	int fd, const struct link_state *link, const struct vip *source, const struct vip *target, const uint8_t *note)
{
	if (source && source->size == 0)
		source = NULL;
	return (target->family == AF_INET ? send_arp : send_solicitation)(fd, link, source, target, note);
}

/* ---- receiving ---- */

static bool find_target(const void *bytes, const struct vip *targets, size_t count, size_t *ret)
{
	for (size_t i = 0; i < count; i++)
		if (memcmp(bytes, targets[i].bytes, targets[i].size) == 0) {
			*ret = i;
			return true;
		}
	return false;
}

static bool parse_arp(const struct arp_packet *p, const struct vip *targets, size_t count, struct probe_packet *ret)
{
	bool is_request = p->arp.arp_op == htons(ARPOP_REQUEST);

	if (p->arp.arp_pro != htons(ETH_P_IP) || p->arp.arp_hln != ETH_ALEN)
		return false;
	if (find_target(p->arp.arp_spa, targets, count, &ret->target)) {
		ret->kind = is_request ? PROBE_ANNOUNCEMENT : PROBE_REPLY;
		return true;
	}
	ret->kind = PROBE_REQUEST;
	memcpy(ret->note, p->note, sizeof(ret->note));
	return is_request && find_target(p->arp.arp_tpa, targets, count, &ret->target);
}

static bool parse_discovery(const struct nd_packet *p, const struct vip *targets, size_t count, struct probe_packet *ret)
{
	uint8_t type = p->message.nd_ns_type;

	if (p->ip.ip6_hlim != ND_HOP_LIMIT || (type != ND_NEIGHBOR_SOLICIT && type != ND_NEIGHBOR_ADVERT))
		return false;
	if (type == ND_NEIGHBOR_ADVERT)
		ret->kind = (p->message.nd_ns_reserved & ND_NA_FLAG_SOLICITED) ? PROBE_REPLY : PROBE_ANNOUNCEMENT;
	else
		ret->kind = PROBE_REQUEST;
	if (ret->kind == PROBE_REQUEST && p->note_option.nd_opt_type == ND_OPT_NOTE)
		memcpy(ret->note, p->note, sizeof(ret->note));
	return find_target(&p->message.nd_ns_target, targets, count, &ret->target);
}

bool probe_read(int fd, const struct vip *targets, size_t count, struct probe_packet *ret)
{
	for (int i = 0; i < SKIPS_MAX; i++) {
		/* The filter has read the addresses, and what a short packet lacks after them stays zero. */
		union {
			struct nd_packet nd;
			struct arp_packet arp;
		} p = {0};
		struct probe_packet parsed = {0};
		struct sockaddr_ll from = {0};
		socklen_t size = sizeof(from);

		if (recvfrom(fd, &p, sizeof(p), 0, (struct sockaddr *)&from, &size) < 0)
			break;
		/* Frames of a VLAN that is not configured here arrive as if they were for another host. */
		if (from.sll_pkttype == PACKET_OTHERHOST ||
			!(targets->family == AF_INET ? parse_arp(&p.arp, targets, count, &parsed)
						     : parse_discovery(&p.nd, targets, count, &parsed)))
			continue;
		if (parsed.kind == PROBE_REPLY && from.sll_pkttype != PACKET_HOST)
			parsed.kind = PROBE_ANNOUNCEMENT;
		memcpy(parsed.sender, from.sll_addr, ETH_ALEN);
		*ret = parsed;
		return true;
	}
	return false;
}
