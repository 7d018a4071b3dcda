/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/nat/api/reachability_status.h"

#include "daemon/control/events.h"
#include "daemon/control/shape.h"
#include "daemon/io/interfaces.h"
#include "daemon/nat/feature.h"

/* Returns whether the address belongs to this host and not to a router. */
static bool is_local(const struct dialable_addr *a)
{
	struct maddr_ip ip;

	return maddr_to_ip(&a->addr, &ip) == 0 && interface_has(&ip);
}

static json_t *address_json(const struct dialable_addr *a)
{
	const struct dialable_try *newest = dialable_newest(a);

	return json_pack("{s:o, s:s, s:b, s:o, s:o}", "address", shape_addr(&a->addr), "state",
		reach_state_name(a->state), "router", is_local(a) ? 0 : 1, "checked_by",
		newest ? shape_peer(&newest->by) : json_null(), "checked_at",
		newest ? shape_time(newest->wall) : json_null());
}

/* Describes the port mappings, or why they failed. */
static json_t *mapping_json(const struct portmap *map)
{
	json_t *ports = json_array();

	for (size_t i = 0; map && i < map->count; i++) {
		const struct portmap_port *p = &map->ports[i];
		const char *why_not = portmap_get_problem(p);
		struct maddr a = why_not ? MADDR_NONE : portmap_addr(p);

		json_array_append_new(ports,
			json_pack("{s:i, s:s, s:o, s:o}", "port", (int)p->inside, "transport",
				p->is_udp ? "udp" : "tcp", "address", shape_addr(&a), "error", shape_text(why_not)));
	}
	if (!map) {
		json_decref(ports);
		return json_null();
	}
	return json_pack("{s:o, s:b, s:o}", "protocol",
		map->has_answered ? json_string(portmap_protocol_name(map->protocol)) : json_null(), "silent",
		map->is_silent ? 1 : 0, "ports", ports);
}

json_t *reach_json(const struct control_node *n)
{
	const struct dialable_addr *a;
	struct reach_stats stats;
	json_t *list;

	list = json_array();
	for (size_t i = 0; (a = reach_addr_at(nat_of(n)->reach, i)) != NULL; i++)
		json_array_append_new(list, address_json(a));
	reach_stats(nat_of(n)->reach, &stats);
	return json_pack("{s:s, s:o, s:{s:I, s:I}, s:o}", "state", reach_state_name(reach_get_state(nat_of(n)->reach)),
		"addresses", list, "checks", "served", (json_int_t)stats.served, "refused", (json_int_t)stats.refused,
		"mapping", mapping_json(port_mapper_view(nat_of(n)->router)));
}

void reach_explain(const struct control_node *n, struct node_status *s)
{
	const struct dialable_addr *a;
	char addr[MADDR_TEXT_MAX + 1];

	for (size_t i = 0; (a = reach_addr_at(nat_of(n)->reach, i)) != NULL; i++)
		if (a->state == REACH_PRIVATE && is_local(a))
			status_add_remark(s, json_sprintf(
				"members outside this network cannot dial %s: a firewall blocks it",
							     maddr_text(&a->addr, addr)));
}

void control_send_reach_event(struct control *c, const struct dialable_addr *a)
{
	if (events_wanted(c, EVENT_REACHABILITY))
		events_send(c, EVENT_REACHABILITY, address_json(a));
}
