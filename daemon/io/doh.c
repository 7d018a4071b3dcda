/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/io/doh.h"

#define CARES_NO_DEPRECATED /* what c-ares advises instead is not in that of Debian 12 */
#include <ares.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>

#include "daemon/io/dns_txt.h"
#include "daemon/io/fetch.h"
#include "daemon/sys/log.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"

#define MEDIA_TYPE "application/dns-message"
#define TYPE_A     1
#define TYPE_TXT   16
#define TYPE_AAAA  28
#define HEAD_BYTES 12 /* size of a DNS header */

struct doh {
	struct dns *bootstrap_dns; /* resolves the DoH server's name */
	struct fetcher *fetcher;
	char url[CONFIG_URL_SIZE];
	char last_error[FETCH_WHY_SIZE];
};

/* One DNS query. A lookup of both address families has two. */
struct subquery {
	struct doh_query *query;
	struct fetch *fetch; /* NULL if finished or not started */
	int type;
};

struct doh_query {
	struct doh *doh;
	char name[DNS_NAME_MAX + 1];
	struct subquery subqueries[2];
	int err; /* the first error other than P2P_ERR_NOT_FOUND */
	size_t ip_count, dropped;
	struct maddr_ip ips[DNS_IPS_MAX];
	uint32_t ttl_sec;
	dns_done_fn *on_done;
	void *arg;
};

/* Logs only the first of consecutive errors. */
static int record_error(struct doh *d, int err, const char *why)
{
	if (!d->last_error[0])
		log_warn("DNS", "doh_failed", kv_text("reason", why));
	(void)snprintf(d->last_error, sizeof(d->last_error), "%s", why);
	return err;
}

static void finish_query(struct doh_query *q, int err, const struct dns_answer *a)
{
	q->on_done(q->arg, err, a);
	doh_cancel(q);
}

static void add_address(struct doh_query *q, uint8_t family, const void *ip, size_t len, int ttl)
{
	struct maddr_ip *to = &q->ips[q->ip_count];

	if ((uint32_t)ttl < q->ttl_sec)
		q->ttl_sec = (uint32_t)ttl;
	if (q->ip_count == DNS_IPS_MAX) {
		q->dropped++;
		return;
	}
	*to = (struct maddr_ip){.family = family};
	memcpy(to->ip, ip, len);
	q->ip_count++;
}

static int parse_addresses(struct doh_query *q, int type, struct bytes message)
{
	struct ares_addrttl ip4[DNS_IPS_MAX];
	struct ares_addr6ttl ip6[DNS_IPS_MAX];
	int n = DNS_IPS_MAX, code;

	if (type == TYPE_A)
		code = ares_parse_a_reply(message.at, (int)message.len, NULL, ip4, &n);
	else
		code = ares_parse_aaaa_reply(message.at, (int)message.len, NULL, ip6, &n);
	if (code == ARES_ENODATA || (code == ARES_SUCCESS && n == 0))
		return P2P_ERR_NOT_FOUND;
	if (code != ARES_SUCCESS)
		return P2P_ERR_PROTOCOL;
	for (int i = 0; i < n; i++)
		if (type == TYPE_A)
			add_address(q, 4, &ip4[i].ipaddr, 4, ip4[i].ttl);
		else
			add_address(q, 6, &ip6[i].ip6addr, 16, ip6[i].ttl);
	return 0;
}

/* Checks the HTTP response and the DNS response code. Returns 0, P2P_ERR_NOT_FOUND or another error. */
static int check_response(struct doh *d, const struct fetch_result *a)
{
	const struct http1_field *type;
	char why[FETCH_WHY_SIZE];

	if (a->err) /* an unknown DoH server does not mean that the queried name is unknown */
		return record_error(d, a->err == P2P_ERR_NOT_FOUND ? P2P_ERR_UNREACHABLE : a->err, a->why);
	if (a->head->status != 200) {
		(void)snprintf(why, sizeof(why), "the DoH server returned HTTP status %u", a->head->status);
		return record_error(d, P2P_ERR_REFUSED, why);
	}
	type = http1_field(a->head, "content-type", 0);
	if (!type || !http1_lists(type->value, MEDIA_TYPE) || a->body.len < HEAD_BYTES || !(a->body.at[2] & 0x80))
		return record_error(d, P2P_ERR_PROTOCOL, "the DoH response is not a DNS message (" MEDIA_TYPE ")");
	switch (a->body.at[3] & 0x0f) {
	case 0: return 0;
	case 3: return P2P_ERR_NOT_FOUND;
	default: return record_error(d, P2P_ERR_REFUSED, "the DoH resolver reported a failure");
	}
}

static void on_fetched(void *arg, const struct fetch_result *a)
{
	struct subquery *p = arg;
	struct doh_query *q = p->query;
	struct dns_txt txt;
	int err = check_response(q->doh, a);

	p->fetch = NULL;
	if (!err) {
		err = p->type == TYPE_TXT ? dns_txt_parse(a->body, q->name, &txt)
					  : parse_addresses(q, p->type, a->body);
		if (!err && p->type == TYPE_TXT && txt.is_cut) { /* no router can cut an answer inside TLS */
			dns_txt_deinit(&txt);
			err = P2P_ERR_PROTOCOL;
		}
		if (err == P2P_ERR_PROTOCOL)
			(void)record_error(q->doh, err, "the DoH response is a malformed DNS message");
	}
	if (!err || err == P2P_ERR_NOT_FOUND)
		doh_clear_error(q->doh);
	if (!err && p->type == TYPE_TXT) {
		finish_query(q, 0,
			&(struct dns_answer){.texts = txt.texts,
				.text_count = txt.count,
				.dropped = txt.dropped,
				.ttl_sec = txt.ttl_sec});
		dns_txt_deinit(&txt);
		return;
	}
	if (err && err != P2P_ERR_NOT_FOUND && !q->err)
		q->err = err;
	if (q->subqueries[0].fetch || q->subqueries[1].fetch)
		return;
	if (q->ip_count)
		finish_query(q, 0,
			&(struct dns_answer){
				.ips = q->ips, .ip_count = q->ip_count, .dropped = q->dropped, .ttl_sec = q->ttl_sec});
	else
		finish_query(q, q->err ? q->err : P2P_ERR_NOT_FOUND, NULL);
}

static int send_subquery(struct subquery *p)
{
	struct doh *d = p->query->doh;
	unsigned char *message;
	int len, err;

	if (ares_create_query(p->query->name, 1 /* IN */, p->type, 0, 1, &message, &len, 0) != ARES_SUCCESS)
		return P2P_ERR_INVALID;
	err = fetch(d->fetcher,
		&(struct fetch_request){.method = "POST",
			.url = d->url,
			.fields = "Accept: " MEDIA_TYPE "\r\nContent-Type: " MEDIA_TYPE "\r\n",
			.body = bytes_of(message, (size_t)len),
			.timeout_ms = DOH_TIMEOUT_MS,
			.on_done = on_fetched,
			.arg = p},
		&p->fetch);
	ares_free_string(message);
	return err;
}

int doh_lookup(
	struct doh *d, enum dns_kind kind, const char *name, dns_done_fn *on_done, void *arg, struct doh_query **ret)
{
	static const int types[][2] = {
		[DNS_TXT] = {TYPE_TXT}, [DNS_A] = {TYPE_A}, [DNS_AAAA] = {TYPE_AAAA}, [DNS_ADDR] = {TYPE_A, TYPE_AAAA}};
	struct doh_query *q = xcalloc(1, sizeof(*q));
	int err = 0;

	q->doh = d;
	q->ttl_sec = UINT32_MAX;
	q->on_done = on_done;
	q->arg = arg;
	memcpy(q->name, name, strlen(name) + 1);
	for (int i = 0; i < 2 && !err; i++) {
		q->subqueries[i] = (struct subquery){.query = q, .type = types[kind][i]};
		if (types[kind][i])
			err = send_subquery(&q->subqueries[i]);
	}
	if (err)
		doh_cancel(q);
	else
		*ret = q;
	return err;
}

void doh_cancel(struct doh_query *q)
{
	for (int i = 0; i < 2; i++)
		if (q->subqueries[i].fetch)
			fetch_cancel(q->subqueries[i].fetch);
	free(q);
}

const char *doh_last_error(const struct doh *d)
{
	return d->last_error;
}

void doh_clear_error(struct doh *d)
{
	d->last_error[0] = '\0';
}

void doh_record_timeout(struct doh *d)
{
	(void)record_error(d, P2P_ERR_TIMEOUT, "the name servers responded before the DoH server");
}

int doh_new(struct loop *l, const struct dns_opts *opts, struct doh **ret)
{
	const struct dns_opts servers = {
		.servers = opts->servers, .server_count = opts->server_count, .proxy = opts->proxy};
	struct doh *d = xcalloc(1, sizeof(*d));
	int err = dns_new(l, &servers, &d->bootstrap_dns);

	if (err) {
		free(d);
		return err;
	}
	d->fetcher = fetcher_new(&(struct fetcher_opts){
		.loop = l, .dns = d->bootstrap_dns, .authorities = opts->authorities, .arg = opts->arg});
	(void)snprintf(d->url, sizeof(d->url), "%s", opts->doh_url);
	*ret = d;
	return 0;
}

void doh_free(struct doh *d)
{
	if (!d)
		return;
	fetcher_free(d->fetcher);
	dns_free(d->bootstrap_dns);
	free(d);
}
