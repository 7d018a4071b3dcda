/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/lease_sim.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

#define ANSWER_MS 3000 /* the daemon gives a request up after so long */
#define GOSSIP_MS 50   /* a snapshot spreads over one link in so long */
#define NEVER     INT64_MAX

const char *const sim_names[SIM_NAMES] = {"db", "vip"};

enum event_kind { EVENT_REQUEST, EVENT_ANSWER, EVENT_STORED, EVENT_GOSSIP, EVENT_CLIENT };

struct sim_event {
	int64_t at;
	uint64_t serial;
	enum event_kind kind;
	unsigned from, to, life; /* `life` is that of the node which sent the request or the write */
	uint64_t id;
	bool is_voters, is_value; /* it belongs to one of these two protocols */
	int err;
	struct leases_kept kept;
	struct buf text;
};

uint64_t sim_random(struct lease_sim *s, uint64_t below)
{
	return below ? rng_below(&s->rng.rng, below) : 0;
}

mono_t sim_mono(const struct lease_sim *s, const struct sim_node *n)
{
	return (mono_t){n->mono_offset + (int64_t)((double)s->now * n->rate)};
}

wall_t sim_wall(const struct lease_sim *s, const struct sim_node *n)
{
	/* Follows the monotonic clock, so that only `wall_offset` makes a step. */
	return wall_add_ns((wall_t){1800000000, 0}, (int64_t)((double)s->now * n->rate) + n->wall_offset);
}

#define CLOCKS(s, n) sim_wall(s, n), sim_mono(s, n)

/* ---- the event queue ---- */

static bool is_earlier(const struct sim_event *a, const struct sim_event *b)
{
	return a->at != b->at ? a->at < b->at : a->serial < b->serial;
}

static struct sim_event *schedule(struct lease_sim *s, int64_t in_ns, struct sim_event event)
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

/* ---- the work ---- */

static bool is_running(const struct lease_sim *s, const struct sim_node *n, unsigned name)
{
	const struct sim_client *c = &n->clients[name];

	if (c->state != CLIENT_RUNNING && c->state != CLIENT_STOPPING)
		return false;
	return (n->leases && leases_holds(n->leases, sim_names[name], sim_mono(s, n))) ||
	       mono_before(sim_mono(s, n), c->until);
}

int sim_holder(const struct lease_sim *s, unsigned name)
{
	for (int i = 0; i < SIM_NODES; i++)
		if (is_running(s, &s->nodes[i], name))
			return i;
	return -1;
}

static void start_work(struct lease_sim *s, unsigned node, unsigned name, uint64_t token)
{
	struct sim_client *c = &s->nodes[node].clients[name];
	bool is_resumed = c->state == CLIENT_RUNNING && c->want.token == token;

	for (unsigned i = 0; i < SIM_NODES && !s->violation[0]; i++)
		if (i != node && is_running(s, &s->nodes[i], name))
			(void)snprintf(s->violation, sizeof(s->violation), "at %.3f s: %s starts on %u and runs on %u",
				(double)s->now / 1e9, sim_names[name], node, i);
	c->until = MONO_ZERO;
	if (is_resumed)
		return;
	if (token <= s->last_token[name] && !s->violation[0])
		(void)snprintf(s->violation, sizeof(s->violation), "at %.3f s: the token of %s does not grow on %u",
			(double)s->now / 1e9, sim_names[name], node);
	s->last_token[name] = c->want.token = token;
	s->grants++;
	c->state = CLIENT_RUNNING;
	c->started_at = s->now;
	c->starts++;
}

static void stop_work(struct lease_sim *s, unsigned node, unsigned name)
{
	struct sim_client *c = &s->nodes[node].clients[name];
	int64_t in_ns = (int64_t)sim_random(s, 20) * NS_PER_MS;

	if (c->state != CLIENT_RUNNING)
		return;
	c->state = CLIENT_STOPPING;
	if (!c->is_external)
		schedule(s, in_ns, (struct sim_event){.kind = EVENT_CLIENT, .to = node, .id = name});
}

/* ---- carrying out decisions ---- */

static unsigned find_node(const struct lease_sim *s, const struct peer_id *id)
{
	unsigned i = 0;

	while (i < SIM_NODES && !peer_id_eq(&s->nodes[i].id, id))
		i++;
	assert_true(i < SIM_NODES);
	return i;
}

static int64_t draw_delay(struct lease_sim *s)
{
	int64_t ns = 100000 + (int64_t)sim_random(s, (uint64_t)(s->delay_ms * NS_PER_MS));

	return s->loss_percent && sim_random(s, 100) == 0 ? ns + (int64_t)sim_random(s, 2500) * NS_PER_MS : ns;
}

static void fail_request(struct lease_sim *s, const struct sim_event *request, unsigned sender, int err)
{
	schedule(s, err == P2P_ERR_TIMEOUT ? ANSWER_MS * NS_PER_MS : NS_PER_MS,
		(struct sim_event){.kind = EVENT_ANSWER,
			.to = sender,
			.life = request->life,
			.id = request->id,
			.is_voters = request->is_voters,
			.is_value = request->is_value,
			.err = err});
}

static void transmit(struct lease_sim *s, struct sim_event e, struct bytes text)
{
	unsigned sender = e.kind == EVENT_REQUEST ? e.from : e.to;

	s->messages++;
	s->voters_messages += e.is_voters;
	if (s->cut[e.from][e.to] || sim_random(s, 100) < s->loss_percent)
		fail_request(s, &e, sender, P2P_ERR_TIMEOUT);
	else if (text.len == 0)
		fail_request(s, &e, sender, P2P_ERR_RESET);
	else
		assert_ok(buf_put(&schedule(s, draw_delay(s), e)->text, text));
}

static struct lease_ask as_version_1(struct lease_ask a)
{
	memset(&a.version, 0, sizeof(a) - offsetof(struct lease_ask, version));
	return a;
}

static void send_request(struct lease_sim *s, unsigned node, const struct leases_decision *d)
{
	const struct sim_node *n = &s->nodes[node];
	struct sim_event e = {.kind = EVENT_REQUEST,
		.from = node,
		.to = find_node(s, &d->peer),
		.life = n->life,
		.id = d->id,
		.is_voters = d->kind == LEASES_VOTERS_ASK,
		.is_value = d->kind == LEASES_VALUE_ASK};
	bool needs_version_2 = d->kind != LEASES_ASK || !peer_id_is_none(&d->ask.to) || !peer_id_is_none(&d->ask.origin);
	struct lease_ask ask = n->is_old || s->nodes[e.to].is_old ? as_version_1(d->ask) : d->ask;
	struct buf text = BUF_INIT;

	if (needs_version_2 && (n->is_old || s->nodes[e.to].is_old)) {
		fail_request(s, &e, node, n->is_old || s->cut[node][e.to] ? P2P_ERR_TIMEOUT : P2P_ERR_UNSUPPORTED);
		return;
	}
	if (d->kind == LEASES_ASK)
		assert_ok(lease_ask_print(&text, &ask));
	transmit(s, e, d->kind == LEASES_ASK ? buf_bytes(&text) : d->text);
	buf_deinit(&text);
}

/* A reference holds the sender, its life and its request id. */
static uint64_t make_ref(const struct sim_event *e)
{
	return (uint64_t)e->from << 56 | (uint64_t)e->life << 40 | e->id;
}

static void send_answer(struct lease_sim *s, unsigned node, const struct leases_decision *d)
{
	const struct sim_event e = {.kind = EVENT_ANSWER,
		.from = node,
		.to = (unsigned)(d->id >> 56),
		.life = (unsigned)(d->id >> 40) & 0xFFFF,
		.id = d->id & ((UINT64_C(1) << 40) - 1),
		.is_voters = d->kind == LEASES_VOTERS_ANSWER,
		.is_value = d->kind == LEASES_VALUE_ANSWER};
	struct lease_answer a = d->answer;
	struct buf text = BUF_INIT;
	struct voters_message *m;

	if (s->nodes[node].is_old || s->nodes[e.to].is_old)
		memset(&a.version, 0, sizeof(a) - offsetof(struct lease_answer, version));
	if (s->bug == SIM_BUG_DOUBLE_PROMISE && a.vote == LEASE_HELD)
		a.vote = LEASE_YES;
	if (d->kind == LEASES_ANSWER) {
		assert_ok(lease_answer_print(&text, &a));
	} else if (s->bug >= SIM_BUG_NO_IMPORT && e.is_voters && voters_message_parse(d->text, &m) == 0) {
		*(s->bug == SIM_BUG_NO_IMPORT ? &m->export_count : &m->value_count) = 0;
		assert_ok(voters_message_print(&text, m));
		voters_message_free(m);
	} else {
		assert_ok(buf_put(&text, d->text));
	}
	transmit(s, e, buf_bytes(&text));
	buf_deinit(&text);
}

static void start_write(struct lease_sim *s, unsigned node, const struct leases_decision *d)
{
	struct sim_node *n = &s->nodes[node];
	struct sim_event *e;

	n->disk_free_at =
		(n->disk_free_at > s->now ? n->disk_free_at : s->now) + 50000 + (int64_t)sim_random(s, 4 * NS_PER_MS);
	e = schedule(s, n->disk_free_at - s->now,
		(struct sim_event){.kind = EVENT_STORED,
			.to = node,
			.life = n->life,
			.id = d->id,
			.is_voters = d->kind == LEASES_STORE_VOTERS,
			.is_value = d->kind == LEASES_STORE_VALUE,
			.kept = d->kept});
	memcpy(e->kept.name, e->is_value ? d->name : d->kept.name, sizeof(d->name));
	assert_ok(buf_put(&e->text, d->text));
}

static void handle_event_of_module(struct lease_sim *s, unsigned node, const struct leases_decision *d)
{
	unsigned name = strcmp(d->name, sim_names[0]) != 0;
	struct sim_client *c = &s->nodes[node].clients[name];
	const char *problem = d->kind == LEASES_VALUE_DONE ? value_history_end(&s->histories[name], d->id, d) : NULL;

	if (problem && !s->violation[0])
		(void)snprintf(s->violation, sizeof(s->violation), "at %.3f s: %s on %u: %s", (double)s->now / 1e9,
			d->name, node, problem);
	if (d->kind == LEASES_TAKEN)
		start_work(s, node, name, d->token);
	if (d->kind == LEASES_WANTED)
		c->successor = d->peer;
	c->losses += d->kind == LEASES_LOST && c->state == CLIENT_RUNNING;
	if (d->kind == LEASES_LOST || d->kind == LEASES_WANTED)
		stop_work(s, node, name);
}

static void pump(struct lease_sim *s, unsigned node)
{
	struct sim_node *n = &s->nodes[node];
	struct leases_decision d;
	mono_t at;

	while (leases_next(n->leases, &d))
		if (d.kind == LEASES_ASK || d.kind == LEASES_VOTERS_ASK || d.kind == LEASES_VALUE_ASK)
			send_request(s, node, &d);
		else if (d.kind == LEASES_ANSWER || d.kind == LEASES_VOTERS_ANSWER || d.kind == LEASES_VALUE_ANSWER)
			send_answer(s, node, &d);
		else if (d.kind == LEASES_STORE || d.kind == LEASES_STORE_VOTERS || d.kind == LEASES_STORE_VALUE)
			start_write(s, node, &d);
		else if (d.kind != LEASES_SYNC)
			handle_event_of_module(s, node, &d);
	at = leases_deadline(n->leases);
	/* A deadline that stays in the past would make the daemon spin. */
	n->overdue_ticks = mono_before(sim_mono(s, n), at) ? 0 : n->overdue_ticks + 1;
	assert_true(n->overdue_ticks < 20);
	n->tick_at = mono_is_never(at) ? NEVER : (int64_t)((double)(at.ns - n->mono_offset) / n->rate) + 1000;
	if (n->tick_at <= s->now)
		n->tick_at = s->now + 1000;
}

/* ---- events ---- */

static void handle_request(struct lease_sim *s, const struct sim_event *e)
{
	struct sim_node *n = &s->nodes[e->to];
	struct lease_ask ask;

	if (e->is_voters || e->is_value) {
		(e->is_value ? leases_value_asked : leases_voters_asked)(
			n->leases, make_ref(e), &s->nodes[e->from].id, buf_bytes(&e->text), CLOCKS(s, n));
		return;
	}
	assert_ok(lease_ask_parse(buf_bytes(&e->text), &ask));
	leases_asked(n->leases, make_ref(e), &s->nodes[e->from].id, &ask, CLOCKS(s, n));
}

static void handle_answer(struct lease_sim *s, const struct sim_event *e)
{
	struct sim_node *n = &s->nodes[e->to];
	struct lease_answer answer;

	if (e->is_voters || e->is_value) {
		(e->is_value ? leases_value_answered : leases_voters_answered)(
			n->leases, e->id, e->err, buf_bytes(&e->text), CLOCKS(s, n));
		return;
	}
	if (!e->err)
		assert_ok(lease_answer_parse(buf_bytes(&e->text), &answer));
	leases_answered(n->leases, e->id, e->err, e->err ? NULL : &answer, CLOCKS(s, n));
}

static void finish_write(struct lease_sim *s, const struct sim_event *e)
{
	struct sim_node *n = &s->nodes[e->to];
	struct sim_disk *disk = &n->disk;
	size_t i = 0;

	if (!n->disk_fails && e->is_voters && !n->is_old) {
		buf_truncate(&disk->record, 0);
		assert_ok(buf_put(&disk->record, buf_bytes(&e->text)));
		n->origin = LEASES_ORIGIN_STORED;
	} else if (!n->disk_fails && e->is_value) {
		struct buf *row = &disk->values[strcmp(e->kept.name, sim_names[0]) != 0];

		buf_truncate(row, 0);
		assert_ok(buf_put(row, buf_bytes(&e->text)));
	} else if (!n->disk_fails && !e->is_voters) {
		while (i < disk->count && strcmp(disk->names[i].name, e->kept.name) != 0)
			i++;
		assert_true(i <= SIM_NAMES);
		disk->count += i == disk->count;
		disk->names[i] = e->kept;
		if (n->is_old)
			memset(&disk->names[i].is_detailed, 0,
				sizeof(e->kept) - offsetof(struct leases_kept, is_detailed));
	}
	leases_stored(n->leases, e->id, !n->disk_fails, CLOCKS(s, n));
}

static void set_list(struct lease_sim *s, unsigned node, int list)
{
	struct sim_node *n = &s->nodes[node];

	n->list = list;
	leases_list(n->leases, list < 0 ? NULL : &s->lists[list], CLOCKS(s, n));
	pump(s, node);
}

static bool is_awake(const struct sim_node *n)
{
	return n->leases && !n->is_frozen;
}

static void spread_lists(struct lease_sim *s)
{
	for (unsigned from = 0; from < SIM_NODES; from++)
		for (unsigned to = 0; to < SIM_NODES; to++) {
			int ours = s->nodes[from].list, theirs = s->nodes[to].list;

			if (ours >= 0 && ours != theirs && is_awake(&s->nodes[from]) && is_awake(&s->nodes[to]) &&
				!s->cut[from][to] && sim_random(s, 2) &&
				(theirs < 0 || snapshot_cmp(&s->lists[ours], &s->lists[theirs]) > 0))
				set_list(s, to, ours);
		}
	schedule(s, GOSSIP_MS * NS_PER_MS, (struct sim_event){.kind = EVENT_GOSSIP});
}

static void request_lease(struct lease_sim *s, unsigned node, unsigned name)
{
	struct sim_node *n = &s->nodes[node];
	struct sim_client *c = &n->clients[name];

	if (c->state != CLIENT_RUNNING) {
		c->state = CLIENT_WAITING;
		c->want.token = 0;
	}
	assert_ok(leases_take(n->leases, sim_names[name], &c->want, CLOCKS(s, n)));
	pump(s, node);
}

static void finish_stop(struct lease_sim *s, unsigned node, unsigned name)
{
	struct sim_client *c = &s->nodes[node].clients[name];
	bool restarts = c->restarts;

	if (c->state != CLIENT_STOPPING)
		return;
	sim_leave(s, node, name);
	if (restarts)
		sim_take(s, node, name, c->want, true);
}

static void handle_event(struct lease_sim *s, struct sim_event *e)
{
	struct sim_node *n = &s->nodes[e->to];

	if (e->kind == EVENT_GOSSIP) {
		spread_lists(s);
	} else if (n->is_frozen && e->kind != EVENT_STORED) { /* writes keep their order */
		schedule(s, 100 * NS_PER_MS, *e);
		e->text = (struct buf)BUF_INIT;
	} else if (e->kind == EVENT_CLIENT) {
		finish_stop(s, e->to, (unsigned)e->id);
	} else if (e->kind == EVENT_REQUEST && !n->leases) {
		fail_request(s, e, e->from, P2P_ERR_TIMEOUT);
	} else if (n->leases && (e->kind == EVENT_REQUEST || e->life == n->life)) {
		if (s->traces && e->text.len)
			printf("%.3f %u>%u %s", (double)s->now / 1e9, e->kind == EVENT_STORED ? e->to : e->from, e->to,
				buf_cstr(&e->text));
		if (e->kind == EVENT_REQUEST)
			handle_request(s, e);
		else if (e->kind == EVENT_ANSWER)
			handle_answer(s, e);
		else
			finish_write(s, e);
		pump(s, e->to);
	}
}

void sim_run(struct lease_sim *s, int64_t ms)
{
	for (int64_t end = s->now + ms * NS_PER_MS; s->now < end;) {
		int64_t next = s->events[0]->at < end ? s->events[0]->at : end;
		int ticking = -1;

		for (int i = 0; i < SIM_NODES; i++)
			if (is_awake(&s->nodes[i]) && s->nodes[i].tick_at < next) {
				next = s->nodes[i].tick_at;
				ticking = i;
			}
		s->now = next > s->now ? next : s->now;
		if (ticking >= 0) {
			leases_tick(s->nodes[ticking].leases, CLOCKS(s, &s->nodes[ticking]));
			pump(s, (unsigned)ticking);
		} else if (s->events[0]->at <= s->now) {
			struct sim_event *e = pop_event(s);

			handle_event(s, e);
			buf_deinit(&e->text);
			free(e);
		}
	}
}

int64_t sim_await_holder(struct lease_sim *s, unsigned name, int64_t limit_ms)
{
	for (int64_t ms = 0; ms <= limit_ms; ms += 10) {
		if (sim_holder(s, name) >= 0)
			return ms;
		sim_run(s, 10);
	}
	return -1;
}

/* ---- machines and links ---- */

static void connect_nodes(struct lease_sim *s, unsigned a, unsigned b)
{
	for (unsigned k = 0; k < 2 && a != b && !s->cut[a][b] && is_awake(&s->nodes[a]) && is_awake(&s->nodes[b]);
		k++) {
		unsigned node = k ? a : b;

		leases_met(s->nodes[node].leases, &s->nodes[k ? b : a].id, CLOCKS(s, &s->nodes[node]));
		pump(s, node);
	}
}

void sim_start(struct lease_sim *s, unsigned node)
{
	struct sim_node *n = &s->nodes[node];
	struct leases_opts o = {.identity = &n->key,
		.rng = &n->rng.rng,
		.kept = n->disk.names,
		.kept_count = n->disk.count,
		.record = n->is_old ? BYTES_NONE : buf_bytes(&n->disk.record),
		.origin = n->is_old ? LEASES_ORIGIN_STORED : n->origin};
	int64_t early_ms = s->bug == SIM_BUG_FORGETFUL_DISK ? LEASE_TERM_MS_MAX : 0;
	struct buf values = BUF_INIT;

	if (n->leases)
		return;
	for (unsigned name = 0; name < SIM_NAMES; name++)
		assert_ok(buf_put(&values, buf_bytes(&n->disk.values[name])));
	o.values = buf_bytes(&values);
	if (early_ms)
		o.kept_count = 0;
	n->life = (n->life + 1) & 0xFFFF;
	n->leases = leases_new(
		&o, wall_add_ns(sim_wall(s, n), -early_ms * NS_PER_MS), mono_add_ms(sim_mono(s, n), -early_ms));
	buf_deinit(&values);
	/* Until the record is written, the database is as empty as it was. */
	n->origin = n->origin == LEASES_ORIGIN_NEW_KEY && !n->is_old ? LEASES_ORIGIN_LOST : o.origin;
	set_list(s, node, n->list);
	for (unsigned name = 0; name < SIM_NAMES; name++) {
		struct sim_client *c = &n->clients[name];

		/* Work that has been asked to stop keeps its lease until that runs out. */
		if (c->state == CLIENT_STOPPING ||
			(c->state == CLIENT_RUNNING &&
				!mono_before(mono_add_ms(sim_mono(s, n), c->want.margin_ms), c->until))) {
			c->losses += c->state == CLIENT_RUNNING;
			c->state = c->restarts ? CLIENT_WAITING : CLIENT_IDLE;
		}
		if (c->state != CLIENT_IDLE)
			request_lease(s, node, name);
	}
	for (unsigned i = 0; i < SIM_NODES; i++)
		connect_nodes(s, node, i);
}

void sim_stop(struct lease_sim *s, unsigned node)
{
	struct sim_node *n = &s->nodes[node];

	for (unsigned name = 0; n->leases && name < SIM_NAMES; name++) {
		struct leases_view v = sim_view(s, node, name);

		if (v.hard_ms > 0) {
			n->clients[name].until = mono_add_ms(sim_mono(s, n), v.hard_ms);
			n->clients[name].want.own = v.own;
		}
	}
	leases_free(n->leases);
	n->leases = NULL;
	n->is_frozen = false;
}

void sim_power_off(struct lease_sim *s, unsigned node)
{
	sim_stop(s, node);
	for (unsigned name = 0; name < SIM_NAMES; name++)
		s->nodes[node].clients[name].until = MONO_ZERO;
	s->nodes[node].mono_offset = (int64_t)(1000 + sim_random(s, 1000)) * NS_PER_SEC;
}

void sim_wipe(struct lease_sim *s, unsigned node)
{
	struct sim_node *n = &s->nodes[node];

	assert_null(n->leases);
	n->disk.count = 0;
	buf_truncate(&n->disk.record, 0);
	for (unsigned name = 0; name < SIM_NAMES; name++)
		buf_truncate(&n->disk.values[name], 0);
	n->origin = LEASES_ORIGIN_LOST;
	n->list = -1;
}

void sim_pause(struct lease_sim *s, unsigned node, int64_t ms)
{
	struct sim_node *n = &s->nodes[node];

	n->is_frozen = true;
	sim_run(s, ms);
	n->is_frozen = false;
	n->mono_offset -= ms * NS_PER_MS;
	n->wall_offset -= ms * NS_PER_MS;
	pump(s, node);
	for (unsigned i = 0; i < SIM_NODES; i++)
		connect_nodes(s, node, i);
}

void sim_partition(struct lease_sim *s, unsigned mask)
{
	for (unsigned a = 0; a < SIM_NODES; a++)
		for (unsigned b = 0; b < SIM_NODES; b++)
			s->cut[a][b] |= (mask >> a & 1) != (mask >> b & 1);
}

void sim_heal(struct lease_sim *s)
{
	for (unsigned a = 0; a < SIM_NODES; a++)
		for (unsigned b = 0; b < a; b++)
			if (s->cut[a][b] || s->cut[b][a]) {
				s->cut[a][b] = s->cut[b][a] = false;
				connect_nodes(s, a, b);
			}
}

void sim_send(struct lease_sim *s, unsigned from, unsigned to, bool is_voters, struct bytes text)
{
	transmit(s, (struct sim_event){.kind = EVENT_REQUEST, .from = from, .to = to, .id = 1, .is_voters = is_voters},
		text);
}

/* ---- operators and clients ---- */

static int build_list(struct lease_sim *s, unsigned mask, int64_t reset)
{
	struct admin_proof proof = proof_for("sim", 9, 8, "2020-01-01T00:00:00Z", "2120-01-01T00:00:00Z");
	struct key_pair admin = person(9);
	struct member_list members = {0};
	struct snapshot *list = &s->lists[s->list_count];

	assert_true(s->list_count < SIM_LISTS);
	for (unsigned i = 0; i < SIM_NODES; i++)
		if (mask >> i & 1)
			assert_ok(member_list_add(&members, &s->nodes[i].id));
	assert_ok(snapshot_build(list, "sim", (wall_t){1700000000 + s->list_count, 0}, &members, &proof, &admin, NULL));
	member_list_deinit(&members);
	list->reset.number = reset;
	list->chain = (struct chain){.is_given = true, .is_first = s->list_count == 0};
	s->masks[s->list_count] = mask;
	return s->list_count++;
}

void sim_publish(struct lease_sim *s, unsigned node, unsigned mask, int64_t reset, bool force)
{
	set_list(s, node, build_list(s, mask, reset));
	if (force)
		leases_force(s->nodes[node].leases, CLOCKS(s, &s->nodes[node]));
	pump(s, node);
}

void sim_take(struct lease_sim *s, unsigned node, unsigned name, struct leases_want want, bool restarts)
{
	struct sim_client *c = &s->nodes[node].clients[name];

	assert_int_equal(c->state, CLIENT_IDLE);
	c->want = want;
	c->restarts = restarts;
	c->state = CLIENT_WAITING;
	if (s->nodes[node].leases)
		request_lease(s, node, name);
}

void sim_leave(struct lease_sim *s, unsigned node, unsigned name)
{
	struct sim_node *n = &s->nodes[node];
	struct sim_client *c = &n->clients[name];
	struct peer_id successor = c->successor;

	c->state = CLIENT_IDLE;
	c->until = MONO_ZERO;
	c->successor = PEER_ID_NONE;
	if (!n->leases)
		return;
	(void)leases_leave(n->leases, sim_names[name], peer_id_is_none(&successor) ? NULL : &successor, CLOCKS(s, n));
	pump(s, node);
}

void sim_drain(struct lease_sim *s, unsigned node, bool on)
{
	leases_drain(s->nodes[node].leases, on, CLOCKS(s, &s->nodes[node]));
	pump(s, node);
}

void sim_transfer(struct lease_sim *s, unsigned node, unsigned name, unsigned to)
{
	assert_ok(leases_move(s->nodes[node].leases, sim_names[name], &s->nodes[to].id));
	pump(s, node);
}

int sim_use_value(struct lease_sim *s, unsigned node, unsigned name, bool is_write)
{
	struct sim_node *n = &s->nodes[node];
	struct value_history *h = &s->histories[name];
	uint64_t token = leases_holds(n->leases, sim_names[name], sim_mono(s, n)) ? sim_view(s, node, name).token : 0;
	struct leases_value_op op = {.id = value_history_begin(h, is_write, token),
		.what = is_write ? LEASES_VALUE_WRITE : LEASES_VALUE_READ,
		.name = sim_names[name]};
	char text[24];
	int err;

	(void)snprintf(text, sizeof(text), "%llu", (unsigned long long)op.id);
	op.text = bytes_str(text);
	err = leases_use_value(n->leases, &op, CLOCKS(s, n));
	h->count -= err != 0;
	pump(s, node);
	return err;
}

struct leases_view sim_view(const struct lease_sim *s, unsigned node, unsigned name)
{
	struct leases_view v;

	(void)leases_get(s->nodes[node].leases, sim_names[name], sim_mono(s, &s->nodes[node]), &v);
	return v;
}

enum leases_phase sim_phase(const struct lease_sim *s, unsigned node)
{
	struct leases_status status;

	leases_status(s->nodes[node].leases, &status);
	return status.phase;
}

struct lease_sim *sim_new(uint64_t seed, unsigned mask)
{
	struct lease_sim *s = xcalloc(1, sizeof(*s));

	rng_seed(&s->rng, seed);
	s->delay_ms = 2;
	s->traces = getenv("LEASE_TRACE") != NULL;
	for (unsigned i = 0; i < SIM_NODES; i++) {
		struct sim_node *n = &s->nodes[i];

		n->key = person((uint8_t)(0x40 + i));
		n->id = person_id((uint8_t)(0x40 + i));
		rng_seed(&n->rng, seed * SIM_NODES + i);
		n->rate = 0.995 + (double)sim_random(s, 1000) / 100000;
		n->mono_offset = (int64_t)(1000 + sim_random(s, 1000)) * NS_PER_SEC;
		n->origin = LEASES_ORIGIN_NEW_KEY;
	}
	(void)build_list(s, mask, 0);
	schedule(s, 0, (struct sim_event){.kind = EVENT_GOSSIP});
	for (unsigned i = 0; i < SIM_NODES; i++)
		sim_start(s, i);
	return s;
}

void sim_free(struct lease_sim *s)
{
	for (unsigned i = 0; i < SIM_NODES; i++) {
		leases_free(s->nodes[i].leases);
		buf_deinit(&s->nodes[i].disk.record);
		for (unsigned name = 0; name < SIM_NAMES; name++)
			buf_deinit(&s->nodes[i].disk.values[name]);
	}
	for (unsigned name = 0; name < SIM_NAMES; name++)
		free(s->histories[name].events);
	for (int i = 0; i < s->list_count; i++)
		snapshot_deinit(&s->lists[i]);
	for (size_t i = 0; i < s->event_count; i++) {
		buf_deinit(&s->events[i]->text);
		free(s->events[i]);
	}
	free(s->events);
	free(s);
}
