/* SPDX-License-Identifier: Apache-2.0 */
/* msgdb_erase.c: removes forwarded mailbox copies and deleted secret keys from the files on disk.
 *
 * With secure_delete, SQLite overwrites a deleted row with zeros. Earlier versions of its page remain in the database
 * file and the write-ahead log until a checkpoint has overwritten the first and truncated the second. */
#include "daemon/io/clocks.h"
#include "daemon/store/msgdb_private.h"

#define ERASE_INTERVAL_MS 1000 /* at most one erasure in this time while the database is busy */

/* When SQLite moves rows between pages, it can leave old copies in the unused part of a page, where secure_delete does
 * not reach them. Emptying the table overwrites all of its pages. */
static const char rewrite_records[] =
	"BEGIN;CREATE TEMP TABLE live_records AS SELECT * FROM records;DELETE FROM records;"
	"INSERT INTO records SELECT * FROM live_records;DROP TABLE live_records;COMMIT";

int msgdb_delete_spent_copies(struct msgdb_conn *db)
{
	int rc;

	if (!db->has_spent_copies)
		return SQLITE_OK;
	db->has_spent_copies = false;
	rc = msgdb_execute(db->statements[MSGDB_SQL_DELETE_COPIES]);
	if (rc == SQLITE_OK && sqlite3_changes(db->handle) > 0) {
		msgdb_clear_row_cache(db);
		db->must_erase = true;
	}
	return rc;
}

void msgdb_erase(struct msgdb_conn *db, bool is_idle)
{
	if (!db->must_erase || (!is_idle && mono_since_ms(clock_mono(), db->erased_at) < ERASE_INTERVAL_MS))
		return;
	db->erased_at = clock_mono();
	/* A backup program that reads the database must not stall messages. The next transaction tries again. */
	(void)sqlite3_busy_timeout(db->handle, 0);
	if (db->has_deleted_secret && sqlite3_exec(db->handle, rewrite_records, NULL, NULL, NULL) == SQLITE_OK)
		db->has_deleted_secret = false;
	if (!sqlite3_get_autocommit(db->handle))
		(void)sqlite3_exec(db->handle, "ROLLBACK", NULL, NULL, NULL);
	if (sqlite3_wal_checkpoint_v2(db->handle, "main", SQLITE_CHECKPOINT_TRUNCATE, NULL, NULL) == SQLITE_OK)
		db->must_erase = db->has_deleted_secret;
	(void)sqlite3_busy_timeout(db->handle, MSGDB_BUSY_MS);
}
