/* SPDX-License-Identifier: Apache-2.0 */
/* msgdb_search.c: searches the history and lists conversations, on the database thread. */
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "daemon/store/msgdb_private.h"
#include "proto/base/text.h"
#include "proto/base/unicode.h"
#include "proto/messages/file.h"
#include "proto/messages/group.h"

/* Control messages between daemons are listed only if the query names their topic. */
#define NOT_CONTROL                                                                                                    \
	"topic NOT IN ('" MSGDB_RECEIPT_TOPIC "','" GROUP_TOPIC "','" SEALED_TOPIC "','" SEALED_HOLD_TOPIC             \
	"','" SEALED_KEYS_TOPIC "','" FILE_STORED_TOPIC "')"

/* The reply that ends an offer belongs to that offer, and is no line of a conversation. */
#define IS_LINE MSGDB_IS_CHAT " AND (topic='' OR in_reply_to(raw) IS NULL)"

#define REFUSAL_BYTES_MAX 500 /* the text of a peer is cut beyond this */
#define RAW_COLUMN        6   /* in MSGDB_ROW */

/* Case folding is slow, so a query ends after this many bytes, as it does after MSGDB_SCAN_MAX rows. */
#define FOLDED_BYTES_MAX ((size_t)512 * 1024)

typedef uint8_t block_t __attribute__((vector_size(16)));
#define STRIDE (2 * sizeof(block_t))

/* Setting this bit maps both cases of an ASCII letter to one value. It also conflates some other bytes, so a
 * candidate must still be compared exactly. */
#define CASE_BIT 0x20

static inline block_t load_folded(const uint8_t *at)
{
	block_t block;

	memcpy(&block, at, sizeof(block));
	return block | CASE_BIT;
}

static bool matches_at_any(const uint8_t *at, size_t positions, const char *text, size_t len)
{
	for (size_t i = 0; i < positions; i++)
		if ((at[i] | CASE_BIT) == ((uint8_t)text[0] | CASE_BIT) &&
			strncasecmp((const char *)at + i, text, len) == 0)
			return true;
	return false;
}

/* The first, middle and last byte of a search text, each repeated in all lanes. */
struct filter {
	block_t firsts, middles, lasts;
	size_t middle, last;
};

static inline block_t find_candidates(const struct filter *f, const uint8_t *at)
{
	return (block_t)((load_folded(at) == f->firsts) & (load_folded(at + f->middle) == f->middles) &
			 (load_folded(at + f->last) == f->lasts));
}

/* Tests the STRIDE positions from `at` on. */
static inline bool has_candidate(const struct filter *f, const uint8_t *at)
{
	const block_t hits = find_candidates(f, at) | find_candidates(f, at + sizeof(block_t));
	uint64_t halves[2];

	memcpy(halves, &hits, sizeof(halves));
	return (halves[0] | halves[1]) != 0;
}

/* Like memmem(), but ignores the case of ASCII letters. It compares exactly only where the filter finds a candidate. */
static bool contains_text(struct bytes in, const char *text, size_t len)
{
	const size_t positions = in.len >= len ? in.len - len + 1 : 0;
	const block_t folded = (block_t){0} | CASE_BIT;
	const struct filter f = {folded | (uint8_t)text[0], folded | (uint8_t)text[len / 2],
		folded | (uint8_t)text[len - 1], len / 2, len - 1};
	const uint8_t *tail;

	if (positions < STRIDE)
		return matches_at_any(in.at, positions, text, len);
	tail = in.at + positions - STRIDE; /* it may overlap the stride before it */
	for (const uint8_t *at = in.at; at < tail; at += STRIDE)
		if (has_candidate(&f, at) && matches_at_any(at, STRIDE, text, len))
			return true;
	return has_candidate(&f, tail) && matches_at_any(tail, STRIDE, text, len);
}

/* The German "ß" folds to "ss". It is the only letter in common use that is not ASCII and matches an ASCII text. */
#define SHARP_S "\xc3\x9f"

/* The state of a search for a text that is not ASCII, or that contains "ss". */
struct folding {
	struct buf text, body; /* folded; `text` is empty in any other search */
	size_t bytes;          /* of the bodies that were folded */
	bool is_ascii;         /* the text is, so only a body with SHARP_S needs folding */
};

static bool folded_body_contains(struct folding *f, struct bytes raw, const char *text)
{
	struct message m;

	if (message_parse(raw, &m))
		return false;
	if (contains_text(m.body, text, strlen(text))) /* this also works in a binary body */
		return true;
	if (!text_is_ascii(m.body)) {
		f->bytes += m.body.len;
		m.body = unicode_fold(&f->body, m.body);
	}
	return contains_text(m.body, buf_cstr(&f->text), f->text.len);
}

/* Most messages do not match an ASCII text, and those are not parsed. */
static bool body_contains(struct folding *f, struct bytes raw, const char *text)
{
	size_t len = strlen(text);
	struct message m;

	if (f->text.len && (!f->is_ascii || contains_text(raw, SHARP_S, strlen(SHARP_S))))
		return folded_body_contains(f, raw, text);
	return len == 0 ||
	       (contains_text(raw, text, len) && message_parse(raw, &m) == 0 && contains_text(m.body, text, len));
}

/* Applies the conditions that SQL cannot check. */
static bool matches_query(const struct msgdb_query *q, struct folding *f, struct bytes raw)
{
	struct message m;

	if (q->text && !body_contains(f, raw, q->text))
		return false;
	return !q->in_group || (message_parse(raw, &m) == 0 && m.has_group && message_id_eq(&m.group, &q->id));
}

/* Adds the row with the number `result.last`, unless its topic is excluded. The scan reads only three columns. */
static int add_match(struct msgdb_job *j, sqlite3_stmt *row)
{
	int rc;

	(void)sqlite3_bind_int64(row, 1, j->result.last);
	rc = sqlite3_step(row);
	if (rc == SQLITE_ROW)
		msgdb_add_row(j, row);
	(void)sqlite3_reset(row);
	return rc == SQLITE_ROW || rc == SQLITE_DONE ? SQLITE_OK : rc;
}

static struct bytes read_blob(sqlite3_stmt *row, int column)
{
	const void *at = sqlite3_column_blob(row, column);

	return bytes_of(at, (size_t)sqlite3_column_bytes(row, column));
}

/* The SQL function in_reply_to(raw). */
static void get_in_reply_to(sqlite3_context *call, int count, sqlite3_value **args)
{
	const void *raw = sqlite3_value_blob(args[0]);
	struct message m;

	(void)count;
	if (message_parse(bytes_of(raw, (size_t)sqlite3_value_bytes(args[0])), &m) == 0 && m.is_reply)
		sqlite3_result_blob(call, m.in_reply_to.at, sizeof(m.in_reply_to.at), SQLITE_TRANSIENT);
}

static int prepare_listing(struct msgdb_conn *db, const char *sql, sqlite3_stmt **ret)
{
	if (!db->has_reply_function)
		db->has_reply_function = sqlite3_create_function(db->handle, "in_reply_to", 1, SQLITE_UTF8, NULL,
						 get_in_reply_to, NULL, NULL) == SQLITE_OK;
	return sqlite3_prepare_v2(db->handle, sql, -1, ret, NULL);
}

/* Appends `text` to `texts`, and sets its length in `row`. */
static void add_refusal(struct msgdb_row *row, struct bytes text, struct buf *texts)
{
	row->refusal.len = text.len < REFUSAL_BYTES_MAX ? text.len : REFUSAL_BYTES_MAX;
	(void)buf_put(texts, bytes_head(text, row->refusal.len)); /* no maximum */
}

/* The report of a failed download is linked to its offer like the result of a command. */
static int find_obstacle(struct msgdb_conn *db, struct msgdb_row *row, struct buf *texts)
{
	sqlite3_stmt *report = db->statements[MSGDB_SQL_FIND];
	struct outcome o;
	struct message m;
	int rc;

	if (!row->has_result || message_parse(row->raw, &m) || !bytes_eq(m.topic, BYTES_LIT(FILE_TOPIC)))
		return SQLITE_OK;
	msgdb_bind_bytes(report, 1, bytes_of(row->result.at, sizeof(row->result.at)));
	(void)sqlite3_bind_int(report, 2, false);
	rc = sqlite3_step(report);
	if (rc == SQLITE_ROW && message_parse(read_blob(report, RAW_COLUMN), &m) == 0 && outcome_parse(m.body, &o) == 0)
		add_refusal(row, o.output, texts);
	(void)sqlite3_reset(report);
	return rc == SQLITE_ROW || rc == SQLITE_DONE ? SQLITE_OK : rc;
}

static int find_refusal(struct msgdb_conn *db, sqlite3_stmt *replies, struct msgdb_row *row, struct buf *texts)
{
	struct message m;
	int rc;

	if (row->is_out && row->state == MSGDB_DELIVERED)
		return find_obstacle(db, row, texts);
	if (row->state < MSGDB_READ || (row->read_ms && row->delivered_ms))
		return SQLITE_OK;
	if (message_parse(row->raw, &m) || m.is_reply || !bytes_eq(m.topic, BYTES_LIT(FILE_TOPIC)))
		return SQLITE_OK;
	(void)sqlite3_bind_int64(replies, 1, row->number);
	(void)sqlite3_bind_int(replies, 2, MSGDB_SCAN_MAX);
	msgdb_bind_bytes(replies, 3, peer_id_bytes(row->is_out ? &m.to : &m.from));
	msgdb_bind_bytes(replies, 4, bytes_of(m.id.at, sizeof(m.id.at)));
	rc = sqlite3_step(replies);
	if (rc == SQLITE_ROW && message_parse(read_blob(replies, 0), &m) == 0)
		add_refusal(row, m.body, texts);
	(void)sqlite3_reset(replies);
	return rc == SQLITE_ROW || rc == SQLITE_DONE ? SQLITE_OK : rc;
}

/* Like msgdb_finish_rows(), and adds the refusals. One can be on another page, and has no group if its offer has. */
static int finish_listing(struct msgdb_conn *db, struct msgdb_job *j, int rc)
{
	static const char sql[] = "SELECT raw FROM (SELECT peer,raw FROM messages INDEXED BY messages_by_topic WHERE "
				  "topic<>'' AND topic='" FILE_TOPIC "' AND number>?1 ORDER BY number LIMIT ?2) "
				  "WHERE peer=?3 AND in_reply_to(raw)=?4";
	struct buf texts = BUF_INIT;
	sqlite3_stmt *replies = NULL;
	size_t at = j->bytes.len;

	msgdb_finish_rows(j);
	if (rc == SQLITE_OK && j->result.count > 0)
		rc = prepare_listing(db, sql, &replies);
	for (size_t i = 0; i < j->result.count && rc == SQLITE_OK; i++)
		rc = find_refusal(db, replies, &j->rows[i], &texts);
	sqlite3_finalize(replies);
	(void)buf_put(&j->bytes, buf_bytes(&texts)); /* no maximum; this can move the rows */
	buf_deinit(&texts);
	msgdb_finish_rows(j);
	for (size_t i = 0; i < j->result.count; at += j->rows[i++].refusal.len)
		j->rows[i].refusal.at = j->bytes.data + at;
	return rc;
}

/* The state of one search. */
struct search {
	sqlite3_stmt *rows;   /* number, raw and creation time of the candidates, newest first */
	sqlite3_stmt *bodies; /* follows `rows` through the table of large messages */
	sqlite3_stmt *match;  /* the whole row of a match */
	struct folding folding;
};

/* The first query that needs this index creates it, so nodes that exchange only commands do not pay for it. */
int msgdb_index_conversations(struct msgdb_conn *db)
{
	static const char sql[] = "CREATE INDEX IF NOT EXISTS messages_said ON messages(" MSGDB_CONVERSATION
				  ",number) WHERE " MSGDB_IS_CHAT;

	return sqlite3_exec(db->handle, sql, NULL, NULL, NULL);
}

/* SQLite has no statistics here, and would walk through a peer's whole history to find these few rows. */
static const char *choose_index(const struct msgdb_query *q)
{
	if (q->is_unread)
		return "INDEXED BY messages_unread WHERE out=0 AND state=2 AND";
	if (q->what == MSGDB_FIND_DEAD)
		return "INDEXED BY messages_dead WHERE";
	if (q->topic && *q->topic)
		return "INDEXED BY messages_by_topic WHERE topic<>'' AND";
	return "WHERE";
}

static int prepare_search(struct msgdb_conn *db, const struct msgdb_query *q, struct search *s)
{
	bool has_peer = !peer_id_is_none(&q->peer), is_one = q->is_conversation && (has_peer || q->in_group);
	char text[600];
	int rc = is_one ? msgdb_index_conversations(db) : SQLITE_OK;

	(void)snprintf(text, sizeof(text),
		"SELECT number,raw,at FROM messages %s number<?1%s%s%s ORDER BY number DESC", choose_index(q),
		q->what == MSGDB_FIND_DEAD ? " AND state=4" : "",
		is_one     ? " AND " MSGDB_CONVERSATION "=?2 AND " MSGDB_IS_CHAT
		: has_peer ? " AND peer=?2"
			   : "",
		q->topic ? " AND topic=?3" : "");
	if (rc == SQLITE_OK)
		rc = sqlite3_prepare_v2(db->handle, text, -1, &s->rows, NULL);
	if (rc == SQLITE_OK)
		rc = sqlite3_prepare_v2(db->handle,
			"SELECT number,raw FROM bodies WHERE number<=?1 ORDER BY number DESC", -1, &s->bodies, NULL);
	(void)snprintf(text, sizeof(text), "SELECT " MSGDB_ROW " FROM messages WHERE number=?1 AND %s",
		q->is_conversation ? IS_LINE
		: q->topic         ? "1"
				   : NOT_CONTROL);
	if (rc == SQLITE_OK)
		rc = prepare_listing(db, text, &s->match);
	if (rc != SQLITE_OK)
		return rc;
	(void)sqlite3_bind_int64(s->rows, 1, q->before > 0 ? q->before : INT64_MAX);
	if (is_one && q->in_group)
		(void)sqlite3_bind_blob(s->rows, 2, q->id.at, sizeof(q->id.at), SQLITE_STATIC);
	else if (has_peer)
		(void)sqlite3_bind_blob(s->rows, 2, q->peer.at, q->peer.len, SQLITE_STATIC);
	if (q->topic)
		(void)sqlite3_bind_text(s->rows, 3, q->topic, -1, SQLITE_STATIC);
	return SQLITE_OK;
}

/* Reads the large message `number`. A join would descend the tree for every row; if the rows are consecutive, one
 * step of the cursor is enough. `ret` is valid until the next call. */
static int read_body(sqlite3_stmt *bodies, int64_t number, struct bytes *ret)
{
	int rc;

	if (!sqlite3_stmt_busy(bodies) || sqlite3_column_int64(bodies, 0) != number + 1) {
		(void)sqlite3_reset(bodies);
		(void)sqlite3_bind_int64(bodies, 1, number);
	}
	rc = sqlite3_step(bodies);
	if (rc == SQLITE_ROW && sqlite3_column_int64(bodies, 0) == number)
		*ret = read_blob(bodies, 1);
	return rc == SQLITE_ROW || rc == SQLITE_DONE ? SQLITE_OK : rc;
}

static int scan_rows(struct search *s, struct msgdb_job *j)
{
	const struct msgdb_query *q = &j->query;
	size_t scanned = 0;
	int rc;

	while ((rc = sqlite3_step(s->rows)) == SQLITE_ROW) {
		struct bytes raw;

		if (j->result.count == q->limit || scanned++ == MSGDB_SCAN_MAX || j->bytes.len > MESSAGE_BYTES_MAX ||
			s->folding.bytes > FOLDED_BYTES_MAX) {
			j->result.more = true;
			return SQLITE_OK;
		}
		j->result.last = sqlite3_column_int64(s->rows, 0);
		if (q->since_ms && sqlite3_column_int64(s->rows, 2) < q->since_ms)
			continue; /* a message that arrived late can lie between newer ones */
		raw = read_blob(s->rows, 1);
		rc = raw.len ? SQLITE_OK : read_body(s->bodies, j->result.last, &raw);
		if (rc == SQLITE_OK && matches_query(q, &s->folding, raw))
			rc = add_match(j, s->match);
		if (rc != SQLITE_OK)
			return rc;
	}
	return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

/* Returns matches newest first. It scans at most MSGDB_SCAN_MAX rows, and reports where it stopped. */
int msgdb_search(struct msgdb_conn *db, struct msgdb_job *j)
{
	struct search s = {.folding = {.text = BUF_INIT, .body = BUF_INIT}};
	int rc = prepare_search(db, &j->query, &s);

	j->rows = xcalloc(j->query.limit, sizeof(*j->rows));
	s.folding.is_ascii = j->query.text && text_is_ascii(bytes_str(j->query.text));
	if (j->query.text && (!s.folding.is_ascii || strcasestr(j->query.text, "ss")))
		(void)unicode_fold(&s.folding.text, bytes_str(j->query.text));
	if (rc == SQLITE_OK)
		rc = scan_rows(&s, j);
	buf_deinit(&s.folding.text);
	buf_deinit(&s.folding.body);
	sqlite3_finalize(s.match);
	sqlite3_finalize(s.bodies);
	sqlite3_finalize(s.rows);
	return finish_listing(db, j, rc);
}

/* Uses only indexes, except for one row per conversation. */
int msgdb_list_conversations(struct msgdb_conn *db, struct msgdb_job *j)
{
	static const char newest[] =
		"WITH RECURSIVE t(k) AS (SELECT min(" MSGDB_CONVERSATION ") FROM messages WHERE " MSGDB_IS_CHAT " UNION ALL "
		"SELECT (SELECT min(" MSGDB_CONVERSATION ") FROM messages WHERE " MSGDB_IS_CHAT " AND " MSGDB_CONVERSATION
		">t.k) FROM t WHERE t.k IS NOT NULL),"
		"u(k,n) AS (SELECT " MSGDB_CONVERSATION
		",count(*) FROM messages WHERE out=0 AND state=2 AND topic='' GROUP BY 1) "
		"SELECT " MSGDB_ROW ",n FROM messages LEFT JOIN u ON u.k=" MSGDB_CONVERSATION
		" WHERE number<?1 AND number IN "
		"(SELECT (SELECT number FROM messages WHERE " MSGDB_CONVERSATION "=t.k AND " IS_LINE
		" ORDER BY number DESC LIMIT 1) FROM t) ORDER BY number DESC";
	const struct msgdb_query *q = &j->query;
	sqlite3_stmt *row;
	int rc = msgdb_index_conversations(db);

	if (rc == SQLITE_OK)
		rc = prepare_listing(db, newest, &row);
	if (rc != SQLITE_OK)
		return rc;
	(void)sqlite3_bind_int64(row, 1, q->before > 0 ? q->before : INT64_MAX);
	j->rows = xcalloc(q->limit, sizeof(*j->rows));
	while ((rc = sqlite3_step(row)) == SQLITE_ROW) {
		if (j->result.count == q->limit || j->bytes.len > MESSAGE_BYTES_MAX) {
			j->result.more = true;
			break;
		}
		j->result.last = sqlite3_column_int64(row, 0);
		msgdb_add_row(j, row);
		j->rows[j->result.count - 1].unread = (size_t)sqlite3_column_int64(row, MSGDB_ROW_COLUMNS);
	}
	sqlite3_finalize(row);
	return finish_listing(db, j, rc == SQLITE_DONE || rc == SQLITE_ROW ? SQLITE_OK : rc);
}
