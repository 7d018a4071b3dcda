/* SPDX-License-Identifier: Apache-2.0 */
/* probe_response.c: processes the responses to probes, and detects a member that sends data but does not respond.
 * probe.c handles complete silence.
 *
 * In an asymmetric partition over QUIC, this node still receives data, and only the other member can notice the fault.
 * It complains that this node does not respond. If it does not respond to this node either within 3 s (three quarters
 * of dead_after), the connection stops counting, whatever else arrives on it.
 *
 * A kernel retransmits lost data even for a process that has stalled since. Received data may therefore be old, and
 * only a response shows how old. A delayed response is followed by the next probe immediately. If quorum depends on the
 * connection, it counts for 4.4 s from the last probe that was answered, whatever else arrives. The path may have
 * become slow, so a probe is sent every second without waiting for the previous response. */
#include "proto/cluster/core_parts.h"

#define QUICK_MS     200  /* below this round-trip time, a missing response is significant early */
#define RETRY_MS_MIN 500  /* a peer accepts four pings per second, and closes the connection beyond that */
#define COMPLAINT_MS 1500 /* a member that still gets no response complains every second */

void response_reset(struct core *c, struct link *l)
{
	l->urged_at = l->pinged = MONO_ZERO;
	timer_stop(&c->timers, &l->pong_timer);
	if (l->one_way)
		l->one_way = l->silent = false;
}

static bool was_delayed(const struct core *c, const struct link *l)
{
	return rtt_last_was_delayed(&l->rtt, c->dead_ms);
}

/* When a missing response justifies an indirect probe. */
static mono_t pong_soft_at(const struct core *c, const struct link *l)
{
	return mono_add_ms(l->pinged, rtt_timeout_ms(&l->rtt, c->dead_ms / 4, c->dead_ms));
}

/* If quorum depends on it, a connection without a response stops counting at this time, whatever else arrives. */
static mono_t pong_limit(const struct core *c, const struct link *l)
{
	if (was_delayed(c, l))
		return mono_add_ms(l->met, c->dead_ms * 11 / 10);
	return mono_max(mono_add_ms(l->pinged, rtt_timeout_ms(&l->rtt, c->dead_ms * 5 / 8, c->dead_ms)),
		mono_add_ms(l->met, c->dead_ms * 7 / 8));
}

/* On a slow or lossy path, some responses are late. Received data then suffices for as long as a silent member is
 * given. */
bool probe_is_unanswered(const struct core *c, const struct link *l, mono_t now)
{
	if (l->pinged.ns == MONO_ZERO.ns)
		return false;
	if ((was_delayed(c, l) || mono_since_ms(now, l->pinged) >= c->dead_ms) && mono_reached(pong_limit(c, l), now))
		return true;
	return !rtt_is_lossy(&l->rtt) && l->rtt.smoothed_ns < QUICK_MS * NS_PER_MS &&
	       mono_reached(pong_soft_at(c, l), now);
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

/* An unanswered probe is repeated for half of dead_after. */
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
	/* A response only proves that the member was alive after the probe was sent. */
	if (rtt_ns < c->dead_ms * NS_PER_MS)
		response_reset(c, l);
	l->met = mono_max(l->met, mono_add_ns(now, rtt_ns > 0 ? -rtt_ns : 0));
	l->pong_at = wall;
	if (l->asked) /* otherwise it answers another ping, such as one that compares two connections */
		local_health_note_response(&c->health,
			rtt_add_response(&l->rtt, mono_since_ns(now, l->asked_at), rtt_ns, l->is_quic), now);
	if (rtt_ns < 0)
		return;
	rtt_add_sample(&l->rtt, rtt_ns);
	if (was_delayed(c, l) && l->pinged.ns == MONO_ZERO.ns && c->configured && link_is_member(l) &&
		l->peer->link == l) {
		if (!mono_before(l->met, l->pinged_last)) /* otherwise the next probe is in transit */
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
	return mono_min(until,
		was_delayed(c, l) && core_is_close(c, now) ? pong_limit(c, l) : mono_add_ms(l->pinged, c->dead_ms));
}

void probe_urged(struct core *c, struct link *l, mono_t now)
{
	/* Over TCP, a peer that receives no acknowledgements stops sending, which is detected as silence. */
	if (!l->is_quic || !link_is_member(l) || l->peer->link != l)
		return;
	l->urged_again_at = now;
	if (l->urged_at.ns != MONO_ZERO.ns)
		return;
	l->urged_at = now;
	link_want(c, l, WANT_PING);
	await_pong(c, l, now);
}

/* Decides whether the connection works in one direction only. That requires an overdue response, and either that the
 * member keeps complaining or that quorum depends on it. If the complaints have stopped, only a single response was
 * lost. */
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
