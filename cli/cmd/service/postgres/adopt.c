/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cmd/service/postgres/adopt.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "cli/rpc.h"
#include "cli/supervisor/postgres/replication/identity.h"
#include "cli/supervisor/postgres/replication/rebuild.h"
#include "cli/ui/out.h"
#include "proto/base/text.h"
#include "proto/lease/wire.h"
#include "proto/rpc/jsonrpc.h"
#include "proto/service/report.h"

#define POLL_MS     100
#define LOCK_MS     300    /* the service holds the lock for a moment when it tests it */
#define STEP_MS     120000 /* without --timeout, a step that makes no progress for so long has failed */
#define RECORD_MS   10000  /* a read of the record is repeated for this long */
#define MARKER_FILE "force"
#define LOCK_FILE   "adopt"

struct adoption {
	struct pg_node node;
	char service[LEASE_NAME_SIZE];
	int lock;
	bool has_timeout, has_timed_out;
	int64_t until_ms;
};

static volatile sig_atomic_t is_interrupted;

static void handle_signal(int signum)
{
	(void)signum;
	is_interrupted = true;
}

/* ---- the service ---- */

static const char *name_holder(const struct pg_node *n)
{
	return n->view.holder_name ? n->view.holder_name : n->view.holder_id;
}

/* A read can fail although there is a quorum, for example while the lease changes hands. */
static bool load_record(struct pg_node *n)
{
	for (int64_t until_ms = cli_clock_ms() + RECORD_MS; !pg_load_record(n); cli_pause_ms(POLL_MS))
		if (is_interrupted || cli_clock_ms() >= until_ms)
			return false;
	return true;
}

static bool load_service(struct pg_node *n)
{
	if (!pg_load_view(n))
		return false;
	if (n->view.self->state == REPORT_STOPPED)
		return pg_fail(&n->server, "the supervisor of '%s' is not running on this server", n->service);
	return load_record(n) ||
	       pg_fail(&n->server, "cannot read the recorded primary, which needs a quorum: %s", n->server.error);
}

/* A paused holder still reports that it runs after its directory was restored, so the directory is checked too. */
static bool is_running_primary(struct pg_node *n)
{
	struct pg_server *s = &n->server;

	if (!n->last || !n->view.self)
		return false;
	if (n->view.is_stopped || n->view.self->state != REPORT_RUNNING)
		return false;
	if (n->record_token != n->view.self->token)
		return false;
	n->copy.name = pg_name_self(n);
	pg_load_identity(n);
	if (n->copy.is_replaced || pg_read_timeline(s) != n->last->timeline)
		return false;
	return pg_query(s, "select pg_is_in_recovery()", PG_QUERY_MS) && strcmp(buf_cstr(&s->output), "f") == 0;
}

/* ---- checks ---- */

static bool find_service(struct adoption *a)
{
	struct pg_server *s = &a->node.server;

	a->node.service = a->service;
	if (!pg_has_file(s->statedir, PG_SERVICE_FILE))
		return pg_fail(s, "%s belongs to no service; add the service on this server first", s->datadir);
	if (!pg_read_file(s, s->statedir, PG_SERVICE_FILE, &s->output))
		return false;
	(void)text_copy(a->service, sizeof(a->service), buf_bytes(&s->output));
	return true;
}

/* The marker of a killed command would count again as soon as this one has the lock, before the operator has agreed.
 * A shared lock excludes other commands, and does not validate the marker. An empty marker belongs to `force`. */
static void remove_stale_marker(struct adoption *a)
{
	struct pg_server *s = &a->node.server;

	if (pg_read_file(s, s->statedir, MARKER_FILE, &s->output) && s->output.len > 0)
		pg_remove_file(s->statedir, MARKER_FILE);
}

static bool try_lock(struct adoption *a)
{
	if (flock(a->lock, LOCK_SH | LOCK_NB))
		return false;
	remove_stale_marker(a);
	return flock(a->lock, LOCK_EX | LOCK_NB) == 0;
}

static bool exclude_others(struct adoption *a)
{
	struct pg_server *s = &a->node.server;

	a->lock = open(pg_path_in(s->statedir, LOCK_FILE).text, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	for (int waited_ms = 0; a->lock >= 0; waited_ms += POLL_MS) {
		if (try_lock(a))
			return true;
		if (errno != EWOULDBLOCK || waited_ms >= LOCK_MS)
			break;
		cli_pause_ms(POLL_MS);
	}
	return pg_fail(s, "cannot adopt %s: %s", s->datadir,
		errno == EWOULDBLOCK ? "another adopt is running" : strerror(errno));
}

/* A promotion by the service replays all the WAL, so the database would not be the one that the operator has seen. */
static bool check_replay(struct pg_node *n)
{
	struct pg_server *s = &n->server;
	struct pg_recovery r = {0};
	const char *target;

	if (!pg_has_file(s->datadir, "standby.signal"))
		return true;
	if (pg_load_recovery(n, &r) && n->runs_as_primary)
		return true;
	/* The service has stopped it after a promotion by hand, so its target is only left over from the restore. */
	if (pg_has_own_writes(s) && !pg_find_postmaster(s).pid)
		return true;
	target = pg_find_target(s);
	if (target)
		return pg_fail(
			s, "%s has %s; promote it at that target first, or remove the setting", s->datadir, target);
	if (r.is_paused)
		return pg_fail(
			s, "the replay of %s is paused, and a promotion would finish it; resume it first", s->datadir);
	return true;
}

static bool check_copy(struct pg_node *n)
{
	struct pg_server *s = &n->server;

	if (pg_has_file(s->statedir, PG_REBUILDING_FILE) || pg_is_locked(n, "rebuild"))
		return pg_fail(s, "a rebuild of %s has not finished", s->datadir);
	if (pg_has_file(s->statedir, "rewinding"))
		return pg_fail(s, "a rewind of %s has not finished, so its data may be inconsistent", s->datadir);
	if (pg_is_being_restored(s))
		return pg_fail(s, "%s has recovery.signal; start PostgreSQL, and promote it at the recovery target",
			s->datadir);
	if (pg_has_file(s->datadir, "backup_label"))
		return pg_fail(s, "%s has backup_label; start PostgreSQL, so that it recovers the backup", s->datadir);
	if (!check_replay(n))
		return false;
	if (pg_is_disk_full(s))
		return pg_fail(s, "%s or its WAL has too little free space for a promotion", s->datadir);
	if (n->view.self->is_drained)
		return pg_fail(s, "this node is drained, so it cannot run '%s'; undrain it first", n->service);
	return pg_read_system(s, &n->copy.system);
}

/* ---- the question ---- */

static const char *name_recorded_primary(const struct pg_node *n)
{
	view_each_candidate (&n->view, candidate)
		if (strcmp(pg_name_of_peer(candidate->peer_id).text, n->last->primary.text) == 0)
			return view_name_candidate(candidate);
	return n->last->primary.text;
}

/* The other copies cannot be rebuilt from such a primary. */
static bool has_tablespaces(const struct pg_node *n)
{
	DIR *dir = opendir(pg_path_in(n->server.datadir, "pg_tblspc").text);
	bool is_found = false;

	for (const struct dirent *e; dir && !is_found && (e = readdir(dir));)
		is_found = e->d_name[0] >= '0' && e->d_name[0] <= '9';
	if (dir)
		(void)closedir(dir);
	return is_found;
}

static const char *predict_repair(const struct pg_node *n)
{
	if (has_tablespaces(n))
		return "must be replaced by hand unless it can follow, because rebuild does not support tablespaces";
	if (n->last && n->last->system != n->copy.system)
		return "must then be rebuilt by hand, because the system identifier changes";
	return "is rewound or rebuilt";
}

static void print_consequences(const struct pg_node *n)
{
	char position[PG_LSN_SIZE];

	out_note(n->c, "%s (timeline %" PRIu32 ") becomes the database of '%s'.", n->server.datadir,
		pg_read_timeline(&n->server), n->service);
	if (n->last)
		out_note(n->c,
			"The history of the recorded primary %s (timeline %" PRIu32 ", position %s) is given up.",
			name_recorded_primary(n), n->last->timeline, pg_lsn_print(n->last->position, position));
	if (n->view.holder_id)
		out_note(n->c, "The primary on %s is stopped, which ends its sessions.", name_holder(n));
	view_each_candidate (&n->view, candidate)
		if (!candidate->is_self)
			out_note(n->c, "The copy on %s %s.", view_name_candidate(candidate), predict_repair(n));
	if (has_tablespaces(n) && n->last && n->last->quorum > 0)
		out_note(n->c, "Commits block until enough of them follow.");
}

static int confirm_adoption(struct pg_node *n)
{
	struct pg_record shown = n->record;
	bool asked;

	print_consequences(n);
	if (n->c->yes)
		return 0;
	if (!out_confirm(n->c, "Commits that this copy lacks will be lost on every server. Continue?", &asked))
		return out_fail(n->c, asked ? CLI_FAILED : CLI_USAGE, NULL,
			asked ? "cancelled"
			      : "commits that this copy lacks would be lost on every server; confirm with --yes");
	/* The answer may have taken any time. */
	if (!load_service(n) || !check_copy(n))
		return out_fail(n->c, CLI_FAILED, NULL, "%s", n->server.error);
	if (shown.system != n->record.system || shown.timeline != n->record.timeline)
		return out_fail(n->c, CLI_FAILED, NULL, "the primary has changed meanwhile; nothing was adopted");
	return 0;
}

/* ---- the election ---- */

static void note_progress(struct adoption *a)
{
	if (!a->has_timeout)
		a->until_ms = cli_clock_ms() + STEP_MS;
}

/* Pauses for one round of a loop that waits for `what`. */
static bool keep_waiting(struct adoption *a, const char *what)
{
	cli_pause_ms(POLL_MS);
	if (is_interrupted)
		return pg_fail(&a->node.server, "interrupted while waiting for %s", what);
	a->has_timed_out = cli_clock_ms() >= a->until_ms;
	return !a->has_timed_out || pg_fail(&a->node.server, "timed out waiting for %s", what);
}

/* Unlike rpc_call(), it returns after a signal. That does not cancel the request. */
static bool call_service(struct adoption *a, const char *method, const char *what)
{
	struct pg_server *s = &a->node.server;
	struct cli *c = a->node.c;
	struct rpc_reply reply;
	long long id;
	int code;
	bool ok;

	note_progress(a);
	if (!keep_waiting(a, what))
		return false;
	pg_act_as_owner(s, false);
	/* The user who has paused the service for the restore need not be the one who adopts it. */
	code = rpc_ask(c, method,
		json_pack("{s:s, s:o*}", "service", a->service, "force",
			strcmp(method, "service.stop") != 0 ? json_true() : NULL),
		&id);
	pg_act_as_owner(s, true);
	if (code)
		return pg_fail(s, "p2posd did not answer");
	do
		code = rpc_next_reply(c, &reply);
	while (code == CLI_TEMPFAIL && keep_waiting(a, what));
	if (code) {
		rpc_close(c);
		return code == CLI_TEMPFAIL ? false : pg_fail(s, "p2posd did not answer");
	}
	ok = reply.kind != RPC_REPLY_ERROR || pg_fail(s, "%s", reply.message);
	rpc_reply_deinit(&reply);
	return ok;
}

/* A copy that is not ready at the start would leave the election to the others. */
static bool await_readiness(struct adoption *a)
{
	struct pg_node *n = &a->node;

	note_progress(a);
	do {
		if (!load_service(n))
			return false;
		if (!n->view.is_stopped)
			return true; /* another command has begun the election */
		if (!n->view.holder_id && n->view.self->is_ready_but_stopped)
			return true;
	} while (keep_waiting(a, "this copy to become ready"));
	return false;
}

static bool hold_election(struct adoption *a)
{
	struct pg_node *n = &a->node;

	out_note(n->c, "stopping '%s'", a->service);
	if (!call_service(a, "service.stop", "the service to stop") || !await_readiness(a))
		return false;
	if (n->view.is_paused && !call_service(a, "service.resume", "the service to resume"))
		return false;
	out_note(n->c, "promoting this copy");
	if (!call_service(a, "service.start", "the promotion") || !load_service(n))
		return false;
	return is_running_primary(n) || pg_fail(&n->server, "this copy did not become the primary");
}

static bool promote_copy(struct adoption *a)
{
	struct pg_server *s = &a->node.server;
	bool ok = pg_write_file(s, s->statedir, MARKER_FILE, bytes_str("adopt")) && hold_election(a);

	pg_remove_file(s->statedir, MARKER_FILE);
	return ok;
}

/* ---- the other copies ---- */

static bool is_any_rebuilding(const struct pg_node *n)
{
	view_each_candidate (&n->view, candidate)
		if (candidate->copy.role == PG_STATUS_REBUILDING)
			return true;
	return false;
}

static bool await_commits(struct adoption *a)
{
	static const char sql[] = "select (current_setting('" PG_SYNC_SETTING "') <> '')::int, "
				  "count(*) filter (where state = 'streaming' and sync_priority > 0), "
				  "count(*) filter (where state in ('backup', 'catchup')) from pg_stat_replication";
	enum { IS_SYNCHRONOUS, ACKNOWLEDGING, COPYING, COLUMNS };
	struct pg_node *n = &a->node;
	struct pg_server *s = &n->server;
	bool is_announced = false;
	uint64_t row[COLUMNS];

	note_progress(a);
	do {
		if (!load_service(n))
			return false;
		if (!is_running_primary(n))
			return pg_fail(s, "this copy is no longer the primary");
		if (!pg_query(s, sql, PG_QUERY_MS) || !pg_parse_numbers(s, buf_cstr(&s->output), row, COLUMNS))
			return false;
		if (!row[IS_SYNCHRONOUS] || row[ACKNOWLEDGING] >= n->record.quorum)
			return true;
		if (row[COPYING] || (is_any_rebuilding(n) && !has_tablespaces(n)))
			note_progress(a);
		if (!is_announced)
			out_note(n->c, "this copy is the primary; commits block until enough standbys follow it");
		is_announced = true;
	} while (keep_waiting(a, "a synchronous standby, so commits still block"));
	return false;
}

static const char *explain_pending(const struct view_candidate *candidate)
{
	if (!candidate->is_online)
		return "it is offline; start the server";
	if (candidate->state == REPORT_STOPPED)
		return "its supervisor is not running; start it";
	return candidate->reason ? candidate->reason : "it has not connected yet";
}

/* A new array of the copies that do not stream from this one. Their own reports may predate the promotion. */
static json_t *list_pending(struct pg_node *n)
{
	static const char sql[] = "select application_name from pg_stat_replication where state = 'streaming'";
	const char *streaming = pg_query(&n->server, sql, PG_QUERY_MS) ? buf_cstr(&n->server.output) : "";
	json_t *pending = json_array();

	view_each_candidate (&n->view, candidate) {
		const char *id = candidate->peer_id;

		if (!candidate->is_self && !strstr(streaming, pg_name_of_peer(id).text))
			json_array_append_new(
				pending, json_pack("{s:s, s:s?, s:s}", "peer_id", id, "name",
						 candidate->name, "reason", explain_pending(candidate)));
	}
	return pending;
}

/* ---- the command ---- */

static void print_pending(const struct pg_node *n, const json_t *pending)
{
	const struct cli *c = n->c;
	const json_t *copy;
	size_t i;

	json_array_foreach (pending, i, copy)
		out_note(c, "%s does not follow yet: %s",
			out_text(copy, out_name(copy, "peer_id") ? "name" : "peer_id"), out_text(copy, "reason"));
	if (json_array_size(pending) == 0)
		return;
	if (has_tablespaces(n))
		out_note(c, "The database has tablespaces. If a copy needs a rebuild, " PG_REPLACE_BY_HAND ".");
	else
		out_note(c, "The service rewinds or rebuilds each copy whose supervisor runs. Rebuild one yourself "
			    "if it holds another database or has accepted writes outside the service.");
}

static void print_result(struct cli *c, json_t *r)
{
	(void)c;
	printf("%s is %s the primary of %s, on timeline %lld\n", out_text(r, "datadir"),
		json_is_true(json_object_get(r, "changed")) ? "now" : "already", out_text(r, "service"),
		out_number(r, "timeline"));
}

static void describe_service(struct buf *out, struct pg_node *n)
{
	if (!pg_load_view(n)) {
		(void)buf_put_str(out, "is in an unknown state");
		return;
	}
	if (n->view.is_paused)
		(void)buf_put_str(out, "is paused and ");
	if (n->view.is_stopped)
		(void)buf_put_str(out, "stays stopped until you start it or repeat this command");
	else if (n->view.self->state == REPORT_STARTING)
		(void)buf_put_str(out, "is starting on this server, which may still succeed");
	else if (n->view.holder_id)
		(void)buf_printf(out, "is %s on %s", n->view.state_name, name_holder(n));
	else
		(void)buf_put_str(out, "has no primary, and any ready copy may take over");
	if (n->view.self->reason && !n->view.self->is_ready_but_stopped)
		(void)buf_printf(out, "; this server reports: %s", n->view.self->reason);
}

static int report_failure(struct adoption *a)
{
	struct pg_node *n = &a->node;
	struct buf text = BUF_INIT;
	int code;

	(void)buf_printf(&text, "%s; '%s' ", n->server.error, a->service);
	describe_service(&text, n);
	if (is_running_primary(n)) {
		json_t *pending = list_pending(n);

		print_pending(n, pending);
		json_decref(pending);
	}
	code = out_fail(n->c, a->has_timed_out ? CLI_TEMPFAIL : CLI_FAILED, NULL, "%s", buf_cstr(&text));
	buf_deinit(&text);
	return code;
}

static int adopt_copy(struct adoption *a)
{
	static const int signals[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT};
	struct pg_node *n = &a->node;
	bool is_change = !is_running_primary(n);
	int code = is_change ? confirm_adoption(n) : 0;
	json_t *pending;

	if (code)
		return code;
	for (size_t i = 0; i < sizeof(signals) / sizeof(signals[0]); i++)
		if (signal(signals[i], handle_signal) == SIG_IGN) /* nohup */
			(void)signal(signals[i], SIG_IGN);
	a->has_timeout = n->c->timeout_ms > 0;
	a->until_ms = cli_clock_ms() + n->c->timeout_ms;
	n->c->timeout_ms = 0; /* it limits the whole command, and not each call */
	if (is_change && !promote_copy(a))
		return report_failure(a);
	if (!await_commits(a))
		return report_failure(a);
	pending = list_pending(n);
	if (!n->c->json && !n->c->field)
		print_pending(n, pending);
	return out_result(n->c,
		json_pack("{s:b, s:s, s:o?, s:I, s:o}", "changed", is_change, "service", a->service, "datadir",
			json_string(n->server.datadir), "timeline", (json_int_t)n->record.timeline, "pending", pending),
		CLI_OK, print_result);
}

int postgres_adopt(struct cli *c, const char *datadir)
{
	struct adoption a = {.node.c = c, .lock = -1};
	struct pg_node *n = &a.node;
	bool ok = pg_server_open(&n->server, datadir) && find_service(&a) && exclude_others(&a) && load_service(n) &&
		  check_copy(n);
	int code = ok ? adopt_copy(&a) : out_fail(c, CLI_FAILED, NULL, "%s", n->server.error);

	if (a.lock >= 0)
		close(a.lock);
	pg_server_close(&n->server);
	view_service_deinit(&n->view);
	return code;
}
