/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/timestamp.h"

#include <stdio.h>
#include <strings.h>

#include "proto/base/err.h"
#include "proto/base/number.h"
#include "proto/base/quantity.h"
#include "proto/base/rfc3339.h"
#include "proto/base/text.h"

#define DATE_LEN  10
#define UNIX_DIGITS 10 /* of a Unix time in seconds */
#define DAY_SEC   86400
#define TEXT_SIZE (2 * RFC3339_TEXT_MAX) /* rfc3339_parse() refuses a text that was cut to this size */

/* Adds the parts that RFC 3339 requires, and leaves all validation to its parser. */
static int parse_on_date(const char *date, const char *time, wall_t *ret)
{
	size_t len = strspn(time, "0123456789:.");
	const char *zone = time + len + strspn(time + len, " ");
	const char *padding = strcspn(time, ":") == 1 ? "0" : "";
	const char *seconds = len <= strlen("09:00") ? ":00" : "";
	char full[TEXT_SIZE];

	if (!*zone || strcasecmp(zone, "UTC") == 0)
		zone = "Z";
	(void)snprintf(full, sizeof(full), "%.*sT%s%.*s%s%s", DATE_LEN, date, padding, (int)len, time, seconds, zone);
	return rfc3339_parse(bytes_str(full), ret);
}

int timestamp_parse(const char *text, wall_t *ret)
{
	if (strlen(text) == DATE_LEN)
		return parse_on_date(text, "00:00", ret);
	if (strlen(text) > DATE_LEN && strchr("Tt ", text[DATE_LEN]))
		return parse_on_date(text, text + DATE_LEN + 1, ret);
	return P2P_ERR_INVALID;
}

static int parse_month_and_day(const char *text, const char *today, wall_t *ret)
{
	static const char months[] = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec ";
	char day[TEXT_SIZE], date[TEXT_SIZE];
	size_t month = 0;
	bool is_last_year;

	while (month < 12 && strncasecmp(text, months + 4 * month, 4) != 0)
		month++;
	if (month == 12 || strlen(text) > strlen("Jan 02"))
		return P2P_ERR_INVALID;
	(void)snprintf(day, sizeof(day), "%02zu-%s%.2s", month + 1, strlen(text + 4) == 1 ? "0" : "", text + 4);
	is_last_year = strcmp(day, today + strlen("2027-")) > 0;
	(void)snprintf(date, sizeof(date), "%d-%.5s", (int)number_first(today) - is_last_year, day);
	return timestamp_parse(date, ret);
}

static bool parse_age(const char *text, int64_t *ret_ms)
{
	const char *last_word = strrchr(text, ' ');
	size_t age_len = last_word && strcmp(last_word, " ago") == 0 ? (size_t)(last_word - text) : strlen(text);
	char age[TEXT_SIZE];

	return text_copy(age, sizeof(age), bytes_of(text, age_len)) && quantity_parse_ms(age, ret_ms) == 0;
}

bool timestamp_is_unambiguous(const char *text)
{
	const char *time = strchr(text, ':');
	int64_t ms;

	if (parse_age(text, &ms))
		return true;
	return time && time[strspn(time, "0123456789:. ")] != '\0'; /* only a zone can follow */
}

int timestamp_parse_past(const char *text, wall_t now, wall_t *ret)
{
	char today[RFC3339_SIZE];
	int64_t ms;

	/* As an age, such a number would be more than 30 years. A longer one is probably in milliseconds. */
	if (strlen(text) >= UNIX_DIGITS && text[strspn(text, "0123456789")] == '\0') {
		if (strlen(text) > UNIX_DIGITS || number_first(text) > now.sec)
			return P2P_ERR_INVALID;
		*ret = (wall_t){.sec = (int64_t)number_first(text)};
		return 0;
	}
	if (parse_age(text, &ms)) {
		*ret = wall_add_ns(wall_add_sec(now, -(ms / 1000)), -(ms % 1000) * NS_PER_MS);
		return 0;
	}
	if (parse_on_date(rfc3339_text(now, today), text, ret) == 0) {
		ret->sec += DAY_SEC; /* in its zone, the next day may have begun */
		while (wall_cmp(*ret, now) > 0)
			ret->sec -= DAY_SEC;
		return 0;
	}
	return timestamp_parse(text, ret) == 0 ? 0 : parse_month_and_day(text, today, ret);
}
