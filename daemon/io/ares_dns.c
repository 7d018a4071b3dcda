/* SPDX-License-Identifier: Apache-2.0 */
/* ares_dns.c: a c-ares channel on the loop: its sockets watched, its time-outs on one timer.
 *
 * c-ares can only cancel everything at once and may call back from inside a question. So a
 * question starts in the next turn, and one that is given up stays here, mute, until c-ares is
 * done with it.
 *
 * A channel of c-ares 1.18 takes 73 KB, and a node whose peers are known by address asks nothing at
 * all: there is one only while questions come. Each new one reads resolv.conf anew.
 *
 * c-ares applies the search list and ndots, but it ends the search at the first domain that fails, and 1.18 also at
 * the "search ." of systemd-resolved. The C library continues. After such a failure, each candidate is therefore
 * looked up separately, as an absolute name. */
#include "daemon/io/ares_dns.h"

#define CARES_NO_DEPRECATED /* what c-ares advises instead is not in that of Debian 12 */
#include <ares.h>
#include <assert.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>

#include "daemon/io/dns_txt.h"
#include "daemon/io/loop_private.h"
#include "daemon/io/resolv_conf.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"

#define SERVER_TRY_MS  2000 /* patience with one server */
#define SERVER_TRIES   3
#define EDNS_BYTES     1232 /* fits one packet everywhere */
#define SERVERS_TEXT_MAX 1024
#define CHANNEL_IDLE_MS  10000 /* without a question, and the channel goes */
#define OTHER_FAMILY_MS  1000 /* one family's addresses wait so long for the other's */
#define SEARCH_SKIPS     "_dnsaddr." /* in front of a name, and no part of it */

struct dns_socket {
	struct list node;
	struct servers *of;
	uv_poll_t uv;
	ares_socket_t fd;
};

struct servers {
	struct loop *loop;
	enum servers_transport transport;
	struct buf servers;   /* as c-ares reads them; empty: those of resolv.conf */
	ares_channel channel; /* NULL: not needed now */
	struct list sockets;
	struct list queries;
	size_t query_count;
	struct timer timer; /* c-ares' own time-outs */
	struct timer idle;  /* the channel goes */
	struct resolv_conf system; /* as it was when the channel was opened */
	bool is_ending;
};

enum search_step {
	SEARCH_BY_ARES,   /* c-ares tries all candidates */
	SEARCH_IN_DOMAIN, /* the name in one domain of the search list */
	SEARCH_AS_GIVEN,  /* the name alone, which is the last candidate */
};

struct servers_query {
	struct list node;
	struct servers *of;
	enum dns_kind kind;
	char name[DNS_NAME_MAX + 2];
	enum search_step step;
	unsigned domain;    /* SEARCH_IN_DOMAIN: the index in the search list */
	unsigned open;      /* questions that c-ares has */
	struct timer timer; /* the next start, or the end of patience */
	mono_t until;       /* that end; MONO_ZERO: not started */
	int err;            /* of the first question that failed otherwise than by finding nothing */
	size_t ip_count, dropped;
	struct maddr_ip ips[DNS_IPS_MAX];
	uint32_t ttl_sec;
	dns_done_fn *on_done; /* NULL once told or cancelled */
	void *arg;
};

static void rearm(struct servers *d)
{
	struct timeval tv;

	if (!ares_timeout(d->channel, NULL, &tv)) {
		loop_timer_stop(d->loop, &d->timer);
		return;
	}
	/* A millisecond more: asked just before its time, c-ares would find nothing to do yet. */
	loop_timer_in_ms(d->loop, &d->timer, (int64_t)tv.tv_sec * 1000 + tv.tv_usec / 1000 + 1);
}

static void process(struct servers *d, ares_socket_t in, ares_socket_t out)
{
	ares_process_fd(d->channel, in, out);
	rearm(d);
}

static void on_timer(void *arg, mono_t now)
{
	(void)now;
	process(arg, ARES_SOCKET_BAD, ARES_SOCKET_BAD);
}

static void on_socket(uv_poll_t *p, int status, int events)
{
	struct dns_socket *s = p->data;
	bool failed = status < 0; /* then c-ares finds out by reading and writing */

	loop_wake_up(s->of->loop);
	process(s->of, failed || (events & UV_READABLE) ? s->fd : ARES_SOCKET_BAD,
		failed || (events & UV_WRITABLE) ? s->fd : ARES_SOCKET_BAD);
}

static void on_socket_closed(uv_handle_t *h)
{
	free(h->data);
}

static void forget_socket(struct dns_socket *s)
{
	list_remove(&s->node);
	uv_close((uv_handle_t *)&s->uv, on_socket_closed);
}

static struct dns_socket *socket_of(struct servers *d, ares_socket_t fd)
{
	list_each(node, &d->sockets) {
		struct dns_socket *s = list_entry(node, struct dns_socket, node);

		if (s->fd == fd)
			return s;
	}
	return NULL;
}

static void on_socket_state(void *arg, ares_socket_t fd, int readable, int writable)
{
	struct servers *d = arg;
	struct dns_socket *s = socket_of(d, fd);

	if (!readable && !writable) {
		if (s)
			forget_socket(s);
		return;
	}
	if (!s) {
		s = xcalloc(1, sizeof(*s));
		s->of = d;
		s->fd = fd;
		if (uv_poll_init(loop_uv(d->loop), &s->uv, fd) != 0) {
			free(s); /* the look-up will time out */
			return;
		}
		s->uv.data = s;
		list_append(&d->sockets, &s->node);
	}
	(void)uv_poll_start(&s->uv, (readable ? UV_READABLE : 0) | (writable ? UV_WRITABLE : 0),
		on_socket);
}

static int dns_error(int status)
{
	switch (status) {
	case ARES_SUCCESS:
		return 0;
	case ARES_ENODATA:
	case ARES_ENOTFOUND:
	case ARES_ENONAME:
		return P2P_ERR_NOT_FOUND;
	case ARES_ETIMEOUT:
		return P2P_ERR_TIMEOUT;
	case ARES_ECONNREFUSED:
		return P2P_ERR_UNREACHABLE;
	case ARES_EFORMERR:
	case ARES_ESERVFAIL:
	case ARES_ENOTIMP:
	case ARES_EREFUSED:
		return P2P_ERR_REFUSED;
	case ARES_EBADNAME:
		return P2P_ERR_INVALID;
	case ARES_EDESTRUCTION:
		return P2P_ERR_AGAIN;
	case ARES_EBADRESP:
		return P2P_ERR_PROTOCOL;
	default: /* files, memory, options: ours, not the peer's */
		return P2P_ERR_IO;
	}
}

static void tell(struct servers_query *q, int err, const struct dns_answer *a)
{
	dns_done_fn *on_done = q->on_done;

	q->on_done = NULL;
	loop_timer_stop(q->of->loop, &q->timer);
	if (on_done)
		on_done(q->arg, err, a);
}

static void forget_query(struct servers_query *q)
{
	loop_timer_stop(q->of->loop, &q->timer);
	list_remove(&q->node);
	if (--q->of->query_count == 0 && !q->of->is_ending)
		loop_timer_in_ms(q->of->loop, &q->of->idle, CHANNEL_IDLE_MS);
	free(q);
}

static void came_back(struct servers_query *q, int err);

static void on_txt(void *arg, int status, int timeouts, unsigned char *at, int len)
{
	struct servers_query *q = arg;
	struct dns_txt txt;
	int err = dns_error(status);

	(void)timeouts;
	q->open--;
	if (!err && !q->of->is_ending && q->on_done)
		err = dns_txt_parse(bytes_of(at, (size_t)len), NULL, &txt);
	if (!err && !q->of->is_ending && q->on_done) {
		tell(q, 0,
			&(struct dns_answer){.texts = txt.texts,
				.text_count = txt.count,
				.dropped = txt.dropped,
				.ttl_sec = txt.ttl_sec});
		dns_txt_deinit(&txt);
	}
	came_back(q, err);
}

static void keep_addresses(struct servers_query *q, const struct ares_addrinfo *info)
{
	for (const struct ares_addrinfo_node *n = info->nodes; n; n = n->ai_next) {
		struct maddr_ip ip;

		if (!ip_from_sockaddr(n->ai_addr, &ip))
			continue;
		ip.port = 0;
		if ((uint32_t)n->ai_ttl < q->ttl_sec)
			q->ttl_sec = (uint32_t)n->ai_ttl;
		if (q->ip_count < DNS_IPS_MAX)
			q->ips[q->ip_count++] = ip;
		else
			q->dropped++;
	}
}

static void tell_addresses(struct servers_query *q)
{
	const struct dns_answer a = {.ips = q->ips, .ip_count = q->ip_count, .dropped = q->dropped,
		.ttl_sec = q->ttl_sec};

	tell(q, 0, &a);
}

static void on_addresses(void *arg, int status, int timeouts, struct ares_addrinfo *info)
{
	struct servers_query *q = arg;
	struct servers *d = q->of;

	(void)timeouts;
	q->open--;
	if (status == ARES_SUCCESS && info)
		keep_addresses(q, info);
	if (info)
		ares_freeaddrinfo(info);
	if (status == ARES_EDESTRUCTION) /* a callback now could cancel the query that is replacing the channel */
		q->ip_count = 0;
	if (q->ip_count && !d->is_ending && q->on_done) {
		if (q->open)
			loop_timer_in_ms(d->loop, &q->timer, OTHER_FAMILY_MS);
		else
			tell_addresses(q);
	}
	came_back(q, dns_error(status));
}

/* ---- the channel ---- */

static int open_channel(struct servers *d)
{
	struct ares_options o = {
		.flags = ARES_FLAG_NOALIASES,
		.tries = SERVER_TRIES,
		.ednspsz = EDNS_BYTES,
		.sock_state_cb = on_socket_state,
		.sock_state_cb_data = d,
	};
	int mask = ARES_OPT_FLAGS | ARES_OPT_TIMEOUTMS | ARES_OPT_TRIES | ARES_OPT_EDNSPSZ | ARES_OPT_SOCK_STATE_CB;
	char *domains[RESOLV_DOMAINS_MAX];

	if (d->transport == SERVERS_UDP_ONLY)
		o.flags |= ARES_FLAG_EDNS | ARES_FLAG_IGNTC;
	resolv_conf_read(&d->system);
	/* c-ares 1.18 ignores "options timeout", and waits for a silent server again in every search domain. The first
	 * round is therefore short. c-ares extends the timeout in the later ones. */
	o.timeout = d->system.timeout_ms < SERVER_TRY_MS ? d->system.timeout_ms : SERVER_TRY_MS;
	if (getenv("LOCALDOMAIN")) { /* c-ares 1.34 would use only its first domain */
		for (unsigned i = 0; i < d->system.domain_count; i++)
			domains[o.ndomains++] = d->system.domains[i];
		o.domains = domains;
		mask |= ARES_OPT_DOMAINS;
	}
#ifdef ARES_OPT_QUERY_CACHE
	/* Since 1.31 c-ares keeps answers, refusals too; how long they count is for discover/ to say. */
	o.qcache_max_ttl = 0;
	mask |= ARES_OPT_QUERY_CACHE;
#endif
	if (ares_init_options(&d->channel, &o, mask) != ARES_SUCCESS) {
		d->channel = NULL;
		return P2P_ERR_IO;
	}
	if (d->servers.len &&
		ares_set_servers_ports_csv(d->channel, buf_cstr(&d->servers)) != ARES_SUCCESS) {
		ares_destroy(d->channel);
		d->channel = NULL;
		return P2P_ERR_CONFIG;
	}
	return 0;
}

/* Calls back for each question that it holds, and drops its sockets. */
static void close_channel(struct servers *d)
{
	if (d->channel)
		ares_destroy(d->channel);
	d->channel = NULL;
	loop_timer_stop(d->loop, &d->timer);
}

static void on_idle(void *arg, mono_t now)
{
	struct servers *d = arg;

	(void)now;
	if (d->query_count == 0)
		close_channel(d);
}

/* ---- the search ---- */

bool servers_is_short(const char *name)
{
	size_t skip = strlen(SEARCH_SKIPS);

	return !strchr(strncmp(name, SEARCH_SKIPS, skip) == 0 ? name + skip : name, '.');
}

static void select_domain(struct servers_query *q, unsigned domain)
{
	q->domain = domain;
	q->step = domain < q->of->system.domain_count ? SEARCH_IN_DOMAIN : SEARCH_AS_GIVEN;
}

/* Moves on after a step that found nothing. Returns false if no candidate is left. */
static bool advance_search(struct servers_query *q)
{
	switch (q->step) {
	case SEARCH_BY_ARES:
		if (!q->err)
			return false;
		if (q->name[strlen(q->name) - 1] == '.')
			return false;
		if (q->err == P2P_ERR_INVALID) /* a search domain may be the cause */
			q->err = 0;
		else if (q->of->system.domain_count == 0)
			return false;
		select_domain(q, 0);
		return true;
	case SEARCH_IN_DOMAIN: select_domain(q, q->domain + 1); return true;
	case SEARCH_AS_GIVEN: break;
	}
	return false;
}

static void add_from_hosts_file(struct servers_query *q, int family)
{
	struct hostent *host;

	if (ares_gethostbyname_file(q->of->channel, q->name, family, &host) != ARES_SUCCESS)
		return;
	for (char **at = host->h_addr_list; *at && q->ip_count < DNS_IPS_MAX; at++) {
		struct maddr_ip ip = {.family = family == AF_INET ? 4 : 6};

		memcpy(ip.ip, *at, (size_t)host->h_length);
		q->ips[q->ip_count++] = ip;
	}
	q->ttl_sec = 0;
	ares_free_hostent(host);
}

/* With "hosts: dns files" in nsswitch.conf, c-ares does not read /etc/hosts after the name servers have failed. */
static void fail_unless_in_hosts_file(struct servers_query *q, int err)
{
	if (q->kind == DNS_A || q->kind == DNS_ADDR)
		add_from_hosts_file(q, AF_INET);
	if (q->kind == DNS_AAAA || q->kind == DNS_ADDR)
		add_from_hosts_file(q, AF_INET6);
	if (q->ip_count)
		tell_addresses(q);
	else
		tell(q, err, NULL);
}

/* A question has come back, with `err` or with something that was told or kept. */
static void came_back(struct servers_query *q, int err)
{
	struct servers *d = q->of;

	if (err && err != P2P_ERR_NOT_FOUND && !q->err)
		q->err = err;
	if (q->open)
		return;
	if (d->is_ending || !q->on_done) {
		forget_query(q);
	} else if (err == P2P_ERR_AGAIN || advance_search(q)) { /* AGAIN: see restart_queries() */
		loop_timer_set(d->loop, &q->timer, loop_now(d->loop));
	} else {
		fail_unless_in_hosts_file(q, q->err ? q->err : P2P_ERR_NOT_FOUND);
		forget_query(q);
	}
}

/* A node that keeps retrying never lets the channel go idle, but it must notice a new name server. */
static void restart_queries(struct servers *d)
{
	close_channel(d);
	list_each(node, &d->queries) {
		struct servers_query *q = list_entry(node, struct servers_query, node);

		q->step = SEARCH_BY_ARES;
		q->err = 0;
	}
}

/* ---- asking ---- */

static void ask_addresses(struct servers_query *q, const char *name, int family)
{
	struct ares_addrinfo_hints hints = {
		.ai_flags = ARES_AI_NOSORT, .ai_family = family, .ai_socktype = SOCK_STREAM};

	ares_getaddrinfo(q->of->channel, name, NULL, &hints, on_addresses, q);
}

static void start(struct servers_query *q)
{
	struct servers *d = q->of;
	char name[2 * sizeof(q->name) + 1]; /* c-ares rejects one that is too long */

	/* For ndots, c-ares would count the dot of SEARCH_SKIPS, and try a short name as a top-level domain first. */
	if (q->step == SEARCH_BY_ARES && servers_is_short(q->name) && strchr(q->name, '.'))
		select_domain(q, 0);
	switch (q->step) {
	case SEARCH_BY_ARES: (void)snprintf(name, sizeof(name), "%s", q->name); break;
	case SEARCH_IN_DOMAIN:
		(void)snprintf(name, sizeof(name), "%s.%s.", q->name, d->system.domains[q->domain]);
		break;
	case SEARCH_AS_GIVEN:
		(void)snprintf(name, sizeof(name), "%s.", q->name);
		if (!servers_is_short(q->name)) /* its own result says more than that of a search domain */
			q->err = 0;
		break;
	}
	q->ttl_sec = UINT32_MAX;
	/* c-ares may call back from inside: after the last question `q` may be gone. */
	q->open = q->kind == DNS_ADDR ? 2 : 1;
	switch (q->kind) {
	case DNS_TXT: ares_search(d->channel, name, 1 /* IN */, 16 /* TXT */, on_txt, q); break;
	case DNS_A: ask_addresses(q, name, AF_INET); break;
	case DNS_AAAA: ask_addresses(q, name, AF_INET6); break;
	case DNS_ADDR:
		ask_addresses(q, name, AF_INET);
		ask_addresses(q, name, AF_INET6);
		break;
	}
	rearm(d);
}

static void on_query_timer(void *arg, mono_t now)
{
	struct servers_query *q = arg;
	struct servers *d = q->of;

	if (q->open) {
		/* c-ares frees it when it gives up too. */
		if (q->ip_count)
			tell_addresses(q);
		else
			fail_unless_in_hosts_file(q, P2P_ERR_TIMEOUT);
		return;
	}
	if (d->channel && resolv_conf_has_changed(&d->system))
		restart_queries(d);
	if (!d->channel && open_channel(d)) {
		tell(q, P2P_ERR_IO, NULL);
		forget_query(q);
		return;
	}
	if (!q->until.ns)
		q->until = mono_add_ms(now, DNS_TIMEOUT_MS);
	loop_timer_set(d->loop, &q->timer, q->until);
	start(q);
}

int servers_ask(struct servers *d, enum dns_kind kind, const char *name, dns_done_fn *on_done, void *arg,
	struct servers_query **ret)
{
	struct servers_query *q;

	if (d->query_count == DNS_QUERIES_MAX)
		return P2P_ERR_FULL;
	q = xcalloc(1, sizeof(*q));
	q->of = d;
	q->kind = kind;
	memcpy(q->name, name, strlen(name) + 1);
	q->on_done = on_done;
	q->arg = arg;
	q->timer = TIMER(on_query_timer, q);
	list_append(&d->queries, &q->node);
	d->query_count++;
	loop_timer_set(d->loop, &q->timer, loop_now(d->loop));
	*ret = q;
	return 0;
}

void servers_cancel(struct servers_query *q)
{
	q->on_done = NULL;
	if (!q->open)
		forget_query(q);
	else
		loop_timer_stop(q->of->loop, &q->timer);
}

static int keep_servers(struct servers *d, const struct dns_opts *opts)
{
	int err = 0;

	d->servers.max = SERVERS_TEXT_MAX;
	for (size_t i = 0; i < opts->server_count && !err; i++)
		err = buf_printf(&d->servers, "%s%s", i ? "," : "", opts->servers[i]);
	return err ? P2P_ERR_CONFIG : 0;
}

int servers_new(struct loop *l, const struct dns_opts *opts, enum servers_transport transport, struct servers **ret)
{
	struct servers *d;
	int err;

	if (ares_library_init(ARES_LIB_INIT_ALL) != ARES_SUCCESS)
		return P2P_ERR_IO;
	d = xcalloc(1, sizeof(*d));
	d->loop = l;
	d->transport = transport;
	d->timer = TIMER(on_timer, d);
	d->idle = TIMER(on_idle, d);
	list_init(&d->sockets);
	list_init(&d->queries);
	err = keep_servers(d, opts);
	if (!err)
		err = open_channel(d); /* so that servers that are none show now */
	if (err) {
		servers_free(d);
		return err;
	}
	close_channel(d);
	*ret = d;
	return 0;
}

void servers_free(struct servers *d)
{
	if (!d)
		return;
	d->is_ending = true;
	close_channel(d);
	list_each(node, &d->queries)
		forget_query(list_entry(node, struct servers_query, node)); /* not started yet */
	list_each(node, &d->sockets)
		forget_socket(list_entry(node, struct dns_socket, node));
	loop_timer_stop(d->loop, &d->idle);
	ares_library_cleanup();
	buf_deinit(&d->servers);
	free(d);
}

const char *dns_library_version(void)
{
	return ares_version(NULL);
}
