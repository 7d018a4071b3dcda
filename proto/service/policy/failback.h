/* SPDX-License-Identifier: Apache-2.0 */
/* failback.h: when a working holder hands over to a candidate with a higher priority. Used by the policy.
 *
 * A failback stops a service that works, so it is tried only if the target is expected to take over. With a rank
 * command, the target publishes a preview of its rank under the holder's fencing token, and the holder then runs its
 * own. In that order, a rank that only grows, such as a replication position, can only err against the failback.
 *
 * A target can still fail to start, or to get the lease. So each further failback waits twice as long, until the
 * target has run the service or has been restarted. */
#ifndef P2POS_SERVICE_FAILBACK_H
#define P2POS_SERVICE_FAILBACK_H

#include "proto/service/policy/policy.h"

#define FAILBACK_RETRY_MS     30000
#define FAILBACK_RETRY_MS_MAX 86400000

/* Zeroed is a node that has not failed back. */
struct failback {
	/* Set by the owner when the holder's rank command ends. The owner clears it after one comparison. */
	bool has_rank;
	int64_t rank;

	/* Private. */
	char target[POLICY_ID_SIZE]; /* of the last failback, until it has proven to work */
	int64_t retry_ms;
	mono_t retry_at;
};

/* A node that runs the service. */
struct failback_holder {
	const struct policy_opts *o;
	const struct policy_view *view;
	uint64_t token;
	bool is_pinned; /* an operator moved the service here, so it stays */
	mono_t since;
};

/* The peer to hand over to now, or NULL. */
const struct policy_peer *failback_find_target(const struct failback *f, const struct failback_holder *h, mono_t now);
/* Is a failback due that depends on the holder's rank? */
bool failback_needs_rank(const struct failback *f, const struct failback_holder *h, mono_t now);
/* The next time after `now` at which a failback becomes due; MONO_NEVER if there is none. */
mono_t failback_find_deadline(const struct failback *f, const struct failback_holder *h, mono_t now);
void failback_count_attempt(struct failback *f, const struct policy_peer *target, mono_t now);
/* `stable` is the peer on which the service has run for POLICY_STABLE_MS, or NULL. */
void failback_observe(struct failback *f, const struct policy_view *v, const struct policy_peer *stable);

/* For a standby: the fencing token under which the holder needs previews of its rank; 0 if it needs none. */
uint64_t failback_find_preview_token(const struct policy_opts *o, const struct policy_view *v);

#endif
