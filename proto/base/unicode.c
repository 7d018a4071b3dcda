/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/unicode.h"

#include <stdlib.h>
#include <unicase.h>
#include <uninorm.h>
#include <unistring/version.h>

#include "proto/base/text.h"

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
