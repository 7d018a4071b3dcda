/* SPDX-License-Identifier: Apache-2.0 */
/* backlog.h: spreads the input of new connections over several turns of the loop.
 *
 * A handshake and the first messages after it cost milliseconds of signature checks. When many peers connect at once,
 * their input waits here in order of arrival, so that a lease renewal behind it is read and answered first. */
#ifndef P2POS_NET_BACKLOG_H
#define P2POS_NET_BACKLOG_H

#include "daemon/io/uv_udp.h"

#define BACKLOG_RUNS_PER_TURN 4            /* a run is consecutive input from one address; further runs wait */
#define BACKLOG_BYTES_MAX     (256 * 1024) /* beyond it, the oldest input is processed at once */

struct backlog;

typedef void backlog_process_fn(void *owner, const struct datagram *in);

struct backlog *backlog_new(struct loop *loop, backlog_process_fn *process);
/* Every owner must have cancelled its input. */
void backlog_free(struct backlog *b);

/* Returns false if the caller is to process `in` now. Otherwise `process` gets a copy, possibly during this call. */
bool backlog_defer(struct backlog *b, void *owner, const struct datagram *in);
/* Discards the waiting input of `owner`. */
void backlog_cancel(struct backlog *b, const void *owner);

#endif
