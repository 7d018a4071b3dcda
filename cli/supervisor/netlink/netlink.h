/* SPDX-License-Identifier: Apache-2.0 */
/* netlink.h: requests to rtnetlink, which the kernel answers within the system call. */
#ifndef P2POS_SUPERVISOR_NETLINK_NETLINK_H
#define P2POS_SUPERVISOR_NETLINK_NETLINK_H

#include <libmnl/libmnl.h>

#define NETLINK_REQUEST_SIZE 256
#define NETLINK_REPLY_SIZE   32768 /* the largest message of a dump */
#define NETLINK_DUMP_TRIES   8     /* a dump that concurrent changes interrupt this often fails with EINTR */

struct netlink_request {
	_Alignas(struct nlmsghdr) char bytes[NETLINK_REQUEST_SIZE];
};

/* A non-blocking socket that receives the events of `groups`; NULL with errno set on failure. */
struct mnl_socket *netlink_open(unsigned groups);
struct nlmsghdr *netlink_begin(struct netlink_request *r, uint16_t type, uint16_t flags);
/* Reads until the socket is empty, also after an error, so that no reply is left for the next request. Returns 0 or an
 * errno value. */
int netlink_exchange(struct mnl_socket *s, const struct nlmsghdr *request, mnl_cb_t on_reply, void *arg);

#endif
