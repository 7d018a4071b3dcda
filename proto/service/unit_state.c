/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/unit_state.h"

#include <string.h>

static bool is(const char *text, const char *word)
{
	return strcmp(text, word) == 0;
}

static enum unit_condition assess_absence(const struct unit_state *s)
{
	const bool has_error = s->result[0] && !is(s->result, "success");
	const bool will_start = s->job[0] && !is(s->job, "stop");

	if (is(s->job, "restart")) /* its stop may time out, and the start still follows */
		return UNIT_INTERRUPTED;
	/* A worker can keep a crashed unit in this state for TimeoutStopSec=, and its start job with it. */
	if (is(s->active, "deactivating") && has_error)
		return UNIT_FAILED;
	if (will_start)
		return UNIT_INTERRUPTED;
	if (is(s->active, "failed"))
		return UNIT_FAILED;
	return s->is_main ? UNIT_STOPPED : UNIT_FINE;
}

enum unit_condition unit_state_assess(const struct unit_state *s)
{
	if (strstr(s->sub, "auto-restart"))
		return UNIT_RECOVERING;
	if (is(s->active, "inactive") || is(s->active, "failed") || is(s->active, "deactivating"))
		return assess_absence(s);
	if (s->freezer[0] && !is(s->freezer, "running"))
		return UNIT_INTERRUPTED;
	if (is(s->active, "active") || is(s->active, "reloading") || is(s->active, "refreshing"))
		return UNIT_FINE;
	return UNIT_INTERRUPTED; /* "activating", "maintenance", or a state of a later systemd */
}
