/* SPDX-License-Identifier: Apache-2.0 */
/* ws.h: a WebSocket that carries one byte pipe, from its first HTTP line to its close frame (spec
 * websocket.md section 2).
 *
 *   upgrading ──► open ──► ended
 *       └─────────────────────▲
 *
 * What comes from the transport goes to ws_recv(), which gives out what was carried. What is to be
 * carried is written behind ws_begin_message() and ends with ws_end_message(); our own words (the upgrade, a pong, the
 * close) are appended by ws_send(). A failure is final; ws_send() still has a word for the peer then.
 *
 *   ws_upgrade   not an upgrade that RFC 6455 allows, or not the answer to ours
 *   ws_refused   an HTTP server answers there, and does not change to WebSocket
 *   ws_…         as frame.h has them */
#ifndef P2POS_WS_WS_H
#define P2POS_WS_WS_H

#include "proto/base/rng.h"
#include "proto/ws/frame.h"
#include "proto/ws/upgrade.h"

/* A listener knows an HTTP client by its first byte: a method is in capitals, and neither
 * multistream-select nor TLS begins so. */
static inline bool ws_is_likely(uint8_t first)
{
	return first >= 'A' && first <= 'Z';
}

enum ws_state { WS_UPGRADING, WS_OPEN, WS_ENDED };

struct ws {
	enum ws_state state;
	bool dials;
	struct rng *rng; /* borrowed, outlives it */
	uint8_t key[WS_KEY_BYTES];
	struct buf head; /* what came of the peer's HTTP head */
	struct buf wire; /* our own words, until they leave */
	struct ws_reader reader;
	const char *why; /* of the end; NULL before */
};

/* `host` as ws_put_request() wants it; a listener has none. */
void ws_init(struct ws *w, bool dials, struct bytes host, struct rng *rng);
void ws_deinit(struct ws *w);

/* Takes all of `in`, appends what it carried to `out` (which has room for it). An error has ended it:
 * P2P_ERR_CLOSED for the peer's plain end. What came before it is in `out`. */
int ws_recv(struct ws *w, struct bytes in, struct buf *out);

/* Appends our own words, if there are any. */
void ws_send(struct ws *w, struct buf *out);
bool ws_wants_send(const struct ws *w);

/* What is appended to `out` between these two travels as one message; nothing, as none. Only while it is
 * open. ws_begin_message() returns what ws_end_message() wants to know, SIZE_MAX when `out` has no room. */
size_t ws_begin_message(struct ws *w, struct buf *out);
void ws_end_message(struct ws *w, struct buf *out, size_t begin);

/* We end it: a close frame is our last word. Does nothing unless it is open. */
void ws_shutdown(struct ws *w);

#endif
