/* SPDX-License-Identifier: Apache-2.0 */
/* town_reach.c: checks that no node is wrongly `healthy` (reliability.md 3.4, invariant 4).
 *
 * The state of the network and of the processes determines which nodes reach each other, directly or through a third.
 * That gives the time by which each node must have left `healthy`. The time changes only with the network, a process or
 * a snapshot, so it can be checked after every event. */
#include "proto/base/mem.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/town_parts.h"

#include <assert.h>
#include <stdlib.h>

#define SILENT_MS 4500  /* cut off, frozen, without power, or restarting as announced */
#define KILLED_MS 1000  /* its process ended, and the network path to it works */
#define DIGEST_MS 60000 /* beyond a full mesh: two heartbeat intervals */
#define ASK_MS        1400  /* until a node pulls from a new peer that sends no heartbeat */
#define SLACK_MS  1     /* a timer fires just after its deadline */
#define NEVER_REACHED ((mono_t){INT64_MIN / 2})
#define LARGE     128  /* above this number of nodes, reachability is recomputed at intervals */
#define LARGE_MS  1000 /* that interval, which delays the check by as much */
#define ROW       ((NET_HOSTS_MAX + 63) / 64)

struct pair {
	bool reach;
	bool has_path;   /* the network connects them, whatever their snapshots say */
	bool has_connected;     /* and they have had a connection since */
	bool listed;  /* the first node's snapshot lists both */
	bool votes;   /* and the second as a voter */
	bool killed;  /* the second node's process ended, which must be detected quickly */
	bool queues;  /* the second node is frozen, and requests of the first wait in its socket buffer */
	mono_t queued_until; /* when that last ended */
	mono_t until; /* while they do not reach each other: the last time that they did */
};

struct town_reach {
	bool dirty;
	struct pair *pairs; /* nodes x nodes */
	uint64_t (*direct)[ROW]; /* for each node, a bitmap of the nodes that it reaches directly */
	uint64_t (*transitive)[ROW];    /* the same; beyond a full mesh, through any number of other nodes */
	mono_t updated_at;
	mono_t *deadlines;       /* for each node, the time after which it must not be healthy */
	mono_t first_deadline;
	mono_t *relied_until; /* for each node, when it last relied on forwarded heartbeats; MONO_NEVER if it does */
	mono_t *times; /* scratch space for sorting */
};

void town_reach_begin(struct town *t)
{
	size_t n = t->o.nodes;
	struct town_reach *r = xcalloc(1, sizeof(*r));

	r->pairs = xcalloc(n * n, sizeof(*r->pairs));
	r->direct = xcalloc(n, sizeof(*r->direct));
	r->transitive = xcalloc(n, sizeof(*r->transitive));
	r->updated_at = NEVER_REACHED;
	r->deadlines = xcalloc(n, sizeof(*r->deadlines));
	r->relied_until = xcalloc(n, sizeof(*r->relied_until));
	r->times = xcalloc(n, sizeof(*r->times));
	r->dirty = true;
	for (size_t i = 0; i < n; i++)
		r->relied_until[i] = NEVER_REACHED;
	for (size_t i = 0; i < n * n; i++)
		r->pairs[i].until = r->pairs[i].queued_until = NEVER_REACHED;
	t->reach = r;
}

void town_reach_end(struct town *t)
{
	free(t->reach->pairs);
	free(t->reach->direct);
	free(t->reach->transitive);
	free(t->reach->deadlines);
	free(t->reach->relied_until);
	free(t->reach->times);
	free(t->reach);
}

void town_reach_changed(struct town *t)
{
	t->reach->dirty = true;
}

void town_reach_anew(struct town *t, unsigned node)
{
	for (unsigned i = 0; i < t->o.nodes; i++)
		t->reach->pairs[node * t->o.nodes + i].until = NEVER_REACHED;
	t->reach->dirty = true;
}

/* After an address change, the old connections are useless, and a kernel cannot report a killed process. */
void town_reach_moved(struct town *t, unsigned node)
{
	unsigned n = t->o.nodes;

	for (unsigned i = 0; i < n; i++) {
		struct pair *from = &t->reach->pairs[node * n + i], *to = &t->reach->pairs[i * n + node];

		from->has_connected = from->killed = to->has_connected = to->killed = false;
	}
	t->reach->dirty = true;
}

static bool is_running(const struct town *t, unsigned i)
{
	return t->nodes[i].up && !net_is_frozen(t->net, i);
}

/* A removed node learns of its removal on the first connection, which may take a few dials. */
void town_reach_met(struct town *t, unsigned node, unsigned other)
{
	struct pair *p = &t->reach->pairs[node * t->o.nodes + other];

	if (t->o.unchecked || p->has_connected || !p->has_path)
		return;
	p->has_connected = true;
	p->until = town_now(t);
	t->reach->dirty |= !p->reach; /* otherwise no deadline changes */
}

/* A node whose snapshot omits `who` does not accept it. A node without a snapshot does. */
static bool is_known_to(const struct town *t, unsigned who, unsigned to)
{
	return !core_snapshot(t->nodes[to].core) || core_is_member(t->nodes[to].core, &t->nodes[who].id);
}

/* A ping and its response can pass at different times, without a moment at which the path works in both directions. */
void town_reach_answered(struct town *t, unsigned node, unsigned other, mono_t sent_at)
{
	struct pair *p = &t->reach->pairs[node * t->o.nodes + other];

	if (t->o.unchecked || p->reach || !mono_before(p->until, sent_at))
		return;
	if (t->nodes[other].up && !is_known_to(t, node, other)) /* it also responds to a node that it has removed */
		return;
	p->until = sent_at;
	t->reach->dirty = true;
}

/* A node that resumes responds to the requests that arrived while it was frozen, even if later ones are cut off. */
static void note_queued_requests(struct town *t, struct pair *p, unsigned a, unsigned b)
{
	bool queues = is_running(t, a) && t->nodes[b].up && !is_running(t, b) && !net_is_cut(t->net, a, b);

	if (p->queues && !queues)
		p->queued_until = town_now(t);
	p->queues = queues;
	if (is_running(t, b) && mono_cmp(t->nodes[b].thawed, town_now(t)) == 0 && !net_is_cut(t->net, b, a))
		p->until = mono_max(p->until, p->queued_until);
}

static bool is_voter_for(const struct town *t, unsigned member, unsigned node)
{
	const struct snapshot *s = core_snapshot(t->nodes[node].core);

	return s->non_voting_count == 0 || snapshot_is_voter(s, &t->nodes[member].id);
}

/* A non-voting member also counts the heartbeats that its new peer has received just before. */
static void inherit_heartbeats(struct town *t, unsigned node, unsigned peer)
{
	for (unsigned i = 0; i < t->o.nodes; i++) {
		struct pair *ours = &t->reach->pairs[node * t->o.nodes + i];
		const struct pair *theirs = &t->reach->pairs[peer * t->o.nodes + i];

		ours->until = mono_max(ours->until, theirs->reach ? town_now(t) : theirs->until);
	}
}

/* A peer that was itself removed reports a removal only when it is asked. A cut before that counts as silence. */
static bool is_asking_non_member(struct town *t, const struct pair *p, unsigned peer)
{
	return !town_lists(t, peer, peer) && t->nodes[peer].up && mono_since_ms(town_now(t), p->until) < ASK_MS;
}

static void update_direct(struct town *t)
{
	unsigned n = t->o.nodes;

	for (unsigned a = 0; a < n; a++)
		for (unsigned b = 0; b < n; b++) {
			struct pair *p = &t->reach->pairs[a * n + b];
			bool has_path = is_running(t, a) && is_running(t, b) && !net_is_cut(t->net, a, b) &&
				     !net_is_cut(t->net, b, a);

			if (has_path && is_known_to(t, a, b) && is_known_to(t, b, a))
				t->reach->direct[a][b / 64] |= UINT64_C(1) << b % 64;
			else
				t->reach->direct[a][b / 64] &= ~(UINT64_C(1) << b % 64);
			bool listed = is_running(t, a) && core_is_member(t->nodes[a].core, &t->nodes[a].id) &&
				      core_is_member(t->nodes[a].core, &t->nodes[b].id);
			bool votes = listed && is_voter_for(t, b, a);

			note_queued_requests(t, p, a, b);
			p->has_connected &= has_path && p->has_path && (p->listed || !listed);
			/* The time limit restarts, because a removed node must first be notified and an added one must
			 * connect. */
			if ((has_path && !p->has_path) || (listed && !p->listed))
				p->until = town_now(t);
			if (votes && !p->votes) /* a member is probed at the rate of a voter only from its promotion on */
				p->until = town_now(t);
			if (has_path && !p->has_path && listed && !is_voter_for(t, a, a))
				inherit_heartbeats(t, a, b);
			if (!has_path && p->has_path && is_asking_non_member(t, p, b))
				p->until = town_now(t);
			p->votes = votes;
			p->has_path = has_path;
			p->listed = listed;
		}
}

static bool is_direct(const struct town *t, unsigned a, unsigned b)
{
	return t->reach->direct[a][b / 64] >> b % 64 & 1;
}

/* Beyond a full mesh, heartbeats are forwarded over any number of hops. */
static void update_transitive(struct town *t)
{
	for (unsigned by = 0; by < t->o.nodes; by++)
		for (unsigned a = 0; a < t->o.nodes; a++)
			for (unsigned k = 0; k * 64 < t->o.nodes &&
				(t->reach->transitive[a][by / 64] >> by % 64 & 1); k++)
				t->reach->transitive[a][k] |= t->reach->transitive[by][k];
}

static bool is_reached(const struct town *t, unsigned a, unsigned b)
{
	if (t->reach->transitive[a][b / 64] >> b % 64 & 1)
		return true;
	for (unsigned k = 0; k * 64 < t->o.nodes; k++)
		if (t->reach->direct[a][k] & t->reach->direct[b][k])
			return true;
	return false;
}

/* The kernel reports a killed process at once, unless its packet queues behind data that a partition has delayed. */
static bool is_kill_reported(struct town *t, unsigned a, unsigned b)
{
	mono_t settled_at = mono_add_ms(town_now(t), -15000);

	/* A non-voting member sends no port probes. */
	if (town_lists(t, a, a) && !snapshot_is_voter(core_snapshot(t->nodes[a].core), &t->nodes[a].id))
		return false;
	/* The kernel knows nothing of a connection from before a power loss. */
	if (!mono_before(t->nodes[b].powered_on, settled_at))
		return false;
	/* A liar may have announced a restart. */
	return is_running(t, a) && t->nodes[b].killed && !town_is_liar(t, b) && net_is_good(t->net) &&
		town_is_linked(t, a, b) &&
	       mono_before(*town_pair(t, a, b), settled_at);
}

static void update_pairs(struct town *t)
{
	unsigned n = t->o.nodes;

	for (unsigned a = 0; a < n; a++)
		for (unsigned b = 0; b < n; b++) {
			struct pair *p = &t->reach->pairs[a * n + b];
			bool reach = a != b && is_running(t, a) && is_running(t, b) && is_reached(t, a, b);

			if (p->reach && !reach) {
				p->until = town_now(t);
				p->killed = is_kill_reported(t, a, b);
			}
			/* A host that is partitioned at the same time cannot report it. */
			p->killed = p->killed && net_is_good(t->net) && !net_is_cut(t->net, a, b) &&
				    !net_is_cut(t->net, b, a);
			p->reach = reach;
		}
}

static int compare_latest_first(const void *a, const void *b)
{
	return mono_cmp(*(const mono_t *)b, *(const mono_t *)a);
}

static mono_t pair_deadline(const struct town *t, unsigned a, unsigned b, bool digests)
{
	const struct pair *p = &t->reach->pairs[a * t->o.nodes + b];
	int64_t ms = digests ? DIGEST_MS : p->killed ? KILLED_MS : SILENT_MS;
	/* A frozen node reports no state, so the time counts from when it resumed. */
	mono_t deadline = mono_add_ms(mono_max(p->until, t->nodes[a].thawed), ms);

	if (a == b || p->reach)
		return MONO_NEVER;
	/* A node that has just been promoted needs that time to try the voters itself. */
	if (!digests && !mono_is_never(t->reach->relied_until[a]))
		deadline = mono_max(deadline, mono_add_ms(t->reach->relied_until[a], SILENT_MS));
	return mono_add_ms(deadline, SLACK_MS + net_slowest_ms(t->net));
}

/* Whether the node counts voters because of forwarded heartbeats. */
static bool relies_on_heartbeats(const struct town *t, unsigned node, const struct snapshot *s)
{
	size_t limit = t->o.full_limit ? t->o.full_limit : 128;

	if (snapshot_voter_count(s) > limit)
		return true;
	return s->member_count > 4 * limit && !snapshot_is_voter(s, &t->nodes[node].id);
}

static mono_t healthy_deadline(struct town *t, unsigned node)
{
	const struct snapshot *s = core_snapshot(t->nodes[node].core);
	size_t count = 0;

	if (s && relies_on_heartbeats(t, node, s))
		t->reach->relied_until[node] = MONO_NEVER;
	else if (mono_is_never(t->reach->relied_until[node]))
		t->reach->relied_until[node] = town_now(t);
	for (size_t i = 0; s && i < s->member_count; i++) {
		int other = town_index_of(t, &s->members[i].peer);

		if (other >= 0 && !s->members[i].is_non_voting)
			t->reach->times[count++] = pair_deadline(t, node, (unsigned)other, relies_on_heartbeats(t, node, s));
	}
	if (!s || count <= snapshot_voter_count(s) / 2)
		return MONO_ZERO;
	/* The node may be healthy as long as more than half of the voters count. */
	qsort(t->reach->times, count, sizeof(mono_t), compare_latest_first);
	return t->reach->times[snapshot_voter_count(s) / 2];
}

static void update(struct town *t)
{
	struct town_reach *r = t->reach;

	r->dirty = false;
	r->updated_at = town_now(t);
	update_direct(t);
	memcpy(r->transitive, r->direct, t->o.nodes * sizeof(*r->transitive));
	if (t->o.nodes > (t->o.full_limit ? t->o.full_limit : 128))
		update_transitive(t);
	update_pairs(t);
	r->first_deadline = MONO_NEVER;
	for (unsigned i = 0; i < t->o.nodes; i++) {
		r->deadlines[i] = is_running(t, i) ? healthy_deadline(t, i) : MONO_NEVER;
		r->first_deadline = mono_min(r->first_deadline, r->deadlines[i]);
	}
}

bool town_has_majority(struct town *t, unsigned node)
{
	const struct snapshot *s = core_snapshot(t->nodes[node].core);
	size_t count = 0;

	if (t->reach->dirty)
		update(t);
	if (!s || !core_is_member(t->nodes[node].core, &t->nodes[node].id))
		return false;
	for (unsigned i = 0; i < t->o.nodes; i++)
		count += (i == node || is_direct(t, node, i)) && !town_is_liar(t, i) && town_holds(t, i, s) &&
			 snapshot_is_voter(s, &t->nodes[i].id);
	return 2 * count > snapshot_voter_count(s);
}

/* Prints which members the node counts, and when it last reached each. */
static void print_pairs(struct town *t, unsigned node)
{
	for (unsigned i = 0; i < t->o.nodes; i++)
		if (core_is_member(t->nodes[node].core, &t->nodes[i].id))
			print_message("node %u %s node %u, reached until %.3f s\n", node,
				town_sees(t, node, i) ? "counts" : "does not count", i,
				(double)(t->reach->pairs[node * t->o.nodes + i].reach || i == node
						? town_now(t)
						: t->reach->pairs[node * t->o.nodes + i].until)
						.ns / 1e9);
}

static void check_node(struct town *t, unsigned i, mono_t at)
{
	if (!is_running(t, i) || t->nodes[i].state != CORE_HEALTHY || !t->nodes[i].state_known ||
		!mono_before(t->reach->deadlines[i], at))
		return;
	print_pairs(t, i);
	town_broken(t, &t->nodes[i], "still healthy without a quorum after the deadline at %.3f s",
		(double)t->reach->deadlines[i].ns / 1e9);
}

void town_reach_check(struct town *t, mono_t next)
{
	struct town_reach *r = t->reach;

	if (t->o.unchecked)
		return;
	if (r->dirty && (t->o.nodes <= LARGE || mono_since_ms(town_now(t), r->updated_at) >= LARGE_MS))
		update(t);
	if (r->dirty) /* the cached deadlines are outdated */
		return;
	if (!mono_before(r->first_deadline, next))
		return;
	for (unsigned i = 0; i < t->o.nodes; i++)
		check_node(t, i, next);
}
