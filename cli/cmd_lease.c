/* SPDX-License-Identifier: Apache-2.0 */
/* lease run, list, show, release, transfer: exactly one node at a time. */
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "cli/cmd.h"
#include "cli/supervisor/supervisor.h"
#include "cli/out.h"
#include "cli/rpc.h"
#include "proto/base/mem.h"

#define AGAIN_MS 100 /* the daemon restarts, or something here still has the lease */
#define LOOK_MS  1000 /* what a terminal says about the waiting is at most so old */
#define SOON_MS  50   /* while it ends the daemon is asked so often */

struct run {
	struct cli *c;
	const char *lease;
	char *const *argv;
	json_t *want;   /* parameters of lease.take */
	json_t *lease_now; /* the last answer of lease.get; may be NULL */
	bool is_asked;  /* the daemon knows that we want it */
	bool is_held;
	struct keeper keeper;
	struct keeper_times times;
	int signals, told; /* their descriptor; the one that ended us, or 0 */
	char *next;     /* who is to have it after us; may be NULL */
	char said[160]; /* on the terminal, last */
	int64_t look_at, until; /* ms */
};

/* ---- what it waits for, on a terminal ---- */

static void say(struct run *r, const char *text)
{
	if (r->c->quiet || !isatty(STDERR_FILENO) || strcmp(text, r->said) == 0)
		return;
	(void)snprintf(r->said, sizeof(r->said), "%s", text);
	fprintf(stderr, "%s\n", text);
}

static void say_waiting(struct run *r)
{
	const json_t *l = r->lease_now;
	const char *holder = out_text(l, "holder");
	char text[320], peer[OUT_WHO_SIZE];

	if (strcmp(holder, "-") != 0)
		(void)snprintf(text, sizeof(text), "waiting: %s has the lease %s", out_who(r->c, l, "holder", peer),
			r->lease);
	else if (out_number(l, "members") == 0)
		(void)snprintf(text, sizeof(text), "waiting: this node belongs to no cluster yet");
	else if (strcmp(out_text(l, "reason"), "-") == 0)
		return;
	else
		(void)snprintf(text, sizeof(text), "waiting: %s", out_text(l, "reason"));
	say(r, text);
}

/* ---- the daemon ---- */

/* Reads the lease as it is now, and lets the command run for so long. False: the daemon is gone. */
static bool look(struct run *r)
{
	int64_t now = keeper_now();
	json_t *l = NULL;
	char reason[32];
	const char *here;

	if (rpc_try(r->c, "lease.get", json_pack("{s:s}", "lease", r->lease), 0, &l, reason))
		return false;
	json_decref(r->lease_now);
	r->lease_now = l;
	here = out_text(l, "here");
	r->is_held = strcmp(here, "held") == 0;
	r->look_at = cli_clock_ms() + LOOK_MS;
	if (r->is_held || strcmp(here, "ending") == 0) {
		r->times.term_at = now + out_number(l, "left_ms") * NS_PER_MS;
		r->times.kill_at = now + out_number(l, "hard_ms") * NS_PER_MS;
		/* Long before it ends; the node has renewed it by then. */
		r->look_at = cli_clock_ms() + (out_number(l, "left_ms") > 2 * SOON_MS ? out_number(l, "left_ms") / 2 : SOON_MS);
	}
	return true;
}

/* Tells the daemon what we want, also after it was started anew: then the command goes on. */
static int ask(struct run *r)
{
	json_t *answer = NULL, *want = json_deep_copy(r->want);
	char reason[32];
	int code = rpc_try(r->c, "events.subscribe", json_pack("{s:[s]}", "types", "lease"), 0, &answer, reason);

	json_decref(answer);
	answer = NULL;
	if (r->keeper.fd >= 0 && r->lease_now) {
		json_object_set(want, "token", json_object_get(r->lease_now, "token"));
		json_object_set(want, "promise", json_object_get(r->lease_now, "promise"));
	}
	if (!code)
		code = rpc_try(r->c, "lease.take", want, 0, &answer, reason);
	else
		json_decref(want);
	json_decref(answer);
	r->is_asked = code == 0;
	if (!r->is_asked)
		rpc_close(r->c);
	return code;
}

/* The first time whatever is wrong is told; later the daemon may be away for a while. */
static int first_ask(struct run *r)
{
	json_t *answer = NULL;
	char reason[32];
	int code = rpc_call(r->c, "events.subscribe", json_pack("{s:[s]}", "types", "lease"), 0, &answer);

	json_decref(answer);
	answer = NULL;
	if (code)
		return code;
	code = rpc_try(r->c, "lease.take", json_incref(r->want), 0, &answer, reason);
	r->is_asked = code == 0;
	json_decref(answer);
	/* Something here has it still; or the same again, for its sentence. */
	if (!code || strcmp(reason, "busy") == 0)
		return 0;
	code = rpc_call(r->c, "lease.take", json_incref(r->want), 0, &answer);
	r->is_asked = code == 0;
	json_decref(code ? NULL : answer);
	return code;
}

/* ---- the command ---- */

static int start(struct run *r)
{
	char token[24];

	(void)snprintf(token, sizeof(token), "%lld", out_number(r->lease_now, "token"));
	(void)setenv("P2POS_LEASE_NAME", r->lease, 1);
	(void)setenv("P2POS_LEASE_TOKEN", token, 1);
	say(r, "the lease is held here");
	if (keeper_start(&r->keeper, r->argv, r->times))
		return out_fail(r->c, CLI_SOFTWARE, "let it open more files: ulimit -n 1024",
			"no process could be started");
	return 0;
}

static void end_command(struct run *r)
{
	r->times.term_at = 0;
	keeper_set(&r->keeper, r->times);
}

static void take_event(struct run *r, const json_t *e)
{
	const char *action = out_text(e, "action");

	if (strcmp(out_text(e, "lease"), r->lease) != 0)
		return;
	if (strcmp(action, "wanted") == 0 && r->keeper.fd >= 0) {
		free(r->next);
		r->next = json_is_null(json_object_get(e, "peer_id")) ? NULL : xstrdup(out_text(e, "peer_id"));
		r->told = -1;
		end_command(r);
	}
	r->look_at = 0; /* whatever else it was, it shows */
}

/* It was lost before anything ran. */
static void start_over(struct run *r)
{
	json_t *answer = NULL;
	char reason[32];

	if (rpc_try(r->c, "lease.leave", json_pack("{s:s}", "lease", r->lease), 0, &answer, reason) == 0)
		json_decref(answer);
	rpc_close(r->c);
	r->is_asked = false;
	r->look_at = 0;
}

/* Brings the command in line with the lease. */
static int follow(struct run *r)
{
	struct keeper_times t = r->times;

	if (r->told && r->keeper.fd >= 0)
		t.term_at = 0;
	if (r->keeper.fd >= 0)
		keeper_set(&r->keeper, t);
	else if (strcmp(out_text(r->lease_now, "here"), "ending") == 0)
		start_over(r);
	else if (r->is_held && !r->told)
		return start(r);
	else
		say_waiting(r);
	return 0;
}

/* The command has ended: by itself, because we were told, or because the lease was over. */
static int ended(struct run *r)
{
	int code = keeper_wait(&r->keeper);

	if (r->keeper.was_cut && !r->told)
		out_note(r->c, "the lease '%s' was lost, and what ran under it was ended in time", r->lease);
	return code;
}

static int too_late(struct run *r)
{
	const char *why;

	(void)look(r); /* what was known before may be a second old */
	why = json_string_value(json_object_get(r->lease_now, "reason"));
	return out_fail_reason(r->c, CLI_TEMPFAIL, 1003, "timeout", "who has which: p2posctl lease list", NULL,
		"the lease '%s' was not to be had in time%s%s", r->lease, why ? ": " : "", why ? why : "");
}

static void on_signal(struct run *r)
{
	struct signalfd_siginfo s;

	if (read(r->signals, &s, sizeof(s)) != sizeof(s))
		return;
	r->told = (int)s.ssi_signo;
	if (r->keeper.fd >= 0)
		end_command(r);
}

/* One turn: sleeps until something happens. Returns an exit code, or -1 to go on. */
static int turn(struct run *r)
{
	struct pollfd p[3] = {{.fd = r->signals, .events = POLLIN}, {.fd = r->keeper.fd, .events = POLLIN},
		{.fd = r->is_asked ? rpc_fd(r->c) : -1, .events = POLLIN}};
	bool has_more = r->is_asked && rpc_has_more(r->c);
	int64_t left = has_more ? 0 : r->look_at - cli_clock_ms();
	json_t *e;
	int code = 0;

	(void)poll(p, 3, left < 0 ? 0 : (int)left);
	if (p[0].revents)
		on_signal(r);
	if (p[1].revents)
		return ended(r);
	if (r->told > 0 && r->keeper.fd < 0)
		return 128 + r->told;
	if (r->until && r->keeper.fd < 0 && cli_clock_ms() >= r->until)
		return too_late(r);
	while ((has_more || p[2].revents) && (code = rpc_poll_event(r->c, 1, &e)) == 0) {
		take_event(r, e);
		json_decref(e);
	}
	if (code == CLI_UNAVAILABLE) {
		rpc_close(r->c);
		r->is_asked = false;
		r->look_at = 0;
	}
	if (cli_clock_ms() < r->look_at)
		return -1;
	r->look_at = cli_clock_ms() + AGAIN_MS;
	if (!r->is_asked && ask(r))
		return -1;
	if (!look(r)) {
		r->is_asked = false;
		return -1;
	}
	code = follow(r);
	return code ? code : -1;
}

/* ---- the commands ---- */

static int number_option(struct cli *c, json_t *params, const char *option, const char *key)
{
	const char *text = cli_value(c, option);
	int64_t ms;

	if (!text)
		return 0;
	if (cli_duration_ms(text, &ms))
		return out_fail(c, CLI_USAGE, "write it like 10s", "--%s: '%s' is no duration", option, text);
	json_object_set_new(params, key, json_integer(ms));
	return 0;
}

int cmd_lease_run(struct cli *c)
{
	char **command = xcalloc((size_t)c->argc, sizeof(char *)); /* ended by NULL */
	struct run r = {.c = c, .lease = c->argv[0], .argv = command, .keeper.fd = -1};
	json_t *answer = NULL, *leave;
	char reason[32];
	sigset_t ends;
	int code;

	memcpy(command, c->argv + 1, ((size_t)c->argc - 1) * sizeof(char *));
	r.want = json_pack("{s:s, s:b}", "lease", r.lease, "prefer", cli_given(c, "prefer"));
	code = number_option(c, r.want, "term", "term_ms");
	if (!code)
		code = number_option(c, r.want, "stop-margin", "margin_ms");
	sigemptyset(&ends);
	sigaddset(&ends, SIGTERM);
	sigaddset(&ends, SIGINT);
	sigaddset(&ends, SIGHUP);
	(void)sigprocmask(SIG_BLOCK, &ends, NULL);
	r.signals = signalfd(-1, &ends, SFD_CLOEXEC);
	r.until = c->timeout_ms ? cli_clock_ms() + c->timeout_ms : 0;
	c->timeout_ms = 0; /* it is for the lease, not for each answer */
	if (!code)
		code = first_ask(&r);
	if (!code)
		while ((code = turn(&r)) < 0)
			;
	leave = json_pack("{s:s, s:s*}", "lease", r.lease, "peer", r.next);
	if (r.is_asked && rpc_try(c, "lease.leave", leave, 0, &answer, reason) == 0)
		json_decref(answer);
	else if (!r.is_asked)
		json_decref(leave);
	json_decref(r.want);
	json_decref(r.lease_now);
	free(r.next);
	free(command);
	close(r.signals);
	return code;
}

static const char *lease_left(const json_t *l, char *to, size_t size)
{
	long long ms = out_number(l, "left_ms");

	if (ms <= 0)
		return "-";
	(void)snprintf(to, size, "%lld s", (ms + 999) / 1000);
	return to;
}

static void print_leases(struct cli *c, json_t *r)
{
	static const char *const headings[] = {"LEASE", "HOLDER", "FOR", "TOKEN", "WAITING", OUT_LAST, NULL};
	const json_t *all = json_object_get(r, "leases");
	struct out_table *t;
	json_t *l;
	size_t i;

	if (json_array_size(all) == 0) {
		out_note(c, "nobody holds a lease or waits for one");
		return;
	}
	t = out_table_new(c, headings);
	json_array_foreach(all, i, l) {
		const char *holder = out_text(l, "holder");
		char first[OUT_WHO_SIZE], last[OUT_WHO_SIZE], left[24], token[24], waiting[24];
		const char *cells[] = {out_text(l, "lease"), strcmp(holder, "-") ? out_first(c, l, "holder", first) : "-",
			lease_left(l, left, sizeof(left)), token, waiting, out_last(c, l, "holder", last)};

		(void)snprintf(token, sizeof(token), "%lld", out_number(l, "token"));
		(void)snprintf(waiting, sizeof(waiting), "%zu", json_array_size(json_object_get(l, "waiting")));
		out_table_row(t, cells);
	}
	out_table_print(t);
}

int cmd_lease_list(struct cli *c)
{
	json_t *r;
	int code = rpc_call(c, "lease.list", NULL, 0, &r);

	return code ? code : out_result(c, r, CLI_OK, print_leases);
}

static void print_lease(struct cli *c, json_t *l)
{
	const char *holder = out_text(l, "holder");
	const char *since = json_string_value(json_object_get(l, "since"));
	char peer[OUT_WHO_SIZE], left[24], age[32];
	json_t *w;
	size_t i;

	if (strcmp(holder, "-") == 0)
		printf("%s: held by nobody that this node knows of\n", out_text(l, "lease"));
	else
		printf("%s: held by %s%s%s, token %lld, for %s more unless it is renewed\n", out_text(l, "lease"),
			out_who(c, l, "holder", peer), since ? " since " : "", since ? out_age(since, age) : "",
			out_number(l, "token"), lease_left(l, left, sizeof(left)));
	if (strcmp(out_text(l, "here"), "waiting") == 0)
		printf("this node waits: %s\n", out_text(l, "reason"));
	json_array_foreach(json_object_get(l, "waiting"), i, w)
		printf("waiting: %s\n", out_who_at(c, l, "waiting", i, peer));
}

int cmd_lease_show(struct cli *c)
{
	json_t *r;
	int code = rpc_call(c, "lease.get", json_pack("{s:s}", "lease", c->argv[0]), 0, &r);

	return code ? code : out_result(c, r, CLI_OK, print_lease);
}

static void print_moved(struct cli *c, json_t *r)
{
	(void)r;
	printf("%s: its holder was asked to give it away\n", c->argv[0]);
}

int cmd_lease_release(struct cli *c)
{
	json_t *r, *params = json_pack("{s:s, s:s*}", "lease", c->argv[0], "peer", c->argc > 1 ? c->argv[1] : NULL);
	int code = rpc_call(c, "lease.move", params, 0, &r);

	return code ? code : out_result(c, r, CLI_OK, print_moved);
}

/* health --lease: is it held here? */
int lease_health(struct cli *c, const char *lease)
{
	json_t *r;
	int code = rpc_call(c, "lease.get", json_pack("{s:s}", "lease", lease), 0, &r);

	if (code)
		return code;
	code = strcmp(out_text(r, "here"), "held") == 0 ? CLI_OK : CLI_FAILED;
	return out_result(c, r, code, print_lease);
}
