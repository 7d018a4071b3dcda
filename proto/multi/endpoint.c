/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/multi/endpoint.h"

#include <stdio.h>

#include "proto/base/number.h"
#include "proto/multi/ip.h"

#define DNS_NAME_MAX  253
#define DNS_LABEL_MAX 63

#define BAD_HOST "is neither an IP address nor a full DNS name"
#define BAD_PORT "has a port that is not a number from 1 to 65535"
#define TOO_LONG "is too long"

static bool is_digit(uint8_t c)
{
	return c >= '0' && c <= '9';
}

static bool is_name_character(uint8_t c)
{
	return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || is_digit(c) || c == '-' || c == '_';
}

static struct bytes trim_root(struct bytes name)
{
	return name.len && name.at[name.len - 1] == '.' ? bytes_head(name, name.len - 1) : name;
}

bool endpoint_is_dns_name(struct bytes text)
{
	size_t label = 0;

	text = trim_root(text);
	for (size_t i = 0; i < text.len; i++) {
		bool is_dot = text.at[i] == '.';

		if (is_dot ? label == 0 : !is_name_character(text.at[i]))
			return false;
		label = is_dot ? 0 : label + 1;
		if (label > DNS_LABEL_MAX)
			return false;
	}
	return label != 0 && text.len <= DNS_NAME_MAX;
}

/* No top-level domain is a number, so such a name is a mistyped IPv4 address. */
static bool has_numeric_end(struct bytes name)
{
	while (name.len && is_digit(name.at[name.len - 1]))
		name.len--;
	return name.len == 0 || name.at[name.len - 1] == '.';
}

bool endpoint_parse_port(struct bytes text, uint16_t *ret)
{
	uint64_t port;

	if (!number_parse(text, UINT16_MAX, &port))
		return false;
	*ret = (uint16_t)port;
	return true;
}

static bool parse_host(struct bytes host, struct endpoint *e)
{
	if (host.len > 2 && host.at[0] == '[' && host.at[host.len - 1] == ']')
		return ip_parse(bytes_of(host.at + 1, host.len - 2), &e->ip) && e->ip.family == 6;
	if (ip_parse(host, &e->ip))
		return true;
	e->name = host;
	return endpoint_is_dns_name(host);
}

const char *endpoint_parse(struct bytes text, struct endpoint *ret)
{
	const uint8_t *colon = text.len ? memrchr(text.at, ':', text.len) : NULL;
	struct endpoint e = {.has_port = colon && (colon == memchr(text.at, ':', text.len) || colon[-1] == ']')};
	struct bytes host = e.has_port ? bytes_head(text, (size_t)(colon - text.at)) : text;

	if (!parse_host(host, &e))
		return BAD_HOST;
	if (e.has_port && !endpoint_parse_port(bytes_from(text, host.len + 1), &e.ip.port))
		return BAD_PORT;
	*ret = e;
	return NULL;
}

static bool expand_name(struct bytes name, uint16_t port, struct endpoint_addrs *a)
{
	char quic[MADDR_TEXT_MAX], tcp[MADDR_TEXT_MAX];

	(void)snprintf(quic, sizeof(quic), "/dns/%.*s/udp/%u/quic-v1", (int)name.len, (const char *)name.at, port);
	(void)snprintf(tcp, sizeof(tcp), "/dns/%.*s/tcp/%u", (int)name.len, (const char *)name.at, port);
	return maddr_parse(bytes_str(quic), &a->at[0]) == 0 && maddr_parse(bytes_str(tcp), &a->at[1]) == 0;
}

const char *endpoint_expand(const struct endpoint *e, uint16_t default_port, struct endpoint_addrs *ret)
{
	struct endpoint_addrs a = {.count = 2};
	struct maddr_ip ip = e->ip;

	if (!e->has_port)
		ip.port = default_port;
	if (ip.port == 0)
		return e->has_port ? BAD_PORT : "needs a port";
	if (ip.family) {
		maddr_from_ip_quic(&ip, &a.at[0]);
		maddr_from_ip_tcp(&ip, &a.at[1]);
	} else if (has_numeric_end(trim_root(e->name))) {
		return BAD_HOST;
	} else if (!expand_name(trim_root(e->name), ip.port, &a)) {
		return TOO_LONG;
	}
	*ret = a;
	return NULL;
}

static const char *parse_location(struct bytes text, uint16_t default_port, struct endpoint_addrs *a)
{
	struct endpoint e;
	const char *problem;

	if (bytes_starts(text, BYTES_LIT("/"))) {
		a->count = 1;
		return maddr_parse(text, &a->at[0]) ? "is not a valid or supported multiaddr" : NULL;
	}
	problem = endpoint_parse(text, &e);
	if (problem)
		return problem;
	if (e.name.len && !e.has_port && !memchr(e.name.at, '.', e.name.len))
		return BAD_HOST;
	return endpoint_expand(&e, default_port, a);
}

static const char *append_peer(struct endpoint_addrs *a, struct bytes id)
{
	struct peer_id peer, inner;

	if (peer_id_parse(id, &peer))
		return "has no valid peer ID before the @";
	for (size_t i = 0; i < a->count; i++) {
		if (maddr_split_peer(&a->at[i], &inner) && !peer_id_eq(&inner, &peer))
			return "has two different peer IDs";
		if (maddr_append_peer(&a->at[i], &peer))
			return TOO_LONG;
	}
	return NULL;
}

const char *endpoint_parse_node(struct bytes text, uint16_t default_port, struct endpoint_addrs *ret)
{
	const uint8_t *at = text.len && text.at[0] != '/' ? memchr(text.at, '@', text.len) : NULL;
	size_t id_len = at ? (size_t)(at - text.at) : 0;
	struct endpoint_addrs a = {0};
	const char *problem = parse_location(at ? bytes_from(text, id_len + 1) : text, default_port, &a);

	if (!problem && at)
		problem = append_peer(&a, bytes_head(text, id_len));
	if (!problem)
		*ret = a;
	return problem;
}

const char *endpoint_parse_single(struct bytes text, struct maddr *ret)
{
	struct endpoint_addrs a;
	const char *problem = endpoint_parse_node(text, ENDPOINT_PORT_DEFAULT, &a);

	if (!problem)
		*ret = a.at[a.count - 1];
	return problem;
}
