/* SPDX-License-Identifier: Apache-2.0 */
/* Registries that exchange encoded messages over a network that the test controls. */
#ifndef P2POS_TESTS_REGISTRY_FIXTURE_H
#define P2POS_TESTS_REGISTRY_FIXTURE_H

#include <stdio.h>
#include <string.h>

#include "proto/service/registry/registry.h"
#include "tests/lib/p2ptest.h"

#define NODES     5
#define DISK_ROWS 256
#define YEAR_MS   (INT64_C(365) * 24 * 3600 * 1000)

static struct node {
	struct registry *r;
	struct peer_id id;
	bool is_member, is_online, is_drained, is_non_voting, reads_answers;
	bool lacks[NODES]; /* its membership is behind, and does not have these nodes yet */
	bool sees_offline[NODES];
	int64_t skew_ms;
	mono_t heard_at;
	unsigned events[REGISTRY_DISMISSED + 1];
	struct failover last[REGISTRY_DISMISSED + 1]; /* the facts of the last event of each kind */
	struct {
		char key[REGISTRY_KEY_SIZE], text[RECORD_BYTES_MAX + 1];
	} disk[DISK_ROWS];
} nodes[NODES];
static uint64_t conns[NODES][NODES], last_conn, random_state;
static unsigned loss_percent, messages;
static mono_t now;
static void (*on_probe)(size_t from, const struct registry_decision *d); /* NULL: no member can probe */

static inline unsigned pick(unsigned below)
{
	random_state = random_state * 6364136223846793005U + 1442695040888963407U;
	return (unsigned)(random_state >> 33) % below;
}

static inline wall_t wall_of(size_t i)
{
	return wall_add_ns((wall_t){1800000000, 0}, now.ns + nodes[i].skew_ms * NS_PER_MS);
}

static inline struct peer_id make_id(unsigned number)
{
	uint8_t hash[34] = {0x12, 32, (uint8_t)(number + 1)};
	struct peer_id id;

	assert_ok(peer_id_from_bytes(bytes_of(hash, sizeof(hash)), &id));
	return id;
}

static inline void announce_members(void)
{
	for (size_t i = 0; i < NODES; i++) {
		struct registry_member members[NODES];
		size_t count = 0;

		for (size_t k = 0; k < NODES; k++)
			if (nodes[k].is_member && !nodes[i].lacks[k])
				members[count++] = (struct registry_member){.peer = nodes[k].id,
					.is_online = nodes[k].is_online && !nodes[i].sees_offline[k],
					.heard_at = nodes[k].heard_at,
					.is_non_voting = nodes[k].is_non_voting,
					.can_probe = on_probe != NULL,
					.is_drained = nodes[k].is_drained, .conn = conns[i][k]};
		registry_set_members(nodes[i].r, members, count, now);
	}
}

static inline void link_nodes(size_t a, size_t b)
{
	conns[a][b] = conns[b][a] = ++last_conn;
	announce_members();
}

static inline void link_all(void)
{
	for (size_t a = 0; a < NODES; a++)
		for (size_t b = 0; b < a; b++)
			link_nodes(a, b);
}

static inline void write_row(struct node *n, const struct registry_decision *d)
{
	size_t i = 0;

	while (n->disk[i].key[0] && strcmp(n->disk[i].key, d->key) != 0)
		assert_true(++i < DISK_ROWS);
	memcpy(n->disk[i].key, d->key, sizeof(d->key));
	(void)snprintf(n->disk[i].text, sizeof(n->disk[i].text), "%.*s", (int)d->text.len,
		d->text.len ? (const char *)d->text.at : "");
}

/* Either the message or its acknowledgement may be lost. */
static inline void deliver(size_t from, const struct registry_decision *d)
{
	bool ok = pick(100) >= loss_percent;

	messages++;
	for (size_t to = 0; ok && to < NODES; to++)
		if (conns[from][to] == d->conn) {
			ok = registry_receive(nodes[to].r, &nodes[from].id, d->conn, d->text, wall_of(to), now) == 0;
			if (ok && nodes[from].reads_answers)
				registry_read_answer(nodes[from].r, d->conn, registry_answer(nodes[to].r));
		}
	registry_sent(nodes[from].r, d->conn, ok && pick(100) >= loss_percent, now);
}

static inline void note_event(struct node *n, const struct registry_decision *d)
{
	n->events[d->kind]++;
	n->last[d->kind] = d->failover;
}

static inline void run_for(int64_t ms)
{
	mono_t end = mono_add_ms(now, ms), next = now;

	for (; mono_reached(next, end); now = mono_min(next, end)) {
		struct registry_decision d;
		bool was_busy = false;

		for (size_t i = 0; i < NODES; i++) {
			registry_tick(nodes[i].r, wall_of(i), now);
			for (; registry_next(nodes[i].r, now, &d); was_busy = true)
				if (d.kind == REGISTRY_SEND)
					deliver(i, &d);
				else if (d.kind == REGISTRY_STORE)
					write_row(&nodes[i], &d);
				else if (d.kind == REGISTRY_PROBE)
					on_probe(i, &d);
				else
					note_event(&nodes[i], &d);
		}
		next = was_busy ? now : MONO_NEVER;
		for (size_t i = 0; !was_busy && i < NODES; i++)
			next = mono_min(next, registry_deadline(nodes[i].r));
		assert_true(was_busy || mono_before(now, next));
	}
}

static inline void restart(size_t i, bool keeps_disk)
{
	struct node *n = &nodes[i];

	registry_free(n->r);
	n->r = registry_new(&n->id);
	if (!keeps_disk)
		memset(n->disk, 0, sizeof(n->disk));
	for (size_t k = 0; k < DISK_ROWS; k++)
		if (n->disk[k].text[0])
			assert_ok(registry_load(n->r, bytes_str(n->disk[k].text), wall_of(i), now));
	for (size_t k = 0; k < NODES; k++)
		if (conns[i][k])
			conns[i][k] = conns[k][i] = ++last_conn;
	announce_members();
}

static inline int set_up(void **state)
{
	(void)state;
	memset(nodes, 0, sizeof(nodes));
	memset(conns, 0, sizeof(conns));
	loss_percent = messages = 0;
	now = (mono_t){NS_PER_SEC};
	for (unsigned i = 0; i < NODES; i++) {
		nodes[i].id = make_id(i);
		nodes[i].is_member = nodes[i].is_online = true;
		nodes[i].r = registry_new(&nodes[i].id);
	}
	announce_members();
	return 0;
}

static inline int tear_down(void **state)
{
	(void)state;
	for (size_t i = 0; i < NODES; i++)
		registry_free(nodes[i].r);
	return 0;
}

#define REPORT(i, ...) assert_ok(registry_report(nodes[i].r, "web", &(struct report){__VA_ARGS__}, wall_of(i), now))

/* `holder` NODES means none. */
static inline void set_lease(size_t holder, uint64_t token, int64_t left_ms)
{
	const struct registry_lease lease = {
		.holder = holder < NODES ? nodes[holder].id : PEER_ID_NONE, .token = token, .left_ms = left_ms};

	for (size_t i = 0; i < NODES; i++)
		registry_set_lease(nodes[i].r, "web", &lease, now);
}

static inline struct registry_view view_at(size_t i)
{
	struct registry_view v;

	assert_true(registry_get(nodes[i].r, "web", now, &v));
	return v;
}

static inline struct registry_candidate candidate_at(size_t i, size_t of)
{
	struct registry_candidate c;

	assert_true(registry_find_candidate(nodes[i].r, "web", &nodes[of].id, now, &c));
	return c;
}

/* Node 0 runs the service under token 10, and node 1 is its standby. */
static inline void start_service(void)
{
	link_all();
	REPORT(0, .state = REPORT_STANDBY);
	REPORT(1, .state = REPORT_STANDBY);
	run_for(1000);
	set_lease(0, 10, 0);
	REPORT(0, .state = REPORT_RUNNING, .token = 10);
	run_for(1000);
	assert_int_equal(view_at(4).level, REGISTRY_LEVEL_OK);
}

#endif
