/* SPDX-License-Identifier: Apache-2.0 */
/* pacing.c: applies a delay window (proto/base/delay_window.h) to the streams without priority.
 *
 * A byte stream has no overtaking, so an urgent frame waits for all that is in the kernel, a proxy or a relay. TCP's
 * acknowledgements end at the first proxy. The sender therefore follows its data with pings, called marks, whose
 * answers acknowledge that data from end to end.
 *
 * Other implementations may disconnect a peer that pings so often. The first mark is therefore an offer, with a fixed value, and
 * a peer that supports marks sends the same value in a ping of its own (tcp-stack.md). Other peers are not paced. */
#include <assert.h>

#include "proto/yamux/session.h"

#define OFFER_VALUE      UINT32_C(0x70616365) /* "pace" */
#define MARKS_PER_WINDOW 8
#define FREE_PING_BYTES  1024 /* so much data pays for one ping */

_Static_assert(DELAY_WINDOW_BYTES_MIN / MARKS_PER_WINDOW >= FREE_PING_BYTES, "every mark is paid for");

unsigned yamux_count_marks(const struct yamux *y)
{
	unsigned count = 0;

	for (unsigned i = 0; i < y->pings_open; i++)
		count += y->pings[i].is_mark;
	return count;
}

static uint64_t get_mark_distance(const struct yamux_pacing *p)
{
	return delay_window_bytes(&p->window) / MARKS_PER_WINDOW;
}

static void add_mark(struct yamux *y, uint32_t value)
{
	yamux_add_ping(y, (struct yamux_ping){.value = value, .own = true, .is_mark = true});
	y->pacing.marked = y->pacing.sent;
}

/* A full window always has an unanswered mark, because this runs after each change of either. */
static void mark_if_due(struct yamux *y)
{
	struct yamux_pacing *p = &y->pacing;

	if (p->sent - p->marked < get_mark_distance(p))
		return;
	switch (p->state) {
	case YAMUX_PACING_UNTRIED:
		add_mark(y, OFFER_VALUE);
		p->state = YAMUX_PACING_OFFERED;
		break;
	case YAMUX_PACING_AGREED:
		if (yamux_count_marks(y) < YAMUX_MARKS_MAX)
			add_mark(y, yamux_choose_ping_value(y));
		break;
	case YAMUX_PACING_OFFERED:
	case YAMUX_PACING_IGNORED: break;
	}
}

/* A session that is ending reads no answers, so it cannot wait for one. */
static bool is_paced(const struct yamux *y, const struct yamux_stream *s)
{
	return y->limits.is_paced && !s->has_priority && y->state.state == YAMUX_LIVE;
}

size_t yamux_pacing_room(const struct yamux *y, const struct yamux_stream *s)
{
	const struct yamux_pacing *p = &y->pacing;

	if (!is_paced(y, s) || p->state == YAMUX_PACING_IGNORED)
		return SIZE_MAX;
	return p->sent - p->acked < delay_window_bytes(&p->window) ? (size_t)get_mark_distance(p) : 0;
}

void yamux_pacing_note_sent(struct yamux *y, const struct yamux_stream *s, size_t bytes)
{
	if (!is_paced(y, s))
		return;
	y->pacing.sent += bytes;
	mark_if_due(y);
}

void yamux_pacing_note_pong(struct yamux *y, uint64_t covers, int64_t rtt_ns)
{
	struct yamux_pacing *p = &y->pacing;

	assert(p->acked <= covers && covers <= p->sent);
	delay_window_note_ack(&p->window, covers - p->acked, rtt_ns, y->now);
	p->acked = covers;
	if (p->state == YAMUX_PACING_OFFERED && yamux_count_marks(y) == 0)
		p->state = YAMUX_PACING_IGNORED; /* unless the peer's offer follows its answer */
	mark_if_due(y);
}

bool yamux_pacing_note_ping(struct yamux *y, uint32_t value)
{
	struct yamux_pacing *p = &y->pacing;

	if (value == OFFER_VALUE) {
		if (p->state == YAMUX_PACING_UNTRIED)
			add_mark(y, OFFER_VALUE);
		p->state = YAMUX_PACING_AGREED;
		mark_if_due(y);
	}
	if (p->state != YAMUX_PACING_AGREED || p->received < FREE_PING_BYTES)
		return false;
	p->received = 0;
	return true;
}
