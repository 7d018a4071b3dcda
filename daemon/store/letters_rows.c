/* SPDX-License-Identifier: Apache-2.0 */
/* letters_rows.c: new messages, and messages that move on, of which there are thousands a second. Each statement costs
 * about as much as a row; so several rows share one, and what was written lately is not looked up again. */
#include <stdlib.h>
#include <string.h>

#include "daemon/store/letters_parts.h"
#include "proto/base/err.h"

#define REFUSED_MS 45000 /* longer than the longest backoff of a sender; later messages wait at most this long */
#define KNOWN_MAX 32768 /* a power of two; one that has lost its place is read again */

/* A row as it is, or will be when letters_settle_rows() has run. */
struct letters_known {
	struct message_id id;
	int64_t number; /* 0: nothing is here */
	struct letters_tally *of;
	uint32_t size;
	uint8_t state;
	bool is_out, is_kept, wants_receipt;
};

/* The last bytes are random, or those of one group's messages differ there. */
static struct letters_known *place_of(const struct letters_db *db, const struct message_id *id)
{
	const uint8_t *end = id->at + sizeof(id->at);

	return &db->known[((size_t)end[-3] << 15 ^ (size_t)end[-2] << 7 ^ end[-1]) % KNOWN_MAX];
}

static struct letters_known *known(const struct letters_db *db, const struct letters_mark *m)
{
	struct letters_known *k = db->known ? place_of(db, &m->id) : NULL;

	return k && k->number && k->is_out == m->is_out && message_id_eq(&k->id, &m->id) ? k : NULL;
}

void letters_forget_known(struct letters_db *db)
{
	free(db->known);
	db->known = NULL;
}

/* ---- new ones ---- */

static bool is_kept(const struct letters_job *j)
{
	return strcmp(j->topic, SEALED_TOPIC) == 0;
}

static bool has_room(const struct letters_db *db, const struct letters_tally *t, const struct letters_job *j)
{
	size_t count = j->mark.is_out ? t->out : t->in, bytes = j->mark.is_out ? t->out_bytes : t->in_bytes;

	if (j->mark.is_out && is_kept(j) &&
		(t->kept >= LETTERS_KEPT_MAX || t->kept_bytes + j->bytes.len > j->limits->kept_bytes))
		return false;
	return count < j->limits->count && bytes + j->bytes.len <= j->limits->bytes &&
	       (size_t)db->bytes + j->bytes.len <= j->limits->total_bytes;
}

static enum letter_state first_state(const struct letters_job *j)
{
	return j->mark.is_out ? LETTER_PENDING : LETTER_DELIVERED;
}

static void tally_new(struct letters_db *db, const struct letters_job *j, int sign)
{
	letters_tally(db, letters_tally_of(db, &j->peer), j->mark.is_out, is_kept(j), (int)first_state(j), (int64_t)j->bytes.len, sign);
}

static bool is_apart(const struct letters_job *j)
{
	return j->bytes.len >= LETTERS_APART_BYTES;
}

static void bind_new(sqlite3_stmt *st, int at, const struct letters_job *j)
{
	letters_bind(st, ++at, bytes_of(j->mark.id.at, sizeof(j->mark.id.at)));
	(void)sqlite3_bind_int(st, ++at, j->mark.is_out);
	letters_bind(st, ++at, peer_id_bytes(&j->peer));
	(void)sqlite3_bind_int(st, ++at, (int)first_state(j));
	(void)sqlite3_bind_int64(st, ++at, j->created_ms);
	(void)sqlite3_bind_int64(st, ++at, j->expires_ms);
	(void)sqlite3_bind_int64(st, ++at, j->now_ms);
	(void)sqlite3_bind_text(st, ++at, j->topic, -1, SQLITE_STATIC);
	(void)sqlite3_bind_int64(st, ++at, (int64_t)j->bytes.len);
	letters_bind(st, ++at, is_apart(j) ? BYTES_NONE : buf_bytes(&j->bytes));
	if (j->has_group)
		letters_bind(st, ++at, bytes_of(j->group.at, sizeof(j->group.at)));
	else
		(void)sqlite3_bind_null(st, ++at);
}

/* What belongs to a row that was written. */
static int complete(struct letters_db *db, struct letters_job *j, int64_t number)
{
	sqlite3_stmt *st = db->statements[LETTERS_SQL_PUT_APART];

	if (!db->known)
		db->known = xcalloc(KNOWN_MAX, sizeof(*db->known));
	*place_of(db, &j->mark.id) = (struct letters_known){.id = j->mark.id, .number = number, .of = letters_tally_of(db, &j->peer),
		.size = (uint32_t)j->bytes.len, .state = (uint8_t)first_state(j), .is_out = j->mark.is_out,
		.is_kept = is_kept(j), .wants_receipt = j->wants_receipt};
	j->answer.is_new = true;
	if (!is_apart(j))
		return SQLITE_OK;
	(void)sqlite3_bind_int64(st, 1, number);
	letters_bind(st, 2, buf_bytes(&j->bytes));
	return letters_done(st);
}

static int put_one(struct letters_db *db, struct letters_job *j)
{
	sqlite3_stmt *st = db->statements[LETTERS_SQL_PUT];
	int rc;

	bind_new(st, 0, j);
	rc = letters_done(st);
	if (rc == SQLITE_OK && sqlite3_changes(db->handle) > 0)
		return complete(db, j, sqlite3_last_insert_rowid(db->handle));
	if (rc == SQLITE_OK)
		tally_new(db, j, -1); /* it was here before */
	return rc;
}

/* As many as the statement has rows, up to the first that was here before. */
static int put_several(struct letters_db *db, size_t *ret_count)
{
	sqlite3_stmt *st = db->statements[LETTERS_SQL_PUT_SEVERAL];
	int64_t last;
	int rc;

	for (size_t i = 0; i < LETTERS_PUT_ROWS; i++)
		bind_new(st, (int)(i * LETTERS_PUT_COLUMNS), db->fresh[i]);
	rc = letters_done(st);
	if (rc != SQLITE_OK && (rc & 0xff) != SQLITE_CONSTRAINT)
		return rc;
	*ret_count = (size_t)sqlite3_changes(db->handle);
	last = sqlite3_last_insert_rowid(db->handle);
	rc = SQLITE_OK;
	for (size_t i = 0; i < *ret_count && rc == SQLITE_OK; i++)
		rc = complete(db, db->fresh[i], last - (int64_t)(*ret_count - 1 - i));
	return rc;
}

static int put_fresh(struct letters_db *db)
{
	size_t count = db->fresh_count, i = 0;
	int rc = SQLITE_OK;

	db->fresh_count = 0;
	if (count == LETTERS_PUT_ROWS)
		rc = put_several(db, &i);
	for (; i < count && rc == SQLITE_OK; i++)
		rc = put_one(db, db->fresh[i]);
	return rc;
}

static int has_incoming(struct letters_db *db, const struct letters_job *j, const struct message_id *id, bool *ret)
{
	sqlite3_stmt *row = db->statements[LETTERS_SQL_STATE];
	int rc = letters_settle_rows(db);

	if (rc != SQLITE_OK)
		return rc;
	letters_bind(row, 1, bytes_of(id->at, sizeof(id->at)));
	(void)sqlite3_bind_int(row, 2, false);
	letters_bind(row, 3, peer_id_bytes(&j->peer));
	return letters_has_row(row, ret);
}

static int has_tombstone(struct letters_db *db, const struct message_id *id, bool *ret)
{
	sqlite3_stmt *row = db->statements[LETTERS_SQL_FIND_TOMBSTONE];

	letters_bind(row, 1, bytes_of(id->at, sizeof(id->at)));
	return letters_has_row(row, ret);
}

static bool would_overtake(const struct letters_tallied *t, const struct letters_job *j)
{
	return !j->mark.is_out && t->refused_ms && llabs(j->now_ms - t->refused_ms) < REFUSED_MS &&
	       !message_id_eq(&t->refused, &j->mark.id);
}

/* A duplicate needs no room, so it is acknowledged even if the queue is full. */
static int refuse_incoming(struct letters_db *db, struct letters_tallied *t, struct letters_job *j)
{
	bool is_duplicate = false;
	int rc = has_incoming(db, j, &j->mark.id, &is_duplicate);

	if (rc != SQLITE_OK || is_duplicate)
		return rc;
	j->answer.err = P2P_ERR_FULL;
	if (!would_overtake(t, j)) {
		t->refused = j->mark.id;
		t->refused_ms = j->now_ms;
	}
	return SQLITE_OK;
}

int letters_put_row(struct letters_db *db, struct letters_job *j)
{
	struct letters_tallied *t = (struct letters_tallied *)letters_tally_of(db, &j->peer); /* its first member */
	bool has_previous = true, is_replay = false;
	int rc = !j->mark.is_out && db->has_tombstones ? has_tombstone(db, &j->mark.id, &is_replay) : SQLITE_OK;

	if (rc != SQLITE_OK || is_replay)
		return rc; /* acknowledged like any other duplicate */
	if (j->has_previous && !would_overtake(t, j)) /* otherwise its predecessor is about to come again */
		rc = has_incoming(db, j, &j->previous, &has_previous);
	if (rc != SQLITE_OK || !has_previous) {
		j->answer.err = P2P_ERR_NOT_FOUND;
		return rc;
	}
	if (!has_room(db, &t->t, j) || would_overtake(t, j)) {
		j->answer.err = j->mark.is_out ? P2P_ERR_FULL : 0;
		return j->mark.is_out ? SQLITE_OK : refuse_incoming(db, t, j);
	}
	if (!j->mark.is_out)
		t->refused_ms = 0;
	tally_new(db, j, 1);
	db->fresh[db->fresh_count++] = j;
	return db->fresh_count == LETTERS_PUT_ROWS ? put_fresh(db) : SQLITE_OK;
}

/* ---- those that move on ---- */

/* Forward only; a dead one may begin again. */
static bool may_move(int from, enum letter_state to)
{
	if (to == LETTER_PENDING)
		return from == LETTER_PENDING || from == LETTER_DEAD;
	return to == LETTER_DEAD ? from < LETTER_DELIVERED : from < (int)to;
}

static int move_rows(struct letters_db *db)
{
	const struct letters_mark *m = &db->moving.as;
	sqlite3_stmt *st = db->statements[LETTERS_SQL_MOVE];

	if (!db->moving.first)
		return SQLITE_OK;
	(void)sqlite3_bind_int64(st, 1, db->moving.first);
	(void)sqlite3_bind_int64(st, 2, db->moving.last);
	(void)sqlite3_bind_int(st, 3, (int)m->state);
	(void)sqlite3_bind_int(st, 4, (int)m->tries);
	(void)sqlite3_bind_int(st, 5, (int)m->why);
	(void)sqlite3_bind_int64(st, 6, m->now_ms);
	(void)sqlite3_bind_int(st, 7, m->was_read);
	db->moving.first = 0;
	return letters_done(st);
}

/* With those before it, when they are neighbours that move alike. */
static int move(struct letters_db *db, int64_t number, const struct letters_mark *m)
{
	const struct letters_mark *as = &db->moving.as;
	int rc = SQLITE_OK;

	if (db->moving.first && number == db->moving.last + 1 && m->state == as->state && m->tries == as->tries && m->why == as->why &&
		m->now_ms == as->now_ms && m->was_read == as->was_read) {
		db->moving.last = number;
		return SQLITE_OK;
	}
	rc = move_rows(db);
	db->moving = (struct letters_moving){number, number, *m};
	return rc;
}

/* Reads a row, into the answer too. */
static int find(struct letters_db *db, struct letters_job *j, struct letters_known *ret)
{
	int rc = letters_settle_rows(db);
	sqlite3_stmt *st = db->statements[LETTERS_SQL_FIND];
	struct peer_id peer;

	if (rc != SQLITE_OK)
		return rc;
	letters_bind(st, 1, bytes_of(j->mark.id.at, sizeof(j->mark.id.at)));
	(void)sqlite3_bind_int(st, 2, j->mark.is_out);
	rc = sqlite3_step(st);
	if (rc == SQLITE_ROW) {
		peer = letters_peer(st, LETTERS_ROW_COLUMNS);
		*ret = (struct letters_known){.number = sqlite3_column_int64(st, 0), .of = letters_tally_of(db, &peer),
			.size = (uint32_t)sqlite3_column_int64(st, LETTERS_ROW_COLUMNS + 1),
			.state = (uint8_t)sqlite3_column_int(st, 2), .is_out = j->mark.is_out,
			.is_kept = strcmp((const char *)sqlite3_column_text(st, LETTERS_ROW_COLUMNS + 2), SEALED_TOPIC) == 0};
		if (j->fn) {
			j->rows = xcalloc(1, sizeof(*j->rows));
			letters_add_row(j, st);
			letters_place_rows(j);
		}
	}
	(void)sqlite3_reset(st);
	return rc == SQLITE_ROW || rc == SQLITE_DONE ? SQLITE_OK : rc;
}

int letters_mark_row(struct letters_db *db, struct letters_job *j)
{
	struct letters_known *k = known(db, &j->mark), row = {0};
	int rc = SQLITE_OK;

	if (k && (!j->fn || (j->mark.state == LETTER_READ && !k->wants_receipt)))
		row = *k;
	else
		rc = find(db, j, &row);
	if (rc != SQLITE_OK)
		return rc;
	if (!row.number || (!peer_id_is_none(&j->mark.peer) && !peer_id_eq(&j->mark.peer, &row.of->peer))) {
		j->answer.err = P2P_ERR_NOT_FOUND;
		return SQLITE_OK;
	}
	if (j->mark.only_from ? row.state != j->mark.only_from : !may_move(row.state, j->mark.state))
		return SQLITE_OK; /* it is there, or beyond */
	letters_tally(db, row.of, row.is_out, row.is_kept, row.state, row.size, -1);
	letters_tally(db, row.of, row.is_out, row.is_kept, (int)j->mark.state, row.size, 1);
	k = known(db, &j->mark); /* by now another one may have its place */
	if (k)
		k->state = (uint8_t)j->mark.state;
	db->has_spent_copies |= row.is_kept && j->mark.state >= LETTER_DELIVERED;
	j->answer.is_new = true;
	return move(db, row.number, &j->mark);
}

int letters_settle_rows(struct letters_db *db)
{
	int rc = put_fresh(db);

	return rc == SQLITE_OK ? move_rows(db) : rc;
}
