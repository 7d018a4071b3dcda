/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/liveness/timeouts.h"

#include <assert.h>

int64_t timeout_stale_ms(int64_t dead_ms)
{
	return dead_ms / 4;
}

static int64_t limit_to_stale(int64_t ms, int64_t dead_ms)
{
	return ms < timeout_stale_ms(dead_ms) ? ms : timeout_stale_ms(dead_ms);
}

static int64_t response_ms(const struct timeout_inputs *in)
{
	return limit_to_stale(in->rto_ms > TIMEOUT_RESPONSE_MS_MIN ? in->rto_ms : TIMEOUT_RESPONSE_MS_MIN, in->dead_ms);
}

/* Each point of the score allows for one more round of probes. */
static int64_t extension_ms(const struct timeout_inputs *in)
{
	return (int64_t)in->health * timeout_stale_ms(in->dead_ms);
}

int64_t timeout_probe_ms(const struct timeout_inputs *in)
{
	return limit_to_stale(response_ms(in) * (1 + (int64_t)in->health), in->dead_ms);
}

int64_t timeout_report_ms(const struct timeout_inputs *in)
{
	return timeout_probe_ms(in) + extension_ms(in);
}

int64_t timeout_suspicion_ms(const struct timeout_inputs *in, unsigned confirmations, unsigned needed)
{
	/* After the probe timeout, an indirect probe or a second path still needs time. With the defaults this is 1.1 s,
	 * so that a member survives a pause of one second. */
	int64_t shortest = response_ms(in) + in->dead_ms / 5;

	assert(needed > 0 && confirmations <= needed);
	return in->dead_ms - (in->dead_ms - shortest) * confirmations / needed + extension_ms(in);
}

/* With the defaults, this is just below the documented limit of 4.5 s. With a probe every second, round trips of 3 s still fit. */
int64_t timeout_proof_ms(int64_t dead_ms)
{
	return dead_ms * 11 / 10;
}

/* That leaves two thirds of the limit for finding the first silent member, after which the others are probed. */
int64_t timeout_overdue_ms(int64_t dead_ms)
{
	return dead_ms / 3;
}
