/* SPDX-License-Identifier: Apache-2.0 */
/* top: the live view of the cluster. This file connects the view (cli/ui/top.h) to the terminal, the control socket and
 * signals.
 *
 * It never blocks on a response, so that keys work while the daemon is stalled or down. */
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "cli/cmd.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/process/process.h"
#include "cli/ui/out.h"
#include "cli/ui/screen.h"
#include "cli/ui/top.h"
#include "proto/rpc/jsonrpc.h"

#define INTERVAL_MS     1000 /* refresh interval without events */
#define INTERVAL_MAX_MS (TOP_STALE_MS / 2) /* a longer --watch would let the view become stale */
#define EVENT_DELAY_MS  200  /* refresh delay after an event */
#define COST_SHARE      20   /* the view uses at most 1/COST_SHARE of the daemon's time */
#define BACKOFF_MAX_MS  5000 /* limits that backoff, for a daemon that was stalled */
#define UNRESPONSIVE_MS 3000 /* a longer wait for a response is reported */
#define RECONNECT_MS    500  /* delay between connection attempts */
#define KEYS_MAX        32   /* per loop iteration */

enum query {
	QUERY_STATUS,
	QUERY_EXPLAIN,
	QUERY_LEASES,
	QUERY_SERVICES,
	QUERY_MEMBER,
	QUERY_TIMELINE,
	QUERY_PEERS,
	QUERY_EVENTS,
	QUERY_COUNT
};

struct view {
	struct cli *c;
	struct top top;
	struct canvas shown; /* what the terminal shows; has no cells if that is unknown */
	struct canvas_caps caps;
	int signals;
	int64_t interval_ms;
	long long pending[QUERY_COUNT];           /* ids of the outstanding requests; 0 for none */
	int64_t sent_at, answered_at, refresh_at; /* ms */
	int64_t status_sent_ns, status_ns;        /* when the last node.status, and the one shown, were requested */
	int64_t cost_ms;                          /* how long the last round of queries took */
	int64_t delay_ms;                         /* from the last response to the next refresh; 0 after a key */
	int code;                                 /* exit code; -1 while running */
};

/* Schedules the next refresh for `ms` after the last response, unless an earlier one is scheduled. It backs off if the
 * daemon was slow. While requests are outstanding, the delay counts from their responses. */
static void schedule_refresh(struct view *v, int64_t ms)
{
	int64_t backoff = v->cost_ms * COST_SHARE < BACKOFF_MAX_MS ? v->cost_ms * COST_SHARE : BACKOFF_MAX_MS;

	v->delay_ms = ms < v->delay_ms ? ms : v->delay_ms;
	v->refresh_at = v->delay_ms == 0 ? 0 : v->answered_at + (backoff > v->delay_ms ? backoff : v->delay_ms);
}

/* ---- the terminal ---- */

static void repaint(struct view *v)
{
	canvas_deinit(&v->shown);
}

static void draw(struct view *v)
{
	struct buf out = BUF_INIT;
	struct canvas fresh;
	int width, height;

	if (!v->top.paused)
		v->top.now = cli_now();
	screen_size(&width, &height);
	canvas_init(&fresh, width, height);
	top_draw(&v->top, &fresh);
	canvas_paint(&fresh, v->shown.cells ? &v->shown : NULL, v->caps, &out);
	canvas_deinit(&v->shown);
	v->shown = fresh;
	if (!screen_write(buf_bytes(&out)))
		v->code = 128 + SIGHUP;
	buf_deinit(&out);
}

static void on_keys(struct view *v)
{
	int keys[KEYS_MAX], count = screen_read_keys(keys, KEYS_MAX);

	if (count < 0)
		v->code = 128 + SIGHUP;
	for (int i = 0; i < count; i++)
		switch (top_handle_key(&v->top, keys[i])) {
		case TOP_NOTHING: break;
		case TOP_QUIT: v->code = CLI_OK; return;
		case TOP_REFRESH: schedule_refresh(v, 0); break;
		case TOP_REPAINT: repaint(v); break;
		}
}

static void reopen_screen(struct view *v)
{
	screen_close();
	if (screen_open())
		v->code = 128 + SIGHUP;
	repaint(v);
}

static void on_signal(struct view *v)
{
	struct signalfd_siginfo s;

	if (read(v->signals, &s, sizeof(s)) != sizeof(s))
		return;
	switch (s.ssi_signo) {
	case SIGWINCH: break; /* every iteration redraws at the current size */
	case SIGTSTP:
		screen_close();
		(void)raise(SIGSTOP);
		reopen_screen(v);
		break;
	case SIGCONT: reopen_screen(v); break;
	default: v->code = 128 + (int)s.ssi_signo;
	}
}

/* ---- the daemon ---- */

static bool is_waiting(const struct view *v)
{
	for (int i = 0; i < QUERY_COUNT; i++)
		if (v->pending[i])
			return true;
	return false;
}

static void drop_connection(struct view *v)
{
	rpc_close(v->c);
	memset(v->pending, 0, sizeof(v->pending));
	v->refresh_at = cli_clock_ms() + RECONNECT_MS;
}

static bool send_query(struct view *v, enum query q, const char *method, json_t *take_params)
{
	return rpc_ask(v->c, method, take_params, &v->pending[q]) == 0;
}

/* Requests everything that the view shows. On a new connection it also subscribes and loads the missed history. */
static void send_queries(struct view *v, bool is_new)
{
	bool ok = true;

	v->sent_at = cli_clock_ms();
	v->status_sent_ns = process_now();
	v->delay_ms = v->interval_ms;
	if (is_new)
		ok = send_query(v, QUERY_EVENTS, "events.subscribe", NULL) &&
		     send_query(v, QUERY_TIMELINE, "timeline.get",
			     json_pack("{s:i, s:i}", "limit", TOP_EVENTS_MAX, "max_routine", TOP_ROUTINE_MAX)) &&
		     send_query(v, QUERY_PEERS, "peer.list", NULL);
	if (ok && v->top.page == TOP_MEMBER)
		ok = send_query(v, QUERY_MEMBER, "node.explain", json_pack("{s:s}", "peer", v->top.selected));
	if (!ok || !send_query(v, QUERY_EXPLAIN, "node.explain", NULL) ||
		!send_query(v, QUERY_LEASES, "lease.list", NULL) ||
		!send_query(v, QUERY_SERVICES, "service.list", NULL) ||
		!send_query(v, QUERY_STATUS, "node.status", NULL))
		drop_connection(v);
}

static void take_answer(struct view *v, enum query q, json_t *take_answer)
{
	switch (q) {
	case QUERY_STATUS:
		top_take_status(&v->top, take_answer, cli_clock_ms());
		v->status_ns = v->status_sent_ns;
		v->top.is_stale = false;
		return;
	case QUERY_EXPLAIN: top_replace(&v->top.explain, take_answer); return;
	case QUERY_LEASES: top_replace(&v->top.leases, take_answer); return;
	case QUERY_SERVICES: top_replace(&v->top.services, take_answer); return;
	case QUERY_MEMBER: top_replace(&v->top.member, take_answer); return;
	case QUERY_TIMELINE: top_take_timeline(&v->top, take_answer); return;
	case QUERY_PEERS: top_take_peers(&v->top, take_answer); return;
	case QUERY_EVENTS:
	case QUERY_COUNT: json_decref(take_answer);
	}
}

static void handle_reply(struct view *v, const struct rpc_reply *r)
{
	if (r->kind == RPC_REPLY_NOTIFICATION) {
		if (strcmp(r->method, "event") == 0)
			top_take_event(&v->top, json_incref(r->params));
		schedule_refresh(v, EVENT_DELAY_MS);
		return;
	}
	v->answered_at = cli_clock_ms();
	for (int i = 0; i < QUERY_COUNT; i++) {
		if (v->pending[i] != r->id)
			continue;
		v->pending[i] = 0;
		if (r->kind == RPC_REPLY_RESULT)
			take_answer(v, (enum query)i, json_incref(r->result));
		if (i == QUERY_STATUS)
			(void)snprintf(v->top.daemon_error, sizeof(v->top.daemon_error), "%s",
				r->kind == RPC_REPLY_ERROR ? r->message : "");
	}
	if (is_waiting(v))
		return;
	v->cost_ms = v->answered_at - v->sent_at;
	schedule_refresh(v, v->interval_ms);
}

static void on_socket(struct view *v)
{
	struct rpc_reply r;
	int code;

	while ((code = rpc_next_reply(v->c, &r)) == 0) {
		handle_reply(v, &r);
		rpc_reply_deinit(&r);
	}
	if (code != CLI_TEMPFAIL)
		drop_connection(v);
}

/* The age is measured with process_now(), which includes the time for which this machine was suspended. A lost
 * connection counts at once, because reconnecting through ssh can block the screen. */
static void report_unresponsive(struct view *v)
{
	int64_t silent = cli_clock_ms() - (v->answered_at > v->sent_at ? v->answered_at : v->sent_at);
	bool is_gone = rpc_fd(v->c) < 0;
	char span[32];

	v->top.age_ms = (process_now() - v->status_ns) / NS_PER_MS;
	if (is_gone || v->top.age_ms > TOP_STALE_MS)
		v->top.is_stale = true;
	if (is_gone || (is_waiting(v) && silent > UNRESPONSIVE_MS))
		(void)snprintf(v->top.daemon_error, sizeof(v->top.daemon_error), "p2posd %s for %s (%s); retrying",
			is_gone ? "has been down" : "has not responded", out_span(v->top.age_ms / 1000, span),
			"find out why: p2posctl explain");
}

/* ---- main loop ---- */

/* Waits for a signal, a key, a response or the next refresh, handles it and redraws. */
static void poll_once(struct view *v)
{
	struct pollfd p[3] = {{.fd = v->signals, .events = POLLIN}, {.fd = STDIN_FILENO, .events = POLLIN},
		{.fd = rpc_fd(v->c), .events = POLLIN}};
	int64_t now = cli_clock_ms(), left = is_waiting(v) || v->top.paused ? INTERVAL_MS : v->refresh_at - now;

	left = left > INTERVAL_MS ? INTERVAL_MS : left;
	(void)poll(p, 3, left < 0 ? 0 : (int)left);
	if (p[0].revents)
		on_signal(v);
	if (p[1].revents)
		on_keys(v);
	if (p[2].revents)
		on_socket(v);
	if (!is_waiting(v) && !v->top.paused && cli_clock_ms() >= v->refresh_at)
		send_queries(v, rpc_fd(v->c) < 0);
	report_unresponsive(v);
	if (v->code < 0)
		draw(v);
}

static int open_signals(void)
{
	static const int all[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGTSTP, SIGCONT, SIGWINCH};
	sigset_t set;

	sigemptyset(&set);
	for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++)
		sigaddset(&set, all[i]);
	(void)sigprocmask(SIG_BLOCK, &set, NULL);
	return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

bool top_is_possible(const struct cli *c)
{
	return !c->json && !c->field && screen_is_usable();
}

int top_run(struct cli *c, int64_t interval_ms)
{
	struct view v = {.c = c,
		.code = -1,
		.interval_ms = interval_ms < INTERVAL_MAX_MS ? interval_ms : INTERVAL_MAX_MS,
		.caps = {.utf8 = screen_is_utf8(), .color = out_has_color(c)}};
	json_t *status;
	/* The first call blocks, so that errors are reported as by any other command. */
	int code = reply_fetch_verdict(c, &status);

	if (code)
		return code;
	top_init(&v.top);
	v.answered_at = cli_clock_ms();
	v.status_ns = process_now();
	top_take_status(&v.top, status, v.answered_at);
	v.signals = open_signals();
	if (screen_open())
		v.code = out_fail(c, CLI_IOERR, NULL, "cannot set up the terminal");
	if (v.code < 0) {
		draw(&v);
		send_queries(&v, true);
	}
	while (v.code < 0)
		poll_once(&v);
	screen_close();
	close(v.signals);
	canvas_deinit(&v.shown);
	top_deinit(&v.top);
	return v.code;
}

int cmd_top(struct cli *c)
{
	if (!top_is_possible(c))
		return out_fail(c, CLI_USAGE, "in scripts, use: p2posctl --json status",
			"top requires an interactive terminal");
	return top_run(c, INTERVAL_MS);
}
