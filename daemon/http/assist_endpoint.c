/* SPDX-License-Identifier: Apache-2.0 */
/* assist_endpoint.c: /api/p2p/assist, which reports the working addresses of a peer (H-10). The response is delayed
 * until the addresses have been probed. */
#include <stdio.h>
#include <stdlib.h>

#include "daemon/http/http_private.h"
#include "daemon/net/path_probe.h"
#include "proto/base/err.h"
#include "proto/base/jsonscan.h"
#include "proto/base/mem.h"

struct assist_call {
	struct list node;       /* in http.assist_calls; unlinked once the API has closed */
	struct http_conn *conn; /* NULL after the client has disconnected */
	struct buf fields;      /* header fields for the response */
	size_t min_paths;       /* with fewer working paths, the response is an error */
};

static void assist_call_free(struct assist_call *w)
{
	list_remove(&w->node);
	buf_deinit(&w->fields);
	free(w);
}

static void send_too_few_paths(const struct assist_call *w, size_t found)
{
	char message[96];

	(void)snprintf(message, sizeof(message), "min_paths is %zu, but the number of working paths is %zu.",
		w->min_paths, found);
	reply_send_error(w->conn, 409, buf_bytes(&w->fields), "too_few_paths", message, NULL);
}

static void on_result(void *arg, json_t *take_result)
{
	struct assist_call *w = arg;
	char *text = json_dumps(take_result, JSON_COMPACT);
	size_t found = json_array_size(json_object_get(take_result, "paths"));
	struct buf body = BUF_INIT;

	(void)buf_printf(&body, "%s\n", text ? text : "{}"); /* NULL if out of memory */
	if (w->conn && found < w->min_paths)
		send_too_few_paths(w, found);
	else if (w->conn)
		reply_send(w->conn, &(struct reply){.status = 200, .fields = buf_bytes(&w->fields)}, buf_bytes(&body));
	buf_deinit(&body);
	free(text);
	json_decref(take_result);
	assist_call_free(w);
}

static void on_data(void *arg, struct bytes in)
{
	(void)arg;
	(void)in; /* the request is already complete */
}

/* The result still arrives, and on_result() frees the call. */
static void on_end(void *arg)
{
	struct assist_call *w = arg;

	http_conn_close(w->conn, 0);
	w->conn = NULL;
}

json_t *request_parse_json(const struct request *r)
{
	struct bytes body = r->body;
	static const struct json_limits limits = {REQUEST_BODY_BYTES_MAX, 256, REQUEST_BODY_BYTES_MAX};

	if (!body.len)
		return json_object();
	return jsonscan_text(body, &limits) ? NULL
					    : json_loadb((const char *)body.at, body.len, JSON_REJECT_DUPLICATES, NULL);
}

static void send_failure(const struct api_call *call, struct http_conn *take_conn, int err)
{
	if (err == P2P_ERR_DENIED)
		reply_send_error(take_conn, 403, call->fields, "foreign_address",
			"You can test only your own addresses.",
			"specify a member, or the address that your request comes from");
	else if (err == P2P_ERR_NOT_FOUND)
		reply_send_error(take_conn, 404, call->fields, "not_found", "Member not found.", NULL);
	else if (err == P2P_ERR_EXISTS)
		reply_send_error(
			take_conn, 409, call->fields, "ambiguous", "The name matches more than one member.", NULL);
	else if (err == P2P_ERR_FULL)
		reply_send_error(take_conn, 503, call->fields, "busy", "Too many requests are in progress.", NULL);
	else
		reply_send_error(take_conn, 400, call->fields, "invalid",
			"The body must be a JSON object with \"peer\" or \"addresses\".", NULL);
}

/* CommuCat clients send null for every field that they do not set, and use other names for two fields. */
static void normalize_fields(json_t *fields)
{
	json_t *value;
	const char *key;
	void *next;

	json_object_foreach_safe(fields, next, key, value) if (json_is_null(value))(void) json_object_del(fields, key);
	value = json_object_get(fields, "peer_hint");
	if (value && !json_object_get(fields, "peer"))
		(void)json_object_set(fields, "peer", value);
	if (json_is_true(json_object_get(fields, "prefer_reality")))
		(void)json_object_set_new(fields, "reality", json_true());
}

/* Returns the message for the first field that cannot be honoured, or NULL. */
static const char *check_fields(const json_t *fields)
{
	const json_t *peer = json_object_get(fields, "peer"), *hint = json_object_get(fields, "peer_hint");
	const json_t *paths = json_object_get(fields, "paths"), *min = json_object_get(fields, "min_paths");
	const json_t *addresses = json_object_get(fields, "addresses");

	_Static_assert(PATH_PROBE_ADDRS_MAX == 8, "the message for min_paths states the limit");
	if (hint && !json_is_string(hint))
		return "peer_hint must be a string: the name or peer ID of a member.";
	if (hint && !json_equal(hint, peer))
		return "peer_hint is an alias of peer, but the two differ.";
	if (hint && addresses)
		return "peer_hint cannot be combined with addresses.";
	if (addresses && !json_is_array(addresses))
		return "addresses must be an array of multiaddrs.";
	if (paths && (!json_is_array(paths) || json_array_size(paths) > 0))
		return "paths is not supported. To test your own addresses, list them as multiaddrs in addresses.";
	if (min && (!json_is_integer(min) || json_integer_value(min) < 0 ||
			   json_integer_value(min) > PATH_PROBE_ADDRS_MAX))
		return "min_paths must be an integer from 0 to 8.";
	return NULL;
}

void assist_handle_request(const struct api_call *call, struct http_conn *take_conn)
{
	static const struct http_conn_handler handler = {.on_data = on_data, .on_end = on_end};
	json_t *params = request_parse_json(call->request);
	struct http *h = call->http;
	const char *problem;
	struct assist_call *w;
	int err;

	if (!params) {
		send_failure(call, take_conn, P2P_ERR_INVALID);
		return;
	}
	normalize_fields(params);
	problem = check_fields(params);
	if (problem) {
		json_decref(params);
		reply_send_error(take_conn, 400, call->fields, "invalid", problem, NULL);
		return;
	}
	w = xcalloc(1, sizeof(*w));
	w->min_paths = (size_t)json_integer_value(json_object_get(params, "min_paths"));
	err = h->o.assist(h->o.arg, params, &call->principal.peer, &call->from, on_result, w);
	json_decref(params);
	if (err) {
		free(w);
		send_failure(call, take_conn, err);
		return;
	}
	w->conn = take_conn;
	(void)buf_put(&w->fields, call->fields);
	list_append(&h->assist_calls, &w->node);
	http_conn_start(take_conn, &handler, w);
}

void assist_calls_close(struct http *h)
{
	list_each (node, &h->assist_calls) {
		struct assist_call *w = list_entry(node, struct assist_call, node);

		if (w->conn)
			on_end(w);
		list_remove(node);
	}
}
