/* SPDX-License-Identifier: Apache-2.0 */
/* msgdb_order.c: stores the newest started command of each topic and file name, on the database thread.
 *
 * These records outlast the history. Each has `sent_ms`, `number` and `created_ms` of a stamp in decimal. Earlier
 * releases read and write only the first two. */
#include <stdio.h>

#include "daemon/store/msgdb_private.h"
#include "proto/messages/scan.h"

struct order_key {
	enum msgdb_record_kind kind;
	char text[MESSAGE_TOPIC_MAX + FILE_NAME_MAX + 2];
};

/* Gets the key of the topic, and then that of the file if the command was sent with one. Returns their number. */
static size_t list_keys(const struct message *m, struct order_key ret[2])
{
	const int len = (int)m->topic.len;
	struct command_file file;

	ret[0].kind = MSGDB_RECORD_NEWEST;
	(void)snprintf(ret[0].text, sizeof(ret[0].text), "%.*s", len, (const char *)m->topic.at);
	if (!command_file_init(&file, m) || !file.by_hash)
		return 1;
	ret[1].kind = MSGDB_RECORD_NEWEST_FILE;
	(void)snprintf(ret[1].text, sizeof(ret[1].text), "%.*s/%s", len, (const char *)m->topic.at, file.offer.name);
	return 2;
}

/* Without a record, `ret` is zero. */
static int read_newest(struct msgdb_conn *db, const struct order_key *key, struct command_stamp *ret)
{
	sqlite3_stmt *st = msgdb_get_statement(db, MSGDB_SQL_GET_RECORD);
	struct bytes value = BYTES_NONE;
	uint64_t sent, number, created;
	int rc;

	(void)sqlite3_bind_int(st, 1, (int)key->kind);
	msgdb_bind_bytes(st, 2, bytes_str(key->text));
	rc = sqlite3_step(st);
	if (rc == SQLITE_ROW)
		value = bytes_of(sqlite3_column_blob(st, 0), (size_t)sqlite3_column_bytes(st, 0));
	*ret = (struct command_stamp){0};
	if (scan_number(&value, INT64_MAX, &sent) && scan_text(&value, " ") && scan_number(&value, INT64_MAX, &number))
		*ret = (struct command_stamp){(int64_t)number, (int64_t)sent, (int64_t)sent};
	if (scan_text(&value, " ") && scan_number(&value, INT64_MAX, &created))
		ret->created_ms = (int64_t)created;
	(void)sqlite3_reset(st);
	return rc == SQLITE_ROW || rc == SQLITE_DONE ? SQLITE_OK : rc;
}

static int write_newest(struct msgdb_conn *db, const struct order_key *key, struct command_stamp s)
{
	sqlite3_stmt *st = msgdb_get_statement(db, MSGDB_SQL_PUT_RECORD);
	char value[64];

	(void)snprintf(value, sizeof(value), "%lld %lld %lld", (long long)s.sent_ms, (long long)s.number,
		(long long)s.created_ms);
	(void)sqlite3_bind_int(st, 1, (int)key->kind);
	msgdb_bind_bytes(st, 2, bytes_str(key->text));
	msgdb_bind_bytes(st, 3, bytes_str(value));
	return msgdb_execute(st);
}

int msgdb_record_start(struct msgdb_conn *db, const struct msgdb_row *row, const struct message *m, int64_t cluster_ms)
{
	const struct command_stamp stamp =
		command_make_stamp(row->number, m->created_ms, row->delivered_ms, cluster_ms);
	sqlite3_stmt *st = msgdb_get_statement(db, MSGDB_SQL_DELETE_OLD_STAMPS);
	struct command_stamp newest;
	struct order_key keys[2];
	const size_t count = list_keys(m, keys);
	int rc = SQLITE_OK;

	for (size_t i = 0; i < count && rc == SQLITE_OK; i++) {
		rc = read_newest(db, &keys[i], &newest);
		if (rc != SQLITE_OK || command_is_late(&stamp, &newest, cluster_ms))
			continue;
		if (stamp.number != newest.number) /* a retried command has the time of the one that superseded it */
			rc = write_newest(db, &keys[i], stamp);
	}
	if (rc != SQLITE_OK || count == 1 || cluster_ms == 0)
		return rc;
	/* Any command that these records could make late has expired. */
	(void)sqlite3_bind_int(st, 1, MSGDB_RECORD_NEWEST_FILE);
	(void)sqlite3_bind_int64(st, 2, stamp.sent_ms - MESSAGE_LIFE_MS_MAX - COMMAND_AHEAD_MS);
	return msgdb_execute(st);
}

/* The records keep their times, so every other command that was late stays late. */
int msgdb_record_retry(struct msgdb_conn *db, const struct msgdb_job *j)
{
	struct command_stamp newest;
	struct order_key keys[2];
	struct message m;
	int rc = SQLITE_OK;

	if (!j->result.is_new || j->result.count == 0 || j->mark.is_out || j->mark.state != MSGDB_DELIVERED)
		return SQLITE_OK;
	if (j->rows[0].why != MESSAGE_SUPERSEDED || message_parse(j->rows[0].raw, &m))
		return SQLITE_OK;
	for (size_t i = list_keys(&m, keys); i > 0 && rc == SQLITE_OK; i--) {
		rc = read_newest(db, &keys[i - 1], &newest);
		if (rc != SQLITE_OK || newest.number == 0)
			continue;
		newest.number = j->rows[0].number;
		rc = write_newest(db, &keys[i - 1], newest);
	}
	return rc;
}

int msgdb_check_order(struct msgdb_conn *db, struct msgdb_job *j)
{
	const int64_t cluster_ms = j->query.cluster_ms;
	struct command_stamp stamp, newest;
	struct order_key keys[2];
	struct message m;
	int rc = SQLITE_OK;

	for (size_t i = 0; i < j->result.count && rc == SQLITE_OK; i++) {
		struct msgdb_row *row = &j->rows[i];
		size_t count;

		if (message_parse(row->raw, &m) || !command_is_topic(m.topic))
			continue;
		stamp = command_make_stamp(row->number, m.created_ms, row->delivered_ms, cluster_ms);
		count = list_keys(&m, keys);
		rc = read_newest(db, &keys[0], &newest);
		row->is_late = command_is_late(&stamp, &newest, cluster_ms);
		if (rc == SQLITE_OK && count == 2)
			rc = read_newest(db, &keys[1], &newest);
		row->is_late_by_name = command_is_late(&stamp, &newest, cluster_ms);
	}
	return rc;
}
