/* SPDX-License-Identifier: Apache-2.0 */
/* query.c: history back out of the tables: one timeline of states, presence and snapshots. */
#include "daemon/store/parts.h"

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/diagnose/timeline_filter.h"

#include <stdio.h>
#include <stdlib.h>

#define BYTES_MAX (16 * 1024 * 1024) /* of one answer; rows beyond it are left out */
#define SLICE_ROWS "5000" /* presence rows that a search reads in one step, which takes a few milliseconds */

/* Columns of the union, in this order. */
enum column { C_KIND, C_ID, C_AT, C_PREV, C_NEXT, C_ONLINE, C_MEMBERS, C_MISSING, C_PEER, C_WHAT,
	C_ADDR, C_RTT, C_REASON, C_ISSUED, C_HASH, C_CURRENT, C_RAW };

static const char states_sql[] =
	"SELECT 0,id,at,prev,next,online,members,missing,'','','',NULL,reason,NULL,NULL,0,NULL "
	"FROM state_events WHERE at>=?1 AND at<=?2";
#define PRESENCE_SELECT "SELECT 1,id,at,'','',0,0,'',peer_id,kind,addr,rtt_ms,reason,NULL,NULL,0,NULL "
static const char presence_sql[] = PRESENCE_SELECT "FROM presence_events WHERE at>=?1 AND at<=?2";
static const char routine_sql[] = PRESENCE_SELECT
	"FROM presence_events NOT INDEXED WHERE id>(SELECT max(id) FROM presence_events)-?6 "
	"AND at>=?1 AND at<=?2 AND " SCHEMA_IS_ROUTINE;
#define SNAPSHOTS_SELECT                                                                                               \
	"SELECT CASE kind WHEN 'evidence' THEN 3 ELSE 2 END,id,received_at,'','',0,members,'',"                        \
	"issuer,CASE source WHEN 'disk' THEN 'stored' WHEN 'ancestor' THEN 'sync' ELSE source END,"                    \
	"'',NULL,'',issued_at,hash,kind='current',CASE WHEN ?5 THEN raw END FROM snapshots "
static const char snapshots_sql[] = SNAPSHOTS_SELECT "WHERE received_at>=?1 AND received_at<=?2";
/* The clock may have been wrong, so the order in which the snapshots applied is that of their ids. An ancestor is
 * stored later, with a time just before that of its child, and shares the place of that child. */
static const char succession_sql[] = SNAPSHOTS_SELECT
	"JOIN (SELECT id,first_value(id) OVER (PARTITION BY family ORDER BY received_at DESC) AS place "
	"FROM (SELECT id,received_at,sum(source<>'ancestor') OVER (ORDER BY received_at DESC,id DESC) AS family "
	"FROM snapshots)) USING(id) WHERE received_at>=?1 AND received_at<=?2";

static void add_part(struct buf *sql, const char *part, const char *extra)
{
	/* The parts are short and the buffer has no maximum. */
	(void)buf_put_str(sql, sql->len ? " UNION ALL " : "");
	(void)buf_put_str(sql, part);
	(void)buf_put_str(sql, extra);
}

/* With a limit, neither part reads the older routine rows: that would hold up the writes of the lease voter. */
static void add_presence(struct buf *sql, const struct store_query *q)
{
	const char *filter = timeline_filter_is_set(&q->filter) ? " AND passes(kind,peer_id,reason)" : "";

	add_part(sql, presence_sql, filter);
	if (!q->limits_routine)
		return;
	(void)buf_put_str(sql, " AND NOT " SCHEMA_IS_ROUTINE);
	add_part(sql, routine_sql, filter);
}

static int prepare(struct db *db, const struct store_query *q, sqlite3_stmt **ret)
{
	const bool is_succession = q->snapshots && q->newest_first && !q->states && !q->presence;
	const bool is_search = timeline_filter_is_set(&q->filter);
	struct buf sql = BUF_INIT;
	char self[PEER_ID_TEXT_SIZE];
	int rc;

	if (q->states && (!is_search || timeline_filter_passes(&q->filter, "", peer_id_text(&q->self, self), "")))
		add_part(&sql, states_sql, "");
	if (q->presence)
		add_presence(&sql, q);
	if (q->snapshots)
		add_part(&sql, is_succession ? succession_sql : snapshots_sql,
			q->has_hash ? " AND hash=?4"
			: is_search ? " AND passes('',issuer,'')"
				    : "");
	if (q->snapshots && q->states)
		(void)buf_put_str(&sql, " AND source<>'ancestor'");
	if (!sql.len)
		add_part(&sql, states_sql, " AND 0"); /* nothing asked for, nothing found */
	if (is_succession)
		(void)buf_put_str(&sql, " ORDER BY kind='current' DESC,place DESC,received_at DESC");
	else
		(void)buf_put_str(&sql, q->newest_first ? " ORDER BY 3 DESC,2 DESC" : " ORDER BY 3,2");
	(void)buf_printf(&sql, " LIMIT %zu", q->limit);
	rc = sqlite3_prepare_v2(db->handle, buf_cstr(&sql), -1, ret, NULL);
	buf_deinit(&sql);
	return rc;
}

static void bind(sqlite3_stmt *st, const struct store_query *q)
{
	/* A parameter that the text does not use is refused, which does no harm. */
	sqlite3_bind_int64(st, 1, wall_is_zero(q->since) ? INT64_MIN : db_us(q->since));
	sqlite3_bind_int64(st, 2, wall_is_zero(q->until) ? INT64_MAX : db_us(q->until));
	sqlite3_bind_blob(st, 4, q->hash, sizeof(q->hash), SQLITE_STATIC);
	sqlite3_bind_int(st, 5, q->with_raw);
	sqlite3_bind_int64(st, 6, (sqlite3_int64)q->max_routine);
}

/* Texts are noted as offsets while the buffer still moves. */
static const char *keep_text(struct job *j, sqlite3_stmt *st, enum column c)
{
	size_t at = j->bytes.len;

	(void)buf_put_str(&j->bytes, db_column_text(st, (int)c));
	(void)buf_put_u8(&j->bytes, '\0');
	return (const char *)(uintptr_t)at;
}

static const char *placed(const struct job *j, const char *offset)
{
	return (const char *)j->bytes.data + (uintptr_t)offset;
}

static void take_row(struct job *j, sqlite3_stmt *st)
{
	struct store_row *r = &j->rows[j->row_count++];
	struct bytes hash = db_column_blob(st, C_HASH), raw = db_column_blob(st, C_RAW);

	*r = (struct store_row){
		.kind = (enum store_row_kind)sqlite3_column_int(st, C_KIND),
		.id = sqlite3_column_int64(st, C_ID),
		.at = db_wall(sqlite3_column_int64(st, C_AT)),
		.online = (uint32_t)sqlite3_column_int64(st, C_ONLINE),
		.members = (uint32_t)sqlite3_column_int64(st, C_MEMBERS),
		.peer = db_column_peer(st, C_PEER),
		.rtt_ms = sqlite3_column_type(st, C_RTT) == SQLITE_NULL
				  ? -1
				  : sqlite3_column_double(st, C_RTT),
		.stamp.issued_at = db_column_time(st, C_ISSUED),
		.is_current = sqlite3_column_int(st, C_CURRENT) != 0,
	};
	if (hash.len == sizeof(r->stamp.hash))
		memcpy(r->stamp.hash, hash.at, hash.len);
	r->prev = keep_text(j, st, C_PREV);
	r->next = keep_text(j, st, C_NEXT);
	r->missing = keep_text(j, st, C_MISSING);
	r->what = keep_text(j, st, C_WHAT);
	r->addr = keep_text(j, st, C_ADDR);
	r->reason = keep_text(j, st, C_REASON);
	r->raw = bytes_of((const void *)(uintptr_t)j->bytes.len, raw.len);
	(void)buf_put(&j->bytes, raw); /* no maximum; the sum is watched by the caller */
}

static void place_rows(struct job *j)
{
	for (size_t i = 0; i < j->row_count; i++) {
		struct store_row *r = &j->rows[i];

		r->prev = placed(j, r->prev);
		r->next = placed(j, r->next);
		r->missing = placed(j, r->missing);
		r->what = placed(j, r->what);
		r->addr = placed(j, r->addr);
		r->reason = placed(j, r->reason);
		r->raw.at = (const uint8_t *)placed(j, (const char *)r->raw.at);
	}
}

static void call_filter(sqlite3_context *call, int count, sqlite3_value **args)
{
	const char *what = (const char *)sqlite3_value_text(args[0]), *peer = (const char *)sqlite3_value_text(args[1]);
	const char *reason = (const char *)sqlite3_value_text(args[2]);

	(void)count;
	sqlite3_result_int(
		call, what && peer && reason && timeline_filter_passes(sqlite3_user_data(call), what, peer, reason));
}

/* Narrows a search to its newest SLICE_ROWS rows. */
static int begin_slice(struct db *db, struct store_query *q, bool *ret_is_last)
{
	sqlite3_stmt *st = NULL;
	int rc = sqlite3_create_function(db->handle, "passes", 3, SQLITE_UTF8, &q->filter, call_filter, NULL, NULL);

	if (rc == SQLITE_OK)
		rc = sqlite3_prepare_v2(db->handle,
			"SELECT at FROM presence_events WHERE at>?1 AND at<=?2 ORDER BY at DESC LIMIT 1 "
			"OFFSET " SLICE_ROWS,
			-1, &st, NULL);
	if (rc == SQLITE_OK) {
		bind(st, q);
		rc = sqlite3_step(st);
	}
	*ret_is_last = rc != SQLITE_ROW || sqlite3_column_int64(st, 0) <= 0; /* no step may end at WALL_ZERO */
	if (!*ret_is_last)
		q->since = db_wall(sqlite3_column_int64(st, 0));
	sqlite3_finalize(st);
	return rc == SQLITE_ROW || rc == SQLITE_DONE ? SQLITE_OK : rc;
}

bool query_step(struct store *s, struct job *j)
{
	struct store_query slice = j->query;
	sqlite3_stmt *st = NULL;
	bool is_last = true;
	int rc = s->db.handle ? SQLITE_OK : SQLITE_CANTOPEN;

	if (!j->rows)
		j->rows = xcalloc(j->query.limit, sizeof(*j->rows));
	if (rc == SQLITE_OK && timeline_filter_is_set(&slice.filter))
		rc = begin_slice(&s->db, &slice, &is_last);
	if (rc == SQLITE_OK)
		rc = prepare(&s->db, &slice, &st);
	if (rc == SQLITE_OK)
		bind(st, &slice);
	while (rc == SQLITE_OK && j->row_count < j->query.limit && j->bytes.len < BYTES_MAX &&
		(rc = sqlite3_step(st)) == SQLITE_ROW) {
		take_row(j, st);
		rc = SQLITE_OK;
	}
	sqlite3_finalize(st);
	if (rc == SQLITE_DONE && !is_last) {
		j->query.until = wall_add_ns(slice.since, -1000);
		return true;
	}
	place_rows(j);
	j->err = rc == SQLITE_OK || rc == SQLITE_DONE ? 0 : P2P_ERR_STORAGE;
	if (j->err)
		j->row_count = 0;
	return false;
}
