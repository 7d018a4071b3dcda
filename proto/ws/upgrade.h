/* SPDX-License-Identifier: Apache-2.0 */
/* upgrade.h: the HTTP/1.1 question and answer with which a WebSocket begins (RFC 6455 section 4).
 *
 * Any path and any origin will do: who is there is proven inside. Nothing else is agreed, neither
 * extensions nor a protocol. */
#ifndef P2POS_WS_UPGRADE_H
#define P2POS_WS_UPGRADE_H

#include "proto/base/buf.h"

#define WS_KEY_BYTES    24 /* base64 of 16 random bytes */
#define WS_ACCEPT_BYTES 28 /* base64 of a SHA-1 */

/* What proves that the answer is to this question. */
int ws_accept(const uint8_t key[WS_KEY_BYTES], uint8_t ret[WS_ACCEPT_BYTES]);

/* Appends the question for a host as an HTTP client names it: "example.org:4100", "[::1]:4100". */
void ws_put_request(struct buf *out, struct bytes host, const uint8_t key[WS_KEY_BYTES]);

/* Reads a question at the beginning of `in` and appends the answer: 0 for a welcome; P2P_ERR_AGAIN when
 * it is not whole yet; another error with an answer below 200 bytes that refuses. `ret_len` is the length
 * of the head: frames begin behind it. */
int ws_handle_request(struct bytes in, struct buf *out, size_t *ret_len);

/* Reads the answer to a question with `key`. P2P_ERR_AGAIN; P2P_ERR_REFUSED for an answer of another kind;
 * P2P_ERR_PROTOCOL, P2P_ERR_TOO_LARGE. */
int ws_check_response(struct bytes in, const uint8_t key[WS_KEY_BYTES], size_t *ret_len);

#endif
