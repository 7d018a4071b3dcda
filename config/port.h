/* SPDX-License-Identifier: Apache-2.0 */
/* port.h: tests whether p2posd could listen on an address. */
#ifndef P2POS_CONFIG_PORT_H
#define P2POS_CONFIG_PORT_H

#include "proto/multi/maddr.h"

/* Binds a TCP socket as a listener does, and closes it. Returns 0 or an errno value, such as EADDRINUSE, or
 * EADDRNOTAVAIL if this host lacks the address. Port 0 tests only the address. Any thread may call it. */
int port_try_bind(const struct maddr_ip *addr);

#endif
