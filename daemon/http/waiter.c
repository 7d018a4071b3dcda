/* SPDX-License-Identifier: Apache-2.0 */
/* waiter.c: a client whose answer takes a moment: how a peer is reached (http.md H-10). */
#include <stdlib.h>

#include "daemon/http/inside.h"
#include "proto/base/err.h"
#include "proto/base/jsonscan.h"
#include "proto/base/mem.h"

struct waiter {
	struct list node;  /* in http.waiters; in none once the door has closed */
	struct wire *wire; /* NULL: the client has gone */
	struct buf fields; /* for the head of the answer */
};

static void waiter_free(struct waiter *w)
{
	list_remove(&w->node);
	buf_deinit(&w->fields);
	free(w);
}

static void on_answer(void *arg, json_t *take_result)
{
	struct waiter *w = arg;
	char *text = json_dumps(take_result, JSON_COMPACT);
	struct buf body = BUF_INIT;

	(void)buf_printf(&body, "%s\n", text ? text : "{}"); /* NULL: no memory for it */
	if (w->wire)
		reply_send(w->wire, &(struct reply){.status = 200, .fields = buf_bytes(&w->fields)}, buf_bytes(&body));
	buf_deinit(&body);
	free(text);
	json_decref(take_result);
	waiter_free(w);
}

static void on_data(void *arg, struct bytes in)
{
	(void)arg;
	(void)in; /* the request was whole */
}

/* The answer comes all the same, and then frees it. */
static void on_end(void *arg)
{
	struct waiter *w = arg;

	wire_close(w->wire, 0);
	w->wire = NULL;
}

json_t *request_object(const struct request *r)
{
	struct bytes body = r->body;
	static const struct json_limits limits = {REQUEST_BODY_BYTES_MAX, 256, REQUEST_BODY_BYTES_MAX};

	if (!body.len)
		return json_object();
	return jsonscan_text(body, &limits) ? NULL : json_loadb((const char *)body.at, body.len, JSON_REJECT_DUPLICATES, NULL);
}

static void refuse(const struct asked *a, struct wire *take_wire, int err)
{
	if (err == P2P_ERR_DENIED)
		reply_refuse(take_wire, 403, a->fields, "foreign_address", "You can test only your own addresses.",
			"specify a member, or the address that your request comes from");
	else if (err == P2P_ERR_NOT_FOUND)
		reply_refuse(take_wire, 404, a->fields, "not_found", "Member not found.", NULL);
	else if (err == P2P_ERR_FULL)
		reply_refuse(take_wire, 503, a->fields, "busy", "Too many requests are in progress.", NULL);
	else
		reply_refuse(take_wire, 400, a->fields, "invalid",
			"The body must be a JSON object with \"peer\" or \"addresses\".", NULL);
}

void waiter_open(const struct asked *a, struct wire *take_wire)
{
	static const struct wire_handler handler = {.on_data = on_data, .on_end = on_end};
	json_t *wishes = request_object(a->request);
	struct http *h = a->http;
	struct waiter *w = xcalloc(1, sizeof(*w));
	int err = wishes ? h->o.assist(h->o.arg, wishes, &a->who.peer, &a->from, on_answer, w) : P2P_ERR_INVALID;

	json_decref(wishes);
	if (err) {
		free(w);
		refuse(a, take_wire, err);
		return;
	}
	w->wire = take_wire;
	(void)buf_put(&w->fields, a->fields);
	list_append(&h->waiters, &w->node);
	wire_start(take_wire, &handler, w);
}

void waiters_close(struct http *h)
{
	list_each (node, &h->waiters) {
		struct waiter *w = list_entry(node, struct waiter, node);

		if (w->wire)
			on_end(w);
		list_remove(node);
	}
}
