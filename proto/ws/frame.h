/* SPDX-License-Identifier: Apache-2.0 */
/* frame.h: reads and writes WebSocket frames (RFC 6455 section 5). The payload is treated as a byte stream, because
 * message boundaries mean nothing to libp2p (rule R-33).
 *
 * Input may be split anywhere. Payload is passed on immediately and is not buffered. A failure is final: `code` is the
 * status for the close frame, and `why` is one of:
 *
 *   ws_frame     RFC 6455 forbids the frame: reserved bits, an unknown opcode, a non-minimal length,
 *                or an unexpected or missing mask
 *   ws_text      a text frame, which libp2p does not use
 *   ws_large     a frame larger than `frame_max`, or than WS_FRAME_BYTES_MAX by default
 *   ws_fragments a message of more than WS_FRAGMENTS_MAX frames
 *   ws_empty     more than WS_EMPTY_FRAMES_MAX consecutive frames without data
 *   ws_closed    the peer closed the connection normally (P2P_ERR_CLOSED) */
#ifndef P2POS_WS_FRAME_H
#define P2POS_WS_FRAME_H

#include "proto/base/buf.h"

#define WS_FRAME_BYTES_MAX   (1024 * 1024) /* payload of one frame; a longer one is refused */
#define WS_CONTROL_BYTES_MAX 125
#define WS_FRAGMENTS_MAX     1024 /* frames per message */
#define WS_EMPTY_FRAMES_MAX  1024 /* consecutive frames without data, including pings */
#define WS_HEADER_BYTES_MAX  14
#define WS_MASK_BYTES        4

enum ws_kind {
	WS_CONTINUATION = 0, /* continues the previous message */
	WS_TEXT = 1,
	WS_BINARY = 2,
	WS_CLOSE = 8,
	WS_PING = 9,
	WS_PONG = 10,
};

struct ws_reader {
	bool wants_mask;    /* a server requires masks; a client rejects them */
	bool takes_text;    /* text frames are accepted like binary frames */
	uint32_t frame_max; /* 0 means WS_FRAME_BYTES_MAX */
	bool is_in_message; /* a WS_CONTINUATION may follow */
	bool is_in_frame;   /* the header is complete */
	bool has_ping;      /* `ping` needs a pong; a newer ping replaces it */
	bool has_pong;      /* a pong has arrived; the caller clears the flag */
	uint8_t header[WS_HEADER_BYTES_MAX], header_len;
	uint8_t mask[WS_MASK_BYTES];
	uint64_t at, len; /* position in the payload, and its length */
	uint16_t fragments, empty_frames;
	uint8_t control[WS_CONTROL_BYTES_MAX];
	uint8_t ping[WS_CONTROL_BYTES_MAX], ping_len;
	uint16_t code;   /* for our close frame: 1000 after a normal close, otherwise the error */
	const char *why; /* the reason code; NULL until a failure */
};

/* Consumes all of `in` and appends the payload of data frames to `out`, which must have room for `in.len` bytes.
 * Errors: P2P_ERR_CLOSED, P2P_ERR_PROTOCOL, P2P_ERR_TOO_LARGE, P2P_ERR_UNSUPPORTED (a text frame). After an error,
 * `out` keeps the earlier payload and no further input is read. */
int ws_read(struct ws_reader *r, struct bytes in, struct buf *out);

/* Like ws_read(), but stops at the end of a data frame. Then *ret_whole is true, header[0] has the frame's FIN bit and
 * opcode, and `in` is the remaining input. */
int ws_read_frame(struct ws_reader *r, struct bytes *in, struct buf *out, bool *ret_whole);

/* Writes the header of an unfragmented message and returns its length. `mask` is NULL for a server. */
size_t ws_header(uint8_t to[WS_HEADER_BYTES_MAX], enum ws_kind kind, uint64_t len, const uint8_t *mask);

/* Masks or unmasks bytes that start at `offset` within their frame. `to` may be separate memory, equal to `in.at`, or
 * overlap it at a lower address. */
void ws_mask(uint8_t *to, struct bytes in, const uint8_t mask[WS_MASK_BYTES], uint64_t offset);

#endif
