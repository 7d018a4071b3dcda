/* SPDX-License-Identifier: Apache-2.0 */
/* lease run: waits for a lease, and runs a command for as long as this client holds it.
 *
 * One poll loop serves signals, the supervisor and the daemon. It never waits for the daemon, so a stalled daemon
 * cannot delay a stop. Each reply to lease.get moves the supervisor's deadlines; without replies the command is
 * stopped before the lease expires. After a daemon restart the loop reconnects and resumes the lease. */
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
#include "cli/out.h"
#include "cli/rpc.h"
#include "cli/supervisor/supervisor.h"
#include "proto/base/mem.h"
#include "proto/lease/wire.h"
#include "proto/rpc/jsonrpc.h"

#define MARGIN_MS   3000 /* default of --stop-margin, if the term is long enough */
#define STOP_MS_MAX (24 * 3600 * INT64_C(1000))
#define EARLY_MS    50   /* deadlines are moved forward by this much, because killing takes time */
#define RETRY_MS    100  /* between attempts to connect or to resume */
#define QUEUED_MS   250  /* between checks while another client on this node has the name */
#define WAITING_MS  1000 /* between checks while the daemon waits for the lease */
#define POLL_MS_MIN 50
#define TRY_ONCE_MS 5000 /* --timeout 0: the longest wait for the first vote */
#define FINAL_MS    3000 /* for a reply after the command has ended; an unreleased lease expires */
#define KEEP_GOING  (-1) /* in place of an exit code */

enum link_state {
	LINK_DOWN,       /* not connected */
	LINK_CONNECTED,  /* subscribed to events; lease.take comes next */
	LINK_QUEUED,     /* another client on this node has the name */
	LINK_REGISTERED, /* the daemon waits for the lease, or holds it, for this client */
};

enum request { REQUEST_NONE, REQUEST_SUBSCRIBE, REQUEST_TAKE, REQUEST_GET, REQUEST_LEAVE };

struct run {
	struct cli *c;
	const char *lease;
	int64_t term_ms, margin_ms;
	bool try_once;
	int64_t give_up_at; /* --timeout; all times are on the supervisor's clock */
	int signal_fd;
	bool was_interrupted; /* by Ctrl-C */
	struct supervisor supervisor;

	enum link_state link;
	bool is_old_daemon;   /* it rejects the parameters for supervision */
	enum request request; /* the one that awaits its reply */
	long long request_id;
	int64_t sent_at, send_at;
	bool is_outdated; /* an event arrived after the request was sent */

	json_t *held;     /* the last reply to lease.get in which this client held the lease; may be NULL */
	bool is_wanted;   /* the lease is to be handed over ... */
	char *successor;  /* ... to this peer; NULL: to the longest waiter */
	bool was_signalled, is_stuck, needs_alert, warned_of_limit;
	char reason[320]; /* why this client is waiting */
};

static int64_t progress_ms(const struct run *r)
{
	return r->term_ms / 2;
}

static void send_in(struct run *r, int64_t ms)
{
	r->send_at = supervisor_now() + ms * NS_PER_MS;
}

/* ---- waiting ---- */

static void set_reason(struct run *r, const char *text)
{
	if (strncmp(text, r->reason, sizeof(r->reason) - 1) == 0)
		return;
	(void)snprintf(r->reason, sizeof(r->reason), "%s", text);
	if (!r->supervisor.is_running && !r->try_once && isatty(STDERR_FILENO))
		out_note(r->c, "waiting for lease '%s': %s", r->lease, text);
}

static int fail_timeout(struct run *r)
{
	const char *hint = "list the leases: p2posctl lease list";
	const char *reason = r->reason[0] ? r->reason : "the vote is not complete";

	if (r->try_once)
		return out_fail_error(r->c, RPC_ERR_TIMEOUT, hint, NULL, "lease '%s' is not available: %s",
			r->lease, reason);
	return out_fail_error(r->c, RPC_ERR_TIMEOUT, hint, NULL, "timed out waiting for lease '%s': %s", r->lease,
		reason);
}

static int keep_waiting(struct run *r, const json_t *l)
{
	const char *reason = json_string_value(json_object_get(l, "reason"));
	const char *code = out_text(l, "reason_code");
	char text[sizeof(r->reason)], peer[OUT_WHO_SIZE];

	if (out_number(l, "members") == 0) {
		reason = "this node is not a member of a cluster yet";
	} else if (strcmp(code, "held") == 0 && json_is_string(json_object_get(l, "holder"))) {
		(void)snprintf(text, sizeof(text), "it is held by %s", out_who(r->c, l, "holder", peer));
		reason = text;
	}
	if (reason)
		set_reason(r, reason);
	/* With "busy", several candidates asked at once. If all of them gave up, none would run. */
	if (r->try_once && reason && strcmp(code, "busy") != 0)
		return fail_timeout(r);
	if (r->try_once)
		send_in(r, RETRY_MS);
	else
		send_in(r, progress_ms(r) / 3 < WAITING_MS ? progress_ms(r) / 3 : WAITING_MS);
	return KEEP_GOING;
}

/* ---- holding ---- */

/* Counted from the time of the request, so a slow reply can only shorten the lease. */
static struct supervisor_deadlines deadlines_of(const struct run *r, const json_t *l)
{
	return (struct supervisor_deadlines){
		.term_at = r->sent_at + (out_number(l, "left_ms") - EARLY_MS) * NS_PER_MS,
		.kill_at = r->sent_at + (out_number(l, "hard_ms") - EARLY_MS) * NS_PER_MS,
	};
}

static int fail_start(struct run *r, int err)
{
	return out_fail(r->c, CLI_SOFTWARE, err == EMFILE ? "raise the limit on open files: ulimit -n 1024" : NULL,
		"cannot start the command: %s", strerror(err));
}

static int start_command(struct run *r, struct supervisor_deadlines d)
{
	char token[24];
	int err;

	(void)snprintf(token, sizeof(token), "%lld", out_number(r->held, "token"));
	(void)setenv("P2POS_LEASE_NAME", r->lease, 1);
	(void)setenv("P2POS_LEASE_TOKEN", token, 1);
	if (r->reason[0] && isatty(STDERR_FILENO))
		out_note(r->c, "acquired lease '%s'", r->lease);
	err = supervisor_start(&r->supervisor, d);
	return err ? fail_start(r, err) : KEEP_GOING;
}

static int hold_lease(struct run *r, json_t *l)
{
	struct supervisor_deadlines d = deadlines_of(r, l);
	int64_t ms = out_number(l, "left_ms") / 2;

	json_decref(r->held);
	r->held = json_incref(l);
	if (ms > progress_ms(r) / 3)
		ms = progress_ms(r) / 3;
	r->send_at = r->sent_at + (ms > POLL_MS_MIN ? ms : POLL_MS_MIN) * NS_PER_MS;
	if (r->supervisor.is_running)
		supervisor_set_deadlines(&r->supervisor, d);
	else if (!r->is_wanted && supervisor_now() < d.term_at) /* the reply is stale if this process was paused */
		return start_command(r, d);
	return KEEP_GOING;
}

/* ---- requests ---- */

static json_t *make_take_params(const struct run *r)
{
	json_t *p = json_pack("{s:s, s:b, s:I, s:I}", "lease", r->lease, "prefer", cli_given(r->c, "prefer"), "term_ms",
		(json_int_t)r->term_ms, "margin_ms", (json_int_t)r->margin_ms);

	if (r->supervisor.is_running) {
		json_object_set(p, "token", json_object_get(r->held, "token"));
		json_object_set(p, "promise", json_object_get(r->held, "promise"));
	}
	if (!r->is_old_daemon) {
		json_object_set_new(p, "progress_ms", json_integer(progress_ms(r)));
		json_object_set_new(p, "supervision", json_string(r->supervisor.cgroup.path ? "cgroup" : "subreaper"));
	}
	return p;
}

static json_t *make_leave_params(const struct run *r)
{
	return json_pack("{s:s, s:s*}", "lease", r->lease, "peer", r->successor);
}

static void disconnect(struct run *r)
{
	rpc_close(r->c);
	r->link = LINK_DOWN;
	r->request = REQUEST_NONE;
	r->is_old_daemon = false; /* it may come back upgraded */
	r->needs_alert = r->is_stuck;
	r->is_wanted = r->is_wanted && r->supervisor.is_running;
	set_reason(r, "p2posd is not running, or accepts no connection");
	send_in(r, RETRY_MS);
}

static int send_take(struct run *r)
{
	const struct cgroup *g = &r->supervisor.cgroup;
	const int files[] = {g->kill_fd, g->events_fd};

	r->request = REQUEST_TAKE;
	return rpc_ask_with_files(r->c, "lease.take", make_take_params(r), files, g->path && !r->is_old_daemon ? 2 : 0,
		&r->request_id);
}

static int send_plain(struct run *r, enum request request, const char *method, json_t *take_params)
{
	r->request = request;
	return rpc_ask(r->c, method, take_params, &r->request_id);
}

static void send_request(struct run *r)
{
	bool is_registered = r->link == LINK_REGISTERED;
	int code;

	r->sent_at = supervisor_now();
	r->is_outdated = false;
	if (r->link == LINK_DOWN) {
		code = send_plain(r, REQUEST_SUBSCRIBE, "events.subscribe", json_pack("{s:[s]}", "types", "lease"));
	} else if (r->link == LINK_CONNECTED) {
		code = send_take(r);
	} else if (is_registered && r->is_wanted && !r->supervisor.is_running) {
		code = send_plain(r, REQUEST_LEAVE, "lease.leave", make_leave_params(r));
	} else if (is_registered && r->needs_alert && !r->is_old_daemon) {
		r->needs_alert = false;
		code = send_plain(r, REQUEST_LEAVE, "lease.leave",
			json_pack("{s:s, s:b}", "lease", r->lease, "stuck", 1));
	} else {
		code = send_plain(r, REQUEST_GET, "lease.get", json_pack("{s:s}", "lease", r->lease));
	}
	if (code)
		disconnect(r);
}

/* ---- replies ---- */

static int handle_take_error(struct run *r, const struct rpc_reply *reply)
{
	bool is_full = json_object_get(reply->data, "limit") != NULL;

	if (reply->code == RPC_ERR_PARAMS && !r->is_old_daemon) {
		r->is_old_daemon = true;
		return KEEP_GOING;
	}
	send_in(r, RETRY_MS);
	if (r->supervisor.is_running)
		return KEEP_GOING;
	if (reply->code != RPC_ERR_BUSY && reply->code != RPC_ERR_NOT_READY && reply->code != RPC_ERR_SHUTTING_DOWN)
		return rpc_fail(r->c, reply);
	/* This wait may never end by itself, so it is also reported without a terminal. */
	if (is_full && !r->warned_of_limit && !r->try_once && !isatty(STDERR_FILENO))
		out_note(r->c, "waiting for lease '%s': %s", r->lease, reply->message);
	r->warned_of_limit |= is_full;
	set_reason(r, reply->message);
	if (is_full)
		send_in(r, WAITING_MS);
	else if (reply->code == RPC_ERR_BUSY)
		r->link = LINK_QUEUED;
	return r->try_once ? fail_timeout(r) : KEEP_GOING;
}

static int handle_lease(struct run *r, json_t *l)
{
	const char *here = out_text(l, "here");
	bool is_unused = strcmp(here, "none") == 0;

	if (r->link == LINK_QUEUED) {
		if (is_unused)
			r->link = LINK_CONNECTED;
		else
			send_in(r, QUEUED_MS);
		return KEEP_GOING;
	}
	/* The daemon dropped this client: it showed no progress, or the previous holder resumed. */
	if (is_unused || json_is_false(json_object_get(l, "mine"))) {
		if (r->supervisor.is_running) {
			supervisor_set_deadlines(&r->supervisor, (struct supervisor_deadlines){0, 0});
			send_in(r, WAITING_MS);
		} else {
			r->link = LINK_CONNECTED;
		}
		return KEEP_GOING;
	}
	if (strcmp(here, "held") == 0)
		return hold_lease(r, l);
	if (!r->supervisor.is_running) {
		if (strcmp(here, "ending") != 0)
			return keep_waiting(r, l);
		r->is_wanted = true; /* lost before the command started: give it back and wait again */
		return KEEP_GOING;
	}
	/* "waiting" means that the voters have not confirmed the resumed lease yet. The old deadlines stand. */
	if (strcmp(here, "ending") == 0)
		supervisor_set_deadlines(&r->supervisor, deadlines_of(r, l));
	send_in(r, RETRY_MS);
	return KEEP_GOING;
}

static void handle_event(struct run *r, const json_t *e)
{
	const char *peer = json_string_value(json_object_get(e, "peer_id"));

	if (strcmp(out_text(e, "lease"), r->lease) != 0)
		return;
	if (r->link == LINK_REGISTERED && strcmp(out_text(e, "action"), "wanted") == 0) {
		free(r->successor);
		r->successor = peer ? xstrdup(peer) : NULL;
		r->is_wanted = true;
		if (r->supervisor.is_running)
			supervisor_stop(&r->supervisor);
	}
	r->is_outdated = true;
}

static int handle_reply(struct run *r, const struct rpc_reply *reply)
{
	enum request request = r->request;
	bool failed = reply->kind == RPC_REPLY_ERROR;

	r->request = REQUEST_NONE;
	r->send_at = 0;
	switch (request) {
	case REQUEST_NONE: break;
	case REQUEST_SUBSCRIBE:
		if (failed)
			disconnect(r);
		else
			r->link = LINK_CONNECTED;
		break;
	case REQUEST_TAKE:
		if (failed)
			return handle_take_error(r, reply);
		r->link = LINK_REGISTERED;
		break;
	case REQUEST_GET:
		if (!failed)
			return handle_lease(r, reply->result);
		send_in(r, RETRY_MS);
		break;
	case REQUEST_LEAVE:
		if (r->supervisor.is_running) /* it only raised the alert */
			break;
		free(r->successor);
		r->successor = NULL;
		if (failed)
			disconnect(r);
		else
			r->link = LINK_CONNECTED;
		r->is_wanted = false;
		break;
	}
	return KEEP_GOING;
}

static int read_daemon(struct run *r)
{
	struct rpc_reply reply;
	int code = rpc_next_reply(r->c, &reply);

	if (code == CLI_UNAVAILABLE)
		disconnect(r);
	if (code)
		return KEEP_GOING;
	code = KEEP_GOING;
	if (reply.kind == RPC_REPLY_NOTIFICATION)
		handle_event(r, reply.params);
	else if (reply.id == r->request_id)
		code = handle_reply(r, &reply);
	rpc_reply_deinit(&reply);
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
			supervisor_stop(&r->supervisor);
		} else {
			supervisor_forward(&r->supervisor, signum, info.ssi_code);
		}
	}
	return KEEP_GOING;
}

/* The daemon kills the cgroup of a lost lease, and may do so before this process has heard of the loss. */
static bool is_lease_lost(struct run *r)
{
	json_t *l = NULL;
	char reason[32];
	bool is_lost;

	if (r->link != LINK_REGISTERED ||
		rpc_try(r->c, "lease.get", json_pack("{s:s}", "lease", r->lease), FINAL_MS, &l, reason))
		return false;
	is_lost = strcmp(out_text(l, "here"), "ending") == 0 || json_is_false(json_object_get(l, "mine"));
	json_decref(l);
	return is_lost;
}

static int finish_command(struct run *r)
{
	const struct supervisor_result *result = &r->supervisor.result;

	if (result->helper_died)
		out_note(r->c, "the helper process died, so the command was killed; lease '%s' will expire", r->lease);
	else if (result->was_killed && !is_lease_lost(r))
		out_note(r->c, "the command was killed; lease '%s' will expire", r->lease);
	else if (result->was_killed || (result->was_stopped && !r->was_signalled && !r->is_wanted))
		out_note(r->c, "the lease '%s' was lost, so the command was stopped", r->lease);
	return supervisor_exit_code(&r->supervisor);
}

static int read_supervisor(struct run *r)
{
	for (;;)
		switch (supervisor_next(&r->supervisor)) {
		case SUPERVISOR_NOTHING: return KEEP_GOING;
		case SUPERVISOR_DONE: return finish_command(r);
		case SUPERVISOR_LEFTOVERS:
			out_note(r->c, "warning: the command exited and left processes running; stopping them. "
				       "A command under a lease must stay in the foreground.");
			break;
		case SUPERVISOR_STUCK:
			r->is_stuck = r->needs_alert = true;
			r->send_at = 0;
			out_note(r->c, "warning: cannot kill the command; lease '%s' is not released until it ends",
				r->lease);
			break;
		}
}

/* ---- the loop ---- */

static int poll_timeout_ms(const struct run *r)
{
	int64_t at = r->supervisor.is_running ? supervisor_wakeup(&r->supervisor) : r->give_up_at, ms;

	if (r->request == REQUEST_NONE && r->send_at < at)
		at = r->send_at;
	ms = (at - supervisor_now()) / NS_PER_MS + 1;
	return ms < 0 ? 0 : ms > INT32_MAX ? INT32_MAX : (int)ms;
}

static int run_turn(struct run *r)
{
	struct pollfd p[] = {{r->signal_fd, POLLIN, 0}, {r->supervisor.fd, POLLIN, 0}, {rpc_fd(r->c), POLLIN, 0}};
	bool has_more = rpc_has_more(r->c);
	int code;

	(void)poll(p, 3, has_more ? 0 : poll_timeout_ms(r));
	code = read_signals(r);
	if (code == KEEP_GOING)
		code = read_supervisor(r);
	if (code == KEEP_GOING && (has_more || p[2].revents))
		code = read_daemon(r);
	if (code != KEEP_GOING)
		return code;
	if (!r->supervisor.is_running && supervisor_now() >= r->give_up_at)
		return fail_timeout(r);
	if (r->request == REQUEST_NONE && (r->is_outdated || supervisor_now() >= r->send_at))
		send_request(r);
	return KEEP_GOING;
}

/* The first contact reports a missing daemon or a missing permission, and honours --wait. */
static int connect_first(struct run *r)
{
	json_t *result = NULL;
	int code = rpc_call(r->c, "events.subscribe", json_pack("{s:[s]}", "types", "lease"), 0, &result);

	json_decref(result);
	r->c->wait_ms = 0;
	r->link = LINK_CONNECTED;
	return code;
}

/* A killed command could not undo its effects, such as an address with a lifetime or a started unit. Letting the
 * lease expire gives them time to end. */
static void release_lease(struct run *r)
{
	json_t *result = NULL;
	char reason[32];

	if (r->link != LINK_DOWN && !r->supervisor.result.was_killed)
		(void)rpc_try(r->c, "lease.leave", make_leave_params(r), FINAL_MS, &result, reason);
	json_decref(result);
}

static int supervise(struct run *r, struct supervisor_opts *o)
{
	const char *obstacle;
	int code;

	r->signal_fd = watch_signals(&o->signal_mask);
	if (r->signal_fd < 0)
		return fail_start(r, errno);
	supervisor_init(&r->supervisor, o);
	obstacle = supervisor_kill_obstacle(&r->supervisor);
	if (obstacle) {
		code = out_fail(r->c, CLI_NOPERM, NULL,
			"refusing to run %s, because it could not be killed when the lease is lost: %s. "
			"Run 'lease run' itself as root or as that user", o->argv[0], obstacle);
	} else {
		while ((code = run_turn(r)) == KEEP_GOING)
			;
		release_lease(r);
	}
	supervisor_deinit(&r->supervisor);
	close(r->signal_fd);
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
	const char *text = cli_value(c, option), *hint = "see the options: p2posctl lease run --help";
	char min[24], max[24];

	if (!text)
		return 0;
	if (cli_duration_ms(text, value_ms))
		return out_fail(c, CLI_USAGE, hint, "--%s: '%s' is not a duration such as 10s", option, text);
	if (*value_ms < min_ms || *value_ms > max_ms)
		return out_fail_error(c, RPC_ERR_PARAMS, hint, NULL, "--%s must be between %s and %s", option,
			format_ms(min_ms, min), format_ms(max_ms, max));
	return 0;
}

static int parse_options(struct run *r, int64_t *ret_stop_ms)
{
	struct cli *c = r->c;
	int64_t margin_max;
	int code;

	if (!lease_name_is_valid(bytes_str(r->lease)))
		return out_fail_error(c, RPC_ERR_PARAMS, "see the options: p2posctl lease run --help", NULL,
			"a lease name must be 1 to 64 characters from A-Z a-z 0-9 . _ -");
	r->term_ms = LEASE_TERM_MS;
	code = parse_duration(c, "term", LEASE_TERM_MS_MIN, LEASE_TERM_MS_MAX, &r->term_ms);
	if (code)
		return code;
	margin_max = (r->term_ms < LEASE_TERM_MS ? r->term_ms : LEASE_TERM_MS) / 2;
	r->margin_ms = margin_max < MARGIN_MS ? margin_max : MARGIN_MS;
	code = parse_duration(c, "stop-margin", 0, margin_max, &r->margin_ms);
	*ret_stop_ms = r->margin_ms;
	return code ? code : parse_duration(c, "stop-timeout", r->margin_ms, STOP_MS_MAX, ret_stop_ms);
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

int cmd_lease_run(struct cli *c)
{
	struct run r = {.c = c, .lease = c->argv[0], .try_once = c->has_timeout && c->timeout_ms == 0};
	struct supervisor_opts o = {.name = r.lease, .umask = c->caller_umask,
		.ignores_sigpipe = c->caller_ignores_sigpipe};
	int64_t stop_ms = 0, timeout_ms = r.try_once ? TRY_ONCE_MS : c->timeout_ms, began = supervisor_now();
	int code = parse_options(&r, &stop_ms);
	char **argv;

	c->timeout_ms = 0; /* --timeout limits the wait for the lease, not each request */
	if (!code)
		code = connect_first(&r);
	if (code)
		return code;
	r.give_up_at = INT64_MAX;
	if (timeout_ms > 0 && timeout_ms < (INT64_MAX - began) / NS_PER_MS)
		r.give_up_at = began + timeout_ms * NS_PER_MS;
	argv = xcalloc((size_t)c->argc, sizeof(*argv));
	memcpy(argv, c->argv + 1, ((size_t)c->argc - 1) * sizeof(*argv));
	o.argv = argv;
	o.stop_ns = stop_ms * NS_PER_MS;
	code = supervise(&r, &o);
	if (r.was_interrupted && code == 128 + SIGINT && (!r.held || WIFSIGNALED(r.supervisor.result.status)))
		die_of(SIGINT);
	json_decref(r.held);
	free(r.successor);
	free(argv);
	return code;
}
