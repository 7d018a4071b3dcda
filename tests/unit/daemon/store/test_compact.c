/* SPDX-License-Identifier: Apache-2.0 */
#include <sqlite3.h>

#include "daemon/store/db.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/store_bench.h"

#define MIB ((int64_t)1024 * 1024)

static void on_chore(void *bench, int err, const char *text)
{
	(void)text;
	bench_done(bench, err);
}

static void compacting_frees_the_deleted_rows_in_bounded_memory(void **state)
{
	static struct store_bench b;
	int64_t memory;

	(void)state;
	bench_make(&b);
	assert_ok(bench_open(&b));
	bench_close(&b);
	bench_sql(&b, "p2pos.db",
		"CREATE TABLE ballast(id INTEGER PRIMARY KEY, data BLOB);"
		"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<16000) "
		"INSERT INTO ballast SELECT i, zeroblob(1000) FROM n;"
		"DELETE FROM ballast WHERE id<=8000");
	assert_ok(bench_open(&b));
	memory = sqlite3_memory_used();
	assert_true(memory > 0);
	(void)sqlite3_memory_highwater(1);
	assert_ok(store_chore(b.store, STORE_COMPACT, NULL, on_chore, &b));
	bench_wait(&b, 1);
	assert_ok(b.last_err);
	assert_in_range(sqlite3_memory_highwater(0) - memory, 0, MIB);
	assert_in_range(
		bench_sql_int(&b, "PRAGMA page_count") * bench_sql_int(&b, "PRAGMA page_size"), 7 * MIB, 9 * MIB);
	assert_int_equal(bench_sql_int(&b, "SELECT count(*) FROM ballast"), 8000);
	bench_remove(&b);
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(compacting_frees_the_deleted_rows_in_bounded_memory)};

	db_set_up_library();
	if (sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 1) != SQLITE_OK)
		return 1;
	return cmocka_run_group_tests(tests, NULL, NULL);
}
