/* SPDX-License-Identifier: Apache-2.0 */
/* mode.h: selects the format in which an HTTP client receives events (http.md H-02). */
#ifndef P2POS_HTTP_MODE_H
#define P2POS_HTTP_MODE_H

#include "proto/http/request.h"

enum http_mode {
	HTTP_BINARY,    /* an endless stream of length-prefixed JSON events */
	HTTP_LINES,     /* one JSON event per line; selected by "stream" */
	HTTP_SSE,       /* server-sent events, for a browser's EventSource */
	HTTP_LONG_POLL, /* one response with the pending events, or with the next one */
	HTTP_WEBSOCKET,
};

#define HTTP_MODES_SENTENCE "The mode must be binary, sse, long-poll or websocket."

/* Returns the name used in responses. HTTP_BINARY and HTTP_LINES are both "binary". */
const char *http_mode_name(enum http_mode mode);

/* Selects the mode from the first of these that is present: the query parameter `mode` or `transport`, X-Connect-Mode
 * or its alias X-CommuCat-Connect-Mode, a WebSocket upgrade, and the Accept header. Returns P2P_ERR_INVALID for an
 * unknown mode. */
int http_mode_of(const struct request *r, enum http_mode *ret);

#endif
