/* SPDX-License-Identifier: Apache-2.0 */
/* connections.h: resets the TCP connections of virtual IPs while those can still send.
 *
 * A client that only waits sends nothing, so it would never learn that its server has lost the address. A thread does
 * this:
 *
 * 1. It adds a table that drops new requests (ruleset.h). A client that reconnects at once repeats its request a second
 *    later, and reaches the next holder.
 * 2. It destroys the sockets of the addresses, as `ss --kill` does, so the kernel sends resets through the fence. That
 *    includes the sockets to which NAT leads, on this server and in its containers. A socket with unacknowledged data
 *    gets a moment to deliver it.
 *
 * A connection that NAT forwards to another host has no socket here, so it stays and may survive the move. */
#ifndef P2POS_SUPERVISOR_ADDRESS_CONNECTIONS_H
#define P2POS_SUPERVISOR_ADDRESS_CONNECTIONS_H

#include "cli/supervisor/resource/address/link.h"

/* Returns a descriptor that becomes readable when the resets have been sent, or -1 with errno. `count` is not 0. */
int connections_begin_reset(const struct vip *ips, size_t count);
/* Returns 0, EAGAIN while the thread is at work, or why connections remain. Only the first result is valid. */
int connections_read_result(int fd);
/* Ends the thread and its table, also before the result, and closes the descriptor. Does not block. */
void connections_end_reset(int fd);

#endif
