/* SPDX-License-Identifier: Apache-2.0 */
/* ws.h: a byte stream over a WebSocket, from the HTTP upgrade to the close frame (websocket.md section 2).
 *
 *   upgrading ──► open ──► ended
 *       └─────────────────────▲
 *
 * Pass input from the transport to ws_recv(), which returns the payload. Write outgoing payload between
 * ws_begin_message() and ws_end_message(). ws_send() appends the protocol's own output: the upgrade, pongs and the
 * close frame. A failure is final, but ws_send() may still have a refusal or close frame to send. `why` is one of:
 *
 *   ws_upgrade   the request or response violates RFC 6455, or the response does not match our request
 *   ws_refused   an HTTP server responded, but did not switch to WebSocket
 *   ws_…         the reason codes of frame.h */
#ifndef P2POS_WS_WS_H
#define P2POS_WS_WS_H

#include "proto/base/rng.h"
#include "proto/ws/frame.h"
#include "proto/ws/upgrade.h"

/* Lets a listener recognize an HTTP client by its first byte. HTTP methods are upper case, and neither
 * multistream-select nor TLS starts with such a byte. */
static inline bool ws_is_likely(uint8_t first)
{
	return first >= 'A' && first <= 'Z';
}

enum ws_state { WS_UPGRADING, WS_OPEN, WS_ENDED };

struct ws {
	enum ws_state state;
	bool dials;
	struct rng *rng; /* borrowed; must outlive this struct */
	uint8_t key[WS_KEY_BYTES];
	struct buf head; /* the peer's HTTP head so far */
	struct buf wire; /* pending handshake and control frames */
	struct ws_reader reader;
	const char *why; /* the reason code; NULL until an error or the peer's close */
};

/* `host` is as for ws_put_request(). A listener does not use it. */
void ws_init(struct ws *w, bool dials, struct bytes host, struct rng *rng);
void ws_deinit(struct ws *w);

/* Consumes all of `in` and appends the payload to `out`, which must have room for it. An error ends the connection;
 * P2P_ERR_CLOSED is a normal close by the peer. `out` keeps the payload that preceded the error. */
int ws_recv(struct ws *w, struct bytes in, struct buf *out);

/* Appends any pending handshake or control frames. */
void ws_send(struct ws *w, struct buf *out);
bool ws_wants_send(const struct ws *w);

/* The bytes appended to `out` between these two calls are sent as one message. If there are none, no frame is sent. The
 * state must be WS_OPEN. ws_begin_message() returns the offset to pass as `begin`, or SIZE_MAX if `out` is full. */
size_t ws_begin_message(struct ws *w, struct buf *out);
void ws_end_message(struct ws *w, struct buf *out, size_t begin);

/* Queues a close frame and ends the connection. Does nothing unless the state is WS_OPEN. */
void ws_shutdown(struct ws *w);

#endif
