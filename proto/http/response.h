/* SPDX-License-Identifier: Apache-2.0 */
/* response.h: writes the head of an HTTP response, for the HTTP API, the metrics listener and the web UI server.
 *
 * All three serve one request per connection. The parser of responses is in reply.h. `out` must have no size limit. */
#ifndef P2POS_HTTP_RESPONSE_H
#define P2POS_HTTP_RESPONSE_H

#include "proto/base/buf.h"

#define RESPONSE_TYPE_TEXT "text/plain; charset=utf-8"

/* Returns the reason phrase of RFC 9110, or "Error" for a status that p2pos does not use. */
const char *response_reason(unsigned status);

/* Appends the status line and Content-Type. The caller adds the other fields and the empty line. */
void response_put_status(struct buf *out, unsigned status, const char *reason, const char *type);

/* Appends a complete head for a body of `length` bytes. `fields` are additional fields, each ending in CR LF. */
void response_put_head(struct buf *out, unsigned status, const char *reason, const char *type, size_t length,
	const char *fields);

#endif
