/* SPDX-License-Identifier: Apache-2.0 */
/* address.h: a virtual IP as a resource of a service.
 *
 * It starts and stops within the call. While it runs, it is restored if something removes it. The kernel silences it
 * at `kill_at` without help from this process (fence.h), and removes it when its lifetime ends.
 *
 * It is ready if its interface has a carrier, nothing else has configured the address on this server, and no foreign
 * host uses it. The last is checked once (observer.h), after `claim`, so that a failover never waits for it. With the
 * fence, `lo` or a dummy interface may have the address too.
 *
 * The addresses of a service share the `addresses` of their context (group.h). */
#ifndef P2POS_SUPERVISOR_ADDRESS_ADDRESS_H
#define P2POS_SUPERVISOR_ADDRESS_ADDRESS_H

#include "cli/supervisor/resource/resource.h"

struct vip;

/* From this term on, the lifetime of the address ends before the lease does. It is the minimum without nftables. */
#define ADDRESS_LIFETIME_TERM_MS 5000

/* `argument` is ADDRESS[/PREFIX][@INTERFACE]. Returns NULL and fills `ret` if it cannot be used on this server.
 * Without nftables it sets `min_term_ms` and `warning`. */
struct resource *address_new(const struct resource_context *context, const char *argument, struct resource_error *ret);

/* The IP address without the prefix, as inet_ntop() writes it. */
const char *address_text(const struct resource *r);
const struct vip *address_get_ip(const struct resource *r);
const char *address_get_interface(const struct resource *r);

/* Probes all addresses of the service, which blocks for a fraction of a second. Returns false and fills `ret` if a
 * foreign host answers for one. The context must say whether the service runs elsewhere. */
bool address_check_unused(struct resource *r, struct resource_error *ret);

/* Removes the address and the nftables tables that a killed supervisor has left. Does nothing while a supervisor
 * manages the address, or without the privileges. */
void address_remove_leftovers(const char *argument);

#endif
