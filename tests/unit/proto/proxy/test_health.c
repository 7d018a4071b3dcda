/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/proxy/health.h"

#include "tests/lib/p2ptest.h"

static struct proxy_target target_at(unsigned port)
{
	return (struct proxy_target){.name = "x.test", .ip.port = (uint16_t)port};
}

static mono_t at_ms(int64_t ms)
{
	return mono_add_ms(MONO_ZERO, ms);
}

static bool note(struct proxy_health *h, unsigned port, enum proxy_outcome outcome, int64_t ms)
{
	struct proxy_target t = target_at(port);

	return proxy_health_note(h, &t, &(struct proxy_result){.outcome = outcome}, at_ms(ms));
}

static void a_general_failure_lasts_until_the_proxy_responds(void **state)
{
	struct proxy_health h = {0};

	(void)state;
	assert_true(note(&h, 1, PROXY_DOWN, 0));
	assert_false(note(&h, 2, PROXY_DOWN, 1));
	assert_int_equal(h.general.outcome, PROXY_DOWN);
	assert_false(note(&h, 1, PROXY_OPEN, 2));
	assert_int_equal(h.general.outcome, PROXY_PENDING);
}

static void a_failure_beside_a_working_address_does_not_block(void **state)
{
	struct proxy_target working = target_at(443);
	struct proxy_health h = {0};

	(void)state;
	assert_true(note(&h, 443, PROXY_TIMED_OUT, 0));
	assert_true(note(&h, 4100, PROXY_FORBIDDEN, 0));
	assert_string_equal(proxy_health_find_blocking(&h, at_ms(1))->target, "x.test:4100");
	proxy_health_note_data(&h, &working, at_ms(100));
	assert_null(proxy_health_find(&h, &working, at_ms(100)));
	assert_false(note(&h, 4100, PROXY_FORBIDDEN, 200));
	assert_null(proxy_health_find_blocking(&h, at_ms(5000)));
	assert_false(note(&h, 4100, PROXY_FORBIDDEN, 5000));
	assert_non_null(proxy_health_find_blocking(&h, at_ms(5000)));
	assert_null(proxy_health_find_blocking(&h, at_ms(5000 + PROXY_FAILURE_MS)));
}

static void a_full_table_replaces_its_oldest_entry(void **state)
{
	struct proxy_health h = {0};

	(void)state;
	for (unsigned i = 0; i <= PROXY_FAILURES_MAX; i++)
		assert_true(note(&h, i, PROXY_FORBIDDEN, i));
	for (unsigned i = 0; i <= PROXY_FAILURES_MAX; i++) {
		struct proxy_target t = target_at(i);

		assert_int_equal(proxy_health_find(&h, &t, at_ms(100)) != NULL, i > 0);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_general_failure_lasts_until_the_proxy_responds),
		cmocka_unit_test(a_failure_beside_a_working_address_does_not_block),
		cmocka_unit_test(a_full_table_replaces_its_oldest_entry),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
