/* SPDX-License-Identifier: Apache-2.0 */
/* requests.c: the requests that a want sends to the voters. */
#include "proto/lease/grant/acquisition_private.h"

static int64_t longest_known_ms(const struct leases *l, const struct want *w)
{
	int64_t ms = table_longest_ms(l);

	for (size_t i = 0; i < w->voter_count; i++)
		ms = max_ms(ms, w->voters[i].stored_term_ms);
	return ms;
}

/* The voter that is to forward the request; NULL to send it directly. Forwarding is used only while the direct
 * connections do not reach a quorum, so a dead voter costs nothing extra. A successor must hear of its turn anyway. */
static const struct peer_id *choose_forwarder(const struct leases *l, const struct want *w, struct want_voter *v)
{
	size_t reachable = 0, others = 0, turn;

	if (!v->is_unreachable)
		return NULL;
	for (size_t i = 0; i < w->voter_count; i++)
		if (!w->voters[i].is_unreachable) {
			reachable++;
			others += !peer_id_eq(&w->voters[i].peer, &l->self);
		}
	if (others == 0)
		return NULL;
	if (v->is_successor)
		turn = v->forwards % others;
	else if (!lease_is_quorum(l, reachable))
		turn = v->forwards % (others + 1); /* the last turn tries the direct path again */
	else
		return NULL;
	for (size_t i = 0; i < w->voter_count; i++) {
		if (w->voters[i].is_unreachable)
			continue;
		if (peer_id_eq(&w->voters[i].peer, &l->self))
			continue;
		if (turn-- == 0)
			return &w->voters[i].peer;
	}
	return NULL;
}

void want_note_failure(struct want_voter *v)
{
	v->forwards += v->is_unreachable;
	v->is_unreachable = true;
}

/* Has the last request failed, now that it is to be replaced? */
static bool has_timed_out(const struct leases *l, const struct want *w, const struct want_voter *v, mono_t now)
{
	if (v->id == 0)
		return false;
	if (peer_id_eq(&v->peer, &l->self))
		return false;
	if (mono_since_ms(now, v->silent_since) < v->round_trip_ms + 2 * want_retry_ms(w))
		return false;
	if (w->state != WANT_TAKING)
		return true;
	if (want_is_resuming(w))
		return true;
	/* A voter with a slow disk answers the first request for a new promise only when it gets the second. */
	return v->request_count > 1;
}

static struct leases_decision *queue_ask(
	struct leases *l, const struct want *w, struct want_voter *v, enum lease_do what)
{
	const struct peer_id *forwarder = choose_forwarder(l, w, v);
	struct leases_decision *d = queue_request(l, LEASES_ASK, forwarder ? forwarder : &v->peer);
	int64_t longest_ms = longest_known_ms(l, w);

	d->ask = (struct lease_ask){.what = what,
		.longest_ms = longest_ms > LEASE_TERM_MS ? longest_ms : 0,
		.list = voters_are_agreed(l) ? (struct lease_list){0} : l->list, /* L-04 */
		.epoch = voters_are_agreed(l) ? voters_get_config(l)->epoch : 0,
		.client = w->client,
		.holding = w->was_granted,
		.adaptive = w->was_granted ? false : w->how.is_adaptive,
		.order = w->was_granted ? 0 : lease_find_order(l, w->name).seen,
		.to = forwarder ? v->peer : PEER_ID_NONE};
	memcpy(d->ask.name, w->name, sizeof(w->name));
	memcpy(d->name, w->name, sizeof(w->name));
	return d;
}

void want_forget_request(struct want_voter *v, size_t i)
{
	assert(i < v->request_count);
	v->request_count--;
	memmove(&v->requests[i], &v->requests[i + 1], (v->request_count - i) * sizeof(*v->requests));
}

static struct want_request *remember_request(struct want_voter *v, const struct leases_decision *d, mono_t now)
{
	if (v->request_count == WANT_REQUESTS_MAX)
		want_forget_request(v, 0);
	v->requests[v->request_count] = (struct want_request){.id = d->id,
		.asked_at = now,
		.term_ms = (int32_t)d->ask.term_ms,
		.longest_ms = (int32_t)max_ms(d->ask.longest_ms, LEASE_TERM_MS),
		.what = d->ask.what,
		.was_holding = d->ask.holding,
		.was_forwarded = !peer_id_is_none(&d->ask.to)};
	return &v->requests[v->request_count++];
}

static struct leases_decision *replace_request(
	struct leases *l, const struct want *w, struct want_voter *v, enum lease_do what, mono_t now)
{
	if (has_timed_out(l, w, v, now))
		want_note_failure(v);
	return queue_ask(l, w, v, what);
}

void want_ask_to_extend(struct leases *l, struct want *w, struct want_voter *v, int64_t term_ms, mono_t now)
{
	struct leases_decision *d = queue_ask(l, w, v, LEASE_TAKE);

	d->ask.term_ms = term_ms;
	d->ask.token = w->token;
	remember_request(v, d, now)->purpose = REQUEST_EXTENSION;
	v->extension_asked_at = now;
}

/* The direct path may only have become slow, and a forwarded request then takes twice as long. */
static void send_directly_too(struct leases *l, struct want_voter *v, struct lease_ask forwarded, mono_t now)
{
	struct leases_decision *d = queue_request(l, LEASES_ASK, &v->peer);

	d->ask = forwarded;
	d->ask.to = PEER_ID_NONE;
	memcpy(d->name, forwarded.name, sizeof(d->name));
	remember_request(v, d, now)->purpose = REQUEST_COPY;
}

void want_ask(struct leases *l, struct want *w, struct want_voter *v, enum lease_do what, mono_t now)
{
	struct leases_decision *d = replace_request(l, w, v, what, now);
	struct lease_ask *a = &d->ask;

	a->term_ms = w->how.term_ms;
	if (what == LEASE_TAKE) {
		if (!w->is_slow)
			v->has_slow_term = false;
		if (v->has_slow_term)
			a->term_ms = LEASE_SLOW_TERM_MS;
		a->token = w->token;
		a->promise = v->receipt;
		a->resumed = want_is_resuming(w);
		a->shorten = extension_shortens(l, w, now);
		if (a->shorten)
			assert(a->term_ms == w->how.term_ms); /* L-15 */
	} else {
		a->waited_ms = mono_since_ms(now, w->since);
		a->prefer = holder_may_evict(l, w, now);
		a->priority = w->how.priority;
		a->why = w->why;
		lapse_put_claim(w, a);
	}
	(void)remember_request(v, d, now);
	v->id = d->id;
	v->asked_at = now;
	v->silent_since = mono_min(v->silent_since, now);
	/* Unless it answers before. A request that waits for a slow disk must be repeated before it times out. */
	v->next = mono_add_ms(now, min_ms(want_term_ms(w), want_is_held(w) ? LEASE_TERM_MS_MAX : LEASE_TERM_MS) / 6);
	if (w->state == WANT_HELD && !peer_id_is_none(&a->to))
		send_directly_too(l, v, *a, now);
}

void want_ask_all(struct leases *l, struct want *w, enum lease_do what, mono_t now)
{
	for (size_t i = 0; i < w->voter_count; i++) {
		w->voters[i].has_answered = false;
		if (what == LEASE_TAKE) /* the answer to a look is no vote */
			w->voters[i].request_count = 0;
		want_ask(l, w, &w->voters[i], what, now);
	}
}

void want_give_back(struct leases *l, struct want *w, const struct peer_id *next, mono_t now)
{
	for (size_t i = 0; i < w->voter_count; i++) {
		struct lease_ask *a;

		w->voters[i].is_successor = next && peer_id_eq(next, &w->voters[i].peer);
		a = &replace_request(l, w, &w->voters[i], LEASE_GIVE, now)->ask;
		a->token = w->token;
		a->next = next ? *next : PEER_ID_NONE;
		a->pinned = next && peer_id_eq(next, &w->transfer_to);
		w->voters[i].id = 0;
		w->voters[i].request_count = 0; /* a yes that is on its way is void (L-06) */
		w->voters[i].silent_since = MONO_NEVER;
		w->voters[i].until = MONO_ZERO;
		w->voters[i].receipt = (struct lease_promise){{0}};
	}
	w->until = MONO_ZERO;
}
