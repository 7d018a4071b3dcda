/* SPDX-License-Identifier: Apache-2.0 */
/* schedule.h: when to retry a certificate order and when to renew. Certificate authorities and brokers are shared
 * services that block clients who retry too often (websocket.md 1.2). */
#ifndef P2POS_AUTOTLS_SCHEDULE_H
#define P2POS_AUTOTLS_SCHEDULE_H

#include "proto/base/clock.h"

#define AUTOTLS_RETRY_FIRST_SEC   (60 * 60)      /* delay after the first failure; doubles each time */
#define AUTOTLS_RETRY_MAX_SEC     (24 * 60 * 60) /* upper limit of that delay */
#define AUTOTLS_RETRY_OFFLINE_SEC (5 * 60)       /* delay if no server was reached; the network may not be up yet */

/* Returns the backoff in seconds after `failures` consecutive failures (at least 1). `asked` is the server's
 * Retry-After, or 0. */
int64_t autotls_retry_sec(unsigned failures, int64_t asked);

/* Returns when to renew a certificate, which is after two thirds of its lifetime. */
wall_t autotls_renewal_time(wall_t from, wall_t until);

#endif
