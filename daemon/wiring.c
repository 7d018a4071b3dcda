/* SPDX-License-Identifier: Apache-2.0 */
/* Introduces the parts of a node to each other: who hears which news, and what the control socket may
 * ask of the whole node. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/api/cluster/submission.h"
#include "daemon/api/cluster/node_status.h"
#include "daemon/cluster/admins.h"
#include "daemon/control/events.h"
#include "daemon/io/interfaces.h"
#include "daemon/node_private.h"
#include "daemon/sys/last_words.h"
#include "daemon/sys/log.h"
#include "daemon/sys/metrics.h"
#include "proto/base/err.h"
#include "proto/cluster/addresses.h"

/* ---- the drive's news go to the control socket ---- */

static void on_admin(void *arg, const struct admin_proof *proof)
{
	struct node *n = arg;

	admin_drive_add(n->admins, proof);
}

static void on_decision(void *arg, const struct core_decision *x)
{
	struct node *n = arg;

	if (x->kind == CORE_STATE || x->kind == CORE_MEMBER_UP || x->kind == CORE_MEMBER_DOWN || x->kind == CORE_MEMBERSHIP)
		chores_look_at_clock(n);
	features_call(&n->face, on_decision, x);
	if (x->kind == CORE_GRANT && n->networks)
		path_drive_note_conn(n->networks, x->conn);
	if (x->kind == CORE_GRANT)
		admin_drive_note_conn(n->admins, x->conn);
	if (x->kind == CORE_MEMBERSHIP && x->u.membership.snapshot)
		admin_drive_add(n->admins, &x->u.membership.snapshot->proof);
	invite_drive_notify(n->invites, x);
	if (x->kind == CORE_MEMBERSHIP && !core_is_member(n->core, &n->key.id))
		node_note_removed(n);
	for (size_t i = 0; x->kind == CORE_MEMBERSHIP && i < x->u.membership.removed_count; i++)
		if (peer_id_eq(&x->u.membership.removed[i], &n->key.id))
			node_forget_drain(n);
	if (x->kind == CORE_MEMBER_METADATA && peer_id_eq(&x->peer, &n->key.id))
		node_publish_metadata_soon(n); /* an admin may have renamed it */
	if (n->face.control)
		control_hear_decision(n->face.control, x);
	if (x->kind == CORE_STATE || x->kind == CORE_MEMBER_UP || x->kind == CORE_MEMBER_DOWN ||
		x->kind == CORE_MEMBERSHIP)
		chores_status_changed(n);
}

static void on_rejected(void *arg, enum snapshot_reason reason, enum snapshot_source source,
	const struct peer_id *from)
{
	struct node *n = arg;

	if (n->face.control)
		control_hear_rejected(n->face.control, reason, source, from);
}

static void on_push(void *arg, const struct peer_id *peer, int err, bool applied)
{
	struct node *n = arg;

	if (n->face.control)
		control_hear_push(n->face.control, peer, err, applied);
}

static void on_pull(void *arg, const struct peer_id *peer, int err)
{
	struct node *n = arg;

	if (n->face.control)
		control_hear_pull(n->face.control, peer, err);
}

static enum drive_stranger who_is(void *arg, const struct peer_id *peer)
{
	const struct node *n = arg;

	return n->face.contacts ? n->face.contacts->classify(&n->face, peer) : DRIVE_STRANGER;
}

static bool expects(void *arg, const struct swarm_conn *c, struct swarm_grant *ret_grant)
{
	const struct node *n = arg;

	for (const struct feature_slot *f = n->face.features; f < n->face.features + FEATURE_COUNT; f++)
		if (f->table && f->table->admits && f->table->admits(f->state, c, ret_grant))
			return true;
	return false;
}

static bool refuses_stranger(void *arg, const struct swarm_conn *c)
{
	return features_refuse_stranger(&((struct node *)arg)->face, c);
}

static bool relays_for_guests(void *arg)
{
	const struct node *n = arg;

	return n->config->relay.clients > 0;
}

static bool may_use_leases(void *arg, const struct peer_id *peer)
{
	const struct node *n = arg;

	return features_serve(&n->face, peer);
}

static bool submit(void *arg, struct bytes json, uint64_t token,
	void (*on_verdict)(void *verdict_arg, const struct core_verdict *v), void *verdict_arg)
{
	const struct node *n = arg;

	if (!n->face.control || n->face.is_stopping)
		return false;
	submission_start(n->face.control, json, token, on_verdict, verdict_arg);
	return true;
}

static json_t *list_problems(void *arg)
{
	const struct node *n = arg;
	struct node_status status;
	json_t *problems;

	if (!n->face.control || n->face.is_stopping)
		return NULL;
	node_status_collect(n->face.control, NULL, &status);
	problems = problem_scan_describe(&status.problems);
	node_status_deinit(&status);
	return problems;
}

struct drive_watch wiring_drive(struct node *n)
{
	return (struct drive_watch){.arg = n, .on_decision = on_decision, .on_admin = on_admin,
		.on_rejected = on_rejected,
		.on_push = on_push, .on_pull = on_pull, .who_is = who_is,
		.expects = expects, .refuses_stranger = refuses_stranger, .relays_for_guests = relays_for_guests,
		.may_use_leases = may_use_leases, .list_problems = list_problems, .submit = submit};
}

/* ---- invitations ---- */

static void on_newcomer(void *arg, const struct peer_id *peer)
{
	struct node *n = arg;

	if (n->face.control)
		control_hear_newcomer(n->face.control, peer);
	chores_status_changed(n);
}

void wiring_invites(struct node *n, struct invite_opts *ret)
{
	*ret = (struct invite_opts){.loop = n->loop, .core = n->core, .swarm = n->swarm, .streams = n->streams,
		.identify = n->identify, .store = n->store, .cluster_id = n->config->cluster_id,
		.dir = n->paths.data_dir, .kept = buf_bytes(&n->start.invites), .arg = n,
		.on_newcomer = on_newcomer};
}

/* ---- the swarm's and identify's ---- */

static void on_up(void *arg, const struct swarm_conn *c)
{
	struct node *n = arg;

	features_notify(&n->face, ON_CONN_UP, .conn = c);
	if (n->face.control)
		control_hear_up(n->face.control, c);
	chores_conns_changed(n);
}

static void on_gone(void *arg, const struct swarm_conn *c, enum swarm_end how, int err, const char *why)
{
	struct node *n = arg;

	(void)how;
	(void)err;
	features_notify(&n->face, ON_CONN_GONE, .conn = c);
	if (n->networks)
		path_drive_note_gone(n->networks, c->id);
	if (n->face.control)
		control_hear_gone(n->face.control, c, why);
	if (n->invites && !n->face.is_stopping)
		invite_drive_review_requests(n->invites);
	chores_conns_changed(n);
}

static void on_identified(void *arg, const struct identify_news *news)
{
	struct node *n = arg;

	invite_drive_note_identify(n->invites, news);
	if (n->networks)
		path_drive_note_conn(n->networks, news->conn);
	admin_drive_note_conn(n->admins, news->conn);
	features_notify(&n->face, ON_IDENTIFIED, .identify = news);
	if (n->face.control)
		control_hear_identified(n->face.control, news);
}

static void on_moved(void *arg, const struct swarm_conn *c)
{
	const struct node *n = arg;

	core_conn_moved(n->core, c->id, &c->remote);
}

void wiring_control(struct node *n)
{
	const struct swarm_watch watch = {.arg = n, .on_up = on_up, .on_gone = on_gone, .on_moved = on_moved};

	swarm_watch(n->swarm, &watch);
	identify_listen(n->identify, on_identified, n);
}

/* ---- the store's ---- */

void wiring_store_news(void *arg, const struct store_news *news)
{
	struct node *n = arg;

	log_warn("STORE", "store_news", kv_text("text", news->text));
	if (n->core) /* the metadata has the state of the disk, but the store outlives the core */
		node_publish_metadata_soon(n);
	switch (news->kind) {
	case STORE_NEWS_DISK_FULL: metric_inc(M_DB_ERRORS, "full"); break;
	case STORE_NEWS_DROPPED: metric_inc(M_DB_ERRORS, "dropped"); break;
	case STORE_NEWS_DISK_OK:
	case STORE_NEWS_DISK_SPEED: break;
	case STORE_NEWS_REPLACED:
		metric_inc(M_DB_ERRORS, "corrupt");
		drive_store_again(n->drive);
		admin_drive_store_again(n->admins);
		break;
	case STORE_NEWS_FATAL:
		metric_inc(M_DB_ERRORS, "io");
		n->exit_code = NODE_EXIT_CANTCREAT;
		last_words_put("storage failed", news->text);
		node_stop(n, "storage failed");
		break;
	}
}

/* ---- what the control socket asks of the node ---- */

static void face_stop(void *arg)
{
	node_stop(arg, "control");
}

static void face_check_clock(void *arg)
{
	chores_look_at_clock(arg);
}

static void face_announce(void *arg)
{
	node_announce(arg);
}

static void face_describe(void *arg)
{
	node_publish_metadata_soon(arg);
}

static int face_restarting(void *arg, void (*on_done)(void *arg, size_t members, size_t told), void *done_arg)
{
	struct node *n = arg;

	n->face.restart_announced = loop_now(n->loop);
	return drive_restarting(n->drive, on_done, done_arg);
}

static bool face_leave(void *arg, bool on)
{
	return node_set_leaving(arg, on);
}

static int face_drain(void *arg, bool on, void (*on_done)(void *arg, size_t members, size_t told), void *done_arg)
{
	return node_drain(arg, on, on_done, done_arg);
}

static wall_t face_drained_at(void *arg)
{
	const struct node *n = arg;

	return n->drain.since;
}

static int face_reload(void *arg, struct config_report *report, struct config_change *ret_changes,
	size_t *ret_count)
{
	return node_reload(arg, report, ret_changes, ret_count);
}

static void face_publish(void *arg, struct bytes json,
	void (*on_verdict)(void *arg, const struct core_verdict *v), void *verdict_arg)
{
	struct node *n = arg;

	drive_publish(n->drive, json, on_verdict, verdict_arg);
}

static void face_note_backup(void *arg, bool is_saved)
{
	struct node *n = arg;

	drive_note_backup(n->drive, is_saved);
}

static unsigned face_sync(void *arg)
{
	struct node *n = arg;

	return drive_sync_now(n->drive);
}

static int face_status_local(void *arg, struct status_answer *ret)
{
	struct node *n = arg;

	return drive_status_local(n->drive, ret);
}

static void face_status_cluster(void *arg, drive_status_fn *on_done, void *done_arg)
{
	struct node *n = arg;

	drive_status_cluster(n->drive, on_done, done_arg);
}

static void face_history(void *arg, const struct history_request *q, history_done_fn *on_done, void *done_arg)
{
	struct node *n = arg;

	drive_collect_history(n->drive, q, on_done, done_arg);
}

static bool face_timer_at(void *arg, size_t i, struct control_timer *ret)
{
	struct node *n = arg;
	const struct control_timer all[] = {
		{"cluster", core_deadline(n->core), "probes, heartbeats, dials, snapshot pulls, liveness timeouts"},
		{"minute", timer_when(&n->chores.minute), "log, interfaces, proof expiry, retention"},
		{"watchdog", timer_when(&n->chores.watchdog), "sends the systemd watchdog notification"},
	};

	if (i >= sizeof(all) / sizeof(all[0]))
		return false;
	*ret = all[i];
	return true;
}

static bool face_check_start(void *arg, void (*on_done)(void *arg), void *done_arg)
{
	return self_checker_refresh(((struct node *)arg)->checker, on_done, done_arg);
}

static void face_measure(void *arg)
{
	chores_measure(arg);
}

static const char *name_of(void *arg, const struct peer_id *peer)
{
	const struct node *n = arg;
	const char *name = core_name(n->core, peer);

	return name || !n->face.contacts ? name : n->face.contacts->name(&n->face, peer, false);
}

void wiring_log(struct node *n)
{
	log_set_names(n->core ? name_of : NULL, n);
}

void wiring_face(struct node *n)
{
	struct maddr_ip ips[INTERFACE_IPS_MAX];
	size_t count = interface_ips(ips, INTERFACE_IPS_MAX);

	n->face = (struct control_node){.loop = n->loop, .core = n->core, .store = n->store, .swarm = n->swarm,
		.streams = n->streams, .dialer = n->dialer, .pings = n->pings, .perfs = n->perfs, .identify = n->identify,
		.drive = n->drive, .start = &n->start, .proxy = n->proxy, .dns = n->dns, .ports = n->ports,
		.self = n->self, .invites = n->invites, .config = n->config,
		.paths = n->routes, .networks = n->networks, .admins = n->admins,
		.identity = n->key.pair, .config_path = n->paths.config, .data_dir = n->paths.data_dir,
		.kad_protocol = n->kad_protocol, .version = P2POS_VERSION, .name = n->name, .started = n->started,
		.under_systemd = getenv("INVOCATION_ID") != NULL && n->paths.is_system,
		.network_mode = config_network_mode(n->config->network_mode, ips, count), .arg = n,
		.stop = face_stop, .restarting = face_restarting, .leave = face_leave, .drain = face_drain,
		.drained_at = face_drained_at, .check_clock = face_check_clock, .describe = face_describe,
		.announce = face_announce, .authorities = node_authorities,
		.reload = face_reload, .publish = face_publish, .sync = face_sync,
		.status_local = face_status_local, .status_cluster = face_status_cluster, .history = face_history,
		.note_backup = face_note_backup, .timer_at = face_timer_at,
		.self_check = self_checker_result(n->checker), .check_start = face_check_start,
		.measure = face_measure};
}
