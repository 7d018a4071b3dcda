/* SPDX-License-Identifier: Apache-2.0 */
/* frame.h: the frames of a WebSocket (RFC 6455 section 5) as a stream of bytes: where a message begins
 * and ends means nothing to libp2p (rule R-33).
 *
 * Frames are read as they come, cut anywhere; what they carry is given away at once, and nothing of it
 * is kept. A failure is final: `why` says which it is, `code` is what a close frame tells the peer.
 *
 *   ws_frame     a frame that RFC 6455 does not allow: reserved bits, an unknown kind, a length in more
 *                bytes than it needs, a mask where none belongs, or none where one does
 *   ws_text      text, which nobody sends to libp2p
 *   ws_large     a frame of more than `frame_max`, else WS_FRAME_BYTES_MAX
 *   ws_fragments a message of more than WS_FRAGMENTS_MAX frames
 *   ws_empty     more than WS_EMPTY_FRAMES_MAX frames in a row that carried nothing
 *   ws_closed    the peer has said that it ends; its plain end, with P2P_ERR_CLOSED */
#ifndef P2POS_WS_FRAME_H
#define P2POS_WS_FRAME_H

#include "proto/base/buf.h"

#define WS_FRAME_BYTES_MAX   (1024 * 1024) /* carried by one; a longer one is refused */
#define WS_CONTROL_BYTES_MAX 125
#define WS_FRAGMENTS_MAX     1024 /* frames of one message */
#define WS_EMPTY_FRAMES_MAX        1024 /* frames without content in a row, pings among them */
#define WS_HEADER_BYTES_MAX  14
#define WS_MASK_BYTES        4

enum ws_kind {
	WS_CONTINUATION = 0, /* goes on with the message before */
	WS_TEXT = 1,
	WS_BINARY = 2,
	WS_CLOSE = 8,
	WS_PING = 9,
	WS_PONG = 10,
};

struct ws_reader {
	bool wants_mask;    /* a server does, a client must not get one */
	bool takes_text;    /* text is as good as bytes */
	uint32_t frame_max; /* 0: WS_FRAME_BYTES_MAX */
	bool is_in_message; /* a WS_CONTINUATION may follow */
	bool is_in_frame;   /* the header is read */
	bool has_ping;      /* `ping` waits for its answer; a newer one takes its place */
	bool has_pong;      /* one has come; whoever minds takes it back */
	uint8_t header[WS_HEADER_BYTES_MAX], header_len;
	uint8_t mask[WS_MASK_BYTES];
	uint64_t at, len; /* of the frame's content */
	uint16_t fragments, barren;
	uint8_t control[WS_CONTROL_BYTES_MAX];
	uint8_t ping[WS_CONTROL_BYTES_MAX], ping_len;
	uint16_t code;   /* for our close frame: 1000 after the peer's, else what was wrong */
	const char *why; /* of the failure; NULL before */
};

/* Takes all of `in` and appends what data frames carried to `out`, which has room for as many bytes as
 * come in. P2P_ERR_CLOSED, P2P_ERR_PROTOCOL, P2P_ERR_TOO_LARGE, P2P_ERR_UNSUPPORTED (text): what came
 * before is in `out`, and nothing is read any more. */
int ws_read(struct ws_reader *r, struct bytes in, struct buf *out);

/* The same up to the end of a data frame: then *ret_whole is true, header[0] says what it was, and `in` is what stands
 * behind it. */
int ws_read_frame(struct ws_reader *r, struct bytes *in, struct buf *out, bool *ret_whole);

/* Writes the header of one whole message; returns its length. `mask` is NULL for a server. */
size_t ws_header(uint8_t to[WS_HEADER_BYTES_MAX], enum ws_kind kind, uint64_t len, const uint8_t *mask);

/* Masks or unmasks bytes that stand at `offset` in their frame: to another memory, in place, or to a place
 * before. */
void ws_mask(uint8_t *to, struct bytes in, const uint8_t mask[WS_MASK_BYTES], uint64_t offset);

#endif
