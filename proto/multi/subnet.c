/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/multi/subnet.h"

#include "proto/base/number.h"
#include "proto/base/text.h"
#include "proto/multi/ip.h"

static bool parse_length(struct bytes text, unsigned max, uint8_t *ret)
{
	uint64_t bits;

	if (text.len > 3 || !number_parse(text, max, &bits))
		return false;
	*ret = (uint8_t)bits;
	return true;
}

bool subnet_parse(struct bytes text, struct subnet *ret)
{
	const uint8_t *slash = text.len ? memchr(text.at, '/', text.len) : NULL;
	struct subnet net = {0};
	struct bytes address;

	if (!slash)
		return false;
	address = bytes_head(text, (size_t)(slash - text.at));
	if (!ip_parse(address, &net.ip))
		return false;
	if (!parse_length(bytes_from(text, address.len + 1), net.ip.family == 4 ? 32 : 128, &net.bits))
		return false;
	*ret = net;
	return true;
}

char *subnet_text(const struct subnet *net, char to[SUBNET_TEXT_SIZE])
{
	struct buf text = BUF_INIT; /* it has no maximum, so nothing fails */

	if (net->ip.family) {
		(void)(net->ip.family == 4 ? ip4_put(&text, net->ip.ip) : ip6_put(&text, net->ip.ip));
		(void)buf_printf(&text, "/%u", net->bits);
	}
	(void)text_copy(to, SUBNET_TEXT_SIZE, buf_bytes(&text));
	buf_deinit(&text);
	return to;
}

struct subnet subnet_mask(const struct subnet *net)
{
	struct subnet masked = {.ip.family = net->ip.family, .bits = net->bits};

	for (unsigned i = 0; i < sizeof(masked.ip.ip) && 8 * i < net->bits; i++) {
		unsigned left = net->bits - 8 * i;

		masked.ip.ip[i] = net->ip.ip[i] & (uint8_t)(left < 8 ? 0xffU << (8 - left) : 0xffU);
	}
	return masked;
}

bool subnet_contains(const struct subnet *net, const struct maddr_ip *ip)
{
	const struct subnet ours = subnet_mask(net), theirs = subnet_mask(&(struct subnet){*ip, net->bits});

	return net->ip.family && subnet_is_same_ip(&ours.ip, &theirs.ip);
}

bool subnet_is_same_ip(const struct maddr_ip *a, const struct maddr_ip *b)
{
	return a->family == b->family && memcmp(a->ip, b->ip, sizeof(a->ip)) == 0;
}
