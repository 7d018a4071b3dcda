/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/membership/names.h"

#include <stdio.h>

#include "tests/lib/p2ptest.h"

#define WEB BYTES_LIT("web1")

static const wall_t day = {1766000000, 0};

static struct peer_id peer(uint8_t n)
{
	struct peer_id id = {.len = 38, .at = {0, 36, 8, 1, 18, 32}};

	id.at[37] = n;
	return id;
}

static void the_first_owner_keeps_a_name_for_30_days_after_releasing_it(void **state)
{
	struct peer_id a = peer(1), b = peer(2);
	struct name_owner o, other;
	struct names n = {0};

	(void)state;
	assert_false(names_owner(&n, WEB, day, &o));
	assert_true(names_claim(&n, WEB, &a, day, &o));
	assert_string_equal(o.name, "web1");
	assert_true(names_claim(&n, WEB, &a, day, &o));
	assert_string_equal(o.name, ""); /* nothing to store */
	assert_false(names_claim(&n, BYTES_LIT("WEB1"), &b, day, &o));
	assert_false(names_claim(&n, WEB, &b, wall_add_sec(day, 2 * NAMES_KEPT_SEC), &o));
	assert_false(names_release(&n, WEB, &b, day, &o, &other));
	assert_true(names_release(&n, WEB, &a, day, &o, &other));
	assert_false(names_claim(&n, WEB, &b, wall_add_sec(day, NAMES_KEPT_SEC - 1), &o));
	assert_true(names_claim(&n, WEB, &b, wall_add_sec(day, NAMES_KEPT_SEC), &o));
	assert_true(peer_id_eq(&o.peer, &b));
	names_deinit(&n);
}

static void the_owner_can_reclaim_a_released_name(void **state)
{
	struct peer_id a = peer(1), b = peer(2);
	struct name_owner o, other;
	struct names n = {0};

	(void)state;
	assert_true(names_claim(&n, WEB, &a, day, &o));
	assert_true(names_release(&n, WEB, &a, day, &o, &other));
	assert_true(names_claim(&n, WEB, &a, day, &o));
	assert_true(wall_is_zero(o.left) && peer_id_eq(&o.peer, &a));
	assert_false(names_claim(&n, WEB, &b, wall_add_sec(day, NAMES_KEPT_SEC), &o));
	names_deinit(&n);
}

static void an_accepted_name_changes_its_owner(void **state)
{
	struct peer_id a = peer(1), b = peer(2);
	struct names n = {0};
	struct name_owner o;

	(void)state;
	assert_true(names_claim(&n, WEB, &a, day, &o));
	names_accept(&n, WEB, &b, &o);
	assert_true(peer_id_eq(&o.peer, &b));
	assert_true(names_claim(&n, WEB, &b, day, &o));
	assert_false(names_claim(&n, WEB, &a, day, &o));
	names_deinit(&n);
}

static void a_peer_keeps_a_limited_number_of_former_names(void **state)
{
	struct peer_id a = peer(1), b = peer(2);
	struct name_owner o, forgotten;
	struct names n = {0};
	char name[16];

	(void)state;
	assert_true(names_claim(&n, WEB, &b, day, &o));
	assert_true(names_release(&n, WEB, &b, day, &o, &forgotten));
	for (int i = 0; i <= NAMES_PAST_MAX; i++) {
		(void)snprintf(name, sizeof(name), "n%d", i);
		assert_true(names_claim(&n, bytes_str(name), &a, day, &o));
		assert_true(names_release(&n, bytes_str(name), &a, wall_add_sec(day, i), &o, &forgotten));
		assert_string_equal(forgotten.name, i < NAMES_PAST_MAX ? "" : "n0");
	}
	assert_true(peer_id_is_none(&forgotten.peer));
	assert_false(names_owner(&n, BYTES_LIT("n0"), day, &o));
	assert_true(names_owner(&n, BYTES_LIT("n1"), day, &o));
	assert_true(names_owner(&n, WEB, day, &o)); /* an older claim by another node */
	names_deinit(&n);
}

static void a_stored_name_counts_until_it_expires(void **state)
{
	struct name_owner o = {.name = "web1", .peer = peer(1), .left = day}, got;
	struct names n = {0};

	(void)state;
	assert_false(names_load(&n, &o, wall_add_sec(day, NAMES_KEPT_SEC)));
	assert_true(names_load(&n, &o, day));
	assert_true(names_owner(&n, WEB, day, &got));
	assert_true(peer_id_eq(&got.peer, &o.peer));
	names_deinit(&n);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_first_owner_keeps_a_name_for_30_days_after_releasing_it),
		cmocka_unit_test(the_owner_can_reclaim_a_released_name),
		cmocka_unit_test(an_accepted_name_changes_its_owner),
		cmocka_unit_test(a_peer_keeps_a_limited_number_of_former_names),
		cmocka_unit_test(a_stored_name_counts_until_it_expires),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
