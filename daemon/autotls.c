/* SPDX-License-Identifier: Apache-2.0 */
/* autotls.c: a certificate for browsers that the node gets by itself (websocket.md 1.2; features.md P-029, P-030).
 * proto/autotls knows what to say, autotls_run.c says it; what comes of it is kept in auto_tls.cache_dir and shown at
 * the door of secure WebSocket.
 *
 * Once a minute, and when something changes, somebody looks whether it is time: node_autotls_look(). Whatever ends a
 * run early is a reason to leave the servers alone for an hour or more, over a restart too. */
#include <stdio.h>
#include <stdlib.h>

#include "daemon/autotls_private.h"
#include "daemon/sys/log.h"
#include "proto/autotls/schedule.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"

/* ---- whether it is time ---- */

void node_autotls_reached(struct node *n)
{
	struct maddr_ip ip;

	if (maddr_to_ip(reach_dialled(n->reach), &ip) == 0)
		self_set_reached(n->self, &ip); /* told within a minute, or with the certificate */
	node_autotls_look(n);
}

static bool is_wanted(const struct node *n)
{
	return n->config->auto_tls.mode != AUTOTLS_OFF && !*n->config->wss.cert && node_speaks(n, NET_TCP);
}

/* A next try further away than any pace would have it was noted by a clock that was wrong. */
static bool is_shut_out(const struct autotls *t, wall_t now)
{
	return wall_cmp(now, t->next) < 0 && wall_diff_ms(t->next, now) <= AUTOTLS_RETRY_MAX_SEC * INT64_C(1000);
}

void node_autotls_look(struct node *n)
{
	struct autotls *t = n->autotls;
	wall_t now = loop_wall(n->loop);

	if (!t || t->runs || n->is_stopping || is_shut_out(t, now))
		return;
	if (t->cert && wall_cmp(now, autotls_renewal_time(t->cert->from, t->cert->until)) < 0)
		return;
	if (n->config->auto_tls.mode == AUTOTLS_AUTO && !reach_dialled(n->reach)->len) {
		autotls_mark(t, AUTOTLS_REACHABILITY, AUTOTLS_WAITS,
			"this node has not been reached from outside yet; if no other server can test it, order a "
			"certificate anyway: p2posctl config set auto_tls.mode on");
		return;
	}
	autotls_begin(t);
}

/* ---- what people ask ---- */

int node_autotls_renew(struct node *n, const struct control_renewal *who)
{
	struct autotls *t = n->autotls;

	if (!t || t->waits.on_end)
		return t ? P2P_ERR_BUSY : P2P_ERR_UNSUPPORTED;
	t->waits = *who;
	if (!t->runs)
		autotls_begin(t);
	return 0;
}

static const char *state_of(const struct autotls *t, wall_t now)
{
	if (t->runs)
		return "asking";
	if (t->cert && wall_cmp(now, t->cert->until) < 0)
		return "ok";
	return t->failures ? "failed" : "waiting";
}

void node_autotls_status(const struct node *n, struct control_autotls *ret)
{
	static const char *const results[] = {"-", "waiting", "running", "ok", "failed"};
	const struct autotls *t = n->autotls;

	*ret = (struct control_autotls){.state = *n->config->wss.cert ? "own" : "off", .domain = "", .last_error = "",
		.not_after = WALL_ZERO, .renew_at = WALL_ZERO, .next_try = WALL_ZERO};
	for (int i = 0; i < AUTOTLS_STEPS; i++) {
		ret->steps[i].name = autotls_step_names[i];
		ret->steps[i].state = results[t ? t->steps[i].result : AUTOTLS_NONE];
		ret->steps[i].text = t ? t->steps[i].text : "";
	}
	if (!t)
		return;
	ret->state = state_of(t, loop_wall(n->loop));
	ret->domain = t->zone;
	ret->failures = t->failures;
	ret->last_error = t->last_error;
	if (t->cert) {
		ret->not_after = t->cert->until;
		ret->renew_at = autotls_renewal_time(t->cert->from, t->cert->until);
	}
	if (!t->runs && (t->failures || !t->cert) && is_shut_out(t, loop_wall(n->loop)))
		ret->next_try = t->next;
}

/* ---- life ---- */

static void forget(struct node *n)
{
	struct autotls *t = n->autotls;

	if (!t)
		return;
	if (t->runs) { /* it was no failure */
		t->next = WALL_ZERO;
		autotls_keep_pace(t);
	}
	autotls_end_run(t);
	autotls_tell_end(t, autotls_step_names[AUTOTLS_ORDER],
		"the order was cancelled: the configuration changed, or the node is stopping");
	autotls_probe_cancel(t);
	fetcher_free(t->fetcher);
	es256_deinit(&t->account);
	es256_deinit(&t->key);
	web_cert_release(t->cert);
	free(t->dir);
	free(t);
	n->autotls = NULL;
}

void node_autotls_configure(struct node *n, bool is_changed)
{
	const struct fetcher_opts fetcher = {.loop = n->loop, .dns = n->dns, .authorities = node_authorities, .arg = n};
	struct autotls *t;
	struct url broker;

	forget(n);
	if (!is_wanted(n)) {
		node_wss_offer(n, NULL, "");
		return;
	}
	t = xcalloc(1, sizeof(*t));
	t->n = n;
	t->timer = TIMER(autotls_on_timer, t);
	t->fetcher = fetcher_new(&fetcher);
	n->autotls = t;
	/* config_check() has seen that there is a domain in it. */
	(void)url_parse(bytes_str(n->config->auto_tls.broker), &broker);
	if (autotls_zone(&n->key.id, broker.host, t->zone)) {
		log_error("AUTOTLS", "autotls_failed", kv_text("reason",
			"the broker's domain is too long to form a DNS name"));
		forget(n);
		return;
	}
	(void)snprintf(t->name, sizeof(t->name), "*.%s", t->zone);
	autotls_load(t);
	if (!t->cert)
		node_wss_offer(n, NULL, ""); /* that of the settings before */
	if (is_changed)
		t->next = WALL_ZERO; /* what was wrong may be mended */
	node_autotls_look(n);
}

void node_autotls_stop(struct node *n)
{
	forget(n);
}
