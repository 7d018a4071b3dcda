/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/policy/health.h"

void health_begin(struct health *h, mono_t now)
{
	h->is_running = true;
	h->started_at = now;
}

void health_finish(struct health *h, const struct health_opts *o, bool passed, bool awaits_start)
{
	enum health_verdict result = passed ? HEALTH_PASSING : HEALTH_FAILING;

	h->is_running = false;
	h->due = mono_add_ms(h->started_at, o->interval_ms);
	if (passed || !h->failed_at.ns)
		h->failed_at = passed ? MONO_ZERO : h->started_at;
	if (h->verdict == HEALTH_UNKNOWN && awaits_start && !passed) {
		h->retry_ms = h->retry_ms ? 2 * h->retry_ms : HEALTH_FIRST_RETRY_MS;
		if (h->retry_ms > o->interval_ms)
			h->retry_ms = o->interval_ms;
		h->due = mono_add_ms(h->started_at, h->retry_ms);
	} else if (h->verdict == HEALTH_UNKNOWN || h->verdict == result ||
		   ++h->streak >= (passed ? o->rise : o->fall)) {
		h->verdict = result;
		h->streak = 0;
	}
}
