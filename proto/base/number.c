/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/number.h"

#define BLANKS     " \t\n\v\f\r"
#define HEX_DIGITS "0123456789abcdefABCDEF"

int number_decode_digit(uint8_t c)
{
	if (c >= '0' && c <= '9')
		return c - '0';
	c |= 'a' - 'A';
	return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

/* The strto functions would need a NUL behind the text, and accept a minus sign before an unsigned number. */
static bool take_digits(struct bytes *text, unsigned base, uint64_t max, uint64_t *ret)
{
	uint64_t n = 0;
	size_t len = 0;

	for (unsigned digit; len < text->len && (digit = (unsigned)number_decode_digit(text->at[len])) < base; len++)
		if (__builtin_mul_overflow(n, base, &n) || __builtin_add_overflow(n, digit, &n))
			return false;
	if (len == 0 || n > max)
		return false;
	*text = bytes_of(text->at + len, text->len - len); /* bytes_from() does not advance to the very end */
	*ret = n;
	return true;
}

static bool take_signed(struct bytes *text, int64_t *ret)
{
	const bool is_negative = bytes_starts(*text, BYTES_LIT("-"));
	struct bytes rest = bytes_from(*text, is_negative || bytes_starts(*text, BYTES_LIT("+")));
	uint64_t n;

	if (!number_take(&rest, (uint64_t)INT64_MAX + is_negative, &n))
		return false;
	*text = rest;
	*ret = (int64_t)(is_negative ? 0 - n : n);
	return true;
}

bool number_take(struct bytes *text, uint64_t max, uint64_t *ret)
{
	return take_digits(text, 10, max, ret);
}

bool number_parse(struct bytes text, uint64_t max, uint64_t *ret)
{
	uint64_t n;

	if (!number_take(&text, max, &n) || text.len)
		return false;
	*ret = n;
	return true;
}

bool number_parse_signed(struct bytes text, int64_t *ret)
{
	int64_t n;

	if (!take_signed(&text, &n) || text.len)
		return false;
	*ret = n;
	return true;
}

/* Unlike strlen(), this does not read on to the end of a long list. */
static struct bytes find_field(const char *text)
{
	if (!text)
		return BYTES_NONE;
	text += strspn(text, BLANKS);
	return bytes_of(text, strspn(text, "+-" HEX_DIGITS));
}

int64_t number_first(const char *text)
{
	return number_next(&text);
}

uint64_t number_first_unsigned(const char *text, unsigned base)
{
	return number_next_unsigned(&text, base);
}

int64_t number_next(const char **text)
{
	struct bytes field = find_field(*text);
	int64_t n;

	if (!take_signed(&field, &n))
		return 0;
	*text = (const char *)field.at;
	return n;
}

uint64_t number_next_unsigned(const char **text, unsigned base)
{
	struct bytes field = find_field(*text);
	uint64_t n;

	if (!take_digits(&field, base, UINT64_MAX, &n))
		return 0;
	*text = (const char *)field.at;
	return n;
}
