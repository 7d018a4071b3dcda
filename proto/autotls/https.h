/* SPDX-License-Identifier: Apache-2.0 */
/* https.h: what the clients of this folder ask web servers, and what they are handed back. Whoever has
 * sockets carries both. */
#ifndef P2POS_AUTOTLS_HTTPS_H
#define P2POS_AUTOTLS_HTTPS_H

#include "proto/base/buf.h"
#include "proto/http/http1.h"

#define HTTPS_FIELDS_BYTES_MAX 8192
#define HTTPS_BODY_BYTES_MAX   16384
#define HTTPS_ERROR_SIZE           256

struct https_request {
	const char *method; /* static */
	const char *url;    /* borrowed from whoever asks */
	struct buf fields;  /* lines behind the usual ones, each with its CR LF */
	struct buf body;
};

#define HTTPS_REQUEST_INIT \
	((struct https_request){.fields = BUF_SECRET(HTTPS_FIELDS_BYTES_MAX), .body = BUF_WITH_MAX(HTTPS_BODY_BYTES_MAX)})

static inline void https_request_deinit(struct https_request *q)
{
	buf_deinit(&q->fields);
	buf_deinit(&q->body);
}

struct https_response {
	const char *why;               /* there is none: a sentence without an end; else NULL */
	const struct http1_head *head; /* status and fields */
	struct bytes body;
};

/* Seconds that a server wants to be left alone for, at most a day; 0 when it does not say so in seconds. */
int64_t https_get_retry_after(const struct http1_head *h);

/* What a server says in its own words, at most `max` of them made safe for a line, appended. */
void https_quote_text(struct buf *out, struct bytes text, size_t max);

#endif
