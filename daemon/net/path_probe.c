/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/net/path_probe.h"

#include <stdlib.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"

struct path_prober {
	struct path_prober_opts o;
	struct loop *loop;
	struct list runs; /* struct run.node */
	unsigned count;
};

struct run;

struct probe {
	struct run *run;
	struct ranked_path path;
	struct dial *dial;         /* at most one of dial and ping is active */
	struct ping_run *ping;
	struct timer timeout;
	int64_t connect_ns;        /* duration of the dial; 0: none was needed */
	bool is_done;
};

struct run {
	struct list node;
	struct path_prober *p;
	struct peer_id peer;
	path_probe_done_fn *on_done;
	void *arg;
	struct turn_end end;
	size_t count, open;
	struct probe at[PATH_PROBE_ADDRS_MAX];
};

/* Cancels the dial or the pings. */
static void cancel_probe(struct probe *t)
{
	if (t->dial)
		dial_cancel(t->dial);
	if (t->ping)
		ping_run_cancel(t->ping);
	t->dial = NULL;
	t->ping = NULL;
	loop_timer_stop(t->run->p->loop, &t->timeout);
}

static void finish_run(struct run *r)
{
	struct ranked_path good[PATH_PROBE_ADDRS_MAX];
	size_t count = 0;

	for (size_t i = 0; i < r->count; i++) {
		cancel_probe(&r->at[i]);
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
	finish_run(arg);
}

static void finish_probe(struct probe *t)
{
	if (t->is_done)
		return;
	t->is_done = true;
	cancel_probe(t);
	t->path.at = loop_wall(t->run->p->loop);
	if (--t->run->open == 0)
		loop_at_turn_end(t->run->p->loop, &t->run->end);
}

static void on_timeout(void *arg, mono_t now)
{
	(void)now;
	finish_probe(arg);
}

static void record_response(struct probe *t, int64_t rtt_ns)
{
	if (rtt_ns > PATH_PROBE_PING_MS * NS_PER_MS)
		return;
	if (!t->path.answered++ || rtt_ns < t->path.rtt_ns)
		t->path.rtt_ns = rtt_ns;
}

static void on_echo(void *arg, unsigned number, int err, int64_t rtt_ns)
{
	(void)number;
	if (!err)
		record_response(arg, rtt_ns);
}

static void on_pinged(void *arg, int err, unsigned sent, unsigned received)
{
	struct probe *t = arg;

	(void)sent;
	t->ping = NULL;
	/* A duplicate connection may be closed before all pings are sent. Those do not count as lost, and the
	 * successful connect counts as a response. */
	if (err && err != P2P_ERR_TIMEOUT && t->connect_ns) {
		t->path.tries = received ? received : 1;
		if (!received)
			record_response(t, t->connect_ns);
	}
	finish_probe(t);
}

static void start_ping(struct probe *t, uint64_t conn)
{
	const struct ping_opts o = {
		.conn = conn, .count = PATH_PROBE_PINGS, .on_echo = on_echo, .on_done = on_pinged, .arg = t};

	loop_timer_in_ms(t->run->p->loop, &t->timeout, (int64_t)PATH_PROBE_PINGS * PATH_PROBE_PING_MS);
	if (ping_run_start(t->run->p->o.pings, &o, &t->ping)) {
		t->ping = NULL;
		if (t->connect_ns)
			record_response(t, t->connect_ns);
		finish_probe(t);
	}
}

static void on_dialled(void *arg, const struct dial_result *r)
{
	struct probe *t = arg;

	t->dial = NULL;
	if (r->err) {
		finish_probe(t);
		return;
	}
	for (size_t i = 0; i < r->attempt_count; i++)
		if (!r->attempts[i].err)
			t->connect_ns = r->attempts[i].ns[DIAL_CONNECT] ? r->attempts[i].ns[DIAL_CONNECT] : 1;
	start_ping(t, r->conn);
}

static void start_dial(struct probe *t)
{
	const struct dial_request q = {
		.expected = t->run->peer, .addrs = &t->path.addr, .addr_count = 1, .on_done = on_dialled, .arg = t};

	loop_timer_in_ms(t->run->p->loop, &t->timeout, PATH_PROBE_DIAL_MS);
	if (dialer_dial(t->run->p->o.dialer, &q, &t->dial)) {
		t->dial = NULL;
		finish_probe(t);
	}
}

int path_probe_start(struct path_prober *p, const struct peer_id *peer, const struct path_probe_target *targets,
	size_t count, path_probe_done_fn *on_done, void *arg)
{
	struct run *r;

	if (p->count == PATH_PROBE_RUNS_MAX)
		return P2P_ERR_FULL;
	r = xcalloc(1, sizeof(*r));
	*r = (struct run){.p = p,
		.peer = *peer,
		.on_done = on_done,
		.arg = arg,
		.count = count < PATH_PROBE_ADDRS_MAX ? count : PATH_PROBE_ADDRS_MAX};
	r->open = r->count + 1;
	r->end = (struct turn_end){.run = on_all_done, .arg = r};
	list_append(&p->runs, &r->node);
	p->count++;
	for (size_t i = 0; i < r->count; i++) {
		struct probe *t = &r->at[i];

		*t = (struct probe){.run = r,
			.timeout = TIMER(on_timeout, t),
			.path = {.addr = targets[i].addr,
				.transport = ranked_path_transport(&targets[i].addr),
				.tries = PATH_PROBE_PINGS}};
		if (targets[i].conn)
			start_ping(t, targets[i].conn);
		else
			start_dial(t);
	}
	if (--r->open == 0)
		loop_at_turn_end(p->loop, &r->end);
	return 0;
}

struct path_prober *path_prober_new(const struct path_prober_opts *opts)
{
	struct path_prober *p = xcalloc(1, sizeof(*p));

	p->o = *opts;
	p->loop = swarm_loop(opts->swarm);
	list_init(&p->runs);
	return p;
}

void path_prober_free(struct path_prober *p)
{
	if (!p)
		return;
	list_each (node, &p->runs)
		finish_run(list_entry(node, struct run, node));
	free(p);
}
