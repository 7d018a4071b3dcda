/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/quantity.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/number.h"

#define BLANKS    " \t\n\v\f\r"
#define DIGITS    "0123456789"
#define SCALE_MAX 1000000 /* a seventh decimal is refused, because its product with a unit could overflow */

struct unit {
	const char *name; /* its spellings, separated by spaces; NULL ends a list */
	int64_t factor;
};

static bool has_word(const char *words, const char *word, size_t len)
{
	while (*words) {
		size_t n = strcspn(words, " ");

		if (n == len && strncmp(words, word, len) == 0)
			return true;
		words += n + (words[n] == ' ');
	}
	return false;
}

/* Adds one number with its unit to `sum`. Returns the rest of the text, or NULL. */
static const char *add_term(const char *text, const struct unit *unit, bool needs_unit, int64_t *sum)
{
	int64_t whole, fraction = 0, scale = 1;
	size_t len;
	const char *at = text;

	whole = number_next(&at);
	if (at == text || whole < 0)
		return NULL;
	if (*at == '.' && strspn(at + 1, DIGITS) && !strchr(text, '-'))
		for (at++; strspn(at, DIGITS) && scale < SCALE_MAX; at++, scale *= 10)
			fraction = fraction * 10 + (*at - '0');
	at += strspn(at, BLANKS);
	len = strcspn(at, BLANKS DIGITS);
	if (len == 0 && (needs_unit || *at))
		return NULL;
	if (len == 0 && scale > unit->factor) /* the point of "1.024" bytes separates thousands */
		return NULL;
	while (len && unit->name && !has_word(unit->name, at, len))
		unit++;
	if (!unit->name)
		return NULL;
	/* Rounding down could give 0, which turns some limits off. */
	fraction = (fraction * unit->factor + scale - 1) / scale;
	if (__builtin_mul_overflow(whole, unit->factor, &whole) || __builtin_add_overflow(*sum, whole, sum) ||
		__builtin_add_overflow(*sum, fraction, sum))
		return NULL;
	return at + len + strspn(at + len, BLANKS);
}

/* A bare number has the first of the units. */
static int parse_quantity(const char *text, const struct unit *units, int64_t *ret)
{
	int64_t sum = 0;

	text = add_term(text, units, false, &sum);
	while (text && *text)
		text = add_term(text, units, true, &sum);
	if (!text)
		return P2P_ERR_INVALID;
	*ret = sum;
	return 0;
}

int quantity_parse_ms(const char *text, int64_t *ret_ms)
{
	static const struct unit units[] = {{"s sec second seconds", 1000}, {"ms", 1}, {"m min minute minutes", 60000},
		{"h hour hours", 3600000}, {"d day days", 86400000}, {"w week weeks", 604800000}, {NULL, 0}};

	return parse_quantity(text, units, ret_ms);
}

int quantity_parse_bytes(const char *text, int64_t *ret_bytes)
{
	static const struct unit units[] = {{"B byte bytes", 1}, {"KiB kib K k", 1 << 10}, {"MiB mib M", 1 << 20},
		{"GiB gib G", 1 << 30}, {"TiB tib T", INT64_C(1) << 40}, {"kB KB", 1000}, {"MB", 1000000},
		{"GB", 1000000000}, {"TB", 1000000000000}, {NULL, 0}};

	return parse_quantity(text, units, ret_bytes);
}

const char *quantity_format_ms(int64_t ms, char to[QUANTITY_TEXT_SIZE])
{
	static const struct unit units[] = {{"h", 3600000}, {"m", 60000}, {"s", 1000}, {"ms", 1}};
	const struct unit *u = ms ? units : &units[2];

	while (ms % u->factor)
		u++;
	(void)snprintf(to, QUANTITY_TEXT_SIZE, "%lld%s", (long long)(ms / u->factor), u->name);
	return to;
}

const char *quantity_format_span(int64_t seconds, char to[QUANTITY_SPAN_SIZE])
{
	long long t = (long long)seconds;

	if (t < 60)
		(void)snprintf(to, QUANTITY_SPAN_SIZE, "%lld s", t);
	else if (t < 3600)
		(void)snprintf(to, QUANTITY_SPAN_SIZE, "%lld min", t / 60);
	else if (t < 86400)
		(void)snprintf(to, QUANTITY_SPAN_SIZE, "%lld h", t / 3600);
	else if (t < 30 * 86400)
		(void)snprintf(to, QUANTITY_SPAN_SIZE, "%lld d %lld h", t / 86400, t % 86400 / 3600);
	else
		(void)snprintf(to, QUANTITY_SPAN_SIZE, "%lld d", t / 86400);
	return to;
}
