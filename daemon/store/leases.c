/* SPDX-License-Identifier: Apache-2.0 */
/* leases.c: the lease records. They are rows of `meta`, which every release can read and leaves alone.
 *
 *   lease:NAME    "TOKEN LONG_TERM_MS GRANTED PROMISED_TOKEN PROMISED_MS HOLDER"; HOLDER may be "-".
 *                 Lease wire version 1 writes and reads only the first two fields.
 *   lease_voters  the record of the voter set
 *   lease_value:NAME
 *                 the record of the stored value
 *   lacks_lease_state
 *                 present in a new database and in a backup, until the voter record is first written */
#include <stdio.h>

#include "daemon/store/parts.h"
#include "proto/base/number.h"
#include "proto/base/text.h"

static int put_text(struct db *db, const char *key, struct bytes value)
{
	enum db_statement id = value.len ? DB_META_PUT : DB_META_DROP;
	sqlite3_stmt *st = db_statement(db, id);

	sqlite3_bind_text(st, 1, key, -1, SQLITE_TRANSIENT);
	if (value.len)
		sqlite3_bind_text(st, 2, (const char *)value.at, (int)value.len, SQLITE_TRANSIENT);
	return db_run(db, id);
}

int rows_put_lease(struct db *db, const struct leases_kept *row)
{
	char key[sizeof("lease:") + LEASE_NAME_SIZE], holder[PEER_ID_TEXT_SIZE], value[5 * 21 + PEER_ID_TEXT_SIZE];
	int len = snprintf(value, sizeof(value), "%llu %lld", (unsigned long long)row->token, (long long)row->term_ms);

	if (row->is_detailed)
		(void)snprintf(value + len, sizeof(value) - (size_t)len, " %llu %llu %lld %s",
			(unsigned long long)row->granted, (unsigned long long)row->promised_token,
			(long long)row->promised_ms,
			peer_id_is_none(&row->holder) ? "-" : peer_id_text(&row->holder, holder));
	(void)snprintf(key, sizeof(key), "lease:%s", row->name);
	return put_text(db, key, row->token ? bytes_str(value) : BYTES_NONE);
}

bool rows_read_lease(const char *name, const char *value, struct leases_kept *ret)
{
	*ret = (struct leases_kept){.token = number_next_unsigned(&value, 10)};
	ret->term_ms = number_next(&value);
	ret->is_detailed = *value == ' ';
	if (ret->is_detailed) {
		ret->granted = number_next_unsigned(&value, 10);
		ret->promised_token = number_next_unsigned(&value, 10);
		ret->promised_ms = number_next(&value);
		if (*value != ' ' || peer_id_parse(bytes_str(value + 1), &ret->holder) != 0)
			ret->holder = PEER_ID_NONE;
	}
	return text_copy(ret->name, sizeof(ret->name), bytes_str(name));
}

int rows_put_lease_voters(struct db *db, struct bytes record)
{
	int rc = put_text(db, "lease_voters", record);

	return rc == SQLITE_OK ? put_text(db, "lacks_lease_state", BYTES_NONE) : rc;
}

int rows_put_lease_value(struct db *db, const char *name, struct bytes record)
{
	char key[sizeof("lease_value:") + LEASE_NAME_SIZE];

	(void)snprintf(key, sizeof(key), "lease_value:%s", name);
	return put_text(db, key, record);
}

int rows_touch(struct db *db)
{
	int rc = put_text(db, "probe", BYTES_LIT("1"));

	return rc == SQLITE_OK ? put_text(db, "probe", BYTES_NONE) : rc;
}

int rows_mark_backup(const char *path)
{
	sqlite3 *copy = NULL;
	int rc = sqlite3_open_v2(path, &copy, SQLITE_OPEN_READWRITE, NULL);

	/* The caller deletes the copy if this fails, so it needs no journal. */
	if (rc == SQLITE_OK)
		rc = sqlite3_exec(copy, "PRAGMA journal_mode=OFF; INSERT OR REPLACE INTO meta VALUES('lacks_lease_state',1)",
			NULL, NULL, NULL);
	sqlite3_close(copy);
	return rc;
}
