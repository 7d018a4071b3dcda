/* SPDX-License-Identifier: Apache-2.0 */
/* identity_conflict.c: detects a duplicate identity, that is, two running processes with one key (FM-38; R-17).
 *
 * Every process names a random instance id in its heartbeats. A clone shows up as a second connection of a peer, but
 * so does a single process after an outage. The proof is that the two connections name different instance ids, and
 * that both answer a ping that was sent after the second one came up. Both processes then ran at that instant, which
 * neither a restart nor a delayed packet can imitate.
 *
 * The member that has the proof closes the second connection and reports the proof to its peers. The rejected process
 * keeps dialing, with backoff, and each attempt renews the proof. Without renewal the mark expires.
 *
 * A marked key loses its vote and its leases. The exception is a second process that runs from a backup, as in a test
 * of a restore. It does not vote, and no member that has the first process accepts it. So only that process is barred.
 *
 * Go members send no instance id, so no proof is possible. For them, repeated second connections from another host
 * count. That verdict can be false, so it stays local: reports without proof are ignored. */
#include "proto/cluster/core_parts.h"

#include "proto/p2pos/suspect.h"

static void announce_mark(struct core *c, const struct peer_id *id, bool is_duplicate)
{
	struct news *n = news_add(c, CORE_DUPLICATE);

	n->d.peer = *id;
	n->d.u.is_duplicate = is_duplicate;
}

/* Sets or renews the mark. */
static struct duplicate *mark_peer(struct core *c, const struct peer_id *id, bool bars, mono_t now)
{
	struct duplicate_change change;
	struct duplicate *d = duplicates_mark(&c->duplicates, id, now, &change);

	if (!peer_id_is_none(&change.evicted))
		announce_mark(c, &change.evicted, false);
	if (bars && !d->is_barred)
		announce_mark(c, id, true);
	d->is_barred |= bars;
	core_arm_by(c, TIMER_DUPLICATES, mono_add_ms(now, DUPLICATE_MS));
	return d;
}

void identity_expire_marks(struct core *c, mono_t now)
{
	struct peer_id id;

	while (duplicates_pop_expired(&c->duplicates, now, &id))
		announce_mark(c, &id, false);
	if (c->duplicates.count > 0)
		core_arm(c, TIMER_DUPLICATES, duplicates_deadline(&c->duplicates));
}

static void send_report(struct core *c, const struct link *to, const struct peer *about, const struct link *other,
	bool is_proven)
{
	struct news *n = news_link(c, CORE_SEND_SUSPECT, to, NULL);
	struct maddr where = place_get(other->remote);

	n->d.peer = about->id;
	(void)suspect_print_duplicate(&n->bytes, &about->id, &where, is_proven); /* no maximum, cannot fail */
}

static void report_duplicate(struct core *c, const struct peer *p, bool is_proven, mono_t now)
{
	struct maddr one = place_get(p->link->remote), other = place_get(p->rival->remote);
	char a[MADDR_TEXT_MAX + 1], b[MADDR_TEXT_MAX + 1], id[PEER_ID_TEXT_SIZE];
	const bool is_restored = is_proven && p->rival->is_restored && !p->link->is_restored;
	struct duplicate *d = mark_peer(c, &p->id, !is_restored, now);

	if (duplicate_take_alert(d, now))
		news_alert(c, "identity_conflict", &p->id, "%s runs on two machines, at %s and %sat %s",
			peer_id_text(&p->id, id), maddr_text(&one, a), is_restored ? "from a backup " : "",
			maddr_text(&other, b));
	/* The rejected process has no other connection on which it could learn of it. */
	if (p->rival->instance)
		send_report(c, p->rival, p, p->link, is_proven);
	if (is_restored || !duplicate_take_report(d, now))
		return;
	list_each (node, &c->member_links) {
		const struct link *l = list_entry(node, struct link, order);

		if ((l->speaks & CORE_SPEAKS_SUSPECT) && l->peer->link == l)
			send_report(c, l, p, p->rival, is_proven);
	}
}

enum identity_verdict identity_compare(struct core *c, struct peer *p, mono_t now)
{
	const struct link *old = p->link, *fresh = p->rival;
	struct maddr one = place_get(old->remote), other = place_get(fresh->remote);

	if (!old->choice.has_answered || !fresh->choice.has_answered || !old->has_instance || !fresh->has_instance)
		return IDENTITY_UNDECIDED;
	if (old->instance != fresh->instance) {
		report_duplicate(c, p, true, now);
		return IDENTITY_DUPLICATE;
	}
	if (maddr_is_same_host(&one, &other))
		return IDENTITY_SAME_PROCESS;
	if (!old->instance && maddr_kind(&one) != MADDR_CIRCUIT && maddr_kind(&other) != MADDR_CIRCUIT &&
		duplicate_hints_note_sighting(&p->duplicate_hints, now))
		report_duplicate(c, p, false, now);
	return IDENTITY_OTHER_HOST;
}

void identity_note_report(struct core *c, const struct peer *p, const struct peer *from, const struct maddr *where,
	mono_t now)
{
	char text[MADDR_TEXT_MAX + 1], id[PEER_ID_TEXT_SIZE], reporter[PEER_ID_TEXT_SIZE];
	struct duplicate *d = mark_peer(c, &p->id, true, now);

	duplicate_note_report(d, now);
	if (!duplicate_take_alert(d, now))
		return;
	if (p->is_self)
		news_alert(c, "identity_conflict", &p->id, "another machine uses the key of this node (%s), at %s",
			peer_id_text(&p->id, id), maddr_text(where, text));
	else
		news_alert(c, "identity_conflict", &p->id, "%s runs on two machines, reports %s: one of them is at %s",
			peer_id_text(&p->id, id), peer_id_text(&from->id, reporter), maddr_text(where, text));
}

void identity_note_close(struct core *c, struct peer *p, mono_t now)
{
	if (p->down_reason != CLOSE_REMOTE_SUPPLANTED)
		return;
	scheduler_set_earliest(
		&p->dialing, mono_add_ms(now, duplicate_hints_note_rejection(&p->duplicate_hints, c->rng, now)));
	mesh_plan(c, p, now);
}
