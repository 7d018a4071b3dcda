/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/address/containers.h"

#include <fcntl.h>
#include <glob.h>
#include <linux/net_namespace.h>
#include <linux/rtnetlink.h>
#include <sched.h>
#include <unistd.h>

#include "cli/supervisor/netlink/netlink.h"

static int read_id(const struct nlmsghdr *h, void *arg)
{
	const struct nlattr *a = mnl_nlmsg_get_payload_offset(h, sizeof(struct rtgenmsg));

	if (mnl_attr_get_type(a) == NETNSA_NSID)
		*(int32_t *)arg = (int32_t)mnl_attr_get_u32(a);
	return MNL_CB_OK;
}

/* The kernel numbers the namespaces to which the links of ours lead. Negative for any other. */
static int32_t find_id(struct mnl_socket *s, int namespace)
{
	struct netlink_request r;
	struct nlmsghdr *h = netlink_begin(&r, RTM_GETNSID, 0);
	int32_t id = NETNSA_NSID_NOT_ASSIGNED;

	(void)mnl_nlmsg_put_extra_header(h, sizeof(struct rtgenmsg));
	mnl_attr_put_u32(h, NETNSA_FD, (uint32_t)namespace);
	(void)netlink_exchange(s, h, read_id, &id);
	return id;
}

size_t containers_open_sockets(struct mnl_socket *(*open_socket)(void), struct mnl_socket *ret[CONTAINERS_MAX])
{
	struct mnl_socket *home = netlink_open(0);
	int32_t ids[CONTAINERS_MAX];
	size_t count = 0;
	glob_t paths = {0};

	if (!home)
		return 0;
	(void)glob("/proc/[0-9]*/ns/net", GLOB_NOSORT, NULL, &paths);
	for (size_t i = 0; i < paths.gl_pathc && count < CONTAINERS_MAX; i++) {
		const int namespace = open(paths.gl_pathv[i], O_RDONLY | O_CLOEXEC);
		size_t known = 0;

		if (namespace < 0)
			continue;
		ids[count] = find_id(home, namespace);
		while (ids[known] != ids[count])
			known++;
		if (ids[count] >= 0 && known == count && setns(namespace, CLONE_NEWNET) == 0) {
			ret[count] = open_socket();
			count += ret[count] != NULL;
		}
		close(namespace);
	}
	globfree(&paths);
	mnl_socket_close(home);
	return count;
}
