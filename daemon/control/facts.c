/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/control/facts.h"

#include <stdlib.h>
#include <string.h>

#include "daemon/control/peer_names.h"
#include "daemon/lease/feature.h"
#include "daemon/nat/feature.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/service/registry/registry.h"

static struct relay_circuit *list_circuits(const struct control_node *n, size_t *ret_count)
{
	struct relay_server_stats stats;
	struct relay_circuit *circuits;

	*ret_count = 0;
	if (!nat_of(n))
		return NULL;
	relay_server_stats(nat_of(n)->server, &stats);
	circuits = xcalloc(stats.circuits + 1, sizeof(*circuits));
	*ret_count = relay_server_list_circuits(nat_of(n)->server, circuits, stats.circuits);
	return circuits;
}

enum { WITH_SERVICES = 1, WITH_ALL_MEMBERS = 2 };

static struct node_facts collect_cluster(const struct control_node *n, unsigned with)
{
	struct node_sources from = {.core = n->core, .needs_all_members = with & WITH_ALL_MEMBERS};
	struct relay_circuit *circuits = list_circuits(n, &from.circuit_count);
	struct leases_status leases;
	struct node_facts f;

	if (with & WITH_SERVICES)
		from.registry = node_read_services(n);
	if (leases_of(n) && lease_monitor_is_relevant(lease_drive_monitor(leases_of(n)))) {
		lease_drive_status(leases_of(n), &leases);
		from.leases = &leases;
	}
	from.wall = loop_wall(n->loop);
	from.now = loop_now(n->loop);
	from.circuits = circuits;
	f = node_facts_collect(&from);
	free(circuits);
	f.self_check = n->self_check;
	/* The node's own metadata may lag, and a node that is no member has none. */
	if (n->drained_at)
		f.is_drained = !wall_is_zero(n->drained_at(n->arg));
	return f;
}

struct node_facts facts_collect_members(const struct control_node *n)
{
	return collect_cluster(n, 0);
}

struct node_facts facts_collect_all_members(const struct control_node *n)
{
	return collect_cluster(n, WITH_ALL_MEMBERS);
}

struct node_facts facts_collect_services(const struct control_node *n)
{
	return collect_cluster(n, WITH_SERVICES);
}

size_t facts_count_cut_off(const struct control_node *n)
{
	struct node_facts f = facts_collect_members(n);
	const struct quorum_forecast q = consequences_forecast_stop(&f);

	node_facts_deinit(&f);
	return q.online - q.connected;
}

static void collect_lease(const struct control_node *n, const struct leases_view *v, struct node_facts *f)
{
	struct lease_facts *l = node_facts_add_lease(f, v->name);
	char id[PEER_ID_TEXT_SIZE];
	struct peer_id waiter;

	l->here = v->state;
	l->obstacle = v->why == LEASES_WHY_NONE ? NULL : leases_why_text(v->why);
	while (lease_drive_waiter_at(leases_of(n), v->name, l->waiter_count, &waiter))
		l->waiter_count++;
	if (peer_id_is_none(&v->holder))
		return;
	l->holder_token = v->token;
	(void)text_copy(l->holder_name, sizeof(l->holder_name), bytes_str(peer_names_label(n, &v->holder, id)));
	if (core_is_member(n->core, &v->holder))
		l->holder = v->holder;
}

static struct node_facts collect_with_leases(const struct control_node *n, unsigned with)
{
	struct node_facts f = collect_cluster(n, WITH_SERVICES | with);
	struct leases_view v = {0};

	for (char name[LEASE_NAME_SIZE] = ""; leases_of(n) && lease_drive_after(leases_of(n), name, &v);
		memcpy(name, v.name, sizeof(name)))
		collect_lease(n, &v, &f);
	return f;
}

struct node_facts facts_collect(const struct control_node *n)
{
	return collect_with_leases(n, 0);
}

struct consequences facts_predict(const struct control_node *n, const struct operation *op)
{
	struct node_facts f = collect_with_leases(n, op->kind == OPERATION_PUBLISH ? WITH_ALL_MEMBERS : 0);
	struct consequences list = consequences_predict(op, &f);

	node_facts_deinit(&f);
	return list;
}

static void describe_target(const struct control_node *n, const char *service, const struct peer_id *peer,
	struct operation_target *target)
{
	const struct registry *r = node_read_services(n);
	struct registry_candidate c;
	struct registry_view v;

	target->role = TARGET_NO_CANDIDATE;
	if (!registry_get(r, service, loop_now(n->loop), &v))
		return;
	if (!registry_find_candidate(r, service, peer, loop_now(n->loop), &c))
		return;
	target->reason = c.reason;
	/* A move waits for a hook that sets a role, so it loses nothing. */
	if (!json_object_get(c.report->details, REPORT_ROLE_KEY))
		target->is_hook_behind = report_read_hook(c.report->details, c.state) != REPORT_HOOK_CURRENT;
	target->is_last_choice = c.is_last_choice;
	(void)registry_find_loss(r, service, peer, target->loss);
	if (peer_id_eq(peer, &v.holder))
		target->role = TARGET_HOLDER;
	else
		target->role = c.state == REPORT_STANDBY ? TARGET_STANDBY : TARGET_NOT_READY;
}

struct consequences facts_predict_move(const struct control_node *n, enum operation_kind kind, const char *name,
	const struct peer_id *target)
{
	struct operation op = {.kind = kind, .name = name, .target = {.role = TARGET_ANY, .reason = ""}};
	char id[PEER_ID_TEXT_SIZE];

	if (n->services && !peer_id_is_none(target)) {
		op.target.peer = *target;
		op.target.name = peer_names_label(n, target, id);
		describe_target(n, name, target, &op.target);
	}
	return facts_predict(n, &op);
}

struct consequences facts_predict_service_stop(const struct control_node *n, const char *name)
{
	const struct registry *r = node_read_services(n);
	struct operation op = {.kind = OPERATION_STOP_SERVICE, .name = name};
	struct operation_candidate *candidates = NULL;
	struct registry_candidate c;
	struct consequences list;

	while (registry_candidate_at(r, name, op.candidate_count, loop_now(n->loop), &c)) {
		struct operation_candidate x = {.is_online = c.is_online};
		char id[PEER_ID_TEXT_SIZE];

		(void)text_copy(x.name, sizeof(x.name), bytes_str(peer_names_label(n, &c.peer, id)));
		candidates = xrealloc(candidates, (op.candidate_count + 1) * sizeof(x));
		candidates[op.candidate_count++] = x;
	}
	op.candidates = candidates;
	list = facts_predict(n, &op);
	free(candidates);
	return list;
}

json_t *facts_warn_of_stop(const struct control_node *n, enum operation_kind kind)
{
	struct consequences list = facts_predict(n, &(struct operation){.kind = kind});
	/* A node outside any cluster affects no other, and runs nothing. */
	json_t *warnings =
		consequences_find(&list, CONSEQUENCE_NOT_MEMBER) ? json_array() : consequences_encode_warnings(&list);

	consequences_deinit(&list);
	return warnings;
}
