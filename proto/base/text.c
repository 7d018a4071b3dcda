/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/text.h"

#include <assert.h>
#include <sodium.h>
#include <stdlib.h>
#include <unistr.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"

/* libsodium's encoders end the text with a NUL, for which a buffer over a fixed array has no room. So they write to a
 * copy, which may hold a key. */
static int put_copy(struct buf *out, char *take_text, size_t size)
{
	const int err = buf_put(out, bytes_of(take_text, size - 1));

	mem_wipe(take_text, size);
	free(take_text);
	return err;
}

int text_hex(struct buf *out, struct bytes in)
{
	const size_t size = in.len * 2 + 1;

	if (in.len > SIZE_MAX / 2)
		return P2P_ERR_TOO_LARGE;
	return in.len ? put_copy(out, sodium_bin2hex(xmalloc(size), size, in.at, in.len), size) : 0;
}

int text_unhex(struct buf *out, struct bytes text)
{
	size_t start = out->len;
	uint8_t *to;

	if (text.len % 2)
		return P2P_ERR_INVALID;
	to = buf_grow(out, text.len / 2);
	if (!to)
		return P2P_ERR_TOO_LARGE;
	if (text.len && sodium_hex2bin(to, text.len / 2, (const char *)text.at, text.len, NULL, NULL, NULL) != 0) {
		buf_truncate(out, start);
		return P2P_ERR_INVALID;
	}
	return 0;
}

int text_base64(struct buf *out, struct bytes in)
{
	const int variant = sodium_base64_VARIANT_ORIGINAL;
	const size_t size = (in.len + 2) / 3 * 4 + 1;

	if (in.len > SIZE_MAX / 2)
		return P2P_ERR_TOO_LARGE;
	return in.len ? put_copy(out, sodium_bin2base64(xmalloc(size), size, in.at, in.len, variant), size) : 0;
}

bool text_is_ascii(struct bytes in)
{
	for (size_t i = 0; i < in.len; i++)
		if (in.at[i] >= 0x80)
			return false;
	return true;
}

int text_unbase64(struct buf *out, struct bytes text)
{
	size_t room = text.len / 4 * 3, got;
	uint8_t *to;

	if (text.len % 4 || !text_is_ascii(text))
		return P2P_ERR_INVALID;
	/* Exactly what will come out, or a full buffer would refuse what fits. */
	for (size_t i = 1; i <= 2 && i <= text.len && text.at[text.len - i] == '='; i++)
		room--;
	to = buf_grow(out, room);
	if (!to)
		return P2P_ERR_TOO_LARGE;
	if (text.len && sodium_base642bin(to, room, (const char *)text.at, text.len, NULL, &got,
				NULL, sodium_base64_VARIANT_ORIGINAL) != 0) {
		buf_truncate(out, out->len - room);
		return P2P_ERR_INVALID;
	}
	assert(!text.len || got <= room);
	buf_truncate(out, out->len - room + (text.len ? got : 0));
	return 0;
}

static bool is_space(uint8_t c)
{
	return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

struct bytes text_trim(struct bytes in)
{
	while (in.len && is_space(in.at[0]))
		in = bytes_from(in, 1);
	while (in.len && is_space(in.at[in.len - 1]))
		in.len--;
	return in;
}

bool text_copy(char *to, size_t size, struct bytes from)
{
	size_t n;

	assert(size > 0);
	n = from.len < size ? from.len : size - 1;
	if (n)
		memcpy(to, from.at, n);
	to[n] = '\0';
	return n == from.len;
}

/* Is there one below `low`, or `low` itself for 1, among eight bytes of ASCII? The top bit of some byte says so. */
static uint64_t any_below(uint64_t eight, uint8_t low)
{
	return (eight - UINT64_C(0x0101010101010101) * low) & ~eight;
}

size_t text_plain(struct bytes in)
{
	const uint64_t each = UINT64_C(0x0101010101010101);
	size_t n = 0;

	for (uint64_t eight; in.len - n >= sizeof(eight); n += sizeof(eight)) {
		memcpy(&eight, in.at + n, sizeof(eight));
		if ((eight | any_below(eight, 0x20) | any_below(eight ^ each * '"', 1) | any_below(eight ^ each * '\\', 1)) & each * 0x80)
			break;
	}
	while (n < in.len && in.at[n] >= 0x20 && in.at[n] < 0x80 && in.at[n] != '"' && in.at[n] != '\\')
		n++;
	return n;
}

bool text_is_utf8(struct bytes in)
{
	in = bytes_from(in, text_plain(in)); /* eight bytes at a time */
	return !in.len || !u8_check(in.at, in.len);
}

int text_escape(struct buf *out, struct bytes in, size_t max)
{
	static const char digits[] = "0123456789abcdef";
	size_t n = in.len < max ? in.len : max, start = out->len;

	for (size_t i = 0; i < n; i++) {
		uint8_t c = in.at[i];
		char hex[4] = {'\\', 'x', digits[c >> 4], digits[c & 15]};
		bool plain = c >= 0x20 && c < 0x7f && c != '\\';

		if (buf_put(out, plain ? bytes_of(&c, 1) : bytes_of(hex, sizeof(hex)))) {
			buf_truncate(out, start);
			return P2P_ERR_TOO_LARGE;
		}
	}
	return 0;
}

#define DISTANCE_MAX_LEN 64

unsigned text_distance(const char *a, const char *b, unsigned limit)
{
	unsigned row[DISTANCE_MAX_LEN + 1];
	size_t la = strlen(a), lb = strlen(b);

	if (la > DISTANCE_MAX_LEN || lb > DISTANCE_MAX_LEN)
		return limit;
	for (size_t j = 0; j <= lb; j++)
		row[j] = (unsigned)j;
	for (size_t i = 1; i <= la; i++) {
		unsigned diagonal = row[0];

		row[0] = (unsigned)i;
		for (size_t j = 1; j <= lb; j++) {
			unsigned best = diagonal + (a[i - 1] != b[j - 1]);

			diagonal = row[j];
			if (row[j] + 1 < best)
				best = row[j] + 1;
			if (row[j - 1] + 1 < best)
				best = row[j - 1] + 1;
			row[j] = best;
		}
	}
	return row[lb] < limit ? row[lb] : limit;
}
