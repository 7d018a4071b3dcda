/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/multi/netif.h"

#include <stddef.h>
#include <string.h>

bool netif_is_host_local(const char *name)
{
	/* The name prefixes used by Docker, Podman, LXC, LXD, libvirt and the Kubernetes network plugins. */
	static const char *const prefixes[] = {"docker", "br-", "veth", "cni", "podman", "lxcbr", "lxdbr", "incusbr",
		"virbr", "vnet", "flannel", "cali", "cilium", "kube-", "weave"};

	for (size_t i = 0; i < sizeof(prefixes) / sizeof(prefixes[0]); i++)
		if (strncmp(name, prefixes[i], strlen(prefixes[i])) == 0)
			return true;
	return false;
}
