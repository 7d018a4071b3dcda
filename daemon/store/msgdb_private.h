/* SPDX-License-Identifier: Apache-2.0 */
/* msgdb_private.h: the jobs, SQL statements and connection state that the msgdb*.c files share. */
#ifndef P2POS_STORE_MSGDB_PRIVATE_H
#define P2POS_STORE_MSGDB_PRIVATE_H

#include <limits.h>
#include <sqlite3.h>

#include "daemon/store/msgdb.h"
#include "proto/base/list.h"
#include "proto/base/mem.h"
#include "proto/messages/file.h"
#include "proto/messages/sealed_message.h"

#define uthash_malloc(size) xmalloc(size)
#include <uthash.h>

#define MSGDB_FILE_NAME "messages.db"
#define MSGDB_BUSY_MS   5000
/* Results of one command that are stored beyond the quota. Further ones are discarded. */
#define MSGDB_EXTRA_RESULTS_MAX 16
/* Unknown commands that one peer has stopped. Further requests fail until one of these tombstones expires. */
#define MSGDB_BARRED_MAX 1000
/* Read receipts are stored under this topic. They are queued like messages, but hidden from the history. */
#define MSGDB_RECEIPT_TOPIC "p2pos.read"

enum msgdb_job_kind {
	MSGDB_JOB_PUT,
	MSGDB_JOB_MARK,
	MSGDB_JOB_DELETE_DEAD,
	MSGDB_JOB_DELETE_CONVERSATION,
	MSGDB_JOB_FIND,
	MSGDB_JOB_BACKLOGS,
	MSGDB_JOB_RETENTION,
	MSGDB_JOB_PUT_RECORD,
	MSGDB_JOB_LIST_RECORDS,
	MSGDB_JOB_UNHOLD,
	MSGDB_JOB_UNSETTLED,
	MSGDB_JOB_STATES,
	MSGDB_JOB_APPLY_SUMMARY,
	MSGDB_JOB_EVENT,
	MSGDB_JOB_INTERRUPT,
	MSGDB_JOB_NOTE_COMMAND,
	MSGDB_JOB_USAGE /* not a request: it brings the changed backlogs to the event loop */
};

struct msgdb_job {
	struct list node;
	enum msgdb_job_kind kind;
	bool is_lazy; /* it may wait for MSGDB_LAZY_MS */
	msgdb_fn *fn; /* may be NULL */
	void *arg;
	int64_t now_ms;         /* dates the changes, and enforces the quotas */
	int64_t earliest_ms;    /* decides what has expired; earlier than `now_ms` while the clock may be wrong */
	struct msgdb_mark mark; /* for MSGDB_JOB_PUT, only its ID, direction and first state */
	struct peer_id peer;    /* the sender or recipient */
	char topic[MESSAGE_TOPIC_MAX + 1];
	char text[MSGDB_TEXT_MAX + 1];
	int64_t created_ms, expires_ms;
	const struct msgdb_limits *limits; /* for MSGDB_JOB_PUT and MSGDB_JOB_RETENTION */
	bool has_group, wants_receipt;
	struct message_id group;
	bool is_sent;                   /* of msgdb_put_sent() */
	struct msgdb_event command;     /* for MSGDB_JOB_EVENT */
	struct command_status reported; /* for MSGDB_JOB_NOTE_COMMAND */
	bool has_room;                  /* the result of msgdb_usage_reserve() */
	bool is_accepted;               /* the sender was told of success, so no limit applies any more */
	int blocked_by;                 /* the error of an accepted message that this one must not overtake, or 0 */
	size_t refused_bytes;           /* the size of a message of `peer` that exceeded a limit */
	bool has_dropped_dead;          /* for MSGDB_JOB_RETENTION */
	bool has_skipped_unread;        /* for MSGDB_JOB_PUT */
	bool has_measured;              /* the next field is set */
	int64_t history_bytes;          /* of all conversations */
	bool has_all_backlogs;          /* for MSGDB_JOB_USAGE: the database was opened again */
	bool is_result;                 /* of a handler, for the command `result_of` */
	bool is_last_result;            /* no further attempt is due */
	struct message_id result_of;
	bool has_previous;
	struct message_id previous; /* of msgdb_put_after() */
	struct summary *summary;    /* borrowed */
	enum msgdb_record_kind of;  /* of a record */
	uint8_t key[MSGDB_KEY_MAX];
	size_t key_len;
	struct msgdb_query query; /* its strings point into `topic` and `text` */
	int64_t *skip;            /* owned; `query.skip` points to it */
	struct buf bytes;         /* the message or record to store, or the bytes of the result's rows */
	struct msgdb_result result;
	struct msgdb_row *rows;         /* owned */
	struct msgdb_backlog *backlogs; /* owned */
};

struct msgdb_peer {
	struct msgdb_backlog t;
	/* An incoming message that did not fit. Later ones are refused as well, so that they do not overtake it. */
	struct message_id refused;
	int64_t refused_ms; /* 0: none */
	bool is_changed;    /* it is in the list msgdb_conn.changed */
	struct msgdb_peer *next_changed;
	UT_hash_handle hh;
};

/* A message of at least this size is stored in the table `bodies`. Its state changes several times, and each change
 * would otherwise rewrite the whole message. */
#define MSGDB_LARGE_BYTES 512
#define MSGDB_RAW                                                                                                      \
	"CASE length(raw) WHEN 0 THEN (SELECT b.raw FROM bodies b WHERE b.number=messages.number) ELSE raw END"
#define MSGDB_ROW                                                                                                      \
	"number,out,state,tries,why,changed," MSGDB_RAW ",delivered,read,command,attempts,sent,result"
#define MSGDB_ROW_COLUMNS    13
#define MSGDB_UNSETTLED_ROWS "out=1 AND (state=2 OR state=4) AND settled IS NULL"
#define MSGDB_UNRESERVED     "topic NOT GLOB 'p2pos.*'"
/* The messages that a conversation shows, and its key. */
#define MSGDB_IS_CHAT      "topic IN ('','" FILE_TOPIC "')"
#define MSGDB_CONVERSATION "coalesce(grp,peer)"
/* Our commands that may wait or run at the time ?4. One that has started can outlast its expiry. A finished one stays
 * for a minute, for the client that waits for it. */
#define MSGDB_OPEN_COMMANDS                                                                                            \
	"out=1 AND topic<>'' AND " MSGDB_UNRESERVED " AND (changed>?4-60000 OR (state=2 AND "                          \
	"(expires>?4 OR changed>=?2) AND (settled IS NULL OR coalesce(command,0) IN (1,2,3,4,9))))"
/* The finished messages among the ?3 transient ones after ?6 that last changed before ?1 (outgoing) or ?2. */
#define MSGDB_OLD_ROWS                                                                                                 \
	"number IN (SELECT number FROM (SELECT number,out,state,changed FROM transient CROSS JOIN messages "           \
	"USING(number) WHERE number>?6 "                                                                               \
	"AND NOT (out=1 AND state=4 AND changed>=?2) AND NOT (" MSGDB_OPEN_COMMANDS ") ORDER BY number LIMIT ?3) "     \
	"WHERE changed<CASE out WHEN 1 THEN ?1 ELSE ?2 END AND (state>2 OR (out=1 AND state=2)))"

#define MSGDB_PUT_ROWS    8 /* of one statement */
#define MSGDB_PUT_COLUMNS 13
#define MSGDB_PUT_INTO    "INTO messages(number,id,out,peer,state,at,expires,changed,topic,size,raw,grp,sent) VALUES"
#define MSGDB_PUT_ROW     "(?,?,?,?,?,?,?,?,?,?,?,?,?)"

#define MSGDB_STATEMENTS(X)                                                                                            \
	X(BEGIN, "BEGIN")                                                                                              \
	X(COMMIT, "COMMIT")                                                                                            \
	X(PUT, "INSERT " MSGDB_PUT_INTO MSGDB_PUT_ROW " ON CONFLICT(id,out) DO NOTHING")                               \
	/* OR FAIL needs no statement journal, because only whole transactions are rolled back. */                     \
	X(PUT_SEVERAL, "INSERT OR FAIL " MSGDB_PUT_INTO MSGDB_PUT_ROW "," MSGDB_PUT_ROW "," MSGDB_PUT_ROW              \
		       "," MSGDB_PUT_ROW "," MSGDB_PUT_ROW "," MSGDB_PUT_ROW "," MSGDB_PUT_ROW "," MSGDB_PUT_ROW)      \
	X(PUT_BODY, "INSERT INTO bodies(number,raw) VALUES(?1,?2)")                                                    \
	X(FIND, "SELECT " MSGDB_ROW ",peer,size,topic FROM messages WHERE id=?1 AND out=?2")                           \
	/* The time of delivery is in `changed` until the message moves on; only then is it copied. */                 \
	X(SET_STATE, "UPDATE OR FAIL messages SET state=?3,tries=?4,changed=?6,settled=NULL,"                          \
		     "why=iif(out=0 AND state=4 AND ?3=3,why,?5)," /* a dropped command keeps its reason */            \
		     "read=CASE WHEN ?7 THEN ?6 END,delivered=CASE WHEN ?3<2 THEN NULL ELSE coalesce(delivered,"       \
		     "CASE WHEN state=2 THEN changed WHEN ?3=3 THEN ?6 END) END WHERE number BETWEEN ?1 AND ?2")       \
	X(SET_COMMAND, "UPDATE messages SET command=?2,attempts=?3 WHERE number=?1")                                   \
	X(SET_RESULT, "UPDATE messages SET result=?4 WHERE id=?1 AND out=?2 AND peer=?3")                              \
	X(COUNT_RESULT, "UPDATE messages SET extra_results=coalesce(extra_results,0)+1 WHERE id=?1 AND out=1 "         \
			"AND peer=?2 AND coalesce(extra_results,0)<?3 AND " MSGDB_UNRESERVED)                          \
	X(INTERRUPT, "UPDATE messages INDEXED BY messages_unread SET command=3 "                                       \
	             "WHERE out=0 AND state=2 AND command=2")                                                          \
	X(COUNT_FAILURES, "SELECT count(*),sum((why=?1 OR why>=?2) AND topic NOT IN ('','" FILE_TOPIC "')) "            \
			  "FROM messages INDEXED BY messages_dead WHERE state=4 AND why<>?3 AND "                       \
			  "(" MSGDB_UNRESERVED " OR topic='" FILE_TOPIC "') AND (out=1 OR why<>?4 OR topic<>'shell')")  \
	X(DELETE_OLD_STAMPS, "DELETE FROM records WHERE kind=?1 AND CAST(value AS INTEGER)<?2")                        \
	X(MARK_SENT, "UPDATE messages SET sent=coalesce(sent,0)|?2 WHERE number=?1")                                   \
	X(UNHOLD, "UPDATE messages SET state=0 WHERE out=1 AND state=1 AND peer=?1")                                   \
	/* Of the dead messages, only those that expired or got no answer can have arrived. */                         \
	X(UNSETTLED, "SELECT number,id,topic,state=2 OR why IN (2,5) FROM messages INDEXED BY messages_unsettled "     \
		     "WHERE " MSGDB_UNSETTLED_ROWS " AND peer=?1 AND number>?2 ORDER BY number")                       \
	X(STATE, "SELECT number,state,read IS NOT NULL,at,expires,topic,settled,command,why FROM messages "            \
	         "WHERE id=?1 AND out=?2 AND peer=?3")                                                                 \
	X(SETTLE, "UPDATE messages SET settled=1 WHERE number=?1")                                                     \
	X(DELETE_COPIES, "DELETE FROM messages WHERE topic='" SEALED_TOPIC "' AND topic<>'' AND out=1 AND state>1")    \
	X(DELETE_DEAD, "DELETE FROM messages WHERE id=?1 AND out=1 AND state=4")                                       \
	X(WAITING, "SELECT " MSGDB_ROW " FROM messages WHERE out=1 AND state=0 AND peer=?1 "                           \
		   "AND expires>?2 ORDER BY number LIMIT ?3")                                                          \
	X(OWN, "SELECT " MSGDB_ROW " FROM messages WHERE out=1 AND state=0 AND peer=?1 "                               \
	       "AND expires>?2 AND topic<>'" SEALED_TOPIC "' ORDER BY number LIMIT ?3")                                \
	X(HELD, "SELECT " MSGDB_ROW " FROM messages WHERE out=1 AND state=1 AND peer=?1 "                              \
		"AND expires>?2 ORDER BY number LIMIT ?3")                                                             \
	X(QUEUED, "SELECT " MSGDB_ROW " FROM messages WHERE out=1 AND state=1 AND peer=?1 UNION ALL "                  \
		  "SELECT " MSGDB_ROW " FROM messages WHERE out=1 AND state=0 AND peer=?1")                            \
	/* Only the numbers, so that the bodies of skipped messages are not read. */                                   \
	X(UNREAD, "SELECT number,peer FROM messages WHERE out=0 AND state=2 AND topic=?1 AND number>?2 "                \
		  "ORDER BY number")                                                                                   \
	X(ROW_BY_ID, "SELECT " MSGDB_ROW " FROM messages WHERE id=?1 ORDER BY out DESC")                               \
	X(ROW, "SELECT " MSGDB_ROW " FROM messages WHERE number=?1")                                                   \
	X(SAME_TIME, "SELECT " MSGDB_ROW " FROM messages WHERE number BETWEEN ?1 AND ?2 AND out=1 AND at=?3")          \
	X(OVERDUE, "SELECT " MSGDB_ROW " FROM messages WHERE out=1 AND state=0 "                                       \
		   "AND expires<=?1 UNION ALL SELECT " MSGDB_ROW " FROM messages WHERE out=1 "                         \
		   "AND state=1 AND expires<=?1 LIMIT ?2")                                                             \
	X(PUT_RECORD,                                                                                                  \
		"INSERT INTO records(kind,key,value) VALUES(?1,?2,?3) ON CONFLICT(kind,key) DO UPDATE SET value=?3")   \
	X(GET_RECORD, "SELECT value FROM records WHERE kind=?1 AND key=?2")                                            \
	X(DELETE_RECORD, "DELETE FROM records WHERE kind=?1 AND key=?2")                                               \
	X(LIST_RECORDS, "SELECT 0,0,0,0,0,0,value,0,0,0,0,0,0 FROM records WHERE kind=?1 ORDER BY key")                \
	X(END_OF_OLD, "SELECT coalesce(max(number),0) FROM messages WHERE iif(out,at,coalesce(delivered,changed))<?2 " \
		      "AND number=(SELECT number FROM transient WHERE number>?6 ORDER BY number LIMIT 1 OFFSET ?3-1)") \
	X(DELETE_OLD, "DELETE FROM messages WHERE " MSGDB_OLD_ROWS)                                                    \
	/* Until an incoming message expires, only its row or its tombstone prevents a replay. */                      \
	X(ADD_TOMBSTONES, "INSERT OR REPLACE INTO tombstones(id,expires) SELECT id,min(expires,?5) FROM messages "     \
			  "WHERE " MSGDB_OLD_ROWS " AND out=0 AND expires>?4")                                         \
	X(ADD_TOMBSTONE, "INSERT OR REPLACE INTO tombstones(id,expires) SELECT id,min(expires,?3) FROM messages "      \
			 "WHERE number=?1 AND out=0 AND expires>?2")                                                   \
	/* msg.start looks no further back. */                                                                         \
	X(OLDER_FILE, "SELECT 1 FROM (SELECT number,out,changed,raw FROM messages WHERE topic='" FILE_TOPIC "' AND "   \
		      "topic<>'' AND number<?1 ORDER BY number DESC LIMIT 10000) messages "                            \
		      "WHERE out=0 AND changed>=?2 AND instr(" MSGDB_RAW ",?3)")                                       \
	X(DELETE_ROW, "DELETE FROM messages WHERE number=?1")                                                          \
	X(ADD_TRANSIENT, "INSERT OR IGNORE INTO transient VALUES(?1)")                                                 \
	X(HISTORY, "SELECT bytes FROM history")                                                                        \
	X(GROW_HISTORY, "UPDATE history SET classified=?1,bytes=bytes+?2")                                             \
	/* This key includes the sender, so that no peer can bar the message of another. */                            \
	X(BAR, "INSERT OR REPLACE INTO tombstones(id,expires) SELECT hex(?2)||hex(?1),?3 WHERE ?4>(SELECT count(*) "   \
	       "FROM tombstones WHERE id BETWEEN hex(?2) AND hex(?2)||'G' AND id<>hex(?2)||hex(?1))")                  \
	X(FIND_TOMBSTONE, "SELECT 1 FROM tombstones WHERE id=?1 UNION ALL "                                            \
			  "SELECT 1 FROM tombstones WHERE id=hex(?2)||hex(?1)")                                        \
	X(ANY_TOMBSTONE, "SELECT 1 FROM tombstones LIMIT 1")                                                           \
	X(DELETE_TOMBSTONES,                                                                                           \
		"DELETE FROM tombstones WHERE id IN (SELECT id FROM tombstones WHERE expires<=?1 LIMIT ?2)")           \
	X(DELETE_OLD_DEAD, "DELETE FROM messages WHERE number IN (SELECT number FROM messages WHERE state=4 "          \
			   "AND (out=1 OR expires<=?2) ORDER BY number DESC LIMIT 500 OFFSET ?1)")

enum msgdb_statement {
#define X(id, sql) MSGDB_SQL_##id,
	MSGDB_STATEMENTS(X)
#undef X
		MSGDB_STATEMENT_COUNT
};

/* A range of consecutive rows that all get the same state. */
struct msgdb_pending_update {
	int64_t first, last; /* 0: none */
	struct msgdb_mark as;
};

/* Only the database thread uses this. */
struct msgdb_conn {
	bool has_reply_function; /* see msgdb_search.c */
	sqlite3 *handle; /* NULL: not open */
	sqlite3_stmt *statements[MSGDB_STATEMENT_COUNT];
	bool is_synced; /* the next commit waits for the disk */
	struct msgdb_peer *peers;
	struct msgdb_peer *changed;                /* the backlogs that the event loop does not have yet */
	bool has_reported_usage;                   /* since the database was opened */
	int64_t bytes;                             /* of all undelivered and unread messages */
	struct msgdb_job *inserts[MSGDB_PUT_ROWS]; /* buffered until msgdb_flush_rows() */
	size_t insert_count;
	struct msgdb_pending_update update; /* likewise */
	struct msgdb_cached_row *row_cache; /* owned; recently inserted rows */
	bool has_tombstones;                /* if not, incoming messages need no lookup in that table */
	bool has_spent_copies;              /* a mailbox copy was delivered or given up, and is not deleted yet */
	bool has_deleted_secret;            /* since the last erasure */
	bool must_erase;                    /* deleted copies or secrets may remain in the files */
	mono_t erased_at;
	int64_t last_number; /* the highest that any message has had */
	int64_t history_bytes; /* as last measured */
	int64_t trimmed_to; /* the number after which msgdb_trim_history() continues */
	int64_t swept_to;   /* likewise, for the transient rows */
};

/* Runs `jobs` (struct msgdb_job) in one transaction and fills in their results. Returns 0, or the error with which
 * all of them have failed. */
int msgdb_run_jobs(struct msgdb_conn *db, const char *path, struct list *jobs);
/* These build a result from MSGDB_ROW columns. msgdb_finish_rows() sets the `raw` pointers after the last row is
 * added. */
struct bytes msgdb_read_raw(sqlite3_stmt *row);
void msgdb_add_row(struct msgdb_job *j, sqlite3_stmt *row);
void msgdb_finish_rows(struct msgdb_job *j);
/* Adds rows until `limit` or the size limit of a result is reached. */
int msgdb_collect_rows(struct msgdb_job *j, sqlite3_stmt *row, size_t limit);
struct peer_id msgdb_read_peer(sqlite3_stmt *row, int i);
void msgdb_bind_bytes(sqlite3_stmt *st, int i, struct bytes b);
/* Returns a prepared statement that has been reset. */
sqlite3_stmt *msgdb_get_statement(struct msgdb_conn *db, enum msgdb_statement id);
/* Runs a query and reports whether it has a row. */
int msgdb_has_row(sqlite3_stmt *st, bool *ret);
/* Runs a query that has one row, and gets its first column. */
int msgdb_read_integer(struct msgdb_conn *db, const char *query, int64_t *ret);
/* Runs a statement that has no rows. */
int msgdb_execute(sqlite3_stmt *st);

/* Returns the backlog of a peer. The pointer is valid until the connection is closed. */
struct msgdb_backlog *msgdb_get_backlog(struct msgdb_conn *db, const struct peer_id *peer);
/* Adds (`sign` 1) or subtracts (-1) one message in `state`. `is_for_others` is true for a mailbox copy. */
void msgdb_update_backlog(struct msgdb_conn *db, struct msgdb_backlog *t, bool is_out, bool is_for_others, int state,
	int64_t size, int sign);

/* msgdb_rows.c. Inserts and updates are buffered. Call msgdb_flush_rows() before any other read or write. */
void msgdb_describe_put(
	struct msgdb_job *j, bool is_out, const struct message *m, int64_t now_ms, const struct msgdb_limits *limits);
int msgdb_put_row(struct msgdb_conn *db, struct msgdb_job *j);
int msgdb_mark_row(struct msgdb_conn *db, struct msgdb_job *j);
int msgdb_flush_rows(struct msgdb_conn *db);
/* Discards the message `id` from the peer of `j`, if it ever arrives. Beyond MSGDB_BARRED_MAX, `j` fails. */
int msgdb_bar_message(struct msgdb_conn *db, struct msgdb_job *j, const struct message_id *id);
/* Reports whether the incoming message `id` was stored, and deleted before its expiry. */
int msgdb_was_deleted(struct msgdb_conn *db, const struct message_id *id, bool *ret);
/* Frees the cache. It must be called whenever rows are deleted or changed by other statements. */
void msgdb_clear_row_cache(struct msgdb_conn *db);

/* msgdb_quota.c. The first three run on the database thread. */
/* Returns true if the message of `j` fits beside the backlog `t` of its peer, and `total_bytes` of all peers. */
bool msgdb_has_room(const struct msgdb_backlog *t, size_t total_bytes, const struct msgdb_job *j);
bool msgdb_fits_history(int64_t history_bytes, const struct msgdb_job *j);
void msgdb_note_changed(struct msgdb_conn *db, struct msgdb_backlog *t);
/* Returns a new MSGDB_JOB_USAGE for the transaction that has ended with `err`, or NULL if nothing has changed. */
struct msgdb_job *msgdb_report_usage(struct msgdb_conn *db, int err);

struct msgdb_usage *msgdb_usage_new(const struct msgdb_limits *limits, bool is_empty);
void msgdb_usage_free(struct msgdb_usage *u);
/* Counts a MSGDB_JOB_PUT until it completes. Returns true if it is outgoing and certainly fits. */
bool msgdb_usage_reserve(struct msgdb_usage *u, const struct msgdb_job *j);
void msgdb_usage_on_completed(struct msgdb_usage *u, const struct msgdb_job *j);
size_t msgdb_usage_list_full(const struct msgdb_usage *u, struct msgdb_full_quota *ret, size_t max);
unsigned msgdb_usage_get_history_warning(const struct msgdb_usage *u);
bool msgdb_is_history_large(const struct msgdb_limits *limits, int64_t bytes);

/* msgdb_order.c */
/* Sets `is_late` and `is_late_by_name` of the rows in the result of `j`, which have one topic. */
int msgdb_check_order(struct msgdb_conn *db, struct msgdb_job *j);
/* Records that the command `m` in `row` has started, unless it is late. */
int msgdb_record_start(struct msgdb_conn *db, const struct msgdb_row *row, const struct message *m, int64_t cluster_ms);
/* Call it after the mark `j`. If that has revived a superseded command, the command is no longer late. */
int msgdb_record_retry(struct msgdb_conn *db, const struct msgdb_job *j);

/* msgdb_commands.c */
enum command_state msgdb_read_command_state(sqlite3_stmt *st, int column);
/* Returns the status of `row`, whose columns `command` and `attempts` start at `column` of `st`. */
struct command_status msgdb_read_command(const struct msgdb_row *row, sqlite3_stmt *st, int column);
int msgdb_change_command(struct msgdb_conn *db, struct msgdb_job *j);
/* Replaces the one row in the result of `j` with the result of MSGDB_FIND_COPIES. */
int msgdb_find_copies(struct msgdb_conn *db, struct msgdb_job *j);
int msgdb_count_failures(struct msgdb_conn *db, struct msgdb_job *j);
int msgdb_find_open_commands(struct msgdb_conn *db, struct msgdb_job *j);
/* These two change the rows in the result of `j`. */
int msgdb_take_commands(struct msgdb_conn *db, struct msgdb_job *j);
int msgdb_mark_sent(struct msgdb_conn *db, struct msgdb_job *j, enum msgdb_route route);
/* Fills in the status of a command from the peer of `j`, after withdrawing it if the summary says so. */
int msgdb_fill_command(struct msgdb_conn *db, const struct msgdb_job *j, struct summary_entry *e);
/* Stores the status of a command to the peer of `j`. A withdrawn command becomes a cancelled message. */
int msgdb_store_reported(
	struct msgdb_conn *db, const struct msgdb_job *j, const struct message_id *id, struct command_status reported);

/* msgdb_retention.c */
int msgdb_apply_retention(struct msgdb_conn *db, struct msgdb_job *j);

/* msgdb_history.c. Each call handles one batch. Trimming requires that all rows are classified. */
extern const char msgdb_history_schema[];
int msgdb_classify_rows(struct msgdb_conn *db, bool *ret_is_complete);
int msgdb_trim_history(struct msgdb_conn *db, struct msgdb_job *j);
int msgdb_skip_unread(struct msgdb_conn *db, const struct msgdb_backlog *t, struct msgdb_job *j);
int msgdb_delete_conversation_rows(struct msgdb_conn *db, struct msgdb_job *j);

/* msgdb_summary.c */
int msgdb_find_unsettled(struct msgdb_conn *db, struct msgdb_job *j);
int msgdb_fill_states(struct msgdb_conn *db, struct msgdb_job *j);
int msgdb_apply_states(struct msgdb_conn *db, struct msgdb_job *j);

/* msgdb_erase.c. The first runs inside a transaction, and the second between transactions. */
int msgdb_delete_spent_copies(struct msgdb_conn *db);
void msgdb_erase(struct msgdb_conn *db, bool is_idle);

/* msgdb_search.c */
int msgdb_index_conversations(struct msgdb_conn *db);
int msgdb_search(struct msgdb_conn *db, struct msgdb_job *j);
int msgdb_list_conversations(struct msgdb_conn *db, struct msgdb_job *j);

/* Frees cached memory and completes a pending erasure, when the thread is idle. */
void msgdb_release_caches(struct msgdb_conn *db);
void msgdb_close_conn(struct msgdb_conn *db);

/* Creates the message database `to` with only the contacts and groups of `from`, which need not exist. Messages and
 * one-time keys must not outlive their deletion in a backup. Any thread may call it. Returns an SQLite code. */
int msgdb_copy_contacts(const char *from, const char *to);

#endif
