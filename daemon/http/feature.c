/* SPDX-License-Identifier: Apache-2.0 */
/* feature.c: connects the HTTP API and the metrics port to the node. */
#include "daemon/http/feature.h"

#include "daemon/http/api/assist.h"
#include "daemon/api/dispatch.h"
#include "daemon/certs/feature.h"
#include "daemon/control/events.h"
#include "daemon/control/metrics_http.h"
#include "daemon/control/probes.h"

/* Events name the members, and a contact must learn nothing about the cluster (M-35). */
static unsigned get_peer_scopes(void *arg, const struct peer_id *peer)
{
	const struct control_node *n = arg;

	for (size_t i = 0; i < n->config->admin_peer_count; i++)
		if (peer_id_eq(&n->config->admin_peers[i], peer))
			return TOKEN_SCOPES_ALL;
	if (core_is_member(n->core, peer))
		return TOKEN_SCOPES_ALL;
	if (n->contacts && n->contacts->is_contact(n, peer))
		return 1u << TOKEN_SCOPE_ASSIST | 1u << TOKEN_SCOPE_RELAY;
	return 0;
}

static struct web_cert *own_cert(void *arg)
{
	const struct control_node *n = arg;

	return wss_cert(certs_of(n)->wss);
}

static void want_log(void *arg)
{
	const struct control_node *n = arg;

	if (n->control)
		control_want_log(n->control);
}

static int assist(void *arg, const json_t *params, const struct peer_id *asker, const struct maddr_ip *from,
	void (*on_done)(void *arg, json_t *take_result), void *done_arg)
{
	const struct control_node *n = arg;

	return assist_start(n, &(struct assist_request){params, asker, from}, on_done, done_arg);
}

static bool passes_probe(void *arg, const struct probe *p)
{
	const struct control_node *n = arg;

	return probe_passes(n, p);
}

static void measure_all(void *arg)
{
	const struct control_node *n = arg;

	n->measure(n->arg);
}

static void start(void *state, struct control_node *n)
{
	struct http_feature *f = state;

	f->node = n;
	f->api = http_new(&(struct http_opts){.loop = n->loop,
		.store = n->store,
		.rng = swarm_rng(n->swarm),
		.identity = n->identity,
		.config = n->config,
		.start = n->start,
		.arg = n,
		.get_peer_scopes = get_peer_scopes,
		.cert = own_cert,
		.want_log = want_log,
		.assist = assist,
		.measure = measure_all,
		.passes = passes_probe});
}

static int open_ports(void *state, struct buf *what)
{
	struct http_feature *f = state;
	const struct config *c = f->node->config;
	char text[CONFIG_ENDPOINT_SIZE];
	int err = http_open(f->api);

	if (err) {
		(void)buf_printf(what, "http.listen %s", config_endpoint_text(&c->http.listen.at, text));
		return err;
	}
	err = metrics_http_open(f->node, &f->metrics);
	if (err)
		(void)buf_printf(what, "metrics.listen %s", config_endpoint_text(&c->metrics.listen.at, text));
	return err;
}

static void stop(void *state)
{
	struct http_feature *f = state;

	metrics_http_close(f->metrics);
	http_free(f->api);
}

const struct feature http_feature_table = {
	.state_size = sizeof(struct http_feature),
	.methods = (const struct feature_method[]){RPC_HTTP_METHODS(FEATURE_METHOD){0}},
	.start = start,
	.listen = open_ports,
	.stop = stop,
};
