/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/duplicates.h"

#include <assert.h>
#include <stdlib.h>

#include "proto/base/mem.h"

#define COUNT_WINDOW_SEC  600 /* events that lie further apart are counted anew */
#define LEGACY_SIGHTINGS  3
#define ALERT_AGAIN_MS    600000
#define REPORT_AGAIN_MS   15000 /* after any member's report, so that N members do not send N * N messages */
#define BACKOFF_MS_MIN    2000
#define BACKOFF_STEPS     6 /* doubling up to 64 s */
#define BACKOFF_JITTER    25
_Static_assert(DUPLICATE_MS >
		       REPORT_AGAIN_MS + (BACKOFF_MS_MIN << (BACKOFF_STEPS - 1)) / 100 * (100 + BACKOFF_JITTER),
	"a clone that still runs renews its mark in time");

/* ---- marks ---- */

void duplicates_deinit(struct duplicates *t)
{
	free(t->marks);
	*t = (struct duplicates){0};
}

static struct duplicate *find_next_to_expire(const struct duplicates *t)
{
	struct duplicate *first = NULL;

	for (size_t i = 0; i < t->count; i++)
		if (!first || mono_before(t->marks[i].until, first->until))
			first = &t->marks[i];
	return first;
}

static struct peer_id remove_mark(struct duplicates *t, struct duplicate *d)
{
	struct peer_id peer;

	assert(d && t->count > 0);
	peer = d->peer;
	*d = t->marks[--t->count];
	/* Only the newest alert is displayed, and it may be about the peer that was just removed. */
	for (size_t i = 0; i < t->count; i++)
		t->marks[i].alerted_at = MONO_ZERO;
	return peer;
}

struct duplicate *duplicates_mark(struct duplicates *t, const struct peer_id *peer, mono_t now,
	struct duplicate_change *ret_change)
{
	struct duplicate *d = NULL;

	assert(t->count <= DUPLICATES_MAX);
	if (!t->marks)
		t->marks = xcalloc(DUPLICATES_MAX, sizeof(*t->marks));
	for (size_t i = 0; i < t->count; i++)
		if (peer_id_eq(&t->marks[i].peer, peer))
			d = &t->marks[i];
	*ret_change = (struct duplicate_change){0};
	if (!d) {
		if (t->count == DUPLICATES_MAX)
			ret_change->evicted = remove_mark(t, find_next_to_expire(t));
		d = &t->marks[t->count++];
		*d = (struct duplicate){.peer = *peer};
	}
	d->until = mono_add_ms(now, DUPLICATE_MS);
	return d;
}

bool duplicates_has(const struct duplicates *t, const struct peer_id *peer)
{
	for (size_t i = 0; i < t->count; i++)
		if (peer_id_eq(&t->marks[i].peer, peer))
			return true;
	return false;
}

bool duplicates_pop_expired(struct duplicates *t, mono_t now, struct peer_id *ret_peer)
{
	struct duplicate *d = find_next_to_expire(t);

	if (!d || !mono_reached(d->until, now))
		return false;
	*ret_peer = remove_mark(t, d);
	return true;
}

mono_t duplicates_deadline(const struct duplicates *t)
{
	const struct duplicate *d = find_next_to_expire(t);

	return d ? d->until : MONO_NEVER;
}

/* Returns true, and restarts the interval, if `*last` is unset or at least `interval_ms` ago. */
static bool restart_if_due(mono_t *last, int64_t interval_ms, mono_t now)
{
	if (last->ns != MONO_ZERO.ns && mono_since_ms(now, *last) < interval_ms)
		return false;
	*last = now;
	return true;
}

bool duplicate_take_alert(struct duplicate *d, mono_t now)
{
	return restart_if_due(&d->alerted_at, ALERT_AGAIN_MS, now);
}

bool duplicate_take_report(struct duplicate *d, mono_t now)
{
	return restart_if_due(&d->reported_at, REPORT_AGAIN_MS, now);
}

void duplicate_note_report(struct duplicate *d, mono_t now)
{
	d->reported_at = now;
}

/* ---- hints ---- */

/* Increments `counter`, which is one of those in `t`, and returns its value in the current window. */
static unsigned count_event(struct duplicate_hints *t, uint8_t *counter, mono_t now)
{
	uint32_t sec = mono_sec(now);

	if (t->rejections + t->sightings == 0 || sec - t->first > COUNT_WINDOW_SEC)
		*t = (struct duplicate_hints){.first = sec};
	if (*counter < UINT8_MAX)
		++*counter;
	return *counter;
}

bool duplicate_hints_note_sighting(struct duplicate_hints *h, mono_t now)
{
	return count_event(h, &h->sightings, now) >= LEGACY_SIGHTINGS;
}

int64_t duplicate_hints_note_rejection(struct duplicate_hints *h, struct rng *rng, mono_t now)
{
	unsigned step = count_event(h, &h->rejections, now);

	assert(step > 0);
	if (step > BACKOFF_STEPS)
		step = BACKOFF_STEPS;
	return rng_jitter(rng, BACKOFF_MS_MIN << (step - 1), BACKOFF_JITTER);
}
