/* SPDX-License-Identifier: Apache-2.0 */
/* leftovers.h: finds the other fences on this server that cover one of a service's addresses.
 *
 * A fence with an owned table belongs to a living supervisor. Any other was left by one that was killed. Earlier
 * versions had one fence per address, in tables of the ip, ip6 and arp families; those are recognized by their names.
 *
 * Functions return 0 or an errno value. */
#ifndef P2POS_SUPERVISOR_ADDRESS_LEFTOVERS_H
#define P2POS_SUPERVISOR_ADDRESS_LEFTOVERS_H

#include "cli/supervisor/address/ruleset.h"

/* Fails with EBUSY, and sets `ret_busy` to the index of the address, if a living supervisor has one of the addresses.
 * The tables named `own` are ignored; it may be NULL. */
int leftovers_check_owners(struct mnl_socket *nft, const struct ruleset *r, const char *own, size_t *ret_busy);

/* Adds the removal of the abandoned fences to `b`, and counts its tables. Their addresses that `r` does not have would
 * lose their fence, so they are removed from their interfaces now. */
int leftovers_put_removal(struct mnl_socket *nft, struct mnl_socket *requests, const struct ruleset *r,
	struct nft_batch *b, size_t *ret_count);

/* Removes the address and its abandoned fences, unless a living supervisor has it. */
int leftovers_remove(const struct vip *ip);

#endif
