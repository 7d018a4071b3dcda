/* SPDX-License-Identifier: Apache-2.0 */
/* spread.c: to whom a snapshot still has to go, and whom to ask for theirs (p2pos.md 3.1, 3.2, 3.5;
 * features.md P-070 to P-072, P-183).
 *
 * Who has a list from an admin pushes it to all members. Who has it from a member only says so, by a heartbeat, and a
 * moment later pushes it to those that have not said the same: else each would get it from everybody.
 *
 * Who dialled pulls first; what it learns makes it apply or push, so one question settles a pair.
 * Each member gets each snapshot pushed at most once; what gets lost is found by the pulls of
 * every 30 s. Whose heartbeat says that it holds the very same text is not asked for it.
 *
 * Who was removed while it was away still holds the old list, and takes those in it for its cluster,
 * which takes it for a guest. So a member that tells us no list is shown ours. If it takes it, it was
 * only a moment behind; if not, its presence counts for nothing here. The other side needs no memory of
 * former members: the list that it is shown proves that the guest was one, and it answers with its
 * own. */
#include "proto/cluster/core_parts.h"

#include <assert.h>

#include "proto/p2pos/exchange.h"

#define SYNC_MS      30000
#define AGAIN_MS     1000 /* after a question of a node that joins was not answered in time */
#define SILENT_DEADS 4    /* times dead_after: after so long without a byte it gives that conn up, and dials anew */
#define SAY_MS       300 /* that moment, and up to twice as long */
#define SYNC_FROM    3
#define LATE_FROM    32  /* members that are asked about a snapshot whose proof has expired */
#define PULLS_MAX    32  /* under way at once */
#define PULL_BURST   8   /* when conns come up together … */
#define PULL_EACH_MS 300 /* … the rest is asked one by one */

static void want_pull(struct core *c, struct link *l)
{
	if (l->pulling || l->pull_wanted || l->leaving || !(l->speaks & CORE_SPEAKS_PULL))
		return;
	l->pull_wanted = true;
	l->push_wanted = false;
	list_remove(&l->transfer);
	list_append(&c->pulls_wanted, &l->transfer);
}

static bool begin_pull(struct core *c, struct link *l)
{
	if (c->pulls >= PULLS_MAX)
		return false;
	assert(l->pull_wanted && !l->pulling);
	list_remove(&l->transfer);
	l->pull_wanted = false;
	l->pulling = true;
	c->pulls++;
	(void)news_link(c, CORE_PULL, l, NULL); /* has no details */
	return true;
}

void spread_pull_from(struct core *c, struct link *l, mono_t now)
{
	(void)now;
	want_pull(c, l);
	if (l->pull_wanted)
		(void)begin_pull(c, l); /* else it waits for its turn */
}

/* While no list is held a few sources are asked at once, and no rate is in their way. */
static bool may_pull(struct core *c, mono_t now)
{
	if (!c->members.has_held)
		return c->pulls < MEMBERS_JOIN_FROM;
	return bucket_take(&c->pull_rate, PULL_BURST, PULL_EACH_MS, now);
}

void spread_pulls(struct core *c, mono_t now)
{
	while (!list_is_empty(&c->pulls_wanted)) {
		struct link *l = list_entry(list_first(&c->pulls_wanted), struct link, transfer);

		if (!may_pull(c, now) || !begin_pull(c, l))
			break;
	}
	if (!list_is_empty(&c->pulls_wanted))
		core_arm_by(c, TIMER_PULLS, mono_add_ms(now, PULL_EACH_MS));
}

static void want_push(struct core *c, struct link *l)
{
	struct snapshot_stamp mine;

	if (!c->members.has_held || l->pushing || l->push_wanted || l->pull_wanted ||
		!(l->speaks & CORE_SPEAKS_PUSH))
		return;
	if (!link_is_member(l) && !l->leaving && !(l->peer && l->peer->was_member))
		return;
	mine = snapshot_stamp(&c->members.held);
	if ((l->has_stamp && snapshot_stamp_cmp(&l->has, &mine) >= 0) ||
		snapshot_stamp_cmp(&l->offered, &mine) >= 0)
		return;
	l->push_wanted = true;
	list_append(&c->pushes_wanted, &l->transfer);
}

static void begin_pushes(struct core *c)
{
	while (c->pushes < CORE_PUSHES_MAX && !list_is_empty(&c->pushes_wanted)) {
		struct link *l = list_entry(list_first(&c->pushes_wanted), struct link, transfer);
		struct snapshot_stamp mine = snapshot_stamp(&c->members.held);

		assert(c->members.has_held && l->push_wanted && !l->pushing);
		list_remove(&l->transfer);
		l->push_wanted = false;
		if (l->has_stamp && snapshot_stamp_cmp(&l->has, &mine) >= 0)
			continue; /* it said so meanwhile */
		l->pushing = true;
		l->offered = mine;
		c->pushes++;
		(void)news_link(c, CORE_PUSH, l, NULL); /* has no details */
	}
}

static void note_has(struct link *l, const struct snapshot_stamp *s)
{
	if (!l->has_stamp || snapshot_stamp_cmp(s, &l->has) > 0)
		l->has = *s;
	l->has_stamp = true;
}

void spread_to_members(struct core *c)
{
	list_each (node, &c->by_heard) {
		struct link *l = list_entry(node, struct link, order);

		/* It may have said so before we had it ourselves. */
		if (l->says_list && l->says_list == c->said_list)
			note_has(l, &c->said_stamp);
		want_push(c, l);
	}
	begin_pushes(c);
}

void spread_all(struct core *c, wall_t wall, mono_t now)
{
	const struct peer *from = peer_find(c, &c->members.held_from);

	list_each (other, &c->others)
		want_push(c, list_entry(other, struct link, order));
	begin_pushes(c);
	if (!c->configured || !from || from->is_self || !from->is_member) {
		spread_to_members(c);
		return;
	}
	beat_to_all(c, wall, now);
	core_arm_by(c, TIMER_SPREAD, mono_add_ms(now, SAY_MS + (int64_t)rng_below(c->rng, SAY_MS)));
}

void spread_said(struct core *c, struct link *l, uint32_t list, mono_t now)
{
	l->says_list = list;
	if (list && list == c->said_list)
		spread_knows(c, l, &c->said_stamp, now);
}

void spread_forget(struct core *c, struct link *l)
{
	assert(c->pulls >= l->pulling && c->pushes >= l->pushing);
	if (l->pulling)
		c->pulls--;
	if (l->pushing)
		c->pushes--;
	l->pulling = l->pushing = l->pull_wanted = l->push_wanted = false;
	list_remove(&l->transfer);
	begin_pushes(c);
}

void spread_knows(struct core *c, struct link *l, const struct snapshot_stamp *s, mono_t now)
{
	(void)now;
	note_has(l, s);
	want_push(c, l);
	begin_pushes(c);
}

void spread_met(struct core *c, struct link *l, mono_t now)
{
	/* A member that was removed meanwhile, and does not know it, is told. */
	if ((l->klass == CORE_GUEST || l->klass == CORE_CONTACT) && l->peer->was_member)
		want_push(c, l);
	begin_pushes(c);
	if (l->klass != CORE_MEMBER && l->klass != CORE_OPEN)
		return;
	lost_change_forward(c, l, now);
	if (l->side == CONN_DIALER || !c->members.has_held)
		want_pull(c, l);
	spread_pulls(c, now);
}

void spread_ask(struct core *c, struct link *l, mono_t now)
{
	want_pull(c, l);
	spread_pulls(c, now);
}

static uint32_t mark(const struct core *c)
{
	return c->members.has_held ? heartbeat_list_mark(buf_bytes(&c->members.held.raw)) : 0;
}

uint32_t spread_say(struct core *c)
{
	c->said_list = mark(c);
	c->said_stamp = snapshot_stamp(&c->members.held);
	return c->said_list;
}

static void sync_with_some(struct core *c, bool whatever_they_say, mono_t now)
{
	size_t most = c->members.late ? LATE_FROM : SYNC_FROM, n;
	struct link *from[LATE_FROM];
	uint32_t ours;

	_Static_assert(SYNC_FROM <= LATE_FROM, "as many as are ever asked at once");
	core_arm(c, TIMER_SYNC, mono_add_ms(now, rng_jitter(c->rng, SYNC_MS, 10)));
	if (!c->configured) {
		/* Until a list names us everyone is asked again (P-050). */
		list_each (node, &c->others)
			want_pull(c, list_entry(node, struct link, order));
		spread_pulls(c, now);
		return;
	}
	n = links_pick(c, from, most, CORE_SPEAKS_PULL, NULL);
	if (n > 0) {
		metadata_compare(c, from[0]);
		lookup_prefetch(c, from[n - 1], now);
	}
	/* While a second source is wanted, or one for a late list, only a list itself will do. */
	ours = whatever_they_say || c->members.single_source || c->members.late ? 0 : mark(c);
	while (n-- > 0)
		if (!ours || from[n]->says_list != ours)
			spread_pull_from(c, from[n], now);
}

void spread_sync(struct core *c, mono_t now)
{
	sync_with_some(c, false, now);
}

void core_sync_now(struct core *c, wall_t wall, mono_t now)
{
	sync_with_some(c, true, now);
	core_settle(c, wall, now);
}

/* Nearly every answer carries the list that is in force here, as its text shows: a megabyte need
 * not be parsed to see that. Who hides our text in another place only says that it has it. */
static bool is_ours(const struct core *c, struct bytes json)
{
	const struct buf *raw = &c->members.held.raw;

	return c->members.has_held && raw->len > 0 && json.len >= raw->len &&
	       memmem(json.at, json.len, raw->data, raw->len) != NULL;
}

/* A second source agrees with what only one had said. */
static void confirm(struct core *c, const struct link *l)
{
	if (!c->members.single_source || peer_id_eq(&l->peer->id, &c->members.held_from))
		return;
	c->members.single_source = false;
	c->state_dirty = true;
}

static void pulled(struct core *c, struct link *l, struct bytes json, wall_t wall, mono_t now)
{
	struct pull_answer a = {0};
	struct snapshot_stamp stamp;
	enum snapshot_reason reason;

	if (is_ours(c, json)) {
		stamp = snapshot_stamp(&c->members.held);
		spread_knows(c, l, &stamp, now);
		confirm(c, l);
		return;
	}
	if (pull_answer_parse(json, &a, &reason)) {
		accept_pull_refused(c, l, reason);
		return;
	}
	if (!a.has_snapshot) {
		pull_answer_deinit(&a);
		return;
	}
	accept_reset(c, &a.snapshot, SNAPSHOT_PULLED, l);
	stamp = snapshot_stamp(&a.snapshot);
	spread_knows(c, l, &stamp, now);
	if (c->members.has_held && snapshot_cmp(&a.snapshot, &c->members.held) == 0)
		confirm(c, l);
	accept_offer(c, &a.snapshot, SNAPSHOT_PULLED, l, 0, wall, now);
	pull_answer_deinit(&a);
}

/* A list, or the question for it, got stuck and the conn with it: a sign for the diagnosis. */
static void note_transfer(struct link *l, int err)
{
	l->list_cut = err == P2P_ERR_CLOSED || err == P2P_ERR_RESET || err == P2P_ERR_TIMEOUT;
}

static void shut_out(struct core *c, struct link *l, wall_t wall, mono_t now)
{
	if (!l->shuns || l->peer->outside || !link_is_member(l))
		return;
	l->peer->outside = true;
	alive_lose(&l->peer->alive, LOSS_OUTSIDE, now, now);
	alive_part(&l->peer->alive); /* or its goodbye to us, its guest, would be excused as a member's is */
	core_recount(c, l->peer, wall, now);
}

/* Our list was offered to it, and it holds another one still. */
static bool has_refused(const struct core *c, const struct link *l)
{
	struct snapshot_stamp mine = snapshot_stamp(&c->members.held);

	return c->members.has_held && !l->push_wanted && !l->pushing && snapshot_stamp_cmp(&l->offered, &mine) == 0 &&
	       !(l->has_stamp && snapshot_stamp_cmp(&l->has, &mine) >= 0);
}

void core_pull_done(
	struct core *c, uint64_t conn, struct bytes json, int err, wall_t wall, mono_t now)
{
	struct link *l = link_find(c, conn);

	if (!l || !l->pulling)
		return;
	l->pulling = false;
	c->pulls--;
	note_transfer(l, err);
	if (err == P2P_ERR_UNSUPPORTED) {
		l->speaks &= ~CORE_SPEAKS_PULL;
		l->shuns = link_is_member(l);
		want_push(c, l);
		begin_pushes(c);
		if (has_refused(c, l))
			shut_out(c, l, wall, now);
	}
	if (!err) {
		l->pull_done = true;
		pulled(c, l, json, wall, now);
	} else if (err == P2P_ERR_TIMEOUT && !c->configured) { /* many may ask it at once */
		core_arm_by(c, TIMER_SYNC, mono_add_ms(now, rng_jitter(c->rng, AGAIN_MS, 50)));
		/* Who is no member sends no probes, and TCP keeps a dead conn for a quarter of an hour. */
		if (mono_since_ms(now, l->heard) >= SILENT_DEADS * c->dead_ms)
			conn_give_up(c, l, CLOSE_SILENCE, LOSS_SILENCE, l->heard, wall, now);
	}
	spread_pulls(c, now);
	accept_review(c, false, wall, now);
	core_settle(c, wall, now);
}

/* ---- of two that disagree who is a member ---- */

void spread_welcomed(struct core *c, struct link *l, wall_t wall, mono_t now)
{
	l->shuns = false;
	if (!l->peer->outside)
		return;
	l->peer->outside = false;
	alive_note(&l->peer->alive, ALIVE_BYTES, now);
	core_recount(c, l->peer, wall, now);
}

static bool is_named(const struct snapshot *s, const struct peer_id *id)
{
	size_t i = 0;

	while (i < s->member_count && !peer_id_eq(&s->members[i].peer, id))
		i++;
	return i < s->member_count;
}

void spread_left_out(struct core *c, struct link *l, const struct snapshot *s, wall_t wall, mono_t now)
{
	if (!link_is_member(l) || is_named(s, &c->self))
		return;
	l->shuns = true;
	shut_out(c, l, wall, now);
}

void spread_claim(struct core *c, struct link *l, const struct snapshot *s, wall_t wall)
{
	struct snapshot_rules rules = {.cluster_id = c->cluster_id,
		.system = c->has_system ? &c->system : NULL,
		.insecure_accept_any_issuer = c->insecure,
		.source = SNAPSHOT_STORED,
		.now = wall};
	enum snapshot_reason reason;

	if (l->klass != CORE_GUEST || l->peer->was_member || l->claimed || !c->members.has_held ||
		snapshot_cmp(s, &c->members.held) >= 0 || !is_named(s, &l->peer->id))
		return;
	l->claimed = true; /* a guest may cost us one look at signatures */
	if (snapshot_check(s, &rules, &reason))
		return;
	l->peer->was_member = true;
	want_push(c, l);
	begin_pushes(c);
}

void core_push_done(
	struct core *c, uint64_t conn, struct bytes json, int err, wall_t wall, mono_t now)
{
	struct link *l = link_find(c, conn);
	struct push_answer a = {0};

	if (!l || !l->pushing)
		return;
	l->pushing = false;
	c->pushes--;
	note_transfer(l, err);
	if (!err)
		err = push_answer_parse(json, &a);
	if (err == P2P_ERR_UNSUPPORTED)
		l->speaks &= ~CORE_SPEAKS_PUSH;
	if (!err && a.applied) {
		if (l->shuns)
			l->speaks |= CORE_SPEAKS_PULL;
		spread_welcomed(c, l, wall, now);
		spread_knows(c, l, &l->offered, now);
	} else if (err) {
		(void)news_link(c, CORE_PUSH_FAILED, l, err_name(err)); /* has no details */
	} else {
		/* It may hold a newer one. */
		(void)news_link(c, CORE_PUSH_FAILED, l, "refused");
		if (link_is_member(l))
			want_pull(c, l);
		shut_out(c, l, wall, now);
	}
	if (l->leaving)
		timer_arm(&c->timers, &l->timer, now);
	else
		want_push(c, l); /* another list may be in force by now */
	begin_pushes(c);
	spread_pulls(c, now);
	core_settle(c, wall, now);
}

int core_pull_print(const struct core *c, struct buf *out)
{
	if (!c->members.has_held)
		return pull_answer_print(out, NULL, PULL_ERR_NOT_INITIALIZED);
	return pull_answer_print(out, &c->members.held, NULL);
}
