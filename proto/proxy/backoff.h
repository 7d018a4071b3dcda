/* SPDX-License-Identifier: Apache-2.0 */
/* backoff.h: limits the logins at a proxy that rejects them, because repeated failures can lock the account.
 *
 * All destinations for which a login was rejected share one exponential backoff. Any other destination is still tried,
 * because some proxies answer a forbidden destination with 407, and that must not block the allowed ones. A zeroed
 * struct is valid. */
#ifndef P2POS_PROXY_BACKOFF_H
#define P2POS_PROXY_BACKOFF_H

#include "proto/base/clock.h"
#include "proto/proxy/handshake.h"

#define PROXY_BACKOFF_MS_MIN 5000
#define PROXY_BACKOFF_MS_MAX 300000
#define PROXY_REJECTED_MAX   16 /* destinations; with that many, the backoff applies to unknown ones too */
#define PROXY_OPENED_MAX     16 /* destinations that are known to work; a further one replaces the oldest */

struct proxy_backoff {
	char rejected[PROXY_REJECTED_MAX][PROXY_TARGET_SIZE];
	size_t count;
	char opened[PROXY_OPENED_MAX][PROXY_TARGET_SIZE]; /* a ring; "" after a rejection */
	size_t next_opened;
	struct proxy_result rejection; /* the latest one */
	int64_t delay_ms;
	mono_t retry_at;
};

/* Returns whether a login for `target` may start now, and counts it. Otherwise the dial fails with `rejection`. */
bool proxy_backoff_admit(struct proxy_backoff *b, const struct proxy_target *target, mono_t now);
/* Records the end of a handshake. An open tunnel ends the backoff. */
void proxy_backoff_note(
	struct proxy_backoff *b, const struct proxy_target *target, const struct proxy_result *result, mono_t now);
/* Ends the backoff. Returns false if there was none. */
bool proxy_backoff_reset(struct proxy_backoff *b);

#endif
