/* SPDX-License-Identifier: Apache-2.0 */
/* neighbours.c: to which members a node wants a conn (p2pos.md section 5).
 *
 * To all, or beyond mesh.full_limit members to the mesh.degree of them that a hash of both IDs favours: both ends compute the
 * same, so the choices meet. Beside them to whom it has something to say. Other conns, as the one by which it joined and
 * those of when the cluster was smaller, are ended by who dialled them, and that is no loss at either end.
 *
 * Neighbours are as good as drawn from all members. Who loses nearly all of them at once is cut off from nearly all others,
 * too, and nobody is left to tell it so (flood.c): what was passed on to it until then counts no longer. */
#include "proto/cluster/core_parts.h"

#include <sodium.h>

#define CUT_OFF_LOST 3 /* neighbours lost lately for each one that is left */
#define FORMING_MS    30000 /* who is missing for longer after a start, or after it was let in, is not about to come */

/* ---- who ---- */

static uint64_t pair_score(const struct core *c, const struct peer *p)
{
	static const uint8_t key[crypto_shorthash_KEYBYTES] = "p2pos mesh rdv.";
	bool first = peer_id_cmp(&c->self, &p->id) < 0;
	struct peer_id pair[2] = {first ? c->self : p->id, first ? p->id : c->self};
	uint8_t hash[crypto_shorthash_BYTES];
	uint64_t v;

	crypto_shorthash(hash, (const uint8_t *)pair, sizeof(pair), key);
	memcpy(&v, hash, sizeof(v));
	return v;
}

/* The value that exactly `degree` members reach. */
static uint64_t lowest_chosen_score(const struct core *c)
{
	uint64_t *best = xcalloc(c->degree, sizeof(*best)), least;
	size_t n = 0;

	assert(c->degree > 0);
	for (const struct peer *p = c->peers; p; p = p->hh.next) {
		uint64_t v;
		size_t i;

		if (!p->is_member || p->is_self)
			continue;
		v = pair_score(c, p);
		if (n == c->degree && v <= best[n - 1])
			continue;
		i = n < c->degree ? n++ : n - 1;
		for (; i > 0 && best[i - 1] < v; i--)
			best[i] = best[i - 1];
		best[i] = v;
	}
	least = n == c->degree ? best[n - 1] : 0;
	free(best);
	return least;
}

void neighbours_choose(struct core *c)
{
	bool full = !c->members.has_held || core_is_mesh(c);
	uint64_t least = full ? 0 : lowest_chosen_score(c);

	c->target_count = c->target_linked = c->needed_count = 0;
	for (struct peer *p = c->peers; p; p = p->hh.next) {
		bool is_other = c->configured && p->is_member && !p->is_self;
		bool is_chosen = is_other && (full || pair_score(c, p) >= least);

		p->is_needed &= is_other && !is_chosen;
		p->target = is_chosen || p->is_needed;
		c->needed_count += p->is_needed;
		c->target_count += p->target;
		c->target_linked += p->target && p->link;
	}
	assert(c->target_linked <= c->target_count);
}

bool core_is_forming(const struct core *c, mono_t now)
{
	return !core_is_mesh(c) && (probe_is_overloaded(c, now) || (8 * c->online < 7 * c->members.held.member_count &&
		mono_since_ms(now, mono_max(c->born, c->grown)) < FORMING_MS));
}

void core_need(struct core *c, const struct peer_id *member, mono_t now)
{
	struct peer *p = core_is_mesh(c) || !c->configured ? NULL : peer_find(c, member);

	if (!p || !p->is_member || p->is_self)
		return;
	p->needed_at = now;
	if (p->target && !p->link)
		mesh_plan(c, p, now); /* its dial may have been put off */
	if (p->target || c->needed_count >= c->conns_max / 4 * 3)
		return;
	p->target = p->is_needed = true;
	c->needed_count++;
	c->target_count++;
	c->target_linked += p->link != NULL;
	p->dial_from = now;
	mesh_plan(c, p, now);
	lookup_schedule(c, now);
}

bool core_is_on_call(const struct core *c, const struct peer_id *member)
{
	const struct peer *p = core_is_mesh(c) ? NULL : peer_find(c, member);

	return p && p->online && (!p->link || !p->link->identified) && (p->dialling || !addrs_last_failure(&p->addrs));
}

void core_conn_idle(struct core *c, uint64_t conn, wall_t wall, mono_t now)
{
	struct link *l = link_find(c, conn);
	struct peer *p = link_is_member(l) ? l->peer : NULL;

	if (!p || core_is_mesh(c) || p->rival || mono_since_ms(now, mono_max(l->up, p->needed_at)) < CORE_IDLE_MS)
		return;
	if (p->is_needed) {
		p->target = p->is_needed = false;
		c->needed_count--;
		c->target_count--;
		c->target_linked--;
	}
	/* Where the chosen ones cannot be reached the others hold the cluster together. Older versions would take the end for a
	 * death. */
	if (p->target || l->side != CONN_DIALER || 4 * c->target_linked < 3 * c->target_count || !(l->speaks & CORE_SPEAKS_ROLL))
		return;
	conn_give_up(c, l, CLOSE_IDLE, LOSS_NONE, now, wall, now);
	core_settle(c, wall, now);
}

/* ---- cut off ---- */

bool neighbours_are_overdue(const struct core *c, mono_t now)
{
	size_t overdue = 0;

	list_each (node, &c->by_heard)
		overdue += probe_is_overdue(c, list_entry(node, struct link, order), now);
	return 2 * overdue >= c->class_count[CORE_MEMBER];
}

void neighbours_review(struct core *c, wall_t wall, mono_t now)
{
	size_t left = 0, lost = 0;
	bool was_cut_off = c->cut_off_at.ns != MONO_ZERO.ns, is_cut_off;

	for (const struct peer *p = core_is_mesh(c) ? NULL : c->peers; p; p = p->hh.next) {
		if (link_is_member(p->link) && !p->link->silent)
			left++;
		else if (p->is_member && p->alive.loss != LOSS_NONE && !mono_before(p->alive.ended, p->alive.signed_at))
			lost += mono_since_ms(now, p->alive.ended) <= 2 * c->beat_ms; /* so long older signatures count */
	}
	/* New conns to others who are cut off do not end it. */
	is_cut_off = lost > 0 && (was_cut_off ? CUT_OFF_LOST * lost > left : lost >= CUT_OFF_LOST * left);
	if (is_cut_off)
		core_arm(c, TIMER_CUT_OFF, mono_add_ms(now, CORE_CLOSE_LOOK_MS));
	if (is_cut_off == was_cut_off)
		return;
	c->cut_off_at = is_cut_off ? now : MONO_ZERO;
	for (struct peer *p = c->peers; p; p = p->hh.next)
		core_recount(c, p, wall, now);
}
