/* SPDX-License-Identifier: Apache-2.0 */
/* fetch.h: one question to a web server over HTTPS, and its answer, without blocking.
 *
 * The server has to prove its name by TLS 1.2 or 1.3 to the authorities that we trust. Each question has a
 * connection of its own. A redirection is an answer like any other, and no cookie is kept: whoever wants either
 * reads the fields and asks again.
 *
 *   static void on_done(void *arg, const struct fetch_result *a)
 *   {
 *           if (a->err)
 *                   log_info(…, kv_text("reason", a->why));
 *           else if (a->head->status == 200)
 *                   take(a->body, http1_field(a->head, "replay-nonce", 0));
 *   }
 */
#ifndef P2POS_IO_FETCH_H
#define P2POS_IO_FETCH_H

#include "daemon/io/dns.h"
#include "proto/http/http1.h"

#define FETCH_OPEN_MAX       8   /* of one fetcher on their way; further ones wait for their turn */
#define FETCH_MAX            64  /* of one fetcher with those that wait; beyond: P2P_ERR_FULL */
#define FETCH_ADDRS_MAX      4   /* of a server that are tried */
#define FETCH_NEXT_ADDR_MS   300 /* without a connection, and the next address is tried beside it */
#define FETCH_BODY_BYTES_MAX (64 * 1024) /* of an answer; a question can have it smaller */
#define FETCH_WHY_SIZE       192

struct web_cert;

struct fetcher_opts {
	struct loop *loop;
	struct dns *dns; /* resolves the names of servers */
	struct web_cert *(*authorities)(void *arg); /* whom we trust; borrowed; NULL when there is nobody */
	void *arg;
};

/* What it ended with. Borrowed until the callback returns. */
struct fetch_result {
	int err;                       /* 0: the server has answered, with whatever status */
	const char *why;               /* of an error: a sentence without an end, which says at which step; else "" */
	const struct http1_head *head; /* status and fields; NULL when `err` */
	struct bytes body;
};
typedef void fetch_done_fn(void *arg, const struct fetch_result *a);

struct fetch_request {
	const char *method; /* "GET", "HEAD", "POST" */
	const char *url;    /* https://…, as proto/http/url.h has it */
	const char *fields; /* further ones, each with its CR LF; NULL: none. Host, Connection, User-Agent and
	                     * Content-Length are said anyway */
	struct bytes body;
	size_t response_bytes_max; /* of its body; 0: FETCH_BODY_BYTES_MAX */
	int64_t timeout_ms;      /* for all of it, the wait for its turn included */
	fetch_done_fn *on_done;     /* once, never from inside fetch() */
	void *arg;
};

struct fetcher;
struct fetch;

struct fetcher *fetcher_new(const struct fetcher_opts *opts);
/* Questions on their way are dropped without a callback. NULL is fine. */
void fetcher_free(struct fetcher *r);

/* Copies what it needs of `q`. P2P_ERR_INVALID (the URL), P2P_ERR_FULL. */
int fetch(struct fetcher *r, const struct fetch_request *q, struct fetch **ret);

/* No callback follows. Not to be used after on_done. */
void fetch_cancel(struct fetch *f);

#endif
