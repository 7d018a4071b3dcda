/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/replication/node.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/supervisor/postgres/replication/force.h"
#include "cli/supervisor/postgres/replication/identity.h"
#include "cli/supervisor/postgres/replication/rebuild.h"
#include "cli/supervisor/postgres/server/promotion_marker.h"
#include "proto/base/number.h"
#include "proto/view/lease.h"

#define TIMELINE_READS_MAX 3

#define CALL_MS         5000
#define BACKUP_NAME     "p2pos-backup" /* the application_name of a restored backup of a standby */

/* ---- the cluster ---- */

static bool call_daemon(struct pg_node *n, const char *method, json_t *take_params, json_t **ret)
{
	char reason[32];
	int code;

	pg_act_as_owner(&n->server, false);
	code = rpc_try(n->c, method, take_params, CALL_MS, ret, reason);
	pg_act_as_owner(&n->server, true);
	if (code == 0)
		return true;
	rpc_close(n->c); /* the daemon may have restarted, or may still answer this call */
	return pg_fail(
		&n->server, "%s for '%s' failed: %s", method, n->service, reason[0] ? reason : "p2posd did not answer");
}

bool pg_load_view(struct pg_node *n)
{
	struct view_service view;
	struct view_error error;
	json_t *reply;
	int err;

	if (!call_daemon(n, "service.get", json_pack("{s:s}", "service", n->service), &reply))
		return false;
	err = view_decode_service(reply, &view, &error);
	json_decref(reply);
	if (err)
		return pg_fail(&n->server, REPLY_INVALID_FORMAT, "service.get", error.text);
	view_service_deinit(&n->view);
	n->view = view;
	return view.self || pg_fail(&n->server, "this node is not a candidate of the service '%s'", n->service);
}

bool pg_list_services(struct pg_node *n, struct view_services *ret)
{
	struct view_error error;
	json_t *reply;
	int err;

	if (!call_daemon(n, "service.list", NULL, &reply))
		return false;
	err = view_decode_service_list(reply, ret, &error);
	json_decref(reply);
	return !err || pg_fail(&n->server, REPLY_INVALID_FORMAT, "service.list", error.text);
}

bool pg_load_member(struct pg_node *n, const char *peer_id, struct view_member_details *ret)
{
	struct view_error error;
	json_t *reply;
	int err;

	if (!call_daemon(n, "member.get", json_pack("{s:s}", "peer", peer_id), &reply))
		return false;
	err = view_decode_member_details(reply, ret, &error);
	json_decref(reply);
	return !err || pg_fail(&n->server, REPLY_INVALID_FORMAT, "member.get", error.text);
}

struct pg_name pg_name_self(const struct pg_node *n)
{
	return pg_name_of_peer(n->view.self ? n->view.self->peer_id : "");
}

bool pg_load_record(struct pg_node *n)
{
	struct view_lease_value stored;
	struct view_error error;
	json_t *reply;
	bool ok;

	if (!call_daemon(n, "lease.value", json_pack("{s:s}", "lease", n->service), &reply))
		return false;
	/* An invalid reply must not read as "no primary has been recorded", which lets any copy be promoted. */
	if (view_decode_lease_value(reply, &stored, &error)) {
		json_decref(reply);
		return pg_fail(&n->server, REPLY_INVALID_FORMAT, "lease.value", error.text);
	}
	ok = !stored.value || pg_record_decode(bytes_str(stored.value), &n->record) == 0;
	n->last = stored.value && ok ? &n->record : NULL;
	n->record_token = stored.token;
	json_decref(reply);
	return ok ||
	       pg_fail(&n->server, "the stored value of the lease '%s' was not written by --postgres", n->service);
}

bool pg_store_record(struct pg_node *n, const struct pg_record *r, uint64_t token)
{
	struct buf value = BUF_INIT;
	json_t *reply = NULL;
	bool ok;

	pg_record_encode(&value, r);
	ok = call_daemon(n, "lease.store",
		json_pack("{s:s,s:s,s:I}", "lease", n->service, "value", buf_cstr(&value), "token", (json_int_t)token),
		&reply);
	if (ok) {
		n->record = *r;
		n->record_token = token;
		n->last = &n->record;
		json_decref(reply);
	}
	buf_deinit(&value);
	return ok;
}

uint64_t pg_read_election(struct pg_server *s)
{
	struct buf text = BUF_INIT;
	uint64_t token =
		pg_read_file(s, s->statedir, "election", &text) ? number_first_unsigned(buf_cstr(&text), 10) : 0;

	buf_deinit(&text);
	return token;
}

const char *pg_find_upstream(struct pg_node *n)
{
	const char *address = n->last ? pg_find_address(n, &n->last->primary) : NULL;
	struct pg_facts f = {.copy = n->copy, .disk.answered = pg_read_election(&n->server)};

	f.cluster = (struct pg_cluster_facts){.is_record_current = true,
		.record = n->last,
		.record_token = n->record_token,
		.lease_token = n->view.token,
		.reaches_primary = address != NULL};
	return pg_has_upstream(&f) ? address : NULL;
}

/* ---- the local copy ---- */

static void load_timeline(struct pg_node *n)
{
	n->copy.timeline = pg_read_timeline(&n->server);
	n->copy.fork = pg_read_fork(&n->server, n->copy.timeline);
}

/* A backup of any copy has standby.signal too, and a promotion then removes only that file. */
bool pg_is_being_restored(struct pg_server *s)
{
	if (!pg_has_file(s->datadir, "recovery.signal"))
		return false;
	return !pg_query(s, "select pg_is_in_recovery()", PG_QUERY_MS) || strcmp(buf_cstr(&s->output), "f") != 0;
}

bool pg_load_copy(struct pg_node *n)
{
	struct pg_server *s = &n->server;

	if (pg_has_file(s->statedir, PG_REBUILDING_FILE))
		return pg_is_locked(n, "rebuild") ? pg_fail(s, "this copy is being rebuilt")
						  : pg_advise_rebuild(s, "a rebuild was interrupted");
	if (pg_is_being_restored(s))
		return pg_fail(s, "%s is being restored from a backup: it has recovery.signal", s->datadir);
	n->copy = (struct pg_copy){.name = pg_name_self(n),
		.is_writable = !pg_has_file(s->datadir, "standby.signal"),
		.has_own_writes = pg_has_own_writes(s)};
	pg_load_force(n);
	load_timeline(n);
	pg_load_identity(n);
	n->copy.was_opened = pg_was_opened(s, n->copy.is_replaced);
	return pg_read_system(s, &n->copy.system);
}

/* With --no-sync the name is not that of a candidate, so no primary makes this copy synchronous. */
static bool make_conninfo(const struct pg_node *n, struct buf *out, const char *from, const char *host, uint32_t port)
{
	char name[PG_NAME_SIZE + 8];

	(void)snprintf(name, sizeof(name), "%s%s", n->copy.name.text, n->options.no_sync ? "_async" : "");
	return pg_conninfo_redirect(out, NULL, from, host, port, name) == 0;
}

static bool points_at(const struct pg_node *n, const char *conninfo, const char *host, uint32_t port)
{
	struct buf wanted = BUF_SECRET(0);
	bool is_equal = make_conninfo(n, &wanted, conninfo, host, port) && strcmp(buf_cstr(&wanted), conninfo) == 0;

	buf_deinit(&wanted);
	return is_equal;
}

static enum pg_link classify_link(const struct pg_node *n, const char *conninfo)
{
	const char *address = n->last ? pg_find_address(n, &n->last->primary) : NULL;

	if (strstr(conninfo, "host=" PG_DETACHED_HOST " "))
		return PG_LINK_NOWHERE;
	return address && points_at(n, conninfo, address, n->last->port) ? PG_LINK_PRIMARY : PG_LINK_ELSEWHERE;
}

static bool query_recovery(struct pg_node *n, struct pg_recovery *ret)
{
	/* pg_stat_get_wal_receiver() does not show a receiver that is still connecting. Version 19 has renamed the
	 * wait class BufferPin to Buffer. */
	static const char sql[] =
		"select pg_is_in_recovery(), "
		"bool_or(wait_event in ('RecoveryRetrieveRetryInterval', 'RecoveryWalStream')), "
		"bool_or(wait_event like 'RecoveryConflict%' or wait_event_type in ('Lock', 'BufferPin', 'Buffer')), "
		"bool_or(backend_type = 'walreceiver'), (select status = 'streaming' from pg_stat_get_wal_receiver()), "
		"case when bool_or(wait_event = 'RecoveryApplyDelay') then 'delayed' "
		"when pg_is_in_recovery() then pg_is_wal_replay_paused()::text end, "
		"(select bool_or(current_setting('recovery_target' || t) <> '') "
		"from unnest(array['', '_lsn', '_name', '_time', '_xid']) t), "
		"current_setting('restore_command') not in ('', '" PG_NO_ARCHIVE "'), "
		"coalesce(pg_last_wal_receive_lsn(), '0/0'), coalesce(pg_last_wal_replay_lsn(), '0/0'), "
		"current_setting('" PG_TIMELINE_SETTING "'), current_setting('primary_conninfo') "
		"from pg_stat_get_activity(null) where backend_type in ('startup', 'walreceiver')";
	enum { STANDBY, IDLE, BLOCKED, RECEIVER, STREAMING, PAUSED, TARGET, ARCHIVE, RECEIVED, REPLAYED, PIN, COLUMNS };
	struct pg_server *s = &n->server;
	const char *columns[COLUMNS];
	struct pg_recovery r;
	char *rest;

	if (!pg_query(s, sql, PG_QUERY_MS))
		return false;
	rest = s->output.len ? (char *)buf_cstr(&s->output) : NULL;
	for (int i = 0; i < COLUMNS; i++)
		columns[i] = rest ? strsep(&rest, "|") : "";
	r = (struct pg_recovery){.is_idle = columns[IDLE][0] == 't',
		.is_blocked = columns[BLOCKED][0] == 't',
		.has_receiver = columns[RECEIVER][0] == 't',
		.is_streaming = columns[STREAMING][0] == 't',
		.is_paused = columns[PAUSED][0] == 't' || columns[PAUSED][0] == 'd',
		.is_delayed = columns[PAUSED][0] == 'd',
		.has_target = columns[TARGET][0] == 't',
		.uses_archive = columns[ARCHIVE][0] == 't',
		.pinned = (uint32_t)strtoul(columns[PIN], NULL, 0)};
	if (!rest || !pg_lsn_parse(columns[RECEIVED], &r.received) || !pg_lsn_parse(columns[REPLAYED], &r.replayed))
		return pg_fail(s, "cannot understand PostgreSQL's report on its recovery");
	if (strcmp(columns[PIN], "current") == 0)
		r.pinned = n->copy.timeline;
	r.link = classify_link(n, rest);
	n->runs_as_primary = columns[STANDBY][0] != 't';
	n->copy.position = r.received > r.replayed ? r.received : r.replayed;
	n->copy.is_writable |= n->runs_as_primary;
	*ret = r;
	return true;
}

/* A position means something only on its timeline, so that must be the same before and after the query. */
bool pg_load_recovery(struct pg_node *n, struct pg_recovery *ret)
{
	for (int i = 0; i < TIMELINE_READS_MAX; i++) {
		uint32_t before = n->copy.timeline;

		if (!query_recovery(n, ret))
			return false;
		load_timeline(n);
		if (n->copy.timeline == before)
			return true;
	}
	return pg_fail(&n->server, "the standby is switching timelines");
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

/* The file is overwritten in place, which works on a full disk too. */
static bool write_election(struct pg_server *s, uint64_t token)
{
	int fd = open(pg_path_in(s->statedir, "election").text, O_WRONLY | O_DSYNC | O_CLOEXEC);
	char text[24];
	int len = snprintf(text, sizeof(text), "%-*" PRIu64, PG_ELECTION_DIGITS, token);
	bool ok = fd >= 0 && write(fd, text, (size_t)len) == len;

	if (fd >= 0)
		close(fd);
	return ok || pg_write_file(s, s->statedir, "election", bytes_str(text));
}

/* A standby ignores synchronous_standby_names. Setting it now saves a restartpoint before a promotion. */
bool pg_redirect(struct pg_node *n, const char *host, uint32_t port)
{
	if (!pg_has_file(n->server.statedir, "election") && !write_election(&n->server, 0))
		return false;
	pg_seal_standby(&n->server);
	return pg_admit_standby(n, host, port) &&
	       write_upstream(n, host, port, n->last->has_slots ? n->copy.name.text : "") &&
	       (n->options.quorum == 0 || pg_write_standbys(n, &(struct pg_sync){0}));
}

/* A socket directory that does not exist keeps the user and the password in place, which an empty setting would not. */
bool pg_detach(struct pg_node *n, uint64_t token)
{
	if (token && !write_election(&n->server, token))
		return false;
	return write_upstream(n, PG_DETACHED_HOST, 1, "");
}

bool pg_write_standbys(struct pg_node *n, const struct pg_sync *sync)
{
	struct buf names = BUF_INIT;
	bool ok;

	if (n->options.quorum)
		pg_sync_print(&names, sync, n->options.quorum);
	ok = pg_write_setting(&n->server, PG_SYNC_SETTING, buf_cstr(&names));
	buf_deinit(&names);
	return ok;
}
