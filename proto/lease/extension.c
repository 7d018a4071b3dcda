/* SPDX-License-Identifier: Apache-2.0 */
/* extension.c: extends the leases of a daemon that is about to restart, and shortens them again afterwards (L-15).
 *
 * The extension is a renewal with a longer term. The ordinary renewals go on beside it, because it has to wait for the
 * voters' disks and they do not. */
#include "proto/lease/internal.h"

#define COUNTED_MS (LEASE_EXTENSION_MS - LEASE_EXTENSION_MS / 100) /* L-02 */

static bool is_long_enough(const struct leases *l, mono_t until)
{
	return mono_reached(mono_add_ms(l->wants.extending_since, COUNTED_MS), until);
}

bool extension_is_granted(const struct leases *l, const struct want *w)
{
	if (!l->wants.is_extending)
		return false;
	if (w->state != WANT_HELD)
		return false;
	return is_long_enough(l, w->until);
}

static bool must_ask(const struct leases *l, const struct want *w, const struct want_voter *v)
{
	if (!l->wants.is_extending)
		return false;
	if (w->state != WANT_HELD)
		return false;
	if (w->how.term_ms >= LEASE_EXTENSION_MS) /* a renewal is enough */
		return false;
	if (v->answer.version < LEASE_WIRE_VERSION) /* it may shorten its promise at the next renewal */
		return false;
	for (size_t i = 0; i < v->request_count; i++)
		if (v->requests[i].is_extension)
			return false;
	return !is_long_enough(l, v->until);
}

mono_t extension_due_at(const struct leases *l, const struct want *w, const struct want_voter *v)
{
	return must_ask(l, w, v) ? mono_add_ms(v->extension_asked_at, want_retry_ms(w)) : MONO_NEVER;
}

void extension_start(struct leases *l, mono_t now)
{
	if (l->wants.is_extending)
		return;
	l->wants.is_extending = true;
	l->wants.extending_since = now;
	wants_wake(l, NULL, now);
}

void extension_confirm(struct want *w, mono_t now)
{
	if (w->state != WANT_HELD)
		return;
	if (!w->may_be_extended)
		return;
	w->may_be_extended = false;
	w->shortens = true;
	for (size_t i = 0; i < w->voter_count; i++)
		w->voters[i].next = now;
}
