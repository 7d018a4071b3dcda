/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ui/escape.h"

#include <locale.h>
#include <wchar.h>

#include "proto/base/text.h"

unsigned escape_decode_char(struct bytes in, size_t *ret_len)
{
	unsigned lead = in.at[0], c;
	size_t len = lead >= 0xf0 ? 4 : lead >= 0xe0 ? 3 : lead >= 0xc0 ? 2 : 1;

	*ret_len = 1;
	if (len == 1 || len > in.len || !text_is_utf8(bytes_head(in, len)))
		return lead;
	c = lead & (0xffu >> (len + 1));
	for (size_t i = 1; i < len; i++)
		c = c << 6 | (in.at[i] & 0x3fu);
	*ret_len = len;
	return c;
}

int escape_char_width(unsigned c)
{
	static bool is_set;
	int n;

	if (c < 0x80)
		return 1;
	/* The user's own locale may not be installed. This one always is, and it knows every script. */
	if (!is_set)
		(void)setlocale(LC_CTYPE, "C.UTF-8");
	is_set = true;
	n = wcwidth((wchar_t)c);
	return n < 0 ? 1 : n;
}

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
		unsigned c = escape_decode_char(rest, &len);

		/* The buffer has no maximum size, so appending cannot fail. */
		if (lines && (c == '\n' || c == '\t'))
			(void)buf_put_u8(out, (uint8_t)c);
		else if (escape_is_control(c) || (len == 1 && c >= 0x80))
			(void)buf_printf(out, "<%02X>", c);
		else
			(void)buf_put(out, bytes_head(rest, len));
	}
}
