/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/registry/outage.h"

#include <assert.h>

/* An overloaded node reports a stall of one second in every second, and must still notice an outage. */
#define STALL_MS_MIN 2000

mono_t outage_begins_at(const struct outage_watch *w)
{
	if (w->evidence != OUTAGE_UNSERVED)
		return MONO_NEVER;
	assert(w->has_gap);
	if (w->unserved_ms >= OUTAGE_AFTER_MS)
		return w->evidence_at;
	return mono_add_ms(w->evidence_at, OUTAGE_AFTER_MS - w->unserved_ms);
}

mono_t outage_ends_at(const struct outage_watch *w)
{
	if (w->evidence == OUTAGE_STOPPED)
		return w->evidence_at;
	if (w->evidence == OUTAGE_SERVED)
		return mono_add_ms(w->evidence_at, OUTAGE_RECOVERY_MS);
	return MONO_NEVER;
}

mono_t outage_end_confirmed_at(const struct outage_watch *w)
{
	if (w->evidence != OUTAGE_SERVED)
		return outage_ends_at(w);
	return mono_add_ms(mono_max(w->evidence_at, w->awake_at), OUTAGE_RECOVERY_MS);
}

void outage_skip_stall(struct outage_watch *w, int64_t ms, mono_t now)
{
	if (ms < STALL_MS_MIN)
		return;
	w->awake_at = now;
	if (w->evidence != OUTAGE_UNSERVED)
		return;
	if (mono_reached(outage_begins_at(w), mono_add_ms(now, -ms)))
		return;
	w->evidence_at = mono_min(mono_add_ms(w->evidence_at, ms), now);
}

/* Does the gap continue past the evidence that ends now? */
static bool keeps_gap(const struct outage_watch *w, mono_t now)
{
	switch (w->evidence) {
	case OUTAGE_UNSERVED: return true;
	case OUTAGE_SERVED: return mono_before(now, outage_ends_at(w));
	case OUTAGE_UNKNOWN:
	case OUTAGE_STOPPED:
	case OUTAGE_STARTING: break;
	}
	return false;
}

bool outage_observe(struct outage_watch *w, enum outage_evidence evidence, mono_t now)
{
	if (evidence == w->evidence)
		return false;
	if (w->evidence == OUTAGE_UNSERVED)
		w->unserved_ms += mono_since_ms(now, w->evidence_at);
	if (!keeps_gap(w, now))
		w->has_gap = false;
	w->evidence = evidence;
	w->evidence_at = now;
	if (evidence != OUTAGE_UNSERVED || w->has_gap)
		return false;
	w->has_gap = true;
	w->gap_at = now;
	w->unserved_ms = 0;
	return true;
}
