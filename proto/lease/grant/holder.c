/* SPDX-License-Identifier: Apache-2.0 */
/* holder.c: renews a lease, and decides when it is lost or should be handed over. */
#include "proto/lease/grant/acquisition_private.h"

#define PROVEN_MS        60000 /* work that ends earlier than this after an eviction counts as failed */
#define FIRST_PAUSE_MS   10000 /* the preference is suspended for so long after a failure; doubles each time */
#define LONGEST_PAUSE_MS 3600000
#define NEAR_LOSS_MS     250 /* see is_about_to_be_lost() */

/* ---- the preference ---- */

static size_t find_backoff(const struct wants *wants, const char *name)
{
	size_t i = 0;

	while (i < LEASES_WANTS_MAX && strcmp(wants->backoffs[i].name, name) != 0)
		i++;
	return i;
}

/* A node that could not use the lease must not take it from one that can. */
bool holder_may_evict(const struct leases *l, const struct want *w, mono_t now)
{
	size_t i = find_backoff(l->wants, w->name);

	if (!w->how.prefer)
		return false;
	if (!w->has_quorum)
		return false;
	if (i == LEASES_WANTS_MAX)
		return true;
	return mono_reached(l->wants->backoffs[i].until, now);
}

static void update_backoff(struct wants *wants, const struct want *w, mono_t now)
{
	size_t i = find_backoff(wants, w->name);
	struct prefer_backoff *b;

	if (mono_since_ms(now, w->held_since) >= PROVEN_MS) {
		if (i < LEASES_WANTS_MAX)
			wants->backoffs[i] = (struct prefer_backoff){0};
		return;
	}
	if (!w->how.prefer)
		return;
	if (!w->was_contended)
		return;
	if (w->was_asked_to_go)
		return;
	if (i == LEASES_WANTS_MAX) {
		i = 0;
		for (size_t k = 1; k < LEASES_WANTS_MAX; k++)
			if (mono_before(wants->backoffs[k].until, wants->backoffs[i].until))
				i = k;
		wants->backoffs[i] = (struct prefer_backoff){0};
	}
	b = &wants->backoffs[i];
	memcpy(b->name, w->name, sizeof(b->name));
	b->pause_ms = b->pause_ms ? min_ms(2 * b->pause_ms, LONGEST_PAUSE_MS) : FIRST_PAUSE_MS;
	b->until = mono_add_ms(now, b->pause_ms);
}

/* ---- holding ---- */

void holder_start(struct leases *l, struct want *w, mono_t now)
{
	assert(mono_before(mono_add_ms(now, w->how.margin_ms), w->until)); /* L-02 */
	want_report(l, w, LEASES_TAKEN)->token = w->token;
	w->was_granted = true;
	w->held_since = now;
	w->why = w->reported_why = LEASES_WHY_NONE;
	w->how.token = 0;
	want_enter(w, WANT_HELD);
	if (w->lapsed_token) /* what has cost it the lease may happen again */
		pace_expect_delays(w, now);
	/* The voters learn at once who has won. */
	for (size_t i = 0; i < w->voter_count; i++)
		if (!w->voters[i].id)
			w->voters[i].next = now;
}

uint64_t holder_find_token(const struct leases *l, const char *name, mono_t now)
{
	return leases_holds(l, name, now) ? want_find(l, name)->token : 0;
}

void holder_lose(struct leases *l, struct want *w)
{
	want_report(l, w, LEASES_LOST)->token = w->token;
	want_enter(w, WANT_LOST);
}

void holder_ask_to_go(struct leases *l, struct want *w, const struct peer_id *next)
{
	struct leases_decision *d = want_report(l, w, LEASES_WANTED);

	d->peer = *next;
	d->why = want_is_drained(l, w) ? LEASES_WHY_DRAINED : LEASES_WHY_NONE;
	w->was_asked_to_go = true;
}

static void renew(struct leases *l, struct want *w, mono_t now)
{
	assert(w->was_granted);             /* L-07: the requests carry the holding mark ... */
	assert(mono_before(now, w->until)); /* ... only while the lease lasts */
	pace_choose_term(l, w, now);
	for (size_t i = 0; i < w->voter_count; i++) {
		struct want_voter *v = &w->voters[i];

		if (mono_reached(v->next, now))
			want_ask(l, w, v, LEASE_TAKE, now);
		if (mono_reached(extension_due_at(l, w, v), now))
			extension_ask(l, w, v, now);
	}
}

/* A restart forgets the pin. A preferred node that was waiting before it shows that there was one. */
static void recover_pin(struct want *w, const struct waiter *first)
{
	if (!w->was_resumed)
		return;
	if (!first->prefer)
		return;
	if (mono_before(first->since, w->since))
		w->is_pinned = true;
}

/* `first` may be NULL. */
static bool must_hand_over(const struct leases *l, const struct want *w, const struct waiter *first)
{
	if (want_is_drained(l, w))
		return true;
	if (!lease_is_member(l, &l->self))
		return true;
	if (!first)
		return false;
	if (w->how.prefer)
		return false;
	if (w->is_pinned)
		return false;
	return first->prefer;
}

static void advance_held(struct leases *l, struct want *w, mono_t now)
{
	const struct waiter *first = voter_first_waiter(lease_find_known(l, w->name), &l->self, now);

	if (mono_reached(w->until, mono_add_ms(now, w->how.margin_ms))) {
		lapse_note(l, w, now);
		holder_lose(l, w);
		return;
	}
	renew(l, w, now);
	if (first)
		recover_pin(w, first);
	if (w->was_asked_to_go)
		return;
	if (must_hand_over(l, w, first))
		holder_ask_to_go(l, w, first ? &first->peer : &PEER_ID_NONE);
}

static void advance_lost(struct leases *l, struct want *w, mono_t now)
{
	if (!w->is_abandoned) /* the client will give it back */
		return;
	if (mono_before(now, w->until))
		return;
	update_backoff(l->wants, w, now);
	want_free(l, w);
}

void holder_tick(struct leases *l, struct want *w, mono_t now)
{
	assert(want_is_held(w));
	if (w->state == WANT_HELD)
		advance_held(l, w, now);
	else
		advance_lost(l, w, now);
}

/* A client stops its work slightly before the margin begins, so it can release a lease that no quorum renews before
 * holder_tick() reports the loss. A lease that is renewed on time stays over a tenth of its term from the margin. */
static bool is_about_to_be_lost(const struct want *w, mono_t now)
{
	int64_t near_ms = min_ms(want_term_ms(w) / 10, NEAR_LOSS_MS);

	if (w->state != WANT_HELD)
		return false;
	return mono_reached(w->until, mono_add_ms(now, w->how.margin_ms + near_ms));
}

static struct peer_id choose_successor(const struct leases *l, const struct want *w, mono_t now)
{
	const struct waiter *first = voter_first_waiter(lease_find_known(l, w->name), &l->self, now);

	if (w->has_lapsed) /* its client may ask again */
		return PEER_ID_NONE;
	return first ? first->peer : PEER_ID_NONE;
}

void holder_leave(struct leases *l, struct want *w, const struct peer_id *next, mono_t now)
{
	struct leases_decision *d;
	struct peer_id successor;

	if (is_about_to_be_lost(w, now)) {
		lapse_note(l, w, now);
		want_report(l, w, LEASES_LOST)->token = w->token;
	}
	successor = next ? *next : choose_successor(l, w, now);
	d = want_report(l, w, LEASES_GIVEN);
	d->token = w->token;
	d->peer = successor;
	update_backoff(l->wants, w, now);
	want_give_back(l, w, peer_id_is_none(&successor) ? NULL : &successor, now);
	assert(!leases_holds(l, w->name, now)); /* L-06 */
}
