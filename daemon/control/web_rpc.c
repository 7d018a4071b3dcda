/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/control/web_rpc.h"

#include "daemon/control/client.h"
#include "daemon/control/server.h"
#include "daemon/net/ask.h"
#include "proto/base/bucket.h"
#include "proto/base/err.h"
#include "proto/p2pos/protocols.h"

/* The streams own this struct, because they outlive the control server. */
struct web_rpc {
	struct control *control; /* NULL after the control server has closed */
	struct bucket rate;
};

static void send_error(struct ask_call *call, const struct rpc_request *q, int code, const char *message)
{
	json_t *doc = rpc_answer_error(q ? q->id : NULL, code, message, NULL, NULL);
	struct buf out = BUF_INIT;

	(void)rpc_put(&out, doc); /* unbounded buffer */
	ask_answer(call, buf_bytes(&out));
	buf_deinit(&out);
	json_decref(doc);
}

/* An admin can push any snapshot anyway. Resetting the lease voters takes `force`, and thus access to a server. */
static bool is_allowed(const struct rpc_method *m, const struct rpc_request *q)
{
	if (m->id == METHOD_MEMBER_PUBLISH)
		return !json_object_get(q->params, "force");
	if (m->id == METHOD_MEMBER_CONFIRM)
		return true;
	return rpc_method_is_for_pages(m) || rpc_method_is_for_operators(m);
}

static void run_request(struct web_rpc *p, struct ask_call *call, const struct rpc_request *q)
{
	const struct rpc_method *m = q->method ? rpc_method_find(q->method) : NULL;
	struct control *c = p->control;

	if (q->error || !q->id)
		send_error(call, q, RPC_ERR_REQUEST, q->message);
	else if (m && !is_allowed(m, q))
		send_error(call, q, RPC_ERR_PERMISSION_DENIED, "this method is not available to the web UI");
	else if (server_count_clients(c, CLIENT_PAGE) >= WEB_RPC_CLIENTS_MAX ||
		 !bucket_take(&p->rate, WEB_RPC_BURST, WEB_RPC_INTERVAL_MS, loop_now(c->loop)))
		send_error(call, q, RPC_ERR_BUSY, NULL);
	else
		client_ask(c, call, q);
}

static void on_request(void *arg, struct ask_call *call, int err, struct bytes request)
{
	struct web_rpc *p = arg;
	struct rpc_requests r;
	int code = err == P2P_ERR_TOO_LARGE ? RPC_ERR_REQUEST : RPC_ERR_PARSE;

	if (!p->control) {
		ask_refuse(call);
		return;
	}
	if (!core_conn_is_proven(p->control->node->core, ask_call_conn(call), loop_wall(p->control->loop))) {
		send_error(call, NULL, RPC_ERR_PERMISSION_DENIED, "present a valid admin proof first");
		return;
	}
	if (err || rpc_requests_parse(request, &r)) {
		send_error(call, NULL, code, NULL);
		return;
	}
	run_request(p, call, &r.at[0]); /* a JSON object, so never a batch */
	rpc_requests_deinit(&r);
}

void web_rpc_open(struct control *c)
{
	static const struct json_limits limits = {WEB_RPC_REQUEST_BYTES_MAX, RPC_VALUES_MAX, WEB_RPC_REQUEST_BYTES_MAX};
	struct ask_service s = {.protocol = PROTOCOL_ASK,
		.limits = &limits,
		.forgives_json = true,
		.is_budgeted = true,
		.on_question = on_request};
	const struct web_rpc fresh = {.control = c};

	if (!c->node->streams)
		return;
	c->pages = streams_keep(c->node->streams, &fresh, sizeof(fresh));
	s.arg = c->pages;
	(void)ask_serve(c->node->streams, &s);
}

void web_rpc_close(struct control *c)
{
	if (c->pages)
		c->pages->control = NULL;
}
