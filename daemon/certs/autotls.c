/* SPDX-License-Identifier: Apache-2.0 */
/* autotls.c: decides when to order a certificate, and reports the status. autotls_order.c performs the order. */
#include <stdio.h>
#include <stdlib.h>

#include "daemon/certs/autotls_private.h"
#include "daemon/sys/log.h"
#include "proto/autotls/schedule.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"

/* ---- scheduling ---- */

static bool is_enabled(const struct autotls_opts *o)
{
	return o->config->auto_tls.mode != AUTOTLS_OFF && !*o->config->wss.cert && o->has_tcp;
}

/* A retry time beyond the longest backoff was recorded by a wrong clock, and is ignored. */
static bool is_backing_off(const struct autotls *t, wall_t now)
{
	return wall_cmp(now, t->next) < 0 && wall_diff_ms(t->next, now) <= AUTOTLS_RETRY_MAX_SEC * INT64_C(1000);
}

void autotls_renew_if_due(struct autotls *t)
{
	wall_t now;

	if (!t)
		return;
	now = loop_wall(t->loop);
	if (t->is_running || is_backing_off(t, now))
		return;
	if (t->cert && wall_cmp(now, autotls_renewal_time(t->cert->from, t->cert->until)) < 0)
		return;
	if (t->opts.config->auto_tls.mode == AUTOTLS_AUTO && !reach_last_inbound_addr(t->opts.reach)->len) {
		autotls_set_step(t, AUTOTLS_REACHABILITY, AUTOTLS_WAITING,
			"this node has not been reached from outside yet; if no other server can test it, order a "
			"certificate anyway: p2posctl config set auto_tls.mode on");
		return;
	}
	autotls_start_order(t);
}

/* ---- operator requests ---- */

int autotls_renew(struct autotls *t, const struct autotls_observer *observer)
{
	if (!t || t->observer.on_end)
		return t ? P2P_ERR_BUSY : P2P_ERR_UNSUPPORTED;
	t->observer = *observer;
	if (!t->is_running)
		autotls_start_order(t);
	return 0;
}

static const char *state_name(const struct autotls *t, wall_t now)
{
	if (t->is_running)
		return "asking";
	if (t->cert && wall_cmp(now, t->cert->until) < 0)
		return "ok";
	return t->failures ? "failed" : "waiting";
}

void autotls_get_status(const struct autotls *t, const struct config *config, struct autotls_status *ret)
{
	static const char *const results[] = {"-", "waiting", "running", "ok", "failed"};

	*ret = (struct autotls_status){.state = *config->wss.cert ? "own" : "off", .domain = "", .last_error = "",
		.not_after = WALL_ZERO, .renew_at = WALL_ZERO, .next_try = WALL_ZERO};
	for (int i = 0; i < AUTOTLS_STEPS; i++) {
		ret->steps[i].name = autotls_step_names[i];
		ret->steps[i].state = results[t ? t->steps[i].result : AUTOTLS_NONE];
		ret->steps[i].text = t ? t->steps[i].text : "";
	}
	if (!t)
		return;
	ret->state = state_name(t, loop_wall(t->loop));
	ret->domain = t->zone;
	ret->failures = t->failures;
	ret->last_error = t->last_error;
	if (t->cert) {
		ret->not_after = t->cert->until;
		ret->renew_at = autotls_renewal_time(t->cert->from, t->cert->until);
	}
	if (!t->is_running && (t->failures || !t->cert) && is_backing_off(t, loop_wall(t->loop)))
		ret->next_try = t->next;
}

/* ---- lifecycle ---- */

void autotls_free(struct autotls *t)
{
	if (!t)
		return;
	if (t->is_running) { /* a cancelled order causes no backoff */
		t->next = WALL_ZERO;
		autotls_save_backoff(t);
	}
	autotls_stop_order(t);
	autotls_notify_end(t, autotls_step_names[AUTOTLS_ORDER],
		"the order was cancelled: the configuration changed, or the node is stopping");
	autotls_probe_cancel(t);
	fetcher_free(t->fetcher);
	es256_deinit(&t->account);
	es256_deinit(&t->key);
	web_cert_release(t->cert);
	free(t->dir);
	free(t);
}

struct autotls *autotls_new(const struct autotls_opts *opts)
{
	const struct fetcher_opts https = {.loop = opts->loop, .dns = opts->dns, .authorities = opts->authorities,
		.arg = opts->arg};
	struct autotls *t;
	struct url broker;
	struct peer_id id;

	if (!is_enabled(opts)) {
		wss_offer_cert(opts->wss, NULL, "");
		return NULL;
	}
	t = xcalloc(1, sizeof(*t));
	t->opts = *opts;
	t->loop = opts->loop;
	t->timer = TIMER(autotls_on_timer, t);
	t->fetcher = fetcher_new(&https);
	key_pair_peer_id(opts->identity, &id);
	/* config_check() has verified that the URL contains a domain. */
	(void)url_parse(bytes_str(opts->config->auto_tls.broker), &broker);
	if (autotls_zone(&id, broker.host, t->zone)) {
		log_error("AUTOTLS", "autotls_failed", kv_text("reason",
			"the broker's domain is too long to form a DNS name"));
		autotls_free(t);
		return NULL;
	}
	(void)snprintf(t->name, sizeof(t->name), "*.%s", t->zone);
	return t;
}

void autotls_start(struct autotls *t, bool skip_backoff)
{
	if (!t)
		return;
	autotls_load(t);
	if (!t->cert)
		wss_offer_cert(t->opts.wss, NULL, ""); /* withdraws the certificate of the previous configuration */
	if (skip_backoff)
		t->next = WALL_ZERO;
	autotls_renew_if_due(t);
}
