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

/* Letters of ASCII in either case. */
static bool contains(struct bytes raw, const char *text)
{
	size_t len = strlen(text);
	struct message m;

	if (message_parse(raw, &m))
		return false;
	for (size_t i = 0; i + len <= m.body.len; i++)
		if (((m.body.at[i] ^ (uint8_t)text[0]) & 0xdf) == 0 && strncasecmp((const char *)&m.body.at[i], text, len) == 0)
			return true;
	return len == 0;
}

/* What the columns do not tell. */
static bool fits(const struct letters_query *q, struct bytes raw)
{
	struct message m;

	if (q->text && !contains(raw, q->text))
		return false;
	return !q->in_group || (message_parse(raw, &m) == 0 && m.has_group && message_id_eq(&m.group, &q->id));
}

/* Newest first. A search for a text or a group looks at LETTERS_LOOK_MAX and says where it stopped. */
int letters_search(struct letters_db *db, struct letters_job *j)
{
	const struct letters_query *q = &j->query;
	bool has_peer = !peer_id_is_none(&q->peer), is_one = q->is_talk && (has_peer || q->in_group);
	char text[600];
	sqlite3_stmt *row;
	size_t looked = 0;
	int rc = is_one ? sqlite3_exec(db->handle, talk_index, NULL, NULL, NULL) : SQLITE_OK;

	if (rc != SQLITE_OK)
		return rc;
	(void)snprintf(text, sizeof(text),
		"SELECT " LETTERS_ROW ",at,%s FROM messages WHERE number<?1%s%s%s ORDER BY number DESC",
		q->is_talk ? OF_PEOPLE : q->topic ? "1" : NOT_OF_DAEMONS, q->what == LETTERS_DEAD ? " AND state=4" : "",
		is_one ? " AND " TALK "=?2 AND " OF_PEOPLE : has_peer ? " AND peer=?2" : "", q->topic ? " AND topic=?3" : "");
	rc = sqlite3_prepare_v2(db->handle, text, -1, &row, NULL);
	if (rc != SQLITE_OK)
		return rc;
	(void)sqlite3_bind_int64(row, 1, q->before > 0 ? q->before : INT64_MAX);
	if (is_one && q->in_group)
		(void)sqlite3_bind_blob(row, 2, q->id.at, sizeof(q->id.at), SQLITE_STATIC);
	else if (has_peer)
		(void)sqlite3_bind_blob(row, 2, q->peer.at, q->peer.len, SQLITE_STATIC);
	if (q->topic)
		(void)sqlite3_bind_text(row, 3, q->topic, -1, SQLITE_STATIC);
	j->rows = xcalloc(q->limit, sizeof(*j->rows));
	while ((rc = sqlite3_step(row)) == SQLITE_ROW && sqlite3_column_int64(row, 7) >= q->since_ms) {
		if (j->answer.count == q->limit || looked++ == LETTERS_LOOK_MAX || j->bytes.len > MESSAGE_BYTES_MAX) {
			j->answer.more = true;
			break;
		}
		j->answer.last = sqlite3_column_int64(row, 0);
		if (sqlite3_column_int(row, 8) && fits(q, letters_raw(row)))
			letters_add_row(j, row);
	}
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
		j->rows[j->answer.count - 1].unread = (size_t)sqlite3_column_int64(row, 7);
	}
	sqlite3_finalize(row);
	letters_place_rows(j);
	return rc == SQLITE_DONE || rc == SQLITE_ROW ? SQLITE_OK : rc;
}
