/* SPDX-License-Identifier: Apache-2.0 */
/* wiring_mdns.c: enables and disables mDNS discovery, and passes its results on. */
#include "daemon/io/rng_sodium.h"
#include "daemon/node_private.h"
#include "proto/base/text.h"

static void on_addr(void *arg, const struct peer_id *peer, const struct maddr *addr)
{
	struct node *n = arg;

	drive_addrs(n->drive, peer, addr, 1, CORE_ADDR_MDNS);
	if (n->contacts)
		contacts_add_hint(n->contacts, peer, addr);
}

/* A node advertises its cluster only after it has become a member. */
static bool get_cluster(void *arg, struct cluster_note *ret)
{
	const struct node *n = arg;

	if (!n->config->has_system_key || !core_is_member(n->core, &n->key.id))
		return false;
	(void)text_copy(ret->cluster_id, sizeof(ret->cluster_id), bytes_str(n->config->cluster_id)); /* it fits */
	ret->system = n->config->system_key;
	return true;
}

void node_configure_mdns(struct node *n)
{
	const struct mdns_discovery_opts opts = {.loop = n->loop,
		.rng = rng_system(),
		.self = n->self,
		.on_addr = on_addr,
		.cluster = get_cluster,
		.arg = n};

	if (n->config->discover.mdns && !n->nearby) {
		n->nearby = mdns_discovery_new(&opts);
	} else if (!n->config->discover.mdns) {
		mdns_discovery_free(n->nearby);
		n->nearby = NULL;
	}
}
