/* SPDX-License-Identifier: Apache-2.0 */
/* facts.h: collects the node's facts for proto/diagnose/consequences.h. */
#ifndef P2POS_CONTROL_FACTS_H
#define P2POS_CONTROL_FACTS_H

#include "daemon/control/face.h"
#include "proto/diagnose/consequences.h"

/* The result needs node_facts_deinit(). */
struct node_facts facts_collect(const struct control_node *n);
/* The same without leases. */
struct node_facts facts_collect_services(const struct control_node *n);
/* The same without services and leases. */
struct node_facts facts_collect_members(const struct control_node *n);
/* The same with every non-voting member, since a membership change may give it a vote. */
struct node_facts facts_collect_all_members(const struct control_node *n);

/* For the field `cut_off_by_restart` of member.list. */
size_t facts_count_cut_off(const struct control_node *n);

/* Each result needs consequences_deinit(). */
struct consequences facts_predict(const struct control_node *n, const struct operation *op);
/* For OPERATION_MOVE and OPERATION_RELEASE of a name that the node knows. `target` may be none. */
struct consequences facts_predict_move(const struct control_node *n, enum operation_kind kind, const char *name,
	const struct peer_id *target);
/* For a service that the node knows. */
struct consequences facts_predict_service_stop(const struct control_node *n, const char *name);

/* A new array for the field `warnings` of node.drain and node.stop. */
json_t *facts_warn_of_stop(const struct control_node *n, enum operation_kind kind);

#endif
