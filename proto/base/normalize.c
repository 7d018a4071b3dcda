/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/normalize.h"

#include <unistr.h>

#include "proto/base/err.h"
#include "proto/base/text.h"
#include "proto/base/unicode.h"

/* Characters that may surround pasted text: ASCII white space, Unicode spaces, and the zero-width marks that browsers
 * and chat programs insert. Passphrases are trimmed with this list, so it must not follow a library's version. */
static const struct {
	uint32_t first, last;
} blanks[] = {
	{0x09, 0x0d},
	{0x20, 0x20},
	{0x85, 0x85},
	{0xa0, 0xa0},
	{0x1680, 0x1680},
	{0x2000, 0x200f},
	{0x2028, 0x202f},
	{0x205f, 0x2069},
	{0x3000, 0x3000},
	{0xfeff, 0xfeff},
};

static bool is_blank(uint32_t c)
{
	for (size_t i = 0; i < sizeof(blanks) / sizeof(blanks[0]); i++)
		if (c >= blanks[i].first && c <= blanks[i].last)
			return true;
	return false;
}

static struct bytes trim_blanks(struct bytes in)
{
	const uint8_t *last;
	size_t n;
	ucs4_t c;

	while (in.len && in.at[0] != '\n' && is_blank(unicode_decode(in, &n)))
		in = bytes_from(in, n);
	while (in.len && (last = u8_prev(&c, in.at + in.len, in.at)) && is_blank(c))
		in.len = (size_t)(last - in.at);
	return in;
}

static int reject(struct bytes in, const uint8_t *fault, const char *what, struct plain_error *ret)
{
	*ret = (struct plain_error){.what = what, .line = 1};
	for (const uint8_t *at = in.at; at < fault; at++)
		ret->line += *at == '\n';
	return P2P_ERR_INVALID;
}

int plain_text(struct bytes in, struct bytes *ret, struct plain_error *ret_error)
{
	const uint8_t *invalid = in.len ? u8_check(in.at, in.len) : NULL;
	const uint8_t *nul = in.len ? memchr(in.at, '\0', in.len) : NULL;
	struct bytes text;

	if (nul)
		return reject(in, nul, "contains a NUL byte (it may be UTF-16, or not a text file)", ret_error);
	if (invalid)
		return reject(in, invalid, "is not UTF-8 (it may be Latin-1 or Windows-1252)", ret_error);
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
