/* SPDX-License-Identifier: Apache-2.0 */
/* listener.h: identifies the socket on which a local application listens. A restart replaces it, however quick it is.
 */
#ifndef P2POS_SUPERVISOR_CHECK_LISTENER_H
#define P2POS_SUPERVISOR_CHECK_LISTENER_H

#include <stdint.h>

#include "proto/multi/maddr.h"

#define LISTENER_NONE UINT64_MAX

struct listener {
	uint64_t id; /* as listener_identify() returns it */
	uint32_t uid;
};

/* Returns the kernel's number of the socket that accepts TCP connections there, or LISTENER_NONE. Returns 0 if
 * `address` is no loopback address, or if the kernel does not tell. Never blocks. */
uint64_t listener_identify(const char *address, uint16_t port);
/* The same for any address. */
struct listener listener_find(const struct maddr_ip *at);

#endif
