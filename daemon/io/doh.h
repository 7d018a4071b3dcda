/* SPDX-License-Identifier: Apache-2.0 */
/* doh.h: look-ups over HTTPS (RFC 8484): a DNS message is posted to a web server, and the answer is one.
 *
 * The name of that server is resolved by the name servers alone. */
#ifndef P2POS_IO_DOH_H
#define P2POS_IO_DOH_H

#include "daemon/io/dns.h"

#define DOH_TIMEOUT_MS 4000 /* of a look-up */

struct doh;
struct doh_query;

/* As dns_new() and dns_free(); `opts` has a URL. */
int doh_new(struct loop *l, const struct dns_opts *opts, struct doh **ret);
void doh_free(struct doh *d);

/* As dns_ask() and dns_cancel(); the name has been judged. */
int doh_lookup(struct doh *d, enum dns_kind kind, const char *name, dns_done_fn *on_done, void *arg,
	struct doh_query **ret);
void doh_cancel(struct doh_query *q);

/* As dns_doh_error(). */
const char *doh_last_error(const struct doh *d);
/* It is old news: the name servers have answered alone since. */
void doh_clear_error(struct doh *d);
/* It is silence: the name servers were asked later, and answer sooner. */
void doh_record_timeout(struct doh *d);

#endif
