/* SPDX-License-Identifier: Apache-2.0 */
/* ruleset.h: the nftables rules of the fence (fence.h). They are the same for all services and never change. Control
 * packets (control.h) fill the sets.
 *
 *   table inet p2pos_fence2 {
 *       set guarded4      the addresses of all services
 *       set held4         those whose traffic may pass, each with a timeout
 *       set forwarded4    flows that pass through this server from the holder
 *       set tickets
 *       chain prerouting {
 *           ip daddr @held4 accept
 *           iif lo  ip protocol 253  ip id is a command  goto control
 *           ip daddr != @guarded4 accept
 *           fib daddr type local  goto fenced
 *       }
 *       chain forward     { ip saddr @guarded4  update @forwarded4 { destination and ports } }
 *       chain postrouting {
 *           ip saddr @held4 accept
 *           ip saddr != @guarded4 accept
 *           destination and ports != @forwarded4  goto fenced
 *       }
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
 * these rules cover them. For IPv4, a table of the arp family drops outgoing ARP packets likewise. A new table is
 * empty, and lets everything pass.
 *
 * Without the lease, a packet may leave with the address as its source only if it has arrived with that source. So a
 * standby still routes between the holder and its own containers. The forward chain sees a packet before NAT or IPVS
 * changes its source, and the postrouting chain afterwards. A `ct` expression would be simpler, but would turn on
 * connection tracking for the whole server.
 *
 * Likewise, a packet that arrives for the address must keep that destination. The prerouting chain ends by tagging
 * the packet. The chain after_nat removes the tag, and drops the packet if its destination has changed.
 *
 * A flowtable skips these chains, so a netdev table applies the same rule on its devices (flowtables.h). It tags each
 * packet that arrives with another source, removes the tag if no flowtable has taken the packet, and checks the source
 * of tagged packets as they leave. Requests for a fenced address get further tags, for a check of their destination.
 *
 * `nft list ruleset` must give a file that loads, and that cannot change the fence. The name of each table therefore
 * ends with a space, which nft(8) prints but does not parse, so the file describes other tables. Those with the flag
 * "owner" end with the nft process. The others stay, but drop nothing: two of their chains, whose names differ only by
 * such a space, have become one.
 *
 * A change of the packets, or of their effect on the sets, needs a new format number (CONTROL_FORMAT). */
#ifndef P2POS_SUPERVISOR_ADDRESS_RULESET_H
#define P2POS_SUPERVISOR_ADDRESS_RULESET_H

#include "cli/supervisor/resource/address/control.h"

#define RULESET_PREFIX  "p2pos_"
#define RULESET_TICKETS "tickets"
#define RULESET_EGRESS  "egress" /* one of the chains on the devices of flowtables */

/* In the order in which a packet passes them. See copies.h. */
enum ruleset_copy { RULESET_OWNED_C, RULESET_OWNED_A, RULESET_OWNED_B, RULESET_ORDINARY, RULESET_COPIES };
enum ruleset_set { RULESET_GUARDED, RULESET_HELD };

struct nft_table ruleset_name_table(uint16_t family, enum ruleset_copy copy);
/* What the ordinary table becomes when it is saved and loaded. */
struct nft_table ruleset_name_loaded_table(uint16_t family);

/* `size` is that of an address: 4 or 16. */
const char *ruleset_name_set(enum ruleset_set set, size_t size);
bool ruleset_covers(uint16_t family, size_t size);
/* Returns 0 or an errno value. A missing table guards nothing. */
int ruleset_list_guarded(struct mnl_socket *s, const struct nft_table *t,
	void (*visit)(const void *address, size_t size, void *arg), void *arg);

/* Creates the table `t` with the rules of this copy. */
void ruleset_put(struct nft_batch *b, const struct nft_table *t, enum ruleset_copy copy);
/* Adds the chains for flowtables to a netdev table. `devices` ends with NULL. */
void ruleset_put_device_hooks(
	struct nft_batch *b, const struct nft_table *t, enum ruleset_copy copy, const char **devices);
void ruleset_put_device_hooks_removal(struct nft_batch *b, const struct nft_table *t);
/* Creates the table of retired.h. It has the chains for traffic, but accepts an address that is local. */
void ruleset_put_retired(struct nft_batch *b, const struct nft_table *t, const struct vip *ips, size_t count);
/* Creates the table of connections.h. It drops requests for new TCP connections while an address is local. */
void ruleset_put_closing(struct nft_batch *b, const struct nft_table *t, const struct vip *ips, size_t count);

#endif
