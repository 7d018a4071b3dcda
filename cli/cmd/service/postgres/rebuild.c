/* SPDX-License-Identifier: Apache-2.0 */
/* rebuild.c: `service postgres rebuild`. */
#include "cli/supervisor/postgres/replication/rebuild.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "cli/cmd/service/postgres/command.h"
#include "cli/cmd/service/postgres/new_disk.h"
#include "cli/cmd/service/postgres/staging.h"
#include "cli/supervisor/postgres/replication/identity.h"
#include "cli/supervisor/postgres/server/in_place.h"
#include "cli/process/child.h"
#include "cli/ui/out.h"
#include "cli/ui/progress.h"
#include "proto/base/number.h"
#include "proto/base/text.h"
#include "proto/lease/wire.h"

#define POLL_MS                100
#define PROGRESS_MS            500
#define STALL_MS               60000 /* a new copy that waits for WAL this long has failed */
#define BACKUP_MS              (INT64_C(30) * 24 * 3600 * 1000)
#define LOCK_MS                1000
#define PATIENT_CONNECT        "connect_timeout=8" /* one failed query discards a finished backup */
#define NEVER_SYNCHRONOUS_NAME "p2pos"
#define START_TIME             "(extract(epoch from pg_postmaster_start_time()) * 1000000)::int8"

/* What the source says about itself. */
enum { SYSTEM, VERSION, TIMELINE, POSITION, TABLESPACES, STARTED, FACTS };

struct rebuild {
	struct pg_node node; /* `last` is NULL unless a service vouches for the source */
	char service[LEASE_NAME_SIZE];
	struct pg_source from;
	uint64_t source[FACTS], bytes;
	struct buf conninfo; /* to the source, with the password */
	const char *options; /* for the queries to the source; NULL: PATIENT_CONNECT */
	struct staging staging;
	int lock;
	bool is_first, was_standby, keeps_old, was_running;
};

static volatile sig_atomic_t is_interrupted;

static void handle_signal(int signum)
{
	(void)signum;
	is_interrupted = true;
}

/* ---- the source ---- */

int postgres_read_source(struct cli *c, struct pg_source *ret)
{
	const char *host = cli_value(c, "from"), *port = cli_value(c, "port");
	uint64_t number = 0;

	if (host &&
		(!host[0] || strpbrk(host, " \t\r\n,'\\") || !text_copy(ret->host, sizeof(ret->host), bytes_str(host))))
		return out_fail(c, CLI_USAGE, NULL, "--from must be one host name or IP address, not '%s'", host);
	if (port && (!number_parse(bytes_str(port), UINT16_MAX, &number) || number == 0))
		return out_fail(c, CLI_USAGE, NULL, "--port must be between 1 and 65535, not '%s'", port);
	ret->port = (uint32_t)number;
	return 0;
}

/* The supervisor need not run. Without an answer from the cluster, only --from names a source. */
static bool find_source(struct rebuild *b)
{
	struct pg_node *n = &b->node;
	struct pg_server *s = &n->server;
	const char *upstream;

	n->service = b->service;
	if (!b->is_first && pg_read_file(s, s->statedir, PG_SERVICE_FILE, &s->output) &&
		text_copy(b->service, sizeof(b->service), buf_bytes(&s->output)) &&
		(!pg_load_view(n) || !pg_load_record(n)) && !b->from.host[0])
		return pg_fail(s, "cannot find the primary (%s); name it with --from", s->error);
	if (!n->last) {
		if (!b->from.port && pg_read_setting(s, "port"))
			b->from.port = (uint32_t)number_first(buf_cstr(&s->output));
		return b->from.host[0] ||
		       pg_fail(s, "no service has a primary for %s yet; name it with --from", s->datadir);
	}
	n->copy.name = pg_name_self(n);
	n->copy.system = n->last->system; /* whatever the directory holds now */
	pg_load_addresses(n);
	upstream = pg_find_upstream(n);
	if (!upstream)
		return pg_fail(
			s, "no other server is the primary of '%s', so this copy may have the newest data", b->service);
	if (!b->from.host[0])
		(void)text_copy(b->from.host, sizeof(b->from.host), bytes_str(upstream));
	b->from.port = b->from.port ? b->from.port : n->last->port;
	return true;
}

static bool explain_failed_query(struct pg_server *s)
{
	char error[sizeof(s->error)];

	memcpy(error, s->error, sizeof(error));
	if (pg_read_setting(s, "primary_conninfo") && s->output.len == 0)
		return pg_fail(s,
			"the replication user is unknown; set primary_conninfo = 'user=USER' in %s, and put the "
			"password into ~/.pgpass of %s (%s)",
			s->config.text, s->user, error);
	return pg_fail(s, "cannot query the primary with the user of primary_conninfo: %s", error);
}

static bool query_source(struct rebuild *b, const char *sql)
{
	return pg_query_remote(
		&b->node.server, b->from.host, b->from.port, b->options ? b->options : PATIENT_CONNECT, sql);
}

static bool read_source(struct rebuild *b)
{
	static const char sql[] =
		"select system_identifier, current_setting('server_version_num')::int / 10000, "
		"('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int8, "
		"pg_current_wal_flush_lsn() - '0/0', (select count(*) from pg_tablespace where spcname !~ "
		"'^pg_'), " START_TIME " from pg_control_system() where not pg_is_in_recovery()";
	struct pg_server *s = &b->node.server;
	const struct pg_record *r = b->node.last;

	if (!query_source(b, sql))
		return explain_failed_query(s);
	if (s->output.len == 0)
		return pg_fail(s, "the server at %s is a standby, not the primary", b->from.host);
	if (!pg_parse_numbers(s, buf_cstr(&s->output), b->source, FACTS))
		return false;
	if (r && (r->system != b->source[SYSTEM] || r->timeline != b->source[TIMELINE]))
		return pg_fail(s, "the server at %s is not the primary of '%s'", b->from.host, b->service);
	if (!pg_server_find_layout(s, (unsigned)b->source[VERSION]))
		return false;
	if (b->source[VERSION] != number_first_unsigned(s->version, 10))
		return pg_fail(s, "the primary has PostgreSQL %" PRIu64 ", and %s is for version %s",
			b->source[VERSION], s->datadir, s->version);
	return !b->source[TABLESPACES] ||
	       pg_fail(s, "the primary has tablespaces, so this copy cannot be rebuilt; " PG_REPLACE_BY_HAND);
}

/* pg_database_size() would need access to every database. */
static bool measure_source(struct rebuild *b)
{
	static const char sql[] = "select sum((pg_stat_file(concat_ws('/', 'base', d, f), true)).size) "
				  "from pg_ls_dir('base', true, false) d, pg_ls_dir('base/' || d, true, false) f "
				  "where d ~ '^[0-9]+$'";
	struct pg_server *s = &b->node.server;

	return query_source(b, sql) &&
	       pg_parse_numbers(s, buf_cstr(&s->output), &b->bytes, 1);
}

/* ---- checks ---- */

static bool refuse_primary(struct pg_node *n)
{
	return !pg_is_primary_running(n) ||
	       pg_fail(&n->server, "%s is the primary; move the service to another server first", n->server.datadir);
}

/* A freshly installed server accepts writes too, and one from a machine image even has the source's identifier. */
static bool is_unused(struct rebuild *b)
{
	struct pg_server *s = &b->node.server;
	uint64_t started;

	return pg_query(s, "select " START_TIME " where not exists (select from pg_stat_replication)", PG_QUERY_MS) &&
	       pg_parse_numbers(s, buf_cstr(&s->output), &started, 1) && started != b->source[STARTED];
}

static bool check_copy(struct rebuild *b)
{
	struct pg_server *s = &b->node.server;
	uint64_t system;
	bool is_writable = !pg_has_file(s->datadir, "standby.signal");

	b->was_standby = !is_writable && pg_read_system(s, &system) && system == b->source[SYSTEM];
	if (is_writable && pg_find_postmaster(s).pid && !is_unused(b))
		return pg_fail(s, "%s runs as a primary; stop it first if it is not the right one", s->datadir);
	if (!pg_read_setting(s, "primary_conninfo"))
		return false;
	return pg_conninfo_redirect(
		       &b->conninfo, NULL, buf_cstr(&s->output), b->from.host, b->from.port, NEVER_SYNCHRONOUS_NAME) == 0 ||
	       pg_fail(s, "primary_conninfo is not a list of keyword=value pairs");
}

/* Returns the descriptor to close, or -1. The service's checks hold the lock for a moment when they test it. */
static int exclude_others(struct pg_server *s)
{
	int fd = open(pg_path_in(s->statedir, "rebuild").text, O_RDWR | O_CREAT | O_CLOEXEC, 0600);

	for (int waited_ms = 0; fd >= 0; waited_ms += POLL_MS) {
		if (flock(fd, LOCK_EX | LOCK_NB) == 0)
			return fd;
		if (errno != EWOULDBLOCK || waited_ms >= LOCK_MS)
			break;
		cli_pause_ms(POLL_MS);
	}
	(void)pg_fail(s, "cannot rebuild %s: %s", s->datadir,
		errno == EWOULDBLOCK ? "another rebuild is running" : strerror(errno));
	if (fd >= 0)
		close(fd);
	return -1;
}

/* ---- the new copy ---- */

static int run_basebackup(const void *arg)
{
	struct rebuild *b = (struct rebuild *)arg; /* this process has its own copy */
	struct buf source = BUF_INIT, password = BUF_SECRET(0);
	const char *wal = b->staging.wal.text;
	bool ok;

	(void)pg_conninfo_redirect(
		&source, &password, buf_cstr(&b->conninfo), b->from.host, b->from.port, NEVER_SYNCHRONOUS_NAME);
	(void)buf_put_str(&source, PG_TRANSFER_OPTIONS);
	ok = pg_run(&b->node.server,
		&(struct pg_program){
			(const char *[]){"pg_basebackup", "-w", "-c", "fast", "--no-manifest", "-D",
				b->staging.data.text, "-d", buf_cstr(&source), wal[0] ? "--waldir" : NULL, wal, NULL},
			.password = buf_cstr(&password)});
	if (!ok)
		fputs(b->node.server.error, stderr);
	buf_deinit(&source);
	buf_deinit(&password);
	return !ok;
}

/* Under a helper, because the WAL receiver of a killed pg_basebackup would go on until the disk is full. */
static bool take_backup(struct rebuild *b)
{
	struct pg_server *s = &b->node.server;
	struct child backup = CHILD_INIT;
	struct progress progress;
	char size[32];

	out_note(b->node.c, "copying %s from the primary at %s", progress_format_bytes(b->bytes, size), b->from.host);
	progress_begin(&progress, b->node.c);
	child_start(&backup, &(struct child_opts){.function = run_basebackup, .arg = b, .timeout_ms = BACKUP_MS});
	while (!child_step(&backup)) {
		if (is_interrupted)
			child_abort(&backup);
		if (progress_is_due(&progress)) {
			uint64_t done = staging_measure(&b->staging);

			progress_add_row(&progress, "base backup", done, done > b->bytes ? done : b->bytes);
			progress_draw(&progress);
		}
		(void)poll(&(struct pollfd){backup.fd, POLLIN, 0}, 1, PROGRESS_MS);
	}
	progress_clear(&progress);
	child_cancel(&backup);
	if (is_interrupted)
		return pg_fail(s, "interrupted");
	if (backup.result.code && backup.result.errors_len)
		return pg_fail(s, "%.*s", (int)backup.result.errors_len, backup.result.errors);
	return backup.result.code == 0 || pg_fail(s, "pg_basebackup %s", backup.result.reason);
}

/* A history that an operator has given up with `adopt` does not count. */
static bool has_abandoned_history(const struct pg_record *r, const struct pg_copy *c)
{
	if (c->timeline < r->chosen)
		return false;
	if (c->has_origin && c->origin != r->origin)
		return r->chosen == 0;
	if (c->timeline < r->adopted)
		return true;
	return pg_is_foreign(r, c);
}

static bool may_have_unique_data(struct rebuild *b)
{
	struct pg_server *s = &b->node.server;

	if (new_disk_is_empty(s->datadir))
		return pg_read_timeline(s) != 0; /* the WAL has survived on another disk */
	if (!b->node.last)
		return true;
	if (!b->was_standby)
		return true;
	if (!pg_has_file(s->datadir, "standby.signal"))
		return true;
	if (pg_has_own_writes(s))
		return true;
	if (!pg_load_copy(&b->node))
		return true;
	if (b->node.copy.was_opened)
		return true;
	return has_abandoned_history(b->node.last, &b->node.copy);
}

static bool exchange_copies(struct rebuild *b)
{
	struct pg_node *n = &b->node;
	int lock = pg_lock(n, "lock");
	bool ok = lock >= 0 && refuse_primary(n) && staging_configure(&b->staging, b->was_standby);

	if (ok && b->is_first && !b->was_standby)
		ok = staging_merge_settings(&b->staging);
	b->keeps_old = may_have_unique_data(b);
	b->was_running = ok && pg_find_postmaster(&n->server).pid;
	ok = ok && staging_exchange(&b->staging);
	if (lock >= 0)
		close(lock);
	return ok;
}

/* The old copy has stopped, so it has acknowledged nothing beyond the position that the current primary reports now. */
static bool start_copy(struct rebuild *b)
{
	struct pg_node *n = &b->node;
	struct pg_server *s = &n->server;
	int64_t active_at = cli_clock_ms();
	uint64_t position = 0;

	out_note(n->c, "starting the new copy");
	if (!pg_clear_targets(s))
		return false;
	if (!pg_write_setting(s, "primary_conninfo", buf_cstr(&b->conninfo)) ||
		!pg_write_setting(s, "primary_slot_name", "") || !pg_write_setting(s, PG_CRASH_SETTING, NULL) ||
		(n->last && !pg_load_record(n)) || !read_source(b) || !pg_start_standby(s, 0))
		return false;
	if (!pg_clear_targets(s)) /* a pinned start removes the override of recovery_target_timeline */
		return false;
	for (; !is_interrupted; cli_pause_ms(POLL_MS)) {
		struct pg_postmaster m = pg_find_postmaster(s);
		struct pg_recovery r = {0};

		if (m.accepts_connections && pg_load_recovery(n, &r) && r.is_streaming && !r.is_paused &&
			r.received >= b->source[POSITION] && n->copy.timeline == b->source[TIMELINE])
			return !n->last || pg_mark_complete(n);
		if (!m.accepts_connections || n->copy.position != position)
			active_at = cli_clock_ms();
		position = n->copy.position;
		if (!m.pid || cli_clock_ms() - active_at > STALL_MS)
			return pg_fail(s, "the new copy does not follow the primary; see %s", s->log.text);
	}
	return pg_fail(s, "interrupted");
}

static bool roll_back(struct pg_node *n)
{
	int lock = pg_lock(n, "lock");
	bool ok = lock >= 0 && staging_roll_back(&n->server);

	if (lock >= 0)
		close(lock);
	return ok;
}

static bool is_supervised(struct pg_node *n)
{
	return n->last && pg_load_view(n) && n->view.self->state != REPORT_STOPPED && !n->view.is_paused;
}

static bool replace_copy(struct rebuild *b)
{
	static const int signals[] = {SIGINT, SIGTERM, SIGHUP};
	struct pg_server *s = &b->node.server;
	char error[sizeof(s->error)];
	bool has_backup;

	for (size_t i = 0; i < sizeof(signals) / sizeof(signals[0]); i++)
		if (signal(signals[i], handle_signal) == SIG_IGN) /* nohup */
			(void)signal(signals[i], SIG_IGN);
	has_backup = take_backup(b);
	if (has_backup && exchange_copies(b) && start_copy(b)) {
		/* Outside Debian's layout, the server would stay in the operator's login session. */
		if (!s->cluster[0] && is_supervised(&b->node))
			(void)pg_stop(s);
		return staging_commit(&b->staging) && (b->keeps_old || staging_delete_replaced(&b->staging));
	}
	memcpy(error, s->error, sizeof(error));
	if (!roll_back(&b->node))
		return pg_fail(s, "%s; the old data could not be put back: %s", error, s->error);
	/* Without the primary, the backup may be the best copy that is left. */
	if (has_backup && !read_source(b))
		return pg_fail(s, "%.200s; the old data is in place, and the base backup is kept in %s", error,
			b->staging.data.text);
	staging_discard(&b->staging);
	return pg_fail(s, "%s; the old data is in place%s", error,
		b->was_running && !is_supervised(&b->node) ? ", and its server is stopped" : "");
}

/* ---- the command ---- */

static void print_result(struct cli *c, json_t *r)
{
	(void)c;
	printf("%s is a standby of %s, on timeline %lld\n", out_text(r, "datadir"), out_text(r, "source"),
		out_number(r, "timeline"));
	if (json_is_string(json_object_get(r, "old_data")))
		printf("The old data is kept until you delete %s\n", out_text(r, "old_data"));
}

static int confirm_rebuild(struct cli *c, const struct rebuild *b)
{
	char question[2 * PG_PATH_SIZE];
	bool asked;

	(void)snprintf(question, sizeof(question), "Replace %s with a copy of the primary at %s?",
		b->node.server.datadir, b->from.host);
	if (c->yes || out_confirm(c, question, &asked))
		return 0;
	return out_fail(c, asked ? CLI_FAILED : CLI_USAGE, NULL,
		asked ? "cancelled" : "this would replace the data directory; confirm with --yes");
}

static bool prepare_rebuild(struct rebuild *b, const char *datadir)
{
	struct pg_server *s = &b->node.server;

	if (new_disk_enter(s, datadir) && new_disk_check_files(s) && refuse_primary(&b->node) && pg_create_statedir(s))
		b->lock = exclude_others(s);
	return b->lock >= 0 && roll_back(&b->node) && pg_server_find_layout(s, 0) && find_source(b) && read_source(b) &&
	       check_copy(b) && measure_source(b) && new_disk_prepare_wal(s) && staging_init(&b->staging, s, b->bytes);
}

static void end_rebuild(struct rebuild *b)
{
	if (b->lock >= 0)
		close(b->lock);
	pg_server_close(&b->node.server);
	view_service_deinit(&b->node.view);
	buf_deinit(&b->conninfo);
}

bool postgres_undo_rebuild(struct pg_node *n)
{
	int lock = exclude_others(&n->server);
	bool ok = lock >= 0 && roll_back(n);

	if (lock >= 0)
		close(lock);
	return ok;
}

bool postgres_check_first_copy(struct pg_server *s, const struct pg_source *source, const char *options)
{
	struct rebuild b = {.node.server = *s, .from = *source, .conninfo = BUF_SECRET(0), .options = options};
	bool ok = read_source(&b) && check_copy(&b) && measure_source(&b) &&
		  staging_predict_space(&b.node.server, b.bytes);

	*s = b.node.server;
	buf_deinit(&b.conninfo);
	return ok;
}

bool postgres_make_first_copy(struct cli *c, struct pg_server *s, const struct pg_source *source)
{
	struct rebuild b = {.node.c = c, .from = *source, .conninfo = BUF_SECRET(0), .lock = -1, .is_first = true};
	bool is_small = new_disk_is_unused(s), ok;

	pg_disconnect(s);
	pg_act_as_owner(s, false);
	ok = (prepare_rebuild(&b, s->datadir) && replace_copy(&b)) || pg_fail(s, "%s", b.node.server.error);
	if (ok && b.keeps_old && b.staging.is_in_place && is_small)
		staging_move_replaced_out(&b.staging);
	if (ok && b.keeps_old)
		out_note(c, "the old data is kept until you delete %s", b.staging.replaced.text);
	end_rebuild(&b);
	pg_act_as_owner(s, true);
	return ok && pg_server_find_layout(s, 0);
}

int postgres_rebuild(struct cli *c, const char *datadir)
{
	struct rebuild b = {.node.c = c, .conninfo = BUF_SECRET(0), .lock = -1};
	struct pg_server *s = &b.node.server;
	int code = postgres_read_source(c, &b.from);
	bool ok;

	if (code)
		return code;
	ok = prepare_rebuild(&b, datadir);
	if (ok)
		code = confirm_rebuild(c, &b);
	if (!ok || (!code && !replace_copy(&b)))
		code = out_fail(c, CLI_FAILED, NULL, "%s", s->error);
	if (!code && in_place_has_replaced(s))
		out_note(c, "warning: this copy cannot be rewound until you move or delete the old data in %s/%s",
			s->datadir, IN_PLACE_TOP);
	if (!code)
		code = out_result(c,
			json_pack("{s:o?, s:o?, s:I, s:o?}", "datadir", json_string(s->datadir), "source",
				json_string(b.from.host), "timeline", (json_int_t)b.source[TIMELINE], "old_data",
				b.keeps_old ? json_string(b.staging.replaced.text) : NULL),
			CLI_OK, print_result);
	end_rebuild(&b);
	return code;
}
