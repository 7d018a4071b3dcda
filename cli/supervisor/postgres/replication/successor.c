/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/replication/successor.h"

#include <stdio.h>

#include "cli/supervisor/postgres/server/server.h"

/* The commit of a transactional message flushes it, and the service's session waits for no standby. */
static bool write_record(struct pg_server *s, uint64_t *ret_position)
{
	return pg_query(s, "select pg_logical_emit_message(true, 'p2pos', '')", PG_QUERY_MS) &&
	       pg_lsn_parse(buf_cstr(&s->output), ret_position);
}

/* With --no-sync, the name has a suffix. */
static bool has_flushed(struct pg_server *s, const struct pg_name *name, uint64_t position)
{
	char sql[192], lsn[PG_LSN_SIZE];

	(void)snprintf(sql, sizeof(sql),
		"select 1 from pg_stat_replication where starts_with(application_name, '%s') and flush_lsn >= '%s'",
		name->text, pg_lsn_print(position, lsn));
	return pg_query(s, sql, PG_QUERY_MS) && s->output.len > 0;
}

bool pg_test_successor(
	struct pg_successor *t, const struct pg_successor_test *test, struct pg_server *s, const struct pg_facts *f)
{
	if (test->number == 0 || test->number == t->passed)
		return false;
	/* A primary that accepts no query cannot tell, and the move may be the remedy. */
	if (f->server.runs != PG_RUNS_PRIMARY) {
		t->passed = test->number;
		return false;
	}
	if (t->begun != test->number) {
		if (!write_record(s, &t->position))
			return false;
		t->begun = test->number;
		t->begun_ms = f->now_ms;
	}
	if (!has_flushed(s, &test->name, t->position))
		return f->now_ms - t->begun_ms < PG_TICK_MS;
	t->passed = test->number;
	return false;
}
