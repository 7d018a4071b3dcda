/* SPDX-License-Identifier: Apache-2.0 */
/* probe.c: noticing that a member fell silent (reliability.md: Liveness; G-20 to G-23; N-09).
 *
 * Once a second a member that was neither heard of nor asked for long is asked for a sign of life;
 * anything authentic that it says is an answer, so in a small cluster, where everyone is asked by
 * others too, few questions are needed. They are for silence; that a process was killed a kernel
 * tells, by itself or when it is poked (poke.c). What follows a question:
 *
 *   soft   (what its round trips suggest, 500 ms to 1 s; on a calm line 300 ms, or half of that if others miss it)
 *          suspected: others are told, and itself (a second later where packets get lost); it is asked
 *          through others, too (indirect.c)
 *   1.1 s  (of silence on a calm line, 11/40 of dead_after; else 2 s, half of it, or what its round trips
 *          suggest) dead, if enough others told us the same within the last 2 s
 *   4 s    (dead_after) of silence, and no witness for as long since the question, or two thirds of it
 *          with one: the conn proves nothing any more. A third has to do where the majority depends
 *          on it (core_is_close()), and 2 s more are given while packets get lost anywhere
 *
 * From the first of these moments on other addresses of the member are dialled, too (mesh.c).
 *
 * The conn is closed then, unless the member has signed something since the question. Then it lives, and
 * only the way to it is broken: a new one is sought, but the old one stays until then, because its end
 * would look like our death to the other side. When others answer us and none of them misses the member,
 * a moment is left for its signature to come round. Whether it is online meanwhile is another matter:
 * only what it answers through others counts.
 *
 * One that is heard and does not answer is the matter of probe_response.c.
 *
 * A node that has to wait for a processor again and again, in a cluster of more than 16, says and asks less: where many
 * share a machine each word makes others wait, and they would go on missing each other for ever. It is sure of a silence by
 * itself alone then, and keeps the conn, which may only be slow.
 *
 * Nobody is accused while this node has reason to doubt itself: after its own loop stood still,
 * until everyone was heard again or dead_after has passed. While half of its conns are silent at
 * once the fault is more likely here: then others are asked, but as witnesses they do not count. */
#include "proto/cluster/core_parts.h"

#include <assert.h>

#define SOFT_MS_MIN      500
#define SOFT_MS_CALM     300  /* where all answers come at once */
#define UNSTEADY_MS      300 /* …beyond which a line is slow, rather than one that loses packets */
#define WITNESSES_MAX    3
#define TELL_AGAIN_MS    1000
#define ROUND_AGAIN_MS   1000
#define ROUND_LINKS_MAX  16 /* asked because one is silent; when more are than chance explains, all are */
#define ROUND_HEARD_MS   300 /* who was heard of later need not be asked in a round */
#define GRACE_MS         2000
#define STARVED_BURST    4     /* members of whose silence it tells others at once; further ones … */
#define STARVED_EACH_MS  1000  /* … one each */
#define REPLACE_MS_MAX   30000 /* a silent conn is kept for so long while a new one is sought */

bool probe_is_overloaded(const struct core *c, mono_t now)
{
	return local_health_is_overloaded(&c->health, now) && c->members.held.member_count > CORE_FEW_MEMBERS;
}

/* Of many conns each is asked so seldom that one slow answer would be held against it for a quarter of an hour, and one of
 * them has always had one: there all of them are judged together (local_health.h). */
static bool are_many(const struct core *c)
{
	return c->class_count[CORE_MEMBER] > CORE_FEW_MEMBERS;
}

/* Does a moment of silence mean something there? */
static bool is_calm(const struct core *c, const struct link *l, mono_t now)
{
	if (are_many(c))
		return l->rtt.min_response_ns < RTT_FAST_MS * NS_PER_MS && !local_health_is_congested(&c->health, now);
	return rtt_is_fast(&l->rtt) && !local_health_sees_loss(&c->health, now);
}

/* Others are told early even where answers are slow: a refutation needs time to come round. */
static int64_t soft_ms(const struct core *c, const struct link *l, mono_t now)
{
	if (is_calm(c, l, now)) /* whom others miss is doubted sooner */
		return probe_witnesses(c, l->peer, now) > 0 ? SOFT_MS_CALM / 2 : SOFT_MS_CALM;
	return rtt_timeout_ms(&l->rtt, SOFT_MS_MIN, c->dead_ms / 4);
}

/* Are its answers quick, but for some that take long, as where packets get lost? Where all take long a
 * refutation needs every moment. */
static bool is_unsteady(const struct core *c, const struct link *l, mono_t now)
{
	int64_t slow_ms = rtt_is_lossy(&l->rtt) ? c->dead_ms / 4 : UNSTEADY_MS;

	if (are_many(c))
		return local_health_is_congested(&c->health, now) && l->rtt.min_response_ns < UNSTEADY_MS * NS_PER_MS;
	return l->rtt.is_known && l->rtt.smoothed_ns < slow_ms * NS_PER_MS && (rtt_is_lossy(&l->rtt) || soft_ms(c, l, now) > SOFT_MS_MIN);
}

/* Has everyone been heard since our loop stood still? */
static bool round_is_over(const struct core *c)
{
	for (const struct list *n = c->by_heard.next; n != &c->by_heard; n = n->next)
		if (mono_before(list_entry(n, struct link, order)->heard, c->doubt_from))
			return false;
	return c->class_count[CORE_MEMBER] > 0;
}

static bool many_are_silent(const struct core *c)
{
	return c->suspected >= 2 && 2 * c->suspected >= c->class_count[CORE_MEMBER];
}

bool probe_just_stalled(const struct core *c, mono_t now)
{
	return mono_before(now, c->doubt_until) && !round_is_over(c);
}

const char *probe_doubt(const struct core *c, mono_t now)
{
	if (probe_just_stalled(c, now))
		return "stalled";
	return many_are_silent(c) ? "many_links_silent" : NULL;
}

bool probe_is_broken(const struct core *c, const struct link *l, mono_t now)
{
	/* Where no pong gets lost the first one that is missing tells, whatever was heard since. */
	mono_t asked = probe_is_unanswered(c, l, now) ? l->pinged : l->asked_at;

	if (l->silent || !l->suspected)
		return l->silent;
	return mono_since_ms(now, l->heard) >= c->dead_ms ||
	       (mono_before(asked, l->peer->alive.signed_at) && mono_since_ms(now, asked) >= c->dead_ms * 3 / 8);
}

size_t probe_witnesses(const struct core *c, const struct peer *p, mono_t now)
{
	(void)c;
	return p->reports ? reporters_count_fresh(&p->reports->received, now) : 0;
}

/* When it is dead if enough others say so. What they say shortens the wait, too: who told us first had waited for an
 * answer himself, but for nothing as long as we still heard it. */
static mono_t agreed_at(const struct core *c, const struct link *l, mono_t now)
{
	const struct suspicion_reports *t = l->peer->reports;
	mono_t since = l->asked_at, reported = t ? reporters_fresh_since(&t->received, now) : MONO_NEVER;

	if (!mono_is_never(reported))
		since = mono_min(since, mono_max(mono_add_ms(reported, -SOFT_MS_CALM), l->heard));
	if (is_calm(c, l, now))
		return mono_max(mono_add_ms(since, c->dead_ms * 11 / 40), mono_add_ms(l->asked_at, c->dead_ms * 3 / 20));
	return mono_max(mono_add_ms(since, rtt_timeout_ms(&l->rtt, c->dead_ms / 2, c->dead_ms * 3 / 4)),
		mono_add_ms(l->asked_at, c->dead_ms * 3 / 8));
}

size_t probe_witnesses_needed(const struct core *c)
{
	size_t others = c->members.has_held && c->members.held.member_count > 2
				? c->members.held.member_count - 2
				: 1;

	return others < WITNESSES_MAX ? others : WITNESSES_MAX;
}

static void calm(struct core *c, struct link *l)
{
	if (l->suspected)
		c->suspected--;
	l->asked = l->suspected = false;
	l->spare_from = MONO_ZERO;
	l->silent = l->one_way;
}

void probe_forget(struct core *c, struct link *l)
{
	response_reset(c, l);
	calm(c, l);
	timer_stop(&c->timers, &l->timer);
}

void probe_first(struct core *c, struct link *l)
{
	l->silent = l->one_way = true;
	link_want(c, l, WANT_PING);
}

void probe_heard(struct core *c, struct link *l)
{
	if (!l->asked)
		return;
	if (l->silent && !l->one_way) {
		/* What arrives after a long silence may have been sent long ago: does it hear us? */
		l->one_way = true;
		link_want(c, l, WANT_PING);
	}
	calm(c, l);
	timer_stop(&c->timers, &l->timer);
}

/* Where packets get lost, answers by way of others take long as well: they are asked for early. */
bool probe_is_late(const struct link *l, mono_t now)
{
	return l->asked && rtt_is_lossy(&l->rtt) && mono_since_ms(now, l->asked_at) >= SOFT_MS_MIN;
}

bool probe_may_ask(const struct core *c, const struct link *l)
{
	return c->configured && link_is_member(l) && l->peer->link == l && !l->asked;
}

void probe_ask(struct core *c, struct link *l, mono_t now)
{
	if (!probe_may_ask(c, l))
		return;
	l->asked = true;
	l->asked_at = now;
	l->told_at = MONO_ZERO;
	response_request(c, l, now);
	timer_arm(&c->timers, &l->timer, mono_add_ms(now, soft_ms(c, l, now)));
	list_remove(&l->order);
	list_append(&c->by_heard, &l->order);
}

/* One is silent: are the others? */
static void ask_round(struct core *c, mono_t now, int64_t heard_ms)
{
	size_t by_chance = are_many(c) && local_health_is_congested(&c->health, now) ? ROUND_LINKS_MAX / 4 : 1;
	bool wide = c->suspected > by_chance && !probe_is_overloaded(c, now); /* perhaps they are heard, and do not hear us */
	size_t left = c->class_count[CORE_MEMBER], n = wide ? left : ROUND_LINKS_MAX;

	if (c->round_at.ns != MONO_ZERO.ns && c->round_was_wide >= wide &&
		mono_since_ms(now, c->round_at) < (probe_is_overloaded(c, now) ? c->dead_ms : ROUND_AGAIN_MS))
		return;
	c->round_at = now;
	c->round_was_wide = wide;
	/* Who is asked goes to the end of the list. */
	for (struct list *node = list_first(&c->by_heard), *next; left > 0 && n > 0; left--, node = next) {
		struct link *l = list_entry(node, struct link, order);

		next = node->next;
		if (!probe_may_ask(c, l) || (!wide && mono_since_ms(now, l->heard) < heard_ms))
			continue;
		probe_ask(c, l, now);
		n--;
	}
}

void probe_doubted(struct core *c, mono_t now)
{
	ask_round(c, now, 0);
}

/* It stood still again before it had heard everyone: that time counts for nobody, neither against those
 * who were asked nor for us. */
static void stalled_again(struct core *c, int64_t ms)
{
	c->doubt_until = mono_add_ms(c->doubt_until, ms);
	list_each (node, &c->by_heard) {
		struct link *l = list_entry(node, struct link, order);

		if (l->asked)
			l->asked_at = mono_add_ms(l->asked_at, ms);
	}
}

void probe_stalled(struct core *c, int64_t ms, mono_t now)
{
	local_health_note_stall(&c->health, now);
	if (probe_is_overloaded(c, now)) /* what it has put off is still to be done afterwards */
		local_health_note_backlog(&c->health, now);
	if (ms < 1000)
		return;
	if (probe_just_stalled(c, mono_add_ms(now, -ms))) {
		stalled_again(c, ms);
		return;
	}
	c->doubt_from = now;
	c->doubt_until = mono_add_ms(now, c->dead_ms);
	/* What was asked before the stall may have been answered long ago: ask everyone anew. */
	for (size_t n = c->class_count[CORE_MEMBER]; n > 0; n--) {
		struct link *l = list_entry(list_first(&c->by_heard), struct link, order);

		calm(c, l);
		if (probe_may_ask(c, l)) {
			probe_ask(c, l, now);
		} else {
			list_remove(&l->order);
			list_append(&c->by_heard, &l->order);
		}
	}
}

static void died(struct core *c, struct link *l, mono_t lost, wall_t wall, mono_t now)
{
	c->died_at = now;
	conn_give_up(c, l, CLOSE_SILENCE, LOSS_SILENCE, lost, wall, now);
}

/* The conn does not count as one from now on, and another is sought. What others brought since `lost` goes on
 * proving life; what came on conns does so since `ended` alone. */
void probe_fell_silent(struct core *c, struct link *l, mono_t lost, mono_t ended, wall_t wall, mono_t now)
{
	bool deaf = mono_since_ms(now, l->heard) < c->dead_ms / 2;

	if (l->silent)
		return;
	l->silent = true;
	if (deaf)
		alive_excuse(&l->peer->alive, response_grace_until(c, l, now));
	flood_note_loss(c, l->peer, deaf ? LOSS_DEAF : LOSS_SILENCE, lost, ended, now);
	core_recount(c, l->peer, wall, now);
	indirect_start(c, l->peer, now);
	mesh_lost(c, l->peer, now);
}

/* Do others answer us, of whom none misses it? Then the fault may well be between us two. */
static bool is_alone_with_it(const struct core *c, const struct link *l, mono_t now)
{
	if (c->died_at.ns != MONO_ZERO.ns && mono_since_ms(now, c->died_at) < c->dead_ms)
		return false; /* it is not the only one */
	return c->class_count[CORE_MEMBER] > c->suspected && !many_are_silent(c) &&
	       probe_witnesses(c, l->peer, now) == 0;
}

static void suspect(struct core *c, struct link *l, mono_t now)
{
	if (!l->suspected) {
		l->suspected = true;
		c->suspected++;
		response_request(c, l, now); /* a datagram may have been lost */
	}
	ask_round(c, now, ROUND_HEARD_MS);
	if (probe_just_stalled(c, now) ||
		(probe_is_overloaded(c, now) && !bucket_take(&c->starved_rate, STARVED_BURST, STARVED_EACH_MS, now)))
		return;
	if (l->told_at.ns == MONO_ZERO.ns || mono_since_ms(now, l->told_at) >= TELL_AGAIN_MS) {
		/* Where packets get lost a moment of silence is nothing to tell: what everybody then says and
		 * asks about it gets in the way of the answers. */
		if (!is_unsteady(c, l, now) || l->told_at.ns != MONO_ZERO.ns) {
			rumour_ask(c, l->peer, is_calm(c, l, now), now);
			if (!probe_is_overloaded(c, now) && !(are_many(c) && local_health_is_congested(&c->health, now))) /* others are no better */
				mesh_spare(c, l->peer, now);
		}
		l->told_at = now;
		indirect_start(c, l->peer, now);
	}
}

/* The soonest of `at` that is still to come. */
static mono_t sooner(mono_t best, mono_t at, mono_t now)
{
	return mono_before(now, at) ? mono_min(best, at) : best;
}

/* Of a way that is cut in one direction something may arrive for a moment, so where the majority
 * depends on it silence has to be a little shorter. */
static mono_t first_limit(const struct core *c, const struct link *l)
{
	return mono_add_ms(l->heard, c->dead_ms * 7 / 8);
}

/* When it proves nothing any more if the majority depends on it. */
static mono_t close_limit(const struct core *c, const struct link *l)
{
	return mono_max(mono_add_ms(l->asked_at, c->dead_ms / 3), first_limit(c, l));
}

bool probe_is_overdue(const struct core *c, const struct link *l, mono_t now)
{
	return l->silent || (l->asked && mono_reached(close_limit(c, l), now)) ||
	       response_is_overdue(c, l, now);
}

/* When a silent conn proves nothing any more. */
static mono_t proves_until(const struct core *c, const struct link *l, mono_t now)
{
	/* Where packets get lost, many that are silent at once are a coincidence of that. */
	bool is_patient = mono_before(l->asked_at, l->peer->alive.signed_at) || is_alone_with_it(c, l, now) ||
			  (many_are_silent(c) && is_unsteady(c, l, now));

	if (core_is_close(c, now))
		return close_limit(c, l);
	return mono_add_ms(mono_max(mono_add_ms(l->asked_at, c->dead_ms * (is_patient ? 3 : 2) / 3),
				   mono_add_ms(l->heard, c->dead_ms)),
		local_health_sees_loss(&c->health, now) ? GRACE_MS : 0); /* some are lost several times in a row */
}

/* Beyond a full mesh few of those whom we tell are its neighbours. There the witness is a doubt that went round and was
 * not answered (flood.c). */
static mono_t doubt_ends_at(const struct core *c, const struct link *l)
{
	if (!l->peer->beat_suspected || l->peer->alive.doubted.ns == MONO_ZERO.ns)
		return MONO_NEVER;
	return mono_max(l->peer->alive.doubted, mono_add_ms(l->asked_at, c->dead_ms / 5));
}

static bool others_agree(const struct core *c, const struct link *l, mono_t now)
{
	return mono_reached(doubt_ends_at(c, l), now) ||
	       (mono_reached(agreed_at(c, l, now), now) && probe_witnesses(c, l->peer, now) >= probe_witnesses_needed(c));
}

void probe_timer(struct core *c, struct link *l, wall_t wall, mono_t now)
{
	mono_t soft_at = mono_add_ms(l->asked_at, soft_ms(c, l, now));
	mono_t patience_at = agreed_at(c, l, now);
	mono_t signed_at = l->peer->alive.signed_at, hard_at, dead_at, next;
	bool has_signed = mono_before(l->asked_at, signed_at);

	if (!l->asked)
		return;
	if (!mono_reached(soft_at, now)) {
		if (probe_is_late(l, now))
			indirect_continue(c, l->peer, now);
		timer_arm(&c->timers, &l->timer, sooner(soft_at, mono_add_ms(l->asked_at, SOFT_MS_MIN), now));
		return;
	}
	suspect(c, l, now);
	if (probe_just_stalled(c, now)) {
		timer_arm(&c->timers, &l->timer,
			mono_min(c->doubt_until, mono_add_ms(now, SOFT_MS_MIN)));
		return;
	}
	if (!l->peer->indirect)
		indirect_start(c, l->peer, now); /* witnesses may have come since */
	hard_at = proves_until(c, l, now);
	if (has_signed)
		dead_at = mono_min(mono_max(hard_at, mono_add_ms(signed_at, c->dead_ms)),
			mono_add_ms(hard_at, REPLACE_MS_MAX));
	else if (is_alone_with_it(c, l, now))
		dead_at = mono_max(hard_at, mono_add_ms(l->heard, c->dead_ms + GRACE_MS));
	else
		dead_at = hard_at;
	if (probe_is_overloaded(c, now)) /* to connect again would cost far more */
		dead_at = mono_max(dead_at, mono_add_ms(l->asked_at, 4 * c->dead_ms));
	if (mono_reached(dead_at, now) ||
		(!has_signed && !many_are_silent(c) && !probe_is_overloaded(c, now) && others_agree(c, l, now))) {
		/* One that signs is alive, even if no other way to it was found in all that time.
		 */
		bool lives = has_signed && mono_since_ms(now, signed_at) < c->dead_ms;

		died(c, l, lives ? l->asked_at : mono_max(l->asked_at, signed_at), wall, now);
		return;
	}
	/* A second conn may have come up since, and prove what this one does not. */
	if (mono_reached(hard_at, now))
		probe_fell_silent(c, l, l->asked_at, l->peer->rival ? l->asked_at : now, wall, now);
	/* Given more time than usual, it is looked at often: the majority may come to depend on it. */
	next = mono_add_ms(now, mono_reached(first_limit(c, l), now) && !l->silent ? CORE_CLOSE_LOOK_MS
										   : TELL_AGAIN_MS);
	next = sooner(next, first_limit(c, l), now);
	next = sooner(next, patience_at, now);
	next = sooner(next, doubt_ends_at(c, l), now);
	next = sooner(next, hard_at, now);
	next = sooner(next, dead_at, now);
	timer_arm(&c->timers, &l->timer, next);
}

void probe_review(struct core *c, wall_t wall, mono_t now)
{
	for (struct peer *p = c->peers; p; p = p->hh.next) {
		if (link_is_member(p->link) && p->link->asked && !p->link->silent && probe_is_overdue(c, p->link, now))
			probe_timer(c, p->link, wall, now);
		if (link_is_member(p->link) && !p->link->silent && probe_is_overdue(c, p->link, now))
			probe_pong_missing(c, p->link, wall, now);
	}
}
