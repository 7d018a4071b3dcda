/* SPDX-License-Identifier: Apache-2.0 */
/* route.h: a route as a resource of a service. It follows the virtual IPs before it.
 *
 * It starts and stops within the call. While it runs, it is restored if something removes it. It ends with the lease,
 * also if the supervisor is frozen or killed (guard.h).
 *
 * It is ready if its interface has a carrier, its gateway and source are or will be available, and no other program
 * has a route with the same destination, metric and table. Such a route is never replaced or removed. */
#ifndef P2POS_SUPERVISOR_ROUTE_ROUTE_H
#define P2POS_SUPERVISOR_ROUTE_ROUTE_H

#include "cli/supervisor/resource/resource.h"
#include "proto/service/definition/definition.h"

/* `entry` is one of the resources of `d`. Returns NULL and fills `ret` if it cannot be used on this server. */
struct resource *route_new(const struct resource_context *context, const struct definition *d,
	const struct definition_resource *entry, struct resource_error *ret);

/* Returns false and fills `ret` if the route of another program is in the way. */
bool route_check_unused(struct resource *r, struct resource_error *ret);

/* Removes the route if a killed supervisor has left it. Does nothing while a supervisor manages the route, or without
 * the privileges. */
void route_remove_leftovers(const char *argument);

#endif
