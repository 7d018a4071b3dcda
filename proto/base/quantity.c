/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/quantity.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/err.h"

struct unit {
	const char *name; /* NULL ends a list */
	int64_t factor;
};

static int parse_quantity(const char *text, const struct unit *units, int64_t *ret)
{
	char *end;
	long long n;

	errno = 0;
	n = strtoll(text, &end, 10);
	if (end == text || errno || n < 0)
		return P2P_ERR_INVALID;
	for (; units->name; units++)
		if (strcmp(end, units->name) == 0)
			return __builtin_mul_overflow(n, units->factor, ret) ? P2P_ERR_INVALID : 0;
	return P2P_ERR_INVALID;
}

int quantity_parse_ms(const char *text, int64_t *ret_ms)
{
	static const struct unit units[] = {{"ms", 1}, {"s", 1000}, {"", 1000}, {"m", 60000}, {"h", 3600000},
		{"d", 86400000}, {NULL, 0}};

	return parse_quantity(text, units, ret_ms);
}

int quantity_parse_bytes(const char *text, int64_t *ret_bytes)
{
	static const struct unit units[] = {{"", 1}, {"B", 1}, {"KiB", 1 << 10}, {"MiB", 1 << 20}, {"GiB", 1 << 30},
		{NULL, 0}};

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
