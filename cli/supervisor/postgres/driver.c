/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/driver.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "cli/process/descriptors.h"
#include "cli/supervisor/postgres/actions.h"
#include "cli/supervisor/postgres/binding.h"
#include "cli/supervisor/postgres/replication/discarded.h"
#include "cli/supervisor/postgres/monitor.h"
#include "cli/supervisor/postgres/replication/rebuild.h"
#include "cli/supervisor/postgres/checks/reload.h"
#include "cli/ui/journal.h"
#include "proto/base/rng.h"

#define SILENT_CHECKS 3   /* a standby is not ready if an observation takes so many times --check-timeout */
#define REASON_MS     900 /* between two reasons why it is not, unless the driver is about to block */

struct driver {
	const struct driver_opts *opts;
	int fd;
	struct driver_order order;
	struct driver_report report;
	int64_t reason_ms;
	int next_custodian; /* of a run that has not begun; -1: none */

	struct cli c;
	struct pg_node node;
	bool is_open;     /* the server of `node` */
	int primary_lock; /* -1: none */
	bool forwards_reloads;
	bool is_rebuilding; /* a rebuild ran just before the copy was observed */
	struct postmaster postmaster;
	struct pg_observer observer;
	struct pg_machine machine;
	struct pg_actor actor;
	struct pg_monitor monitor;
	struct pg_successor successor;

	enum pg_state logged_state;
	struct pg_reason logged_step, logged_wait, logged_error;
};

/* ---- orders ---- */

/* Returns false once the supervisor has closed the socket. */
static bool read_orders(struct driver *d)
{
	for (;;) {
		_Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(int))];
		struct iovec data = {&d->order, sizeof(d->order)};
		struct msghdr message = {
			.msg_iov = &data, .msg_iovlen = 1, .msg_control = control, .msg_controllen = sizeof(control)};
		ssize_t len = recvmsg(d->fd, &message, MSG_DONTWAIT | MSG_CMSG_CLOEXEC);

		if (len != sizeof(d->order))
			return len < 0 && errno == EAGAIN;
		d->machine.options = d->node.options = d->order.options;
		d->actor.successor = d->order.token ? (struct pg_name){0} : d->order.successor;
		if (CMSG_FIRSTHDR(&message)) {
			descriptors_close(&d->next_custodian);
			memcpy(&d->next_custodian, CMSG_DATA((struct cmsghdr *)control), sizeof(int));
		}
	}
}

static void end_run(struct driver *d)
{
	descriptors_close(&d->primary_lock);
	postmaster_release(&d->postmaster);
}

static void begin_run(struct driver *d)
{
	end_run(d);
	d->postmaster.fd = d->next_custodian;
	d->next_custodian = -1;
	d->report.run = d->order.run;
	d->report.healthy_until_ms = 0;
	d->report.failure.text[0] = '\0';
}

/* The custodian learns of the end of the lease even if the supervisor is frozen. */
static void observe_lease(struct driver *d, struct pg_facts *f)
{
	bool has_lease = pg_machine_has_lease(&d->machine);

	if (!has_lease && d->next_custodian >= 0)
		begin_run(d);
	f->server.is_in_custody = postmaster_is_running(&d->postmaster);
	if (!d->postmaster.must_stop && d->report.run == d->order.run)
		f->token = d->order.token;
	if (!has_lease && !f->token)
		end_run(d);
}

/* ---- facts ---- */

/* While no server runs, an operator can replace the directory, even by one of another version. */
static bool open_server(struct driver *d)
{
	struct pg_server *s = &d->node.server;

	if (d->is_open && (d->observer.postmaster.pid || pg_machine_has_lease(&d->machine)))
		return true;
	pg_server_close(s);
	d->is_open = pg_server_open(s, d->opts->datadir) && pg_create_statedir(s) && pg_bind_directory(&d->node);
	if (!d->is_open)
		return false;
	pg_load_addresses(&d->node);
	if (!d->forwards_reloads)
		pg_forward_reloads(s, d->opts->service);
	d->forwards_reloads = true;
	return true;
}

/* A rebuild that waits for `lock` finds `primary` locked when it gets its turn. Returns `lock`, or -1. */
static int lock_copy(struct driver *d, const struct pg_facts *f)
{
	if (!open_server(d))
		return -1;
	if (f->token && d->primary_lock < 0) {
		d->primary_lock = pg_lock(&d->node, "primary");
		if (d->primary_lock < 0)
			return -1;
	}
	return pg_lock(&d->node, "lock");
}

/* Returns the lock, or -1. */
static int observe(struct driver *d, struct pg_facts *f)
{
	int lock;

	*f = (struct pg_facts){
		.random = (uint32_t)rng_below(d->c.rng, UINT32_MAX) + 1, .is_ending = d->order.is_ending};
	if (d->report.ranking != d->order.ranking)
		f->election = d->order.election;
	observe_lease(d, f);
	pg_observe_cluster(&d->observer, &d->node, &d->machine, f);
	d->is_rebuilding = d->is_open && !f->token && pg_is_locked(&d->node, "rebuild");
	lock = lock_copy(d, f);
	if (lock >= 0 || pg_machine_has_lease(&d->machine)) {
		pg_observe_copy(&d->observer, &d->node, &d->machine, f);
		pg_observe_holder_again(&d->node, &d->machine, f);
	} else {
		(void)pg_refuse(&f->error, "%s", d->node.server.error);
		pg_disconnect(&d->node.server);
	}
	f->server.has_slots = d->actor.has_slots;
	f->now_ms = cli_clock_ms();
	pg_checker_observe(&d->monitor.checker, &d->node, f);
	return lock;
}

/* ---- reports ---- */

static void log_once(struct driver *d, struct pg_reason *last, const char *prefix, const char *text)
{
	struct pg_reason line;

	if (d->logged_state != d->machine.state)
		d->logged_step = d->logged_wait = d->logged_error = (struct pg_reason){0};
	d->logged_state = d->machine.state;
	(void)pg_refuse(&line, "%s", text);
	if (!text[0] || strcmp(line.text, last->text) == 0)
		return;
	(void)dprintf(STDERR_FILENO, "%s%s: %s\n", last == &d->logged_error ? journal_warning() : "", prefix, text);
	*last = line;
}

static bool may_take_long(enum pg_action action)
{
	return action == PG_START_STANDBY || action == PG_STOP_STANDBY || action == PG_REWIND || action == PG_REBUILD;
}

/* Each new reason is sent to all members and wakes their drivers, and one that names a lag is new every time. */
static void set_readiness(struct driver *d, const struct pg_readiness *r, int64_t now_ms, bool will_block)
{
	if (r->is_ready == d->report.is_ready && !will_block) {
		if (now_ms - d->reason_ms < REASON_MS)
			return;
		if (strcmp(r->reason.text, d->report.reason.text) == 0)
			return;
	}
	d->report.is_ready = r->is_ready;
	d->report.reason = r->reason;
	d->reason_ms = now_ms;
}

static void report_readiness(struct driver *d, const struct pg_facts *f, const struct pg_step *step)
{
	struct pg_readiness r = pg_machine_assess(&d->machine, f);
	bool is_repairing = step->action == PG_REBUILD || (step->action == PG_REWIND && r.defect == PG_DEFECT_NONE);

	if (is_repairing || (r.is_ready && may_take_long(step->action))) {
		r = (struct pg_readiness){.reason = step->reason};
	} else if (r.defect != PG_DEFECT_NONE) {
		(void)pg_advise_rebuild(&d->node.server, r.reason.text);
		(void)pg_refuse(&r.reason, "%s", d->node.server.error);
	} else if (step->action == PG_START_STANDBY && !d->logged_error.text[0]) {
		(void)pg_refuse(&r.reason, "PostgreSQL is starting");
	}
	set_readiness(d, &r, f->now_ms, may_take_long(step->action));
}

static void report_health(struct driver *d, const struct pg_facts *f)
{
	const struct pg_machine *m = &d->machine;
	struct driver_report *r = &d->report;

	r->is_ready = false;
	(void)pg_refuse(&r->reason, "the primary is stopping");
	r->is_disk_full = f->disk.is_full;
	r->has_failed_promotion = m->failure.text[0] && m->tenure.may_be_writable && !m->tenure.has_served;
	r->healthy_until_ms = m->holder.healthy_until_ms;
	if (m->state != PG_PRIMARY)
		r->failure = m->failure;
	else if (m->holder.phase != PG_SERVING)
		(void)pg_refuse(&r->failure, "PostgreSQL did not restart within --start-timeout");
	else if (f->server.runs == PG_RUNS_SILENT)
		r->failure = f->error;
	else
		r->failure.text[0] = '\0';
}

static void update_report(struct driver *d, const struct pg_facts *f, const struct pg_step *step)
{
	struct driver_report *r = &d->report;

	r->number = d->order.number;
	r->passed_test = d->successor.passed;
	r->valid_until_ms = f->now_ms + 2 * (int64_t)PG_TICK_MS + SILENT_CHECKS * d->order.options.check_timeout_ms;
	if (may_take_long(step->action))
		r->valid_until_ms = INT64_MAX;
	/* An interrupted pg_rewind damages the directory, and an interrupted start ends the standby. */
	r->must_finish = step->action == PG_REWIND || step->action == PG_START_STANDBY;
	r->delay = d->machine.state == PG_ELECTING && step->action == PG_WAIT ? step->reason : (struct pg_reason){0};
	if (pg_machine_has_lease(&d->machine))
		report_health(d, f);
	else
		report_readiness(d, f, step);
	if (step->action == PG_ANSWER || step->action == PG_ABSTAIN) {
		r->ranking = d->order.ranking;
		r->rank = step->rank;
		r->has_rank = step->action == PG_ANSWER;
		r->is_top_rank = r->has_rank && pg_has_final_wal(f->cluster.record, &f->copy);
		r->rank_error = step->reason;
	}
}

/* A frozen supervisor must not keep the driver from stopping the primary in order. The next report replaces this. */
static void send_report(struct driver *d, const struct pg_facts *f, const struct pg_step *step)
{
	d->report.status = d->monitor.status;
	if (may_take_long(step->action) || d->machine.state == PG_JOINING)
		d->report.status.port =
			0; /* it may be restarted, and the others would find it unreachable (access.h) */
	if (step->action == PG_REBUILD || (d->is_open && pg_has_file(d->node.server.statedir, PG_REBUILDING_FILE)))
		d->report.status = (struct pg_status){.role = PG_STATUS_REBUILDING};
	d->report.status.is_joining |= d->is_rebuilding || step->action == PG_REBUILD;
	if (d->is_open)
		d->report.status.loss = pg_read_loss(&d->node.server);
	d->report.task = pg_find_task(&d->machine, f, step->action, &d->report.status);
	d->report.replayed = f->server.recovery.replayed;
	(void)send(d->fd, &d->report, sizeof(d->report), MSG_NOSIGNAL | MSG_DONTWAIT);
}

/* ---- the loop ---- */

static void carry_out(struct driver *d, const struct pg_facts *f, const struct pg_step *step)
{
	enum pg_outcome outcome = pg_carry_out(&d->actor, step, f);
	const char *error = d->node.server.error;

	if (outcome == PG_ERROR)
		log_once(d, &d->logged_error, "warning", error);
	if (outcome == PG_LATER)
		log_once(d, &d->logged_error, "waiting", error);
	if (step->action == PG_RELEASE)
		end_run(d);
	pg_machine_finish(&d->machine, outcome, error, cli_clock_ms());
}

static void take_turn(struct driver *d)
{
	struct pg_facts f;
	int lock = observe(d, &f);
	struct pg_step step = pg_machine_step(&d->machine, &f);

	log_once(d, step.action == PG_WAIT ? &d->logged_wait : &d->logged_step, pg_state_name(d->machine.state),
		step.reason.text);
	if (pg_test_successor(&d->successor, &d->order.test, &d->node.server, &f) && step.wait_ms > PG_POLL_MS)
		step.wait_ms = PG_POLL_MS;
	pg_monitor_note_step(&d->monitor, &d->machine, &f, &step);
	update_report(d, &f, &step);
	send_report(d, &f, &step);
	if (step.action == PG_REBUILD)
		descriptors_close(&lock);
	if (step.action == PG_STOP_PRIMARY)
		(void)read_orders(d); /* for the successor */
	if (step.action != PG_WAIT) {
		carry_out(d, &f, &step);
	} else if (step.wait_ms > 0) {
		pg_monitor_tick(&d->monitor, &d->node, &d->postmaster, &d->machine, &f);
		send_report(d, &f, &step);
		if (d->is_open && f.cluster.has_view)
			pg_maintain_addresses(&d->node, d->machine.state, &d->monitor.status);
	}
	descriptors_close(&lock);
	pg_await_close(&d->node.server, d->fd, d->observer.sender_fd, (int)step.wait_ms);
	descriptors_close(&d->observer.sender_fd);
}

void driver_run(void *opts, int fd)
{
	static struct driver d; /* it is large, and lasts as long as the process */

	d = (struct driver){
		.opts = opts, .fd = fd, .next_custodian = -1, .primary_lock = -1, .observer = PG_OBSERVER_INIT};
	(void)prctl(PR_SET_PDEATHSIG, SIGKILL);
	(void)prctl(PR_SET_NAME, "p2pos-postgres");
	(void)setsid(); /* Ctrl-C must not interrupt pg_rewind */
	if (dup2(fd, STDERR_FILENO) < 0)
		return;
	d.c = *d.opts->c;
	d.c.client = NULL;
	d.c.wait_ms = d.c.timeout_ms = 0;
	d.node = (struct pg_node){.c = &d.c, .service = d.opts->service};
	d.postmaster = (struct postmaster){.server = &d.node.server, .fd = -1};
	d.actor = (struct pg_actor){&d.node, &d.postmaster, &d.observer, .machine = &d.machine};
	pg_monitor_init(&d.monitor, d.opts->definition);
	(void)poll(&(struct pollfd){fd, POLLIN, 0}, 1, -1); /* the first order has the options */
	while (read_orders(&d))
		take_turn(&d);
}
