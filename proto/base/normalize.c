/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/normalize.h"

#include <assert.h>

#include "proto/base/err.h"
#include "proto/base/text.h"

/* Characters that may surround pasted text: ASCII white space, Unicode spaces, and the zero-width marks that browsers
 * and chat programs insert. The ranges are sorted by code point. */
static const struct {
	uint32_t first, last;
} blanks[] = {
	{0x09, 0x0d}, {0x20, 0x20}, {0x85, 0x85}, {0xa0, 0xa0}, {0x1680, 0x1680}, {0x2000, 0x200f},
	{0x2028, 0x202f}, {0x205f, 0x2069}, {0x3000, 0x3000}, {0xfeff, 0xfeff},
};

static bool is_blank(uint32_t c)
{
	for (size_t i = 0; i < sizeof(blanks) / sizeof(blanks[0]); i++)
		if (c >= blanks[i].first && c <= blanks[i].last)
			return true;
	return false;
}

/* Decodes the first character of valid UTF-8 and its length in bytes. */
static uint32_t decode_first(struct bytes in, size_t *ret_len)
{
	uint8_t b = in.at[0];
	uint32_t c = b < 0x80 ? b : b < 0xe0 ? b & 0x1f : b < 0xf0 ? b & 0x0f : b & 0x07;

	*ret_len = b < 0x80 ? 1 : b < 0xe0 ? 2 : b < 0xf0 ? 3 : 4;
	assert(*ret_len <= in.len);
	for (size_t i = 1; i < *ret_len; i++)
		c = c << 6 | (in.at[i] & 0x3f);
	return c;
}

static struct bytes trim_blanks(struct bytes in)
{
	size_t n;

	while (in.len && in.at[0] != '\n' && is_blank(decode_first(in, &n)))
		in = bytes_from(in, n);
	while (in.len) {
		size_t at = in.len - 1;

		while (at && (in.at[at] & 0xc0) == 0x80)
			at--;
		if (!is_blank(decode_first(bytes_from(in, at), &n)))
			break;
		in.len = at;
	}
	return in;
}

/* Detects a UTF-16 byte order mark, or the alternating zero bytes of ASCII text in UTF-16 without a mark. */
static bool is_utf16(struct bytes in)
{
	if (in.len < 2)
		return false;
	if ((in.at[0] == 0xff && in.at[1] == 0xfe) || (in.at[0] == 0xfe && in.at[1] == 0xff))
		return true;
	return in.len >= 4 && !in.at[0] != !in.at[1] && !in.at[0] == !in.at[2] && !in.at[1] == !in.at[3];
}

static int reject(struct plain_error *ret, const char *what, size_t line)
{
	*ret = (struct plain_error){.what = what, .line = line};
	return P2P_ERR_INVALID;
}

static int check_lines(struct bytes in, struct plain_error *ret_error)
{
	for (size_t line = 1; in.len; line++) {
		const uint8_t *end = memchr(in.at, '\n', in.len);
		struct bytes one = bytes_head(in, end ? (size_t)(end - in.at) + 1 : in.len);

		if (memchr(one.at, 0, one.len))
			return reject(ret_error, "contains a NUL byte and is not a text file", line);
		if (!text_is_utf8(one))
			return reject(ret_error, "is not UTF-8 (it may be Latin-1 or Windows-1252)", line);
		in = bytes_from(in, one.len);
	}
	return 0;
}

int plain_text(struct bytes in, struct bytes *ret, struct plain_error *ret_error)
{
	struct bytes text;
	int err;

	if (is_utf16(in))
		return reject(ret_error, "is encoded in UTF-16 instead of UTF-8", 0);
	err = check_lines(in, ret_error);
	if (err)
		return err;
	text = trim_blanks(in);
	if (text_trim(text).len == 0) {
		*ret_error = (struct plain_error){.what = "is empty", .is_empty = true};
		return P2P_ERR_INVALID;
	}
	*ret = text;
	return 0;
}

int plain_word(struct bytes in, struct bytes *ret)
{
	struct plain_error ignored;
	int err = plain_text(in, ret, &ignored);

	if (!err)
		*ret = text_trim(*ret);
	return err;
}
