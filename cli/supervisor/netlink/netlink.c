/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/netlink/netlink.h"

#include <errno.h>
#include <string.h>

struct mnl_socket *netlink_open(unsigned groups)
{
	struct mnl_socket *s = mnl_socket_open2(NETLINK_ROUTE, SOCK_CLOEXEC | SOCK_NONBLOCK);

	if (s && mnl_socket_bind(s, groups, MNL_SOCKET_AUTOPID) != 0) {
		int error = errno;

		mnl_socket_close(s);
		errno = error;
		return NULL;
	}
	return s;
}

struct nlmsghdr *netlink_begin(struct netlink_request *r, uint16_t type, uint16_t flags)
{
	struct nlmsghdr *h;

	memset(r, 0, sizeof(*r));
	h = mnl_nlmsg_put_header(r->bytes);
	h->nlmsg_type = type;
	h->nlmsg_flags = NLM_F_REQUEST | flags;
	return h;
}

int netlink_exchange(struct mnl_socket *s, const struct nlmsghdr *request, mnl_cb_t on_reply, void *arg)
{
	_Alignas(struct nlmsghdr) char reply[NETLINK_REPLY_SIZE];
	ssize_t size;
	int error = 0;

	if (mnl_socket_sendto(s, request, request->nlmsg_len) < 0)
		return errno;
	while ((size = mnl_socket_recvfrom(s, reply, sizeof(reply))) > 0)
		if (!error && mnl_cb_run(reply, (size_t)size, 0, 0, on_reply, arg) == MNL_CB_ERROR)
			error = errno;
	return error || size == 0 || errno == EAGAIN ? error : errno;
}
