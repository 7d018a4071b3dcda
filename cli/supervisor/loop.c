/* SPDX-License-Identifier: Apache-2.0 */
/* service run: supervises one candidate of a service.
 *
 * One poll loop collects facts from the lease, the daemon's view, the resources and the checks, and performs the
 * actions of proto/service/candidate. It never blocks, and it wakes only for an event or a deadline.
 *
 * A failed assertion has the effect of SIGKILL: the lease is not released early, and the fence, the guards, the helper
 * and the watchdog end the resources by their deadlines. */
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "cli/local/service_file.h"
#include "cli/supervisor/resource/address/group.h"
#include "cli/supervisor/commands.h"
#include "cli/supervisor/lease/lease_link.h"
#include "cli/supervisor/hooks.h"
#include "cli/supervisor/log.h"
#include "cli/supervisor/notify.h"
#include "cli/supervisor/overlaps.h"
#include "cli/process/cgroup.h"
#include "cli/supervisor/removal.h"
#include "cli/supervisor/reporter.h"
#include "cli/supervisor/status_log.h"
#include "cli/supervisor/stopper.h"
#include "cli/supervisor/targets.h"
#include "cli/supervisor/validator.h"
#include "cli/ui/out.h"
#include "proto/base/text.h"
#include "proto/lease/wire.h"
#include "proto/rpc/jsonrpc.h"

/* The checks follow the resources. */
enum {
	FD_SIGNALS,
	FD_TIMER,
	FD_DAEMON,
	FD_RANK,
	FD_SEGMENT,
	FD_HOOK,
	FD_VALIDATOR,
	FD_STOPPER,
	FD_REMOVAL,
	FD_RESOURCES
};

struct run {
	struct cli *c;
	struct plan plan;
	struct candidate *candidate;
	const struct candidate_status *status;
	struct lease_link *link;
	struct reporter reporter;
	struct validator validator;
	struct stopper stopper;
	struct targets targets;
	struct removal removal;
	struct notifier notifier;
	struct status_log log;
	struct child rank, hook;

	struct pollfd fds[FD_RESOURCES + POLICY_RESOURCES_MAX + POLICY_CHECKS_MAX];
	int signal_fd, timer_fd;
	int64_t timer_at;
	unsigned stop_signals;

	bool has_news; /* the environment and the resources may need an update */
};

static mono_t read_clock(void)
{
	return (mono_t){process_now()};
}

/* ---- resources, checks and hooks ---- */

static void note_resource(struct run *r, size_t i)
{
	struct resource *res = r->plan.resources[i];

	candidate_set_resource(r->candidate, i, res->state, res->is_ready, res->reason);
	candidate_set_probing(r->candidate, i, res->is_probing);
	if (res->is_confirmed)
		candidate_confirm_resource(r->candidate);
	if (res->passed_test)
		candidate_confirm_replication(r->candidate, res->passed_test);
	if (res->copy)
		reporter_set_postgres(&r->reporter, res->copy);
	if (res->has_new_details)
		reporter_set_details(&r->reporter, json_incref(res->details));
	res->has_new_details = false;
	if (res->was_killed)
		service_log(r->c, true, "warning: %s did not stop in time, and was killed", res->label);
	res->was_killed = false;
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
		&r->reporter.view, reporter_find_holder(&r->reporter), r->status->policy->token};

	for (size_t i = 0; i < r->plan.policy.resource_count; i++)
		if (r->plan.resources[i]->ops->set_view)
			r->plan.resources[i]->ops->set_view(r->plan.resources[i], &view);
}

static struct process_deadlines read_deadlines(const struct policy_grant *g)
{
	return (struct process_deadlines){.term_at = g->stop_at.ns, .kill_at = g->kill_at.ns};
}

static void set_deadlines(struct run *r, struct process_deadlines d)
{
	r->stopper.stop_at = d.term_at;
	for (size_t i = 0; i < r->plan.policy.resource_count; i++)
		if (r->plan.resources[i]->state != RESOURCE_STOPPED) {
			r->plan.resources[i]->ops->set_deadlines(r->plan.resources[i], d);
			note_resource(r, i);
		}
}

static void announce_addresses(struct run *r)
{
	for (size_t i = 0; i < r->plan.policy.resource_count; i++)
		if (r->plan.resources[i]->ops->announce)
			r->plan.resources[i]->ops->announce(r->plan.resources[i]);
}

static void note_restorations(struct run *r)
{
	bool was_restored = false;

	for (size_t i = 0; i < r->plan.policy.resource_count; i++) {
		was_restored |= r->plan.resources[i]->was_restored;
		r->plan.resources[i]->was_restored = false;
	}
	if (was_restored)
		candidate_note_restoration(r->candidate, read_clock());
}

static void note_restarts(struct run *r, bool forgets_listeners)
{
	const struct plan *p = &r->plan;

	for (size_t k = 0; k < p->policy.check_count && p->definition.on_change; k++) {
		enum check_listener listener;

		if (forgets_listeners)
			check_forget_listener(p->checks[k]);
		listener = check_compare_listener(p->checks[k]);
		if (listener != CHECK_LISTENER_SAME)
			candidate_note_closed_listener(r->candidate, k);
		if (listener == CHECK_LISTENER_REPLACED)
			candidate_note_restart(r->candidate, read_clock(), read_clock());
	}
	for (size_t i = 0; i < p->policy.resource_count; i++) {
		if (p->resources[i]->restarted_at)
			candidate_note_restart(r->candidate, (mono_t){p->resources[i]->restarted_at}, read_clock());
		p->resources[i]->restarted_at = 0;
	}
}

static void step_parts(struct run *r)
{
	const struct plan *p = &r->plan;
	const struct pollfd *fd = &r->fds[FD_RESOURCES];
	int64_t now = process_now(), rank = 0;
	size_t stopped;

	if (stopper_step(&r->stopper, &stopped))
		note_resource(r, stopped);
	for (size_t i = 0; i < p->policy.resource_count; i++, fd++)
		if (fd->revents || p->resources[i]->wakeup <= now) {
			p->resources[i]->ops->step(p->resources[i]);
			note_resource(r, i);
		}
	for (size_t k = 0; k < p->policy.check_count; k++, fd++) {
		enum check_result result =
			fd->revents || check_wakeup(p->checks[k]) <= now ? check_step(p->checks[k]) : CHECK_NOTHING;
		const char *leftover = check_take_leftover(p->checks[k]);

		if (leftover)
			service_log(r->c, true, "warning: %s left the process %s behind, which was killed",
				p->check_labels[k], leftover);
		if (result == CHECK_PASSED)
			candidate_finish_check(r->candidate, k, false, NULL);
		else if (result != CHECK_NOTHING)
			candidate_finish_check(
				r->candidate, k, plan_find_target(p, p->checks[k]) != NULL, check_reason(p->checks[k]));
	}
	if (p->ranker && p->ranker->rank.is_new) {
		struct resource_rank *result = &p->ranker->rank;

		result->is_new = false;
		candidate_finish_rank(
			r->candidate, result->value, result->is_valid ? NULL : result->error, read_clock());
		if (result->is_top)
			candidate_note_top_rank(r->candidate);
	}
	if (child_step(&r->rank)) {
		bool is_valid = child_read_rank(&r->rank, &rank);

		candidate_finish_rank(r->candidate, rank, is_valid ? NULL : r->rank.result.reason, read_clock());
	}
}

static void update_environment(struct run *r)
{
	const struct hook_values *v = &r->status->environment;
	bool has_other_holder = v->state != HOOK_MASTER && v->holder.id[0];

	plan_set_holder(&r->plan, has_other_holder ? reporter_find_holder(&r->reporter) : NULL);
	r->plan.context.runs_elsewhere = r->status->runs_elsewhere;
	hooks_set_environment(v);
}

/* What the hook itself restarts is no reason to run it again, so its end renews the record of the listeners. If it sets
 * a role, that could hide a crash. */
static void step_hook(struct run *r)
{
	const bool has_ended = child_step(&r->hook);
	const char *error;

	note_restarts(r, has_ended && !r->plan.definition.repeat_hook_ms);
	if (!has_ended)
		return;
	error = r->hook.result.code == 0 ? NULL : r->hook.result.reason;
	status_log_hook(&r->log, error);
	candidate_finish_hook(r->candidate, error, read_clock());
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

static struct candidate_opts make_options(const struct plan *p)
{
	return (struct candidate_opts){.policy = &p->policy,
		.service = p->name,
		.has_tiebreaker = p->segment != NULL,
		.has_live_resource = p->ranker != NULL,
		.hook = p->definition.on_change,
		.repeat_hook_ms = p->definition.repeat_hook_ms};
}

static void reload(struct run *r)
{
	size_t origins[POLICY_CHECKS_MAX];
	struct resource_error error = {0};
	struct candidate_opts o;

	r->reporter.must_reload = false;
	if (!plan_reload(&r->plan, origins, &error)) {
		service_log(r->c, true, "warning: the definition was not reloaded: %s", error.message);
		return;
	}
	if (plan_has_shell_checks(&r->plan))
		cli_hide_arguments(r->c);
	/* The next supervisor has the new timings, but only the shipped unit is known to start one. */
	r->plan.policy.shuts_down_after_move = r->plan.has_pending_timings && cgroup_is_service_unit();
	o = make_options(&r->plan);
	candidate_reconfigure(r->candidate, &o, origins, read_clock());
	lease_link_set_priority(r->link, r->plan.policy.priority);
	announce_change(r);
	reporter_note_reload(&r->reporter);
	service_log(r->c, false, "reloaded %s", r->plan.path);
}

static void read_parts(struct run *r)
{
	const struct plan *p = &r->plan;

	step_parts(r);
	note_restorations(r);
	step_hook(r);
	if (r->reporter.must_reload)
		reload(r);
	reporter_set_risk(&r->reporter, plan_find_risk(p));
	candidate_set_notice(r->candidate,
		r->status->tiebreaker.is_unreachable ? segment_describe_silence(p->segment) : plan_find_notice(p));
}

/* ---- actions ---- */

static void apply_tiebreaker_status(struct run *r)
{
	const struct tiebreaker_status *s = &r->status->tiebreaker;

	status_log_tiebreaker(&r->log, s->is_unreachable ? segment_describe_silence(r->plan.segment) : NULL);
	reporter_set_tiebreaker_silent(&r->reporter, s->is_unreachable);
	reporter_set_served_by(&r->reporter, s->has_rival ? s->rival : NULL);
}

static void apply_status(struct run *r)
{
	apply_tiebreaker_status(r);
	reporter_set_hook(&r->reporter, r->status);
	r->has_news |= status_log_state(&r->log, r->status->policy, &r->notifier);
	if (r->has_news || r->status->runs_elsewhere != r->plan.context.runs_elsewhere) {
		update_environment(r);
		share_view(r);
	}
	r->has_news = false;
	if (r->plan.ranker)
		r->plan.ranker->ops->test_replication(r->plan.ranker, r->status->replication_test,
			r->status->request ? candidate_find_successor(r->candidate) : "");
	lease_link_compete(r->link, r->status->competes);
	if (r->status->policy->state == REPORT_RUNNING && !r->status->request)
		lease_link_keep(r->link);
}

static void perform_action(struct run *r, const struct candidate_action *a)
{
	const struct plan *p = &r->plan;

	plan_assert_safety(p, a, lease_link_has_work(r->link));
	switch (a->kind) {
	case CANDIDATE_READ_PARTS: read_parts(r); break;
	case CANDIDATE_READ_OVERLAPS: overlaps_step(r->candidate, p, &r->reporter); break;
	case CANDIDATE_APPLY_STATUS: apply_status(r); break;
	case CANDIDATE_REPORT: reporter_send(&r->reporter, r->status->policy); break;
	case CANDIDATE_WARN: service_log(r->c, true, "warning: %s", a->text); break;
	case CANDIDATE_START:
		p->resources[a->index]->ops->start(p->resources[a->index], a->grant.token, read_deadlines(&a->grant));
		note_resource(r, a->index);
		break;
	case CANDIDATE_STOP:
		r->plan.context.successor = candidate_find_successor(r->candidate);
		r->plan.context.has_failed = candidate_status(r->candidate)->policy->has_failed;
		stopper_stop(&r->stopper, a->index, a->disconnect);
		note_resource(r, a->index);
		break;
	case CANDIDATE_SET_DEADLINES: set_deadlines(r, read_deadlines(&a->grant)); break;
	case CANDIDATE_ANNOUNCE: announce_addresses(r); break;
	case CANDIDATE_RUN_CHECK: check_start(p->checks[a->index], NULL); break;
	case CANDIDATE_CANCEL_CHECK: check_cancel(p->checks[a->index]); break;
	case CANDIDATE_RUN_RANK: start_rank(r, a->grant.token); break;
	case CANDIDATE_RUN_HOOK:
		hooks_start(&r->hook, p->definition.on_change, a->hook, p->definition.start_timeout_ms);
		break;
	case CANDIDATE_CANCEL_HOOK: child_abort(&r->hook); break;
	case CANDIDATE_CONFIRM_DEADLINES:
		if (plan_enforces_deadlines(p))
			lease_link_confirm_deadlines(r->link);
		break;
	case CANDIDATE_READ_LEASE: lease_link_refresh(r->link); break;
	case CANDIDATE_ALERT: lease_link_report_stuck(r->link); break;
	case CANDIDATE_RELEASE: lease_link_release(r->link, a->text); break;
	case CANDIDATE_SEND_ROUND: segment_send_round(p->segment, a->round); break;
	case CANDIDATE_REPORT_CLAIM: reporter_send_claim(&r->reporter, a->text, r->status->policy); break;
	}
}

static void perform_actions(struct run *r)
{
	struct candidate_action a;

	while (candidate_next(r->candidate, read_clock(), &a))
		perform_action(r, &a);
}

/* ---- the daemon ---- */

static void read_view(struct run *r)
{
	const struct view_service *s = &r->reporter.view;
	struct candidate_view view;

	if (r->reporter.error.text[0])
		service_log(r->c, true, "warning: invalid reply from p2posd about this service: %s",
			r->reporter.error.text);
	reporter_read_view(&r->reporter, read_clock(), &view);
	candidate_set_view(r->candidate, &view, read_clock());
	removal_note_view(&r->removal, &r->plan, s);
	status_log_view(&r->log, s);
	r->has_news = true;
	announce_change(r);
}

static void pass_lease_event(struct run *r, enum candidate_lease_kind kind, const struct lease_link_event *e)
{
	const struct candidate_lease_event event = {.kind = kind,
		.reason = e->reason,
		.grant = {.token = lease_link_token(r->link),
			.is_pinned = lease_link_is_pinned(r->link),
			.stop_at = {e->deadlines.term_at},
			.kill_at = {e->deadlines.kill_at}},
		.why = e->lease.why,
		.left_ms = e->lease.left_ms,
		.is_unconfigured = e->lease.member_count == 0,
		.is_daemon_stopping = e->lease.is_daemon_stopping,
		.is_drained = e->notice.is_drained,
		.successor = e->notice.successor_id};

	candidate_handle_lease(r->candidate, &event, read_clock());
	perform_actions(r);
	status_log_quorum(&r->log, r->status->lacks_quorum, e->reason);
}

static void handle_link_event(struct run *r, const struct lease_link_event *e)
{
	switch (e->kind) {
	case LEASE_LINK_NOTHING: break;
	case LEASE_LINK_CONNECTED: reporter_set_connected(&r->reporter, true); break;
	case LEASE_LINK_DISCONNECTED:
		reporter_set_connected(&r->reporter, false);
		service_log(r->c, true, "lost the connection to p2posd; reconnecting");
		pass_lease_event(r, CANDIDATE_LEASE_DISCONNECTED, e);
		break;
	case LEASE_LINK_WAITING: pass_lease_event(r, CANDIDATE_LEASE_WAITING, e); break;
	case LEASE_LINK_REFUSED: pass_lease_event(r, CANDIDATE_LEASE_REFUSED, e); break;
	case LEASE_LINK_UNREADABLE:
		service_log(r->c, true, "warning: %s", e->reason);
		pass_lease_event(r, CANDIDATE_LEASE_UNREADABLE, e);
		break;
	case LEASE_LINK_HELD:
		/* An election counts as work too, so that the link neither gives the lease back nor hides its loss. */
		lease_link_begin_work(r->link);
		pass_lease_event(r, CANDIDATE_LEASE_HELD, e);
		break;
	case LEASE_LINK_LOST: pass_lease_event(r, CANDIDATE_LEASE_LOST, e); break;
	case LEASE_LINK_WANTED: pass_lease_event(r, CANDIDATE_LEASE_WANTED, e); break;
	case LEASE_LINK_OTHER:
		if (reporter_receive(&r->reporter, e->reply))
			read_view(r);
		break;
	}
}

/* ---- evidence ---- */

/* It follows the actions, so that it delays no failover. */
static void step_evidence(struct run *r)
{
	const struct plan_finding *f = &r->validator.finding;
	struct report_evidence e;

	if (validator_step(&r->validator, r->status->policy->state, r->reporter.validation_request))
		status_log_finding(&r->log, f);
	reporter_set_validated(&r->reporter, r->validator.served);
	reporter_set_forwarding(&r->reporter, r->validator.routing.forwarding);
	targets_update(&r->targets, &r->plan, r->status->policy->state == REPORT_RUNNING);
	e = (struct report_evidence){.is_present = true,
		.learns_ports = !r->plan.definition.probe,
		.check_interval_ms = r->targets.list.count ? (uint64_t)r->plan.definition.check_interval_ms : 0,
		.is_unvalidated = !r->validator.has_result,
		.cannot_start = f->validity >= RESOURCE_CANNOT_START,
		.knows_routes = r->validator.routing.knows_routes,
		.routes = r->validator.routing.routes,
		.lost_routes = r->validator.routing.lost_routes};
	for (; e.ports.count < r->targets.list.count; e.ports.count++)
		e.ports.at[e.ports.count].target = r->targets.list.at[e.ports.count];
	memcpy(f->validity == RESOURCE_HARMLESS ? e.warning : e.restart_error, f->text, EVIDENCE_TEXT_SIZE);
	for (size_t i = 0; i < r->plan.policy.resource_count && !e.warning[0]; i++)
		if (r->plan.resources[i]->state == RESOURCE_RUNNING)
			resource_format(e.warning, "%s", r->plan.resources[i]->alarm);
	reporter_set_evidence(&r->reporter, &e);
	reporter_send(&r->reporter, r->status->policy);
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
		candidate_shut_down(r->candidate);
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
	int64_t at = candidate_deadline(r->candidate).ns;
	size_t count = FD_RESOURCES;
	bool is_due;

	watch(r, FD_SIGNALS, r->signal_fd, r->notifier.wakeup, &at);
	watch(r, FD_TIMER, r->timer_fd, reporter_wakeup(&r->reporter), &at);
	watch(r, FD_DAEMON, rpc_fd(r->c), rpc_has_more(r->c) ? 0 : lease_link_wakeup(r->link), &at);
	watch(r, FD_RANK, r->rank.fd, r->rank.wakeup, &at);
	watch(r, FD_SEGMENT, p->segment ? segment_fd(p->segment) : -1, INT64_MAX, &at);
	watch(r, FD_HOOK, r->hook.fd, r->hook.wakeup, &at);
	watch(r, FD_VALIDATOR, r->validator.child.fd, validator_wakeup(&r->validator), &at);
	watch(r, FD_STOPPER, r->stopper.fd, stopper_wakeup(&r->stopper), &at);
	watch(r, FD_REMOVAL, r->removal.child.fd, r->removal.child.wakeup, &at);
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
	bool has_work = r->hook.is_running;

	for (size_t i = 0; i < r->plan.policy.resource_count; i++)
		has_work |= r->plan.resources[i]->must_finish;
	return r->status->policy->state == REPORT_STOPPED && (!has_work || r->stop_signals > 1);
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
		if (r->plan.segment)
			segment_receive(r->plan.segment);
		candidate_begin_turn(r->candidate);
		perform_actions(r);
		notifier_step(&r->notifier, process_now());
		if (is_finished(r) || r->status->policy->abandons_stop)
			return;
		step_evidence(r);
		(void)child_step(&r->removal.child);
		wait_for_events(r);
	}
}

/* Last to first, which is the order in which leftovers must stop. */
static int claim_resources(struct run *r)
{
	removal_begin(&r->removal, &r->plan, &r->reporter.view);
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
	const struct candidate_opts o = make_options(p);
	int code;

	r->signal_fd = watch_signals();
	r->timer_fd = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC);
	if (r->signal_fd < 0 || r->timer_fd < 0)
		return out_fail(r->c, CLI_SOFTWARE, NULL, "cannot supervise the service: %s", strerror(errno));
	hooks_init_environment(p->name, rpc_socket_path(r->c));
	r->candidate = candidate_new(&o, read_clock());
	r->status = candidate_status(r->candidate);
	overlaps_add_addresses(r->candidate, p);
	if (p->segment)
		segment_attach(p->segment, candidate_get_tiebreaker(r->candidate));
	targets_init(&r->targets, rpc_socket_path(r->c));
	validator_init(&r->validator, p, r->c, &r->reporter.view);
	read_view(r);
	update_environment(r);
	address_group_inherit_socket(p->context.addresses, r->notifier.inherited);
	code = claim_resources(r);
	if (p->context.is_installed) /* another unit has no store */
		notifier_store(&r->notifier, address_group_get_socket(p->context.addresses));
	if (!code) {
		notifier_send(&r->notifier, "READY=1");
		run_loop(r);
	}
	if (r->status->policy->abandons_stop)
		code = out_fail(r->c, CLI_FAILED, NULL, "the lease has expired, and %s", r->status->policy->reason);
	child_cancel(&r->rank);
	child_cancel(&r->hook);
	targets_deinit(&r->targets);
	child_cancel(&r->removal.child);
	validator_deinit(&r->validator);
	candidate_free(r->candidate);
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
	int code = rpc_call_when_accepted(r->c, "rpc.hello", reporter_make_hello(), INT64_MAX, &hello);

	json_decref(hello);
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
		.hook = CHILD_INIT,
		.removal.child = CHILD_INIT,
		.signal_fd = -1,
		.timer_fd = -1,
		.stopper = STOPPER_INIT(c, &r.plan),
		.log = STATUS_LOG_INIT(c)};
	int code;

	notifier_init(&r.notifier);
	if (cgroup_is_service_unit() && service_file_is_removed(c->argv[0])) {
		removal_wait(c, &r.notifier);
		notifier_deinit(&r.notifier);
		return CLI_OK;
	}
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
