/* SPDX-License-Identifier: Apache-2.0 */
/* wss.h: the secure WebSocket listener and its certificate (features.md P-023, P-031).
 *
 * The certificate comes from the files in wss.cert and wss.key, or else from AutoTLS. The listener uses the addresses
 * of `listen` with auto_tls.port. An error is logged and reported in the status, but never stops the node. */
#ifndef P2POS_CERTS_WSS_H
#define P2POS_CERTS_WSS_H

#include "config/config.h"
#include "daemon/net/self.h"
#include "proto/tls/web_cert.h"

struct wss;

/* All pointers are borrowed. The listener is not used after wss_stop(); the others must outlive the module. */
struct wss_opts {
	struct loop *loop;
	const struct config *config;
	const char *data_dir; /* the base of relative paths */
	struct self *self;
	struct listener *listener;
	void (*on_listen)(void *arg); /* the listening addresses or the certificate's names may have changed */
	void *arg;
};

/* Does nothing until wss_configure() is called. */
struct wss *wss_new(const struct wss_opts *opts);
/* Accepts NULL. */
void wss_free(struct wss *w);

/* Applies the configuration, at start-up and after a reload. */
void wss_configure(struct wss *w);

/* Reloads the certificate if its files have changed, and updates the listener. An invalid pair leaves the previous
 * certificate in use. The files are watched; call this every minute for changes that the watch misses. */
void wss_refresh(struct wss *w);

/* Sets the certificate for *.ZONE that is used while wss.cert is empty, and takes a reference. NULL withdraws it. */
void wss_offer_cert(struct wss *w, struct web_cert *cert, const char *zone);

/* Stops updating the listener, because the node is shutting down. Accepts NULL. */
void wss_stop(struct wss *w);

/* The certificate in use, borrowed. NULL if there is none, or if `w` is NULL. */
struct web_cert *wss_cert(const struct wss *w);
/* Whether a certificate is configured or in use. */
bool wss_is_enabled(const struct wss *w);
/* The current error, borrowed; "" if there is none. */
const char *wss_error(const struct wss *w);

#endif
