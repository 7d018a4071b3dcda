/* SPDX-License-Identifier: Apache-2.0 */
/* ruleset.h: the nftables rules of the fence (fence.h). They are the same for all services and never change. Control
 * packets (control.h) fill the sets.
 *
 *   table inet p2pos_fence1 {
 *       set guarded4      the addresses of all services
 *       set held4         those whose traffic may pass, each with a timeout
 *       set tickets
 *       chain prerouting {
 *           ip daddr @held4 accept
 *           iif lo  ip protocol 253  ip id is a command  goto control
 *           ip daddr != @guarded4 accept
 *           fib daddr type local  goto fenced
 *       }
 *       chain postrouting { likewise for ip saddr }
 *       chain fenced      { drop }
 *       chain control {
 *           TICKET    add @tickets { ticket timeout 20ms }
 *           BLOCK     add @guarded4 { address }  delete @held4 { address }
 *           the rest needs ticket @tickets:
 *           RELEASE   delete @guarded4 { address }  delete @held4 { address }
 *           BLOCK+N   add @guarded4 { address }  update @held4 { address timeout of step N }
 *       }
 *   }
 *
 * IPv6 addresses have sets and rules of the same form. Neighbor advertisements have the address as their source, so
 * these rules cover them. For IPv4, a table of the arp family drops outgoing ARP packets likewise. The rules apply only
 * to an address that is on this server: a standby still reaches the holder, routes to it, and receives its
 * announcements. A new table is empty, and lets everything pass.
 *
 * `nft list ruleset` must give a file that loads, and that cannot change the fence. The name of each table therefore
 * ends with a space, which nft(8) prints but does not parse, so the file describes other tables. Those with the flag
 * "owner" end with the nft process. The others stay, but drop nothing: two of their chains, whose names differ only by
 * such a space, have become one.
 *
 * A change of the rules or packets needs a new format number, in the names and in enum control_command. */
#ifndef P2POS_SUPERVISOR_ADDRESS_RULESET_H
#define P2POS_SUPERVISOR_ADDRESS_RULESET_H

#include "cli/supervisor/address/nft.h"

#define RULESET_PREFIX  "p2pos_"
#define RULESET_TICKETS "tickets"

/* In the order in which a packet passes them. See copies.h. */
enum ruleset_copy { RULESET_OWNED_A, RULESET_OWNED_B, RULESET_ORDINARY, RULESET_COPIES };
enum ruleset_set { RULESET_GUARDED, RULESET_HELD };

struct nft_table ruleset_name_table(uint16_t family, enum ruleset_copy copy);
/* What the ordinary table becomes when it is saved and loaded. */
struct nft_table ruleset_name_loaded_table(uint16_t family);

/* `size` is that of an address: 4 or 16. */
const char *ruleset_name_set(enum ruleset_set set, size_t size);
bool ruleset_covers(uint16_t family, size_t size);

/* Creates the table `t` with the rules of this copy. */
void ruleset_put(struct nft_batch *b, const struct nft_table *t, enum ruleset_copy copy);

#endif
