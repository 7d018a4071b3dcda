/* SPDX-License-Identifier: Apache-2.0 */
/* upgrade.h: the HTTP/1.1 request and response that open a WebSocket (RFC 6455 section 4).
 *
 * Any path and origin are accepted, because peers authenticate in the inner handshake. Extensions and subprotocols are
 * not negotiated. */
#ifndef P2POS_WS_UPGRADE_H
#define P2POS_WS_UPGRADE_H

#include "proto/base/buf.h"

#define WS_KEY_BYTES    24 /* base64 of 16 random bytes */
#define WS_ACCEPT_BYTES 28 /* base64 of a SHA-1 */

/* Computes Sec-WebSocket-Accept, which ties the response to the request's key. */
int ws_accept(const uint8_t key[WS_KEY_BYTES], uint8_t ret[WS_ACCEPT_BYTES]);

/* Appends the upgrade request. `host` is the value of the Host header, such as "example.org:4100" or "[::1]:4100". */
void ws_put_request(struct buf *out, struct bytes host, const uint8_t key[WS_KEY_BYTES]);

/* Parses the request at the start of `in` and appends the response. Returns 0 if the upgrade is accepted; frames then
 * start at offset `ret_len`. Returns P2P_ERR_AGAIN if the request is incomplete. With any other error, a refusal of
 * less than 200 bytes is appended. */
int ws_handle_request(struct bytes in, struct buf *out, size_t *ret_len);

/* Validates the response to a request with `key`. Returns P2P_ERR_AGAIN if it is incomplete, P2P_ERR_REFUSED if its
 * status is not 101, and P2P_ERR_PROTOCOL or P2P_ERR_TOO_LARGE if it is invalid. */
int ws_check_response(struct bytes in, const uint8_t key[WS_KEY_BYTES], size_t *ret_len);

#endif
