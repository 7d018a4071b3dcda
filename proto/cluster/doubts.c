/* SPDX-License-Identifier: Apache-2.0 */
/* doubts.c: how everybody learns that a member is gone where not everybody is connected to it (clusters above
 * mesh.full_limit).
 *
 * There a member counts by signatures that others pass on, each for up to a minute. So when a neighbour misses it, the
 * newest signature that it has of that member goes from node to node as doubted. Nobody takes that for true: the member
 * hears of it from its other neighbours and signs anew, which goes round the same way. For whom nothing newer arrives in
 * time, the old signature counts no longer.
 *
 * Who comes new, or was away, knows nobody's signature but its neighbours', and would count the others only as they sign,
 * within half a minute. Where no roll is called (rolls.c) it asks a few neighbours for all that they have.
 *
 * So nobody can talk a living member dead, nor keep a dead one alive. Each signature is doubted once, so what a liar sets
 * off is bounded by how often its victim signs. */
#include "proto/cluster/core_parts.h"

#include "proto/p2pos/digest.h"

#define ANSWER_MS    1000  /* to the member and back, from node to node */
#define ROUND_MS     50    /* what comes so close together goes in one message */
#define ROUND_BUSY_MS 200  /* …while core_is_gathering() */
#define REFRESH_MS   600000 /* also of one that counts no longer: perhaps it is missed here alone */
#define REFRESH_FROM 3     /* neighbours that are asked for what did not come round */
#define CATCH_UP_MS  10000 /* at first so many are also asked for all that they have, then one each */
#define TELL_ALL_BURST 16 /* such questions are answered at once, further ones … */
#define TELL_ALL_MS  250   /* … one each: an answer has up to DIGEST_BYTES_MAX */
#define BURST        256   /* doubts and answers that go to all neighbours at once; further ones, as when a line between two
			    * halves of a large cluster breaks, … */
#define EACH_MS      100   /* … one each, and the others … */
#define FEW          6     /* … to so many, as do answers to wary doubts; that leaves out one in four hundred */
#define AGAIN_MS     30000 /* every member can be doubted once in this; of further ones the signatures count for their minute */

/* Where many doubts are answered, members are slow rather than gone, and each further doubt makes them slower. */
static bool is_wary(const struct core *c, mono_t now)
{
	return core_is_gathering(c, now) || local_health_is_congested(&c->health, now) || local_health_is_mistaken(&c->health, now);
}

static void hand(struct core *c, const struct link *to, const struct buf *json)
{
	(void)buf_put(&news_link(c, CORE_SEND_DIGEST, to, NULL)->bytes, buf_bytes(json));
}

uint32_t doubts_mark(const struct heartbeat *h, bool doubted)
{
	uint32_t mark;

	memcpy(&mark, h->sig.at, sizeof(mark)); /* a signature is as good as a hash */
	return mark + doubted;
}

/* The newest heartbeats of those in `rounds` who are doubted, or who have answered. */
static void send_round(struct core *c, bool doubted, mono_t now)
{
	struct buf json = BUF_INIT;
	struct link *few[FEW];
	unsigned count = 0;
	uint32_t marks = 0;
	size_t left = 0;
	bool is_urgent = doubted, to_all;

	(void)digest_begin(&json); /* no maximum */
	list_each (node, &c->rounds) {
		const struct peer *p = list_entry(node, struct peer, fresh);

		if (p->doubted != doubted)
			continue;
		if (p->beat && digest_add(&json, p->beat, c->members.held.member_count))
			break; /* what is too much comes next time */
		count += p->beat != NULL;
		is_urgent |= !p->doubted_warily;
		marks += p->beat ? doubts_mark(p->beat, doubted) : 0;
		list_remove(node);
	}
	(void)(doubted ? digest_end_doubted : digest_end)(&json);
	/* An answer that has seconds to come round is fetched by the few who are left out (rolls.c). */
	to_all = is_urgent && count > 0 && count <= BURST && !core_is_gathering(c, now) &&
		 bucket_take_many(&c->doubt_all_rate, count, BURST, EACH_MS, now);
	if (count > 0 && !to_all)
		left = links_pick(c, few, FEW, CORE_SPEAKS_DIGEST, NULL);
	while (left-- > 0)
		hand(c, few[left], &json);
	list_each (node, &c->by_heard) {
		const struct link *to = list_entry(node, struct link, order);

		if (to_all && to->peer->link == to && to->digest_marks != marks && (to->speaks & CORE_SPEAKS_DIGEST))
			hand(c, to, &json);
	}
	buf_deinit(&json);
}

void doubts_timer(struct core *c, mono_t now)
{
	c->rounds_at = now;
	send_round(c, true, now);
	send_round(c, false, now);
	if (!list_is_empty(&c->rounds))
		core_arm_by(c, TIMER_DOUBTS, mono_add_ms(now, ROUND_MS));
}

static void go_round(struct core *c, struct peer *about, mono_t now)
{
	list_remove(&about->fresh);
	list_append(&c->rounds, &about->fresh);
	core_arm_by(c, TIMER_DOUBTS,
		mono_max(now, mono_add_ms(c->rounds_at, core_is_gathering(c, now) ? ROUND_BUSY_MS : ROUND_MS)));
}

/* False when it went round already. */
static bool pass_on(struct core *c, struct peer *about, mono_t now)
{
	unsigned members = (unsigned)c->members.held.member_count, most = members > BURST ? members : BURST;

	if (about->doubted || !bucket_take(&c->doubt_rate, most, (AGAIN_MS + most - 1) / most, now))
		return false;
	about->doubted = true;
	about->doubted_at = now;
	/* Where all are slow the answer is, too; but nobody is taken for healthy by that. */
	about->doubted_warily = is_wary(c, now) && !core_is_close(c, now);
	alive_doubt(&about->alive, mono_add_ms(now, about->doubted_warily ? c->dead_ms : ANSWER_MS));
	go_round(c, about, now);
	return true;
}

void doubts_catch_up(struct core *c, const struct link *l, mono_t now)
{
	bool is_new = mono_since_ms(now, mono_max(c->born, c->grown)) < 2 * c->beat_ms; /* then all have signed */
	struct buf json = BUF_INIT;

	if (core_is_mesh(c) || !c->configured || !is_new || !link_takes_digests_only(l) ||
		c->online * 8 >= c->members.held.member_count * 7 || /* of so few the signatures come soon */
		!bucket_take(&c->catch_up_rate, REFRESH_FROM, CATCH_UP_MS, now))
		return;
	(void)digest_begin(&json); /* no maximum */
	(void)digest_end_doubted(&json);
	hand(c, l, &json);
	buf_deinit(&json);
}

void doubts_tell_all(struct core *c, const struct link *to, mono_t now)
{
	struct buf json = BUF_INIT;

	if (!(to->speaks & CORE_SPEAKS_DIGEST) || !bucket_take(&c->tell_all_rate, TELL_ALL_BURST, TELL_ALL_MS, now))
		return;
	(void)digest_begin(&json); /* no maximum */
	for (const struct peer *first = peer_any(c), *p = first; p; p = peer_after(c, p, first))
		if (p->beat && p->online)
			(void)digest_add(&json, p->beat, c->members.held.member_count); /* what fits */
	(void)digest_end(&json);
	hand(c, to, &json);
	buf_deinit(&json);
}

void doubts_refresh(struct core *c, mono_t now)
{
	struct link *to[REFRESH_FROM];
	struct buf json = BUF_INIT;
	size_t n = 0, left;

	if (core_is_mesh(c) || !c->configured)
		return;
	core_arm(c, TIMER_WISH, mono_add_ms(now, c->beat_ms / 3));
	if (rolls_are_answered(c, now))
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
		hand(c, to[left], &json);
	buf_deinit(&json);
	if (links_pick(c, to, 1, CORE_SPEAKS_DIGEST, NULL) > 0)
		doubts_catch_up(c, to[0], now);
}

void doubts_begin(struct core *c, struct peer *about, mono_t now)
{
	/* Who is wary accuses nobody while a conn stands, unless the majority depends on it. */
	if (!core_is_mesh(c) && about->is_member && about->beat &&
		(!about->link || !is_wary(c, now) || (c->state == CORE_HEALTHY && core_is_close(c, now))))
		(void)pass_on(c, about, now); /* once is enough */
}

void doubts_lose(struct core *c, struct peer *p, enum alive_loss loss, mono_t lost, mono_t ended, mono_t now)
{
	bool is_gone = loss == LOSS_REMOTE && p->down_reason != CLOSE_REMOTE_CLOSE;

	if (!core_is_mesh(c) && !is_gone) {
		if (!mono_before(lost, p->alive.signed_at))
			doubts_begin(c, p, now);
		lost = mono_max(p->alive.lost, mono_min(lost, mono_add_ns(p->alive.signed_at, -1)));
	}
	if (!core_is_mesh(c) && p->is_member) {
		c->neighbour_lost_at = now;
		core_arm_by(c, TIMER_CUT_OFF, now);
	}
	alive_lose(&p->alive, loss, lost, ended);
}

void doubts_heard(struct core *c, struct peer *about, wall_t ts, struct link *from, struct buf *answer, wall_t wall, mono_t now)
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
	if (!pass_on(c, about, now))
		return;
	core_recount(c, about, wall, now);
	if (link_is_member(about->link) && !about->link->silent) {
		probe_ask(c, about->link, now);
		probe_timer(c, about->link, wall, now);
	}
}

void doubts_answer(struct core *c, const struct link *to, struct buf *take_answer)
{
	if (take_answer->len && (to->speaks & CORE_SPEAKS_DIGEST)) {
		(void)digest_end(take_answer);
		hand(c, to, take_answer);
	}
	buf_deinit(take_answer);
}

void doubts_answered(struct core *c, struct peer *about, mono_t now)
{
	if (core_is_mesh(c))
		return;
	if (mono_since_ms(now, about->doubted_at) < c->dead_ms)
		local_health_note_refutation(&c->health, now);
	go_round(c, about, now);
}
