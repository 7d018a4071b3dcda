/* SPDX-License-Identifier: Apache-2.0 */
/* msgdb_summary.c: the database side of proto/messages/summary.h. Runs on the thread of msgdb_jobs.c. */
#include "daemon/store/msgdb_private.h"

static int settle_row(struct msgdb_conn *db, int64_t number)
{
	sqlite3_stmt *st = db->statements[MSGDB_SQL_SETTLE];

	(void)sqlite3_bind_int64(st, 1, number);
	return msgdb_execute(st);
}

int msgdb_find_unsettled(struct msgdb_conn *db, struct msgdb_job *j)
{
	sqlite3_stmt *row = db->statements[MSGDB_SQL_UNSETTLED];
	struct summary *s = j->summary;
	int64_t skipped[SUMMARY_IDS_MAX];
	size_t skipped_count = 0;
	int rc = SQLITE_ROW;

	s->count = 0;
	msgdb_bind_bytes(row, 1, peer_id_bytes(&j->peer));
	(void)sqlite3_bind_int64(row, 2, j->query.before);
	while (s->count + skipped_count < SUMMARY_IDS_MAX && (rc = sqlite3_step(row)) == SQLITE_ROW) {
		struct bytes topic = bytes_str((const char *)sqlite3_column_text(row, 2));
		const void *id = sqlite3_column_blob(row, 1);
		bool is_comparable = sqlite3_column_int(row, 3) && summary_covers_topic(topic);

		j->result.last = sqlite3_column_int64(row, 0);
		if (is_comparable && (size_t)sqlite3_column_bytes(row, 1) == sizeof(struct message_id))
			memcpy(&s->entries[s->count++].id, id, sizeof(struct message_id));
		else
			skipped[skipped_count++] = j->result.last;
	}
	(void)sqlite3_reset(row);
	j->result.more = rc == SQLITE_ROW;
	rc = rc == SQLITE_ROW || rc == SQLITE_DONE ? SQLITE_OK : rc;
	for (size_t i = 0; i < skipped_count && rc == SQLITE_OK; i++)
		rc = settle_row(db, skipped[i]);
	return rc;
}

/* The columns of MSGDB_SQL_STATE. */
enum {
	STATE_NUMBER,
	STATE_STATE,
	STATE_WAS_READ,
	STATE_CREATED,
	STATE_EXPIRES,
	STATE_TOPIC,
	STATE_SETTLED,
	STATE_COMMAND,
	STATE_WHY,
};

static int find_state(struct msgdb_conn *db, const struct msgdb_job *j, const struct message_id *id, bool is_out)
{
	sqlite3_stmt *row = db->statements[MSGDB_SQL_STATE];

	msgdb_bind_bytes(row, 1, bytes_of(id->at, sizeof(id->at)));
	(void)sqlite3_bind_int(row, 2, is_out);
	msgdb_bind_bytes(row, 3, peer_id_bytes(&j->peer));
	return sqlite3_step(row);
}

int msgdb_fill_states(struct msgdb_conn *db, struct msgdb_job *j)
{
	sqlite3_stmt *row = db->statements[MSGDB_SQL_STATE];

	for (size_t i = 0; i < j->summary->count; i++) {
		struct summary_entry *e = &j->summary->entries[i];
		int rc = find_state(db, j, &e->id, false);
		const char *topic = rc == SQLITE_ROW ? (const char *)sqlite3_column_text(row, STATE_TOPIC) : NULL;
		const bool is_command = topic && command_is_topic(bytes_str(topic));
		bool was_deleted = false;

		if (j->summary->has_handlers) { /* the buffer has no maximum */
			(void)buf_put(&j->bytes, topic ? bytes_of(topic, strlen(topic) + 1) : bytes_of("", 1));
			j->result.raw = buf_bytes(&j->bytes);
		}
		if (rc != SQLITE_ROW)
			e->state = SUMMARY_MISSING;
		else if (sqlite3_column_int(row, STATE_STATE) == MSGDB_DELIVERED)
			e->state = SUMMARY_STORED;
		else
			e->state = sqlite3_column_int(row, STATE_WAS_READ) ? SUMMARY_READ : SUMMARY_CLOSED;
		(void)sqlite3_reset(row);
		if (rc != SQLITE_ROW && rc != SQLITE_DONE)
			return rc;
		rc = is_command && j->summary->has_commands ? msgdb_fill_command(db, j, e) : SQLITE_OK;
		if (j->summary->stops && e->state == SUMMARY_MISSING) {
			/* A copy may be on its way. It is not "withdrawn", because it may have run and been deleted. */
			e->command.state = COMMAND_STOPPED;
			rc = msgdb_bar_message(db, j, &e->id);
		} else if (e->state == SUMMARY_MISSING) {
			rc = msgdb_was_deleted(db, &e->id, &was_deleted); /* its sender must not repeat it */
		}
		if (rc != SQLITE_OK || j->result.err)
			return rc;
		if (e->command.state == COMMAND_WITHDRAWN || was_deleted)
			e->state = SUMMARY_CLOSED;
	}
	return SQLITE_OK;
}

static int read_wants_receipt(struct msgdb_conn *db, int64_t number, bool *ret)
{
	sqlite3_stmt *row = db->statements[MSGDB_SQL_ROW];
	struct message m;
	int rc;

	(void)sqlite3_bind_int64(row, 1, number);
	rc = sqlite3_step(row);
	*ret = rc == SQLITE_ROW && message_parse(msgdb_read_raw(row), &m) == 0 && m.wants_receipt;
	(void)sqlite3_reset(row);
	return rc == SQLITE_ROW || rc == SQLITE_DONE ? SQLITE_OK : rc;
}

static int correct_state(struct msgdb_conn *db, const struct msgdb_job *j, const struct message_id *id,
	enum msgdb_state from, enum msgdb_state state)
{
	struct msgdb_job correction = {.mark = {.id = *id,
					       .is_out = true,
					       .state = state,
					       .only_from = from,
					       .was_read = state == MSGDB_READ,
					       .now_ms = j->now_ms}};
	int rc = msgdb_mark_row(db, &correction);

	return rc == SQLITE_OK ? msgdb_flush_rows(db) : rc;
}

static int apply_entry(struct msgdb_conn *db, const struct msgdb_job *j, struct summary_entry *e)
{
	sqlite3_stmt *row = db->statements[MSGDB_SQL_STATE];
	struct summary_record sent = {0};
	enum msgdb_state state = MSGDB_PENDING;
	int rc = find_state(db, j, &e->id, true);
	int64_t number = 0;
	bool is_refused_file = false;

	if (rc == SQLITE_ROW) {
		number = sqlite3_column_int64(row, STATE_NUMBER);
		state = (enum msgdb_state)sqlite3_column_int(row, STATE_STATE);
		is_refused_file = sqlite3_column_int(row, STATE_WHY) == MESSAGE_NOT_DOWNLOADED;
		sent.is_dead = state == MSGDB_DEAD;
		sent.is_finished = sqlite3_column_int(row, STATE_SETTLED) != 0 || command_is_final(e->command.state) ||
				   command_is_final(msgdb_read_command_state(row, STATE_COMMAND));
		sent.created_ms = sqlite3_column_int64(row, STATE_CREATED);
		sent.expires_ms = sqlite3_column_int64(row, STATE_EXPIRES);
	}
	(void)sqlite3_reset(row);
	rc = rc == SQLITE_ROW || rc == SQLITE_DONE ? SQLITE_OK : rc;
	e->action = SUMMARY_SETTLE;
	if (rc == SQLITE_OK && e->command.state != COMMAND_UNKNOWN)
		rc = msgdb_store_reported(db, j, &e->id, e->command);
	if (rc != SQLITE_OK)
		return rc;
	if (e->command.state == COMMAND_WITHDRAWN) {
		e->action = state == MSGDB_DELIVERED ? SUMMARY_MARK_CANCELLED : SUMMARY_SETTLE;
		return SQLITE_OK;
	}
	if (command_is_failure(e->command.state) || is_refused_file)
		return settle_row(db, number); /* it stays a dead letter, although it has arrived */
	if (state != MSGDB_DELIVERED && state != MSGDB_DEAD)
		return rc; /* it was read, retried or deleted during the request */
	if (e->state == SUMMARY_READ)
		rc = read_wants_receipt(db, number, &sent.wants_receipt);
	if (rc != SQLITE_OK)
		return rc;
	e->action = summary_decide(&sent, e->state, j->earliest_ms);
	switch (e->action) {
	case SUMMARY_WAIT:
	case SUMMARY_MARK_CANCELLED: break;
	case SUMMARY_SETTLE: return settle_row(db, number);
	case SUMMARY_RESEND: return correct_state(db, j, &e->id, state, MSGDB_PENDING);
	case SUMMARY_MARK_DELIVERED: return correct_state(db, j, &e->id, state, MSGDB_DELIVERED);
	case SUMMARY_MARK_READ: return correct_state(db, j, &e->id, state, MSGDB_READ);
	}
	return SQLITE_OK;
}

int msgdb_apply_states(struct msgdb_conn *db, struct msgdb_job *j)
{
	int rc = SQLITE_OK;

	for (size_t i = 0; i < j->summary->count && rc == SQLITE_OK; i++)
		rc = apply_entry(db, j, &j->summary->entries[i]);
	return rc;
}
