/* SPDX-License-Identifier: Apache-2.0 */
/* fence.h: nftables rules that silence a virtual IP at a deadline, even if this process is frozen or dead.
 *
 *   table ip p2pos_192_0_2_10 {
 *       set held { type ipv4_addr; flags timeout; elements = { 192.0.2.10 timeout 950ms } }
 *       chain prerouting  { ip daddr 192.0.2.10 ip daddr != @held fib daddr type local drop }
 *       chain output      { ip saddr 192.0.2.10 ip saddr != @held drop }
 *       chain postrouting { ip saddr 192.0.2.10 ip saddr != @held fib saddr type local drop }
 *   }
 *
 * Neighbor advertisements have the address as their source, so these rules cover them. For IPv4, a table of the arp
 * family drops outgoing ARP packets likewise. The rules apply only to an address that is on this server: a standby
 * still reaches the holder, routes to it, and receives its announcements.
 *
 * Each table exists twice. The copy named "..._owned" belongs to this process's socket: it survives
 * `nft flush ruleset`, but not the process. The other copy survives the process, but not a flush.
 *
 * Functions return 0 or an errno value. Times are on the clock of supervisor_now(). */
#ifndef P2POS_SERVICE_FENCE_H
#define P2POS_SERVICE_FENCE_H

#include "cli/service/address_link.h"

struct fence;

/* Checks that the kernel accepts the rules, without installing them. */
int fence_check_support(const struct vip *ip);

/* Installs the rules, which block the address, in place of any that a dead process left.
 * Fails with EBUSY if a living process has a fence for this address. */
int fence_new(const struct vip *ip, struct fence **ret);
/* With `keep_rules`, the copy that survives the process stays. */
void fence_free(struct fence *f, bool keep_rules);

/* Lets traffic pass until shortly before `deadline`, and restores tables that were flushed. The change is atomic. */
int fence_allow_until(struct fence *f, int64_t deadline);
int fence_block(struct fence *f);

#endif
