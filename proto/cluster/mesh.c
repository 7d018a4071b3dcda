/* SPDX-License-Identifier: Apache-2.0 */
/* mesh.c: whom to dial and when (p2pos.md section 5; R-38; features.md P-048 to P-050).
 *
 * A configured node wants a conn to each of its neighbours (neighbours.c).
 * An unconfigured node wants whoever it has an address of. Of two that want each other, the
 * one with the smaller ID dials a moment earlier, which spares most simultaneous dials.
 *
 * A member that leaves a question open may only have lost the way that its conn takes. So its other
 * addresses are dialled then, beside the conn (conns.c says which of the two stays). */
#include "proto/cluster/core_parts.h"

#include <assert.h>

#define FIRST_MS       50   /* the first dial of the smaller ID comes within this */
#define LATER_MS       300  /* …and of the larger one after this */
#define REDIAL_MS      100  /* after a loss, give or take half */
#define REDIAL_STARVED_MS 10000 /* …or so late where a handshake takes others their turn … */
#define DIALS_STARVED  4    /* …and so few are under way at once */
#define FIRST_LINKS    4    /* while a large cluster comes together; further dials, as those for a better conn, … */
#define PUT_OFF_MS     10000 /* … wait for up to twice as long, again and again */
#define BUSY_MS        100  /* all dials are taken: look again */
#define UNTRIED_MS     1000 /* a dial ended without trying anything: not at once again */
#define OPEN_LINKS_MAX 16   /* an unconfigured node dials until it has so many conns */
#define SEEDS_AT_ONCE  8
#define RESOLVE_MS     60000  /* while something is missing (P-048) */
#define RESOLVE_MS_MET 600000 /* while nothing is */
#define SPARE_BURST    16     /* members whose other addresses are dialled at once, further ones … */
#define SPARE_LATER_MS 400 /* the larger ID leaves it to the smaller one for so long, which hears of it from others, too */
#define SPARE_EACH_MS  50     /* … one each: half of a cluster may have vanished */

/* ---- whom ---- */

bool mesh_needs(const struct core *c)
{
	if (!c->configured || c->target_linked < c->target_count)
		return true;
	/* A silent conn stays until there is a better one. */
	list_each (node, &c->member_links) {
		const struct link *l = list_entry(node, struct link, order);

		if (link_is_broken(l) && l->peer->target)
			return true;
	}
	return false;
}

/* Is there an address that the peer did not merely announce itself? */
static bool has_configured_addr(const struct peer *p)
{
	for (size_t i = 0; i < p->addrs.count; i++)
		if (p->addrs.list[i]->from != CORE_ADDR_RECORD && p->addrs.list[i]->from != CORE_ADDR_IDENTIFY &&
			p->addrs.list[i]->from != CORE_ADDR_MDNS)
			return true;
	return false;
}

static bool wants_conn(const struct core *c, const struct peer *p)
{
	if (p->is_self || p->addrs.count == 0 || addrs_busy(&p->addrs) >= CORE_DIAL_ADDRS_MAX)
		return false;
	if (p->link && (!link_is_broken(p->link) || p->rival))
		return false;
	if (c->configured)
		return p->target;
	if (gate_is_standalone(c) && (p->is_contact || !has_configured_addr(p))) /* such as a relay client */
		return false;
	return c->class_count[CORE_OPEN] < OPEN_LINKS_MAX;
}

/* ---- when ---- */

/* Whether a second connection may be dialled (proto/mesh/second_path.h). */
static bool may_dial_second(const struct peer *p)
{
	return p->target && link_is_member(p->link) && !link_is_broken(p->link) && !p->rival && !p->dialling;
}

static mono_t upgrade_at(const struct core *c, const struct peer *p)
{
	struct maddr remote;

	if (!may_dial_second(p))
		return MONO_NEVER;
	remote = place_get(p->link->remote);
	return upgrade_due_at(&p->upgrade, &p->addrs, &remote, p->link->up, peer_id_cmp(&c->self, &p->id) < 0);
}

/* When the other addresses of a member that does not answer are dialled. */
static mono_t spare_at(const struct peer *p)
{
	struct maddr remote;

	if (!may_dial_second(p) || p->link->spare_from.ns == MONO_ZERO.ns)
		return MONO_NEVER;
	remote = place_get(p->link->remote);
	return mono_max(backup_due_at(&p->addrs, &remote, p->link->up), p->link->spare_from);
}

void mesh_spare(struct core *c, struct peer *p, mono_t now)
{
	if (p->link->spare_from.ns != MONO_ZERO.ns)
		return;
	p->link->spare_from = peer_id_cmp(&c->self, &p->id) < 0 ? now : mono_add_ms(now, SPARE_LATER_MS);
	mesh_plan(c, p, now);
}

void mesh_plan(struct core *c, struct peer *p, mono_t now)
{
	if (!wants_conn(c, p)) {
		timer_arm(&c->timers, &p->dial_timer, mono_max(now, mono_min(spare_at(p), upgrade_at(c, p))));
		return;
	}
	if (p->dial_from.ns == MONO_ZERO.ns)
		p->dial_from = mono_add_ms(now, !c->configured || peer_id_cmp(&c->self, &p->id) < 0
							? (int64_t)rng_below(c->rng, FIRST_MS)
							: rng_jitter(c->rng, LATER_MS, 25));
	timer_arm(&c->timers, &p->dial_timer,
		mono_max(now, mono_max(addrs_free_at(&p->addrs), p->dial_from)));
}

void mesh_plan_all(struct core *c, mono_t now)
{
	for (struct peer *p = c->peers; p; p = p->hh.next)
		mesh_plan(c, p, now);
	mesh_seeds(c, now);
}

void mesh_lost(struct core *c, struct peer *p, mono_t now)
{
	int64_t wait = rng_jitter(c->rng, detector_is_overloaded(&c->detector, now) ? REDIAL_STARVED_MS : REDIAL_MS, 50);

	if (peer_id_cmp(&c->self, &p->id) > 0)
		wait += LATER_MS;
	p->dial_from = mono_add_ms(now, wait);
	mesh_plan(c, p, now);
	lookup_schedule(c, now);
	if (mesh_needs(c))
		core_arm_by(c, TIMER_RESOLVE, mono_add_ms(now, RESOLVE_MS));
}

static struct dial *free_dial(struct core *c, mono_t now)
{
	if (c->dial_count >= DIALS_STARVED && detector_is_overloaded(&c->detector, now))
		return NULL;
	for (size_t i = 0; i < CORE_DIALS_MAX; i++)
		if (!c->dials[i].id)
			return &c->dials[i];
	return NULL;
}

static struct dial *find_dial(struct core *c, uint64_t id)
{
	for (size_t i = 0; id && i < CORE_DIALS_MAX; i++)
		if (c->dials[i].id == id)
			return &c->dials[i];
	return NULL;
}

static uint8_t number_of(const struct core *c, const struct dial *d)
{
	_Static_assert(CORE_DIALS_MAX < UINT8_MAX, "an address notes in a byte which dial has it");
	return (uint8_t)(d - c->dials + 1);
}

static void begin(struct core *c, struct dial *d, struct peer *p, struct core_dial *take_what)
{
	struct news *n;

	assert(!d->id && c->dial_count < CORE_DIALS_MAX);
	assert(take_what->count > 0 && take_what->count <= CORE_DIAL_ADDRS_MAX);
	*d = (struct dial){.id = ++c->dial_ids, .peer = p, .seed = take_what->addrs[0]};
	c->dial_count++;
	take_what->id = d->id;
	if (p) {
		take_what->peer = p->id;
		p->dialling++;
	}
	n = news_add(c, CORE_DIAL);
	n->d.peer = take_what->peer;
	n->dial = take_what;
	n->d.u.dial = take_what;
}

/* Begins a dial to what `from` has free; false when there is nothing. */
static bool begin_any(
	struct core *c, struct dial *d, struct peer *p, struct addrs *from, size_t max, mono_t now)
{
	struct core_dial *what = xcalloc(1, sizeof(*what));

	what->count = addrs_take(from, number_of(c, d), what->addrs, max, now);
	if (what->count == 0) {
		free(what);
		return false;
	}
	begin(c, d, p, what);
	return true;
}

static void upgrade(struct core *c, struct dial *d, struct peer *p, mono_t now)
{
	struct core_dial *what = xcalloc(1, sizeof(*what));
	struct maddr remote = place_get(p->link->remote);

	upgrade_take(&p->upgrade, &p->addrs, &remote, number_of(c, d), &what->addrs[0], now);
	what->count = 1;
	begin(c, d, p, what);
}

static void dial_spare(struct core *c, struct dial *d, struct peer *p, mono_t now)
{
	struct maddr remote = place_get(p->link->remote);
	struct core_dial *what = xcalloc(1, sizeof(*what));

	what->count = backup_take(&p->addrs, &remote, number_of(c, d), what->addrs, CORE_DIAL_ADDRS_MAX, now);
	begin(c, d, p, what);
	d->is_spare = true;
}

/* A few neighbours bring the heartbeats of all. Where many start at once the others come when that is done. */
static bool can_wait(const struct core *c, const struct peer *p, mono_t now)
{
	if (p->needed_at.ns != MONO_ZERO.ns && mono_since_ms(now, p->needed_at) < CORE_IDLE_MS)
		return false;
	return c->class_count[CORE_MEMBER] > 0 && c->class_count[CORE_MEMBER] + c->dial_count >= FIRST_LINKS &&
	       core_is_forming(c, now);
}

void mesh_dial_timer(struct core *c, struct peer *p, mono_t now)
{
	struct dial *d = free_dial(c, now);
	bool wanted = wants_conn(c, p), spare = !wanted && mono_reached(spare_at(p), now);

	if (!wanted && !spare && !mono_reached(upgrade_at(c, p), now))
		return;
	if ((!wanted && !spare && detector_is_overloaded(&c->detector, now)) || can_wait(c, p, now))
		timer_arm(&c->timers, &p->dial_timer, mono_add_ms(now, rng_jitter(c->rng, PUT_OFF_MS, 100)));
	else if (!d)
		timer_arm(&c->timers, &p->dial_timer,
			mono_add_ms(now, rng_jitter(c->rng, BUSY_MS, 50)));
	else if (spare && bucket_take(&c->spare_rate, SPARE_BURST, SPARE_EACH_MS, now))
		dial_spare(c, d, p, now);
	else if (spare)
		timer_arm(&c->timers, &p->dial_timer, bucket_ready(&c->spare_rate, SPARE_BURST, SPARE_EACH_MS));
	else if (!wanted)
		upgrade(c, d, p, now);
	else if (!begin_any(c, d, p, &p->addrs, CORE_DIAL_ADDRS_MAX - addrs_busy(&p->addrs), now))
		mesh_plan(c, p, now);
}

/* ---- bootstrap addresses without ID ---- */

static bool is_linked_at(const struct core *c, const struct addr *a)
{
	for (const struct link *l = c->links; l; l = l->hh.next)
		if (!l->closing && l->side == CONN_DIALER && l->remote->len == a->len &&
			memcmp(l->remote->at, a->at, a->len) == 0)
			return true;
	return false;
}

void mesh_seeds(struct core *c, mono_t now)
{
	size_t under_way = 0;

	if (c->seeds.count == 0 || !mesh_needs(c)) {
		core_arm(c, TIMER_SEEDS, MONO_NEVER);
		return;
	}
	/* Where we are connected already there is nothing new to find. */
	for (size_t i = 0; i < c->seeds.count; i++) {
		if (is_linked_at(c, c->seeds.list[i]))
			c->seeds.list[i]->free_at =
				mono_max(c->seeds.list[i]->free_at, mono_add_ms(now, RESOLVE_MS));
		under_way += c->seeds.list[i]->busy != 0;
	}
	while (under_way < SEEDS_AT_ONCE) {
		struct dial *d = free_dial(c, now);

		if (!d || !begin_any(c, d, NULL, &c->seeds, 1, now))
			break;
		under_way++;
	}
	core_arm(c, TIMER_SEEDS, mono_max(addrs_free_at(&c->seeds), mono_add_ms(now, BUSY_MS)));
}

void mesh_resolve(struct core *c, mono_t now)
{
	bool needs = mesh_needs(c);
	int64_t next = rng_jitter(c->rng, needs ? RESOLVE_MS : RESOLVE_MS_MET, 10);

	core_arm(c, TIMER_RESOLVE, mono_add_ms(now, next));
	if (needs || !c->resolved_once)
		(void)news_add(c, CORE_RESOLVE); /* has no details */
	c->resolved_once = true;
	mesh_seeds(c, now);
}

/* ---- what became of a dial ---- */

void mesh_reached(struct core *c, uint64_t dial, struct link *l, wall_t wall)
{
	struct dial *d = find_dial(c, dial);
	struct maddr remote = place_get(l->remote);
	struct peer *p = l->peer;
	struct addr *a;

	if (l->side != CONN_DIALER)
		return;
	if (d) {
		d->reached = true;
		l->is_spare = d->is_spare;
		if (!d->peer && (a = addrs_find(&c->seeds, &d->seed)))
			addr_good(a, wall);
	}
	(void)addrs_add(&p->addrs, &remote, CORE_ADDR_SEEN, l->up); /* known ones improve */
	a = addrs_find(&p->addrs, &remote);
	if (a)
		addr_good(a, wall);
	place_set(&p->reached_at, &remote);
	if (l->is_quic)
		upgrade_note_success(&p->upgrade);
}

void mesh_reached_self(struct core *c, uint64_t dial, wall_t wall, mono_t now)
{
	struct dial *d = find_dial(c, dial);
	struct addr *a = d && !d->peer ? addrs_find(&c->seeds, &d->seed) : NULL;

	/* It rests longer and longer, and stays known, so that DNS cannot bring it back fresh. */
	if (a)
		addr_failed(a, P2P_ERR_EXISTS, CORE_AT_READY, c->rng, wall, now);
}

void core_dial_failed(struct core *c, uint64_t dial, const struct maddr *addr, int err,
	enum core_stage stage, wall_t wall, mono_t now)
{
	struct dial *d = find_dial(c, dial);
	struct addrs *as = d ? (d->peer ? &d->peer->addrs : &c->seeds) : NULL;
	struct addr *a = as ? addrs_find(as, addr) : NULL;

	if (!a)
		return;
	if (err == P2P_ERR_MISMATCH && d->peer) {
		place_set(&c->mismatch_at, addr);
		c->mismatched = d->peer->id;
		c->mismatched_at = wall;
	}
	if (err == P2P_ERR_MISMATCH && d->peer)
		addrs_drop(as, addr); /* another peer lives there (p2pos.md section 5) */
	else
		addr_failed(a, err, stage, c->rng, wall, now);
	if (err != P2P_ERR_MISMATCH && d->peer)
		relays_limit_backoff(c, d->peer, a, now);
	if (d->peer && d->peer->link && !link_is_late(d->peer->link))
		addrs_clear_recent_failures(&d->peer->addrs); /* the dial only looked for a better path */
}

void core_dial_done(struct core *c, uint64_t dial, wall_t wall, mono_t now)
{
	struct dial *d = find_dial(c, dial);
	struct peer *p = d ? d->peer : NULL;

	if (!d)
		return;
	assert(c->dial_count > 0 && (!p || p->dialling > 0));
	if (p) {
		p->dialling--;
		addrs_release(&p->addrs, number_of(c, d));
		if (!d->reached && !p->link) {
			peer_note_failed_dial(p, now);
			narrow_note_failed_dial(p);
		}
		if (!d->reached && mono_reached(addrs_free_at(&p->addrs), now))
			p->dial_from = mono_max(p->dial_from, mono_add_ms(now, UNTRIED_MS));
	} else {
		struct addr *a = addrs_find(&c->seeds, &d->seed);

		if (a)
			a->busy = 0;
		if (a && !d->reached && mono_reached(a->free_at, now))
			a->free_at = mono_add_ms(now, UNTRIED_MS);
	}
	*d = (struct dial){0};
	c->dial_count--;
	if (p) {
		mesh_plan(c, p, now);
		peer_let_go(c, p);
	} else {
		mesh_seeds(c, now);
	}
	core_settle(c, wall, now);
}
