/* SPDX-License-Identifier: Apache-2.0 */
/* fetch.h: a non-blocking HTTPS client.
 *
 * It uses TLS 1.2 or 1.3 and verifies the server's certificate against the trusted CAs. Each request has its own
 * connection. It follows no redirects and stores no cookies: a caller that needs either reads the header fields and
 * sends another request.
 *
 *   static void on_done(void *arg, const struct fetch_result *a)
 *   {
 *           if (a->err)
 *                   log_info(..., kv_text("reason", a->why));
 *           else if (a->head->status == 200)
 *                   handle_body(a->body, http1_field(a->head, "replay-nonce", 0));
 *   }
 */
#ifndef P2POS_IO_FETCH_H
#define P2POS_IO_FETCH_H

#include "daemon/io/dns.h"
#include "proto/http/http1.h"

#define FETCH_OPEN_MAX       8           /* running requests per fetcher; further ones wait */
#define FETCH_MAX            64          /* running and waiting requests per fetcher; beyond: P2P_ERR_FULL */
#define FETCH_ADDRS_MAX      4           /* addresses of a server that are tried */
#define FETCH_NEXT_ADDR_MS   300         /* without a connection; then the next address is tried in parallel */
#define FETCH_BODY_BYTES_MAX (64 * 1024) /* default limit for the body of a response */
#define FETCH_WHY_SIZE       192

struct web_cert;

struct fetcher_opts {
	struct loop *loop;
	struct dns *dns;                            /* resolves the names of servers, and has the proxy */
	struct web_cert *(*authorities)(void *arg); /* returns the borrowed trusted CAs, or NULL if there are none */
	void *arg;
};

/* The result of a request, borrowed for the callback. */
struct fetch_result {
	int err;                       /* 0 if the server responded, with any status */
	const char *why;               /* the failed step and its cause, without a full stop; "" on success */
	const struct http1_head *head; /* status and fields; NULL when `err` */
	struct bytes body;
};
typedef void fetch_done_fn(void *arg, const struct fetch_result *a);

struct fetch_request {
	const char *method; /* "GET", "HEAD", "POST" */
	const char *url;    /* an https URL that proto/http/url.h accepts */
	/* Additional header fields, each ending in CR LF, or NULL. Host, Connection, User-Agent and Content-Length
	 * are added automatically. */
	const char *fields;
	struct bytes body;
	size_t response_bytes_max; /* limit for the body; 0 means FETCH_BODY_BYTES_MAX */
	int64_t timeout_ms;        /* for the whole request, including its time in the queue */
	fetch_done_fn *on_done;    /* called once, never from inside fetch() */
	void *arg;
};

struct fetcher;
struct fetch;

struct fetcher *fetcher_new(const struct fetcher_opts *opts);
/* Drops all requests without calling their callbacks. Accepts NULL. */
void fetcher_free(struct fetcher *r);

/* Starts a request and copies what it needs from `q`. Returns P2P_ERR_INVALID for an invalid URL, or P2P_ERR_FULL. */
int fetch(struct fetcher *r, const struct fetch_request *q, struct fetch **ret);

/* No callback follows. Must not be called after on_done. */
void fetch_cancel(struct fetch *f);

#endif
