/* SPDX-License-Identifier: Apache-2.0 */
/* multicast.h: a group on the network segments of this machine: one door for each interface and family.
 *
 * A door hears what comes to the group on its own interface from somebody on that segment, by whatever port, and nothing
 * else; it shares its port with other programs. */
#ifndef P2POS_IO_MULTICAST_H
#define P2POS_IO_MULTICAST_H

#include "daemon/io/uv_loop.h"
#include "proto/base/bytes.h"
#include "proto/multi/maddr.h"

#define MULTICAST_LINKS_MAX 16 /* the rest is left out */
#define MULTICAST_IPS_MAX   8  /* addresses of an interface, likewise */
#define MULTICAST_PER_TURN  32 /* packets of one door; the next ones wait for the next turn */

struct multicast_link {
	unsigned index; /* of the interface */
	uint8_t family; /* 4 or 6 */
	size_t ip_count;
	struct maddr_ip ips[MULTICAST_IPS_MAX]; /* of the interface and family; ports 0 */
	uint8_t bits[MULTICAST_IPS_MAX];        /* of each that belong to its network */
};

/* Interfaces that are up and know multicast, without loopback and those that lead to containers of this
 * host alone (netif.h). */
size_t multicast_list_links(struct multicast_link ret[MULTICAST_LINKS_MAX]);

struct multicast_socket;

/* The door may be closed from inside. */
typedef void multicast_fn(void *arg, struct bytes packet);

/* `group` is of the link's family and has the port. Sends with the
 * highest hop limit. P2P_ERR_BUSY (somebody has the port for himself), P2P_ERR_IO. */
int multicast_open(struct loop *l, const struct multicast_link *link, const struct maddr_ip *group,
	multicast_fn *on_packet, void *arg, struct multicast_socket **ret);
/* Lost when the kernel has no room. */
void multicast_send(struct multicast_socket *d, struct bytes packet);
/* NULL is fine. */
void multicast_close(struct multicast_socket *d);

#endif
