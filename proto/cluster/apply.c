/* SPDX-License-Identifier: Apache-2.0 */
/* apply.c: a list comes into force: who is a member is here, and only here, written into the
 * tables (features.md P-073 to P-075, P-180). */
#include "proto/cluster/core_parts.h"

#include <assert.h>

struct diff {
	struct peer_id *added, *removed; /* owned */
	size_t added_count, removed_count;
};

static struct peer *get_member(struct core *c, const struct peer_id *id)
{
	size_t strangers = c->stranger_count;
	struct peer *p;

	/* The bound on strangers is not one on members. */
	c->stranger_count = 0;
	p = peer_get(c, id);
	c->stranger_count += strangers;
	assert(p);
	return p;
}

static void set_role(struct core *c, struct peer *p, bool is_non_voting)
{
	if (p->online && p->is_non_voting != is_non_voting)
		c->voters_online = is_non_voting ? c->voters_online - 1 : c->voters_online + 1;
	p->is_non_voting = is_non_voting;
}

static void add_members(struct core *c, struct diff *d, mono_t now)
{
	const struct snapshot *s = &c->members.held;

	d->added = xcalloc(s->member_count + 1, sizeof(*d->added));
	free((void *)c->listed);
	c->listed = (struct peer **)xcalloc(s->member_count + 1, sizeof(*c->listed));
	c->list_generation++;
	c->member_peers = 0;
	for (size_t i = 0; i < s->member_count; i++) {
		struct peer *p;

		if (peer_id_is_none(&s->members[i].peer))
			continue;
		p = get_member(c, &s->members[i].peer);
		c->listed[i] = p;
		if (p->list_generation == c->list_generation)
			continue; /* a second spelling of it */
		p->list_generation = c->list_generation;
		p->listed_at = i;
		set_role(c, p, s->members[i].is_non_voting);
		c->member_peers++;
		if (p->is_member)
			continue;
		assert(c->stranger_count > 0);
		p->is_member = true;
		p->unchanged_since = now;
		gossip_add_member(&c->gossip, &p->id);
		if (!p->is_self)
			detector_add(&c->detector, &p->liveness);
		c->stranger_count--;
		d->added[d->added_count++] = p->id;
	}
}

static void remove_members(struct core *c, const struct snapshot *old, struct diff *d, wall_t wall)
{
	d->removed = xcalloc(old->member_count + 1, sizeof(*d->removed));
	for (size_t i = 0; i < old->member_count; i++) {
		struct peer *p = peer_find(c, &old->members[i].peer);

		if (!p || !p->is_member || p->list_generation == c->list_generation)
			continue;
		p->is_member = false;
		p->was_member = true;
		former_members_add(&c->former, &p->id, p->is_non_voting ? FORMER_NON_VOTING : FORMER_VOTING,
			gossip_find_label(&c->gossip, &p->id), wall, &c->events);
		set_role(c, p, false);
		detector_remove(&c->detector, &p->liveness);
		c->stranger_count++;
		buf_deinit(&p->record);
		gossip_remove_member(&c->gossip, &p->id, wall);
		d->removed[d->removed_count++] = p->id;
	}
	if (d->removed_count > 0)
		gossip_finish_removals(&c->gossip, wall);
	news_from_membership(c);
}

/* A connection that is open already is evidence, as of its last data. But a node that is not a member sends no probes,
 * so its own connections of that time may have been dead for long. */
static void adopt_links(struct core *c, bool has_joined, mono_t now)
{
	for (struct peer *p = c->peers; p; p = p->hh.next) {
		if (!p->is_member || !p->link || !(has_joined || p->liveness.path == PATH_NONE))
			continue;
		if (has_joined && mono_since_ms(now, p->link->heard) >= c->dead_ms / 2) {
			p->link->is_unproven = true;
			scheduler_set_earliest(&p->dialing, mono_add_ms(now, c->dead_ms / 4)); /* it answers sooner */
			detector_note_disconnect(&c->detector, &p->liveness, LOSS_EXPIRED, MONO_ZERO, now);
		}
		liveness_adopt_link(c, p->link, now);
	}
}

static void tell(struct core *c, struct diff *d)
{
	struct members *m = &c->members;
	struct news *n = news_add(c, CORE_MEMBERSHIP);

	n->d.peer = m->held_from;
	n->ids = d->added;
	n->more_ids = d->removed;
	n->d.u.membership = (struct core_membership){.snapshot = &m->held,
		.source = m->held_source,
		.from = m->held_from,
		.added_count = d->added_count,
		.removed_count = d->removed_count,
		.added = d->added,
		.removed = d->removed};
	if (m->held.odd_count)
		news_alert(c, "member_invalid", NULL,
			"%zu of the %zu membership entries can never be online: they are invalid or duplicate peer IDs",
			m->held.odd_count, m->held.member_count);
}

/* Those that joined the conns of members meet them now. */
static void meet_members(struct core *c, mono_t now, wall_t wall)
{
	list_each (node, &c->member_links) {
		struct link *l = list_entry(node, struct link, order);

		if (!l->identified)
			continue;
		beat_to(c, l, wall, now);
		lookup_note_conn(c, l, now);
		records_note_conn(c, l, now);
		metadata_compare(c, l);
	}
}

/* Who was a guest until now knows no cards, and we not its. */
static void greet_added(struct core *c, const struct diff *d)
{
	for (size_t i = 0; i < d->added_count; i++) {
		const struct peer *p = peer_find(c, &d->added[i]);

		if (p && p->link)
			metadata_compare(c, p->link);
	}
}

/* Removed ones that nothing holds on to are forgotten, once that is told. */
static void sweep(struct core *c, const struct diff *d)
{
	for (size_t i = 0; i < d->removed_count; i++) {
		struct peer *p = peer_find(c, &d->removed[i]);

		if (p)
			peer_let_go(c, p);
	}
}

void apply_held(struct core *c, const struct snapshot *old, wall_t wall, mono_t now)
{
	bool was_configured = c->configured;
	struct diff d = {0};

	add_members(c, &d, now);
	remove_members(c, old, &d, wall);
	if (c->members.held_source != SNAPSHOT_STORED) /* otherwise the stored names come first */
		metadata_apply_description(c, wall);
	c->configured = c->me->is_member;
	if (d.added_count > 0 && c->members.held_source != SNAPSHOT_STORED)
		c->grown = now;
	state_note_snapshot(c, was_configured && !c->configured);
	neighbours_choose(c);
	gate_review(c, wall, now);
	liveness_configure(c, now);
	adopt_links(c, c->configured && !was_configured, now);
	for (struct peer *p = c->peers; p; p = p->hh.next)
		liveness_count(c, p, wall, now);
	indirect_probe_missing(c, now);
	tell(c, &d);
	revocations_sync_all(c);
	mesh_plan_all(c, now);
	anti_entropy_schedule(c, now);
	snapshots_announce(c, wall, now);
	if (c->configured && was_configured)
		greet_added(c, &d);
	if (c->configured && !was_configured) {
		meet_members(c, now, wall);
		core_arm(c, TIMER_BEAT, mono_add_ms(now, rng_jitter(c->rng, c->beat_ms, 10)));
	}
	if (mesh_needs(c)) {
		core_arm_by(c, TIMER_RESOLVE, mono_add_ms(now, SCHEDULER_SEARCH_MS));
		lookup_schedule(c, now);
	}
	restore_note_change(c, old, wall, now);
	sweep(c, &d);
}
