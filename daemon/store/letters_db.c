/* SPDX-License-Identifier: Apache-2.0 */
/* letters_db.c: the table of messages. Runs on its thread. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "daemon/store/letters_parts.h"
#include "proto/base/err.h"

#define SCHEMA_VERSION   2
#define CACHE_KIB        2048
#define PAGE_BYTES       8192
#define CHECKPOINT_BYTES (16 * 1024 * 1024) /* the log is carried into the table beyond this */
#define FORGET_ROWS      500  /* that are looked at in one transaction … */
#define FORGET_ROWS_MAX  5000 /* … when room is needed */

/* `topic` is "" where there is none. The indexes are: what goes out next; what is to be read; history with one
 * other side, and of one topic. */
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

/* A program of version 1 would find its large messages empty. */
static const char version_2[] =
	"CREATE TABLE bodies(number INTEGER PRIMARY KEY,raw BLOB NOT NULL);"
	"CREATE TRIGGER messages_gone AFTER DELETE ON messages BEGIN DELETE FROM bodies WHERE number=old.number;END;"
	"PRAGMA user_version=2;";

/* Came later, and an earlier program does not mind it. */
static const char additions[] =
	"CREATE TABLE IF NOT EXISTS records(kind INTEGER NOT NULL,key BLOB NOT NULL,value BLOB NOT NULL,"
	"PRIMARY KEY(kind,key)) WITHOUT ROWID;"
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
	"CREATE INDEX messages_unsettled ON messages(peer,number) WHERE " LETTERS_UNSETTLED_ROWS ";COMMIT";

static const char *const sql[] = {
#define X(id, text) text,
	LETTERS_STATEMENTS(X)
#undef X
};

/* ---- opening ---- */

static int exec(struct letters_db *db, const char *text)
{
	return sqlite3_exec(db->handle, text, NULL, NULL, NULL);
}

void letters_db_close(struct letters_db *db)
{
	struct letters_tallied *t, *next;

	letters_forget_known(db);

	for (size_t i = 0; i < LETTERS_STATEMENT_COUNT; i++) {
		sqlite3_finalize(db->statements[i]);
		db->statements[i] = NULL;
	}
	HASH_ITER(hh, db->tallied, t, next) {
		HASH_DEL(db->tallied, t);
		free(t);
	}
	sqlite3_close(db->handle);
	*db = (struct letters_db){0};
}

void letters_db_rest(struct letters_db *db)
{
	letters_forget_known(db);
	letters_erase(db, true);
	if (db->handle)
		(void)sqlite3_db_release_memory(db->handle);
}

struct letters_tally *letters_tally_of(struct letters_db *db, const struct peer_id *peer)
{
	struct letters_tallied *t;

	HASH_FIND(hh, db->tallied, peer, sizeof(*peer), t);
	if (!t) {
		t = xcalloc(1, sizeof(*t));
		t->t.peer = *peer;
		HASH_ADD(hh, db->tallied, t.peer, sizeof(t->t.peer), t);
	}
	return &t->t;
}

static bool is_undone(bool is_out, int state)
{
	return is_out ? state < LETTER_DELIVERED : state == LETTER_DELIVERED;
}

void letters_tally(struct letters_db *db, struct letters_tally *t, bool is_out, bool is_kept, int state, int64_t size, int sign)
{
	if (!is_undone(is_out, state))
		return;
	*(is_out ? &t->out : &t->in) += (size_t)sign;
	*(is_out ? &t->out_bytes : &t->in_bytes) += (size_t)(sign * size);
	t->held += is_out && state == LETTER_HELD ? (size_t)sign : 0;
	db->bytes += sign * size;
	if (!is_out || !is_kept)
		return;
	t->kept += (size_t)sign;
	t->kept_bytes += (size_t)(sign * size);
}

struct peer_id letters_peer(sqlite3_stmt *row, int i)
{
	struct peer_id peer;

	if (peer_id_from_bytes(bytes_of(sqlite3_column_blob(row, i), (size_t)sqlite3_column_bytes(row, i)), &peer))
		return PEER_ID_NONE;
	return peer;
}

static int count_all(struct letters_db *db)
{
	static const struct {
		bool is_out;
		enum letter_state state;
		const char *sql;
	} parts[] = {{true, LETTER_PENDING, "SELECT peer,size FROM messages WHERE out=1 AND state=0"},
		{true, LETTER_HELD, "SELECT peer,size FROM messages WHERE out=1 AND state=1"},
		{false, LETTER_DELIVERED, "SELECT peer,size FROM messages WHERE out=0 AND state=2"},
		{true, LETTER_READ /* counted already, but not as kept */,
			"SELECT peer,size FROM messages WHERE topic='" SEALED_TOPIC "' AND out=1 AND state=0"}};
	int rc = SQLITE_DONE;

	for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]) && rc == SQLITE_DONE; i++) {
		sqlite3_stmt *row;

		rc = sqlite3_prepare_v2(db->handle, parts[i].sql, -1, &row, NULL);
		while (rc == SQLITE_OK || rc == SQLITE_ROW) {
			rc = sqlite3_step(row);
			if (rc == SQLITE_ROW) {
				struct peer_id peer = letters_peer(row, 0);
				struct letters_tally *t = letters_tally_of(db, &peer);

				letters_tally(db, t, parts[i].is_out, false, parts[i].state, sqlite3_column_int64(row, 1), 1);
				t->kept += parts[i].state == LETTER_READ;
				t->kept_bytes += parts[i].state == LETTER_READ ? (size_t)sqlite3_column_int64(row, 1) : 0;
			}
		}
		sqlite3_finalize(row);
	}
	return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

static int version_of(struct letters_db *db, int *ret)
{
	sqlite3_stmt *row;
	int rc = sqlite3_prepare_v2(db->handle, "PRAGMA user_version", -1, &row, NULL);

	if (rc == SQLITE_OK && (rc = sqlite3_step(row)) == SQLITE_ROW)
		*ret = sqlite3_column_int(row, 0);
	sqlite3_finalize(row);
	return rc == SQLITE_ROW ? SQLITE_OK : rc;
}

/* Whole or not at all: who is interrupted begins again. */
static int bring_up(struct letters_db *db, int version)
{
	int rc = exec(db, "BEGIN");

	if (rc == SQLITE_OK && version == 0)
		rc = exec(db, schema);
	if (rc == SQLITE_OK)
		rc = exec(db, version_2);
	return rc == SQLITE_OK ? exec(db, "COMMIT") : rc;
}

/* The group to which a message went: this, too, came later. */
static int add_groups(struct letters_db *db)
{
	sqlite3_stmt *row = NULL;
	int rc = sqlite3_prepare_v2(db->handle, "SELECT grp FROM messages", -1, &row, NULL);

	sqlite3_finalize(row);
	return rc == SQLITE_ERROR ? exec(db, "ALTER TABLE messages ADD COLUMN grp BLOB") : rc;
}

static int add_delivery_columns(struct letters_db *db)
{
	sqlite3_stmt *row = NULL;
	int rc = sqlite3_prepare_v2(db->handle, "SELECT settled FROM messages", -1, &row, NULL);

	sqlite3_finalize(row);
	return rc == SQLITE_ERROR ? exec(db, delivery_columns) : rc;
}

/* A log that is not empty was left by a crash, perhaps between a deletion and its erasure. */
static bool has_log(const char *path)
{
	char log[PATH_MAX + 8];
	struct stat st;

	(void)snprintf(log, sizeof(log), "%s-wal", path);
	return stat(log, &st) == 0 && st.st_size > 0;
}

static int try_open(struct letters_db *db, const char *path)
{
	char settings[256];
	bool has_crashed = has_log(path);
	int version = 0;
	int rc = sqlite3_open_v2(path, &db->handle, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX, NULL);

	(void)snprintf(settings, sizeof(settings),
		"PRAGMA page_size=%d;PRAGMA journal_mode=WAL;PRAGMA cache_size=-%d;PRAGMA wal_autocheckpoint=%d;PRAGMA journal_size_limit=%d;"
		"PRAGMA synchronous=FULL;PRAGMA secure_delete=ON;PRAGMA temp_store=MEMORY",
		PAGE_BYTES, CACHE_KIB, CHECKPOINT_BYTES / PAGE_BYTES, CHECKPOINT_BYTES);
	if (rc == SQLITE_OK)
		rc = sqlite3_busy_timeout(db->handle, LETTERS_BUSY_MS);
	if (rc == SQLITE_OK)
		rc = exec(db, settings);
	if (rc == SQLITE_OK)
		rc = version_of(db, &version);
	if (rc == SQLITE_OK && version > SCHEMA_VERSION)
		rc = SQLITE_CANTOPEN; /* of a newer program: it stays as it is */
	else if (rc == SQLITE_OK && version < SCHEMA_VERSION)
		rc = bring_up(db, version);
	if (rc == SQLITE_OK)
		rc = exec(db, additions);
	if (rc == SQLITE_OK)
		rc = add_groups(db);
	if (rc == SQLITE_OK)
		rc = add_delivery_columns(db);
	for (size_t i = 0; i < LETTERS_STATEMENT_COUNT && rc == SQLITE_OK; i++)
		rc = sqlite3_prepare_v3(db->handle, sql[i], -1, SQLITE_PREPARE_PERSISTENT, &db->statements[i], NULL);
	if (rc == SQLITE_OK)
		rc = letters_has_row(db->statements[LETTERS_SQL_ANY_TOMBSTONE], &db->has_tombstones);
	db->is_synced = true;
	db->has_spent_copies = true; /* earlier versions kept them as history */
	db->must_erase = db->has_deleted_secret = has_crashed;
	return rc == SQLITE_OK ? count_all(db) : rc;
}

/* A damaged one is moved aside, and a new one begun. */
static int open_db(struct letters_db *db, const char *path)
{
	char aside[PATH_MAX + 16];
	int rc;

	if (db->handle)
		return SQLITE_OK;
	rc = try_open(db, path);
	if ((rc & 0xff) == SQLITE_CORRUPT || (rc & 0xff) == SQLITE_NOTADB) {
		letters_db_close(db);
		(void)snprintf(aside, sizeof(aside), "%s.damaged", path);
		if (rename(path, aside) == 0)
			rc = try_open(db, path);
	}
	if (rc != SQLITE_OK)
		letters_db_close(db);
	return rc;
}

/* ---- rows ---- */

static sqlite3_stmt *statement(struct letters_db *db, enum letters_statement id)
{
	sqlite3_stmt *st = db->statements[id];

	(void)sqlite3_reset(st); /* its error was told when it ran */
	return st;
}

int letters_done(sqlite3_stmt *st)
{
	int rc = sqlite3_step(st);

	(void)sqlite3_reset(st);
	return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

int letters_has_row(sqlite3_stmt *st, bool *ret)
{
	int rc = sqlite3_step(st);

	(void)sqlite3_reset(st);
	if (rc != SQLITE_ROW && rc != SQLITE_DONE)
		return rc;
	*ret = rc == SQLITE_ROW;
	return SQLITE_OK;
}

void letters_bind(sqlite3_stmt *st, int i, struct bytes b)
{
	(void)sqlite3_bind_blob(st, i, b.at ? (const void *)b.at : "", (int)b.len, SQLITE_STATIC);
}

static void bind_id(sqlite3_stmt *st, int i, const struct message_id *id)
{
	(void)sqlite3_bind_blob(st, i, id->at, sizeof(id->at), SQLITE_STATIC);
}

static int drop(struct letters_db *db, struct letters_job *j)
{
	sqlite3_stmt *st = statement(db, LETTERS_SQL_DROP);
	int rc;

	letters_forget_known(db);
	bind_id(st, 1, &j->mark.id);
	rc = letters_done(st);
	j->answer.is_new = rc == SQLITE_OK && sqlite3_changes(db->handle) > 0;
	j->answer.err = j->answer.is_new ? 0 : P2P_ERR_NOT_FOUND;
	return rc;
}

static int unhold_messages(struct letters_db *db, const struct letters_job *j)
{
	sqlite3_stmt *st = statement(db, LETTERS_SQL_UNHOLD);

	letters_forget_known(db);
	letters_tally_of(db, &j->peer)->held = 0;
	letters_bind(st, 1, peer_id_bytes(&j->peer));
	return letters_done(st);
}

/* ---- questions ---- */

struct bytes letters_raw(sqlite3_stmt *row)
{
	return bytes_of(sqlite3_column_blob(row, 6), (size_t)sqlite3_column_bytes(row, 6));
}

void letters_add_row(struct letters_job *j, sqlite3_stmt *row)
{
	struct bytes raw = letters_raw(row);
	struct letter_row *r = &j->rows[j->answer.count++];

	*r = (struct letter_row){.number = sqlite3_column_int64(row, 0), .is_out = sqlite3_column_int(row, 1) != 0,
		.state = (enum letter_state)sqlite3_column_int(row, 2), .tries = (unsigned)sqlite3_column_int(row, 3),
		.why = (enum message_refusal)sqlite3_column_int(row, 4), .changed_ms = sqlite3_column_int64(row, 5),
		.raw = bytes_of(NULL, raw.len)}; /* placed when the buffer has stopped moving */
	r->delivered_ms = sqlite3_column_int64(row, 7);
	r->read_ms = sqlite3_column_int64(row, 8);
	if (r->state == LETTER_DELIVERED && !r->delivered_ms)
		r->delivered_ms = r->changed_ms;
	else if (r->state == LETTER_READ && !r->delivered_ms) /* an earlier version kept only the last time */
		r->read_ms = r->changed_ms;
	(void)buf_put(&j->bytes, raw); /* no maximum; bounded by the callers */
}

void letters_place_rows(struct letters_job *j)
{
	const uint8_t *at = j->bytes.data;

	for (size_t i = 0; i < j->answer.count; i++) {
		j->rows[i].raw.at = at;
		at += j->rows[i].raw.len;
	}
	j->answer.rows = j->rows;
}

static bool is_left_out(const struct letters_query *q, int64_t number)
{
	for (size_t i = 0; i < q->skip_count; i++)
		if (q->skip[i] == number)
			return true;
	return false;
}

/* False: one more is not wanted, or the answer cannot carry it. */
static bool collect_one(struct letters_job *j, sqlite3_stmt *row, size_t limit)
{
	j->answer.more = j->answer.count == limit || (j->answer.count && j->bytes.len + letters_raw(row).len > MESSAGE_BYTES_MAX);
	if (!j->answer.more)
		letters_add_row(j, row);
	return !j->answer.more;
}

int letters_collect(struct letters_job *j, sqlite3_stmt *row, size_t limit)
{
	int rc;

	j->rows = xcalloc(limit, sizeof(*j->rows));
	while ((rc = sqlite3_step(row)) == SQLITE_ROW && collect_one(j, row, limit))
		;
	(void)sqlite3_reset(row);
	letters_place_rows(j);
	return rc == SQLITE_DONE || rc == SQLITE_ROW ? SQLITE_OK : rc;
}

static int unread(struct letters_db *db, struct letters_job *j)
{
	const struct letters_query *q = &j->query;
	sqlite3_stmt *next = statement(db, LETTERS_SQL_UNREAD), *row = statement(db, LETTERS_SQL_ROW);
	bool more = true;
	int rc;

	j->rows = xcalloc(q->limit, sizeof(*j->rows));
	(void)sqlite3_bind_text(next, 1, q->topic, -1, SQLITE_STATIC);
	(void)sqlite3_bind_int64(next, 2, (int64_t)(q->limit + q->skip_count) + 1);
	while (more && (rc = sqlite3_step(next)) == SQLITE_ROW) {
		if (is_left_out(q, sqlite3_column_int64(next, 0)))
			continue;
		(void)sqlite3_bind_int64(row, 1, sqlite3_column_int64(next, 0));
		rc = sqlite3_step(row);
		more = rc == SQLITE_ROW && collect_one(j, row, q->limit);
		(void)sqlite3_reset(row);
	}
	(void)sqlite3_reset(next);
	letters_place_rows(j);
	return rc == SQLITE_DONE || rc == SQLITE_ROW ? SQLITE_OK : rc;
}

static int one(struct letters_db *db, struct letters_job *j)
{
	sqlite3_stmt *row;
	int rc = sqlite3_prepare_v2(db->handle,
		j->query.has_id ? "SELECT " LETTERS_ROW " FROM messages WHERE id=?1 ORDER BY out DESC"
				: "SELECT " LETTERS_ROW " FROM messages WHERE number=?1",
		-1, &row, NULL);

	if (rc != SQLITE_OK)
		return rc;
	if (j->query.has_id)
		bind_id(row, 1, &j->query.id);
	else
		(void)sqlite3_bind_int64(row, 1, j->query.before);
	rc = letters_collect(j, row, 1);
	sqlite3_finalize(row);
	j->answer.err = j->answer.count ? 0 : P2P_ERR_NOT_FOUND;
	return rc;
}

static int ask(struct letters_db *db, struct letters_job *j)
{
	const struct letters_query *q = &j->query;
	sqlite3_stmt *row;

	switch (q->what) {
	case LETTERS_WAITING:
	case LETTERS_OWN:
	case LETTERS_HELD:
		row = statement(db, q->what == LETTERS_WAITING ? LETTERS_SQL_WAITING
				   : q->what == LETTERS_OWN    ? LETTERS_SQL_OWN
							       : LETTERS_SQL_HELD);
		letters_bind(row, 1, peer_id_bytes(&q->peer));
		(void)sqlite3_bind_int64(row, 2, q->now_ms);
		(void)sqlite3_bind_int64(row, 3, (int64_t)q->limit + 1);
		return letters_collect(j, row, q->limit);
	case LETTERS_UNREAD: return unread(db, j);
	case LETTERS_HISTORY:
	case LETTERS_DEAD: return letters_search(db, j);
	case LETTERS_TALKS: return letters_talks(db, j);
	case LETTERS_ONE: return one(db, j);
	}
	return SQLITE_MISUSE;
}

static void count(struct letters_db *db, struct letters_job *j)
{
	struct letters_tallied *t, *next;

	j->tallies = xcalloc(HASH_COUNT(db->tallied) + 1, sizeof(*j->tallies));
	HASH_ITER(hh, db->tallied, t, next)
		if (t->t.out || t->t.in)
			j->tallies[j->answer.tally_count++] = t->t;
	j->answer.tallies = j->tallies;
}

/* ---- records ---- */

static int keep(struct letters_db *db, struct letters_job *j)
{
	bool is_end = j->bytes.len == 0;
	sqlite3_stmt *st = statement(db, is_end ? LETTERS_SQL_UNKEEP : LETTERS_SQL_KEEP);
	int rc;

	(void)sqlite3_bind_int(st, 1, (int)j->of);
	letters_bind(st, 2, bytes_of(j->key, j->key_len));
	if (!is_end)
		letters_bind(st, 3, buf_bytes(&j->bytes));
	rc = letters_done(st);
	j->answer.is_new = rc == SQLITE_OK && sqlite3_changes(db->handle) > 0;
	if (is_end && (j->of == LETTERS_SECRET || j->of == LETTERS_FALLBACK))
		db->must_erase = db->has_deleted_secret = true;
	return rc;
}

static int kept(struct letters_db *db, struct letters_job *j)
{
	sqlite3_stmt *row = statement(db, LETTERS_SQL_KEPT);
	size_t room = 0;
	int rc;

	(void)sqlite3_bind_int(row, 1, (int)j->of);
	while ((rc = sqlite3_step(row)) == SQLITE_ROW) {
		if (j->answer.count == room) {
			room = room ? 2 * room : 16;
			j->rows = xrealloc(j->rows, room * sizeof(*j->rows));
		}
		letters_add_row(j, row);
	}
	(void)sqlite3_reset(row);
	letters_place_rows(j);
	return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

/* ---- age ---- */

/* Whether there is more in it than may wait. */
static bool is_large(struct letters_db *db, size_t bytes)
{
	sqlite3_stmt *row;
	bool ret = false;

	if (sqlite3_prepare_v2(db->handle,
		    "SELECT (page_count-freelist_count)*page_size FROM pragma_page_count,pragma_freelist_count,pragma_page_size", -1, &row,
		    NULL) == SQLITE_OK)
		ret = sqlite3_step(row) == SQLITE_ROW && sqlite3_column_int64(row, 0) > (int64_t)bytes;
	sqlite3_finalize(row);
	return ret;
}

/* Binds the parameters of LETTERS_OLD_ROWS. */
static void bind_old_rows(sqlite3_stmt *st, int64_t now_ms, bool large)
{
	(void)sqlite3_bind_int64(st, 1, now_ms - (large ? 0 : LETTERS_KEPT_MS));
	(void)sqlite3_bind_int64(st, 2, now_ms - (large ? LETTERS_KNOWN_MS : LETTERS_KEPT_MS));
	(void)sqlite3_bind_int(st, 3, large ? FORGET_ROWS_MAX : FORGET_ROWS);
}

/* Adds tombstones for the incoming messages that are about to be deleted, and deletes expired tombstones. The sender's
 * clock sets the expiry time, so a tombstone's lifetime is also limited by ours. */
static int update_tombstones(struct letters_db *db, struct letters_job *j, bool large)
{
	sqlite3_stmt *st = statement(db, LETTERS_SQL_ADD_TOMBSTONES);
	int rc;

	bind_old_rows(st, j->now_ms, large);
	(void)sqlite3_bind_int64(st, 4, j->now_ms);
	(void)sqlite3_bind_int64(st, 5, j->now_ms + MESSAGE_LIFE_MS_MAX);
	rc = letters_done(st);
	if (rc != SQLITE_OK)
		return rc;
	st = statement(db, LETTERS_SQL_DELETE_TOMBSTONES);
	(void)sqlite3_bind_int64(st, 1, j->now_ms);
	(void)sqlite3_bind_int(st, 2, FORGET_ROWS_MAX);
	rc = letters_done(st);
	j->answer.more |= sqlite3_changes(db->handle) > 0;
	return rc == SQLITE_OK ? letters_has_row(statement(db, LETTERS_SQL_ANY_TOMBSTONE), &db->has_tombstones) : rc;
}

/* The oldest first, a part at a time. */
static int forget(struct letters_db *db, struct letters_job *j)
{
	bool large = is_large(db, j->limits->total_bytes);
	sqlite3_stmt *st = statement(db, LETTERS_SQL_FORGET);
	int rc = update_tombstones(db, j, large);

	if (rc != SQLITE_OK)
		return rc;
	bind_old_rows(st, j->now_ms, large);
	rc = letters_done(st);
	j->answer.more |= sqlite3_changes(db->handle) > 0;
	if (rc != SQLITE_OK)
		return rc;
	st = statement(db, LETTERS_SQL_FORGET_DEAD);
	(void)sqlite3_bind_int(st, 1, LETTERS_DEAD_MAX);
	(void)sqlite3_bind_int64(st, 2, j->now_ms);
	rc = letters_done(st);
	j->answer.more |= sqlite3_changes(db->handle) > 0;
	return rc;
}

static int age(struct letters_db *db, struct letters_job *j)
{
	sqlite3_stmt *st = statement(db, LETTERS_SQL_OVERDUE);
	int rc;

	(void)sqlite3_bind_int64(st, 1, j->now_ms);
	(void)sqlite3_bind_int(st, 2, LETTERS_ROWS_MAX + 1);
	rc = letters_collect(j, st, LETTERS_ROWS_MAX);
	for (size_t i = 0; i < j->answer.count && rc == SQLITE_OK; i++) {
		struct letters_job gone = {.mark = {.is_out = true, .state = LETTER_DEAD, .tries = j->rows[i].tries,
						   .why = MESSAGE_EXPIRED, .now_ms = j->now_ms}};
		struct message m;

		j->rows[i].state = LETTER_DEAD;
		j->rows[i].why = MESSAGE_EXPIRED;
		if (message_parse(j->rows[i].raw, &m) == 0) {
			gone.mark.id = m.id;
			rc = letters_mark_row(db, &gone);
		}
	}
	if (rc == SQLITE_OK)
		rc = letters_settle_rows(db);
	letters_forget_known(db);
	return rc == SQLITE_OK ? forget(db, j) : rc;
}

/* ---- a transaction ---- */

static int run_one(struct letters_db *db, struct letters_job *j)
{
	int rc = j->kind == LETTERS_PUT || j->kind == LETTERS_MARK ? SQLITE_OK : letters_settle_rows(db);

	if (rc != SQLITE_OK)
		return rc;
	switch (j->kind) {
	case LETTERS_PUT: return letters_put_row(db, j);
	case LETTERS_MARK: return letters_mark_row(db, j);
	case LETTERS_DROP: return drop(db, j);
	case LETTERS_ASK: return ask(db, j);
	case LETTERS_COUNT: count(db, j); return SQLITE_OK;
	case LETTERS_AGE: return age(db, j);
	case LETTERS_KEEP: return keep(db, j);
	case LETTERS_KEPT: return kept(db, j);
	case LETTERS_UNHOLD: return unhold_messages(db, j);
	case LETTERS_UNSETTLED: return letters_find_unsettled(db, j);
	case LETTERS_STATES: return letters_fill_states(db, j);
	case LETTERS_APPLY: return letters_apply_states(db, j);
	}
	return SQLITE_MISUSE;
}

/* Waits for the disk only where somebody waits for us. */
static int begin(struct letters_db *db, const struct list *jobs)
{
	bool must_sync = false, writes = false;
	int rc = SQLITE_OK;

	list_each(node, jobs) {
		const struct letters_job *j = list_entry(node, struct letters_job, node);

		must_sync |= j->fn && (j->kind == LETTERS_PUT || j->kind == LETTERS_MARK || j->kind == LETTERS_KEEP);
		writes |= j->kind != LETTERS_ASK && j->kind != LETTERS_COUNT && j->kind != LETTERS_KEPT;
	}
	if (writes && must_sync != db->is_synced) {
		rc = exec(db, must_sync ? "PRAGMA synchronous=FULL" : "PRAGMA synchronous=NORMAL");
		db->is_synced = must_sync;
	}
	return rc == SQLITE_OK ? letters_done(statement(db, LETTERS_SQL_BEGIN)) : rc;
}

static int run_all(struct letters_db *db, const struct list *jobs)
{
	int rc = begin(db, jobs);

	list_each(node, jobs)
		if (rc == SQLITE_OK)
			rc = run_one(db, list_entry(node, struct letters_job, node));
	if (rc == SQLITE_OK)
		rc = letters_settle_rows(db);
	if (rc == SQLITE_OK)
		rc = letters_delete_spent_copies(db);
	return rc == SQLITE_OK ? letters_done(statement(db, LETTERS_SQL_COMMIT)) : rc;
}

void letters_db_run(struct letters_db *db, const char *path, struct list *jobs)
{
	int rc = open_db(db, path);

	if (rc == SQLITE_OK)
		rc = run_all(db, jobs);
	if (rc == SQLITE_OK) {
		letters_erase(db, false);
		return;
	}
	/* Nothing of it happened. What was counted meanwhile is counted again when it is opened again. */
	if (db->handle)
		(void)exec(db, "ROLLBACK");
	letters_db_close(db);
	list_each(node, jobs) {
		struct letters_job *j = list_entry(node, struct letters_job, node);

		free(j->rows);
		free(j->tallies);
		j->rows = NULL;
		j->tallies = NULL;
		j->answer = (struct letters_answer){.err = (rc & 0xff) == SQLITE_FULL ? P2P_ERR_FULL : P2P_ERR_STORAGE};
	}
}
