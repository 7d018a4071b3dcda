/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/quantity.h"

#include "proto/base/rng.h"
#include "tests/lib/p2ptest.h"

struct spelling {
	const char *text;
	int64_t value;
};

static void check_spellings(int (*parse)(const char *, int64_t *), const struct spelling *list)
{
	for (int64_t n; list->text; list++)
		assert_that(parse(list->text, &n) == 0 && n == list->value, list->text);
}

static void durations_have_units(void **state)
{
	static const struct spelling simple[] = {{"500ms", 500}, {"30s", 30000}, {"7", 7000}, {"5m", 300000},
		{"2h", 7200000}, {"365d", 31536000000}, {"0s", 0}, {" +010s", 10000}, {"-0", 0},
		{"9223372036854775807ms", INT64_MAX}, {0}};
	static const struct spelling others[] = {{"5 s", 5000}, {"1.5s", 1500}, {"0.5", 500}, {"1m30s", 90000},
		{"2 d 3 h", 183600000}, {"6 min", 360000}, {"1 day", 86400000}, {"2 weeks", 1209600000}, {"0.01 ms", 1},
		{"1s ", 1000}, {0}};
	static const char *const bad[] = {"", " ", "s", "-1s", "-0.5s", "1m-1s", "5x", "1M", "1 month", "1m30",
		"1 000s", "1,5s", "1.s", "1.2.3s", "1e3", "0x10", "1mss", "99999999999999999999s",
		"9223372036854775807ms1ms"};
	int64_t ms = 42;

	(void)state;
	check_spellings(quantity_parse_ms, simple);
	check_spellings(quantity_parse_ms, others);
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		assert_that(quantity_parse_ms(bad[i], &ms) == P2P_ERR_INVALID && ms == 42, bad[i]);
}

static void sizes_have_units(void **state)
{
	static const struct spelling simple[] = {{"0", 0}, {"5000", 5000}, {"7B", 7}, {"3KiB", 3072},
		{"128MiB", 134217728}, {"64GiB", 68719476736}, {0}};
	static const struct spelling others[] = {{"1.5 GiB", 1610612736}, {"1.5 kB", 1500}, {"5MB", 5000000},
		{"1M", 1048576}, {"1mib", 1048576}, {"0.999999TiB", 1099510528265}, {0}};
	static const char *const bad[] = {"", "MiB", "-1", "5x", "1Mb", "1m", "1,024", "1.024", "9999999999GiB"};
	int64_t bytes;

	(void)state;
	check_spellings(quantity_parse_bytes, simple);
	check_spellings(quantity_parse_bytes, others);
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		assert_that(quantity_parse_bytes(bad[i], &bytes) == P2P_ERR_INVALID, bad[i]);
}

static void printed_durations_are_read_back(void **state)
{
	char text[QUANTITY_SPAN_SIZE], again[QUANTITY_SPAN_SIZE];
	struct rng_seeded r;

	(void)state;
	rng_seed(&r, 1);
	for (int i = 0; i < 20000; i++) {
		int64_t n = (int64_t)rng_below(&r.rng, UINT64_C(2) << i % 40) * (i % 3 ? 1 : 1000), ms;

		assert_ok(quantity_parse_ms(quantity_format_ms(n, text), &ms));
		assert_that(ms == n, text);
		assert_ok(quantity_parse_ms(quantity_format_span(n, text), &ms));
		assert_string_equal(quantity_format_span(ms / 1000, again), text);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(durations_have_units),
		cmocka_unit_test(sizes_have_units),
		cmocka_unit_test(printed_durations_are_read_back),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
