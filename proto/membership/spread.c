/* SPDX-License-Identifier: Apache-2.0 */
/* spread.c: to whom a snapshot still has to go, and whom to ask for theirs (p2pos.md 3.1, 3.2, 3.5;
 * features.md P-070 to P-072, P-183).
 *
 * Who has a list from an admin pushes it to all members. Who has it from a member only says so, by a heartbeat, and a
 * moment later pushes it to those that have not said the same: else each would get it from everybody.
 *
 * Who dialled pulls first; what it learns makes it apply or push, so one question settles a pair.
 * Each member gets each snapshot pushed once; what gets lost or refused is pulled or pushed again
 * every 30 s. Whose heartbeat says that it holds the very same text is not asked for it.
 *
 * Who was removed while it was away still holds the old list, and takes those in it for its cluster,
 * which takes it for a guest. So a member that tells us no list is shown ours. If it takes it, it was
 * only a moment behind; if not, its presence counts for nothing here. The other side needs no memory of
 * former members: the list that it is shown proves that the guest was one, and it answers with its
 * own. */
#include "proto/membership/spread.h"

#include <assert.h>

#include "proto/base/err.h"
#include "proto/p2pos/exchange.h"
#include "proto/p2pos/heartbeat.h"

#define SYNC_MS      30000
#define AGAIN_MS     1000 /* after a question of a node that joins was not answered in time */
#define SAY_MS       300 /* that moment, and up to twice as long */
#define SYNC_FROM    3
#define PULL_BURST   8   /* when conns come up together … */
#define PULL_EACH_MS 300 /* … the rest is asked one by one */

void spread_init(struct spread *s, const struct members *members, const struct peer_id *self, struct rng *rng,
	struct membership_events *events)
{
	*s = (struct spread){.members = members, .self = *self, .rng = rng, .events = events};
	list_init(&s->pulls_wanted);
	list_init(&s->pushes_wanted);
}

void spread_check(const struct spread *s, size_t pulls, size_t pushes)
{
	assert(pulls == s->pulls && pulls <= SPREAD_PULLS_MAX);
	assert(pushes == s->pushes && pushes <= SPREAD_PUSHES_MAX);
	/* A push waits only for a free slot. */
	assert(list_is_empty(&s->pushes_wanted) || pushes == SPREAD_PUSHES_MAX);
}

static bool is_member(const struct membership_conn *l)
{
	return l->role == MEMBERSHIP_ROLE_MEMBER;
}

bool spread_is_listed(const struct spread *s, const struct snapshot *in)
{
	return snapshot_has_member(in, &s->self);
}

static bool is_configured(const struct spread *s)
{
	return spread_is_listed(s, &s->members->held);
}

static bool has_at_least(const struct spread_conn *l, const struct snapshot_stamp *stamp)
{
	return l->has_stamp && snapshot_stamp_cmp(&l->has, stamp) >= 0;
}

/* A removed node still responds to pings. A peer whose later snapshot it has rejected would therefore go on counting
 * it, unless that peer is shown the removal. */
static bool needs_ours(const struct spread *s, const struct spread_conn *l)
{
	const struct snapshot_stamp mine = snapshot_stamp(&s->members->held);

	if (!has_at_least(l, &mine))
		return true;
	if (snapshot_stamp_cmp(&l->has, &mine) == 0)
		return false;
	return !is_configured(s) && premature_contains(&s->members->premature, l->has.hash);
}

/* ---- the queues ---- */

void spread_queue_pull(struct spread *s, const struct membership_conn *l)
{
	struct spread_conn *t = l->spread;

	if (t->pulling || t->pull_wanted || l->is_leaving || !l->speaks_pull)
		return;
	t->id = l->id;
	t->pull_wanted = true;
	t->push_wanted = false;
	list_remove(&t->transfer);
	list_append(&s->pulls_wanted, &t->transfer);
}

static bool begin_pull(struct spread *s, struct spread_conn *l)
{
	if (s->pulls >= SPREAD_PULLS_MAX)
		return false;
	assert(l->pull_wanted && !l->pulling);
	list_remove(&l->transfer);
	l->pull_wanted = false;
	l->pulling = true;
	s->pulls++;
	(void)membership_emit_on(s->events, MEMBERSHIP_PULL, l->id);
	return true;
}

/* While no list is held a few sources are asked at once, and no rate is in their way. */
static bool may_pull(struct spread *s, mono_t now)
{
	if (!s->members->has_held)
		return s->pulls < MEMBERS_JOIN_FROM;
	return bucket_take(&s->pull_rate, PULL_BURST, PULL_EACH_MS, now);
}

void spread_pulls(struct spread *s, mono_t now)
{
	while (!list_is_empty(&s->pulls_wanted)) {
		struct spread_conn *l = list_entry(list_first(&s->pulls_wanted), struct spread_conn, transfer);

		if (!may_pull(s, now) || !begin_pull(s, l))
			break;
	}
	if (!list_is_empty(&s->pulls_wanted))
		membership_advance_timer(s->events, MEMBERSHIP_TIMER_PULLS, mono_add_ms(now, PULL_EACH_MS));
}

static void want_push(struct spread *s, const struct membership_conn *l)
{
	struct spread_conn *t = l->spread;
	struct snapshot_stamp mine;

	if (!s->members->has_held || t->pushing || t->push_wanted || t->pull_wanted || !l->speaks_push)
		return;
	if (!is_member(l) && !l->is_leaving && !l->was_member)
		return;
	mine = snapshot_stamp(&s->members->held);
	if (!needs_ours(s, t) || snapshot_stamp_cmp(&t->offered, &mine) >= 0)
		return;
	t->id = l->id;
	t->push_wanted = true;
	list_append(&s->pushes_wanted, &t->transfer);
}

static void begin_pushes(struct spread *s)
{
	while (s->pushes < SPREAD_PUSHES_MAX && !list_is_empty(&s->pushes_wanted)) {
		struct spread_conn *l = list_entry(list_first(&s->pushes_wanted), struct spread_conn, transfer);
		struct snapshot_stamp mine = snapshot_stamp(&s->members->held);

		assert(s->members->has_held && l->push_wanted && !l->pushing);
		list_remove(&l->transfer);
		l->push_wanted = false;
		if (!needs_ours(s, l))
			continue; /* it said so meanwhile */
		l->pushing = true;
		l->offered = mine;
		s->pushes++;
		(void)membership_emit_on(s->events, MEMBERSHIP_PUSH, l->id);
	}
}

static void push(struct spread *s, const struct membership_conn *l)
{
	want_push(s, l);
	begin_pushes(s);
}

/* ---- connections ---- */

void spread_met(struct spread *s, const struct membership_conn *l, mono_t now)
{
	/* A member that was removed meanwhile, and does not know it, is told. */
	if ((l->role == MEMBERSHIP_ROLE_GUEST || l->role == MEMBERSHIP_ROLE_CONTACT) && l->was_member)
		push(s, l);
	if (!is_member(l) && l->role != MEMBERSHIP_ROLE_OPEN)
		return;
	if (l->is_dialer || !s->members->has_held)
		spread_queue_pull(s, l);
	spread_pulls(s, now);
}

void spread_forget(struct spread *s, struct spread_conn *l)
{
	assert(s->pulls >= l->pulling && s->pushes >= l->pushing);
	if (l->pulling)
		s->pulls--;
	if (l->pushing)
		s->pushes--;
	l->pulling = l->pushing = l->pull_wanted = l->push_wanted = false;
	list_remove(&l->transfer);
	begin_pushes(s);
}

static void note_has(struct spread_conn *l, const struct snapshot_stamp *stamp)
{
	if (!has_at_least(l, stamp))
		l->has = *stamp;
	l->has_stamp = true;
	if (snapshot_stamp_cmp(&l->has, stamp) == 0)
		l->has_only_accepted = false;
}

static void note_accepted(struct spread_conn *l)
{
	if (has_at_least(l, &l->offered))
		return;
	note_has(l, &l->offered);
	l->has_only_accepted = true;
}

void spread_knows(struct spread *s, const struct membership_conn *l, const struct snapshot_stamp *stamp)
{
	note_has(l->spread, stamp);
	push(s, l);
}

static uint32_t mark(const struct spread *s)
{
	return s->members->has_held ? heartbeat_list_mark(buf_bytes(&s->members->held.raw)) : 0;
}

uint32_t spread_say(struct spread *s)
{
	s->said_list = mark(s);
	s->said_stamp = snapshot_stamp(&s->members->held);
	return s->said_list;
}

void spread_said(struct spread *s, const struct membership_conn *l, uint32_t list)
{
	const struct snapshot_stamp mine = snapshot_stamp(&s->members->held);

	l->spread->says_list = list;
	if (list && list == s->said_list)
		spread_knows(s, l, &s->said_stamp);
	/* A member that was too busy for the push has pulled the snapshot, which this node has not announced yet. */
	else if (list && (l->spread->has_only_accepted || !has_at_least(l->spread, &mine)) && list == mark(s))
		spread_knows(s, l, &mine);
}

/* ---- a new snapshot ---- */

void spread_offer(struct spread *s, const struct membership_conn *l)
{
	/* It may have said so before we had it ourselves. */
	if (is_member(l) && l->spread->says_list && l->spread->says_list == s->said_list)
		note_has(l->spread, &s->said_stamp);
	push(s, l);
}

bool spread_should_defer(const struct spread *s)
{
	const struct members *m = s->members;

	return is_configured(s) && !peer_id_eq(&m->held_from, &s->self) && snapshot_has_member(&m->held, &m->held_from);
}

void spread_defer(struct spread *s, mono_t now)
{
	membership_advance_timer(
		s->events, MEMBERSHIP_TIMER_SPREAD, mono_add_ms(now, SAY_MS + (int64_t)rng_below(s->rng, SAY_MS)));
}

/* ---- anti-entropy ---- */

size_t spread_begin_sync(struct spread *s, mono_t now)
{
	_Static_assert(SYNC_FROM <= SPREAD_SYNC_MAX, "as many as are ever asked at once");
	membership_set_timer(s->events, MEMBERSHIP_TIMER_SYNC, mono_add_ms(now, rng_jitter(s->rng, SYNC_MS, 10)));
	return s->members->late ? SPREAD_SYNC_MAX : SYNC_FROM;
}

bool spread_may_have_description(const struct spread *s, const struct spread_conn *l)
{
	return !s->members->held.description.body && l->says_list && l->says_list != s->said_list && spread_has_current(s, l);
}

void spread_sync_with(struct spread *s, const struct membership_conn *from, size_t count, bool force)
{
	/* While a second source is wanted, or one for a late list, only a list itself will do. */
	uint32_t ours = force || s->members->single_source || s->members->late ? 0 : mark(s);

	while (count-- > 0) {
		const struct membership_conn *l = &from[count];

		if (ours && l->spread->says_list == ours)
			continue;
		spread_queue_pull(s, l);
		if (l->spread->pull_wanted)
			(void)begin_pull(s, l->spread); /* else it waits for its turn */
	}
}

/* ---- results ---- */

/* A list, or the question for it, got stuck and the conn with it: a sign for the diagnosis. */
static void note_transfer(struct spread_conn *l, int err)
{
	l->list_cut = err == P2P_ERR_CLOSED || err == P2P_ERR_RESET || err == P2P_ERR_TIMEOUT;
}

/* Our list was offered to it, and it holds another one still. */
static bool has_refused(const struct spread *s, const struct spread_conn *l)
{
	struct snapshot_stamp mine = snapshot_stamp(&s->members->held);

	return s->members->has_held && !l->push_wanted && !l->pushing && snapshot_stamp_cmp(&l->offered, &mine) == 0 &&
	       !has_at_least(l, &mine);
}

void spread_offer_again(struct spread *s, const struct membership_conn *l)
{
	if (!has_refused(s, l->spread))
		return;
	l->spread->offered = (struct snapshot_stamp){0};
	push(s, l);
}

bool spread_pull_done(struct spread *s, const struct membership_conn *l, int err, mono_t now)
{
	struct spread_conn *t = l->spread;

	assert(t->pulling && s->pulls > 0);
	t->pulling = false;
	s->pulls--;
	note_transfer(t, err);
	if (err == P2P_ERR_UNSUPPORTED) {
		t->shuns = is_member(l);
		push(s, l);
		return t->shuns && has_refused(s, t);
	}
	if (!err)
		t->pull_done = true;
	else if (err == P2P_ERR_TIMEOUT && !is_configured(s)) /* many may ask it at once */
		membership_advance_timer(
			s->events, MEMBERSHIP_TIMER_SYNC, mono_add_ms(now, rng_jitter(s->rng, AGAIN_MS, 50)));
	return false;
}

static void report_failed_push(struct spread *s, const struct membership_conn *l, const char *code)
{
	membership_emit_on(s->events, MEMBERSHIP_PUSH_FAILED, l->id)->code = code;
}

enum spread_push_result spread_push_done(struct spread *s, const struct membership_conn *l, struct bytes json, int err)
{
	struct spread_conn *t = l->spread;
	struct push_answer a = {0};

	assert(t->pushing && s->pushes > 0);
	t->pushing = false;
	s->pushes--;
	note_transfer(t, err);
	if (!err)
		err = push_answer_parse(json, &a);
	t->lacks_key = strcmp(a.error, snapshot_reason_text(SNAPSHOT_PROOF_SIGNATURE)) == 0;
	if (err) {
		report_failed_push(s, l, err_name(err));
	} else if (a.applied) {
		spread_welcomed(t);
		note_accepted(t);
		push(s, l);
	} else {
		/* It may hold a newer one. */
		report_failed_push(s, l, "refused");
		if (is_member(l))
			spread_queue_pull(s, l);
	}
	want_push(s, l); /* there may be a newer snapshot by now */
	begin_pushes(s);
	return err ? SPREAD_PUSH_FAILED : a.applied ? SPREAD_PUSH_APPLIED : SPREAD_PUSH_REFUSED;
}

/* ---- of two that disagree who is a member ---- */

bool spread_left_out(const struct spread *s, const struct membership_conn *l, const struct snapshot *theirs)
{
	if (!is_member(l) || snapshot_has_member(theirs, &s->self))
		return false;
	l->spread->shuns = true;
	return true;
}

bool spread_note_empty(const struct spread *s, const struct membership_conn *l)
{
	if (!is_member(l) || !has_refused(s, l->spread))
		return false;
	l->spread->shuns = true;
	return true;
}

void spread_welcomed(struct spread_conn *l)
{
	l->shuns = false;
}

/* ---- queries ---- */

struct spread_status spread_status(const struct spread_conn *l)
{
	/* A connection is queued exactly while a transfer waits, and is in one queue only. */
	assert(!(l->pull_wanted && l->push_wanted));
	assert(list_is_linked(&l->transfer) == (l->pull_wanted || l->push_wanted));
	return (struct spread_status){.has = l->has_stamp ? &l->has : NULL,
		.is_pull_queued = l->pull_wanted,
		.is_pulling = l->pulling,
		.is_push_queued = l->push_wanted,
		.is_pushing = l->pushing,
		.has_answered_pull = l->pull_done,
		.was_interrupted = l->list_cut,
		.lacks_key = l->lacks_key && !has_at_least(l, &l->offered),
		.may_exclude_us = l->shuns};
}

bool spread_has_current(const struct spread *s, const struct spread_conn *l)
{
	struct snapshot_stamp mine = snapshot_stamp(&s->members->held);

	return s->members->has_held && l->has_stamp && snapshot_stamp_cmp(&l->has, &mine) == 0;
}

bool spread_has_shown_current(const struct spread *s, const struct spread_conn *l)
{
	return spread_has_current(s, l) && !l->has_only_accepted;
}

size_t spread_count_pulls(const struct spread *s)
{
	return s->pulls;
}
