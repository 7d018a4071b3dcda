/* SPDX-License-Identifier: Apache-2.0 */
/* Routine events push no others out of a query or out of the table. */
#include "daemon/store/parts.h"

#include "proto/p2pos/history.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/store_bench.h"

#define NOW_SEC 1700000000

static struct store_bench b;

static int set_up(void **state)
{
	(void)state;
	bench_make(&b);
	return bench_open(&b);
}

static int tear_down(void **state)
{
	(void)state;
	bench_remove(&b);
	return 0;
}

static size_t query(uint64_t max_routine)
{
	const struct store_query q = {.presence = true,
		.since = WALL_ZERO,
		.until = WALL_ZERO,
		.newest_first = true,
		.limit = 32,
		.limits_routine = true,
		.max_routine = max_routine};

	assert_ok(bench_query(&b, &q));
	return b.row_count;
}

static void put(enum store_presence_kind kind, const char *reason)
{
	store_put_presence(b.store, &(struct store_presence){.at = {NOW_SEC, 0},
					    .peer = bench_peer(1),
					    .kind = kind,
					    .rtt_ms = -1,
					    .reason = reason});
}

static void the_query_and_the_events_agree_on_what_is_routine(void **state)
{
	static const char *const reasons[] = {"a", "a token=1 outcome=succeeded exit_code=0",
		"a token=1 outcome=failed", "a token=1 from=b cause=released", "a token=1 from=b cause=expired"};

	(void)state;
	for (enum store_presence_kind kind = STORE_UP; kind <= STORE_JOB_RUN; kind++)
		for (size_t i = 0; i < sizeof(reasons) / sizeof(reasons[0]); i++) {
			int64_t newest = query(1) ? b.rows[0].id : 0;

			put(kind, reasons[i]);
			assert_int_equal(query(0) && b.rows[0].id > newest,
				!history_is_routine(store_presence_name(kind), reasons[i]));
		}
}

static void a_failure_outlasts_any_number_of_routine_rows(void **state)
{
	(void)state;
	put(STORE_DOWN, "silence");
	bench_close(&b);
	bench_sql(&b, STORE_DB_NAME,
		"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<20) "
		"INSERT INTO presence_events SELECT i*50000,1700000001000000+i,'','lease_taken','',NULL,'a' FROM n");
	assert_ok(bench_open(&b));
	store_retain(b.store, (wall_t){NOW_SEC + 100, 0});
	assert_int_equal(query(1), 2);
	assert_string_equal(b.rows[0].what, "lease_taken");
	assert_string_equal(b.rows[1].what, "down");
	assert_int_equal(bench_sql_int(&b, "SELECT count(*) FROM presence_events"), 1 + 8);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(the_query_and_the_events_agree_on_what_is_routine, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_failure_outlasts_any_number_of_routine_rows, set_up, tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
