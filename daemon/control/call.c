/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/control/call.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "daemon/control/client.h"
#include "daemon/control/operation.h"
#include "daemon/control/peer_names.h"
#include "daemon/control/server.h"
#include "daemon/control/web_rpc.h"
#include "daemon/net/ask.h"
#include "daemon/sys/log.h"
#include "daemon/sys/metrics.h"
#include "proto/base/err.h"
#include "proto/base/jsontext.h"
#include "proto/base/mem.h"
#include "proto/base/rfc3339.h"
#include "proto/multi/endpoint.h"

#define SENTENCE_BYTES_MAX 512 /* a longer message is cut */

/* Where an answer goes. Every request has one; it outlives the call itself only after call_later(). */
struct ticket {
	struct list node;      /* in client.tickets once it is for later */
	struct client *client; /* NULL: gone, or told `timeout` */
	struct batch *batch;   /* of the client; NULL = on its own */
	const struct control_node *of;
	json_t *id;            /* owned; NULL for a notification */
	const struct rpc_method *method; /* NULL until it is known */
	struct operation_record *operation; /* owned; NULL unless the method is an operation */
	bool is_recorded;                   /* the operation is in the timeline */
	mono_t began;
	struct timer limit;
	call_handler *next; /* of call_after_validation(), as are the owned parameters */
	json_t *params;
};

/* The proof that a handler answered: there is one in each call, and it is given out once. */
struct answer {
	bool is_given;
};

struct call {
	struct client *client;
	struct ticket *ticket; /* NULL once answered or handed out */
	const struct rpc_method *method;
	const json_t *params;
	struct answer answer;
};

/* ---- tickets ---- */

static void count_result(const struct ticket *t, const char *result)
{
	const char *method = t->method ? t->method->name : "other";
	double took = (double)mono_since_ns(loop_clock(t->of->loop), t->began) / NS_PER_SEC;

	metric_inc(M_RPC_REQUESTS, method, result);
	metric_observe(M_RPC_DURATION, took, method);
}

static void ticket_free(struct ticket *t)
{
	assert(!t->client && !list_is_linked(&t->node));
	loop_timer_stop(t->of->loop, &t->limit);
	json_decref(t->id);
	json_decref(t->params);
	free(t->operation);
	free(t);
}

static void record_operation(struct ticket *t)
{
	if (t->operation && !t->is_recorded)
		operation_record_store(t->of, t->operation, false);
	t->is_recorded = true;
}

/* From here on nobody waits any more, whoever else holds the ticket. */
static void let_go(struct ticket *t)
{
	if (list_is_linked(&t->node)) {
		list_remove(&t->node);
		t->client->calls--;
		if (t->client->awaited == t)
			t->client->awaited = NULL;
	}
	t->client = NULL;
	t->batch = NULL;
}

/* Hands the document in, unless nobody waits for it. */
static void deliver(struct ticket *t, json_t *take_doc)
{
	struct client *client = t->client;
	struct batch *batch = t->batch;

	if (!t->id) {
		json_decref(take_doc);
		take_doc = NULL;
	}
	if (!client) {
		json_decref(take_doc);
		return;
	}
	let_go(t);
	client_answer(client, batch, take_doc);
	client_touch(client);
}

static void on_limit(void *arg, mono_t now)
{
	struct ticket *t = arg;

	(void)now;
	if (!t->client)
		return;
	count_result(t, "timeout");
	deliver(t, rpc_answer_error(t->id, RPC_ERR_TIMEOUT, NULL, NULL, NULL));
}

bool ticket_is_wanted(const struct ticket *t)
{
	return t->client != NULL;
}

struct client *ticket_client(const struct ticket *t)
{
	return t->client;
}

const struct control_node *ticket_node(const struct ticket *t)
{
	return t->of;
}

void ticket_limit(struct ticket *t, int64_t ms)
{
	if (t->client)
		loop_timer_in_ms(t->of->loop, &t->limit, ms);
}

void ticket_orphan(struct list *node)
{
	struct ticket *t = list_entry(node, struct ticket, node);

	loop_timer_stop(t->of->loop, &t->limit);
	list_remove(&t->node);
	t->client->calls--;
	t->client = NULL;
	t->batch = NULL;
}

int ticket_give_file(struct ticket *t, int fd)
{
	return t->client && t->client->flow ? flow_give_file(t->client->flow, fd) : P2P_ERR_CLOSED;
}

static void succeed(struct ticket *t, json_t *take_result)
{
	if (t->client)
		count_result(t, "ok");
	deliver(t, rpc_answer_result(t->id, take_result));
	ticket_free(t);
}

void ticket_ok(struct ticket *t, json_t *take_result)
{
	if (t->client) /* during the shutdown, the store answers after the core has been freed */
		peer_names_add(t->of, take_result);
	succeed(t, take_result);
}

void ticket_ok_text(struct ticket *t, struct bytes result)
{
	struct client *client = t->client;
	struct batch *batch = t->batch;
	const bool is_page = client && client->page;
	struct buf line = BUF_WITH_MAX(is_page ? WEB_RPC_RESPONSE_BYTES_MAX : RPC_ANSWER_BYTES_MAX);

	if (!client || !t->id) {
		succeed(t, json_object()); /* it goes nowhere */
	} else if (rpc_put_result(&line, t->id, result)) {
		succeed(t, jsontext_parse(result)); /* it is too long, and becomes an error */
	} else {
		count_result(t, "ok");
		let_go(t);
		client_answer_line(client, batch, buf_bytes(&line));
		client_touch(client);
		ticket_free(t);
	}
	buf_deinit(&line);
}

static void fail(struct ticket *t, int code, json_t *take_data, const char *hint, const char *fmt,
	va_list ap)
{
	char sentence[SENTENCE_BYTES_MAX];

	if (fmt)
		(void)vsnprintf(sentence, sizeof(sentence), fmt, ap);
	if (t->client && t->operation && t->is_recorded)
		operation_record_store(t->of, t->operation, true);
	if (t->client) {
		peer_names_add(t->of, take_data);
		count_result(t, code == RPC_ERR_TIMEOUT ? "timeout" : "failed");
	}
	deliver(t, rpc_answer_error(t->id, code, fmt ? sentence : NULL, hint, take_data));
	ticket_free(t);
}

void ticket_fail(struct ticket *t, int code, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	fail(t, code, NULL, NULL, fmt, ap);
	va_end(ap);
}

void ticket_fail_with(struct ticket *t, int code, json_t *take_data, const char *hint,
	const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	fail(t, code, take_data, hint, fmt, ap);
	va_end(ap);
}

void ticket_progress(struct ticket *t, unsigned num, unsigned total, const char *stage,
	const char *fmt, ...)
{
	char sentence[SENTENCE_BYTES_MAX];
	va_list ap;

	if (!t->client || !t->id)
		return;
	va_start(ap, fmt);
	(void)vsnprintf(sentence, sizeof(sentence), fmt, ap);
	va_end(ap);
	client_send(t->client,
		rpc_notification("progress",
			json_pack("{s:O, s:i, s:i, s:s, s:s}", "id", t->id, "num", (int)num, "total",
				(int)total, "stage", stage, "message", sentence)));
}

/* ---- the call ---- */

const struct control_node *call_node(const struct call *c)
{
	return c->client->control->node;
}

struct client *call_client(const struct call *c)
{
	return c->client;
}

const char *call_author(const struct call *c)
{
	assert(c->ticket && c->ticket->operation);
	return c->ticket->operation->author;
}

bool call_add_object(struct call *c, const char *prefix, const char *name)
{
	static const char more[] = " ...";
	char *text = c->ticket->operation->text;
	const size_t len = strlen(text);

	if (len >= strlen(more) && strcmp(text + len - strlen(more), more) == 0)
		return false;
	if (len + 1 + strlen(prefix) + strlen(name) + sizeof(more) > HISTORY_TEXT_MAX) {
		(void)snprintf(text + len, HISTORY_TEXT_MAX - len, "%s", more);
		return false;
	}
	(void)snprintf(text + len, HISTORY_TEXT_MAX - len, " %s%s", prefix, name);
	return true;
}

void call_record_operation(struct call *c)
{
	operation_record_store(c->ticket->of, c->ticket->operation, false);
}

bool call_is_from_system(const struct call *c)
{
	return !c->client->page && c->client->who.uid == 0 && !c->client->sudo_user[0];
}

static struct ticket *take_ticket(struct call *c)
{
	struct ticket *t = c->ticket;

	assert(t && !c->answer.is_given); /* a second answer to one call is our bug */
	c->ticket = NULL;
	c->answer.is_given = true;
	return t;
}

struct answer *call_ok(struct call *c, json_t *take_result)
{
	record_operation(c->ticket);
	ticket_ok(take_ticket(c), take_result);
	return &c->answer;
}

struct answer *call_fail(struct call *c, int code, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	fail(take_ticket(c), code, NULL, NULL, fmt, ap);
	va_end(ap);
	return &c->answer;
}

struct answer *call_fail_with(struct call *c, int code, json_t *take_data, const char *hint,
	const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	fail(take_ticket(c), code, take_data, hint, fmt, ap);
	va_end(ap);
	return &c->answer;
}

struct answer *call_refuse_param(struct call *c, const char *param, const char *fmt, ...)
{
	char sentence[SENTENCE_BYTES_MAX];
	va_list ap;

	va_start(ap, fmt);
	(void)vsnprintf(sentence, sizeof(sentence), fmt, ap);
	va_end(ap);
	return call_fail_with(c, RPC_ERR_PARAMS, json_pack("{s:s}", "param", param), NULL, "%s%s%s",
		param, param[0] ? ": " : "", sentence);
}

static struct ticket *keep_ticket(struct call *c)
{
	struct ticket *t = take_ticket(c);

	if (!list_is_linked(&t->node)) {
		list_append(&c->client->tickets, &t->node);
		c->client->calls++;
	}
	loop_timer_in_ms(t->of->loop, &t->limit, CALL_MS_MAX);
	return t;
}

struct answer *call_later(struct call *c, struct ticket **ret_ticket)
{
	record_operation(c->ticket);
	*ret_ticket = keep_ticket(c);
	return &c->answer;
}

static void continue_call(void *arg)
{
	struct ticket *t = arg;
	json_t *params = t->params; /* the answer frees the ticket */
	struct call c = {.client = t->client, .ticket = t, .method = t->method, .params = params};

	t->params = NULL;
	if (!t->client || t->client->control->is_stopping || t->of->is_stopping)
		ticket_fail(t, RPC_ERR_SHUTTING_DOWN, NULL);
	else
		(void)t->next(&c);
	json_decref(params);
}

struct answer *call_after_validation(struct call *c, const struct validation_scope *scope, call_handler *next)
{
	const struct service_lookup *services = call_node(c)->services;

	if (!c->ticket->id || c->client->has_hung_up) /* such a caller does not stay */
		return next(c);
	if (!services || !services->validate(c->client->control, scope, continue_call, c->ticket))
		return next(c);
	c->ticket->next = next;
	c->ticket->params = json_deep_copy(c->params);
	(void)keep_ticket(c);
	return &c->answer;
}

/* ---- parameters ---- */

const json_t *call_param(const struct call *c, const char *name)
{
	const json_t *v = json_object_get(c->params, name);

	return json_is_null(v) ? NULL : v;
}

const char *call_text(const struct call *c, const char *name)
{
	return json_string_value(call_param(c, name));
}

bool call_flag(const struct call *c, const char *name)
{
	return json_is_true(call_param(c, name));
}

struct answer *call_uint(struct call *c, const char *name, uint64_t low, uint64_t high,
	uint64_t otherwise, uint64_t *ret)
{
	const json_t *v = call_param(c, name);
	uint64_t n = v ? (uint64_t)json_integer_value(v) : otherwise;

	if (n < low || n > high)
		return call_fail_with(c, RPC_ERR_PARAMS,
			json_pack("{s:s, s:I, s:I}", "param", name, "min", (json_int_t)low, "max", (json_int_t)high),
			NULL, "%s: must be between %llu and %llu", name, (unsigned long long)low,
			(unsigned long long)high);
	*ret = n;
	return NULL;
}

struct answer *call_time(struct call *c, const char *name, wall_t *ret)
{
	const char *text = call_text(c, name);
	wall_t t = WALL_ZERO;

	if (text && rfc3339_parse(bytes_str(text), &t) != 0)
		return call_refuse_param(c, name, "must be a timestamp such as 2026-11-20T11:20:31Z");
	*ret = t;
	return NULL;
}

struct answer *call_addr(struct call *c, const char *name, struct maddr *ret)
{
	const char *problem = endpoint_parse_single(bytes_str(call_text(c, name)), ret);

	return problem ? call_refuse_param(c, name, "%s; use HOST:PORT or a multiaddr", problem) : NULL;
}

/* ---- a whole request ---- */

static struct answer *refuse_unready(struct call *c)
{
	const struct control *control = c->client->control;

	if (control->is_stopping && c->method->role == RPC_ROLE_ADMIN)
		return call_fail(c, RPC_ERR_SHUTTING_DOWN, NULL);
	if (!control->is_ready && !control->api->is_early(c->method->id))
		return call_fail_with(c, RPC_ERR_NOT_READY, json_pack("{s:i}", "retry_after_ms", 500),
			NULL, NULL);
	return NULL;
}

static struct answer *unknown_method(struct call *c, const char *name)
{
	const char *near = rpc_method_nearest(name);

	if (near)
		return call_fail(c, RPC_ERR_METHOD, "unknown method %.64s; did you mean %s?", name,
			near);
	return call_fail(c, RPC_ERR_METHOD, "unknown method %.64s", name);
}

/* Who changed something. Messages are traffic, and have a history of their own; and whoever only looks changes nothing. */
static bool is_told(const char *method)
{
	const char *verb = strchr(method, '.');

	if (strcmp(method, "invite.watch") == 0) /* the heartbeat of an approver would fill the log */
		return false;
	return !bytes_starts(bytes_str(method), BYTES_LIT("msg.")) && verb && strcmp(verb, ".list") != 0;
}

/* Supervisors and notifiers call these all the time, and their effects have log lines of their own. */
static bool is_routine(enum rpc_method_id id)
{
	return id == METHOD_SERVICE_REPORT || id == METHOD_SERVICE_EVIDENCE || id == METHOD_NOTIFY_CLAIM || id == METHOD_LEASE_TAKE ||
	       id == METHOD_LEASE_LEAVE || id == METHOD_LEASE_STORE;
}

/* A call from the web UI over libp2p has no local process, so the log names the admin instead. */
static void log_admin_call(const struct call *c)
{
	const struct operation_record *op = c->ticket->operation;
	const struct author by = author_parse(op ? bytes_str(op->author) : BYTES_NONE);
	const char *object = op && strchr(op->text, ' ') ? strchr(op->text, ' ') + 1 : "";
	struct swarm_conn conn;

	if (is_routine(c->method->id))
		log_debug("CONTROL", "admin_call", kv_text("method", c->method->name),
			kv_uint("uid", c->client->who.uid), kv_int("pid", c->client->who.pid));
	else if (!c->client->page)
		log_info("CONTROL", "admin_call", kv_text("method", c->method->name),
			kv_uint("uid", c->client->who.uid), kv_int("pid", c->client->who.pid),
			kv_bytes("author", by.name), kv_text("subject", object), kv_bytes("text", by.reason));
	else if (swarm_get(call_node(c)->swarm, ask_call_conn(c->client->page), &conn))
		log_info("CONTROL", "admin_call", kv_text("method", c->method->name), kv_peer("peer_id", &conn.peer),
			kv_bytes("author", by.name), kv_text("subject", object), kv_bytes("text", by.reason));
}

static struct answer *begin_operation(struct call *c)
{
	const json_t *reason = call_param(c, "reason");

	if (!author_reason_is_valid(bytes_of(json_string_value(reason), json_string_length(reason))))
		return call_refuse_param(c, "reason",
			"must be one line of at most %d bytes, without control characters", AUTHOR_REASON_MAX);
	c->ticket->operation = operation_record_new(c, c->method);
	return NULL;
}

static struct answer *run(struct call *c, const struct rpc_request *req)
{
	struct rpc_params_fault fault;
	struct answer *refused;
	call_handler *handler;

	if (req->message)
		return call_fail(c, req->error, "%s", req->message);
	if (req->error)
		return call_fail(c, req->error, NULL);
	c->method = rpc_method_find(req->method);
	if (!c->method)
		return unknown_method(c, req->method);
	c->ticket->method = c->method;
	if (c->client->role < c->method->role)
		return call_fail(c, RPC_ERR_PERMISSION_DENIED,
			"%s requires the admin role on this node; your role is %s",
			c->method->name, rpc_role_name(c->client->role));
	if (rpc_params_check(c->method, req->params, &fault) != 0)
		return call_refuse_param(c, fault.param, "%s", fault.message);
	if (c->client->has_hung_up && c->method->role == RPC_ROLE_READER)
		return call_fail(c, RPC_ERR_TIMEOUT, NULL); /* the result would go nowhere */
	/* Only an admin gets this far with these methods. */
	if (is_routine(c->method->id))
		c->client->task.queue = BUDGET_SUPERVISORS;
	refused = refuse_unready(c);
	if (refused)
		return refused;
	if (c->client->calls >= CLIENT_CALLS_MAX)
		return call_fail(c, RPC_ERR_BUSY, "this client already has %d requests in progress", CLIENT_CALLS_MAX);
	handler = c->client->control->api->find_handler(call_node(c), c->method->id);
	if (!handler)
		return call_fail(c, RPC_ERR_METHOD, NULL);
	/* member.leave with `check` only asks. */
	refused = rpc_method_is_operation(c->method) && !call_flag(c, "check") ? begin_operation(c) : NULL;
	if (refused)
		return refused;
	if (c->method->role == RPC_ROLE_ADMIN && is_told(c->method->name))
		log_admin_call(c);
	return handler(c);
}

void call_run(struct client *client, struct batch *batch, const struct rpc_request *req)
{
	struct ticket *t = xcalloc(1, sizeof(*t));
	struct call c = {.client = client, .ticket = t, .params = req->params};
	const struct answer *given;

	t->client = client;
	t->batch = batch;
	t->of = client->control->node;
	t->id = req->id ? json_deep_copy(req->id) : NULL;
	t->began = loop_clock(t->of->loop);
	t->limit = TIMER(on_limit, t);
	given = run(&c, req);
	assert(given == &c.answer && c.answer.is_given); /* a handler without an answer is our bug */
	(void)given;
}
