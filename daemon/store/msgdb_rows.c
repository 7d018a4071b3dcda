/* SPDX-License-Identifier: Apache-2.0 */
/* msgdb_rows.c: inserts messages and changes their states, thousands of times per second.
 *
 * Running a statement costs about as much as writing a row. So several rows share one statement, and recently
 * inserted rows are cached instead of being read again. */
#include <stdlib.h>
#include <string.h>

#include "daemon/store/msgdb_private.h"
#include "proto/base/err.h"
#include "proto/base/text.h"

#define REFUSED_MS    45000 /* longer than the longest backoff of a sender; later messages wait at most this long */
#define ROW_CACHE_MAX 32768 /* a power of two; an evicted row is read from the database */

/* A row as it will be after msgdb_flush_rows(). */
struct msgdb_cached_row {
	struct message_id id;
	int64_t number; /* 0: the slot is empty */
	struct msgdb_backlog *of;
	uint32_t size;
	uint8_t state;
	bool is_out, is_for_others, wants_receipt;
};

/* The last bytes of an ID are random, and also differ between the messages of one group. */
static struct msgdb_cached_row *get_cache_slot(const struct msgdb_conn *db, const struct message_id *id)
{
	const uint8_t *end = id->at + sizeof(id->at);

	return &db->row_cache[((size_t)end[-3] << 15 ^ (size_t)end[-2] << 7 ^ end[-1]) % ROW_CACHE_MAX];
}

static struct msgdb_cached_row *find_cached_row(const struct msgdb_conn *db, const struct msgdb_mark *m)
{
	struct msgdb_cached_row *k = db->row_cache ? get_cache_slot(db, &m->id) : NULL;

	return k && k->number && k->is_out == m->is_out && message_id_eq(&k->id, &m->id) ? k : NULL;
}

void msgdb_clear_row_cache(struct msgdb_conn *db)
{
	free(db->row_cache);
	db->row_cache = NULL;
}

/* ---- inserts ---- */

void msgdb_describe_put(
	struct msgdb_job *j, bool is_out, const struct message *m, int64_t now_ms, const struct msgdb_limits *limits)
{
	struct command_status status;

	j->now_ms = now_ms;
	j->mark = (struct msgdb_mark){.id = m->id, .is_out = is_out};
	j->peer = is_out ? m->to : m->from;
	(void)text_copy(j->topic, sizeof(j->topic), m->read.len ? BYTES_LIT(MSGDB_RECEIPT_TOPIC) : m->topic);
	j->created_ms = m->created_ms;
	j->expires_ms = m->expires_ms;
	j->limits = limits;
	j->has_group = m->has_group;
	j->wants_receipt = m->wants_receipt;
	j->group = m->group;
	j->is_result = outcome_find_command(m, &j->result_of);
	j->is_last_result = j->is_result && (m->is_reply || outcome_read_status(m, &j->result_of, &status));
}

static bool is_for_others(const struct msgdb_job *j)
{
	return strcmp(j->topic, SEALED_TOPIC) == 0;
}

static void count_new_message(struct msgdb_conn *db, const struct msgdb_job *j, int sign)
{
	msgdb_update_backlog(db, msgdb_get_backlog(db, &j->peer), j->mark.is_out, is_for_others(j), (int)j->mark.state,
		(int64_t)j->bytes.len, sign);
}

static bool is_large(const struct msgdb_job *j)
{
	return j->bytes.len >= MSGDB_LARGE_BYTES;
}

static void bind_new(sqlite3_stmt *st, int at, int64_t number, const struct msgdb_job *j)
{
	(void)sqlite3_bind_int64(st, ++at, number);
	msgdb_bind_bytes(st, ++at, bytes_of(j->mark.id.at, sizeof(j->mark.id.at)));
	(void)sqlite3_bind_int(st, ++at, j->mark.is_out);
	msgdb_bind_bytes(st, ++at, peer_id_bytes(&j->peer));
	(void)sqlite3_bind_int(st, ++at, (int)j->mark.state);
	(void)sqlite3_bind_int64(st, ++at, j->created_ms);
	(void)sqlite3_bind_int64(st, ++at, j->expires_ms);
	(void)sqlite3_bind_int64(st, ++at, j->now_ms);
	(void)sqlite3_bind_text(st, ++at, j->topic, -1, SQLITE_STATIC);
	(void)sqlite3_bind_int64(st, ++at, (int64_t)j->bytes.len);
	msgdb_bind_bytes(st, ++at, is_large(j) ? BYTES_NONE : buf_bytes(&j->bytes));
	if (j->has_group)
		msgdb_bind_bytes(st, ++at, bytes_of(j->group.at, sizeof(j->group.at)));
	else
		(void)sqlite3_bind_null(st, ++at);
	(void)sqlite3_bind_int(st, ++at, j->is_sent ? MSGDB_SENT_DIRECTLY : 0);
}

/* Caches an inserted row, and stores the body of a large message. */
static int finish_insert(struct msgdb_conn *db, struct msgdb_job *j)
{
	const int64_t number = ++db->last_number;
	sqlite3_stmt *st = db->statements[MSGDB_SQL_PUT_BODY];

	if (!db->row_cache)
		db->row_cache = xcalloc(ROW_CACHE_MAX, sizeof(*db->row_cache));
	*get_cache_slot(db, &j->mark.id) = (struct msgdb_cached_row){.id = j->mark.id,
		.number = number,
		.of = msgdb_get_backlog(db, &j->peer),
		.size = (uint32_t)j->bytes.len,
		.state = (uint8_t)j->mark.state,
		.is_out = j->mark.is_out,
		.is_for_others = is_for_others(j),
		.wants_receipt = j->wants_receipt};
	j->result.is_new = true;
	if (!is_large(j))
		return SQLITE_OK;
	(void)sqlite3_bind_int64(st, 1, number);
	msgdb_bind_bytes(st, 2, buf_bytes(&j->bytes));
	return msgdb_execute(st);
}

static int put_one(struct msgdb_conn *db, struct msgdb_job *j)
{
	sqlite3_stmt *st = db->statements[MSGDB_SQL_PUT];
	int rc;

	bind_new(st, 0, db->last_number + 1, j);
	rc = msgdb_execute(st);
	if (rc == SQLITE_OK && sqlite3_changes(db->handle) > 0)
		return finish_insert(db, j);
	if (rc == SQLITE_OK)
		count_new_message(db, j, -1); /* a duplicate */
	return rc;
}

/* Inserts MSGDB_PUT_ROWS rows with one statement, which stops at the first duplicate. */
static int put_several(struct msgdb_conn *db, size_t *ret_count)
{
	sqlite3_stmt *st = db->statements[MSGDB_SQL_PUT_SEVERAL];
	int rc;

	for (size_t i = 0; i < MSGDB_PUT_ROWS; i++)
		bind_new(st, (int)(i * MSGDB_PUT_COLUMNS), db->last_number + 1 + (int64_t)i, db->inserts[i]);
	rc = msgdb_execute(st);
	if (rc != SQLITE_OK && (rc & 0xff) != SQLITE_CONSTRAINT)
		return rc;
	*ret_count = (size_t)sqlite3_changes(db->handle);
	rc = SQLITE_OK;
	for (size_t i = 0; i < *ret_count && rc == SQLITE_OK; i++)
		rc = finish_insert(db, db->inserts[i]);
	return rc;
}

static int flush_inserts(struct msgdb_conn *db)
{
	size_t count = db->insert_count, i = 0;
	int rc = SQLITE_OK;

	db->insert_count = 0;
	if (count == MSGDB_PUT_ROWS)
		rc = put_several(db, &i);
	for (; i < count && rc == SQLITE_OK; i++)
		rc = put_one(db, db->inserts[i]);
	return rc;
}

static int has_incoming(struct msgdb_conn *db, const struct msgdb_job *j, const struct message_id *id, bool *ret)
{
	sqlite3_stmt *row = db->statements[MSGDB_SQL_STATE];
	int rc = msgdb_flush_rows(db);

	if (rc != SQLITE_OK)
		return rc;
	msgdb_bind_bytes(row, 1, bytes_of(id->at, sizeof(id->at)));
	(void)sqlite3_bind_int(row, 2, false);
	msgdb_bind_bytes(row, 3, peer_id_bytes(&j->peer));
	return msgdb_has_row(row, ret);
}

static int has_tombstone(struct msgdb_conn *db, const struct msgdb_job *j, bool *ret)
{
	sqlite3_stmt *row = db->statements[MSGDB_SQL_FIND_TOMBSTONE];

	msgdb_bind_bytes(row, 1, bytes_of(j->mark.id.at, sizeof(j->mark.id.at)));
	msgdb_bind_bytes(row, 2, peer_id_bytes(&j->peer));
	return msgdb_has_row(row, ret);
}

int msgdb_was_deleted(struct msgdb_conn *db, const struct message_id *id, bool *ret)
{
	sqlite3_stmt *row = db->statements[MSGDB_SQL_FIND_TOMBSTONE];

	msgdb_bind_bytes(row, 1, bytes_of(id->at, sizeof(id->at)));
	msgdb_bind_bytes(row, 2, BYTES_NONE); /* a barred message was never stored */
	return msgdb_has_row(row, ret);
}

int msgdb_bar_message(struct msgdb_conn *db, struct msgdb_job *j, const struct message_id *id)
{
	sqlite3_stmt *st = db->statements[MSGDB_SQL_BAR];
	int rc;

	db->has_tombstones = true;
	msgdb_bind_bytes(st, 1, bytes_of(id->at, sizeof(id->at)));
	msgdb_bind_bytes(st, 2, peer_id_bytes(&j->peer));
	(void)sqlite3_bind_int64(st, 3, j->now_ms + MESSAGE_LIFE_MS_MAX);
	(void)sqlite3_bind_int(st, 4, MSGDB_BARRED_MAX);
	rc = msgdb_execute(st);
	if (rc == SQLITE_OK && sqlite3_changes(db->handle) == 0)
		j->result.err = P2P_ERR_FULL;
	return rc;
}

static bool would_overtake(const struct msgdb_peer *t, const struct msgdb_job *j)
{
	return !j->mark.is_out && t->refused_ms && llabs(j->now_ms - t->refused_ms) < REFUSED_MS &&
	       !message_id_eq(&t->refused, &j->mark.id);
}

/* A duplicate needs no room, so it is acknowledged even if the queue is full. */
static int refuse_incoming(struct msgdb_conn *db, struct msgdb_peer *t, struct msgdb_job *j)
{
	bool is_duplicate = false;
	int rc = has_incoming(db, j, &j->mark.id, &is_duplicate);

	if (rc != SQLITE_OK || is_duplicate)
		return rc;
	j->result.err = P2P_ERR_FULL;
	if (!would_overtake(t, j)) {
		t->refused = j->mark.id;
		t->refused_ms = j->now_ms;
		j->refused_bytes = j->bytes.len;
	}
	return SQLITE_OK;
}

/* This refusal is final, because a message that waits on its sender would hold up the commands behind it. */
static int refuse_for_history(struct msgdb_conn *db, struct msgdb_peer *t, struct msgdb_job *j)
{
	bool is_duplicate = false;
	int rc = has_incoming(db, j, &j->mark.id, &is_duplicate);

	if (rc != SQLITE_OK || is_duplicate)
		return rc;
	j->result.err = P2P_ERR_REFUSED;
	if (!would_overtake(t, j))
		t->refused_ms = 0; /* it does not come again */
	return SQLITE_OK;
}

static int link_result(struct msgdb_conn *db, const struct msgdb_job *j)
{
	sqlite3_stmt *st = db->statements[MSGDB_SQL_SET_RESULT];

	msgdb_bind_bytes(st, 1, bytes_of(j->result_of.at, sizeof(j->result_of.at)));
	(void)sqlite3_bind_int(st, 2, !j->mark.is_out);
	msgdb_bind_bytes(st, 3, peer_id_bytes(&j->peer));
	msgdb_bind_bytes(st, 4, bytes_of(j->mark.id.at, sizeof(j->mark.id.at)));
	return msgdb_execute(st);
}

static int queue_insert(struct msgdb_conn *db, struct msgdb_job *j, enum msgdb_state state)
{
	const int rc = j->is_result ? link_result(db, j) : SQLITE_OK;

	if (rc != SQLITE_OK)
		return rc;
	j->mark.state = state;
	count_new_message(db, j, 1);
	db->inserts[db->insert_count++] = j;
	return db->insert_count == MSGDB_PUT_ROWS ? flush_inserts(db) : SQLITE_OK;
}

static int put_outgoing(struct msgdb_conn *db, const struct msgdb_peer *t, struct msgdb_job *j)
{
	j->result.err = j->blocked_by; /* this also clears the error of an earlier attempt */
	if (j->blocked_by)
		return SQLITE_OK;
	if (!j->is_accepted && !msgdb_fits_history(db->history_bytes, j)) {
		j->result.err = P2P_ERR_REFUSED;
		return SQLITE_OK;
	}
	if (j->is_accepted || msgdb_has_room(&t->t, (size_t)db->bytes, j))
		return queue_insert(db, j, MSGDB_PENDING);
	j->result.err = P2P_ERR_FULL;
	j->refused_bytes = j->bytes.len;
	return SQLITE_OK;
}

/* Stores a result that has no room as read, if it answers a message of ours. Any other is acknowledged and discarded,
 * because a refusal would hold up all later messages of the peer. */
static int put_extra_result(struct msgdb_conn *db, struct msgdb_peer *t, struct msgdb_job *j)
{
	sqlite3_stmt *st = db->statements[MSGDB_SQL_COUNT_RESULT];
	bool is_duplicate = false;
	int rc = has_incoming(db, j, &j->mark.id, &is_duplicate);

	if (rc != SQLITE_OK || is_duplicate)
		return rc;
	msgdb_bind_bytes(st, 1, bytes_of(j->result_of.at, sizeof(j->result_of.at)));
	msgdb_bind_bytes(st, 2, peer_id_bytes(&j->peer));
	/* Reports of failed attempts must leave room for the last result. */
	(void)sqlite3_bind_int(st, 3, j->is_last_result ? MSGDB_EXTRA_RESULTS_MAX : MSGDB_EXTRA_RESULTS_MAX / 2);
	rc = msgdb_execute(st);
	if (rc != SQLITE_OK)
		return rc;
	if (sqlite3_changes(db->handle) > 0)
		return queue_insert(db, j, MSGDB_READ);
	return would_overtake(t, j) ? refuse_incoming(db, t, j) : SQLITE_OK;
}

static int put_incoming(struct msgdb_conn *db, struct msgdb_peer *t, struct msgdb_job *j)
{
	bool has_previous = true, is_replay = false;
	int rc = db->has_tombstones ? has_tombstone(db, j, &is_replay) : SQLITE_OK;

	if (rc != SQLITE_OK || is_replay)
		return rc; /* acknowledged like any other duplicate */
	if (!msgdb_fits_history(db->history_bytes, j))
		return refuse_for_history(db, t, j);
	if (j->has_previous && would_overtake(t, j))
		return refuse_incoming(db, t, j); /* its predecessor is about to come again */
	if (j->has_previous)
		rc = has_incoming(db, j, &j->previous, &has_previous);
	if (rc == SQLITE_OK && !has_previous)
		rc = msgdb_was_deleted(db, &j->previous, &has_previous);
	if (rc != SQLITE_OK || !has_previous) {
		j->result.err = P2P_ERR_NOT_FOUND;
		return rc;
	}
	if (!j->is_result && !would_overtake(t, j) && !msgdb_has_room(&t->t, (size_t)db->bytes, j))
		rc = msgdb_skip_unread(db, &t->t, j);
	if (rc != SQLITE_OK)
		return rc;
	if (!would_overtake(t, j) && msgdb_has_room(&t->t, (size_t)db->bytes, j)) {
		t->refused_ms = 0;
		return queue_insert(db, j, MSGDB_DELIVERED);
	}
	return j->is_result ? put_extra_result(db, t, j) : refuse_incoming(db, t, j);
}

int msgdb_put_row(struct msgdb_conn *db, struct msgdb_job *j)
{
	struct msgdb_peer *t = (struct msgdb_peer *)msgdb_get_backlog(db, &j->peer); /* its first member */

	return j->mark.is_out ? put_outgoing(db, t, j) : put_incoming(db, t, j);
}

/* ---- state changes ---- */

/* States move only forward, but a dead message can become pending again. */
static bool is_valid_transition(int from, enum msgdb_state to)
{
	if (to == MSGDB_PENDING)
		return from == MSGDB_PENDING || from == MSGDB_DEAD;
	return to == MSGDB_DEAD ? from < MSGDB_DELIVERED : from < (int)to;
}

static int flush_update(struct msgdb_conn *db)
{
	const struct msgdb_mark *m = &db->update.as;
	sqlite3_stmt *st = db->statements[MSGDB_SQL_SET_STATE];

	if (!db->update.first)
		return SQLITE_OK;
	(void)sqlite3_bind_int64(st, 1, db->update.first);
	(void)sqlite3_bind_int64(st, 2, db->update.last);
	(void)sqlite3_bind_int(st, 3, (int)m->state);
	(void)sqlite3_bind_int(st, 4, (int)m->tries);
	(void)sqlite3_bind_int(st, 5, (int)m->why);
	(void)sqlite3_bind_int64(st, 6, m->now_ms);
	(void)sqlite3_bind_int(st, 7, m->was_read);
	db->update.first = 0;
	return msgdb_execute(st);
}

/* Extends the pending update if this row is the next one and gets the same values. */
static int queue_update(struct msgdb_conn *db, int64_t number, const struct msgdb_mark *m)
{
	const struct msgdb_mark *as = &db->update.as;
	int rc = SQLITE_OK;

	if (db->update.first && number == db->update.last + 1 && m->state == as->state && m->tries == as->tries &&
		m->why == as->why && m->now_ms == as->now_ms && m->was_read == as->was_read) {
		db->update.last = number;
		return SQLITE_OK;
	}
	rc = flush_update(db);
	db->update = (struct msgdb_pending_update){number, number, *m};
	return rc;
}

/* Reads a row, and adds it to the result if the job has a callback. */
static int read_row(struct msgdb_conn *db, struct msgdb_job *j, struct msgdb_cached_row *ret)
{
	int rc = msgdb_flush_rows(db);
	sqlite3_stmt *st = db->statements[MSGDB_SQL_FIND];
	struct peer_id peer;

	if (rc != SQLITE_OK)
		return rc;
	msgdb_bind_bytes(st, 1, bytes_of(j->mark.id.at, sizeof(j->mark.id.at)));
	(void)sqlite3_bind_int(st, 2, j->mark.is_out);
	rc = sqlite3_step(st);
	if (rc == SQLITE_ROW) {
		peer = msgdb_read_peer(st, MSGDB_ROW_COLUMNS);
		*ret = (struct msgdb_cached_row){.number = sqlite3_column_int64(st, 0),
			.of = msgdb_get_backlog(db, &peer),
			.size = (uint32_t)sqlite3_column_int64(st, MSGDB_ROW_COLUMNS + 1),
			.state = (uint8_t)sqlite3_column_int(st, 2),
			.is_out = j->mark.is_out,
			.is_for_others = strcmp((const char *)sqlite3_column_text(st, MSGDB_ROW_COLUMNS + 2),
						 SEALED_TOPIC) == 0};
		if (j->fn) {
			j->rows = xcalloc(1, sizeof(*j->rows));
			msgdb_add_row(j, st);
			msgdb_finish_rows(j);
		}
	}
	(void)sqlite3_reset(st);
	return rc == SQLITE_ROW || rc == SQLITE_DONE ? SQLITE_OK : rc;
}

int msgdb_mark_row(struct msgdb_conn *db, struct msgdb_job *j)
{
	struct msgdb_cached_row *k = find_cached_row(db, &j->mark), row = {0};
	int rc = SQLITE_OK;

	if (k && (!j->fn || (j->mark.state == MSGDB_READ && !k->wants_receipt)))
		row = *k;
	else
		rc = read_row(db, j, &row);
	if (rc != SQLITE_OK)
		return rc;
	if (!row.number || (!peer_id_is_none(&j->mark.peer) && !peer_id_eq(&j->mark.peer, &row.of->peer))) {
		j->result.err = P2P_ERR_NOT_FOUND;
		return SQLITE_OK;
	}
	if (j->mark.only_from ? row.state != j->mark.only_from : !is_valid_transition(row.state, j->mark.state))
		return SQLITE_OK; /* it is already in that state or a later one */
	msgdb_update_backlog(db, row.of, row.is_out, row.is_for_others, row.state, row.size, -1);
	msgdb_update_backlog(db, row.of, row.is_out, row.is_for_others, (int)j->mark.state, row.size, 1);
	k = find_cached_row(db, &j->mark); /* a flush may have evicted it meanwhile */
	if (k)
		k->state = (uint8_t)j->mark.state;
	db->has_spent_copies |= row.is_for_others && j->mark.state >= MSGDB_DELIVERED;
	j->result.is_new = true;
	return queue_update(db, row.number, &j->mark);
}

int msgdb_flush_rows(struct msgdb_conn *db)
{
	int rc = flush_inserts(db);

	return rc == SQLITE_OK ? flush_update(db) : rc;
}
