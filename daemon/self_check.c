/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/self_check.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "config/port.h"
#include "daemon/node_private.h"
#include "daemon/store/job_queue.h"
#include "daemon/sys/own_unit.h"
#include "proto/base/err.h"
#include "proto/base/evidence.h"
#include "proto/base/mem.h"
#include "proto/cluster/trust.h"

#define WAITERS_MAX 32 /* a further caller gets the last result */
#define STACK_BYTES (1024 * 1024)

struct waiter {
	void (*on_done)(void *arg);
	void *arg;
};

/* Each check has its own thread. In the thread pool, it would wait behind file transfers and look like a hung disk. */
struct check_run {
	struct job_queue queue;
	struct list job;
	void (*work)(struct self_checker *c);
	struct self_checker *checker;
	struct timer limit;
	bool is_running;
};

struct self_checker {
	struct node *node;
	struct self_check result;
	struct timer interval;
	struct wake *wake;
	struct check_run disk_run, start_run;
	struct disk_check disk;
	struct start_check start;
	struct waiter waiters[WAITERS_MAX];
	size_t waiter_count;
	size_t served_count; /* the first so many came before the running check began */
	bool has_reloaded;   /* since the running check began, which may have read the earlier file */
	bool is_stopped;
};

/* ---- the threads ---- */

static void *serve_runs(void *arg)
{
	struct check_run *run = arg;

	for (bool is_closing = false; !is_closing;) {
		LIST_HEAD(jobs);

		(void)job_queue_sleep(&run->queue, -1);
		job_queue_lock(&run->queue);
		job_queue_take_all(&run->queue, &jobs);
		is_closing = run->queue.is_closing;
		job_queue_unlock(&run->queue);
		if (list_is_empty(&jobs))
			continue;
		run->work(run->checker);
		job_queue_complete_all(&run->queue, &jobs);
	}
	return NULL;
}

static void wake_loop(void *arg)
{
	wake_send(((struct self_checker *)arg)->wake);
}

static void begin_run(struct self_checker *c, struct check_run *run)
{
	run->is_running = true;
	loop_timer_in_ms(c->node->loop, &run->limit, EVIDENCE_SELF_CHECK_TIMEOUT_MS);
	job_queue_lock(&run->queue);
	job_queue_push(&run->queue, &run->job);
	job_queue_unlock(&run->queue);
	job_queue_wake(&run->queue);
}

/* Returns false unless the check has just finished. */
static bool end_run(struct self_checker *c, struct check_run *run)
{
	if (!job_queue_pop_completed(&run->queue))
		return false;
	run->is_running = false;
	loop_timer_stop(c->node->loop, &run->limit);
	return true;
}

/* ---- the disk ---- */

static void set_disk_result(struct self_checker *c, const char *error, bool is_full, bool is_replaced)
{
	const bool could_vote = self_check_allows_vote(&c->result);

	c->result.disk_error = error;
	c->result.is_disk_full = is_full;
	c->result.is_database_replaced = is_replaced;
	if (self_check_allows_vote(&c->result) != could_vote)
		node_publish_metadata_soon(c->node);
}

static void on_disk_limit(void *arg, mono_t now)
{
	struct self_checker *c = arg;

	(void)now;
	set_disk_result(c, "the disk does not respond", c->result.is_disk_full, c->result.is_database_replaced);
}

static const char *find_disk_error(const struct self_checker *c)
{
	struct store_figures f;

	store_figures(c->node->store, &f);
	if (c->disk.error)
		return strerror(c->disk.error);
	if (!mono_is_never(f.waiting_since) &&
		mono_since_ms(loop_now(c->node->loop), f.waiting_since) >= EVIDENCE_SELF_CHECK_TIMEOUT_MS)
		return "a commit does not finish";
	return f.write_error;
}

static void run_disk_check(struct self_checker *c)
{
	disk_check_run(&c->disk);
}

static void check_disk(struct self_checker *c)
{
	struct store_figures f;

	store_figures(c->node->store, &f);
	memcpy(c->disk.inodes, f.inodes, sizeof(f.inodes));
	begin_run(c, &c->disk_run);
}

/* ---- the next start ---- */

static void set_start_result(struct self_checker *c, enum start_obstacle obstacle, const char *why)
{
	if (obstacle != c->result.obstacle)
		node_publish_metadata_soon(c->node);
	c->result.obstacle = obstacle;
	(void)snprintf(c->result.start_error, sizeof(c->result.start_error), "%s", obstacle ? why : "");
	for (char *at = c->result.start_error; *at; at++) /* a path need not be UTF-8, and may have been cut */
		if (*at < ' ' || *at > '~')
			*at = '?';
}

static void answer_waiters(struct self_checker *c, size_t count)
{
	struct waiter due[WAITERS_MAX];

	memcpy(due, c->waiters, sizeof(due));
	c->waiter_count -= count;
	c->served_count = 0;
	memmove(c->waiters, c->waiters + count, c->waiter_count * sizeof(*due));
	for (size_t i = 0; i < count; i++)
		due[i].on_done(due[i].arg);
}

static void on_start_limit(void *arg, mono_t now)
{
	struct self_checker *c = arg;

	(void)now;
	set_start_result(c, START_UNKNOWN, "reading its configuration and its key does not finish; check their disks");
	answer_waiters(c, c->waiter_count);
}

/* Without SETUP_MARKER, a member would not start in another cluster, which find_lost_membership() reports. */
static bool awaits_other_cluster(const struct self_checker *c)
{
	const struct node *n = c->node;
	const struct key_public *running = core_system_key(n->core);

	if (c->start.obstacle == START_CONFIG)
		return false;
	if (core_is_member(n->core, &n->key.id) && !c->start.is_set_up_anew)
		return false;
	if (strcmp(c->start.cluster_id, n->config->cluster_id) != 0)
		return true;
	return running ? !system_keys_has(&c->start.system_keys, running) : c->start.system_keys.count > 0;
}

/* A valid file may still take a member out of its cluster. Returns NULL if it does not. */
static const char *find_lost_membership(const struct self_checker *c)
{
	const struct node *n = c->node;
	const struct system_keys *keys = &c->start.system_keys;

	if (!core_is_member(n->core, &n->key.id))
		return NULL;
	if (strcmp(c->start.cluster_id, n->config->cluster_id) != 0)
		return "cluster_id in its configuration has changed; restore it";
	if (bytes_eq(system_keys_encode(keys), system_keys_encode(&n->config->system_keys)))
		return NULL;
	if (keys->count == 0 || core_check_system_keys(n->core, keys) != TRUST_ALLOWED)
		return "system_pubkey in its configuration does not match the membership; restore it";
	return NULL;
}

static void run_start_check(struct self_checker *c)
{
	start_check_run(&c->start);
}

bool self_check_has_remote_member(const struct node *n)
{
	struct swarm_conn conn;

	for (uint64_t id = 0; (id = swarm_next(n->swarm, id)) && swarm_get(n->swarm, id, &conn);)
		if (conn.is_up && maddr_reach(&conn.remote) > MADDR_REACH_LOOPBACK &&
			core_is_member(n->core, &conn.peer))
			return true;
	return false;
}

static void check_start(struct self_checker *c)
{
	if (c->start_run.is_running)
		return;
	c->served_count = c->waiter_count;
	c->has_reloaded = false;
	c->start.has_remote_member = !c->is_stopped && self_check_has_remote_member(c->node);
	begin_run(c, &c->start_run);
}

static bool is_own_port(const struct config *running, uint16_t port)
{
	for (size_t i = 0; i < running->listen_count; i++)
		if (running->listen[i].port == port)
			return true;
	return false;
}

/* On the event loop, because the test would otherwise take the port from a reload that opens it at that moment. */
static void check_new_ports(struct self_checker *c)
{
	for (const struct maddr_ip *at = c->start.listen; at < c->start.listen + c->start.listen_count; at++) {
		const int err = c->start.obstacle || is_own_port(c->node->config, at->port) ? 0 : port_try_bind(at);

		if (err != EADDRINUSE && err != EACCES)
			continue;
		c->start.obstacle = START_CONFIG;
		(void)snprintf(c->start.why, sizeof(c->start.why),
			"it cannot open port %u of the setting listen: %s; correct it", at->port, strerror(err));
	}
}

static bool stays_open(const struct config_endpoint *running, const struct config_endpoint *file)
{
	return running->is_set && (!file->is_set || running->at.port != file->at.port ||
					  memcmp(running->at.ip, file->at.ip, sizeof(file->at.ip)) != 0);
}

static void compare_sockets(struct self_checker *c)
{
	const struct node *n = c->node;
	char text[CONFIG_ENDPOINT_SIZE];
	struct maddr_ip addr;

	c->result.unapplied_listen[0] = '\0';
	c->result.former_port = NULL;
	if (c->is_stopped || c->has_reloaded || c->start.obstacle == START_CONFIG)
		return;
	if (stays_open(&n->config->http.listen, &c->start.http))
		c->result.former_port = "http.listen";
	if (stays_open(&n->config->metrics.listen, &c->start.metrics))
		c->result.former_port = "metrics.listen";
	if (!n->face.listener) /* a shutdown has closed it */
		return;
	if (n->config->proxy.settings.hides_addresses) /* it ignores the setting */
		return;
	if (listener_find_difference(n->face.listener, c->start.listen, c->start.listen_count, &addr))
		(void)snprintf(c->result.unapplied_listen, sizeof(c->result.unapplied_listen), "%s",
			config_endpoint_text(&addr, text));
}

void self_checker_note_reload(struct self_checker *c, bool is_applied)
{
	if (!c || c->is_stopped)
		return;
	c->has_reloaded = true;
	if (is_applied)
		c->result.unapplied_listen[0] = '\0';
	check_start(c);
}

static void finish_start_check(struct self_checker *c)
{
	const bool differs = awaits_other_cluster(c);
	const char *loss = c->start.obstacle == START_CONFIG || differs ? NULL : find_lost_membership(c);

	c->result.is_cluster_different = differs;
	compare_sockets(c);
	if (c->result.unapplied_listen[0])
		check_new_ports(c);
	set_start_result(c, loss ? START_CONFIG : c->start.obstacle, loss ? loss : c->start.why);
	answer_waiters(c, c->served_count);
	if (c->waiter_count > 0 || (c->has_reloaded && !c->is_stopped))
		check_start(c);
}

bool self_checker_refresh(struct self_checker *c, void (*on_done)(void *arg), void *arg)
{
	if (c->is_stopped || c->waiter_count == WAITERS_MAX)
		return false;
	if (c->start_run.is_running && !timer_is_armed(&c->start_run.limit)) /* it hangs */
		return false;
	c->waiters[c->waiter_count++] = (struct waiter){on_done, arg};
	check_start(c);
	return true;
}

/* ---- lifecycle ---- */

static void on_interval(void *arg, mono_t now)
{
	struct self_checker *c = arg;

	(void)now;
	loop_timer_in_ms(c->node->loop, &c->interval, EVIDENCE_SELF_CHECK_INTERVAL_MS);
	if (!c->disk_run.is_running)
		check_disk(c);
	check_start(c);
}

static void on_wake(void *arg)
{
	struct self_checker *c = arg;

	if (end_run(c, &c->disk_run))
		set_disk_result(c, find_disk_error(c), c->disk.is_full, c->disk.is_replaced);
	if (end_run(c, &c->start_run))
		finish_start_check(c);
}

static int start_thread(struct self_checker *c, struct check_run *run, void (*work)(struct self_checker *c),
	void (*on_limit)(void *arg, mono_t now))
{
	*run = (struct check_run){.work = work, .checker = c, .limit = TIMER(on_limit, c)};
	list_init(&run->job);
	(void)job_queue_init(&run->queue, wake_loop, c); /* the start then fails */
	return job_queue_start(&run->queue, STACK_BYTES, serve_runs, run);
}

int self_checker_open(struct node *n, struct self_checker **ret)
{
	struct self_checker *c = xcalloc(1, sizeof(*c));
	const int disk_err = start_thread(c, &c->disk_run, run_disk_check, on_disk_limit);
	const int start_err = start_thread(c, &c->start_run, run_start_check, on_start_limit);

	c->node = n;
	c->interval = TIMER(on_interval, c);
	c->disk = (struct disk_check){.dir = n->paths.data_dir, .fd = store_get_lock_fd(n->store)};
	c->start = (struct start_check){.config_path = n->paths.config,
		.data_dir = n->paths.data_dir,
		.credentials_dir = getenv("CREDENTIALS_DIRECTORY"),
		.self = n->key.id,
		.is_unit = own_unit_is_running(),
		.open_ports = {n->config->http.listen.at.port, n->config->metrics.listen.at.port}};
	if (disk_err || start_err || wake_open(n->loop, on_wake, c, &c->wake)) {
		self_checker_free(c);
		return P2P_ERR_IO;
	}
	loop_timer_in_ms(n->loop, &c->interval, EVIDENCE_SELF_CHECK_INTERVAL_MS);
	*ret = c;
	return 0;
}

const struct self_check *self_checker_result(const struct self_checker *c)
{
	return &c->result;
}

void self_checker_stop(struct self_checker *c)
{
	if (!c)
		return;
	c->is_stopped = true;
	loop_timer_stop(c->node->loop, &c->interval);
	loop_timer_stop(c->node->loop, &c->disk_run.limit);
	loop_timer_stop(c->node->loop, &c->start_run.limit);
	answer_waiters(c, c->waiter_count);
}

void self_checker_free(struct self_checker *c)
{
	if (!c)
		return;
	job_queue_stop(&c->disk_run.queue);
	job_queue_stop(&c->start_run.queue);
	job_queue_deinit(&c->disk_run.queue);
	job_queue_deinit(&c->start_run.queue);
	wake_close(c->wake);
	free(c);
}
