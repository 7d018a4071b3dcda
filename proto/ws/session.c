/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/ws/session.h"

#include "proto/base/err.h"

#define CODE_LARGE  1009
#define CODE_POLICY 1008
#define KEPT_BYTES  1024 /* buffer capacity that an idle session keeps */

void ws_session_init(struct ws_session *t, mono_t now)
{
	*t = (struct ws_session){
		.reader = {.wants_mask = true, .takes_text = true, .frame_max = WS_SESSION_FRAME_BYTES_MAX},
		.heard = now, .pinged = now};
}

void ws_session_deinit(struct ws_session *t)
{
	buf_deinit(&t->frame);
}

void ws_session_close(struct ws_session *t, uint16_t code, const char *why)
{
	if (t->is_over)
		return;
	t->is_over = true;
	t->code = code;
	t->why = why;
}

int ws_session_recv(struct ws_session *t, struct bytes *in, mono_t now, struct ws_session_frame *ret)
{
	bool whole = false;
	int err;

	if (t->is_over)
		return P2P_ERR_CLOSED;
	if (in->len)
		t->heard = now;
	if (!t->reader.is_in_frame)
		buf_reset(&t->frame);
	err = ws_read_frame(&t->reader, in, &t->frame, &whole);
	if (t->reader.has_pong) {
		t->reader.has_pong = false;
		t->wants_pong = false;
		t->missed = 0;
	}
	if (err) {
		ws_session_close(t, t->reader.code, t->reader.why);
		return err;
	}
	if (!whole) {
		buf_trim(&t->frame, KEPT_BYTES);
		return 0;
	}
	*ret = (struct ws_session_frame){t->reader.header[0], buf_bytes(&t->frame)};
	t->message_bytes =
		(ret->first & 0x0f) == WS_CONTINUATION ? t->message_bytes + ret->content.len : ret->content.len;
	if (t->message_bytes > WS_SESSION_MESSAGE_BYTES_MAX) {
		ws_session_close(t, CODE_LARGE, "ws_large");
		return P2P_ERR_TOO_LARGE;
	}
	return 1;
}

void ws_session_put_frame(struct buf *out, uint8_t first, struct bytes content)
{
	uint8_t header[WS_HEADER_BYTES_MAX];
	size_t len = ws_header(header, WS_BINARY, content.len, NULL);

	header[0] = first;
	(void)buf_put(out, bytes_of(header, len)); /* `out` has no size limit */
	(void)buf_put(out, content);
}

void ws_session_send(struct ws_session *t, struct buf *out)
{
	if (t->is_over) {
		const uint8_t code[2] = {(uint8_t)(t->code >> 8), (uint8_t)t->code};

		if (!t->is_close_sent)
			ws_session_put_frame(out, 0x80 | WS_CLOSE, bytes_of(code, sizeof(code)));
		t->is_close_sent = true;
		return;
	}
	if (t->reader.has_ping)
		ws_session_put_frame(out, 0x80 | WS_PONG, bytes_of(t->reader.ping, t->reader.ping_len));
	if (t->wants_ping)
		ws_session_put_frame(out, 0x80 | WS_PING, BYTES_NONE);
	t->reader.has_ping = false;
	t->wants_ping = false;
}

static bool is_in_frame(const struct ws_session *t)
{
	return t->reader.is_in_frame || t->reader.header_len > 0;
}

mono_t ws_session_deadline(const struct ws_session *t)
{
	mono_t when = mono_add_ms(t->pinged, t->wants_pong ? WS_SESSION_PONG_MS : WS_SESSION_PING_MS);

	if (t->is_over)
		return MONO_NEVER;
	return is_in_frame(t) ? mono_min(when, mono_add_ms(t->heard, WS_SESSION_STALL_MS)) : when;
}

int ws_session_tick(struct ws_session *t, mono_t now)
{
	if (t->is_over)
		return P2P_ERR_CLOSED;
	if (is_in_frame(t) && mono_reached(mono_add_ms(t->heard, WS_SESSION_STALL_MS), now)) {
		ws_session_close(t, CODE_POLICY, "ws_trickle");
		return P2P_ERR_TIMEOUT;
	}
	if (t->wants_pong && mono_reached(mono_add_ms(t->pinged, WS_SESSION_PONG_MS), now)) {
		t->wants_pong = false;
		if (++t->missed == WS_SESSION_PINGS_MISSED) {
			ws_session_close(t, CODE_POLICY, "ws_silent");
			return P2P_ERR_TIMEOUT;
		}
	}
	if (!t->wants_pong && mono_reached(mono_add_ms(t->pinged, WS_SESSION_PING_MS), now)) {
		t->pinged = now;
		t->wants_ping = true;
		t->wants_pong = true;
	}
	return 0;
}
