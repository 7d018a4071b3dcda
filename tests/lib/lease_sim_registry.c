/* SPDX-License-Identifier: Apache-2.0 */
/* lease_sim_registry.c: drives the service registry of a simulated node, as daemon/service/drive.c drives the real
 * one. */
#include "tests/lib/lease_sim_private.h"

#include <stdio.h>

#include "proto/base/err.h"
#include "proto/service/registry/order.h"
#include "proto/service/registry/registry_private.h"
#include "tests/lib/p2ptest.h"

/* These simulations are about failover, so every node may run every service. */
static void grant_all_services(const struct lease_sim *s, struct registry *r)
{
	json_t *ids, *services, *description;
	char id[PEER_ID_TEXT_SIZE];

	if (description_has_services(r->description))
		return;
	ids = json_array();
	services = json_object();
	for (unsigned i = 0; i < SIM_NODES; i++)
		json_array_append_new(ids, json_string(peer_id_text(&s->nodes[i].id, id)));
	for (unsigned i = 0; i < SIM_NAMES_MAX; i++)
		json_object_set_new(services, sim_names[i], json_pack("{s:O}", "non_voting", ids));
	description = json_pack("{s:o}", "services", services);
	registry_set_description(r, description);
	json_decref(description);
	json_decref(ids);
}

static void update_members(struct lease_sim *s, unsigned node)
{
	const struct core *core = town_core(s->town, node);
	struct sim_node *n = &s->nodes[node];
	struct registry_member members[SIM_NODES];
	wall_t wall = town_wall(s->town, node);
	struct core_member m;
	size_t count = 0;

	for (; core_member_at(core, count, wall, town_now(s->town), &m); count++)
		members[count] = (struct registry_member){.peer = m.peer,
			.is_online = m.self || m.online,
			.is_drained = !wall_is_zero(m.drained_at),
			.is_non_voting = m.is_non_voting,
			.heard_at = wall_is_zero(m.last_seen)
					    ? MONO_ZERO
					    : mono_add_ms(sim_mono(s, n), wall_diff_ms(m.last_seen, wall)),
			.conn = town_find_conn(s->town, node, sim_find_node(s, &m.peer))};
	if (!core_snapshot(core))
		return;
	grant_all_services(s, n->registry);
	registry_set_members(n->registry, members, count, sim_mono(s, n));
}

static void update_lease(struct lease_sim *s, unsigned node, const char *name)
{
	struct sim_node *n = &s->nodes[node];
	int64_t uptime_ms = (s->now - n->started_at) / NS_PER_MS;
	struct registry_lease lease;
	struct leases_view v;

	(void)leases_get(n->leases, name, sim_mono(s, n), &v);
	lease = (struct registry_lease){.holder = v.holder,
		.token = v.token,
		.left_ms = v.left_ms,
		.lag_ms = v.lag_ms,
		.unsure_ms = uptime_ms < LEASE_TERM_MS ? LEASE_TERM_MS - uptime_ms : 0};
	if (v.state == LEASES_ENDING || (v.state == LEASES_HELD && v.left_ms == 0))
		lease.holder = PEER_ID_NONE;
	registry_set_lease(n->registry, name, &lease, sim_mono(s, n));
}

static void send_records(struct lease_sim *s, unsigned node, const struct registry_decision *d)
{
	struct town_request r = {.protocol = TOWN_SERVICES, .id = d->conn, .text = d->text};

	while (r.peer < SIM_NODES && town_find_conn(s->town, node, r.peer) != d->conn)
		r.peer++;
	if (r.peer == SIM_NODES || town_send_request(s->town, node, &r))
		registry_sent(s->nodes[node].registry, d->conn, false, sim_mono(s, &s->nodes[node]));
}

void sim_pump_registry(struct lease_sim *s, unsigned node)
{
	struct sim_node *n = &s->nodes[node];
	struct registry_decision d;
	char key[TOWN_KEY_SIZE];

	n->is_registry_due = false;
	if (registry_is_empty(n->registry))
		return;
	update_members(s, node);
	for (const char *name = ""; (name = registry_after(n->registry, name)) != NULL;)
		update_lease(s, node, name);
	registry_tick(n->registry, CLOCKS(s, n));
	while (registry_next(n->registry, sim_mono(s, n), &d))
		if (d.kind == REGISTRY_SEND) {
			send_records(s, node, &d);
		} else if (d.kind == REGISTRY_STORE) {
			(void)snprintf(key, sizeof(key), ROW_SERVICE "%s", d.key);
			town_write_row(s->town, node, key, d.text, 0);
		} else if (d.kind == REGISTRY_CHANGED) {
			leases_set_order(n->leases, d.name, order_describe(n->registry, d.name));
			n->has_registry_changed = true;
		}
}

void sim_receive_records(struct lease_sim *s, unsigned node, const struct town_request *r)
{
	struct sim_node *n = &s->nodes[node];

	if (n->misses_records) {
		town_respond(s->town, node, r->id, P2P_ERR_CLOSED, BYTES_NONE);
		return;
	}
	update_members(s, node);
	assert_ok(registry_receive(n->registry, &s->nodes[r->peer].id, r->conn, r->text, CLOCKS(s, n)));
	town_respond(s->town, node, r->id, 0, registry_answer(n->registry));
	n->is_registry_due = true;
}

void sim_start_registry(struct lease_sim *s, unsigned node)
{
	struct sim_node *n = &s->nodes[node];
	struct bytes row;

	n->registry = registry_new(&n->id);
	n->started_at = s->now;
	for (size_t i = 0; town_scan_rows(s->town, node, ROW_SERVICE, &i, &row);)
		assert_ok(registry_load(n->registry, row, CLOCKS(s, n)));
	n->is_registry_due = true;
}

const struct registry *sim_read_registry(struct lease_sim *s, unsigned node)
{
	s->nodes[node].is_registry_due = true;
	sim_pump(s, node);
	return s->nodes[node].registry;
}

void sim_report(struct lease_sim *s, unsigned node, unsigned name, const struct report *report)
{
	struct sim_node *n = &s->nodes[node];
	struct registry_view unused;

	update_members(s, node);
	/* The registry follows the lease only of a service that it knows. */
	if (!registry_get(n->registry, sim_names[name], sim_mono(s, n), &unused))
		assert_ok(registry_report(n->registry, sim_names[name], report, CLOCKS(s, n)));
	update_lease(s, node, sim_names[name]);
	assert_ok(registry_report(n->registry, sim_names[name], report, CLOCKS(s, n)));
	(void)sim_read_registry(s, node);
}
