/* SPDX-License-Identifier: Apache-2.0 */
/* voter.c: decides how this node votes on a request. */
#include "proto/lease/grant/voter_private.h"

struct voter *voter_new(void)
{
	return xcalloc(1, sizeof(struct voter));
}

void voter_free(struct leases *l)
{
	for (size_t i = 0; i < l->voter->name_count; i++)
		free(l->voter->names[i]);
	free(l->voter);
}

bool voter_has_failed_disk(const struct leases *l)
{
	return l->voter->disk_failed;
}

/* ---- the token floor ---- */

bool voter_raise_floor(struct leases *l, uint64_t token)
{
	if (token <= l->voter->token_floor)
		return false;
	l->voter->token_floor = token;
	return true;
}

uint64_t voter_get_floor(const struct leases *l)
{
	return l->voter->token_floor;
}

/* ---- waiting periods ---- */

void voter_start_wait(struct leases *l, mono_t from)
{
	struct voter *v = l->voter;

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
	struct voter *v = l->voter;

	if (v->wait_until.ns)
		v->wait_until = mono_max(v->wait_until, mono_add_ms(v->wait_from, longest_ms));
}

mono_t voter_waits_until(const struct leases *l)
{
	return l->voter->wait_until;
}

void voter_start_hold_off(struct leases *l, mono_t now)
{
	l->voter->has_hold_off = true;
	l->voter->hold_off_from = now;
	for (size_t i = 0; i < l->voter->name_count; i++)
		l->voter->names[i]->is_confirmed = false;
}

mono_t voter_admits_at(const struct leases *l, const struct lease_name *n, int64_t term_ms)
{
	const struct voter *v = l->voter;

	if (!v->has_hold_off)
		return v->wait_until;
	if (n && n->is_confirmed)
		return v->wait_until;
	return mono_max(v->wait_until, mono_add_ms(v->hold_off_from, term_ms));
}

/* ---- answers ---- */

/* Why a request gets no yes, and the vote that says so on the wire. */
#define REFUSALS(X)                                                                                                    \
	X(NONE, YES, NULL)                                                                                             \
	X(NOT_MEMBER, NO_VOTE, "the sender is not a member")                                                           \
	X(DUPLICATE_VOTER, NO_VOTE, "another machine uses this voter's key")                                           \
	X(DUPLICATE_SENDER, NO_VOTE, "another machine uses the sender's key")                                          \
	X(TABLE_FULL, FULL, "every name in the table is in use")                                                       \
	X(PROMISED, HELD, "L-01: another client has a live promise")                                                   \
	X(STORED_PROMISE, FRESH, "L-03: a promise from before the restart may be live")                                \
	X(UNKNOWN_HOLDER, FRESH, "L-09: an imported promise to an unknown holder is live")                             \
	X(WAITING, FRESH, "L-03: this voter may have forgotten a promise")                                             \
	X(RESERVED, HELD, "L-06: the lease is reserved for a successor")                                               \
	X(SUPERSEDED, TOKEN, "L-07: a larger token has been granted")                                                  \
	X(RELEASED, TOKEN, "L-06: the holder has given this token back")                                               \
	X(WITHDRAWN, TOKEN, "L-05: the candidate has given this token back")                                           \
	X(OUTBID, TOKEN, "L-05: a larger token has been promised")                                                     \
	X(TOKEN_USED, TOKEN, "L-05: this token may have been promised to another client")                              \
	X(MISSED_STOP, BUSY, "L-30: the sender has not heard that the service is stopped")                             \
	X(NO_CANDIDATE, BUSY, "L-31: the sender does not vote, and is not known as a candidate of the service")        \
	X(WRITING, BUSY, "L-01: the promise is not on disk yet")                                                       \
	X(WRITE_FAILED, BUSY, "L-01: the promise could not be written")                                                \
	X(TOO_MANY_WRITES, BUSY, "too many answers wait for the disk")
enum refusal {
#define X(id, vote, text) REFUSAL_##id,
	REFUSALS(X)
#undef X
};

static const struct {
	enum lease_vote vote;
	const char *text;
} refusals[] = {
#define X(id, vote, text) {LEASE_##vote, text},
	REFUSALS(X)
#undef X
};

static void send_vote(struct leases *l, uint64_t ref, const struct lease_answer *a, const char *refusal)
{
	struct leases_decision *d = queue_answer(l, LEASES_ANSWER, ref);

	assert((a->vote == LEASE_YES) == (refusal == NULL));
	d->refusal = refusal;
	d->answer = *a;
	d->answer.left_ms = min_ms(a->left_ms, LEASE_TERM_MS_MAX);
	d->answer.longest_ms = table_longest_stored_ms(l);
	d->answer.disk_failed = l->voter->disk_failed;
}

static void send_answer(struct leases *l, uint64_t ref, struct lease_answer a, enum refusal refusal)
{
	a.vote = refusals[refusal].vote;
	a.is_writing = refusal == REFUSAL_WRITING;
	send_vote(l, ref, &a, refusals[refusal].text);
}

/* A promise counts from the time of its request, so after a slow write only the newest request is worth a yes. The
 * earlier one is answered now, which frees its stream and shows the sender that this voter is alive. */
static void defer_answer(struct leases *l, struct deferred_answer x)
{
	struct voter *v = l->voter;

	for (size_t i = 0; i < v->deferred_count; i++) {
		struct deferred_answer earlier = v->deferred[i];

		if (earlier.store_id != x.store_id)
			continue;
		if (earlier.term_ms != x.term_ms)
			continue;
		v->deferred[i] = x;
		send_answer(l, earlier.ref, earlier.answer, REFUSAL_WRITING);
		return;
	}
	if (v->deferred_count < LEASES_LATER_MAX)
		v->deferred[v->deferred_count++] = x;
	else
		send_answer(l, x.ref, x.answer, REFUSAL_TOO_MANY_WRITES);
}

void voter_handle_stored(struct leases *l, uint64_t id, bool ok)
{
	struct voter *v = l->voter;
	size_t kept = 0;

	v->disk_failed = !ok;
	table_handle_stored(l, id, ok);
	for (size_t i = 0; i < v->deferred_count; i++) {
		struct deferred_answer x = v->deferred[i];

		if (x.store_id != id)
			v->deferred[kept++] = x;
		else if (ok)
			send_answer(l, x.ref, x.answer, REFUSAL_NONE);
		else /* the promise stays in memory until the candidate gives it back or it expires */
			send_answer(l, x.ref, x.answer, REFUSAL_WRITE_FAILED);
	}
	v->deferred_count = kept;
}

/* ---- whose promise it is ---- */

struct request {
	uint64_t ref;
	const struct peer_id *from;
	const struct lease_ask *ask;
	mono_t now;
	struct lease_answer answer;
};

static bool is_renewal(const struct promise *p, const struct request *r)
{
	if (!peer_id_eq(&p->holder, r->from))
		return false;
	if (r->ask->token != p->token)
		return false;
	if (p->is_imported) /* only a client that has been granted the lease renews a copy (L-09) */
		return r->ask->holding || r->ask->resumed;
	return true;
}

/* A promise belongs to one client (L-01). */
static bool is_own_promise(const struct promise *p, const struct request *r)
{
	if (is_renewal(p, r))
		return true;
	if (!peer_id_eq(&p->holder, r->from))
		return false;
	if (r->ask->client == 0)
		return false;
	return r->ask->client == p->client;
}

/* The voter's last promise, from the point of view of a request. */
enum promise_state {
	PROMISE_ENDED,
	PROMISE_OWN,
	PROMISE_BEATEN, /* another client's, which can never win, because the sender has been granted the lease (L-07) */
	PROMISE_BLOCKING,
};

static enum promise_state classify_promise(const struct promise *p, const struct request *r)
{
	if (!promise_is_live(p, r->now))
		return PROMISE_ENDED;
	if (is_own_promise(p, r))
		return PROMISE_OWN;
	if (!r->ask->holding)
		return PROMISE_BLOCKING;
	if (r->ask->token < p->token)
		return PROMISE_BLOCKING;
	return PROMISE_BEATEN;
}

/* ---- look and take ---- */

static enum refusal refuse_until(struct request *r, enum refusal refusal, mono_t until)
{
	assert(mono_before(r->now, until));
	r->answer.left_ms = mono_since_ms(until, r->now) + 1;
	return refusal;
}

static enum refusal refuse_for_promise(const struct promise *p, struct request *r, mono_t admits_at)
{
	if (p->is_assumed)
		return refuse_until(r, REFUSAL_STORED_PROMISE, mono_max(p->end, admits_at));
	if (peer_id_is_none(&p->holder))
		return refuse_until(r, REFUSAL_UNKNOWN_HOLDER, mono_max(p->end, admits_at));
	r->answer.holder = p->holder;
	return refuse_until(r, REFUSAL_PROMISED, p->end);
}

static bool is_reserved_for_other(const struct lease_name *n, const struct request *r)
{
	if (r->ask->holding)
		return false;
	if (mono_reached(n->next_until, r->now))
		return false;
	return !peer_id_eq(&n->next, r->from);
}

/* The term that a forgotten holder is assumed to have (L-03). */
static int64_t hold_off_ms(const struct lease_ask *a)
{
	/* A long term that no voter has stored cannot be running. */
	int64_t term_ms = min_ms(a->term_ms, max_ms(a->longest_ms, LEASE_TERM_MS));

	return a->adaptive ? max_ms(term_ms, LEASE_SLOW_TERM_MS) : term_ms;
}

/* L-30. A holder has to keep its lease until its work has stopped. */
static bool has_missed_stop(const struct leases *l, const struct lease_ask *a)
{
	if (a->holding)
		return false;
	if (a->resumed)
		return false;
	return a->order < lease_find_order(l, a->name).stop;
}

static enum refusal check_free(const struct leases *l, const struct lease_name *n, struct request *r)
{
	const struct lease_ask *a = r->ask;
	mono_t admits_at = voter_admits_at(l, n, hold_off_ms(a));

	switch (classify_promise(&n->promise, r)) {
	case PROMISE_OWN: return REFUSAL_NONE;
	case PROMISE_BLOCKING: return refuse_for_promise(&n->promise, r, admits_at);
	case PROMISE_BEATEN:
	case PROMISE_ENDED: break;
	}
	if (has_missed_stop(l, a))
		return REFUSAL_MISSED_STOP;
	if (a->holding) /* the hold-off protects a forgotten holder, and this is the holder */
		admits_at = l->voter->wait_until;
	if (mono_before(r->now, admits_at))
		return refuse_until(r, REFUSAL_WAITING, admits_at);
	if (is_reserved_for_other(n, r)) {
		r->answer.holder = n->next;
		return refuse_until(r, REFUSAL_RESERVED, n->next_until);
	}
	return REFUSAL_NONE;
}

/* A new holder needs a larger token than any that this voter has promised (L-05). */
static enum refusal check_token(const struct leases *l, const struct lease_name *n, const struct request *r)
{
	uint64_t token = r->ask->token;
	bool renews = is_renewal(&n->promise, r);

	if (token < n->granted)
		return REFUSAL_SUPERSEDED;
	if (token <= n->released)
		return REFUSAL_RELEASED;
	/* Another node's failed attempt with a larger token must not lock the holder out. */
	if (r->ask->holding)
		return REFUSAL_NONE;
	if (renews && promise_is_live(&n->promise, r->now))
		return REFUSAL_NONE;
	if (token <= n->withdrawn)
		return REFUSAL_WITHDRAWN;
	if (token < n->token)
		return REFUSAL_OUTBID;
	if (token > max_u64(n->token, l->voter->token_floor))
		return REFUSAL_NONE;
	/* The token is not new, so it must be the sender's own. */
	if (renews)
		return REFUSAL_NONE;
	if (receipt_is_valid(l, r->from, r->ask))
		return REFUSAL_NONE;
	return REFUSAL_TOKEN_USED;
}

static bool may_have_forgotten_holder(const struct promise *p, mono_t now)
{
	if (!promise_is_live(p, now))
		return true;
	if (!p->is_assumed)
		return false;
	return peer_id_is_none(&p->holder);
}

/* Brings back the promise that the sender has a receipt for, if that is still live and nothing has replaced it. */
static void restore_promise(const struct leases *l, struct lease_name *n, const struct request *r)
{
	const struct lease_ask *a = r->ask;
	mono_t end;

	if (a->token < n->token)
		return;
	if (a->token <= max_u64(n->withdrawn, n->released))
		return;
	if (!receipt_is_valid(l, r->from, a))
		return;
	end = receipt_find_end(l, &a->promise);
	if (mono_reached(end, r->now))
		return;
	if (mono_since_ms(end, r->now) > LEASE_TERM_MS_MAX)
		return;
	n->promise = (struct promise){.holder = *r->from, .token = a->token, .end = end, .term_ms = a->term_ms};
	n->token = a->token;
}

/* L-15. The receipt proves that the sender has seen the present end of the promise, so a delayed request cannot undo a
 * later extension. */
static bool may_shorten(const struct leases *l, const struct promise *p, const struct request *r)
{
	if (!r->ask->shorten)
		return false;
	if (!r->ask->holding)
		return false;
	if (!receipt_names_end(&r->ask->promise, p->end))
		return false;
	return receipt_is_valid(l, r->from, r->ask);
}

static struct promise draft_promise(const struct leases *l, const struct promise *last, const struct request *r)
{
	const struct lease_ask *a = r->ask;
	struct promise next = {.holder = *r->from,
		.client = a->client,
		.token = a->token,
		.end = mono_add_ms(r->now, a->term_ms),
		.term_ms = a->term_ms};

	if (mono_before(last->end, next.end))
		return next;
	if (!is_own_promise(last, r))
		return next;
	if (may_shorten(l, last, r))
		return next;
	next.end = last->end;
	/* An extension always moves the end, which outdates the earlier receipts. */
	if (a->holding && a->term_ms == LEASE_EXTENSION_MS)
		next.end = mono_add_ns(next.end, 1);
	/* The term stays as it is on disk. Following the remaining time would cost a write for each renewal. */
	next.term_ms = max_ms(next.term_ms, last->term_ms);
	return next;
}

/* The rules for a new promise, stated without the functions that decided on it. */
static void assert_rules(
	const struct leases *l, const struct lease_name *n, const struct request *r, const struct promise *next)
{
	const struct promise *last = &n->promise;
	bool is_live = promise_is_live(last, r->now);

	assert(mono_reached(mono_add_ms(r->now, r->ask->term_ms), next->end)); /* L-02: the holder counts on this */
	assert(next->token >= n->granted);                                     /* L-07 */
	assert(next->token > n->released);                                     /* L-06 */
	if (is_live && peer_id_eq(&last->holder, r->from)) {
		if (mono_before(next->end, last->end))
			assert(r->ask->holding); /* L-15 */
		return;
	}
	assert(mono_reached(l->voter->wait_until, r->now)); /* L-03 */
	if (r->ask->holding) {
		if (is_live)
			assert(next->token >= last->token); /* L-07 */
		return;
	}
	assert(!is_live);                   /* L-01 */
	assert(next->token >= n->token);    /* L-05 */
	assert(next->token > n->withdrawn); /* L-05 */
	if (mono_before(r->now, n->next_until))
		assert(peer_id_eq(&n->next, r->from)); /* L-06 */
}

static enum refusal handle_take(struct leases *l, struct lease_name *n, struct request *r)
{
	enum refusal refusal;
	struct promise next;

	if (may_have_forgotten_holder(&n->promise, r->now))
		restore_promise(l, n, r);
	refusal = check_free(l, n, r);
	if (refusal)
		return refusal;
	refusal = check_token(l, n, r);
	if (refusal)
		return refusal;

	next = draft_promise(l, &n->promise, r);
	assert_rules(l, n, r, &next);
	n->promise = next;
	n->token = max_u64(n->token, next.token);
	n->next_until = MONO_ZERO;
	if (r->ask->holding) {
		n->granted = next.token;
		n->is_confirmed = true;
	}
	waiters_drop(n, r->from, ANY_CLIENT);
	r->answer.promise = receipt_issue(l, n);
	return REFUSAL_NONE;
}

static enum refusal handle_look(const struct leases *l, struct lease_name *n, struct request *r)
{
	r->answer.ahead = waiters_add(n, r->from, r->ask, r->now);
	return check_free(l, n, r);
}

/* A voter that loses its disk learns the long terms from the others, so every voter stores them (L-03). */
static void note_long_term(struct leases *l, struct lease_name *n, const struct lease_ask *a, mono_t now)
{
	if (!voters_are_agreed(l))
		voter_extend_wait(l, a->longest_ms);
	if (a->what != LEASE_TAKE)
		return;
	if (a->term_ms <= LEASE_TERM_MS)
		return;
	n->long_term_ms = max_ms(n->long_term_ms, a->term_ms);
	n->long_term_until = mono_max(n->long_term_until, mono_add_ms(now, a->term_ms));
}

/* ---- give ---- */

static void note_release(struct lease_name *n, uint64_t token)
{
	if (token >= max_u64(n->granted, n->released + 1)) /* the newest holder speaks, and not for the second time */
		n->is_confirmed = true;
	n->token = max_u64(n->token, token);
	n->granted = max_u64(n->granted, token);
	n->released = max_u64(n->released, token);
}

static void handle_give(struct leases *l, const struct request *r)
{
	const struct lease_ask *a = r->ask;
	/* A holder's release is remembered even for an unknown name, because an import may still bring its promise. */
	struct lease_name *n = a->holding ? table_get(l, a->name, r->now) : table_find_mutable(l, a->name);

	if (!n)
		return;
	waiters_drop(n, r->from, a->client); /* the node's next client may have overtaken this request */
	if (a->holding)
		note_release(n, a->token);
	if (a->token < n->promise.token)
		return;
	if (classify_promise(&n->promise, r) == PROMISE_BLOCKING)
		return;
	/* A delayed request with this token must not revive the promise. */
	n->withdrawn = max_u64(n->withdrawn, a->token);
	n->promise.end = mono_min(n->promise.end, r->now);
	n->next = a->next;
	if (peer_id_is_none(&a->next))
		n->next_until = MONO_ZERO;
	else
		n->next_until = mono_add_ms(r->now, lease_reservation_ms(n->promise.term_ms));
}

/* ---- requests ---- */

/* A holder that has been removed from the membership or from its service may still give its own promise back. */
static bool may_ask(const struct leases *l, const struct request *r)
{
	const struct lease_name *n;

	if (lease_is_member(l, r->from) && !lease_is_barred(l, r->ask->name, r->from))
		return true;
	if (r->ask->what != LEASE_GIVE)
		return false;
	n = table_find_mutable(l, r->ask->name);
	if (!n)
		return false;
	if (!promise_is_live(&n->promise, r->now))
		return false;
	if (r->ask->token != n->promise.token)
		return false;
	return peer_id_eq(&n->promise.holder, r->from);
}

static void add_tokens(const struct leases *l, struct request *r)
{
	const struct lease_name *n = table_find_mutable(l, r->ask->name);

	if (!n)
		return;
	r->answer.token = max_u64(n->token, l->voter->token_floor);
	r->answer.granted = n->granted;
	r->answer.released = n->released;
}

static void answer_now(struct leases *l, struct request *r, enum refusal refusal)
{
	add_tokens(l, r);
	send_answer(l, r->ref, r->answer, refusal);
}

/* A restart must not forget a promise that the sender counts on (L-01). */
static void answer_when_stored(struct leases *l, const struct lease_name *n, struct request *r, uint64_t store_id)
{
	if (store_id == 0) {
		answer_now(l, r, REFUSAL_NONE);
	} else if (table_covers_term(n, r->ask->term_ms)) {
		answer_now(l, r, REFUSAL_NONE);
	} else {
		add_tokens(l, r);
		defer_answer(l, (struct deferred_answer){r->ref, store_id, r->ask->term_ms, r->answer});
	}
}

static void vote(struct leases *l, struct request *r)
{
	bool is_take = r->ask->what == LEASE_TAKE;
	struct lease_name *n;
	enum refusal refusal;
	uint64_t store_id = 0;

	r->answer.vote = voters_check_request(l, r->from, r->ask, r->now, &r->answer.left_ms);
	if (r->answer.vote != LEASE_YES) {
		add_tokens(l, r);
		send_vote(l, r->ref, &r->answer, "L-04, L-08 to L-10: this node cannot vote in the sender's voter set");
		return;
	}
	n = table_get(l, r->ask->name, r->now);
	if (!n) {
		answer_now(l, r, REFUSAL_TABLE_FULL);
		return;
	}
	note_long_term(l, n, r->ask, r->now);
	refusal = is_take ? handle_take(l, n, r) : handle_look(l, n, r);
	if (n->token)
		store_id = table_store(l, n);
	if (refusal)
		answer_now(l, r, refusal);
	else if (is_take)
		answer_when_stored(l, n, r, store_id);
	else
		answer_now(l, r, REFUSAL_NONE);
}

bool voter_handle_request(
	struct leases *l, uint64_t ref, const struct peer_id *from, const struct lease_ask *a, mono_t now)
{
	struct request r = {.ref = ref, .from = from, .ask = a, .now = now};

	assert(a->what != LEASE_MOVE);
	if (a->epoch == 0) /* otherwise the sender has no use for it */
		r.answer.list = l->list;
	if (!may_ask(l, &r)) {
		send_answer(l, ref, r.answer, lease_is_member(l, from) ? REFUSAL_NO_CANDIDATE : REFUSAL_NOT_MEMBER);
		return false;
	}
	if (lease_is_duplicate(l, &l->self)) {
		answer_now(l, &r, REFUSAL_DUPLICATE_VOTER);
	} else if (lease_is_duplicate(l, from)) {
		answer_now(l, &r, REFUSAL_DUPLICATE_SENDER);
	} else if (a->what == LEASE_GIVE) {
		handle_give(l, &r);
		answer_now(l, &r, REFUSAL_NONE);
	} else {
		vote(l, &r);
	}
	return true;
}
