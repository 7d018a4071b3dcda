/* SPDX-License-Identifier: Apache-2.0 */
/* probe_response.c: what answers tell of a line, and a member that is heard but does not answer (its silence: probe.c).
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

#define QUICK_MS         200 /* a round trip */
#define RETRY_MS_MIN     500 /* a peer takes four questions a second, and ends the conn of who asks more */
#define COMPLAINT_MS         1500 /* who still does not hear us says so every second */

void response_reset(struct core *c, struct link *l)
{
	l->urged_at = l->pinged = MONO_ZERO;
	timer_stop(&c->timers, &l->pong_timer);
	if (l->one_way)
		l->one_way = l->silent = false;
}

/* Did the last answer take far longer than others did, or than a line does? Then what is heard may be as old. */
static bool was_delayed(const struct core *c, const struct link *l)
{
	return rtt_last_was_delayed(&l->rtt, c->dead_ms);
}

/* When a pong is late enough to ask through others. */
static mono_t pong_soft_at(const struct core *c, const struct link *l)
{
	return mono_add_ms(l->pinged, rtt_timeout_ms(&l->rtt, c->dead_ms / 4, c->dead_ms));
}

/* Where the majority depends on it, no conn counts for longer without a pong, whatever is heard on it. */
static mono_t pong_limit(const struct core *c, const struct link *l)
{
	if (was_delayed(c, l))
		return mono_add_ms(l->met, c->dead_ms * 11 / 10);
	return mono_max(mono_add_ms(l->pinged, rtt_timeout_ms(&l->rtt, c->dead_ms * 5 / 8, c->dead_ms)),
		mono_add_ms(l->met, c->dead_ms * 7 / 8));
}

/* On a line that is slow or loses packets a pong is late now and then; there, what is heard has to do for as long
 * as a silent one is given. */
bool probe_is_unanswered(const struct core *c, const struct link *l, mono_t now)
{
	if (l->pinged.ns == MONO_ZERO.ns)
		return false;
	if ((was_delayed(c, l) || mono_since_ms(now, l->pinged) >= c->dead_ms) && mono_reached(pong_limit(c, l), now))
		return true;
	return !rtt_is_lossy(&l->rtt) && l->rtt.smoothed_ns < QUICK_MS * NS_PER_MS && mono_reached(pong_soft_at(c, l), now);
}

static mono_t complaint_limit(const struct core *c, const struct link *l)
{
	return mono_add_ms(l->urged_at, c->dead_ms * 3 / 4);
}

static void send_ping(struct core *c, struct link *l, mono_t now)
{
	link_want(c, l, WANT_PING);
	l->pinged_last = now;
}

/* One that has no answer is followed by others for half of dead_after. */
static mono_t retry_at(const struct core *c, const struct link *l)
{
	if (l->pinged.ns == MONO_ZERO.ns || mono_since_ms(l->pinged_last, l->pinged) > c->dead_ms / 3)
		return MONO_NEVER;
	return mono_add_ms(l->pinged_last, c->dead_ms / 4 > RETRY_MS_MIN ? c->dead_ms / 4 : RETRY_MS_MIN);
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
		next = mono_min(next, mono_max(retry_at(c, l), now));
	}
	if (l->urged_at.ns != MONO_ZERO.ns)
		next = mono_min(next, complaint_limit(c, l));
	timer_arm(&c->timers, &l->pong_timer, next);
}

void probe_pong(struct core *c, struct link *l, int64_t rtt_ns, wall_t wall, mono_t now)
{
	/* An answer proves nothing later than its question. */
	if (rtt_ns < c->dead_ms * NS_PER_MS)
		response_reset(c, l);
	l->met = mono_max(l->met, mono_add_ns(now, rtt_ns > 0 ? -rtt_ns : 0));
	l->pong_at = wall;
	if (l->asked) /* else it answers somebody else's question, as that of two rivals */
		local_health_note_response(&c->health,
			rtt_add_response(&l->rtt, mono_since_ns(now, l->asked_at), rtt_ns, l->is_quic), now);
	if (rtt_ns < 0)
		return;
	rtt_add_sample(&l->rtt, rtt_ns);
	if (was_delayed(c, l) && l->pinged.ns == MONO_ZERO.ns && c->configured && link_is_member(l) &&
		l->peer->link == l) {
		if (!mono_before(l->met, l->pinged_last)) /* else the next one is under way */
			send_ping(c, l, now);
		l->pinged = l->pinged_last;
		await_pong(c, l, now);
	}
}

void response_request(struct core *c, struct link *l, mono_t now)
{
	send_ping(c, l, now);
	if (l->pinged.ns == MONO_ZERO.ns) {
		l->pinged = now;
		await_pong(c, l, now);
	}
}

bool response_is_overdue(const struct core *c, const struct link *l, mono_t now)
{
	return probe_is_unanswered(c, l, now) && mono_reached(pong_limit(c, l), now);
}

mono_t response_grace_until(const struct core *c, const struct link *l, mono_t now)
{
	mono_t until = mono_add_ms(now, c->dead_ms / 10);

	if (!probe_is_unanswered(c, l, now))
		return until;
	return mono_min(until, was_delayed(c, l) && core_is_close(c, now) ? pong_limit(c, l) : mono_add_ms(l->pinged, c->dead_ms));
}

void probe_urged(struct core *c, struct link *l, mono_t now)
{
	/* Over TCP a peer that gets no acknowledgements says no more either, and falls silent here. */
	if (!l->is_quic || !link_is_member(l) || l->peer->link != l)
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
	bool complains = l->urged_at.ns != MONO_ZERO.ns && mono_reached(complaint_limit(c, l), now);

	if (mono_reached(retry_at(c, l), now)) {
		l->pinged_last = now;
		if (!probe_is_overloaded(c, now))
			link_want(c, l, WANT_PING);
	}
	if (complains && mono_since_ms(now, l->urged_again_at) > COMPLAINT_MS) {
		l->urged_at = MONO_ZERO;
		complains = false;
	}
	if (!complains && (probe_just_stalled(c, now) || !response_is_overdue(c, l, now) || !core_is_close(c, now))) {
		indirect_continue(c, l->peer, now);
		await_pong(c, l, now);
		return;
	}
	l->one_way = true;
	probe_fell_silent(c, l, complains ? l->urged_at : now, now, wall, now);
}
