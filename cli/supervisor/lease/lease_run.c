/* SPDX-License-Identifier: Apache-2.0 */
/* lease_run.c: one poll loop for signals, the supervisor and the link to the daemon. */
#include "cli/supervisor/lease/lease_run.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/cmd.h"
#include "cli/commands.h"
#include "cli/supervisor/lease/lease_link.h"
#include "cli/process/container.h"
#include "cli/ui/out.h"
#include "proto/base/mem.h"
#include "proto/lease/wire.h"
#include "proto/rpc/jsonrpc.h"

#define STOP_MS_MAX (24 * 3600 * INT64_C(1000))
#define TRY_ONCE_MS 5000 /* --timeout 0: the longest wait for the first vote */
#define NOTE_MS     5000 /* by then, the other servers have invoked a scheduled job */
#define VALUE_MS    1000 /* between two reads of the stored value, if no event prompts one */

struct run {
	struct cli *c;
	const struct lease_run_opts *o;
	bool try_once;
	int64_t give_up_at; /* --timeout; on the supervisor's clock */
	int signal_fd;
	struct process supervisor;
	struct lease_link *link;
	uint64_t approved_token; /* for which on_granted has been called */
	long long value_request; /* the id of the lease.value that awaits its reply; 0: none */
	int64_t read_value_at;

	bool is_excluded; /* no node holds the lease, and this one cannot get it */
	int64_t note_at;  /* when to say that without a terminal; INT64_MAX: never */

	int64_t held_until;
	bool has_started, has_ended;
	bool was_interrupted; /* by Ctrl-C */
	bool was_asked_to_end; /* by a signal that has been forwarded */
	bool was_signalled, is_wanted, warned_of_limit;
	char reason[320]; /* why this client is waiting */
};

/* ---- waiting ---- */

static void set_reason(struct run *r, const char *text)
{
	if (strncmp(text, r->reason, sizeof(r->reason) - 1) == 0)
		return;
	(void)snprintf(r->reason, sizeof(r->reason), "%s", text);
	if (!r->has_started && !r->try_once && isatty(STDERR_FILENO))
		out_note(r->c, "waiting for lease '%s': %s", r->o->lease, text);
}

static int fail_timeout(struct run *r)
{
	const char *hint = "list the leases: p2posctl lease list";
	const char *reason = r->reason[0] ? r->reason : "the vote is not complete";

	if (r->try_once)
		return out_fail_error(r->c, RPC_ERR_TIMEOUT, hint, NULL, "lease '%s' is not available: %s",
			r->o->lease, reason);
	return out_fail_error(r->c, RPC_ERR_TIMEOUT, hint, NULL, "timed out waiting for lease '%s': %s", r->o->lease,
		reason);
}

static void note_barred(const struct run *r)
{
	if (r->o->on_barred)
		r->o->on_barred(r->o->arg);
}

static int keep_waiting(struct run *r, const struct lease_link_event *e)
{
	const char *job = job_name_of(r->o->lease);

	if (e->lease.is_node_removed)
		return out_fail(r->c, CLI_CONFIG, "list the members: p2posctl member list",
			"%s '%s' cannot run here, because this server is not in the cluster's membership",
			job ? "job" : "the command of lease", job ? job : r->o->lease);
	r->is_excluded =
		!e->lease.holder_id && (e->lease.why == LEASES_WHY_DRAINED || e->lease.why == LEASES_WHY_NO_VOTE);
	if (e->lease.why != LEASES_WHY_NONE && e->lease.why != LEASES_WHY_HELD && e->lease.why != LEASES_WHY_BUSY)
		note_barred(r);
	if (!e->reason)
		return LEASE_RUN_GO_ON;
	if (e->lease.why == LEASES_WHY_DRAINED && job)
		set_reason(r, "this node is drained, or holds the lease '" LEASE_RESTART "'");
	else
		set_reason(r, e->reason);
	/* With "busy", several candidates asked at once. If all of them gave up, none would run. */
	return r->try_once && e->lease.why != LEASES_WHY_BUSY ? fail_timeout(r) : LEASE_RUN_GO_ON;
}

static int handle_refusal(struct run *r, const struct lease_link_event *e)
{
	const struct rpc_reply *reply = e->reply;
	struct view_lease_refusal refusal = view_read_lease_refusal(reply->data);

	if (e->reason != reply->message)
		return out_fail_error(r->c, RPC_ERR_UNSUPPORTED, NULL, NULL, "%s", e->reason);
	if (refusal.is_queue_full)
		return rpc_fail(r->c, reply);
	if (reply->code != RPC_ERR_BUSY && reply->code != RPC_ERR_NOT_READY && reply->code != RPC_ERR_SHUTTING_DOWN)
		return rpc_fail(r->c, reply);
	if (reply->code != RPC_ERR_BUSY)
		note_barred(r);
	/* This wait may never end by itself, so it is also reported without a terminal. */
	if (refusal.is_node_full && !r->warned_of_limit && !r->try_once && !isatty(STDERR_FILENO))
		out_note(r->c, "waiting for lease '%s': %s", r->o->lease, reply->message);
	r->warned_of_limit |= refusal.is_node_full;
	set_reason(r, reply->message);
	return r->try_once ? fail_timeout(r) : LEASE_RUN_GO_ON;
}

/* ---- the stored value ---- */

static int64_t next_value_read_at(const struct run *r)
{
	bool may_read = r->o->on_value && !r->approved_token && !r->value_request && rpc_fd(r->c) >= 0;

	return may_read ? r->read_value_at : INT64_MAX;
}

/* It does not wait for the reply: without a quorum that takes seconds, in which this client must show progress. */
static void request_value(struct run *r)
{
	if (process_now() < next_value_read_at(r))
		return;
	r->read_value_at = process_now() + VALUE_MS * NS_PER_MS;
	(void)rpc_ask(r->c, "lease.value", json_pack("{s:s}", "lease", r->o->lease), &r->value_request);
}

static int handle_other_reply(struct run *r, const struct lease_link_event *e)
{
	const struct rpc_reply *reply = e->reply;
	struct view_lease_value stored;
	struct view_error error;

	if (reply->kind == RPC_REPLY_NOTIFICATION) {
		if (e->notice.lease)
			r->read_value_at = 0;
		return LEASE_RUN_GO_ON;
	}
	if (!r->value_request || reply->id != r->value_request)
		return LEASE_RUN_GO_ON;
	r->value_request = 0;
	if (reply->kind != RPC_REPLY_RESULT || r->approved_token)
		return LEASE_RUN_GO_ON;
	if (view_decode_lease_value(reply->result, &stored, &error))
		return LEASE_RUN_GO_ON; /* like an error: the value is read again under the lease */
	return r->o->on_value(r->o->arg, stored.value ? stored.value : "");
}

/* ---- holding ---- */

static int fail_start(struct run *r, int err)
{
	return out_fail(r->c, CLI_SOFTWARE, err == EMFILE ? "raise the limit on open files: ulimit -n 1024" : NULL,
		"cannot start the command: %s", strerror(err));
}

static int start_command(struct run *r, struct process_deadlines d)
{
	uint64_t token = lease_link_token(r->link);
	int code = LEASE_RUN_GO_ON, err;
	char text[24];

	if (r->o->on_granted && r->approved_token != token)
		code = r->o->on_granted(r->o->arg, token);
	r->approved_token = token;
	if (code != LEASE_RUN_GO_ON || process_now() >= d.term_at) /* the next renewal brings later deadlines */
		return code;
	(void)snprintf(text, sizeof(text), "%llu", (unsigned long long)token);
	(void)setenv("P2POS_LEASE_NAME", r->o->lease, 1);
	(void)setenv("P2POS_LEASE_TOKEN", text, 1);
	if (r->reason[0] && isatty(STDERR_FILENO))
		out_note(r->c, "acquired lease '%s'", r->o->lease);
	lease_link_begin_work(r->link);
	r->has_started = true;
	err = process_start(&r->supervisor, d);
	return err ? fail_start(r, err) : LEASE_RUN_GO_ON;
}

static int get_exit_code(const struct run *r)
{
	return r->supervisor.result.unfinished.name[0] ? CLI_FAILED : process_exit_code(&r->supervisor);
}

/* For a command that has ended by itself. */
static int report_end(struct run *r, bool is_last_call)
{
	return r->o->on_ended(r->o->arg, get_exit_code(r), false, is_last_call);
}

static int handle_link_event(struct run *r, const struct lease_link_event *e)
{
	switch (e->kind) {
	case LEASE_LINK_NOTHING:
	case LEASE_LINK_CONNECTED: break;
	case LEASE_LINK_OTHER: return handle_other_reply(r, e);
	case LEASE_LINK_DISCONNECTED:
		r->value_request = 0;
		set_reason(r, e->reason);
		break;
	case LEASE_LINK_WAITING: return keep_waiting(r, e);
	case LEASE_LINK_REFUSED: return handle_refusal(r, e);
	case LEASE_LINK_UNREADABLE:
		if (!r->has_started)
			return out_fail(r->c, CLI_PROTOCOL, NULL, "%s", e->reason);
		out_note(r->c, "warning: %s", e->reason);
		break;
	case LEASE_LINK_HELD:
	case LEASE_LINK_LOST:
		r->held_until = e->deadlines.kill_at;
		if (!r->has_started)
			return start_command(r, e->deadlines);
		if (r->has_ended)
			return report_end(r, e->kind == LEASE_LINK_LOST);
		process_set_deadlines(&r->supervisor, e->deadlines);
		lease_link_confirm_deadlines(r->link);
		break;
	case LEASE_LINK_WANTED:
		r->is_wanted = true;
		if (!r->has_ended)
			process_stop(&r->supervisor);
		break;
	}
	return LEASE_RUN_GO_ON;
}

static int read_link(struct run *r)
{
	struct lease_link_event e;
	int code = LEASE_RUN_GO_ON;

	while (code == LEASE_RUN_GO_ON && lease_link_next(r->link, &e) != LEASE_LINK_NOTHING)
		code = handle_link_event(r, &e);
	if (code == LEASE_RUN_GO_ON)
		request_value(r);
	return code;
}

/* ---- signals and the command ---- */

static int watch_signals(sigset_t *ret_before)
{
	static const int signals[] = {SIGTERM, SIGINT, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2, SIGALRM, SIGWINCH};
	sigset_t set;

	sigemptyset(&set);
	for (size_t i = 0; i < sizeof(signals) / sizeof(signals[0]); i++)
		sigaddset(&set, signals[i]);
	for (int signum = SIGRTMIN; signum <= SIGRTMAX; signum++)
		sigaddset(&set, signum);
	(void)sigprocmask(SIG_BLOCK, &set, ret_before);
	return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

/* A request to reload or to rotate logs may be sent to every server. It must not end a standby. */
static bool ends_waiting(int signum)
{
	struct sigaction action;

	if (signum != SIGINT && signum != SIGHUP && signum != SIGQUIT && signum != SIGALRM)
		return signum == SIGTERM;
	return sigaction(signum, NULL, &action) == 0 && action.sa_handler != SIG_IGN; /* nohup */
}

static int read_signals(struct run *r)
{
	struct signalfd_siginfo info;

	while (read(r->signal_fd, &info, sizeof(info)) == sizeof(info)) {
		int signum = (int)info.ssi_signo;

		if (signum == SIGINT && info.ssi_code == SI_KERNEL)
			r->was_interrupted = true;
		if (!r->supervisor.is_running) {
			if (ends_waiting(signum))
				return 128 + signum;
		} else if (signum == SIGTERM) {
			r->was_signalled = true;
			process_stop(&r->supervisor);
		} else {
			r->was_asked_to_end |= ends_waiting(signum);
			if (r->was_asked_to_end)
				process_abandon_background(&r->supervisor);
			process_forward(&r->supervisor, signum, info.ssi_code);
		}
	}
	return LEASE_RUN_GO_ON;
}

static int finish_command(struct run *r)
{
	const struct process_result *result = &r->supervisor.result;
	int code = get_exit_code(r);
	/* The daemon kills the cgroup of a lost lease, and may do so before this process has heard of the loss. */
	bool is_lost = result->was_killed ? !result->helper_died && lease_link_ask_if_lost(r->link)
					  : result->was_stopped && !r->was_signalled && !r->is_wanted;

	if (result->helper_died)
		out_note(r->c, "the helper process died, so the command was killed; lease '%s' will expire", r->o->lease);
	else if (is_lost)
		out_note(r->c, "the lease '%s' was lost, so the command was stopped", r->o->lease);
	else if (result->was_killed)
		out_note(r->c, "the command was killed; lease '%s' will expire", r->o->lease);
	else if (result->was_stopped && !r->was_signalled && !r->o->on_ended)
		out_note(r->c, "lease '%s' was handed over, so the command was stopped", r->o->lease);
	else if (result->unfinished.name[0])
		out_note(r->c,
			"the command has failed, because its process '%s' was still running %d s later and was stopped",
			result->unfinished.name, PROCESS_DETACHED_S);
	/* A command may exit with 0 on a signal, although it has not done its work. */
	if (!r->o->on_ended)
		return code == 0 && result->was_stopped && !r->was_signalled ? CLI_TEMPFAIL : code;
	if (is_lost || result->was_stopped || result->helper_died || (r->was_asked_to_end && code == 0))
		return r->o->on_ended(r->o->arg, code, true, true);
	r->has_ended = true;
	r->give_up_at = r->held_until;
	return report_end(r, false);
}

static int read_supervisor(struct run *r)
{
	for (;;)
		switch (process_next(&r->supervisor)) {
		case PROCESS_NOTHING: return LEASE_RUN_GO_ON;
		case PROCESS_DONE: return finish_command(r);
		case PROCESS_LEFTOVERS:
			out_note(r->c, "warning: the command exited and left processes running; stopping them. "
				       "A command under a lease must stay in the foreground.");
			break;
		case PROCESS_STUCK:
			lease_link_report_stuck(r->link);
			out_note(r->c, "warning: cannot kill the command; lease '%s' is not released until it ends",
				r->o->lease);
			break;
		}
}

/* ---- the loop ---- */

static int64_t next_note_at(const struct run *r)
{
	return r->is_excluded && !r->has_started ? r->note_at : INT64_MAX;
}

static int poll_timeout_ms(const struct run *r)
{
	int64_t at = r->supervisor.is_running ? process_wakeup(&r->supervisor) : r->give_up_at, ms;

	if (lease_link_wakeup(r->link) < at)
		at = lease_link_wakeup(r->link);
	if (next_note_at(r) < at)
		at = next_note_at(r);
	if (next_value_read_at(r) < at)
		at = next_value_read_at(r);
	ms = (at - process_now()) / NS_PER_MS + 1;
	return ms < 0 ? 0 : ms > INT32_MAX ? INT32_MAX : (int)ms;
}

static int run_turn(struct run *r)
{
	struct pollfd p[] = {{r->signal_fd, POLLIN, 0}, {r->supervisor.fd, POLLIN, 0}, {rpc_fd(r->c), POLLIN, 0}};
	int code;

	(void)poll(p, 3, poll_timeout_ms(r));
	code = read_signals(r);
	if (code == LEASE_RUN_GO_ON && !r->has_ended)
		code = read_supervisor(r);
	if (code == LEASE_RUN_GO_ON)
		code = read_link(r);
	if (code == LEASE_RUN_GO_ON && process_now() >= next_note_at(r)) {
		out_note(r->c, "waiting for lease '%s': %s", r->o->lease, r->reason);
		r->note_at = INT64_MAX;
	}
	if (code == LEASE_RUN_GO_ON && !r->supervisor.is_running && process_now() >= r->give_up_at)
		return r->has_ended ? report_end(r, true) : fail_timeout(r);
	return code;
}

static int supervise(struct run *r, struct process_opts *o)
{
	const char *escape = cli_given(r->c, "no-fencing") ? NULL : container_find_escape(o->argv), *obstacle;
	int code;

	r->signal_fd = watch_signals(&o->signal_mask);
	if (r->signal_fd < 0) {
		lease_link_close(r->link, false);
		return fail_start(r, errno);
	}
	process_init(&r->supervisor, o);
	obstacle = process_kill_obstacle(&r->supervisor);
	if (obstacle) {
		code = out_fail(r->c, CLI_NOPERM, NULL,
			"refusing to run %s, because it could not be killed when the lease is lost: %s. "
			"Run '%s' itself as root or as that user", o->argv[0], obstacle, r->c->command->words);
	} else if (escape) {
		code = out_fail(r->c, CLI_CONFIG, "to accept that it may run on two servers: --no-fencing",
			"refusing to run %s: %s", o->argv[0], escape);
	} else {
		lease_link_compete(r->link, true);
		while ((code = run_turn(r)) == LEASE_RUN_GO_ON)
			;
	}
	if ((obstacle || escape) && r->o->on_refused)
		r->o->on_refused(r->o->arg, code);
	if (code == 0 && r->has_started && !r->supervisor.result.was_stopped &&
		!r->o->on_ended) /* a job records its result */
		lease_link_note_finish(r->link);
	/* A killed command could not undo its effects, such as an address with a lifetime or a started unit. Letting the
	 * lease expire gives them time to end. */
	lease_link_close(r->link, !r->supervisor.result.was_killed);
	process_deinit(&r->supervisor);
	close(r->signal_fd);
	return code;
}

/* A shell aborts its script on Ctrl-C only if the foreground process died of the signal. */
static void die_of(int signum)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, signum);
	(void)raise(signum);
	(void)sigprocmask(SIG_UNBLOCK, &set, NULL);
}

int lease_run(struct cli *c, const struct lease_run_opts *o)
{
	struct run r = {.c = c, .o = o, .try_once = c->has_timeout && c->timeout_ms == 0, .give_up_at = INT64_MAX};
	const struct lease_link_opts link = {.c = c, .lease = o->lease, .term_ms = o->term_ms, .margin_ms = o->margin_ms,
		.prefer = o->prefer, .cgroup = &r.supervisor.cgroup, .accepted_by_ms = rpc_get_deadline_ms(c, -1)};
	struct process_opts supervisor = {.name = o->lease, .stop_ns = o->stop_ms * NS_PER_MS,
		.awaits_background = true, .umask = c->caller_umask, .ignores_sigpipe = c->caller_ignores_sigpipe};
	int64_t timeout_ms = r.try_once ? TRY_ONCE_MS : c->timeout_ms, began = process_now();
	size_t count = (size_t)(c->argc - o->first_argument);
	char **argv;
	int code;

	r.note_at = isatty(STDERR_FILENO) ? INT64_MAX : began + NOTE_MS * NS_PER_MS;
	c->timeout_ms = 0; /* --timeout limits the wait for the lease, not each request */
	code = lease_link_open(&link, &r.link);
	if (code)
		return code;
	if (timeout_ms > 0 && timeout_ms < (INT64_MAX - began) / NS_PER_MS)
		r.give_up_at = began + timeout_ms * NS_PER_MS;
	argv = xcalloc(count + 1, sizeof(*argv));
	memcpy(argv, c->argv + o->first_argument, count * sizeof(*argv));
	supervisor.argv = argv;
	code = supervise(&r, &supervisor);
	if (r.was_interrupted && code == 128 + SIGINT && (!r.has_started || WIFSIGNALED(r.supervisor.result.status)))
		die_of(SIGINT);
	free(argv);
	return code;
}

/* ---- options ---- */

static const char *format_ms(int64_t ms, char to[24])
{
	if (ms > 0 && ms % 60000 == 0)
		(void)snprintf(to, 24, "%lldm", (long long)ms / 60000);
	else if (ms % 1000 == 0)
		(void)snprintf(to, 24, "%llds", (long long)ms / 1000);
	else
		(void)snprintf(to, 24, "%lldms", (long long)ms);
	return to;
}

/* Leaves `*value_ms` unchanged if the option was not given. */
static int parse_duration(struct cli *c, const char *option, int64_t min_ms, int64_t max_ms, int64_t *value_ms)
{
	const char *text = cli_value(c, option);
	char hint[64], min[24], max[24];

	if (!text)
		return 0;
	(void)snprintf(hint, sizeof(hint), "see the options: p2posctl %s --help", c->command->words);
	if (cli_duration_ms(text, value_ms))
		return out_fail(c, CLI_USAGE, hint, "--%s: '%s' is not a duration such as 10s", option, text);
	if (*value_ms < min_ms || *value_ms > max_ms)
		return out_fail_error(c, RPC_ERR_PARAMS, hint, NULL, "--%s must be between %s and %s", option,
			format_ms(min_ms, min), format_ms(max_ms, max));
	return 0;
}

int lease_run_parse_options(struct cli *c, struct lease_run_opts *o)
{
	int code;

	o->term_ms = LEASE_TERM_MS;
	code = parse_duration(c, "term", LEASE_TERM_MS_MIN, LEASE_TERM_MS_MAX, &o->term_ms);
	if (code)
		return code;
	o->margin_ms = lease_default_margin_ms(o->term_ms);
	code = parse_duration(c, "stop-margin", 0, lease_longest_margin_ms(o->term_ms), &o->margin_ms);
	o->stop_ms = o->margin_ms;
	return code ? code : parse_duration(c, "stop-timeout", o->margin_ms, STOP_MS_MAX, &o->stop_ms);
}

int cmd_lease_run(struct cli *c)
{
	struct lease_run_opts o = {.lease = c->argv[0], .prefer = cli_given(c, "prefer"), .first_argument = 1};
	int code;

	if (!lease_name_is_valid(bytes_str(o.lease)))
		return out_fail_error(c, RPC_ERR_PARAMS, "see the options: p2posctl lease run --help", NULL,
			"a lease name must be 1 to 64 characters from A-Z a-z 0-9 . _ -");
	code = lease_run_parse_options(c, &o);
	return code ? code : lease_run(c, &o);
}
