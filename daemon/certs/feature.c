/* SPDX-License-Identifier: Apache-2.0 */
/* feature.c: connects secure WebSocket and AutoTLS to the node. */
#include "daemon/certs/feature.h"

#include <string.h>

#include "config/proxy.h"
#include "daemon/certs/api/autotls_status.h"
#include "daemon/certs/api/wss_status.h"
#include "daemon/api/dispatch.h"
#include "daemon/control/face.h"
#include "daemon/control/status.h"
#include "daemon/nat/feature.h"
#include "daemon/sys/metrics.h"

static void start(void *state, struct control_node *n)
{
	((struct cert_feature *)state)->node = n;
}

/* An error does not stop the node, and shows in its status. */
static int open_wss(void *state, struct buf *what)
{
	struct cert_feature *f = state;
	const struct control_node *n = f->node;

	(void)what;
	f->wss = wss_new(&(struct wss_opts){.loop = n->loop,
		.config = n->config,
		.data_dir = n->data_dir,
		.self = n->self,
		.listener = n->listener,
		.on_listen = n->announce,
		.arg = n->arg});
	wss_configure(f->wss);
	return 0;
}

static void stop_autotls(struct cert_feature *f)
{
	autotls_free(f->autotls);
	f->autotls = NULL;
}

static void start_autotls(struct cert_feature *f, bool is_changed)
{
	const struct control_node *n = f->node;

	stop_autotls(f);
	f->settings = n->config->auto_tls;
	f->has_own_cert = *n->config->wss.cert;
	f->autotls = autotls_new(&(struct autotls_opts){.config = n->config,
		.data_dir = n->data_dir,
		.identity = n->identity,
		.has_tcp = config_has_transport(n->config, NET_TCP),
		.self = n->self,
		.reach = nat_of(n)->reach,
		.wss = f->wss,
		.loop = n->loop,
		.dns = n->dns,
		.authorities = n->authorities,
		.arg = n->arg});
	autotls_start(f->autotls, is_changed);
}

static bool settings_eq(const struct config_auto_tls *a, const struct config_auto_tls *b)
{
	return a->mode == b->mode && a->port == b->port && strcmp(a->cache_dir, b->cache_dir) == 0 &&
	       strcmp(a->user_email, b->user_email) == 0 && strcmp(a->forge_auth, b->forge_auth) == 0 &&
	       strcmp(a->broker, b->broker) == 0 && strcmp(a->acme, b->acme) == 0;
}

static void reload(void *state)
{
	struct cert_feature *f = state;
	const struct config *c = f->node->config;

	wss_configure(f->wss);
	if (!settings_eq(&f->settings, &c->auto_tls) || f->has_own_cert != (*c->wss.cert != '\0'))
		start_autotls(f, true);
}

static void renew_if_due(const struct cert_feature *f)
{
	if (!f->node->is_stopping)
		autotls_renew_if_due(f->autotls);
}

static void on_event(void *state, const struct feature_event *e)
{
	struct cert_feature *f = state;

	switch (e->kind) {
	case ON_READY: start_autotls(f, false); break;
	case ON_MINUTE:
		wss_refresh(f->wss);
		renew_if_due(f);
		break;
	case ON_DIALED_FROM_OUTSIDE: renew_if_due(f); break;
	case ON_STOPPING: wss_stop(f->wss); break;
	case ON_CONTROL_CLOSING: stop_autotls(f); break; /* a client that waits for it still gets the error */
	default: break;
	}
}

static void measure(void *state)
{
	const struct cert_feature *f = state;
	const struct web_cert *served = wss_cert(f->wss);
	struct autotls_status a;

	metric_set(M_CERTIFICATE_EXPIRING, served && web_cert_is_expiring(served, loop_wall(f->node->loop)));
	autotls_get_status(f->autotls, f->node->config, &a);
	metric_set(M_AUTOTLS_EXPIRY, wall_is_zero(a.not_after) ? 0 : (double)a.not_after.sec);
}

/* In the mode `auto`, a node that cannot be reached from outside needs none. */
static bool lacks_certificate(const struct cert_feature *f)
{
	const struct config *c = f->node->config;
	struct autotls_status a;

	if (c->auto_tls.mode == AUTOTLS_OFF || *c->wss.cert)
		return false;
	autotls_get_status(f->autotls, c, &a);
	if (c->auto_tls.mode == AUTOTLS_AUTO && a.failures == 0)
		return false;
	return wall_cmp(a.not_after, loop_wall(f->node->loop)) <= 0;
}

static void status(void *state, struct node_status *s)
{
	const struct cert_feature *f = state;
	json_t *wss = wss_status_json(f->node, &s->view.alerts);

	if (lacks_certificate(f))
		stalls_observe(s->stalls, STALL_CERTIFICATE, "", 0, loop_now(f->node->loop));
	if (s->reply)
		json_object_update_new(s->reply, json_pack("{s:O, s:o}", "wss", wss, "autotls", autotls_json(f->node)));
	json_decref(wss);
}

static void stop(void *state)
{
	wss_free(((struct cert_feature *)state)->wss);
}

const struct feature cert_feature_table = {
	.state_size = sizeof(struct cert_feature),
	.methods = (const struct feature_method[]){RPC_CERT_METHODS(FEATURE_METHOD){0}},
	.start = start,
	.listen = open_wss,
	.reload = reload,
	.on_event = on_event,
	.measure = measure,
	.status = status,
	.stop = stop,
};
