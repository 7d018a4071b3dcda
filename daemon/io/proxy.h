/* SPDX-License-Identifier: Apache-2.0 */
/* proxy.h: opens TCP connections through the configured proxy, and records the proxy's failures.
 *
 * Code that connects to another host asks proxy_is_required() first. If a required proxy fails, the connection fails:
 * there is no direct attempt. The query functions accept NULL, which means that there is no proxy. */
#ifndef P2POS_IO_PROXY_H
#define P2POS_IO_PROXY_H

#include "daemon/io/flow.h"
#include "proto/proxy/health.h"

#define PROXY_DIAL_MS    10000 /* for one tunnel; Tor needs several seconds to build a circuit */
#define PROXY_CONNECT_MS 3000  /* for one address of the proxy */
#define PROXY_ADDRS_MAX  3     /* addresses of the proxy that are tried, one after another */

struct dns;
struct proxy;
struct proxy_dial;

struct proxy *proxy_new(struct loop *l);
/* All dials must have ended. Accepts NULL. */
void proxy_free(struct proxy *p);

/* Copies both arguments, and applies them to later dials. If they differ from the previous ones, it forgets the
 * recorded failures. It always ends the backoff of rejected logins. Returns true if failed dials are worth a retry. */
bool proxy_configure(struct proxy *p, const struct proxy_settings *settings, const struct proxy_credentials *c);

bool proxy_is_enabled(const struct proxy *p);
bool proxy_is_required(const struct proxy *p, const struct proxy_target *target);
bool proxy_is_required_for_name(const struct proxy *p, struct bytes name);
/* Borrowed. `p` must not be NULL. */
const struct proxy_health *proxy_get_health(const struct proxy *p);

/* Called once unless the dial is cancelled, and never from inside proxy_dial(). `take_flow` is NULL unless the outcome
 * is PROXY_OPEN. The flow has not been started, and its socket addresses are those of the link to the proxy. */
typedef void proxy_dialled_fn(void *arg, const struct proxy_result *result, struct flow *take_flow);

/* The proxy must be enabled. `dns` resolves only the proxy's own name. */
struct proxy_dial *proxy_dial(
	struct proxy *p, struct dns *dns, const struct proxy_target *target, proxy_dialled_fn *on_done, void *arg);
/* No callback follows. Must not be called after on_done. */
void proxy_dial_cancel(struct proxy_dial *d);
/* Likewise, but records that the proxy did not respond before the caller's own deadline. */
void proxy_dial_expire(struct proxy_dial *d);

/* Forgets the failure for a server that is not a peer, because it was reached. */
void proxy_forget_failure(struct proxy *p, const struct proxy_target *target);
/* Records whether an open tunnel to a peer delivered any data. */
void proxy_note_tunnel(struct proxy *p, const struct proxy_target *target, bool has_data);

#endif
