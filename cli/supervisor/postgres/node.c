/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/node.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "cli/rpc.h"
#include "cli/supervisor/postgres/identity.h"
#include "cli/supervisor/postgres/rebuild.h"
#include "cli/ui/out.h"

#define CALL_MS      5000
#define DETACH_MS       10000
#define ADDRESS_LETTERS "0123456789abcdefghijklmnopqrstuvwxyzABCDEF.:%-_"
#define BACKUP_NAME     "p2pos-backup" /* the application_name of a restored backup of a standby */

/* ---- the cluster ---- */

static bool call_daemon(struct pg_node *n, const char *method, json_t *take_params, int timeout_ms, json_t **ret)
{
	char reason[32];
	int code;

	pg_act_as_owner(&n->server, false);
	code = rpc_try(n->c, method, take_params, timeout_ms, ret, reason);
	pg_act_as_owner(&n->server, true);
	if (code == 0)
		return true;
	rpc_close(n->c); /* the daemon may have restarted, or may still answer this call */
	return pg_fail(
		&n->server, "%s for '%s' failed: %s", method, n->service, reason[0] ? reason : "p2posd did not answer");
}

bool pg_load_view(struct pg_node *n)
{
	json_t *view, *candidate;
	size_t i;

	if (!call_daemon(n, "service.get", json_pack("{s:s}", "service", n->service), CALL_MS, &view))
		return false;
	json_decref(n->view);
	n->view = view;
	n->self = NULL;
	json_array_foreach (json_object_get(view, "candidates"), i, candidate)
		if (json_is_true(json_object_get(candidate, "self")))
			n->self = candidate;
	return n->self || pg_fail(&n->server, "this node is not a candidate of the service '%s'", n->service);
}

bool pg_load_record(struct pg_node *n)
{
	json_t *reply;
	const char *value;
	bool ok;

	if (!call_daemon(n, "lease.value", json_pack("{s:s}", "lease", n->service), CALL_MS, &reply))
		return false;
	value = json_string_value(json_object_get(reply, "value"));
	ok = !value || pg_record_decode(bytes_str(value), &n->record) == 0;
	n->last = value && ok ? &n->record : NULL;
	n->record_token = (uint64_t)out_number(reply, "token");
	json_decref(reply);
	return ok ||
	       pg_fail(&n->server, "the stored value of the lease '%s' was not written by --postgres", n->service);
}

bool pg_store_record(struct pg_node *n, int timeout_ms)
{
	struct buf value = BUF_INIT;
	json_t *reply = NULL;
	bool ok;

	pg_record_encode(&value, &n->record);
	ok = call_daemon(n, "lease.store",
		json_pack(
			"{s:s,s:s,s:I}", "lease", n->service, "value", buf_cstr(&value), "token", (json_int_t)n->token),
		timeout_ms, &reply);
	if (ok) {
		n->last = &n->record;
		json_decref(reply);
	}
	buf_deinit(&value);
	return ok;
}

const char *pg_find_address(const struct pg_node *n, const struct pg_name *name)
{
	const json_t *candidate;
	size_t i;

	json_array_foreach (json_object_get(n->view, "candidates"), i, candidate) {
		const char *address = json_string_value(json_object_get(candidate, "address"));

		if (candidate != n->self && json_is_true(json_object_get(candidate, "online")) && address &&
			address[0] && !address[strspn(address, ADDRESS_LETTERS)] &&
			strcmp(pg_name_of_peer(out_text(candidate, "peer_id")).text, name->text) == 0)
			return address;
	}
	return NULL;
}

/* ---- the local copy ---- */

/* A copy that accepted writes outside the service is on a timeline whose number the service uses too, or will. The
 * mark is a comment in the history file, so it disappears when the copy is replaced. */
struct mark {
	char file[32], line[64];
};

static struct mark make_mark(uint32_t timeline)
{
	struct mark m;

	(void)snprintf(m.file, sizeof(m.file), "pg_wal/%08" PRIX32 ".history", timeline);
	(void)snprintf(m.line, sizeof(m.line), "# p2pos: timeline %" PRIu32 " is not the service's\n", timeline);
	return m;
}

static bool has_mark(struct pg_server *s, uint32_t timeline)
{
	struct mark m = make_mark(timeline);

	return pg_read_file(s, s->datadir, m.file, &s->output) && strstr(buf_cstr(&s->output), m.line);
}

bool pg_has_own_writes(struct pg_server *s)
{
	return has_mark(s, pg_read_timeline(s));
}

static bool write_mark(struct pg_server *s, uint32_t timeline)
{
	struct mark m = make_mark(timeline);

	buf_reset(&s->output);
	if (pg_has_file(s->datadir, m.file) && !pg_read_file(s, s->datadir, m.file, &s->output))
		return false;
	(void)buf_put_str(&s->output, m.line);
	return pg_write_file(s, s->datadir, m.file, buf_bytes(&s->output));
}

bool pg_load_copy(struct pg_node *n)
{
	struct pg_server *s = &n->server;

	if (pg_has_file(s->statedir, PG_REBUILDING_FILE))
		return pg_is_locked(n, "rebuild") ? pg_fail(s, "this copy is being rebuilt")
						  : pg_advise_rebuild(s, "a rebuild was interrupted");
	if (pg_has_file(s->datadir, "recovery.signal"))
		return pg_fail(s, "%s is being restored from a backup: it has recovery.signal", s->datadir);
	if (pg_has_file(s->statedir, "rewinding"))
		return pg_is_locked(n, "lock") ? pg_fail(s, "pg_rewind has not finished")
					       : pg_advise_rebuild(s, "pg_rewind has not finished");
	n->copy = (struct pg_copy){.name = pg_name_of_peer(out_text(n->self, "peer_id")),
		.timeline = pg_read_timeline(s),
		.is_writable = !pg_has_file(s->datadir, "standby.signal"),
		.is_forced = pg_is_recent(s->statedir, "force", PG_FORCE_SEC)};
	pg_load_identity(n);
	if (!n->copy.is_forced && has_mark(s, n->copy.timeline))
		return pg_advise_rebuild(s, "this copy accepted writes outside the service");
	return pg_read_system(s, &n->copy.system);
}

bool pg_load_recovery(struct pg_node *n, struct pg_recovery *ret)
{
	static const char sql[] =
		"select pg_is_in_recovery(), exists (select from pg_stat_get_activity(null) where backend_type = "
		"'startup' "
		"and wait_event in ('RecoveryRetrieveRetryInterval', 'RecoveryWalStream')), "
		"(select status from pg_stat_get_wal_receiver()), coalesce(pg_last_wal_receive_lsn(), '0/0'), "
		"coalesce(pg_last_wal_replay_lsn(), '0/0'), current_setting('" PG_TIMELINE_SETTING "') <> 'latest', "
		"case when pg_is_in_recovery() then pg_is_wal_replay_paused() end, current_setting('primary_conninfo')";
	enum { IS_STANDBY, IS_IDLE, RECEIVER, RECEIVED, REPLAYED, IS_PINNED, IS_PAUSED, COLUMNS };
	struct pg_server *s = &n->server;
	const char *columns[COLUMNS];
	struct pg_recovery r;
	char *rest;

	/* The timeline is read first. A position that is older than the timeline could be one beyond its fork. */
	n->copy.timeline = pg_read_timeline(s);
	if (!pg_query(s, sql, PG_QUERY_MS))
		return false;
	rest = s->output.len ? (char *)buf_cstr(&s->output) : NULL;
	for (int i = 0; i < COLUMNS; i++)
		columns[i] = rest ? strsep(&rest, "|") : "";
	r = (struct pg_recovery){.is_standby = columns[IS_STANDBY][0] == 't',
		.is_idle = columns[IS_IDLE][0] == 't',
		.has_receiver = columns[RECEIVER][0] != '\0',
		.is_streaming = strcmp(columns[RECEIVER], "streaming") == 0,
		.is_pinned = columns[IS_PINNED][0] == 't',
		.is_paused = columns[IS_PAUSED][0] == 't',
		.conninfo = rest};
	if (!rest || !pg_lsn_parse(columns[RECEIVED], &r.received) || !pg_lsn_parse(columns[REPLAYED], &r.replayed))
		return pg_fail(s, "cannot understand PostgreSQL's report on its recovery");
	n->copy.position = r.received > r.replayed ? r.received : r.replayed;
	n->copy.is_writable |= !r.is_standby;
	*ret = r;
	return true;
}

int pg_lock(struct pg_node *n, const char *name)
{
	struct pg_server *s = &n->server;
	int fd;

	if (!pg_create_statedir(s))
		return -1;
	fd = open(pg_path_in(s->statedir, name).text, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	if (fd >= 0 && flock(fd, LOCK_EX) == 0)
		return fd;
	(void)pg_fail(s, "cannot lock %s/%s: %s", s->statedir, name, strerror(errno));
	if (fd >= 0)
		close(fd);
	return -1;
}

bool pg_is_primary_running(const struct pg_node *n)
{
	return pg_is_locked(n, "primary");
}

bool pg_is_locked(const struct pg_node *n, const char *name)
{
	int fd = open(pg_path_in(n->server.statedir, name).text, O_RDONLY | O_CLOEXEC);
	bool is_locked = fd >= 0 && flock(fd, LOCK_SH | LOCK_NB) && errno == EWOULDBLOCK;

	if (fd >= 0)
		close(fd);
	return is_locked;
}

/* With --no-sync the name is not that of a candidate, so no primary makes this copy synchronous. */
static bool make_conninfo(const struct pg_node *n, struct buf *out, const char *from, const char *host, uint32_t port)
{
	char name[PG_NAME_SIZE + 8];

	(void)snprintf(name, sizeof(name), "%s%s", n->copy.name.text, n->no_sync ? "_async" : "");
	return pg_conninfo_redirect(out, NULL, from, host, port, name) == 0;
}

bool pg_points_at(const struct pg_node *n, const char *conninfo, const char *host, uint32_t port)
{
	struct buf wanted = BUF_SECRET(0);
	bool is_equal = make_conninfo(n, &wanted, conninfo, host, port) && strcmp(buf_cstr(&wanted), conninfo) == 0;

	buf_deinit(&wanted);
	return is_equal;
}

static bool write_upstream(struct pg_node *n, const char *host, uint32_t port, const char *slot)
{
	struct pg_server *s = &n->server;
	struct buf own = BUF_SECRET(0), copied = BUF_SECRET(0);
	bool ok = pg_upgrade_identity(n) && pg_read_reloadable(s, "primary_conninfo");

	if (ok && (!make_conninfo(n, &own, buf_cstr(&s->output), host, port) ||
			  pg_conninfo_redirect(&copied, NULL, buf_cstr(&s->output), host, port, BACKUP_NAME)))
		ok = pg_fail(s, "primary_conninfo is not a list of keyword=value pairs");
	ok = ok && pg_write_upstream(s, n->copy.name.text, buf_cstr(&own), slot, buf_cstr(&copied));
	buf_deinit(&own);
	buf_deinit(&copied);
	return ok;
}

bool pg_redirect_to_standby(struct pg_node *n, const char *host, uint32_t port)
{
	return write_upstream(n, host, port, "");
}

/* A standby ignores synchronous_standby_names. Setting it now saves a restartpoint before a promotion (promote.c). */
bool pg_redirect(struct pg_node *n, const char *host, uint32_t port)
{
	return pg_admit_standby(n, host, port) &&
	       write_upstream(n, host, port, n->last->has_slots ? n->copy.name.text : "") &&
	       (n->quorum == 0 || pg_write_standbys(n, &(struct pg_sync){0}));
}

/* A socket directory that does not exist keeps the user and the password in place, which an empty setting would not. */
bool pg_detach(struct pg_node *n)
{
	char token[24];

	(void)snprintf(token, sizeof(token), "%" PRIu64, n->token);
	return pg_write_file(&n->server, n->server.statedir, "election", bytes_str(token)) &&
	       write_upstream(n, PG_DETACHED_HOST, 1, "");
}

bool pg_await_detached(struct pg_node *n)
{
	for (int64_t until = cli_clock_ms() + DETACH_MS; cli_clock_ms() < until; cli_pause_ms(PG_POLL_MS)) {
		struct pg_recovery r;

		if (!pg_load_recovery(n, &r))
			return false;
		if (!r.is_standby ||
			(pg_points_at(n, r.conninfo, PG_DETACHED_HOST, 1) && !r.has_receiver &&
				(r.received || r.is_idle) && n->copy.timeline == pg_read_timeline(&n->server)))
			return true;
	}
	return pg_fail(&n->server, "the standby did not detach from the old primary within %d s", DETACH_MS / 1000);
}

bool pg_write_standbys(struct pg_node *n, const struct pg_sync *sync)
{
	struct buf names = BUF_INIT;
	bool ok;

	if (n->quorum)
		pg_sync_print(&names, sync, n->quorum);
	ok = pg_write_setting(&n->server, PG_SYNC_SETTING, buf_cstr(&names));
	buf_deinit(&names);
	return ok;
}

bool pg_demote(struct pg_node *n)
{
	struct pg_server *s = &n->server;
	bool is_recorded = pg_is_recorded_primary(n->last, &n->copy);

	/* It would be rewound next, and it may hold data that the operator wants. */
	if (!is_recorded && !n->copy.is_forced && !pg_has_file(s->statedir, "election"))
		return pg_fail(s,
			"%s has never been a standby of this service, and is left alone; if it may lose the data "
			"that the primary lacks, stop it and create standby.signal in it",
			s->datadir);
	if (!pg_stop(s))
		return false;
	if (n->last && !is_recorded && pg_read_timeline(s) >= n->last->timeline && !write_mark(s, pg_read_timeline(s)))
		return false;
	return pg_make_standby(s) && pg_load_copy(n);
}
