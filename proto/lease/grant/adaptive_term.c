/* SPDX-License-Identifier: Apache-2.0 */
/* adaptive_term.c: measures how fast the voters answer, and chooses the term of an adaptive lease.
 *
 * A term of a second survives a round trip of 500 ms, but not a lost packet on top of that. So the holder asks for the
 * longer term with the first repetition of a request, while there is still time. It keeps that term for a while only if
 * late answers then renew the lease: a holder that is cut off has learned nothing about the network. */
#include "proto/lease/grant/acquisition_private.h"

#define CALM_MS 30000 /* without a late renewal, until the term is short again */

int64_t pace_term_ms(const struct want *w)
{
	return w->is_slow ? LEASE_SLOW_TERM_MS : w->how.term_ms;
}

int64_t pace_longest_term_ms(const struct want *w)
{
	return w->how.is_adaptive ? LEASE_SLOW_TERM_MS : w->how.term_ms;
}

static bool agrees_promptly(const struct want *w, const struct want_voter *v, mono_t now)
{
	if (v->round_trip_ms >= want_retry_ms(w))
		return false;
	if (mono_since_ms(now, v->silent_since) >= want_retry_ms(w))
		return false;
	if (w->state != WANT_HELD) /* a successor takes the lease without a yes to its last look */
		return true;
	return v->answer.vote == LEASE_YES;
}

static bool is_quorum_prompt(const struct leases *l, const struct want *w, mono_t now)
{
	size_t count = 0;

	for (size_t i = 0; i < w->voter_count; i++)
		count += agrees_promptly(w, &w->voters[i], now);
	return lease_is_quorum(l, count);
}

void pace_choose_term(const struct leases *l, struct want *w, mono_t now)
{
	if (!w->how.is_adaptive)
		return;
	if (mono_before(now, w->slow_until))
		w->is_slow = true;
	else
		w->is_slow = !is_quorum_prompt(l, w, now);
}

void pace_expect_delays(struct want *w, mono_t now)
{
	w->slow_until = mono_add_ms(now, CALM_MS);
}

void pace_note_renewal(const struct leases *l, struct want *w, const struct want_request *r, mono_t now)
{
	if (!r->was_holding) /* it has waited for a disk */
		return;
	if (r->purpose == REQUEST_EXTENSION) /* so has this one */
		return;
	if (mono_since_ms(now, r->asked_at) < want_retry_ms(w))
		return;
	if (!is_quorum_prompt(l, w, now))
		pace_expect_delays(w, now);
}

static bool is_overdue(const struct want *w, const struct want_voter *v, mono_t now)
{
	return mono_since_ms(now, v->silent_since) >= v->round_trip_ms + want_retry_ms(w);
}

bool pace_lacks_quorum(const struct leases *l, const struct want *w, mono_t now)
{
	size_t count = 0;

	for (size_t i = 0; i < w->voter_count; i++)
		count += !is_overdue(w, &w->voters[i], now);
	return !lease_is_quorum(l, count);
}

int64_t pace_find_round_trip_ms(const struct leases *l, const struct want *w, mono_t now)
{
	mono_t *times = xmalloc((w->voter_count + 1) * sizeof(*times));
	size_t count = 0;
	int64_t ms = -1;

	for (size_t i = 0; i < w->voter_count; i++)
		if (!is_overdue(w, &w->voters[i], now)) /* negated, because the shortest ones count */
			times[count++] = mono_add_ms(MONO_ZERO, -w->voters[i].round_trip_ms);
	if (lease_is_quorum(l, count))
		ms = mono_since_ms(MONO_ZERO, find_quorum_time(l, times, count));
	free(times);
	return ms;
}
