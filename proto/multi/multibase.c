/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/multi/multibase.h"

#include <assert.h>

#include "proto/base/err.h"

#define BASE58 "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz"
#define BASE64 "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"

struct encoding {
	char letter;
	uint8_t bits;    /* a digit carries, or 0 when the text is one big number */
	uint8_t digits;  /* length of the alphabet */
	bool folds_case; /* decoding takes either case */
	uint8_t pad_to;  /* padded with '=' to a multiple of this; 0 = no padding */
	const char *alphabet;
};

static const struct encoding encodings[] = {
	{'z', 0, 58, false, 0, BASE58},
	{'k', 0, 36, true, 0, "0123456789abcdefghijklmnopqrstuvwxyz"},
	{'K', 0, 36, true, 0, "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ"},
	{'b', 5, 32, true, 0, "abcdefghijklmnopqrstuvwxyz234567"},
	{'B', 5, 32, true, 0, "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567"},
	{'f', 4, 16, true, 0, "0123456789abcdef"},
	{'F', 4, 16, true, 0, "0123456789ABCDEF"},
	{'m', 6, 64, false, 0, BASE64 "+/"},
	{'M', 6, 64, false, 4, BASE64 "+/"},
	{'u', 6, 64, false, 0, BASE64 "-_"},
	{'U', 6, 64, false, 4, BASE64 "-_"},
};

static const struct encoding *find(uint8_t letter)
{
	for (size_t i = 0; i < sizeof(encodings) / sizeof(encodings[0]); i++)
		if ((uint8_t)encodings[i].letter == letter)
			return &encodings[i];
	return NULL;
}

static uint8_t other_case(uint8_t c)
{
	bool is_letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');

	return is_letter ? c ^ 0x20 : c;
}

/* The value of a character, or -1. */
static int digit_of(const struct encoding *e, uint8_t c)
{
	const char *at = memchr(e->alphabet, c, e->digits);

	if (!at && e->folds_case)
		at = memchr(e->alphabet, other_case(c), e->digits);
	return at ? (int)(at - e->alphabet) : -1;
}

static size_t leading(struct bytes in, uint8_t what)
{
	size_t n = 0;

	while (n < in.len && in.at[n] == what)
		n++;
	return n;
}

/* A big number, its lowest limb first. Limbs hold 32 bits, or as many digits as fit there: each pass over them costs
 * the same, however many digits or bytes it takes in. */
#define LIMB_DIGITS 5
#define LIMBS_MAX   (MULTIBASE_BIG_TEXT_MAX / 4) /* a digit has less than a byte */
_Static_assert(58ull * 58 * 58 * 58 * 58 <= UINT32_MAX, "58: the largest alphabet of a big number");

struct big {
	uint32_t limbs[LIMBS_MAX];
	size_t len;
};

/* Multiplies it by `factor` and adds `more`; a limb counts up to `radix`. */
static inline void big_take(struct big *n, uint64_t radix, uint64_t factor, uint32_t more)
{
	uint64_t carry = more;

	for (size_t i = 0; i < n->len; i++) {
		carry += n->limbs[i] * factor;
		n->limbs[i] = (uint32_t)(carry % radix);
		carry /= radix;
	}
	for (; carry; carry /= radix)
		n->limbs[n->len++] = (uint32_t)(carry % radix);
}

static uint64_t power(uint64_t base, size_t n)
{
	uint64_t p = 1;

	while (n--)
		p *= base;
	return p;
}

/* A leading zero byte adds nothing to the number, so each is written as one zero digit. */
static inline __attribute__((always_inline)) int encode_in(uint32_t base, const struct encoding *e, struct bytes in, struct buf *out)
{
	const uint64_t radix = (uint64_t)base * base * base * base * base; /* LIMB_DIGITS */
	size_t zeros = leading(in, 0), len = 0;
	char digits[LIMBS_MAX * LIMB_DIGITS];
	struct big n = {.len = 0};
	uint8_t *to;

	if (in.len > MULTIBASE_BIG_BYTES_MAX)
		return P2P_ERR_TOO_LARGE;
	for (size_t i = zeros; i < in.len;) {
		size_t count = in.len - i < 4 ? in.len - i : 4;
		uint32_t group = 0;

		for (size_t k = 0; k < count; k++)
			group = group << 8 | in.at[i++];
		big_take(&n, radix, UINT64_C(1) << 8 * count, group);
	}
	for (size_t i = 0; i < n.len; i++)
		for (uint32_t limb = n.limbs[i], k = 0; k < LIMB_DIGITS && (limb || i + 1 < n.len); k++, limb /= base)
			digits[len++] = e->alphabet[limb % base];
	to = buf_grow(out, zeros + len);
	if (!to)
		return P2P_ERR_TOO_LARGE;
	memset(to, e->alphabet[0], zeros);
	for (size_t i = 0; i < len; i++)
		to[zeros + i] = (uint8_t)digits[len - 1 - i];
	return 0;
}

/* With a constant the compiler multiplies where it would divide, which takes several times as long. */
static int encode_big(const struct encoding *e, struct bytes in, struct buf *out)
{
	return e->digits == 58 ? encode_in(58, e, in, out) : encode_in(e->digits, e, in, out);
}

static int decode_big(const struct encoding *e, struct bytes text, struct buf *out)
{
	size_t zeros = leading(text, (uint8_t)e->alphabet[0]), len;
	struct big n = {.len = 0};
	uint8_t *to;

	if (text.len > MULTIBASE_BIG_TEXT_MAX)
		return P2P_ERR_TOO_LARGE;
	for (size_t i = zeros; i < text.len;) {
		size_t count = text.len - i < LIMB_DIGITS ? text.len - i : LIMB_DIGITS;
		uint32_t group = 0;

		for (size_t k = 0; k < count; k++) {
			int digit = digit_of(e, text.at[i++]);

			if (digit < 0)
				return P2P_ERR_INVALID;
			group = group * e->digits + (unsigned)digit;
		}
		big_take(&n, UINT64_C(1) << 32, power(e->digits, count), group);
	}
	len = 4 * n.len;
	for (uint32_t top = n.len ? n.limbs[n.len - 1] : 0; n.len && !(top >> 24); top <<= 8)
		len--;
	to = buf_grow(out, zeros + len);
	if (!to)
		return P2P_ERR_TOO_LARGE;
	memset(to, 0, zeros);
	for (size_t i = 0; i < len; i++)
		to[zeros + i] = (uint8_t)(n.limbs[(len - 1 - i) / 4] >> 8 * ((len - 1 - i) % 4));
	return 0;
}

static int encode_bits(const struct encoding *e, struct bytes in, struct buf *out)
{
	unsigned mask = (1u << e->bits) - 1, acc = 0, held = 0;
	size_t digits, len;
	uint8_t *to;

	if (in.len > SIZE_MAX / 16)
		return P2P_ERR_TOO_LARGE;
	digits = (in.len * 8 + e->bits - 1) / e->bits;
	len = e->pad_to ? (digits + e->pad_to - 1) / e->pad_to * e->pad_to : digits;
	to = buf_grow(out, len);
	if (!to)
		return P2P_ERR_TOO_LARGE;
	memset(to + digits, '=', len - digits);
	for (size_t i = 0; i < in.len; i++) {
		acc = acc << 8 | in.at[i];
		held += 8;
		while (held >= e->bits) {
			held -= e->bits;
			*to++ = (uint8_t)e->alphabet[acc >> held & mask];
		}
	}
	assert(held < e->bits);
	if (held)
		*to = (uint8_t)e->alphabet[acc << (e->bits - held) & mask];
	return 0;
}

/* Takes the padding off; false when it is not exactly what the length asks for. */
static bool unpad(const struct encoding *e, struct bytes *text)
{
	size_t pads = 0;

	if (!e->pad_to)
		return true;
	if (text->len % e->pad_to)
		return false;
	while (pads < text->len && text->at[text->len - 1 - pads] == '=')
		pads++;
	text->len -= pads;
	return pads < e->pad_to;
}

static int decode_bits(const struct encoding *e, struct bytes text, struct buf *out)
{
	unsigned acc = 0, held = 0;
	size_t start = out->len, len;
	uint8_t *to;

	if (text.len > SIZE_MAX / 8)
		return P2P_ERR_TOO_LARGE;
	if (!unpad(e, &text))
		return P2P_ERR_INVALID;
	len = text.len * e->bits / 8;
	to = buf_grow(out, len);
	if (!to)
		return P2P_ERR_TOO_LARGE;
	for (size_t i = 0; i < text.len; i++) {
		int digit = digit_of(e, text.at[i]);

		if (digit < 0)
			goto invalid;
		acc = (acc << e->bits | (unsigned)digit) & 0xffff;
		held += e->bits;
		if (held >= 8) {
			held -= 8;
			*to++ = (uint8_t)(acc >> held);
		}
	}
	/* What is left over must be less than a digit, and zero: otherwise another text means the
	 * same bytes. */
	if (held < e->bits && !(acc & ((1u << held) - 1)))
		return 0;
invalid:
	buf_truncate(out, start);
	return P2P_ERR_INVALID;
}

int multibase_encode_bare(enum multibase base, struct bytes in, struct buf *out)
{
	const struct encoding *e = find((uint8_t)base);

	assert(e);
	return e->bits ? encode_bits(e, in, out) : encode_big(e, in, out);
}

int multibase_decode_bare(enum multibase base, struct bytes text, struct buf *out)
{
	const struct encoding *e = find((uint8_t)base);

	assert(e);
	return e->bits ? decode_bits(e, text, out) : decode_big(e, text, out);
}

int multibase_encode(enum multibase base, struct bytes in, struct buf *out)
{
	int err = buf_put_u8(out, (uint8_t)base);

	if (err)
		return err;
	err = multibase_encode_bare(base, in, out);
	if (err)
		buf_truncate(out, out->len - 1);
	return err;
}

int multibase_decode(struct bytes text, struct buf *out)
{
	if (!text.len)
		return P2P_ERR_INVALID;
	if (!find(text.at[0]))
		return P2P_ERR_UNSUPPORTED;
	return multibase_decode_bare((enum multibase)text.at[0], bytes_from(text, 1), out);
}
