/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the retry and renewal schedule. */
#include "proto/autotls/schedule.h"
#include "proto/autotls/https.h"
#include "tests/unit/proto/autotls/web.h"

static void each_failure_doubles_the_backoff_up_to_a_day(void **state)
{
	static const int64_t hours[] = {1, 2, 4, 8, 16, 24, 24};

	(void)state;
	for (unsigned i = 0; i < sizeof(hours) / sizeof(hours[0]); i++)
		assert_int_equal(autotls_retry_sec(i + 1, 0), hours[i] * 3600);
	assert_int_equal(autotls_retry_sec(1u << 31, 0), 24 * 3600);
}

static void retry_after_can_only_lengthen_the_backoff(void **state)
{
	(void)state;
	assert_int_equal(autotls_retry_sec(1, 60), 3600);
	assert_int_equal(autotls_retry_sec(1, 7200), 7200);
	assert_int_equal(autotls_retry_sec(1, 1000000), 24 * 3600);
}

static void a_certificate_is_renewed_after_two_thirds(void **state)
{
	wall_t at = autotls_renewal_time((wall_t){1000, 0}, (wall_t){1000 + 90 * 86400, 0});

	(void)state;
	assert_int_equal(at.sec, 1000 + 60 * 86400);
}

static void retry_after_is_parsed_and_capped(void **state)
{
	static const struct {
		const char *field;
		int64_t sec;
	} rows[] = {{"120", 120}, {"99999999999999999999999999", 86400}, {"-5", 0}, {"Wed, 21 Oct 2015 07:28:00 GMT", 0}, {"", 0}};
	struct response_storage s;
	char text[128];

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		(void)snprintf(text, sizeof(text), "503 Busy\r\nRetry-After: %s", rows[i].field);
		assert_int_equal(https_get_retry_after(make_response(&s, text, "")->head), rows[i].sec);
	}
	assert_int_equal(https_get_retry_after(make_response(&s, "503 Busy\r\nX: y", "")->head), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_failure_doubles_the_backoff_up_to_a_day),
		cmocka_unit_test(retry_after_can_only_lengthen_the_backoff),
		cmocka_unit_test(a_certificate_is_renewed_after_two_thirds),
		cmocka_unit_test(retry_after_is_parsed_and_capped),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
