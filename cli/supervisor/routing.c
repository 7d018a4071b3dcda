/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/routing.h"

#include <string.h>
#include <unistd.h>

#include "cli/supervisor/check/host.h"
#include "cli/supervisor/resource/address/group.h"
#include "config/file.h"
#include "proto/base/evidence.h"
#include "proto/base/number.h"

#define ROUTE_IPV4 1u
#define ROUTE_IPV6 2u

/* Connecting a UDP socket looks the route up, and sends nothing. No network uses these reserved addresses. The source
 * is the virtual IP, as in a reply to a client, because a routing rule may depend on it. */
static bool has_default_route(const char *virtual_ip)
{
	static const int on = 1;
	union check_address from, to;
	const socklen_t len = check_address_parse(virtual_ip, 0, &from);
	const bool is_ipv6 = from.any.sa_family == AF_INET6;
	const int fd = socket(from.any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	bool has_route;

	if (fd < 0)
		return false;
	(void)check_address_parse(is_ipv6 ? "3fff:f00::1" : "240.0.0.1", 9, &to);
	if (setsockopt(fd, is_ipv6 ? SOL_IPV6 : SOL_IP, is_ipv6 ? IPV6_TRANSPARENT : IP_TRANSPARENT, &on, sizeof(on)) ==
		0)
		(void)bind(fd, &from.any, len);
	has_route = connect(fd, &to.any, len) == 0;
	close(fd);
	return has_route;
}

/* Containers turn forwarding on too, so it counts only for a service that connects two networks. */
static bool is_router(const struct plan *p)
{
	return p->context.addresses->interface_count > 1 || definition_count(&p->definition, DEFINITION_ROUTE) > 0;
}

uint64_t routing_read_forwarding(void)
{
	char value[8];
	const bool has_ipv4 = file_read_start("/proc/sys/net/ipv4/ip_forward", value, sizeof(value))[0] > '0';
	const bool has_ipv6 = file_read_start("/proc/sys/net/ipv6/conf/all/forwarding", value, sizeof(value))[0] > '0';

	return (has_ipv4 ? ROUTE_IPV4 : 0) | (has_ipv6 ? ROUTE_IPV6 : 0);
}

/* What appears while the service runs may be a part of the service, which a standby does not need. */
void routing_step(struct routing *r, const struct plan *p, enum report_state state)
{
	const struct address_group *g = p->context.addresses;
	uint64_t families = 0, routes = 0, missed = 0, working;

	for (const struct vip *ip = g->ips; ip < g->ips + g->count; ip++) {
		const uint64_t family = ip->family == AF_INET6 ? ROUTE_IPV6 : ROUTE_IPV4;

		if (families & family)
			continue;
		families |= family;
		routes |= has_default_route(ip->text) ? family : 0;
		missed |= link_misses_gateway(g->requests, ip) ? family : 0;
	}
	if (!report_state_has_service(state)) {
		r->standby_routes = routes;
		r->forwarding = is_router(p) ? routing_read_forwarding() & families : 0;
	}
	working = routes & ~(missed & r->missed);
	r->suspected = missed & ~r->missed;
	r->missed = missed;
	r->routes = r->standby_routes & working;
	r->lost_routes = families & ~working;
	r->knows_routes = families != 0;
	r->due_at = process_now() + (r->suspected ? LINK_RESOLVE_MS : EVIDENCE_VALIDATION_INTERVAL_MS) * NS_PER_MS;
}

const char *routing_find_missing_sysctl(const struct plan *p, const struct view_service *view)
{
	uint64_t missing = 0;

	view_each_candidate (view, other)
		if (!other->is_self && is_router(p))
			missing |= number_first_unsigned(view_find_detail(other, ROUTING_FORWARDING_KEY), 10);
	missing &= ~routing_read_forwarding();
	if (missing & ROUTE_IPV4)
		return "net.ipv4.ip_forward";
	return missing & ROUTE_IPV6 ? "net.ipv6.conf.all.forwarding" : NULL;
}
