/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/http/reply.h"

#include <strings.h>

#include "proto/base/err.h"
#include "proto/base/number.h"

#define SIZE_DIGITS_MAX 8 /* hex digits of a chunk size; enough for any accepted chunk */

void reply_init(struct reply *r, bool is_head_asked, size_t body_max)
{
	*r = (struct reply){.has_no_body = is_head_asked, .text = BUF_WITH_MAX(HTTP1_HEAD_BYTES_MAX),
		.line = BUF_WITH_MAX(REPLY_LINE_BYTES_MAX), .body = BUF_WITH_MAX(body_max)};
}

void reply_deinit(struct reply *r)
{
	buf_deinit(&r->text);
	buf_deinit(&r->line);
	buf_deinit(&r->body);
}

/* Parses a Content-Length, which must consist of digits and not exceed `max`. */
static int read_length(struct bytes text, size_t max, size_t *ret)
{
	size_t n = 0;

	for (size_t i = 0; i < text.len; i++) {
		if (text.at[i] < '0' || text.at[i] > '9')
			return P2P_ERR_PROTOCOL;
		n = n * 10 + text.at[i] - '0';
		if (n > max)
			return P2P_ERR_TOO_LARGE;
	}
	*ret = n;
	return text.len ? 0 : P2P_ERR_PROTOCOL;
}

/* Determines from the complete head how the body is delimited. */
static int begin_body(struct reply *r)
{
	const struct http1_field *length = http1_field(&r->head, "content-length", 0);
	const struct http1_field *coding = http1_field(&r->head, "transfer-encoding", 0);
	int err;

	if (r->has_no_body || r->head.status == 204 || r->head.status == 304) {
		r->state = REPLY_WHOLE;
		return 0;
	}
	if (coding) {
		if (length || http1_field(&r->head, "transfer-encoding", 1) || r->head.minor == 0)
			return P2P_ERR_PROTOCOL;
		if (coding->value.len != 7 || strncasecmp((const char *)coding->value.at, "chunked", 7) != 0)
			return P2P_ERR_UNSUPPORTED;
		r->state = REPLY_SIZE;
		return 0;
	}
	if (!length) {
		r->state = REPLY_TO_END;
		return 0;
	}
	if (http1_field(&r->head, "content-length", 1))
		return P2P_ERR_PROTOCOL;
	err = read_length(length->value, r->body.max, &r->left);
	r->state = r->left ? REPLY_LENGTH : REPLY_WHOLE;
	return err;
}

static int read_head(struct reply *r, struct bytes *in)
{
	size_t before = r->text.len;
	struct bytes piece = bytes_head(*in, HTTP1_HEAD_BYTES_MAX - before);
	int err = buf_put(&r->text, piece);

	if (!err)
		err = http1_response_head(buf_bytes(&r->text), &r->head);
	if (err) {
		*in = bytes_from(*in, piece.len);
		return err == P2P_ERR_AGAIN ? 0 : err;
	}
	*in = bytes_from(*in, r->head.len - before);
	if (r->head.status >= 200)
		return begin_body(r);
	if (r->head.status == 101 || ++r->interims > REPLY_INTERIM_MAX)
		return P2P_ERR_PROTOCOL;
	buf_reset(&r->text);
	return 0;
}

/* Consumes up to `left` bytes of the body, and switches to the state `next` after the last one. */
static int read_body(struct reply *r, struct bytes *in, enum reply_state next)
{
	struct bytes piece = bytes_head(*in, r->left);
	int err = buf_put(&r->body, piece);

	*in = bytes_from(*in, piece.len);
	r->left -= piece.len;
	if (r->left == 0)
		r->state = next;
	return err;
}

/* Parses a hexadecimal chunk size. Anything after a semicolon or white space is ignored. */
static int read_size(struct reply *r, struct bytes line)
{
	size_t n = 0;

	r->left = 0;
	while (n < line.len && number_decode_digit(line.at[n]) >= 0) {
		if (n == SIZE_DIGITS_MAX)
			return P2P_ERR_TOO_LARGE;
		r->left = r->left * 16 + (size_t)number_decode_digit(line.at[n++]);
	}
	if (n == 0 || (n < line.len && !strchr("; \t", line.at[n])))
		return P2P_ERR_PROTOCOL;
	if (r->left > r->body.max - r->body.len)
		return P2P_ERR_TOO_LARGE;
	r->state = r->left ? REPLY_CHUNK : REPLY_TRAILER;
	return 0;
}

/* Consumes one line of the chunked framing: a size, the end of a chunk, or a trailer. */
static int read_line(struct reply *r, struct bytes *in)
{
	const uint8_t *feed = memchr(in->at, '\n', in->len);
	struct bytes piece = bytes_head(*in, feed ? (size_t)(feed - in->at) + 1 : in->len), line;
	int err = buf_put(&r->line, piece);

	*in = bytes_from(*in, piece.len);
	if (err || !feed)
		return err;
	line = buf_bytes(&r->line);
	if (line.len < 2 || memchr(line.at, '\r', line.len) != line.at + line.len - 2)
		return P2P_ERR_PROTOCOL;
	line.len -= 2;
	if (r->state == REPLY_SIZE)
		err = read_size(r, line);
	else if (r->state == REPLY_GAP && line.len)
		err = P2P_ERR_PROTOCOL;
	else if (r->state == REPLY_GAP)
		r->state = REPLY_SIZE;
	else if (line.len == 0)
		r->state = REPLY_WHOLE;
	else if (++r->trailers > HTTP1_FIELDS_MAX)
		err = P2P_ERR_TOO_LARGE;
	buf_reset(&r->line);
	return err;
}

int reply_recv(struct reply *r, struct bytes in)
{
	int err = 0;

	while (!err && in.len > 0 && r->state != REPLY_WHOLE) {
		switch (r->state) {
		case REPLY_HEAD: err = read_head(r, &in); break;
		case REPLY_LENGTH: err = read_body(r, &in, REPLY_WHOLE); break;
		case REPLY_CHUNK: err = read_body(r, &in, REPLY_GAP); break;
		case REPLY_TO_END:
			err = buf_put(&r->body, in);
			in = BYTES_NONE;
			break;
		case REPLY_SIZE:
		case REPLY_GAP:
		case REPLY_TRAILER: err = read_line(r, &in); break;
		case REPLY_WHOLE: break;
		}
	}
	return err;
}

int reply_end(struct reply *r)
{
	if (r->state == REPLY_TO_END)
		r->state = REPLY_WHOLE;
	return r->state == REPLY_WHOLE ? 0 : P2P_ERR_TRUNCATED;
}
