/* SPDX-License-Identifier: Apache-2.0 */
/* letters_parts.h: what letters.c (the queue and its thread) and letters_db.c (the tables) share. */
#ifndef P2POS_STORE_LETTERS_PARTS_H
#define P2POS_STORE_LETTERS_PARTS_H

#include <limits.h>
#include <sqlite3.h>

#include "daemon/store/letters.h"
#include "proto/base/list.h"
#include "proto/base/mem.h"
#include "proto/messages/sealed_message.h"

#define uthash_malloc(size) xmalloc(size)
#include <uthash.h>

#define LETTERS_DB_NAME "messages.db"
#define LETTERS_BUSY_MS 5000
#define LETTERS_RECEIPT "p2pos.read" /* the topic under which receipts are kept: they wait as messages do, and are no history */

enum letters_job_kind { LETTERS_PUT, LETTERS_MARK, LETTERS_DROP, LETTERS_ASK, LETTERS_COUNT, LETTERS_AGE, LETTERS_KEEP, LETTERS_KEPT,
	LETTERS_UNHOLD, LETTERS_UNSETTLED, LETTERS_STATES, LETTERS_APPLY };

struct letters_job {
	struct list node;
	enum letters_job_kind kind;
	bool is_lazy; /* it may wait for LETTERS_LAZY_MS */
	letters_fn *fn; /* may be NULL */
	void *arg;
	int64_t now_ms;
	struct letters_mark mark; /* of a new one, too: its id and direction */
	struct peer_id peer;      /* of a new one: the other side */
	char topic[MESSAGE_TOPIC_MAX + 1];
	char text[LETTERS_TEXT_MAX + 1];
	int64_t created_ms, expires_ms;
	const struct letters_limits *limits; /* of a new one */
	bool has_group, wants_receipt;
	struct message_id group;
	bool has_previous;
	struct message_id previous; /* of letters_put_after() */
	struct summary *summary;    /* borrowed */
	enum letters_kind of;     /* of a record */
	uint8_t key[LETTERS_KEY_MAX];
	size_t key_len;
	struct letters_query query; /* its texts lie in `topic` and `text` */
	int64_t *skip;              /* owned: the query's */
	struct buf bytes; /* the message; of an answer those of its rows */
	struct letters_answer answer;
	struct letter_row *rows;       /* owned */
	struct letters_tally *tallies; /* owned */
};

struct letters_tallied {
	struct letters_tally t;
	/* An incoming message that did not fit. Later ones are refused as well, so that they do not overtake it. */
	struct message_id refused;
	int64_t refused_ms; /* 0: none */
	UT_hash_handle hh;
};

/* A message of this size lies in a table of its own: what becomes of it changes several times, and each time a row is written
 * again with all that lies beside it. */
#define LETTERS_APART_BYTES 512
#define LETTERS_RAW "CASE length(raw) WHEN 0 THEN (SELECT b.raw FROM bodies b WHERE b.number=messages.number) ELSE raw END"
#define LETTERS_ROW "number,out,state,tries,why,changed," LETTERS_RAW ",delivered,read"
#define LETTERS_ROW_COLUMNS 9
#define LETTERS_UNSETTLED_ROWS "out=1 AND (state=2 OR state=4) AND settled IS NULL"
/* The finished messages among the ?3 oldest that last changed before ?1 (outgoing) or ?2 (incoming). */
#define LETTERS_OLD_ROWS                                                                                               \
	"number IN (SELECT number FROM (SELECT number,out,state,changed FROM messages ORDER BY number LIMIT ?3) "      \
	"WHERE changed<CASE out WHEN 1 THEN ?1 ELSE ?2 END AND (state>2 OR (out=1 AND state=2)))"

#define LETTERS_PUT_ROWS    8 /* of one statement */
#define LETTERS_PUT_COLUMNS 11
#define LETTERS_PUT_INTO    "INTO messages(id,out,peer,state,at,expires,changed,topic,size,raw,grp) VALUES"
#define LETTERS_PUT_ROW	    "(?,?,?,?,?,?,?,?,?,?,?)"

#define LETTERS_STATEMENTS(X)                                                                                          \
	X(BEGIN, "BEGIN")                                                                                              \
	X(COMMIT, "COMMIT")                                                                                            \
	X(PUT, "INSERT " LETTERS_PUT_INTO LETTERS_PUT_ROW " ON CONFLICT(id,out) DO NOTHING")                                     \
	/* Of what fails nothing is taken back but the whole transaction: so there is no journal for the statement. */ \
	X(PUT_SEVERAL, "INSERT OR FAIL " LETTERS_PUT_INTO LETTERS_PUT_ROW "," LETTERS_PUT_ROW "," LETTERS_PUT_ROW "," LETTERS_PUT_ROW "," LETTERS_PUT_ROW \
		       "," LETTERS_PUT_ROW "," LETTERS_PUT_ROW "," LETTERS_PUT_ROW)                                    \
	X(PUT_APART, "INSERT INTO bodies(number,raw) VALUES(?1,?2)")                                                   \
	X(FIND, "SELECT " LETTERS_ROW ",peer,size,topic FROM messages WHERE id=?1 AND out=?2")                         \
	/* The time of delivery is in `changed` until the message moves on; only then is it copied. */                 \
	X(MOVE, "UPDATE OR FAIL messages SET state=?3,tries=?4,why=?5,changed=?6,settled=NULL,"                        \
		"read=CASE WHEN ?7 THEN ?6 END,delivered=CASE WHEN ?3<2 THEN NULL ELSE coalesce(delivered,"            \
		"CASE WHEN state=2 THEN changed WHEN ?3=3 THEN ?6 END) END WHERE number BETWEEN ?1 AND ?2")            \
	X(UNHOLD, "UPDATE messages SET state=0 WHERE out=1 AND state=1 AND peer=?1")                                   \
	/* Of the dead messages, only those that expired or got no answer can have arrived. */                         \
	X(UNSETTLED, "SELECT number,id,topic,state=2 OR why IN (2,5) FROM messages INDEXED BY messages_unsettled "     \
		     "WHERE " LETTERS_UNSETTLED_ROWS " AND peer=?1 AND number>?2 ORDER BY number")                     \
	X(STATE, "SELECT number,state,read IS NOT NULL,at,expires FROM messages WHERE id=?1 AND out=?2 AND peer=?3")   \
	X(SETTLE, "UPDATE messages SET settled=1 WHERE number=?1")                                                     \
	X(DELETE_COPIES, "DELETE FROM messages WHERE topic='" SEALED_TOPIC "' AND topic<>'' AND out=1 AND state>1")    \
	X(DROP, "DELETE FROM messages WHERE id=?1 AND out=1 AND state=4")                                              \
	X(WAITING, "SELECT " LETTERS_ROW " FROM messages WHERE out=1 AND state=0 AND peer=?1 "                         \
		   "AND expires>?2 ORDER BY number LIMIT ?3")                                                          \
	X(OWN, "SELECT " LETTERS_ROW " FROM messages WHERE out=1 AND state=0 AND peer=?1 "                             \
	       "AND expires>?2 AND topic<>'" SEALED_TOPIC "' ORDER BY number LIMIT ?3")                                \
	X(HELD, "SELECT " LETTERS_ROW " FROM messages WHERE out=1 AND state=1 AND peer=?1 "                            \
		"AND expires>?2 ORDER BY number LIMIT ?3")                                                             \
	/* Without the messages themselves: those that somebody has in hand need not be read. */                       \
	X(UNREAD, "SELECT number FROM messages WHERE out=0 AND state=2 AND topic=?1 ORDER BY number LIMIT ?2")         \
	X(ROW, "SELECT " LETTERS_ROW " FROM messages WHERE number=?1")                                                 \
	X(OVERDUE, "SELECT " LETTERS_ROW " FROM messages WHERE out=1 AND state=0 "                                     \
		   "AND expires<=?1 UNION ALL SELECT " LETTERS_ROW " FROM messages WHERE out=1 "                       \
		   "AND state=1 AND expires<=?1 LIMIT ?2")                                                             \
	X(KEEP, "INSERT INTO records(kind,key,value) VALUES(?1,?2,?3) ON CONFLICT(kind,key) DO UPDATE SET value=?3")  \
	X(UNKEEP, "DELETE FROM records WHERE kind=?1 AND key=?2")                                                     \
	X(KEPT, "SELECT 0,0,0,0,0,0,value,0,0 FROM records WHERE kind=?1 ORDER BY key")                               \
	X(FORGET, "DELETE FROM messages WHERE " LETTERS_OLD_ROWS)                                                      \
	/* Until an incoming message expires, only its row or its tombstone prevents a replay. */                      \
	X(ADD_TOMBSTONES, "INSERT OR REPLACE INTO tombstones(id,expires) SELECT id,min(expires,?5) FROM messages "     \
			  "WHERE " LETTERS_OLD_ROWS " AND out=0 AND expires>?4")                                       \
	X(FIND_TOMBSTONE, "SELECT 1 FROM tombstones WHERE id=?1")                                                      \
	X(ANY_TOMBSTONE, "SELECT 1 FROM tombstones LIMIT 1")                                                           \
	X(DELETE_TOMBSTONES, "DELETE FROM tombstones WHERE id IN (SELECT id FROM tombstones WHERE expires<=?1 LIMIT ?2)") \
	X(FORGET_DEAD, "DELETE FROM messages WHERE number IN (SELECT number FROM messages WHERE state=4 "              \
		       "AND (out=1 OR expires<=?2) ORDER BY number DESC LIMIT 500 OFFSET ?1)")

enum letters_statement {
#define X(id, sql) LETTERS_SQL_##id,
	LETTERS_STATEMENTS(X)
#undef X
	LETTERS_STATEMENT_COUNT
};

/* Neighbours that all get the same state. */
struct letters_moving {
	int64_t first, last; /* 0: none */
	struct letters_mark as;
};

/* The thread's alone. */
struct letters_db {
	sqlite3 *handle; /* NULL: not open */
	sqlite3_stmt *statements[LETTERS_STATEMENT_COUNT];
	bool is_synced;  /* as the next commit will be */
	struct letters_tallied *tallied;
	int64_t bytes;   /* of all that is not done with */
	struct letters_job *fresh[LETTERS_PUT_ROWS]; /* not written yet … */
	size_t fresh_count;
	struct letters_moving moving;                /* … nor these */
	struct letters_known *known; /* owned: what was written lately */
	bool has_tombstones;         /* if not, incoming messages need no lookup in that table */
	bool has_spent_copies;       /* a mailbox copy was delivered or given up, and is not deleted yet */
	bool has_deleted_secret;     /* since the last erasure */
	bool must_erase;             /* deleted copies or secrets may remain in the files */
	mono_t erased_at;
};

/* Carries out `jobs` (struct letters_job) in one transaction and writes their answers. */
void letters_db_run(struct letters_db *db, const char *path, struct list *jobs);
/* Its rows on their way into an answer: the bytes of one; it is added; all of them are placed when there are no more. */
struct bytes letters_raw(sqlite3_stmt *row);
void letters_add_row(struct letters_job *j, sqlite3_stmt *row);
void letters_place_rows(struct letters_job *j);
/* As many as are wanted and one answer may carry. */
int letters_collect(struct letters_job *j, sqlite3_stmt *row, size_t limit);
struct peer_id letters_peer(sqlite3_stmt *row, int i);
void letters_bind(sqlite3_stmt *st, int i, struct bytes b);
/* Runs a query and reports whether it has a row. */
int letters_has_row(sqlite3_stmt *st, bool *ret);
/* Runs a statement that has no rows. */
int letters_done(sqlite3_stmt *st);

/* What is known of a peer; stays where it is until the database is closed. */
struct letters_tally *letters_tally_of(struct letters_db *db, const struct peer_id *peer);
/* One message more or less in that state. `is_kept`: another member's, that this node keeps for its receiver. */
void letters_tally(struct letters_db *db, struct letters_tally *t, bool is_out, bool is_kept, int state, int64_t size, int sign);

/* letters_rows.c: these may wait for others of their kind: letters_settle_rows() writes what waits, before anything else is
 * read or written. */
int letters_put_row(struct letters_db *db, struct letters_job *j);
int letters_mark_row(struct letters_db *db, struct letters_job *j);
int letters_settle_rows(struct letters_db *db);
/* Rows went, or are let go of. */
void letters_forget_known(struct letters_db *db);

/* letters_summary.c */
int letters_find_unsettled(struct letters_db *db, struct letters_job *j);
int letters_fill_states(struct letters_db *db, struct letters_job *j);
int letters_apply_states(struct letters_db *db, struct letters_job *j);

/* letters_erase.c. The first runs inside a transaction, and the second between transactions. */
int letters_delete_spent_copies(struct letters_db *db);
void letters_erase(struct letters_db *db, bool is_idle);

/* letters_search.c */
int letters_search(struct letters_db *db, struct letters_job *j);
int letters_talks(struct letters_db *db, struct letters_job *j);

/* What is cached goes back. */
void letters_db_rest(struct letters_db *db);
void letters_db_close(struct letters_db *db);

#endif
