/* SPDX-License-Identifier: Apache-2.0 */
/* lease_vote.c: this node as a voter: what it promises, to whom, until when. */
#include "proto/lease/internal.h"

#include <sodium.h>

#define MAC_BYTES 20

/* ---- names ---- */

/* The place of `name`, or where it would be. */
static size_t place_of(const struct leases *l, const char *name, bool *ret_there)
{
	size_t low = 0, high = l->name_count;

	*ret_there = false;
	while (low < high) {
		size_t mid = (low + high) / 2;
		int c = strcmp(l->names[mid]->name, name);

		if (c == 0) {
			*ret_there = true;
			return mid;
		}
		if (c < 0)
			low = mid + 1;
		else
			high = mid;
	}
	return low;
}

struct lease_name *vote_find(const struct leases *l, const char *name)
{
	bool there;
	size_t i = place_of(l, name, &there);

	return there ? l->names[i] : NULL;
}

bool vote_is_promised(const struct lease_name *n, mono_t now)
{
	return !peer_id_is_none(&n->holder) && mono_before(now, n->end);
}

static void forget_waiters(struct lease_name *n, mono_t now)
{
	size_t kept = 0;

	for (size_t i = 0; i < n->waiter_count; i++)
		if (mono_before(now, n->waiters[i].until))
			n->waiters[kept++] = n->waiters[i];
	n->waiter_count = kept;
}

/* Makes room: of the names that nobody holds or waits for, the one whose token is oldest goes. The
 * next holder's token is larger all the same, because tokens follow the clock (lease_hold.c). */
static bool forget_one(struct leases *l, mono_t now)
{
	size_t oldest = l->name_count;
	struct lease_name *n;

	for (size_t i = 0; i < l->name_count; i++) {
		n = l->names[i];
		forget_waiters(n, now);
		if (n->waiter_count == 0 && n->term_ms == 0 && !n->storing && !vote_is_promised(n, now) &&
			(oldest == l->name_count || n->token < l->names[oldest]->token))
			oldest = i;
	}
	if (oldest == l->name_count)
		return false;
	n = l->names[oldest];
	if (n->kept_token > 0) {
		struct leases_decision *d = lease_tell(&l->out, LEASES_STORE);

		d->id = ++l->stores;
		memcpy(d->kept.name, n->name, sizeof(n->name));
	}
	l->name_count--;
	memmove(&l->names[oldest], &l->names[oldest + 1],
		(l->name_count - oldest) * sizeof(struct lease_name *));
	free(n);
	return true;
}

static struct lease_name *name_get(struct leases *l, const char *name, mono_t now)
{
	struct lease_name *n;
	bool there;
	size_t i = place_of(l, name, &there);

	if (there)
		return l->names[i];
	if (l->name_count == LEASES_NAMES_MAX) {
		if (!forget_one(l, now))
			return NULL;
		i = place_of(l, name, &there);
	}
	n = xcalloc(1, sizeof(*n));
	memcpy(n->name, name, strlen(name) + 1);
	memmove(&l->names[i + 1], &l->names[i], (l->name_count - i) * sizeof(struct lease_name *));
	l->names[i] = n;
	l->name_count++;
	return n;
}

void vote_load(struct leases *l, const struct leases_kept *k)
{
	struct lease_name *n;

	if (!lease_name_is_valid(bytes_str(k->name)) || l->name_count == LEASES_NAMES_MAX)
		return;
	n = name_get(l, k->name, MONO_ZERO);
	n->token = n->kept_token = k->token;
	n->term_ms = n->kept_term_ms = k->term_ms;
}

void vote_free(struct leases *l)
{
	for (size_t i = 0; i < l->name_count; i++)
		free(l->names[i]);
	l->name_count = 0;
}

/* ---- terms ---- */

int64_t vote_longest_ms(const struct leases *l)
{
	int64_t ms = LEASE_TERM_MS;

	for (size_t i = 0; i < l->name_count; i++)
		if (l->names[i]->term_ms > ms)
			ms = l->names[i]->term_ms;
	return ms;
}

int64_t vote_kept_ms(const struct leases *l)
{
	int64_t ms = LEASE_TERM_MS;

	for (size_t i = 0; i < l->name_count; i++)
		if (l->names[i]->kept_term_ms > ms)
			ms = l->names[i]->kept_term_ms;
	return ms;
}

void vote_refresh(struct leases *l, bool forgets, mono_t now)
{
	int64_t longest = vote_longest_ms(l);

	l->fresh_from = now;
	l->fresh_until = mono_max(l->fresh_until, mono_add_ms(now, longest));
	for (size_t i = 0; i < l->name_count; i++) {
		struct lease_name *n = l->names[i];

		n->term_until = mono_max(n->term_until, mono_add_ms(now, n->term_ms));
		if (!forgets)
			continue;
		n->holder = n->next = PEER_ID_NONE;
		n->given = 0;
		n->waiter_count = 0;
	}
}

/* ---- who waits ---- */

static bool comes_before(const struct waiter *a, const struct waiter *b)
{
	if (a->prefer != b->prefer)
		return a->prefer;
	if (a->since.ns != b->since.ns)
		return a->since.ns < b->since.ns;
	return peer_id_cmp(&a->peer, &b->peer) < 0;
}

static void drop_waiter(struct lease_name *n, const struct peer_id *peer)
{
	for (size_t i = 0; i < n->waiter_count; i++)
		if (peer_id_eq(&n->waiters[i].peer, peer)) {
			n->waiters[i] = n->waiters[--n->waiter_count];
			return;
		}
}

/* Notes that it waits; answers how many others come first. */
static unsigned queue(
	struct lease_name *n, const struct peer_id *peer, const struct lease_ask *a, mono_t now)
{
	struct waiter w = {.peer = *peer,
		.since = mono_add_ms(now, -a->waited_ms),
		.until = mono_add_ms(now, a->term_ms),
		.prefer = a->prefer};
	unsigned ahead = 0;

	drop_waiter(n, peer);
	forget_waiters(n, now);
	for (size_t i = 0; i < n->waiter_count; i++)
		ahead += comes_before(&n->waiters[i], &w);
	if (n->waiter_count < LEASES_WAITERS_MAX)
		n->waiters[n->waiter_count++] = w;
	return ahead;
}

const struct waiter *vote_first(const struct lease_name *n, const struct peer_id *but, mono_t now)
{
	const struct waiter *best = NULL;

	for (size_t i = 0; i < n->waiter_count; i++) {
		const struct waiter *w = &n->waiters[i];

		if ((but && peer_id_eq(&w->peer, but)) || mono_reached(w->until, now))
			continue;
		if (!best || comes_before(w, best))
			best = w;
	}
	return best;
}

/* ---- promises that were forgotten ---- */

static void mac(const struct leases *l, const char *name, const struct peer_id *to, uint64_t token,
	const uint8_t times[16], uint8_t ret[MAC_BYTES])
{
	crypto_generichash_state h;

	crypto_generichash_init(&h, l->secret, sizeof(l->secret), MAC_BYTES);
	crypto_generichash_update(&h, (const uint8_t *)name, strlen(name) + 1);
	crypto_generichash_update(&h, (const uint8_t *)to, sizeof(*to));
	crypto_generichash_update(&h, (const uint8_t *)&token, sizeof(token));
	crypto_generichash_update(&h, times, 16);
	crypto_generichash_final(&h, ret, MAC_BYTES);
}

static struct lease_promise write_down(const struct leases *l, const struct lease_name *n)
{
	struct lease_promise p;

	memcpy(p.at, &n->end.ns, 8);
	memcpy(p.at + 8, &l->offset_ns, 8);
	mac(l, n->name, &n->holder, n->token, p.at, p.at + 16);
	return p;
}

/* Is that the promise of `token` that this voter gave to `from`, in whatever life? */
static bool was_promised(const struct leases *l, const struct lease_name *n,
	const struct peer_id *from, const struct lease_ask *a)
{
	uint8_t want[MAC_BYTES];

	mac(l, n->name, from, a->token, a->promise.at, want);
	return sodium_memcmp(want, a->promise.at + 16, MAC_BYTES) == 0;
}

/* It shows what we promised before we were started: that still holds, if our clocks are the same. */
static void recall(struct leases *l, struct lease_name *n, const struct peer_id *from,
	const struct lease_ask *a, mono_t now)
{
	int64_t offset, apart;
	mono_t end;

	if (a->token < n->token || a->token <= n->given || !was_promised(l, n, from, a))
		return;
	memcpy(&end.ns, a->promise.at, 8);
	memcpy(&offset, a->promise.at + 8, 8);
	/* Of an earlier boot, or from before a clock was set: how much of it is left is unknown. */
	if (__builtin_sub_overflow(offset, l->offset_ns, &apart) || apart > CLOCK_STEP_NS ||
		apart < -CLOCK_STEP_NS || !mono_before(now, end) ||
		mono_since_ms(end, now) > LEASE_TERM_MS_MAX)
		return;
	n->holder = *from;
	n->token = a->token;
	n->end = end;
}

/* ---- what the disk has ---- */

/* Puts a name on the disk as it is now. Returns what to wait for; 0 when it is there. */
static uint64_t keep(struct leases *l, struct lease_name *n)
{
	struct leases_decision *d;

	if (n->storing ? n->storing_token == n->token && n->storing_term_ms == n->term_ms
		       : n->kept_token == n->token && n->kept_term_ms == n->term_ms)
		return n->storing;
	d = lease_tell(&l->out, LEASES_STORE);
	d->id = n->storing = ++l->stores;
	memcpy(d->kept.name, n->name, sizeof(n->name));
	d->kept.token = n->storing_token = n->token;
	d->kept.term_ms = n->storing_term_ms = n->term_ms;
	return n->storing;
}

static void say(struct leases *l, uint64_t ref, const struct lease_answer *a)
{
	struct leases_decision *d =
		lease_tell(ref & LEASE_OWN_REF ? &l->to_self : &l->out, LEASES_ANSWER);

	d->id = ref;
	d->answer = *a;
	d->answer.longest_ms = vote_kept_ms(l);
}

static void say_when_kept(struct leases *l, uint64_t ref, struct lease_answer *a, uint64_t store)
{
	if (store && l->later_count < LEASES_LATER_MAX) {
		l->later[l->later_count++] =
			(struct lease_later){.ref = ref, .store = store, .answer = *a};
		return;
	}
	if (store)
		a->vote = LEASE_BUSY;
	say(l, ref, a);
}

static void name_stored(struct leases *l, uint64_t id, bool ok)
{
	for (size_t i = 0; i < l->name_count; i++) {
		struct lease_name *n = l->names[i];

		if (n->storing != id)
			continue;
		n->storing = 0;
		if (ok) {
			n->kept_token = n->storing_token;
			n->kept_term_ms = n->storing_term_ms;
		}
	}
}

void leases_stored(struct leases *l, uint64_t id, bool ok, wall_t wall, mono_t now)
{
	size_t kept = 0;

	name_stored(l, id, ok);
	for (size_t i = 0; i < l->later_count; i++) {
		struct lease_later x = l->later[i];

		if (x.store != id) {
			l->later[kept++] = x;
			continue;
		}
		/* What was promised in vain ends by itself. */
		if (!ok)
			x.answer.vote = LEASE_BUSY;
		say(l, x.ref, &x.answer);
	}
	l->later_count = kept;
	leases_tick(l, wall, now);
}

/* ---- votes ---- */

/* Somebody uses a term that a voter has to know of after its next start. */
static void note_term(struct leases *l, struct lease_name *n, const struct lease_ask *a, mono_t now)
{
	if (a->longest_ms > LEASE_TERM_MS)
		l->fresh_until = mono_max(l->fresh_until, mono_add_ms(l->fresh_from, a->longest_ms));
	if (a->what != LEASE_TAKE || a->term_ms <= LEASE_TERM_MS)
		return;
	if (a->term_ms > n->term_ms)
		n->term_ms = a->term_ms;
	n->term_until = mono_max(n->term_until, mono_add_ms(now, a->term_ms));
}

/* Says why nobody new may have it; YES when somebody may. */
static enum lease_vote is_free(const struct leases *l, const struct lease_name *n,
	const struct peer_id *from, mono_t now, struct lease_answer *ret)
{
	if (vote_is_promised(n, now)) {
		if (peer_id_eq(&n->holder, from))
			return LEASE_YES;
		ret->holder = n->holder;
		ret->left_ms = mono_since_ms(n->end, now) + 1;
		return LEASE_HELD;
	}
	if (mono_before(now, l->fresh_until)) {
		ret->left_ms = mono_since_ms(l->fresh_until, now) + 1;
		return LEASE_FRESH;
	}
	if (!peer_id_is_none(&n->next) && !peer_id_eq(&n->next, from) &&
		mono_before(now, n->next_until)) {
		ret->holder = n->next;
		ret->left_ms = mono_since_ms(n->next_until, now) + 1;
		return LEASE_HELD;
	}
	return LEASE_YES;
}

/* A token that was promised to one node is no other's. */
static bool is_new_enough(const struct leases *l, const struct lease_name *n,
	const struct peer_id *from, const struct lease_ask *a)
{
	if (a->token <= n->given || a->token < n->token)
		return false;
	return a->token > n->token || peer_id_eq(&n->holder, from) || was_promised(l, n, from, a);
}

static void take(struct leases *l, struct lease_name *n, const struct peer_id *from,
	const struct lease_ask *a, mono_t now, struct lease_answer *ret)
{
	mono_t end = mono_add_ms(now, a->term_ms);

	if (!vote_is_promised(n, now))
		recall(l, n, from, a, now);
	ret->vote = is_free(l, n, from, now, ret);
	if (ret->vote != LEASE_YES)
		return;
	if (!is_new_enough(l, n, from, a)) {
		ret->vote = LEASE_TOKEN;
		return;
	}
	/* An earlier promise to the same node is never made shorter. */
	n->end = vote_is_promised(n, now) ? mono_max(n->end, end) : end;
	n->holder = *from;
	n->token = a->token;
	n->next = PEER_ID_NONE;
	drop_waiter(n, from);
	ret->promise = write_down(l, n);
}

static void give(
	struct leases *l, const struct peer_id *from, const struct lease_ask *a, mono_t now)
{
	struct lease_name *n = vote_find(l, a->name);

	if (n)
		drop_waiter(n, from);
	if (!n || a->token < n->token || (vote_is_promised(n, now) && !peer_id_eq(&n->holder, from)))
		return;
	/* A promise that is still asked for on the way here comes too late. */
	n->given = a->token;
	n->end = now;
	n->next = a->next;
	n->next_until = mono_add_ms(now, peer_id_is_none(&a->next) ? 0 : LEASE_NEXT_MS);
}

void vote_asked(struct leases *l, uint64_t ref, const struct peer_id *from,
	const struct lease_ask *a, mono_t now)
{
	struct lease_answer answer = {.list = l->list, .vote = LEASE_YES};
	struct lease_name *n = NULL;
	uint64_t store = 0;

	if (!l->votes || !lease_is_member(l, from) || lease_is_twin(l, &l->self) ||
		lease_is_twin(l, from)) {
		answer.vote = LEASE_NO_VOTE;
	} else if (a->what == LEASE_GIVE) {
		give(l, from, a, now);
	} else if (snapshot_stamp_cmp(&a->list, &l->list) != 0) {
		answer.vote = LEASE_LIST;
		if (!peer_id_eq(from, &l->self))
			lease_tell(&l->out, LEASES_SYNC)->peer = *from;
	} else if (!(n = name_get(l, a->name, now))) {
		answer.vote = LEASE_FULL;
	} else {
		note_term(l, n, a, now);
		if (a->what == LEASE_TAKE) {
			take(l, n, from, a, now, &answer);
		} else {
			answer.vote = is_free(l, n, from, now, &answer);
			answer.ahead = queue(n, from, a, now);
		}
		answer.token = n->token;
		/* A refusal needs no disk; that this voter knows of the term is said with the next answer. */
		store = keep(l, n);
		if (a->what != LEASE_TAKE || answer.vote != LEASE_YES)
			store = 0;
	}
	say_when_kept(l, ref, &answer, store);
}

void vote_tick(struct leases *l, mono_t now)
{
	for (size_t i = 0; i < l->name_count; i++) {
		struct lease_name *n = l->names[i];

		if (n->term_ms == 0 || !mono_reached(n->term_until, now))
			continue;
		n->term_ms = 0;
		keep(l, n);
	}
}

mono_t vote_deadline(const struct leases *l)
{
	mono_t at = MONO_NEVER;

	for (size_t i = 0; i < l->name_count; i++)
		if (l->names[i]->term_ms > 0)
			at = mono_min(at, l->names[i]->term_until);
	return at;
}
