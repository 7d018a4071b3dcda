/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/sources.h"

#include "tests/lib/p2ptest.h"

static const wall_t noon = {1780315200, 0};

static struct maddr_ip ip_of(unsigned n)
{
	return (struct maddr_ip){.family = 4,
		.ip = {10, (uint8_t)(n >> 16), (uint8_t)(n >> 8), (uint8_t)n},
		.port = 4100};
}

static struct maddr addr_of(unsigned n)
{
	struct maddr_ip ip = ip_of(n);
	struct maddr a;

	maddr_from_ip_tcp(&ip, &a);
	return a;
}

static bool known(const struct sources *s, unsigned n, wall_t wall)
{
	struct maddr_ip ip = ip_of(n);

	ip.port = 9; /* the port says nothing */
	return sources_is_known(s, &ip, wall);
}

static void members_are_remembered_for_a_week(void **state)
{
	struct sources s = {0};
	struct maddr a = addr_of(1), fixed = addr_of(2);

	(void)state;
	sources_note(&s, &a, false, noon);
	sources_note(&s, &fixed, true, noon);
	assert_true(known(&s, 1, wall_add_sec(noon, SOURCES_KNOWN_SEC)));
	assert_false(known(&s, 1, wall_add_sec(noon, SOURCES_KNOWN_SEC + 1)));
	assert_true(known(&s, 2, wall_add_sec(noon, 10 * SOURCES_KNOWN_SEC)));
	assert_false(known(&s, 3, noon));
	sources_deinit(&s);
}

static void the_longest_unseen_makes_room(void **state)
{
	struct sources s = {0};
	struct maddr fixed = addr_of(999999);

	(void)state;
	sources_note(&s, &fixed, true, wall_add_sec(noon, -1000));
	for (unsigned i = 0; i < SOURCES_KNOWN_MAX + 100; i++) {
		struct maddr a = addr_of((i * 7919) % 100003);

		sources_note(&s, &a, false, wall_add_sec(noon, i));
	}
	assert_int_equal(s.known_count, SOURCES_KNOWN_MAX);
	assert_true(known(&s, 999999, noon));
	assert_false(known(&s, 0, noon)); /* the first one */
	assert_true(known(&s, ((SOURCES_KNOWN_MAX + 99) * 7919) % 100003, noon));
	sources_deinit(&s);
}

/* How many signatures in a row may be checked for `n` at `now`. */
static unsigned checks(struct sources *s, const struct maddr *a, mono_t now)
{
	unsigned n = 0;

	while (n < 1000 && sources_check(s, a, now) == 0)
		n++;
	return n;
}

static void a_source_makes_us_check_four_signatures_a_second(void **state)
{
	struct sources s = {0};
	struct maddr a = addr_of(1), b = addr_of(2);
	mono_t now = t0;
	int64_t wait;

	(void)state;
	assert_int_equal(checks(&s, &a, now), SOURCES_CHECK_BURST);
	now = mono_add_ms(now, 1000);
	assert_int_equal(checks(&s, &a, now), 4);
	assert_int_equal(checks(&s, &b, now), 16); /* of all together twenty a second */
	wait = sources_check(&s, &a, now);
	assert_in_range(wait, 1, 251);
	/* At the time that was said there is one, and not before. */
	assert_int_not_equal(sources_check(&s, &a, mono_add_ms(now, wait - 2)), 0);
	assert_int_equal(sources_check(&s, &a, mono_add_ms(now, wait)), 0);
	sources_deinit(&s);
}

static void one_site_is_one_source(void **state)
{
	struct maddr near, far, none = MADDR_NONE;
	struct sources s = {0};

	(void)state;
	assert_ok(maddr_parse(BYTES_LIT("/ip6/2001:db8:1:200::1/tcp/1"), &near));
	assert_int_equal(checks(&s, &near, t0), SOURCES_CHECK_BURST);
	s.checks = (struct bucket){0}; /* as if there were no bound on all */
	assert_ok(maddr_parse(BYTES_LIT("/ip6/2001:db8:1:2ff:9::1/udp/2"), &near));
	assert_int_equal(checks(&s, &near, t0), 0);
	assert_ok(maddr_parse(BYTES_LIT("/ip6/2001:db8:1:300::1/tcp/1"), &far));
	assert_int_equal(checks(&s, &far, t0), SOURCES_CHECK_BURST);
	s.checks = (struct bucket){0};
	assert_int_equal(checks(&s, &none, t0), SOURCES_CHECK_BURST);
	s.checks = (struct bucket){0};
	assert_int_equal(checks(&s, &none, t0), 0);
	sources_deinit(&s);
}

static void a_crowd_does_not_wash_anybodys_count_away(void **state)
{
	struct sources s = {0};
	struct maddr a = addr_of(1);
	mono_t now = t0;

	(void)state;
	assert_int_equal(checks(&s, &a, now), SOURCES_CHECK_BURST);
	for (unsigned i = 2; i < 80; i++) {
		struct maddr b = addr_of(i);

		now = mono_add_ms(now, 50);
		assert_int_equal(sources_check(&s, &b, now), 0);
	}
	/* 3.9 s later: fifteen of its twenty have come back. */
	s.checks = (struct bucket){0};
	assert_int_equal(checks(&s, &a, now), 15);
	sources_deinit(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(members_are_remembered_for_a_week),
		cmocka_unit_test(the_longest_unseen_makes_room),
		cmocka_unit_test(a_source_makes_us_check_four_signatures_a_second),
		cmocka_unit_test(one_site_is_one_source),
		cmocka_unit_test(a_crowd_does_not_wash_anybodys_count_away),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
