/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/proxy/settings.h"

#include <stdio.h>
#include <strings.h>

#include "proto/base/err.h"
#include "proto/base/number.h"
#include "proto/base/text.h"
#include "proto/multi/endpoint.h"
#include "proto/multi/ip.h"
#include "proto/multi/subnet.h"

#define URL_FORM "must have the form http://HOST:PORT or socks5://HOST:PORT"

/* Splits at the last `separator`. Returns false, and changes nothing, if there is none. */
static bool split_last(struct bytes text, char separator, struct bytes *ret_head, struct bytes *ret_tail)
{
	const uint8_t *at = text.len ? memrchr(text.at, separator, text.len) : NULL;

	if (!at)
		return false;
	*ret_head = bytes_head(text, (size_t)(at - text.at));
	*ret_tail = bytes_from(text, ret_head->len + 1);
	return true;
}

static bool is_name(struct bytes text)
{
	static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.";

	for (size_t i = 0; i < text.len; i++)
		if (!memchr(allowed, text.at[i], sizeof(allowed) - 1))
			return false;
	return text.len > 0 && text.len < PROXY_HOST_SIZE;
}

/* ---- targets ---- */

int proxy_target_from_name(struct bytes name, uint16_t port, struct proxy_target *ret)
{
	struct proxy_target t = {0};

	if (!ip_parse(name, &t.ip)) {
		if (!is_name(name))
			return P2P_ERR_INVALID;
		(void)text_copy(t.name, sizeof(t.name), name); /* is_name() checked the length */
	}
	t.ip.port = port;
	*ret = t;
	return 0;
}

struct maddr proxy_mask_name(const struct maddr *a)
{
	struct maddr masked = *a;

	if (maddr_replace_dns(&masked, &(struct maddr_ip){.family = 4}))
		(void)maddr_replace_dns(&masked, &(struct maddr_ip){.family = 6}); /* fails if there is no name */
	return masked;
}

int proxy_target_from_maddr(const struct maddr *a, struct proxy_target *ret)
{
	struct maddr first_hop = proxy_mask_name(a);
	struct maddr_ip ip;

	(void)maddr_split_circuit(&first_hop, &first_hop, NULL); /* leaves other addresses unchanged */
	if (maddr_to_ip(&first_hop, &ip))
		return P2P_ERR_INVALID;
	if (maddr_kind(a) == MADDR_DNS)
		return proxy_target_from_name(maddr_dns_name(a), ip.port, ret);
	*ret = (struct proxy_target){.ip = ip};
	return 0;
}

char *proxy_format_target(const struct proxy_target *t, char to[PROXY_TARGET_SIZE])
{
	struct buf ip = BUF_INIT;
	bool is_v6 = t->ip.family == 6;

	if (!t->name[0])
		(void)(is_v6 ? ip6_put : ip4_put)(&ip, t->ip.ip); /* the buffer has no maximum */
	(void)snprintf(to, PROXY_TARGET_SIZE, "%s%.253s%s:%u", is_v6 ? "[" : "", t->name[0] ? t->name : buf_cstr(&ip),
		is_v6 ? "]" : "", t->ip.port);
	buf_deinit(&ip);
	return to;
}

/* ---- the URL ---- */

static bool parse_server(struct bytes text, struct proxy_target *ret)
{
	struct endpoint e;

	if (text.len && text.at[text.len - 1] == '/')
		text.len--;
	if (endpoint_parse(text, &e) || e.ip.port == 0)
		return false;
	*ret = (struct proxy_target){.ip = e.ip};
	return text_copy(ret->name, sizeof(ret->name), e.name);
}

const char *proxy_parse_url(struct bytes text, struct proxy_settings *s)
{
	static const struct {
		const char *prefix;
		enum proxy_kind kind;
	} schemes[] = {{"http://", PROXY_HTTP}, {"socks5://", PROXY_SOCKS5}, {"socks5h://", PROXY_SOCKS5}};
	struct proxy_target server = {0};

	if (text.len == 0) {
		s->kind = PROXY_NONE;
		s->server = server;
		return NULL;
	}
	if (memchr(text.at, '@', text.len))
		return "must not contain a user name or password: write USER:PASSWORD to a file, and set "
		       "proxy.credentials_file to its path";
	for (size_t i = 0; i < sizeof(schemes) / sizeof(schemes[0]); i++) {
		struct bytes prefix = bytes_str(schemes[i].prefix);

		if (!bytes_starts(text, prefix))
			continue;
		if (!parse_server(bytes_from(text, prefix.len), &server))
			return URL_FORM;
		s->kind = schemes[i].kind;
		s->server = server;
		return NULL;
	}
	return URL_FORM;
}

char *proxy_format_url(const struct proxy_settings *s, char to[PROXY_URL_SIZE])
{
	char server[PROXY_TARGET_SIZE];

	to[0] = '\0';
	if (s->kind != PROXY_NONE)
		(void)snprintf(to, PROXY_URL_SIZE, "%s://%s", s->kind == PROXY_HTTP ? "http" : "socks5",
			proxy_format_target(&s->server, server));
	return to;
}

/* ---- credentials ---- */

int proxy_parse_credentials(struct bytes text, struct proxy_credentials *ret)
{
	struct bytes user, password;
	const uint8_t *colon;

	while (text.len && (text.at[text.len - 1] == '\n' || text.at[text.len - 1] == '\r'))
		text.len--;
	for (size_t i = 0; i < text.len; i++)
		if (text.at[i] < ' ' || text.at[i] == 0x7f)
			return P2P_ERR_INVALID;
	colon = text.len ? memchr(text.at, ':', text.len) : NULL;
	if (!colon)
		return P2P_ERR_INVALID;
	user = bytes_head(text, (size_t)(colon - text.at));
	password = bytes_from(text, user.len + 1);
	if (user.len == 0 || user.len > PROXY_CREDENTIAL_MAX || password.len > PROXY_CREDENTIAL_MAX)
		return P2P_ERR_INVALID;
	*ret = (struct proxy_credentials){0};
	(void)text_copy(ret->user, sizeof(ret->user), user); /* both lengths were checked */
	(void)text_copy(ret->password, sizeof(ret->password), password);
	return 0;
}

/* ---- exceptions ---- */

/* Unlike in subnet_parse(), the length is optional and may have any number of leading zeros. */
static bool parse_range(struct bytes text, struct subnet *ret)
{
	struct bytes address = text, digits;
	bool has_length = split_last(text, '/', &address, &digits);
	uint64_t bits;

	if (!ip_parse(address, &ret->ip))
		return false;
	bits = ret->ip.family == 4 ? 32 : 128;
	if (has_length && !number_parse(digits, bits, &bits))
		return false;
	ret->bits = (uint8_t)bits;
	return true;
}

static struct bytes trim_dots(struct bytes name)
{
	if (name.len && name.at[name.len - 1] == '.')
		name.len--;
	return name.len && name.at[0] == '.' ? bytes_from(name, 1) : name;
}

static bool is_in_domain(struct bytes name, struct bytes domain)
{
	size_t skip;

	name = trim_dots(name);
	domain = trim_dots(domain);
	if (name.len < domain.len)
		return false;
	skip = name.len - domain.len;
	if (skip > 0 && name.at[skip - 1] != '.')
		return false;
	return strncasecmp((const char *)name.at + skip, (const char *)domain.at, domain.len) == 0;
}

/* A last label of digits means a mistyped address, such as "10.0.0". */
static bool is_domain(struct bytes text)
{
	struct bytes name = trim_dots(text), rest, last = name;
	uint64_t number;

	(void)split_last(name, '.', &rest, &last); /* a single label is its own last one */
	return is_name(name) && last.len > 0 && !number_parse(last, UINT16_MAX, &number);
}

const char *proxy_add_exception(struct proxy_settings *s, struct bytes text)
{
	struct subnet range;

	if (s->exception_count == PROXY_EXCEPTIONS_MAX)
		return "exceeds the limit of 32 exceptions";
	if (text.len >= PROXY_EXCEPTION_SIZE)
		return "is longer than 127 bytes";
	if (!parse_range(text, &range) && !is_domain(text))
		return "must be a domain such as example.org, an IP address, or a range such as 10.0.0.0/8";
	(void)text_copy(s->exceptions[s->exception_count++], PROXY_EXCEPTION_SIZE, text); /* checked above */
	return NULL;
}

bool proxy_covers_name(const struct proxy_settings *s, struct bytes name)
{
	if (s->hides_addresses) /* a peer could otherwise cause a DNS query with a name under localhost */
		return true;
	if (s->kind == PROXY_NONE || is_in_domain(name, BYTES_LIT("localhost")))
		return false;
	for (size_t i = 0; i < s->exception_count; i++) {
		struct bytes exception = bytes_str(s->exceptions[i]);

		if (is_domain(exception) && is_in_domain(name, exception))
			return false;
	}
	return true;
}

bool proxy_covers(const struct proxy_settings *s, const struct proxy_target *t)
{
	struct subnet range;

	if (s->hides_addresses)
		return true;
	if (t->name[0])
		return proxy_covers_name(s, bytes_str(t->name));
	if (s->kind == PROXY_NONE || maddr_ip_reach(&t->ip) == MADDR_REACH_LOOPBACK)
		return false;
	for (size_t i = 0; i < s->exception_count; i++)
		if (parse_range(bytes_str(s->exceptions[i]), &range) && subnet_contains(&range, &t->ip))
			return false;
	return true;
}
