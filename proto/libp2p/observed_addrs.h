/* SPDX-License-Identifier: Apache-2.0 */
/* observed_addrs.h: the public addresses at which peers see this node (nat-protocol.md section 5).
 *
 * Different peers may see different addresses at the same time, for example behind a symmetric NAT or with two
 * providers. But if one peer reports another IP address than before, this node has been renumbered, and all reports of
 * the former address are dropped. */
#ifndef P2POS_LIBP2P_OBSERVED_ADDRS_H
#define P2POS_LIBP2P_OBSERVED_ADDRS_H

#include "proto/multi/maddr.h"

#define OBSERVED_ADDRS_MAX 8 /* beyond it, the oldest repeated report is dropped, or else the oldest one */

struct observed_addr {
	struct peer_id by;
	struct maddr_ip ip; /* the port is that of QUIC, and 0 for TCP, whose source port cannot be dialed */
};

/* Zero is empty. The owner may read the fields. */
struct observed_addrs {
	struct observed_addr at[OBSERVED_ADDRS_MAX]; /* newest first */
	size_t count;
	struct maddr_ip former; /* the IP address that was dropped last, unless it has been reported since */
};

/* Records a report, unless the address is not public. Returns true if the IP address is new, or if this peer has
 * reported another address before. */
bool observed_addrs_note(struct observed_addrs *o, const struct peer_id *by, const struct maddr *addr);

/* Whether report `i` has the same IP address as a newer one. */
bool observed_addrs_is_repeated(const struct observed_addrs *o, size_t i);

#endif
