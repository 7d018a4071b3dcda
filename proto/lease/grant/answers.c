/* SPDX-License-Identifier: Apache-2.0 */
/* answers.c: what the voters' answers are worth to a want. */
#include "proto/lease/grant/acquisition_private.h"

#define DISK_RETRY_MS 1000 /* until a voter with a failing disk is asked again */

/* A third of the term. It is shortened by up to a tenth if that makes it a multiple of the node's shortest period. */
static int64_t renewal_period_ms(const struct leases *l, int64_t term_ms)
{
	int64_t period_ms = term_ms / 3, excess_ms = period_ms % (l->wants->shortest_term_ms / 3);

	return excess_ms <= period_ms / 10 ? period_ms - excess_ms : period_ms;
}

/* At most one period after the request. All periods count from one origin, so that the leases of a node renew together
 * and share wakeups and packets. Each node has its own origin. */
static mono_t next_renewal(const struct leases *l, mono_t asked_at, int64_t term_ms)
{
	int64_t period = renewal_period_ms(l, term_ms) * NS_PER_MS;
	int64_t origin = (l->secret[0] << 8 | l->secret[1]) * NS_PER_MS;
	int64_t phase = (asked_at.ns - origin) % period;

	return mono_add_ns(asked_at, period - (phase < 0 ? phase + period : phase));
}

static mono_t quorum_until(const struct leases *l, const struct want *w)
{
	mono_t *times = xmalloc((w->voter_count + 1) * sizeof(*times));
	size_t count = 0;
	mono_t at;

	for (size_t i = 0; i < w->voter_count; i++)
		if (!lease_is_duplicate(l, &w->voters[i].peer))
			times[count++] = w->voters[i].until;
	at = find_quorum_time(l, times, count);
	free(times);
	return at;
}

static void count_promise(
	struct leases *l, struct want *w, struct want_voter *v, const struct want_request *r, mono_t now)
{
	int64_t term_ms = r->term_ms > LEASE_TERM_MS ? want_term_ms(w) : r->term_ms;
	mono_t before = w->until;

	assert(term_ms <= r->term_ms); /* L-02: no more than the voter has promised */
	assert(!want_is_waiting(w));   /* L-06: it has not been given back */
	v->until = mono_max(v->until, mono_add_ms(r->asked_at, term_ms - term_ms / 100)); /* L-02 */
	if (w->state == WANT_TAKING)
		w->until = quorum_until(l, w);
	else if (w->state != WANT_HELD)
		return;
	else if (mono_before(now, w->until)) /* voters rely on a holder having held without a gap (L-07) */
		w->until = mono_max(w->until, quorum_until(l, w));
	if (!mono_before(before, w->until))
		return;
	/* L-02: a quorum of promises lasts to the end. */
	assert(lease_is_quorum(l, want_count_promises(l, w, mono_add_ns(w->until, -1))));
	w->granted_term_ms = term_ms;
	pace_note_renewal(l, w, r, now);
}

/* This machine was paused or rolled back, and the lease has moved on meanwhile. */
static void stop_if_superseded(struct leases *l, struct want *w, const struct lease_answer *a)
{
	bool has_work = want_is_held(w) || want_is_resuming(w);

	if (!has_work)
		return;
	if (w->token >= max_u64(a->granted, a->released + 1))
		return;
	if (w->state == WANT_LOST && w->until.ns == 0) /* the client has been told */
		return;
	w->until = MONO_ZERO;
	holder_lose(l, w);
}

static int64_t refusal_pause_ms(const struct leases *l, const struct want *w, const struct lease_answer *a, mono_t now)
{
	bool insists = w->state == WANT_TAKING && w->insists_until.ns;

	if (a->disk_failed)
		return DISK_RETRY_MS;
	/* An import takes a few milliseconds, and the next change may begin before an ordinary retry. */
	if (w->state == WANT_HELD && mono_since_ms(now, voters_get_adoption_time(l)) < want_retry_ms(w))
		return want_soon_ms(w);
	if (insists && a->vote == LEASE_HELD) /* a successor can be faster than the release that names it */
		return want_soon_ms(w);
	return max_ms(want_retry_ms(w), min_ms(a->left_ms, want_term_ms(w) / 3));
}

/* A voter that lost its disk would have waited longer, had the request told it of this term (L-03). */
static bool spoils_round(const struct want *w, const struct want_request *r, const struct lease_answer *a)
{
	if (w->state != WANT_TAKING)
		return false;
	if (a->longest_ms <= r->longest_ms)
		return false;
	return !want_is_resuming(w);
}

/* When to ask a voter again that has answered the last request. */
static mono_t find_next_request(const struct leases *l, const struct want *w, const struct want_voter *v,
	const struct want_request *r, mono_t now)
{
	if (w->state == WANT_HELD && !r->was_holding) /* the voter does not know the winner yet */
		return now;
	if (v->answer.vote != LEASE_YES)
		return mono_add_ms(now, refusal_pause_ms(l, w, &v->answer, now));
	return next_renewal(l, r->asked_at, want_term_ms(w));
}

static void note_sign_of_life(struct want_voter *v, const struct want_request *r)
{
	v->answered_id = r->id;
	if (!r->was_forwarded)
		v->is_unreachable = false;
	v->silent_since = MONO_NEVER;
	for (size_t i = 0; i < v->request_count; i++) {
		if (v->requests[i].purpose != REQUEST_ORDINARY)
			continue;
		if (v->requests[i].id > r->id)
			v->silent_since = mono_min(v->silent_since, v->requests[i].asked_at);
	}
}

/* Keeps the voter's newest answer. */
static void record_answer(struct leases *l, struct want *w, struct want_voter *v, const struct want_request *r,
	const struct lease_answer *a, mono_t now)
{
	note_sign_of_life(v, r);
	if (a->is_writing && r->id != v->id) { /* a later request gets the answer */
		candidate_wait_for_disk(w, v, now);
		return;
	}
	v->has_answered = true;
	v->answer = *a;
	v->answered_at = now;
	v->stored_term_ms = a->longest_ms;
	w->seen_token = max_u64(w->seen_token, a->token);
	if (r->what == LEASE_LOOK || r->was_holding) {
		v->round_trip_ms = mono_since_ms(now, r->asked_at);
		warnings_note_round_trip(l, w, v, now);
	}
	if (v->id && r->id >= v->id) { /* the last request, or its copy */
		v->id = 0;
		v->next = find_next_request(l, w, v, r, now);
	}
	if (a->vote == LEASE_LIST && !peer_id_eq(&v->peer, &l->self))
		queue_event(l, LEASES_SYNC)->peer = v->peer;
	if (a->vote == LEASE_EPOCH)
		voters_suspect_lag(l, &v->peer, now);
}

static void handle_vote(struct leases *l, struct want *w, struct want_voter *v, const struct want_request *r,
	const struct lease_answer *a, mono_t now)
{
	bool is_newest = r->id > v->answered_id;

	if (r->what == LEASE_LOOK)
		lapse_handle_answer(l, w, a, now);
	if (is_newest)
		record_answer(l, w, v, r, a, now);
	stop_if_superseded(l, w, a);
	if (r->what != LEASE_TAKE)
		return;
	if (r->was_holding && a->vote == LEASE_BUSY) /* renewals must not depend on its disk */
		v->has_slow_term = false;
	if (a->is_writing)
		return;
	if (spoils_round(w, r, a))
		w->is_spoiled = true;
	if (a->vote != LEASE_YES)
		return;
	count_promise(l, w, v, r, now);
	if (!is_newest)
		return;
	if (extension_shortens(l, w, now) && !v->has_receipt) /* a request to shorten needs a receipt, and this is the first one */
		v->next = now;
	v->receipt = a->promise;
	v->has_receipt = true;
}

static void handle_extension(struct leases *l, struct want *w, struct want_voter *v, const struct want_request *r,
	const struct lease_answer *a, mono_t now)
{
	if (a->vote != LEASE_YES)
		return;
	/* After a very slow write, an ordinary renewal may outlast the extension, and replace it on the disk. */
	if (mono_since_ms(now, r->asked_at) + v->round_trip_ms + w->how.term_ms < r->term_ms)
		v->has_slow_term = true;
	count_promise(l, w, v, r, now);
}

static void handle_failure(const struct want *w, struct want_voter *v, const struct want_request *r, mono_t now)
{
	if (r->id != v->id) /* a later request may still succeed */
		return;
	v->id = 0;
	v->next = mono_add_ms(now, want_retry_ms(w));
	want_note_failure(v);
}

static bool take_request(struct want_voter *v, uint64_t id, struct want_request *ret)
{
	for (size_t i = 0; i < v->request_count; i++) {
		if (v->requests[i].id != id)
			continue;
		*ret = v->requests[i];
		want_forget_request(v, i);
		return true;
	}
	return false;
}

struct want *wants_handle_answer(struct leases *l, uint64_t id, int err, const struct lease_answer *a, mono_t now)
{
	for (size_t k = 0; k < l->wants->count; k++) {
		struct want *w = l->wants->by_name[k];

		for (size_t i = 0; i < w->voter_count; i++) {
			struct want_voter *v = &w->voters[i];
			struct want_request r;

			if (!take_request(v, id, &r))
				continue;
			if (err || a->vote == LEASE_UNREACHABLE || voters_can_be_bypassed(l))
				handle_failure(w, v, &r, now);
			else if (r.purpose == REQUEST_EXTENSION)
				handle_extension(l, w, v, &r, a, now);
			else
				handle_vote(l, w, v, &r, a, now);
			return w;
		}
	}
	return NULL;
}
