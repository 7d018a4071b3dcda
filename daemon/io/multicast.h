/* SPDX-License-Identifier: Apache-2.0 */
/* multicast.h: multicast sockets, one per interface and address family.
 *
 * A socket receives only the packets that reach its group on its own interface from a host on that link, with any
 * source port. It shares its port with other programs. */
#ifndef P2POS_IO_MULTICAST_H
#define P2POS_IO_MULTICAST_H

#include "daemon/io/uv_loop.h"
#include "proto/base/bytes.h"
#include "proto/multi/maddr.h"

#define MULTICAST_LINKS_MAX 16 /* further links are ignored */
#define MULTICAST_IPS_MAX   8  /* addresses per link; further ones are ignored */
#define MULTICAST_PER_TURN  32 /* packets read per socket and loop turn; the rest wait for the next turn */

struct multicast_link {
	unsigned index; /* interface index */
	uint8_t family; /* 4 or 6 */
	size_t ip_count;
	struct maddr_ip ips[MULTICAST_IPS_MAX]; /* the interface's addresses of this family, with port 0 */
	uint8_t bits[MULTICAST_IPS_MAX];        /* the prefix length of each address */
};

/* Lists the interfaces that are up and support multicast, except loopback and those that lead only to local
 * containers (netif.h). Returns their number. */
size_t multicast_list_links(struct multicast_link ret[MULTICAST_LINKS_MAX]);

struct multicast_socket;

/* The callback may close the socket. */
typedef void multicast_fn(void *arg, struct bytes packet);

/* `group` has the link's family and includes the port. Packets are sent with the maximum hop limit. Returns
 * P2P_ERR_BUSY if another program has bound the port exclusively, or P2P_ERR_IO. */
int multicast_open(struct loop *l, const struct multicast_link *link, const struct maddr_ip *group,
	multicast_fn *on_packet, void *arg, struct multicast_socket **ret);
/* The packet is dropped if the send buffer is full. */
void multicast_send(struct multicast_socket *s, struct bytes packet);
/* Accepts NULL. */
void multicast_close(struct multicast_socket *s);

#endif
