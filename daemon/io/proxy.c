/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/io/proxy.h"

#include <assert.h>
#include <stdlib.h>

#include "daemon/io/dns.h"
#include "daemon/io/uv_tcp.h"
#include "daemon/sys/log.h"
#include "proto/base/mem.h"
#include "proto/proxy/backoff.h"

struct proxy {
	struct loop *loop;
	struct proxy_settings settings;
	struct proxy_credentials credentials;
	struct proxy_health health;
	struct proxy_backoff backoff;
	unsigned generation; /* changes with the settings, so that an older dial is not blamed on the new proxy */
};

struct proxy_dial {
	struct proxy *proxy;
	unsigned generation;
	struct proxy_target target;
	struct proxy_handshake handshake;
	struct maddr_ip addrs[PROXY_ADDRS_MAX];
	size_t addr_count, tried;
	uint16_t port;
	bool is_held_back;       /* by the backoff; it fails without contacting the proxy */
	struct dns_query *query; /* at most one of these three is set */
	struct tcp_dial *tcp;
	struct flow *flow;
	struct timer deadline;
	proxy_dialled_fn *on_done;
	void *arg;
};

/* Only a failure that was not known yet is logged, because dials are retried. */
static void record_result(struct proxy *p, const struct proxy_target *target, const struct proxy_result *result)
{
	char url[PROXY_URL_SIZE], to[PROXY_TARGET_SIZE], reason[PROXY_RESULT_TEXT_SIZE];

	if (proxy_health_note(&p->health, target, result, loop_now(p->loop)))
		log_info("NETWORK", "proxy_failed", kv_text("proxy", proxy_format_url(&p->settings, url)),
			kv_text("address", proxy_format_target(target, to)),
			kv_text("reason", proxy_format_result(result, reason)));
}

void proxy_forget_failure(struct proxy *p, const struct proxy_target *target)
{
	proxy_health_forget(&p->health, target, loop_now(p->loop));
}

void proxy_note_tunnel(struct proxy *p, const struct proxy_target *target, bool has_data)
{
	if (has_data)
		proxy_health_note_data(&p->health, target, loop_now(p->loop));
	else
		record_result(p, target, &(struct proxy_result){.outcome = PROXY_NO_DATA});
}

/* ---- one dial ---- */

void proxy_dial_cancel(struct proxy_dial *d)
{
	loop_timer_stop(d->proxy->loop, &d->deadline);
	if (d->query)
		dns_cancel(d->query);
	if (d->tcp)
		tcp_dial_cancel(d->tcp);
	flow_close(d->flow);
	proxy_handshake_deinit(&d->handshake);
	free(d);
}

static void end_dial(struct proxy_dial *d, const struct proxy_result *result)
{
	if (d->generation == d->proxy->generation && !d->is_held_back) {
		proxy_backoff_note(&d->proxy->backoff, &d->target, result, loop_now(d->proxy->loop));
		record_result(d->proxy, &d->target, result);
	}
	proxy_dial_cancel(d);
}

static void finish_dial(struct proxy_dial *d, struct proxy_result result)
{
	proxy_dialled_fn *on_done = d->on_done;
	struct flow *tunnel = NULL;
	void *arg = d->arg;

	if (result.outcome == PROXY_OPEN) {
		tunnel = d->flow;
		d->flow = NULL;
		flow_restart(tunnel);
	}
	end_dial(d, &result);
	on_done(arg, &result, tunnel);
}

static struct proxy_result classify_timeout(struct proxy_dial *d)
{
	if (d->is_held_back)
		return d->proxy->backoff.rejection;
	if (!d->flow)
		return (struct proxy_result){.outcome = d->addr_count ? PROXY_DOWN : PROXY_UNRESOLVED};
	proxy_handshake_expire(&d->handshake);
	return d->handshake.result;
}

void proxy_dial_expire(struct proxy_dial *d)
{
	struct proxy_result result = classify_timeout(d);

	end_dial(d, &result);
}

static void on_deadline(void *arg, mono_t now)
{
	(void)now;
	finish_dial(arg, classify_timeout(arg));
}

static void continue_handshake(struct proxy_dial *d)
{
	struct proxy_handshake *h = &d->handshake;

	if (h->result.outcome != PROXY_PENDING) {
		finish_dial(d, h->result);
		return;
	}
	if (h->out.len)
		(void)flow_write(d->flow, buf_bytes(&h->out)); /* on_end() reports errors */
	buf_deinit(&h->out);
	flow_limit_reads(d->flow, proxy_handshake_wants(h));
}

static void on_data(void *arg, struct bytes in)
{
	struct proxy_dial *d = arg;
	size_t used = proxy_handshake_recv(&d->handshake, in);

	assert(used == in.len || d->handshake.result.outcome != PROXY_OPEN);
	(void)used;
	continue_handshake(d);
}

static void on_end(void *arg, int err)
{
	struct proxy_dial *d = arg;

	(void)err;
	proxy_handshake_eof(&d->handshake);
	finish_dial(d, d->handshake.result);
}

static void connect_next_address(struct proxy_dial *d);

static void on_connected(void *arg, int err, struct flow *take_flow)
{
	static const struct flow_handler handler = {.on_data = on_data, .on_end = on_end};
	struct proxy_dial *d = arg;

	d->tcp = NULL;
	if (!err) {
		d->flow = take_flow;
		flow_start(d->flow, &handler, d);
		continue_handshake(d);
	} else if (d->tried < d->addr_count) {
		connect_next_address(d);
	} else {
		finish_dial(d, (struct proxy_result){.outcome = PROXY_DOWN});
	}
}

static void connect_next_address(struct proxy_dial *d)
{
	struct maddr_ip to = d->addrs[d->tried++];

	to.port = d->port;
	(void)tcp_dial(d->proxy->loop, &to, PROXY_CONNECT_MS, on_connected, d, &d->tcp); /* reports later */
}

static void on_resolved(void *arg, int err, const struct dns_answer *a)
{
	struct proxy_dial *d = arg;

	d->query = NULL;
	if (err) {
		finish_dial(d, (struct proxy_result){.outcome = PROXY_UNRESOLVED});
		return;
	}
	for (; d->addr_count < a->ip_count && d->addr_count < PROXY_ADDRS_MAX; d->addr_count++)
		d->addrs[d->addr_count] = a->ips[d->addr_count];
	connect_next_address(d);
}

struct proxy_dial *proxy_dial(
	struct proxy *p, struct dns *dns, const struct proxy_target *target, proxy_dialled_fn *on_done, void *arg)
{
	const struct proxy_target *server = &p->settings.server;
	struct proxy_dial *d = xcalloc(1, sizeof(*d));

	d->proxy = p;
	d->generation = p->generation;
	d->target = *target;
	d->port = server->ip.port;
	d->deadline = TIMER(on_deadline, d);
	d->on_done = on_done;
	d->arg = arg;
	proxy_handshake_init(&d->handshake, p->settings.kind, target, &p->credentials);
	loop_timer_in_ms(p->loop, &d->deadline, PROXY_DIAL_MS);
	d->is_held_back = !proxy_backoff_admit(&p->backoff, target, loop_now(p->loop));
	if (d->is_held_back) {
		loop_timer_in_ms(p->loop, &d->deadline, 0);
	} else if (!server->name[0]) {
		d->addrs[d->addr_count++] = server->ip;
		connect_next_address(d);
	} else if (dns_ask_servers(dns, DNS_ADDR, server->name, on_resolved, d, &d->query)) {
		loop_timer_in_ms(p->loop, &d->deadline, 0); /* reports PROXY_UNRESOLVED */
	}
	return d;
}

/* ---- settings ---- */

struct proxy *proxy_new(struct loop *l)
{
	struct proxy *p = xcalloc(1, sizeof(*p));

	p->loop = l;
	return p;
}

void proxy_free(struct proxy *p)
{
	if (!p)
		return;
	mem_wipe(&p->credentials, sizeof(p->credentials));
	free(p);
}

static bool is_unchanged(const struct proxy *p, const struct proxy_settings *s, const struct proxy_credentials *c)
{
	char old_url[PROXY_URL_SIZE], new_url[PROXY_URL_SIZE];

	if (strcmp(proxy_format_url(&p->settings, old_url), proxy_format_url(s, new_url)) != 0)
		return false;
	if (memcmp(p->settings.exceptions, s->exceptions, sizeof(s->exceptions)) != 0)
		return false;
	return memcmp(&p->credentials, c, sizeof(*c)) == 0;
}

bool proxy_configure(struct proxy *p, const struct proxy_settings *settings, const struct proxy_credentials *c)
{
	bool was_backing_off = proxy_backoff_reset(&p->backoff); /* the account may have been repaired at the proxy */

	if (is_unchanged(p, settings, c))
		return was_backing_off;
	p->settings = *settings;
	p->credentials = *c;
	p->health = (struct proxy_health){0};
	p->generation++;
	return true;
}

bool proxy_is_enabled(const struct proxy *p)
{
	return p && p->settings.kind != PROXY_NONE;
}

bool proxy_is_required(const struct proxy *p, const struct proxy_target *target)
{
	return p && proxy_covers(&p->settings, target);
}

bool proxy_is_required_for_name(const struct proxy *p, struct bytes name)
{
	return p && proxy_covers_name(&p->settings, name);
}

const struct proxy_health *proxy_get_health(const struct proxy *p)
{
	return &p->health;
}
