/* SPDX-License-Identifier: Apache-2.0 */
/* service run: supervises one candidate of a service.
 *
 * One poll loop collects facts from the lease, the daemon's view, the resources and the checks, and carries out the
 * decisions of proto/service/policy. It never blocks, and it wakes only for an event or a deadline. */
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "cli/supervisor/commands.h"
#include "cli/supervisor/lease/lease_link.h"
#include "cli/supervisor/hooks.h"
#include "cli/supervisor/log.h"
#include "cli/supervisor/notify.h"
#include "cli/supervisor/overlaps.h"
#include "cli/supervisor/process/cgroup.h"
#include "cli/supervisor/reporter.h"
#include "cli/ui/out.h"
#include "proto/base/text.h"
#include "proto/lease/wire.h"
#include "proto/rpc/jsonrpc.h"

/* The checks follow the resources. */
enum { FD_SIGNALS, FD_TIMER, FD_DAEMON, FD_RANK, FD_SEGMENT, FD_HOOK, FD_RESOURCES };

struct run {
	struct cli *c;
	struct plan plan;
	struct policy *policy;
	struct tiebreaker *tiebreaker; /* may be NULL; otherwise the lease reaches the policy through it */
	struct exclusion *exclusion;
	struct lease_link *link;
	struct reporter reporter;
	struct notifier notifier;
	struct child rank;
	struct hook on_change;
	bool began_on_standby[POLICY_CHECKS_MAX]; /* the current run of each check */

	struct pollfd fds[FD_RESOURCES + POLICY_RESOURCES_MAX + POLICY_CHECKS_MAX];
	int signal_fd, timer_fd;
	int64_t timer_at;
	unsigned stop_signals;

	struct process_deadlines deadlines;
	bool has_news; /* the holder may have changed */
	bool definitions_differ, is_paused, lacks_quorum;
	struct policy_order order;
	bool hears_owner, misses_tiebreaker; /* on the clients' network */
	enum report_state logged_state;
	uint64_t logged_token;
	char logged_reason[POLICY_TEXT_SIZE];
};

static mono_t read_clock(void)
{
	return (mono_t){process_now()};
}

/* ---- resources, checks and hooks ---- */

static void note_resource(struct run *r, size_t i)
{
	struct resource *res = r->plan.resources[i];

	policy_set_resource(r->policy, i, res->state, res->is_ready, res->reason);
	if (res->copy)
		reporter_set_postgres(&r->reporter, res->copy);
	if (res->has_new_details)
		reporter_set_details(&r->reporter, json_incref(res->details));
	res->has_new_details = false;
}

static void announce_change(struct run *r)
{
	for (size_t i = 0; i < r->plan.policy.resource_count; i++)
		if (r->plan.resources[i]->ops->note_change)
			r->plan.resources[i]->ops->note_change(r->plan.resources[i]);
}

static void share_view(struct run *r)
{
	const struct resource_view view = {
		&r->reporter.view, reporter_find_holder(&r->reporter), policy_status(r->policy)->token};

	for (size_t i = 0; i < r->plan.policy.resource_count; i++)
		if (r->plan.resources[i]->ops->set_view)
			r->plan.resources[i]->ops->set_view(r->plan.resources[i], &view);
}

static void set_deadlines(struct run *r, struct process_deadlines d)
{
	r->deadlines = d;
	for (size_t i = 0; i < r->plan.policy.resource_count; i++)
		if (r->plan.resources[i]->state != RESOURCE_STOPPED) {
			r->plan.resources[i]->ops->set_deadlines(r->plan.resources[i], d);
			note_resource(r, i);
		}
}

static bool is_holder(const struct run *r)
{
	enum report_state state = policy_status(r->policy)->state;

	return state == REPORT_STARTING || state == REPORT_RUNNING || state == REPORT_FAILING;
}

static void start_check(struct run *r, size_t k)
{
	r->began_on_standby[k] = !is_holder(r);
	check_start(r->plan.checks[k], NULL);
}

/* On a standby, a check of the virtual IP tests the holder. If its failure counted, no standby could take over. */
static bool tests_other_node(const struct run *r, size_t k)
{
	return r->plan.policy.checks[k].kind == POLICY_EVERYWHERE && r->began_on_standby[k] &&
	       plan_find_target(&r->plan, r->plan.checks[k]);
}

static void step_parts(struct run *r)
{
	const struct plan *p = &r->plan;
	const struct pollfd *fd = &r->fds[FD_RESOURCES];
	int64_t now = process_now(), rank = 0;

	for (size_t i = 0; i < p->policy.resource_count; i++, fd++)
		if (fd->revents || p->resources[i]->wakeup <= now) {
			p->resources[i]->ops->step(p->resources[i]);
			note_resource(r, i);
		}
	for (size_t k = 0; k < p->policy.check_count; k++, fd++) {
		enum check_result result =
			fd->revents || check_wakeup(p->checks[k]) <= now ? check_step(p->checks[k]) : CHECK_NOTHING;

		if (result != CHECK_NOTHING)
			policy_finish_check(r->policy, k, result == CHECK_PASSED || tests_other_node(r, k),
				check_reason(p->checks[k]));
	}
	if (p->ranker && p->ranker->rank.is_new) {
		struct resource_rank *result = &p->ranker->rank;

		result->is_new = false;
		policy_finish_rank(r->policy, result->value, result->is_valid ? NULL : result->error, read_clock());
	}
	if (child_step(&r->rank)) {
		bool is_valid = child_read_rank(&r->rank, &rank);

		policy_finish_rank(r->policy, rank, is_valid ? NULL : r->rank.result.reason, read_clock());
	}
}

static void update_environment(struct run *r)
{
	const struct policy_status *s = policy_status(r->policy);
	bool is_self = is_holder(r);
	const struct view_candidate *holder = is_self ? r->reporter.view.self : reporter_find_holder(&r->reporter);
	uint64_t token = is_self ? s->token : 0;

	/* The role changes only once the resources have stopped. */
	if (s->state == REPORT_STOPPING || s->state == REPORT_STUCK)
		return;
	if (s->state == REPORT_ELECTING)
		holder = NULL;
	if (holder && !is_self)
		token = holder->token;
	plan_set_holder(&r->plan, is_self ? NULL : holder);
	r->plan.context.runs_elsewhere |= r->hears_owner && !is_self;
	if (hooks_set_holder(holder, is_self, token))
		r->on_change.is_due = true;
}

static void step_hook(struct run *r)
{
	bool was_restored = false;
	const char *error;

	/* What the hook has set up, such as a route, may have gone with an address. */
	for (size_t i = 0; i < r->plan.policy.resource_count; i++) {
		was_restored |= r->plan.resources[i]->was_restored;
		r->plan.resources[i]->was_restored = false;
	}
	if (was_restored && !hook_repeat(&r->on_change))
		service_log(r->c, "warning: the --on-change command is not repeated, because an address is lost in each run");
	r->on_change.opts.shell = r->plan.definition.on_change; /* a reload may have changed these */
	r->on_change.opts.timeout_ms = r->plan.definition.start_timeout_ms;
	while ((error = hook_step(&r->on_change)))
		service_log(r->c, "warning: the --on-change command failed: %s", error);
}

static void start_rank(struct run *r, uint64_t token)
{
	char variable[48];
	char *env[] = {variable, NULL};

	if (r->plan.ranker) {
		r->plan.ranker->ops->rank(r->plan.ranker, token);
		return;
	}
	(void)snprintf(variable, sizeof(variable), "P2POS_LEASE_TOKEN=%" PRIu64, token);
	child_start(&r->rank, &(struct child_opts){.shell = r->plan.definition.rank,
				      .env = env,
				      .timeout_ms = r->plan.policy.rank_timeout_ms});
}

/* ---- the daemon ---- */

static void read_view(struct run *r)
{
	bool differ = r->reporter.view.definitions_differ;
	const char *claims[POLICY_PEERS_MAX];
	struct policy_view view;

	if (r->reporter.error.text[0])
		service_log(r->c, "warning: invalid reply from p2posd about this service: %s", r->reporter.error.text);
	reporter_read_peers(&r->reporter, read_clock(), &view, claims);
	exclusion_set_view(r->exclusion, &r->reporter.view.exclusion);
	if (r->tiebreaker)
		tiebreaker_set_view(r->tiebreaker, &view, claims, read_clock());
	else
		policy_set_view(r->policy, &view, read_clock());
	if (differ && !r->definitions_differ)
		service_log(r->c, "warning: the definitions of this service differ between the nodes");
	if (view.is_paused != r->is_paused)
		service_log(r->c, "%s", view.is_paused ? "paused: checks and voluntary moves are suspended" : "resumed");
	r->definitions_differ = differ;
	r->is_paused = view.is_paused;
	r->order = view.order;
	r->has_news = true;
	announce_change(r);
}

static void note_waiting(struct run *r, const struct lease_link_event *e)
{
	enum leases_why why = e->lease.why;
	bool lacks_quorum = why == LEASES_WHY_MAJORITY;
	bool is_excluded = e->lease.member_count == 0 || why == LEASES_WHY_DRAINED || why == LEASES_WHY_NO_VOTE;
	bool is_refused = why == LEASES_WHY_LEGACY || why == LEASES_WHY_FULL || why == LEASES_WHY_LARGE;

	/* A daemon that stops drains its leases too. The tiebreaker goes on without it. */
	if (r->tiebreaker && e->lease.is_daemon_stopping)
		return;
	policy_set_obstacle(r->policy, is_excluded || is_refused ? e->reason : NULL);
	if (r->tiebreaker)
		tiebreaker_await_lease(
			r->tiebreaker, mono_add_ms(read_clock(), e->lease.left_ms), is_excluded, lacks_quorum);
	if (lacks_quorum && !r->lacks_quorum)
		service_log(r->c, "waiting for the lease: %s", e->reason);
	r->lacks_quorum = lacks_quorum;
}

static void hold_lease(struct run *r, struct process_deadlines d)
{
	struct policy_grant g = {.token = lease_link_token(r->link),
		.is_pinned = lease_link_is_pinned(r->link),
		.stop_at = {d.term_at},
		.kill_at = {d.kill_at}};

	/* The link counts an election as work too, so that it neither gives the lease back nor hides its loss. */
	lease_link_begin_work(r->link);
	r->lacks_quorum = false;
	if (r->tiebreaker) {
		tiebreaker_hold_lease(r->tiebreaker, &g);
		/* It sets these deadlines later in the turn, so only those of an earlier renewal can be confirmed. */
		if (r->deadlines.kill_at <= d.kill_at && plan_enforces_deadlines(&r->plan))
			lease_link_confirm_deadlines(r->link);
		return;
	}
	set_deadlines(r, d);
	if (plan_enforces_deadlines(&r->plan))
		lease_link_confirm_deadlines(r->link);
	policy_hold_lease(r->policy, &g, read_clock());
}

static void lose_lease(struct run *r, struct process_deadlines d)
{
	if (r->tiebreaker) {
		tiebreaker_lose_lease(r->tiebreaker, (mono_t){d.kill_at}, read_clock());
		return;
	}
	set_deadlines(r, d);
	policy_lose_lease(r->policy, (mono_t){d.kill_at}, read_clock());
}

static void yield_lease(struct run *r, const struct view_lease_event *event)
{
	enum report_cause cause = event->is_drained ? REPORT_CAUSE_DRAINED : REPORT_CAUSE_MOVED;
	bool has_successor = event->successor_id != NULL;

	if (r->tiebreaker)
		tiebreaker_yield_lease(r->tiebreaker, cause, has_successor);
	else
		policy_yield_lease(r->policy, cause, has_successor);
}

static void handle_link_event(struct run *r, const struct lease_link_event *e)
{
	switch (e->kind) {
	case LEASE_LINK_NOTHING: break;
	case LEASE_LINK_CONNECTED: reporter_set_connected(&r->reporter, true); break;
	case LEASE_LINK_DISCONNECTED:
		reporter_set_connected(&r->reporter, false);
		exclusion_outdate_view(r->exclusion);
		service_log(r->c, "lost the connection to p2posd; reconnecting");
		if (r->tiebreaker) /* it can serve without the daemon, whose last view grows stale */
			tiebreaker_set_view(r->tiebreaker,
				&(struct policy_view){.is_paused = r->is_paused, .order = r->order}, NULL,
				read_clock());
		else
			policy_set_obstacle(r->policy, e->reason);
		break;
	case LEASE_LINK_WAITING: note_waiting(r, e); break;
	case LEASE_LINK_REFUSED: policy_set_obstacle(r->policy, e->reason); break;
	case LEASE_LINK_UNREADABLE:
		service_log(r->c, "warning: %s", e->reason);
		if (!r->tiebreaker) /* as after a disconnection */
			policy_set_obstacle(r->policy, e->reason);
		break;
	case LEASE_LINK_HELD: hold_lease(r, e->deadlines); break;
	case LEASE_LINK_LOST: lose_lease(r, e->deadlines); break;
	case LEASE_LINK_WANTED: yield_lease(r, &e->notice); break;
	case LEASE_LINK_OTHER:
		if (reporter_receive(&r->reporter, e->reply))
			read_view(r);
		break;
	}
}

/* ---- the tiebreaker ---- */

static void read_tiebreaker_status(struct run *r)
{
	const struct tiebreaker_status *s = tiebreaker_status(r->tiebreaker);

	if (s->is_unreachable && !r->misses_tiebreaker)
		service_log(r->c, "warning: %s", segment_describe_silence(r->plan.segment));
	if (!s->is_unreachable && r->misses_tiebreaker)
		service_log(r->c, "the tiebreaker answers again");
	r->misses_tiebreaker = s->is_unreachable;
	reporter_set_tiebreaker_silent(&r->reporter, s->is_unreachable);
	r->has_news |= s->hears_owner != r->hears_owner;
	r->hears_owner = s->hears_owner;
	reporter_set_served_by(&r->reporter, s->has_rival ? s->rival : NULL);
}

/* Returns whether it has decided anything, which the policy may have to follow. */
static bool apply_tiebreaker(struct run *r)
{
	struct tiebreaker_decision d;
	bool has_decided = false;

	if (!r->tiebreaker)
		return false;
	for (; tiebreaker_next(r->tiebreaker, read_clock(), &d); has_decided = true)
		switch (d.kind) {
		case TIEBREAKER_SEND_ROUND:
			segment_send_round(r->plan.segment, &d);
			reporter_send_claim(&r->reporter, d.claim, policy_status(r->policy));
			break;
		case TIEBREAKER_REPORT_CLAIM: reporter_send_claim(&r->reporter, d.claim, policy_status(r->policy)); break;
		case TIEBREAKER_ASK_AGAIN: segment_send_round(r->plan.segment, &d); break;
		case TIEBREAKER_SET_DEADLINES:
			set_deadlines(r, (struct process_deadlines){
						 .term_at = d.grant.stop_at.ns, .kill_at = d.grant.kill_at.ns});
			break;
		case TIEBREAKER_ANNOUNCE:
			for (size_t i = 0; i < r->plan.policy.resource_count; i++)
				if (r->plan.resources[i]->ops->announce)
					r->plan.resources[i]->ops->announce(r->plan.resources[i]);
			break;
		case TIEBREAKER_READ_LEASE: lease_link_refresh(r->link); break;
		case TIEBREAKER_RELEASE_LEASE: lease_link_release(r->link, NULL); break;
		case TIEBREAKER_POLICY_CHANGED: break;
		}
	read_tiebreaker_status(r);
	return has_decided;
}

/* ---- decisions ---- */

static void log_status(struct run *r)
{
	const struct policy_status *s = policy_status(r->policy);
	char text[SERVICE_LOG_LINE_SIZE], token[48] = "";

	if (s->state == r->logged_state && s->token == r->logged_token && strcmp(s->reason, r->logged_reason) == 0)
		return;
	if (s->token)
		(void)snprintf(token, sizeof(token), " (fencing token %" PRIu64 ")", s->token);
	else if (is_holder(r))
		(void)snprintf(token, sizeof(token), " without quorum");
	(void)snprintf(text, sizeof(text), "%s%s%s%s",
		s->state == REPORT_NOT_READY ? "not ready" : report_state_name(s->state), token,
		s->reason[0] ? ": " : "", s->reason);
	service_log(r->c, "%s", text);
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
	case POLICY_RUN_CHECK: start_check(r, d->index); break;
	case POLICY_CANCEL_CHECK: check_cancel(r->plan.checks[d->index]); break;
	case POLICY_RUN_RANK: start_rank(r, d->token); break;
	case POLICY_ALERT: lease_link_report_stuck(r->link); break;
	case POLICY_RELEASE:
		lease_link_release(r->link, d->successor && d->successor[0] ? d->successor : NULL);
		if (r->tiebreaker)
			tiebreaker_finish_release(r->tiebreaker, read_clock());
		break;
	}
}

static void apply_policy(struct run *r)
{
	struct policy_decision d;
	bool has_decision;

	reporter_set_risk(&r->reporter, plan_find_risk(&r->plan));
	policy_set_notice(
		r->policy, r->misses_tiebreaker ? segment_describe_silence(r->plan.segment) : plan_find_notice(&r->plan));
	(void)overlaps_step(r->exclusion, &r->plan, &r->reporter);
	do {
		has_decision = policy_next(r->policy, read_clock(), &d);
		log_status(r);
		if (r->has_news) {
			update_environment(r);
			share_view(r);
		}
		r->has_news = false;
		lease_link_compete(r->link, policy_status(r->policy)->competes &&
						    !(r->tiebreaker && tiebreaker_status(r->tiebreaker)->abstains));
		/* The other nodes learn why this one stops, even if it stops within this turn. */
		if (!has_decision || d.kind == POLICY_STOP)
			reporter_send(&r->reporter, policy_status(r->policy));
		if (has_decision)
			execute_decision(r, &d);
	} while (has_decision || overlaps_step(r->exclusion, &r->plan, &r->reporter) || apply_tiebreaker(r));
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
		r->plan.context.is_ending = true;
		announce_change(r);
		policy_shut_down(r->policy);
		notifier_send(&r->notifier, "STOPPING=1");
	}
}

static void watch(struct run *r, size_t index, int fd, int64_t wakeup, int64_t *earliest)
{
	r->fds[index] = (struct pollfd){fd, POLLIN, 0};
	if (wakeup < *earliest)
		*earliest = wakeup;
}

static void wait_for_events(struct run *r)
{
	const struct plan *p = &r->plan;
	int64_t at = mono_min(policy_deadline(r->policy), exclusion_deadline(r->exclusion)).ns;
	size_t count = FD_RESOURCES;
	bool is_due;

	watch(r, FD_SIGNALS, r->signal_fd, r->notifier.wakeup, &at);
	watch(r, FD_TIMER, r->timer_fd, reporter_wakeup(&r->reporter), &at);
	watch(r, FD_DAEMON, rpc_fd(r->c), rpc_has_more(r->c) ? 0 : lease_link_wakeup(r->link), &at);
	watch(r, FD_RANK, r->rank.fd, r->rank.wakeup, &at);
	watch(r, FD_SEGMENT, r->tiebreaker ? segment_fd(p->segment) : -1,
		r->tiebreaker ? tiebreaker_deadline(r->tiebreaker).ns : INT64_MAX, &at);
	watch(r, FD_HOOK, r->on_change.child.fd, r->on_change.child.wakeup, &at);
	for (size_t i = 0; i < p->policy.resource_count; i++)
		watch(r, count++, p->resources[i]->fd, p->resources[i]->wakeup, &at);
	for (size_t k = 0; k < p->policy.check_count; k++)
		watch(r, count++, check_fd(p->checks[k]), check_wakeup(p->checks[k]), &at);
	/* A timerfd, because the timeout of poll() does not count the time for which the machine was suspended. */
	is_due = at <= process_now();
	if (!is_due && at != r->timer_at) {
		struct itimerspec when = {.it_value = {at / NS_PER_SEC, at % NS_PER_SEC}};

		(void)timerfd_settime(r->timer_fd, TFD_TIMER_ABSTIME, &when, NULL);
		r->timer_at = at;
	}
	(void)poll(r->fds, count, is_due ? 0 : -1);
}

/* The hook and the work of a resource may finish first, unless a second signal arrives. */
static bool is_finished(const struct run *r)
{
	bool has_work = r->on_change.child.is_running;

	for (size_t i = 0; i < r->plan.policy.resource_count; i++)
		has_work |= r->plan.resources[i]->must_finish;
	return policy_status(r->policy)->state == REPORT_STOPPED && (!has_work || r->stop_signals > 1);
}

static void reload(struct run *r)
{
	size_t origins[POLICY_CHECKS_MAX];
	struct resource_error error = {0};

	r->reporter.must_reload = false;
	if (!plan_reload(&r->plan, origins, &error)) {
		service_log(r->c, "warning: the definition was not reloaded: %s", error.message);
		return;
	}
	if (plan_has_shell_checks(&r->plan))
		cli_hide_arguments(r->c);
	/* The next supervisor has the new timings, but only the shipped unit is known to start one. */
	r->plan.policy.shuts_down_after_move = r->plan.has_pending_timings && cgroup_is_service_unit();
	policy_reconfigure(r->policy, &r->plan.policy, origins);
	if (r->tiebreaker)
		tiebreaker_set_priority(r->tiebreaker, r->plan.policy.priority);
	lease_link_set_priority(r->link, r->plan.policy.priority);
	announce_change(r);
	reporter_note_reload(&r->reporter);
	service_log(r->c, "reloaded %s", r->plan.path);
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
		if (r->tiebreaker)
			segment_receive(r->plan.segment);
		(void)apply_tiebreaker(r);
		step_parts(r);
		if (r->reporter.must_reload)
			reload(r);
		apply_policy(r);
		step_hook(r);
		notifier_step(&r->notifier, process_now());
		if (is_finished(r))
			return;
		wait_for_events(r);
	}
}

/* Last to first, which is the order in which leftovers must stop. */
static int claim_resources(struct run *r)
{
	plan_unbind_removed(&r->plan);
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
	hook_init(&r->on_change);
	r->policy = policy_new(&p->policy);
	r->exclusion = overlaps_new(p, r->policy);
	if (p->segment) {
		r->tiebreaker = tiebreaker_new(r->policy, p->context.term_ms, p->policy.priority, read_clock());
		segment_attach(p->segment, r->tiebreaker);
	}
	read_view(r);
	update_environment(r);
	code = claim_resources(r);
	if (!code) {
		notifier_send(&r->notifier, "READY=1");
		run_loop(r);
	}
	child_cancel(&r->rank);
	child_cancel(&r->on_change.child);
	tiebreaker_free(r->tiebreaker);
	exclusion_free(r->exclusion);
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
		.is_adaptive = p->has_adaptive_term,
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
		.signal_fd = -1,
		.timer_fd = -1,
		.logged_state = REPORT_STOPPED};
	int code;

	notifier_init(&r.notifier);
	code = plan_init(&r.plan, c, PLAN_RUN);
	if (!code && plan_has_shell_checks(&r.plan))
		cli_hide_arguments(c); /* `pgrep -f NAME` must not find the supervisor or its helpers */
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
