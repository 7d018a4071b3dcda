/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/replication/slots.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "proto/base/mem.h"
#include "proto/service/postgres/slots.h"

#define OLD_SLOTS_FILE "old-slots" /* the copy has been the primary since its slots were last dropped */
#define OUR_SLOTS      "slot_type = 'physical' and slot_name ~ '^" PG_NAME_PREFIX "[a-z0-9]{12}$'"
#define WAIT_SETTING   "synchronized_standby_slots"

static bool read_limits(struct pg_server *s, struct pg_slot_limits *limits)
{
	static const char sql[] =
		"select case when pg_is_in_recovery() then 0 else pg_current_wal_flush_lsn() - '0/0' end, "
		"current_setting('max_replication_slots')::int - (select count(*) from pg_replication_slots), "
		"pg_size_bytes(current_setting('max_wal_size')), "
		"greatest(pg_size_bytes(current_setting('max_slot_wal_keep_size')), 0)";
	enum { POSITION, FREE, MAX_WAL, MAX_KEEP, COLUMNS };
	uint64_t row[COLUMNS];

	if (!pg_query(s, sql, PG_QUERY_MS) || !pg_parse_numbers(s, buf_cstr(&s->output), row, COLUMNS))
		return false;
	limits->position = row[POSITION];
	limits->free_count = row[FREE];
	limits->keep_bytes = row[MAX_KEEP] ? row[MAX_KEEP] : PG_SLOT_WAL_FACTOR * row[MAX_WAL];
	return true;
}

/* One row for each other candidate and each of our slots: the name, and the fields of struct pg_slot. */
static bool list_slots(struct pg_node *n)
{
	struct buf sql = BUF_INIT;
	bool ok;

	(void)buf_put_str(&sql,
		"select coalesce(wanted, slot_name), (wanted is not null)::int, (slot_name is not null)::int, "
		"(temporary is false)::int, ((active_pid <> pg_backend_pid()) is true)::int, "
		"case when wal_status <> 'lost' then restart_lsn - '0/0' else 0 end, "
		"(select coalesce(min(flush_lsn - '0/0'), 0) from pg_stat_replication "
		"where starts_with(application_name, wanted)) from (select * from pg_replication_slots where " OUR_SLOTS
		") s full join unnest(string_to_array(ltrim('");
	view_each_candidate (&n->view, candidate)
		if (!candidate->is_self)
			(void)buf_printf(&sql, " %s", pg_name_of_peer(candidate->peer_id).text);
	(void)buf_put_str(&sql, "'), ' ')) wanted on wanted = slot_name::text");
	ok = pg_query(&n->server, buf_cstr(&sql), PG_QUERY_MS);
	buf_deinit(&sql);
	return ok;
}

static bool update_slot(struct pg_server *s, char *line, struct pg_slot_limits *limits)
{
	enum { IS_WANTED, EXISTS, IS_PERMANENT, IS_BUSY, RESTART, FLUSHED, COLUMNS };
	const char *name = strsep(&line, "|");
	char sql[160], lsn[PG_LSN_SIZE];
	uint64_t row[COLUMNS];
	struct pg_slot slot;

	if (!pg_parse_numbers(s, line ? line : "", row, COLUMNS))
		return false;
	slot = (struct pg_slot){
		row[IS_WANTED], row[EXISTS], row[IS_PERMANENT], row[IS_BUSY], row[RESTART], row[FLUSHED]};
	switch (pg_slot_decide(&slot, limits)) {
	case PG_SLOT_KEEP: return slot.exists || pg_fail(s, "max_replication_slots leaves no slot for every standby");
	case PG_SLOT_CREATE:
		limits->free_count--;
		(void)snprintf(sql, sizeof(sql), "select pg_create_physical_replication_slot('%s', true, %s)", name,
			limits->are_permanent ? "false" : "true");
		break;
	case PG_SLOT_ADVANCE:
		(void)snprintf(sql, sizeof(sql), "select pg_replication_slot_advance('%s', '%s')", name,
			pg_lsn_print(slot.flushed, lsn));
		break;
	case PG_SLOT_DROP: (void)snprintf(sql, sizeof(sql), "select pg_drop_replication_slot('%s')", name); break;
	}
	return pg_query(s, sql, PG_QUERY_MS);
}

static bool update_slots(struct pg_node *n, bool are_permanent)
{
	struct pg_slot_limits limits = {.are_permanent = are_permanent};
	struct pg_server *s = &n->server;
	bool ok = true;
	char *rows;

	if (!read_limits(s, &limits) || !list_slots(n))
		return false;
	rows = xstrdup(buf_cstr(&s->output));
	for (char *rest = rows; rest && rest[0];)
		ok &= update_slot(s, strsep(&rest, "\n"), &limits);
	free(rows);
	return ok;
}

bool pg_prepare_slots(struct pg_node *n)
{
	struct pg_server *s = &n->server;

	(void)pg_write_file(s, s->statedir, OLD_SLOTS_FILE, bytes_str(""));
	return pg_query(s, "select current_setting('sync_replication_slots', true)", PG_QUERY_MS) &&
	       strcmp(buf_cstr(&s->output), "on") == 0 && update_slots(n, true);
}

/* A subscriber must not get a commit that the next primary may lack, so it waits for the attached standbys. While
 * there are none, it waits for all. A value that the operator has set is left alone. */
bool pg_hold_back_subscribers(struct pg_server *s)
{
	static const char sql[] =
		"select names from (select coalesce(string_agg(slot_name, ',' order by slot_name) filter (where "
		"active), "
		"string_agg(slot_name, ',' order by slot_name)) names from pg_replication_slots where " OUR_SLOTS
		") s, "
		"current_setting('" WAIT_SETTING "') was where names <> was and was ~ '^(" PG_NAME_PREFIX "|$)'";
	char *names;
	bool ok;

	if (!pg_query(s, sql, PG_QUERY_MS))
		return false;
	names = xstrdup(buf_cstr(&s->output));
	ok = !names[0] || pg_write_setting(s, WAIT_SETTING, names);
	free(names);
	return ok;
}

bool pg_keep_slots(struct pg_node *n)
{
	return update_slots(n, n->last->has_slots);
}

bool pg_drop_old_slots(struct pg_node *n)
{
	/* The column `synced` is new in version 17. */
	static const char sql[] = "select string_agg(slot_name || pg_drop_replication_slot(slot_name)::text, ', ') "
				  "from pg_replication_slots s where pg_is_in_recovery() and not active "
				  "and (to_jsonb(s) ->> 'synced') is distinct from 'true'";
	struct pg_server *s = &n->server;

	if (!pg_has_file(s->statedir, OLD_SLOTS_FILE))
		return true;
	if (!pg_query(s, sql, PG_QUERY_MS))
		return false;
	if (s->output.len)
		(void)dprintf(STDERR_FILENO, "dropped the replication slots of this former primary: %s\n",
			buf_cstr(&s->output));
	pg_remove_file(s->statedir, OLD_SLOTS_FILE);
	return true;
}
