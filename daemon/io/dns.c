/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/io/dns.h"

#include <stdlib.h>

#include "daemon/io/ares_dns.h"
#include "daemon/io/doh.h"
#include "daemon/io/proxy.h"
#include "daemon/sys/metrics.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"

enum resolver { BY_SERVERS, BY_HTTPS };

struct resolvers {
	bool servers, https;
};

static const char *const resolver_names[] = {[BY_SERVERS] = "servers", [BY_HTTPS] = "doh"};

struct dns {
	struct loop *loop;
	enum doh_mode mode;
	struct servers *servers;
	struct servers *udp_servers; /* the same servers, without TCP */
	struct doh *doh; /* NULL if DoH is disabled */
	struct proxy *proxy;
	struct list queries;
};

struct dns_query {
	struct list node;
	struct dns *dns;
	enum dns_kind kind;
	char name[DNS_NAME_MAX + 1];
	struct servers_query *by_servers; /* NULL if not started or finished */
	struct servers_query *by_udp;
	struct timer udp_timer; /* starts by_udp */
	bool may_start_udp;
	int servers_err; /* how by_servers has failed, while by_udp is running */
	struct doh_query *by_https;
	bool was_queried[2]; /* indexed by enum resolver */
	mono_t queried_at[2];
	struct timer fallback_timer; /* queries the other resolver as well */
	/* The first error. P2P_ERR_NOT_FOUND means that DoH does not know the name, but the name servers may. */
	int err;
	dns_done_fn *on_done;
	void *arg;
};

static void handle_result(struct dns_query *q, enum resolver resolver, int err, const struct dns_answer *a);

static void on_udp(void *arg, int err, const struct dns_answer *a)
{
	struct dns_query *q = arg;

	q->by_udp = NULL;
	if (!err)
		handle_result(q, BY_SERVERS, 0, a);
	else if (!q->by_servers)
		handle_result(q, BY_SERVERS, q->servers_err, NULL);
}

static void start_udp(struct dns_query *q)
{
	if (q->may_start_udp) /* If it cannot start, the result of by_servers stands. */
		(void)servers_ask(q->dns->udp_servers, q->kind, q->name, on_udp, q, &q->by_udp);
	q->may_start_udp = false;
}

static void on_udp_timer(void *arg, mono_t now)
{
	(void)now;
	start_udp(arg);
}

static void stop_udp(struct dns_query *q)
{
	loop_timer_stop(q->dns->loop, &q->udp_timer);
	if (q->by_udp)
		servers_cancel(q->by_udp);
	q->by_udp = NULL;
}

static void on_servers(void *arg, int err, const struct dns_answer *a)
{
	struct dns_query *q = arg;

	q->by_servers = NULL;
	q->servers_err = err;
	if (!err || err == P2P_ERR_NOT_FOUND || err == P2P_ERR_TIMEOUT) /* by_udp has had its time before a timeout */
		stop_udp(q);
	else
		start_udp(q);
	if (!q->by_udp)
		handle_result(q, BY_SERVERS, err, a);
}

static void on_https(void *arg, int err, const struct dns_answer *a)
{
	struct dns_query *q = arg;

	q->by_https = NULL;
	handle_result(q, BY_HTTPS, err, a);
}

static int query_resolver(struct dns_query *q, enum resolver resolver)
{
	int err;

	q->was_queried[resolver] = true;
	q->queried_at[resolver] = loop_now(q->dns->loop);
	if (resolver == BY_HTTPS)
		return doh_lookup(q->dns->doh, q->kind, q->name, on_https, q, &q->by_https);
	err = servers_ask(q->dns->servers, q->kind, q->name, on_servers, q, &q->by_servers);
	q->may_start_udp = !err && q->kind == DNS_TXT;
	if (q->may_start_udp)
		loop_timer_in_ms(q->dns->loop, &q->udp_timer, DNS_FALLBACK_MS);
	return err;
}

static void finish_query(struct dns_query *q, int err, const struct dns_answer *a)
{
	dns_done_fn *on_done = q->on_done;
	void *arg = q->arg;

	dns_cancel(q);
	on_done(arg, err, a);
}

static void query_other_resolver(struct dns_query *q)
{
	for (int resolver = 0; resolver < 2; resolver++)
		if (!q->was_queried[resolver])
			/* On failure, the first resolver's error is reported. */
			(void)query_resolver(q, (enum resolver)resolver);
}

/* A resolver has not responded for DNS_FALLBACK_MS. */
static void on_fallback_timer(void *arg, mono_t now)
{
	struct dns_query *q = arg;

	(void)now;
	if (q->err == P2P_ERR_NOT_FOUND)
		finish_query(q, q->err, NULL);
	else
		query_other_resolver(q);
}

static void handle_result(struct dns_query *q, enum resolver resolver, int err, const struct dns_answer *a)
{
	bool is_answer = !err || (err == P2P_ERR_NOT_FOUND && (resolver == BY_SERVERS || q->dns->mode != DOH_PREFER));

	metric_inc(M_DNS_LOOKUPS, resolver_names[resolver],
		err == 0                 ? "ok"
		: err == P2P_ERR_TIMEOUT ? "timeout"
					 : "failed");
	metric_observe(M_DNS_DURATION,
		(double)mono_since_ns(loop_now(q->dns->loop), q->queried_at[resolver]) / (double)NS_PER_SEC);
	if (is_answer) {
		if (q->dns->doh && !q->was_queried[BY_HTTPS])
			doh_clear_error(q->dns->doh);
		else if (q->by_https && q->dns->mode == DOH_PREFER)
			doh_record_timeout(q->dns->doh);
		finish_query(q, err, a);
		return;
	}
	if (!q->err || (resolver == BY_SERVERS && q->err != P2P_ERR_NOT_FOUND))
		q->err = err;
	query_other_resolver(q);
	if (!q->by_servers && !q->by_udp && !q->by_https)
		finish_query(q, q->err, NULL);
	else if (q->err == P2P_ERR_NOT_FOUND)
		loop_timer_in_ms(q->dns->loop, &q->fallback_timer, DNS_FALLBACK_MS);
}

/* Accepts letters, digits, '-', '_' and dots, which is enough for every name that p2pos looks up. */
static bool is_valid_name(const char *name)
{
	size_t len = strlen(name);

	if (len == 0 || len > DNS_NAME_MAX)
		return false;
	return strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.") == len;
}

static int start_query(struct dns *d, enum dns_kind kind, const char *name, struct resolvers allowed,
	dns_done_fn *on_done, void *arg, struct dns_query **ret)
{
	bool is_https_first = allowed.https && (d->mode == DOH_PREFER || !allowed.servers);
	struct dns_query *q;
	int err;

	if (!is_valid_name(name))
		return P2P_ERR_INVALID;
	if (!allowed.servers && !allowed.https)
		return P2P_ERR_UNSUPPORTED;
	q = xcalloc(1, sizeof(*q));
	q->dns = d;
	q->kind = kind;
	memcpy(q->name, name, strlen(name) + 1);
	q->on_done = on_done;
	q->arg = arg;
	q->fallback_timer = TIMER(on_fallback_timer, q);
	q->udp_timer = TIMER(on_udp_timer, q);
	q->was_queried[BY_SERVERS] = !allowed.servers;
	q->was_queried[BY_HTTPS] = !allowed.https;
	list_append(&d->queries, &q->node);
	err = query_resolver(q, is_https_first ? BY_HTTPS : BY_SERVERS);
	if (err && is_https_first && allowed.servers)
		err = query_resolver(q, BY_SERVERS);
	if (err) {
		dns_cancel(q);
		return err;
	}
	if (allowed.https && allowed.servers)
		loop_timer_in_ms(d->loop, &q->fallback_timer, DNS_FALLBACK_MS);
	*ret = q;
	return 0;
}

int dns_ask(
	struct dns *d, enum dns_kind kind, const char *name, dns_done_fn *on_done, void *arg, struct dns_query **ret)
{
	const struct resolvers allowed = {.servers = !proxy_is_required_for_name(d->proxy, bytes_str(name)),
		.https = d->doh && !servers_is_short(name)};

	return start_query(d, kind, name, allowed, on_done, arg, ret);
}

int dns_ask_servers(
	struct dns *d, enum dns_kind kind, const char *name, dns_done_fn *on_done, void *arg, struct dns_query **ret)
{
	return start_query(d, kind, name, (struct resolvers){.servers = true}, on_done, arg, ret);
}

struct proxy *dns_get_proxy(const struct dns *d)
{
	return d ? d->proxy : NULL;
}

void dns_cancel(struct dns_query *q)
{
	loop_timer_stop(q->dns->loop, &q->fallback_timer);
	stop_udp(q);
	if (q->by_servers)
		servers_cancel(q->by_servers);
	if (q->by_https)
		doh_cancel(q->by_https);
	list_remove(&q->node);
	free(q);
}

const char *dns_doh_error(const struct dns *d)
{
	return d->doh ? doh_last_error(d->doh) : "";
}

int dns_new(struct loop *l, const struct dns_opts *opts, struct dns **ret)
{
	struct dns *d = xcalloc(1, sizeof(*d));
	int err = servers_new(l, opts, SERVERS_WITH_TCP, &d->servers);

	d->loop = l;
	d->mode = opts->doh;
	d->proxy = opts->proxy;
	list_init(&d->queries);
	if (!err)
		err = servers_new(l, opts, SERVERS_UDP_ONLY, &d->udp_servers);
	if (!err && opts->doh != DOH_OFF)
		err = doh_new(l, opts, &d->doh);
	if (err)
		dns_free(d);
	else
		*ret = d;
	return err;
}

void dns_free(struct dns *d)
{
	if (!d)
		return;
	list_each (node, &d->queries)
		dns_cancel(list_entry(node, struct dns_query, node));
	doh_free(d->doh);
	servers_free(d->udp_servers);
	servers_free(d->servers);
	free(d);
}
