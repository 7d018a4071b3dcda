/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/control/departure.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"
#include "proto/membership/departure.h"
#include "proto/membership/stop_check.h"

static bool offers_relaying(const struct control_node *n, uint64_t conn)
{
	return identify_has_protocol(n->identify, conn, RELAY_HOP_PROTOCOL);
}

static struct departure_member describe_member(const struct control_node *n, const struct core_member *m, bool stays)
{
	struct departure_member d = {.peer = m->peer, .is_self = m->self, .stays = stays, .via = PEER_ID_NONE};
	struct relay_server_stats own;
	struct swarm_conn conn;

	if (m->self) {
		relay_server_stats(n->relay_server, &own);
		d.is_relay = own.is_open;
	} else if (m->conn && swarm_get(n->swarm, m->conn, &conn)) {
		d.is_relay = offers_relaying(n, m->conn);
		d.has_reservation = relay_server_has_reservation(n->relay_server, &m->peer);
		(void)maddr_split_circuit(&conn.remote, NULL, &d.via); /* a direct connection leaves it unset */
	}
	return d;
}

static bool stays_during_restart(const struct core_member *m)
{
	const struct stop_member member = {.is_self = m->self,
		.is_online = m->online,
		.is_restarting = m->is_restarting,
		.is_drained = !wall_is_zero(m->drained_at)};

	return stop_classify_member(&member) == STOP_MEMBER_STAYS;
}

/* `after` is the next membership, or NULL for a restart of this node. */
static size_t count_cut_off(const struct control_node *n, const struct member_list *after)
{
	const struct snapshot *held = core_snapshot(n->core);
	struct relay_circuit *circuits;
	struct departure_member *members;
	struct relay_server_stats stats;
	size_t count = 0, circuit_count, cut_off;
	struct core_member m;

	if (!held || !n->relay_server)
		return 0;
	members = xcalloc(held->member_count + 1, sizeof(*members));
	for (size_t i = 0; core_member_at(n->core, i, loop_wall(n->loop), loop_now(n->loop), &m); i++) {
		bool stays = after ? (m.self || m.online) && member_list_has(after, &m.peer) : stays_during_restart(&m);

		if (peer_id_is_none(&m.peer))
			continue;
		members[count] = describe_member(n, &m, stays);
		members[count++].is_non_voting = after ? !member_list_is_voter(after, &m.peer) : m.is_non_voting;
	}
	relay_server_stats(n->relay_server, &stats);
	circuits = xcalloc(stats.circuits + 1, sizeof(*circuits));
	circuit_count = relay_server_list_circuits(n->relay_server, circuits, stats.circuits);
	cut_off = departure_count_cut_off(members, count, circuits, circuit_count);
	free(circuits);
	free(members);
	return cut_off;
}

size_t departure_cut_off_by_restart(const struct control_node *n)
{
	return count_cut_off(n, NULL);
}

size_t departure_cut_off_by_change(const struct control_node *n, const struct member_list *after)
{
	return count_cut_off(n, after);
}
