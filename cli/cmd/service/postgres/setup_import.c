/* SPDX-License-Identifier: Apache-2.0 */
/* setup_import.c: gives a new standby the primary's settings, login rules and maps, from its export (config_files.h).
 */
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/cmd/service/postgres/setup.h"
#include "cli/supervisor/postgres/server/config_files.h"
#include "cli/supervisor/postgres/server/tree.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/service/postgres/profile.h"

#define REFRESH_MS 15000 /* a service renews the export within this time after a reload */
#define POLL_MS    500

/* The primary's TLS settings. The texts point into the export. */
struct tls {
	const char *certificate, *key;
	bool is_altered; /* ALTER SYSTEM has set ssl */
	bool has_passphrase;
};

struct setup_setting **setup_find_setting(struct setup *u, const char *name)
{
	struct setup_setting **link = &u->settings;

	while (*link && strcasecmp((*link)->name, name) != 0)
		link = &(*link)->next;
	return link;
}

void setup_drop_setting(struct setup *u, const char *name)
{
	struct setup_setting **link = setup_find_setting(u, name), *found = *link;

	if (!found)
		return;
	*link = found->next;
	free(found->name);
	free(found->value);
	free(found);
}

static void add_setting(struct setup *u, const char *name, const char *value)
{
	struct setup_setting *added = xcalloc(1, sizeof(*added));

	*added = (struct setup_setting){NULL, xstrdup(name), value ? xstrdup(value) : NULL};
	setup_drop_setting(u, name);
	*setup_find_setting(u, name) = added;
}

/* ---- what works on this server ---- */

/* A library with a path of its own is not checked. */
static bool has_libraries(const struct pg_server *s, const char *list)
{
	static const char *const dirs[] = {"../lib", "../lib/postgresql", "../lib64/pgsql"};
	char name[NAME_MAX + 1];

	for (size_t i = 0; i < sizeof(dirs) / sizeof(dirs[0]); i++) {
		struct pg_path dir = pg_path_in(s->bindir, dirs[i]);

		for (size_t len; pg_has_file(dir.text, "plpgsql.so") && *(list += strspn(list, ", \"")); list += len) {
			list += strncmp(list, "$libdir/", strlen("$libdir/")) == 0 ? strlen("$libdir/") : 0;
			len = strcspn(list, ", \"");
			(void)snprintf(
				name, sizeof(name), "%.*s%s", (int)len, list, memmem(list, len, ".so", 3) ? "" : ".so");
			if (!strchr(name, '/') && !pg_has_file(dir.text, name))
				return false;
		}
	}
	return true;
}

bool setup_has_files_of(const struct pg_server *s, const char *name, const char *value)
{
	if (pg_is_login_file(name))
		return value[0] != '/' || pg_may_access(value, R_OK); /* a base backup has the data directory */
	return fnmatch("@(shared|session)_preload_libraries", name, FNM_EXTMATCH) != 0 || has_libraries(s, value);
}

/* PostgreSQL itself checks the value, for example a locale. It leaves its own spelling of it in `output`. */
static bool try_value(struct pg_server *s, const char *name, const char *value)
{
	struct buf option = BUF_INIT;
	char config[PATH_MAX + 16];
	bool ok;

	(void)snprintf(config, sizeof(config), "config_file=%s", s->config.text);
	(void)buf_printf(&option, "%s=%s", name, value);
	ok = pg_run(s, &(struct pg_program){(const char *[]){"postgres", "-C", name, "-D", s->datadir, "-c", config,
						    "-c", buf_cstr(&option), NULL},
			       .timeout_ms = PG_QUERY_MS});
	buf_deinit(&option);
	return ok;
}

static bool is_own_value(struct pg_server *s, const char *name)
{
	struct buf wanted = BUF_SECRET(0);
	bool is_same;

	(void)buf_put(&wanted, buf_bytes(&s->output));
	is_same = pg_read_setting(s, name) && bytes_eq(buf_bytes(&s->output), buf_bytes(&wanted));
	buf_deinit(&wanted);
	return is_same;
}

/* ---- the plan ---- */

/* The export without its last line, or nothing if it is missing or outdated. */
static bool fetch_export(struct setup *u, struct buf *out)
{
	static const char sql[] = "select (pg_stat_file('standby.signal', true)).size, " PG_EXPORT_STAMP
				  ", encode(pg_read_binary_file('" PG_EXPORT_FILE "', 0, 500000, true), 'hex')";

	for (int64_t until = cli_clock_ms() + REFRESH_MS;; cli_pause_ms(POLL_MS)) {
		char *hex, *stamp, *last;
		bool has_service; /* only its primary has standby.signal */

		if (!setup_query_source(u, "", sql))
			return false;
		hex = (char *)buf_cstr(&u->server->output);
		has_service = strsep(&hex, "|")[0] != '\0';
		stamp = strsep(&hex, "|");
		last = hex && text_unhex(out, bytes_str(hex)) == 0 ? strrchr(buf_cstr(out), '\n') : NULL;
		buf_truncate(out, last && strcmp(last + 1, stamp) == 0 ? (size_t)(last - buf_cstr(out)) : 0);
		if (out->len || !has_service || cli_clock_ms() >= until)
			return true;
	}
}

/* A setting that the primary's files lack returns to its default. */
static bool note_own_setting(const struct pg_config_reader *r, const char *path, char *line)
{
	(void)path;
	line[strcspn(line, " \t='")] = '\0';
	if (pg_classify_setting(line, false) == PG_SCOPE_SHARED)
		add_setting(r->arg, line, NULL);
	return true;
}

static bool plan_setting(struct setup *u, enum pg_export_kind kind, const char *name, const char *value)
{
	struct pg_server *s = u->server;
	bool is_usable = kind != PG_EXPORT_SECRET && try_value(s, name, value);

	setup_drop_setting(u, name);
	if (kind == PG_EXPORT_SECRET)
		return setup_defer(u, "do not copy %s, because it may contain a secret; set it here yourself", name);
	if (is_usable && !setup_has_files_of(s, name, value))
		is_usable = pg_fail(s, "%s cannot read that here", s->user);
	if (!is_usable && kind == PG_EXPORT_ALTERED)
		return pg_fail(s, "the copy would not start with the primary's %s = '%s': %s", name, value, s->error);
	if (!is_usable)
		return setup_defer(u, "do not copy %s = '%s': %s", name, value, s->error);
	if (is_own_value(s, name))
		return true;
	if (strcmp(name, "wal_keep_size") == 0 && strstr(pg_prerequisite(PG_NEED_KEPT_WAL)->value, value))
		return true; /* every server gets it as a prerequisite */
	if (kind == PG_EXPORT_SIZE)
		return setup_defer(u, "do not copy %s = '%s', because it depends on the server", name, value);
	add_setting(u, name, value);
	return true;
}

/* Does the present value of this setting name a file? */
static bool has_own_file(struct pg_server *s, const char *name)
{
	const char *path;

	if (!pg_read_setting(s, name))
		return false;
	path = buf_cstr(&s->output);
	return pg_may_access(path[0] == '/' ? path : pg_path_in(s->datadir, path).text, R_OK);
}

static bool check_passphrase(struct pg_server *s)
{
	if (!pg_read_setting(s, "ssl_passphrase_command"))
		return false;
	return s->output.len > 0 || pg_fail(s, "the primary has an ssl_passphrase_command; first set that here too");
}

/* PostgreSQL does not start without a certificate, or with the key of another one. */
static bool check_certificate(struct setup *u, const struct tls *theirs)
{
	const char *certificate = theirs->certificate, *key = theirs->key;
	const char *rules = buf_cstr(&u->rules);

	if (!certificate || !key)
		return true;
	if (setup_has_files_of(u->server, "ssl_cert_file", certificate) &&
		setup_has_files_of(u->server, "ssl_key_file", key))
		return !theirs->has_passphrase || check_passphrase(u->server);
	setup_drop_setting(u, "ssl_cert_file");
	setup_drop_setting(u, "ssl_key_file");
	if (has_own_file(u->server, "ssl_cert_file") && has_own_file(u->server, "ssl_key_file"))
		return setup_defer(
			u, "keep this server's certificate, which clients that verify the primary's will refuse");
	if (strstr(rules, "hostssl") || strstr(rules, "hostnossl") || theirs->is_altered)
		return pg_fail(u->server,
			"the primary requires TLS; first install a certificate as %s and its key as %s", certificate,
			key);
	setup_drop_setting(u, "ssl");
	return setup_defer(u, "do not copy ssl, because this server has no certificate");
}

static bool plan_line(struct setup *u, char *line, struct tls *theirs)
{
	enum pg_export_kind kind = (enum pg_export_kind)line[0];
	char *value = line + 1, *name;

	if (strstr(line, PG_EXPORT_REJECT))
		(void)setup_defer(u, "do not copy a rule that has a secret; correct it here yourself: %s", value);
	if (kind == PG_EXPORT_RULE || kind == PG_EXPORT_MAP)
		return buf_printf(kind == PG_EXPORT_RULE ? &u->rules : &u->maps, "%s\n", value) == 0;
	name = strsep(&value, "=");
	theirs->is_altered |= kind == PG_EXPORT_ALTERED && strcmp(name, "ssl") == 0;
	theirs->has_passphrase |= strcmp(name, "ssl_passphrase_command") == 0;
	theirs->certificate = strcmp(name, "ssl_cert_file") == 0 ? value : theirs->certificate;
	theirs->key = strcmp(name, "ssl_key_file") == 0 ? value : theirs->key;
	return plan_setting(u, kind, name, value ? value : "");
}

/* No client, not even this command, could connect to a database whose locale is missing. */
static bool check_locale(struct setup *u)
{
	char locale[128];

	if (!setup_query_source(u, "", "select datcollate from pg_database where datname = 'postgres'"))
		return false;
	(void)text_copy(locale, sizeof(locale), buf_bytes(&u->server->output));
	return try_value(u->server, "lc_time", locale) ||
	       pg_fail(u->server, "this server lacks the primary's locale %s; install it first", locale);
}

bool setup_plan_import(struct setup *u)
{
	struct pg_server *s = u->server;
	const struct pg_config_reader own = {s, .visit = note_own_setting, .arg = u};
	struct buf export = BUF_INIT;
	struct tls theirs = {0};
	bool ok = check_locale(u) && fetch_export(u, &export);

	if (ok && export.len == 0)
		(void)setup_defer(
			u, "do not copy the primary's settings and rules; for that, first repeat setup on the primary");
	else if (ok)
		ok = pg_read_config(own, s->config.text) &&
		     pg_read_config(own, pg_path_in(s->datadir, SETUP_AUTO_CONF).text);
	for (char *rest = export.len ? (char *)buf_cstr(&export) : NULL; ok && rest;)
		ok = plan_line(u, strsep(&rest, "\n"), &theirs);
	ok = ok && check_certificate(u, &theirs);
	buf_deinit(&export);
	return ok;
}

/* A restart, by this command or by the service, would forget these. pg_settings lacks custom settings, and hides those
 * that the session overrides. */
bool setup_plan_options(struct setup *u)
{
	static const char sql[] =
		"select distinct on (n) n, v from (select lower(name), setting from pg_settings "
		"where source in ('command line', 'environment variable') and name !~ '^(max_stack_depth|lc_)' "
		"union select translate(lower(m[1]), '-', '_'), m[2] from "
		"regexp_matches(pg_read_file('postmaster.opts'), "
		"' \"(?:-c|--)?([a-z][a-z0-9_.-]*)=([^\"]*)\"', 'gi') m) o(n, v) "
		"where n not in ('config_file', 'data_directory')";
	struct pg_server *s = u->server;
	struct buf rows = BUF_SECRET(0);

	if (u->is_managed || u->needs_copy || !pg_find_postmaster(s).accepts_connections)
		return true;
	if (!pg_query(s, sql, PG_QUERY_MS))
		return false;
	(void)buf_put(&rows, buf_bytes(&s->output));
	for (char *rest = rows.len ? (char *)buf_cstr(&rows) : NULL; rest;) {
		char *value = strsep(&rest, "\n"), *name = strsep(&value, "|");

		if (value && try_value(s, name, value) && !is_own_value(s, name))
			add_setting(u, name, value);
	}
	buf_deinit(&rows);
	return true;
}
