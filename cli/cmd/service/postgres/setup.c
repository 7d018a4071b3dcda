/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cmd/service/postgres/setup.h"

#include <arpa/inet.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/local/passphrase.h"
#include "cli/cmd/service/postgres/new_disk.h"
#include "cli/supervisor/postgres/binding.h"
#include "cli/supervisor/postgres/server/config_files.h"
#include "cli/supervisor/postgres/checks/inspect.h"
#include "cli/supervisor/postgres/replication/rebuild.h"
#include "cli/ui/out.h"
#include "proto/base/number.h"

#define POLL_MS    50
#define SETTLE_MS  60000 /* a server that starts or stops for longer does not count as running */
#define STREAM_MS  5000  /* a standby that does not stream by then gets a warning */
#define COPY_COUNT 4     /* for max_wal_senders: three copies, and a base backup's second connection */

bool setup_defer(struct setup *u, const char *fmt, ...)
{
	va_list args;

	if (!u->is_planning)
		return false;
	va_start(args, fmt);
	if (json_array_append_new(u->plan, json_vsprintf(fmt, args)))
		json_array_append_new(u->plan, json_string("change a file whose path is not valid UTF-8"));
	va_end(args);
	return true;
}

bool setup_refuse(struct setup *u, enum pg_need need)
{
	struct buf fix = BUF_INIT;

	postgres_format_fix(&fix, u->server, pg_prerequisite(need)->fix);
	(void)pg_fail(u->server, "%s\n  fix: %s", pg_prerequisite(need)->problem, buf_cstr(&fix));
	buf_deinit(&fix);
	return false;
}

/* ---- the server ---- */

/* Waits while the server starts or stops. Returns whether it accepts connections. */
static bool await_server(const struct pg_server *s)
{
	for (int64_t until = cli_clock_ms() + SETTLE_MS;; cli_pause_ms(POLL_MS)) {
		struct pg_postmaster m = pg_find_postmaster(s);

		if (!m.pid || m.accepts_connections || cli_clock_ms() >= until)
			return m.accepts_connections;
	}
}

/* A server with an error in its files would not come back from a restart. */
static bool check_server(struct setup *u)
{
	struct pg_checks checks = {0};
	bool ok = !await_server(u->server) || pg_inspect_server(u->server, &u->site, &checks, NULL);

	pg_disconnect(u->server);
	if (checks.unmet & PG_BIT(PG_NEED_LOGIN))
		return setup_refuse(u, PG_NEED_LOGIN);
	if (checks.unmet & PG_BIT(PG_NEED_VALID_FILES))
		return setup_refuse(u, PG_NEED_VALID_FILES);
	return ok;
}

bool setup_start_server(struct pg_server *s)
{
	const char *debian[] = {"pg_ctlcluster", s->version, s->cluster, "start", NULL};
	const char *plain[] = {"pg_ctl", "start", "-s", "-D", s->datadir, "-l", s->log.text, NULL};
	const struct pg_program start = {s->cluster[0] ? debian : plain, .is_system = s->cluster[0] != '\0'};
	bool ok = pg_has_file(s->datadir, "standby.signal") ? pg_start_standby(s, 0) : pg_run(s, &start);

	return await_server(s) || pg_fail(s, "PostgreSQL has not started (%s); see %s",
					  ok ? "it accepts no connections" : s->error, s->log.text);
}

/* Asks the running server, because an interrupted run may have corrected the files already. */
static bool check_running_settings(struct setup *u, bool *ret_needs_restart)
{
	char sql[128];

	buf_reset(&u->restarted_for);
	for (enum pg_need need = 0; need < PG_NEEDS; need++) {
		const struct pg_prerequisite *p = pg_prerequisite(need);

		if (p->remedy != PG_REMEDY_RESTART)
			continue;
		(void)snprintf(sql, sizeof(sql), "show %s", p->setting);
		if (!pg_query(u->server, sql, PG_QUERY_MS))
			return false;
		if (!setup_accepts(u, need, buf_cstr(&u->server->output)))
			(void)buf_printf(&u->restarted_for, "%s %s", u->restarted_for.len ? "," : "", p->setting);
	}
	*ret_needs_restart = u->restarted_for.len > 0;
	return true;
}

/* A running server does not notice that such a file is gone, but it would not start again. */
static bool check_needed_files(struct pg_server *s)
{
	static const char *const names[] = {"shared_preload_libraries", "ssl_cert_file", "ssl_key_file", "ssl_ca_file"};
	bool has_tls = pg_read_setting(s, "ssl") && strcmp(buf_cstr(&s->output), "on") == 0;

	for (size_t i = 0; i < (has_tls ? sizeof(names) / sizeof(names[0]) : 1); i++) {
		const char *value = pg_read_setting(s, names[i]) ? buf_cstr(&s->output) : "";

		if (!setup_has_files_of(s, names[i],
			    i > 0 && value[0] && value[0] != '/' ? pg_path_in(s->datadir, value).text : value))
			return pg_fail(s, "PostgreSQL would not start, because %s cannot read %s = '%s'", s->user,
				names[i], value);
	}
	return true;
}

/* A needless reload would activate the edits that an operator has only prepared. */
static void reload_files(struct setup *u)
{
	if (!u->edits_settings && !pg_has_file(u->server->statedir, SETUP_RELOAD_FILE))
		return;
	if (setup_defer(u, "reload the configuration files, with any edits of your own"))
		return;
	pg_reload(u->server);
	u->has_reloaded = true;
	pg_remove_file(u->server->statedir, SETUP_RELOAD_FILE);
}

static bool activate_settings(struct setup *u)
{
	struct pg_server *s = u->server;
	struct pg_postmaster m = pg_find_postmaster(s);
	bool needs_restart = true;

	if (u->is_planning && u->needs_copy)
		return true;
	if (m.accepts_connections && !check_running_settings(u, &needs_restart))
		return false;
	reload_files(u);
	if (!needs_restart)
		return true;
	if (u->is_managed) {
		if (u->is_planning && m.accepts_connections)
			out_note(u->c,
				"warning: a setting needs a restart, which this command leaves to you, because a "
				"service manages this copy");
		return true;
	}
	if (setup_defer(u, "%s PostgreSQL%s%s", m.pid ? "restart" : "start",
		    s->cluster[0] ? "" : " with pg_ctl, outside any systemd unit",
		    m.pid ? ", which ends its sessions" : "")) {
		u->may_restart = true;
		return check_needed_files(s);
	}
	if (!u->may_restart)
		return pg_fail(s, "the server has changed since the plan was made; repeat the command");
	u->has_restarted = true;
	return pg_stop(s) && setup_start_server(s);
}

/* ---- the first copy ---- */

/* Has the source removed the WAL that this standby needs next? Only a running one without an archive can tell. */
static bool lacks_wal(struct setup *u)
{
	static const char position[] =
		"select greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn()) - '0/0' "
		"where current_setting('restore_command') in ('', '" PG_NO_ARCHIVE "') and not exists "
		"(select from pg_stat_wal_receiver where status = 'streaming' and flushed_lsn >= latest_end_lsn)";
	struct pg_server *s = u->server;
	char sql[512];

	if (!pg_find_postmaster(s).accepts_connections || !pg_query(s, position, PG_QUERY_MS) || s->output.len == 0)
		return false;
	(void)snprintf(sql, sizeof(sql),
		"select min(('x' || substr(f, 9, 8))::bit(32)::int8 * 4294967296 + ('x' || substr(f, "
		"17))::bit(32)::int8 * "
		"pg_size_bytes(current_setting('wal_segment_size'))) > %.24s from pg_ls_dir('pg_wal', true, false) f "
		"where f ~ '^[0-9A-F]{24}$'",
		buf_cstr(&s->output));
	return setup_query_source(u, "", sql) && strcmp(buf_cstr(&s->output), "t") == 0;
}

static bool plan_copy(struct setup *u)
{
	struct pg_server *s = u->server;
	uint64_t theirs, ours;
	bool is_standby, is_behind, is_unused;

	if (!u->source.host[0])
		return true;
	if (!setup_identify_source(u, &theirs))
		return false;
	is_standby = pg_has_file(s->datadir, "standby.signal") && pg_read_system(s, &ours) && ours == theirs;
	is_behind = is_standby && lacks_wal(u);
	if (is_standby && !is_behind && !pg_has_file(s->statedir, PG_REBUILDING_FILE))
		return true;
	if (u->is_managed)
		return pg_fail(
			s, "a service manages %s, so only 'service postgres rebuild' can replace it", s->datadir);
	if (is_behind && !cli_given(u->c, "replace"))
		return pg_fail(
			s, "the primary has removed WAL that this standby needs; to copy it again, add --replace");
	is_unused = new_disk_is_empty(s->datadir) || new_disk_is_unused(s);
	if (!is_unused && !is_standby && !cli_given(u->c, "replace"))
		return pg_fail(s, "%s may contain data, and is not a standby of %s; to replace it, add --replace",
			s->datadir, u->source.host);
	u->needs_copy = u->may_restart = true;
	return setup_check_copy(u) && (is_standby || setup_plan_import(u));
}

static bool make_copy(struct setup *u)
{
	struct pg_server *s = u->server;

	if (!u->needs_copy)
		return true;
	if (setup_defer(u, "replace %s with a copy of the primary at %s", s->datadir, u->source.host))
		return true;
	u->has_copied = postgres_make_first_copy(u->c, s, &u->source);
	/* The copy brings the primary's postgresql.auto.conf, and may differ in its checksums. */
	return u->has_copied && setup_write_settings(u);
}

/* ---- the command ---- */

static bool is_network(const char *text)
{
	char address[INET6_ADDRSTRLEN], bits[4], extra;
	bool is_ipv6 = strchr(text, ':') != NULL;

	return sscanf(text, "%45[^/]/%3[0-9]%c", address, bits, &extra) == 2 &&
	       inet_pton(is_ipv6 ? AF_INET6 : AF_INET, address, &(struct in6_addr){0}) == 1 &&
	       number_first(bits) <= (is_ipv6 ? 128 : 32);
}

static int read_options(struct setup *u)
{
	const char *where = cli_value(u->c, "password"), *network;
	struct cli *c = u->c;
	int code = postgres_read_source(c, &u->source);

	if (code)
		return code;
	if (!u->source.host[0] && (cli_given(c, "replace") || cli_given(c, "port")))
		return out_fail(c, CLI_USAGE, NULL, "--replace and --port need --from");
	for (int i = 0; (network = cli_value_at(c, "network", i)); i++) {
		if (!is_network(network))
			return out_fail(c, CLI_USAGE, NULL, "--network must be like 192.0.2.0/24, not '%s'", network);
		u->has_remote_copies |= !setup_is_loopback(network);
	}
	/* A virtual IP that listen_addresses names is the operator's choice. `service add` tests it. */
	u->site.ips = u->ips;
	for (int i = 0; i < DEFINITION_RESOURCES_MAX && cli_value_at(c, "address", i); i++)
		u->ips[u->site.ip_count++] = (struct pg_virtual_ip){cli_value_at(c, "address", i), .is_bindable = true};
	if (!where)
		return 0;
	if (where[0] != '@' && strcmp(where, "-") != 0)
		return out_fail(
			c, CLI_USAGE, NULL, "--password takes @FILE or -, because other users can see arguments");
	code = passphrase_read(c, where, "Replication password", &u->login.password);
	if (!code &&
		(u->login.password.len == 0 || strcspn(buf_cstr(&u->login.password), "\r\n") != u->login.password.len))
		return out_fail(c, CLI_USAGE, NULL, "the password must be one line of text");
	return code;
}

static bool open_copy(struct setup *u, struct pg_node *n, const char *datadir, int *ret_lock)
{
	struct pg_server *s = u->server;

	if (!(u->source.host[0] ? pg_server_enter(s, datadir) : pg_server_open(s, datadir)) || !new_disk_check_files(s))
		return false;
	if (!cli_given(u->c, "dry-run")) {
		if (pg_is_locked(n, "setup"))
			out_note(u->c, "waiting for another setup of %s", s->datadir);
		*ret_lock = pg_lock(n, "setup");
		if (*ret_lock < 0)
			return false;
	}
	u->is_managed = pg_may_be_managed(n);
	return true;
}

static bool find_layout(struct setup *u)
{
	struct pg_server *s = u->server;

	if (!pg_server_find_layout(s, 0) || !pg_read_setting(s, "port"))
		return false;
	if (!u->source.port)
		u->source.port = (uint32_t)number_first(buf_cstr(&s->output));
	return true;
}

static bool run_steps(struct setup *u)
{
	return setup_store_password(u) && (!u->is_planning || (plan_copy(u) && setup_plan_options(u))) &&
	       setup_write_settings(u) && setup_write_rules(u) && make_copy(u) && activate_settings(u) &&
	       setup_create_role(u);
}

/* Runs the steps and the checks of `service add`, and undoes a failure. The start mode comes last, so that a database
 * whose setup was interrupted still starts at boot. A planned copy gets the rules and the role that were just tried. */
static int run_and_verify(struct setup *u, const struct definition *d)
{
	struct pg_server *s = u->server;
	struct buf error = BUF_INIT;
	int code = run_steps(u) ? CLI_OK : CLI_FAILED;
	bool is_prediction = u->is_planning && json_array_size(u->plan) > 0;

	if (!code && (!u->is_planning || (is_prediction ? !u->needs_copy : cli_given(u->c, "dry-run")))) {
		pg_disconnect(s);
		pg_act_as_owner(s, false);
		if (!postgres_verify_setup(u->c, s->datadir, d, is_prediction ? &u->login : NULL, &error))
			code = CLI_CONFIG;
		pg_act_as_owner(s, true);
	}
	if (!code && !setup_write_start_mode(u))
		code = CLI_FAILED;
	if (code == CLI_FAILED)
		(void)buf_put_str(&error, s->error);
	if (code && !u->is_planning && json_array_size(u->plan) > 0)
		setup_undo(u, &error);
	if (code)
		code = out_fail(
			u->c, code, "the setup is described in docs/guides/postgresql.md", "%s", buf_cstr(&error));
	buf_deinit(&error);
	return code;
}

/* Neither is a prerequisite. A service does both itself. */
static void finish_setup(struct setup *u)
{
	/* A receiver also streams for a moment before it learns that the primary has removed the WAL. */
	static const char sql[] = "select 1 from pg_stat_wal_receiver join pg_stat_activity using (pid) "
				  "where status = 'streaming' and (latest_end_lsn is not null or "
				  "backend_start < now() - interval '1 s') having count(*) = 0 and pg_is_in_recovery()";
	struct pg_server *s = u->server;

	if (u->is_managed)
		return;
	if (!pg_export_config(s))
		out_note(u->c, "warning: new standbys cannot copy this server's settings: %s", s->error);
	for (int64_t until = cli_clock_ms() + STREAM_MS; pg_query(s, sql, PG_QUERY_MS) && s->output.len;
		cli_pause_ms(POLL_MS))
		if (cli_clock_ms() >= until) {
			out_note(u->c, "warning: this standby does not stream from a primary; PostgreSQL's log has the "
				       "reason");
			return;
		}
}

/* Shows the plan from its step `first`. Returns 0 with consent, and for a dry run. */
static int confirm_plan(struct setup *u, struct pg_node *n, size_t first)
{
	size_t count = json_array_size(u->plan);
	struct cli *c = u->c;
	int code;

	for (size_t i = first; i < count && !c->json && !c->field; i++)
		printf("%s  %s\n", i > first ? "" : "Plan:\n", json_string_value(json_array_get(u->plan, i)));
	(void)fflush(stdout);
	if (cli_given(c, "dry-run"))
		return 0;
	code = count > first && !c->yes ? out_require_consent(c, "Apply this plan? [y/N]") : 0;
	if (code)
		return code;
	if (!u->is_managed && pg_may_be_managed(n))
		return out_fail(c, CLI_FAILED, NULL, "a service has taken over the copy since the plan was made");
	return 0;
}

/* This is a plan of its own, because the next one depends on the files that it puts back. */
static int undo_unfinished_copy(struct setup *u, struct pg_node *n)
{
	struct pg_server *s = u->server;
	int code;

	if (!u->source.host[0])
		return out_fail(
			u->c, CLI_FAILED, NULL, "%s is an unfinished copy; name the primary with --from", s->datadir);
	(void)setup_defer(u, "stop the unfinished copy in %s, put the old data back, and plan again", s->datadir);
	code = confirm_plan(u, n, 0);
	if (code || cli_given(u->c, "dry-run"))
		return code;
	return postgres_undo_rebuild(n) ? 0 : out_fail(u->c, CLI_FAILED, NULL, "%s", s->error);
}

static int plan_and_apply(struct setup *u, struct pg_node *n, const struct definition *d)
{
	bool is_dry_run = cli_given(u->c, "dry-run");
	size_t first;
	int code;

	if (!u->is_managed && pg_has_file(u->server->statedir, PG_REBUILDING_FILE)) {
		code = undo_unfinished_copy(u, n);
		if (code || is_dry_run)
			return code;
	}
	first = json_array_size(u->plan);
	if (!find_layout(u) || !check_server(u) || !setup_choose_role(u))
		return out_fail(u->c, CLI_FAILED, NULL, "%s", u->server->error);
	code = run_and_verify(u, d);
	code = code ? code : confirm_plan(u, n, first);
	if (code || is_dry_run)
		return code;
	u->is_planning = false;
	u->was_running = pg_find_postmaster(u->server).pid != 0;
	code = run_and_verify(u, d);
	if (!code)
		finish_setup(u);
	return code;
}

static void print_result(struct cli *c, json_t *r)
{
	if (cli_given(c, "dry-run"))
		puts(json_is_true(json_object_get(r, "changed")) ? "Dry run: nothing was changed"
								 : "Nothing to change");
	else
		printf("%s meets the prerequisites of --postgres\n", out_text(r, "datadir"));
}

int postgres_setup(struct cli *c, const char *datadir, const struct definition *d)
{
	struct pg_node n = {.c = c};
	struct setup u = {.c = c,
		.server = &n.server,
		.site = {.is_synchronous = d->synchronous > 0, .is_new = true, .copy_count = COPY_COUNT},
		.login = {.password = BUF_SECRET(PASSPHRASE_TEXT_MAX), .plan = c},
		.is_planning = true,
		.plan = json_array()};
	int code = read_options(&u), lock = -1;
	bool has_changes;

	if (!code && !open_copy(&u, &n, datadir, &lock))
		code = out_fail(c, CLI_FAILED, NULL, "%s", n.server.error);
	if (!code)
		code = plan_and_apply(&u, &n, d);
	pg_server_close(&n.server);
	has_changes = json_array_size(u.plan) > 0;
	if (!code)
		code = out_result(c,
			json_pack(
				"{s:s, s:b, s:O}", "datadir", n.server.datadir, "changed", has_changes, "plan", u.plan),
			CLI_OK, print_result);
	if (lock >= 0)
		close(lock);
	json_decref(u.plan);
	while (u.settings)
		setup_drop_setting(&u, u.settings->name);
	setup_forget_files(&u);
	buf_deinit(&u.login.password);
	buf_deinit(&u.rules);
	buf_deinit(&u.maps);
	buf_deinit(&u.undo_sql);
	buf_deinit(&u.restarted_for);
	return code;
}
