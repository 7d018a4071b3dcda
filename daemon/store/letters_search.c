/* SPDX-License-Identifier: Apache-2.0 */
/* letters_search.c: what came and went, as people look for it. Runs on the thread of letters_db.c. */
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "daemon/store/letters_parts.h"
#include "proto/messages/file.h"
#include "proto/messages/group.h"

/* What daemons tell each other is shown to who asks for it by its name. */
#define NOT_OF_DAEMONS                                                                                                 \
	"topic NOT IN ('" LETTERS_RECEIPT "','" GROUP_TOPIC "','" PARCEL_TOPIC "','" PARCEL_HOLD_TOPIC "','" PARCEL_KEYS_TOPIC \
	"','" FILE_STORED_TOPIC "')"

/* What people write and send, and to which conversation it belongs. The index is made when somebody first asks for that:
 * where programs talk, it would only cost. */
#define OF_PEOPLE "topic IN ('','" FILE_TOPIC "')"
#define TALK "coalesce(grp,peer)"
static const char talk_index[] =
	"CREATE INDEX IF NOT EXISTS messages_said ON messages(" TALK ",number) WHERE " OF_PEOPLE;

typedef uint8_t block_t __attribute__((vector_size(16)));

/* Returns true if one of the 16 positions from `at` on can start a match, judging by its first and last byte. */
static bool has_candidate(const uint8_t *at, const char *text, size_t len)
{
	uint8_t first = (uint8_t)(text[0] | 0x20), last = (uint8_t)(text[len - 1] | 0x20);
	block_t starts, ends, hits;
	uint64_t halves[2];

	memcpy(&starts, at, sizeof(starts));
	memcpy(&ends, at + len - 1, sizeof(ends));
	hits = (block_t)(((starts | 0x20) == first) & ((ends | 0x20) == last));
	memcpy(halves, &hits, sizeof(halves));
	return (halves[0] | halves[1]) != 0;
}

/* Ignores the case of ASCII letters. */
static bool contains_text(struct bytes in, const char *text, size_t len)
{
	size_t positions = in.len >= len ? in.len - len + 1 : 0;

	for (size_t start = 0; start < positions; start += sizeof(block_t)) {
		size_t end = start + sizeof(block_t);

		if (end <= positions && !has_candidate(in.at + start, text, len))
			continue;
		for (size_t i = start; i < end && i < positions; i++)
			if ((in.at[i] | 0x20) == ((uint8_t)text[0] | 0x20) &&
				(in.at[i + len - 1] | 0x20) == ((uint8_t)text[len - 1] | 0x20) &&
				strncasecmp((const char *)in.at + i, text, len) == 0)
				return true;
	}
	return false;
}

/* Most messages do not match, and those are not parsed. */
static bool contains(struct bytes raw, const char *text)
{
	size_t len = strlen(text);
	struct message m;

	return len == 0 ||
	       (contains_text(raw, text, len) && message_parse(raw, &m) == 0 && contains_text(m.body, text, len));
}

/* What the columns do not tell. */
static bool fits(const struct letters_query *q, struct bytes raw)
{
	struct message m;

	if (q->text && !contains(raw, q->text))
		return false;
	return !q->in_group || (message_parse(raw, &m) == 0 && m.has_group && message_id_eq(&m.group, &q->id));
}

/* Adds the row with the number `answer.last`, unless its topic is not wanted. The scan reads only three columns. */
static int add_match(struct letters_job *j, sqlite3_stmt *row)
{
	int rc;

	(void)sqlite3_bind_int64(row, 1, j->answer.last);
	rc = sqlite3_step(row);
	if (rc == SQLITE_ROW)
		letters_add_row(j, row);
	(void)sqlite3_reset(row);
	return rc == SQLITE_ROW || rc == SQLITE_DONE ? SQLITE_OK : rc;
}

/* Newest first. A search for a text or a group looks at LETTERS_LOOK_MAX and says where it stopped. */
int letters_search(struct letters_db *db, struct letters_job *j)
{
	const struct letters_query *q = &j->query;
	bool has_peer = !peer_id_is_none(&q->peer), is_one = q->is_talk && (has_peer || q->in_group);
	char text[600];
	sqlite3_stmt *row, *match;
	size_t looked = 0;
	int rc = is_one ? sqlite3_exec(db->handle, talk_index, NULL, NULL, NULL) : SQLITE_OK;

	if (rc != SQLITE_OK)
		return rc;
	(void)snprintf(text, sizeof(text),
		"SELECT number,coalesce(bodies.raw,messages.raw),at FROM messages LEFT JOIN bodies USING(number) "
		"WHERE number<?1%s%s%s ORDER BY number DESC",
		q->what == LETTERS_DEAD ? " AND state=4" : "",
		is_one ? " AND " TALK "=?2 AND " OF_PEOPLE : has_peer ? " AND peer=?2" : "", q->topic ? " AND topic=?3" : "");
	rc = sqlite3_prepare_v2(db->handle, text, -1, &row, NULL);
	if (rc != SQLITE_OK)
		return rc;
	(void)snprintf(text, sizeof(text), "SELECT " LETTERS_ROW " FROM messages WHERE number=?1 AND %s",
		q->is_talk ? OF_PEOPLE : q->topic ? "1" : NOT_OF_DAEMONS);
	rc = sqlite3_prepare_v2(db->handle, text, -1, &match, NULL);
	if (rc != SQLITE_OK) {
		sqlite3_finalize(row);
		return rc;
	}
	(void)sqlite3_bind_int64(row, 1, q->before > 0 ? q->before : INT64_MAX);
	if (is_one && q->in_group)
		(void)sqlite3_bind_blob(row, 2, q->id.at, sizeof(q->id.at), SQLITE_STATIC);
	else if (has_peer)
		(void)sqlite3_bind_blob(row, 2, q->peer.at, q->peer.len, SQLITE_STATIC);
	if (q->topic)
		(void)sqlite3_bind_text(row, 3, q->topic, -1, SQLITE_STATIC);
	j->rows = xcalloc(q->limit, sizeof(*j->rows));
	while ((rc = sqlite3_step(row)) == SQLITE_ROW) {
		struct bytes raw;

		if (j->answer.count == q->limit || looked++ == LETTERS_LOOK_MAX || j->bytes.len > MESSAGE_BYTES_MAX) {
			j->answer.more = true;
			break;
		}
		j->answer.last = sqlite3_column_int64(row, 0);
		if (sqlite3_column_int64(row, 2) < q->since_ms)
			continue; /* a message that arrived late can lie between newer ones */
		raw.at = sqlite3_column_blob(row, 1);
		raw.len = (size_t)sqlite3_column_bytes(row, 1);
		if (fits(q, raw) && (rc = add_match(j, match)) != SQLITE_OK)
			break;
	}
	sqlite3_finalize(match);
	sqlite3_finalize(row);
	letters_place_rows(j);
	return rc == SQLITE_DONE || rc == SQLITE_ROW ? SQLITE_OK : rc;
}

/* By the indexes alone, but for one row of each conversation. */
int letters_talks(struct letters_db *db, struct letters_job *j)
{
	static const char newest[] =
		"WITH RECURSIVE t(k) AS (SELECT min(" TALK ") FROM messages WHERE " OF_PEOPLE " UNION ALL "
		"SELECT (SELECT min(" TALK ") FROM messages WHERE " OF_PEOPLE " AND " TALK ">t.k) FROM t WHERE t.k IS NOT NULL),"
		"u(k,n) AS (SELECT " TALK ",count(*) FROM messages WHERE out=0 AND state=2 AND topic='' GROUP BY 1) "
		"SELECT " LETTERS_ROW ",n FROM messages LEFT JOIN u ON u.k=" TALK " WHERE number<?1 AND number IN "
		"(SELECT (SELECT max(number) FROM messages WHERE " TALK "=t.k AND " OF_PEOPLE ") FROM t) ORDER BY number DESC";
	const struct letters_query *q = &j->query;
	sqlite3_stmt *row;
	int rc = sqlite3_exec(db->handle, talk_index, NULL, NULL, NULL);

	if (rc == SQLITE_OK)
		rc = sqlite3_prepare_v2(db->handle, newest, -1, &row, NULL);
	if (rc != SQLITE_OK)
		return rc;
	(void)sqlite3_bind_int64(row, 1, q->before > 0 ? q->before : INT64_MAX);
	j->rows = xcalloc(q->limit, sizeof(*j->rows));
	while ((rc = sqlite3_step(row)) == SQLITE_ROW) {
		if (j->answer.count == q->limit || j->bytes.len > MESSAGE_BYTES_MAX) {
			j->answer.more = true;
			break;
		}
		j->answer.last = sqlite3_column_int64(row, 0);
		letters_add_row(j, row);
		j->rows[j->answer.count - 1].unread = (size_t)sqlite3_column_int64(row, LETTERS_ROW_COLUMNS);
	}
	sqlite3_finalize(row);
	letters_place_rows(j);
	return rc == SQLITE_DONE || rc == SQLITE_ROW ? SQLITE_OK : rc;
}
