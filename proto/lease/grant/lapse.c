/* SPDX-License-Identifier: Apache-2.0 */
/* lapse.c: a holder that lost its lease for lack of a quorum comes first when it asks again.
 *
 * It only claims the first place in the voters' queues, which is worth a short head start and blocks no other node.
 * Its claim needs time to arrive, so a candidate that has itself been without a quorum defers for a moment. In an
 * ordinary failover the candidates never lack a quorum, and do not wait. None of this affects safety. */
#include "proto/lease/grant/acquisition_private.h"

#define ASKS_AGAIN_MS     15000 /* covers the longest stop margin and the restart of a unit */
#define LONGEST_WAITED_MS (INT64_C(3650) * 24 * 3600 * 1000) /* comes before every candidate of the same priority */

static struct lapse *find_lapse(const struct wants *wants, const char *name)
{
	if (!wants->lapses)
		return NULL;
	for (size_t i = 0; i < LEASES_WANTS_MAX; i++)
		if (strcmp(wants->lapses[i].name, name) == 0)
			return &wants->lapses[i];
	return NULL;
}

static struct lapse *add_lapse(struct wants *wants, const char name[LEASE_NAME_SIZE])
{
	struct lapse *oldest;

	if (!wants->lapses)
		wants->lapses = xcalloc(LEASES_WANTS_MAX, sizeof(*wants->lapses));
	oldest = wants->lapses;
	for (size_t i = 1; i < LEASES_WANTS_MAX; i++)
		if (mono_before(wants->lapses[i].at, oldest->at))
			oldest = &wants->lapses[i];
	*oldest = (struct lapse){0};
	memcpy(oldest->name, name, LEASE_NAME_SIZE);
	return oldest;
}

void lapse_note(struct leases *l, struct want *w, mono_t now)
{
	struct lapse *x = find_lapse(l->wants, w->name);

	assert(w->state == WANT_HELD);
	if (w->was_asked_to_go) /* it was leaving anyway */
		return;
	if (!x)
		x = add_lapse(l->wants, w->name);
	warnings_count_loss(l, w, x, now);
	x->at = now;
	x->token = w->token;
	x->how = w->how;
	x->was_pinned = w->is_pinned;
	w->has_lapsed = true;
}

void lapse_claim(struct leases *l, struct want *w, mono_t now)
{
	struct lapse *x = find_lapse(l->wants, w->name);
	uint64_t token;

	if (!x)
		return;
	token = x->token;
	x->token = 0;
	if (token == 0)
		return;
	if (mono_since_ms(now, x->at) > ASKS_AGAIN_MS)
		return;
	w->measures_lapse = true;
	if (w->how.priority < x->how.priority) /* the client has become a worse choice */
		return;
	w->lapsed_token = token;
	w->is_pinned = x->was_pinned;
}

void lapse_put_claim(const struct want *w, struct lease_ask *look)
{
	if (w->lapsed_token == 0)
		return;
	look->priority = LEASE_PRIORITY_MAX;
	look->waited_ms = LONGEST_WAITED_MS;
}

void lapse_handle_answer(const struct leases *l, struct want *w, const struct lease_answer *a, mono_t now)
{
	if (pace_lacks_quorum(l, w, now))
		w->lacks_quorum = true;
	if (w->lapsed_token == 0)
		return;
	if (a->granted <= w->lapsed_token)
		return;
	/* Another node has held the lease since. */
	w->lapsed_token = 0;
	w->is_pinned = false;
}

void lapse_handle_quorum(struct leases *l, struct want *w, mono_t now)
{
	struct lapse *x = w->measures_lapse ? find_lapse(l->wants, w->name) : NULL;

	w->measures_lapse = false;
	if (x)
		warnings_extend_loss(&x->losses, now);
	if (!w->lacks_quorum)
		return;
	w->lacks_quorum = false;
	if (w->lapsed_token) /* this is the former holder */
		return;
	if (!w->was_contended) /* it knows of none */
		return;
	/* The former holder repeats its look once in this time, and a lost one is sent again. */
	w->defers_until = mono_add_ms(now, 2 * want_retry_ms(w));
}
