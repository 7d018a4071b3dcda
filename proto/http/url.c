/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/http/url.h"

#include "proto/base/err.h"
#include "proto/base/number.h"
#include "proto/base/text.h"
#include "proto/multi/ip.h"

#define HTTPS_PORT 443

static bool is_name(struct bytes host)
{
	for (size_t i = 0; i < host.len; i++)
		if (!strchr("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.", host.at[i]) ||
			!host.at[i])
			return false;
	return host.len > 0;
}

/* Parses ":PORT". An empty text means the default port. */
static bool take_port(struct bytes text, uint16_t *ret)
{
	uint64_t port;

	*ret = HTTPS_PORT;
	if (text.len == 0)
		return true;
	if (text.at[0] != ':' || text.len > sizeof(":65535") - 1 ||
		!number_parse(bytes_from(text, 1), UINT16_MAX, &port))
		return false;
	*ret = (uint16_t)port;
	return port > 0;
}

static bool take_authority(struct bytes text, struct url *u)
{
	bool is_bracketed = text.len > 0 && text.at[0] == '[';
	const uint8_t *end = text.len ? memchr(text.at, is_bracketed ? ']' : ':', text.len) : NULL;
	size_t len = end ? (size_t)(end - text.at) : text.len;
	struct bytes host = bytes_from(bytes_head(text, len), is_bracketed);

	if (is_bracketed && !end)
		return false;
	if (is_bracketed)
		u->family = ip6_parse(host, u->ip) ? 6 : 0;
	else
		u->family = ip4_parse(host, u->ip) ? 4 : 0;
	return (u->family || (!is_bracketed && is_name(host))) && text_copy(u->host, sizeof(u->host), host) &&
	       take_port(bytes_from(text, len + is_bracketed), &u->port);
}

int url_parse(struct bytes text, struct url *ret)
{
	static const struct bytes scheme = BYTES_LIT("https://");
	struct url u = {.target = BYTES_LIT("/")};
	size_t end;

	if (text.len > URL_BYTES_MAX)
		return P2P_ERR_TOO_LARGE;
	for (size_t i = 0; i < text.len; i++)
		if (text.at[i] <= ' ' || text.at[i] >= 0x7f || text.at[i] == '#')
			return P2P_ERR_INVALID;
	if (!bytes_starts(text, scheme))
		return P2P_ERR_INVALID;
	text = bytes_from(text, scheme.len);
	for (end = 0; end < text.len && text.at[end] != '/';)
		end++;
	u.authority = bytes_head(text, end);
	if (end < text.len)
		u.target = bytes_from(text, end);
	if (!take_authority(u.authority, &u))
		return P2P_ERR_INVALID;
	*ret = u;
	return 0;
}
