/* SPDX-License-Identifier: Apache-2.0 */
/* mode.h: in which form somebody wants to read events (http.md H-02). */
#ifndef P2POS_HTTP_MODE_H
#define P2POS_HTTP_MODE_H

#include "proto/http/request.h"

enum http_mode {
	HTTP_BINARY,    /* each event as JSON behind its length, for ever */
	HTTP_LINES,     /* the same, each in a line: what "stream" means */
	HTTP_SSE,       /* as a browser's EventSource reads them */
	HTTP_LONG_POLL, /* one answer with those that there are, or the next one */
	HTTP_WEBSOCKET,
};

#define HTTP_MODES_SENTENCE "The mode must be binary, sse, long-poll or websocket."

/* What the answer calls it: "binary" of the first two. */
const char *http_mode_name(enum http_mode mode);

/* By the query (mode, transport), else X-Connect-Mode or its alias X-CommuCat-Connect-Mode, else an upgrade to
 * WebSocket, else what it accepts. P2P_ERR_INVALID for a word that means none. */
int http_mode_of(const struct request *r, enum http_mode *ret);

#endif
