/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/multi/netif.h"

#include "tests/lib/p2ptest.h"

static void only_container_and_vm_interfaces_are_host_local(void **state)
{
	static const char *const inner[] = {"docker0", "br-5f0e1b2c3d4e", "veth12ab", "cni0", "virbr0", "lxdbr0"};
	static const char *const outer[] = {"eth0", "enp3s0", "br0", "bridge0", "wg0", "tun0", "tailscale0", "bond0", "lo"};

	(void)state;
	for (size_t i = 0; i < sizeof(inner) / sizeof(inner[0]); i++)
		assert_true(netif_is_host_local(inner[i]));
	for (size_t i = 0; i < sizeof(outer) / sizeof(outer[0]); i++)
		assert_false(netif_is_host_local(outer[i]));
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(only_container_and_vm_interfaces_are_host_local)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
