/* SPDX-License-Identifier: Apache-2.0 */
/* containers.h: finds the network namespaces of this server's containers. */
#ifndef P2POS_SUPERVISOR_ADDRESS_CONTAINERS_H
#define P2POS_SUPERVISOR_ADDRESS_CONTAINERS_H

#include <stddef.h>

#define CONTAINERS_MAX 256 /* further ones are left out */

struct mnl_socket;

/* Calls `open_socket` in each namespace that has a process and a link to the caller's, such as a veth pair. Returns the
 * number of sockets. Finds none without CAP_SYS_ADMIN, as in the sandbox. The calling thread stays in the last
 * of these namespaces, so it must have opened its other sockets before. */
size_t containers_open_sockets(struct mnl_socket *(*open_socket)(void), struct mnl_socket *ret[CONTAINERS_MAX]);

#endif
