/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/http/host.h"

#include <stdio.h>
#include <strings.h>

#include "config/config.h"
#include "proto/multi/ip.h"

static bool equals_name(struct bytes host, const char *name)
{
	return *name && strlen(name) == host.len && strncasecmp(name, (const char *)host.at, host.len) == 0;
}

/* Returns true if "*.ZONE" matches `host`. The asterisk stands for exactly one label. */
static bool matches_wildcard(struct bytes host, const char *zone)
{
	const uint8_t *dot = host.len ? memchr(host.at, '.', host.len) : NULL;

	return dot && dot > host.at && equals_name(bytes_from(host, (size_t)(dot - host.at) + 1), zone);
}

static bool matches_certificate(const struct web_cert *cert, uint16_t port, struct bytes host)
{
	const uint8_t *colon = host.len ? memrchr(host.at, ':', host.len) : NULL;
	char text[8];

	if (colon) {
		(void)snprintf(text, sizeof(text), ":%u", port);
		if (!equals_name(bytes_from(host, (size_t)(colon - host.at)), text))
			return false;
		host.len = (size_t)(colon - host.at);
	}
	for (unsigned i = 0; i < cert->name_count; i++)
		if (equals_name(host, cert->names[i]))
			return true;
	return matches_wildcard(host, cert->wildcard);
}

bool host_is_named(const struct maddr_ip *at, const char *name, struct bytes host)
{
	size_t len = strlen(name);
	char port[8];

	(void)snprintf(port, sizeof(port), ":%u", at->port);
	return host.len > len && equals_name(bytes_head(host, len), name) && equals_name(bytes_from(host, len), port);
}

bool host_is_own(const struct maddr_ip *at, const struct web_cert *cert, struct bytes host)
{
	char own[CONFIG_ENDPOINT_SIZE], local[32];
	struct maddr_ip ip[2];

	config_endpoint_text(at, own);
	(void)snprintf(local, sizeof(local), "localhost:%u", at->port);
	if (bytes_eq(host, bytes_str(own)))
		return true;
	if (bytes_eq(host, bytes_str(local)))
		return maddr_ip_reach(at) == MADDR_REACH_LOOPBACK;
	if (cert && matches_certificate(cert, at->port, host))
		return true;
	return ip_is_any(at) && host.len > 0 && host.at[0] != ':' &&
	       config_parse_listen(host, ip) == 1 && ip[0].port == at->port;
}
