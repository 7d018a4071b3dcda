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

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(members_are_remembered_for_a_week),
		cmocka_unit_test(the_longest_unseen_makes_room),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
