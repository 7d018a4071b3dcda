/* SPDX-License-Identifier: Apache-2.0 */
/* ruleset.h: the nftables rules of a fence (fence.h), and the packets that control them.
 *
 *   table inet p2pos_192_0_2_10 {
 *       set ipv4    { 192.0.2.10, 192.0.2.11 }
 *       set held    { flags dynamic,timeout }      has the element 0 while traffic may pass
 *       set tickets { flags dynamic,timeout }
 *       chain prerouting {
 *           iif lo ip protocol 253 ip saddr ID jump control
 *           ip daddr @ipv4  0 != @held  fib daddr type local  drop
 *       }
 *       chain output      { ip saddr @ipv4  0 != @held  drop }
 *       chain postrouting { ip saddr @ipv4  0 != @held  fib saddr type local  drop }
 *       chain control {
 *           ip id TICKET    add @tickets { ip daddr timeout 20ms }
 *           ip id BLOCK     delete @held { 0 }
 *           ip id BLOCK+N   ip daddr @tickets  update @held { 0 timeout N/16 of the term }     for N from 1 to 16
 *       }
 *   }
 *
 * IPv6 addresses have a set and rules of the same form. Neighbor advertisements have the address as their source, so
 * these rules cover them. For IPv4, a table of the arp family drops outgoing ARP packets likewise, and is controlled by
 * ARP packets. The rules apply only to an address that is on this server: a standby still reaches the holder, routes to
 * it, and receives its announcements.
 *
 * Only a process with CAP_NET_RAW can send a control packet. */
#ifndef P2POS_SUPERVISOR_ADDRESS_RULESET_H
#define P2POS_SUPERVISOR_ADDRESS_RULESET_H

#include "cli/supervisor/address/link.h"
#include "cli/supervisor/address/nft.h"

#define RULESET_PREFIX    "p2pos_"
#define RULESET_IPV4      "ipv4"
#define RULESET_IPV6      "ipv6"
#define RULESET_HELD      "held"
#define RULESET_TICKETS   "tickets"
#define RULESET_TICKET_MS 20 /* two ticks of the slowest kernel timer, so a ticket lasts for at least one */
#define RULESET_STEPS     16 /* a timeout is a constant of its rule, so each length needs a rule */

/* RULESET_BLOCK + N lets traffic pass for N steps. The values are not ARP operations that a kernel would act on. */
enum { RULESET_TICKET = 100, RULESET_BLOCK = 200 };

struct ruleset {
	const struct vip *ips;
	size_t count;
	uint32_t id;     /* distinguishes the control packets of the fences on one server */
	int64_t step_ms; /* at least 10: a timeout of zero ticks would never expire */
};

/* The table that is named after this address. */
struct nft_table ruleset_name_table(const struct vip *ip, uint16_t family, bool is_owned);

/* Creates the table. With `is_open` traffic passes for all steps, and otherwise it is blocked. */
void ruleset_put(struct nft_batch *b, const struct nft_table *t, const struct ruleset *r, bool is_open);

/* The element of RULESET_TICKETS for a serial number. */
uint32_t ruleset_make_ticket(uint32_t serial);

/* Sends a control packet through a packet socket to the tables of one family. Returns 0 or an errno value. */
int ruleset_send(int fd, const struct ruleset *r, uint16_t family, uint16_t command, uint32_t ticket);

#endif
