/* SPDX-License-Identifier: Apache-2.0 */
/* setup_role.c: the replication user. */
#include <stdio.h>
#include <string.h>

#include "cli/supervisor/postgres/admin/setup.h"
#include "cli/supervisor/postgres/inspect.h"
#include "proto/base/text.h"

#define DEFAULT_ROLE "repl"
/* These need no escaping in SQL, pg_hba.conf, .pgpass or a connection string. */
#define ROLE_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-."
/* The server gets only a hash of the password, but that would allow a dictionary attack. */
#define STOP_LOGGING                                                                                                   \
	"set log_statement = none; set log_min_error_statement = panic; set log_min_duration_statement = -1; "         \
	"set log_min_duration_sample = -1; set log_transaction_sample_rate = 0; set pgaudit.log = none; "              \
	"set pg_stat_statements.track_utility = off"

static bool use_role(struct setup *u, struct bytes name)
{
	if (text_copy(u->role, sizeof(u->role), name) && name.len > 0 && strspn(u->role, ROLE_CHARACTERS) == name.len &&
		strcmp(u->role, "all") != 0)
		return true;
	return pg_fail(u->server, "the replication user must be 1 to 63 of A-Z a-z 0-9 . _ -, and not 'all'");
}

static bool use_role_of(struct setup *u, const char *conninfo)
{
	struct buf pairs = BUF_SECRET(0), password = BUF_SECRET(0);
	const char *name;
	bool ok;

	(void)buf_put_str(&pairs, " ");
	ok = pg_conninfo_redirect(&pairs, &password, conninfo, "localhost", 1, "p2pos") == 0 ||
	     setup_refuse(u, PG_NEED_CONNINFO);
	name = strstr(buf_cstr(&pairs), " user=");
	name = name ? name + strlen(" user=") : u->server->user;
	ok = ok && use_role(u, name[0] == '\'' ? bytes_of(name + 1, strcspn(name + 1, "'"))
					       : bytes_of(name, strcspn(name, " ")));
	buf_deinit(&pairs);
	buf_deinit(&password);
	return ok;
}

bool setup_choose_role(struct setup *u)
{
	const char *wanted = cli_value(u->c, "user");
	struct pg_server *s = u->server;

	if (!pg_read_setting(s, "primary_conninfo"))
		return false;
	u->has_conninfo = s->output.len > 0;
	if (!u->has_conninfo)
		return use_role(u, bytes_str(wanted ? wanted : DEFAULT_ROLE));
	if (!use_role_of(u, buf_cstr(&s->output)))
		return false;
	return !wanted || strcmp(wanted, u->role) == 0 ||
	       pg_fail(s, "primary_conninfo already names the user %s; change it, or leave out --user", u->role);
}

static bool create_role(struct setup *u)
{
	struct pg_server *s = u->server;
	struct buf sql = BUF_SECRET(0);
	bool ok;

	if (u->password.len == 0)
		return pg_fail(s, "the role %s needs a password; pass it with --password", u->role);
	if (setup_defer(u, "create the role %s for replication", u->role))
		return true;
	if (!pg_query(s, STOP_LOGGING, PG_QUERY_MS) || !pg_hash_password(s, buf_cstr(&u->password)))
		return false;
	(void)buf_printf(&sql, "create role \"%s\" login replication password '%s'", u->role, buf_cstr(&s->output));
	ok = pg_query(s, buf_cstr(&sql), PG_QUERY_MS);
	buf_deinit(&sql);
	pg_disconnect(s);
	return ok;
}

bool setup_create_role(struct setup *u)
{
	enum { IS_STANDBY, EXISTS, MAY_REPLICATE, MAY_REWIND, COLUMNS };
	struct pg_server *s = u->server;
	uint64_t row[COLUMNS];
	char sql[1024];

	if (u->needs_copy)
		return true;
	if (!pg_find_postmaster(s).accepts_connections) {
		if (pg_has_file(s->datadir, "standby.signal"))
			return true;
		if (setup_defer(u, "create the role %s for replication and pg_rewind, unless it exists", u->role))
			return true;
	}
	(void)snprintf(sql, sizeof(sql),
		"select pg_is_in_recovery()::int, count(*), "
		"count(*) filter (where rolcanlogin and (rolreplication or rolsuper)), "
		"coalesce(bool_and(has_function_privilege(oid, f, 'execute'))::int, 0) "
		"from pg_roles, " PG_REWIND_TABLE " f where rolname = '%s'",
		u->role);
	if (!pg_query(s, sql, PG_QUERY_MS) || !pg_parse_numbers(s, buf_cstr(&s->output), row, COLUMNS))
		return false;
	if (row[IS_STANDBY])
		return true;
	/* It may be an application's role, which must not get to read every file. */
	if (row[EXISTS] && !row[MAY_REPLICATE])
		return pg_fail(s, "the role %s lacks LOGIN or REPLICATION; name another one with --user", u->role);
	if (!row[EXISTS] && !create_role(u))
		return false;
	if (row[MAY_REWIND] || setup_defer(u, "let %s read the database's files, as pg_rewind requires", u->role))
		return true;
	(void)snprintf(sql, sizeof(sql), "grant execute on function " PG_REWIND_FUNCTIONS " to \"%s\"", u->role);
	return pg_query(s, sql, PG_QUERY_MS);
}

bool setup_identify_source(struct setup *u, uint64_t *ret_system)
{
	static const char sql[] = "select system_identifier from pg_control_system()";
	struct pg_server *s = u->server;
	struct buf options = BUF_SECRET(0);
	bool ok;

	(void)buf_printf(&options, "connect_timeout=8 user=%s%s", u->role, u->password.len ? " password=" : "");
	for (const char *p = buf_cstr(&u->password); *p; p++)
		(void)buf_printf(&options, "\\%c", *p);
	ok = pg_query_remote(s, u->source.host, u->source.port, buf_cstr(&options), sql) ||
	     pg_fail(s, "cannot log in to the primary, which must be set up first, with the same password: %s",
		     s->error);
	buf_deinit(&options);
	return ok && pg_parse_numbers(s, buf_cstr(&s->output), ret_system, 1);
}
