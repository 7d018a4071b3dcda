/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/jsonscan.h"

#include <assert.h>

#include "proto/base/err.h"
#include "proto/base/number.h"
#include "proto/base/text.h"

#define INTEGER_MAX (UINT64_C(1) << 53)

_Static_assert(JSON_DEPTH_MAX <= 8 * sizeof(((struct jsonscan *)0)->is_array), "a bit for each depth");
_Static_assert(JSON_NUMBER_BYTES_MAX < UINT8_MAX, "a word's bytes are counted in a byte");

enum state {
	BETWEEN_TOKENS,
	IN_STRING,
	IN_ESCAPE,  /* behind a backslash */
	IN_UNICODE, /* behind \u */
	IN_INTEGER, /* the part of a number before its point or exponent */
	IN_WORD,    /* the rest of a number, or true, false, null */
};

void jsonscan_init(struct jsonscan *s, const struct json_limits *limits)
{
	*s = (struct jsonscan){.limits = *limits, .state = BETWEEN_TOKENS};
}

static bool is_space(uint8_t c)
{
	return c == ' ' || c == '\t' || c == '\n' || c == '\r';
}

/* Can it be part of a number, or of true, false or null? */
static bool is_word_byte(uint8_t c)
{
	return c && strchr("0123456789+-.Eaeflnrstu", c);
}

static bool in_array(const struct jsonscan *s)
{
	assert(s->depth > 0);
	return s->is_array >> (s->depth - 1) & 1;
}

static int open_container(struct jsonscan *s, bool array)
{
	if (s->depth == JSON_DEPTH_MAX)
		return P2P_ERR_JSON;
	s->is_array = (uint16_t)((s->is_array & ~(1U << s->depth)) | (unsigned)array << s->depth);
	s->depth++;
	s->is_key = !array;
	return 0;
}

static int close_container(struct jsonscan *s, uint8_t c)
{
	if (in_array(s) != (c == ']'))
		return P2P_ERR_JSON;
	s->depth--;
	s->is_key = false;
	s->complete = s->depth == 0;
	return 0;
}

static int in_word(struct jsonscan *s, uint8_t c)
{
	if (c != '+' && c != '-' && s->count++ == JSON_NUMBER_BYTES_MAX)
		return P2P_ERR_JSON;
	if (c < '0' || c > '9')
		s->state = IN_WORD;
	if (s->state == IN_INTEGER)
		s->magnitude = s->magnitude * 10 + (uint64_t)(c - '0');
	/* A larger one may still turn out to be no integer, but nobody here writes such numbers. */
	return s->magnitude > INTEGER_MAX ? P2P_ERR_JSON : 0;
}

static int begin_token(struct jsonscan *s, uint8_t c)
{
	if (s->is_key && c != '"')
		return P2P_ERR_JSON;
	if (!s->is_key && ++s->values > s->limits.values_max)
		return P2P_ERR_TOO_LARGE;
	if (c == '{' || c == '[')
		return open_container(s, c == '[');
	s->is_key = false;
	if (c == '"') {
		s->state = IN_STRING;
		s->string_bytes = 0;
		return 0;
	}
	if (!is_word_byte(c))
		return P2P_ERR_JSON;
	s->state = IN_INTEGER;
	s->magnitude = 0;
	s->count = c == '-';
	return c == '-' ? 0 : in_word(s, c);
}

static int between_tokens(struct jsonscan *s, uint8_t c)
{
	s->state = BETWEEN_TOKENS;
	if (is_space(c))
		return 0;
	if (s->depth == 0 && c != '{')
		return P2P_ERR_JSON;
	if (c == '}' || c == ']')
		return close_container(s, c);
	if (c != ',' && c != ':')
		return begin_token(s, c);
	s->is_key = c == ',' && !in_array(s);
	return 0;
}

static int count_string(struct jsonscan *s, size_t bytes)
{
	s->state = IN_STRING;
	s->string_bytes += bytes;
	return s->string_bytes > s->limits.string_max ? P2P_ERR_TOO_LARGE : 0;
}

static int in_string(struct jsonscan *s, uint8_t c)
{
	if (c < ' ')
		return P2P_ERR_JSON;
	if (c != '"' && c != '\\')
		return count_string(s, 1);
	s->state = c == '"' ? BETWEEN_TOKENS : IN_ESCAPE;
	return 0;
}

static int in_escape(struct jsonscan *s, uint8_t c)
{
	if (c != 'u')
		return count_string(s, 1);
	s->state = IN_UNICODE;
	s->count = 0;
	return 0;
}

static int in_unicode(struct jsonscan *s, uint8_t c)
{
	uint64_t unit;

	s->hex[s->count++] = (char)c;
	if (s->count < sizeof(s->hex) - 1)
		return 0;
	unit = number_first_unsigned(s->hex, 16);
	if (unit == 0)
		return P2P_ERR_JSON;
	if (unit >= 0xd800 && unit <= 0xdfff) /* half of a character of four bytes */
		return count_string(s, 2);
	return count_string(s, unit < 0x80 ? 1 : unit < 0x800 ? 2 : 3);
}

static int step(struct jsonscan *s, uint8_t c)
{
	if (s->state == IN_STRING)
		return in_string(s, c);
	if (s->state == IN_ESCAPE)
		return in_escape(s, c);
	if (s->state == IN_UNICODE)
		return in_unicode(s, c);
	return s->state != BETWEEN_TOKENS && is_word_byte(c) ? in_word(s, c) : between_tokens(s, c);
}

/* Most of a message is plain text inside strings; it is taken in one go, as far as the limits
 * allow. What stops it is left to step(). */
static size_t take_plain(struct jsonscan *s, struct bytes in)
{
	size_t room = s->limits.string_max - s->string_bytes, len;

	assert(s->string_bytes <= s->limits.string_max && s->bytes <= s->limits.bytes_max);
	if (s->state != IN_STRING)
		return 0;
	if (room > s->limits.bytes_max - s->bytes)
		room = s->limits.bytes_max - s->bytes;
	if (room > in.len)
		room = in.len;
	len = text_plain(bytes_head(in, room));
	s->string_bytes += len;
	s->bytes += len;
	return len;
}

static int take_one(struct jsonscan *s, uint8_t c)
{
	if (s->bytes == s->limits.bytes_max)
		return P2P_ERR_TOO_LARGE;
	s->bytes++;
	return step(s, c);
}

int jsonscan_feed(struct jsonscan *s, struct bytes in, size_t *ret_used)
{
	size_t used = 0;

	while (!s->err && !s->complete && used < in.len) {
		used += take_plain(s, bytes_from(in, used));
		if (used < in.len)
			s->err = take_one(s, in.at[used++]);
	}
	if (ret_used)
		*ret_used = used;
	return s->err;
}

int jsonscan_text(struct bytes text, const struct json_limits *limits)
{
	struct jsonscan s;
	size_t used;
	int err;

	jsonscan_init(&s, limits);
	err = jsonscan_feed(&s, text, &used);
	if (err)
		return err;
	if (!s.complete)
		return P2P_ERR_TRUNCATED;
	if (text.len > limits->bytes_max)
		return P2P_ERR_TOO_LARGE;
	for (size_t i = used; i < text.len; i++)
		if (!is_space(text.at[i]))
			return P2P_ERR_JSON;
	return 0;
}

void json_reader_init(struct json_reader *r, const struct json_limits *limits)
{
	jsonscan_init(&r->scan, limits);
	r->text = BUF_WITH_MAX(limits->bytes_max);
}

void json_reader_deinit(struct json_reader *r)
{
	buf_deinit(&r->text);
}

int json_reader_feed(struct json_reader *r, struct bytes in, size_t *ret_used)
{
	size_t used, skip = 0;
	int err = jsonscan_feed(&r->scan, in, &used);

	if (ret_used)
		*ret_used = used;
	if (err || !used)
		return err;
	/* Space before the object is counted against the limit but not kept. */
	while (!r->text.len && skip < used && is_space(in.at[skip]))
		skip++;
	err = buf_put(&r->text, bytes_of(in.at + skip, used - skip));
	assert(err == 0); /* the scanner counts against the same limit */
	return err;
}
