/* SPDX-License-Identifier: Apache-2.0 */
/* autotls.h: obtains and renews a certificate for browsers without the operator (websocket.md 1.2; features.md P-029,
 * P-030).
 *
 * proto/autotls implements ACME and the broker protocol. This module performs their I/O, stores the result in
 * auto_tls.cache_dir, and offers the certificate to the secure WebSocket listener. After a failed order it backs off,
 * also across restarts. */
#ifndef P2POS_CERTS_AUTOTLS_H
#define P2POS_CERTS_AUTOTLS_H

#include "daemon/certs/wss.h"
#include "daemon/nat/reachability.h"

#define AUTOTLS_CHECKS_MAX 12 /* results of one probe; further addresses are not checked */

enum autotls_step { AUTOTLS_REACHABILITY, AUTOTLS_ORDER, AUTOTLS_REGISTRATION, AUTOTLS_CERTIFICATE, AUTOTLS_STEPS };

struct autotls;
struct dns;

/* All pointers are borrowed and must outlive the module. */
struct autotls_opts {
	const struct config *config;
	const char *data_dir; /* the base of a relative auto_tls.cache_dir */
	const struct key_pair *identity;
	bool has_tcp; /* net.transports includes TCP */
	struct self *self;
	struct reach *reach;
	struct wss *wss;
	struct loop *loop;
	struct dns *dns;
	struct web_cert *(*authorities)(void *arg); /* the trusted CAs, as in struct fetcher_opts */
	void *arg;
};

/* The texts are borrowed until the next loop iteration; "" means none. */
struct autotls_status {
	const char *state;      /* "off", "own" (wss.cert is set), "waiting", "asking", "ok" or "failed" */
	const char *domain;     /* the suffix of the certificate's names */
	const char *last_error; /* why the last order failed */
	struct {
		const char *name, *state; /* "-" (not started), "waiting", "running", "ok" or "failed" */
		const char *text;
	} steps[AUTOTLS_STEPS];
	wall_t not_after, renew_at, next_try; /* WALL_ZERO: none */
	unsigned failures;                    /* consecutive */
};

/* Follows the progress of an order. */
struct autotls_observer {
	void *arg;
	/* Step `num`, counted from 1, has started, made progress or ended. */
	void (*on_step)(void *arg, unsigned num, const char *step, const char *text);
	/* Called once, possibly at once, with the failed step and the reason. Both are NULL on success. */
	void (*on_end)(void *arg, const char *step, const char *why);
};

/* One result of autotls_probe(). */
struct autotls_check {
	const char *name;  /* static */
	char subject[320]; /* the URL, name or address that was checked */
	bool is_good;
	char answer[256];
};

/* Returns NULL if the configuration disables AutoTLS or cannot be used. The functions below accept NULL. */
struct autotls *autotls_new(const struct autotls_opts *opts);

/* Loads the stored certificate and orders one if it is due. `skip_backoff` is for a changed configuration, which may
 * have fixed the last failure. */
void autotls_start(struct autotls *t, bool skip_backoff);

/* Cancels a running order or probe and reports that to its caller. */
void autotls_free(struct autotls *t);

/* Orders a certificate if one is due. Call it every minute and when reachability changes, but not during shutdown. */
void autotls_renew_if_due(struct autotls *t);

/* Orders a certificate regardless of the backoff, or follows the running order. Returns P2P_ERR_UNSUPPORTED if AutoTLS
 * is disabled, or P2P_ERR_BUSY if the order already has an observer. */
int autotls_renew(struct autotls *t, const struct autotls_observer *observer);

/* Checks the CA, the broker and this node's DNS names without ordering anything. Unless it fails like autotls_renew(),
 * it calls `on_done` once, possibly before it returns. */
int autotls_probe(struct autotls *t, bool names_only,
	void (*on_done)(void *arg, const struct autotls_check *checks, size_t count), void *arg);

void autotls_get_status(const struct autotls *t, const struct config *config, struct autotls_status *ret);

#endif
