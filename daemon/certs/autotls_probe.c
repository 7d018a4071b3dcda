/* SPDX-License-Identifier: Apache-2.0 */
/* autotls_probe.c: checks what AutoTLS depends on, without ordering a certificate.
 *
 * address      this node is reachable from outside
 * authority    the CA serves its ACME directory
 * broker       the broker passes its health check
 * name server  the challenge record resolves
 * name         each name that browsers use resolves to its address */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/certs/autotls_private.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/multi/ip.h"

#define HTTP_TIMEOUT_MS 15000

struct autotls_probe {
	struct autotls *owner;
	size_t count, open;
	struct autotls_check checks[AUTOTLS_CHECKS_MAX];
	struct pending_check {
		struct autotls_probe *owner;
		struct fetch *request;
		struct dns_query *query;
		struct maddr_ip wanted;
		unsigned status; /* the expected HTTP status */
	} pending[AUTOTLS_CHECKS_MAX];
	void (*on_done)(void *arg, const struct autotls_check *checks, size_t count);
	void *arg;
};

static struct autotls_check *check_of(const struct pending_check *x)
{
	return &x->owner->checks[x - x->owner->pending];
}

static void finish_probe(struct autotls_probe *p)
{
	p->owner->probe = NULL;
	p->on_done(p->arg, p->checks, p->count);
	free(p);
}

static void finish_check(struct pending_check *x, bool is_good, const char *answer)
{
	struct autotls_check *c = check_of(x);

	c->is_good = is_good;
	(void)snprintf(c->answer, sizeof(c->answer), "%s", answer);
	if (--x->owner->open == 0)
		finish_probe(x->owner);
}

static struct pending_check *begin_check(struct autotls_probe *p, const char *name, const char *subject)
{
	struct pending_check *x = &p->pending[p->count];
	struct autotls_check *c = &p->checks[p->count++];

	x->owner = p;
	p->open++;
	c->name = name;
	(void)snprintf(c->subject, sizeof(c->subject), "%s", subject);
	return x;
}

/* ---- HTTP checks ---- */

static void on_response(void *arg, const struct fetch_result *a)
{
	struct pending_check *x = arg;
	char text[32];

	x->request = NULL;
	if (!a->err)
		(void)snprintf(text, sizeof(text), "HTTP status %u", a->head->status);
	finish_check(x, !a->err && a->head->status == x->status,
		a->err                                 ? a->why
			: a->head->status == x->status ? "answers"
						       : text);
}

static void probe_server(struct autotls_probe *p, const char *name, const char *url, unsigned status)
{
	struct pending_check *x = begin_check(p, name, url);
	const struct fetch_request q = {
		.method = "GET", .url = url, .timeout_ms = HTTP_TIMEOUT_MS, .on_done = on_response, .arg = x};
	int err;

	x->status = status;
	err = fetch(p->owner->fetcher, &q, &x->request);
	if (err)
		finish_check(x, false, err_text(err));
}

/* ---- DNS checks ---- */

static void on_text(void *arg, int err, const struct dns_answer *a)
{
	struct buf found = BUF_INIT;
	struct pending_check *x = arg;

	x->query = NULL;
	if (!err)
		https_quote_text(&found, a->texts[0], 64);
	finish_check(x, !err, err ? err_text(err) : buf_cstr(&found));
	buf_deinit(&found);
}

static void put_ip(struct buf *out, const struct maddr_ip *ip)
{
	(void)buf_put_str(out, out->len ? ", " : "");
	(void)(ip->family == 4 ? ip4_put(out, ip->ip) : ip6_put(out, ip->ip)); /* unbounded buffer */
}

static void on_addrs(void *arg, int err, const struct dns_answer *a)
{
	struct pending_check *x = arg;
	struct buf found = BUF_INIT;
	bool is_found = false;

	x->query = NULL;
	for (size_t i = 0; !err && i < a->ip_count; i++) {
		is_found |= a->ips[i].family == x->wanted.family && memcmp(a->ips[i].ip, x->wanted.ip, 16) == 0;
		put_ip(&found, &a->ips[i]);
	}
	finish_check(x, is_found, err ? err_text(err) : buf_cstr(&found));
	buf_deinit(&found);
}

static void probe_name(struct autotls_probe *p, const char *what, const char *label, const struct maddr_ip *ip)
{
	char name[AUTOTLS_NAME_SIZE + AUTOTLS_LABEL_SIZE];
	struct pending_check *x;
	int err;

	(void)snprintf(name, sizeof(name), "%s.%s", label, p->owner->zone);
	x = begin_check(p, what, name);
	if (ip)
		x->wanted = *ip;
	err = dns_ask(p->owner->opts.dns,
		!ip                       ? DNS_TXT
			: ip->family == 4 ? DNS_A
					  : DNS_AAAA,
		name, ip ? on_addrs : on_text, x, &x->query);
	if (err)
		finish_check(x, false, err_text(err));
}

static bool contains_ip(const struct maddr_ip *ips, size_t count, const struct maddr_ip *ip)
{
	for (size_t i = 0; i < count; i++)
		if (ips[i].family == ip->family && memcmp(ips[i].ip, ip->ip, sizeof(ip->ip)) == 0)
			return true;
	return false;
}

static void probe_names(struct autotls_probe *p)
{
	struct maddr_ip ips[AUTOTLS_CHECKS_MAX];
	struct maddr addrs[BROKER_ADDRS_MAX];
	char label[AUTOTLS_LABEL_SIZE];
	size_t addr_count = autotls_list_addrs(p->owner, addrs), count = 0;

	probe_name(p, "name server", "_acme-challenge", NULL);
	for (size_t i = 0; i < addr_count && p->count < AUTOTLS_CHECKS_MAX; i++)
		if (maddr_to_ip(&addrs[i], &ips[count]) == 0 && !contains_ip(ips, count, &ips[count]) &&
			*autotls_label(&ips[count], label)) {
			probe_name(p, "name", label, &ips[count]);
			count++;
		}
}

/* ---- the probe ---- */

static void probe_address(struct autotls_probe *p)
{
	const struct autotls *t = p->owner;
	const struct maddr *reached = reach_last_inbound_addr(t->opts.reach);
	char text[MADDR_TEXT_MAX + 1];

	if (reached->len)
		finish_check(begin_check(p, "address", maddr_text(reached, text)), true, "reachable from outside");
	else
		finish_check(begin_check(p, "address", "this node"), t->opts.config->auto_tls.mode == AUTOTLS_ON,
			"not reached from outside yet");
}

int autotls_probe(struct autotls *t, bool names_only,
	void (*on_done)(void *arg, const struct autotls_check *checks, size_t count), void *arg)
{
	char url[CONFIG_URL_SIZE + 16];
	struct autotls_probe *p;

	if (!t || t->probe)
		return t ? P2P_ERR_BUSY : P2P_ERR_UNSUPPORTED;
	p = xcalloc(1, sizeof(*p));
	/* Open until all have started. */
	*p = (struct autotls_probe){.owner = t, .open = 1, .on_done = on_done, .arg = arg};
	t->probe = p;
	if (!names_only) {
		probe_address(p);
		probe_server(p, "authority", t->opts.config->auto_tls.acme, 200);
		(void)snprintf(url, sizeof(url), "%s/v1/health", t->opts.config->auto_tls.broker);
		probe_server(p, "broker", url, 204);
	}
	probe_names(p);
	if (--p->open == 0)
		finish_probe(p);
	return 0;
}

void autotls_probe_cancel(struct autotls *t)
{
	struct autotls_probe *p = t->probe;

	for (size_t i = 0; p && i < p->count; i++) {
		if (p->pending[i].request)
			fetch_cancel(p->pending[i].request);
		if (p->pending[i].query)
			dns_cancel(p->pending[i].query);
	}
	if (p)
		finish_probe(p);
}
