/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/ws/ws.h"

#include <assert.h>

#include "proto/base/err.h"
#include "proto/base/text.h"
#include "proto/http/http1.h"

#define CODE_NORMAL 1000

void ws_init(struct ws *w, bool dials, struct bytes host, struct rng *rng)
{
	uint8_t nonce[16];
	struct buf key = {.data = w->key, .cap = WS_KEY_BYTES, .max = WS_KEY_BYTES};

	*w = (struct ws){.dials = dials, .rng = rng, .head.max = HTTP1_HEAD_BYTES_MAX};
	w->reader.wants_mask = !dials;
	if (!dials)
		return;
	rng_fill(rng, nonce, sizeof(nonce));
	(void)text_base64(&key, bytes_of(nonce, sizeof(nonce))); /* fits exactly */
	ws_put_request(&w->wire, host, w->key);
}

void ws_deinit(struct ws *w)
{
	buf_deinit(&w->head);
	buf_deinit(&w->wire);
	*w = (struct ws){.state = WS_ENDED};
}

/* Queues a control frame. */
static void queue_control(struct ws *w, enum ws_kind kind, struct bytes what)
{
	uint8_t header[WS_HEADER_BYTES_MAX], mask[WS_MASK_BYTES], *to;

	if (w->dials)
		rng_fill(w->rng, mask, sizeof(mask));
	(void)buf_put(&w->wire, bytes_of(header, ws_header(header, kind, what.len, w->dials ? mask : NULL)));
	to = buf_grow(&w->wire, what.len); /* no size limit; holds at most a pong and a close frame */
	if (w->dials)
		ws_mask(to, what, mask, 0);
	else if (what.len)
		memcpy(to, what.at, what.len);
}

static void queue_close(struct ws *w, uint16_t code)
{
	const uint8_t bytes[2] = {(uint8_t)(code >> 8), (uint8_t)code};

	w->state = WS_ENDED;
	queue_control(w, WS_CLOSE, bytes_of(bytes, sizeof(bytes)));
}

static int fail_upgrade(struct ws *w, int err)
{
	w->state = WS_ENDED;
	w->why = err == P2P_ERR_REFUSED ? "ws_refused" : "ws_upgrade";
	buf_deinit(&w->head);
	return err;
}

/* Collects the HTTP head. Any bytes after the head are left in `in`. */
static int upgrade(struct ws *w, struct bytes *in)
{
	size_t before = w->head.len, len;
	struct bytes piece = bytes_head(*in, w->head.max - before), lines;
	int err = P2P_ERR_AGAIN;

	(void)buf_put(&w->head, piece);
	lines = buf_bytes(&w->head);
	/* Parse only when a new line is complete. Otherwise a peer that sends one byte at a time would make us parse
	 * the head again for every byte. */
	while (lines.len < w->head.max && lines.len > before && lines.at[lines.len - 1] != '\n')
		lines.len--;
	if (lines.len > before)
		err = w->dials ? ws_check_response(lines, w->key, &len) : ws_handle_request(lines, &w->wire, &len);
	if (err == P2P_ERR_AGAIN) {
		*in = BYTES_NONE;
		return 0;
	}
	if (err)
		return fail_upgrade(w, err);
	assert(len > before);
	*in = bytes_from(*in, len - before);
	buf_deinit(&w->head);
	w->state = WS_OPEN;
	return 0;
}

int ws_recv(struct ws *w, struct bytes in, struct buf *out)
{
	int err = 0;

	if (w->state == WS_ENDED)
		return P2P_ERR_CLOSED;
	if (w->state == WS_UPGRADING)
		err = upgrade(w, &in);
	if (err || w->state != WS_OPEN)
		return err;
	err = ws_read(&w->reader, in, out);
	if (err) {
		w->why = w->reader.why;
		queue_close(w, w->reader.code);
	}
	return err;
}

bool ws_wants_send(const struct ws *w)
{
	return w->wire.len > 0 || (w->state == WS_OPEN && w->reader.has_ping);
}

void ws_send(struct ws *w, struct buf *out)
{
	if (w->state == WS_OPEN && w->reader.has_ping) {
		w->reader.has_ping = false;
		queue_control(w, WS_PONG, bytes_of(w->reader.ping, w->reader.ping_len));
	}
	if (w->wire.len && buf_put(out, buf_bytes(&w->wire)) == 0)
		buf_deinit(&w->wire);
}

size_t ws_begin_message(struct ws *w, struct buf *out)
{
	size_t begin = out->len;

	assert(w->state == WS_OPEN);
	return buf_grow(out, WS_HEADER_BYTES_MAX) ? begin : SIZE_MAX;
}

void ws_end_message(struct ws *w, struct buf *out, size_t begin)
{
	size_t from = begin + WS_HEADER_BYTES_MAX, len = out->len - from, header;
	uint8_t mask[WS_MASK_BYTES];

	assert(out->len >= from);
	if (!len) {
		buf_truncate(out, begin);
		return;
	}
	if (w->dials)
		rng_fill(w->rng, mask, sizeof(mask));
	header = ws_header(out->data + begin, WS_BINARY, len, w->dials ? mask : NULL);
	/* The header length is known only now, so the payload moves to close the gap. */
	if (w->dials)
		ws_mask(out->data + begin + header, bytes_of(out->data + from, len), mask, 0);
	else
		memmove(out->data + begin + header, out->data + from, len);
	buf_truncate(out, begin + header + len);
}

void ws_shutdown(struct ws *w)
{
	if (w->state == WS_OPEN)
		queue_close(w, CODE_NORMAL);
}
