/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/multi/netif.h"

#include <stddef.h>
#include <string.h>

bool netif_is_host_local(const char *name)
{
	/* The name prefixes used by Docker, Podman, LXC, LXD, libvirt and the Kubernetes network plugins. */
	static const char *const begin[] = {"docker", "br-", "veth", "cni", "podman", "lxcbr", "lxdbr", "incusbr",
		"virbr", "vnet", "flannel", "cali", "cilium", "kube-", "weave"};

	for (size_t i = 0; i < sizeof(begin) / sizeof(begin[0]); i++)
		if (strncmp(name, begin[i], strlen(begin[i])) == 0)
			return true;
	return false;
}
