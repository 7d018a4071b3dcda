/* SPDX-License-Identifier: Apache-2.0 */
/* Expiry, deletion and the size limits of the message database. */
#include "tests/unit/daemon/store/msgdb_fixture.h"

static void retention_expires_and_deletes_messages(void **state)
{
	(void)state;
	assert_ok(put(1, true, &bob, "job"));
	assert_ok(put(2, true, &bob, "job"));
	assert_ok(put(3, false, &bob, "job"));
	assert_ok(mark(1, true, MSGDB_DELIVERED));
	msgdb_run_retention(msgdb, NOW_MS + MESSAGE_LIFE_MS_MIN + 2, on_answer, NULL);
	await();
	assert_int_equal(answer.count, 1);
	assert_string_equal(answer.bodies[0], "body 2");
	assert_int_equal(answer.rows[0].why, MESSAGE_EXPIRED);
	ask((struct msgdb_query){.what = MSGDB_FIND_DEAD});
	assert_int_equal(answer.count, 1);
	/* Commands are deleted after a month, but unread ones stay. */
	msgdb_run_retention(msgdb, NOW_MS + 2 * MSGDB_HISTORY_MS, on_answer, NULL);
	await();
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY});
	assert_int_equal(answer.count, 1);
	assert_string_equal(answer.bodies[0], "body 3");
}

static void a_dead_command_is_known_until_it_expires(void **state)
{
	char *newer = sqlite3_mprintf("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<%d) "
		"INSERT INTO messages(id,out,peer,state,at,expires,changed,topic,size,raw) "
		"SELECT randomblob(16),1,peer,state,at,expires,changed,topic,size,raw FROM n,messages WHERE number=1",
		MSGDB_DEAD_MAX);
	const struct msgdb_mark dead = {.id = id_of(2), .only_from = MSGDB_DELIVERED, .state = MSGDB_DEAD,
		.why = MESSAGE_HANDLER_FAILED, .now_ms = NOW_MS};
	sqlite3 *db;

	(void)state;
	assert_ok(put(2, false, &bob, "deploy"));
	msgdb_mark(msgdb, &dead, on_answer, NULL);
	await();
	msgdb_free(msgdb);
	assert_int_equal(sqlite3_open(tempdir_path(&dir, MSGDB_FILE_NAME), &db), SQLITE_OK);
	assert_int_equal(sqlite3_exec(db, newer, NULL, NULL, NULL), SQLITE_OK);
	sqlite3_close(db);
	sqlite3_free(newer);
	open_db();
	run_retention(NOW_MS + 3);
	assert_ok(put(2, false, &bob, "deploy"));
	assert_false(answer.is_new);
	run_retention(NOW_MS + MESSAGE_LIFE_MS_MIN + 3);
	assert_ok(put(2, false, &bob, "deploy"));
	assert_true(answer.is_new);
}

static void held_messages_count_as_undelivered(void **state)
{
	(void)state;
	assert_ok(put(1, true, &bob, ""));
	assert_ok(put(2, true, &bob, ""));
	assert_ok(mark(1, true, MSGDB_HELD));
	msgdb_free(msgdb);
	open_db();
	ask((struct msgdb_query){.what = MSGDB_FIND_PENDING, .peer = bob, .now_ms = NOW_MS});
	assert_string_equal(answer.bodies[0], "body 2");
	assert_int_equal(answer.count, 1);
	ask((struct msgdb_query){.what = MSGDB_FIND_HELD, .peer = bob, .now_ms = NOW_MS});
	assert_string_equal(answer.bodies[0], "body 1");
	msgdb_get_backlogs(msgdb, on_answer, NULL);
	await();
	assert_int_equal(answer.backlog.out, 2);
	assert_int_equal(answer.backlog.held, 1);
	assert_ok(mark(1, true, MSGDB_DELIVERED));
	msgdb_get_backlogs(msgdb, on_answer, NULL);
	await();
	assert_int_equal(answer.backlog.out, 1);
	assert_int_equal(answer.backlog.held, 0);
	assert_ok(mark(2, true, MSGDB_HELD));
	msgdb_run_retention(msgdb, NOW_MS + MESSAGE_LIFE_MS_MIN + 10, on_answer, NULL);
	await();
	assert_int_equal(answer.count, 1); /* a held message expires too */
}

static void the_mailbox_size_is_limited(void **state)
{
	unsigned n = 2;

	(void)state;
	while (put(n, true, &bob, SEALED_TOPIC) == 0)
		n += 2;
	assert_int_equal(answer.err, P2P_ERR_FULL);
	assert_in_range(n, 20, 60); /* of 3000 bytes */
	assert_ok(put(100, true, &bob, "")); /* this node's own messages are not affected */
	assert_ok(put(101, true, &eve, SEALED_TOPIC));
	msgdb_free(msgdb);
	open_db();
	assert_int_equal(put(102, true, &bob, SEALED_TOPIC), P2P_ERR_FULL);
	ask((struct msgdb_query){.what = MSGDB_FIND_OWN, .peer = bob, .now_ms = NOW_MS});
	assert_int_equal(answer.count, 1);
	assert_string_equal(answer.bodies[0], "body 100");
	assert_ok(mark(2, true, MSGDB_DELIVERED));
	assert_ok(put(102, true, &bob, SEALED_TOPIC));
}

/* Counts the rows of the table `bodies`. */
static int count_large_messages(void)
{
	sqlite3_stmt *row;
	sqlite3 *db;
	int count;

	assert_int_equal(sqlite3_open(tempdir_path(&dir, MSGDB_FILE_NAME), &db), SQLITE_OK);
	assert_int_equal(sqlite3_prepare_v2(db, "SELECT count(*) FROM bodies", -1, &row, NULL), SQLITE_OK);
	assert_int_equal(sqlite3_step(row), SQLITE_ROW);
	count = sqlite3_column_int(row, 0);
	(void)sqlite3_finalize(row);
	(void)sqlite3_close(db);
	return count;
}

/* Beyond `total_bytes`, delivered results are deleted at once and received ones after MSGDB_HISTORY_MS_MIN. */
static void a_large_database_shortens_the_history(void **state)
{
	(void)state;
	for (unsigned i = 1; i <= 40; i++) {
		assert_ok(put(i, i > 20, &bob, OUTCOME_TOPIC));
		assert_ok(mark(i, i > 20, i > 20 ? MSGDB_DELIVERED : MSGDB_READ));
	}
	msgdb_run_retention(msgdb, NOW_MS + 1, on_answer, NULL);
	await();
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY});
	assert_int_equal(answer.count, 40);
	msgdb_free(msgdb);
	limits.total_bytes = 1;
	open_db();
	msgdb_run_retention(msgdb, NOW_MS + 1, on_answer, NULL);
	await();
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY});
	assert_int_equal(answer.count, 20);
	assert_string_equal(answer.bodies[0], "body 20");
	assert_int_equal(count_large_messages(), 10);
	msgdb_run_retention(msgdb, NOW_MS + MSGDB_HISTORY_MS_MIN + 1, on_answer, NULL);
	await();
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY});
	assert_int_equal(answer.count, 0);
	assert_int_equal(count_large_messages(), 0);
}

/* Receives and reads message `n`. Returns false if it was recognised as a duplicate. */
static bool receive_command(unsigned n, int64_t created_ms)
{
	const struct message m = {.id = id_of(n), .from = bob, .to = person_id(0x11), .topic = BYTES_LIT("deploy"),
		.created_ms = created_ms, .expires_ms = created_ms + MESSAGE_LIFE_MS_MAX};
	struct buf raw = BUF_INIT;

	assert_ok(message_encode(&raw, &m));
	msgdb_put(msgdb, false, &m, &raw, NOW_MS, false, on_answer, NULL);
	await();
	assert_ok(answer.err);
	if (!answer.is_new)
		return false;
	assert_ok(mark(n, false, MSGDB_READ));
	return true;
}

static void a_deleted_command_is_a_duplicate_until_it_expires(void **state)
{
	const int64_t deleted_ms = NOW_MS + MSGDB_HISTORY_MS_MIN + 1, future_ms = NOW_MS + 100 * MESSAGE_LIFE_MS_MAX;

	(void)state;
	msgdb_free(msgdb);
	limits.total_bytes = 1000; /* less than an empty database */
	open_db();
	assert_true(receive_command(1, NOW_MS));
	assert_true(receive_command(2, future_ms));
	run_retention(deleted_ms);
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY});
	assert_int_equal(answer.count, 0);
	assert_false(receive_command(1, NOW_MS));
	msgdb_free(msgdb);
	open_db();
	assert_false(receive_command(1, NOW_MS));
	run_retention(NOW_MS + MESSAGE_LIFE_MS_MAX - 1);
	assert_false(receive_command(1, NOW_MS));
	run_retention(NOW_MS + MESSAGE_LIFE_MS_MAX);
	assert_true(receive_command(1, NOW_MS)); /* the store's caller rejects it as expired */
	/* A sender's wrong clock cannot make a tombstone permanent. */
	assert_false(receive_command(2, future_ms));
	run_retention(deleted_ms + MESSAGE_LIFE_MS_MAX);
	assert_true(receive_command(2, future_ms));
}

static void an_open_command_outlasts_the_size_limit(void **state)
{
	const int64_t after_ms[] = {1, MSGDB_HISTORY_MS_MIN, MSGDB_HISTORY_MS_MIN + 1};

	(void)state;
	for (unsigned n = 1; n <= 3; n++) {
		assert_ok(put(n, true, &bob, n == 3 ? OUTCOME_TOPIC : "job"));
		assert_ok(mark(n, true, n == 2 ? MSGDB_READ : MSGDB_DELIVERED));
	}
	msgdb_free(msgdb);
	limits.total_bytes = 1;
	open_db();
	for (size_t i = 0; i < 3; i++) {
		run_retention(NOW_MS + after_ms[i]);
		ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY});
		assert_int_equal(answer.count, 2 - i);
		if (answer.count)
			assert_string_equal(answer.bodies[answer.count - 1], "body 1");
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(retention_expires_and_deletes_messages),
		TEST(a_dead_command_is_known_until_it_expires),
		TEST(held_messages_count_as_undelivered),
		TEST(the_mailbox_size_is_limited),
		TEST(a_large_database_shortens_the_history),
		TEST(a_deleted_command_is_a_duplicate_until_it_expires),
		TEST(an_open_command_outlasts_the_size_limit),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
