/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/control/metrics_http.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/control/probes.h"
#include "daemon/http/host.h"
#include "daemon/http/host_names.h"
#include "daemon/http/http.h"
#include "daemon/http/server.h"
#include "daemon/sys/log.h"
#include "daemon/sys/metrics.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/http/request.h"
#include "proto/http/response.h"

#define BODY_BYTES_MAX (4u * 1024 * 1024) /* the table is bounded far below */
/* One read may bring more than a head: what is behind it is of no interest. */
#define INPUT_BYTES_MAX (HTTP1_HEAD_BYTES_MAX + 65536)

struct metrics_http {
	struct control_node *node; /* borrowed */
	struct http_server *server;
	struct maddr_ip at; /* where it really listens */
	struct host_names *names;
};

/* ---- who asks for what ---- */

struct reply {
	unsigned code;
	bool openmetrics, head_only, is_probe;
};

static bool is_allowed_host(const struct metrics_http *m, struct bytes host)
{
	return host_is_own(&m->at, NULL, host) || host_is_named(&m->at, m->node->config->metrics.host, host) ||
	       host_names_match(m->names, &m->at, host);
}

static struct reply judge(const struct metrics_http *m, const struct http1_head *h)
{
	const struct http1_field *host = http1_field(h, "host", 0), *accept;
	struct reply r = {.code = 200, .head_only = bytes_eq(h->method, BYTES_LIT("HEAD"))};
	struct probe probe;

	r.is_probe = probe_parse(h, &probe);
	if (r.is_probe)
		return probe_passes(m->node, &probe) ? r : (struct reply){503, false, r.head_only, true};
	if (!host || http1_field(h, "host", 1) || !is_allowed_host(m, host->value))
		return (struct reply){421, false, false, false};
	if (http1_field(h, "content-length", 0) || http1_field(h, "transfer-encoding", 0))
		return (struct reply){400, false, false, false};
	if (!r.head_only && !bytes_eq(h->method, BYTES_LIT("GET")))
		return (struct reply){405, false, false, false};
	if (!bytes_eq(h->target, BYTES_LIT("/metrics")))
		return (struct reply){404, false, r.head_only, false};
	for (size_t n = 0; (accept = http1_field(h, "accept", n)); n++)
		r.openmetrics =
			r.openmetrics || http1_lists(accept->value, "application/openmetrics-text");
	return r;
}

static const char *type_of(const struct reply *r)
{
	if (r->code != 200 || r->is_probe)
		return RESPONSE_TYPE_TEXT;
	return metrics_type(r->openmetrics);
}

/* ---- answering ---- */

static void answer(struct control_node *n, struct http_conn *take_conn, struct reply r)
{
	struct buf body = BUF_WITH_MAX(BODY_BYTES_MAX), out = BUF_INIT;

	if (r.code == 200 && !r.is_probe) {
		n->measure(n->arg);
		if (metrics_print(&body, r.openmetrics))
			r = (struct reply){500, false, r.head_only, false};
	}
	if (r.code != 200 || r.is_probe)
		(void)buf_printf(&body, "%u %s\n", r.code, response_reason(r.code));
	response_put_head(&out, r.code, response_reason(r.code), type_of(&r), body.len,
		r.code == 405 ? "Allow: GET, HEAD\r\n" : r.is_probe ? "Cache-Control: no-store\r\n" : "");
	if (!r.head_only)
		(void)buf_put(&out, buf_bytes(&body));
	http_conn_write(take_conn, buf_bytes(&out));
	http_conn_close(take_conn, HTTP_LINGER_MS);
	buf_deinit(&body);
	buf_deinit(&out);
}

static enum http_input_result on_input(void *arg, const struct http_input *in)
{
	struct metrics_http *m = arg;
	struct http1_head h;
	int err = in->is_truncated ? P2P_ERR_TOO_LARGE : http1_request_head(in->data, &h);

	if (err == P2P_ERR_AGAIN)
		return HTTP_INPUT_INCOMPLETE;
	answer(m->node, in->conn, err ? (struct reply){.code = request_refusal_from_error(err).status} : judge(m, &h));
	return HTTP_INPUT_TAKEN;
}

int metrics_http_open(struct control_node *node, struct metrics_http **ret)
{
	struct http_server_opts opts = {.loop = node->loop, .pending_max = METRICS_HTTP_CLIENTS_MAX,
		.pending_per_ip_max = METRICS_HTTP_CLIENTS_MAX, .request_ms = METRICS_HTTP_MS,
		.request_bytes_max = INPUT_BYTES_MAX, .on_input = on_input};
	struct metrics_http *m;
	char text[CONFIG_ENDPOINT_SIZE];
	int err;

	*ret = NULL;
	if (!node->config->metrics.listen.is_set || http_has_metrics(node->config))
		return 0;
	m = xcalloc(1, sizeof(*m));
	m->node = node;
	opts.arg = m;
	err = http_server_open(&opts, &node->config->metrics.listen.at, &m->server);
	if (err) {
		free(m);
		return err;
	}
	m->names = host_names_new(node->loop);
	http_server_get_addr(m->server, &m->at);
	log_info("CONTROL", "metrics_listen",
		kv_text("address", config_endpoint_text(&m->at, text)));
	*ret = m;
	return 0;
}

void metrics_http_close(struct metrics_http *m)
{
	if (!m)
		return;
	http_server_close(m->server);
	host_names_free(m->names);
	free(m);
}
