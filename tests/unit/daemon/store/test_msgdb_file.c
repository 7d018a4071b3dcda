/* SPDX-License-Identifier: Apache-2.0 */
/* The database file: its creation, its records, damage, and other schema versions. */
#include "tests/unit/daemon/store/msgdb_fixture.h"

static void the_first_message_creates_the_database(void **state)
{
	(void)state;
	assert_false(msgdb_exists(msgdb));
	assert_ok(put(1, true, &bob, ""));
	assert_true(answer.is_new);
	assert_true(msgdb_exists(msgdb));
}

static char records[64];

static void on_records(void *arg, const struct msgdb_result *a)
{
	(void)arg;
	answer.is_here = true;
	records[0] = '\0';
	for (size_t i = 0; i < a->count; i++)
		(void)snprintf(records + strlen(records), sizeof(records) - strlen(records), "%.*s;", (int)a->rows[i].raw.len,
			(const char *)a->rows[i].raw.at);
}

static bool put_record(enum msgdb_record_kind kind, const char *key, const char *value)
{
	msgdb_put_record(msgdb, kind, bytes_str(key), bytes_str(value), on_answer, NULL);
	await();
	assert_ok(answer.err);
	return answer.is_new;
}

static const char *list_records(enum msgdb_record_kind kind)
{
	msgdb_list_records(msgdb, kind, on_records, NULL);
	await();
	return records;
}

static void records_persist_and_are_replaced_by_key(void **state)
{
	(void)state;
	assert_true(put_record(MSGDB_RECORD_GROUP, "b", "second"));
	assert_true(put_record(MSGDB_RECORD_GROUP, "a", "first"));
	assert_true(put_record(MSGDB_RECORD_CONTACT, "a", "of another kind"));
	assert_true(put_record(MSGDB_RECORD_GROUP, "b", "changed"));
	msgdb_free(msgdb);
	open_db();
	msgdb_list_records(msgdb, MSGDB_RECORD_GROUP, on_records, NULL);
	msgdb_wait_idle(msgdb); /* as at startup */
	assert_string_equal(records, "first;changed;");
	answer.is_here = false;
	msgdb_wait_idle(msgdb); /* returns at once, because nothing is outstanding */
	assert_true(put_record(MSGDB_RECORD_GROUP, "a", ""));
	assert_false(put_record(MSGDB_RECORD_GROUP, "a", ""));
	assert_string_equal(list_records(MSGDB_RECORD_GROUP), "changed;");
	assert_string_equal(list_records(MSGDB_RECORD_CONTACT), "of another kind;");
}

static void a_damaged_file_is_moved_aside(void **state)
{
	(void)state;
	tempdir_write(tempdir_path(&dir, MSGDB_FILE_NAME), "this is no database, and it is long enough to be looked at as one: "
							   "a header has a hundred bytes, and these are more.", 0600);
	assert_ok(put(1, true, &bob, ""));
	assert_int_equal(access(tempdir_path(&dir, MSGDB_FILE_NAME ".damaged"), F_OK), 0);
}

/* Builds a version 1 database with a large pending message. */
static void a_version_1_database_is_upgraded(void **state)
{
	static const char earlier[] =
		"CREATE TABLE messages(number INTEGER PRIMARY KEY,id BLOB NOT NULL,out INTEGER NOT NULL,peer BLOB NOT NULL,"
		"state INTEGER NOT NULL,at INTEGER NOT NULL,expires INTEGER NOT NULL,tries INTEGER NOT NULL DEFAULT 0,"
		"why INTEGER NOT NULL DEFAULT 0,changed INTEGER NOT NULL,topic TEXT NOT NULL,size INTEGER NOT NULL,"
		"raw BLOB NOT NULL);"
		"CREATE UNIQUE INDEX messages_by_id ON messages(id,out);"
		"CREATE INDEX messages_waiting ON messages(peer,at,id,expires,size) WHERE out=1 AND state=0;"
		"CREATE INDEX messages_unread ON messages(topic,number,peer,size) WHERE out=0 AND state=2;"
		"CREATE INDEX messages_by_peer ON messages(peer,number);"
		"CREATE INDEX messages_by_topic ON messages(topic,number) WHERE topic<>'';"
		"CREATE INDEX messages_dead ON messages(number) WHERE state=4;"
		"PRAGMA user_version=1;";
	static const char body[2000] = "from before";
	struct message m = {.id = id_of(1), .from = person_id(0x11), .to = bob, .created_ms = NOW_MS,
		.expires_ms = NOW_MS + MESSAGE_LIFE_MS_MIN, .body = bytes_of(body, sizeof(body))};
	struct buf raw = BUF_INIT;
	sqlite3_stmt *row;
	sqlite3 *db;

	(void)state;
	assert_ok(message_encode(&raw, &m));
	assert_int_equal(sqlite3_open(tempdir_path(&dir, MSGDB_FILE_NAME), &db), SQLITE_OK);
	assert_int_equal(sqlite3_exec(db, earlier, NULL, NULL, NULL), SQLITE_OK);
	assert_int_equal(sqlite3_prepare_v2(db, "INSERT INTO messages(id,out,peer,state,at,expires,changed,topic,size,raw) "
						"VALUES(?1,1,?2,0,?3,?4,?3,'',?5,?6)", -1, &row, NULL), SQLITE_OK);
	msgdb_bind_bytes(row, 1, bytes_of(m.id.at, sizeof(m.id.at)));
	msgdb_bind_bytes(row, 2, peer_id_bytes(&bob));
	(void)sqlite3_bind_int64(row, 3, m.created_ms);
	(void)sqlite3_bind_int64(row, 4, m.expires_ms);
	(void)sqlite3_bind_int64(row, 5, (int64_t)raw.len);
	msgdb_bind_bytes(row, 6, buf_bytes(&raw));
	assert_int_equal(msgdb_execute(row), SQLITE_OK);
	(void)sqlite3_finalize(row);
	(void)sqlite3_close(db);
	buf_deinit(&raw);
	assert_ok(put(3, true, &bob, ""));
	ask((struct msgdb_query){.what = MSGDB_FIND_PENDING, .peer = bob, .now_ms = NOW_MS});
	assert_int_equal(answer.count, 2);
	assert_string_equal(answer.bodies[0], "from before");
	assert_string_equal(answer.bodies[1], "body 3");
	assert_ok(mark(1, true, MSGDB_DELIVERED));
	ask((struct msgdb_query){.what = MSGDB_FIND_HISTORY});
	assert_int_equal(answer.count, 2);
	assert_string_equal(answer.bodies[1], "from before");
}

static void a_newer_database_is_left_untouched(void **state)
{
	sqlite3 *db;

	(void)state;
	assert_int_equal(sqlite3_open(tempdir_path(&dir, MSGDB_FILE_NAME), &db), SQLITE_OK);
	assert_int_equal(sqlite3_exec(db, "CREATE TABLE future(a);PRAGMA user_version=3", NULL, NULL, NULL), SQLITE_OK);
	sqlite3_close(db);
	assert_int_equal(put(1, true, &bob, ""), P2P_ERR_STORAGE);
	assert_int_equal(access(tempdir_path(&dir, MSGDB_FILE_NAME ".damaged"), F_OK), -1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(the_first_message_creates_the_database),
		TEST(records_persist_and_are_replaced_by_key),
		TEST(a_damaged_file_is_moved_aside),
		TEST(a_version_1_database_is_upgraded),
		TEST(a_newer_database_is_left_untouched),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
