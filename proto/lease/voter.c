/* SPDX-License-Identifier: Apache-2.0 */
/* voter.c: decides how this node votes on a request. */
#include <sodium.h>

#include "proto/lease/internal.h"

#define RECEIPT_TIMES_BYTES 16
#define RECEIPT_MAC_BYTES   (LEASE_PROMISE_BYTES - RECEIPT_TIMES_BYTES)

/* ---- waiting periods ---- */

void voter_start_wait(struct leases *l, mono_t from)
{
	struct voter *v = &l->voter;

	v->wait_from = mono_max(v->wait_from, from);
	v->wait_until = mono_max(v->wait_until, mono_add_ms(from, table_longest_ms(l)));
	/* A restart during the wait must find the long terms on disk. */
	for (size_t i = 0; i < v->name_count; i++) {
		struct lease_name *n = v->names[i];

		n->long_term_until = mono_max(n->long_term_until, mono_add_ms(from, n->long_term_ms));
	}
}

void voter_extend_wait(struct leases *l, int64_t longest_ms)
{
	struct voter *v = &l->voter;

	if (v->wait_until.ns)
		v->wait_until = mono_max(v->wait_until, mono_add_ms(v->wait_from, longest_ms));
}

void voter_start_hold_off(struct leases *l, mono_t now)
{
	l->voter.has_hold_off = true;
	l->voter.hold_off_from = now;
	for (size_t i = 0; i < l->voter.name_count; i++)
		l->voter.names[i]->is_confirmed = false;
}

mono_t voter_admits_at(const struct leases *l, const struct lease_name *n, int64_t term_ms)
{
	const struct voter *v = &l->voter;

	if (!v->has_hold_off || (n && n->is_confirmed))
		return v->wait_until;
	return mono_max(v->wait_until, mono_add_ms(v->hold_off_from, term_ms));
}

/* ---- the queue of candidates ---- */

static bool comes_before(const struct waiter *a, const struct waiter *b)
{
	if (a->prefer != b->prefer)
		return a->prefer;
	if (a->priority != b->priority)
		return a->priority > b->priority;
	if (a->since.ns != b->since.ns)
		return a->since.ns < b->since.ns;
	return peer_id_cmp(&a->peer, &b->peer) < 0;
}

/* A `client` of 0 means any. */
static void drop_waiter(struct lease_name *n, const struct peer_id *peer, uint64_t client)
{
	for (size_t i = 0; i < n->waiter_count; i++)
		if (peer_id_eq(&n->waiters[i].peer, peer) && (!client || n->waiters[i].client == client)) {
			n->waiters[i] = n->waiters[--n->waiter_count];
			return;
		}
}

/* Returns the number of candidates that come first. */
static unsigned enqueue_waiter(struct lease_name *n, const struct peer_id *peer, const struct lease_ask *a, mono_t now)
{
	const struct waiter w = {.peer = *peer,
		.client = a->client,
		.since = mono_add_ms(now, -a->waited_ms),
		.until = mono_add_ms(now, max_ms(a->term_ms, LEASE_TERM_MS_SHORT)),
		.prefer = a->prefer,
		.priority = a->priority,
		.why = a->why};
	unsigned ahead = 0;

	drop_waiter(n, peer, 0);
	table_drop_stale_waiters(n, now);
	for (size_t i = 0; i < n->waiter_count; i++)
		ahead += comes_before(&n->waiters[i], &w);
	if (n->waiter_count < LEASES_WAITERS_MAX)
		n->waiters[n->waiter_count++] = w;
	return ahead;
}

const struct waiter *voter_first_waiter(const struct lease_name *n, const struct peer_id *except, mono_t now)
{
	const struct waiter *best = NULL;

	for (size_t i = 0; n && i < n->waiter_count; i++) {
		const struct waiter *w = &n->waiters[i];

		if ((except && peer_id_eq(&w->peer, except)) || mono_reached(w->until, now))
			continue;
		if (!best || comes_before(w, best))
			best = w;
	}
	return best;
}

/* ---- receipts: they let a voter recognise its promise after an upgrade, when the record lacks the holder ---- */

static void authenticate(const struct leases *l, const char *name, const struct peer_id *to, uint64_t token,
	const uint8_t times[RECEIPT_TIMES_BYTES], uint8_t ret[RECEIPT_MAC_BYTES])
{
	crypto_generichash_state h;

	crypto_generichash_init(&h, l->secret, sizeof(l->secret), RECEIPT_MAC_BYTES);
	crypto_generichash_update(&h, (const uint8_t *)name, strlen(name) + 1);
	crypto_generichash_update(&h, (const uint8_t *)to, sizeof(*to));
	crypto_generichash_update(&h, (const uint8_t *)&token, sizeof(token));
	crypto_generichash_update(&h, times, RECEIPT_TIMES_BYTES);
	crypto_generichash_final(&h, ret, RECEIPT_MAC_BYTES);
}

static struct lease_promise issue_receipt(const struct leases *l, const struct lease_name *n)
{
	struct lease_promise r;

	memcpy(r.at, &n->promise.end.ns, 8);
	memcpy(r.at + 8, &l->offset_ns, 8);
	authenticate(l, n->name, &n->promise.holder, n->promise.token, r.at, r.at + RECEIPT_TIMES_BYTES);
	return r;
}

static bool has_valid_receipt(const struct leases *l, const struct peer_id *from, const struct lease_ask *a)
{
	uint8_t expected[RECEIPT_MAC_BYTES];

	authenticate(l, a->name, from, a->token, a->promise.at, expected);
	return sodium_memcmp(expected, a->promise.at + RECEIPT_TIMES_BYTES, RECEIPT_MAC_BYTES) == 0;
}

static void restore_promise(
	struct leases *l, struct lease_name *n, const struct peer_id *from, const struct lease_ask *a, mono_t now)
{
	int64_t offset, apart;
	mono_t end;

	if (a->token < n->token || a->token <= n->withdrawn || a->token <= n->released ||
		!has_valid_receipt(l, from, a))
		return;
	memcpy(&end.ns, a->promise.at, 8);
	memcpy(&offset, a->promise.at + 8, 8);
	/* After a reboot or a clock step, the end on the receipt means nothing. */
	if (__builtin_sub_overflow(offset, l->offset_ns, &apart) || apart > CLOCK_STEP_NS || apart < -CLOCK_STEP_NS ||
		!mono_before(now, end) || mono_since_ms(end, now) > LEASE_TERM_MS_MAX)
		return;
	n->promise = (struct promise){.holder = *from, .token = a->token, .end = end, .term_ms = a->term_ms};
	n->token = a->token;
}

/* ---- answers ---- */

static void send_answer(struct leases *l, uint64_t ref, const struct lease_answer *a)
{
	struct leases_decision *d = queue_answer(l, LEASES_ANSWER, ref);

	d->answer = *a;
	d->answer.left_ms = min_ms(a->left_ms, LEASE_TERM_MS_MAX);
	d->answer.longest_ms = table_longest_stored_ms(l);
	d->answer.disk_failed = l->voter.disk_failed;
}

/* A promise counts from the time of its request, so after a slow write only the newest request is worth a yes. The
 * earlier one is answered now, which frees its stream and shows the sender that this voter is alive. */
static void defer_answer(struct leases *l, struct deferred_answer x)
{
	struct voter *v = &l->voter;

	for (size_t i = 0; i < v->deferred_count; i++) {
		struct deferred_answer earlier = v->deferred[i];

		if (earlier.store_id != x.store_id || earlier.term_ms != x.term_ms)
			continue;
		v->deferred[i] = x;
		earlier.answer.vote = LEASE_BUSY;
		earlier.answer.is_writing = true;
		send_answer(l, earlier.ref, &earlier.answer);
		return;
	}
	if (v->deferred_count < LEASES_LATER_MAX) {
		v->deferred[v->deferred_count++] = x;
		return;
	}
	x.answer.vote = LEASE_BUSY;
	send_answer(l, x.ref, &x.answer);
}

void voter_handle_stored(struct leases *l, uint64_t id, bool ok)
{
	struct voter *v = &l->voter;
	size_t kept = 0;

	v->disk_failed = !ok;
	table_handle_stored(l, id, ok);
	for (size_t i = 0; i < v->deferred_count; i++) {
		struct deferred_answer x = v->deferred[i];

		if (x.store_id != id) {
			v->deferred[kept++] = x;
			continue;
		}
		if (!ok) /* the promise stays in memory until the candidate gives it back or it expires */
			x.answer.vote = LEASE_BUSY;
		send_answer(l, x.ref, &x.answer);
	}
	v->deferred_count = kept;
}

/* ---- votes ---- */

static bool is_renewal(const struct promise *p, const struct peer_id *from, const struct lease_ask *a)
{
	return peer_id_eq(&p->holder, from) && a->token == p->token && (!p->is_imported || a->holding || a->resumed);
}

/* A promise belongs to one client (L-01). Version 1 does not name its clients, so there it belongs to the node. */
static bool is_own_promise(const struct promise *p, const struct peer_id *from, const struct lease_ask *a)
{
	return is_renewal(p, from, a) ||
	       (peer_id_eq(&p->holder, from) &&
		       (a->version < LEASE_WIRE_VERSION || (a->client && a->client == p->client)));
}

static enum lease_vote refuse_until(enum lease_vote vote, mono_t until, mono_t now, struct lease_answer *ret)
{
	ret->left_ms = mono_since_ms(until, now) + 1;
	return vote;
}

/* Returns LEASE_YES if the sender may have a promise, and otherwise the reason. */
static enum lease_vote check_free(const struct leases *l, const struct lease_name *n, const struct peer_id *from,
	const struct lease_ask *a, mono_t now, struct lease_answer *ret)
{
	const struct promise *p = &n->promise;
	/* A long term that no voter has stored cannot be running. */
	mono_t admits_at = voter_admits_at(l, n, min_ms(a->term_ms, max_ms(a->longest_ms, LEASE_TERM_MS)));

	if (promise_is_live(p, now)) {
		if (is_own_promise(p, from, a))
			return LEASE_YES;
		/* The sender has been granted a larger token, so the promised one can never win (L-07). */
		if (!a->holding || a->token < p->token) {
			if (p->is_assumed || peer_id_is_none(&p->holder))
				return refuse_until(LEASE_FRESH, mono_max(p->end, admits_at), now, ret);
			ret->holder = p->holder;
			return refuse_until(LEASE_HELD, p->end, now, ret);
		}
	}
	if (a->holding)
		admits_at = l->voter.wait_until;
	if (mono_before(now, admits_at))
		return refuse_until(LEASE_FRESH, admits_at, now, ret);
	if (!a->holding && mono_before(now, n->next_until) && !peer_id_eq(&n->next, from)) {
		ret->holder = n->next;
		return refuse_until(LEASE_HELD, n->next_until, now, ret);
	}
	return LEASE_YES;
}

/* A new holder needs a larger token than any that this voter has promised (L-05). */
static bool is_token_acceptable(const struct leases *l, const struct lease_name *n, const struct peer_id *from,
	const struct lease_ask *a, mono_t now)
{
	bool renews = is_renewal(&n->promise, from, a);

	if (a->token < n->granted || a->token <= n->released)
		return false;
	/* Another node's failed attempt with a larger token must not lock the holder out. */
	if (a->holding || (renews && promise_is_live(&n->promise, now)))
		return true;
	if (a->token <= n->withdrawn || a->token < n->token)
		return false;
	return a->token > max_u64(n->token, l->voter.token_floor) || renews || has_valid_receipt(l, from, a);
}

/* L-15. The receipt proves that the sender has seen the present end of the promise, so a delayed request cannot undo a
 * later extension. */
static bool may_shorten(
	const struct leases *l, const struct promise *p, const struct peer_id *from, const struct lease_ask *a)
{
	return a->shorten && a->holding && memcmp(a->promise.at, &p->end.ns, sizeof(p->end.ns)) == 0 &&
	       has_valid_receipt(l, from, a);
}

static void handle_take(struct leases *l, struct lease_name *n, const struct peer_id *from, const struct lease_ask *a,
	mono_t now, struct lease_answer *ret)
{
	struct promise next = {.holder = *from,
		.client = a->client,
		.token = a->token,
		.end = mono_add_ms(now, a->term_ms),
		.term_ms = a->term_ms};

	if (!promise_is_live(&n->promise, now) || (n->promise.is_assumed && peer_id_is_none(&n->promise.holder)))
		restore_promise(l, n, from, a, now);
	ret->vote = check_free(l, n, from, a, now, ret);
	if (ret->vote == LEASE_YES && !is_token_acceptable(l, n, from, a, now))
		ret->vote = LEASE_TOKEN;
	if (ret->vote != LEASE_YES)
		return;
	if (!mono_before(n->promise.end, next.end) && is_own_promise(&n->promise, from, a) &&
		!may_shorten(l, &n->promise, from, a)) {
		/* An extension always moves the end, which outdates the earlier receipts. */
		next.end = mono_add_ns(n->promise.end, a->holding && a->term_ms == LEASE_EXTENSION_MS);
		/* The term stays as it is on disk. Following the remaining time would cost a write for each renewal. */
		next.term_ms = max_ms(next.term_ms, n->promise.term_ms);
	}
	n->promise = next;
	n->token = max_u64(n->token, a->token);
	n->next_until = MONO_ZERO;
	if (a->holding) {
		n->granted = a->token;
		n->is_confirmed = true;
	}
	drop_waiter(n, from, 0);
	ret->promise = issue_receipt(l, n);
}

static void handle_give(struct leases *l, const struct peer_id *from, const struct lease_ask *a, mono_t now)
{
	/* A holder's release is remembered even for an unknown name, because an import may still bring its promise. */
	struct lease_name *n = a->holding ? table_get(l, a->name, now) : table_find(l, a->name);

	if (!n)
		return;
	drop_waiter(n, from, a->client); /* the node's next client may have overtaken this request */
	if (a->holding) {
		n->is_confirmed |= a->token >= n->granted && a->token > n->released;
		n->token = max_u64(n->token, a->token);
		n->granted = max_u64(n->granted, a->token);
		n->released = max_u64(n->released, a->token);
	}
	if (a->token < n->promise.token ||
		(promise_is_live(&n->promise, now) && !a->holding && !is_own_promise(&n->promise, from, a)))
		return;
	/* A delayed request with this token must not revive the promise. */
	n->withdrawn = max_u64(n->withdrawn, a->token);
	n->promise.end = mono_min(n->promise.end, now);
	n->next = a->next;
	n->next_until =
		peer_id_is_none(&a->next) ? MONO_ZERO : mono_add_ms(now, lease_reservation_ms(n->promise.term_ms));
}

/* A voter that loses its disk learns the long terms from the others, so every voter stores them (L-03). */
static void note_long_term(struct leases *l, struct lease_name *n, const struct lease_ask *a, mono_t now)
{
	if (!voters_are_agreed(l))
		voter_extend_wait(l, a->longest_ms);
	if (a->what != LEASE_TAKE || a->term_ms <= LEASE_TERM_MS)
		return;
	n->long_term_ms = max_ms(n->long_term_ms, a->term_ms);
	n->long_term_until = mono_max(n->long_term_until, mono_add_ms(now, a->term_ms));
}

/* This is all that a holder may still do after it has been removed from the membership. */
static bool gives_back_own_promise(
	const struct leases *l, const struct peer_id *from, const struct lease_ask *a, mono_t now)
{
	const struct lease_name *n = table_find(l, a->name);

	return a->what == LEASE_GIVE && n && promise_is_live(&n->promise, now) && a->token == n->promise.token &&
	       peer_id_eq(&n->promise.holder, from);
}

bool voter_handle_request(
	struct leases *l, uint64_t ref, const struct peer_id *from, const struct lease_ask *a, mono_t now)
{
	struct lease_answer answer = {.vote = LEASE_YES, .version = LEASE_WIRE_VERSION};
	struct lease_name *n = NULL;
	uint64_t store_id = 0;
	bool may_ask = lease_is_member(l, from) || gives_back_own_promise(l, from, a, now);

	if (a->epoch == 0) /* otherwise the sender has no use for it */
		answer.list = l->list;
	if (!may_ask || lease_is_duplicate(l, &l->self) || lease_is_duplicate(l, from))
		answer.vote = LEASE_NO_VOTE;
	else if (a->what == LEASE_GIVE)
		handle_give(l, from, a, now);
	else
		answer.vote = voters_check_request(l, from, a, now, &answer.left_ms);
	if (a->what != LEASE_GIVE && answer.vote == LEASE_YES && !(n = table_get(l, a->name, now)))
		answer.vote = LEASE_FULL;
	if (n) {
		note_long_term(l, n, a, now);
		if (a->what == LEASE_TAKE) {
			handle_take(l, n, from, a, now, &answer);
		} else {
			answer.vote = check_free(l, n, from, a, now, &answer);
			answer.ahead = enqueue_waiter(n, from, a, now);
		}
		store_id = n->token ? table_store(l, n) : 0;
	} else if (may_ask) {
		n = table_find(l, a->name);
	}
	if (n) {
		answer.token = max_u64(n->token, l->voter.token_floor);
		answer.granted = n->granted;
		answer.released = n->released;
	}
	/* Only a promise has to wait for the disk. */
	if (store_id && a->what == LEASE_TAKE && answer.vote == LEASE_YES && !table_covers_term(n, a->term_ms))
		defer_answer(l, (struct deferred_answer){ref, store_id, a->term_ms, answer});
	else
		send_answer(l, ref, &answer);
	return may_ask;
}
