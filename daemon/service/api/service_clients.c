/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/service/api/service_clients.h"

#include <stdlib.h>
#include <string.h>

#include "daemon/service/api/service_status.h"
#include "daemon/control/client.h"
#include "daemon/control/events.h"
#include "daemon/control/peer_names.h"
#include "daemon/control/server.h"
#include "daemon/lease/feature.h"
#include "daemon/service/feature.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/release/version.h"
#include "proto/rpc/jsonrpc.h"
#include "proto/service/registry/move.h"

#define SHOW_HINT "list the services: p2posctl service list"
#define POLL_MS   250 /* while a running service does not work yet */

/* ---- supervisors ---- */

struct service_client {
	struct list node; /* in service_feature.clients */
	struct client *client;
	char name[LEASE_NAME_SIZE];
	bool is_supervisor; /* and not another program that uses service.report */
	bool takes_requests;
	int64_t asked, served; /* the last requests for a validation */
};

static struct service_client *find_client(struct control *c, const char *name)
{
	list_each (node, &services_of(c->node)->clients) {
		struct service_client *s = list_entry(node, struct service_client, node);

		if (strcmp(s->name, name) == 0)
			return s;
	}
	return NULL;
}

int service_clients_report(struct client *client, const char *name, const struct report *report)
{
	struct service_client *s = find_client(client->control, name);
	int err;

	if (s && s->client != client)
		return P2P_ERR_EXISTS;
	err = service_drive_report(services_of(client->control->node)->drive, name, report);
	if (err || s)
		return err;
	s = xcalloc(1, sizeof(*s));
	s->client = client;
	/* Released supervisors state no version, but all of them send these. */
	s->is_supervisor = report->definition[0] && report->summary[0] && report->term_ms > 0;
	(void)text_copy(s->name, sizeof(s->name), bytes_str(name));
	list_append(&services_of(client->control->node)->clients, &s->node);
	return 0;
}

bool service_clients_is_reporter(struct client *client, const char *name)
{
	const struct service_client *s = find_client(client->control, name);

	return s && s->client == client;
}

void service_clients_add_alerts(struct control *c, struct view_alerts *alerts)
{
	const int64_t own_rank = version_rank(bytes_str(c->node->version));

	list_each (node, &services_of(c->node)->clients) {
		const struct service_client *s = list_entry(node, struct service_client, node);

		if (s->is_supervisor && s->client->version_rank < own_rank)
			view_add_alert(alerts, "supervisor_outdated", s->name,
				json_sprintf("the supervisor of service %s is older than p2posd", s->name));
	}
}

void service_clients_disconnect(struct client *client)
{
	list_each (node, &services_of(client->control->node)->clients) {
		struct service_client *s = list_entry(node, struct service_client, node);

		if (s->client != client)
			continue;
		service_drive_detach(services_of(client->control->node)->drive, s->name);
		list_remove(node);
		free(s);
	}
}

/* ---- validations ---- */

#define VALIDATIONS_MAX 16 /* callers that wait; further ones get the last result */

struct waiting_validation {
	struct list node; /* in service_feature.validations */
	struct loop *loop;
	struct timer limit;
	int64_t request; /* the time, so that it also ascends for a supervisor that outlasts this daemon */
	void (*on_done)(void *arg);
	void *arg;
};

static void end_validation(void *arg, mono_t now)
{
	struct waiting_validation *w = arg;

	(void)now;
	loop_timer_stop(w->loop, &w->limit);
	list_remove(&w->node);
	w->on_done(w->arg);
	free(w);
}

static size_t count_validations(struct service_feature *f)
{
	size_t count = 0;

	list_each (node, &f->validations)
		count++;
	return count;
}

static bool awaits_supervisor(struct service_feature *f, int64_t request)
{
	list_each (node, &f->clients) {
		const struct service_client *s = list_entry(node, struct service_client, node);

		if (s->asked >= request && s->served < request)
			return true;
	}
	return false;
}

bool service_clients_validate(struct control *c, void (*on_done)(void *arg), void *arg)
{
	struct service_feature *f = services_of(c->node);
	const int64_t request = loop_now(c->loop).ns / 1000;
	struct waiting_validation *w;

	if (count_validations(f) == VALIDATIONS_MAX)
		return false;
	list_each (node, &f->clients) {
		struct service_client *s = list_entry(node, struct service_client, node);

		if (!s->takes_requests || client_backlog(s->client) > 0) /* a frozen one must not be disconnected */
			continue;
		s->asked = request;
		client_send(s->client, rpc_notification("event",
					       json_pack("{s:s, s:s, s:s, s:I}", "type", "service", "service", s->name,
						       "action", "changed", "validate", (json_int_t)request)));
	}
	if (!awaits_supervisor(f, request))
		return false;
	w = xcalloc(1, sizeof(*w));
	*w = (struct waiting_validation){
		.loop = c->loop, .limit = TIMER(end_validation, w), .request = request, .on_done = on_done, .arg = arg};
	list_append(&f->validations, &w->node);
	loop_timer_in_ms(c->loop, &w->limit, SERVICE_VALIDATION_MS);
	return true;
}

void service_clients_note_validation(struct control *c, const char *name, const json_t *served)
{
	struct service_feature *f = services_of(c->node);
	struct service_client *s = find_client(c, name);

	s->takes_requests = json_is_integer(served);
	s->served = json_integer_value(served);
	list_each (node, &f->validations) {
		struct waiting_validation *w = list_entry(node, struct waiting_validation, node);

		if (!awaits_supervisor(f, w->request))
			end_validation(w, MONO_NEVER);
	}
}

/* ---- moves and orders ---- */

/* It is freed when the call has been answered and the request to the holder has ended. */
struct waiting_move {
	struct list node;      /* in service_feature.moves */
	struct ticket *ticket; /* NULL once it has been answered */
	bool is_asking;
	bool is_change;
	const struct control_node *owner;
	struct timer poll;
	struct move move;   /* of an order, only the name */
	struct order order; /* its number is 0 for a move */
	json_t *warnings;   /* for the result; may be NULL */
};

static void release_move(struct waiting_move *m)
{
	if (m->ticket || m->is_asking)
		return;
	loop_timer_stop(m->owner->loop, &m->poll);
	list_remove(&m->node);
	json_decref(m->warnings);
	free(m);
}

static bool has_quorum(const struct control_node *n)
{
	return node_read_view(n).state == CORE_HEALTHY;
}

static void check_move(struct waiting_move *m, const struct control_node *n)
{
	const struct registry *r = node_read_services(n);
	bool is_order = m->order.number != 0;
	struct move_outcome o = is_order ? order_check(&m->order, r, has_quorum(n), loop_now(n->loop))
					 : move_check(&m->move, r, loop_now(n->loop));
	char name[PEER_ID_TEXT_SIZE];

	if (o.is_pending && ticket_is_wanted(m->ticket)) {
		if (m->order.working.has_begun || m->move.working.has_begun)
			loop_timer_in_ms(n->loop, &m->poll, POLL_MS);
		return;
	}
	if (o.is_pending)
		ticket_fail(m->ticket, RPC_ERR_TIMEOUT, NULL);
	else if (o.problem)
		ticket_fail_with(m->ticket, o.is_early ? RPC_ERR_BUSY : RPC_ERR_NOT_FOUND, NULL, SHOW_HINT,
			"the %s of service '%s' failed: %s%s%s%s%s", is_order ? order_kind_name(m->order.kind) : "move",
			m->move.name, peer_id_is_none(&o.peer) ? "" : peer_names_label(n, &o.peer, name),
			peer_id_is_none(&o.peer) ? "" : " ", o.problem, o.detail[0] ? ": " : "", o.detail);
	else
		ticket_ok(m->ticket, json_pack("{s:b, s:o, s:O*}", "changed", m->is_change, "service",
					     service_status_get(n, m->move.name), "warnings", m->warnings));
	m->ticket = NULL;
	release_move(m);
}

static void on_poll(void *arg, mono_t at)
{
	struct waiting_move *m = arg;

	(void)at;
	if (m->ticket)
		check_move(m, m->owner);
}

static void on_holder_asked(void *arg, int err)
{
	struct waiting_move *m = arg;

	m->is_asking = false;
	if (err && m->ticket) {
		ticket_fail_with(m->ticket, RPC_ERR_NOT_CONNECTED, NULL, SHOW_HINT, "the holder of service '%s' %s",
			m->move.name,
			err == P2P_ERR_NOT_FOUND || err == P2P_ERR_REFUSED ? "has just lost its lease"
									   : "is not reachable from this node");
		m->ticket = NULL;
	}
	release_move(m);
}

static struct answer *begin_waiting(struct call *c, struct waiting_move *m)
{
	struct answer *later = call_later(c, &m->ticket);

	/* A holder that ignores the request causes no event, so abandoned calls end here. */
	list_each (node, &services_of(call_node(c))->moves) {
		struct waiting_move *old = list_entry(node, struct waiting_move, node);

		if (old->ticket && !ticket_is_wanted(old->ticket)) {
			ticket_fail(old->ticket, RPC_ERR_TIMEOUT, NULL);
			old->ticket = NULL;
			release_move(old);
		}
	}
	m->owner = call_node(c);
	m->poll = TIMER(on_poll, m);
	ticket_limit(m->ticket, SERVICE_MOVE_MS);
	list_append(&services_of(call_node(c))->moves, &m->node);
	return later;
}

/* The new record causes an event, and with it the first check. */
struct answer *service_clients_await_order(struct call *c, const struct order *order, json_t *warnings)
{
	struct waiting_move *m = xcalloc(1, sizeof(*m));

	m->order = *order;
	m->is_change = order->is_change;
	m->warnings = json_incref(warnings);
	memcpy(m->move.name, order->name, sizeof(m->move.name));
	return begin_waiting(c, m);
}

struct answer *service_clients_move(
	struct call *c, const struct registry_view *from, const struct peer_id *target, json_t *take_warnings)
{
	struct waiting_move *m = xcalloc(1, sizeof(*m));
	struct answer *later = begin_waiting(c, m);

	m->move = move_begin(from, target);
	m->warnings = take_warnings;
	m->is_asking = m->is_change = true;
	lease_drive_move(leases_of(call_node(c)), from->name, target, on_holder_asked, m);
	return later;
}

struct answer *service_clients_await_holder(struct call *c, const struct registry_view *v)
{
	struct waiting_move *m = xcalloc(1, sizeof(*m));
	struct answer *later = begin_waiting(c, m);

	m->move = move_begin(v, &v->holder);
	m->move.token--; /* as if the move had begun under the previous lease */
	loop_timer_in_ms(m->owner->loop, &m->poll, 0);
	return later;
}

void service_clients_notify(struct control *c, const struct registry_decision *d)
{
	service_status_send_event(c, d);
	list_each (node, &services_of(c->node)->moves) {
		struct waiting_move *m = list_entry(node, struct waiting_move, node);

		if (m->ticket && strcmp(m->move.name, d->name) == 0)
			check_move(m, c->node);
	}
}

void service_clients_close(struct service_feature *f)
{
	list_each (node, &f->validations)
		end_validation(list_entry(node, struct waiting_validation, node), MONO_NEVER);
	list_each (node, &f->clients) {
		list_remove(node);
		free(list_entry(node, struct service_client, node));
	}
	list_each (node, &f->moves) {
		struct waiting_move *m = list_entry(node, struct waiting_move, node);

		if (m->ticket)
			ticket_fail(m->ticket, RPC_ERR_SHUTTING_DOWN, NULL);
		m->ticket = NULL;
		list_remove(node);
		release_move(m);
	}
}
