/* SPDX-License-Identifier: Apache-2.0 */
/* node.check: the consequences of an operation. Nothing is changed. */
#include <stdlib.h>
#include <string.h>

#include "daemon/api/cluster/drain_run.h"
#include "daemon/api/dispatch.h"
#include "daemon/control/client.h"
#include "daemon/control/effect.h"
#include "daemon/control/facts.h"
#include "daemon/control/known.h"
#include "daemon/control/server.h"
#include "daemon/lease/feature.h"
#include "proto/base/mem.h"

/* A node.check that waits for the start check, and then for the validation of the services. */
struct pending_check {
	struct ticket *ticket;
	struct operation op;
};

static json_t *encode_check(
	const struct control *control, const char *operation, struct consequences take_list, const char *reason_if_safe)
{
	const struct consequence *blocker = consequences_find_blocker(&take_list);
	json_t *result = json_pack("{s:s, s:b, s:s, s:o, s:o}", "operation", operation, "safe", blocker == NULL,
		"reason", blocker ? blocker->text : reason_if_safe, "consequences", consequences_encode(&take_list),
		"drain", drain_run_describe(control));

	consequences_deinit(&take_list);
	return result;
}

static struct answer *answer_check(struct call *c, struct consequences take_list, const char *reason_if_safe)
{
	return call_ok(c, encode_check(call_client(c)->control, call_text(c, "operation"), take_list, reason_if_safe));
}

static json_t *predict_node(const struct control *control, const char *operation, const struct operation *op)
{
	struct node_facts facts = facts_collect(control->node);
	struct consequences list = consequences_predict(op, &facts);
	char quorum[CONSEQUENCES_QUORUM_SIZE];
	json_t *result = encode_check(control, operation, list, consequences_describe_quorum(&facts, quorum));

	if (op->kind == OPERATION_STOP || op->kind == OPERATION_UPGRADE)
		json_object_set_new(result, "takes_turn",
			json_boolean(leases_of(control->node) && consequences_depend_on_other_drains(&facts)));
	node_facts_deinit(&facts);
	return result;
}

static struct answer *check_node(struct call *c, enum operation_kind kind)
{
	const struct operation op = {.kind = kind, .is_forced = call_flag(c, "force")};

	return call_ok(c, predict_node(call_client(c)->control, call_text(c, "operation"), &op));
}

static void on_validated(void *arg)
{
	struct pending_check *p = arg;
	const struct client *client = ticket_client(p->ticket);
	const char *operation = p->op.kind == OPERATION_UPGRADE ? "upgrade" : "stop";

	ticket_ok(p->ticket, client ? predict_node(client->control, operation, &p->op) : json_object());
	free(p);
}

static void on_start_checked(void *arg)
{
	struct pending_check *p = arg;
	const struct client *client = ticket_client(p->ticket);
	const struct service_lookup *services = client ? client->control->node->services : NULL;
	const struct validation_scope scope = {.this_node = true, .held_services = p->op.kind == OPERATION_STOP};

	if (!services || !services->validate(client->control, &scope, on_validated, p))
		on_validated(p);
}

/* A file is often edited just before a restart, so the last periodic check is too old. */
static struct answer *check_restart(struct call *c, enum operation_kind kind)
{
	const struct control_node *n = call_node(c);
	struct pending_check *p = xcalloc(1, sizeof(*p));

	p->op = (struct operation){.kind = kind, .is_forced = call_flag(c, "force")};
	if (n->check_start && n->check_start(n->arg, on_start_checked, p))
		return call_later(c, &p->ticket);
	free(p);
	return check_node(c, kind);
}

static struct answer *refuse_name(struct call *c, const char *param)
{
	return call_refuse_param(c, param, "the name must be 1 to 64 characters from A-Z a-z 0-9 . _ -");
}

static struct answer *refuse_service(struct call *c, const char *name)
{
	return call_fail_with(c, RPC_ERR_NOT_FOUND, NULL, "list the services: p2posctl service list",
		"unknown service '%s'", name);
}

static struct answer *check_stop(struct call *c, enum operation_kind kind)
{
	const char *name = call_text(c, "service");

	if (!name)
		return check_restart(c, kind);
	if (!lease_name_is_valid(bytes_str(name)))
		return refuse_name(c, "service");
	if (!node_knows_service(call_node(c), name))
		return refuse_service(c, name);
	return answer_check(c, facts_predict_service_stop(call_node(c), name), "every running candidate obeys a stop");
}

static struct answer *check_move(struct call *c, enum operation_kind kind)
{
	const char *param = kind == OPERATION_MOVE ? "service" : "lease", *name = call_text(c, param);
	const struct control_node *n = call_node(c);
	struct peer_id target = PEER_ID_NONE;
	struct answer *refused;
	struct leases_view v;
	bool is_known;

	if (!name || !lease_name_is_valid(bytes_str(name)))
		return refuse_name(c, param);
	refused = call_text(c, "peer") ? call_peer(c, "peer", &target) : NULL;
	if (refused)
		return refused;
	is_known = kind == OPERATION_MOVE ? node_knows_service(n, name) : lease_drive_get(leases_of(n), name, &v);
	if (!is_known && kind == OPERATION_MOVE)
		return refuse_service(c, name);
	if (!is_known)
		return call_fail_with(c, RPC_ERR_NOT_FOUND, NULL, "list the leases: p2posctl lease list",
			"unknown lease '%s': it has no holder and no waiting node", name);
	return answer_check(c, facts_predict_move(n, kind, name, &target), "no check of a move fails");
}

static bool parse_entry(const json_t *entry, struct peer_id *ret, bool *ret_is_voting)
{
	struct bytes text = bytes_str(json_string_value(entry)), key;

	*ret_is_voting = !bytes_starts(text, BYTES_LIT(MEMBER_NON_VOTING));
	if (!*ret_is_voting)
		text = bytes_from(text, strlen(MEMBER_NON_VOTING));
	return peer_id_parse(text, ret) == 0 && peer_id_ed25519(ret, &key) == 0;
}

/* Returns false unless all texts are entries of a draft. */
static bool read_members(const json_t *texts, struct member_list *list)
{
	struct peer_id *peers = xcalloc(json_array_size(texts) + 1, sizeof(*peers));
	bool is_valid = json_array_size(texts) > 0, is_voting;

	for (size_t i = 0; is_valid && i < json_array_size(texts); i++)
		is_valid = parse_entry(json_array_get(texts, i), &peers[i], &is_voting);
	if (is_valid)
		is_valid = member_list_add_all(list, peers, json_array_size(texts)) == 0;
	for (size_t i = 0; is_valid && i < json_array_size(texts); i++)
		if (parse_entry(json_array_get(texts, i), &peers[i], &is_voting))
			(void)member_list_set_voting(list, &peers[i], is_voting); /* it has been added */
	free(peers);
	return is_valid;
}

static struct answer *check_publish(struct call *c, enum operation_kind kind)
{
	const struct control_node *n = call_node(c);
	struct operation op = {.kind = kind};
	struct member_list after = {0};
	struct consequences list;

	if (!read_members(call_param(c, "members"), &after))
		return call_refuse_param(c, "members", "must list the full peer IDs of all members after the change");
	op.change = effect_of(n, &after, 0).change;
	op.change.lacks_quorum = node_read_view(n).state == CORE_DEGRADED;
	list = facts_predict(n, &op);
	member_list_deinit(&after);
	return answer_check(c, list, "the change keeps quorum and locks no member out");
}

struct answer *do_NODE_CHECK(struct call *c)
{
	static const struct {
		const char *name;
		enum operation_kind kind;
		struct answer *(*check)(struct call *c, enum operation_kind kind);
	} operations[] = {
		{"drain", OPERATION_DRAIN, check_node},
		{"stop", OPERATION_STOP, check_stop},
		{"upgrade", OPERATION_UPGRADE, check_restart},
		{"move", OPERATION_MOVE, check_move},
		{"release", OPERATION_RELEASE, check_move},
		{"publish", OPERATION_PUBLISH, check_publish},
	};

	for (size_t i = 0; i < sizeof(operations) / sizeof(operations[0]); i++)
		if (strcmp(operations[i].name, call_text(c, "operation")) == 0)
			return operations[i].check(c, operations[i].kind);
	return call_refuse_param(c, "operation", "must be drain, stop, upgrade, move, release or publish");
}
