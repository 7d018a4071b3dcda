/* SPDX-License-Identifier: Apache-2.0 */
/* retiring.h: lets a new listening socket be bound while the one that it replaces is still open.
 *
 * 0.0.0.0:4100 and 10.0.0.1:4100 exclude each other. Closing the old socket first would leave none if the new one then
 * fails. It would not even free the port, while systemd has a copy or QUIC connections use it. So both sockets get
 * SO_REUSEPORT for the duration of the bind. A socket of another program still conflicts.
 *
 * The retiring sockets are those marked here, and the inherited ones that have not been taken (handover.h). */
#ifndef P2POS_IO_RETIRING_H
#define P2POS_IO_RETIRING_H

#include "proto/multi/maddr.h"

/* The call may be repeated. Pass false before closing the descriptor. */
void retiring_set(int fd, bool is_retiring);
/* Call this with true before `fd` is bound to `addr`, and with false once it listens. */
void retiring_share_port(int fd, const struct maddr_ip *addr, bool is_shared);

#endif
