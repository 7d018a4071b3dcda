/* SPDX-License-Identifier: Apache-2.0 */
/* service run: supervises one candidate of a service.
 *
 * One poll loop collects facts from the lease, the daemon's view, the resources and the checks, and carries out the
 * decisions of proto/service/policy. It never blocks, and it wakes only for an event or a deadline. */
#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "cli/cmd.h"
#include "cli/lease/lease_link.h"
#include "cli/service/run_hooks.h"
#include "cli/service/run_notify.h"
#include "cli/service/run_report.h"
#include "cli/service/unit.h"
#include "cli/ui/out.h"
#include "proto/base/text.h"
#include "proto/lease/wire.h"
#include "proto/rpc/jsonrpc.h"

#define LINE_SIZE 640

enum { HOOK_ON_CHANGE, HOOK_FOLLOW, HOOK_COUNT };
/* The checks follow the resources. */
enum { FD_SIGNALS, FD_TIMER, FD_DAEMON, FD_RANK, FD_HOOKS, FD_RESOURCES = FD_HOOKS + HOOK_COUNT };

struct run {
	struct cli *c;
	struct plan plan;
	struct policy *policy;
	struct lease_link *link;
	struct reporter reporter;
	struct notifier notifier;
	struct child rank;
	struct hook hooks[HOOK_COUNT];
	int64_t follow_at; /* when to repeat the database's hook */

	struct pollfd fds[FD_RESOURCES + POLICY_RESOURCES_MAX + POLICY_CHECKS_MAX];
	int signal_fd, timer_fd;
	int64_t timer_at;
	unsigned stop_signals;

	struct supervisor_deadlines deadlines;
	bool has_news; /* the holder may have changed */
	bool definitions_differ, is_paused, lacks_quorum;
	enum report_state logged_state;
	uint64_t logged_token;
	char logged_reason[POLICY_TEXT_SIZE], hook_errors[HOOK_COUNT][RESOURCE_TEXT_SIZE];
};

static mono_t read_clock(void)
{
	return (mono_t){supervisor_now()};
}

__attribute__((format(printf, 2, 3))) static void log_line(const struct run *r, const char *format, ...)
{
	char text[LINE_SIZE];
	va_list args;

	va_start(args, format);
	(void)vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	if (!r->c->quiet)
		fprintf(stderr, "service %s: %s\n", r->plan.name, text);
}

/* ---- resources, checks and hooks ---- */

static void note_resource(struct run *r, size_t i)
{
	const struct resource *res = r->plan.resources[i];

	policy_set_resource(r->policy, i, res->state, res->is_ready, res->reason);
}

static const char *find_notice(const struct plan *p)
{
	for (size_t i = 0; i < p->policy.resource_count; i++)
		if (p->resources[i]->notice[0])
			return p->resources[i]->notice;
	return NULL;
}

static void set_deadlines(struct run *r, struct supervisor_deadlines d)
{
	r->deadlines = d;
	for (size_t i = 0; i < r->plan.policy.resource_count; i++)
		if (r->plan.resources[i]->state != RESOURCE_STOPPED) {
			r->plan.resources[i]->ops->set_deadlines(r->plan.resources[i], d);
			note_resource(r, i);
		}
}

static void step_parts(struct run *r)
{
	const struct plan *p = &r->plan;
	const struct pollfd *fd = &r->fds[FD_RESOURCES];
	int64_t now = supervisor_now(), rank = 0;

	for (size_t i = 0; i < p->policy.resource_count; i++, fd++)
		if (fd->revents || p->resources[i]->wakeup <= now) {
			p->resources[i]->ops->step(p->resources[i]);
			note_resource(r, i);
		}
	for (size_t k = 0; k < p->policy.check_count; k++, fd++) {
		enum check_result result =
			fd->revents || check_wakeup(p->checks[k]) <= now ? check_step(p->checks[k]) : CHECK_NOTHING;

		if (result != CHECK_NOTHING)
			policy_finish_check(r->policy, k, result == CHECK_PASSED, check_reason(p->checks[k]));
	}
	if (child_step(&r->rank)) {
		bool is_valid = child_read_rank(&r->rank, &rank);

		policy_finish_rank(r->policy, rank, is_valid ? NULL : r->rank.result.reason, read_clock());
	}
}

static void update_environment(struct run *r)
{
	const struct policy_status *s = policy_status(r->policy);
	bool is_self = s->state == REPORT_STARTING || s->state == REPORT_RUNNING || s->state == REPORT_FAILING;
	const json_t *holder = is_self ? reporter_find_self(&r->reporter) : reporter_find_holder(&r->reporter);

	/* The role changes only once the resources have stopped. */
	if (s->state == REPORT_STOPPING || s->state == REPORT_STUCK)
		return;
	if (s->state == REPORT_ELECTING)
		holder = NULL;
	r->plan.context.runs_elsewhere = holder && !is_self;
	if (hooks_set_holder(holder, is_self, is_self ? s->token : (uint64_t)out_number(holder, "token")))
		r->hooks[HOOK_ON_CHANGE].is_due = r->hooks[HOOK_FOLLOW].is_due = true;
}

/* The database's hook is repeated for as long as this node is not ready. */
static void schedule_follow(struct run *r)
{
	const struct hook *follow = &r->hooks[HOOK_FOLLOW];

	if (!r->plan.postgres || policy_status(r->policy)->state != REPORT_NOT_READY || follow->child.is_running ||
		r->stop_signals)
		r->follow_at = INT64_MAX;
	else if (r->follow_at == INT64_MAX)
		r->follow_at = supervisor_now() + POSTGRES_FOLLOW_RETRY_MS * NS_PER_MS;
}

static void step_hooks(struct run *r)
{
	static const char *const names[HOOK_COUNT] = {"the --on-change command", "attaching the PostgreSQL standby"};
	struct hook *follow = &r->hooks[HOOK_FOLLOW];

	follow->is_due = (follow->is_due || r->follow_at <= supervisor_now()) && !r->stop_signals;
	for (size_t i = 0; i < HOOK_COUNT; i++) {
		const char *error = hook_step(&r->hooks[i]);

		if (!error)
			continue;
		if (i == HOOK_ON_CHANGE || strcmp(error, r->hook_errors[i]) != 0)
			log_line(r, "warning: %s failed: %s", names[i], error);
		(void)text_copy(r->hook_errors[i], RESOURCE_TEXT_SIZE, bytes_str(error));
		(void)hook_step(&r->hooks[i]);
	}
	schedule_follow(r);
}

static void start_rank(struct run *r, uint64_t token)
{
	char variable[48];
	char *env[] = {variable, NULL};

	(void)snprintf(variable, sizeof(variable), "P2POS_LEASE_TOKEN=%" PRIu64, token);
	child_start(&r->rank, &(struct child_opts){.shell = r->plan.definition.rank,
				      .argv = r->plan.postgres ? r->plan.postgres->rank : NULL,
				      .env = env,
				      .timeout_ms = r->plan.policy.rank_timeout_ms});
}

/* ---- the daemon ---- */

static void read_view(struct run *r)
{
	bool differ = json_is_true(json_object_get(r->reporter.view, "definitions_differ"));
	struct policy_view view;

	reporter_read_peers(&r->reporter, read_clock(), &view);
	policy_set_view(r->policy, &view, read_clock());
	if (differ && !r->definitions_differ)
		log_line(r, "warning: the definitions of this service differ between the nodes");
	if (view.is_paused != r->is_paused)
		log_line(r, "%s", view.is_paused ? "paused: checks and voluntary moves are suspended" : "resumed");
	r->definitions_differ = differ;
	r->is_paused = view.is_paused;
	r->has_news = true;
}

static void note_waiting(struct run *r, const struct lease_link_event *e)
{
	const char *code = out_text(e->lease, "reason_code");
	bool lacks_quorum = strcmp(code, "majority") == 0;
	bool is_excluded = out_number(e->lease, "members") == 0 || strcmp(code, "drained") == 0 ||
			   strcmp(code, "no_vote") == 0 || strcmp(code, "old_node") == 0 || strcmp(code, "full") == 0 ||
			   strcmp(code, "large") == 0;

	policy_set_obstacle(r->policy, is_excluded ? e->reason : NULL);
	if (lacks_quorum && !r->lacks_quorum)
		log_line(r, "waiting for the lease: %s", e->reason);
	r->lacks_quorum = lacks_quorum;
}

static void hold_lease(struct run *r, struct supervisor_deadlines d)
{
	struct policy_grant g = {.token = lease_link_token(r->link),
		.is_pinned = lease_link_is_pinned(r->link),
		.stop_at = {d.term_at},
		.kill_at = {d.kill_at}};

	/* The link counts an election as work too, so that it neither gives the lease back nor hides its loss. */
	lease_link_begin_work(r->link);
	r->lacks_quorum = false;
	set_deadlines(r, d);
	policy_hold_lease(r->policy, &g, read_clock());
}

static void handle_link_event(struct run *r, const struct lease_link_event *e)
{
	switch (e->kind) {
	case LEASE_LINK_NOTHING: break;
	case LEASE_LINK_CONNECTED: reporter_set_connected(&r->reporter, true); break;
	case LEASE_LINK_DISCONNECTED:
		reporter_set_connected(&r->reporter, false);
		log_line(r, "lost the connection to p2posd; reconnecting");
		policy_set_obstacle(r->policy, e->reason);
		break;
	case LEASE_LINK_WAITING: note_waiting(r, e); break;
	case LEASE_LINK_REFUSED: policy_set_obstacle(r->policy, e->reason); break;
	case LEASE_LINK_HELD: hold_lease(r, e->deadlines); break;
	case LEASE_LINK_LOST:
		set_deadlines(r, e->deadlines);
		policy_lose_lease(r->policy, (mono_t){e->deadlines.kill_at}, read_clock());
		break;
	case LEASE_LINK_WANTED:
		policy_yield_lease(r->policy,
			strcmp(out_text(e->reply->params, "reason"), leases_why_text(LEASES_WHY_DRAINED)) == 0
				? REPORT_CAUSE_DRAINED
				: REPORT_CAUSE_MOVED);
		break;
	case LEASE_LINK_OTHER:
		if (reporter_receive(&r->reporter, e->reply))
			read_view(r);
		break;
	}
}

/* ---- decisions ---- */

static void log_status(struct run *r)
{
	const struct policy_status *s = policy_status(r->policy);
	char text[LINE_SIZE], token[48] = "";

	if (s->state == r->logged_state && s->token == r->logged_token && strcmp(s->reason, r->logged_reason) == 0)
		return;
	if (s->token)
		(void)snprintf(token, sizeof(token), " (fencing token %" PRIu64 ")", s->token);
	(void)snprintf(text, sizeof(text), "%s%s%s%s",
		s->state == REPORT_NOT_READY ? "not ready" : report_state_name(s->state), token,
		s->reason[0] ? ": " : "", s->reason);
	log_line(r, "%s", text);
	notifier_set_status(&r->notifier, text);
	r->logged_state = s->state;
	r->logged_token = s->token;
	memcpy(r->logged_reason, s->reason, sizeof(s->reason));
	r->has_news = true;
}

static void execute_decision(struct run *r, const struct policy_decision *d)
{
	struct resource *const *resources = r->plan.resources;

	switch (d->kind) {
	case POLICY_START:
		resources[d->index]->ops->start(resources[d->index], policy_status(r->policy)->token, r->deadlines);
		note_resource(r, d->index);
		break;
	case POLICY_STOP:
		resources[d->index]->ops->stop(resources[d->index]);
		note_resource(r, d->index);
		break;
	case POLICY_RUN_CHECK: check_start(r->plan.checks[d->index], NULL); break;
	case POLICY_CANCEL_CHECK: check_cancel(r->plan.checks[d->index]); break;
	case POLICY_RUN_RANK: start_rank(r, d->token); break;
	case POLICY_ALERT: lease_link_report_stuck(r->link); break;
	case POLICY_RELEASE: lease_link_release(r->link, d->successor); break;
	}
}

static void apply_policy(struct run *r)
{
	struct policy_decision d;
	bool has_decision;

	policy_set_notice(r->policy, find_notice(&r->plan));
	do {
		has_decision = policy_next(r->policy, read_clock(), &d);
		log_status(r);
		if (r->has_news)
			update_environment(r);
		r->has_news = false;
		lease_link_compete(r->link, policy_status(r->policy)->competes);
		/* The other nodes learn why this one stops, even if it stops within this turn. */
		if (!has_decision || d.kind == POLICY_STOP)
			reporter_send(&r->reporter, policy_status(r->policy));
		if (has_decision)
			execute_decision(r, &d);
	} while (has_decision);
}

/* ---- the loop ---- */

static int watch_signals(void)
{
	struct sigaction hangup;
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGTERM);
	sigaddset(&set, SIGINT);
	if (sigaction(SIGHUP, NULL, &hangup) == 0 && hangup.sa_handler != SIG_IGN) /* nohup */
		sigaddset(&set, SIGHUP);
	(void)sigprocmask(SIG_BLOCK, &set, NULL);
	(void)signal(SIGCHLD, SIG_DFL); /* ignoring it would discard the exit statuses of checks */
	return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

static void read_signals(struct run *r)
{
	struct signalfd_siginfo info;

	while (read(r->signal_fd, &info, sizeof(info)) == sizeof(info)) {
		r->stop_signals++;
		policy_shut_down(r->policy);
		notifier_send(&r->notifier, "STOPPING=1");
	}
}

static void watch(struct run *r, size_t index, struct pollfd fd, int64_t wakeup, int64_t *earliest)
{
	r->fds[index] = (struct pollfd){fd.fd, fd.events, 0};
	if (wakeup < *earliest)
		*earliest = wakeup;
}

static struct pollfd for_input(int fd)
{
	return (struct pollfd){fd, POLLIN, 0};
}

static void wait_for_events(struct run *r)
{
	const struct plan *p = &r->plan;
	int64_t at = policy_deadline(r->policy).ns;
	size_t count = FD_RESOURCES;
	bool is_due;

	watch(r, FD_SIGNALS, for_input(r->signal_fd), r->notifier.wakeup, &at);
	watch(r, FD_TIMER, for_input(r->timer_fd), reporter_wakeup(&r->reporter), &at);
	watch(r, FD_DAEMON, for_input(rpc_fd(r->c)), rpc_has_more(r->c) ? 0 : lease_link_wakeup(r->link), &at);
	watch(r, FD_RANK, for_input(r->rank.fd), r->rank.wakeup, &at);
	for (size_t i = 0; i < HOOK_COUNT; i++)
		watch(r, FD_HOOKS + i, for_input(r->hooks[i].child.fd), r->hooks[i].child.wakeup, &at);
	for (size_t i = 0; i < p->policy.resource_count; i++)
		watch(r, count++, for_input(p->resources[i]->fd), p->resources[i]->wakeup, &at);
	for (size_t k = 0; k < p->policy.check_count; k++)
		watch(r, count++, check_pollfd(p->checks[k]), check_wakeup(p->checks[k]), &at);
	if (r->follow_at < at)
		at = r->follow_at;
	/* A timerfd, because the timeout of poll() does not count the time for which the machine was suspended. */
	is_due = at <= supervisor_now();
	if (!is_due && at != r->timer_at) {
		struct itimerspec when = {.it_value = {at / NS_PER_SEC, at % NS_PER_SEC}};

		(void)timerfd_settime(r->timer_fd, TFD_TIMER_ABSTIME, &when, NULL);
		r->timer_at = at;
	}
	(void)poll(r->fds, count, is_due ? 0 : -1);
}

/* A hook may finish first, unless a second signal arrives. */
static bool is_finished(const struct run *r)
{
	bool has_hook = r->hooks[HOOK_ON_CHANGE].child.is_running || r->hooks[HOOK_FOLLOW].child.is_running;

	return policy_status(r->policy)->state == REPORT_STOPPED && (!has_hook || r->stop_signals > 1);
}

static void run_loop(struct run *r)
{
	struct lease_link_event e;

	for (;;) {
		if (r->fds[FD_SIGNALS].revents)
			read_signals(r);
		/* The lease comes first: a command that ended because the lease was lost has not failed. */
		while (lease_link_next(r->link, &e) != LEASE_LINK_NOTHING)
			handle_link_event(r, &e);
		step_parts(r);
		apply_policy(r);
		step_hooks(r);
		notifier_step(&r->notifier, supervisor_now());
		if (is_finished(r))
			return;
		wait_for_events(r);
	}
}

/* Last to first, which is the order in which leftovers must stop. */
static int claim_resources(struct run *r)
{
	if (r->plan.context.is_installed) /* configuration management may have removed a unit from the file */
		unit_unbind(r->plan.name, &r->plan.definition);
	for (size_t i = r->plan.policy.resource_count; i-- > 0;) {
		struct resource *res = r->plan.resources[i];

		if (res->ops->claim && !res->ops->claim(res, &r->plan.error))
			return plan_fail(r->c, &r->plan.error);
		note_resource(r, i);
	}
	return 0;
}

static int supervise(struct run *r)
{
	const struct plan *p = &r->plan;
	int code;

	r->signal_fd = watch_signals();
	r->timer_fd = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC);
	if (r->signal_fd < 0 || r->timer_fd < 0)
		return out_fail(r->c, CLI_SOFTWARE, NULL, "cannot supervise the service: %s", strerror(errno));
	hooks_init_environment(p->name, rpc_socket_path(r->c));
	hook_init(&r->hooks[HOOK_ON_CHANGE],
		&(struct child_opts){.shell = p->definition.on_change, .timeout_ms = p->definition.start_timeout_ms});
	hook_init(&r->hooks[HOOK_FOLLOW], &(struct child_opts){.argv = p->postgres ? p->postgres->follow : NULL,
						  .timeout_ms = POSTGRES_FOLLOW_TIMEOUT_MS});
	r->policy = policy_new(&p->policy);
	read_view(r);
	update_environment(r);
	code = claim_resources(r);
	if (!code) {
		notifier_send(&r->notifier, "READY=1");
		run_loop(r);
	}
	child_cancel(&r->rank);
	for (size_t i = 0; i < HOOK_COUNT; i++)
		child_cancel(&r->hooks[i].child);
	policy_free(r->policy);
	return code;
}

static int connect_and_supervise(struct run *r)
{
	const struct plan *p = &r->plan;
	struct lease_link_opts o = {.c = r->c,
		.lease = p->name,
		.term_ms = p->context.term_ms,
		.margin_ms = p->context.margin_ms,
		.priority = p->policy.priority,
		.event_type = "service",
		.cgroup = p->cgroup};
	json_t *hello = NULL;
	int code = rpc_call(r->c, "rpc.hello", NULL, 0, &hello); /* honours --wait */

	json_decref(hello);
	if (!code)
		code = plan_check_daemon(r->c);
	if (!code)
		code = lease_link_open(&o, &r->link);
	if (code)
		return code;
	/* Before any resource is claimed, because a second supervisor would stop what the first one runs. */
	code = reporter_init(&r->reporter, r->c, p);
	if (!code)
		code = supervise(r);
	lease_link_close(r->link, code == 0);
	reporter_deinit(&r->reporter);
	return code;
}

int cmd_service_run(struct cli *c)
{
	struct run r = {.c = c,
		.rank = CHILD_INIT,
		.follow_at = INT64_MAX,
		.signal_fd = -1,
		.timer_fd = -1,
		.logged_state = REPORT_STOPPED};
	int code;

	notifier_init(&r.notifier);
	code = plan_init(&r.plan, c, true);
	if (!code)
		code = connect_and_supervise(&r);
	if (code)
		notifier_set_status(&r.notifier, r.plan.error.message); /* for `service add` */
	plan_deinit(&r.plan);
	notifier_deinit(&r.notifier);
	if (r.signal_fd >= 0)
		close(r.signal_fd);
	if (r.timer_fd >= 0)
		close(r.timer_fd);
	return code;
}
