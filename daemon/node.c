/* SPDX-License-Identifier: Apache-2.0 */
/* Builds every part in order and tears them down in reverse; both lists are here, where they can be
 * compared. */
#include "daemon/node.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "config/file.h"
#include "config/key_record.h"
#include "daemon/api/api.h"
#include "daemon/cluster/admins.h"
#include "daemon/net/quic_ports.h"
#include "daemon/io/proxy.h"
#include "daemon/node_private.h"
#include "daemon/sys/handover.h"
#include "daemon/sys/last_words.h"
#include "daemon/sys/log.h"
#include "daemon/sys/memory.h"
#include "daemon/sys/notify.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/p2pos/history.h"

#define FIRST_SNAPSHOT "first-snapshot.json" /* `p2posctl init` leaves it (p2pos.md section 10) */
#define STOP_POLL_MS   20

/* ---- the first start of a new cluster ---- */

static void on_first_snapshot(void *arg, const struct core_verdict *v)
{
	struct node *n = arg;

	if (n->face.control)
		control_hold_clients(n->face.control, false);
	if (!v->applied)
		log_warn("MEMBERSHIP", "first_snapshot_refused", kv_text("reason", v->error));
}

bool node_read_first_snapshot(const struct node *n, struct buf *out)
{
	struct buf path = BUF_INIT;
	int err;

	if (n->start.has_snapshot || n->start.has_floor)
		return false;
	(void)buf_printf(&path, "%s/%s", n->paths.data_dir, FIRST_SNAPSHOT);
	err = file_read(buf_cstr(&path), out, NULL);
	buf_deinit(&path);
	return !err;
}

static void take_first_snapshot(struct node *n)
{
	struct buf text = BUF_WITH_MAX(SNAPSHOT_BYTES_MAX);

	if (node_read_first_snapshot(n, &text)) {
		/* The snapshot applies only once it is on disk. Until then the node would report `unconfigured`. */
		control_hold_clients(n->face.control, true);
		drive_publish(n->drive, buf_bytes(&text), on_first_snapshot, n);
	}
	buf_deinit(&text);
}

/* Whoever looks for a gap in the history finds out that it was this node which was away. */
static void note_own_life(struct node *n, enum store_presence_kind kind, const char *reason)
{
	struct store_presence row = {.peer = n->key.id, .kind = kind, .rtt_ms = -1, .reason = reason};

	chores_look_at_clock(n);
	row.at = loop_wall(n->loop);
	store_put_presence(n->store, &row);
}

static void note_start(struct node *n)
{
	int64_t down_ms = n->start.has_crashed ? wall_diff_ms(loop_wall(n->loop), n->start.alive_at) : 0;
	char text[HISTORY_TEXT_MAX];

	note_own_life(n, STORE_STARTED,
		n->start.is_new	     ? HISTORY_FIRST_START
		: n->start.was_clean ? "after a clean shutdown"
				     : history_unclean_text(down_ms, text));
}

/* ---- stopping ---- */

/* Looks again soon. `n->started` has the beginning of the present step. */
static void stop_step(struct node *n, void (*run)(void *arg, mono_t now))
{
	n->stop_timer = TIMER(run, n);
	loop_timer_in_ms(n->loop, &n->stop_timer, STOP_POLL_MS);
}

static void on_goodbyes(void *arg, mono_t now)
{
	struct node *n = arg;

	if (swarm_next(n->swarm, 0) == 0 || mono_since_ms(now, n->started) >= NODE_STOP_MS)
		loop_stop(n->loop);
	else
		stop_step(n, on_goodbyes);
}

static void say_goodbye(struct node *n)
{
	features_notify(&n->face, ON_DISCONNECTING);
	listener_free(n->face.listener);
	n->face.listener = NULL;
	control_set_stopping(n->face.control);
	drive_stop(n->drive);
	drive_store_rows(n->drive);
	note_own_life(n, STORE_STOPPED, n->stop_why);
	swarm_close_all(n->swarm, "shutdown");
	n->started = loop_now(n->loop);
	stop_step(n, on_goodbyes);
}

static void on_shutdown_poll(void *arg, mono_t now)
{
	struct node *n = arg;
	bool is_delayed = false;

	(void)now;
	for (const struct feature_slot *f = n->face.features; f < n->face.features + FEATURE_COUNT; f++)
		if (f->table && f->table->delays_shutdown)
			is_delayed |= f->table->delays_shutdown(f->state);
	if (is_delayed)
		stop_step(n, on_shutdown_poll);
	else
		say_goodbye(n);
}

void node_stop(struct node *n, const char *why)
{
	if (n->face.is_stopping)
		return;
	n->face.is_stopping = true;
	n->stop_why = why;
	features_notify(&n->face, ON_STOPPING);
	log_info("NODE", "stopping", kv_text("reason", why));
	notify_stopping("stopping");
	handover_stopping();
	on_shutdown_poll(n, loop_now(n->loop));
}

static void on_signal(void *arg, int signum)
{
	struct node *n = arg;
	struct config_report *report;
	struct config_change changes[CONFIG_CHANGES_MAX];
	size_t count = 0;

	if (signum != SIGHUP && n->face.is_stopping)
		_exit(128 + signum); /* asked twice: at once (P-006) */
	if (signum != SIGHUP) {
		node_stop(n, signum == SIGTERM ? "sigterm" : "sigint");
		return;
	}
	report = xcalloc(1, sizeof(*report));
	(void)node_reload(n, report, changes, &count); /* says itself how it went */
	free(report);
}

/* ---- life ---- */

static void on_stall(void *arg, int64_t ms)
{
	struct node *n = arg;

	drive_stalled(n->drive, ms);
	features_notify(&n->face, ON_LOOP_STALLED, .number = ms);
}

static void start_features(struct node *n)
{
	for (enum feature_id id = 0; id < FEATURE_COUNT; id++) {
		struct feature_slot *f = &n->face.features[id];

		if (!feature_list[id])
			continue;
		f->state = xcalloc(1, feature_list[id]->state_size);
		feature_list[id]->start(f->state, &n->face);
		f->table = feature_list[id];
	}
}

static int open_features(struct node *n)
{
	struct buf what = BUF_INIT;
	int err = 0, code;

	for (const struct feature_slot *f = n->face.features; !err && f < n->face.features + FEATURE_COUNT; f++)
		if (f->table && f->table->listen)
			err = f->table->listen(f->state, &what);
	code = err ? node_fail(NODE_EXIT_UNAVAILABLE, buf_cstr(&what), listener_error_text(err)) : 0;
	buf_deinit(&what);
	return code;
}

static void stop_features(struct node *n)
{
	for (enum feature_id id = FEATURE_COUNT; id-- > 0;) {
		struct feature_slot *f = &n->face.features[id];
		const struct feature *table = f->table;

		f->table = NULL;
		if (table && table->stop)
			table->stop(f->state);
	}
}

static void free_features(struct node *n)
{
	for (enum feature_id id = FEATURE_COUNT; id-- > 0;) {
		struct feature_slot *f = &n->face.features[id];

		if (f->state && feature_list[id]->release)
			feature_list[id]->release(f->state);
		free(f->state);
		f->state = NULL;
	}
}

static int build(struct node *n)
{
	struct metadata before; /* what it said of itself when it stopped */
	int code;

	if (loop_new(&n->loop))
		return node_fail(NODE_EXIT_IOERR, "event loop", "out of file descriptors");
	n->started = loop_now(n->loop);
	code = node_load_key(n);
	if (!code)
		code = node_make_certificate(n);
	if (!code)
		code = node_open_store(n);
	if (!code)
		code = node_check_data_owner(n);
	if (!code)
		code = node_open_proxy(n);
	if (!code)
		code = node_open_dns(n);
	if (code)
		return code;
	if (self_checker_open(n, &n->checker))
		return node_fail(NODE_EXIT_IOERR, "self-check", "out of threads or file descriptors");
	node_build_net(n);
	node_build_cluster(n);
	start_features(n);
	wiring_log(n);
	n->leaves = core_metadata(n->core, &n->key.id, &before) && before.leaves;
	node_restore_drain(n);
	node_publish_metadata(n);
	code = node_open_listener(n);
	if (!code)
		code = open_features(n);
	if (!code)
		code = node_open_control(n);
	if (!code)
		handover_close_rest(); /* doors that the configuration has no more */
	return code;
}

static void tear_down(struct node *n)
{
	handover_stopping();
	n->face.is_stopping = true; /* also after a failed start */
	if (n->describe.run)
		loop_turn_end_cancel(&n->describe);
	if (n->loop)
		chores_stop(n);
	self_checker_stop(n->checker);
	control_close(n->face.control);
	n->face.control = NULL; /* news of what is torn down next reach nobody */
	stop_features(n);
	listener_free(n->face.listener);
	invite_drive_free(n->invites);
	n->invites = NULL;
	admin_drive_free(n->admins);
	n->admins = NULL;
	path_drive_free(n->networks);
	n->networks = NULL;
	drive_free(n->drive);
	path_prober_free(n->routes);
	dialer_free(n->dialer);
	if (n->swarm) {
		streams_free(n->streams);
		free_features(n);
		perfs_free(n->perfs);
		pings_free(n->pings);
		identify_free(n->identify);
		swarm_free(n->swarm);
		quic_ports_free(n->ports);
	}
	if (n->core)
		core_free(n->core);
	n->core = NULL;
	wiring_log(n);
	if (n->self)
		self_free(n->self);
	dns_free(n->dns);
	web_cert_release(n->authorities);
	proxy_free(n->proxy);
	store_start_deinit(&n->start);
	self_checker_free(n->checker);
	store_close(n->store);
	n->store = NULL;
	list_remove(&n->store_results.node);
	wake_close(n->store_wake);
	tls_identity_deinit(&n->tls);
	noise_static_deinit(&n->noise);
	loop_free(n->loop); /* waits for what runs aside, which may still sign */
	node_key_deinit(&n->key);
}

static void run(struct node *n)
{
	(void)loop_on_signal(n->loop, SIGTERM, on_signal, n);
	(void)loop_on_signal(n->loop, SIGINT, on_signal, n);
	(void)loop_on_signal(n->loop, SIGHUP, on_signal, n);
	loop_on_stall(n->loop, on_stall, n);
	note_start(n);
	drive_start(n->drive);
	key_record_add(n->paths.data_dir, &n->config->system_keys);
	take_first_snapshot(n);
	api_load(n->face.control, &n->start);
	problems_start(n);
	store_start_deinit(&n->start);
	memset(&n->start, 0, sizeof(n->start));
	chores_review(n);
	chores_start(n);
	features_notify(&n->face, ON_READY);
	control_set_ready(n->face.control);
	last_words_clear();
	log_info("NODE", "ready", kv_peer("peer_id", &n->key.id), kv_text("cluster_id", n->config->cluster_id),
		kv_double("ms", (double)mono_since_ns(loop_clock(n->loop), n->started) / 1e6));
	loop_run(n->loop);
	loop_on_stall(n->loop, NULL, NULL); /* who judges others is torn down next, and what runs aside is waited for after that */
}

int node_run(const struct node_paths *paths, struct config *cfg)
{
	struct node *n = xcalloc(1, sizeof(*n));
	int code;

	n->paths = *paths;
	n->config = cfg;
	log_set_cluster(cfg->cluster_id);
	last_words_open(n->paths.data_dir);
	log_info("NODE", "start", kv_text("version", P2POS_VERSION), kv_text("config", paths->config),
		kv_text("data_dir", paths->data_dir));
	if (!cfg->system_keys.count)
		log_warn("MEMBERSHIP", cfg->insecure_accept_any_issuer ? "insecure_accept_any_issuer"
								       : "no_system_pubkey",
			kv_text("text", cfg->insecure_accept_any_issuer
				? "snapshots from ANY issuer are accepted: insecure_accept_any_issuer is set"
				:
					"system_pubkey is empty, so this node is not in a cluster; create a "
					"cluster: p2posctl init --cluster ID; or join one: p2posctl join STRING"));
	memory_give_back(); /* of the configuration's text: what is built next touches what it needs */
	code = build(n);
	if (!code) {
		run(n);
		code = n->exit_code;
	}
	if (!code)
		last_words_clear();
	tear_down(n);
	log_info("NODE", "stop", kv_int("exit_code", code));
	free(n);
	return code;
}
