/* SPDX-License-Identifier: Apache-2.0 */
/* bootstrap.*: where this node looks for its cluster. */
#include <stdlib.h>
#include <string.h>

#include "daemon/api/cluster/entry_facts.h"
#include "daemon/api/dispatch.h"
#include "daemon/control/shape.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/multi/endpoint.h"

#define ADDRESSES_MAX 256 /* in one answer; "complete" says whether there are more */

static const char *need_of(const struct core_view *view)
{
	if (!view->need_open)
		return NULL;
	if (view->state == CORE_UNCONFIGURED)
		return "a snapshot that includes this node";
	return "connections to members";
}

static void add_seed(json_t *list, const struct control_seed *seed, bool is_disabled)
{
	json_array_append_new(list,
		json_pack("{s:s, s:o, s:o, s:o, s:o, s:s, s:b}", "type", seed->is_dns ? "dns" : "multiaddr", "address",
			shape_text(seed->address), "resolved", shape_addrs(seed->addrs, seed->count), "asked_at",
			shape_time(seed->asked_at), "error", shape_err(seed->err), "source",
			seed->is_added ? "added" : "config", "disabled", is_disabled));
}

/* What is known of where `peer` is; false when there is no room for all of it. */
static bool add_addresses(const struct control_node *n, json_t *list, const struct peer_id *peer)
{
	struct core_addr a;

	for (size_t i = 0; core_addr_at(n->core, peer, i, &a); i++) {
		if (json_array_size(list) == ADDRESSES_MAX)
			return false;
		json_array_append_new(list,
			json_pack("{s:o, s:o, s:s, s:o, s:o, s:o}", "peer_id", shape_peer(peer), "address", shape_addr(&a.addr),
				"source", core_addr_from_name(a.from), "last_success", shape_time(a.worked), "last_failure",
				shape_time(a.err ? a.tried : WALL_ZERO), "error", shape_err(a.err)));
	}
	return true;
}

/* The peers that an entry names are members mostly, and then come with them. */
static bool add_named(const struct control_node *n, json_t *list, const struct control_seed *seed)
{
	struct peer_id last = PEER_ID_NONE, peer;
	bool all = true;

	for (size_t i = 0; i < seed->count; i++) {
		struct maddr addr = seed->addrs[i];

		if (!maddr_split_peer(&addr, &peer) || peer_id_eq(&peer, &last) || core_is_member(n->core, &peer))
			continue;
		all &= add_addresses(n, list, &peer);
		last = peer;
	}
	return all;
}

struct answer *do_BOOTSTRAP_LIST(struct call *c)
{
	const struct control_node *n = call_node(c);
	json_t *list = json_array(), *addresses = json_array();
	struct control_seed *seed = xcalloc(1, sizeof(*seed));
	wall_t wall = loop_wall(n->loop);
	mono_t now = loop_now(n->loop);
	struct core_view view;
	struct core_member m;
	bool all = true;

	for (size_t i = 0; n->seeds->at(n, i, seed); i++) {
		add_seed(list, seed, false);
		all &= add_named(n, addresses, seed);
	}
	for (size_t i = 0; n->seeds->off_at(n, i, seed); i++)
		add_seed(list, seed, true);
	free(seed);
	for (size_t i = 0; all && core_next_member(n->core, &i, CORE_PICK_ADDRESSED, wall, now, &m);)
		all = m.self || add_addresses(n, addresses, &m.peer);
	core_view(n->core, wall, now, &view);
	return call_ok(c, json_pack("{s:o, s:o, s:b, s:o}", "entries", list, "addresses", addresses, "complete", all, "need",
				  shape_text(need_of(&view))));
}

struct answer *do_BOOTSTRAP_RUN(struct call *c)
{
	const struct control_node *n = call_node(c);

	return call_ok(c, json_pack("{s:b, s:i}", "started", 1, "entries",
				  (int)n->seeds->run(n)));
}

static struct answer *answer_records(struct call *c, const struct entry_points *points, const char *name)
{
	json_t *records;

	if (!*name)
		return call_fail_with(c, RPC_ERR_NOT_FOUND, NULL, "name the domain: p2posctl bootstrap records NAME",
			"this node has no DNS name among its bootstrap entries");
	records = entry_points_list_records(points, name);
	if (json_array_size(records))
		return call_ok(c, json_pack("{s:s, s:o}", "name", name, "records", records));
	json_decref(records);
	return call_fail_with(c, RPC_ERR_NOT_FOUND, NULL,
		"set an address at which new servers reach this node: p2posctl config set announce '[\"ADDRESS\"]'",
		"no member has a direct address that fits into a DNS answer");
}

struct answer *do_BOOTSTRAP_RECORDS(struct call *c)
{
	const char *name = call_text(c, "name");
	struct entry_points points;
	struct answer *answer;

	if (name && (!endpoint_is_dns_name(bytes_str(name)) || dnsaddr_add_name(&(struct dnsaddr){0}, bytes_str(name))))
		return call_refuse_param(c, "name", "must be a DNS name");
	entry_facts_collect(call_client(c)->control, &points);
	if (points.member_count == 0)
		return entry_facts_refuse(c);
	answer = answer_records(c, &points, name ? name : points.names[0]);
	entry_points_deinit(&points);
	return answer;
}

/* ---- resolve ---- */

/* All names are looked up at once; each puts its line where it belongs. */
struct resolve {
	struct ticket *t;
	const struct control *control; /* valid while the ticket is wanted */
	json_t *names; /* owned until handed in; null where the answer is still to come */
	size_t open;
};

struct resolve_one {
	struct resolve *of;
	size_t index;
	char name[CONFIG_NAME_SIZE];
};

static json_t *records_of(const struct resolve *call, const struct control_lookup *r)
{
	struct entry_points points = {0};
	json_t *list = json_array();

	if (ticket_is_wanted(call->t))
		entry_facts_collect(call->control, &points);
	for (size_t i = 0; i < r->text_count; i++)
		json_array_append_new(list,
			json_pack("{s:o, s:o, s:o, s:s?}", "text", shape_bytes(r->texts[i]), "address",
				shape_addr(&r->addrs[i]), "error", shape_err(r->errs[i]), "mismatch",
				entry_points_check_record(&points, r->addrs[i])));
	entry_points_deinit(&points);
	return list;
}

static void resolve_done_one(struct resolve *r)
{
	if (--r->open > 0)
		return;
	ticket_ok(r->t, json_pack("{s:o}", "names", r->names));
	free(r);
}

static void on_lookup(void *arg, int err, const struct control_lookup *found)
{
	struct resolve_one *one = arg;
	struct resolve *r = one->of;

	json_array_set_new(r->names, one->index,
		json_pack("{s:s, s:b, s:o, s:o, s:o, s:o, s:o}", "name", one->name, "host_only",
			found && found->was_host, "txt_error", shape_err(found ? found->txt_err : 0),
			"records", found ? records_of(r, found) : json_array(), "addresses",
			found ? shape_addrs(found->found, found->found_count) : json_array(),
			"error", shape_err(err), "doh_error",
			shape_text(found && found->doh_fault && *found->doh_fault ? found->doh_fault : NULL)));
	free(one);
	resolve_done_one(r);
}

static void ask_name(const struct control_node *n, struct resolve *r, const char *name, const char *address)
{
	struct resolve_one *one = xcalloc(1, sizeof(*one));

	one->of = r;
	one->index = json_array_size(r->names);
	(void)snprintf(one->name, sizeof(one->name), "%.*s", CONFIG_NAME_SIZE - 1, name);
	json_array_append_new(r->names, json_null());
	r->open++;
	n->seeds->lookup(n, address, on_lookup, one);
}

/* The DNS name of an entry: a name of its own, or the one that its address begins with. */
static bool name_of(const struct config_bootstrap *entry, char *to, size_t size)
{
	struct bytes name = bytes_str(entry->name);

	if (entry->type != BOOTSTRAP_DNS)
		name = maddr_dns_name(&entry->maddr);
	if (name.len == 0 || name.len >= size)
		return false;
	memcpy(to, name.at, name.len);
	to[name.len] = '\0';
	return true;
}

/* Looks an entry up as the node itself does: /dns4/NAME needs an A record, whatever else NAME has. */
static void ask_entry(const struct control_node *n, struct resolve *r, const struct config_bootstrap *entry)
{
	char name[CONFIG_NAME_SIZE], text[MADDR_TEXT_MAX + 1];

	if (name_of(entry, name, sizeof(name)))
		ask_name(n, r, name, entry->type == BOOTSTRAP_DNS ? name : maddr_text(&entry->maddr, text));
}

static void ask_added_entries(const struct control_node *n, struct resolve *r)
{
	struct control_seed *seed = xcalloc(1, sizeof(*seed));

	for (size_t i = 0; n->seeds->at(n, i, seed); i++) {
		struct config_bootstrap entry = {.type = BOOTSTRAP_MULTIADDR};

		if (!seed->is_added)
			continue;
		if (seed->is_dns)
			ask_name(n, r, seed->address, seed->address);
		else if (maddr_parse(bytes_str(seed->address), &entry.maddr) == 0)
			ask_entry(n, r, &entry);
	}
	free(seed);
}

struct answer *do_BOOTSTRAP_RESOLVE(struct call *c)
{
	const struct control_node *n = call_node(c);
	const char *wanted = call_text(c, "name");
	struct answer *answer;
	struct resolve *r;

	if (wanted && (wanted[0] == '\0' || strlen(wanted) >= CONFIG_NAME_SIZE))
		return call_refuse_param(c, "name", "must be a DNS name");
	r = xcalloc(1, sizeof(*r));
	r->control = call_client(c)->control;
	r->names = json_array();
	r->open = 1; /* until all are asked: answers may come at once */
	answer = call_later(c, &r->t);
	if (wanted)
		ask_name(n, r, wanted, wanted);
	for (size_t i = 0; !wanted && i < n->config->bootstrap_count; i++)
		ask_entry(n, r, &n->config->bootstrap[i]);
	if (!wanted)
		ask_added_entries(n, r);
	resolve_done_one(r);
	return answer;
}
