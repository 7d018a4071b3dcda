/* SPDX-License-Identifier: Apache-2.0 */
/* top: the cluster on one screen that follows what happens. Between the terminal, the socket and the signals; top.h has
 * the view itself.
 *
 * It never waits for an answer, so that keys work while the daemon stands still or is gone. */
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "cli/cmd.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "cli/ui/screen.h"
#include "cli/ui/top.h"
#include "proto/rpc/jsonrpc.h"

#define INTERVAL_MS 1000 /* between two questions while nothing happens */
#define NEWS_MS	    200  /* and when something has happened */
#define COST_SHARE  20   /* the daemon works for us at most one part in so many of its time */
#define REST_MAX_MS 5000 /* but a daemon that stood still for a while is asked again as soon as that */
#define SILENCE_MS  3000 /* without an answer that is said */
#define AGAIN_MS    500  /* between two tries to reach a daemon that is gone */
#define KEYS_MAX    32   /* in one turn */
#define EVENTS_SHOWN 50  /* of the history, at the start */

enum question {
	ASK_STATUS, ASK_EXPLAIN, ASK_LEASES, ASK_SERVICES, ASK_MEMBER, ASK_TIMELINE, ASK_PEERS, ASK_EVENTS, QUESTIONS
};

struct view {
	struct cli *c;
	struct top top;
	struct canvas shown; /* on the terminal; without cells: nothing of ours */
	struct canvas_look look;
	int signals;
	int64_t interval_ms;
	long long asked[QUESTIONS]; /* the numbers of the questions without an answer; 0: none */
	int64_t asked_at, answered_at, ask_at; /* ms */
	int64_t cost_ms;   /* what the last answers took the daemon */
	int64_t wanted_ms; /* to ask again so long after them; 0: a key asks, at once */
	int code;      /* to end with; -1: goes on */
};

/* Asks again `ms` after the last answers, or sooner if that is planned already; later where the daemon took long to
 * answer. What comes up while answers are awaited counts from them on. */
static void plan(struct view *v, int64_t ms)
{
	int64_t rest = v->cost_ms * COST_SHARE < REST_MAX_MS ? v->cost_ms * COST_SHARE : REST_MAX_MS;

	v->wanted_ms = ms < v->wanted_ms ? ms : v->wanted_ms;
	v->ask_at = v->wanted_ms == 0 ? 0 : v->answered_at + (rest > v->wanted_ms ? rest : v->wanted_ms);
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
	canvas_paint(&fresh, v->shown.cells ? &v->shown : NULL, v->look, &out);
	canvas_deinit(&v->shown);
	v->shown = fresh;
	if (!screen_write(buf_bytes(&out)))
		v->code = 128 + SIGHUP;
	buf_deinit(&out);
}

static void on_keys(struct view *v)
{
	int keys[KEYS_MAX], count = screen_keys(keys, KEYS_MAX);

	if (count < 0)
		v->code = 128 + SIGHUP;
	for (int i = 0; i < count; i++)
		switch (top_key(&v->top, keys[i])) {
		case TOP_NOTHING: break;
		case TOP_QUIT: v->code = CLI_OK; return;
		case TOP_REFRESH: plan(v, 0); break;
		case TOP_REPAINT: repaint(v); break;
		}
}

static void take_over(struct view *v)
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
	case SIGWINCH: break; /* it is drawn anew in any case */
	case SIGTSTP:
		screen_close();
		(void)raise(SIGSTOP);
		take_over(v);
		break;
	case SIGCONT: take_over(v); break;
	default: v->code = 128 + (int)s.ssi_signo;
	}
}

/* ---- the daemon ---- */

static bool is_waiting(const struct view *v)
{
	for (int i = 0; i < QUESTIONS; i++)
		if (v->asked[i])
			return true;
	return false;
}

static void lose(struct view *v)
{
	rpc_close(v->c);
	memset(v->asked, 0, sizeof(v->asked));
	v->ask_at = cli_clock_ms() + AGAIN_MS;
}

static bool ask(struct view *v, enum question q, const char *method, json_t *take_params)
{
	return rpc_ask(v->c, method, take_params, &v->asked[q]) == 0;
}

/* All that the view shows. After a pause or a new connection the history, too, for what was missed. */
static void ask_all(struct view *v, bool is_new)
{
	bool ok = true;

	v->asked_at = cli_clock_ms();
	v->wanted_ms = v->interval_ms;
	if (is_new)
		ok = ask(v, ASK_EVENTS, "events.subscribe", NULL) &&
		     ask(v, ASK_TIMELINE, "timeline.get", json_pack("{s:i}", "limit", EVENTS_SHOWN)) &&
		     ask(v, ASK_PEERS, "peer.list", NULL);
	if (ok && v->top.page == TOP_MEMBER)
		ok = ask(v, ASK_MEMBER, "node.explain", json_pack("{s:s}", "peer", v->top.selected));
	if (!ok || !ask(v, ASK_EXPLAIN, "node.explain", NULL) || !ask(v, ASK_LEASES, "lease.list", NULL) ||
		!ask(v, ASK_SERVICES, "service.list", NULL) || !ask(v, ASK_STATUS, "node.status", NULL))
		lose(v);
}

static void take_answer(struct view *v, enum question q, json_t *take_answer)
{
	switch (q) {
	case ASK_STATUS: top_take_status(&v->top, take_answer, cli_clock_ms()); return;
	case ASK_EXPLAIN: top_take(&v->top.explain, take_answer); return;
	case ASK_LEASES: top_take(&v->top.leases, take_answer); return;
	case ASK_SERVICES: top_take(&v->top.services, take_answer); return;
	case ASK_MEMBER: top_take(&v->top.member, take_answer); return;
	case ASK_TIMELINE: top_take_timeline(&v->top, take_answer); return;
	case ASK_PEERS: top_take_peers(&v->top, take_answer); return;
	case ASK_EVENTS:
	case QUESTIONS: json_decref(take_answer);
	}
}

static void take_reply(struct view *v, const struct rpc_reply *r)
{
	if (r->kind == RPC_REPLY_NOTIFICATION) {
		if (strcmp(r->method, "event") == 0)
			top_take_event(&v->top, json_incref(r->params));
		plan(v, NEWS_MS);
		return;
	}
	v->answered_at = cli_clock_ms();
	for (int i = 0; i < QUESTIONS; i++) {
		if (v->asked[i] != r->id)
			continue;
		v->asked[i] = 0;
		if (r->kind == RPC_REPLY_RESULT)
			take_answer(v, (enum question)i, json_incref(r->result));
		if (i == ASK_STATUS)
			(void)snprintf(v->top.gone, sizeof(v->top.gone), "%s",
				r->kind == RPC_REPLY_ERROR ? r->message : "");
	}
	if (is_waiting(v))
		return;
	v->cost_ms = v->answered_at - v->asked_at;
	plan(v, v->interval_ms);
}

static void on_socket(struct view *v)
{
	struct rpc_reply r;
	int code;

	while ((code = rpc_next_reply(v->c, &r)) == 0) {
		take_reply(v, &r);
		rpc_reply_deinit(&r);
	}
	if (code != CLI_TEMPFAIL)
		lose(v);
}

static void say_silence(struct view *v)
{
	int64_t silent = cli_clock_ms() - v->answered_at;
	bool is_gone = rpc_fd(v->c) < 0;
	char span[32];

	if (is_gone || (is_waiting(v) && silent > SILENCE_MS))
		(void)snprintf(v->top.gone, sizeof(v->top.gone), "p2posd %s for %s (%s); retrying",
			is_gone ? "has been down" : "has not responded", out_span(silent / 1000, span),
			"find out why: p2posctl explain");
}

/* ---- all of it ---- */

/* Sleeps until something happens. */
static void turn(struct view *v)
{
	struct pollfd p[3] = {{.fd = v->signals, .events = POLLIN}, {.fd = STDIN_FILENO, .events = POLLIN},
		{.fd = rpc_fd(v->c), .events = POLLIN}};
	int64_t now = cli_clock_ms(), left = is_waiting(v) || v->top.paused ? INTERVAL_MS : v->ask_at - now;

	left = left > INTERVAL_MS ? INTERVAL_MS : left;
	(void)poll(p, 3, left < 0 ? 0 : (int)left);
	if (p[0].revents)
		on_signal(v);
	if (p[1].revents)
		on_keys(v);
	if (p[2].revents)
		on_socket(v);
	if (!is_waiting(v) && !v->top.paused && cli_clock_ms() >= v->ask_at)
		ask_all(v, rpc_fd(v->c) < 0);
	say_silence(v);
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
	struct view v = {.c = c, .code = -1, .interval_ms = interval_ms,
		.look = {.utf8 = screen_is_utf8(), .color = out_has_color(c)}};
	json_t *status;
	/* The first answer is waited for, and whatever is wrong is told as by every command. */
	int code = rpc_call(c, "node.status", NULL, 0, &status);

	if (code)
		return code;
	top_init(&v.top);
	v.answered_at = cli_clock_ms();
	top_take_status(&v.top, status, v.answered_at);
	v.signals = open_signals();
	if (screen_open())
		v.code = out_fail(c, CLI_IOERR, NULL, "cannot set up the terminal");
	if (v.code < 0) {
		draw(&v);
		ask_all(&v, true);
	}
	while (v.code < 0)
		turn(&v);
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
