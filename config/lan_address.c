/* SPDX-License-Identifier: Apache-2.0 */
#include "config/lan_address.h"

static bool is_ipv4_with_reach(struct maddr_ip ip, enum maddr_reach reach)
{
	ip.port = ENDPOINT_PORT_DEFAULT; /* port 0 has no reach */
	return ip.family == 4 && maddr_ip_reach(&ip) == reach;
}

static bool is_forwarded(const struct config *cfg, const struct maddr_ip *interfaces, size_t count)
{
	for (size_t i = 0; i < cfg->announce_count; i++)
		if (maddr_reach(&cfg->announce[i]) != MADDR_REACH_PUBLIC)
			return false;
	for (size_t i = 0; i < count; i++)
		if (is_ipv4_with_reach(interfaces[i], MADDR_REACH_PUBLIC))
			return false;
	return cfg->announce_count > 0;
}

/* Returns 0 if the address is not to be used. */
static uint16_t find_port(const struct config *cfg, const struct maddr_ip *ip)
{
	static const struct maddr_ip any = {.family = 4};

	if (!is_ipv4_with_reach(*ip, MADDR_REACH_PRIVATE))
		return 0;
	for (size_t i = 0; i < cfg->net.ignored_count; i++)
		if (subnet_contains(&cfg->net.ignored[i], ip))
			return 0;
	for (size_t i = 0; i < cfg->listen_count; i++)
		if (subnet_is_same_ip(&cfg->listen[i], ip) || subnet_is_same_ip(&cfg->listen[i], &any))
			return cfg->listen[i].port;
	return 0;
}

struct endpoint_addrs config_find_lan_address(const struct config *cfg, const struct maddr_ip *interfaces, size_t count)
{
	struct endpoint_addrs lan = {0};

	if (!is_forwarded(cfg, interfaces, count))
		return lan;
	for (size_t i = 0; i < count && lan.count == 0; i++) /* port 0 leaves `lan` empty */
		(void)endpoint_expand(&(struct endpoint){.ip = interfaces[i]}, find_port(cfg, &interfaces[i]), &lan);
	return lan;
}
