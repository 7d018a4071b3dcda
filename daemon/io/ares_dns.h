/* SPDX-License-Identifier: Apache-2.0 */
/* ares_dns.h: look-ups by the name servers, with c-ares; dns.h is what others use. */
#ifndef P2POS_IO_ARES_DNS_H
#define P2POS_IO_ARES_DNS_H

#include "daemon/io/dns.h"

struct servers;
struct servers_query;

/* How an answer of more than 512 bytes arrives. */
enum servers_transport {
	SERVERS_WITH_TCP, /* over TCP. As in the C library, queries have no EDNS, which some routers drop or refuse. */
	SERVERS_UDP_ONLY, /* through EDNS. A truncated answer yields the records that it contains. */
};

/* Of `opts` only those named. P2P_ERR_CONFIG when one is no address, P2P_ERR_IO. */
int servers_new(struct loop *l, const struct dns_opts *opts, enum servers_transport transport, struct servers **ret);
/* Look-ups in flight are dropped without a callback. NULL is fine. */
void servers_free(struct servers *d);

/* As dns_ask() and dns_cancel(); the name has been judged. */
int servers_ask(struct servers *d, enum dns_kind kind, const char *name, dns_done_fn *on_done, void *arg,
	struct servers_query **ret);
void servers_cancel(struct servers_query *q);

/* Whether it is a single label, apart from "_dnsaddr." in front. */
bool servers_is_short(const char *name);

#endif
