/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/monitor.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/supervisor/postgres/rebuild.h"
#include "cli/supervisor/postgres/slots.h"
#include "cli/ui/out.h"
#include "proto/service/postgres/status.h"

#define TICK_MS 1000
/* A condition is a problem after so many observations in a row, because every failover passes through it. */
#define BLOCKED_TICKS 3
#define STALLED_TICKS 7 /* a standby tries to connect every 5 s */

struct monitor {
	struct pg_node *n;
	struct pg_status status;
	bool has_record;   /* it and the view were read in this tick */
	uint64_t position; /* at the previous tick: of a standby, or what the primary's standbys had acknowledged */
	unsigned blocked_ticks, stalled_ticks;
	bool has_slot_error;
};

static bool read_settings(struct pg_server *s, struct pg_status *status)
{
	uint64_t row[PG_STATUS_SETTINGS];
	struct buf sql = BUF_INIT;
	bool ok;

	for (size_t i = 0; i < PG_STATUS_SETTINGS; i++)
		(void)buf_printf(&sql, "%s current_setting('%s')", i ? "," : "select", pg_status_settings[i]);
	ok = pg_query(s, buf_cstr(&sql), PG_QUERY_MS) &&
	     pg_parse_numbers(s, buf_cstr(&s->output), row, PG_STATUS_SETTINGS);
	for (size_t i = 0; ok && i < PG_STATUS_SETTINGS; i++)
		status->settings[i] = (uint32_t)row[i];
	buf_deinit(&sql);
	return ok;
}

static void write_state(struct pg_node *n, const char *name, const char *text)
{
	if (!pg_create_statedir(&n->server) || !pg_write_file(&n->server, n->server.statedir, name, bytes_str(text)))
		(void)dprintf(STDERR_FILENO, "warning: %s\n", n->server.error);
}

static void note_slots(struct monitor *m, bool ok)
{
	if (!ok && !m->has_slot_error && pg_find_postmaster(&m->n->server).accepts_connections)
		(void)dprintf(STDERR_FILENO, "warning: cannot update the replication slots: %s\n", m->n->server.error);
	m->has_slot_error = !ok;
}

/* A standby that has lost power stays in pg_stat_replication for a minute, so waiting commits count too. */
static void observe_primary(struct monitor *m)
{
	enum { IS_SYNCHRONOUS, ACKNOWLEDGED, WAITING, LOGICAL, FAILOVER, COLUMNS };
	struct pg_node *n = m->n;
	struct pg_server *s = &n->server;
	uint64_t row[COLUMNS];
	bool is_blocked;
	char sql[768];

	(void)snprintf(sql, sizeof(sql),
		"select (current_setting('synchronous_standby_names') <> '')::int, coalesce((select flush_lsn - '0/0' "
		"from pg_stat_replication where sync_priority > 0 and state = 'streaming' order by 1 desc nulls last "
		"offset %u limit 1), 0), (select count(*) from pg_stat_get_activity(null) where wait_event = "
		"'SyncRep'), "
		"count(*), count(*) filter (where to_jsonb(s) ->> 'failover' = 'true') "
		"from pg_replication_slots s where slot_type = 'logical' and not temporary",
		n->quorum ? n->quorum - 1 : 0);
	if (!pg_query(s, sql, PG_QUERY_MS) || !pg_parse_numbers(s, buf_cstr(&s->output), row, COLUMNS))
		return;
	is_blocked = row[IS_SYNCHRONOUS] && (!row[ACKNOWLEDGED] || (row[WAITING] && row[ACKNOWLEDGED] == m->position));
	m->blocked_ticks = is_blocked ? m->blocked_ticks + 1 : 0;
	m->position = row[ACKNOWLEDGED];
	m->status.role = PG_STATUS_PRIMARY;
	m->status.is_synchronous = row[IS_SYNCHRONOUS];
	m->status.has_local_slots = row[LOGICAL] > (n->last && n->last->has_slots ? row[FAILOVER] : 0);
	m->status.has_problem[PG_PROBLEM_COMMITS_BLOCKED] = m->blocked_ticks >= BLOCKED_TICKS;
	/* Until this node has stored its record, the server may be one that the service leaves alone. */
	if (!m->has_record || n->record_token != (uint64_t)out_number(n->self, "token"))
		return;
	m->status.has_problem[PG_PROBLEM_ALONE] = pg_is_alone(n->last);
	note_slots(m, pg_keep_slots(n));
}

bool pg_lacks_wal(struct pg_node *n)
{
	struct pg_server *s = &n->server;
	struct buf text = BUF_INIT;
	uint64_t position;
	bool is_same = pg_has_file(s->statedir, PG_WAL_MISSING_FILE) &&
		       pg_read_file(s, s->statedir, PG_WAL_MISSING_FILE, &text) &&
		       pg_lsn_parse(buf_cstr(&text), &position) && position == n->copy.position;

	buf_deinit(&text);
	return is_same;
}

/* Compares the names of WAL segments without their timeline. pg_walfile_name() assigns the first byte of a segment to
 * the previous one before version 17, so it gets an odd position. */
static void look_for_wal(struct pg_node *n, const char *upstream)
{
	struct pg_server *s = &n->server;
	char sql[256], lsn[PG_LSN_SIZE];

	(void)snprintf(sql, sizeof(sql),
		"select min(substr(f, 9) collate \"C\") > substr(pg_walfile_name('%s'), 9) "
		"from pg_ls_dir('pg_wal', true, false) f where f ~ '^[0-9A-F]{24}$'",
		pg_lsn_print(n->copy.position | 1, lsn));
	if (!pg_query_remote(s, upstream, n->last->port, "", sql))
		return;
	if (strcmp(buf_cstr(&s->output), "t") != 0)
		pg_remove_file(s->statedir, PG_WAL_MISSING_FILE);
	else if (!pg_lacks_wal(n))
		write_state(n, PG_WAL_MISSING_FILE, pg_lsn_print(n->copy.position, lsn));
}

static void observe_standby(struct monitor *m, const struct pg_recovery *r)
{
	struct pg_node *n = m->n;
	const char *upstream = m->has_record ? pg_find_upstream(n) : NULL;
	bool is_current = m->has_record && n->last->system == n->copy.system && n->last->timeline == n->copy.timeline;
	/* Each attempt to connect looks like streaming for a moment. */
	bool is_stalled = upstream && n->copy.position == m->position && r->is_idle &&
			  (!r->is_streaming || n->copy.position < n->last->position);
	bool *has_problem = m->status.has_problem;

	m->stalled_ticks = is_stalled ? m->stalled_ticks + 1 : 0;
	m->position = n->copy.position;
	if (is_stalled && m->stalled_ticks % STALLED_TICKS == 0)
		look_for_wal(n, upstream);
	m->status.role = PG_STATUS_STANDBY;
	has_problem[PG_PROBLEM_REPLAY_STOPPED] = r->is_paused;
	has_problem[PG_PROBLEM_WAL_MISSING] = pg_lacks_wal(n);
	has_problem[PG_PROBLEM_NOT_STREAMING] =
		m->stalled_ticks >= STALLED_TICKS && !has_problem[PG_PROBLEM_WAL_MISSING];
	if (!is_current)
		return;
	m->status.has_lag = true;
	m->status.lag = n->last->position > r->replayed ? n->last->position - r->replayed : 0;
	m->status.is_synchronous = r->is_streaming && pg_set_has(&n->last->standbys, n->copy.name.text);
	if (upstream && r->is_streaming && !json_is_true(json_object_get(n->view, "paused")))
		note_slots(m, pg_drop_old_slots(n));
}

static void observe_copy(struct monitor *m)
{
	struct pg_node *n = m->n;
	struct pg_server *s = &n->server;
	struct pg_recovery r;

	if (pg_find_postmaster(s).is_stopping)
		pg_disconnect(s); /* a smart shutdown would wait for the session */
	m->status = (struct pg_status){.role = PG_STATUS_REBUILDING};
	if (pg_has_file(s->statedir, PG_REBUILDING_FILE))
		return;
	/* The record is read first, so that a standby that keeps up has no lag. */
	m->has_record = pg_load_view(n) && pg_load_record(n) && n->last;
	m->status.role = pg_find_postmaster(s).pid ? PG_STATUS_UNAVAILABLE : PG_STATUS_STOPPED;
	m->status.timeline = pg_read_timeline(s);
	m->status.has_problem[PG_PROBLEM_NEEDS_REBUILD] = pg_needs_rebuild(n);
	if (!n->self || !pg_load_copy(n) || !read_settings(s, &m->status) || !pg_load_recovery(n, &r))
		m->blocked_ticks = m->stalled_ticks = 0;
	else if (r.is_standby)
		observe_standby(m, &r);
	else
		observe_primary(m);
}

bool pg_do_monitor(struct pg_node *n)
{
	struct pg_server *s = &n->server;
	char line[PG_STATUS_SIZE], sent[PG_STATUS_SIZE] = "";
	struct monitor m = {.n = n};

	if (!pg_read_file(s, s->statedir, PG_SERVICE_FILE, &s->output) || strcmp(buf_cstr(&s->output), n->service) != 0)
		write_state(n, PG_SERVICE_FILE, n->service);
	do {
		observe_copy(&m);
		pg_status_encode(&m.status, line);
		if (strcmp(line, sent) != 0 && dprintf(STDOUT_FILENO, "%s\n", line) < 0)
			break;
		memcpy(sent, line, sizeof(sent));
	} while (poll(&(struct pollfd){.fd = STDOUT_FILENO}, 1, TICK_MS) <= 0);
	return true;
}
