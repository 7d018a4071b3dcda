/* SPDX-License-Identifier: Apache-2.0 */
/* answers.c: what the voters' answers are worth to a want. */
#include "proto/lease/internal.h"

#define DISK_RETRY_MS 1000 /* until a voter with a failing disk is asked again */

/* A third of the term. It is shortened by up to a tenth if that makes it a multiple of the node's shortest period. */
static int64_t renewal_period_ms(const struct leases *l, int64_t term_ms)
{
	int64_t period_ms = term_ms / 3, excess_ms = period_ms % (l->wants.shortest_term_ms / 3);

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
	at = nth_latest(times, count, lease_electorate(l).quorum);
	free(times);
	return at;
}

static void count_promise(
	struct leases *l, struct want *w, struct want_voter *v, mono_t asked_at, int64_t term_ms, mono_t now)
{
	mono_t before = w->until;

	v->until = mono_max(v->until, mono_add_ms(asked_at, term_ms - term_ms / 100)); /* L-02 */
	if (w->state == WANT_TAKING)
		w->until = quorum_until(l, w);
	else if (w->state != WANT_HELD)
		return;
	else if (mono_before(now, w->until)) /* voters rely on a holder having held without a gap (L-07) */
		w->until = mono_max(w->until, quorum_until(l, w));
	if (mono_before(before, w->until)) /* L-02: a quorum of promises lasts to the end */
		assert(want_count_promises(l, w, mono_add_ns(w->until, -1)) >= lease_electorate(l).quorum);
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

static int64_t refusal_pause_ms(const struct want *w, const struct lease_answer *a)
{
	if (a->disk_failed)
		return DISK_RETRY_MS;
	/* A successor can be faster than the release that names it. */
	if (w->state == WANT_TAKING && w->insists_until.ns && a->vote == LEASE_HELD)
		return want_soon_ms(w);
	return max_ms(want_retry_ms(w), min_ms(a->left_ms, want_term_ms(w) / 3));
}

static void record_answer(
	struct leases *l, struct want *w, struct want_voter *v, const struct lease_answer *a, mono_t now)
{
	bool is_current = a->version >= LEASE_WIRE_VERSION;

	v->is_unreachable = v->was_forwarded;
	v->has_answered = true;
	v->answer = *a;
	v->answered_at = now;
	v->stored_term_ms = a->longest_ms;
	w->seen_token = max_u64(w->seen_token, a->token);
	/* A voter of version 1 votes as a member of the snapshot, which must be the set that this node counts in. */
	if (!is_current && voters_are_agreed(l) && !voters_are_members(l))
		v->answer.vote = LEASE_BUSY;
	/* A voter that lost its disk would have waited longer, had the request told it of this term. */
	if (w->state == WANT_TAKING && a->longest_ms > v->longest_ms && !(w->how.token && is_current))
		w->is_spoiled = true;
	if (a->vote == LEASE_LIST && !peer_id_eq(&v->peer, &l->self))
		queue_event(l, LEASES_SYNC)->peer = v->peer;
	if (a->vote == LEASE_EPOCH)
		voters_suspect_lag(l, &v->peer, now);

	if (v->what == LEASE_TAKE && v->answer.vote == LEASE_YES) {
		/* A request to shorten needs a receipt, and this may be the first one. */
		bool can_shorten_now = w->shortens && !v->has_receipt;

		v->receipt = a->promise;
		v->has_receipt = true;
		v->next = can_shorten_now ? now : next_renewal(l, v->asked_at, want_term_ms(w));
		count_promise(l, w, v, v->asked_at, want_term_ms(w), now);
	} else {
		v->next = mono_add_ms(now, refusal_pause_ms(w, a));
	}
	if (w->state == WANT_HELD && is_current && !v->was_holding) /* the voter does not know yet who has won */
		v->next = now;
	stop_if_superseded(l, w, a);
}

static bool counts_late_promises(const struct leases *l, const struct want *w)
{
	return lease_term_is_short(w->how.term_ms) &&
	       (w->state == WANT_HELD || (w->state == WANT_TAKING && voters_are_agreed(l)));
}

/* Returns false if `id` is no request to this voter. */
static bool handle_answer(struct leases *l, struct want *w, struct want_voter *v, uint64_t id, int err,
	const struct lease_answer *a, mono_t now)
{
	if (v->extension_id == id) {
		v->extension_id = 0;
		if (!err && a->vote == LEASE_YES && a->version >= LEASE_WIRE_VERSION)
			count_promise(l, w, v, v->extension_asked_at, LEASE_EXTENSION_MS, now);
		return true;
	}
	if (v->late_id == id) {
		v->late_id = 0;
		if (!err && a->vote == LEASE_YES && counts_late_promises(l, w))
			count_promise(l, w, v, v->late_asked_at, want_term_ms(w), now);
		if (!err && a->is_writing) {
			v->is_unreachable &= v->was_forwarded;
			candidate_wait_for_disk(w, v, now);
		}
		return true;
	}
	if (v->id != id)
		return false;
	v->id = v->late_id = 0;
	if (v->what == LEASE_GIVE)
		return true;
	if (err || a->vote == LEASE_UNREACHABLE) {
		want_note_failure(v);
		v->next = mono_add_ms(now, want_retry_ms(w));
	} else {
		record_answer(l, w, v, a, now);
	}
	return true;
}

struct want *wants_handle_answer(struct leases *l, uint64_t id, int err, const struct lease_answer *a, mono_t now)
{
	for (size_t k = 0; k < l->wants.count; k++) {
		struct want *w = l->wants.by_name[k];

		for (size_t i = 0; i < w->voter_count; i++)
			if (handle_answer(l, w, &w->voters[i], id, err, a, now))
				return w;
	}
	return NULL;
}
