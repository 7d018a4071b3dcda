/* SPDX-License-Identifier: Apache-2.0 */
/* backoff.h: how long a candidate waits after the service has failed on it. Used by the policy.
 *
 * The exponential backoff limits restarts while the service fails everywhere. It must not keep the service from a node
 * that could run it, so the candidates take turns in each outage:
 *
 * - A node that has not had its turn ends its backoff as soon as the service is down and no standby is ready.
 * - A node that has had its turn stays in backoff for as long as a standby is ready. Otherwise two nodes whose starts
 *   fail slowly would pass the service between them, and a third with a lower priority would never get it.
 *
 * An outage ends when the service has run for POLICY_STABLE_MS. A node that ends its backoff reports `standby`, so the
 * holder needs no rule of its own. */
#ifndef P2POS_SERVICE_BACKOFF_H
#define P2POS_SERVICE_BACKOFF_H

#include "proto/service/policy/policy.h"

#define BACKOFF_MIN_MS 1000 /* also if it ends early, which limits the moves for a fault that only a holder has */

/* Zeroed is a node without failures. */
struct backoff {
	bool is_active;
	bool has_had_turn; /* the service has failed here in the current outage */
	int64_t length_ms;
	mono_t failed_at, until;
};

/* The length that follows `ms`. The first length follows 0. */
int64_t backoff_double_ms(int64_t ms);
/* Doubles the length, or resets it after a long time without a failure, and begins the backoff. */
void backoff_count_failure(struct backoff *b, mono_t now);
/* Begins the backoff again, with the same length. */
void backoff_begin(struct backoff *b, mono_t now);

/* When the backoff of a node without the lease ends, unless the view changes. It may be MONO_NEVER.
 * `is_repaired`: the node can observe its last fault without running the service, and the fault is gone.
 * `standbys_until`: from then on, the standbys in the view are not expected to take over. */
mono_t backoff_find_end(const struct backoff *b, const struct policy_view *v, bool is_repaired, mono_t standbys_until);

#endif
