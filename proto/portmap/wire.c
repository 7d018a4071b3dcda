/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/portmap/wire.h"

#include "proto/base/err.h"

#define PCP_VERSION 2
#define PCP_MAP     1
#define PCP_BYTES   60
#define IS_ANSWER   0x80
#define TCP         6
#define UDP         17

const char *portmap_protocol_name(enum portmap_protocol p)
{
	return p == PORTMAP_PCP ? "PCP" : p == PORTMAP_NAT_PMP ? "NAT-PMP" : "UPnP";
}

/* ---- writing; appending to a buffer without a size limit cannot fail ---- */

static void put_zeros(struct buf *out, size_t len)
{
	while (len--)
		(void)buf_put_u8(out, 0);
}

/* PCP encodes IPv4 addresses as IPv4-mapped IPv6 addresses. */
static void put_ip(struct buf *out, const struct maddr_ip *ip)
{
	if (ip->family == 6) {
		(void)buf_put(out, bytes_of(ip->ip, 16));
		return;
	}
	put_zeros(out, 10);
	(void)buf_put_u16be(out, 0xffff);
	(void)buf_put(out, bytes_of(ip->ip, 4));
}

static void put_pcp(struct buf *out, const struct portmap_request *r)
{
	const struct maddr_ip any = {.family = r->client.family};

	(void)buf_put_u8(out, PCP_VERSION);
	(void)buf_put_u8(out, PCP_MAP);
	put_zeros(out, 2);
	(void)buf_put_u32be(out, r->seconds);
	put_ip(out, &r->client);
	(void)buf_put(out, bytes_of(r->nonce, sizeof(r->nonce)));
	(void)buf_put_u8(out, r->is_udp ? UDP : TCP);
	put_zeros(out, 3);
	(void)buf_put_u16be(out, r->inside);
	(void)buf_put_u16be(out, r->outside);
	put_ip(out, &any);
}

void portmap_put(struct buf *out, enum portmap_protocol p, const struct portmap_request *r)
{
	if (p == PORTMAP_PCP) {
		put_pcp(out, r);
		return;
	}
	(void)buf_put_u8(out, 0);
	(void)buf_put_u8(out, r->is_udp ? 1 : 2);
	put_zeros(out, 2);
	(void)buf_put_u16be(out, r->inside);
	(void)buf_put_u16be(out, r->seconds ? r->outside : 0);
	(void)buf_put_u32be(out, r->seconds);
}

void portmap_put_address(struct buf *out)
{
	put_zeros(out, 2);
}

/* ---- reading ---- */

static uint16_t u16(struct bytes in, size_t at)
{
	return (uint16_t)(in.at[at] << 8 | in.at[at + 1]);
}

static uint32_t u32(struct bytes in, size_t at)
{
	return (uint32_t)u16(in, at) << 16 | u16(in, at + 2);
}

static void read_ip(struct bytes in, size_t at, struct maddr_ip *ret)
{
	static const uint8_t mapped[12] = {[10] = 0xff, [11] = 0xff};
	bool is_4 = memcmp(in.at + at, mapped, sizeof(mapped)) == 0;

	*ret = (struct maddr_ip){.family = is_4 ? 4 : 6};
	memcpy(ret->ip, in.at + at + (is_4 ? 12 : 0), is_4 ? 4 : 16);
}

static int read_pcp(struct bytes in, struct portmap_answer *ret)
{
	static const char *const refusals[] = {NULL, "unsupported protocol version", "not allowed", "malformed",
		"the router does not support port mapping", "unsupported option", "malformed option",
		"the router has no upstream connection", "the router is out of resources",
		"the router does not forward this protocol", "this host has too many port mappings",
		"the port is already in use", "address mismatch, which suggests double NAT", "too many remote peers"};
	uint8_t result = in.at[3];

	if (in.len < PCP_BYTES || in.at[1] != (IS_ANSWER | PCP_MAP) || (in.at[36] != UDP && in.at[36] != TCP))
		return P2P_ERR_INVALID;
	ret->protocol = PORTMAP_PCP;
	ret->refusal = result < sizeof(refusals) / sizeof(refusals[0]) ? refusals[result] : "unknown error";
	ret->seconds = u32(in, 4);
	ret->epoch = u32(in, 8);
	memcpy(ret->nonce, in.at + 24, sizeof(ret->nonce));
	ret->is_udp = in.at[36] == UDP;
	ret->inside = u16(in, 40);
	ret->outside = u16(in, 42);
	read_ip(in, 44, &ret->ip);
	return 0;
}

static int read_nat_pmp(struct bytes in, struct portmap_answer *ret)
{
	static const char *const refusals[] = {NULL, "unsupported protocol version", "not allowed",
		"the router has no upstream connection", "the router is out of resources",
		"the router does not support port mapping"};
	unsigned op = in.at[1] & 0x7f, result = u16(in, 2);

	ret->protocol = PORTMAP_NAT_PMP;
	ret->refusal = result < sizeof(refusals) / sizeof(refusals[0]) ? refusals[result] : "unknown error";
	ret->is_other_version = result == 1;
	if (ret->is_other_version)
		return 0; /* routers differ in the length of this response */
	if (in.len < (op == 0 ? 12 : 16) || op > 2)
		return P2P_ERR_INVALID;
	ret->epoch = u32(in, 4);
	ret->is_address = op == 0;
	if (op == 0) {
		ret->ip.family = 4;
		memcpy(ret->ip.ip, in.at + 8, 4);
		return 0;
	}
	ret->is_udp = op == 1;
	ret->inside = u16(in, 8);
	ret->outside = u16(in, 10);
	ret->seconds = u32(in, 12);
	return 0;
}

int portmap_read(struct bytes in, struct portmap_answer *ret)
{
	*ret = (struct portmap_answer){0};
	if (in.len < 4 || in.len > PORTMAP_BYTES_MAX || !(in.at[1] & IS_ANSWER))
		return P2P_ERR_INVALID;
	if (in.at[0] == 0)
		return read_nat_pmp(in, ret);
	return in.at[0] == PCP_VERSION ? read_pcp(in, ret) : P2P_ERR_INVALID;
}
