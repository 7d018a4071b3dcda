/* SPDX-License-Identifier: Apache-2.0 */
/* router.c: parses a request, checks its Host, Origin and credentials, and passes it to its endpoint. */
#include <stdio.h>
#include <strings.h>

#include "daemon/http/host.h"
#include "daemon/http/host_names.h"
#include "daemon/http/http_private.h"
#include "daemon/sys/metrics.h"
#include "proto/base/err.h"
#include "proto/base/text.h"
#include "proto/http/response.h"

#define METRICS_BYTES_MAX (4u * 1024 * 1024) /* the limits of the registry keep the output far below this */

/* ---- authentication ---- */

static const struct bytes bearer = BYTES_LIT("Bearer ");

static bool is_bearer(struct bytes field)
{
	return field.len > bearer.len && strncasecmp((const char *)field.at, (const char *)bearer.at, bearer.len) == 0;
}

static void identify_peer(const struct http *h, const struct peer_id *peer, struct principal *ret)
{
	(void)peer_id_text(peer, ret->name);
	ret->peer = *peer;
	ret->scopes = h->o.get_peer_scopes(h->o.arg, peer);
}

/* Accepts an API token, or the bearer value that a peer received when it authenticated. Browsers cannot set headers
 * for an EventSource or a WebSocket, so either may also be in the query. */
static bool authenticate_bearer(struct http *h, struct bytes secret, struct bytes host, struct principal *ret)
{
	const struct token *t = tokens_authenticate(&h->tokens, secret, loop_wall(h->o.loop));
	struct peer_id peer;

	if (t) {
		(void)text_copy(ret->name, sizeof(ret->name), bytes_str(t->name));
		ret->scopes = t->scopes;
		return true;
	}
	if (peer_check_bearer(&h->peers, secret, host, loop_now(h->o.loop), &peer))
		return false;
	identify_peer(h, &peer, ret);
	return true;
}

static bool authenticate(
	struct http *h, const struct request *r, struct bytes host, struct buf *fields, struct principal *ret)
{
	struct bytes header = request_field(r, "authorization");
	char secret[512];
	struct peer_id peer;

	if (is_bearer(header))
		return authenticate_bearer(h, bytes_from(header, bearer.len), host, ret);
	if (header.len) {
		if (peer_check(&h->peers, http1_field(&r->head, "authorization", 0), host, loop_now(h->o.loop), &peer,
			    fields))
			return false;
		identify_peer(h, &peer, ret);
		return true;
	}
	return request_value(r, "token", secret, sizeof(secret)) == 0 &&
	       authenticate_bearer(h, bytes_str(secret), host, ret);
}

bool principal_has_scope(const struct http *h, const struct principal *w, enum token_scope scope)
{
	if (peer_id_is_none(&w->peer))
		return tokens_find_by_name(&h->tokens, w->name, loop_wall(h->o.loop)) != NULL;
	return (h->o.get_peer_scopes(h->o.arg, &w->peer) & 1u << scope) != 0;
}

/* ---- CORS ---- */

static bool allow_cross_origin(const struct http *h, struct bytes origin, struct buf *fields)
{
	const struct config *c = h->o.config;

	for (size_t i = 0; i < c->http.origin_count; i++)
		if (bytes_eq(origin, bytes_str(c->http.origins[i]))) {
			(void)buf_printf(fields,
				"Access-Control-Allow-Origin: %s\r\nAccess-Control-Expose-Headers: "
				"Authentication-Info, "
				"WWW-Authenticate, X-P2pos-Connect-Mode\r\nVary: Origin\r\n",
				c->http.origins[i]);
			return true;
		}
	return false;
}

/* ---- routes ---- */

static void serve_metrics(const struct api_call *call, struct http_conn *take_conn)
{
	struct buf body = BUF_WITH_MAX(METRICS_BYTES_MAX);
	bool openmetrics = request_lists(call->request, "accept", "application/openmetrics-text");
	struct reply r = {.status = 200,
		.type = metrics_type(openmetrics),
		.fields = call->fields,
		.is_head = bytes_eq(call->request->head.method, BYTES_LIT("HEAD"))};

	call->http->o.measure(call->http->o.arg);
	if (metrics_print(&body, openmetrics))
		r.status = 500;
	reply_send(take_conn, &r, buf_bytes(&body));
	buf_deinit(&body);
}

static void serve_probe(
	const struct http *h, const struct request *r, const struct probe *p, struct http_conn *take_conn)
{
	bool passes = h->o.passes(h->o.arg, p);
	const struct reply reply = {.status = passes ? 200 : 503,
		.type = RESPONSE_TYPE_TEXT,
		.is_head = bytes_eq(r->head.method, BYTES_LIT("HEAD"))};

	reply_send(take_conn, &reply, passes ? BYTES_LIT("200 OK\n") : BYTES_LIT("503 Service Unavailable\n"));
}

static const struct route {
	const char *path, *methods;
	unsigned scope; /* the bit of the required scope; 0 if no authentication is needed */
	void (*handle)(const struct api_call *call, struct http_conn *take_conn);
} routes[] = {
	{"/events", "GET, POST", 1u << TOKEN_SCOPE_EVENTS, reader_handle_request},
	{"/connect", "GET, POST", 1u << TOKEN_SCOPE_EVENTS, reader_handle_request},
	{"/api/p2p/assist", "POST", 1u << TOKEN_SCOPE_ASSIST, assist_handle_request},
	{"/p2p/session", "POST", 1u << TOKEN_SCOPE_RELAY, relay_handle_create},
	{"/p2p", "GET", 1u << TOKEN_SCOPE_RELAY, relay_handle_connect},
	{"/metrics", "GET, HEAD", 0, serve_metrics},
};

static const struct route *find_route(const struct http *h, const struct request *r)
{
	for (size_t i = 0; i < sizeof(routes) / sizeof(routes[0]); i++)
		if (bytes_eq(r->path, bytes_str(routes[i].path)) && (routes[i].scope || http_has_metrics(h->o.config)))
			return &routes[i];
	return NULL;
}

static bool allows_method(const struct route *p, struct bytes method)
{
	char name[8];

	return text_copy(name, sizeof(name), method) && http1_lists(bytes_str(p->methods), name);
}

/* ---- routing ---- */

static const char *describe_denial(const struct principal *w)
{
	if (!w->scopes)
		return "This peer is not a member, contact or admin.";
	if (peer_id_is_none(&w->peer))
		return "This token lacks the required scope.";
	return "A contact needs a token for this endpoint.";
}

static void deny_access(const struct api_call *call, const struct route *p, struct bytes host, struct buf *fields,
	struct http_conn *take_conn)
{
	char hint[160];
	unsigned scope = 0;

	while (!(p->scope & 1u << scope))
		scope++;
	(void)snprintf(hint, sizeof(hint), "to create a token, run on the node: p2posctl http token create --scope %s",
		token_scope_name((enum token_scope)scope));
	if (call->principal.scopes || *call->principal.name) {
		(void)buf_put(fields, call->fields);
		reply_send_error(take_conn, 403, buf_bytes(fields), "permission_denied",
			describe_denial(&call->principal), hint);
		return;
	}
	peer_check_put_challenge(&call->http->peers, host, loop_now(call->http->o.loop), fields);
	(void)buf_put_str(fields, "WWW-Authenticate: Bearer\r\n");
	reply_send_error(take_conn, 401, buf_bytes(fields), "unauthorized",
		"Authentication is required: use Authorization: Bearer TOKEN, or libp2p-PeerID.", hint);
}

/* The metrics are served under the same names as on a listener of their own. */
static bool is_allowed_host(struct http *h, const struct request *r, struct bytes host)
{
	if (host_is_own(&h->at, h->is_tls ? h->o.cert(h->o.arg) : NULL, host))
		return true;
	if (!h->names || !bytes_eq(r->path, BYTES_LIT("/metrics")))
		return false;
	return host_is_named(&h->at, h->o.config->metrics.host, host) || host_names_match(h->names, &h->at, host);
}

static void route_request(struct http *h, const struct request *r, struct bytes raw, const struct maddr_ip *from,
	struct http_conn *take_conn)
{
	struct bytes host = request_field(r, "host"), origin = request_field(r, "origin");
	const struct route *route = find_route(h, r);
	struct api_call call = {.http = h, .request = r, .raw = raw, .from = *from};
	struct buf fields = BUF_INIT;
	struct probe probe;

	if (http_has_metrics(h->o.config) && probe_parse(&r->head, &probe))
		serve_probe(h, r, &probe, take_conn);
	else if (!is_allowed_host(h, r, host))
		reply_send_error(take_conn, 421, BYTES_NONE, "host", "The Host header does not match this node.",
			"use the address in http.listen as the host");
	else if (http1_field(&r->head, "origin", 0) && !request_is_same_origin(origin, host, h->is_tls) &&
		 !allow_cross_origin(h, origin, &fields))
		reply_send_error(take_conn, 403, BYTES_NONE, "origin", "Requests from this origin are not allowed.",
			"add the page's origin to http.origins");
	else if (!route)
		reply_send_error(take_conn, 404, buf_bytes(&fields), "not_found", "Page not found.",
			"the endpoints are listed in docs/reference/http.md");
	else if (bytes_eq(r->head.method, BYTES_LIT("OPTIONS"))) {
		(void)buf_printf(&fields,
			"Access-Control-Allow-Methods: %s\r\nAccess-Control-Allow-Headers: Authorization, "
			"Content-Type, "
			"Last-Event-ID, X-Connect-Mode, X-CommuCat-Connect-Mode\r\nAccess-Control-Max-Age: 600\r\n",
			route->methods);
		reply_send(take_conn, &(struct reply){.status = 204, .fields = buf_bytes(&fields), .is_stream = true},
			BYTES_NONE);
	} else if (!allows_method(route, r->head.method)) {
		(void)buf_printf(&fields, "Allow: %s, OPTIONS\r\n", route->methods);
		reply_send_error(take_conn, 405, buf_bytes(&fields), "method",
			"This method is not allowed for this endpoint.", NULL);
	} else if (route->scope &&
		   (!authenticate(h, r, host, &fields, &call.principal) || !(call.principal.scopes & route->scope))) {
		deny_access(&call, route, host, &fields, take_conn);
	} else {
		call.fields = buf_bytes(&fields);
		route->handle(&call, take_conn);
	}
	buf_deinit(&fields);
}

/* ---- parsing ---- */

static void write_refusal(struct http_conn *conn, const struct refusal *why)
{
	struct buf out = BUF_INIT, body = BUF_INIT;

	(void)buf_printf(&body, "{\"error\":{\"reason\":\"request\",\"message\":\"%s\"}}\n", why->text);
	reply_put_head(&out, &(struct reply){.status = why->status}, body.len);
	(void)buf_put(&out, buf_bytes(&body));
	http_conn_write(conn, buf_bytes(&out));
	buf_deinit(&out);
	buf_deinit(&body);
	metric_inc(M_HTTP_REQUESTS, "refused");
}

/* Truncation needs no handling: what was dropped follows either a complete request or one that is too large. */
enum http_input_result router_handle_input(void *http, const struct http_input *in)
{
	struct request r;
	struct refusal why;
	int err = request_read(in->data, &r, &why);

	if (err == P2P_ERR_AGAIN)
		return HTTP_INPUT_INCOMPLETE;
	if (err) {
		write_refusal(in->conn, &why);
		return HTTP_INPUT_REJECTED;
	}
	route_request(http, &r, in->data, in->from, in->conn);
	return HTTP_INPUT_TAKEN;
}
