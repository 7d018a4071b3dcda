/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/scheduler.h"

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/mesh/relay_state.h"

#include <assert.h>
#include <stdlib.h>

#define FIRST_MS             50     /* the smaller ID makes its first dial within this time */
#define LATER_MS             300    /* the larger ID waits this much longer */
#define REDIAL_MS            100    /* after a loss, before 50 % jitter */
#define REDIAL_OVERLOADED_MS 10000  /* on an overloaded host, a handshake delays other connections */
#define DIALS_OVERLOADED_MAX 4      /* concurrent dials on such a host; further ones wait */
#define MINOR_DIALS_MAX      7      /* concurrent dials, beyond which one to a non-voting member waits; see must_yield() */
#define MINOR_RETRY_MS       2000   /* it waits for up to twice this time, repeatedly */
#define FORMING_CONNS        4      /* so many connections suffice while a large cluster forms */
#define POSTPONE_MS          10000  /* a dial that can wait is postponed by up to twice this time, repeatedly */
#define BUSY_MS              100    /* the retry interval while all slots are in use */
#define LATE_MS              20     /* a timer that fires so late shows a lack of CPU time; see must_pace() */
#define PACED_MS             1000   /* for how long that counts */
#define DIALS_PACED_MAX      2      /* concurrent dials meanwhile; further ones wait */
#define UNTRIED_MS           1000   /* the pause after a dial that ended without trying an address */
#define OPEN_CONNS_MAX       16     /* a non-member stops dialling when it has so many connections */
#define SEED_DIALS_MAX       8      /* concurrent dials to seeds; further ones wait */
#define ISOLATED_MS_MIN      1000   /* an isolated node resolves its entries again after this time */
#define ISOLATED_MS_MAX      5000   /* the time doubles up to this, and the retries continue */
#define RESOLVE_IDLE_MS      600000 /* the interval of the resolve timer while no peer is missing */
#define BACKUP_LATER_MS      400    /* the larger ID waits for the smaller one, which hears of the suspicion too */
#define BACKUP_BURST         16     /* backup dials are rate limited, because half of a cluster may vanish at once */
#define BACKUP_EACH_MS       50

void scheduler_init(struct scheduler *s, const struct peer_id *self, struct rng *rng)
{
	*s = (struct scheduler){.self = *self, .rng = rng};
}

void scheduler_deinit(struct scheduler *s)
{
	for (size_t i = 0; i < CORE_DIALS_MAX; i++)
		free(s->dials[i].seed);
	addrs_deinit(&s->seeds);
	free(s->mismatch.addr);
	s->mismatch.addr = NULL;
}

void scheduler_peer_init(struct scheduler_peer *p, const struct peer_id *id, struct address_book *book)
{
	*p = (struct scheduler_peer){.id = id, .book = book};
}

/* ---- slots ---- */

static struct scheduler_dial *find_free_slot(struct scheduler *s, bool is_overloaded)
{
	if (is_overloaded && s->dial_count >= DIALS_OVERLOADED_MAX)
		return NULL;
	for (size_t i = 0; i < CORE_DIALS_MAX; i++)
		if (!s->dials[i].id)
			return &s->dials[i];
	return NULL;
}

static struct scheduler_dial *find_dial(struct scheduler *s, uint64_t id)
{
	for (size_t i = 0; id && i < CORE_DIALS_MAX; i++)
		if (s->dials[i].id == id)
			return &s->dials[i];
	return NULL;
}

/* The number with which the dial marks its addresses as busy. */
static uint8_t slot_number(const struct scheduler *s, const struct scheduler_dial *d)
{
	_Static_assert(CORE_DIALS_MAX < UINT8_MAX, "an address stores the number of its dial in one byte");
	return (uint8_t)(d - s->dials + 1);
}

static struct addrs *addrs_of(struct scheduler *s, struct scheduler_peer *p)
{
	return p ? &p->book->addrs : &s->seeds;
}

/* Occupies the slot `d` for the addresses in `take_order`, and returns the order. Frees an empty one instead. */
static struct core_dial *begin_dial(
	struct scheduler *s, struct scheduler_dial *d, struct scheduler_peer *p, struct core_dial *take_order)
{
	assert(!d->id && s->dial_count < CORE_DIALS_MAX && take_order->count <= CORE_DIAL_ADDRS_MAX);
	if (take_order->count == 0) {
		free(take_order);
		return NULL;
	}
	*d = (struct scheduler_dial){.id = ++s->last_id, .peer = p};
	if (!p)
		place_set(&d->seed, &take_order->addrs[0]);
	s->dial_count++;
	take_order->id = d->id;
	if (p) {
		take_order->peer = *p->id;
		p->dial_count++;
	}
	return take_order;
}

/* Dials the best free addresses of `p`, or the best seed. Returns NULL if none is free. */
static struct core_dial *begin_best(
	struct scheduler *s, struct scheduler_dial *d, struct scheduler_peer *p, size_t max, mono_t now)
{
	struct core_dial *order = xcalloc(1, sizeof(*order));

	order->count = addrs_take(addrs_of(s, p), slot_number(s, d), order->addrs, max, now);
	return begin_dial(s, d, p, order);
}

/* ---- peers ---- */

static bool goes_first(const struct scheduler *s, const struct scheduler_peer *p)
{
	return peer_id_cmp(&s->self, p->id) < 0;
}

static bool wants_primary(const struct scheduler_peer *p, const struct scheduler_facts *f)
{
	if (f->is_self || p->book->addrs.count == 0 || addrs_busy(&p->book->addrs) >= CORE_DIAL_ADDRS_MAX)
		return false;
	if (f->remote && (!f->is_broken || f->has_second))
		return false;
	if (f->is_member)
		return f->is_target;
	/* A standalone node does not dial back to peers that merely used it, such as the clients of its relay. */
	if (f->is_standalone && (f->is_contact || !address_book_has_independent_source(p->book)))
		return false;
	return f->open_conns < OPEN_CONNS_MAX;
}

static bool may_dial_second(const struct scheduler_peer *p, const struct scheduler_facts *f)
{
	assert(f->remote || !f->is_member_conn);
	return f->is_target && f->is_member_conn && !f->is_broken && !f->has_second && p->dial_count == 0;
}

static mono_t plan_upgrade(const struct scheduler *s, const struct scheduler_peer *p, const struct scheduler_facts *f)
{
	struct maddr remote;

	if (!may_dial_second(p, f))
		return MONO_NEVER;
	remote = place_get(f->remote);
	return upgrade_due_at(&p->upgrade, &p->book->addrs, &remote, f->up, goes_first(s, p));
}

static mono_t plan_backup(const struct scheduler_peer *p, const struct scheduler_facts *f)
{
	struct maddr remote;

	if (!may_dial_second(p, f) || p->backup_from.ns == MONO_ZERO.ns)
		return MONO_NEVER;
	remote = place_get(f->remote);
	return mono_max(backup_due_at(&p->book->addrs, &remote, f->up), p->backup_from);
}

mono_t scheduler_plan(struct scheduler *s, struct scheduler_peer *p, const struct scheduler_facts *f, mono_t now)
{
	if (!wants_primary(p, f))
		return mono_max(now, mono_min(plan_backup(p, f), plan_upgrade(s, p, f)));
	if (p->earliest.ns == MONO_ZERO.ns) {
		bool is_first = !f->is_member || goes_first(s, p);

		if (f->is_member && f->is_self_non_voting != f->is_non_voting)
			is_first = f->is_self_non_voting;
		p->earliest = mono_add_ms(
			now, is_first ? (int64_t)rng_below(s->rng, FIRST_MS) : rng_jitter(s->rng, LATER_MS, 25));
	}
	return mono_max(now, mono_max(addrs_free_at(&p->book->addrs), p->earliest));
}

/* While a large cluster forms, a few neighbours suffice to receive the heartbeats of all members. */
static bool can_wait(const struct scheduler *s, const struct scheduler_facts *f)
{
	return f->is_forming && !f->is_requested && f->member_conns > 0 &&
	       f->member_conns + s->dial_count >= FORMING_CONNS;
}

/* Hundreds of non-voting members may be switched off, and each dial to one lasts until its timeout. They must leave a slot,
 * and the transport's attempts for all its addresses, for a dial to a voter. */
static bool must_yield(const struct scheduler *s, const struct scheduler_facts *f)
{
	_Static_assert((MINOR_DIALS_MAX + 1) * CORE_DIAL_ADDRS_MAX <= CORE_DIALS_MAX, "a dial to a voter always fits");
	if (!f->is_non_voting || f->is_requested)
		return false;
	return s->dial_count >= (f->is_overloaded ? DIALS_OVERLOADED_MAX / 2 : MINOR_DIALS_MAX);
}

/* If many voters start on one busy host, their handshakes delay each other until each is repeated over TCP and by the
 * other side. A node that lacks CPU time therefore makes few at once, and only those that its quorum needs. */
static bool must_pace(const struct scheduler *s, const struct scheduler_facts *f, mono_t now)
{
	if (!f->awaits_many_voters || f->is_requested || mono_reached(s->paced_until, now))
		return false;
	return s->dial_count >= DIALS_PACED_MAX || s->dial_count >= f->voters_needed;
}

void scheduler_note_timer(struct scheduler *s, mono_t due_at, mono_t now)
{
	if (mono_since_ms(now, due_at) >= LATE_MS)
		s->paced_until = mono_add_ms(now, PACED_MS);
}

static struct core_dial *begin_second(struct scheduler *s, struct scheduler_dial *d, struct scheduler_peer *p,
	const struct scheduler_facts *f, bool is_backup, mono_t now)
{
	struct core_dial *order = xcalloc(1, sizeof(*order));
	struct maddr remote = place_get(f->remote);
	struct addrs *as = &p->book->addrs;

	if (is_backup) {
		order->count = backup_take(as, &remote, slot_number(s, d), order->addrs, CORE_DIAL_ADDRS_MAX, now);
	} else {
		order->count = upgrade_take(&p->upgrade, as, &remote, slot_number(s, d), order->addrs, now);
	}
	assert(order->count > 0); /* it was due */
	order = begin_dial(s, d, p, order);
	d->is_backup = is_backup;
	return order;
}

struct core_dial *scheduler_take_dial(struct scheduler *s, struct scheduler_peer *p, const struct scheduler_facts *f,
	mono_t now, mono_t *ret_retry_at)
{
	struct scheduler_dial *d = find_free_slot(s, f->is_overloaded);
	bool is_primary = wants_primary(p, f);
	bool is_backup = !is_primary && mono_reached(plan_backup(p, f), now);
	bool is_upgrade = !is_primary && !is_backup;
	struct core_dial *order = NULL;

	*ret_retry_at = MONO_NEVER;
	if (is_upgrade && !mono_reached(plan_upgrade(s, p, f), now))
		return NULL;
	if ((is_upgrade && f->is_overloaded) || can_wait(s, f)) {
		*ret_retry_at = mono_add_ms(now, rng_jitter(s->rng, POSTPONE_MS, 100));
	} else if (must_yield(s, f)) {
		*ret_retry_at = mono_add_ms(now, 1 + rng_jitter(s->rng, MINOR_RETRY_MS, 100));
	} else if (!d || (!is_backup && must_pace(s, f, now))) {
		*ret_retry_at = mono_add_ms(now, rng_jitter(s->rng, BUSY_MS, 50));
	} else if (is_backup && !bucket_take(&s->backup_rate, BACKUP_BURST, BACKUP_EACH_MS, now)) {
		*ret_retry_at = bucket_ready(&s->backup_rate, BACKUP_BURST, BACKUP_EACH_MS);
	} else if (!is_primary) {
		order = begin_second(s, d, p, f, is_backup, now);
	} else {
		order = begin_best(s, d, p, CORE_DIAL_ADDRS_MAX - addrs_busy(&p->book->addrs), now);
		if (!order)
			*ret_retry_at = scheduler_plan(s, p, f, now);
	}
	return order;
}

void scheduler_note_loss(struct scheduler *s, struct scheduler_peer *p, bool is_overloaded, mono_t now)
{
	int64_t wait_ms = rng_jitter(s->rng, is_overloaded ? REDIAL_OVERLOADED_MS : REDIAL_MS, 50);

	p->earliest = mono_add_ms(now, goes_first(s, p) ? wait_ms : wait_ms + LATER_MS);
}

void scheduler_set_earliest(struct scheduler_peer *p, mono_t at)
{
	p->earliest = at;
}

void scheduler_wake(struct scheduler_peer *p, mono_t now)
{
	addrs_wake(&p->book->addrs, now);
	p->earliest = now;
}

bool scheduler_request_backup(const struct scheduler *s, struct scheduler_peer *p, mono_t now)
{
	if (p->backup_from.ns != MONO_ZERO.ns)
		return false;
	p->backup_from = goes_first(s, p) ? now : mono_add_ms(now, BACKUP_LATER_MS);
	return true;
}

void scheduler_cancel_backup(struct scheduler_peer *p)
{
	p->backup_from = MONO_ZERO;
}

bool scheduler_allow_unauthenticated(
	struct scheduler *s, const struct scheduler_peer *p, const struct maddr *addr, mono_t now)
{
	return !addrs_find(&p->book->addrs, addr) &&
	       bucket_take(&s->unauthenticated_rate, CORE_LOOSE_BURST, CORE_LOOSE_MS, now);
}

/* ---- seeds ---- */

void scheduler_add_seed(struct scheduler *s, const struct maddr *addr, enum core_addr_from from, mono_t now)
{
	struct maddr a = *addr;
	struct peer_id ignored;

	(void)maddr_split_peer(&a, &ignored);
	(void)addrs_add(&s->seeds, &a, from, now); /* it may be known already */
}

void scheduler_drop_configured_seeds(struct scheduler *s)
{
	addrs_drop_from(&s->seeds, CORE_ADDR_CONFIG);
}

bool scheduler_withdraw_address(struct scheduler *s, struct scheduler_peer *p, const struct maddr *addr)
{
	const struct addr *a = addrs_find(addrs_of(s, p), addr);

	if (!a || (a->from != CORE_ADDR_CONFIG && a->from != CORE_ADDR_DNS))
		return false;
	addrs_drop(addrs_of(s, p), addr);
	return true;
}

void scheduler_postpone_seed(struct scheduler *s, const struct maddr *remote, mono_t now)
{
	struct addr *a = addrs_find(&s->seeds, remote);

	if (a)
		a->free_at = mono_max(a->free_at, mono_add_ms(now, SCHEDULER_SEARCH_MS));
}

struct core_dial *scheduler_take_seed(struct scheduler *s, bool is_overloaded, mono_t now)
{
	struct scheduler_dial *d = find_free_slot(s, is_overloaded);

	return d && addrs_busy(&s->seeds) < SEED_DIALS_MAX ? begin_best(s, d, NULL, 1, now) : NULL;
}

mono_t scheduler_plan_seeds(const struct scheduler *s, mono_t now)
{
	return mono_max(addrs_free_at(&s->seeds), mono_add_ms(now, BUSY_MS));
}

bool scheduler_take_resolve(struct scheduler *s, bool is_searching, mono_t now, mono_t *ret_next_at)
{
	bool is_due = is_searching || !s->has_resolved;

	*ret_next_at = mono_add_ms(now, rng_jitter(s->rng, is_searching ? SCHEDULER_SEARCH_MS : RESOLVE_IDLE_MS, 10));
	s->has_resolved = true;
	return is_due;
}

mono_t scheduler_plan_isolated(struct scheduler *s, bool is_isolated, mono_t now)
{
	if (!is_isolated) {
		s->isolated_wait_ms = 0;
		return MONO_NEVER;
	}
	s->isolated_wait_ms = s->isolated_wait_ms ? 2 * s->isolated_wait_ms : ISOLATED_MS_MIN;
	if (s->isolated_wait_ms > ISOLATED_MS_MAX)
		s->isolated_wait_ms = ISOLATED_MS_MAX;
	return mono_add_ms(now, s->isolated_wait_ms);
}

void scheduler_force_resolve(struct scheduler *s)
{
	s->has_resolved = false;
}

/* ---- results ---- */

/* Returns NULL unless `d` is the dial of a seed that is still listed. */
static struct addr *find_seed(struct scheduler *s, const struct scheduler_dial *d)
{
	struct maddr seed;

	if (!d || d->peer)
		return NULL;
	seed = place_get(d->seed);
	return addrs_find(&s->seeds, &seed);
}

struct scheduler_peer *scheduler_find_peer(struct scheduler *s, uint64_t dial)
{
	struct scheduler_dial *d = find_dial(s, dial);

	return d ? d->peer : NULL;
}

bool scheduler_note_success(struct scheduler *s, uint64_t dial, struct scheduler_peer *p, const struct maddr *remote,
	wall_t wall, mono_t now)
{
	struct scheduler_dial *d = find_dial(s, dial);
	struct addr *seed = find_seed(s, d);

	if (d)
		d->has_connected = true;
	if (seed)
		addr_good(seed, wall);
	address_book_note_reached(p->book, remote, wall, now);
	if (maddr_kind(remote) == MADDR_QUIC)
		upgrade_note_success(&p->upgrade);
	return d && d->is_backup;
}

void scheduler_note_self(struct scheduler *s, uint64_t dial, wall_t wall, mono_t now)
{
	struct addr *seed = find_seed(s, find_dial(s, dial));

	/* The seed stays listed with a growing backoff. If it were dropped, DNS would add it again without one. */
	if (seed)
		addr_failed(seed, P2P_ERR_EXISTS, CORE_AT_READY, s->rng, wall, now);
}

void scheduler_note_failure(
	struct scheduler *s, uint64_t dial, const struct scheduler_failure *f, wall_t wall, mono_t now)
{
	struct scheduler_dial *d = find_dial(s, dial);
	struct addrs *as = d ? addrs_of(s, d->peer) : NULL;
	struct addr *a = as ? addrs_find(as, f->addr) : NULL;

	if (!a)
		return;
	assert(d->peer || (!f->is_awaited_relay && !f->is_connected));
	if (f->err == P2P_ERR_MISMATCH && d->peer) { /* the address now belongs to another peer */
		place_set(&s->mismatch.addr, f->addr);
		s->mismatch.expected = *d->peer->id;
		s->mismatch.at = wall;
		addrs_drop(as, f->addr);
	} else {
		addr_failed(a, f->err, f->stage, s->rng, wall, now);
		if (f->is_awaited_relay && mono_before(mono_add_ms(now, RELAYS_BACKOFF_MS_MAX), a->free_at))
			a->free_at = mono_add_ms(now, rng_jitter(s->rng, RELAYS_BACKOFF_MS_MAX, 25));
	}
	if (f->is_connected)
		addrs_clear_recent_failures(as); /* the dial only looked for a better path */
}

enum scheduler_result scheduler_end_dial(struct scheduler *s, uint64_t dial, mono_t now)
{
	struct scheduler_dial *d = find_dial(s, dial);
	struct addr *seed = find_seed(s, d);
	struct scheduler_peer *p;
	bool has_failed;

	if (!d)
		return SCHEDULER_UNKNOWN_DIAL;
	p = d->peer;
	has_failed = !d->has_connected;
	assert(s->dial_count > 0 && (!p || p->dial_count > 0));
	/* An address that was not tried has no backoff, so without a pause the next dial would follow at once. */
	if (p) {
		p->dial_count--;
		addrs_release(&p->book->addrs, slot_number(s, d));
		if (has_failed && mono_reached(addrs_free_at(&p->book->addrs), now))
			p->earliest = mono_max(p->earliest, mono_add_ms(now, UNTRIED_MS));
	} else if (seed) {
		seed->busy = 0;
		if (has_failed && mono_reached(seed->free_at, now))
			seed->free_at = mono_add_ms(now, UNTRIED_MS);
	}
	free(d->seed);
	*d = (struct scheduler_dial){0};
	s->dial_count--;
	return has_failed ? SCHEDULER_FAILED : SCHEDULER_CONNECTED;
}
