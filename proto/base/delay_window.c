/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/delay_window.h"

#define TARGET_NS   (DELAY_WINDOW_TARGET_MS * NS_PER_MS)
#define SHARE_BYTES 1500 /* added in each round, so that competing windows converge to equal shares */
#define CALM_ROUNDS 8    /* without a queue, before the window doubles again; doubling overshoots */
#define DRAIN_ROUNDS 2   /* one empties the queue, and the next one measures the path */

static int64_t min_ns(int64_t a, int64_t b)
{
	return a < b ? a : b;
}

static void begin_round(struct delay_window *w, mono_t now)
{
	w->round_start = now;
	w->round_bytes = 0;
	w->round_rtt_ns = INT64_MAX;
}

static void begin_period(struct delay_window *w, int64_t rtt_ns, mono_t now)
{
	if (w->period_rtt_ns == 0) {
		w->previous_rtt_ns = rtt_ns;
		begin_round(w, now);
	} else {
		w->previous_rtt_ns = w->period_rtt_ns;
		w->draining_rounds = DRAIN_ROUNDS;
	}
	w->period_rtt_ns = rtt_ns;
	w->period_end = mono_next_period(now, DELAY_WINDOW_PERIOD_MS);
}

static void raise_to(struct delay_window *w, uint64_t bytes)
{
	if (w->bytes < bytes)
		w->bytes = bytes;
}

static void end_round(struct delay_window *w, int64_t base_ns, mono_t now)
{
	double rate = (double)w->round_bytes / (double)mono_since_ns(now, w->round_start);
	uint64_t fitting = (uint64_t)(rate * (double)(base_ns + TARGET_NS)) + SHARE_BYTES;

	if (fitting > 2 * w->round_bytes) /* a shaper passes a short burst at any rate */
		fitting = 2 * w->round_bytes;
	if (w->draining_rounds > 0) {
		w->bytes = (uint64_t)(rate * (double)base_ns) / 8 * 7;
		w->draining_rounds--;
	} else if (w->round_rtt_ns - base_ns >= TARGET_NS / 2) {
		/* The minimum of a round ignores jitter: only a standing queue delays every packet. */
		w->bytes = fitting;
		w->cautious_rounds = CALM_ROUNDS;
	} else if (w->cautious_rounds > 0) {
		raise_to(w, fitting);
		w->cautious_rounds--;
	}
	begin_round(w, now);
}

void delay_window_note_ack(struct delay_window *w, uint64_t bytes, int64_t rtt_ns, mono_t now)
{
	int64_t base_ns;

	if (rtt_ns < 1)
		rtt_ns = 1;
	if (mono_reached(w->period_end, now))
		begin_period(w, rtt_ns, now);
	w->period_rtt_ns = min_ns(w->period_rtt_ns, rtt_ns);
	w->round_rtt_ns = min_ns(w->round_rtt_ns, rtt_ns);
	w->round_bytes += bytes;
	base_ns = min_ns(w->period_rtt_ns, w->previous_rtt_ns);
	if (w->cautious_rounds == 0 && rtt_ns - base_ns < TARGET_NS / 2)
		raise_to(w, 2 * w->round_bytes);
	if (mono_since_ns(now, w->round_start) >= w->round_rtt_ns)
		end_round(w, base_ns, now);
}
