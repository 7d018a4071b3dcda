/* SPDX-License-Identifier: Apache-2.0 */
/* doh.h: DNS over HTTPS (RFC 8484). Each query is a DNS message in a POST request.
 *
 * The DoH server's own name is resolved only through the name servers, or by the proxy. */
#ifndef P2POS_IO_DOH_H
#define P2POS_IO_DOH_H

#include "daemon/io/dns.h"

#define DOH_TIMEOUT_MS 4000 /* for one lookup */

struct doh;
struct doh_query;

/* Like dns_new() and dns_free(). `opts` must have a URL. */
int doh_new(struct loop *l, const struct dns_opts *opts, struct doh **ret);
void doh_free(struct doh *d);

/* Like dns_ask() and dns_cancel(). The caller has validated the name. */
int doh_lookup(
	struct doh *d, enum dns_kind kind, const char *name, dns_done_fn *on_done, void *arg, struct doh_query **ret);
void doh_cancel(struct doh_query *q);

/* Like dns_doh_error(). */
const char *doh_last_error(const struct doh *d);
/* Clears the last error, because a later lookup has succeeded. */
void doh_clear_error(struct doh *d);
/* Records a timeout, because the name servers responded first although they were queried later. */
void doh_record_timeout(struct doh *d);

#endif
