/* SPDX-License-Identifier: Apache-2.0 */
/* msgdb_order.c: stores the newest started command of each topic and file name, on the database thread.
 *
 * These records outlast the history. Each has `sent_ms`, `number`, `created_ms` and `arrived_ms` of a stamp in decimal,
 * and then its sender. Those of earlier releases end after the second or third field. */
#include <stdio.h>

#include "daemon/store/msgdb_private.h"
#include "proto/base/number.h"
#include "proto/base/scan.h"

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

/* The key under which a retry is recorded. No topic begins with a slash. */
static struct order_key make_retry_key(const struct message *m)
{
	struct order_key key = {MSGDB_RECORD_NEWEST_FILE, "/"};

	(void)message_id_text(&m->id, key.text + 1);
	return key;
}

/* Without a record, `ret` is zero. */
static int read_newest(struct msgdb_conn *db, const struct order_key *key, struct command_stamp *ret)
{
	sqlite3_stmt *st = msgdb_get_statement(db, MSGDB_SQL_GET_RECORD);
	struct bytes value = BYTES_NONE;
	uint64_t sent, number, created, arrived;
	int rc;

	(void)sqlite3_bind_int(st, 1, (int)key->kind);
	msgdb_bind_bytes(st, 2, bytes_str(key->text));
	rc = sqlite3_step(st);
	if (rc == SQLITE_ROW)
		value = bytes_of(sqlite3_column_blob(st, 0), (size_t)sqlite3_column_bytes(st, 0));
	*ret = (struct command_stamp){0};
	if (number_take(&value, INT64_MAX, &sent) && scan_text(&value, " ") && number_take(&value, INT64_MAX, &number))
		*ret = (struct command_stamp){(int64_t)number, (int64_t)sent, (int64_t)sent, PEER_ID_NONE, 0};
	if (scan_text(&value, " ") && number_take(&value, INT64_MAX, &created))
		ret->created_ms = (int64_t)created;
	if (scan_text(&value, " ") && number_take(&value, INT64_MAX, &arrived))
		ret->arrived_ms = (int64_t)arrived;
	if (scan_text(&value, " "))
		(void)peer_id_parse(value, &ret->from); /* it stays unknown */
	(void)sqlite3_reset(st);
	return rc == SQLITE_ROW || rc == SQLITE_DONE ? SQLITE_OK : rc;
}

static int write_newest(struct msgdb_conn *db, const struct order_key *key, struct command_stamp s)
{
	sqlite3_stmt *st = msgdb_get_statement(db, MSGDB_SQL_PUT_RECORD);
	char value[96 + PEER_ID_TEXT_SIZE], from[PEER_ID_TEXT_SIZE];

	(void)snprintf(value, sizeof(value), "%lld %lld %lld %lld %s", (long long)s.sent_ms, (long long)s.number,
		(long long)s.created_ms, (long long)s.arrived_ms,
		peer_id_is_none(&s.from) ? "" : peer_id_text(&s.from, from));
	(void)sqlite3_bind_int(st, 1, (int)key->kind);
	msgdb_bind_bytes(st, 2, bytes_str(key->text));
	msgdb_bind_bytes(st, 3, bytes_str(value));
	return msgdb_execute(st);
}

int msgdb_record_start(struct msgdb_conn *db, const struct msgdb_row *row, const struct message *m, int64_t cluster_ms)
{
	const struct command_stamp stamp = command_make_stamp(row->number, m, row->delivered_ms, cluster_ms);
	sqlite3_stmt *st = msgdb_get_statement(db, MSGDB_SQL_DELETE_OLD_STAMPS);
	struct command_stamp newest;
	struct order_key keys[2];
	const size_t count = list_keys(m, keys);
	int rc = SQLITE_OK;

	for (size_t i = 0; i < count && rc == SQLITE_OK; i++) {
		rc = read_newest(db, &keys[i], &newest);
		if (rc == SQLITE_OK && stamp.number != newest.number && !command_is_older(&stamp, &newest, cluster_ms))
			rc = write_newest(db, &keys[i], stamp);
	}
	if (rc != SQLITE_OK || count == 1 || cluster_ms == 0)
		return rc;
	/* Any command that these records could make late has expired. */
	(void)sqlite3_bind_int(st, 1, MSGDB_RECORD_NEWEST_FILE);
	(void)sqlite3_bind_int64(st, 2, stamp.sent_ms - MESSAGE_LIFE_MS_MAX - COMMAND_AHEAD_MS);
	return msgdb_execute(st);
}

/* A retry overrides the command that was the newest of the topic at that time, and no later one. */
int msgdb_record_retry(struct msgdb_conn *db, const struct msgdb_job *j)
{
	struct command_stamp newest;
	struct order_key keys[2], retry;
	struct message m;
	int rc;

	if (!j->result.is_new || j->result.count == 0 || j->mark.is_out || j->mark.state != MSGDB_DELIVERED)
		return SQLITE_OK;
	if (j->rows[0].why != MESSAGE_SUPERSEDED || message_parse(j->rows[0].raw, &m))
		return SQLITE_OK;
	(void)list_keys(&m, keys);
	retry = make_retry_key(&m);
	rc = read_newest(db, &keys[0], &newest);
	return rc == SQLITE_OK ? write_newest(db, &retry, newest) : rc;
}

static int is_superseded(struct msgdb_conn *db, const struct message *m, const struct command_stamp *stamp,
	const struct order_key *key, int64_t cluster_ms, bool *ret)
{
	const struct order_key retry = make_retry_key(m);
	struct command_stamp newest, overridden;
	int rc = read_newest(db, key, &newest);

	*ret = command_is_late(stamp, &newest, cluster_ms);
	if (rc != SQLITE_OK || !*ret)
		return rc;
	rc = read_newest(db, &retry, &overridden);
	*ret = overridden.number == 0 || newest.sent_ms > overridden.sent_ms;
	return rc;
}

int msgdb_check_order(struct msgdb_conn *db, struct msgdb_job *j)
{
	const int64_t cluster_ms = j->query.cluster_ms;
	struct command_stamp stamp;
	struct order_key keys[2];
	struct message m;
	int rc = SQLITE_OK;

	for (size_t i = 0; i < j->result.count && rc == SQLITE_OK; i++) {
		struct msgdb_row *row = &j->rows[i];
		size_t count;

		if (message_parse(row->raw, &m) || !command_is_topic(m.topic))
			continue;
		stamp = command_make_stamp(row->number, &m, row->delivered_ms, cluster_ms);
		count = list_keys(&m, keys);
		rc = is_superseded(db, &m, &stamp, &keys[0], cluster_ms, &row->is_late);
		if (rc == SQLITE_OK)
			rc = is_superseded(db, &m, &stamp, &keys[count - 1], cluster_ms, &row->is_late_by_name);
	}
	return rc;
}
