/* SPDX-License-Identifier: Apache-2.0 */
/* msgdb_commands.c: stores the states of commands (proto/messages/command.h), on the database thread.
 *
 * msg.read and msg.retry change only the state of the message, and rows of earlier releases lack the column `command`.
 * So the message's state decides whether a command is finished. */
#include <stdlib.h>

#include "daemon/store/msgdb_private.h"
#include "proto/base/err.h"

#define COPIES_SPAN 20000 /* more than the recipients of one call: all members and contacts */

_Static_assert(COMMAND_RUNNING == 2 && COMMAND_INTERRUPTED == 3 && COMMAND_FAILED == 6, "as in the SQL statements");
_Static_assert(COMMAND_WAITING == 1 && COMMAND_RETRYING == 4 && COMMAND_STOPPING == 9, "likewise");

static struct command_status derive_incoming(const struct msgdb_row *row, enum command_state stored)
{
	struct command_status s = {stored, row->tries};

	if (message_refusal_is_rejection(row->why))
		s.state = COMMAND_REJECTED;
	if (s.state == COMMAND_UNKNOWN)
		s.state = s.attempts ? COMMAND_INTERRUPTED : COMMAND_WAITING;
	if (row->state == MSGDB_DELIVERED)
		(void)command_apply(&s, COMMAND_ON_REVIVE);
	else if (row->state == MSGDB_DEAD)
		(void)command_apply(&s, COMMAND_ON_LAST_FAILURE);
	else
		(void)command_apply(&s, COMMAND_ON_READ);
	return s;
}

enum command_state msgdb_read_command_state(sqlite3_stmt *st, int column)
{
	const int64_t value = sqlite3_column_int64(st, column);

	return value > 0 && value < COMMAND_STATE_COUNT ? (enum command_state)value : COMMAND_UNKNOWN;
}

struct command_status msgdb_read_command(const struct msgdb_row *row, sqlite3_stmt *st, int column)
{
	const enum command_state stored = msgdb_read_command_state(st, column);
	struct command_status s = {stored, (unsigned)sqlite3_column_int(st, column + 1)};

	if (!row->is_out) {
		const unsigned counted = s.attempts;

		s = derive_incoming(row, stored);
		if (command_is_final(s.state) && s.attempts == 0)
			s.attempts = counted; /* marking a message as read clears `tries` */
	} else if (row->state == MSGDB_READ) {
		(void)command_apply(&s, COMMAND_ON_READ);
	}
	return s;
}

/* Reads the row that `st` finds into the empty result of `j`. */
static int load_row(struct msgdb_job *j, sqlite3_stmt *st, struct message *ret)
{
	int rc = msgdb_collect_rows(j, st, 1);

	if (rc != SQLITE_OK)
		return rc;
	if (j->result.count == 0 || message_parse(j->rows[0].raw, ret))
		j->result.err = P2P_ERR_NOT_FOUND;
	return SQLITE_OK;
}

static int load_by_number(struct msgdb_conn *db, struct msgdb_job *j, int64_t number, struct message *ret)
{
	sqlite3_stmt *st = msgdb_get_statement(db, MSGDB_SQL_ROW);

	(void)sqlite3_bind_int64(st, 1, number);
	return load_row(j, st, ret);
}

static int load_by_id(
	struct msgdb_conn *db, struct msgdb_job *j, const struct message_id *id, bool is_out, struct message *ret)
{
	sqlite3_stmt *st = msgdb_get_statement(db, MSGDB_SQL_FIND);

	msgdb_bind_bytes(st, 1, bytes_of(id->at, sizeof(id->at)));
	(void)sqlite3_bind_int(st, 2, is_out);
	return load_row(j, st, ret);
}

static void release_row(struct msgdb_job *j)
{
	free(j->rows);
	buf_deinit(&j->bytes);
}

static int write_status(struct msgdb_conn *db, int64_t number, struct command_status s)
{
	sqlite3_stmt *st = msgdb_get_statement(db, MSGDB_SQL_SET_COMMAND);

	(void)sqlite3_bind_int64(st, 1, number);
	(void)sqlite3_bind_int(st, 2, (int)s.state);
	(void)sqlite3_bind_int64(st, 3, s.attempts);
	return msgdb_execute(st);
}

static int write_mark(struct msgdb_conn *db, const struct msgdb_mark *mark)
{
	struct msgdb_job j = {.mark = *mark};
	int rc = msgdb_mark_row(db, &j);

	return rc == SQLITE_OK ? msgdb_flush_rows(db) : rc;
}

/* ---- the recipient ---- */

/* A withdrawn or stopped command is not a dead letter, so that no release can run it again. */
static struct msgdb_mark make_mark(const struct message *m, struct command_status s, int64_t now_ms)
{
	struct msgdb_mark mark = {
		.id = m->id, .only_from = MSGDB_DELIVERED, .state = MSGDB_DELIVERED, .now_ms = now_ms};

	if (s.state == COMMAND_FAILED) {
		mark.state = MSGDB_DEAD;
		mark.why = MESSAGE_HANDLER_FAILED;
	} else if (command_is_final(s.state)) {
		mark.state = MSGDB_READ;
		mark.was_read = s.state == COMMAND_DONE;
	}
	mark.tries = mark.state == MSGDB_READ ? 0 : s.attempts;
	return mark;
}

static int apply_event(struct msgdb_conn *db, struct msgdb_job *j, const struct message *m, const struct msgdb_event *e)
{
	const enum command_event event = e->event;
	struct msgdb_row *row = &j->rows[0];
	struct msgdb_mark mark;
	struct command_status stored;
	int rc;

	if (row->is_out)
		return SQLITE_OK;
	if (row->state != MSGDB_DELIVERED && row->command.state != COMMAND_STOPPING)
		return SQLITE_OK;
	if (!command_apply(&row->command, event))
		return SQLITE_OK;
	j->result.is_new = true;
	stored = row->command;
	if (e->why)
		stored.state = COMMAND_FAILED; /* the only state of a dead letter that every release can retry */
	mark = make_mark(m, stored, e->now_ms);
	if (e->why)
		mark.why = e->why;
	rc = write_mark(db, &mark);
	if (rc == SQLITE_OK && (event == COMMAND_ON_START || event == COMMAND_ON_TAKE || event == COMMAND_ON_SUCCESS))
		rc = msgdb_record_start(db, row, m, e->cluster_ms);
	return rc == SQLITE_OK ? write_status(db, row->number, stored) : rc;
}

/* If the queue to the sender is full, the report is dropped: otherwise the handler would run again and again. */
static int put_report(struct msgdb_conn *db, struct msgdb_job *j, const struct message *command)
{
	struct msgdb_job put = {.bytes = BUF_INIT};
	struct outcome outcome = *j->command.outcome;
	struct buf body = BUF_INIT;
	struct message report;
	int rc;

	outcome.id = command->id;
	outcome.rejection = j->command.why;
	if (j->rows[0].command.state == COMMAND_STOPPED)
		outcome.state = OUTCOME_FAILED; /* the client may have planned another attempt */
	outcome.attempt = j->rows[0].command.state == COMMAND_REJECTED ? 0 : j->rows[0].command.attempts;
	if (outcome_make_message(command, &outcome, &body, &report)) {
		report.id = j->command.report_id;
		report.from = command->to;
		report.created_ms = j->command.now_ms;
		report.expires_ms = report.created_ms + MESSAGE_LIFE_MS_DEFAULT;
		(void)message_encode(&put.bytes, &report); /* it appends nothing if it fails */
		msgdb_describe_put(&put, true, &report, j->command.now_ms, j->limits);
	}
	buf_deinit(&body);
	if (put.bytes.len == 0)
		return SQLITE_OK;
	rc = msgdb_put_row(db, &put);
	if (rc == SQLITE_OK)
		rc = msgdb_flush_rows(db);
	j->result.has_report = put.result.is_new;
	j->peer = put.peer; /* these three name the quota that has refused the report */
	j->mark.is_out = true;
	j->refused_bytes = put.refused_bytes;
	buf_deinit(&put.bytes);
	return rc;
}

int msgdb_change_command(struct msgdb_conn *db, struct msgdb_job *j)
{
	struct message m = {0};
	int rc = load_by_number(db, j, j->command.number, &m);

	if (rc != SQLITE_OK || j->result.err)
		return rc;
	rc = apply_event(db, j, &m, &j->command);
	if (rc != SQLITE_OK || !j->result.is_new)
		return rc;
	if (j->rows[0].has_result && j->rows[0].command.state == COMMAND_DONE)
		m.wants_receipt = true; /* even a success without output must replace the report of a dead letter */
	return j->command.outcome ? put_report(db, j, &m) : SQLITE_OK;
}

int msgdb_take_commands(struct msgdb_conn *db, struct msgdb_job *j)
{
	int rc = msgdb_check_order(db, j);

	for (size_t i = 0; i < j->result.count && rc == SQLITE_OK; i++)
		if (command_apply(&j->rows[i].command, COMMAND_ON_TAKE))
			rc = write_status(db, j->rows[i].number, j->rows[i].command);
	return rc;
}

int msgdb_fill_command(struct msgdb_conn *db, const struct msgdb_job *j, struct summary_entry *e)
{
	struct msgdb_job one = {.bytes = BUF_INIT};
	struct message m = {0};
	int rc = load_by_id(db, &one, &e->id, false, &m);

	if (rc == SQLITE_OK && !one.result.err && peer_id_eq(&m.from, &j->peer) && command_is_topic(m.topic)) {
		const struct msgdb_event event = {
			.event = j->summary->stops ? COMMAND_ON_STOP : COMMAND_ON_WITHDRAW, .now_ms = j->now_ms};

		if (j->summary->stops || j->summary->withdraws)
			rc = apply_event(db, &one, &m, &event);
		e->command = one.rows[0].command;
	}
	release_row(&one);
	return rc;
}

/* ---- the sender ---- */

static bool is_copy(struct bytes raw, const struct message *of)
{
	struct message m;

	if (message_parse(raw, &m))
		return false;
	if (peer_id_eq(&m.to, &of->to))
		return message_id_eq(&m.id, &of->id);
	return bytes_eq(m.topic, of->topic) && bytes_eq(m.body, of->body);
}

/* The messages of one call have the same creation time, and are stored one after the other. */
int msgdb_find_copies(struct msgdb_conn *db, struct msgdb_job *j)
{
	sqlite3_stmt *row = msgdb_get_statement(db, MSGDB_SQL_SAME_TIME);
	struct message m;
	int rc;

	if (!j->rows[0].is_out || message_parse(j->rows[0].raw, &m))
		return SQLITE_OK;
	(void)sqlite3_bind_int64(row, 1, j->rows[0].number - COPIES_SPAN);
	(void)sqlite3_bind_int64(row, 2, j->rows[0].number + COPIES_SPAN);
	(void)sqlite3_bind_int64(row, 3, m.created_ms);
	j->result.count = 0;
	while ((rc = sqlite3_step(row)) == SQLITE_ROW) {
		if (!is_copy(msgdb_read_raw(row), &m))
			continue;
		j->rows = xrealloc(j->rows, (j->result.count + 1) * sizeof(*j->rows));
		j->rows[j->result.count++] = (struct msgdb_row){.number = sqlite3_column_int64(row, 0)};
	}
	(void)sqlite3_reset(row);
	j->result.rows = j->rows;
	return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

int msgdb_mark_sent(struct msgdb_conn *db, struct msgdb_job *j, enum msgdb_route route)
{
	int rc = SQLITE_OK;

	for (size_t i = 0; i < j->result.count && rc == SQLITE_OK; i++) {
		sqlite3_stmt *st = msgdb_get_statement(db, MSGDB_SQL_MARK_SENT);
		const bool is_again = (j->rows[i].sent & route) == MSGDB_SENT_TO_MAILBOX;
		const enum msgdb_route bit = is_again ? MSGDB_SENT_TO_MAILBOX_AGAIN : route;
		struct message m;

		if (j->rows[i].sent & bit)
			continue;
		if (message_parse(j->rows[i].raw, &m) || !msgdb_tracks_sending(&m))
			continue;
		(void)sqlite3_bind_int64(st, 1, j->rows[i].number);
		(void)sqlite3_bind_int(st, 2, (int)bit);
		rc = msgdb_execute(st);
	}
	return rc;
}

/* A failed or rejected command is a dead letter on its sender too, until the recipient reports another end. */
static int merge_status(struct msgdb_conn *db, const struct msgdb_job *j, const struct msgdb_row *row,
	const struct message_id *id, struct command_status reported)
{
	const struct command_status s = command_merge(row->command, reported);
	const bool was_failure = row->state == MSGDB_DEAD && command_is_failure(row->command.state);
	struct msgdb_mark mark = {
		.id = *id, .is_out = true, .only_from = row->state, .state = MSGDB_DEAD, .now_ms = j->now_ms};
	int rc;

	if (s.state == COMMAND_REJECTED && j->mark.why)
		mark.why = j->mark.why;
	else if (s.state == COMMAND_REJECTED &&
		 row->state == MSGDB_DELIVERED) /* a late acknowledgement can revive it */
		mark.why = MESSAGE_REJECTED;
	else if (s.state == row->command.state && s.attempts == row->command.attempts)
		return SQLITE_OK;
	else if (s.state == COMMAND_REJECTED)
		mark.why = was_failure && row->command.state == s.state ? row->why : MESSAGE_REJECTED;
	else if (s.state == COMMAND_FAILED)
		mark.why = MESSAGE_HANDLER_FAILED;
	else if (s.state == COMMAND_WITHDRAWN)
		mark.why = MESSAGE_CANCELLED;
	else
		mark.state = MSGDB_DELIVERED;
	rc = write_status(db, row->number, s);
	return rc == SQLITE_OK && (mark.why || was_failure) ? write_mark(db, &mark) : rc;
}

int msgdb_store_reported(
	struct msgdb_conn *db, const struct msgdb_job *j, const struct message_id *id, struct command_status reported)
{
	struct msgdb_job one = {.bytes = BUF_INIT};
	struct message m = {0};
	int rc = load_by_id(db, &one, id, true, &m);

	if (rc == SQLITE_OK && !one.result.err && peer_id_eq(&m.to, &j->peer))
		rc = merge_status(db, j, &one.rows[0], id, reported);
	release_row(&one);
	return rc;
}

/* It has the columns of MSGDB_ROW, but reads only the index. */
int msgdb_find_open_commands(struct msgdb_conn *db, struct msgdb_job *j)
{
	static const char expired[] =
		"SELECT " MSGDB_ROW " FROM messages INDEXED BY messages_unread WHERE out=0 AND state=2 AND topic>'' "
		"AND " MSGDB_UNRESERVED " AND expires<=?1 AND coalesce(command,1)=1";
	static const char unfinished[] =
		"SELECT " MSGDB_ROW " FROM messages WHERE peer=?2 AND out=1 AND state=2 AND topic>'' "
		"AND " MSGDB_UNRESERVED " AND (command IN (1,2,3,4) OR (coalesce(command,0)=0 AND settled IS NULL))";
	static const char oldest[] =
		"SELECT min(number),0,2,0,0,0,topic,0,0,NULL,0,0,NULL FROM messages "
		"INDEXED BY messages_unread WHERE out=0 AND state=2 AND topic>'' AND " MSGDB_UNRESERVED
		" GROUP BY topic ORDER BY 1";
	const enum msgdb_query_kind what = j->query.what;
	const char *sql = what == MSGDB_FIND_EXPIRED ? expired : what == MSGDB_FIND_UNFINISHED ? unfinished : oldest;
	sqlite3_stmt *row;
	int rc = sqlite3_prepare_v2(db->handle, sql, -1, &row, NULL);

	if (rc != SQLITE_OK)
		return rc;
	if (what == MSGDB_FIND_EXPIRED)
		(void)sqlite3_bind_int64(row, 1, j->earliest_ms);
	if (what == MSGDB_FIND_UNFINISHED)
		msgdb_bind_bytes(row, 2, peer_id_bytes(&j->query.peer));
	rc = msgdb_collect_rows(j, row, j->query.limit);
	sqlite3_finalize(row);
	return rc;
}

int msgdb_count_failures(struct msgdb_conn *db, struct msgdb_job *j)
{
	sqlite3_stmt *st = msgdb_get_statement(db, MSGDB_SQL_COUNT_FAILURES);
	struct msgdb_failures *f = &j->result.failures;
	int rc;

	(void)sqlite3_bind_int(st, 1, MESSAGE_EXPIRED);
	(void)sqlite3_bind_int(st, 2, MESSAGE_REJECTED);
	(void)sqlite3_bind_int(st, 3, MESSAGE_CANCELLED);
	(void)sqlite3_bind_int(st, 4, MESSAGE_HANDLER_FAILED);
	rc = sqlite3_step(st);
	if (rc == SQLITE_ROW) {
		f->rejected = (size_t)sqlite3_column_int64(st, 1);
		f->other = (size_t)sqlite3_column_int64(st, 0) - f->rejected;
	}
	(void)sqlite3_reset(st);
	return rc == SQLITE_ROW ? SQLITE_OK : rc;
}
