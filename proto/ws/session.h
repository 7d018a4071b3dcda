/* SPDX-License-Identifier: Apache-2.0 */
/* session.h: a WebSocket of a client that speaks no libp2p, from behind its upgrade on, at the server (http.md H-07): whole
 * frames of text or bytes, and whether somebody is still there.
 *
 * It ends, and says so to the client, for a frame or a message that is too long (1009), for what RFC 6455 does not allow
 * (1002), for a frame that gets no byte for WS_SESSION_STALL_MS, and when WS_SESSION_PINGS_MISSED pings in a row got no answer. */
#ifndef P2POS_WS_SESSION_H
#define P2POS_WS_SESSION_H

#include "proto/base/clock.h"
#include "proto/ws/frame.h"

#define WS_SESSION_FRAME_BYTES_MAX   (64 * 1024)
#define WS_SESSION_MESSAGE_BYTES_MAX (1024 * 1024) /* all frames of one */
#define WS_SESSION_PING_MS           30000 /* from one ping to the next */
#define WS_SESSION_PONG_MS           10000 /* for its answer */
#define WS_SESSION_PINGS_MISSED      3
#define WS_SESSION_STALL_MS        10000

struct ws_session {
	struct ws_reader reader;
	struct buf frame;     /* what came of the one that is being read */
	size_t message_bytes; /* of the message so far */
	mono_t heard;         /* the newest bytes */
	mono_t pinged;
	bool wants_ping, wants_pong; /* one is to be sent; an answer is awaited */
	unsigned missed;
	bool is_over, has_said_so;
	uint16_t code;        /* of our close frame */
	const char *why;      /* a static word; NULL before the end */
};

/* One data frame; its first byte says what it is, as RFC 6455 5.2 has it. */
struct ws_session_frame {
	uint8_t first;
	struct bytes content; /* borrowed until the next call */
};

void ws_session_init(struct ws_session *t, mono_t now);
void ws_session_deinit(struct ws_session *t);

/* Takes from `in` up to the end of a frame: 1 with it; 0 when all is taken; else it is over: P2P_ERR_CLOSED by the
 * client's plain end. */
int ws_session_recv(struct ws_session *t, struct bytes *in, mono_t now, struct ws_session_frame *ret);

/* Appends our own words, if there are any: pings, pongs, the end. */
void ws_session_send(struct ws_session *t, struct buf *out);

/* We end it. `why` is a static word. */
void ws_session_close(struct ws_session *t, uint16_t code, const char *why);

mono_t ws_session_deadline(const struct ws_session *t);
/* P2P_ERR_TIMEOUT when that ends it. */
int ws_session_tick(struct ws_session *t, mono_t now);

/* A frame of the server's; `first` as above. */
void ws_session_put_frame(struct buf *out, uint8_t first, struct bytes content);
#define WS_FINAL_TEXT (0x80 | WS_TEXT)

#endif
