/* SPDX-License-Identifier: Apache-2.0 */
/* setup_role.c: the replication user. */
#include <stdio.h>
#include <string.h>

#include "cli/cmd/service/postgres/setup.h"
#include "cli/supervisor/postgres/checks/inspect.h"
#include "cli/ui/out.h"

#define DEFAULT_ROLE "repl"
#define NOT_SET_UP   "the role %s lacks the privileges that pg_rewind needs; run setup on the primary with --user %s"
#define REPLAY_MS    60000
#define POLL_MS      100
#define WRITABLE     "set transaction read write; " /* despite default_transaction_read_only */
/* The server gets only a hash of the password, but that would allow a dictionary attack. */
#define STOP_LOGGING                                                                                                   \
	"set log_statement = none; set log_min_error_statement = panic; set log_min_duration_statement = -1; "         \
	"set log_min_duration_sample = -1; set log_transaction_sample_rate = 0; set pgaudit.log = none; "              \
	"set pg_stat_statements.track_utility = off"

/* Standbys that exist already keep their role only if the primary gets the same. */
static void warn_of_other_role(struct setup *u)
{
	static const char sql[] =
		"select usename from pg_stat_replication r where usename <> '" DEFAULT_ROLE "' and "
		"pid not in (select active_pid from pg_replication_slots where active and plugin <> '')";
	struct pg_server *s = u->server;

	if (pg_find_postmaster(s).accepts_connections && pg_query(s, sql, PG_QUERY_MS) && s->output.len)
		out_note(u->c, "warning: a standby replicates as %.*s; to keep that role, name it with --user",
			(int)strcspn(buf_cstr(&s->output), "\n"), buf_cstr(&s->output));
}

bool setup_choose_role(struct setup *u)
{
	const char *wanted = cli_value(u->c, "user");
	struct pg_server *s = u->server;
	struct login *l = &u->login;

	if (!login_read_conninfo(s, l))
		return false;
	if (!l->has_conninfo && !wanted)
		warn_of_other_role(u);
	if (!l->has_conninfo)
		return login_use_role(s, l, bytes_str(wanted ? wanted : DEFAULT_ROLE));
	if (!wanted || strcmp(wanted, l->role) == 0)
		return true;
	/* Only a value that names nothing else can be replaced, such as that of an earlier setup. */
	if (u->is_managed || strchr(buf_cstr(&s->output), ' '))
		return pg_fail(
			s, "primary_conninfo already names the user %s; change it, or leave out --user", l->role);
	u->changes_user = true;
	l->has_conninfo = false;
	return login_use_role(s, l, bytes_str(wanted));
}

static bool create_role(struct setup *u)
{
	struct pg_server *s = u->server;
	struct buf sql = BUF_SECRET(0);
	bool ok;

	if (u->login.password.len == 0)
		return pg_fail(s, "the role %s needs a password; pass it with --password", u->login.role);
	if (setup_defer(u, "create the role %s for replication", u->login.role))
		return true;
	if (!pg_query(s, STOP_LOGGING, PG_QUERY_MS) || !pg_hash_password(s, buf_cstr(&u->login.password)))
		return false;
	(void)buf_printf(&sql, WRITABLE "create role \"%s\" login replication password '%s'", u->login.role,
		buf_cstr(&s->output));
	ok = pg_query(s, buf_cstr(&sql), PG_QUERY_MS);
	if (ok)
		(void)buf_printf(
			&u->undo_sql, WRITABLE "drop owned by \"%s\"; drop role \"%s\"", u->login.role, u->login.role);
	buf_deinit(&sql);
	pg_disconnect(s);
	return ok;
}

/* Grants only what is missing, so that a failure revokes no more than that. */
static bool grant_privileges(struct setup *u)
{
	const char *role = u->login.role;
	struct pg_server *s = u->server;
	struct buf sql = BUF_INIT, undo = BUF_INIT;
	bool ok;

	(void)buf_printf(&sql,
		"select 'execute on function ' || f from " PG_REWIND_TABLE
		" f where not has_function_privilege('%s', f, "
		"'execute') union select 'connect on database postgres' where not has_database_privilege('%s', "
		"'postgres', 'connect')",
		role, role);
	ok = pg_query(s, buf_cstr(&sql), PG_QUERY_MS);
	buf_reset(&sql);
	for (char *rest = ok && s->output.len ? (char *)buf_cstr(&s->output) : NULL, *row;
		(row = strsep(&rest, "\n"));) {
		(void)buf_printf(&sql, WRITABLE "grant %s to \"%s\";", row, role);
		(void)buf_printf(&undo, WRITABLE "revoke %s from \"%s\";", row, role);
	}
	ok = ok && (sql.len == 0 || pg_query(s, buf_cstr(&sql), PG_QUERY_MS));
	if (ok && u->undo_sql.len == 0)
		buf_swap(&u->undo_sql, &undo);
	buf_deinit(&sql);
	buf_deinit(&undo);
	return ok;
}

enum role_column { IS_STANDBY, EXISTS, MAY_REPLICATE, MAY_REWIND, COLUMNS };

static bool read_role(struct setup *u, uint64_t ret_row[COLUMNS])
{
	struct pg_server *s = u->server;
	char sql[1024];

	(void)snprintf(sql, sizeof(sql),
		"select pg_is_in_recovery()::int, count(*), "
		"count(*) filter (where rolcanlogin and (rolreplication or rolsuper)), "
		"coalesce(bool_and(has_function_privilege(oid, f, 'execute') and "
		"has_database_privilege(oid, 'postgres', 'connect'))::int, 0) "
		"from pg_roles, " PG_REWIND_TABLE " f where rolname = '%s'",
		u->login.role);
	return pg_query(s, sql, PG_QUERY_MS) && pg_parse_numbers(s, buf_cstr(&s->output), ret_row, COLUMNS);
}

/* With --from, the primary is known to have the role. A script may have set it up only a moment ago. */
static bool await_role(struct setup *u)
{
	const char *role = u->login.role;
	uint64_t row[COLUMNS];

	if (!u->source.host[0])
		return pg_fail(u->server, NOT_SET_UP, role, role);
	out_note(u->c, "waiting until this standby has replayed the role %s", role);
	for (int64_t until = cli_clock_ms() + REPLAY_MS; cli_clock_ms() < until; cli_pause_ms(POLL_MS)) {
		if (!read_role(u, row))
			return false;
		if (row[MAY_REWIND])
			return true;
	}
	return pg_fail(u->server, "this standby has not replayed the role %s; it must follow the primary first", role);
}

bool setup_create_role(struct setup *u)
{
	struct pg_server *s = u->server;
	uint64_t row[COLUMNS];

	if (u->needs_copy)
		return true;
	if (!pg_find_postmaster(s).accepts_connections) {
		if (pg_has_file(s->datadir, "standby.signal"))
			return true;
		if (setup_defer(u, "create the role %s for replication and pg_rewind, unless it exists", u->login.role))
			return true;
	}
	if (!read_role(u, row))
		return false;
	if (row[IS_STANDBY])
		return row[MAY_REWIND] || await_role(u);
	/* It may be an application's role, which must not get to read every file. */
	if (row[EXISTS] && !row[MAY_REPLICATE])
		return pg_fail(
			s, "the role %s lacks LOGIN or REPLICATION; name another one with --user", u->login.role);
	if (!row[EXISTS] && !create_role(u))
		return false;
	if (row[MAY_REWIND] ||
		setup_defer(u, "let %s connect to the database postgres and read the data files, as pg_rewind requires",
			u->login.role))
		return true;
	return grant_privileges(u);
}

/* ---- the source ---- */

static void put_credentials(struct setup *u, struct buf *out)
{
	(void)buf_printf(out, "connect_timeout=8 user=%s%s", u->login.role, u->login.password.len ? " password=" : "");
	for (const char *p = buf_cstr(&u->login.password); *p; p++)
		(void)buf_printf(out, "\\%c", *p);
}

bool setup_query_source(struct setup *u, const char *options, const char *sql)
{
	struct buf all = BUF_SECRET(0);
	bool ok;

	put_credentials(u, &all);
	(void)buf_printf(&all, " %s", options);
	ok = pg_query_remote(u->server, u->source.host, u->source.port, buf_cstr(&all), sql);
	buf_deinit(&all);
	return ok;
}

bool setup_identify_source(struct setup *u, uint64_t *ret_system)
{
	struct pg_server *s = u->server;
	const char *role = u->login.role;

	if (!login_check_passfile(s, &u->login, u->source.host, u->source.port))
		return pg_fail(s, "%s\n  fix: %s", s->error, u->login.fix);
	if (!setup_query_source(u, "replication=true", "IDENTIFY_SYSTEM") ||
		!setup_query_source(u, "", PG_REWIND_QUERY))
		return pg_fail(s,
			"cannot log in to the primary, which must be set up first, with --user %s, the same "
			"password and a --network that has this server: %s",
			role, s->error);
	if (strcmp(buf_cstr(&s->output), "t") != 0)
		return pg_fail(s, NOT_SET_UP, role, role);
	return setup_query_source(u, "", "select system_identifier from pg_control_system()") &&
	       pg_parse_numbers(s, buf_cstr(&s->output), ret_system, 1);
}

bool setup_check_copy(struct setup *u)
{
	struct buf options = BUF_SECRET(0);
	bool ok;

	put_credentials(u, &options);
	ok = postgres_check_first_copy(u->server, &u->source, buf_cstr(&options));
	buf_deinit(&options);
	return ok;
}
