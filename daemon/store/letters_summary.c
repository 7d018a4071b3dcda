/* SPDX-License-Identifier: Apache-2.0 */
/* letters_summary.c: the database side of proto/messages/summary.h. Runs on the thread of letters_db.c. */
#include "daemon/store/letters_parts.h"

static int settle_row(struct letters_db *db, int64_t number)
{
	sqlite3_stmt *st = db->statements[LETTERS_SQL_SETTLE];

	(void)sqlite3_bind_int64(st, 1, number);
	return letters_done(st);
}

int letters_find_unsettled(struct letters_db *db, struct letters_job *j)
{
	sqlite3_stmt *row = db->statements[LETTERS_SQL_UNSETTLED];
	struct summary *s = j->summary;
	int64_t skipped[SUMMARY_IDS_MAX];
	size_t skipped_count = 0;
	int rc = SQLITE_ROW;

	s->count = 0;
	letters_bind(row, 1, peer_id_bytes(&j->peer));
	(void)sqlite3_bind_int64(row, 2, j->query.before);
	while (s->count + skipped_count < SUMMARY_IDS_MAX && (rc = sqlite3_step(row)) == SQLITE_ROW) {
		struct bytes topic = bytes_str((const char *)sqlite3_column_text(row, 2));
		const void *id = sqlite3_column_blob(row, 1);
		bool is_comparable = sqlite3_column_int(row, 3) && summary_covers_topic(topic);

		j->answer.last = sqlite3_column_int64(row, 0);
		if (is_comparable && (size_t)sqlite3_column_bytes(row, 1) == sizeof(struct message_id))
			memcpy(&s->entries[s->count++].id, id, sizeof(struct message_id));
		else
			skipped[skipped_count++] = j->answer.last;
	}
	(void)sqlite3_reset(row);
	j->answer.more = rc == SQLITE_ROW;
	rc = rc == SQLITE_ROW || rc == SQLITE_DONE ? SQLITE_OK : rc;
	for (size_t i = 0; i < skipped_count && rc == SQLITE_OK; i++)
		rc = settle_row(db, skipped[i]);
	return rc;
}

/* The columns of LETTERS_SQL_STATE. */
enum { STATE_NUMBER, STATE_STATE, STATE_WAS_READ, STATE_CREATED, STATE_EXPIRES };

static int find_state(struct letters_db *db, const struct letters_job *j, const struct message_id *id, bool is_out)
{
	sqlite3_stmt *row = db->statements[LETTERS_SQL_STATE];

	letters_bind(row, 1, bytes_of(id->at, sizeof(id->at)));
	(void)sqlite3_bind_int(row, 2, is_out);
	letters_bind(row, 3, peer_id_bytes(&j->peer));
	return sqlite3_step(row);
}

int letters_fill_states(struct letters_db *db, struct letters_job *j)
{
	sqlite3_stmt *row = db->statements[LETTERS_SQL_STATE];

	for (size_t i = 0; i < j->summary->count; i++) {
		struct summary_entry *e = &j->summary->entries[i];
		int rc = find_state(db, j, &e->id, false);

		if (rc != SQLITE_ROW)
			e->state = SUMMARY_MISSING;
		else if (sqlite3_column_int(row, STATE_STATE) == LETTER_DELIVERED)
			e->state = SUMMARY_STORED;
		else
			e->state = sqlite3_column_int(row, STATE_WAS_READ) ? SUMMARY_READ : SUMMARY_CLOSED;
		(void)sqlite3_reset(row);
		if (rc != SQLITE_ROW && rc != SQLITE_DONE)
			return rc;
	}
	return SQLITE_OK;
}

static int read_wants_receipt(struct letters_db *db, int64_t number, bool *ret)
{
	sqlite3_stmt *row = db->statements[LETTERS_SQL_ROW];
	struct message m;
	int rc;

	(void)sqlite3_bind_int64(row, 1, number);
	rc = sqlite3_step(row);
	*ret = rc == SQLITE_ROW && message_parse(letters_raw(row), &m) == 0 && m.wants_receipt;
	(void)sqlite3_reset(row);
	return rc == SQLITE_ROW || rc == SQLITE_DONE ? SQLITE_OK : rc;
}

static int correct_state(struct letters_db *db, const struct letters_job *j, const struct message_id *id,
	enum letter_state from, enum letter_state state)
{
	struct letters_job correction = {.mark = {.id = *id, .is_out = true, .state = state, .only_from = from,
		.was_read = state == LETTER_READ, .now_ms = j->now_ms}};
	int rc = letters_mark_row(db, &correction);

	return rc == SQLITE_OK ? letters_settle_rows(db) : rc;
}

static int apply_entry(struct letters_db *db, const struct letters_job *j, struct summary_entry *e)
{
	sqlite3_stmt *row = db->statements[LETTERS_SQL_STATE];
	struct summary_record sent = {0};
	enum letter_state state = LETTER_PENDING;
	int rc = find_state(db, j, &e->id, true);
	int64_t number = 0;

	if (rc == SQLITE_ROW) {
		number = sqlite3_column_int64(row, STATE_NUMBER);
		state = (enum letter_state)sqlite3_column_int(row, STATE_STATE);
		sent.is_dead = state == LETTER_DEAD;
		sent.created_ms = sqlite3_column_int64(row, STATE_CREATED);
		sent.expires_ms = sqlite3_column_int64(row, STATE_EXPIRES);
	}
	(void)sqlite3_reset(row);
	rc = rc == SQLITE_ROW || rc == SQLITE_DONE ? SQLITE_OK : rc;
	e->action = SUMMARY_SETTLE;
	if (state != LETTER_DELIVERED && state != LETTER_DEAD)
		return rc; /* it was read, retried or deleted during the request */
	if (e->state == SUMMARY_READ)
		rc = read_wants_receipt(db, number, &sent.wants_receipt);
	if (rc != SQLITE_OK)
		return rc;
	e->action = summary_decide(&sent, e->state, j->now_ms);
	switch (e->action) {
	case SUMMARY_WAIT: break;
	case SUMMARY_SETTLE: return settle_row(db, number);
	case SUMMARY_RESEND: return correct_state(db, j, &e->id, state, LETTER_PENDING);
	case SUMMARY_MARK_DELIVERED: return correct_state(db, j, &e->id, state, LETTER_DELIVERED);
	case SUMMARY_MARK_READ: return correct_state(db, j, &e->id, state, LETTER_READ);
	}
	return SQLITE_OK;
}

int letters_apply_states(struct letters_db *db, struct letters_job *j)
{
	int rc = SQLITE_OK;

	for (size_t i = 0; i < j->summary->count && rc == SQLITE_OK; i++)
		rc = apply_entry(db, j, &j->summary->entries[i]);
	return rc;
}
