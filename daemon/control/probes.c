/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/control/probes.h"

#include "daemon/lease/feature.h"
#include "proto/service/registry/registry.h"

static bool is_healthy(const struct control_node *n)
{
	return node_read_view(n).state == CORE_HEALTHY;
}

static bool holds_lease(const struct control_node *n, const char *name)
{
	struct leases_view v;

	return lease_drive_get(leases_of(n), name, &v) && v.state == LEASES_HELD && v.left_ms > 0;
}

static bool has_state(const struct control_node *n, const char *name, enum report_state state)
{
	struct registry_candidate c;

	return registry_find_candidate(node_read_services(n), name, swarm_self(n->swarm), loop_now(n->loop),
		&c) &&
	       c.state == state;
}

bool probe_passes(const struct control_node *n, const struct probe *p)
{
	if (!n->services)
		return false; /* the node is still starting */
	switch (p->kind) {
	case PROBE_HEALTH: return is_healthy(n);
	case PROBE_LEASE: return holds_lease(n, p->name);
	case PROBE_SERVICE: return has_state(n, p->name, REPORT_RUNNING) && holds_lease(n, p->name);
	case PROBE_STANDBY: return has_state(n, p->name, REPORT_STANDBY) && is_healthy(n);
	}
	return false;
}
