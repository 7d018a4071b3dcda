/* SPDX-License-Identifier: Apache-2.0 */
/* wiring_certs.c: connects secure WebSocket, AutoTLS and the trust store to the rest of the node. */
#include "daemon/certs/trust_store.h"
#include "daemon/node_private.h"

struct web_cert *node_authorities(void *arg)
{
	struct node *n = arg;

	if (!n->authorities)
		n->authorities = trust_store_load();
	return n->authorities;
}

static void on_listen(void *arg)
{
	node_announce(arg);
}

void node_open_wss(struct node *n)
{
	const struct wss_opts opts = {.loop = n->loop, .config = n->config, .data_dir = n->paths.data_dir,
		.self = n->self, .listener = n->listener, .on_listen = on_listen, .arg = n};

	n->wss = wss_new(&opts);
	wss_configure(n->wss);
}

void node_configure_autotls(struct node *n, bool is_changed)
{
	const struct autotls_opts opts = {.config = n->config, .data_dir = n->paths.data_dir, .identity = n->key.pair,
		.has_tcp = node_speaks(n, NET_TCP), .self = n->self, .reach = n->reach, .wss = n->wss,
		.loop = n->loop, .dns = n->dns, .authorities = node_authorities, .arg = n};

	autotls_free(n->autotls);
	n->autotls = NULL; /* autotls_new() may call back into the node */
	n->autotls = autotls_new(&opts);
	autotls_start(n->autotls, is_changed);
}

void node_refresh_certs(struct node *n)
{
	wss_refresh(n->wss);
	if (!n->face.is_stopping)
		autotls_renew_if_due(n->autotls);
}

void node_note_dialed_from_outside(struct node *n)
{
	struct maddr_ip ip;

	if (maddr_to_ip(reach_last_inbound_addr(n->reach), &ip) == 0)
		self_set_reached(n->self, &ip); /* advertised within a minute, or together with the certificate */
	if (!n->face.is_stopping)
		autotls_renew_if_due(n->autotls);
}
