/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/postgres_node.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "cli/rpc.h"
#include "cli/ui/out.h"

#define CALL_MS      5000
#define PRIMARY_MARK "pgsql_tmp.p2pos-primary"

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
	json_array_foreach(json_object_get(view, "candidates"), i,
		candidate) if (json_is_true(json_object_get(candidate, "self"))) n->self = candidate;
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

static bool write_mark(struct pg_server *s, uint32_t timeline)
{
	struct mark m = make_mark(timeline);

	buf_reset(&s->output);
	if (pg_has_file(s->datadir, m.file) && !pg_read_file(s, s->datadir, m.file, &s->output))
		return false;
	(void)buf_put_str(&s->output, m.line);
	return pg_write_file(s, s->datadir, m.file, buf_bytes(&s->output));
}

bool pg_mark_primary(struct pg_node *n)
{
	struct pg_server *s = &n->server;

	return n->copy.was_primary ||
	       pg_write_file(s, pg_path_in(s->datadir, "global").text, PRIMARY_MARK, bytes_str(n->copy.name.text));
}

bool pg_load_copy(struct pg_node *n)
{
	struct pg_server *s = &n->server;

	if (pg_has_file(s->datadir, "recovery.signal"))
		return pg_fail(s, "%s is being restored from a backup: it has recovery.signal", s->datadir);
	if (pg_has_file(s->statedir, "rewinding"))
		return pg_fail(s, "pg_rewind has not finished");
	n->copy = (struct pg_copy){.name = pg_name_of_peer(out_text(n->self, "peer_id")),
		.timeline = pg_read_timeline(s),
		.is_writable = !pg_has_file(s->datadir, "standby.signal"),
		.is_forced = pg_is_recent(s->statedir, "force", PG_FORCE_SEC)};
	n->copy.was_primary = pg_read_file(s, s->datadir, "global/" PRIMARY_MARK, &s->output) &&
			      strcmp(buf_cstr(&s->output), n->copy.name.text) == 0;
	if (!n->copy.is_forced && has_mark(s, n->copy.timeline))
		return pg_fail(s, "this copy accepted writes outside the service; replace it with a new pg_basebackup");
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
		"current_setting('primary_conninfo')";
	enum { IS_STANDBY, IS_IDLE, RECEIVER, RECEIVED, REPLAYED, IS_PINNED, COLUMNS };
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
	int fd = open(pg_path_in(n->server.statedir, "primary").text, O_RDONLY | O_CLOEXEC);
	bool is_locked = fd >= 0 && flock(fd, LOCK_SH | LOCK_NB) && errno == EWOULDBLOCK;

	if (fd >= 0)
		close(fd);
	return is_locked;
}

bool pg_redirect(struct pg_node *n, const char *host, uint32_t port)
{
	struct pg_server *s = &n->server;
	struct buf wanted = BUF_SECRET(0);
	bool ok = pg_read_setting(s, "primary_conninfo");

	if (ok && pg_conninfo_redirect(&wanted, NULL, buf_cstr(&s->output), host, port, n->copy.name.text))
		ok = pg_fail(s, "primary_conninfo is not a list of keyword=value pairs");
	if (ok && !bytes_eq(buf_bytes(&wanted), buf_bytes(&s->output)))
		ok = pg_write_setting(s, "primary_conninfo", buf_cstr(&wanted));
	buf_deinit(&wanted);
	return ok;
}

/* A socket directory that does not exist keeps the user and the password in place, which an empty setting would not. */
bool pg_detach(struct pg_node *n)
{
	char token[24];

	(void)snprintf(token, sizeof(token), "%" PRIu64, n->token);
	return pg_write_file(&n->server, n->server.statedir, "election", bytes_str(token)) &&
	       pg_redirect(n, PG_DETACHED_HOST, 1);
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
	return pg_write_file(s, s->datadir, "standby.signal", bytes_str("")) && pg_load_copy(n);
}
