/* SPDX-License-Identifier: Apache-2.0 */
/* flood.c: floods suspicions through clusters without a full mesh.
 *
 * In such a cluster a member counts as online because of heartbeats that others forward, each for up to a minute. When
 * a neighbour suspects the member, it floods the member's newest heartbeat, marked as suspected. No node takes that as
 * proof. The member learns of it from its other neighbours and refutes it with a new heartbeat, which is flooded too.
 * On a node that receives no newer heartbeat in time, the old one stops counting.
 *
 * A lying member can therefore neither have a live member declared dead nor keep a dead one online. Each heartbeat is
 * suspected at most once, so the traffic that a liar causes is limited by how often its victim signs. */
#include "proto/cluster/core_parts.h"

#include "proto/cluster/roster.h"
#include "proto/p2pos/digest.h"

#define BATCH_MS       50     /* entries within this time share one message */
#define BATCH_BUSY_MS  200    /* the same while core_is_forming() */
#define BURST          256    /* rate limit for entries that go to all neighbours; a partition exceeds it */
#define EACH_MS        100
#define FANOUT         6      /* recipients of other entries; this misses one node in 400 */
#define AGAIN_MS       30000  /* rate limit: one suspicion per member; beyond it, heartbeats expire normally */
#define STAR_CHECKS    16384  /* in a star: so many signature checks, by all members together, per AGAIN_MS */

static void send_digest(struct core *c, const struct link *to, const struct buf *json)
{
	(void)buf_put(&news_link(c, CORE_SEND_DIGEST, to, NULL)->bytes, buf_bytes(json));
}

uint32_t flood_checksum(const struct heartbeat *h, bool is_suspicion)
{
	uint32_t mark;

	memcpy(&mark, h->sig.at, sizeof(mark)); /* the signature serves as a hash */
	return mark + is_suspicion;
}

/* Sends the newest heartbeats of the queued members: either of the suspected ones, or of those that have refuted. */
static void send_batch(struct core *c, bool is_suspicion, mono_t now)
{
	struct buf json = BUF_INIT;
	struct link *few[FANOUT];
	unsigned count = 0;
	uint32_t marks = 0;
	size_t left = 0;
	bool to_all;

	(void)digest_begin(&json); /* no maximum */
	list_each (node, &c->flood.queue) {
		const struct peer *p = list_entry(node, struct peer, fresh);

		if (p->beat_suspected != is_suspicion)
			continue;
		if (p->beat && digest_add(&json, p->beat, c->members.held.member_count))
			break; /* the rest goes in the next message */
		count += p->beat != NULL;
		marks += p->beat ? flood_checksum(p->beat, is_suspicion) : 0;
		list_remove(node);
	}
	(void)(is_suspicion ? digest_end_suspected : digest_end)(&json);
	to_all = count > 0 && count <= BURST && !core_is_forming(c, now) &&
		 bucket_take_many(&c->flood.all_rate, count, BURST, EACH_MS, now);
	if (count > 0 && core_is_hub(c))
		to_all = true;
	if (count > 0 && !to_all)
		left = links_pick(c, few, FANOUT, CORE_SPEAKS_DIGEST, NULL);
	while (left-- > 0)
		send_digest(c, few[left], &json);
	list_each (node, &c->member_links) {
		const struct link *to = list_entry(node, struct link, order);

		if (to_all && to->peer->link == to && to->digest_marks != marks && (to->speaks & CORE_SPEAKS_DIGEST))
			send_digest(c, to, &json);
	}
	buf_deinit(&json);
}

void flood_timer(struct core *c, mono_t now)
{
	c->flood.sent_at = now;
	send_batch(c, true, now);
	send_batch(c, false, now);
	if (!list_is_empty(&c->flood.queue))
		core_arm_by(c, TIMER_FLOOD, mono_add_ms(now, BATCH_MS));
}

void flood_enqueue(struct core *c, struct peer *about, mono_t now)
{
	list_remove(&about->fresh);
	list_append(&c->flood.queue, &about->fresh);
	core_arm_by(c, TIMER_FLOOD,
		mono_max(now, mono_add_ms(c->flood.sent_at, core_is_forming(c, now) ? BATCH_BUSY_MS : BATCH_MS)));
}

bool flood_is_paused(const struct core *c, mono_t now)
{
	return core_is_hub(c) && mono_before(now, c->flood.paused_until);
}

/* Every member verifies each suspicion and each refutation. If the cause is overload, that work would prolong it. The
 * members that have really failed are then only missing from the rosters, and so expire. */
static bool take_star_rate(struct core *c, mono_t now)
{
	const unsigned burst = 1 + STAR_CHECKS / (unsigned)c->members.held.member_count;

	if (!bucket_take(&c->flood.star_rate, burst, 1 + AGAIN_MS / burst, now))
		c->flood.paused_until = mono_add_ms(now, AGAIN_MS);
	return !flood_is_paused(c, now);
}

void flood_mark_suspected(struct core *c, struct peer *about, mono_t now)
{
	unsigned members = (unsigned)c->members.held.member_count, most = members > BURST ? members : BURST;

	if (peer_is_meshed(c, about) || !about->is_member || about->beat_suspected)
		return;
	if (core_is_hub(c) && !take_star_rate(c, now))
		return;
	if (!bucket_take(&c->flood.rate, most, (AGAIN_MS + most - 1) / most, now))
		return;
	about->beat_suspected = true;
	detector_note_flood(&c->detector, &about->liveness, !core_is_forming(c, now), now);
	flood_enqueue(c, about, now);
}

void flood_suspect(struct core *c, struct peer *about, mono_t now)
{
	if (about->beat)
		flood_mark_suspected(c, about, now);
}

void flood_receive(struct core *c, struct peer *about, wall_t ts, const struct link *from, struct buf *answer,
	wall_t wall, mono_t now)
{
	if (core_is_mesh(c))
		return;
	if (about->is_self) {
		/* A newer heartbeat refutes it only if all neighbours were sent that one, and not just a new connection. */
		if (wall_cmp(ts, c->beat.broadcast_ts) >= 0)
			beat_refute(c, wall, now);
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
	/* A roster also lists a member whose heartbeats this node rejects, because one of their clocks is wrong. */
	if (about->beat || roster_is_source(c, from))
		flood_mark_suspected(c, about, now);
}

void flood_send_reply(struct core *c, const struct link *to, struct buf *take_answer)
{
	if (take_answer->len && (to->speaks & CORE_SPEAKS_DIGEST)) {
		(void)digest_end(take_answer);
		send_digest(c, to, take_answer);
	}
	buf_deinit(take_answer);
}

/* A voter in a star sends each entry to all other voters itself. They need no copy from every non-voting member. */
void flood_note_source(struct core *c, struct peer *about, const struct link *from)
{
	if (core_is_spoke(c) && !from->peer->is_non_voting)
		list_remove(&about->fresh);
}

void flood_note_refutation(struct core *c, struct peer *about, mono_t now)
{
	about->beat_suspected = false;
	if (!core_is_mesh(c))
		flood_enqueue(c, about, now);
}
