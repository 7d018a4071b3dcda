/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/address/control.h"

#include <assert.h>
#include <errno.h>
#include <linux/netfilter.h>
#include <netinet/if_ether.h>
#include <netinet/ip.h>
#include <netpacket/packet.h>
#include <string.h>
#include <sys/random.h>

#include "cli/supervisor/resource/address/ruleset.h"

/* Reserved for experiments (RFC 3692). */
#define PROTOCOL_INET   253
#define PROTOCOL_NETDEV 254

/* The first timeout is more than a tick, because zero ticks would never expire. Each common term has a step just below
 * what a renewal leaves of it, and so needs no repetition. From 80 ms on, a step is at least two thirds of the next. */
static const int64_t steps_ms[] = {0, 18, 40, 80, 120, 170, 245, 320, 420, 620, 860, 1250, 1820, 2720, 3640,
	4570, 6500, 9300, 13900, 18540, 27800, 40000, 55600, 83000, 124000, 186000, 278200};
static_assert(sizeof(steps_ms) / sizeof(steps_ms[0]) == CONTROL_STEPS + 1, "each step needs a timeout");

struct payload {
	uint8_t ticket[8], address_size, padding[3], ipv6[16];
};

union packet {
	struct {
		struct ip header;
		struct payload payload;
	} ip;
	struct {
		struct ether_arp header;
		struct payload payload;
	} arp;
};

const struct control_layout *control_get_layout(uint16_t family)
{
	static const struct control_layout ip = {.command = offsetof(struct ip, ip_id),
		.ticket = offsetof(union packet, ip.payload.ticket),
		.address_size = offsetof(union packet, ip.payload.address_size),
		.ipv4 = offsetof(struct ip, ip_src),
		.ipv6 = offsetof(union packet, ip.payload.ipv6)};
	static const struct control_layout arp = {.command = offsetof(struct arphdr, ar_op),
		.ticket = offsetof(union packet, arp.payload.ticket),
		.address_size = offsetof(union packet, arp.payload.address_size),
		.ipv4 = offsetof(struct ether_arp, arp_spa)};

	return family == NFPROTO_ARP ? &arp : &ip;
}

uint8_t control_get_protocol(uint16_t family)
{
	return family == NFPROTO_NETDEV ? PROTOCOL_NETDEV : PROTOCOL_INET;
}

/* Timeouts */

int64_t control_step_ms(int step)
{
	assert(step >= 0 && step <= CONTROL_STEPS);
	return steps_ms[step];
}

int control_find_step(int64_t ms)
{
	int step = 0;

	while (step < CONTROL_STEPS && steps_ms[step + 1] <= ms)
		step++;
	return step;
}

int64_t control_find_repeat_ms(int64_t left_ms, int64_t term_ms)
{
	const int64_t timeout_ms = control_step_ms(control_find_step(left_ms));
	const int64_t lost_ms = left_ms - timeout_ms;
	const int64_t fits_in_ms = lost_ms - term_ms / 32; /* early, because the step no longer fits after `lost_ms` */
	const int64_t longest_ms = timeout_ms / 6;         /* most of the timeout must be left when a stall begins */

	/* The lease has been extended beyond a term. Its next renewal normally comes before this repetition. */
	if (left_ms > term_ms)
		return control_step_ms(control_find_step(term_ms)) * 4 / 9;
	if (lost_ms <= term_ms / 16)
		return -1;
	return fits_in_ms < longest_ms ? fits_in_ms : longest_ms;
}

/* Packets */

int control_init(struct control *c, int packets, struct mnl_socket *queries)
{
	*c = (struct control){.packets = packets, .queries = queries};
	return getrandom(&c->ticket, sizeof(c->ticket), 0) < 0 ? errno : 0;
}

void control_change_ticket(struct control *c)
{
	c->ticket++;
}

static uint16_t sum_header(const struct ip *header)
{
	uint16_t words[sizeof(*header) / 2];
	uint32_t sum = 0;

	memcpy(words, header, sizeof(words));
	for (size_t i = 0; i < sizeof(*header) / 2; i++)
		sum += words[i];
	while (sum >> 16)
		sum = (sum & 0xffff) + (sum >> 16);
	return (uint16_t)~sum;
}

/* Returns the size of the packet. */
static size_t build_packet(
	const struct control *c, uint16_t family, int command, const struct vip *ip, union packet *ret)
{
	struct payload payload = {.address_size = (uint8_t)ip->size};
	struct in_addr ipv4 = {0};

	memcpy(payload.ticket, &c->ticket, sizeof(payload.ticket));
	memcpy(ip->family == AF_INET ? (void *)&ipv4 : payload.ipv6, ip->bytes, ip->size);
	if (family == NFPROTO_ARP) {
		ret->arp.header = (struct ether_arp){.ea_hdr = {.ar_hrd = htons(ARPHRD_ETHER),
							     .ar_pro = htons(ETH_P_IP),
							     .ar_hln = ETH_ALEN,
							     .ar_pln = 4,
							     .ar_op = htons((uint16_t)command)}};
		memcpy(ret->arp.header.arp_spa, &ipv4, sizeof(ipv4));
		ret->arp.payload = payload;
		return sizeof(ret->arp);
	}
	ret->ip.header = (struct ip){.ip_v = 4,
		.ip_hl = sizeof(struct ip) / 4,
		.ip_len = htons(sizeof(ret->ip)),
		.ip_id = htons((uint16_t)command),
		.ip_ttl = 1,
		.ip_p = control_get_protocol(family),
		.ip_src = ipv4,
		.ip_dst = {htonl(INADDR_LOOPBACK)}}; /* so that it cannot be routed to another host */
	ret->ip.header.ip_sum = sum_header(&ret->ip.header);
	ret->ip.payload = payload;
	return sizeof(ret->ip);
}

static int send_packet(const struct control *c, uint16_t family, int command, const struct vip *ip)
{
	const struct sockaddr_ll to = {.sll_family = AF_PACKET,
		.sll_protocol = htons(family == NFPROTO_ARP ? ETH_P_ARP : ETH_P_IP),
		.sll_ifindex = CONTROL_INTERFACE,
		.sll_halen = ETH_ALEN};
	union packet packet;
	size_t size = build_packet(c, family, command, ip, &packet);

	return sendto(c->packets, &packet, size, 0, (const struct sockaddr *)&to, sizeof(to)) < 0 ? errno : 0;
}

int control_send_ticket(const struct control *c, uint16_t family)
{
	return send_packet(c, family, CONTROL_TICKET, &(struct vip){0});
}

int control_send(const struct control *c, uint16_t family, int command, const struct vip *ips, size_t count)
{
	int error = 0;

	assert(command > CONTROL_TICKET && command <= CONTROL_LAST && count <= CONTROL_BATCH_MAX);
	for (size_t i = 0; i < count && !error; i++)
		if (ruleset_covers(family, ips[i].size))
			error = send_packet(c, family, command, &ips[i]);
	return error;
}

/* Queries */

bool control_has_ticket(const struct control *c, const struct nft_table *t)
{
	const struct nft_keys keys = {&c->ticket, sizeof(c->ticket), 1};

	return nft_read_elements(c->queries, t, RULESET_TICKETS, keys, &(struct nft_timeouts){0}) == 0;
}

/* Fails with ENOENT unless the set has all of the addresses. */
static int read_addresses(const struct control *c, const struct nft_table *t, enum ruleset_set set,
	const struct vip *ips, size_t count, struct nft_timeouts *timeouts)
{
	static const unsigned sizes[] = {4, 16};
	int error = 0;

	assert(count <= CONTROL_BATCH_MAX);
	for (size_t k = 0; k < 2 && !error; k++) {
		uint8_t bytes[CONTROL_BATCH_MAX * 16];
		struct nft_keys keys = {.bytes = bytes, .size = sizes[k]};

		for (size_t i = 0; i < count; i++)
			if (ips[i].size == keys.size)
				memcpy(bytes + keys.size * keys.count++, ips[i].bytes, keys.size);
		if (keys.count > 0 && ruleset_covers(t->family, keys.size))
			error = nft_read_elements(c->queries, t, ruleset_name_set(set, keys.size), keys, timeouts);
	}
	return error;
}

static bool lacks_addresses(
	const struct control *c, const struct nft_table *t, enum ruleset_set set, const struct vip *ips, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		if (!ruleset_covers(t->family, ips[i].size))
			continue;
		if (read_addresses(c, t, set, &ips[i], 1, &(struct nft_timeouts){0}) != ENOENT)
			return false;
	}
	return true;
}

int control_read_timeouts(const struct control *c, const struct nft_table *t, const struct vip *ips, size_t count,
	struct nft_timeouts *ret)
{
	struct nft_timeouts timeouts = {0};
	int error = read_addresses(c, t, RULESET_HELD, ips, count, &timeouts);

	if (!error)
		*ret = timeouts;
	return error;
}

bool control_are_blocked(const struct control *c, const struct nft_table *t, const struct vip *ips, size_t count)
{
	return lacks_addresses(c, t, RULESET_HELD, ips, count) &&
	       read_addresses(c, t, RULESET_GUARDED, ips, count, &(struct nft_timeouts){0}) == 0;
}

bool control_are_released(const struct control *c, const struct nft_table *t, const struct vip *ips, size_t count)
{
	return lacks_addresses(c, t, RULESET_GUARDED, ips, count);
}
