/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/release/version.h"

#include <stdio.h>

#include "proto/base/rng.h"
#include "tests/lib/p2ptest.h"

static int64_t rank(const char *text)
{
	return version_rank(bytes_str(text));
}

static void versions_are_ordered(void **state)
{
	static const char *const sorted[] = {"19700101-0001-dev", "20251231-2359", "20260101-0000-dev", "20260101-0000",
		"20260101-0001-dev", "20260228-2359", "20260301-0000", "99991231-2359"};

	(void)state;
	for (size_t i = 1; i < sizeof(sorted) / sizeof(sorted[0]); i++)
		assert_that(rank(sorted[i - 1]) < rank(sorted[i]), sorted[i]);
	assert_true(rank("v20260101-0000") == rank("20260101-0000"));
	assert_true(version_is_dev(rank("20260101-0000-dev")) && !version_is_dev(rank("20260101-0000")));
}

static void invalid_versions_are_refused(void **state)
{
	static const char *const others[] = {"", "v", "1.2.3", "latest", "20260101", "20260101-000", "20260101-00000", "20260101-0000-",
		"20260101-0000-rc", "20260101-0000-dev ", "20260101-0000-devel", "20260229-0000", "20261301-0000", "20260101-2400",
		"20260101-0060", "2026010a-0000", " 20260101-000", "20260101_0000", "vv20260101-0000", "V20260101-0000", "+0260101-0000"};

	(void)state;
	for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
		assert_that(rank(others[i]) == 0, others[i]);
	assert_true(version_rank(BYTES_NONE) == 0);
}

/* Versions sort like their text, except that -dev comes first. */
static void ranks_follow_the_text_order(void **state)
{
	char text[2][32];
	struct rng_seeded r;

	(void)state;
	rng_seed(&r, 14);
	for (int i = 0; i < 20000; i++) {
		int64_t ranks[2];
		int by_text;

		for (int n = 0; n < 2; n++) {
			unsigned made[5] = {2026 + (unsigned)rng_below(&r.rng, 2), 1 + (unsigned)rng_below(&r.rng, 12),
				1 + (unsigned)rng_below(&r.rng, 28), (unsigned)rng_below(&r.rng, 24), (unsigned)rng_below(&r.rng, 60)};

			(void)snprintf(text[n], sizeof(text[n]), "%04u%02u%02u-%02u%02u%s", made[0], made[1], made[2], made[3], made[4],
				rng_below(&r.rng, 2) ? "-dev" : "");
			ranks[n] = rank(text[n]);
			assert_that(ranks[n] > 0, text[n]);
		}
		by_text = memcmp(text[0], text[1], 13);
		if (by_text == 0)
			by_text = (strlen(text[0]) < strlen(text[1])) - (strlen(text[0]) > strlen(text[1]));
		assert_that((ranks[0] > ranks[1]) - (ranks[0] < ranks[1]) == (by_text > 0) - (by_text < 0), text[0]);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(versions_are_ordered),
		cmocka_unit_test(invalid_versions_are_refused),
		cmocka_unit_test(ranks_follow_the_text_order),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
