/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/io/fetch.h"

#include <stdio.h>
#include <stdlib.h>

#include "daemon/io/proxy.h"
#include "daemon/io/uv_tcp.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/http/reply.h"
#include "proto/http/url.h"
#include "proto/tls/web.h"

/* The progress of a request. An error message starts with the text for the step that failed. */
enum fetch_step { STEP_WAIT, STEP_RESOLVE, STEP_CONNECT, STEP_SECURE, STEP_RESPONSE };

static const char *const step_errors[] = {
	[STEP_WAIT] = "too many other requests are in progress",
	[STEP_RESOLVE] = "cannot resolve the server's name",
	[STEP_CONNECT] = "cannot connect to the server",
	[STEP_SECURE] = "TLS handshake with the server failed",
	[STEP_RESPONSE] = "no valid response from the server",
};

struct fetcher {
	struct fetcher_opts o;
	struct list open, waiting;
	unsigned open_count, count;
};

struct attempt {
	struct fetch *f;
	struct tcp_dial *dial; /* NULL if not started or finished */
};

struct fetch {
	struct list node;
	struct fetcher *fetcher;
	enum fetch_step step;
	struct url url; /* its borrowed fields are invalid after fetch() returns */
	struct buf request;
	int64_t timeout_ms;
	struct timer deadline;
	struct timer next; /* starts the request, and later dials the next address */
	struct dns_query *query;
	struct maddr_ip addrs[FETCH_ADDRS_MAX];
	struct attempt attempts[FETCH_ADDRS_MAX];
	unsigned addr_count, tried, dialling;
	struct proxy_dial *tunnel; /* NULL unless the proxy is being asked */
	struct flow *flow;
	struct web web;
	struct buf plain;
	struct reply reply;
	fetch_done_fn *on_done;
	void *arg;
};

/* Starts waiting requests, up to FETCH_OPEN_MAX. */
static void start_waiting(struct fetcher *r)
{
	while (r->open_count < FETCH_OPEN_MAX && !list_is_empty(&r->waiting)) {
		struct fetch *f = list_entry(r->waiting.next, struct fetch, node);

		list_remove(&f->node);
		list_append(&r->open, &f->node);
		r->open_count++;
		f->step = STEP_RESOLVE;
		loop_timer_set(r->o.loop, &f->next, loop_now(r->o.loop));
	}
}

/* Cancels all I/O and timers of a request, and lets a waiting request start. */
static void stop_fetch(struct fetch *f)
{
	struct fetcher *r = f->fetcher;

	loop_timer_stop(r->o.loop, &f->deadline);
	loop_timer_stop(r->o.loop, &f->next);
	if (f->query)
		dns_cancel(f->query);
	if (f->tunnel)
		proxy_dial_cancel(f->tunnel);
	for (unsigned i = 0; i < FETCH_ADDRS_MAX; i++)
		if (f->attempts[i].dial)
			tcp_dial_cancel(f->attempts[i].dial);
	flow_close(f->flow);
	list_remove(&f->node);
	r->count--;
	r->open_count -= f->step != STEP_WAIT;
	start_waiting(r);
}

static void free_fetch(struct fetch *f)
{
	web_deinit(&f->web);
	reply_deinit(&f->reply);
	buf_deinit(&f->plain);
	buf_deinit(&f->request);
	free(f);
}

static void finish_fetch(struct fetch *f, int err, const char *detail)
{
	char why[FETCH_WHY_SIZE] = "";
	struct fetch_result a = {.err = err, .why = why};

	if (err) {
		(void)snprintf(why, sizeof(why), "%s: %s", step_errors[f->step], detail ? detail : err_text(err));
	} else {
		a.head = &f->reply.head;
		a.body = buf_bytes(&f->reply.body);
	}
	stop_fetch(f);
	f->on_done(f->arg, &a);
	free_fetch(f);
}

/* ---- TLS and HTTP ---- */

static void flush_tls(struct fetch *f)
{
	(void)flow_write(f->flow, buf_bytes(&f->web.wire)); /* on_end() reports errors */
	buf_reset(&f->web.wire);
}

static void fail_tls(struct fetch *f, int err)
{
	char why[FETCH_WHY_SIZE / 2];

	if (err == P2P_ERR_SIGNATURE) {
		finish_fetch(
			f, err, "its certificate is for another name, has expired, or is not signed by a trusted CA");
		return;
	}
	(void)snprintf(why, sizeof(why), "%s%s%s", err_text(err), f->web.detail ? ", " : "",
		f->web.detail ? f->web.detail : "");
	finish_fetch(f, err, why);
}

static void on_data(void *arg, struct bytes in)
{
	struct fetch *f = arg;
	int tls = web_recv(&f->web, in, &f->plain), err;

	if (f->step == STEP_SECURE && f->web.is_ready) {
		f->step = STEP_RESPONSE;
		tls = web_seal(&f->web, buf_bytes(&f->request));
	}
	err = reply_recv(&f->reply, buf_bytes(&f->plain));
	buf_reset(&f->plain);
	if (!err && tls == P2P_ERR_CLOSED && f->step == STEP_RESPONSE)
		err = reply_end(&f->reply);
	if (f->reply.state == REPLY_WHOLE)
		web_shutdown(&f->web);
	flush_tls(f);
	if (err || f->reply.state == REPLY_WHOLE)
		finish_fetch(f, err, NULL);
	else if (tls)
		fail_tls(f, tls);
}

/* Without a TLS close_notify, an attacker may have truncated the response, so this is always an error. */
static void on_end(void *arg, int err)
{
	finish_fetch(arg, err, NULL);
}

static void begin_tls(struct fetch *f)
{
	static const struct flow_handler handler = {.on_data = on_data, .on_end = on_end};
	struct fetcher *r = f->fetcher;
	struct web_cert *trusted = r->o.authorities(r->o.arg);

	f->step = STEP_SECURE;
	if (!trusted) {
		finish_fetch(
			f, P2P_ERR_UNSUPPORTED, "this host has no trusted CA certificates (install ca-certificates)");
		return;
	}
	web_init(&f->web, trusted, f->url.host);
	flush_tls(f);
	flow_start(f->flow, &handler, f);
}

/* ---- connecting ---- */

static void dial_next_address(struct fetch *f, int last_err);

static void on_dialled(void *arg, int err, struct flow *take_flow)
{
	struct attempt *attempt = arg;
	struct fetch *f = attempt->f;

	attempt->dial = NULL;
	f->dialling--;
	if (err) {
		dial_next_address(f, err);
		return;
	}
	loop_timer_stop(f->fetcher->o.loop, &f->next);
	for (unsigned i = 0; i < FETCH_ADDRS_MAX; i++) {
		if (f->attempts[i].dial)
			tcp_dial_cancel(f->attempts[i].dial);
		f->attempts[i].dial = NULL;
	}
	f->flow = take_flow;
	begin_tls(f);
}

/* Dials the next address. Fails the request with `last_err` if no address is left and no dial is running. */
static void dial_next_address(struct fetch *f, int last_err)
{
	struct loop *l = f->fetcher->o.loop;

	while (f->tried < f->addr_count) {
		struct attempt *a = &f->attempts[f->tried];

		a->f = f;
		last_err = tcp_dial(l, &f->addrs[f->tried++], f->timeout_ms, on_dialled, a, &a->dial);
		if (last_err)
			continue;
		f->dialling++;
		loop_timer_in_ms(l, &f->next, FETCH_NEXT_ADDR_MS);
		return;
	}
	if (!f->dialling)
		finish_fetch(f, last_err, NULL);
}

/* Alternates between IPv6 and IPv4, because one family may be unreachable from this host. */
static void choose_addresses(struct fetch *f, const struct maddr_ip *ips, size_t count)
{
	size_t at[2] = {0, 0};

	for (unsigned turn = 0; f->addr_count < FETCH_ADDRS_MAX && (at[0] < count || at[1] < count); turn++) {
		size_t *i = &at[turn % 2];

		while (*i < count && ips[*i].family != (turn % 2 ? 4 : 6))
			++*i;
		if (*i == count)
			continue;
		f->addrs[f->addr_count] = ips[(*i)++];
		f->addrs[f->addr_count++].port = f->url.port;
	}
}

static void connect_to(struct fetch *f, const struct maddr_ip *ips, size_t count)
{
	f->step = STEP_CONNECT;
	choose_addresses(f, ips, count);
	dial_next_address(f, P2P_ERR_NOT_FOUND);
}

static void on_resolved(void *arg, int err, const struct dns_answer *a)
{
	struct fetch *f = arg;

	f->query = NULL;
	if (err)
		finish_fetch(f, err, NULL);
	else
		connect_to(f, a->ips, a->ip_count);
}

static struct proxy_target get_server(const struct fetch *f)
{
	struct proxy_target server = {0};

	(void)proxy_target_from_name(bytes_str(f->url.host), f->url.port, &server); /* url_parse() checked the host */
	return server;
}

static void on_tunnel(void *arg, const struct proxy_result *result, struct flow *take_flow)
{
	char why[PROXY_RESULT_TEXT_SIZE];
	struct fetch *f = arg;
	struct proxy_target server = get_server(f);

	f->tunnel = NULL;
	if (!take_flow) {
		finish_fetch(f, P2P_ERR_UNREACHABLE, proxy_format_result(result, why));
		return;
	}
	proxy_forget_failure(dns_get_proxy(f->fetcher->o.dns), &server);
	f->flow = take_flow;
	begin_tls(f);
}

/* Returns false if the server is to be reached directly. */
static bool connect_through_proxy(struct fetch *f)
{
	struct dns *dns = f->fetcher->o.dns;
	struct proxy_target server = get_server(f);

	if (!proxy_is_required(dns_get_proxy(dns), &server))
		return false;
	f->step = STEP_CONNECT;
	f->tunnel = proxy_dial(dns_get_proxy(dns), dns, &server, on_tunnel, f);
	return true;
}

static void on_next(void *arg, mono_t now)
{
	struct fetch *f = arg;
	int err;

	(void)now;
	if (f->step == STEP_CONNECT) {
		dial_next_address(f, 0); /* an earlier dial is still running */
	} else if (connect_through_proxy(f)) {
		return;
	} else if (f->url.family) {
		struct maddr_ip ip = {.family = f->url.family};

		memcpy(ip.ip, f->url.ip, sizeof(ip.ip));
		connect_to(f, &ip, 1);
	} else {
		err = dns_ask(f->fetcher->o.dns, DNS_ADDR, f->url.host, on_resolved, f, &f->query);
		if (err)
			finish_fetch(f, err, NULL);
	}
}

static void on_deadline(void *arg, mono_t now)
{
	struct fetch *f = arg;
	const char *detail = NULL;

	(void)now;
	if (f->tunnel) {
		proxy_dial_expire(f->tunnel);
		f->tunnel = NULL;
		detail = proxy_outcome_text(PROXY_TIMED_OUT);
	}
	finish_fetch(f, P2P_ERR_TIMEOUT, detail);
}

/* ---- requests ---- */

static void encode_request(struct fetch *f, const struct fetch_request *q)
{
	struct buf *b = &f->request;

	b->secret = true; /* header fields may contain credentials */
	(void)buf_printf(b,
		"%s %.*s HTTP/1.1\r\nHost: %.*s\r\nConnection: close\r\nUser-Agent: p2posd/" P2POS_VERSION "\r\n%s",
		q->method, (int)f->url.target.len, (const char *)f->url.target.at, (int)f->url.authority.len,
		(const char *)f->url.authority.at, q->fields ? q->fields : "");
	if (q->body.len || strcmp(q->method, "POST") == 0)
		(void)buf_printf(b, "Content-Length: %zu\r\n", q->body.len);
	(void)buf_put_str(b, "\r\n");
	(void)buf_put(b, q->body);
}

int fetch(struct fetcher *r, const struct fetch_request *q, struct fetch **ret)
{
	struct url url;
	struct fetch *f;

	if (url_parse(bytes_str(q->url), &url))
		return P2P_ERR_INVALID;
	if (r->count == FETCH_MAX)
		return P2P_ERR_FULL;
	f = xcalloc(1, sizeof(*f));
	f->fetcher = r;
	f->url = url;
	f->timeout_ms = q->timeout_ms;
	f->on_done = q->on_done;
	f->arg = q->arg;
	f->deadline = TIMER(on_deadline, f);
	f->next = TIMER(on_next, f);
	encode_request(f, q);
	reply_init(&f->reply, strcmp(q->method, "HEAD") == 0,
		q->response_bytes_max ? q->response_bytes_max : FETCH_BODY_BYTES_MAX);
	loop_timer_in_ms(r->o.loop, &f->deadline, q->timeout_ms);
	list_append(&r->waiting, &f->node);
	r->count++;
	start_waiting(r);
	*ret = f;
	return 0;
}

void fetch_cancel(struct fetch *f)
{
	stop_fetch(f);
	free_fetch(f);
}

struct fetcher *fetcher_new(const struct fetcher_opts *opts)
{
	struct fetcher *r = xcalloc(1, sizeof(*r));

	r->o = *opts;
	list_init(&r->open);
	list_init(&r->waiting);
	return r;
}

void fetcher_free(struct fetcher *r)
{
	if (!r)
		return;
	list_each (node, &r->waiting) /* first, so that they are not started below */
		fetch_cancel(list_entry(node, struct fetch, node));
	list_each (node, &r->open)
		fetch_cancel(list_entry(node, struct fetch, node));
	free(r);
}
