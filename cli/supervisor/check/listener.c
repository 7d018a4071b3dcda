/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/check/listener.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/sock_diag.h>
#include <string.h>

#include "cli/supervisor/netlink/netlink.h"
#include "proto/multi/ip.h"

static int on_socket(const struct nlmsghdr *h, void *ret)
{
	const struct inet_diag_msg *m = mnl_nlmsg_get_payload(h);

	if (mnl_nlmsg_get_payload_len(h) >= sizeof(*m))
		*(struct listener *)ret =
			(struct listener){(uint64_t)m->id.idiag_cookie[1] << 32 | m->id.idiag_cookie[0], m->idiag_uid};
	return MNL_CB_OK;
}

/* Without a remote address, the kernel's lookup of a connection ends at the listener. */
struct listener listener_find(const struct maddr_ip *at)
{
	struct netlink_request r;
	struct nlmsghdr *h = netlink_begin(&r, SOCK_DIAG_BY_FAMILY, 0);
	struct inet_diag_req_v2 *q = mnl_nlmsg_put_extra_header(h, sizeof(*q));
	struct mnl_socket *s = mnl_socket_open2(NETLINK_SOCK_DIAG, SOCK_CLOEXEC | SOCK_NONBLOCK);
	struct listener found = {0};

	if (!s)
		return found;
	*q = (struct inet_diag_req_v2){at->family == 4 ? AF_INET : AF_INET6, IPPROTO_TCP,
		.id = {.idiag_sport = htons(at->port), .idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}}};
	memcpy(q->id.idiag_src, at->ip, sizeof(at->ip));
	if (netlink_exchange(s, h, on_socket, &found) == ENOENT)
		found.id = LISTENER_NONE;
	mnl_socket_close(s);
	return found;
}

uint64_t listener_identify(const char *address, uint16_t port)
{
	struct maddr_ip at;

	if (!ip_parse(bytes_str(address), &at))
		return 0;
	at.port = port;
	return (at.family == 4 ? at.ip[0] == IN_LOOPBACKNET : strcmp(address, "::1") == 0) ? listener_find(&at).id : 0;
}
