/* SPDX-License-Identifier: Apache-2.0 */
/* extension.c: lengthens the promises of a held lease, and shortens them again after a restart (L-15).
 *
 * An extension is a renewal with a longer term. A daemon asks for one before it restarts, and an adaptive lease when the
 * network becomes slow. The ordinary renewals go on beside it, because it has to wait for the voters' disks and they do
 * not. */
#include "proto/lease/grant/acquisition_private.h"

#define COUNTED_MS (LEASE_EXTENSION_MS - LEASE_EXTENSION_MS / 100) /* L-02 */

static bool is_long_enough(const struct leases *l, mono_t until)
{
	return mono_reached(mono_add_ms(l->wants->extending_since, COUNTED_MS), until);
}

bool extension_is_granted(const struct leases *l, const struct want *w)
{
	if (!l->wants->is_extending)
		return false;
	if (w->state != WANT_HELD)
		return false;
	return is_long_enough(l, w->until);
}

static bool is_needed_for_restart(const struct leases *l, const struct want *w, const struct want_voter *v)
{
	if (!l->wants->is_extending)
		return false;
	if (w->how.term_ms >= LEASE_EXTENSION_MS) /* a renewal is enough */
		return false;
	return !is_long_enough(l, v->until);
}

static bool is_needed_for_network(const struct want *w, const struct want_voter *v)
{
	if (!w->is_slow)
		return false;
	return !v->has_slow_term;
}

static bool must_ask(const struct leases *l, const struct want *w, const struct want_voter *v)
{
	if (w->state != WANT_HELD)
		return false;
	for (size_t i = 0; i < v->request_count; i++)
		if (v->requests[i].purpose == REQUEST_EXTENSION)
			return false;
	return is_needed_for_restart(l, w, v) || is_needed_for_network(w, v);
}

mono_t extension_due_at(const struct leases *l, const struct want *w, const struct want_voter *v)
{
	return must_ask(l, w, v) ? mono_add_ms(v->extension_asked_at, want_retry_ms(w)) : MONO_NEVER;
}

/* A request to shorten may still be on its way. It is harmless once the end of the promise has moved. A voter always
 * moves it for LEASE_EXTENSION_MS, and for any term after the end in that request's receipt has passed. */
static int64_t choose_term_ms(const struct leases *l, const struct want *w, const struct want_voter *v, mono_t now)
{
	if (is_needed_for_restart(l, w, v))
		return LEASE_EXTENSION_MS;
	if (!w->was_resumed)
		return LEASE_SLOW_TERM_MS;
	if (mono_since_ms(now, w->shortens_until) < LEASE_EXTENSION_MS)
		return LEASE_EXTENSION_MS;
	return LEASE_SLOW_TERM_MS;
}

void extension_ask(struct leases *l, struct want *w, struct want_voter *v, mono_t now)
{
	/* The client may rely on this extension, so it must run out by itself. */
	w->shortening = SHORTENING_NONE;
	w->shortens_until = mono_min(w->shortens_until, now);
	want_ask_to_extend(l, w, v, choose_term_ms(l, w, v, now), now);
}

void extension_start(struct leases *l, mono_t now)
{
	if (l->wants->is_extending)
		return;
	l->wants->is_extending = true;
	l->wants->extending_since = now;
	wants_wake(l, NULL, now);
}

void extension_resume(struct want *w, mono_t now)
{
	if (w->how.term_ms < LEASE_EXTENSION_MS)
		w->shortening = SHORTENING_UNCONFIRMED;
	w->shortens_until = now;
}

void extension_confirm(struct want *w, mono_t now)
{
	if (w->state != WANT_HELD)
		return;
	if (w->shortening != SHORTENING_UNCONFIRMED)
		return;
	w->shortening = SHORTENING_ACTIVE;
	w->shortens_until = mono_add_ms(now, LEASE_EXTENSION_MS); /* by then, the extension has run out anyway */
	for (size_t i = 0; i < w->voter_count; i++)
		w->voters[i].next = now;
}

bool extension_shortens(const struct leases *l, const struct want *w, mono_t now)
{
	if (w->shortening != SHORTENING_ACTIVE)
		return false;
	if (l->wants->is_extending)
		return false;
	return mono_before(now, w->shortens_until);
}
