/* SPDX-License-Identifier: Apache-2.0 */
/* town_check.c: the invariants of reliability.md 3.4, looked at after every event. */
#include "tests/lib/p2ptest.h"
#include "proto/cluster/restore.h"
#include "proto/cluster/trust.h"
#include "tests/lib/seeds.h"
#include "tests/lib/town_parts.h"

#include <stdio.h>
#include <stdlib.h>

#define LOOK_EVERY     16   /* views of a node between two looks at every member of it */
#define LOOK_ALWAYS    32   /* nodes; of more a view takes so long that not each event is followed by one */
#define RELAY_SLACK_MS 6000 /* between a signature and the instant that others give it */

void town_broken(struct town *t, const struct node *n, const char *fmt, ...)
{
	va_list ap;
	char text[512];

	va_start(ap, fmt);
	(void)vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	fail_msg("node %d at %.3f s: %s (trace %016llx)\nTo see it again: " SEEDS_AGAIN, n ? (int)n->index : -1,
		(double)town_now(t).ns / 1e9, text, (unsigned long long)t->trace, SEEDS_AGAIN_OF(t->o.seed));
	abort();
}

void town_fail(struct town *t, unsigned node, const char *why)
{
	town_broken(t, &t->nodes[node], "%s", why);
}

static void mix(struct town *t, const void *what, size_t len)
{
	const uint8_t *at = what;
	uint64_t word;

	for (; len >= sizeof(word); at += sizeof(word), len -= sizeof(word)) {
		memcpy(&word, at, sizeof(word));
		t->trace = (t->trace ^ word) * UINT64_C(0x9e3779b97f4a7c15);
		t->trace ^= t->trace >> 32;
	}
	while (len--)
		t->trace = (t->trace ^ *at++) * UINT64_C(0x100000001b3);
}

static void check_state(struct town *t, struct node *n, const struct core_state_change *s)
{
	if (n->state_known && s->prev != n->state)
		town_broken(t, n, "the state was %s, not %s", core_state_name(n->state),
			core_state_name(s->prev));
	if (!s->reason[0])
		town_broken(t, n, "a change of state without a reason");
	if (n->state_known && s->prev == s->next && strcmp(s->reason, n->reason) == 0)
		town_broken(t, n, "%s is told twice", s->reason);
	if (s->next == CORE_HEALTHY && 2 * s->voters_online <= s->voters)
		town_broken(t, n, "healthy with %zu of %zu", s->voters_online, s->voters);
	n->state_known = true;
	n->state = s->next;
	(void)snprintf(n->reason, sizeof(n->reason), "%s", s->reason);
}

static void check_list(struct town *t, struct node *n, const struct snapshot *s)
{
	struct snapshot_rules rules = {.cluster_id = "town",
		.system = system_keys_select(&n->system_keys, 0, &s->proof),
		.source = SNAPSHOT_STORED,
		.now = town_true_wall(t)};
	enum snapshot_reason reason;
	struct snapshot_stamp stamp = snapshot_stamp(s);

	if (snapshot_check(s, &rules, &reason))
		town_broken(t, n, "the list in force does not verify: %s",
			snapshot_reason_name(reason));
	if (!snapshot_check_description((struct snapshot *)s))
		town_broken(t, n, "the description in force does not verify");
	if (snapshot_stamp_cmp(&stamp, &n->disk.floor) > 0)
		town_broken(t, n, "a list is in force that is not on the disk");
}

/* For who looks into a seed: what the nodes of WATCH= decide, but for pokes and what they store by the way. */
static void show(struct town *t, const struct node *n, const struct core_decision *d)
{
	static const char *const names[CORE_ALERT + 1] = {[CORE_DIAL] = "dials", [CORE_CLOSE] = "closes", [CORE_GRANT] = "regrants",
		[CORE_PING] = "pings", [CORE_PULL] = "pulls from", [CORE_PUSH] = "pushes to", [CORE_SEND_HEARTBEAT] = "beats to",
		[CORE_SEND_DIGEST] = "passes heartbeats to", [CORE_SEND_SUSPECT] = "suspects",
		[CORE_SEND_INDIRECT] = "asks through",
		[CORE_SEND_LOST] = "shows a lost list to", [CORE_STATE] = "is", [CORE_MEMBER_UP] = "counts", [CORE_MEMBER_DOWN] = "misses",
		[CORE_MEMBERSHIP] = "has a list from", [CORE_PUSH_FAILED] = "has failed to push to", [CORE_PULL_REFUSED] = "refuses the list of"};

	if (!names[d->kind])
		return;
	if (d->kind == CORE_STATE)
		print_message("%10.3f   %u is %s: %s\n", (double)town_now(t).ns / 1e9, n->index, core_state_name(d->u.state.next), d->u.state.reason);
	else
		print_message("%10.3f   %u %s %d, conn %llu %s\n", (double)town_now(t).ns / 1e9, n->index, names[d->kind],
			town_index_of(t, &d->peer), (unsigned long long)d->conn, d->why ? d->why : "");
}

void town_check_decision(struct town *t, struct node *n, const struct core_decision *d)
{
	mono_t now = town_now(t);
	uint32_t head[3] = {n->index, (uint32_t)d->kind, (uint32_t)d->conn};

	if (n->index < 64 && (t->watched >> n->index & 1))
		show(t, n, d);
	mix(t, &now.ns, sizeof(now.ns));
	mix(t, head, sizeof(head));
	mix(t, d->peer.at, d->peer.len);
	if (d->why)
		mix(t, d->why, strlen(d->why));
	mix(t, d->json.at, d->json.len);
	if (d->kind == CORE_STATE)
		check_state(t, n, &d->u.state);
	if (d->kind == CORE_MEMBERSHIP) {
		check_list(t, n, d->u.membership.snapshot);
		if (n->state == CORE_UNCONFIGURED)
			n->taken_in = now;
	}
}

static void check_member(struct town *t, struct node *n, const struct core_member *m)
{
	int i = town_index_of(t, &m->peer);
	int64_t age_ms = wall_diff_ms(town_wall(t, n->index), m->last_seen);
	mono_t bytes = i < 0 ? MONO_ZERO : n->bytes_from[i];

	if (m->self && !m->online)
		town_broken(t, n, "its own row is offline");
	if (m->self || i < 0 || wall_is_zero(m->last_seen))
		return;
	/* Invariant 4: who counts has evidence not older than the timeout, unless we wake just now. */
	if (m->online && age_ms > 90001 && mono_before(n->thawed, town_now(t)))
		town_broken(t, n, "node %d counts with evidence %lld ms old", i, (long long)age_ms);
	/* Invariant 7: no evidence without a byte of it, or a signature of it. */
	if (age_ms + 1 < mono_since_ms(town_now(t), bytes) && !m->relayed && m->online)
		town_broken(t, n, "evidence of node %d is newer than its last byte", i);
	/* What does not count is for display: it is as exact as that member's clock was. */
	if (m->relayed && m->online && !t->nodes[i].up &&
		age_ms + RELAY_SLACK_MS < mono_since_ms(town_now(t), t->nodes[i].trouble))
		town_broken(t, n, "relayed evidence of node %d from after its death", i);
}

static void look_at_all(struct town *t, struct node *n, const struct core_view *v)
{
	struct snapshot_stamp held = v->snapshot ? snapshot_stamp(v->snapshot) : v->floor;
	struct core_member m;
	size_t online = 0;

	core_check(n->core);
	if (snapshot_stamp_cmp(&held, &v->floor) < 0)
		town_broken(t, n, "the list in force is below its floor");
	for (size_t i = 0; core_member_at(n->core, i, town_wall(t, n->index), town_now(t), &m);
		i++) {
		check_member(t, n, &m);
		online += m.online;
	}
	if (online != v->online)
		town_broken(t, n, "%zu members are online, but %zu are counted", online, v->online);
	/* Invariant 5: a conn of class member belongs to a member. */
	for (const struct wire *w = n->wires; w; w = w->next)
		if (w->up && core_conn_class(n->core, w->id) == CORE_MEMBER &&
			!core_is_member(n->core, &t->nodes[w->other].id))
			town_broken(t, n, "node %u is no member, but connected as one", w->other);
}

void town_check_node(struct town *t, struct node *n)
{
	struct core_view v;

	if (t->o.unchecked || (t->o.nodes > LOOK_ALWAYS && n->events++ % (t->o.nodes / 8) != 0))
		return;
	core_view(n->core, town_wall(t, n->index), town_now(t), &v);
	if (snapshot_stamp_cmp(&v.floor, &n->floor_seen) < 0)
		town_broken(t, n, "its floor fell");
	n->floor_seen = v.floor;
	if (v.state == CORE_HEALTHY && (2 * v.voters_online <= v.voters || !v.is_member))
		town_broken(t, n, "healthy with %zu of %zu", v.voters_online, v.voters);
	if (v.state == CORE_DEGRADED && 2 * v.voters_online > v.voters && v.outdated == CORE_UP_TO_DATE &&
		!core_is_unconfirmed(n->core) && !core_is_comparing_snapshots(n->core))
		town_broken(t, n, "degraded with %zu of %zu", v.voters_online, v.voters);
	if (v.conns_guest > (t->o.guests ? t->o.guests : 16) || v.conns_admin > CORE_ADMINS_MAX ||
		v.dials > CORE_DIALS_MAX || v.pending > JOIN_REQUESTS_MAX)
		town_broken(t, n, "a table is over its bound");
	/* After a thaw there are such; else timers are not armed for the past. */
	if (mono_before(core_deadline(n->core), town_now(t)) &&
		mono_before(n->trouble, town_now(t)))
		town_broken(t, n, "a deadline has passed unnoticed");
	if (n->looks++ % LOOK_EVERY == 0)
		look_at_all(t, n, &v);
}
