/* SPDX-License-Identifier: Apache-2.0 */
/* msgdb_retention.c: expires undelivered messages and deletes old commands and results, on the database thread. */
#include "daemon/store/msgdb_private.h"

#define RETENTION_ROWS     500  /* examined for deletion in one transaction */
#define RETENTION_ROWS_MAX 5000 /* the same, if the database exceeds its size limit */

/* Returns true if the used pages of the database exceed `bytes`. */
static bool exceeds_size(struct msgdb_conn *db, int64_t bytes)
{
	static const char sql[] = "SELECT (page_count-freelist_count)*page_size "
				  "FROM pragma_page_count,pragma_freelist_count,pragma_page_size";
	int64_t used = 0;

	return msgdb_read_integer(db, sql, &used) == SQLITE_OK && used > bytes;
}

/* Binds the parameters of MSGDB_OLD_ROWS. The size limit does not wait for a clock that may be wrong. */
static void bind_old_rows(const struct msgdb_conn *db, sqlite3_stmt *st, const struct msgdb_job *j, bool large)
{
	(void)sqlite3_bind_int64(st, 1, large ? j->now_ms : j->earliest_ms - MSGDB_HISTORY_MS);
	(void)sqlite3_bind_int64(st, 2, large ? j->now_ms - MSGDB_HISTORY_MS_MIN : j->earliest_ms - MSGDB_HISTORY_MS);
	(void)sqlite3_bind_int(st, 3, large ? RETENTION_ROWS_MAX : RETENTION_ROWS);
	(void)sqlite3_bind_int64(st, 4, j->earliest_ms);
	(void)sqlite3_bind_int64(st, 6, db->swept_to);
}

/* Adds tombstones for the incoming messages that are about to be deleted, and deletes expired tombstones. The sender's
 * clock sets the expiry time, so a tombstone's lifetime is also limited by ours. */
static int update_tombstones(struct msgdb_conn *db, struct msgdb_job *j, bool large)
{
	sqlite3_stmt *st = msgdb_get_statement(db, MSGDB_SQL_ADD_TOMBSTONES);
	int rc;

	bind_old_rows(db, st, j, large);
	(void)sqlite3_bind_int64(st, 5, j->now_ms + MESSAGE_LIFE_MS_MAX);
	rc = msgdb_execute(st);
	if (rc != SQLITE_OK)
		return rc;
	st = msgdb_get_statement(db, MSGDB_SQL_DELETE_TOMBSTONES);
	(void)sqlite3_bind_int64(st, 1, j->earliest_ms);
	(void)sqlite3_bind_int(st, 2, RETENTION_ROWS_MAX);
	rc = msgdb_execute(st);
	j->result.more |= sqlite3_changes(db->handle) > 0;
	return rc == SQLITE_OK ? msgdb_has_row(msgdb_get_statement(db, MSGDB_SQL_ANY_TOMBSTONE), &db->has_tombstones)
			       : rc;
}

/* If a whole batch of old rows must stay, such as unread ones, the next run looks past it. Otherwise it starts over. */
static int advance_sweep(struct msgdb_conn *db, const struct msgdb_job *j, bool large)
{
	sqlite3_stmt *row = msgdb_get_statement(db, MSGDB_SQL_END_OF_OLD);

	bind_old_rows(db, row, j, large);
	if (sqlite3_step(row) == SQLITE_ROW)
		db->swept_to = sqlite3_column_int64(row, 0);
	return sqlite3_reset(row);
}

/* Deletes one batch of the oldest transient rows, and one of the surplus dead letters. */
static int delete_old_rows(struct msgdb_conn *db, struct msgdb_job *j)
{
	bool large = exceeds_size(db, (int64_t)j->limits->total_bytes + j->history_bytes);
	sqlite3_stmt *st = msgdb_get_statement(db, MSGDB_SQL_DELETE_OLD);
	int rc = update_tombstones(db, j, large);

	if (rc != SQLITE_OK)
		return rc;
	bind_old_rows(db, st, j, large);
	rc = msgdb_execute(st);
	j->result.more |= sqlite3_changes(db->handle) > 0;
	if (rc == SQLITE_OK && sqlite3_changes(db->handle) == 0)
		rc = advance_sweep(db, j, large);
	if (rc != SQLITE_OK)
		return rc;
	st = msgdb_get_statement(db, MSGDB_SQL_DELETE_OLD_DEAD);
	(void)sqlite3_bind_int(st, 1, MSGDB_DEAD_MAX);
	(void)sqlite3_bind_int64(st, 2, j->earliest_ms);
	rc = msgdb_execute(st);
	j->has_dropped_dead = sqlite3_changes(db->handle) > 0;
	j->result.more |= j->has_dropped_dead;
	return rc;
}

int msgdb_apply_retention(struct msgdb_conn *db, struct msgdb_job *j)
{
	sqlite3_stmt *st = msgdb_get_statement(db, MSGDB_SQL_OVERDUE);
	bool is_classified = false;
	int rc;

	(void)sqlite3_bind_int64(st, 1, j->earliest_ms);
	(void)sqlite3_bind_int(st, 2, MSGDB_ROWS_MAX + 1);
	rc = msgdb_collect_rows(j, st, MSGDB_ROWS_MAX);
	for (size_t i = 0; i < j->result.count && rc == SQLITE_OK; i++) {
		struct msgdb_job gone = {.mark = {.is_out = true,
						 .state = MSGDB_DEAD,
						 .tries = j->rows[i].tries,
						 .why = MESSAGE_EXPIRED,
						 .now_ms = j->now_ms}};
		struct message m;

		j->rows[i].state = MSGDB_DEAD;
		j->rows[i].why = MESSAGE_EXPIRED;
		if (message_parse(j->rows[i].raw, &m) == 0) {
			gone.mark.id = m.id;
			rc = msgdb_mark_row(db, &gone);
		}
	}
	if (rc == SQLITE_OK)
		rc = msgdb_flush_rows(db);
	msgdb_clear_row_cache(db);
	if (rc == SQLITE_OK)
		rc = msgdb_classify_rows(db, &is_classified);
	j->result.more |= !is_classified;
	if (rc != SQLITE_OK || !is_classified)
		return rc;
	rc = msgdb_trim_history(db, j);
	return rc == SQLITE_OK ? delete_old_rows(db, j) : rc;
}
