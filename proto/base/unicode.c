/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/unicode.h"

#include <assert.h>
#include <stdlib.h>
#include <unicase.h>
#include <uninorm.h>
#include <unistr.h>
#include <unistring/version.h>
#include <uniwidth.h>

#include "proto/base/text.h"

#define CHAR_BYTES_MAX 4

uint32_t unicode_decode(struct bytes in, size_t *ret_len)
{
	ucs4_t c;
	const int len = u8_mbtoucr(&c, in.at, in.len);

	*ret_len = len > 0 ? (size_t)len : 1;
	return len > 0 ? c : in.at[0];
}

int unicode_put(struct buf *out, uint32_t c)
{
	uint8_t text[CHAR_BYTES_MAX];
	const int len = u8_uctomb(text, c, sizeof(text));

	assert(len > 0);
	return buf_put(out, bytes_of(text, (size_t)len));
}

int unicode_width(uint32_t c)
{
	const int columns = c < 0x80 ? 1 : uc_width(c, "UTF-8");

	return columns < 0 ? 1 : columns;
}

size_t unicode_count(struct bytes text)
{
	return u8_mbsnlen(text.at, text.len);
}

struct bytes unicode_head(struct bytes text, size_t max)
{
	for (size_t back = 1; max < text.len && back < CHAR_BYTES_MAX && back <= max; back++) {
		size_t len;

		(void)unicode_decode(bytes_from(text, max - back), &len);
		if (len > back)
			return bytes_head(text, max - back);
	}
	return bytes_head(text, max);
}

struct bytes unicode_fold(struct buf *to, struct bytes text)
{
	const bool is_ascii = text_is_ascii(text);
	size_t len = 0;
	/* No language is named, so that the result does not depend on the locale. */
	uint8_t *folded =
		!is_ascii && text_is_utf8(text) ? u8_casefold(text.at, text.len, NULL, UNINORM_NFC, NULL, &len) : NULL;

	buf_reset(to);
	(void)buf_put(to, folded ? bytes_of(folded, len) : text); /* the callers' buffers have no maximum */
	free(folded);
	for (size_t i = 0; is_ascii && i < to->len; i++) /* much faster than the library */
		if (to->data[i] >= 'A' && to->data[i] <= 'Z')
			to->data[i] += 'a' - 'A';
	return buf_bytes(to);
}

bool unicode_equals(struct bytes a, struct bytes b)
{
	struct buf folded_a = BUF_INIT, folded_b = BUF_INIT;
	const bool is_equal = bytes_eq(unicode_fold(&folded_a, a), unicode_fold(&folded_b, b));

	buf_deinit(&folded_a);
	buf_deinit(&folded_b);
	return is_equal;
}

int unicode_library_version(void)
{
	return _libunistring_version;
}
