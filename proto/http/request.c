/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/http/request.h"

#include "proto/base/err.h"
#include "proto/base/number.h"
#include "proto/base/text.h"

struct refusal request_refusal_from_error(int err)
{
	if (err == P2P_ERR_TOO_LARGE)
		return (struct refusal){431, "The request headers are too large."};
	if (err == P2P_ERR_UNSUPPORTED)
		return (struct refusal){505, "Only HTTP/1.1 is supported."};
	return (struct refusal){400, "This is not a valid HTTP request."};
}

struct bytes request_head_field(const struct http1_head *head, const char *name)
{
	const struct http1_field *f = http1_field(head, name, 0);

	return f && !http1_field(head, name, 1) ? f->value : BYTES_NONE;
}

size_t request_content_length(const struct http1_head *head, size_t max)
{
	struct bytes text = request_head_field(head, "content-length");
	uint64_t n;

	if (!text.len)
		return http1_field(head, "content-length", 0) ? SIZE_MAX : 0;
	return number_parse(text, max, &n) ? (size_t)n : SIZE_MAX;
}

bool request_is_same_origin(struct bytes origin, struct bytes host, bool is_tls)
{
	struct bytes scheme = is_tls ? BYTES_LIT("https://") : BYTES_LIT("http://");

	return bytes_starts(origin, scheme) && bytes_eq(bytes_from(origin, scheme.len), host);
}

static int refuse(struct refusal *to, unsigned status, const char *text)
{
	*to = (struct refusal){status, text};
	return P2P_ERR_REFUSED;
}

struct bytes request_field(const struct request *r, const char *name)
{
	return request_head_field(&r->head, name);
}

bool request_lists(const struct request *r, const char *field, const char *element)
{
	const struct http1_field *f;

	for (size_t n = 0; (f = http1_field(&r->head, field, n)); n++)
		if (http1_lists(f->value, element))
			return true;
	return false;
}

int request_read(struct bytes in, struct request *ret, struct refusal *ret_refusal)
{
	int err = http1_request_head(in, &ret->head);
	const uint8_t *mark;
	size_t length;

	if (err == P2P_ERR_AGAIN)
		return err;
	if (err) {
		*ret_refusal = request_refusal_from_error(err);
		return P2P_ERR_REFUSED;
	}
	if (http1_field(&ret->head, "transfer-encoding", 0))
		return refuse(ret_refusal, 411, "A request with a body needs a Content-Length header.");
	length = request_content_length(&ret->head, REQUEST_BODY_BYTES_MAX);
	if (length > REQUEST_BODY_BYTES_MAX)
		return refuse(ret_refusal, 413, "The request body must not exceed 16 KiB.");
	if (in.len - ret->head.len < length)
		return P2P_ERR_AGAIN;
	mark = memchr(ret->head.target.at, '?', ret->head.target.len);
	ret->path = mark ? bytes_of(ret->head.target.at, (size_t)(mark - ret->head.target.at)) : ret->head.target;
	ret->query = mark ? bytes_from(ret->head.target, ret->path.len + 1) : BYTES_NONE;
	ret->body = bytes_head(bytes_from(in, ret->head.len), length);
	*ret_refusal = (struct refusal){0};
	return 0;
}

static int hex(uint8_t c)
{
	return c >= '0' && c <= '9'   ? c - '0'
	       : c >= 'a' && c <= 'f' ? c - 'a' + 10
	       : c >= 'A' && c <= 'F' ? c - 'A' + 10
				      : -1;
}

static int decode(struct bytes text, struct buf *out)
{
	int err = 0;

	buf_reset(out);
	for (size_t i = 0; i < text.len && !err; i++) {
		uint8_t c = text.at[i];

		if (c == '%') {
			int high = text.len - i > 2 ? hex(text.at[i + 1]) : -1,
			    low = text.len - i > 2 ? hex(text.at[i + 2]) : -1;

			if (high < 0 || low < 0 || high + low == 0) /* a NUL would truncate the C string */
				return P2P_ERR_INVALID;
			c = (uint8_t)(high << 4 | low);
			i += 2;
		} else if (c == '+') {
			c = ' ';
		}
		err = buf_put_u8(out, c);
	}
	return err;
}

bool request_next(struct bytes *rest, struct buf *name, struct buf *value, int *ret_err)
{
	struct bytes pair;
	const uint8_t *end, *eq;

	*ret_err = 0;
	while (rest->len && rest->at[0] == '&')
		*rest = bytes_from(*rest, 1);
	if (!rest->len)
		return false;
	end = memchr(rest->at, '&', rest->len);
	pair = end ? bytes_of(rest->at, (size_t)(end - rest->at)) : *rest;
	*rest = bytes_from(*rest, pair.len);
	eq = memchr(pair.at, '=', pair.len);
	*ret_err = decode(eq ? bytes_of(pair.at, (size_t)(eq - pair.at)) : pair, name);
	if (!*ret_err)
		*ret_err = decode(eq ? bytes_from(pair, (size_t)(eq - pair.at) + 1) : BYTES_NONE, value);
	return !*ret_err;
}

int request_value(const struct request *r, const char *name, char *to, size_t size)
{
	struct buf key = BUF_WITH_MAX(HTTP1_HEAD_BYTES_MAX), value = BUF_WITH_MAX(HTTP1_HEAD_BYTES_MAX);
	struct bytes rest = r->query;
	int err = 0;
	bool found = false;

	while (!found && request_next(&rest, &key, &value, &err))
		found = bytes_eq(buf_bytes(&key), bytes_str(name));
	if (found && !text_copy(to, size, buf_bytes(&value)))
		err = P2P_ERR_TOO_LARGE;
	buf_deinit(&key);
	buf_deinit(&value);
	return found || err ? err : P2P_ERR_NOT_FOUND;
}

bool request_has(const struct request *r, const char *name)
{
	char none[1];

	return request_value(r, name, none, sizeof(none)) != P2P_ERR_NOT_FOUND;
}
