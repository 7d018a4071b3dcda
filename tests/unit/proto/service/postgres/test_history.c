/* SPDX-License-Identifier: Apache-2.0 */
/* test_history.c: what the record of rules.h remembers about earlier timelines (rule 7). */
#include "proto/service/postgres/rules.h"
#include "tests/lib/p2ptest.h"

#define END 9160 /* of the shutdown checkpoint */

static const struct pg_record stopped = {
	.primary = {"p"}, .system = 7, .timeline = 3, .parent = 2, .fork = 5000, .position = 9000, .is_stopped = true};

static struct pg_record promote(struct pg_record r, uint32_t timeline, uint64_t position)
{
	const struct pg_copy winner = {.name = {"a"}, .system = 7, .timeline = timeline, .position = position};

	return pg_record_promotion(&r, &winner, &(struct pg_promotion){.new_origin = 1});
}

static bool may_rewind(struct pg_record r, uint32_t timeline)
{
	return pg_may_rewind(&r, timeline);
}

static void wal_beyond_a_clean_shutdown_is_neither_promoted_nor_rewound(void **state)
{
	const struct pg_record r = promote(stopped, 3, END);
	struct pg_copy late = {.name = {"b"}, .system = 7, .timeline = 3, .position = END};
	struct pg_reason why;

	(void)state;
	assert_false(pg_is_foreign(&r, &late));
	late.position += 1000;
	assert_false(pg_is_eligible(&r, &late, UINT64_MAX, &why));
	assert_string_equal(why.text, PG_IS_FOREIGN);
	assert_false(may_rewind(r, 3));
	assert_false(may_rewind(promote(r, 3, END), 3));
}

static void wal_that_the_winner_lacks_is_rewound(void **state)
{
	struct pg_record crashed = stopped;

	(void)state;
	crashed.is_stopped = false;
	assert_true(may_rewind(promote(crashed, 3, END), 3));
	assert_true(may_rewind(promote(stopped, 3, 8000), 3));
	assert_true(may_rewind(promote(stopped, 2, 5000), 3));
	assert_true(may_rewind(promote(promote(stopped, 3, END), 3, 8000), 3));
}

static void the_record_remembers_32_timelines(void **state)
{
	struct pg_record r = stopped;

	(void)state;
	while (r.timeline < 80) {
		r.is_stopped = r.timeline % 3 == 0;
		r = promote(r, r.timeline, r.position + 100);
		for (uint32_t timeline = 3; timeline < r.timeline; timeline++)
			assert_int_equal(may_rewind(r, timeline), timeline % 3 != 0 && r.timeline - timeline <= 32);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(wal_beyond_a_clean_shutdown_is_neither_promoted_nor_rewound),
		cmocka_unit_test(wal_that_the_winner_lacks_is_rewound),
		cmocka_unit_test(the_record_remembers_32_timelines),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
