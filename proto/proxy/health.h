/* SPDX-License-Identifier: Apache-2.0 */
/* health.h: remembers the recent failures of a proxy, so that `explain` can name them.
 *
 * Peers advertise addresses that a proxy will never reach, such as private ones. A failure for one destination is
 * therefore only stored, and the caller decides whether it matters. A zeroed struct is valid. */
#ifndef P2POS_PROXY_HEALTH_H
#define P2POS_PROXY_HEALTH_H

#include "proto/base/clock.h"
#include "proto/proxy/handshake.h"

#define PROXY_FAILURES_MAX 16     /* destinations; a further one replaces the oldest */
#define PROXY_FAILURE_MS   600000 /* how long the failure for a destination is reported */
#define PROXY_SAME_DIAL_MS 1000   /* a failure this soon after a success is of another address of the same peer */

struct proxy_failure {
	struct proxy_result result; /* PROXY_PENDING marks an unused entry */
	char target[PROXY_TARGET_SIZE];
	mono_t at;
};

struct proxy_health {
	struct proxy_result general; /* the failure that affects every destination, or PROXY_PENDING */
	struct proxy_failure failures[PROXY_FAILURES_MAX];
	bool has_worked;
	mono_t worked_at;
};

/* Records the end of a handshake, or PROXY_NO_DATA. Returns true if it is a failure that was not known yet. */
bool proxy_health_note(
	struct proxy_health *h, const struct proxy_target *target, const struct proxy_result *result, mono_t now);
/* Forgets the failure for this destination, if there is one. */
void proxy_health_forget(struct proxy_health *h, const struct proxy_target *target, mono_t now);
/* Likewise, and records that a peer has sent data. */
void proxy_health_note_data(struct proxy_health *h, const struct proxy_target *target, mono_t now);

/* Returns the failure for this destination, or NULL. */
const struct proxy_failure *proxy_health_find(
	const struct proxy_health *h, const struct proxy_target *target, mono_t now);
/* Returns the most specific failure since any peer last sent data, or NULL. */
const struct proxy_failure *proxy_health_find_blocking(const struct proxy_health *h, mono_t now);

#endif
