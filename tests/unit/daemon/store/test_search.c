/* SPDX-License-Identifier: Apache-2.0 */
/* A query with a filter searches the whole history, in steps that let lease records pass. */
#include "daemon/store/parts.h"

#include "tests/lib/p2ptest.h"
#include "tests/lib/store_bench.h"

#define NOW_SEC 1700000000

static struct store_bench b;
static struct store_query q;

static int set_up(void **state)
{
	(void)state;
	q = (struct store_query){.states = true,
		.presence = true,
		.snapshots = true,
		.self = bench_peer(0),
		.since = WALL_ZERO,
		.until = WALL_ZERO,
		.newest_first = true,
		.limit = 32};
	bench_make(&b);
	return bench_open(&b);
}

static int tear_down(void **state)
{
	(void)state;
	bench_remove(&b);
	return 0;
}

static void put(enum store_presence_kind kind, unsigned peer, const char *reason)
{
	store_put_presence(b.store,
		&(struct store_presence){
			.at = {NOW_SEC, 0}, .peer = bench_peer(peer), .kind = kind, .rtt_ms = -1, .reason = reason});
}

/* `peer` is negative for any. */
static size_t search(const char *service, int peer)
{
	const struct peer_id id = bench_peer(peer < 0 ? 0 : (unsigned)peer);

	(void)snprintf(q.filter.service, sizeof(q.filter.service), "%s", service);
	q.filter.peer[0] = '\0';
	if (peer >= 0)
		(void)peer_id_text(&id, q.filter.peer);
	assert_ok(bench_query(&b, &q));
	return b.row_count;
}

/* Adds 20,000 runs of a job, three at each time. Of the rows around the end of the first step, 21 are about "rare". */
static void fill(void)
{
	bench_close(&b);
	bench_sql(&b, STORE_DB_NAME,
		"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<20000) "
		"INSERT INTO presence_events SELECT NULL,1700000001000000+i/3,'','job_run','',NULL,"
		"CASE WHEN abs(i-15000)<=10 THEN 'rare' ELSE 'tick' END||' token=1 outcome=succeeded' FROM n");
	assert_ok(bench_open(&b));
}

static void each_kind_of_event_is_found_by_its_subject(void **state)
{
	char moved[HISTORY_CHANGE_SIZE];

	(void)state;
	put(STORE_SERVICE_MOVED, 1,
		history_change_text(&(struct history_change){.subject = "web", .previous = bench_peer(2)}, moved));
	put(STORE_SERVICE_STARTED, 1, "web2 token=1");
	put(STORE_LEASE_REFUSED, 0, "web: no quorum");
	put(STORE_LEASE_LOST, 0, LEASE_JOB_PREFIX "web");
	put(STORE_PROBLEM, 3, "service_down web: it is down");
	put(STORE_PROBLEM, 3, "web: has no subject");
	put(STORE_DOWN, 2, "web");
	put(STORE_STARTED, 0, "");
	put(STORE_CLOCK_JUMP, 0, "+60.000 s");
	assert_ok(bench_snapshot(&b, 1, 1));
	assert_ok(store_put_state(
		b.store, &(struct store_state){.at = {NOW_SEC, 0}, .prev = "a", .next = "b"}, NULL, NULL));
	assert_int_equal(search("web", -1), 4);
	assert_int_equal(search("we", -1), 0);
	assert_int_equal(search("web", 2), 1);
	assert_int_equal(search("", 2), 2);
	assert_int_equal(search("", 0), 6);
	q.filter.keeps_context = true;
	assert_int_equal(search("web", 2), 2);
	assert_int_equal(search("", 2), 4);
}

static void the_limit_counts_the_matches(void **state)
{
	(void)state;
	put(STORE_SERVICE_MOVED, 1, "web token=2");
	fill();
	assert_int_equal(search("web", -1), 1);
	assert_int_equal(search("", 1), 1);
	assert_int_equal(search("rare", -1), 21);
	for (size_t i = 1; i < b.row_count; i++)
		assert_int_equal(b.rows[i].id, b.rows[i - 1].id - 1);
	q.limit = 15;
	assert_int_equal(search("rare", -1), 15);
	q.since = (wall_t){NOW_SEC + 1, 0};
	assert_int_equal(search("web", -1), 0);
}

static unsigned searches_done, searches_before_lease;

static void on_rows(void *arg, int err, const struct store_row *rows, size_t count)
{
	(void)rows;
	(void)count;
	searches_done++;
	bench_done(arg, err);
}

static void on_lease(void *arg, int err)
{
	searches_before_lease = searches_done;
	bench_done(arg, err);
}

/* Runs on the writer's thread, inside the first statement of the search. */
static int put_lease_once(void *has_run)
{
	if (!*(bool *)has_run)
		(void)store_put_lease(b.store, &(struct leases_kept){.name = "a"}, on_lease, &b);
	*(bool *)has_run = true;
	return 0;
}

static void a_lease_record_does_not_wait_for_the_end_of_a_search(void **state)
{
	static bool has_run;

	(void)state;
	fill();
	assert_int_equal(search("absent", -1), 0);
	sqlite3_progress_handler(b.store->db.handle, 1000, put_lease_once, &has_run);
	for (int i = 0; i < STORE_SEARCHES_MAX; i++)
		assert_ok(store_query(b.store, &q, on_rows, &b));
	assert_err(store_query(b.store, &q, on_rows, &b), P2P_ERR_FULL);
	bench_wait(&b, STORE_SEARCHES_MAX + 1);
	assert_int_equal(searches_before_lease, 0);
	assert_int_equal(search("absent", -1), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(each_kind_of_event_is_found_by_its_subject, set_up, tear_down),
		cmocka_unit_test_setup_teardown(the_limit_counts_the_matches, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			a_lease_record_does_not_wait_for_the_end_of_a_search, set_up, tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
