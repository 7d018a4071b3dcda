/* SPDX-License-Identifier: Apache-2.0 */
/* control.h: the packets that change the sets of the fence (ruleset.h), and the queries that confirm their effect.
 *
 * A control packet passes every copy of the rules, whichever process owns it, and neither changes the ruleset nor waits
 * for its lock. It is sent on the loopback interface, which needs CAP_NET_RAW.
 *
 * It is an IPv4 packet of protocol 253 for the inet tables, because the interface may lack IPv6, and an ARP packet for
 * the arp tables. The netdev tables have protocol 254. The command is in the field "identification" or "operation", and
 * an IPv4 address is the source. The ticket, the size of the address and an IPv6 address follow the header.
 *
 * A packet can be late. Therefore the rules accept a command that lets traffic pass only with a ticket, which lasts for
 * 20 ms. What the sender finds out after it has seen the ticket in the kernel is at most that old when the command
 * takes effect, however long the sender or the packet is stalled.
 *
 * Functions return 0 or an errno value. Those for one family skip the addresses that its tables do not have. */
#ifndef P2POS_SUPERVISOR_ADDRESS_CONTROL_H
#define P2POS_SUPERVISOR_ADDRESS_CONTROL_H

#include "cli/supervisor/resource/address/link.h"
#include "cli/supervisor/resource/address/nft.h"

#define CONTROL_INTERFACE 1   /* the index of the loopback interface in every network namespace */
#define CONTROL_TICK_MS   10  /* the kernel counts a timeout in ticks of up to this length */
#define CONTROL_TICKET_MS 20  /* two ticks, so a ticket lasts for at least one */
#define CONTROL_POLL_MS   2   /* for a packet that the kernel has not handled within the system call */
#define CONTROL_BATCH_MAX 16  /* addresses per ticket; a slow machine must handle them before it expires */
#define CONTROL_STEPS     26  /* see control_step_ms() */

/* The format of the tables. A table obeys only the packets of its format. */
#define CONTROL_FORMAT 2

/* The high byte is 0x80 plus the format of the tables. The values are not ARP operations that a kernel would act on. */
enum control_command {
	CONTROL_TICKET = 0x8000 + (CONTROL_FORMAT << 8),
	CONTROL_RELEASE, /* takes the address out of the fence; needs a ticket */
	CONTROL_BLOCK,   /* CONTROL_BLOCK + N lets traffic pass for the timeout of step N; that needs a ticket */
	CONTROL_LAST = CONTROL_BLOCK + CONTROL_STEPS,
};

/* Offsets from the network header. */
struct control_layout {
	size_t command, ticket, address_size, ipv4, ipv6;
};
const struct control_layout *control_get_layout(uint16_t family);
uint8_t control_get_protocol(uint16_t family);

/* A timeout is a constant of its rule, so each length needs a rule. Step 0 is 0 ms. */
int64_t control_step_ms(int step);
/* The last step that is no longer than `ms`, or 0. */
int control_find_step(int64_t ms);
/* The steps are few and a timeout is at most a term, so it can end well before the `left_ms` that remain. Returns the
 * delay after which it must be sent again, or -1 if it loses at most a sixteenth of the term. */
int64_t control_find_repeat_ms(int64_t left_ms, int64_t term_ms);

struct control {
	int packets;                /* a packet socket; borrowed */
	struct mnl_socket *queries; /* from nft_open(); borrowed */
	uint64_t ticket;            /* starts at random; each is sent once, so that a late copy cannot revive it */
};

int control_init(struct control *c, int packets, struct mnl_socket *queries);

/* Replaces the ticket that the functions below use. */
void control_change_ticket(struct control *c);
int control_send_ticket(const struct control *c, uint16_t family);
bool control_has_ticket(const struct control *c, const struct nft_table *t);

/* Each of these takes at most CONTROL_BATCH_MAX addresses. */
int control_send(const struct control *c, uint16_t family, int command, const struct vip *ips, size_t count);
/* Reads how long the traffic of the addresses may pass. Fails with ENOENT unless that of each may. */
int control_read_timeouts(const struct control *c, const struct nft_table *t, const struct vip *ips, size_t count,
	struct nft_timeouts *ret);
bool control_are_blocked(const struct control *c, const struct nft_table *t, const struct vip *ips, size_t count);
bool control_are_released(const struct control *c, const struct nft_table *t, const struct vip *ips, size_t count);

#endif
