/* SPDX-License-Identifier: Apache-2.0 */
/* pongs.c: what answers tell of a line, and a member that is heard but does not answer (its silence: probe.c).
 *
 * One way to a member may be cut while the other is whole. Over QUIC it is heard then, and only it can
 * notice: it tells us that we do not answer. If it does not answer us either within 3 s of that (three
 * quarters of dead_after), whatever else of it arrives, the conn does not count here too.
 *
 * A kernel sends again what was lost, also for a process that stands still by then. So what is heard may be
 * old, and only an answer tells how old. After one that was late the next question follows at once. Where the
 * majority depends on it, the conn counts for 4.4 s from the question that was answered, whatever is heard.
 * As the line may have become slow, nobody waits for one answer to ask again: a question leaves each second. */
#include "proto/cluster/core_parts.h"

#define SLOW_BURST       3    /* of many conns: no more than so many in a row were, … */
#define SLOW_EACH_MS     5000 /* … and one in each such time */
#define SLOW_TOGETHER_MS 900
#define LATE_QUIC_MS     22 /* it waits for the delay of acknowledgements at least, 25 ms */
#define LATE_TCP_MS      180
#define QUICK_MS         200 /* a round trip */
#define AGAIN_MS_MIN     500 /* a peer takes four questions a second, and ends the conn of who asks more */
#define URGED_MS         1500 /* who still does not hear us says so every second */

void pongs_forget(struct core *c, struct link *l)
{
	l->urged_at = l->pinged = MONO_ZERO;
	timer_stop(&c->timers, &l->pong_timer);
	if (l->one_way)
		l->one_way = l->silent = false;
}

/* Answers that are slow together count as one: something happened, and is over. */
static void note_slow(struct core *c, mono_t now)
{
	if (mono_since_ms(now, c->slow_at) < SLOW_TOGETHER_MS)
		return;
	c->slow_at = now;
	if (!bucket_take(&c->slow_rate, SLOW_BURST, SLOW_EACH_MS, now))
		c->rough_until = mono_max(c->rough_until, mono_add_ms(now, CORE_CALM_AGAIN_MS));
}

/* A packet that was lost is sent again after a timeout, which an answer that is merely slow does not wait
 * for: neither a busy machine nor a long queue is packet loss. QUIC measures the round trip of the packet that
 * got through, so what is beyond it was spent on waiting; TCP waits for at least a fifth of a second. */
static void note_lateness(struct core *c, struct link *l, int64_t ns, int64_t rtt_ns, mono_t now)
{
	int64_t usual_ns, waited_ms;

	if (ns <= 0 || rtt_ns < 0)
		return;
	if (l->answer_min_ns == 0 || ns < l->answer_min_ns)
		l->answer_min_ns = ns;
	usual_ns = l->ends_untold ? rtt_ns : l->answer_min_ns;
	waited_ms = (ns - usual_ns) / NS_PER_MS;
	l->late_bits = (uint16_t)(l->late_bits << 1 | (waited_ms > (l->ends_untold ? LATE_QUIC_MS : LATE_TCP_MS)));
	if (l->late_bits & 1)
		c->late_at = now;
	if ((l->late_bits & 1) || ns - l->answer_min_ns > CORE_CALM_RTT_MS * NS_PER_MS)
		note_slow(c, now);
	if (l->pongs < LINK_PONGS)
		l->pongs++;
	l->late = (uint8_t)__builtin_popcount(l->late_bits);
}

/* Did the last answer take far longer than others did, or than a line does? Then what is heard may be as old. */
static bool was_late(const struct core *c, const struct link *l)
{
	return (l->answer_min_ns > 0 && l->last_rtt_ns - l->answer_min_ns > c->dead_ms / 4 * NS_PER_MS) ||
	       l->last_rtt_ns > c->dead_ms * 3 / 8 * NS_PER_MS;
}

/* When a pong is late enough to ask through others. */
static mono_t pong_soft_at(const struct core *c, const struct link *l)
{
	return mono_add_ms(l->pinged, probe_patience_ms(l, c->dead_ms / 4, c->dead_ms));
}

/* Where the majority depends on it, no conn counts for longer without a pong, whatever is heard on it. */
static mono_t pong_limit(const struct core *c, const struct link *l)
{
	if (was_late(c, l))
		return mono_add_ms(l->met, c->dead_ms * 11 / 10);
	return mono_max(mono_add_ms(l->pinged, probe_patience_ms(l, c->dead_ms * 5 / 8, c->dead_ms)),
		mono_add_ms(l->met, c->dead_ms * 7 / 8));
}

/* On a line that is slow or loses packets a pong is late now and then; there, what is heard has to do for as long
 * as a silent one is given. */
bool probe_is_unanswered(const struct core *c, const struct link *l, mono_t now)
{
	if (l->pinged.ns == MONO_ZERO.ns)
		return false;
	if ((was_late(c, l) || mono_since_ms(now, l->pinged) >= c->dead_ms) && mono_reached(pong_limit(c, l), now))
		return true;
	return l->late <= 1 && l->srtt_ns < QUICK_MS * NS_PER_MS && mono_reached(pong_soft_at(c, l), now);
}

static mono_t urge_limit(const struct core *c, const struct link *l)
{
	return mono_add_ms(l->urged_at, c->dead_ms * 3 / 4);
}

static void ping(struct core *c, struct link *l, mono_t now)
{
	link_want(c, l, WANT_PING);
	l->pinged_last = now;
}

/* One that has no answer is followed by others for half of dead_after. */
static mono_t ask_again_at(const struct core *c, const struct link *l)
{
	if (l->pinged.ns == MONO_ZERO.ns || mono_since_ms(l->pinged_last, l->pinged) > c->dead_ms / 3)
		return MONO_NEVER;
	return mono_add_ms(l->pinged_last, c->dead_ms / 4 > AGAIN_MS_MIN ? c->dead_ms / 4 : AGAIN_MS_MIN);
}

static void await_pong(struct core *c, struct link *l, mono_t now)
{
	mono_t next = MONO_NEVER;

	if (l->pinged.ns != MONO_ZERO.ns) {
		next = pong_limit(c, l);
		if (mono_reached(next, now))
			next = mono_add_ms(now, CORE_CLOSE_LOOK_MS);
		if (!mono_reached(pong_soft_at(c, l), now))
			next = mono_min(next, pong_soft_at(c, l));
		next = mono_min(next, mono_max(ask_again_at(c, l), now));
	}
	if (l->urged_at.ns != MONO_ZERO.ns)
		next = mono_min(next, urge_limit(c, l));
	timer_arm(&c->timers, &l->pong_timer, next);
}

void probe_pong(struct core *c, struct link *l, int64_t rtt_ns, wall_t wall, mono_t now)
{
	int64_t off;

	/* An answer proves nothing later than its question. */
	if (rtt_ns < c->dead_ms * NS_PER_MS)
		pongs_forget(c, l);
	l->met = mono_max(l->met, mono_add_ns(now, rtt_ns > 0 ? -rtt_ns : 0));
	l->pong_at = wall;
	if (l->asked) /* else it answers somebody else's question, as that of two rivals */
		note_lateness(c, l, mono_since_ns(now, l->asked_at), rtt_ns, now);
	if (rtt_ns < 0)
		return;
	l->last_rtt_ns = rtt_ns;
	if (was_late(c, l) && l->pinged.ns == MONO_ZERO.ns && c->configured && link_is_member(l) &&
		l->peer->link == l) {
		if (!mono_before(l->met, l->pinged_last)) /* else the next one is under way */
			ping(c, l, now);
		l->pinged = l->pinged_last;
		await_pong(c, l, now);
	}
	if (!l->has_rtt) {
		l->has_rtt = true;
		l->srtt_ns = rtt_ns;
		l->rttvar_ns = rtt_ns / 2;
		return;
	}
	/* As TCP does (RFC 6298). */
	off = l->srtt_ns > rtt_ns ? l->srtt_ns - rtt_ns : rtt_ns - l->srtt_ns;
	l->rttvar_ns += (off - l->rttvar_ns) / 4;
	l->srtt_ns += (rtt_ns - l->srtt_ns) / 8;
}

void pongs_ask(struct core *c, struct link *l, mono_t now)
{
	ping(c, l, now);
	if (l->pinged.ns == MONO_ZERO.ns) {
		l->pinged = now;
		await_pong(c, l, now);
	}
}

bool pongs_are_overdue(const struct core *c, const struct link *l, mono_t now)
{
	return probe_is_unanswered(c, l, now) && mono_reached(pong_limit(c, l), now);
}

mono_t pongs_excused_until(const struct core *c, const struct link *l, mono_t now)
{
	mono_t until = mono_add_ms(now, c->dead_ms / 10);

	if (!probe_is_unanswered(c, l, now))
		return until;
	return mono_min(until, was_late(c, l) && core_is_close(c, now) ? pong_limit(c, l) : mono_add_ms(l->pinged, c->dead_ms));
}

void probe_urged(struct core *c, struct link *l, mono_t now)
{
	/* Over TCP a peer that gets no acknowledgements says no more either, and falls silent here. */
	if (!l->ends_untold || !link_is_member(l) || l->peer->link != l)
		return;
	l->urged_again_at = now;
	if (l->urged_at.ns != MONO_ZERO.ns)
		return;
	l->urged_at = now;
	link_want(c, l, WANT_PING);
	await_pong(c, l, now);
}

/* It may be heard, and does not hear us: an answer to a question of ours would have come long ago, and it
 * goes on saying so, or the majority depends on it. (Of one that fell quiet about it some answer was only
 * lost.) */
void probe_pong_missing(struct core *c, struct link *l, wall_t wall, mono_t now)
{
	bool complains = l->urged_at.ns != MONO_ZERO.ns && mono_reached(urge_limit(c, l), now);

	if (mono_reached(ask_again_at(c, l), now)) {
		l->pinged_last = now;
		if (!probe_is_starved(c, now))
			link_want(c, l, WANT_PING);
	}
	if (complains && mono_since_ms(now, l->urged_again_at) > URGED_MS) {
		l->urged_at = MONO_ZERO;
		complains = false;
	}
	if (!complains && (probe_just_stalled(c, now) || !pongs_are_overdue(c, l, now) || !core_is_close(c, now))) {
		through_still_doubt(c, l->peer, now);
		await_pong(c, l, now);
		return;
	}
	l->one_way = true;
	probe_fell_silent(c, l, complains ? l->urged_at : now, now, wall, now);
}
