/* SPDX-License-Identifier: Apache-2.0 */
/* msgdb_history.c: measures the conversations and deletes from them, on the database thread.
 *
 * Retention classifies each new row once, so storing a message costs nothing extra. A message of a conversation adds
 * to `history.bytes`. Any other row is listed in `transient`, from which msgdb_retention.c deletes. A trigger undoes
 * both when a row is deleted. */
#include <string.h>

#include "daemon/store/msgdb_private.h"
#include "proto/messages/file_pack.h"

#define ROW_BYTES       "320"               /* of the other columns and the indexes, rounded up */
#define BATCH_BYTES     ((int64_t)16 << 20) /* read or deleted in one transaction */
#define BATCH_DELETIONS 1000
#define LOOKUP_ROWS     1000 /* a search for a file's name counts as this many rows of a batch */

/* `classified` is the highest classified number. `deleted` is the highest number that was deleted. `warned` is unused. */
const char msgdb_history_schema[] =
	"BEGIN;CREATE TABLE history(classified INTEGER NOT NULL,bytes INTEGER NOT NULL,warned INTEGER NOT NULL,"
	"deleted INTEGER NOT NULL);INSERT INTO history VALUES(0,0,0,0);"
	"CREATE TABLE transient(number INTEGER PRIMARY KEY);"
	"CREATE TRIGGER history_deleted AFTER DELETE ON messages BEGIN UPDATE history SET "
	"bytes=bytes-(old.number<=classified AND old.number NOT IN transient)*(old.size+" ROW_BYTES "),"
	"deleted=max(deleted,old.number);"
	"DELETE FROM transient WHERE number=old.number;END;COMMIT";

#define IS_RECENT_FILE "(out=0 AND topic='" FILE_TOPIC "' AND changed>=?2-2592000000)"
_Static_assert(MSGDB_HISTORY_MS == 2592000000, "commands refer to the files of this period");
#define MAY_STILL_RUN "out=0 AND topic>'' AND " MSGDB_UNRESERVED " AND expires>?2"
/* Whether a row must stay at the time ?2: it is undelivered or unread, or a waiting or dead command may need it. */
#define IS_IN_USE                                                                                                      \
	"(state<2 OR (out=0 AND state=2) OR (" IS_RECENT_FILE " AND EXISTS (SELECT 1 FROM messages INDEXED BY "        \
	"messages_unread WHERE state=2 AND " MAY_STILL_RUN " UNION ALL SELECT 1 FROM messages INDEXED BY "             \
	"messages_dead WHERE state=4 AND " MAY_STILL_RUN ")))"
#define SELECT_CANDIDATES                                                                                              \
	"SELECT number,size+" ROW_BYTES ",iif(out,at,coalesce(delivered,changed)),changed,number IN transient,"        \
	"iif(out=1 AND state=2 AND topic='" FILE_TOPIC "' AND expires>?2," MSGDB_RAW ",NULL)," IS_IN_USE               \
	",iif(" IS_RECENT_FILE "," MSGDB_RAW ",NULL),out=0 AND state=2 AND topic='',peer,size "                        \
	"FROM messages WHERE number>?1 AND "
enum {
	CANDIDATE_NUMBER,
	CANDIDATE_BYTES,
	CANDIDATE_STORED_MS, /* by the local clock */
	CANDIDATE_CHANGED_MS,
	CANDIDATE_IS_TRANSIENT,
	CANDIDATE_OPEN_OFFER, /* or a refusal, which has the same topic */
	CANDIDATE_IS_IN_USE,
	CANDIDATE_RECENT_FILE,
	CANDIDATE_IS_UNREAD_TEXT,
	CANDIDATE_PEER,
	CANDIDATE_SIZE,
};

/* The work of one transaction, which is limited because deliveries wait for it. */
struct batch {
	size_t rows, deletions;
	int64_t bytes;
};

static bool is_full(const struct batch *b)
{
	return b->rows >= MSGDB_SCAN_MAX || b->deletions >= BATCH_DELETIONS || b->bytes >= BATCH_BYTES;
}

static bool parse_column(sqlite3_stmt *row, int column, struct message *ret)
{
	const void *at = sqlite3_column_blob(row, column);

	return at && message_parse(bytes_of(at, (size_t)sqlite3_column_bytes(row, column)), ret) == 0;
}

/* Runs a statement that has one or two integer parameters. */
static int execute_with(struct msgdb_conn *db, enum msgdb_statement id, int64_t first, int64_t second)
{
	sqlite3_stmt *st = msgdb_get_statement(db, id);

	(void)sqlite3_bind_int64(st, 1, first);
	if (sqlite3_bind_parameter_count(st) > 1)
		(void)sqlite3_bind_int64(st, 2, second);
	return msgdb_execute(st);
}

int msgdb_classify_rows(struct msgdb_conn *db, bool *ret_is_complete)
{
	static const char sql[] = "SELECT number,size+" ROW_BYTES ",iif(" MSGDB_IS_CHAT "," MSGDB_RAW ",NULL) "
				  "FROM messages WHERE number>(SELECT classified FROM history) ORDER BY number";
	struct batch b = {0};
	int64_t number = 0, added = 0;
	sqlite3_stmt *row;
	int rc = sqlite3_prepare_v2(db->handle, sql, -1, &row, NULL);

	while (rc == SQLITE_OK && !is_full(&b) && (rc = sqlite3_step(row)) == SQLITE_ROW) {
		struct message_id command;
		struct message m;

		rc = SQLITE_OK;
		number = sqlite3_column_int64(row, 0);
		b.rows++;
		b.bytes += sqlite3_column_bytes(row, 2);
		if (parse_column(row, 2, &m) && !outcome_find_command(&m, &command))
			added += sqlite3_column_int64(row, 1);
		else
			rc = execute_with(db, MSGDB_SQL_ADD_TRANSIENT, number, 0);
	}
	sqlite3_finalize(row);
	if (rc != SQLITE_OK && rc != SQLITE_DONE)
		return rc;
	*ret_is_complete = rc == SQLITE_DONE;
	return number ? execute_with(db, MSGDB_SQL_GROW_HISTORY, number, added) : SQLITE_OK;
}

static int measure_history(struct msgdb_conn *db, struct msgdb_job *j)
{
	sqlite3_stmt *row = msgdb_get_statement(db, MSGDB_SQL_HISTORY);
	const int rc = sqlite3_step(row);

	if (rc != SQLITE_ROW)
		return rc;
	j->has_measured = true;
	j->history_bytes = db->history_bytes = sqlite3_column_int64(row, 0);
	return sqlite3_reset(row);
}

static bool is_in_use(sqlite3_stmt *row)
{
	struct message m;

	if (sqlite3_column_int(row, CANDIDATE_IS_IN_USE))
		return true;
	return parse_column(row, CANDIDATE_OPEN_OFFER, &m) && !m.is_reply;
}

/* Without this row, a later command that names its file could get an older one. An error counts as true. */
static bool hides_older_file(struct msgdb_conn *db, sqlite3_stmt *row, int64_t now_ms, struct batch *b)
{
	sqlite3_stmt *st = msgdb_get_statement(db, MSGDB_SQL_OLDER_FILE);
	char name[FILE_NAME_MAX + 1];
	struct file_list files;
	struct message m;
	bool exists = false;

	if (!parse_column(row, CANDIDATE_RECENT_FILE, &m) || file_offer_list(&m, &files))
		return false;
	if (files.count > 1) /* a lookup for each name would hold up the database */
		return true;
	b->rows += LOOKUP_ROWS;
	(void)sqlite3_bind_int64(st, 1, sqlite3_column_int64(row, CANDIDATE_NUMBER));
	(void)sqlite3_bind_int64(st, 2, now_ms - MSGDB_HISTORY_MS);
	msgdb_bind_bytes(st, 3, bytes_str(file_offer_inbox_name(files.at, name)));
	return msgdb_has_row(st, &exists) != SQLITE_OK || exists;
}

static int delete_candidate(struct msgdb_conn *db, const struct msgdb_job *j, sqlite3_stmt *row, struct batch *b)
{
	const int64_t number = sqlite3_column_int64(row, CANDIDATE_NUMBER);
	int rc;

	b->deletions++;
	b->bytes += sqlite3_column_int64(row, CANDIDATE_BYTES);
	msgdb_clear_row_cache(db);
	db->must_erase = true;
	(void)sqlite3_bind_int64(msgdb_get_statement(db, MSGDB_SQL_ADD_TOMBSTONE), 3, j->now_ms + MESSAGE_LIFE_MS_MAX);
	rc = execute_with(db, MSGDB_SQL_ADD_TOMBSTONE, number, j->earliest_ms);
	db->has_tombstones |= sqlite3_changes(db->handle) > 0;
	return rc == SQLITE_OK ? execute_with(db, MSGDB_SQL_DELETE_ROW, number, 0) : rc;
}

/* Deletes the messages that have not changed for the retention time. */
static int delete_oldest(struct msgdb_conn *db, struct msgdb_job *j)
{
	const int64_t cutoff_ms = j->earliest_ms - j->limits->retention_ms;
	struct batch b = {0};
	sqlite3_stmt *row;
	int rc = sqlite3_prepare_v2(db->handle, SELECT_CANDIDATES "1 ORDER BY number", -1, &row, NULL);

	if (rc != SQLITE_OK)
		return rc;
	(void)sqlite3_bind_int64(row, 1, db->trimmed_to);
	(void)sqlite3_bind_int64(row, 2, j->earliest_ms);
	while (rc == SQLITE_OK && !is_full(&b) && (rc = sqlite3_step(row)) == SQLITE_ROW) {
		const int64_t stored_ms = sqlite3_column_int64(row, CANDIDATE_STORED_MS);

		rc = SQLITE_OK;
		if (stored_ms >= cutoff_ms && stored_ms <= j->now_ms)
			break; /* the later rows are newer; a time in the future says nothing about them */
		db->trimmed_to = sqlite3_column_int64(row, CANDIDATE_NUMBER);
		b.rows++;
		if (sqlite3_column_int(row, CANDIDATE_IS_TRANSIENT) || is_in_use(row))
			continue;
		if (sqlite3_column_int64(row, CANDIDATE_CHANGED_MS) >= cutoff_ms)
			continue;
		if (!hides_older_file(db, row, j->earliest_ms, &b))
			rc = delete_candidate(db, j, row, &b);
	}
	sqlite3_finalize(row);
	j->result.more |= is_full(&b);
	if (!is_full(&b))
		db->trimmed_to = 0;
	return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

int msgdb_trim_history(struct msgdb_conn *db, struct msgdb_job *j)
{
	const int rc = j->limits->retention_ms ? delete_oldest(db, j) : SQLITE_OK;

	return rc == SQLITE_OK ? measure_history(db, j) : rc;
}

/* Makes room for the incoming message of `j`. A sender delivers in order, so messages without a reader would block its
 * commands for good. The oldest are marked as read, and stay in the history. */
int msgdb_skip_unread(struct msgdb_conn *db, const struct msgdb_backlog *t, struct msgdb_job *j)
{
	static const char sql[] = "SELECT id FROM messages INDEXED BY messages_unread "
				  "WHERE out=0 AND state=2 AND topic='' AND peer=?1 AND changed<=?2 AND length(id)=?3 "
				  "ORDER BY number";
	struct msgdb_job skip = {.mark = {.state = MSGDB_READ, .now_ms = j->now_ms}};
	sqlite3_stmt *row;
	int rc = sqlite3_prepare_v2(db->handle, sql, -1, &row, NULL);

	if (rc != SQLITE_OK)
		return rc;
	msgdb_bind_bytes(row, 1, peer_id_bytes(&j->peer));
	(void)sqlite3_bind_int64(row, 2, j->earliest_ms - MSGDB_UNREAD_MS);
	(void)sqlite3_bind_int(row, 3, sizeof(skip.mark.id.at));
	rc = msgdb_flush_rows(db);
	while (rc == SQLITE_OK && !msgdb_has_room(t, (size_t)db->bytes, j) && (rc = sqlite3_step(row)) == SQLITE_ROW) {
		j->has_skipped_unread = true;
		memcpy(skip.mark.id.at, sqlite3_column_blob(row, 0), sizeof(skip.mark.id.at));
		rc = msgdb_mark_row(db, &skip);
	}
	sqlite3_finalize(row);
	return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

int msgdb_delete_conversation_rows(struct msgdb_conn *db, struct msgdb_job *j)
{
	static const char sql[] = SELECT_CANDIDATES MSGDB_CONVERSATION "=?3 AND " MSGDB_IS_CHAT " ORDER BY number";
	const struct msgdb_query *q = &j->query;
	struct batch b = {0};
	sqlite3_stmt *row;
	int rc = msgdb_index_conversations(db);

	if (rc == SQLITE_OK)
		rc = sqlite3_prepare_v2(db->handle, sql, -1, &row, NULL);
	if (rc != SQLITE_OK)
		return rc;
	(void)sqlite3_bind_int64(row, 1, q->after);
	(void)sqlite3_bind_int64(row, 2, j->earliest_ms);
	msgdb_bind_bytes(row, 3, q->in_group ? bytes_of(q->id.at, sizeof(q->id.at)) : peer_id_bytes(&q->peer));
	while (rc == SQLITE_OK && !is_full(&b) && (rc = sqlite3_step(row)) == SQLITE_ROW) {
		rc = SQLITE_OK;
		j->result.last = sqlite3_column_int64(row, CANDIDATE_NUMBER);
		b.rows++;
		if (sqlite3_column_int64(row, CANDIDATE_STORED_MS) >= q->until_ms)
			continue;
		if (q->deletes_unread && sqlite3_column_int(row, CANDIDATE_IS_UNREAD_TEXT)) {
			const struct peer_id sender = msgdb_read_peer(row, CANDIDATE_PEER);

			msgdb_update_backlog(db, msgdb_get_backlog(db, &sender), false, false, MSGDB_DELIVERED,
				sqlite3_column_int64(row, CANDIDATE_SIZE), -1);
			rc = delete_candidate(db, j, row, &b);
		} else if (is_in_use(row) || hides_older_file(db, row, j->earliest_ms, &b))
			j->result.kept++;
		else
			rc = delete_candidate(db, j, row, &b);
	}
	sqlite3_finalize(row);
	j->result.more = is_full(&b);
	j->result.deleted = b.deletions;
	if (rc == SQLITE_OK || rc == SQLITE_DONE) /* shrinks the file by up to twice BATCH_BYTES */
		rc = sqlite3_exec(db->handle, "PRAGMA incremental_vacuum(4096)", NULL, NULL, NULL);
	return rc == SQLITE_OK ? measure_history(db, j) : rc;
}
