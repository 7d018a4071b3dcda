/* SPDX-License-Identifier: Apache-2.0 */
/* schedule.h: when a certificate is asked for again. Authorities and brokers serve everybody and shut out who hurries
 * (websocket.md 1.2). */
#ifndef P2POS_AUTOTLS_SCHEDULE_H
#define P2POS_AUTOTLS_SCHEDULE_H

#include "proto/base/clock.h"

#define AUTOTLS_RETRY_FIRST_SEC   (60 * 60)      /* after the first failure; doubling … */
#define AUTOTLS_RETRY_MAX_SEC     (24 * 60 * 60) /* … up to this */
#define AUTOTLS_RETRY_OFFLINE_SEC (5 * 60)       /* no server has heard of us: the network may not be up yet */

/* Seconds until the next try after so many failures in a row (1 or more); `asked` is what the server wants, 0 if
 * it did not say. */
int64_t autotls_retry_sec(unsigned failures, int64_t asked);

/* When a certificate is to be replaced: two thirds of its time are over. */
wall_t autotls_renewal_time(wall_t from, wall_t until);

#endif
