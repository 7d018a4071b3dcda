/* SPDX-License-Identifier: Apache-2.0 */
/* lease_hold.c: this node as one who wants a name: looks whether it is free, collects promises,
 * renews them, and knows when to stop. */
#include "proto/lease/internal.h"

#define ROUND_MS  2000 /* answers to a look are waited for so long */
#define TAKE_MS   10000 /* promises are collected for so long; disks may be slow */
#define AGAIN_MS  250  /* a voter that gave no answer is asked again */
#define SOON_MS   20   /* …one that will say yes in a moment */
#define TURN_MS   60   /* for each that came first, before this node tries */
#define QUIET_MS  1000 /* no majority answers: the next look */

struct want *want_find(const struct leases *l, const char *name)
{
	list_each (node, &l->wants) {
		struct want *w = list_entry(node, struct want, node);

		if (strcmp(w->name, name) == 0)
			return w;
	}
	return NULL;
}

bool want_is_drained(const struct leases *l, const struct want *w)
{
	return l->is_drained && strcmp(w->name, LEASE_RESTART) != 0;
}

void want_free(struct leases *l, struct want *w)
{
	list_remove(&w->node);
	l->want_count--;
	free(w->voters);
	free(w);
}

void want_voters(struct leases *l, struct want *w, mono_t now)
{
	struct lease_voter *voters = xcalloc(l->id_count ? l->id_count : 1, sizeof(*voters));
	size_t old = 0;

	/* Both are in byte order. A promise holds whatever list it was given under. */
	for (size_t i = 0; i < l->id_count; i++) {
		while (old < w->voter_count && peer_id_cmp(&w->voters[old].peer, &l->ids[i]) < 0)
			old++;
		if (old < w->voter_count && peer_id_eq(&w->voters[old].peer, &l->ids[i]))
			voters[i] = w->voters[old];
		voters[i].peer = l->ids[i];
		voters[i].next = now;
	}
	free(w->voters);
	w->voters = voters;
	w->voter_count = l->id_count;
	if (w->state == WANT_LOOKING || w->state == WANT_READY)
		w->at = now;
}

/* ---- what counts ---- */

/* A longer term than the usual one counts once every voter will know of it after a restart. */
static int64_t counted_ms(const struct want *w)
{
	if (w->how.term_ms <= LEASE_TERM_MS)
		return w->how.term_ms;
	for (size_t i = 0; i < w->voter_count; i++)
		if (w->voters[i].knows_ms < w->how.term_ms)
			return LEASE_TERM_MS;
	return w->how.term_ms;
}

static int later_first(const void *a, const void *b)
{
	return mono_cmp(*(const mono_t *)b, *(const mono_t *)a);
}

/* The `count`th of the times, the latest first; ZERO when there are not so many. */
static mono_t nth_latest(mono_t *times, size_t have, size_t count)
{
	if (have < count || count == 0)
		return MONO_ZERO;
	qsort(times, have, sizeof(*times), later_first);
	return times[count - 1];
}

static mono_t majority_until(const struct leases *l, const struct want *w)
{
	mono_t *times = xmalloc((w->voter_count + 1) * sizeof(*times));
	size_t have = 0;
	mono_t at;

	for (size_t i = 0; i < w->voter_count; i++)
		if (w->voters[i].until.ns > 0 && !lease_is_twin(l, &w->voters[i].peer))
			times[have++] = w->voters[i].until;
	at = nth_latest(times, have, lease_quorum(l));
	free(times);
	return at;
}

size_t want_yes(const struct leases *l, const struct want *w, mono_t now)
{
	size_t yes = 0;

	for (size_t i = 0; i < w->voter_count; i++)
		yes += mono_before(now, w->voters[i].until) && !lease_is_twin(l, &w->voters[i].peer);
	return yes;
}

void want_void(struct leases *l)
{
	list_each (node, &l->wants) {
		struct want *w = list_entry(node, struct want, node);

		for (size_t i = 0; i < w->voter_count; i++)
			w->voters[i].until = MONO_ZERO;
		w->until = MONO_ZERO;
	}
}

/* The longest term that anybody told this node of. */
static int64_t longest_known_ms(const struct leases *l, const struct want *w)
{
	int64_t ms = vote_longest_ms(l);

	for (size_t i = 0; i < w->voter_count; i++)
		if (w->voters[i].knows_ms > ms)
			ms = w->voters[i].knows_ms;
	return ms;
}

/* ---- asking ---- */

static void ask(struct leases *l, struct want *w, struct lease_voter *v, enum lease_do what,
	const struct peer_id *next, mono_t now)
{
	bool own = peer_id_eq(&v->peer, &l->self);
	struct leases_decision *d = lease_tell(own ? &l->to_self : &l->out, LEASES_ASK);
	int64_t longest = longest_known_ms(l, w);

	d->id = ++l->asks;
	d->peer = v->peer;
	d->ask = (struct lease_ask){.what = what,
		.token = what == LEASE_LOOK ? 0 : w->token,
		.term_ms = what == LEASE_GIVE ? 0 : w->how.term_ms,
		.longest_ms = longest > LEASE_TERM_MS ? longest : 0,
		.waited_ms = what == LEASE_LOOK ? mono_since_ms(now, w->since) : 0,
		.prefer = what == LEASE_LOOK && w->how.prefer,
		.list = l->list,
		.next = next ? *next : PEER_ID_NONE,
		.promise = what == LEASE_TAKE ? v->promise : (struct lease_promise){{0}}};
	memcpy(d->ask.name, w->name, sizeof(w->name));
	memcpy(d->name, w->name, sizeof(w->name));
	v->id = d->id;
	v->next = mono_add_ms(now, counted_ms(w) / 6); /* an answer that comes later is not waited for */
	v->what = what;
	v->longest_ms = longest;
	v->asked = now;
}

static void ask_all(struct leases *l, struct want *w, enum lease_do what, mono_t now)
{
	w->round = now;
	for (size_t i = 0; i < w->voter_count; i++) {
		w->voters[i].answered = false;
		ask(l, w, &w->voters[i], what, NULL, now);
	}
}

static void give_back(struct leases *l, struct want *w, const struct peer_id *next, mono_t now)
{
	for (size_t i = 0; i < w->voter_count; i++) {
		ask(l, w, &w->voters[i], LEASE_GIVE, next, now);
		w->voters[i].until = MONO_ZERO;
		w->voters[i].promise = (struct lease_promise){{0}};
	}
	w->until = MONO_ZERO;
}

/* ---- waiting ---- */

static void tell_refused(struct leases *l, struct want *w, mono_t now)
{
	struct leases_decision *d;

	if (w->why == w->told_why && peer_id_eq(&w->holder, &w->told_holder))
		return;
	if (w->told_why != LEASES_WHY_NONE && mono_since_ms(now, w->told_at) < LEASES_REFUSED_MS)
		return; /* the next look finds it again */
	w->told_why = w->why;
	w->told_holder = w->holder;
	w->told_at = now;
	d = lease_tell(&l->out, LEASES_REFUSED);
	memcpy(d->name, w->name, sizeof(w->name));
	d->peer = w->holder;
	d->why = w->why;
}

static enum leases_why why_of(enum lease_vote vote)
{
	switch (vote) {
	case LEASE_HELD: return LEASES_WHY_HELD;
	case LEASE_FRESH: return LEASES_WHY_FRESH;
	case LEASE_LIST: return LEASES_WHY_LIST;
	case LEASE_NO_VOTE: return LEASES_WHY_NO_VOTE;
	case LEASE_FULL: return LEASES_WHY_FULL;
	case LEASE_YES:
	case LEASE_TOKEN:
	case LEASE_BUSY:
	case LEASE_VOTE_COUNT: break;
	}
	return LEASES_WHY_BUSY;
}

/* What the answers of this round say of who has it, and what most of those who refuse it have against us. */
static void judge(struct leases *l, struct want *w, mono_t now)
{
	size_t answers = 0, refusals[LEASE_VOTE_COUNT] = {0}, most = 0;
	int64_t left_ms = -1;

	w->holder = PEER_ID_NONE;
	w->why = LEASES_WHY_BUSY;
	for (size_t i = 0; i < w->voter_count; i++) {
		const struct lease_voter *v = &w->voters[i];

		if (!v->answered || lease_is_twin(l, &v->peer))
			continue;
		answers++;
		if (v->last.vote != LEASE_YES && ++refusals[v->last.vote] > most) {
			most = refusals[v->last.vote];
			w->why = why_of(v->last.vote);
		}
		if (v->last.vote == LEASE_HELD && v->last.left_ms > left_ms) {
			left_ms = v->last.left_ms;
			w->holder = v->last.holder;
		}
	}
	if (!l->votes)
		w->why = LEASES_WHY_NO_VOTE;
	else if (!peer_id_is_none(&w->holder))
		w->why = LEASES_WHY_HELD;
	else if (answers < lease_quorum(l))
		w->why = l->member_count > LEASES_MEMBERS_MAX ? LEASES_WHY_LARGE : LEASES_WHY_MAJORITY;
	tell_refused(l, w, now);
}

void want_withdraw(struct leases *l, struct want *w, mono_t now)
{
	if (w->state == WANT_HELD || w->state == WANT_LOST || (w->state == WANT_TAKING && w->how.token))
		return;
	if (w->state != WANT_TAKING)
		w->token = 1; /* nobody's: it gives nothing back */
	give_back(l, w, NULL, now);
	w->state = WANT_READY;
	w->at = MONO_NEVER;
	w->holder = PEER_ID_NONE;
	w->why = LEASES_WHY_DRAINED;
	if (want_is_drained(l, w))
		tell_refused(l, w, now);
}

static void look(struct leases *l, struct want *w, mono_t now)
{
	w->state = WANT_LOOKING;
	ask_all(l, w, LEASE_LOOK, now);
	w->at = mono_add_ms(now, ROUND_MS);
}

/* When a majority of the voters may say yes, by what they answered; ZERO when too few did. */
static mono_t free_at(const struct leases *l, const struct want *w)
{
	mono_t *times = xmalloc((w->voter_count + 1) * sizeof(*times));
	size_t have = 0;
	mono_t at;

	for (size_t i = 0; i < w->voter_count; i++) {
		const struct lease_voter *v = &w->voters[i];

		/* Negative, because the earliest ones count. */
		if (v->answered && !lease_is_twin(l, &v->peer) &&
			(v->last.vote == LEASE_YES || v->last.vote == LEASE_HELD ||
				v->last.vote == LEASE_FRESH))
			times[have++].ns = -mono_add_ms(v->last_at, v->last.left_ms).ns;
	}
	at = nth_latest(times, have, lease_quorum(l));
	free(times);
	return (mono_t){-at.ns};
}

static size_t answers(const struct leases *l, const struct want *w, enum lease_vote vote,
	unsigned *ret_ahead)
{
	size_t count = 0;

	*ret_ahead = 0;
	for (size_t i = 0; i < w->voter_count; i++) {
		const struct lease_voter *v = &w->voters[i];

		if (!v->answered || v->last.vote != vote || lease_is_twin(l, &v->peer))
			continue;
		count++;
		if (v->last.ahead > *ret_ahead)
			*ret_ahead = v->last.ahead;
	}
	return count;
}

static size_t under_way(const struct want *w)
{
	size_t count = 0;

	for (size_t i = 0; i < w->voter_count; i++)
		count += w->voters[i].id != 0;
	return count;
}

/* The answers to a look are in, or late. */
static void plan(struct leases *l, struct want *w, mono_t now)
{
	int64_t third = counted_ms(w) / 3;
	mono_t at = free_at(l, w);

	judge(l, w, now);
	if (at.ns == 0) /* also when the list of a majority is another one */
		at = mono_add_ms(now, third < QUIET_MS ? third : QUIET_MS);
	else
		at = mono_min(mono_max(at, mono_add_ms(now, SOON_MS)), mono_add_ms(now, third));
	w->state = WANT_READY;
	w->at = at;
	/* Who is ready but has nobody's yes looks again, instead of taking. */
	w->insist = MONO_ZERO;
}

/* ---- taking ---- */

static void start_taking(struct leases *l, struct want *w, wall_t wall, mono_t insist, mono_t now)
{
	const struct lease_name *n = vote_find(l, w->name);
	uint64_t ms = wall.sec > 0 ? (uint64_t)wall.sec * 1000 + (uint64_t)wall.nsec / 1000000 : 0;

	/* Larger than all that were seen. It follows the clock, so that it is larger than those that a
	 * restored disk forgot, too. */
	w->token = w->seen + 1;
	if (n && n->token >= w->token)
		w->token = n->token + 1;
	if (ms > w->token)
		w->token = ms;
	/* What was given back may still be on its way, and would take the new promise with it. */
	if (l->used >= w->token)
		w->token = l->used + 1;
	l->used = w->token;
	w->state = WANT_TAKING;
	w->spoiled = false;
	w->insist = insist;
	w->at = insist.ns ? insist : mono_add_ms(now, TAKE_MS);
	for (size_t i = 0; i < w->voter_count; i++)
		w->voters[i].promise = (struct lease_promise){{0}};
	ask_all(l, w, LEASE_TAKE, now);
}

static void looked(struct leases *l, struct want *w, wall_t wall, mono_t now)
{
	unsigned ahead;

	if (answers(l, w, LEASE_YES, &ahead) >= lease_quorum(l)) {
		if (ahead == 0) {
			start_taking(l, w, wall, MONO_ZERO, now);
			return;
		}
		w->state = WANT_READY;
		w->insist = now;
		w->at = mono_add_ms(
			now, (int64_t)ahead * TURN_MS + (int64_t)rng_below(l->rng, SOON_MS));
	} else if (under_way(w) == 0 || mono_reached(w->at, now)) {
		plan(l, w, now);
	}
}

static void taken(struct leases *l, struct want *w)
{
	struct leases_decision *d = lease_tell(&l->out, LEASES_TAKEN);

	memcpy(d->name, w->name, sizeof(w->name));
	d->token = w->token;
	w->state = WANT_HELD;
	w->told_wanted = false;
	w->why = w->told_why = LEASES_WHY_NONE;
	w->how.token = 0;
}

void want_lose(struct leases *l, struct want *w)
{
	struct leases_decision *d = lease_tell(&l->out, LEASES_LOST);

	memcpy(d->name, w->name, sizeof(w->name));
	d->token = w->token;
	w->state = WANT_LOST;
}

/* Can still a majority say yes in this round? */
static bool is_possible(const struct leases *l, const struct want *w, mono_t now)
{
	size_t may = 0;

	for (size_t i = 0; i < w->voter_count; i++)
		may += !lease_is_twin(l, &w->voters[i].peer) &&
		       (w->voters[i].id != 0 || mono_before(now, w->voters[i].until));
	return may >= lease_quorum(l);
}

static void give_up(struct leases *l, struct want *w, mono_t now)
{
	if (w->how.token) { /* it was held, and what runs under it has to end */
		want_lose(l, w);
		return;
	}
	give_back(l, w, NULL, now);
	w->state = WANT_READY;
	w->insist = MONO_ZERO;
	w->at = mono_add_ms(now, SOON_MS + (int64_t)rng_below(l->rng, AGAIN_MS));
}

static void try_taking(struct leases *l, struct want *w, mono_t now)
{
	bool insists = mono_before(now, w->insist) && !w->spoiled;

	/* With time to work, too: promises that waited for slow disks are renewed first. */
	if (!w->spoiled &&
		mono_before(mono_add_ms(now, w->how.margin_ms + counted_ms(w) / 3), w->until)) {
		taken(l, w);
		return;
	}
	for (size_t i = 0; !w->spoiled && i < w->voter_count; i++) {
		struct lease_voter *v = &w->voters[i];

		if (mono_reached(v->next, now) && (insists || v->until.ns))
			ask(l, w, v, LEASE_TAKE, NULL, now);
	}
	if (w->spoiled || mono_reached(w->at, now) || (!insists && !is_possible(l, w, now)))
		give_up(l, w, now);
}

void want_offered(struct leases *l, const char *name, wall_t wall, mono_t now)
{
	struct want *w = want_find(l, name);

	if (w && !want_is_drained(l, w) && (w->state == WANT_LOOKING || w->state == WANT_READY))
		start_taking(l, w, wall, mono_add_ms(now, LEASE_NEXT_MS), now);
}

void want_resume(struct leases *l, struct want *w, mono_t now)
{
	w->token = w->how.token;
	w->state = WANT_TAKING;
	/* The others still have their promises; our own voter has to be shown its own. */
	w->at = w->insist = mono_add_ms(now, w->how.term_ms);
	for (size_t i = 0; i < w->voter_count; i++)
		if (peer_id_eq(&w->voters[i].peer, &l->self))
			w->voters[i].promise = w->how.own;
	ask_all(l, w, LEASE_TAKE, now);
}

void want_leave(struct leases *l, struct want *w, const struct peer_id *next, mono_t now)
{
	const struct lease_name *n = vote_find(l, w->name);
	const struct waiter *first = n ? vote_first(n, &l->self, now) : NULL;

	if (!next && first)
		next = &first->peer;
	if (w->state == WANT_HELD || w->state == WANT_LOST) {
		struct leases_decision *d = lease_tell(&l->out, LEASES_GIVEN);

		memcpy(d->name, w->name, sizeof(w->name));
		d->token = w->token;
		d->peer = next ? *next : PEER_ID_NONE;
	}
	if (w->state == WANT_TAKING || w->state == WANT_HELD || w->state == WANT_LOST)
		give_back(l, w, next, now);
	else
		want_withdraw(l, w, now);
	want_free(l, w);
}

/* ---- holding ---- */

static void renew(struct leases *l, struct want *w, mono_t now)
{
	const struct lease_name *n = vote_find(l, w->name);
	const struct waiter *first = n ? vote_first(n, &l->self, now) : NULL;

	if (mono_reached(w->until, mono_add_ms(now, w->how.margin_ms))) {
		want_lose(l, w);
		return;
	}
	for (size_t i = 0; i < w->voter_count; i++)
		if (mono_reached(w->voters[i].next, now))
			ask(l, w, &w->voters[i], LEASE_TAKE, NULL, now);
	if (!w->told_wanted && (want_is_drained(l, w) || (first && first->prefer && !w->how.prefer))) {
		struct leases_decision *d = lease_tell(&l->out, LEASES_WANTED);

		memcpy(d->name, w->name, sizeof(w->name));
		d->peer = first ? first->peer : PEER_ID_NONE;
		w->told_wanted = true;
	}
}

/* ---- what comes in ---- */

void want_tick(struct leases *l, struct want *w, wall_t wall, mono_t now)
{
	switch (w->state) {
	case WANT_LOOKING:
		looked(l, w, wall, now);
		break;
	case WANT_READY:
		if (!mono_reached(w->at, now))
			break;
		if (want_is_drained(l, w))
			want_withdraw(l, w, now);
		else if (w->insist.ns)
			start_taking(l, w, wall, MONO_ZERO, now);
		else
			look(l, w, now);
		break;
	case WANT_TAKING:
		try_taking(l, w, now);
		break;
	case WANT_HELD:
		renew(l, w, now);
		break;
	case WANT_LOST:
		if (w->is_abandoned && mono_reached(w->until, now))
			want_free(l, w);
		break;
	}
}

mono_t want_deadline(const struct want *w)
{
	mono_t at = w->at;

	if (w->state == WANT_LOST)
		return w->is_abandoned ? w->until : MONO_NEVER;
	if (w->state == WANT_HELD)
		at = mono_add_ms(w->until, -w->how.margin_ms);
	if (w->state == WANT_HELD || w->state == WANT_TAKING)
		for (size_t i = 0; i < w->voter_count; i++)
			if (w->state == WANT_HELD || w->insist.ns || w->voters[i].until.ns)
				at = mono_min(at, w->voters[i].next);
	return at;
}

/* A third of the term after the question, or a little earlier: all that this node holds for as long is asked
 * for in one go, so that everybody wakes up once for it. Each node has its own beat. */
static mono_t renew_at(const struct leases *l, mono_t asked, int64_t third_ms)
{
	int64_t third = third_ms * NS_PER_MS, since;

	since = (asked.ns - (int64_t)(l->secret[0] * third / 256)) % third;
	return mono_add_ns(asked, third - (since < 0 ? since + third : since));
}

static void heard(struct leases *l, struct want *w, struct lease_voter *v, int err,
	const struct lease_answer *a, mono_t now)
{
	int64_t counted;

	v->id = 0;
	v->next = mono_add_ms(now, AGAIN_MS);
	if (err)
		return;
	v->answered = true;
	v->last = *a;
	v->last_at = now;
	v->knows_ms = a->longest_ms;
	if (a->token > w->seen)
		w->seen = a->token;
	/* Some voter did not wait for as long as it would have, had it been told of that term. */
	if (w->state == WANT_TAKING && a->longest_ms > v->longest_ms)
		w->spoiled = true;
	if (a->vote == LEASE_LIST && !peer_id_eq(&v->peer, &l->self))
		lease_tell(&l->out, LEASES_SYNC)->peer = v->peer;
	counted = counted_ms(w);
	if (v->what != LEASE_TAKE || a->vote != LEASE_YES) {
		/* Who takes what was handed over is early by moments; who holds it has time. */
		if (w->state == WANT_TAKING && a->vote == LEASE_HELD)
			v->next = mono_add_ms(now, SOON_MS);
		else if (a->left_ms > AGAIN_MS)
			v->next = mono_add_ms(now, a->left_ms < counted / 3 ? a->left_ms : counted / 3);
		return;
	}
	v->promise = a->promise;
	v->until = mono_max(v->until, mono_add_ms(v->asked, counted - counted / 100));
	v->next = renew_at(l, v->asked, counted / 3);
	w->until = majority_until(l, w);
}

void want_answered(struct leases *l, uint64_t id, int err, const struct lease_answer *a, wall_t wall,
	mono_t now)
{
	list_each (node, &l->wants) {
		struct want *w = list_entry(node, struct want, node);

		for (size_t i = 0; i < w->voter_count; i++) {
			if (w->voters[i].id != id)
				continue;
			if (w->voters[i].what == LEASE_GIVE)
				w->voters[i].id = 0;
			else
				heard(l, w, &w->voters[i], err, a, now);
			want_tick(l, w, wall, now);
			return;
		}
	}
}
