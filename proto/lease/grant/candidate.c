/* SPDX-License-Identifier: Apache-2.0 */
/* candidate.c: waits until a lease is free, and collects the promises for it. */
#include "proto/lease/grant/acquisition_private.h"

#define LOOK_MS      2000  /* the longest wait for the answers to a look */
#define TAKE_MS      10000 /* the longest time to collect promises ... */
#define SLOW_DISK_MS 30000 /* ... unless a voter says that it is still writing; then the round starts again */
#define TURN_MS      60    /* the head start of each candidate that comes first */
#define NO_QUORUM_MS 400   /* between two looks while no quorum says when the lease will be free */
#define DISK_MS      1000  /* between two attempts while too many disks fail */
#define QUEUE_MS     (LEASE_TERM_MS_SHORT / 3) /* a look at least this often keeps a short term's place in the queues */

static bool counts(const struct leases *l, const struct want_voter *v)
{
	return v->has_answered && !lease_is_duplicate(l, &v->peer);
}

/* ---- why it waits ---- */

static void report_refusal(struct leases *l, struct want *w, mono_t now)
{
	struct leases_decision *d;

	if (w->why == w->reported_why && peer_id_eq(&w->holder, &w->reported_holder))
		return;
	if (w->reported_why != LEASES_WHY_NONE && mono_since_ms(now, w->reported_at) < LEASES_REFUSED_MS)
		return; /* the next look finds the reason again */
	w->reported_why = w->why;
	w->reported_holder = w->holder;
	w->reported_at = now;
	d = want_report(l, w, LEASES_REFUSED);
	d->peer = w->holder;
	d->why = w->why;
}

static enum leases_why reason_for(const struct lease_answer *a)
{
	switch (a->vote) {
	case LEASE_HELD: return LEASES_WHY_HELD;
	case LEASE_FRESH: return LEASES_WHY_FRESH;
	case LEASE_LIST:
	case LEASE_EPOCH: return LEASES_WHY_LIST;
	case LEASE_NO_VOTE: return LEASES_WHY_NO_VOTE;
	case LEASE_FULL: return LEASES_WHY_FULL;
	case LEASE_RECOVERING: return LEASES_WHY_RECOVERING;
	case LEASE_YES:
	case LEASE_TOKEN:
	case LEASE_BUSY:
	case LEASE_UNREACHABLE:
	case LEASE_VOTE_COUNT: break;
	}
	return LEASES_WHY_BUSY;
}

/* Derives the holder, and the most frequent reason for refusal, from the answers of this round. */
static void find_reason(struct leases *l, struct want *w, mono_t now)
{
	size_t answers = 0, writable = 0, most = 0;
	size_t refusals[LEASE_VOTE_COUNT] = {0};
	int64_t left_ms = -1;

	w->holder = PEER_ID_NONE;
	w->why = LEASES_WHY_BUSY;
	for (size_t i = 0; i < w->voter_count; i++) {
		const struct lease_answer *a = &w->voters[i].answer;

		if (!counts(l, &w->voters[i]))
			continue;
		answers++;
		writable += !a->disk_failed;
		if (a->vote == LEASE_YES)
			continue;
		if (++refusals[a->vote] > most) {
			most = refusals[a->vote];
			w->why = reason_for(a);
		}
		if (a->vote != LEASE_HELD)
			continue;
		if (a->left_ms > left_ms) {
			left_ms = a->left_ms;
			w->holder = a->holder;
			w->holder_token = a->granted;
			w->is_reserved = a->released >= max_u64(a->granted, 1);
		}
	}
	w->has_quorum = lease_is_quorum(l, answers);
	w->was_contended |= !peer_id_is_none(&w->holder);
	if (!lease_is_member(l, &l->self))
		w->why = LEASES_WHY_NO_VOTE;
	else if (!peer_id_is_none(&w->holder))
		w->why = LEASES_WHY_HELD;
	else if (!w->has_quorum)
		w->why = l->listed_count > LEASES_MEMBERS_MAX ? LEASES_WHY_LARGE : LEASES_WHY_MAJORITY;
	else if (!lease_is_quorum(l, writable))
		w->why = LEASES_WHY_DISK;
	report_refusal(l, w, now);
}

static void wait_until(struct want *w, mono_t at)
{
	want_enter(w, WANT_READY);
	w->at = at;
}

void candidate_withdraw(struct leases *l, struct want *w, mono_t now)
{
	if (w->state != WANT_TAKING)
		w->token = 1; /* no promise has this token, so the request only leaves the queue */
	want_give_back(l, w, NULL, now);
	/* An undrain wakes the candidate, but the end of the restart lease does not. */
	wait_until(w, l->wants->is_drained ? MONO_NEVER : mono_add_ms(now, want_retry_ms(w)));
	w->holder = PEER_ID_NONE;
	w->why = LEASES_WHY_DRAINED;
	if (want_is_drained(l, w))
		report_refusal(l, w, now);
}

/* ---- taking ---- */

static mono_t round_ends_at(const struct want *w, mono_t now)
{
	return mono_add_ms(now, min_ms(TAKE_MS, 4 * w->how.term_ms));
}

void candidate_wait_for_disk(struct want *w, struct want_voter *v, mono_t now)
{
	if (w->state != WANT_TAKING)
		return;
	v->has_answered = false; /* an earlier refusal is outdated */
	/* A voter that knows of a larger token can agree only in a new round. */
	if (w->seen_token <= w->token)
		w->at = mono_max(w->at, mono_min(round_ends_at(w, now), mono_add_ms(w->taking_since, SLOW_DISK_MS)));
}

static void start_taking(struct leases *l, struct want *w, wall_t wall, mono_t insists_until, mono_t now)
{
	const struct lease_name *n = table_find(l, w->name);
	/* A release of this node's last token may still be on its way, and must not end the new promise. */
	uint64_t used = max_u64(max_u64(w->seen_token, l->wants->last_token), n ? n->token : 0);

	/* Tokens follow the wall clock, so that they keep growing when every voter has forgotten the name. */
	w->token = l->wants->last_token = max_u64(max_u64(used, voter_get_floor(l)) + 1, wall_to_unsigned_ms(wall));
	assert(w->token > w->seen_token); /* L-05 */
	assert(want_count_promises(l, w, now) == 0); /* promises for another token do not count */
	want_enter(w, WANT_TAKING);
	w->is_spoiled = false;
	w->insists_until = insists_until;
	w->taking_since = now;
	w->at = round_ends_at(w, now);
	pace_choose_term(l, w, now);
	for (size_t i = 0; i < w->voter_count; i++) {
		w->voters[i].receipt = (struct lease_promise){{0}};
		w->voters[i].has_slow_term = w->is_slow; /* the first promise is written with either term */
	}
	want_ask_all(l, w, LEASE_TAKE, now);
}

static void look_after_release(struct want *w, const struct lease_ask *give, mono_t now)
{
	mono_t at = mono_add_ms(now, want_retry_ms(w));

	/* The lease may have lapsed. Its holder is evidently connected, so it needs no longer than this to ask again.
	 * A wait that has begun continues, because the holder's paths to the other voters may recover later. */
	if (peer_id_is_none(&give->next)) {
		w->defers_until = mono_max(w->defers_until, at);
		w->lacks_quorum = false;
	}
	if (w->state == WANT_LOOKING) /* the answers so far are outdated */
		want_enter(w, WANT_READY);
	if (w->state == WANT_READY)
		w->at = mono_min(w->at, at);
}

void candidate_handle_release(struct leases *l, const struct lease_ask *give, wall_t wall, mono_t now)
{
	struct want *w = want_find(l, give->name);

	if (!w)
		return;
	if (want_is_drained(l, w))
		return;
	if (want_is_resuming(w))
		return;
	if (!peer_id_eq(&give->next, &l->self)) {
		if (give->holding)
			look_after_release(w, give, now);
		return;
	}
	w->is_pinned = give->pinned;
	w->seen_token = max_u64(w->seen_token, give->token);
	if (want_is_waiting(w))
		start_taking(l, w, wall, mono_add_ms(now, lease_reservation_ms(w->how.term_ms)), now);
}

void candidate_handle_vacancy(struct leases *l, const char *name, mono_t now)
{
	struct want *w = want_find(l, name);

	if (!w)
		return;
	if (w->state != WANT_READY)
		return;
	if (w->why == LEASES_WHY_HELD)
		w->at = mono_min(w->at, mono_add_ms(now, want_retry_ms(w)));
}

void candidate_resume(struct leases *l, struct want *w, mono_t now)
{
	w->token = w->how.token;
	w->was_resumed = true;
	w->taking_since = now;
	want_enter(w, WANT_TAKING);
	extension_resume(w, now);
	/* The client stops its work by its own deadlines if this takes too long. */
	w->at = w->insists_until = mono_add_ms(now, max_ms(w->how.term_ms, LEASE_EXTENSION_MS));
	for (size_t i = 0; i < w->voter_count; i++)
		if (peer_id_eq(&w->voters[i].peer, &l->self))
			w->voters[i].receipt = w->how.own;
	want_ask_all(l, w, LEASE_TAKE, now);
}

static bool has_refused(const struct want_voter *v)
{
	return v->has_answered && v->answer.vote != LEASE_YES;
}

static bool has_any_refused(const struct want *w)
{
	for (size_t i = 0; i < w->voter_count; i++)
		if (has_refused(&w->voters[i]))
			return true;
	return false;
}

static bool may_agree(const struct want_voter *v, bool is_contested, mono_t now)
{
	if (mono_before(now, v->until))
		return true;
	if (has_refused(v))
		return false;
	/* A request that has been unanswered for a while does not keep a contested round open. */
	if (v->is_unreachable)
		return is_contested ? false : v->id != 0;
	if (v->has_answered) /* its yes took so long that it has to be renewed before it counts */
		return true;
	return v->id != 0;
}

static bool can_still_win(const struct leases *l, const struct want *w, mono_t now)
{
	size_t possible = 0;
	bool is_contested = has_any_refused(w);

	for (size_t i = 0; i < w->voter_count; i++)
		if (!lease_is_duplicate(l, &w->voters[i].peer))
			possible += may_agree(&w->voters[i], is_contested, now);
	return lease_is_quorum(l, possible);
}

static void give_up(struct leases *l, struct want *w, mono_t now)
{
	int64_t pause_ms = want_soon_ms(w) + (int64_t)rng_below(l->rng, (uint64_t)want_retry_ms(w));
	size_t failed_disks = 0;

	if (want_is_resuming(w)) { /* the client's work is running and must stop */
		holder_lose(l, w);
		return;
	}
	for (size_t i = 0; i < w->voter_count; i++)
		if (w->voters[i].has_answered)
			failed_disks += w->voters[i].answer.disk_failed;
	/* A former holder must not lose its place to a connection that was being replaced. */
	if (w->lapsed_token && !has_any_refused(w))
		pause_ms = want_soon_ms(w);
	if (failed_disks > 0)
		find_reason(l, w, now);
	want_give_back(l, w, NULL, now);
	/* It looks again soon in any case, which keeps it in the voters' queues and tells them why it waits. */
	w->takes_after = mono_add_ms(now, w->why == LEASES_WHY_DISK ? DISK_MS : 0);
	wait_until(w, mono_add_ms(now, pause_ms));
}

enum round_outcome { ROUND_OPEN, ROUND_WON, ROUND_FAILED };

static enum round_outcome judge_round(const struct leases *l, const struct want *w, mono_t now)
{
	/* The work needs time to start, so promises that waited for slow disks are renewed first. */
	int64_t needed_ms = w->how.margin_ms + min_ms(w->how.term_ms, LEASE_TERM_MS) / 3;

	if (w->is_spoiled)
		return ROUND_FAILED;
	if (mono_before(mono_add_ms(now, needed_ms), w->until))
		return ROUND_WON;
	if (mono_reached(w->at, now))
		return ROUND_FAILED;
	if (mono_before(now, w->insists_until))
		return ROUND_OPEN;
	return can_still_win(l, w, now) ? ROUND_OPEN : ROUND_FAILED;
}

static void check_promises(struct leases *l, struct want *w, mono_t now)
{
	if (mono_reached(w->insists_until, now))
		w->insists_until = MONO_ZERO;
	switch (judge_round(l, w, now)) {
	case ROUND_WON: holder_start(l, w, now); return;
	case ROUND_FAILED: give_up(l, w, now); return;
	case ROUND_OPEN: break;
	}
	/* This also renews a promise that is still being written, which would otherwise expire before it counts. */
	for (size_t i = 0; i < w->voter_count; i++)
		if (mono_reached(w->voters[i].next, now))
			want_ask(l, w, &w->voters[i], LEASE_TAKE, now);
}

/* ---- looking ---- */

static bool says_when_free(enum lease_vote vote)
{
	return vote == LEASE_YES || vote == LEASE_HELD || vote == LEASE_FRESH;
}

/* The time at which a quorum expects to be free; MONO_ZERO if too few voters have said so. */
static mono_t expected_free_at(const struct leases *l, const struct want *w)
{
	mono_t *times = xmalloc((w->voter_count + 1) * sizeof(*times));
	size_t count = 0;
	mono_t at;

	for (size_t i = 0; i < w->voter_count; i++) {
		const struct want_voter *v = &w->voters[i];

		if (!counts(l, v))
			continue;
		if (says_when_free(v->answer.vote)) /* negated, because the earliest ones count */
			times[count++].ns = -mono_add_ms(v->answered_at, v->answer.left_ms).ns;
	}
	at = find_quorum_time(l, times, count);
	free(times);
	return (mono_t){-at.ns};
}

/* The time that is left to the candidates that come first. Their requests may need as long as this look did. */
static int64_t head_start_ms(struct leases *l, const struct want *w, unsigned ahead, mono_t now)
{
	int64_t jitter_ms;

	if (ahead == 0)
		return 0;
	jitter_ms = (int64_t)rng_below(l->rng, (uint64_t)want_soon_ms(w));
	return ahead * min_ms(TURN_MS, w->how.term_ms / 15) + mono_since_ms(now, w->looked_at) + jitter_ms;
}

static void take_in_turn(struct leases *l, struct want *w, unsigned ahead, wall_t wall, mono_t now)
{
	mono_t at;

	if (mono_before(now, w->defers_until)) {
		wait_until(w, w->defers_until);
		return;
	}
	at = mono_max(w->takes_after, mono_add_ms(now, head_start_ms(l, w, ahead, now)));
	if (mono_reached(at, now)) {
		start_taking(l, w, wall, MONO_ZERO, now);
		return;
	}
	want_enter(w, WANT_YIELDING);
	w->at = at;
}

static void finish_look(struct leases *l, struct want *w, mono_t free_at, mono_t now)
{
	find_reason(l, w, now);
	if (!w->has_quorum)
		w->lacks_quorum = true;
	if (free_at.ns)
		wait_until(w, mono_min(free_at, mono_add_ms(now, want_term_ms(w) / 3)));
	else if (w->lapsed_token)
		wait_until(w, mono_max(now, mono_add_ms(w->looked_at, want_retry_ms(w))));
	else
		wait_until(w, mono_add_ms(now, min_ms(NO_QUORUM_MS, w->how.term_ms / 3)));
}

static void check_answers(struct leases *l, struct want *w, wall_t wall, mono_t now)
{
	size_t answers = 0, free_count = 0, pending = 0;
	unsigned ahead = 0;
	mono_t free_at;

	for (size_t i = 0; i < w->voter_count; i++) {
		const struct want_voter *v = &w->voters[i];

		pending += v->id != 0;
		if (!counts(l, v))
			continue;
		answers++;
		if (v->answer.vote != LEASE_YES)
			continue;
		free_count++;
		ahead = v->answer.ahead > ahead ? v->answer.ahead : ahead;
	}
	if (lease_is_quorum(l, answers))
		lapse_handle_quorum(l, w, now);
	if (lease_is_quorum(l, free_count)) {
		take_in_turn(l, w, ahead, wall, now);
		return;
	}
	free_at = expected_free_at(l, w);
	if (free_at.ns)
		free_at = mono_max(free_at, mono_add_ms(now, want_soon_ms(w)));
	if (pending == 0 || mono_reached(w->at, now))
		finish_look(l, w, free_at, now);
	else if (free_at.ns) /* a dead voter must not delay the next look */
		w->at = mono_min(w->at, free_at);
}

/* Looking every third of a short term would cost more than the renewals do. So while the local voter hears from the
 * holder, the candidate relies on that. Returns the time of the next look; MONO_ZERO if it is due. */
static mono_t postpone_look(const struct leases *l, const struct want *w, mono_t now)
{
	const struct lease_name *n = table_find(l, w->name);
	mono_t latest = mono_next_period(w->looked_at, QUEUE_MS); /* the looks of all leases share packets */

	if (!lease_term_is_short(w->how.term_ms))
		return MONO_ZERO;
	if (w->why != LEASES_WHY_HELD)
		return MONO_ZERO;
	if (!n)
		return MONO_ZERO;
	if (!name_shows_holder(n, now))
		return MONO_ZERO;
	if (!peer_id_eq(&n->promise.holder, &w->holder))
		return MONO_ZERO;
	if (mono_reached(latest, now))
		return MONO_ZERO;
	return mono_min(mono_min(n->promise.end, latest), mono_add_ms(now, w->how.term_ms)); /* it may be shortened */
}

static int64_t look_timeout_ms(const struct leases *l, const struct want *w, mono_t now)
{
	if (w->lapsed_token) /* it must be heard soon after the quorum is back; a late answer counts for the next look */
		return want_retry_ms(w);
	return min_ms(LOOK_MS, w->how.term_ms + max_ms(pace_find_round_trip_ms(l, w, now), 0));
}

static void start_looking(struct leases *l, struct want *w, mono_t now)
{
	if (mono_since_ms(now, w->at) >= want_retry_ms(w)) /* this daemon has stalled, and may have cost the quorum */
		w->lacks_quorum = true;
	w->at = postpone_look(l, w, now);
	if (w->at.ns) {
		w->lacks_quorum = false; /* the holder still renews */
		return;
	}
	if (lease_term_is_short(w->how.term_ms) && !voters_are_agreed(l)) { /* the first voter set wakes it */
		w->why = LEASES_WHY_UNAGREED;
		w->holder = PEER_ID_NONE;
		report_refusal(l, w, now);
		w->at = mono_add_ms(now, LOOK_MS);
		return;
	}
	want_enter(w, WANT_LOOKING);
	w->looked_at = now;
	w->at = mono_add_ms(now, look_timeout_ms(l, w, now));
	want_ask_all(l, w, LEASE_LOOK, now);
}

void candidate_tick(struct leases *l, struct want *w, wall_t wall, mono_t now)
{
	assert(!want_is_held(w));
	if (w->state == WANT_TAKING && want_is_drained(l, w) && !want_is_resuming(w)) {
		candidate_withdraw(l, w, now); /* this node has won the restart lease first */
	} else if (w->state == WANT_TAKING) {
		check_promises(l, w, now);
	} else if (w->state == WANT_LOOKING) {
		check_answers(l, w, wall, now);
	} else if (!mono_reached(w->at, now)) {
		return;
	} else if (want_is_drained(l, w)) {
		candidate_withdraw(l, w, now);
	} else if (w->state == WANT_YIELDING) {
		start_taking(l, w, wall, MONO_ZERO, now);
	} else {
		start_looking(l, w, now);
	}
}
