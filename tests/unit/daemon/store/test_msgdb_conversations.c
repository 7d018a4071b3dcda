/* SPDX-License-Identifier: Apache-2.0 */
/* How long conversations stay: the retention time, the size limit, and deletion by the user. */
#include "tests/unit/daemon/store/msgdb_fixture.h"

#include <stdlib.h>

#define DAY_MS    INT64_C(86400000)
#define ROW_BYTES "320"

enum kind { TEXT, OFFER, REFUSAL, COMMAND, RESULT, KINDS };

static void restart(void)
{
	msgdb_free(msgdb);
	open_db();
}

static void on_marked(void *arg, const struct msgdb_result *a)
{
	(void)arg;
	assert_true(a->err == 0 || a->err == P2P_ERR_NOT_FOUND);
}

static void store(unsigned n, enum kind kind, bool is_out, enum msgdb_state state, int64_t now_ms)
{
	static const char *const topics[] = {"", FILE_TOPIC, FILE_TOPIC, "job", ""};
	static const char body[600];
	const struct message m = {.id = id_of(n),
		.from = is_out ? eve : bob,
		.to = is_out ? bob : eve,
		.topic = bytes_str(topics[kind]),
		.body = bytes_of(body, n % 2 ? sizeof(body) : 1),
		.is_reply = kind == RESULT || kind == REFUSAL,
		.in_reply_to = id_of(0),
		.attempt = kind == RESULT,
		.created_ms = now_ms,
		.expires_ms = now_ms + 7 * DAY_MS};
	struct buf raw = BUF_INIT;

	assert_ok(message_encode(&raw, &m));
	msgdb_put(msgdb, is_out, &m, &raw, now_ms, false, NULL, NULL);
	msgdb_mark(msgdb, &(struct msgdb_mark){.id = m.id, .is_out = is_out, .state = state, .now_ms = now_ms},
		on_marked, NULL);
}

static bool is_stored(unsigned n)
{
	const struct msgdb_query q = {.what = MSGDB_FIND_ONE, .id = id_of(n), .has_id = true, .limit = 1};

	msgdb_find(msgdb, &q, on_answer, NULL);
	await();
	return answer.count == 1;
}

static void delete_conversation(struct peer_id peer, int64_t until_ms, int64_t now_ms)
{
	struct msgdb_query q = {.peer = peer, .until_ms = until_ms, .now_ms = now_ms};

	do {
		msgdb_delete_conversation(msgdb, &q, on_answer, NULL);
		await();
		assert_ok(answer.err);
		q.after = answer.last;
	} while (answer.more);
}

/* Runs one statement as another program would, and returns its first value. */
static int64_t run_sql(const char *sql)
{
	sqlite3_stmt *row;
	sqlite3 *db;
	int64_t value;

	restart();
	assert_int_equal(sqlite3_open(tempdir_path(&dir, MSGDB_FILE_NAME), &db), SQLITE_OK);
	assert_int_equal(sqlite3_prepare_v2(db, sql, -1, &row, NULL), SQLITE_OK);
	value = sqlite3_step(row) == SQLITE_ROW ? sqlite3_column_int64(row, 0) : 0;
	assert_int_equal(sqlite3_finalize(row), SQLITE_OK);
	sqlite3_close(db);
	return value;
}

static void assert_size_is_exact(void)
{
	assert_int_equal(run_sql("SELECT bytes-(SELECT total(size+" ROW_BYTES ") FROM messages "
				 "WHERE number NOT IN transient) FROM history"),
		0);
}

static void conversations_stay_while_commands_and_results_age_out(void **state)
{
	const unsigned first = MSGDB_SCAN_MAX + 100;

	(void)state;
	for (unsigned n = 1; n < first; n++)
		store(n, TEXT, true, MSGDB_DELIVERED, NOW_MS);
	for (unsigned i = 0; i < 2 * KINDS; i++)
		store(first + i, (enum kind)(i / 2), i % 2, MSGDB_READ, NOW_MS);
	limits.total_bytes = 1 << 20; /* less than the conversation, which does not count */
	restart();
	run_retention(NOW_MS + MSGDB_HISTORY_MS);
	assert_int_equal(run_sql("SELECT count(*) FROM transient"), 4);
	run_retention(NOW_MS + 3650 * DAY_MS);
	for (unsigned i = 0; i < 2 * KINDS; i++)
		assert_int_equal(is_stored(first + i), i / 2 < COMMAND);
	assert_int_equal(run_sql("SELECT count(*) FROM messages"), first + 5);
	delete_conversation(bob, INT64_MAX, NOW_MS);
	assert_int_equal(run_sql("SELECT count(*) FROM messages"), 0);
}

static void a_retention_time_starts_when_a_message_is_read(void **state)
{
	const unsigned last = MSGDB_SCAN_MAX + 100;

	(void)state;
	limits.retention_ms = 2 * DAY_MS;
	restart();
	store(1, TEXT, true, MSGDB_READ, NOW_MS + 1000 * DAY_MS); /* the clock was wrong */
	for (unsigned n = 2; n < last; n++)
		store(n, TEXT, false, MSGDB_DELIVERED, NOW_MS);
	store(last, TEXT, false, MSGDB_READ, NOW_MS);
	store(2, TEXT, false, MSGDB_READ, NOW_MS + DAY_MS);
	run_retention(NOW_MS + 2 * DAY_MS);
	assert_true(is_stored(last));
	run_retention(NOW_MS + 2 * DAY_MS + 1);
	assert_true(!is_stored(last) && is_stored(2));
	run_retention(NOW_MS + 3 * DAY_MS + 1);
	assert_true(!is_stored(2) && is_stored(3));
}

static void a_full_history_refuses_texts_then_files_and_deletes_nothing(void **state)
{
	int64_t used;

	(void)state;
	for (unsigned n = 1; n <= 100; n++)
		store(n, TEXT, n % 3, MSGDB_READ, NOW_MS);
	run_retention(NOW_MS);
	used = run_sql("SELECT bytes FROM history") / 2 * 2;
	for (unsigned step = 0; step < 4; step++) {
		const int64_t steps[] = {used + 2, used, used / 2 + 1, used / 2};

		limits.history_bytes = steps[step];
		(void)run_sql("DELETE FROM messages WHERE number>100");
		run_retention(NOW_MS + 3650 * DAY_MS);
		for (unsigned i = 0; i < 2 * KINDS; i++) {
			const enum kind kind = (enum kind)(i / 2);
			const unsigned n = 200 + 20 * step + i;

			store(n, kind, i % 2, MSGDB_READ, NOW_MS);
			assert_int_equal(is_stored(n), kind >= COMMAND || step < (kind == TEXT ? 1 : 3));
		}
		assert_true(is_stored(1));
	}
	assert_int_equal(put(300, false, &bob, ""), P2P_ERR_REFUSED);
	assert_ok(put(3, false, &bob, "")); /* a duplicate */
	delete_conversation(bob, INT64_MAX, NOW_MS + 3650 * DAY_MS);
	assert_int_equal(msgdb_get_history_warning(msgdb), 0);
	assert_ok(put(300, false, &bob, ""));
	limits.history_bytes = 200000;
	assert_true(msgdb_is_history_large(&limits, 160000) && !msgdb_is_history_large(&limits, 159999));
}

static void a_deletion_spares_what_is_in_use_and_is_final(void **state)
{
	struct summary s = {.count = 1, .entries = {{.id = id_of(1)}}};

	(void)state;
	store(1, TEXT, false, MSGDB_READ, NOW_MS);
	store(2, REFUSAL, true, MSGDB_DELIVERED, NOW_MS);
	store(3, TEXT, false, MSGDB_DELIVERED, NOW_MS);
	store(4, TEXT, true, MSGDB_HELD, NOW_MS);
	store(5, OFFER, true, MSGDB_DELIVERED, NOW_MS);
	store(6, OFFER, false, MSGDB_READ, NOW_MS);
	store(7, COMMAND, false, MSGDB_DELIVERED, NOW_MS);
	store(8, TEXT, true, MSGDB_READ, NOW_MS + 1);
	delete_conversation(eve, INT64_MAX, NOW_MS);
	assert_true(is_stored(1));
	delete_conversation(bob, NOW_MS + 1, NOW_MS + 1);
	store(1, TEXT, false, MSGDB_DELIVERED, NOW_MS);
	for (unsigned n = 1; n <= 8; n++)
		assert_int_equal(is_stored(n), n > 2);
	msgdb_get_states(msgdb, &bob, &s, NOW_MS, on_answer, NULL);
	await();
	assert_int_equal(s.entries[0].state, SUMMARY_CLOSED);
	assert_ok(mark(7, false, MSGDB_READ));
	delete_conversation(bob, INT64_MAX, NOW_MS);
	assert_true(!is_stored(6) && is_stored(7));
}

static struct msgdb_backlog read_backlog(void)
{
	answer.backlog = (struct msgdb_backlog){0};
	msgdb_get_backlogs(msgdb, on_answer, NULL);
	await();
	return answer.backlog;
}

static void deleting_unread_messages_frees_their_quota_and_spares_the_rest(void **state)
{
	const struct msgdb_query q = {.peer = bob, .until_ms = INT64_MAX, .now_ms = NOW_MS, .deletes_unread = true};
	unsigned seed = 1;
	struct msgdb_backlog counted;
	enum kind kinds[200];

	(void)state;
	for (unsigned n = 0; n < 200; n++) {
		kinds[n] = (enum kind)(rand_r(&seed) % KINDS);
		store(n + 1, kinds[n], n % 5 == 0, n % 5 == 0 ? MSGDB_HELD : MSGDB_DELIVERED, NOW_MS);
		if (n == 100)
			run_retention(NOW_MS);
	}
	msgdb_delete_conversation(msgdb, &q, on_answer, NULL);
	await();
	assert_ok(answer.err);
	counted = read_backlog();
	restart();
	assert_int_equal(counted.in, read_backlog().in);
	assert_int_equal(counted.in_bytes, read_backlog().in_bytes);
	for (unsigned n = 0; n < 200; n++) {
		if (n % 5 != 0)
			store(n + 1, kinds[n], false, MSGDB_DELIVERED, NOW_MS); /* a replay */
		assert_int_equal(is_stored(n + 1), n % 5 == 0 || (kinds[n] != TEXT && kinds[n] != RESULT));
	}
	run_retention(NOW_MS);
	assert_size_is_exact();
}

static void the_number_of_a_deleted_message_is_not_used_again(void **state)
{
	(void)state;
	for (unsigned n = 1; n <= 4; n++) {
		store(n, TEXT, true, MSGDB_READ, NOW_MS);
		assert_true(is_stored(n));
		assert_int_equal(answer.rows[0].number, n);
		delete_conversation(bob, INT64_MAX, NOW_MS);
		if (n % 2)
			restart();
	}
}

static void old_unread_rows_do_not_keep_finished_commands(void **state)
{
	(void)state;
	for (unsigned n = 1; n <= 1100; n++)
		store(n, RESULT, false, MSGDB_DELIVERED, NOW_MS);
	store(1101, COMMAND, false, MSGDB_READ, NOW_MS);
	for (int i = 0; i < 3; i++)
		run_retention(NOW_MS + 31 * DAY_MS);
	assert_true(is_stored(1) && !is_stored(1101));
	assert_ok(mark(1, false, MSGDB_READ));
	run_retention(NOW_MS + 31 * DAY_MS);
	assert_false(is_stored(1));
}

static void messages_that_stay_unread_make_room_for_new_ones(void **state)
{
	struct msgdb_full_quota full[2];

	(void)state;
	limits.count = 4;
	restart();
	assert_ok(put(9, false, &eve, ""));
	for (unsigned n = 1; n <= 4; n++)
		store(n, n == 1 ? COMMAND : TEXT, false, MSGDB_DELIVERED, NOW_MS);
	run_retention(NOW_MS);
	for (int is_due = 0; is_due <= 1; is_due++) {
		store(5, TEXT, false, MSGDB_DELIVERED, NOW_MS + DAY_MS - 1 + is_due);
		store(6, COMMAND, false, MSGDB_DELIVERED, NOW_MS + DAY_MS - 1 + is_due);
		assert_int_equal(is_stored(5), is_due);
		assert_int_equal(is_stored(6), is_due);
	}
	assert_int_equal(msgdb_list_full_quotas(msgdb, full, 2), 2);
	run_retention(NOW_MS + 31 * DAY_MS);
	assert_int_equal(msgdb_list_full_quotas(msgdb, full, 2), 1);
	assert_true(is_stored(2) && answer.rows[0].read_ms == 0);
	assert_size_is_exact();
	run_retention(NOW_MS + 31 * DAY_MS + 1);
	assert_true(is_stored(1) && is_stored(2) && is_stored(3) && is_stored(4) && is_stored(9));
}

static void a_file_stays_for_a_waiting_or_dead_command_of_any_sender(void **state)
{
	(void)state;
	store(1, OFFER, false, MSGDB_READ, NOW_MS);
	assert_ok(put(2, false, &eve, "job"));
	delete_conversation(bob, INT64_MAX, NOW_MS);
	msgdb_apply_event(msgdb, &(struct msgdb_event){.number = 2, .event = COMMAND_ON_LAST_FAILURE}, NULL, NULL);
	delete_conversation(bob, INT64_MAX, NOW_MS);
	assert_true(is_stored(1));
	delete_conversation(bob, INT64_MAX, NOW_MS + DAY_MS); /* the command has expired */
	assert_false(is_stored(1));
}

static void run_sequence(unsigned seed)
{
	int64_t now_ms = NOW_MS;
	bool must_stay[301] = {false}, is_history[301] = {false};

	for (unsigned n = 1; n <= 300; n++) {
		const enum kind kind = (enum kind)(rand_r(&seed) % KINDS);
		const int action = rand_r(&seed) % 100;

		must_stay[n] = rand_r(&seed) % 20 == 0;
		is_history[n] = kind < COMMAND;
		store(n, kind, !must_stay[n] && n % 3, must_stay[n] ? MSGDB_DELIVERED : MSGDB_READ, now_ms);
		if (!is_stored(n)) {
			assert_true(is_history[n] && msgdb_get_history_warning(msgdb) >= (kind == TEXT ? 100 : 200));
			is_history[n] = must_stay[n] = false;
		}
		if (action == 0) {
			delete_conversation(bob, INT64_MAX, now_ms);
			memset(is_history, 0, sizeof(is_history));
		}
		if (action >= 8)
			continue;
		now_ms += rand_r(&seed) % 4 * DAY_MS;
		run_retention(now_ms);
		for (unsigned i = 1; i <= n; i++)
			assert_true(!(is_history[i] || must_stay[i]) || is_stored(i));
		if (action < 3)
			assert_size_is_exact();
	}
}

static void random_sequences_lose_nothing(void **state)
{
	(void)state;
	limits.history_bytes = 30000;
	limits.total_bytes = 30000;
	restart();
	for (unsigned seed = 1; seed <= 8; seed++) {
		run_sequence(seed);
		(void)run_sql("DELETE FROM messages");
		(void)run_sql("DELETE FROM tombstones");
		run_retention(NOW_MS);
		assert_size_is_exact();
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(conversations_stay_while_commands_and_results_age_out),
		TEST(a_retention_time_starts_when_a_message_is_read),
		TEST(a_full_history_refuses_texts_then_files_and_deletes_nothing),
		TEST(a_deletion_spares_what_is_in_use_and_is_final),
		TEST(deleting_unread_messages_frees_their_quota_and_spares_the_rest),
		TEST(the_number_of_a_deleted_message_is_not_used_again),
		TEST(old_unread_rows_do_not_keep_finished_commands),
		TEST(messages_that_stay_unread_make_room_for_new_ones),
		TEST(a_file_stays_for_a_waiting_or_dead_command_of_any_sender),
		TEST(random_sequences_lose_nothing),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
