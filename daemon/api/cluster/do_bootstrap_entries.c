/* SPDX-License-Identifier: Apache-2.0 */
/* bootstrap.add and bootstrap.disable: edit the bootstrap entries that supplement init_connections. */
#include "daemon/api/dispatch.h"
#include "daemon/control/face.h"
#include "proto/base/err.h"

static struct answer *set_entry(struct call *c, bool on)
{
	const struct control_node *n = call_node(c);
	const char *address = call_text(c, "address");
	bool changed = false;

	switch (n->seeds->change(n, bytes_str(address), on, &changed)) {
	case 0: return call_ok(c, json_pack("{s:b, s:s}", "changed", changed, "address", address));
	case P2P_ERR_NOT_FOUND:
		return call_fail_with(c, RPC_ERR_NOT_FOUND, NULL, "list the added addresses: p2posctl bootstrap list",
			"%s is not among the added addresses", address);
	case P2P_ERR_DENIED:
		return call_fail_with(c, RPC_ERR_UNSUPPORTED, NULL,
			"show the configured addresses: p2posctl config get init_connections",
			"%s is set in the configuration file and must be changed there", address);
	case P2P_ERR_FULL:
		return call_fail_with(c, RPC_ERR_UNSUPPORTED, NULL,
			"disable an address that is no longer needed; list them: p2posctl bootstrap list",
			"the limit of added bootstrap addresses is reached");
	default:
		return call_refuse_param(
			c, "address", "must be a multiaddr or a DNS name, an IP address, or HOST:PORT");
	}
}

struct answer *do_BOOTSTRAP_ADD(struct call *c)
{
	return set_entry(c, true);
}

struct answer *do_BOOTSTRAP_DISABLE(struct call *c)
{
	return set_entry(c, false);
}
