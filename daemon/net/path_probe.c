/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/net/path_probe.h"

#include <stdlib.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"

struct paths {
	struct paths_opts o;
	struct loop *loop;
	struct list runs; /* struct run.node */
	unsigned count;
};

struct run;

struct try {
	struct run *run;
	struct ranked_path path;
	struct dial *dial;         /* one of the two is under way, or neither */
	struct ping_run *ping;
	struct timer late;
	int64_t connect_ns;        /* of the dial; 0: none was needed */
	bool is_done;
};

struct run {
	struct list node;
	struct paths *p;
	struct peer_id peer;
	paths_done_fn *on_done;
	void *arg;
	struct turn_end end;
	size_t count, open;
	struct try at[PATHS_MAX];
};

/* Ends what is under way. */
static void stop(struct try *t)
{
	if (t->dial)
		dial_cancel(t->dial);
	if (t->ping)
		ping_run_cancel(t->ping);
	t->dial = NULL;
	t->ping = NULL;
	loop_timer_stop(t->run->p->loop, &t->late);
}

static void finish(struct run *r)
{
	struct ranked_path good[PATHS_MAX];
	size_t count = 0;

	for (size_t i = 0; i < r->count; i++) {
		stop(&r->at[i]);
		if (r->at[i].path.answered)
			good[count++] = r->at[i].path;
	}
	ranked_paths_sort(good, count);
	loop_turn_end_cancel(&r->end);
	list_remove(&r->node);
	r->p->count--;
	r->on_done(r->arg, good, count);
	free(r);
}

static void on_all_done(void *arg)
{
	finish(arg);
}

static void done(struct try *t)
{
	if (t->is_done)
		return;
	t->is_done = true;
	stop(t);
	t->path.at = loop_wall(t->run->p->loop);
	if (--t->run->open == 0)
		loop_at_turn_end(t->run->p->loop, &t->run->end);
}

static void on_late(void *arg, mono_t now)
{
	(void)now;
	done(arg);
}

static void answered(struct try *t, int64_t rtt_ns)
{
	if (rtt_ns > PATHS_TRY_MS * NS_PER_MS)
		return;
	if (!t->path.answered++ || rtt_ns < t->path.rtt_ns)
		t->path.rtt_ns = rtt_ns;
}

static void on_echo(void *arg, unsigned number, int err, int64_t rtt_ns)
{
	(void)number;
	if (!err)
		answered(arg, rtt_ns);
}

static void on_pinged(void *arg, int err, unsigned sent, unsigned received)
{
	struct try *t = arg;

	(void)sent;
	t->ping = NULL;
	/* Of two connections one is let go, maybe before all was asked: what was not is no failure, and that it stood is an
	 * answer, too. */
	if (err && err != P2P_ERR_TIMEOUT && t->connect_ns) {
		t->path.tries = received ? received : 1;
		if (!received)
			answered(t, t->connect_ns);
	}
	done(t);
}

static void ping(struct try *t, uint64_t conn)
{
	const struct ping_opts o = {.conn = conn, .count = PATHS_TRIES, .on_echo = on_echo, .on_done = on_pinged, .arg = t};

	loop_timer_in_ms(t->run->p->loop, &t->late, (int64_t)PATHS_TRIES * PATHS_TRY_MS);
	if (ping_run_start(t->run->p->o.pings, &o, &t->ping)) {
		t->ping = NULL;
		if (t->connect_ns)
			answered(t, t->connect_ns);
		done(t);
	}
}

static void on_dialled(void *arg, const struct dial_result *r)
{
	struct try *t = arg;

	t->dial = NULL;
	if (r->err) {
		done(t);
		return;
	}
	for (size_t i = 0; i < r->attempt_count; i++)
		if (!r->attempts[i].err)
			t->connect_ns = r->attempts[i].ns[DIAL_CONNECT] ? r->attempts[i].ns[DIAL_CONNECT] : 1;
	ping(t, r->conn);
}

static void dial(struct try *t)
{
	const struct dial_request q = {.expected = t->run->peer, .addrs = &t->path.addr, .addr_count = 1, .on_done = on_dialled, .arg = t};

	loop_timer_in_ms(t->run->p->loop, &t->late, PATHS_DIAL_MS);
	if (dialer_dial(t->run->p->o.dialer, &q, &t->dial)) {
		t->dial = NULL;
		done(t);
	}
}

int paths_measure(struct paths *p, const struct peer_id *peer, const struct paths_target *targets, size_t count,
	paths_done_fn *on_done, void *arg)
{
	struct run *r;

	if (p->count == PATHS_RUNS_MAX)
		return P2P_ERR_FULL;
	r = xcalloc(1, sizeof(*r));
	*r = (struct run){.p = p, .peer = *peer, .on_done = on_done, .arg = arg, .count = count < PATHS_MAX ? count : PATHS_MAX};
	r->open = r->count + 1;
	r->end = (struct turn_end){.run = on_all_done, .arg = r};
	list_append(&p->runs, &r->node);
	p->count++;
	for (size_t i = 0; i < r->count; i++) {
		struct try *t = &r->at[i];

		*t = (struct try){.run = r, .late = TIMER(on_late, t),
			.path = {.addr = targets[i].addr, .transport = ranked_path_transport(&targets[i].addr), .tries = PATHS_TRIES}};
		if (targets[i].conn)
			ping(t, targets[i].conn);
		else
			dial(t);
	}
	if (--r->open == 0)
		loop_at_turn_end(p->loop, &r->end);
	return 0;
}

struct paths *paths_new(const struct paths_opts *opts)
{
	struct paths *p = xcalloc(1, sizeof(*p));

	p->o = *opts;
	p->loop = swarm_loop(opts->swarm);
	list_init(&p->runs);
	return p;
}

void paths_free(struct paths *p)
{
	if (!p)
		return;
	list_each (node, &p->runs)
		finish(list_entry(node, struct run, node));
	free(p);
}
