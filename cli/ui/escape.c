/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ui/escape.h"

#include "proto/base/unicode.h"

bool escape_is_control(unsigned c)
{
	return c < 0x20 || (c >= 0x7f && c < 0xa0) || c == 0x61c || c == 0x200e || c == 0x200f || (c >= 0x2028 && c <= 0x202e) ||
	       (c >= 0x2066 && c <= 0x2069);
}

void escape_text(struct buf *out, struct bytes text, bool lines)
{
	size_t len;

	for (size_t i = 0; i < text.len; i += len) {
		struct bytes rest = bytes_from(text, i);
		unsigned c = unicode_decode(rest, &len);

		/* The buffer has no maximum size, so appending cannot fail. */
		if (lines && (c == '\n' || c == '\t'))
			(void)buf_put_u8(out, (uint8_t)c);
		else if (escape_is_control(c) || (len == 1 && c >= 0x80))
			(void)buf_printf(out, "<%02X>", c);
		else
			(void)buf_put(out, bytes_head(rest, len));
	}
}
