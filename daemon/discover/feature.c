/* SPDX-License-Identifier: Apache-2.0 */
/* feature.c: connects the bootstrap entries, mDNS and the DHT to the node. */
#include "daemon/discover/feature.h"

#include <stdlib.h>
#include <string.h>

#include "daemon/control/face.h"
#include "daemon/io/rng_sodium.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/cluster/restore.h"
#include "proto/cluster/trust.h"

#define BOOTSTRAP_NOTE "bootstrap" /* the key of the extra entries in the database */
#define LOOKUP_MINUTES 5

/* ---- mDNS ---- */

static void on_nearby(void *arg, const struct peer_id *peer, const struct maddr *addr, struct bytes note)
{
	const struct control_node *n = arg;
	struct cluster_note cluster;

	if (cluster_note_parse(note, &cluster) == 0 && strcmp(cluster.cluster_id, n->config->cluster_id) == 0 &&
		system_keys_has(&n->config->system_keys, &cluster.system))
		core_note_announcement(n->core, peer, loop_now(n->loop));
	drive_addrs(n->drive, peer, addr, 1, CORE_ADDR_MDNS);
	features_notify(n, ON_PEER_NEARBY, .peer = peer, .addr = addr);
}

/* A node advertises its cluster only after it has become a member. */
static bool get_cluster(void *arg, struct cluster_note *ret)
{
	const struct control_node *n = arg;

	if (!n->config->system_keys.count || !core_is_member(n->core, swarm_self(n->swarm)))
		return false;
	(void)text_copy(ret->cluster_id, sizeof(ret->cluster_id), bytes_str(n->config->cluster_id)); /* it fits */
	ret->system = *core_system_key(n->core);
	return true;
}

static void configure_mdns(struct discovery_feature *f)
{
	const struct mdns_discovery_opts opts = {.loop = f->node->loop,
		.rng = rng_system(),
		.self = f->node->self,
		.on_addr = on_nearby,
		.cluster = get_cluster,
		.arg = f->node};

	if (f->node->config->discover.mdns && !f->mdns) {
		f->mdns = mdns_discovery_new(&opts);
	} else if (!f->node->config->discover.mdns) {
		mdns_discovery_free(f->mdns);
		f->mdns = NULL;
	}
}

void discovery_find(struct discovery_feature *f, const struct peer_id *peer)
{
	if (f->node->is_stopping)
		return;
	dht_find(f->dht, peer);
	if (f->mdns)
		mdns_discovery_query(f->mdns);
}

/* ---- bootstrap entries ---- */

/* There may be thousands of non-voting members. */
bool discovery_watches_records(const struct control_node *n)
{
	struct core_member self;

	return core_member_get(n->core, swarm_self(n->swarm), loop_wall(n->loop), loop_now(n->loop), &self) &&
	       !self.is_non_voting;
}

static bool is_reached(void *arg, const struct peer_id *peer)
{
	const struct control_node *n = arg;

	return peer_id_eq(peer, swarm_self(n->swarm)) || swarm_find(n->swarm, peer) != 0;
}

static void on_addr(void *arg, const struct peer_id *peer, const struct maddr *addr, bool from_dns)
{
	const struct control_node *n = arg;

	drive_addrs(n->drive, peer, addr, 1, from_dns ? CORE_ADDR_DNS : CORE_ADDR_CONFIG);
}

static void on_addr_gone(void *arg, const struct peer_id *peer, const struct maddr *addr)
{
	const struct control_node *n = arg;

	core_withdraw_addr(n->core, peer, addr);
}

static void apply_entries(struct discovery_feature *f)
{
	struct config_bootstrap *all = xcalloc(CONFIG_BOOTSTRAP_MAX + EXTRA_BOOTSTRAP_MAX, sizeof(*all));
	size_t count = f->node->config->bootstrap_count;
	const struct config_bootstrap *e;

	memcpy(all, f->node->config->bootstrap, count * sizeof(*all));
	for (size_t i = 0; (e = extra_bootstrap_at(&f->extra, true, i)) != NULL; i++)
		all[count++] = *e;
	bootstrap_set(f->bootstrap, all, count);
	free(all);
}

static bool get_seed(const struct control_node *n, size_t i, struct control_seed *ret)
{
	struct bootstrap_entry e;

	if (!bootstrap_at(discovery_of(n)->bootstrap, i, &e))
		return false;
	memset(ret, 0, sizeof(*ret));
	ret->is_added = i >= n->config->bootstrap_count;
	ret->is_dns = e.entry->type == BOOTSTRAP_DNS;
	if (ret->is_dns)
		text_copy(ret->address, sizeof(ret->address), bytes_str(e.entry->name));
	else
		maddr_text(&e.entry->maddr, ret->address);
	for (; ret->count < e.count && ret->count < CONTROL_SEED_ADDRS_MAX; ret->count++)
		ret->addrs[ret->count] = e.addrs[ret->count];
	ret->asked_at = e.asked_at;
	ret->err = e.err;
	ret->was_host = e.was_host;
	ret->doh_fault = dns_doh_error(n->dns);
	return true;
}

static bool get_disabled_seed(const struct control_node *n, size_t i, struct control_seed *ret)
{
	const struct config_bootstrap *e = extra_bootstrap_at(&discovery_of(n)->extra, false, i);

	if (!e)
		return false;
	*ret = (struct control_seed){.is_dns = e->type == BOOTSTRAP_DNS, .is_added = true, .asked_at = WALL_ZERO};
	if (ret->is_dns)
		text_copy(ret->address, sizeof(ret->address), bytes_str(e->name));
	else
		maddr_text(&e->maddr, ret->address);
	return true;
}

static int change_seed(const struct control_node *n, struct bytes address, bool on, bool *ret_changed)
{
	struct buf record = BUF_WITH_MAX(STORE_RECORD_BYTES_MAX);
	int err = extra_bootstrap_set(&discovery_of(n)->extra, n->config, address, on, &record, ret_changed);

	if (*ret_changed) {
		store_put_note(n->store, &(struct store_note){BOOTSTRAP_NOTE, buf_bytes(&record), .at_once = true});
		apply_entries(discovery_of(n));
		drive_bootstrap_now(n->drive);
	}
	buf_deinit(&record);
	return err;
}

struct lookup_call {
	const struct control_node *node;
	control_lookup_fn *on_done;
	void *arg;
};

static void on_looked_up(void *arg, const struct resolved *r)
{
	struct lookup_call *call = arg;
	const struct control_lookup out = {.text_count = r->text_count,
		.texts = r->texts,
		.addrs = r->text_addrs,
		.errs = r->text_errs,
		.found_count = r->addr_count,
		.found = r->addrs,
		.doh_fault = dns_doh_error(call->node->dns),
		.was_host = r->was_host,
		.txt_err = r->txt_err};

	call->on_done(call->arg, r->err, &out);
	free(call);
}

static void look_up(const struct control_node *n, const char *name, control_lookup_fn *on_done, void *arg)
{
	struct lookup_call *call = xcalloc(1, sizeof(*call));
	struct resolution *unused;
	struct maddr m;
	int err = name[0] == '/' ? maddr_parse(bytes_str(name), &m) : 0;

	*call = (struct lookup_call){n, on_done, arg};
	if (!err)
		err = name[0] == '/' ? resolve_maddr(n->loop, n->dns, &m, on_looked_up, call, &unused)
				     : resolve_name(n->loop, n->dns, name, on_looked_up, call, &unused);
	if (err) {
		free(call);
		on_done(arg, err, NULL);
	}
}

static unsigned run_bootstrap(const struct control_node *n)
{
	unsigned count = bootstrap_run(discovery_of(n)->bootstrap, true);

	drive_bootstrap_now(n->drive);
	return count;
}

/* ---- the table ---- */

static void start(void *state, struct control_node *n)
{
	static const struct control_seeds seeds = {.at = get_seed,
		.off_at = get_disabled_seed,
		.change = change_seed,
		.lookup = look_up,
		.run = run_bootstrap};
	struct discovery_feature *f = state;

	f->node = n;
	f->dht = dht_new(&(struct dht_opts){.loop = n->loop,
		.swarm = n->swarm,
		.streams = n->streams,
		.dialer = n->dialer,
		.core = n->core,
		.protocol = n->kad_protocol,
		.config = n->config});
	f->bootstrap = bootstrap_new(&(struct bootstrap_opts){.loop = n->loop,
		.dns = n->dns,
		.on_addr = on_addr,
		.on_gone = on_addr_gone,
		.is_reached = is_reached,
		.arg = n});
	for (size_t i = 0; i < n->start->note_count; i++)
		if (strcmp(n->start->notes[i].key, BOOTSTRAP_NOTE) == 0)
			extra_bootstrap_load(&f->extra, n->start->notes[i].value);
	apply_entries(f);
	n->seeds = &seeds;
}

static void reload(void *state)
{
	apply_entries(state);
	configure_mdns(state);
}

static void on_event(void *state, const struct feature_event *e)
{
	struct discovery_feature *f = state;

	if (e->kind == ON_READY)
		configure_mdns(f);
	else if (e->kind == ON_PROXY_CHANGED)
		(void)bootstrap_run(f->bootstrap, true);
	else if (e->kind == ON_MINUTE && f->mdns)
		mdns_discovery_scan_links(f->mdns);
	if (e->kind == ON_MINUTE && e->number % LOOKUP_MINUTES == LOOKUP_MINUTES - 1 &&
		discovery_watches_records(f->node))
		(void)bootstrap_run(f->bootstrap, true);
}

static void on_decision(void *state, const struct core_decision *d)
{
	struct discovery_feature *f = state;

	if (d->kind == CORE_RESOLVE)
		(void)bootstrap_run(f->bootstrap, false);
	else if (d->kind == CORE_FIND && !f->node->is_stopping)
		dht_find(f->dht, &d->peer);
	else if (d->kind == CORE_MEMBERSHIP && f->mdns)
		mdns_discovery_query(f->mdns);
}

static void stop(void *state)
{
	struct discovery_feature *f = state;

	f->node->seeds = NULL;
	mdns_discovery_free(f->mdns);
	bootstrap_free(f->bootstrap);
	extra_bootstrap_deinit(&f->extra);
	dht_free(f->dht);
}

const struct feature discovery_feature_table = {
	.state_size = sizeof(struct discovery_feature),
	.start = start,
	.reload = reload,
	.on_event = on_event,
	.on_decision = on_decision,
	.stop = stop,
};
