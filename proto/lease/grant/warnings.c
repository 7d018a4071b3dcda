/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/lease/warnings.h"

#include <stdio.h>

#include "proto/lease/grant/acquisition_private.h"

#define CLIENT_MS 250 /* a supervisor and its fence stop early by at most this, or an eighth of the term */

/* How late the answer to a renewal may be. */
static int64_t tolerance_ms(int64_t term_ms, int64_t margin_ms)
{
	return term_ms - term_ms / 100 - term_ms / 3 - margin_ms - min_ms(term_ms / 8, CLIENT_MS);
}

/* The shortest term in whole seconds that tolerates the delay with a quarter to spare; 0 if there is none. */
static int64_t find_holding_term_ms(const struct leases_want *how, int64_t delay_ms)
{
	bool has_default_margin = how->margin_ms == lease_default_margin_ms(how->term_ms);

	for (int64_t term_ms = (how->term_ms / 1000 + 1) * 1000; term_ms <= LEASE_TERM_MS_MAX; term_ms += 1000) {
		int64_t margin_ms = has_default_margin ? lease_default_margin_ms(term_ms) : how->margin_ms;

		if (tolerance_ms(term_ms, margin_ms) >= delay_ms + delay_ms / 4)
			return term_ms;
	}
	return 0;
}

static void append_advice(struct lease_warning *w)
{
	size_t len = strlen(w->text);

	if (w->term_ms)
		(void)snprintf(w->text + len, sizeof(w->text) - len, "; --term %ds would hold", (int)(w->term_ms / 1000));
	else
		(void)snprintf(w->text + len, sizeof(w->text) - len, "; no term is long enough");
}

/* ---- repeated losses ---- */

static enum loss_cause find_cause(const struct leases *l, const struct want *w, mono_t now)
{
	size_t answers = 0, promises = 0;
	int64_t recent_ms = want_term_ms(w) / 3 + want_soon_ms(w); /* each voter is asked at least this often */
	mono_t asked_at = MONO_ZERO;

	for (size_t i = 0; i < w->voter_count; i++) {
		const struct want_voter *v = &w->voters[i];

		asked_at = mono_max(asked_at, v->asked_at);
		if (mono_since_ms(now, v->answered_at) > recent_ms)
			continue;
		answers++;
		promises += v->answer.vote == LEASE_YES;
	}
	if (mono_since_ms(now, asked_at) > recent_ms)
		return LOSS_STALL;
	if (lease_is_quorum(l, promises))
		return LOSS_DELAY;
	return lease_is_quorum(l, answers) ? LOSS_REFUSAL : LOSS_NO_ANSWER;
}

/* `w` may be NULL. A new term is the remedy, so it ends the series. */
static bool is_series_open(const struct lapse *x, const struct want *w, mono_t now)
{
	if (x->losses.count == 0)
		return false;
	if (w && w->how.term_ms != x->how.term_ms)
		return false;
	return mono_since_ms(now, x->at) < LEASE_LOSSES_APART_MS;
}

void warnings_count_loss(const struct leases *l, const struct want *w, struct lapse *x, mono_t now)
{
	int64_t counted_ms = w->granted_term_ms - w->granted_term_ms / 100;

	if (!is_series_open(x, w, now))
		x->losses = (struct lease_losses){.since = now};
	x->losses.count++;
	x->losses.cause = find_cause(l, w, now);
	x->losses.unrenewed_from = mono_add_ms(w->until, -counted_ms);
	warnings_extend_loss(&x->losses, now);
}

void warnings_extend_loss(struct lease_losses *losses, mono_t now)
{
	losses->longest_ms = max_ms(losses->longest_ms, mono_since_ms(now, losses->unrenewed_from));
}

static bool describe_losses(const struct leases *l, const struct lapse *x, mono_t now, struct lease_warning *ret)
{
	static const char *const causes[] = {[LOSS_NO_ANSWER] = "no quorum of the voters answered in time",
		[LOSS_DELAY] = "the network was too slow",
		[LOSS_REFUSAL] = "the voters were restarting or changing",
		[LOSS_STALL] = "p2posd on this node stalled"};

	if (x->losses.count < LEASE_LOSSES_REPORTED)
		return false;
	if (!is_series_open(x, want_find(l, x->name), now))
		return false;
	*ret = (struct lease_warning){.type = "lease_lost_repeatedly",
		.since = x->losses.since,
		.term_ms = find_holding_term_ms(&x->how, x->losses.longest_ms)};
	memcpy(ret->name, x->name, sizeof(ret->name));
	(void)snprintf(ret->text, sizeof(ret->text),
		"lease '%s' was lost %u times, because %s; it was not renewed for up to %.1f s", x->name,
		x->losses.count, causes[x->losses.cause], (double)x->losses.longest_ms / 1000);
	append_advice(ret);
	return true;
}

/* ---- round trips near the limit ---- */

static int64_t limit_ms(const struct want *w)
{
	return tolerance_ms(pace_longest_term_ms(w), w->how.margin_ms);
}

/* One lost packet doubles a round trip. */
static bool is_near_limit(const struct want *w, int64_t round_trip_ms)
{
	return 2 * round_trip_ms > limit_ms(w);
}

static bool warns_of_round_trip(const struct want *w, mono_t now)
{
	if (w->long_trip_ms == 0)
		return false;
	if (mono_since_ms(w->long_trip_at, w->long_trips_since) < LEASE_SLOW_AFTER_MS)
		return false;
	return mono_since_ms(now, w->long_trip_at) < LEASE_SLOW_FORGOTTEN_MS;
}

void warnings_note_round_trip(const struct leases *l, struct want *w, const struct want_voter *v, mono_t now)
{
	bool is_long = is_near_limit(w, v->round_trip_ms);
	int64_t quorum_ms;

	if (!is_long && w->long_trip_ms == 0)
		return;
	quorum_ms = pace_find_round_trip_ms(l, w, now);
	if (!is_near_limit(w, quorum_ms)) {
		if (!warns_of_round_trip(w, now))
			w->long_trip_ms = 0;
		return;
	}
	if (!is_long) /* the long round trips of the others may be outdated */
		return;
	if (w->long_trip_ms == 0)
		w->long_trips_since = now;
	w->long_trip_ms = quorum_ms;
	w->long_trip_at = now;
}

static bool describe_round_trip(const struct want *w, mono_t now, struct lease_warning *ret)
{
	if (!warns_of_round_trip(w, now))
		return false;
	*ret = (struct lease_warning){.type = "lease_network_slow",
		.since = w->long_trips_since,
		.term_ms = find_holding_term_ms(&w->how, 2 * w->long_trip_ms)};
	memcpy(ret->name, w->name, sizeof(ret->name));
	(void)snprintf(ret->text, sizeof(ret->text),
		"a quorum of the voters answers in %d ms, and lease '%s' can be lost from %d ms", (int)w->long_trip_ms,
		w->name, (int)limit_ms(w));
	append_advice(ret);
	return true;
}

bool leases_find_warning(const struct leases *l, enum lease_warning_kind kind, mono_t now, struct lease_warning *ret)
{
	if (kind == LEASE_WARNING_SLOW) {
		for (size_t i = 0; i < l->wants->count; i++)
			if (describe_round_trip(l->wants->by_name[i], now, ret))
				return true;
	} else if (l->wants->lapses) {
		for (size_t i = 0; i < LEASES_WANTS_MAX; i++)
			if (describe_losses(l, &l->wants->lapses[i], now, ret))
				return true;
	}
	return false;
}
