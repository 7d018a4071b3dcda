/* SPDX-License-Identifier: Apache-2.0 */
/* wiring_discovery.c: connects mDNS and the bootstrap entries to the rest of the node. */
#include <stdlib.h>
#include <string.h>

#include "daemon/io/rng_sodium.h"
#include "daemon/node_private.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/cluster/restore.h"
#include "proto/cluster/trust.h"

#define BOOTSTRAP_NOTE "bootstrap" /* the key of the extra entries in the database */

/* ---- mDNS ---- */

static void on_addr(void *arg, const struct peer_id *peer, const struct maddr *addr, struct bytes note)
{
	struct node *n = arg;
	struct cluster_note cluster;

	if (cluster_note_parse(note, &cluster) == 0 && strcmp(cluster.cluster_id, n->config->cluster_id) == 0 &&
		system_keys_has(&n->config->system_keys, &cluster.system))
		core_note_announcement(n->core, peer, loop_now(n->loop));
	drive_addrs(n->drive, peer, addr, 1, CORE_ADDR_MDNS);
	if (n->contacts)
		contacts_add_hint(groups_find_table(n->groups, peer), peer, addr);
}

/* A node advertises its cluster only after it has become a member. */
static bool get_cluster(void *arg, struct cluster_note *ret)
{
	const struct node *n = arg;

	if (!n->config->system_keys.count || !core_is_member(n->core, &n->key.id))
		return false;
	(void)text_copy(ret->cluster_id, sizeof(ret->cluster_id), bytes_str(n->config->cluster_id)); /* it fits */
	ret->system = *core_system_key(n->core);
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

/* ---- bootstrap entries ---- */

void node_load_bootstrap_entries(struct node *n)
{
	for (size_t i = 0; i < n->start.note_count; i++)
		if (strcmp(n->start.notes[i].key, BOOTSTRAP_NOTE) == 0)
			extra_bootstrap_load(&n->extra_bootstrap, n->start.notes[i].value);
	node_apply_bootstrap_entries(n);
}

void node_apply_bootstrap_entries(struct node *n)
{
	struct config_bootstrap *all = xcalloc(CONFIG_BOOTSTRAP_MAX + EXTRA_BOOTSTRAP_MAX, sizeof(*all));
	size_t count = n->config->bootstrap_count;
	const struct config_bootstrap *e;

	memcpy(all, n->config->bootstrap, count * sizeof(*all));
	for (size_t i = 0; (e = extra_bootstrap_at(&n->extra_bootstrap, true, i)) != NULL; i++)
		all[count++] = *e;
	bootstrap_set(n->bootstrap, all, count);
	free(all);
}

int node_set_bootstrap_entry(struct node *n, struct bytes address, bool on, bool *ret_changed)
{
	struct buf record = BUF_WITH_MAX(STORE_RECORD_BYTES_MAX);
	int err = extra_bootstrap_set(&n->extra_bootstrap, n->config, address, on, &record, ret_changed);

	if (*ret_changed) {
		store_put_note(n->store, &(struct store_note){BOOTSTRAP_NOTE, buf_bytes(&record), .at_once = true});
		node_apply_bootstrap_entries(n);
		drive_bootstrap_now(n->drive);
	}
	buf_deinit(&record);
	return err;
}
