/* SPDX-License-Identifier: Apache-2.0 */
/* dns.h: non-blocking TXT, A and AAAA lookups through the name servers (ares_dns.h) and, if `dns.doh` enables it,
 * through DNS over HTTPS (doh.h). See P-046 and R-46.
 *
 * The mode `fallback` queries the name servers first, and `prefer` queries DoH first. The other resolver is queried
 * when the first one fails or has not responded for DNS_FALLBACK_MS. "No such name" is a result, not a failure. Only
 * in the mode `prefer` are the name servers still queried after it, because they may know private names.
 *
 * Lookups through the name servers follow the system's search list and ndots, unless the name ends in a dot. Address
 * lookups also read /etc/hosts. DoH gets a name exactly as given, and never one without a dot.
 *
 * A large answer needs TCP, which some home routers lack. If the name servers fail on a TXT query or have not responded
 * for DNS_FALLBACK_MS, they are therefore also queried over UDP alone. Only records count as a result of that query,
 * because a truncated answer may be empty.
 *
 * A name that must be reached through a proxy (proxy.h) is never sent to the name servers. It is looked up only by
 * DoH, whose requests use the proxy. */
#ifndef P2POS_IO_DNS_H
#define P2POS_IO_DNS_H

#include "config/config.h"
#include "daemon/io/uv_loop.h"
#include "proto/base/bytes.h"
#include "proto/multi/maddr.h"

#define DNS_FALLBACK_MS    2000  /* without a response; then the other resolver is queried as well */
#define DNS_TEXTS_MAX      100   /* TXT records per answer; the rest are dropped and counted */
#define DNS_TEXT_BYTES_MAX 1024  /* per record, with its strings joined; a longer record is dropped */
#define DNS_IPS_MAX        32    /* addresses per answer; the rest are dropped and counted */
#define DNS_QUERIES_MAX    128   /* in flight; beyond: P2P_ERR_FULL */
#define DNS_TIMEOUT_MS     28000 /* for a whole lookup, including all search domains, servers and retries */
#define DNS_NAME_MAX       253

enum dns_kind {
	DNS_TXT,
	DNS_A,    /* IPv4 addresses */
	DNS_AAAA, /* IPv6 addresses */
	DNS_ADDR, /* both, as separate queries; a missing response delays the other one by 1 s */
};

struct dns_answer {
	const struct bytes *texts; /* DNS_TXT: each record with its strings joined */
	size_t text_count;
	const struct maddr_ip *ips; /* the other kinds; ports are 0 */
	size_t ip_count;
	size_t dropped;   /* records left out by the limits above */
	uint32_t ttl_sec; /* the smallest of the records; 0 when unknown */
};

/* Called once unless the query is cancelled, and never from inside dns_ask(). If `err` is 0, `a` has at least one
 * record and is borrowed for the call. Otherwise `a` is NULL, and `err` is P2P_ERR_NOT_FOUND (no such name or
 * record), P2P_ERR_TIMEOUT, P2P_ERR_UNREACHABLE (no server responds, or all report a failure), P2P_ERR_REFUSED,
 * P2P_ERR_PROTOCOL (malformed response) or P2P_ERR_INVALID (invalid name). */
typedef void dns_done_fn(void *arg, int err, const struct dns_answer *a);

struct dns;
struct dns_query;
struct proxy;
struct web_cert;

struct dns_opts {
	/* "192.0.2.1", "192.0.2.1:53" or "[2001:db8::1]:53". If there are none, resolv.conf is used. */
	const char *const *servers;
	size_t server_count;
	struct proxy *proxy; /* borrowed; may be NULL */
	enum doh_mode doh;   /* the remaining fields are ignored for DOH_OFF */
	const char *doh_url;
	struct web_cert *(*authorities)(void *arg); /* the CAs for the DoH server, as in fetch.h */
	void *arg;
};

/* Returns P2P_ERR_CONFIG if a server is not a valid address, or P2P_ERR_IO. */
int dns_new(struct loop *l, const struct dns_opts *opts, struct dns **ret);
/* Drops running lookups without calling their callbacks. Accepts NULL. */
void dns_free(struct dns *d);

/* The proxy of dns_opts. Whatever connects to a host takes it from here, so that lookups and connections agree on which
 * names are proxied. Returns NULL if `d` is NULL. */
struct proxy *dns_get_proxy(const struct dns *d);

/* Starts a lookup. Returns P2P_ERR_INVALID for an invalid name, P2P_ERR_UNSUPPORTED for a proxied name that DoH cannot
 * look up, or P2P_ERR_FULL. */
int dns_ask(
	struct dns *d, enum dns_kind kind, const char *name, dns_done_fn *on_done, void *arg, struct dns_query **ret);
/* Like dns_ask(), but always and only through the name servers. It is meant for the proxy's own name. */
int dns_ask_servers(
	struct dns *d, enum dns_kind kind, const char *name, dns_done_fn *on_done, void *arg, struct dns_query **ret);
/* No callback follows. Must not be called after on_done. */
void dns_cancel(struct dns_query *q);

/* Returns why the last DoH request failed, as a sentence without a full stop. Returns "" if it succeeded, if there
 * was none, or if the name servers have since resolved a name without DoH. */
const char *dns_doh_error(const struct dns *d);

/* The version that c-ares reports at run time. */
const char *dns_library_version(void);

#endif
