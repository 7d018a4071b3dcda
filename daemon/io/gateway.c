/* SPDX-License-Identifier: Apache-2.0 */
/* The routes are read by netlink, because ProcSubset=pid in the unit hides /proc/net/route. */
#include "daemon/io/gateway.h"

#include <linux/rtnetlink.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define REPLY_BYTES 32768 /* the largest part of a dump that the kernel sends */
#define PARTS_MAX   64    /* of a dump; the default route comes first, so the rest of a huge table is not read */

struct route {
	uint32_t gateway; /* 0: none */
	uint32_t metric;
};

static void read_attributes(const struct rtattr *a, int len, struct route *route)
{
	for (; RTA_OK(a, len); a = RTA_NEXT(a, len)) {
		if (a->rta_type == RTA_GATEWAY && RTA_PAYLOAD(a) == sizeof(route->gateway))
			memcpy(&route->gateway, RTA_DATA(a), sizeof(route->gateway));
		else if (a->rta_type == RTA_PRIORITY && RTA_PAYLOAD(a) == sizeof(route->metric))
			memcpy(&route->metric, RTA_DATA(a), sizeof(route->metric));
	}
}

/* Replaces `best` if the message describes a default route with a gateway and a lower metric. */
static void consider_route(const struct nlmsghdr *h, struct route *best)
{
	const struct rtmsg *m = NLMSG_DATA(h);
	struct route route = {0};

	if (h->nlmsg_type != RTM_NEWROUTE || h->nlmsg_len < NLMSG_SPACE(sizeof(*m)) || m->rtm_dst_len != 0 ||
		m->rtm_table != RT_TABLE_MAIN)
		return;
	read_attributes(RTM_RTA(m), (int)RTM_PAYLOAD(h), &route);
	if (route.gateway && (!best->gateway || route.metric < best->metric))
		*best = route;
}

/* The kernel prepares each part of a dump before recv() is called, so this does not wait. */
static void read_routes(int fd, struct route *best)
{
	_Alignas(struct nlmsghdr) char reply[REPLY_BYTES];

	for (int part = 0; part < PARTS_MAX; part++) {
		ssize_t len = recv(fd, reply, sizeof(reply), MSG_DONTWAIT);

		if (len <= 0)
			return;
		for (const struct nlmsghdr *h = (const void *)reply; NLMSG_OK(h, len); h = NLMSG_NEXT(h, len))
			consider_route(h, best);
	}
}

bool gateway_find(struct maddr_ip *ret)
{
	const struct {
		struct nlmsghdr head;
		struct rtmsg body;
	} request = {
		.head = {.nlmsg_len = sizeof(request),
			.nlmsg_type = RTM_GETROUTE,
			.nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP},
		.body = {.rtm_family = AF_INET},
	};
	struct route best = {0};
	int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);

	if (fd < 0)
		return false;
	if (send(fd, &request, sizeof(request), 0) == (ssize_t)sizeof(request))
		read_routes(fd, &best);
	close(fd);
	if (!best.gateway)
		return false;
	*ret = (struct maddr_ip){.family = 4};
	memcpy(ret->ip, &best.gateway, sizeof(best.gateway));
	return true;
}
