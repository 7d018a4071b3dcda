/* SPDX-License-Identifier: Apache-2.0 */
/* lease_sim_events.c: the event queue and the main loop of the lease simulator. */
#include "tests/lib/lease_sim_private.h"

#include <stdio.h>
#include <stdlib.h>

#include "proto/base/mem.h"
#include "tests/lib/p2ptest.h"

#define GOSSIP_MS 50 /* a snapshot spreads over one link in so long */
#define NEVER     INT64_MAX

static bool is_earlier(const struct sim_event *a, const struct sim_event *b)
{
	return a->at != b->at ? a->at < b->at : a->serial < b->serial;
}

struct sim_event *sim_schedule(struct lease_sim *s, int64_t in_ns, struct sim_event event)
{
	struct sim_event *e = xmalloc(sizeof(*e));
	size_t i;

	*e = event;
	e->at = s->now + in_ns;
	e->serial = ++s->event_serial;
	if (s->event_count == s->event_size) {
		s->event_size = s->event_size ? s->event_size * 2 : 64;
		s->events = xrealloc(s->events, s->event_size * sizeof(struct sim_event *));
	}
	for (i = s->event_count++; i > 0 && is_earlier(e, s->events[(i - 1) / 2]); i = (i - 1) / 2)
		s->events[i] = s->events[(i - 1) / 2];
	s->events[i] = e;
	return e;
}

static struct sim_event *pop_event(struct lease_sim *s)
{
	struct sim_event *first = s->events[0], *last = s->events[--s->event_count];
	size_t i = 0, child;

	while ((child = 2 * i + 1) < s->event_count) {
		child += child + 1 < s->event_count && is_earlier(s->events[child + 1], s->events[child]);
		if (!is_earlier(s->events[child], last))
			break;
		s->events[i] = s->events[child];
		i = child;
	}
	s->events[i] = last;
	return first;
}

void sim_pump(struct lease_sim *s, unsigned node)
{
	struct sim_node *n = &s->nodes[node];
	struct leases_decision d;
	mono_t at;

	while (leases_next(n->leases, &d))
		if (d.kind == LEASES_ASK || d.kind == LEASES_VOTERS_ASK || d.kind == LEASES_VALUE_ASK)
			sim_send_request(s, node, &d);
		else if (d.kind == LEASES_ANSWER || d.kind == LEASES_VOTERS_ANSWER || d.kind == LEASES_VALUE_ANSWER)
			sim_send_answer(s, node, &d);
		else if (d.kind == LEASES_STORE || d.kind == LEASES_STORE_VOTERS || d.kind == LEASES_STORE_VALUE)
			sim_start_write(s, node, &d);
		else if (d.kind != LEASES_SYNC)
			sim_notify_client(s, node, &d);
	at = leases_deadline(n->leases);
	/* A deadline that stays in the past would make the daemon spin. */
	n->overdue_ticks = mono_before(sim_mono(s, n), at) ? 0 : n->overdue_ticks + 1;
	assert_true(n->overdue_ticks < 20);
	n->tick_at = mono_is_never(at) ? NEVER : (int64_t)((double)(at.ns - n->mono_offset) / n->rate) + 1000;
	if (n->tick_at <= s->now)
		n->tick_at = s->now + 1000;
}

void sim_set_list(struct lease_sim *s, unsigned node, int list)
{
	struct sim_node *n = &s->nodes[node];

	n->list = list;
	leases_list(n->leases, list < 0 ? NULL : &s->lists[list], CLOCKS(s, n));
	sim_pump(s, node);
}

bool sim_is_awake(const struct sim_node *n)
{
	return n->leases && !n->is_frozen;
}

static void spread_lists(struct lease_sim *s)
{
	for (unsigned from = 0; from < SIM_NODES; from++)
		for (unsigned to = 0; to < SIM_NODES; to++) {
			int ours = s->nodes[from].list, theirs = s->nodes[to].list;

			if (ours >= 0 && ours != theirs && sim_is_awake(&s->nodes[from]) &&
				sim_is_awake(&s->nodes[to]) && !s->cut[from][to] && sim_random(s, 2) &&
				(theirs < 0 || snapshot_cmp(&s->lists[ours], &s->lists[theirs]) > 0))
				sim_set_list(s, to, ours);
		}
	sim_schedule(s, GOSSIP_MS * NS_PER_MS, (struct sim_event){.kind = EVENT_GOSSIP});
}

static void handle_event(struct lease_sim *s, struct sim_event *e)
{
	struct sim_node *n = &s->nodes[e->to];

	if (e->kind == EVENT_GOSSIP) {
		spread_lists(s);
	} else if (n->is_frozen && e->kind != EVENT_STORED) { /* writes keep their order */
		sim_schedule(s, 100 * NS_PER_MS, *e);
		e->text = (struct buf)BUF_INIT;
	} else if (e->kind == EVENT_CLIENT) {
		sim_finish_stop(s, e->to, (unsigned)e->id);
	} else if (e->kind == EVENT_REQUEST && !n->leases) {
		sim_fail_request(s, e, e->from, P2P_ERR_TIMEOUT);
	} else if (n->leases && (e->kind == EVENT_REQUEST || e->life == n->life)) {
		if (s->traces && e->text.len)
			printf("%.3f %u>%u %s", (double)s->now / 1e9, e->kind == EVENT_STORED ? e->to : e->from, e->to,
				buf_cstr(&e->text));
		if (e->kind == EVENT_REQUEST)
			sim_handle_request(s, e);
		else if (e->kind == EVENT_ANSWER)
			sim_handle_answer(s, e);
		else
			sim_finish_write(s, e);
		sim_pump(s, e->to);
	}
}

void sim_run(struct lease_sim *s, int64_t ms)
{
	for (int64_t end = s->now + ms * NS_PER_MS; s->now < end;) {
		int64_t next = s->events[0]->at < end ? s->events[0]->at : end;
		int ticking = -1;

		for (int i = 0; i < SIM_NODES; i++)
			if (sim_is_awake(&s->nodes[i]) && s->nodes[i].tick_at < next) {
				next = s->nodes[i].tick_at;
				ticking = i;
			}
		s->now = next > s->now ? next : s->now;
		if (ticking >= 0) {
			leases_tick(s->nodes[ticking].leases, CLOCKS(s, &s->nodes[ticking]));
			sim_pump(s, (unsigned)ticking);
		} else if (s->events[0]->at <= s->now) {
			struct sim_event *e = pop_event(s);

			handle_event(s, e);
			buf_deinit(&e->text);
			free(e);
		}
	}
}
