/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/timestamp.h"

#include <time.h>

#include "proto/base/rfc3339.h"
#include "proto/base/rng.h"
#include "tests/lib/p2ptest.h"

static void typed_times_are_completed(void **state)
{
	static const char *const good[][2] = {{"2027-01-01", "2027-01-01T00:00:00Z"},
		{"2027-01-01 09:00", "2027-01-01T09:00:00Z"}, {"2027-01-01 9:00:01 UTC", "2027-01-01T09:00:01Z"},
		{"2027-01-01 09:00 +01:00", "2027-01-01T08:00:00Z"}, {"09:44:03.250", "2027-01-02T09:44:03.25Z"},
		{"20:00:00Z", "2027-01-02T20:00:00Z"}, {"20:01", "2027-01-01T20:01:00Z"},
		{"03:00+08:00", "2027-01-02T19:00:00Z"}, {"23:00-08:00", "2027-01-02T07:00:00Z"},
		{"Jan 2", "2027-01-02T00:00:00Z"}, {"Jan 03", "2026-01-03T00:00:00Z"}, {"90", "2027-01-02T19:58:30Z"},
		{"1500ms", "2027-01-02T19:59:58.5Z"}, {"1 d 2 h ago", "2027-01-01T18:00:00Z"},
		{"1798761600", "2027-01-01T00:00:00Z"}};
	static const char *const bad[] = {"", " ago", "2027-02-29", "2027-01", "01/02/2027", "2027-01-01 09", "24:00",
		"9:5", "09:00 CET", "09:00 pm", "09:00 ago", "Jan ", "Jan 32", "Jan 2027", "2027-01-01x09:00",
		"1798761600000", "1898761600"};
	char text[RFC3339_SIZE];
	wall_t now, at;

	(void)state;
	assert_ok(timestamp_parse("2027-01-02T20:00:00Z", &now));
	for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++) {
		assert_that(timestamp_parse_past(good[i][0], now, &at) == 0, good[i][0]);
		assert_string_equal(rfc3339_text(at, text), good[i][1]);
	}
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		assert_that(timestamp_parse_past(bad[i], now, &at) == P2P_ERR_INVALID, bad[i]);
	assert_err(timestamp_parse("2h", &at), P2P_ERR_INVALID);
}

static void assert_read_as(const char *text, wall_t now, wall_t expected)
{
	wall_t at;

	assert_that(timestamp_parse_past(text, now, &at) == 0 && wall_cmp(at, expected) == 0, text);
}

static void printed_times_are_read_back(void **state)
{
	char text[RFC3339_SIZE];
	struct rng_seeded r;

	(void)state;
	rng_seed(&r, 1);
	for (int i = 0; i < 20000; i++) {
		wall_t at = {(int64_t)rng_below(&r.rng, INT32_MAX), (int32_t)rng_below(&r.rng, NS_PER_SEC)};
		int64_t age_sec = (int64_t)rng_below(&r.rng, 86400);
		wall_t now = wall_add_sec(at, age_sec);
		struct tm parts;

		assert_read_as(rfc3339_text(at, text), now, at);
		assert_non_null(gmtime_r(&(time_t){(time_t)at.sec}, &parts));
		assert_true(strftime(text, sizeof(text), "%T", &parts));
		assert_read_as(text, now, (wall_t){at.sec, 0});
		assert_true(strftime(text, sizeof(text), "%b %d", &parts));
		assert_read_as(text, wall_add_sec(at, 364 * age_sec), (wall_t){at.sec - at.sec % 86400, 0});
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(typed_times_are_completed),
		cmocka_unit_test(printed_times_are_read_back),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
