/* SPDX-License-Identifier: Apache-2.0 */
/* twins.c: detects a duplicate identity, that is, two running processes with one key (FM-38; R-17).
 *
 * Every process names a random instance id in its heartbeats. A clone shows up as a second connection of a peer, but
 * so does a single process after an outage. The proof is that the two connections name different instance ids, and
 * that both answer a ping that was sent after the second one came up. Both processes then ran at that instant, which
 * neither a restart nor a delayed packet can imitate.
 *
 * The member that has the proof closes the second connection and reports the proof to its peers. The rejected process
 * keeps dialing, with backoff, and each attempt renews the proof. Without renewal the mark expires.
 *
 * Releases without instance ids cannot be told apart by proof. For them, repeated second connections from another host
 * count. That verdict stays local, and reports without proof are ignored, because those releases send false ones. */
#include "proto/cluster/core_parts.h"

#include <assert.h>

#include "proto/p2pos/suspect.h"

#define COUNT_WINDOW_SEC  600 /* events that lie further apart are counted anew */
#define LEGACY_SIGHTINGS  3
#define ALERT_AGAIN_MS    600000
#define REPORT_AGAIN_MS   15000 /* after any member's report, so that N members do not send N * N messages */
#define BACKOFF_MS_MIN    2000
#define BACKOFF_STEPS     6 /* doubling up to 64 s */
#define BACKOFF_JITTER    25
_Static_assert(CORE_DUPLICATE_MS >
		       REPORT_AGAIN_MS + (BACKOFF_MS_MIN << (BACKOFF_STEPS - 1)) / 100 * (100 + BACKOFF_JITTER),
	"a clone that still runs renews its mark in time");

/* Increments `counter`, which is one of those in `t`, and returns its value in the current window. */
static unsigned count_event(struct twin_counts *t, uint8_t *counter, mono_t now)
{
	uint32_t sec = mono_sec(now);

	if (t->rejections + t->sightings == 0 || sec - t->first > COUNT_WINDOW_SEC)
		*t = (struct twin_counts){.first = sec};
	if (*counter < UINT8_MAX)
		++*counter;
	return *counter;
}

/* Returns true, and restarts the interval, if `*last` is unset or at least `interval_ms` ago. */
static bool take_turn(mono_t *last, int64_t interval_ms, mono_t now)
{
	if (last->ns != MONO_ZERO.ns && mono_since_ms(now, *last) < interval_ms)
		return false;
	*last = now;
	return true;
}

static void announce_mark(struct core *c, const struct peer_id *id, bool is_duplicate)
{
	struct news *n = news_add(c, CORE_DUPLICATE);

	n->d.peer = *id;
	n->d.u.is_duplicate = is_duplicate;
}

static void clear_mark(struct core *c, struct duplicate *d)
{
	announce_mark(c, &d->peer, false);
	*d = c->duplicates[--c->duplicate_count];
	/* Only the newest alert is displayed, and it may be about the peer that was just cleared. */
	for (size_t i = 0; i < c->duplicate_count; i++)
		c->duplicates[i].alerted_at = MONO_ZERO;
}

static struct duplicate *next_to_expire(struct core *c)
{
	struct duplicate *first = NULL;

	for (size_t i = 0; i < c->duplicate_count; i++)
		if (!first || mono_before(c->duplicates[i].until, first->until))
			first = &c->duplicates[i];
	return first;
}

/* Sets or renews the mark. */
static struct duplicate *mark_peer(struct core *c, const struct peer_id *id, mono_t now)
{
	struct duplicate *d = NULL;

	for (size_t i = 0; i < c->duplicate_count; i++)
		if (peer_id_eq(&c->duplicates[i].peer, id))
			d = &c->duplicates[i];
	if (!d) {
		if (!c->duplicates)
			c->duplicates = xcalloc(CORE_DUPLICATES_MAX, sizeof(*c->duplicates));
		if (c->duplicate_count == CORE_DUPLICATES_MAX)
			clear_mark(c, next_to_expire(c));
		d = &c->duplicates[c->duplicate_count++];
		*d = (struct duplicate){.peer = *id};
		announce_mark(c, id, true);
	}
	d->until = mono_add_ms(now, CORE_DUPLICATE_MS);
	core_arm_by(c, TIMER_DUPLICATES, d->until);
	return d;
}

void twins_expire(struct core *c, mono_t now)
{
	struct duplicate *d;

	while ((d = next_to_expire(c)) && mono_reached(d->until, now))
		clear_mark(c, d);
	if (d)
		core_arm(c, TIMER_DUPLICATES, d->until);
}

static void send_report(struct core *c, const struct link *to, const struct peer *about, const struct link *other,
	bool is_proven)
{
	struct news *n = news_link(c, CORE_SEND_SUSPECT, to, NULL);
	struct maddr where = place_get(other->remote);

	n->d.peer = about->id;
	(void)suspect_print_twin(&n->bytes, &about->id, &where, is_proven); /* no maximum, cannot fail */
}

static void report_duplicate(struct core *c, const struct peer *p, bool is_proven, mono_t now)
{
	struct maddr one = place_get(p->link->remote), other = place_get(p->rival->remote);
	char a[MADDR_TEXT_MAX + 1], b[MADDR_TEXT_MAX + 1], id[PEER_ID_TEXT_SIZE];
	struct duplicate *d = mark_peer(c, &p->id, now);

	if (take_turn(&d->alerted_at, ALERT_AGAIN_MS, now))
		news_alert(c, "identity_conflict", &p->id, "%s runs on two machines, at %s and at %s",
			peer_id_text(&p->id, id), maddr_text(&one, a), maddr_text(&other, b));
	/* The rejected process has no other connection on which it could learn of it. */
	if (p->rival->instance)
		send_report(c, p->rival, p, p->link, is_proven);
	if (!take_turn(&d->reported_at, REPORT_AGAIN_MS, now))
		return;
	list_each (node, &c->by_heard) {
		const struct link *l = list_entry(node, struct link, order);

		if ((l->speaks & CORE_SPEAKS_SUSPECT) && l->peer->link == l)
			send_report(c, l, p, p->rival, is_proven);
	}
}

enum twins_verdict twins_compare(struct core *c, struct peer *p, mono_t now)
{
	const struct link *old = p->link, *fresh = p->rival;
	struct maddr one = place_get(old->remote), other = place_get(fresh->remote);

	if (!old->answered_as_rival || !fresh->answered_as_rival || !old->has_instance || !fresh->has_instance)
		return TWINS_UNDECIDED;
	if (old->instance != fresh->instance) {
		report_duplicate(c, p, true, now);
		return TWINS_PROVEN;
	}
	if (maddr_is_same_host(&one, &other))
		return TWINS_SAME_PROCESS;
	if (!old->instance && maddr_kind(&one) != MADDR_CIRCUIT && maddr_kind(&other) != MADDR_CIRCUIT &&
		count_event(&p->twins, &p->twins.sightings, now) >= LEGACY_SIGHTINGS)
		report_duplicate(c, p, false, now);
	return TWINS_OTHER_HOST;
}

void twins_reported(struct core *c, const struct peer *p, const struct peer *from, const struct maddr *where,
	mono_t now)
{
	char text[MADDR_TEXT_MAX + 1], id[PEER_ID_TEXT_SIZE], reporter[PEER_ID_TEXT_SIZE];
	struct duplicate *d = mark_peer(c, &p->id, now);

	d->reported_at = now;
	if (!take_turn(&d->alerted_at, ALERT_AGAIN_MS, now))
		return;
	if (p->is_self)
		news_alert(c, "identity_conflict", &p->id, "another machine uses the key of this node (%s), at %s",
			peer_id_text(&p->id, id), maddr_text(where, text));
	else
		news_alert(c, "identity_conflict", &p->id, "%s runs on two machines, reports %s: one of them is at %s",
			peer_id_text(&p->id, id), peer_id_text(&from->id, reporter), maddr_text(where, text));
}

void twins_sent_away(struct core *c, struct peer *p, mono_t now)
{
	unsigned step;

	if (p->down_reason != CLOSE_REMOTE_SUPPLANTED)
		return;
	step = count_event(&p->twins, &p->twins.rejections, now);
	assert(step > 0);
	if (step > BACKOFF_STEPS)
		step = BACKOFF_STEPS;
	p->dial_from = mono_add_ms(now, rng_jitter(c->rng, BACKOFF_MS_MIN << (step - 1), BACKOFF_JITTER));
	mesh_plan(c, p, now);
}
