/* SPDX-License-Identifier: Apache-2.0 */
/* delay_window.h: limits the bytes that a connection has in flight, so that they do not fill a queue on the path.
 *
 * Loss-based congestion control fills every buffer, and a lease renewal then waits behind the data. Like LEDBAT
 * (RFC 6817), this window treats the round trip above the recent minimum as queueing delay. It doubles until there is such
 * delay. Then it is computed from the delivery rate, as in FAST TCP, so that one round trip corrects it.
 *
 * Once per period the sender lets its own queue drain, so that it does not take that delay for the minimum.
 * The periods of all connections begin together, because they may share that queue. */
#ifndef P2POS_BASE_DELAY_WINDOW_H
#define P2POS_BASE_DELAY_WINDOW_H

#include <stddef.h>

#include "proto/base/clock.h"

#define DELAY_WINDOW_TARGET_MS 40          /* the queueing delay that a sender may cause */
#define DELAY_WINDOW_BYTES_MIN (16 * 1024) /* allowed at any delay */
#define DELAY_WINDOW_PERIOD_MS 30000       /* a path that has become longer is accepted after two periods */

/* The fields are private, and zero is the initial state. */
struct delay_window {
	uint64_t bytes;
	mono_t period_end;
	int64_t period_rtt_ns, previous_rtt_ns; /* the minimum of this period, and of the one before */
	mono_t round_start;
	uint64_t round_bytes;
	int64_t round_rtt_ns; /* the minimum of this round */
	unsigned cautious_rounds, draining_rounds; /* still to come */
};

static inline uint64_t delay_window_bytes(const struct delay_window *w)
{
	return w->bytes > DELAY_WINDOW_BYTES_MIN ? w->bytes : DELAY_WINDOW_BYTES_MIN;
}

/* The peer has acknowledged `bytes` more, the newest of them after `rtt_ns`. */
void delay_window_note_ack(struct delay_window *w, uint64_t bytes, int64_t rtt_ns, mono_t now);

#endif
