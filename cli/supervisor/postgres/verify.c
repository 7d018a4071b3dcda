/* SPDX-License-Identifier: Apache-2.0 */
/* verify.c: the prerequisites of --postgres, each with its fix. */
#include <fnmatch.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/supervisor/postgres/in_place.h"
#include "cli/supervisor/postgres/obstacles.h"
#include "cli/supervisor/postgres/own_files.h"
#include "cli/supervisor/postgres/postgres.h"
#include "cli/supervisor/postgres/server.h"
#include "cli/supervisor/postgres/tree.h"
#include "cli/ui/out.h"

#define ADDRESSES_MAX 8 /* of this machine that are tried */
#define OBSTACLES_MAX 20 /* further files are named by the next run */
#define REWIND_FUNCTIONS                                                                                               \
	"pg_ls_dir(text, boolean, boolean), pg_stat_file(text, boolean), pg_read_binary_file(text), "                  \
	"pg_read_binary_file(text, bigint, bigint, boolean)"

struct verifier {
	struct cli *c;
	struct pg_server server;
	struct buf problems;
	unsigned count, obstacles;
	bool is_unreadable;
};

__attribute__((format(printf, 3, 4))) static void add_problem(
	struct verifier *v, const char *problem, const char *fix, ...)
{
	char text[2 * PATH_MAX];
	va_list args;

	va_start(args, fix);
	(void)vsnprintf(text, sizeof(text), fix, args);
	va_end(args);
	(void)buf_printf(&v->problems, "\n  %s\n    fix: %s", problem, text);
	v->count++;
}

/* Valid until the next program runs. */
static const char *get_setting(struct verifier *v, const char *name)
{
	if (!v->is_unreadable && !pg_read_setting(&v->server, name))
		v->is_unreadable = true;
	return v->is_unreadable ? "" : buf_cstr(&v->server.output);
}

static bool has_value(struct verifier *v, const char *name, const char *value)
{
	return strcmp(get_setting(v, name), value) == 0;
}

static void verify_settings(struct verifier *v, bool is_synchronous)
{
	static const struct {
		const char *name, *value, *problem;
	} required[] = {
		{"hot_standby", "on", "hot_standby is off, so a standby cannot report its position"},
		{"full_page_writes", "on", "full_page_writes is off, and pg_rewind needs it"},
		{"recovery_min_apply_delay", "0", "a delayed standby cannot take over"},
	};
	struct pg_server *s = &v->server;
	const char *names;

	if (!has_value(v, "wal_log_hints", "on") &&
		(!pg_read_control(s, "Data page checksum version") || strcmp(buf_cstr(&s->output), "0") == 0))
		add_problem(v, "pg_rewind needs wal_log_hints or data checksums",
			"ALTER SYSTEM SET wal_log_hints = on; then restart PostgreSQL");
	if (has_value(v, "wal_keep_size", "0"))
		add_problem(v, "wal_keep_size is 0, so the WAL that a standby or pg_rewind needs may be removed",
			"ALTER SYSTEM SET wal_keep_size = '1GB'; SELECT pg_reload_conf();");
	for (size_t i = 0; i < sizeof(required) / sizeof(required[0]); i++)
		if (!has_value(v, required[i].name, required[i].value))
			add_problem(v, required[i].problem, "ALTER SYSTEM SET %s = '%s'; then restart PostgreSQL",
				required[i].name, required[i].value);
	if (is_synchronous && !has_value(v, "synchronous_commit", "on") &&
		!has_value(v, "synchronous_commit", "remote_apply"))
		add_problem(v, "synchronous_commit does not wait for a standby's disk, as --synchronous requires",
			"ALTER SYSTEM SET synchronous_commit = on; SELECT pg_reload_conf();");
	names = get_setting(v, "primary_slot_name");
	if (names[0] && strncmp(names, PG_NAME_PREFIX, strlen(PG_NAME_PREFIX)) != 0)
		add_problem(v, "primary_slot_name is set, but that slot does not move to a new primary",
			"ALTER SYSTEM SET primary_slot_name = ''; then restart PostgreSQL");
	names = get_setting(v, "synchronous_standby_names");
	if (!is_synchronous && names[0] && !strstr(names, PG_NAME_PREFIX))
		add_problem(v, "synchronous_standby_names is set, but the service renames the standbys",
			"add --synchronous, or ALTER SYSTEM SET synchronous_standby_names = ''; SELECT "
			"pg_reload_conf();");
}

static void verify_start(struct verifier *v)
{
	struct pg_server *s = &v->server;
	char dir[PATH_MAX], mode[16] = "auto", *rest, *line;

	if (!s->cluster[0])
		return;
	(void)snprintf(dir, sizeof(dir), "/etc/postgresql/%s/%s", s->version, s->cluster);
	rest = pg_read_file(s, dir, "start.conf", &s->output) && s->output.len ? (char *)buf_cstr(&s->output) : NULL;
	while ((line = strsep(&rest, "\n")) && sscanf(line, " %15[a-z]", mode) != 1)
		;
	if (strcmp(mode, "manual") != 0)
		add_problem(v,
			strcmp(mode, "disabled") == 0 ? "start.conf keeps the service from starting a standby"
						      : "PostgreSQL starts at boot, without the lease",
			"echo manual > %s/start.conf && systemctl daemon-reload", dir);
}

/* ---- files ---- */

static bool report_obstacle(void *arg, const FTSENT *e, enum pg_obstacle kind)
{
	struct verifier *v = arg;
	struct pg_path path = pg_quote_path(e->fts_path);
	const char *user = v->server.user;
	char problem[PATH_MAX + 64];

	if (kind == PG_OBSTACLE_READ_ONLY && e->fts_info == FTS_F && pg_is_own_file(e->fts_name)) {
		out_note(v->c, "%s is read-only for %s; the service makes it writable for pg_rewind", path.text, user);
		return true;
	}
	if (kind == PG_OBSTACLE_LINK) {
		(void)snprintf(problem, sizeof(problem), "pg_rewind fails on the symbolic link %s", path.text);
		add_problem(v, problem, "use its target in PostgreSQL's settings, then: rm %s", path.text);
	} else {
		(void)snprintf(problem, sizeof(problem), "pg_rewind may not %s %s",
			kind == PG_OBSTACLE_UNREADABLE ? "read" : "write to", path.text);
		/* PostgreSQL refuses a key of its own user that others may read. */
		add_problem(v, problem, "chown -R %s %s && chmod -R u+rwX,go= %s", user, path.text, path.text);
	}
	return ++v->obstacles < OBSTACLES_MAX;
}

static void verify_files(struct verifier *v)
{
	struct pg_server *s = &v->server;

	(void)pg_find_obstacles(s, report_obstacle, v);
	if (in_place_has_replaced(s))
		add_problem(v, "pg_rewind would delete the old data that a rebuild has kept",
			"move it to another disk, or: rm -rf %s %s",
			pg_quote_path(pg_path_in(s->datadir, IN_PLACE_TOP).text).text,
			pg_quote_path(pg_path_in(s->datadir, "pg_wal/" IN_PLACE_TOP).text).text);
}

/* Only an unlogged relation has an init fork. Unlike a query, this covers every database and a stopped server. */
static bool has_init_fork(const char *dir)
{
	FTS *tree = fts_open((char *[]){(char *)dir, NULL}, FTS_LOGICAL | FTS_NOCHDIR, NULL);
	bool is_found = false;

	for (FTSENT *e; tree && !is_found && (e = fts_read(tree));)
		is_found = fnmatch("[0-9]*_init", e->fts_name, 0) == 0;
	if (tree)
		(void)fts_close(tree);
	return is_found;
}

static void warn_of_unlogged_tables(struct verifier *v)
{
	const char *datadir = v->server.datadir;

	if (pg_has_file(datadir, "standby.signal")) /* the primary of a service has it too */
		return;
	if (has_init_fork(pg_path_in(datadir, "base").text) || has_init_fork(pg_path_in(datadir, "pg_tblspc").text))
		out_note(v->c, "warning: adding the service empties the unlogged tables, and so does every failover; "
			       "to keep one: ALTER TABLE NAME SET LOGGED");
}

/* ---- access ---- */

struct addresses {
	char at[ADDRESSES_MAX][NI_MAXHOST];
	size_t count;
};

static void add_interfaces(struct addresses *a)
{
	struct ifaddrs *all;

	if (getifaddrs(&all))
		return;
	for (const struct ifaddrs *i = all; i && a->count < ADDRESSES_MAX; i = i->ifa_next)
		if (i->ifa_addr && (i->ifa_flags & (IFF_UP | IFF_LOOPBACK)) == IFF_UP &&
			getnameinfo(i->ifa_addr, sizeof(struct sockaddr_in6), a->at[a->count], NI_MAXHOST, NULL, 0,
				NI_NUMERICHOST) == 0 &&
			!strchr(a->at[a->count], '%'))
			a->count++;
	freeifaddrs(all);
}

static void list_addresses(struct verifier *v, struct addresses *ret)
{
	char *rest = (char *)get_setting(v, "listen_addresses"), *word;

	while (rest && rest[0] && (word = strsep(&rest, ", ")) && ret->count < ADDRESSES_MAX)
		if (strcmp(word, "*") == 0 || strcmp(word, "0.0.0.0") == 0 || strcmp(word, "::") == 0)
			add_interfaces(ret);
		else if (word[0] && strcmp(word, "localhost") != 0)
			(void)snprintf(ret->at[ret->count++], NI_MAXHOST, "%s", word);
}

/* Connects to this server as the other nodes will when it is the primary. The error is that of the first address. */
static bool try_access(struct verifier *v, const struct addresses *a, const char *options, const char *sql)
{
	uint32_t port = pg_find_postmaster(&v->server).port;
	char first[sizeof(v->server.error)] = "";

	for (size_t i = 0; i < a->count; i++) {
		if (pg_query_remote(&v->server, a->at[i], port, options, sql))
			return true;
		if (i == 0)
			memcpy(first, v->server.error, sizeof(first));
	}
	return pg_fail(&v->server, "%s", first);
}

static void verify_access(struct cli *c, struct verifier *v)
{
	struct pg_server *s = &v->server;
	struct buf conninfo = BUF_SECRET(0);
	struct addresses addresses = {0};
	const char *text = get_setting(v, "primary_conninfo");
	bool is_usable = text[0] && pg_conninfo_redirect(&conninfo, NULL, text, "localhost", 1, "p2pos") == 0;

	buf_deinit(&conninfo);
	if (!is_usable)
		add_problem(v,
			"primary_conninfo must name the replication user as keyword=value pairs, on the primary too",
			"ALTER SYSTEM SET primary_conninfo = 'user=USER'; and put the password into ~/.pgpass of %s",
			s->user);
	list_addresses(v, &addresses);
	if (addresses.count == 0)
		add_problem(v, "PostgreSQL does not listen on an address that the other servers can reach",
			"ALTER SYSTEM SET listen_addresses = '*'; then restart PostgreSQL");
	if (!pg_find_postmaster(s).accepts_connections) {
		out_note(c, "PostgreSQL is not running, so its access rules were not checked");
		return;
	}
	if (!pg_query(s, "select current_setting('is_superuser')", PG_QUERY_MS) ||
		(strcmp(buf_cstr(&s->output), "on") != 0 && !pg_fail(s, "the role %s is not a superuser", s->user)))
		add_problem(v, s->error, "make %s a superuser, and add to pg_hba.conf: local postgres %s peer", s->user,
			s->user);
	if (!is_usable || addresses.count == 0)
		return;
	if (!try_access(v, &addresses, "replication=true", "IDENTIFY_SYSTEM"))
		add_problem(
			v, s->error, "add to pg_hba.conf on every server: host replication USER SUBNET scram-sha-256");
	if (!try_access(v, &addresses, "",
		    "select bool_and(has_function_privilege(f, 'execute')) from "
		    "regexp_split_to_table('" REWIND_FUNCTIONS "', '(?<=\\)), ') f"))
		add_problem(v, s->error, "add to pg_hba.conf on every server: host postgres USER SUBNET scram-sha-256");
	else if (strcmp(buf_cstr(&s->output), "t") != 0)
		add_problem(v, "the user of primary_conninfo may not call the functions that pg_rewind needs",
			"on the primary, in the database postgres: GRANT EXECUTE ON FUNCTION " REWIND_FUNCTIONS
			" TO USER;");
}

int postgres_verify(struct cli *c, const char *datadir, int64_t synchronous)
{
	const char *hint = "the setup is described in docs/guides/postgresql.md";
	struct verifier v = {.c = c};
	bool is_open = pg_server_open(&v.server, datadir) && pg_read_setting(&v.server, "port");
	int code = CLI_OK;

	if (is_open) {
		verify_settings(&v, synchronous > 0);
		verify_start(&v);
		verify_files(&v);
		verify_access(c, &v);
		warn_of_unlogged_tables(&v);
	}
	pg_server_close(&v.server);
	if (!is_open || v.is_unreadable)
		code = out_fail(c, CLI_CONFIG, hint, "--postgres: %s", v.server.error);
	else if (v.count)
		code = out_fail(c, CLI_CONFIG, hint, "--postgres: %s does not meet %u prerequisite%s:%s", datadir,
			v.count, v.count == 1 ? "" : "s", buf_cstr(&v.problems));
	buf_deinit(&v.problems);
	return code;
}
