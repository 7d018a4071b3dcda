/* SPDX-License-Identifier: Apache-2.0 */
/* spec.h: parses the argument of --route, which has the syntax of ip-route(8) and of keepalived's virtual_routes:
 *
 *   [blackhole|unreachable|prohibit] [to] PREFIX [via ADDRESS] [dev NAME] [src ADDRESS] [metric N] [table ID]
 *   [scope SCOPE] [onlink]
 *
 * The parts may come in any order. Only the name of a table depends on this server. */
#ifndef P2POS_SUPERVISOR_ROUTE_SPEC_H
#define P2POS_SUPERVISOR_ROUTE_SPEC_H

#include <net/if.h>
#include <netinet/in.h>

#include "cli/supervisor/resource/resource.h"

struct route_prefix {
	int family; /* AF_INET or AF_INET6; 0: not given */
	uint8_t bytes[16];
	unsigned length; /* in bits */
};

struct route_spec {
	struct route_prefix destination, gateway, source;
	char interface[IF_NAMESIZE]; /* may be empty */
	uint32_t metric, table;      /* as the kernel reports them */
	uint8_t type, scope;         /* RTN_ and RT_SCOPE_ */
	bool is_onlink;
};

/* Returns false with a phrase in `ret_flaw` if `text` is not a route. */
bool route_spec_parse(const char *text, struct route_spec *ret, char ret_flaw[RESOURCE_TEXT_SIZE]);
/* The kernel tells routes apart by their destination, metric and table. */
bool route_spec_has_same_key(const struct route_spec *a, const struct route_spec *b);

/* Reads ADDRESS[/LENGTH] from the first `size` bytes of `text`. */
bool route_prefix_parse(const char *text, size_t size, struct route_prefix *ret);
bool route_prefix_contains(const struct route_prefix *p, const struct route_prefix *address);
bool route_prefix_has_same_address(const struct route_prefix *a, const struct route_prefix *b);

static inline unsigned route_prefix_size(const struct route_prefix *p)
{
	return p->family == AF_INET ? 4 : 16;
}

#endif
