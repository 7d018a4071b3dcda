/* SPDX-License-Identifier: Apache-2.0 */
/* request.h: parses a request to one of our HTTP servers into its path, query and body.
 *
 * The query consists of NAME=VALUE pairs separated by '&'. Both parts are percent-encoded, and '+' stands for a space.
 * All results borrow from the input. */
#ifndef P2POS_HTTP_REQUEST_H
#define P2POS_HTTP_REQUEST_H

#include "proto/base/buf.h"
#include "proto/http/http1.h"

#define REQUEST_BODY_BYTES_MAX (16 * 1024) /* a longer body is refused with 413 */
#define REQUEST_BYTES_MAX      (HTTP1_HEAD_BYTES_MAX + REQUEST_BODY_BYTES_MAX)

struct request {
	struct http1_head head;
	struct bytes path, query; /* without the '?' */
	struct bytes body;
};

/* Why a request was refused: an HTTP status and a message for the user. */
struct refusal {
	unsigned status; /* 0 if the request was not refused */
	const char *text;
};

/* Parses the input received so far. Returns P2P_ERR_AGAIN if the request is incomplete, which happens only below
 * REQUEST_BYTES_MAX bytes. Otherwise it returns 0 and clears `ret_refusal`, or returns P2P_ERR_REFUSED and sets it. */
int request_read(struct bytes in, struct request *ret, struct refusal *ret_refusal);

/* Decodes the next query parameter into `name` and `value`. Initialize `rest` with r->query. Returns false at the end
 * or on an error; *ret_err is then 0, P2P_ERR_INVALID (bad encoding) or P2P_ERR_TOO_LARGE. */
bool request_next(struct bytes *rest, struct buf *name, struct buf *value, int *ret_err);

/* Copies the value of a query parameter. Returns 0, P2P_ERR_NOT_FOUND, P2P_ERR_INVALID or P2P_ERR_TOO_LARGE. */
int request_value(const struct request *r, const char *name, char *to, size_t size);
bool request_has(const struct request *r, const char *name);

/* Returns whether a comma-separated list, which may span several header fields, contains `element`. */
bool request_lists(const struct request *r, const char *field, const char *element);

/* Returns the value of a header field that occurs exactly once, and BYTES_NONE otherwise. */
struct bytes request_field(const struct request *r, const char *name);

/* --- For servers that parse only the head with http1_request_head(), or have their own body limit --- */

/* Returns the status and message for an error of http1_request_head() other than P2P_ERR_AGAIN. */
struct refusal request_refusal_from_error(int err);

/* Returns the value of a header field, or nothing if the field is absent or repeated. */
struct bytes request_head_field(const struct http1_head *head, const char *name);

/* Returns the Content-Length, or 0 without that field. Returns SIZE_MAX if it is malformed, repeated or above `max`. */
size_t request_content_length(const struct http1_head *head, size_t max);

/* Returns true if the Origin header `origin` names the server that was addressed as `host`. */
bool request_is_same_origin(struct bytes origin, struct bytes host, bool is_tls);

#endif
