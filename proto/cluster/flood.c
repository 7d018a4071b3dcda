/* SPDX-License-Identifier: Apache-2.0 */
/* flood.c: floods suspicions through clusters that are larger than mesh.full_limit.
 *
 * In such a cluster a member counts as online because of heartbeats that others forward, each for up to a minute. When
 * a neighbour suspects the member, it floods the member's newest heartbeat, marked as suspected. No node takes that as
 * proof. The member learns of it from its other neighbours and refutes it with a new heartbeat, which is flooded too.
 * On a node that receives no newer heartbeat in time, the old one stops counting.
 *
 * A node that has just started or reconnected has only its neighbours' heartbeats, and would need half a minute to
 * collect the others. If its neighbours lack anti-entropy (anti_entropy.c), it asks a few of them for all their
 * heartbeats.
 *
 * A lying member can therefore neither have a live member declared dead nor keep a dead one online. Each heartbeat is
 * suspected at most once, so the traffic that a liar causes is limited by how often its victim signs. */
#include "proto/cluster/core_parts.h"

#include "proto/p2pos/digest.h"

#define REFUTE_MS      1000   /* the time for a suspicion to reach its member, and for the refutation to return */
#define BATCH_MS       50     /* entries within this time share one message */
#define BATCH_BUSY_MS  200    /* the same while core_is_forming() */
#define REFRESH_MS     600000 /* an overdue heartbeat is requested for this long; only this node may lack it */
#define REFRESH_FROM   3      /* the number of neighbours that are asked for overdue heartbeats */
#define CATCH_UP_MS    10000  /* one request for all heartbeats in this time, after a burst of REFRESH_FROM */
#define SEND_ALL_BURST 16     /* rate limit for answering them; a response has up to DIGEST_BYTES_MAX */
#define SEND_ALL_MS    250
#define BURST          256    /* rate limit for entries that go to all neighbours; a partition exceeds it */
#define EACH_MS        100
#define FANOUT         6      /* recipients of other entries; this misses one node in 400 */
#define AGAIN_MS       30000  /* rate limit: one suspicion per member; beyond it, heartbeats expire normally */

/* If many suspicions are refuted, members are slow rather than dead, and each further suspicion slows them more. */
static bool is_cautious(const struct core *c, mono_t now)
{
	return core_is_forming(c, now) || local_health_is_congested(&c->health, now) ||
	       local_health_is_mistaken(&c->health, now);
}

static void send_digest(struct core *c, const struct link *to, const struct buf *json)
{
	(void)buf_put(&news_link(c, CORE_SEND_DIGEST, to, NULL)->bytes, buf_bytes(json));
}

uint32_t flood_checksum(const struct heartbeat *h, bool doubted)
{
	uint32_t mark;

	memcpy(&mark, h->sig.at, sizeof(mark)); /* the signature serves as a hash */
	return mark + doubted;
}

/* Sends the newest heartbeats of the queued members: either of the suspected ones, or of those that have refuted. */
static void send_batch(struct core *c, bool doubted, mono_t now)
{
	struct buf json = BUF_INIT;
	struct link *few[FANOUT];
	unsigned count = 0;
	uint32_t marks = 0;
	size_t left = 0;
	bool is_urgent = doubted, to_all;

	(void)digest_begin(&json); /* no maximum */
	list_each (node, &c->flood_queue) {
		const struct peer *p = list_entry(node, struct peer, fresh);

		if (p->beat_suspected != doubted)
			continue;
		if (p->beat && digest_add(&json, p->beat, c->members.held.member_count))
			break; /* the rest goes in the next message */
		count += p->beat != NULL;
		is_urgent |= !p->has_long_timeout;
		marks += p->beat ? flood_checksum(p->beat, doubted) : 0;
		list_remove(node);
	}
	(void)(doubted ? digest_end_doubted : digest_end)(&json);
	/* A refutation with a long timeout is not urgent. The few nodes that miss it fetch it by anti-entropy. */
	to_all = is_urgent && count > 0 && count <= BURST && !core_is_forming(c, now) &&
		 bucket_take_many(&c->flood_all_rate, count, BURST, EACH_MS, now);
	if (count > 0 && !to_all)
		left = links_pick(c, few, FANOUT, CORE_SPEAKS_DIGEST, NULL);
	while (left-- > 0)
		send_digest(c, few[left], &json);
	list_each (node, &c->by_heard) {
		const struct link *to = list_entry(node, struct link, order);

		if (to_all && to->peer->link == to && to->digest_marks != marks && (to->speaks & CORE_SPEAKS_DIGEST))
			send_digest(c, to, &json);
	}
	buf_deinit(&json);
}

void flood_timer(struct core *c, mono_t now)
{
	c->flooded_at = now;
	send_batch(c, true, now);
	send_batch(c, false, now);
	if (!list_is_empty(&c->flood_queue))
		core_arm_by(c, TIMER_FLOOD, mono_add_ms(now, BATCH_MS));
}

static void enqueue(struct core *c, struct peer *about, mono_t now)
{
	list_remove(&about->fresh);
	list_append(&c->flood_queue, &about->fresh);
	core_arm_by(c, TIMER_FLOOD,
		mono_max(now, mono_add_ms(c->flooded_at, core_is_forming(c, now) ? BATCH_BUSY_MS : BATCH_MS)));
}

/* Returns false if the heartbeat is already suspected, or if the rate limit is exceeded. */
static bool flood_suspicion(struct core *c, struct peer *about, mono_t now)
{
	unsigned members = (unsigned)c->members.held.member_count, most = members > BURST ? members : BURST;

	if (about->beat_suspected || !bucket_take(&c->flood_rate, most, (AGAIN_MS + most - 1) / most, now))
		return false;
	about->beat_suspected = true;
	about->beat_suspected_at = now;
	/* In a slow cluster the refutation is slow too. The longer timeout never applies if quorum depends on it. */
	about->has_long_timeout = is_cautious(c, now) && !core_is_close(c, now);
	alive_doubt(&about->alive, mono_add_ms(now, about->has_long_timeout ? c->dead_ms : REFUTE_MS));
	enqueue(c, about, now);
	return true;
}

void flood_request_all(struct core *c, const struct link *l, mono_t now)
{
	/* Within two intervals, every member has sent a new heartbeat. */
	bool is_new = mono_since_ms(now, mono_max(c->born, c->grown)) < 2 * c->beat_ms;
	struct buf json = BUF_INIT;

	if (core_is_mesh(c) || !c->configured || !is_new || !link_needs_digests(l) ||
		c->online * 8 >= c->members.held.member_count * 7 || /* with so few missing, waiting is enough */
		!bucket_take(&c->catch_up_rate, REFRESH_FROM, CATCH_UP_MS, now))
		return;
	(void)digest_begin(&json); /* no maximum */
	(void)digest_end_doubted(&json);
	send_digest(c, l, &json);
	buf_deinit(&json);
}

void flood_send_all(struct core *c, const struct link *to, mono_t now)
{
	struct buf json = BUF_INIT;

	if (!(to->speaks & CORE_SPEAKS_DIGEST) || !bucket_take(&c->send_all_rate, SEND_ALL_BURST, SEND_ALL_MS, now))
		return;
	(void)digest_begin(&json); /* no maximum */
	for (const struct peer *first = peer_any(c), *p = first; p; p = peer_after(c, p, first))
		if (p->beat && p->online)
			(void)digest_add(&json, p->beat, c->members.held.member_count); /* as many as fit */
	(void)digest_end(&json);
	send_digest(c, to, &json);
	buf_deinit(&json);
}

void flood_refresh(struct core *c, mono_t now)
{
	struct link *to[REFRESH_FROM];
	struct buf json = BUF_INIT;
	size_t n = 0, left;

	if (core_is_mesh(c) || !c->configured)
		return;
	core_arm(c, TIMER_WISH, mono_add_ms(now, c->beat_ms / 3));
	if (anti_entropy_is_working(c, now))
		return;
	(void)digest_begin(&json);
	for (const struct peer *p = c->peers; p; p = p->hh.next)
		if (p->beat && !p->is_self && p->is_member && !link_is_member(p->link) &&
			mono_since_ms(now, p->alive.signed_at) > c->beat_ms * 6 / 5 &&
			mono_since_ms(now, p->alive.signed_at) < REFRESH_MS &&
			!digest_add(&json, p->beat, c->members.held.member_count)) /* the rest follows next time */
			n++;
	(void)digest_end_doubted(&json);
	left = n > 0 ? links_pick(c, to, REFRESH_FROM, CORE_SPEAKS_DIGEST, NULL) : 0;
	while (left-- > 0)
		send_digest(c, to[left], &json);
	buf_deinit(&json);
	if (links_pick(c, to, 1, CORE_SPEAKS_DIGEST, NULL) > 0)
		flood_request_all(c, to[0], now);
}

void flood_suspect(struct core *c, struct peer *about, mono_t now)
{
	/* A cautious node does not suspect a connected member, unless quorum depends on it. */
	if (!core_is_mesh(c) && about->is_member && about->beat &&
		(!about->link || !is_cautious(c, now) || (c->state == CORE_HEALTHY && core_is_close(c, now))))
		(void)flood_suspicion(c, about, now); /* it may be suspected already */
}

void flood_note_loss(struct core *c, struct peer *p, enum alive_loss loss, mono_t lost, mono_t ended, mono_t now)
{
	bool is_gone = loss == LOSS_REMOTE && p->down_reason != CLOSE_REMOTE_CLOSE;

	if (!core_is_mesh(c) && !is_gone) {
		if (!mono_before(lost, p->alive.signed_at))
			flood_suspect(c, p, now);
		lost = mono_max(p->alive.lost, mono_min(lost, mono_add_ns(p->alive.signed_at, -1)));
	}
	if (!core_is_mesh(c) && p->is_member) {
		c->neighbour_lost_at = now;
		core_arm_by(c, TIMER_CUT_OFF, now);
	}
	alive_lose(&p->alive, loss, lost, ended);
}

void flood_receive(
	struct core *c, struct peer *about, wall_t ts, struct link *from, struct buf *answer, wall_t wall, mono_t now)
{
	if (core_is_mesh(c))
		return;
	if (about->is_self) {
		if (wall_cmp(ts, about->beat_ts) >= 0) /* otherwise the refutation is in transit */
			beat_refute(c, from, wall, now);
		return;
	}
	if (about->beat && wall_cmp(ts, about->beat->ts) < 0) { /* it has already refuted */
		if (!about->online) /* but has failed since */
			return;
		if (!answer->len)
			(void)digest_begin(answer); /* no maximum */
		(void)digest_add(answer, about->beat, c->members.held.member_count); /* no larger than the request */
		return;
	}
	if (!about->beat)
		return; /* it is not online on this node */
	if (!flood_suspicion(c, about, now))
		return;
	core_recount(c, about, wall, now);
	if (link_is_member(about->link) && !about->link->silent) {
		probe_ask(c, about->link, now);
		probe_timer(c, about->link, wall, now);
	}
}

void flood_send_reply(struct core *c, const struct link *to, struct buf *take_answer)
{
	if (take_answer->len && (to->speaks & CORE_SPEAKS_DIGEST)) {
		(void)digest_end(take_answer);
		send_digest(c, to, take_answer);
	}
	buf_deinit(take_answer);
}

void flood_note_refutation(struct core *c, struct peer *about, mono_t now)
{
	if (core_is_mesh(c))
		return;
	if (mono_since_ms(now, about->beat_suspected_at) < c->dead_ms)
		local_health_note_refutation(&c->health, now);
	enqueue(c, about, now);
}
