/* SPDX-License-Identifier: Apache-2.0 */
/* address.h: a virtual IP as a resource of a service.
 *
 * It starts and stops within the call. While it runs, it is restored if something removes it. The kernel silences it
 * at `kill_at` without help from this process (fence.h), and removes it when its lifetime ends.
 *
 * It is ready if its interface has a carrier, nothing else has configured the address on this server, and no foreign
 * host uses it. The last is checked once, after `claim`, so that a failover never waits for it. The check ends when
 * the probes go unanswered or when the context says that the service runs elsewhere. */
#ifndef P2POS_SERVICE_ADDRESS_H
#define P2POS_SERVICE_ADDRESS_H

#include "cli/service/resource.h"

/* From this term on, the lifetime of the address ends before the lease does. It is the minimum without nftables. */
#define ADDRESS_LIFETIME_TERM_MS 5000

/* `argument` is ADDRESS[/PREFIX][@INTERFACE]. Returns NULL and fills `ret` if it cannot be used on this server.
 * Without nftables it sets `min_term_ms` and `warning`. */
struct resource *address_new(const struct resource_context *context, const char *argument, struct resource_error *ret);

/* Probes the network, which blocks for a fraction of a second. Returns false and fills `ret` if another host answers
 * for the address. The holder of the service answers too, so call it only if there is none. */
bool address_check_unused(struct resource *r, struct resource_error *ret);

/* Removes the address and the nftables tables that a killed supervisor has left. Does nothing while a supervisor
 * manages the address, or without the privileges. */
void address_remove_leftovers(const char *argument);

#endif
