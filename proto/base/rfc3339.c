/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/rfc3339.h"

#include <time.h>

#include "proto/base/err.h"

#define LAST_SEC       INT64_C(253402300799) /* 9999-12-31T23:59:59Z */
#define FRACTION_KEPT  9

_Static_assert(sizeof(time_t) == sizeof(int64_t), "time_t reaches the year 9999");

/* What is left of the text, and whether all of it was as expected so far. */
struct reading {
	struct bytes rest;
	bool bad;
};

static uint8_t take(struct reading *r)
{
	uint8_t c;

	if (!r->rest.len) {
		r->bad = true;
		return 0;
	}
	c = r->rest.at[0];
	r->rest = bytes_from(r->rest, 1);
	return c;
}

static void expect(struct reading *r, char a, char b)
{
	uint8_t c = take(r);

	if (c != (uint8_t)a && c != (uint8_t)b)
		r->bad = true;
}

/* Exactly `digits` digits with a value of low .. high; `low` when it is not so. */
static int number(struct reading *r, unsigned digits, int low, int high)
{
	int v = 0;

	for (unsigned i = 0; i < digits; i++) {
		uint8_t c = take(r);

		if (c < '0' || c > '9')
			r->bad = true;
		else
			v = v * 10 + (c - '0');
	}
	if (v < low || v > high)
		r->bad = true;
	return r->bad ? low : v;
}

static bool at_digit(const struct reading *r)
{
	return r->rest.len && r->rest.at[0] >= '0' && r->rest.at[0] <= '9';
}

static int32_t fraction(struct reading *r)
{
	int32_t ns = 0;
	unsigned kept = 0;

	if (!r->rest.len || r->rest.at[0] != '.')
		return 0;
	(void)take(r);
	if (!at_digit(r))
		r->bad = true;
	while (at_digit(r)) {
		unsigned digit = (unsigned)take(r) - '0';

		if (kept < FRACTION_KEPT) {
			ns = ns * 10 + (int32_t)digit;
			kept++;
		}
	}
	for (; kept < FRACTION_KEPT; kept++)
		ns *= 10;
	return ns;
}

/* Seconds that local time is ahead of UTC. */
static int64_t offset(struct reading *r)
{
	uint8_t c = take(r);
	int64_t hours, minutes;

	if (c == 'Z' || c == 'z')
		return 0;
	if (c != '+' && c != '-')
		r->bad = true;
	hours = number(r, 2, 0, 23);
	expect(r, ':', ':');
	minutes = number(r, 2, 0, 59);
	return (c == '-' ? -1 : 1) * (hours * 3600 + minutes * 60);
}

int rfc3339_parse(struct bytes text, wall_t *ret)
{
	struct reading r = {text, false};
	struct tm tm = {0};
	int day;
	wall_t t;

	if (text.len > RFC3339_TEXT_MAX)
		return P2P_ERR_INVALID;
	tm.tm_year = number(&r, 4, 1, 9999) - 1900;
	expect(&r, '-', '-');
	tm.tm_mon = number(&r, 2, 1, 12) - 1;
	expect(&r, '-', '-');
	tm.tm_mday = day = number(&r, 2, 1, 31);
	expect(&r, 'T', 't');
	tm.tm_hour = number(&r, 2, 0, 23);
	expect(&r, ':', ':');
	tm.tm_min = number(&r, 2, 0, 59);
	expect(&r, ':', ':');
	tm.tm_sec = number(&r, 2, 0, 59);
	t.nsec = fraction(&r);
	t.sec = timegm(&tm) - offset(&r);
	if (r.bad || r.rest.len || tm.tm_mday != day) /* timegm() moves February 30 into March */
		return P2P_ERR_INVALID;
	if ((t.sec < 0 || t.sec > LAST_SEC) && !wall_is_zero(t))
		return P2P_ERR_INVALID;
	*ret = t;
	return 0;
}

/* A number with so many digits, and what follows it. Returns the place behind. */
static char *put(char *to, int v, unsigned digits, char after)
{
	for (unsigned i = digits; i > 0; i--, v /= 10)
		to[i - 1] = (char)('0' + v % 10);
	to[digits] = after;
	return to + digits + 1;
}

char *rfc3339_text(wall_t t, char *to)
{
	struct tm tm;
	char *at = to;

	if (wall_cmp(t, WALL_ZERO) < 0)
		t = WALL_ZERO;
	if (t.sec > LAST_SEC)
		t = (wall_t){LAST_SEC, 999999999};
	(void)gmtime_r(&(time_t){t.sec}, &tm); /* the year is in range */
	at = put(at, tm.tm_year + 1900, 4, '-');
	at = put(at, tm.tm_mon + 1, 2, '-');
	at = put(at, tm.tm_mday, 2, 'T');
	at = put(at, tm.tm_hour, 2, ':');
	at = put(at, tm.tm_min, 2, ':');
	at = put(at, tm.tm_sec, 2, '.');
	at = put(at, t.nsec, 9, '0') - 1;
	while (at[-1] == '0')
		at--;
	if (at[-1] == '.')
		at--;
	at[0] = 'Z';
	at[1] = '\0';
	return to;
}
