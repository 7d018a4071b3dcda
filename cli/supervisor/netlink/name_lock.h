/* SPDX-License-Identifier: Apache-2.0 */
/* name_lock.h: a lock between the supervisors of one network namespace.
 *
 * It is a name in the abstract socket namespace, so it needs no writable directory and ends with its process. Such a
 * name has no permissions. It therefore counts only if its socket belongs to root or to the user of this process. */
#ifndef P2POS_SUPERVISOR_NETLINK_NAME_LOCK_H
#define P2POS_SUPERVISOR_NETLINK_NAME_LOCK_H

#include <stdbool.h>
#include <sys/socket.h>
#include <sys/un.h>

/* Returns 0 and the socket that holds the lock, EBUSY if a supervisor holds it, or another errno value. EADDRINUSE
 * means that any user may have taken the name, which must not keep the caller from its work. Does not block. */
int name_lock_take(const struct sockaddr_un *name, socklen_t size, int *ret_fd);
/* Whether the other end of a connection belongs to root or to the user of this process. */
bool name_lock_trusts_peer(int fd);

#endif
