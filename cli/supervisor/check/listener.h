/* SPDX-License-Identifier: Apache-2.0 */
/* listener.h: identifies the socket on which a local application listens. A restart replaces it, however quick it is.
 */
#ifndef P2POS_SUPERVISOR_CHECK_LISTENER_H
#define P2POS_SUPERVISOR_CHECK_LISTENER_H

#include <stdint.h>

/* Returns the kernel's number of the socket that accepts TCP connections there. Returns 0 if there is none, if
 * `address` is no loopback address, or if the kernel does not tell. Never blocks. */
uint64_t listener_identify(const char *address, uint16_t port);

#endif
