/* SPDX-License-Identifier: Apache-2.0 */
/* address_lock.h: gives each address to at most one supervisor of a server.
 *
 * A claim is an owned nftables table, so it ends with its supervisor. It lists the addresses in the sets "ipv4" and
 * "ipv6", and has no chains, so it costs a packet nothing.
 *
 * Functions return 0 or an errno value. */
#ifndef P2POS_SUPERVISOR_ADDRESS_ADDRESS_LOCK_H
#define P2POS_SUPERVISOR_ADDRESS_ADDRESS_LOCK_H

#include "cli/supervisor/resource/address/link.h"
#include "cli/supervisor/resource/address/nft.h"

#define CLAIM_SUFFIX "_claim " /* see ruleset.h for the space */
#define CLAIM_CONTACTS_MAX 64        /* later ones are not listed */

/* How to reach the supervisors (owner.h), in the order of their claims. */
struct claim_contacts {
	uint64_t contacts[CLAIM_CONTACTS_MAX];
	size_t count;
};
int claim_list_contacts(struct mnl_socket *s, struct claim_contacts *ret);

/* The owned inet table that is named after this address. */
struct nft_table claim_name_table(const struct vip *ip, const char *suffix);

/* Calls `visit`, which must not use the socket, for each address that a claim lists. */
int claim_list_addresses(struct mnl_socket *s, const struct nft_table *t,
	void (*visit)(const void *address, size_t size, void *arg), void *arg);

/* Fails with EBUSY, and sets `ret_busy` to the index of the address, if a living supervisor has one of the
 * addresses. */
int claim_check(struct mnl_socket *s, const struct vip *ips, size_t count, size_t *ret_busy);
/* Fails likewise, but may leave `ret_busy` as it is. `s` owns the claim. Waits for the lock of the ruleset. */
int claim_acquire(struct mnl_socket *s, const struct vip *ips, size_t count, uint64_t contact, size_t *ret_busy);
void claim_put_removal(struct nft_batch *b, const struct vip *ips);

#endif
