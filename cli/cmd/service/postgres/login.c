/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cmd/service/postgres/login.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/text.h"
#include "proto/tls/scram.h"

#define ROLE_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-."
#define SET_FIX(l, ...) (void)snprintf((l)->fix, sizeof((l)->fix), __VA_ARGS__)

bool login_use_role(struct pg_server *s, struct login *l, struct bytes name)
{
	if (text_copy(l->role, sizeof(l->role), name) && name.len > 0 && strspn(l->role, ROLE_CHARACTERS) == name.len &&
		strcmp(l->role, "all") != 0)
		return true;
	return pg_fail(s, "the replication user must be 1 to 63 of A-Z a-z 0-9 . _ -, and not 'all'");
}

bool login_read_conninfo(struct pg_server *s, struct login *l)
{
	struct buf pairs = BUF_SECRET(0), password = BUF_SECRET(0);
	const char *name;
	bool ok = pg_read_setting(s, "primary_conninfo");

	l->has_conninfo = ok && s->output.len > 0;
	if (!l->has_conninfo)
		return ok;
	(void)buf_put_str(&pairs, " ");
	ok = pg_conninfo_redirect(&pairs, &password, buf_cstr(&s->output), "localhost", 1, "p2pos") == 0 ||
	     pg_fail(s, "primary_conninfo must name the replication user as keyword=value pairs");
	name = strstr(buf_cstr(&pairs), " passfile=");
	l->has_own_password = password.len > 0 || (name && !strstr(name, pg_path_in(s->home, ".pgpass").text));
	name = strstr(buf_cstr(&pairs), " user=");
	name = name ? name + strlen(" user=") : s->user;
	ok = ok &&
	     login_use_role(s, l,
		     name[0] == '\'' ? bytes_of(name + 1, strcspn(name + 1, "'")) : bytes_of(name, strcspn(name, " ")));
	buf_deinit(&pairs);
	buf_deinit(&password);
	return ok;
}

/* ---- .pgpass ---- */

/* Takes the first entry for host, port, database and user, as libpq does. Returns its line number, or 0. */
static unsigned find_entry(struct pg_server *s, const char *const key[4], bool allows_wildcards, struct buf *out)
{
	char *rest =
		pg_read_file(s, s->home, ".pgpass", &s->output) && s->output.len ? (char *)buf_cstr(&s->output) : NULL;

	for (unsigned number = 1; rest; number++) {
		char *line = strsep(&rest, "\n");

		for (int i = 0; i < 4 && line; i++) {
			const char *field = strsep(&line, ":");

			if (strcmp(field, key[i]) != 0 && !(allows_wildcards && strcmp(field, "*") == 0))
				line = NULL;
		}
		for (const char *p = line; p && !strchr(":\r", *p); p++) {
			p += p[0] == '\\' && p[1];
			(void)buf_put_u8(out, (uint8_t)*p);
		}
		if (line)
			return number;
	}
	return 0;
}

/* Only an entry for every host counts, because every server can become the primary. */
void login_read_password(struct pg_server *s, const struct login *l, struct buf *out)
{
	(void)find_entry(s, (const char *[]){"*", "*", "*", l->role}, false, out);
}

bool login_check_passfile(struct pg_server *s, struct login *l, const char *host, uint32_t port)
{
	struct buf found = BUF_SECRET(0);
	unsigned number = 0;
	char text[16];

	(void)snprintf(text, sizeof(text), "%u", port);
	for (int i = 0; i < 2 && !number && l->password.len && !l->has_own_password; i++) {
		buf_reset(&found);
		number = find_entry(
			s, (const char *[]){host, text, i ? "postgres" : "replication", l->role}, true, &found);
		if (bytes_eq(buf_bytes(&found), buf_bytes(&l->password)))
			number = 0;
	}
	buf_deinit(&found);
	if (!number)
		return true;
	SET_FIX(l, "replace the wildcards of that line by the host and user that it is meant for, or delete it");
	return pg_fail(s, "line %u of %s/.pgpass matches %s first, and has another password", number, s->home, l->role);
}

/* ---- the server ---- */

enum { METHOD, PLACE, IS_PLANNED, EXISTS, IS_EXPIRED, MAY_LOG_IN, MAY_CONNECT, VERIFIER, COLUMNS };

/* One row, with the first rule that matches. A rule for a host name counts only if it admits the client. */
static bool query_login(
	struct pg_server *s, const struct login *l, const char *address, const char *database, bool has_tls)
{
	struct buf sql = BUF_INIT;
	bool ok;

	(void)buf_printf(&sql,
		"with c as (select '%s'::inet ip, '%s'::name u, '%s'::text d, %s and current_setting('ssl')::bool tls) "
		"select auth_method, 'line ' || line_number || ' of ' || file, ip <<= any (array[null",
		strncmp(address, "127.", strlen("127.")) == 0 ? "127.0.0.1" : address, l->role, database,
		has_tls ? "true" : "false");
	for (int i = 0; l->plan && cli_value_at(l->plan, "network", i); i++)
		(void)buf_printf(&sql, ", '%s'", cli_value_at(l->plan, "network", i));
	(void)buf_put_str(&sql,
		"]::inet[]), r.oid is not null, rolvaliduntil < now(), "
		"rolcanlogin and (rolsuper or rolreplication and rolconnlimit <> 0), "
		"has_database_privilege(r.oid, 'postgres', 'connect'), rolpassword "
		"from c left join pg_authid r on rolname = u left join lateral (select auth_method, line_number, "
		"coalesce(to_jsonb(h) ->> 'file_name', current_setting('hba_file')) file from pg_hba_file_rules h "
		"where type in ('host', 'hostnogssenc', case when tls then 'hostssl' else 'hostnossl' end) "
		"and (d = any (database) or d <> 'replication' and 'all' = any (database)) "
		"and exists (select from unnest(user_name) n where n in ('all', u) or n in (select '+' || g.rolname "
		"from pg_roles g where not r.rolsuper and pg_has_role(r.oid, g.oid, 'member')) "
		"or case when n like '/%' then u ~ substr(n, 2) end) "
		"and case when netmask is null then address in ('all', 'samehost', 'samenet') "
		"or address <> 'localhost' and auth_method in ('trust', 'md5', 'scram-sha-256') "
		"when family(address::inet) = family(ip) then address::inet & netmask::inet = ip & netmask::inet end "
		"limit 1) rule on true");
	ok = pg_query(s, buf_cstr(&sql), PG_QUERY_MS);
	buf_deinit(&sql);
	return ok;
}

static bool check_password(struct pg_server *s, struct login *l, const char *method, char *const *row)
{
	SET_FIX(l, "in psql on the primary: SET password_encryption = 'scram-sha-256'; and then \\password %s",
		l->role);
	if (!row[VERIFIER][0])
		return pg_fail(s, "the role %s has no password", l->role);
	if (strcmp(method, "scram-sha-256") == 0 && strncmp(row[VERIFIER], "md5", strlen("md5")) == 0)
		return pg_fail(
			s, "the role %s has an MD5 password, which a scram-sha-256 rule does not accept", l->role);
	if (l->password.len && !l->has_own_password &&
		scram_is_wrong_password(row[VERIFIER], l->role, buf_cstr(&l->password)))
		return pg_fail(s, "the role %s has another password than --password or %s/.pgpass", l->role, s->home);
	SET_FIX(l, "on the primary: ALTER ROLE \"%s\" VALID UNTIL 'infinity';", l->role);
	return row[IS_EXPIRED][0] != 't' || pg_fail(s, "the password of the role %s has expired", l->role);
}

static bool check_row(struct pg_server *s, struct login *l, const char *address, const char *database, char *const *row)
{
	const char *method = !row[METHOD][0] && row[IS_PLANNED][0] == 't' ? "scram-sha-256" : row[METHOD];
	bool uses_password = method[0] && strstr("scram-sha-256 md5 password", method), exists = row[EXISTS][0] == 't';
	/* An operator's own role may have a certificate, for example. */
	bool may_work = uses_password || strcmp(method, "trust") == 0 || (exists && !strstr("reject ident", method));

	if (!method[0]) {
		SET_FIX(l, "run setup with a --network that has the address of every server");
		return pg_fail(s, "no rule of pg_hba.conf admits %s from %s to '%s'", l->role, address, database);
	}
	if (!may_work) {
		SET_FIX(l, "insert before that line: host replication,postgres %s %s scram-sha-256", l->role,
			l->plan && cli_value(l->plan, "network") ? cli_value(l->plan, "network") : "SUBNET");
		return pg_fail(s, "%s is the first rule that matches %s from %s, and its method is %s", row[PLACE],
			l->role, address, method);
	}
	if (!exists) {
		SET_FIX(l, "run setup on the primary with --user %s", l->role);
		return l->plan || pg_fail(s, "the role %s does not exist", l->role);
	}
	if (row[MAY_LOG_IN][0] != 't') {
		SET_FIX(l, "on the primary: ALTER ROLE \"%s\" LOGIN REPLICATION CONNECTION LIMIT -1;", l->role);
		return pg_fail(s, "the role %s lacks LOGIN or REPLICATION, or its connection limit is 0", l->role);
	}
	if (row[MAY_CONNECT][0] != 't' && !l->plan && strcmp(database, "postgres") == 0) {
		SET_FIX(l, "on the primary: GRANT CONNECT ON DATABASE postgres TO \"%s\";", l->role);
		return pg_fail(s, "the role %s lacks the privilege CONNECT on the database postgres", l->role);
	}
	return !uses_password || check_password(s, l, method, row);
}

bool login_check(struct pg_server *s, struct login *l, const char *address, const char *database)
{
	bool ok = false;

	if (!login_check_passfile(s, l, address, pg_find_postmaster(s).port))
		return false;
	/* By default, libpq tries both. The cause with TLS is reported. */
	for (int has_tls = 0; has_tls < 2 && !ok; has_tls++) {
		char *rest, *row[COLUMNS];

		ok = !query_login(s, l, address, database, has_tls);
		rest = (char *)buf_cstr(&s->output);
		for (int i = 0; i < COLUMNS; i++)
			row[i] = strsep(&rest, "|");
		ok = ok || !row[VERIFIER] || check_row(s, l, address, database, row);
	}
	return ok;
}
