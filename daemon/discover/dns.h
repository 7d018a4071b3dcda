/* SPDX-License-Identifier: Apache-2.0 */
/* dns.h: from a domain or a multiaddr with names to addresses that can be dialled (p2pos.md section 5;
 * features.md P-041 to P-047; R-46).
 *
 * `_dnsaddr.NAME` first, NAME second; nested /dnsaddr are followed, dns, dns4 and dns6 replaced by
 * what they resolve to. A domain without such a record that has addresses is taken for a node's host,
 * and its addresses are tried at the default port. DNS gives addresses and no trust. Answers are kept for their time to live,
 * not less than 30 s and not longer than an hour.
 *
 * With a proxy, host names stay in the addresses: the dialer passes them to the proxy, or resolves the exceptions. */
#ifndef P2POS_DISCOVER_DNS_H
#define P2POS_DISCOVER_DNS_H

#include "daemon/io/dns.h"
#include "proto/multi/dnsaddr.h"

#define RESOLVE_ADDRS_MAX 100   /* of one resolution; further ones are dropped */
#define RESOLVE_TEXTS_MAX 100   /* TXT records remembered for display */
#define RESOLVE_MS        30000 /* of one resolution in all */
#define RESOLVE_TXT_LEAD_MS 250 /* without a TXT record; then the name is also looked up as a host */
#define RESOLVE_OPEN_MAX  8     /* questions of one resolution under way at once */
#define RESOLVE_PORT      4100  /* of a host by its name */

struct resolution;

/* What came out. Borrowed until the callback returns. */
struct resolved {
	int err;                    /* 0 when there is at least one address; else the first error */
	size_t addr_count;
	const struct maddr *addrs;  /* each once; with /p2p where the record named one */
	size_t text_count;          /* TXT records as found, in order, for people */
	const struct bytes *texts;
	const struct maddr *text_addrs; /* what texts[i] says; MADDR_NONE when nothing */
	const int *text_errs;           /* 0, or why texts[i] leads to nothing */
	uint32_t ttl_sec;           /* for how long it may be kept, clamped */
	bool was_cut;               /* a limit dropped something */
	bool was_host;              /* no record: these are a host's addresses, with the default port */
	int txt_err;                /* with was_host: why the TXT lookup failed, so that records may exist; or 0 */
};
typedef void resolved_fn(void *arg, const struct resolved *r);

/* Resolves a domain. The callback comes once, never from inside. P2P_ERR_INVALID, P2P_ERR_FULL. */
int resolve_name(struct loop *l, struct dns *dns, const char *domain, resolved_fn *on_done, void *arg,
	struct resolution **ret);
/* Resolves a multiaddr that begins with dnsaddr, dns, dns4 or dns6. */
int resolve_maddr(struct loop *l, struct dns *dns, const struct maddr *a, resolved_fn *on_done, void *arg,
	struct resolution **ret);
/* Reports the addresses found so far to `on_partial` while other lookups are still running. It must not cancel the
 * resolution. The final result follows. In it, TXT records replace the addresses of a host. */
void resolve_report_early(struct resolution *r, resolved_fn *on_partial);
/* Repeats a finished host lookup of a running resolution, so that a retry does not wait for TXT lookups either. */
void resolve_repeat_host(struct resolution *r);
/* No callback follows. Not to be used after it. */
void resolve_cancel(struct resolution *r);

#endif
