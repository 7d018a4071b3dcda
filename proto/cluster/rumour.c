/* SPDX-License-Identifier: Apache-2.0 */
/* rumour.c: what members tell each other about third ones, and why it harms nobody.
 *
 * "X does not answer me" (suspect.h) is never believed: who hears it asks X itself, and passes the
 * word on to X, which answers a suspicion with a fresh heartbeat to everyone. A teller that cannot ask
 * X through others (indirect.c) is owed X's next heartbeats: they do not make X online for it, but they
 * tell that X lives, and that its addresses are worth trying.
 *
 * In clusters above mesh.full_limit few of our neighbours are X's: there doubts go round instead (flood.c), and each fresh
 * heartbeat goes on to a few members, once, unless they fetch it themselves (anti_entropy.c). */
#include "proto/cluster/core_parts.h"

#include <assert.h>

#include "proto/p2pos/digest.h"
#include "proto/p2pos/suspect.h"

#define TELL_TO         3  /* members that are told of a suspicion */
#define TELL_END_TO     12 /* …and of an end that no kernel tells: each tells as many, so that of a
                            * hundred members hardly one is left out */
#define WIDE_BURST      4    /* members of whom so many are told when they fall silent; further ones … */
#define WIDE_EACH_MS    1000 /* … one each, and of the others TELL_TO */
#define WIDE_LATELY_MS  5000 /* …and fewer when it is given up then */
#define WISHES_MAX      16 /* members out of reach that are asked about in a round */
#define WISH_PERCENT    10
#define SETTLE_MS       5000
#define GREET_EACH_MS   60    /* questions to members that just came up, after the first 16 */
#define TOLD_AGAIN_MS   10000 /* who was told that we miss it too is not told again sooner */
#define URGE_AGAIN_MS   1000  /* a suspect hears of it through us at most so often */
#define SUSPECT_BURST   64    /* suspicions taken of one sender at once, further ones … */
#define SUSPECT_EACH_MS 100   /* … one each; beyond, they are refused */
#define FLUSH_MS        1000
#define FLUSH_TO        4
#define FLUSH_BEATS_MAX 256 /* in one digest; the rest waits for the next … */
#define FLUSH_MORE_MS   100 /* …which goes so soon: of ten thousand members 333 sign in a second */

static void send_suspect(struct core *c, const struct link *to, const struct peer *about)
{
	struct news *n = news_link(c, CORE_SEND_SUSPECT, to, NULL);

	n->d.peer = about->id;
	(void)suspect_print(&n->bytes, &about->id); /* no maximum, cannot fail */
}

void rumour_complain(struct core *c, const struct link *to)
{
	send_suspect(c, to, to->peer);
}

static struct suspicion_reports *tellers_of(struct peer *p)
{
	if (!p->reports)
		p->reports = xcalloc(1, sizeof(*p->reports));
	return p->reports;
}

static void told(struct peer *about, const struct link *to, mono_t now)
{
	struct suspicion_reports *t = tellers_of(about);

	(void)reporters_add(&t->sent, to->peer->serial, to->conn, 0, now); /* only to remember it */
}

/* Who told us waits for others who say the same. */
static void tell_back(struct core *c, struct peer *about, struct link *const *but, size_t but_count, mono_t now)
{
	const struct suspicion_reports *t = about->reports;

	for (size_t i = 0; t && i < t->received.count; i++) {
		const struct link *to = link_find(c, t->received.list[i].conn);
		bool is_told = !link_is_member(to) || mono_since_ms(now, t->received.list[i].at) > REPORTERS_FRESH_MS;

		for (size_t k = 0; k < but_count; k++)
			is_told |= but[k] == to;
		if (!is_told && (to->speaks & CORE_SPEAKS_SUSPECT)) {
			send_suspect(c, to, about);
			told(about, to, now);
		}
	}
}

static void tell(struct core *c, struct peer *about, size_t max, bool is_doubt, mono_t now)
{
	struct link *to[TELL_END_TO];
	size_t n;

	assert(max <= TELL_END_TO);
	if (!c->configured || !core_is_mesh(c))
		return;
	n = links_pick(c, to, max, CORE_SPEAKS_SUSPECT, about);
	for (size_t i = 0; i < n; i++) {
		send_suspect(c, to[i], about);
		told(about, to[i], now);
	}
	if (is_doubt)
		tell_back(c, about, to, n, now);
	if (link_is_member(about->link) && (about->link->speaks & CORE_SPEAKS_SUSPECT))
		link_want(c, about->link, WANT_URGE);
	about->wished_at = now;
}

void rumour_ask(struct core *c, struct peer *about, bool is_sure, mono_t now)
{
	bool wide = is_sure && bucket_take(&c->wide_rate, WIDE_BURST, WIDE_EACH_MS, now);

	if (wide) {
		about->told_wide = now;
		flood_suspect(c, about, now);
	}
	tell(c, about, wide ? TELL_END_TO : TELL_TO, wide, now);
}

void rumour_end(struct core *c, struct peer *about, mono_t now)
{
	bool lately = about->told_wide.ns != MONO_ZERO.ns && mono_since_ms(now, about->told_wide) <= WIDE_LATELY_MS;

	tell(c, about, lately ? TELL_TO : TELL_END_TO, false, now);
}

/* Is it a member of which we get no direct evidence? */
static bool is_out_of_reach(const struct core *c, const struct peer *p)
{
	return core_is_mesh(c) && p->is_member && !p->is_self && (!p->link || p->link->silent);
}

void rumour_wishes(struct core *c, mono_t now)
{
	size_t left = WISHES_MAX;

	core_arm(c, TIMER_WISH, mono_add_ms(now, rng_jitter(c->rng, c->beat_ms, WISH_PERCENT)));
	flood_refresh(c, now);
	if (!c->configured || c->target_linked == c->target_count)
		return;
	for (struct peer *p = c->peers; p && left > 0; p = p->hh.next) {
		/* Tellers are remembered for the timeout. Those that did not get their turn in this
		 * round come first in the next. */
		if (!is_out_of_reach(c, p) ||
			(p->wished_at.ns != MONO_ZERO.ns &&
				mono_since_ms(now, p->wished_at) < c->timeout_ms / 2))
			continue;
		rumour_ask(c, p, false, now);
		left--;
	}
}

void rumour_greet(struct core *c, struct link *l, mono_t now)
{
	if (!c->configured || !(l->speaks & CORE_SPEAKS_SUSPECT) ||
		c->online == c->members.held.member_count)
		return;
	/* At the start everyone is missing, and comes by itself. */
	if (mono_since_ms(now, c->born) < SETTLE_MS)
		return;
	for (struct peer *p = c->peers; p; p = p->hh.next) {
		if (p == l->peer || p->online || !is_out_of_reach(c, p))
			continue;
		if (!bucket_take(&c->greet_rate, WISHES_MAX, GREET_EACH_MS, now))
			return;
		send_suspect(c, l, p);
		told(p, l, now);
	}
}

void rumour_beat_to(struct core *c, const struct peer *about, const struct link *to)
{
	struct news *n;

	if (!about->beat || !(to->speaks & CORE_SPEAKS_DIGEST))
		return;
	n = news_link(c, CORE_SEND_DIGEST, to, NULL);
	(void)digest_begin(&n->bytes); /* no maximum; one entry always fits */
	(void)digest_add(&n->bytes, about->beat, c->members.held.member_count);
	(void)digest_end(&n->bytes);
}

static void urge(struct core *c, struct peer *about, mono_t now)
{
	if ((about->link->speaks & CORE_SPEAKS_SUSPECT) &&
		(about->urged_at.ns == MONO_ZERO.ns ||
			mono_since_ms(now, about->urged_at) >= URGE_AGAIN_MS)) {
		about->urged_at = now;
		link_want(c, about->link, WANT_URGE);
	}
}

static void doubted(struct core *c, struct peer *about, struct link *from, wall_t wall, mono_t now)
{
	struct suspicion_reports *t = tellers_of(about);

	(void)reporters_add(&t->received, from->peer->serial, from->conn, 0, now);
	/* Who can ask through others has no use for a heartbeat from before it missed it. */
	if (about->beat && mono_since_ms(now, about->alive.signed_at) < (from->speaks & CORE_SPEAKS_THROUGH ? c->dead_ms : c->beat_ms))
		rumour_beat_to(c, about, from);
	if (!link_is_member(about->link)) {
		/* The teller should know that it is not alone, unless we told it lately: that
		 * may be why it asks. */
		if (!about->online && (from->speaks & CORE_SPEAKS_SUSPECT) &&
			reporters_add(&t->sent, from->peer->serial, from->conn, TOLD_AGAIN_MS, now))
			send_suspect(c, from, about);
		return;
	}
	probe_ask(c, about->link, now);
	urge(c, about, now);
	probe_timer(c, about->link, wall, now);
}

int core_suspect_in(struct core *c, uint64_t conn, struct bytes json, wall_t wall, mono_t now)
{
	struct link *l = link_find(c, conn);
	struct peer_id id;
	struct peer *about;
	struct maddr twin;
	bool is_proven;
	int err;

	if (!link_is_member(l) || !c->configured)
		return P2P_ERR_DENIED;
	if (!bucket_take(&l->suspect_rate, SUSPECT_BURST, SUSPECT_EACH_MS, now))
		return P2P_ERR_FULL;
	err = suspect_parse(json, &id, &twin, &is_proven);
	if (err)
		return err;
	about = peer_find(c, &id);
	if (twin.len) {
		if (is_proven && about && (about->is_self || about->is_member))
			identity_note_report(c, about, l->peer, &twin, now);
	} else if (about && about->is_self) {
		conn_complained(c, l, wall, now);
		beat_refute(c, l, wall, now);
		probe_urged(c, l, now);
		probe_doubted(c, now);
	} else if (about && about->is_member && about != l->peer) {
		doubted(c, about, l, wall, now);
	}
	core_settle(c, wall, now);
	return 0;
}

void rumour_beat(struct core *c, struct peer *about, const struct link *from, mono_t now)
{
	struct suspicion_reports *t = about->reports;

	for (size_t i = 0; t && i < t->received.count; i++) {
		const struct link *to = link_find(c, t->received.list[i].conn);

		if (mono_since_ms(now, t->received.list[i].at) <= c->timeout_ms && link_is_member(to) &&
			to != from && to->peer != about && !(to->speaks & CORE_SPEAKS_THROUGH))
			rumour_beat_to(c, about, to);
	}
	if (about->beat_suspected) {
		about->beat_suspected = false;
		flood_note_refutation(c, about, now);
		return;
	}
	if (!core_is_mesh(c) && !list_is_linked(&about->fresh)) {
		list_append(&c->fresh_beats, &about->fresh);
		core_arm_by(c, TIMER_FLUSH, mono_add_ms(now, FLUSH_MS));
	}
}

void rumour_flush(struct core *c, mono_t now)
{
	struct link *to[FLUSH_TO];
	size_t picked = links_pick(c, to, FLUSH_TO, CORE_SPEAKS_DIGEST, NULL), n = 0, beats = 0;
	struct buf json = BUF_INIT;

	for (size_t i = 0; i < picked; i++)
		if (link_needs_digests(to[i]))
			to[n++] = to[i];
	(void)digest_begin(&json);
	list_each (node, &c->fresh_beats) {
		struct peer *p = list_entry(node, struct peer, fresh);

		if (beats == FLUSH_BEATS_MAX)
			break;
		list_remove(node);
		if (n > 0 && p->beat && !digest_add(&json, p->beat, c->members.held.member_count))
			beats++;
	}
	(void)digest_end(&json);
	for (size_t i = 0; i < n && beats > 0; i++)
		(void)buf_put(
			&news_link(c, CORE_SEND_DIGEST, to[i], NULL)->bytes, buf_bytes(&json));
	buf_deinit(&json);
	if (!list_is_empty(&c->fresh_beats))
		core_arm_by(c, TIMER_FLUSH, mono_add_ms(now, FLUSH_MORE_MS));
}
