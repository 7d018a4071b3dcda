/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/membership/verify_limits.h"

#include "tests/lib/p2ptest.h"

static const struct verify_conn honest;

static struct maddr addr_of(unsigned n)
{
	struct maddr a;

	maddr_from_ip_tcp(&(struct maddr_ip){.family = 4, .ip = {10, 0, 0, (uint8_t)n}, .port = 4100}, &a);
	return a;
}

/* The number of signatures that may be checked in a row for `a`. */
static unsigned count_checks(struct verify_limits *s, const struct maddr *a, mono_t now)
{
	unsigned n = 0;

	while (n < 1000 && verify_take_check(s, &honest, a, now) == 0)
		n++;
	return n;
}

static void one_address_gets_four_checks_per_second(void **state)
{
	struct verify_limits s = {0};
	struct maddr a = addr_of(1), b = addr_of(2);
	mono_t now = t0;
	int64_t wait;

	(void)state;
	assert_int_equal(count_checks(&s, &a, now), VERIFY_SOURCE_BURST);
	now = mono_add_ms(now, 1000);
	assert_int_equal(count_checks(&s, &a, now), 4);
	assert_int_equal(count_checks(&s, &b, now), 16); /* all together get twenty per second */
	wait = verify_take_check(&s, &honest, &a, now);
	assert_int_equal(wait, VERIFY_SOURCE_MS + 1);
	/* The retry succeeds at the stated time, and not earlier. */
	assert_int_not_equal(verify_take_check(&s, &honest, &a, mono_add_ms(now, wait - 2)), 0);
	assert_int_equal(verify_take_check(&s, &honest, &a, mono_add_ms(now, wait)), 0);
	verify_limits_deinit(&s);
}

static void one_site_is_one_source(void **state)
{
	struct maddr near, far, none = MADDR_NONE;
	struct verify_limits s = {0};

	(void)state;
	assert_ok(maddr_parse(BYTES_LIT("/ip6/2001:db8:1:200::1/tcp/1"), &near));
	assert_int_equal(count_checks(&s, &near, t0), VERIFY_SOURCE_BURST);
	s.all = (struct bucket){0}; /* as if there were no overall limit */
	assert_ok(maddr_parse(BYTES_LIT("/ip6/2001:db8:1:2ff:9::1/udp/2"), &near));
	assert_int_equal(count_checks(&s, &near, t0), 0);
	assert_ok(maddr_parse(BYTES_LIT("/ip6/2001:db8:1:300::1/tcp/1"), &far));
	assert_int_equal(count_checks(&s, &far, t0), VERIFY_SOURCE_BURST);
	s.all = (struct bucket){0};
	assert_int_equal(count_checks(&s, &none, t0), VERIFY_SOURCE_BURST);
	s.all = (struct bucket){0};
	assert_int_equal(count_checks(&s, &none, t0), 0);
	verify_limits_deinit(&s);
}

static void other_addresses_do_not_reset_a_count(void **state)
{
	struct verify_limits s = {0};
	struct maddr a = addr_of(1);
	mono_t now = t0;

	(void)state;
	assert_int_equal(count_checks(&s, &a, now), VERIFY_SOURCE_BURST);
	for (unsigned i = 2; i < 80; i++) {
		struct maddr b = addr_of(i);

		now = mono_add_ms(now, 50);
		assert_int_equal(verify_take_check(&s, &honest, &b, now), 0);
	}
	/* 3.9 s later: fifteen of its twenty tokens have returned. */
	s.all = (struct bucket){0};
	assert_int_equal(count_checks(&s, &a, now), 15);
	verify_limits_deinit(&s);
}

static void invalid_signatures_block_only_their_connection(void **state)
{
	struct verify_limits s = {0};
	struct verify_conn forger = {0};
	struct maddr a = addr_of(1);

	(void)state;
	for (unsigned i = 0; i < VERIFY_FORGED_BURST; i++) {
		assert_int_equal(verify_take_check(&s, &forger, &a, t0), 0);
		verify_note_forged(&forger, t0);
	}
	assert_int_equal(verify_take_check(&s, &forger, &a, t0), VERIFY_FORGED_MS + 1);
	assert_int_equal(count_checks(&s, &a, t0), VERIFY_SOURCE_BURST - VERIFY_FORGED_BURST);
	verify_limits_deinit(&s);
}

static void parsing_is_limited_by_size(void **state)
{
	const size_t full = (size_t)VERIFY_READ_KIB * 1024;
	struct verify_conn conn = {0};

	(void)state;
	assert_int_equal(verify_take_read(&conn, full - 1, t0), 0);
	assert_int_equal(verify_take_read(&conn, 1024, t0), 2 * VERIFY_READ_MS + 1);
	assert_int_equal(verify_take_read(&conn, full, t0), 0); /* it is too large to be parsed */
	assert_int_equal(verify_take_read(&conn, 1, mono_add_ms(t0, VERIFY_READ_MS)), 0);
}

static void a_connection_gets_one_claim(void **state)
{
	struct verify_conn conn = {0};

	(void)state;
	assert_true(verify_take_claim(&conn));
	assert_false(verify_take_claim(&conn));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(one_address_gets_four_checks_per_second),
		cmocka_unit_test(one_site_is_one_source),
		cmocka_unit_test(other_addresses_do_not_reset_a_count),
		cmocka_unit_test(invalid_signatures_block_only_their_connection),
		cmocka_unit_test(parsing_is_limited_by_size),
		cmocka_unit_test(a_connection_gets_one_claim),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
