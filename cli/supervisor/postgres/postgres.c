/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/postgres.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "cli/process/descriptors.h"
#include "cli/supervisor/resource/command/command.h"
#include "cli/supervisor/postgres/server/activity.h"
#include "cli/supervisor/postgres/lease_guard.h"
#include "cli/supervisor/postgres/driver.h"
#include "cli/process/child.h"
#include "cli/ui/out.h"
#include "proto/base/mem.h"

#define HUNG_STOP_MS 500  /* a primary that does not respond would not stop in order either */
#define RESTART_MS   1000 /* after the driver has died */
#define NO_RESPONSE  "PostgreSQL or its disk does not respond"

struct postgres {
	struct resource r;
	const struct resource_context *context;
	const struct definition *definition;
	struct pg_status status;
	struct pg_progress progress;
	int64_t sample_ms; /* 0: the copy waits for nothing */
	char real_datadir[PATH_MAX];

	struct driver_opts driver;
	pid_t driver_pid;
	int driver_fd; /* -1 until `restart_ms` */
	int64_t restart_ms;
	struct driver_order order;
	bool has_new_order;
	struct driver_report report;
	int64_t rank_until_ms;

	struct resource *command;        /* the custodian */
	struct custodian_opts custodian; /* its `fd` is -1 while it does not run */
	int unsent_fd;                   /* the driver's end of that socket; -1: none */
	bool is_hung;
};

static void watch_file(const struct postgres *p, int fd)
{
	(void)epoll_ctl(p->r.fd, EPOLL_CTL_ADD, fd, &(struct epoll_event){.events = EPOLLIN});
}

/* Every comparison with the clock goes through here, so that the wakeup is the next time that matters. */
static bool is_due(struct postgres *p, int64_t at_ms)
{
	int64_t left_ms = at_ms - cli_clock_ms();

	if (left_ms > 0 && at_ms != INT64_MAX && process_now() + left_ms * NS_PER_MS < p->r.wakeup)
		p->r.wakeup = process_now() + left_ms * NS_PER_MS;
	return left_ms <= 0;
}

/* ---- the driver ---- */

static void reset_report(struct postgres *p, const char *reason)
{
	p->report = (struct driver_report){.number = p->order.number,
		.status.role = PG_STATUS_UNAVAILABLE,
		.valid_until_ms = INT64_MAX,
		.run = p->order.run};
	(void)pg_refuse(&p->report.reason, "%s", reason);
	p->report.failure = p->report.reason;
	p->restart_ms = cli_clock_ms() + RESTART_MS;
}

static void start_driver(struct postgres *p)
{
	p->driver_pid = child_start_worker(driver_run, &p->driver, &p->driver_fd);
	if (p->driver_pid < 0) {
		reset_report(p, "its driver could not be started");
		return;
	}
	watch_file(p, p->driver_fd);
	p->has_new_order = true;
}

static void stop_driver(struct postgres *p)
{
	if (p->driver_fd < 0)
		return;
	(void)epoll_ctl(p->r.fd, EPOLL_CTL_DEL, p->driver_fd, NULL);
	child_stop_worker(p->driver_pid, p->driver_fd);
	p->driver_fd = -1;
}

static void read_reports(struct postgres *p)
{
	while (p->driver_fd >= 0) {
		union {
			struct driver_report report;
			char line[sizeof(struct driver_report) + 1]; /* a longer one is cut */
		} m = {.line = ""};
		ssize_t len = recv(p->driver_fd, &m, sizeof(m.report), MSG_DONTWAIT);

		if (len < 0 && errno == EAGAIN)
			return;
		if (len <= 0) {
			stop_driver(p);
			reset_report(p, "its driver has died");
		} else if (len == sizeof(m.report) && m.report.zero == 0) {
			p->report = m.report;
			p->r.copy = &p->status;
		} else {
			out_note(p->driver.c, "service %s: postgres: %.*s", p->context->service,
				(int)strcspn(m.line, "\n"), m.line);
		}
	}
}

static void send_order(struct postgres *p)
{
	const struct definition *d = p->definition;
	_Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(int))] = "";
	struct iovec data = {&p->order, sizeof(p->order)};
	struct msghdr message = {.msg_iov = &data, .msg_iovlen = 1};

	if (p->driver_fd < 0)
		return;
	if (p->unsent_fd >= 0) {
		struct cmsghdr *header = (struct cmsghdr *)control;

		*header = (struct cmsghdr){
			.cmsg_len = CMSG_LEN(sizeof(int)), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
		memcpy(CMSG_DATA(header), &p->unsent_fd, sizeof(int));
		message.msg_control = control;
		message.msg_controllen = sizeof(control);
	}
	p->order.number++;
	p->order.is_ending = p->context->is_ending;
	p->order.options = (struct pg_options){(uint32_t)d->synchronous, (uint64_t)d->max_lag, d->check_timeout_ms,
		d->start_timeout_ms, d->async_fallback, d->no_promote, d->no_sync};
	if (sendmsg(p->driver_fd, &message, MSG_NOSIGNAL | MSG_DONTWAIT) < 0) {
		p->order.number--; /* the next step repeats it */
		return;
	}
	p->has_new_order = false;
	descriptors_close(&p->unsent_fd);
}

/* ---- the state ---- */

/* The helper has a copy of the custodian's end, so only a shutdown lets the driver see that the custodian has ended. */
static void end_custody(struct postgres *p)
{
	if (p->custodian.fd >= 0)
		(void)shutdown(p->custodian.fd, SHUT_RDWR);
	descriptors_close(&p->custodian.fd);
	descriptors_close(&p->unsent_fd);
}

static void update_running(struct postgres *p)
{
	const struct driver_report *report = &p->report;

	if (report->run != p->order.run || report->healthy_until_ms == 0) {
		p->r.state = RESOURCE_STARTING;
		resource_format(p->r.notice, "%s", report->delay.text);
		return;
	}
	if (report->is_disk_full)
		resource_format(p->r.notice, "the disk of PostgreSQL's WAL or data is nearly full");
	p->is_hung = is_due(p, report->healthy_until_ms);
	if (!p->is_hung)
		return;
	p->r.state = RESOURCE_FAILED;
	resource_format(p->r.reason, "%s", report->failure.text[0] ? report->failure.text : NO_RESPONSE);
}

/* Most tasks end before their first measurement, so a failover does not pay for one. */
static void update_progress(struct postgres *p)
{
	enum pg_task task = p->report.task;

	if (task == PG_TASK_NONE) {
		p->progress = (struct pg_progress){0};
		p->sample_ms = 0;
		return;
	}
	if (p->sample_ms == 0)
		p->sample_ms = cli_clock_ms() + PG_SAMPLE_MS;
	while (is_due(p, p->sample_ms)) {
		uint64_t measure = task == PG_TASK_CATCH_UP ? p->report.replayed
							    : pg_measure_activity(p->real_datadir, p->driver_pid);

		pg_progress_note(&p->progress, task, measure, p->definition->start_timeout_ms, cli_clock_ms());
		p->sample_ms = cli_clock_ms() + PG_SAMPLE_MS;
	}
	pg_progress_report(&p->progress, &p->status);
}

static void update_state(struct postgres *p)
{
	const struct driver_report *report = &p->report;
	bool is_silent = is_due(p, report->valid_until_ms);
	struct resource *r = &p->r;

	p->status = is_silent ? (struct pg_status){.role = PG_STATUS_UNAVAILABLE} : report->status;
	update_progress(p);
	r->must_finish = report->must_finish;
	r->passed_test = report->passed_test;
	r->state = p->command->state;
	r->is_ready = true;
	r->notice[0] = '\0';
	resource_format(r->reason, "%s", p->command->reason);
	switch (p->command->state) {
	case RESOURCE_STOPPED:
		end_custody(p);
		r->is_ready = report->is_ready && !is_silent;
		resource_format(r->reason, "%s", is_silent ? NO_RESPONSE : report->reason.text);
		break;
	case RESOURCE_FAILED:
		end_custody(p);
		if (report->run != p->order.run || !report->failure.text[0])
			break;
		resource_format(r->reason, "%s", report->failure.text);
		r->is_ready = !report->has_failed_promotion;
		break;
	case RESOURCE_RUNNING: update_running(p); break;
	case RESOURCE_STARTING:
	case RESOURCE_STOPPING:
	case RESOURCE_STUCK: break;
	}
}

static void update_rank(struct postgres *p)
{
	struct resource_rank *rank = &p->r.rank;

	if (!p->order.election)
		return;
	if (p->report.ranking == p->order.ranking) {
		*rank = (struct resource_rank){.is_new = true, .is_valid = p->report.has_rank, .value = p->report.rank};
		rank->is_top = p->report.is_top_rank;
		resource_format(rank->error, "%s", p->report.rank_error.text);
	} else if (is_due(p, p->rank_until_ms)) {
		*rank = (struct resource_rank){
			.is_new = true, .error = "the standby did not detach within --check-timeout"};
		p->has_new_order = true;
	} else {
		return;
	}
	p->order.election = 0;
}

/* ---- resource.h ---- */

/* The driver reports a failure before it lets the custodian exit, so the reports are read after the command. */
static void step_postgres(struct resource *r)
{
	struct postgres *p = (struct postgres *)r;

	p->command->ops->step(p->command);
	r->wakeup = p->command->wakeup;
	read_reports(p);
	while (p->driver_fd < 0 && is_due(p, p->restart_ms))
		start_driver(p);
	update_state(p);
	update_rank(p);
	r->is_confirmed = p->driver_fd >= 0 && !p->has_new_order && p->report.number == p->order.number;
	/* Apart from a stop, only one order is unanswered, so a driver that blocks cannot fill the socket. */
	if (p->has_new_order && p->report.number == p->order.number)
		send_order(p);
}

static void wake_driver(struct resource *r)
{
	((struct postgres *)r)->has_new_order = true;
	r->is_confirmed = false;
	r->wakeup = 0;
}

static bool claim_postgres(struct resource *r, struct resource_error *ret)
{
	struct postgres *p = (struct postgres *)r;

	r->fd = epoll_create1(EPOLL_CLOEXEC);
	if (r->fd < 0) {
		resource_refuse(ret, CLI_SOFTWARE, "cannot supervise PostgreSQL: %s", strerror(errno));
		return false;
	}
	reset_report(p, "its state is not known yet");
	p->restart_ms = 0;
	update_state(p);
	wake_driver(r);
	return p->command->ops->claim(p->command, ret);
}

/* Without a socket, the custodian exits at once and the resource fails. */
static void start_postgres(struct resource *r, uint64_t token, struct process_deadlines d)
{
	struct postgres *p = (struct postgres *)r;
	int pair[2] = {-1, -1};

	if (socketpair(AF_UNIX, SOCK_SEQPACKET, 0, pair) == 0)
		(void)fcntl(pair[0], F_SETFD, FD_CLOEXEC); /* the helper closes such sockets */
	p->unsent_fd = pair[0];
	p->custodian.fd = pair[1];
	p->command->ops->start(p->command, token, d);
	watch_file(p, p->command->fd);
	p->is_hung = false;
	p->order.run++;
	p->order.token = token;
	update_state(p);
	wake_driver(r);
}

static void set_postgres_deadlines(struct resource *r, struct process_deadlines d)
{
	struct postgres *p = (struct postgres *)r;

	p->command->ops->set_deadlines(p->command, d);
	r->wakeup = 0;
}

static void stop_postgres(struct resource *r)
{
	struct postgres *p = (struct postgres *)r;
	const char *successor = p->context->successor;

	p->order.successor = successor && successor[0] ? pg_name_of_peer(successor) : (struct pg_name){0};
	p->order.token = 0;
	if (p->order.successor.text[0])
		send_order(p); /* before the driver can learn of the stop from the custodian */
	p->command->ops->stop(p->command);
	if (p->is_hung)
		command_limit_stop(p->command, HUNG_STOP_MS * NS_PER_MS);
	update_state(p);
	wake_driver(r);
}

static void rank_postgres(struct resource *r, uint64_t token)
{
	struct postgres *p = (struct postgres *)r;

	r->rank.is_new = false;
	p->order.ranking++;
	p->order.election = token;
	p->rank_until_ms = cli_clock_ms() + p->context->check_timeout_ms;
	wake_driver(r);
}

static void test_replication(struct resource *r, uint64_t test, const char *peer_id)
{
	struct postgres *p = (struct postgres *)r;
	const uint64_t number = peer_id[0] ? test : 0;

	if (number == p->order.test.number)
		return;
	p->order.test.number = number;
	if (number)
		p->order.test.name = pg_name_of_peer(peer_id);
	wake_driver(r);
}

static void free_postgres(struct resource *r)
{
	struct postgres *p = (struct postgres *)r;

	stop_driver(p);
	end_custody(p);
	descriptors_close(&r->fd);
	p->command->ops->free(p->command);
	free(p);
}

static bool check_datadir(const char *datadir, struct resource_error *ret)
{
	char path[DEFINITION_TEXT_MAX + 16];

	(void)snprintf(path, sizeof(path), "%s/PG_VERSION", datadir);
	if (datadir[0] == '/' && access(path, R_OK) == 0)
		return true;
	*ret = (struct resource_error){.code = datadir[0] == '/' && errno == EACCES ? CLI_NOPERM : CLI_USAGE};
	(void)snprintf(ret->message, sizeof(ret->message), "--postgres %.150s: %s", datadir,
		ret->code == CLI_NOPERM ? "permission denied; run this as root or as the owner of the directory"
					: "not the absolute path of a PostgreSQL data directory");
	return false;
}

struct resource *postgres_new(const struct resource_context *context, const struct cli *c, const struct definition *d,
	const char *datadir, const struct process_opts *process, struct resource_error *ret)
{
	static const struct resource_ops ops = {.claim = claim_postgres,
		.start = start_postgres,
		.set_deadlines = set_postgres_deadlines,
		.stop = stop_postgres,
		.step = step_postgres,
		.free = free_postgres,
		.note_change = wake_driver,
		.rank = rank_postgres,
		.test_replication = test_replication};
	static char *const name[] = {"PostgreSQL", NULL};
	struct process_opts o = *process;
	struct postgres *p;

	if (!check_datadir(datadir, ret))
		return NULL;
	p = xcalloc(1, sizeof(*p));
	*p = (struct postgres){.r = {.ops = &ops, .fd = -1, .wakeup = INT64_MAX},
		.context = context,
		.definition = d,
		.driver = {c, context->service, datadir, d},
		.driver_fd = -1,
		.custodian = {context->service, datadir, -1},
		.unsent_fd = -1};
	if (!realpath(datadir, p->real_datadir))
		p->real_datadir[0] = '\0';
	resource_format(p->r.label, "postgres %s", datadir);
	o.argv = name;
	o.function = custodian_run;
	o.arg = &p->custodian;
	o.terminates_command_only = true;
	/* Each copy has its own disk. A unit or an agent that provides a shared one confirms its own stop. */
	o.trusts_kill = true;
	p->command = command_new(&o, false, ret);
	return &p->r;
}

const struct cgroup *postgres_cgroup(const struct resource *r)
{
	return command_cgroup(((const struct postgres *)r)->command);
}
