/* SPDX-License-Identifier: Apache-2.0 */
/* verify.c: checks the prerequisites once, also for a stopped server, and prints each fix. */
#include <fnmatch.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/cmd/service/postgres/command.h"
#include "cli/cmd/service/postgres/login.h"
#include "cli/supervisor/postgres/server/in_place.h"
#include "cli/supervisor/postgres/checks/inspect.h"
#include "cli/supervisor/postgres/checks/inventory.h"
#include "cli/supervisor/postgres/server/server.h"
#include "cli/supervisor/postgres/server/tree.h"
#include "cli/ui/out.h"
#include "proto/base/number.h"

#define HINT_SIZE           (2 * PATH_MAX)
#define ADDRESSES_MAX 8 /* of this machine that are tried */
#define OBSTACLES_MAX 20 /* further files are named by the next run */
#define TRIGGER_VERSION_MAX 15 /* the last with promote_trigger_file */

struct verifier {
	struct cli *c;
	struct pg_server server;
	struct buf problems;
	unsigned count, obstacles;
	struct pg_site site;
	struct pg_checks checks;
	struct pg_inventory inventory;
	struct login *planned; /* may be NULL */
	bool is_setup, must_keep_rows, is_unreadable, can_set_up;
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

void postgres_format_fix(struct buf *out, const struct pg_server *s, const char *fix)
{
	while (*fix) {
		if (strncmp(fix, "OWNER", strlen("OWNER")) == 0) {
			(void)buf_put_str(out, s->user);
			fix += strlen("OWNER");
		} else if (strncmp(fix, "VERSION/CLUSTER", strlen("VERSION/CLUSTER")) == 0) {
			(void)buf_printf(out, "%s/%s", s->version, s->cluster);
			fix += strlen("VERSION/CLUSTER");
		} else {
			(void)buf_put_u8(out, (uint8_t)*fix++);
		}
	}
}

/* `error` may be NULL. */
static void report_need(struct verifier *v, enum pg_need need, const char *error)
{
	bool is_full = error && v->server.refusal == PG_REFUSAL_FULL;
	const struct pg_prerequisite *p = pg_prerequisite(is_full ? PG_NEED_CONNECTIONS : need);
	struct buf fix = BUF_INIT;

	postgres_format_fix(&fix, &v->server, p->fix);
	v->can_set_up |= p->remedy != PG_REMEDY_BY_HAND;
	/* A failover works without fsync, and scripts for test systems rely on the exit code. */
	if (need == PG_NEED_FSYNC || (p->may_be_intended && v->site.is_new))
		out_note(v->c, "warning: %s", p->problem);
	else
		add_problem(v, error ? error : p->problem, "%s", buf_cstr(&fix));
	buf_deinit(&fix);
}

static void check_stopped_server(struct verifier *v)
{
	struct pg_server *s = &v->server;

	v->site.has_checksums = pg_has_checksums(s);
	for (enum pg_need need = 0; need < PG_NEEDS; need++) {
		const struct pg_prerequisite *p = pg_prerequisite(need);

		if (need == PG_NEED_NO_TRIGGER && number_first(s->version) > TRIGGER_VERSION_MAX)
			continue;
		if (p->setting && !p->is_relative)
			pg_check_setting(&v->checks, &v->site, p->setting, get_setting(v, p->setting));
	}
}

static void verify_settings(struct verifier *v)
{
	struct pg_server *s = &v->server;

	if (pg_find_postmaster(s).accepts_connections && !pg_inspect_server(s, &v->site, &v->checks, NULL))
		report_need(v, PG_NEED_LOGIN, s->error);
	if (!v->checks.is_known)
		check_stopped_server(v);
	else if (pg_take_inventory(s, &v->inventory) && v->inventory.reported.collations[0])
		v->checks.unmet |= PG_BIT(PG_NEED_COLLATIONS);
	pg_disconnect(s); /* the scan has ended in another database */
	if (!v->is_setup && !pg_starts_manually(s))
		v->checks.unmet |= PG_BIT(PG_NEED_MANUAL_START);
	for (enum pg_need need = 0; need < PG_NEEDS; need++)
		if (need != PG_NEED_LOGIN && (v->checks.unmet & PG_BIT(need)))
			report_need(v, need, NULL);
}

/* ---- files ---- */

static bool report_obstacle(void *arg, const FTSENT *e, enum pg_obstacle kind)
{
	struct verifier *v = arg;
	struct pg_path path = pg_quote_path(e->fts_path);
	const char *user = v->server.user;
	char problem[PATH_MAX + 64];

	if (pg_is_harmless(e, kind)) {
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

/* Only an unlogged relation has an init fork, and only that of a table is empty. */
static bool is_filled_unlogged_table(const FTSENT *e)
{
	struct pg_path rows;
	struct stat st;

	if (e->fts_info != FTS_F || e->fts_statp->st_size > 0 || fnmatch("[0-9]*_init", e->fts_name, 0) != 0)
		return false;
	(void)snprintf(rows.text, sizeof(rows.text), "%.*s", (int)(e->fts_pathlen - strlen("_init")), e->fts_path);
	return stat(rows.text, &st) == 0 && st.st_size > 0;
}

/* Unlike a query, this covers a stopped server, and a database that refuses connections. */
static bool has_unlogged_rows(const char *datadir)
{
	struct pg_path base = pg_path_in(datadir, "base"), others = pg_path_in(datadir, "pg_tblspc");
	FTS *tree = fts_open((char *[]){base.text, others.text, NULL}, FTS_LOGICAL | FTS_NOCHDIR, NULL);
	bool is_found = false;

	for (FTSENT *e; tree && !is_found && (e = fts_read(tree));)
		is_found = is_filled_unlogged_table(e);
	if (tree)
		(void)fts_close(tree);
	return is_found;
}

/* The service promotes its first primary to a new timeline, and PostgreSQL ends every recovery by emptying them. */
static void verify_unlogged_tables(struct verifier *v)
{
	const char *names = v->inventory.unlogged;
	struct pg_server *s = &v->server;
	char problem[sizeof(v->inventory.unlogged) + 96];

	if (pg_has_file(s->datadir, "standby.signal")) /* the primary of a service has it too */
		return;
	if (!has_unlogged_rows(s->datadir))
		return;
	if (pg_query(s, PG_ACCEPTED_SQL, PG_QUERY_MS) && pg_is_listed(buf_cstr(&s->output), PG_UNLOGGED))
		return;
	(void)snprintf(problem, sizeof(problem), "adding the service, a move or a failover empties the unlogged tables%s%s",
		names[0] ? ": " : "", names);
	if (v->must_keep_rows)
		add_problem(v, problem, "accept the loss with --yes, or keep each: ALTER TABLE NAME SET LOGGED");
	else
		out_note(v->c, "warning: %s; to keep one: ALTER TABLE NAME SET LOGGED", problem);
}

/* ---- access ---- */

struct addresses {
	char at[ADDRESSES_MAX][NI_MAXHOST];
	size_t count;
	const char *name; /* that the server's certificate must have; NULL: the address */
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
	char all[] = "*", *word;
	char *rest = v->planned && v->planned->will_listen ? all : (char *)get_setting(v, "listen_addresses");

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
		char named[NI_MAXHOST + 64];

		(void)snprintf(named, sizeof(named), "hostaddr=%s %s", a->at[i], options);
		if (pg_query_remote(&v->server, a->name ? a->name : a->at[i], port, a->name ? named : options, sql))
			return true;
		if (i == 0)
			memcpy(first, v->server.error, sizeof(first));
	}
	return pg_fail(&v->server, "%s", first);
}

/* Replaces the addresses by those of --replication-address. Returns false with an error. */
static bool resolve_name(struct pg_server *s, const struct definition *d, struct addresses *a)
{
	struct addresses found = {.name = d->replication_address};
	struct addrinfo *all;
	int err = getaddrinfo(found.name, NULL, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &all);

	if (err)
		return pg_fail(s, "cannot resolve %s: %s", found.name, gai_strerror(err));
	for (const struct addrinfo *i = all; i && found.count < ADDRESSES_MAX; i = i->ai_next)
		if (getnameinfo(i->ai_addr, i->ai_addrlen, found.at[found.count], NI_MAXHOST, NULL, 0, NI_NUMERICHOST) == 0)
			found.count++;
	freeaddrinfo(all);
	for (size_t i = 0; i < found.count; i++)
		if (definition_has_virtual_ip(d, found.at[i]))
			return pg_fail(s, "%s is a name of the virtual IP", found.name);
	/* Debian's /etc/hosts gives a server's own name this address, at which PostgreSQL need not listen. */
	if (strcmp(found.at[0], "127.0.1.1") == 0)
		for (size_t i = 0; i < a->count && found.count < ADDRESSES_MAX; i++)
			memcpy(found.at[found.count++], a->at[i], NI_MAXHOST);
	*a = found;
	return true;
}

/* Would another --replication-address help? A server that refuses the login says FATAL. */
static bool is_address_error(const char *error, const struct addresses *a)
{
	if (strstr(error, "server certificate for"))
		return true;
	return a->name && !strstr(error, "FATAL") && !strstr(error, "password") && !strstr(error, "certificate");
}

static bool reaches_other_server(struct verifier *v, const struct addresses *a)
{
	static const char sql[] = "select extract(epoch from pg_postmaster_start_time())";
	struct pg_server *s = &v->server;
	char started[64];

	if (!pg_query(s, sql, PG_QUERY_MS))
		return false;
	(void)snprintf(started, sizeof(started), "%s", buf_cstr(&s->output));
	return try_access(v, a, "", sql) && strcmp(buf_cstr(&s->output), started) != 0;
}

static void report_address(struct verifier *v, const char *problem)
{
	add_problem(v, problem,
		"set --replication-address to a name or address of this server at which PostgreSQL listens; "
		"with sslmode=verify-full, it must be in the server's certificate");
}

/* Reports the cause if no address allows the login. That of the first one is the most likely. */
static bool report_login(struct verifier *v, struct login *l, const struct addresses *a, const char *database)
{
	for (size_t i = a->count; i-- > 0;)
		if (login_check(&v->server, l, a->at[i], database))
			return false;
	if (!strstr(buf_cstr(&v->problems), v->server.error))
		add_problem(v, v->server.error, "%s", l->fix);
	return true;
}

/* PostgreSQL tells a client little about why it has refused the login. */
static void explain_failure(struct verifier *v, const struct addresses *a, enum pg_need need)
{
	struct pg_server *s = &v->server;
	struct login l = {.password = BUF_SECRET(0)};
	enum pg_refusal refusal = s->refusal;
	char error[sizeof(s->error)];
	bool has_role;

	memcpy(error, s->error, sizeof(error));
	has_role = refusal != PG_REFUSAL_FULL && login_read_conninfo(s, &l);
	login_read_password(s, &l, &l.password);
	if (!has_role || !report_login(v, &l, a, need == PG_NEED_REPLICATION ? "replication" : "postgres")) {
		s->refusal = refusal;
		report_need(v, need, error);
	}
	v->can_set_up = true;
	buf_deinit(&l.password);
}

static void verify_access(struct cli *c, struct verifier *v, const struct definition *d)
{
	struct pg_server *s = &v->server;
	struct addresses addresses = {0};

	if (v->checks.unmet & (PG_BIT(PG_NEED_CONNINFO) | PG_BIT(PG_NEED_LISTEN)))
		return;
	list_addresses(v, &addresses);
	if (addresses.count == 0) {
		report_need(v, PG_NEED_LISTEN, NULL);
		return;
	}
	if (d->replication_address && !resolve_name(s, d, &addresses)) {
		report_address(v, s->error);
		return;
	}
	if (!pg_find_postmaster(s).accepts_connections) {
		out_note(c, "PostgreSQL is not running, so its access rules were not checked");
		return;
	}
	if (v->planned) {
		(void)(report_login(v, v->planned, &addresses, "replication") ||
			report_login(v, v->planned, &addresses, "postgres"));
		return;
	}
	if (!try_access(v, &addresses, "replication=true", "IDENTIFY_SYSTEM")) {
		if (is_address_error(s->error, &addresses)) {
			report_address(v, s->error);
			return;
		}
		explain_failure(v, &addresses, PG_NEED_REPLICATION);
	}
	if (addresses.name && reaches_other_server(v, &addresses))
		report_address(v, "another server answers at the replication address");
	if (!try_access(v, &addresses, "", PG_REWIND_QUERY))
		explain_failure(v, &addresses, PG_NEED_REWIND_LOGIN);
	else if (strcmp(buf_cstr(&s->output), "t") != 0)
		report_need(v, PG_NEED_REWIND_GRANT, NULL);
}

static bool run_checks(struct verifier *v, const char *datadir, const struct definition *d, struct buf *error)
{
	bool is_open = pg_server_open(&v->server, datadir) && pg_read_setting(&v->server, "port");

	if (is_open && !v->planned)
		verify_settings(v);
	if (is_open) {
		verify_files(v);
		verify_access(v->c, v, d);
	}
	if (is_open && !v->planned)
		verify_unlogged_tables(v);
	pg_server_close(&v->server);
	if (!is_open || v->is_unreadable)
		(void)buf_printf(error, "--postgres: %s", v->server.error);
	else if (v->count)
		(void)buf_printf(error, "--postgres: %s %s not meet %u prerequisite%s:%s", datadir,
			v->planned ? "would" : "does", v->count, v->count == 1 ? "" : "s", buf_cstr(&v->problems));
	buf_deinit(&v->problems);
	return error->len == 0;
}

bool postgres_verify_setup(
	struct cli *c, const char *datadir, const struct definition *d, struct login *planned, struct buf *error)
{
	struct pg_virtual_ip ips[DEFINITION_RESOURCES_MAX];
	struct verifier v = {.c = c, .site = pg_describe_site(d, ips), .planned = planned, .is_setup = true};

	v.site.is_new = true;
	return run_checks(&v, datadir, d, error);
}

int postgres_verify(struct cli *c, const char *datadir, const struct definition *d, enum postgres_occasion occasion)
{
	char hint[HINT_SIZE] = "the setup is described in docs/guides/postgresql.md";
	struct pg_virtual_ip ips[DEFINITION_RESOURCES_MAX];
	struct verifier v = {.c = c, .site = pg_describe_site(d, ips)};
	struct buf error = BUF_INIT;
	int code = CLI_OK;

	v.site.is_new = occasion != POSTGRES_VERIFY;
	v.must_keep_rows = occasion == POSTGRES_ADD && !c->yes;
	if (!run_checks(&v, datadir, d, &error)) {
		if (v.can_set_up)
			(void)snprintf(hint, sizeof(hint), "prepare this server: p2posctl service postgres setup %s%s",
				pg_quote_path(datadir).text, d->synchronous ? "" : " --synchronous=0");
		code = out_fail(c, CLI_CONFIG, hint, "%s", buf_cstr(&error));
	}
	buf_deinit(&error);
	return code;
}
