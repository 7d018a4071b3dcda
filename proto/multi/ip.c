/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/multi/ip.h"

#include <arpa/inet.h>
#include <assert.h>

#include "proto/multi/maddr.h"

#define GROUPS 8 /* of 16 bits in an IPv6 address */

static bool parse(int family, struct bytes text, void *ret, size_t size)
{
	char copy[INET6_ADDRSTRLEN] = ""; /* nothing valid is longer */
	uint8_t ip[16];

	assert(size <= sizeof(ip));
	if (!text.len || text.len >= sizeof(copy) || memchr(text.at, '\0', text.len))
		return false;
	memcpy(copy, text.at, text.len);
	if (inet_pton(family, copy, ip) != 1)
		return false;
	memcpy(ret, ip, size);
	return true;
}

bool ip4_parse(struct bytes text, uint8_t ret[4])
{
	return parse(AF_INET, text, ret, 4);
}

bool ip6_parse(struct bytes text, uint8_t ret[16])
{
	return parse(AF_INET6, text, ret, 16);
}

bool ip_parse(struct bytes text, struct maddr_ip *ret)
{
	struct maddr_ip ip = {0};

	if (ip4_parse(text, ip.ip))
		ip.family = 4;
	else if (ip6_parse(text, ip.ip))
		ip.family = 6;
	else
		return false;
	*ret = ip;
	return true;
}

bool ip_is_any(const struct maddr_ip *ip)
{
	static const uint8_t zero[sizeof(ip->ip)];

	return memcmp(ip->ip, zero, sizeof(zero)) == 0;
}

bool ip6_is_mapped(const uint8_t ip[16])
{
	static const uint8_t prefix[12] = {[10] = 0xff, [11] = 0xff};

	return memcmp(ip, prefix, sizeof(prefix)) == 0;
}

int ip4_put(struct buf *out, const uint8_t ip[4])
{
	return buf_printf(out, "%u.%u.%u.%u", ip[0], ip[1], ip[2], ip[3]);
}

/* The longest run of at least two zero groups, the first of equals (RFC 5952 section 4.2). */
static size_t longest_zeros(const uint8_t ip[16], size_t *ret_len)
{
	size_t best = GROUPS, best_len = 1;

	for (size_t i = 0; i < GROUPS; i++) {
		size_t end = i;

		while (end < GROUPS && !ip[2 * end] && !ip[2 * end + 1])
			end++;
		if (end - i > best_len) {
			best = i;
			best_len = end - i;
		}
	}
	*ret_len = best_len;
	return best;
}

int ip6_put(struct buf *out, const uint8_t ip[16])
{
	size_t gap_len, gap = longest_zeros(ip, &gap_len), start = out->len;
	int err = 0;

	if (ip6_is_mapped(ip))
		return buf_printf(out, "::ffff:%u.%u.%u.%u", ip[12], ip[13], ip[14], ip[15]);
	for (size_t i = 0; i < GROUPS && !err; i++) {
		if (i == gap) {
			err = buf_put_str(out, "::");
			i += gap_len - 1;
			continue;
		}
		err = buf_printf(out, i && i != gap + gap_len ? ":%x" : "%x",
			(unsigned)(ip[2 * i] << 8 | ip[2 * i + 1]));
	}
	if (err)
		buf_truncate(out, start);
	return err;
}
