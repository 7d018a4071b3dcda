/* SPDX-License-Identifier: Apache-2.0 */
/* session.h: the server side of a WebSocket session of the HTTP API, after the upgrade (http.md H-07). It delivers
 * complete text or binary frames and checks that the client is alive.
 *
 * The session ends with a close frame if a frame or message is too long (1009), if the client violates RFC 6455 (1002),
 * if a partial frame makes no progress for WS_SESSION_STALL_MS, or if WS_SESSION_PINGS_MISSED consecutive pings are not
 * answered. */
#ifndef P2POS_WS_SESSION_H
#define P2POS_WS_SESSION_H

#include "proto/base/clock.h"
#include "proto/ws/frame.h"

#define WS_SESSION_FRAME_BYTES_MAX   (64 * 1024)
#define WS_SESSION_MESSAGE_BYTES_MAX (1024 * 1024) /* all frames of one message */
#define WS_SESSION_PING_MS           30000 /* ping interval */
#define WS_SESSION_PONG_MS           10000 /* timeout for the pong */
#define WS_SESSION_PINGS_MISSED      3
#define WS_SESSION_STALL_MS          10000

struct ws_session {
	struct ws_reader reader;
	struct buf frame;     /* payload of the current frame */
	size_t message_bytes; /* size of the current message so far */
	mono_t heard;         /* when input last arrived */
	mono_t pinged;
	bool wants_ping, wants_pong; /* a ping is to be sent; a pong is awaited */
	unsigned missed;
	bool is_over, is_close_sent;
	uint16_t code;        /* status for our close frame */
	const char *why;      /* static reason code; NULL while the session is open */
};

/* One data frame. `first` is the first header byte, with the FIN bit and the opcode (RFC 6455 section 5.2). */
struct ws_session_frame {
	uint8_t first;
	struct bytes content; /* borrowed until the next call */
};

void ws_session_init(struct ws_session *t, mono_t now);
void ws_session_deinit(struct ws_session *t);

/* Consumes `in` up to the end of a data frame. Returns 1 with the frame, 0 if more input is needed, or an error if the
 * session has ended. P2P_ERR_CLOSED is a normal close by the client. */
int ws_session_recv(struct ws_session *t, struct bytes *in, mono_t now, struct ws_session_frame *ret);

/* Appends any pending control frames: ping, pong or close. */
void ws_session_send(struct ws_session *t, struct buf *out);

/* Ends the session from our side. `why` is a static reason code. */
void ws_session_close(struct ws_session *t, uint16_t code, const char *why);

mono_t ws_session_deadline(const struct ws_session *t);
/* Runs the timers. Returns P2P_ERR_TIMEOUT if one of them ends the session. */
int ws_session_tick(struct ws_session *t, mono_t now);

/* Appends a server frame. `first` is as in struct ws_session_frame. */
void ws_session_put_frame(struct buf *out, uint8_t first, struct bytes content);
#define WS_FINAL_TEXT (0x80 | WS_TEXT)

#endif
