/* SPDX-License-Identifier: Apache-2.0 */
/* do_service.c: the service.* methods. */
#include <stdio.h>

#include "daemon/api/dispatch.h"
#include "daemon/service/api/service_clients.h"
#include "daemon/service/api/service_status.h"
#include "daemon/control/scripts.h"
#include "daemon/control/client.h"
#include "daemon/control/events.h"
#include "daemon/control/facts.h"
#include "daemon/control/known.h"
#include "daemon/control/operation.h"
#include "daemon/control/peer_names.h"
#include "daemon/service/feature.h"
#include "proto/base/err.h"
#include "proto/base/text.h"
#include "proto/service/registry/move.h"

#define LIST_HINT "list the services: p2posctl service list"
#define SHOW_HINT "find the server and the cause: p2posctl service show %s"

static struct answer *read_name(struct call *c, const char **ret)
{
	*ret = call_text(c, "service");
	if (!lease_name_is_valid(bytes_str(*ret)))
		return call_refuse_param(c, "service", "the name must be 1 to 64 characters from A-Z a-z 0-9 . _ -");
	return NULL;
}

static struct answer *refuse_unknown(struct call *c, const char *name)
{
	return call_fail_with(c, RPC_ERR_NOT_FOUND, NULL, LIST_HINT, "unknown service '%s'", name);
}

static struct answer *refuse_limit(struct call *c, int limit, const char *what)
{
	return call_fail_with(c, RPC_ERR_BUSY, json_pack("{s:i}", "limit", limit), LIST_HINT,
		"there are already %d %s, which is the limit", limit, what);
}

static struct answer *answer_change(struct call *c, const char *name, bool changed)
{
	return call_ok(
		c, json_pack("{s:b, s:o}", "changed", changed, "service", service_status_get(call_node(c), name)));
}

struct answer *do_SERVICE_LIST(struct call *c)
{
	return call_ok(c, json_pack("{s:o}", "services", service_status_list(call_node(c))));
}

static struct answer *require_grant(struct call *c, const char *name)
{
	if (service_drive_may_run(services_of(call_node(c))->drive, name))
		return NULL;
	return call_fail_with(c, RPC_ERR_PERMISSION_DENIED, NULL,
		"an admin lists this server in services.NAME.non_voting of an export, and applies that; to begin: "
		"p2posctl cluster export",
		"this server does not vote, and no admin has made it a candidate of service '%s'", name);
}

struct answer *do_SERVICE_GET(struct call *c)
{
	const char *name;
	struct answer *refused = read_name(c, &name);
	json_t *service;

	if (!refused && call_flag(c, "as_candidate"))
		refused = require_grant(c, name);
	if (refused)
		return refused;
	service = service_status_get(call_node(c), name);
	return service ? call_ok(c, service) : refuse_unknown(c, name);
}

static struct answer *submit_report(struct call *c, const char *name, const json_t *params)
{
	struct report_error error;
	struct report report;
	int err;

	if (report_parse(params, false, &report, &error))
		return call_refuse_param(c, error.field, "%s", error.message);
	err = service_clients_report(call_client(c), name, &report);
	if (err == P2P_ERR_EXISTS)
		return call_fail_with(c, RPC_ERR_BUSY, NULL, LIST_HINT,
			"another process on this node already runs service '%s'", name);
	if (err == P2P_ERR_REFUSED)
		return refuse_limit(c, REGISTRY_CANDIDATES_MAX, "candidates for this service");
	if (err == P2P_ERR_TOO_LARGE)
		return call_refuse_param(c, "details", "the report must fit into %d bytes of JSON", RECORD_BYTES_MAX);
	if (err)
		return refuse_limit(c, REGISTRY_SERVICES_MAX, "services in the cluster");
	return do_SERVICE_GET(c);
}

struct answer *do_SERVICE_REPORT(struct call *c)
{
	const char *name;
	struct answer *answer;
	json_t *params;

	if (!call_client(c)->flow) /* dropped earlier in the same batch: nothing would ever end its report */
		return call_fail(c, RPC_ERR_UNSUPPORTED, NULL);
	answer = read_name(c, &name);
	if (!answer)
		answer = require_grant(c, name);
	if (answer)
		return answer;
	params = json_object();
	for (const struct rpc_param *p = rpc_method_at(METHOD_SERVICE_REPORT)->params; p->name; p++)
		if (call_param(c, p->name))
			json_object_set_new(params, p->name, json_deep_copy(call_param(c, p->name)));
	answer = submit_report(c, name, params);
	json_decref(params);
	return answer;
}

struct answer *do_SERVICE_EVIDENCE(struct call *c)
{
	const char *name = call_text(c, "service");
	struct report_evidence evidence;
	int err;

	if (!service_clients_is_reporter(call_client(c), name))
		return call_fail_with(
			c, RPC_ERR_NOT_FOUND, NULL, LIST_HINT, "this connection reports for no such service");
	report_evidence_parse(call_param(c, "evidence"), &evidence);
	err = service_drive_set_evidence(services_of(call_node(c))->drive, name, &evidence);
	service_clients_note_validation(
		call_client(c)->control, name, json_object_get(call_param(c, "evidence"), "validated"));
	return call_ok(c, json_pack("{s:b}", "changed", err == 0));
}

struct answer *do_SERVICE_CLEAR(struct call *c)
{
	const char *name;
	struct answer *refused = read_name(c, &name);
	int err;

	if (refused)
		return refused;
	err = service_drive_clear_failure(services_of(call_node(c))->drive, name);
	if (err == P2P_ERR_NOT_FOUND)
		return call_fail_with(c, RPC_ERR_NOT_FOUND, NULL, "run this on the server on which the start failed",
			"this server is not a candidate for service '%s'", name);
	return answer_change(c, name, err == 0);
}

/* The order of a removed server would reach the others only if it is added again, perhaps weeks later. */
static struct answer *read_order_name(struct call *c, const char **ret)
{
	const struct control_node *n = call_node(c);
	struct answer *refused = read_name(c, ret);
	struct peer_id self;

	key_pair_peer_id(n->identity, &self);
	if (!refused && core_snapshot(n->core) && !core_is_member(n->core, &self))
		return call_fail(
			c, RPC_ERR_UNCONFIGURED, "this server is not a member, so it cannot operate a service");
	return refused ? refused : call_require_service_right(c, *ret);
}

/* What a call makes of the users of a pause or a stop. */
struct users {
	struct author_list list; /* for the next record */
	enum author_leave result;
	bool is_full;
};

/* `current` is the pause or stop that applies, or NULL. */
static struct users change_users(struct call *c, const struct record *current, bool on)
{
	struct users u = {.result = AUTHOR_LEAVE_ENDS};

	if (current && current->author)
		(void)text_copy(u.list.text, sizeof(u.list.text), bytes_str(current->author));
	else if (current && on)
		u.list = (struct author_list){AUTHOR_UNKNOWN};
	if (!on && !call_flag(c, "force"))
		u.result = author_list_leave(&u.list, call_author(c), false);
	if (u.result != AUTHOR_LEAVE_ENDS)
		return u;
	if (!on)
		u.list.text[0] = '\0';
	u.is_full = !author_list_join(&u.list, call_author(c), swarm_self(call_node(c)->swarm));
	return u;
}

/* Returns the error if the call must not end the state. */
static struct answer *change_scripts(struct call *c, const struct record *current, bool on, struct script_state state)
{
	if (!current)
		scripts_forget(c, state);
	if (!on)
		return scripts_leave(c, state);
	(void)scripts_join(c, state);
	return NULL;
}

/* A restart would interrupt the work for which others have paused or stopped the service. */
static bool has_other_request(struct call *c, const struct record *state, struct author_list *ret)
{
	struct author_list rest;

	if (!state || !state->author || call_flag(c, "force"))
		return false;
	(void)text_copy(ret->text, sizeof(ret->text), bytes_str(state->author));
	rest = *ret;
	return author_list_leave(&rest, call_author(c), false) != AUTHOR_LEAVE_ENDS;
}

static struct answer *refuse_user(struct call *c)
{
	return call_fail(c, RPC_ERR_BUSY, "too many users rely on that already");
}

static struct answer *set_paused(struct call *c, bool on)
{
	const char *name;
	struct answer *refused = read_order_name(c, &name);
	const struct control_node *n = call_node(c);
	struct registry_view v;
	struct users users;
	int err;

	if (refused)
		return refused;
	if (!registry_get(node_read_services(n), name, loop_now(n->loop), &v))
		return refuse_unknown(c, name);
	refused = change_scripts(c, v.pause, on, (struct script_state){"paused", name});
	if (refused)
		return refused;
	users = change_users(c, v.pause, on);
	if (users.is_full)
		return refuse_user(c);
	err = service_drive_pause(
		services_of(n)->drive, name, on || users.result != AUTHOR_LEAVE_ENDS, users.list.text);
	if (err == P2P_ERR_NOT_FOUND)
		return refuse_unknown(c, name);
	if (err && err != P2P_ERR_EXISTS)
		return refuse_limit(c, REGISTRY_RECORDS_MAX, "service records");
	if (users.result != AUTHOR_LEAVE_ENDS)
		return operation_refuse_end(c, users.result, &users.list, name, "paused");
	return answer_change(c, name, on != v.is_paused);
}

struct answer *do_SERVICE_PAUSE(struct call *c)
{
	return set_paused(c, true);
}

struct answer *do_SERVICE_RESUME(struct call *c)
{
	return set_paused(c, false);
}

/* call.c writes the record. */
struct answer *do_SERVICE_NOTE_CHANGE(struct call *c)
{
	const char *name, *action = call_text(c, "action");
	struct answer *refused = read_name(c, &name);

	if (refused)
		return refused;
	if (strcmp(action, "add") != 0 && strcmp(action, "set") != 0 && strcmp(action, "remove") != 0)
		return call_refuse_param(c, "action", "must be add, set or remove");
	return call_ok(c, json_pack("{s:b}", "recorded", 1));
}

struct answer *do_SERVICE_FORGET(struct call *c)
{
	const struct control_node *n = call_node(c);
	struct peer_id peer = *swarm_self(n->swarm);
	char id[PEER_ID_TEXT_SIZE];
	const char *name;
	struct answer *refused = read_name(c, &name);
	int err;

	if (!refused && call_text(c, "peer"))
		refused = call_peer(c, "peer", &peer);
	if (!refused && !peer_id_eq(&peer, swarm_self(n->swarm)))
		refused = call_require_service_right(c, name);
	if (refused)
		return refused;
	err = service_drive_forget(services_of(n)->drive, name, call_text(c, "peer") ? &peer : NULL);
	if (err == P2P_ERR_BUSY)
		return call_fail_with(c, RPC_ERR_BUSY, NULL, LIST_HINT,
			"the supervisor of service '%s' still runs on %s", name, peer_names_label(n, &peer, id));
	return call_ok(c, json_pack("{s:b}", "changed", err == 0));
}

static struct answer *refuse_outcome(struct call *c, const char *verb, const char *name, const struct move_outcome *o)
{
	bool has_peer = !peer_id_is_none(&o->peer);
	char id[PEER_ID_TEXT_SIZE], hint[sizeof(SHOW_HINT) + LEASE_NAME_SIZE];

	(void)snprintf(hint, sizeof(hint), SHOW_HINT, name);
	return call_fail_with(c, RPC_ERR_NOT_FOUND, NULL, hint, "cannot %s service '%s': %s%s%s%s%s", verb, name,
		has_peer ? peer_names_label(call_node(c), &o->peer, id) : "", has_peer ? " " : "", o->problem,
		o->detail[0] ? ": " : "", o->detail);
}

static struct answer *move_service(struct call *c)
{
	const struct control_node *n = call_node(c);
	const struct consequence *blocker;
	struct peer_id target = PEER_ID_NONE;
	struct consequences list;
	struct registry_view v;
	const char *name;
	struct answer *answer = read_name(c, &name);

	if (!answer)
		answer = call_require_service_right(c, name);
	if (!answer && call_text(c, "peer"))
		answer = call_peer(c, "peer", &target);
	if (answer)
		return answer;
	if (!registry_get(node_read_services(n), name, loop_now(n->loop), &v))
		return refuse_unknown(c, name);
	list = facts_predict_move(n, OPERATION_MOVE, name, &target);
	blocker = consequences_find_blocker(&list);
	if (blocker)
		answer = call_fail_with(c, RPC_ERR_NOT_FOUND, NULL, LIST_HINT, "%s", blocker->text);
	else if (consequences_find(&list, CONSEQUENCE_SERVICE_MOVES))
		answer = service_clients_move(c, &v, &target, consequences_encode_warnings(&list));
	else if (v.token)
		answer = service_clients_await_holder(c, &v);
	else
		answer = answer_change(c, name, false);
	consequences_deinit(&list);
	return answer;
}

struct answer *do_SERVICE_MOVE(struct call *c)
{
	return call_after_validation(c, &(struct validation_scope){.service = call_text(c, "service")}, move_service);
}

static struct answer *refuse_short_start(struct call *c, const char *name)
{
	struct node_facts facts = facts_collect(call_node(c));
	const char *server = consequences_find_stopping_candidate(&facts, node_facts_find_service(&facts, name));
	struct answer *refused = NULL;

	if (server)
		refused = call_fail_with(c, RPC_ERR_BUSY, NULL, "list the leases: p2posctl lease list",
			"cannot start service '%s' now: %s " CONSEQUENCES_TURN_TEXT, name, server);
	node_facts_deinit(&facts);
	return refused;
}

/* `warnings` is borrowed, and may be NULL. */
static struct answer *give_order(struct call *c, enum order_kind kind, json_t *warnings)
{
	const struct control_node *n = call_node(c);
	const struct registry *r = node_read_services(n);
	struct registry_view v;
	struct move_outcome o;
	struct order order;
	struct users users;
	const char *name;
	struct answer *refused = read_order_name(c, &name);

	if (refused)
		return refused;
	if (!registry_get(r, name, loop_now(n->loop), &v))
		return refuse_unknown(c, name);
	refused = kind != ORDER_STOP && v.is_stopped ? refuse_short_start(c, name) : NULL;
	if (refused)
		return refused;
	if (kind == ORDER_RESTART && has_other_request(c, v.pause, &users.list))
		return operation_refuse_end(c, AUTHOR_LEAVE_FOREIGN, &users.list, name, "paused");
	if (kind == ORDER_RESTART && has_other_request(c, v.stop, &users.list))
		return operation_refuse_end(c, AUTHOR_LEAVE_FOREIGN, &users.list, name, "stopped");
	refused = change_scripts(c, v.stop, kind == ORDER_STOP, (struct script_state){"stopped", name});
	if (refused)
		return refused;
	users = change_users(c, v.stop, kind == ORDER_STOP);
	if (users.is_full)
		return refuse_user(c);
	if (users.result == AUTHOR_LEAVE_SHARED &&
		service_drive_order(services_of(n)->drive, name, true, 0, users.list.text))
		return refuse_limit(c, REGISTRY_RECORDS_MAX, "service records");
	if (users.result != AUTHOR_LEAVE_ENDS)
		return operation_refuse_end(c, users.result, &users.list, name, "stopped");
	order = order_begin(&v, kind);
	o = order_validate(&order, r, loop_now(n->loop));
	if (o.problem)
		return refuse_outcome(c, order_kind_name(kind), name, &o);
	if (service_drive_order(services_of(n)->drive, name, kind == ORDER_STOP, order.restart_token, users.list.text))
		return refuse_limit(c, REGISTRY_RECORDS_MAX, "service records");
	(void)registry_get(r, name, loop_now(n->loop), &v);
	order.number = v.order;
	return service_clients_await_order(c, &order, warnings);
}

struct answer *do_SERVICE_STOP(struct call *c)
{
	const struct consequence *blocker;
	struct consequences list;
	const char *name;
	struct answer *answer = read_order_name(c, &name);
	json_t *warnings;

	if (answer)
		return answer;
	if (!node_knows_service(call_node(c), name))
		return refuse_unknown(c, name);
	list = facts_predict_service_stop(call_node(c), name);
	blocker = consequences_find_blocker(&list);
	warnings = consequences_encode_warnings(&list);
	if (blocker)
		answer = call_fail_with(c, RPC_ERR_NOT_FOUND, NULL, LIST_HINT, "%s", blocker->text);
	else
		answer = give_order(c, ORDER_STOP, warnings);
	json_decref(warnings);
	consequences_deinit(&list);
	return answer;
}

struct answer *do_SERVICE_START(struct call *c)
{
	return give_order(c, ORDER_START, NULL);
}

static struct answer *restart_service(struct call *c)
{
	return give_order(c, ORDER_RESTART, NULL);
}

struct answer *do_SERVICE_RESTART(struct call *c)
{
	const struct validation_scope scope = {.service = call_text(c, "service"), .holder = true};

	return call_after_validation(c, &scope, restart_service);
}

/* The event carries no settings. The supervisor trusts only its own file. */
struct answer *do_SERVICE_RELOAD(struct call *c)
{
	const char *name = call_text(c, "service");

	if (node_knows_service(call_node(c), name))
		events_send(call_client(c)->control, EVENT_SERVICE,
			json_pack("{s:s, s:s}", "service", name, "action", "reload"));
	return do_SERVICE_GET(c);
}
