/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/ws/frame.h"

#include <assert.h>

#include "proto/base/err.h"

#define FIN         0x80
#define RESERVED    0x70
#define KIND        0x0f
#define MASKED      0x80
#define LEN_U16     126 /* a 16-bit length follows */
#define LEN_U64     127 /* a 64-bit length follows */

#define CODE_NORMAL   1000
#define CODE_PROTOCOL 1002
#define CODE_TEXT     1003
#define CODE_LARGE    1009

static int fail(struct ws_reader *r, int err, uint16_t code, const char *why)
{
	r->code = code;
	r->why = why;
	return err;
}

static int fail_frame(struct ws_reader *r)
{
	return fail(r, P2P_ERR_PROTOCOL, CODE_PROTOCOL, "ws_frame");
}

static enum ws_kind kind_of(const struct ws_reader *r)
{
	return (enum ws_kind)(r->header[0] & KIND);
}

static bool is_control(const struct ws_reader *r)
{
	return r->header[0] & 0x08;
}

/* Returns the expected header size. It is 2 until the second byte, which determines the rest, has been read. */
static size_t header_bytes(const struct ws_reader *r)
{
	uint8_t len = r->header[1] & 0x7f;

	if (r->header_len < 2)
		return 2;
	return 2u + (len == LEN_U16 ? 2 : len == LEN_U64 ? 8 : 0) + (r->header[1] & MASKED ? WS_MASK_BYTES : 0);
}

/* Validates the first two bytes, without waiting for the rest of the header. */
static int check_kind(struct ws_reader *r)
{
	uint8_t len = r->header[1] & 0x7f;

	if (r->header[0] & RESERVED || !(r->header[1] & MASKED) == r->wants_mask)
		return fail_frame(r);
	switch (kind_of(r)) {
	case WS_CLOSE:
	case WS_PING:
	case WS_PONG: return r->header[0] & FIN && len <= WS_CONTROL_BYTES_MAX ? 0 : fail_frame(r);
	case WS_CONTINUATION: return r->is_in_message ? 0 : fail_frame(r);
	case WS_BINARY: return r->is_in_message ? fail_frame(r) : 0;
	case WS_TEXT:
		if (!r->takes_text)
			return fail(r, P2P_ERR_UNSUPPORTED, CODE_TEXT, "ws_text");
		return r->is_in_message ? fail_frame(r) : 0;
	}
	return fail_frame(r); /* the peer sent an unknown opcode */
}

static int check_len(struct ws_reader *r)
{
	uint8_t len = r->header[1] & 0x7f;
	size_t bytes = len == LEN_U16 ? 2 : len == LEN_U64 ? 8 : 0;

	r->len = bytes ? 0 : len;
	for (size_t i = 0; i < bytes; i++)
		r->len = r->len << 8 | r->header[2 + i];
	if ((bytes == 2 && r->len < LEN_U16) || (bytes == 8 && (r->len <= UINT16_MAX || r->len >> 63)))
		return fail_frame(r);
	if (r->len > (r->frame_max ? r->frame_max : WS_FRAME_BYTES_MAX))
		return fail(r, P2P_ERR_TOO_LARGE, CODE_LARGE, "ws_large");
	return 0;
}

/* Starts a frame whose header is complete. */
static int begin_frame(struct ws_reader *r)
{
	int err = check_len(r);

	if (err)
		return err;
	r->at = 0;
	r->is_in_frame = true;
	if (r->wants_mask)
		memcpy(r->mask, r->header + r->header_len - WS_MASK_BYTES, WS_MASK_BYTES);
	if (!is_control(r)) {
		r->fragments = kind_of(r) == WS_CONTINUATION ? r->fragments + 1 : 1;
		r->is_in_message = !(r->header[0] & FIN);
	}
	if (r->fragments > WS_FRAGMENTS_MAX)
		return fail(r, P2P_ERR_PROTOCOL, CODE_PROTOCOL, "ws_fragments");
	if ((is_control(r) || r->len == 0) && r->empty_frames++ == WS_EMPTY_FRAMES_MAX)
		return fail(r, P2P_ERR_PROTOCOL, CODE_PROTOCOL, "ws_empty");
	return 0;
}

static int read_header(struct ws_reader *r, struct bytes *in)
{
	while (in->len > 0 && r->header_len < header_bytes(r)) {
		int err;

		r->header[r->header_len++] = in->at[0];
		*in = bytes_from(*in, 1);
		err = r->header_len == 2 ? check_kind(r) : 0;
		if (err)
			return err;
	}
	return r->header_len == header_bytes(r) ? begin_frame(r) : 0;
}

static void read_payload(struct ws_reader *r, struct bytes *in, struct buf *out)
{
	struct bytes piece = bytes_head(*in, (size_t)(r->len - r->at));
	uint8_t *to;

	if (is_control(r)) {
		to = r->control + r->at;
	} else {
		to = buf_grow(out, piece.len);
		r->empty_frames = 0;
	}
	assert(to); /* the caller guarantees room for all input */
	if (r->wants_mask)
		ws_mask(to, piece, r->mask, r->at);
	else
		memcpy(to, piece.at, piece.len);
	r->at += piece.len;
	*in = bytes_from(*in, piece.len);
}

static int end_frame(struct ws_reader *r)
{
	r->is_in_frame = false;
	r->header_len = 0;
	if (kind_of(r) == WS_CLOSE)
		return fail(r, r->len == 1 ? P2P_ERR_PROTOCOL : P2P_ERR_CLOSED,
			r->len == 1 ? CODE_PROTOCOL : CODE_NORMAL, r->len == 1 ? "ws_frame" : "ws_closed");
	if (kind_of(r) == WS_PING) {
		r->has_ping = true;
		r->ping_len = (uint8_t)r->len;
		memcpy(r->ping, r->control, r->ping_len);
	}
	if (kind_of(r) == WS_PONG)
		r->has_pong = true;
	return 0;
}

int ws_read_frame(struct ws_reader *r, struct bytes *in, struct buf *out, bool *ret_whole)
{
	int err = 0;

	*ret_whole = false;
	if (r->why)
		return P2P_ERR_CLOSED;
	while (!err && !*ret_whole && in->len > 0) {
		if (r->is_in_frame)
			read_payload(r, in, out);
		else
			err = read_header(r, in);
		if (!err && r->is_in_frame && r->at == r->len) {
			err = end_frame(r);
			*ret_whole = !err && !is_control(r);
		}
	}
	return err;
}

int ws_read(struct ws_reader *r, struct bytes in, struct buf *out)
{
	bool whole;
	int err;

	do
		err = ws_read_frame(r, &in, out, &whole);
	while (!err && in.len > 0);
	return err;
}

size_t ws_header(uint8_t to[WS_HEADER_BYTES_MAX], enum ws_kind kind, uint64_t len, const uint8_t *mask)
{
	size_t bytes = len < LEN_U16 ? 0 : len <= UINT16_MAX ? 2 : 8, n = 2;

	to[0] = (uint8_t)(FIN | kind);
	to[1] = (uint8_t)((mask ? MASKED : 0) | (bytes == 0 ? len : bytes == 2 ? LEN_U16 : LEN_U64));
	while (bytes-- > 0)
		to[n++] = (uint8_t)(len >> 8 * bytes);
	if (mask)
		memcpy(to + n, mask, WS_MASK_BYTES);
	return n + (mask ? WS_MASK_BYTES : 0);
}

/* Processing eight bytes at a time is sixteen times as fast as a byte loop (performance.md D11). */
void ws_mask(uint8_t *to, struct bytes in, const uint8_t mask[WS_MASK_BYTES], uint64_t offset)
{
	uint8_t rotated[8];
	uint64_t word, eight;
	size_t i = 0;

	for (size_t k = 0; k < sizeof(rotated); k++)
		rotated[k] = mask[(offset + k) % WS_MASK_BYTES];
	memcpy(&eight, rotated, sizeof(eight));
	for (; i + sizeof(word) <= in.len; i += sizeof(word)) {
		memcpy(&word, in.at + i, sizeof(word));
		word ^= eight;
		memcpy(to + i, &word, sizeof(word));
	}
	for (; i < in.len; i++)
		to[i] = in.at[i] ^ rotated[i % sizeof(rotated)];
}
