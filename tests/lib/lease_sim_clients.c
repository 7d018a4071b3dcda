/* SPDX-License-Identifier: Apache-2.0 */
/* lease_sim_clients.c: the clients that run work under a lease, and the safety checks on that work. */
#include "tests/lib/lease_sim_private.h"

#include <stdio.h>
#include <string.h>

#include "tests/lib/p2ptest.h"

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

int64_t sim_await_holder(struct lease_sim *s, unsigned name, int64_t limit_ms)
{
	for (int64_t ms = 0; ms <= limit_ms; ms += 10) {
		if (sim_holder(s, name) >= 0)
			return ms;
		sim_run(s, 10);
	}
	return -1;
}

static void start_work(struct lease_sim *s, unsigned node, unsigned name, uint64_t token)
{
	struct sim_client *c = &s->nodes[node].clients[name];
	bool is_resumed = c->state == CLIENT_RUNNING && c->want.token == token;

	for (unsigned i = 0; i < SIM_NODES; i++)
		if (i != node && is_running(s, &s->nodes[i], name))
			sim_note_violation(s, "a lease has two holders: %s starts on n%u and still runs on n%u",
				sim_names[name], node, i);
	c->until = MONO_ZERO;
	if (is_resumed) {
		leases_confirm(s->nodes[node].leases, sim_names[name], CLOCKS(s, &s->nodes[node]));
		return;
	}
	if (token <= s->last_token[name])
		sim_note_violation(s, "the fencing token does not grow: %s starts on n%u with %llu, after %llu",
			sim_names[name], node, (unsigned long long)token, (unsigned long long)s->last_token[name]);
	s->last_token[name] = c->want.token = token;
	s->grants++;
	c->state = CLIENT_RUNNING;
	c->started_at = s->now;
	c->starts++;
}

static void stop_work(struct lease_sim *s, unsigned node, unsigned name)
{
	struct sim_client *c = &s->nodes[node].clients[name];
	int64_t in_us = (int64_t)sim_random(s, 20) * 1000;

	if (c->state != CLIENT_RUNNING)
		return;
	c->state = CLIENT_STOPPING;
	if (!c->is_external)
		town_set_timer(s->town, node, in_us, TIMER_STOPPED + name);
}

static unsigned find_name(const char *text)
{
	unsigned name = 0;

	while (name < SIM_NAMES_MAX - 1 && strcmp(text, sim_names[name]) != 0)
		name++;
	assert_string_equal(text, sim_names[name]);
	return name;
}

static void notify_lease_client(struct lease_sim *s, unsigned node, const struct leases_decision *d)
{
	unsigned name = find_name(d->name);
	struct sim_client *c = &s->nodes[node].clients[name];
	const char *problem = d->kind == LEASES_VALUE_DONE ? value_history_end(&s->histories[name], d->id, d) : NULL;

	if (problem)
		sim_note_violation(s, "the stored value of %s is wrong on n%u: %s", d->name, node, problem);
	s->nodes[node].is_registry_due = true;
	if (d->kind == LEASES_TAKEN)
		start_work(s, node, name, d->token);
	if (d->kind == LEASES_WANTED)
		c->successor = d->peer;
	c->losses += d->kind == LEASES_LOST && c->state == CLIENT_RUNNING;
	if (d->kind == LEASES_LOST || d->kind == LEASES_WANTED)
		stop_work(s, node, name);
}

void sim_notify_client(struct lease_sim *s, unsigned node, const struct leases_decision *d)
{
	if (strcmp(d->name, LEASE_VALUE_MEMBERSHIP) == 0)
		s->on_membership_value(node, d);
	else
		notify_lease_client(s, node, d);
}

void sim_request_lease(struct lease_sim *s, unsigned node, unsigned name)
{
	struct sim_node *n = &s->nodes[node];
	struct sim_client *c = &n->clients[name];

	if (c->state != CLIENT_RUNNING) {
		c->state = CLIENT_WAITING;
		c->want.token = 0;
	}
	assert_ok(leases_take(n->leases, sim_names[name], &c->want, CLOCKS(s, n)));
	sim_pump(s, node);
}

void sim_finish_stop(struct lease_sim *s, unsigned node, unsigned name)
{
	struct sim_client *c = &s->nodes[node].clients[name];
	bool restarts = c->restarts;

	if (c->state != CLIENT_STOPPING)
		return;
	sim_leave(s, node, name);
	if (restarts)
		sim_take(s, node, name, c->want, true);
}

void sim_take(struct lease_sim *s, unsigned node, unsigned name, struct leases_want want, bool restarts)
{
	struct sim_client *c = &s->nodes[node].clients[name];

	assert_int_equal(c->state, CLIENT_IDLE);
	c->want = want;
	c->restarts = restarts;
	c->state = CLIENT_WAITING;
	if (s->nodes[node].leases)
		sim_request_lease(s, node, name);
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
	sim_pump(s, node);
}

void sim_use_membership_value(struct lease_sim *s, unsigned node, const struct leases_value_op *op)
{
	assert_ok(leases_use_value(s->nodes[node].leases, op, CLOCKS(s, &s->nodes[node])));
	sim_pump(s, node);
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
	sim_pump(s, node);
	return err;
}
