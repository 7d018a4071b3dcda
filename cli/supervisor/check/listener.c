/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/check/listener.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/sock_diag.h>
#include <string.h>

#include "cli/supervisor/netlink/netlink.h"

static int on_socket(const struct nlmsghdr *h, void *ret_cookie)
{
	const struct inet_diag_msg *m = mnl_nlmsg_get_payload(h);

	if (mnl_nlmsg_get_payload_len(h) >= sizeof(*m))
		*(uint64_t *)ret_cookie = (uint64_t)m->id.idiag_cookie[1] << 32 | m->id.idiag_cookie[0];
	return MNL_CB_OK;
}

/* Without a remote address, the kernel's lookup of a connection ends at the listener. */
uint64_t listener_identify(const char *address, uint16_t port)
{
	struct netlink_request r;
	struct nlmsghdr *h = netlink_begin(&r, SOCK_DIAG_BY_FAMILY, 0);
	struct inet_diag_req_v2 *q = mnl_nlmsg_put_extra_header(h, sizeof(*q));
	struct mnl_socket *s;
	uint64_t cookie = 0;

	*q = (struct inet_diag_req_v2){.sdiag_protocol = IPPROTO_TCP,
		.id = {.idiag_sport = htons(port), .idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}}};
	if (inet_pton(AF_INET, address, q->id.idiag_src) == 1 && ntohl(q->id.idiag_src[0]) >> 24 == IN_LOOPBACKNET)
		q->sdiag_family = AF_INET;
	else if (strcmp(address, "::1") == 0 && inet_pton(AF_INET6, address, q->id.idiag_src) == 1)
		q->sdiag_family = AF_INET6;
	else
		return 0;
	s = mnl_socket_open2(NETLINK_SOCK_DIAG, SOCK_CLOEXEC | SOCK_NONBLOCK);
	if (!s)
		return 0;
	if (netlink_exchange(s, h, on_socket, &cookie) == ENOENT)
		cookie = LISTENER_NONE;
	mnl_socket_close(s);
	return cookie;
}
