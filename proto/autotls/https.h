/* SPDX-License-Identifier: Apache-2.0 */
/* https.h: the HTTP requests and responses of the clients in this folder. The caller performs the I/O. */
#ifndef P2POS_AUTOTLS_HTTPS_H
#define P2POS_AUTOTLS_HTTPS_H

#include "proto/base/buf.h"
#include "proto/http/http1.h"

#define HTTPS_FIELDS_BYTES_MAX 8192
#define HTTPS_BODY_BYTES_MAX   16384
#define HTTPS_ERROR_SIZE           256

struct https_request {
	const char *method; /* static */
	const char *url;    /* borrowed from the client that built the request */
	struct buf fields;  /* additional header lines, each ending with CR LF */
	struct buf body;
};

#define HTTPS_REQUEST_INIT \
	((struct https_request){.fields = BUF_SECRET(HTTPS_FIELDS_BYTES_MAX), \
		.body = BUF_WITH_MAX(HTTPS_BODY_BYTES_MAX)})

static inline void https_request_deinit(struct https_request *q)
{
	buf_deinit(&q->fields);
	buf_deinit(&q->body);
}

struct https_response {
	const char *why;               /* why there is no response, without a full stop; otherwise NULL */
	const struct http1_head *head; /* status and header fields */
	struct bytes body;
};

/* Returns the Retry-After header in seconds, capped at one day. Returns 0 if it is absent or not a number. */
int64_t https_get_retry_after(const struct http1_head *h);

/* Appends at most `max` bytes of a server's text, with white space collapsed and escaped for use in a log line. */
void https_quote_text(struct buf *out, struct bytes text, size_t max);

#endif
