/* SPDX-License-Identifier: Apache-2.0 */
/* flood.c: how everybody learns that a member is gone where not everybody is connected to it (clusters above
 * mesh.full_limit).
 *
 * There a member counts by signatures that others pass on, each for up to a minute. So when a neighbour misses it, the
 * newest signature that it has of that member goes from node to node as doubted. Nobody takes that for true: the member
 * hears of it from its other neighbours and signs anew, which goes round the same way. For whom nothing newer arrives in
 * time, the old signature counts no longer.
 *
 * Who comes new, or was away, knows nobody's signature but its neighbours', and would count the others only as they sign,
 * within half a minute. Where no roll is called (anti_entropy.c) it asks a few neighbours for all that they have.
 *
 * So nobody can talk a living member dead, nor keep a dead one alive. Each signature is doubted once, so what a liar sets
 * off is bounded by how often its victim signs. */
#include "proto/cluster/core_parts.h"

#include "proto/p2pos/digest.h"

#define REFUTE_MS    1000  /* to the member and back, from node to node */
#define BATCH_MS     50    /* what comes so close together goes in one message */
#define BATCH_BUSY_MS 200  /* …while core_is_forming() */
#define REFRESH_MS   600000 /* also of one that counts no longer: perhaps it is missed here alone */
#define REFRESH_FROM 3     /* neighbours that are asked for what did not come round */
#define CATCH_UP_MS  10000 /* at first so many are also asked for all that they have, then one each */
#define SEND_ALL_BURST 16 /* such questions are answered at once, further ones … */
#define SEND_ALL_MS  250   /* … one each: an answer has up to DIGEST_BYTES_MAX */
#define BURST        256   /* doubts and answers that go to all neighbours at once; further ones, as when a line between two
			    * halves of a large cluster breaks, … */
#define EACH_MS      100   /* … one each, and the others … */
#define FANOUT          6     /* … to so many, as do answers to wary doubts; that leaves out one in four hundred */
#define AGAIN_MS     30000 /* every member can be doubted once in this; of further ones the signatures count for their minute */

/* Where many doubts are answered, members are slow rather than gone, and each further doubt makes them slower. */
static bool is_cautious(const struct core *c, mono_t now)
{
	return core_is_forming(c, now) || local_health_is_congested(&c->health, now) || local_health_is_mistaken(&c->health, now);
}

static void send_digest(struct core *c, const struct link *to, const struct buf *json)
{
	(void)buf_put(&news_link(c, CORE_SEND_DIGEST, to, NULL)->bytes, buf_bytes(json));
}

uint32_t flood_checksum(const struct heartbeat *h, bool doubted)
{
	uint32_t mark;

	memcpy(&mark, h->sig.at, sizeof(mark)); /* a signature is as good as a hash */
	return mark + doubted;
}

/* The newest heartbeats of those in `rounds` who are doubted, or who have answered. */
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
			break; /* what is too much comes next time */
		count += p->beat != NULL;
		is_urgent |= !p->has_long_timeout;
		marks += p->beat ? flood_checksum(p->beat, doubted) : 0;
		list_remove(node);
	}
	(void)(doubted ? digest_end_doubted : digest_end)(&json);
	/* An answer that has seconds to come round is fetched by the few who are left out (anti_entropy.c). */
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

/* False when it went round already. */
static bool flood_suspicion(struct core *c, struct peer *about, mono_t now)
{
	unsigned members = (unsigned)c->members.held.member_count, most = members > BURST ? members : BURST;

	if (about->beat_suspected || !bucket_take(&c->flood_rate, most, (AGAIN_MS + most - 1) / most, now))
		return false;
	about->beat_suspected = true;
	about->beat_suspected_at = now;
	/* Where all are slow the answer is, too; but nobody is taken for healthy by that. */
	about->has_long_timeout = is_cautious(c, now) && !core_is_close(c, now);
	alive_doubt(&about->alive, mono_add_ms(now, about->has_long_timeout ? c->dead_ms : REFUTE_MS));
	enqueue(c, about, now);
	return true;
}

void flood_request_all(struct core *c, const struct link *l, mono_t now)
{
	bool is_new = mono_since_ms(now, mono_max(c->born, c->grown)) < 2 * c->beat_ms; /* then all have signed */
	struct buf json = BUF_INIT;

	if (core_is_mesh(c) || !c->configured || !is_new || !link_needs_digests(l) ||
		c->online * 8 >= c->members.held.member_count * 7 || /* of so few the signatures come soon */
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
			(void)digest_add(&json, p->beat, c->members.held.member_count); /* what fits */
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
			!digest_add(&json, p->beat, c->members.held.member_count)) /* what is too much comes next time */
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
	/* Who is wary accuses nobody while a conn stands, unless the majority depends on it. */
	if (!core_is_mesh(c) && about->is_member && about->beat &&
		(!about->link || !is_cautious(c, now) || (c->state == CORE_HEALTHY && core_is_close(c, now))))
		(void)flood_suspicion(c, about, now); /* once is enough */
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

void flood_receive(struct core *c, struct peer *about, wall_t ts, struct link *from, struct buf *answer, wall_t wall, mono_t now)
{
	if (core_is_mesh(c))
		return;
	if (about->is_self) {
		if (wall_cmp(ts, about->beat_ts) >= 0) /* else the answer is under way */
			beat_refute(c, from, wall, now);
		return;
	}
	if (about->beat && wall_cmp(ts, about->beat->ts) < 0) { /* it has answered */
		if (!about->online) /* and is gone since */
			return;
		if (!answer->len)
			(void)digest_begin(answer); /* no maximum */
		(void)digest_add(answer, about->beat, c->members.held.member_count); /* no more than were asked about */
		return;
	}
	if (!about->beat)
		return; /* it does not count here */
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
