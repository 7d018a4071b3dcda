/* SPDX-License-Identifier: Apache-2.0 */
/* msgdb_jobs.c: opens the message database and runs jobs in transactions, on the database thread. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "daemon/store/msgdb_private.h"
#include "proto/base/err.h"

#define SCHEMA_VERSION   2
#define SHRINKABLE       "PRAGMA auto_vacuum=INCREMENTAL;"
#define CACHE_KIB        2048
#define PAGE_BYTES       8192
#define CHECKPOINT_BYTES (16 * 1024 * 1024) /* the write-ahead log is checkpointed at this size */

/* `topic` is "" for a message without a topic. The indexes serve duplicate detection, unread messages, the history
 * of one peer or topic, and dead letters. */
static const char schema[] =
	"CREATE TABLE messages(number INTEGER PRIMARY KEY,id BLOB NOT NULL,out INTEGER NOT NULL,peer BLOB NOT NULL,"
	"state INTEGER NOT NULL,at INTEGER NOT NULL,expires INTEGER NOT NULL,tries INTEGER NOT NULL DEFAULT 0,"
	"why INTEGER NOT NULL DEFAULT 0,changed INTEGER NOT NULL,topic TEXT NOT NULL,size INTEGER NOT NULL,"
	"raw BLOB NOT NULL);"
	"CREATE UNIQUE INDEX messages_by_id ON messages(id,out);"
	"CREATE INDEX messages_unread ON messages(topic,number,peer,size) WHERE out=0 AND state=2;"
	"CREATE INDEX messages_by_peer ON messages(peer,number);"
	"CREATE INDEX messages_by_topic ON messages(topic,number) WHERE topic<>'';"
	"CREATE INDEX messages_dead ON messages(number) WHERE state=4;";

/* This needs a new schema version, because a version 1 program would read large messages as empty. */
static const char version_2[] =
	"CREATE TABLE bodies(number INTEGER PRIMARY KEY,raw BLOB NOT NULL);"
	"CREATE TRIGGER messages_gone AFTER DELETE ON messages BEGIN DELETE FROM bodies WHERE number=old.number;END;"
	"PRAGMA user_version=2;";

#define CREATE_RECORDS                                                                                                 \
	"CREATE TABLE IF NOT EXISTS records(kind INTEGER NOT NULL,key BLOB NOT NULL,value BLOB NOT NULL,"              \
	"PRIMARY KEY(kind,key)) WITHOUT ROWID;"

/* These additions need no new schema version, because earlier releases ignore them. */
static const char additions[] =
	CREATE_RECORDS
	/* The IDs of incoming messages that were deleted before they expired. */
	"CREATE TABLE IF NOT EXISTS tombstones(id BLOB PRIMARY KEY,expires INTEGER NOT NULL) WITHOUT ROWID;"
	"CREATE INDEX IF NOT EXISTS tombstones_by_expiry ON tombstones(expires);"
	/* Messages leave in the order of their numbers. Timestamps can be equal, and the clock can step back. */
	"DROP INDEX IF EXISTS messages_waiting;DROP INDEX IF EXISTS messages_held;"
	"CREATE INDEX IF NOT EXISTS messages_pending ON messages(peer,number,expires,size) WHERE out=1 AND state=0;"
	"CREATE INDEX IF NOT EXISTS messages_in_mailbox ON messages(peer,number,expires,size) WHERE out=1 AND state=1;";

static const char delivery_columns[] =
	"BEGIN;ALTER TABLE messages ADD COLUMN delivered INTEGER;ALTER TABLE messages ADD COLUMN read INTEGER;"
	"ALTER TABLE messages ADD COLUMN settled INTEGER;"
	"CREATE INDEX messages_unsettled ON messages(peer,number) WHERE " MSGDB_UNSETTLED_ROWS ";COMMIT";

/* The state of a command and its attempts (msgdb_commands.c), and enum msgdb_route. Earlier releases ignore them. */
static const char command_columns[] =
	"BEGIN;ALTER TABLE messages ADD COLUMN command INTEGER;ALTER TABLE messages ADD COLUMN attempts INTEGER;"
	"ALTER TABLE messages ADD COLUMN sent INTEGER;"
	"UPDATE messages SET command=6,attempts=tries WHERE state=4 AND out=0;COMMIT";

static const char *const sql[] = {
#define X(id, text) text,
	MSGDB_STATEMENTS(X)
#undef X
};

/* ---- opening ---- */

static int exec(struct msgdb_conn *db, const char *text)
{
	return sqlite3_exec(db->handle, text, NULL, NULL, NULL);
}

void msgdb_close_conn(struct msgdb_conn *db)
{
	struct msgdb_peer *t, *next;

	msgdb_clear_row_cache(db);

	for (size_t i = 0; i < MSGDB_STATEMENT_COUNT; i++) {
		sqlite3_finalize(db->statements[i]);
		db->statements[i] = NULL;
	}
	HASH_ITER(hh, db->peers, t, next) {
		HASH_DEL(db->peers, t);
		free(t);
	}
	sqlite3_close(db->handle);
	*db = (struct msgdb_conn){0};
}

void msgdb_release_caches(struct msgdb_conn *db)
{
	msgdb_clear_row_cache(db);
	msgdb_erase(db, true);
	if (db->handle)
		(void)sqlite3_db_release_memory(db->handle);
}

struct msgdb_backlog *msgdb_get_backlog(struct msgdb_conn *db, const struct peer_id *peer)
{
	struct msgdb_peer *t;

	HASH_FIND(hh, db->peers, peer, sizeof(*peer), t);
	if (!t) {
		t = xcalloc(1, sizeof(*t));
		t->t.peer = *peer;
		HASH_ADD(hh, db->peers, t.peer, sizeof(t->t.peer), t);
	}
	return &t->t;
}

static bool is_in_backlog(bool is_out, int state)
{
	return is_out ? state < MSGDB_DELIVERED : state == MSGDB_DELIVERED;
}

void msgdb_update_backlog(struct msgdb_conn *db, struct msgdb_backlog *t, bool is_out, bool is_for_others, int state,
	int64_t size, int sign)
{
	if (!is_in_backlog(is_out, state))
		return;
	msgdb_note_changed(db, t);
	*(is_out ? &t->out : &t->in) += (size_t)sign;
	*(is_out ? &t->out_bytes : &t->in_bytes) += (size_t)(sign * size);
	t->held += is_out && state == MSGDB_HELD ? (size_t)sign : 0;
	db->bytes += sign * size;
	if (!is_out || !is_for_others)
		return;
	t->for_others += (size_t)sign;
	t->mailbox_bytes += (size_t)(sign * size);
}

struct peer_id msgdb_read_peer(sqlite3_stmt *row, int i)
{
	struct peer_id peer;

	if (peer_id_from_bytes(bytes_of(sqlite3_column_blob(row, i), (size_t)sqlite3_column_bytes(row, i)), &peer))
		return PEER_ID_NONE;
	return peer;
}

static int load_backlogs(struct msgdb_conn *db)
{
	static const struct {
		bool is_out;
		enum msgdb_state state;
		const char *sql;
	} parts[] = {{true, MSGDB_PENDING, "SELECT peer,size FROM messages WHERE out=1 AND state=0"},
		{true, MSGDB_HELD, "SELECT peer,size FROM messages WHERE out=1 AND state=1"},
		{false, MSGDB_DELIVERED, "SELECT peer,size FROM messages WHERE out=0 AND state=2"},
		{true, MSGDB_READ /* adds only to `for_others` */,
			"SELECT peer,size FROM messages WHERE topic='" SEALED_TOPIC "' AND out=1 AND state=0"}};
	int rc = SQLITE_DONE;

	for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]) && rc == SQLITE_DONE; i++) {
		sqlite3_stmt *row;

		rc = sqlite3_prepare_v2(db->handle, parts[i].sql, -1, &row, NULL);
		while (rc == SQLITE_OK || rc == SQLITE_ROW) {
			rc = sqlite3_step(row);
			if (rc == SQLITE_ROW) {
				struct peer_id peer = msgdb_read_peer(row, 0);
				struct msgdb_backlog *t = msgdb_get_backlog(db, &peer);

				msgdb_update_backlog(
					db, t, parts[i].is_out, false, parts[i].state, sqlite3_column_int64(row, 1), 1);
				t->for_others += parts[i].state == MSGDB_READ;
				t->mailbox_bytes +=
					parts[i].state == MSGDB_READ ? (size_t)sqlite3_column_int64(row, 1) : 0;
			}
		}
		sqlite3_finalize(row);
	}
	return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

int msgdb_read_integer(struct msgdb_conn *db, const char *query, int64_t *ret)
{
	sqlite3_stmt *row;
	int rc = sqlite3_prepare_v2(db->handle, query, -1, &row, NULL);

	if (rc == SQLITE_OK && (rc = sqlite3_step(row)) == SQLITE_ROW)
		*ret = sqlite3_column_int64(row, 0);
	sqlite3_finalize(row);
	return rc == SQLITE_ROW ? SQLITE_OK : rc;
}

/* The upgrade is one transaction, so an interrupted one starts again. */
static int upgrade_schema(struct msgdb_conn *db, int64_t version)
{
	int rc = exec(db, "BEGIN");

	if (rc == SQLITE_OK && version == 0)
		rc = exec(db, schema);
	if (rc == SQLITE_OK)
		rc = exec(db, version_2);
	return rc == SQLITE_OK ? exec(db, "COMMIT") : rc;
}

/* Runs `change` if `probe` names a column that does not exist. Earlier releases ignore the added columns. */
static int add_columns(struct msgdb_conn *db, const char *probe, const char *change)
{
	sqlite3_stmt *row = NULL;
	int rc = sqlite3_prepare_v2(db->handle, probe, -1, &row, NULL);

	sqlite3_finalize(row);
	return rc == SQLITE_ERROR ? exec(db, change) : rc;
}

/* A log that is not empty was left by a crash, perhaps between a deletion and its erasure. */
static bool has_log(const char *path)
{
	char log[PATH_MAX + 8];
	struct stat st;

	(void)snprintf(log, sizeof(log), "%s-wal", path);
	return stat(log, &st) == 0 && st.st_size > 0;
}

static int try_open(struct msgdb_conn *db, const char *path)
{
	char settings[320];
	bool has_crashed = has_log(path);
	/* Only a new file takes this setting. On others, it would be a write, which fails on a full disk. */
	const char *vacuum = stat(path, &(struct stat){0}) != 0 ? SHRINKABLE : "";
	int64_t version = 0;
	int rc = sqlite3_open_v2(
		path, &db->handle, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX, NULL);

	(void)snprintf(settings, sizeof(settings),
		"PRAGMA page_size=%d;%sPRAGMA journal_mode=WAL;PRAGMA cache_size=-%d;PRAGMA wal_autocheckpoint=%d;"
		"PRAGMA journal_size_limit=%d;PRAGMA synchronous=FULL;PRAGMA secure_delete=ON;PRAGMA temp_store=MEMORY",
		PAGE_BYTES, vacuum, CACHE_KIB, CHECKPOINT_BYTES / PAGE_BYTES, CHECKPOINT_BYTES);
	if (rc == SQLITE_OK)
		rc = sqlite3_busy_timeout(db->handle, MSGDB_BUSY_MS);
	if (rc == SQLITE_OK)
		rc = exec(db, settings);
	if (rc == SQLITE_OK)
		rc = msgdb_read_integer(db, "PRAGMA user_version", &version);
	if (rc == SQLITE_OK && version > SCHEMA_VERSION)
		rc = SQLITE_CANTOPEN; /* written by a newer release; leave it untouched */
	else if (rc == SQLITE_OK && version < SCHEMA_VERSION)
		rc = upgrade_schema(db, version);
	if (rc == SQLITE_OK)
		rc = exec(db, additions);
	if (rc == SQLITE_OK)
		rc = add_columns(db, "SELECT grp FROM messages", "ALTER TABLE messages ADD COLUMN grp BLOB");
	if (rc == SQLITE_OK)
		rc = add_columns(db, "SELECT settled FROM messages", delivery_columns);
	if (rc == SQLITE_OK)
		rc = add_columns(db, "SELECT sent FROM messages", command_columns);
	if (rc == SQLITE_OK)
		rc = add_columns(db, "SELECT result FROM messages", "ALTER TABLE messages ADD COLUMN result BLOB");
	if (rc == SQLITE_OK)
		rc = add_columns(db, "SELECT extra_results FROM messages",
			"ALTER TABLE messages ADD COLUMN extra_results INTEGER");
	if (rc == SQLITE_OK)
		rc = add_columns(db, "SELECT bytes FROM history", msgdb_history_schema);
	if (rc == SQLITE_OK)
		rc = msgdb_read_integer(db,
			"SELECT max(deleted,coalesce((SELECT max(number) FROM messages),0)) FROM history",
			&db->last_number);
	for (size_t i = 0; i < MSGDB_STATEMENT_COUNT && rc == SQLITE_OK; i++)
		rc = sqlite3_prepare_v3(db->handle, sql[i], -1, SQLITE_PREPARE_PERSISTENT, &db->statements[i], NULL);
	if (rc == SQLITE_OK)
		rc = msgdb_has_row(db->statements[MSGDB_SQL_ANY_TOMBSTONE], &db->has_tombstones);
	db->is_synced = true;
	db->has_spent_copies = true; /* earlier versions kept them as history */
	db->must_erase = db->has_deleted_secret = has_crashed;
	return rc == SQLITE_OK ? load_backlogs(db) : rc;
}

/* A corrupt database is renamed, and an empty one is created. */
static int open_db(struct msgdb_conn *db, const char *path)
{
	char aside[PATH_MAX + 16];
	int rc;

	if (db->handle)
		return SQLITE_OK;
	rc = try_open(db, path);
	if ((rc & 0xff) == SQLITE_CORRUPT || (rc & 0xff) == SQLITE_NOTADB) {
		msgdb_close_conn(db);
		(void)snprintf(aside, sizeof(aside), "%s.damaged", path);
		if (rename(path, aside) == 0)
			rc = try_open(db, path);
	}
	if (rc != SQLITE_OK)
		msgdb_close_conn(db);
	return rc;
}

int msgdb_copy_contacts(const char *from, const char *to)
{
	char *copy =
		sqlite3_mprintf("ATTACH %Q AS live;INSERT INTO main.records SELECT kind,key,value FROM live.records "
				"WHERE kind IN(%d,%d)",
			from, MSGDB_RECORD_CONTACT, MSGDB_RECORD_GROUP);
	char *create = sqlite3_mprintf(
		"PRAGMA page_size=%d;PRAGMA journal_mode=OFF;PRAGMA synchronous=OFF;" SHRINKABLE CREATE_RECORDS,
		PAGE_BYTES);
	sqlite3 *db = NULL;
	struct stat st;
	int rc = copy && create ? sqlite3_open(to, &db) : SQLITE_NOMEM;

	if (rc == SQLITE_OK)
		rc = sqlite3_exec(db, create, NULL, NULL, NULL);
	if (rc == SQLITE_OK)
		rc = sqlite3_busy_timeout(db, MSGDB_BUSY_MS);
	if (rc == SQLITE_OK && stat(from, &st) == 0)
		rc = sqlite3_exec(db, copy, NULL, NULL, NULL);
	sqlite3_close(db);
	sqlite3_free(create);
	sqlite3_free(copy);
	return rc;
}

/* ---- rows ---- */

sqlite3_stmt *msgdb_get_statement(struct msgdb_conn *db, enum msgdb_statement id)
{
	sqlite3_stmt *st = db->statements[id];

	(void)sqlite3_reset(st); /* any error was reported when it ran */
	return st;
}

int msgdb_execute(sqlite3_stmt *st)
{
	int rc = sqlite3_step(st);

	(void)sqlite3_reset(st);
	return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

int msgdb_has_row(sqlite3_stmt *st, bool *ret)
{
	int rc = sqlite3_step(st);

	(void)sqlite3_reset(st);
	if (rc != SQLITE_ROW && rc != SQLITE_DONE)
		return rc;
	*ret = rc == SQLITE_ROW;
	return SQLITE_OK;
}

void msgdb_bind_bytes(sqlite3_stmt *st, int i, struct bytes b)
{
	(void)sqlite3_bind_blob(st, i, b.at ? (const void *)b.at : "", (int)b.len, SQLITE_STATIC);
}

static void bind_id(sqlite3_stmt *st, int i, const struct message_id *id)
{
	(void)sqlite3_bind_blob(st, i, id->at, sizeof(id->at), SQLITE_STATIC);
}

static int delete_dead(struct msgdb_conn *db, struct msgdb_job *j)
{
	sqlite3_stmt *st = msgdb_get_statement(db, MSGDB_SQL_DELETE_DEAD);
	int rc;

	msgdb_clear_row_cache(db);
	bind_id(st, 1, &j->mark.id);
	rc = msgdb_execute(st);
	j->result.is_new = rc == SQLITE_OK && sqlite3_changes(db->handle) > 0;
	j->result.err = j->result.is_new ? 0 : P2P_ERR_NOT_FOUND;
	return rc;
}

static int unhold_messages(struct msgdb_conn *db, const struct msgdb_job *j)
{
	sqlite3_stmt *st = msgdb_get_statement(db, MSGDB_SQL_UNHOLD);

	msgdb_clear_row_cache(db);
	msgdb_get_backlog(db, &j->peer)->held = 0;
	msgdb_bind_bytes(st, 1, peer_id_bytes(&j->peer));
	return msgdb_execute(st);
}

/* ---- queries ---- */

struct bytes msgdb_read_raw(sqlite3_stmt *row)
{
	return bytes_of(sqlite3_column_blob(row, 6), (size_t)sqlite3_column_bytes(row, 6));
}

void msgdb_add_row(struct msgdb_job *j, sqlite3_stmt *row)
{
	struct bytes raw = msgdb_read_raw(row);
	struct msgdb_row *r = &j->rows[j->result.count++];

	*r = (struct msgdb_row){.number = sqlite3_column_int64(row, 0),
		.is_out = sqlite3_column_int(row, 1) != 0,
		.state = (enum msgdb_state)sqlite3_column_int(row, 2),
		.tries = (unsigned)sqlite3_column_int(row, 3),
		.why = (enum message_refusal)sqlite3_column_int(row, 4),
		.changed_ms = sqlite3_column_int64(row, 5),
		.raw = bytes_of(NULL, raw.len)}; /* set by msgdb_finish_rows(); the buffer may still move */
	r->delivered_ms = sqlite3_column_int64(row, 7);
	r->read_ms = sqlite3_column_int64(row, 8);
	if (r->state == MSGDB_DELIVERED && !r->delivered_ms)
		r->delivered_ms = r->changed_ms;
	else if (r->state == MSGDB_READ && !r->delivered_ms) /* an earlier version kept only the last time */
		r->read_ms = r->changed_ms;
	r->command = msgdb_read_command(r, row, 9);
	r->sent = (unsigned)sqlite3_column_int(row, 11);
	r->has_result = (size_t)sqlite3_column_bytes(row, 12) == sizeof(r->result.at);
	if (r->has_result)
		memcpy(r->result.at, sqlite3_column_blob(row, 12), sizeof(r->result.at));
	(void)buf_put(&j->bytes, raw); /* no maximum; bounded by the callers */
}

void msgdb_finish_rows(struct msgdb_job *j)
{
	const uint8_t *at = j->bytes.data;

	for (size_t i = 0; i < j->result.count; i++) {
		j->rows[i].raw.at = at;
		at += j->rows[i].raw.len;
	}
	j->result.rows = j->rows;
}

static bool is_skipped(const struct msgdb_query *q, sqlite3_stmt *unread)
{
	const int64_t number = sqlite3_column_int64(unread, 0);
	const struct peer_id sender = q->skip_sender_count ? msgdb_read_peer(unread, 1) : PEER_ID_NONE;

	for (size_t i = 0; i < q->skip_sender_count; i++)
		if (peer_id_eq(&q->skip_senders[i], &sender))
			return true;
	for (size_t i = 0; i < q->skip_count; i++)
		if (q->skip[i] == number)
			return true;
	return false;
}

/* Returns false if the row would exceed `limit` or the size limit of a result. */
static bool collect_one(struct msgdb_job *j, sqlite3_stmt *row, size_t limit)
{
	j->result.more = j->result.count == limit ||
			 (j->result.count && j->bytes.len + msgdb_read_raw(row).len > MESSAGE_BYTES_MAX);
	if (!j->result.more)
		msgdb_add_row(j, row);
	return !j->result.more;
}

int msgdb_collect_rows(struct msgdb_job *j, sqlite3_stmt *row, size_t limit)
{
	int rc;

	j->rows = xcalloc(limit, sizeof(*j->rows));
	while ((rc = sqlite3_step(row)) == SQLITE_ROW && collect_one(j, row, limit))
		;
	(void)sqlite3_reset(row);
	msgdb_finish_rows(j);
	return rc == SQLITE_DONE || rc == SQLITE_ROW ? SQLITE_OK : rc;
}

static int find_unread(struct msgdb_conn *db, struct msgdb_job *j)
{
	const struct msgdb_query *q = &j->query;
	sqlite3_stmt *next = msgdb_get_statement(db, MSGDB_SQL_UNREAD), *row = msgdb_get_statement(db, MSGDB_SQL_ROW);
	bool more = true;
	int rc;

	j->rows = xcalloc(q->limit, sizeof(*j->rows));
	(void)sqlite3_bind_text(next, 1, q->topic, -1, SQLITE_STATIC);
	(void)sqlite3_bind_int64(next, 2, q->after);
	while (more && (rc = sqlite3_step(next)) == SQLITE_ROW) {
		if (is_skipped(q, next))
			continue;
		(void)sqlite3_bind_int64(row, 1, sqlite3_column_int64(next, 0));
		rc = sqlite3_step(row);
		more = rc == SQLITE_ROW && collect_one(j, row, q->limit);
		(void)sqlite3_reset(row);
	}
	(void)sqlite3_reset(next);
	msgdb_finish_rows(j);
	return rc == SQLITE_DONE || rc == SQLITE_ROW ? SQLITE_OK : rc;
}

static int find_one(struct msgdb_conn *db, struct msgdb_job *j)
{
	sqlite3_stmt *row = msgdb_get_statement(db, j->query.has_id ? MSGDB_SQL_ROW_BY_ID : MSGDB_SQL_ROW);
	int rc;

	if (j->query.has_id)
		bind_id(row, 1, &j->query.id);
	else
		(void)sqlite3_bind_int64(row, 1, j->query.before);
	rc = msgdb_collect_rows(j, row, 1);
	j->result.err = j->result.count ? 0 : P2P_ERR_NOT_FOUND;
	return rc;
}

static int run_query(struct msgdb_conn *db, struct msgdb_job *j)
{
	const struct msgdb_query *q = &j->query;
	sqlite3_stmt *row;
	int rc;

	switch (q->what) {
	case MSGDB_FIND_PENDING:
	case MSGDB_FIND_OWN:
	case MSGDB_FIND_HELD:
		row = msgdb_get_statement(db, q->what == MSGDB_FIND_PENDING ? MSGDB_SQL_WAITING
					      : q->what == MSGDB_FIND_OWN   ? MSGDB_SQL_OWN
									    : MSGDB_SQL_HELD);
		msgdb_bind_bytes(row, 1, peer_id_bytes(&q->peer));
		(void)sqlite3_bind_int64(row, 2, j->earliest_ms);
		(void)sqlite3_bind_int64(row, 3, (int64_t)q->limit + 1);
		rc = msgdb_collect_rows(j, row, q->limit);
		if (rc != SQLITE_OK)
			return rc;
		return msgdb_mark_sent(db, j, q->what == MSGDB_FIND_OWN ? MSGDB_SENT_TO_MAILBOX : MSGDB_SENT_DIRECTLY);
	case MSGDB_FIND_QUEUED:
		row = msgdb_get_statement(db, MSGDB_SQL_QUEUED);
		msgdb_bind_bytes(row, 1, peer_id_bytes(&q->peer));
		return msgdb_collect_rows(j, row, q->limit);
	case MSGDB_FIND_UNREAD:
		rc = find_unread(db, j);
		return rc == SQLITE_OK && q->takes ? msgdb_take_commands(db, j) : rc;
	case MSGDB_FIND_HISTORY:
	case MSGDB_FIND_DEAD: return msgdb_search(db, j);
	case MSGDB_FIND_CONVERSATIONS: return msgdb_list_conversations(db, j);
	case MSGDB_FIND_FAILURES: return msgdb_count_failures(db, j);
	case MSGDB_FIND_EXPIRED:
	case MSGDB_FIND_UNFINISHED:
	case MSGDB_FIND_OLDEST: return msgdb_find_open_commands(db, j);
	case MSGDB_FIND_ONE: return find_one(db, j);
	case MSGDB_FIND_COMMAND:
		rc = find_one(db, j);
		return rc == SQLITE_OK && !j->result.err ? msgdb_check_order(db, j) : rc;
	case MSGDB_FIND_COPIES:
		rc = find_one(db, j);
		return rc == SQLITE_OK && !j->result.err ? msgdb_find_copies(db, j) : rc;
	}
	return SQLITE_MISUSE;
}

static void list_backlogs(struct msgdb_conn *db, struct msgdb_job *j)
{
	struct msgdb_peer *t, *next;

	j->backlogs = xcalloc(HASH_COUNT(db->peers) + 1, sizeof(*j->backlogs));
	HASH_ITER(hh, db->peers, t, next)
		if (t->t.out || t->t.in)
			j->backlogs[j->result.backlog_count++] = t->t;
	j->result.backlogs = j->backlogs;
}

/* ---- records ---- */

static int put_record(struct msgdb_conn *db, struct msgdb_job *j)
{
	bool is_end = j->bytes.len == 0;
	sqlite3_stmt *st = msgdb_get_statement(db, is_end ? MSGDB_SQL_DELETE_RECORD : MSGDB_SQL_PUT_RECORD);
	int rc;

	(void)sqlite3_bind_int(st, 1, (int)j->of);
	msgdb_bind_bytes(st, 2, bytes_of(j->key, j->key_len));
	if (!is_end)
		msgdb_bind_bytes(st, 3, buf_bytes(&j->bytes));
	rc = msgdb_execute(st);
	j->result.is_new = rc == SQLITE_OK && sqlite3_changes(db->handle) > 0;
	if (is_end && (j->of == MSGDB_RECORD_SECRET || j->of == MSGDB_RECORD_FALLBACK))
		db->must_erase = db->has_deleted_secret = true;
	return rc;
}

static int list_records(struct msgdb_conn *db, struct msgdb_job *j)
{
	sqlite3_stmt *row = msgdb_get_statement(db, MSGDB_SQL_LIST_RECORDS);
	size_t room = 0;
	int rc;

	(void)sqlite3_bind_int(row, 1, (int)j->of);
	while ((rc = sqlite3_step(row)) == SQLITE_ROW) {
		if (j->result.count == room) {
			room = room ? 2 * room : 16;
			j->rows = xrealloc(j->rows, room * sizeof(*j->rows));
		}
		msgdb_add_row(j, row);
	}
	(void)sqlite3_reset(row);
	msgdb_finish_rows(j);
	return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

/* ---- transactions ---- */

static int run_one(struct msgdb_conn *db, struct msgdb_job *j)
{
	int rc = j->kind == MSGDB_JOB_PUT || j->kind == MSGDB_JOB_MARK ? SQLITE_OK : msgdb_flush_rows(db);

	if (rc != SQLITE_OK)
		return rc;
	switch (j->kind) {
	case MSGDB_JOB_PUT: return msgdb_put_row(db, j);
	case MSGDB_JOB_MARK: rc = msgdb_mark_row(db, j); return rc == SQLITE_OK ? msgdb_record_retry(db, j) : rc;
	case MSGDB_JOB_DELETE_DEAD: return delete_dead(db, j);
	case MSGDB_JOB_DELETE_CONVERSATION: return msgdb_delete_conversation_rows(db, j);
	case MSGDB_JOB_FIND: return run_query(db, j);
	case MSGDB_JOB_BACKLOGS: list_backlogs(db, j); return SQLITE_OK;
	case MSGDB_JOB_RETENTION: return msgdb_apply_retention(db, j);
	case MSGDB_JOB_PUT_RECORD: return put_record(db, j);
	case MSGDB_JOB_LIST_RECORDS: return list_records(db, j);
	case MSGDB_JOB_UNHOLD: return unhold_messages(db, j);
	case MSGDB_JOB_UNSETTLED: return msgdb_find_unsettled(db, j);
	case MSGDB_JOB_STATES: return msgdb_fill_states(db, j);
	case MSGDB_JOB_APPLY_SUMMARY: return msgdb_apply_states(db, j);
	case MSGDB_JOB_EVENT: return msgdb_change_command(db, j);
	case MSGDB_JOB_INTERRUPT: return msgdb_execute(msgdb_get_statement(db, MSGDB_SQL_INTERRUPT));
	case MSGDB_JOB_NOTE_COMMAND: return msgdb_store_reported(db, j, &j->mark.id, j->reported);
	case MSGDB_JOB_USAGE: break;
	}
	return SQLITE_MISUSE;
}

/* Returns true if the job's callback may act on what the job has written. */
static bool needs_sync(const struct msgdb_job *j)
{
	if (!j->fn)
		return false;
	if (j->kind == MSGDB_JOB_FIND)
		return j->query.takes || j->query.what <= MSGDB_FIND_HELD;
	if (j->kind == MSGDB_JOB_STATES || j->kind == MSGDB_JOB_APPLY_SUMMARY)
		return j->summary->withdraws;
	return j->kind == MSGDB_JOB_PUT || j->kind == MSGDB_JOB_MARK || j->kind == MSGDB_JOB_PUT_RECORD ||
	       j->kind == MSGDB_JOB_EVENT || j->kind == MSGDB_JOB_DELETE_CONVERSATION;
}

static int begin_transaction(struct msgdb_conn *db, const struct list *jobs)
{
	bool must_sync = false, writes = false;
	int rc = SQLITE_OK;

	list_each(node, jobs) {
		const struct msgdb_job *j = list_entry(node, struct msgdb_job, node);

		must_sync |= needs_sync(j);
		writes |=
			j->kind != MSGDB_JOB_FIND && j->kind != MSGDB_JOB_BACKLOGS && j->kind != MSGDB_JOB_LIST_RECORDS;
	}
	if ((writes || must_sync) && must_sync != db->is_synced) {
		rc = exec(db, must_sync ? "PRAGMA synchronous=FULL" : "PRAGMA synchronous=NORMAL");
		db->is_synced = must_sync;
	}
	return rc == SQLITE_OK ? msgdb_execute(msgdb_get_statement(db, MSGDB_SQL_BEGIN)) : rc;
}

static int run_all(struct msgdb_conn *db, const struct list *jobs)
{
	int rc = begin_transaction(db, jobs);

	list_each(node, jobs)
		if (rc == SQLITE_OK)
			rc = run_one(db, list_entry(node, struct msgdb_job, node));
	if (rc == SQLITE_OK)
		rc = msgdb_flush_rows(db);
	if (rc == SQLITE_OK)
		rc = msgdb_delete_spent_copies(db);
	return rc == SQLITE_OK ? msgdb_execute(msgdb_get_statement(db, MSGDB_SQL_COMMIT)) : rc;
}

int msgdb_run_jobs(struct msgdb_conn *db, const char *path, struct list *jobs)
{
	int err, rc = open_db(db, path);

	if (rc == SQLITE_OK)
		rc = run_all(db, jobs);
	if (rc == SQLITE_OK) {
		msgdb_erase(db, false);
		return 0;
	}
	err = (rc & 0xff) == SQLITE_FULL ? P2P_ERR_FULL : P2P_ERR_STORAGE;
	/* All jobs fail. The backlogs in memory are now wrong, so the connection is closed; reopening recounts them. */
	if (db->handle)
		(void)exec(db, "ROLLBACK");
	msgdb_close_conn(db);
	list_each(node, jobs) {
		struct msgdb_job *j = list_entry(node, struct msgdb_job, node);

		free(j->rows);
		free(j->backlogs);
		j->rows = NULL;
		j->backlogs = NULL;
		j->result = (struct msgdb_result){.err = err, .has_failed = true};
	}
	return err;
}
