/* SPDX-License-Identifier: Apache-2.0 */
/* A thin driver of proto/multi/dnsaddr.h: it asks what the books say, and says back what
 * came. */
#include "daemon/discover/dns.h"

#include <stdio.h>
#include <stdlib.h>

#include "daemon/io/proxy.h"
#include "daemon/sys/log.h"
#include "proto/base/err.h"
#include "proto/base/list.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"

#define TTL_MIN_SEC 30
#define TTL_MAX_SEC 3600
#define TEXT_BYTES_MAX 1024 /* of a TXT record kept for display */

struct lookup {
	struct list node;
	struct resolution *r;
	struct dns_query *query;
	bool is_txt;
	uint8_t id;         /* of the dnsaddr question */
	struct maddr maddr; /* whose leading name is looked up */
};

struct resolution {
	struct loop *loop;
	struct dns *dns;
	resolved_fn *on_done;
	void *arg;
	struct timer timer; /* RESOLVE_MS, and the end itself */
	struct dnsaddr books;
	struct list lookups;
	size_t open;
	struct list waiting;  /* struct lookup of names, until there is room */
	int first_err;
	uint32_t ttl_sec;
	size_t addr_count;
	struct maddr addrs[RESOLVE_ADDRS_MAX];
	size_t text_count;
	struct bytes texts[RESOLVE_TEXTS_MAX]; /* owned copies */
	struct maddr text_addrs[RESOLVE_TEXTS_MAX];
	int text_errs[RESOLVE_TEXTS_MAX];
	bool was_cut;
	char host[DNSADDR_NAME_SIZE]; /* a name that may be a host's; "" when it cannot */
	struct timer host_timer;      /* RESOLVE_TXT_LEAD_MS */
	struct dns_query *host_query; /* NULL unless it is running */
	resolved_fn *on_partial;      /* may be NULL */
	bool has_host_result;
	bool was_host;
	bool is_over;
};

static void go_on(struct resolution *r);

static void add_addr(struct resolution *r, const struct maddr *a)
{
	for (size_t i = 0; i < r->addr_count; i++)
		if (maddr_eq(&r->addrs[i], a))
			return;
	if (r->addr_count == RESOLVE_ADDRS_MAX)
		r->was_cut = true;
	else
		r->addrs[r->addr_count++] = *a;
}

static void note_error(struct resolution *r, int err)
{
	if (!r->first_err || r->first_err == P2P_ERR_NOT_FOUND) /* a missing TXT record must not hide a failure */
		r->first_err = err;
}

static void note_ttl(struct resolution *r, uint32_t ttl)
{
	if (ttl && (!r->ttl_sec || ttl < r->ttl_sec))
		r->ttl_sec = ttl;
}

static void lookup_free(struct lookup *l)
{
	list_remove(&l->node);
	free(l);
}

/* An address that begins with a name waits for its turn. */
static void add_result(struct resolution *r, const struct maddr *a)
{
	struct lookup *l;

	if (maddr_kind(a) != MADDR_DNS || proxy_is_enabled(dns_get_proxy(r->dns))) {
		add_addr(r, a);
		return;
	}
	l = xcalloc(1, sizeof(*l));
	l->r = r;
	l->maddr = *a;
	list_append(&r->waiting, &l->node);
}

static void keep_text(struct resolution *r, struct bytes text, const struct maddr *a, int err)
{
	struct bytes cut = bytes_head(text, TEXT_BYTES_MAX);
	uint8_t *copy;

	if (r->text_count == RESOLVE_TEXTS_MAX)
		return;
	copy = xmalloc(cut.len);
	if (cut.len)
		memcpy(copy, cut.at, cut.len);
	r->texts[r->text_count] = bytes_of(copy, cut.len);
	r->text_addrs[r->text_count] = *a;
	r->text_errs[r->text_count] = err;
	r->text_count++;
}

static void cancel_host(struct resolution *r)
{
	loop_timer_stop(r->loop, &r->host_timer);
	if (r->host_query)
		dns_cancel(r->host_query);
	r->host_query = NULL;
}

/* A name with address records is not used as a host name: its own addresses may be those of a web server. */
static void discard_host(struct resolution *r)
{
	cancel_host(r);
	r->host[0] = '\0';
	if (r->was_host)
		r->addr_count = 0;
	r->was_host = false;
}

static void take_texts(struct lookup *l, const struct dns_answer *a)
{
	struct resolution *r = l->r;

	for (size_t i = 0; i < a->text_count; i++) {
		struct maddr m = MADDR_NONE;
		int err = dnsaddr_answer(&r->books, l->id, a->texts[i], &m);

		if (r->books.records)
			discard_host(r);
		if (err == 0)
			add_result(r, &m);
		if (err == P2P_ERR_INVALID)
			log_info("DNS", "dns_record_skipped", kv_bytes("record", a->texts[i]),
				kv_text("name", r->books.questions[l->id].name));
		/* A /dnsaddr that became a question of its own is no fault. */
		keep_text(r, a->texts[i], &m, err == P2P_ERR_AGAIN ? 0 : err);
	}
}

static void add_host(struct resolution *r, const struct maddr_ip *found)
{
	struct maddr_ip ip = *found;
	struct maddr m;

	ip.port = RESOLVE_PORT;
	maddr_from_ip_quic(&ip, &m);
	add_addr(r, &m);
	maddr_from_ip_tcp(&ip, &m);
	add_addr(r, &m);
	r->was_host = true;
}

static void take_ips(struct lookup *l, const struct dns_answer *a)
{
	for (size_t i = 0; i < a->ip_count; i++) {
		struct maddr m = l->maddr;

		if (maddr_replace_dns(&m, &a->ips[i]) == 0)
			add_addr(l->r, &m);
	}
}

static void report_partial(const struct resolution *r)
{
	const struct resolved partial = {.addr_count = r->addr_count, .addrs = r->addrs, .was_host = r->was_host};

	if (r->on_partial && r->addr_count && !r->is_over)
		r->on_partial(r->arg, &partial);
}

static void on_answer(void *arg, int err, const struct dns_answer *a)
{
	struct lookup *l = arg;
	struct resolution *r = l->r;

	if (err) {
		note_error(r, err);
	} else {
		note_ttl(r, a->ttl_sec);
		if (l->is_txt)
			take_texts(l, a);
		else
			take_ips(l, a);
	}
	if (l->is_txt)
		dnsaddr_done(&r->books, l->id);
	r->open--;
	lookup_free(l);
	go_on(r);
	report_partial(r);
}

static void ask(struct lookup *l, enum dns_kind kind, const char *name)
{
	struct resolution *r = l->r;
	int err;

	list_append(&r->lookups, &l->node);
	r->open++;
	err = dns_ask(r->dns, kind, name, on_answer, l, &l->query);
	if (!err)
		return;
	note_error(r, err);
	if (l->is_txt)
		dnsaddr_done(&r->books, l->id);
	r->open--;
	lookup_free(l);
}

static enum dns_kind kind_of(const struct maddr *a)
{
	struct maddr_walk w = maddr_begin(a);
	struct maddr_part p;

	if (!maddr_next(&w, &p))
		return DNS_ADDR;
	return strcmp(p.name, "dns4") == 0 ? DNS_A : strcmp(p.name, "dns6") == 0 ? DNS_AAAA : DNS_ADDR;
}

static void ask_waiting(struct resolution *r)
{
	struct list *node = list_first(&r->waiting);
	struct lookup *l = list_entry(node, struct lookup, node);
	struct bytes name = maddr_dns_name(&l->maddr);
	char text[DNSADDR_NAME_SIZE];

	list_remove(&l->node);
	if (name.len >= sizeof(text)) {
		free(l);
		return;
	}
	memcpy(text, name.at, name.len);
	text[name.len] = '\0';
	ask(l, kind_of(&l->maddr), text);
}

static void on_host_answer(void *arg, int err, const struct dns_answer *a)
{
	struct resolution *r = arg;

	r->host_query = NULL;
	r->has_host_result = true;
	if (err) {
		note_error(r, err);
		go_on(r);
		return;
	}
	note_ttl(r, a->ttl_sec);
	r->addr_count = 0;
	for (size_t i = 0; i < a->ip_count; i++)
		add_host(r, &a->ips[i]);
	go_on(r);
	report_partial(r);
}

/* A lookup that was not possible at all has not failed. */
static bool has_lookup_failed(const struct resolution *r)
{
	return r->first_err && r->first_err != P2P_ERR_NOT_FOUND && r->first_err != P2P_ERR_UNSUPPORTED;
}

/* Only the proxy can tell whether the host exists. A failed TXT lookup is reported instead, because the name may well
 * have records. */
static void add_unresolved_host(struct resolution *r)
{
	char text[DNSADDR_NAME_SIZE + 32];
	struct maddr m;

	if (r->open)
		return;
	r->has_host_result = true;
	if (has_lookup_failed(r))
		return;
	(void)snprintf(text, sizeof(text), "/dns/%s/tcp/%d", r->host, RESOLVE_PORT);
	if (maddr_parse(bytes_str(text), &m))
		return;
	add_addr(r, &m);
	r->was_host = true;
}

/* No TXT record told an address: then the name may be that of a node's host. */
static void ask_host(struct resolution *r)
{
	int err;

	loop_timer_stop(r->loop, &r->host_timer);
	if (!r->host[0] || r->host_query)
		return;
	if (proxy_is_enabled(dns_get_proxy(r->dns))) {
		add_unresolved_host(r);
		return;
	}
	err = dns_ask(r->dns, DNS_ADDR, r->host, on_host_answer, r, &r->host_query);
	if (err)
		note_error(r, err);
}

static void on_host_timer(void *arg, mono_t now)
{
	(void)now;
	ask_host(arg);
}

void resolve_report_early(struct resolution *r, resolved_fn *on_partial)
{
	r->on_partial = on_partial;
}

void resolve_repeat_host(struct resolution *r)
{
	if (r->has_host_result && !r->is_over)
		ask_host(r);
}

/* Asks what can be asked; at the end the callback comes from the timer, never from inside. */
static void go_on(struct resolution *r)
{
	struct dnsaddr_ask q;

	if (r->is_over)
		return;
	while (r->open < RESOLVE_OPEN_MAX && dnsaddr_next(&r->books, &q)) {
		struct lookup *l = xcalloc(1, sizeof(*l));
		char name[DNSADDR_NAME_SIZE]; /* a name that leaves no room for the dot fits into no search domain */

		(void)snprintf(name, sizeof(name), "%s%s", q.name, r->books.questions[q.id].is_absolute ? "." : "");
		l->r = r;
		l->is_txt = true;
		l->id = q.id;
		ask(l, DNS_TXT, name);
	}
	while (r->open < RESOLVE_OPEN_MAX && !list_is_empty(&r->waiting))
		ask_waiting(r);
	if (r->open || !dnsaddr_is_over(&r->books))
		return;
	if (!r->has_host_result)
		ask_host(r);
	if (r->host_query)
		return;
	r->is_over = true;
	loop_timer_set(r->loop, &r->timer, loop_now(r->loop));
}

static void drop_lookups(struct resolution *r)
{
	list_each(node, &r->lookups) {
		struct lookup *l = list_entry(node, struct lookup, node);

		dns_cancel(l->query);
		lookup_free(l);
	}
	list_each(node, &r->waiting)
		lookup_free(list_entry(node, struct lookup, node));
}

void resolve_cancel(struct resolution *r)
{
	loop_timer_stop(r->loop, &r->timer);
	cancel_host(r);
	drop_lookups(r);
	for (size_t i = 0; i < r->text_count; i++)
		free((void *)(uintptr_t)r->texts[i].at);
	free(r);
}

static uint32_t clamp_ttl(uint32_t ttl)
{
	return ttl < TTL_MIN_SEC ? TTL_MIN_SEC : ttl > TTL_MAX_SEC ? TTL_MAX_SEC : ttl;
}

static void finish(void *arg, mono_t now)
{
	struct resolution *r = arg;
	struct resolved out = {.addr_count = r->addr_count, .addrs = r->addrs, .text_count = r->text_count,
		.texts = r->texts, .text_addrs = r->text_addrs, .text_errs = r->text_errs,
		.ttl_sec = clamp_ttl(r->ttl_sec), .was_cut = r->was_cut || r->books.was_cut,
		.was_host = r->was_host};

	(void)now;
	note_error(r, r->is_over ? P2P_ERR_NOT_FOUND : P2P_ERR_TIMEOUT);
	if (r->addr_count == 0)
		out.err = r->first_err;
	if (r->was_host && has_lookup_failed(r))
		out.txt_err = r->first_err;
	r->on_done(r->arg, &out);
	resolve_cancel(r);
}

static struct resolution *begin(struct loop *l, struct dns *dns, resolved_fn *on_done, void *arg)
{
	struct resolution *r = xcalloc(1, sizeof(*r));

	r->loop = l;
	r->dns = dns;
	r->on_done = on_done;
	r->arg = arg;
	r->timer = TIMER(finish, r);
	r->host_timer = TIMER(on_host_timer, r);
	list_init(&r->lookups);
	list_init(&r->waiting);
	dnsaddr_init(&r->books);
	loop_timer_in_ms(l, &r->timer, RESOLVE_MS);
	return r;
}

int resolve_name(struct loop *l, struct dns *dns, const char *domain, resolved_fn *on_done, void *arg,
	struct resolution **ret)
{
	struct resolution *r = begin(l, dns, on_done, arg);
	int err = dnsaddr_add_name(&r->books, bytes_str(domain));

	if (err) {
		resolve_cancel(r);
		return err;
	}
	if (strncmp(domain, "_dnsaddr.", 9) != 0)
		(void)text_copy(r->host, sizeof(r->host), bytes_str(domain)); /* its length was checked */
	loop_timer_in_ms(l, &r->host_timer, RESOLVE_TXT_LEAD_MS);
	*ret = r;
	go_on(r);
	return 0;
}

int resolve_maddr(struct loop *l, struct dns *dns, const struct maddr *a, resolved_fn *on_done, void *arg,
	struct resolution **ret)
{
	struct resolution *r = begin(l, dns, on_done, arg);
	int err = 0;

	if (maddr_kind(a) == MADDR_DNSADDR)
		err = dnsaddr_add(&r->books, a);
	else
		add_result(r, a);
	if (err) {
		resolve_cancel(r);
		return err;
	}
	*ret = r;
	go_on(r);
	return 0;
}
